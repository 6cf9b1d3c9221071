//! Reads the tables of a cluster file, with errors that show the line and the remedy.

use super::cluster::FileError;
use host::Address;
use std::ops::Range;
use std::path::Path;
use toml::Spanned;
use toml::de::{DeTable, DeValue};

/// The text of a file, to show where an error is.
pub(super) struct Text<'a> {
    pub(super) path: &'a Path,
    pub(super) source: &'a str,
}

impl Text<'_> {
    pub(super) fn error(&self, at: &Range<usize>, message: String, help: &str) -> FileError {
        let before = self.source.get(..at.start).unwrap_or(self.source);
        let number = before.matches('\n').count();
        let line = self.source.lines().nth(number).unwrap_or_default().trim_end().to_owned();
        FileError { path: self.path.to_owned(), line: Some((number + 1, line)), message, help: help.to_owned() }
    }
}

/// A table in the file.
pub(super) struct Section<'a> {
    pub(super) text: &'a Text<'a>,
    pub(super) name: &'a str,
    pub(super) table: &'a DeTable<'a>,
}

impl<'a> Section<'a> {
    /// Refuses keys that are not known.
    pub(super) fn only(&self, known: &[impl AsRef<str>]) -> Result<(), FileError> {
        let known = || known.iter().map(AsRef::as_ref);
        let unknown = self.table.keys().find(|key| known().all(|known| known != key.get_ref().as_ref() as &str));
        let Some(key) = unknown else { return Ok(()) };
        let name: &str = key.get_ref();
        let message = format!("unknown key `{name}` in {}", self.name);
        Err(self.text.error(&key.span(), message, &suggestion(name, known())))
    }

    /// Where a key is, or the start of the file.
    pub(super) fn place(&self, name: &str) -> Range<usize> {
        self.table.get_key_value(name).map_or(0..0, |(key, _)| key.span())
    }

    pub(super) fn section(&self, key: &str, name: &'a str) -> Result<Option<Section<'a>>, FileError> {
        let Some(value) = self.table.get(key) else { return Ok(None) };
        let DeValue::Table(table) = value.get_ref() else {
            return Err(self.text.error(&value.span(), format!("`{key}` must be a table"), &format!("write [{key}]")));
        };
        Ok(Some(Section { text: self.text, name, table }))
    }

    pub(super) fn string(&self, key: &str) -> Result<Option<&'a str>, FileError> {
        let Some(value) = self.table.get(key) else { return Ok(None) };
        let text = value.get_ref().as_str().filter(|text| !text.is_empty());
        let wrong = || {
            self.text.error(
                &value.span(),
                format!("`{key}` must be a non-empty string"),
                &format!("write {key} = \"...\""),
            )
        };
        text.map(Some).ok_or_else(wrong)
    }

    pub(super) fn flag(&self, key: &str) -> Result<bool, FileError> {
        let Some(value) = self.table.get(key) else { return Ok(false) };
        let wrong = || self.text.error(&value.span(), format!("`{key}` must be a Boolean"), "write true or false");
        value.get_ref().as_bool().ok_or_else(wrong)
    }

    pub(super) fn address(&self, value: &Spanned<DeValue<'_>>) -> Result<Address, FileError> {
        let address = value.get_ref().as_str().and_then(|text| text.parse::<Address>().ok());
        address.filter(|address| address.port() != 0).ok_or_else(|| {
            let help = "write host and port, for example \"localhost:7100\", \"127.0.0.1:7100\" or \"[::1]:7100\"";
            self.text.error(&value.span(), "this is not an address".to_owned(), help)
        })
    }
}

/// The known name that was probably meant, or all of them.
pub(super) fn suggestion<'a>(wrong: &str, known: impl Iterator<Item = &'a str> + Clone) -> String {
    let near = known.clone().map(|name| (strsim::damerau_levenshtein(wrong, name), name)).min();
    match near {
        Some((distance, name)) if distance <= (name.len() / 3).max(1) => format!("did you mean `{name}`?"),
        _ => listed(known),
    }
}

pub(super) fn listed<'a>(known: impl Iterator<Item = &'a str>) -> String {
    let names: Vec<&str> = known.collect();
    format!("known: {}", if names.is_empty() { "none".to_owned() } else { names.join(", ") })
}
