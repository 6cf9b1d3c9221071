//! Finds the names that suggest a secret, in any spelling: `x-api-key`, `dbPassword`, `PGPASSWORD`.

use super::scan::{BASE64, NAME, head};
use super::{Proof, assigned, nearby::Nearby, shape};
use std::ops::Range;

/// The length of the longest name.
const LONGEST: usize = 80;

/// How much a name says about its value.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Strength {
    /// `user`, `admin`, the id of an AWS key: the value is no secret, but a very random word after it is.
    Account,
    /// `key`, `session`: a random value is a secret if it is assigned to the name.
    Weak,
    /// `token`, `credentials`: so is a random value nearby.
    Likely,
    /// `password`, `api_key`: so is any literal that is assigned to the name.
    Strong,
}

pattern! {
    /// Every name contains one of these.
    STEM = r#"(?i) pass | pw | secret | token | key | auth | cred | bearer | cookie | sess | log[io]n | identified
            | psk | _salt | pepper
        | jwt | hmac | kennwort | contrase | senha | securestring | community | sig= | sid [=\t] | _pat \b
        | (?-i: PAT \b ) | -signature
        | (?: connect | connection | client ) \( | (?-i: 密码 | 密钥 | 令牌 | パスワード | 비밀번호 | пароль | Пароль | токен | AKIA )
        | (?: user | admin | root ) [\ :,'"] | fernet | licen[sc]e [:=] | code= | appid="#
}
// The following patterns match a name in snake case.
pattern! {
    STRONG = r"(?: pass_? (?: wor[dt] | wd | phrase | code ) | secret | kennwort | senha
            | . _ (?: pass | passe | pwd? ) | ^ pwd
        | (?: require | store | key | ssh | db ) pass | (?: root | bind ) pw | masterauth | psk | to_secure_string
        | ^ identified
        | (?: api | secret | secret_?access | private | master | signing | encryption ) _? key
        | (?: api | access | auth | refresh | bearer | private | secret ) _? token ) [_\d]* $"
}
pattern! {
    LIKELY = r"passw | passphrase | secret | credential | api_?key | authori[sz]ation | ^ contrase
        | (?: token s? | pwd | (?: access | account | app | application | auth | client | licen[sc]e | service | shared
            | subscription ) _? key s? ) (?: _ | \d | $ )
        | (?: ^ | _ ) (?: pass (?: in | out )? | pw | o?auth | authenticate | creds? | bearer | cookies? | log[io]n
            | pat | jwt | community ) [_\d]* $"
}
pattern! {
    WEAK = r"key s? (?: _ | \d | $ ) | (?: ^ | _ ) (?: pass | auth | session | sess | sid | sig | salt | pepper | hmac
            | client | connect (?: ion )? ) (?: _ | $ )
        | sess (?: ion )? id $ | ^ (?: fernet | code | appid ) $ | licen[sc]e $ | (?: amz | goog ) _signature $"
}
pattern!(ACCOUNT = r"(?: user | admin | ^ root ) $ | ^ akia");
pattern! {
    /// Names of something about a secret, and keys and tokens that are not secret.
    HARMLESS = r"_ (?: ids? | name | file | path | dir | ur[il] | arn | type | size | len | length | count | ref
            | version | fingerprint | hash
            | digest | sha\d* | prefix | algorithm | format | error | at | address | identifier ) $
        | (?: pub | public | publishable | cache | idempotency | foreign | partition | sort | row | object | s3 | host
            | font | socket | site | gpg | mon | hot | recv ) _? key
        | (?: page | next | continuation | pagination | sync | cancel | idempotency ) _? token
        | ^ (?: old_?pwd | (?: is | has ) _ )"
}

/// For [`compile`](super::compile).
pub static PATTERNS: [&super::Pattern; 6] = [&STEM, &STRONG, &LIKELY, &WEAK, &ACCOUNT, &HARMLESS];

/// Writes the end of a name in snake case.
fn snake_case<'s>(name: &[u8], snake: &'s mut [u8; 2 * LONGEST]) -> &'s [u8] {
    let name = &name[name.len().saturating_sub(LONGEST)..];
    snake.fill(b'_');
    let mut length = 0;
    let mut previous = 0_u8;
    for byte in name {
        length += usize::from(previous.is_ascii_lowercase() && byte.is_ascii_uppercase());
        if byte.is_ascii_alphanumeric() {
            snake[length] = byte.to_ascii_lowercase();
        }
        length += 1;
        previous = *byte;
    }
    &snake[..length]
}

/// Whether a name says that its value is no secret.
pub fn is_harmless(name: &[u8]) -> bool {
    HARMLESS.is_match(snake_case(name, &mut [0; 2 * LONGEST]))
}

/// How much a name says, if anything.
pub fn strength(name: &[u8]) -> Option<Strength> {
    let mut buffer = [0; 2 * LONGEST];
    let snake = snake_case(name, &mut buffer);
    let strength = match snake {
        // Vault's name for the password of a role.
        _ if snake.ends_with(b"secret_id") => return Some(Strength::Weak),
        // The shell's working directory, but ODBC's password.
        _ if name == b"PWD" => Strength::Likely,
        _ if STRONG.is_match(snake) => Strength::Strong,
        _ if LIKELY.is_match(snake) => Strength::Likely,
        _ if WEAK.is_match(snake) => Strength::Weak,
        _ if ACCOUNT.is_match(snake) => Strength::Account,
        _ => return None,
    };
    (!HARMLESS.is_match(snake)).then_some(strength)
}

/// Finds the values that belong to names.
pub fn find(text: &[u8], proof: Proof, found: &mut Vec<Range<usize>>) {
    let mut at = 0;
    let mut nearby = Nearby::new(text);
    while let Some(stem) = STEM.find_at(text, at) {
        let is_latin = stem.as_bytes().is_ascii();
        let name =
            if is_latin { NAME.start(text, stem.start(), LONGEST)..NAME.end(text, stem.start()) } else { stem.range() };
        at = name.end;
        if name.len() > LONGEST {
            continue;
        }
        let strength = if is_latin { strength(&text[qualified(text, &name)]) } else { Some(Strength::Likely) };
        let Some(strength) = strength else { continue };
        let has_word = || text[name.clone()].windows(4).any(|it| it.iter().all(u8::is_ascii_alphabetic));
        if is_chance(text, &name) || (proof != Proof::Any && (strength < Strength::Likely || !has_word())) {
            continue;
        }
        let value = (strength > Strength::Account).then(|| assigned::value(text, &name, strength)).flatten();
        at = value.as_ref().map_or(at, |value| value.end);
        found.extend(value);
        if proof == Proof::Any {
            nearby.search(&(name.start..at), strength, found);
        }
    }
}

/// Adds the preceding word to `key` and `token`, as in `API key`, `public key` and `access.token`.
fn qualified(text: &[u8], name: &Range<usize>) -> Range<usize> {
    let is_general = [&b"key"[..], b"keys", b"token", b"passe", b"key-----"]
        .iter()
        .any(|it| text[name.clone()].eq_ignore_ascii_case(it));
    match text[..name.start] {
        [.., b' ' | b'.'] if is_general => NAME.start(text, name.start - 1, 16)..name.end,
        _ => name.clone(),
    }
}

/// Whether the name is an accident in base64.
fn is_chance(text: &[u8], name: &Range<usize>) -> bool {
    let around = &text[BASE64.start(text, name.start, 32)..BASE64.end(head(text, name.end + 32), name.end)];
    around.len() >= 24 && shape::has_both_cases(around) && shape::irregularity(around) >= 50
}
