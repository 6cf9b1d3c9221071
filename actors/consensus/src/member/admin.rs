//! Operator requests to a member: its status, its leases, membership changes and leadership transfer.
//!
//! Only the leader accepts a change, one at a time. An accepted change can still be lost with its leader, so the
//! operator polls the status until the change shows. Requesting a change that is already in force has no effect.
//!
//! A member ignores copies of the changes that it has accepted since its start. Use [`super::change`], which also
//! covers restarts and requests that are overtaken.

use super::serving::Serving;
use super::{Member, Phase};
use crate::raft::{Change, Configuration, MemberId, NotTaken};
use crate::rcs::limits::ITEM_BYTES;
use component::{Call, Ctx};
use contract::{Blob, Halt, ProcessId, Time, mark};
use serde::{Deserialize, Serialize};
use std::fmt;

/// How many changes a member remembers.
const RECEIVED_MAX: usize = 1_024;

/// Requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Ask {
    /// Report the member's status.
    Status,
    /// Add this member as a learner: it gets the log but does not vote.
    AddLearner(MemberId),
    /// Promote this learner to voter; refused until it has caught up.
    Promote(MemberId),
    /// Remove this voter or learner; refused unless a majority of the other voters answers.
    Remove(MemberId),
    /// Transfer leadership to this voter.
    Transfer(MemberId),
    /// List the running leases. Only a leader answers; to be sure that it is up to date, read a key from it first.
    Leases,
    /// Describe this lease, under the same conditions.
    Lease(u64),
}
component::request!(Ask => Answer = "consensus.admin/2");

/// Replies.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Answer {
    /// The member's view of its cluster.
    Status(Status),
    /// The leader has started the change; the status shows when it is done.
    Accepted,
    /// The change is not possible, or not now. [`Answer::refusal`] says why.
    Refused(String),
    /// This member does not lead: ask the leader.
    NotLeader {
        /// The leader's slot, if known.
        leader: Option<u32>,
    },
    /// The numbers of the running leases.
    Leases(Vec<u64>),
    /// The lease, if it is running.
    Lease(Option<LeaseStatus>),
}

/// Why a leader has refused a change. It displays as a message for operators.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Refusal {
    /// The change may be accepted later.
    Busy,
    /// The change does not fit the current configuration.
    NotApplicable,
    /// The removal would leave no working majority.
    NoMajority,
}

impl Refusal {
    /// The text in [`Answer::Refused`], which is the same in every release.
    fn wire_text(self) -> &'static str {
        match self {
            Refusal::Busy => "another change is under way, or the learner has not caught up: ask again",
            Refusal::NotApplicable => "it is so already, or it would leave nobody",
            Refusal::NoMajority => "no majority of the other voters answers: start or remove the silent ones first",
        }
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Refusal::NotApplicable => {
                "the change is already in effect, names the wrong member, or would leave no voter: check the status"
            }
            Refusal::Busy | Refusal::NoMajority => self.wire_text(),
        })
    }
}

impl Answer {
    /// The reason for [`Answer::Refused`]; `None` for other replies, and for reasons of later releases.
    pub fn refusal(&self) -> Option<Refusal> {
        let Answer::Refused(text) = self else { return None };
        [Refusal::Busy, Refusal::NotApplicable, Refusal::NoMajority].into_iter().find(|it| it.wire_text() == text)
    }

    fn refused(refusal: Refusal) -> Answer {
        Answer::Refused(refusal.wire_text().to_owned())
    }
}

/// A leader's view of a lease.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeaseStatus {
    /// Its time to live, in milliseconds.
    pub ttl_ms: u64,
    /// How much of that is left, without the leader's margin for clock drift.
    pub left_ms: u64,
    /// Its keys; `None` if they do not fit into a reply.
    pub keys: Option<Vec<Blob>>,
}

/// A member's view of its cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Status {
    /// The member, identified by its current disk.
    pub me: MemberId,
    /// Its term.
    pub term: u64,
    /// The leader of that term, if known.
    pub leader: Option<MemberId>,
    /// The newest configuration in its log, committed or not.
    pub configuration: Configuration,
    /// The last index that it knows to be committed.
    pub commit: u64,
}

