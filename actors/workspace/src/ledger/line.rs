//! One line of the ledger: an event as JSON, sealed with a checksum over the bytes before it.
//!
//! ```text
//! {"eventId":142,"domain":"tx","at":1700000000000,"key":"c-7","payload":{"sum":3},"batch":[1,2],"crc":"1d0f6a2e"}
//! ```
//!
//! The checksum covers bytes, not values: writers may format their JSON as they like, but the
//! [seal](crate::sealed) must end the line.

use crate::sealed;
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use std::borrow::Cow;
use std::collections::BTreeMap;

/// The longest line, including its newline, in bytes.
pub const LINE_BYTES_MAX: usize = 1 << 20;
/// The largest number of events in a batch.
pub const BATCH_EVENTS_MAX: usize = 4_096;
/// The largest batch in bytes. What follows the last complete batch is never longer.
pub const BATCH_BYTES_MAX: usize = 4 << 20;

/// An event to append.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewEvent {
    /// The part of the workspace that it is about, such as `tx`.
    pub domain: String,
    /// The writer's own id for it, to find the event again if the reply to the append is lost.
    pub key: String,
    /// Any JSON.
    pub payload: String,
}

/// An event in the ledger.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Event {
    /// Its number: 1 for the first event, without gaps.
    pub id: u64,
    /// The part of the workspace that it is about.
    pub domain: String,
    /// When it was appended, in milliseconds since 1970 by the writer's clock; for people only.
    pub at: i64,
    /// The writer's own id for it.
    pub key: String,
    /// JSON, as it stands in the ledger.
    pub payload: String,
    /// Its position in its batch, from 1, and the size of the batch.
    pub batch: (u32, u32),
    /// The checksum of its line.
    pub crc: u32,
}

/// Why an event or a batch cannot be written.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Unfit {
    /// The payload is not JSON.
    #[error("the payload is not JSON")]
    Payload,
    /// The line would be longer than [`LINE_BYTES_MAX`].
    #[error("an event takes at most {LINE_BYTES_MAX} bytes")]
    Line,
    /// The batch is empty, or has more than [`BATCH_EVENTS_MAX`] events or [`BATCH_BYTES_MAX`] bytes.
    #[error("a batch has 1 to {BATCH_EVENTS_MAX} events in at most {BATCH_BYTES_MAX} bytes")]
    Batch,
}

/// The JSON fields of a line, without the seal.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Fields<'l> {
    event_id: u64,
    #[serde(borrow)]
    domain: Cow<'l, str>,
    at: i64,
    #[serde(borrow)]
    key: Cow<'l, str>,
    #[serde(borrow)]
    payload: &'l RawValue,
    batch: (u32, u32),
}

/// Adds the line of `event` to `into`, with number `id`, time `at` and position `batch`; returns its checksum.
///
/// # Errors
/// When it does not fit; `into` is unchanged.
pub fn write(event: &NewEvent, id: u64, at: i64, batch: (u32, u32), into: &mut Vec<u8>) -> Result<u32, Unfit> {
    let payload = &*compact(&event.payload).ok_or(Unfit::Payload)?;
    let domain = Cow::Borrowed(&*event.domain);
    let key = Cow::Borrowed(&*event.key);
    let fields = Fields { event_id: id, domain, at, key, payload, batch };
    let start = into.len();
    serde_json::to_writer(&mut *into, &fields).map_err(|_| Unfit::Payload)?;
    // Drop the closing brace: the seal adds it again.
    into.pop();
    let crc = sealed::seal_from(into, start);
    if into.len() - start > LINE_BYTES_MAX {
        into.truncate(start);
        return Err(Unfit::Line);
    }
    Ok(crc)
}

/// Reads a line with its newline; `None` unless the line is whole and its checksum is right.
pub fn read(line: &[u8]) -> Option<Event> {
    if line.len() > LINE_BYTES_MAX {
        return None;
    }
    let crc = sealed::checksum(line)?;
    // One UTF-8 check for the line is cheaper than one for each string in it.
    let line = std::str::from_utf8(line).ok()?;
    let event = read_usual(line, crc).or_else(|| read_any(line, crc))?;
    let (place, count) = event.batch;
    (place >= 1 && place <= count && count as usize <= BATCH_EVENTS_MAX && event.id >= u64::from(place))
        .then_some(event)
}

