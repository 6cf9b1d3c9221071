//! `stormproof outbound serve` with its four nodes. No request leaves twice, and each answered one has its evidence.

use crate::{Share, machine};
use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::process::ExitCode;
use std::sync::Mutex;
use std::thread::{sleep, spawn};
use std::time::Duration;
use stormproof::hosted::Result;
use stormproof_node::node::Catalog;

const POLICY: &str = "version = 1\nopen = true\n[destinations.vendor]\nurl = \"http://vendor-0:80\"\ntrust = \"own\"\n";
const CLUSTER: &str = include_str!("../../../actors/src/outbound/real/cluster.toml");
const TIMEOUT: Duration = Duration::from_secs(5);
const PAUSE: Duration = Duration::from_millis(300);

fn outbound(arguments: &str) -> Result<ExitCode> {
    let cluster = CLUSTER.replace("127.0.0.1", &machine::address("gateway")?.to_string());
    fs::write("cluster.toml", format!("open = true\n{cluster}"))?;
    let catalog = Catalog { roles: edge::roles(), metrics: edge::METRICS.to_vec(), ..Catalog::default() };
    let arguments: Vec<OsString> = format!("stormproof outbound {arguments}").split(' ').map(OsString::from).collect();
    Ok(stormproof_systems::outbound::real::main(&catalog, &arguments))
}

pub fn serve() -> Result {
    machine::prepare()?;
    fs::write("policy.toml", POLICY)?;
    Err(format!("{:?}", outbound("serve --policy policy.toml --listen 0.0.0.0:8787")?).into())
}

/// The outside service. It answers each request with its body.
pub fn vendor() -> Result {
    static SEEN: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());
    for stream in TcpListener::bind("0.0.0.0:80")?.incoming() {
        let mut stream = BufReader::new(stream?);
        spawn(move || {
            while let Ok(Message { body, .. }) = Message::read(&mut stream) {
                assert!(SEEN.lock().expect("no thread has panicked").insert(body.clone()), "{body} has left twice");
                let response = format!("HTTP/1.1 200 OK\r\ncontent-length: {}\r\n\r\n{body}", body.len());
                stream.get_mut().write_all(response.as_bytes()).ok();
            }
        });
    }
    Ok(())
}

pub fn send(share: Share) -> Result {
    let mut answered = Vec::new();
    // A retry is a new request, with another body.
    for attempt in 0.. {
        let body = format!("request {attempt} of client {}", share.client);
        if let Some(response) = post(&body).ok().filter(|response| response.head.starts_with("HTTP/1.1 200")) {
            assert!(response.body == body, "a request got the response to another");
            answered.push((header(&response.head, "x-outbound-id").ok_or("a response has no id")?.to_owned(), body));
        }
        if answered.len() as u64 >= share.requests {
            break;
        }
        sleep(PAUSE);
    }
    for (id, body) in answered {
        fs::write("payload", body)?;
        while outbound(&format!("show {id} --payload payload --deadline 2"))? != ExitCode::SUCCESS {
            sleep(PAUSE);
        }
    }
    Ok(())
}

fn post(body: &str) -> Result<Message> {
    let mut stream = TcpStream::connect_timeout(&(machine::address("gateway")?, 8787).into(), TIMEOUT)?;
    stream.set_read_timeout(Some(TIMEOUT))?;
    let head = format!("POST /vendor/echo HTTP/1.1\r\nhost: gateway\r\ncontent-length: {}\r\n\r\n", body.len());
    stream.write_all((head + body).as_bytes())?;
    Message::read(&mut BufReader::new(stream))
}

/// A request or response with a short body.
struct Message {
    head: String,
    body: String,
}

impl Message {
    fn read(stream: &mut BufReader<TcpStream>) -> Result<Message> {
        let mut head = String::new();
        while !head.ends_with("\r\n\r\n") {
            if stream.read_line(&mut head)? == 0 {
                return Err("the head is cut off".into());
            }
        }
        let len = match header(&head, "content-length") {
            Some(len) => len.parse()?,
            // It fits in the first chunk.
            None => usize::from_str_radix(&stream.by_ref().lines().next().ok_or("the body is missing")??, 16)?,
        };
        let mut body = vec![0; len];
        stream.read_exact(&mut body)?;
        Ok(Message { head, body: String::from_utf8(body)? })
    }
}

fn header<'h>(head: &'h str, name: &str) -> Option<&'h str> {
    head.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(": "))
}
