//! rumqttc promises MQTT's qualities of service across reconnections, as long as its event loop is polled.

mod broker;

use judges::delivery::{Delivery, Fact};
use rumqttc::{AsyncClient, MqttOptions, QoS};
use std::time::Duration;
use stormproof::hosted::{Result, Sim, choose, client, node, report, steps};
use stormproof::prelude::config;
use tokio::time::sleep;

config! {
    struct Publisher {
        messages: u64 = share(),
        index: u64 = index(),
        queue: usize = count(10, 0..=10_000, "requests that may wait for the event loop"),
        exactly_once: bool = flag(false, "whether it publishes with QoS 2, not 1"),
    }
}

async fn publisher(publisher: Publisher) -> Result {
    let mut options = MqttOptions::new(node(), "broker", broker::PORT);
    options
        .set_clean_session(false)
        .set_keep_alive(Duration::from_secs(5))
        .set_inflight(choose([1, 3, 10, 100]))
        .set_pending_throttle(Duration::from_millis(choose([0, 1, 20])));
    let (client, mut events) = AsyncClient::new(options, publisher.queue);
    tokio::spawn(async move {
        loop {
            if events.poll().await.is_err() {
                sleep(Duration::from_millis(50)).await;
            }
        }
    });
    let quality = if publisher.exactly_once { QoS::ExactlyOnce } else { QoS::AtLeastOnce };
    let mut steps = steps(publisher.messages);
    while let Some(step) = steps.next_async().await {
        let message = publisher.index << 32 | step.id;
        step.describe(format_args!("publish {message}"));
        client.publish("numbers", quality, false, message.to_be_bytes()).await?;
        report(Fact::Accepted { message });
        sleep(Duration::from_millis(choose([0, 0, 0, 50]))).await;
    }
    // The event loop has to go on. The oracle waits for what it still holds.
    stormproof::hosted::mark(&stormproof::contract::Mark::new("workload.done"));
    std::future::pending().await
}

fn main() -> std::process::ExitCode {
    let publisher = client("publisher", "publishes numbers in a persistent session", publisher);
    let sim = Sim::new().servers("broker", 1, broker::run).nodes(1, publisher).judge::<Delivery>();
    stormproof::main(&sim.registry())
}
