//! Maelstrom nodes in the simulator. To the world, each is a protocol whose steps run the program
//! in virtual time.

use super::LINE_BYTES_MAX;
use super::routing::{Route, Router};
use super::services::Services;
use super::words::{Words, wrong_echo};
use crate::core::simulation::{ProgramOutput, Simulation};
use crate::environments::sim::{Parcel, ProgramHooks, WorldSpec, client_and_number, program_world};
use crate::environments::virtual_time::{
    Action, CorePin, Launch, Machine, MachineError, Report, Step,
};
use crate::external::answer::{silence, unreadable};
use crate::external::description::Start;
use crate::external::exact_json;
use crate::external::workload::Workload;
use crate::interfaces::Interface;
use crate::links::NodeId;
use crate::protocol::{Context, Effect, Input, Protocol, RequestId};
use crate::secrets::{self, mask};
use crate::system::SimulationSpec;
use checkers::history::{Op, Outcome};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// A round trip to one of Maelstrom's services.
const SERVICE_DELAY_NS: u64 = 500_000;

/// A node must answer its first `init` within this virtual time.
const STARTS_WITHIN_NS: u64 = 5_000_000_000;

/// Older requests are forgotten; their clients gave up long ago.
const OPEN_REQUESTS_MAX: usize = 10_000;

/// What outlives the starts of all nodes.
#[derive(Debug)]
struct Cluster {
    system: Start,
    interface: Interface,
    words: Words,
    services: Services,
    launches: Vec<Launch>,
    machines: Vec<Option<Machine>>,
    has_served: Vec<bool>,
    /// The node to which each client has sent its last request.
    asked_nodes: BTreeMap<String, usize>,
    output: ProgramOutput,
    _core: Option<CorePin>,
}

impl Cluster {
    /// Nothing if the node cannot be simulated, which is then the failure of the world.
    fn step(&mut self, at: usize, step: &Step) -> Option<Report> {
        let mut attempt = || -> Result<Report, MachineError> {
            match &mut self.machines[at] {
                Some(machine) => machine.step(step, |_| false),
                none => none.insert(Machine::start()?).step(step, |_| false),
            }
        };
        let node = NodeId(at as u8);
        let words =
            |why| format!("{node} cannot be simulated: {why}\nto test it anyway: --on local");
        let result = attempt().map_err(words);
        self.output.failure = self.output.failure.take().or(result.as_ref().err().cloned());
        result.ok()
    }
}

#[derive(Clone, Debug)]
struct SharedCluster(Arc<Mutex<Cluster>>);

impl SharedCluster {
    fn lock(&self) -> MutexGuard<'_, Cluster> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Timer {
    Wake,
    Init,
}

/// A line between two nodes.
#[derive(Clone, Serialize, Deserialize)]
struct Message {
    line: String,
    /// It answers a client's request that the receiver has passed on.
    is_for_client: bool,
}

/// As a trace shows it: `read_ok: in_reply_to=7 value=3`.
impl std::fmt::Debug for Message {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let message = exact_json::parse(&self.line).unwrap_or_default();
        let fields = message["body"].as_object().into_iter().flatten();
        let fields = fields.filter(|(name, _)| *name != "type");
        let fields: String = fields.map(|(name, value)| format!(" {name}={value}")).collect();
        let kind = message["body"]["type"].as_str().unwrap_or("message");
        f.write_str(&mask(&format!("{kind}:{fields}")))
    }
}

/// One start of one node.
#[derive(Debug)]
struct Node {
    me: usize,
    cluster: SharedCluster,
    router: Router,
    world_ns: u64,
    wall_ahead_ns: i64,
    stdin: Vec<u8>,
    /// When one of its threads can run without any input.
    wake_ns: Option<u64>,
    /// Reports that lie ahead of the world's time, since a machine runs a little ahead.
    ahead: VecDeque<Report>,
    /// The beginning of a line of its output.
    stdout: Vec<u8>,
    /// Clients' messages until it is initialized; nothing afterwards.
    early: Option<Vec<String>>,
    /// By `msg_id`.
    open: BTreeMap<u64, (RequestId, Op, Map<String, Value>)>,
    /// Responses that the simulator gives itself, and when each is due.
    responses: VecDeque<(u64, String)>,
    end: Option<String>,
}

