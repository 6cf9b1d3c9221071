//! Repairs marked accounts: looks each up, fetches its repository, and stores [what differs](diff).
//!
//! Only the marks are durable. A repair that a crash interrupts starts again, and finds a smaller difference.

mod diff;
mod survey;
#[cfg(test)]
mod tests;

use crate::keeper::Keeper;
use crate::node::Node;
use crate::planted::repairs::{Defect, Planted};
use atproto::identity::syntax::Datetime;
use atproto::message::{Repos, Resolve, Subscribe};
use atproto::repair::{Download, Export, FetchError, REPOSITORY_BYTES, Schedule, url};
use atproto::stream::gateway_index;
use atproto::wire::Blocks;
use component::config::{Given, Place, Source};
use component::{Ctx, Reply, To, once};
use contract::plan::PlanError;
use contract::{Duration, Halt, Time, limit, mark};
use diff::Target;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use survey::Surveyor;

/// For replies of the relay and the directory.
const TIMEOUT: Duration = Duration::from_secs(10);
/// How long a fetched repository waits for the stream, because commits that it overtakes are not archived.
const STREAM_LAG: Duration = Duration::from_secs(1);
/// The same while the stream has a backlog.
const BACKLOG_LAG: Duration = Duration::from_secs(60);
/// The pause after a repair, or if the account's server is busy.
const PAUSE: Duration = Duration::from_secs(3);
/// The pause after a repository was too large.
const TOO_LARGE_PAUSE: Duration = Duration::from_secs(86_400);
/// Marks that one step examines.
const STEP_MARKS: usize = 64;

component::config! {
    pub(crate) struct Config {
        servers: Optional<Vec<To<Subscribe>>> = at("pds", "server"),
        directory: Optional<To<Resolve>> = at("directory", "directory"),
        relay: Optional<To<Repos>> = at("relay", "relay"),
        repairs: usize = count(4, 1..=64, "repositories that are fetched at a time"),
        repository_bytes: usize = bytes(REPOSITORY_BYTES, 1 << 20..=8 << 30, "largest repository that is fetched"),
        planted: Planted = planted(),
    }
}

/// A peer that the cluster may lack.
#[derive(Clone, Debug)]
pub(crate) struct Optional<T>(Option<T>);

