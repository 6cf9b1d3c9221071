//! The service that runs all entities of one type on a node, and commits their work in batches.

use super::books::{Entry, unpacked};
use super::calls::Traffic;
use super::effects::Attempts;
use super::hosting::{Census, Config};
use super::journal::Journal;
use super::recovery::{Identity, Recovery, Stored};
use super::this::{This, name_of};
use super::{Arrives, Defect, Entity, Inlet};
use crate::requests::{Heard, OpenRequests, Overdue};
use crate::{Ctx, Service};
use contract::message::{Description, Refused};
use contract::report::{Input, ProcessEvent, Turn, is_story};
use contract::{Blob, Duration, Fact, Halt, Payload, ProcessId, Protocol, Wall};
use log::Failure;
use std::collections::BTreeSet;
use std::fmt;
use std::marker::PhantomData;
use std::sync::Arc;

/// The wait after the disk has refused a batch, or the first node has not answered.
const RETRY: Duration = Duration::from_millis(250);
/// A batch with so many entries is committed at once, because a busy process may never come to its timer.
const BATCH_ENTRIES: usize = 4_096;

/// The process that runs the entities `E` of a node. Name it after them in [`roles!`](crate::roles!):
/// `"order" => Entities<Order>`.
#[derive(Clone)]
pub struct Entities<E: Entity> {
    pub(super) config: Arc<Config<E>>,
    pub(super) stored: Stored<E>,
    journal: Journal,
    batch: Batch,
    /// Whether the journal has this build's layouts.
    is_current: bool,
    /// Whether the disk has refused the batch. Nothing is added to it then.
    is_stalled: bool,
    pub(super) traffic: Traffic,
    pub(super) attempts: Attempts,
    /// The reminder that its timer is set for.
    pub(super) next_reminder: Option<Wall>,
}

/// What is not durable yet, and all that waits for it.
#[derive(Clone, Debug, Default)]
struct Batch {
    entries: Vec<Entry>,
    /// The entities that have an entry.
    keys: BTreeSet<Blob>,
    facts: Vec<Fact>,
    messages: Vec<Held>,
}

#[derive(Clone, Debug)]
pub(super) struct Held {
    /// The key of the entity that sends it.
    pub sender: Blob,
    pub to: ProcessId,
    pub child: u64,
    pub payload: Box<dyn Payload>,
}

/// The timers of [`Entities`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Tick {
    Commit,
    Census,
    Calls,
    Effects,
    Reminders,
}

/// A message that [`Entities`] accept.
pub struct Mail<E> {
    from: ProcessId,
    payload: Box<dyn Payload>,
    entity: PhantomData<fn() -> E>,
}

impl<E: Entity> Entities<E> {
    const CENSUS: &'static Option<Inlet<E>> = &Inlet::of::<Census>();

