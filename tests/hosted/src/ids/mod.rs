//! actix under `#[actix::main]`: a supervisor, the registry and an `Arbiter`.

mod app;
mod judge;

pub use judge::Rising;
use stormproof::actor::Role;
use stormproof::hosted::{client, system};

pub fn roles() -> [Role; 2] {
    [
        system("issuer", "actix actors that issue ids", app::main),
        client("taker", "takes ids, and makes an actor fail", |share: crate::Share| app::take(share.keys())),
    ]
}
