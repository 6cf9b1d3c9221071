//! Finds secrets and personal addresses in a text, as its reader will see it: `%73k-`, `\u0073k-` and the same in
//! base64 are one key. This stops accidents. It does not stop a sender who sets out to hide a secret.
//!
//! A secret is recognised by its format ([`keys`], [`pem`]), by its place in a URL or command ([`places`]), or by a
//! name ([`names`]). The weaker the link between name and value, the more random the value must look ([`shape`]).
//!
//! Every rule either looks a bounded distance around its trigger or resumes after what it has read, so time is linear.
//! Run `make bench NAME=detection` after changing one.

/// A regular expression over ASCII, compiled on first use. White space and `#` comments in it are ignored.
macro_rules! pattern {
    ($(#[$doc:meta])* $name:ident = $source:expr) => {
        $(#[$doc])*
        static $name: std::sync::LazyLock<regex::bytes::Regex> = std::sync::LazyLock::new(|| {
            let built = regex::bytes::RegexBuilder::new($source).unicode(false).ignore_whitespace(true).build();
            built.unwrap_or_else(|error| unreachable!("a fixed text: {error}"))
        });
    };
}

mod assigned;
mod escapes;
mod keys;
mod names;
mod nearby;
mod pem;
mod people;
mod places;
mod scan;
mod shape;

use data_encoding::BASE64_NOPAD;
pub use escapes::Seen;
use names::Strength;
use scan::{BASE64, EITHER_BASE64, TOKEN};
use std::borrow::Cow;
use std::ops::Range;

/// How many layers of base64 are opened.
const DEPTH: usize = 2;
/// No shorter text has a secret: `pwd=` and six characters.
const SHORTEST: usize = 10;

/// Whether the value of a JSON field of that name is a secret as a whole.
pub fn is_secret_field(name: &str, value: &str) -> bool {
    // A weak name is not enough here: `key` and `code` often hold identifiers that the service needs.
    match names::strength(name.as_bytes()) {
        Some(Strength::Strong) => shape::is_literal_secret(value.as_bytes()),
        Some(Strength::Likely) => value.as_bytes().rsplit(|byte| *byte == b' ').next().is_some_and(|word| {
            shape::is_key(word)
                || shape::is_generated_password(word)
                || shape::is_unlike_code(word)
                || shape::is_chosen_token(word)
        }),
        _ => false,
    }
}

impl Seen<'_> {
    /// Where secrets are. Ranges may overlap.
    pub fn secrets(&self) -> Vec<Range<usize>> {
        self.secrets_within(DEPTH)
    }

    /// Where addresses of people are, in order, and the addresses.
    pub fn people(&self) -> impl Iterator<Item = (Range<usize>, Cow<'_, str>)> {
        people::find(&self.text).into_iter().map(|it| (self.raw(it.clone()), String::from_utf8_lossy(&self.text[it])))
    }

    fn secrets_within(&self, depth: usize) -> Vec<Range<usize>> {
        let text = &self.text[..];
        let mut found = Vec::new();
        if text.len() < SHORTEST {
            return found;
        }
        let runs: Vec<_> = TOKEN.runs(text, 0..text.len(), keys::SHORTEST).collect();
        keys::find(text, &runs, &mut found);
        pem::find(text, &runs, &mut found);
        places::find(text, &mut found);
        names::find(text, &mut found);
        if depth > 0 {
            encoded(text, &runs, depth - 1, &mut found);
        }
        for range in &mut found {
            *range = self.raw(whole_characters(text, range));
        }
        if text.len() != self.original.len() {
            // Once resolved, `%2F` in a password looks like the start of the path.
            places::in_urls(self.original, &mut found);
        }
        found
    }
}

/// Widens a range that a rule's reach has cut in the middle of a character.
fn whole_characters(text: &[u8], range: &Range<usize>) -> Range<usize> {
    let is_inside = |at: &usize| text.get(*at).is_some_and(|byte| byte & 0xc0 == 0x80);
    let before = (1..=range.start).rev().take(3).take_while(is_inside).count();
    let after = if text[range.end - 1].is_ascii() { 0 } else { (range.end..).take(3).take_while(is_inside).count() };
    range.start - before..range.end + after
}

/// Finds base64 with a secret in it, perhaps wrapped in lines as `base64` prints it.
fn encoded(text: &[u8], runs: &[Range<usize>], depth: usize, found: &mut Vec<Range<usize>>) {
    let mut done = 0;
    for run in runs.iter().flat_map(|run| EITHER_BASE64.runs(text, run.clone(), 24)) {
        if run.start < done || !shape::has_both_cases(&text[run.clone()]) {
            continue;
        }
        let mut line = run.clone();
        while line.len() >= 60 {
            let start = match text[line.end..] {
                [b'\n', next, ..] if BASE64.has(next) => line.end + 1,
                [b'\r', b'\n', next, ..] if BASE64.has(next) => line.end + 2,
                _ => break,
            };
            line = start..BASE64.end(text, start);
        }
        done = line.end;
        if hides_one(&text[run.start..done], depth) {
            found.push(run.start..scan::padded(text, done));
        }
    }
}

/// Whether base64 has a secret in it. It may begin anywhere, as part of a longer word.
fn hides_one(encoded: &[u8], depth: usize) -> bool {
    let standard = |byte: &u8| match byte {
        b'\r' | b'\n' => None,
        b'-' => Some(b'+'),
        b'_' => Some(b'/'),
        other => Some(*other),
    };
    let mut digits = Vec::with_capacity(encoded.len() + 3);
    // The end may be missing. An `A` stands for zeros.
    digits.extend(encoded.iter().filter_map(standard).chain(*b"AAA"));
    (0..4).any(|start| {
        let decoded = BASE64_NOPAD.decode(&digits[start..][..(digits.len() - start) / 4 * 4]).unwrap_or_default();
        let mut texts = scan::PRINTABLE.runs(&decoded, 0..decoded.len(), 17);
        texts.any(|text| !Seen::read(&decoded[text]).secrets_within(depth).is_empty())
    })
}
