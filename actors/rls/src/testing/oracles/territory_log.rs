//! A territory's log as its clients see it: Q1, Q2 and Q3.
//!
//! - **Q1** An acknowledged record is never lost or changed: a later owner begins behind it, and every reader gets it at
//!   its LSN. What a holder has not released is not trimmed.
//! - **Q2** Each epoch has one owner, no former owner acknowledges a record where a later one writes, and nobody who was
//!   replaced gets the log back as if nothing had happened.
//! - **Q3** A record is in the log once, or never if it was refused, and each reader gets all records in order, without
//!   gaps.
//!
//! A restore takes the logs back to their backup. No epoch may repeat after it, and no owner may carry on (Q2). A reader
//! that keeps running must start over, and gets no record of the new history before that (Q3).
//!
//! All facts are replies that clients received, so nobody who is judged reports about itself. A record is identified by
//! a number that its client made up. Each fact takes logarithmic time in the number of records; an `Opened` also looks
//! at the records behind the one that it names.

use super::operator::{Epochs, Event, Follows};
use component::Oracle;
use component::oracle::{Promises, Violation, name_of};
use contract::{Observed, ProcessId};
use std::collections::BTreeMap;

component::facts! {
    /// The replies that clients receive.
    pub enum Fact {
        /// The log is open for its owner. The next record gets the LSN `next`. `again` says that nobody else has owned it
        /// since this owner had it last.
        Opened { log: u32, epoch: u64, next: u64, again: bool } = "rls.opened",
        /// The same for a reader, which does not own it.
        Served { log: u32, epoch: u64, next: u64 } = "rls.served",
        /// The client's record is committed.
        Acked { log: u32, epoch: u64, lsn: u64, record: u64 } = "rls.acked",
        /// The client's record was refused and will never be appended.
        Refused { log: u32, record: u64 } = "rls.refused",
        /// A reader starts at the beginning.
        Reading { log: u32 } = "rls.reading",
        /// The reader gets this record.
        Shown { log: u32, lsn: u64, record: u64 } = "rls.shown",
        /// The reader is told that the log now begins here. `holds` says that it has not released what it lacks.
        Skipped { log: u32, start: u64, holds: bool } = "rls.skipped",
    }
}

/// The oracle; see the module.
#[derive(Clone, Debug, Default)]
pub struct TerritoryLog {
    logs: BTreeMap<u32, Log>,
    readers: BTreeMap<ProcessId, Reader>,
    /// The operator has given up the records before this LSN, by log.
    given_up: BTreeMap<u32, u64>,
    backup: BTreeMap<u32, Log>,
    epochs: BTreeMap<u32, Epochs>,
    /// The last epoch in which each owner had its log.
    owners: BTreeMap<ProcessId, u64>,
    /// Readers that started before the last restore, with the history that they read.
    outdated: BTreeMap<ProcessId, Log>,
    /// The records that such readers got, and the events.
    shown_late: BTreeMap<u64, u64>,
}

#[derive(Clone, Debug, Default)]
struct Log {
    /// The record at each LSN, and the event that showed it first.
    records: BTreeMap<u64, (u64, u64)>,
    /// Where each record is.
    places: BTreeMap<u64, u64>,
    /// Records that must never appear, and the event that said so.
    refused: BTreeMap<u64, u64>,
    /// The epoch in which each record was acknowledged first, and the event.
    acked: BTreeMap<u64, (u64, u64)>,
    epochs: BTreeMap<u64, Epoch>,
    /// The highest LSN that a reader has got.
    shown: u64,
}

/// The reply to the first client that opened the log in an epoch.
#[derive(Clone, Copy, Debug)]
struct Epoch {
    /// The next LSN.
    next: u64,
    /// The event.
    event: u64,
    /// The owner, if one has opened it.
    owner: Option<Owner>,
}

#[derive(Clone, Copy, Debug)]
struct Owner {
    process: ProcessId,
    /// It claims to have been the last owner too.
    again: bool,
}

