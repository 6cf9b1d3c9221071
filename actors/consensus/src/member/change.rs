//! Changes of membership and leadership whose late copies have no effect.
//!
//! An operator gets a ticket with the leader's status, decides, and sends the change with that ticket. A leader has one
//! valid ticket. It ends with its first use, the next ticket, any other change, the leader's term, or after a minute.
//! So once an operator has the next ticket, its status shows the final outcome of every earlier request.

use super::admin::{Answer, Ask, Status};
use super::serving::{Serving, Ticket};
use super::{Member, Phase};
use crate::fact::Fact;
use crate::planted::Defect;
use component::{Call, Ctx};
use contract::{Duration, Halt, mark};
use serde::{Deserialize, Serialize};

const VALID_FOR: Duration = Duration::from_secs(60);

/// Requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Request {
    /// Report the status, and issue a ticket.
    Prepare,
    /// Make a change if the ticket is valid.
    Apply {
        /// From [`Reply::Prepared`].
        ticket: u64,
        /// The change.
        change: Ask,
    },
}
component::request!(Request => Reply = "consensus.change/1");

/// Replies.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Reply {
    /// The reply to [`Request::Prepare`].
    Prepared {
        /// The member's view of its cluster.
        status: Status,
        /// `None` if it does not lead, or an earlier change is not committed yet.
        ticket: Option<u64>,
    },
    /// The reply to the change, or [`Answer::NotLeader`] from a member that is starting.
    Answered(Answer),
    /// The ticket has ended, perhaps through another copy of this request. Prepare again to see the outcome.
    Outdated,
}

impl Member {
    pub(super) fn on_change(
        &mut self,
        call: Call<Request>,
        request: Request,
        ctx: &mut Ctx<'_, Self>,
    ) -> Result<(), Halt> {
        let reply = match (&mut self.phase, request) {
            (Phase::Serving(serving), Request::Prepare) => serving.prepare(call.id, ctx),
            (Phase::Serving(serving), Request::Apply { ticket, change }) => serving.redeem(ticket, change, ctx)?,
            _ => Reply::Answered(Answer::NotLeader { leader: None }),
        };
        call.reply(reply, ctx);
        Ok(())
    }
}

impl Serving {
    fn prepare(&mut self, call: u64, ctx: &mut Ctx<'_, Member>) -> Reply {
        if self.ticket.is_none_or(|ticket| ticket.call != call) {
            let until = ctx.now() + VALID_FOR;
            self.ticket = self.raft.is_settled().then(|| Ticket { number: ctx.random(), call, until });
        }
        Reply::Prepared { status: self.status(), ticket: self.ticket.map(|ticket| ticket.number) }
    }

    fn redeem(&mut self, ticket: u64, change: Ask, ctx: &mut Ctx<'_, Member>) -> Result<Reply, Halt> {
        let is_valid = self.ticket.take_if(|valid| valid.number == ticket && ctx.now() < valid.until).is_some();
        if !is_valid && !self.config.planted.has(Defect::LateChange) {
            ctx.mark(mark!("member.outdated_change"));
            return Ok(Reply::Outdated);
        }
        let answer = self.administer(change, ctx)?;
        if answer == Answer::Accepted {
            ctx.emit(Fact::Accepted { ticket });
        }
        Ok(Reply::Answered(answer))
    }
}
