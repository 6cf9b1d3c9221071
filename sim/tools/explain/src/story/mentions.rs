//! Lists the values in the messages, facts, states, timers, log entries and output of a run, each with its slot.
//!
//! A slot is a place that recurs, such as the field `job` of one type of message. It tells the id `1` from a count of 1.

use super::episode::Episodes;
use super::state::Change;
use super::watched::{PacketText, Watched};
use crate::model::shortened;
use crate::model::{Deed, Run, leaves};
use contract::Fact;
use contract::report::{ProcessEvent, TcpSegment};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;

/// Only this much of a changed value is read.
const CHANGE_CHARS: usize = 2_000;

/// A place for values.
#[derive(Clone, Debug, Default)]
pub(super) struct Slot {
    /// The kind of the fact, if the slot is one of its fields.
    pub fact: Option<String>,
    /// The word before the value, in lower case.
    pub word: String,
    pub is_in_list: bool,
}

/// A value in a slot, both by their indexes in [`Mentions`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Mention {
    pub slot: usize,
    pub value: usize,
}

/// How an event came by an item.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Source {
    Heard,
    /// The index of the effect.
    Sent(usize),
    Own,
}

/// One message, fact, change, timer, log entry or line of output.
#[derive(Debug)]
pub(super) struct Item {
    pub event: usize,
    /// The first event of the episode.
    pub step: usize,
    pub source: Source,
    pub mentions: Vec<Mention>,
}

/// The items of a run, oldest first.
#[derive(Default)]
pub(super) struct Mentions {
    pub slots: Vec<Slot>,
    pub values: Vec<String>,
    pub items: Vec<Item>,
    slot_indexes: BTreeMap<String, usize>,
    value_indexes: BTreeMap<String, usize>,
}

impl Mentions {
    /// A word is a value if it has a digit, or is one of the `ids`.
    pub fn of(run: &Run, all: &[Watched], ids: &BTreeSet<String>) -> Mentions {
        let episodes = Episodes::new(run, all);
        let mut mentions = Mentions::default();
        for (event, watched) in all.iter().enumerate() {
            let step = episodes.first(event);
            let mut reader = Reader { mentions: &mut mentions, ids, event, step };
            if watched.is_program {
                reader.program(watched);
            } else {
                reader.actor(run, watched);
            }
            for fact in &watched.facts {
                reader.fact(fact);
            }
        }
        mentions
    }

    pub fn index_of(&self, value: &str) -> Option<usize> {
        self.value_indexes.get(value).copied()
    }

    /// Each mention with its item.
    pub fn all(&self) -> impl Iterator<Item = (&Item, Mention)> {
        self.items.iter().flat_map(|item| item.mentions.iter().map(move |mention| (item, *mention)))
    }
}

/// The part of an id such as `shop/order:17` that [`Mentions`] knows it by. A sentence stays as it is.
pub(super) fn last_token(id: &str) -> &str {
    if id.contains(char::is_whitespace) {
        return id;
    }
    let mut last = id.rsplit(|c: char| !c.is_alphanumeric() && !"-_".contains(c)).find(|it| !it.is_empty());
    scan(id, "", &BTreeSet::new(), |_, value| last = Some(value));
    last.unwrap_or(id)
}

/// Adds the items of one event.
struct Reader<'m> {
    mentions: &'m mut Mentions,
    ids: &'m BTreeSet<String>,
    event: usize,
    step: usize,
}

