//! The relay on real sockets. The test plays a server of the AT Protocol and the directory of accounts.

use crate::program::{Background, command};
use crate::running::{Running, certificate};
use atproto::identity::syntax::Tid;
use atproto::testing::server::account::Account;
use atproto::testing::server::repository::Envelope;
use atproto::wire::Frame;
use futures_util::{SinkExt, StreamExt};
use host::ReservedPort;
use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::process::Stdio;
use std::sync::Arc;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpListener;
use tokio::runtime::Runtime;
use tokio_rustls::TlsAcceptor;
use tokio_websockets::{Message, ServerBuilder};

/// Records that the account has written.
const RECORDS: u64 = 30;
/// One of them exceeds a message between nodes.
const LARGE_BYTES: usize = 1_200_000;
/// Its events: who it is, its first commit, its state, and the records.
const EVENTS: usize = 4 + RECORDS as usize;

/// A server with one account, and the directory. They last as long as this.
pub struct World {
    _runtime: Runtime,
    pub server: String,
    pub directory: String,
    did: String,
    /// The first 17 events, one after another.
    pub capture: Vec<u8>,
}

impl World {
    /// `has_tls` gives the server the certificate beside this file.
    pub fn begin(has_tls: bool) -> World {
        let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
        let listen = || runtime.block_on(TcpListener::bind("127.0.0.1:0")).unwrap();
        let (sockets, questions) = (listen(), listen());
        let port = |listener: &TcpListener| listener.local_addr().unwrap().port();
        let server = format!("{}://localhost:{}", if has_tls { "https" } else { "http" }, port(&sockets));
        let directory = format!("http://localhost:{}", port(&questions));
        let mut account = Account::new([[1; 32], [2; 32]], "anna.test".to_owned(), 0, tid(0));
        let (did, document) = (account.did.clone(), account.document(&server).to_json());
        runtime.spawn(answer(questions, document));
        let mut events = events(&mut account);
        let capture = events[..17].concat();
        // Event 5 is too long even to be read.
        events.insert(4, vec![0; 10_000_001]);
        runtime.spawn(send(sockets, Arc::new(events), has_tls.then(|| TlsAcceptor::from(crate::running::tls()))));
        World { _runtime: runtime, server, directory, did, capture }
    }

    /// The command that follows an address, with one line for each event.
    fn follow(&self, address: &str) -> Vec<BTreeMap<String, serde_json::Value>> {
        let mut command = command(".", &["atproto", "follow", address]);
        command.args(["--directory", &self.directory, "--from", "0", "--json"]);
        command.env("SSL_CERT_FILE", certificate()).stdout(Stdio::piped());
        let mut follower = Background(command.spawn().unwrap());
        let lines = BufReader::new(follower.0.stdout.take().unwrap()).lines().take(EVENTS);
        lines.map(|line| serde_json::from_str(&line.unwrap()).unwrap()).collect()
    }
}

fn tid(number: u64) -> Tid {
    Tid::new(1_780_000_000_000_000 + number, 0).unwrap()
}

/// All events of the account, in the order in which servers send them.
fn events(account: &mut Account) -> Vec<Vec<u8>> {
    use atproto::wire::frame::{AccountEvent, IdentityEvent};
    let (did, time, (key, _)) = (account.did.clone(), "2026-12-24T00:00:00Z", account.signer());
    let envelope = |seq| Envelope { seq, did: &did, time };
    let mut events = vec![
        Frame::Identity(IdentityEvent { seq: 1, did: &did, time, handle: None }).encode(),
        Frame::Account(AccountEvent { seq: 2, did: &did, time, active: true, status: None }).encode(),
        account.repository.first(envelope(3)),
        account.repository.sync(envelope(4)),
    ];
    for number in 1..=RECORDS {
        let record = vec![0x61; if number == 20 { LARGE_BYTES } else { 2 }];
        let writes = BTreeMap::from([(format!("app.bsky.feed.post/{number}"), Some(record))]);
        let (event, _) = account.repository.prepare(&writes, tid(number), &key, envelope(5 + number)).unwrap();
        let Ok(Frame::Commit(commit)) = Frame::decode(&event) else { panic!("it is a commit") };
        account.repository.take(&commit);
        events.push(event);
    }
    events
}

