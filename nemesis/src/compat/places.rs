//! Which faults the four released environments support. The program itself asks its backends, and a
//! test in the harness holds that both agree.

use crate::catalogue::Entry;
use crate::fault::Need;
use targets_core::environment::Capabilities;

/// A primitive, and where it can be had.
#[derive(Clone, Copy, Debug)]
pub struct Offer {
    /// The primitive.
    pub need: Need,
    /// The places, as `--on` names them.
    pub places: &'static [&'static str],
    /// What it takes beside what every run there takes; empty if nothing.
    pub takes: &'static str,
}

const fn offer(need: Need, places: &'static [&'static str], takes: &'static str) -> Offer {
    Offer { need, places, takes }
}

/// Every primitive.
#[rustfmt::skip]
pub const OFFERS: &[Offer] = &[
    offer(Need::Process, &["sim", "local", "docker", "ssh"], ""),
    offer(Need::Pause,   &["sim", "local", "docker", "ssh"], ""),
    offer(Need::Links,   &["sim", "local", "docker", "ssh"], "namespaces"),
    offer(Need::Clock,   &["sim", "local", "docker", "ssh"], "seccomp"),
    offer(Need::Disk,    &["sim", "local", "docker"], "/dev/fuse"),
    offer(Need::Pace,    &["sim", "local", "docker"], ""),
    offer(Need::Members, &["sim", "local", "docker", "ssh"], ""),
];

impl Need {
    fn offer(self) -> Option<&'static Offer> {
        OFFERS.iter().find(|offer| offer.need == self)
    }

    /// Whether it can be had in this place, if the machine grants what it takes.
    pub fn is_offered_in(self, place: &str) -> bool {
        self.offer().is_some_and(|offer| offer.places.contains(&place))
    }
}

impl Entry {
    /// Where the fault can be had.
    pub fn places(&self) -> Vec<&'static str> {
        let places = OFFERS.iter().flat_map(|offer| offer.places);
        let mut found: Vec<&str> = Vec::new();
        for place in places {
            let is_offered = self.missing(&offered_in(place)).is_none();
            if is_offered && !found.contains(place) {
                found.push(place);
            }
        }
        found
    }

    /// What it takes on real processes, beside what every run takes.
    pub fn takes(&self) -> Vec<&'static str> {
        let takes = self.needs.iter().filter_map(|need| Some(need.offer()?.takes));
        takes.filter(|takes| !takes.is_empty()).collect()
    }
}

/// What a place offers, if the machine grants what it takes.
pub fn offered_in(place: &str) -> Capabilities {
    let can = |need: Need| {
        let places = need.offer().map_or(&[][..], |offer| offer.places);
        let elsewhere = || format!("it is available with --on {}", places.join(" and --on "));
        if need.is_offered_in(place) { Ok(()) } else { Err(elsewhere()) }
    };
    Capabilities {
        process: can(Need::Process),
        pause: can(Need::Pause),
        links: can(Need::Links),
        clock: can(Need::Clock),
        disk: can(Need::Disk).map_err(|why| match place {
            "ssh" => format!("{}; {why}", Capabilities::REAL_DISKS),
            _ => why,
        }),
        pace: can(Need::Pace),
        members: can(Need::Members),
    }
}

#[cfg(test)]
mod tests {
    use super::{OFFERS, offered_in};
    use crate::catalogue::{FAULTS, fault};

    #[test]
    fn every_fault_can_be_had_in_the_simulated_world_and_says_where_else() {
        for entry in FAULTS {
            assert!(entry.places().contains(&"sim"), "{}", entry.name);
            for place in ["sim", "local", "docker", "ssh"] {
                let is_offered = entry.missing(&offered_in(place)).is_none();
                assert_eq!(is_offered, entry.places().contains(&place), "{} {place}", entry.name);
            }
        }
        assert_eq!(fault("power-all").map(super::Entry::takes), Some(vec!["/dev/fuse"]));
        let needs: Vec<_> = OFFERS.iter().map(|offer| offer.need.name()).collect();
        assert_eq!(needs.len(), 7, "{needs:?}");
    }
}
