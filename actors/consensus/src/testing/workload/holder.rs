//! A holder: campaigns for a lock under a lease, writes to the resource behind it, and releases the lock.
//!
//! ```text
//!              Next                 the key is created, or was ours
//!   idle ---------------> campaign ---------------------------------> holding
//!    ^  ^                    |  lease, transaction                     | renews; writes with its token
//!    |  +--- not ours -------+                                         |
//!    +------------- the lease may be over, a later holder wrote, or it has had it for long enough
//! ```
//!
//! The lock is the key `elections/{name}`: whoever creates it has the lock until their lease ends. The revision that
//! created it is the fencing token, which every write of a holder carries. A holder
//! counts its lease from when it *sent* the request that was answered, by its monotonic clock, less a margin for clock
//! drift. Writes that are in flight when it stops may arrive later; the token decides then.

use crate::planted::Planted;
use crate::rcs::client::{self, Client, Ended, Outcome};
use crate::rcs::lease::Lease;
use crate::rcs::limits::NO_SPACE;
use crate::rcs::message::{Answer, Ask, Done, Operation, Refusal, Transaction};
use crate::rcs::schema::Invalid;
use crate::rcs::schema::election::{self, Standing};
use crate::resource::Write;
use component::{Ctx, Service, To};
use contract::time::nanos;
use contract::{Duration, Fact, Halt, Time, mark};
use std::collections::BTreeMap;
use std::sync::Arc;

component::config! {
    /// Configuration of a holder.
    pub struct Config {
        index: u32 = nth(),
        service: Arc<client::Config> = part(),
        /// The resource that the lock protects.
        resource: To<Write> = at("rcs_resource", "resource"),
        locks: u32 = count(1, 1..=16, "locks for which holders campaign"),
        rounds: u64 = count(3, 0..=1_000, "how often each holder acquires its lock"),
        ttl: Duration = millis(2_000, 100..=60_000, "a lease's time to live"),
        drift_ppm: u64 =
            count(50_000, 0..=500_000, "by how much two clocks may differ in rate, in millionths; as in `rcs`"),
        hold: Duration = millis(3_000, 10..=60_000, "how long a lock is held, on average"),
        patience: Duration = millis(300, 10..=10_000, "time between two tries to get a lock, on average"),
        write_every: Duration = millis(200, 1..=10_000, "time between two writes of a holder, on average"),
        planted: Planted = planted(),
    }
}

impl Config {
    /// The lock that it campaigns for.
    fn lock(&self) -> String {
        format!("lock-{}", self.index % self.locks)
    }
}

component::hears! {
    /// Messages that a holder receives.
    pub enum Heard {
        /// From members.
        Service(component::Reply<Ask>),
        /// From the resource.
        Written(component::Reply<Write>),
    }
}

/// The holder's timers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    /// Time for the next attempt.
    Next,
    /// Time to renew the lease.
    Renew,
    /// The lease may have ended.
    Expire,
    /// It has held the lock for long enough.
    Leave,
    /// Time for the next write.
    Write,
}

/// The shortest time between two checks of the clock.
const LOOK: Duration = Duration::from_millis(5);

/// One holder.
#[derive(Clone, Debug)]
pub struct Holder {
    config: Arc<Config>,
    service: Client,
    /// Open requests to the service, by ticket.
    asked: BTreeMap<u64, Asked>,
    /// Unique to this incarnation.
    nonce: u64,
    /// How often it has held the lock.
    rounds: u64,
    lease: Option<Lease>,
    phase: Phase,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    /// It does not want the lock now.
    Idle,
    /// It wants the lock, and has one open request about it.
    Campaign,
    /// It believes that it has the lock.
    Holding {
        /// The fencing token: the revision that created the key.
        token: u64,
    },
}

/// The purpose of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Asked {
    /// To get a lease for the campaign.
    Lease,
    /// To get the lock.
    Lock,
    /// To renew this lease.
    Renewal(Lease),
    /// To release the lock.
    End,
}

impl Service for Holder {
    type Config = Config;
    type Heard = Heard;
    type Timer = Timer;

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        assert!(config.service.retry.deadline.is_some(), "a holder gives up some time");
        let mut holder = Holder {
            service: Client::with_backoff(Arc::clone(&config.service), ctx),
            asked: BTreeMap::new(),
            nonce: ctx.random(),
            rounds: 0,
            lease: None,
            phase: Phase::Idle,
            config: Arc::clone(config),
        };
        holder.rest(ctx);
        Ok(holder)
    }

    fn hear(&mut self, heard: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match heard {
            Heard::Service(heard) => {
                if let Some(ended) = self.service.hear(heard, ctx) {
                    self.on_ended(ended, ctx);
                }
            }
            // A write that was given up may still arrive: the resource checks its token.
            Heard::Written(write) => {
                if write.answer == Some(false) && self.phase == (Phase::Holding { token: write.question.traced }) {
                    self.lose(ctx);
                }
            }
        }
        Ok(())
    }

    fn wake(&mut self, timer: Timer, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match timer {
            Timer::Next => self.campaign(ctx),
            Timer::Renew => self.renew(ctx),
            Timer::Expire => self.watch_the_clock(ctx),
            Timer::Leave => self.leave(ctx),
            Timer::Write => self.write(ctx),
        }
        Ok(())
    }
}

