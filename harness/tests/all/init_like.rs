//! `tribunal init --like`, and that every file of `init` is accepted as it is written.

#![allow(clippy::unwrap_used, reason = "helpers of tests may panic as tests do")]

use crate::real_servers::require_postgres;
use crate::support::{tribunal, tribunal_with_variables, words};
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

#[test]
fn every_local_server_of_the_field_suite_is_written_with_the_files_that_it_names() {
    let field = Path::new(env!("CARGO_MANIFEST_DIR")).join("../suites/field");
    let catalogue: toml::Table =
        fs::read_to_string(field.join("systems.toml")).unwrap().parse().unwrap();
    let (_, listing) = tribunal(&field, &["init", "--like"]);
    let local = catalogue.iter().filter(|(_, entry)| entry.get("on").is_none());
    for (name, entry) in local.filter(|(_, entry)| entry["safe"].get("file").is_some()) {
        assert!(listing.contains(&format!(" {name} ")), "{listing}");
        let directory = tempfile::tempdir().unwrap();
        for command in [&["init", "--like", name][..], &["run", "--dry-run"]] {
            let (code, text) = tribunal(directory.path(), command);
            assert_eq!(code, 0, "{name}: {text}");
        }
        let written = fs::read_dir(directory.path()).unwrap().map(|it| it.unwrap().path());
        let texts = String::from_iter(written.filter_map(|path| fs::read_to_string(path).ok()));
        let source = field.join(entry["safe"]["file"].as_str().unwrap());
        for neighbor in fs::read_dir(source.parent().unwrap()).unwrap() {
            let file = neighbor.unwrap().file_name().into_string().unwrap();
            let is_needed = texts.contains(&file) && !file.ends_with(".toml");
            assert!(!is_needed || directory.path().join(&file).exists(), "{name} lacks {file}");
        }
    }
}

#[test]
fn every_other_template_passes_a_dry_run() {
    let clients = ["http", "program", "postgres", "mysql", "redis", "etcd", "zookeeper", "s3"];
    let of_clients = clients.map(|client| format!("--client {client}"));
    let kinds = ["--nodes 1", "--service", "--queue"];
    let others = kinds.map(|kind| [kind.to_owned(), format!("{kind} --client program")]);
    for flags in of_clients.into_iter().chain(others.concat()) {
        let directory = tempfile::tempdir().unwrap();
        for command in [format!("init {flags}"), "run --dry-run".to_owned()] {
            let variables = [("MYSQL_PWD", "made-up")];
            let (code, text) =
                tribunal_with_variables(directory.path(), &words(&command), &variables);
            assert_eq!(code, 0, "{flags}: {text}");
        }
    }
}

#[test]
fn nothing_is_written_if_one_of_the_files_exists() {
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("node.sh"), "mine").unwrap();
    let (code, text) = tribunal(directory.path(), &["init", "--like", "postgres"]);
    assert!(code == 64 && text.contains("node.sh exists"), "{text}");
    assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 1);
    let (code, text) = tribunal(directory.path(), &["init", "--like", "postgress"]);
    assert!(code == 64 && text.contains("did you mean \"postgres\""), "{text}");
}

#[test]
fn a_written_file_works_with_replaced_statements_whose_bug_is_found() {
    if !require_postgres() {
        return;
    }
    let directory = tempfile::tempdir().unwrap();
    fs::set_permissions(&directory, PermissionsExt::from_mode(0o755)).unwrap();
    assert_eq!(tribunal(directory.path(), &["init", "--like", "postgres"]).0, 0);
    let file = directory.path().join("tribunal.toml");
    let written = fs::read_to_string(&file).unwrap();
    for (isolation, expected) in [("SERIALIZABLE", 0), ("READ COMMITTED", 1)] {
        let statements = format!(
            "[client.statements]
             create = 'CREATE TABLE IF NOT EXISTS mine (id bigint PRIMARY KEY, items text)'
             begin  = \"BEGIN ISOLATION LEVEL {isolation}; SET LOCAL deadlock_timeout = '20ms'\"
             read   = 'SELECT NULL, items FROM mine WHERE id = {{key}}'
             append = \"INSERT INTO mine VALUES ({{key}}, '{{value}}') ON CONFLICT (id) DO UPDATE \
             SET items = mine.items || ',{{value}}'\""
        );
        fs::write(&file, format!("{written}\n{statements}")).unwrap();
        let flags = "run --faults none --time 5s --settle 0s --op-timeout 5s";
        let (code, text) = tribunal(directory.path(), &words(flags));
        assert_eq!(code, expected, "{isolation}: {text}");
    }
}
