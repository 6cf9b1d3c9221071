//! Repairs marked accounts: looks each up, fetches its repository, and stores [what differs](patch).
//!
//! Urgent marks and those of the backfill each have a [`Lane`] with its own places for fetches, so the backfill delays no
//! deletion. All work on records is done in bounded steps, between which the stream goes on.
//!
//! Only the marks are durable. A repair that a crash interrupts starts again, and finds a smaller difference.

mod backfill;
mod check;
mod config;
pub(crate) mod direct;
mod patch;
mod queues;
mod spool;
mod survey;
mod target;
mod task;
#[cfg(test)]
mod tests;

pub(crate) use config::Config;
pub use config::Optional;

use crate::budget::{Budget, STEP_WORK};
use crate::keeper::Keeper;
use crate::node::Node;
use crate::planted::Defect;
use crate::store::{Mark, Store};
use atproto::identity::syntax::{Datetime, Tid};
use atproto::message::{Repos, Resolve, Subscribe};
use atproto::repair::{Download, FetchError, Schedule, url};
use atproto::stream::gateway_index;
use backfill::Backfiller;
use check::Checked;
use component::{Ctx, Reply, once};
use contract::{Duration, Halt, Time, limit, mark};
use patch::{Envelope, Patch};
use queues::{Home, Queues};
use spool::{SPOOL_BUFFER_BYTES, Spool};
use std::collections::BTreeMap;
use std::sync::Arc;
use survey::Surveyor;
use task::{Fetch, Outcome, Stage};

/// For replies of the relay and the directory.
const TIMEOUT: Duration = Duration::from_secs(10);
/// How long a fetched repository waits for the stream, because commits that it overtakes are not archived.
const STREAM_LAG: Duration = Duration::from_secs(1);
/// The same while the stream has a backlog.
const BACKLOG_LAG: Duration = Duration::from_secs(60);
/// The pause between two repairs of one account.
const PAUSE: Duration = Duration::from_secs(3);
/// The pause after a repository was too large.
const TOO_LARGE_PAUSE: Duration = Duration::from_secs(86_400);
/// Marks that one step examines.
const STEP_MARKS: usize = 64;
/// The accounts that may be checked or looked up at a time, for each place for a fetch.
const LOOKUPS_PER_PLACE: usize = 4;
/// An account that has waited in its queue for this long is looked up again, because its key may have been revoked.
const HOME_LIFETIME: Duration = Duration::from_secs(60);

#[derive(Clone, Debug)]
pub(crate) struct Repairs {
    config: Arc<Config>,
    /// The lane of the backfill, and that of urgent marks.
    lanes: [Lane; 2],
    /// The running repairs, by account.
    tasks: BTreeMap<String, Task>,
    /// The stages of ended tasks that were too large to be freed at once.
    ended: Vec<Stage>,
    /// The servers that limit our rate, and the end of each one's pause.
    paused: BTreeMap<String, Time>,
    /// Counts the steps of all tasks.
    turn: u64,
    surveyor: Surveyor,
    backfiller: Backfiller,
}

/// The accounts that wait with one kind of mark.
#[derive(Clone, Debug, Default)]
struct Lane {
    schedule: Schedule<String>,
    queues: Queues,
}

#[derive(Clone, Debug)]
struct Task {
    is_urgent: bool,
    stage: Stage,
    /// The task holds a place from when it leaves its server's queue until it ends.
    seat: Option<Seat>,
    last_turn: u64,
}

/// A place for a fetch.
#[derive(Clone, Debug)]
struct Seat {
    server: String,
    since: Time,
    /// The suspicions that the fetch can clear: those that were raised before it.
    suspicions: u64,
}

