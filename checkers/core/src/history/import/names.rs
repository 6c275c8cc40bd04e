//! Numbers for processes that have names.
//!
//! ```text
//!   "wörker-1" "wörker-2"    -> 0 1
//!   7 3 "seven" 9            -> 7 3 8 9      numbers before the first name stay what they are
//! ```

use crate::history::Process;
use crate::history::quote::quote;
use rustc_hash::FxHashMap;
use std::fmt::Write as _;

/// So many names are said; a file may have thousands.
const SAID_MAX: usize = 4;

/// Which process is which.
#[derive(Debug, Default)]
pub(super) struct Names {
    /// Above all numbers that came before the first name.
    below: u32,
    /// Processes beyond those.
    made: u32,
    /// Processes aside of the others are counted down from the greatest number.
    aside: u32,
    named: FxHashMap<Box<str>, u32>,
    said: String,
}

impl Names {
    /// The process of this number; nothing if there are too many.
    pub(super) fn number(&mut self, number: u32) -> Option<Process> {
        if self.made == 0 && number <= self.top() {
            self.below = self.below.max(number.checked_add(1)?);
        } else if number >= self.below {
            return self.name(itoa::Buffer::new().format(number));
        }
        client(number)
    }

    /// The process of this name; nothing if there are too many.
    pub(super) fn name(&mut self, name: &str) -> Option<Process> {
        if let Some(&number) = self.named.get(name) {
            return client(number);
        }
        let process = self.fresh()?;
        let number = process.number()?;
        if self.named.len() < SAID_MAX {
            let comma = if self.said.is_empty() { "" } else { ", " };
            let _ = write!(self.said, "{comma}{number} is {}", quote(name));
        } else if self.named.len() == SAID_MAX {
            self.said.push_str(", ...");
        }
        self.named.insert(name.into(), number);
        Some(process)
    }

    /// A process that the file does not have; nothing if there are too many.
    pub(super) fn fresh(&mut self) -> Option<Process> {
        let number = self.below.checked_add(self.made).filter(|&number| number <= self.top())?;
        self.made += 1;
        client(number)
    }

    /// The same, with a number that is far from those of the file.
    pub(super) fn aside(&mut self) -> Option<Process> {
        let number = Some(self.top()).filter(|&number| number >= self.below + self.made)?;
        self.aside += 1;
        client(number)
    }

    /// The greatest number that is not taken.
    fn top(&self) -> u32 {
        i32::MAX.unsigned_abs() - self.aside
    }

    /// Which number the first names have; empty if there are none.
    pub(super) fn said(&self) -> &str {
        &self.said
    }
}

fn client(number: u32) -> Option<Process> {
    i32::try_from(number).ok().map(|_| Process::client(number))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_and_numbers_never_meet() {
        let mut names = Names::default();
        let of = |name: &str| match name.parse() {
            Ok(number) => names.number(number),
            Err(_) => names.name(name),
        };
        let processes = ["7", "3", "seven", "9", "8", "3", "seven", "9"].map(of);
        let numbers = processes.map(|process| process.and_then(Process::number).unwrap());
        assert_eq!(numbers, [7, 3, 8, 9, 10, 3, 8, 9]);
        assert_eq!(names.said(), "8 is seven, 9 is 9, 10 is 8");
    }

    #[test]
    fn there_are_no_more_processes_than_numbers() {
        let mut names = Names::default();
        assert_eq!(names.number((1 << 31) - 1).and_then(Process::number), Some((1 << 31) - 1));
        assert_eq!((names.name("one more"), names.aside()), (None, None));
        let mut names = Names::default();
        assert_eq!(names.number(1 << 31).and_then(Process::number), Some(0));
        let aside = names.aside().and_then(Process::number).unwrap();
        assert_ne!(names.number(aside).and_then(Process::number), Some(aside));
    }
}
