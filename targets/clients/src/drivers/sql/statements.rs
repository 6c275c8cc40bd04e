//! The text of statements. Nothing but numbers and quoted saved values is ever put into one. Pure.

use super::forms::{INDEXES, SqlForms, TABLES};
use super::replacements::Replacements;
use checkers_core::ranges::RangeRequest;
use targets_core::interfaces::Request;
use targets_core::interfaces::bank::BankRequest;
use targets_core::interfaces::kv::KvRequest;
use targets_core::interfaces::txn::{Micro, TxnRequest};
use targets_core::interfaces::{Reply, Value};

/// With the forms `tables` or `indexes`, keys live in these. Their column `alias` repeats the key.
const VARIED_TABLES: [&str; 3] = ["tribunal_keys_0", "tribunal_keys_1", "tribunal_keys_2"];
const PLAIN_TABLE: &str = "tribunal_keys";

/// How the SQL of two servers differs.
#[derive(Debug)]
pub(in super::super) struct Dialect {
    pub(in super::super) key_column: &'static str,
    pub(in super::super) list_type: &'static str,
    /// A list of one value.
    pub(in super::super) list_of: fn(i64) -> String,
    /// The list in a column with a further value.
    pub(in super::super) appended: fn(&str, i64) -> String,
    /// What stands between an `INSERT` and the assignment for a row that exists.
    pub(in super::super) on_conflict: &'static str,
    /// Makes an `INSERT` skip a row that exists.
    pub(in super::super) ignoring_conflict: fn(&str) -> String,
    /// Makes a text a literal, whatever the server's settings are.
    pub(in super::super) quote: fn(&str) -> String,
}

/// A statement that the user can replace.
#[derive(Clone, Copy, Debug)]
pub(in super::super) enum Statement {
    Commit,
    Rollback,
    Read { key: i64 },
    Write { key: i64, value: i64 },
    Append { key: i64, value: i64 },
    Cas { key: i64, from: i64, to: i64 },
    Delete { key: i64 },
    Scan { from: i64, to: i64 },
    ReadBalances,
    ReadBalance { account: i64 },
    WriteBalance { account: i64, balance: i64 },
}

/// The SQL of one system: its dialect, with the user's replacements.
#[derive(Debug)]
pub(in super::super) struct Sql {
    pub(super) dialect: &'static Dialect,
    replacements: Replacements,
    has_own_tables: bool,
}

impl Sql {
    pub(in super::super) fn new(dialect: &'static Dialect, replacements: Replacements) -> Self {
        Self { dialect, has_own_tables: replacements.has_own_tables(), replacements }
    }

    /// A statement that a request needs, and that the user's tables do not have.
    pub(in super::super) fn missing_statement(&self, request: &Request) -> Option<&str> {
        if !self.has_own_tables {
            return None;
        }
        let of_step = |step: &Micro| match step {
            Micro::Read(_) => "read",
            Micro::Write(..) => "write",
            Micro::Append(..) => "append",
        };
        let needed = match request {
            Request::Txn(TxnRequest(steps)) => steps.iter().map(of_step).collect(),
            Request::Kv(KvRequest::Read { .. }) => vec!["read"],
            Request::Kv(KvRequest::Write { .. }) => vec!["write"],
            Request::Bank(BankRequest::Transfer { .. }) => vec!["read-balance", "write-balance"],
            Request::Bank(_) => vec!["read-balances"],
            _ => Vec::new(),
        };
        needed.into_iter().find(|name| self.replacements.lacks(name))
    }

    /// Whether the built-in tables are needed, and nobody else creates them.
    pub(in super::super) fn creates_built_in_tables(&self) -> bool {
        !self.has_own_tables && self.own_schema().is_none()
    }

    pub(in super::super) fn own_schema(&self) -> Option<Vec<String>> {
        self.replacements.schema(self.dialect.quote)
    }

    /// A query that fails if the user's tables are missing.
    pub(super) fn probe_of_own_tables(&self) -> String {
        let read = || self.text(Statement::Read { key: 0 });
        self.replacement(Statement::ReadBalances).unwrap_or_else(read)
    }

    pub(in super::super) fn own_begin(&self) -> Option<String> {
        self.replacements.get("begin", &[], self.dialect.quote)
    }

