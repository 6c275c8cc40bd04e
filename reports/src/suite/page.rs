//! What is made of templates: the page, and the list of tests for CI servers.

use super::trend::Trend;
use super::{Outcome, SuiteFacts, SuiteResults, TestFacts};
use crate::ReportError;
use crate::text::without_controls;
use askama::Template;

/// The file `index.css`. Servers that show artefacts may forbid styles inside pages.
pub const STYLE: &str = include_str!("../../assets/suite.css");

#[derive(Template)]
#[template(path = "suite.html")]
struct Page<'a> {
    results: &'a SuiteResults,
    suite: &'a SuiteFacts,
    tests: Vec<&'a TestFacts>,
    trend: Option<Trend>,
}

impl Page<'_> {
    /// How this test ended before, oldest first; nothing for a suite that did not have it.
    fn before(&self, test: &TestFacts) -> Vec<Option<Outcome>> {
        self.suite.earlier.iter().map(|earlier| earlier.tests.get(&test.name).copied()).collect()
    }
}

#[derive(Template)]
#[template(path = "junit.xml")]
struct Junit<'a> {
    results: &'a SuiteResults,
    suite: &'a SuiteFacts,
}

impl SuiteResults {
    /// The page `index.html`.
    ///
    /// # Errors
    /// When a template fails: a mistake in this crate.
    pub fn index(&self) -> Result<String, ReportError> {
        let suite = &self.facts;
        let page =
            Page { results: self, suite, tests: suite.worst_first(), trend: Trend::of(suite) };
        Ok(without_controls(&page.render()?))
    }

    /// The file `junit.xml`.
    ///
    /// # Errors
    /// As [`Self::index`].
    pub fn junit(&self) -> Result<String, ReportError> {
        Ok(without_controls(&Junit { results: self, suite: &self.facts }.render()?))
    }
}

/// [`SuiteResults::index`] of a suite without warnings.
///
/// # Errors
/// When a template fails: a mistake in this crate.
pub fn index(suite: &SuiteFacts) -> Result<String, ReportError> {
    SuiteResults::from(suite.clone()).index()
}

/// [`SuiteResults::junit`] of a suite without warnings.
///
/// # Errors
/// As [`index`].
pub fn junit(suite: &SuiteFacts) -> Result<String, ReportError> {
    SuiteResults::from(suite.clone()).junit()
}

#[cfg(test)]
mod tests {
    use super::super::tests::suite;
    use super::super::{Outcome, SuiteFacts};
    use super::junit;

    /// What the schema of Jenkins (`junit-10.xsd` of its xUnit plugin) lets an element have.
    const ALLOWED: [(&str, &[&str]); 7] = [
        ("testsuites", &["name", "time", "tests", "failures", "errors"]),
        (
            "testsuite",
            &["name", "tests", "failures", "errors", "skipped", "time", "timestamp", "hostname"],
        ),
        ("testcase", &["name", "time", "classname", "group"]),
        ("failure", &["type", "message"]),
        ("error", &["type", "message"]),
        ("skipped", &["type", "message"]),
        ("system-out", &[]),
    ];

    #[test]
    fn jenkins_knows_every_element_and_attribute() {
        let mut all = suite("first", Outcome::Passed);
        for outcome in Outcome::ALL {
            let SuiteFacts { mut tests, .. } = suite("a \"b\" <c> = d", outcome);
            tests[1].retried.push("no <answer> = none".to_owned());
            all.tests.extend(tests);
        }
        let text = junit(&all).unwrap();
        let mut seen = 0;
        for tag in text.split('<').skip(2).filter(|tag| !tag.starts_with('/')) {
            let tag = tag.split('>').next().unwrap();
            let (name, attributes) = tag.split_once(' ').unwrap_or((tag, ""));
            let known = ALLOWED.iter().find(|(known, _)| *known == name).expect(name).1;
            // Every second part between quotes is a value, and no value has a quote in it.
            for attribute in attributes.split('"').step_by(2) {
                let attribute = attribute.trim_matches([' ', '=', '/']);
                assert!(attribute.is_empty() || known.contains(&attribute), "{name} {attribute}");
                seen += 1;
            }
        }
        assert!(seen > 50, "{text}");
        // More decimals are refused, and with them the whole file.
        assert!(text.contains("time=\"36.186\"") && text.contains("time=\"1.250\""), "{text}");
    }
}
