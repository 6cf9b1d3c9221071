//! Samples of a run: events with their separate fields, and digests of what their handlers did.

use contract::{NodeId, ProcessId, Time};
use kernel::{Happening, Note, What, World};
use scenario::Scenario;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use xxhash_rust::xxh3::xxh3_64;

/// How many actions of one kind are listed per event.
pub const DEEDS_MAX: usize = 8;
/// Limits for the texts of actions, so that they fit one record: how many texts a recording has, and how many
/// characters each of them has.
const WORDS_MAX: usize = 8_192;
const WORD_CHARS_MAX: usize = 80;
/// Replaces texts that exceed the limit.
const OTHER: &str = "(not listed)";

/// Every k-th event of a run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Samples {
    /// The distance between two samples, in events; at least 1.
    pub every: u64,
    /// The event of the first sample, a multiple of `every`. The oldest events of a very long run are gone.
    pub first: u64,
    /// The string table: names of processes, nodes, protocols, kinds of events and faults, and texts of actions.
    /// If not every event is sampled, digests of the facts follow.
    pub words: Vec<String>,
    /// The samples, without gaps. A file stores them in separate records.
    #[serde(skip)]
    pub all: Vec<Sample>,
}

/// One event. Names are indices into [`Samples::words`]; the index of the empty string stands for none.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sample {
    /// When, in nanoseconds of true virtual time.
    pub at: u64,
    /// The process that handled it; a node for faults.
    pub process: u32,
    /// The kind of event: `deliver`, `timer`, `boot` ...
    pub what: u32,
    /// The sender of a message, or the kind of a fault.
    pub other: u32,
    /// The protocol of a message.
    pub protocol: u32,
    /// Timer slot, incarnation, or number of a fault's occurrence.
    pub tag: u32,
    /// The event whose handler caused it; 0 for none.
    pub cause: u64,
    /// A digest of the content.
    pub digest: u32,
    /// The run's fingerprint up to and including this event, without the effects of its handler.
    pub fingerprint: u32,
    /// The messages that its handler sent.
    pub sent: Deeds,
    /// Its disk calls.
    pub disk: Deeds,
    /// The facts that it emitted.
    pub facts: Deeds,
}

/// The actions of one kind that a handler took.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Deeds {
    /// How many.
    pub count: u32,
    /// A digest of all of them, in order, with their times and contents.
    pub digest: u16,
    /// The first few of them as texts without times, which recur: disk calls, receivers of messages, kinds of facts.
    pub words: Vec<u32>,
}

impl Deeds {
    fn add(&mut self, world: &World, note: &Note, words: &mut Words) {
        self.count += 1;
        self.digest = xxh3_64(format!("{}\n{}", self.digest, deed_words(world, note)).as_bytes()) as u16;
        if self.words.len() < DEEDS_MAX {
            self.words.push(words.recurring(&recurring_words(world, note)));
        }
    }
}

impl Samples {
    /// Samples the events that a world still remembers.
    pub(crate) fn of(scenario: &Scenario, world: &World, every: u64) -> Samples {
        let mut words = Words::default();
        let every = every.max(1);
        let wanted = world.happenings().filter(|it| it.event.is_multiple_of(every));
        let mut samples = Samples { every, first: 0, words: Vec::new(), all: Vec::new() };
        for happening in wanted {
            if samples.all.is_empty() {
                samples.first = happening.event;
            }
            samples.all.push(sample(scenario, world, &happening, &mut words));
        }
        samples.words = words.list;
        if every > 1 {
            samples.words.extend(super::facts::digests(world));
        }
        samples
    }

    /// The sample of an event.
    pub fn get(&self, event: u64) -> Option<&Sample> {
        let place = event.checked_sub(self.first)?;
        if !place.is_multiple_of(self.every) {
            return None;
        }
        self.all.get(usize::try_from(place / self.every).ok()?)
    }

    /// The name at this index; empty if there is none.
    pub fn word(&self, place: u32) -> &str {
        self.words.get(place as usize).map_or("", String::as_str)
    }

