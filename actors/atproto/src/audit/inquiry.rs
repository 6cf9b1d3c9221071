//! Finds out why events that the relay has processed are missing.
//!
//! An inquiry has up to five steps, and each may end it: ask the relay for its reason, read its stream up to that reply, look up
//! the account's history, ask our own relay whether it refused the event, and ask the mesh whether the server has gone back.
//! After a timeout, it starts again with a poll.

use super::agenda::Overtaking;
use super::doubts::Cause;
use super::events::{Event, HasCaughtUp, Kind, Name, Reused, WasRefused};
use super::recent::Unmatched;
use super::report::Verdict;
use super::state::{Change, Evidence, Open, State};
use super::{Audit, Question};
use crate::identity::document::address;
use crate::message::{Ask, Operations, Resolve, Standing};
use crate::stream::FUTURE_MICROSECONDS;
use crate::stream::standing::{CommitRequest, NotUnderstood, THROTTLED, UNKNOWN};
use component::Ctx;
use contract::plan::Directory;
use contract::{Blob, limit, mark};
use std::collections::BTreeSet;

/// The number of inquiries at a time.
const INQUIRIES_MAX: usize = 64;
/// A revision that is this far ahead of our clock may be over five minutes ahead of another relay's. The gateway reports a relay
/// whose clock is behind by more than half of the difference.
const AHEAD_MICROSECONDS: u64 = 180_000_000;
/// An inquiry looks for events that can share it among this many ready ones.
const SHARED_MAX: usize = 1_000;
/// The audit gives up after this many timeouts of a `did:web`'s site, which may be gone, or of the question about a refusal.
const UNANSWERED_MAX: u32 = 4;

/// The events that share their requests. They belong to one server, and to one account unless `is_in_gap`.
#[derive(Clone, Debug)]
pub(super) struct Inquiry {
    ids: Vec<u64>,
    /// Whether the events may have passed unseen. They then only get the time to arrive.
    is_in_gap: bool,
    is_by_account: bool,
    /// The reason that the relay has given.
    reason: Option<String>,
}

/// Picks the first ready event and, for a relay that can only be asked about accounts, those that get the same reply.
fn select(state: &State, ready: &BTreeSet<u64>, is_by_account: bool) -> Vec<u64> {
    let account = |id: &u64| Some(&state.open[id]).filter(|it| it.evidence > Evidence::None).map(|it| &it.event.did);
    let first = ready.first().and_then(account);
    let candidates = ready.iter().take(if is_by_account { SHARED_MAX } else { 1 });
    candidates.filter(|id| account(id) == first).copied().collect()
}

impl Audit {
    pub(super) fn start_inquiries(&mut self, ctx: &mut Ctx<'_, Self>) {
        let asked = self
            .asked
            .values()
            .filter(|it| !matches!(it, Question::Presence | Question::Head | Question::Poll { .. }))
            .count();
        let is_by_account = self.asks_by_account;
        for _ in asked + self.unconfirmed.len()..limit!(ctx, INQUIRIES_MAX, 2) {
            let Some(ids) = self.agenda.take_ready(|ready| select(&self.state, ready, is_by_account)) else { return };
            let Open { event: Event { did, server, seq, kind, .. }, evidence, .. } = &self.state.open[&ids[0]];
            let request = match kind {
                _ if is_by_account => Ask { did: did.clone(), server: server.clone() },
                Kind::Commit { rev, .. } => CommitRequest { did, server, seq: *seq, rev: *rev }.request(),
                _ => CommitRequest::without_commit(did, server, *seq).request(),
            };
            let inquiry = Inquiry { ids, is_in_gap: *evidence == Evidence::None, is_by_account, reason: None };
            self.ask(request, Question::Reason(inquiry), ctx);
        }
    }

    fn repeat(&mut self, inquiry: Inquiry, ctx: &mut Ctx<'_, Self>) {
        for id in inquiry.ids {
            self.postpone(id, ctx);
        }
    }

    pub(super) fn on_reason(&mut self, mut inquiry: Inquiry, reply: Option<Standing>, ctx: &mut Ctx<'_, Self>) {
        let Some(standing) = reply else { return self.repeat(inquiry, ctx) };
        inquiry.reason = match CommitRequest::read(standing.status.as_deref()) {
            _ if inquiry.is_by_account => standing.status.clone(),
            Ok(reason) => reason,
            Err(NotUnderstood) => return self.repeat(inquiry, ctx),
        };
        self.note_reason(&inquiry);
        for id in std::mem::take(&mut inquiry.ids) {
            if self.is_examining(id) {
                inquiry.ids.push(id);
            } else if self.state.open.get(&id).is_some_and(|open| open.event.seq > standing.server_seq) {
                // The relay may hold this account back, or have restarted since the poll.
                self.note_late(id, &standing, ctx);
            } else if let Some(event) = self.agenda.overdue.get_mut(&id) {
                event.is_unread = false;
                inquiry.ids.push(id);
            }
        }
        if let Some(first) = inquiry.ids.first() {
            self.unconfirmed.insert((standing.seq, *first), inquiry);
        }
    }

