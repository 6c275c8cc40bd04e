//! Tells whether an invariant holds, is false, or could not be tested. Pure.

use super::steps::Step;
use regex::Regex;
use std::sync::LazyLock;
use targets_linux::cluster::CommandError;

/// Many clients exit with 1 whatever went wrong, so only the message tells.
static OPERATIONAL_ERROR: LazyLock<Regex> = LazyLock::new(|| {
    let pattern = r#"(?ix)
        (could\ ?n[o']t|can\ ?n?[o']t|unable\ to|failed\ to)\ (connect|resolve|translate)
        | connection\ (refused|reset|timed\ out|closed|error) | closed\ the\ connection
        | no\ route\ to\ host | network\ is\ unreachable | no\ such\ host | unknown\ (server\ )?host
        | name\ or\ service\ not\ known | failure\ in\ name\ resolution | deadline\ exceeded
        | \bE(CONNREFUSED|CONNRESET|NOTFOUND|TIMEDOUT)\b
        | authentication\ failed | (access|permission)\ denied | command\ not\ found
        | sh:\ .*:\ not\ found
        | (?m-i:^(ERR|WRONGTYPE|NOAUTH|LOADING|MOVED|CLUSTERDOWN)\ )
        | syntax\ ?error | SQL\ syntax | (relation|column|table|database)\ \S+\ does\ ?n[o']t\ exist
        | no\ such\ (table|column) | \b(Import|ModuleNotFound|Name|Timeout)Error\b
        | cannot\ find\ module"#;
    Regex::new(pattern).expect("the pattern is valid")
});

/// Whether a text has a common message of a connection, login or syntax error.
pub fn is_operational_error(text: &str) -> bool {
    OPERATIONAL_ERROR.is_match(text)
}

/// Whether a text has the message of a failed assertion of Python, Node.js, Java, Rust or C.
pub fn names_failed_assertion(text: &str) -> bool {
    static PATTERN: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new(r"\bAssertionError\b|\b[Aa]ssertion (`.*[`'] )?failed\b").expect("it is valid")
    });
    PATTERN.is_match(text)
}

/// Why an output does not satisfy `equals`, or `contains` although it has that text.
#[derive(Debug, thiserror::Error)]
pub(super) enum Mismatch {
    #[error("its output does not contain {0:?} as a whole word or number")]
    OtherValue(String),
    #[error(
        "its output has {0} only among other text; print only the number, \
         or add its label to `contains`"
    )]
    AmbiguousNumber(String),
    #[error("its output is not {0:?}")]
    Unequal(String),
    #[error("its output has {0:?} beside other text; print only the result")]
    BesideText(String),
}

impl Mismatch {
    pub(super) fn is_certain(&self) -> bool {
        matches!(self, Self::OtherValue(_))
    }
}

