//! The places that hold records, and how many copies each record has.

use contract::ProcessId;
use std::collections::{BTreeMap, BTreeSet};

/// The kind of a place, by the last component of its name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum PlaceKind {
    /// `ledger`: the destination of all records.
    Ledger,
    /// `staging`: checked by E3.
    Staging,
    /// `active`, `quarantine` and the files of the backlog: must be empty at quiescence.
    Transit,
    /// Any other.
    Other,
}

impl PlaceKind {
    fn of(name: &str) -> Self {
        match name.rsplit('/').next() {
            Some("ledger") => PlaceKind::Ledger,
            Some("staging") => PlaceKind::Staging,
            Some("active" | "quarantine") => PlaceKind::Transit,
            Some(file) if file.starts_with("backlog") => PlaceKind::Transit,
            _ => PlaceKind::Other,
        }
    }

    pub(super) fn word(self) -> &'static str {
        match self {
            PlaceKind::Ledger => "a ledger",
            PlaceKind::Staging => "staging",
            PlaceKind::Transit => "a log",
            PlaceKind::Other => "a place",
        }
    }
}

/// Whether the known content of a place is its real content.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Phase {
    /// Its owner is running, and the facts are complete.
    Settled,
    /// Its owner ended and has not finished recovery.
    Recovering {
        /// Whether recovery has reported the content of this place.
        found: bool,
    },
}

/// Records that a place no longer holds.
#[derive(Clone, Debug)]
pub(super) struct Dropped {
    pub(super) name: String,
    pub(super) kind: PlaceKind,
    pub(super) phase: Phase,
    /// In ascending order.
    pub(super) ids: Vec<u64>,
}

#[derive(Clone, Debug)]
struct Place {
    name: String,
    kind: PlaceKind,
    process: ProcessId,
    phase: Phase,
    ids: BTreeSet<u64>,
}

/// The number of copies of a record.
#[derive(Clone, Copy, Debug, Default)]
struct Copies {
    all: u32,
    ledgers: u32,
    /// The last `custody.stored` or `custody.found` that named the record.
    event: u64,
}

/// All places by index, and the copies of every record.
#[derive(Clone, Debug, Default)]
pub(super) struct Inventory {
    places: Vec<Place>,
    names: BTreeMap<String, usize>,
    ledgers: BTreeMap<ProcessId, usize>,
    /// Processes whose places nobody waits for any more.
    excused: BTreeSet<ProcessId>,
    copies: BTreeMap<u64, Copies>,
}

impl Inventory {
    /// The place with that name; from now on `process` owns it.
    pub(super) fn touch(&mut self, name: &str, process: ProcessId) -> usize {
        let index = match self.names.get(name) {
            Some(&index) => index,
            None => {
                let index = self.places.len();
                self.names.insert(name.to_owned(), index);
                let kind = PlaceKind::of(name);
                self.places.push(Place {
                    name: name.to_owned(),
                    kind,
                    process,
                    phase: Phase::Settled,
                    ids: BTreeSet::new(),
                });
                index
            }
        };
        self.places[index].process = process;
        if self.places[index].kind == PlaceKind::Ledger {
            self.ledgers.insert(process, index);
        }
        index
    }

    /// The ledger that `process` owns, named after the process if it never named one.
    pub(super) fn ledger_of(&mut self, process: ProcessId) -> usize {
        match self.ledgers.get(&process) {
            Some(&index) => index,
            None => self.touch(&format!("process-{}/ledger", process.0), process),
        }
    }

    pub(super) fn kind(&self, place: usize) -> PlaceKind {
        self.places[place].kind
    }

    pub(super) fn phase(&self, place: usize) -> Phase {
        self.places[place].phase
    }

    pub(super) fn set_phase(&mut self, place: usize, phase: Phase) {
        self.places[place].phase = phase;
    }

    /// The process ended: the content of its places is unknown until it has recovered.
    pub(super) fn unsettle(&mut self, process: ProcessId) {
        for place in self.places.iter_mut().filter(|place| place.process == process) {
            place.phase = Phase::Recovering { found: false };
        }
    }

    /// The recovering places of `process` whose names begin with `prefix`.
    pub(super) fn recovering(&self, process: ProcessId, prefix: &str) -> Vec<usize> {
        let of_owner =
            |place: &Place| place.process == process && place.phase != Phase::Settled && place.name.starts_with(prefix);
        (0..self.places.len()).filter(|&index| of_owner(&self.places[index])).collect()
    }

    /// Whether any place of `process` is not settled.
    pub(super) fn is_recovering(&self, process: ProcessId) -> bool {
        self.places.iter().any(|place| place.process == process && place.phase != Phase::Settled)
    }

    /// Stops waiting for the process: it is down for good.
    pub(super) fn excuse(&mut self, process: ProcessId) {
        self.excused.insert(process);
    }

