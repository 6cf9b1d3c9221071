//! The examples of book/src/reference/actors.md.

mod example_1 {
mod bank {
use serde::{Deserialize, Serialize};
use stormproof::actor::*;
/// An account sends money to another one.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Credit {
    pub amount: u64,
}
request!(Credit => () = "bank.credit/1");

hears! {
    /// Messages that an account handles.
    pub enum Heard {
        /// Another account sends money.
        Credit(Request<Credit>),
        /// Another account has booked our credit.
        Credited(Reply<Credit>),
    }
}
}
fn main() {}
}

mod example_2 {
use stormproof::actor::*;
const RETRY: Retry = Retry { first: Duration::from_millis(200), longest: Duration::from_secs(1), deadline: None };
fn main() {}
}

mod example_3 {
use stormproof::actor::*;
#[derive(Clone, Debug, serde::Serialize, serde::Deserialize)]
pub struct Credit { pub amount: u64 }
request!(Credit => () = "bank.credit/1");
config! {
    /// Configuration of an account.
    pub struct Config {
        opening: u64 = count(10_000, 0..=1_000_000, "the opening balance"),
        audit_every: Duration = millis(500, 10..=60_000, "the time between two audits"),
        accounts: Vec<To<Credit>> = at("account", "main"),
        tellers: usize = nodes_of("teller"),
    }
}
fn main() {}
}

mod example_4 {
use stormproof::actor::*;
#[derive(Clone, Debug, serde::Serialize, serde::Deserialize)]
pub struct Ping;
request!(Ping => () = "echo.ping/1");
hears! { pub enum Heard { Ping(Request<Ping>) } }
#[derive(Clone, Debug)]
pub struct Echo;
impl Service for Echo {
type Config = ();
type Heard = Heard;
type Timer = ();
fn boot(_: &std::sync::Arc<()>, _: &mut Ctx<'_, Self>) -> Result<Self, Halt> { Ok(Echo) }
fn hear(&mut self, Heard::Ping(ask): Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> { ask.call.reply((), ctx); Ok(()) }
}
roles! { system "echo": "replies" { "main" => Echo } }
fn main() { assert!(roles()[0].knobs.is_empty()); }
}

mod example_5 {
use stormproof::actor::*;
const COMPACT_AFTER: usize = 10_000;

fn is_due<S: Service>(entries: usize, ctx: &mut Ctx<'_, S>) -> bool {
    entries >= limit!(ctx, COMPACT_AFTER, 2)
}
fn main() {}
}

mod example_6 {
use stormproof::actor::*;
facts! {
    /// Facts that an account emits.
    pub enum Fact {
        /// A debit or a credit was booked.
        Booked { id: u64, balance: u64 } = "bank.booked",
    }
}
fn main() {}
}

mod example_7 {
fn main() {
use stormproof::actor::*;
use stormproof::storage::Log;
#[derive(serde::Serialize, serde::Deserialize)]
enum Entry {
    Add(u64),
    /// On replay, it replaces the total so far.
    Snapshot(u64),
}

fn compact<S: Service>(log: &mut Log<Entry>, total: u64, ctx: &mut Ctx<'_, S>) -> Result<(), Halt> {
    let snapshot = log.append(&Entry::Snapshot(total), ctx)?;
    log.cut_before(snapshot, &mut ctx.disk())?;
    Ok(())
}
}
}

mod example_8 {
fn main() {
use stormproof::actor::memoized;
fn verify(key: &[u8], message: &[u8], signature: &[u8]) -> bool { signature == [key, message].concat() }

fn is_signed(key: &[u8], message: &[u8], signature: &[u8]) -> bool {
    memoized([key, message, signature], |[key, message, signature]| verify(key, message, signature))
}
assert!(is_signed(b"k", b"m", b"km"));
}
}

mod example_9 {
mod counter {
use stormproof::contract;
use contract::{Addr, inbox, message};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Add {
    pub id: u64,
    pub amount: u64,
    pub reply_to: Addr<Total>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Total {
    pub id: u64,
    pub total: u64,
}

message!(Add = "counter.add/1");
message!(Total = "counter.total/1");

inbox! { pub enum Inbox { Add(Add) } }
}
fn main() {}
}

mod example_10 {
mod counter {
use stormproof::actor::{Halt, ProcessId};
use stormproof::contract::{Actor, Addr, Context, inbox, message};
use stormproof::{oracle::mark, storage::Log};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Add { pub id: u64, pub amount: u64, pub reply_to: Addr<Total> }
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Total { pub id: u64, pub total: u64 }
message!(Add = "counter.add/1");
message!(Total = "counter.total/1");
inbox! { pub enum Inbox { Add(Add) } }
/// Adds numbers, each request once, and answers when the sum is durable.
#[derive(Clone, Debug)]
pub struct Counter {
    log: Log<(u64, u64)>,
    sum: Sum,
}

/// The total, and the answer to each request.
#[derive(Clone, Debug, Default)]
pub struct Sum {
    total: u64,
    answers: BTreeMap<u64, u64>,
}

impl Actor for Counter {
    type Config = ();
    type Inbox = Inbox;
    type Timer = ();

    fn boot(_: &(), ctx: &mut Context<'_, Self>) -> Result<Self, Halt> {
        let mut sum = Sum::default();
        let log = Log::open("counter.log", ctx, |(id, amount)| sum.add(id, amount))?;
        ctx.mark(mark!("counter.recovered", total = sum.total));
        Ok(Counter { log, sum })
    }

    fn on_message(&mut self, _: ProcessId, Inbox::Add(add): Inbox, ctx: &mut Context<'_, Self>) -> Result<(), Halt> {
        if !self.sum.answers.contains_key(&add.id) {
            self.log.append(&(add.id, add.amount), ctx)?;
            self.sum.add(add.id, add.amount);
            ctx.mark(mark!("counter.applied", id = add.id, total = self.sum.total));
        }
        // Only now: the reply is a promise.
        ctx.send(add.reply_to, Total { id: add.id, total: self.sum.answers[&add.id] });
        Ok(())
    }

    fn on_timer(&mut self, _: (), _: &mut Context<'_, Self>) -> Result<(), Halt> {
        Ok(())
    }
}

impl Sum {
    fn add(&mut self, id: u64, amount: u64) {
        // Wraps rather than panics: the amount is a client's.
        self.total = self.total.wrapping_add(amount);
        let earlier = self.answers.insert(id, self.total);
        assert!(earlier.is_none(), "a request is counted once");
    }
}
}
fn main() {}
}
