//! Reads a destination's answer while it passes: notes the tokens that it reports, and puts addresses back.
//!
//! A model streams a placeholder as several tokens, each in an event of its own. So events are held back while their
//! text ends in what may become a placeholder. If there is nothing to undo, every byte is passed on at once.

use super::cost::Usage;
use super::json::{Document, Edit, Joined, apply};
use super::message::Outcome;
use super::reduction::PLACEHOLDER;
use serde::Deserialize;
use serde_json::Value;
use std::collections::BTreeMap;
use std::mem::take;
use std::ops::Bound;

/// The most that is kept of an answer. Beyond that it is passed on in parts, which are read as plain text.
const KEPT_BYTES: usize = 32 << 20;
/// The most lines that are held back. An event has up to three, and a placeholder up to 34 tokens.
const HELD_LINES: usize = 128;
/// The fields whose values clients join from event to event.
const STREAMED: [&str; 8] =
    ["content", "text", "delta", "arguments", "partial_json", "thinking", "reasoning_content", "refusal"];

/// An answer on its way to the sender.
#[derive(Debug)]
pub struct Reply {
    status: u16,
    /// Whether it is server-sent events or lines of JSON.
    has_lines: bool,
    /// The address of each placeholder.
    addresses: BTreeMap<String, String>,
    /// The incomplete line, or the whole answer if it has no lines.
    unread: Vec<u8>,
    held: Vec<Vec<u8>>,
    back: u64,
    usage: Option<Usage>,
    is_complete: bool,
    hides_usage: bool,
}

/// Where the OpenAI and Anthropic interfaces report tokens.
#[derive(Deserialize)]
struct Reported {
    usage: Option<Value>,
    choices: Option<Vec<serde::de::IgnoredAny>>,
    #[serde(alias = "response")]
    message: Option<Box<Reported>>,
}

impl Reply {
    /// Begins to read an answer. `placeholders` are those of the request.
    pub fn new(status: u16, content_type: &str, placeholders: BTreeMap<String, String>) -> Reply {
        let has_lines = ["event-stream", "ndjson", "jsonl"].iter().any(|kind| content_type.contains(kind));
        let is_text = content_type.starts_with("text/") || content_type.contains("json");
        let addresses = placeholders.into_iter().filter(|_| is_text).map(|(address, name)| (name, address)).collect();
        let (unread, held) = Default::default();
        Reply {
            status,
            has_lines,
            addresses,
            unread,
            held,
            back: 0,
            usage: None,
            is_complete: false,
            hides_usage: false,
        }
    }

    /// Leaves out the event with the count of tokens; see [`adds_usage`](super::request::Prepared::adds_usage).
    #[must_use]
    pub fn hiding_usage(self, hides: bool) -> Reply {
        Reply { hides_usage: hides && self.has_lines, ..self }
    }

    /// Whether the sender may get other bytes than the destination sent.
    pub fn restores(&self) -> bool {
        !self.addresses.is_empty() || self.hides_usage
    }

    /// Takes the next bytes, and returns those for the sender.
    pub fn push(&mut self, bytes: &[u8]) -> Vec<u8> {
        self.back += bytes.len() as u64;
        let (mut passed, has_lines) = (Vec::new(), self.has_lines);
        for piece in bytes.split_inclusive(|byte| has_lines && *byte == b'\n') {
            self.unread.extend_from_slice(piece);
            if (has_lines && piece.ends_with(b"\n")) || self.unread.len() > KEPT_BYTES {
                passed.extend(self.read());
            }
        }
        if self.restores() { passed } else { bytes.to_vec() }
    }

    /// The answer has ended. Returns what was held back.
    pub fn finish(&mut self) -> Vec<u8> {
        self.is_complete = true;
        self.read()
    }

    /// The outcome as it stands. An answer that broke off may have used more tokens than it has reported.
    pub fn outcome(&self) -> Outcome {
        let unbilled = (self.status >= 300).then(Usage::default);
        let usage = self.usage.filter(|_| self.is_complete).or(unbilled);
        Outcome::Answered { status: self.status, back: self.back, usage }
    }

    fn read(&mut self) -> Vec<u8> {
        let mut line = take(&mut self.unread);
        let json = data(&line);
        // Clients hang up at this line, before the end of the stream reaches us.
        self.is_complete |= json.trim_ascii() == b"[DONE]";
        if memchr::memmem::find(json, b"\"usage\"").is_some()
            && let Ok(Reported { usage, choices, message }) = serde_json::from_slice(json)
            && let Some(usage) = usage.or_else(|| message?.usage)
        {
            self.count(&usage);
            if self.hides_usage && choices.is_none_or(|choices| choices.is_empty()) {
                line.clear();
            }
        }
        if !self.restores() {
            return Vec::new();
        }
        self.held.push(line);
        self.restore().unwrap_or_default()
    }

