//! Accounts that sign commits, and one server on loopback that plays their directory, their PDS and somebody else's relay.

use atproto::identity::syntax::Tid;
use atproto::testing::server::account::{Account, Change};
use atproto::testing::server::repository::{Envelope, Writes};
use atproto::wire::Frame;
use atproto::wire::frame::{AccountEvent, IdentityEvent};
use futures_util::SinkExt;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Runtime;
use tokio_websockets::{Message, ServerBuilder};

const TIME: &str = "2026-01-01T00:00:00Z";
/// Short pages, so that a few accounts make several.
const PAGE: usize = 2;

/// The accounts, and what the servers know of them. Methods that make an event return it, with the next number.
#[derive(Default)]
pub struct World {
    pub accounts: Vec<Account>,
    pub seq: u64,
    revisions: u64,
    /// The events that the relay has.
    pub stream: Vec<Vec<u8>>,
    /// Why the relay does not list an account. It does not know those in `forgotten` at all.
    pub inactive: BTreeMap<String, &'static str>,
    pub forgotten: BTreeSet<String>,
    /// Accounts that their server no longer has.
    pub removed: BTreeSet<String>,
    /// Requests whose path starts with this get the status 503.
    pub failing: Option<String>,
    pub fetched: BTreeSet<String>,
    /// The audit log of each account.
    logs: BTreeMap<String, Vec<Value>>,
}

impl World {
    /// The accounts 0 to `count - 1`.
    pub fn new(count: u8) -> World {
        let account = |nth| Account::new([[1 + nth; 32], [101 + nth; 32]], "a.test".to_owned(), 0, revision(0));
        let mut world = World { accounts: (0..count).map(account).collect(), ..World::default() };
        (0..count.into()).for_each(|account| world.settle(account, "2020-01-01T00:00:00.000Z"));
        world
    }

    /// The directory accepts the account's planned operation.
    fn settle(&mut self, account: usize, time: &str) {
        let account = &mut self.accounts[account];
        let plan = account.plan.clone().unwrap();
        let operation: Value = serde_json::from_slice(&plan.operation).unwrap();
        let entry =
            json!({ "did": account.did, "operation": operation, "cid": plan.cid.to_string(), "createdAt": time });
        self.logs.entry(account.did.clone()).or_default().push(entry);
        account.settle();
    }

    pub fn did(&self, account: usize) -> String {
        self.accounts[account].did.clone()
    }

    fn next(&mut self) -> (u64, Tid) {
        self.seq += 1;
        self.revisions += 1;
        (self.seq, revision(self.revisions))
    }

    /// Writes the record at `a.b.c/KEY`, or deletes it.
    pub fn commit(&mut self, account: usize, key: &str, text: Option<&str>) -> Vec<u8> {
        let (seq, rev) = self.next();
        let account = &mut self.accounts[account];
        let (signer, _) = account.signer();
        let envelope = Envelope { seq, did: &account.did, time: TIME };
        let (event, _) = account.repository.prepare(&writes(key, text), rev, &signer, envelope).unwrap();
        let Ok(Frame::Commit(commit)) = Frame::decode(&event) else { panic!("it is a commit") };
        account.repository.take(&commit);
        event
    }

    /// A commit that is right in all but its signature, which is a stranger's or made with the previous key.
    pub fn forge(&mut self, account: usize, key: &str) -> Vec<u8> {
        let (seq, rev) = self.next();
        let account = &self.accounts[account];
        account.forge(&writes(key, Some("forged")), rev, Envelope { seq, did: &account.did, time: TIME }).unwrap()
    }

    pub fn sync(&mut self, account: usize) -> Vec<u8> {
        let (seq, _) = self.next();
        let account = &self.accounts[account];
        account.repository.sync(Envelope { seq, did: &account.did, time: TIME })
    }

    pub fn status(&mut self, account: usize, status: Option<&str>) -> Vec<u8> {
        let (seq, _) = self.next();
        Frame::Account(AccountEvent { seq, did: &self.did(account), time: TIME, active: status.is_none(), status })
            .encode()
    }

    /// Gives an account a new key, and returns the `#identity`.
    pub fn rotate(&mut self, account: usize) -> Vec<u8> {
        let (seq, _) = self.next();
        self.accounts[account].plan = Some(self.accounts[account].plan(Change::Key([201; 32]), 0));
        self.settle(account, "2026-01-01T00:00:00.000Z");
        Frame::Identity(IdentityEvent { seq, did: &self.did(account), time: TIME, handle: None }).encode()
    }