    /// Describes the event, without its process.
    pub fn phrase(&self, sample: &Sample) -> String {
        let mut phrase = format!("{} {}", Time(sample.at), self.word(sample.what));
        for (before, word) in [(" ", self.word(sample.protocol)), (" from ", self.word(sample.other))] {
            if !word.is_empty() {
                phrase.push_str(before);
                phrase.push_str(word);
            }
        }
        if sample.tag != 0 {
            phrase.push_str(&format!(" #{}", sample.tag));
        }
        if sample.digest != 0 {
            phrase.push_str(&format!(", content {:08x}", sample.digest));
        }
        if sample.cause != 0 {
            phrase.push_str(&format!(", caused by event {}", sample.cause));
        }
        phrase
    }
}

/// Builds the string table.
#[derive(Default)]
struct Words {
    places: BTreeMap<String, u32>,
    list: Vec<String>,
}

impl Words {
    fn place(&mut self, word: &str) -> u32 {
        if let Some(place) = self.places.get(word) {
            return *place;
        }
        let place = self.list.len() as u32;
        self.list.push(word.to_owned());
        self.places.insert(word.to_owned(), place);
        place
    }

    /// The index of an action's text, within the limits on length and number.
    fn recurring(&mut self, words: &str) -> u32 {
        let words: String = words.chars().take(WORD_CHARS_MAX).collect();
        let is_full = self.list.len() >= WORDS_MAX && !self.places.contains_key(&words);
        self.place(if is_full { OTHER } else { &words })
    }
}

fn sample(scenario: &Scenario, world: &World, it: &Happening<'_>, words: &mut Words) -> Sample {
    let plan = world.plan();
    let process_name = |id: ProcessId| plan.processes[id.0 as usize].name.clone();
    let node_name = |id: NodeId| plan.nodes[id.0 as usize].name.clone();
    let is_message = matches!(it.what, What::Deliver | What::Drop | What::Refuse);
    let other = match it.fault {
        Some((slot, _)) => scenario.faults.get(slot as usize).map_or("fault", |fault| fault.name()).to_owned(),
        None => it.from.map_or_default(process_name),
    };
    let protocol = it.notes.iter().find_map(|note| match note {
        Note::Message { payload, .. } => Some(payload.name().to_owned()),
        _ => None,
    });
    let nobody = || it.node.map_or_else(|| "nobody".to_owned(), node_name);
    let (sent, disk, facts) = deeds(world, it, words);
    Sample {
        at: it.at.0,
        process: words.place(&it.process.map_or_else(nobody, process_name)),
        what: words.place(it.what.word()),
        other: words.place(&other),
        protocol: words.place(&protocol.unwrap_or_default()),
        // The tag of a message is the number of its protocol.
        tag: if is_message { 0 } else { it.tag },
        cause: it.cause,
        digest: it.digest as u32,
        fingerprint: it.fingerprint as u32,
        sent,
        disk,
        facts,
    }
}

fn deeds(world: &World, it: &Happening<'_>, words: &mut Words) -> (Deeds, Deeds, Deeds) {
    let mut sent = Deeds::default();
    let mut disk = Deeds::default();
    let mut facts = Deeds::default();
    for note in it.notes {
        let deeds = match note {
            Note::Sent { .. } => &mut sent,
            Note::Disk(_) => &mut disk,
            Note::Fact { .. } => &mut facts,
            _ => continue,
        };
        deeds.add(world, note, words);
    }
    (sent, disk, facts)
}

/// Describes an action of a handler, with its times; empty for notes of other kinds.
pub fn deed_words(world: &World, note: &Note) -> String {
    let words = recurring_words(world, note);
    match note {
        Note::Sent { at, .. } => format!("{words} at {at}"),
        Note::Disk(call) => format!("{words} at {} until {}", call.at, call.until),
        Note::Fact { at, fact, .. } => format!("{fact} at {at}"),
        _ => words,
    }
}

/// The part of this description that is the same from run to run.
fn recurring_words(world: &World, note: &Note) -> String {
    match note {
        Note::Sent { to, protocol, .. } => {
            let to = world.plan().processes.get(to.0 as usize).map_or("nobody", |process| &process.name);
            format!("{protocol} to {to}")
        }
        Note::Disk(call) => call.to_string(),
        Note::Fact { fact, .. } => fact.kind.to_string(),
        _ => String::new(),
    }
}