    pub(super) fn inlets() -> impl Iterator<Item = &'static Inlet<E>> {
        E::PARTS.iter().flat_map(|part| &part.inlets).chain([Self::CENSUS]).flatten()
    }

    fn inlet(protocol: Protocol) -> Option<&'static Inlet<E>> {
        Self::inlets().find(|inlet| inlet.protocol == protocol)
    }

    pub(super) fn dispatch(&mut self, from: ProcessId, payload: Box<dyn Payload>, ctx: &mut Ctx<'_, Self>) {
        if let Some(inlet) = Self::inlet(payload.protocol()) {
            (inlet.hear)(self, from, payload, ctx);
        }
    }

    pub(super) fn nodes(&self) -> u32 {
        self.config.home(E::NAME).len() as u32
    }

    /// Whether a handler may add to the batch. Whatever is turned away comes again.
    pub(super) fn takes_work(&self) -> bool {
        self.stored.identity.is_some() && !self.is_stalled
    }

    /// Whether all that it has done is durable.
    pub(super) fn is_committed(&self) -> bool {
        self.batch.entries.is_empty() && self.is_current
    }

    /// Runs a handler of an entity.
    pub(super) fn run<R>(
        &mut self,
        key: &Blob,
        ctx: &mut Ctx<'_, Self>,
        handler: impl FnOnce(&mut This<'_, E>) -> R,
    ) -> R {
        let (typed, mut fresh) = (unpacked::<E::Key>(key), None);
        let state = self.stored.entities.get_mut(&typed).unwrap_or_else(|| fresh.insert(E::default()));
        let (entries, facts) = Default::default();
        let mut this = This { key: &typed, state, hosting: &self.config, host: ctx.parts().0, entries, facts };
        let result = handler(&mut this);
        let This { entries, facts, .. } = this;
        match (entries.iter().rfind(|entry| matches!(entry, Entry::Event(_) | Entry::Clear)), fresh) {
            (Some(Entry::Clear), _) => _ = self.stored.entities.remove(&typed),
            (Some(_), Some(fresh)) => _ = self.stored.entities.insert(typed, fresh),
            _ => {}
        }
        if !entries.is_empty() {
            self.batch.entries.push(Entry::Key(key.clone()));
        }
        self.batch.facts.extend(facts);
        for entry in entries {
            self.record(key, entry, ctx);
        }
        result
    }

    /// Adds an entry for an entity to the batch.
    pub(super) fn record(&mut self, key: &Blob, mut entry: Entry, ctx: &mut Ctx<'_, Self>) {
        assert!(self.takes_work(), "a batch that the disk has refused stays as it is");
        if let Entry::Effect { key, .. } = &mut entry {
            // Only a test's host draws the same numbers twice.
            while self.stored.books.effects.contains_key(key) {
                *key = key.wrapping_add(1);
            }
            self.attempts.begun.push(*key);
        }
        let facts = self.delivery_facts(&entry, ctx.parts().0.in_production());
        self.batch.facts.extend(facts);
        self.stored.books.apply(key, &entry, ctx.now());
        self.batch.entries.push(entry);
        self.batch.keys.insert(key.clone());
    }

    /// Sends a message once all that its entity has done is durable.
    pub(super) fn hold(&mut self, message: Held, ctx: &mut Ctx<'_, Self>) {
        if !self.batch.keys.contains(&message.sender) || self.config.planted.has(Defect::RepliesEarly) {
            self.send(message, ctx);
        } else if !self.is_stalled {
            self.batch.messages.push(message);
        }
    }

    pub(super) fn send(&self, Held { sender, to, child, payload }: Held, ctx: &mut Ctx<'_, Self>) {
        chore(|| name_of::<E>(&unpacked(&sender)), "goes on", ctx);
        ctx.parts().0.send_to_child(to, child, payload);
    }

    /// Follows each event. A timer that is due at once fires after the messages that wait, which then share the batch.
    fn settle(&mut self, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        if self.batch.entries.len() + self.batch.messages.len() >= BATCH_ENTRIES && !self.is_stalled {
            return self.commit(ctx);
        }
        if self.stored.identity.is_some() && !self.is_committed() && !ctx.timer_is_set(Tick::Commit) {
            ctx.set_timer(Tick::Commit, Duration::ZERO);
        }
        Ok(())
    }

    fn commit(&mut self, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        chore(String::new, "commits its journal", ctx);
        self.is_stalled = match self.write(ctx) {
            Ok(()) => false,
            Err(Failure::Refused(_)) => true,
            Err(failure) => return Err(failure.into()),
        };
        if self.is_stalled {
            ctx.set_timer(Tick::Commit, RETRY);
            return Ok(());
        }
        ctx.cancel_timer(Tick::Commit);
        let Batch { keys, facts, messages, .. } = std::mem::take(&mut self.batch);
        facts.into_iter().for_each(|fact| ctx.mark(fact));
        keys.iter().for_each(|key| self.report(&unpacked(key), ctx));
        messages.into_iter().for_each(|message| self.send(message, ctx));
        self.stored.books.forget_replies(self.config.replies, self.config.replies_for, ctx.now());
        self.go_on(ctx);
        Ok(())
    }

    /// Starts what has become durable.
    fn go_on(&mut self, ctx: &mut Ctx<'_, Self>) {
        self.send_new_calls(ctx);
        self.begin_effects(ctx);
        self.await_reminder(ctx);
    }

    /// A snapshot has the batch too.
    fn write(&mut self, ctx: &mut Ctx<'_, Self>) -> Result<(), Failure> {
        let Some(identity) = self.stored.identity else { unreachable!("only a journal that has begun has a batch") };
        if !self.is_current || self.journal.wants_snapshot(ctx) {
            let mut snapshot = self.stored.snapshot(identity);
            snapshot.retain(|entry| match entry {
                Entry::Replied(..) => !self.config.planted.has(Defect::SnapshotLacksReplies),
                Entry::Floor { .. } | Entry::Took { .. } => !self.config.planted.has(Defect::SnapshotLacksCalls),
                _ => true,
            });
            match self.journal.replace(&snapshot, ctx) {
                Err(Failure::Refused(_)) if self.is_current => {}
                written => return written.map(|()| self.is_current = true),
            }
        }
        self.journal.append(&self.batch.entries, ctx)
    }

    fn report(&self, key: &E::Key, ctx: &mut Ctx<'_, Self>) {
        let fact = self.stored.entities.get(key).map_or_else(|| E::default().reported(key), |it| it.reported(key));
        if let Some(fact) = fact {
            ctx.mark(fact.with("actor", name_of::<E>(key)));
        }
    }

    fn begin_journal(&mut self, ctx: &mut Ctx<'_, Self>) {
        self.stored.identity = Some(Identity { journal: ctx.random(), node: self.config.node, nodes: self.nodes() });
    }

    fn take_census(&mut self, ctx: &mut Ctx<'_, Self>) {
        match self.stored.identity {
            Some(_) => {}
            None if self.config.node == 0 => self.begin_journal(ctx),
            None => {
                ctx.parts().0.send(self.config.home(E::NAME)[0], Box::new(Census::Ask { nodes: self.nodes() }));
                ctx.set_timer(Tick::Census, RETRY);
            }
        }
    }

    /// Refuses a journal whose keys, or whose calls, would belong on other nodes now.
    fn check_nodes(&self) -> Result<(), Halt> {
        let own = self.stored.identity.map(|it| (E::NAME, it.nodes));
        let waiting = self.stored.books.outboxes.iter().filter_map(|(link, it)| Some((link, it.items.front()?)));
        let called = waiting.map(|(link, call)| (super::calls::callee::<E>(&call.packed).0, link.nodes));
        for (name, then) in own.into_iter().chain(called) {
            let now = self.config.home(name).len();
            if now != then as usize {
                let journal = E::JOURNAL;
                return Err(Halt::permanent(format!(
                    "{journal} was written when `{name}` had {then} nodes, but now it has {now}. Entities cannot move to \
                     other nodes: list {then} again"
                )));
            }
        }
        match self.stored.identity.map(|it| it.node).filter(|node| *node != self.config.node) {
            Some(node) => Err(Halt::permanent(format!(
                "{} is that of node {node} of this role: use this node's own disk",
                E::JOURNAL
            ))),
            None => Ok(()),
        }
    }
}

