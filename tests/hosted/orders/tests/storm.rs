//! Each accepted order reaches the warehouse exactly once.

mod system;

use axum::{Router, extract::Path, routing::put};
use std::collections::BTreeSet;
use std::sync::Mutex;
use stormproof::general::delivery::Fact;
use stormproof::hosted::{Result, report};

/// Stands in for the outside service, which ignores an id that it has seen.
async fn warehouse() -> Result {
    static SEEN: Mutex<BTreeSet<u64>> = Mutex::new(BTreeSet::new());
    let ship = async |Path((id, item)): Path<(u64, u64)>| {
        if SEEN.lock().expect("no handler has panicked").insert(id) {
            report(Fact::Received { consumer: "warehouse".into(), message: item.into() });
        }
    };
    let app = Router::new().route("/shipments/{id}/{item}", put(ship));
    Ok(axum::serve(tokio::net::TcpListener::bind("0.0.0.0:80").await?, app).await?)
}

/// The stand-in has only its memory, so it must not crash.
const FAULTS: &str = r#"
fault = [
    { kind = "process_crash", every = "0s..2s", operations = "1..30", target = ["orders", "front", "courier"] },
    { kind = "power_loss", every = "0s..2s", operations = "1..30", target = ["orders", "front", "courier"] },
    { kind = "partition", every = "0s..2s" },
]
limits.safety = "10s"
"#;

#[test]
fn each_order_is_shipped_once() {
    system::system()
        .servers("courier", 1, system::courier::main)
        .args("courier", ["http://warehouse"])
        .server("warehouse", warehouse)
        .client("customer", system::place_orders)
        .with(FAULTS)
        .seeds(0..100)
        .run();
}
