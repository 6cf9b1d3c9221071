//! Decides about an event once all earlier ones of its account are decided.

use super::changes::Novelty;
use super::event::{Check, Event, Kind, Resolved, Status};
use super::signed::Signed;
use super::{Arrival, Checking, Head, Intake, New, Owner, What};
use crate::fact::{Fact, id};
use crate::identity::document::without_default_port;
use crate::message::{Verified, Verify};
use crate::planted::Defect;
use crate::stream::is_in_future;
use crate::wire::Frame;
use crate::wire::frame::IdentityEvent;
use component::Ctx;
use contract::{Time, mark};

pub(super) enum Next {
    Pass(What),
    Drop,
    /// This is passed on first, and the event is examined again.
    Insert(Box<Arrival>),
    /// It waits for the directory or for its server.
    Lookup,
    /// It waits for a worker.
    Check,
}

/// Where the directory places the account of an event.
enum Home {
    /// It is on this server, and signs with this key.
    Here(String),
    Elsewhere,
    /// It does not exist, or the lookup was given up.
    Nowhere,
    Asked,
}

impl Intake {
    pub(super) fn decide<S: Owner>(&mut self, server: usize, event: &mut Event, ctx: &mut Ctx<'_, S>) -> Next {
        let next = self.apply_rules(server, event, ctx);
        if matches!(next, Next::Pass(_) | Next::Drop) && !matches!(event.kind, Kind::Other) {
            self.note_decision(server as u32, event.seq, matches!(next, Next::Drop));
        }
        next
    }

    /// Whether the `#account` that has just arrived is one that the intake has inserted, and so is on no server's stream.
    pub(crate) fn has_inserted(&mut self, server: u32, did: &str) -> bool {
        self.sources[server as usize].events(did).any(|event| event.has_activated)
    }

    fn apply_rules<S: Owner>(&mut self, server: usize, event: &mut Event, ctx: &mut Ctx<'_, S>) -> Next {
        match event.kind.clone() {
            Kind::Other => Next::Drop,
            _ if !self.load(&event.did, ctx) => Next::Check,
            Kind::Signed(signed) => self.examine(server, event, &signed, ctx),
            Kind::Identity | Kind::Account(_) if self.is_repeated(server, event, ctx) => Next::Drop,
            Kind::Identity if event.resolved.is_none() => {
                self.resolve(server, &event.did, ctx);
                Next::Lookup
            }
            Kind::Identity => {
                // Any server may hint at a change, but only the account's own may name the handle.
                if !matches!(self.home(server, event, ctx), Home::Here(_))
                    && let Ok(Frame::Identity(hint)) = Frame::decode(&event.message)
                {
                    event.message = Frame::Identity(IdentityEvent { handle: None, ..hint }).encode().into();
                }
                Next::Pass(What::Identity)
            }
            Kind::Account(off) => match self.doubt_status(server, event, off.as_deref(), ctx) {
                Some(next) => next,
                None => self.change_status(server, event, off, ctx),
            },
        }
    }

    /// Whether an `#identity` or `#account` was passed on before. If only its date says so, the account is checked.
    fn is_repeated<S: Owner>(&mut self, server: usize, event: &Event, ctx: &mut Ctx<'_, S>) -> bool {
        let source = &mut self.sources[server];
        let novelty = source.novelty(event);
        if novelty == Novelty::Repeated && !event.is_replayed {
            ctx.mark(mark!("intake.postdated_repeat"));
        }
        if let Kind::Account(off) = &event.kind
            && (event.is_replayed || novelty == Novelty::Repeated)
        {
            source.replay_status(&event.did, off.is_none());
        }
        match (novelty, &event.kind) {
            (Novelty::PresumablyRepeated, Kind::Identity) => self.forget_identity(&event.did),
            (Novelty::PresumablyRepeated, Kind::Account(off)) if self.status(server, &event.did) != off.as_deref() => {
                self.resync.mark_account(server, &event.did, ctx.now());
            }
            _ => {}
        }
        novelty != Novelty::New
    }

    /// Why an account is inactive on a server.
    fn status(&self, server: usize, did: &str) -> Option<&str> {
        self.accounts.get(did)?.status(&self.sources[server].address)
    }

