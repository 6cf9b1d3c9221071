//! Raft's write-ahead log. A node's *append process* is the only writer of its entries, its votes and its snapshot.
//!
//! | file | contents |
//! |---|---|
//! | `wal-<n>-…` | the log: a head, entries, and one step per write; the file with the highest number is current |
//! | `snapshot-<n>-…` | the pages of a snapshot, durable before a log file names it |
//! | `<name>-damaged` | a file that has lost data |
//! | `<name>-cut` | the torn tail of a log file |
//! | `cache.spare` | filler, which a start on a full disk shortens |
//!
//! A write is one append and one sync, and is confirmed after that. A write with a snapshot, or to a file that has
//! grown long, creates a new log file with everything that is still needed. The kept entries are also in memory and are
//! served from there, as the members of a cluster hold them in memory anyway.
//!
//! **Seals.** When writes pause, one more record follows the last. Damage before it is corruption, not a torn write.
//!
//! **Errors.** A failed append (no space, a device error) is cut off and retried after [`Config::retry_after`]; to the
//! member the disk looks slow. After a failed sync or rename it is unknown what is durable, so the process halts, and
//! its next start writes everything to new files ([`recovery`] lists what a start may find).
//!
//! A snapshot that the member has taken itself is given up if it does not fit, because the writes that would make room wait
//! behind it. The session then ends, and the member starts over from its disk.
//!
//! **Sessions.** A member that starts opens a session, which ends every earlier one. So the writes of at most one
//! member are done, each once, in the order of their numbers.

mod ahead;
mod kept;
pub mod message;
pub mod record;
pub mod recovery;
mod segment;
mod session;
mod spare;

use crate::raft::fitting;
use crate::raft::restore::raise_term;
use ahead::Ahead;
use component::operator::restored_at;
use component::{Call, Ctx, Service};
use contract::fact::Meaning;
use contract::{Actor, Blob, Context, Disk, DiskError, Duration, Halt, Time, limit, mark};
use kept::{Kept, Snapshot};
use log::{Failure, Names, Reserve, Segment};
use message::{AHEAD, Answer, Ask, Founding, Request, Task, Write};
use record::{Says, Step};
use recovery::Verdict;
use segment::{LOG, SNAPSHOT, STEP_BYTES};
use session::{Queued, Session};
use spare::Spare;
use std::borrow::Cow;
use std::sync::Arc;

/// A snapshot up to this size is taken at once, and as often as the settings say.
const SMALL_SNAPSHOT_BYTES: usize = 256 << 10;

/// How long a snapshot may keep later writes waiting for space.
const SNAPSHOT_PATIENCE: Duration = Duration::from_secs(2);

/// The member and its append process must agree on which snapshots are small.
pub(crate) fn small_snapshot_bytes<A: Actor>(ctx: &mut Context<'_, A>) -> usize {
    limit!(ctx, SMALL_SNAPSHOT_BYTES, 256)
}

component::config! {
    /// Configuration of an append process.
    #[derive(Copy, PartialEq, Eq)]
    pub struct Config in "wal_" {
        seal_after: Duration = millis(50, 1..=10_000, "idle time after which the log's last write is marked as complete"),
        retry_after: Duration = millis(20, 1..=10_000, "time until a failed append is retried"),
        window: u64 = count(64, 1..=4_096, "the most writes that are buffered when they arrive out of order"),
        pages: u32 = count(65_536, 1..=1 << 20, "no effect: a snapshot may have any number of pages"),
        reply_bytes: usize = bytes(256 << 10, 1..=512 << 10, "the most bytes of entries in a reply, unless it has only one"),
        sector_bytes: usize = bytes(512, 0..=64 << 10, "the disk's sector size; a seal is this far from the last write"),
        file_bytes: u64 = bytes(64 << 20, 1 << 10..=1 << 40, "the size above which a log file is rewritten"),
    }
}

impl Default for Config {
    fn default() -> Self {
        let Ok(config) = component::config::defaults() else { unreachable!("it is made of knobs alone") };
        config
    }
}

