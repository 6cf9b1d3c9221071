//! The built-in outside service: an HTTP/1 server that accepts any request, and counts the effects of each step.
//!
//! It follows RFC 9110 on which methods are safe or idempotent, and payment providers on `Idempotency-Key`.

use super::http::{HEADERS_MAX, take_chunks};
use crate::application_readers::handovers::step_ids;
use crate::mask::Mask;
use contract::machine::OutsideError;
use contract::program::OutsideService;
use httparse::{EMPTY_HEADER, Header, Status};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// The most bytes of a request.
const REQUEST_MAX: usize = 4 << 20;
/// Each connection with TLS begins with this byte.
const TLS_HANDSHAKE: u8 = 0x16;
const SHOWN_CHARS: usize = 100;
const OK: &str = "200 OK";
const RATE_LIMITED: &str = "429 Too Many Requests";
const FAILED: &str = "500 Internal Server Error";
const UNAVAILABLE: &str = "503 Service Unavailable";

/// What the service has been asked so far.
#[derive(Default)]
pub struct Service {
    /// See [`OutsideService::effects`].
    named: Option<Vec<String>>,
    mask: Mask,
    /// For each id and each endpoint, the numbers of the requests that took effect.
    effects: Effects,
    /// The same for look-ups, which count only as long as no other request has had an id.
    lookups: Effects,
    /// The hash and the number of the first request with each `Idempotency-Key`.
    keys: BTreeMap<Vec<u8>, (u64, u64)>,
    /// The requests of idempotent methods whose path has an id.
    idempotent: BTreeMap<String, u64>,
    requests: u64,
    /// Its lines for the node's output, until they are taken.
    pub log: String,
}

type Effects = BTreeMap<u64, BTreeMap<String, Vec<u64>>>;

/// One connection to the service.
#[derive(Default)]
pub struct Session {
    /// What has arrived, and has not been answered.
    pub input: Vec<u8>,
    /// Whether the service closes the connection after its latest reply.
    pub is_over: bool,
    has_invited_body: bool,
}

struct Request {
    method: String,
    /// The path and the query.
    target: String,
    key: Option<Vec<u8>>,
    body: Vec<u8>,
    closes: bool,
}

enum Parsed {
    Whole(Request, usize),
    Partial { expects_invitation: bool },
    Wrong(&'static str, &'static str),
}

impl Service {
    /// A service that has had no request.
    pub fn new(settings: &OutsideService, mask: Mask) -> Service {
        Service { named: settings.effects.clone(), mask, ..Service::default() }
    }

    /// Each id as often as it has taken effect. Requests to different endpoints, such as an authorisation and its
    /// capture, are parts of one effect.
    pub fn received(&self) -> impl Iterator<Item = u64> {
        let counted = if self.effects.is_empty() { &self.lookups } else { &self.effects };
        counted.iter().flat_map(|(id, endpoints)| longest(endpoints).iter().map(|_| *id))
    }

    /// Answers the whole requests in the session's input. `fault` is asked what happens to each of them.
    pub fn answer(&mut self, session: &mut Session, fault: &mut dyn FnMut() -> Option<OutsideError>) -> Vec<u8> {
        let mut output = String::new();
        while !session.is_over && !session.input.is_empty() {
            match parse(&session.input) {
                Parsed::Whole(request, len) => {
                    session.input.drain(..len);
                    (session.is_over, session.has_invited_body) = (request.closes, false);
                    let (status, body) = self.serve(&request, fault());
                    output += &reply(status, &body, request.method != "HEAD", request.closes);
                }
                Parsed::Partial { expects_invitation } => {
                    if expects_invitation && !std::mem::replace(&mut session.has_invited_body, true) {
                        output += "HTTP/1.1 100 Continue\r\n\r\n";
                    }
                    break;
                }
                Parsed::Wrong(status, why) => {
                    self.log += &format!("{why}\n");
                    session.is_over = true;
                    output += &reply(status, &error(why), true, true);
                }
            }
        }
        output.into_bytes()
    }

