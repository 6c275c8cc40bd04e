//! redb, whose commits are durable by default.

use library_servers::{Result, Store, argument, serve};
use redb::{Database, ReadableDatabase, ReadableTable, TableDefinition, TableError};
use std::path::PathBuf;

const TABLE: TableDefinition<String, Vec<u8>> = TableDefinition::new("kv");

struct Redb {
    database: Database,
    quick_repair: bool,
}

impl Store for Redb {
    async fn open() -> Result<Self> {
        let database = Database::create(argument::<PathBuf>("data")?.join("kv.redb"))?;
        Ok(Self { database, quick_repair: argument("quick-repair")? })
    }

    async fn get(&self, key: String) -> Result<Option<Vec<u8>>> {
        match self.database.begin_read()?.open_table(TABLE) {
            Err(TableError::TableDoesNotExist(_)) => Ok(None),
            table => Ok(ReadableTable::get(&table?, key)?.map(|it| it.value())),
        }
    }

    async fn put(&self, key: String, value: Vec<u8>) -> Result<()> {
        let mut transaction = self.database.begin_write()?;
        transaction.set_quick_repair(self.quick_repair);
        transaction.open_table(TABLE)?.insert(key, value)?;
        Ok(transaction.commit()?)
    }
}

fn main() -> Result<()> {
    serve::<Redb>()
}
