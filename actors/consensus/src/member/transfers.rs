//! The member's side of [`crate::rcs::bulk`], and how a reply reaches a caller of either protocol.

use super::outgoing::Outgoing;
use super::{Member, payload_max};
use crate::rcs::Store;
use crate::rcs::bulk::{Part, Progress, Reply, Step, TOO_LARGE};
use crate::rcs::members::HEADER_BYTES;
use crate::rcs::message::{Answer, Ask, Done, Refusal, StepDone, Watch};
use component::{Call, Ctx};
use contract::{Duration, ProcessId, Time, codec, limit, mark};
use std::collections::BTreeMap;

/// A transfer is forgotten after so long without a step.
const IDLE_TIMEOUT: Duration = Duration::from_secs(5);
/// Once the transfers of one direction have this size together, in bytes, new ones must wait.
const BYTES_MAX: usize = 256 << 20;

/// A client that waits for a reply.
#[derive(Clone, Copy, Debug)]
pub(super) enum Caller {
    Plain(Call<Ask>),
    Bulk { call: Call<Step>, request: u64 },
}

impl Caller {
    pub(super) fn from(self) -> ProcessId {
        match self {
            Caller::Plain(call) => call.from,
            Caller::Bulk { call, .. } => call.from,
        }
    }

    /// Whether both made the same call.
    pub(super) fn repeats(self, other: Caller) -> bool {
        let id = |caller| match caller {
            Caller::Plain(call) => call.id,
            Caller::Bulk { call, .. } => call.id,
        };
        self.from() == other.from() && id(self) == id(other)
    }
}

/// Requests that are arriving or being served, and replies that are being fetched; each by its number.
#[derive(Clone, Debug, Default)]
pub(super) struct Transfers {
    requests: BTreeMap<u64, Kept<Vec<u8>>>,
    replies: BTreeMap<u64, Kept<Outgoing>>,
}

#[derive(Clone, Debug)]
struct Kept<T> {
    bytes: T,
    total: usize,
    until: Time,
}

fn is_full<T>(transfers: &BTreeMap<u64, Kept<T>>, ctx: &mut Ctx<'_, Member>) -> bool {
    transfers.values().map(|kept| kept.total).sum::<usize>() >= limit!(ctx, BYTES_MAX, 4 << 10)
}

impl Transfers {
    pub(super) fn forget_idle(&mut self, now: Time) {
        self.requests.retain(|_, kept| now < kept.until);
        self.replies.retain(|_, kept| now < kept.until);
    }

    /// Tells the client to repeat its request, at the member in slot `leader` if that is given.
    pub(super) fn retry(&mut self, caller: Caller, leader: Option<u32>, ctx: &mut Ctx<'_, Member>) {
        self.answer(caller, Answer::Retry { leader }, ctx);
    }

    pub(super) fn answer(&mut self, caller: Caller, answer: Answer, ctx: &mut Ctx<'_, Member>) {
        self.reply(caller, Reply::Plain(answer), ctx);
    }

    pub(super) fn reply(&mut self, caller: Caller, reply: Reply, ctx: &mut Ctx<'_, Member>) {
        match (caller, reply) {
            (Caller::Plain(call), Reply::Plain(answer)) => call.reply(fitted(answer, ctx), ctx),
            (Caller::Plain(_), _) => unreachable!("an ordinary request has an ordinary answer"),
            (Caller::Bulk { call, .. }, Reply::Plain(Answer::Retry { leader })) => {
                call.reply(Progress::Retry { leader }, ctx);
            }
            (Caller::Bulk { call, request }, reply) => {
                self.requests.remove(&request);
                call.reply(self.begin_reply(Outgoing::of(&reply), ctx), ctx);
            }
        }
    }

    /// Answers a watch whose first changes are in a `revision` that fits into no message.
    pub(super) fn answer_in_slices(&mut self, caller: Caller, watch: Watch, revision: u64, ctx: &mut Ctx<'_, Member>) {
        match caller {
            Caller::Plain(call) => {
                ctx.mark(mark!("member.answer_too_large"));
                call.reply(Answer::Refused(Refusal::Invalid(TOO_LARGE.to_owned())), ctx);
            }
            Caller::Bulk { call, request } => {
                ctx.mark(mark!("member.revision_in_slices"));
                self.requests.remove(&request);
                call.reply(self.begin_reply(Outgoing::of_revision(watch, revision), ctx), ctx);
            }
        }
    }