/// Scheduling.
impl Repairs {
    pub fn new(config: &Arc<Config>, keeper: &mut Keeper) -> Repairs {
        keeper.store.marks.is_checking = !config.planted.has(Defect::IgnoresBrokenChains);
        keeper.store.marks.is_backfilling = config.backfill.0;
        Repairs {
            config: Arc::clone(config),
            lanes: Default::default(),
            tasks: BTreeMap::new(),
            ended: Vec::new(),
            paused: BTreeMap::new(),
            turn: 0,
            surveyor: Surveyor::default(),
            backfiller: Backfiller::default(),
        }
    }

    fn lane(&mut self, is_urgent: bool) -> &mut Lane {
        &mut self.lanes[usize::from(is_urgent)]
    }

    /// Whether [`Self::step`] may have something to do later.
    pub fn has_work(&self, store: &Store) -> bool {
        let marks = &store.marks;
        marks.accounts.len() + marks.added.len() + self.tasks.len() > 0
            || !store.is_surveyed()
            || self.config.backfill.0 && (marks.backfill.is_due || marks.backfill.cursor.is_some())
    }

    /// Whether [`Self::work`] has something to do now.
    pub fn is_busy(&self, store: &Store) -> bool {
        !self.ended.is_empty()
            || self.tasks.values().any(|task| task.stage.is_runnable())
            || self.surveyor.is_busy()
            || self.backfiller.is_busy(store)
    }

    /// Starts what is due. Only a timer calls it, which bounds the rate of lookups.
    pub fn step(&mut self, keeper: &mut Keeper, ctx: &mut Ctx<'_, Node>) -> Result<(), Halt> {
        let now = ctx.now();
        self.request_pages(keeper, ctx)?;
        self.admit(&mut keeper.store, ctx)?;
        self.paused.retain(|_, until| now < *until);
        for task in self.tasks.values_mut() {
            if let Stage::Patch { waits_since, .. } = &mut task.stage {
                waits_since.take_if(|at| keeper.caught_up >= Some(*at + STREAM_LAG) || now > *at + BACKLOG_LAG);
            }
        }
        if self.config.directory.0.is_some() {
            self.start_checks(true, &keeper.store, ctx);
            self.start_checks(false, &keeper.store, ctx);
        }
        Ok(())
    }

    /// Schedules the new marks.
    fn admit(&mut self, store: &mut Store, ctx: &mut Ctx<'_, Node>) -> Result<(), Halt> {
        let mut unwanted = Vec::new();
        for Mark { did, .. } in std::mem::take(&mut store.marks.added) {
            let Some(mark) = store.marks.accounts.get(&did) else { continue };
            if !mark.is_urgent && !self.config.backfill.0 {
                unwanted.push(mark.clone());
                continue;
            }
            // The account may wait in the other lane, which must not decide when its turn comes.
            let other = self.lane(!mark.is_urgent);
            if other.queues.remove(&did).is_some() {
                other.schedule.finish(&did);
            }
            // A running repair ends by comparing the account with its latest mark, and a new mark shortens no backoff.
            if let Some(task) = self.tasks.get_mut(&did) {
                task.is_urgent = mark.is_urgent;
            } else if !self.lane(mark.is_urgent).schedule.contains(&did) {
                self.lane(mark.is_urgent).schedule.add(did, ctx.now());
            }
        }
        Ok(store.evict(unwanted, &mut ctx.disk())?)
    }

    fn start_checks(&mut self, is_urgent: bool, store: &Store, ctx: &mut Ctx<'_, Node>) {
        let mut running = self.tasks.values().filter(|task| task.is_urgent == is_urgent && task.seat.is_none()).count();
        for _ in 0..limit!(ctx, STEP_MARKS, 2) {
            if running >= LOOKUPS_PER_PLACE * self.config.repairs {
                break;
            }
            let Some(did) = self.lane(is_urgent).schedule.start(ctx.now()) else { break };
            let is_started = self.tasks.contains_key(&did) || self.lanes.iter().any(|lane| lane.queues.contains(&did));
            if is_started || store.marks.accounts.get(&did).is_none_or(|mark| mark.is_urgent != is_urgent) {
                self.lane(is_urgent).schedule.finish(&did);
            } else {
                self.tasks.insert(
                    did,
                    Task { is_urgent, stage: Stage::Check(Box::default()), seat: None, last_turn: self.turn },
                );
                running += 1;
            }
        }
    }

