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
use scan::{EITHER_BASE64, TOKEN};
use std::borrow::Cow;
use std::ops::Range;

/// How many layers of base64 are opened.
const DEPTH: usize = 2;
/// No shorter text has a secret: `pwd=` and six characters.
const SHORTEST: usize = 10;
/// Shorter base64 is not opened.
const BASE64_DIGITS: usize = 24;

type Pattern = std::sync::LazyLock<regex::bytes::Regex>;

/// Compiles the patterns for text now. Otherwise the first requests that need them wait for it.
pub fn compile() {
    let all: [&[&Pattern]; 8] = [
        &assigned::PATTERNS,
        &keys::PATTERNS,
        &names::PATTERNS,
        &nearby::PATTERNS,
        &pem::PATTERNS,
        &people::PATTERNS,
        &places::PATTERNS,
        &shape::PATTERNS,
    ];
    for pattern in all.into_iter().flatten() {
        Pattern::force(pattern);
    }
}

/// How much a finding must show. Random bytes imitate the weaker signs of a secret.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Proof {
    /// The format of a key.
    Format,
    /// That, a password in a URL, or a value that is assigned to a long and telling name.
    Assignment,
    /// Any rule.
    Any,
}

/// Whether the value of a JSON field of that name is a secret as a whole.
pub fn is_secret_field(name: &str, value: &str) -> bool {
    // The private parts of a JSON web key.
    if matches!(name, "d" | "p" | "q" | "dp" | "dq" | "qi" | "k") {
        return value.len() >= 40 && scan::NAME.covers(value.as_bytes()) && shape::is_key(value.as_bytes());
    }
    // A weak name is not enough here: `key` and `code` often hold identifiers that the service needs.
    match names::strength(name.as_bytes()) {
        Some(Strength::Strong) => {
            shape::is_literal_secret(value.as_bytes()) || shape::is_short_password(value.as_bytes())
        }
        Some(Strength::Likely) => value.as_bytes().rsplit(|byte| *byte == b' ').next().is_some_and(|word| {
            shape::is_key(word)
                || shape::is_generated_password(word)
                || shape::is_unlike_code(word)
                || shape::is_chosen_token(word)
        }),
        _ => false,
    }
}

/// Whether any literal in a field of that name is a secret.
pub fn is_password_field(name: &str) -> bool {
    names::strength(name.as_bytes()) == Some(Strength::Strong)
}

/// Whether the value of an HTTP header is a secret. Headers hold no prose, so a telling name or a random value is enough.
pub fn is_secret_header(name: &str, value: &str) -> bool {
    let word = value.as_bytes().rsplit(|byte| *byte == b' ').next().unwrap_or_default();
    match names::strength(name.as_bytes()) {
        Some(Strength::Likely | Strength::Strong) => !shape::is_variable(word),
        Some(Strength::Weak) if shape::is_chosen_password(word) => true,
        _ if names::is_harmless(name.as_bytes()) => false,
        _ => shape::is_key(word) || shape::is_generated_password(word) || shape::is_unlike_code(word),
    }
}

/// Whether a text has the form of a signature or ciphertext.
pub fn is_token(text: &str) -> bool {
    TOKEN.covers(text.trim_end_matches('=').as_bytes())
}

/// Whether base64 has a key in its own characters, as opposed to those that it encodes.
pub fn has_key(digits: &[u8]) -> bool {
    // Further on, a large file has some short prefix by chance.
    !Seen::read(scan::head(digits, scan::REACH)).secrets_within(0, Proof::Format).is_empty()
        || keys::has_unmistakable(digits)
}

/// Whether base64 begins like that of binary data, rather than like words or hexadecimal digits.
pub fn is_encoded_data(digits: &[u8]) -> bool {
    let start = scan::head(digits, scan::REACH);
    shape::has_both_cases(digits) && (shape::is_random(start) || start.windows(4).any(|it| it == b"AAAA"))
}

/// Whether a byte is one of those that [`strings`] looks for.
pub fn is_printable(byte: u8) -> bool {
    scan::PRINTABLE.has(byte)
}

/// The readable strings of a binary file. Only if it `is_utf8` do they go beyond ASCII.
pub fn strings(file: &[u8], is_utf8: bool) -> impl Iterator<Item = &[u8]> {
    let (class, least) = if is_utf8 { (&scan::TEXT, 1) } else { (&scan::PRINTABLE, SHORTEST) };
    class.runs(file, 0..file.len(), least).map(|run| &file[run])
}

