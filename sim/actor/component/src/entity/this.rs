//! What the handler of an entity can do.

use super::books::{Entry, Link, Packed, packed};
use super::hosting::Hosting;
use super::{Addressed, Applies, Effect, Entity, Hears, Reminder};
use crate::Facts;
use contract::report::{Input, ProcessEvent, Turn};
use contract::time::nanos;
use contract::{Duration, Fact, Host, Limit, Protocol, Wall};
use serde::Serialize;
use std::fmt::Debug;
use std::ops::Deref;

/// An entity during one of its handlers. Its fields can be read through this, and only [`This::persist`] changes them.
///
/// All that a handler does becomes durable together, or not at all.
pub struct This<'t, E: Entity> {
    pub(super) key: &'t E::Key,
    pub(super) state: &'t mut E,
    pub(super) hosting: &'t Hosting<E::Config>,
    pub(super) host: &'t mut dyn Host,
    pub(super) entries: Vec<Entry>,
    pub(super) facts: Vec<Fact>,
}

impl<E: Entity> Deref for This<'_, E> {
    type Target = E;

    fn deref(&self) -> &E {
        self.state
    }
}

#[allow(clippy::needless_pass_by_value, reason = "what a handler sends is gone, as with a `Ctx`")]
impl<E: Entity> This<'_, E> {
    /// Its key.
    pub fn key(&self) -> &E::Key {
        self.key
    }

    /// The configuration of its type.
    pub fn config(&self) -> &E::Config {
        &self.hosting.own
    }

    /// Stores an event, and applies it at once.
    pub fn persist<V: Debug + Serialize>(&mut self, event: V)
    where
        E: Applies<V>,
    {
        self.tell(|| format!("persists {event:-?}"));
        self.entries.push(Entry::Event(packed(&event)));
        self.state.apply_event(event);
    }

    /// Returns to the default state, which takes no memory. Its calls, effects and reminders go on.
    pub fn clear(&mut self) {
        self.tell(|| "clears its state".to_owned());
        self.entries.push(Entry::Clear);
        *self.state = E::default();
    }

    /// Sends a request to an entity. It takes effect once, after this one's earlier calls to that entity. The handler
    /// that is marked `#[reply]` and takes this type gets the reply.
    pub fn call<Q: Addressed>(&mut self, request: Q)
    where
        E: Hears<Q>,
    {
        self.tell(|| format!("calls {}: {request:-?}", name_of::<Q::Entity>(request.key())));
        let link = Link::to(Q::Entity::NAME, &packed(request.key()), self.hosting.home(Q::Entity::NAME).len());
        self.entries.push(Entry::Call(link, Packed::of(Q::ASKED, &request)));
    }

    /// Asks for an effect on the outside world, which is repeated with one key until it is answered. The handler that is
    /// marked `#[reply]` and takes this type gets the reply.
    pub fn effect<F: Effect>(&mut self, effect: F)
    where
        E: Hears<F>,
    {
        self.tell(|| format!("starts {effect:-?}"));
        // A counter would give the same key to another effect after a restore from a backup.
        let key = u128::from(self.host.random()) << 64 | u128::from(self.host.random());
        self.entries.push(Entry::Effect { key, number: None, effect: Packed::of(F::ASKED, &effect) });
    }

    /// Runs a handler that is marked `#[reminder]` once this time has passed on the wall clock. It replaces an earlier
    /// reminder of that handler.
    pub fn remind<R: Reminder<E>>(&mut self, after: Duration, reminder: R) {
        self.tell(|| format!("sets reminder {reminder:-?} for {after:?}"));
        let due = Wall(self.wall().0.saturating_add_unsigned(nanos(after)));
        self.entries.push(Entry::Remind(due, Packed::of(R::NAME, &reminder)));
    }

    /// Cancels the reminder of this type, if one is set.
    pub fn cancel<R: Reminder<E>>(&mut self) {
        self.tell(|| format!("cancels reminder {}", R::NAME));
        self.entries.push(Entry::Cancel(Protocol::of(R::NAME)));
    }

    /// The node's wall clock, which may jump.
    pub fn wall(&self) -> Wall {
        self.host.wall()
    }

    /// A uniform random number below `bound`, which must not be zero.
    pub fn random_below(&mut self, bound: u64) -> u64 {
        assert!(bound > 0, "no number lies below zero");
        self.host.random_below(bound)
    }

    /// Emits a fact once the handler's work is durable. A crash can fall between the two, so report a state in `fn report`.
    pub fn emit(&mut self, fact: impl Facts) {
        self.facts.push(fact.into_fact().with("actor", name_of::<E>(self.key)));
    }

    /// See [`limit!`](contract::limit!).
    pub fn limit<T: Limit>(&mut self, name: &'static str, least: T, usual: T) -> T {
        let units = self.host.limit(name, least.to_units(), usual.to_units());
        if units == usual.to_units() { usual } else { T::from_units(units) }
    }

    /// Tells reports why the handler runs.
    pub(super) fn begin(&mut self, input: impl Fn() -> Input) {
        self.host.narrate_event(&|| ProcessEvent::Turn(Turn { actor: name_of::<E>(self.key), input: input() }));
    }

    pub(super) fn tell(&mut self, deed: impl Fn() -> String) {
        self.host.narrate_event(&|| ProcessEvent::Remark(deed()));
    }
}

/// As in `order-7`.
pub(super) fn name_of<E: Entity>(key: &E::Key) -> String {
    format!("{}-{}", E::NAME, format!("{key:?}").trim_matches('"'))
}
