//! Puts values back in place of their placeholders.
//!
//! A model streams a placeholder as several tokens, each in its own event. An event is held, with those after it, only
//! while its text ends in the beginning of a known placeholder and its block has not ended. No event is added or
//! dropped, and each is parsed once. Placeholders contain nothing that JSON escapes, so strings are never decoded.

use super::cursor::Cursor;
use super::edit::{Edit, apply};
use super::layout::{Channel, Layout, Part, may_be_signed};
use super::opaque::is_binary;
use super::placeholder::{LONGEST, Values, beginnings, escape};
use super::wide::Wide;
use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;
use std::sync::Arc;

/// The longest event or JSON reply that is parsed. A longer one is restored in pieces of this size.
const LINE_BYTES: usize = if cfg!(test) { 4 << 10 } else { 32 << 20 };
/// The most memory for lines that wait. Their values may take as much again.
const HELD_BYTES: usize = 4 * LINE_BYTES;
/// The end of a piece that is searched again with the next one. It holds a placeholder in UTF-32.
const OVERLAP_BYTES: usize = 4 * LONGEST;
/// A longer tail has digits of a known hash, so it is no ordinary word.
const WORD_BYTES: usize = 12;
/// The most channels that wait at once. Chat Completions allows 128 choices.
const CHANNELS: usize = 128;
/// So much of a body decides its form, if the media type does not.
const SAMPLE_BYTES: usize = 1_024;

/// The form of a reply's body.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Form {
    /// Server-sent events or lines of JSON.
    Lines,
    /// One JSON text, unless its first line is complete JSON.
    Json,
    /// Text whose first characters will show whether it is JSON.
    Text,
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
        // The sample may end inside a character.
        let cut = str::from_utf8(sample).err().filter(|error| error.error_len().is_none());
        if is_binary(&sample[..cut.map_or(sample.len(), |error| error.valid_up_to())]) {
            return if Wide::decode(sample).is_some() { Form::Wide } else { Form::Binary };
        }
        if is_json(sample) || is_stream(sample) { Form::Lines } else { Form::Plain }
    }
}

/// Whether a text begins like JSON that has strings.
fn is_json(text: &[u8]) -> bool {
    first_word(text) == Some(b'"') && !text.trim_ascii_start().starts_with(b"\"")
}

