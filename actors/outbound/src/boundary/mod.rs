//! The boundary: everything that leaves goes through it.
//!
//! ```text
//!   Reserving --granted--> Recording --synced--> Released --outcome--> Ending --synced--> sender is told
//!       |                      |
//!       +--refused, no reply--+--disk refuses--> Cancelling --the purse has barred it--> sender is told
//! ```
//!
//! A reservation that a budget refuses may wait in the purse's queue, until other calls end or its sender gives up.
//!
//! After a restart, whatever was released has an unknown outcome: it is neither sent again nor refunded. Entries that
//! become due together share one sync.

mod carry;
mod planted;
pub(crate) mod salvage;

pub use carry::carry;

use super::cost::Amount;
use super::coverage::Coverage;
use super::evidence::{Declaration, Details, Evidence, Piece, TRANSMISSIONS};
use super::facts::Fact;
use super::message::{
    Backlog, Cancel, Carry, Claim, Declare, Delayed, Grant, Outcome, Receipt, Refusal, Release, Reserve, Settle,
    SettleJobs, Settlement, Transmit, readdress,
};
use super::{QUEUE_HEARTBEAT, WRITE_RETRY_DELAY, batch_max, short};
use component::{Call, Ctx, Reply, Request, Service, To, once};
use contract::calls::Retry;
use contract::{Duration, Halt, mark};
use edge_protocol::message::{Ingest, Ingested, Record};
use edge_protocol::planted::{Defect, Planted};
use log::{Failure, Log};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

const LOG: &str = "outbound.log";
/// Retries a request until it gets a reply.
const FOREVER: Retry = Retry { first: Duration::from_millis(250), longest: Duration::from_secs(4), deadline: None };
/// The longest wait for room in a budget. The gateway gives up sooner.
const QUEUE_TIMEOUT: Duration = Duration::from_secs(30);

component::config! {
    /// Configuration of a boundary.
    pub struct Config {
        custody: To<Ingest> = near("edge", "buffer"),
        reserve: To<Reserve> = at("purse", "purse"),
        settle: To<Settle> = at("purse", "purse"),
        cancel: To<Cancel> = at("purse", "purse"),
        answer_within: Duration = millis(3_600_000, 50..=86_400_000, "timeout for a complete reply; after that, the outcome is unknown"),
        budget_within: Duration = millis(3_000, 50..=60_000, "timeout for the purse; after that, the request is refused"),
        open_max: usize = count(2_048, 1..=65_536, "transmissions without an outcome; further requests get no answer"),
        backlog_max: usize = count(200_000, 4..=10_000_000, "pieces of evidence that wait for custody; beyond that, nothing leaves"),
        custody_window: usize = count(64, 1..=256, "pieces of evidence on their way to custody"),
        remembered: usize = count(10_000, 1..=1_000_000, "outcomes that are kept for senders that retry"),
        cut_entries: u64 = count(2_000, 4..=1_000_000, "obsolete entries at which the log is trimmed"),
        planted: Planted = planted(),
    }
}

component::hears! {
    /// Messages that a boundary receives.
    pub enum Heard {
        /// From senders.
        Release(Request<Release>),
        /// From reports.
        Backlog(Request<Backlog>),
        /// The purse grants or refuses.
        Reserved(Reply<Reserve>),
        /// The purse knows what some transmissions have cost.
        Settled(Reply<Settle>),
        /// The purse has barred a transmission.
        Cancelled(Reply<Cancel>),
        /// From a carrier.
        Returned(Reply<Transmit>),
        /// Custody has a piece of evidence.
        Kept(Reply<Ingest>),
        /// From senders, with details.
        Declare(Request<Declare>),
        /// From a carrier, with the charge.
        Carried(Reply<Carry>),
        /// The purse knows of some costs and jobs.
        SettledJobs(Reply<SettleJobs>),
        /// The purse grants or refuses a declared transmission.
        Claimed(Reply<Claim>),
        /// A sender waits no longer for room in a budget.
        GaveUp(Reply<Delayed>),
    }
}

/// A sender, by the version of its request.
#[derive(Clone, Copy, Debug)]
enum Caller {
    Release(Call<Release>),
    Declare(Call<Declare>),
}

impl Caller {
    fn transmission(self) -> u64 {
        match self {
            Caller::Release(call) => call.id,
            Caller::Declare(call) => call.id,
        }
    }
}

