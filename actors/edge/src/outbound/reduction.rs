//! Takes out of a payload what must not leave: secrets, named fields, and addresses of people. The rest keeps its bytes.

use super::content::Opened;
use super::cursor::Cursor;
use super::json::{Edit, apply};
use super::opaque::Uninspected;
use super::patterns::Seen;
use super::policy::Trust;
use super::schema::Place;
use super::walk;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// What is left of a secret.
pub(super) const REMOVED: &str = "[removed]";
/// How every placeholder begins.
pub const PLACEHOLDER: &str = "person-";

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
    trust: Trust,
    salt: Option<&'p str>,
    /// What it has taken out so far.
    pub removed: Removed,
    /// The placeholder of each address.
    pub placeholders: BTreeMap<String, String>,
    /// What it has passed without inspection.
    pub uninspected: Uninspected,
    pub(super) opened: Opened,
}

impl<'p> Reducer<'p> {
    /// A reducer for a destination of that class, with the policy's salt.
    pub fn new(trust: Trust, salt: Option<&'p str>) -> Self {
        Reducer {
            trust,
            salt,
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
        let edits = walk::edits(self, Cursor::new(json)?, Place::Root, drop)?;
        Some(apply(json, edits))
    }

    /// Adds the secrets and addresses in a text to the secrets that are known already.
    pub(super) fn edits(&mut self, text: &[u8], mut found: Vec<Edit>) -> Vec<Edit> {
        let seen = Seen::read(text);
        found.extend(seen.secrets().into_iter().map(|secret| (secret, REMOVED.to_owned())));
        found.sort_by_key(|(range, _)| range.start);
        found.dedup_by(|(next, _), (last, _)| {
            let overlaps = next.start < last.end;
            last.end = if overlaps { last.end.max(next.end) } else { last.end };
            overlaps
        });
        let secrets = found.len();
        self.removed.secrets += found.iter().filter(|(_, instead)| !instead.is_empty()).count() as u64;
        if self.trust != Trust::Own {
            for (range, address) in seen.people() {
                // In `postgres://user:password@host`, the password and the host look like an address.
                let next = found[..secrets].partition_point(|(secret, _)| secret.end <= range.start);
                if found[next..secrets].first().is_none_or(|(secret, _)| range.start < secret.start) {
                    found.push((range, self.placeholder(&address)));
                }
            }
        }
        found
    }

    fn placeholder(&mut self, address: &str) -> String {
        let placeholder = self.placeholders.entry(address.to_owned()).or_insert_with(|| {
            self.removed.people += 1;
            // A hash without a secret could be reversed by guessing addresses.
            let key = self.salt.map(|salt| blake3::derive_key("stormproof outbound placeholders", salt.as_bytes()));
            let hashed = key.map(|key| blake3::keyed_hash(&key, address.as_bytes()).to_hex()[..12].to_owned());
            let kind = if address.starts_with('+') { "phone" } else { "people" };
            format!("{PLACEHOLDER}{}@{kind}.invalid", hashed.unwrap_or_else(|| self.removed.people.to_string()))
        });
        placeholder.clone()
    }
}
