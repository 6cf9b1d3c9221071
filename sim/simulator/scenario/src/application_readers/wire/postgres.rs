//! Version 3 of PostgreSQL's protocol, without encryption.

use super::confirmation::Answer;
use super::{Conversation, Frame, Meaning, frames, shown, take_until};
use std::collections::BTreeMap;

/// The upper half of the code of a request for encryption, and of a start-up message.
const NEGOTIATION: u32 = 1234;
const VERSION: u32 = 3;
/// The classes of SQLSTATE for connections, conflicts of transactions, resources, shutdowns and errors of the system.
const OUTAGES: [&str; 5] = ["08", "40", "53", "57", "58"];
/// The tags of the commands that change rows.
const WRITES: [&str; 5] = ["INSERT", "UPDATE", "DELETE", "MERGE", "COPY"];

pub(super) fn decode(requests: &[u8], replies: &[u8]) -> Option<Conversation> {
    let (mut negotiations, mut has_started) = (0, false);
    let mut statements = BTreeMap::new();
    let requests = frames(requests, |rest| {
        if has_started {
            return take_request(rest, &mut statements);
        }
        match take_number(&mut take_body(rest)?, 2)? {
            NEGOTIATION => negotiations += 1,
            VERSION => has_started = true,
            _ => return None,
        }
        Some(Frame::set_up())
    });
    let replies = frames(replies, |rest| {
        // The server refuses encryption with a single byte.
        rest.split_off(..std::mem::take(&mut negotiations))?;
        take_reply(rest)
    });
    has_started.then_some(Conversation { requests, replies, is_database: true })
}

/// Whether the bytes begin with a start-up message or a request for encryption.
pub(super) fn is_opening(request: &[u8]) -> bool {
    let code = request.strip_prefix(&[0, 0]).and_then(|rest| take_number(&mut rest.get(2..)?, 2));
    matches!(code, Some(NEGOTIATION | VERSION))
}

pub(super) fn reports_outage(mut replies: &[u8]) -> bool {
    let mut messages = std::iter::from_fn(|| {
        let (tag, length) = (*replies.split_off_first()?, take_number(&mut replies, 4)?.checked_sub(4)?);
        Some((tag, replies.split_off(..replies.len().min(length as usize))?))
    });
    messages.any(|(tag, body)| tag == b'E' && is_outage(body))
}

/// Waits for the end of the transaction, which each `ReadyForQuery` tells.
pub(super) fn answer(mut replies: &[u8]) -> Option<Answer> {
    let mut answer = None;
    loop {
        match (*replies.split_off_first()?, take_body(&mut replies)?) {
            (b'E', _) | (b'C', b"ROLLBACK\0") => answer = Some(Answer::Refused),
            (b'C', tag) if WRITES.iter().any(|it| tag.starts_with(it.as_bytes())) => answer = Some(Answer::Confirmed),
            (b'C', _) => answer = answer.or(Some(Answer::Read)),
            (b'Z', b"I") if answer.is_some() => return answer,
            _ => {}
        }
    }
}

fn is_outage(error: &[u8]) -> bool {
    field(error, b'C').is_some_and(|state| OUTAGES.iter().any(|class| state.starts_with(class.as_bytes())))
}

fn field(error: &[u8], code: u8) -> Option<&[u8]> {
    error.split(|byte| *byte == 0).find_map(|it| it.strip_prefix(&[code]))
}

fn take_request(rest: &mut &[u8], statements: &mut BTreeMap<String, String>) -> Option<Frame> {
    let (tag, body) = (*rest.split_off_first()?, &mut take_body(rest)?);
    match tag {
        b'Q' => {
            let query = take_text(body)?;
            // Pools test their connections with an empty query.
            if !query.is_empty() {
                return Some(Frame::new(query.clone(), Meaning::Write).asking([query]));
            }
        }
        b'P' => _ = statements.insert(take_text(body)?, take_text(body)?),
        b'B' => {
            let (_portal, name) = (take_text(body)?, take_text(body)?);
            let formats = take_number(body, 2)? as usize;
            body.split_off(..2 * formats)?;
            let (query, parameters) = (statements.get(&name).unwrap_or(&name), take_row(body)?);
            if !query.is_empty() || !parameters.is_empty() {
                let text = if parameters.is_empty() { query.clone() } else { format!("{query} with ({parameters})") };
                return Some(Frame::new(text, Meaning::Write).asking([query, &parameters]));
            }
        }
        _ => {}
    }
    Some(Frame::set_up())
}

/// Takes all messages up to the one that asks for the next query.
fn take_reply(rest: &mut &[u8]) -> Option<Frame> {
    let (mut parts, mut meaning, mut state) = (Vec::new(), Meaning::Done, String::new());
    loop {
        let (tag, body) = (*rest.split_off_first()?, &mut take_body(rest)?);
        match tag {
            b'D' => parts.push(format!("({})", take_row(body)?)),
            b'C' => {
                if parts.is_empty() && *body == b"ROLLBACK\0" {
                    meaning = Meaning::RolledBack;
                } else if meaning == Meaning::RolledBack {
                    meaning = Meaning::Done;
                }
                parts.push(take_text(body)?);
            }
            b'A' => parts.push(format!("NOTIFY {}", shown(body.get(4..)?).replace('\0', " ").trim_end())),
            b'E' => {
                parts.push(format!("{}: {}", shown(field(body, b'S')?), shown(field(body, b'M')?)));
                meaning = if is_outage(body) { Meaning::Unavailable } else { Meaning::Rejected };
                state = field(body, b'C').map_or_default(shown);
            }
            _ => {}
        }
        if matches!(tag, b'Z' | b'A') || rest.is_empty() {
            return Some(if parts.is_empty() {
                Frame::set_up()
            } else {
                Frame::new(parts.join(" "), meaning).with_status(state)
            });
        }
    }
}

fn take_row(body: &mut &[u8]) -> Option<String> {
    let values = (0..take_number(body, 2)?).map(|_| match take_number(body, 4)? {
        u32::MAX => Some("NULL".to_owned()),
        length => body.split_off(..length as usize).map(value),
    });
    Some(values.collect::<Option<Vec<_>>>()?.join(", "))
}

/// Text has no zero bytes, so a short value with one is most likely a binary integer.
fn value(bytes: &[u8]) -> String {
    if matches!(bytes.len(), 2 | 4 | 8) && bytes.contains(&0) {
        bytes.iter().fold(0_i64, |number, byte| number << 8 | i64::from(*byte)).to_string()
    } else {
        shown(bytes)
    }
}

fn take_body<'a>(rest: &mut &'a [u8]) -> Option<&'a [u8]> {
    let length = take_number(rest, 4)?.checked_sub(4)?;
    rest.split_off(..length as usize)
}

fn take_number(rest: &mut &[u8], bytes: usize) -> Option<u32> {
    Some(rest.split_off(..bytes)?.iter().fold(0, |number, byte| number << 8 | u32::from(*byte)))
}

fn take_text(rest: &mut &[u8]) -> Option<String> {
    take_until(rest, b"\0").map(shown)
}
