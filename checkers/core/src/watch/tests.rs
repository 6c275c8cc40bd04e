//! Each anomaly, beside the legal history that is closest to it.

use crate::history::notes::Phase;
use crate::reason::Reason;
use crate::test_history::Builder;
use crate::verdict::Verdict;

/// Steps are `F ARGUMENT RESULT` on one key, after a put of 1 at revision 2 and its event.
fn verdict(steps: &str, reads_are_current: bool) -> String {
    let mut builder = Builder::default();
    for step in ["put 1 2", "watch 2 [[2,1]]"].into_iter().chain(steps.split("; ")) {
        match Vec::from_iter(step.split(' '))[..] {
            ["final"] => builder.phase(Phase::FinalReads),
            ["at", ms] => builder.at_ms(ms.parse().unwrap()),
            [f, argument, "info"] => builder.time_out("n1", f, 0, argument),
            [f, argument, "fail"] => builder.fail("n1", f, 0, argument),
            [f, argument, result] => builder.ok("n1", f, 0, argument, result),
            [f, argument, result, "elsewhere"] => builder.ok("n1", f, 1, argument, result),
            _ => panic!("{step}"),
        }
    }
    let judgement = super::check("", &builder.history, reads_are_current);
    match &judgement.verdict {
        Verdict::Invalid { evidence } => evidence.sentence().split(':').next().unwrap(),
        _ if judgement.has_reason(Reason::WatchStalled) => "stalled",
        other => other.word(),
    }
    .to_owned()
}

#[test]
fn each_anomaly_is_named_and_its_legal_twin_passes() {
    for (before, legal, broken, kind) in [
        ("put 2 3; put 3 5", "watch 4 [[5,3]]", "watch 3 [[5,3]]", "missing event"),
        ("put 2 3; put 3 5", "watch 3 [[3,2],[5,3]]", "watch 3 [[5,3],[3,2]]", "watch went back"),
        ("put 2 3", "watch 3 [[3,2]]", "watch 3 [[3,2],[3,2]]", "watch went back"),
        ("put 2 3", "watch 2 [[2,1]]", "watch 3 [[2,1]]", "watch went back"),
        ("put 2 3", "watch 9 []", "watch 9 [[3,2]]", "event before the start"),
        ("put 2 info; put 3 fail", "watch 3 [[3,2]]", "watch 3 [[3,3]]", "unexpected event"),
        (
            "delete null info",
            "watch 3 [[3,null]]",
            "watch 3 [[3,null],[4,null]]",
            "unexpected event",
        ),
        ("put 2 3; put 3 info", "watch 4 [[4,3]]", "watch 3 [[3,3]]", "reused revision"),
        (
            "delete null 3; put 2 4; compact 3 3",
            "watch 3 fail",
            "watch 3 [[4,2]]",
            "event lost by a compaction",
        ),
        (
            "put 2 info; get null [3,2]; put 3 5",
            "watch 4 [[5,3]]",
            "watch 3 [[5,3]]",
            "missing event",
        ),
        ("put 2 3", "get null [7,2]", "get null [7,1]", "wrong value"),
        ("put 2 3", "get null [3,2]", "get null [2,1]", "stale read"),
        ("put 2 info; get null [3,2]", "get null [4,2]", "get null [2,1]", "stale read"),
        ("put 2 info; get null [3,2]", "get null [4,2]", "get null [4,1]", "wrong value"),
        ("put 2 3", "delete null info; delete null null", "delete null null", "wrong value"),
        (
            "put 2 3",
            "delete null 4; delete null null",
            "delete null null; delete null 4",
            "wrong value",
        ),
        ("put 2 5", "put 3 4 elsewhere", "put 3 4", "revision went back"),
        ("revision null 5", "put 3 6 elsewhere", "put 3 5 elsewhere", "revision went back"),
        (
            "grant 3 77; at 2000",
            "at 2800; keep-alive 77 0",
            "keep-alive 77 0",
            "lease expired early",
        ),
        (
            "grant 3 77",
            "at 2900; keep-alive 77 3; keep-alive 77 0",
            "at 2000; keep-alive 77 3; at 4000; keep-alive 77 0",
            "lease expired early",
        ),
        (
            "put 2 3; watch 3 []; watch 3 []; at 6000; watch 3 []",
            "watch 3 [[3,2]]",
            "watch 3 fail; watch 3 [[3,2]]",
            "stalled",
        ),
        ("final", "get null [2,1]", "watch 3 []", "unknown"),
        ("put 2 3; final; get null [3,2]", "watch 3 [[3,2]]", "watch 3 []", "unknown"),
        ("put 2 3; final; get null [3,2]; at 6000", "watch 3 [[3,2]]", "watch 3 []", "stalled"),
    ] {
        assert_eq!(verdict(&format!("{before}; {legal}"), true), "valid", "{before}; {legal}");
        assert_eq!(verdict(&format!("{before}; {broken}"), true), kind, "{before}; {broken}");
    }
}

#[test]
fn a_weaker_model_allows_stale_reads_but_no_wrong_ones() {
    assert_eq!(verdict("put 2 3; get null [2,1]", false), "valid");
    assert_eq!(verdict("put 2 3; get null [3,1]", false), "wrong value");
}

#[test]
fn a_result_of_the_wrong_shape_is_not_taken_for_an_empty_one() {
    for steps in ["watch 3 [[3.5,2]]", "watch 3 [[\"3\",2]]", "put 2 \"3\"", "get null 1"] {
        assert_eq!(verdict(steps, true), "unknown", "{steps}");
    }
}
