//! Judges a value alone: whether it looks generated, and whether it is a literal, an expression or a dummy.

use super::scan::{ALPHANUMERIC, REACH, TOKEN, head};

/// For each letter from a to z, the letters that commonly follow it in English words and identifiers.
const FOLLOWERS: [&str; 26] = [
    "bcdfgiklmnprstuvwxy",
    "aeijlorsuy",
    "acehiklorstuy",
    "abdeilorsuy",
    "acdefglmnpqrstvwxy",
    "aefilortuy",
    "aehilnorsu",
    "aeimortu",
    "abcdefglmnoprstvxz",
    "aeosu",
    "aeins",
    "adefgilostuy",
    "abeimopsu",
    "acdefgiklnopstuvy",
    "abcdfgiklmnoprstuvw",
    "aehikloprstu",
    "u",
    "acdegiklmnorstuvy",
    "acehikloprstuwy",
    "acehiloprstuxy",
    "abcdefgilmnprst",
    "aeio",
    "aehinors",
    "ceipt",
    "eimnopst",
    "aeio",
];
const FOLLOWER_BITS: [u32; 26] = {
    let mut bits = [0; 26];
    let mut letter = 0;
    while letter < 26 {
        let mut followers = FOLLOWERS[letter].as_bytes();
        while let [first, rest @ ..] = followers {
            bits[letter] |= 1 << (*first - b'a');
            followers = rest;
        }
        letter += 1;
    }
    bits
};

