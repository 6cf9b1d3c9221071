//! Replaces the secrets of a Compose file with placeholders, and keeps their values in a file that git ignores.
//!
//! Two things count as secret: what looks like a password, and what Compose has taken from outside its file, as from `.env`.
//! A wrong guess costs only legibility, because the scenario gets each value back.

use super::draft::literal;
use crate::cli::{Error, write_file};
use std::collections::{BTreeMap, BTreeSet};
use std::io::Write;
use std::ops::Range;
use std::path::Path;

/// From the scenario's folder.
pub(super) const FILE: &str = ".stormproof/secrets";
/// A name that has one of these, or ends in one of the next.
const NAME_PARTS: [&str; 8] = ["PASSWORD", "PASSWD", "PASSPHRASE", "SECRET", "TOKEN", "CREDENTIAL", "PRIVATE", "_KEY_"];
const NAME_ENDS: [&str; 8] = ["PASS", "PWD", "PW", "KEY", "KEYS", "SALT", "AUTH", "COOKIE"];
/// A shorter secret occurs by chance, so it is replaced only where it looks like one.
const DISTINCT_BYTES: usize = 4;

#[derive(Default)]
pub(super) struct Secrets {
    /// The words of the Compose file. `None` without one, and then nothing is hidden.
    public: Option<BTreeSet<String>>,
    /// Values that are replaced wherever they occur, each with the name that it should get.
    known: BTreeMap<String, String>,
    /// The values by their names, also those of an earlier scenario.
    values: BTreeMap<String, String>,
    used: BTreeSet<String>,
}

impl Secrets {
    /// `source` is the text of the Compose file.
    pub fn new(folder: &Path, source: &str) -> Result<Secrets, Error> {
        let path = folder.join(FILE);
        let values =
            if path.exists() { scenario::file::secrets::load(&path).map_err(Error::usage)? } else { BTreeMap::new() };
        let public = Some(words(source, is_letter).map(|word| source[word].to_owned()).collect());
        Ok(Secrets { public, values, ..Secrets::default() })
    }

    /// Notes the secrets in a text, so that they are also recognised elsewhere. `name` is that of its variable or role.
    pub fn learn(&mut self, name: &str, text: &str, is_variable: bool) {
        let whole = (is_variable && is_secret(name, text)).then_some(0..text.len());
        for place in whole.clone().into_iter().chain(passwords(text)).filter(|it| it.len() >= DISTINCT_BYTES) {
            let known = self.known.entry(text[place].to_owned()).or_insert_with(|| format!("{name}_PASSWORD"));
            if whole.is_some() {
                name.clone_into(known);
            }
        }
    }

    /// A password such as `postgres` is no secret where it names a host or a user.
    pub fn forget(&mut self, ordinary: &str) {
        self.known.remove(ordinary);
    }

    /// The value of a variable as a text of the scenario.
    pub fn hide_variable(&mut self, name: &str, value: &str) -> String {
        let places = self.places(value, true);
        if is_secret(name, value) || self.foreign_words(value, &places).next().is_some() {
            return self.placeholder(name, value);
        }
        self.replace(name, value, places, literal)
    }

    /// Any other text of the Compose file as a text of the scenario.
    pub fn hide(&mut self, name: &str, text: &str) -> String {
        let mut places = self.places(text, true);
        places.extend(Vec::from_iter(self.foreign_words(text, &places)));
        self.replace(name, text, places, literal)
    }

    /// Like `hide` for each argument, of which one may say that the next is a password.
    pub fn hide_arguments(&mut self, name: &str, arguments: &[String]) -> Vec<String> {
        let previous = |nth: usize| nth.checked_sub(1).map_or("", |it| &*arguments[it]);
        let hide = |(nth, word): (usize, &String)| match is_password_flag(previous(nth), &arguments.join(" ")) {
            true if is_value(word) => self.placeholder(&format!("{name}_PASSWORD"), word),
            _ => self.hide(name, word),
        };
        arguments.iter().enumerate().map(hide).collect()
    }

