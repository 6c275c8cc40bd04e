//! A client that asks servers in a language of their own: one connection to each node, opened again
//! only for the next operation. Nothing is sent twice, and only a redirect that the user wants
//! followed leads to another node: a driver that helps itself would hide what is under test.

use super::tls::Tls;
use super::transport::{Transport, certificate_rejection, connect, secure};
use super::{Connection, LEADER, REMOVE, VERSION};
use crate::answer::{unreadable, user_result, user_text};
use checkers_core::history::{Datum, Op, Outcome};
use checkers_core::ranges::RangeRequest;
use futures_util::FutureExt;
use std::fmt::Debug;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use targets_core::address_book::AddressBook;
use targets_core::client::{AnyClient, Client};
use targets_core::interfaces::{Interface, Reply, Request};
use targets_core::links::NodeId;
use targets_core::remote_client::ClientOptions;
use targets_core::tap::Tap;
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::time::{Instant, timeout_at};

/// A connection to a server.
pub(super) type Wire = BufReader<Transport>;

/// Why a request has no reply. The connection is not used again.
#[derive(Debug, thiserror::Error)]
pub(super) enum NoReply {
    /// The connection failed, or ended in the middle of a response.
    #[error("{}", certificate_rejection(.0).map_or_else(|| .0.to_string(), str::to_owned))]
    Broken(#[from] io::Error),
    /// The server sent an error that is not on the list of definite ones.
    #[error("{0}")]
    Indefinite(String),
    /// The server sent this in place of a result.
    #[error("{0}")]
    Unreadable(String),
}

/// The language of a server.
pub(super) trait Dialect: Debug + Send + Sync + 'static {
    /// What one logical process remembers across its connections.
    type Process: Debug + Default + Send + Sync;

    /// What is known of one connection.
    type Session: Debug + Send;

    /// Where a node is asked.
    fn address(&self, me: usize, nodes: &[SocketAddr]) -> Result<SocketAddr, String>;

    /// Whether a request can be said at all.
    fn has(&self, request: &Request) -> bool;

    /// Whether looks have a connection of their own. A node that is cut off may still answer them,
    /// and keep whoever asks for a change waiting.
    fn looks_apart(&self) -> bool {
        false
    }

    /// The node that a definite error names as the one to ask, if clients follow such errors.
    fn redirect(&self, _error: &str, _nodes: &[SocketAddr]) -> Option<usize> {
        None
    }

    /// Whether [`Self::rank`] and [`Self::version`] need a new connection without a session.
    fn ranks_without_session(&self) -> bool {
        false
    }

    /// The answer to [`LEADER`].
    fn rank(&self, wire: &mut Wire) -> impl Future<Output = Result<Option<i64>, NoReply>> + Send;

    /// The answer to [`VERSION`].
    fn version(&self, wire: &mut Wire) -> impl Future<Output = Result<String, NoReply>> + Send;

    /// Carries out [`REMOVE`].
    fn remove(
        &self,
        wire: &mut Wire,
        interface: Interface,
        key: Option<i64>,
    ) -> impl Future<Output = Result<(), NoReply>> + Send;

    /// Begins a conversation. If that fails, nothing was asked yet.
    fn begin(
        &self,
        wire: &mut Wire,
        process: &Self::Process,
        me: usize,
        nodes: &[SocketAddr],
    ) -> impl Future<Output = Result<Self::Session, String>> + Send;

    /// Carries out a delete or a batch.
    fn change(
        &self,
        wire: &mut Wire,
        state: (&mut Self::Process, &mut Self::Session),
        request: &RangeRequest,
    ) -> impl Future<Output = Result<Reply, NoReply>> + Send;

    /// Sends the text of an operation of `[workload]`. Gives its result, or the server's error.
    fn send_text(
        &self,
        _wire: &mut Wire,
        _text: &str,
        _tap: Option<&Tap>,
    ) -> impl Future<Output = Result<Result<serde_json::Value, String>, NoReply>> + Send {
        async { Ok(Err("unsupported operation".to_owned())) }
    }

    /// Asks, and waits for the answer. `key` is that of the operation, which a request for an id
    /// lacks.
    fn ask(
        &self,
        wire: &mut Wire,
        state: (&mut Self::Process, &mut Self::Session),
        request: &Request,
        key: Option<i64>,
        tap: Option<&Tap>,
    ) -> impl Future<Output = Result<Reply, NoReply>> + Send;
}

