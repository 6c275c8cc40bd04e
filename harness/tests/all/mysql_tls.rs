//! The MySQL client against a MariaDB server that requires TLS and a client certificate.

use crate::real_servers::Descriptions;
use crate::support::machine::require_namespaces;
use crate::your_system::certificate;
use test_support::prerequisite::{Prerequisite, require_command};

#[test]
fn mariadb_over_tls_trusts_only_the_named_authority_and_name() {
    if !(require_command(
        Prerequisite::Mariadb,
        &["sh", "-c", "PATH=$PATH:/usr/sbin mariadbd --version"],
    ) && require_command(Prerequisite::Openssl, &["openssl", "version"])
        && require_namespaces())
    {
        return;
    }
    let mariadb = Descriptions::of("mariadb");
    certificate(mariadb.0.path(), "server.pem", "db.test");
    certificate(mariadb.0.path(), "client.pem", "client.test");
    let tls = "--ssl-cert=$PWD/server.pem --ssl-key=$PWD/server.pem.key --ssl-ca=$PWD/client.pem";
    mariadb.edit(
        "node.sh",
        "--skip-name-resolve",
        &format!("--skip-name-resolve --require-secure-transport {tls}"),
    );
    mariadb.edit("init.sql", "USER IF NOT EXISTS suite", "USER IF NOT EXISTS suite REQUIRE X509");
    let plain = std::fs::read_to_string(mariadb.0.path().join("serializable.toml")).unwrap();
    let keys = |ca: &str, name: &str| {
        format!(
            "ca = '{ca}'\nserver-name = '{name}'\ncertificate = 'client.pem'\nkey = 'client.pem.key'\n"
        )
    };
    let address = plain.lines().find(|line| line.starts_with("mysql")).unwrap();
    let any_name =
        plain.replace(address, &format!("{}?sslmode=verify-ca\"", address.trim_end_matches('"')));
    for (system, keys, code, expected) in [
        (&any_name, keys("server.pem", "other.test"), 0, "VALID"),
        (&plain, keys("server.pem", "db.test"), 0, "VALID"),
        (&plain, keys("client.pem", "db.test"), 10, "TLS handshake failed"),
        (&plain, keys("server.pem", "other.test"), 10, "TLS handshake failed"),
        (&plain, String::new(), 10, "no login"),
    ] {
        mariadb.write("tls.toml", &format!("{system}{keys}"));
        let flags = "--faults none --time 2s --settle 100ms --rate 50 --clients 1 --op-timeout 10s";
        let text = mariadb.expect(code, "tls.toml", flags);
        assert!(text.contains(expected), "{keys}{text}");
    }
}
