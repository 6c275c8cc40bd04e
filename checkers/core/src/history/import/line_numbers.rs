//! The line on which each event of a file begins. It takes no memory while each line is one event.

/// The lines of the events so far.
#[derive(Debug, Default)]
pub(super) struct LineNumbers {
    /// By the index of the event; empty while every line follows from the index.
    pub(super) listed: Vec<u32>,
    events: usize,
}

impl LineNumbers {
    /// So many further events stand on one line each, from this one on.
    pub(super) fn append(&mut self, line: usize, events: usize) {
        if self.listed.is_empty() {
            if events == 0 || line == self.events + 1 {
                self.events += events;
                return;
            }
            self.listed.extend(1..=self.events as u32);
        }
        self.listed.extend(line as u32..(line + events) as u32);
    }
}

#[cfg(test)]
mod tests {
    use super::LineNumbers;

    #[test]
    fn lines_are_listed_from_the_first_that_does_not_follow_from_its_index() {
        let mut lines = LineNumbers::default();
        lines.append(1, 2);
        lines.append(9, 0);
        lines.append(3, 1);
        assert!(lines.listed.is_empty());
        lines.append(5, 2);
        lines.append(6, 1);
        assert_eq!(lines.listed, [1, 2, 3, 5, 6, 6]);
    }
}
