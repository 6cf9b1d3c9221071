//! `audit.log`: a snapshot of the [`State`], and the changes since. Every prefix of the log gives a consistent state.

use super::limits::Limits;
use super::report::Judged;
use super::state::{Change, Row, State};
use crate::fact::Fact;
use component::{Ctx, Service};
use contract::{Disk, DiskError, Halt, limit, mark};
use log::{Failure, Log};
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;

/// The files are small, because a start decodes each one whole.
const LOG: (&str, u64) = ("audit.log", 512 << 10);
/// Entries are appended in groups of about this size.
const APPEND_BYTES: usize = 256 * 1024;
/// A new snapshot is written once the log has this many entries beyond twice the size of the state.
const SLACK_ENTRIES: usize = 50_000;
/// A start reports this many of the last verdicts again, in case a crash came between their write and their report.
const RESTATED: usize = 1_000;

/// An entry of the log. Another format, or another meaning of a change, needs a new variant.
///
/// The [`Limits`] are part of that meaning.
#[derive(Clone, Debug, Serialize, Deserialize)]
enum Entry {
    Change(Change),
    SnapshotBegins,
    Row(Row),
    /// A snapshot counts only from here on.
    SnapshotEnds,
}

#[derive(Clone, Debug)]
pub(super) struct Store {
    log: Log<Entry>,
    unwritten: Vec<Change>,
    /// These verdicts are reported as soon as they are durable.
    unreported: VecDeque<Judged>,
    /// Whether the last write found space; `None` before the first one.
    had_space: Option<bool>,
    /// After a full disk, nothing is written until [`Store::retry`].
    is_paused: bool,
    /// Growth counts from this entry, so that attempts at a snapshot do not use up all space that is freed.
    failed_snapshot_end: u64,
}

impl Store {
    pub(super) fn open(random: u64, limits: Limits, disk: &mut Disk<'_>) -> Result<(Store, State), Halt> {
        let mut state = State::new(limits);
        let mut snapshot = State::new(limits);
        let mut unreported = VecDeque::new();
        let log = Log::reopen(LOG, random, disk, |_, entry| match entry {
            Entry::Change(change) => {
                unreported.extend(state.apply(change).map(|(_, judged)| judged));
                if unreported.len() > RESTATED {
                    unreported.pop_front();
                }
            }
            Entry::SnapshotBegins => snapshot = State::new(limits),
            Entry::Row(row) => snapshot.restore(row),
            Entry::SnapshotEnds => state = std::mem::replace(&mut snapshot, State::new(limits)),
        })?;
        let unwritten = Vec::new();
        Ok((Store { log, unwritten, unreported, had_space: None, is_paused: false, failed_snapshot_end: 0 }, state))
    }

    /// Queues a change that was applied, with the verdict that it has caused.
    pub(super) fn push(&mut self, change: Change, judged: Option<Judged>) {
        self.unwritten.push(change);
        self.unreported.extend(judged);
    }

    /// Whether changes wait for space on the disk.
    pub(super) fn is_full(&self) -> bool {
        !self.unwritten.is_empty()
    }

    /// Lets the next write try a full disk again.
    pub(super) fn retry(&mut self) {
        self.is_paused = false;
    }

    /// Makes the queued changes durable, and reports their verdicts. On a full disk, they stay queued.
    pub(super) fn write<S: Service>(&mut self, state: &State, ctx: &mut Ctx<'_, S>) -> Result<(), Halt> {
        if self.is_paused {
            return Ok(());
        }
        let first = self.log.next();
        let changes = self.unwritten.iter().cloned().map(Entry::Change);
        let has_space = had_space(append(&mut self.log, changes, ctx))?;
        self.unwritten.drain(..(self.log.next() - first) as usize);
        if self.had_space.replace(has_space) != Some(has_space) {
            ctx.mark(if has_space { mark!("audit.storing") } else { mark!("audit.disk_full") });
        }
        if !has_space {
            self.is_paused = true;
            return Ok(());
        }
        for Judged { event, verdict, after_us, .. } in std::mem::take(&mut self.unreported) {
            let name = verdict.name().to_owned();
            match event.commit() {
                Some(commit) => ctx.emit(Fact::Verdict { commit, verdict: name, after_us }),
                None if verdict.has_arrived() => {}
                None => ctx.mark(mark!("audit.account_verdict", did = event.did, seq = event.seq, verdict = name)),
            }
        }
        self.compact(state, ctx)
    }

    /// Replaces the log by a snapshot, if it has grown enough.
    fn compact<S: Service>(&mut self, state: &State, ctx: &mut Ctx<'_, S>) -> Result<(), Halt> {
        let first = self.log.next();
        let (rows, _) = state.rows().size_hint();
        let entries = (first - self.log.start().max(self.failed_snapshot_end)) as usize;
        if entries <= 2 * rows + limit!(ctx, SLACK_ENTRIES, 2) {
            return Ok(());
        }
        let snapshot =
            [Entry::SnapshotBegins].into_iter().chain(state.rows().map(Entry::Row)).chain([Entry::SnapshotEnds]);
        if had_space(append(&mut self.log, snapshot, ctx).and_then(|()| self.log.cut_before(first, &mut ctx.disk())))? {
            ctx.mark(mark!("audit.log_cut", start = first));
        } else {
            self.failed_snapshot_end = self.log.next();
        }
        Ok(())
    }
}

/// Tells a full disk, which the audit waits out, from the failures that halt it.
fn had_space(written: Result<(), Failure>) -> Result<bool, Failure> {
    match written {
        Err(Failure::Refused(DiskError::NoSpace) | Failure::Unknown(DiskError::NoSpace)) => Ok(false),
        other => other.map(|()| true),
    }
}

fn append<S: Service>(
    log: &mut Log<Entry>,
    entries: impl Iterator<Item = Entry>,
    ctx: &mut Ctx<'_, S>,
) -> Result<(), Failure> {
    let mut entries = entries.peekable();
    let mut group = Vec::new();
    let mut bytes = 0;
    while let Some(entry) = entries.next() {
        bytes += contract::codec::encode(&entry).map_or(APPEND_BYTES, |encoded| encoded.len());
        group.push(entry);
        if bytes >= limit!(ctx, APPEND_BYTES, 512) || entries.peek().is_none() {
            log.append_all(&std::mem::take(&mut group), &mut ctx.disk())?;
            // With this, a start needs no free space.
            log.guard(&mut ctx.disk());
            bytes = 0;
        }
    }
    Ok(())
}
