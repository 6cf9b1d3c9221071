//! Requests that wait: reads until the store is known to be current, watches until something has changed.
//!
//! A watch that has waited long enough is told up to which revision nothing has changed. That is confirmed like a read,
//! so a replica that is cut off rejects the watch instead of reporting that nothing has changed.

use super::facts::linearization_point;
use super::serving::Serving;
use super::transfers::{Caller, Transfers};
use super::{Member, Timer};
use crate::rcs::Store;
use crate::rcs::bulk::{Reply, Request};
use crate::rcs::message::{Answer, Ask, Keys, Read, Watch};
use component::Ctx;
use contract::{Halt, Time, mark};

/// A waiting request.
#[derive(Clone, Debug)]
pub(super) struct Wait {
    caller: Caller,
    /// Anything but a write.
    request: Request,
    /// When to stop waiting.
    until: Time,
    stage: Stage,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    /// A watch that waits for changes.
    Watching,
    /// The core was asked which index must have been applied.
    Confirming,
    /// Waits until this index has been applied.
    Applying(u64),
}

/// Whether the reply to a watch is worth sending at once.
fn is_news(answer: &Answer) -> bool {
    !matches!(answer, Answer::Changes { changes, .. } if changes.is_empty())
}

fn reply(request: &Request, store: &Store) -> Reply {
    match request {
        Request::Plain(Ask::Read(read)) => Reply::Plain(store.read(read)),
        Request::Plain(Ask::Watch(_)) => unreachable!("its answer may take several slices"),
        Request::Keys(read) => Reply::Plain(store.read_keys(read)),
        Request::Count(read) => store.count(read).map_or_else(|why| Reply::Plain(Answer::Refused(why)), Reply::Count),
        Request::Leased(lease) => Reply::Leased(store.lease(*lease).iter().flat_map(|it| &it.keys).cloned().collect()),
        Request::Roles | Request::GuardedRoles => unreachable!("it is answered at once"),
        Request::Plain(Ask::Do { .. }) | Request::Wide { .. } => unreachable!("operations wait for their entries"),
    }
}

impl Wait {
    /// Replies from the store. Returns `false` for a watch that goes on waiting for changes.
    fn serve(&self, store: &Store, transfers: &mut Transfers, ctx: &mut Ctx<'_, Member>) -> bool {
        if let Request::Plain(Ask::Watch(watch)) = &self.request {
            match store.changes_within(watch, ctx.message_bytes_max()) {
                Ok(answer) if self.stage == Stage::Watching && !is_news(&answer) => return false,
                Ok(answer) => transfers.answer(self.caller, answer, ctx),
                Err(revision) => transfers.answer_in_slices(self.caller, watch.clone(), revision, ctx),
            }
            return true;
        }
        let reply = reply(&self.request, store);
        if let Request::Plain(Ask::Read(Read { traced: op @ 1.., keys: Keys::One(key), .. })) = &self.request
            && let Reply::Plain(Answer::Range(_)) = reply
        {
            ctx.mark(linearization_point(*op, key, store.stamp(key), store));
        }
        transfers.reply(self.caller, reply, ctx);
        true
    }
}

impl Serving {
    pub(super) fn on_read(&mut self, caller: Caller, request: Request, ctx: &mut Ctx<'_, Member>) -> Result<(), Halt> {
        match &request {
            Request::Plain(Ask::Read(read)) | Request::Keys(read) | Request::Count(read) if !read.linearizable => {
                self.transfers.reply(caller, reply(&request, &self.store), ctx);
                Ok(())
            }
            _ => self.begin_read_index(caller, request, ctx),
        }
    }

    pub(super) fn on_watch(&mut self, caller: Caller, watch: Watch, ctx: &mut Ctx<'_, Member>) {
        let answer = match self.store.changes_within(&watch, ctx.message_bytes_max()) {
            Ok(answer) => answer,
            Err(revision) => return self.transfers.answer_in_slices(caller, watch, revision, ctx),
        };
        let quiet = || self.waits.values().filter(|wait| wait.stage == Stage::Watching);
        if is_news(&answer) {
            self.transfers.answer(caller, answer, ctx);
        } else if self.raft.leader().is_none() {
            // This member may lag forever; the watcher should ask another one.
            ctx.mark(mark!("member.poll_without_leader"));
            self.transfers.retry(caller, None, ctx);
        } else if quiet().any(|wait| wait.caller.repeats(caller)) {
            // Repeating a request does not extend its wait.
        } else if quiet().count() >= self.config.polls {
            ctx.mark(mark!("member.polls_full"));
            self.transfers.retry(caller, None, ctx);
        } else {
            let request = Request::Plain(Ask::Watch(watch));
            let until = ctx.now() + self.config.poll;
            self.waits.insert(ctx.random(), Wait { caller, request, until, stage: Stage::Watching });
            self.schedule_waits(ctx);
        }
    }

    /// Answers once the store has everything that is committed by now.
    fn begin_read_index(&mut self, caller: Caller, request: Request, ctx: &mut Ctx<'_, Member>) -> Result<(), Halt> {
        if self.waits.values().filter(|wait| wait.stage != Stage::Watching).count() >= self.config.reads {
            ctx.mark(mark!("member.reads_full"));
            self.transfers.retry(caller, None, ctx);
            return Ok(());
        }
        let context = ctx.random();
        let until = ctx.now() + self.config.tuning.longest_election();
        // The read is registered first, because Raft may confirm it within the call.
        self.waits.insert(context, Wait { caller, request, until, stage: Stage::Confirming });
        self.schedule_waits(ctx);
        self.step(ctx, |raft, io| raft.read(context, io))
    }

    pub(super) fn read_at(&mut self, context: u64, index: u64, ctx: &mut Ctx<'_, Member>) {
        if let Some(wait) = self.waits.get_mut(&context) {
            wait.stage = Stage::Applying(index);
        }
        self.serve_waits(ctx);
    }

    pub(super) fn read_lost(&mut self, context: u64, ctx: &mut Ctx<'_, Member>) {
        if let Some(wait) = self.waits.remove(&context) {
            self.transfers.retry(wait.caller, self.other_leader(), ctx);
        }
    }

    /// Answers the reads whose index has been applied, and the watches that have changes to report.
    pub(super) fn serve_waits(&mut self, ctx: &mut Ctx<'_, Member>) {
        self.waits.retain(|_, wait| {
            let is_ready = match wait.stage {
                Stage::Watching => true,
                Stage::Confirming => false,
                Stage::Applying(index) => index <= self.applied,
            };
            let is_served = is_ready && wait.serve(&self.store, &mut self.transfers, ctx);
            !is_served
        });
    }

    /// Rejects reads that have waited too long, and starts to confirm that quiet watches have missed nothing.
    pub(super) fn expire_waits(&mut self, ctx: &mut Ctx<'_, Member>) -> Result<(), Halt> {
        let now = ctx.now();
        let over: Vec<u64> = self.waits.iter().filter(|(_, wait)| wait.until <= now).map(|(id, _)| *id).collect();
        for context in over {
            let Some(Wait { caller, request, stage, .. }) = self.waits.remove(&context) else { continue };
            if stage == Stage::Watching {
                self.begin_read_index(caller, request, ctx)?;
            } else {
                self.raft.forget_read(context);
                self.transfers.retry(caller, self.other_leader(), ctx);
            }
        }
        self.schedule_waits(ctx);
        Ok(())
    }

    pub(super) fn schedule_waits(&self, ctx: &mut Ctx<'_, Member>) {
        ctx.wake_at(Timer::Wait, self.waits.values().map(|wait| wait.until).chain(self.backlog.resume_at).min());
    }
}
