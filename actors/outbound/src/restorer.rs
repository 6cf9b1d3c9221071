//! Puts values back in place of their placeholders.
//!
//! A model streams a placeholder as several tokens, each in its own event. An event is held, with those after it, only
//! while its text ends in the beginning of a known placeholder and its block has not ended. No event is added or
//! dropped, and each is parsed once. Placeholders contain nothing that JSON escapes, so strings are never decoded.

use super::json::{Edit, apply};
use super::layout::{Channel, Layout, Part};
use super::opaque::is_binary;
use super::placeholder::{LONGEST, Values, beginnings, escape};
use super::wide::Wide;
use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;
use std::sync::Arc;

/// The most memory for held lines and their values. Beyond it, placeholders stay as they are.
const HELD_BYTES: usize = 128 << 20;
/// The longest event or JSON reply. From a longer one on, nothing is restored: its parts could not be told apart.
const LINE_BYTES: usize = 32 << 20;
/// The most channels that wait at once. Chat Completions allows 128 choices.
const CHANNELS: usize = 128;
/// So much of a body decides its form, if the media type does not.
const SAMPLE_BYTES: usize = 1_024;

/// The form of a reply's body.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Form {
    /// Server-sent events or lines of JSON.
    Lines,
    /// One JSON text.
    Json,
    /// Other text.
    Plain,
    /// Text in UTF-16 or UTF-32, which is restored as a whole.
    Wide,
    /// The content will decide. Services send all stored files as `application/octet-stream`.
    Unknown,
    /// It is never edited.
    #[default]
    Binary,
}

impl Form {
    fn of(sample: &[u8]) -> Form {
        if is_binary(sample) {
            return if Wide::decode(sample).is_some() { Form::Wide } else { Form::Binary };
        }
        if is_json(sample) || is_stream(sample) { Form::Lines } else { Form::Plain }
    }
}

/// Whether a text begins like JSON that has strings.
fn is_json(text: &[u8]) -> bool {
    let first = text.iter().find(|byte| !byte.is_ascii_whitespace() && !b"[{".contains(byte));
    first == Some(&b'"') && !text.trim_ascii_start().starts_with(b"\"")
}

fn is_stream(text: &[u8]) -> bool {
    text.strip_prefix(b"data:").is_some_and(is_json) || text.starts_with(b"event:")
}

#[derive(Debug, Default)]
pub(super) struct Restorer {
    form: Form,
    /// Whether the model's text is JSON.
    pub(super) is_structured: bool,
    /// The values of the client's earlier requests.
    pub(super) earlier: Arc<Values>,
    pub(super) trusts_media_type: bool,
    own: Values,
    has_begun: bool,
    /// The incomplete line, or the whole reply if it is one JSON text.
    unread: Vec<u8>,
    has_overflowed: bool,
    held: VecDeque<Held>,
    held_bytes: usize,
    /// The number of the first held line.
    first: usize,
    /// The end of each channel's text, if it may become a placeholder.
    tails: BTreeMap<Channel, Vec<TailByte>>,
}

#[derive(Debug)]
struct Held {
    line: Vec<u8>,
    edits: Vec<Edit>,
}

#[derive(Clone, Copy, Debug)]
struct TailByte {
    byte: u8,
    line: usize,
    at: usize,
}

impl Restorer {
    pub(super) fn new(status: u16, content_type: &str, placeholders: BTreeMap<String, String>) -> Restorer {
        let form = match content_type.to_ascii_lowercase() {
            // A range of a file must keep its length.
            _ if status == 206 => Form::Binary,
            it if ["event-stream", "ndjson", "jsonl"].iter().any(|kind| it.contains(kind)) => Form::Lines,
            it if it.contains("json") => Form::Json,
            it if it.starts_with("text/") => Form::Plain,
            it if it.contains("+xml") => Form::Unknown,
            it if ["audio/", "image/", "video/"].iter().any(|kind| it.starts_with(kind)) => Form::Binary,
            _ => Form::Unknown,
        };
        Restorer { form, own: Values::of(placeholders), ..Restorer::default() }
    }

    /// Whether there is anything to restore.
    pub(super) fn is_active(&self) -> bool {
        self.form != Form::Binary && !(self.own.is_empty() && self.earlier.is_empty())
    }

    /// Takes the next bytes, and returns what can be passed on.
    pub(super) fn push(&mut self, bytes: &[u8]) -> Vec<u8> {
        if !self.is_active() {
            return bytes.to_vec();
        }
        // Text in UTF-16 begins with a byte order mark, or has a zero byte in its first character.
        if !self.has_begun && bytes.iter().take(2).any(|byte| matches!(byte, 0 | 0xfe | 0xff)) {
            self.form = Form::Unknown;
        }
        self.has_begun |= !bytes.is_empty();
        if self.form == Form::Unknown {
            self.unread.extend_from_slice(bytes);
            let is_clear = self.unread.len() >= SAMPLE_BYTES || is_json(&self.unread) || is_stream(&self.unread);
            return if is_clear { self.decide() } else { Vec::new() };
        }
        let (mut passed, has_lines) = (Vec::new(), self.form == Form::Lines);
        for piece in bytes.split_inclusive(|byte| has_lines && *byte == b'\n') {
            self.unread.extend_from_slice(piece);
            self.has_overflowed |= self.unread.len() > LINE_BYTES;
            if self.has_overflowed {
                passed.extend(self.flush());
                passed.append(&mut self.unread);
            } else if self.form == Form::Plain || (has_lines && piece.ends_with(b"\n")) {
                passed.extend(self.read());
            }
        }
        passed
    }