/// A transmission whose sender has not been told the outcome.
#[derive(Clone, Debug)]
struct Open {
    /// `None` after a restart, until the sender asks again.
    call: Option<Caller>,
    /// `None` after a restart, because the log has no payloads.
    cargo: Option<Cargo>,
    declaration: Box<Declaration>,
    details: Details,
    /// The number of its first entry in the log, once it is released.
    entry: Option<u64>,
    /// Set while it is being cancelled.
    refusal: Option<Refusal>,
}

/// The ids of the two requests of a transmission that waits for room in a budget. The first reply cancels the other.
#[derive(Clone, Copy, Debug)]
struct Wait {
    reservation: u64,
    notice: u64,
}

/// A payload, and the carrier that will send it.
#[derive(Clone, Debug)]
struct Cargo {
    via: To<Transmit>,
    request: Transmit,
}

/// Something to pass on. The log keeps its `entry` until then.
#[derive(Clone, Debug)]
struct Queued<T> {
    entry: u64,
    item: T,
}

/// A boundary.
#[derive(Clone, Debug)]
pub struct Boundary {
    config: Arc<Config>,
    log: Log<Piece>,
    /// Names this incarnation at the purse.
    holder: u64,
    open: BTreeMap<u64, Open>,
    /// The open transmissions that are in the purse's queue.
    waits: BTreeMap<u64, Wait>,
    /// Recent outcomes. For older transmissions, the purse prevents a second release.
    outcomes: BTreeMap<u64, Outcome>,
    /// The keys of `outcomes`, oldest first.
    ended: VecDeque<u64>,
    /// Evidence that waits for the next sync.
    unwritten: Vec<Piece>,
    /// Costs that the purse does not know yet, oldest first.
    unsettled: VecDeque<Queued<Settlement>>,
    /// Evidence that has not been offered to custody yet, oldest first.
    unoffered: VecDeque<Queued<Record>>,
    /// The entries that are on their way to custody, by request.
    offered: BTreeMap<u64, u64>,
    /// The remaining budget, as the purse last reported it. Only P74 trusts it.
    left: Amount,
}

impl Service for Boundary {
    type Config = Config;
    type Heard = Heard;
    /// Time to write.
    type Timer = ();

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let mut entries = Vec::new();
        let mut boundary = Boundary {
            config: Arc::clone(config),
            log: Log::open(LOG, ctx, |entry| entries.push(entry))?,
            holder: ctx.random(),
            open: BTreeMap::new(),
            waits: BTreeMap::new(),
            outcomes: BTreeMap::new(),
            ended: VecDeque::new(),
            unwritten: Vec::new(),
            unsettled: VecDeque::new(),
            unoffered: VecDeque::new(),
            offered: BTreeMap::new(),
            left: Amount::default(),
        };
        for (number, piece) in (boundary.log.start()..).zip(entries) {
            boundary.apply(number, piece, ctx);
        }
        let outcome = if config.planted.has(Defect::AssumesUnsent) {
            Outcome::Refused(Refusal::Unsent)
        } else {
            Outcome::Unknown
        };
        for transmission in boundary.open.keys().copied().collect::<Vec<_>>() {
            boundary.on_returned(transmission, outcome.clone().into());
        }
        boundary.advance(ctx);
        Ok(boundary)
    }

    fn hear(&mut self, heard: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match heard {
            Heard::Release(Request { call, question }) => {
                self.on_release(Caller::Release(call), question, Details::default(), None, ctx);
            }
            Heard::Declare(Request { call, question: Declare { release, details, coverage } }) => {
                self.on_release(Caller::Declare(call), release, details, Some(coverage), ctx);
            }
            Heard::Backlog(Request { call, .. }) => call.reply(self.backlog() as u64, ctx),
            Heard::Reserved(Reply { question, answer, .. }) => self.on_reserved(question.transmission, answer, ctx),
            Heard::Claimed(Reply { question: claim, answer, .. }) => match answer {
                _ if claim.waits => self.end_wait(claim.reserve.transmission, answer, ctx),
                Some(Grant::Refused(Refusal::Budget(account))) => self.wait_for_room(claim, account, ctx),
                _ => self.on_reserved(claim.reserve.transmission, answer, ctx),
            },
            Heard::GaveUp(Reply { question: Delayed { transmission, account }, .. }) => {
                self.end_wait(transmission, Some(Grant::Refused(Refusal::Budget(account))), ctx);
            }
            Heard::Cancelled(Reply { question, answer, .. }) => {
                self.on_cancelled(question.transmission, answer == Some(true), ctx);
            }
            Heard::Returned(Reply { question, answer, .. }) => {
                self.on_returned(question.transmission, answer.unwrap_or(Outcome::Unknown).into());
            }
            Heard::Carried(Reply { question: Carry(question), answer, .. }) => {
                self.on_returned(question.transmission, answer.unwrap_or(Outcome::Unknown.into()));
            }
            Heard::SettledJobs(Reply { question: SettleJobs(all), .. }) => _ = self.unsettled.drain(..all.len()),
            Heard::Settled(Reply { question: Settle(costs), .. }) => _ = self.unsettled.drain(..costs.len()),
            Heard::Kept(Reply { id, answer: Some(Ingested::Accepted), .. }) => {
                self.offered.remove(&id);
                self.shorten(ctx)?;
            }
            Heard::Kept(Reply { question: Ingest(record), .. }) => {
                let remedy = format!("raise its `record_bytes_max` to {} or more", record.payload.len());
                return Err(Halt::new(format!("evidence is too long for the edge: {remedy}")));
            }
        }
        self.advance(ctx);
        Ok(())
    }

    fn wake(&mut self, (): (), ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let count = self.unwritten.len().min(batch_max(ctx));
        match self.log.append_all(&self.unwritten[..count], &mut ctx.disk()) {
            Ok(first) => {
                for (number, piece) in (first..).zip(self.unwritten.drain(..count).collect::<Vec<_>>()) {
                    self.apply(number, piece, ctx);
                }
            }
            // Outcomes wait for the disk. Senders who want something to leave do not.
            Err(Failure::Refused(error)) => {
                ctx.mark(mark!("outbound.write_failed", error = error.to_string()));
                let leaving = self.unwritten.extract_if(.., |piece| matches!(piece.evidence, Evidence::Leaves(_)));
                for Piece { transmission, .. } in leaving.collect::<Vec<_>>() {
                    self.refuse(transmission, Refusal::Unrecorded, ctx);
                }
                if !self.unwritten.is_empty() {
                    ctx.set_timer((), WRITE_RETRY_DELAY);
                }
            }
            Err(failure) => return Err(failure.into()),
        }
        self.advance(ctx);
        Ok(())
    }
}