    /// Remembers the status that another relay has named, because it may withhold further commits and then lift it silently.
    fn note_reason(&mut self, inquiry: &Inquiry) {
        let reason =
            inquiry.reason.as_deref().filter(|it| inquiry.is_by_account && !inquiry.is_in_gap && *it != UNKNOWN);
        if let (Some(reason), Some(open)) = (reason, inquiry.ids.iter().find_map(|id| self.state.open.get(id))) {
            self.doubt(&open.event.did.clone(), Cause::of(reason));
        }
    }

    fn is_examining(&self, id: u64) -> bool {
        self.agenda.overdue.get(&id).is_some_and(|event| event.overtaking == Overtaking::Examining)
    }

    /// Nothing explains an event that the relay has not reported as processed, so it stays late.
    fn leave_late(&mut self, id: u64, ctx: &mut Ctx<'_, Self>) {
        if let Some(event) = self.agenda.overdue.get_mut(&id) {
            event.overtaking = Overtaking::Examined;
        }
        self.postpone(id, ctx);
    }

    /// Continues the inquiries for which the stream was read up to where the relay had processed their events.
    pub(super) fn confirm(&mut self, ctx: &mut Ctx<'_, Self>) {
        let cursor = self.state.cursors.relay;
        while let Some(first) = self.unconfirmed.first_entry().filter(|first| first.key().0 <= cursor) {
            let mut inquiry = first.remove();
            // Commits from before the reply have closed what was noted then.
            self.note_reason(&inquiry);
            let mut ids = std::mem::take(&mut inquiry.ids);
            ids.retain(|id| !self.explain(*id, &inquiry, ctx));
            let Some(did) = ids.first().map(|id| self.state.open[id].event.did.clone()) else { continue };
            let request = if did.starts_with("did:web:") {
                ctx.request(Directory::known(self.config.directory.process()), Resolve { did }, self.retry(ctx))
            } else {
                ctx.request(self.config.directory, Operations { did }, self.retry(ctx))
            };
            self.asked.insert(request, Question::History(Inquiry { ids, ..inquiry }));
        }
    }

    /// Settles an event if that needs no lookup, and returns whether the inquiry is done with it.
    fn explain(&mut self, id: u64, inquiry: &Inquiry, ctx: &mut Ctx<'_, Self>) -> bool {
        let Some(open @ Open { event, evidence, .. }) = self.state.open.get(&id) else { return true };
        if self.is_examining(id) && (*evidence == Evidence::None || inquiry.reason.as_deref() == Some(UNKNOWN)) {
            self.leave_late(id, ctx);
        } else if *evidence == Evidence::None {
            self.give_up(id, "gap", ctx);
        } else if inquiry.is_in_gap {
            // Evidence has come in since the request, which may have named another account.
            self.postpone(id, ctx);
        } else if inquiry.is_by_account
            && let Some(position) = find_redated(&self.state, open)
        {
            self.apply(Change::Redated { id, position });
        } else if inquiry.reason.as_deref() == Some(UNKNOWN) {
            self.give_up(id, "unknown", ctx);
        } else if let Some(verdict) = verdict_by_reason(&event.kind, inquiry.reason.as_deref()) {
            self.judge(id, verdict, ctx);
        } else if inquiry.is_by_account && was_reinstated(&self.state, open) {
            self.give_up(id, "reinstated", ctx);
        } else if inquiry.is_by_account && is_ahead(open) {
            self.give_up(id, "clock", ctx);
        } else {
            return false;
        }
        true
    }

    /// A `did:web` has no history, so its current document stands in for its operations.
    pub(super) fn on_document(
        &mut self,
        request: u64,
        account: Resolve,
        reply: Option<Option<Blob>>,
        ctx: &mut Ctx<'_, Self>,
    ) {
        if reply.is_none()
            && let Some(Question::History(inquiry)) = self.asked.get(&request)
        {
            for id in inquiry.ids.clone() {
                self.note_unanswered(id, ctx);
            }
        }
        self.on_history(request, account.did, reply.map(Vec::from_iter), ctx);
    }

