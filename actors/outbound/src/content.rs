//! Opens the layers of a payload (form, file, JSON, base64) until it reaches text to inspect or opaque content.

use super::cursor::Cursor;
use super::denial::Denial;
use super::edit::{Edit, apply, shifted};
use super::multipart::{self, Part};
use super::opaque::{Opaque, is_binary};
use super::patterns::{Seen, is_secret_field};
use super::policy::Destination;
use super::reduction::{REMOVED, Reducer};
use super::schema::{Class, Place, Tag};
use super::walk;
use super::wide::{self, Wide};
use data_encoding::{BASE64, BASE64_NOPAD};

/// How many layers of base64 and of JSON in strings are opened. Deeper ones are inspected as text.
const LAYERS_MAX: usize = 3;
/// No shorter text contains a finding: `a@b.cc`.
const FINDING_BYTES: usize = 6;
/// Only the end of a longer field name is tested, because the test is repeated for each item of a list.
const NAME_BYTES: usize = 64;
/// The longest part of a data URL before its data.
const MEDIA_TYPE_BYTES: usize = 256;
/// So much base64 is decoded first. It identifies almost every binary file.
const SAMPLE_BYTES: usize = 1_024;

/// The state of a reducer while it opens a payload.
#[derive(Debug, Default)]
pub struct Opened {
    /// The kinds of opaque content so far.
    kinds: Vec<Opaque>,
    /// Whether the policy has a list that decides about credentials.
    has_list: bool,
    layers: usize,
}

