//! Compares all accounts of the relay with the archive. It finds those whose last events fell into a gap, and deferred marks.
//!
//! A pass reads the relay's list, and then asks about the stored accounts that are [not on it](unlisted).

mod unlisted;

use super::{Config, Optional, TIMEOUT, date};
use crate::keeper::Keeper;
use crate::node::Node;
use crate::rules::REPAIR_SEQ;
use crate::store::{Mark, Store, Survey};
use atproto::message::{Repo, Repos};
use atproto::wire::Frame;
use atproto::wire::frame::AccountEvent;
use component::{Ctx, Reply, To, once};
use contract::{Disk, Duration, Halt, Time, limit, mark};
use std::collections::BTreeSet;
use unlisted::Unlisted;

/// Accounts that are compared while the stream waits.
pub(super) const PAGE: u32 = 500;
/// A page ends after this many inactive accounts, because each may take a synced write.
const INACTIVE_MAX: usize = 50;
/// The pause before another pass, for each page of the last one.
pub(super) const PAUSE_PER_PAGE: Duration = Duration::from_secs(1);

const DELETED: &str = "deleted";

#[derive(Clone, Debug, Default)]
pub(super) struct Surveyor {
    /// The account at which the current pass continues.
    from: String,
    request: Option<u64>,
    pages: u32,
    paused_until: Time,
    pub unlisted: Unlisted,
}

impl Surveyor {
    /// Whether [`Unlisted::advance`] has something to do.
    pub fn is_busy(&self) -> bool {
        self.unlisted.is_busy()
    }

    pub fn step(&mut self, relay: To<Repos>, keeper: &mut Keeper, ctx: &mut Ctx<'_, Node>) -> Result<(), Halt> {
        let marks = &mut keeper.store.marks;
        if std::mem::take(&mut marks.had_gap) {
            *self = Surveyor::default();
        }
        if self.unlisted.has_begun() {
            return if self.unlisted.is_done() { self.end_pass(&mut keeper.store, ctx) } else { Ok(()) };
        }
        // Accounts whose commits are still on their way would be fetched for nothing.
        let is_due = marks.survey != Survey::Nothing && self.paused_until <= ctx.now() && keeper.caught_up.is_some();
        if is_due && self.request.is_none() {
            marks.had_overflow &= !self.from.is_empty();
            marks.switched = Some(BTreeSet::new());
            let count = limit!(ctx, PAGE, 2);
            self.request = Some(ctx.request(relay, Repos { from: self.from.clone(), count }, once(TIMEOUT)));
        }
        Ok(())
    }

    fn end_pass(&mut self, store: &mut Store, ctx: &mut Ctx<'_, Node>) -> Result<(), Halt> {
        let pages = std::mem::take(self).pages;
        store.marks.switched = None;
        if store.marks.had_overflow {
            self.paused_until = ctx.now() + PAUSE_PER_PAGE * pages;
        } else {
            store.finish_survey(&mut ctx.disk())?;
            ctx.mark(mark!("archive.surveyed"));
        }
        Ok(())
    }

    pub fn on_page(
        &mut self,
        reply: Reply<Repos>,
        config: &Config,
        keeper: &mut Keeper,
        ctx: &mut Ctx<'_, Node>,
    ) -> Result<(), Halt> {
        if self.unlisted.has_sent(reply.id) {
            return self.unlisted.on_repo(reply, config, keeper, ctx);
        }
        if self.request.take_if(|id| *id == reply.id).is_none() || keeper.store.marks.had_gap {
            return Ok(());
        }
        let (Some(switched), Some(mut repos)) = (keeper.store.marks.switched.take(), reply.answer) else {
            return Ok(());
        };
        let mut inactive = (0..repos.len()).filter(|nth| repos[*nth].status.is_some());
        let end = inactive.nth(limit!(ctx, INACTIVE_MAX, 1)).unwrap_or(repos.len());
        repos.truncate(end);
        let Some(last) = repos.last() else {
            keeper.store.marks.switched = Some(BTreeSet::new());
            self.unlisted.begin(keeper.store.last_gap());
            return Ok(());
        };
        self.pages += 1;
        self.from = format!("{}\0", last.did);
        let mut marks = Vec::new();
        for repo in &repos {
            marks.extend(compare(repo, &mut keeper.store, &mut ctx.disk())?);
            if is_conclusive(repo) && keeper.store.head(&repo.did, u64::MAX, &mut ctx.disk())?.is_some() {
                self.unlisted.exclude(&repo.did, ctx);
            }
        }
        keeper.store.mark(marks, &mut ctx.disk())?;
        // A status that the stream has brought since the request may be newer than the page.
        for repo in repos.iter().filter(|repo| !switched.contains(&repo.did)) {
            adopt_status(&repo.did, repo.status.as_deref(), keeper, ctx)?;
        }
        Ok(())
    }
}

/// Whether the relay says enough to tell if stored records are current.
fn is_conclusive(repo: &Repo) -> bool {
    repo.head.is_some() || repo.status.is_some()
}

fn compare(repo: &Repo, store: &mut Store, disk: &mut Disk<'_>) -> Result<Option<Mark>, Halt> {
    let status = store.status(&repo.did, disk)?;
    let has_returned = repo.status.is_none() && status.is_inactive;
    let is_deferred = status.deferred.is_some() && (has_returned || !status.is_inactive);
    let rev = repo.head.filter(|_| repo.status.as_deref() != Some(DELETED)).map(|(rev, _)| rev.to_string());
    if rev.is_none() && !is_deferred {
        return Ok(None);
    }
    let rev = rev.unwrap_or_default();
    let head = store.head(&repo.did, u64::MAX, disk)?;
    let is_urgent = is_deferred || head.is_some() || store.may_miss_heads() || store.has_missed(&rev, disk)?;
    let is_due = is_deferred || has_returned || head.is_none_or(|head| head.rev < rev);
    Ok(is_due.then(|| Mark { did: repo.did.clone(), rev, is_urgent }))
}

/// `status` says why the account is inactive, if it is.
fn adopt_status(did: &str, status: Option<&str>, keeper: &mut Keeper, ctx: &mut Ctx<'_, Node>) -> Result<(), Halt> {
    let mut differs = keeper.store.is_inactive(did, &mut ctx.disk())? != status.is_some();
    if !differs && status == Some(DELETED) {
        differs = keeper.store.may_have_records(did, &mut ctx.disk())?;
    }
    if differs {
        let event = AccountEvent { seq: REPAIR_SEQ, did, time: &date(ctx), active: status.is_none(), status };
        keeper.add_repair(Frame::Account(event).encode().into(), ctx)?;
        ctx.mark(mark!("archive.status_repaired", did = did.to_owned()));
    }
    Ok(())
}
