//! The leader's side of replication: what each member has, what to send it next, and what to commit.

use super::core::{NotTaken, Raft, Role};
use super::effect::Io;
use super::planted;
use super::progress::{Progress, State};
use super::types::{Appended, Body, Entry, MemberId, Payload, Position};
use crate::planted::Defect;
use contract::{Blob, Duration, Time, mark};

/// A leader whose disk hangs, or whose replies come late, steps down after this many of the longest election timeouts.
const STALL_TIMEOUTS: u32 = 4;

impl Role {
    fn progress_of(&mut self, follower: MemberId) -> Option<&mut Progress> {
        let Role::Leader(leadership) = self else { return None };
        leadership.progress.get_mut(&follower)
    }
}

impl Raft {
    /// Appends a command to the log. It is committed when [`super::Effect::Commit`] contains it at this position. It
    /// may also be lost, or be committed by another leader.
    ///
    /// # Errors
    /// If the command is not accepted now.
    pub fn propose(&mut self, command: Blob, io: &mut Io<'_>) -> Result<Position, NotTaken> {
        self.propose_all([command], io)
    }

    /// Like [`Raft::propose`], for commands that must be consecutive. Returns the position of the last.
    pub(crate) fn propose_all(
        &mut self,
        commands: impl IntoIterator<Item = Blob>,
        io: &mut Io<'_>,
    ) -> Result<Position, NotTaken> {
        let uncommitted = self.log.last().index - self.commit_index;
        let Role::Leader(leadership) = &self.role else { return Err(NotTaken::NotLeader) };
        if leadership.transfer.is_some() || uncommitted >= self.tuning.uncommitted as u64 {
            return Err(NotTaken::NotNow);
        }
        for command in commands {
            self.append_as_leader(Payload::Command(command), io);
            // The leader writes in parallel with its followers (thesis, section 10.2.1).
            self.replicate_all(io);
        }
        Ok(self.log.last())
    }

    /// Appends an entry to the leader's own log (Leader Append-Only).
    pub(super) fn append_as_leader(&mut self, payload: Payload, io: &mut Io<'_>) -> Position {
        assert!(self.leads(), "only a leader appends of its own");
        let at = Position { term: self.hard.term, index: self.log.last().index + 1 };
        // The time without anything to commit was no stall.
        if self.commit_index + 1 == at.index {
            self.note_progress(io.now);
        }
        self.log.push(Entry { at, payload });
        self.track_members(io.now);
        at
    }

    /// Tracks exactly the members of the configuration in force.
    fn track_members(&mut self, now: Time) {
        let members = self.log.configuration();
        let Role::Leader(leadership) = &mut self.role else { return };
        leadership.progress.retain(|member, _| members.has(*member));
        for member in members.all().filter(|member| *member != self.me) {
            leadership.progress.entry(member).or_insert_with(|| Progress::new(self.log.last().index, now));
        }
    }

    pub(super) fn replicate_all(&mut self, io: &mut Io<'_>) {
        let Role::Leader(leadership) = &self.role else { return };
        for follower in leadership.followers() {
            self.replicate(follower, io);
        }
    }

    /// Sends a follower the entries that it lacks, as far as flow control allows.
    fn replicate(&mut self, follower: MemberId, io: &mut Io<'_>) {
        while let Some(progress) = self.role.progress_of(follower) {
            let next_index = progress.next_index;
            if next_index > self.log.last().index || !progress.may_send(self.tuning.in_flight) {
                return;
            }
            if next_index < self.log.first() {
                return self.begin_snapshot(follower, io);
            }
            let count = if (io.choose)("raft.single_entry") { 1 } else { self.tuning.append_entries };
            let entries = self.log.slice(next_index, count, self.tuning.append_bytes);
            progress.on_sent(next_index + entries.len() as u64 - 1);
            self.send_append(follower, next_index, entries, io);
        }
    }

