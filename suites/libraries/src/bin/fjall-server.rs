//! Fjall, with a sync in each commit.

use fjall::{Database, Keyspace, KeyspaceCreateOptions, KvSeparationOptions, PersistMode};
use library_servers::{Result, Store, argument, serve};

struct Fjall {
    database: Database,
    keyspace: Keyspace,
}

impl Store for Fjall {
    async fn open() -> Result<Self> {
        let database = Database::builder(argument::<String>("data")?).open()?;
        let options = KeyspaceCreateOptions::default()
            .max_memtable_size(argument("memtable")?)
            .with_kv_separation(argument::<bool>("value-log")?.then(KvSeparationOptions::default));
        let keyspace = database.keyspace("kv", || options)?;
        Ok(Self { database, keyspace })
    }

    async fn get(&self, key: String) -> Result<Option<Vec<u8>>> {
        Ok(self.keyspace.get(key)?.map(|value| value.to_vec()))
    }

    async fn put(&self, key: String, value: Vec<u8>) -> Result<()> {
        let mut batch = self.database.batch().durability(Some(PersistMode::SyncAll));
        batch.insert(&self.keyspace, key, value);
        Ok(batch.commit()?)
    }
}

fn main() -> Result<()> {
    serve::<Fjall>()
}
