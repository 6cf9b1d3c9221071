//! A command of the simulated operator: `territory status` until every territory is up, then `territory query` for all edges.

use crate::fact::Fact;
use crate::manager::view::{self, View};
use crate::message::{Inspect, Page, Read, Status};
use component::{Ctx, Reply, Service, To};
use consensus::rcs::client::{self, Client, Outcome};
use consensus::rcs::message;
use contract::{Duration, Halt, mark};
use dss::records::Listing;
use std::sync::Arc;

const RETRY_AFTER: Duration = Duration::from_millis(500);

component::config! {
    /// Where the command finds the graph.
    pub struct Config {
        hosts: Vec<To<Inspect>> = at("territory", "host"),
        readers: Vec<To<Read>> = at("territory", "host"),
        service: Arc<client::Config> = part(),
    }
}

component::hears! {
    /// Messages that the command receives.
    pub enum Heard {
        /// From the routing service.
        Service(Reply<message::Ask>),
        /// From hosts.
        Status(Reply<Inspect>),
        /// From hosts.
        Page(Reply<Read>),
    }
}

/// The command. It has one request open at a time, and starts over if that fails.
#[derive(Clone, Debug)]
pub struct Check {
    config: Arc<Config>,
    service: Client,
    attempt: Attempt,
}

#[derive(Clone, Debug)]
struct Attempt {
    records: Listing,
    view: View,
    /// The next territory to inspect, and the next subgraph to read.
    territory: u32,
    subgraph: u32,
    /// Of that subgraph's pages so far.
    digest: u64,
}

impl Attempt {
    fn new() -> Attempt {
        Attempt { records: view::listing(), view: View::default(), territory: 0, subgraph: 0, digest: 0 }
    }
}

impl Service for Check {
    type Config = Config;
    type Heard = Heard;
    /// Time for the next attempt.
    type Timer = ();

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        ctx.set_timer((), Duration::ZERO);
        let service = Client::with_backoff(Arc::clone(&config.service), ctx);
        Ok(Check { config: Arc::clone(config), service, attempt: Attempt::new() })
    }

    fn hear(&mut self, heard: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let progress = match heard {
            Heard::Service(answer) => {
                let Some(ended) = self.service.hear(answer, ctx) else { return Ok(()) };
                self.on_records(ended.outcome, ctx)
            }
            Heard::Status(Reply { answer, .. }) => answer.and_then(|status| self.on_status(&status, ctx)),
            Heard::Page(answer) => self.on_page(answer, ctx),
        };
        if progress.is_none() {
            ctx.set_timer((), RETRY_AFTER);
        }
        Ok(())
    }

    fn wake(&mut self, (): (), ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        self.attempt = Attempt::new();
        self.service.read(self.attempt.records.next(), ctx);
        Ok(())
    }
}

/// Each step returns `None` if the attempt has failed.
impl Check {
    fn on_records(&mut self, outcome: Outcome, ctx: &mut Ctx<'_, Self>) -> Option<()> {
        let Outcome::Answered(message::Answer::Range(page)) = outcome else { return None };
        let Attempt { records, view, .. } = &mut self.attempt;
        if !records.take(page) {
            self.service.read(records.next(), ctx);
            return Some(());
        }
        view.learn(&records.rows);
        self.ask_next(ctx)
    }

    fn on_status(&mut self, Status { report, .. }: &Status, ctx: &mut Ctx<'_, Self>) -> Option<()> {
        let Attempt { view, territory, .. } = &mut self.attempt;
        if !report.is_up || report.serves != Some((*territory, view.posts.get(territory)?.record.epoch)) {
            return None;
        }
        *territory += 1;
        self.ask_next(ctx)
    }

    fn on_page(&mut self, Reply { question, answer, to, .. }: Reply<Read>, ctx: &mut Ctx<'_, Self>) -> Option<()> {
        let is_same = |page: &Page| question.version.is_none_or(|version| version == page.version);
        let Page { version, edges, next } = answer.flatten().filter(is_same)?;
        let Attempt { subgraph, digest, .. } = &mut self.attempt;
        *digest = edges.iter().fold(*digest, |sum, edge| sum.wrapping_add(edge.digest()));
        if let Some(first) = next {
            ctx.request(to, Read { version: Some(version), first, ..question }, self.config.service.retry);
            return Some(());
        }
        ctx.emit(Fact::Seen { subgraph: *subgraph, version, digest: std::mem::take(digest) });
        *subgraph += 1;
        self.ask_next(ctx)
    }

    fn ask_next(&self, ctx: &mut Ctx<'_, Self>) -> Option<()> {
        let Attempt { ref view, territory, subgraph, .. } = self.attempt;
        let Config { hosts, readers, service } = &*self.config;
        if let Some(post) = view.posts.get(&territory) {
            ctx.request(*hosts.get(post.record.host as usize)?, Inspect, service.retry);
        } else if subgraph < view.subgraphs()? {
            let read = Read { subgraph, version: None, first: (0, 0), last: (u32::MAX, u32::MAX) };
            ctx.request(*readers.get(view.host_of(subgraph)? as usize)?, read, service.retry);
        } else {
            ctx.mark(mark!("workload.done"));
        }
        Some(())
    }
}
