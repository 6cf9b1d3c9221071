//! Boots single actors on released files, for state that shows only in their messages to peers.

use super::{FIXTURES, THIRD, files};
use atproto::message::{Repos, Resolve, Subscribe, Verified, Verify};
use atproto::relay::{self, Relay};
use atproto::repair::ChunkRequest;
use atproto::stream::status::StatusRequest;
use atproto::stream::{intake, parts};
use atproto::wire::Cid;
use component::config::defaults;
use component::{Question, ReplyMessage, RequestMessage, Service, Serving};
use contract::cell::{Cell, blueprint};
use contract::plan::Directory;
use contract::{Blob, Disk, Duration, Open, ProcessId, codec};
use rls::bookie::Bookie;
use rls::message::{BookieReply, BookieRequest, LedgerId};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;
use std::sync::Arc;
use stormproof::testing::FakeHost;

/// The test plays all peers of an actor.
const PEER: ProcessId = ProcessId(1);

struct Node {
    host: FakeHost,
    cell: Box<dyn Cell>,
}

impl Node {
    fn boot<S: Service>(fixture: &str, config: Arc<S::Config>) -> Node {
        let folder = Path::new(FIXTURES).join(THIRD).join(fixture);
        let mut host = FakeHost::default();
        host.disk.in_place = true;
        let mut disk = Disk::new(&mut host.disk);
        for name in files::names(&folder).unwrap() {
            let file = disk.open(&name, Open::Create).unwrap();
            disk.append_all(file, &fs::read(folder.join(name)).unwrap()).unwrap();
            disk.close(file);
        }
        let cell = blueprint::<Serving<S>>(config).boot(&mut host).unwrap();
        Node { host, cell }
    }

    /// Lets a quarter of a second pass.
    fn tick(&mut self) {
        let end = self.host.now + Duration::from_millis(250);
        while let Some(alarm) = self.host.next_alarm(end) {
            self.cell.fire(alarm, &mut self.host).unwrap();
        }
    }

    fn ask<Q: Question>(&mut self, question: Q) -> Q::Answer {
        let request = RequestMessage { id: 1, reply_to: Directory::known(PEER), question };
        self.cell.deliver(PEER, Box::new(request), &mut self.host).unwrap();
        self.tick();
        self.host.take::<ReplyMessage<Q>>().pop().expect("the actor replies").1.answer
    }

    fn reply<Q: Question>(&mut self, id: u64, answer: Q::Answer) {
        self.cell.deliver(PEER, Box::new(ReplyMessage::<Q> { id, answer }), &mut self.host).unwrap();
    }
}

/// The servers and the directory around a relay.
#[derive(Default, Serialize, Deserialize)]
struct Network {
    /// The events of each server.
    streams: BTreeMap<String, Vec<Blob>>,
    /// The DID document of each account.
    documents: BTreeMap<String, Blob>,
}

impl Network {
    /// Serves streams and lookups for 15 seconds. Returns the URLs that the relay has also requested, without a reply.
    fn serve(&self, relay: &mut Node) -> BTreeSet<String> {
        let mut urls = BTreeSet::new();
        for _ in 0..60 {
            for (_, request) in std::mem::take(&mut relay.host.sent) {
                let request = request.into_any();
                if let Some(RequestMessage { id, question, .. }) = request.downcast_ref::<RequestMessage<Subscribe>>() {
                    let download = ChunkRequest::of(question).map(|chunk| chunk.url.to_owned());
                    if let Some(url) = download.or_else(|| StatusRequest::of(question).map(StatusRequest::url)) {
                        urls.insert(url);
                        continue;
                    }
                    let cursor = question.cursor.unwrap_or(0);
                    let events = (1..).zip(self.streams[&question.server].clone()).skip(cursor as usize);
                    relay.reply::<Subscribe>(*id, parts::page(cursor, events, 1 << 20));
                } else if let Some(RequestMessage { id, question, .. }) =
                    request.downcast_ref::<RequestMessage<Resolve>>()
                {
                    relay.reply::<Resolve>(*id, self.documents.get(&question.did).cloned());
                } else if let Some(RequestMessage { id, .. }) = request.downcast_ref::<RequestMessage<Verify>>() {
                    relay.reply::<Verify>(*id, Verified::Valid(Cid::of_cbor(b"")));
                }
            }
            relay.tick();
        }
        urls
    }
}

fn relay_config() -> relay::Config {
    let intake = intake::Config {
        servers: vec![Directory::known(PEER)],
        directory: Directory::known(PEER),
        workers: vec![Directory::known(PEER)],
        patience: Duration::from_secs(5),
        again: defaults().unwrap(),
        planted: atproto::planted::Planted::default(),
    };
    relay::Config {
        intake: Arc::new(intake),
        outlet: defaults().unwrap(),
        limits: defaults().unwrap(),
        server_accounts: 100,
        public_accounts: 100,
        taken_down: 0,
        hidden: 0,
        archive_outage: Duration::from_secs(60),
    }
}

/// The account `moved` has left a.test, which then called it deleted. The key `#consumers` says that nobody was told so.
#[test]
fn a_relay_remembers_the_status_that_it_announced() {
    let mut relay = Node::boot::<Relay>("relay/disk", Arc::new(relay_config()));
    let repos = relay.ask(Repos { from: String::new(), count: 9 });
    let statuses: Vec<_> = repos.iter().map(|repo| (&*repo.did, repo.status.as_deref())).collect();
    assert_eq!(
        statuses,
        [("did:web:busy.test", None), ("did:web:moved.test", None), ("did:web:off.test", Some("takendown"))]
    );
}

#[test]
fn a_relay_resumes_its_checks_and_remembers_statuses_that_it_withheld() {
    let network = fs::read(format!("{FIXTURES}/{THIRD}/relay/network.bin")).unwrap();
    let mut relay = Node::boot::<Relay>("relay/disk", Arc::new(relay_config()));
    let urls = codec::decode::<Network>(&network).unwrap().serve(&mut relay);
    for (cause, start, part) in [
        ("a record `m` that names an account", "https://a.test/xrpc/com.atproto.sync.getRepoStatus", "moved.test"),
        ("a record `m` for a server with a gap", "https://c.test/xrpc/com.atproto.sync.listRepos", ""),
        // This account now commits on a server that has called it inactive.
        ("an entry `Status`", "https://b.test/xrpc/com.atproto.sync.getRepoStatus", "arriving.test"),
    ] {
        assert!(urls.iter().any(|url| url.starts_with(start) && url.contains(part)), "{cause} is lost: {urls:?}");
    }
}

/// Logs 0 to 2 got one record each. Then the disk was full, log 0 was sealed, and log 1 was trimmed.
#[test]
fn the_notes_of_a_full_bookie_seal_and_trim() {
    let mut bookie = Node::boot::<Bookie>("notes", defaults().unwrap());
    for (log, is_fenced, payloads) in [(0, true, vec!["record 0"]), (1, false, vec![]), (2, false, vec!["record 2"])] {
        let ledger = LedgerId { log, epoch: 1, roll: 0 };
        let hello = bookie.ask(BookieRequest::Hello { start: ledger, writes: Some(ledger) });
        assert_eq!(hello == BookieReply::Fenced, is_fenced, "log {log}: {hello:?}");
        let reply = bookie.ask(BookieRequest::Fetch { ledger, from: 1, until: 2 });
        let BookieReply::Fetched(records) = reply else { panic!("log {log}: {reply:?}") };
        assert_eq!(Vec::from_iter(records.iter().map(|record| String::from_utf8_lossy(&record.payload))), payloads);
    }
}
