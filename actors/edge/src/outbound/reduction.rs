//! Takes out of a payload what must not leave: secrets, named fields, and addresses of people. The rest keeps its bytes.

use super::json::{Document, Edit, Joined, apply};
use super::patterns::{Seen, is_secret_field};
use super::policy::Trust;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// What is left of a secret.
const REMOVED: &str = "[removed]";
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
}

impl<'p> Reducer<'p> {
    /// A reducer for a destination of that class, with the policy's salt.
    pub fn new(trust: Trust, salt: Option<&'p str>) -> Self {
        Reducer { trust, salt, removed: Removed::default(), placeholders: BTreeMap::new() }
    }

    /// Reduces any text.
    pub fn text(&mut self, text: &[u8]) -> Vec<u8> {
        apply(text, self.edits(text, Vec::new()))
    }

    /// Reduces a JSON text and drops the fields with these paths; `None` if it is not JSON.
    pub fn json(&mut self, json: &[u8], drop: &[String]) -> Option<Vec<u8>> {
        let Document { texts, dropped: mut edits } = Document::read(json, drop)?;
        self.removed.fields += edits.len() as u64;
        // A document that was cut into parts may have been cut in the middle of a key.
        let mut by_path: BTreeMap<&str, Vec<usize>> = BTreeMap::new();
        for (number, text) in texts.iter().enumerate() {
            text.path.iter().for_each(|path| by_path.entry(path).or_default().push(number));
        }
        let mut known = vec![Vec::new(); texts.len()];
        for parts in by_path.values().filter(|parts| parts.len() > 1) {
            let mut joined = Joined::default();
            parts.iter().for_each(|number| joined.push(*number, &texts[*number].value));
            for secret in Seen::read(joined.text.as_bytes()).secrets() {
                joined.spread((secret, REMOVED.to_owned())).into_iter().for_each(|(part, edit)| known[part].push(edit));
            }
        }
        for (text, mut known) in texts.iter().zip(known) {
            if !text.value.is_empty() && is_secret_field(text.field()) {
                known.push((0..text.value.len(), REMOVED.to_owned()));
            }
            edits.extend(text.edited(self.edits(text.value.as_bytes(), known)));
        }
        Some(apply(json, edits))
    }

    /// Adds the secrets and addresses in a text to the secrets that are known already.
    fn edits(&mut self, text: &[u8], mut found: Vec<Edit>) -> Vec<Edit> {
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
