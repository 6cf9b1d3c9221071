//! Accounts that transfer money to each other, each transfer once, whatever happens to machines, disks and links.
//!
//! - **M1** An account never loses a booking.
//! - **M2** A transfer is booked once at each end.
//! - **M3** Money neither appears nor vanishes.

mod testing;

pub use testing::{Money, Teller, TellerConfig};

use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use stormproof::prelude::*;

/// A teller asks an account to transfer money to another one.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Transfer {
    /// The index of the receiving account.
    pub to: usize,
    /// How much.
    pub amount: u64,
}
question!(Transfer => bool = "bank.transfer/1");

/// An account sends money to another one.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Credit {
    /// How much.
    pub amount: u64,
}
question!(Credit => () = "bank.credit/1");

hears! {
    /// Messages that an account handles.
    pub enum Heard {
        /// A teller asks for a transfer.
        Transfer(Ask<Transfer>),
        /// Another account sends money.
        Credit(Ask<Credit>),
        /// Another account has booked our credit.
        Credited(Answer<Credit>),
    }
}

facts! {
    /// Facts that an account reports.
    pub enum Fact {
        /// A debit or a credit was booked.
        Booked { id: u64, balance: u64 } = "bank.booked",
        /// The state that a start found in the log.
        Opened { balance: u64, ids: Vec<u64> } = "bank.opened",
    }
}

defects! {
    X01 BookedTwice = "a credit that comes again is booked again",
}

config! {
    /// Configuration of an account.
    pub struct Config {
        opening: u64 = count(10_000, 0..=1_000_000, "money at the start"),
        accounts: Vec<To<Credit>> = at("account", "main"),
        planted: Planted = planted(),
    }
}

/// An entry in an account's log.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
enum Entry {
    /// Money was sent to another account.
    Debit { id: u64, to: usize, amount: u64 },
    /// The other account has booked it.
    Settled { id: u64 },
    /// Money was received.
    Credit { id: u64, amount: u64 },
}

/// An account with a log.
#[derive(Clone, Debug)]
pub struct Account {
    config: Arc<Config>,
    log: Log<Entry>,
    balance: u64,
    booked: BTreeSet<u64>,
    /// Unconfirmed debits, each with the teller that waits for it, if it has asked since the last start.
    under_way: BTreeMap<u64, (usize, u64, Option<Call<Transfer>>)>,
}

const RETRY: Retry = Retry { first: Duration::from_millis(200), longest: Duration::from_secs(1), deadline: None };

impl Service for Account {
    type Config = Config;
    type Heard = Heard;
    type Timer = ();

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let mut entries = Vec::new();
        let log = Log::open("bank.log", ctx, |entry| entries.push(entry))?;
        let (booked, under_way) = (BTreeSet::new(), BTreeMap::new());
        let mut account = Account { config: Arc::clone(config), log, balance: config.opening, booked, under_way };
        entries.into_iter().for_each(|entry| account.apply(entry));
        for (&id, &(to, amount, _)) in &account.under_way {
            ctx.ask_as(id, config.accounts[to], Credit { amount }, RETRY);
        }
        ctx.state(Fact::Opened { balance: account.balance, ids: account.booked.iter().copied().collect() });
        Ok(account)
    }

    fn hear(&mut self, heard: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match heard {
            Heard::Transfer(Ask { call, question }) => self.transfer(call, &question, ctx)?,
            Heard::Credit(Ask { call, question: Credit { amount } }) => {
                if !self.booked.contains(&call.id) || self.config.planted.has(Defect::BookedTwice) {
                    self.write(Entry::Credit { id: call.id, amount }, ctx)?;
                    ctx.state(Fact::Booked { id: call.id, balance: self.balance });
                }
                call.answer((), ctx);
            }
            Heard::Credited(Answer { id, .. }) => {
                let teller = self.under_way.get(&id).and_then(|(_, _, teller)| *teller);
                self.write(Entry::Settled { id }, ctx)?;
                teller.into_iter().for_each(|teller| teller.answer(true, ctx));
            }
        }
        Ok(())
    }
}

impl Account {
    fn transfer(&mut self, call: Call<Transfer>, question: &Transfer, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let &Transfer { to, amount } = question;
        if let Some((_, _, teller)) = self.under_way.get_mut(&call.id) {
            *teller = Some(call);
        } else if self.booked.contains(&call.id) {
            call.answer(true, ctx);
        } else if self.balance < amount || self.config.accounts.get(to).is_none_or(|to| to.process() == ctx.me()) {
            call.answer(false, ctx);
        } else {
            self.write(Entry::Debit { id: call.id, to, amount }, ctx)?;
            ctx.state(Fact::Booked { id: call.id, balance: self.balance });
            self.under_way.insert(call.id, (to, amount, Some(call)));
            ctx.ask_as(call.id, self.config.accounts[to], Credit { amount }, RETRY);
        }
        Ok(())
    }

    /// Makes the entry durable, then applies it.
    fn write(&mut self, entry: Entry, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        self.log.append(&entry, ctx)?;
        self.apply(entry);
        Ok(())
    }

    fn apply(&mut self, entry: Entry) {
        match entry {
            Entry::Debit { id, to, amount } => {
                self.balance -= amount;
                self.booked.insert(id);
                self.under_way.insert(id, (to, amount, None));
            }
            Entry::Settled { id } => drop(self.under_way.remove(&id)),
            Entry::Credit { id, amount } => {
                self.balance += amount;
                self.booked.insert(id);
            }
        }
    }
}

roles! {
    system "account": "an account that gives money to others and takes it from them" { "main" => Account }
    client "teller": "asks for transfers between accounts that it draws" { "main" => Driver<Teller> }
}

/// Everything that scenario files can name.
pub fn registry() -> Registry {
    Registry::of(roles(), [judge::<Money>()]).with_defect(
        Defect::BookedTwice,
        Money::NAME,
        "scenarios/booked_twice.toml",
    )
}
