//! The programs of `src/bin`, each on a simulated machine, and a customer.

#[path = "../../src/bin/courier.rs"]
pub mod courier;
#[path = "../../src/bin/front.rs"]
mod front;
#[path = "../../src/bin/node.rs"]
mod node;

use std::time::Duration;
use stormproof::general::delivery::Fact;
use stormproof::hosted::{Result, Sim, report};
use tokio::time::sleep;

pub const ORDERS: u64 = 8;

/// In the simulator, the name of a node is also its host name.
const CLUSTER: &str = "name = 'shop'\nopen = true\nnodes.orders-0 = 'orders-0:7860'";

/// All except the courier, the customer and the outside service.
pub fn system() -> Sim {
    Sim::new()
        .servers("orders", 1, node::main)
        .args("orders", ["node", "--node", "{{node.name}}"])
        .file("orders", "cluster.toml", CLUSTER)
        .servers("front", 1, front::main)
        .args("front", ["0.0.0.0:80"])
        .file("front", "cluster.toml", CLUSTER)
        .file("courier", "cluster.toml", CLUSTER)
}

pub async fn place_orders() -> Result {
    let http = reqwest::Client::builder().timeout(Duration::from_secs(5)).build()?;
    for item in 1..=ORDERS {
        report(Fact::Sent { message: item.into() });
        let url = format!("http://front/orders/{}/{item}", 1000 + item);
        while !http.put(&url).send().await.is_ok_and(|response| response.status().is_success()) {
            sleep(Duration::from_millis(200)).await;
        }
        sleep(Duration::from_millis(300)).await;
    }
    Ok(())
}
