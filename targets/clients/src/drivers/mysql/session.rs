//! One connection to a MySQL server, and the statements of each operation.

use super::super::sql::statements::{self, Dialect, Sql, Statement};
use super::super::sql::transaction::{ErrorKind, Statements, Variety};
use super::errors::SqlError;
use crate::answer::text_of_bytes;
use crate::description::Isolation;
use checkers_core::client_error::TOO_LONG;
use futures_util::FutureExt;
use mysql_async::consts::StatusFlags;
use mysql_async::prelude::Queryable;
use mysql_async::{Conn, OptsBuilder};
use std::panic::AssertUnwindSafe;
use targets_core::interfaces::bank::BankRequest;
use targets_core::interfaces::kv::KvRequest;
use targets_core::interfaces::txn::TxnRequest;
use targets_core::interfaces::{Reply, Request, Value};

const NO_TABLE: u16 = 1146;

/// No statement returns so many rows.
const ROWS_MAX: usize = 1000;

/// The limit for the statements of `[workload]`.
const ANSWER_BYTES_MAX: usize = 16 << 20;

/// The table of keys is the last, so a client that finds it also finds the balances.
const SCHEMA: [&str; 3] = [
    "CREATE TABLE IF NOT EXISTS tribunal_accounts (account BIGINT PRIMARY KEY, balance BIGINT NOT NULL)",
    "INSERT IGNORE INTO tribunal_accounts VALUES (0, 100), (1, 100), (2, 100), (3, 100), (4, 100), \
     (5, 100), (6, 100), (7, 100)",
    "CREATE TABLE IF NOT EXISTS tribunal_keys (k BIGINT PRIMARY KEY, register BIGINT, list MEDIUMTEXT)",
];

pub(super) const DIALECT: Dialect = Dialect {
    key_column: "k",
    list_type: "MEDIUMTEXT",
    list_of: |value| format!("'{value}'"),
    appended: |list, value| format!("CONCAT_WS(',', {list}, '{value}')"),
    on_conflict: "ON DUPLICATE KEY UPDATE",
    ignoring_conflict: |insert| insert.replacen("INSERT", "INSERT IGNORE", 1),
    // Whether a backslash escapes depends on `sql_mode`.
    quote: |text| {
        format!(
            "_utf8mb4 X'{}'",
            text.bytes().map(|it| format!("{it:02x}")).collect::<Vec<_>>().concat()
        )
    },
};

/// The text of each column; nothing for NULL.
type Row = Vec<Option<String>>;

#[derive(Debug)]
pub(super) struct Session {
    connection: Conn,
    has_sent_commit: bool,
}

impl Session {
    pub(super) async fn open(
        options: OptsBuilder,
        isolation: Isolation,
        variety: &Variety,
        needs_tables: bool,
    ) -> Result<Self, SqlError> {
        // The driver panics if the server asks for a plugin that it was built without.
        let connected = AssertUnwindSafe(Conn::new(options)).catch_unwind().await;
        let connection = connected
            .map_err(|_| SqlError::AuthenticationPlugin("of this account".to_owned()))??;
        let mut session = Self { connection, has_sent_commit: false };
        let level = match isolation {
            Isolation::ReadCommitted => "READ COMMITTED",
            Isolation::RepeatableRead => "REPEATABLE READ",
            Isolation::Serializable => "SERIALIZABLE",
        };
        if variety.sql.own_begin().is_none() {
            session.query(&format!("SET SESSION TRANSACTION ISOLATION LEVEL {level}")).await?;
        }
        if needs_tables && variety.sql.own_schema().is_some() {
            if session.is_primary().await? {
                variety.create_own_tables(&mut session).await?;
            }
        } else if needs_tables && variety.sql.creates_built_in_tables() {
            match session.query("SELECT 1 FROM tribunal_keys, tribunal_accounts LIMIT 0").await {
                Err(SqlError::Server { code: NO_TABLE, .. }) => session.create_tables().await?,
                found => drop(found?),
            }
            if variety.has_tables() && session.is_primary().await? {
                variety.create_tables(&mut session).await?;
            }
        }
        Ok(session)
    }

    async fn create_tables(&mut self) -> Result<(), SqlError> {
        // A writable replica would get tables of its own, which its source's then collide with.
        if !self.is_primary().await? {
            return Err(SqlError::Server {
                code: NO_TABLE,
                message: "the replica has no tables yet".to_owned(),
            });
        }
        self.query("START TRANSACTION").await?;
        for statement in SCHEMA {
            self.query(statement).await?;
        }
        self.query("COMMIT").await.map(drop)
    }

    /// Deletes the row of a key; without one, the accounts.
    pub(super) async fn remove(
        &mut self,
        variety: &Variety,
        key: Option<i64>,
    ) -> Result<(), SqlError> {
        self.query(&variety.removal(key)).await?;
        self.query("COMMIT").await.map(drop)
    }

