//! The carrier and the destination in simulations: takes what arrives, bills it, and answers.

use super::exchange::{self, Exchange};
use crate::cost::{Amount, Usage};
use crate::evidence::Job;
use crate::facts::Fact;
use crate::message::{Carry, Delayed, Outcome, Receipt, Refusal, Transmit};
use crate::planted::Planted;
use crate::policy::Policy;
use crate::short;
use component::{Ctx, Request, Service};
use contract::Halt;
use std::collections::BTreeSet;
use std::sync::Arc;

component::config! {
    /// Configuration of the world.
    pub struct Config {
        unanswered: u64 = count(0, 0..=1_000, "transmissions out of a thousand that get no answer"),
        unreached: u64 = count(0, 0..=1_000, "transmissions out of a thousand for which there is no connection"),
        planted: Planted = planted(),
    }
}

component::hears! {
    /// Messages that the world receives.
    pub enum Heard {
        /// A payload of a `Release`.
        Transmit(Request<Transmit>),
        /// A payload of a `Declare`.
        Carry(Request<Carry>),
        /// A transmission waits for room in a budget.
        Delayed(Request<Delayed>),
    }
}

/// The world.
#[derive(Clone, Debug)]
pub struct World {
    config: Arc<Config>,
    /// Messages that have arrived. Connections deliver each once, whatever the network does.
    arrived: BTreeSet<u64>,
    /// The cost of the latest job. Replies repeat it until the next job starts.
    report: Option<Job>,
    policy: Arc<Policy>,
}

impl Service for World {
    type Config = Config;
    type Heard = Heard;
    type Timer = ();

    fn boot(config: &Arc<Config>, _: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        Ok(World {
            config: Arc::clone(config),
            arrived: BTreeSet::new(),
            report: None,
            policy: Arc::new(exchange::policy("")),
        })
    }

    fn hear(&mut self, heard: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match heard {
            Heard::Transmit(Request { call, question }) => {
                if let Some(receipt) = self.serve(call.id, question, ctx) {
                    call.reply(receipt.outcome, ctx);
                }
            }
            Heard::Carry(Request { call, question: Carry(question) }) => {
                if let Some(receipt) = self.serve(call.id, question, ctx) {
                    call.reply(receipt, ctx);
                }
            }
            // Some senders give up at once, which races with the grant.
            Heard::Delayed(Request { call, .. }) if ctx.random_below(4) == 0 => call.reply((), ctx),
            Heard::Delayed(_) => {}
        }
        Ok(())
    }
}

impl World {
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
        let bytes = payload.len() as u64;
        let hash = short(blake3::hash(&payload).as_bytes());
        let exchange =
            Exchange::run(transmission, &payload, &self.policy, self.config.planted, &mut |it| ctx.random_below(it));
        if let Some(Exchange { bill, receipt, facts }) = exchange {
            ctx.emit(Fact::Arrived { transmission, hash, bytes, tokens: bill.tokens, money: bill.money });
            for fact in facts {
                ctx.emit(fact);
            }
            return (ctx.random_below(1_000) >= self.config.unanswered).then_some(receipt);
        }
        // The bill is computed here from the payload alone, so the oracle does not depend on the boundary's arithmetic.
        let request: serde_json::Value = serde_json::from_slice(&payload).unwrap_or_default();
        let limit = request["max_tokens"].as_u64().unwrap_or(0).min(1_000);
        let input = bytes / 2 + 900;
        let output = ctx.random_below(limit + 1);
        let money = (input + 4 * output) * 1_000_000;
        ctx.emit(Fact::Arrived { transmission, hash, bytes, tokens: input + output, money });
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
