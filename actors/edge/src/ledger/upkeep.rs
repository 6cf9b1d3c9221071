//! Keeps the log short by sealing its records, and trims and repairs the sealed part.

use super::Ledger;
use super::sealed::{Repair, Row, Sealed};
use crate::storage::{DIRECTORY, weight};
use component::Ctx;
use contract::fact::Meaning;
use contract::{DiskError, Duration, Halt, limit, mark};
use log::{Failure, Reserve};

/// The log is sealed at this many records or bytes. They bound the work of a start and the size of a sealed file.
pub(super) const SEAL_RECORDS: usize = 8_192;
const SEAL_BYTES: usize = 4 << 20;
/// Upkeep pauses for this long after the disk has refused it, because each attempt is expensive.
const PAUSE: Duration = Duration::from_secs(1);
/// An operator creates this file to give up the ids that a damaged index has lost. It counts for one repair.
pub(super) const FORGET_IDS: &str = "forget-ids";

/// Why a request gets no reply.
#[derive(Debug)]
pub(super) enum Unserved {
    /// The disk refuses for now, and the sender will retry.
    Refused(DiskError),
    Halt(Halt),
}

impl From<Failure> for Unserved {
    fn from(failure: Failure) -> Unserved {
        match failure {
            Failure::Refused(error) => Unserved::Refused(error),
            other => Unserved::Halt(other.into()),
        }
    }
}

impl From<Halt> for Unserved {
    fn from(halt: Halt) -> Unserved {
        Unserved::Halt(halt)
    }
}

impl Ledger {
    /// Does a bounded amount of merging and sealing. Returns whether it made progress.
    pub(super) fn upkeep(&mut self, ctx: &mut Ctx<'_, Self>) -> Result<bool, Halt> {
        if ctx.now() < self.paused_until {
            return Ok(false);
        }
        let progress = self.with_index(ctx, Sealed::merge_step).and_then(|has_merged| {
            // A merge goes first, so that a long log of an earlier release does not become thousands of runs.
            let is_due = self.is_seal_due(ctx) && !(has_merged && self.index.len() > 2 * SEAL_RECORDS);
            if is_due {
                self.seal(ctx)?;
            }
            Ok(has_merged || is_due)
        });
        match progress {
            Ok(progress) => Ok(progress),
            Err(Unserved::Halt(halt)) => Err(halt),
            Err(Unserved::Refused(error)) => {
                self.pause_upkeep(error, ctx);
                Ok(false)
            }
        }
    }

    pub(super) fn pause_upkeep(&mut self, error: DiskError, ctx: &mut Ctx<'_, Self>) {
        ctx.mark(mark!("edge.ledger_upkeep_failed", error = error.to_string()));
        self.sealed.remove_unused(&mut ctx.disk());
        self.paused_until = ctx.now() + PAUSE;
    }

    /// Takes one step in deleting the records before `first`. It may use the disk's reserve, since it frees space.
    pub(super) fn trim(&mut self, first: u64, ctx: &mut Ctx<'_, Self>) -> Result<(), Unserved> {
        let first = self.sealed.trim_step_end(first);
        // This is the last chance to rebuild a damaged index from those records.
        self.with_index(ctx, |sealed, ctx| sealed.verify_ids_before(first, &mut ctx.disk()))?;
        // Only sealed records can be trimmed. Those that already are go first, which makes room to seal the others.
        loop {
            self.cut_log(ctx)?;
            let sealed_to = self.sealed.manifest().next();
            self.sealed.trim(first.min(sealed_to), &mut ctx.disk())?;
            if first < sealed_to || self.index.len() == 0 {
                return Ok(());
            }
            self.seal(ctx)?;
        }
    }

    /// Runs an operation on the sealed index, and repairs the index if the operation finds it damaged.
    pub(super) fn with_index<T>(
        &mut self,
        ctx: &mut Ctx<'_, Self>,
        operation: impl Fn(&mut Sealed, &mut Ctx<'_, Self>) -> Result<T, Failure>,
    ) -> Result<T, Unserved> {
        let file = match operation(&mut self.sealed, ctx) {
            Err(Failure::Damaged { file, .. }) => file,
            result => return Ok(result?),
        };
        if ctx.now() < self.paused_until {
            return Err(Unserved::Refused(DiskError::Io));
        }
        let may_forget = ctx.disk().exists(FORGET_IDS).map_err(Unserved::Refused)?;
        let repair = self.sealed.repair_index(may_forget, ctx);
        if let Err(Failure::Refused(error)) = repair {
            self.pause_upkeep(error, ctx);
        }
        match repair? {
            Repair::Needless => {}
            Repair::Done { forgotten } => {
                if may_forget {
                    let _ = ctx.disk().unlink(FORGET_IDS).and_then(|()| ctx.disk().sync_dir(DIRECTORY));
                }
                let rebuilt =
                    mark!("edge.ledger_index_rebuilt", file = file, forgotten_ids = forgotten, settled = true);
                ctx.mark(rebuilt.with_meaning(Meaning::Damage));
            }
            Repair::Incomplete { missing } => {
                ctx.mark(mark!("edge.ledger_rot", ids = missing).with_meaning(Meaning::Damage));
                return Err(Unserved::Halt(Halt::new(format!(
                    "the ledger's index has lost the ids of {missing} trimmed or unreadable records: restore it, or create \
                     the empty file `{FORGET_IDS}` beside it to accept duplicates of those (file {file})"
                ))));
            }
        }
        Ok(operation(&mut self.sealed, ctx)?)
    }

    pub(super) fn is_seal_due(&self, ctx: &mut Ctx<'_, Self>) -> bool {
        let is_full = self.index.len() >= self.seal_records(ctx) || self.index.bytes >= SEAL_BYTES;
        is_full && Reserve::room(&mut ctx.disk()) > 2 * self.index.bytes.min(SEAL_BYTES) as u64
    }

    /// Simulations lower the limit only after the first seal, so that stored runs keep their disk calls.
    fn seal_records(&self, ctx: &mut Ctx<'_, Self>) -> usize {
        if self.sealed.is_empty() { SEAL_RECORDS } else { limit!(ctx, SEAL_RECORDS, 1) }
    }

    /// Moves the oldest records of the log to one sealed file.
    fn seal(&mut self, ctx: &mut Ctx<'_, Self>) -> Result<(), Failure> {
        let first = self.sealed.manifest().next();
        let count = self.index.len().min(self.seal_records(ctx));
        let mut rows = Vec::with_capacity(count);
        let mut bytes = 0;
        while rows.len() < count && bytes < SEAL_BYTES {
            let found = self.log.read(first + rows.len() as u64, &mut ctx.disk())?;
            assert!(!found.is_empty(), "the log has every record that is not sealed");
            for (lsn, record) in found.into_iter().take(count - rows.len()) {
                bytes += weight(&record);
                rows.push(Row { record, digest: self.index.digest(lsn) });
            }
        }
        self.sealed.append(&rows, ctx)?;
        for row in &rows {
            self.index.remove_oldest(&row.record);
        }
        ctx.mark(mark!("edge.ledger_sealed", first_lsn = first, records = rows.len()));
        self.cut_log(ctx)
    }

    fn cut_log(&mut self, ctx: &mut Ctx<'_, Self>) -> Result<(), Failure> {
        let start = self.sealed.manifest().next();
        if self.log.start() < start { self.log.cut_before(start, &mut ctx.disk()) } else { Ok(()) }
    }
}
