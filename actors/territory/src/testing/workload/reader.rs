//! Reads supernodes through any proxy, and never wants to see an older state than before.

use crate::graph::{hub, subgraph_of};
use crate::hubs::message::Terminals;
use component::{Ctx, Reply, Service, To};
use contract::calls::Retry;
use contract::history::{Done, Op, Outcome};
use contract::{Duration, Halt, Value, mark};
use std::collections::BTreeMap;
use std::sync::Arc;

component::config! {
    /// Configuration of a reader.
    pub struct Config {
        index: u32 = nth(),
        proxies: Vec<To<Terminals>> = at("proxy", "proxy"),
        retry: Retry = part(),
        requests: u64 = share(),
        rate: Duration = rate(10, 1..=10_000, "vertices a second that each reader wants to see"),
        vertices: u64 = count(50, 2..=1_000_000, "vertices between which there may be edges"),
        subgraphs: u32 = count(4, 1..=10_000, "subgraphs, as the role `manager` has"),
    }
}

/// A reader.
#[derive(Clone, Debug)]
pub struct Reader {
    config: Arc<Config>,
    done: u64,
    /// The proxy that it asks, until that one does not answer.
    proxy: usize,
    /// The versions of subgraphs that it has seen.
    versions: BTreeMap<u32, u64>,
}

impl Service for Reader {
    type Config = Config;
    type Heard = Reply<Terminals>;
    /// Time for the next request.
    type Timer = ();

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        ctx.set_timer_about((), config.rate);
        Ok(Reader { config: Arc::clone(config), done: 0, proxy: config.index as usize, versions: BTreeMap::new() })
    }

    fn hear(&mut self, Reply { question, answer, .. }: Reply<Terminals>, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let outcome = match answer {
            Some(page) => {
                assert!(page.version >= question.known, "a reader never goes back");
                self.versions.insert(question.subgraph, page.version);
                Outcome::Ok
            }
            None => {
                self.proxy += 1;
                Outcome::Failed
            }
        };
        ctx.complete(Done { id: self.id(), outcome, output: Value::from("seen") });
        self.done += 1;
        ctx.set_timer_about((), self.config.rate);
        Ok(())
    }

    fn wake(&mut self, (): (), ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let Config { index, ref proxies, retry, requests, vertices, subgraphs, .. } = *self.config;
        if self.done == requests {
            ctx.mark(mark!("workload.done", client = 2_000 + index));
            return Ok(());
        }
        let hub = hub(ctx.random(), vertices as u32);
        let subgraph = subgraph_of(hub, subgraphs);
        let known = self.versions.get(&subgraph).copied().unwrap_or(0);
        ctx.invoke(Op { id: self.id(), action: "see", input: Value::from(u64::from(hub)) });
        // Now and then it tries another one, which must not know less.
        self.proxy += usize::from(ctx.random_below(10) == 0);
        let proxy = proxies[self.proxy % proxies.len()];
        ctx.request(proxy, Terminals { subgraph, hub, known, first: 0 }, retry);
        Ok(())
    }
}

impl Reader {
    fn id(&self) -> u64 {
        (u64::from(self.config.index + 1) << 48) | (self.done + 1)
    }
}
