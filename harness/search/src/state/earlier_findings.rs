//! What earlier hunts have found, and what has become of it. It labels findings, and excuses none.
//! Pure.

use super::journal::Journal;
use crate::findings::finding_record::{FindingRecord, Sighting, State, join_records};
use crate::findings::known::{KnownFinding, Listed};
use checkers_core::sorting::SharedSort;
use harness_store::origin::COMMIT;

impl Journal {
    pub(crate) fn sighting(&self) -> Sighting {
        Sighting { unix_ms: self.started_ms, commit: self.origin.get(COMMIT).cloned() }
    }

    /// The entry of `--known` that accepts an earlier finding, and is repeated in its place.
    fn accepted_as(&self, record: &FindingRecord) -> Option<&Listed> {
        let own = &record.scenario.entry;
        self.known.iter().find(|it| it.entry.to_finding().accounts_for(&own.to_finding()))
    }

    /// Replaces each unfinished entry by what earlier hunts have made of it.
    pub(crate) fn resume_unfinished_entries(&mut self) {
        for listed in self.known.iter_mut().filter(|it| it.accepted.is_none()) {
            let mut records = self.earlier.iter().flatten().map(|it| &it.scenario);
            if let Some(continued) =
                records.find(|it| it.accepted.as_deref() == Some(&listed.entry))
            {
                *listed = continued.for_next_hunt();
            }
        }
    }

    /// The known findings, and the earlier ones that are not fixed, each with its position.
    pub fn rechecked_entries(&self) -> Vec<(usize, KnownFinding)> {
        let earlier = self.earlier.iter().flatten().map(|it| {
            (it.fixed.is_none() && self.accepted_as(it).is_none()).then_some(&it.scenario)
        });
        // Further cases of a finding are long, and would take the time of the search.
        let is_main = |listed: &&Listed| {
            self.known.iter().all(|it| !listed.entry.is_unmeasured_case_of(&it.entry))
        };
        let all = self.known.iter().map(|it| Some(it).filter(is_main)).chain(earlier).enumerate();
        let mut all =
            Vec::from_iter(all.filter_map(|(position, it)| Some((position, it?.entry.clone()))));
        // Their minimization needs most of the time.
        all.shared_sort_by_key(|(_, entry)| !entry.unfinished);
        all
    }

    pub(crate) fn rechecked(&mut self, position: usize) -> &mut Listed {
        let earlier = self.earlier.iter_mut().flatten().map(|it| &mut it.scenario);
        self.known.iter_mut().chain(earlier).nth(position).expect("entries stay during a hunt")
    }

    /// Keeps the runs of the entry at this position from showing that it is fixed.
    pub fn void_rate_if(&mut self, position: usize, is_void: bool) {
        self.rechecked(position).is_rate_void |= is_void;
    }

    pub(crate) fn has_recurred(&self, position: usize, listed: &Listed) -> bool {
        match position < self.known.len() {
            true => self.occurrence(listed).is_some(),
            false => self.has_symptom_of(listed),
        }
    }

    fn has_symptom_of(&self, listed: &Listed) -> bool {
        self.findings.iter().any(|it| listed.entry.has_symptom(&it.symptom))
    }

    /// The earlier findings that were not fixed before, and that this hunt has not seen.
    pub(crate) fn absent_findings(&self) -> impl Iterator<Item = (&FindingRecord, State)> {
        let absent = self
            .earlier
            .iter()
            .flatten()
            .filter(|it| it.fixed.is_none() && !self.has_symptom_of(&it.scenario));
        absent.map(|it| match self.accepted_as(it).unwrap_or(&it.scenario).has_passed_enough() {
            true => (it, State::Fixed),
            false => (it, State::Ongoing),
        })
    }

    /// What later hunts have to know.
    pub(crate) fn updated_records(&self) -> Vec<FindingRecord> {
        let mut records = self.earlier.clone().unwrap_or_default();
        for record in &mut records {
            if self.accepted_as(record).is_some_and(|it| self.occurrence(it).is_some()) {
                (record.last, record.fixed) = (self.sighting(), None);
            } else if self.absent_findings().any(|it| it.0.id == record.id && it.1 == State::Fixed)
            {
                record.fixed = Some(self.sighting());
            }
            record.scenario = record.scenario.for_next_hunt();
        }
        for listed in self.known.iter().filter(|it| it.accepted.is_some()) {
            let (id, scenario) = (listed.entry.name.clone(), listed.for_next_hunt());
            let earlier = records.extract_if(.., |it| it.id == id).last();
            let first = earlier.map_or_else(|| self.sighting(), |it| it.first);
            records.push(FindingRecord { id, first, last: self.sighting(), fixed: None, scenario });
        }
        for mut found in self.reported() {
            let earlier =
                records.extract_if(.., |it| it.id == found.id).last().map(|it| it.scenario);
            // Only a scenario with a rate can show that the bug is fixed.
            let own = Listed::new(found.entries.remove(0));
            let scenario = earlier.filter(|_| own.entry.rate.failed == 0).unwrap_or(own);
            records.push(FindingRecord {
                id: found.id,
                first: found.first_seen,
                last: self.sighting(),
                fixed: None,
                scenario,
            });
        }
        join_records(records)
    }
}
