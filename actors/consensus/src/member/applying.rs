//! Applies committed entries to the store, and passes the results to waiting clients, watchers and oracles.

use super::Member;
use super::backlog::{Loading, Unfinished, full_slice, slice};
use super::facts::{entry_digest, linearization_point, text};
use super::logged::{Logged, Reader};
use super::refusals::explained;
use super::serving::Serving;
use crate::raft::restore::is_jump;
use crate::raft::{Entry, Payload, Position, Snapshot};
use crate::rcs::message::Answer;
use crate::rcs::store::{Applied, LeaseEvent, Loader, SLICE};
use crate::rcs::{Command, Limits};
use component::Ctx;
use contract::{Duration, Halt, mark};
use std::fmt::{Display, Write};

/// The time between two slices, in which waiting messages are handled.
const PAUSE: Duration = Duration::from_micros(200);

impl Serving {
    /// Queues committed entries. Behind a backlog they wait for the next slice, which is already scheduled.
    pub(super) fn apply(&mut self, entries: Vec<Entry>, ctx: &mut Ctx<'_, Member>) -> Result<(), Halt> {
        let was_behind = self.backlog.is_behind();
        self.backlog.entries.extend(entries);
        if was_behind { Ok(()) } else { self.catch_up(ctx) }
    }

    /// Starts to replace the store with the snapshot's state.
    pub(super) fn install(&mut self, snapshot: Snapshot, ctx: &mut Ctx<'_, Member>) -> Result<(), Halt> {
        let loader = Loader::new(self.config.planted, &snapshot.pages).map_err(unreadable)?;
        self.backlog.loading = Some(Loading { snapshot, loader });
        self.backlog.unfinished = None;
        self.backlog.entries.clear();
        self.snapshots.abandon();
        self.proposals.clear();
        self.catch_up(ctx)
    }

    /// Does the next slice if it is due.
    pub(super) fn resume(&mut self, ctx: &mut Ctx<'_, Member>) -> Result<(), Halt> {
        if self.backlog.resume_at.take_if(|at| *at <= ctx.now()).is_none() {
            return Ok(());
        }
        ctx.mark(mark!("member.slice"));
        self.store.sweep(full_slice(ctx));
        self.backlog.replaced.take_if(|store| store.discard(full_slice(ctx)));
        self.catch_up(ctx)
    }

    pub(super) fn schedule_slice(&mut self, ctx: &mut Ctx<'_, Member>) {
        let has_work = self.backlog.is_behind() || self.backlog.replaced.is_some() || self.store.needs_sweep();
        if has_work && self.backlog.resume_at.is_none() {
            self.backlog.resume_at = Some(ctx.now() + PAUSE);
            self.schedule_waits(ctx);
        }
    }

    /// Does one slice of the backlog, in the order of the log: a snapshot, a partly applied command, further entries.
    fn catch_up(&mut self, ctx: &mut Ctx<'_, Member>) -> Result<(), Halt> {
        if let Some(mut loading) = self.backlog.loading.take() {
            if !loading.loader.load(slice(ctx)).map_err(unreadable)? {
                self.backlog.loading = Some(loading);
                return Ok(());
            }
            self.on_loaded(loading, ctx);
        }
        if let Some(Unfinished { at, command }) = self.backlog.unfinished.take() {
            let applied = self.store.resume(&command, slice(ctx));
            self.on_applied(at, command, applied, ctx);
        }
        let work_max = full_slice(ctx);
        let mut work = 0;
        while work < work_max && self.backlog.unfinished.is_none() {
            let Some(entry) = self.backlog.entries.pop_front() else { break };
            work += 1 + self.apply_entry(&entry, ctx)?;
        }
        self.serve_waits(ctx);
        self.take_snapshot(ctx);
        Ok(())
    }

    fn on_loaded(&mut self, Loading { snapshot, loader }: Loading, ctx: &mut Ctx<'_, Member>) {
        assert!(loader.store.revision() >= self.store.revision(), "a snapshot does not lead back");
        let mut replaced = std::mem::replace(&mut self.store, loader.store);
        self.backlog.replaced = (!replaced.discard(full_slice(ctx))).then_some(replaced);
        self.reader = Reader::default();
        self.note_installed(&snapshot.pages, ctx);
        self.applied = snapshot.meta.at.index;
        self.applied_term = snapshot.meta.at.term;
        if self.raft.leads() {
            self.begin_leases(ctx);
        }
    }