impl Boundary {
    fn on_release(
        &mut self,
        call: Caller,
        release: Release,
        details: Details,
        coverage: Option<Coverage>,
        ctx: &mut Ctx<'_, Self>,
    ) {
        let transmission = call.transmission();
        let Release { declaration, accounts, payload, via } = release;
        if let Some(outcome) = self.outcomes.get(&transmission) {
            return tell(call, outcome.clone(), ctx);
        }
        if let Some(open) = self.open.get_mut(&transmission) {
            open.call = Some(call);
            if self.config.planted.has(Defect::SendsRetryAgain) && open.entry.is_some() {
                self.transmit(transmission, ctx);
            }
            return;
        }
        if transmission >= TRANSMISSIONS || !declaration.is_bounded(accounts.as_ref().err()) {
            return ctx.mark(mark!("outbound.malformed"));
        }
        if self.open.len() >= self.config.open_max {
            ctx.mark(mark!("outbound.full", limit = "open_max"));
            return ctx.mark(mark!("outbound.busy"));
        }
        let amount = declaration.most;
        let cargo = Some(Cargo { via, request: Transmit { transmission, payload } });
        self.open
            .insert(transmission, Open { call: Some(call), cargo, declaration, details, entry: None, refusal: None });
        match accounts {
            Err(why) => self.refuse(transmission, Refusal::Policy(why), ctx),
            Ok(_) if self.backlog() >= self.config.backlog_max => {
                ctx.mark(mark!("outbound.backlog_full", limit = "backlog_max"));
                self.refuse(transmission, Refusal::Unrecorded, ctx);
            }
            Ok(_) if self.config.planted.has(Defect::StaleBudget) && amount.fits(self.left) => {
                planted::spend_unreserved(self, transmission, amount, ctx);
            }
            Ok(accounts) => {
                let within = Retry { deadline: Some(self.config.budget_within), ..FOREVER };
                let reserve = Reserve { transmission, holder: self.holder, amount, accounts };
                match coverage {
                    Some(coverage) => {
                        ctx.request(readdress(self.config.reserve), Claim::new(reserve, coverage), within)
                    }
                    None => ctx.request(self.config.reserve, reserve, within),
                };
            }
        }
    }

