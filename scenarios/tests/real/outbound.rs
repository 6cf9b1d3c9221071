//! The outbound gateway on real sockets. The test plays the clients and, with TLS, the destination.

mod guard;
mod restoring;
mod spending;

use crate::program::Background;
use crate::running::{Running, certificate, tls};
use host::ReservedPort;
use serde_json::Value;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::process::Stdio;
use std::sync::mpsc::{Receiver, channel};
use std::thread::{sleep, spawn};
use std::time::Duration;

type Secure = rustls::StreamOwned<rustls::ServerConnection, TcpStream>;

const OK: &str = "HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-length: 0\r\n\r\n";
const ONE: [&str; 4] = ["boundary-0", "purse-0", "edge-0", "primary-0"];

/// A cluster file, a policy, and the requests that reach its destination `model`.
struct Site {
    running: Running,
    arrived: Receiver<(String, Secure)>,
}

impl Site {
    fn new(test: &str, nodes: &[&str], policy: &str) -> Site {
        let running = Running::prepare(test, nodes, "[settings.edge]\ndown = '0s'\ndrain_every = '50ms'\n");
        let (listener, (arrive, arrived)) = (TcpListener::bind("127.0.0.1:0").unwrap(), channel());
        let port = listener.local_addr().unwrap().port();
        let policy = format!("version = 1\n[destinations.model]\nurl = 'https://localhost:{port}'\n{policy}");
        std::fs::write(running.folder.join("policy.toml"), policy).unwrap();
        spawn(move || {
            for stream in listener.incoming() {
                let mut stream =
                    BufReader::new(Secure::new(rustls::ServerConnection::new(tls()).unwrap(), stream.unwrap()));
                let mut request = until(&mut stream, "\r\n\r\n");
                let length = header(&request, "content-length").parse().unwrap_or(0);
                stream.by_ref().take(length).read_to_string(&mut request).unwrap();
                arrive.send((request, stream.into_inner())).unwrap();
            }
        });
        Site { running, arrived }
    }

    fn gateway(&self, nodes: &[&str]) -> Gateway {
        self.gateway_behind(nodes, "", "")
    }

    fn gateway_behind(&self, nodes: &[&str], proxy: &str, exempt: &str) -> Gateway {
        let port = ReservedPort::on_loopback().unwrap();
        let mut command =
            self.running.command(&["outbound", "serve", "--policy", "policy.toml", "--nodes", &nodes.join(",")]);
        command
            .args(["--listen", &port.address().to_string()])
            .env("SSL_CERT_FILE", certificate())
            .envs([("https_proxy", ""), ("no_proxy", ""), ("HTTPS_PROXY", proxy), ("NO_PROXY", exempt)])
            .env("MODEL_KEY", "real-key");
        let mut child = command.stderr(Stdio::piped()).spawn().unwrap();
        let mut log = BufReader::new(child.stderr.take().unwrap());
        until(&mut log, "leads to");
        Gateway { _child: Background(child), port, log }
    }

    fn next(&self) -> (String, Secure) {
        self.arrived.recv_timeout(Duration::from_secs(60)).unwrap()
    }

    /// The totals of the report, once the ledger has so many records.
    fn total(&self, records: usize) -> Value {
        let has_all = |_| {
            sleep(Duration::from_millis(50));
            self.running.check(&["outbound", "report"], 0).contains(&format!("evidence: {records} records"))
        };
        assert!((0..400).any(has_all), "{}", self.running.check(&["outbound", "report"], 0));
        let report = self.running.check(&["outbound", "report", "--json", "--since", "1h"], 0);
        serde_json::from_str::<Value>(&report).unwrap()["total"].take()
    }
}

/// Killed when it is dropped.
struct Gateway {
    _child: Background,
    port: ReservedPort,
    log: BufReader<std::process::ChildStderr>,
}

