//! Accounts that transfer money to each other, each transfer once, whatever happens to machines, disks and links.
//!
//! - **M1** An account never loses a booking.
//! - **M2** A transfer is booked once at each end.
//! - **M3** Money neither appears nor vanishes.

mod testing;

pub use testing::{Money, Teller, TellerConfig};

use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use stormproof::actor::{Call, Ctx, Duration, Halt, Reply, Request, Retry, Service, To};
use stormproof::actor::{config, defects, facts, hears, request, roles};
use stormproof::oracle::{Oracle, oracle};
use stormproof::storage::Log;
use stormproof::testing::Registry;
use stormproof::workload::Driver;

/// A teller asks an account to transfer money to another one. The reply says whether it did.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Transfer {
    /// The index of the receiving account.
    pub to: usize,
    /// The amount of money.
    pub amount: u64,
}
request!(Transfer => bool = "bank.transfer/1");

/// An account sends money to another one.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Credit {
    /// The amount of money.
    pub amount: u64,
}
request!(Credit => () = "bank.credit/1");

hears! {
    /// Messages that an account handles.
    pub enum Heard {
        /// A teller asks for a transfer.
        Transfer(Request<Transfer>),
        /// Another account sends money.
        Credit(Request<Credit>),
        /// Another account has booked our credit.
        Credited(Reply<Credit>),
    }
}

facts! {
    /// Facts that an account emits for the oracle.
    pub enum Fact {
        /// A debit or a credit was booked.
        Booked { id: u64, balance: u64 } = "bank.booked",
        /// The account has started, and recovered this state from its log.
        Opened { balance: u64, ids: Vec<u64> } = "bank.opened",
    }
}

defects! {
    X01 BookedTwice = "a retried credit is booked again",
}

config! {
    /// Configuration of an account.
    pub struct Config {
        opening: u64 = count(10_000, 0..=1_000_000, "the opening balance"),
        accounts: Vec<To<Credit>> = at("account", "main"),
        planted: Planted = planted(),
    }
}

/// An entry in an account's log.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
enum Entry {
    /// Money was sent to another account.
    Debit { id: u64, to: usize, amount: u64 },
    /// The other account has booked the credit for this debit.
    Settled { id: u64 },
    /// Money was received.
    Credit { id: u64, amount: u64 },
    /// A transfer was refused.
    Refused { id: u64 },
}

/// An account with a log.
#[derive(Clone, Debug)]
pub struct Account {
    config: Arc<Config>,
    log: Log<Entry>,
    balance: u64,
    /// The ids of all booked transfers, to recognise retries.
    booked: BTreeSet<u64>,
    /// The ids of all refused transfers, so that a late duplicate is refused too.
    refused: BTreeSet<u64>,
    /// Debits that the receiving account has not confirmed, by the id of the transfer.
    pending: BTreeMap<u64, PendingDebit>,
}

#[derive(Clone, Debug)]
struct PendingDebit {
    to: usize,
    amount: u64,
    /// The teller that waits for the reply. After a restart it is unknown until the teller retries.
    teller: Option<Call<Transfer>>,
}

/// A credit has no deadline: the money has left this account, so it must arrive.
const RETRY: Retry = Retry { first: Duration::from_millis(200), longest: Duration::from_secs(1), deadline: None };

impl Service for Account {
    type Config = Config;
    type Heard = Heard;
    type Timer = ();

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let mut entries = Vec::new();
        let mut account = Account {
            config: Arc::clone(config),
            log: Log::open("bank.log", ctx, |entry| entries.push(entry))?,
            balance: config.opening,
            booked: BTreeSet::new(),
            refused: BTreeSet::new(),
            pending: BTreeMap::new(),
        };
        for entry in entries {
            account.apply(entry);
        }
        // A crash ends all retries. The credits keep their ids, so a receiver that has booked one recognises it.
        for (&id, debit) in &account.pending {
            ctx.request_with_id(id, config.accounts[debit.to], Credit { amount: debit.amount }, RETRY);
        }
        ctx.emit(Fact::Opened { balance: account.balance, ids: account.booked.iter().copied().collect() });
        Ok(account)
    }

    fn hear(&mut self, message: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match message {
            Heard::Transfer(request) => self.transfer(request.call, request.body(), ctx),
            Heard::Credit(request) => self.credit(request.call, request.body(), ctx),
            Heard::Credited(reply) => self.settle(reply.id, ctx),
        }
    }
}

