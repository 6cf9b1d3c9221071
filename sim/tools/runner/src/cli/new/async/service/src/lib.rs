//! A shop that books each order once: `POST /orders/7`. Ordinary axum and tokio, with no simulator in its build.

pub mod client;
mod ledger;

pub use ledger::Options;

use axum::Router;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::routing::post;
use ledger::Ledger;
use std::io;
use std::sync::Arc;
use tokio::net::TcpListener;
use tokio::sync::Mutex;

type Shared = Arc<Mutex<Ledger>>;

/// Reads the ledger in the current folder, and serves requests at `address`.
pub async fn serve(address: &str, options: Options) -> io::Result<()> {
    let ledger = Arc::new(Mutex::new(Ledger::open(options).await?));
    let router = Router::new().route("/orders/{order}", post(book_to_the_end)).with_state(ledger);
    axum::serve(TcpListener::bind(address).await?, router).await
}

/// When a client hangs up, its handler is dropped at any `await`. A task of its own is not.
async fn book_to_the_end(ledger: State<Shared>, order: Path<u64>) -> StatusCode {
    tokio::spawn(book(ledger, order)).await.unwrap_or(StatusCode::INTERNAL_SERVER_ERROR)
}

async fn book(State(ledger): State<Shared>, Path(order): Path<u64>) -> StatusCode {
    let mut ledger = ledger.lock().await;
    if let Err(error) = ledger.book(order).await {
        // The file may now end in part of a record. The next start repairs that.
        eprintln!("cannot write the ledger: {error}");
        std::process::exit(1);
    }
    StatusCode::OK
}
