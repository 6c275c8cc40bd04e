//! crash MODE: fails in one way, so that tests can read what the runtime prints.

fn apply(mode: &str) {
    assert_ne!(mode, "assert");
    panic!("no term");
}

fn main() {
    apply(&std::env::args().nth(1).unwrap());
}
