//! Takes out of a payload what must not leave: secrets, named fields, and addresses of people. The rest keeps its bytes.

use super::content::Opened;
use super::cursor::Cursor;
use super::edit::{Edit, apply, shifted};
use super::opaque::Uninspected;
use super::patterns::Seen;
use super::placeholder::{self, Naming};
use super::policy::Trust;
use super::schema::Place;
use super::{paths, walk};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::marker::PhantomData;

pub use super::patterns::compile as compile_patterns;

/// The replacement of a secret that gets no placeholder.
pub(super) const REMOVED: &str = "[removed]";
/// How the placeholder of an address begins.
pub const PLACEHOLDER: &str = placeholder::PERSON;

/// How many things a reduction took out.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Removed {
    /// Secrets.
    pub secrets: u64,
    /// JSON fields.
    pub fields: u64,
    /// Different addresses of people.
    pub people: u64,
}

/// Reduces the parts of one request.
#[derive(Debug)]
pub struct Reducer<'p> {
    pub(super) trust: Trust,
    pub(super) naming: Naming,
    /// The lifetime is part of the public interface.
    policy: PhantomData<&'p str>,
    /// The counts of the values removed so far.
    pub removed: Removed,
    /// The placeholder of each value.
    pub placeholders: BTreeMap<String, String>,
    /// The opaque content so far.
    pub uninspected: Uninspected,
    pub(super) opened: Opened,
}

impl<'p> Reducer<'p> {
    /// A reducer for a destination of that class, with [`Naming::unkeyed`].
    pub fn new(trust: Trust, salt: Option<&'p str>) -> Self {
        Self::with_naming(trust, Naming::unkeyed(salt))
    }

    /// A reducer for a destination of that class.
    pub fn with_naming(trust: Trust, naming: Naming) -> Self {
        Reducer {
            trust,
            naming,
            policy: PhantomData,
            removed: Removed::default(),
            placeholders: BTreeMap::new(),
            uninspected: Uninspected::default(),
            opened: Opened::default(),
        }
    }

    /// Reduces any text.
    pub fn text(&mut self, text: &[u8]) -> Vec<u8> {
        apply(text, self.edits(text, Vec::new()))
    }

    /// Reduces a JSON text and drops the fields with these paths; `None` if it is not JSON.
    pub fn json(&mut self, json: &[u8], drop: &[String]) -> Option<Vec<u8>> {
        let edits = walk::edits(self, Cursor::new(json)?, Place::Root, &paths::readings(drop), "")?;
        Some(apply(json, edits))
    }

    /// Adds the secrets and addresses in a text to the secrets that are known already.
    pub(super) fn edits(&mut self, text: &[u8], mut found: Vec<Edit>) -> Vec<Edit> {
        let seen = Seen::read(text);
        let secrets = seen.secrets().into_iter().chain(self.naming.reserved(text));
        let secrets = secrets.chain(self.quoted_files(&seen));
        found.extend(secrets.map(|secret| (secret, REMOVED.to_owned())));
        merge(&mut found);
        let secrets = found.len();
        let mut people = Vec::new();
        for (range, address) in (self.trust != Trust::Own).then(|| seen.people()).into_iter().flatten() {
            let next = found[..secrets].partition_point(|(secret, _)| secret.end <= range.start);
            match found[next..secrets].first().map(|(secret, _)| secret.start).filter(|start| *start < range.end) {
                // In `postgres://user:password@host`, the password and the host look like an address.
                Some(start) if start <= range.start => {}
                Some(_) => found.push((range, REMOVED.to_owned())),
                None => people.push((range.clone(), self.person(self.naming.address(&text[range], &address)))),
            }
        }
        merge(&mut found);
        for (range, replacement) in &mut found {
            // An empty replacement marks the rest of a secret that began in an earlier part.
            self.removed.secrets += u64::from(!replacement.is_empty());
            if let Ok(value) = str::from_utf8(&text[range.clone()])
                && let Some(placeholder) = self.naming.secret(value)
            {
                replacement.clone_from(self.placeholders.entry(value.to_owned()).or_insert(placeholder));
            }
        }
        people.append(&mut found);
        people
    }

    /// The edits of a text that the client got with its placeholders, which must keep their meaning.
    pub(super) fn unrestored(&mut self, text: &[u8]) -> Vec<Edit> {
        let mut masked = text.to_vec();
        for range in placeholder::find(text) {
            masked[range].fill(0);
        }
        let mut edits = Vec::new();
        let mut start = 0;
        for between in masked.split(|byte| *byte == 0) {
            if !between.is_empty() {
                edits.extend(shifted(self.edits(between, Vec::new()), start));
            }
            start += between.len() + 1;
        }
        edits
    }

    fn person(&mut self, address: String) -> String {
        let placeholder = self.placeholders.entry(address).or_insert_with_key(|address| {
            self.removed.people += 1;
            self.naming.person(address, self.removed.people)
        });
        placeholder.clone()
    }
}

/// Sorts edits and joins those that overlap, so that each placeholder stands for all the bytes that it replaces.
fn merge(edits: &mut Vec<Edit>) {
    edits.sort_by_key(|(range, _)| range.start);
    edits.dedup_by(|(next, _), (last, _)| {
        let overlaps = next.start < last.end;
        last.end = if overlaps { last.end.max(next.end) } else { last.end };
        overlaps
    });
}
