//! How much this process prints. These are not settings of a case, so they are never stored.

use crate::terminal::Progress;
use std::sync::OnceLock;

pub const VERBOSE_VARIABLE: &str = "TRIBUNAL_VERBOSE";
pub const PROGRESS_VARIABLE: &str = "TRIBUNAL_PROGRESS";

static CHOSEN: OnceLock<Preferences> = OnceLock::new();

#[derive(Clone, Copy, Debug, Default)]
pub struct Preferences {
    pub is_verbose: bool,
    /// Replaces `--progress auto`, and applies to the commands that lack that flag.
    pub progress: Option<Progress>,
}

impl Preferences {
    /// Only the first choice of a process counts.
    pub fn choose(self) {
        CHOSEN.get_or_init(|| self);
    }
}

pub fn is_verbose() -> bool {
    CHOSEN.get().is_some_and(|chosen| chosen.is_verbose)
}

pub fn progress(requested: Progress) -> Progress {
    let preferred = CHOSEN.get().and_then(|chosen| chosen.progress);
    preferred.filter(|_| requested == Progress::Auto).unwrap_or(requested)
}
