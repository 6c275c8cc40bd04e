//! A client with one connection to each node. Nothing is sent twice, and no other node is asked.

use super::super::address::NodeUrl;
use super::super::connection::lacks_statement;
use super::super::sql::replacements::Replacements;
use super::super::sql::statements::{Sql, is_one_statement};
use super::super::sql::transaction::Variety;
use super::super::tls::Tls;
use super::super::wire::version_outcome;
use super::super::{ConfigError, Connection, LEADER, VERSION};
use super::PORT;
use super::errors::SqlError;
use super::session::Session;
use crate::answer::{unreadable, user_result, user_text};
use crate::description::{Isolation, without_password};
use crate::seat::Seat;
use checkers_core::history::{Datum, Op, Outcome};
use mysql_async::OptsBuilder;
use std::net::SocketAddr;
use std::sync::Arc;
use targets_core::address_book::AddressBook;
use targets_core::client::{AnyClient, Client};
use targets_core::interfaces::Interface;
use targets_core::links::NodeId;
use targets_core::remote_client::ClientOptions;
use targets_core::tap::Tap;
use tokio::time::{Instant, timeout_at};

/// The largest packet that a server can make a client keep.
const PACKET_BYTES_MAX: usize = 16 << 20;

/// How to log in on a node.
pub(super) fn options(
    base: OptsBuilder,
    template: &str,
    me: usize,
    nodes: &[SocketAddr],
) -> Result<OptsBuilder, String> {
    let wrong = |what: &str| {
        format!(
            "mysql = {:?}: {what}; write mysql://USER@{{ip}}:3306/DATABASE",
            without_password(template)
        )
    };
    let url = NodeUrl::of(template, &["mysql", "mariadb"], Seat::new(me, nodes));
    let url = url.map_err(|error| wrong(&error.to_string()))?;
    let (socket, database) = (url.socket(PORT), url.url.path().trim_matches('/'));
    if url.url.query().is_some_and(|query| query != VERIFY_CA) {
        return Err(wrong("the only parameter is sslmode=verify-ca, and `ca` turns TLS on"));
    }
    if database.is_empty() || url.user().is_none() {
        return Err(wrong("it needs a user and a database"));
    }
    let options = base.ip_or_hostname(socket.ip().to_string()).tcp_port(socket.port());
    let options = options.user(url.user()).pass(url.password()).db_name(Some(database));
    // A socket file that the server names would be that of another server on this machine.
    let options = options.prefer_socket(false).client_found_rows(true);
    Ok(options.max_allowed_packet(Some(PACKET_BYTES_MAX)).wait_timeout(Some(28_800)))
}

/// The name in the certificate that MySQL generates depends on its version.
const VERIFY_CA: &str = "sslmode=verify-ca";

#[derive(Debug)]
struct Plan {
    variety: Variety,
    interface: Interface,
    isolation: Isolation,
    template: String,
    /// The TLS settings. Its clones share one TLS context, which is slow to build.
    base: OptsBuilder,
    book: AddressBook,
    tap: Option<Tap>,
    compares_views: bool,
}

pub(super) fn clients(connection: &Connection<'_>) -> Result<Vec<AnyClient>, ConfigError> {
    let Connection { client, interface, book, options, tap, folder, .. } = *connection;
    let tls = client.has("ca").then(|| Tls::new(folder, client)).transpose()?;
    let tls = tls.map(|tls| tls.for_mysql(folder, client)).transpose();
    let tls = tls.map_err(|error| format!("[client] cannot load the TLS files: {error}"))?;
    let template: String = client.get("mysql").unwrap_or_default();
    let accepts_any_name = template.ends_with(VERIFY_CA);
    if accepts_any_name && tls.is_none() {
        return Err(format!("[client] {VERIFY_CA} needs ca = \"ca.pem\", the CA to trust").into());
    }
    let tls = tls.map(|tls| tls.with_danger_skip_domain_validation(accepts_any_name));
    let plan = Arc::new(Plan {
        variety: Variety::new(
            Sql::new(&super::session::DIALECT, Replacements::of(client)),
            connection.sql,
        ),
        compares_views: connection.compares_views,
        interface,
        isolation: client.get("isolation").unwrap_or_default(),
        template,
        base: OptsBuilder::default().ssl_opts(tls),
        book: book.clone(),
        tap: tap.cloned(),
    });
    Ok(connection.clients(|| MysqlClient {
        plan: Arc::clone(&plan),
        options,
        sessions: (0..book.nodes()).map(|_| None).collect(),
    }))
}

#[derive(Debug)]
struct MysqlClient {
    plan: Arc<Plan>,
    options: ClientOptions,
    sessions: Vec<Option<Session>>,
}

