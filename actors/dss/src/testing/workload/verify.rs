//! `snapshot verify` as a command of the simulated operator, who repeats it until it passes.

use crate::access::{self, Access, Reply};
use crate::controller::Heard;
use crate::records::{Listing, is_needed};
use crate::stream::Stream;
use component::{Ctx, Service};
use consensus::rcs::client::Outcome;
use consensus::rcs::message::Answer;
use consensus::rcs::schema::{Snapshot, keys};
use contract::{Duration, Halt, mark};
use std::sync::Arc;

const RETRY_AFTER: Duration = Duration::from_millis(500);
const READ_BYTES: u64 = 256 << 10;

/// The command.
#[derive(Clone, Debug)]
pub(crate) struct Verify {
    access: Access,
    records: Listing,
    /// The snapshots that are not verified yet. The last one is being read.
    unread: Vec<Stream>,
}

impl Service for Verify {
    type Config = access::Config;
    type Heard = Heard;
    /// Time for the next attempt.
    type Timer = ();

    fn boot(config: &Arc<access::Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        ctx.set_timer((), Duration::ZERO);
        Ok(Verify { access: Access::new(config, ctx), records: Listing::new(keys::snapshots()), unread: Vec::new() })
    }

    fn hear(&mut self, heard: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let reply = match heard {
            Heard::Service(answer) => self.access.hear_service(answer, ctx),
            Heard::Objects(answer) => self.access.hear_objects(answer),
        };
        match reply {
            None => {}
            Some(Reply::Service(Outcome::Answered(Answer::Range(page)))) => {
                if self.records.take(page) {
                    let all: Vec<Snapshot> = self.records.snapshots().map(|(found, _)| found.record).collect();
                    let needed = all.iter().filter(|it| is_needed(it, &all));
                    self.unread = needed.filter_map(|it| it.object.clone()).map(Stream::new).collect();
                    self.read_on(ctx);
                } else {
                    self.access.read(self.records.next(), ctx);
                }
            }
            Some(Reply::Service(_)) => ctx.set_timer((), RETRY_AFTER),
            Some(Reply::Objects(answer)) => match self.unread.last_mut().and_then(|stream| stream.take(answer).err()) {
                None => self.read_on(ctx),
                Some(fault) => {
                    ctx.mark(mark!("dss.verify_failed", why = fault.word()));
                    ctx.set_timer((), RETRY_AFTER);
                }
            },
        }
        Ok(())
    }

    fn wake(&mut self, (): (), ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        self.records = Listing::new(keys::snapshots());
        self.access.read(self.records.next(), ctx);
        Ok(())
    }
}

impl Verify {
    fn read_on(&mut self, ctx: &mut Ctx<'_, Self>) {
        while let Some(stream) = self.unread.last() {
            if let Some(request) = stream.next(READ_BYTES) {
                return self.access.ask(request, ctx);
            }
            self.unread.pop();
        }
        ctx.mark(mark!("workload.done"));
    }
}
