//! Runs the steps of a transaction, each in a random one of the run's forms.

use super::forms::{
    INDEXES, INSERT_UPDATE, MERGE, PAUSES, PREDICATES, SAVEPOINTS, SqlForms, UPDATE_INSERT,
};
use super::statements::{Change, Dialect, Row, Sql, Statement};
use checkers_core::client_error::ErrorCode;
use parking_lot::{Mutex, MutexGuard};
use std::collections::BTreeSet;
use std::time::Duration;
use targets_core::interfaces::txn::Micro;
use targets_core::interfaces::{Reply, Value};
use targets_core::seed::{Seed, Stream};

/// Written only inside a savepoint that is rolled back, so no read may return it.
const DISCARDED_VALUE: i64 = -1;
const PAUSE_MS_MAX: u64 = 20;
/// A long transaction pauses only in its first steps, or it would time out.
const PAUSED_STEPS: usize = 4;

/// A connection to a database.
pub(in super::super) trait Statements: Send {
    type Error: std::fmt::Display + Send;

    /// Returns the number of rows that it changed.
    fn execute(&mut self, statement: &str)
    -> impl Future<Output = Result<u64, Self::Error>> + Send;

    /// Returns the register or the list in the selected row.
    fn select(&mut self, query: &str) -> impl Future<Output = Result<Value, Self::Error>> + Send;

    fn kind_of(error: &Self::Error) -> ErrorKind;
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(in super::super) enum ErrorKind {
    Unsupported,
    MissingTable,
    AlreadyExists,
    Other,
}

enum Abort<E> {
    Error(E),
    /// The caller has to roll back.
    Refused(String),
}

/// What the clients of a run share.
#[derive(Debug)]
pub(in super::super) struct Variety {
    pub(in super::super) sql: Sql,
    forms: SqlForms,
    state: Mutex<State>,
    has_created_own_tables: tokio::sync::OnceCell<()>,
}

#[derive(Debug)]
struct State {
    stream: Stream,
    unsupported: BTreeSet<&'static str>,
    /// The tables whose index was requested. That waits for all writers, so it is done once.
    indexed: BTreeSet<&'static str>,
    /// Why there is no index, until a transaction has put that into the history.
    unreported: Option<String>,
}

impl Variety {
    pub(in super::super) fn new(sql: Sql, forms: Option<&SqlForms>) -> Self {
        // The steps that the choices meet come from the run's seed.
        let state = State {
            stream: Seed(0).stream("sql"),
            unsupported: BTreeSet::new(),
            indexed: BTreeSet::new(),
            unreported: None,
        };
        Self {
            sql,
            forms: forms.cloned().unwrap_or_default(),
            state: Mutex::new(state),
            has_created_own_tables: Default::default(),
        }
    }

    fn row(&self, key: i64) -> Row {
        Row::new(self.sql.dialect, &self.forms, key)
    }

    /// The statement that removes a key after a run; without one, the built-in accounts.
    pub(in super::super) fn removal(&self, key: Option<i64>) -> String {
        let Some(key) = key else { return "DROP TABLE IF EXISTS tribunal_accounts".to_owned() };
        self.sql.replacement(Statement::Delete { key }).unwrap_or_else(|| self.row(key).delete())
    }

    /// Runs the user's `create` statements, if there are any and a read fails. Servers differ in
    /// their errors for a missing table. The sessions of a run take turns, so that none reads a
    /// table that is still being filled.
    pub(in super::super) async fn create_own_tables<S: Statements>(
        &self,
        session: &mut S,
    ) -> Result<(), S::Error> {
        let Some(statements) = self.sql.own_schema() else { return Ok(()) };
        let create = async {
            if session.execute(&self.sql.probe_of_own_tables()).await.is_ok() {
                return Ok(());
            }
            for statement in statements {
                match session.execute(&statement).await {
                    Err(error) if S::kind_of(&error) != ErrorKind::AlreadyExists => {
                        return Err(error);
                    }
                    _ => {}
                }
            }
            Ok(())
        };
        self.has_created_own_tables.get_or_try_init(|| create).await.copied()
    }

    #[cfg(feature = "mysql")]
    pub(in super::super) fn has_tables(&self) -> bool {
        !self.forms.extra_tables().is_empty()
    }

    /// Creates the tables of its forms, unless they exist. Other clients may do so concurrently.
    pub(in super::super) async fn create_tables<S: Statements>(
        &self,
        session: &mut S,
    ) -> Result<(), S::Error> {
        let Dialect { key_column, list_type, .. } = self.sql.dialect;
        let accept_existing =
            |error| if S::kind_of(&error) == ErrorKind::AlreadyExists { Ok(0) } else { Err(error) };
        for table in self.forms.extra_tables() {
            match session.select(&format!("SELECT register, list FROM {table} LIMIT 0")).await {
                Err(error) if S::kind_of(&error) == ErrorKind::MissingTable => {
                    let columns = "alias bigint, register bigint, list";
                    let create = format!(
                        "CREATE TABLE {table} ({key_column} bigint PRIMARY KEY, {columns} {list_type})"
                    );
                    session.execute(&create).await.or_else(accept_existing)?;
                }
                found => drop(found?),
            }
            if self.forms.has(INDEXES) && !self.state().indexed.contains(table) {
                let index = format!("CREATE INDEX {table}_alias ON {table} (alias)");
                match session
                    .execute(&index)
                    .await
                    .or_else(accept_existing)
                    .map_err(|it| self.abort::<S>(Some(INDEXES), it))
                {
                    Ok(_) => {}
                    Err(Abort::Refused(why)) => self.state().unreported = Some(why),
                    Err(Abort::Error(error)) => return Err(error),
                }
                // Only now, so that the next session continues after a timeout.
                self.state().indexed.insert(table);
            }
        }
        Ok(())
    }

