//! The follower's side of replication: entries, conflicts, and snapshots page by page.

use super::core::Raft;
use super::effect::{Effect, Io};
use super::types::{Appended, Body, Entry, MemberId, Position, Snapshot, SnapshotMeta};
use contract::{Blob, mark};

/// The most pages that a snapshot may have.
const PAGES_MAX: u32 = 1 << 20;

impl Raft {
    /// Notes a message from this term's leader.
    fn accept_leader(&mut self, from: MemberId, round: u64, io: &mut Io<'_>) {
        assert!(self.leader.is_none_or(|leader| leader == from), "a term has one leader (Election Safety)");
        self.become_follower(self.hard.term, Some(from), io);
        self.leader_heard_at = io.now;
        self.follower.round = self.follower.round.max(round);
        // A leader has every committed entry (Leader Completeness).
        self.follower.verified = self.follower.verified.max(self.commit_index);
    }

    pub(super) fn on_append_entries(
        &mut self,
        from: MemberId,
        (previous, entries): (Position, Vec<Entry>),
        commit: u64,
        round: u64,
        io: &mut Io<'_>,
    ) {
        self.accept_leader(from, round, io);
        if !are_consecutive(previous, &entries) {
            io.mark(mark!("raft.malformed"));
            return;
        }
        let (previous, entries) = self.skip_committed(previous, entries);
        if self.log.term_at(previous.index) != Some(previous.term) {
            io.mark(mark!("raft.conflict"));
            let common = self.log.last_possible_match(previous.index, previous.term);
            let Some(hint) = common else { unreachable!("the committed prefix is common, and its end is kept") };
            assert!(hint.index >= self.commit_index, "the committed prefix is common");
            let body = Body::AppendReply { round, outcome: Appended::Conflict(hint) };
            return self.send(from, self.hard.term, body, io);
        }
        let end = previous.index + entries.len() as u64;
        for entry in entries {
            self.append_from_leader(entry, io);
        }
        self.follower.verified = self.follower.verified.max(end);
        self.commit_to(commit.min(self.follower.verified), io);
        self.acknowledge(from, round, io);
    }

    fn acknowledge(&mut self, leader: MemberId, round: u64, io: &mut Io<'_>) {
        let matched = self.durable.index.min(self.follower.verified);
        self.follower.acknowledged = self.follower.acknowledged.max(matched);
        let body = Body::AppendReply { round, outcome: Appended::Matched(matched) };
        self.send(leader, self.hard.term, body, io);
    }

    /// Drops the part of a message that is in the committed prefix, which is the same everywhere.
    fn skip_committed(&self, previous: Position, mut entries: Vec<Entry>) -> (Position, Vec<Entry>) {
        if previous.index >= self.commit_index {
            return (previous, entries);
        }
        let known = (self.commit_index - previous.index).min(entries.len() as u64);
        entries.drain(..known as usize);
        let Some(term) = self.log.term_at(self.commit_index) else {
            unreachable!("the end of the committed prefix is kept")
        };
        (Position { term, index: self.commit_index }, entries)
    }

    /// Appends an entry unless the log has it. A conflicting entry is removed first, with everything after it.
    fn append_from_leader(&mut self, entry: Entry, io: &mut Io<'_>) {
        let index = entry.at.index;
        match self.log.term_at(index) {
            Some(term) if term == entry.at.term => return,
            Some(_) => {
                assert!(index > self.commit_index, "a committed entry is never overwritten");
                assert!(index > self.follower.verified, "what was compared with this leader stays");
                io.mark(mark!("raft.truncated"));
                self.log.truncate(index);
                self.durable.truncated(index);
            }
            None => {}
        }
        self.log.push(entry);
    }

    pub(super) fn on_install_snapshot(
        &mut self,
        from: MemberId,
        (meta, page, pages, data): (SnapshotMeta, u32, u32, Blob),
        round: u64,
        io: &mut Io<'_>,
    ) {
        self.accept_leader(from, round, io);
        if meta.at.index <= self.commit_index {
            return self.acknowledge(from, round, io);
        }
        if page >= pages || pages > PAGES_MAX {
            io.mark(mark!("raft.malformed"));
            return;
        }
        let index = meta.at.index;
        let same = |(known, held): &(SnapshotMeta, Vec<_>)| *known == meta && held.len() == pages as usize;
        if !self.follower.incoming.as_ref().is_some_and(same) {
            self.follower.incoming = Some((meta, vec![None; pages as usize]));
        }
        let Some((_, held)) = &mut self.follower.incoming else { unreachable!("it was just set") };
        held[page as usize] = Some(data);
        let wanted = held.iter().position(Option::is_none).unwrap_or(held.len()) as u32;
        if wanted == pages {
            self.install(io);
        }
        self.send(from, self.hard.term, Body::PageReply { round, index, wanted }, io);
    }

    /// All pages have arrived: the snapshot replaces the log, unless the log contains its last entry (Raft, section 7).
    fn install(&mut self, io: &mut Io<'_>) {
        let Some((meta, held)) = self.follower.incoming.take() else { return };
        let at = meta.at;
        assert!(at.index > self.commit_index, "a snapshot brings something new");
        if self.log.term_at(at.index) == Some(at.term) {
            self.follower.verified = self.follower.verified.max(at.index);
            return self.commit_to(at.index, io);
        }
        let pages: Vec<Blob> = held.into_iter().flatten().collect();
        let snapshot = Snapshot { meta, pages: pages.into() };
        self.log.restore(&snapshot);
        self.durable.restored(at.index);
        self.commit_index = at.index;
        self.handed = at.index;
        self.follower.verified = at.index;
        self.follower.acknowledged = 0;
        io.mark(mark!("raft.snapshot_installed"));
        io.effects.push(Effect::Install(snapshot));
    }
}

/// Whether the entries follow `previous` and one another without a gap.
fn are_consecutive(previous: Position, entries: &[Entry]) -> bool {
    let mut last = previous;
    entries.iter().all(|entry| {
        let follows = entry.at.index == last.index + 1 && entry.at.term >= last.term;
        last = entry.at;
        follows
    })
}
