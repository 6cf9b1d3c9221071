//! Reports what a relay says about accounts, for the oracle `accounts`.

use crate::message::{Repos, Subscribe};
use crate::stream::parts::Joiner;
use crate::testing::oracles::accounts::{Fact, Notice};
use crate::wire::Frame;
use component::{Ctx, Reply, Service, To, once};
use contract::{Duration, Halt};
use std::sync::Arc;

const TIMEOUT: Duration = Duration::from_secs(5);

component::config! {
    pub(crate) struct Config {
        stream: To<Subscribe> = at("relay", "relay"),
        repos: To<Repos> = at("relay", "relay"),
    }
}

component::hears! {
    pub(crate) enum Heard { Batch(Reply<Subscribe>), Repos(Reply<Repos>) }
}

#[derive(Clone, Debug)]
pub(crate) struct Watcher {
    config: Arc<Config>,
    cursor: u64,
    joiner: Joiner,
}

impl Service for Watcher {
    type Config = Config;
    type Heard = Heard;
    type Timer = ();

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        ctx.mark(contract::mark!("watcher.started"));
        let watcher = Watcher { config: Arc::clone(config), cursor: 0, joiner: Joiner::default() };
        watcher.subscribe(ctx);
        Ok(watcher)
    }

    fn hear(&mut self, heard: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match heard {
            Heard::Batch(Reply { answer, .. }) => {
                if let Some(batch) = answer.map(|batch| self.joiner.join(batch)) {
                    self.cursor = batch.cursor;
                    let frames = batch.messages.iter().filter_map(|message| Frame::decode(message).ok());
                    for Notice { seq, did, what } in frames.filter_map(|frame| Notice::of(&frame)) {
                        ctx.request(self.config.repos, Repos { from: did.clone(), count: 1 }, once(TIMEOUT));
                        ctx.emit(Fact::Heard { seq, did, what });
                    }
                }
                self.subscribe(ctx);
            }
            Heard::Repos(Reply { answer, .. }) => {
                for repo in answer.into_iter().flatten() {
                    ctx.emit(Fact::Listed { did: repo.did, server: repo.server });
                }
            }
        }
        Ok(())
    }
}

impl Watcher {
    fn subscribe(&self, ctx: &mut Ctx<'_, Self>) {
        let connection = ctx.random();
        let cursor = Some(self.joiner.cursor(self.cursor));
        ctx.request(self.config.stream, Subscribe { server: String::new(), connection, cursor }, once(TIMEOUT));
    }
}
