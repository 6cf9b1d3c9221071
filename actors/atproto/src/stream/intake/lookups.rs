//! Requests about accounts: to the directory for key and server, and to a server for the status.
//!
//! Each account has one lookup at a time, so a late reply never replaces a newer one. It keeps its id when it is repeated, so a
//! reply counts however long it takes.

use super::event::{Resolved, Status};
use super::{Intake, Owner};
use crate::identity::document::ADDRESS_BYTES_MAX;
use crate::message::{Batch, Resolve};
use crate::planted::Defect;
use crate::stream::status::StatusRequest;
use component::{Ctx, Reply, once};
use contract::calls::Retry;
use contract::{Duration, Time, mark};
use std::collections::{BTreeMap, BTreeSet};

/// How long a lookup may delay the other accounts of its server.
const HOLD_AFTER: Duration = Duration::from_millis(500);
/// The longest wait between two attempts.
const WAIT_MAX: Duration = Duration::from_secs(60);
/// After this time, the events that wait for a lookup are refused.
const GIVE_UP_AFTER: Duration = Duration::from_secs(3_600);
/// But only if so many attempts failed while other lookups succeeded: an outage of the directory loses nothing.
const LONE_FAILURES: u32 = 10;
/// How long the directory may take to show a move, and how often it is asked meanwhile.
const MOVE_LAG: Duration = Duration::from_secs(20);
const MOVE_POLL: Duration = Duration::from_secs(2);

#[derive(Clone, Debug, Default)]
pub(super) struct Lookups {
    identities: BTreeMap<String, Lookup>,
    /// By server and account.
    statuses: BTreeMap<(usize, String), Lookup>,
    /// Lookups that got an error page, by the time of their next attempt.
    postponed: BTreeSet<(Time, String)>,
    /// Moves that the directory does not show yet, by the new server and the account.
    moves: BTreeMap<(usize, String), Move>,
    /// When they are next looked up.
    next_poll: Time,
    /// How many have begun.
    pub(super) begun: u64,
    /// When the directory last replied.
    replied: Time,
}

#[derive(Clone, Debug, Default)]
struct Lookup {
    /// How many began before it.
    number: u64,
    began: Time,
    /// The last timeout.
    failed: Option<Time>,
    lone_failures: u32,
    /// The servers whose events wait for it.
    servers: BTreeSet<usize>,
}

#[derive(Clone, Copy, Debug)]
struct Move {
    until: Time,
    awaits_poll: bool,
}

impl Lookup {
    /// Notes a timeout, and returns how to try again. `replied` is when another lookup last succeeded.
    fn retry(&mut self, shortest: Duration, replied: Time, now: Time) -> Option<Retry> {
        self.lone_failures += u32::from(self.failed.replace(now).is_some_and(|failed| failed < replied));
        let age = now.since(self.began);
        (age < GIVE_UP_AFTER || self.lone_failures < LONE_FAILURES).then(|| once((age / 4).min(WAIT_MAX).max(shortest)))
    }
}

impl Lookups {
    fn begin(&mut self, server: usize, now: Time) -> Lookup {
        self.begun += 1;
        Lookup { number: self.begun - 1, began: now, servers: [server].into(), ..Lookup::default() }
    }

    fn of(&self, server: usize, did: &str) -> impl Iterator<Item = &Lookup> {
        let identity = self.identities.get(did).filter(|lookup| lookup.servers.contains(&server));
        identity.into_iter().chain(self.statuses.get(&(server, did.to_owned())))
    }

    fn awaits_poll(&self, server: usize, did: &str) -> bool {
        !self.moves.is_empty() && self.moves.get(&(server, did.to_owned())).is_some_and(|it| it.awaits_poll)
    }

    /// Whether the directory may still come to show a move to this server. If so, it will be asked again.
    pub(super) fn expect_move(&mut self, server: usize, did: &str, now: Time) -> bool {
        let new = Move { until: now + MOVE_LAG, awaits_poll: true };
        let expected = self.moves.entry((server, did.to_owned())).or_insert(new);
        expected.awaits_poll = now < expected.until;
        expected.awaits_poll
    }

    pub(super) fn is_open(&self, server: usize, did: &str) -> bool {
        self.of(server, did).next().is_some() || self.awaits_poll(server, did)
    }

    pub(super) fn is_slow(&self, server: usize, did: &str) -> bool {
        self.of(server, did).any(|lookup| lookup.failed.is_some()) || self.awaits_poll(server, did)
    }
}

impl Intake {
    pub(super) fn resolve<S: Owner>(&mut self, server: usize, did: &str, ctx: &mut Ctx<'_, S>) {
        if let Some(lookup) = self.lookups.identities.get_mut(did) {
            lookup.servers.insert(server);
            return;
        }
        let lookup = self.lookups.begin(server, ctx.now());
        self.lookups.identities.insert(did.to_owned(), lookup);
        ctx.request(self.config.directory, Resolve { did: did.to_owned() }, once(HOLD_AFTER));
    }

    /// Starts the lookups whose pause is over. An intake has no timer, so its owner calls this regularly.
    pub(crate) fn repeat_lookups<S: Owner>(&mut self, ctx: &mut Ctx<'_, S>) {
        let now = ctx.now();
        while self.lookups.postponed.first().is_some_and(|(at, _)| *at <= now)
            && let Some((_, did)) = self.lookups.postponed.pop_first()
        {
            ctx.request(self.config.directory, Resolve { did }, once(HOLD_AFTER));
        }
        if now < self.lookups.next_poll {
            return;
        }
        self.lookups.next_poll = now + MOVE_POLL;
        for ((server, did), Move { until, awaits_poll }) in std::mem::take(&mut self.lookups.moves) {
            if awaits_poll {
                self.resolve(server, &did, ctx);
            }
            if awaits_poll || self.lookups.is_open(server, &did) || self.sources[server].held.has(&did) {
                self.lookups.moves.insert((server, did), Move { until, awaits_poll: false });
            }
        }
    }

