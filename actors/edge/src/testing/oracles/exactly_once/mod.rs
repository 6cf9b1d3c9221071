//! Exactly once (E2): each acknowledged record is in the primary ledger once, and nothing else is.
//!
//! Three sources must agree: the clients' histories (`ingest`, input the record id, and `scan`, output the ids in
//! ledger order), the ledger's own facts (`edge.ledger_applied`, `edge.ledger_duplicate`), and what each recovery reads
//! back (`custody.found` of a place named `ledger`).
//!
//! - A record is applied at most once, at the next LSN, and only after a client sent it.
//! - Every later recovery finds what was applied. It may leave the oldest records unread, and only count them.
//! - A completed scan shows the ledger from its start, in order, with at least what was applied when the scan began. So
//!   scans never shrink, and each is a prefix of the next.
//! - Scans return the records as their clients handed them in.
//! - At the end every acknowledged record is there. Operations that never completed, or whose outcome is unknown, may
//!   have taken effect once or not at all; failed ones never take effect.
//!
//! A crash between the sync and the fact loses the fact; the recovery that finds the record makes up for it.

mod ledger;

use component::Oracle;
use component::facts::Field;
use component::history::Operations;
use component::oracle::{Promises, Violation, name_of};
use contract::history::Outcome;
use contract::{Observed, ProcessId, Value};
use ledger::{Ledger, Misplaced};
use std::collections::{BTreeMap, BTreeSet};

component::facts! {
    /// Facts about records, from clients and ledgers.
    pub enum Fact {
        /// As in [`component::history::History`].
        Invoke { id: u64, action: String, input: Value } = "history.invoke",
        /// As in [`component::history::History`].
        Complete { id: u64, outcome: Outcome, output: Value } = "history.complete",
        /// A client got one of its own records back with different content.
        Altered { id: u64 } = "scan.altered",
        /// This process made the record durable in its ledger at `lsn`.
        Applied { id: u64, lsn: u64 } = "edge.ledger_applied",
        /// The ledger recognised a repeated record, during or after its first submission.
        Duplicate { id: u64 } = "edge.ledger_duplicate",
        /// At boot exactly these records were read back from the place.
        Found { place: String, ids: Vec<u64> } = "custody.found",
    }
}

/// The exactly-once oracle.
#[derive(Clone, Debug, Default)]
pub struct ExactlyOnce {
    records: BTreeMap<u64, Record>,
    operations: Operations<Asked>,
    ledgers: BTreeMap<ProcessId, Ledger>,
    /// Acknowledged records that are in no ledger.
    missing: BTreeSet<u64>,
}

/// What clients know of a record, and which ledger holds it.
#[derive(Clone, Debug, Default)]
struct Record {
    /// The event of its first invocation.
    invoked: u64,
    /// Ingest operations for it that have not definitely failed.
    possible: u32,
    /// The event of its first acknowledgement.
    acked: Option<u64>,
    held: Option<Held>,
}

#[derive(Clone, Copy, Debug)]
struct Held {
    ledger: ProcessId,
    event: u64,
}

/// The kind of an open operation.
#[derive(Clone, Copy, Debug)]
enum Asked {
    Ingest { id: u64 },
    Scan { held_before: usize },
    Other,
}

impl ExactlyOnce {
    fn invoked(&mut self, op: u64, action: &str, input: &Value, seen: &Observed) -> Result<(), Violation> {
        let asked = match (action, input) {
            ("ingest", Value::Number(id)) => Asked::Ingest { id: *id },
            ("ingest", _) => return Err(Self::invalid_fact(seen, "the input of an ingest is a record id")),
            ("scan", _) => Asked::Scan { held_before: self.ledgers.values().map(Ledger::len).max().unwrap_or(0) },
            _ => Asked::Other,
        };
        if let Asked::Ingest { id } = asked {
            let record = self.records.entry(id).or_insert_with(|| Record { invoked: seen.event, ..Record::default() });
            record.possible += 1;
        }
        self.operations.invoke(Self::NAME, op, asked, seen)
    }

    fn completed(&mut self, op: u64, outcome: Outcome, output: &Value, seen: &Observed) -> Result<(), Violation> {
        let operation = self.operations.complete(Self::NAME, op, seen)?;
        match (operation.note, outcome) {
            (Asked::Ingest { id }, Outcome::Ok) => self.acked(id, seen),
            (Asked::Ingest { id }, Outcome::Failed) => return self.failed(id),
            (Asked::Scan { held_before }, Outcome::Ok) => {
                let ids = Vec::<u64>::from_value(Some(output));
                let ids = ids.ok_or_else(|| Self::invalid_fact(seen, "the output of a scan is a list of ids"))?;
                let scanned = self.scanned(&ids, held_before);
                return scanned.map_err(|violation| violation.seen_in(&[operation.event]));
            }
            (_, Outcome::Unknown) | (Asked::Scan { .. }, Outcome::Failed) | (Asked::Other, _) => {}
        }
        Ok(())
    }

