//! Which command runs when.

use crate::generator::{Context, Generator, Next, Rotation, Update};
use crate::templates::template_of;
use checkers_core::history::{Datum, Op, Outcome};
use std::collections::BTreeSet;
use targets_core::interfaces::commands::{RUN, When};
use targets_core::seed::Stream;

/// Of so many commands that are drawn, one runs at any time, if there is one.
const ANYTIME_EVERY: u64 = 4;

/// The commands of one test template.
#[derive(Clone, Debug)]
pub(super) struct Template {
    commands: Vec<(When, String)>,
}

impl Template {
    /// The template of this name, or any; nothing if there is none that could do something.
    pub(super) fn draw(
        commands: &[String],
        wanted: Option<&str>,
        stream: &mut Stream,
    ) -> Option<Self> {
        let of = |template: &str| {
            let own = commands.iter().filter(|command| template_of(command) == template);
            let named = own.filter_map(|command| Some((When::of(command)?, command.clone())));
            Self { commands: named.collect() }
        };
        let names: BTreeSet<&str> = commands.iter().map(|command| template_of(command)).collect();
        let useful = names
            .into_iter()
            .filter(|name| wanted.is_none_or(|wanted| wanted == *name))
            .map(of)
            .filter(|one| one.commands.iter().any(|(when, _)| is_for_the_main_phase(*when)));
        draw(&useful.collect::<Vec<_>>(), stream).cloned()
    }

    /// What comes first, if something does.
    pub(super) fn first(&self, stream: &mut Stream) -> Option<String> {
        draw(&self.those(|when| when == When::First), stream).map(|(_, name)| name.clone())
    }

    /// What comes last, if something does; nothing at all if what was wanted is not there.
    pub(super) fn last(
        &self,
        wanted: Option<&str>,
        stream: &mut Stream,
    ) -> Option<Option<(When, String)>> {
        let is_last =
            |(when, _): &&(When, String)| matches!(when, When::Eventually | When::Finally);
        let all: Vec<_> = self.commands.iter().filter(is_last).cloned().collect();
        let Some(wanted) = wanted else { return Some(draw(&all, stream).cloned()) };
        let is_wanted = |name: &str| name == wanted || name.rsplit('/').next() == Some(wanted);
        all.into_iter().find(|(_, name)| is_wanted(name)).map(Some)
    }

    /// What runs last instead of a `finally_` command if a command was cut off.
    pub(super) fn substitute(&self) -> Option<(When, String)> {
        self.those(|when| when == When::Eventually).into_iter().next()
    }

    fn those(&self, kind: impl Fn(When) -> bool) -> Vec<(When, String)> {
        self.commands.iter().filter(|(when, _)| kind(*when)).cloned().collect()
    }
}

fn is_for_the_main_phase(when: When) -> bool {
    when.is_driver() || when == When::Anytime
}

fn draw<'a, T>(from: &'a [T], stream: &mut Stream) -> Option<&'a T> {
    if from.is_empty() { None } else { from.get(stream.below(from.len() as u64) as usize) }
}

/// The operation that runs this command.
pub(super) fn run(command: &str) -> Op {
    Op { f: RUN, key: None, value: Datum::Json(Box::new(command.into())) }
}

fn kind_of(op: &Op) -> Option<When> {
    When::of(op.value.to_json().as_str()?)
}

/// The generator of the main phase. Done after a singleton driver; otherwise never: limit it.
#[derive(Debug)]
pub(super) struct Composer {
    drivers: Vec<(When, String)>,
    anytime: Vec<(When, String)>,
    stream: Stream,
    turn: Rotation,
    /// The driver whose turn it is, while others have to end first.
    due: Option<(When, String)>,
    /// The kinds of what runs.
    running: Vec<When>,
    /// A singleton driver has begun: no other driver will.
    is_closed: bool,
}

