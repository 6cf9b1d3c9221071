//! GitHub's issues on loopback. It can hang up before or after it carries out a request, which leaves behind the same
//! as a job that is killed there.

use rustls::{ServerConfig, ServerConnection, StreamOwned};
use serde_json::{Value, json};
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpListener;
use std::sync::{Arc, Mutex};

#[derive(Default)]
pub struct Hub {
    pub issues: Vec<Value>,
    /// What the webhook received.
    pub posts: Vec<Value>,
    /// Steps until it hangs up; each request has two.
    pub fuse: Option<u64>,
    /// The answers to the next requests, last first, which are not carried out.
    pub refusals: Vec<Refusal>,
}

#[derive(Clone)]
pub struct Refusal {
    pub status: u16,
    /// Lines, each with its end.
    pub headers: String,
    pub message: &'static str,
}

/// An enterprise server: its address, and the certificate that it has signed itself.
pub fn start_private() -> (String, String) {
    let signed = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
    #[allow(deprecated, reason = "the other provider, aws-lc, is a large C build")]
    let config = ServerConfig::builder_with_provider(Arc::new(rustls::crypto::ring::default_provider()));
    let config = config.with_safe_default_protocol_versions().unwrap().with_no_client_auth();
    let key = signed.signing_key.serialize_der().try_into().unwrap();
    let config = Arc::new(config.with_single_cert(vec![signed.cert.der().clone()], key).unwrap());
    let (listener, mut hub) = (TcpListener::bind("127.0.0.1:0").unwrap(), Hub::default());
    let address = format!("https://{}", listener.local_addr().unwrap());
    std::thread::spawn(move || {
        for mut stream in listener.incoming().map(Result::unwrap) {
            let mut tls = ServerConnection::new(Arc::clone(&config)).unwrap();
            if tls.complete_io(&mut stream).is_ok() {
                hub.serve(StreamOwned::new(tls, stream));
            }
        }
    });
    (address, signed.cert.pem())
}

pub fn start() -> (String, Arc<Mutex<Hub>>) {
    let (listener, hub) = (TcpListener::bind("127.0.0.1:0").unwrap(), Arc::<Mutex<Hub>>::default());
    let started = (format!("http://{}", listener.local_addr().unwrap()), hub.clone());
    std::thread::spawn(move || {
        for stream in listener.incoming() {
            hub.lock().unwrap().serve(stream.unwrap());
        }
    });
    started
}

impl Hub {
    fn hangs_up(&mut self) -> bool {
        let is_due = self.fuse == Some(0);
        self.fuse = self.fuse.and_then(|steps| steps.checked_sub(1));
        is_due
    }

    fn serve(&mut self, mut stream: impl Read + Write) {
        let mut reader = BufReader::new(&mut stream);
        let head: Vec<String> =
            reader.by_ref().lines().map(Result::unwrap).take_while(|line| !line.is_empty()).collect();
        let header = |name: &str| head.iter().find_map(|line| line.strip_prefix(name)?.strip_prefix(": "));
        let mut body = vec![0; header("content-length").map_or(0, |length| length.parse().unwrap())];
        reader.read_exact(&mut body).unwrap();
        if self.hangs_up() {
            return;
        }
        let words: Vec<&str> = head[0].split(' ').collect();
        let body = serde_json::from_slice(&body).unwrap_or_default();
        let refusal = self.refusals.pop();
        let (status, answer) = match &refusal {
            Some(refusal) => (refusal.status, json!({ "message": refusal.message })),
            None => self.answer((words[0], words[1]), header("authorization"), body),
        };
        if !self.hangs_up() {
            let (answer, headers) = (answer.to_string(), refusal.map_or_default(|refusal| refusal.headers));
            let length = answer.len();
            let head = format!("HTTP/1.1 {status} -\r\n{headers}connection: close\r\ncontent-length: {length}\r\n\r\n");
            stream.write_all((head + &answer).as_bytes()).unwrap();
        }
    }

    fn answer(&mut self, (method, path): (&str, &str), token: Option<&str>, mut body: Value) -> (u16, Value) {
        let length = |name: &str| body[name].as_str().map_or(0, |text| text.chars().count());
        match (method, path.strip_prefix("/repos/acme/store/issues")) {
            ("POST", None) if path == "/hook" => {
                self.posts.push(body);
                (200, Value::Null)
            }
            _ if token != Some("Bearer good") => (401, json!({ "message": "Bad credentials" })),
            _ if length("title") > 256 || length("body") > 65_536 => (422, json!({ "message": "Validation Failed" })),
            ("GET", Some(query)) => {
                let asked = |name| query.split(['?', '&']).find_map(|pair| pair.strip_prefix(name));
                let number = |name, usual| asked(name).map_or(usual, |number| number.parse().unwrap());
                let listed = (self.issues.iter())
                    .filter(|issue| asked("state=") == Some("all") || issue["state"] == "open")
                    .filter(|issue| asked("labels=").is_none_or(|label| issue["labels"][0] == label));
                let size = number("per_page=", 30).min(100);
                (200, listed.skip((number("page=", 1) - 1) * size).take(size).cloned().collect())
            }
            ("POST", Some("")) => {
                (body["number"], body["state"]) = (json!(self.issues.len() + 1), json!("open"));
                self.issues.push(body.clone());
                (201, body)
            }
            ("PATCH", Some(number)) => {
                let issue = &mut self.issues[number[1..].parse::<usize>().unwrap() - 1];
                issue.as_object_mut().unwrap().append(body.as_object_mut().unwrap());
                (200, issue.clone())
            }
            _ => (404, json!({ "message": "Not Found" })),
        }
    }
}
