//! Follows who leads a user's system, and announces it as bundled nodes do.
//!
//! ```text
//!   client, command or request, on each node --+
//!   a line of a node's log --------------------+--> Claims --> Note::Leading, Note::Following
//! ```
//!
//! During a failover the old leader may still claim to lead. The higher rank wins then, and between
//! equal ranks the node that was seen to take over last. If that does not decide, as in a cluster
//! where every node accepts writes, no leader is known.

use super::file::SystemFile;
use super::operator::Operator;
use super::steps::{Step, Timeout};
use checkers_core::history::{Datum, Op, Outcome};
use parking_lot::{Mutex, MutexGuard};
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::time::{Duration, Instant};
use targets_clients::drivers::{Connection, LEADER};
use targets_core::client::{AnyClient, Client};
use targets_core::links::NodeId;
use targets_core::protocol::Note;
use targets_core::secrets::mask_error;
use targets_core::threads;
use targets_linux::cluster::{Announcer, LogWatch};

/// The pause between two probes of a node; a command costs more than a request.
const REQUEST_EVERY: Duration = Duration::from_millis(100);
const COMMAND_EVERY: Duration = Duration::from_millis(300);

/// So many probes of a follower in a row are skipped while nothing threatens the leader.
const SKIPPED_PROBES_MAX: usize = 4;

/// How long a cluster that answers clients may take to show a leader: one that `[leader]` describes
/// has to, and one whose client merely can ask may have none.
const DESCRIBED_LEADER_WITHIN: Duration = Duration::from_secs(60);
const POSSIBLE_LEADER_WITHIN: Duration = Duration::from_secs(3);

/// Follows the leader until it is dropped.
#[derive(Debug)]
pub struct LeaderWatch {
    shared: Arc<Shared>,
    _logs: Vec<LogWatch>,
}

struct Shared {
    claims: Mutex<Claims>,
    announce: Box<dyn Fn(NodeId, Note) + Send + Sync>,
    /// What the pauses between probes are multiplied by.
    pause_factor: AtomicU32,
    /// Not set in a simulation, where a skipped probe would change the run of a seed.
    has_link_faults: OnceLock<Arc<AtomicBool>>,
}

impl std::fmt::Debug for Shared {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.claims.fmt(f)
    }
}

/// What a node says about itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Answer {
    Leads { rank: i64 },
    Follows,
    Silent,
}

impl LeaderWatch {
    /// Begins to read the logs in the directories below `nodes`, if the leader is found there. To
    /// be called before the nodes start.
    pub fn new(operator: &Operator, announcer: Announcer, nodes: &Path) -> Self {
        let has_link_faults = announcer.has_link_faults();
        let announce = move |node, note| announcer.announce(node, note);
        let shared = Self::announcing(operator.book.nodes(), announce).shared;
        shared.has_link_faults.get_or_init(|| has_link_faults);
        let probe = operator.config.description.leader.clone().unwrap_or_default();
        let pattern = probe.log.and_then(|pattern| regex::bytes::Regex::new(&pattern).ok());
        let watch = |node: NodeId| {
            let (pattern, shared) = (pattern.clone()?, Arc::clone(&shared));
            Some(LogWatch::new(&nodes.join(node.to_string()).join("stderr.log"), move |line| {
                if pattern.is_match(line) {
                    shared.note_logged(node);
                }
            }))
        };
        let logs =
            operator.topology.select(probe.on.as_deref()).into_iter().filter_map(watch).collect();
        Self { shared, _logs: logs }
    }

    /// One that reads no log by itself.
    pub(super) fn announcing(
        nodes: usize,
        announce: impl Fn(NodeId, Note) + Send + Sync + 'static,
    ) -> Self {
        let (claims, announce) = (Mutex::new(Claims::new(nodes)), Box::new(announce));
        Self {
            shared: Arc::new(Shared {
                claims,
                announce,
                pause_factor: 1.into(),
                has_link_faults: OnceLock::new(),
            }),
            _logs: Vec::new(),
        }
    }

    /// A line of this node's log says that it leads.
    pub(super) fn note_logged(&self, node: NodeId) {
        self.shared.note_logged(node);
    }

    pub(super) fn slow_down(&self, factor: u32) {
        self.shared.pause_factor.store(factor, Ordering::Relaxed);
    }

    /// Waits for the first leader, if the file has a way to find one.
    ///
    /// # Errors
    /// `[leader]` has found none, with each node's last answer on a line.
    pub fn await_first(
        &self,
        file: &SystemFile,
        interrupted: &dyn Fn() -> bool,
    ) -> Result<Option<NodeId>, String> {
        // The log of a service that was running has its last election behind it.
        let is_required = file
            .leader
            .as_ref()
            .is_some_and(|it| it.log.is_none() || file.system.compose.is_none());
        let patience = match is_required {
            true => DESCRIBED_LEADER_WITHIN,
            false if file.finds_leader() => POSSIBLE_LEADER_WITHIN,
            false => return Ok(None),
        };
        match self.await_leader(patience, interrupted) {
            None if is_required && !interrupted() => Err(format!(
                "[leader] did not identify a leader within {patience:?}: it must succeed on \
                 exactly one node\n{}",
                Vec::from_iter(self.last_answers().iter().map(|it| it.replace('\n', " ")))
                    .join("\n")
            )),
            leader => Ok(leader),
        }
    }

