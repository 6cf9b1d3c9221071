//! Visits every string of a JSON text, duplicate fields and field names included, and collects the edits.

use super::clearance::FINDING_BYTES;
use super::cursor::{Cursor, Literal};
use super::edit::Edit;
use super::paths::{self, Remaining, Step};
use super::patterns::{Seen, is_password_field};
use super::reduction::{REMOVED, Reducer};
use super::schema::{Class, Place, Tag};
use std::borrow::Cow;
use std::cell::OnceCell;
use std::ops::Range;

/// Bounds the recursion. Deeper strings are still inspected.
pub const DEPTH_MAX: usize = 64;

/// The edits that reduce a JSON text; `None` if it is too deep to find the fields to drop.
/// If the text is the value of a `form_field`, the paths to `drop` begin with that name.
pub fn edits(
    reducer: &mut Reducer<'_>,
    cursor: Cursor<'_>,
    place: Place,
    drop: &[Vec<Step>],
    form_field: &str,
) -> Option<Vec<Edit>> {
    let mut walk = Walk { reducer, cursor, drop, remaining: paths::in_form(drop, form_field), edits: Vec::new() };
    walk.value("", place, 0)?;
    Some(walk.edits)
}

struct Walk<'w, 'p> {
    reducer: &'w mut Reducer<'p>,
    cursor: Cursor<'w>,
    drop: &'w [Vec<Step>],
    remaining: Remaining<'w>,
    edits: Vec<Edit>,
}

impl Walk<'_, '_> {
    fn value(&mut self, field: &str, place: Place, depth: usize) -> Option<()> {
        match self.cursor.peek() {
            b'[' | b'{' if depth >= DEPTH_MAX => self.drop.is_empty().then(|| self.flat())?,
            b'[' => self.list(field, place, depth)?,
            b'{' => self.object(field, place, depth, None)?,
            b'"' => self.string(field, Class::Text),
            _ => self.number(field),
        }
        Some(())
    }

    /// A password of digits may be written as a number. Its placeholder needs quotes.
    fn number(&mut self, field: &str) {
        let start = self.cursor.at;
        self.cursor.skip(|_| {});
        let digits = self.cursor.since(start);
        if digits.len() >= FINDING_BYTES && digits.bytes().all(|it| it.is_ascii_digit()) && is_password_field(field) {
            let known = vec![(0..digits.len(), REMOVED.to_owned())];
            for (_, placeholder) in self.reducer.edits(digits.as_bytes(), known) {
                self.edits.push((start..self.cursor.at, format!("\"{placeholder}\"")));
            }
        }
    }

    fn string(&mut self, field: &str, class: Class) {
        let literal = self.cursor.string();
        self.inspect(&literal, field, class, Vec::new());
    }

    fn inspect(&mut self, literal: &Literal<'_>, field: &str, class: Class, known: Vec<Edit>) {
        let mut edits = self.reducer.field(field, &literal.value, class, known);
        literal.locate(&mut edits);
        match self.edits.is_empty() {
            true => self.edits = edits,
            false => self.edits.append(&mut edits),
        }
    }

    /// Inspects a value without recursion.
    fn flat(&mut self) {
        let mut cursor = self.cursor;
        let mut field = Cow::from("");
        cursor.skip(|mut at| {
            let literal = at.string();
            self.inspect(&literal, if at.is_after_name() { "" } else { &field }, Class::Text, Vec::new());
            if at.is_after_name() {
                field = literal.value;
            }
        });
        self.cursor = cursor;
    }

    fn list(&mut self, field: &str, place: Place, depth: usize) -> Option<()> {
        let mut lines = Vec::new();
        let mut parts = Vec::new();
        let has_messages = matches!(place, Place::Message | Place::Item);
        self.cursor.at += 1;
        let outer = std::mem::take(&mut self.remaining);
        let mut kept_end = None;
        for index in 0.. {
            self.remaining = outer.item(index);
            match self.cursor.peek() {
                b']' => break,
                _ if self.remaining.is_match() => {
                    self.drop_value(self.cursor.at, &mut kept_end);
                    continue;
                }
                b'"' => self.defer(&mut lines),
                b'{' if !has_messages => self.object(field, place, depth + 1, Some(&mut parts))?,
                _ => self.value(field, place, depth + 1)?,
            }
            kept_end = Some(self.cursor.at);
        }
        self.cursor.at += 1;
        self.pieces(&lines, field, "\n");
        self.pieces(&parts, "text", "");
        Some(())
    }

