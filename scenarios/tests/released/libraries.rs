//! Reads stored data that no command prints, through the libraries.

use super::sandbox::Sandbox;
use super::{FIRST, SECOND, TIMEOUT, transcript};
use archive::identities::{Identity, Name, Server, Status};
use atproto::message::{Batch, Follow, Sighting, Subscribe};
use atproto::stream::parts::Joiner;
use atproto::stream::store::keys::Keys;
use client::Cluster;
use client::blocking::Client;
use contract::calls::Retry;
use contract::{Blob, Disk, Duration, Wall, codec};
use host::storage::DirStorage;
use log::Log;
use runner::cover;
use search::sweep::reach;
use search::sweep::reach::Share;
use serde::de::DeserializeOwned;
use std::fs;

pub const RETRY: Retry =
    Retry { first: Duration::from_secs(1), longest: Duration::from_secs(5), deadline: Some(TIMEOUT) };

/// Decodes a list of replies that the release gave.
fn replies<T: DeserializeOwned>(sandbox: &Sandbox, file: &str) -> Vec<T> {
    let replies: Vec<T> = codec::decode_large(&fs::read(sandbox.folder.join(file)).unwrap()).unwrap();
    assert!(!replies.is_empty(), "{file} is empty");
    replies
}

pub fn client_of(sandbox: &Sandbox, role: &str) -> Client {
    let cluster = Cluster::read(sandbox.folder.join("cluster.toml")).unwrap();
    Client::new(&cluster.role(role).unwrap()).unwrap()
}

fn joined(batches: Vec<Batch>) -> Vec<Blob> {
    let mut joiner = Joiner::default();
    let mut events = Vec::new();
    for batch in batches {
        events.extend(joiner.join(batch).messages);
    }
    events
}

/// All events that a relay has kept.
fn window_of(relay: &Client) -> Vec<Blob> {
    let mut batches: Vec<Batch> = Vec::new();
    loop {
        let cursor = Some(batches.last().map_or(0, |batch| batch.cursor));
        let batch = relay.ask(Subscribe { server: String::new(), connection: 1, cursor }, RETRY).unwrap();
        if Some(batch.cursor) <= cursor {
            return joined(batches);
        }
        batches.push(batch);
    }
}

#[test]
fn a_relay_and_a_mesh_keep_their_accounts_and_events() {
    let mut sandbox = Sandbox::copy_of(SECOND, "relay");
    transcript::replay(&mut sandbox).unwrap_or_else(|error| panic!("{error}"));
    let window = window_of(&client_of(&sandbox, "relay"));
    // `assert_eq!` would print the large commit twice.
    assert!(window == joined(replies(&sandbox, "stream.bin")), "the relay's {} events differ", window.len());
    let sightings = client_of(&sandbox, "mesh").ask(Follow { after: 0 }, RETRY).unwrap();
    assert_eq!(sightings, replies::<Sighting>(&sandbox, "sightings.bin"));
}

/// A node would look these keys up again, because they expire after two days.
#[test]
fn a_key_cache_opens() {
    let sandbox = Sandbox::copy_of(SECOND, "relay");
    for folder in ["data/relay-0/disk", "data/mesh-0/disk"] {
        let mut storage = DirStorage::open_dir(&sandbox.folder.join(folder), 8).unwrap();
        let disk = &mut Disk::new(&mut storage);
        let keys = Keys::open(disk);
        for Sighting { did, key, .. } in replies(&sandbox, "sightings.bin") {
            assert_eq!(keys.untrusted(&did, disk), Some(key), "{did} in {folder}");
        }
    }
}

/// The format `part/1` occurs in messages between nodes, and therefore in their recordings.
#[test]
fn the_parts_of_an_event_are_joined() {
    let sandbox = Sandbox::copy_of(SECOND, "parts");
    let parts = replies(&sandbox, "replies.bin");
    assert_eq!(parts.len(), 3);
    assert_eq!(joined(parts), [Blob::from(fs::read(sandbox.folder.join("event.cbor")).unwrap())]);
}

#[test]
fn an_identity_table_opens() {
    let name = |number: u32| Name::of(&format!("did:web:{number}.test").parse().unwrap());
    let expires = Wall(60_000_000_000);
    let identity =
        |number| Identity { key: None, server: Server::new(number).unwrap(), status: Status::TakenDown, expires };
    for release in [FIRST, SECOND] {
        let sandbox = Sandbox::copy_of(release, "identities");
        let mut table = stormproof_systems::archive::real::IdentityFiles::open(&sandbox.folder, 8, 0).unwrap();
        table.put(name(4), &identity(4), Wall(0)).unwrap();
        table.flush().unwrap();
        for number in 1..=4 {
            assert_eq!(table.get(name(number), Wall(0)), Some(identity(number)), "{release}");
        }
    }
}

#[test]
fn learned_marks_open() {
    let sandbox = Sandbox::copy_of(SECOND, "simulator");
    let learned = reach::usual(sandbox.folder.join("learned/edge.toml").to_str().unwrap()).unwrap();
    assert_eq!(learned.facts.len(), 14);
    assert_eq!(learned.facts["edge.gate_busy"], Share { seen: 2, of: 40 });
}

#[test]
fn the_setting_of_an_intake_opens() {
    let sandbox = Sandbox::copy_of(SECOND, "territories");
    let mut storage = DirStorage::open_dir(&sandbox.folder.join("data/intake-0/disk"), 8).unwrap();
    let mut subgraphs: Vec<u32> = Vec::new();
    Log::recover(("subgraphs.log", 1 << 20), 0, &mut Disk::new(&mut storage), |_, count| subgraphs.push(count))
        .unwrap();
    assert_eq!(subgraphs, [4]);
}

/// `mutants` reads its journal only after it has built a project.
#[test]
fn the_outcomes_of_mutants_open() {
    let file = format!("{}/{SECOND}/cover/mutants.jsonl", super::FIXTURES).into();
    let outcomes = cover::mutants::Journal { file, basis: "50ad22818d79c69c".to_owned() }.read().unwrap();
    assert_eq!(outcomes.len(), 3);
    assert_eq!(outcomes["823d30368d56"].found.as_deref(), Some("money/M3: money appeared or vanished"));
    assert_eq!(outcomes["9778ca8c0e13"].found, None);
    assert_eq!(outcomes["a286cc0ad81a"].line, 154);
}