    /// Applies an entry or its first slice, and returns how many keys that changed.
    fn apply_entry(&mut self, entry: &Entry, ctx: &mut Ctx<'_, Member>) -> Result<usize, Halt> {
        let at = entry.at;
        let logged = self.reader.read(&entry.payload);
        let logged = logged
            .map_err(|error| Halt::new(format!("entry {} is not a command of this version: {error}", at.index)))?;
        self.snapshots.note_entry(if let Payload::Command(bytes) = &entry.payload { bytes.len() } else { 0 });
        assert!(at.index == self.applied + 1, "entries are applied in order, each once");
        let previous_term = std::mem::replace(&mut self.applied_term, at.term);
        if is_jump(previous_term, at.term) {
            self.jump(at.term, ctx);
        }
        self.emit_committed(entry, logged.as_ref(), ctx);
        let Some(Logged { limits, command, is_wide }) = logged else {
            self.applied = at.index;
            self.proposals.remove(&at.index);
            return Ok(0);
        };
        match limits {
            Some(limits) => self.set_limits(limits, ctx),
            // A log of 0.1.0 does not record its limits. A snapshot does, so the settings can be changed once there is one.
            None => self.snapshots.is_due |= self.store.applied() == 0,
        }
        let limits = *self.store.limits();
        let (limits, slice) = if is_wide { (limits.wide(), slice(ctx)) } else { (limits, SLICE) };
        let applied = self.store.begin(limits, at.index, &command, slice);
        let changed = applied.changed.len();
        self.on_applied(at, command, applied, ctx);
        Ok(changed)
    }

    /// Handles the result of one slice of a command.
    fn on_applied(&mut self, at: Position, command: Command, applied: Applied, ctx: &mut Ctx<'_, Member>) {
        self.emit_applied(&command, &applied, ctx);
        if self.store.is_unfinished() {
            self.backlog.unfinished = Some(Unfinished { at, command });
            return;
        }
        self.applied = at.index;
        self.note_lease(&applied, ctx);
        self.space.note_applied(at, &applied);
        if let Some(proposal) = self.proposals.remove(&at.index) {
            let answer = match applied.answer {
                // In another term, the entry at this index is not the one that was proposed.
                Some(answer) if proposal.term == at.term => explained(answer),
                _ => Answer::Retry { leader: None },
            };
            for caller in proposal.callers {
                self.transfers.answer(caller, answer.clone(), ctx);
            }
        }
    }

    /// Handles the first entry after a restore.
    fn jump(&mut self, term: u64, ctx: &mut Ctx<'_, Member>) {
        self.store.jump_to(term);
        self.snapshots.is_due = true;
        let revision = self.store.revision();
        ctx.mark(mark!("rcs.restored", revision = revision));
        ctx.mark(mark!("store.compacted", revision = revision));
        for (lease, _) in self.store.leases() {
            ctx.mark(mark!("lease.given_up", lease = lease));
        }
    }

    /// A restore reuses the indexes of the lost entries, so oracles see a new log after the jump. They are not told of
    /// the replay before it, which may include entries that the lost history dropped.
    fn emit_committed(&self, entry: &Entry, logged: Option<&Logged>, ctx: &mut Ctx<'_, Member>) {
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
        ctx.mark(mark!("log.committed", log = log, index = entry.at.index, digest = entry_digest(entry), entry = name));
    }

    fn set_limits(&mut self, limits: Limits, ctx: &mut Ctx<'_, Member>) {
        if self.store.applied() > 0 && limits != *self.store.limits() {
            let Limits { answer_bytes, history, sessions, .. } = limits;
            ctx.mark(mark!("rcs.reconfigured", answer_bytes = answer_bytes, history = history, sessions = sessions));
        }
        self.store.set_limits(limits);
    }

    /// Reports to the oracles what the command did.
    fn emit_applied(&self, command: &Command, applied: &Applied, ctx: &mut Ctx<'_, Member>) {
        if applied.repeated {
            ctx.mark(mark!("rcs.repeated"));
        }
        if let Command::Client { id, .. } = command
            && id.traced != 0
            && !applied.repeated
        {
            for (key, version) in &applied.points {
                ctx.mark(linearization_point(id.traced, key, *version, &self.store));
            }
        }
        // The jump compacts these changes before any watcher can see them.
        if !self.awaits_jump() {
            for (revision, key) in &applied.changed {
                ctx.mark(mark!("store.changed", revision = *revision, key = text(key)));
            }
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
}

fn unreadable(error: impl std::fmt::Display) -> Halt {
    Halt::new(format!("a snapshot cannot be read: {error}"))
}
