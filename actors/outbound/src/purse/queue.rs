//! Reservations that wait until other calls have ended.
//!
//! Most calls use a small part of their reservation, so a budget that is only reserved is not used up. Room that a
//! settlement frees goes to the queue first, in order of arrival. The queue is not durable: boundaries repeat requests.

use super::{Held, PurseV2, State};
use crate::cost::{Account, Amount};
use crate::message::{Reserve, ReserveInTurn};
use crate::{QUEUE_HEARTBEAT, batch_max};
use component::{Call, Ctx, Request};
use contract::{Duration, Time};
use std::collections::{BTreeMap, BTreeSet};

/// The longest queue. A further request joins it when it is repeated.
const WAITING_MAX: usize = 4_096;
/// A request leaves the queue after this many missed heartbeats, because a grant to a dead boundary is never refunded.
const MISSED_HEARTBEATS: u32 = 4;
/// A boundary that has reserved nothing for this long has no open call. A crash has left its reservations behind.
const HOLDER_TIMEOUT: Duration = Duration::from_secs(3_600);

#[derive(Clone, Debug, Default)]
pub(super) struct Queue {
    waiting: Vec<Waiter>,
    /// The transmissions that are reserved and not settled.
    open: BTreeSet<u64>,
    /// When each incarnation of a boundary last asked for a reservation.
    holders: BTreeMap<u64, Time>,
}

#[derive(Clone, Debug)]
struct Waiter {
    call: Call<ReserveInTurn>,
    reserve: Reserve,
    heard_at: Time,
}

impl Queue {
    pub(super) fn note_holder(&mut self, holder: u64, now: Time) {
        self.holders.retain(|_, heard_at| now.since(*heard_at) < HOLDER_TIMEOUT);
        self.holders.insert(holder, now);
    }

    pub(super) fn set_open(&mut self, transmission: u64, is_open: bool) {
        if is_open {
            self.open.insert(transmission);
        } else {
            self.open.remove(&transmission);
        }
    }

    pub(super) fn join(&mut self, Request { call, question }: Request<ReserveInTurn>, now: Time) {
        let waiter = Waiter { call, reserve: question.0, heard_at: now };
        self.note_holder(waiter.reserve.holder, now);
        match self.waiting.iter().position(|known| known.reserve.transmission == waiter.reserve.transmission) {
            Some(place) => self.waiting[place] = waiter,
            None if self.waiting.len() < WAITING_MAX => self.waiting.push(waiter),
            None => {}
        }
    }
}

impl PurseV2 {
    /// Answers the waiting requests that fit now, and those that no settlement can make fit.
    pub(super) fn serve_queue(&mut self, ctx: &mut Ctx<'_, Self>) {
        let mut refundable = None;
        for waiter in std::mem::take(&mut self.queue.waiting) {
            if ctx.now().since(waiter.heard_at) > MISSED_HEARTBEATS * QUEUE_HEARTBEAT {
                continue;
            }
            // The grants must fit into one append.
            if self.held.len() > batch_max(ctx)
                || self.must_wait(&waiter.reserve, refundable.get_or_insert_with(|| self.refundable()))
            {
                self.queue.waiting.push(waiter);
            } else {
                let grant = self.reserve(waiter.reserve);
                self.held.push(Held::ReserveInTurn(waiter.call, grant));
                refundable = None;
            }
        }
    }

    fn must_wait(&self, reserve: &Reserve, refundable: &BTreeMap<String, Amount>) -> bool {
        let fits = |account: &Account, refund| reserve.amount.fits(self.left(account, refund));
        let may_fit = |account: &Account| fits(account, refundable.get(&account.name).copied().unwrap_or_default());
        self.state(reserve.transmission).is_none()
            && reserve.accounts.iter().any(|account| !fits(account, Amount::default()))
            && reserve.accounts.iter().all(may_fit)
    }

    /// The most that the open calls can give back to each account. Their bytes are exact, and do not come back.
    fn refundable(&self) -> BTreeMap<String, Amount> {
        let mut sums = BTreeMap::<&str, Amount>::new();
        for transmission in &self.queue.open {
            if let Some(State::Reserved(open)) = self.states.get(transmission)
                && self.queue.holders.contains_key(&open.holder)
            {
                for account in &open.accounts {
                    let sum = sums.entry(&account.name).or_default();
                    *sum = *sum + Amount { bytes: 0, ..open.amount };
                }
            }
        }
        sums.into_iter().map(|(name, sum)| (name.to_owned(), sum)).collect()
    }
}
