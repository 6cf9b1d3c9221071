//! The purse: the budgets of all boundaries.
//!
//! An amount is reserved before it is spent, so a budget holds even if two boundaries spend at once or one crashes. A
//! reservation that is never settled stays spent. The purse also decides, once, whether a transmission may leave.
//!
//! Every entry of the log replaces one value. So the log is compacted by appending all values again and cutting off
//! what came before, and a crash in between does no harm. Replies wait until all changes before them are durable.

mod calendar;
mod carry;
mod queue;
mod spending;

pub use carry::carry;

use super::cost::{Account, Amount};
use super::coverage::Coverage;
use super::evidence::Job;
use super::message::{
    Balances, Cancel, Claim, Count, Grant, Refusal, Reserve, ReserveInTurn, Settle, SettleJobs, Settlement, Tally,
};
use super::{WRITE_RETRY_DELAY, batch_max};
use component::{Call, Ctx, Request, Service};
use contract::fact::Meaning;
use contract::{Duration, Halt, mark};
use log::{Failure, Log};
use queue::Queue;
use serde::{Deserialize, Serialize};
use spending::{Booking, Change, Spending};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

const LOG: &str = "purse.log";

component::config! {
    /// Configuration of a purse.
    pub struct Config {
        remembered: usize = count(10_000, 1..=1_000_000, "ended transmissions, running jobs and reported jobs that are kept, each; requests that are older are not granted"),
    }
}

