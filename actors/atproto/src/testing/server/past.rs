//! Gives a server a past: accounts that have been idle for a year, and a stream whose first events have expired.

use super::account::Account;
use super::repository::Envelope;
use super::{Entry, Server, encode, secret};
use crate::fact::id;
use crate::identity::syntax::Tid;
use crate::testing::oracles::repositories::Fact;
use crate::wire::Frame;
use crate::wire::frame::OPS_MAX;
use crate::wire::mst::entries;
use component::Ctx;
use component::config::{Given, Place, Source};
use contract::knobs::Knob;
use contract::plan::PlanError;
use std::collections::BTreeSet;

/// The number of events that have left the window of a server with old accounts.
pub(super) const EXPIRED_EVENTS: u64 = 1_000_000;
const YEAR_MICROSECONDS: u64 = 365 * 86_400_000_000;

/// A knob that seeds do not vary, so that a scenario which names no past keeps its runs.
#[derive(Clone, Copy, Debug)]
pub struct Steady<T>(pub T);

impl<T: Given> Given for Steady<T> {
    fn knobs(field: &'static str, source: Source) -> Vec<Knob> {
        T::knobs(field, source).into_iter().map(|knob| Knob { steady: true, ..knob }).collect()
    }

    fn given(field: &'static str, source: Source, place: &Place<'_>) -> Result<Self, PlanError> {
        T::given(field, source, place).map(Steady)
    }
}

/// What a server remembers of the time before the run.
#[derive(Clone, Debug, Default)]
pub(super) struct Past {
    /// The last event that expired before the run, or 0.
    pub(super) expired: u64,
    /// The old accounts. They register with the directory like new ones, but send no event.
    pub(super) accounts: BTreeSet<String>,
    /// Whether no commit has followed the expired events yet. Until one has, a gap would only lengthen the past.
    pub(super) awaits_commit: bool,
}

impl Server {
    /// Tells the oracle how much of the run belongs to the past of a consumer that starts now.
    pub(super) fn report_expired(&self, ctx: &mut Ctx<'_, Self>) {
        if self.outlet.gone() > self.past.expired {
            ctx.emit(Fact::Expired { server: self.config.index, seq: self.outlet.gone() });
        }
    }

    /// Creates an account whose records have the paths that authors use, so that they also change and delete old ones.
    pub(super) fn create_old(&self, number: u32, records: usize, ctx: &mut Ctx<'_, Self>) -> Entry {
        let created = self.rev(None, ctx).microseconds().saturating_sub(YEAR_MICROSECONDS);
        let rev = |nth| Tid::new(created + nth, 0).unwrap_or_else(|| unreachable!("it precedes a valid revision"));
        let handle = format!("old-{number}.pds-{}.test", self.config.index);
        let mut account = Account::new([secret(ctx), secret(ctx)], handle, self.config.index, rev(0));
        let (key, _) = account.signer();
        let post = |nth| (format!("app.bsky.feed.post/{nth}"), Some(format!("{:016x}", ctx.random())));
        let posts: Vec<_> = (0..records).map(post).collect();
        for (seq, some) in (1..).zip(posts.chunks(OPS_MAX)) {
            let envelope = Envelope { seq, did: &account.did, time: "" };
            let prepared = account.repository.prepare(&encode(some.to_vec()), rev(seq), &key, envelope);
            let (message, _) = prepared.unwrap_or_else(|error| unreachable!("the paths are valid: {error}"));
            let Ok(Frame::Commit(event)) = Frame::decode(&message) else { unreachable!("it was encoded here") };
            account.repository.take(&event);
        }
        Entry::OldAccount(Box::new(account))
    }

    /// Adds an old account, and tells the oracles what its expired events would have told them.
    pub(super) fn add_old(&mut self, account: Account, ctx: &mut Ctx<'_, Self>) {
        let Account { did, repository, .. } = &account;
        let tree = repository.data();
        let all = entries(repository.blocks(), &tree).unwrap_or_else(|error| unreachable!("it is whole: {error}"));
        let records = all.iter().map(|(path, record)| format!("{path}:{}", id(record))).collect();
        let rev = repository.rev().to_string();
        ctx.emit(Fact::Wrote { did: did.clone(), rev: rev.clone(), before: 0, tree: id(&tree), records });
        ctx.emit(Fact::Old { did: did.clone(), rev });
        self.past.accounts.insert(did.clone());
        self.accounts.insert(did.clone(), account);
    }

    pub(super) fn expire(&mut self, events: u64) {
        self.past.expired = events;
        self.past.awaits_commit = true;
        self.outlet.begin_after(events);
    }
}
