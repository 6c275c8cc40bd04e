//! The text of invariants, and of faults between services. `LINKS` is `[from] SIDE [to SIDE]`, and
//! a side is a target or `clients`. `CALL` is `matching "TEXT"`, `named "NAME"`, or both.
//!
//! ```text
//!   assert [NAME] [on TARGET]        cut SIDE to SIDE        reset LINKS
//!   delay LINKS [by] 500ms [jitter 50ms]                     throttle LINKS [at] 64KB/s
//!   drop|hold [2] replies|[3rd] reply LINKS [CALL]
//!   drop [2] requests|[3rd] request [from] SIDE to SIDE [CALL]
//!   kill the caller after [3rd] reply [from] SIDE to SIDE [CALL]
//!   respond 503 LINKS [CALL] [before|after delivery] [once|2 times|the 3rd time]
//! ```

use super::{Parsed, Words};
use crate::scenario::directed::{Directed, Effect, Wording};
use crate::scenario::{Action, StepKind, Target};
use targets_core::connections::{ConnectionEffect, ConnectionFault, Replies};
use targets_core::links::Link;
use targets_core::user_input::unknown_name;

/// A user's command of the same name takes precedence.
pub(super) const VERBS: [&str; 7] =
    ["assert", "delay", "throttle", "reset", "drop", "hold", "respond"];
const KILL_CALLER: [&str; 4] = ["kill", "the", "caller", "after"];
const AFTER_SIDE: [&str; 10] =
    ["", "to", "by", "at", "for", "matching", "named", "before", "after", "once"];
/// Probes wait for a delay, and no other step is taken meanwhile.
const DELAY_MS_MAX: u64 = 120_000;
const RATE_UNITS: [(&str, f64); 4] =
    [("kb/s", 1e3), ("mb/s", 1e6), ("kib/s", 1024.0), ("mib/s", 1_048_576.0)];