/// The append process's timers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    /// Retry a failed append.
    Retry,
    /// There was no write for a while: seal the log.
    Seal,
}

/// The append process of a node.
#[derive(Clone, Debug)]
pub struct Log {
    config: Arc<Config>,
    kept: Kept,
    names: Names,
    file: Segment,
    /// The file's length when it was created.
    initial_len: u64,
    session: Option<Session>,
    ahead: Ahead,
    spare: Spare,
    /// Since when the next task has found no space.
    full_since: Option<Time>,
}

/// Why a task was not done.
enum TaskError {
    /// A disk operation failed.
    Disk(Failure),
    /// The request is invalid: the member must start over from the disk.
    Invalid(&'static str),
}

impl From<Failure> for TaskError {
    fn from(failure: Failure) -> Self {
        TaskError::Disk(failure)
    }
}

impl Service for Log {
    type Config = Config;
    type Heard = component::Request<Request>;
    type Timer = Timer;

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let fresh = ctx.random().max(1);
        let mut names = Names::new(ctx.random());
        let restored = restored_at(&mut ctx.disk())?;
        let mut logs = names.find(LOG, &mut ctx.disk())?;
        let mut snapshots = names.find(SNAPSHOT, &mut ctx.disk())?;
        let recovered = recovery::read(&logs, &snapshots, fresh, &mut ctx.disk())?;
        emit_recovery(&recovered.verdict, &recovered.kept, ctx);
        // Damaged files get a second name before the old names are removed below.
        recovery::keep_evidence(&logs, &snapshots, &recovered, &mut ctx.disk())?;
        let mut kept = recovered.kept;
        if let Some(at) = restored {
            kept.hard = raise_term(kept.hard, at);
        }
        let snapshot = kept.snapshot.as_ref().map(|snapshot| snapshot.name);
        if logs.len() == 1 && matches!(recovered.verdict, Verdict::Whole { .. }) {
            // An unfinished snapshot may have taken the space that the copy needs.
            for name in snapshots.extract_if(.., |name| snapshot.is_none_or(|used| name.number > used.number)) {
                let _ = ctx.disk().unlink(&name.to_string());
            }
        }
        // The log is copied before any request is served: what was read may exist only in the page cache.
        let mut file = segment::create(names.next(LOG), &kept, config.sector_bytes, &mut ctx.disk());
        if let (Err(Failure::Refused(DiskError::NoSpace)), Verdict::Whole { torn }) = (&file, recovered.verdict)
            && let Some(newest) = logs.pop()
        {
            let replaced: Vec<_> =
                logs.drain(..).chain(snapshots.extract_if(.., |name| Some(*name) != snapshot)).collect();
            let disk = &mut ctx.disk();
            file = spare::continue_log(newest, torn, &replaced, &kept, config.sector_bytes, &mut names, disk);
            ctx.mark(mark!("wal.no_room_for_copy"));
        }
        let file = file.map_err(halt)?;
        // The old files go last, so that a crash at any point leaves a complete log.
        for name in logs.iter().chain(&snapshots).filter(|name| Some(**name) != snapshot) {
            if let Err(error) = ctx.disk().unlink(&name.to_string()) {
                // The next boot removes files that are left over.
                ctx.mark(mark!("wal.left_behind", error = error.to_string()));
            }
        }
        let mut spare = Spare::default();
        spare.replenish(&mut ctx.disk());
        Ok(Log {
            config: Arc::clone(config),
            kept,
            names,
            initial_len: file.len(),
            file,
            session: None,
            ahead: Ahead::default(),
            spare,
            full_since: None,
        })
    }

