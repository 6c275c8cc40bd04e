//! Commands and requests of a system's file that are not client operations: `[cluster]`, `[leader]`
//! and `[faults.NAME]`.

use schemars::JsonSchema;
use serde::de::value::{MapAccessDeserializer, SeqAccessDeserializer};
use serde::de::{self, MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize};
use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;
use targets_clients::description::{Command, Meanings, Request};
use targets_clients::drivers::{
    ClientConfig, Operation, Source, one_or_several, remove_secret_headers,
};
use targets_core::saved_values::names_in;
use targets_core::user_input::parse_duration;

/// How long a command may take, and a readiness check may fail, by default.
const TIMEOUT: Duration = Duration::from_secs(60);

/// What happens around the test.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct ClusterSteps {
    /// Run on each local node before its first start, to fill its data directory.
    #[serde(deserialize_with = "steps", skip_serializing_if = "Vec::is_empty")]
    #[schemars(with = "WrittenSteps")]
    pub prepare: Vec<Step>,
    /// Run on each node after each of its starts.
    #[serde(
        rename = "after-start",
        deserialize_with = "steps",
        skip_serializing_if = "Vec::is_empty"
    )]
    #[schemars(with = "WrittenSteps")]
    pub(super) after_start: Vec<Step>,
    /// Run once, in order, when every node is ready.
    #[serde(deserialize_with = "steps")]
    #[schemars(with = "WrittenSteps")]
    pub setup: Vec<Step>,
    /// Whether a copy of the nodes' data can replace those steps in later runs of a search.
    #[serde(rename = "reuse-setup", skip_serializing_if = "std::ops::Not::not")]
    pub reuse_setup: bool,
    /// Repeated after that until they succeed.
    #[serde(deserialize_with = "steps")]
    #[schemars(with = "WrittenSteps")]
    pub ready: Vec<Step>,
    /// Invariants that must hold after the faults are healed.
    #[serde(deserialize_with = "steps", skip_serializing_if = "Vec::is_empty")]
    #[schemars(with = "WrittenSteps")]
    pub verify: Vec<Step>,
    /// Invariants for the step `assert NAME`.
    #[serde(deserialize_with = "named_steps", skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(with = "BTreeMap<String, WrittenSteps>")]
    pub assert: BTreeMap<String, Vec<Step>>,
    /// Run once after the final reads.
    #[serde(deserialize_with = "steps")]
    #[schemars(with = "WrittenSteps")]
    pub teardown: Vec<Step>,
    /// Print a node's version, for reports.
    #[serde(deserialize_with = "steps", skip_serializing_if = "Vec::is_empty")]
    #[schemars(with = "WrittenSteps")]
    pub version: Vec<Step>,
}

impl ClusterSteps {
    pub(super) fn is_empty(&self) -> bool {
        self.prepare.is_empty() && self.version.is_empty() && self.all().next().is_none()
    }

    pub(super) fn all_mut(&mut self) -> impl Iterator<Item = &mut Step> {
        let Self { prepare, after_start, setup, ready, verify, assert, teardown, version, .. } =
            self;
        let lists = [prepare, after_start, setup, ready, verify, teardown, version];
        lists.into_iter().chain(assert.values_mut()).flatten()
    }

    /// The steps that need running nodes, except `version`, which a run can do without.
    pub(super) fn all(&self) -> impl Iterator<Item = &Step> {
        let invariants = self.verify.iter().chain(self.assert.values().flatten());
        let of_start = self.after_start.iter().chain(&self.setup).chain(&self.ready);
        of_start.chain(&self.teardown).chain(invariants)
    }
}

/// A command that runs on a node, or a request to one.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct Step {
    /// A command, which succeeds with exit code 0.
    pub run: Option<Command>,
    /// A request, such as GET :8008/health.
    pub request: Option<String>,
    /// A text that the output or the body must contain as well.
    pub contains: Option<String>,
    /// The text of every line of the output or the body.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub equals: Option<String>,
    /// A node, a role for each of its nodes, or `all`; by default the first server.
    pub on: Option<String>,
    /// How long it may take.
    pub timeout: Option<Timeout>,
    /// The body of the request.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) body: Option<String>,
    /// Beside those of `[client.headers]`.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) headers: BTreeMap<String, String>,
    /// The responses that are a success; by default any status from 200 to 299.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) ok: Option<Meanings>,
    /// The responses after which the request is sent again.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) again: Option<Meanings>,
    /// The responses with which the step succeeds without its later requests.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) done: Option<Meanings>,
    /// The requests that follow.
    #[serde(deserialize_with = "one_or_several", skip_serializing_if = "Vec::is_empty")]
    #[schemars(with = "targets_clients::drivers::LaterRequests")]
    pub(super) then: Vec<Operation>,
    /// The parts of its output that become `{saved:NAME}`.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) saves: BTreeMap<String, Source>,
    /// Whether it is repeated until its timeout, or how often at most.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) retry: Option<Retry>,
    /// Whether it runs while the nodes start, because they are not ready without it.
    #[serde(rename = "before-ready", skip_serializing_if = "std::ops::Not::not")]
    pub(super) before_ready: bool,
    /// Whether it may run on a cluster that outlives the run, whatever it writes.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub safe: bool,
    /// Whether its node is stopped.
    #[serde(skip)]
    pub(super) is_offline: bool,
    /// Whether its command runs beside the clients, and only names its node.
    #[serde(skip)]
    pub(super) is_on_controller: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(untagged, expecting = "expected true, false or a number of further attempts")]
