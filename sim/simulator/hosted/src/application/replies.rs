//! Finds the error replies that a `step` or a `finally` got. `curl`, `redis-cli` and many scripts exit with 0 after one.

use super::shell;
use contract::ProcessId;
use scenario::Mask;
use scenario::application_readers::step_ids;
use scenario::application_readers::wire::{self, Frame, Meaning};
use std::collections::BTreeMap;
use std::net::SocketAddr;

/// Later bytes of a stream are not looked at.
const STREAM_MAX: usize = 4 << 20;
const SHOWN_CHARS: usize = 120;
/// The first bytes of a client of TLS, and of HTTP/2.
const OPAQUE_STARTS: [&[u8]; 2] = [b"\x16\x03", b"PRI * HTTP/2"];

/// The local and the remote address of a connection.
pub(super) type Ends = (SocketAddr, SocketAddr);

/// What one attempt has sent and received over TCP.
#[derive(Default)]
pub(super) struct Replies {
    connections: BTreeMap<Ends, Streams>,
    reads: usize,
}

struct Streams {
    /// The addresses do not tell, because `localhost` may lead to another node.
    peer: ProcessId,
    sent: Vec<u8>,
    received: Vec<u8>,
    /// The number of each read in the attempt, by the length of `received` after it.
    reads: BTreeMap<usize, usize>,
}

/// An error reply from which the client has not recovered.
pub(super) struct Refusal {
    /// `None` if the reply cannot be read.
    reply: Option<String>,
    pub status: Option<String>,
    pub peer: ProcessId,
    /// Whether the state of the server is the reason, and not the request.
    pub is_outage: bool,
}

impl std::fmt::Display for Refusal {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match &self.reply {
            Some(reply) => write!(f, "it got the reply {reply:.SHOWN_CHARS$}"),
            None => f.write_str(
                "`curl` exits with 0 after an HTTP error, which TLS, HTTP/2 or a Unix socket hides here: add `-f` to it",
            ),
        }
    }
}

struct Exchange<'a> {
    peer: ProcessId,
    request: Option<&'a Frame>,
    reply: &'a Frame,
    /// The number of the read that completed the reply.
    read: usize,
}

impl Replies {
    pub fn add_sent(&mut self, ends: Ends, peer: ProcessId, bytes: &[u8]) {
        let new = || Streams { peer, sent: Vec::new(), received: Vec::new(), reads: BTreeMap::new() };
        let sent = &mut self.connections.entry(ends).or_insert_with(new).sent;
        sent.extend(&bytes[..bytes.len().min(STREAM_MAX - sent.len())]);
    }

    /// Only connections on which the attempt has sent something are followed.
    pub fn follows(&self, ends: Ends) -> bool {
        self.connections.contains_key(&ends)
    }

    pub fn add_received(&mut self, ends: Ends, bytes: &[u8]) {
        let Some(Streams { received, reads, .. }) = self.connections.get_mut(&ends) else { return };
        received.extend(&bytes[..bytes.len().min(STREAM_MAX - received.len())]);
        self.reads += 1;
        reads.entry(received.len()).or_insert(self.reads);
    }

    /// Nothing tells whether the command has succeeded if neither it nor the simulator can see the status of a reply.
    pub fn hidden_refusal(&self, command: &str, me: ProcessId) -> Option<Refusal> {
        let is_opaque = |it: &Streams| {
            OPAQUE_STARTS.iter().any(|start| it.sent.starts_with(start))
                || it.received.starts_with(b"HTTP/1.1 101") && it.sent.windows(12).any(|it| it == b"Upgrade: h2c")
        };
        let is_hidden = self.connections.values().any(is_opaque) || command.contains("-unix-socket");
        let refusal = Refusal { reply: None, status: None, peer: me, is_outage: false };
        (is_hidden && shell::overlooks_http_errors(command)).then_some(refusal)
    }

    /// The nodes that it has sent something to.
    pub fn peers(&self) -> impl Iterator<Item = ProcessId> {
        self.connections.values().map(|streams| streams.peer)
    }

    /// The sender of the latest reply, if that cannot be read.
    pub fn unread_peer(&self) -> Option<ProcessId> {
        let latest = self.connections.values().find(|it| it.reads.values().next_back() == Some(&self.reads))?;
        wire::decode(&latest.sent, &[], &|_| false).is_none().then_some(latest.peer)
    }