    /// Drops the field or item that begins at `start`. `kept_end` is the end of the previous one, once any was kept.
    fn drop_value(&mut self, start: usize, kept_end: &mut Option<usize>) {
        self.cursor.skip(|_| {});
        // A comma goes with it: the one before it, unless it is the first that is left.
        let mut next = self.cursor;
        let end = if kept_end.is_some() || matches!(next.peek(), b'}' | b']') { self.cursor.at } else { next.at };
        self.edits.push((kept_end.unwrap_or(start)..end, String::new()));
        *kept_end = kept_end.and(Some(end));
        self.reducer.removed.fields += 1;
    }

    fn defer(&mut self, starts: &mut Vec<usize>) {
        starts.push(self.cursor.at);
        self.cursor.skip(|_| {});
    }

    /// Inspects the strings of one list, each alone and all joined: a file may have been cut in the middle of a key.
    fn pieces(&mut self, starts: &[usize], field: &str, separator: &str) {
        let cursor = self.cursor;
        let literals = || starts.iter().map(|start| cursor.to(*start).string());
        let secrets = match starts.len() {
            0 | 1 => Vec::new(),
            _ => disjoint_secrets(&literals().fold(String::new(), |all, piece| all + &piece.value + separator)),
        };
        let mut secrets = &secrets[..];
        let mut start = 0;
        for literal in literals() {
            let end = start + literal.value.len();
            secrets = &secrets[secrets.iter().take_while(|secret| secret.end <= start).count()..];
            let known = secrets.iter().take_while(|secret| secret.start < end && start < end).map(|secret| {
                let replacement = if secret.start < start { "" } else { REMOVED };
                (secret.start.saturating_sub(start)..secret.end.min(end) - start, replacement.to_owned())
            });
            self.inspect(&literal, field, Class::Text, known.collect());
            start = end + separator.len();
        }
    }

    /// With `parts`, the field `text` is left to the enclosing list.
    fn object(&mut self, parent: &str, place: Place, depth: usize, mut parts: Option<&mut Vec<usize>>) -> Option<()> {
        self.cursor.at += 1;
        let first = self.cursor;
        let tag = OnceCell::new();
        let mut outer = std::mem::take(&mut self.remaining);
        let mut kept_end = None;
        // A request in a batch loses the same fields as one that is sent alone.
        if place == Place::Request {
            outer.begin(self.drop);
        }
        while self.cursor.peek() != b'}' {
            let start = self.cursor.at;
            let name = self.cursor.string();
            let field = &*name.value;
            self.remaining = outer.field(field);
            if self.remaining.is_match() {
                self.drop_value(start, &mut kept_end);
            } else {
                self.inspect(&name, "", Class::Text, Vec::new());
                match (self.cursor.peek(), &mut parts) {
                    (b'"', Some(parts)) if field == "text" => self.defer(parts),
                    // As in `{"name": "DB_PASSWORD", "value": …}` and `"password": {"value": …}`.
                    (b'"', _) if field.eq_ignore_ascii_case("value") => {
                        let tag = tag.get_or_init(|| read_tag(first));
                        self.string(if tag.name.is_empty() { parent } else { &tag.name }, place.class(field, || tag));
                    }
                    (b'"', _) => self.string(field, place.class(field, || tag.get_or_init(|| read_tag(first)))),
                    _ => self.value(field, place.child(field), depth + 1)?,
                }
                kept_end = Some(self.cursor.at);
            }
        }
        self.cursor.at += 1;
        Some(())
    }
}

fn disjoint_secrets(text: &str) -> Vec<Range<usize>> {
    let mut secrets = Seen::read(text.as_bytes()).secrets();
    secrets.sort_by_key(|secret| secret.start);
    secrets.dedup_by(|next, last| {
        let overlaps = next.start < last.end;
        last.end = if overlaps { last.end.max(next.end) } else { last.end };
        overlaps
    });
    secrets
}

/// Looks ahead through an object. Parsers disagree about two `type` fields, so such an object has no tag.
fn read_tag(mut cursor: Cursor<'_>) -> Tag {
    let mut tag = Tag::default();
    let mut has_type = false;
    while cursor.peek() != b'}' {
        match (&*cursor.string().value, cursor.peek()) {
            ("type", _) if std::mem::replace(&mut has_type, true) => return Tag::default(),
            ("type", b'"') => tag.kind = cursor.string().value.into_owned(),
            ("signature", b'"') => tag.is_signed = !cursor.string().value.is_empty(),
            ("name" | "Name" | "key" | "Key", b'"') => tag.name = cursor.string().value.into_owned(),
            _ => cursor.skip(|_| {}),
        }
    }
    tag
}