    /// A status with an old date is new if the server's clock was set back, and otherwise out of date, so the server is asked.
    /// `None` if the status counts.
    fn doubt_status<S: Owner>(
        &mut self,
        server: usize,
        event: &Event,
        off: Option<&str>,
        ctx: &mut Ctx<'_, S>,
    ) -> Option<Next> {
        let is_later = |head: Head| head.rev.microseconds().cast_signed() > event.time;
        let precedes_commit = off.is_some() && event.is_backdated && self.head(&event.did).is_some_and(is_later);
        // A check can undo any other status, but not a deletion.
        let may_be_copy = precedes_commit && (off == Some("deleted") || self.sources[server].has_passed_copy(event));
        let may_be_overtaken = event.is_replayed && self.status(server, &event.did) != off;
        let next = match &event.status {
            _ if !may_be_copy && !may_be_overtaken => None,
            None => {
                self.ask_status(server, &event.did, ctx);
                return Some(Next::Lookup);
            }
            Some(status) => (matches!(status, Status::Active(_)) != off.is_none()).then_some(Next::Drop),
        };
        if precedes_commit || next.is_some() {
            self.resync.mark_account(server, &event.did, ctx.now());
        }
        next
    }

    /// No signature covers a status, so only a lookup that began after the event can show that this server may state it.
    fn change_status<S: Owner>(
        &mut self,
        server: usize,
        event: &Event,
        off: Option<String>,
        ctx: &mut Ctx<'_, S>,
    ) -> Next {
        if self.config.planted.has(Defect::StatusByCache) {
            // The cached identity decides.
        } else if event.resolved.is_none() {
            self.resolve(server, &event.did, ctx);
            return Next::Lookup;
        }
        match self.home(server, event, ctx) {
            Home::Asked => return Next::Lookup,
            Home::Here(_) => {}
            // An account may be removed from the directory before its last server announces the deletion.
            Home::Nowhere if off.is_some() && self.was_home(server, &event.did) => {}
            Home::Nowhere => return Next::Drop,
            Home::Elsewhere => {
                let may_be_move = off.is_none() && self.tracks_progress && self.has_stayed(&event.did);
                if may_be_move && self.lookups.expect_move(server, &event.did, ctx.now()) {
                    return Next::Lookup;
                }
                // The new server's side of a move may have been lost, or the directory may show it even later.
                if may_be_move || self.last_server(&event.did) == Some(&self.sources[server].address) {
                    self.resync.mark_account(server, &event.did, ctx.now());
                }
                self.set_status(server as u32, &event.did, off.as_deref());
                return Next::Drop;
            }
        }
        self.accept_status(server, &event.did, off.as_deref(), ctx.now());
        Next::Pass(What::Account(off))
    }

    fn accept_status(&mut self, server: usize, did: &str, off: Option<&str>, now: Time) {
        self.resync.restart_checks(did, now);
        // While the account was inactive, its server did not show what the relay had missed.
        if off.is_none() && self.announced(did).is_some() {
            self.resync.mark_account(server, did, now);
        }
        self.set_status(server as u32, did, off);
    }

    /// Whether this is the last server that the account is known to have had.
    pub(super) fn was_home(&self, server: usize, did: &str) -> bool {
        let named = self.identity(did).map(|(_, home)| &**home).filter(|home| !home.is_empty());
        named.or(self.last_server(did)).is_some_and(|home| is_same_server(home, &self.sources[server].address))
    }

    /// Whether the directory still names the server of the account's last event.
    fn has_stayed(&self, did: &str) -> bool {
        matches!((self.identity(did), self.last_server(did)), (Some((_, home)), Some(last)) if is_same_server(home, last))
    }