component::hears! {
    /// Messages that a purse receives.
    pub enum Heard {
        /// A boundary wants to release a transmission.
        Reserve(Request<Reserve>),
        /// A boundary reports what transmissions have cost.
        Settle(Request<Settle>),
        /// A boundary will not release a transmission.
        Cancel(Request<Cancel>),
        /// From reports.
        Balances(Request<Balances>),
        /// After spending, if jobs are involved.
        SettleJobs(Request<SettleJobs>),
        /// A boundary of 0.1.2 waits for room in a budget.
        ReserveInTurn(Request<ReserveInTurn>),
        /// A boundary wants to release a declared transmission.
        Claim(Request<Claim>),
        /// From reports.
        Count(Request<Count>),
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
enum State {
    /// It may leave.
    Reserved(Reserve),
    /// It may have left.
    Spent,
    /// It has not left, and never will.
    Barred,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
enum Entry {
    /// The state of a transmission.
    State(u64, State),
    /// The amount that is spent or reserved in an account by transmissions without a booking.
    Balance(Account, Amount),
    /// The transmissions of a session up to this one are forgotten, unless they have a state.
    Forgotten(u64),
    /// The state of a job, by its key.
    Job(u64, JobState),
    /// Where a transmission is booked. 0.1.2 has neither this entry nor the following ones.
    Booking(u64, Booking),
    Spending(Change),
    Tally(Tally),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct JobState {
    /// Counts up with each use, so that the least recently used job can be forgotten. It then keeps its last charge.
    number: u64,
    /// The reservation that started it, with the amount that is charged now.
    payer: Option<Reserve>,
    reported: Option<Amount>,
}

/// A request for a reservation, by its version.
#[derive(Clone, Copy, Debug)]
enum Asker {
    Reserve(Call<Reserve>),
    ReserveInTurn(Call<ReserveInTurn>),
    Claim(Call<Claim>),
}

/// A reply that waits for the disk.
#[derive(Clone, Debug)]
enum Held {
    Grant(Asker, Grant),
    Settle(Call<Settle>),
    SettleJobs(Call<SettleJobs>),
    Cancel(Call<Cancel>, bool),
}

/// A purse.
#[derive(Clone, Debug)]
pub struct Purse {
    config: Arc<Config>,
    log: Log<Entry>,
    states: BTreeMap<u64, State>,
    /// The transmissions that are spent or barred, oldest first.
    ended: VecDeque<u64>,
    /// The highest transmission that is forgotten, by session.
    forgotten: BTreeMap<u64, u64>,
    spending: Spending,
    /// By transmission. Compaction drops those whose charge is final.
    bookings: BTreeMap<u64, Booking>,
    tally: Option<Tally>,
    jobs: BTreeMap<u64, JobState>,
    /// The keys of the jobs without reported usage, by their numbers. Jobs that are already charged must not displace them.
    running_jobs: BTreeMap<u64, u64>,
    /// The same for the other jobs. A session reports more usage with each fetch.
    reported_jobs: BTreeMap<u64, u64>,
    unwritten: Vec<Entry>,
    /// Where the log must end once all changes so far are written.
    due: u64,
    held: Vec<Held>,
    queue: Queue,
}

impl Service for Purse {
    type Config = Config;
    type Heard = Heard;
    /// Time to write.
    type Timer = ();

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let mut entries = Vec::new();
        let log = Log::open(LOG, ctx, |entry| entries.push(entry))?;
        let mut purse = Purse {
            config: Arc::clone(config),
            due: log.next(),
            log,
            states: BTreeMap::new(),
            ended: VecDeque::new(),
            forgotten: BTreeMap::new(),
            spending: Spending::default(),
            bookings: BTreeMap::new(),
            tally: None,
            jobs: BTreeMap::new(),
            running_jobs: BTreeMap::new(),
            reported_jobs: BTreeMap::new(),
            unwritten: Vec::new(),
            held: Vec::new(),
            queue: Queue::default(),
        };
        for entry in entries {
            purse.apply(entry);
        }
        Ok(purse)
    }

    fn hear(&mut self, heard: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        if self.unwritten.len().max(self.held.len()) >= batch_max(ctx) || ctx.choose("purse.small_batch") {
            self.wake((), ctx)?;
            // The disk refuses. The request will be repeated.
            if !self.held.is_empty() {
                return Ok(());
            }
        }
        let held = match heard {
            Heard::Reserve(Request { call, question }) => {
                Some(Held::Grant(Asker::Reserve(call), self.reserve_behind_queue(question, None, ctx)))
            }
            Heard::ReserveInTurn(Request { call, question: ReserveInTurn(reserve) }) => {
                self.queue.join(Asker::ReserveInTurn(call), reserve, None, ctx.now());
                None
            }
            Heard::Claim(Request { call, question }) => self.on_claim(Asker::Claim(call), question, ctx),
            Heard::Cancel(Request { call, question }) => Some(Held::Cancel(call, self.cancel(question))),
            Heard::Settle(Request { call, question: Settle(costs) }) => {
                for (transmission, cost) in costs {
                    self.settle(transmission, cost, State::Spent);
                }
                Some(Held::Settle(call))
            }
            Heard::SettleJobs(Request { call, question: SettleJobs(all) }) => {
                for settlement in all {
                    self.settle_job(settlement, ctx);
                }
                Some(Held::SettleJobs(call))
            }
            Heard::Balances(Request { call, .. }) => {
                call.reply(self.spending.accounts(), ctx);
                return Ok(());
            }
            Heard::Count(Request { call, .. }) => {
                call.reply(self.tally, ctx);
                return Ok(());
            }
        };
        self.held.extend(held);
        self.serve_queue(ctx);
        if !self.held.is_empty() && !ctx.timer_is_set(()) {
            ctx.set_timer((), Duration::ZERO);
        }
        Ok(())
    }

    fn wake(&mut self, (): (), ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match self.write(ctx).and_then(|()| self.compact(ctx)) {
            Err(Failure::Refused(error)) => {
                ctx.mark(mark!("purse.write_failed", error = error.to_string()));
                ctx.set_timer((), WRITE_RETRY_DELAY);
            }
            written => written?,
        }
        Ok(())
    }
}

impl Purse {
    fn state(&self, transmission: u64) -> Option<&State> {
        let is_forgotten = self.forgotten.get(&(transmission >> 32)).is_some_and(|last| transmission <= *last);
        self.states.get(&transmission).or(is_forgotten.then_some(&State::Spent))
    }

    fn on_claim(&mut self, asker: Asker, claim: Claim, ctx: &mut Ctx<'_, Self>) -> Option<Held> {
        let Claim { reserve, coverage, waits } = claim;
        // A claim that has waited may be older than the date and the policy that others have shown since.
        if self.state(reserve.transmission).is_none() && !(waits && self.spending.knows(&reserve.accounts)) {
            for change in self.spending.news(&reserve.accounts, &coverage) {
                self.change(Entry::Spending(change));
            }
        }
        self.spending.cache_totals(&reserve.accounts);
        if waits {
            self.queue.join(asker, reserve, Some(coverage), ctx.now());
            return None;
        }
        Some(Held::Grant(asker, self.reserve_behind_queue(reserve, Some(&coverage), ctx)))
    }

    /// What an account would have left after a `refund`.
    fn left(&self, account: &Account, refund: Amount) -> Amount {
        let limit = account.limit;
        let spent = self.spending.spent(account) - refund;
        let left = |limit: u64, spent| if limit == u64::MAX { limit } else { limit.saturating_sub(spent) };
        Amount {
            bytes: left(limit.bytes, spent.bytes),
            tokens: left(limit.tokens, spent.tokens),
            money: left(limit.money, spent.money),
        }
    }

    fn reserve(&mut self, reserve: Reserve, coverage: Option<&Coverage>) -> Grant {
        match self.state(reserve.transmission) {
            Some(State::Reserved(known)) if *known == reserve => {}
            Some(State::Reserved(_) | State::Spent) => return Grant::Taken,
            Some(State::Barred) => return Grant::Refused(Refusal::Unrecorded),
            None => {
                // An overdrawn unit has nothing left, which is enough for a request that needs none of it.
                let is_short = |account: &&Account| !reserve.amount.fits(self.left(account, Amount::default()));
                if let Some(account) = reserve.accounts.iter().find(is_short) {
                    return Grant::Refused(Refusal::Budget(account.name.clone()));
                }
                if let Some(coverage) = coverage {
                    let booking = self.spending.booking(&reserve.accounts, coverage);
                    self.change(Entry::Spending(self.spending.rebook(&booking, Amount::default(), reserve.amount)));
                    self.change(Entry::Booking(reserve.transmission, booking));
                    self.queue.hold_headroom(reserve.transmission, coverage.headroom);
                } else {
                    for account in &reserve.accounts {
                        self.change(Entry::Balance(account.clone(), self.spending.balance(account) + reserve.amount));
                    }
                }
                self.change(Entry::State(reserve.transmission, State::Reserved(reserve.clone())));
            }
        }
        let left = reserve.accounts.into_iter().map(|account| account.limit - self.spending.spent(&account));
        Grant::Given(left.fold(Amount::MAX, Amount::least))
    }

    fn cancel(&mut self, Cancel { transmission, holder }: Cancel) -> bool {
        match self.state(transmission) {
            // The request of an earlier incarnation may arrive after a later one has released the payload.
            Some(State::Reserved(known)) if known.holder != holder => return false,
            Some(State::Spent) => return false,
            Some(State::Reserved(_)) => self.settle(transmission, Amount::default(), State::Barred),
            Some(State::Barred) => {}
            None => self.change(Entry::State(transmission, State::Barred)),
        }
        true
    }

    /// Replaces a reservation by what was spent. A destination that charges more than was reserved is believed.
    fn settle(&mut self, transmission: u64, cost: Amount, end: State) {
        let Some(State::Reserved(reserved)) = self.states.get(&transmission).cloned() else { return };
        self.recharge(&reserved, cost);
        if let Some(&Booking { at, .. }) = self.bookings.get(&transmission).filter(|_| end == State::Spent) {
            let Tally { since, transmissions } = self.tally.unwrap_or(Tally { since: at, transmissions: 0 });
            self.change(Entry::Tally(Tally { since: since.min(at), transmissions: transmissions + 1 }));
        }
        self.change(Entry::State(transmission, end));
    }

    fn settle_job(&mut self, Settlement { transmission, cost, job }: Settlement, ctx: &mut Ctx<'_, Self>) {
        let Some(State::Reserved(reserved)) = self.states.get(&transmission).cloned() else { return };
        self.settle(transmission, cost, State::Spent);
        let Some(job @ (Job::Started { key } | Job::Reported { key, .. })) = job else { return };
        let last = self.running_jobs.keys().next_back().max(self.reported_jobs.keys().next_back());
        let number = last.map_or(0, |last| last + 1);
        let mut state = self.jobs.get(&key).cloned().unwrap_or(JobState { number, payer: None, reported: None });
        state.number = number;
        match job {
            Job::Started { .. } => _ = state.payer.get_or_insert(Reserve { amount: cost, ..reserved }),
            Job::Reported { cost, .. } => state.reported = Some(cost.greatest(state.reported.unwrap_or_default())),
        }
        if let (Some(payer), Some(reported)) = (&mut state.payer, state.reported) {
            let cost = Amount { bytes: payer.amount.bytes, ..reported };
            self.recharge(payer, cost);
            payer.amount = cost;
        }
        if let (None, Some(Amount { tokens, money, .. })) = (&state.payer, state.reported) {
            // Charging the fetch instead would count the job twice if its start is forgotten or arrives later.
            let unknown = mark!("purse.job_unknown", transmission = transmission, tokens = tokens, money = money);
            ctx.mark(unknown.with_meaning(Meaning::Notice));
        }
        self.change(Entry::Job(key, state));
    }

    fn recharge(&mut self, charged: &Reserve, cost: Amount) {
        if let Some(booking) = self.bookings.get(&charged.transmission) {
            return self.change(Entry::Spending(self.spending.rebook(booking, charged.amount, cost)));
        }
        for account in &charged.accounts {
            // The policy may have changed the limit since the reservation.
            let latest = self.spending.balances.get(&account.name).map_or(account, |(latest, _)| latest).clone();
            self.change(Entry::Balance(latest, self.spending.balance(account) - charged.amount + cost));
        }
    }

    fn change(&mut self, entry: Entry) {
        self.unwritten.push(entry.clone());
        self.due += 1;
        self.apply(entry);
    }

    fn apply(&mut self, entry: Entry) {
        match entry {
            Entry::Balance(account, spent) => _ = self.spending.balances.insert(account.name.clone(), (account, spent)),
            Entry::Booking(transmission, booking) => _ = self.bookings.insert(transmission, booking),
            Entry::Spending(change) => self.spending.apply(change),
            Entry::Tally(tally) => self.tally = Some(tally),
            Entry::Job(key, state) => {
                let JobState { number, reported, .. } = state;
                if let Some(before) = self.jobs.insert(key, state) {
                    self.running_jobs.remove(&before.number);
                    self.reported_jobs.remove(&before.number);
                }
                let order = if reported.is_some() { &mut self.reported_jobs } else { &mut self.running_jobs };
                order.insert(number, key);
                if order.len() > self.config.remembered
                    && let Some((_, oldest)) = order.pop_first()
                {
                    self.jobs.remove(&oldest);
                }
            }
            Entry::Forgotten(transmission) => {
                let last = self.forgotten.entry(transmission >> 32).or_default();
                *last = transmission.max(*last);
            }
            Entry::State(transmission, state) => {
                let has_ended = |state: &State| !matches!(state, State::Reserved(_));
                if has_ended(&state) && !self.states.get(&transmission).is_some_and(has_ended) {
                    self.ended.push_back(transmission);
                }
                self.queue.set_open(transmission, !has_ended(&state));
                self.states.insert(transmission, state);
                if self.ended.len() > self.config.remembered
                    && let Some(oldest) = self.ended.pop_front()
                {
                    assert!(self.states.remove(&oldest).as_ref().is_some_and(has_ended), "no reservation is forgotten");
                    self.apply(Entry::Forgotten(oldest));
                }
            }
        }
    }

    fn write(&mut self, ctx: &mut Ctx<'_, Self>) -> Result<(), Failure> {
        if !self.unwritten.is_empty() {
            self.log.append_all(&self.unwritten, &mut ctx.disk())?;
            self.unwritten.clear();
        }
        assert!(self.log.next() == self.due, "every change is durable before anybody is answered");
        for held in self.held.drain(..) {
            match held {
                Held::Grant(Asker::Reserve(call), grant) => call.reply(grant, ctx),
                Held::Grant(Asker::ReserveInTurn(call), grant) => call.reply(grant, ctx),
                Held::Grant(Asker::Claim(call), grant) => call.reply(grant, ctx),
                Held::Settle(call) => call.reply((), ctx),
                Held::SettleJobs(call) => call.reply((), ctx),
                Held::Cancel(call, is_barred) => call.reply(is_barred, ctx),
            }
        }
        Ok(())
    }

    /// Compacts the log once most of it is outdated.
    fn compact(&mut self, ctx: &mut Ctx<'_, Self>) -> Result<(), Failure> {
        assert!(self.unwritten.is_empty(), "the copy holds only what is durable");
        let values = self.states.len().max(self.config.remembered)
            + self.spending.values()
            + self.forgotten.len()
            + self.jobs.len();
        let start = self.log.next();
        if start - self.log.start() < 16 * values as u64 {
            return Ok(());
        }
        let payers: BTreeSet<u64> =
            self.jobs.values().filter_map(|job| Some(job.payer.as_ref()?.transmission)).collect();
        self.bookings.retain(|id, _| payers.contains(id) || matches!(self.states.get(id), Some(State::Reserved(_))));
        let balances = self.spending.balances.values().map(|(account, spent)| Entry::Balance(account.clone(), *spent));
        let states = self.states.iter().map(|(transmission, state)| Entry::State(*transmission, state.clone()));
        let jobs = self.jobs.iter().map(|(key, state)| Entry::Job(*key, state.clone()));
        let mut all: Vec<Entry> = balances.chain(states).chain(jobs).collect();
        all.extend(self.forgotten.values().copied().map(Entry::Forgotten));
        all.extend(self.spending.copy().map(Entry::Spending));
        all.extend(self.bookings.iter().map(|(transmission, booking)| Entry::Booking(*transmission, booking.clone())));
        all.extend(self.tally.map(Entry::Tally));
        for entries in all.chunks(batch_max(ctx)) {
            self.log.append_all(entries, &mut ctx.disk())?;
            self.due += entries.len() as u64;
        }
        ctx.mark(mark!("purse.compacted", entries = all.len()));
        self.log.cut_before(start, &mut ctx.disk())
    }
}
