//! What is made of templates: the page, and the list of tests for CI servers.

use super::grid::Grid;
use super::trend::Trend;
use super::{Outcome, SuiteFacts, TestDetails, TestFacts};
use crate::ReportError;
use crate::StatementKind;
use crate::tested::{TestedNode, origin_label};
use crate::text::without_controls;
use askama::Template;

/// The file `index.css`. Servers that show artefacts may forbid styles inside pages.
pub const STYLE: &str =
    concat!(include_str!("../../assets/suite.css"), include_str!("../../assets/shared.css"));

const FILTER_SCRIPT: &str = include_str!("../../assets/filter.js");

#[derive(Template)]
#[template(path = "suite.html")]
struct Page<'a> {
    suite: &'a SuiteFacts,
    rows: Vec<Row<'a>>,
    nodes: Vec<TestedNode>,
    /// The number of results that are kept from earlier suites.
    kept: usize,
    trend: Option<Trend>,
    grid: Option<Grid>,
}

struct Row<'a> {
    test: &'a TestFacts,
    details: &'a TestDetails,
    link: Option<String>,
    /// Each with its code.
    warnings: Vec<String>,
    accepted_warnings: Vec<String>,
    not_tested: Vec<String>,
    notes: Vec<String>,
    /// How the test ended before this result, oldest first.
    earlier: Vec<(&'a str, Outcome)>,
}

impl<'a> Page<'a> {
    fn new(suite: &'a SuiteFacts) -> Self {
        let outcomes = Vec::from_iter(suite.new_results().map(|test| test.outcome));
        let tested = suite.tests.iter().flat_map(|it| &it.details.tested);
        Self {
            suite,
            rows: suite.worst_first().into_iter().map(|test| Row::new(suite, test)).collect(),
            nodes: tested.flat_map(|it| it.nodes.clone()).collect(),
            kept: suite.tests.len() - outcomes.len(),
            trend: Trend::of(suite, outcomes),
            grid: Grid::of(suite),
        }
    }

    fn origin(&self) -> impl Iterator<Item = (&str, &String)> {
        let facts = self.suite.origin.iter();
        facts.filter_map(|(name, text)| Some((origin_label(name, &self.nodes)?, text)))
    }
}

impl<'a> Row<'a> {
    fn new(suite: &'a SuiteFacts, test: &'a TestFacts) -> Self {
        let details = &test.details;
        let suites = suite.earlier.iter();
        let mut earlier = Vec::from_iter(
            suites.filter_map(|it| Some((it.started_at.as_str(), *it.tests.get(&test.name)?))),
        );
        // The last of them is the kept result itself.
        earlier.pop_if(|_| details.is_kept);
        let [_, accepted_warnings, not_tested, notes] =
            StatementKind::ALL.map(|it| test.warnings.texts(it));
        let warnings = test.warnings.unaccepted();
        let link =
            test.report.clone().or_else(|| test.error_log()).filter(|_| !details.lacks_files);
        Self { test, details, link, warnings, accepted_warnings, not_tested, notes, earlier }
    }

    /// Findings explain a verdict, but neither an error nor a failure by `--deny-warnings`.
    fn needs_explanation(&self) -> bool {
        let has_passed = self.test.outcome == Outcome::Passed;
        match self.details.findings.is_empty() {
            true => !has_passed || self.test.detail().is_some(),
            false => !has_passed && self.test.mismatch().is_none(),
        }
    }

    fn finding_class(&self) -> &'static str {
        match self.test.outcome {
            Outcome::Failed | Outcome::Error => "detail finding",
            _ => "detail finding expected",
        }
    }
}

#[derive(Template)]
#[template(path = "junit.xml")]
struct Junit<'a> {
    suite: &'a SuiteFacts,
}

impl SuiteFacts {
    /// The page `index.html`.
    ///
    /// # Errors
    /// When a template fails: a mistake in this crate.
    pub fn index(&self) -> Result<String, ReportError> {
        Ok(without_controls(&Page::new(self).render()?))
    }

    /// The file `junit.xml`.
    ///
    /// # Errors
    /// As [`Self::index`].
    pub fn junit(&self) -> Result<String, ReportError> {
        Ok(without_controls(&Junit { suite: self }.render()?))
    }
}

#[cfg(test)]
mod tests {
    use super::super::tests::suite;
    use super::super::{Outcome, SuiteFacts};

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
        let text = all.junit().unwrap();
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
