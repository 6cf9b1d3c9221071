//! `audit.log`: a snapshot of the [`State`], and the changes since. Every prefix of the log gives a consistent state.

use super::report::Judged;
use super::state::{Change, Row, State};
use crate::fact::Fact;
use component::{Ctx, Service};
use contract::{Disk, Halt, limit, mark};
use journal::Log;
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;

const LOG: (&str, u64) = ("audit.log", 2 << 20);
/// Entries are appended in groups of about this size.
const APPEND_BYTES: usize = 256 * 1024;
/// A new snapshot is written once the log has this many entries beyond twice the size of the state.
const SLACK_ENTRIES: usize = if cfg!(test) { 10 } else { 50_000 };
/// A start reports this many of the last verdicts again, in case a crash came between their write and their report.
const RESTATED: usize = 1_000;

/// An entry of the log. Another format, or another meaning of a change, needs a new variant.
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
}

impl Store {
    pub(super) fn open(random: u64, disk: &mut Disk<'_>) -> Result<(Store, State), Halt> {
        let mut state = State::default();
        let mut snapshot = State::default();
        let mut unreported = VecDeque::new();
        let log = Log::recover(LOG, random, disk, |_, entry| match entry {
            Entry::Change(change) => {
                unreported.extend(state.apply(change).map(|(_, judged)| judged));
                if unreported.len() > RESTATED {
                    unreported.pop_front();
                }
            }
            Entry::SnapshotBegins => snapshot = State::default(),
            Entry::Row(row) => snapshot.restore(row),
            Entry::SnapshotEnds => state = std::mem::take(&mut snapshot),
        })?;
        Ok((Store { log, unwritten: Vec::new(), unreported }, state))
    }

    /// Queues a change that was applied, with the verdict that it has caused.
    pub(super) fn push(&mut self, change: Change, judged: Option<Judged>) {
        self.unwritten.push(change);
        self.unreported.extend(judged);
    }

    /// Makes the queued changes durable, and reports their verdicts.
    pub(super) fn write<S: Service>(&mut self, state: &State, ctx: &mut Ctx<'_, S>) -> Result<(), Halt> {
        let changes = std::mem::take(&mut self.unwritten);
        self.append(changes.into_iter().map(Entry::Change), ctx)?;
        for Judged { event, verdict, after_us, .. } in std::mem::take(&mut self.unreported) {
            let name = verdict.name().to_owned();
            match event.commit() {
                Some(commit) => ctx.emit(Fact::Verdict { commit, verdict: name, after_us }),
                None if verdict.has_arrived() => {}
                None => ctx.mark(mark!("audit.account_verdict", did = event.did, seq = event.seq, verdict = name)),
            }
        }
        let first = self.log.next();
        let (rows, _) = state.rows().size_hint();
        let entries = (first - self.log.start()) as usize;
        if entries > 2 * rows + limit!(ctx, SLACK_ENTRIES, 2) {
            let rows = state.rows().map(Entry::Row);
            self.append([Entry::SnapshotBegins].into_iter().chain(rows).chain([Entry::SnapshotEnds]), ctx)?;
            self.log.cut_before(first, &mut ctx.disk())?;
            ctx.mark(mark!("audit.log_cut", start = first));
        }
        Ok(())
    }

    fn append<S: Service>(&mut self, entries: impl Iterator<Item = Entry>, ctx: &mut Ctx<'_, S>) -> Result<(), Halt> {
        let mut entries = entries.peekable();
        let mut group = Vec::new();
        let mut bytes = 0;
        while let Some(entry) = entries.next() {
            bytes += contract::codec::encode(&entry).map_or(APPEND_BYTES, |encoded| encoded.len());
            group.push(entry);
            if bytes >= limit!(ctx, APPEND_BYTES, 512) || entries.peek().is_none() {
                self.log.append_all(&std::mem::take(&mut group), &mut ctx.disk())?;
                bytes = 0;
            }
        }
        Ok(())
    }
}