    fn acked(&mut self, id: u64, seen: &Observed) {
        let record = self.records.entry(id).or_default();
        record.acked.get_or_insert(seen.event);
        if record.held.is_none() {
            self.missing.insert(id);
        }
    }

    fn failed(&mut self, id: u64) -> Result<(), Violation> {
        let record = self.records.entry(id).or_default();
        assert!(record.possible > 0, "an operation that ends was counted when it began");
        record.possible -= 1;
        let Some(held) = record.held.filter(|_| record.possible == 0) else { return Ok(()) };
        let facts = format!("record {id} is in the ledger, and each client that asked was told that it never will be");
        Err(broken("applied although its ingest failed", facts).seen_in(&[record.invoked, held.event]))
    }

    /// Notes that the ledger now holds the record, after checking that it may.
    fn hold(&mut self, id: u64, seen: &Observed) -> Result<(), Violation> {
        let Some(record) = self.records.get_mut(&id) else {
            let facts = format!("record {id} is in the ledger of {}, and no client sent it", name_of(seen.process));
            return Err(broken("phantom record in the ledger", facts));
        };
        if let Some(held) = record.held {
            let facts = format!(
                "record {id} was applied by {} and again by {} at {}",
                name_of(held.ledger),
                name_of(seen.process),
                seen.at
            );
            return Err(broken("record applied twice", facts).seen_in(&[record.invoked, held.event]));
        }
        if record.possible == 0 {
            let facts = format!("record {id} was applied after each client that asked was told that it never will be");
            return Err(broken("applied although its ingest failed", facts).seen_in(&[record.invoked]));
        }
        record.held = Some(Held { ledger: seen.process, event: seen.event });
        self.missing.remove(&id);
        Ok(())
    }

    fn applied(&mut self, id: u64, lsn: u64, seen: &Observed) -> Result<(), Violation> {
        self.hold(id, seen)?;
        let ledger = self.ledgers.entry(seen.process).or_default();
        ledger.append(id, lsn).map_err(|expected| {
            let shape = if lsn < expected { "LSN used again" } else { "LSN left out" };
            broken(shape, format!("record {id} was applied at LSN {lsn}, and the next of that ledger is {expected}"))
        })
    }

    /// Checks what a recovery read back from the ledger.
    fn found(&mut self, place: &str, ids: &[u64], seen: &Observed) -> Result<(), Violation> {
        if let Some(twice) = repeated(ids) {
            let facts = format!("recovery read record {twice} twice from {place}");
            return Err(broken("record twice in the ledger", facts));
        }
        let unread = seen.mark.number("unread").unwrap_or(0) as usize;
        let there: BTreeSet<u64> = ids.iter().copied().collect();
        let known = self.ledgers.entry(seen.process).or_default();
        if let Some(lost) = known.ids_from(unread).find(|id| !there.contains(id)) {
            let held = self.records.get(&lost).and_then(|record| record.held).map_or(0, |held| held.event);
            let facts = format!("record {lost} was applied, and recovery did not find it in {place}");
            return Err(broken("applied record lost", facts).of_loss().seen_in(&[held]));
        }
        let new: Vec<u64> = ids.iter().copied().filter(|&id| !known.contains(id)).collect();
        known.recover(&new);
        new.iter().try_for_each(|&id| self.hold(id, seen))
    }

    fn scanned(&mut self, ids: &[u64], held_before: usize) -> Result<(), Violation> {
        let known = self.ledgers.values().map(|ledger| ledger.agrees(ids)).max().unwrap_or(0);
        let unknown = ids[known..].iter().find(|id| self.records.get(id).is_none_or(|record| record.held.is_none()));
        if let Some(id) = unknown {
            let facts = format!("a scan returned record {id}, which no ledger holds");
            return Err(broken("scan shows a record that was not applied", facts));
        }
        let mut ledgers = self.ledgers.values_mut();
        let (Some(ledger), None) = (ledgers.next(), ledgers.next()) else {
            // With several ledgers it is unknown which one a scan read, so order and length are not checked.
            return repeated(ids).map_or(Ok(()), |id| Err(misplaced(&Misplaced::Twice { id })));
        };
        ledger.check_scan(ids).map_err(|wrong| misplaced(&wrong))?;
        if ids.len() < held_before {
            let count = ids.len();
            let facts = format!("a scan returned {count} records, and {held_before} were in the ledger when it began");
            return Err(broken("scan misses applied records", facts));
        }
        Ok(())
    }
}