    /// Gives the free places to accounts that wait in their servers' queues.
    pub fn start_fetches(&mut self, store: &Store, ctx: &mut Ctx<'_, Node>) {
        for is_urgent in [true, false] {
            while let Some((did, home)) = self.next_fetch(is_urgent) {
                if !store.marks.accounts.contains_key(&did) {
                    self.lane(is_urgent).schedule.finish(&did);
                    continue;
                }
                let seat =
                    Some(Seat { server: home.server.clone(), since: ctx.now(), suspicions: store.marks.suspicions });
                let is_fresh = ctx.now() < home.found_at + limit!(ctx, HOME_LIFETIME, Duration::from_millis(1));
                let stage =
                    if is_fresh { download(&self.config, &did, home, ctx) } else { look_up(&self.config, &did, ctx) };
                self.tasks.insert(did, Task { is_urgent, stage, seat, last_turn: self.turn });
            }
        }
    }

    fn next_fetch(&mut self, is_urgent: bool) -> Option<(String, Home)> {
        let tasks = self.tasks.values().filter(|task| task.is_urgent == is_urgent);
        let seats: Vec<&Seat> = tasks.filter_map(|task| task.seat.as_ref()).collect();
        if seats.len() >= self.config.repairs {
            return None;
        }
        self.lanes[usize::from(is_urgent)].queues.pop(|server| {
            // Slow servers must leave room for the others, so the last place goes only to one that has none.
            let held = seats.iter().filter(|seat| seat.server == server).count();
            let share = if seats.len() + 1 < self.config.repairs { self.config.repairs.div_ceil(2) } else { 1 };
            (held < share && !self.paused.contains_key(server)).then_some(held)
        })
    }

    fn request_pages(&mut self, keeper: &mut Keeper, ctx: &mut Ctx<'_, Node>) -> Result<(), Halt> {
        let Optional(Some(relay)) = self.config.relay else { return Ok(()) };
        if !self.config.planted.has(Defect::NoSurvey) {
            self.surveyor.step(relay, keeper, ctx)?;
        }
        if self.config.backfill.0 { self.backfiller.step(relay, keeper, ctx) } else { Ok(()) }
    }
}

/// Replies.
impl Repairs {
    pub fn on_page(&mut self, reply: Reply<Repos>, keeper: &mut Keeper, ctx: &mut Ctx<'_, Node>) -> Result<(), Halt> {
        if self.backfiller.has_sent(reply.id) {
            self.backfiller.on_page(reply, &mut keeper.store, ctx)?;
        } else {
            self.surveyor.on_page(reply, &self.config, keeper, ctx)?;
        }
        self.request_pages(keeper, ctx)
    }

    pub fn on_status(
        &mut self,
        reply: &Reply<Subscribe>,
        keeper: &mut Keeper,
        ctx: &mut Ctx<'_, Node>,
    ) -> Result<(), Halt> {
        self.surveyor.unlisted.on_status(reply, keeper, ctx)
    }

