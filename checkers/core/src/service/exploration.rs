//! The verdict of one attempt of `tribunal exec --explore`. Its command may fail under the fault,
//! but no effect may be duplicated or lost, and the command has to pass again after healing.

use super::listing::parse_line;
use super::{Record, effects, record_evidence, violation};
use crate::history::History;
use crate::reason::Reason;
use crate::verdict::{Judgement, Verdict};
use crate::words::quoted;
use rustc_hash::FxBuildHasher;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::hash::BuildHasher;
use std::time::Duration;

/// The default of `--fault-length`, which exceeds the usual timeouts of a call.
pub const HOLD: Duration = Duration::from_secs(15);
const STILL_HUNG: &str = "the test still hung after the fault was healed; either the application is \
    stuck, or the test waits without a timeout for something that the fault has lost";
const VALUE_CHARS_MAX: usize = 120;

/// How the command did when it was run again after healing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Recovery {
    Passed,
    /// It passed only after a restart of the service, or failed although it leaves no data.
    Stuck,
    /// Stored data may be the cause, which either the test or the service has left behind.
    KeptFailing,
}

/// How the first run of the test has ended.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum TestEnd {
    #[default]
    NotRun,
    Passed,
    /// The application has reported an error to it.
    Error,
    Assertion,
    /// In another way, or in one that the test has not announced.
    Failed,
    Hung,
}

impl TestEnd {
    /// What the test did, to follow the words "the test".
    pub fn describe(self) -> &'static str {
        match self {
            Self::NotRun => "did not run",
            Self::Passed => "passed",
            Self::Error => "got an error",
            Self::Assertion => "failed an assertion",
            Self::Failed => "failed",
            Self::Hung => "hung",
        }
    }

    pub fn is_failure(self) -> bool {
        matches!(self, Self::Error | Self::Assertion | Self::Failed)
    }
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct TestOutcome {
    pub end: TestEnd,
    /// The first line of its exception, or how its command has exited.
    pub message: String,
    /// Whether it failed only after a further call, or on other state than the result of the
    /// statement that the fault has hit, so that it may not know of the fault.
    pub went_on: bool,
    /// The line of its function whose call the fault has hit, if it failed and has said so.
    pub hit_line: Option<u32>,
    /// The last line of its function that it has reached before it failed, if it has said so.
    pub last_line: Option<u32>,
    /// Whether it passed after waiting for a held reply until that was released.
    pub has_awaited_reply: bool,
    /// Where its threads and tasks were when it hung, if it has said so.
    pub stack: Vec<String>,
}

impl TestOutcome {
    /// Such as `failed an assertion (assert 0 == 1)`.
    pub fn describe(&self) -> String {
        match self.message.is_empty() {
            true => self.end.describe().to_owned(),
            false => format!("{} ({})", self.end.describe(), self.message),
        }
    }

    /// Why missing effects are no proof of a loss although they rule out a pass.
    pub fn doubt_about_loss(&self) -> String {
        format!(
            "the test noticed it: it went on after the fault and then {}. If the application has \
             hidden the error, that is a lost write; otherwise let the test check what that call \
             returns, before it goes on",
            self.describe()
        )
    }
}

/// How the body did when it was repeated with the fixtures of its first run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum SameFixtures {
    Passed,
    /// It failed although a server answered it, so the data of its first run may be the cause.
    Undecided,
    /// It kept failing without reaching a server.
    Stuck,
}

/// What a listing has gained since the test began.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct NewEffects {
    /// Of distinct values.
    pub count: u64,
    /// The first value that occurs more than once, and how often.
    pub duplicate: Option<(String, usize)>,
    /// The count that has to be reached.
    #[serde(default)]
    pub expected: u64,
    /// Why a value that is not listed need not be lost.
    pub doubt: Option<String>,
    /// A hash of each distinct value, in the order of the listing.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub order: Vec<u64>,
}

#[derive(Debug, thiserror::Error)]
#[error("expected only values, but got JSON objects; set `pointer` in [effects]")]
pub struct NestedListing;

