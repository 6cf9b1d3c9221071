//! Finds secrets and personal addresses in a text, as its reader will see it: `%73k-`, `\u0073k-` and the same in
//! base64 are one key. This stops accidents. It does not stop a sender who sets out to hide a secret.

use data_encoding::BASE64_NOPAD;
use regex::bytes::{Regex, RegexBuilder};
use std::borrow::Cow;
use std::ops::Range;
use std::sync::LazyLock;

/// Most services start their keys with a fixed word, so that they can be recognised.
static KEYS: LazyLock<Regex> = LazyLock::new(|| {
    compile(
        r#"(?x)
    \b (?: sk | rk | pk ) - [A-Za-z0-9_-]{20,}                     # model services, payment
  | (?: sk | rk ) _live_ [A-Za-z0-9]{16,}
  | gh[pousr]_ [A-Za-z0-9]{30,} | github_pat_ [A-Za-z0-9_]{22,} | glpat- [A-Za-z0-9_-]{20,}
  | \b (?: AKIA | ASIA ) [A-Z0-9]{16} \b | \b AIza [A-Za-z0-9_-]{35}
  | xox[abprs]- [A-Za-z0-9-]{10,} | npm_ [A-Za-z0-9]{36} | \b pypi- [A-Za-z0-9_-]{16,}
  | \b eyJ [A-Za-z0-9_-]{8,} \. eyJ [A-Za-z0-9_-]{8,} \. [A-Za-z0-9_-]{8,}   # signed tokens
  | -----BEGIN\ [A-Z\ ]*PRIVATE\ KEY[A-Z\ ]*----- (?: -? [A-Za-z0-9+/=:,.\s] )* (?: -----END\ [A-Z\ ]*----- )?
"#,
    )
});
/// Secrets that are recognised by what is around them. The group is the secret.
static ASSIGNED: LazyLock<Regex> = LazyLock::new(|| {
    compile(
        r#"(?x)
    (?i: password | passwd | secret (?: _access )? (?: _key )? | api_?key | access_?token )
        ["']? [\ \t]* [:=] [\ \t]* ["']? ( [^\s"',;&]{8,} )
  | :// [^\s/:@"']* : ( [^\s/@"']+ ) @
"#,
    )
});
/// Base64 that is long enough for the shortest key, perhaps in lines as `base64` prints them.
static PACKED: LazyLock<Regex> =
    LazyLock::new(|| compile(r"(?:[A-Za-z0-9+/]{60,}\r?\n)+[A-Za-z0-9+/]+|[A-Za-z0-9+/_-]{24,}"));
/// E-mail addresses, and telephone numbers in the international form.
static PEOPLE: LazyLock<Regex> = LazyLock::new(|| {
    compile(r"\b[A-Za-z0-9][A-Za-z0-9._+-]*@(?:[A-Za-z0-9-]+\.)+[A-Za-z]{2,}\b|\B\+[1-9](?:[ -]?[0-9]){9,14}\b")
});
/// JSON fields whose text is a secret whatever it looks like.
static FIELDS: LazyLock<Regex> = LazyLock::new(|| {
    compile("(?i)^(?:.*[_-])?(?:password|passwd|secret|api_?key|access_?token|refresh_?token|private_?key)$")
});
/// How many layers of base64 are opened.
const DEPTH: usize = 2;

fn compile(pattern: &str) -> Regex {
    RegexBuilder::new(pattern).unicode(false).build().unwrap_or_else(|error| unreachable!("a fixed text: {error}"))
}

/// Whether a JSON field of that name holds a secret.
pub fn is_secret_field(name: &str) -> bool {
    FIELDS.is_match(name.as_bytes())
}

/// A text with its escapes resolved. Ranges that it returns are those of the original.
pub struct Seen<'t> {
    text: Cow<'t, [u8]>,
    /// The position after each escape, here and in the original.
    escapes: Vec<(usize, usize)>,
}