    fn serve(&mut self, request: &Request, fault: Option<OutsideError>) -> (&'static str, String) {
        self.requests += 1;
        let line = format!("{} {}", request.method, request.target);
        let texts = [request.target.as_bytes(), &request.body, request.key.as_deref().unwrap_or_default()];
        let mut ids = BTreeSet::from_iter(texts[..2].iter().flat_map(|text| step_ids(text)));
        if ids.is_empty() {
            ids.extend(step_ids(texts[2]));
        }
        let is_safe = matches!(&*request.method, "GET" | "HEAD" | "OPTIONS");
        let has_effect = self.named.as_ref().map_or(!is_safe, |named| named.iter().any(|it| line.starts_with(it)));
        let (status, body, outcome) = match fault {
            Some(OutsideError::Unavailable) => (UNAVAILABLE, error("try again later"), "is refused with 503"),
            Some(OutsideError::RateLimited) => (RATE_LIMITED, error("too many requests"), "is refused with 429"),
            _ if has_effect => self.change(request, &line, &ids),
            _ if is_safe => self.look_up(request, &ids),
            _ => (OK, success(self.requests), "is not counted"),
        };
        let (status, body, sequel) = match fault {
            Some(OutsideError::FailsAfterEffect) => (FAILED, error("something went wrong"), ", but gets 500"),
            Some(OutsideError::HoldsReply) => (status, body, ", but its reply is held back"),
            _ => (status, body, ""),
        };
        let ids = String::from_iter(ids.iter().map(|id| format!(" with {id}")));
        let line = self.mask.applied_to(line);
        self.log += &format!("{line:.SHOWN_CHARS$}{ids:.SHOWN_CHARS$} {outcome}{sequel}\n");
        (status, body)
    }

    fn change(&mut self, request: &Request, line: &str, ids: &BTreeSet<u64>) -> (&'static str, String, &'static str) {
        let number = self.requests;
        if let Some(key) = &request.key {
            let hash = xxh3_64_with_seed(&request.body, xxh3_64_with_seed(line.as_bytes(), 0));
            let (first_hash, first) = *self.keys.entry(key.clone()).or_insert((hash, number));
            if first_hash != hash {
                let why = "is refused, because another request has used its idempotency key";
                return ("422 Unprocessable Content", error(&format!("the request {why}")), why);
            } else if first != number {
                return (OK, success(first), "has a known idempotency key, and gets the same reply");
            }
        }
        if matches!(&*request.method, "PUT" | "DELETE") && step_ids(request.path().as_bytes()).next().is_some() {
            let first = *self.idempotent.entry(line.to_owned()).or_insert(number);
            if first != number {
                return (OK, success(first), "is idempotent, and changes nothing");
            }
        }
        let is_repeated = record(&mut self.effects, request, ids, number);
        (OK, success(number), if is_repeated { "takes effect again" } else { "takes effect" })
    }

    /// Lets a client ask whether its earlier request has arrived.
    fn look_up(&mut self, request: &Request, ids: &BTreeSet<u64>) -> (&'static str, String, &'static str) {
        let found = Vec::from_iter(ids.iter().filter_map(|id| self.effects.get(id)).flat_map(longest).copied());
        let outcome = if found.is_empty() { "finds nothing" } else { "finds an earlier request" };
        let name = request.path().trim_end_matches('/').rsplit('/').next().unwrap_or_default();
        if step_ids(name.as_bytes()).next().is_some() {
            let (status, body) = found.first().map_or(("404 Not Found", error("not found")), |it| (OK, success(*it)));
            return (status, body, outcome);
        }
        // Some services take their orders by GET.
        if self.named.is_none() && request.method == "GET" {
            record(&mut self.lookups, request, ids, self.requests);
        }
        (OK, json!({ "data": Vec::from_iter(found.into_iter().map(result)), "ok": true }).to_string(), outcome)
    }
}

