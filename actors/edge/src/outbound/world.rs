//! The carrier and the destination in simulations: takes what arrives, bills it, and answers.

use super::cost::Usage;
use super::judge::Fact;
use super::message::{Outcome, Refusal, Transmit};
use super::short;
use component::{Ask, Ctx, Service};
use contract::Halt;
use std::collections::BTreeSet;
use std::sync::Arc;

component::config! {
    /// Configuration of the world.
    pub struct Config {
        unanswered: u64 = count(0, 0..=1_000, "transmissions out of a thousand that get no answer"),
        unreached: u64 = count(0, 0..=1_000, "transmissions out of a thousand for which there is no connection"),
    }
}

/// The world.
#[derive(Clone, Debug)]
pub struct World {
    config: Arc<Config>,
    /// Messages that have arrived. Connections deliver each once, whatever the network does.
    arrived: BTreeSet<u64>,
}

impl Service for World {
    type Config = Config;
    type Heard = Ask<Transmit>;
    type Timer = ();

    fn boot(config: &Arc<Config>, _: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        Ok(World { config: Arc::clone(config), arrived: BTreeSet::new() })
    }

    fn hear(&mut self, Ask { call, question }: Ask<Transmit>, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let Transmit { transmission, payload } = question;
        if !self.arrived.insert(call.id) {
            return Ok(());
        }
        if ctx.random_below(1_000) < self.config.unreached {
            call.answer(Outcome::Refused(Refusal::Unsent), ctx);
            return Ok(());
        }
        // The bill is computed here from the payload alone, so the judge does not depend on the boundary's arithmetic.
        let request: serde_json::Value = serde_json::from_slice(&payload).unwrap_or_default();
        let (bytes, limit) = (payload.len() as u64, request["max_tokens"].as_u64().unwrap_or(0).min(1_000));
        let (input, output) = (bytes / 2 + 900, ctx.random_below(limit + 1));
        let (hash, money) = (short(blake3::hash(&payload).as_bytes()), (input + 4 * output) * 1_000_000);
        ctx.state(Fact::Arrived { transmission, hash, bytes, tokens: input + output, money });
        if ctx.random_below(1_000) >= self.config.unanswered {
            let usage = (ctx.random_below(10) > 0).then_some(Usage { input, cached: 0, output });
            call.answer(Outcome::Answered { status: 200, back: 4 * output, usage }, ctx);
        }
        Ok(())
    }
}