impl<'t> Seen<'t> {
    /// Resolves the escapes of a text.
    pub fn read(raw: &'t [u8]) -> Seen<'t> {
        let (mut text, mut escapes, mut copied) = (Vec::new(), Vec::new(), 0);
        for at in memchr::memchr2_iter(b'%', b'\\', raw) {
            if let Some((byte, length)) = escaped(&raw[at..]) {
                text.extend_from_slice(&raw[copied..at]);
                text.push(byte);
                copied = at + length;
                escapes.push((text.len(), copied));
            }
        }
        if escapes.is_empty() {
            return Seen { text: Cow::Borrowed(raw), escapes };
        }
        text.extend_from_slice(&raw[copied..]);
        Seen { text: Cow::Owned(text), escapes }
    }

    /// Where secrets are. Ranges may overlap.
    pub fn secrets(&self) -> Vec<Range<usize>> {
        secrets(&self.text, DEPTH).into_iter().map(|range| self.raw(range)).collect()
    }

    /// Where addresses of people are, and the addresses.
    pub fn people(&self) -> impl Iterator<Item = (Range<usize>, Cow<'_, str>)> {
        let text = if memchr::memchr2(b'@', b'+', &self.text).is_some() { &self.text[..] } else { &[] };
        // Base64 has plus signs and digits too.
        let found = PEOPLE
            .find_iter(text)
            .filter(|it| !matches!(text.get(it.end()), Some(b'+' | b'/')) || text[it.start()] != b'+');
        found.map(|it| (self.raw(it.range()), String::from_utf8_lossy(it.as_bytes())))
    }

    fn raw(&self, range: Range<usize>) -> Range<usize> {
        let raw = |at: usize| {
            let before = &self.escapes[..self.escapes.partition_point(|(here, _)| *here <= at)];
            before.last().map_or(at, |(here, there)| there + (at - here))
        };
        raw(range.start)..raw(range.end)
    }
}

/// An escaped ASCII character, and the length of its escape.
fn escaped(text: &[u8]) -> Option<(u8, usize)> {
    let (high, low, length) = match *text {
        [b'\\', b'n', ..] => return Some((b'\n', 2)),
        [b'\\', b'r', ..] => return Some((b'\r', 2)),
        [b'\\', b't', ..] => return Some((b'\t', 2)),
        [b'\\', plain @ (b'"' | b'/'), ..] => return Some((plain, 2)),
        [b'%', high, low, ..] => (high, low, 3),
        [b'\\', b'x', high, low, ..] => (high, low, 4),
        [b'\\', b'u', b'0', b'0', high, low, ..] => (high, low, 6),
        _ => return None,
    };
    Some(((char::from(high).to_digit(8)? * 16 + char::from(low).to_digit(16)?) as u8, length))
}

fn secrets(text: &[u8], depth: usize) -> Vec<Range<usize>> {
    // An image in base64 contains `/AIza` by chance. A key is not in the middle of a long run of base64.
    let is_packed = |bytes: &[u8]| bytes.iter().all(|byte| byte.is_ascii_alphanumeric() || b"+/".contains(byte));
    let is_chance = |key: &Range<usize>| key.start.checked_sub(64).is_some_and(|from| is_packed(&text[from..key.end]));
    let mut found: Vec<_> = KEYS.find_iter(text).map(|key| key.range()).filter(|key| !is_chance(key)).collect();
    // Random bytes often look like an assignment.
    let assigned = ASSIGNED.captures_iter(text).filter(|groups| str::from_utf8(&groups[0]).is_ok());
    found.extend(assigned.filter_map(|groups| Some(groups.get(1).or(groups.get(2))?.range())));
    if depth > 0 {
        found.extend(PACKED.find_iter(text).filter(|run| hides_one(run.as_bytes(), depth)).map(|run| run.range()));
    }
    found
}

/// Whether base64 has a secret in it. It may begin anywhere, as part of a longer word.
fn hides_one(packed: &[u8], depth: usize) -> bool {
    let standard = |byte: &u8| match byte {
        b'\r' | b'\n' => None,
        b'-' => Some(b'+'),
        b'_' => Some(b'/'),
        other => Some(*other),
    };
    // The end may be missing. An `A` stands for zeros.
    let packed: Vec<u8> = packed.iter().filter_map(standard).chain(*b"AAA").collect();
    (0..4).any(|start| {
        let whole = &packed[start..][..(packed.len() - start) / 4 * 4];
        BASE64_NOPAD.decode(whole).is_ok_and(|text| !secrets(&Seen::read(&text).text, depth - 1).is_empty())
    })
}
