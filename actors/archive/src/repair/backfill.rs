//! The backfill's pass over the relay's accounts. It marks those whose earlier records are missing, as fast as marks find room.
//!
//! The cursor is logged after each page, so a restart repeats at most one.

use super::TIMEOUT;
use super::check::Check;
use super::survey::{PAGE, PAUSE_PER_PAGE};
use crate::budget::Budget;
use crate::keeper::Keeper;
use crate::node::Node;
use crate::store::{Backfill, Mark, Store};
use atproto::message::{Repo, Repos};
use component::{Ctx, Reply, To, once};
use contract::{Halt, Time, limit, mark};

#[derive(Clone, Debug, Default)]
pub(super) struct Backfiller {
    request: Option<u64>,
    page: Vec<Repo>,
    /// The place in the page of the account that `check` is about.
    next: usize,
    check: Check,
    pages: u32,
    paused_until: Time,
}

impl Backfiller {
    pub fn has_sent(&self, request: u64) -> bool {
        self.request == Some(request)
    }

    /// Whether [`Self::advance`] has something to do.
    pub fn is_busy(&self, store: &Store) -> bool {
        !self.page.is_empty() && store.marks.has_room(false)
    }

    /// Requests the next page if it is due.
    pub fn step(&mut self, relay: To<Repos>, keeper: &mut Keeper, ctx: &mut Ctx<'_, Node>) -> Result<(), Halt> {
        let store = &mut keeper.store;
        if self.request.is_some()
            || !self.page.is_empty()
            || ctx.now() < self.paused_until
            || keeper.caught_up.is_none()
        {
            return Ok(());
        }
        if let Backfill { cursor: None, is_due: true, .. } = store.marks.backfill {
            store.set_backfill(Backfill { cursor: Some(String::new()), checked: 0, is_due: false }, &mut ctx.disk())?;
        }
        if let Some(cursor) = &store.marks.backfill.cursor {
            let from = if cursor.is_empty() { String::new() } else { format!("{cursor}\0") };
            let count = limit!(ctx, PAGE, 2);
            self.request = Some(ctx.request(relay, Repos { from, count }, once(TIMEOUT)));
        }
        Ok(())
    }

    pub fn on_page(&mut self, reply: Reply<Repos>, store: &mut Store, ctx: &mut Ctx<'_, Node>) -> Result<(), Halt> {
        self.request = None;
        let Some(page) = reply.answer else { return Ok(()) };
        self.page = page;
        self.next = 0;
        self.pages += 1;
        if self.page.is_empty() {
            self.paused_until = ctx.now() + PAUSE_PER_PAGE * std::mem::take(&mut self.pages);
            store.set_backfill(Backfill { cursor: None, ..store.marks.backfill }, &mut ctx.disk())?;
            ctx.mark(mark!("archive.backfill_passed", checked = store.marks.backfill.checked));
        }
        Ok(())
    }

    /// Continues with the page's next account.
    pub fn advance(&mut self, store: &mut Store, budget: &mut Budget, ctx: &mut Ctx<'_, Node>) -> Result<(), Halt> {
        let Some(Repo { did, head, status, .. }) = self.page.get(self.next) else {
            let checked = store.marks.backfill.checked + self.page.len() as u64;
            let cursor = std::mem::take(&mut self.page).pop().map(|repo| repo.did);
            store.set_backfill(Backfill { cursor, checked, ..store.marks.backfill }, &mut ctx.disk())?;
            ctx.mark(mark!("archive.backfill_progress", checked = checked));
            return Ok(());
        };
        // An inactive account is marked when it returns.
        if let Some((rev, _)) = head
            && (status.is_none() || !store.is_inactive(did, &mut ctx.disk())?)
            && store.mark_of(did, &mut ctx.disk())?.is_none()
        {
            let Some(checked) = self.check.advance(did, store, budget, &mut ctx.disk())? else { return Ok(()) };
            // Commits that the stream has yet to bring are no business of the backfill, so any revision will do.
            if !checked.is_in_step("") {
                store.mark(vec![Mark { did: did.clone(), rev: rev.to_string(), is_urgent: false }], &mut ctx.disk())?;
                budget.spend(Budget::SYNC);
            }
        }
        budget.spend(Budget::ACCOUNT);
        self.check = Check::default();
        self.next += 1;
        Ok(())
    }
}
