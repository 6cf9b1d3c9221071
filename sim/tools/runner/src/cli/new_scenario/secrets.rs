//! Replaces whatever may be a secret with an invented value of the same form. A simulation needs no real one.
//!
//! Two things count as secret: what looks like a password, and a word from outside the project's own files, as from
//! `.env`, unless it is plainly a name or a setting. Equal words get equal replacements, so clients still log in.

use super::draft::literal;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use xxhash_rust::xxh3::xxh3_64;

/// The name of a secret has one of these, or ends in one of the next.
const NAME_PARTS: [&str; 8] = ["PASSWORD", "PASSWD", "PASSPHRASE", "SECRET", "TOKEN", "CREDENTIAL", "PRIVATE", "_KEY_"];
const NAME_ENDS: [&str; 8] = ["PASS", "PWD", "PW", "KEY", "KEYS", "SALT", "AUTH", "COOKIE"];
/// A variable whose name ends in one of these words has a name or a setting, also if it is about a secret.
const SETTINGS: &str = "ADDR ADDRESS ALGORITHM APP BACKEND BUCKET CONCURRENCY DATABASE DAYS DB DIR DOMAIN DRIVER ENABLED ENV \
    ENVIRONMENT EXPIRY FILE FORMAT HEADER HOST HOSTNAME HOSTS HOURS LANG LENGTH LEVEL LIFETIME METHOD MINUTES MODE MODULE \
    NAME PATH PORT QUEUE QUEUES REGION SCHEMA SECONDS TIMEOUT TTL TYPE TZ URI URL USER USERNAME VERSION";
const COMMON_WORDS: &str = "true false yes no on off none null localhost debug info warn warning error development \
    production staging test local json text postgres postgresql mysql redis sqlite amqp http https";
/// Programs check that a long secret has these.
const MARKS: &str = "base64 sk pk rk live test whsec";
const LONG_BYTES: usize = 20;
/// A shorter secret occurs by chance, so it is replaced only where it looks like one.
const DISTINCT_BYTES: usize = 4;

#[derive(Default)]
pub(super) struct Secrets {
    /// The words that are no secrets, unless they stand where a password does.
    public: BTreeSet<String>,
    /// Values that are replaced wherever they occur.
    known: BTreeSet<String>,
    /// Values that stay even as passwords, because they also name a host or a user.
    ordinary: BTreeSet<String>,
    /// The replacement of each word.
    invented: BTreeMap<String, String>,
}

impl Secrets {
    /// Takes the words of a text that is in the project, or on the command line.
    pub fn add_public(&mut self, text: &str) {
        self.public.extend(words(text, is_letter).map(|word| text[word].to_owned()));
    }

    /// Takes a text that programs get as it is. So a password in it must stay the same everywhere else.
    pub fn add_committed(&mut self, text: &str) {
        self.add_public(text);
        self.ordinary.extend(words(text, is_in_piece).map(|piece| text[piece].to_owned()));
    }

    /// Notes the passwords in a command, so that they are also recognised elsewhere.
    pub fn learn(&mut self, text: &str) {
        let found = passwords(text).into_iter().filter(|it| it.len() >= DISTINCT_BYTES);
        self.known.extend(found.map(|place| text[place].to_owned()));
    }

    /// The same for a variable, whose name may also say that its words are public.
    pub fn learn_variable(&mut self, name: &str, value: &str) {
        self.learn(value);
        if is_secret(name, value) {
            self.known.extend((value.len() >= DISTINCT_BYTES).then(|| value.to_owned()));
        } else if is_setting(name) || value.contains("://") {
            let hidden = passwords(value);
            let open = words(value, is_in_piece).filter(|it| !hidden.iter().any(|it2| overlap(it, it2)));
            for piece in open.map(|it| &value[it]).filter(|it| words(it, is_letter).all(|word| is_plain(&it[word]))) {
                self.add_public(piece);
            }
            if ["USER", "USERNAME", "DB", "DATABASE"].iter().any(|it| name.ends_with(it)) {
                self.keep(value);
            }
        }
    }

    /// A password such as `postgres` is no secret, and other files may rely on it.
    pub fn keep(&mut self, ordinary: &str) {
        self.ordinary.insert(ordinary.to_owned());
    }

