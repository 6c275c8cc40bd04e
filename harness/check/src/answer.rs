//! What there is to say of one input of `tribunal check`: plain data, whoever judged it. Only
//! `print` turns it into text and JSON.

use checkers_core::history::History;
use checkers_core::history::import::Format;
use checkers_core::reason::Reason;
use checkers_core::verdict::Verdict;
use harness_run::verdict::judge::HistoryVerdict;

/// What there is to say of one input.
pub(super) struct Answer {
    /// The input, as the command line names it.
    pub(super) input: String,
    /// How the file was written; nothing for a stored run.
    pub(super) format: Option<Format>,
    /// What the file lacks, and how what it left open was understood.
    pub(super) notes: Vec<String>,
    /// The verdict, with what every checker said.
    pub(super) verdict: HistoryVerdict,
    /// An order of the operations that explains everything, if it was asked for.
    pub(super) linearization: Option<Vec<KeyOrder>>,
    /// What the verdict hangs on, for the end of the screen.
    pub(super) last_note: Option<String>,
    /// How many events were read, if the history was judged while it was read.
    pub(super) events_read: Option<usize>,
    /// The index of the event with which a violation became certain, if that is known.
    pub(super) certain_at: Option<usize>,
    /// False if the model is known to have used every argument and result.
    pub(super) may_lack_fields: bool,
    /// As the checkers saw it, if it was asked for.
    pub(super) history: Option<History>,
}

impl Answer {
    /// The verdict on a history that was read as a whole.
    pub(super) fn new(input: &str, notes: Vec<String>, verdict: HistoryVerdict) -> Self {
        let input = input.to_owned();
        Self {
            input,
            format: None,
            notes,
            verdict,
            linearization: None,
            last_note: None,
            events_read: None,
            certain_at: None,
            may_lack_fields: true,
            history: None,
        }
    }
}

/// Unknown if there is a doubt, and otherwise valid.
pub(super) fn doubt(reason: Reason, why: Option<impl Into<String>>) -> Verdict {
    why.map_or(Verdict::Valid, |why| Verdict::unknown(reason, why))
}

/// Unknown if reading the file took an assumption on which a pass would depend.
pub(super) fn doubt_of_reading(history: &History) -> Verdict {
    doubt(Reason::Undecided, history.assumptions.doubt())
}

/// The order of the operations on one key.
#[derive(serde::Serialize)]
pub(super) struct KeyOrder {
    /// The key, as JSON text; nothing for a history of a single object.
    pub(super) key: Option<String>,
    /// Indices of invocations.
    pub(super) invokes: Vec<usize>,
    /// The same with the operations' words, one line each.
    #[serde(skip)]
    pub(super) text: String,
}