    /// Runs the steps in an open transaction, which must be rolled back after a refusal.
    pub(in super::super) async fn run<S: Statements>(
        &self,
        session: &mut S,
        steps: &[Micro],
    ) -> Result<Reply, S::Error> {
        if let Some(why) = self.state().unreported.take() {
            return Ok(Reply::Refused(why.into()));
        }
        let mut done = Vec::with_capacity(steps.len());
        for step in steps {
            match self.run_step(session, *step).await {
                Ok(found) => done.push(step.done(found)),
                Err(Abort::Refused(why)) => return Ok(Reply::Refused(why.into())),
                Err(Abort::Error(error)) => return Err(error),
            }
            if done.len() <= PAUSED_STEPS && self.choose(&[PAUSES]).is_some() {
                let ms = self.state().stream.spread(1, PAUSE_MS_MAX);
                tokio::time::sleep(Duration::from_millis(ms)).await;
            }
        }
        Ok(Reply::Value(Value::List(done)))
    }

    async fn run_step<S: Statements>(
        &self,
        session: &mut S,
        step: Micro,
    ) -> Result<Value, Abort<S::Error>> {
        let replacement = self.sql.replacement(match step {
            Micro::Read(key) => Statement::Read { key },
            Micro::Write(key, value) => Statement::Write { key, value },
            Micro::Append(key, value) => Statement::Append { key, value },
        });
        match (replacement, step) {
            (Some(query), Micro::Read(_)) => {
                return session.select(&query).await.map_err(Abort::Error);
            }
            (Some(change), _) => {
                return self.execute(session, None, &change).await.map(|_| Value::Nil);
            }
            (None, _) => {}
        }
        let (row, is_append, value) = match step {
            Micro::Read(key) => {
                let row = self.row(key);
                let (form, condition) = self.condition(&row);
                return session
                    .select(&row.select(&condition))
                    .await
                    .map_err(|error| self.abort::<S>(form, error));
            }
            Micro::Write(key, value) => (self.row(key), false, value),
            Micro::Append(key, value) => (self.row(key), true, value),
        };
        let savepoint = self.choose(&[SAVEPOINTS]);
        if savepoint.is_some() {
            self.execute(session, savepoint, "SAVEPOINT step").await?;
            if self.choose(&[SAVEPOINTS]).is_some() {
                self.write(session, &row, &row.change(is_append, DISCARDED_VALUE)).await?;
                self.execute(session, savepoint, "ROLLBACK TO SAVEPOINT step").await?;
            }
        }
        self.write(session, &row, &row.change(is_append, value)).await?;
        if savepoint.is_some() {
            self.execute(session, savepoint, "RELEASE SAVEPOINT step").await?;
        }
        Ok(Value::Nil)
    }

    async fn write<S: Statements>(
        &self,
        session: &mut S,
        row: &Row,
        change: &Change,
    ) -> Result<(), Abort<S::Error>> {
        let (form, (_, condition)) =
            (self.choose(&[UPDATE_INSERT, INSERT_UPDATE, MERGE]), self.condition(row));
        let attempts = match form {
            None => return self.execute(session, None, &row.upsert(change)).await.map(drop),
            Some(UPDATE_INSERT) => vec![row.update(change, &condition), row.insert(change)],
            Some(INSERT_UPDATE) => vec![
                (self.sql.dialect.ignoring_conflict)(&row.insert(change)),
                row.update(change, &condition),
            ],
            Some(_) => vec![row.merge(change, &condition)],
        };
        for statement in attempts {
            if self.execute(session, form, &statement).await? > 0 {
                return Ok(());
            }
        }
        Err(Abort::Refused("conflict: the row exists, but not in this snapshot".to_owned()))
    }

    fn condition(&self, row: &Row) -> (Option<&'static str>, String) {
        let (predicate, index) = (self.choose(&[PREDICATES]), self.choose(&[INDEXES]));
        let shape = predicate.map_or(0, |_| self.state().stream.between(1, 8));
        (predicate.or(index), row.condition(index.is_some(), shape))
    }

    /// One of these forms that the run uses, or with the same probability none.
    fn choose(&self, forms: &[&'static str]) -> Option<&'static str> {
        let mut state = self.state();
        let usable = Vec::from_iter(
            forms.iter().filter(|it| self.forms.has(it) && !state.unsupported.contains(*it)),
        );
        usable.get(state.stream.below(usable.len() as u64 + 1) as usize).map(|it| **it)
    }

    async fn execute<S: Statements>(
        &self,
        session: &mut S,
        form: Option<&'static str>,
        statement: &str,
    ) -> Result<u64, Abort<S::Error>> {
        session.execute(statement).await.map_err(|error| self.abort::<S>(form, error))
    }

    /// A form that the server lacks is named, and not used again.
    fn abort<S: Statements>(&self, form: Option<&'static str>, error: S::Error) -> Abort<S::Error> {
        let Some(form) = form.filter(|_| S::kind_of(&error) == ErrorKind::Unsupported) else {
            return Abort::Error(error);
        };
        self.state().unsupported.insert(form);
        Abort::Refused(ErrorCode::UnsupportedSql.with(format_args!("{form}: {error}")))
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }
}
