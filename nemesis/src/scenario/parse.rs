//! The text of a scenario: steps between semicolons or on lines of their own, and `#` comments.
//!
//! ```text
//!   FAULT [on] [TARGET] [for DURATION]      wait DURATION      at DURATION
//!   heal [NODES|fault NUMBER]
//!   cut TARGET from TARGET [for DURATION]   wait for a [new] leader [within DURATION [or skip]]
//!   NAME [for DURATION] as JSON             end
//!   audit quorum [or skip]                  audit quiet [for DURATION]          audit restart
//!   slow "FUNCTION" by DURATION [on TARGET] [for DURATION]
//!   restart [TARGET] with SETTING VALUE
//!   flip-bit|truncate TARGET [in PATH] [for DURATION]
//! ```

mod event;
mod hosts;
mod parameters;
mod service;

use super::step::FaultSelector;
use super::{Action, Audit, Relative, Roster, Scenario, Step, StepKind, Target, implicit_target};
use crate::catalogue;
use crate::fault::Fault;
use crate::registry::{self, FaultType, Feature};
use crate::settings::{ChangeError, ClusterSettings};
use hosts::HostWords;
use std::ops::Range;
use targets_core::links::NodeId;
use targets_core::node_names::selectors;
use targets_core::persistence::Survivors;
use targets_core::user_input::{nearest, parse_duration, unknown_name};

/// How long a step waits for a leader by default.
const LEADER_WITHIN_MS: u64 = 60_000;

/// Many periodic jobs run once a minute.
pub const QUIET_MS: u64 = 65_000;

const STEPS_MAX: usize = 100_000;

/// No command can have these names. The list must not grow, or it would break systems' files.
const RESERVED_WORDS: [&str; 18] = [
    "isolate",
    "cut",
    "kill",
    "pause",
    "power-off",
    "wipe",
    "stop",
    "restart",
    "upgrade",
    "wait",
    "at",
    "heal",
    "end",
    "flip-bit",
    "truncate",
    "before",
    "after",
    "meanwhile",
];

/// The words that end a list of nodes.
const AFTER_NODES: [&str; 10] =
    ["", "since", "for", "keeping", "from", "|", "in", "while", "within", "or"];

/// Why a text is not a scenario.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
#[non_exhaustive]
pub struct ScenarioError {
    /// What is wrong.
    pub message: String,
    /// Where, in bytes of the text.
    pub span: Range<usize>,
}

impl Scenario {
    /// Reads a scenario for this cluster.
    ///
    /// # Errors
    /// The first word that is not understood.
    pub fn parse(text: &str, roster: &Roster) -> Result<Self, ScenarioError> {
        let steps = Self::parse_steps(text, roster)?;
        Ok(Self { steps, ..Self::default() }.with_procedures(roster))
    }

    pub(super) fn parse_steps(text: &str, roster: &Roster) -> Parsed<Vec<Step>> {
        let code = text.lines().map(|line| line.split('#').next().unwrap_or_default());
        let written =
            code.flat_map(|line| line.split(';')).map(str::trim).filter(|it| !it.is_empty());
        let (mut steps, mut has_faults) = (Vec::new(), false);
        for step in written {
            let host_words = &HostWords::default();
            let mut words = Words { whole: text, rest: step, roster, host_words };
            if steps.len() == STEPS_MAX {
                return Err(words.error(step, format!("a scenario has at most {STEPS_MAX} steps")));
            }
            let kind = words.step(has_faults)?;
            match kind {
                StepKind::Inject { .. } | StepKind::AtEvent(_) => has_faults = true,
                StepKind::Heal | StepKind::Audit { .. } => has_faults = false,
                _ => {}
            }
            let step = host_words.replace_in(step, roster);
            steps.push(Step { text: step.split_whitespace().collect::<Vec<_>>().join(" "), kind });
        }
        match steps.is_empty() {
            true => {
                Err(ScenarioError { message: "the scenario has no steps".to_owned(), span: 0..0 })
            }
            false => Ok(steps),
        }
    }
}