    /// Whether it accepts writes and replicates from nobody.
    pub(super) async fn is_primary(&mut self) -> Result<bool, SqlError> {
        let read_only = self.query("SELECT @@global.read_only").await?;
        let is_thread_state =
            |name: &str| name.ends_with("_IO_Running") || name.ends_with("_SQL_Running");
        let threads = match self.query_columns("SHOW REPLICA STATUS", is_thread_state).await {
            // The user may lack the privilege.
            Err(SqlError::Server { .. }) => Vec::new(),
            threads => threads?,
        };
        Ok(is_primary(&read_only, &threads))
    }

    pub(super) async fn version(&mut self) -> Result<String, SqlError> {
        parse(&self.query("SELECT version()").await?, |rows| rows.first()?.first()?.clone())
    }

    /// What the server said with its last response.
    pub(super) fn is_in_transaction(&self) -> bool {
        let status = self.connection.last_ok_packet().map(mysql_async::OkPacket::status_flags);
        status.is_some_and(|flags| flags.contains(StatusFlags::SERVER_STATUS_IN_TRANS))
    }

    /// Whether the last operation has come as far as its commit.
    pub(super) fn may_have_committed(&self) -> bool {
        self.has_sent_commit
    }

    pub(super) async fn roll_back(&mut self, sql: &Sql) -> Result<(), SqlError> {
        self.query(&sql.text(Statement::Rollback)).await.map(drop)
    }

    /// Every operation is an explicit transaction, whatever the server's `autocommit` is.
    pub(super) async fn carry_out(
        &mut self,
        variety: &Variety,
        request: &Request,
    ) -> Result<Reply, SqlError> {
        let sql = &variety.sql;
        self.has_sent_commit = false;
        self.query(sql.own_begin().as_deref().unwrap_or("START TRANSACTION")).await?;
        // If the user's statement has opened no transaction, any later one may commit.
        self.has_sent_commit = sql.own_begin().is_some() && !self.is_in_transaction();
        let reply = match request {
            Request::Txn(TxnRequest(steps)) => variety.run(self, steps).await?,
            Request::Kv(request) => self.kv(sql, *request).await?,
            Request::Bank(request) => self.bank(sql, *request).await?,
            Request::Range(request) => {
                let mut rows = Vec::new();
                for statement in sql.range_statements(request) {
                    rows = self.query(&statement).await?;
                }
                parse(&rows, |rows| statements::range_reply(request, rows))?
            }
            _ => Reply::Refused("unsupported operation".into()),
        };
        self.has_sent_commit = !matches!(reply, Reply::Refused(_));
        let end = if self.has_sent_commit { Statement::Commit } else { Statement::Rollback };
        self.query(&sql.text(end)).await?;
        Ok(reply)
    }

    async fn kv(&mut self, sql: &Sql, request: KvRequest) -> Result<Reply, SqlError> {
        match request {
            KvRequest::Read { key } => {
                self.select(&sql.text(Statement::Read { key })).await.map(Reply::Value)
            }
            KvRequest::Write { key, value } => {
                self.execute(&sql.text(Statement::Write { key, value })).await.map(|_| Reply::Done)
            }
            KvRequest::Cas { key, from, to } => {
                self.query(&sql.text(Statement::Cas { key, from, to })).await?;
                Ok(if self.connection.affected_rows() == 0 {
                    Reply::Refused("mismatch".into())
                } else {
                    Reply::Done
                })
            }
        }
    }

    /// Balances are read by the client and written by it, as programs do.
    async fn bank(&mut self, sql: &Sql, request: BankRequest) -> Result<Reply, SqlError> {
        let BankRequest::Transfer { from, to, amount } = request else {
            let rows = self.query(&sql.text(Statement::ReadBalances)).await?;
            return parse(&rows, balances).map(Reply::Value);
        };
        let mut balances = Vec::new();
        for (account, change) in [(from, -amount), (to, amount)] {
            let rows = self.query(&sql.text(Statement::ReadBalance { account })).await?;
            let balance =
                parse(&rows, |rows| if let [row] = rows { integer(row.first()?) } else { None })?;
            balances.push((account, balance.saturating_add(change)));
        }
        if balances[0].1 < 0 {
            return Ok(Reply::Refused("insufficient funds".into()));
        }
        for (account, balance) in balances {
            self.query(&sql.text(Statement::WriteBalance { account, balance })).await?;
        }
        Ok(Reply::Done)
    }

    /// The rows that these statements return, each as an object.
    pub(super) async fn named_rows(&mut self, text: &str) -> Result<serde_json::Value, SqlError> {
        let mut result = self.connection.query_iter(text).await.map_err(SqlError::of_statement)?;
        let (mut rows, mut bytes) = (Vec::new(), 0);
        while !result.is_empty() {
            while let Some(row) = result.next().await.map_err(SqlError::of_statement)? {
                let columns = row.columns_ref().iter().enumerate().map(|(at, column)| {
                    let text = match row.as_ref(at) {
                        Some(mysql_async::Value::Bytes(it)) => Some(text_of_bytes(it)),
                        _ => None,
                    };
                    bytes += column.name_ref().len() + text.as_ref().map_or(1, String::len);
                    (column.name_str(), text)
                });
                rows.push(statements::named_row(columns));
                if bytes > ANSWER_BYTES_MAX {
                    return Err(SqlError::Connection(TOO_LONG.to_owned()));
                }
            }
        }
        result.drop_result().await?;
        Ok(rows.into())
    }