pattern! {
    /// A reference to a variable, a format string, a regular expression, a mask, a path or a public key.
    REFERENCE = r"
        \$\{ [\w{\ ]{2} | \$\( \w{2} | \{\{ [\w.\ ]{2} | <%= | %\( \w+ \) s | \*{4} | \.{3} | xxxxx | XXXXX
      | \xE2\x80[\xA2\xA6]
      | \{ (?: [a-z_][a-z_.0-9\[\]()]{2,} | [A-Z_]{3,} ) [}:!] | ^ [\#$]? \{ [\w.:?]* \} $ | ^ < [\w\ .|-]* > $
      | ^ \[ [\w\ -]* \] $
      | ^ [$%@:] (?: env: )? (?: [A-Z_]+ \d* | [A-Z]? [a-z_]{2,} (?: [A-Z][a-z]{2,} )* \d? ) [%@]? $
      | \(\? [:P<] | (?: a-z | 0-9 | A-Z ) .* \] | \]\[ . . \] | \\x [0-9a-fA-F]{2} | \\f [BIR]
      | ^ (?: MFkwEwYH | MCowBQYD | MII[BC]IjANBg | AAAA[BC]3Nza ) | \| \w+ \| \w+ \| | ^ required \|
      | ^ [a-z+]+ :// | ^ arn: | ^ [~.]{0,2} / [a-z._-]{3,} /
      | \. (?: pem | key | json | txt | der | p12 | html | rs | py | js ) $"
}
pattern! {
    /// Text that describes a secret or stands in for one.
    DUMMY = r"
        (?i: pass | pwd | secret | token | key | auth | cred | your | example | change.?(?: me | it ) | placeholder
          | redacted | removed
           | hidden | masked | filtered | sensitive | dummy | fake | sample | test | foo | value | string | required
           | optional | default
           | undefined | unknown | invalid | missing | abled | boolean | replace | wrong | empty )
      | ^ [A-Z_]+ _ [A-Z_]+ $ | \{\} | %s | ^ - | ^ \w+ (?: \. \w+ )+ $"
}
pattern! {
    /// A word that is a dummy as a whole. `monkey` and `mysecret` only contain one, and people do choose them.
    DUMMY_WORD = r"^ (?: your | the | some | new | old | api | access | private | client | current | db | user | no | not )*
        (?: pass (?: word | wort | wd | phrase | code )? | pwd | secret | token | key | auth | cred (?: ential )? | change (?: me | it )
          | example | placeholder | redacted | removed | hidden | masked | filtered | sensitive | dummy | fake | sample
          | test (?: ing )? | foo (?: bar )? | value | string | required | optional | default | undefined | unknown | invalid
          | missing | (?: en | dis ) abled | boolean | replace (?: me )? | wrong | empty | here | s
          | auth (?: or | entic ) [a-z]* )+ $"
}
pattern! {
    /// Four or five characters that are no expression.
    SHORT_PASSWORD = r"^ [[:alnum:]] [[:alnum:]!@\#%&*]{3,4} $"
}
pattern! {
    /// A whole value that refers to a variable, or stands in for a value.
    VARIABLE = r"^ (?: \$ \{ [^}]* \} | \$ [A-Z_]+ | \{\{ .* \}\} | < [\w.|-]* > | \[ [\w-]* \] | ) $"
}
pattern! {
    /// Calls, indexing, paths, generics and operators on identifiers.
    EXPRESSION = r"
        :: [\w<{*] | -> [a-z_] | \(\) | \[\] | \.\. | (?: [a-z]{3} | \d\d | [A-Z]{4} ) !? [(\[<{]
      | [a-z_]{2} [\d?!]* \. [a-zA-Z_][a-z_]
      | ^ [&*(\[!]+ (?: [a-z_0-9]+ | [A-Z_0-9]+ ) \b | ^ [&*] (?: [A-Z] [a-z0-9]+ )+ $ | ^ 0x"
}
pattern! {
    /// Hexadecimal digits, perhaps grouped as in a UUID.
    HEX = r"^ (?: 0x )? (?: [0-9a-f]{4,} (?: - [0-9a-f]{4,} )* | [0-9A-F]{4,} (?: - [0-9A-F]{4,} )* ) $"
}
pattern! {
    /// Numbers, and names such as `TLS13_AES_128_GCM`, whose abbreviations are as irregular as random text.
    CONSTANT = r"^ (?: 0x [[:xdigit:]]{1,16} [uUlL]* | [&*_]* (?: (?: [A-Z0-9x]{1,16} | [A-Z]? [a-z0-9]{1,12}
            | [a-z]* (?: [A-Z][a-z]{2,} )+ ) [_./]+ )+
        (?: [A-Z0-9x]{1,12} | [A-Z]? [a-z0-9]{1,12} | [a-z]* (?: [A-Z][a-z]{2,} )+ ) \*?
      | (?: (?: [A-Z]{2,} \d{0,4} | [a-z]{2,} \d{0,3} ) - ){2,} [A-Z]{2,} \d{0,4} ) $"
}
pattern! {
    /// Letters with a symbol among or after them, or a capitalised word with a number.
    CHOSEN = r"^ (?: [A-Za-z] [\w-]* (?: [!@\#$%&*] [[:alnum:]]+ | [!@\#$%] )+ | (?: [A-Z] [a-z]{3,} -? )+ \d{2,4} ) $"
}
pattern! {
    /// Types, algorithms, standards and numbered variables.
    TECHNICAL = r"[a-zA-Z] (?: 16 | 32 | 64 | 128 | 256 | 384 | 512 | 25519 | 1305 ) (?: $ | [A-Z-] )
        | (?i: int8 | utf-?8 | pkcs | rfc\d | x509 | oauth | @v\d )
        | ^ (?: pass | secret | new | old ) [a-zA-Z]* \d $"
}
pattern!(PHRASE = r"^ (?: [A-Za-z] [a-z]{3,} \d? - ){3,} [[:alnum:]]+ $");

/// For [`compile`](super::compile).
pub static PATTERNS: [&super::Pattern; 11] = [
    &REFERENCE,
    &DUMMY,
    &DUMMY_WORD,
    &SHORT_PASSWORD,
    &VARIABLE,
    &EXPRESSION,
    &HEX,
    &CONSTANT,
    &CHOSEN,
    &TECHNICAL,
    &PHRASE,
];

pub fn has_both_cases(text: &[u8]) -> bool {
    text.iter().any(u8::is_ascii_uppercase) && text.iter().any(u8::is_ascii_lowercase)
}

pub fn has_digit(text: &[u8]) -> bool {
    text.iter().any(u8::is_ascii_digit)
}

/// Whether a text has a symbol that is common in passwords and absent from tokens.
pub fn has_symbol(text: &[u8]) -> bool {
    text.iter().any(|byte| b"!@#$%^&*?".contains(byte))
}

pub fn is_hex(text: &[u8]) -> bool {
    HEX.is_match(text)
}

/// Whether two letters often follow each other.
fn is_common(letters: &[u8]) -> bool {
    let index = |letter: u8| letter.to_ascii_lowercase() - b'a';
    FOLLOWER_BITS[usize::from(index(letters[0]))] >> index(letters[1]) & 1 == 1
}

/// Whether much of a text is words, as in `PyJWKClient`, whose other letters are as irregular as random ones.
fn has_words(text: &[u8]) -> bool {
    let parts = text.chunk_by(|first, second| first.is_ascii_alphabetic() && second.is_ascii_lowercase());
    let words = parts.filter(|part| part.len() >= 4 && part.windows(2).all(is_common));
    100 * words.map(<[u8]>::len).sum::<usize>() >= 42 * text.len()
}

/// The percentage of adjacent characters that would be unusual in a word: about 75 for random letters and digits, 50
/// for hex and under 30 for identifiers. Entropy cannot tell these apart in a short text.
pub fn irregularity(text: &[u8]) -> usize {
    let mut unusual = 0;
    let mut pairs = 0;
    let mut before = 0_u8;
    for pair in head(text, REACH).windows(2) {
        let first = pair[0];
        let second = pair[1];
        let is_unusual = match (first, second) {
            (b'a'..=b'z', b'A'..=b'Z') => Some(true),
            (b'A'..=b'Z', b'a'..=b'z') if before.is_ascii_uppercase() => Some(true),
            _ if first.is_ascii_alphabetic() && second.is_ascii_alphabetic() => Some(!is_common(pair)),
            _ if ALPHANUMERIC.covers(pair) => Some(first.is_ascii_digit() != second.is_ascii_digit()),
            _ if first != second && has_symbol(&[second]) => Some(true),
            (_, b'_' | b'.' | b'-' | b'/' | b' ') => Some(false),
            _ => None,
        };
        pairs += usize::from(is_unusual.is_some());
        unusual += usize::from(is_unusual == Some(true));
        before = first;
    }
    100 * unusual / pairs.max(7)
}

/// Whether a text looks generated.
pub fn is_random(text: &[u8]) -> bool {
    let text = head(text, REACH);
    let is_random_part = |part: &[u8]| {
        let least = if has_both_cases(part) { 48 } else { 33 };
        (irregularity(part) >= least && !has_words(part))
            || (part.len() >= 16 && is_hex(part) && part.iter().any(u8::is_ascii_alphabetic))
    };
    let mut parts = ALPHANUMERIC.runs(text, 0..text.len(), 20).filter(|part| part.len() < text.len());
    (is_random_part(text) || parts.any(|part| is_random_part(&text[part])))
        && !is_sequence(text)
        && !CONSTANT.is_match(text)
}

/// Whether most of a text repeats or counts, like `abcdef` or `00010203`.
fn is_sequence(text: &[u8]) -> bool {
    2 * text.windows(3).filter(|it| it[2].wrapping_sub(it[0]) <= 2).count() > text.len()
}

/// Whether a text looks like a generated key or token.
pub fn is_key(text: &[u8]) -> bool {
    let is_token = || text.iter().all(|byte| TOKEN.has(*byte) || b"=:|".contains(byte));
    text.len() >= 16
        && is_token()
        && is_random(text)
        && !REFERENCE.is_match(text)
        && !text.windows(2).any(|it| it == b"::")
}

/// Whether a word looks like a generated password, and could hardly be code.
pub fn is_generated_password(text: &[u8]) -> bool {
    text.len() >= 8
        && has_both_cases(text)
        && is_random(text)
        && (!EXPRESSION.is_match(text)
            || (irregularity(text) >= 55 && has_symbol(&text[1..]))
            || irregularity(text) >= 70)
        && !REFERENCE.is_match(text)
}

/// Whether a literal in the place of a secret is one, rather than a reference, a dummy or a message.
pub fn is_literal_secret(text: &[u8]) -> bool {
    let text = head(text, REACH);
    if text.len() < 6 || text.iter().all(u8::is_ascii_punctuation) || REFERENCE.is_match(text) {
        return false;
    }
    if text.contains(&b' ') {
        let words = || text.split(|byte| *byte == b' ');
        let is_plain =
            |word: &[u8]| word.len() >= 3 && word.iter().all(|it| it.is_ascii_lowercase() || it.is_ascii_digit());
        let is_phrase = words().count() >= 3 && words().all(is_plain) && !DUMMY.is_match(text);
        return is_phrase
            || words().any(|word| is_key(word) || is_generated_password(word) || is_chosen_password(word));
    }
    is_random(text)
        || !DUMMY.is_match(text)
        || (text.iter().all(u8::is_ascii_lowercase) && !DUMMY_WORD.is_match(text))
        || (has_digit(text) && text.iter().any(u8::is_ascii_lowercase) && !EXPRESSION.is_match(text))
}

/// Whether a word is too short for [`is_literal_secret`], but still looks like a password or a PIN.
pub fn is_short_password(text: &[u8]) -> bool {
    (4..6).contains(&text.len()) && has_digit(text) && SHORT_PASSWORD.is_match(text) && !TECHNICAL.is_match(text)
}

/// Whether a value is nothing but the name of a variable.
pub fn is_variable(text: &[u8]) -> bool {
    VARIABLE.is_match(text)
}

/// Whether a word looks like a password that a person chose to satisfy the usual rules, such as `Summer2024!`.
pub fn is_chosen_password(text: &[u8]) -> bool {
    text.len() >= 7
        && has_digit(text)
        && text.iter().filter(|byte| byte.is_ascii_lowercase()).count() >= 3
        && !is_expression(text)
        && !TECHNICAL.is_match(text)
        && !REFERENCE.is_match(text)
}

/// Whether a word looks like a token that a person made up.
pub fn is_chosen_token(word: &[u8]) -> bool {
    word.len() >= 12 && TOKEN.covers(word) && is_chosen_password(word)
}

/// Whether a word is a chosen password, and an unlikely identifier.
pub fn is_unlike_code(word: &[u8]) -> bool {
    CHOSEN.is_match(word) && is_chosen_password(word)
}

/// Whether a word is a passphrase: four or more words with hyphens.
pub fn is_phrase(word: &[u8]) -> bool {
    PHRASE.is_match(word) && !DUMMY.is_match(word)
}

/// Whether a word without quotes reads as code.
pub fn is_expression(text: &[u8]) -> bool {
    EXPRESSION.is_match(text) || CONSTANT.is_match(text) || text.iter().any(|byte| b"()[]{}<>|\\".contains(byte))
}

/// Whether a value refers to a secret that is kept elsewhere.
pub fn is_reference(text: &[u8]) -> bool {
    REFERENCE.is_match(text)
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_key_has_at_least_sixteen_characters() {
        let key = b"q7Zk2Xw9Rb4Tn8Vd";
        assert!(super::is_key(key) && !super::is_key(&key[1..]));
    }
}