    /// A text from the command line, whose placeholders stay.
    pub fn hide_given(&mut self, name: &str, text: &str) -> String {
        let places = self.places(text, false);
        self.replace(name, text, places, str::to_owned)
    }

    /// A value that is secret as a whole.
    pub fn placeholder(&mut self, name: &str, value: &str) -> String {
        let wanted = self.known.get(value).map_or(name, String::as_str);
        let wanted = wanted.to_ascii_uppercase().replace(|c: char| !c.is_ascii_alphanumeric(), "_");
        let mut names = (1..).map(|nth| if nth == 1 { wanted.clone() } else { format!("{wanted}_{nth}") });
        let name = names.find(|name| self.values.get(name).is_none_or(|old| old == value)).expect("numbers do not end");
        self.values.insert(name.clone(), value.to_owned());
        self.used.insert(name.clone());
        format!("{{{{secret.{name}}}}}")
    }

    fn places(&self, text: &str, guesses: bool) -> Vec<Range<usize>> {
        let is_apart = |next: Option<char>| !next.is_some_and(is_letter);
        let found = self.known.keys().flat_map(|value| text.match_indices(value).map(|(at, it)| at..at + it.len()));
        // MySQL's programs take a password right after `-p`.
        let begins = |at: usize| is_apart(text[..at].chars().next_back()) || text[..at].ends_with("-p");
        let found = found.filter(|it| begins(it.start) && is_apart(text[it.end..].chars().next()));
        found.chain(if guesses { passwords(text) } else { Vec::new() }).collect()
    }

    /// The words with a part that is neither in the Compose file nor hidden already.
    fn foreign_words(&self, text: &str, hidden: &[Range<usize>]) -> impl Iterator<Item = Range<usize>> {
        let is_foreign = move |part: &Range<usize>| {
            self.public.as_ref().is_some_and(|public| !public.contains(&text[part.clone()]))
                && !hidden.iter().any(|it| it.start < part.end && part.end <= it.end)
        };
        words(text, is_in_word).filter(move |word| {
            words(&text[word.clone()], is_letter)
                .any(|part| is_foreign(&(word.start + part.start..word.start + part.end)))
        })
    }

    fn replace(&mut self, name: &str, text: &str, mut places: Vec<Range<usize>>, keep: fn(&str) -> String) -> String {
        places.sort_by_key(|place| place.start);
        places.dedup_by(|next, place| (next.start < place.end).then(|| place.end = place.end.max(next.end)).is_some());
        let (mut result, mut done) = (String::new(), 0);
        for place in places {
            result += &keep(&text[done..place.start]);
            done = place.end;
            result += &self.placeholder(name, &text[place]);
        }
        result + &keep(&text[done..])
    }

    pub fn is_empty(&self) -> bool {
        self.used.is_empty()
    }

    pub fn note(&self) -> Option<String> {
        (!self.is_empty())
            .then(|| format!("passwords, and values from outside the Compose file, are in {FILE}, which git ignores"))
    }

    pub fn write(&self, folder: &Path) -> Result<(), Error> {
        if self.is_empty() {
            return Ok(());
        }
        let path = folder.join(FILE);
        write_file(&path.with_file_name(".gitignore"), b"*\n")?;
        let mut options = std::fs::File::options();
        #[cfg(unix)]
        std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
        let lines = self.values.iter().map(|(name, value)| format!("{name} = {}\n", toml::Value::from(&**value)));
        let file = options.write(true).create(true).truncate(true).open(&path);
        file.and_then(|mut file| file.write_all(String::from_iter(lines).as_bytes()))
            .map_err(|error| Error::infrastructure(format!("cannot write {}: {error}", path.display())))
    }
}

pub(super) fn is_secret(name: &str, value: &str) -> bool {
    let name = name.to_ascii_uppercase().replace(['-', '.'], "_");
    let is_named = NAME_PARTS.iter().any(|it| name.contains(it)) || NAME_ENDS.iter().any(|it| name.ends_with(it));
    let is_switch = ["", "yes", "no", "true", "false", "0", "1"].iter().any(|it| value.eq_ignore_ascii_case(it));
    is_named && !is_switch && !name.ends_with("FILE")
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