/// Tells reports that the framework now works for an entity, or for all.
pub(super) fn chore<S: Service>(actor: impl Fn() -> String, words: &'static str, ctx: &mut Ctx<'_, S>) {
    ctx.parts().0.narrate_event(&|| ProcessEvent::Turn(Turn { actor: actor(), input: Input::Chore(words) }));
}

impl<E: Entity> Service for Entities<E> {
    type Config = Config<E>;
    type Heard = Mail<E>;
    type Timer = Tick;

    fn boot(config: &Arc<Config<E>>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let mut recovery = Recovery::new(ctx.now());
        let journal = Journal::open(E::JOURNAL, ctx.random(), &mut ctx.disk(), &mut |batch| recovery.replay(batch))?;
        let (stored, is_current) =
            recovery.finish().map_err(|why| Failure::OtherVersion { file: E::JOURNAL.to_owned(), why })?;
        let attempts = Attempts::of(stored.books.effects.keys().copied().collect());
        let (config, (batch, is_stalled, traffic, next_reminder)) = (Arc::clone(config), Default::default());
        let mut all =
            Entities { config, stored, journal, batch, is_current, is_stalled, traffic, attempts, next_reminder };
        all.check_nodes()?;
        if all.stored.identity.is_none() {
            chore(String::new, "starts", ctx);
        }
        all.recovered_facts(ctx.parts().0.in_production()).into_iter().for_each(|fact| ctx.mark(fact));
        all.stored.entities.keys().for_each(|key| all.report(key, ctx));
        all.go_on(ctx);
        all.take_census(ctx);
        all.settle(ctx)?;
        Ok(all)
    }

