//! `tribunal suite`: the tests of a file, each a run of its own, and what a CI server reads of
//! them.
//!
//! ```text
//!   suite.toml --> tests --> executor           simulated ones on all cores, others one by one
//!                                  |
//!   DIR/runs/0001/...     <--------+            DIR/index.html, junit.xml, summary.md, results.json
//! ```

pub(super) mod artefacts;
mod attempt;
mod details;
mod github;
mod hunt;
mod hunt_progress;
mod journal;
mod selection;
mod verify;

use crate::cli::SuiteArgs;
use harness_case::CaseDraft;
use harness_case::suite::Test;
use harness_config::exit::{Ending, Failure};
use harness_config::terminal::activity::Activity;
use harness_config::terminal::colour::{Tone, paint};
use harness_config::terminal::output::tell;
use harness_config::terminal::screen::{harmless, harmless_sentence, say};
use harness_config::terminal::shell;
use harness_run::executor;
use harness_run::runner::interrupt::Interrupts;
use journal::Journal;
use reports::suite::{Outcome, TestFacts};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::mpsc::{Sender, channel};
use std::time::Instant;

/// Runs a suite and writes its artefacts.
pub(super) fn suite(args: &SuiteArgs) -> Result<Ending, Failure> {
    let deny_warnings = args.deny_warnings;
    let selection = selection::chosen(args).inspect_err(|_| {
        // A repetition continues the earlier results, so they are its own.
        if !args.rerun_failed
            && let Err(failure) = journal::withdraw_results(&args.out)
        {
            tell(&format!("tribunal: earlier results remain: {failure}"));
        }
    })?;
    let interrupts = Interrupts::for_command()?;
    let _lock = artefacts::lock(&args.out)?;
    let mut journal = Journal::begin(args, &selection, deny_warnings)?;
    let suite = Suite {
        args,
        deny_warnings,
        tests: &selection.tests,
        options: &selection.options,
        interrupts: &interrupts,
        gives_up: AtomicBool::new(false),
    };
    let deaf = github::Deaf::begin();
    let (sender, finished) = channel();
    std::thread::scope(|scope| {
        scope.spawn(move || suite.run(&sender));
        journal.record_all(&finished);
    });
    drop(deaf);
    let results = journal.finish()?;
    artefacts::announce(&args.out, &results);
    match artefacts::ending(&results) {
        Ok(Ending::Invalid) => Ok(Ending::Invalid),
        _ if interrupts.interrupted() => Ok(Ending::Interrupted),
        ending => ending,
    }
}

/// A suite while it runs.
struct Suite<'a> {
    args: &'a SuiteArgs,
    deny_warnings: bool,
    tests: &'a [Test],
    options: &'a BTreeMap<String, CaseDraft>,
    interrupts: &'a Interrupts,
    /// After a failure, where one is enough.
    gives_up: AtomicBool,
}

impl Suite<'_> {
    fn run(&self, finished: &Sender<TestFacts>) {
        // Those that can run side by side come first.
        let mut queues: BTreeMap<Reverse<usize>, Vec<usize>> = BTreeMap::new();
        for (at, test) in self.tests.iter().enumerate() {
            let environment = self.options[&test.name].environment();
            let threads = environment.map_or(1, |it| executor::parallelism(&it));
            queues.entry(Reverse(threads)).or_default().push(at);
        }
        for (Reverse(threads), queue) in queues {
            let next = AtomicUsize::new(0);
            let work = || {
                while let Some(at) = queue.get(next.fetch_add(1, Ordering::Relaxed))
                    && !self.ends()
                {
                    let test = self.run_test(&self.tests[*at]);
                    if self.args.fail_fast
                        && matches!(test.outcome, Outcome::Failed | Outcome::Error)
                    {
                        self.gives_up.store(true, Ordering::Relaxed);
                    }
                    finished.send(test).expect("the journal outlasts the tests");
                }
            };
            std::thread::scope(|scope| {
                for _ in 0..threads {
                    scope.spawn(work);
                }
            });
        }
    }

    fn ends(&self) -> bool {
        self.interrupts.interrupted() || self.gives_up.load(Ordering::Relaxed)
    }

    /// Holds the runs of one test, and says how it ended.
    fn run_test(&self, test: &Test) -> TestFacts {
        let began = Instant::now();
        let folder = format!("runs/{:04}", test.number);
        let store = self.args.out.join(&folder);
        let running = format!("running {}", harmless(&test.name));
        let activity = Activity::begin(harness_config::terminal::Progress::Auto, &running);
        let show_progress = |line: String| activity.update(format!("{running}: {line}"));
        let mut retried = Vec::new();
        let attempt = loop {
            let cancelled = || self.interrupts.interrupted();
            let attempt = hunt::attempt(test, &store, &cancelled, &show_progress)
                .or_else(|| verify::attempt(test, &store, &cancelled))
                .unwrap_or_else(|| attempt::attempt(&self.options[&test.name], &store, &cancelled));
            let is_expected = attempt.verdict == Some(test.expect.as_str());
            let left = retried.len() < self.args.retries as usize && !cancelled();
            if is_expected || !attempt.may_pass || !left {
                break attempt;
            }
            retried.push(attempt.why.unwrap_or_default());
        };
        let outcome = match attempt.verdict {
            _ if attempt.interrupted => Outcome::Skipped,
            Some(verdict) if verdict == test.expect => Outcome::Passed,
            Some(_) if test.may_fail => Outcome::Allowed,
            Some(_) => Outcome::Failed,
            None => Outcome::Error,
        };
        let facts = facts_of(test, outcome);
        let mut facts = TestFacts {
            verdict: attempt.verdict.map(str::to_owned),
            why: attempt.why,
            report: attempt.report.map(|report| format!("{folder}/{report}")),
            repeat_command: attempt.repeat_command.unwrap_or(facts.repeat_command),
            seconds: began.elapsed().as_secs_f64(),
            retried,
            reasons: attempt.reasons,
            warnings: attempt.warnings,
            ..facts
        };
        facts.why = facts.reason();
        if self.deny_warnings || self.options[&test.name].spec.deny_warnings {
            facts.deny_warnings();
        }
        facts
    }
}

/// One line a test, as test runners print them.
pub(super) fn print_result(test: &TestFacts) {
    let why = test.why.as_ref().filter(|_| test.outcome != Outcome::Passed);
    let why = why.map_or(String::new(), |why| {
        format!("\n         {}", harmless_sentence(&why.replace('\n', "; ")))
    });
    let attempt = test.attempt().map_or(String::new(), |attempt| format!(", {attempt}"));
    let name = harmless(&test.name);
    let tone = match test.outcome {
        Outcome::Passed => Tone::Good,
        Outcome::Failed => Tone::Bad,
        Outcome::Allowed | Outcome::Error | Outcome::Skipped => Tone::Odd,
    };
    let word = paint(tone, &format!("{:>8}", test.outcome.word()));
    say(&format!("{word} {:>7.1} s  {name}{attempt}{why}", test.seconds));
}

fn facts_of(test: &Test, outcome: Outcome) -> TestFacts {
    let words = test.words.iter().map(|word| shell::quoted(word));
    TestFacts {
        number: test.number,
        name: test.name.clone(),
        outcome,
        expected: test.expect.clone(),
        verdict: None,
        why: None,
        seconds: 0.0,
        retried: Vec::new(),
        repeat_command: format!("tribunal run {}", words.collect::<Vec<_>>().join(" ")),
        report: None,
        reasons: Vec::new(),
        warnings: Default::default(),
        details: Default::default(),
    }
}
