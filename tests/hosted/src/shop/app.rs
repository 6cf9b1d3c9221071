//! An axum server that books each deposit once, and a reqwest client that retries.

use crate::ledger::Ledger;
use axum::Router;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::routing::post;
use std::collections::HashSet;
use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::sync::Mutex;

pub struct Bugs {
    pub books_again: bool,
    pub skips_sync: bool,
    pub is_cancelled: bool,
}

struct Shop {
    books: Mutex<Books>,
    bugs: Bugs,
}

struct Books {
    ledger: Ledger,
    booked: HashSet<u64>,
}

pub async fn serve(bugs: Bugs) -> io::Result<()> {
    let (ledger, keys) = Ledger::open().await?;
    tracing::info!(fact = "shop.opened", ?keys);
    // hyper drops a handler whose client has gone, at any await.
    let handler = if bugs.is_cancelled { post(deposit) } else { post(deposit_to_the_end) };
    let shop = Shop { books: Mutex::new(Books { ledger, booked: keys.into_iter().collect() }), bugs };
    let router = Router::new().route("/deposit/{key}", handler).with_state(Arc::new(shop));
    axum::serve(TcpListener::bind("0.0.0.0:8080").await?, router).await
}

async fn deposit_to_the_end(shop: State<Arc<Shop>>, key: Path<u64>) -> StatusCode {
    tokio::spawn(deposit(shop, key)).await.unwrap_or(StatusCode::INTERNAL_SERVER_ERROR)
}

async fn deposit(State(shop): State<Arc<Shop>>, Path(key): Path<u64>) -> StatusCode {
    let Books { ledger, booked } = &mut *shop.books.lock().await;
    if !booked.contains(&key) || shop.bugs.books_again {
        ledger.append(key).await.expect("the disk works");
        if !shop.bugs.skips_sync {
            ledger.sync().await.expect("the disk works");
        }
        booked.insert(key);
        tracing::info!(fact = "shop.booked", key);
    }
    StatusCode::OK
}

pub async fn pay(host: &str, keys: Range<u64>) -> reqwest::Result<()> {
    let client = reqwest::Client::builder().timeout(Duration::from_millis(300)).build()?;
    for key in keys {
        let url = format!("http://{host}:8080/deposit/{key}");
        while !client.post(&url).send().await.is_ok_and(|answer| answer.status().is_success()) {
            pause(100..600).await;
        }
        tracing::info!(fact = "shop.paid", key);
        pause(0..500).await;
    }
    Ok(())
}

async fn pause(millis: Range<u64>) {
    let millis = rand::random_range(millis);
    tokio::time::sleep(Duration::from_millis(millis)).await;
}
