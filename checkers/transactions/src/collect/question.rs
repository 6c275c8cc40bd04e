//! Whether an answer is one to its question.
//!
//! ```text
//!   invoke  [["append",1,7],["r",1,null]]      what was asked
//!   ok      [["append",1,7],["r",1,[7]]]       the same, with what the reads found
//!   ok      [["r",1,[7]]]                      not the same: did the append take effect?
//! ```
//!
//! Nearly all answers are spelled as their questions are, but for the results of reads; so the
//! texts are compared first, and only where they differ otherwise are they taken apart.

use super::{Kind, micro};
use serde_json::Value as Json;

/// What is wrong with an answer, as the end of a sentence; nothing if it fits, or if the invocation
/// does not say what was asked.
pub(super) fn misfit(kind: Kind, question: &str, answer: &str) -> Option<String> {
    if kind == Kind::ClosedPredicate || question.is_empty() || alike(question, answer) {
        return None;
    }
    let [asked, answered] = [question, answer].map(|text| serde_json::from_str::<Json>(text).ok());
    let (asked, answered) = (asked?, answered?);
    // A word only says what kind of transaction follows.
    if steps(&asked).is_none() && !asked.is_string() {
        return Some(format!("invoked with {question:.80}, which has no micro-operations"));
    }
    let (asked, answered) = (steps(&asked)?, steps(&answered)?);
    let same = |(one, other): (&Json, &Json)| step(one) == step(other);
    if asked.is_empty() {
        return None;
    }
    let differs = asked.iter().zip(answered).position(|pair| !same(pair));
    let at = differs.or_else(|| {
        let shorter = asked.len().min(answered.len());
        (asked.len() != answered.len()).then_some(shorter)
    })?;
    let said = |steps: &[Json]| steps.get(at).map_or("nothing more".to_owned(), Json::to_string);
    Some(format!("invoked with {}, but completed with {}", said(asked), said(answered)))
}

/// Whether the texts are the same but for what was read.
fn alike(question: &str, answer: &str) -> bool {
    let [mut asked, mut answered] = [question, answer].map(|text| array(text).as_bytes());
    loop {
        let same = shared(asked, answered);
        (asked, answered) = (&asked[same..], &answered[same..]);
        if asked.is_empty() && answered.is_empty() {
            return true;
        }
        let Some(rest) = asked.strip_prefix(b"null") else { return false };
        asked = rest;
        // A list ends with its bracket, any other value before the one of its micro-operation.
        let Some(end) = answered.iter().position(|byte| *byte == b']') else { return false };
        answered = &answered[end + usize::from(answered[0] == b'[')..];
    }
}

/// The micro-operations of a value that may have timestamps beside them.
fn array(text: &str) -> &str {
    let beside = text.strip_prefix('{').and_then(|text| text.split_once("\"txn\":"));
    let array = beside.and_then(|(_, rest)| Some(&rest[..=rest.rfind(']')?]));
    array.unwrap_or(text)
}

/// How many bytes two texts begin with alike.
fn shared(one: &[u8], other: &[u8]) -> usize {
    let mut same = 0;
    for (one, other) in one.as_chunks::<8>().0.iter().zip(other.as_chunks::<8>().0) {
        let differ = u64::from_le_bytes(*one) ^ u64::from_le_bytes(*other);
        if differ != 0 {
            return same + differ.trailing_zeros() as usize / 8;
        }
        same += 8;
    }
    let rest = one[same..].iter().zip(&other[same..]);
    same + rest.take_while(|(one, other)| one == other).count()
}

fn steps(value: &Json) -> Option<&[Json]> {
    value.get("txn").unwrap_or(value).as_array().map(Vec::as_slice)
}

/// What has to be the same of a micro-operation: of a read not its result.
fn step(mop: &Json) -> (Option<&str>, Option<&Json>, Option<&Json>) {
    let name = mop.get(0).and_then(Json::as_str).map(micro);
    (name, mop.get(1), mop.get(2).filter(|_| name != Some("r")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_has_the_steps_of_its_question_and_the_results_of_its_reads() {
        let fits = |question, answer| misfit(Kind::ListAppend, question, answer).is_none();
        let question = r#"[["append",1,7],["r",1,null],["r","a]b",null]]"#;
        assert!(fits(question, r#"[["append",1,7],["r",1,[5,7]],["r","a]b",["]"]]]"#));
        assert!(fits(question, r#"[["append",1,7],["r",1,null],["r","a]b",[]]]"#));
        assert!(fits(
            question,
            r#"{"commit_ts":9,"txn":[["append",1,7],["r",1,[]],["r","a]b",[]]]}"#
        ));
        assert!(fits(r#"[["write",1,7],["read",1]]"#, r#"[["w",1,7],["r",1,7]]"#));
        assert!(fits("\"read\"", r#"[["r",1,7]]"#), "it does not say what was asked");
        let wrong = |answer| misfit(Kind::ListAppend, question, answer).expect(answer);
        assert_eq!(
            wrong(r#"[["r",1,[7]],["r","a]b",[]]]"#),
            r#"invoked with ["append",1,7], but completed with ["r",1,[7]]"#
        );
        assert_eq!(
            wrong(r#"[["append",1,7],["r",1,[7]]]"#),
            r#"invoked with ["r","a]b",null], but completed with nothing more"#
        );
        assert!(
            wrong(r#"[["append",1,8],["r",1,[7]],["r","a]b",[]]]"#).ends_with(r#"["append",1,8]"#)
        );
        assert!(
            wrong(r#"[["append",1,7],["r",2,[7]],["r","a]b",[]]]"#).ends_with(r#"["r",2,[7]]"#)
        );
        assert!(
            wrong(&question.replace("]]", "],[\"r\",1,[]]]"))
                .contains("nothing more, but completed")
        );
    }
}
