//! The oracle for stores.

use super::fact::Fact;
use super::history::{Buffered, History, ORACLE, Upset};
use component::Oracle;
use component::oracle::{Promises, Violation};
use contract::{Observed, ProcessId};
use scenario::panics::without_numbers;
use std::collections::BTreeMap;

/// The oracle `commits`: a store keeps what it acknowledged (C1), returns only what was committed (C2), and shows all of a
/// batch or none (C3). Once healed, it opens. Unless `mix` is 0, reads succeed on a healthy disk (C4), and scans,
/// snapshots and backups agree with them (C5). Writes succeed until a disk call fails (C6).
///
/// A batch that failed or was interrupted may appear and disappear at any time, as a whole.
#[derive(Clone, Debug, Default)]
pub struct Commits {
    stores: BTreeMap<ProcessId, History>,
}

impl Oracle for Commits {
    type Fact = Fact;
    const NAME: &'static str = ORACLE;
    const ABOUT: &'static str = "a store keeps each acknowledged batch, whole, and nothing else";
    const INVARIANTS: &'static [&'static str] = &["C1", "C2", "C3", "C4", "C5", "C6", Violation::MARKS];

    fn see(&mut self, fact: Fact, seen: &Observed) -> Result<(), Violation> {
        if matches!(fact, Fact::Done {} | Fact::Exited { .. } | Fact::DiskFailed {} | Fact::ColdStart {})
            && !self.stores.contains_key(&seen.process)
        {
            return Ok(());
        }
        let history = self.stores.entry(seen.process).or_default();
        match fact {
            Fact::Opening {} => history.open(),
            Fact::Began { batch, puts, deletes } => history.begin(batch, puts, deletes, seen.event),
            Fact::Committed { batch, durable } => {
                if !history.acknowledge(batch, durable, seen.event) {
                    return Err(Self::invalid_fact(seen, "this batch is not in progress"));
                }
            }
            Fact::Found { keys, batches } => history.check(&keys.into_iter().zip(batches).collect())?,
            Fact::Garbled { key } => return Err(history.never_committed(key)),
            Fact::Failed { why } => history.last_error = why,
            Fact::Done {} => history.is_done = true,
            Fact::Promises { survives_close, survives_crash } => {
                history.start(seen.incarnation, Buffered { survives_close, survives_crash });
            }
            Fact::Tagged { words } => history.tags.extend(words),
            Fact::Closed {} => history.is_closed = true,
            Fact::Synced {} => history.sync(),
            Fact::Maintaining {} => history.upset(Upset::Maintenance),
            Fact::Checked {} => history.upset(Upset::Check),
            Fact::DiskFailed {} => history.note_disk_error(),
            Fact::ColdStart {} => history.upset(Upset::PowerLoss),
            Fact::Exited { reason } => history.upset(match reason.as_deref() {
                Some("power") => Upset::PowerLoss,
                Some("halt") => Upset::Reopening,
                _ => Upset::Crash,
            }),
            Fact::Unreadable { .. } if history.is_disk_suspect => {}
            Fact::Unreadable { call, why } => {
                let facts = format!("{call} fails on a healthy disk: {}", why.unwrap_or_default());
                return Err(Self::broken("C4", &without_numbers(&facts), facts));
            }
            // A store may stay read-only after an error, even if it is opened again.
            Fact::Unwritable { .. } if history.has_disk_failed => {}
            Fact::Unwritable { call, why } => {
                let facts = format!("{call} fails on a healthy disk: {}", why.unwrap_or_default());
                return Err(Self::broken("C6", &without_numbers(&facts), facts));
            }
            Fact::Differs { view, key } => {
                let shape = format!("{view} differs from reads of single keys");
                return Err(Self::broken("C5", &history.tagged(&shape), format!("{shape}, first at {key}")));
            }
        }
        Ok(())
    }

    fn counts(&self, fact: &Fact) -> bool {
        matches!(fact, Fact::Found { keys, .. } if !keys.is_empty())
    }

    fn ended(&mut self, process: ProcessId) {
        self.stores.entry(process).and_modify(|history| history.is_done = false);
    }

    fn waits_for(&self) -> Option<String> {
        if self.stores.is_empty() {
            return Some("no store has been opened".to_owned());
        }
        Some(match &self.stores.values().find(|history| !history.is_done)?.last_error {
            Some(error) => format!("the store keeps failing: {error}"),
            None => "the store has not finished its work".to_owned(),
        })
    }

    fn promises(&self) -> Option<Promises> {
        let acknowledged = self.stores.values().map(|history| history.acknowledged).sum();
        let read_back = self.stores.values().map(|history| history.read_back).sum();
        let promises = Promises::new(acknowledged, "acknowledged", read_back, "read back");
        Some(promises.with_advice("raise `limits.requests`, or leave the store more time between faults"))
    }
}

