//! Finds the events that are about the subject, under whatever name, and those that are about others of its kind.
//!
//! The run itself shows which slots hold ids. The oracle names one: a field of its facts. Another slot holds ids too if it
//! agrees with the known ones wherever both occur in a step. So `attempt: 1` is not taken for job 1, because it also
//! occurs with job 2.
//!
//! An alias is a value that travels with one id in one message, and that nobody had before: the UUID of a task, or the
//! number of a ticket.

use super::mentions::{Item, Mention, Mentions, Source, last_token};
use super::subject::Subject;
use super::watched::{About, Watched};
use crate::model::{Run, leaves};
use kernel::What;
use std::collections::{BTreeMap, BTreeSet};

/// An id of this length counts in any slot.
const UNIQUE_CHARS: usize = 4;
/// A slot may disagree once for this many agreements, because the bug may be just that.
const AGREEMENTS_PER_CLASH: usize = 3;
/// An id is followed through at most this many slots in a row.
const ROUNDS_MAX: usize = 8;
/// The most slots with short aliases of the subject.
const ALIAS_SLOTS_MAX: usize = 8;

/// Sets [`Watched::about`], and adds the other names to the subject. Returns the packets that have it.
/// `is_judged` says whether the failing oracle reads a kind of fact.
pub(super) fn follow(
    all: &mut [Watched],
    run: &Run,
    subject: &mut Subject,
    is_judged: &dyn Fn(&str) -> bool,
) -> Vec<(usize, Source)> {
    let Some((field, value)) = subject.first() else { return Vec::new() };
    let value = last_token(value);
    let facts = all.iter().flat_map(|watched| &watched.facts).filter(|fact| is_judged(&fact.kind));
    let siblings = facts.filter_map(|fact| fact.get(field)).flat_map(leaves).chain([value.to_owned()]);
    let texts = BTreeSet::from_iter(siblings.map(|text| last_token(&text).to_owned()));
    let mentions = Mentions::of(run, all, &texts);
    let own = BTreeSet::from_iter(mentions.index_of(value));
    let unique = texts.iter().filter(|text| text.len() >= UNIQUE_CHARS).filter_map(|text| mentions.index_of(text));
    let slots = first_slots(&mentions, run, subject, &own, is_judged);
    let mut ids = Space { slots, unique: unique.collect() };
    if subject.is_guessed() || texts.iter().any(|text| text.len() < UNIQUE_CHARS) {
        ids = ids.spread(&mentions);
    }
    let (tokens, aliases) = aliases(&mentions, &ids, &own);

    let steps = ids.by_step(&mentions);
    let mut packets = Vec::new();
    for item in &mentions.items {
        let mut found = ids.in_item(item);
        found.extend(item.mentions.iter().filter_map(|it| tokens.get(&it.value)));
        // A short alias is weaker than an id. In a program it could be any count or length.
        if !steps.contains_key(&item.step) && !all[item.event].is_program {
            found.extend(item.mentions.iter().filter_map(|it| aliases.get(it)).flatten());
        }
        let about = match found.is_disjoint(&own) {
            false => About::Subject,
            true if found.is_empty() => About::Nothing,
            true => About::Another,
        };
        all[item.event].about = all[item.event].about.max(about);
        let places = item.mentions.iter().filter(|it| own.contains(&it.value) && ids.has(**it));
        all[item.event].subject_slots.extend(places.map(|it| it.slot));
        packets.extend((about == About::Subject).then_some((item.event, item.source)));
    }
    inherit(all, run);

    let apart = mentions.items.iter().filter(|item| ids.in_item(item).is_empty()).flat_map(|item| &item.mentions);
    let used =
        BTreeSet::from_iter(apart.map(|it| it.value).filter(|it| tokens.get(it).is_some_and(|id| own.contains(id))));
    subject.learn(
        ids.slots.iter().map(|slot| &*mentions.slots[*slot].word),
        used.into_iter().map(|token| &*mentions.values[token]),
    );
    packets
}

