//! Uses [`crate::rcs::bulk`], one request at a time: writes and reads values that fit into no message, and creates, counts,
//! deletes and watches more keys at once than an ordinary transaction may. It ends by reading every value.

use super::writer::{bytes_of, read_fact};
use crate::rcs::bulk::{self, Progress, Reply, Request, Transfer};
use crate::rcs::limits::NO_SPACE;
use crate::rcs::message::{Answer, Ask, Change, Done, Keys, Operation, OperationId, Read, Refusal};
use crate::rcs::message::{Step, StepDone, Transaction, Watch};
use crate::testing::oracles::revisions::Fact;
use component::{Ctx, Service, To, once};
use contract::history::{self, Op};
use contract::{Blob, Duration, Halt, Value, mark};
use std::ops::Range;
use std::sync::Arc;

/// The numbers of its values, for the oracle. Other writers have lower ones.
const VALUES: Range<u64> = 100..103;
/// The keys of a batch, and the length of each in bytes.
const BATCH_KEYS: u64 = 200;
const BATCH_KEY_BYTES: usize = 200;
/// The wait before a member that could not serve a step, or the next one, is asked again.
const PAUSE: Duration = Duration::from_millis(50);

component::config! {
    /// Configuration of the workload.
    pub struct Config {
        members: Vec<To<bulk::Step>> = at("rcs", "member"),
        operations: u64 = count(12, 0..=1_000, "writes, reads and batches before the client reads all values back"),
        think: Duration = millis(1_000, 1..=5_000, "time between two operations, on average"),
        patience: Duration = millis(500, 100..=5_000, "timeout before the next member is asked"),
        largest: usize = bytes(1_100 << 10, 1 << 10..=1_500 << 10, "the largest value"),
    }
}

/// The purpose of the open request.
#[derive(Clone, Copy, Debug)]
enum Purpose {
    Session,
    Write { value: u64 },
    Read,
    Create { batch: u64 },
    Count { batch: u64 },
    Delete { batch: u64 },
    Watch,
}

#[derive(Clone, Debug)]
struct Open {
    purpose: Purpose,
    transfer: Transfer,
    /// The id of the present step. Its repetitions have the same, so that a late reply counts.
    step: u64,
}

#[derive(Clone, Debug)]
pub(crate) struct Bulk {
    config: Arc<Config>,
    /// The operation in the history that stands for all its work.
    id: u64,
    /// Operations that have not ended. The last ones read one value each.
    left: u64,
    /// The last write of its session.
    session: Option<OperationId>,
    /// The slot of the member to ask.
    member: usize,
    /// Whether it last went to another member without a pause. Members with outdated views could name each other.
    is_redirected: bool,
    open: Option<Open>,
}

impl Service for Bulk {
    type Config = Config;
    type Heard = component::Reply<bulk::Step>;
    type Timer = ();

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let id = ctx.random();
        let left = config.operations + VALUES.end - VALUES.start;
        ctx.invoke(Op { id, action: "verify", input: Value::from(left) });
        ctx.set_timer((), Duration::ZERO);
        Ok(Bulk { config: Arc::clone(config), id, left, session: None, member: 0, is_redirected: false, open: None })
    }

    fn hear(&mut self, heard: Self::Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let Some(open) = &mut self.open else { unreachable!("a step was asked") };
        let next = (self.member + 1) % self.config.members.len();
        match heard.answer.unwrap_or(Progress::Retry { leader: None }) {
            Progress::Retry { leader } => {
                self.member = leader.map_or(next, |slot| slot as usize);
                // The member has also forwarded the step, and the reply to that counts only while the step is open.
                self.is_redirected = leader.is_some() && !self.is_redirected;
                if self.is_redirected {
                    self.send(ctx);
                } else {
                    ctx.set_timer_about((), PAUSE);
                }
            }
            progress => {
                self.is_redirected = false;
                match open.transfer.hear(progress).map_err(|error| Halt::new(error.to_string()))? {
                    Some(reply) => self.on_reply(reply, ctx)?,
                    None => {
                        open.step = ctx.random();
                        self.send(ctx);
                    }
                }
            }
        }
        Ok(())
    }

    fn wake(&mut self, (): (), ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        if self.open.is_some() {
            self.send(ctx);
            return Ok(());
        }
        if self.session.is_none() {
            let id = OperationId { session: ctx.random(), ..OperationId::default() };
            return self.begin(
                Purpose::Session,
                &Request::Plain(Ask::Do { id, operation: Operation::OpenSession }),
                ctx,
            );
        }
        let values = VALUES.end - VALUES.start;
        let (kind, nth) =
            if self.left <= values { (0, self.left - 1) } else { (ctx.random_below(4), ctx.random_below(values)) };
        if kind == 3 {
            let batch = ctx.random();
            let put = |nth| Step::Put { key: batch_key(batch, nth), value: Vec::new().into(), lease: 0 };
            return self.write(Purpose::Create { batch }, (0..BATCH_KEYS).map(put).collect(), ctx);
        }
        ctx.emit(Fact::Requested { key: VALUES.start + nth });
        let key: Blob = format!("large/{nth}").into_bytes().into();
        if kind == 0 {
            return self.begin(Purpose::Read, &Request::Plain(Ask::Read(read(Keys::One(key)))), ctx);
        }
        let value = ctx.random() << 32 | (self.config.largest as u64 >> ctx.random_below(6));
        self.write(Purpose::Write { value }, vec![Step::Put { key, value: bytes_of(value).into(), lease: 0 }], ctx)
    }
}

