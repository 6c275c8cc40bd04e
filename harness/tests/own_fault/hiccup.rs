//! A new kind of fault for tests, with its own state, check and undo, and variants that panic.

use nemesis::fault::Need;
use nemesis::registry::{CustomFault, FaultContext, FaultResult, FaultType, Hunted};
use std::time::Duration;
use targets_core::links::{Endpoint, Link};

pub(crate) const HICCUP: FaultType = hiccup("hiccup", || Hiccup::panicking_in(""));

pub(crate) const BROKEN: [FaultType; 3] = [
    hiccup("broken-apply", || Hiccup::panicking_in("apply")),
    hiccup("broken-observe", || Hiccup::panicking_in("observe")),
    hiccup("broken-undo", || Hiccup::panicking_in("undo")),
];

/// The trace of the one effect that the engine cannot undo.
pub(crate) const MARKER: &str = "hiccup";

const fn hiccup(name: &'static str, create: fn() -> Box<dyn CustomFault>) -> FaultType {
    let about = "A node falls silent, and dies a moment later.";
    let mut fault =
        FaultType::custom(name, about, &[Need::Links, Need::Pause, Need::Process], create);
    fault.hunted = Hunted::Never;
    fault
}

struct Hiccup {
    broken_method: &'static str,
    has_killed: bool,
}

impl Hiccup {
    fn panicking_in(broken_method: &'static str) -> Box<Self> {
        Box::new(Self { broken_method, has_killed: false })
    }
}

impl CustomFault for Hiccup {
    fn apply(&mut self, context: &mut FaultContext<'_>) -> FaultResult {
        let node = context.targets()[0];
        std::fs::write(MARKER, "applied")?;
        context
            .set_links(|it| *it.link_mut(Endpoint::Node(node), Endpoint::Clients) = Link::CUT)?;
        context.pause(node)?;
        assert!(self.broken_method != "apply", "in apply");
        Ok(())
    }

    fn observe(&mut self, context: &mut FaultContext<'_>) -> FaultResult<bool> {
        assert!(!self.has_killed || self.broken_method != "observe", "in observe");
        if !self.has_killed && context.elapsed() >= Duration::from_millis(50) {
            context.kill(context.targets()[0])?;
            self.has_killed = true;
        }
        Ok(self.has_killed)
    }

    fn undo(&mut self, _: &mut FaultContext<'_>) -> FaultResult {
        assert!(self.broken_method != "undo", "in undo");
        Ok(std::fs::write(MARKER, "undone")?)
    }
}
