//! The values in the result of a query. What the statement cannot return is unreadable. Pure.

use super::super::sql::statements::parse_list;
use super::errors::Refusal;
use targets_core::interfaces::Value;
use tokio_postgres::{SimpleQueryMessage, SimpleQueryRow};

/// The text of each column; nothing for NULL.
type Row = Vec<Option<String>>;

/// What a query returned.
#[derive(Debug)]
pub(super) struct Rows {
    rows: Vec<Row>,
    affected: u64,
}

impl Rows {
    pub(super) fn new(messages: Vec<SimpleQueryMessage>) -> Self {
        let (mut rows, mut affected) = (Vec::new(), 0);
        for message in messages {
            match message {
                SimpleQueryMessage::Row(row) => rows.push(columns(&row)),
                // BEGIN, SET and COMMIT count no rows.
                SimpleQueryMessage::CommandComplete(count) => affected = count.max(affected),
                _ => {}
            }
        }
        Self { rows, affected }
    }

    /// How many rows were changed.
    pub(super) fn affected(&self) -> u64 {
        self.affected
    }

    /// The value of a key, from its columns `register` and `list`.
    pub(super) fn register_or_list(&self) -> Result<Value, Refusal> {
        self.read(|rows| match rows {
            [] => Some(Value::Nil),
            [row] => match &row[..] {
                [Some(register), None] => register.parse().ok().map(Value::Int),
                [register, Some(text)] if register.is_none() || integer(register).is_some() => {
                    parse_list(text)
                }
                _ => None,
            },
            _ => None,
        })
    }

    /// The same of a key that nothing is appended to.
    pub(super) fn register(&self) -> Result<Value, Refusal> {
        let value = self.register_or_list()?;
        self.read(|_| (!matches!(value, Value::List(_))).then_some(value))
    }

    /// The first column of the first row.
    pub(super) fn text(&self) -> Result<String, Refusal> {
        self.read(|rows| rows.first()?.first()?.clone())
    }

    /// The one column of the one row.
    pub(super) fn integer(&self) -> Result<i64, Refusal> {
        self.read(|rows| match rows {
            [row] if row.len() == 1 => integer(&row[0]),
            _ => None,
        })
    }

    /// Rows of an account and its balance, sorted by account.
    pub(super) fn balances(&self) -> Result<Value, Refusal> {
        let entry = |row: &Row| match &row[..] {
            [account, balance] => {
                Some((integer(account)?.to_string(), Value::Int(integer(balance)?)))
            }
            _ => None,
        };
        self.read(|rows| {
            let entries: Vec<_> = rows.iter().map(entry).collect::<Option<_>>()?;
            // In a map, the second row of an account would hide the first.
            entries.windows(2).all(|pair| pair[0].0 != pair[1].0).then_some(Value::Map(entries))
        })
    }

    pub(super) fn read<T>(&self, parse: impl FnOnce(&[Row]) -> Option<T>) -> Result<T, Refusal> {
        parse(&self.rows).ok_or_else(|| {
            let show = |row: &Row| {
                let columns: Vec<_> =
                    row.iter().map(|it| it.as_deref().unwrap_or("NULL")).collect();
                format!("({})", columns.join(", "))
            };
            Refusal::unreadable(&self.rows.iter().map(show).collect::<Vec<_>>().join(" "))
        })
    }
}

fn columns(row: &SimpleQueryRow) -> Row {
    let column = |at| row.try_get(at).unwrap_or(Some("(not UTF-8)")).map(str::to_owned);
    (0..row.len()).map(column).collect()
}

fn integer(column: &Option<String>) -> Option<i64> {
    column.as_ref()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::{Rows, Value};
    use checkers_core::client_error::ErrorCode;

    /// Rows are separated by `;` and columns by `|`.
    fn rows(text: &str) -> Rows {
        let column = |text: &str| (text != "NULL").then(|| text.to_owned());
        let rows = text.split_terminator(';').map(|row| row.split('|').map(column).collect());
        Rows { rows: rows.collect(), affected: 0 }
    }

    #[test]
    fn a_key_is_absent_a_register_or_a_list() {
        assert_eq!(rows("").register(), Ok(Value::Nil));
        assert_eq!(rows("-4|NULL").register(), Ok(Value::Int(-4)));
        let list = Value::List(vec![Value::Int(1), Value::Int(2)]);
        assert_eq!(rows("NULL|{1,2}").register_or_list(), Ok(list));
    }

    #[test]
    fn anything_else_is_unreadable_and_is_shown() {
        for (text, shown) in [
            ("4.5|NULL", "(4.5, NULL)"),
            ("NULL|NULL", "(NULL, NULL)"),
            ("NULL|{1,NULL}", "{1,NULL}"),
            ("NULL|{{1},{2}}", "{{1},{2}}"),
            ("x|{1}", "(x, {1})"),
            ("1|NULL;2|NULL", "(1, NULL) (2, NULL)"),
        ] {
            let error = rows(text).register_or_list().unwrap_err();
            assert!(
                ErrorCode::of(error.text()) == ErrorCode::Unreadable
                    && error.text().contains(shown),
                "{error:?}"
            );
        }
        assert!(rows("NULL|{1}").register().is_err() && rows("").integer().is_err());
        assert!(rows("0|5;1|NULL").balances().is_err() && rows("0|5;0|5").balances().is_err());
        assert!(rows("0|5;1|5").balances().is_ok());
    }
}