    async fn query(&mut self, statement: &str) -> Result<Vec<Row>, SqlError> {
        self.query_columns(statement, |_| true).await
    }

    /// Keeps the columns whose name is wanted.
    async fn query_columns(
        &mut self,
        statement: &str,
        is_wanted: fn(&str) -> bool,
    ) -> Result<Vec<Row>, SqlError> {
        let mut result = self.connection.query_iter(statement).await?;
        let mut rows = Vec::new();
        while let Some(row) = result.next().await? {
            if rows.len() == ROWS_MAX {
                return Err(SqlError::Unreadable(format!("more than {ROWS_MAX} rows")));
            }
            let text = |at| match row.as_ref(at) {
                Some(mysql_async::Value::Bytes(bytes)) => {
                    Some(String::from_utf8_lossy(bytes).into_owned())
                }
                _ => None,
            };
            let wanted = (0..row.len()).filter(|at| is_wanted(&row.columns_ref()[*at].name_str()));
            rows.push(wanted.map(text).collect());
        }
        Ok(rows)
    }
}

impl Statements for Session {
    type Error = SqlError;

    async fn execute(&mut self, statement: &str) -> Result<u64, SqlError> {
        self.query(statement).await?;
        Ok(self.connection.affected_rows())
    }

    async fn select(&mut self, query: &str) -> Result<Value, SqlError> {
        parse(&self.query(query).await?, register_or_list)
    }

    fn kind_of(error: &SqlError) -> ErrorKind {
        match error {
            // A syntax error, or a feature that the storage engine or the version lacks.
            SqlError::Server { code: 1064 | 1178 | 1235, .. } => ErrorKind::Unsupported,
            SqlError::Server { code: NO_TABLE, .. } => ErrorKind::MissingTable,
            SqlError::Server { code: 1050 | 1061, .. } => ErrorKind::AlreadyExists,
            _ => ErrorKind::Other,
        }
    }
}

/// `read_only` is an enumeration since MariaDB 12. A promoted replica keeps its stopped channels.
fn is_primary(read_only: &[Row], replication_threads: &[Row]) -> bool {
    matches!(read_only.first().and_then(|row| row.first()?.as_deref()), Some("0" | "OFF"))
        && replication_threads.iter().flatten().all(|state| state.as_deref() == Some("No"))
}

fn parse<T>(rows: &[Row], read: impl FnOnce(&[Row]) -> Option<T>) -> Result<T, SqlError> {
    read(rows).ok_or_else(|| SqlError::Unreadable(format!("{rows:?}")))
}

fn integer(column: &Option<String>) -> Option<i64> {
    column.as_ref()?.parse().ok()
}

fn register_or_list(rows: &[Row]) -> Option<Value> {
    let [row] = rows else { return rows.is_empty().then_some(Value::Nil) };
    match &row[..] {
        [register, None] => integer(register).map(Value::Int),
        [_, Some(list)] => statements::parse_list(list),
        _ => None,
    }
}

fn balances(rows: &[Row]) -> Option<Value> {
    let entry =
        |row: &Row| Some((integer(row.first()?)?.to_string(), Value::Int(integer(row.get(1)?)?)));
    let entries: Vec<_> = rows.iter().map(entry).collect::<Option<_>>()?;
    // In a map, the second row of an account would hide the first.
    entries.windows(2).all(|pair| pair[0].0 != pair[1].0).then_some(Value::Map(entries))
}

#[cfg(test)]
mod tests {
    use super::{Row, Value, is_primary, register_or_list};

    #[test]
    fn rows_that_no_write_makes_are_unreadable() {
        let row = |register: Option<&str>, list: Option<&str>| {
            vec![register.map(String::from), list.map(String::from)]
        };
        assert_eq!(register_or_list(&[]), Some(Value::Nil));
        assert_eq!(
            register_or_list(&[row(None, Some("1,2"))]),
            Some(Value::List(vec![Value::Int(1), Value::Int(2)]))
        );
        let seven = || row(Some("7"), None);
        for rows in [vec![row(None, Some("1,,2"))], vec![row(None, None)], vec![seven(), seven()]] {
            assert_eq!(register_or_list(&rows), None, "{rows:?}");
        }
    }

    #[test]
    fn a_primary_is_writable_and_has_no_running_replication_thread() {
        let rows = |text: &str| -> [Row; 1] {
            [text.split_whitespace().map(|it| Some(it.to_owned())).collect()]
        };
        for (read_only, threads, expected) in [
            ("0", "", true),
            ("OFF", "No No", true),
            ("1", "", false),
            ("ON", "", false),
            ("NO_LOCK", "", false),
            ("0", "Connecting No", false),
            ("0", "No Yes", false),
        ] {
            assert_eq!(
                is_primary(&rows(read_only), &rows(threads)),
                expected,
                "{read_only} {threads}"
            );
        }
    }
}
