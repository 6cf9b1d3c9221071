//! The purse: the budgets of all boundaries.
//!
//! An amount is reserved before it is spent, so a budget holds even if two boundaries spend at once or one crashes. A
//! reservation that is never settled stays spent. The purse also decides, once, whether a transmission may leave.
//!
//! Every entry of the log replaces one value. So the log is compacted by appending all values again and cutting off
//! what came before, and a crash in between does no harm. Answers wait until all changes before them are durable.

use super::cost::{Account, Amount};
use super::message::{Balances, Cancel, Grant, Refusal, Reserve, Settle};
use super::{AGAIN, BATCH};
use component::{Ask, Call, Ctx, Service};
use contract::{Duration, Halt, mark};
use journal::{Failure, Log};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

component::config! {
    /// Configuration of a purse.
    pub struct Config {
        remembered: usize = count(10_000, 1..=1_000_000, "ended transmissions that are kept; requests that are older are not granted"),
    }
}

component::hears! {
    /// Messages that a purse receives.
    pub enum Heard {
        /// Before something is spent.
        Reserve(Ask<Reserve>),
        /// After that.
        Settle(Ask<Settle>),
        /// Instead of that.
        Cancel(Ask<Cancel>),
        /// From reports.
        Balances(Ask<Balances>),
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
    /// What is spent or reserved in an account.
    Balance(Account, Amount),
    /// The transmissions of a session up to this one are forgotten, unless they have a state.
    Forgotten(u64),
}

/// An answer that waits for the disk.
#[derive(Clone, Debug)]
enum Held {
    Reserve(Call<Reserve>, Grant),
    Settle(Call<Settle>),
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
    balances: BTreeMap<String, (Account, Amount)>,
    unwritten: Vec<Entry>,
    held: Vec<Held>,
}

impl Service for Purse {
    type Config = Config;
    type Heard = Heard;
    /// Time to write.
    type Timer = ();

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let mut entries = Vec::new();
        let log = Log::open("purse.log", ctx, |entry| entries.push(entry))?;
        let (states, ended, forgotten, balances, unwritten, held) = Default::default();
        let mut purse = Purse { config: Arc::clone(config), log, states, ended, forgotten, balances, unwritten, held };
        entries.into_iter().for_each(|entry| purse.apply(entry));
        Ok(purse)
    }

    fn hear(&mut self, heard: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        if self.unwritten.len().max(self.held.len()) >= BATCH {
            self.wake((), ctx)?;
            // The disk refuses. The question will be repeated.
            if !self.held.is_empty() {
                return Ok(());
            }
        }
        let held = match heard {
            Heard::Reserve(Ask { call, question }) => Held::Reserve(call, self.reserve(question)),
            Heard::Cancel(Ask { call, question }) => Held::Cancel(call, self.cancel(question)),
            Heard::Settle(Ask { call, question: Settle(costs) }) => {
                costs.into_iter().for_each(|(transmission, cost)| self.settle(transmission, cost, State::Spent));
                Held::Settle(call)
            }
            Heard::Balances(Ask { call, .. }) => {
                // Periods sort by date, so the latest one of each budget remains.
                let by_budget = self.balances.iter().map(|(name, balance)| (name.split(' ').next(), balance));
                call.answer(by_budget.collect::<BTreeMap<_, _>>().into_values().cloned().collect(), ctx);
                return Ok(());
            }
        };
        self.held.push(held);
        if !ctx.timer_is_set(()) {
            ctx.set_timer((), Duration::ZERO);
        }
        Ok(())
    }

    fn wake(&mut self, (): (), ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match self.write(ctx).and_then(|()| self.compact(ctx)) {
            Err(Failure::Refused(error)) => {
                ctx.mark(mark!("purse.write_failed", error = error.to_string()));
                ctx.set_timer((), AGAIN);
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

    fn spent(&self, account: &Account) -> Amount {
        self.balances.get(&account.name).map_or_else(Amount::default, |(_, spent)| *spent)
    }

    fn reserve(&mut self, reserve: Reserve) -> Grant {
        match self.state(reserve.transmission) {
            Some(State::Reserved(known)) if *known == reserve => {}
            Some(State::Reserved(_) | State::Spent) => return Grant::Taken,
            Some(State::Barred) => return Grant::Refused(Refusal::Unrecorded),
            None => {
                let is_short = |account: &&Account| !(self.spent(account) + reserve.amount).fits(account.limit);
                if let Some(account) = reserve.accounts.iter().find(is_short) {
                    return Grant::Refused(Refusal::Budget(account.name.clone()));
                }
                for account in &reserve.accounts {
                    self.change(Entry::Balance(account.clone(), self.spent(account) + reserve.amount));
                }
                self.change(Entry::State(reserve.transmission, State::Reserved(reserve.clone())));
            }
        }
        let left = reserve.accounts.into_iter().map(|account| account.limit - self.spent(&account));
        Grant::Given(left.fold(Amount::MAX, Amount::least))
    }

    fn cancel(&mut self, Cancel { transmission, holder }: Cancel) -> bool {
        match self.state(transmission) {
            // The question of an earlier incarnation may arrive after a later one has released the payload.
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
        for account in reserved.accounts {
            let spent = self.spent(&account) - reserved.amount + cost;
            self.change(Entry::Balance(account, spent));
        }
        self.change(Entry::State(transmission, end));
    }

    fn change(&mut self, entry: Entry) {
        self.unwritten.push(entry.clone());
        self.apply(entry);
    }

    fn apply(&mut self, entry: Entry) {
        match entry {
            Entry::Balance(account, spent) => _ = self.balances.insert(account.name.clone(), (account, spent)),
            Entry::Forgotten(transmission) => {
                let last = self.forgotten.entry(transmission >> 32).or_default();
                *last = transmission.max(*last);
            }
            Entry::State(transmission, state) => {
                let has_ended = |state: &State| !matches!(state, State::Reserved(_));
                if has_ended(&state) && !self.states.get(&transmission).is_some_and(has_ended) {
                    self.ended.push_back(transmission);
                }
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
        for held in self.held.drain(..) {
            match held {
                Held::Reserve(call, grant) => call.answer(grant, ctx),
                Held::Settle(call) => call.answer((), ctx),
                Held::Cancel(call, is_barred) => call.answer(is_barred, ctx),
            }
        }
        Ok(())
    }

    /// Compacts the log once most of it is outdated.
    fn compact(&mut self, ctx: &mut Ctx<'_, Self>) -> Result<(), Failure> {
        assert!(self.unwritten.is_empty(), "the copy holds only what is durable");
        let values = self.states.len().max(self.config.remembered) + self.balances.len() + self.forgotten.len();
        let start = self.log.next();
        if start - self.log.start() < 16 * values as u64 {
            return Ok(());
        }
        let balances = self.balances.values().map(|(account, spent)| Entry::Balance(account.clone(), *spent));
        let states = self.states.iter().map(|(transmission, state)| Entry::State(*transmission, state.clone()));
        let all: Vec<Entry> =
            balances.chain(states).chain(self.forgotten.values().copied().map(Entry::Forgotten)).collect();
        for entries in all.chunks(BATCH) {
            self.log.append_all(entries, &mut ctx.disk())?;
        }
        ctx.mark(mark!("purse.compacted", entries = all.len()));
        self.log.cut_before(start, &mut ctx.disk())
    }
}
