//! Decodes the two streams of a TCP connection into one line for each request and reply.
//!
//! Stories show the lines, and a step is not acknowledged after an error reply. The decoders are lenient: whatever
//! they do not understand stays as raw bytes, and is no error.

pub mod confirmation;
mod http;
mod postgres;
mod resp;
pub mod service;

use xxhash_rust::xxh3::xxh3_64_with_seed;

/// A request or a reply.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Frame {
    /// The position after its last byte.
    pub end: usize,
    /// The line for people. It is empty if the frame only sets the connection up.
    pub text: String,
    /// What it asks for, or how it answers.
    pub meaning: Meaning,
    /// The code of an error reply: a status of HTTP, an SQLSTATE, or the first word of Redis's error.
    pub status: Option<String>,
    /// A hash of what a request asks for, which its retries share.
    pub identity: u64,
}

/// What a frame says about the work that a client wants done.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Meaning {
    /// A request or a reply that only sets the connection, a statement or a transaction up.
    SetUp,
    /// A request that is known to change nothing.
    Read,
    /// Any other request.
    Write,
    /// A reply that another one follows.
    Interim,
    /// A reply without an error.
    Done,
    /// A reply without an error, which ends a transaction without its changes.
    RolledBack,
    /// The server cannot do it now, as in HTTP 503.
    Unavailable,
    /// The server will not do it, as in HTTP 409.
    Rejected,
}

impl Frame {
    /// [`frames`] fills in its end.
    fn new(text: String, meaning: Meaning) -> Frame {
        Frame { end: 0, text, meaning, status: None, identity: 0 }
    }

    fn with_status(self, status: impl std::fmt::Display) -> Frame {
        Frame { status: self.is_error().then(|| status.to_string()), ..self }
    }

    /// Whether this reply refuses its request.
    pub fn is_error(&self) -> bool {
        matches!(self.meaning, Meaning::Unavailable | Meaning::Rejected)
    }

    fn set_up() -> Frame {
        Frame::new(String::new(), Meaning::SetUp)
    }

    /// Adds these parts of a request to its identity.
    fn asking(self, parts: impl IntoIterator<Item: AsRef<[u8]>>) -> Frame {
        let identity = parts.into_iter().fold(self.identity, |hash, part| xxh3_64_with_seed(part.as_ref(), hash));
        Frame { identity, ..self }
    }
}

/// A protocol whose replies can be read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Protocol {
    /// HTTP/1.
    Http,
    /// That of Redis.
    Resp,
    /// That of PostgreSQL.
    Postgres,
}

impl Protocol {
    /// Recognises it by the first bytes that a client sends.
    pub fn of(request: &[u8]) -> Option<Protocol> {
        match request {
            [b'*', b'1'..=b'9', ..] => Some(Protocol::Resp),
            _ if postgres::is_opening(request) => Some(Protocol::Postgres),
            _ => http::is_opening(request).then_some(Protocol::Http),
        }
    }

    /// Whether one of these replies is [`Meaning::Unavailable`]. The last may be unfinished. Unlike [`decode`], this is
    /// cheap enough for each read of a server.
    pub fn reports_outage(self, replies: &[u8]) -> bool {
        match self {
            Protocol::Http => http::reports_outage(replies),
            Protocol::Resp => resp::reports_outage(replies),
            Protocol::Postgres => postgres::reports_outage(replies),
        }
    }
}

/// What was said on a connection.
pub struct Conversation {
    /// What the client sent.
    pub requests: Vec<Frame>,
    /// What the server sent.
    pub replies: Vec<Frame>,
    /// Whether the server is a database, and not part of the application.
    pub is_database: bool,
}

impl Conversation {
    /// Each reply with its request. A server may refuse a connection before there is one.
    pub fn exchanges(&self) -> impl Iterator<Item = (Option<&Frame>, &Frame)> {
        let matters = |frame: &&Frame| !matches!(frame.meaning, Meaning::SetUp | Meaning::Interim);
        let mut requests = self.requests.iter().filter(matters);
        self.replies.iter().filter(matters).map(move |reply| (requests.next(), reply))
    }
}

/// `None` if the protocol is not known. `is_telling` selects the HTTP headers that are shown.
pub fn decode(requests: &[u8], replies: &[u8], is_telling: &dyn Fn(&str) -> bool) -> Option<Conversation> {
    http::decode(requests, replies, is_telling)
        .or_else(|| resp::decode(requests, replies))
        .or_else(|| postgres::decode(requests, replies))
}

/// Splits a stream with a function that takes one frame from its beginning, up to the first that it cannot read.
fn frames(stream: &[u8], mut take: impl FnMut(&mut &[u8]) -> Option<Frame>) -> Vec<Frame> {
    let mut rest = stream;
    std::iter::from_fn(|| take(&mut rest).map(|frame| Frame { end: stream.len() - rest.len(), ..frame })).collect()
}

/// Takes the bytes before `end`, and drops that.
fn take_until<'a>(rest: &mut &'a [u8], end: &[u8]) -> Option<&'a [u8]> {
    let at = rest.windows(end.len()).position(|window| window == end)?;
    rest.split_off(..at + end.len())?.get(..at)
}

fn take_line<'a>(rest: &mut &'a [u8]) -> Option<&'a str> {
    str::from_utf8(take_until(rest, b"\r\n")?).ok()
}