pub(super) enum Retry {
    UntilTimeout(bool),
    Times(u8),
}

impl Retry {
    pub(super) fn allows_another_after(self, attempts: u32) -> bool {
        match self {
            Self::UntilTimeout(is_retried) => is_retried,
            Self::Times(times) => attempts <= u32::from(times),
        }
    }
}

impl Step {
    /// Its requests, as a client's operation has them. Nothing for a command.
    pub(super) fn operation(&self) -> Option<Operation> {
        let Self { request, body, headers, ok, again, done, saves, then, .. } = self.clone();
        let request =
            Request { send: request?, body, ok: ok.unwrap_or_default(), fail: Meanings::default() };
        let mut operation = Operation::with_headers(request, headers);
        operation.again = again;
        operation.done = done;
        operation.saves = saves;
        operation.then = then;
        Some(operation)
    }

    /// Removes what must not be stored.
    pub(super) fn redact(&mut self) {
        remove_secret_headers(&mut self.headers);
        self.then.iter_mut().for_each(|it| remove_secret_headers(&mut it.headers));
    }

    /// The method and path of each of its requests.
    pub(super) fn request_lines(&self) -> impl Iterator<Item = &String> {
        self.request.iter().chain(self.then.iter().map(|it| &it.request.send))
    }

    /// What its command or any of its requests saves.
    pub(super) fn all_saves(&self) -> impl Iterator<Item = (&String, &Source)> {
        self.saves.iter().chain(self.then.iter().flat_map(|it| &it.saves))
    }

    pub(super) fn saves_values(&self) -> bool {
        self.all_saves().next().is_some()
    }

    /// Whether it saves a value that none of its own requests follows.
    pub(super) fn saves_for_other_steps(&self) -> bool {
        !self.then.last().map_or(&self.saves, |it| &it.saves).is_empty()
    }

    /// The names of `{saved:NAME}` that other steps have to save before it.
    pub(super) fn needed_values(&self) -> Vec<String> {
        let own = Self { then: Vec::new(), ..self.clone() };
        let text = serde_json::json!(own).to_string();
        let of_requests = self.operation().map_or_default(|it| it.unsaved_names());
        names_in(&text).map(str::to_owned).chain(of_requests).collect()
    }

    /// Whether it needs a shell on its node.
    pub(super) fn runs_on_node(&self) -> bool {
        self.run.is_some() && !self.is_on_controller
    }
}

/// How the leader is found. One of `run`, `program`, `request`, `log` and `client` is set.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct LeaderProbe {
    /// A command that succeeds on the leader.
    pub run: Option<Command>,
    /// A command that runs on the controller for each node, and succeeds for the leader.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub program: Option<Command>,
    /// A request that succeeds on the leader.
    pub request: Option<String>,
    /// A text that the output or the body must contain as well.
    pub contains: Option<String>,
    /// A regular expression for the line that a node logs when it becomes the leader.
    pub log: Option<String>,
    /// A built-in client that asks, where the test's own client is another one.
    #[schemars(with = "serde_json::Value")]
    pub client: Option<ClientConfig>,
    /// The role whose nodes can lead; by default those that serve clients.
    pub on: Option<String>,
    /// Whether it may run on a cluster that outlives the run, whatever it writes.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub safe: bool,
}

impl LeaderProbe {
    /// The probe as a step, if it is a command or a request.
    pub(super) fn step(&self) -> Option<Step> {
        let Self { run, program, request, contains, on, safe, .. } = self.clone();
        let (is_on_controller, run) = (program.is_some(), run.or(program));
        let timeout = Some(Timeout(Duration::from_secs(2)));
        let step =
            Step { run, request, contains, on, timeout, safe, is_on_controller, ..Step::default() };
        (step.run.is_some() || step.request.is_some()).then_some(step)
    }
}