impl Reducer<'_> {
    /// Reduces the body of a request, or says why it may not leave.
    pub(super) fn payload(&mut self, payload: &[u8], rules: &Destination) -> Result<Vec<u8>, Denial> {
        self.opened.has_list = rules.uninspected.is_some();
        let reduced = match self.json(payload, &rules.drop) {
            Some(reduced) => reduced,
            // The destination's parser may be more lenient than ours, and find the fields.
            None if !rules.drop.is_empty() && !payload.is_empty() => {
                return Err(Denial::NotJson);
            }
            None => match multipart::parts(payload) {
                Some(parts) => apply(payload, self.form(payload, parts)),
                None => apply(payload, self.upload(payload)),
            },
        };
        let passes = |kind: &Opaque| match &rules.uninspected {
            Some(listed) => listed.contains(kind),
            None => kind.passes_by_default(rules.trust),
        };
        self.opened.kinds.iter().find(|kind| !passes(kind)).map_or(Ok(reduced), |kind| Err(kind.denial()))
    }

    fn form(&mut self, body: &[u8], parts: Vec<Part<'_>>) -> Vec<Edit> {
        let mut edits = Vec::new();
        let mut end = 0;
        let tag = Tag::default();
        for Part { field, content } in parts {
            edits.extend(shifted(self.edits(&body[end..content.start], Vec::new()), end));
            let bytes = &body[content.clone()];
            let found = match field.and_then(|name| Some(name).zip(str::from_utf8(bytes).ok())) {
                Some((name, value)) if !is_binary(bytes) => {
                    self.field(name, value, Place::Root.class(name, || &tag), Vec::new())
                }
                _ => self.upload(bytes),
            };
            edits.extend(shifted(found, content.start));
            end = content.end;
        }
        edits.extend(shifted(self.upload(&body[end..]), end));
        edits
    }

    fn upload(&mut self, file: &[u8]) -> Vec<Edit> {
        if is_binary(file) {
            return self.binary(file, Opaque::Binary, file.len());
        }
        // Only the ASCII in another encoding can be inspected, so it needs the same permission.
        if str::from_utf8(file).is_err() {
            self.require(Opaque::Binary);
        }
        self.text_file(file, Place::Root)
    }

    /// Inspects a file if it is text in UTF-16 or UTF-32. Any other is opaque, and takes `bytes` of the payload.
    fn binary(&mut self, file: &[u8], kind: Opaque, bytes: usize) -> Vec<Edit> {
        let Some(wide) = Wide::decode(file) else { return self.pass(kind, bytes) };
        // A guess must not let a binary file pass that the policy forbids.
        if !wide.is_marked {
            self.require(kind);
        }
        let mut edits = self.text_file(wide.text.as_bytes(), Place::Other);
        wide.locate(&mut edits);
        for (_, replacement) in &mut edits {
            // Replacements are ASCII, which zero bytes leave valid.
            *replacement = String::from_utf8_lossy(&wide.encode(replacement)).into_owned();
        }
        // Another program may have appended UTF-8.
        if !Seen::read(file).secrets().is_empty() {
            edits.extend(self.edits(file, Vec::new()));
        }
        edits
    }

    /// Inspects JSON, JSON Lines (the format of OpenAI's batches) or plain text.
    fn text_file(&mut self, file: &[u8], place: Place) -> Vec<Edit> {
        if let Some(cursor) = Cursor::new(file) {
            return self.structured(cursor, place);
        }
        let lines = || file.split_inclusive(|byte| *byte == b'\n');
        let record = |line| Some(line).filter(|it: &&[u8]| it.trim_ascii().starts_with(b"{")).and_then(Cursor::new);
        if !lines().all(|line| line.trim_ascii().is_empty() || record(line).is_some()) {
            return self.edits(file, Vec::new());
        }
        let mut edits = Vec::new();
        let mut start = 0;
        for line in lines() {
            if let Some(cursor) = record(line) {
                edits.extend(shifted(self.structured(cursor, place), start));
            }
            start += line.len();
        }
        edits
    }

    fn structured(&mut self, cursor: Cursor<'_>, place: Place) -> Vec<Edit> {
        walk::edits(self, cursor, place, &[]).unwrap_or_else(|| unreachable!("only dropping fields can fail"))
    }

    /// The edits of a field's value. `known` has the secrets that were found with the help of its neighbours.
    pub(super) fn field(&mut self, name: &str, value: &str, class: Class, mut known: Vec<Edit>) -> Vec<Edit> {
        let name = &name[name.ceil_char_boundary(name.len().saturating_sub(NAME_BYTES))..];
        match class {
            _ if value.is_empty() => return Vec::new(),
            Class::Signed => return self.pass(Opaque::Signed, value.len()),
            Class::Unrestored => return self.unrestored(value.as_bytes()),
            Class::Token if !value.contains(' ') => return self.pass(Opaque::Signed, value.len()),
            Class::Credential if self.opened.has_list => return self.pass(Opaque::Credentials, value.len()),
            // Going by the name would cut off every tool server under a policy that says nothing about them.
            Class::Credential => {}
            _ if !name.is_empty() && is_secret_field(name, value) => known.push((0..value.len(), REMOVED.to_owned())),
            _ => {}
        }
        if known.is_empty() && value.len() < FINDING_BYTES {
            return known;
        }
        if wide::is_misread(value) {
            let mut edits = self.edits(value.replace('\0', "").as_bytes(), Vec::new());
            wide::locate_misread(value, &mut edits);
            // A zero byte may also be all that separates a secret from the word before it.
            edits.extend(self.edits(value.as_bytes(), known));
            return edits;
        }
        self.opened.layers += 1;
        let inner = match class {
            _ if self.opened.layers > LAYERS_MAX || !known.is_empty() => None,
            Class::Arguments => Cursor::new(value.as_bytes()).map(|cursor| self.structured(cursor, Place::Other)),
            _ => data_start(value).or((class == Class::File).then_some(0)).and_then(|at| self.encoded(value, at)),
        };
        self.opened.layers -= 1;
        inner.unwrap_or_else(|| self.edits(value.as_bytes(), known))
    }

    /// Inspects a file in base64 that begins at `start`; `None` if it is not base64.
    fn encoded(&mut self, value: &str, start: usize) -> Option<Vec<Edit>> {
        let data = value[start..].trim_end_matches(['=', '\r', '\n']).as_bytes();
        let is_base64 = |byte: &u8| byte.is_ascii_alphanumeric() | matches!(byte, b'+' | b'/' | b'\r' | b'\n');
        // Without an early exit, the loop is vectorised.
        if !data.iter().fold(true, |all, byte| all & is_base64(byte)) {
            return None;
        }
        let decode = |most: usize| {
            let digits = data.iter().copied().filter(|byte| !byte.is_ascii_whitespace());
            BASE64_NOPAD.decode(&Vec::from_iter(digits.take(most))).ok()
        };
        let sample = decode(SAMPLE_BYTES)?;
        let is_opaque = (sample.contains(&0) || sample.starts_with(b"%PDF-")) && Wide::decode(&sample).is_none();
        let file = if is_opaque { sample } else { decode(usize::MAX)? };
        let found = match is_binary(&file) {
            true => self.binary(&file, Opaque::Encoded, value.len() - start),
            false => self.text_file(&file, Place::Other),
        };
        let mut edits = self.edits(&value.as_bytes()[..start], Vec::new());
        if !found.is_empty() {
            edits.push((start..value.len(), BASE64.encode(&apply(&file, found))));
        }
        Some(edits)
    }

    /// Records opaque content, which gets no edits.
    fn pass(&mut self, kind: Opaque, bytes: usize) -> Vec<Edit> {
        self.require(kind);
        self.uninspected.parts += 1;
        self.uninspected.bytes += bytes as u64;
        Vec::new()
    }

    fn require(&mut self, kind: Opaque) {
        if !self.opened.kinds.contains(&kind) {
            self.opened.kinds.push(kind);
        }
    }
}

/// Where the data of a base64 data URL begins (RFC 2397).
fn data_start(value: &str) -> Option<usize> {
    let comma =
        value.strip_prefix("data:").and_then(|_| value.bytes().take(MEDIA_TYPE_BYTES).position(|it| it == b','))?;
    value[..comma].ends_with(";base64").then_some(comma + 1)
}
