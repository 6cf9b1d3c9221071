//! rumqttc promises MQTT's qualities of service across reconnections, as long as its event loop is polled, and that
//! the loop notices a dead connection.

mod broker;

use judges::delivery::{Delivery, Fact};
use judges::work::{content, operation, size, within};
use rumqttc::Outgoing;
use std::time::Duration;
use stormproof::actor::config;
use stormproof::hosted::{Result, Sim, choose, client, node, report, steps};
use tokio::time::sleep;

const TOPIC: &str = "numbers";
/// rumqttc's default for connecting, and for writing.
const NETWORK_TIMEOUT: Duration = Duration::from_secs(5);

config! {
    struct Publisher {
        messages: u64 = share(),
        index: u64 = index(),
        queue: usize = count(10, 0..=10_000, "requests that may wait for the event loop"),
        in_flight: u32 = count(10, 1..=65_535, "the most messages without an acknowledgement"),
        payload_bytes: usize = bytes(0, 0..=1 << 24, "the most bytes in a message, after its number"),
        keep_alive: Duration = millis(5_000, 5_000..=600_000, "time between two pings"),
        pause: Duration = millis(50, 0..=60_000, "time between two bursts"),
        exactly_once: bool = flag(false, "whether it publishes with QoS 2, not 1"),
        mixed: bool = flag(false, "whether the seed may raise some or all messages to QoS 2"),
    }
}

/// The clients for the two versions of MQTT have the same methods, but share no trait.
macro_rules! work {
    ($publisher:ident, $options:ident) => {
        $options.set_keep_alive($publisher.keep_alive).set_pending_throttle(Duration::from_millis(choose([0, 1, 20])));
        let (client, mut events) = AsyncClient::new($options, $publisher.queue);
        let limit = 2 * $publisher.keep_alive + 2 * NETWORK_TIMEOUT;
        let call = format!("a poll of {}", std::any::type_name_of_val(&events));
        tokio::spawn(async move {
            loop {
                match within(limit, &call, events.poll()).await {
                    Ok(Event::Incoming(Incoming::Publish(receipt))) => {
                        let number = receipt.payload[..].try_into().expect("a receipt is a number");
                        report(Fact::Received { message: u64::from_be_bytes(number), once: false });
                    }
                    Ok(Event::Outgoing(Outgoing::AwaitAck(_))) => report(Fact::Collided {}),
                    Ok(_) => {}
                    Err(error) => {
                        eprintln!("{error}");
                        sleep(Duration::from_millis(50)).await;
                    }
                }
            }
        });
        let qualities = choose([[false, false], [false, false], [false, true], [true, true]]);
        let kinds = choose([12, 16]);
        let mut steps = steps($publisher.messages);
        while let Some(step) = steps.next_async().await {
            match choose(0..kinds) {
                0..12 => {
                    let message = $publisher.index << 32 | step.id;
                    let once = (choose(qualities) && $publisher.mixed) || $publisher.exactly_once;
                    let quality = if once { QoS::ExactlyOnce } else { QoS::AtLeastOnce };
                    let payload = [&message.to_be_bytes()[..], &content(size($publisher.payload_bytes))].concat();
                    step.describe(format_args!("publish {message}: {} bytes, {quality:?}", payload.len()));
                    operation($publisher.index, &step, client.publish(TOPIC, quality, false, payload)).await?;
                    report(Fact::Accepted { message, once, inbound: false });
                }
                12..14 => {
                    step.describe("subscribe");
                    client.subscribe(TOPIC, QoS::AtLeastOnce).await?;
                }
                14 => {
                    step.describe("unsubscribe");
                    client.unsubscribe(TOPIC).await?;
                }
                _ => {
                    step.describe("disconnect");
                    client.disconnect().await?;
                }
            }
            sleep($publisher.pause * choose([0, 0, 0, 1])).await;
        }
        return finish().await;
    };
}

async fn publisher(publisher: Publisher) -> Result {
    #[cfg(not(feature = "older"))]
    if choose([false, false, true]) {
        use rumqttc::v5::{AsyncClient, Event, Incoming, MqttOptions, mqttbytes::QoS};
        let mut options = MqttOptions::new(node(), "broker", broker::PORT);
        options.set_clean_start(false).set_outgoing_inflight_upper_limit(publisher.in_flight as u16);
        work!(publisher, options);
    }
    use rumqttc::{AsyncClient, Event, Incoming, MqttOptions, QoS};
    let mut options = MqttOptions::new(node(), "broker", broker::PORT);
    options.set_clean_session(false).set_inflight(publisher.in_flight as u16).set_max_packet_size(1 << 25, 1 << 25);
    work!(publisher, options);
}

async fn finish() -> Result {
    // The event loop has to go on. The oracle waits for what it still holds.
    stormproof::hosted::mark(&stormproof::oracle::Fact::new("workload.done"));
    std::future::pending().await
}

fn main() -> std::process::ExitCode {
    let publisher = client("publisher", "publishes numbers in a persistent session", publisher);
    let sim = Sim::new().servers("broker", 1, broker::run).nodes(1, publisher).oracle::<Delivery>();
    stormproof::main(&sim.registry())
}