    /// The status and the body for a request.
    fn answer(&mut self, target: &str, address: &str) -> (u16, Vec<u8>) {
        let json = |json: Value| (200, json.to_string().into_bytes());
        let not_found = (404, br#"{"error":"RepoNotFound"}"#.to_vec());
        if self.failing.as_ref().is_some_and(|start| target.starts_with(start)) {
            return (503, Vec::new());
        }
        if let Some(log) = target.strip_suffix("/log/audit").and_then(|did| self.logs.get(&did[1..])) {
            return json(json!(log));
        }
        let (path, query) = target.split_once('?').unwrap_or((target, ""));
        let value = |name: &str| query.split('&').find_map(|pair| pair.strip_prefix(name)?.strip_prefix('='));
        let is_listed = |it: &&Account| !self.inactive.contains_key(&it.did) && !self.forgotten.contains(&it.did);
        let entry = |Account { did, repository, .. }: &Account| {
            let status = self.inactive.get(did);
            let (head, rev) = (repository.commit().to_string(), repository.rev().to_string());
            json!({ "did": did, "head": head, "rev": rev, "active": status.is_none(), "status": status })
        };
        let did = value("did").unwrap_or(&path[1..]);
        let account = self.accounts.iter().position(|account| account.did == did);
        // The PDS is reached by another name than the relay.
        let unknown = if address.contains("localhost") { &self.removed } else { &self.forgotten };
        match (path.rsplit('.').next().unwrap(), account) {
            ("listRepos", _) => {
                let first = value("cursor").map_or(0, |cursor| cursor.parse().unwrap());
                let page: Vec<_> = self.accounts.iter().filter(is_listed).skip(first).take(PAGE).map(entry).collect();
                json(json!({ "repos": page, "cursor": (page.len() == PAGE).then(|| (first + PAGE).to_string()) }))
            }
            (_, None) => not_found,
            ("getRepo" | "getRepoStatus", _) if unknown.contains(did) => not_found,
            ("getRepoStatus", Some(account)) => json(entry(&self.accounts[account])),
            ("getRepo", Some(account)) => {
                self.fetched.insert(did.to_owned());
                (200, self.accounts[account].repository.export())
            }
            (_, Some(account)) => {
                let server = format!("http://{}", address.replace("127.0.0.1", "localhost"));
                (200, self.accounts[account].document(&server).to_json().into_bytes())
            }
        }
    }
}

fn revision(number: u64) -> Tid {
    Tid::new(1_767_225_600_000_000 + number, 0).unwrap()
}

/// The record is a short text.
fn writes(key: &str, text: Option<&str>) -> Writes {
    Writes::from([(format!("a.b.c/{key}"), text.map(|text| [&[0x60 + text.len() as u8], text.as_bytes()].concat()))])
}

/// Serves a world for as long as it lasts.
pub struct Network {
    _runtime: Runtime,
    pub url: String,
    world: Arc<Mutex<World>>,
}

impl Network {
    pub fn start(accounts: u8) -> Network {
        let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
        let listener = runtime.block_on(TcpListener::bind("127.0.0.1:0")).unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let world = Arc::new(Mutex::new(World::new(accounts)));
        let served = Arc::clone(&world);
        runtime.spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                tokio::spawn(serve(stream, Arc::clone(&served)));
            }
        });
        Network { _runtime: runtime, url, world }
    }

    pub fn world(&self) -> MutexGuard<'_, World> {
        self.world.lock().unwrap()
    }

    /// Puts the events that `make` returns on the relay's stream.
    pub fn send(&self, make: impl FnOnce(&mut World) -> Vec<Vec<u8>>) {
        let mut world = self.world();
        let events = make(&mut world);
        world.stream.extend(events);
    }
}

async fn serve(mut stream: TcpStream, world: Arc<Mutex<World>>) -> Option<()> {
    let mut request = [0; 2_048];
    let len = stream.peek(&mut request).await.ok()?;
    let head = String::from_utf8_lossy(&request[..len]).into_owned();
    let target = head.split(' ').nth(1)?;
    if let Some((_, cursor)) = target.split_once("subscribeRepos?cursor=") {
        return subscribe(stream, cursor.parse().ok()?, world).await;
    }
    stream.read_exact(&mut request[..len]).await.ok()?;
    let address = head.lines().find_map(|line| line.strip_prefix("host: "))?;
    let (status, body) = world.lock().unwrap().answer(target, address);
    let head = format!("HTTP/1.1 {status} X\r\ncontent-length: {}\r\nconnection: close\r\n\r\n", body.len());
    stream.write_all(&[head.as_bytes(), &body].concat()).await.ok()
}

/// Like the public relay, it does not say that a cursor is outdated.
async fn subscribe(stream: TcpStream, mut cursor: u64, world: Arc<Mutex<World>>) -> Option<()> {
    let (_, mut socket) = ServerBuilder::new().accept(stream).await.ok()?;
    loop {
        let events = world.lock().unwrap().stream.clone();
        for event in events {
            let seq = Frame::decode(&event).ok()?.seq()?;
            if seq > cursor {
                cursor = seq;
                socket.send(Message::binary(event)).await.ok()?;
            }
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}