    /// The places that the oracle still waits for.
    fn awaited(&self) -> impl Iterator<Item = &Place> {
        self.places.iter().filter(|place| !self.excused.contains(&place.process))
    }

    /// The first awaited place that is not settled.
    pub(super) fn first_recovering(&self) -> Option<&str> {
        self.awaited().find(|place| place.phase != Phase::Settled).map(|place| &*place.name)
    }

    /// Adds the record to the place.
    pub(super) fn add(&mut self, place: usize, id: u64, event: u64) {
        let ledger = u32::from(self.places[place].kind == PlaceKind::Ledger);
        let copies = self.copies.entry(id).or_default();
        copies.event = event;
        if self.places[place].ids.insert(id) {
            copies.all += 1;
            copies.ledgers += ledger;
        }
    }

    /// Empties the place and returns what it held.
    pub(super) fn clear(&mut self, place: usize) -> Dropped {
        let ids: Vec<u64> = std::mem::take(&mut self.places[place].ids).into_iter().collect();
        for &id in &ids {
            self.forget_copy(place, id);
        }
        self.dropped(place, ids)
    }

    /// Sets the content of the place to `ids` and returns what it lost.
    pub(super) fn replace(&mut self, place: usize, ids: impl Iterator<Item = u64>, event: u64) -> Dropped {
        let new: BTreeSet<u64> = ids.collect();
        let gone: Vec<u64> = self.places[place].ids.difference(&new).copied().collect();
        for &id in &gone {
            self.places[place].ids.remove(&id);
            self.forget_copy(place, id);
        }
        for &id in &new {
            self.add(place, id, event);
        }
        self.dropped(place, gone)
    }

    /// Moves the content of `from` to `to` and returns what `to` held before.
    pub(super) fn rename(&mut self, from: usize, to: usize) -> Dropped {
        assert!(from != to, "a rename has two names");
        let dropped = self.clear(to);
        if self.places[from].kind == PlaceKind::Ledger || self.places[to].kind == PlaceKind::Ledger {
            for id in self.clear(from).ids {
                self.add(to, id, self.stored_event(id));
            }
        } else {
            self.places[to].ids = std::mem::take(&mut self.places[from].ids);
        }
        assert!(self.places[from].ids.is_empty(), "a rename leaves nothing behind");
        dropped
    }

    /// The records in the place, in ascending order.
    pub(super) fn ids(&self, place: usize) -> Vec<u64> {
        self.places[place].ids.iter().copied().collect()
    }

    /// Whether any place holds the record.
    pub(super) fn holds(&self, id: u64) -> bool {
        self.copies.get(&id).is_some_and(|copies| copies.all > 0)
    }

    /// Whether any ledger holds the record.
    pub(super) fn in_ledger(&self, id: u64) -> bool {
        self.copies.get(&id).is_some_and(|copies| copies.ledgers > 0)
    }

    /// The last event that reported where the record is; 0 for none.
    pub(super) fn stored_event(&self, id: u64) -> u64 {
        self.copies.get(&id).map_or(0, |copies| copies.event)
    }

    /// The first place that holds the record.
    pub(super) fn where_is(&self, id: u64) -> Option<&str> {
        self.places.iter().find(|place| place.ids.contains(&id)).map(|place| &*place.name)
    }

    /// Awaited places that must be empty at quiescence, with their records.
    pub(super) fn transit(&self) -> impl Iterator<Item = (&str, &BTreeSet<u64>)> {
        let waiting = |place: &&Place| matches!(place.kind, PlaceKind::Staging | PlaceKind::Transit);
        self.awaited().filter(waiting).map(|place| (&*place.name, &place.ids))
    }

    /// Recounts all copies and compares.
    pub(super) fn audit(&self) {
        let mut counted: BTreeMap<u64, (u32, u32)> = BTreeMap::new();
        for place in &self.places {
            for &id in &place.ids {
                let copies = counted.entry(id).or_default();
                copies.0 += 1;
                copies.1 += u32::from(place.kind == PlaceKind::Ledger);
            }
        }
        for (id, copies) in &self.copies {
            let counted = counted.remove(id).unwrap_or_default();
            assert!(counted == (copies.all, copies.ledgers), "the copies of record {id} were miscounted");
        }
        assert!(counted.is_empty(), "each record in a place is counted");
    }

    fn forget_copy(&mut self, place: usize, id: u64) {
        let ledger = u32::from(self.places[place].kind == PlaceKind::Ledger);
        let copies = self.copies.get_mut(&id);
        assert!(copies.as_ref().is_some_and(|copies| copies.all > 0), "a record that leaves a place was counted there");
        if let Some(copies) = copies {
            copies.all -= 1;
            copies.ledgers -= ledger;
        }
    }

    fn dropped(&self, place: usize, ids: Vec<u64>) -> Dropped {
        let Place { name, kind, phase, .. } = &self.places[place];
        Dropped { name: name.clone(), kind: *kind, phase: *phase, ids }
    }
}
