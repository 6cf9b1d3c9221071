//! The intermittent uplink: forwards submissions to the primary while it is up, and forgets them when it goes down.
//!
//! ```text
//!        after `up`, jittered: everything in flight is forgotten
//!   Up ----------------------------------------------------------> Down
//!     <----------------------------------------------------------
//!                     after `down`, jittered
//! ```

use crate::message::Submit;
use component::{Call, Ctx, Reply, Request, Service, To};
use contract::calls::Retry;
use contract::{Duration, Halt, mark};
use std::collections::BTreeMap;
use std::sync::Arc;

component::config! {
    /// Configuration of an uplink.
    pub struct Config {
        primary: To<Submit> = at("primary", "ledger"),
        up: Duration = millis(5_000, 1_000..=60_000, "how long the uplink is up at a time, on average"),
        down: Duration = millis(1_000, 0..=10_000, "how long the uplink is down at a time, on average; 0 for never"),
        uplink_queue: usize = count(128, 1..=1_024, "submissions in flight on the uplink"),
        uplink_timeout: Duration = millis(3_000, 500..=30_000, "timeout after which the uplink drops a submission"),
    }
}

component::hears! {
    /// Messages that the uplink handles.
    pub enum Heard {
        /// A worker submits a record.
        Submit(Request<Submit>),
        /// The primary answers.
        Submitted(Reply<Submit>),
    }
}

/// The uplink of one edge node.
#[derive(Clone, Debug)]
pub struct Uplink {
    config: Arc<Config>,
    is_up: bool,
    /// Unanswered submissions. The primary is asked under the workers' own ids, which start at random numbers.
    in_flight: BTreeMap<u64, Call<Submit>>,
}

impl Service for Uplink {
    type Config = Config;
    type Heard = Heard;
    /// Time to go up or down.
    type Timer = ();

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        assert!(config.uplink_queue > 0, "knobs have their least values");
        let uplink = Uplink { config: Arc::clone(config), is_up: true, in_flight: BTreeMap::new() };
        if !config.down.is_zero() {
            uplink.schedule_change(ctx);
        }
        Ok(uplink)
    }

    fn hear(&mut self, heard: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match heard {
            Heard::Submit(Request { call, question }) => self.carry(call, question, ctx),
            Heard::Submitted(Reply { id, answer, .. }) => {
                if let Some(call) = self.in_flight.remove(&id)
                    && let Some(reply) = answer
                {
                    call.reply(reply, ctx);
                }
            }
        }
        assert!(self.in_flight.len() <= self.config.uplink_queue, "the queue is bounded");
        Ok(())
    }

    fn wake(&mut self, (): (), ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        if self.is_up {
            ctx.mark(mark!("uplink.down", dropped = self.in_flight.len()));
            for id in std::mem::take(&mut self.in_flight).into_keys() {
                ctx.forget::<Submit>(id);
            }
        } else {
            ctx.mark(mark!("uplink.up"));
        }
        self.is_up = !self.is_up;
        self.schedule_change(ctx);
        Ok(())
    }
}

impl Uplink {
    /// Sets the timer for the next change.
    fn schedule_change(&self, ctx: &mut Ctx<'_, Self>) {
        ctx.set_timer_about((), if self.is_up { self.config.up } else { self.config.down });
    }

    /// Forwards a submission to the primary; a retry by the worker is forwarded too.
    fn carry(&mut self, call: Call<Submit>, question: Submit, ctx: &mut Ctx<'_, Self>) {
        if !self.is_up {
            ctx.mark(mark!("uplink.refused"));
        } else if self.in_flight.len() >= self.config.uplink_queue && !self.in_flight.contains_key(&call.id) {
            ctx.mark(mark!("uplink.full"));
        } else {
            self.in_flight.insert(call.id, call);
            let timeout = self.config.uplink_timeout;
            let retry = Retry { first: timeout, longest: timeout, deadline: Some(timeout) };
            ctx.request_with_id(call.id, self.config.primary, question, retry);
        }
    }
}
