//! Opens the layers of a payload (form, file, JSON, base64) until it reaches text to edit or opaque content to clear.

use super::clearance::FINDING_BYTES;
use super::cursor::Cursor;
use super::denial::Denial;
use super::edit::{Edit, apply, shifted};
use super::encoded::{self, DataUrl, Guess};
use super::multipart::{self, Part};
use super::opaque::{Opaque, is_binary};
use super::paths::{self, Step};
use super::patterns::{self, Seen, is_secret_field};
use super::policy::Destination;
use super::reduction::{REMOVED, Reducer, Removed};
use super::schema::{Class, Place, Tag};
use super::wide::{self, Wide};
use super::{packed, signed, walk};
use data_encoding::{BASE64, BASE64URL};
use std::ops::Range;
use std::sync::Arc;

/// How many layers of JSON in strings are opened. Deeper ones are inspected as text.
const ARGUMENT_LAYERS: usize = 3;
/// How many layers of any kind are opened. A deeper file is unreadable.
const LAYERS_MAX: usize = 8;
/// Only the end of a longer field name is tested, because the test is repeated for each item of a list.
const NAME_BYTES: usize = 64;
/// A field with less base64 is a value, and becomes a placeholder as a whole if it has a finding.
const ATTACHMENT_DIGITS: usize = 256;
/// A field with so much base64 is a file even in an unknown format. Public keys and digests are shorter.
const BLOB_DIGITS: usize = 1_024;
/// The same inside a text, which may quote a certificate.
const QUOTED_BLOB_DIGITS: usize = 4_096;

pattern! {
    /// A JSON object, or a list of them.
    JSON_START = r#"^ (?: \xEF\xBB\xBF )? [\s\[]* \{ \s* " "#
}
pattern! {
    /// This encoding breaks lines in the middle of a key. RFC 7578 forbids it.
    QUOTED_PRINTABLE = r"(?i) \n content-transfer-encoding: \s* quoted-printable"
}
pattern! {
    /// What other services call their ciphertext.
    CIPHERTEXT_NAME = r"(?i) signature | encrypted | redacted"
}

/// The state of a reducer while it opens a payload.
#[derive(Debug, Default)]
pub struct Opened {
    /// The policy's `uninspected`.
    pub listed: Option<Vec<Opaque>>,
    /// Why the request may not leave.
    pub refusal: Option<Denial>,
    /// The bytes that were unpacked so far.
    pub unpacked: usize,
    /// The paths of the fields to drop.
    drop: Arc<[Vec<Step>]>,
    layers: usize,
}