/// Whether these bytes contain an event in a form that no crash produces: in format 1, or with a Windows line ending.
pub(crate) fn has_foreign_event(bytes: &[u8]) -> bool {
    for line in bytes.split(|byte| *byte == b'\n') {
        let Ok(members) = serde_json::from_slice::<BTreeMap<String, IgnoredAny>>(line) else { continue };
        let is_old = members.contains_key("eventId") && !members.contains_key("batch") && !members.contains_key("crc");
        if is_old || line.ends_with(b"\r") && bytes.ends_with(b"\r\n") {
            return true;
        }
    }
    false
}

fn read_any(line: &str, crc: u32) -> Option<Event> {
    let Fields { event_id, domain, at, key, payload, batch } = serde_json::from_str(line).ok()?;
    let domain = domain.into_owned();
    let key = key.into_owned();
    let payload = payload.get().to_owned();
    Some(Event { id: event_id, domain, at, key, payload, batch, crc })
}

/// A fast path for sealed lines that are laid out as [`write()`] does it. Gives what [`read_any`] gives, or `None`.
fn read_usual(line: &str, crc: u32) -> Option<Event> {
    let (id, rest) = number(line.strip_prefix("{\"eventId\":")?)?;
    let (domain, rest) = text(rest.strip_prefix(",\"domain\":")?)?;
    let (at, rest) = number(rest.strip_prefix(",\"at\":")?)?;
    let (key, rest) = text(rest.strip_prefix(",\"key\":")?)?;
    let rest = rest.strip_prefix(",\"payload\":")?;
    let raw = || Some(serde_json::Deserializer::from_str(rest).into_iter::<&RawValue>().next()?.ok()?.get());
    let payload = text(rest).map(|(inner, _)| &rest[..inner.len() + 2]).or_else(raw)?;
    let (place, rest) = number(rest.strip_prefix(payload)?.strip_prefix(",\"batch\":[")?)?;
    let (count, rest) = number(rest.strip_prefix(',')?)?;
    let domain = domain.to_owned();
    let key = key.to_owned();
    let payload = payload.to_owned();
    let is_over = rest.starts_with(']') && rest.len() == "]".len() + sealed::SEAL + "\n".len();
    is_over.then_some(Event { id, domain, at, key, payload, batch: (place, count), crc })
}

/// The number with which `json` begins, and what follows.
pub(super) fn number<T: std::str::FromStr>(json: &str) -> Option<(T, &str)> {
    let (digits, rest) = json.split_at(json.bytes().position(|byte| !byte.is_ascii_digit())?);
    (digits == "0" || !digits.starts_with('0')).then_some((digits.parse().ok()?, rest))
}

/// The string without escapes with which `json` begins, and what follows.
fn text(json: &str) -> Option<(&str, &str)> {
    let json = json.strip_prefix('"')?;
    let (text, rest) = json.split_at(memchr::memchr2(b'"', b'\\', json.as_bytes())?);
    (text.bytes().fold(u8::MAX, u8::min) >= b' ').then_some((text, rest.strip_prefix('"')?))
}

