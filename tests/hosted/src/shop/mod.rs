//! axum, actix-web, reqwest and `tokio::fs`, with three planted defects.

mod app;
mod judge;
mod web;

pub use judge::Once;
use stormproof::actor::Role;
use stormproof::actor::{config, defects};
use stormproof::hosted::{client, system};

defects! {
    X01 BooksAgain = "a request that comes again is booked again",
    X02 SkipsSync = "a booking is answered before it is durable",
    X03 IsCancelled = "a handler is cancelled between its write and its note of the key",
}

config! {
    struct Shop {
        planted: Planted = planted(),
    }
}

pub fn roles() -> [Role; 4] {
    let serve = |Shop { planted }| {
        app::serve(app::Bugs {
            books_again: planted.has(Defect::BooksAgain),
            skips_sync: planted.has(Defect::SkipsSync),
            is_cancelled: planted.has(Defect::IsCancelled),
        })
    };
    [
        system("shop", "an axum server with a ledger", serve),
        client("payer", "a reqwest client that retries", |share: crate::Share| app::pay("shop", share.keys())),
        system("web", "an actix-web server with a ledger", web::main),
        client("visitor", "the same client for that server", |share: crate::Share| app::pay("web", share.keys())),
    ]
}