impl Account {
    /// Step 1, at the sender: books the debit, and sends the credit.
    fn transfer(&mut self, call: Call<Transfer>, transfer: &Transfer, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let &Transfer { to, amount } = transfer;
        let is_other_account = self.config.accounts.get(to).is_some_and(|account| account.process() != ctx.me());
        // Retries are recognised before the balance is checked, because the first attempt has already lowered it.
        if let Some(debit) = self.pending.get_mut(&call.id) {
            debit.teller = Some(call);
        } else if self.booked.contains(&call.id) {
            call.reply(true, ctx);
        } else if self.refused.contains(&call.id) || !is_other_account {
            call.reply(false, ctx);
        } else if self.balance < amount {
            // The refusal is durable before the teller hears of it, because the balance may rise before a duplicate arrives.
            self.write(Entry::Refused { id: call.id }, ctx)?;
            call.reply(false, ctx);
        } else {
            // The debit is durable before the credit leaves. Otherwise a crash between them would create money.
            self.write(Entry::Debit { id: call.id, to, amount }, ctx)?;
            ctx.emit(Fact::Booked { id: call.id, balance: self.balance });
            self.pending.insert(call.id, PendingDebit { to, amount, teller: Some(call) });
            ctx.request_with_id(call.id, self.config.accounts[to], Credit { amount }, RETRY);
        }
        Ok(())
    }

    /// Step 2, at the receiver: books the credit, unless it is a retry.
    fn credit(&mut self, call: Call<Credit>, credit: &Credit, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        if !self.booked.contains(&call.id) || self.config.planted.has(Defect::BookedTwice) {
            self.write(Entry::Credit { id: call.id, amount: credit.amount }, ctx)?;
            ctx.emit(Fact::Booked { id: call.id, balance: self.balance });
        }
        // A retry gets a reply too, because the first one may have been lost.
        call.reply((), ctx);
        Ok(())
    }

    /// Step 3, at the sender: records that the credit has arrived, and tells the teller.
    fn settle(&mut self, id: u64, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let teller = self.pending.get(&id).and_then(|debit| debit.teller);
        self.write(Entry::Settled { id }, ctx)?;
        if let Some(teller) = teller {
            teller.reply(true, ctx);
        }
        Ok(())
    }

    /// Makes the entry durable, then applies it. A disk error halts the account, which then recovers from its log.
    fn write(&mut self, entry: Entry, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        self.log.append(&entry, ctx)?;
        self.apply(entry);
        Ok(())
    }

    /// Updates the state. Recovery calls this too, so it must not send or emit anything.
    fn apply(&mut self, entry: Entry) {
        match entry {
            Entry::Debit { id, to, amount } => {
                self.balance -= amount;
                self.booked.insert(id);
                self.pending.insert(id, PendingDebit { to, amount, teller: None });
            }
            Entry::Settled { id } => {
                self.pending.remove(&id);
            }
            Entry::Credit { id, amount } => {
                self.balance += amount;
                self.booked.insert(id);
            }
            Entry::Refused { id } => {
                self.refused.insert(id);
            }
        }
    }
}

roles! {
    system "account": "an account that sends and receives money" { "main" => Account }
    client "teller": "requests transfers between random accounts" { "main" => Driver<Teller> }
}

/// Everything that scenario files can name.
pub fn registry() -> Registry {
    let registry = Registry::of(roles(), [oracle::<Money>()]);
    registry.with_defect(Defect::BookedTwice, Money::NAME, "scenarios/booked_twice.toml")
}