impl Reader<'_> {
    fn actor(&mut self, run: &Run, watched: &Watched) {
        let event = &run.events[self.event];
        let sent = event.effects.iter().enumerate().filter_map(|(nth, effect)| match effect.deed {
            Deed::Send { fate, .. } => Some((Source::Sent(nth), &run.events[fate?])),
            _ => None,
        });
        // This text has the envelope too, whose id connects a reply with its request.
        for (source, arrival) in [(Source::Heard, event)].into_iter().chain(sent) {
            if let Some(message) = &arrival.message {
                self.item(source, run.kinds[message.kind], &arrival.text);
            }
        }
        for timer in watched.timer.iter().chain(&watched.timers_set).filter_map(|timer| timer.name.as_ref()) {
            self.item(Source::Own, "timer", timer);
        }
        for stored in watched.stored.values() {
            for entry in &stored.entries {
                self.item(Source::Own, stored.log, entry);
            }
        }
        for change in &watched.changes {
            self.change(change);
        }
    }

    fn change(&mut self, change: &Change) {
        let field = change.field();
        self.item(Source::Own, &field, &change.path);
        // A counter such as `next_id` has the id on one side only.
        let is_replaced = change.before.is_some() && change.after.is_some();
        let word = if change.path.ends_with(']') { "" } else { field.rsplit('.').next().unwrap_or_default() };
        for (side, text) in [("before", &change.before), ("after", &change.after)] {
            let Some(text) = text else { continue };
            let root = format!("{field} {}", if is_replaced { side } else { "member" });
            self.read(&root, word, &shortened(text, CHANGE_CHARS), None);
        }
    }

    fn program(&mut self, watched: &Watched) {
        if let Some(segment) = &watched.arrived {
            self.packet(Source::Heard, segment, watched.heard.as_ref());
        }
        for (nth, segment) in &watched.segments {
            self.packet(Source::Sent(*nth), segment, watched.said.get(nth));
        }
        for (_, event) in &watched.inner {
            let ProcessEvent::Output(bytes) = event else { continue };
            for line in String::from_utf8_lossy(bytes).lines() {
                self.item(Source::Own, "output", line);
            }
        }
    }

    fn packet(&mut self, source: Source, segment: &TcpSegment, said: Option<&PacketText>) {
        let Some(said) = said.filter(|said| said.is_decoded) else {
            return self.item(source, "packet", &String::from_utf8_lossy(&segment.data));
        };
        let request = if said.is_reply { &said.request } else { &said.text };
        let root = format!("{} {}", request.split(' ').next().unwrap_or_default(), said.is_reply);
        self.item(source, &root, &said.text);
    }

    fn fact(&mut self, fact: &Fact) {
        self.begin(Source::Own);
        for (field, value) in &fact.fields {
            for leaf in leaves(value) {
                self.read(&fact.kind, field, last_token(&leaf), Some(&fact.kind));
            }
        }
    }

    fn item(&mut self, source: Source, root: &str, text: &str) {
        self.begin(source);
        self.read(root, "", text, None);
    }

    fn begin(&mut self, source: Source) {
        self.mentions.items.push(Item { event: self.event, step: self.step, source, mentions: Vec::new() });
    }

    /// Adds the values of a text to the latest item. `root` says what the text is, and `word` precedes it.
    fn read(&mut self, root: &str, word: &str, text: &str, fact: Option<&str>) {
        let Mentions { slots, values, items, slot_indexes, value_indexes } = &mut *self.mentions;
        let Some(item) = items.last_mut() else { return };
        let mut key = String::new();
        scan(text, word, self.ids, |context, value| {
            key.clear();
            _ = write!(key, "{root} {} {} {}", context.owner, context.word, context.nth);
            let slot = intern(slot_indexes, slots, &key, || Slot {
                fact: fact.filter(|_| context.word == word).map(str::to_owned),
                word: context.word.to_lowercase(),
                is_in_list: context.is_in_list,
            });
            item.mentions.push(Mention { slot, value: intern(value_indexes, values, value, || value.to_owned()) });
        });
    }
}

fn intern<T>(indexes: &mut BTreeMap<String, usize>, all: &mut Vec<T>, key: &str, new: impl FnOnce() -> T) -> usize {
    if let Some(index) = indexes.get(key) {
        return *index;
    }
    indexes.insert(key.to_owned(), all.len());
    all.push(new());
    all.len() - 1
}

/// Where in a text a value stands.
#[derive(Clone, Copy, Default)]
struct Context<'t> {
    /// The name of the struct around it.
    owner: &'t str,
    word: &'t str,
    /// The number of values since that word, or since the item of a collection began.
    nth: usize,
    is_in_list: bool,
    is_in_tuple: bool,
}

