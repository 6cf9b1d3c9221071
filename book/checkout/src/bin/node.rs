//! Runs the checkout from a cluster file, with the payment service at `$PAYMENTS`.

#![allow(clippy::disallowed_methods, reason = "effects are ordinary async code")]

use checkout::{Charge, Refund, testing::roles};
use stormproof::node::{self, Catalog, perform};

/// Only an answer ends an effect. After an error, it is repeated with the same key.
async fn post(path: String, key: u128) -> Result<bool, Box<dyn std::error::Error>> {
    let request =
        ureq::post(format!("{}/{path}", std::env::var("PAYMENTS")?)).header("Idempotency-Key", key.to_string());
    match tokio::task::spawn_blocking(|| request.send_empty()).await? {
        Err(ureq::Error::StatusCode(402)) => Ok(false),
        response => Ok(response.map(|_| true)?),
    }
}

fn main() -> std::process::ExitCode {
    let effects = vec![
        perform(async |key, Charge(order)| post(format!("charges/{order}"), key).await),
        perform(async |key, Refund(order)| post(format!("refunds/{order}"), key).await.map(drop)),
    ];
    node::main(&Catalog { roles: roles(), effects, ..Catalog::default() })
}
