//! chitchat promises that every node learns the keys of every other, also deletions whose tombstones it has missed.

use chitchat::transport::UdpTransport;
use chitchat::{Chitchat, ChitchatConfig, ChitchatId, FailureDetectorConfig, NodeState, spawn_chitchat};
use judges::gossip::{Fact, Gossip};
use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::net::SocketAddr;
use std::time::{Duration, SystemTime};
use stormproof::hosted::{Result, Sim, choose, nodes, report, steps};
use stormproof::prelude::config;

const PORT: u16 = 7280;

config! {
    struct Peer {
        index: u64 = index(),
        changes: u64 = count(40, 0..=10_000, "changes of its keys after each start"),
        interval: Duration = millis(100, 10..=10_000, "time between two rounds of gossip"),
        grace: Duration = millis(1_000, 10..=3_600_000, "how long tombstones are kept"),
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
        seed_nodes: addresses.iter().map(SocketAddr::to_string).collect(),
        failure_detector_config: FailureDetectorConfig::default(),
        marked_for_deletion_grace_period: peer.grace,
        catchup_callback: None,
        extra_liveness_predicate: None,
        #[cfg(not(feature = "older"))]
        protocol_version: chitchat::ProtocolVersion::V0,
    };
    let handle = spawn_chitchat(config, Vec::new(), &UdpTransport).await?;
    let (shared, mut reported) = (handle.chitchat(), BTreeMap::new());
    let mut changes = steps(peer.changes);
    let mut is_settled = false;
    loop {
        let step = if is_settled { None } else { changes.next_async().await };
        let mut chitchat = shared.lock().await;
        let own = chitchat.self_node_state();
        let key = format!("key{}", choose(0..4));
        match step {
            Some(step) if choose([true, false]) => {
                step.describe(format_args!("delete {key}"));
                own.delete(&key);
            }
            Some(step) => {
                step.describe(format_args!("set {key}"));
                let letters = (0..=choose(0..peer.value_bytes)).map(|_| char::from(b'a' + choose(0..25)));
                own.set(key, letters.collect::<String>());
            }
            None if is_settled => {}
            None => {
                is_settled = true;
                report(Fact::Settled { node: peer.index, digest: digest(own) });
            }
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

/// The digest of each node's latest generation, which is the last in order.
fn view(chitchat: &Chitchat) -> Result<BTreeMap<u64, u64>> {
    chitchat.node_states().iter().map(|(id, state)| Ok((id.node_id.parse()?, digest(state)))).collect()
}

fn digest(state: &NodeState) -> u64 {
    let mut hasher = DefaultHasher::new();
    state.key_values().for_each(|pair| pair.hash(&mut hasher));
    hasher.finish()
}

fn main() -> std::process::ExitCode {
    stormproof::main(&Sim::new().servers("peer", 1, peer).judge::<Gossip>().registry())
}
