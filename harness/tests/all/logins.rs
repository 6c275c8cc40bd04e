//! Every built-in client that can log in, against a real server with TLS and authentication.

use crate::real_servers::{
    Descriptions, require_etcd, require_openssl, require_postgres, require_redis,
};
use crate::support::machine::require_namespaces;
use crate::your_system::{certificate, said};
use std::process::Command;
use test_support::prerequisite::{Prerequisite, require_command};

/// Logins derive keys, which takes long in a test build on a busy machine.
const FLAGS: &str =
    "--scenario faults.txt --time 5m --clients 2 --rate 50 --op-timeout 5s --settle 100ms";
const TLS: &str = "ca = 'server.pem'\nserver-name = 'db.test'\n";
const CERTIFICATE: &str = "certificate = 'ann.pem'\nkey = 'ann.pem.key'\n";
const ETCD_PASSWORD: &str = "etcd = 'https://ann:{env:PASSWORD}@{ip}:2379'\nkey-prefix = 'test/'\n";

/// One server, with its certificate, one for the user `ann`, and a scenario that restarts it.
struct SecuredServer {
    files: Descriptions,
    system: String,
}

impl SecuredServer {
    fn new(suite: &str, start: &str, more: &str) -> Self {
        let files = Descriptions::of(suite);
        files.certificate("server");
        certificate(files.0.path(), "ann.pem", "ann");
        files.write("faults.txt", "wait 2s; kill all; heal; wait 2s; end");
        Self {
            files,
            system: format!("[system]\nname = '{suite}'\nnodes = 1\nstart = {start:?}\n{more}"),
        }
    }

    fn describe(&self, client: &str) {
        self.files.write("login.toml", &format!("{}\n[client]\n{TLS}{client}", self.system));
    }

    fn run(&self, expected: i32, client: &str, flags: &str) -> String {
        self.describe(client);
        self.files.expect(expected, "login.toml", format!("{FLAGS} {flags}").trim())
    }

    /// `try` has to give the server's reason.
    fn assert_rejected(&self, client: &str, reason: &str) {
        self.describe(client);
        let mut command = Command::new(env!("CARGO_BIN_EXE_tribunal"));
        command.args(["try", "login.toml"]).current_dir(&self.files.0);
        let output = command.env("PASSWORD", "open-sesame").env("GUESS", "shut-sesame").output();
        let output = output.expect("tribunal starts");
        let text = said(&output);
        assert_eq!(output.status.code(), Some(10), "{text}");
        assert!(text.contains("login is rejected") && text.contains(reason), "{text}");
        assert!(!text.contains("sesame"), "{text}");
    }

    fn check_password(&self, client: &str, reason: &str) {
        self.run(0, client, "");
        self.assert_rejected(&client.replace("PASSWORD", "GUESS"), reason);
    }
}

/// A snapshot after every few entries makes etcd forget its tokens when it restarts.
fn etcd(flags: &str) -> SecuredServer {
    let start = format!(
        "etcd --data-dir {{data}} --bcrypt-cost 4 --snapshot-count 5 --advertise-client-urls https://{{ip}}:2379 \
         --listen-client-urls https://{{ip}}:2379,http://127.0.0.1:2378 \
         --cert-file server.pem --key-file server.pem.key {flags}"
    );
    let more = "ready = 2379\n[cluster]\nsetup = 'sh users.sh {env:PASSWORD}'\n\
                [faults.revoke]\nrun = 'sh ctl.sh --user root:root user delete ann'\nundo = 'true'";
    let server = SecuredServer::new("etcd", &start, more);
    server.files.write("ctl.sh", "ETCDCTL_API=3 etcdctl --endpoints 127.0.0.1:2378 --dial-timeout 30s --command-timeout 30s \"$@\"");
    server.files.write(
        "users.sh",
        "set -e; ctl='sh ctl.sh'\n$ctl user add root:root; $ctl user grant-role root root\n\
         $ctl user add \"ann:$1\"; $ctl role add tester; $ctl user grant-role ann tester\n\
         $ctl role grant-permission tester --prefix readwrite test/; $ctl auth enable",
    );
    server
}

#[test]
fn etcd_takes_a_password() {
    if require_etcd() && require_openssl() {
        let server = etcd("--enable-grpc-gateway=false");
        server.check_password(ETCD_PASSWORD, "invalid user ID or password");
        server.describe(ETCD_PASSWORD);
        server.files.write("faults.txt", "wait 4s; kill all; heal; wait 5s; end");
        let flags = "--workload watch --scenario faults.txt --time 5m --rate 100 --op-timeout 5s";
        server.files.expect(0, "login.toml", flags);
    }
}

#[test]
fn etcd_takes_a_certificate() {
    if require_etcd() && require_openssl() {
        let server = etcd("--client-cert-auth --trusted-ca-file ann.pem");
        let client = format!("etcd = 'https://{{ip}}:2379'\n{CERTIFICATE}");
        server.run(0, &format!("{client}key-prefix = 'test/'"), "");
        server.assert_rejected(&client, "permission denied");
    }
}

#[test]
fn credentials_that_are_revoked_during_a_run_are_not_blamed_on_the_system() {
    if require_etcd() && require_openssl() {
        let server = etcd("");
        server.files.write("faults.txt", "wait 2s; revoke; heal; wait 4s; end");
        let text =
            server.run(2, ETCD_PASSWORD, "--check recover-within=2s --check converge-within=2s");
        assert!(text.contains("n1 rejected the client's credentials"), "{text}");
        assert!(text.contains("#credentials-rejected"), "{text}");
    }
}