    fn note_unanswered(&mut self, id: u64, ctx: &mut Ctx<'_, Self>) {
        let Some(event) = self.agenda.overdue.get_mut(&id) else { return };
        event.unanswered += 1;
        if event.unanswered >= UNANSWERED_MAX {
            self.give_up(id, "identity", ctx);
        }
    }

    pub(super) fn on_history(&mut self, request: u64, did: String, reply: Option<Vec<Blob>>, ctx: &mut Ctx<'_, Self>) {
        let Some(Question::History(inquiry)) = self.asked.remove(&request) else { return };
        let Some(operations) = reply else { return self.repeat(inquiry, ctx) };
        let account = Resolve { did };
        let homes: Vec<_> = operations.iter().map(|operation| account.home(operation)).collect();
        let mut suspects = Vec::new();
        for id in inquiry.ids {
            let Some(Open { event, .. }) = self.state.open.get(&id) else { continue };
            // Our own relay's reason covers only commits, and a `did:web` shows no earlier key. Its record of refusals has both.
            let is_reason_complete =
                inquiry.is_by_account || event.commit().is_some() && event.did.starts_with("did:plc:");
            if is_reason_complete && had_to_accept(event, &homes, self.state.cursors.horizon == 0) {
                suspects.push(id);
            } else if inquiry.is_by_account {
                self.give_up(id, "identity", ctx);
            } else {
                let question = WasRefused { server: event.server.clone(), seq: event.seq };
                let request = ctx.request(Directory::known(self.config.desk.process()), question, self.retry(ctx));
                self.asked.insert(request, Question::Refusal(id));
            }
        }
        self.ask_about_reuse(Inquiry { ids: suspects, ..inquiry }, ctx);
    }

    pub(super) fn on_refusal(&mut self, request: u64, was_refused: Option<bool>, ctx: &mut Ctx<'_, Self>) {
        let Some(Question::Refusal(id)) = self.asked.remove(&request) else { return };
        match was_refused {
            Some(true) => self.give_up(id, "refused", ctx),
            Some(false) => {
                self.ask_about_reuse(
                    Inquiry { ids: vec![id], is_in_gap: false, is_by_account: false, reason: None },
                    ctx,
                );
            }
            None => {
                self.note_unanswered(id, ctx);
                self.postpone(id, ctx);
            }
        }
    }

    /// If a server has gone back, the relay may have passed these numbers when they belonged to other events.
    fn ask_about_reuse(&mut self, inquiry: Inquiry, ctx: &mut Ctx<'_, Self>) {
        let Some(Open { event, .. }) = inquiry.ids.first().and_then(|id| self.state.open.get(id)) else { return };
        let question = Reused { server: event.server.clone() };
        let request = ctx.request(Directory::known(self.config.mesh.process()), question, self.retry(ctx));
        self.asked.insert(request, Question::Reuse(inquiry));
    }

    pub(super) fn on_reused(&mut self, request: u64, reply: Option<u64>, ctx: &mut Ctx<'_, Self>) {
        let Some(Question::Reuse(inquiry)) = self.asked.remove(&request) else { return };
        let Some(reused) = reply else { return self.repeat(inquiry, ctx) };
        for id in inquiry.ids {
            let (Some(open), Some(overdue)) = (self.state.open.get(&id), self.agenda.overdue.get(&id)) else {
                continue;
            };
            let is_reused = open.event.seq <= reused && !overdue.is_progress_current;
            if self.is_examining(id) {
                self.leave_late(id, ctx);
            } else if inquiry.is_by_account && was_reinstated(&self.state, open) {
                // The mesh has reported a cause since the first step.
                self.give_up(id, "reinstated", ctx);
            } else if !is_reused {
                self.judge(id, Verdict::Hidden, ctx);
            } else if inquiry.is_by_account {
                self.give_up(id, "rollback", ctx);
            } else {
                let age = self.stream.alive.saturating_sub(overdue.since);
                let question = HasCaughtUp { server: open.event.server.clone(), seq: reused, age };
                let request = ctx.request(Directory::known(self.config.desk.process()), question, self.retry(ctx));
                self.asked.insert(request, Question::CaughtUp(id));
            }
        }
    }

    /// The relay may have caught up only after it gave its reason, so the inquiry starts again in any case.
    pub(super) fn on_caught_up(&mut self, request: u64, reply: Option<bool>, ctx: &mut Ctx<'_, Self>) {
        let Some(Question::CaughtUp(id)) = self.asked.remove(&request) else { return };
        if let Some(event) = self.agenda.overdue.get_mut(&id) {
            event.is_progress_current = reply == Some(true);
        }
        self.postpone(id, ctx);
    }