#[derive(Clone, Copy, Debug)]
struct Reader {
    log: u32,
    /// The LSN that it must get next.
    next: u64,
    /// Its last event.
    event: u64,
}

impl Log {
    /// The number of acknowledged records that a reader has passed, or that a later epoch had to recover.
    fn tested(&self) -> usize {
        let latest = self.epochs.keys().next_back();
        self.acked.iter().filter(|(lsn, (epoch, _))| **lsn <= self.shown || Some(epoch) < latest).count()
    }

    /// Somebody has opened the log: its owner, and whether that is the one of before, or a reader.
    fn opened(&mut self, epoch: u64, next: u64, again: Option<bool>, seen: &Observed) -> Result<(), Violation> {
        let Epoch { owner, event, .. } =
            self.epochs.entry(epoch).or_insert(Epoch { next, event: seen.event, owner: None });
        if let Some(again) = again {
            let owner = owner.get_or_insert(Owner { process: seen.process, again }).process;
            if owner != seen.process {
                let facts =
                    format!("epoch {epoch} belongs to {}, and {} got it too", name_of(owner), name_of(seen.process));
                return Err(broken("Q2", "epoch with two owners", facts).seen_in(&[*event]));
            }
            self.check_succession(epoch)?;
        }
        let lost = self.acked.range(next..).find(|(_, (acked_in, _))| *acked_in < epoch);
        let Some((lsn, (acked_in, event))) = lost else { return Ok(()) };
        let facts = format!("LSN {lsn} was acknowledged in epoch {acked_in}, and epoch {epoch} begins at LSN {next}");
        Err(broken("Q1", "acknowledged record lost by a new owner", facts).of_loss().seen_in(&[*event]))
    }

    /// Whoever opened the log again owned it before. Clients may learn late that they had it.
    fn check_succession(&self, epoch: u64) -> Result<(), Violation> {
        let owners = |epoch: &Epoch| epoch.owner.map(|owner| (owner, epoch.event));
        let before = self.epochs.range(..epoch).rev().find_map(|(_, epoch)| owners(epoch));
        let after = self.epochs.range(epoch..).filter_map(|(_, epoch)| owners(epoch)).take(2);
        let succession: Vec<_> = before.into_iter().chain(after).collect();
        for pair in succession.windows(2) {
            if let [(former, event), (owner, _)] = *pair
                && owner.again
                && owner.process != former.process
            {
                let facts = format!(
                    "{} owned the log before {} opened it again",
                    name_of(former.process),
                    name_of(owner.process)
                );
                return Err(broken("Q2", "replaced owner gets the log back", facts).seen_in(&[event]));
            }
        }
        Ok(())
    }

    fn acked(&mut self, epoch: u64, lsn: u64, record: u64, seen: &Observed) -> Result<(), Violation> {
        self.place(lsn, record, seen)?;
        self.acked.entry(lsn).or_insert((epoch, seen.event));
        let later = self.epochs.range(epoch + 1..).find(|(_, epoch)| epoch.next <= lsn);
        let Some((later, Epoch { next, event, .. })) = later else { return Ok(()) };
        let facts = format!("LSN {lsn} was acknowledged in epoch {epoch}, after epoch {later} began at LSN {next}");
        Err(broken("Q2", "former owner still writes", facts).seen_in(&[*event]))
    }

    /// Checks that an LSN has one record, and a record one LSN.
    fn place(&mut self, lsn: u64, record: u64, seen: &Observed) -> Result<(), Violation> {
        let (first, event) = *self.records.entry(lsn).or_insert((record, seen.event));
        if first != record {
            let facts = format!("LSN {lsn} held record {first}, and holds record {record} at {}", seen.at);
            return Err(broken("Q1", "record replaced by another", facts).seen_in(&[event]));
        }
        if let Some(event) = self.refused.get(&record) {
            let facts = format!("record {record} was refused, and is in the log at LSN {lsn}");
            return Err(broken("Q3", "refused record appended", facts).seen_in(&[*event]));
        }
        let place = *self.places.entry(record).or_insert(lsn);
        if place == lsn {
            return Ok(());
        }
        let event = self.records.get(&place).map_or(0, |(_, event)| *event);
        let facts = format!("record {record} is in the log twice, at LSN {place} and at LSN {lsn}");
        Err(broken("Q3", "record appended twice", facts).seen_in(&[event]))
    }
}

