//! Takes a relay or mesh out of readiness while it reads no server's stream.

use super::intake::Intake;
use component::{Ctx, Service};
use contract::{Duration, Time, mark};

/// Even an idle server replies every few seconds.
const STALLED_AFTER: Duration = Duration::from_secs(30);

/// The time of the last progress; `None` while stalled.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Watchdog(Option<Time>);

impl Watchdog {
    pub(crate) fn progress<S: Service>(&mut self, ctx: &mut Ctx<'_, S>) {
        if self.0.replace(ctx.now()).is_none() {
            ctx.mark(mark!("intake.following"));
        }
    }

    pub(crate) fn check<S: Service>(&mut self, intake: &Intake, ctx: &mut Ctx<'_, S>) {
        // Having no server, or only throttled ones, is a good reason to read nothing.
        if intake.servers().zip(0..).all(|(_, server)| intake.is_slowed(server, ctx.now())) {
            self.progress(ctx);
        } else if self.0.take_if(|last| ctx.now().since(*last) > STALLED_AFTER).is_some() {
            ctx.mark(mark!("intake.servers_lost"));
        }
    }
}
