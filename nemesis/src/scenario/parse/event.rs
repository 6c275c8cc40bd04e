//! The text of a step that waits for an event.
//!
//! ```text
//!   [meanwhile] before|after [3rd] EVENT [on TARGET] [since CONTEXT|OPERATION [PATH]]
//!       [while starting] [within DURATION [or skip]]:
//!       [hold DURATION [then]] [FAULT [all] [in PATH] [keeping SURVIVORS] [for DURATION]]
//! ```

use super::{Parsed, Words, check};
use crate::registry::{FaultType, Feature};
use crate::scenario::step::Wording;
use crate::scenario::{Action, EventStep, Target};
use targets_core::events::{Context, Event, FileOperation};
use targets_core::user_input::unknown_name;

/// How long a step waits for its event by default.
const EVENT_WITHIN_MS: u64 = 60_000;

const OTHER_EVENTS: [&str; 5] = ["call", "log", "connect", "transfer", "election"];

impl<'a> Words<'a> {
    /// `first` is the step's first word, which has been taken.
    pub(super) fn at_event(&mut self, first: &'a str) -> Parsed<EventStep> {
        let mut is_quoted = false;
        let colon = self.rest.find(|c| {
            is_quoted ^= c == '"';
            c == ':' && !is_quoted
        });
        let Some(colon) = colon else {
            let end = &self.rest[self.rest.len()..];
            return Err(self.error(end, "expected `:` and an action, as in `after election: kill`"));
        };
        let reaction = &self.rest[colon + 1..];
        self.rest = &self.rest[..colon];
        let mut step = self.condition(first)?;
        self.end()?;
        self.rest = reaction;
        self.reaction(&mut step)?;
        Ok(step)
    }

    fn condition(&mut self, first: &'a str) -> Parsed<EventStep> {
        let is_in_background = first == "meanwhile";
        let moment = if is_in_background { self.next() } else { first };
        if !["before", "after"].contains(&moment) {
            return Err(self.error(moment, "expected `before` or `after`"));
        }
        let written = self.rest;
        let number = self.peek().trim_end_matches(|c: char| c.is_ascii_lowercase());
        let skipped = number.parse::<u32>().ok().and_then(|number| number.checked_sub(1));
        skipped.iter().for_each(|_| _ = self.next());
        let event = self.event(moment)?;
        let target = match self.take(&["on"]) {
            true => self.target()?,
            false => Target::OneOf(self.roster.victims()),
        };
        let is_relative = self.take(&["since"]);
        let anchor = is_relative.then(|| self.anchor()).flatten();
        let context = (is_relative && anchor.is_none()).then(|| self.context()).transpose()?;
        let while_starting = self.take(&["while"]);
        if while_starting && !self.take(&["starting"]) {
            return Err(self.error(self.peek(), "expected `while starting`"));
        }
        if while_starting && matches!(event, Event::Call { .. }) {
            return Err(self.error(written, "calls are seen only once a node is ready"));
        }
        let written = written[..written.len() - self.rest.len()].split_whitespace();
        let when = written.fold(moment.to_owned(), |text, word| format!("{text} {word}"));
        let within_ms = self.take(&["within"]).then(|| self.duration_ms()).transpose()?;
        let is_optional = self.or_skip()?;
        Ok(EventStep {
            when: Wording(when),
            skipped: skipped.unwrap_or(0),
            context,
            anchor,
            while_starting,
            within_ms: within_ms.unwrap_or(if is_in_background {
                u64::MAX
            } else {
                EVENT_WITHIN_MS
            }),
            is_optional: is_optional || is_in_background,
            is_in_background,
            ..EventStep::new(event, target, Action::Hold)
        })
    }

    /// Takes nothing unless a file operation follows.
    fn anchor(&mut self) -> Option<Event> {
        let mut operations = FileOperation::ALL.into_iter().chain(FileOperation::ONLY_BEFORE);
        let operation = operations.find(|it| it.name() == self.peek())?;
        self.next();
        Some(operation.last_event(self.optional_path()))
    }

