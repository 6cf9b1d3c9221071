//! Membership changes, one voter at a time (thesis, chapter 4), and leadership transfer.

use super::core::{NotTaken, Raft, Role};
use super::effect::Io;
use super::progress::Transfer;
use super::types::{Body, Configuration, MemberId, Payload, Position};
use contract::mark;
use serde::{Deserialize, Serialize};

/// One step of a membership change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Change {
    /// Adds a new member as a learner.
    AddLearner(MemberId),
    /// Promotes a learner that has caught up to voter.
    Promote(MemberId),
    /// Removes a member.
    Remove(MemberId),
    /// Removes a member that has lost its disk, and adds the machine's new disk as a learner.
    Replace {
        /// The member to remove.
        old: MemberId,
        /// The member that takes its place.
        new: MemberId,
    },
}

impl Raft {
    /// Proposes one step. It takes effect at once, and is done when its entry is committed.
    ///
    /// # Errors
    /// [`NotTaken::NotNow`] while an earlier step is uncommitted, while this term has committed nothing (the 2015 fix
    /// to single-server changes), or while the learner has not caught up.
    pub fn change(&mut self, change: Change, io: &mut Io<'_>) -> Result<Position, NotTaken> {
        let Role::Leader(leadership) = &self.role else { return Err(NotTaken::NotLeader) };
        if !self.is_settled() || leadership.transfer.is_some() {
            return Err(NotTaken::NotNow);
        }
        // A voter that lags would hold up commits (thesis, section 4.2.1).
        if let Change::Promote(member) = change
            && leadership.progress.get(&member).is_none_or(|progress| progress.match_index < self.commit_index)
        {
            return Err(NotTaken::NotNow);
        }
        let next = changed(self.configuration(), change).ok_or(NotTaken::Pointless)?;
        // Every old majority then overlaps every new one, so no joint consensus is needed.
        let changed_voters = self.configuration().voters.symmetric_difference(&next.voters).count();
        assert!(changed_voters <= 1, "one voter changes at a time");
        io.mark(mark!("raft.configuration_changed"));
        let at = self.append_as_leader(Payload::Configure(next), io);
        self.replicate_all(io);
        Ok(at)
    }

    /// A leader that was removed steps down once its removal is committed.
    pub(super) fn leave_if_removed(&mut self, io: &mut Io<'_>) {
        let removed = self.leads() && !self.configuration().voters.contains(&self.me);
        if removed && self.configuration_is_committed() {
            io.mark(mark!("raft.leader_removed"));
            self.become_follower(self.hard.term, None, io);
        }
    }

    /// Transfers leadership to a voter. Proposals are refused until that one leads, or for one election timeout.
    ///
    /// # Errors
    /// If this member does not lead, or `to` is not another voter.
    pub fn transfer(&mut self, to: MemberId, io: &mut Io<'_>) -> Result<(), NotTaken> {
        let other_voter = to != self.me && self.configuration().voters.contains(&to);
        let until = io.now + self.tuning.election;
        let Role::Leader(leadership) = &mut self.role else { return Err(NotTaken::NotLeader) };
        if !other_voter {
            return Err(NotTaken::Pointless);
        }
        leadership.transfer = Some(Transfer { to, until });
        self.replicate_all(io);
        self.continue_transfer(io);
        Ok(())
    }

    /// Tells the successor to stand for election once it has the whole log.
    pub(super) fn continue_transfer(&mut self, io: &mut Io<'_>) {
        let last = self.log.last().index;
        let Role::Leader(leadership) = &mut self.role else { return };
        let Some(Transfer { to, .. }) = leadership.transfer else { return };
        if leadership.progress.get(&to).is_some_and(|progress| progress.match_index == last) {
            // This holds even if the transfer times out, because the message may still arrive.
            leadership.handed_over = true;
            self.send(to, Body::TimeoutNow, io);
        }
    }
}

/// The configuration after a step; `None` if the step is invalid, changes nothing or leaves no voter.
fn changed(current: &Configuration, change: Change) -> Option<Configuration> {
    let mut next = current.clone();
    let mut remove = |member| next.learners.remove(&member) || next.voters.remove(&member);
    let is_valid = match change {
        Change::AddLearner(new) => current.all().all(|other| other.slot != new.slot) && next.learners.insert(new),
        Change::Promote(member) => next.learners.remove(&member) && next.voters.insert(member),
        Change::Remove(member) => remove(member),
        Change::Replace { old, new } => old.slot == new.slot && old != new && remove(old) && next.learners.insert(new),
    };
    (is_valid && !next.voters.is_empty()).then_some(next)
}
