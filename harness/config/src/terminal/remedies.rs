//! What follows an unknown verdict: a remedy for each reason, and its place in the manual.

use checkers_core::reason::Reason;
use std::collections::BTreeSet;

const GUIDE: &str = "docs/guides/fix-unknown.md";
const REFERENCE: &str = "docs/reference/reasons.md";

/// Without a reason, it only names the guide.
pub fn describe(reasons: impl IntoIterator<Item = Reason>) -> String {
    let describe_one = |reason: Reason| {
        Some(format!("   remedy  {}\n   manual  {REFERENCE}#{}\n", reason.remedy()?, reason.code()))
    };
    let reasons = BTreeSet::from_iter(reasons.into_iter().map(Reason::reported));
    let text = String::from_iter(reasons.into_iter().filter_map(describe_one));
    if text.is_empty() { format!("   manual  {GUIDE}\n") } else { text }
}