    /// Whether this member leads, and `member` has answered it within an election timeout.
    pub(crate) fn hears(&self, member: MemberId, now: Time) -> bool {
        let Role::Leader(leadership) = &self.role else { return false };
        let Some(progress) = leadership.progress.get(&member) else { return false };
        progress.round > 0 && progress.is_responsive(now, self.tuning.longest_election())
    }

    /// Whether this member leads, and `member` has its log durably up to `index`.
    pub(crate) fn has_replicated(&self, member: MemberId, index: u64) -> bool {
        let Role::Leader(leadership) = &self.role else { return false };
        leadership.progress.get(&member).is_some_and(|progress| progress.match_index >= index)
    }

    /// Like [`Self::hears`] for the member in `slot`, but also true while it has had no time to answer.
    pub(crate) fn hears_slot(&self, slot: u32, now: Time) -> bool {
        let Role::Leader(leadership) = &self.role else { return false };
        let mut in_slot = leadership.progress.iter().filter(|(member, _)| member.slot == slot);
        in_slot.any(|(_, progress)| progress.is_responsive(now, self.tuning.longest_election()))
    }

    fn send_append(&mut self, follower: MemberId, next_index: u64, entries: Vec<Entry>, io: &mut Io<'_>) {
        let Role::Leader(leadership) = &self.role else { return };
        let previous = self.log.position(next_index - 1);
        let Some(previous) = previous else { unreachable!("the entry before a kept one has its term") };
        self.send(follower, Body::Append { previous, entries, commit: self.commit_index, round: leadership.round }, io);
    }

    fn begin_snapshot(&mut self, follower: MemberId, io: &mut Io<'_>) {
        let Some(progress) = self.role.progress_of(follower) else { return };
        assert!(!self.log.snapshot.pages.is_empty(), "what is not kept is in a snapshot");
        io.mark(mark!("raft.snapshot_sent"));
        progress.in_flight.clear();
        // The transfer keeps its snapshot, so that a newer one does not restart it.
        progress.state = State::Snapshot { snapshot: self.log.snapshot.clone(), wanted: 0 };
        self.send_page(follower, io);
    }

    fn send_page(&mut self, follower: MemberId, io: &mut Io<'_>) {
        let Role::Leader(leadership) = &self.role else { return };
        let State::Snapshot { snapshot, wanted } = &leadership.progress[&follower].state else { return };
        let pages = snapshot.pages.len() as u32;
        // While the follower makes the complete snapshot durable, the last page serves as its heartbeat.
        let page = (*wanted).min(pages - 1);
        let data = snapshot.pages[page as usize].clone();
        self.send(follower, Body::Page { meta: snapshot.meta.clone(), page, pages, data, round: leadership.round }, io);
    }

    /// Begins a round of heartbeats.
    pub(super) fn begin_round(&mut self, io: &mut Io<'_>) {
        let Role::Leader(leadership) = &mut self.role else { return };
        leadership.next_round(io.now, self.tuning.round_interval());
        for follower in leadership.followers() {
            self.send_heartbeat(follower, io);
        }
        // A lone voter needs no reply.
        self.confirm_reads(io);
    }

    /// Sends a follower at least one message. This also repeats a probe or a page that was lost.
    fn send_heartbeat(&mut self, follower: MemberId, io: &mut Io<'_>) {
        let Some(progress) = self.role.progress_of(follower) else { return };
        match progress.state {
            State::Snapshot { .. } => return self.send_page(follower, io),
            State::ProbeSent => progress.state = State::Probe,
            State::Probe | State::Replicate => {}
        }
        let next_index = progress.next_index;
        if next_index < self.log.first() {
            return self.begin_snapshot(follower, io);
        }
        self.send_append(follower, next_index, Vec::new(), io);
        self.replicate(follower, io);
    }