impl Reducer<'_> {
    /// Reduces the body of a request. It may leave only if there is no `opened.refusal` afterwards.
    pub(super) fn payload(&mut self, payload: &[u8], rules: &Destination) -> Vec<u8> {
        self.opened.listed.clone_from(&rules.uninspected);
        self.opened.drop = paths::readings(&rules.drop).into();
        let edits = if let Some(cursor) = Cursor::new(payload) {
            self.structured(cursor, Place::Root, "")
        } else if let Some(parts) = multipart::parts(payload) {
            self.form(payload, parts)
        } else {
            // The destination's parser may be more lenient than ours, and find the fields.
            if !rules.drop.is_empty() && !payload.is_empty() {
                self.refuse(Denial::NotJson);
            }
            self.upload(payload)
        };
        apply(payload, edits)
    }

    fn form(&mut self, body: &[u8], parts: Vec<Part<'_>>) -> Vec<Edit> {
        let mut edits = Vec::new();
        let mut end = 0;
        for Part { field, content } in parts {
            let head = std::mem::replace(&mut end, content.end)..content.start;
            if field.is_some_and(|name| paths::in_form(&self.opened.drop, name).is_match()) {
                self.removed.fields += 1;
                edits.push((head.start..end, String::new()));
                continue;
            }
            edits.extend(shifted(self.part_head(&body[head.clone()]), head.start));
            let bytes = &body[content.clone()];
            let found = match field.and_then(|name| Some(name).zip(str::from_utf8(bytes).ok())) {
                Some((name, value)) if !is_binary(bytes) => self.form_field(name, value),
                _ => self.upload(bytes),
            };
            edits.extend(shifted(found, content.start));
        }
        edits.extend(shifted(self.upload(&body[end..]), end));
        edits
    }

    fn part_head(&mut self, head: &[u8]) -> Vec<Edit> {
        if QUOTED_PRINTABLE.is_match(head) {
            self.require(Opaque::Unreadable);
        }
        // A file name in Latin-1 needs no permission.
        if is_binary(head) { self.upload(head) } else { self.edits(head, Vec::new()) }
    }

    fn form_field(&mut self, name: &str, value: &str) -> Vec<Edit> {
        if JSON_START.is_match(value.as_bytes()) && !is_secret_field(name, value) {
            if let Some(cursor) = Cursor::new(value.as_bytes()) {
                return self.structured(cursor, Place::Root, name);
            }
            // Some clients send a file without a file name.
            if is_json_lines(value.as_bytes()) {
                return self.upload(value.as_bytes());
            }
        }
        let tag = Tag::default();
        self.field(name, value, Place::Root.class(name, || &tag), Vec::new())
    }

    fn upload(&mut self, file: &[u8]) -> Vec<Edit> {
        self.file(file, Opaque::Binary, file.len(), Place::Root)
    }

    /// Edits a file if it is text. Any other is opaque content of this kind, and takes `bytes` of the payload.
    pub(super) fn file(&mut self, file: &[u8], kind: Opaque, bytes: usize, place: Place) -> Vec<Edit> {
        if self.opened.layers >= LAYERS_MAX {
            self.count(Opaque::Unreadable, bytes);
            return Vec::new();
        }
        self.opened.layers += 1;
        let edits = if !is_binary(file) {
            // Only the ASCII in another encoding can be inspected, so it needs the same permission.
            if str::from_utf8(file).is_err() {
                self.require(kind);
            }
            self.text_file(file, place)
        } else if let Some(wide) = Wide::decode(file) {
            // A guess must not let a binary file pass that the policy forbids.
            if !wide.is_marked {
                self.require(kind);
            }
            self.wide_file(file, &wide, place)
        } else {
            self.refuse_broken_json(file, place);
            self.clear_file(file, kind, bytes, place);
            Vec::new()
        };
        self.opened.layers -= 1;
        edits
    }

    fn wide_file(&mut self, file: &[u8], wide: &Wide, place: Place) -> Vec<Edit> {
        let mut edits = self.text_file(wide.text.as_bytes(), place);
        wide.locate(&mut edits);
        for (_, replacement) in &mut edits {
            // Replacements are ASCII, which zero bytes leave valid.
            *replacement = String::from_utf8_lossy(&wide.encode(replacement)).into_owned();
        }
        // Another program may have appended UTF-8.
        if !Seen::read(file).secrets().is_empty() {
            edits.extend(self.edits(file, Vec::new()));
        }
        // After a stray byte, the rest of the file decodes to other characters.
        let mut unedited = file.to_vec();
        for (range, _) in &edits {
            unedited[range.clone()].fill(0xff);
        }
        self.clear_misread(&unedited);
        edits
    }

    /// Inspects JSON, JSON Lines (the format of OpenAI's batches), base64 or plain text.
    fn text_file(&mut self, file: &[u8], place: Place) -> Vec<Edit> {
        let mut start = if file.starts_with("\u{feff}".as_bytes()) { 3 } else { 0 };
        let text = &file[start..];
        if let Some(cursor) = Cursor::new(text) {
            return shifted(self.structured(cursor, place, ""), start).collect();
        }
        if !is_json_lines(text) {
            self.refuse_broken_json(file, place);
            let attached = str::from_utf8(file).ok().and_then(|text| self.attachment("", text, Class::Text));
            return attached.unwrap_or_else(|| self.edits(file, Vec::new()));
        }
        let mut edits = Vec::new();
        for line in text.split_inclusive(|byte| *byte == b'\n') {
            if let Some(cursor) = Cursor::new(line) {
                edits.extend(shifted(self.structured(cursor, place, ""), start));
            }
            start += line.len();
        }
        edits
    }

    /// One wrong byte in an upload must not switch off the policy's `drop`.
    fn refuse_broken_json(&mut self, file: &[u8], place: Place) {
        if place == Place::Root && !self.opened.drop.is_empty() && JSON_START.is_match(file) {
            self.refuse(Denial::NotJson);
        }
    }

    /// Fields are dropped from a body, an uploaded file, or the value of the `form_field`.
    fn structured(&mut self, cursor: Cursor<'_>, place: Place, form_field: &str) -> Vec<Edit> {
        let drop = if place == Place::Root { Arc::clone(&self.opened.drop) } else { Arc::default() };
        walk::edits(self, cursor, place, &drop, form_field).unwrap_or_else(|| {
            self.refuse(Denial::TooDeep { limit: walk::DEPTH_MAX });
            Vec::new()
        })
    }

    /// The edits of a field's value. `known` has the secrets that were found with the help of its neighbours.
    pub(super) fn field(&mut self, name: &str, value: &str, class: Class, mut known: Vec<Edit>) -> Vec<Edit> {
        let name = &name[name.ceil_char_boundary(name.len().saturating_sub(NAME_BYTES))..];
        let is_secret = match class {
            _ if value.is_empty() => return Vec::new(),
            Class::Unrestored => return self.unrestored(value.as_bytes()),
            Class::Signed => {
                self.clear_signed(value.len(), &signed::in_text(value.as_bytes()));
                return Vec::new();
            }
            Class::Token if patterns::is_token(value) => return self.token(value),
            // Only a policy that names them lets them pass, and it means them to.
            Class::Credential | Class::Header if self.opened.listed.is_some() => {
                self.count(Opaque::Credentials, value.len());
                return Vec::new();
            }
            Class::Credential => patterns::is_secret_header("authorization", value),
            Class::Header => patterns::is_secret_header(name, value),
            _ => !name.is_empty() && is_secret_field(name, value),
        };
        if is_secret {
            known.push((0..value.len(), REMOVED.to_owned()));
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
        let inner = match class {
            _ if !known.is_empty() => None,
            Class::Arguments if self.opened.layers < ARGUMENT_LAYERS => self.arguments(value),
            _ => self.attachment(name, value, class),
        };
        inner.unwrap_or_else(|| self.edits(value.as_bytes(), known))
    }

    fn arguments(&mut self, json: &str) -> Option<Vec<Edit>> {
        let cursor = Cursor::new(json.as_bytes())?;
        self.opened.layers += 1;
        let edits = self.structured(cursor, Place::Other, "");
        self.opened.layers -= 1;
        Some(edits)
    }

    /// Clears a signature or ciphertext. A file does not become one by standing in its field.
    fn token(&mut self, token: &str) -> Vec<Edit> {
        match encoded::guess(token.as_bytes(), usize::MAX) {
            Some(Guess::File(file)) if packed::has_signature(&file) => {
                self.clear_file(&file, Opaque::Encoded, token.len(), Place::Other);
            }
            _ => self.clear_signed(token.len(), &signed::in_token(token)),
        }
        Vec::new()
    }

    /// Inspects a string that is a file as a whole; `None` if it is text.
    fn attachment(&mut self, name: &str, value: &str, class: Class) -> Option<Vec<Edit>> {
        let url = DataUrl::read(value);
        let start = url.as_ref().map_or(0, |url| url.start);
        let data = &value[start..];
        let is_link = |text: &str| text.split_once("://").is_some_and(|(scheme, _)| scheme.len() <= 8);
        let file = match url {
            Some(DataUrl { is_base64: false, .. }) => {
                let file = Some(encoded::unescaped(data)).filter(|file| data.contains('%') && is_binary(file))?;
                self.clear_file(&file, Opaque::Encoded, data.len(), Place::Other);
                return Some(self.edits(&value.as_bytes()[..start], Vec::new()));
            }
            None if class != Class::File || is_link(value) => undeclared(name, value)?,
            _ => Attached::File(self.declared(data)?),
        };
        let Attached::File(file) = file else { return Some(self.token(value)) };
        let found = self.file(&file, Opaque::Encoded, data.len(), Place::Other);
        let mut edits = self.edits(&value.as_bytes()[..start], Vec::new());
        if !found.is_empty() {
            let alphabet = if data.contains(['-', '_']) { BASE64URL } else { BASE64 };
            edits.push((start..value.len(), alphabet.encode(&apply(&file, found))));
        }
        Some(edits)
    }

    /// Decodes what is declared to be a file in base64.
    fn declared(&mut self, data: &str) -> Option<Vec<u8>> {
        let digits = encoded::unescaped(data);
        // Most keys are valid base64 too.
        let file = encoded::decode(&digits).filter(|_| !patterns::has_key(&digits));
        // A service may skip the characters that stopped us. The caller inspects the string as text.
        if file.is_none() {
            self.require(Opaque::Encoded);
        }
        file
    }

    /// The runs of base64 inside a text that could not leave as files. They become placeholders, like secrets.
    pub(super) fn quoted_files(&mut self, seen: &Seen<'_>) -> Vec<Range<usize>> {
        let mut barred = Vec::new();
        for (range, digits) in seen.base64() {
            let Some(Guess::File(file) | Guess::Blob(file)) = encoded::guess(&digits, QUOTED_BLOB_DIGITS) else {
                continue;
            };
            let trial = self.trial(|reducer| _ = reducer.file(&file, Opaque::Encoded, range.len(), Place::Other));
            if trial.refusal.is_some() || trial.removed != Removed::default() {
                barred.push(range);
            } else {
                self.uninspected.parts += trial.uninspected.parts;
                self.uninspected.bytes += trial.uninspected.bytes;
            }
        }
        barred
    }
}

/// A string that is base64 as a whole.
enum Attached {
    File(Vec<u8>),
    Ciphertext,
}

/// Recognises a file in a field that the schema does not know, as in other services' interfaces.
fn undeclared(name: &str, value: &str) -> Option<Attached> {
    let attached = match encoded::guess(value.trim_ascii().as_bytes(), BLOB_DIGITS)? {
        Guess::File(file) if value.len() < ATTACHMENT_DIGITS && !packed::has_signature(&file) => return None,
        Guess::File(file) | Guess::Blob(file) if is_binary(&file) && CIPHERTEXT_NAME.is_match(name.as_bytes()) => {
            Attached::Ciphertext
        }
        Guess::File(file) | Guess::Blob(file) => Attached::File(file),
    };
    (!patterns::has_key(value.as_bytes())).then_some(attached)
}

fn is_json_lines(text: &[u8]) -> bool {
    let mut lines = text.split(|byte| *byte == b'\n').map(<[u8]>::trim_ascii);
    lines.all(|line| line.is_empty() || (line.starts_with(b"{") && Cursor::new(line).is_some()))
}
