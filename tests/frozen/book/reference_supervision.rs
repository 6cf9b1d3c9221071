//! The examples of book/src/reference/supervision.md.

mod example_1 {
use std::collections::BTreeMap;
use std::sync::Arc;
use stormproof::actor::{Ctx, Halt, Request, Service, config, request};
use stormproof::storage::Log;
use stormproof::supervision::{Restart, Supervision};
use stormproof::{actor::*, oracle::*, testing::*, workload::*};

#[derive(Clone, Debug, serde::Serialize, serde::Deserialize)]
pub struct Job(u64);
request!(Job => u64 = "pool.job/1");

config! { pub struct Pool { workers: u64 = count(4, 1..=64, "workers in the pool") } }

impl Service for Pool {
    type Config = Pool;
    type Heard = Request<Job>;
    type Timer = ();

    fn supervision(_: &Pool) -> Option<Supervision> {
        Some(Supervision { times: 20, ..Supervision::restart(Restart::One) })
    }

    fn boot(config: &Arc<Pool>, _: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        Ok(Pool::clone(config))
    }

    fn hear(&mut self, request: Request<Job>, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let &Job(job) = request.body();
        let name = format!("worker-{}", job % self.workers);
        let worker = ctx.child_or_spawn::<Worker>(&name, &Arc::new(()))?;
        request.call.pass_on(worker.to(), Job(job), ctx);
        Ok(())
    }
}

#[derive(Clone, Debug, serde::Serialize, serde::Deserialize)]
struct Entry {
    job: u64,
    receipt: u64,
}

#[derive(Clone, Debug)]
struct Worker {
    log: Log<Entry>,
    receipts: BTreeMap<u64, u64>,
}

impl Service for Worker {
    type Config = ();
    type Heard = Request<Job>;
    type Timer = ();

    fn boot(_: &Arc<()>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let mut receipts = BTreeMap::new();
        let log = Log::open("jobs.log", ctx, |entry: Entry| {
            receipts.insert(entry.job, entry.receipt);
        })?;
        Ok(Worker { log, receipts })
    }

    fn hear(&mut self, request: Request<Job>, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let &Job(job) = request.body();
        if !self.receipts.contains_key(&job) {
            let receipt = ctx.random();
            self.log.append(&Entry { job, receipt }, ctx)?;
            self.receipts.insert(job, receipt);
        }
        request.call.reply(self.receipts[&job], ctx);
        Ok(())
    }
}
config! { pub struct Customer { pool: To<Job> = at("pool", "main") } }
facts! { pub enum Fact { Got { job: u64, receipt: u64 } = "pool.got" } }
impl Client for Customer {
    type Config = Customer;
    type Question = Job;
    fn new(config: &Customer) -> Self { config.clone() }
    fn next(&mut self, ctx: &mut Ctx<'_, Driver<Self>>) -> (To<Job>, Job) { (self.pool, Job(ctx.random_below(40))) }
    fn answered(&mut self, _: u64, Job(job): Job, receipt: u64, ctx: &mut Ctx<'_, Driver<Self>>) { ctx.emit(Fact::Got { job, receipt }) }
}
#[derive(Clone, Default)]
struct Receipts(BTreeMap<u64, u64>);
impl Oracle for Receipts {
    type Fact = Fact;
    const NAME: &'static str = "receipts";
    const ABOUT: &'static str = "a job has one receipt";
    const INVARIANTS: &'static [&'static str] = &["R1", Violation::MARKS];
    fn see(&mut self, Fact::Got { job, receipt }: Fact, _: &Observed) -> Result<(), Violation> {
        if *self.0.entry(job).or_insert(receipt) == receipt { Ok(()) } else { Err(Self::broken("R1", "a job was done twice", format!("job {job}"))) }
    }
}
roles! {
    system "pool": "a pool of workers" { "main" => Pool }
    client "customer": "hands in jobs" { "main" => Driver<Customer> }
}
fn main() {
    use stormproof::testing::FaultKind as F;
    // The pool has no second build and no second process, and never reads the date, so these would never take effect.
    let idle = [F::VersionSkew, F::ProcessLoss, F::OtherUsers, F::ClockSkew, F::ClockJump, F::ClockFreeze, F::LeapSecond];
    let kinds = F::ALL.into_iter().filter(|kind| !kind.damages() && !idle.contains(kind));
    let faults: String = kinds.map(|kind| format!("[[fault]]\nkind = '{}'\nevery = '10ms..8s'\nlasts = '50ms..1s'\n", kind.name())).collect();
    let scenario = format!("title = 'pool'\nnodes = {{ pool = 1 }}\nlimits.requests = 100\nworkload = [{{ name = 'customer' }}]\n{faults}");
    let oracles = [vec![oracle::<Receipts>()], stormproof::testing::general_oracles()].concat();
    Test::text(&Registry { roles: roles(), oracles, ..Registry::default() }, &scenario).seeds(0..300).run();
}
}
