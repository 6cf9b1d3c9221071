//! tonic's server on a multi-thread `#[tokio::main]`, and its channel.

mod app;
mod judge;

pub use judge::Seats;
use stormproof::actor::Role;
use stormproof::hosted::{client, system};

pub fn roles() -> [Role; 2] {
    [
        system("office", "a tonic server that assigns seats", app::main),
        client("buyer", "a tonic client that retries", |share: crate::Share| app::buy(share.keys())),
    ]
}
