//! Applies committed entries to the store, and passes the results to waiting clients, watchers and oracles.

use super::backlog::{Unfinished, slice};
use super::logged::Logged;
use super::refusals::explained;
use super::serving::{Serving, Width};
use super::{MemberV2, Timer};
use crate::raft::{Entry, Payload, Position};
use crate::rcs::message::Answer;
use crate::rcs::store::{Applied, LeaseEvent, SLICE, digest};
use crate::rcs::{Command, Limits, Store};
use crate::restore::is_jump;
use component::Ctx;
use contract::{Halt, Mark, mark};
use std::fmt::{Display, Write};

impl Serving {
    /// Applies an entry or its first slice, and returns how many keys that changed.
    pub(super) fn apply_one(&mut self, entry: &Entry, ctx: &mut Ctx<'_, MemberV2>) -> Result<usize, Halt> {
        let at = entry.at;
        let logged = self.reader.read(&entry.payload);
        let logged = logged
            .map_err(|error| Halt::new(format!("entry {} is not a command of this version: {error}", at.index)))?;
        self.snapshots.note_entry(if let Payload::Command(bytes) = &entry.payload { bytes.len() } else { 0 });
        assert!(at.index == self.applied + 1, "entries are applied in order, each once");
        if is_jump(std::mem::replace(&mut self.applied_term, at.term), at.term) {
            self.jump(at.term, ctx);
        }
        self.state_committed(entry, logged.as_ref(), ctx);
        let Some(Logged { limits, command, is_wide }) = logged else {
            self.applied = at.index;
            self.proposals.remove(&at.index);
            return Ok(0);
        };
        self.versions.are_new |= is_wide || limits.is_some();
        match limits {
            Some(limits) => self.set_limits(limits, ctx),
            // A log of 0.1.0 does not record its limits. A snapshot does, so the settings can be changed once there is one.
            None => self.snapshots.due |= self.store.applied() == 0,
        }
        let limits = *self.store.limits();
        let (limits, slice) = if is_wide { (limits.wide(), slice(ctx)) } else { (limits, SLICE) };
        let applied = self.store.begin(limits, at.index, &command, slice);
        let changed = applied.changed.len();
        self.on_applied(at, command, applied, ctx);
        Ok(changed)
    }

    /// Handles the result of one slice of a command.
    pub(super) fn on_applied(&mut self, at: Position, command: Command, applied: Applied, ctx: &mut Ctx<'_, MemberV2>) {
        self.state(&command, &applied, ctx);
        if self.store.is_unfinished() {
            self.backlog.unfinished = Some(Unfinished { at, command });
            return;
        }
        self.applied = at.index;
        self.note_lease(&applied, ctx);
        self.space.note_applied(at, &applied);
        if let Some(proposal) = self.proposals.remove(&at.index) {
            let answer = applied.answer.filter(|_| proposal.term == at.term);
            let answer = answer.map_or(Answer::Retry { leader: None }, explained);
            proposal.callers.into_iter().for_each(|caller| self.transfers.answer(caller, answer.clone(), ctx));
        }
    }

    /// Handles the first entry after a restore.
    fn jump(&mut self, term: u64, ctx: &mut Ctx<'_, MemberV2>) {
        self.store.jump_to(term);
        // 0.1.0 would replay the log without the jump, but refuses the snapshot.
        self.snapshots.due = true;
        let revision = self.store.revision();
        ctx.mark(mark!("rcs.restored", revision = revision));
        ctx.mark(mark!("store.compacted", revision = revision));
        self.store.leases().for_each(|(lease, _)| ctx.mark(mark!("lease.given_up", lease = lease)));
    }

    /// A restore reuses the indexes of the lost entries, so oracles see a new log after the jump. They are not told of
    /// the replay before it, which may include entries that the lost history dropped.
    fn state_committed(&self, entry: &Entry, logged: Option<&Logged>, ctx: &mut Ctx<'_, MemberV2>) {
        if self.awaits_jump() {
            return;
        }
        let what: &dyn Display = match (logged, &entry.payload) {
            (Some(logged), _) => &logged.command,
            (None, Payload::Configure(_)) => &"Configure",
            (None, Payload::Command(_)) => &"Part of a transaction",
            (None, Payload::Noop) => &"Noop",
        };
        // `format!` would grow the text three times.
        let mut name = String::with_capacity(64);
        let _ = write!(name, "{what} (term {})", entry.at.term);
        let log = self.store.jumped_to().map_or_else(|| "rcs".to_owned(), |revision| format!("rcs from {revision}"));
        ctx.mark(mark!("log.committed", log = log, index = entry.at.index, digest = summary(entry), entry = name));
    }

