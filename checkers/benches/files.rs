//! Prints the seconds that checking these files takes, without reading them. It uses Porcupine's
//! semantics, for `scripts/bench-porcupine`.
//!
//! ```text
//!   cargo bench -p checkers --bench files -- cas-register|kv FILE...
//! ```

use checkers_core::budget::Budget;
use checkers_core::history::import::{self, Format, ImportOptions};
use checkers_core::verdict::Verdict;
use checkers_linearizable::{Object, Semantics};
use std::time::{Duration, Instant};

fn main() {
    let mut arguments = std::env::args().skip(1).filter(|argument| !argument.starts_with('-'));
    let (object, format) = match arguments.next().as_deref() {
        Some("cas-register") => (Object::CasRegister, Format::JepsenLog),
        Some("kv") => (Object::Kv, Format::Edn),
        // A plain `cargo bench` runs every benchmark without arguments.
        _ => return eprintln!("usage: files cas-register|kv FILE..."),
    };
    let mut total = Duration::ZERO;
    for path in arguments {
        let bytes = std::fs::read(&path).unwrap_or_else(|error| panic!("{path}: {error}"));
        let reading = import::read(&*bytes, &path, format, ImportOptions::default());
        let history = reading.unwrap_or_else(|error| panic!("{error}")).history;
        let began = Instant::now();
        let judgement = checkers_linearizable::check(
            "",
            &history,
            object,
            &Semantics::PORCUPINE,
            &Budget::default(),
        );
        total += began.elapsed();
        assert!(!matches!(judgement.verdict, Verdict::Unknown { .. }), "{path} is undecided");
    }
    println!("{}", total.as_secs_f64());
}