    /// Calls an event unverifiable, and states why, so that the oracle can check the excuse.
    fn give_up(&mut self, id: u64, why: &'static str, ctx: &mut Ctx<'_, Self>) {
        if let Some(Open { event, .. }) = self.state.open.get(&id)
            && let Some(commit) = event.commit()
        {
            let (server, seq, gap) = (event.server.clone(), event.seq, self.state.cursors.gaps);
            ctx.mark(mark!("audit.excuse", commit = commit, why = why, server = server, seq = seq, gap = gap));
        }
        self.judge(id, Verdict::Unverifiable, ctx);
    }
}

/// Another relay may put its own date on an event that has no signature. That date cannot be much earlier than the server's.
fn find_redated(state: &State, Open { event, seen_us, .. }: &Open) -> Option<u64> {
    let name = event.commit().is_none().then(|| event.name())?;
    let earliest = name.order.min(*seen_us).saturating_sub(FUTURE_MICROSECONDS);
    state.recent.find_similar(name, |found| found.name.order >= earliest)
}

/// Whether another relay had a cause to leave this event out, or has itself declared the account active since this commit.
fn was_reinstated(state: &State, Open { event, seen_us, .. }: &Open) -> bool {
    if state.doubts.covers(event, *seen_us) {
        return true;
    }
    let Kind::Commit { rev, .. } = event.kind else { return false };
    let is_later = |found: Unmatched| found.at_us >= *seen_us || found.name.order >= rev.microseconds();
    state.recent.find_similar(Name::account(&event.did, None, 0), is_later).is_some()
}

fn is_ahead(Open { event, seen_us, .. }: &Open) -> bool {
    matches!(event.kind, Kind::Commit { rev, .. } if rev.microseconds() > seen_us.saturating_add(AHEAD_MICROSECONDS))
}

/// The verdict that follows from the relay's reason; `None` if that does not explain why the event is missing.
fn verdict_by_reason(kind: &Kind, reason: Option<&str>) -> Option<Verdict> {
    match (kind, reason) {
        (_, Some(THROTTLED)) => Some(Verdict::Throttled),
        // An `#identity` is a hint that any server may send, and no relay promises to pass on every one.
        (Kind::Identity { .. }, None) => Some(Verdict::Unverifiable),
        // A status that the relay has from the server is no reason to keep a change of that status from consumers.
        (Kind::Account { .. }, Some("deleted" | "deactivated")) | (_, None) => None,
        (Kind::Account { status, .. }, _) if status.as_deref() == reason => None,
        (_, Some(_)) => Some(Verdict::Policy),
    }
}

/// Whether the account's keys and servers, oldest first, gave the relay no cause to refuse the event.
fn had_to_accept(event: &Event, mut homes: &[Option<(String, String)>], is_stream_whole: bool) -> bool {
    let server = address(&event.server);
    let (key, may_follow_move) = match &event.kind {
        // The relay may have passed on the commit of a `#sync` from an earlier server, before the horizon.
        Kind::Commit { key, may_be_sync, .. } => (Some(key), *may_be_sync && !is_stream_whole),
        // The relay may have looked up an arriving account before the directory showed its move.
        Kind::Account { status: None, .. } | Kind::Identity { .. } => (None, true),
        Kind::Account { status: Some(_), .. } => {
            // A deleted account may have left the directory, and its last server still speaks for it.
            homes = homes.trim_suffix(&[None]);
            (None, false)
        }
    };
    let is_here = |home: &Option<(String, String)>| home.as_ref().is_some_and(|(_, at)| *at == server);
    let fits =
        |home: &Option<(String, String)>| is_here(home) && (key.is_none() || home.as_ref().map(|it| &it.0) == key);
    let Some(first) = homes.iter().position(fits) else { return false };
    let has_never_moved = event.did.starts_with("did:plc:") && homes[..first].iter().all(is_here);
    homes[first..].iter().all(fits) && (has_never_moved || !may_follow_move)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_old_status_is_not_taken_for_a_new_one_with_another_date() {
        const HOUR: i64 = 3_600_000_000;
        let event = |time| Event {
            number: 1,
            server: String::new(),
            seq: 1,
            did: String::new(),
            kind: Kind::Account { status: None, time },
        };
        let open = Open { event: event(2 * HOUR), seen_us: 3 * HOUR as u64, evidence: Evidence::NotYet };
        let mut state = State::default();
        for (time, expected) in [(HOUR, None), (2 * HOUR + 1, Some(2))] {
            state.apply(Change::Relayed { seq: 1, name: event(time).name(), is_commit: false, at_us: 0 });
            assert_eq!(find_redated(&state, &open), expected);
        }
    }
}