    fn set_limits(&mut self, limits: Limits, ctx: &mut Ctx<'_, MemberV2>) {
        if self.store.applied() > 0 && limits != *self.store.limits() {
            let Limits { answer_bytes, history, sessions, .. } = limits;
            ctx.mark(mark!("rcs.reconfigured", answer_bytes = answer_bytes, history = history, sessions = sessions));
        }
        self.store.set_limits(limits);
    }

    /// Reports to the oracles what the command did.
    fn state(&self, command: &Command, applied: &Applied, ctx: &mut Ctx<'_, MemberV2>) {
        if applied.repeated {
            ctx.mark(mark!("rcs.repeated"));
        }
        if let Command::Client { id, .. } = command
            && id.traced != 0
            && !applied.repeated
        {
            for (key, version) in &applied.points {
                ctx.mark(point(id.traced, key, *version, &self.store));
            }
        }
        // The jump compacts these changes before any watcher can see them.
        for (revision, key) in applied.changed.iter().filter(|_| !self.awaits_jump()) {
            ctx.mark(mark!("store.changed", revision = *revision, key = text(key)));
        }
        if let Some(revision) = applied.compacted {
            ctx.mark(mark!("store.compacted", revision = revision));
        }
        if let Some(LeaseEvent::Ended { lease }) = applied.lease {
            let expired = matches!(command, Command::Expire { .. });
            ctx.mark(mark!("lease.ended", lease = lease, why = if expired { "expired" } else { "revoked" }));
        } else if matches!(command, Command::Expire { .. }) && !self.store.is_unfinished() {
            ctx.mark(mark!("rcs.expiry_overtaken"));
        }
    }

    /// Gives every lease its full time, since a new leader does not know when it was last renewed.
    pub(super) fn begin_leases(&mut self, ctx: &mut Ctx<'_, MemberV2>) {
        let now = ctx.now();
        let config = &self.config;
        self.leases =
            self.store.leases().map(|(number, lease)| (number, now + config.patience(lease.ttl_ms))).collect();
        self.schedule_leases(ctx);
    }

    fn note_lease(&mut self, applied: &Applied, ctx: &mut Ctx<'_, MemberV2>) {
        match applied.lease {
            Some(LeaseEvent::Runs { lease, ttl_ms, .. }) if self.core.leads() => {
                self.leases.insert(lease, ctx.now() + self.config.patience(ttl_ms));
                self.schedule_leases(ctx);
            }
            Some(LeaseEvent::Ended { lease }) => drop(self.leases.remove(&lease)),
            _ => {}
        }
    }

    fn schedule_leases(&self, ctx: &mut Ctx<'_, MemberV2>) {
        ctx.wake_at(Timer::Lease, self.leases.values().min().copied());
    }

    /// Proposes to end the leases whose time has passed. They end when that entry is applied.
    pub(super) fn end_leases(&mut self, ctx: &mut Ctx<'_, MemberV2>) -> Result<(), Halt> {
        let now = ctx.now();
        let over: Vec<u64> = self.leases.iter().filter(|(_, at)| **at <= now).map(|(lease, _)| *lease).collect();
        for lease in over {
            let known = self.store.lease(lease).map(|lease| lease.renewals);
            let Some(renewals) = known else {
                self.leases.remove(&lease);
                continue;
            };
            self.propose(&Command::Expire { lease, renewals }, Width::Plain, ctx)?;
            // Proposes it again later in case this entry is lost.
            if let Some(at) = self.leases.get_mut(&lease) {
                *at = now + self.config.tuning.longest_election();
            }
        }
        self.schedule_leases(ctx);
        Ok(())
    }
}

/// A digest of an entry, for comparing replicas.
fn summary(entry: &Entry) -> u64 {
    match &entry.payload {
        Payload::Noop => digest(entry.at.term, &[]),
        Payload::Command(bytes) => digest(entry.at.term, bytes),
        Payload::Configure(configuration) => digest(entry.at.term, format!("{configuration:?}").as_bytes()),
    }
}

/// An operation's linearization point. A compaction forgets which revision deleted a key, so the oracle looks that up.
pub(super) fn point(op: u64, key: &[u8], version: u64, store: &Store) -> Mark {
    let mark = mark!("apply", op = op, key = text(key), version = version);
    if version == 0 && store.compacted() > 0 { mark.with("absent_at", store.revision()) } else { mark }
}

/// A key as text, for oracles and people.
pub(super) fn text(key: &[u8]) -> String {
    String::from_utf8_lossy(key).into_owned()
}
