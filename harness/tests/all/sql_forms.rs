//! `--set sql=` against PostgreSQL, where a trigger plants a bug that only one form reaches, and
//! against MariaDB, which lacks `MERGE`.

use crate::real_servers::{Descriptions, require_mariadb, require_postgres};
use crate::support::UNTIL_VIOLATION;

const FILE: &str = "serializable.toml";
const LOAD: &str = "--faults none --rate 200 --keys 6 --clients 4 --settle 10ms --op-timeout 5s";

/// Updates for which `CONDITION` holds have no effect.
const PLANTED: &str = "
CREATE FUNCTION lose() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN IF CONDITION THEN RETURN OLD; END IF; RETURN NEW; END $$;
CREATE SEQUENCE undone;
SELECT format('CREATE TABLE %s (key bigint PRIMARY KEY, alias bigint, register bigint,
    list bigint[]); CREATE TRIGGER lose BEFORE UPDATE ON %1$s FOR EACH ROW EXECUTE FUNCTION lose()',
    'tribunal_keys' || suffix) FROM unnest(ARRAY['', '_0', '_1']) AS suffix \\gexec";

/// Each form, and when its bug strikes. A sequence remembers what a savepoint has undone.
const BUGS: [(&str, &str); 7] = [
    ("tables", "TG_TABLE_NAME = 'tribunal_keys_1'"),
    ("indexes,update-insert", "current_query() ~ 'WHERE alias'"),
    ("predicates,update-insert", "current_query() ~ '>='"),
    ("insert-update", "current_query() ~ '^UPDATE'"),
    ("merge", "current_query() ~ '^MERGE'"),
    (
        "savepoints",
        "(CASE WHEN -1 = ANY(NEW.list) THEN nextval('undone') > 0 ELSE (SELECT is_called FROM undone) END)",
    ),
    ("pauses", "statement_timestamp() - now() > '15ms'"),
];

fn losing_updates(condition: &str) -> Descriptions {
    let postgres = Descriptions::of("postgres");
    postgres.write("bug.sql", &PLANTED.replace("CONDITION", condition));
    postgres.edit(
        FILE,
        "[cluster]",
        "[cluster]\nsetup = 'psql -h {ip} -U postgres -v ON_ERROR_STOP=1 -f bug.sql'",
    );
    postgres
}

#[test]
fn each_form_reaches_its_planted_bug() {
    if !require_postgres() {
        return;
    }
    for (forms, condition) in BUGS {
        losing_updates(condition).expect(
            1,
            FILE,
            &format!("{LOAD} --set sql={forms} {UNTIL_VIOLATION}"),
        );
    }
    // A busy machine can pause any transaction.
    let others = Vec::from_iter(BUGS.iter().filter(|it| it.0 != "pauses").map(|it| it.1));
    losing_updates(&others.join(" OR ")).expect(0, FILE, &format!("{LOAD} --time 2s"));
}

#[test]
fn a_correct_server_passes_with_every_form() {
    if !require_postgres() {
        return;
    }
    let postgres = Descriptions::of("postgres");
    for workload in ["list-append", "rw-register"] {
        postgres.expect(0, FILE, &format!("{LOAD} --time 3s --set sql=all --workload {workload}"));
    }
    assert!(postgres.expect(64, FILE, "--set sql=tabels").contains("tables"));
}

/// Each probe has a new client, whose first write in this workload is a `MERGE`.
#[test]
fn a_server_that_lacks_a_form_passes_the_probes_of_recovery() {
    if !require_mariadb() {
        return;
    }
    let mariadb = Descriptions::of("mariadb");
    mariadb.write("pause.txt", "wait 2s\npause n1 for 100ms\nwait 100ms\nheal\nwait 1s\nend\n");
    let flags = "--workload long-fork --set sql=merge --scenario pause.txt --rate 100 \
        --settle 100ms --op-timeout 5s";
    let output = mariadb.expect(0, FILE, flags);
    assert!(output.contains("does not support the SQL form merge"), "{output}");
}