    pub fn on_home(&mut self, reply: Reply<Resolve>, keeper: &mut Keeper, ctx: &mut Ctx<'_, Node>) -> Result<(), Halt> {
        if self.surveyor.unlisted.has_sent(reply.id) {
            return self.surveyor.unlisted.on_home(&reply, &self.config, keeper, ctx);
        }
        if !self.tasks.get(&reply.question.did).is_some_and(|task| matches!(task.stage, Stage::Lookup)) {
            // A survey that has started over no longer waits for this.
            return Ok(());
        }
        let store = &mut keeper.store;
        let home = reply.answer.flatten().and_then(|document| reply.question.home(&document));
        let did = reply.question.did;
        let is_found = self.config.servers.0.is_some() && !ctx.choose("archive.lookup_fails");
        let Some((key, server)) = home.filter(|_| is_found) else {
            return self.fail(&did, &FetchError::Transient("its server was not found".to_owned()), store, ctx);
        };
        let Some(task) = self.tasks.get_mut(&did) else { return Ok(()) };
        let home = Home { server, key, found_at: ctx.now() };
        if task.seat.as_ref().is_some_and(|seat| seat.server == home.server) && !self.paused.contains_key(&home.server)
        {
            task.stage = download(&self.config, &did, home, ctx);
        } else {
            let is_urgent = task.is_urgent;
            self.stop(&did, ctx);
            self.lane(!is_urgent).schedule.finish(&did);
            self.lane(is_urgent).queues.push(did, home);
        }
        Ok(())
    }

    pub fn on_chunk(
        &mut self,
        reply: Reply<Subscribe>,
        store: &mut Store,
        ctx: &mut Ctx<'_, Node>,
    ) -> Result<(), Halt> {
        let is_its = |task: &Task| matches!(&task.stage, Stage::Download(it) if it.download.has_sent(&reply.question));
        let Some((did, task)) = self.tasks.iter_mut().find(|(_, task)| is_its(task)) else { return Ok(()) };
        let Stage::Download(fetch) = &mut task.stage else { return Ok(()) };
        let did = did.clone();
        let now = ctx.wall();
        let buffer_max = limit!(ctx, SPOOL_BUFFER_BYTES, 64);
        let patch = fetch.download.advance(reply.answer, ctx).and_then(|rest| {
            let is_last = rest.is_some();
            fetch.spool.push(&rest.unwrap_or_else(|| fetch.download.take_body()), buffer_max, &mut ctx.disk())?;
            is_last.then(|| Patch::new(&mut fetch.spool, &did, &fetch.key, now, &mut ctx.disk())).transpose()
        });
        match patch {
            Ok(None) => {}
            Ok(Some(patch)) => {
                // The stream will bring nothing of an idle account that only the relay's list has named.
                let known = match store.head(&did, u64::MAX, &mut ctx.disk())? {
                    Some(head) => Some(head.rev),
                    None => store.marks.accounts.get(&did).map(|mark| mark.rev.clone()).filter(|rev| is_old(rev, ctx)),
                };
                let waits_since = known.is_none_or(|rev| rev < patch.head().rev).then(|| ctx.now());
                task.stage = Stage::Patch { patch: Box::new(patch), waits_since };
            }
            Err(error) => self.fail(&did, &error, store, ctx)?,
        }
        Ok(())
    }
}

/// The work on records, and the ends of tasks.
impl Repairs {
    /// Does one bounded step. Urgent tasks come first, and those of one lane take turns.
    pub fn work(&mut self, keeper: &mut Keeper, ctx: &mut Ctx<'_, Node>) -> Result<(), Halt> {
        if let Some(stage) = self.ended.pop() {
            self.release(stage, ctx);
            return Ok(());
        }
        let budget = &mut Budget(limit!(ctx, STEP_WORK, 20));
        let runnable = self.tasks.iter_mut().filter(|(_, task)| task.stage.is_runnable());
        let Some((did, task)) = runnable.min_by_key(|(_, task)| (!task.is_urgent, task.last_turn)) else {
            if let (true, Optional(Some(relay))) = (self.surveyor.is_busy(), &self.config.relay) {
                return self.surveyor.unlisted.advance(*relay, &mut keeper.store, ctx);
            }
            while self.backfiller.is_busy(&keeper.store) && !budget.is_spent() {
                self.backfiller.advance(&mut keeper.store, budget, ctx)?;
            }
            return Ok(());
        };
        self.turn += 1;
        task.last_turn = self.turn;
        let did = did.clone();
        let Some(mark) = keeper.store.marks.accounts.get(&did).cloned() else {
            // The stream has deleted the account meanwhile.
            self.finish(&did, ctx);
            return Ok(());
        };
        let envelope = Envelope { did: &did, time: &date(ctx), bytes_max: limit!(ctx, patch::MESSAGE_BYTES, 512) };
        let outcome = task.stage.advance(envelope, &mut keeper.store, budget, &mut ctx.disk())?;
        match outcome {
            Outcome::Pending => Ok(()),
            Outcome::Message(message) => keeper.add_repair(message, ctx),
            Outcome::Checked(checked) => self.on_checked(mark, &checked, &mut keeper.store, ctx),
            Outcome::Failed(error) => self.fail(&did, &error, &mut keeper.store, ctx),
        }
    }