impl Composer {
    pub(super) fn new(template: &Template, mut stream: Stream) -> Self {
        let singletons = template.those(|when| when == When::Singleton);
        let others = template.those(|when| when.is_driver() && when != When::Singleton);
        // One kind of run for each singleton, and one for all others together.
        let runs = singletons.len() as u64 + u64::from(!others.is_empty());
        let drawn = if runs == 0 { 0 } else { stream.below(runs) as usize };
        let drivers = singletons.get(drawn).map_or(others, |one| vec![one.clone()]);
        Self {
            drivers,
            anytime: template.those(|when| when == When::Anytime),
            stream,
            turn: Rotation::default(),
            due: None,
            running: Vec::new(),
            is_closed: false,
        }
    }

    /// Whether this may begin beside what runs.
    fn may_begin(&self, when: When) -> bool {
        let mut drivers = self.running.iter().filter(|running| running.is_driver());
        match when {
            When::Anytime => true,
            When::Parallel => drivers.all(|running| *running == When::Parallel),
            _ => drivers.next().is_none(),
        }
    }

    /// What begins now, if anything may.
    fn choose(&mut self) -> Option<(When, String)> {
        let beside = !self.anytime.is_empty()
            && !self.running.contains(&When::Anytime)
            && (self.drivers.is_empty() || self.stream.below(ANYTIME_EVERY) == 0);
        if beside {
            return draw(&self.anytime, &mut self.stream).cloned();
        }
        if self.is_closed {
            return None;
        }
        let due = self.due.take().or_else(|| draw(&self.drivers, &mut self.stream).cloned())?;
        if self.may_begin(due.0) {
            return Some(due);
        }
        // It waits for its turn, or drivers that run side by side would never let it begin.
        self.due = Some(due);
        None
    }
}

impl Generator for Composer {
    fn next(&mut self, context: &Context<'_>) -> Next {
        if self.is_closed && !self.running.contains(&When::Singleton) {
            return Next::Done;
        }
        if context.free.is_empty() {
            return Next::Pending;
        }
        let Some((when, name)) = self.choose() else { return Next::Pending };
        self.is_closed |= when == When::Singleton;
        let thread = self.turn.take(context.free).expect("a thread is free");
        Next::Op { thread, op: run(&name) }
    }

    fn update(&mut self, _: &Context<'_>, update: &Update<'_>) {
        match update {
            Update::Invoked { op, .. } => self.running.extend(kind_of(op)),
            Update::Completed { op, .. } => {
                let kind = kind_of(op);
                if let Some(ended) = self.running.iter().position(|one| Some(*one) == kind) {
                    self.running.swap_remove(ended);
                }
            }
        }
    }
}

/// The generator of the last command.
#[derive(Clone, Debug)]
pub(super) struct Last {
    command: Option<(When, String)>,
    substitute: Option<(When, String)>,
    /// A command was cut off, so there is no telling what else should be there.
    is_cut_off: bool,
}

impl Last {
    pub(super) fn new(command: Option<(When, String)>, substitute: Option<(When, String)>) -> Self {
        Self { command, substitute, is_cut_off: false }
    }
}

impl Generator for Last {
    fn next(&mut self, context: &Context<'_>) -> Next {
        if self.is_cut_off && matches!(self.command, Some((When::Finally, _))) {
            self.command = self.substitute.take();
        }
        match (&self.command, context.free) {
            (None, _) => Next::Done,
            (Some(_), free) if free.len() < context.threads.len() => Next::Pending,
            (Some(_), _) => {
                let (_, name) = self.command.take().expect("there is one");
                Next::Op { thread: context.free[0], op: run(&name) }
            }
        }
    }

    fn update(&mut self, _: &Context<'_>, update: &Update<'_>) {
        self.is_cut_off |= match update {
            Update::Completed { outcome: Outcome::Info(_), .. } => true,
            // It broke an assertion before it was cut off.
            Update::Completed { outcome: Outcome::Ok(found), .. } => {
                found.to_json().get("exit").is_some_and(serde_json::Value::is_null)
            }
            _ => false,
        };
    }
}
