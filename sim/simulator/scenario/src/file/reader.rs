//! Reads one table of a scenario file by its declared keys. Errors go to the sink, and reading continues.

use crate::file::diagnostic::{Diagnostic, Sink, listed, nearest, unknown};
use crate::file::keys::{Form, Key, Vocabulary};
use crate::file::value::{Bad, Value, integer};
use crate::registry::Registry;
use std::ops::{Range, RangeInclusive};
use toml::Spanned;
use toml::de::{DeTable, DeValue};

/// A range of bytes in the file.
pub type Place = Range<usize>;

/// A value with its position in the file.
pub type Placed<'a> = Spanned<DeValue<'a>>;

/// One table of the file.
#[derive(Clone)]
pub struct Section<'a> {
    /// Its name in error messages, such as `limits`; empty for the whole file.
    name: &'static str,
    table: &'a DeTable<'a>,
    /// The position of the table, where missing keys are reported.
    pub place: Place,
    keys: &'static [Key],
    pub sink: &'a Sink,
    pub registry: &'a Registry,
}

impl<'a> Section<'a> {
    /// The top level of the file. Reports unknown keys at once.
    pub fn top(table: &'a DeTable<'a>, keys: &'static [Key], sink: &'a Sink, registry: &'a Registry) -> Self {
        let section = Section { name: "", table, place: 0..0, keys, sink, registry };
        section.check_keys();
        section
    }

    /// A table inside this one. The caller must check for unknown keys.
    pub fn open(&self, name: &'static str, value: &'a Placed<'a>, keys: &'static [Key]) -> Option<Self> {
        let DeValue::Table(table) = value.get_ref() else {
            self.push(format!("`{name}` must be a table"), value.span(), found(value), None);
            return None;
        };
        Some(Section { name, table, place: value.span(), keys, ..*self })
    }

    /// Its keys with their positions and values.
    pub fn entries(&self) -> impl Iterator<Item = (&'a str, Place, &'a Placed<'a>)> + use<'a> {
        self.table.iter().map(|(key, value)| (&**key.get_ref(), key.span(), value))
    }

    /// The position of a key, if it is present.
    pub fn key_place(&self, name: &str) -> Option<Place> {
        self.table.get_key_value(name).map(|(key, _)| key.span())
    }

    /// The value of a declared key.
    pub fn get(&self, name: &str) -> Option<&'a Placed<'a>> {
        assert!(self.keys.iter().any(|key| key.name == name), "the parser asks for a key that is not declared");
        self.table.get(name)
    }

    /// The value of a required key; reports the key if it is missing.
    pub fn required(&self, name: &str) -> Option<&'a Placed<'a>> {
        let value = self.get(name);
        if value.is_none() {
            let place =
                if self.name.is_empty() { "in this file".to_owned() } else { format!("in this `{}`", self.name) };
            let help = format!("write {name} = {}", self.key(name)?.form.expected().1);
            self.push(format!("`{name}` is missing"), self.place.clone(), place, Some(help));
        }
        value
    }

    /// The value of a key, parsed according to its form.
    pub fn read<T: Value>(&self, name: &str) -> Option<T> {
        let key = self.key(name)?;
        let value = self.get(name)?;
        self.taken(key, value, T::read(key, value.get_ref()))
    }

    /// One name with its position.
    pub fn name(&self, name: &str) -> Option<(&'a str, Place)> {
        self.names(name)?.pop()
    }

    /// One name, or a list of names if the key accepts one, each with its position.
    pub fn names(&self, name: &str) -> Option<Vec<(&'a str, Place)>> {
        let key = self.key(name)?;
        let value = self.get(name)?;
        let text = |item: &'a Placed<'a>| Some((item.get_ref().as_str()?, item.span()));
        let names = match (value.get_ref().as_array(), key.form) {
            (Some(list), Form::Names(_) | Form::Facts) => list.iter().map(text).collect(),
            _ => text(value).map(|name| vec![name]),
        };
        self.taken(key, value, names.ok_or(Bad::Type))
    }

    /// The names under a key that this build knows; reports the others.
    pub fn known(&self, name: &str) -> Vec<&'static str> {
        let vocabulary = self.vocabulary(name);
        let all = vocabulary.names(self.registry);
        let known = |(name, place): (&str, Place)| {
            let known = all.iter().copied().find(|known| *known == name);
            if known.is_none() {
                self.unknown(vocabulary, name, place);
            }
            known
        };
        self.names(name).unwrap_or_default().into_iter().filter_map(known).collect()
    }

