//! Effects on the outside world. A real node's program performs them, and a scenario simulates them.

use super::books::{Entry, Pending, unpacked};
use super::entities::{Entities, Tick, chore};
use super::this::name_of;
use super::{Arrives, Entity, Hears, Kind, Part};
use crate::{Ctx, Facts, Question};
use contract::calls::Retry;
use contract::report::Input;
use contract::{Duration, Host, Message, Payload, ProcessId, Time};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use xxhash_rust::xxh3::xxh3_64_with_seed;

const RETRY: Retry = Retry { first: Duration::from_secs(1), longest: Duration::from_secs(10), deadline: None };
/// How long a simulated service takes, usually and when it is slow.
const LATENCY: [Duration; 3] = [Duration::from_millis(1), Duration::from_millis(100), Duration::from_secs(5)];
/// Then messages get their turn.
const TURN: usize = 256;

/// Something that an entity asks of the outside world. Declare it with [`effect!`](crate::effect!).
#[diagnostic::on_unimplemented(
    message = "`{Self}` is not declared as an effect",
    note = "write `effect!({Self} => TheReply = \"service.name/1\", |effect, outside| ..);`, or use `this.call` for an entity"
)]
pub trait Effect: Question {
    /// What stands for the outside service in a scenario.
    fn simulate(self, outside: &mut Outside<'_>) -> Self::Answer;
}

/// Declares an effect with its reply, its name, and the closure that stands for the outside service in scenarios:
/// `effect!(Charge => bool = "payments.charge/1", |charge, outside| outside.chance(0.8));`
#[macro_export]
macro_rules! effect {
    ($effect:ty => $answer:ty = $name:literal, $simulate:expr $(,)?) => {
        $crate::request!($effect => $answer = $name);

        impl $crate::entity::Effect for $effect {
            fn simulate(self, outside: &mut $crate::entity::Outside<'_>) -> $answer {
                let simulate: fn(Self, &mut $crate::entity::Outside<'_>) -> $answer = $simulate;
                simulate(self, outside)
            }
        }

        impl<E: $crate::entity::entity::Hears<$effect>> $crate::entity::entity::Outgoing<E> for $effect {
            const PART: $crate::entity::entity::Part<E> = $crate::entity::entity::Part::effect::<$effect>();
        }
    };
}

/// An outside service in a scenario. It may get an effect several times, and then draws the same each time, like a service
/// that knows its key.
pub struct Outside<'o> {
    key: u128,
    draws: u64,
    host: &'o mut dyn Host,
}

impl Outside<'_> {
    /// The key that all attempts at this effect share.
    pub fn key(&self) -> u128 {
        self.key
    }

    /// `true` with this probability.
    pub fn chance(&mut self, probability: f64) -> bool {
        (self.random_below(1 << 32) as f64) < probability * (1_u64 << 32) as f64
    }

    /// A uniform random number below `bound`.
    pub fn random_below(&mut self, bound: u64) -> u64 {
        self.draws += 1;
        contract::step::below(xxh3_64_with_seed(&self.key.to_le_bytes(), self.draws), bound)
    }

    /// Emits a fact about what the service has done.
    pub fn emit(&mut self, fact: impl Facts) {
        self.host.mark(fact.into_fact());
    }
}

/// Asks the program of a node for an attempt.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Perform<F: Effect> {
    /// The same for all attempts.
    pub key: u128,
    /// What to do.
    pub effect: F,
}

/// Its answer.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Performed<F: Effect> {
    /// That of the attempt.
    pub key: u128,
    /// What the service has replied.
    pub reply: F::Answer,
}

impl<F: Effect> Message for Perform<F> {
    const NAME: &'static str = F::ASKED;
}

impl<F: Effect> Message for Performed<F> {
    const NAME: &'static str = F::ANSWERED;
}

