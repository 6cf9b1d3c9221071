//! The leader's side of replication: what each member has, what to send it next, and what to commit.

use super::core::{NotTaken, Raft, Role};
use super::effect::Io;
use super::planted;
use super::progress::{Progress, State};
use super::types::{Appended, Body, Entry, MemberId, Payload, Position};
use crate::planted::Defect;
use contract::{Blob, Duration, Time, mark};

/// For how many of the longest election timeouts a leader stays in office while its disk hangs or answers come late.
const STALL_TIMEOUTS: u32 = 4;
/// How many start times of rounds are kept.
const ROUNDS_KEPT: usize = 64;

impl Raft {
    /// Appends a command to the log. It is committed when [`super::Effect::Commit`] contains it at this position. It
    /// may also be lost, or be committed by another leader.
    ///
    /// # Errors
    /// If the command is not accepted now.
    pub fn propose(&mut self, command: Blob, io: &mut Io<'_>) -> Result<Position, NotTaken> {
        let waiting = self.log.last().index - self.commit_index;
        let Role::Leader(leadership) = &self.role else { return Err(NotTaken::NotLeader) };
        if leadership.transfer.is_some() || waiting >= self.tuning.uncommitted as u64 {
            return Err(NotTaken::NotNow);
        }
        let at = self.append_as_leader(Payload::Command(command), io);
        self.replicate_all(io);
        Ok(at)
    }

    /// Like [`Raft::propose`], for commands that must be consecutive. Returns the position of the last.
    pub(crate) fn propose_all(&mut self, first: Blob, rest: Vec<Blob>, io: &mut Io<'_>) -> Result<Position, NotTaken> {
        let mut at = self.propose(first, io)?;
        for command in rest {
            at = self.append_as_leader(Payload::Command(command), io);
            self.replicate_all(io);
        }
        Ok(at)
    }

    /// Appends an entry to the leader's own log (Leader Append-Only).
    pub(super) fn append_as_leader(&mut self, payload: Payload, io: &mut Io<'_>) -> Position {
        assert!(self.leads(), "only a leader appends of its own");
        let at = Position { term: self.hard.term, index: self.log.last().index + 1 };
        if self.commit_index + 1 == at.index {
            self.note_progress(io.now);
        }
        self.log.push(Entry { at, payload });
        self.track_members(io.now);
        at
    }

    /// Tracks exactly the members of the configuration in force.
    fn track_members(&mut self, now: Time) {
        let ((_, members), me, last) = (self.log.configuration(), self.me, self.log.last().index);
        let Role::Leader(leadership) = &mut self.role else { return };
        leadership.progress.retain(|member, _| members.has(*member));
        for member in members.all().filter(|member| *member != me) {
            leadership.progress.entry(member).or_insert_with(|| Progress::new(last, now));
        }
    }

    pub(super) fn replicate_all(&mut self, io: &mut Io<'_>) {
        let Role::Leader(leadership) = &self.role else { return };
        let members: Vec<MemberId> = leadership.progress.keys().copied().collect();
        for member in members {
            self.replicate(member, io);
        }
    }

    /// Sends `member` the entries that it lacks, as far as flow control allows.
    fn replicate(&mut self, member: MemberId, io: &mut Io<'_>) {
        let last = self.log.last().index;
        loop {
            let Some((progress, round)) = self.progress_of(member) else { return };
            let full = match &progress.state {
                State::Probe { waiting } => *waiting,
                State::Replicate => false,
                State::Snapshot { .. } => true,
            };
            let (next, flying) = (progress.next_index, progress.in_flight.len());
            if full || next > last || flying >= self.tuning.in_flight {
                return;
            }
            if next < self.log.first() {
                return self.begin_snapshot(member, io);
            }
            let count = if (io.choose)("raft.single_entry") { 1 } else { self.tuning.append_entries };
            let entries = self.log.slice(next, count, self.tuning.append_bytes);
            let end = next + entries.len() as u64 - 1;
            self.send_append(member, next, entries, round, io);
            let Some((progress, _)) = self.progress_of(member) else { return };
            if let State::Probe { waiting } = &mut progress.state {
                *waiting = true;
            } else {
                progress.next_index = end + 1;
                progress.in_flight.push_back(end);
            }
        }
    }