/// A change that was accepted without a ticket.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Received {
    from: ProcessId,
    call: u64,
    ask: Ask,
}

impl Member {
    pub(super) fn on_admin(&mut self, call: Call<Ask>, ask: Ask, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let request = Received { from: call.from, call: call.id, ask };
        if self.received.contains(&request) {
            call.reply(Answer::Accepted, ctx);
            return Ok(());
        }
        let answer = match &mut self.phase {
            Phase::Serving(serving) => serving.administer(ask, ctx)?,
            _ => Answer::NotLeader { leader: None },
        };
        // A client may repeat a request that was turned away, so only accepted ones are final.
        if answer == Answer::Accepted {
            if self.received.len() == RECEIVED_MAX {
                self.received.pop_front();
            }
            self.received.push_back(request);
        }
        call.reply(answer, ctx);
        Ok(())
    }
}

impl Serving {
    pub(super) fn status(&self) -> Status {
        let raft = &self.raft;
        let configuration = raft.configuration().clone();
        Status { me: raft.me(), term: raft.term(), leader: raft.leader(), configuration, commit: raft.commit() }
    }

    pub(super) fn administer(&mut self, ask: Ask, ctx: &mut Ctx<'_, Member>) -> Result<Answer, Halt> {
        let change = match ask {
            Ask::Status => return Ok(Answer::Status(self.status())),
            Ask::Leases | Ask::Lease(_) if !self.raft.leads() => {
                return Ok(self.reply_to_change(Err(NotTaken::NotLeader)));
            }
            Ask::Leases => return Ok(Answer::Leases(self.store.leases().map(|(number, _)| number).collect())),
            Ask::Lease(number) => return Ok(Answer::Lease(self.lease_status(number, ctx.now()))),
            Ask::AddLearner(member) => Change::AddLearner(member),
            Ask::Promote(member) => Change::Promote(member),
            Ask::Remove(member) if self.is_needed_for_majority(member, ctx.now()) => {
                ctx.mark(mark!("member.removal_refused"));
                return Ok(Answer::refused(Refusal::NoMajority));
            }
            Ask::Remove(member) => Change::Remove(member),
            Ask::Transfer(member) => {
                let done = self.step(ctx, |raft, io| raft.transfer(member, io))?;
                return Ok(self.reply_to_change(done));
            }
        };
        // The ticket's holder decided on a configuration that may change now.
        self.ticket = None;
        let done = self.step(ctx, |raft, io| raft.change(change, io))?;
        Ok(self.reply_to_change(done.map(drop)))
    }

    /// Whether this leader would have no majority without that voter, so that the removal could not even be undone.
    fn is_needed_for_majority(&self, member: MemberId, now: Time) -> bool {
        let mut rest = self.raft.configuration().clone();
        let is_voter = rest.voters.remove(&member);
        let replies = |voter| voter == self.raft.me() || self.raft.hears(voter, now);
        self.raft.leads() && is_voter && !rest.has_majority(replies)
    }

    fn lease_status(&self, number: u64, now: Time) -> Option<LeaseStatus> {
        let lease = self.store.lease(number)?;
        let ends = self.leases.get(&number).map_or(now, |ends| now.max(*ends));
        let passed = self.config.lease_timeout(lease.ttl_ms).saturating_sub(ends.since(now));
        let bytes: usize = lease.keys.iter().map(|key| ITEM_BYTES + key.len()).sum();
        Some(LeaseStatus {
            ttl_ms: lease.ttl_ms,
            left_ms: lease.ttl_ms.saturating_sub(passed.as_millis() as u64),
            keys: (bytes <= self.limits.answer_bytes).then(|| lease.keys.iter().cloned().collect()),
        })
    }

    fn reply_to_change(&self, done: Result<(), NotTaken>) -> Answer {
        match done {
            Ok(()) => Answer::Accepted,
            Err(NotTaken::NotLeader) => Answer::NotLeader { leader: self.other_leader() },
            Err(NotTaken::NotNow) => Answer::refused(Refusal::Busy),
            Err(NotTaken::Pointless) => Answer::refused(Refusal::NotApplicable),
        }
    }
}