/// What all clients of a run share.
#[derive(Debug)]
struct Plan<D> {
    dialect: D,
    interface: Interface,
    book: AddressBook,
    tls: Option<Tls>,
    tap: Option<Tap>,
}

/// So many clients that speak this language.
pub(super) fn clients<D: Dialect>(
    dialect: D,
    tls: Option<Tls>,
    connection: &Connection<'_>,
) -> Vec<AnyClient> {
    let Connection { interface, book, options, tap, .. } = *connection;
    let plan = Arc::new(Plan { dialect, interface, book: book.clone(), tls, tap: tap.cloned() });
    connection.clients(|| WireClient {
        plan: Arc::clone(&plan),
        options,
        process: D::Process::default(),
        wires: (0..2 * book.nodes()).map(|_| None).collect(),
    })
}

/// A client that asks one thing at a time.
#[derive(Debug)]
struct WireClient<D: Dialect> {
    plan: Arc<Plan<D>>,
    options: ClientOptions,
    process: D::Process,
    /// Two for each node: the second one for looks, if they are apart.
    wires: Vec<Option<(Wire, D::Session)>>,
}

impl<D: Dialect> Client for WireClient<D> {
    async fn invoke(&mut self, node: NodeId, op: &Op) -> Outcome {
        let (node, deadline) = (usize::from(node.0), Instant::now() + self.options.op_timeout);
        if op.f == LEADER {
            let rank = timeout_at(deadline, self.rank(node, deadline))
                .await
                .unwrap_or(Err("timeout".to_owned()));
            return rank.map_or_else(
                |why| Outcome::Fail(why.into()),
                |it| Outcome::Ok(it.map_or(Datum::Nil, Datum::Int)),
            );
        }
        if op.f == VERSION {
            let version = timeout_at(deadline, self.version(node, deadline)).await;
            return version_outcome(version.unwrap_or(Err("timeout".to_owned())));
        }
        if op.f == REMOVE {
            let removed = timeout_at(deadline, self.remove(node, op.key, deadline)).await;
            let removed = removed.unwrap_or(Err("timeout".to_owned()));
            return removed
                .map_or_else(|why| Outcome::Info(why.into()), |()| Outcome::Ok(Datum::Nil));
        }
        let mut outcome = self.perform(node, op, deadline).await;
        for _ in 0..self.options.redirects_max {
            let Outcome::Fail(error) = &outcome else { break };
            let Some(next) = self.plan.dialect.redirect(error, &self.plan.book.all()) else {
                break;
            };
            outcome = self.perform(next, op, deadline).await;
        }
        // After an unknown outcome the history continues with a new process.
        if matches!(outcome, Outcome::Info(_)) {
            self.process = D::Process::default();
        }
        outcome
    }
}

/// The outcome of [`VERSION`].
pub(super) fn version_outcome(version: Result<String, String>) -> Outcome {
    match version {
        Ok(text) => Outcome::Ok(Datum::Json(Box::new(text.into()))),
        Err(why) => Outcome::Fail(why.into()),
    }
}

impl<D: Dialect> WireClient<D> {
    async fn version(&mut self, me: usize, deadline: Instant) -> Result<String, String> {
        let plan = Arc::clone(&self.plan);
        let mut wire: Wire = if plan.dialect.ranks_without_session() {
            let stream = connect(plan.dialect.address(me, &plan.book.all())?, deadline).await?;
            BufReader::new(Box::new(stream))
        } else {
            self.open(me, deadline).await?.0
        };
        plan.dialect.version(&mut wire).await.map_err(|error| error.to_string())
    }

    async fn rank(&mut self, me: usize, deadline: Instant) -> Result<Option<i64>, String> {
        let plan = Arc::clone(&self.plan);
        if plan.dialect.ranks_without_session() {
            let stream = connect(plan.dialect.address(me, &plan.book.all())?, deadline).await?;
            return plan
                .dialect
                .rank(&mut BufReader::new(Box::new(stream)))
                .await
                .map_err(|it| it.to_string());
        }
        let (mut wire, session) = match self.wires[2 * me].take() {
            Some(kept) => kept,
            None => self.open(me, deadline).await?,
        };
        let rank = plan.dialect.rank(&mut wire).await.map_err(|error| error.to_string())?;
        self.wires[2 * me] = Some((wire, session));
        Ok(rank)
    }