/// The first record that occurs twice.
fn repeated(ids: &[u64]) -> Option<u64> {
    let mut once = BTreeSet::new();
    ids.iter().copied().find(|id| !once.insert(*id))
}

fn misplaced(wrong: &Misplaced) -> Violation {
    match wrong {
        Misplaced::Twice { id } => broken("scan shows a record twice", format!("a scan returned record {id} twice")),
        Misplaced::OutOfOrder { id, at } => broken(
            "scan out of the ledger's order",
            format!("a scan returned record {id} as number {at} (from 0), which is not its place in the ledger"),
        ),
    }
}

fn broken(shape: &str, facts: String) -> Violation {
    ExactlyOnce::broken("E2", shape, facts)
}

impl Oracle for ExactlyOnce {
    type Fact = Fact;
    const NAME: &'static str = "exactly_once";
    const ABOUT: &'static str =
        "each accepted record is in the primary ledger exactly once, nothing else is, and scans agree";
    const INVARIANTS: &'static [&'static str] = &["E2", Violation::MARKS];

    fn see(&mut self, fact: Fact, seen: &Observed) -> Result<(), Violation> {
        match fact {
            Fact::Invoke { id, action, input } => self.invoked(id, &action, &input, seen),
            Fact::Complete { id, outcome, output } => self.completed(id, outcome, &output, seen),
            Fact::Applied { id, lsn } => self.applied(id, lsn, seen),
            // The ledger may recognise a repetition while the first submission still waits for its sync. So this does
            // not prove that the record is durable, only that some client must have sent it.
            Fact::Duplicate { id } if self.records.contains_key(&id) => Ok(()),
            Fact::Duplicate { id } => {
                let facts = format!("record {id} was recognised as a repetition, and no client sent it");
                Err(broken("duplicate of a record that nobody sent", facts))
            }
            Fact::Altered { id } => {
                let record = self.records.get(&id).cloned().unwrap_or_default();
                let facts = format!("a scan showed record {id} at {}, and not as its client handed it in", seen.at);
                let events = [record.invoked, record.held.map_or(0, |held| held.event)];
                Err(broken("record altered on its way", facts).seen_in(&events))
            }
            Fact::Found { place, ids } if is_ledger(&place) => self.found(&place, &ids, seen),
            Fact::Found { .. } => Ok(()),
        }
    }

    fn counts(&self, fact: &Fact) -> bool {
        match fact {
            Fact::Invoke { .. } => false,
            Fact::Complete { id, outcome, .. } => {
                let asked = self.operations.get(*id).map(|operation| operation.note);
                *outcome == Outcome::Ok && matches!(asked, Some(Asked::Ingest { .. } | Asked::Scan { .. }))
            }
            Fact::Found { place, .. } => is_ledger(place),
            _ => true,
        }
    }

    fn ended(&mut self, process: ProcessId) {
        self.operations.abandon(process);
    }

    fn at_rest(&mut self) -> Result<(), Violation> {
        let held = self.records.values().filter(|record| record.held.is_some()).count();
        let in_ledgers: usize = self.ledgers.values().map(Ledger::len).sum();
        assert!(held == in_ledgers, "{held} records know that they are held, and the ledgers hold {in_ledgers}");
        let Some(&id) = self.missing.first() else { return Ok(()) };
        let record = &self.records[&id];
        let count = self.missing.len();
        let facts = format!("{count} acknowledged records, the first {id}, are not in the ledger at the end");
        let events = [record.invoked, record.acked.unwrap_or(0)];
        Err(broken("acknowledged record not in the ledger", facts).seen_in(&events))
    }

    fn waits_for(&self) -> Option<String> {
        let first = self.missing.first()?;
        let more = self.missing.len() - 1;
        let more = if more > 0 { format!(" and {more} more acknowledged records wait") } else { " waits".to_owned() };
        Some(format!("record {first}{more} to be applied by the ledger"))
    }

    fn promises(&self) -> Option<Promises> {
        let acked = || self.records.values().filter(|record| record.acked.is_some());
        let held = acked().filter(|record| record.held.is_some()).count();
        Some(Promises::new(acked().count(), "acknowledged", held, "found in the ledger"))
    }
}

fn is_ledger(place: &str) -> bool {
    place.rsplit('/').next() == Some("ledger")
}
