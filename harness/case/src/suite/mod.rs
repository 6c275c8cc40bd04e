//! A suite of tests as a file: which runs there are, and what is expected of them. Pure.
//!
//! ```toml
//! [defaults]                 # of every test below
//! time = "30s"
//!
//! [profile.nightly]          # with --profile nightly
//! time = "10m"
//!
//! [[test]]
//! name = "raft keeps what it acknowledged"
//! target = "raft"
//! faults = ["kill-all", "partition"]
//! seeds = [1, 2]             # one run each
//! matrix.on = ["sim", "local"]
//! ```
//!
//! A key that is none of the suite's own is a flag of `tribunal run`, so that whatever a run can be
//! told, a suite can, too. Every test becomes one command line for each combination of its values.

mod draft;
pub mod filter;
mod keys;
mod mistake;
mod schema;

pub use mistake::BadSuite;
pub use schema::schema;

use draft::{Draft, Item, Source};
use harness_config::terminal::suggest;
use keys::Keys;
use std::collections::BTreeSet;
use toml::de::{DeTable, DeValue};

/// More runs than this are a mistake in a matrix.
const RUNS_MAX: usize = 10_000;

/// One run of a suite.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Test {
    /// Its place in the file, from one.
    pub number: usize,
    /// Its name, with the values that tell it from its like.
    pub name: String,
    /// The words behind `tribunal run`.
    pub words: Vec<String>,
    /// The verdict that it should have.
    pub expect: String,
    /// Whether the suite is green all the same if it has another.
    pub may_fail: bool,
}

/// The tests of a suite, in the order of the file.
///
/// # Errors
/// At the first thing that means nothing.
pub fn read(text: &str) -> Result<Vec<Test>, BadSuite> {
    read_profile(text, None)
}

/// The tests of a suite with the values that the file has for a profile.
///
/// # Errors
/// As [`read`], and if the file does not know the profile.
pub fn read_profile(text: &str, profile: Option<&str>) -> Result<Vec<Test>, BadSuite> {
    let source = Source { text, keys: Keys::new() };
    let document = DeTable::parse(text).map_err(|error| {
        let place = error.span().unwrap_or_default();
        source.bad(place, format!("invalid TOML: {}", error.message()))
    })?;
    let (mut defaults, mut profiles, mut tests) = (None, None, None);
    for (key, item) in document.get_ref() {
        match key.get_ref().as_ref() {
            "defaults" => defaults = Some(source.table(item)?),
            "profile" => profiles = Some(item),
            "test" => tests = Some(item),
            other => {
                let known = ["defaults", "profile", "test"];
                let problem = suggest::unknown("key", other, known, "docs/reference/suites.md");
                return Err(source.bad(key.span(), problem));
            }
        }
    }
    let Some(list) = tests else {
        return Err(source.bad(0..0, "expected at least one test: [[test]]"));
    };
    let DeValue::Array(list) = list.get_ref() else {
        return Err(source.bad(list.span(), "expected [[test]], with double brackets"));
    };
    let mut chosen = Chosen { profile, known: BTreeSet::new() };
    let common = chosen.table(&source, profiles)?;
    let mut runs: Vec<Test> = Vec::new();
    let mut names = BTreeSet::new();
    for item in list {
        let test = source.table(item)?;
        let own = chosen.table(&source, test.get("profile"))?;
        let mut draft = Draft::default();
        for table in defaults.into_iter().chain(common).chain([test]).chain(own) {
            draft.take(&source, table)?;
        }
        for mut run in draft.runs().map_err(|problem| source.bad(item.span(), problem))? {
            run.number = runs.len() + 1;
            if !names.insert(run.name.clone()) {
                let problem =
                    format!("two runs are named {:?}: give them distinct names", run.name);
                return Err(source.bad(item.span(), problem));
            }
            runs.push(run);
        }
        if runs.len() > RUNS_MAX {
            return Err(source.bad(item.span(), format!("expected at most {RUNS_MAX} runs")));
        }
    }
    chosen
        .is_known()
        .map_err(|problem| source.bad(profiles.map_or(0..0, toml::Spanned::span), problem))?;
    Ok(runs)
}

/// The profile that was asked for, and those that the file has.
struct Chosen<'a> {
    profile: Option<&'a str>,
    known: BTreeSet<String>,
}