impl Gateway {
    /// Sends a payload in chunks of ten bytes.
    fn post(&self, path: &str, headers: &str, payload: &str) -> BufReader<TcpStream> {
        let chunks =
            payload.as_bytes().chunks(10).map(|it| format!("{:x}\r\n{}\r\n", it.len(), str::from_utf8(it).unwrap()));
        let head = format!("POST {path} HTTP/1.1\r\nconnection: close\r\ntransfer-encoding: chunked\r\n{headers}");
        let mut stream = TcpStream::connect(self.port.address()).unwrap();
        stream.set_read_timeout(Some(Duration::from_secs(60))).unwrap();
        stream.write_all(format!("{head}\r\n{}0\r\n\r\n", chunks.collect::<String>()).as_bytes()).unwrap();
        BufReader::new(stream)
    }
}

/// Reads lines until they contain a text.
#[track_caller]
fn until(from: &mut impl BufRead, wanted: &str) -> String {
    let mut text = String::new();
    while !text.contains(wanted) {
        assert!(from.read_line(&mut text).unwrap() > 0, "no {wanted:?} in {text}");
    }
    text
}

fn header<'t>(text: &'t str, name: &str) -> &'t str {
    text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(": ")).unwrap_or_default()
}

#[test]
fn a_request_is_reduced_its_answer_streams_and_the_ledger_proves_it() {
    // The hash of "test".
    let policy = "key_env = 'MODEL_KEY'\nprices.m = { input = 1000, output = 2000 }\n[senders.anna]\npurpose = 'review'\n\
        key_sha256 = '9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08'";
    let site = Site::new("outbound-stream", &ONE, policy);
    let gateway = site.gateway(&ONE);
    let payload = r#"{"model":"m","input":"ask bob@b.test about sk-0123456789abcdefghijklmn"}"#;
    until(&mut gateway.post("/model/v1", "x-outbound-sender: anna\r\nx-api-key: guess\r\n", payload), " 401 ");
    let mut answer = gateway.post("/model/v1?x=1", "authorization: Bearer test\r\ncookie: mine\r\n", payload);
    let (request, mut stream) = site.next();
    let (head, body) = request.split_once("\r\n\r\n").unwrap();
    let [_, person, _, secret] = body.split(' ').collect::<Vec<_>>()[..] else { panic!("{body}") };
    assert!(person.ends_with("@people.invalid") && secret.starts_with("REDACTED_"), "{body}");
    assert!(head.starts_with("POST /v1?x=1 "), "{head}");
    assert_eq!([header(head, "authorization"), header(head, "cookie")], ["Bearer real-key", ""]);

    let events = [&person[..9], &person[9..]].map(|piece| format!("data: {{\"delta\":\"{piece}\"}}\n\n")).concat();
    write!(stream, "HTTP/1.1 200 OK\r\ncontent-type: text/event-stream\r\n\r\n{events}").unwrap();
    let id = header(head, "x-outbound-id");
    assert_eq!(header(&until(&mut answer, "bob@b.test"), "x-outbound-id"), id, "before the destination has finished");
    stream.write_all(b"data: {\"usage\":{\"input_tokens\":100,\"output_tokens\":200}}\n\ndata: [DONE]\n\n").unwrap();
    until(&mut answer, "[DONE]");
    drop(answer);

    let total = site.total(2);
    assert!(total["cost"] == 0.5 && total["secrets"] == 1 && total["bytes_sent"] == body.len(), "{total}");
    let show = ["outbound", "show", id, "--payload", "/dev/stdin"];
    assert!(site.running.feed(&show, body, 0).contains("anna, for the purpose review"));
    assert!(site.running.feed(&show, payload, 1).contains("NOT this payload"));
    site.running.feed(&[&show[..], &["--policy", "policy.toml"]].concat(), payload, 0);
    site.running.check(&["outbound", "show", "1"], 1);
    assert!(site.running.feed(&["outbound", "check", "policy.toml", "--sender", "anna"], payload, 0).starts_with(body));
    assert!(site.running.check(&["outbound", "report", "--by", "sender", "--csv"], 0).contains("\n\"anna\",1,0,0,"));
}