    /// The reply has ended. Returns what was held.
    pub(super) fn finish(&mut self) -> Vec<u8> {
        let mut passed = if self.form == Form::Unknown { self.decide() } else { Vec::new() };
        passed.extend(if self.form == Form::Wide { self.wide() } else { self.read() });
        passed.extend(self.flush());
        passed
    }

    /// Takes the form from the start of the body, and then reads that.
    fn decide(&mut self) -> Vec<u8> {
        let start = std::mem::take(&mut self.unread);
        let sample = &start[..start.len().min(SAMPLE_BYTES)];
        self.form = if self.trusts_media_type { Form::Binary } else { Form::of(sample) };
        self.push(&start)
    }

    fn wide(&mut self) -> Vec<u8> {
        let file = std::mem::take(&mut self.unread);
        let Some(wide) = Wide::decode(&file) else { return file };
        let (text, mut edits) = (wide.text.as_bytes(), Vec::new());
        let needs_escapes = is_json(text);
        for start in beginnings(text) {
            let found = self.own.resolve(&text[start..]).or_else(|| self.earlier.resolve(&text[start..]));
            let Some((placeholder, value)) = found.filter(|_| self.held_bytes <= HELD_BYTES) else { continue };
            let value = if needs_escapes { wide.encode(&escape(value)) } else { wide.encode(value) };
            self.held_bytes += value.len();
            edits.push((start..start + placeholder.len(), value));
        }
        wide.locate(&mut edits);
        apply(&file, edits)
    }

    fn read(&mut self) -> Vec<u8> {
        let line = std::mem::take(&mut self.unread);
        if self.form == Form::Json && beginnings(&line).next().is_none() {
            return line;
        }
        let place = self.held.len();
        self.held_bytes += size_of::<Held>() + line.len();
        self.held.push_back(Held { line: Vec::new(), edits: Vec::new() });
        match self.form {
            Form::Plain => self.text(&line, 0..line.len(), 0, Some(Channel::default())),
            _ => self.json(&line),
        }
        self.held[place].line = line;
        if self.held_bytes > HELD_BYTES { self.flush() } else { self.release() }
    }

    fn flush(&mut self) -> Vec<u8> {
        self.tails.clear();
        self.release()
    }

    fn json(&mut self, line: &[u8]) {
        let mut handled = Vec::new();
        let layout = Layout { line, is_event: self.form == Form::Lines, is_structured: self.is_structured };
        layout.parts(&mut |part| match part {
            Part::Signed(span) => handled.push(span),
            Part::Text { span, escapes, channel } => {
                handled.push(span.clone());
                self.text(line, span, escapes, channel);
            }
            Part::End(indexes) => self.tails.retain(|it, _| !it.indexes.starts_with(&indexes)),
            // Tool calls have a second index, and may be interleaved.
            Part::Switch(to) => self.tails.retain(|it, _| *it == to || Some(&*it.indexes) != to.indexes.get(..1)),
        });
        handled.push(line.len()..line.len());
        handled.sort_by_key(|span| span.start);
        let mut from = 0;
        for span in handled {
            self.text(line, from..span.start, 1, None);
            from = span.end;
        }
    }

    /// Restores a span of the latest line. A value goes where its placeholder began.
    fn text(&mut self, line: &[u8], span: Range<usize>, escapes: usize, channel: Option<Channel>) {
        let tail = channel.as_ref().and_then(|channel| self.tails.remove(channel)).unwrap_or_default();
        let mut text: Vec<u8> = tail.iter().map(|it| it.byte).collect();
        text.extend_from_slice(&line[span.clone()]);
        let latest = self.first + self.held.len() - 1;
        let locate = |at: usize| match at.checked_sub(tail.len()) {
            Some(offset) => TailByte { byte: text[at], line: latest, at: span.start + offset },
            None => tail[at],
        };
        let mut undecided = text.len().saturating_sub(LONGEST);
        for start in beginnings(&text) {
            let found = self.own.resolve(&text[start..]).or_else(|| self.earlier.resolve(&text[start..]));
            let Some((placeholder, value)) = found.filter(|_| self.held_bytes <= HELD_BYTES) else { continue };
            let mut value = (0..escapes).fold(value.clone(), |value, _| escape(&value));
            self.held_bytes += value.len();
            undecided = undecided.max(start + placeholder.len());
            let bytes: Vec<TailByte> = (start..start + placeholder.len()).map(locate).collect();
            for run in bytes.chunk_by(|last, next| last.line == next.line && last.at + 1 == next.at) {
                let TailByte { line, at, .. } = run[0];
                self.held[line - self.first].edits.push((at..at + run.len(), std::mem::take(&mut value)));
            }
        }
        let is_beginning = |at: &usize| self.own.is_beginning(&text[*at..]) || self.earlier.is_beginning(&text[*at..]);
        if let Some(channel) = channel.filter(|_| self.tails.len() < CHANNELS)
            && let Some(start) = (undecided..text.len()).find(is_beginning)
        {
            self.tails.insert(channel, (start..text.len()).map(locate).collect());
        }
    }

    /// Returns the lines before the earliest tail.
    fn release(&mut self) -> Vec<u8> {
        let count = self.tails.values().map(|tail| tail[0].line - self.first).min().unwrap_or(self.held.len());
        self.first += count;
        let mut passed = Vec::new();
        for Held { line, edits } in self.held.drain(..count) {
            self.held_bytes -= size_of::<Held>() + line.len() + edits.iter().map(|(_, it)| it.len()).sum::<usize>();
            passed.extend(apply(&line, edits));
        }
        passed
    }
}
