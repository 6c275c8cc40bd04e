//! A fault as the step that injects it again.

use crate::fault::Fault;
use crate::shape::{Shape, list};

/// The step for a fault of this name that lasts so long: in words if they say all of it, otherwise
/// with its parameters as JSON and a comment.
pub fn describe(name: &str, fault: &Fault, length_ms: u64) -> String {
    let length = format!("for {}s", length_ms as f64 / 1000.0);
    let words = match fault {
        Fault::Kill { on } => format!("kill {on}"),
        Fault::Pause { on } => format!("pause {on}"),
        Fault::Power { on, torn: None } => format!("power-off {on}"),
        Fault::Wipe { on } => format!("wipe {}", list(on)),
        Fault::Partition(Shape::Leader) => "isolate the leader".to_owned(),
        Fault::Partition(Shape::Split { one, other }) => {
            format!("cut {} from {}", list(one), list(other))
        }
        _ => return format!("{name} {length} as {}  # {fault}", serde_json::json!(fault)),
    };
    format!("{words} {length}")
}

#[cfg(test)]
mod tests {
    use super::describe;
    use crate::catalogue::FAULTS;
    use crate::scenario::{Roster, Scenario};
    use targets::node_names::NodeLabel;
    use targets::seed::Seed;

    #[test]
    fn every_fault_of_the_catalogue_reads_back_as_one_step() {
        let roster = Roster::new((0..5).map(NodeLabel::numbered).collect());
        let mut stream = Seed(1).stream("test");
        for entry in FAULTS.iter().cycle().take(4 * FAULTS.len()) {
            let fault = entry.draw(&roster.victims(), &mut stream);
            let text = describe(entry.name, &fault, 1250);
            let scenario =
                Scenario::parse(&text, &roster).unwrap_or_else(|it| panic!("{text}: {it}"));
            assert_eq!(
                (scenario.lines().len(), scenario.step_that_needs_leader().is_some()),
                (1, fault.needs_leader()),
                "{text}"
            );
        }
    }
}