/// Text on one line, or escaped bytes.
fn shown(bytes: &[u8]) -> String {
    match str::from_utf8(bytes) {
        Ok(text) => Vec::from_iter(text.split_whitespace()).join(" "),
        Err(_) => bytes.escape_ascii().to_string(),
    }
}

/// The frames of any bytes lie in order within their stream.
pub fn fuzz_wire(bytes: &[u8]) {
    service::fuzz(bytes);
    confirmation::fuzz(bytes);
    for opening in [&b""[..], b"GET / HTTP/1.1\r\n\r\n", b"*1\r\n$1\r\nX\r\n", b"\0\0\0\x08\0\x03\0\0"] {
        let requests = [opening, bytes].concat();
        _ = Protocol::of(&requests).map(|protocol| protocol.reports_outage(bytes));
        let Some(conversation) = decode(&requests, bytes, &|_| true) else { continue };
        for (frames, stream) in [(conversation.requests, &requests[..]), (conversation.replies, bytes)] {
            assert!(
                frames.is_sorted_by(|one, next| one.end < next.end) && frames.iter().all(|it| it.end <= stream.len())
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn message(tag: &str, body: &str) -> String {
        format!("{tag}\0\0\0{}{body}", char::from(body.len() as u8 + 4))
    }

    /// The two streams, and their lines.
    fn samples() -> [(String, String, &'static str); 3] {
        let queries = [
            ("", "\0\x03\0\0user\0a\0\0"),
            ("Q", "BEGIN\0"),
            ("P", "\0SELECT $1,\n $2\0\0\0"),
            ("B", "\0\0\0\0\0\x02\0\0\0\x03A-7\0\0\0\x02\0\x09\0\0"),
            ("S", ""),
        ];
        let results = [
            ("Z", "I"),
            ("C", "BEGIN\0"),
            ("Z", "T"),
            ("D", "\0\x01\0\0\0\x03A-7"),
            ("E", "SERROR\0Mno room\0\0"),
            ("Z", "E"),
        ];
        [
            (
                "HEAD / HTTP/1.1\r\n\r\nPOST /o HTTP/1.1\r\nHost: a\r\nKey: A-7\r\ncontent-length: 2\r\n\r\n{}".to_owned(),
                "HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nHTTP/1.1 201 Created\r\nTransfer-Encoding: chunked\r\n\r\n1\r\no\r\n1\r\nk\r\n0\r\n\r\n".to_owned(),
                "HEAD /|POST /o (Key: A-7) {}|HTTP 200 OK|HTTP 201 Created ok",
            ),
            (
                "*1\r\n$5\r\nHELLO\r\n*2\r\n$4\r\nRPOP\r\n$1\r\nq\r\n".to_owned(),
                "%1\r\n+a\r\n:1\r\n*2\r\n$3\r\nA-7\r\n$-1\r\n-ERR no\r\n".to_owned(),
                "RPOP q|[A-7, nil]|ERR no",
            ),
            (
                queries.map(|(tag, body)| message(tag, body)).concat(),
                results.map(|(tag, body)| message(tag, body)).concat(),
                "BEGIN|SELECT $1, $2 with (A-7, 9)|BEGIN|(A-7) ERROR: no room",
            ),
        ]
    }

    #[test]
    fn each_request_and_reply_is_one_line() {
        for (requests, replies, expected) in samples() {
            let decoded = decode(requests.as_bytes(), replies.as_bytes(), &|header| header.contains("A-7")).unwrap();
            let texts = decoded.requests.iter().chain(&decoded.replies).map(|it| &*it.text).filter(|it| !it.is_empty());
            assert_eq!(Vec::from_iter(texts).join("|"), expected);
        }
        assert!(decode(b"place 7\r\n\r\n", b"ok\n", &|_| true).is_none());
    }

    #[test]
    fn an_outage_is_told_from_other_replies() {
        let [get, ping, start] = ["GET / HTTP/1.1\r\n", "*1\r\n$4\r\nPING\r\n", "\0\0\0\x08\0\x03\0\0"];
        for (request, replies, is_outage) in [
            (get, "HTTP/1.1 503 Service Unav", true),
            (get, "HTTP/1.1 409 Conflict\r\n\r\n", false),
            (ping, "+OK\r\n-MISCONF Errors writing", true),
            (ping, "$8\r\n-LOADING\r\n", false),
            (ping, "-WRONGTYPE no\r\n", false),
            (start, "1\0\0\0\x04E\0\0\0\x40SE\0C53100\0Mno ro", true),
            (start, "E\0\0\0\x13SE\0C23505\0Mno\0\0", false),
        ] {
            let protocol = Protocol::of(request.as_bytes()).unwrap();
            assert_eq!(protocol.reports_outage(replies.as_bytes()), is_outage, "{replies}");
        }
        assert_eq!([&b"\x16\x03\x01"[..], b"PRI * HTTP/2.0", b"GET key\n"].map(Protocol::of), [None; 3]);
    }

    #[test]
    fn damaged_streams_are_decoded_as_far_as_they_go() {
        fuzz_wire("*1\r\n".repeat(100_000).as_bytes());
        for stream in samples().into_iter().flat_map(|(requests, replies, _)| [requests, replies]) {
            for seed in 0..2_000_u32 {
                let [at, byte, cut, ..] = xxhash_rust::xxh3::xxh3_64(&seed.to_le_bytes()).to_le_bytes();
                let mut bytes = stream.clone().into_bytes();
                bytes[usize::from(at) % stream.len()] = byte;
                bytes.truncate(cut.into());
                fuzz_wire(&bytes);
            }
        }
    }
}