/// A world of nodes that are started like this. Nothing runs yet.
pub(in crate::external) fn simulate(
    system: &Start,
    workload: Workload,
    launches: Vec<Launch>,
    spec: &SimulationSpec,
) -> Box<dyn Simulation> {
    let SimulationSpec { nodes, clients, interface, seed, calm, op_timeout, .. } = *spec;
    let config = SharedCluster(Arc::new(Mutex::new(Cluster {
        system: system.clone(),
        interface,
        words: Words::new(workload, interface),
        services: Services::new(seed),
        machines: launches.iter().map(|_| None).collect(),
        has_served: vec![false; launches.len()],
        asked_nodes: BTreeMap::new(),
        output: ProgramOutput::new(launches.len()),
        launches,
        _core: CorePin::take(),
    })));
    let hooks = ProgramHooks::<Node> {
        set_time: |node, world_ns, ahead_ns| {
            (node.world_ns, node.wall_ahead_ns) = (world_ns, ahead_ns);
        },
        end: |node| node.end.clone(),
        act: |cluster, node, action| {
            let step = Step { is_paused: true, actions: vec![action], ..Step::default() };
            cluster.lock().step(node.0.into(), &step);
        },
        processes: |cluster, node| {
            cluster.lock().machines[usize::from(node.0)]
                .iter()
                .flat_map(Machine::processes)
                .collect()
        },
        has_failed: |cluster| cluster.lock().output.failure.is_some(),
        take_output: |cluster| std::mem::take(&mut cluster.lock().output),
        lost: |interface, op, why| silence(interface, op, why.to_owned()),
    };
    program_world(WorldSpec { nodes, clients, config, seed, calm, op_timeout }, interface, hooks)
}

impl Protocol for Node {
    type Message = Message;
    type Record = ();
    type Request = Parcel;
    type Response = Parcel;
    type Timer = Timer;
    type Config = SharedCluster;

    fn recover(me: NodeId, cluster: SharedCluster, _: Vec<()>) -> Self {
        let me = usize::from(me.0);
        let router = {
            let cluster = cluster.lock();
            Router::new(&cluster.system, me, cluster.launches.len())
        };
        let (world_ns, wall_ahead_ns, stdin, stdout, open, responses, end) = Default::default();
        let (early, wake_ns, ahead) = (Some(Vec::new()), None, VecDeque::new());
        Self {
            me,
            cluster,
            router,
            world_ns,
            wall_ahead_ns,
            stdin,
            wake_ns,
            ahead,
            stdout,
            early,
            open,
            responses,
            end,
        }
    }

    fn step(&mut self, context: Context, input: Input<Self>, effects: &mut Vec<Effect<Self>>) {
        let shared = self.cluster.clone();
        let cluster = &mut *shared.lock();
        if cluster.output.failure.is_some() || self.end.is_some() {
            return;
        }
        let mut launch = None;
        match input {
            Input::Start => {
                launch =
                    Some(Launch { seed: context.entropy, ..cluster.launches[self.me].clone() });
                self.send(&self.router.init());
                effects.push(Effect::SetTimer { timer: Timer::Init, after_ns: STARTS_WITHIN_NS });
            }
            Input::Message { message: Message { line, is_for_client: true }, .. } => {
                effects.extend(self.reply(cluster, &line));
            }
            Input::Message { message, .. } => self.send(&message.line),
            Input::Request { id, request } => self.request(cluster, id, request.open(), effects),
            Input::Timer(Timer::Init) if !cluster.has_served[self.me] => {
                let how = format!("it did not answer `init`{}", cluster.output.log_tail(self.me));
                return self.fail_to_start(cluster, &how);
            }
            Input::Timer(_) => {}
        }
        let now_ns = context.now_ns;
        while let Some(report) = self.ahead.pop_front_if(|report| report.until_ns <= now_ns) {
            self.publish(cluster, now_ns, report, effects);
        }
        while let Some((_, line)) = self.responses.pop_front_if(|(due_ns, _)| *due_ns <= now_ns) {
            self.send(&line);
        }
        if let Some(how) = &self.end {
            if !cluster.has_served[self.me] {
                self.fail_to_start(cluster, how);
            }
            return;
        }
        let has_work = !self.stdin.is_empty() || self.wake_ns.is_some_and(|ns| ns <= now_ns);
        if has_work {
            self.run(cluster, now_ns, launch);
        }
        let times = [
            self.wake_ns,
            self.ahead.front().map(|it| it.until_ns),
            self.responses.front().map(|it| it.0),
        ];
        effects.extend(times.into_iter().flatten().min().map(|ns| Effect::SetTimer {
            timer: Timer::Wake,
            after_ns: ns.saturating_sub(now_ns),
        }));
    }
}

impl Node {
    fn send(&mut self, line: &str) {
        self.stdin.extend([line.as_bytes(), b"\n"].concat());
    }

    fn fail_to_start(&self, cluster: &mut Cluster, how: &str) {
        let node = NodeId(self.me as u8);
        let why = format!("{node} did not start in the simulator: {how}");
        cluster.output.failure.get_or_insert(why + "\nto compare with a real run: --on local");
    }