#[cfg(test)]
mod tests {
    use super::Commits;

    /// Batch 1 is durable, 2 is buffered, and 3 was never acknowledged.
    fn check(rest: &str) {
        let start = "store commits.opening
            store commits.began batch=1 puts=[1 2] deletes=[]
            store commits.committed batch=1 durable=true
            store commits.began batch=2 puts=[3] deletes=[1]
            store commits.committed batch=2
            store commits.began batch=3 puts=[2 4] deletes=[]";
        component::trial::check(component::oracle::<Commits>(), &format!("{start}\n{rest}"));
    }

    #[test]
    fn what_was_not_promised_may_come_and_go() {
        check(
            "store commits.found keys=[2 3] batches=[1 2]
             store#2 commits.opening
             store#2 commits.found keys=[2 3 4] batches=[3 2 3]
             store#2 commits.found keys=[1 2] batches=[1 1]
             store#2 commits.failed why=corrupt
             pending keeps failing: corrupt
             store#2 workload.done
             pending nothing",
        );
    }

    #[test]
    fn a_buffered_batch_survives_what_was_promised() {
        const CLOSE: &str = "store commits.promises survives_close=true";
        const CRASH: &str = "store commits.promises survives_close=true survives_crash=true";
        for (first, second, verdict) in [
            ("store commits.synced", "store system.exit reason=power", " <- C1"),
            ("store commits.opening", "store commits.synced", ""),
            (CLOSE, "store commits.closed", " <- C1"),
            (CLOSE, "store system.exit reason=crash", ""),
            (CRASH, "store system.exit reason=crash", " <- C1"),
            (CRASH, "store system.exit reason=power", ""),
            (CRASH, "store#2 hosted.cold_start", ""),
            (CRASH, "store hosted.disk_failed", ""),
        ] {
            let loss = "store#2 commits.opening\nstore#2 commits.found keys=[1 2] batches=[1 1]";
            check(&format!("{first}\n{second}\n{loss}{verdict}"));
        }
    }

    #[test]
    fn a_disk_error_excuses_reads_until_the_store_is_opened_again() {
        check(
            "store hosted.disk_failed
             store commits.unreadable call=scan why=poisoned
             store commits.opening
             store commits.unreadable call=scan why=corrupt <- C4",
        );
    }

    #[test]
    fn bad_histories_are_rejected() {
        check("store commits.found keys=[1 2] batches=[1 1] <- C1");
        check("store commits.opening\nstore commits.found keys=[3] batches=[2] <- C1");
        check("store commits.found keys=[2 3] batches=[1 9] <- C2");
        check("store commits.found keys=[2 3 5] batches=[1 2 1] <- C2");
        check("store commits.differs view=scan key=a <- C5");
        check("store commits.garbled key=2 <- C2");
        check("store commits.found keys=[2 3 4] batches=[1 2 3] <- C3");
        check("store commits.opening\nstore commits.found keys=[1 2 3] batches=[1 1 2] <- C3");
    }
}