    /// Whether this member leads, and `member` has answered it within an election timeout.
    pub(crate) fn hears(&self, member: MemberId, now: Time) -> bool {
        let Role::Leader(leadership) = &self.role else { return false };
        let Some(progress) = leadership.progress.get(&member) else { return false };
        progress.round > 0 && progress.is_responsive(now, self.tuning.longest_election())
    }

    /// Like [`Self::hears`] for the member in `slot`, but also true while it has had no time to answer.
    pub(crate) fn hears_slot(&self, slot: u32, now: Time) -> bool {
        let Role::Leader(leadership) = &self.role else { return false };
        let timeout = self.tuning.longest_election();
        leadership.progress.iter().any(|(member, progress)| member.slot == slot && progress.is_responsive(now, timeout))
    }

    fn progress_of(&mut self, member: MemberId) -> Option<(&mut Progress, u64)> {
        let Role::Leader(leadership) = &mut self.role else { return None };
        let round = leadership.round;
        leadership.progress.get_mut(&member).map(|progress| (progress, round))
    }

    fn send_append(&mut self, to: MemberId, next: u64, entries: Vec<Entry>, round: u64, io: &mut Io<'_>) {
        let index = next - 1;
        let Some(term) = self.log.term_at(index) else { unreachable!("the entry before a kept one has its term") };
        let previous = Position { term, index };
        let body = Body::Append { previous, entries, commit: self.commit_index, round };
        self.send(to, self.hard.term, body, io);
    }

    fn begin_snapshot(&mut self, member: MemberId, io: &mut Io<'_>) {
        let snapshot = self.log.snapshot.clone();
        assert!(!snapshot.pages.is_empty(), "what is not kept is in a snapshot");
        io.mark(mark!("raft.snapshot_sent"));
        let Some((progress, round)) = self.progress_of(member) else { return };
        progress.in_flight.clear();
        progress.state = State::Snapshot { snapshot, wanted: 0 };
        self.send_page(member, round, io);
    }

    fn send_page(&mut self, member: MemberId, round: u64, io: &mut Io<'_>) {
        let Some((progress, _)) = self.progress_of(member) else { return };
        let State::Snapshot { snapshot, wanted } = &progress.state else { return };
        let (page, pages) = (*wanted, snapshot.pages.len() as u32);
        // All pages have arrived; only the confirmation that they are durable is missing.
        let page = page.min(pages - 1);
        let (meta, data) = (snapshot.meta.clone(), snapshot.pages[page as usize].clone());
        self.send(member, self.hard.term, Body::Page { meta, page, pages, data, round }, io);
    }

    /// Begins a round: tells every member that this leader still leads.
    pub(super) fn begin_round(&mut self, io: &mut Io<'_>) {
        let Role::Leader(leadership) = &mut self.role else { return };
        leadership.round += 1;
        let round = leadership.round;
        leadership.rounds.push_back((round, io.now));
        while leadership.rounds.len() > ROUNDS_KEPT {
            leadership.rounds.pop_front();
        }
        leadership.heartbeat_at = io.now + self.tuning.round_interval();
        for read in leadership.reads.iter_mut().filter(|read| read.round.is_none()) {
            read.round = Some(round);
        }
        let members: Vec<MemberId> = leadership.progress.keys().copied().collect();
        for member in members {
            self.send_heartbeat(member, round, io);
        }
        self.confirm_reads(io);
    }

    /// Sends `member` at least one message.
    fn send_heartbeat(&mut self, member: MemberId, round: u64, io: &mut Io<'_>) {
        let first = self.log.first();
        let Some((progress, _)) = self.progress_of(member) else { return };
        match &mut progress.state {
            State::Snapshot { .. } => self.send_page(member, round, io),
            state => {
                if let State::Probe { waiting } = state {
                    *waiting = false;
                }
                let next = progress.next_index;
                if next < first {
                    return self.begin_snapshot(member, io);
                }
                self.send_append(member, next, Vec::new(), round, io);
                self.replicate(member, io);
            }
        }
    }

