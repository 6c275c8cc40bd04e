//! The text of invariants, and of faults between services. `LINKS` is `[from] SIDE [to SIDE]`, and
//! a side is a target or `clients`.
//!
//! ```text
//!   assert [NAME] [on TARGET]        cut SIDE to SIDE        reset LINKS
//!   delay LINKS [by] 500ms [jitter 50ms]                     throttle LINKS [at] 64KB/s
//!   drop|hold [2] replies|[3rd] reply LINKS [matching "TEXT"]
//!   respond 503 LINKS [matching "TEXT"] [before|after delivery] [once|2 times]
//! ```

use super::{Parsed, Words};
use crate::scenario::directed::{Directed, Effect, Wording};
use crate::scenario::{Action, StepKind, Target};
use targets::connections::{ConnectionEffect, ConnectionFault, Replies};
use targets::links::Link;
use targets::user_input::unknown_name;

/// A user's command of the same name takes precedence.
pub(super) const VERBS: [&str; 7] =
    ["assert", "delay", "throttle", "reset", "drop", "hold", "respond"];
const AFTER_SIDE: [&str; 9] = ["", "to", "by", "at", "for", "matching", "before", "after", "once"];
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
        if !(is_one_way || VERBS.contains(&verb))
            || is_exact
            || self.roster.commands.contains_key(verb)
        {
            return Ok(None);
        }
        if self.next() == "assert" {
            return self.assertion().map(Some);
        }
        let replies = ["drop", "hold"].contains(&verb).then(|| self.replies()).transpose()?;
        let status = (verb == "respond").then(|| self.status()).transpose()?;
        self.take(&["from"]);
        if self.peek().is_empty() {
            return Err(self.error(written, "expected a link after this, such as `from db to api`"));
        }
        let target = self.side()?;
        let receivers = self.take(&["to"]).then(|| self.side()).transpose()?;
        if matches!(&target, Target::Nodes(nodes) if nodes.len() < 2)
            && receivers.as_ref() == Some(&target)
        {
            return Err(self.error(written, "both ends of the link are the same"));
        }
        let effect = match status {
            Some(status) => self.error_response(status)?,
            None => self.effect(verb, replies)?,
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

    fn replies(&mut self) -> Parsed<Replies> {
        if self.take(&["replies"]) {
            return Ok(Replies::All);
        }
        self.take(&["a", "the"]);
        let number = self.peek().trim_end_matches(|c: char| c.is_ascii_lowercase()).parse().ok();
        let number = number.filter(|number| *number > 0).inspect(|_| _ = self.next());
        match number {
            Some(count) if self.take(&["replies"]) => Ok(Replies::First(count)),
            _ if self.take(&["reply"]) => Ok(Replies::Nth(number.unwrap_or(1))),
            _ => Err(self.error(self.peek(), "expected `replies`, `a reply` or `the 2nd reply`")),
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
            let word = self.peek();
            match (word, word.parse()) {
                ("matching", _) => {
                    self.next();
                    fault.matching = self.quoted("request")?;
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
        while !ends_side(self.peek()) {
            self.next();
        }
        let mut side = Words { rest: &start[..start.len() - self.rest.len()], ..*self };
        let target = side.target()?;
        side.end().map(|()| target)
    }

    fn effect(&mut self, verb: &str, replies: Option<Replies>) -> Parsed<Effect> {
        Ok(match (verb, replies) {
            (_, Some(replies)) => {
                let effect = if verb == "drop" {
                    ConnectionEffect::DropReply
                } else {
                    ConnectionEffect::HoldReply
                };
                let mut fault = ConnectionFault::new(effect, replies);
                if self.take(&["matching"]) {
                    fault.matching = self.quoted("request")?;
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

    fn delay_us(&mut self) -> Parsed<u32> {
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
