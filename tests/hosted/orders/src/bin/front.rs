//! Turns `PUT /orders/ID/ITEM` into a request to the actor.

use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::{Router, routing::put};
use client::{Client, Cluster};
use orders::Place;
use stormproof_node::actor::{Duration, Retry};

const RETRY: Retry = Retry {
    first: Duration::from_millis(200),
    longest: Duration::from_secs(1),
    deadline: Some(Duration::from_secs(3)),
};

#[tokio::main]
pub async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let actors = Client::new(&Cluster::read("cluster.toml")?.role("orders")?);
    let app = Router::new().route("/orders/{id}/{item}", put(place)).with_state(actors);
    let address = std::env::args().nth(1).ok_or("name an address to listen on")?;
    let listener = tokio::net::TcpListener::bind(&address).await?;
    println!("listening on {address}");
    Ok(axum::serve(listener, app).await?)
}

async fn place(State(actors): State<Client>, Path((id, item)): Path<(u64, u64)>) -> (StatusCode, String) {
    match actors.ask_with_id(id, Place { item }, RETRY).await {
        Ok(()) => (StatusCode::OK, format!("order {id} is accepted\n")),
        // The order may have been accepted all the same, so the caller must try again with the same id.
        Err(error) => (StatusCode::SERVICE_UNAVAILABLE, format!("{error}\n")),
    }
}