#[test]
fn headers_that_connection_names_end_at_the_gateway() {
    let site = Site::new("outbound-hops", &ONE, "headers = ['x-hop', 'x-end']");
    let (gateway, headers) = (site.gateway(&ONE), "connection: te, X-Hop\r\nx-hop: 1\r\nx-end: 2\r\n");
    let mut reply = gateway.post("/model", headers, "text");
    let (request, mut stream) = site.next();
    write!(stream, "HTTP/1.1 200 OK\r\ncontent-length: 0\r\n{headers}\r\n").unwrap();
    for head in [request, until(&mut reply, "\r\n\r\n")] {
        assert_eq!([header(&head, "x-hop"), header(&head, "x-end")], ["", "2"]);
    }
}

#[test]
fn nothing_finds_a_way_around_the_policy() {
    let site =
        Site::new("outbound-refusals", &ONE, "purposes = ['unnamed']\n[destinations.gone]\nurl = 'http://127.0.0.1:1'");
    let mut gateway = site.gateway(&ONE);
    for (path, headers, status) in [
        ("/other/v1", "", " 403 "),
        ("/model/../x", "", " 403 "),
        ("/model", "x-outbound-purpose: gossip\r\n", " 403 "),
        ("/model", "origin: https://evil.test\r\n", " 403 "),
        ("/model", "content-encoding: gzip\r\n", " 415 "),
        ("/gone", "", " 502 "),
    ] {
        assert!(
            until(&mut gateway.post(path, headers, "refused"), "nothing was sent").contains(status),
            "{path} {headers}"
        );
    }
    let mut waiting = TcpStream::connect(gateway.port.address()).unwrap();
    waiting.write_all(b"POST /model HTTP/1.1\r\ncontent-length: 100000000\r\nexpect: 100-continue\r\n\r\n").unwrap();
    assert!(until(&mut BufReader::new(waiting), "\r\n").contains(" 413 "));
    // Longer than a message between nodes may be.
    let large = "many words ".repeat(200_000);
    let mut answer = gateway.post("/model", "", &large);
    let (request, mut stream) = site.next();
    assert!(request.ends_with(&large));
    stream.write_all(b"HTTP/1.1 307 Moved\r\nlocation: https://evil.test\r\ncontent-length: 0\r\n\r\n").unwrap();
    assert_eq!(header(&until(&mut answer, "redirects"), "location"), "");

    for (policy, logged) in [
        ("version = 1", "raise its version"),
        ("version = 2\nx", "policy.toml:2"),
        ("version = 2", "2 of the policy is in"),
    ] {
        std::fs::write(site.running.folder.join("policy.toml"), policy).unwrap();
        until(&mut gateway.log, logged);
    }
    until(&mut gateway.post("/model", "", "refused"), " 403 ");
    assert_eq!(site.total(8)["refused"], 5);
    site.running.check(&["outbound", "report", "--page", "page.html"], 0);
    assert!(std::fs::read_to_string(site.running.folder.join("page.html")).unwrap().contains("the purpose `gossip`"));
}

#[test]
fn two_gateways_keep_to_one_budget_through_a_kill() {
    let site = Site::new("outbound-budget", &[&ONE[..], &["boundary-1"]].concat(), "[budgets.all]\nbytes = 25");
    let (first, second) = (site.gateway(&ONE), site.gateway(&["boundary-1"]));
    let _unanswered = (first.post("/model", "", "0123456789"), site.next());
    drop(first);
    assert!(until(&mut second.post("/model", "", "no purse"), "nothing was sent").contains(" 503 "));

    let first = site.gateway(&ONE);
    assert_eq!(site.total(3)["unknown"], 1);
    let answers = [&first, &second, &first, &second].map(|gateway| gateway.post("/model", "", "abcdefghij"));
    let (request, mut stream) = site.next();
    assert!(request.ends_with("abcdefghij"), "neither the killed nor the refused request is sent later: {request}");
    stream.write_all(OK.as_bytes()).unwrap();
    let mut statuses = answers.map(|mut answer| until(&mut answer, "\n")[9..12].to_owned());
    statuses.sort();
    assert_eq!(statuses, ["200", "402", "402", "402"]);
    assert_eq!(site.total(8)["bytes_sent"], 20);
}