fn broken(invariant: &'static str, shape: &str, facts: String) -> Violation {
    TerritoryLog::broken(invariant, shape, facts)
}

impl Follows for TerritoryLog {
    fn follow(&mut self, event: Event, _: &Observed) -> Result<(), Violation> {
        match event {
            Event::BackedUp {} => self.backup.clone_from(&self.logs),
            Event::Restored {} => {
                for (reader, Reader { log, .. }) in &self.readers {
                    self.outdated.entry(*reader).or_insert_with(|| self.logs.get(log).cloned().unwrap_or_default());
                }
                self.logs.clone_from(&self.backup);
                for epochs in self.epochs.values_mut() {
                    epochs.restore();
                }
            }
            Event::TrimAsked { log, below } => {
                let known = self.given_up.entry(log).or_default();
                *known = below.max(*known);
            }
            Event::Elected { group, epoch } => {
                let Some(log) = Epochs::log_of(group.as_deref()) else { return Ok(()) };
                if self.is_undone(log, epoch) {
                    let facts = format!("log {log} begins epoch {epoch}, which it had reached before the restore");
                    return Err(broken("Q2", "epoch repeats after a restore", facts));
                }
                self.epochs.entry(log).or_default().begin(epoch);
            }
            Event::Acked { .. } | Event::Shortened { .. } => {}
        }
        Ok(())
    }
}

impl TerritoryLog {
    fn is_undone(&self, log: u32, epoch: u64) -> bool {
        self.epochs.get(&log).is_some_and(|epochs| epochs.is_undone(epoch))
    }

    /// An owner from before a restore must not get the log back as if nothing had happened.
    fn check_owner(&mut self, log: u32, epoch: u64, again: bool, seen: &Observed) -> Result<(), Violation> {
        match self.owners.insert(seen.process, epoch) {
            Some(before) if again && self.is_undone(log, before) && !self.is_undone(log, epoch) => {
                let facts = format!("the owner of log {log} in epoch {before} goes on in epoch {epoch}");
                Err(broken("Q2", "owner is not told of a restore", facts))
            }
            _ => Ok(()),
        }
    }

    /// A record that was appended after a restore must not reach a reader from before it.
    fn check_history(&self, log: u32, lsn: u64, record: u64) -> Result<(), Violation> {
        let (Some(shown), Some(known)) = (self.shown_late.get(&record), self.logs.get(&log)) else { return Ok(()) };
        match known.acked.get(&lsn) {
            Some((epoch, acked)) if !self.is_undone(log, *epoch) && known.places.get(&record) == Some(&lsn) => {
                let facts = format!("LSN {lsn} of log {log} is from after the restore, and its reader from before");
                Err(broken("Q3", "reader is not told of a restore", facts).seen_in(&[*shown, *acked]))
            }
            _ => Ok(()),
        }
    }

    fn shown(&mut self, log: u32, lsn: u64, seen: &Observed) -> Result<(), Violation> {
        let Some(Reader { next, event, .. }) = self.readers.get_mut(&seen.process).filter(|reader| reader.log == log)
        else {
            return Err(Self::invalid_fact(seen, "the reader has not started"));
        };
        let expected = *next;
        let before = *event;
        *next = lsn + 1;
        *event = seen.event;
        if lsn == expected {
            return Ok(());
        }
        let facts = format!("{} got LSN {lsn} of log {log}, and the next is LSN {expected}", name_of(seen.process));
        let shape = if lsn < expected { "reader gets a record again" } else { "reader misses a record" };
        Err(broken("Q3", shape, facts).seen_in(&[before]))
    }
}