    /// The value that a node gets for a variable. It may still have braces.
    pub fn value_of(&mut self, name: &str, value: &str) -> String {
        if is_secret(name, value) { self.invent(value) } else { self.without_secrets(value) }
    }

    /// Any other text of another tool's file as a text of the scenario.
    pub fn hide(&mut self, text: &str) -> String {
        literal(&self.without_secrets(text))
    }

    fn without_secrets(&mut self, text: &str) -> String {
        let mut places = [self.known_places(text), passwords(text)].concat();
        places.extend(Vec::from_iter(self.foreign_pieces(text, &places)));
        self.replace(text, places)
    }

    /// A step or a check, whose placeholders stay. A password that only it has must be one of the application's own.
    pub fn hide_given(&mut self, text: &str) -> String {
        self.replace(text, self.known_places(text))
    }

    /// A value that is secret as a whole. Its punctuation stays, and so does an escape such as `%40` in a URL.
    pub fn invent(&mut self, value: &str) -> String {
        if self.ordinary.contains(value.trim()) {
            return value.to_owned();
        }
        let (mut result, mut done) = (String::new(), 0);
        for Range { start, end } in words(value, is_letter) {
            let is_escape = value[..start].ends_with('%') && value.as_bytes()[start..end].get(..2).is_some_and(is_hex);
            let start = if is_escape { start + 2 } else { start };
            let word = &value[start..end];
            if word.is_empty() || (value.len() >= LONG_BYTES && MARKS.split(' ').any(|mark| mark == word)) {
                continue;
            }
            let nth = self.invented.len();
            result += &value[std::mem::replace(&mut done, end)..start];
            result += self.invented.entry(word.to_owned()).or_insert_with(|| look_alike(word, nth));
        }
        result + &value[done..]
    }

    fn known_places(&self, text: &str) -> Vec<Range<usize>> {
        let is_apart = |next: Option<char>| !next.is_some_and(is_letter);
        let found = self.known.iter().flat_map(|value| text.match_indices(value).map(|(at, it)| at..at + it.len()));
        // MySQL's programs take a password right after `-p`.
        let begins = |at: usize| is_apart(text[..at].chars().next_back()) || text[..at].ends_with("-p");
        found.filter(|it| begins(it.start) && is_apart(text[it.end..].chars().next())).collect()
    }

    /// The pieces with a word that is neither public nor hidden already.
    fn foreign_pieces(&self, text: &str, hidden: &[Range<usize>]) -> impl Iterator<Item = Range<usize>> {
        let is_foreign = move |word: Range<usize>| {
            let (is_hidden, word) = (hidden.iter().any(|it| overlap(it, &word)), &text[word]);
            let is_common = COMMON_WORDS.split(' ').any(|it| it.eq_ignore_ascii_case(word));
            !is_hidden && !is_common && !is_small_number(word) && !self.public.contains(word)
        };
        words(text, is_in_piece).filter(move |piece| {
            words(&text[piece.clone()], is_letter).any(|it| is_foreign(piece.start + it.start..piece.start + it.end))
        })
    }

    fn replace(&mut self, text: &str, mut places: Vec<Range<usize>>) -> String {
        places.sort_by_key(|place| place.start);
        places.dedup_by(|next, place| (next.start < place.end).then(|| place.end = place.end.max(next.end)).is_some());
        let (mut result, mut done) = (String::new(), 0);
        for place in places {
            result += &text[std::mem::replace(&mut done, place.end)..place.start];
            result += &self.invent(&text[place]);
        }
        result + &text[done..]
    }

    pub fn note(&self) -> Option<&'static str> {
        let note =
            "passwords and other possible secrets have invented values: correct any that an image or a file also has";
        (!self.invented.is_empty()).then_some(note)
    }
}

/// Another word with the same kinds of characters. It follows from `nth` alone, so that it tells nothing of the real one.
fn look_alike(word: &str, nth: usize) -> String {
    let letters = if is_hex(word.as_bytes()) { 6 } else { 26 };
    let other = |round: usize| {
        let character = |(at, old): (usize, char)| {
            let bits = xxh3_64([nth, round, at].map(|it| (it as u64).to_le_bytes()).as_flattened());
            char::from(match old {
                '0'..='9' => b'1' + (bits % 9) as u8,
                'A'..='Z' => b'A' + (bits % letters) as u8,
                _ => b'a' + (bits % letters) as u8,
            })
        };
        String::from_iter(word.chars().enumerate().map(character))
    };
    (0..usize::MAX).map(other).find(|it| it != word).expect("each character has others")
}

