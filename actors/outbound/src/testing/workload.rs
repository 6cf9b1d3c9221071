//! Programs that ask a model outside. Some requests contain keys, and some are forbidden.

use super::exchange::{self, Call};
use crate::cost::MONEY_UNIT;
use crate::facts::Fact;
use crate::message::{Declare, Release, Transmit, readdress};
use crate::placeholder::Naming;
use crate::policy::Policy;
use crate::request::{Request, examine};
use component::client::Driver;
use component::{Client, Ctx, To};
use edge_protocol::planted::Planted;
use std::sync::Arc;

/// After so many requests, a sender's budgets get another name, period and scope. They still cover the same requests.
const CHANGE_POLICY_AFTER: u64 = 20;

component::config! {
    /// Configuration of a sender.
    pub struct Config {
        boundaries: Vec<To<Release>> = at("boundary", "boundary"),
        world: To<Transmit> = at("world", "service"),
        payload_bytes: u64 = bytes(200, 1..=60_000, "longest text of a transmission"),
        budget_bytes: u64 = count(100_000, 0..=1_000_000_000, "bytes that may leave in all"),
        budget_tokens: u64 = count(1_000_000, 0..=1_000_000_000, "tokens that may be used in all"),
        budget_money: u64 = count(1_000, 0..=1_000_000, "money that may be spent in all; a transmission costs about 3"),
        planted: Planted = planted(),
    }
}

/// A sender.
#[derive(Clone, Debug)]
pub struct Sender {
    config: Config,
    policy: Arc<Policy>,
    sent: u64,
}

impl Client for Sender {
    type Config = Config;
    type Question = Release;

    fn new(config: &Config) -> Self {
        Sender { config: config.clone(), policy: policy(config, "", ""), sent: 0 }
    }

    fn next(&mut self, ctx: &mut Ctx<'_, Driver<Self>>) -> (To<Release>, Release) {
        let (to, declare) = self.draw(false, ctx);
        (to, declare.release)
    }
}

/// A sender that declares its requests as the gateway does.
#[derive(Clone, Debug)]
pub(crate) struct DeclaringSender(Sender);

impl Client for DeclaringSender {
    type Config = Config;
    type Question = Declare;

    fn new(config: &Config) -> Self {
        DeclaringSender(Sender::new(config))
    }

    fn next(&mut self, ctx: &mut Ctx<'_, Driver<Self>>) -> (To<Declare>, Declare) {
        if self.0.sent == CHANGE_POLICY_AFTER {
            self.0.policy = policy(&self.0.config, "-new", ", per = 'month', purposes = ['review']");
        }
        self.0.sent += 1;
        let (to, declare) = self.0.draw(ctx.random_below(3) > 0, ctx);
        (readdress(to), declare)
    }
}

fn policy(config: &Config, suffix: &str, keys: &str) -> Arc<Policy> {
    let Config { budget_bytes, budget_tokens, budget_money, .. } = config;
    Arc::new(exchange::policy(&format!(
        "budgets.volume{suffix} = {{ bytes = {budget_bytes}, tokens = {budget_tokens}{keys} }}
        budgets.cost{suffix} = {{ money = {budget_money}{keys} }}"
    )))
}

impl Sender {
    /// Draws a [`Call`] in a vendor's format, or else a bare prompt, which may start a job.
    fn draw<C: Client>(&self, is_call: bool, ctx: &mut Ctx<'_, Driver<C>>) -> (To<Release>, Declare) {
        let Config { budget_bytes: bytes, budget_tokens: tokens, budget_money, .. } = self.config;
        ctx.emit(Fact::Budget { bytes, tokens, money: budget_money * MONEY_UNIT });
        let boundary = ctx.random_below(self.config.boundaries.len() as u64) as usize;
        let purpose = if ctx.random_below(20) == 0 { "gossip" } else { "review" };
        if is_call {
            let call = Call::new(ctx.random() as u32, ctx.random_below(self.config.payload_bytes) as u16);
            let examined = call.examine(&self.policy, purpose, self.config.planted);
            return (self.config.boundaries[boundary], examined.declare(self.config.world));
        }
        let words = ctx.random_below(self.config.payload_bytes) / 17;
        let mut text: String = (0..=words).map(|_| format!("{:016x} ", ctx.random())).collect();
        if ctx.random_below(2) == 0 {
            text += &format!("sk-{:024}", ctx.random());
        }
        let payload = format!(r#"{{"model":"m","max_tokens":{},"prompt":"{text}"}}"#, ctx.random_below(1_000));
        let request = Request { destination: "model", purpose, payload: payload.as_bytes(), ..Request::default() };
        let naming = Naming::new(&[0; 32], None, request.destination, request.sender);
        (
            self.config.boundaries[boundary],
            examine(&self.policy, &request, naming, self.config.planted).declare(self.config.world),
        )
    }
}