/// The first byte after any white space and opening brackets.
fn first_word(text: &[u8]) -> Option<u8> {
    text.iter().copied().find(|byte| !byte.is_ascii_whitespace() && !b"[{".contains(byte))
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
    /// Whether a known placeholder has stayed in the output.
    pub(super) has_failed: bool,
    own: Values,
    has_begun: bool,
    is_past_first_line: bool,
    /// The incomplete line, or the whole reply if it is one JSON text.
    unread: Vec<u8>,
    /// Whether the current line is too long to parse.
    is_long: bool,
    /// Whether that line has named a signed block.
    may_be_signed: bool,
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
        let media_type = content_type.to_ascii_lowercase();
        let form = match status {
            // A range of a file must keep its length.
            206 => Form::Binary,
            _ if ["event-stream", "ndjson", "jsonl"].iter().any(|kind| media_type.contains(kind)) => Form::Lines,
            _ if media_type.contains("json") => Form::Json,
            _ if media_type.starts_with("text/") => Form::Text,
            _ if media_type.contains("+xml") => Form::Unknown,
            _ if ["audio/", "image/", "video/"].iter().any(|kind| media_type.starts_with(kind)) => Form::Binary,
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
        if self.is_undecided() {
            self.unread.extend_from_slice(bytes);
            let is_clear = match self.form {
                Form::Text => first_word(&self.unread).is_some(),
                _ => is_json(&self.unread) || is_stream(&self.unread),
            };
            return if is_clear || self.unread.len() >= SAMPLE_BYTES { self.decide() } else { Vec::new() };
        }
        let mut passed = Vec::new();
        let mut rest = bytes;
        while !rest.is_empty() {
            let has_lines = self.form == Form::Lines || (self.form == Form::Json && !self.is_past_first_line);
            let end = has_lines.then(|| memchr::memchr(b'\n', rest)).flatten();
            let (piece, after) = rest.split_at(end.map_or(rest.len(), |end| end + 1));
            self.unread.extend_from_slice(piece);
            self.is_past_first_line |= end.is_some();
            rest = after;
            if self.form == Form::Plain {
                passed.extend(self.read());
            } else if end.is_some() && (self.form == Form::Lines || Cursor::new(&self.unread).is_some()) {
                passed.extend(self.end_line());
                self.form = Form::Lines;
            } else if self.unread.len() > LINE_BYTES {
                passed.extend(self.piece(OVERLAP_BYTES));
            }
        }
        passed
    }

    fn is_undecided(&self) -> bool {
        matches!(self.form, Form::Unknown | Form::Text)
    }

    fn end_line(&mut self) -> Vec<u8> {
        if !self.is_long {
            return if self.form == Form::Wide { self.wide() } else { self.read() };
        }
        let mut passed = self.piece(0);
        self.is_long = false;
        self.may_be_signed = false;
        self.tails.remove(&Channel::default());
        passed.extend(self.release());
        passed
    }

    /// Reads what has arrived of a long line, except for the last `kept` bytes.
    fn piece(&mut self, kept: usize) -> Vec<u8> {
        self.is_long = true;
        self.may_be_signed |= may_be_signed(&self.unread);
        if self.form == Form::Wide {
            let narrow = Vec::from_iter(self.unread.iter().copied().filter(|byte| *byte != 0));
            self.has_failed |= beginnings(&narrow).any(|start| self.resolve(&narrow[start..]).is_some());
        }
        let rest = self.unread.split_off(self.unread.len() - kept);
        let passed = self.read();
        self.unread = rest;
        passed
    }

    fn resolve(&self, text: &[u8]) -> Option<(&String, &String)> {
        self.own.resolve(text).or_else(|| self.earlier.resolve(text))
    }

    /// The edit for a known placeholder at `start`; `None` if there is none, or it cannot be restored.
    fn edit(&mut self, text: &[u8], start: usize, escapes: usize) -> Option<Edit> {
        let (placeholder, value) = self.resolve(&text[start..])?;
        // Only parsing shows how often to escape. A value in a signed block would leave with the next request.
        let is_doubtful = self.is_long && (self.may_be_signed || escape(value) != *value);
        if is_doubtful || self.held_bytes > 2 * HELD_BYTES {
            self.has_failed = true;
            return None;
        }
        Some((start..start + placeholder.len(), (0..escapes).fold(value.clone(), |value, _| escape(&value))))
    }

    /// The reply has ended. Returns what was held.
    pub(super) fn finish(&mut self) -> Vec<u8> {
        let mut passed = if self.is_undecided() { self.decide() } else { Vec::new() };
        passed.extend(self.end_line());
        passed.extend(self.flush());
        passed
    }

    /// Takes the form from the start of the body, and then reads that.
    fn decide(&mut self) -> Vec<u8> {
        let start = std::mem::take(&mut self.unread);
        let sample = &start[..start.len().min(SAMPLE_BYTES)];
        self.form = match self.form {
            Form::Text if is_json(sample) || is_stream(sample) => Form::Lines,
            Form::Text => Form::Plain,
            _ if self.trusts_media_type => Form::Binary,
            _ => Form::of(sample),
        };
        self.push(&start)
    }

    fn wide(&mut self) -> Vec<u8> {
        let file = std::mem::take(&mut self.unread);
        let Some(wide) = Wide::decode(&file) else { return file };
        let text = wide.text.as_bytes();
        let mut edits = Vec::new();
        let escapes = usize::from(is_json(text));
        for start in beginnings(text) {
            let Some((range, value)) = self.edit(text, start, escapes) else { continue };
            let value = wide.encode(&value);
            self.held_bytes += value.len();
            edits.push((range, value));
        }
        wide.locate(&mut edits);
        apply(&file, edits)
    }

    fn read(&mut self) -> Vec<u8> {
        let line = std::mem::take(&mut self.unread);
        if self.form == Form::Json && !self.is_long && beginnings(&line).next().is_none() {
            return line;
        }
        let place = self.held.len();
        self.held_bytes += size_of::<Held>() + line.len();
        self.held.push_back(Held { line: Vec::new(), edits: Vec::new() });
        if self.form == Form::Plain || self.is_long {
            self.text(&line, 0..line.len(), 0, Some(Channel::default()));
        } else {
            self.json(&line);
        }
        self.held[place].line = line;
        let mut passed = self.release();
        while self.held_bytes > HELD_BYTES && self.drop_oldest_tail() {
            passed.extend(self.release());
        }
        passed
    }

    /// Stops waiting for the text that has paused longest. Returns whether there was one.
    fn drop_oldest_tail(&mut self) -> bool {
        let oldest = self.tails.iter().min_by_key(|(_, tail)| tail[0].line).map(|(channel, _)| channel.clone());
        let Some(tail) = oldest.and_then(|channel| self.tails.remove(&channel)) else { return false };
        self.has_failed |= tail.len() > WORD_BYTES;
        true
    }

    fn flush(&mut self) -> Vec<u8> {
        self.tails.clear();
        self.release()
    }

    fn json(&mut self, line: &[u8]) {
        let mut handled = Vec::new();
        let mut continued = Vec::new();
        let layout = Layout { line, is_event: self.form == Form::Lines, is_structured: self.is_structured };
        layout.parts(&mut |part| match part {
            Part::Signed(span) => handled.push(span),
            Part::Text { span, escapes, channel } => {
                handled.push(span.clone());
                self.text(line, span, escapes, channel);
            }
            Part::End(indexes) => self.tails.retain(|it, _| !it.indexes.starts_with(&indexes)),
            Part::Continues(channel) => continued.push(channel),
        });
        self.tails.retain(|channel, _| !channel.is_ended_by(&continued));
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
            let Some((range, mut value)) = self.edit(&text, start, escapes) else { continue };
            self.held_bytes += value.len();
            undecided = undecided.max(range.end);
            let bytes: Vec<TailByte> = range.map(locate).collect();
            for run in bytes.chunk_by(|last, next| last.line == next.line && last.at + 1 == next.at) {
                let TailByte { line, at, .. } = run[0];
                self.held[line - self.first].edits.push((at..at + run.len(), std::mem::take(&mut value)));
            }
        }
        let is_beginning = |at: &usize| self.own.is_beginning(&text[*at..]) || self.earlier.is_beginning(&text[*at..]);
        if let Some(channel) = channel
            && let Some(start) = (undecided..text.len()).find(is_beginning)
        {
            if self.tails.len() == CHANNELS {
                self.drop_oldest_tail();
            }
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

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    const PLACEHOLDER: &str = "REDACTED_0123456789abcdef0123";
    const KINDS: [&str; 4] = ["application/json", "application/jsonl", "application/octet-stream", "text/plain"];

    /// `None` if the reply is refused.
    fn restored(kind: &str, value: &str, body: &str) -> Option<String> {
        let mut restorer = Restorer::new(200, kind, [(value.to_owned(), PLACEHOLDER.to_owned())].into());
        let mut passed = Vec::new();
        for packet in body.as_bytes().chunks(100) {
            passed.extend(restorer.push(packet));
        }
        passed.extend(restorer.finish());
        (!restorer.has_failed).then(|| String::from_utf8(passed).unwrap())
    }

    #[test]
    fn a_large_batch_is_restored_under_any_media_type() {
        let batch = |word: &str| {
            let thinking = json!({ "type": "thinking", "thinking": PLACEHOLDER });
            let line = json!({ "custom_id": word, "arguments": json!([word]).to_string(), "content": [thinking] });
            let long = json!(["a".repeat(2 * LINE_BYTES)]);
            format!("{0}{long}\n{0}", format!("{line}\n").repeat(100))
        };
        for kind in KINDS {
            assert!(restored(kind, "a\"b", &batch(PLACEHOLDER)) == Some(batch("a\"b")), "{kind}");
        }
    }

    #[test]
    fn a_long_line_is_restored_or_refused_wherever_it_is_cut() {
        for kind in KINDS {
            for at in (LINE_BYTES - 2 * OVERLAP_BYTES..LINE_BYTES + 100).step_by(7) {
                let line = |name: &str, word: &str| json!(["a".repeat(at), name, word, "b".repeat(999)]).to_string();
                assert!(restored(kind, "value", &line("text", PLACEHOLDER)) == Some(line("text", "value")));
                assert!(restored(kind, "a\"b", &line("text", PLACEHOLDER)).is_none());
                assert!(restored(kind, "value", &line("thinking", PLACEHOLDER)).is_none());
            }
        }
    }

    #[test]
    fn long_wide_text_is_refused_only_if_it_has_a_placeholder() {
        for at in (LINE_BYTES / 2 - OVERLAP_BYTES..LINE_BYTES / 2 + 50).step_by(7) {
            let file =
                |word: &str| String::from_iter(format!("{:at$}{word:999}", "").chars().flat_map(|it| [it, '\0']));
            assert!(restored("", "value", &file("word")) == Some(file("word")));
            assert!(restored("", "value", &file(PLACEHOLDER)).is_none());
        }
    }

    #[test]
    fn the_limit_on_memory_leaves_no_placeholder_unnoticed() {
        let file = |start: &str, word: &str| {
            format!("{}\n{}", json!({ "text": start }), format!("{}\n", json!([word])).repeat(1_000))
        };
        assert!(restored("", "value", &file("R", PLACEHOLDER)) == Some(file("R", "value")));
        assert!(restored("", "value", &file(&PLACEHOLDER[..20], "")).is_none());
        assert!(restored("", &"a".repeat(HELD_BYTES), &PLACEHOLDER.repeat(4)).is_none());
    }

    #[test]
    fn a_coloured_log_is_text_although_the_sample_ends_inside_a_character() {
        let log = |word: &str| format!("\x1b[m{} {word}", "ü".repeat(SAMPLE_BYTES));
        assert!(restored("", "value", &log(PLACEHOLDER)) == Some(log("value")));
    }
}