impl StepKind {
    /// Reads the first step of a text.
    pub fn parse(text: &str, roster: &Roster) -> Option<Self> {
        Scenario::parse(text, roster).ok()?.into_steps().next()
    }
}

/// Whether a fault that is a command can have this name.
pub(super) fn is_free_name(name: &str) -> bool {
    !RESERVED_WORDS.contains(&name)
        && name != "none"
        && catalogue::names().all(|known| known != name)
}

/// Reads a target by itself.
pub(super) fn target(text: &str, roster: &Roster) -> Result<Target, ScenarioError> {
    let mut words = Words { whole: text, rest: text, roster, host_words: &HostWords::default() };
    let target = words.target()?;
    words.end().map(|()| target)
}

/// The target of a command that is given none.
pub(super) fn default_target(name: &str, roster: &Roster) -> Result<Target, String> {
    match roster.commands.get(name).cloned().flatten() {
        Some(text) => target(&text, roster).map_err(|error| format!("[faults.{name}] on: {error}")),
        // It runs only once, so one node alone would never give the new version a majority.
        None if roster.upgrades_its_target(name) => Ok(Target::Nodes(roster.candidates.clone())),
        None => Ok(Target::OneOf(roster.candidates.clone())),
    }
}

/// What is left of one step.
struct Words<'a> {
    whole: &'a str,
    rest: &'a str,
    roster: &'a Roster,
    host_words: &'a HostWords,
}

type Parsed<T> = Result<T, ScenarioError>;

impl<'a> Words<'a> {
    fn error(&self, part: &str, message: impl Into<String>) -> ScenarioError {
        let start = part.as_ptr().addr() - self.whole.as_ptr().addr();
        ScenarioError { message: message.into(), span: start..start + part.len() }
    }

