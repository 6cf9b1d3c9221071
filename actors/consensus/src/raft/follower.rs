//! The follower's side of replication: entries, conflicts, and snapshots page by page.

use super::core::{PartialSnapshot, Raft};
use super::effect::{Effect, Io};
use super::types::{Appended, Body, Entry, MemberId, Position, Snapshot, SnapshotMeta};
use contract::{Blob, mark};

/// The most pages that a snapshot may have.
const PAGES_MAX: u32 = 1 << 20;

impl Raft {
    /// Notes a message from this term's leader.
    pub(super) fn accept_leader(&mut self, from: MemberId, round: u64, io: &mut Io<'_>) {
        assert!(self.leader.is_none_or(|leader| leader == from), "a term has one leader (Election Safety)");
        self.become_follower(self.hard.term, Some(from), io);
        self.leader_heard_at = io.now;
        self.follower.round = self.follower.round.max(round);
        // A leader has every committed entry (Leader Completeness).
        self.follower.verified = self.follower.verified.max(self.commit_index);
    }

    /// The receiver's steps of AppendEntries (Raft, figure 2).
    pub(super) fn on_append_entries(
        &mut self,
        mut previous: Position,
        mut entries: Vec<Entry>,
        leader_commit: u64,
        round: u64,
        io: &mut Io<'_>,
    ) {
        if !are_consecutive(previous, &entries) {
            return io.mark(mark!("raft.malformed"));
        }
        // The committed prefix is the same everywhere. It is skipped before the check, because it may be compacted.
        if previous.index < self.commit_index {
            entries.retain(|entry| entry.at.index > self.commit_index);
            let committed = self.log.position(self.commit_index);
            previous = committed.unwrap_or_else(|| unreachable!("the end of the committed prefix is kept"));
        }
        // The consistency check: logs that share an entry are equal up to it (Log Matching).
        if !self.log.holds(previous) {
            io.mark(mark!("raft.conflict"));
            let hint = self.log.last_possible_match(previous);
            let Some(hint) = hint else { unreachable!("the committed prefix is common, and its end is kept") };
            assert!(hint.index >= self.commit_index, "the committed prefix is common");
            return self.send_to_leader(Body::AppendReply { round, outcome: Appended::Conflict(hint) }, io);
        }
        let end = previous.index + entries.len() as u64;
        for entry in entries {
            self.append_from_leader(entry, io);
        }
        self.follower.verified = self.follower.verified.max(end);
        // Entries beyond the verified ones may be left over from an earlier leader, so they must not commit.
        self.commit_to(leader_commit.min(self.follower.verified), io);
        // This reply confirms the round at once. Another one follows when the new entries are durable.
        self.acknowledge(round, io);
    }

    /// Tells the leader of entries that have become durable since the last reply.
    pub(super) fn acknowledge_durable(&mut self, io: &mut Io<'_>) {
        if self.leader.is_some() && self.match_index() > self.follower.acknowledged {
            self.acknowledge(self.follower.round, io);
        }
    }

    fn acknowledge(&mut self, round: u64, io: &mut Io<'_>) {
        let match_index = self.match_index();
        self.follower.acknowledged = self.follower.acknowledged.max(match_index);
        self.send_to_leader(Body::AppendReply { round, outcome: Appended::Matched(match_index) }, io);
    }

    /// The leader may count this member's copy up to here.
    fn match_index(&self) -> u64 {
        self.durable.index.min(self.follower.verified)
    }

    fn send_to_leader(&mut self, body: Body, io: &mut Io<'_>) {
        let Some(leader) = self.leader else { unreachable!("a follower replies only to a known leader") };
        self.send(leader, body, io);
    }

    /// Appends an entry unless the log has it. A conflicting entry is removed first, with everything after it.
    fn append_from_leader(&mut self, entry: Entry, io: &mut Io<'_>) {
        let index = entry.at.index;
        match self.log.term_at(index) {
            // A delayed message must not truncate the entries that arrived after it.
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

    /// The receiver's steps of InstallSnapshot (Raft, figure 13), for page number `page` of `pages`.
    pub(super) fn on_install_snapshot(
        &mut self,
        meta: SnapshotMeta,
        page: u32,
        pages: u32,
        data: Blob,
        round: u64,
        io: &mut Io<'_>,
    ) {
        let index = meta.at.index;
        if index <= self.commit_index {
            return self.acknowledge(round, io);
        }
        if page >= pages || pages > PAGES_MAX {
            return io.mark(mark!("raft.malformed"));
        }
        let mut partial = match self.follower.incoming.take() {
            Some(partial) if partial.meta == meta && partial.pages.len() == pages as usize => partial,
            _ => PartialSnapshot { meta, pages: vec![None; pages as usize] },
        };
        partial.pages[page as usize] = Some(data);
        let wanted = partial.pages.iter().position(Option::is_none).map_or(pages, |missing| missing as u32);
        if wanted == pages {
            self.install(Snapshot { meta: partial.meta, pages: partial.pages.into_iter().flatten().collect() }, io);
        } else {
            self.follower.incoming = Some(partial);
        }
        self.send_to_leader(Body::PageReply { round, index, wanted }, io);
    }

    /// All pages have arrived: the snapshot replaces the log, unless the log contains its last entry (Raft, section 7).
    fn install(&mut self, snapshot: Snapshot, io: &mut Io<'_>) {
        let at = snapshot.meta.at;
        assert!(at.index > self.commit_index, "a snapshot brings something new");
        if self.log.holds(at) {
            self.follower.verified = self.follower.verified.max(at.index);
            return self.commit_to(at.index, io);
        }
        self.log.restore(&snapshot);
        self.durable.restored(at.index);
        self.commit_index = at.index;
        self.follower.verified = at.index;
        self.follower.acknowledged = 0;
        io.mark(mark!("raft.snapshot_installed"));
        io.effects.push(Effect::Install(snapshot));
    }
}

/// Whether the entries follow `previous` and one another without a gap.
fn are_consecutive(mut previous: Position, entries: &[Entry]) -> bool {
    for entry in entries {
        if entry.at.index != previous.index + 1 || entry.at.term < previous.term {
            return false;
        }
        previous = entry.at;
    }
    true
}