    fn on_checked(
        &mut self,
        mark: Mark,
        checked: &Checked,
        store: &mut Store,
        ctx: &mut Ctx<'_, Node>,
    ) -> Result<(), Halt> {
        let did = mark.did.clone();
        let Some(task) = self.tasks.get_mut(&did) else { return Ok(()) };
        let has_fetched = task.seat.is_some();
        let cleared = task.seat.as_ref().map_or(0, |seat| seat.suspicions);
        let is_suspect = store.marks.suspects.get(&did).is_some_and(|suspicion| *suspicion > cleared);
        let is_in_step = checked.is_in_step(&mark.rev) && !is_suspect;
        let is_inactive = store.is_inactive(&did, &mut ctx.disk())?;
        // If nothing of an inactive account is stored, its activation is enough to have it fetched.
        let is_settled = is_in_step || is_inactive && !checked.has_commits;
        // A damaged segment may come back with records that are deleted.
        if is_settled && !checked.is_partial {
            store.unmark(&did, &mut ctx.disk())?;
            report_if_unmarked(&mark, store, ctx)?;
            self.finish(&did, ctx);
            if has_fetched && is_in_step {
                ctx.mark(mark!("archive.repaired", did = did.clone()));
                self.lane(true).schedule.add(did, ctx.now() + PAUSE);
            }
        } else if is_inactive {
            // Its activation starts another task. The mark stays, because only it may know that the stored commit is outdated.
            store.defer(mark, &mut ctx.disk())?;
            self.finish(&did, ctx);
        } else if is_in_step {
            self.postpone(&did, None, store, ctx)?;
        } else if has_fetched && is_suspect {
            self.postpone(&did, Some(PAUSE), store, ctx)?;
        } else if has_fetched {
            let error = FetchError::Transient("the repository is out of date, or has an oversized record".to_owned());
            self.fail(&did, &error, store, ctx)?;
        } else {
            task.stage = look_up(&self.config, &did, ctx);
        }
        Ok(())
    }

    fn fail(&mut self, did: &str, error: &FetchError, store: &mut Store, ctx: &mut Ctx<'_, Node>) -> Result<(), Halt> {
        if let (FetchError::RateLimited(pause), Some(seat)) = (error, self.stop(did, ctx)) {
            ctx.mark(mark!("archive.rate_limited", server = seat.server.clone(), seconds = pause.as_secs()));
            let until = self.paused.entry(seat.server).or_default();
            *until = (*until).max(ctx.now() + *pause);
            // A server that never lifts its limit must not keep a full lane's room.
            let has_room = store.marks.accounts.get(did).is_some_and(|mark| store.marks.has_room(mark.is_urgent));
            return self.postpone(did, has_room.then_some(*pause), store, ctx);
        }
        let is_too_large = matches!(error, FetchError::TooLarge(_));
        let remedy = if is_too_large { ": raise `repository_bytes`" } else { "" };
        ctx.mark(mark!("archive.repair_failed", did = did.to_owned(), why = format!("{error}{remedy}")));
        self.postpone(did, is_too_large.then_some(TOO_LARGE_PAUSE), store, ctx)
    }