    /// Reads the number of nodes of a role. If it is out of range, reports it with `remedy`.
    pub fn count(
        &self,
        role: &str,
        value: &Placed<'_>,
        range: RangeInclusive<u64>,
        remedy: Option<String>,
    ) -> Option<usize> {
        let (message, label, help) = match integer(value.get_ref()) {
            Some(Ok(count)) if range.contains(&count) => return Some(count as usize),
            Some(_) => {
                let (least, most) = range.into_inner();
                (format!("`{role}` must lie in {least}..={most}"), "out of range".to_owned(), remedy)
            }
            None => {
                let help = format!("for example {} = {{ {role} = 1 }}", self.name);
                (format!("`{role}` must be a number of nodes"), found(value), Some(help))
            }
        };
        self.push(message, value.span(), label, help);
        None
    }

    /// A table inside this one. Reports its unknown keys.
    pub fn section(&self, name: &'static str) -> Option<Section<'a>> {
        let (Form::Table(keys), value) = (self.key(name)?.form, self.get(name)?) else { return None };
        let section = self.open(name, value, keys)?;
        section.check_keys();
        Some(section)
    }

    /// The tables of an array of tables.
    pub fn sections(&self, name: &'static str, keys: &'static [Key]) -> Vec<Section<'a>> {
        let Some(value) = self.get(name) else { return Vec::new() };
        let Some(list) = value.get_ref().as_array() else {
            let help = format!("write it as [[{name}]], once for each");
            self.push(format!("`{name}` must be an array of tables"), value.span(), found(value), Some(help));
            return Vec::new();
        };
        list.iter().filter_map(|item| self.open(name, item, keys)).collect()
    }

    /// Reports each key that is not declared.
    pub fn check_keys(&self) {
        for (name, place, _) in self.entries().filter(|(name, ..)| self.key(name).is_none()) {
            self.unknown_key(name, place, &[]);
        }
    }

    /// Reports an unknown key of a table that takes the keys in `more` besides the declared ones.
    pub fn unknown_key(&self, name: &str, place: Place, more: &[&str]) {
        let known = || self.keys.iter().map(|key| key.name).chain(more.iter().copied());
        let label = nearest(name, known())
            .map_or("not a key of this table".to_owned(), |near| format!("did you mean `{near}`?"));
        let table = if self.name.is_empty() { "the file".to_owned() } else { format!("`{}`", self.name) };
        let help = format!("{table} takes {}", listed(known()));
        self.push(format!("unknown key `{name}`"), place, label, Some(help));
    }

    /// Reports an error in this table.
    pub fn push(&self, message: String, span: Place, label: impl Into<String>, help: Option<String>) {
        self.sink.push(Diagnostic { message, span, label: label.into(), help });
    }

    fn key(&self, name: &str) -> Option<&'static Key> {
        self.keys.iter().find(|key| key.name == name)
    }

    fn vocabulary(&self, name: &str) -> Vocabulary {
        match self.key(name).map(|key| key.form) {
            Some(Form::Name(vocabulary) | Form::Names(vocabulary)) => vocabulary,
            _ => unreachable!("the parser asks for a name where the table declares none"),
        }
    }

    fn unknown(&self, vocabulary: Vocabulary, name: &str, place: Place) {
        let names = vocabulary.names(self.registry);
        let mut error = unknown(vocabulary.noun(), name, place, &names);
        if names.is_empty() && vocabulary == Vocabulary::Defect {
            error.help = Some("this build contains no planted defects: build it with the feature `planted`".to_owned());
        }
        self.sink.push(error);
    }

    /// The value that was read. If it was rejected, reports why and returns `None`.
    fn taken<T>(&self, key: &Key, value: &Placed<'_>, read: Result<T, Bad>) -> Option<T> {
        let (expected, example) = key.expected();
        let (message, label) = match read {
            Ok(taken) => return Some(taken),
            Err(Bad::Name) => {
                self.unknown(self.vocabulary(key.name), value.get_ref().as_str().unwrap_or_default(), value.span());
                return None;
            }
            Err(Bad::Type) => (format!("`{}` must be {expected}", key.name), found(value)),
            Err(Bad::Content(why)) => (why, "not valid here".to_owned()),
        };
        self.push(message, value.span(), label, Some(format!("for example {} = {example}", key.name)));
        None
    }
}

/// The type of a value in words, for the label of an error.
pub fn found(value: &Placed<'_>) -> String {
    let kind = match value.get_ref() {
        DeValue::String(_) => "text",
        DeValue::Integer(_) => "a whole number",
        DeValue::Float(_) => "a number with a fraction",
        DeValue::Boolean(_) => "true or false",
        DeValue::Datetime(_) => "a date",
        DeValue::Array(_) => "a list",
        DeValue::Table(_) => "a table",
    };
    format!("found {kind}")
}