impl Words<'_> {
    /// Nothing, and no word is taken, if the step is of another kind.
    pub(super) fn service_step(&mut self) -> Parsed<Option<StepKind>> {
        let (written, verb) = (self.rest, self.peek());
        let is_one_way =
            verb == "cut" && !self.is_name("to") && written.split_whitespace().any(|it| it == "to");
        let is_exact = written.split('"').next().is_some_and(|it| it.contains('{'));
        let kills_caller = written.split_whitespace().take(4).eq(KILL_CALLER);
        if !(is_one_way || kills_caller || VERBS.contains(&verb))
            || is_exact
            || self.roster.commands.contains_key(verb)
        {
            return Ok(None);
        }
        if self.next() == "assert" {
            return self.assertion().map(Some);
        }
        KILL_CALLER[1..].iter().filter(|_| kills_caller).for_each(|_| _ = self.next());
        let is_of_calls = ["drop", "hold", "kill"].contains(&verb);
        let of_calls = is_of_calls.then(|| self.fault_of_calls(verb)).transpose()?;
        let status = (verb == "respond").then(|| self.status()).transpose()?;
        self.take(&["from"]);
        if self.peek().is_empty() {
            return Err(self.error(written, "expected a link after this, such as `from db to api`"));
        }
        let mut target = self.side()?;
        let mut receivers = self.take(&["to"]).then(|| self.side()).transpose()?;
        match (of_calls.as_ref().map(|it| it.effect), &mut receivers) {
            (Some(ConnectionEffect::DropRequest | ConnectionEffect::KillCaller), None) => {
                return Err(self.error(self.peek(), "expected `to` and the other side"));
            }
            // The links of a fault lead from the server to its caller.
            (Some(ConnectionEffect::DropRequest), Some(server)) => {
                std::mem::swap(&mut target, server);
            }
            (_, Some(Target::Nodes(callers))) if kills_caller && callers.is_empty() => {
                return Err(self.error(written, "clients cannot be killed"));
            }
            (_, Some(callers)) if kills_caller => {
                let checked = super::check(&Action::Kill, callers, self.roster);
                checked.map_err(|why| self.error(written, why))?;
            }
            _ => {}
        }
        if matches!(&target, Target::Nodes(nodes) if nodes.len() < 2)
            && receivers.as_ref() == Some(&target)
        {
            return Err(self.error(written, "both ends of the link are the same"));
        }
        let effect = match status {
            Some(status) => self.error_response(status)?,
            None => self.effect(verb, of_calls)?,
        };
        let text = written[..written.len() - self.rest.len()].trim().to_owned();
        let action = Action::Directed(Directed { effect, text: Wording(text) }, receivers);
        Ok(Some(StepKind::Inject { length_ms: self.length_ms(&action)?, action, target }))
    }

    fn assertion(&mut self) -> Parsed<StepKind> {
        let (place, known) = (self.peek(), &self.roster.invariants);
        let name = if place == "on" { "" } else { self.next() };
        if known.iter().all(|it| it != name) {
            let named = Vec::from_iter(known.iter().filter(|it| !it.is_empty()).cloned());
            return Err(self.error(
                place,
                match name {
                    "" => "without a name, assert needs `verify` in [cluster]".to_owned(),
                    _ if named.is_empty() => format!("[cluster.assert] does not define {name:?}"),
                    _ => unknown_name("invariant", name, &named),
                },
            ));
        }
        let target = self.take(&["on"]).then(|| self.target()).transpose()?;
        Ok(StepKind::Assert { name: (!name.is_empty()).then(|| name.to_owned()), target })
    }

    fn fault_of_calls(&mut self, verb: &str) -> Parsed<ConnectionFault> {
        self.take(&["a", "the"]);
        let (number, noun) = (self.positive_number(), self.next());
        let effect = match (verb, noun) {
            ("drop", "reply" | "replies") => ConnectionEffect::DropReply,
            ("drop", "request" | "requests") => ConnectionEffect::DropRequest,
            ("hold", "reply" | "replies") => ConnectionEffect::HoldReply,
            ("kill", "reply") => ConnectionEffect::KillCaller,
            ("kill", _) => return Err(self.error(noun, "expected `a reply` or `the 2nd reply`")),
            _ => return Err(self.error(noun, "expected `replies`, `a reply` or `the 2nd reply`")),
        };
        let replies = match noun.ends_with('s') {
            true => number.map_or(Replies::All, Replies::First),
            false => Replies::Nth(number.unwrap_or(1)),
        };
        Ok(ConnectionFault::new(effect, replies))
    }

    /// Takes a word such as `2` or `2nd`.
    fn positive_number(&mut self) -> Option<u32> {
        let number = self.peek().trim_end_matches(|c: char| c.is_ascii_lowercase()).parse().ok();
        number.filter(|number| *number > 0).inspect(|_| _ = self.next())
    }

    fn call_filters(&mut self, fault: &mut ConnectionFault) -> Parsed<()> {
        loop {
            if self.take(&["matching"]) {
                fault.matching = self.quoted("request")?;
            } else if self.take(&["named"]) {
                fault.named = Some(self.quoted("request")?);
            } else {
                return Ok(());
            }
        }
    }

    fn status(&mut self) -> Parsed<u16> {
        let word = self.next();
        let status = word.parse().ok().filter(|it| (400..600).contains(it));
        status.ok_or_else(|| self.error(word, "expected an HTTP status from 400 to 599"))
    }

    fn error_response(&mut self, status: u16) -> Parsed<Effect> {
        let mut fault = ConnectionFault::new(ConnectionEffect::RejectRequest, Replies::All);
        fault.status = status;
        loop {
            self.call_filters(&mut fault)?;
            let word = self.peek();
            match (word, word.parse()) {
                ("the", _) => {
                    self.next();
                    let number = self.positive_number().filter(|_| self.take(&["time"]));
                    let number =
                        number.ok_or_else(|| self.error(word, "expected `the 2nd time`"))?;
                    fault.replies = Replies::Nth(number);
                    continue;
                }
                ("once", _) => fault.replies = Replies::First(1),
                ("before", _) => fault.effect = ConnectionEffect::RejectRequest,
                ("after", _) => fault.effect = ConnectionEffect::ReplaceReply,
                (_, Ok(count @ 1..)) => fault.replies = Replies::First(count),
                _ => return Ok(Effect::Connections(fault)),
            }
            self.next();
            let sequel = if word.parse::<u32>().is_ok() { "times" } else { "delivery" };
            if word != "once" && !self.take(&[sequel]) {
                return Err(self.error(self.peek(), format!("expected `{sequel}`")));
            }
        }
    }

    fn side(&mut self) -> Parsed<Target> {
        if !self.is_name("clients") && self.take(&["clients"]) {
            return Ok(Target::Nodes(Vec::new()));
        }
        let start = self.rest;
        let ends_side = |word: &str| {
            AFTER_SIDE.contains(&word) || word.starts_with(|c: char| c.is_ascii_digit())
        };
        self.take(&["the"]);
        while !ends_side(self.peek()) && self.peek() != "the" {
            self.next();
        }
        let mut side = Words { rest: &start[..start.len() - self.rest.len()], ..*self };
        let target = side.target()?;
        side.end().map(|()| target)
    }

    fn effect(&mut self, verb: &str, of_calls: Option<ConnectionFault>) -> Parsed<Effect> {
        Ok(match (verb, of_calls) {
            (_, Some(mut fault)) => {
                self.call_filters(&mut fault)?;
                if fault.effect == ConnectionEffect::DropReply && self.take(&["after"]) {
                    if !(self.take(&["its"]) && self.take(&["pipeline"])) {
                        return Err(self.error(self.peek(), "expected `after its pipeline`"));
                    }
                    fault.awaits_pipeline = true;
                }
                Effect::Connections(fault)
            }
            ("delay", _) => {
                self.take(&["by"]);
                let delay_us = self.delay_us()?;
                let jitter_us = if self.take(&["jitter"]) { self.delay_us()? } else { 0 };
                Effect::Link(Link { delay_us, jitter_us, ..Link::default() })
            }
            ("throttle", _) => {
                self.take(&["at"]);
                Effect::Link(Link {
                    rate_bytes_per_s: Some(self.bytes_per_s()?),
                    ..Link::default()
                })
            }
            ("reset", _) => {
                Effect::Connections(ConnectionFault::new(ConnectionEffect::Reset, Replies::All))
            }
            _ => Effect::Link(Link::CUT),
        })
    }

    pub(super) fn delay_us(&mut self) -> Parsed<u32> {
        let word = self.peek();
        match self.duration_ms() {
            Ok(ms @ 1..=DELAY_MS_MAX) => Ok(ms as u32 * 1000),
            _ => Err(self.error(word, "expected a delay from 1ms to 2m")),
        }
    }

    fn bytes_per_s(&mut self) -> Parsed<u32> {
        let word = self.next();
        let lowercase = word.to_ascii_lowercase();
        let scaled = |(unit, bytes): &(&str, f64)| {
            Some(lowercase.strip_suffix(unit)?.parse::<f64>().ok()? * bytes)
        };
        let rate = RATE_UNITS.iter().find_map(scaled).filter(|rate| (1e3..=1e9).contains(rate));
        rate.map(|rate| rate.round() as u32)
            .ok_or_else(|| self.error(word, "expected a rate from 1KB/s to 1000MB/s"))
    }
}