/// Returns whether an id has been at this endpoint before.
fn record(effects: &mut Effects, request: &Request, ids: &BTreeSet<u64>, number: u64) -> bool {
    // A name with a digit is probably that of an object, which a repeated job may create anew.
    let names = request.path().split('/').filter(|name| !name.contains(|it: char| it.is_ascii_digit()));
    let endpoint = format!("{} {}", request.method, Vec::from_iter(names).join("/"));
    let mut is_repeated = false;
    for id in ids {
        let numbers = effects.entry(*id).or_default().entry(endpoint.clone()).or_default();
        is_repeated |= !numbers.is_empty();
        numbers.push(number);
    }
    is_repeated
}

fn longest(endpoints: &BTreeMap<String, Vec<u64>>) -> &[u64] {
    endpoints.values().max_by_key(|numbers| numbers.len()).map_or_default(Vec::as_slice)
}

fn result(number: u64) -> serde_json::Value {
    json!({ "id": format!("r{number}"), "ok": true, "status": "succeeded" })
}

fn success(number: u64) -> String {
    result(number).to_string()
}

fn error(message: &str) -> String {
    json!({ "error": { "message": message }, "ok": false }).to_string()
}

fn reply(status: &str, body: &str, has_body: bool, closes: bool) -> String {
    let (len, connection) = (body.len(), if closes { "Connection: close\r\n" } else { "" });
    let body = if has_body { body } else { "" };
    format!("HTTP/1.1 {status}\r\nContent-Type: application/json\r\nContent-Length: {len}\r\n{connection}\r\n{body}")
}

impl Request {
    fn path(&self) -> &str {
        self.target.split('?').next().unwrap_or_default()
    }
}

fn parse(input: &[u8]) -> Parsed {
    const BAD: &str = "400 Bad Request";
    let partial = |expects_invitation| match input.len() {
        ..REQUEST_MAX => Parsed::Partial { expects_invitation },
        _ => Parsed::Wrong("413 Content Too Large", "a request has more than 4 MiB"),
    };
    let mut headers = [EMPTY_HEADER; HEADERS_MAX];
    let mut head = httparse::Request::new(&mut headers);
    let mut rest = match head.parse(input) {
        _ if input.first() == Some(&TLS_HANDSHAKE) => {
            return Parsed::Wrong(
                BAD,
                "a client speaks TLS, which this service does not: give it an address with http://",
            );
        }
        Ok(Status::Complete(len)) => &input[len..],
        Ok(Status::Partial) => return partial(false),
        Err(_) => return Parsed::Wrong(BAD, "a client does not speak HTTP/1"),
    };
    let header = |is_named: fn(&str) -> bool| {
        head.headers.iter().find(|Header { name, .. }| is_named(&name.to_ascii_lowercase())).map(|it| it.value)
    };
    let text = |is_named| String::from_utf8_lossy(header(is_named).unwrap_or_default()).trim().to_ascii_lowercase();
    let body = match &*text(|name| name == "content-length") {
        _ if text(|name| name == "transfer-encoding").ends_with("chunked") => take_chunks(&mut rest),
        "" => Some(Vec::new()),
        digits => match digits.parse::<usize>() {
            Ok(len) => rest.split_off(..len).map(<[u8]>::to_vec),
            Err(_) => return Parsed::Wrong(BAD, "a request has a wrong Content-Length"),
        },
    };
    let Some(body) = body else { return partial(text(|name| name == "expect") == "100-continue") };
    let key = header(|name| name.ends_with("idempotency-key") || name == "paypal-request-id");
    let request = Request {
        method: head.method.unwrap_or_default().to_owned(),
        target: head.path.unwrap_or_default().to_owned(),
        key: key.filter(|key| !key.is_empty()).map(<[u8]>::to_vec),
        body,
        closes: head.version == Some(0) || text(|name| name == "connection").contains("close"),
    };
    Parsed::Whole(request, input.len() - rest.len())
}

/// However the bytes are split, they have the same effects.
pub(super) fn fuzz(bytes: &[u8]) {
    let received = |size: usize| {
        let (mut service, mut session) = (Service::default(), Session::default());
        for part in bytes.chunks(size) {
            session.input.extend(part);
            service.answer(&mut session, &mut || None);
        }
        Vec::from_iter(service.received())
    };
    assert_eq!(received(bytes.len() / 7 + 1), received(bytes.len() + 1));
}

#[cfg(test)]
mod tests;
