//! `tribunal init --like NAME`: the files with which the field suite tests a server. Pure.
//!
//! They are the safe configurations of `suites/field/systems.toml`, changed as in `scripts/field`.

use harness_config::exit::Failure;
use harness_config::terminal::suggest;
use std::collections::BTreeMap;
use toml_edit::{DocumentMut, Item, TableLike};

const CATALOGUE: &str = include_str!("../../../../suites/field/systems.toml");

macro_rules! embedded {
    ($($path:literal)*) => { &[$(($path, include_str!(concat!("../../../../suites/", $path)))),*] };
}

/// The system files of the catalogue and what they need, by their paths in `suites/`.
const FILES: &[(&str, &str)] = embedded! {
    "consul/consistent.toml"
    "dqlite/kv.toml" "dqlite/client.py" "dqlite/node.sh"
    "etcd/kv.toml"
    "field/activemq/queue.toml" "field/activemq/broker.xml" "field/activemq/stomp_client.py"
    "field/cockroach/cluster.toml"
    "field/couchdb/cluster.toml" "field/couchdb/local.ini" "field/couchdb/vm.args"
    "field/garage/cluster.toml" "field/garage/garage.conf"
    "field/h2/h2.toml"
    "field/influxdb/influxdb.toml" "field/influxdb/influxdb.conf"
    "field/kvrocks/replicated.toml" "field/kvrocks/kvrocks.conf"
    "field/meilisearch/awaited.toml"
    "field/nomad/variables.toml" "field/nomad/server.hcl"
    "field/openldap/directory.toml" "field/openldap/database.conf" "field/openldap/ldap_client.py"
    "field/openldap/single.conf" "field/openldap/suffix.ldif"
    "field/ovsdb/ovsdb.toml" "field/ovsdb/ovsdb_client.py" "field/ovsdb/kv.ovsschema"
    "field/ovsdb/start.sh"
    "field/vault/raft.toml" "field/vault/raft.hcl"
    "galera/isolated.toml" "galera/client.py" "galera/node.sh"
    "mariadb/serializable.toml" "mariadb/init.sql" "mariadb/node.sh"
    "mongodb/majority.toml" "mongodb/client.py" "mongodb/server.py"
    "nats/always.toml" "nats/always.conf" "nats/client.py"
    "patroni/sync.toml" "patroni/patroni.yml"
    "postgres/serializable.toml" "postgres/node.sh"
    "rabbitmq/queue.toml" "rabbitmq/quorum.toml" "rabbitmq/client.py" "rabbitmq/node.sh"
    "redis/always.toml" "redis/cluster-wait.toml" "redis/sentinel-wait.toml" "redis/client.py"
    "redis/redis.conf" "redis/sentinel.conf"
    "s3/minio.toml" "s3/seaweedfs.toml"
    "zookeeper/sync.toml" "zookeeper/session.py" "zookeeper/zookeeper.sh"
};

const WHAT_TO_CHANGE: &str = "\
#
# To test a fork, a compatible server or your own deployment, change:
#   start     the command and the settings of a node, which keeps its data in {data}
#   claims    in [system]: what your configuration promises (tribunal list consistency)
#   [client]  the port and the login; write a password as {env:NAME}
# Then run `tribunal try`. For a cluster that runs already, see `runs` in the manual.

";

/// A system file, and the files beside it by name.
pub(super) struct Template {
    pub(super) system_file: String,
    pub(super) helpers: BTreeMap<&'static str, String>,
}

/// Those on SSH hosts or in Compose need what the field suite sets up around them.
fn local_systems() -> Vec<(String, Item)> {
    let catalogue: DocumentMut = CATALOGUE.parse().expect("a test parses the catalogue");
    let is_usable = |entry: &Item| entry.get("on").is_none() && entry["safe"].get("file").is_some();
    let local = catalogue.iter().filter(|(_, entry)| is_usable(entry));
    let mut systems = Vec::from_iter(local.map(|(name, entry)| (name.to_owned(), entry.clone())));
    systems.sort_by(|one, other| one.0.cmp(&other.0));
    systems
}

fn text_of(item: &Item) -> &str {
    item.as_str().unwrap_or_default()
}