/// Why one attempt of a step did not succeed.
#[derive(Debug, thiserror::Error)]
pub(super) enum StepFailure {
    #[error(transparent)]
    Command(#[from] CommandError),
    #[error("status {0}")]
    Status(u16),
    #[error("its output does not contain {0:?}")]
    MissingText(String),
    #[error(transparent)]
    Mismatch(#[from] Mismatch),
    /// A request under `then` has failed.
    #[error("then `{request}`: {failure}")]
    Later { request: String, failure: Box<Self> },
    /// It could not be sent, or its values could not be saved.
    #[error("{0}")]
    Unusable(String),
}

impl StepFailure {
    pub(super) fn unusable(why: impl std::fmt::Display) -> Self {
        Self::Unusable(why.to_string())
    }
}

/// Only exit code 1 conventionally means "false". Others, such as 7 from `curl`, and status 500
/// also result from a check that could not be made.
pub(super) fn is_false_condition(step: &Step, failure: &StepFailure, output: &str) -> bool {
    let is_false = match failure {
        StepFailure::Later { failure, .. } => return is_false_condition(step, failure, output),
        StepFailure::MissingText(_) | StepFailure::Mismatch(Mismatch::Unequal(_)) => true,
        StepFailure::Command(CommandError::Code(1))
        | StepFailure::Status(409 | 412 | 417 | 422) => {
            step.contains.is_none() && step.equals.is_none()
        }
        _ => false,
    };
    // Python exits with 1 after any exception.
    let has_crashed =
        output.contains("Traceback (most recent") && !output.contains("AssertionError");
    is_false && !has_crashed && !OPERATIONAL_ERROR.is_match(output)
}

/// Neither `valid` in `invalid`, nor `0` in `0.50` or in a warning, may satisfy an invariant.
pub(super) fn accidental_match(wanted: &str, output: &str) -> Option<Mismatch> {
    let is_whole = |(at, _)| {
        !continues(&output[..at], wanted) && !continues(wanted, &output[at + wanted.len()..])
    };
    let has_whole = output.match_indices(wanted).any(is_whole);
    let numbers = Vec::from_iter(output.lines().filter_map(decimal));
    match decimal(wanted) {
        Some(number) if numbers.contains(&number) => None,
        Some(_) if numbers.is_empty() && has_whole => {
            Some(Mismatch::AmbiguousNumber(wanted.to_owned()))
        }
        None if has_whole => None,
        _ => Some(Mismatch::OtherValue(wanted.to_owned())),
    }
}

/// A query may return several rows, and each has to be the wanted one.
pub(super) fn inequality(wanted: &str, output: &str) -> Option<Mismatch> {
    let lines = |text| Vec::from_iter(str::lines(text).map(str::trim).filter(|it| !it.is_empty()));
    let (expected, lines) = (lines(wanted), lines(output));
    let is_wanted = |line: &&str| {
        *line == wanted.trim() || decimal(line).is_some_and(|it| Some(it) == decimal(wanted))
    };
    let (equal, others): (Vec<&str>, Vec<&str>) = lines.iter().copied().partition(is_wanted);
    // Standard error is a part of the output, and a warning is longer than a result.
    let words = |text: &str| text.split_whitespace().count();
    let may_be_warnings = others.iter().all(|line| words(line) > words(wanted));
    match equal.is_empty() {
        _ if lines == expected => None,
        false if others.is_empty() => None,
        false if may_be_warnings => Some(Mismatch::BesideText(wanted.to_owned())),
        _ => Some(Mismatch::Unequal(wanted.to_owned())),
    }
}

/// A number without trailing zeroes. Floats would confuse large integers.
fn decimal(text: &str) -> Option<&str> {
    let text = Some(text.trim()).filter(|it| it.parse().is_ok_and(f64::is_finite))?;
    Some(if text.contains('.') { text.trim_end_matches('0').trim_end_matches('.') } else { text })
}

/// Whether one word or number spans the end of `left` and the beginning of `right`.
fn continues(left: &str, right: &str) -> bool {
    let is_word = |it: char| it.is_alphanumeric() || it == '_';
    let has_fraction = right
        .strip_prefix('.')
        .is_some_and(|it| it.trim_start_matches('0').starts_with(char::is_numeric));
    left.ends_with(is_word) && right.starts_with(is_word)
        || left.ends_with(char::is_numeric) && has_fraction
        || left.ends_with(['.', '-']) && right.starts_with(char::is_numeric)
}

#[cfg(test)]
mod tests {
    use super::{Step, accidental_match, is_false_condition};

    #[test]
    fn a_part_of_another_value_is_no_match() {
        for (wanted, output, is_violation) in [
            ("0", " sum\n-----\n 0.00\n(1 row)\n", None),
            ("ok", r#"{"status":"ok"}"#, None),
            ("sum=0", "sum=0.00.", None),
            ("0", "0.50\n", Some(true)),
            ("5", "-5", Some(true)),
            ("sum=0", "sum=0.05", Some(true)),
            ("ok", "not_ok", Some(true)),
            ("0", "warning: 0 indexes\n7\n", Some(true)),
            ("0", "lost=0 duplicated=3", Some(false)),
        ] {
            assert_eq!(
                accidental_match(wanted, output).map(|it| it.is_certain()),
                is_violation,
                "{output}"
            );
        }
    }

    #[test]
    fn every_row_has_to_equal_the_wanted_text() {
        let step = Step { equals: Some(String::new()), ..Step::default() };
        for (wanted, output, is_violation) in [
            ("true", "true\r\n true\n\n", None),
            ("0", "0.00", None),
            ("", "\n", None),
            ("a\nb", "a\nb\n", None),
            ("true", "true\nfalse\n", Some(true)),
            ("true", "", Some(true)),
            ("", "order 7", Some(true)),
            ("true", "warning: old client\ntrue", Some(false)),
        ] {
            let mismatch = super::inequality(wanted, output).map(super::StepFailure::from);
            let actual = mismatch.map(|why| is_false_condition(&step, &why, output));
            assert_eq!(actual, is_violation, "{wanted:?} {output:?}");
        }
    }

    #[test]
    fn a_client_that_cannot_do_its_job_proves_nothing() {
        for (output, is_false) in [
            ("Could not connect to Redis at db:1: Connection refused", false),
            ("ERROR 2002 (HY000): Can't connect to server on 'db' (115)", false),
            ("ERROR:  relation \"ledger\" does not exist", false),
            ("ModuleNotFoundError: No module named 'psycopg2'", false),
            ("ERR unknown command 'lenn'", false),
            ("AssertionError: order 7 does not exist", true),
            ("Traceback (most recent call last):\nKeyError: 'HOST'", false),
            ("", true),
        ] {
            assert_eq!(
                is_false_condition(&Step::default(), &super::CommandError::Code(1).into(), output),
                is_false,
                "{output}"
            );
        }
    }
}
