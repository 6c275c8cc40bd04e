//! A client that speaks the language of PostgreSQL.
//!
//! A client has one connection to each node that it asks, and opens it again only for the next
//! operation. Nothing is sent twice, and nobody else is asked: a driver that helps itself hides
//! what is on trial.

use super::super::connection::lacks_statement;
use super::super::sql::replacements::Replacements;
use super::super::sql::statements::{Sql, is_one_statement};
use super::super::sql::transaction::Variety;
use super::super::tls::Tls;
use super::super::transport::connect;
use super::super::wire::version_outcome;
use super::super::{ConfigError, Connection, LEADER, VERSION};
use super::address::{Address, SslMode};
use super::errors::Refusal;
use super::schema::NO_TABLE;
use super::session::{Progress, Session, spoken};
use super::stream::negotiate;
use crate::answer::{user_result, user_text};
use crate::description::Isolation;
use checkers_core::history::{Datum, Op, Outcome};
use std::sync::Arc;
use targets_core::address_book::AddressBook;
use targets_core::client::{AnyClient, Client};
use targets_core::interfaces::Interface;
use targets_core::interfaces::Request;
use targets_core::links::NodeId;
use targets_core::remote_client::ClientOptions;
use targets_core::tap::Tap;
use tokio::time::{Instant, timeout_at};

/// What all clients of a run share.
#[derive(Debug)]
struct Plan {
    variety: Variety,
    interface: Interface,
    isolation: Isolation,
    /// The address, places not filled in.
    template: String,
    book: AddressBook,
    tls: Option<Tls>,
    tap: Option<Tap>,
    compares_views: bool,
}

/// The clients of a run.
pub(super) fn clients(
    template: String,
    isolation: Isolation,
    connection: &Connection<'_>,
) -> Result<Vec<AnyClient>, ConfigError> {
    let Connection { folder, client, interface, book, options, tap, .. } = *connection;
    let mode = Address::of(&template, 0, &book.all())?.ssl_mode;
    let tls = mode.is_encrypted(client).then(|| Tls::new(folder, client)).transpose()?;
    let tls = tls.map(|tls| tls.checking_name(mode != SslMode::VerifyCa));
    let (book, tap) = (book.clone(), tap.cloned());
    let plan = Arc::new(Plan {
        variety: Variety::new(
            Sql::new(&super::session::DIALECT, Replacements::of(client)),
            connection.sql,
        ),
        compares_views: connection.compares_views,
        interface,
        isolation,
        template,
        book,
        tls,
        tap,
    });
    Ok(connection.clients(|| PostgresClient {
        plan: Arc::clone(&plan),
        options,
        sessions: (0..plan.book.nodes()).map(|_| None).collect(),
    }))
}

/// A client that asks one thing at a time.
#[derive(Debug)]
struct PostgresClient {
    plan: Arc<Plan>,
    options: ClientOptions,
    sessions: Vec<Option<Session>>,
}

impl Client for PostgresClient {
    async fn invoke(&mut self, node: NodeId, op: &Op) -> Outcome {
        if op.f == VERSION {
            return version_outcome(self.version(node).await);
        }
        if op.f == LEADER {
            return self.rank(node).await.map_or_else(|why| Outcome::Fail(why.into()), Outcome::Ok);
        }
        if op.f == crate::drivers::REMOVE {
            return self
                .remove(node, op.key)
                .await
                .map_or_else(|why| Outcome::Info(why.into()), Outcome::Ok);
        }
        if let Some(text) = user_text(self.plan.interface, op) {
            return self.send_text(node, op, text).await;
        }
        let Some(request) = self.plan.interface.request_or_range(op) else {
            return Outcome::Fail("unsupported operation".into());
        };
        if let Some(name) = self.plan.variety.sql.missing_statement(&request) {
            return Outcome::Fail(lacks_statement(name).into());
        }
        let deadline = Instant::now() + self.options.op_timeout;
        let session = match self.connected(node, deadline, true).await {
            Ok(session) => session,
            Err(why) => return Outcome::Fail(why.into()),
        };
        let mut progress = Progress::NothingToKeep;
        let done =
            timeout_at(deadline, session.carry_out(&self.plan.variety, &request, &mut progress))
                .await;
        let (answer, said) = match done {
            Ok(Ok(reply)) => {
                let said = "committed".to_owned();
                self.sessions[usize::from(node.0)] = Some(session);
                (request.outcome(op, reply), said)
            }
            Ok(Err(refusal)) => {
                // The transaction is still open after a statement that failed. A new session
                // creates tables that are gone, as after a failover behind a pooler.
                if !refusal.has_code(&[NO_TABLE])
                    && let Ok(Ok(())) = timeout_at(deadline, session.roll_back()).await
                {
                    self.sessions[usize::from(node.0)] = Some(session);
                }
                let said = refusal.text().to_owned();
                (outcome(&request, progress, &refusal), said)
            }
            // The session is dropped, and with it the transaction.
            Err(_) => {
                return match progress {
                    Progress::NothingToKeep => Outcome::Fail("timeout".into()),
                    Progress::Committing => request.silence("timeout"),
                };
            }
        };
        if let Some(tap) = &self.plan.tap {
            tap.note(spoken(&request), said);
        }
        answer
    }
}

/// What an error means for the operation that it ended.
fn outcome(request: &Request, progress: Progress, refusal: &Refusal) -> Outcome {
    let why = refusal.text().to_owned();
    match progress {
        Progress::Committing if !refusal.is_definite() => request.silence(why),
        Progress::Committing | Progress::NothingToKeep => Outcome::Fail(why.into()),
    }
}

