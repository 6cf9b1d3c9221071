//! Placeholders for secrets and addresses.
//!
//! A placeholder is a keyed hash of its value. It is the same in every request, which keeps prompt caches valid, and
//! it reveals nothing without the key. Its characters need no escaping in JSON, URLs or shells.

use super::signed::Mark;
use aho_corasick::{AhoCorasick, AhoCorasickKind, MatchKind};
use memchr::memmem::Finder;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt;
use std::ops::{Bound, Range};
use std::sync::{Arc, LazyLock};

/// How the placeholder of an address begins.
pub(super) const PERSON: &str = "person-";
/// How the placeholder of a secret begins. Streams wait at a possible beginning, and few tokens end in `R`.
const SECRET: &str = "REDACTED_";
/// Hexadecimal digits of the hash. Among a million values, two collide with a probability below 1e-12.
const DIGITS: usize = 20;
/// The digits of an address's hash under a policy's salt. Stored conversations of 0.1.0 contain these.
const SALTED_DIGITS: usize = 12;
/// No placeholder is longer.
pub(super) const LONGEST: usize = 64;
/// How many of a client's latest secrets are searched for in its requests.
const WATCHED: usize = 512;

static BEGINNINGS: LazyLock<[Finder<'static>; 2]> = LazyLock::new(|| [PERSON, SECRET].map(Finder::new));

/// Chooses the placeholders of a request.
#[derive(Clone, Default)]
pub struct Naming {
    key: Option<[u8; 32]>,
    salt: Option<[u8; 32]>,
    earlier: Arc<Values>,
    received: Arc<BTreeSet<Mark>>,
}

impl Naming {
    /// Derives placeholders from a secret key. They differ between destinations and between senders.
    /// The policy's salt, if any, takes the key's place for addresses.
    pub fn new(key: &[u8; 32], salt: Option<&str>, destination: &str, sender: &str) -> Naming {
        let mut hasher = blake3::Hasher::new_derive_key("stormproof outbound placeholders of a destination");
        hasher.update(key).update(destination.as_bytes()).update(b"/").update(sender.as_bytes());
        Naming { key: Some(hasher.finalize().into()), ..Self::unkeyed(salt) }
    }

    /// The scheme of 0.1.0, which is needed to check payloads against its evidence. Secrets become `[removed]`.
    /// Without a salt, addresses are numbered within each request, which is ambiguous in stored conversations.
    pub fn unkeyed(salt: Option<&str>) -> Naming {
        let salt = salt.map(|salt| blake3::derive_key("stormproof outbound placeholders", salt.as_bytes()));
        Naming { salt, ..Naming::default() }
    }

    /// Also replaces the secrets of the client's earlier requests. A reply may have put one into a sentence where no
    /// pattern would find it, and clients send replies back.
    #[must_use]
    pub fn remembering(self, earlier: Arc<Values>) -> Naming {
        Naming { earlier, ..self }
    }

    /// Lets signed content have these secrets, which a [`Witness`](super::signed::Witness) saw the destination write.
    #[must_use]
    pub fn having_received(self, secrets: BTreeSet<Mark>) -> Naming {
        Naming { received: Arc::new(secrets), ..self }
    }

    pub(super) fn has_received(&self, secret: &Mark) -> bool {
        self.received.contains(secret)
    }

    /// Whether some bytes contain a secret of the client's earlier requests.
    pub(super) fn has_earlier_secret(&self, bytes: &[u8]) -> bool {
        self.earlier.searcher.as_ref().is_some_and(|searcher| searcher.is_match(bytes))
    }

    /// The value that an address's placeholder stands for. `%40` must come back as it was written, to keep a URL
    /// intact. `\u00fc` must not, because a model copies addresses from a tool's JSON result into plain text.
    pub(super) fn address(&self, written: &[u8], resolved: &str) -> String {
        str::from_utf8(written).ok().filter(|_| self.key.is_some()).map_or_else(|| resolved.to_owned(), unescape)
    }

    /// The placeholder of a secret; `None` without a key.
    pub(super) fn secret(&self, value: &str) -> Option<String> {
        self.key.map(|key| format!("{SECRET}{}", digits(&key, value, DIGITS)))
    }

    /// The placeholder of a request's `number`th address.
    pub(super) fn person(&self, address: &str, number: u64) -> String {
        let id = match (self.salt, self.key) {
            (Some(salt), _) => digits(&salt, address, SALTED_DIGITS),
            (None, Some(key)) => digits(&key, address, DIGITS),
            (None, None) => number.to_string(),
        };
        format!("{PERSON}{id}@{}.invalid", if address.starts_with('+') { "phone" } else { "people" })
    }

    /// The ranges to replace although no pattern matches: earlier secrets, and text in the form of a placeholder,
    /// which would otherwise come back as that placeholder's value.
    pub(super) fn reserved(&self, text: &[u8]) -> Vec<Range<usize>> {
        if self.key.is_none() {
            return Vec::new();
        }
        let earlier = self.earlier.searcher.iter().flat_map(|it| it.find_iter(text)).map(|found| found.range());
        find(text).chain(earlier).collect()
    }
}

impl fmt::Debug for Naming {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Naming").finish_non_exhaustive()
    }
}