/// A fault that is a command.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct FaultCommand {
    /// What injects it. A procedure has none.
    #[serde(default)]
    pub run: Command,
    /// The steps of a procedure.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub steps: Option<String>,
    /// The state of its node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) when: Option<NodeCondition>,
    /// Whether `run` is repeated until it succeeds.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub retry: bool,
    /// What undoes it, on the same node.
    pub undo: Option<Command>,
    /// Whether the system may need an operator after it, so that recovery is not checked.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub destructive: bool,
    /// Whether it may run on a cluster that outlives the run, whatever it writes.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub safe: bool,
    /// Its target, unless the fault is given another; by default any server.
    pub on: Option<String>,
    /// How long each command may take.
    pub timeout: Option<Timeout>,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub(super) enum NodeCondition {
    Running,
    Stopped,
}

impl FaultCommand {
    /// Whether it runs on a stopped node.
    pub fn is_offline(&self) -> bool {
        self.when == Some(NodeCondition::Stopped)
    }

    pub fn uses_shared_directory(&self) -> bool {
        let mut words = self.undo.iter().chain([&self.run]).flat_map(Command::words).flatten();
        words.any(|word| word.replace("{{", "").contains("{shared}"))
    }
}

/// A duration as users write it: `30s`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(try_from = "String", into = "String")]
pub struct Timeout(Duration);

impl Timeout {
    pub(super) fn or_default(timeout: Option<Self>) -> Duration {
        timeout.map_or(TIMEOUT, |timeout| timeout.0)
    }
}

impl TryFrom<String> for Timeout {
    type Error = targets_core::user_input::DurationError;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        parse_duration(&text).map(Self)
    }
}

impl From<Timeout> for String {
    fn from(timeout: Timeout) -> Self {
        format!("{}ms", timeout.0.as_millis())
    }
}

/// The parts of `GET :8008/primary`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct RequestLine<'a> {
    pub(super) method: &'a str,
    /// Nothing for the port of the clients.
    pub(super) port: Option<u16>,
    pub(super) path: &'a str,
}

impl<'a> RequestLine<'a> {
    pub(super) fn parse(text: &'a str) -> Option<Self> {
        let (method, target) = text.split_once(' ')?;
        let (port, path) = target.split_at(target.find('/')?);
        let port = match port {
            "" => None,
            port => Some(port.strip_prefix(':')?.parse().ok()?),
        };
        let is_method = !method.is_empty() && method.chars().all(|c| c.is_ascii_uppercase());
        is_method.then_some(Self { method, port, path })
    }
}

/// The schema of a key that [`steps`] reads.
#[derive(JsonSchema)]
#[serde(untagged)]
#[expect(dead_code, reason = "only its schema is used")]
pub(super) enum WrittenSteps {
    Command(Command),
    Table(Box<Step>),
    List(Vec<WrittenStep>),
}

#[derive(JsonSchema)]
#[serde(untagged)]
#[expect(dead_code, reason = "only its schema is used")]
pub(super) enum WrittenStep {
    Command(Command),
    Table(Box<Step>),
}

/// Reads one step or a list of them. Unlike an untagged enum, it keeps the error of a table.
pub(super) fn steps<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<Step>, D::Error> {
    deserializer.deserialize_any(StepsVisitor { is_element: false })
}

fn named_steps<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<BTreeMap<String, Vec<Step>>, D::Error> {
    #[derive(Deserialize)]
    struct Steps(#[serde(deserialize_with = "steps")] Vec<Step>);

    let named = BTreeMap::<String, Steps>::deserialize(deserializer)?;
    Ok(named.into_iter().map(|(name, steps)| (name, steps.0)).collect())
}

struct Element(Vec<Step>);

impl<'de> Deserialize<'de> for Element {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(StepsVisitor { is_element: true }).map(Self)
    }
}

struct StepsVisitor {
    /// Inside the list of steps, a list is the words of a command.
    is_element: bool,
}

impl<'de> Visitor<'de> for StepsVisitor {
    type Value = Vec<Step>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a command, a table with `run` or `request`, or a list of them")
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<Vec<Step>, E> {
        Ok(vec![Step { run: Some(Command::Text(text.to_owned())), ..Step::default() }])
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<Vec<Step>, A::Error> {
        Ok(vec![Step::deserialize(MapAccessDeserializer::new(map))?])
    }

    fn visit_seq<A: SeqAccess<'de>>(self, list: A) -> Result<Vec<Step>, A::Error> {
        let list = SeqAccessDeserializer::new(list);
        if self.is_element {
            let run = Some(Command::Words(Vec::deserialize(list)?));
            return Ok(vec![Step { run, ..Step::default() }]);
        }
        Ok(Vec::<Element>::deserialize(list)?.into_iter().flat_map(|element| element.0).collect())
    }
}

/// A step on one line, with its placeholders.
pub(super) fn shown(step: &Step) -> String {
    let text = match &step.run {
        Some(Command::Text(text)) => text.clone(),
        Some(Command::Words(words)) => words.join(" "),
        None => step.request.clone().unwrap_or_default(),
    };
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}
