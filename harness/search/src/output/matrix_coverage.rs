//! Which places of the protocols the hunts of a matrix have reached. That nobody was accused says
//! little about code that never ran.

use crate::state::tally::Tally;
use serde::Serialize;
use targets_bundled::catalogue::Target;

/// The places of one target.
#[derive(Clone, Debug, Serialize)]
struct Places {
    target: &'static str,
    places: usize,
    never_reached: Vec<&'static str>,
}

/// The places of all targets that were counted.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Coverage(Vec<Places>);

impl Coverage {
    /// Counts a hunt.
    pub fn add(&mut self, target: &Target, tally: &Tally) {
        let at = self.0.iter().position(|known| known.target == target.name).unwrap_or_else(|| {
            let never_reached = target.places.to_vec();
            self.0.push(Places { target: target.name, places: never_reached.len(), never_reached });
            self.0.len() - 1
        });
        self.0[at].never_reached.retain(|place| !tally.places.contains_key(*place));
    }

    /// For the terminal and for Markdown alike; nothing if no hunt was counted.
    pub fn text(&self) -> Option<String> {
        let all = self.0.iter().map(|one| one.places).reduce(|sum, places| sum + places)?;
        let missed: usize = self.0.iter().map(|one| one.never_reached.len()).sum();
        let mut text = format!("Protocol coverage points reached: {} of {all}.", all - missed);
        for one in self.0.iter().filter(|one| !one.never_reached.is_empty()) {
            text += &format!("\n* {} never reached {}", one.target, one.never_reached.join(", "));
        }
        Some(text)
    }
}

#[cfg(test)]
mod tests {
    use super::Coverage;
    use crate::state::tally::{Reached, Tally};
    use targets_bundled::catalogue::{TARGETS, Target};

    #[test]
    fn a_place_is_reached_if_any_hunt_reached_it() {
        let target = Target { name: "x", places: &["a", "b", "c"], ..TARGETS[0] };
        let mut coverage = Coverage::default();
        assert_eq!(coverage.text(), None);
        for place in ["a", "c", "world-lost-write"] {
            let places = [(place.to_owned(), Reached { times: 1, cases: 1 })].into();
            coverage.add(&target, &Tally { places, ..Tally::default() });
        }
        let said = "Protocol coverage points reached: 2 of 3.\n* x never reached b";
        assert_eq!(coverage.text().as_deref(), Some(said));
    }
}
