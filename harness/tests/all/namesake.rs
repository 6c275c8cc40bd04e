//! A user's system that has the name of a bundled one is never confused with it.

use crate::support::tribunal;
use std::fs;

/// Its program does not exist, so only the bundled Raft could give a verdict.
const NAMED_RAFT: &str = "[system]\nname = 'raft'\nstart = './no-such-node'\nnodes = 3\n\
                          [client]\nhttp = 'http://{ip}:8080'\n\
                          read = { send = 'GET /{key}', ok = [200] }\n\
                          write = { send = 'PUT /{key}', body = '{value}', ok = [200] }\n";

#[test]
fn commands_of_the_simulator_refuse_a_users_program_named_raft() {
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("mine.toml"), NAMED_RAFT).unwrap();
    for command in ["matrix mine.toml", "replay 7 --target mine.toml"] {
        let words: Vec<&str> = command.split(' ').collect();
        let (code, said) = tribunal(directory.path(), &words);
        assert_eq!(code, 64, "{command}: {said}");
        assert!(said.contains("an external program"), "{command}: {said}");
    }
    assert!(!directory.path().join("store").exists());
    // A hunt simulates the user's program, and not the bundled system of that name.
    let (code, said) = tribunal(directory.path(), &["hunt", "mine.toml", "--on", "sim"]);
    assert!(code == 10 && said.contains("no-such-node"), "{said}");
}

#[test]
fn a_matrix_on_real_processes_starts_the_users_program() {
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("mine.toml"), NAMED_RAFT).unwrap();
    let words = ["matrix", "mine.toml", "--on", "local", "--hunts", "1"];
    let (code, said) = tribunal(directory.path(), &words);
    assert_eq!(code, 11, "{said}");
    assert!(said.contains("tribunal run mine.toml") && said.contains("no-such-node"), "{said}");
}

#[test]
fn a_description_whose_file_is_named_raft_makes_the_name_ambiguous() {
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("raft"), NAMED_RAFT).unwrap();
    for command in ["hunt", "matrix"] {
        let (code, said) = tribunal(directory.path(), &[command, "raft"]);
        assert_eq!(code, 64, "{command}: {said}");
        assert!(said.contains("for your system, use ./raft"), "{command}: {said}");
    }
}
