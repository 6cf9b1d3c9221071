//! Secrets in signed content, such as a model's reasoning. The client must send it back unchanged.
//!
//! Models invent passwords and sample keys, and refusing those would end the conversation. So the gateway notes what it
//! finds in the signed content of replies, and refuses only a secret that the destination has not written itself.

use super::cursor::Cursor;
use super::patterns::{Proof, Seen, is_token};
use super::placeholder;
use memchr::memmem;
use std::collections::BTreeSet;

/// The longest reply, event or streamed block that is read.
const TEXT_BYTES: usize = 32 << 20;
/// The most secrets that are noted for one reply.
const MARKS_MAX: usize = 1_024;

pattern! {
    /// Every text with signed content has one of these in a name or a type.
    SIGNED = r"thinking | compaction | (?i: signature | encrypted ) | redactedContent | fingerprint | _token\x22 | resumption"
}

/// The hash of a secret.
pub type Mark = [u8; 32];

/// The secrets in signed text. Its placeholders were not restored, and are none.
pub(super) fn in_text(text: &[u8]) -> Vec<Mark> {
    let mut masked = text.to_vec();
    for range in placeholder::find(text) {
        masked[range].fill(0);
    }
    masked.split(|byte| *byte == 0).flat_map(|between| marks(between, Proof::Any)).collect()
}

/// The secrets in a signature or ciphertext. It is random, so only a key's own format counts.
pub(super) fn in_token(token: &str) -> Vec<Mark> {
    // A service may use a JSON web token as its signature.
    if token.starts_with("eyJ") && token.contains('.') { Vec::new() } else { marks(token.as_bytes(), Proof::Format) }
}

fn marks(text: &[u8], proof: Proof) -> Vec<Mark> {
    Seen::read(text).secrets_by(proof).into_iter().map(|secret| blake3::hash(&text[secret]).into()).collect()
}

/// Reads a reply, and collects the secrets in its signed content.
#[derive(Debug)]
pub struct Witness {
    /// Whether the body is one JSON text, which may have line breaks.
    is_whole: bool,
    /// The incomplete line, or the whole body.
    unread: Vec<u8>,
    /// The text of the block that is being streamed.
    block: String,
    seen: BTreeSet<Mark>,
    fresh: Vec<Mark>,
}

impl Witness {
    /// Begins to read a reply.
    pub fn new(content_type: &str) -> Witness {
        let media_type = content_type.split(';').next().unwrap_or_default().trim().to_ascii_lowercase();
        let is_whole = media_type.ends_with("/json");
        Witness { is_whole, unread: Vec::new(), block: String::new(), seen: BTreeSet::new(), fresh: Vec::new() }
    }

    /// Takes the next bytes, and returns the new secrets. Store them before the client gets these bytes.
    pub fn push(&mut self, bytes: &[u8], is_last: bool) -> Vec<Mark> {
        let mut unread = std::mem::take(&mut self.unread);
        let complete = match is_last {
            true => Some(bytes.len()),
            false => memchr::memrchr(b'\n', bytes).filter(|_| !self.is_whole),
        };
        let (lines, rest) = bytes.split_at(complete.unwrap_or(0));
        if complete.is_some() {
            unread.extend_from_slice(lines);
            if !(self.is_whole && self.read(&unread)) {
                for line in unread.split(|byte| *byte == b'\n') {
                    self.read(line.trim_prefix(b"data:"));
                }
            }
            unread.clear();
        }
        if unread.len() + rest.len() <= TEXT_BYTES {
            unread.extend_from_slice(rest);
        }
        self.unread = unread;
        if is_last {
            self.end_block();
        }
        std::mem::take(&mut self.fresh)
    }

    /// Returns `false` if the text may have signed content, but is not JSON.
    fn read(&mut self, json: &[u8]) -> bool {
        if !self.block.is_empty() && memmem::find(json, b"\"content_block_stop\"").is_some() {
            self.end_block();
        }
        if !SIGNED.is_match(json) {
            return true;
        }
        let Some(mut cursor) = Cursor::new(json) else { return false };
        let is_delta = memmem::find(json, b"\"content_block_delta\"").is_some();
        let has_compaction = memmem::find(json, b"\"compaction").is_some();
        let mut field = String::new();
        cursor.skip(|mut at| {
            let value = at.string().value;
            if at.is_after_name() {
                field = value.into_owned();
            } else if field == "thinking" || (field == "content" && has_compaction) {
                if !is_delta {
                    self.note(in_text(value.as_bytes()));
                } else if self.block.len() + value.len() <= TEXT_BYTES {
                    self.block += &value;
                }
            } else if (field == "data" || field == "token" || SIGNED.is_match(format!("{field}\"").as_bytes()))
                && is_token(&value)
            {
                self.note(in_token(&value));
            }
        });
        true
    }

    fn end_block(&mut self) {
        let block = std::mem::take(&mut self.block);
        self.note(in_text(block.as_bytes()));
    }

    fn note(&mut self, marks: Vec<Mark>) {
        for mark in marks {
            if self.seen.len() < MARKS_MAX && self.seen.insert(mark) {
                self.fresh.push(mark);
            }
        }
    }
}