    fn wait_for_room(&mut self, claim: Claim, account: String, ctx: &mut Ctx<'_, Self>) {
        let transmission = claim.reserve.transmission;
        // Senders of the first release know nothing of the queue.
        let Open { call: Some(Caller::Declare(_)), cargo: Some(cargo), .. } = &self.open[&transmission] else {
            return self.refuse(transmission, Refusal::Budget(account), ctx);
        };
        let heartbeat = Retry { first: QUEUE_HEARTBEAT, longest: QUEUE_HEARTBEAT, deadline: None };
        let reservation = ctx.request(readdress(self.config.reserve), claim.in_turn(), heartbeat);
        let timeout = once(QUEUE_TIMEOUT.min(self.config.answer_within));
        let notice = ctx.request(readdress(cargo.via), Delayed { transmission, account }, timeout);
        self.waits.insert(transmission, Wait { reservation, notice });
    }

    fn end_wait(&mut self, transmission: u64, grant: Option<Grant>, ctx: &mut Ctx<'_, Self>) {
        let Some(Wait { reservation, notice }) = self.waits.remove(&transmission) else { return };
        ctx.forget::<Claim>(reservation);
        ctx.forget::<Delayed>(notice);
        if matches!(grant, Some(Grant::Given(_))) {
            ctx.mark(mark!("outbound.granted_in_turn"));
        }
        self.on_reserved(transmission, grant, ctx);
    }

    fn on_reserved(&mut self, transmission: u64, grant: Option<Grant>, ctx: &mut Ctx<'_, Self>) {
        match grant {
            Some(Grant::Given(left)) => self.on_granted(transmission, left, ctx),
            Some(Grant::Refused(why)) => self.refuse(transmission, why, ctx),
            Some(Grant::Taken) => self.finish(transmission, Outcome::Unknown, ctx),
            None => self.refuse(transmission, Refusal::Unrecorded, ctx),
        }
    }

    fn on_granted(&mut self, transmission: u64, left: Amount, ctx: &mut Ctx<'_, Self>) {
        let open = &self.open[&transmission];
        assert!(open.entry.is_none(), "a transmission is granted once");
        assert!(open.refusal.is_none(), "what was refused is not granted");
        self.left = left;
        let evidence = Evidence::Leaves(open.declaration.clone());
        self.unwritten.push(Piece { transmission, evidence, details: open.details });
        if self.config.planted.has(Defect::SendsBeforeEvidence) {
            planted::send_early(self, transmission, ctx);
        }
    }

    fn transmit(&self, transmission: u64, ctx: &mut Ctx<'_, Self>) {
        let open = &self.open[&transmission];
        let once = once(self.config.answer_within);
        let Some(Cargo { via, request }) = open.cargo.clone() else { return };
        match open.call {
            Some(Caller::Declare(_)) => ctx.request(readdress(via), Carry(request), once),
            _ => ctx.request(via, request, once),
        };
    }

    fn on_returned(&mut self, transmission: u64, Receipt { outcome, cost, details }: Receipt) {
        if let Some(open) = self.open.get(&transmission) {
            let cost = cost.unwrap_or_else(|| open.declaration.cost(&outcome));
            self.unwritten.push(Piece { transmission, evidence: Evidence::Ended(outcome, cost), details });
        }
    }

    /// The sender is told once the purse has barred the transmission. Otherwise a copy of the request could be granted
    /// after a restart. The boundary's own log cannot do this, because its disk may be the reason for the refusal.
    fn refuse(&mut self, transmission: u64, why: Refusal, ctx: &mut Ctx<'_, Self>) {
        let Some(open) = self.open.get_mut(&transmission) else { unreachable!("only what is open is refused") };
        assert!(open.entry.is_none(), "what was released is not refused");
        open.refusal = Some(why);
        ctx.request(self.config.cancel, Cancel { transmission, holder: self.holder }, FOREVER);
    }

    fn on_cancelled(&mut self, transmission: u64, is_barred: bool, ctx: &mut Ctx<'_, Self>) {
        let Some(Open { declaration, refusal: Some(why), .. }) = self.open.get(&transmission).cloned() else { return };
        // Nothing has left, so the sender need not wait for this record, and it is dropped if there is no room.
        if is_barred && self.backlog() < self.config.backlog_max {
            let evidence = Evidence::Refused(declaration, why.clone());
            self.unwritten.push(Piece { transmission, evidence, details: Details::default() });
        } else if is_barred {
            ctx.mark(mark!("outbound.refusals_full", limit = "backlog_max"));
        }
        self.finish(transmission, if is_barred { Outcome::Refused(why) } else { Outcome::Unknown }, ctx);
    }