/// The directory knows one account.
async fn answer(questions: TcpListener, document: String) {
    while let Ok((mut stream, _)) = questions.accept().await {
        let mut request = [0; 1_024];
        let _ = stream.read(&mut request).await;
        let head = format!("HTTP/1.1 200 OK\r\ncontent-length: {}\r\nconnection: close\r\n\r\n", document.len());
        let _ = stream.write_all((head + &document).as_bytes()).await;
    }
}

async fn send(sockets: TcpListener, events: Arc<Vec<Vec<u8>>>, tls: Option<TlsAcceptor>) {
    while let Ok((stream, _)) = sockets.accept().await {
        let (events, tls) = (Arc::clone(&events), tls.clone());
        tokio::spawn(async move {
            match tls {
                None => serve(stream, &events).await,
                Some(tls) => serve(tls.accept(stream).await.unwrap(), &events).await,
            }
        });
    }
}

/// Sends what follows after the cursor.
async fn serve(stream: impl AsyncRead + AsyncWrite + Unpin, events: &[Vec<u8>]) {
    let Ok((request, mut socket)) = ServerBuilder::new().accept(stream).await else { return };
    let cursor = request.uri().query().and_then(|query| query.strip_prefix("cursor=")?.parse().ok());
    for event in &events[cursor.unwrap_or(events.len()).min(events.len())..] {
        if socket.send(Message::binary(event.clone())).await.is_err() {
            return;
        }
    }
    while let Some(Ok(_)) = socket.next().await {}
}

#[test]
fn events_come_over_tls_and_are_verified() {
    let world = World::begin(true);
    let events = world.follow(&world.server);
    assert!(events.len() == EVENTS && events.iter().all(|event| event["verdict"] != "refused"), "{events:?}");
}

/// The answer of the relay, and its status.
fn ask(relay: &str, request: &str) -> (u16, String) {
    let mut stream = TcpStream::connect(relay).unwrap();
    let (head, body) = request.split_once('\n').unwrap_or((request, ""));
    let length = body.len();
    write!(stream, "{head} HTTP/1.1\r\nhost: relay\r\ncontent-length: {length}\r\nconnection: close\r\n\r\n{body}")
        .unwrap();
    let mut answer = String::new();
    stream.read_to_string(&mut answer).unwrap();
    let (head, body) = answer.split_once("\r\n\r\n").unwrap();
    (head.split(' ').nth(1).unwrap().parse().unwrap(), body.to_owned())
}

#[test]
fn the_world_sees_a_relay() {
    let world = World::begin(false);
    let engines = format!("[engines]\ndirectory = \"{}\"\npds = \"sockets://everywhere\"\n", world.directory);
    let running = Running::start("atproto", &["directory-0", "pds-0", "relay-0"], &engines);
    let port = ReservedPort::on_loopback().unwrap();
    let relay = port.address().to_string();
    let mut front = running.command(&["atproto", "relay", "--listen", &relay]);
    let _front = Background(front.stderr(Stdio::null()).spawn().unwrap());
    // As `xargs` passes it from a list that Windows saved.
    running.check(&["atproto", "crawl", &format!("\u{feff}{}\r", world.server)], 0);

    for _ in 0..2 {
        let events = world.follow(&format!("ws://{relay}"));
        let numbers: Vec<u64> = events.iter().map(|event| event["seq"].as_u64().unwrap()).collect();
        assert!(numbers.len() == EVENTS && numbers.is_sorted_by(|a, b| a < b), "{numbers:?}");
        assert!(events.iter().all(|event| event["verdict"] != "refused"), "{events:?}");
        // The second time, it has only what its disk has.
        running.check(&["cluster", "kill", "relay-0"], 0);
        running.check(&["cluster", "up", "relay-0"], 0);
    }

    let path = "GET /xrpc/com.atproto.sync";
    let host = world.server.trim_prefix("http://");
    assert!(ask(&relay, &format!("{path}.listHosts")).1.contains(&format!("\"hostname\":\"{host}\"")));
    assert!(ask(&relay, &format!("{path}.getHostStatus?hostname={host}")).1.contains("\"accountCount\":1"));
    assert!(ask(&relay, &format!("{path}.listRepos")).1.contains(&world.did));
    let latest = ask(&relay, &format!("{path}.getLatestCommit?did={}", world.did)).1;
    assert!(latest.contains(&tid(RECORDS).to_string()), "{latest}");
    assert_eq!(ask(&relay, &format!("{path}.getRepo?did={}", world.did)).0, 302);
    for (request, status, why) in [
        (format!("{path}.getRepoStatus?did=did:plc:a"), 400, "RepoNotFound"),
        (format!("{path}.listRepos?limit=0"), 400, "from 1 to 1000"),
        (format!("{path}.subscribeRepos"), 426, "this is a WebSocket"),
        ("POST /xrpc/com.atproto.sync.requestCrawl\n{\"hostname\":\"127.0.0.1\"}".to_owned(), 400, "public name"),
        ("POST /xrpc/com.atproto.sync.requestCrawl\n{\"hostname\":\"a.localhost\"}".to_owned(), 401, "--open"),
        (format!("POST /admin/pds/requestCrawl\n{{\"hostname\":\"{host}\"}}"), 401, "without a password"),
        ("GET /else".to_owned(), 404, "NotFound"),
    ] {
        let answer = ask(&relay, &request);
        assert!(answer.0 == status && answer.1.contains(why), "{request}: {answer:?}");
    }
}