    fn hear(&mut self, heard: component::Request<Request>, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let component::Request { call, question: Request { session: asked, ask } } = heard;
        if ask == Ask::Open {
            self.open(call, ctx);
            return Ok(());
        }
        let Some(session) = self.session.as_mut().filter(|session| session.id == asked) else {
            call.reply(Answer::Ended, ctx);
            return Ok(());
        };
        match ask {
            Ask::Open => unreachable!("it needs no session"),
            Ask::Entries { from } => {
                // A reply starts at `from` or is empty.
                let asked = if from < self.kept.log.first() { u64::MAX } else { from };
                let entries = fitting(self.kept.log.from(asked), self.config.reply_bytes);
                call.reply(Answer::Entries(entries), ctx);
            }
            Ask::Page { page } => {
                // A missing page is requested only by a late duplicate, after the snapshot was replaced: nobody waits
                // for it.
                if let Some(data) = self.kept.pages().get(page as usize) {
                    call.reply(Answer::Page(data.clone()), ctx);
                }
            }
            Ask::Stage { seq: seq @ AHEAD.., page, data } => {
                return self.write_ahead(call, seq - AHEAD, page, data, ctx);
            }
            Ask::Stage { seq, .. } if seq <= session.done() => call.reply(Answer::Staged, ctx),
            Ask::Stage { seq, page, data } if session.awaits(seq, self.config.window) => {
                session.stage(seq, page, data);
                call.reply(Answer::Staged, ctx);
                return self.advance(ctx);
            }
            Ask::Save { seq, .. } if seq <= session.done() => call.reply(Answer::Saved, ctx),
            Ask::Save { seq, task } if session.awaits(seq, self.config.window) => {
                session.add(seq, task, call);
                return self.advance(ctx);
            }
            // The member will send it again.
            Ask::Stage { seq, .. } | Ask::Save { seq, .. } => ctx.mark(mark!("wal.too_early", seq = seq)),
        }
        Ok(())
    }

    fn wake(&mut self, timer: Timer, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match timer {
            Timer::Retry => self.advance(ctx),
            Timer::Seal => self.seal(ctx),
        }
    }
}

/// The supervisor restarts the process, which then tries again.
fn halt(failure: Failure) -> Halt {
    match failure {
        Failure::TooLong => Halt::new("a write does not fit one append: make append_bytes or page_bytes smaller"),
        failure => failure.into(),
    }
}

fn emit_recovery(verdict: &Verdict, kept: &Kept, ctx: &mut Ctx<'_, Log>) {
    match verdict {
        Verdict::Fresh | Verdict::Whole { torn: 0 } => {}
        Verdict::Whole { torn } => ctx.mark(mark!("wal.tail_cut", bytes = *torn).with_meaning(Meaning::TornWrite)),
        Verdict::Rotten { claim } => {
            ctx.mark(
                mark!("wal.rot", claim_term = claim.term, claim_index = claim.index).with_meaning(Meaning::Damage),
            );
        }
        Verdict::Forgotten => ctx.mark(mark!("wal.disk_forgotten")),
    }
    let first = kept.log.first();
    let last = kept.log.last().index;
    ctx.mark(mark!("wal.recovered", disk = kept.disk, term = kept.hard.term, first = first, last = last));
}

impl Log {
    /// Opens a session. A repeated request gets the same session.
    fn open(&mut self, call: Call<Request>, ctx: &mut Ctx<'_, Self>) {
        let session = match &self.session {
            Some(session) if session.opened_by == call.id && session.done() == 0 => session.id,
            _ => {
                let id = ctx.random().max(1);
                ctx.mark(mark!("wal.session", id = id));
                self.session = Some(Session::new(id, call.id));
                self.ahead.remove(&mut ctx.disk());
                id
            }
        };
        call.reply(Answer::Opened { session, held: Box::new(self.kept.held()) }, ctx);
    }

    fn write_ahead(
        &mut self,
        call: Call<Request>,
        index: u64,
        page: u32,
        data: Blob,
        ctx: &mut Ctx<'_, Self>,
    ) -> Result<(), Halt> {
        if index <= self.kept.covered().index {
            call.reply(Answer::Staged, ctx);
            return Ok(());
        }
        match self.ahead.add(index, page, data, &mut self.names, &mut ctx.disk()) {
            Ok(()) => call.reply(Answer::Staged, ctx),
            // The member will send it again.
            Err(Failure::Refused(error)) => ctx.mark(mark!("wal.append_failed", error = error.to_string())),
            Err(failure) => return Err(halt(failure)),
        }
        Ok(())
    }

