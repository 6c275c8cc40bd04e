//! A fault as the step that injects it again.

use super::parameters::{Kind, Parameter, parts, template};
use crate::fault::Fault;
use crate::shape::{Shape, list};
use serde_json::{Value, json};

/// The step for a fault of this name that lasts so long. Its parameters are JSON only if the
/// catalogue has no such fault under that name.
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
        _ => match in_words(name, &json!(fault)) {
            Some(words) => words,
            None => return format!("{name} {length} as {}  # {fault}", json!(fault)),
        },
    };
    format!("{words} {length}")
}

pub(super) fn in_words(name: &str, fault: &Value) -> Option<String> {
    let template =
        template(name).filter(|it| ["kind", "shape"].iter().all(|tag| it[tag] == fault[tag]))?;
    let blank = &parts(&template)[0];
    let describe_part = |part: &Value| {
        // A word may be drawn at random, so the step must not rely on that of the template.
        let is_needed = |it: &&&Parameter| {
            it.is_required(blank)
                || matches!(it.kind, Kind::Word(_))
                || it.get(part) != it.get(blank)
        };
        let (target, others): (Vec<_>, Vec<_>) =
            Parameter::all_of(part).into_iter().partition(|it| it.word == "on");
        let mut given = Vec::from_iter(others.iter().filter(is_needed));
        // Without any, the step would get random parameters.
        if given.is_empty() {
            given.extend(others.iter().find(|it| it.get(part) == true).or(others.first()));
        }
        let given = Vec::from_iter(given.iter().map(|it| it.print(part))).join(", ");
        let target = target.iter().filter(is_needed).map(|it| it.print(part));
        Vec::from_iter(target.chain((!given.is_empty()).then(|| format!("with {given}")))).join(" ")
    };
    let parts = Vec::from_iter(parts(fault).iter().map(describe_part));
    (!parts.is_empty())
        .then(|| format!("{} {}", crate::registry::display_name(name), parts.join(" and ")))
}

#[cfg(test)]
mod tests {
    use super::describe;
    use crate::catalogue::FAULTS;
    use crate::scenario::{Action, Roster, Scenario};
    use targets_core::node_names::NodeLabel;
    use targets_core::seed::Seed;

    #[test]
    fn every_fault_of_the_catalogue_reads_back_as_one_step() {
        let roster = Roster::new((0..5).map(NodeLabel::numbered).collect());
        let mut stream = Seed(1).stream("test");
        for entry in FAULTS.iter().cycle().take(50 * FAULTS.len()) {
            let fault = entry.draw(&roster.victims(), &mut stream);
            let text = describe(entry.name, &fault, 1250);
            let scenario =
                Scenario::parse(&text, &roster).unwrap_or_else(|it| panic!("{text}: {it}"));
            assert!(!text.contains('{'), "{text}");
            match scenario.actions().next().unwrap() {
                Action::Exact(name, read) => {
                    assert_eq!((&**name, read), (entry.name, &fault), "{text}");
                }
                Action::Named(..) => {
                    assert_eq!(entry.name, "clients-cut", "only it has no parameters");
                }
                verb => {
                    assert!(text.starts_with(verb.verb()) || text.starts_with("cut "), "{text}");
                }
            }
            assert_eq!(
                (scenario.lines().len(), scenario.step_that_needs_leader().is_some()),
                (1, fault.needs_leader()),
                "{text}"
            );
        }
    }
}
