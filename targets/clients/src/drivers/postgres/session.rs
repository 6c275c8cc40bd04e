//! A connection on which somebody has logged in, and what is said on it.
//!
//! Each key is a row with a register or a list.
//!
//! A pooler may run each transaction on another server connection. So nothing is kept in the
//! server's session: every transaction names its isolation level and its settings, and no statement
//! is prepared.

use super::super::sql::statements::{Dialect, Sql, Statement, named_row, range_reply};
use super::super::sql::transaction::{ErrorKind, Statements, Variety};
use super::super::transport::Transport;
use super::address::Address;
use super::errors::{OpenError, Refusal};
use super::rows::Rows;
use super::schema;
use super::stream::{Reception, Stream};
use crate::description::Isolation;
use targets_core::interfaces::bank::BankRequest;
use targets_core::interfaces::kv::KvRequest;
use targets_core::interfaces::txn::{Micro, TxnRequest};
use targets_core::interfaces::{Reply, Request, Value};
use tokio::task::JoinHandle;
use tokio_postgres::error::{DbError, Severity};
use tokio_postgres::{Client, NoTls, SimpleQueryMessage};

/// Set in every transaction, unless the server lacks a setting or the user may not change it.
const TRANSACTION_SETTINGS: [&str; 4] = [
    // A small table is read from its beginning to its end unless that is forbidden. A serializable
    // transaction has then read every row, and is refused for whatever anybody writes.
    "SET LOCAL enable_seqscan = off",
    "SET LOCAL enable_bitmapscan = off",
    // A scan that cannot be avoided then looks so costly that the server compiles its plan, which
    // takes far longer than the statement.
    "SET LOCAL jit = off",
    // Transactions on few keys often deadlock, and all clients then queue behind them. With the
    // default of one second, a few deadlocks in a row look like an outage.
    "SET LOCAL deadlock_timeout = '50ms'",
];

pub(super) const DIALECT: Dialect = Dialect {
    key_column: "key",
    list_type: "bigint[]",
    list_of: |value| format!("ARRAY[{value}]::bigint[]"),
    appended: |list, value| format!("{list} || ARRAY[{value}]::bigint[]"),
    on_conflict: "ON CONFLICT (key) DO UPDATE SET",
    ignoring_conflict: |insert| format!("{insert} ON CONFLICT DO NOTHING"),
    quote: |text| format!("E'{}'", text.replace('\\', "\\\\").replace('\'', "''")),
};

/// How far an operation has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Progress {
    /// Nobody has asked the server to keep anything.
    NothingToKeep,
    /// The server may have been asked to.
    Committing,
}

/// A login, and its connection, which is closed with it.
#[derive(Debug)]
pub(super) struct Session {
    client: Client,
    reception: Reception,
    /// The statements that begin a transaction.
    begin: String,
    commit: String,
    rollback: String,
    connection: JoinHandle<()>,
}

impl Drop for Session {
    fn drop(&mut self) {
        // Otherwise the driver would wait for the answer that a client has given up.
        self.connection.abort();
    }
}

impl Session {
    /// Logs in, and makes the tables if they are missing.
    pub(super) async fn open(
        socket: Transport,
        address: &Address,
        isolation: Isolation,
        variety: &Variety,
        needs_tables: bool,
    ) -> Result<Self, OpenError> {
        let (stream, reception) = Stream::new(socket);
        let login = address.config.connect_raw(stream, NoTls).await;
        let (client, connection) = login.map_err(|error| OpenError::Login(error.into()))?;
        let driving = async {
            // What ends it is also said to whoever waits for an answer.
            let _ = connection.await;
        };
        let connection = tokio::spawn(driving);
        let level = match isolation {
            Isolation::ReadCommitted => "READ COMMITTED",
            Isolation::RepeatableRead => "REPEATABLE READ",
            Isolation::Serializable => "SERIALIZABLE",
        };
        let begin = format!("BEGIN ISOLATION LEVEL {level}");
        let [commit, rollback] =
            [Statement::Commit, Statement::Rollback].map(|it| variety.sql.text(it));
        let mut session = Self { client, reception, begin, commit, rollback, connection };
        if !needs_tables {
            return Ok(session);
        }
        match variety.sql.own_begin() {
            Some(begin) => session.begin = begin,
            None => session.adopt_permitted_settings().await.map_err(OpenError::OptionalSetting)?,
        }
        variety.create_own_tables(&mut &session).await.map_err(OpenError::Schema)?;
        if variety.sql.creates_built_in_tables() {
            schema::create_if_missing(&session.client).await.map_err(OpenError::Schema)?;
        }
        variety.create_tables(&mut &session).await.map_err(OpenError::Schema)?;
        Ok(session)
    }

