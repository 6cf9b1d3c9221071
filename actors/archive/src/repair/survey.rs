//! Compares all accounts of the relay with the archive. It finds those whose last events fell into a gap, and deferred marks.

use super::{TIMEOUT, date};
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

/// Accounts that are compared while the stream waits.
pub(super) const PAGE: u32 = 500;
/// A page ends after this many inactive accounts, because each may take a synced write.
const INACTIVE_MAX: usize = 50;
/// The pause before another pass, for each page of the last one.
pub(super) const PAUSE_PER_PAGE: Duration = Duration::from_secs(1);

#[derive(Clone, Debug, Default)]
pub(super) struct Surveyor {
    /// The account at which the current pass continues.
    from: String,
    request: Option<u64>,
    pages: u32,
    paused_until: Time,
}

impl Surveyor {
    pub fn step(&mut self, relay: To<Repos>, keeper: &mut Keeper, ctx: &mut Ctx<'_, Node>) {
        let marks = &mut keeper.store.marks;
        if std::mem::take(&mut marks.had_gap) {
            *self = Surveyor::default();
        }
        // Accounts whose commits are still on their way would be fetched for nothing.
        let is_due = marks.survey != Survey::Nothing && self.paused_until <= ctx.now() && keeper.caught_up.is_some();
        if is_due && self.request.is_none() {
            marks.had_overflow &= !self.from.is_empty();
            marks.switched = Some(BTreeSet::new());
            let count = limit!(ctx, PAGE, 2);
            self.request = Some(ctx.request(relay, Repos { from: self.from.clone(), count }, once(TIMEOUT)));
        }
    }

    pub fn on_page(&mut self, reply: Reply<Repos>, keeper: &mut Keeper, ctx: &mut Ctx<'_, Node>) -> Result<(), Halt> {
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
            let pages = std::mem::take(self).pages;
            if keeper.store.marks.had_overflow {
                self.paused_until = ctx.now() + PAUSE_PER_PAGE * pages;
            } else {
                keeper.store.finish_survey(&mut ctx.disk())?;
                ctx.mark(mark!("archive.surveyed"));
            }
            return Ok(());
        };
        self.pages += 1;
        self.from = format!("{}\0", last.did);
        let mut marks = Vec::new();
        for repo in &repos {
            marks.extend(compare(repo, &mut keeper.store, &mut ctx.disk())?);
        }
        keeper.store.mark(marks, &mut ctx.disk())?;
        // A status that the stream has brought since the request may be newer than the page.
        for repo in repos.iter().filter(|repo| !switched.contains(&repo.did)) {
            adopt_status(repo, keeper, ctx)?;
        }
        Ok(())
    }
}

fn is_deleted(repo: &Repo) -> bool {
    repo.status.as_deref() == Some("deleted")
}

fn compare(repo: &Repo, store: &mut Store, disk: &mut Disk<'_>) -> Result<Option<Mark>, Halt> {
    let status = store.status(&repo.did, disk)?;
    let has_returned = repo.status.is_none() && status.is_inactive;
    let is_deferred = status.deferred.is_some() && (has_returned || !status.is_inactive);
    let rev = repo.head.filter(|_| !is_deleted(repo)).map(|(rev, _)| rev.to_string());
    if rev.is_none() && !is_deferred {
        return Ok(None);
    }
    let rev = rev.unwrap_or_default();
    let head = store.head(&repo.did, u64::MAX, disk)?;
    let is_urgent = is_deferred || head.is_some() || store.may_miss_heads();
    let is_due = is_deferred || has_returned || head.is_none_or(|head| head.rev < rev);
    Ok(is_due.then(|| Mark { did: repo.did.clone(), rev, is_urgent }))
}

fn adopt_status(repo: &Repo, keeper: &mut Keeper, ctx: &mut Ctx<'_, Node>) -> Result<(), Halt> {
    let mut differs = keeper.store.is_inactive(&repo.did, &mut ctx.disk())? != repo.status.is_some();
    if !differs && is_deleted(repo) {
        differs = keeper.store.may_have_records(&repo.did, &mut ctx.disk())?;
    }
    if differs {
        let status = repo.status.as_deref();
        let event =
            AccountEvent { seq: REPAIR_SEQ, did: &repo.did, time: &date(ctx), active: status.is_none(), status };
        keeper.add_repair(Frame::Account(event).encode().into(), ctx)?;
        ctx.mark(mark!("archive.status_repaired", did = repo.did.clone()));
    }
    Ok(())
}