impl Holder {
    fn ask(&mut self, what: Asked, operation: Operation, ctx: &mut Ctx<'_, Self>) {
        let ticket = self.service.write(operation, 0, ctx);
        self.asked.insert(ticket, what);
    }

    fn on_ended(&mut self, ended: Ended, ctx: &mut Ctx<'_, Self>) {
        let Some(what) = self.asked.remove(&ended.ticket) else { unreachable!("every ticket was asked for") };
        match (what, ended.outcome) {
            (Asked::End, _) => {}
            (Asked::Lease | Asked::Lock, Outcome::Unknown | Outcome::Unsent) => self.rest(ctx),
            (Asked::Lease, Outcome::Answered(Answer::Done { done: Done::Granted { lease, ttl_ms }, .. })) => {
                let Config { drift_ppm, planted, .. } = *self.config;
                self.lease = Some(Lease::granted(lease, ttl_ms, ended.sent, ctx.wall(), drift_ppm, planted));
                self.state_held(self.lease, ctx);
                self.campaign(ctx);
            }
            (Asked::Lock, Outcome::Answered(Answer::Refused(Refusal::NoLease))) => {
                if let Some(lease) = self.lease.take() {
                    ctx.mark(mark!("lease.refused", lease = lease.number));
                }
                self.rest(ctx);
            }
            (Asked::Lock, Outcome::Answered(Answer::Refused(Refusal::Invalid(why)))) if why == NO_SPACE => {
                self.rest(ctx);
            }
            (Asked::Lock, Outcome::Answered(answer)) => match election::standing(&answer) {
                Ok(standing) => self.look(&standing, ctx),
                Err(why) => panic!("a campaign for {}: {why}", self.config.lock()),
            },
            (Asked::Renewal(lease), outcome) => self.renewed(lease, &outcome, ended.sent, ctx),
            (what, outcome) => panic!("{what:?} for {} was answered {outcome:?}", self.config.lock()),
        }
    }

    /// Waits for the next attempt, or reports that the holder is done.
    fn rest(&mut self, ctx: &mut Ctx<'_, Self>) {
        self.phase = Phase::Idle;
        if self.rounds < self.config.rounds {
            ctx.set_timer_about(Timer::Next, self.config.patience);
        } else {
            ctx.mark(mark!("workload.done", client = self.config.index));
        }
    }

    /// Takes the next step towards the lock: a lease that lasts long enough, then the key.
    fn campaign(&mut self, ctx: &mut Ctx<'_, Self>) {
        self.phase = Phase::Campaign;
        let lasts = |lease: &Lease| lease.until().since(ctx.now()) > self.config.ttl / 2;
        match self.lease.filter(lasts) {
            Some(lease) => {
                let stand = election::stand(&self.config.lock(), &self.name(), lease.number);
                self.ask(Asked::Lock, transact(stand), ctx);
            }
            None => {
                let ttl_ms = u64::try_from(self.config.ttl.as_millis()).unwrap_or(u64::MAX);
                self.ask(Asked::Lease, Operation::Grant { ttl_ms }, ctx);
            }
        }
    }

    /// Checks who has the lock. An earlier campaign with an unknown outcome may have won it.
    fn look(&mut self, standing: &Standing, ctx: &mut Ctx<'_, Self>) {
        let lease = self.lease.map_or(0, |lease| lease.number);
        let token = match standing {
            Standing::Won { token } => Some(*token),
            Standing::Lost(row) => (*row.value == *self.name().as_bytes() && row.lease == lease).then_some(row.created),
        };
        match token.filter(|_| self.believes(ctx)) {
            Some(token) => self.acquire(token, ctx),
            None => self.rest(ctx),
        }
    }

    fn acquire(&mut self, token: u64, ctx: &mut Ctx<'_, Self>) {
        self.phase = Phase::Holding { token };
        if let Some(lease) = &mut self.lease {
            lease.fence(token);
        }
        ctx.mark(self.about(mark!("lock.acquired"), token));
        ctx.set_timer_about(Timer::Leave, self.config.hold);
        self.renew_later(ctx);
        self.watch_the_clock(ctx);
        self.write(ctx);
    }

    /// Whether it believes that its lease still runs.
    fn believes(&self, ctx: &Ctx<'_, Self>) -> bool {
        self.lease.is_some_and(|lease| lease.is_held(ctx.now(), ctx.wall()))
    }