    pub(super) fn replacement(&self, statement: Statement) -> Option<String> {
        let own = |name, numbers: &[i64]| self.replacements.get(name, numbers, self.dialect.quote);
        match statement {
            Statement::Commit => own("commit", &[]),
            Statement::Rollback => own("rollback", &[]),
            Statement::Read { key } => own("read", &[key]),
            Statement::Write { key, value } => own("write", &[key, value]),
            Statement::Append { key, value } => own("append", &[key, value]),
            Statement::Cas { key, from, to } => own("cas", &[key, from, to]),
            Statement::Delete { key } => own("delete", &[key]),
            Statement::Scan { from, to } => own("scan", &[from, to]),
            Statement::ReadBalances => own("read-balances", &[]),
            Statement::ReadBalance { account } => own("read-balance", &[account]),
            Statement::WriteBalance { account, balance } => {
                own("write-balance", &[account, balance])
            }
        }
    }

    pub(in super::super) fn text(&self, statement: Statement) -> String {
        let (row, column) = (|key| Row::plain(self.dialect, key), self.dialect.key_column);
        self.replacement(statement).unwrap_or_else(|| match statement {
            Statement::Commit => "COMMIT".to_owned(),
            Statement::Rollback => "ROLLBACK".to_owned(),
            Statement::Read { key } => row(key).select(&row(key).by_key()),
            Statement::Write { key, value } => row(key).upsert(&row(key).change(false, value)),
            Statement::Append { key, value } => row(key).upsert(&row(key).change(true, value)),
            Statement::Cas { key, from, to } => format!(
                "UPDATE {PLAIN_TABLE} SET register = {to} WHERE {column} = {key} AND register = {from}"
            ),
            Statement::Delete { key } => row(key).delete(),
            Statement::Scan { from, to } => format!(
                "SELECT {column}, register FROM {PLAIN_TABLE} WHERE {column} >= {from} AND \
                 {column} < {to} ORDER BY {column}"
            ),
            Statement::ReadBalances => {
                "SELECT account, balance FROM tribunal_accounts ORDER BY account".to_owned()
            }
            Statement::ReadBalance { account } => {
                format!("SELECT balance FROM tribunal_accounts WHERE account = {account}")
            }
            Statement::WriteBalance { account, balance } => {
                format!("UPDATE tribunal_accounts SET balance = {balance} WHERE account = {account}")
            }
        })
    }

    /// The statements of its transaction.
    pub(in super::super) fn range_statements(&self, request: &RangeRequest) -> Vec<String> {
        let statements = match *request {
            RangeRequest::Delete(key) => vec![Statement::Delete { key }],
            RangeRequest::Scan(from, to) => vec![Statement::Scan { from, to }],
            // The delete of an absent row takes no lock, so each row is written first.
            RangeRequest::Batch(ref entries) => {
                Vec::from_iter(entries.iter().flat_map(|&(key, value)| {
                    let write = Statement::Write { key, value: value.unwrap_or(-1) };
                    [write].into_iter().chain(value.is_none().then_some(Statement::Delete { key }))
                }))
            }
        };
        statements.into_iter().map(|statement| self.text(statement)).collect()
    }
}

/// A list as an array such as `{1,2}` or `[1,2]`, or as numbers between commas.
pub(in super::super) fn parse_list(text: &str) -> Option<Value> {
    let between = |open, close| text.strip_prefix(open)?.strip_suffix(close);
    let inner = match between('{', '}').or(between('[', ']')) {
        Some("") => return Some(Value::List(Vec::new())),
        inner => inner.unwrap_or(text),
    };
    let elements = inner.split(',').map(|element| element.trim().parse().ok().map(Value::Int));
    elements.collect::<Option<_>>().map(Value::List)
}

/// What the rows of those statements mean; nothing if they cannot return them.
pub(in super::super) fn range_reply(
    request: &RangeRequest,
    rows: &[Vec<Option<String>>],
) -> Option<Reply> {
    let RangeRequest::Scan(..) = request else { return Some(Reply::Done) };
    let integer = |column: &Option<String>| column.as_ref()?.parse().ok().map(Value::Int);
    let entries = rows
        .iter()
        .map(|row| Some(Value::List(vec![integer(row.first()?)?, integer(row.get(1)?)?])));
    Some(Reply::Value(Value::List(entries.collect::<Option<_>>()?)))
}

impl SqlForms {
    pub(super) fn has(&self, form: &str) -> bool {
        self.0.iter().any(|it| it == form)
    }

