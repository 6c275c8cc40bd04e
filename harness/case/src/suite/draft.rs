//! A test while it is read: what the defaults, the profile and the test say, one over the other,
//! and then every combination of its values.

use super::keys::{Key, Keys, Takes, VERDICTS};
use super::mistake::BadSuite;
use super::{RUNS_MAX, Test};
use harness_config::terminal::suggest;
use std::ops::Range;
use toml::Spanned;
use toml::de::{DeTable, DeValue};

pub(super) type Item<'a> = Spanned<DeValue<'a>>;

/// The text of a suite, for messages, and the keys that mean something in it.
#[derive(Debug)]
pub(super) struct Source<'a> {
    pub(super) text: &'a str,
    pub(super) keys: Keys,
}

impl Source<'_> {
    pub(super) fn bad(&self, place: Range<usize>, problem: impl Into<String>) -> BadSuite {
        BadSuite::at(self.text, place, &problem.into())
    }

    pub(super) fn table<'b, 'c>(&self, item: &'b Item<'c>) -> Result<&'b DeTable<'c>, BadSuite> {
        item.get_ref().as_table().ok_or_else(|| self.bad(item.span(), "expected a table"))
    }

    fn key(&self, name: &Spanned<std::borrow::Cow<'_, str>>) -> Result<&Key, BadSuite> {
        self.keys.find(name.get_ref()).ok_or_else(|| {
            let known = self.keys.all().iter().map(|key| key.name.as_str());
            let list = "tribunal run --help";
            self.bad(name.span(), suggest::unknown("key", name.get_ref(), known, list))
        })
    }

    fn scalar(&self, item: &Item<'_>) -> Result<String, BadSuite> {
        match item.get_ref() {
            DeValue::String(text) => Ok(text.to_string()),
            DeValue::Integer(number) => Ok(number.to_string()),
            DeValue::Float(number) => Ok(number.to_string()),
            DeValue::Boolean(is_set) => Ok(is_set.to_string()),
            _ => Err(self.bad(item.span(), "expected a string or a number")),
        }
    }

    /// Seeds, with ranges written out. Both ends belong to a range.
    fn seeds(&self, items: &[Item<'_>]) -> Result<Vec<String>, BadSuite> {
        let mut seeds = Vec::new();
        for item in items {
            let text = self.scalar(item)?;
            let Some((first, last)) = text.split_once("..") else {
                seeds.push(text);
                continue;
            };
            let range = first
                .parse::<u64>()
                .ok()
                .zip(last.parse().ok())
                .filter(|(first, last)| first <= last);
            let (first, last) =
                range.ok_or_else(|| self.bad(item.span(), "expected a range such as \"1..20\""))?;
            if last - first >= RUNS_MAX.saturating_sub(seeds.len()) as u64 {
                return Err(self.bad(item.span(), format!("expected at most {RUNS_MAX} runs")));
            }
            seeds.extend((first..=last).map(|seed| seed.to_string()));
        }
        Ok(seeds)
    }

    /// The words that a key and its value stand for on a command line.
    fn words(&self, key: &Key, item: &Item<'_>) -> Result<Vec<String>, BadSuite> {
        let (name, bad) = (&key.name, |problem: &str| self.bad(item.span(), problem));
        match (key.takes, item.get_ref()) {
            (Takes::System, DeValue::String(target)) => Ok(vec![target.to_string()]),
            (Takes::System, _) => Err(bad("expected the name of a system")),
            (Takes::Switch, DeValue::Boolean(is_set)) => {
                Ok(is_set.then(|| format!("--{name}")).into_iter().collect())
            }
            (Takes::Switch, _) => Err(bad("expected true or false")),
            // As options are given one by one: --set reads=lease.
            (Takes::Value, DeValue::Table(pairs)) => pairs
                .iter()
                .map(|(key, item)| Ok(format!("--{name}={}={}", key.get_ref(), self.scalar(item)?)))
                .collect(),
            (_, DeValue::Array(codes)) if name == "accept-warnings" && codes.is_empty() => {
                Ok(Vec::new())
            }
            (Takes::Value, DeValue::Array(items)) => {
                let items: Result<Vec<_>, _> = items.iter().map(|item| self.scalar(item)).collect();
                let separator = if name == "scenario" { "; " } else { "," };
                Ok(vec![format!("--{name}={}", items?.join(separator))])
            }
            (Takes::Value, _) => Ok(vec![format!("--{name}={}", self.scalar(item)?)]),
            _ => Err(bad("expected values for a flag or for target")),
        }
    }
}

/// A test before its values are combined.
#[derive(Debug, Default)]
pub(super) struct Draft {
    name: Option<String>,
    target: Vec<String>,
    expect: Option<String>,
    may_fail: bool,
    seeds: Vec<String>,
    /// By flag, the words that it adds.
    flags: Vec<(String, Vec<String>)>,
    /// By flag or `target`, the values of which each makes a run.
    matrix: Vec<(String, Vec<Vec<String>>)>,
}

impl Draft {
    /// Takes over what a table says: it goes before what earlier ones said.
    pub(super) fn take(
        &mut self,
        source: &Source<'_>,
        table: &DeTable<'_>,
    ) -> Result<(), BadSuite> {
        let (axes, plain): (Vec<_>, Vec<_>) =
            table.iter().partition(|(key, _)| key.get_ref() == "matrix");
        // A scenario takes the place of the faults of earlier tables.
        if table.iter().any(|(key, _)| key.get_ref() == "scenario") {
            self.flags.retain(|(flag, _)| flag != "faults");
            self.matrix.retain(|(axis, _)| axis != "faults");
        }
        // The values of a matrix go before a single one beside them.
        for (key, item) in plain.into_iter().chain(axes) {
            let key = source.key(key)?;
            self.matrix.retain(|(axis, _)| *axis != key.name);
            self.take_one(source, key, item)?;
        }
        Ok(())
    }

