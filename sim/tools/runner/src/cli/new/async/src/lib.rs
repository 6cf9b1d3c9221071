//! Runs the shop and its client as nodes of the simulator.

mod testing;

pub use testing::Orders;

use service::Options;
use stormproof::actor::{Duration, config, defects};
use stormproof::hosted;
use stormproof::oracle::{Oracle, oracle};
use stormproof::testing::Registry;

defects! {
    D01 Unsynced = "an order is confirmed before it is on the disk"
}

config! {
    /// Configuration of the shop.
    pub struct ShopConfig {
        planted: Planted = planted(),
    }
}

/// Runs from the start, and again after every crash.
async fn shop(config: ShopConfig) -> std::io::Result<()> {
    let options = Options { syncs: !config.planted.has(Defect::Unsynced) };
    service::serve("0.0.0.0:8080", options).await
}

config! {
    /// Configuration of a customer. Scenario files can set `pause`.
    pub struct CustomerConfig {
        index: u64 = index(),
        orders: u64 = share(),
        pause: Duration = millis(500, 0..=10_000, "the time between two orders"),
    }
}

async fn customer(config: CustomerConfig) {
    // The simulator hands the steps out, so that `shrink` can remove any one.
    let mut steps = hosted::steps(config.orders);
    while let Some(step) = steps.next_async().await {
        let order = config.index * 1_000_000 + step.id;
        step.describe(format_args!("place order {order}"));
        // A role's name is also a host name.
        service::client::place("shop:8080", order).await;
        tokio::time::sleep(config.pause).await;
    }
}

/// Everything that scenario files can name.
pub fn registry() -> Registry {
    let roles =
        vec![hosted::system("shop", "books orders", shop), hosted::client("customer", "places orders", customer)];
    Registry::of(roles, [oracle::<Orders>()]).with_defect(Defect::Unsynced, Orders::NAME, "scenarios/unsynced.toml")
}