/// The name of each server, its package and its configuration.
pub(super) fn list() -> Vec<[String; 3]> {
    let row = |(name, entry): (String, Item)| {
        [name, text_of(&entry["server"]).to_owned(), text_of(&entry["safe"]["summary"]).to_owned()]
    };
    local_systems().into_iter().map(row).collect()
}

pub(super) fn template(like: &str, name: Option<&str>) -> Result<Template, Failure> {
    let systems = local_systems();
    let Some((_, entry)) = systems.iter().find(|(known, _)| known == like) else {
        let known = systems.iter().map(|(name, _)| name.as_str());
        return Err(Failure::Usage(suggest::unknown(
            "server",
            like,
            known,
            "tribunal init --like",
        )));
    };
    let (safe, server) = (&entry["safe"], text_of(&entry["server"]));
    let of_other_suite = text_of(&safe["file"]).strip_prefix("../");
    let path = of_other_suite.map_or(format!("field/{}", text_of(&safe["file"])), str::to_owned);
    let (_, text) = FILES.iter().find(|(known, _)| *known == path).expect("a test writes them all");
    // The opening comment compares the file with its neighbors.
    let body = text.split_once("\n\n").map_or(*text, |(_, body)| body);
    let mut file: DocumentMut = body.parse().expect("a test writes them all");
    if of_other_suite.is_some() {
        remove_tuning(&mut file);
    }
    if let Some(changes) = safe.get("with").and_then(Item::as_table_like) {
        merge(file.as_table_mut(), changes);
    }
    file["system"]["name"] = toml_edit::value(name.unwrap_or(like));
    let has_several_nodes = file["system"].get("nodes").and_then(Item::as_integer) != Some(1);
    let promises = file.remove("test").map_or_default(|it| it.to_string());
    let system_file = format!(
        "# {like}: {}. Tribunal's field suite runs it with {server}.\n{WHAT_TO_CHANGE}{}\n\n{}{promises}",
        text_of(&safe["summary"]),
        file.to_string().trim(),
        super::test_table(has_several_nodes),
    );
    let mut helpers = helpers_of(&path, body);
    for (name, text) in &mut helpers {
        if let Some(pair) = safe.get("replace").and_then(|it| it.get(*name)) {
            *text = text.replace(text_of(&pair[0]), text_of(&pair[1]));
        }
    }
    Ok(Template { system_file, helpers })
}

/// The files of other suites are tuned for those suites.
fn remove_tuning(file: &mut DocumentMut) {
    file.retain(|table, _| !["checks", "faults"].contains(&table));
    if let Some(test) = file.get_mut("test").and_then(Item::as_table_mut) {
        test.retain(|key, _| ["workload", "claim"].contains(&key));
    }
    if let Some(client) = file["client"].as_table_mut() {
        client.remove("timeout");
    }
}

fn merge(table: &mut dyn TableLike, changes: &dyn TableLike) {
    for (key, change) in changes.iter() {
        let Some(changes) = change.as_table_like() else {
            table.insert(key, change.clone());
            continue;
        };
        if let Some(inner) = table.entry(key).or_insert(toml_edit::table()).as_table_like_mut() {
            merge(inner, changes);
        }
    }
}

/// The files of its directory that a system file names, and those that these name or import.
fn helpers_of(path: &str, text: &str) -> BTreeMap<&'static str, String> {
    let directory = &path[..path.rfind('/').map_or(0, |at| at + 1)];
    let neighbors =
        FILES.iter().filter_map(|(path, text)| Some((path.strip_prefix(directory)?, *text)));
    let (mut helpers, mut unread) = (BTreeMap::new(), vec![text]);
    while let Some(text) = unread.pop() {
        for (name, contents) in neighbors.clone().filter(|(name, _)| !name.ends_with(".toml")) {
            let is_imported = name
                .strip_suffix(".py")
                .is_some_and(|it| text.contains(&format!("from {it} import")));
            if (text.contains(name) || is_imported)
                && helpers.insert(name, contents.to_owned()).is_none()
            {
                unread.push(contents);
            }
        }
    }
    helpers
}
