//! The text of a step, which parses back to the same value.

use super::Roster;
use super::describe::in_words;
use super::step::{
    Action, Audit, Effect, EventStep, FaultSelector, StepKind, Target, implicit_target,
};
use crate::registry::display_name;
use serde_json::json;
use targets_core::connections::{ConnectionEffect, Replies};
use targets_core::links::{Link, NodeId};

/// The ending of a lost reply whose reset waits for the rest of its pipeline.
pub const AFTER_PIPELINE: &str = " after its pipeline";

impl StepKind {
    /// Its line in a scenario of this cluster.
    pub fn print(&self, roster: &Roster) -> String {
        match self {
            Self::Inject { action: Action::Exact(name, fault), length_ms, .. } => {
                let (json, length) = (json!(fault), print_length(*length_ms));
                let words = in_words(name, &json).map(|words| words + &length);
                let words = words.filter(|it| Self::parse(it, roster).as_ref() == Some(self));
                words.unwrap_or_else(|| format!("{name}{length} as {json}  # {fault}"))
            }
            Self::Inject { action, target, length_ms } => {
                print_fault(action, target, roster) + &action.keeping() + &print_length(*length_ms)
            }
            Self::Wait { ms } => format!("wait {}", seconds(*ms)),
            Self::At { ms } => format!("at {}", seconds(*ms)),
            Self::AwaitLeader { is_new, within_ms, is_optional } => format!(
                "wait for a {}leader within {}{}",
                text_if(*is_new, "new "),
                seconds(*within_ms),
                text_if(*is_optional, " or skip")
            ),
            Self::AwaitRecovery { within_ms, is_optional } => format!(
                "wait for recovery within {}{}",
                seconds(*within_ms),
                text_if(*is_optional, " or skip")
            ),
            Self::Heal => "heal".to_owned(),
            Self::HealOnly(FaultSelector::Number(id)) => format!("heal fault {id}"),
            Self::HealOnly(FaultSelector::Nodes(nodes)) => {
                let names = nodes.iter().map(|it| &roster.labels[usize::from(it.0)].name);
                names.fold("heal".to_owned(), |text, name| text + " " + name)
            }
            Self::End => "end".to_owned(),
            Self::AtEvent(step) => {
                format!("{}: {}", print_condition(step, roster), print_reaction(step))
            }
            Self::Assert { name, target } => {
                let target = target.iter().map(|it| format!("on {}", print_target(it, roster)));
                name.iter()
                    .cloned()
                    .chain(target)
                    .fold("assert".to_owned(), |text, it| text + " " + &it)
            }
            Self::Audit { audit: Audit::Quorum { is_optional }, .. } => {
                format!("audit quorum{}", text_if(*is_optional, " or skip"))
            }
            Self::Audit { audit: Audit::Quiet { ms }, .. } => {
                format!("audit quiet for {}", seconds(*ms))
            }
            Self::Audit { audit: Audit::Restart, .. } => "audit restart".to_owned(),
        }
    }

    /// Whether a scenario of this cluster can have it. The parser has the rules.
    pub fn is_valid(&self, roster: &Roster) -> bool {
        Self::parse(&self.print(roster), roster).as_ref() == Some(self)
    }
}

fn text_if(condition: bool, text: &str) -> &str {
    if condition { text } else { "" }
}

/// A duration as steps write it.
pub fn seconds(ms: u64) -> String {
    format!("{}s", ms as f64 / 1e3)
}

fn print_length(length_ms: Option<u64>) -> String {
    length_ms.map_or_default(|ms| format!(" for {}", seconds(ms)))
}

fn ordinal(number: u64) -> String {
    let suffix = match (number % 100, number % 10) {
        (11..=13, _) | (_, 0 | 4..) => "th",
        (_, 1) => "st",
        (_, 2) => "nd",
        (_, 3) => "rd",
    };
    format!("{number}{suffix}")
}

