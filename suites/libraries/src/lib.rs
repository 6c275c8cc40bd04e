//! A node that runs an embedded store, and reads its requests from standard input.

use serde_json::{Value, json};
use std::error::Error;
use std::str::FromStr;
use std::sync::Arc;

/// Errors of the libraries are only printed.
pub type Result<T> = std::result::Result<T, Box<dyn Error + Send + Sync>>;

pub trait Store: Send + Sync + Sized + 'static {
    fn open() -> impl Future<Output = Result<Self>>;

    fn get(&self, key: String) -> impl Future<Output = Result<Option<Vec<u8>>>> + Send;

    /// Returns once the library says that the value is durable.
    fn put(&self, key: String, value: Vec<u8>) -> impl Future<Output = Result<()>> + Send;
}

/// The value of the argument `NAME=VALUE`.
pub fn argument<T: FromStr>(name: &str) -> Result<T> {
    let prefix = format!("{name}=");
    let value = std::env::args().find_map(|it| it.strip_prefix(&prefix)?.parse().ok());
    value.ok_or_else(|| format!("the argument {name}=VALUE is missing or invalid").into())
}

/// With `on-error=exit` the first error ends the node, and with `on-error=continue` it goes on.
pub fn serve<S: Store>() -> Result<()> {
    tracing_subscriber::fmt().with_writer(std::io::stderr).init();
    let mut runtime = tokio::runtime::Builder::new_multi_thread();
    // Unoptimized futures need large stacks.
    runtime.worker_threads(4).thread_stack_size(32 << 20).enable_all();
    let runtime = runtime.build()?;
    let exits_on_error = argument::<String>("on-error")? == "exit";
    let store = Arc::new(runtime.block_on(S::open())?);
    for line in std::io::stdin().lines() {
        let (request, store) = (serde_json::from_str::<Value>(&line?)?, Arc::clone(&store));
        runtime.spawn(async move {
            let id = request["id"].clone();
            // In its own task, so that a panic is an error like any other.
            let result = tokio::spawn(perform(store, request)).await;
            let response = match result.unwrap_or_else(|panic| Err(panic.into())) {
                Ok(value) => json!({"id": id, "type": "ok", "value": value}),
                Err(error) if exits_on_error => {
                    eprintln!("fatal: {error}");
                    std::process::exit(1)
                }
                Err(error) => json!({"id": id, "type": "info", "error": error.to_string()}),
            };
            println!("{response}");
        });
    }
    Ok(())
}

async fn perform<S: Store>(store: Arc<S>, request: Value) -> Result<Option<String>> {
    let [key, value] = [&request["key"], &request["value"]]
        .map(|it| it.as_str().map_or_else(|| it.to_string(), String::from));
    if request["f"] == "write" {
        return store.put(key, value.into()).await.map(|()| None);
    }
    Ok(store.get(key).await?.map(|it| String::from_utf8_lossy(&it).into_owned()))
}
