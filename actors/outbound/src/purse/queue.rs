//! Reservations that wait until other calls have ended.
//!
//! Most calls use a small part of their reservation, so a budget that is only reserved is not used up. The queue is not
//! durable: boundaries repeat requests.
//!
//! Later calls may overtake a call while earlier ones keep it waiting anyway. Once only later calls are in its way, its
//! amount is *earmarked*, and no later call gets that room. So small calls neither starve a large one nor wait in vain.
//!
//! Nothing bounds what a service's own tools use. Such a call needs only its reservation, but keeps its *headroom* from
//! other calls while it is open. So near the end of a budget, these calls run one at a time.

use super::{Asker, Held, Purse, State};
use crate::cost::{Account, Amount};
use crate::coverage::Coverage;
use crate::message::{Grant, Refusal, Reserve};
use crate::{QUEUE_HEARTBEAT, batch_max};
use component::Ctx;
use contract::{Duration, Time};
use std::collections::BTreeMap;

/// The longest queue. A further request joins it when it is repeated.
const WAITING_MAX: usize = 4_096;
/// A request leaves the queue after this many missed heartbeats, because a grant to a dead boundary is never refunded.
const MISSED_HEARTBEATS: u32 = 4;
/// A boundary that has reserved nothing for this long has no open call. A crash has left its reservations behind.
const HOLDER_TIMEOUT: Duration = Duration::from_secs(3_600);
/// A call that is withdrawn after this long has timed out, so its client is likely to retry.
const LONG_WAIT: Duration = Duration::from_secs(10);
/// How long such a call's place is kept. The gateway asks its client to pause for 5 s.
const RETRY_WITHIN: Duration = Duration::from_secs(7);

#[derive(Clone, Debug, Default)]
pub(super) struct Queue {
    /// The waiting calls, in the order of their tickets.
    waiting: Vec<Waiter>,
    /// The ticket of each transmission that is reserved and not settled.
    open: BTreeMap<u64, u64>,
    /// The headroom of those that have some.
    headroom: BTreeMap<u64, Amount>,
    /// Tickets number the calls in order of arrival.
    last_ticket: u64,
    /// When each incarnation of a boundary last asked for a reservation.
    holders: BTreeMap<u64, Time>,
    /// The room that the latest pass over the queue has held for waiting calls.
    earmarked: Sums,
    /// The time of that pass; `None` if a call has joined or ended since. A pass for each heartbeat would take quadratic time.
    served_at: Option<Time>,
}

#[derive(Clone, Debug)]
struct Waiter {
    /// The request to answer; `None` while the place is kept for a retry.
    call: Option<Asker>,
    reserve: Reserve,
    coverage: Option<Coverage>,
    ticket: u64,
    joined_at: Time,
    heard_at: Time,
}

impl Waiter {
    fn has_left(&self, now: Time) -> bool {
        now.since(self.heard_at) > if self.call.is_some() { MISSED_HEARTBEATS * QUEUE_HEARTBEAT } else { RETRY_WITHIN }
    }

    /// A retry is a new transmission, so only its size and its accounts identify it.
    fn is_retried_by(&self, reserve: &Reserve) -> bool {
        self.call.is_none() && self.reserve.amount == reserve.amount && self.reserve.accounts == reserve.accounts
    }
}

/// The sum of some reservations in each account.
#[derive(Clone, Debug, Default)]
struct Sums(BTreeMap<String, Amount>);

impl Sums {
    fn get(&self, account: &Account) -> Amount {
        self.0.get(&account.name).copied().unwrap_or_default()
    }

    /// The most that these calls can give back. Their bytes are exact, and do not come back.
    fn refund(&self, account: &Account) -> Amount {
        Amount { bytes: 0, ..self.get(account) }
    }

    fn add(&mut self, reserve: &Reserve) {
        for account in &reserve.accounts {
            self.0.insert(account.name.clone(), self.get(account) + reserve.amount);
        }
    }

    fn remove(&mut self, reserve: &Reserve) {
        for account in &reserve.accounts {
            self.0.insert(account.name.clone(), self.get(account) - reserve.amount);
        }
    }
}

impl Queue {
    fn note_holder(&mut self, holder: u64, now: Time) {
        self.holders.retain(|_, heard_at| now.since(*heard_at) < HOLDER_TIMEOUT);
        self.holders.insert(holder, now);
    }

    pub(super) fn set_open(&mut self, transmission: u64, is_open: bool) {
        if is_open {
            self.last_ticket += 1;
            self.open.insert(transmission, self.last_ticket);
        } else {
            self.open.remove(&transmission);
            self.headroom.remove(&transmission);
            self.served_at = None;
        }
    }

    pub(super) fn hold_headroom(&mut self, transmission: u64, headroom: Amount) {
        if headroom != Amount::default() {
            self.headroom.insert(transmission, headroom);
        }
    }

    pub(super) fn join(&mut self, call: Asker, reserve: Reserve, coverage: Option<Coverage>, now: Time) {
        self.note_holder(reserve.holder, now);
        let call = Some(call);
        let own = self.waiting.iter().position(|known| known.reserve.transmission == reserve.transmission);
        if own.is_none() {
            self.served_at = None;
        }
        match own.or_else(|| self.waiting.iter().position(|known| known.is_retried_by(&reserve))) {
            Some(place) => {
                self.waiting[place] = Waiter { call, reserve, coverage, heard_at: now, ..self.waiting[place] }
            }
            None if self.waiting.len() < WAITING_MAX => {
                self.last_ticket += 1;
                self.waiting.push(Waiter {
                    call,
                    reserve,
                    coverage,
                    ticket: self.last_ticket,
                    joined_at: now,
                    heard_at: now,
                });
            }
            None => {}
        }
    }
}