    /// Tries each of [`TRANSACTION_SETTINGS`]. It fails only if the connection ends.
    async fn adopt_permitted_settings(&mut self) -> Result<(), Refusal> {
        let keeps_session = |error: &DbError| {
            !matches!(error.parsed_severity(), Some(Severity::Fatal | Severity::Panic))
        };
        for setting in TRANSACTION_SETTINGS {
            match self.client.batch_execute(&format!("BEGIN; {setting}; ROLLBACK")).await {
                Ok(()) => self.begin = format!("{}; {setting}", self.begin),
                Err(error) if error.as_db_error().is_some_and(keeps_session) => {
                    // A server that cannot parse the probe has not begun its transaction, and may
                    // refuse to roll it back.
                    match self.client.batch_execute(&self.rollback).await {
                        Err(error) if !error.as_db_error().is_some_and(keeps_session) => {
                            return Err(error.into());
                        }
                        _ => {}
                    }
                }
                Err(error) => return Err(error.into()),
            }
        }
        Ok(())
    }

    pub(super) fn is_closed(&self) -> bool {
        self.client.is_closed()
    }

    /// Deletes the row of a key; without one, the accounts.
    pub(super) async fn remove(&self, variety: &Variety, key: Option<i64>) -> Result<(), Refusal> {
        self.reception.renew();
        self.query(&variety.removal(key)).await.map(drop)
    }

    /// The timeline of a primary, which each promotion increases; nothing on a standby.
    pub(super) async fn timeline(&self) -> Result<Option<i64>, Refusal> {
        self.reception.renew();
        let query = "SELECT CASE WHEN pg_is_in_recovery() THEN -1 ELSE \
                     ('x' || left(pg_walfile_name(pg_current_wal_lsn()), 8))::bit(32)::bigint END";
        Ok(Some(self.query(query).await?.integer()?).filter(|timeline| *timeline >= 0))
    }

    /// The product and its version, without the platform and the compiler.
    pub(super) async fn version(&self) -> Result<String, Refusal> {
        self.reception.renew();
        self.query("SELECT split_part(version(), ' on ', 1)").await?.text()
    }

    /// The rows that these statements return, each as an object.
    pub(super) async fn named_rows(&self, statements: &str) -> Result<serde_json::Value, Refusal> {
        self.reception.renew();
        let rows = self.client.simple_query(statements).await?.into_iter().filter_map(|message| {
            let SimpleQueryMessage::Row(row) = message else { return None };
            let columns = row.columns().iter().enumerate();
            Some(named_row(
                columns.map(|(at, column)| (column.name(), row.try_get(at).ok().flatten())),
            ))
        });
        Ok(rows.collect())
    }

    pub(super) fn is_in_transaction(&self) -> bool {
        self.reception.is_in_transaction()
    }

    /// Ends a transaction that has failed.
    pub(super) async fn roll_back(&self) -> Result<(), Refusal> {
        Ok(self.client.batch_execute(&self.rollback).await?)
    }

    /// Does what is asked. `progress` says how far it has come, also if nobody waits to the end.
    pub(super) async fn carry_out(
        &self,
        variety: &Variety,
        request: &Request,
        progress: &mut Progress,
    ) -> Result<Reply, Refusal> {
        self.reception.renew();
        match request {
            Request::Range(request) => {
                *progress = Progress::Committing;
                let statements = variety.sql.range_statements(request).join("\n; ");
                self.query_and_commit(&statements).await?.read(|rows| range_reply(request, rows))
            }
            Request::Txn(TxnRequest(steps)) => self.txn(variety, steps, progress).await,
            Request::Kv(request) => self.kv(&variety.sql, *request, progress).await,
            Request::Bank(request) => self.bank(&variety.sql, *request, progress).await,
            _ => Ok(Reply::Refused("unsupported operation".into())),
        }
    }

    async fn query(&self, statements: &str) -> Result<Rows, Refusal> {
        Ok(Rows::new(self.client.simple_query(statements).await?))
    }

    /// Runs one statement as a transaction, in one round trip. The user's statements may end with
    /// comments.
    async fn query_and_commit(&self, statement: &str) -> Result<Rows, Refusal> {
        self.query(&format!("{}\n; {statement}\n; {}", self.begin, self.commit)).await
    }