impl<T: Given> Given for Optional<T> {
    fn given(field: &'static str, source: Source, place: &Place<'_>) -> Result<Self, PlanError> {
        let exists = matches!(source, Source::At(role, _) if place.site.directory.count(role) > 0);
        Ok(Optional(exists.then(|| T::given(field, source, place).ok()).flatten()))
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Repairs {
    config: Arc<Config>,
    schedule: Schedule<String>,
    /// Marks that are not urgent. They start when nothing else is due.
    backfill: BTreeSet<String>,
    /// By account.
    running: BTreeMap<String, Step>,
    surveyor: Surveyor,
}

#[derive(Clone, Debug)]
enum Step {
    Lookup,
    Download { download: Download, key: String, server: String },
    Fetched { car: Vec<u8>, key: String, at: Time },
}

impl Repairs {
    pub fn new(config: &Arc<Config>, keeper: &mut Keeper) -> Repairs {
        keeper.store.marks.is_checking = !config.planted.has(Defect::IgnoresBrokenChains);
        Repairs {
            config: Arc::clone(config),
            schedule: Schedule::default(),
            backfill: BTreeSet::new(),
            running: BTreeMap::new(),
            surveyor: Surveyor::default(),
        }
    }

    /// Whether [`Self::step`] may have something to do later.
    pub fn has_work(&self, keeper: &Keeper) -> bool {
        self.schedule.tasks().len() + self.backfill.len() > 0
            || !keeper.store.marks.added.is_empty()
            || !keeper.store.is_surveyed()
    }

    /// Finishes and starts repairs. Only a timer calls it, which bounds the rate of fetches.
    pub fn step(&mut self, keeper: &mut Keeper, ctx: &mut Ctx<'_, Node>) -> Result<(), Halt> {
        self.survey(keeper, ctx);
        for mark in std::mem::take(&mut keeper.store.marks.added) {
            // A new mark does not shorten a backoff. A running repair ends by comparing the account with its latest mark.
            if !mark.is_urgent {
                self.backfill.insert(mark.did);
            } else if !self.schedule.contains(&mark.did) {
                self.schedule.add(mark.did, ctx.now());
            }
        }
        for (did, step) in std::mem::take(&mut self.running) {
            match step {
                Step::Fetched { car, key, at }
                    if keeper.caught_up >= Some(at + STREAM_LAG) || ctx.now() > at + BACKLOG_LAG =>
                {
                    self.apply(did, &car, &key, keeper, ctx)?;
                }
                step => _ = self.running.insert(did, step),
            }
        }
        let Optional(Some(directory)) = self.config.directory else { return Ok(()) };
        for _ in 0..limit!(ctx, STEP_MARKS, 2) {
            if self.running.len() >= self.config.repairs {
                break;
            }
            let Some(did) = self.next(ctx.now()) else { break };
            if self.needs_fetch(&did, keeper, ctx)? {
                ctx.request(directory, Resolve { did: did.clone() }, once(TIMEOUT));
                self.running.insert(did, Step::Lookup);
            }
        }
        Ok(())
    }

    fn next(&mut self, now: Time) -> Option<String> {
        loop {
            if let Some(did) = self.schedule.start(now) {
                return Some(did);
            }
            let did = self.backfill.pop_first()?;
            if !self.schedule.contains(&did) {
                self.schedule.add(did, now);
            }
        }
    }

    fn survey(&mut self, keeper: &mut Keeper, ctx: &mut Ctx<'_, Node>) {
        if self.config.planted.has(Defect::NoSurvey) {
            return;
        }
        if let Optional(Some(relay)) = self.config.relay {
            self.surveyor.step(relay, keeper, ctx);
        }
    }

    pub fn on_page(&mut self, reply: Reply<Repos>, keeper: &mut Keeper, ctx: &mut Ctx<'_, Node>) -> Result<(), Halt> {
        self.surveyor.on_page(reply, keeper, ctx)?;
        self.survey(keeper, ctx);
        Ok(())
    }

    /// If it does not, this ends the account's task.
    fn needs_fetch(&mut self, did: &String, keeper: &mut Keeper, ctx: &mut Ctx<'_, Node>) -> Result<bool, Halt> {
        let store = &mut keeper.store;
        let Some(rev) = store.marks.accounts.get(did).map(|mark| mark.rev.clone()) else {
            self.schedule.finish(did);
            return Ok(false);
        };
        let holdings = store.holdings(did, &mut ctx.disk())?;
        let is_in_step = holdings.is_in_step(&rev);
        // If nothing of an inactive account is stored, its activation is enough to have it fetched.
        let is_settled = is_in_step || store.is_inactive(did) && holdings.head.is_none();
        // A damaged segment may come back with records that are deleted.
        if is_settled && !holdings.is_partial {
            store.unmark(did, &mut ctx.disk())?;
            self.schedule.finish(did);
        } else if store.is_inactive(did) {
            // Its activation starts another task. The mark stays, because only it may know that the stored commit is outdated.
            self.schedule.finish(did);
        } else if is_in_step {
            self.postpone(did.clone(), keeper, ctx)?;
        } else {
            return Ok(true);
        }
        Ok(false)
    }

    pub fn on_home(&mut self, reply: Reply<Resolve>, keeper: &mut Keeper, ctx: &mut Ctx<'_, Node>) -> Result<(), Halt> {
        let home = reply.answer.flatten().and_then(|document| reply.question.home(&document));
        let did = reply.question.did;
        let (Some((key, server)), Optional(Some(gateways))) = (home, &self.config.servers) else {
            return self.fail(did, &FetchError::Transient("its server was not found".to_owned()), keeper, ctx);
        };
        // A slow server must leave room for the others.
        let same =
            self.running.values().filter(|step| matches!(step, Step::Download { server: it, .. } if *it == server));
        if same.count() >= self.config.repairs.div_ceil(2) {
            self.running.remove(&did);
            self.schedule.add(did, ctx.now() + PAUSE);
            return Ok(());
        }
        let gateway = gateways[gateway_index(&server, gateways.len())];
        let url = url(&server, "getRepo", "did", &did);
        let download = Download::start(gateway, url, self.config.repository_bytes, ctx);
        self.running.insert(did, Step::Download { download, key, server });
        Ok(())
    }

    pub fn on_chunk(
        &mut self,
        reply: Reply<Subscribe>,
        keeper: &mut Keeper,
        ctx: &mut Ctx<'_, Node>,
    ) -> Result<(), Halt> {
        let is_its =
            |step: &Step| matches!(step, Step::Download { download, .. } if download.has_sent(&reply.question));
        let Some((did, Step::Download { download, key, .. })) = self.running.iter_mut().find(|(_, step)| is_its(step))
        else {
            return Ok(());
        };
        let did = did.clone();
        let key = key.clone();
        match download.advance(reply.answer, ctx) {
            Ok(None) => {}
            Ok(Some(car)) => {
                let head = keeper.store.head(&did, u64::MAX, &mut ctx.disk())?;
                if head.is_some_and(|head| Blocks::read(&car).is_ok_and(|blocks| blocks.root() == head.commit)) {
                    self.running.remove(&did);
                    self.apply(did, &car, &key, keeper, ctx)?;
                } else {
                    self.running.insert(did, Step::Fetched { car, key, at: ctx.now() });
                }
            }
            Err(error) => self.fail(did, &error, keeper, ctx)?,
        }
        Ok(())
    }

    fn apply(
        &mut self,
        did: String,
        car: &[u8],
        key: &str,
        keeper: &mut Keeper,
        ctx: &mut Ctx<'_, Node>,
    ) -> Result<(), Halt> {
        // The stream may have repaired or deleted the account meanwhile.
        if !self.needs_fetch(&did, keeper, ctx)? {
            return Ok(());
        }
        let holdings = keeper.store.holdings(&did, &mut ctx.disk())?;
        let message_bytes = limit!(ctx, diff::MESSAGE_BYTES, 512);
        let diff = |export| Target::new(&export, &holdings, key, ctx.wall())?.messages(&date(ctx), message_bytes);
        let messages = match Export::read(car, &did).and_then(diff) {
            Ok(messages) => messages,
            Err(error) => return self.fail(did, &error, keeper, ctx),
        };
        for message in messages {
            keeper.add_repair(message, ctx)?;
        }
        if self.needs_fetch(&did, keeper, ctx)? {
            let error = FetchError::Transient("the repository is out of date, or has an oversized record".to_owned());
            return self.fail(did, &error, keeper, ctx);
        }
        ctx.mark(mark!("archive.repaired", did = did.clone()));
        self.schedule.add(did, ctx.now() + PAUSE);
        Ok(())
    }

    fn fail(
        &mut self,
        did: String,
        error: &FetchError,
        keeper: &mut Keeper,
        ctx: &mut Ctx<'_, Node>,
    ) -> Result<(), Halt> {
        self.running.remove(&did);
        if let FetchError::TooLarge(_) = error {
            ctx.mark(mark!(
                "archive.repair_failed",
                did = did.clone(),
                why = format!("{error}: raise `repository_bytes`")
            ));
            self.schedule.add(did, ctx.now() + TOO_LARGE_PAUSE);
            return Ok(());
        }
        ctx.mark(mark!("archive.repair_failed", did = did.clone(), why = error.to_string()));
        self.postpone(did, keeper, ctx)
    }

    fn postpone(&mut self, did: String, keeper: &mut Keeper, ctx: &mut Ctx<'_, Node>) -> Result<(), Halt> {
        // Accounts of dead servers must not use up the room for marks.
        if keeper.store.marks.is_crowded() || ctx.choose("archive.evict_mark") {
            keeper.store.evict(&did, &mut ctx.disk())?;
            self.schedule.finish(&did);
        } else {
            self.schedule.fail(did, ctx.now());
        }
        Ok(())
    }
}

fn date(ctx: &Ctx<'_, Node>) -> String {
    Datetime::new(ctx.wall().0 / 1_000).map(|date| date.to_string()).unwrap_or_default()
}