    fn examine<S: Owner>(&mut self, server: usize, event: &mut Event, signed: &Signed, ctx: &mut Ctx<'_, S>) -> Next {
        let last = self.head(&event.did);
        let is_inactive = self.is_inactive(server as u32, &event.did);
        if signed.is_sync && last.is_some_and(|last| (signed.commit, signed.rev) == (last.commit, last.rev)) {
            if event.is_replayed || is_inactive {
                return Next::Drop;
            }
            // It was verified when it was passed on.
            return match self.home(server, event, ctx) {
                Home::Here(_) => self.catch_up_status(server, event, ctx).unwrap_or(Next::Pass(What::Restated)),
                Home::Asked => Next::Lookup,
                Home::Elsewhere | Home::Nowhere => Next::Drop,
            };
        }
        // The filter only saves checks. The exact comparison is repeated after one.
        let may_be_known = self.guard.as_ref().is_none_or(|guard| guard.may_know(&event.did, signed.rev));
        let is_known = last.is_some_and(|last| signed.rev <= last.rev);
        if self.config.planted.has(Defect::TrustsFilter) && may_be_known {
            return self.refuse(server, event, signed, "known", ctx);
        }
        if may_be_known && is_known {
            return self.refuse(server, event, signed, "known", ctx);
        }
        if is_in_future(signed.rev, ctx.wall()) {
            return self.refuse(server, event, signed, "future", ctx);
        }
        let key = match self.home(server, event, ctx) {
            Home::Here(key) => key,
            Home::Asked => return Next::Lookup,
            Home::Elsewhere | Home::Nowhere => return self.refuse(server, event, signed, "server", ctx),
        };
        // The account's status of today says nothing about an old commit. As at the first reading, its server is asked.
        let was_inactive = event.is_replayed && self.sources[server].inactive_in_replay.contains(&event.did);
        match self.check(server, event, &key, ctx) {
            None => Next::Check,
            Some(Verified::Valid(_)) if is_known => self.refuse(server, event, signed, "known", ctx),
            Some(Verified::Valid(_)) if is_inactive => self.reactivate(server, event, signed, ctx),
            Some(Verified::Valid(_)) if was_inactive && event.status.is_none() => {
                self.ask_status(server, &event.did, ctx);
                Next::Lookup
            }
            Some(Verified::Valid(_)) if was_inactive && matches!(event.status, Some(Status::Inactive)) => {
                self.refuse(server, event, signed, "inactive", ctx)
            }
            Some(Verified::Valid(_))
                if self.config.planted.has(Defect::KnownByRecords) && self.seen_records.repeats(event) =>
            {
                self.refuse(server, event, signed, "known", ctx)
            }
            Some(Verified::Valid(data)) => {
                if let Some(next) = self.catch_up_status(server, event, ctx) {
                    return next;
                }
                if signed.has_since && signed.prev != last.map(|head| head.data) {
                    // Something was refused or never came. The stream goes on from here.
                    ctx.mark(mark!("intake.gap"));
                    if last.is_some() && signed.prev.is_some() {
                        ctx.mark(mark!("intake.commits_lost", did = event.did.clone()));
                    }
                }
                Next::Pass(What::Commit(New { head: Head { rev: signed.rev, commit: signed.commit, data }, key }))
            }
            Some(Verified::OtherKey) if event.resolved.is_none() => {
                self.resolve(server, &event.did, ctx);
                Next::Lookup
            }
            Some(Verified::OtherKey) => self.refuse(server, event, signed, "signature", ctx),
            Some(Verified::Invalid(why)) => self.refuse(server, event, signed, &why, ctx),
        }
    }

    /// An inactive account has written. The event that reactivated it may have been lost, so its server is asked.
    fn reactivate<S: Owner>(
        &mut self,
        server: usize,
        event: &mut Event,
        signed: &Signed,
        ctx: &mut Ctx<'_, S>,
    ) -> Next {
        self.activate(server, event, ctx).unwrap_or_else(|| self.refuse(server, event, signed, "inactive", ctx))
    }

    /// Consumers may have last heard that the account is inactive, if its activation here was dropped or barred.
    fn catch_up_status<S: Owner>(&mut self, server: usize, event: &mut Event, ctx: &mut Ctx<'_, S>) -> Option<Next> {
        if event.has_activated || self.announced(&event.did).is_none() {
            return None;
        }
        self.activate(server, event, ctx)
    }

    /// Inserts an `#account` before the event. `None` if the server does not say that the account is active.
    fn activate<S: Owner>(&mut self, server: usize, event: &mut Event, ctx: &mut Ctx<'_, S>) -> Option<Next> {
        match event.status.take() {
            None => {
                self.ask_status(server, &event.did, ctx);
                Some(Next::Lookup)
            }
            Some(Status::Inactive) => None,
            Some(Status::Active(message)) => {
                // If the account is deactivated again, the server is asked again.
                for later in self.sources[server].events(&event.did) {
                    later.status = None;
                }
                ctx.mark(mark!("intake.reactivated", did = event.did.clone()));
                self.accept_status(server, &event.did, None, ctx.now());
                let server = (server as u32, event.seq - 1);
                let did = event.did.clone();
                event.has_activated = true;
                Some(Next::Insert(Box::new(Arrival { server, did, what: What::Account(None), message })))
            }
        }
    }