    /// Does the tasks that are ready, in order.
    fn advance(&mut self, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        while !ctx.timer_is_set(Timer::Retry) {
            let next = self.session.as_mut().and_then(|session| session.take_next(&self.ahead));
            let Some((Queued { task, call }, pages)) = next else { break };
            let done = match &task {
                Task::Found(founding) => self.found(founding, &mut ctx.disk()),
                Task::Write(write) => self.write(write, pages, ctx),
            };
            let is_full = matches!(done, Err(TaskError::Disk(Failure::Refused(DiskError::NoSpace))));
            self.full_since = is_full.then(|| self.full_since.unwrap_or(ctx.now()));
            if self.full_since.is_some_and(|since| ctx.now().since(since) >= SNAPSHOT_PATIENCE) && self.compacts(&task)
            {
                ctx.mark(mark!("wal.snapshot_given_up"));
                call.reply(Answer::Ended, ctx);
                (self.session, self.full_since) = (None, None);
                break;
            }
            let Some(session) = &mut self.session else { unreachable!("its task was taken") };
            match done {
                Ok(()) => {
                    session.finish();
                    call.reply(Answer::Saved, ctx);
                    ctx.set_timer(Timer::Seal, self.config.seal_after);
                }
                Err(TaskError::Invalid(why)) => {
                    ctx.mark(mark!("wal.refused", why = why));
                    call.reply(Answer::Ended, ctx);
                    self.session = None;
                }
                Err(TaskError::Disk(Failure::Refused(error))) => {
                    ctx.mark(mark!("wal.append_failed", error = error.to_string()));
                    ctx.set_timer(Timer::Retry, self.config.retry_after);
                    session.put_back(task, call);
                }
                Err(TaskError::Disk(failure)) => return Err(halt(failure)),
            }
        }
        Ok(())
    }

    /// Whether a task has a snapshot of entries that the log still holds. It may never fit, because the entries that came while
    /// it was written need a second copy, and the deletes that would make room wait behind it.
    fn compacts(&self, task: &Task) -> bool {
        let Task::Write(Write { snapshot: Some((meta, _)), .. }) = task else { return false };
        meta.at.index <= self.kept.log.last().index
    }

    fn found(&mut self, founding: &Founding, disk: &mut Disk<'_>) -> Result<(), TaskError> {
        if self.kept.founding.as_ref().is_some_and(|known| known != founding) {
            return Err(TaskError::Invalid("the disk belongs to another cluster"));
        }
        let founded = Kept { founding: Some(founding.clone()), ..self.kept.clone() };
        segment::seal(&mut self.file, &founded, self.config.sector_bytes, disk)?;
        self.kept = founded;
        Ok(())
    }

    fn write(&mut self, write: &Write, pages: Vec<Blob>, ctx: &mut Ctx<'_, Self>) -> Result<(), TaskError> {
        let early = ctx.choose("wal.rewrite_early");
        // An optional copy that does not fit would block the snapshot that frees space.
        let copies = (early || self.is_long(ctx)) && Reserve::room(&mut ctx.disk()) > self.file.len();
        if write.snapshot.is_some() || copies {
            return self.rewrite(write, pages, limit!(ctx, STEP_BYTES, 128), &mut ctx.disk());
        }
        let (previous, entries) = self.kept.fit(write).map_err(TaskError::Invalid)?;
        let step = Step {
            hard: write.hard,
            keep_from: self.kept.keep_from.max(write.keep_from),
            previous,
            says: Says::Entries(Cow::Borrowed(entries)),
        };
        // The spare file grows first: after a crash on a full disk, recovery needs its room to copy this append.
        let needed = spare::start_bytes(entries, self.config.sector_bytes);
        self.spare.grow_to(needed, &mut ctx.disk());
        self.file.append(&[step], &mut ctx.disk())?;
        self.spare.shrink_to(needed, &mut ctx.disk());
        // Memory changes only after the sync, so that a failed append can be retried.
        self.kept.apply(write, (previous, entries));
        Ok(())
    }

