//! chitchat promises that every node learns the keys of every other, also deletions whose tombstones it has missed,
//! and takes every node that it can reach for alive.

use chitchat::transport::UdpTransport;
use chitchat::{Chitchat, ChitchatConfig, ChitchatId, FailureDetectorConfig, NodeState, spawn_chitchat};
use judges::gossip::{Fact, Gossip};
use judges::work::size;
use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::net::SocketAddr;
use std::time::{Duration, SystemTime};
use stormproof::actor::config;
use stormproof::hosted::{Result, Sim, Step, choose, nodes, report, steps};

const PORT: u16 = 7280;

config! {
    struct Peer {
        index: u64 = index(),
        changes: u64 = count(40, 0..=10_000, "changes of its keys after each start"),
        interval: Duration = millis(100, 10..=10_000, "time between two rounds of gossip"),
        grace: Duration = millis(1_000, 10..=3_600_000, "how long tombstones are kept"),
        dead_grace: Duration = millis(3_600_000, 1_000..=86_400_000, "how long the keys of a dead node are kept"),
        keys: usize = count(4, 1..=10_000, "the number of different keys"),
        seeds: usize = count(100, 1..=100, "how many nodes it knows at its start"),
        value_bytes: usize = bytes(16, 1..=30_000, "the longest value"),
    }
}

async fn peer(peer: Peer) -> Result {
    let mut addresses = Vec::new();
    for node in nodes("peer") {
        addresses.extend(tokio::net::lookup_host((node, PORT)).await?.find(SocketAddr::is_ipv4));
    }
    let address = addresses[peer.index as usize];
    let generation = SystemTime::UNIX_EPOCH.elapsed()?.as_micros() as u64;
    let config = ChitchatConfig {
        chitchat_id: ChitchatId::new(peer.index.to_string(), generation, address),
        cluster_id: "cluster".to_owned(),
        gossip_interval: peer.interval,
        listen_addr: address,
        seed_nodes: addresses.iter().take(peer.seeds).map(SocketAddr::to_string).collect(),
        failure_detector_config: FailureDetectorConfig {
            initial_interval: 5 * peer.interval,
            max_interval: 10 * peer.interval,
            dead_node_grace_period: peer.dead_grace,
            ..FailureDetectorConfig::default()
        },
        marked_for_deletion_grace_period: peer.grace,
        catchup_callback: None,
        extra_liveness_predicate: None,
        #[cfg(not(feature = "older"))]
        protocol_version: chitchat::ProtocolVersion::V0,
    };
    let handle = spawn_chitchat(config, Vec::new(), &UdpTransport).await?;
    let (shared, mut reported) = (handle.chitchat(), BTreeMap::new());
    let mut changes = steps(peer.changes);
    let mut settled = None;
    loop {
        let step = if settled.is_some() { None } else { changes.next_async().await };
        let mut chitchat = shared.lock().await;
        let own = chitchat.self_node_state();
        if let Some(step) = step {
            change(own, &peer, &step);
        } else if settled.replace(digest(own)) != Some(digest(own)) {
            // Again whenever a key expires.
            report(Fact::Settled { node: peer.index, digest: digest(own) });
        }
        for (node, digest) in view(&chitchat)? {
            if reported.insert(node, digest) != Some(digest) {
                report(Fact::Sees { node, digest });
            }
        }
        drop(chitchat);
        tokio::time::sleep(peer.interval * choose(1..4)).await;
    }
}

fn change(own: &mut NodeState, peer: &Peer, step: &Step) {
    let key = format!("key{}", choose(0..peer.keys));
    match choose(0..8) {
        0..3 => {
            step.describe(format_args!("delete {key}"));
            own.delete(&key);
        }
        3..6 => {
            step.describe(format_args!("set {key}"));
            own.set(key, value(step, size(peer.value_bytes)));
        }
        6 => {
            step.describe(format_args!("set {key} until it expires"));
            own.set_with_ttl(key, value(step, size(peer.value_bytes)));
        }
        _ => {
            step.describe(format_args!("let {key} expire"));
            own.delete_after_ttl(&key);
        }
    }
}

/// A text that still fills a datagram when it is compressed.
fn value(step: &Step, len: usize) -> String {
    let mut state = step.id;
    let mut text = step.id.to_string();
    while text.len() < len {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        text.push(char::from(b'0' + (state >> 58) as u8));
    }
    text
}

/// The digest of each node's latest generation, which is the last in order; 0 if that is taken for dead.
fn view(chitchat: &Chitchat) -> Result<BTreeMap<u64, u64>> {
    let mut digests = BTreeMap::new();
    for (id, state) in chitchat.node_states() {
        let is_live = chitchat.live_nodes().any(|live| live == id);
        digests.insert(id.node_id.parse()?, if is_live { digest(state) } else { 0 });
    }
    Ok(digests)
}

fn digest(state: &NodeState) -> u64 {
    let mut hasher = DefaultHasher::new();
    state.key_values().for_each(|pair| pair.hash(&mut hasher));
    hasher.finish()
}

fn main() -> std::process::ExitCode {
    stormproof::main(&Sim::new().servers("peer", 1, peer).oracle::<Gossip>().registry())
}
