//! Creates the tables. Clients do that at the same time, without advisory locks and without DDL in
//! a transaction, which not every server with this protocol supports.

use super::errors::Refusal;
use tokio_postgres::Client;

/// The code of a server that has no such table.
pub(super) const NO_TABLE: &str = "42P01";

/// What a client is told when another one creates the same table first.
pub(super) const CREATED_BY_OTHER: [&str; 3] = ["23505", "42710", "42P07"];

const ACCOUNTS: &str = "CREATE TABLE IF NOT EXISTS tribunal_accounts \
                        (account bigint PRIMARY KEY, balance bigint NOT NULL)";

const BALANCES: &str = "INSERT INTO tribunal_accounts VALUES (0, 100), (1, 100), (2, 100), \
                        (3, 100), (4, 100), (5, 100), (6, 100), (7, 100) ON CONFLICT DO NOTHING";

const KEYS: &str = "CREATE TABLE IF NOT EXISTS tribunal_keys \
                    (key bigint PRIMARY KEY, register bigint, list bigint[])";

/// A page is left half empty, so that a row that grows stays on it: a row that moves would meet
/// whoever has looked for its neighbours.
const HALF_EMPTY: &str = "WITH (fillfactor = 50)";

/// Creates the tables unless they exist. The table of keys is the last, so a client that finds it
/// also finds the balances.
pub(super) async fn create_if_missing(client: &Client) -> Result<(), Refusal> {
    match execute(client, "SELECT 1 FROM tribunal_keys, tribunal_accounts LIMIT 0").await {
        Err(error) if error.has_code(&[NO_TABLE]) => {}
        found => return found,
    }
    create(client, ACCOUNTS).await?;
    execute(client, BALANCES).await?;
    match create(client, &format!("{KEYS} {HALF_EMPTY}")).await {
        Err(unsupported) if unsupported.is_definite() => create(client, KEYS).await,
        created => created,
    }
}

async fn create(client: &Client, statement: &str) -> Result<(), Refusal> {
    match execute(client, statement).await {
        Err(error) if error.has_code(&CREATED_BY_OTHER) => Ok(()),
        created => created,
    }
}

async fn execute(client: &Client, statement: &str) -> Result<(), Refusal> {
    Ok(client.batch_execute(statement).await?)
}