    fn peek(&self) -> &'a str {
        let rest = self.rest.trim_start_matches(is_separator);
        &rest[..rest.find(is_separator).unwrap_or(rest.len())]
    }

    fn next(&mut self) -> &'a str {
        let word = self.peek();
        self.rest = &self.rest.trim_start_matches(is_separator)[word.len()..];
        word
    }

    /// Takes the next word if it is one of these.
    fn take(&mut self, words: &[&str]) -> bool {
        words.contains(&self.peek()) && !self.next().is_empty()
    }

    fn end(&self) -> Parsed<()> {
        match self.peek() {
            "" => Ok(()),
            word => Err(self
                .error(word, format!("unexpected {word:?}; steps are separated by `;` or lines"))),
        }
    }

    fn duration_ms(&mut self) -> Parsed<u64> {
        let word = self.next();
        Ok(parse_duration(word).map_err(|error| self.error(word, error.to_string()))?.as_millis()
            as u64)
    }

    /// `has_faults` says that the scenario has injected faults since it last healed.
    fn step(&mut self, has_faults: bool) -> Parsed<StepKind> {
        if let Some(kind) = self.service_step()? {
            return self.end().map(|()| kind);
        }
        let kind = match self.next() {
            "heal" => self.heal()?,
            "end" => StepKind::End,
            word @ ("before" | "after" | "meanwhile") => StepKind::AtEvent(self.at_event(word)?),
            "at" => StepKind::At { ms: self.duration_ms()? },
            "wait" => self.wait()?,
            "audit" if !self.roster.commands.contains_key("audit") => self.audit(has_faults)?,
            name => self.injection(name)?,
        };
        self.end().map(|()| kind)
    }

    fn heal(&mut self) -> Parsed<StepKind> {
        Ok(match self.peek() {
            "" => StepKind::Heal,
            "fault" if !self.is_name("fault") && self.take(&["fault"]) => {
                let word = self.next();
                let id = word.parse().map_err(|_| self.error(word, "expected a fault's number"))?;
                StepKind::HealOnly(FaultSelector::Number(id))
            }
            _ => StepKind::HealOnly(FaultSelector::Nodes(self.nodes()?)),
        })
    }

    fn audit(&mut self, has_faults: bool) -> Parsed<StepKind> {
        let (audit, fault) = match self.next() {
            "quorum" => {
                let is_optional = self.or_skip()?;
                let partition = (Action::Isolate(None), Target::Relative(Relative::Minority));
                (Audit::Quorum { is_optional }, (!has_faults && !is_optional).then_some(partition))
            }
            "quiet" => {
                let ms = if self.take(&["for"]) { self.duration_ms()? } else { QUIET_MS };
                (Audit::Quiet { ms }, None)
            }
            "restart" => {
                (Audit::Restart, Some((Action::Kill, Target::Nodes(self.roster.victims()))))
            }
            word => return Err(self.error(word, "expected `quorum`, `quiet` or `restart`")),
        };
        Ok(StepKind::Audit { audit, fault })
    }

    fn wait(&mut self) -> Parsed<StepKind> {
        self.take(&["for"]);
        if self.peek().starts_with(|c: char| c.is_ascii_digit()) {
            return Ok(StepKind::Wait { ms: self.duration_ms()? });
        }
        if self.take(&["recovery"]) {
            let within_ms = self.wait_limit_ms()?;
            return Ok(StepKind::AwaitRecovery { within_ms, is_optional: self.or_skip()? });
        }
        self.take(&["a", "the"]);
        let is_new = self.take(&["new"]);
        if !(self.take(&["leader"]) || is_new && self.take(&["one"])) {
            return Err(self.error(
                self.peek(),
                "expected a duration, `recovery`, `a leader` or `a new leader`",
            ));
        }
        let within_ms = self.wait_limit_ms()?;
        Ok(StepKind::AwaitLeader { is_new, within_ms, is_optional: self.or_skip()? })
    }

    fn wait_limit_ms(&mut self) -> Parsed<u64> {
        if self.take(&["within"]) { self.duration_ms() } else { Ok(LEADER_WITHIN_MS) }
    }

    fn or_skip(&mut self) -> Parsed<bool> {
        let is_optional = self.take(&["or"]);
        if is_optional && !self.take(&["skip"]) {
            return Err(self.error(self.peek(), "expected `or skip`"));
        }
        Ok(is_optional)
    }

    fn injection(&mut self, name: &'a str) -> Parsed<StepKind> {
        // The name of a function may have any characters.
        let is_quoted = self.peek().starts_with('"');
        if !is_quoted && self.rest.contains('{') {
            return self.exact(name);
        } else if !is_quoted && name != registry::RESTART.name && self.has_parameters() {
            let action = Action::Exact(
                registry::stored_name(name).to_owned(),
                self.fault_with_parameters(name)?,
            );
            return Ok(StepKind::Inject {
                length_ms: self.length_ms(&action)?,
                action,
                target: Target::Nodes(Vec::new()),
            });
        }
        let mut action = self.action(name)?;
        self.file_pattern(&mut action)?;
        self.take(&["on"]);
        let target = match (&action, self.peek()) {
            (Action::Command(name), "" | "for") => {
                default_target(name, self.roster).map_err(|why| self.error(self.peek(), why))?
            }
            (Action::Named(fault, _), _)
                if ["", "for"].contains(&self.peek()) || self.is_at_setting() =>
            {
                implicit_target(fault, self.roster)
            }
            (Action::Wipe | Action::Slow { .. }, "" | "for") => {
                Target::OneOf(self.roster.victims())
            }
            _ => self.target()?,
        };
        if name == "cut" {
            if !self.take(&["from", "|"]) {
                return Err(self.error(self.peek(), "expected `from` and the other nodes"));
            }
            let from = if self.is_name(self.peek()) {
                Target::Nodes(self.nodes()?)
            } else {
                self.target()?
            };
            action = Action::Isolate(Some(from));
        }
        self.file_pattern(&mut action)?;
        self.survivors(&mut action)?;
        self.setting(&mut action)?;
        check(&action, &target, self.roster).map_err(|why| self.error(name, why))?;
        let length_ms = self.length_ms(&action)?;
        Ok(StepKind::Inject { action, target, length_ms })
    }

    fn file_pattern(&mut self, action: &mut Action) -> Parsed<()> {
        if let Action::Named(fault, pattern) = action
            && fault.damages_files()
            && self.take(&["in"])
        {
            match self.next() {
                end @ "" => return Err(self.error(end, "expected a path, such as wal/*")),
                path => path.clone_into(pattern),
            }
        }
        Ok(())
    }

    /// A node may be called `with`.
    fn is_at_setting(&self) -> bool {
        self.peek() == "with" && !self.is_name("with")
    }

    fn setting(&mut self, action: &mut Action) -> Parsed<()> {
        if action.is(|it| *it == registry::RESTART) && self.take(&["with"]) {
            let (name, value) = (self.next(), self.next());
            if value.is_empty() {
                return Err(self.error(value, "expected a setting of [vary] and its value"));
            }
            *action = Action::Named(&registry::UPGRADE, format!("{name} {value}"));
        }
        Ok(())
    }

    fn is_after_nodes(&self) -> bool {
        AFTER_NODES.contains(&self.peek()) || self.is_at_setting()
    }

    fn survivors(&mut self, action: &mut Action) -> Parsed<()> {
        if let Action::PowerOff(survivors) = action
            && self.take(&["keeping"])
        {
            let rest = self.rest;
            while !["", "for"].contains(&self.peek()) {
                self.next();
            }
            let text = rest[..rest.len() - self.rest.len()].trim_start();
            *survivors = Some(
                text.parse::<Survivors>().map_err(|error| self.error(text, error.to_string()))?,
            );
        }
        Ok(())
    }

    fn length_ms(&mut self, action: &Action) -> Parsed<Option<u64>> {
        if action.is(FaultType::is_rolling) && self.peek() == "for" {
            let why = format!("{} takes no length: it ends when its nodes are back", action.name());
            return Err(self.error(self.peek(), why));
        }
        self.take(&["for"]).then(|| self.duration_ms()).transpose()
    }

    fn action(&mut self, name: &str) -> Parsed<Action> {
        Ok(match name {
            "isolate" | "cut" => Action::Isolate(None),
            "kill" => Action::Kill,
            "pause" => Action::Pause,
            "power-off" => Action::PowerOff(None),
            "slow" if self.peek().starts_with('"') => {
                let function = self.quoted("function's name")?;
                self.take(&["by"]);
                Action::Slow { function, delay_ms: u64::from(self.delay_us()?) / 1000 }
            }
            "wipe" => Action::Wipe,
            _ if self.roster.commands.contains_key(name) => Action::Command(name.to_owned()),
            // After the commands, because a system's file may have one of this name.
            _ => Action::named(registry::find(name).ok_or_else(|| {
                if let Some(member) = registry::members(name).next() {
                    let example = registry::display_name(member.name);
                    return self.error(
                        name,
                        format!("{name} is a group; use one of its faults, such as {example}"),
                    );
                }
                let faults = registry::all().iter().map(|fault| registry::display_name(fault.name));
                let known = RESERVED_WORDS
                    .into_iter()
                    .chain(service::VERBS)
                    .chain(["audit"])
                    .chain(faults)
                    .chain(self.roster.commands.keys().map(String::as_str));
                let hint = match nearest(name, known) {
                    Some(nearest) => format!("did you mean {nearest:?}?"),
                    None => format!(
                        "expected one of {}, or a fault from `tribunal list faults`",
                        [&RESERVED_WORDS[..], &service::VERBS, &["audit"]].concat().join(", ")
                    ),
                };
                self.error(name, format!("unknown step {name:?}; {hint}"))
            })?),
        })
    }

    fn exact(&mut self, name: &str) -> Parsed<StepKind> {
        let length_ms = self.take(&["for"]).then(|| self.duration_ms()).transpose()?;
        if !self.take(&["as"]) {
            return Err(self.error(self.peek(), "expected `as` before the parameters of a fault"));
        }
        let (json, end) = self.rest.split_at(self.rest.len());
        self.rest = end;
        let fault: Fault =
            serde_json::from_str(json).map_err(|error| self.error(json, error.to_string()))?;
        if let Some(node) =
            fault.named_nodes().into_iter().find(|it| usize::from(it.0) >= self.roster.labels.len())
        {
            return Err(self.error(
                json,
                format!("there is no node with index {}; indexes start at 0", node.0),
            ));
        }
        let action =
            Action::Exact(registry::find(name).map_or(name, |it| it.name).to_owned(), fault);
        Ok(StepKind::Inject { action, target: Target::Nodes(Vec::new()), length_ms })
    }

    fn is_name(&self, word: &str) -> bool {
        !NodeId::select(&self.roster.labels, word).is_empty()
    }

    /// The name of a node or a role takes precedence, as in `the followers`.
    fn relative(&mut self) -> Option<Relative> {
        let start = self.rest;
        for relative in Relative::ALL {
            let mut words = relative.words().split(' ');
            let is_name =
                words.clone().skip_while(|it| ["the", "a"].contains(it)).all(|it| self.is_name(it));
            if !is_name && words.all(|word| self.take(&[word])) {
                return Some(relative);
            }
            self.rest = start;
        }
        None
    }

    fn target(&mut self) -> Parsed<Target> {
        if let Some(relative) = self.relative() {
            return Ok(Target::Relative(relative));
        }
        self.take(&["the"]);
        let is_one = self.take(&["a", "an", "any", "one"]);
        Ok(match self.peek() {
            "leader" if self.take(&["leader"]) => Target::Leader,
            "follower" if self.take(&["follower"]) => Target::Follower,
            "all" if self.take(&["all"]) => Target::Nodes(self.roster.victims()),
            "node" if !self.is_name("node") && self.take(&["node"]) => {
                Target::OneOf(self.roster.victims())
            }
            _ if is_one && self.is_after_nodes() => Target::OneOf(self.roster.victims()),
            _ if is_one => Target::OneOf(self.nodes()?),
            _ => Target::Nodes(self.nodes()?),
        })
    }

    /// Names of nodes and roles.
    fn nodes(&mut self) -> Parsed<Vec<NodeId>> {
        let mut nodes = Vec::new();
        while nodes.is_empty() || !self.is_after_nodes() {
            let name = self.next();
            let named = self.select(name);
            if name.is_empty() {
                return Err(self.error(
                    name,
                    "expected a node, a role, `the leader`, `a follower`, `any` or `all`",
                ));
            }
            if named.is_empty() {
                let mut known = selectors(&self.roster.labels);
                known.extend_from_slice(&self.roster.hosts);
                known.extend(["leader", "follower"].map(String::from));
                return Err(self.error(name, unknown_name("node or role", name, &known)));
            }
            nodes.extend(named);
        }
        nodes.sort_unstable();
        nodes.dedup();
        Ok(nodes)
    }
}

