//! `--dry-run` and `--deny-warnings` are honoured or refused, wherever they are given.

use crate::support::tribunal;
use std::fs;

#[test]
fn a_dry_run_starts_nothing_through_any_command_or_file() {
    let directory = tempfile::tempdir().unwrap();
    let write = |name: &str, text: &str| fs::write(directory.path().join(name), text).unwrap();
    let system =
        "[system]\nname = 'kv'\nstart = 'touch started'\n[client]\nredis = 'redis://{ip}'\n";
    write("tribunal.toml", system);
    write("dry.toml", &format!("{system}[test]\ndry-run = true\n"));
    write("key.toml", "[[test]]\nname = 'a'\ntarget = 'tribunal.toml'\ndry-run = true\n");
    write("target.toml", "[[test]]\nname = 'a'\ntarget = '--dry-run'\n");
    write("hunt.toml", "[[test]]\nname = 'a'\ntarget = 'dry.toml'\nhunt = '1s'\n");
    assert_eq!(tribunal(directory.path(), &["run", "--dry-run"]).0, 0);
    for line in [
        "hunt -- --dry-run",
        "hunt raft --on local --seeds 1 -- --dry-run",
        "hunt --dry-run",
        "run dry.toml",
        "try dry.toml",
        "hunt dry.toml",
        "suite key.toml",
        "suite target.toml",
        "suite hunt.toml",
    ] {
        let (code, text) = tribunal(directory.path(), &line.split(' ').collect::<Vec<_>>());
        assert!(code == 64 && text.contains("dry-run"), "{line}: {code}: {text}");
    }
    assert!(!directory.path().join("started").exists());
    let test = ::tribunal::Test::new("dry", "register");
    for flag in ["--dry-run", "--deny-warnings"] {
        assert!(test.run(&format!("raft {flag}")).unwrap_err().to_string().contains(flag));
    }
}

#[test]
fn a_dry_run_refuses_placeholders_and_settings_that_nest_too_deeply() {
    let directory = tempfile::tempdir().unwrap();
    let lists = |depth| "{nodes:".repeat(depth) + &"}".repeat(depth);
    for (argument, settings, is_refused) in [
        (lists(4), "", false),
        (lists(5), "", true),
        ("{vary:a}".to_owned(), "a = ['{vary:b}']\nb = [1]", false),
        ("{vary:a}".to_owned(), "a = ['{vary:b}']\nb = ['{vary:c}']\nc = [1]", true),
    ] {
        let file = format!(
            "[system]\nname = 'kv'\nstart = 'kv'\n[client]\nprogram = ['client', '{argument}']\n[vary]\n{settings}"
        );
        fs::write(directory.path().join("tribunal.toml"), file).unwrap();
        let (code, text) = tribunal(directory.path(), &["run", "--dry-run"]);
        assert_eq!((code != 0, text.contains("may be nested")), (is_refused, is_refused), "{text}");
    }
}
