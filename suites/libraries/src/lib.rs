//! Serves an embedded store over HTTP: `GET /KEY` and `PUT /KEY`, on port 8080.

use axum::Router;
use axum::body::Bytes;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::routing::get;
use std::error::Error;
use std::str::FromStr;
use std::sync::Arc;
use tokio::net::TcpListener;

/// Errors of the libraries are only printed.
pub type Result<T> = std::result::Result<T, Box<dyn Error + Send + Sync>>;

pub trait Store: Send + Sync + Sized + 'static {
    /// After an I/O error of a storage engine, only a recovery can tell what the disk holds.
    const EXITS_ON_ERROR: bool = true;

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

pub fn serve<S: Store>() -> Result<()> {
    tracing_subscriber::fmt::init();
    let mut runtime = tokio::runtime::Builder::new_multi_thread();
    // Unoptimized futures need large stacks.
    runtime.worker_threads(4).thread_stack_size(32 << 20).enable_all();
    runtime.build()?.block_on(listen::<S>())
}

async fn listen<S: Store>() -> Result<()> {
    let store = Arc::new(S::open().await?);
    let routes = Router::new().route("/{key}", get(read::<S>).put(write::<S>)).with_state(store);
    let listener = TcpListener::bind((argument::<String>("ip")?, 8080)).await?;
    Ok(axum::serve(listener, routes).await?)
}

type Response = (StatusCode, Vec<u8>);

async fn read<S: Store>(State(store): State<Arc<S>>, Path(key): Path<String>) -> Response {
    respond::<S>(store.get(key).await)
}

async fn write<S: Store>(
    State(store): State<Arc<S>>,
    Path(key): Path<String>,
    value: Bytes,
) -> Response {
    // In its own task, so that a client that disconnects does not cancel a commit.
    let task = tokio::spawn(async move { store.put(key, value.into()).await });
    respond::<S>(task.await.unwrap_or_else(|panic| Err(panic.into())).map(|()| Some(Vec::new())))
}

fn respond<S: Store>(result: Result<Option<Vec<u8>>>) -> Response {
    match result {
        Ok(Some(body)) => (StatusCode::OK, body),
        Ok(None) => (StatusCode::NOT_FOUND, Vec::new()),
        Err(error) if S::EXITS_ON_ERROR => {
            eprintln!("fatal: {error}");
            std::process::exit(1)
        }
        Err(error) => (StatusCode::SERVICE_UNAVAILABLE, error.to_string().into()),
    }
}