    /// Whether the file exceeds its limit and has more than doubled since it was created. Behind a large snapshot the log
    /// grows as large before the next one, and a rewrite would free nothing.
    fn is_long(&self, ctx: &mut Ctx<'_, Self>) -> bool {
        let pages = self.kept.pages();
        let needed = pages.len().saturating_sub(1) * pages.first().map_or(0, |page| page.len());
        let slack = needed.saturating_sub(small_snapshot_bytes(ctx)) as u64;
        self.file.len() > self.config.file_bytes + slack && self.file.len() / 2 > self.initial_len
    }

    /// Does a write by creating a new log file, and removes the files that this replaces.
    fn rewrite(
        &mut self,
        write: &Write,
        pages: Vec<Blob>,
        step_bytes: usize,
        disk: &mut Disk<'_>,
    ) -> Result<(), TaskError> {
        // The new state is built on a copy, so that a failure leaves the old one intact.
        let mut next = self.kept.clone();
        let mut unwritten_snapshot = None;
        if let Some((meta, page_count)) = &write.snapshot {
            if *page_count == 0 || meta.at.index < next.covered().index {
                return Err(TaskError::Invalid("a snapshot has pages and goes forward"));
            }
            if let Some(written) = self.ahead.named_by(write) {
                next.install(written);
            } else {
                let name = self.names.next(SNAPSHOT);
                next.install(Snapshot { meta: meta.clone(), pages, name });
                unwritten_snapshot = Some(name);
            }
        }
        let addition = next.fit(write).map_err(TaskError::Invalid)?;
        next.apply(write, addition);

        // The snapshot is durable before the log file that names it. Creating that file is the commit point.
        if let Some(name) = unwritten_snapshot {
            segment::write_snapshot(name, next.pages(), disk)?;
        }
        let created = segment::create_in_steps(self.names.next(LOG), &next, self.config.sector_bytes, step_bytes, disk);
        // After any other failure the log file may exist, and then needs its snapshot.
        if let (Err(Failure::Refused(_)), Some(name)) = (&created, unwritten_snapshot) {
            let _ = disk.unlink(&name.to_string());
        }
        let old_file = std::mem::replace(&mut self.file, created?);
        let old = std::mem::replace(&mut self.kept, next);
        self.initial_len = self.file.len();

        // Errors do not matter from here on: the next boot removes files that are left over.
        let _ = old_file.remove(disk);
        if write.snapshot.is_some()
            && let Some(replaced) = old.snapshot
        {
            let _ = disk.unlink(&replaced.name.to_string());
        }
        if let Some(snapshot) = &self.kept.snapshot {
            self.ahead.settle(snapshot, disk);
        }
        Ok(())
    }

    fn seal(&mut self, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let mut sealed = segment::seal(&mut self.file, &self.kept, self.config.sector_bytes, &mut ctx.disk());
        // A sealed log needs no room for a copy of its last append.
        if matches!(sealed, Err(Failure::Refused(DiskError::NoSpace))) && self.spare.shrink_to(0, &mut ctx.disk()) {
            sealed = segment::seal(&mut self.file, &self.kept, self.config.sector_bytes, &mut ctx.disk());
        }
        match sealed {
            Ok(()) => {
                ctx.mark(mark!("wal.sealed"));
                self.spare.replenish(&mut ctx.disk());
                Ok(())
            }
            Err(Failure::Refused(_)) => {
                ctx.set_timer(Timer::Seal, self.config.retry_after);
                Ok(())
            }
            Err(failure) => Err(halt(failure)),
        }
    }
}