fn digits(key: &[u8; 32], value: &str, count: usize) -> String {
    blake3::keyed_hash(key, value.as_bytes()).to_hex()[..count].to_owned()
}

/// Where placeholders may begin, in no particular order.
pub(super) fn beginnings(text: &[u8]) -> impl Iterator<Item = usize> {
    BEGINNINGS.iter().flat_map(move |finder| finder.find_iter(text))
}

/// The ranges that have the form of a hashed placeholder, in no particular order.
pub(super) fn find(text: &[u8]) -> impl Iterator<Item = Range<usize>> {
    beginnings(text).filter_map(|at| Some(at..at + length(&text[at..])?))
}

/// The length of the hashed placeholder with which a text begins.
fn length(text: &[u8]) -> Option<usize> {
    let count = |text: &[u8]| text.iter().take(DIGITS).take_while(|it| matches!(it, b'0'..=b'9' | b'a'..=b'f')).count();
    if let Some(rest) = text.strip_prefix(SECRET.as_bytes()) {
        return (count(rest) == DIGITS).then_some(SECRET.len() + DIGITS);
    }
    let rest = text.strip_prefix(PERSON.as_bytes())?;
    let digits = count(rest);
    let domain = ["@people.invalid", "@phone.invalid"].iter().find(|it| rest[digits..].starts_with(it.as_bytes()))?;
    matches!(digits, DIGITS | SALTED_DIGITS).then_some(PERSON.len() + digits + domain.len())
}

/// A value as it is written between the quotes of a JSON string.
pub(super) fn escape(value: &str) -> String {
    let quoted = serde_json::Value::from(value).to_string();
    quoted[1..quoted.len() - 1].to_owned()
}

/// The inverse of [`escape`]. Text that is not validly escaped stays as it is.
fn unescape(text: &str) -> String {
    let value = text.contains('\\').then(|| serde_json::from_str(&format!("\"{text}\"")).ok());
    value.flatten().unwrap_or_else(|| text.to_owned())
}

/// The values that one client has sent, by placeholder.
#[derive(Clone, Default)]
pub struct Values {
    by_placeholder: BTreeMap<String, String>,
    /// The latest secrets, oldest first.
    watched: VecDeque<String>,
    searcher: Option<AhoCorasick>,
}

impl Values {
    /// The values of one request, for restoring only.
    pub(super) fn of(placeholders: BTreeMap<String, String>) -> Values {
        let by_placeholder = placeholders.into_iter().map(|(value, placeholder)| (placeholder, value)).collect();
        Values { by_placeholder, ..Values::default() }
    }

    /// Adds pairs of a value and its placeholder, as in [`Prepared`](super::request::Prepared::placeholders).
    pub fn add(&mut self, placeholders: impl IntoIterator<Item = (String, String)>) {
        let before = self.watched.len();
        for (value, placeholder) in placeholders {
            if placeholder.starts_with(SECRET) && is_distinctive(&value) {
                self.watched.push_back(value.clone());
            }
            self.by_placeholder.insert(placeholder, value);
        }
        if self.watched.len() > before {
            self.watched.drain(..self.watched.len().saturating_sub(WATCHED));
            let spellings = self.watched.iter().flat_map(|it| [it.clone(), escape(it), escape(&escape(it))]);
            let mut builder = AhoCorasick::builder();
            builder.match_kind(MatchKind::LeftmostLongest).kind(Some(AhoCorasickKind::ContiguousNFA));
            let searcher = builder.build(spellings.collect::<BTreeSet<_>>());
            self.searcher = Some(searcher.unwrap_or_else(|error| unreachable!("the patterns are bounded: {error}")));
        }
    }

    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        self.by_placeholder.is_empty()
    }

    /// The placeholder with which a text begins, and its value.
    pub(super) fn resolve(&self, text: &[u8]) -> Option<(&String, &String)> {
        let text = text[..text.len().min(LONGEST)].utf8_chunks().next()?.valid();
        let nearest = self.by_placeholder.range::<str, _>((Bound::Unbounded, Bound::Included(text))).next_back();
        nearest.filter(|(placeholder, _)| text.starts_with(*placeholder))
    }

    /// Whether more text could turn this one into a placeholder.
    pub(super) fn is_beginning(&self, text: &[u8]) -> bool {
        [PERSON, SECRET].iter().any(|it| it.as_bytes().first() == text.first())
            && str::from_utf8(text).is_ok_and(|text| {
                let mut later = self.by_placeholder.range::<str, _>((Bound::Excluded(text), Bound::Unbounded));
                later.next().is_some_and(|(placeholder, _)| placeholder.starts_with(text))
            })
    }
}

impl fmt::Debug for Values {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.by_placeholder.keys()).finish()
    }
}

/// Replacing a password such as `postgres` everywhere would garble the text, and so give the password away.
/// Very long secrets, such as private keys, are recognised by their form.
fn is_distinctive(secret: &str) -> bool {
    let shortest = if secret.bytes().all(|byte| byte.is_ascii_lowercase()) { 16 } else { 8 };
    (shortest..=512).contains(&secret.len())
}
