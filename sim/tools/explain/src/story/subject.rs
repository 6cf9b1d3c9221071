//! The values that a verdict is about, such as the id of a lost order, and how to find them in a text.
//!
//! An oracle names them as a value. A user's oracle need not: then they are the words of its sentence that have a digit.

use crate::model::{Deed, Run, field_values, leaves};
use contract::Fact;
use kernel::{What, World};
use scenario::engine::Engine;

/// A shorter value counts only after its name, as in `job 0`.
const UNIQUE_CHARS: usize = 3;
/// A value of this length counts even between other digits, as in a row of SQLite.
const UNMISTAKABLE_CHARS: usize = 7;
const VALUES_MAX: usize = 4;
const ALIASES_MAX: usize = 4;
const SENT: &str = "delivery.sent";

#[derive(Clone, Debug, Default)]
pub(super) struct Subject {
    /// The most important one first.
    values: Vec<Value>,
    /// Other names of the first value.
    aliases: Vec<Value>,
    is_guessed: bool,
    /// For an assertion, the event that began the operation which it is about.
    operation: Option<usize>,
    /// Why that operation was chosen, if the assertion does not name it.
    reason: Option<&'static str>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Value {
    text: String,
    /// The words that may stand before it. The first is the oracle's.
    names: Vec<String>,
}

impl Subject {
    /// `end` is the run when it is over.
    pub fn of(run: &Run, end: &Engine) -> Subject {
        let named = match end.judge.violation() {
            Some(violation) => violation.subject.as_deref().cloned(),
            None if run.verdict.oracle().is_some() => end.judge.panel.awaited(),
            None => None,
        };
        if let Some((field, value)) = named {
            let named = Subject::named(field, &value);
            let (operation, reason) = named.asserted_operation(run, end.world()).unzip();
            return Subject { operation, reason: reason.flatten(), ..named };
        }
        let is_general = |name: &str| oracles::all().iter().chain(oracles::optional()).any(|kind| kind.name == name);
        match run.verdict.findings().iter().find(|it| it.kind.effect() != scenario::Effect::Warns) {
            Some(finding) if !run.verdict.oracle().is_some_and(is_general) => {
                Subject::guessed(&finding.message, &run.nodes)
            }
            _ => Subject::default(),
        }
    }

    fn named(field: &str, value: &contract::Value) -> Subject {
        let values = leaves(value).into_iter().take(VALUES_MAX).map(|text| Value::new(field, &text));
        Subject { values: values.collect(), ..Subject::default() }
    }

    fn guessed(sentence: &str, nodes: &[String]) -> Subject {
        let words = sentence.split(|c: char| !c.is_alphanumeric() && !"-_.:/".contains(c));
        let words = Vec::from_iter(words.map(|word| word.trim_matches(['.', ':'])).filter(|word| !word.is_empty()));
        let is_value = |word: &str| {
            let is_time = word.strip_suffix('s').is_some_and(|number| number.parse::<f64>().is_ok());
            let is_node = nodes.iter().any(|node| word.split('/').next() == Some(node));
            word.contains(|c: char| c.is_ascii_digit()) && !is_time && !is_node
        };
        let mut values = Vec::<Value>::new();
        for [name, text] in words.array_windows().filter(|[_, word]| is_value(word)) {
            if values.len() < VALUES_MAX && values.iter().all(|known| known.text != *text) {
                values.push(Value::new(name, text));
            }
        }
        Subject { values, is_guessed: true, ..Subject::default() }
    }

    /// An assertion need not name an operation. Then the best guess is one that a fault has met.
    fn asserted_operation(&self, run: &Run, world: &World) -> Option<(usize, Option<&'static str>)> {
        run.verdict.oracle().filter(|oracle| *oracle == oracles::assertions().name)?;
        let last_sender = |until: u64, is_wanted: &dyn Fn(&str) -> bool| {
            let sends = |deed: &Deed| matches!(deed, Deed::Fact { kind, fields, .. } if kind == SENT && field_values(fields).any(|it| is_wanted(&it)));
            run.events.iter().rposition(|it| it.number <= until && it.effects.iter().any(|effect| sends(&effect.deed)))
        };
        let until = run.verdict.evidence().last().copied().unwrap_or(u64::MAX);
        if let Some(named) = last_sender(until, &|value| self.is_in(value)) {
            return Some((named, None));
        }
        let held =
            world.decisions().iter().rev().find_map(|decision| world.held_step(decision)).map(|id| id.to_string());
        let crash = run.events.iter().rfind(|it| it.what == What::Crash && it.number <= until);
        let guesses = [
            (held.and_then(|id| last_sender(until, &|value| value.contains(&id))), "a fault has cut it off"),
            (crash.and_then(|crash| last_sender(crash.number, &|_| true)), "it was the last before a crash"),
            (last_sender(until, &|_| true), "it was the last"),
        ];
        guesses.into_iter().find_map(|(event, reason)| Some((event?, Some(reason))))
    }