/// With `/v3` in the address, etcd's gateway is an HTTP server like any other.
#[test]
fn the_http_client_and_steps_log_in_again_after_a_restart() {
    if require_etcd() && require_openssl() {
        let client = r#"http = 'https://{ip}:2379/v3'
            [client.login]
            send = 'POST /v3/auth/authenticate'
            body = '{"name": "ann", "password": "{env:PASSWORD}"}'
            session = { Authorization = '{body:/token}' }
            [client.read]
            send = 'POST /kv/range'
            body = '{"key": "{encode:test/{key}}"}'
            ok = { '200 /count=1' = '{decode:/kvs/0/value}', 200 = 'nil' }
            [client.write]
            send = 'POST /kv/put'
            body = '{"key": "{encode:test/{key}}", "value": "{encode:{value}}"}'
            ok = [200]"#;
        let mut server = etcd("");
        server.system = server
            .system
            .replace("[cluster]", "[cluster]\nverify = { request = 'POST /v3/auth/user/list' }");
        server.files.edit("users.sh", "grant-role ann tester", "grant-role ann root");
        server.check_password(client, "invalid user ID or password");
    }
}

#[test]
fn redis_takes_a_password_and_a_certificate() {
    if require_redis() && require_openssl() {
        let start = "redis-server --bind {ip} --port 0 --tls-port 6379 --appendonly yes --appendfsync always \
                     --dir {data} --requirepass {env:PASSWORD} --tls-cert-file {file:server.pem} \
                     --tls-key-file {file:server.pem.key} --tls-ca-cert-file {file:ann.pem}";
        let server = SecuredServer::new("redis", start, "");
        server.check_password(
            &format!("redis = 'rediss://:{{env:PASSWORD}}@{{ip}}'\n{CERTIFICATE}"),
            "WRONGPASS",
        );
        server.assert_rejected(&format!("redis = 'rediss://{{ip}}'\n{CERTIFICATE}"), "NOAUTH");
        server.assert_rejected("redis = 'rediss://{ip}'", "requires `certificate`");
    }
}

#[test]
fn postgres_takes_a_password() {
    if require_postgres() && require_openssl() {
        let more = "serves = 'kv'\nenvironment = { PASSWORD = '{env:PASSWORD}' }";
        let server = SecuredServer::new("postgres", "./node.sh {data} {ip} ssl=on", more);
        server.files.edit(
            "node.sh",
            "initdb --pgdata",
            "echo \"$PASSWORD\" | initdb --pwfile=/dev/stdin --no-sync --pgdata",
        );
        server.files.edit(
            "node.sh",
            "echo \"host all,replication all 0.0.0.0/0 trust\"",
            "install -m 600 server.pem \"$database.new/server.crt\"\n\
             install -m 600 server.pem.key \"$database.new/server.key\"\n\
             echo hostssl all all 0.0.0.0/0 scram-sha-256",
        );
        let client = "postgres = 'postgres://postgres:{env:PASSWORD}@{ip}/postgres'";
        server.check_password(client, "password authentication failed");
    }
}

#[test]
fn mariadb_takes_a_password() {
    let find = "PATH=$PATH:/usr/sbin mariadbd --version";
    if require_command(Prerequisite::Mariadb, &["sh", "-c", find])
        && require_namespaces()
        && require_openssl()
    {
        let server = SecuredServer::new(
            "mariadb",
            "sh node.sh {data} {ip} {file:init.sql}",
            "serves = 'kv'",
        );
        let tls = "$3 --require-secure-transport --ssl-cert=$PWD/server.pem --ssl-key=$PWD/server.pem.key";
        server.files.edit("node.sh", "\"$PWD/init.sql\"", tls);
        server.files.edit(
            "init.sql",
            "USER IF NOT EXISTS suite",
            "USER IF NOT EXISTS suite IDENTIFIED BY '{env:PASSWORD}'",
        );
        server.check_password("mysql = 'mysql://suite:{env:PASSWORD}@{ip}/suite'", "Access denied");
    }
}

#[test]
fn minio_takes_a_signature() {
    if require_command(Prerequisite::Minio, &["minio", "--version"])
        && require_namespaces()
        && require_openssl()
    {
        let start = "minio server {data}/objects --address {ip}:9000 --certs-dir . --quiet";
        let more = "ready = 'GET /minio/health/cluster'\n[system.environment]\nHOME = '{data}'\n\
                    MINIO_BROWSER = 'off'\nMINIO_UPDATE = 'off'\nMINIO_ROOT_USER = 'ann'\n\
                    MINIO_ROOT_PASSWORD = '{env:PASSWORD}'";
        let server = SecuredServer::new("s3", start, more);
        for (from, to) in [("server.pem", "public.crt"), ("server.pem.key", "private.key")] {
            let directory = server.files.0.path();
            std::fs::copy(directory.join(from), directory.join(to)).expect("the file was made");
        }
        let client = "s3 = 'https://{ip}:9000/tribunal'\ncreate-bucket = true\n\
                      sigv4 = { access-key = 'ann', secret-key = '{env:PASSWORD}' }";
        server.check_password(client, "SignatureDoesNotMatch");
    }
}
