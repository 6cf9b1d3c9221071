//! Redis's protocol, in its versions 2 and 3.

use super::{Conversation, Frame, Meaning, frames, shown, take_line};

const DEPTH_MAX: usize = 16;
/// Client libraries send these on each new connection.
const GREETINGS: [&str; 5] = ["AUTH", "CLIENT", "COMMAND", "HELLO", "INFO"];
/// These errors are about the state of the server, and not about the command.
const OUTAGES: [&str; 9] =
    ["BUSY", "CLUSTERDOWN", "LOADING", "MASTERDOWN", "MISCONF", "NOREPLICAS", "OOM", "READONLY", "TRYAGAIN"];

pub(super) fn decode(requests: &[u8], replies: &[u8]) -> Option<Conversation> {
    let requests = frames(requests, |rest| {
        let count = take_line(rest)?.strip_prefix('*')?.parse().ok()?;
        let words = take_values(rest, count, DEPTH_MAX)?;
        let is_greeting = GREETINGS.contains(&&*words.first()?.to_ascii_uppercase());
        Some(if is_greeting { Frame::set_up() } else { Frame::new(words.join(" "), Meaning::Write).asking(words) })
    });
    let mut replies = frames(replies, take_reply);
    for (_, reply) in requests.iter().zip(&mut replies).filter(|(request, _)| request.meaning == Meaning::SetUp) {
        *reply = Frame { end: reply.end, ..Frame::set_up() };
    }
    (!requests.is_empty()).then_some(Conversation { requests, replies, is_database: true })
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

fn take_reply(rest: &mut &[u8]) -> Option<Frame> {
    let (tag, text) = (*rest.first()?, take_value(rest, DEPTH_MAX)?);
    let meaning = match tag {
        b'-' | b'!' if is_outage(text.as_bytes()) => Meaning::Unavailable,
        b'-' | b'!' => Meaning::Rejected,
        b'>' => Meaning::Interim,
        _ => Meaning::Done,
    };
    Some(Frame::new(text, meaning))
}

fn take_values(rest: &mut &[u8], count: usize, depth: usize) -> Option<Vec<String>> {
    (0..count).map(|_| take_value(rest, depth.checked_sub(1)?)).collect()
}

fn take_value(rest: &mut &[u8], depth: usize) -> Option<String> {
    Some(match take_line(rest)?.split_at_checked(1)? {
        ("_", _) | ("$" | "*", "-1") => "nil".to_owned(),
        ("+" | "-" | ":" | "," | "(" | "#", text) => text.to_owned(),
        ("$" | "=" | "!", length) => {
            let bytes = rest.split_off(..length.parse().ok()?)?;
            take_line(rest)?;
            if bytes.is_empty() { "\"\"".to_owned() } else { shown(bytes) }
        }
        ("*" | "~" | ">", count) => format!("[{}]", take_values(rest, count.parse().ok()?, depth)?.join(", ")),
        ("%", count) => {
            let values = take_values(rest, count.parse::<usize>().ok()?.checked_mul(2)?, depth)?;
            format!("{{{}}}", Vec::from_iter(values.chunks(2).map(|pair| pair.join(": "))).join(", "))
        }
        _ => return None,
    })
}
