//! The same shop on actix-web, as a service: it takes an argument, a variable and a file, and stops on `SIGTERM`.

use crate::ledger::Ledger;
use actix_web::web::{Data, Path, post};
use actix_web::{App, HttpResponse, HttpServer};
use std::error::Error;
use tokio::sync::{mpsc, oneshot};

struct Deposit {
    key: u64,
    booked: oneshot::Sender<()>,
}

struct Shop {
    deposits: mpsc::UnboundedSender<Deposit>,
    /// actix-web sends them in the order of a map that hashes addresses.
    headers: String,
}

pub fn main() -> Result<(), Box<dyn Error>> {
    let address = std::env::args().nth(1).ok_or("name the address to listen on")?;
    let headers = std::fs::read_to_string(std::env::var("HEADERS")?)?;
    actix_web::rt::System::new().block_on(async {
        let (deposits, queue) = mpsc::unbounded_channel();
        let shop = Data::new(Shop { deposits, headers });
        let app = move || App::new().app_data(shop.clone()).route("/deposit/{key}", post().to(deposit));
        actix_web::rt::spawn(async { keep_books(queue).await.expect("the disk works") });
        HttpServer::new(app).shutdown_timeout(1).bind(address)?.run().await?;
        tracing::info!(fact = "web.stopped");
        Ok(())
    })
}

async fn keep_books(mut queue: mpsc::UnboundedReceiver<Deposit>) -> std::io::Result<()> {
    let (mut ledger, mut keys) = Ledger::open().await?;
    tracing::info!(fact = "shop.opened", ?keys);
    while let Some(Deposit { key, booked }) = queue.recv().await {
        if !keys.contains(&key) {
            ledger.append(key).await?;
            ledger.sync().await?;
            keys.push(key);
            tracing::info!(fact = "shop.booked", key);
        }
        // The client may have given up.
        let _ = booked.send(());
    }
    Ok(())
}

async fn deposit(shop: Data<Shop>, key: Path<u64>) -> HttpResponse {
    let (booked, confirmed) = oneshot::channel();
    if shop.deposits.send(Deposit { key: *key, booked }).is_err() || confirmed.await.is_err() {
        return HttpResponse::ServiceUnavailable().finish();
    }
    let mut response = HttpResponse::Ok();
    for header in shop.headers.lines().filter_map(|line| line.split_once(": ")) {
        response.insert_header(header);
    }
    response.finish()
}
