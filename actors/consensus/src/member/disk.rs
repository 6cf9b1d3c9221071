//! The member's side of the append process: its session, loading the disk, and numbered writes.

use super::snapshots::Page;
use super::{Config, Member};
use crate::raft::{Entry, Recovered, Snapshot, SnapshotMeta};
use crate::wal::message::{AHEAD, Answer, Ask, Founding, Held, Request, Task, Write};
use component::{Ctx, To};
use contract::Blob;
use contract::calls::Retry;

/// A session with the append process, open or requested.
#[derive(Clone, Debug)]
pub(super) struct Disk {
    log: To<Request>,
    retry: Retry,
    /// 0 until the session is open.
    session: u64,
    /// `Some` from the start of a session until the whole disk is read.
    loading: Option<Box<Loading>>,
}

/// The part of the disk's contents that has arrived.
#[derive(Clone, Debug)]
struct Loading {
    held: Held,
    pages: Vec<Blob>,
    entries: Vec<Entry>,
}

/// The meaning of a reply from the append process.
#[derive(Debug)]
pub(super) enum Event {
    /// Nothing to do.
    None,
    /// Loading is complete: the disk's identity and its contents.
    Loaded { disk: u64, founding: Option<Founding>, recovered: Box<Recovered> },
    /// The disk now belongs to a cluster: load it again.
    Founded,
    /// The core's writes up to this number are durable.
    Saved(u64),
    /// The last page that was sent of the snapshot up to this index is durable.
    Staged(u64),
    /// The session has ended: the member must start over.
    Ended,
}

impl Disk {
    /// Requests a session.
    pub(super) fn open(config: &Config, ctx: &mut Ctx<'_, Member>) -> Self {
        let retry = Retry { first: config.log_retry, longest: config.log_retry, deadline: None };
        let disk = Disk { log: config.log, retry, session: 0, loading: None };
        disk.ask(Ask::Open, ctx);
        disk
    }

    fn ask(&self, ask: Ask, ctx: &mut Ctx<'_, Member>) {
        ctx.request(self.log, Request { session: self.session, ask }, self.retry);
    }

    pub(super) fn hear(&mut self, heard: component::Reply<Request>, ctx: &mut Ctx<'_, Member>) -> Event {
        let Request { session, ask } = heard.question;
        // Replies to requests of earlier sessions are ignored.
        let Some(answer) = heard.answer.filter(|_| session == self.session) else { return Event::None };
        match (ask, answer, &mut self.loading) {
            (_, Answer::Ended, _) => return Event::Ended,
            (Ask::Save { task: Task::Found(_), .. }, Answer::Saved, _) => return Event::Founded,
            (Ask::Save { seq, .. }, Answer::Saved, _) => return Event::Saved(seq),
            (Ask::Stage { seq: seq @ AHEAD.., .. }, Answer::Staged, _) => return Event::Staged(seq - AHEAD),
            (_, Answer::Opened { session, held }, _) => {
                self.session = session;
                self.loading = Some(Box::new(Loading { held: *held, pages: Vec::new(), entries: Vec::new() }));
            }
            (_, Answer::Page(page), Some(loading)) => loading.pages.push(page),
            (_, Answer::Entries(entries), Some(loading)) => loading.entries.extend(entries),
            _ => return Event::None,
        }
        self.load_next(ctx)
    }

    /// Requests the next missing part.
    fn load_next(&mut self, ctx: &mut Ctx<'_, Member>) -> Event {
        let Some(loading) = self.loading.take() else { return Event::None };
        if let Some(ask) = loading.next() {
            self.ask(ask, ctx);
            self.loading = Some(loading);
            return Event::None;
        }
        let Loading { held, pages, entries } = *loading;
        let recovered = recovered(&held, pages, entries);
        Event::Loaded { disk: held.disk, founding: held.founding, recovered: Box::new(recovered) }
    }

    /// Makes the founding durable. It is the session's only task: the member then opens the disk again.
    pub(super) fn found(&self, founding: Founding, ctx: &mut Ctx<'_, Member>) {
        assert!(self.session != 0 && self.loading.is_none(), "a disk is read before it is written");
        self.ask(Ask::Save { seq: 1, task: Task::Found(founding) }, ctx);
    }

    /// Sends the next page of a snapshot that no write names yet.
    pub(super) fn stage(&self, Page { index, number, data }: Page, ctx: &mut Ctx<'_, Member>) {
        self.ask(Ask::Stage { seq: AHEAD + index, page: number, data }, ctx);
    }

    /// Sends the core's next write.
    pub(super) fn write(&self, seq: u64, write: Write, snapshot: Option<&Snapshot>, ctx: &mut Ctx<'_, Member>) {
        assert!(self.session != 0 && self.loading.is_none(), "a disk is read before it is written");
        if let Some(snapshot) = snapshot {
            for (page, data) in (0..).zip(snapshot.pages.iter().cloned()) {
                self.ask(Ask::Stage { seq, page, data }, ctx);
            }
        }
        self.ask(Ask::Save { seq, task: Task::Write(write) }, ctx);
    }
}

impl Loading {
    /// The next part to request; `None` if everything is loaded.
    fn next(&self) -> Option<Ask> {
        let pages = self.held.snapshot.as_ref().map_or(0, |(_, pages)| *pages);
        let page = self.pages.len() as u32;
        if page < pages {
            return Some(Ask::Page { page });
        }
        let from = self.held.first + self.entries.len() as u64;
        (from <= self.held.last).then_some(Ask::Entries { from })
    }
}

/// Converts what was loaded for the core. The position before the first entry comes from the snapshot, or from the
/// first kept entry if the snapshot covers that.
fn recovered(held: &Held, pages: Vec<Blob>, mut entries: Vec<Entry>) -> Recovered {
    let genesis = held.founding.as_ref().map_or_default(|founding| founding.genesis.clone());
    let meta = match &held.snapshot {
        Some((meta, _)) => meta.clone(),
        None => SnapshotMeta { configuration: genesis, ..SnapshotMeta::default() },
    };
    let before = match entries.first() {
        Some(first) if first.at.index <= meta.at.index => entries.remove(0).at,
        _ => meta.at,
    };
    assert!(entries.first().is_none_or(|first| first.at.index == before.index + 1), "kept entries are dense");
    Recovered { hard: held.hard, snapshot: Snapshot { meta, pages: pages.into() }, before, entries }
}