    fn request(
        &mut self,
        cluster: &mut Cluster,
        id: RequestId,
        op: Op,
        out: &mut Vec<Effect<Self>>,
    ) {
        let (client, number) = client_and_number(id);
        let client = format!("c{}", client + 1);
        let Some(asked) = cluster.words.body(&op, &format!("{client} {number}")) else {
            let response = Parcel::new(Outcome::Fail("the protocol has no such message".into()));
            return out.push(Effect::Reply { id, response });
        };
        let mut body = asked.clone();
        body.insert("msg_id".to_owned(), number.into());
        let line = json!({"src": client, "dest": self.router.name(), "body": body}).to_string();
        cluster.asked_nodes.insert(client, self.me);
        self.open.insert(number, (id, op, asked));
        if self.open.len() > OPEN_REQUESTS_MAX {
            self.open.pop_first();
        }
        match &mut self.early {
            Some(early) => early.push(line),
            None => self.send(&line),
        }
    }

    /// Runs the program until it waits.
    fn run(&mut self, cluster: &mut Cluster, now_ns: u64, launch: Option<Launch>) {
        let wall_ahead_ns = self.wall_ahead_ns + self.world_ns.cast_signed() - now_ns.cast_signed();
        let (actions, stdin) =
            (Vec::from_iter(launch.map(Action::Launch)), std::mem::take(&mut self.stdin));
        let step = Step { now_ns, wall_ahead_ns, actions, stdin, ..Step::default() };
        let Some(mut report) = cluster.step(self.me, &step) else { return };
        cluster.output.files.extend(report.files.drain(..));
        self.wake_ns = report.wake_ns;
        self.ahead.extend(Some(report).filter(|it| !it.is_silent() || !it.stderr.is_empty()));
    }

    /// Lets the world see what the program has written, and that it has ended.
    fn publish(
        &mut self,
        cluster: &mut Cluster,
        now_ns: u64,
        report: Report,
        effects: &mut Vec<Effect<Self>>,
    ) {
        if self.end.is_some() {
            return;
        }
        cluster.output.log(self.me, self.world_ns, &report.stderr);
        self.stdout.extend(report.stdout);
        let whole = self.stdout.iter().rposition(|byte| *byte == b'\n').map_or(0, |at| at + 1);
        let lines: Vec<u8> = self.stdout.drain(..whole).collect();
        let routed = String::from_utf8_lossy(&lines)
            .lines()
            .try_for_each(|line| self.route(cluster, now_ns, line, effects));
        let is_too_long = self.stdout.len() > LINE_BYTES_MAX;
        let endless = is_too_long.then(|| "its program wrote a line of more than 1 MiB".to_owned());
        let end = routed.err().or(endless).or(report.end);
        self.end = end.map(|how| mask(&(how + &cluster.output.log_tail(self.me))).into_owned());
    }

    fn route(
        &mut self,
        cluster: &mut Cluster,
        now_ns: u64,
        line: &str,
        effects: &mut Vec<Effect<Self>>,
    ) -> Result<(), String> {
        let mut log = |remark: String| {
            cluster.output.log(self.me, self.world_ns, format!("tribunal: {remark}\n").as_bytes());
        };
        let send = |peer: usize, is_for_client| Effect::Send {
            to: NodeId(peer as u8),
            message: Message { line: line.to_owned(), is_for_client },
        };
        match self.router.route(line, &mut log)? {
            Route::Nowhere => {}
            Route::Back(line) => self.send(&line),
            Route::Serving => {
                cluster.has_served[self.me] = true;
                self.early.take().iter().flatten().for_each(|line| self.send(line));
            }
            Route::Peer(peer) => effects.push(send(peer, false)),
            Route::Service(message) => {
                let response = cluster.services.respond_to(&message).to_string();
                self.responses.push_back((now_ns + SERVICE_DELAY_NS, response));
            }
            Route::Client(client) => effects.extend(
                self.reply(cluster, line)
                    .or_else(|| cluster.asked_nodes.get(&client).map(|node| send(*node, true))),
            ),
        }
        Ok(())
    }

    /// The outcome that a line stands for, if it answers a request that this node was sent.
    fn reply(&mut self, cluster: &Cluster, line: &str) -> Option<Effect<Self>> {
        let message = exact_json::parse(line).ok()?;
        let body = &message["body"];
        let (id, op, asked) = self.open.remove(&body["in_reply_to"].as_u64()?)?;
        let outcome = match wrong_echo(&asked, body) {
            Some(wrong) => unreadable(cluster.interface, &op, &wrong),
            None => cluster.words.outcome(&op, &asked, body),
        };
        let response = Parcel::new(match secrets::registered() {
            Some(secrets) => secrets::mask_outcome(&secrets, op.f, outcome),
            None => outcome,
        });
        Some(Effect::Reply { id, response })
    }
}