    /// Tries an account again after `pause`, or else with exponential backoff.
    fn postpone(
        &mut self,
        did: &str,
        pause: Option<Duration>,
        store: &mut Store,
        ctx: &mut Ctx<'_, Node>,
    ) -> Result<(), Halt> {
        if let Some(mark) = store.marks.accounts.get(did).cloned() {
            let is_urgent = mark.is_urgent;
            let stays_urgent = is_urgent && !self.config.planted.has(Defect::EvictsUrgentMarks);
            if let Some(pause) = pause {
                self.lane(is_urgent).schedule.add(did.to_owned(), ctx.now() + pause);
            } else if !store.marks.has_room(stays_urgent) || ctx.choose("archive.evict_mark") {
                // Accounts of dead servers must not use up their lane's room.
                store.evict(vec![Mark { is_urgent: stays_urgent, ..mark.clone() }], &mut ctx.disk())?;
                report_if_unmarked(&mark, store, ctx)?;
            } else {
                self.lane(is_urgent).schedule.fail(did.to_owned(), ctx.now());
            }
        }
        self.finish(did, ctx);
        Ok(())
    }

    /// Ends an account's task. The account stays in a schedule only if it was added again.
    fn finish(&mut self, did: &str, ctx: &mut Ctx<'_, Node>) {
        self.stop(did, ctx);
        for lane in &mut self.lanes {
            lane.schedule.finish(&did.to_owned());
        }
    }

    fn release(&mut self, mut stage: Stage, ctx: &mut Ctx<'_, Node>) {
        if !stage.release(&mut Budget(limit!(ctx, STEP_WORK, 20)), &mut ctx.disk()) {
            self.ended.push(stage);
        }
    }

    /// Frees a task's spool and place, and returns the place.
    fn stop(&mut self, did: &str, ctx: &mut Ctx<'_, Node>) -> Option<Seat> {
        let Task { is_urgent, stage, seat, .. } = self.tasks.remove(did)?;
        self.release(stage, ctx);
        seat.inspect(|seat| self.lane(is_urgent).queues.charge(&seat.server, ctx.now().since(seat.since)))
    }
}

fn look_up(config: &Config, did: &str, ctx: &mut Ctx<'_, Node>) -> Stage {
    let Optional(Some(directory)) = config.directory else { unreachable!("no task starts without a directory") };
    ctx.request(directory, Resolve { did: did.to_owned() }, once(TIMEOUT));
    Stage::Lookup
}

fn download(config: &Config, did: &str, Home { server, key, .. }: Home, ctx: &mut Ctx<'_, Node>) -> Stage {
    let Optional(Some(gateways)) = &config.servers else { unreachable!("no account is queued without a gateway") };
    let gateway = gateways[gateway_index(&server, gateways.len())];
    let download = Download::start(gateway, url(&server, "getRepo", "did", did), config.repository_bytes, ctx);
    Stage::Download(Box::new(Fetch { download, spool: Spool::default(), key }))
}

/// Tells the oracle if readers are no longer warned of an account.
fn report_if_unmarked(
    Mark { did, rev, is_urgent }: &Mark,
    store: &mut Store,
    ctx: &mut Ctx<'_, Node>,
) -> Result<(), Halt> {
    if store.mark_of(did, &mut ctx.disk())?.is_none() {
        // The revision in a mark of the backfill may be one that the stream has yet to bring.
        let rev = if *is_urgent { rev.clone() } else { String::new() };
        ctx.mark(mark!("archive.unmarked", did = did.clone(), rev = rev));
    }
    Ok(())
}

/// Whether a revision is older than any for which a patch would wait.
fn is_old(rev: &str, ctx: &Ctx<'_, Node>) -> bool {
    let now = Duration::from_nanos(u64::try_from(ctx.wall().0).unwrap_or(0));
    Tid::parse(rev).is_ok_and(|rev| Duration::from_micros(rev.microseconds()) + BACKLOG_LAG < now)
}

fn date(ctx: &Ctx<'_, Node>) -> String {
    Datetime::new(ctx.wall().0 / 1_000).map_or_default(|date| date.to_string())
}
