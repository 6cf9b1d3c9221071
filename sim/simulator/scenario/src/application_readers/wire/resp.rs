//! Redis's protocol, in its versions 2 and 3.

use super::confirmation::Answer;
use super::{Conversation, Frame, Meaning, frames, shown, take_line};

const DEPTH_MAX: usize = 16;
/// Client libraries send these on each new connection.
const GREETINGS: [&str; 5] = ["AUTH", "CLIENT", "COMMAND", "HELLO", "INFO"];
/// These errors are about the state of the server, and not about the command.
const OUTAGES: [&str; 9] =
    ["BUSY", "CLUSTERDOWN", "LOADING", "MASTERDOWN", "MISCONF", "NOREPLICAS", "OOM", "READONLY", "TRYAGAIN"];
/// These commands store nothing.
const READS: &str = "EXISTS GET HEXISTS HGET HGETALL HMGET KEYS LPOS LRANGE MGET PTTL PUBLISH SCAN SISMEMBER SMEMBERS \
    SMISMEMBER STRLEN SUBSCRIBE TTL TYPE WATCH ZRANK ZSCORE";
const QUEUED: &str = "QUEUED";

pub(super) fn decode(requests: &[u8], replies: &[u8]) -> Option<Conversation> {
    let mut requests = frames(requests, take_request);
    let mut replies = frames(replies, take_reply);
    // The commands of the open transaction. They take effect with its `EXEC`, which so asks for them.
    let mut queued = Vec::new();
    for (request, reply) in requests.iter_mut().zip(&mut replies) {
        let is = |command: &str| request.text.eq_ignore_ascii_case(command);
        if request.meaning == Meaning::SetUp {
            *reply = Frame { end: reply.end, ..Frame::set_up() };
        } else if is("EXEC") {
            *request = request.clone().asking(std::mem::take(&mut queued));
            // A key has changed since its `WATCH`.
            reply.meaning = if reply.text == "nil" { Meaning::Rejected } else { reply.meaning };
        } else if is("DISCARD") {
            (queued, reply.meaning) = (Vec::new(), Meaning::RolledBack);
        } else if !reply.is_error() && (is("MULTI") || reply.text == QUEUED) {
            queued.push(request.text.clone());
            (request.meaning, reply.meaning) = (Meaning::SetUp, Meaning::SetUp);
        }
    }
    (!requests.is_empty()).then_some(Conversation { requests, replies, is_database: true })
}

fn take_request(rest: &mut &[u8]) -> Option<Frame> {
    let count = take_line(rest)?.strip_prefix('*')?.parse().ok()?;
    let words = take_values(rest, count, DEPTH_MAX, &mut None)?;
    let is_greeting = GREETINGS.contains(&&*words.first()?.to_ascii_uppercase());
    Some(if is_greeting { Frame::set_up() } else { Frame::new(words.join(" "), Meaning::Write).asking(words) })
}

/// Whether these bytes are commands that store nothing.
pub(super) fn only_reads(requests: &[u8]) -> bool {
    let is_read = |it: &Frame| {
        READS.split(' ').any(|read| it.text.split(' ').next().is_some_and(|it| it.eq_ignore_ascii_case(read)))
    };
    let requests = frames(requests, take_request);
    !requests.is_empty() && requests.iter().all(is_read)
}

/// Waits for the end of a transaction.
pub(super) fn answer(replies: &[u8]) -> Option<Answer> {
    let replies = frames(replies, take_reply);
    let last = replies.last().filter(|last| last.text != QUEUED)?;
    let is_aborted = replies.iter().any(|it| it.text == QUEUED) && !last.text.starts_with('[');
    Some(if is_aborted || replies.iter().any(Frame::is_error) { Answer::Refused } else { Answer::Confirmed })
}

pub(super) fn reports_outage(replies: &[u8]) -> bool {
    let mut is_value = false;
    replies.split(|byte| *byte == b'\n').any(|line| {
        // The line after the length of a string is data.
        let is_data = std::mem::replace(&mut is_value, matches!(line, [b'$', b'0'..=b'9', ..]));
        !is_data && line.strip_prefix(b"-").is_some_and(is_outage)
    })
}

fn is_outage(error: &[u8]) -> bool {
    let code = error.split(u8::is_ascii_whitespace).next();
    OUTAGES.iter().any(|outage| code == Some(outage.as_bytes()))
}

/// The reply to `EXEC` or to a script is an error if any of its elements is.
fn take_reply(rest: &mut &[u8]) -> Option<Frame> {
    let mut error = None;
    let (tag, text) = (*rest.first()?, take_value(rest, DEPTH_MAX, &mut error)?);
    let meaning = match &error {
        Some(error) if is_outage(error.as_bytes()) => Meaning::Unavailable,
        Some(_) => Meaning::Rejected,
        None if tag == b'>' => Meaning::Interim,
        None => Meaning::Done,
    };
    Some(Frame::new(text, meaning).with_status(error.unwrap_or_default().split(' ').next()?))
}

fn take_values(rest: &mut &[u8], count: usize, depth: usize, error: &mut Option<String>) -> Option<Vec<String>> {
    (0..count).map(|_| take_value(rest, depth.checked_sub(1)?, error)).collect()
}

/// `error` gets the first error in the value.
fn take_value(rest: &mut &[u8], depth: usize, error: &mut Option<String>) -> Option<String> {
    let (tag, line) = take_line(rest)?.split_at_checked(1)?;
    let text = match (tag, line) {
        ("_", _) | ("$" | "*", "-1") => "nil".to_owned(),
        ("+" | "-" | ":" | "," | "(" | "#", text) => text.to_owned(),
        ("$" | "=" | "!", length) => {
            let bytes = rest.split_off(..length.parse().ok()?)?;
            take_line(rest)?;
            if bytes.is_empty() { "\"\"".to_owned() } else { shown(bytes) }
        }
        ("*" | "~" | ">", count) => format!("[{}]", take_values(rest, count.parse().ok()?, depth, error)?.join(", ")),
        ("%", count) => {
            let values = take_values(rest, count.parse::<usize>().ok()?.checked_mul(2)?, depth, error)?;
            format!("{{{}}}", Vec::from_iter(values.chunks(2).map(|pair| pair.join(": "))).join(", "))
        }
        _ => return None,
    };
    if matches!(tag, "-" | "!") {
        error.get_or_insert_with(|| text.clone());
    }
    Some(text)
}
