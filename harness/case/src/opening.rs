//! The faults with which `--opening` begins a run: the few that expose most bugs.
//!
//! ```text
//!   warm-up | power failure | isolate ... | pause ... | the random plan
//! ```

use crate::{TestCase, stands_for};
use nemesis::catalogue::{self, Class, Entry};
use nemesis::fault::{Fault, Victims};
use nemesis::plan::{PlannedFault, WARM_UP_MS};
use nemesis::shape::Shape;
use targets_core::links::NodeId;

/// Long enough for most failure detectors to elect another leader.
const LENGTH_MS: u64 = 5000;

/// In a shorter run, faults would end before they could be observed.
const LENGTH_MS_MIN: u64 = 200;

impl TestCase {
    /// The opening, numbered from one. Together with its rests it takes at most half of `--time`.
    pub(super) fn opening(&self) -> Vec<PlannedFault> {
        let faults = if self.spec.opening { self.opening_faults() } else { Vec::new() };
        let available_ms = (self.spec.time.as_millis() as u64 / 2).saturating_sub(WARM_UP_MS);
        let wanted_ms = self.plan_options().length_ms.unwrap_or(LENGTH_MS);
        // A rest of a quarter of its length follows each fault.
        let length_ms = wanted_ms.min(available_ms * 4 / 5 / faults.len().max(1) as u64);
        if length_ms < LENGTH_MS_MIN {
            return Vec::new();
        }
        let mut start_ms = WARM_UP_MS;
        let place = |((entry, does), id): ((&Entry, Fault), u32)| {
            // Nothing can happen while all nodes are off.
            let off_ms = if entry.class == Class::Power { LENGTH_MS_MIN } else { length_ms };
            let (fault, stop_ms) = (entry.name.to_owned(), start_ms + off_ms);
            let planned = PlannedFault { id, start_ms, stop_ms, fault, does };
            start_ms = stop_ms + length_ms / 4;
            planned
        };
        faults.into_iter().zip(1..).map(place).collect()
    }

    /// When the last fault of the opening ends; zero if there is none.
    pub fn opening_ms(&self) -> u64 {
        self.opening().last().map_or(0, |last| last.stop_ms)
    }

    /// Whether `--time` leaves no room for the opening that was asked for.
    pub fn is_too_short_for_opening(&self) -> bool {
        self.spec.opening && !self.opening_faults().is_empty() && self.opening().is_empty()
    }

    fn opening_faults(&self) -> Vec<(&'static Entry, Fault)> {
        let has_class = |class| self.faults.iter().any(|entry| entry.class == class);
        self.opening_faults_among(&has_class, self.finds_leader())
    }

    /// The faults of the opening that have these classes. A power failure counts as a kill.
    pub fn opening_faults_among(
        &self,
        has_class: &dyn Fn(Class) -> bool,
        has_leader: bool,
    ) -> Vec<(&'static Entry, Fault)> {
        let roster = self.roster().without_spare_members();
        let victims = roster.victims();
        let allowed = |name: &str| {
            let entry = catalogue::fault(name)?;
            let mut excluded = self.spec.faults.iter().filter_map(|it| it.strip_prefix('-'));
            let is_excluded = excluded.any(|name| stands_for(name, entry));
            (!is_excluded && victims.len() >= entry.min_nodes.into()).then_some(entry)
        };
        let mut faults = Vec::new();
        let is_durable = self.checks().enforces("durability");
        if let Some(entry) = allowed("power-all")
            && is_durable
            && (has_class(Class::Kill) || has_class(Class::Power))
        {
            faults.push((entry, Fault::Power { on: Victims::Nodes(victims.clone()), torn: None }));
        }
        let isolate = |node: NodeId| {
            let other = victims.iter().copied().filter(|it| *it != node).collect();
            Fault::Partition(Shape::Split { one: vec![node], other })
        };
        let pause = |node| Fault::Pause { on: Victims::Nodes(vec![node]) };
        let mut add =
            |names: [&str; 2], of_leader: Fault, of_node: &dyn Fn(NodeId) -> Fault| match names
                .map(|name| allowed(name).filter(|entry| has_class(entry.class)))
            {
                [Some(entry), _] if has_leader => faults.push((entry, of_leader)),
                [_, Some(entry)] => faults.extend(victims.iter().map(|it| (entry, of_node(*it)))),
                _ => {}
            };
        add(["partition-leader", "partition-node"], Fault::Partition(Shape::Leader), &isolate);
        add(["pause-leader", "pause-one"], Fault::Pause { on: Victims::Leader }, &pause);
        faults
    }
}

#[cfg(test)]
mod tests {
    use crate::CaseDraft;

    fn opening(file: &str, flags: &str) -> Vec<String> {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("kv.toml");
        let text = format!(
            "[system]\nname = 'kv'\nstart = './kv'\n{file}\n[client]\nprogram = './client'\n\
             [test]\nfaults = ['mixed']\nopening = true\ntime = '60s'"
        );
        std::fs::write(&path, text).unwrap();
        let words = [path.to_str().unwrap()].into_iter().chain(flags.split_whitespace());
        let case = CaseDraft::parse(words).unwrap().resolve().unwrap();
        let (end_ms, ids) = (case.opening_ms(), case.plan.iter().map(|it| it.id as usize));
        assert!(end_ms <= 30_000 && ids.eq(1..=case.plan.len()));
        assert!(case.plan.iter().all(|planned| planned.stop_ms <= 60_000));
        case.plan.into_iter().filter(|it| it.start_ms < end_ms).map(|it| it.fault).collect()
    }

    #[test]
    fn an_opening_has_only_the_faults_that_apply() {
        let of_each = ["partition-node", "partition-node", "pause-one", "pause-one"];
        assert_eq!(opening("nodes = 2", ""), [&["power-all"][..], &of_each].concat());
        assert_eq!(opening("nodes = 2", "--check durability=false"), of_each);
        assert_eq!(opening("nodes = 2", "--opening --faults default,-power"), of_each);
        assert_eq!(opening("nodes = 1", ""), ["power-all", "pause-one"]);
        let with_leader = opening("nodes = 3\n[leader]\nlog = 'elected'", "");
        assert_eq!(with_leader, ["power-all", "partition-leader", "pause-leader"]);
    }

    #[test]
    fn other_faults_on_the_command_line_replace_the_opening_of_a_file() {
        for flags in ["--faults pause", "--scenario heal"] {
            assert!(opening("nodes = 2", flags).is_empty(), "{flags}");
        }
    }
}
