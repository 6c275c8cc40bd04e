//! Standard output and standard error, of which neither is sure to be there.
//!
//! Whoever reads may have seen enough (`| head`), the terminal may be closed, the disk may be full.
//! `println!` and `eprintln!` panic then, so nothing in this crate uses them.

use crate::terminal::{activity, colour, inert};
use std::io::{ErrorKind, Write};
use std::sync::OnceLock;

/// Why standard output lacks something that was said, once it does.
static LOST: OnceLock<String> = OnceLock::new();

/// Prints a result on standard output. A reader who has seen enough is no failure, and changes
/// nothing about how the command ends. Any other error is kept for [`lost`].
/// CI commands and escape sequences in the text are made ineffective.
pub fn say(text: &str) {
    say_verbatim(&colour::verdicts(&inert::output(text)));
}

/// The same for a JSON document.
pub fn say_json(document: &serde_json::Value) {
    say_verbatim(&inert::json(document));
}

/// The same for this program's own CI commands and for shell scripts, which must stay as they are.
pub fn say_verbatim(text: &str) {
    let printed = activity::make_room(|| {
        let mut out = anstream::stdout().lock();
        writeln!(out, "{text}").and_then(|()| out.flush())
    });
    if let Err(error) = printed
        && error.kind() != ErrorKind::BrokenPipe
    {
        LOST.get_or_init(|| error.to_string());
    }
}

/// Why standard output is not complete, if it is not: a full disk, for example.
pub fn lost() -> Option<&'static str> {
    LOST.get().map(String::as_str)
}

/// Prints a remark on standard error, if anybody is listening.
pub fn tell(text: &str) {
    // An error may quote a placeholder after it was filled in.
    let text = inert::output(&targets_core::secrets::mask_declared(text));
    let _ = activity::make_room(|| writeln!(anstream::stderr().lock(), "{text}"));
}