    fn take_one(
        &mut self,
        source: &Source<'_>,
        key: &Key,
        item: &Item<'_>,
    ) -> Result<(), BadSuite> {
        let bad = |problem: &str| source.bad(item.span(), problem);
        match (key.takes, item.get_ref()) {
            (Takes::Name, DeValue::String(name)) => self.name = Some(name.to_string()),
            (Takes::Name, _) => return Err(bad("expected a string")),
            (Takes::Verdict, DeValue::String(word)) if VERDICTS.contains(&word.as_ref()) => {
                self.expect = Some(word.to_string());
            }
            (Takes::Verdict, _) => {
                return Err(bad("expected \"valid\", \"invalid\" or \"unknown\""));
            }
            (Takes::Truth, DeValue::Boolean(may)) => self.may_fail = *may,
            (Takes::Truth, _) => return Err(bad("expected true or false")),
            (Takes::Seeds, DeValue::Array(seeds)) => self.seeds = source.seeds(seeds)?,
            (Takes::Seeds, DeValue::String(_)) => {
                self.seeds = source.seeds(std::slice::from_ref(item))?;
            }
            (Takes::Seeds, _) => {
                return Err(bad("expected a list of numbers, or a range such as \"1..20\""));
            }
            (Takes::Matrix, DeValue::Table(axes)) => {
                for (axis, item) in axes {
                    let values = item.get_ref().as_array().filter(|values| !values.is_empty());
                    let values = values.ok_or_else(|| {
                        let problem = "expected a list of values, one for each run";
                        source.bad(item.span(), problem)
                    })?;
                    let axis = source.key(axis)?;
                    let values = values.iter().map(|value| source.words(axis, value));
                    let values = values.collect::<Result<_, _>>()?;
                    self.matrix.retain(|(other, _)| *other != axis.name);
                    self.matrix.push((axis.name.clone(), values));
                }
            }
            (Takes::Matrix, _) => return Err(bad("expected a table of value lists")),
            // Whoever reads the file takes the profile that is asked for as a table of its own.
            (Takes::Profiles, DeValue::Table(_)) => {}
            (Takes::Profiles, _) => return Err(bad("expected a table for each profile name")),
            (Takes::System, _) => self.target = source.words(key, item)?,
            (Takes::Value | Takes::Switch, _) => {
                let words = source.words(key, item)?;
                self.flags.retain(|(flag, _)| *flag != key.name);
                self.flags.push((key.name.clone(), words));
            }
        }
        Ok(())
    }

    /// Every combination of the values.
    pub(super) fn runs(self) -> Result<Vec<Test>, String> {
        let Some(name) = self.name else {
            return Err("expected a name for the test: name = \"...\"".to_owned());
        };
        // Counted first: expanding a mistaken matrix would take the machine's memory.
        let sizes = self.matrix.iter().map(|(_, values)| values.len());
        if sizes.fold(self.seeds.len().max(1), usize::saturating_mul) > RUNS_MAX {
            return Err(format!("expected at most {RUNS_MAX} runs"));
        }
        let mut runs = vec![(Vec::new(), self.target, self.flags)];
        for (axis, values) in self.matrix {
            let mut more = Vec::with_capacity(runs.len() * values.len());
            for (told, target, flags) in &runs {
                for words in &values {
                    let (mut told, mut target, mut flags) =
                        (told.clone(), target.clone(), flags.clone());
                    let word = words.last().cloned().unwrap_or_else(|| format!("no {axis}"));
                    told.push(word.rsplit('=').next().unwrap_or_default().to_owned());
                    flags.retain(|(flag, _)| *flag != axis);
                    if axis == "target" {
                        target.clone_from(words);
                    } else {
                        flags.push((axis.clone(), words.clone()));
                    }
                    more.push((told, target, flags));
                }
            }
            runs = more;
        }
        let seeds: Vec<Option<String>> = if self.seeds.is_empty() {
            vec![None]
        } else {
            self.seeds.into_iter().map(Some).collect()
        };
        let (expect, several) =
            (self.expect.unwrap_or_else(|| "valid".to_owned()), seeds.len() > 1);
        let mut tests = Vec::new();
        for (told, target, flags) in runs {
            if target.is_empty() {
                return Err("expected a system: target = \"raft\"".to_owned());
            }
            for seed in &seeds {
                let mut told = told.clone();
                let mut words: Vec<String> = target
                    .iter()
                    .chain(flags.iter().flat_map(|(_, words)| words))
                    .cloned()
                    .collect();
                if let Some(seed) = seed {
                    words.push(format!("--seed={seed}"));
                    told.extend(several.then(|| format!("seed {seed}")));
                }
                let told =
                    if told.is_empty() { String::new() } else { format!(" [{}]", told.join(", ")) };
                tests.push(Test {
                    name: format!("{name}{told}"),
                    words,
                    expect: expect.clone(),
                    may_fail: self.may_fail,
                    ..Test::default()
                });
            }
        }
        Ok(tests)
    }
}

#[cfg(test)]
mod tests {
    /// Expanded, this would be a billion runs.
    #[test]
    fn the_number_of_runs_is_checked_before_they_are_made() {
        let list = |length: u32| format!("{:?}", (1..=length).collect::<Vec<_>>());
        let (seeds, axis) = (list(100_000), list(100));
        let text = format!(
            "[[test]]\nname = 'wide'\ntarget = 'raft'\nseeds = {seeds}\n\
             matrix.clients = {axis}\nmatrix.keys = {axis}"
        );
        assert_eq!(crate::suite::read(&text).unwrap_err().problem, "expected at most 10000 runs");
    }
}