/// The slots that are known to hold ids: the named field of the judged facts, or else whatever has that name.
fn first_slots(
    mentions: &Mentions,
    run: &Run,
    subject: &Subject,
    own: &BTreeSet<usize>,
    is_judged: &dyn Fn(&str) -> bool,
) -> BTreeSet<usize> {
    let is_field = |slot: &usize| mentions.slots[*slot].fact.as_deref().is_some_and(is_judged);
    let named = |word: &str| {
        let slots = (0..mentions.slots.len()).filter(|slot| mentions.slots[*slot].word == word);
        let (fields, others): (BTreeSet<usize>, _) = slots.partition(is_field);
        if fields.is_empty() { others } else { fields }
    };
    let slots = named(&subject.first().map_or_default(|(field, _)| field.to_lowercase()));
    if !slots.is_empty() || !subject.is_guessed() {
        return slots;
    }
    // A sentence may say `request 3` for the field `id`.
    let last = run.verdict.evidence().last().and_then(|number| run.index(*number));
    let fields = mentions.all().filter(|(_, it)| own.contains(&it.value) && is_field(&it.slot));
    let best = fields.min_by_key(|(item, _)| Some(item.event) != last);
    best.map_or_default(|(_, it)| named(&mentions.slots[it.slot].word))
}

/// An actor's message without any id, such as a bare reply, is about what its sender was doing.
fn inherit(all: &mut [Watched], run: &Run) {
    for (index, event) in run.events.iter().enumerate().rev() {
        let is_open = event.what == What::Deliver && !all[index].is_program && all[index].about == About::Nothing;
        if let Some(cause) = event.cause.filter(|cause| is_open && run.events[*cause].what != What::Boot) {
            all[index].about = all[cause].about;
        }
    }
}

/// The ids of one kind.
struct Space {
    /// Each value in one of these is an id.
    slots: BTreeSet<usize>,
    /// These values are ids in any slot.
    unique: BTreeSet<usize>,
}

/// What speaks for and against a slot. Each vote is a value and an id of its step, so that retries count once.
#[derive(Default)]
struct Votes {
    agreements: BTreeSet<(usize, usize)>,
    clashes: BTreeSet<(usize, usize)>,
    /// Whether the slot had a value that was no id at that time.
    has_stranger: bool,
}

impl Space {
    fn has(&self, mention: Mention) -> bool {
        self.slots.contains(&mention.slot) || self.unique.contains(&mention.value)
    }

    fn in_item(&self, item: &Item) -> BTreeSet<usize> {
        item.mentions.iter().filter(|it| self.has(**it)).map(|it| it.value).collect()
    }

    fn by_step(&self, mentions: &Mentions) -> BTreeMap<usize, BTreeSet<usize>> {
        let mut steps = BTreeMap::<_, BTreeSet<_>>::new();
        for (item, mention) in mentions.all().filter(|(_, it)| self.has(*it)) {
            steps.entry(item.step).or_default().insert(mention.value);
        }
        steps
    }

    /// The first step with each id.
    fn births(&self, mentions: &Mentions) -> BTreeMap<usize, usize> {
        let mut births = BTreeMap::new();
        for (item, mention) in mentions.all().filter(|(_, it)| self.has(*it)) {
            births.entry(mention.value).or_insert(item.step);
        }
        births
    }

    /// Adds the slots that agree with the known ones.
    fn spread(mut self, mentions: &Mentions) -> Space {
        for _ in 0..ROUNDS_MAX {
            let word = |slot: &usize| &*mentions.slots[*slot].word;
            // Every envelope has an `id` of its own.
            let words = BTreeSet::from_iter(self.slots.iter().map(word).filter(|word| !matches!(*word, "" | "id")));
            let is_accepted = |(slot, votes): &(usize, Votes)| {
                let is_named = words.contains(word(slot));
                // One agreement may be chance, as between job 1 and term 1.
                let is_likely = match BTreeSet::from_iter(votes.agreements.iter().map(|(value, _)| value)).len() {
                    0 => false,
                    1 => is_named || !votes.has_stranger,
                    _ => true,
                };
                is_named && !votes.has_stranger
                    || is_likely && votes.agreements.len() >= AGREEMENTS_PER_CLASH * votes.clashes.len()
            };
            let new = Vec::from_iter(self.votes(mentions).into_iter().filter(is_accepted).map(|(slot, _)| slot));
            if new.is_empty() {
                break;
            }
            self.slots.extend(new);
        }
        self
    }

