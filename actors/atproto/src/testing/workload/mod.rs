//! People who write, change their accounts, and move.

pub(crate) mod comparison;
pub(crate) mod consumer;

pub mod mishaps;
pub(crate) mod recrawl;
pub(crate) mod watcher;

use crate::message::{Change, Write};
use component::client::Driver;
use component::{Client, Ctx, To};
use contract::history::Outcome;

component::config! {
    /// Configuration of an author.
    pub struct Config {
        servers: Vec<To<Write>> = at("pds", "server"),
        texts: u64 = count(5, 1..=1_000_000, "texts from which authors choose, so that some records are equal"),
        records: u64 = count(20, 1..=1_000_000, "record keys from which authors choose"),
        batch: u64 = count(3, 1..=200, "most records of a commit"),
        lives: u64 = count(20, 0..=100, "percentage of changes that concern the account and not its records"),
    }
}

/// An author.
#[derive(Clone, Debug)]
pub struct Author {
    config: Config,
    handles: u64,
}

impl Client for Author {
    type Config = Config;
    type Question = Write;

    fn new(config: &Config) -> Self {
        Author { config: config.clone(), handles: 0 }
    }

    fn next(&mut self, ctx: &mut Ctx<'_, Driver<Self>>) -> (To<Write>, Write) {
        let servers = self.config.servers.len() as u64;
        let to = self.config.servers[ctx.random_below(servers) as usize];
        let account = ctx.random_below(u64::from(u32::MAX)) as u32;
        let change = if ctx.random_below(100) < self.config.lives {
            self.account_change(servers, ctx)
        } else {
            let count = 1 + ctx.random_below(self.config.batch);
            Change::Records((0..count).map(|_| self.record(ctx)).collect())
        };
        (to, Write { account, change })
    }

    /// Changes of accounts succeed without the tree, so they must not hide that no record can be written.
    fn action_of(write: &Write) -> &'static str {
        if matches!(write.change, Change::Records(_)) { "write_records" } else { "change_account" }
    }

    /// "No change" may answer the retry of a request that took effect.
    fn outcome_of(has_changed: &bool) -> Outcome {
        if *has_changed { Outcome::Ok } else { Outcome::Unknown }
    }
}

impl Author {
    fn record(&self, ctx: &mut Ctx<'_, Driver<Self>>) -> (String, Option<String>) {
        let collection = ["app.bsky.feed.post", "app.bsky.feed.like"][ctx.random_below(2) as usize];
        let path = format!("{collection}/{}", ctx.random_below(self.config.records));
        let text = format!("text {}", ctx.random_below(self.config.texts));
        (path, (ctx.random_below(4) > 0).then_some(text))
    }

    fn account_change(&mut self, servers: u64, ctx: &mut Ctx<'_, Driver<Self>>) -> Change {
        match ctx.random_below(20) {
            0..5 => Change::Key,
            5..9 => {
                self.handles += 1;
                Change::Handle(format!("name-{}.test", self.handles))
            }
            9..12 => Change::Active(false),
            12..16 => Change::Active(true),
            16..19 => Change::Move(ctx.random_below(servers) as u32),
            _ => Change::Delete,
        }
    }
}