    /// Begins to probe the nodes, unless their logs are read. `client` makes one of the run's.
    ///
    /// # Errors
    /// The client cannot be created.
    pub fn probe(
        &self,
        operator: &Arc<Operator>,
        client: &dyn Fn() -> Result<AnyClient, String>,
    ) -> Result<(), String> {
        let probe = operator.config.description.leader.clone().unwrap_or_default();
        for node in operator
            .topology
            .select(probe.on.as_deref())
            .into_iter()
            .filter(|_| probe.log.is_none())
        {
            let (shared, operator) = (Arc::downgrade(&self.shared), Arc::clone(operator));
            if let Some(step) = probe.step() {
                threads::spawn("leader", move || probe_with_step(&shared, &operator, &step, node));
                continue;
            }
            let client = if probe.client.is_some() { own_client(&operator)? } else { client()? };
            threads::spawn("leader", move || probe_with_client(&shared, &operator, client, node));
        }
        Ok(())
    }

    /// What each node that was probed has said last.
    pub fn last_answers(&self) -> Vec<String> {
        let claims = self.shared.claims();
        let nodes =
            (0..).map(NodeId).zip(&claims.nodes).filter(|(_, claim)| claim.answer.is_some());
        nodes.map(|(node, claim)| format!("{node}: {}", claim.words)).collect()
    }

    /// Waits until a leader is known, for so long at most.
    pub fn await_leader(
        &self,
        patience: Duration,
        interrupted: &dyn Fn() -> bool,
    ) -> Option<NodeId> {
        let began = Instant::now();
        loop {
            let leader = self.shared.claims().leader();
            if leader.is_some() || began.elapsed() > patience || interrupted() {
                return leader;
            }
            std::thread::sleep(Duration::from_millis(10));
        }
    }
}

/// The client that `[leader]` names.
fn own_client(operator: &Operator) -> Result<AnyClient, String> {
    let file = operator.config.description.with_leader_client();
    let connect = || {
        let interface = file.driver()?.interface(&file.system, &file.client)?;
        let connection = Connection::new(
            &operator.config.folder,
            &file.system,
            &file.client,
            interface,
            &operator.book,
        );
        file.driver()?.connect(&connection)
    };
    connect().map_err(|error| error.to_string())?.pop().ok_or_else(|| "no client".to_owned())
}

fn probe_with_step(shared: &Weak<Shared>, operator: &Operator, step: &Step, node: NodeId) {
    let pause = if step.run.is_some() { COMMAND_EVERY } else { REQUEST_EVERY };
    let (timeout, is_over) = (Timeout::or_default(step.timeout), || shared.strong_count() == 0);
    repeat(shared, node, pause, || {
        let began = Instant::now();
        match operator.run(step, node, timeout, &is_over) {
            Ok(_) => (Answer::Leads { rank: 0 }, "it leads".to_owned()),
            Err(error) if began.elapsed() >= timeout => (Answer::Silent, error.why),
            Err(error) => (Answer::Follows, format!("{}: {:.200}", error.why, error.output.trim())),
        }
    });
}

fn probe_with_client(
    shared: &Weak<Shared>,
    operator: &Operator,
    mut client: AnyClient,
    node: NodeId,
) {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    // Without these no leader is known, which the run reports.
    let (Ok(()), Ok(runtime)) = (operator.network.enter(), runtime) else { return };
    let op = Op { f: LEADER, key: None, value: Datum::Nil };
    repeat(shared, node, REQUEST_EVERY, || match runtime.block_on(client.invoke(node, &op)) {
        Outcome::Ok(Datum::Int(rank)) => (Answer::Leads { rank }, "it leads".to_owned()),
        Outcome::Ok(_) => (Answer::Follows, "it follows".to_owned()),
        Outcome::Fail(why) | Outcome::Info(why) => (Answer::Silent, mask_error(&why).into_owned()),
    });
    // Some clients close their connections through the runtime.
    let _context = runtime.enter();
    drop(client);
}

fn repeat(
    shared: &Weak<Shared>,
    node: NodeId,
    pause: Duration,
    mut ask: impl FnMut() -> (Answer, String),
) {
    loop {
        let (answer, words) = ask();
        let Some(shared) = shared.upgrade() else { return };
        shared.claims().nodes[usize::from(node.0)].words = words;
        shared.record(node, answer, true);
        let pause = pause * shared.pause_factor.load(Ordering::Relaxed);
        let watch = Arc::downgrade(&shared);
        drop(shared);
        let mut seen = None;
        let mut is_stable = || watch.upgrade().is_some_and(|it| it.is_leader_stable(&mut seen));
        is_stable();
        for _ in 0..=SKIPPED_PROBES_MAX {
            std::thread::sleep(pause);
            if answer != Answer::Follows || !is_stable() {
                break;
            }
        }
    }
}

