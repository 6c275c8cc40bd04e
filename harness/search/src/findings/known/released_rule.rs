//! What the entries of earlier releases suppress. They name classes of faults instead of effects.

use super::{Finding, KnownFinding, ListedCause};
use crate::analysis::symptom::{Cause, NO_FAULT, can_trigger};
use crate::findings::finding::explored_step;

impl KnownFinding {
    /// The faults whose stronger forms it does not excuse.
    pub(crate) fn strongest_faults(&self) -> Vec<Cause> {
        let listed = self.causes.iter().chain(&self.also_under).map(ListedCause::to_cause);
        listed.chain(self.causes.is_empty().then(|| Cause::new(NO_FAULT, false))).collect()
    }

    /// Whether a finding has its signature, and faults that can have triggered it.
    pub(crate) fn may_explain(&self, finding: &Finding) -> bool {
        self.is_released()
            && !self.has_expired()
            && self.has_symptom(&finding.symptom)
            && (finding.test().is_empty() || self.has_step_of(finding))
            && can_trigger(&self.causes(), &finding.symptom, &finding.causes)
    }

    /// Explorations without a stored baseline named SQL calls by their verbs alone, and counted the
    /// calls of fixtures too. Their steps are therefore compared without numbers and tables.
    fn has_step_of(&self, finding: &Finding) -> bool {
        let is_older = self.all_settings().ok().flatten().is_some_and(|it| it.baseline.is_none());
        let [old, new] = [&self.scenario, &finding.scenario].map(|it| explored_step(it));
        let has_body =
            finding.command.windows(2).any(|it| it[0] == "--baseline" && it[1].starts_with("body"));
        old == new || is_older && is_former_step(&old, &new, has_body)
    }

    /// Whether, in addition, no stronger or other fault of the finding can be its cause.
    pub(super) fn excuses_by_faults(&self, finding: &Finding) -> bool {
        let accepted = self.strongest_faults();
        let is_harmless = |fault: &Cause| match finding.is_identified() {
            true => fault.exceeds(&accepted).is_none(),
            false => accepted.iter().any(|it| fault.is_within(it)),
        };
        self.may_explain(finding) && finding.causes.iter().all(is_harmless)
    }
}

fn is_former_step(old: &str, new: &str, has_body: bool) -> bool {
    let [(old_name, old_words), (name, words)] = [old, new].map(|step| {
        let words = step.split('"').step_by(2).flat_map(str::split_whitespace);
        let words =
            Vec::from_iter(words.filter(|it| !it.starts_with(|c: char| c.is_ascii_digit())));
        (step.split('"').nth(1).unwrap_or_default(), words)
    });
    // A pipelined transaction of Redis had the name of its first command.
    let is_transaction = (old_name, name) == ("MULTI", "EXEC");
    old_words == words
        && (is_transaction
            || has_body && name == old_name
            || name.starts_with(&format!("{old_name} ")))
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_released_step_stands_for_its_renamed_and_renumbered_forms() {
        let old = r#"drop the 3rd reply from db to api named "COMMIT""#;
        for (from, to, has_body, expected) in [
            ("COMMIT", "COMMIT of INSERT orders", false, true),
            ("3rd", "1st", true, true),
            ("3rd", "1st", false, false),
            ("COMMIT", "INSERT orders", true, false),
            ("drop", "hold", true, false),
        ] {
            assert_eq!(super::is_former_step(old, &old.replace(from, to), has_body), expected);
        }
    }
}
