//! Client requests: their dispatch, and the way of a write into the log.

use super::minority::Room;
use super::refusals::Reason;
use super::serving::{Proposal, Serving, Width};
use super::space::growth;
use super::transfers::Caller;
use super::{Member, logged};
use crate::raft::Position;
use crate::rcs::bulk::{Part, Progress, Reply, Request, Step};
use crate::rcs::limits::WIDE_REQUEST_BYTES;
use crate::rcs::message::{Answer, Ask, Operation, OperationId, Refusal};
use crate::rcs::{Command, Limits};
use component::{Call, Ctx};
use contract::{Halt, codec, mark};

impl Serving {
    pub(super) fn on_client(
        &mut self,
        caller: Caller,
        request: Request,
        ctx: &mut Ctx<'_, Member>,
    ) -> Result<(), Halt> {
        match request {
            Request::Plain(Ask::Do { id, operation }) => {
                return self.on_write(caller, id, operation, Width::Plain, ctx);
            }
            Request::Wide { id, transaction } => {
                return self.on_write(caller, id, Operation::Transact(transaction), Width::Wide, ctx);
            }
            Request::Roles => self.transfers.reply(caller, Reply::Roles(self.config.roles.0.clone()), ctx),
            Request::GuardedRoles => {
                let roles = if self.config.etcd_guard { self.config.roles.0.clone() } else { Vec::new() };
                self.transfers.reply(caller, Reply::Roles(roles), ctx);
            }
            _ if !self.is_readable() => self.transfers.retry(caller, self.other_leader(), ctx),
            Request::Plain(Ask::Watch(watch)) => self.on_watch(caller, watch, ctx),
            read => return self.on_read(caller, read, ctx),
        }
        Ok(())
    }

    pub(super) fn on_bulk_step(&mut self, call: Call<Step>, step: Step, ctx: &mut Ctx<'_, Member>) -> Result<(), Halt> {
        let (request, part) = match step {
            Step::Send { request, part } => (request, part),
            Step::Fetch { reply, offset } => {
                // The reply to a forwarded request is at the leader.
                if self.transfers.has_reply(reply) || !self.forward_step(call, Step::Fetch { reply, offset }, ctx) {
                    call.reply(self.transfers.fetch(reply, offset, &self.store, ctx), ctx);
                }
                return Ok(());
            }
        };
        let whole = match part {
            // Too large to buffer. An empty request does not decode, and so is refused below.
            Part { total, .. } if total > 2 * WIDE_REQUEST_BYTES as u64 => Ok(&[][..]),
            Part { offset: 0, .. } if part.is_last() => Ok(&*part.bytes),
            _ if self.raft.leads() => self.transfers.receive(request, &part, ctx),
            _ => Err(Progress::Retry { leader: self.other_leader() }),
        };
        let caller = Caller::Bulk { call, request };
        let decoded = whole.map(codec::decode_large::<Request>);
        if matches!(decoded, Err(_) | Ok(Ok(Request::Wide { .. } | Request::Plain(Ask::Do { .. })))) {
            self.forward_step(call, Step::Send { request, part: part.clone() }, ctx);
        }
        match decoded {
            Ok(Ok(request)) => return self.on_client(caller, request, ctx),
            Ok(Err(_)) => {
                let why = format!("a request of {} bytes is too large, or not of this version", part.total);
                self.transfers.answer(caller, Answer::Refused(Refusal::Invalid(why)), ctx);
            }
            Err(progress) => call.reply(progress, ctx),
        }
        Ok(())
    }

    fn on_write(
        &mut self,
        caller: Caller,
        id: OperationId,
        operation: Operation,
        width: Width,
        ctx: &mut Ctx<'_, Member>,
    ) -> Result<(), Halt> {
        let limits = if width == Width::Wide { self.limits.wide() } else { self.limits };
        // This may be a retry of a write that succeeded under a higher `answer_bytes`. Only the store knows, so only what
        // no setting allows is refused here.
        let widest = if width == Width::Wide { limits } else { Limits { value_bytes: usize::MAX, ..limits } };
        if let Err(refusal) = widest.check(&operation).or_else(|_| limits.check(&operation)) {
            self.transfers.answer(caller, Answer::Refused(refusal), ctx);
            return Ok(());
        }
        // A repeated request waits for the entry that is already in the log. If it came by another route, both calls
        // wait, since the reply may get through on only one of them.
        let same = |known: &OperationId| (known.session, known.number) == (id.session, id.number);
        if let Some(known) = self.proposals.values_mut().find(|proposal| same(&proposal.id)) {
            known.callers.retain(|other| other.from() != caller.from());
            known.callers.push(caller);
            return Ok(());
        }
        if !self.raft.leads() {
            if let Caller::Plain(call) = caller {
                self.forward_request(call, Ask::Do { id, operation }, ctx);
            }
            self.transfers.retry(caller, self.other_leader(), ctx);
            return Ok(());
        }
        self.admit(caller, id, operation, width, ctx)
    }

    /// Logs a write or its refusal. If the reason for a refusal is about to pass, the client retries instead.
    fn admit(
        &mut self,
        caller: Caller,
        id: OperationId,
        operation: Operation,
        width: Width,
        ctx: &mut Ctx<'_, Member>,
    ) -> Result<(), Halt> {
        let room = self.room_for(&operation, ctx);
        let lacks_room = room == Room::Lacking;
        if room == Room::Soon || (lacks_room && self.can_compact()) {
            self.transfers.retry(caller, None, ctx);
            return Ok(());
        }
        let (operation, width) = if lacks_room {
            ctx.mark(mark!("rcs.full"));
            (Reason::NoSpace.substitute(), Width::Plain)
        } else {
            (operation, width)
        };
        let growth = growth(&operation);
        match self.propose(&Command::Client { id, operation }, width, ctx)? {
            Some(at) => {
                self.proposals.insert(at.index, Proposal { id, term: at.term, growth, callers: vec![caller] });
            }
            None => self.transfers.retry(caller, None, ctx),
        }
        Ok(())
    }

    /// Proposes a command and returns the position of its last entry; `None` if it is not accepted now.
    pub(super) fn propose(
        &mut self,
        command: &Command,
        width: Width,
        ctx: &mut Ctx<'_, Member>,
    ) -> Result<Option<Position>, Halt> {
        let limits = self.limits;
        let is_first = self.store.applied() == 0 && !self.raft.has_commands();
        if self.backlog.is_loading() {
            return Ok(None);
        }
        let attached = (is_first || limits != *self.store.limits()).then_some(limits);
        let entries = match width {
            Width::Plain => logged::encode(attached, command).map(|entry| vec![entry]),
            Width::Wide => logged::encode_wide(attached, command, limits.request_bytes),
        };
        let entries = entries.map_err(|error| Halt::new(format!("a command that passed its limits: {error}")))?;
        let taken = self.step(ctx, |raft, io| raft.propose_all(entries, io))?;
        if taken.is_err() {
            ctx.mark(mark!("member.busy"));
        }
        Ok(taken.ok())
    }
}