    /// Handles a leader's timeouts: the next round, the end of a transfer, and the loss of its majority.
    pub(super) fn tick_leader(&mut self, io: &mut Io<'_>) {
        let Role::Leader(leadership) = &mut self.role else { return };
        leadership.ticked_at = io.now;
        if leadership.transfer.is_some_and(|transfer| io.now >= transfer.until) {
            leadership.transfer = None;
            io.mark(mark!("raft.transfer_failed"));
        }
        // A leader that cannot commit steps down (thesis, section 6.2). Both checks come before the heartbeats,
        // which would keep the healthy members from electing another one.
        let majority_replies_within = |timeout: Duration| {
            self.log
                .configuration()
                .has_majority(|voter| voter == self.me || leadership.progress[&voter].is_responsive(io.now, timeout))
        };
        if !majority_replies_within(self.tuning.longest_election()) {
            io.mark(mark!("raft.majority_lost"));
            return self.become_follower(self.hard.term, None, io);
        }
        if majority_replies_within(self.tuning.election / 2) {
            leadership.prompt_majority_at = io.now;
        }
        let is_long_ago = |time: Time| io.now >= time + self.tuning.longest_election() * STALL_TIMEOUTS;
        let awaits_disk = self.durable.index.max(self.commit_index) < self.log.last().index;
        if (awaits_disk && is_long_ago(leadership.progressed_at)) || is_long_ago(leadership.prompt_majority_at) {
            io.mark(mark!("raft.limping_leader_gave_up"));
            return self.become_follower(self.hard.term, None, io);
        }
        if io.now >= leadership.heartbeat_at {
            self.begin_round(io);
            self.continue_transfer(io);
        }
    }

    /// Notes that the leader's log or disk has made progress.
    pub(super) fn note_progress(&mut self, now: Time) {
        if let Role::Leader(leadership) = &mut self.role {
            leadership.progressed_at = now;
        }
    }

    pub(super) fn on_append_reply(&mut self, from: MemberId, round: u64, outcome: Appended, io: &mut Io<'_>) {
        let Role::Leader(leadership) = &mut self.role else { return };
        // A conflict confirms the round too: the follower still accepts this leader.
        let Some(progress) = leadership.note_reply(from, round) else { return };
        match outcome {
            Appended::Matched(index) if index > self.log.last().index => return io.mark(mark!("raft.malformed")),
            Appended::Matched(index) => progress.on_match(index),
            // If the log no longer reaches back that far, index 0 makes the leader send its snapshot.
            Appended::Conflict(hint) => {
                progress.on_conflict(self.log.last_possible_match(hint).map_or(0, |at| at.index));
            }
        }
        // The commit comes first, so that the next messages carry the new commit index.
        self.advance_commit(io);
        self.confirm_reads(io);
        self.continue_transfer(io);
        self.replicate(from, io);
    }

    pub(super) fn on_page_reply(&mut self, from: MemberId, round: u64, index: u64, missing: u32, io: &mut Io<'_>) {
        let Role::Leader(leadership) = &mut self.role else { return };
        let Some(progress) = leadership.note_reply(from, round) else { return };
        if let State::Snapshot { snapshot, wanted } = &mut progress.state
            && snapshot.meta.at.index == index
        {
            // Only progress triggers the next page. Otherwise each duplicate would start another stream of pages.
            let has_advanced = *wanted < missing;
            *wanted = missing;
            if has_advanced && (missing as usize) < snapshot.pages.len() {
                self.send_page(from, io);
            }
        }
        self.confirm_reads(io);
    }

    /// Commits the entries that are durable on a majority.
    pub(super) fn advance_commit(&mut self, io: &mut Io<'_>) {
        let Role::Leader(leadership) = &self.role else { return };
        let match_index = |voter: MemberId| {
            if voter == self.me { self.durable.index } else { leadership.progress[&voter].match_index }
        };
        let Some(index) = self.configuration().reached_by_majority(match_index) else { return };
        if self.planted.has(Defect::CommitsEarlierTerm) {
            return planted::commit_any_term(self, index, io);
        }
        // An entry of an earlier term can be overwritten although a majority has it (Raft, figure 8).
        if index > self.commit_index && index >= leadership.term_start {
            self.commit_to(index, io);
            self.replicate_all(io);
            self.leave_if_removed(io);
        }
    }
}