impl Shared {
    fn claims(&self) -> MutexGuard<'_, Claims> {
        self.claims.lock()
    }

    /// Whether the links are clear, and the leader has confirmed itself since the last call.
    fn is_leader_stable(&self, seen_answers: &mut Option<u64>) -> bool {
        let claims = self.claims();
        let answers = claims.leader().map(|leader| claims.nodes[usize::from(leader.0)].answers);
        std::mem::replace(seen_answers, answers) < answers
            && self.has_link_faults.get().is_some_and(|it| !it.load(Ordering::Relaxed))
    }

    /// A later line wins, whatever the earlier leaders have logged.
    fn note_logged(&self, node: NodeId) {
        let rank = self.claims().takeovers as i64 + 1;
        self.record(node, Answer::Follows, false);
        self.record(node, Answer::Leads { rank }, true);
    }

    fn record(&self, node: NodeId, answer: Answer, announces: bool) {
        let mut claims = self.claims();
        claims.record(node, answer);
        if let Some((node, note)) = announces.then(|| claims.announcement(node)).flatten() {
            (self.announce)(node, note);
        }
    }
}

/// What all nodes have said. Pure.
#[derive(Debug)]
struct Claims {
    nodes: Vec<Claim>,
    takeovers: u64,
    /// The last leader that was announced, with its number among the leaders of the run.
    announced: Option<(NodeId, u64)>,
}

#[derive(Clone, Debug, Default)]
struct Claim {
    answer: Option<Answer>,
    /// The same for people.
    words: String,
    follows: bool,
    /// How often it has answered.
    answers: u64,
    /// The rank with which it last claimed to lead, unless it has followed since.
    last_rank: Option<i64>,
    /// Whether it has ever claimed to lead while another node did so with the same rank.
    was_tied: bool,
    /// Its place in the order of takeovers; 0 if it was never seen to follow.
    takeover: u64,
}

impl Claims {
    fn new(nodes: usize) -> Self {
        Self { nodes: vec![Claim::default(); nodes], takeovers: 0, announced: None }
    }

    fn record(&mut self, node: NodeId, answer: Answer) {
        let claim = &mut self.nodes[usize::from(node.0)];
        claim.answer = Some(answer);
        claim.answers += 1;
        claim.last_rank = match answer {
            Answer::Leads { rank } => Some(rank),
            Answer::Follows => None,
            Answer::Silent => claim.last_rank,
        };
        match answer {
            Answer::Leads { .. } if std::mem::take(&mut claim.follows) => {
                self.takeovers += 1;
                claim.takeover = self.takeovers;
            }
            Answer::Follows => claim.follows = true,
            Answer::Leads { .. } | Answer::Silent => {}
        }
        let is_same = |claim: &Claim| claim.answer == Some(answer);
        if matches!(answer, Answer::Leads { .. })
            && self.nodes.iter().filter(|it| is_same(it)).count() > 1
        {
            self.nodes.iter_mut().for_each(|claim| claim.was_tied |= is_same(claim));
        }
    }

    fn leader(&self) -> Option<NodeId> {
        let weight = |(node, claim): (NodeId, &Claim)| match claim.answer? {
            Answer::Leads { rank } => Some(((rank, claim.takeover), node)),
            Answer::Follows | Answer::Silent => None,
        };
        let ((rank, takeover), node) =
            (0..).map(NodeId).zip(&self.nodes).filter_map(weight).max()?;
        // Where every node accepts writes, the last one that still answers is no leader.
        let is_equal = |claim: &&Claim| {
            (claim.last_rank, claim.takeover) == (Some(rank), takeover)
                && (claim.answer != Some(Answer::Silent)
                    || self.nodes[usize::from(node.0)].was_tied)
        };
        (self.nodes.iter().filter(is_equal).count() == 1).then_some(node)
    }

    /// What to announce after an answer of this node. The leader is confirmed with each of its
    /// answers, because a restart makes the nemesis forget it.
    fn announcement(&mut self, answered: NodeId) -> Option<(NodeId, Note)> {
        let Some(leader) = self.leader() else {
            return self.announced.map(|(node, term)| (node, Note::Following { term }));
        };
        let term = match self.announced {
            Some((known, _)) if known == leader && answered != leader => return None,
            Some((known, term)) => term + u64::from(known != leader),
            None => 1,
        };
        self.announced = Some((leader, term));
        Some((leader, Note::Leading { term }))
    }
}

#[cfg(test)]
mod tests {
    use super::{Answer, Claims, NodeId};

    #[test]
    fn the_leader_has_the_highest_rank_or_took_over_last() {
        let leads = |rank| Answer::Leads { rank };
        let mut claims = Claims::new(3);
        for (node, answer, leader) in [
            (0, leads(0), Some(0)),
            (1, leads(0), None),
            (1, Answer::Silent, None),
            (1, Answer::Follows, Some(0)),
            (1, leads(0), Some(1)),
            (0, leads(0), Some(1)),
            (1, Answer::Silent, Some(0)),
            (1, leads(0), Some(1)),
            (2, leads(7), Some(2)),
        ] {
            claims.record(NodeId(node), answer);
            assert_eq!(claims.leader(), leader.map(NodeId), "{node} {answer:?}");
        }
    }
}
