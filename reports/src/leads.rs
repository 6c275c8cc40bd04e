//! The likely cause of a violation, and the call stacks behind it.

use crate::text;
use askama::Template;
use checkers_core::value_path::stack::{CallStack, Frame};
use checkers_core::value_path::{Lead, ValuePaths};
use serde::{Deserialize, Serialize};

/// Stored leads may come from anywhere.
const LEADS_MAX: usize = 8;
const STACKS_MAX: usize = 12;
const FRAMES_MAX: usize = 32;

/// One row of a page's first screen.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct LeadRow {
    pub label: String,
    pub text: String,
}

impl From<Lead> for LeadRow {
    fn from(lead: Lead) -> Self {
        Self { label: lead.label.to_owned(), text: lead.text }
    }
}

#[derive(Template)]
#[template(path = "leads.html")]
pub(crate) struct LeadList {
    /// A heading, which is empty if it is that of the row before, and a text.
    rows: Vec<(&'static str, String)>,
}

impl askama::filters::HtmlSafe for LeadList {}

pub(crate) fn list(leads: &[LeadRow]) -> LeadList {
    let mut previous = "";
    let rows = leads.iter().take(LEADS_MAX).map(|lead| {
        let heading = match lead.label.as_str() {
            "source" => "In the code",
            "lead" => "Contrast",
            "changed" => "What changed",
            _ => "Likely cause",
        };
        let is_repeated = std::mem::replace(&mut previous, heading) == heading;
        (if is_repeated { "" } else { heading }, text::plain_long(&lead.text))
    });
    LeadList { rows: rows.collect() }
}

#[derive(Debug)]
pub(crate) struct StackView {
    pub(crate) operation: String,
    pub(crate) is_exact: bool,
    /// The function, its place, and whether it belongs to a standard library; or why there is none.
    pub(crate) frames: Result<Vec<(String, String, bool)>, String>,
    pub(crate) lacks_lines: bool,
}

impl StackView {
    /// Those of a check's path and of the contrast, the decisive ones first.
    pub(crate) fn all_of(paths: &ValuePaths, checker: &str) -> Vec<Self> {
        let path = paths.nearest_path(checker);
        let mut stacks = Vec::from_iter(path.iter().flat_map(|it| &it.decisive_stacks));
        let of_contrast = paths.contrast.iter().flat_map(|it| &it.stack);
        for stack in of_contrast.chain(path.iter().flat_map(|it| &it.other_stacks)).take(STACKS_MAX)
        {
            if stacks.iter().all(|it| it.frames != stack.frames) {
                stacks.push(stack);
            }
        }
        stacks.into_iter().take(STACKS_MAX).map(Self::of).collect()
    }

    fn of(stack: &CallStack) -> Self {
        let row = |frame: &Frame| {
            let place = frame.location.as_ref().map(|(file, line)| format!("{file}:{line}"));
            let place = place.as_ref().unwrap_or(&frame.module);
            (text::plain(&frame.name()), text::plain(place), frame.is_standard)
        };
        let has_line = |frame: &Frame| !frame.is_standard && frame.location.is_some();
        Self {
            operation: text::plain(&stack.operation),
            is_exact: stack.is_exact,
            frames: match &stack.frames {
                Ok(frames) => Ok(frames.iter().take(FRAMES_MAX).map(row).collect()),
                Err(why) => Err(text::plain(why)),
            },
            lacks_lines: stack.frames.as_ref().is_ok_and(|it| !it.iter().any(has_line)),
        }
    }
}