    /// An outage comes first, because it may be the reason for a rejection. The statuses `accepted` are no errors.
    pub fn refusal(&self, mask: &Mask, accepted: &[String]) -> Option<Refusal> {
        self.with_exchanges(|all| {
            let open = (0..all.len())
                .filter(|at| !all[*at].is_done() && !all[*at].has_status(accepted) && !was_recovered(all, *at));
            let Exchange { peer, reply, .. } =
                open.map(|at| &all[at]).min_by_key(|it| it.reply.meaning != Meaning::Unavailable)?;
            Some(Refusal {
                reply: Some(mask.applied_to(reply.text.clone())),
                status: reply.status.clone(),
                peer: *peer,
                is_outage: reply.meaning == Meaning::Unavailable,
            })
        })
    }

    /// Whether one of these statuses is the only error that it has not recovered from.
    pub fn is_already_accepted(&self, accepted: &[String]) -> bool {
        !accepted.is_empty()
            && self.with_exchanges(|all| all.iter().any(|it| it.has_status(accepted)))
            && self.refusal(&Mask::default(), accepted).is_none()
    }

    /// Looks at the exchanges that can be read, in the order of their replies.
    fn with_exchanges<T>(&self, look: impl FnOnce(&[Exchange<'_>]) -> T) -> T {
        let decoded =
            self.connections.values().filter_map(|it| Some((it, wire::decode(&it.sent, &it.received, &|_| false)?)));
        let decoded = Vec::from_iter(decoded);
        let mut all = Vec::from_iter(decoded.iter().flat_map(|(Streams { peer, reads, .. }, conversation)| {
            let read = |reply: &Frame| reads.range(reply.end..).next().map_or(0, |(_, read)| *read);
            conversation.exchanges().map(move |(request, reply)| Exchange {
                peer: *peer,
                request,
                reply,
                read: read(reply),
            })
        }));
        all.sort_by_key(|exchange| exchange.read);
        look(&all)
    }
}

impl Exchange<'_> {
    fn is_done(&self) -> bool {
        matches!(self.reply.meaning, Meaning::Done | Meaning::RolledBack)
    }

    fn has_status(&self, statuses: &[String]) -> bool {
        self.reply.status.as_ref().is_some_and(|status| statuses.contains(status))
    }

    fn has_id(&self) -> bool {
        self.request.is_some_and(|it| step_ids(it.text.as_bytes()).next().is_some())
    }

    /// Ending a transaction that has failed is no success.
    fn has_written(&self) -> bool {
        self.reply.meaning == Meaning::Done && self.request.is_some_and(|it| it.meaning == Meaning::Write)
    }
}

/// Whether the client has recovered from the error reply at this position.
fn was_recovered(all: &[Exchange<'_>], at: usize) -> bool {
    let mut later = all[at + 1..].iter().filter(|it| it.is_done());
    let Some(request) = all[at].request else { return later.next().is_some() };
    if later.clone().any(|it| it.request.is_some_and(|again| again.identity == request.identity)) {
        return true;
    }
    match (request.meaning, all[at].reply.meaning) {
        // The client has looked whether something exists, or has been redirected.
        (Meaning::Read, Meaning::Rejected) => later.next().is_some() || all.iter().any(Exchange::has_written),
        (Meaning::Read, _) => all.iter().any(Exchange::has_written),
        // It has logged in, or has found that what it prepares is there already. A write without the id replaces none with it.
        (_, Meaning::Rejected) if !request.text.eq_ignore_ascii_case("EXEC") => {
            later.any(|it| it.has_written() && (it.has_id() || !all[at].has_id()))
        }
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each pair has a connection of its own, whose reply is read byte by byte.
    fn verdict(exchanges: &[(String, String)]) -> &'static str {
        let mut replies = Replies::default();
        for (port, (sent, received)) in (0..100).rev().zip(exchanges) {
            let ends = (SocketAddr::from(([10, 0, 0, 1], port)), SocketAddr::from(([10, 0, 0, 2], 80)));
            replies.add_sent(ends, ProcessId(0), sent.as_bytes());
            for byte in received.bytes() {
                replies.add_received(ends, &[byte]);
            }
        }
        replies.refusal(&Mask::default(), &[]).map_or("done", |it| if it.is_outage { "outage" } else { "rejected" })
    }

    fn http(line: &str) -> (String, String) {
        let (request, code) = line.rsplit_once(' ').unwrap();
        let reply = format!("HTTP/1.1 {code} X\r\nContent-Length: 16\r\n\r\nHTTP/1.1 500 X\r\n");
        (format!("{request} HTTP/1.1\r\n\r\n"), format!("HTTP/1.1 100 Continue\r\n\r\n{reply}"))
    }

    #[test]
    fn an_http_error_counts_unless_the_client_recovers() {
        for (lines, expected) in [
            ("POST /a 200", "done"),
            ("POST /a 303", "done"),
            ("POST /a 503", "outage"),
            ("GET /a 429", "outage"),
            ("POST /a 409", "rejected"),
            ("POST /a 308", "rejected"),
            ("POST /a 308,POST /a/ 200", "done"),
            ("POST /a 503,POST /a 200", "done"),
            ("POST /a 500,POST /b 200", "outage"),
            ("POST /a 200,POST /b 400", "rejected"),
            ("POST /a/7001002 400,POST /b 200", "rejected"),
            ("POST /a/7001002 409,PUT /a/7001002 200", "done"),
            ("POST /a 400,GET /b 200", "rejected"),
            ("POST /a 401,POST /login 200,POST /a 200", "done"),
            ("GET /a 404,PUT /a 201", "done"),
            ("DELETE /a 200,GET /a 404", "done"),
        ] {
            let apart = Vec::from_iter(lines.split(',').map(http));
            let kept_alive: (String, String) = apart.iter().cloned().unzip();
            assert_eq!([verdict(&apart), verdict(&[kept_alive])], [expected; 2], "{lines}");
        }
    }

    #[test]
    fn curl_must_look_at_a_status_that_the_simulator_cannot_see() {
        let is_refused = |sent: &[u8], command| {
            let mut replies = Replies::default();
            let address = SocketAddr::from(([10, 0, 0, 1], 80));
            replies.add_sent((address, address), ProcessId(0), sent);
            replies.hidden_refusal(command, ProcessId(0)).is_some()
        };
        let tls = b"\x16\x03\x01";
        assert!(is_refused(tls, "curl -sk $API -d id=1") && is_refused(tls, "sleep 1 && /bin/curl --fail-early $API"));
        assert!(is_refused(b"PRI * HTTP/2.0", "curl web") && is_refused(b"", "curl --unix-socket s web"));
        assert!(!is_refused(b"GET / HTTP/1.1", "curl web"));
        for careful in
            ["curl -fsS $API", "curl $API | grep -q ok", "test $(curl $API) = ok", "curl $API || :", "./client"]
        {
            assert!(!is_refused(tls, careful), "{careful}");
        }
    }

    #[test]
    fn a_transaction_of_redis_counts_only_if_all_of_it_is_done() {
        let command = |word: &str| format!("*1\r\n${}\r\n{word}\r\n", word.len());
        for (commands, replies, expected) in [
            ("MULTI A EXEC", "+OK +QUEUED *1 :1", "done"),
            ("MULTI A B EXEC", "+OK +QUEUED +QUEUED *2 :1 -WRONGTYPE", "rejected"),
            ("MULTI A EXEC B", "+OK +QUEUED *1 -WRONGTYPE +OK", "rejected"),
            ("MULTI A EXEC", "+OK +QUEUED *1 -OOM", "outage"),
            ("MULTI A EXEC", "+OK +QUEUED *-1", "rejected"),
            ("MULTI A EXEC MULTI A EXEC", "+OK +QUEUED *-1 +OK +QUEUED *1 :1", "done"),
            ("MULTI A EXEC MULTI B EXEC", "+OK +QUEUED *-1 +OK +QUEUED *1 :1", "rejected"),
        ] {
            let streams = (commands.split(' ').map(command).collect(), replies.replace(' ', "\r\n") + "\r\n");
            assert_eq!(verdict(&[streams]), expected, "{commands}: {replies}");
        }
    }

    #[test]
    fn other_protocols_and_cut_replies_are_understood() {
        let (get, push) = ("GET / HTTP/1.1\r\n\r\n", "*1\r\n$5\r\nRPUSH\r\n");
        let insert = "\0\0\0\x08\0\x03\0\0Q\0\0\0\x0bINSERT\0";
        for (sent, received, expected) in [
            (get, "HTTP/1.1 502 Bad Gateway\r\nServ", "outage"),
            (get, "HTTP/1.1 500 X\r\nTransfer-Encoding: chunked\r\n\r\n9\r\nab", "outage"),
            ("\x16\x03\x01", "HTTP/1.1 500 X\r\n\r\n", "done"),
            (push, "-LOADING wait\r\n", "outage"),
            (push, "-WRONGTYPE no\r\n", "rejected"),
            (push, "$4\r\n-ERR\r\n", "done"),
            ("*1\r\n$6\r\nCLIENT\r\n", "-ERR unknown\r\n", "done"),
            (insert, "Z\0\0\0\x05IE\0\0\0\x13SE\0C53100\0Mno\0\0", "outage"),
            (insert, "Z\0\0\0\x05IE\0\0\0\x13SE\0C23505\0Mno\0\0", "rejected"),
        ] {
            assert_eq!(verdict(&[(sent.to_owned(), received.to_owned())]), expected, "{received}");
        }
    }
}