    /// The tables that it needs beside the usual ones.
    pub(super) fn extra_tables(&self) -> &'static [&'static str] {
        if self.has(TABLES) { &VARIED_TABLES } else { &VARIED_TABLES[..self.has(INDEXES).into()] }
    }
}

/// Where a key is stored.
pub(in super::super) struct Row {
    dialect: &'static Dialect,
    table: &'static str,
    key: i64,
}

/// What a write stores in a new row, and in one that exists.
pub(in super::super) struct Change {
    column: &'static str,
    first: String,
    next: String,
}

impl Row {
    fn plain(dialect: &'static Dialect, key: i64) -> Self {
        Self { dialect, table: PLAIN_TABLE, key }
    }

    pub(super) fn new(dialect: &'static Dialect, forms: &SqlForms, key: i64) -> Self {
        let tables = forms.extra_tables();
        let table = key
            .checked_rem_euclid(tables.len() as i64)
            .map_or(PLAIN_TABLE, |at| tables[at as usize]);
        Self { dialect, table, key }
    }

    /// A condition that holds for this row alone. Shape 0 is an equality.
    pub(super) fn condition(&self, uses_alias: bool, shape: u64) -> String {
        let (column, key) = (if uses_alias { "alias" } else { self.dialect.key_column }, self.key);
        match shape {
            0 => format!("{column} = {key}"),
            1 => format!("{column} + 0 = {key}"),
            2 | 3 => format!("{column} IN ({key}, -1)"),
            _ => format!("{column} >= {key} AND {column} < {key} + 1"),
        }
    }

    fn by_key(&self) -> String {
        self.condition(false, 0)
    }

    pub(super) fn change(&self, is_append: bool, value: i64) -> Change {
        let Dialect { list_of, appended, .. } = self.dialect;
        match is_append {
            true => Change {
                column: "list",
                first: list_of(value),
                next: appended(&format!("{}.list", self.table), value),
            },
            false => {
                Change { column: "register", first: value.to_string(), next: value.to_string() }
            }
        }
    }

    pub(super) fn select(&self, condition: &str) -> String {
        format!("SELECT register, list FROM {} WHERE {condition}", self.table)
    }

    pub(super) fn delete(&self) -> String {
        format!("DELETE FROM {} WHERE {}", self.table, self.by_key())
    }

    pub(super) fn update(&self, Change { column, next, .. }: &Change, condition: &str) -> String {
        format!("UPDATE {} SET {column} = {next} WHERE {condition}", self.table)
    }

    pub(super) fn insert(&self, change: &Change) -> String {
        format!("INSERT INTO {} {}", self.table, self.values(change))
    }

    pub(super) fn upsert(&self, change: &Change) -> String {
        format!(
            "{} {} {} = {}",
            self.insert(change),
            self.dialect.on_conflict,
            change.column,
            change.next
        )
    }

    pub(super) fn merge(&self, change: &Change, condition: &str) -> String {
        let (table, values, Change { column, next, .. }) =
            (self.table, self.values(change), change);
        format!(
            "MERGE INTO {table} USING (SELECT 1) AS one ON {condition} \
             WHEN MATCHED THEN UPDATE SET {column} = {next} WHEN NOT MATCHED THEN INSERT {values}"
        )
    }

    fn values(&self, Change { column, first, .. }: &Change) -> String {
        let (key_column, key) = (self.dialect.key_column, self.key);
        match self.table {
            PLAIN_TABLE => format!("({key_column}, {column}) VALUES ({key}, {first})"),
            _ => format!("({key_column}, alias, {column}) VALUES ({key}, {key}, {first})"),
        }
    }
}

/// It may mistake a semicolon in a string for the end of a statement, which errs on the safe side.
pub(in crate::drivers) fn is_one_statement(text: &str) -> bool {
    !text.trim_end_matches(|c: char| c == ';' || c.is_whitespace()).contains(';')
}

/// A row as an object. A column whose name is taken also gets its position.
pub(in crate::drivers) fn named_row(
    columns: impl Iterator<Item = (impl Into<String>, Option<impl Into<String>>)>,
) -> serde_json::Value {
    let mut row = serde_json::Map::new();
    for (position, (name, text)) in columns.enumerate() {
        let name: String = name.into();
        let name = if row.contains_key(&name) { format!("{name}.{}", position + 1) } else { name };
        row.insert(name, text.map(Into::<String>::into).into());
    }
    row.into()
}
