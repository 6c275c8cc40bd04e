//! SurrealKV, with a sync in each commit.

use library_servers::{Result, Store, argument, serve};
use surrealkv::{Durability, Error, Tree, TreeBuilder};

struct SurrealKv(Tree);

impl Store for SurrealKv {
    async fn open() -> Result<Self> {
        let builder = TreeBuilder::new()
            .with_path(argument("data")?)
            .with_max_memtable_size(argument("memtable")?)
            .with_enable_vlog(argument("value-log")?);
        Ok(Self(builder.build()?))
    }

    async fn get(&self, key: String) -> Result<Option<Vec<u8>>> {
        Ok(self.0.begin()?.get(key.as_bytes())?.map(|value| value.to_vec()))
    }

    async fn put(&self, key: String, value: Vec<u8>) -> Result<()> {
        loop {
            let mut transaction = self.0.begin()?;
            transaction.set_durability(Durability::Immediate);
            transaction.set(key.as_bytes(), value.as_slice())?;
            match transaction.commit().await {
                Err(Error::TransactionWriteConflict | Error::TransactionRetry) => {
                    tokio::time::sleep(std::time::Duration::from_millis(1)).await;
                }
                result => return Ok(result?),
            }
        }
    }
}

fn main() -> Result<()> {
    serve::<SurrealKv>()
}
