//! A cluster of three machines: a server with its directory, a relay, and its front. A consumer that resumes from its
//! cursor gets every record, and what a replay from the start gets.

use crate::{Share, machine};
use atproto::message::{Change, Write};
use atproto::wire::frame::Frame;
use client::Client;
use futures_util::StreamExt;
use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;
use stormproof::actor::Retry;
use stormproof::hosted::Result;
use stormproof_node::node::{Catalog, Cluster, Embedded};
use stormproof_systems::atproto::real::dial::{Dialer, Reach};
use stormproof_systems::atproto::real::front;
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{sleep, timeout};

const FILE: &str = "cluster.toml";
const TIMEOUT: Duration = Duration::from_secs(3);
const PAUSE: Duration = Duration::from_millis(300);

/// Events by their numbers.
type Events = BTreeMap<u64, Vec<u8>>;

fn write_cluster_file() -> Result {
    let (network, relay) = (machine::address("network")?, machine::address("relay")?);
    let nodes = format!("directory-0 = \"{network}:7800\"\npds-0 = \"{network}:7801\"\nrelay-0 = \"{relay}:7802\"");
    Ok(std::fs::write(FILE, format!("name = \"atproto\"\ndata = \"data\"\nopen = true\n[nodes]\n{nodes}\n"))?)
}

fn client_of(role: &str) -> Result<Client> {
    write_cluster_file()?;
    Ok(Client::new(&client::Cluster::read(FILE)?.role(role)?))
}

pub fn host(nodes: &[&str]) -> Result {
    machine::prepare()?;
    write_cluster_file()?;
    let catalog = Catalog { roles: atproto::roles(), metrics: atproto::METRICS.to_vec(), ..Catalog::default() };
    let nodes = Embedded::launch_nodes(Cluster::load(Path::new(FILE), &catalog)?, nodes, &catalog)?;
    while !nodes.has_ended() {
        std::thread::sleep(TIMEOUT);
    }
    Err(nodes.stop().to_string().into())
}

#[tokio::main]
pub async fn front() -> Result {
    let (relay, dialer) = (client_of("relay")?, Dialer::new(Reach::Everywhere)?);
    let config = front::Config { relay, archive: None, dialer, password: None, is_open: true };
    front::serve(TcpListener::bind("0.0.0.0:2470").await?, config).await;
    Err("the listener has failed".into())
}

pub async fn consume(share: Share) -> Result {
    let (server, mut live) = (client_of("pds")?, Events::new());
    for nth in 0..share.requests {
        let text = format!("record {nth} of client {}.", share.client);
        let change = Change::Records(vec![(format!("app.bsky.feed.post/{}-{nth}", share.client), Some(text.clone()))]);
        let retry = Retry { first: TIMEOUT, longest: TIMEOUT, deadline: None };
        let has_text = |event: &Vec<u8>| event.windows(text.len()).any(|part| part == text.as_bytes());
        while !live.values().any(has_text) {
            // It changes nothing if the account does not exist yet, or has the record already.
            server.ask(Write { account: 0, change: change.clone() }, retry).await?;
            follow(&mut live, |events| events.values().any(has_text)).await;
        }
        sleep(PAUSE).await;
    }
    let mut replayed = Events::new();
    let is_whole = |events: &Events| events.keys().next_back() >= live.keys().next_back();
    while !is_whole(&replayed) {
        follow(&mut replayed, is_whole).await;
    }
    assert!(replayed == live, "a replay differs from the live stream");
    Ok(())
}

/// Reads on from the last event for a while, over a new connection.
async fn follow(events: &mut Events, is_enough: impl Fn(&Events) -> bool) {
    if timeout(TIMEOUT, read(events, is_enough)).await.is_ok_and(|read| read.is_err()) {
        sleep(PAUSE).await;
    }
}

async fn read(events: &mut Events, is_enough: impl Fn(&Events) -> bool) -> Result {
    let mut cursor = events.keys().next_back().copied().unwrap_or(0);
    let address = format!("ws://front:2470/xrpc/com.atproto.sync.subscribeRepos?cursor={cursor}");
    let builder = tokio_websockets::ClientBuilder::new().uri(&address)?;
    let (mut socket, _) = builder.connect_on(TcpStream::connect("front:2470").await?).await?;
    while !is_enough(events) {
        let message = socket.next().await.ok_or("the stream has ended")??;
        if !message.is_binary() {
            continue;
        }
        let frame = Frame::decode(message.as_payload()).expect("the front sends valid frames");
        let Some(seq) = frame.seq() else { continue };
        assert!(seq > cursor, "event {seq} follows {cursor}");
        events.insert(seq, message.as_payload().to_vec());
        cursor = seq;
    }
    Ok(())
}