#[test]
fn parallel_calls_take_turns_until_the_budget_is_used_up() {
    let site = Site::new("outbound-turns", &ONE, "[budgets.all]\ntokens = 200_000");
    let gateway = site.gateway(&ONE);
    let answers = [(); 3].map(|()| gateway.post("/model", "", r#"{"model":"m"}"#));
    for _ in 0..2 {
        let body = r#"{"usage":{"input_tokens":1,"output_tokens":50000}}"#;
        let head = format!("HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-length: {}", body.len());
        write!(site.next().1, "{head}\r\n\r\n{body}").unwrap();
    }
    let mut statuses = answers.map(|mut answer| until(&mut answer, "\n")[9..12].to_owned());
    statuses.sort();
    assert_eq!(statuses, ["200", "200", "402"]);
}

#[test]
fn evidence_that_a_restart_offers_again_is_no_gap_in_the_report() {
    let site = Site::new("outbound-duplicates", &ONE, "");
    let gateway = site.gateway(&ONE);
    until(&mut gateway.post("/other", "", ""), " 403 ");
    site.total(1);
    drop(gateway);
    let _gateway = site.gateway(&ONE);
    let mut reports = (0..60).map(|_| site.running.check(&["outbound", "report", "--json"], 0));
    let report = reports.find(|report| !report.contains("did not answer")).unwrap();
    assert!(!report.contains("on their way"), "{report}");
}

#[test]
fn a_rule_that_can_never_apply_is_refused_at_the_start_and_in_a_reload() {
    let site = Site::new("outbound-dead-rules", &ONE, "drop = ['a']");
    let path = site.running.folder.join("policy.toml");
    let policy = std::fs::read_to_string(&path).unwrap();
    for (rule, complaint) in [
        ("drop = ['a*']", "policy.toml:4: `a*`"),
        ("prices.'m*' = { input = 1, output = 1 }", "policy.toml:4: the price"),
        ("[budgets.b]\nbytes = 1\nsenders = []", "policy.toml:4: the budget"),
    ] {
        std::fs::write(&path, policy.replace("drop = ['a']", rule)).unwrap();
        site.running.expect("outbound serve --policy policy.toml --listen 127.0.0.1:0", 2, complaint);
    }
    std::fs::write(&path, &policy).unwrap();
    let mut gateway = site.gateway(&ONE);
    std::fs::write(&path, policy.replace("version = 1", "version = 2").replace("'a'", "'b*'")).unwrap();
    assert!(until(&mut gateway.log, "policy.toml:4: `b*`").contains("stays in force"));
}

#[test]
fn a_proxy_is_used_unless_the_destination_is_exempt() {
    let site = Site::new("outbound-proxy", &[&ONE[..], &["boundary-1"]].concat(), "");
    let proxy = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://a:b%40@{}", proxy.local_addr().unwrap());
    let gateway = site.gateway_behind(&ONE, &url, "other.test");
    let mut refused = gateway.post("/model", "", "refused");
    let mut near = proxy.accept().unwrap().0;
    assert!(until(&mut BufReader::new(&near), "\r\n\r\n").contains("Basic YTpiQA=="));
    near.write_all(b"HTTP/1.1 407 Who\r\n\r\n").unwrap();
    assert!(until(&mut refused, "HTTPS_PROXY").contains("nothing was sent"));

    let _open = gateway.post("/model", "", "tunnelled");
    let mut near = proxy.accept().unwrap().0;
    let head = until(&mut BufReader::new(&near), "\r\n\r\n");
    let far = TcpStream::connect(header(&head, "Host")).unwrap();
    near.write_all(b"HTTP/1.1 200 OK\r\n\r\n").unwrap();
    for ends in [[&near, &far], [&far, &near]] {
        let [mut from, mut to] = ends.map(|end| end.try_clone().unwrap());
        spawn(move || std::io::copy(&mut from, &mut to));
    }
    assert!(site.next().0.ends_with("tunnelled"));

    let exempt = site.gateway_behind(&["boundary-1"], &url, "localhost");
    let _open = exempt.post("/model", "", "direct");
    assert!(site.next().0.ends_with("direct"));
}

/// Plays the destination at the end of a tunnel, and returns the request's head.
fn tunnelled(tunnel: impl Read + Write) -> String {
    let stream = rustls::StreamOwned::new(rustls::ServerConnection::new(tls()).unwrap(), tunnel);
    until(&mut BufReader::new(stream), "\r\n\r\n")
}

#[test]
fn the_gateway_starts_behind_any_proxy_and_never_goes_around_it() {
    let site = Site::new("outbound-proxies", &ONE, "");
    let proxy = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = proxy.local_addr().unwrap().port();
    for scheme in ["https", "socks5", "ftp"] {
        let gateway = site.gateway_behind(&ONE, &format!("{scheme}://a:b@localhost:{port}"), "");
        let mut answer = gateway.post("/model/v1", "", "text");
        if scheme == "ftp" {
            assert!(until(&mut answer, "HTTPS_PROXY").contains("nothing was sent"));
            continue;
        }
        let mut near = proxy.accept().unwrap().0;
        if scheme == "https" {
            let mut near = Secure::new(rustls::ServerConnection::new(tls()).unwrap(), near);
            assert!(until(&mut BufReader::new(&mut near), "\r\n\r\n").starts_with("CONNECT localhost:"));
            near.write_all(b"HTTP/1.1 200 OK\r\n\r\n").unwrap();
            assert!(tunnelled(near).starts_with("POST /v1 "));
            continue;
        }
        // The method, the login and the destination (RFC 1928 and 1929).
        let mut step = |length: usize, start: &[u8], reply: &[u8]| {
            let mut message = vec![0; length];
            near.read_exact(&mut message).unwrap();
            assert!(message.starts_with(start), "{message:?}");
            near.write_all(reply).unwrap();
        };
        step(3, &[5, 1, 2], &[5, 2]);
        step(5, b"\x01\x01a\x01b", &[1, 0]);
        step(16, b"\x05\x01\x00\x03\x09localhost", &[5, 0, 0, 1, 0, 0, 0, 0, 0, 0]);
        assert!(tunnelled(near).starts_with("POST /v1 "));
    }
    assert!(site.arrived.try_recv().is_err());
}

#[test]
fn a_part_that_completes_a_secret_is_refused_by_any_gateway() {
    let site = Site::new("outbound-parts", &[&ONE[..], &["boundary-1"]].concat(), "");
    let (first, second) = (site.gateway(&ONE), site.gateway(&["boundary-1"]));
    let post = |gateway: &Gateway, upload: &str, text: &str| {
        let form = format!("--b\r\nContent-Disposition: form-data; name=data; filename=a\r\n\r\n{text}\r\n--b--");
        gateway.post(&format!("/model/v1/uploads/{upload}/parts"), "", &form)
    };
    let _open = (post(&first, "a", "the password="), site.next());
    assert!(until(&mut post(&second, "a", "Zq81vK27mW"), "/v1/files").contains(" 403 "));
    let _open = post(&second, "b", "Zq81vK27mW");
    assert!(site.next().0.starts_with("POST /v1/uploads/b/"));
}

#[test]
fn a_compressed_reply_is_restored_or_refused() {
    let site = Site::new("outbound-compressed", &ONE, "headers = ['accept-encoding', 'range']");
    let gateway = site.gateway(&ONE);
    for (encoding, expected) in [("deflate", "bob@b.test"), ("br", "cannot be restored")] {
        let mut answer = gateway.post("/model", "accept-encoding: br, zstd\r\nrange: bytes=5-\r\n", "bob@b.test");
        let (request, mut stream) = site.next();
        assert_eq!(header(&request, "accept-encoding"), "identity");
        assert_eq!(header(&request, "range").is_empty(), encoding == "br", "a client with values gets whole files");
        let text = request.split_once("\r\n\r\n").unwrap().1.as_bytes();
        // One stored block (RFC 1951, 3.2.4).
        let body = [&[1, text.len() as u8, 0, !(text.len() as u8), 0xff], text].concat();
        let head = format!("HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-encoding: {encoding}");
        let head = format!("{head}\r\ncontent-length: {}\r\n\r\n", body.len());
        stream.write_all(&[head.as_bytes(), &body].concat()).unwrap();
        assert_eq!(header(&until(&mut answer, expected), "content-encoding"), "");
    }
}

#[test]
fn a_stopped_stream_gets_most_of_its_reservation_back() {
    let site = Site::new("outbound-stopped", &ONE, "prices.m = { input = 1, output = 1 }");
    let gateway = site.gateway(&ONE);
    let payload = r#"{"model":"m","stream":true,"max_tokens":1000000}"#;
    let mut answer = gateway.post("/model", "", payload);
    let mut stream = site.next().1;
    stream
        .write_all(b"HTTP/1.1 200 OK\r\ncontent-type: text/event-stream\r\n\r\ndata: {\"delta\":\"word\"}\n\n")
        .unwrap();
    until(&mut answer, "word");
    let (unanswered, _silent) = (gateway.post("/model", "", payload), site.next());
    drop([answer, unanswered]);
    let total = site.total(4);
    assert!(total["accuracy"] == "about" && (4_000..500_000).contains(&total["tokens"].as_u64().unwrap()), "{total}");
}

/// What one request and its reply became.
struct Turn {
    left: String,
    back: String,
}

#[test]
fn a_client_gets_its_own_values_back_from_another_gateway_and_after_a_kill() {
    let site = Site::new("outbound-restore", &[&ONE[..], &["boundary-1"]].concat(), "");
    let turn = |gateway: &Gateway, headers: &str, payload: &str, reply: &str| {
        let mut answer = gateway.post("/model", headers, payload);
        let (request, mut stream) = site.next();
        let head = "HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-type: application/json";
        write!(stream, "{head}\r\ncontent-length: {}\r\n\r\n[\"{reply}\"]", reply.len() + 4).unwrap();
        let back = until(&mut answer, "\"]").split('"').nth(1).unwrap().to_owned();
        Turn { left: request.split_once("\r\n\r\n").unwrap().1.to_owned(), back }
    };
    let (first, second, anna) = (site.gateway(&ONE), site.gateway(&["boundary-1"]), "x-api-key: anna\r\n");
    let secret = format!("Zq{:x}W", u64::MAX / 7_919);
    let text = format!("ada@firm.example has password={secret}");
    turn(&second, anna, "bob@rival.example", "");
    let stored = turn(&first, anna, &text, "").left;
    assert!(!stored.contains("@firm") && !stored.contains(&secret), "{stored}");
    assert_eq!(turn(&second, anna, "eve@rival.example", &stored).back, text);

    drop(first);
    let first = site.gateway(&ONE);
    assert_eq!(turn(&first, anna, "go on", &stored).back, text);
    for gateway in [&first, &second] {
        assert!(turn(gateway, anna, &secret, "").left.starts_with("REDACTED_"));
        assert_eq!(turn(gateway, anna, &text, "").left, stored);
        for other in ["x-api-key: bob\r\n", "x-api-key: anna\r\nx-outbound-sender: bob\r\n", ""] {
            assert_eq!(turn(gateway, other, &stored, &stored).back, stored);
        }
    }
    for file in std::fs::read_dir(site.running.folder.join("data/placeholders")).unwrap() {
        let path = file.unwrap().path();
        assert_eq!(std::os::unix::fs::MetadataExt::mode(&path.metadata().unwrap()) & 0o077, 0);
        assert!(!String::from_utf8_lossy(&std::fs::read(path).unwrap()).contains(&secret));
    }
}