    pub(super) fn take_identity<S: Owner>(&mut self, answer: Reply<Resolve>, ctx: &mut Ctx<'_, S>) {
        let Reply { id, to, question, answer, .. } = answer;
        let did = &*question.did;
        let Some(mut lookup) = self.lookups.identities.remove(did) else { return };
        self.due.extend(&lookup.servers);
        if !self.load(did, ctx) {
            return;
        }
        let mut is_error_page = matches!(&answer, Some(Some(reply)) if !question.is_answered_by(reply));
        if self.config.planted.has(Defect::PageMeansNoAccount) {
            is_error_page = false;
        }
        let resolved = if let Some(document) = answer.filter(|_| !is_error_page) {
            self.lookups.replied = ctx.now();
            let home = document.and_then(|document| question.home(&document));
            // The last server of a removed account may still announce its deletion.
            let removed = || (String::new(), self.identity(did).map_or_default(|(_, server)| server.clone()));
            let (key, server) = home.filter(|(_, server)| server.len() <= ADDRESS_BYTES_MAX).unwrap_or_else(removed);
            if self.config.planted.has(Defect::KeepsFirstKey) && self.identity(did).is_some() {
                // The first key stays.
            } else {
                self.set_identity(did, (key.clone(), server.clone()));
            }
            if !self.is_unbroken_since(&server, lookup.number) {
                self.doubt_identity(did);
            }
            Resolved::Home { key, server }
        } else if let Some(retry) = lookup.retry(self.config.again.longest, self.lookups.replied, ctx.now()) {
            self.lookups.identities.insert(did.to_owned(), lookup);
            if is_error_page {
                ctx.mark(mark!("intake.lookup_failed", did = did.to_owned(), why = "the reply is no DID document"));
                self.lookups.postponed.insert((ctx.now() + retry.deadline.unwrap_or(WAIT_MAX), did.to_owned()));
                return;
            }
            return ctx.request_with_id(id, to, question, retry);
        } else {
            self.forget_identity(did);
            lookup.number = u64::MAX;
            Resolved::GivenUp
        };
        for server in lookup.servers {
            let source = &mut self.sources[server];
            for event in source.events(did).filter(|event| event.lookups <= lookup.number) {
                event.resolved = Some(resolved.clone());
            }
            let first = source.queue.iter().position(|event| event.did == did);
            source.prepared = source.prepared.min(first.unwrap_or(usize::MAX));
            if matches!(resolved, Resolved::GivenUp) {
                source.report_loss(&format!("{did} cannot be resolved"), ctx);
                source.held.close(did);
                self.resync.mark_account(server, did, ctx.now());
            }
            source.held.want(did);
            source.held.wake(did);
        }
    }

    pub(super) fn ask_status<S: Owner>(&mut self, server: usize, did: &str, ctx: &mut Ctx<'_, S>) {
        let key = (server, did.to_owned());
        if !self.lookups.statuses.contains_key(&key) {
            let lookup = self.lookups.begin(server, ctx.now());
            self.lookups.statuses.insert(key, lookup);
            let request = StatusRequest { server: &self.sources[server].address, did }.request();
            ctx.request(self.gateway(server), request, once(HOLD_AFTER));
        }
    }

    pub(super) fn take_status<S: Owner>(
        &mut self,
        id: u64,
        request: StatusRequest<'_>,
        reply: Option<Batch>,
        ctx: &mut Ctx<'_, S>,
    ) {
        let Some(server) = self.find(request.server).map(|server| server as usize) else { return };
        let Some((key, mut lookup)) = self.lookups.statuses.remove_entry(&(server, request.did.to_owned())) else {
            return;
        };
        self.due.insert(server);
        if reply.is_none() {
            if let Some(retry) = lookup.retry(self.config.again.longest, ctx.now(), ctx.now()) {
                self.lookups.statuses.insert(key, lookup);
                return ctx.request_with_id(id, self.gateway(server), request.request(), retry);
            }
            lookup.number = u64::MAX;
        }
        let event = reply.filter(|reply| request.is_active(reply)).and_then(|mut reply| reply.messages.pop());
        let status = event.map_or(Status::Inactive, Status::Active);
        let source = &mut self.sources[server];
        for event in source.events(request.did).filter(|event| event.lookups <= lookup.number) {
            event.status = Some(status.clone());
        }
        source.held.wake(request.did);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// When a lookup that always times out is given up, within a day.
    fn given_up(others_succeed: bool) -> Option<Duration> {
        let (mut lookup, mut now) = (Lookup::default(), Time::ZERO);
        while now.since(Time::ZERO) < 24 * GIVE_UP_AFTER {
            match lookup.retry(HOLD_AFTER, if others_succeed { now } else { Time::ZERO }, now) {
                Some(retry) => now = now + retry.deadline.unwrap(),
                None => return Some(now.since(Time::ZERO)),
            }
        }
        None
    }

    #[test]
    fn a_lookup_is_given_up_only_while_the_directory_works() {
        assert!((GIVE_UP_AFTER..=GIVE_UP_AFTER + WAIT_MAX).contains(&given_up(true).unwrap()));
        assert_eq!(given_up(false), None);
    }
}
