//! The text of statements. Nothing but numbers is ever put into one. Pure.

use super::forms::{INDEXES, SqlForms, TABLES};
use checkers_core::ranges::RangeRequest;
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
}

impl Dialect {
    /// The statements of its transaction.
    pub(in super::super) fn range_statements(&'static self, request: &RangeRequest) -> Vec<String> {
        let column = self.key_column;
        match request {
            RangeRequest::Delete(key) => vec![Row::plain(self, *key).delete()],
            RangeRequest::Scan(from, to) => vec![format!(
                "SELECT {column}, register FROM {PLAIN_TABLE} WHERE {column} >= {from} AND \
                 {column} < {to} ORDER BY {column}"
            )],
            // The delete of an absent row takes no lock, so each row is written first.
            RangeRequest::Batch(entries) => {
                Vec::from_iter(entries.iter().flat_map(|(key, value)| {
                    let row = Row::plain(self, *key);
                    let upsert = row.upsert(&row.change(false, value.unwrap_or(-1)));
                    [upsert].into_iter().chain(value.is_none().then(|| row.delete()))
                }))
            }
        }
    }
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
    pub(in super::super) fn plain(dialect: &'static Dialect, key: i64) -> Self {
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

    pub(in super::super) fn by_key(&self) -> String {
        self.condition(false, 0)
    }

    pub(in super::super) fn change(&self, is_append: bool, value: i64) -> Change {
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

    pub(in super::super) fn select(&self, condition: &str) -> String {
        format!("SELECT register, list FROM {} WHERE {condition}", self.table)
    }

    pub(in super::super) fn delete(&self) -> String {
        format!("DELETE FROM {} WHERE {}", self.table, self.by_key())
    }

    pub(super) fn update(&self, Change { column, next, .. }: &Change, condition: &str) -> String {
        format!("UPDATE {} SET {column} = {next} WHERE {condition}", self.table)
    }

    pub(super) fn insert(&self, change: &Change) -> String {
        format!("INSERT INTO {} {}", self.table, self.values(change))
    }

    pub(in super::super) fn upsert(&self, change: &Change) -> String {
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
