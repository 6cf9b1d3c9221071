//! Keeps a scenario's secrets out of verdicts, stories and logs, which users upload and publish.

use contract::Observed;
use serde_json::Value;
use std::borrow::Cow;
use std::fmt;

pub(crate) const HIDDEN: &str = "***";
/// A shorter value, such as a port or `true`, would match in too many other places.
const VALUE_BYTES_MIN: usize = 6;

/// Replaces secrets in texts. It finds only whole ones, so apply it before a text is cut or becomes a signature.
#[derive(Clone, Default)]
pub struct Mask {
    /// The longest comes first, because it may contain another.
    pub(crate) forms: Vec<String>,
}

impl fmt::Debug for Mask {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Mask").finish_non_exhaustive()
    }
}

impl Mask {
    /// A value that the scenario spells out anyway, such as the name of a role, is no secret.
    pub(crate) fn of<'a>(values: impl Iterator<Item = &'a String>, is_public: impl Fn(&str) -> bool) -> Mask {
        let lines = values.flat_map(|value| value.lines()).map(str::trim);
        let secrets = lines.filter(|line| line.len() >= VALUE_BYTES_MIN && !is_public(line));
        let escaped = |it: &str| {
            let quoted = format!("{it:?}").trim_prefix('"').trim_suffix('"').to_owned();
            [it.to_owned(), quoted, it.escape_debug().to_string(), it.as_bytes().escape_ascii().to_string()]
        };
        let mut forms = Vec::from_iter(secrets.flat_map(escaped));
        forms.dedup();
        forms.sort_by_key(|form| std::cmp::Reverse(form.len()));
        Mask { forms }
    }

    /// The text without the secrets.
    #[must_use]
    pub fn applied_to(&self, mut text: String) -> String {
        for form in &self.forms {
            if text.contains(form) {
                text = text.replace(form, HIDDEN);
            }
        }
        text
    }

    /// Like [`Mask::applied_to`], for bytes that need not be text.
    pub fn applied_to_bytes<'a>(&self, bytes: &'a [u8]) -> Cow<'a, [u8]> {
        self.forms.iter().fold(Cow::Borrowed(bytes), |bytes, form| {
            let (mut hidden, mut rest) = (Vec::new(), &*bytes);
            while let Some(at) = rest.windows(form.len()).position(|window| window == form.as_bytes()) {
                hidden.extend([&rest[..at], HIDDEN.as_bytes()].concat());
                rest = &rest[at + form.len()..];
            }
            if hidden.is_empty() { bytes } else { Cow::Owned([&hidden, rest].concat()) }
        })
    }

    /// The fact without the secrets in those of its fields that are texts.
    pub(crate) fn applied_to_fact<'a>(&self, seen: &'a Observed) -> Cow<'a, Observed> {
        if self.forms.is_empty() {
            return Cow::Borrowed(seen);
        }
        let mut seen = seen.clone();
        for (_, value) in &mut seen.mark.fields {
            if let contract::Value::Text(text) = value {
                self.apply([text]);
            }
        }
        Cow::Owned(seen)
    }

    /// Applies it to each of the texts.
    pub fn apply<'a>(&self, texts: impl IntoIterator<Item = &'a mut String>) {
        for text in texts {
            *text = self.applied_to(std::mem::take(text));
        }
    }

    /// Applies it to each string in a JSON value.
    pub fn apply_in(&self, value: &mut Value) {
        match value {
            _ if self.forms.is_empty() => {}
            Value::String(text) => self.apply([text]),
            Value::Array(items) => items.iter_mut().for_each(|item| self.apply_in(item)),
            Value::Object(members) => members.values_mut().for_each(|member| self.apply_in(member)),
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn whole_secrets_are_hidden_even_if_escaped() {
        let values = ["correct-horse", "pä\"ss\\word", "it's \"mine\"", "line one\nline two", "8000", "worker"]
            .map(String::from);
        let mask = Mask::of(values.iter(), |value| value == "worker");
        for (text, expected) in [
            ("AUTH correct-horse on worker:8000", "AUTH *** on worker:8000"),
            (r#"pä"ss\word, "pä\"ss\\word", "p\xc3\xa4\"ss\\word""#, r#"***, "***", "***""#),
            ("web-0 | line two", "web-0 | ***"),
            (r#"Login("it's \"mine\"")"#, r#"Login("***")"#),
            ("not correct... but close", "not correct... but close"),
        ] {
            assert_eq!(mask.applied_to(text.to_owned()), expected);
        }
    }
}