    fn votes(&self, mentions: &Mentions) -> BTreeMap<usize, Votes> {
        let (steps, births) = (self.by_step(mentions), self.births(mentions));
        let mut all = BTreeMap::<usize, Votes>::new();
        for (item, Mention { slot, value }) in mentions.all().filter(|(_, it)| !self.slots.contains(&it.slot)) {
            let votes = all.entry(slot).or_default();
            let is_known = births.get(&value).is_some_and(|birth| *birth <= item.step);
            // The receiver may be the first to show that it is an id.
            votes.has_stranger |= !is_known && !matches!(item.source, Source::Sent(_));
            let Some((ids, first)) = steps.get(&item.step).and_then(|ids| Some((ids, *ids.first()?))) else { continue };
            if ids.contains(&value) || is_known && mentions.slots[slot].is_in_list {
                votes.agreements.insert((value, value));
            } else {
                votes.clashes.insert((value, first));
            }
        }
        all
    }
}

/// The id behind each token that is unique by its looks, and the ids behind other values in their slots.
type Aliases = (BTreeMap<usize, usize>, BTreeMap<Mention, BTreeSet<usize>>);

fn aliases(mentions: &Mentions, ids: &Space, own: &BTreeSet<usize>) -> Aliases {
    let births = ids.births(mentions);
    let (mut first_steps, mut first_in_slot) = (BTreeMap::new(), BTreeMap::new());
    let mut tokens = BTreeMap::<usize, BTreeSet<usize>>::new();
    let mut slots = BTreeMap::<usize, BTreeMap<usize, BTreeSet<usize>>>::new();
    for item in &mentions.items {
        let found = ids.in_item(item);
        for it in item.mentions.iter().filter(|it| !ids.has(**it)) {
            let first = *first_steps.entry(it.value).or_insert(item.step);
            let first_here = *first_in_slot.entry(*it).or_insert(item.step);
            let Some(id) = found.first().filter(|_| found.len() == 1) else { continue };
            if looks_unique(&mentions.values[it.value]) {
                // An older token has no owner, whichever ids it meets.
                tokens.entry(it.value).or_default().extend([*id, if first < births[id] { it.value } else { *id }]);
            } else if first_here >= births[id] || slots.contains_key(&it.slot) {
                slots.entry(it.slot).or_default().entry(it.value).or_default().insert(*id);
            }
        }
    }
    // A count goes with many ids. A name goes with one, unless the bug is that it was given twice.
    slots.retain(|_, owners| {
        owners.values().map(BTreeSet::len).sum::<usize>() <= owners.len() + 1
            && owners.values().any(|ids| !ids.is_disjoint(own))
    });
    let mut aliases = BTreeMap::<Mention, BTreeSet<usize>>::new();
    for (slot, owners) in slots.into_iter().take(ALIAS_SLOTS_MAX) {
        for slot in (Space { slots: [slot].into(), unique: BTreeSet::new() }).spread(mentions).slots {
            for (value, ids) in &owners {
                aliases.entry(Mention { slot, value: *value }).or_default().extend(ids);
            }
        }
    }
    let tokens = tokens.into_iter().filter_map(|(token, ids)| Some((token, *ids.first().filter(|_| ids.len() == 1)?)));
    (tokens.collect(), aliases)
}

/// Whether a token looks like a UUID, a digest or a long serial number, and not like a time or a version.
fn looks_unique(token: &str) -> bool {
    let digits = token.bytes().filter(u8::is_ascii_digit).count();
    let letters = token.bytes().filter(u8::is_ascii_alphabetic).count();
    !token.contains('.') && (digits >= 15 && digits == token.len() || token.len() >= 8 && digits >= 2 && letters >= 2)
}

#[cfg(test)]
mod tests {
    use super::looks_unique;

    #[test]
    fn times_and_versions_are_no_aliases() {
        let unique = ["0b5e3c1a-77d2-4f0e-9a41-5c6d7e8f9a0b", "01JGZ3K9QW", "1879254103552409600"];
        assert!(unique.into_iter().all(looks_unique));
        assert!(!["2026-01-01T00", "1767225603123", "12.500ms", "worker-0", "sha256"].into_iter().any(looks_unique));
    }
}