impl NewEffects {
    /// Compares the outputs of some nodes. A test chooses its own values, so they may be any text.
    pub fn between(before: &[&str], after: &[&str]) -> Result<Self, NestedListing> {
        let (before, mut new) = (count_values(before)?, Self::default());
        let mut by_position = BTreeMap::new();
        for (value, (count, position)) in count_values(after)? {
            let gained = count.saturating_sub(before.get(&value).map_or(0, |it| it.0));
            new.count += u64::from(gained > 0);
            by_position.extend((gained > 0).then(|| (position, FxBuildHasher.hash_one(&value))));
            if gained > 0 && count > 1 {
                new.duplicate.get_or_insert((value, count));
            }
        }
        new.order = by_position.into_values().collect();
        Ok(new)
    }

    pub fn is_short(&self) -> bool {
        self.count < self.expected
    }

    /// Its kind, and a sentence.
    pub fn violation(&self) -> Option<(&'static str, String)> {
        if let Some((value, count)) = &self.duplicate {
            return Some((
                "duplicated",
                format!("{} took effect {count} times", quoted(value, VALUE_CHARS_MAX)),
            ));
        }
        let Self { count, expected, .. } = self;
        let sentence = format!(
            "an effect was lost: the test was told of success, but the listing gained {count} \
             instead of the {expected} that it gains without the fault"
        );
        (self.is_short() && self.doubt.is_none()).then_some(("lost", sentence))
    }
}

/// How often each value occurs, and how many other values precede its first occurrence.
fn count_values(outputs: &[&str]) -> Result<BTreeMap<String, (usize, usize)>, NestedListing> {
    let mut counts = BTreeMap::new();
    for line in outputs.iter().flat_map(|it| it.trim_start_matches('\u{feff}').lines()) {
        let line = line.trim().trim_end_matches(',');
        let values = match (parse_line(line), serde_json::from_str::<Vec<Value>>(line)) {
            (Some(numbers), _) => numbers.iter().map(i64::to_string).collect(),
            (_, Ok(elements)) => elements.iter().map(Value::to_string).collect(),
            _ => vec![line.to_owned()],
        };
        for value in values {
            // The id or the time in an object would hide a duplicate.
            if value.trim_start_matches('[').starts_with('{') {
                return Err(NestedListing);
            }
            let position = counts.len();
            counts.entry(value.trim_matches('"').to_owned()).or_insert((0, position)).0 += 1;
        }
    }
    Ok(counts)
}

/// What the command has announced about the body of its test.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct TestBody {
    pub has_begun: bool,
    pub has_ended: bool,
    pub is_one_of_several: bool,
    /// Whether its fixtures remove its effects.
    pub is_tidy: bool,
    /// Whether it has passed again in the same process.
    pub has_repeated: bool,
    /// Whether it first failed there with the fixtures that outlive it.
    pub needed_new_fixtures: bool,
    /// The requests and distinct replies of the fixtures between its first two runs.
    pub fixture_messages: u64,
    /// Whether an exception without any fault keeps it from passing again in its process.
    pub is_broken_by_abort: bool,
    /// Whether a check has failed in a way that its fixtures could also explain.
    pub has_suspect_fixtures: bool,
    /// Nothing if that repetition was not tried.
    pub same_fixtures: Option<SameFixtures>,
    /// Whether it hung or ended its process in that repetition, which leaves later checks undone.
    pub has_lost_process: bool,
    /// Whether it passed again only in a new process, but recovered from the same fault there.
    pub may_be_flaky: bool,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct AttemptResult {
    pub body: TestBody,
    pub test: TestOutcome,
    /// How many writing calls the test has made; zero unless the service has accepted each.
    pub accepted_writes: u64,
    /// The ids of the call sites in the test's code that have sent a request in the baseline.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub calling_sites: BTreeSet<u32>,
    /// The servers that the baseline has contacted, and that are no roles.
    pub other_servers: BTreeSet<String>,
    /// Whether the fault met its call; nothing for the baseline, which has no fault.
    pub was_hit: Option<bool>,
    /// How long the command took the first time.
    pub command_ms: u64,
    /// Whether it failed or hung then.
    pub was_aborted: bool,
    /// Whether it hung after the fault had hit, although it has to recover.
    pub is_hang_forbidden: bool,
    /// Nothing if they are not listed. The error is that of the listing.
    pub effects: Option<Result<NewEffects, String>>,
    /// Nothing if the command was not run again.
    pub recovery: Option<Recovery>,
    /// For how long the command may be repeated.
    pub recover_within_ms: Option<u64>,
    /// Whether the invariants held after both runs of the baseline.
    pub is_repeatable: bool,
}