    fn watch_the_clock(&mut self, ctx: &mut Ctx<'_, Self>) {
        match self.lease.filter(|_| self.believes(ctx)) {
            Some(lease) => ctx.set_timer(Timer::Expire, lease.until().since(ctx.now()).max(LOOK)),
            None => self.lose(ctx),
        }
    }

    /// Schedules the next renewal: a third of the time to live after the last answered one was sent, or after now.
    fn renew_later(&mut self, ctx: &mut Ctx<'_, Self>) {
        let Some(lease) = self.lease else { return };
        let due = lease.renew_at().since(ctx.now());
        let wait = if due.is_zero() { self.config.ttl / 3 } else { due };
        ctx.set_timer(Timer::Renew, wait);
    }

    fn renew(&mut self, ctx: &mut Ctx<'_, Self>) {
        if let (Phase::Holding { .. }, Some(lease)) = (self.phase, self.lease) {
            self.ask(Asked::Renewal(lease), Operation::Renew { lease: lease.number }, ctx);
            self.renew_later(ctx);
        }
    }

    /// Handles the outcome of a renewal. Its promise holds even if this holder no longer uses the lease.
    fn renewed(&mut self, mut lease: Lease, outcome: &Outcome, sent: Time, ctx: &mut Ctx<'_, Self>) {
        let acts = self.lease.is_some_and(|now| now.number == lease.number);
        match outcome {
            Outcome::Answered(Answer::Done { done: Done::Renewed { .. }, .. }) => {
                lease.renewed(sent, ctx.wall());
                self.state_held(Some(lease), ctx);
                if let (Phase::Holding { token }, Some(held), true) = (self.phase, &mut self.lease, acts) {
                    held.renewed(sent, ctx.wall());
                    if self.believes(ctx) {
                        ctx.mark(self.about(mark!("lock.acquired"), token));
                        self.renew_later(ctx);
                    }
                    self.watch_the_clock(ctx);
                }
            }
            Outcome::Answered(Answer::Refused(Refusal::NoLease)) => {
                ctx.mark(mark!("lease.refused", lease = lease.number));
                if acts {
                    self.lease = None;
                    self.lose(ctx);
                }
            }
            Outcome::Unknown | Outcome::Unsent => {}
            Outcome::Answered(answer) => panic!("a renewal for {} was answered {answer:?}", self.config.lock()),
        }
    }

    /// Reports for how long the service has promised to keep the lease.
    fn state_held(&self, lease: Option<Lease>, ctx: &mut Ctx<'_, Self>) {
        let Some(lease) = lease else { return };
        let span = nanos(lease.until().since(ctx.now()));
        if span > 0 {
            ctx.mark(mark!("lease.held", lease = lease.number, span = span, drift_ppm = self.config.drift_ppm));
        }
    }

    fn write(&mut self, ctx: &mut Ctx<'_, Self>) {
        let (Phase::Holding { token }, Some(lease)) = (self.phase, self.lease) else { return };
        if !self.believes(ctx) {
            return self.lose(ctx);
        }
        let write = Write { lock: self.config.lock(), token: lease.token(), traced: token };
        ctx.request(self.config.resource, write, self.config.service.retry);
        ctx.set_timer_about(Timer::Write, self.config.write_every);
    }

    /// Stops acting as the holder.
    fn lose(&mut self, ctx: &mut Ctx<'_, Self>) {
        let Phase::Holding { token } = self.phase else { return };
        ctx.mark(self.about(mark!("lock.released"), token));
        self.rounds += 1;
        for timer in [Timer::Renew, Timer::Expire, Timer::Leave, Timer::Write] {
            ctx.cancel_timer(timer);
        }
        self.rest(ctx);
    }

    /// Releases the lock: revokes the lease, deletes the key, or lets the lease run out.
    fn leave(&mut self, ctx: &mut Ctx<'_, Self>) {
        let (Phase::Holding { token }, Some(lease)) = (self.phase, self.lease.take()) else { return };
        self.lose(ctx);
        match ctx.random_below(3) {
            0 => {
                ctx.mark(mark!("lease.given_up", lease = lease.number));
                self.ask(Asked::End, Operation::Revoke { lease: lease.number }, ctx);
            }
            1 => {
                let resign = election::resign(&self.config.lock(), token);
                self.ask(Asked::End, transact(resign), ctx);
            }
            _ => {}
        }
    }

    /// A name for each time that a holder has the lock.
    fn name(&self) -> String {
        format!("holder-{}.{:x}.{}", self.config.index, self.nonce, self.rounds)
    }

    fn about(&self, fact: Fact, token: u64) -> Fact {
        fact.with("lock", self.config.lock()).with("holder", self.name()).with("token", token)
    }
}

fn transact(transaction: Result<Transaction, Invalid>) -> Operation {
    Operation::Transact(transaction.unwrap_or_else(|why| unreachable!("a lock's name is part of a key: {why}")))
}