    /// Starts the lookup or the check that a queued event will need.
    pub(super) fn prepare<S: Owner>(&mut self, server: usize, index: usize, ctx: &mut Ctx<'_, S>) {
        let source = &self.sources[server];
        let event = &source.queue[index];
        let is_needless = event.check.is_some() || event.is_replayed || matches!(event.kind, Kind::Other);
        if is_needless || source.held.has(&event.did) || self.lookups.is_open(server, &event.did) {
            return;
        }
        let mut event = event.clone();
        if !self.load(&event.did, ctx) {
            return;
        }
        match &event.kind {
            Kind::Signed(signed) if self.head(&event.did).is_some_and(|last| signed.rev <= last.rev) => {}
            Kind::Signed(_) => {
                if let Home::Here(key) = self.home(server, &event, ctx) {
                    self.check(server, &mut event, &key, ctx);
                    self.sources[server].queue[index] = event;
                }
            }
            Kind::Account(_) if self.config.planted.has(Defect::StatusByCache) => {}
            Kind::Identity | Kind::Account(_) => {
                // Earlier commits may still need the old key.
                let is_first = self.sources[server].queue.range(..index).all(|earlier| earlier.did != event.did);
                if is_first && event.resolved.is_none() {
                    self.resolve(server, &event.did, ctx);
                }
            }
            Kind::Other => {}
        }
    }

    /// Whether an account is on the server that speaks for it. What is known may be out of date, so the directory is asked
    /// again before the reply is no, and after a gap in the stream.
    fn home<S: Owner>(&mut self, server: usize, event: &Event, ctx: &mut Ctx<'_, S>) -> Home {
        let (key, home) = match (self.identity(&event.did), &event.resolved) {
            (Some((key, server)), _) | (None, Some(Resolved::Home { key, server })) => (&**key, &**server),
            _ => ("", ""),
        };
        let is_current = event.resolved.is_some() || self.accounts.has_current_identity(&event.did);
        if is_current && !key.is_empty() && is_same_server(home, &self.sources[server].address) {
            Home::Here(key.to_owned())
        } else if event.resolved.is_none() {
            self.resolve(server, &event.did, ctx);
            Home::Asked
        } else if key.is_empty() {
            Home::Nowhere
        } else {
            Home::Elsewhere
        }
    }

    /// A worker's verdict under this key. Requests it if necessary.
    fn check<S: Owner>(
        &mut self,
        server: usize,
        event: &mut Event,
        key: &str,
        ctx: &mut Ctx<'_, S>,
    ) -> Option<Verified> {
        let earlier = event.check.as_ref().filter(|check| check.key == key);
        let may_be_miss = |check: &&Check| check.is_cached && check.verdict == Some(Verified::OtherKey);
        if let Some(check) = earlier.filter(|check| !may_be_miss(check)) {
            return check.verdict.clone();
        }
        let is_direct = earlier.is_some() || event.resolved.is_some();
        let sent = if is_direct { key.to_owned() } else { self.worker_key(&event.did, key) };
        let is_cached = sent != key;
        let worker = self.config.workers[self.turn % self.config.workers.len()];
        self.turn += 1;
        let retry = self.backoff.retry(self.config.again, ctx.now());
        let id = ctx.request(worker, Verify { key: sent, message: event.message.clone() }, retry);
        self.checking.insert(id, Checking { server, did: event.did.clone() });
        event.check = Some(Check { id, key: key.to_owned(), is_cached, verdict: None });
        None
    }

    /// States that an event is refused: at once, unless the reason may be an event that is not yet durable.
    fn refuse<S: Owner>(
        &mut self,
        server: usize,
        event: &Event,
        signed: &Signed,
        why: &str,
        ctx: &mut Ctx<'_, S>,
    ) -> Next {
        if !matches!(why, "known" | "server") {
            self.resync.mark_account(server, &event.did, ctx.now());
        }
        if !matches!(why, "known" | "server" | "signature") || matches!(event.resolved, Some(Resolved::GivenUp)) {
            self.note_local_refusal(server, event.seq);
        }
        let source = &mut self.sources[server];
        let fact = Fact::Refused {
            by: self.owner.to_owned(),
            server: source.address.clone(),
            did: event.did.clone(),
            rev: signed.rev.to_string(),
            commit: id(&signed.commit),
            why: why.to_owned(),
        };
        if why == "known" {
            self.refused.push(fact);
        } else {
            source.refused += 1;
            ctx.emit(fact);
        }
        Next::Drop
    }
}

pub(super) fn is_same_server(address: &str, other: &str) -> bool {
    without_default_port(address) == without_default_port(other)
}