impl Seen<'_> {
    /// Where secrets are. Ranges may overlap.
    pub fn secrets(&self) -> Vec<Range<usize>> {
        self.secrets_by(Proof::Any)
    }

    /// Where those secrets are that have this proof.
    pub fn secrets_by(&self, proof: Proof) -> Vec<Range<usize>> {
        self.secrets_within(DEPTH, proof)
    }

    /// Where runs of base64 are, and their digits.
    pub fn base64(&self) -> impl Iterator<Item = (Range<usize>, Vec<u8>)> {
        let text = &self.text[..];
        base64_runs(text, EITHER_BASE64.runs(text, 0..text.len(), BASE64_DIGITS)).map(move |run| {
            let digits = text[run.clone()].iter().copied().filter(|byte| !byte.is_ascii_whitespace()).collect();
            (self.raw(run.start..scan::padded(text, run.end)), digits)
        })
    }

    /// Where addresses of people are, in order, and the addresses.
    pub fn people(&self) -> impl Iterator<Item = (Range<usize>, Cow<'_, str>)> {
        people::find(&self.text).into_iter().map(|it| (self.raw(it.clone()), String::from_utf8_lossy(&self.text[it])))
    }

    fn secrets_within(&self, depth: usize, proof: Proof) -> Vec<Range<usize>> {
        let text = &self.text[..];
        let mut found = Vec::new();
        if text.len() < SHORTEST {
            return found;
        }
        let runs: Vec<_> = TOKEN.runs(text, 0..text.len(), keys::SHORTEST).collect();
        keys::find(text, &runs, proof, &mut found);
        pem::find(text, &runs, &mut found);
        match proof {
            Proof::Format => {}
            Proof::Assignment if memchr::memmem::find(text, b"://").is_none() => {}
            Proof::Assignment => places::in_urls(text, &mut found),
            Proof::Any => places::find(text, &mut found),
        }
        if proof != Proof::Format {
            names::find(text, proof, &mut found);
        }
        if depth > 0 {
            let lines = runs.iter().flat_map(|run| EITHER_BASE64.runs(text, run.clone(), BASE64_DIGITS));
            let hiding = base64_runs(text, lines).filter(|run| hides_one(&text[run.clone()], depth - 1, proof));
            found.extend(hiding.map(|run| run.start..scan::padded(text, run.end)));
        }
        for range in &mut found {
            *range = self.raw(whole_characters(text, range));
        }
        if proof == Proof::Any && text.len() != self.original.len() {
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

/// Joins runs of base64 that are wrapped in lines, as `base64` prints them, perhaps with the same indentation.
fn base64_runs(text: &[u8], lines: impl Iterator<Item = Range<usize>>) -> impl Iterator<Item = Range<usize>> {
    let mut done = 0;
    lines.filter_map(move |run| {
        if run.start < done || !shape::has_both_cases(&text[run.clone()]) {
            return None;
        }
        let indentation = text[..run.start].iter().rev().take(scan::REACH).take_while(|byte| **byte == b' ').count();
        let mut line = run.clone();
        while line.len() >= 60 {
            let next = match text[line.end..] {
                [b'\n', ..] => line.end + 1,
                [b'\r', b'\n', ..] => line.end + 2,
                _ => break,
            };
            let is_indented = indentation > 1 && text[next..].starts_with(&text[run.start - indentation..run.start]);
            let start = if is_indented { next + indentation } else { next };
            // A line of hyphens ends a block of PEM.
            if !text.get(start).is_some_and(|byte| EITHER_BASE64.has(*byte)) || text[start..].starts_with(b"---") {
                break;
            }
            line = start..EITHER_BASE64.end(text, start);
        }
        done = line.end;
        Some(run.start..done)
    })
}

/// Whether base64 has a secret in it. It may begin anywhere, as part of a longer word.
fn hides_one(encoded: &[u8], depth: usize, proof: Proof) -> bool {
    let standard = |byte: &u8| match byte {
        b'\r' | b'\n' | b' ' => None,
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
        texts.any(|text| !Seen::read(&decoded[text]).secrets_within(depth, proof).is_empty())
    })
}
