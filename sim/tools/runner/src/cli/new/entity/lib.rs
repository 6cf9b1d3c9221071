//! Wallets that never lose or make money, whatever happens to machines, disks and links.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use stormproof::actor::{Ctx, Duration, To, config, defects, facts, roles};
use stormproof::entity::{Entities, This, entity};
use stormproof::oracle::{Observed, Oracle, Violation, oracle};
use stormproof::testing::Registry;
use stormproof::workload::{Client, Driver};

/// There is one for each name. It starts with nothing, and may go into debt.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Wallet {
    balance: i64,
}

/// What the journal stores. To store something else, add a variant at the end: old journals then still open.
#[derive(Debug, Serialize, Deserialize)]
enum Event {
    Paid(u32),
    Received(u32),
}

#[entity("wallet", key = String, config = Config)]
impl Wallet {
    /// The only code that changes the fields. A restart runs it again.
    fn apply(&mut self, event: Event) {
        match event {
            Event::Paid(amount) => self.balance -= i64::from(amount),
            Event::Received(amount) => self.balance += i64::from(amount),
        }
    }

    /// Sends money to another wallet, unless the debt would be too high.
    pub fn pay(this: &mut This<Self>, to: String, amount: u32) -> bool {
        if this.balance - i64::from(amount) < -(this.config().credit as i64) {
            return false;
        }
        // The event and the call are stored together, or not at all.
        this.persist(Event::Paid(amount));
        this.call(Receive { key: to, amount });
        if this.config().planted.has(Defect::TakesBack) {
            this.remind(Duration::from_secs(1), TakeBack { amount });
        }
        true
    }

    /// Takes money from another wallet.
    pub fn receive(this: &mut This<Self>, amount: u32) {
        this.persist(Event::Received(amount));
    }

    /// A query, which stores nothing.
    pub fn balance(&self) -> i64 {
        self.balance
    }

    #[reply]
    fn arrived(this: &mut This<Self>, _: Receive, (): ()) {
        this.cancel::<TakeBack>();
    }

    #[reminder]
    fn take_back(this: &mut This<Self>, amount: u32) {
        this.persist(Event::Received(amount));
    }

    /// Tells the oracle about each durable change, and about each restart.
    fn report(&self, wallet: &str) -> Fact {
        Fact::Balance { wallet: wallet.to_owned(), balance: self.balance }
    }
}

defects! {
    D01 TakesBack = "a wallet takes a slow payment back, which then arrives all the same"
}

config! {
    /// Configuration of all wallets. Scenario files can set it.
    pub struct Config {
        credit: u64 = count(200, 0..=1_000_000, "the highest debt"),
        planted: Planted = planted(),
    }
}

facts! {
    /// What the wallets tell oracles.
    pub enum Fact {
        /// A wallet has stored this balance.
        Balance { wallet: String, balance: i64 } = "wallet.balance",
    }
}

/// Checks that the balances add up to zero, apart from the money that is under way.
#[derive(Clone, Debug, Default)]
pub struct Money {
    balances: BTreeMap<String, i64>,
}

impl Oracle for Money {
    type Fact = Fact;
    const NAME: &'static str = "money";
    const ABOUT: &'static str = "money is neither made nor lost";
    const INVARIANTS: &'static [&'static str] = &["M1", "M2", Violation::MARKS];

    fn see(&mut self, Fact::Balance { wallet, balance }: Fact, _: &Observed) -> Result<(), Violation> {
        self.balances.insert(wallet, balance);
        match self.balances.values().sum::<i64>() {
            sum @ 1.. => Err(Self::broken("M1", "money was made", format!("the sum is {sum}"))),
            _ => Ok(()),
        }
    }

    fn at_rest(&mut self) -> Result<(), Violation> {
        match self.balances.values().sum::<i64>() {
            0 => Ok(()),
            sum => Err(Self::broken("M2", "money was lost", format!("the sum is {sum}"))),
        }
    }
}

config! {
    /// A client that asks for random payments.
    pub struct Payer {
        wallets: To<Pay> = at("bank", "wallet"),
    }
}

impl Client for Payer {
    type Config = Payer;
    type Question = Pay;

    fn new(config: &Payer) -> Self {
        config.clone()
    }

    fn next(&mut self, ctx: &mut Ctx<'_, Driver<Self>>) -> (To<Pay>, Pay) {
        let [key, to] = [(); 2].map(|()| ["ann", "bob", "eve", "max"][ctx.random_below(4) as usize].to_owned());
        (self.wallets, Pay { key, to, amount: 1 + ctx.random_below(50) as u32 })
    }
}

roles! {
    system "bank": "keeps the wallets" { "wallet" => Entities<Wallet> }
    client "payer": "asks for random payments" { "main" => Driver<Payer> }
}

/// Everything that scenario files can name.
pub fn registry() -> Registry {
    let registry = Registry::of(roles(), [oracle::<Money>()]);
    registry.with_defect(Defect::TakesBack, Money::NAME, "scenarios/impatient.toml")
}