fn is_separator(c: char) -> bool {
    c.is_whitespace() || c == ','
}

/// Whether the action can be done to the target.
pub(super) fn check(action: &Action, target: &Target, roster: &Roster) -> Result<(), String> {
    let victims = roster.victims();
    let (pool, possible) = match target {
        Target::Nodes(nodes) => (nodes.len(), nodes),
        Target::OneOf(nodes) => (1, nodes),
        Target::Leader | Target::Follower => (1, &roster.candidates),
        Target::Relative(relative) if victims.len() < 2 => {
            return Err(format!("`{}` needs at least 2 nodes", relative.words()));
        }
        Target::Relative(Relative::OldLeader | Relative::Another) => (1, &victims),
        Target::Relative(_) if action.is(FaultType::damages_files) => (victims.len(), &victims),
        Target::Relative(_) => (1, &victims),
    };
    if let Some(argument) = action.setting_argument() {
        let settings = ClusterSettings::new(roster);
        for node in possible {
            settings.resolve(*node, argument).map_err(|error| error.to_string())?;
        }
    }
    match action {
        _ if action.stops_node() && possible.iter().any(|it| roster.mocks.contains(it)) => {
            Err("a mock is never stopped, because it would forget its calls".to_owned())
        }
        _ if action.uses(Feature::Upgrade)
            && (possible.is_empty()
                || possible.iter().any(|it| !roster.upgradable.contains(it))) =>
        {
            Err(ChangeError::NoPath.to_string())
        }
        _ if action.joins().is_some() && roster.spare_members.is_none() => {
            Err(format!("{} needs a system file with `initial` in [membership]", action.name()))
        }
        Action::Named(fault, _)
            if action.uses(Feature::Membership)
                && roster.members.len() < fault.min_nodes.into() =>
        {
            Err(format!(
                "{} needs a system file with [membership], and {} members",
                fault.name, fault.min_nodes
            ))
        }
        _ if action.is(FaultType::damages_files) && pool > 1 => {
            Err("a step can damage the files of only one node".to_owned())
        }
        Action::Isolate(None) if pool >= victims.len() => {
            Err("no other node remains to be isolated from".to_owned())
        }
        // A step may damage even the only node, to see whether it notices.
        Action::Named(fault, _)
            if victims.len() < fault.min_nodes.into() && !fault.damages_files() =>
        {
            Err(format!("{} needs {} nodes", registry::display_name(fault.name), fault.min_nodes))
        }
        Action::Named(fault, _) if *target != Target::Nodes(victims) => {
            fault.entry().map_or(Ok(()), |entry| entry.check_pool(pool))
        }
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::{Roster, Scenario};
    use proptest::prelude::proptest;
    use proptest::sample::select;
    use targets_core::node_names::NodeLabel;

    fn roster() -> Roster {
        let mut labels: Vec<_> = ["db-1", "db-2", "dcs"]
            .into_iter()
            .enumerate()
            .map(|(at, name)| NodeLabel::new(at, name.to_owned()))
            .collect();
        (labels[0].role, labels[1].role) = ("db".to_owned(), "db".to_owned());
        let mut roster = Roster::new(labels);
        roster.commands.insert("compact".to_owned(), Some("the leader".to_owned()));
        roster
    }

    #[test]
    fn steps_are_read_as_people_write_them() {
        let text = "isolate the leader; wait for a new one  # failover\r\n\n kill db-2, dcs for 2.5s\n\
                    cut db from dcs;compact;clock-offset on a follower; at 9s; restart any db; wait 1s; heal;";
        let scenario = Scenario::parse(text, &roster()).unwrap();
        assert_eq!(scenario.lines()[1..3], ["wait for a new one", "kill db-2, dcs for 2.5s"]);
        assert_eq!(
            scenario.fault_names(),
            ["partition", "kill", "partition", "compact", "clock-offset", "restart"]
        );
        assert_eq!(scenario.shortest_ms(), 10_000);
    }

    #[test]
    fn steps_of_single_calls_and_faults_print_as_they_are_written() {
        for text in [
            r#"drop the 2nd request from dcs to db-1 db-2 named "GET /a/*""#,
            r#"kill the caller after the 1st reply from db-1 to dcs matching "a" named "SET""#,
            "drop the 1st reply from db-1 to dcs after its pipeline",
            "respond 503 from db-1 to dcs the 3rd time",
            r#"slow "db.(*T).get" by 60ms on the leader for 5s"#,
            r#"before 2nd call "a::b" within 9s: slow "c" by 1ms"#,
            "heal db-1 dcs",
            "heal fault 7",
        ] {
            assert_eq!(super::StepKind::parse(text, &roster()).unwrap().print(&roster()), text);
        }
    }

    #[test]
    fn a_mistake_is_located_and_has_its_nearest_name() {
        for (text, word, hint) in [
            ("heal; isolat db-1", "isolat", "did you mean \"isolate\"?"),
            ("kill the leder", "leder", "did you mean \"leader\"?"),
            ("heal\nkill db-3", "db-3", "unknown node or role"),
            ("wait 5", "5", "expected a duration"),
            ("end now", "now", "unexpected"),
            ("heal now", "now", "unknown node or role"),
            ("heal fault x", "x", "number"),
            ("drop a request from db", "", "expected `to`"),
            ("drop a reply from db after 5s", "5s", "`after its pipeline`"),
            ("kill the caller after replies from db to dcs", "replies", "`a reply`"),
            ("kill", "", "expected a node"),
            ("upgrade db", "upgrade", "has `upgrade`"),
            ("isolate all", "isolate", "no other node remains"),
            ("kill-leader on dcs", "kill-leader", "its own"),
            (r#"k as {"kind":"wipe","on":[3]}"#, r#" {"kind":"wipe","on":[3]}"#, "no node"),
            ("before fsnyc wal: kill", "fsnyc", "did you mean \"fsync\"?"),
            ("before write wal kill", "", "expected `:`"),
            ("after rename a: fail", "fail", "before a file operation"),
            ("before election: kill", "before", "only for file operations"),
            ("after log \"a: kill", "", "expected `:`"),
            ("after read a: kill", "after", "use `before`"),
            ("before write since lunch: kill", "lunch", "`a restart`"),
            ("before 0th write: kill", "0th", "unknown event"),
            ("after election: restrat", "restrat", "did you mean \"restart\"?"),
            ("after election: restart for 1s", "for", "takes no length"),
            ("after election: flip-bit all", "all", "unexpected"),
            ("after election: clock", "clock", "is a group"),
            ("after write while starting: stop", "stop", "is ready"),
            ("truncate db-1 in", "", "expected a path"),
            ("flip-bit the others", "flip-bit", "only one node"),
            ("wait for a leader within 1s or not", "not", "expected `or skip`"),
            ("slow-node on dcs with dealy 1s", "dealy", "did you mean \"delay\"?"),
            ("slow-node on dcs with loss 101%", "101%", "from 0% to 100%"),
            ("slow-node on db with loss 1%", "db", "one node"),
            ("slow-node with loss 1%", "slow-node", "needs `on NODE`"),
            ("slow-all with loss 1%, loss 2%", "loss", "twice"),
            ("restart dcs with delay 1s", "restart", "no parameters"),
            ("slow-all with delay 11s", "11s", "up to 10s"),
            ("slow-all with loss 0%", "slow-all", "as they are"),
            ("partition-ring with ring-order db", "partition-ring", "three different"),
            ("# nothing", "", "no steps"),
        ] {
            let error = Scenario::parse(text, &roster()).unwrap_err();
            assert!(
                &text[error.span.clone()] == word && error.message.contains(hint),
                "{text}: {error:?}"
            );
        }
    }

    proptest! {
        #[test]
        fn any_parameters_are_a_fault_or_an_error_inside_the_text(
            fault in select(Vec::from_iter(crate::catalogue::names())),
            rest in "( on (db|dcs|all|the leader))? with\
                ( (and on|delay|loss|offset|strobe|period|seed|crash|full|ring-order|for|é)\
                ( (dcs|yes|last|-?[0-9.e]{1,25}(ms|h|%)?))?){0,4}",
        ) {
            let text = format!("{fault}{rest}");
            if let Err(error) = Scenario::parse(&text, &roster()) {
                assert!(text.get(error.span).is_some());
            }
        }

        #[test]
        fn any_fault_between_services_is_a_step_or_an_error_inside_the_text(
            verb in select(&["delay", "throttle", "reset", "cut", "drop", "hold", "assert",
                "kill the caller after", "respond 503"][..]),
            rest in "( (a reply|the [0-9]{1,25}nd reply|replies|a request) from)? (db|clients)\
                ( (to|dcs|by|at|jitter|matching|named|the|for|\"|é|-?[0-9.]{1,25}(ms|s|KB/s|GB/s))){0,5}",
        ) {
            let text = format!("{verb}{rest}");
            if let Err(error) = Scenario::parse(&text, &roster()) {
                assert!(text.get(error.span).is_some());
            }
        }

        #[test]
        fn any_words_are_a_scenario_or_an_error_inside_the_text(words in proptest::collection::vec(
            select(&["kill", "cut", "wait", "for", "a", "new", "leader", "db", "from", "1s", ";", "\n", "#", "é", "as", "{", "compact", "on", ",", "slow-node", "within", "before", "after", "write", "log", "\"", ":", "hold", "2nd", "meanwhile"][..]), 0..9,
        )) {
            let text = words.join(" ");
            if let Err(error) = Scenario::parse(&text, &roster()) {
                assert!(text.get(error.span).is_some());
            }
        }
    }
}