/// What a restart forgets about effects.
#[derive(Clone, Default)]
pub(super) struct Attempts {
    /// Those that wait for the commit of their batch.
    pub begun: Vec<u128>,
    /// By time and key.
    agenda: BTreeMap<(Time, u128), Step>,
}

#[derive(Clone)]
enum Step {
    /// It has had so many attempts.
    Attempt(u32),
    /// A simulated reply arrives.
    Reply(Box<dyn Payload>),
}

impl Attempts {
    pub fn of(begun: Vec<u128>) -> Attempts {
        Attempts { begun, agenda: BTreeMap::new() }
    }

    fn add(&mut self, mut at: Time, key: u128, step: Step) {
        while self.agenda.contains_key(&(at, key)) {
            at.0 += 1;
        }
        self.agenda.insert((at, key), step);
    }
}

impl<E: Entity> Entities<E> {
    /// Everything must be durable.
    pub(super) fn begin_effects(&mut self, ctx: &mut Ctx<'_, Self>) {
        if !self.attempts.begun.is_empty() {
            for key in std::mem::take(&mut self.attempts.begun) {
                self.attempts.add(ctx.now(), key, Step::Attempt(0));
            }
            ctx.set_timer(Tick::Effects, Duration::ZERO);
        }
    }

    pub(super) fn attempt_effects(&mut self, ctx: &mut Ctx<'_, Self>) {
        chore(String::new, "looks after its effects", ctx);
        for _ in 0..TURN {
            let Some(first) = self.attempts.agenda.first_entry().filter(|it| it.key().0 <= ctx.now()) else { break };
            match first.remove_entry() {
                (_, Step::Reply(reply)) => self.dispatch(ctx.me(), reply, ctx),
                ((_, key), Step::Attempt(count)) => self.attempt(key, count + 1, ctx),
            }
        }
        if let Some(((at, _), _)) = self.attempts.agenda.first_key_value() {
            ctx.wake_at(Tick::Effects, *at);
        }
    }

    fn attempt(&mut self, key: u128, count: u32, ctx: &mut Ctx<'_, Self>) {
        let Some((_, Pending { key: owner, packed })) = self.stored.books.effects.get(&key) else { return };
        let Some(Kind::Effect { perform, simulate }) = Part::<E>::of_pending(packed.kind).map(|it| &it.kind) else {
            unreachable!("a recovery refuses an effect that this build lacks")
        };
        self.attempts.add(ctx.now() + RETRY.wait(count, ctx.random()), key, Step::Attempt(count));
        chore(|| name_of::<E>(&unpacked(owner)), "asks an outside service", ctx);
        if self.config.is_real {
            return ctx.parts().0.send(ProcessId::OUTSIDE, perform(key, packed));
        } else if ctx.choose("effect.request_lost") {
            return;
        }
        let reply = simulate(packed, &mut Outside { key, draws: 0, host: ctx.parts().0 });
        if !ctx.choose("effect.reply_lost") {
            let longest = LATENCY[1 + usize::from(ctx.choose("effect.slow"))];
            let at = ctx.now() + ctx.random_between(LATENCY[0], longest);
            self.attempts.add(at, key, Step::Reply(reply));
        }
    }
}

impl<E: Hears<F>, F: Effect> Arrives<E> for Performed<F> {
    fn arrive(self, all: &mut Entities<E>, from: ProcessId, ctx: &mut Ctx<'_, Entities<E>>) {
        // Any client could send one.
        let open = all.stored.books.effects.get(&self.key).filter(|_| from == ctx.me() && all.takes_work());
        let Some((_, Pending { key, packed })) = open.filter(|(_, it)| it.packed.is(F::ASKED)).cloned() else { return };
        all.run(&key, ctx, |this| {
            let effect = packed.value::<F>();
            this.begin(|| Input::Own(format!("hears from outside: {:-?} (reply to {effect:-?})", self.reply)));
            E::hear(this, effect, self.reply);
        });
        all.record(&key, Entry::Performed(self.key), ctx);
    }
}
