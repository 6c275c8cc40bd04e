//! The two answers of a read that should have been equal, side by side.

use crate::text;
use checkers_core::history::History;
use checkers_core::views::{Side, Summary};
use std::collections::BTreeMap;

/// A longer answer is shown from a little before its first difference.
const LINES_MAX: usize = 60;
const LINES_BEFORE: usize = 12;
const LINE_CHARS_MAX: usize = 200;

#[derive(Debug)]
pub(crate) struct Answers {
    pub(crate) call: String,
    pub(crate) columns: [Column; 2],
}

#[derive(Debug)]
pub(crate) struct Column {
    pub(crate) heading: String,
    /// Each with whether the other answer lacks it there.
    pub(crate) lines: Vec<(String, bool)>,
}

impl Answers {
    pub(crate) fn of(history: &History) -> Option<Self> {
        let difference = Summary::of(history)?.into_difference()?;
        let texts = difference.sides.each_ref().map(|Side { answer, .. }| match answer {
            Ok(value) => format!("{value:#}"),
            Err(error) => format!("error: {error}"),
        });
        let lines = texts.each_ref().map(|text| Vec::from_iter(text.lines()));
        let equal = lines[0].iter().zip(&lines[1]).take_while(|(one, other)| one == other).count();
        let is_long = lines.iter().any(|it| it.len() > LINES_MAX);
        let skipped = if is_long { equal.saturating_sub(LINES_BEFORE) } else { 0 };
        let column = |side: usize| {
            let node = &difference.sides[side].node;
            let heading = difference.transition.as_ref().map_or(node.clone(), |transition| {
                format!("{node}, {} {}", ["before", "after"][side], transition.name())
            });
            let marked = mark(&lines[side], &lines[1 - side], equal).skip(skipped);
            let shown = marked
                .take(LINES_MAX)
                .map(|(line, differs)| (text::bounded(line, LINE_CHARS_MAX), differs));
            let gap = |is_cut: bool| is_cut.then(|| ("...".to_owned(), false));
            let rest = gap(lines[side].len() > skipped + LINES_MAX);
            Column {
                heading: text::bounded(&heading, LINE_CHARS_MAX),
                lines: gap(skipped > 0).into_iter().chain(shown).chain(rest).collect(),
            }
        };
        Some(Self { call: text::plain_long(&difference.call), columns: [column(0), column(1)] })
    }
}

/// Marks the first line that differs, and each later one for which the other answer has no match.
fn mark<'a>(
    own: &[&'a str],
    other: &[&'a str],
    equal: usize,
) -> impl Iterator<Item = (&'a str, bool)> {
    let mut unmatched = BTreeMap::<&str, usize>::new();
    for line in &other[equal..] {
        *unmatched.entry(line.trim_end_matches(',')).or_default() += 1;
    }
    own.iter().enumerate().map(move |(number, line)| {
        let count =
            unmatched.get_mut(line.trim_end_matches(',')).filter(|it| **it > 0 && number >= equal);
        let is_matched = count.map(|it| *it -= 1).is_some();
        (*line, number == equal || number > equal && !is_matched)
    })
}