/// Visits the values of any text, whether it is `Debug` text, JSON, SQL or prose.
fn scan<'t>(text: &'t str, word: &'t str, ids: &BTreeSet<String>, mut visit: impl FnMut(&Context<'t>, &'t str)) {
    let (mut context, mut outer) = (Context { word, ..Context::default() }, Vec::new());
    let (mut rest, mut follows_word) = (text, false);
    while let Some(next) = rest.chars().next() {
        let (token, after) = rest.split_at(token_len(rest).max(next.len_utf8()));
        let is_token = next.is_alphanumeric();
        if is_token && (token.contains(|c: char| c.is_ascii_digit()) || ids.contains(token)) {
            visit(&context, token);
            context.nth += 1;
        } else if is_token && token != "Some" {
            (context.word, context.nth) = (token, 0);
        } else if matches!(next, '(' | '[' | '{') {
            outer.push(context);
            context.owner = if next == '{' { context.word } else { context.owner };
            // `jobs[1]` is an entry of a map.
            context.is_in_list |= next == '[' && !follows_word;
            context.is_in_tuple = next == '(';
        } else if matches!(next, ')' | ']' | '}') {
            context = outer.pop().map_or(context, |outer| Context { nth: outer.nth + 1, ..outer });
        } else if next == ',' && !context.is_in_tuple {
            context.nth = 0;
        }
        (rest, follows_word) = (after, is_token);
    }
}

/// A token may be a decimal number, or have dashes as a UUID does.
fn token_len(text: &str) -> usize {
    let continues = |(at, c): &(usize, char)| match c {
        '-' | '_' => *at > 0,
        '.' => text[..*at].ends_with(char::is_numeric) && text[at + 1..].starts_with(char::is_numeric),
        _ => c.is_alphanumeric(),
    };
    text.char_indices().find(|it| !continues(it)).map_or(text.len(), |(at, _)| at)
}

/// Any text can be scanned, and its values lie within it.
pub fn fuzz_mentions(bytes: &[u8]) {
    let text = String::from_utf8_lossy(bytes);
    let mut total = 0;
    scan(&text, "", &BTreeSet::new(), |_, value| total += value.len());
    assert!(total <= text.len());
}

#[cfg(test)]
mod tests {
    use super::*;

    fn slots(text: &str) -> String {
        let mut found = Vec::new();
        scan(text, "", &["eve".to_owned()].into(), |it, value| {
            found.push(format!("{}.{}.{}{}={value}", it.owner, it.word, it.nth, if it.is_in_list { "*" } else { "" }));
        });
        found.join(" ")
    }

    #[test]
    fn equal_values_are_told_apart_by_their_slots() {
        assert_eq!(slots("Ask { id: 1, of: Run { id: Some(1) }, try: 1 }"), "Ask.id.0=1 Run.id.0=1 Ask.try.0=1");
        assert_eq!(slots("Pair(1, 1) ids: [1, 2] jobs[1]"), ".Pair.0=1 .Pair.1=1 .ids.0*=1 .ids.0*=2 .jobs.0=1");
        assert_eq!(slots("user eve took 0.1s for 9f-3c."), ".user.0=eve .took.0=0.1s .for.0=9f-3c");
    }

    #[test]
    fn an_id_with_punctuation_is_known_by_one_token() {
        assert_eq!(["shop/order:17", "17/a", "user:eve", "a b"].map(last_token), ["17", "17", "eve", "a b"]);
    }

    #[test]
    fn no_text_makes_it_panic() {
        let pieces = ["(", ")", "[", "]", "{", "}", "é", "٣", "1", ".", "-", ", ", "a", "Some", "\u{e000}"];
        for seed in 0..20_000_u32 {
            let picks = xxhash_rust::xxh3::xxh3_128(&seed.to_le_bytes()).to_le_bytes();
            fuzz_mentions(picks.map(|pick| pieces[usize::from(pick) % pieces.len()]).concat().as_bytes());
        }
    }
}