impl Record for AttemptResult {
    const NAME: &str = "exploration";
}

/// No judgement unless the run is such an attempt.
pub fn check(target: &str, history: &History) -> Vec<Judgement> {
    let Some((index, result)) = AttemptResult::all_in(history).last() else { return Vec::new() };
    let invalid = |sentence: String| {
        let time_ns = history.events()[index].time_ns;
        let op = record_evidence::<AttemptResult>(index, (time_ns, time_ns), sentence.clone());
        violation(vec![op], sentence)
    };
    let judgement = |checker: &str, claim: &str, verdict| {
        let (checker, claim) = (checker.to_owned(), format!("{target} {claim}"));
        Judgement::new(checker, claim, verdict, Vec::new())
    };
    let of_effects = result.effects.map(|effects| {
        let is_counted = effects.as_ref().is_ok_and(|it| it.expected > 0);
        let claim =
            if is_counted { "has the effects of its baseline" } else { "duplicates no effect" };
        let verdict = match effects {
            Ok(new) => match (new.violation(), &new.doubt) {
                (Some((_, sentence)), _) => invalid(sentence),
                // A baseline without effects would let every attempt pass.
                (None, Some(why))
                    if new.is_short() || new.count == 0 && result.was_hit.is_none() =>
                {
                    Verdict::unknown(
                        Reason::CommandFailed,
                        format!("an effect is missing, but {why}"),
                    )
                }
                (None, _) => Verdict::Valid,
            },
            Err(why) => Verdict::unknown(
                Reason::CommandFailed,
                format!("the effects could not be listed: {why}"),
            ),
        };
        judgement(effects::CHECKER, claim, verdict)
    });
    let recovery = result.recovery.or(result.is_hang_forbidden.then_some(Recovery::Passed));
    let of_recovery = recovery.filter(|_| result.was_hit.is_some()).map(|recovery| {
        let text = "the command did not pass again after the fault was healed";
        let verdict = match (recovery, result.recover_within_ms) {
            (Recovery::Passed, _) if result.is_hang_forbidden => {
                Verdict::unknown(Reason::NotRecovered, STILL_HUNG)
            }
            (Recovery::Passed, _) => Verdict::Valid,
            (Recovery::Stuck, Some(ms)) if result.was_hit == Some(true) => {
                invalid(format!("{text}, although it was repeated for {} s", ms / 1000))
            }
            _ => Verdict::unknown(Reason::NotRecovered, text),
        };
        judgement("recovery", "recovers after a fault", verdict)
    });
    of_effects.into_iter().chain(of_recovery).collect()
}

#[cfg(test)]
mod tests {
    use super::NewEffects;

    #[test]
    fn a_duplicate_is_a_value_that_has_gained_a_repetition() {
        for (before, after, expected) in [
            ("", "a-1\nb-2\n\n\n", None),
            ("warning\nwarning\n", "warning\nwarning\n7\n", None),
            ("7", "[7, 8, 7]", Some("7")),
            ("[]", "\u{feff}[\r\n \"a\",\r\n \"a\"\r\n]", Some("a")),
            ("", r#"["a,b", "c", "a,b"]"#, Some("a,b")),
        ] {
            let duplicate = NewEffects::between(&[before], &[after]).unwrap().duplicate;
            assert_eq!(duplicate.map(|it| it.0).as_deref(), expected, "{after}");
        }
        assert!(NewEffects::between(&[], &[r#"[{"id": 1, "order": 7}]"#]).is_err());
    }
}