#[test]
fn servers_and_directory_are_simulated_only_if_the_file_asks_for_it() {
    let nodes = ["directory-0", "pds-0", "relay-0"];
    let refused = Running::prepare("no-engines", &nodes, "");
    for (node, step) in [("pds-0", "pds = \"sockets://public\""), ("directory-0", "directory = \"https://")] {
        let said = refused.check(&["cluster", "up", node], 1);
        assert!(said.contains(step) && said.contains("[engines]"), "{said}");
    }
    let engines = "[engines]\ndirectory = \"simulated\"\npds = \"simulated\"\n";
    let simulated = Running::start("simulated-engines", &nodes, engines);
    simulated.check(&["atproto", "crawl", "https://pds-0.test"], 0);
    for cluster in [refused, simulated] {
        let said = cluster.check(&["atproto", "crawl", "http://localhost:1"], 2);
        assert!(said.contains("cannot follow") && said.contains("[engines]"), "{said}");
    }
}

#[test]
fn a_front_beyond_loopback_needs_a_password_or_a_flag() {
    let here = Running::prepare("open-front", &["relay-0"], "");
    for password in [&[][..], &["--password", ""]] {
        let said = here.check(&[&["atproto", "relay", "--listen", "0.0.0.0:0"], password].concat(), 2);
        assert!(said.contains("--open") && said.contains("STORMPROOF_ADMIN_PASSWORD"), "{said}");
    }
}

#[test]
#[cfg(target_os = "linux")]
fn the_cursor_does_not_pass_an_event_that_could_not_be_printed() {
    let (world, here) = (World::begin(false), Running::prepare("cursors", &[], ""));
    let mut follow = here.command(&["atproto", "follow", &world.server, "--directory", &world.directory]);
    follow.args(["--from", "0", "--json", "--cursors", "cursors.json", "--seconds", "60"]);
    let full = std::fs::File::options().write(true).open("/dev/full").unwrap();
    assert_eq!(follow.stdout(full).output().unwrap().status.code(), Some(7));
    let cursors = std::fs::read_to_string(here.folder.join("cursors.json")).unwrap();
    assert_eq!(cursors, serde_json::json!({ &world.server: 0 }).to_string());
}

#[test]
fn an_output_replaces_neither_the_archive_nor_the_cluster_file() {
    let (world, here) = (World::begin(false), Running::prepare("proofs", &[], ""));
    let mut account = Account::new([[1; 32], [2; 32]], "anna.test".to_owned(), 0, tid(0));
    std::fs::write(here.folder.join("stream"), events(&mut account).concat()).unwrap();
    here.check(&["archive", "ingest", "stream", "--seal", "--dir", "a", "--directory", &world.directory], 0);
    for entry in here.folder.join("a").read_dir().unwrap() {
        here.check(&["archive", "prove", "9", entry.unwrap().path().to_str().unwrap(), "--dir", "a"], 2);
    }
    for seq in ["9", "10"] {
        here.check(&["archive", "prove", seq, "a/proof", "--dir", "a"], 0);
    }
    for args in [["atproto", "audit", "--out", "cluster.toml"], ["outbound", "report", "--page", "cluster.toml"]] {
        assert!(here.check(&args, 2).contains("it is the cluster file"));
    }
}
