//! Which offsets were covered by polls that choose where they begin. Such a poll says nothing
//! about the records before its start.

use super::read::Span;

pub(super) struct Coverage {
    /// By key, in order of their starts; each reaches further than those before it.
    spans: Vec<Vec<Span>>,
    has_starts: Vec<bool>,
}

fn reach(span: &Span) -> i64 {
    span.last.unwrap_or(i64::MAX)
}

impl Coverage {
    /// `sends_ended` has, by key, the event after which an empty poll shows the end of the log.
    pub(super) fn new(polls: &[Span], sends_ended: &[usize]) -> Self {
        let mut spans = vec![Vec::new(); sends_ended.len()];
        let mut has_starts = vec![false; sends_ended.len()];
        for poll in polls {
            let key = poll.key as usize;
            has_starts[key] = true;
            if poll.last.is_some() || sends_ended[key] < poll.op.invoke_index() {
                spans[key].push(*poll);
            }
        }
        for of_key in &mut spans {
            of_key.sort_by_key(|span| span.from);
            of_key.dedup_by(|later, earlier| reach(later) <= reach(earlier));
        }
        Self { spans, has_starts }
    }

    /// Whether the polls of this key say where they began.
    pub(super) fn applies_to(&self, key: u32) -> bool {
        self.has_starts[key as usize]
    }

    /// A poll that should have returned the record at this offset.
    pub(super) fn covering(&self, key: u32, offset: i64) -> Option<&Span> {
        let spans = &self.spans[key as usize];
        spans
            .get(spans.partition_point(|span| reach(span) < offset))
            .filter(|span| span.from <= offset)
    }
}