impl Bulk {
    fn write(&mut self, purpose: Purpose, then: Vec<Step>, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let Some(id) = &mut self.session else { unreachable!("a session is opened first") };
        id.number += 1;
        let request = Request::Wide { id: *id, transaction: Transaction { then, ..Transaction::default() } };
        self.begin(purpose, &request, ctx)
    }

    fn begin(&mut self, purpose: Purpose, request: &Request, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let transfer = Transfer::new(ctx.random(), request, ctx.message_bytes_max());
        let transfer = transfer.map_err(|error| Halt::new(error.to_string()))?;
        self.open = Some(Open { purpose, transfer, step: ctx.random() });
        self.send(ctx);
        Ok(())
    }

    fn send(&self, ctx: &mut Ctx<'_, Self>) {
        let Some(Open { transfer, step, .. }) = &self.open else { unreachable!("a request is open") };
        ctx.request_with_id(*step, self.config.members[self.member], transfer.step(), once(self.config.patience));
    }

    fn on_reply(&mut self, reply: Reply, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let Some(Open { purpose, .. }) = self.open.take() else { unreachable!("a request is open") };
        match (purpose, reply) {
            (Purpose::Session, Reply::Plain(Answer::Done { done: Done::Session(session), .. })) => {
                self.session = Some(OperationId { session, ..OperationId::default() });
                return self.wake((), ctx);
            }
            (_, Reply::Plain(Answer::Refused(Refusal::NoSession))) => self.session = None,
            (Purpose::Write { value }, Reply::Plain(Answer::Done { revision, .. })) => {
                ctx.emit(Fact::Written { value, revision });
            }
            (_, Reply::Plain(Answer::Refused(Refusal::Invalid(why)))) if why == NO_SPACE => {
                if let Purpose::Write { value } = purpose {
                    ctx.emit(Fact::Refused { value });
                }
            }
            (Purpose::Read, Reply::Plain(Answer::Range(range))) => ctx.emit(read_fact(&range)),
            (Purpose::Create { batch }, Reply::Plain(Answer::Done { .. })) => {
                return self.begin(Purpose::Count { batch }, &Request::Count(read(batch_keys(batch))), ctx);
            }
            (Purpose::Count { batch }, Reply::Count(BATCH_KEYS)) => {
                return self.write(Purpose::Delete { batch }, vec![Step::Delete(batch_keys(batch))], ctx);
            }
            (Purpose::Delete { batch }, Reply::Plain(Answer::Done { revision, done })) => {
                let steps = vec![StepDone::Deleted(BATCH_KEYS)];
                assert!(done == Done::Transacted { held: true, steps }, "a batch is deleted once: {done:?}");
                let watch = Watch { keys: batch_keys(batch), from: revision, limit: 1 };
                return self.begin(Purpose::Watch, &Request::Plain(Ask::Watch(watch)), ctx);
            }
            (Purpose::Watch, Reply::Plain(Answer::Changes { from, changes, .. })) => {
                let is_due = |change: &&Change| matches!(change, Change::Deleted { revision, .. } if *revision == from);
                assert!(changes.iter().filter(is_due).count() as u64 == BATCH_KEYS, "a revision is watched whole");
                ctx.mark(mark!("bulk.batch_watched"));
            }
            (Purpose::Watch, Reply::Plain(Answer::Refused(Refusal::Compacted(_)))) => {}
            (purpose, reply) => panic!("unexpected reply to {purpose:?}: {reply:?}"),
        }
        self.left -= 1;
        if self.left > 0 {
            ctx.set_timer_about((), self.config.think);
        } else {
            ctx.complete(history::Done { id: self.id, outcome: history::Outcome::Ok, output: Value::from(self.left) });
            ctx.mark(mark!("workload.done"));
        }
        Ok(())
    }
}

fn read(keys: Keys) -> Read {
    Read { keys, revision: 0, limit: 0, linearizable: true, traced: 0 }
}

fn batch_keys(batch: u64) -> Keys {
    Keys::Prefix(format!("batch/{batch}/").into_bytes().into())
}

fn batch_key(batch: u64, nth: u64) -> Blob {
    format!("batch/{batch}/{nth:0BATCH_KEY_BYTES$}").into_bytes().into()
}
