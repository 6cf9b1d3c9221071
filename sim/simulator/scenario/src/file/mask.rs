//! Keeps a scenario's secrets out of verdicts, stories and logs, which users upload and publish.

use serde_json::Value;
use std::borrow::Cow;

pub(crate) const HIDDEN: &str = "***";
/// Reports put this where they have cut a text.
const CUT: &str = "...";
/// A shorter value, such as a port or `true`, would match in too many other places.
const VALUE_BYTES_MIN: usize = 6;
/// So much of a value must stand beside a cut to be taken for its beginning or its end.
const PART_BYTES_MIN: usize = 4;

/// Replaces secrets in texts.
#[derive(Clone, Default)]
pub struct Mask {
    /// The longest comes first, because it may contain another.
    pub(crate) forms: Vec<String>,
}

impl Mask {
    /// A value that the scenario spells out anyway, such as the name of a role, is no secret.
    pub(super) fn of<'a>(values: impl Iterator<Item = &'a String>, is_public: impl Fn(&str) -> bool) -> Mask {
        let lines = values.flat_map(|value| value.lines()).map(str::trim);
        let secrets = lines.filter(|line| line.len() >= VALUE_BYTES_MIN && !is_public(line));
        let escaped =
            |it: &str| [it.to_owned(), it.as_bytes().escape_ascii().to_string(), it.escape_debug().to_string()];
        let mut forms = Vec::from_iter(secrets.flat_map(escaped));
        forms.dedup();
        forms.sort_by_key(|form| std::cmp::Reverse(form.len()));
        Mask { forms }
    }

    /// The text without the secrets, or the parts of them that a cut has left.
    #[must_use]
    pub fn applied_to(&self, mut text: String) -> String {
        for form in &self.forms {
            if text.contains(form) {
                text = text.replace(form, HIDDEN);
            }
        }
        if self.forms.is_empty() || !text.contains(CUT) {
            return text;
        }
        let mut pieces = Vec::from_iter(text.split(CUT).map(str::to_owned));
        for cut in 1..pieces.len() {
            let end = pieces[cut - 1].trim_end_matches('"').len();
            let before = &pieces[cut - 1][..end];
            if let Some(len) =
                self.longest_part(end, |form, len| form.get(..len).is_some_and(|it| before.ends_with(it)))
            {
                pieces[cut - 1].replace_range(end - len..end, HIDDEN);
            }
            let after = &pieces[cut];
            let is_end = |form: &str, len| form.get(form.len() - len..).is_some_and(|it| after.starts_with(it));
            if let Some(len) = self.longest_part(after.len(), is_end) {
                pieces[cut].replace_range(..len, HIDDEN);
            }
        }
        pieces.join(CUT)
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

    /// For a summary of `source`, which leaves out numbers and brackets, and so may keep only the beginning of a secret.
    pub(crate) fn apply_to_summary(&self, summary: &mut String, source: &[String]) {
        for form in self.forms.iter().filter(|form| source.iter().any(|line| line.contains(*form))) {
            let mut beginnings =
                (PART_BYTES_MIN..=form.len().min(summary.len())).rev().filter_map(|len| form.get(..len));
            if let Some(beginning) = beginnings.find(|it| summary.contains(it)) {
                *summary = summary.replace(beginning, HIDDEN);
            }
        }
        self.apply([summary]);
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

    fn longest_part(&self, len_max: usize, is_there: impl Fn(&str, usize) -> bool) -> Option<usize> {
        let longest = |form: &String| (PART_BYTES_MIN..=form.len().min(len_max)).rfind(|len| is_there(form, *len));
        self.forms.iter().filter_map(longest).max()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secrets_are_hidden_whole_escaped_and_cut() {
        let values = ["correct-horse", "pä\"ss\\word", "line one\nline two", "8000", "worker"].map(String::from);
        let mask = Mask::of(values.iter(), |value| value == "worker");
        for (text, expected) in [
            ("AUTH correct-horse on worker:8000", "AUTH *** on worker:8000"),
            (r#"pä"ss\word, "pä\"ss\\word", "p\xc3\xa4\"ss\\word""#, r#"***, "***", "***""#),
            ("web-0 | line two", "web-0 | ***"),
            (r#""AUTH correct-ho"... (200 bytes)"#, r#""AUTH ***"... (200 bytes)"#),
            ("...ct-horse and corre...", "...*** and ***..."),
            ("a correct horse, ... a cor...", "a correct horse, ... a cor..."),
        ] {
            assert_eq!(mask.applied_to(text.to_owned()), expected);
        }
    }
}