impl Oracle for TerritoryLog {
    type Fact = Fact;
    const NAME: &'static str = "territory_log";
    const ABOUT: &'static str = "acknowledged records stay in a territory's log, once and in order, whoever owns it";
    const INVARIANTS: &'static [&'static str] = &["Q1", "Q2", "Q3", Violation::MARKS];

    fn see(&mut self, fact: Fact, seen: &Observed) -> Result<(), Violation> {
        if let Fact::Opened { log, epoch, again, .. } = fact {
            self.check_owner(log, epoch, again, seen)?;
        }
        match fact {
            Fact::Opened { log, epoch, .. } | Fact::Served { log, epoch, .. } | Fact::Acked { log, epoch, .. }
                if self.is_undone(log, epoch) =>
            {
                Ok(())
            }
            Fact::Opened { log, epoch, next, again } => {
                self.logs.entry(log).or_default().opened(epoch, next, Some(again), seen)
            }
            Fact::Served { log, epoch, next } => self.logs.entry(log).or_default().opened(epoch, next, None, seen),
            Fact::Acked { log, epoch, lsn, record } => {
                self.logs.entry(log).or_default().acked(epoch, lsn, record, seen)?;
                self.check_history(log, lsn, record)
            }
            Fact::Refused { log, record } => {
                self.logs.entry(log).or_default().refused.insert(record, seen.event);
                Ok(())
            }
            Fact::Reading { log } => {
                self.outdated.remove(&seen.process);
                self.readers.insert(seen.process, Reader { log, next: 1, event: seen.event });
                Ok(())
            }
            Fact::Shown { log, lsn, record } => {
                self.shown(log, lsn, seen)?;
                let Some(history) = self.outdated.get_mut(&seen.process) else {
                    let log = self.logs.entry(log).or_default();
                    log.shown = log.shown.max(lsn);
                    return log.place(lsn, record, seen);
                };
                history.place(lsn, record, seen)?;
                self.shown_late.insert(record, seen.event);
                self.check_history(log, lsn, record)
            }
            Fact::Skipped { log, start, holds } => {
                let Some(Reader { next, event, .. }) = self.readers.get_mut(&seen.process) else {
                    return Err(Self::invalid_fact(seen, "the reader has not started"));
                };
                let lacks = *next;
                let before = std::mem::replace(event, seen.event);
                *next = start.max(*next);
                if !holds || start <= lacks || self.given_up.get(&log).is_some_and(|below| start <= *below) {
                    return Ok(());
                }
                let facts = format!("log {log} now begins at LSN {start}, and its reader still needs LSN {lacks}");
                Err(broken("Q1", "needed records trimmed", facts).of_loss().seen_in(&[before]))
            }
        }
    }

    fn counts(&self, fact: &Fact) -> bool {
        !matches!(fact, Fact::Reading { .. } | Fact::Refused { .. })
    }

    fn ended(&mut self, process: ProcessId) {
        self.readers.remove(&process);
        self.outdated.remove(&process);
    }

    /// Each reader gets everything that was acknowledged.
    fn waits_for(&self) -> Option<String> {
        self.readers.iter().find_map(|(reader, Reader { log, next, .. })| {
            if self.outdated.contains_key(reader) {
                return Some(format!("reader {} still has to notice the restore of log {log}", reader.0));
            }
            let (last, _) = self.logs.get(log)?.acked.last_key_value()?;
            (next <= last).then(|| format!("reader {} still has to get LSN {next} to {last} of log {log}", reader.0))
        })
    }

    fn excuse(&mut self, process: ProcessId) {
        self.readers.remove(&process);
    }

    fn promises(&self) -> Option<Promises> {
        let acked = self.logs.values().map(|log| log.acked.len()).sum();
        Some(Promises::new(acked, "acknowledged", self.logs.values().map(Log::tested).sum(), "read or recovered"))
    }
}