    async fn txn(
        &self,
        variety: &Variety,
        steps: &[Micro],
        progress: &mut Progress,
    ) -> Result<Reply, Refusal> {
        self.begin(&variety.sql, progress).await?;
        let reply = variety.run(&mut &*self, steps).await?;
        match reply {
            Reply::Refused(_) => self.roll_back().await?,
            _ => self.commit(progress).await?,
        }
        Ok(reply)
    }

    async fn begin(&self, sql: &Sql, progress: &mut Progress) -> Result<(), Refusal> {
        self.client.batch_execute(&self.begin).await?;
        // If the user's statement has opened no transaction, any later one may commit.
        if sql.own_begin().is_some() && !self.reception.is_in_transaction() {
            *progress = Progress::Committing;
        }
        Ok(())
    }

    async fn commit(&self, progress: &mut Progress) -> Result<(), Refusal> {
        *progress = Progress::Committing;
        Ok(self.client.batch_execute(&self.commit).await?)
    }

    async fn kv(
        &self,
        sql: &Sql,
        request: KvRequest,
        progress: &mut Progress,
    ) -> Result<Reply, Refusal> {
        let change = match request {
            KvRequest::Read { key } => {
                let rows = self.query_and_commit(&sql.text(Statement::Read { key })).await?;
                return Ok(Reply::Value(rows.register()?));
            }
            KvRequest::Write { key, value } => sql.text(Statement::Write { key, value }),
            KvRequest::Cas { key, from, to } => sql.text(Statement::Cas { key, from, to }),
        };
        *progress = Progress::Committing;
        match self.query_and_commit(&change).await?.affected() {
            0 if matches!(request, KvRequest::Cas { .. }) => Ok(Reply::Refused("mismatch".into())),
            _ => Ok(Reply::Done),
        }
    }

    /// Balances are read by the client and written by it, as programs do: whoever is not shielded
    /// from the others loses money.
    async fn bank(
        &self,
        sql: &Sql,
        request: BankRequest,
        progress: &mut Progress,
    ) -> Result<Reply, Refusal> {
        let BankRequest::Transfer { from, to, amount } = request else {
            let all = sql.text(Statement::ReadBalances);
            return Ok(Reply::Value(self.query_and_commit(&all).await?.balances()?));
        };
        self.begin(sql, progress).await?;
        let mut left = Vec::new();
        for (account, change) in [(from, -amount), (to, amount)] {
            let select = sql.text(Statement::ReadBalance { account });
            left.push((account, self.query(&select).await?.integer()?.saturating_add(change)));
        }
        if left[0].1 < 0 {
            self.roll_back().await?;
            return Ok(Reply::Refused("insufficient funds".into()));
        }
        for (account, balance) in left {
            let update = sql.text(Statement::WriteBalance { account, balance });
            self.client.batch_execute(&update).await?;
        }
        self.commit(progress).await?;
        Ok(Reply::Done)
    }
}

impl Statements for &Session {
    type Error = Refusal;

    async fn execute(&mut self, statement: &str) -> Result<u64, Refusal> {
        Ok(self.query(statement).await?.affected())
    }

    async fn select(&mut self, query: &str) -> Result<Value, Refusal> {
        self.query(query).await?.register_or_list()
    }

    fn kind_of(error: &Refusal) -> ErrorKind {
        let kinds = [
            (&["42601", "0A"][..], ErrorKind::Unsupported),
            (&[schema::NO_TABLE], ErrorKind::MissingTable),
            (&schema::CREATED_BY_OTHER, ErrorKind::AlreadyExists),
        ];
        kinds.iter().find(|(codes, _)| error.has_code(codes)).map_or(ErrorKind::Other, |it| it.1)
    }
}

/// What is said for a request, as a person would write it.
pub(super) fn spoken(request: &Request) -> String {
    let Request::Txn(TxnRequest(steps)) = request else {
        return format!("{request:?}");
    };
    let steps = steps.iter().map(|step| match step {
        Micro::Read(key) => format!("SELECT key {key}; "),
        Micro::Write(key, value) => format!("UPDATE key {key} = {value}; "),
        Micro::Append(key, value) => format!("UPDATE key {key} = key {key} || {value}; "),
    });
    format!("BEGIN; {}COMMIT", steps.collect::<String>())
}