    /// Takes the id of an assertion's operation from the facts of the event that began it.
    pub fn see(&mut self, event: usize, facts: &[Fact]) {
        if self.operation != Some(event) {
            return;
        }
        let sent = Vec::from_iter(facts.iter().filter(|it| it.kind == SENT).filter_map(|it| it.get("message")));
        let named = sent.iter().rfind(|message| leaves(message).iter().any(|text| self.is_in(text)));
        if let Some(message) = named.or(sent.last()) {
            *self = Subject { reason: self.reason, ..Subject::named("message", message) };
        }
    }

    /// Says that the failure names no step, and why this one is followed.
    pub fn caveat(&self) -> Option<String> {
        let (title, reason) = (self.title()?, self.reason?);
        Some(format!("The failure names no step, so its subject is a guess: {title}, because {reason}."))
    }

    /// Whether it comes from a sentence.
    pub fn is_guessed(&self) -> bool {
        self.is_guessed
    }

    /// The oracle's name for the first value, and that value.
    pub fn first(&self) -> Option<(&str, &str)> {
        self.values.first().map(|value| (&*value.names[0], &*value.text))
    }

    /// Adds the words that stand before the first value, and the values that stand for it.
    pub fn learn<'t>(&mut self, names: impl Iterator<Item = &'t str>, aliases: impl Iterator<Item = &'t str>) {
        let Some(first) = self.values.first_mut() else { return };
        for name in names {
            if !first.names.iter().any(|known| known == name) {
                first.names.push(name.to_owned());
            }
        }
        self.aliases.extend(aliases.take(ALIASES_MAX).map(|alias| Value::new("", alias)));
    }

    /// The value, if there is just one that cannot be mistaken for another.
    pub fn name(&self) -> Option<&str> {
        let mut unique = self.values.iter().filter(|value| value.text.len() >= UNIQUE_CHARS);
        unique.next().filter(|_| unique.next().is_none()).map(|value| &*value.text)
    }

    /// What a sentence calls the subject: `7001002`, or `job 1`.
    pub fn title(&self) -> Option<String> {
        let (field, value) = self.first()?;
        Some(if value.len() >= UNIQUE_CHARS { value.to_owned() } else { format!("{field} {value}") })
    }

    pub fn aliases(&self) -> impl Iterator<Item = &str> {
        self.aliases.iter().map(|alias| &*alias.text)
    }

    pub fn is_in(&self, text: impl AsRef<[u8]>) -> bool {
        self.positions(text.as_ref()).next().is_some()
    }

    /// Whether it is in the value of a field or collection with this name.
    pub fn is_in_field(&self, name: &str, value: &str) -> bool {
        self.is_in(format!("{name} {value}"))
    }

    /// The position after each occurrence.
    pub fn positions<'a>(&'a self, bytes: &'a [u8]) -> impl Iterator<Item = usize> + 'a {
        self.values.iter().chain(&self.aliases).flat_map(move |value| {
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
    fn new(name: &str, text: &str) -> Value {
        Value { text: text.to_owned(), names: vec![name.to_lowercase()] }
    }

    fn stands_between(&self, before: &[u8], after: &[u8]) -> bool {
        let is_in_number = matches!(before, [.., b'0'..=b'9'] | [.., b'0'..=b'9', b'.'])
            || matches!(after, [b'0'..=b'9', ..] | [b'.', b'0'..=b'9', ..]);
        match self.text.len() {
            UNMISTAKABLE_CHARS.. => true,
            UNIQUE_CHARS.. => !is_in_number,
            _ => !is_in_number && self.names.iter().any(|name| ends_with_name(before, name)),
        }
    }
}

/// Recognises `job 0`, `job: 0`, `Job(0)`, `jobs[0]`, `/jobs/0` and `job_id=0`.
fn ends_with_name(before: &[u8], name: &str) -> bool {
    let near = String::from_utf8_lossy(&before[before.len().saturating_sub(name.len() + 12)..]).to_lowercase();
    let near = near.trim_end_matches([' ', ':', '=', '(', '[', '"', '/']);
    let is_whole = |start: &str| name.len() >= UNIQUE_CHARS || !start.ends_with(char::is_alphabetic);
    let starts = ["", "s", "_id", "id"].map(|end| near.strip_suffix(end).and_then(|word| word.strip_suffix(name)));
    !name.is_empty() && starts.into_iter().flatten().any(is_whole)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_is_found_as_a_whole_and_survives_shortening() {
        let subject = Subject::guessed(r#"job 7 of shop-0 lost "1003" at 2.5s"#, &["shop-0".to_owned()]);
        for text in ["key=1003,", "jobs[7]", "Job(7)", "job_id: 7"] {
            assert!(subject.is_in(text), "{text}");
        }
        for text in ["11003", "0.1003", "term: 7", "job 70", "shop-0 at 2.5s"] {
            assert!(!subject.is_in(text), "{text}");
        }
        assert!(subject.is_in_field("queue.jobs", "7") && !subject.is_in_field("terms", "7"));
        let long = format!("{0} 1003 {0}", "é".repeat(90));
        assert!(subject.excerpt(&long, 40).contains(" 1003 "));
        assert!((12..200).all(|width| subject.excerpt(&long, width).chars().count() <= width));
    }
}