    fn hear(&mut self, Mail { from, payload, .. }: Mail<E>, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        self.dispatch(from, payload, ctx);
        self.settle(ctx)
    }

    fn wake(&mut self, tick: Tick, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match tick {
            Tick::Commit => return self.commit(ctx),
            Tick::Census => {
                chore(String::new, "waits for the first node", ctx);
                self.take_census(ctx);
            }
            Tick::Calls => self.repeat_calls(ctx),
            Tick::Effects => self.attempt_effects(ctx),
            Tick::Reminders => self.run_reminders(ctx),
        }
        self.settle(ctx)
    }
}

impl<E: Entity> Arrives<E> for Census {
    fn arrive(self, all: &mut Entities<E>, from: ProcessId, ctx: &mut Ctx<'_, Entities<E>>) {
        chore(String::new, "counts its nodes", ctx);
        match self {
            Census::Ask { nodes } | Census::Confirmed { nodes } if nodes != all.nodes() => {
                all.note_other_nodes(nodes, ctx);
            }
            Census::Ask { nodes } if all.is_current => ctx.parts().0.send(from, Box::new(Census::Confirmed { nodes })),
            Census::Confirmed { .. } if all.stored.identity.is_none() => all.begin_journal(ctx),
            _ => {}
        }
    }
}

impl<E: Entity> Heard for Mail<E> {
    fn accepts(protocol: Protocol) -> bool {
        Entities::<E>::inlet(protocol).is_some()
    }

    fn describe(protocol: Protocol) -> Option<Description> {
        Entities::<E>::inlet(protocol).map(|inlet| (inlet.describe)())
    }

    fn decode(protocol: Protocol, bytes: &[u8]) -> Result<Box<dyn Payload>, Refused> {
        (Entities::<E>::inlet(protocol).ok_or(Refused::UnknownProtocol(protocol))?.decode)(bytes)
    }

    fn hear(payload: Box<dyn Payload>, from: ProcessId, _: &mut OpenRequests) -> Option<Self> {
        Some(Mail { from, payload, entity: PhantomData })
    }

    fn overdue(overdue: Overdue) -> Self {
        unreachable!("entities repeat their calls themselves: {overdue:?}")
    }
}

impl<E> fmt::Debug for Mail<E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.payload.fmt(f)
    }
}

/// A story shows only the entities.
impl<E: Entity> fmt::Debug for Entities<E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let is_story = is_story(f);
        let mut fields = f.debug_struct("Entities");
        fields.field(E::NAME, &self.stored.entities);
        if !is_story {
            fields.field("books", &self.stored.books).field("batch", &self.batch).field("journal", &self.journal);
        }
        fields.finish()
    }
}
