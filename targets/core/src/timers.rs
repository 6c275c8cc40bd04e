//! The timers of one node, on its own clock. Pure; simulated and real nodes share them.
//!
//! A plain list: protocols have a few timers, and set them for every message that they take in. A
//! timer has at most one deadline; those that are due come in the order of their deadlines, then of
//! their names, so that the same past gives the same future.

/// Pending timers and their deadlines.
#[derive(Debug)]
pub(crate) struct Timers<T>(Vec<(u64, T)>);

impl<T> Default for Timers<T> {
    fn default() -> Self {
        Self(Vec::new())
    }
}

impl<T: Copy + Ord> Timers<T> {
    /// Sets a timer, or moves it.
    pub(crate) fn set(&mut self, timer: T, deadline_ns: u64) {
        match self.0.iter_mut().find(|(_, set)| *set == timer) {
            Some(place) => place.0 = deadline_ns,
            None => self.0.push((deadline_ns, timer)),
        }
    }

    /// Forgets a timer.
    pub(crate) fn cancel(&mut self, timer: T) {
        self.0.retain(|(_, set)| *set != timer);
    }

    /// Forgets all of them.
    pub(crate) fn clear(&mut self) {
        self.0.clear();
    }

    /// The earliest deadline.
    pub(crate) fn next_ns(&self) -> Option<u64> {
        self.0.iter().map(|(deadline_ns, _)| *deadline_ns).min()
    }

    /// How many are due.
    pub(crate) fn due(&self, now_ns: u64) -> usize {
        self.0.iter().filter(|(deadline_ns, _)| *deadline_ns <= now_ns).count()
    }

    /// Takes out the first one that is due.
    pub(crate) fn take_due(&mut self, now_ns: u64) -> Option<T> {
        let at = (0..self.0.len()).min_by_key(|at| self.0[*at])?;
        if self.0[at].0 > now_ns {
            return None;
        }
        Some(self.0.swap_remove(at).1)
    }
}

#[cfg(test)]
mod tests {
    use super::Timers;
    use proptest::prelude::*;
    use std::collections::BTreeMap;

    proptest! {
        /// Against the obvious: a map of deadlines, searched whole each time.
        #[test]
        fn timers_fire_as_a_plain_map_would(
            steps in prop::collection::vec((0_u8..3, 0_u8..4, 0_u64..20), 0..60),
        ) {
            let (mut timers, mut map) = (Timers::default(), BTreeMap::new());
            for (what, timer, time_ns) in steps {
                match what {
                    0 => {
                        timers.set(timer, time_ns);
                        map.insert(timer, time_ns);
                    }
                    1 => {
                        timers.cancel(timer);
                        map.remove(&timer);
                    }
                    _ => {
                        let due = map.iter().map(|(timer, at)| (*at, *timer)).min();
                        let due = due.filter(|(at, _)| *at <= time_ns).map(|(_, timer)| timer);
                        prop_assert_eq!(timers.take_due(time_ns), due);
                        due.and_then(|timer| map.remove(&timer));
                    }
                }
                prop_assert_eq!(timers.next_ns(), map.values().min().copied());
            }
        }
    }
}