    fn begin_reply(&mut self, bytes: Outgoing, ctx: &mut Ctx<'_, Member>) -> Progress {
        let reply = ctx.random();
        let part = bytes.part(0, payload_max(ctx));
        if !part.is_last() {
            if is_full(&self.replies, ctx) {
                ctx.mark(mark!("member.transfers_full"));
                return Progress::Retry { leader: None };
            }
            ctx.mark(mark!("member.reply_in_parts"));
            self.replies.insert(reply, Kept { total: bytes.size(), bytes, until: ctx.now() + IDLE_TIMEOUT });
        }
        Progress::Reply { reply, part }
    }

    pub(super) fn has_reply(&self, reply: u64) -> bool {
        self.replies.contains_key(&reply)
    }

    pub(super) fn fetch(&mut self, reply: u64, offset: u64, store: &Store, ctx: &mut Ctx<'_, Member>) -> Progress {
        // Replies grow after they were admitted. Only the largest may go beyond the limit; the others start over.
        if is_full(&self.replies, ctx) {
            let largest = self.replies.iter().max_by_key(|(_, kept)| kept.total).map(|(number, _)| *number);
            self.replies.retain(|number, kept| kept.bytes.is_finished() || Some(*number) == largest);
        }
        let Some(kept) = self.replies.get_mut(&reply).filter(|kept| !kept.bytes.is_lost(store)) else {
            ctx.mark(mark!("member.reply_forgotten"));
            return Progress::Received(0);
        };
        kept.bytes.advance(store, payload_max(ctx));
        kept.total = kept.bytes.size();
        let part = kept.bytes.part(usize::try_from(offset).unwrap_or(usize::MAX), payload_max(ctx));
        kept.until = ctx.now() + IDLE_TIMEOUT;
        if part.is_last() {
            self.replies.remove(&reply);
        }
        Progress::Reply { reply, part }
    }

    /// Returns the request once it is whole, and otherwise the reply to this part. A whole request is kept until it is
    /// answered, so that a client whose write is slow repeats only the last part.
    pub(super) fn receive(&mut self, request: u64, part: &Part, ctx: &mut Ctx<'_, Member>) -> Result<&[u8], Progress> {
        if !self.requests.contains_key(&request) && is_full(&self.requests, ctx) {
            ctx.mark(mark!("member.transfers_full"));
            return Err(Progress::Retry { leader: None });
        }
        let total = part.total as usize;
        let until = ctx.now() + IDLE_TIMEOUT;
        let kept = self.requests.entry(request).or_insert(Kept { bytes: Vec::new(), total, until });
        kept.until = until;
        part.add_to(&mut kept.bytes);
        if kept.bytes.len() < total { Err(Progress::Received(kept.bytes.len() as u64)) } else { Ok(&kept.bytes) }
    }
}

/// Cuts a reply down to one message. It can be too large only after a wide transaction.
fn fitted(mut answer: Answer, ctx: &mut Ctx<'_, Member>) -> Answer {
    let fits = |bytes: Vec<u8>| bytes.len() + HEADER_BYTES <= ctx.message_bytes_max();
    if answer.bytes() <= payload_max(ctx) || codec::encode(&answer).is_ok_and(fits) {
        return answer;
    }
    ctx.mark(mark!("member.answer_too_large"));
    let Answer::Done { done: Done::Transacted { steps, .. }, .. } = &mut answer else {
        return Answer::Refused(Refusal::Invalid(TOO_LARGE.to_owned()));
    };
    // The transaction was done, so it cannot be refused. Its reads say that there are more rows.
    for step in steps {
        if let StepDone::Range(range) = step {
            range.more |= !std::mem::take(&mut range.rows).is_empty();
        }
    }
    answer
}
