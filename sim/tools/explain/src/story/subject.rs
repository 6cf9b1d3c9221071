//! The values that a verdict is about, such as the id of a lost order.
//!
//! Anyone may write an oracle, and all it gives is a sentence. So the values are the words of that sentence that have a digit.

use crate::model::{Deed, Run};

/// A shorter value counts only after its name, as in `job 0`.
const UNIQUE_CHARS: usize = 3;
/// A value of this length counts even between other digits, as in a row of SQLite.
const UNMISTAKABLE_CHARS: usize = 7;
const VALUES_MAX: usize = 4;

#[derive(Clone, Debug, Default)]
pub(super) struct Subject(Vec<Value>);

#[derive(Clone, Debug, PartialEq, Eq)]
struct Value {
    text: String,
    /// The word before it.
    name: String,
}

impl Subject {
    pub fn of(run: &Run) -> Subject {
        let named = Subject::named_in(run.verdict.facts.first().map_or("", |fact| fact), &run.nodes);
        if run.verdict.oracle.as_deref() != Some(oracles::assertions().name) {
            return named;
        }
        // An assertion need not name an operation, but it is most likely about the latest one.
        let until = run.verdict.evidence.last().copied().unwrap_or(u64::MAX);
        let effects = run.events.iter().filter(|event| event.number <= until).flat_map(|event| &event.effects);
        let sent = Vec::from_iter(effects.filter_map(|effect| match &effect.deed {
            Deed::Mark { kind, text } if kind == "delivery.sent" => Some(text),
            _ => None,
        }));
        let message = sent.iter().rfind(|text| named.is_in(text)).or(sent.last());
        message.map_or(named, |text| Subject::named_in(text, &[]))
    }

    fn named_in(sentence: &str, nodes: &[String]) -> Subject {
        let words = sentence.split(|c: char| !c.is_alphanumeric() && !"-_.:/".contains(c));
        let words = Vec::from_iter(words.map(|word| word.trim_matches(['.', ':'])).filter(|word| !word.is_empty()));
        let is_value = |name: &str, word: &str| {
            let is_time = word.strip_suffix('s').is_some_and(|number| number.parse::<f64>().is_ok());
            let is_node = nodes.iter().any(|node| word.split('/').next() == Some(node));
            (name == "message" && sentence.contains(&format!("\"{word}"))
                || word.contains(|c: char| c.is_ascii_digit()))
                && !is_time
                && !is_node
        };
        let mut values = Vec::<Value>::new();
        for [name, text] in words.array_windows().filter(|[name, word]| is_value(name, word)) {
            if values.len() < VALUES_MAX && values.iter().all(|known| known.text != *text) {
                values.push(Value { text: (*text).to_owned(), name: name.to_lowercase() });
            }
        }
        Subject(values)
    }

    /// The value, if there is just one that cannot be mistaken for another.
    pub fn name(&self) -> Option<&str> {
        let mut unique = self.0.iter().filter(|value| value.text.len() >= UNIQUE_CHARS);
        unique.next().filter(|_| unique.next().is_none()).map(|value| &*value.text)
    }

    pub fn is_in(&self, text: impl AsRef<[u8]>) -> bool {
        self.positions(text.as_ref()).next().is_some()
    }

    /// The position after each occurrence.
    pub fn positions<'a>(&'a self, bytes: &'a [u8]) -> impl Iterator<Item = usize> + 'a {
        self.0.iter().flat_map(move |value| {
            let text = value.text.as_bytes();
            let starts = (0..bytes.len()).filter(move |at| bytes[*at] == text[0] && bytes[*at..].starts_with(text));
            starts
                .filter(move |at| value.stands_between(&bytes[..*at], &bytes[at + text.len()..]))
                .map(|at| at + text.len())
        })
    }

    /// Shortens a text to `width` characters. Its middle goes if its value would otherwise be cut off.
    pub fn excerpt(&self, text: &str, width: usize) -> String {
        let letters = Vec::from_iter(text.chars());
        if letters.len() <= width {
            return text.to_owned();
        }
        let kept = width.saturating_sub(3);
        let end = self.positions(text.as_bytes()).next().map_or(0, |end| text[..end].chars().count());
        if end <= kept {
            return format!("{text:.kept$}...");
        }
        let (head, end) = (kept / 2, (end + width / 8).min(letters.len()));
        let tail = String::from_iter(&letters[end - (kept - head).saturating_sub(3)..end]);
        format!("{text:.head$}...{tail}{}", if end < letters.len() { "..." } else { "" })
    }
}

impl Value {
    fn stands_between(&self, before: &[u8], after: &[u8]) -> bool {
        let is_in_number = matches!(before, [.., b'0'..=b'9'] | [.., b'0'..=b'9', b'.'])
            || matches!(after, [b'0'..=b'9', ..] | [b'.', b'0'..=b'9', ..]);
        match self.text.len() {
            UNMISTAKABLE_CHARS.. => true,
            UNIQUE_CHARS.. => !is_in_number,
            _ => !is_in_number && self.is_named_by(before),
        }
    }

    /// Recognises `job 0`, `job: 0`, `Job(0)`, `jobs[0]` and `job_id=0`.
    fn is_named_by(&self, before: &[u8]) -> bool {
        let near = String::from_utf8_lossy(&before[before.len().saturating_sub(self.name.len() + 6)..]).to_lowercase();
        let word = near.trim_end_matches([' ', ':', '=', '(', '[', '"']);
        self.name.len() >= UNIQUE_CHARS
            && ["", "s", "_id", "id"].iter().any(|end| word.ends_with(&[&self.name, *end].concat()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_is_found_as_a_whole_and_survives_shortening() {
        let subject = Subject::named_in(r#"job 7 of shop-0 lost "1003" at 2.5s"#, &["shop-0".to_owned()]);
        for text in ["key=1003,", "jobs[7]", "Job(7)", "job_id: 7"] {
            assert!(subject.is_in(text), "{text}");
        }
        for text in ["11003", "0.1003", "term: 7", "job 70", "shop-0 at 2.5s"] {
            assert!(!subject.is_in(text), "{text}");
        }
        let long = format!("{0} 1003 {0}", "é".repeat(90));
        assert!(subject.excerpt(&long, 40).contains(" 1003 "));
        assert!((12..200).all(|width| subject.excerpt(&long, width).chars().count() <= width));
    }
}