    /// Counts are cumulative, and an event may have only some of them.
    fn count(&mut self, reported: &Value) {
        let sum = |paths: &[&str]| {
            paths.iter().filter_map(|path| reported.pointer(path)?.as_u64()).reduce(u64::saturating_add)
        };
        let input = sum(&["/prompt_tokens", "/input_tokens", "/cache_creation_input_tokens"]);
        let output = sum(&["/completion_tokens", "/output_tokens"]);
        if input.or(output).is_none() {
            return;
        }
        // OpenAI counts cached tokens as part of the input, and Anthropic beside it.
        let within = sum(&["/prompt_tokens_details/cached_tokens", "/input_tokens_details/cached_tokens"]);
        let usage = self.usage.get_or_insert_default();
        usage.input = usage.input.max(input.unwrap_or(0).saturating_sub(within.unwrap_or(0)));
        usage.cached = usage.cached.max(within.or(sum(&["/cache_read_input_tokens"])).unwrap_or(0));
        usage.output = usage.output.max(output.unwrap_or(0));
    }

    /// Returns the held lines with their addresses; `None` if they have to wait for more.
    fn restore(&mut self) -> Option<Vec<u8>> {
        let (mut texts, mut streams) = (Vec::new(), BTreeMap::<_, Joined>::new());
        for (number, line) in self.held.iter().enumerate().filter(|_| self.has_lines) {
            let streamed = Document::read(data(line), &[]).unwrap_or_default().texts;
            for text in streamed.into_iter().filter(|text| STREAMED.contains(&text.field())) {
                streams.entry((indexes(line), text.path.clone())).or_default().push(texts.len(), &text.value);
                texts.push((number, text, Vec::new()));
            }
        }
        let has_room = self.held.len() < HELD_LINES && self.held.iter().map(Vec::len).sum::<usize>() < KEPT_BYTES;
        if !self.is_complete && has_room && streams.values().any(|stream| self.is_cut(&stream.text)) {
            return None;
        }
        for stream in streams.values() {
            let edits = self.find(stream.text.as_bytes()).into_iter().flat_map(|edit| stream.spread(edit));
            edits.for_each(|(text, edit)| texts[text].2.push(edit));
        }
        let mut edits = vec![Vec::new(); self.held.len()];
        texts.into_iter().for_each(|(line, text, found)| edits[line].extend(text.edited(found)));
        let mut restored = Vec::new();
        for (line, edits) in take(&mut self.held).iter().zip(edits) {
            restored.extend_from_slice(&line[..line.len() - data(line).len()]);
            restored.extend(apply(data(line), edits));
        }
        // Whole placeholders anywhere else. Neither they nor addresses have characters that JSON escapes.
        Some(apply(&restored, self.find(&restored)))
    }

    /// Whether a text ends in the beginning of a placeholder.
    fn is_cut(&self, text: &str) -> bool {
        text.rmatch_indices(&PLACEHOLDER[..1]).take(4).any(|(at, _)| {
            let mut longer = self.addresses.range::<str, _>((Bound::Excluded(&text[at..]), Bound::Unbounded));
            longer.next().is_some_and(|(name, _)| name.starts_with(&text[at..]))
        })
    }

    fn find(&self, text: &[u8]) -> Vec<Edit> {
        let restore = |at: usize| {
            let rest = String::from_utf8_lossy(&text[at..text.len().min(at + 64)]);
            let (name, address) =
                self.addresses.range::<str, _>((Bound::Unbounded, Bound::Included(&*rest))).next_back()?;
            rest.starts_with(name).then(|| (at..at + name.len(), address.clone()))
        };
        memchr::memmem::find_iter(text, PLACEHOLDER).filter_map(restore).collect()
    }
}

/// The JSON of a line.
fn data(line: &[u8]) -> &[u8] {
    line.strip_prefix(b"data:").unwrap_or(line)
}

/// The values of an event's `index` fields. They tell apart choices and tool calls that are streamed side by side.
fn indexes(line: &[u8]) -> Vec<&[u8]> {
    let values = memchr::memmem::find_iter(line, b"index\":").map(|at| line[at + 7..].trim_ascii_start());
    values.filter_map(|value| value.split(|byte| !byte.is_ascii_digit()).next()).collect()
}
