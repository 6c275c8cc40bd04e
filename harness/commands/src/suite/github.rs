//! GitHub's runner, which obeys lines of standard output that look like its commands.

use harness_config::terminal::inert;
use harness_config::terminal::output::say_verbatim;
use reports::suite::SuiteFacts;
use std::fs::File;
use std::io::Read;

/// Whether a runner of GitHub reads what is said.
fn listens() -> bool {
    std::env::var_os("GITHUB_ACTIONS").is_some_and(|it| it == "true")
}

/// Shows failures and warnings beside the change.
pub(super) fn annotate(results: &SuiteFacts) {
    if listens() {
        for line in results.annotations() {
            // Only the command at the start of the line is ours.
            let (marker, rest) = line.split_at(2);
            say_verbatim(&format!("{marker}{}", inert::without_commands(rest)));
        }
    }
}

/// Until this is dropped, the runner obeys nothing: sentences about a system on trial may quote it.
pub(super) struct Deaf(String);

impl Deaf {
    /// Nothing without a runner. The word that ends it must not be guessed.
    pub(super) fn begin() -> Option<Self> {
        if !listens() {
            return None;
        }
        let mut random = [0; 16];
        File::open("/dev/urandom").and_then(|mut file| file.read_exact(&mut random)).ok()?;
        let word: String = random.iter().map(|byte| format!("{byte:02x}")).collect();
        say_verbatim(&format!("::stop-commands::{word}"));
        Some(Self(word))
    }
}

impl Drop for Deaf {
    fn drop(&mut self) {
        say_verbatim(&format!("::{}::", self.0));
    }
}