    /// Handles a leader's timeouts: the next round, the end of a transfer, and the loss of its majority.
    pub(super) fn tick_leader(&mut self, io: &mut Io<'_>) {
        let (me, timeout) = (self.me, self.tuning.longest_election());
        let (_, configuration) = self.log.configuration();
        let Role::Leader(leadership) = &mut self.role else { return };
        if leadership.transfer.is_some_and(|transfer| io.now >= transfer.until) {
            leadership.transfer = None;
            io.mark(mark!("raft.transfer_failed"));
        }
        let answers_within = |timeout: Duration| {
            let there = |member: &&MemberId| {
                **member == me || leadership.progress.get(member).is_some_and(|p| p.is_responsive(io.now, timeout))
            };
            configuration.voters.iter().filter(there).count() >= configuration.majority()
        };
        if !answers_within(timeout) {
            io.mark(mark!("raft.majority_lost"));
            return self.become_follower(self.hard.term, None, io);
        }
        if answers_within(self.tuning.election / 2) {
            leadership.prompt_majority_at = io.now;
        }
        let waits = self.durable.index < self.log.last().index && self.commit_index < self.log.last().index;
        let limps_since = |last: Time| io.now >= last + timeout * STALL_TIMEOUTS;
        if (waits && limps_since(leadership.progressed_at)) || limps_since(leadership.prompt_majority_at) {
            // Its heartbeats keep the others from standing for election, and one of them may be healthy.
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

    /// Notes that `from` answered a message of round `round`.
    fn note_reply(&mut self, from: MemberId, round: u64) -> Option<&mut Progress> {
        let Role::Leader(leadership) = &mut self.role else { return None };
        let began = leadership.rounds.iter().find(|(number, _)| *number == round).map(|(_, began)| *began);
        let progress = leadership.progress.get_mut(&from)?;
        if round > progress.round && round <= leadership.round {
            progress.round = round;
            progress.round_at = began.unwrap_or(progress.round_at);
        }
        Some(progress)
    }

    pub(super) fn on_append_reply(&mut self, from: MemberId, round: u64, outcome: Appended, io: &mut Io<'_>) {
        let last = self.log.last().index;
        let common = match outcome {
            // If the log no longer reaches back that far, the snapshot must be sent.
            Appended::Conflict(hint) => self.log.last_possible_match(hint.index, hint.term).map_or(0, |at| at.index),
            Appended::Matched(_) => 0,
        };
        let Some(progress) = self.note_reply(from, round) else { return };
        match outcome {
            Appended::Matched(matched) if matched > last => {
                io.mark(mark!("raft.malformed"));
                return;
            }
            Appended::Matched(matched) => progress.on_match(matched),
            Appended::Conflict(_) => progress.on_conflict(common),
        }
        self.advance_commit(io);
        self.confirm_reads(io);
        self.continue_transfer(io);
        self.replicate(from, io);
    }

    pub(super) fn on_page_reply(&mut self, from: MemberId, round: u64, page: (u64, u32), io: &mut Io<'_>) {
        let (index, asked) = page;
        let Some(progress) = self.note_reply(from, round) else { return };
        let mut more = false;
        if let State::Snapshot { snapshot, wanted } = &mut progress.state
            && snapshot.meta.at.index == index
        {
            more = asked > *wanted && (asked as usize) < snapshot.pages.len();
            *wanted = asked;
        }
        if more && let Some((_, round)) = self.progress_of(from) {
            self.send_page(from, round, io);
        }
        self.confirm_reads(io);
    }

    /// Commits what a majority has, if that is an entry of this term (Raft, section 5.4.2 and figure 8).
    pub(super) fn advance_commit(&mut self, io: &mut Io<'_>) {
        let Role::Leader(leadership) = &self.role else { return };
        let configuration = self.configuration();
        let have = |member: &MemberId| {
            if *member == self.me {
                self.durable.index
            } else {
                leadership.progress.get(member).map_or(0, |p| p.match_index)
            }
        };
        let mut copies: Vec<u64> = configuration.voters.iter().map(have).collect();
        copies.sort_unstable_by(|a, b| b.cmp(a));
        let Some(&index) = copies.get(configuration.majority() - 1) else { return };
        if self.planted.has(Defect::CommitsEarlierTerm) {
            return planted::commit_any_term(self, index, io);
        }
        let of_this_term = index >= leadership.term_start;
        if index > self.commit_index && of_this_term {
            self.commit_to(index, io);
            self.replicate_all(io);
            self.leave_if_removed(io);
        }
    }
}