impl Client for MysqlClient {
    async fn invoke(&mut self, node: NodeId, op: &Op) -> Outcome {
        let (node, deadline) = (usize::from(node.0), Instant::now() + self.options.op_timeout);
        let text = user_text(self.plan.interface, op);
        let needs_tables = ![LEADER, VERSION].contains(&op.f) && text.is_none();
        let mut session = match timeout_at(deadline, self.connected(node, needs_tables)).await {
            Ok(Ok(session)) => session,
            Ok(Err(why)) => return Outcome::Fail(why.into()),
            Err(_) => return Outcome::Fail("login timed out".into()),
        };
        if op.f == crate::drivers::REMOVE {
            let Ok(Ok(())) = timeout_at(deadline, session.remove(&self.plan.variety, op.key)).await
            else {
                return Outcome::Info("the request did not succeed".into());
            };
            self.sessions[node] = Some(session);
            return Outcome::Ok(Datum::Nil);
        }
        if op.f == VERSION {
            let version = timeout_at(deadline, session.version()).await;
            let version = version.unwrap_or(Err(SqlError::Timeout));
            return version_outcome(version.map_err(|error| error.to_string()));
        }
        if op.f == LEADER {
            let Ok(Ok(is_primary)) = timeout_at(deadline, session.is_primary()).await else {
                return Outcome::Fail("no status".into());
            };
            self.sessions[node] = Some(session);
            return Outcome::Ok(if is_primary { Datum::Int(0) } else { Datum::Nil });
        }
        if let Some(text) = text {
            let answer = timeout_at(deadline, session.named_rows(text)).await;
            let answer = answer.unwrap_or(Err(SqlError::Timeout));
            return self.conclude_text((node, session), (op, text), answer);
        }
        let Some(request) = self.plan.interface.request_or_range(op) else {
            return Outcome::Fail("unsupported operation".into());
        };
        if let Some(name) = self.plan.variety.sql.missing_statement(&request) {
            return Outcome::Fail(lacks_statement(name).into());
        }
        // A session that is dropped takes its transaction with it.
        let done = timeout_at(deadline, session.carry_out(&self.plan.variety, &request))
            .await
            .unwrap_or(Err(SqlError::Timeout));
        if let (Some(tap), Ok(_) | Err(SqlError::Server { .. } | SqlError::Unreadable(_))) =
            (&self.plan.tap, &done)
        {
            tap.note(
                format!("{request:?}"),
                done.as_ref().map_or_else(ToString::to_string, |_| "committed".to_owned()),
            );
        }
        let is_open = session.may_have_committed();
        let is_reusable = match &done {
            Ok(_) => true,
            Err(error) => {
                error.is_definite()
                    && matches!(
                        timeout_at(deadline, session.roll_back(&self.plan.variety.sql)).await,
                        Ok(Ok(()))
                    )
            }
        };
        self.sessions[node] = is_reusable.then_some(session);
        match done {
            Ok(reply) => request.outcome(op, reply),
            Err(SqlError::Unreadable(rows)) => unreadable(self.plan.interface, op, &rows),
            Err(error) if is_open && !error.is_definite() => request.silence(error.to_string()),
            Err(error) => Outcome::Fail(error.to_string().into()),
        }
    }
}

impl MysqlClient {
    /// The outcome of the statements of an operation of `[workload]`, which commit by themselves.
    fn conclude_text(
        &mut self,
        (node, session): (usize, Session),
        (op, text): (&Op, &str),
        answer: Result<serde_json::Value, SqlError>,
    ) -> Outcome {
        if let Some(tap) = &self.plan.tap {
            let heard = answer.as_ref().map_or_else(ToString::to_string, ToString::to_string);
            tap.note(text.to_owned(), heard);
        }
        // An earlier statement of several may have committed, or have opened a transaction.
        let is_rejected =
            answer.as_ref().is_err_and(SqlError::rejects_statement) && is_one_statement(text);
        // The end of a session rolls back a transaction that the statements have left open.
        if is_rejected || answer.is_ok() && !session.is_in_transaction() {
            self.sessions[node] = Some(session);
        }
        match answer {
            Ok(rows) => user_result(op, &rows),
            Err(error) if is_rejected => Outcome::Fail(error.to_string().into()),
            Err(error @ (SqlError::Server { .. } | SqlError::Statement { .. }))
                if self.plan.compares_views =>
            {
                Outcome::Fail(error.to_string().into())
            }
            Err(error) => Outcome::Info(error.to_string().into()),
        }
    }

    /// Whatever goes wrong here, no operation has been sent yet.
    async fn connected(&mut self, node: usize, needs_tables: bool) -> Result<Session, String> {
        if let Some(session) = self.sessions[node].take() {
            return Ok(session);
        }
        let Plan { template, base, book, isolation, tap, .. } = &*self.plan;
        let opened = Session::open(
            options(base.clone(), template, node, &book.all())?,
            *isolation,
            &self.plan.variety,
            needs_tables,
        )
        .await;
        opened.map_err(|error| {
            if let (Some(tap), SqlError::Server { .. }) = (tap, &error) {
                tap.note("login".to_owned(), error.to_string());
            }
            error.login_failure()
        })
    }
}