impl Chosen<'_> {
    /// Of tables by the names of profiles the one that was asked for. The others are looked through
    /// as well: a mistake in them should not wait for the night.
    fn table<'b, 'c>(
        &mut self,
        source: &Source<'_>,
        profiles: Option<&'b Item<'c>>,
    ) -> Result<Option<&'b DeTable<'c>>, BadSuite> {
        let Some(profiles) = profiles else { return Ok(None) };
        let mut chosen = None;
        for (name, item) in source.table(profiles)? {
            let table = source.table(item)?;
            Draft::default().take(source, table)?;
            if self.profile == Some(name.get_ref()) {
                chosen = Some(table);
            }
            self.known.insert(name.get_ref().to_string());
        }
        Ok(chosen)
    }

    fn is_known(&self) -> Result<(), String> {
        match self.profile {
            Some(profile) if !self.known.contains(profile) => {
                let known = self.known.iter().map(String::as_str);
                Err(suggest::unknown("profile", profile, known, "[profile.NAME] in the file"))
            }
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{read, read_profile};

    fn lines(text: &str) -> Vec<String> {
        let line = |test: super::Test| format!("{} | {}", test.name, test.words.join(" "));
        read(text).unwrap().into_iter().map(line).collect()
    }

    #[test]
    fn a_test_is_a_command_line_and_goes_before_the_defaults() {
        let text = "[defaults]\ntime = \"30s\"\nnodes = 3\n[[test]]\nname = \"a\"\ntarget = \"raft\"\n\
                    nodes = 5\nfaults = [\"kill\", \"pause\"]\nset.reads = \"lease\"\nkeep-data = true\n";
        let [line] = &lines(text)[..] else { panic!("one test") };
        for word in
            ["a | raft ", "--time=30s", "--nodes=5", "--faults=kill,pause", "--set=reads=lease"]
        {
            assert!(line.contains(word), "{line}");
        }
        assert!(line.contains("--keep-data") && !line.contains("--nodes=3"), "{line}");
    }

    #[test]
    fn a_range_of_seeds_includes_both_ends() {
        let test = |seeds: &str| format!("[[test]]\nname = 'a'\ntarget = 'raft'\nseeds = {seeds}");
        assert_eq!(lines(&test("'3..5'")), lines(&test("[3, 4, 5]")));
        assert_eq!(lines(&test("[1, '3..4']")), lines(&test("[1, 3, 4]")));
        for wrong in ["'5..3'", "'1..'", "'0..18446744073709551615'"] {
            assert!(read(&test(wrong)).is_err(), "{wrong}");
        }
    }

    #[test]
    fn every_combination_of_a_matrix_and_of_seeds_is_a_run_with_a_name_of_its_own() {
        let text = "[[test]]\nname = \"a\"\ntarget = \"raft\"\nseeds = [1, 2]\n\
                    matrix.on = [\"sim\", \"local\"]\nmatrix.set = [{ reads = \"lease\" }, { reads = \"log\" }]\n";
        let lines = lines(text);
        assert_eq!(lines.len(), 8);
        assert_eq!(lines[0], "a [sim, lease, seed 1] | raft --on=sim --set=reads=lease --seed=1");
        let mut names: Vec<&str> =
            lines.iter().filter_map(|line| line.split(" | ").next()).collect();
        names.dedup();
        assert_eq!(names.len(), 8);
    }

    #[test]
    fn a_profile_goes_before_the_defaults_and_a_test_before_the_profile() {
        let text = "defaults = { time = \"9s\", nodes = 3 }\n[profile.nightly]\ntime = \"10m\"\n\
                    [[test]]\nname = \"a\"\ntarget = \"raft\"\n\
                    [[test]]\nname = \"b\"\ntarget = \"raft\"\ntime = \"1s\"\nprofile.nightly.nodes = 7\n";
        let times = |profile| -> Vec<String> {
            let tests = read_profile(text, profile).unwrap();
            tests.iter().map(|test| test.words[1..].join(" ")).collect()
        };
        assert_eq!(times(None), ["--nodes=3 --time=9s", "--nodes=3 --time=1s"]);
        assert_eq!(times(Some("nightly")), ["--nodes=3 --time=10m", "--time=1s --nodes=7"]);
        let said = read_profile(text, Some("nigthly")).unwrap_err().to_string();
        assert!(said.contains("did you mean \"nightly\"?"), "{said}");
    }

    #[test]
    fn a_single_value_of_a_test_takes_the_place_of_a_matrix_of_the_defaults() {
        let text = "[defaults]\nmatrix.on = [\"sim\", \"local\"]\n[[test]]\nname = \"a\"\ntarget = \"raft\"\n\
                    [[test]]\nname = \"b\"\ntarget = \"raft\"\non = \"sim\"\n";
        let names: Vec<String> = read(text).unwrap().into_iter().map(|test| test.name).collect();
        assert_eq!(names, ["a [sim]", "a [local]", "b"]);
    }

    #[test]
    fn what_means_nothing_is_shown_where_it_stands() {
        for (text, wanted) in [
            (
                "[[test]]\nname = \"a\"\ntarget = \"raft\"\nfalts = \"kill\"\n",
                "4:1: unknown key \"falts\"; did you mean \"faults\"?",
            ),
            (
                "[[test]]\nname = \"a\"\ntarget = \"raft\"\nexpect = \"green\"\n",
                "4:10: expected \"valid\", \"invalid\" or \"unknown\"",
            ),
            ("[[test]]\nname = \"a\"\n", "1:1: expected a system: target = \"raft\""),
            ("[[test]]\ntarget = \"raft\"\n", "1:1: expected a name"),
            ("[defaults]\n", "1:1: expected at least one test"),
            ("[[test]\n", "1:"),
            (
                "[[test]]\nname = \"a\"\ntarget = \"raft\"\nprofile.ci.tme = \"9s\"\n",
                "4:12: unknown key \"tme\"; did you mean \"time\"?",
            ),
            (
                "[[test]]\nname = \"a\"\ntarget = \"raft\"\nmatrix.on = []\n",
                "4:13: expected a list of values",
            ),
            (
                "[[test]]\nname = \"a\"\ntarget = \"raft\"\n[[test]]\nname = \"a\"\ntarget = \"paxos\"\n",
                "4:1: two runs are named \"a\"",
            ),
            ("[tests]\n", "1:2: unknown key \"tests\"; did you mean \"test\"?"),
            ("[test]\nname = \"a\"\n", "1:1: expected [[test]], with double brackets"),
        ] {
            let said = read(text).unwrap_err().to_string();
            assert!(said.starts_with(wanted), "{text}\n{said}");
        }
    }
}

#[cfg(test)]
mod error_tests;