pub(super) fn is_secret(name: &str, value: &str) -> bool {
    let name = name.to_ascii_uppercase().replace(['-', '.'], "_");
    let is_named = NAME_PARTS.iter().any(|it| name.contains(it)) || NAME_ENDS.iter().any(|it| name.ends_with(it));
    let is_switch = ["", "yes", "no", "true", "false", "0", "1"].iter().any(|it| value.eq_ignore_ascii_case(it));
    is_named && !is_switch && !is_setting(&name) && !name.ends_with("FILE")
}

fn is_setting(name: &str) -> bool {
    SETTINGS.split_whitespace().any(|it| name.rsplit('_').next().is_some_and(|last| last.eq_ignore_ascii_case(it)))
}

/// As people write a name, and no generator of keys does.
fn is_plain(word: &str) -> bool {
    let stem = word.trim_end_matches(|it: char| it.is_ascii_digit());
    let is_word = stem.chars().skip(1).all(char::is_lowercase) || stem.chars().all(char::is_uppercase);
    is_small_number(word) || (is_word && stem.len() <= 14 && word.len() <= stem.len() + 3)
}

fn is_small_number(word: &str) -> bool {
    word.len() <= 6 && word.bytes().all(|it| it.is_ascii_digit())
}

fn is_hex(bytes: &[u8]) -> bool {
    bytes.iter().all(u8::is_ascii_hexdigit)
}

fn overlap(one: &Range<usize>, other: &Range<usize>) -> bool {
    one.start < other.end && other.start < one.end
}

/// A piece is a part of a URL or of a list.
fn is_in_piece(c: char) -> bool {
    is_in_word(c) && !"/:@?&=,;".contains(c)
}

/// Where a text has a password: in a URL, after a flag, or as in `password=x`.
fn passwords(text: &str) -> Vec<Range<usize>> {
    let (mut places, mut previous) = (Vec::new(), "");
    for place in words(text, is_in_word) {
        let word = &text[place.clone()];
        let login = word.find("://").and_then(|at| Some((at + 3 + word[at + 3..].find(':')? + 1)..word.rfind('@')?));
        places.extend(login.map(|it| place.start + it.start..place.start + it.end));
        for part in words(word, |c| !matches!(c, '&' | ';' | '?' | ',')) {
            if let Some((name, value)) =
                word[part.clone()].split_once('=').filter(|(name, value)| is_secret(name, value))
            {
                let start = place.start + part.start + name.len() + 1;
                places.push(start..start + value.len());
            }
        }
        if is_password_flag(previous, text) {
            places.push(place);
        } else if word.starts_with("-p") && ["mysql", "mariadb"].iter().any(|it| text.contains(it)) {
            places.push(place.start + 2..place.end);
        }
        previous = word;
    }
    places.retain(|place| place.start < place.end && is_value(&text[place.clone()]));
    places
}

fn is_password_flag(word: &str, command: &str) -> bool {
    let is_flag = word.starts_with("--") && !word.contains('=') && !word.starts_with("--no") || word == "requirepass";
    is_flag && is_secret(word, "value")
        || word == "-a" && ["redis-cli", "valkey-cli"].iter().any(|it| command.contains(it))
}

/// As opposed to the next flag, or a shell's variable.
fn is_value(word: &str) -> bool {
    !word.is_empty() && !word.starts_with(['-', '$'])
}

fn is_letter(c: char) -> bool {
    c.is_alphanumeric()
}

fn is_in_word(c: char) -> bool {
    !c.is_whitespace() && !matches!(c, '"' | '\'')
}

/// The longest runs of such characters.
fn words(text: &str, belongs: fn(char) -> bool) -> impl Iterator<Item = Range<usize>> {
    let mut at = 0;
    std::iter::from_fn(move || {
        let start = at + text[at..].find(belongs)?;
        at = text[start..].find(|c| !belongs(c)).map_or(text.len(), |len| start + len);
        Some(start..at)
    })
}