    async fn remove(
        &mut self,
        me: usize,
        key: Option<i64>,
        deadline: Instant,
    ) -> Result<(), String> {
        let (mut wire, session) = match self.wires[2 * me].take() {
            Some(kept) => kept,
            None => self.open(me, deadline).await?,
        };
        let removed = self.plan.dialect.remove(&mut wire, self.plan.interface, key).await;
        removed.map_err(|error| error.to_string())?;
        self.wires[2 * me] = Some((wire, session));
        Ok(())
    }

    async fn perform(&mut self, me: usize, op: &Op, deadline: Instant) -> Outcome {
        let plan = Arc::clone(&self.plan);
        if let Some(text) = user_text(plan.interface, op) {
            return self.send_text(me, op, text, deadline).await;
        }
        let request = plan.interface.request_or_range(op).filter(|request| match request {
            Request::Range(_) => !request.only_looks(),
            _ => plan.dialect.has(request),
        });
        let Some(request) = request else {
            return Outcome::Fail("unsupported operation".into());
        };
        let at = 2 * me + usize::from(plan.dialect.looks_apart() && request.only_looks());
        let (mut wire, mut session) = match self.wires[at].take_if(|(wire, _)| is_quiet(wire)) {
            Some(kept) => kept,
            None => match self.open(me, deadline).await {
                Ok(opened) => opened,
                Err(why) => return Outcome::Fail(why.into()),
            },
        };
        self.wires[at] = None;
        // A connection on which an answer is still to come is dropped with it.
        let state = (&mut self.process, &mut session);
        let asked = async {
            match &request {
                Request::Range(it) => plan.dialect.change(&mut wire, state, it).await,
                it => plan.dialect.ask(&mut wire, state, it, op.key, plan.tap.as_ref()).await,
            }
        };
        let reply = match timeout_at(deadline, asked).await {
            Err(_) => return request.silence("timeout"),
            Ok(Err(NoReply::Unreadable(body))) => return unreadable(plan.interface, op, &body),
            Ok(Err(error)) => return request.silence(error.to_string()),
            Ok(Ok(reply)) => reply,
        };
        self.wires[at] = Some((wire, session));
        request.outcome(op, reply)
    }

    async fn send_text(&mut self, me: usize, op: &Op, text: &str, deadline: Instant) -> Outcome {
        let kept = self.wires[2 * me].take().and_then(|mut it| is_quiet(&mut it.0).then_some(it));
        let (mut wire, session) = match kept {
            Some(kept) => kept,
            None => match self.open(me, deadline).await {
                Ok(opened) => opened,
                Err(why) => return Outcome::Fail(why.into()),
            },
        };
        let sent = self.plan.dialect.send_text(&mut wire, text, self.plan.tap.as_ref());
        let answer = match timeout_at(deadline, sent).await {
            Err(_) => return Outcome::Info("timeout".into()),
            Ok(Err(NoReply::Unreadable(body))) => {
                return unreadable(self.plan.interface, op, &body);
            }
            Ok(Err(error)) => return Outcome::Info(error.to_string().into()),
            Ok(Ok(answer)) => answer,
        };
        self.wires[2 * me] = Some((wire, session));
        answer.map_or_else(|why| Outcome::Fail(why.into()), |result| user_result(op, &result))
    }

    async fn open(&mut self, me: usize, deadline: Instant) -> Result<(Wire, D::Session), String> {
        let (Plan { dialect, book, tls, .. }, process) = (&*self.plan, &self.process);
        let nodes = book.all();
        let address = dialect.address(me, &nodes)?;
        let until = deadline.min(Instant::now() + self.options.connect_timeout);
        let stream = connect(address, until).await?;
        let login = async {
            let mut wire = BufReader::new(secure(stream, address.ip(), tls.as_ref()).await?);
            let session = dialect.begin(&mut wire, process, me, &nodes).await?;
            Ok((wire, session))
        };
        timeout_at(deadline, login).await.map_err(|_| "login timed out")?
    }
}

/// Whether a connection is open, as far as anybody knows, and nothing is left to be read on it.
pub(super) fn is_quiet(wire: &mut Wire) -> bool {
    wire.fill_buf().now_or_never().is_none()
}
