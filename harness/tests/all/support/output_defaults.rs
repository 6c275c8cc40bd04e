//! Every `tribunal` that these tests start, also through a shell, prints its tables, which they
//! assert on, and no progress, which depends on the speed of the machine.

use std::process::Command;

const VARIABLES: [(&str, &str); 2] = [("TRIBUNAL_VERBOSE", "1"), ("TRIBUNAL_PROGRESS", "none")];

// The test harness has no hook that runs before its threads start.
#[used]
#[unsafe(link_section = ".init_array")]
static BEFORE_MAIN: extern "C" fn() = set_variables;

extern "C" fn set_variables() {
    for (name, value) in VARIABLES {
        // SAFETY: before `main`, no other thread can read the environment.
        unsafe { std::env::set_var(name, value) };
    }
}

/// Makes the command print what a user sees.
pub(crate) fn as_for_users(command: &mut Command) -> &mut Command {
    VARIABLES.iter().fold(command, |command, (name, _)| command.env_remove(name))
}
