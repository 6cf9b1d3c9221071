//! Compares a run with the same run in another build, such as that of an earlier commit.
//!
//! One build writes a transcript. The other one repeats the run, and names the first event that differs.

use super::screen::{WIDTH, cut};
use super::watch;
use super::watched::Watched;
use super::words;
use crate::course::Course;
use crate::debug_text::{Compound, entry};
use crate::model::{Deed, Run};
use crate::record;
use contract::Time;
use kernel::What;
use scenario::{Drawn, Registry, Scenario};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// What each event of a run did. Builds of different releases exchange it, so new fields need defaults.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Transcript {
    /// When the healed copy was made, if the failure is in one.
    copied_at: Option<u64>,
    /// The first event whose changes are known.
    first_watched: u64,
    /// The top-level fields of all actors.
    fields: BTreeSet<String>,
    events: Vec<Entry>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Entry {
    number: u64,
    at: u64,
    who: String,
    kind: String,
    what: String,
    /// For a timer, the event that set it.
    set_by: Option<u64>,
    changes: Vec<String>,
    /// The top-level field of each change of state. The timers that were set come after those, and have none.
    #[serde(default)]
    changed_fields: Vec<String>,
    effects: Vec<String>,
    /// The messages among the effects, where they have arrived or were lost.
    contents: Vec<Option<Content>>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Content {
    words: String,
    /// Of the whole message, if it was delivered.
    digest: Option<u64>,
}

/// The first event in which two builds differ.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Divergence {
    /// Its number, which is the same in both.
    pub event: u64,
    /// What the failing build did.
    pub failing: String,
    /// What the other build did.
    pub other: String,
}

impl Transcript {
    pub(super) fn new(run: &Run, watched: &[Watched], copied_at: Option<Time>, first_watched: u64) -> Transcript {
        let mut fields = BTreeSet::new();
        let mut seen = BTreeSet::new();
        for (event, watched) in run.events.iter().zip(watched) {
            let state = watched.state.as_deref().filter(|_| seen.insert(event.process));
            let items = state.and_then(Compound::of).map_or_default(|state| state.items);
            fields.extend(items.into_iter().filter_map(entry).map(|(field, _)| field.to_owned()));
        }
        let events = (0..watched.len()).map(|index| Entry::new(run, index, watched)).collect();
        Transcript { copied_at: copied_at.map(|at| at.0), first_watched, fields, events }
    }

    /// Repeats the run in this build. `None` if all events of the transcript are the same here.
    pub fn divergence(&self, scenario: &Scenario, registry: &Registry, drawn: &Drawn) -> Option<Divergence> {
        let last = self.events.last()?.number;
        let course = Course::until(scenario, registry, drawn, self.copied_at.map(Time), last);
        let run = record::along(&course, scenario, registry, drawn);
        let (watched, _) = watch::watch(&course, scenario, registry, drawn, &run, self.first_watched);
        let other = Transcript::new(&run, &watched, None, self.first_watched);
        // A field that only one build has differs all the time, and explains nothing.
        let unshared: BTreeSet<&str> = self.fields.symmetric_difference(&other.fields).map(String::as_str).collect();
        for failing in self.events.iter().filter(|event| event.number > run.left_out) {
            let Some(index) = run.index(failing.number) else {
                return Some(failing.divergence(&failing.sentence(), "the run is over"));
            };
            if let Some(divergence) = failing.compare(&other.events[index], &unshared) {
                return Some(divergence);
            }
        }
        None
    }
}

impl Entry {
    fn new(run: &Run, index: usize, all: &[Watched]) -> Entry {
        let watched = &all[index];
        let event = &run.events[index];
        let content = |deed: &Deed| {
            let Deed::Send { fate: Some(fate), .. } = deed else { return None };
            let end = &run.events[*fate];
            Some(Content {
                words: words::content(run, end, &all[*fate]),
                digest: (end.what == What::Deliver).then_some(end.digest),
            })
        };
        let mut changes = Vec::from_iter(watched.changes.iter().map(|change| words::change(run, change)));
        changes.extend(watched.timers_set.iter().map(|timer| format!("sets the timer {}", timer.key)));
        Entry {
            number: event.number,
            at: event.at,
            who: run.place(event).to_owned(),
            kind: event.what.word().to_owned(),
            what: words::what(run, event, watched),
            set_by: event.cause.filter(|_| event.what == What::Timer).map(|cause| run.events[cause].number),
            changes,
            changed_fields: watched.changes.iter().map(|change| change.top_field().to_owned()).collect(),
            effects: event.effects.iter().map(|effect| effect.deed.words(run)).collect(),
            contents: event.effects.iter().map(|effect| content(&effect.deed)).collect(),
        }
    }

    fn sentence(&self) -> String {
        format!("{} {} at {}", self.who, self.what, Time(self.at))
    }

    fn divergence(&self, failing: &str, other: &str) -> Divergence {
        Divergence { event: self.number, failing: cut(failing, 4 * WIDTH), other: cut(other, 4 * WIDTH) }
    }

    fn compare(&self, other: &Entry, unshared: &BTreeSet<&str>) -> Option<Divergence> {
        if (self.at, &self.who, &self.kind) != (other.at, &other.who, &other.kind) {
            // Nothing shows for how long a timer is set, until it fires in one run first.
            let earlier = if self.at <= other.at { self } else { other };
            let event = earlier.set_by.unwrap_or(self.number);
            return Some(Divergence { event, ..self.divergence(&self.sentence(), &other.sentence()) });
        }
        let only = |one: &Entry, two: &Entry| {
            let is_shared = |nth| one.changed_fields.get(nth).is_none_or(|field: &String| !unshared.contains(&**field));
            let own = one.changes.iter().enumerate().filter(|(nth, it)| !two.changes.contains(it) && is_shared(*nth));
            Vec::from_iter(own.map(|(_, change)| &**change)).join("; ")
        };
        let sides = [only(self, other), only(other, self)];
        if sides.iter().any(|side| !side.is_empty()) {
            let [failing, other] = sides.each_ref().map(|side| if side.is_empty() { "no such change" } else { side });
            return Some(self.divergence(failing, other));
        }
        for nth in 0..self.effects.len().max(other.effects.len()) {
            let [failing, others] = [self, other].map(|entry| entry.effects.get(nth).map_or("nothing more", |it| it));
            if failing != others {
                return Some(self.divergence(failing, others));
            }
            if let (Some(Some(one)), Some(Some(two))) = (self.contents.get(nth), other.contents.get(nth))
                && (one.words != two.words || one.digest.zip(two.digest).is_some_and(|(one, two)| one != two))
            {
                return Some(
                    self.divergence(&format!("{failing}: {}", one.words), &format!("{others}: {}", two.words)),
                );
            }
        }
        None
    }
}