    /// Acts on an entry that is durable, also at boot.
    fn apply(&mut self, number: u64, piece: Piece, ctx: &mut Ctx<'_, Self>) {
        assert!(number < self.log.next(), "the log has the entry");
        self.unoffered.push_back(Queued { entry: number, item: piece.record() });
        let Piece { transmission, evidence, details } = piece;
        match evidence {
            Evidence::Leaves(declaration) => {
                ctx.emit(Fact::Evident { transmission, hash: short(&declaration.hash), bytes: declaration.most.bytes });
                let recovered = Open { call: None, cargo: None, declaration, details, entry: None, refusal: None };
                self.open.entry(transmission).or_insert(recovered).entry = Some(number);
                // The payload leaves only here, once its evidence is durable (O1).
                self.transmit(transmission, ctx);
            }
            Evidence::Ended(outcome, cost) => {
                let item = Settlement { transmission, cost, job: details.job };
                self.unsettled.push_back(Queued { entry: number, item });
                self.finish(transmission, outcome, ctx);
            }
            Evidence::Refused(..) => {}
        }
    }

    /// Tells the sender, and remembers the outcome.
    fn finish(&mut self, transmission: u64, outcome: Outcome, ctx: &mut Ctx<'_, Self>) {
        if let Some(call) = self.open.remove(&transmission).and_then(|open| open.call) {
            tell(call, outcome.clone(), ctx);
        }
        self.outcomes.insert(transmission, outcome);
        self.ended.push_back(transmission);
        // Until the purse has settled a transmission, it would grant it again. So nothing is forgotten meanwhile.
        let unsettled = self.unsettled.front().map(|oldest| oldest.item.transmission);
        while self.ended.len() > self.config.remembered
            && let Some(oldest) = self.ended.pop_front_if(|oldest| Some(*oldest) != unsettled)
        {
            self.outcomes.remove(&oldest);
        }
    }

    /// Starts whatever can start: a write, a settlement, and deliveries to custody.
    fn advance(&mut self, ctx: &mut Ctx<'_, Self>) {
        if !self.unwritten.is_empty() && !ctx.timer_is_set(()) {
            ctx.set_timer((), Duration::ZERO);
        }
        if !self.unsettled.is_empty() && ctx.open::<Settle>() + ctx.open::<SettleJobs>() == 0 {
            let costs = self.unsettled.iter().take(batch_max(ctx)).map(|queued| queued.item);
            if costs.clone().any(|it| it.job.is_some()) {
                ctx.request(readdress(self.config.settle), SettleJobs(costs.collect()), FOREVER);
            } else {
                ctx.request(self.config.settle, Settle(costs.map(|it| (it.transmission, it.cost)).collect()), FOREVER);
            }
        }
        while self.offered.len() < self.config.custody_window
            && let Some(Queued { entry, item: record }) = self.unoffered.pop_front()
        {
            self.offered.insert(ctx.request(self.config.custody, Ingest(record), FOREVER), entry);
        }
    }

    fn backlog(&self) -> usize {
        self.unwritten.len() + self.unoffered.len() + self.offered.len()
    }

    /// Removes the entries from the log that custody and the purse have.
    fn shorten(&mut self, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let queued = [self.unsettled.front().map(|it| it.entry), self.unoffered.front().map(|it| it.entry)];
        let needed = queued.into_iter().chain(self.open.values().map(|open| open.entry)).flatten();
        let start = needed.chain(self.offered.values().copied()).min().unwrap_or(self.log.next());
        assert!(start >= self.log.start(), "nothing that is needed has been cut");
        if start - self.log.start() >= self.config.cut_entries {
            match self.log.cut_before(start, &mut ctx.disk()) {
                Ok(()) => ctx.mark(mark!("outbound.log_cut", start = start)),
                Err(Failure::Refused(_)) => {}
                Err(failure) => return Err(failure.into()),
            }
        }
        Ok(())
    }
}

fn tell(call: Caller, outcome: Outcome, ctx: &mut Ctx<'_, Boundary>) {
    ctx.emit(Fact::Told { transmission: call.transmission(), end: outcome.word().to_owned() });
    match call {
        Caller::Release(call) => call.reply(outcome, ctx),
        Caller::Declare(call) => call.reply(outcome, ctx),
    }
}