fn print_target(target: &Target, roster: &Roster) -> String {
    let names = |nodes: &[NodeId]| {
        Vec::from_iter(nodes.iter().map(|it| &*roster.labels[usize::from(it.0)].name)).join(" ")
    };
    match target {
        Target::OneOf(nodes) if *nodes == roster.victims() => "any".to_owned(),
        Target::OneOf(nodes) => format!("any {}", names(nodes)),
        Target::Nodes(nodes) if nodes.is_empty() => "clients".to_owned(),
        Target::Nodes(nodes) if nodes.len() > 1 && *nodes == roster.victims() => "all".to_owned(),
        Target::Nodes(nodes) => names(nodes),
        _ => target.symbolic().unwrap_or_default().to_owned(),
    }
}

fn print_verb(action: &Action) -> String {
    match action {
        Action::Named(fault, _) if action.setting_argument().is_none() => {
            display_name(fault.name).to_owned()
        }
        _ => action.leading_words(),
    }
}

fn print_fault(action: &Action, target: &Target, roster: &Roster) -> String {
    let (verb, nodes) = (print_verb(action), print_target(target, roster));
    match action {
        Action::Isolate(Some(from)) => format!("cut {nodes} from {}", print_target(from, roster)),
        Action::Directed(directed, to) => {
            let mut sides = vec![nodes];
            sides.extend(to.iter().map(|it| print_target(it, roster)));
            if let Effect::Connections(fault) = &directed.effect
                && fault.effect == ConnectionEffect::DropRequest
            {
                sides.reverse();
            }
            print_directed(&directed.effect, &sides.join(" to "))
        }
        Action::Named(fault, _) if fault.is_shutdown() || fault.damages_files() => {
            format!("{verb} {nodes}")
        }
        Action::Named(fault, _) if *target == implicit_target(fault, roster) => verb,
        Action::Named(..) | Action::Command(_) | Action::Slow { .. } => {
            format!("{verb} on {nodes}")
        }
        _ => format!("{verb} {nodes}"),
    }
}

fn print_directed(effect: &Effect, links: &str) -> String {
    match effect {
        Effect::Link(Link { drop: true, .. }) => format!("cut {links}"),
        Effect::Link(Link { rate_bytes_per_s: Some(rate), .. }) => {
            format!("throttle {links} at {}KB/s", f64::from(*rate) / 1e3)
        }
        Effect::Link(link) => {
            let jitter = format!(" jitter {}ms", link.jitter_us / 1000);
            format!(
                "delay {links} by {}ms{}",
                link.delay_us / 1000,
                text_if(link.jitter_us > 0, &jitter)
            )
        }
        Effect::Connections(fault) if fault.effect == ConnectionEffect::Reset => {
            format!("reset {links}")
        }
        Effect::Connections(fault) => {
            let matching = format!(" matching \"{}\"", fault.matching);
            let mut calls =
                format!("from {links}{}", text_if(!fault.matching.is_empty(), &matching));
            calls.extend(fault.named.iter().map(|name| format!(" named \"{name}\"")));
            if fault.effect.is_error_response() {
                let when =
                    text_if(fault.effect == ConnectionEffect::ReplaceReply, " after delivery");
                let count = match fault.replies {
                    Replies::First(1) => " once".to_owned(),
                    Replies::First(count) => format!(" {count} times"),
                    Replies::Nth(number) => format!(" the {} time", ordinal(number.into())),
                    _ => String::new(),
                };
                return format!("respond {} {calls}{when}{count}", fault.status);
            }
            let (verb, one, several) = match fault.effect {
                ConnectionEffect::DropRequest => ("drop", "request", "requests"),
                ConnectionEffect::DropReply => ("drop", "reply", "replies"),
                ConnectionEffect::KillCaller => ("kill the caller after", "reply", "replies"),
                _ => ("hold", "reply", "replies"),
            };
            let replies = match fault.replies {
                Replies::Nth(number) => format!("the {} {one}", ordinal(number.into())),
                Replies::First(count) => format!("{count} {several}"),
                _ => several.to_owned(),
            };
            format!("{verb} {replies} {calls}{}", text_if(fault.awaits_pipeline, AFTER_PIPELINE))
        }
    }
}

