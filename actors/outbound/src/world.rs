//! The carrier and the destination in simulations: takes what arrives, bills it, and answers.

use super::cost::{Amount, Usage};
use super::evidence::Job;
use super::judge::Fact;
use super::message::{Carry, Outcome, Receipt, Refusal, Transmit};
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

component::hears! {
    /// Messages that the world receives.
    #[non_exhaustive]
    pub enum Input {
        /// A payload of a `Release`.
        Transmit(Ask<Transmit>),
        /// A payload of a `Declare`.
        Carry(Ask<Carry>),
    }
}

/// The world.
#[derive(Clone, Debug)]
pub struct WorldV2 {
    config: Arc<Config>,
    /// Messages that have arrived. Connections deliver each once, whatever the network does.
    arrived: BTreeSet<u64>,
    /// The cost of the latest job. Replies repeat it until the next job starts.
    report: Option<Job>,
}

component::forward! {
    World => WorldV2, Ask<Transmit>, Input::Transmit
}

impl Service for WorldV2 {
    type Config = Config;
    type Heard = Input;
    type Timer = ();

    fn boot(config: &Arc<Config>, _: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        Ok(WorldV2 { config: Arc::clone(config), arrived: BTreeSet::new(), report: None })
    }

    fn hear(&mut self, heard: Input, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match heard {
            Input::Transmit(Ask { call, question }) => {
                if let Some(receipt) = self.serve(call.id, question, ctx) {
                    call.answer(receipt.outcome, ctx);
                }
            }
            Input::Carry(Ask { call, question: Carry(question) }) => {
                if let Some(receipt) = self.serve(call.id, question, ctx) {
                    call.answer(receipt, ctx);
                }
            }
        }
        Ok(())
    }
}

impl WorldV2 {
    fn serve(
        &mut self,
        id: u64,
        Transmit { transmission, payload }: Transmit,
        ctx: &mut Ctx<'_, Self>,
    ) -> Option<Receipt> {
        if !self.arrived.insert(id) {
            return None;
        }
        if ctx.random_below(1_000) < self.config.unreached {
            return Some(Outcome::Refused(Refusal::Unsent).into());
        }
        // The bill is computed here from the payload alone, so the judge does not depend on the boundary's arithmetic.
        let request: serde_json::Value = serde_json::from_slice(&payload).unwrap_or_default();
        let (bytes, limit) = (payload.len() as u64, request["max_tokens"].as_u64().unwrap_or(0).min(1_000));
        let (input, output) = (bytes / 2 + 900, ctx.random_below(limit + 1));
        let (hash, money) = (short(blake3::hash(&payload).as_bytes()), (input + 4 * output) * 1_000_000);
        ctx.state(Fact::Arrived { transmission, hash, bytes, tokens: input + output, money });
        if ctx.random_below(1_000) < self.config.unanswered {
            return None;
        }
        let usage = (ctx.random_below(10) > 0).then_some(Usage { input, cached: 0, output });
        let mut receipt = Receipt::from(Outcome::Answered { status: 200, back: 4 * output, usage });
        receipt.details.job = self.report.filter(|_| hash.is_multiple_of(2));
        if usage.is_none() {
            let cost = Amount { bytes: 0, tokens: input + output, money };
            self.report = Some(Job::Reported { key: transmission, cost, is_rough: false });
            receipt.details.job = Some(Job::Started { key: transmission });
        }
        Some(receipt)
    }
}