/// Removes whitespace between JSON tokens, and with it all newlines; `None` if the text is not JSON.
fn compact(json: &str) -> Option<Cow<'_, RawValue>> {
    let value: &RawValue = serde_json::from_str(json).ok()?;
    let bytes = value.get().as_bytes();
    if memchr::memchr3(b' ', b'\n', b'\t', bytes).or_else(|| memchr::memchr(b'\r', bytes)).is_none() {
        return Some(Cow::Borrowed(value));
    }
    let mut quoted = false;
    let mut escaped = false;
    let kept = value.get().chars().filter(|&c| {
        let blank = !quoted && c.is_ascii_whitespace();
        if c == '"' && !escaped {
            quoted = !quoted;
        }
        escaped = quoted && c == '\\' && !escaped;
        !blank
    });
    RawValue::from_string(kept.collect()).ok().map(Cow::Owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn new(payload: &str) -> NewEvent {
        NewEvent { domain: "tx".to_owned(), key: "c-7".to_owned(), payload: payload.to_owned() }
    }

    fn line(payload: &str) -> Vec<u8> {
        let mut bytes = Vec::new();
        write(&new(payload), 142, 1_700_000_000_000, (1, 2), &mut bytes).unwrap();
        bytes
    }

    /// Pinned: other programs write and check the same bytes. In Python the checksum is
    /// `zlib.crc32(line.split(b',"crc"')[0])`.
    #[test]
    fn a_line_has_these_bytes() {
        let text = "{\"eventId\":142,\"domain\":\"tx\",\"at\":1700000000000,\"key\":\"c-7\",\"payload\":{\"sum\":3},\
                    \"batch\":[1,2],\"crc\":\"CRC\"}\n";
        let (content, _) = text.split_once(",\"crc\"").unwrap();
        let crc = crc32fast::hash(content.as_bytes());
        assert_eq!(crc32fast::hash(b"123456789"), 0xcbf4_3926, "the check value of CRC-32");
        assert_eq!(String::from_utf8(line("{\"sum\":3}")).unwrap(), text.replace("CRC", &format!("{crc:08x}")));
    }

    #[test]
    fn what_is_written_reads_back() {
        for payload in ["{\"sum\":3}", "null", "\"a\\\"b\\\\\"", "1e999", "[1,\"two\",{\"x\":null}]", "\"\\u00e9 é\""]
        {
            let bytes = line(payload);
            let event = read(&bytes).unwrap();
            assert_eq!((event.id, &*event.payload, event.batch), (142, payload, (1, 2)));
        }
    }

    #[test]
    fn the_fast_path_agrees_with_the_general_reader() {
        for payload in ["{\"sum\":[3]}", "\"ab\"", "\"a\\\"\"", "10"] {
            let whole = line(payload);
            assert!(read_usual(std::str::from_utf8(&whole).unwrap(), 0).is_some());
            let open = &whole[..whole.len() - sealed::SEAL - 1];
            for (at, new) in (1..=open.len()).flat_map(|at| b"0 -.e\"\\,:[]{}\t".map(|new| (at, new))) {
                for rest in [&open[at..], open.get(at + 1..).unwrap_or_default()] {
                    let changed = String::from_utf8([&open[..at], &[new], rest].concat()).unwrap();
                    let changed = String::from_utf8(sealed::seal(&changed)).unwrap();
                    let usual = read_usual(&changed, 0);
                    assert!(usual.is_none() || usual == read_any(&changed, 0), "{changed}");
                }
            }
        }
    }

    #[test]
    fn blanks_between_tokens_go_and_those_in_texts_stay() {
        assert_eq!(
            compact(" { \"a b\" :\n [ 1 , \"\\\" \\\\\" , 2 ] }\r\n").unwrap().get(),
            "{\"a b\":[1,\"\\\" \\\\\",2]}"
        );
        assert!(compact("{\"a\":}").is_none());
        assert!(compact("").is_none());
    }

    #[test]
    fn every_flipped_bit_and_every_cut_is_seen() {
        let bytes = line("{\"sum\":3}");
        for cut in 0..bytes.len() {
            assert_eq!(read(&bytes[..cut]), None, "the first {cut} bytes");
        }
        for bit in 0..bytes.len() * 8 {
            let mut flipped = bytes.clone();
            flipped[bit / 8] ^= 1 << (bit % 8);
            assert_eq!(read(&flipped), None, "bit {bit}");
        }
    }

    #[test]
    fn places_that_no_batch_has_are_refused() {
        for batch in [(0, 1), (2, 1), (1, BATCH_EVENTS_MAX as u32 + 1)] {
            let mut bytes = Vec::new();
            write(&new("1"), 9, 0, batch, &mut bytes).unwrap();
            assert_eq!(read(&bytes), None, "{batch:?}");
        }
    }

    #[test]
    fn what_does_not_fit_is_refused() {
        let mut bytes = Vec::new();
        assert_eq!(write(&new("{"), 1, 0, (1, 1), &mut bytes), Err(Unfit::Payload));
        let long = format!("\"{}\"", "x".repeat(LINE_BYTES_MAX));
        assert_eq!(write(&new(&long), 1, 0, (1, 1), &mut bytes), Err(Unfit::Line));
        assert!(bytes.is_empty());
    }
}