fn print_condition(step: &EventStep, roster: &Roster) -> String {
    let event = step.event.to_string();
    let (moment, event) = event.split_once(' ').unwrap_or_default();
    let is_anywhere = step.target == Target::OneOf(roster.victims());
    let parts = [
        step.is_in_background.then(|| "meanwhile".to_owned()),
        Some(moment.to_owned()),
        (step.skipped > 0).then(|| ordinal(u64::from(step.skipped) + 1)),
        Some(event.to_owned()),
        (!is_anywhere).then(|| format!("on {}", print_target(&step.target, roster))),
        step.context.map(|context| format!("since {}", context.words())),
        step.anchor_words(),
        step.while_starting.then(|| "while starting".to_owned()),
        (step.within_ms < u64::MAX).then(|| format!("within {}", seconds(step.within_ms))),
        (step.is_optional && !step.is_in_background).then(|| "or skip".to_owned()),
    ];
    Vec::from_iter(parts.into_iter().flatten()).join(" ")
}

fn print_reaction(step: &EventStep) -> String {
    if step.action == Action::Hold {
        return format!("hold {}", seconds(step.hold_ms));
    }
    [
        text_if(step.hold_ms > 0, &format!("hold {}ms then ", step.hold_ms)),
        &print_verb(&step.action),
        text_if(step.hits_all, " all"),
        &step.action.keeping(),
        &print_length(step.length_ms),
    ]
    .concat()
}

#[cfg(test)]
mod tests {
    use super::{Roster, StepKind};
    use proptest::prelude::{ProptestConfig, Strategy, proptest};
    use proptest::string::string_regex;
    use targets_core::node_names::NodeLabel;

    const TARGET: &str = "(n2|n1, n3|any|any n1 n2|the leader|a follower|the others|a minority)";
    const TIME: &str = "[1-9][0-9]{0,3}ms";
    const FORMS: &str = "\
        (kill|pause|isolate|wipe|stop|compact on|slow-node on|jam-node) TARGET( for TIME)?\
        |power-off (all|TARGET)( keeping (everything|state 7|random 3|all but 2))?\
        |restart (all|TARGET)\
        |cut TARGET (from|to) n4|flip-bit n1( in wal/\\*)?|partition-ring|compact|lost-replies\
        |delay TARGET( to clients)? TIME( jitter TIME)?|throttle TARGET [1-9][0-9]?Ki?B/s|reset n1\
        |(drop|hold) (replies|the [1-9][0-9]?th reply) from TARGET( matching \"a b\")?\
        |slow-node on n2 with delay TIME, loss [1-9]%|clock-step on n1 with offset -TIME for TIME\
        |own as \\{\"kind\":\"wipe\",\"on\":\\[1\\]\\}|(wait|at) TIME|heal|end|assert( sum)?( on TARGET)?\
        |wait for a (new )?leader( within TIME( or skip)?)?|audit (quorum( or skip)?|quiet|restart)\
        |(meanwhile )?before ([1-9][0-9]?th )?(read|fsync)( a/\\*)?( on TARGET)?\
        ( since (an election|a reconnection|a restart))?( while starting)?\
        ( within TIME( or skip)?)?: \
        (hold TIME|(hold TIME then )?(fail|kill all|power-off keeping state 3|truncate in a)\
        ( for TIME)?)\
        |after (log \"a: b\"|connect 80|transfer|election): (isolate|restart|compact|kill-leader)";

    fn any_step() -> impl Strategy<Value = String> {
        string_regex(&FORMS.replace("TARGET", TARGET).replace("TIME", TIME)).unwrap()
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(3000))]
        #[test]
        fn every_step_parses_back_from_its_printed_form(text in any_step()) {
            let mut roster = Roster::new((0..5).map(NodeLabel::numbered).collect());
            roster.commands.insert("compact".to_owned(), Some("the leader".to_owned()));
            roster.invariants = vec![String::new(), "sum".to_owned()];
            let step = StepKind::parse(&text, &roster).expect(&text);
            let printed = step.print(&roster);
            assert_eq!(StepKind::parse(&printed, &roster), Some(step), "{printed}");
            assert_eq!(printed.contains('{'), text.contains('{'), "{printed}");
        }
    }
}
