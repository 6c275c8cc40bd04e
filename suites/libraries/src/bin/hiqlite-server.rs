//! Hiqlite (SQLite over OpenRaft), with its strongest durability and consistent reads.

use hiqlite::{Client, LogSync, Node, NodeConfig};
use library_servers::{Result, Store, argument, serve};

const SECRET: &str = "only-for-this-test-cluster";
const CREATE: &str = "CREATE TABLE IF NOT EXISTS kv (key TEXT PRIMARY KEY, value BLOB)";

struct Hiqlite(Client);

impl Store for Hiqlite {
    async fn open() -> Result<Self> {
        let node = |(id, ip): (u64, &str)| Node {
            id,
            addr_raft: format!("{ip}:8100"),
            addr_api: format!("{ip}:8200"),
        };
        let config = NodeConfig {
            node_id: argument("id")?,
            nodes: (1..).zip(argument::<String>("nodes")?.split(',')).map(node).collect(),
            listen_addr_api: argument::<String>("ip")?.into(),
            listen_addr_raft: argument::<String>("ip")?.into(),
            data_dir: argument::<String>("data")?.into(),
            wal_sync: LogSync::Immediate,
            raft_config: NodeConfig::default_raft_config(argument("snapshot-count")?),
            secret_raft: SECRET.into(),
            secret_api: SECRET.into(),
            ..NodeConfig::default()
        };
        Ok(Self(hiqlite::start_node(config).await?))
    }

    async fn get(&self, key: String) -> Result<Option<Vec<u8>>> {
        let query = "SELECT value FROM kv WHERE key = $1";
        match self.0.query_consistent(query, vec![key.into()]).await {
            Err(error) if lacks_table(&error) => Ok(None),
            rows => Ok(rows?.first_mut().map(|row| row.get("value"))),
        }
    }

    async fn put(&self, key: String, value: Vec<u8>) -> Result<()> {
        loop {
            let parameters = vec![key.clone().into(), value.clone().into()];
            match self.0.execute("REPLACE INTO kv VALUES ($1, $2)", parameters).await {
                Err(error) if lacks_table(&error) => self.0.execute(CREATE, Vec::new()).await?,
                result => return Ok(result.map(drop)?),
            };
        }
    }
}

/// The first write creates the table, so that a restart needs no quorum.
fn lacks_table(error: &hiqlite::Error) -> bool {
    error.to_string().contains("no such table")
}

fn main() -> Result<()> {
    serve::<Hiqlite>()
}
