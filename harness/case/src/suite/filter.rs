//! Which tests are wanted: an expression over their names and flags. Pure.
//!
//! ```text
//!   either  = both { "|" both }
//!   both    = one { "&" one }
//!   one     = "!" one | "(" either ")" | text
//! ```
//!
//! A text is found in a test's name, `faults=kill` also in what the test says of that flag.

use super::Test;

/// More brackets inside each other than anybody reads.
const DEPTH_MAX: usize = 50;

/// What a test has to be to be wanted.
#[derive(Clone, Debug)]
pub struct Filter {
    /// As it was given: names may contain whatever else means something here.
    text: String,
    expression: Result<Expression, String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Expression {
    Text(String),
    Not(Box<Self>),
    Both(Box<Self>, Box<Self>),
    Either(Box<Self>, Box<Self>),
}

impl Filter {
    /// Reads an expression.
    pub fn new(text: &str) -> Self {
        let mut reader = Reader { text, rest: text, depth: 0 };
        let expression = reader.whole();
        Self { text: text.to_owned(), expression }
    }

    /// Whether the test is wanted.
    pub fn wants(&self, test: &Test) -> bool {
        let by_expression = |expression: &Expression| expression.holds(test);
        test.name.contains(&self.text) || self.expression.as_ref().is_ok_and(by_expression)
    }

    /// What is wrong with it, unless it is only a text to be found in names.
    pub fn mistake(&self) -> Option<&str> {
        self.expression.as_ref().err().map(String::as_str)
    }
}

impl Expression {
    fn holds(&self, test: &Test) -> bool {
        match self {
            Self::Text(text) => test.name.contains(text) || says(test, text),
            Self::Not(inner) => !inner.holds(test),
            Self::Both(one, other) => one.holds(test) && other.holds(test),
            Self::Either(one, other) => one.holds(test) || other.holds(test),
        }
    }
}

/// Whether `target=raft` or `faults=kill` is what the test says.
fn says(test: &Test, text: &str) -> bool {
    let Some((flag, part)) = text.split_once('=') else { return false };
    let of_flag = |word: &str| {
        let value = word.strip_prefix("--").and_then(|word| word.split_once('='));
        value.is_some_and(|(name, value)| name == flag && value.contains(part))
    };
    match flag {
        "target" => test.words.first().is_some_and(|target| target.contains(part)),
        _ => test.words.iter().any(|word| of_flag(word)),
    }
}

struct Reader<'a> {
    text: &'a str,
    rest: &'a str,
    depth: usize,
}

impl Reader<'_> {
    fn whole(&mut self) -> Result<Expression, String> {
        let expression = self.either()?;
        if self.rest.is_empty() { Ok(expression) } else { Err(self.expected("& or |")) }
    }

    fn either(&mut self) -> Result<Expression, String> {
        let mut all = self.both()?;
        while self.takes('|') {
            all = Expression::Either(Box::new(all), Box::new(self.both()?));
        }
        Ok(all)
    }

    fn both(&mut self) -> Result<Expression, String> {
        let mut all = self.one()?;
        while self.takes('&') {
            all = Expression::Both(Box::new(all), Box::new(self.one()?));
        }
        Ok(all)
    }

    fn one(&mut self) -> Result<Expression, String> {
        self.depth += 1;
        if self.depth > DEPTH_MAX {
            return Err(format!("parentheses and ! may be nested at most {DEPTH_MAX} deep"));
        }
        let one = if self.takes('!') {
            Expression::Not(Box::new(self.one()?))
        } else if self.takes('(') {
            let inner = self.either()?;
            if !self.takes(')') {
                return Err(self.expected(")"));
            }
            inner
        } else {
            // Brackets of a matrix stand in names, so only round ones mean something.
            let end = self.rest.find(['&', '|', '(', ')']).unwrap_or(self.rest.len());
            let text = self.rest[..end].trim();
            if text.is_empty() {
                return Err(self.expected("text to match"));
            }
            self.rest = &self.rest[end..];
            Expression::Text(text.to_owned())
        };
        self.depth -= 1;
        Ok(one)
    }

    fn takes(&mut self, sign: char) -> bool {
        self.rest = self.rest.trim_start();
        let Some(rest) = self.rest.strip_prefix(sign) else { return false };
        self.rest = rest;
        true
    }

    fn expected(&self, what: &str) -> String {
        let place = self.text[..self.text.len() - self.rest.len()].chars().count() + 1;
        format!("--filter {:?}: expected {what} at character {place}", self.text)
    }
}

#[cfg(test)]
mod tests {
    use super::{Filter, Test};

    fn test(name: &str) -> Test {
        let words = ["raft", "--faults=kill-all,pause", "--set=reads=lease"];
        Test { name: name.to_owned(), words: words.map(str::to_owned).to_vec(), ..Test::default() }
    }

    #[test]
    fn signs_bind_as_in_every_language() {
        let name = "raft survives kills [sim, seed 1]";
        for (filter, wanted) in [
            ("survives kills", true),
            ("[sim", true),
            ("paxos", false),
            ("raft & kill", true),
            ("raft & paxos", false),
            ("raft & paxos | sim", true),
            ("raft & (paxos | local)", false),
            ("!paxos & !(local | docker)", true),
            ("!raft", false),
            ("!!raft", true),
            ("faults=pause & target=raft", true),
            ("faults=partition | target=paxos", false),
            ("set=reads=lease", true),
        ] {
            assert_eq!(Filter::new(filter).wants(&test(name)), wanted, "{filter}");
        }
    }

    #[test]
    fn a_text_that_stands_in_a_name_is_found_whatever_its_signs() {
        for text in ["a & b", "(slow", "no!", "a | b"] {
            assert!(Filter::new(text).wants(&test(&format!("x {text} y"))), "{text}");
        }
    }

    #[test]
    fn a_mistake_is_named_with_its_place() {
        for (text, wanted) in [
            ("raft &", "expected text to match at character 7"),
            ("(raft", "expected ) at character 6"),
            ("raft)", "expected & or | at character 5"),
            ("", "expected text to match at character 1"),
        ] {
            let said = Filter::new(text).mistake().unwrap_or_default().to_owned();
            assert!(said.ends_with(wanted), "{text}: {said}");
        }
        assert!(Filter::new(&"(".repeat(100_000)).mistake().is_some());
    }
}