    fn optional_path(&mut self) -> &'a str {
        if ["on", "since", "while", "within"].contains(&self.peek()) { "" } else { self.next() }
    }

    fn context(&mut self) -> Parsed<Context> {
        self.take(&["a", "an"]);
        let word = self.next();
        let context =
            Context::ALL.into_iter().find(|it| it.words().split(' ').nth(1) == Some(word));
        context.ok_or_else(|| {
            self.error(
                word,
                "expected `an election`, `a reconnection`, `a restart` or a file operation",
            )
        })
    }

    fn event(&mut self, moment: &str) -> Parsed<Event> {
        let name = self.next();
        let operations = FileOperation::ALL.into_iter().chain(FileOperation::ONLY_BEFORE);
        if let Some(operation) = operations.clone().find(|it| it.name() == name) {
            if FileOperation::ONLY_BEFORE.contains(&operation) && moment == "after" {
                let why = format!("`after` is not supported for `{name}`; use `before`");
                return Err(self.error(moment, why));
            }
            let path = self.optional_path().to_owned();
            return Ok(Event::File { is_after: moment == "after", operation, path });
        }
        let event = match name {
            "call" if moment == "after" => {
                return Err(self.error(moment, "`after` is not supported for `call`; use `before`"));
            }
            "call" => return Ok(Event::Call { function: self.quoted("function's name")? }),
            "log" => Event::Log { text: self.quoted("log line")? },
            "connect" => {
                let port = self.next();
                let port = port.parse().map_err(|_| self.error(port, "expected a port"))?;
                Event::Connection { port }
            }
            "transfer" => Event::Transfer,
            "election" => Event::Election,
            _ => {
                let known = operations.map(FileOperation::name);
                let known: Vec<String> = known.chain(OTHER_EVENTS).map(String::from).collect();
                return Err(self.error(name, unknown_name("event", name, &known)));
            }
        };
        match moment {
            "after" => Ok(event),
            _ => Err(self.error(
                moment,
                "`before` is supported only for file operations and calls; use `after`",
            )),
        }
    }

    pub(super) fn quoted(&mut self, whole: &str) -> Parsed<String> {
        let quoted = self.rest.trim_start().strip_prefix('"').and_then(|it| it.split_once('"'));
        let (text, rest) = quoted.ok_or_else(|| {
            self.error(self.peek(), format!("expected a quoted substring of the {whole}"))
        })?;
        self.rest = rest;
        Ok(text.split_whitespace().collect::<Vec<_>>().join(" "))
    }

    fn reaction(&mut self, step: &mut EventStep) -> Parsed<()> {
        if self.take(&["hold", "wait"]) {
            step.hold_ms = self.duration_ms()?;
            self.take(&["then"]);
        }
        let name = self.next();
        step.action = match name {
            "fail" if step.event.can_fail() => Action::FailOperation,
            "fail" => {
                return Err(self.error(name, "`fail` is supported only before a file operation"));
            }
            "" if step.hold_ms > 0 && step.event.can_be_held() => return Ok(()),
            "" | "cut" => return Err(self.error(name, "expected a fault, such as kill or isolate")),
            _ => self.action(name)?,
        };
        if step.while_starting && step.action.is(FaultType::is_shutdown) {
            return Err(self.error(name, format!("{name} needs a node that is ready; use kill")));
        }
        self.take(&["it"]);
        self.setting(&mut step.action)?;
        if step.action.uses(Feature::Upgrade) && step.target == Target::OneOf(self.roster.victims())
        {
            step.target = Target::OneOf(self.roster.upgradable.clone());
        }
        let victims = match &step.target {
            _ if step.action.is_cluster_wide() => Target::Nodes(self.roster.victims()),
            Target::Nodes(nodes) => Target::OneOf(nodes.clone()),
            Target::Relative(_) => Target::OneOf(self.roster.victims()),
            one => one.clone(),
        };
        check(&step.action, &victims, self.roster).map_err(|why| self.error(name, why))?;
        step.hits_all = matches!(step.action, Action::Kill | Action::Pause | Action::PowerOff(_))
            && self.take(&["all"]);
        self.file_pattern(&mut step.action)?;
        self.survivors(&mut step.action)?;
        step.length_ms = self.length_ms(&step.action)?;
        Ok(())
    }
}