impl PostgresClient {
    /// The statements of an operation of `[workload]`, which commit by themselves.
    async fn send_text(&mut self, node: NodeId, op: &Op, text: &str) -> Outcome {
        let deadline = Instant::now() + self.options.op_timeout;
        let session = match self.connected(node, deadline, false).await {
            Ok(session) => session,
            Err(why) => return Outcome::Fail(why.into()),
        };
        let Ok(answer) = timeout_at(deadline, session.named_rows(text)).await else {
            return Outcome::Info("timeout".into());
        };
        if let Some(tap) = &self.plan.tap {
            let heard = answer.as_ref().map_or_else(ToString::to_string, ToString::to_string);
            tap.note(text.to_owned(), heard);
        }
        // An earlier statement of several may have committed, or have opened a transaction.
        let is_rejected =
            answer.as_ref().is_err_and(Refusal::is_definite) && is_one_statement(text);
        // The end of a session rolls back a transaction that the statements have left open.
        if is_rejected || answer.is_ok() && !session.is_in_transaction() {
            self.sessions[usize::from(node.0)] = Some(session);
        }
        match answer {
            Ok(rows) => user_result(op, &rows),
            Err(refusal) if is_rejected || self.plan.compares_views && refusal.code.is_some() => {
                Outcome::Fail(refusal.to_string().into())
            }
            Err(refusal) => Outcome::Info(refusal.to_string().into()),
        }
    }

    async fn remove(&mut self, node: NodeId, key: Option<i64>) -> Result<Datum, String> {
        let deadline = Instant::now() + self.options.op_timeout;
        let session = self.connected(node, deadline, false).await?;
        let removed = timeout_at(deadline, session.remove(&self.plan.variety, key))
            .await
            .map_err(|_| "timeout")?;
        removed.map_err(|refusal| refusal.text().to_owned())?;
        self.sessions[usize::from(node.0)] = Some(session);
        Ok(Datum::Nil)
    }

    async fn rank(&mut self, node: NodeId) -> Result<Datum, String> {
        let deadline = Instant::now() + self.options.op_timeout;
        let session = self.connected(node, deadline, false).await?;
        let timeline = timeout_at(deadline, session.timeline()).await.map_err(|_| "timeout")?;
        let timeline = timeline.map_err(|refusal| refusal.text().to_owned())?;
        self.sessions[usize::from(node.0)] = Some(session);
        Ok(timeline.map_or(Datum::Nil, Datum::Int))
    }

    async fn version(&mut self, node: NodeId) -> Result<String, String> {
        let deadline = Instant::now() + self.options.op_timeout;
        let session = self.connected(node, deadline, false).await?;
        let version = timeout_at(deadline, session.version()).await.map_err(|_| "timeout")?;
        version.map_err(|refusal| refusal.text().to_owned())
    }

    /// The session on a node, opened if need be. Whatever goes wrong here, nothing was asked yet.
    async fn connected(
        &mut self,
        node: NodeId,
        deadline: Instant,
        needs_tables: bool,
    ) -> Result<Session, String> {
        let kept = self.sessions[usize::from(node.0)].take();
        if let Some(session) = kept.filter(|session| !session.is_closed()) {
            return Ok(session);
        }
        let Plan { template, book, isolation, tls, tap, .. } = &*self.plan;
        let address = Address::of(template, usize::from(node.0), &book.all())?;
        let until = deadline.min(Instant::now() + self.options.connect_timeout);
        let stream = connect(address.socket, until).await?;
        let stream = timeout_at(deadline, negotiate(stream, address.socket.ip(), tls.as_ref()));
        let stream = stream.await.map_err(|_| "login timed out")??;
        let opened = timeout_at(
            deadline,
            Session::open(stream, &address, *isolation, &self.plan.variety, needs_tables),
        )
        .await;
        opened.map_err(|_| "login timed out".to_owned())?.map_err(|error| {
            if let Some(tap) = tap {
                tap.note(error.step().to_owned(), error.to_string());
            }
            error.operation_error()
        })
    }
}

#[cfg(test)]
mod tests {
    use super::{Progress, Refusal, outcome};
    use checkers_core::history::Outcome;
    use targets_core::interfaces::txn::{Micro, TxnRequest};
    use targets_core::interfaces::{Interface, Request};

    #[test]
    fn only_a_commit_that_may_have_been_heard_leaves_a_question_open() {
        let said = |writes: bool, progress: Progress, code: Option<&str>| {
            let step = if writes { Micro::Append(1, 2) } else { Micro::Read(1) };
            let request = Request::Txn(TxnRequest(vec![step]));
            assert_eq!(Interface::Txn.name(), "txn");
            match outcome(&request, progress, &Refusal::new(code, "why")) {
                Outcome::Ok(_) => "ok",
                Outcome::Fail(_) => "fail",
                Outcome::Info(_) => "info",
            }
        };
        for (writes, progress, code, wanted) in [
            (true, Progress::NothingToKeep, None, "fail"),
            (true, Progress::NothingToKeep, Some("57P01"), "fail"),
            (true, Progress::Committing, Some("40001"), "fail"),
            (true, Progress::Committing, Some("57P01"), "info"),
            (true, Progress::Committing, None, "info"),
            (false, Progress::Committing, None, "fail"),
        ] {
            assert_eq!(said(writes, progress, code), wanted, "{writes} {progress:?} {code:?}");
        }
    }
}