impl Purse {
    /// Answers a request at once, from the room that the queue leaves.
    pub(super) fn reserve_behind_queue(
        &mut self,
        reserve: Reserve,
        coverage: Option<&Coverage>,
        ctx: &mut Ctx<'_, Self>,
    ) -> Grant {
        self.queue.note_holder(reserve.holder, ctx.now());
        self.serve_queue(ctx);
        let is_new = self.state(reserve.transmission).is_none();
        if is_new && let Some(account) = self.short_now(&reserve, &self.queue.earmarked) {
            return Grant::Refused(Refusal::Budget(account.name.clone()));
        }
        if is_new && let Some(place) = self.queue.waiting.iter().position(|known| known.is_retried_by(&reserve)) {
            self.queue.waiting.remove(place);
            self.queue.served_at = None;
        }
        self.reserve(reserve, coverage)
    }

    /// Answers the waiting requests that fit now, and those that no settlement can make fit.
    pub(super) fn serve_queue(&mut self, ctx: &mut Ctx<'_, Self>) {
        if self.queue.served_at.is_none_or(|served_at| ctx.now().since(served_at) >= QUEUE_HEARTBEAT) {
            self.queue.earmarked = self.pass_over_queue(ctx);
            // A full batch may have left out calls that fit.
            self.queue.served_at = (self.held.len() <= batch_max(ctx)).then_some(ctx.now());
        }
    }

    /// Returns what is earmarked.
    fn pass_over_queue(&mut self, ctx: &mut Ctx<'_, Self>) -> Sums {
        let now = ctx.now();
        let [none, mut earmarked, mut open]: [Sums; 3] = Default::default();
        self.queue.waiting.retain(|waiter| !waiter.has_left(now));
        if self.queue.waiting.is_empty() {
            return earmarked;
        }
        let mut tickets = BTreeMap::new();
        for (&transmission, &ticket) in &self.queue.open {
            if let Some(reserve) = self.open_call(transmission) {
                open.add(reserve);
                tickets.insert(ticket, transmission);
            }
        }
        let mut tickets = tickets.into_iter().peekable();
        let mut overtakers = open.clone();
        for mut waiter in std::mem::take(&mut self.queue.waiting) {
            while let Some((_, earlier)) = tickets.next_if(|(ticket, _)| *ticket < waiter.ticket)
                && let Some(reserve) = self.open_call(earlier)
            {
                overtakers.remove(reserve);
            }
            let reserve = &waiter.reserve;
            let is_new = self.state(reserve.transmission).is_none();
            let fits = |refunded, earmarked| self.short_account(reserve, refunded, earmarked).is_none();
            let must_wait = is_new && self.short_now(reserve, &earmarked).is_some() && fits(&open, &none);
            let is_due = fits(&overtakers, &earmarked);
            // The grants must fit into one append.
            if let Some(call) = waiter.call.take_if(|_| self.held.len() <= batch_max(ctx) && !must_wait) {
                let grant = self.reserve(reserve.clone(), waiter.coverage.as_ref());
                if is_new && matches!(grant, Grant::Given(_)) {
                    self.queue.open.insert(reserve.transmission, waiter.ticket);
                    open.add(reserve);
                }
                self.held.push(Held::Grant(call, grant));
                let is_withdrawn = self.state(reserve.transmission) == Some(&State::Barred);
                if !is_withdrawn || now.since(waiter.joined_at) < LONG_WAIT {
                    continue;
                }
            }
            if is_due {
                earmarked.add(reserve);
            }
            self.queue.waiting.push(waiter);
        }
        earmarked
    }

    /// Finds an account that is too short as long as the open calls go on.
    fn short_now<'r>(&self, reserve: &'r Reserve, earmarked: &Sums) -> Option<&'r Account> {
        reserve.accounts.iter().find(|account| {
            let shares = |id: u64| {
                self.open_call(id).is_some_and(|open| open.accounts.iter().any(|it| it.budget() == account.budget()))
            };
            let headroom = self.queue.headroom.iter().filter(|(id, _)| shares(**id));
            let held = headroom.fold(earmarked.get(account), |held, (_, headroom)| held + *headroom);
            !reserve.amount.fits(self.left(account, Amount::default()) - held)
        })
    }

    /// Finds an account that would be too short even if the `refunded` calls cost nothing.
    fn short_account<'r>(&self, reserve: &'r Reserve, refunded: &Sums, earmarked: &Sums) -> Option<&'r Account> {
        let room = |account| self.left(account, refunded.refund(account)) - earmarked.get(account);
        reserve.accounts.iter().find(|account| !reserve.amount.fits(room(account)))
    }

    /// The reservation of a transmission, if its boundary can still settle it.
    fn open_call(&self, transmission: u64) -> Option<&Reserve> {
        match self.states.get(&transmission)? {
            State::Reserved(reserve) if self.queue.holders.contains_key(&reserve.holder) => Some(reserve),
            _ => None,
        }
    }
}
