//! What the attribute `entity` declares about a type, and the table through which its process finds each handler.

#![allow(missing_docs, reason = "only the code of the attribute names these")]

use super::books::Packed;
use super::calls::{CallMessage, ResultMessage, Wrap};
use super::effects::{Effect, Outside, Perform, Performed};
use super::entities::Entities;
use super::requests::Relayed;
use super::this::This;
use crate::requests::RequestMessage;
use crate::{Ctx, Question, Settings};
use contract::codec::{self, CodecError};
use contract::layout::Layout;
use contract::message::{self, Description, Refused};
use contract::report::Input;
use contract::{Fact, Message, Payload, ProcessId, Protocol};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::fmt::Debug;

/// A type of entities. Declare it with the attribute [`entity`](macro@super::entity) on its `impl` block.
#[diagnostic::on_unimplemented(
    message = "`{Self}` is not declared as an entity",
    note = "write `#[entity(\"name\", key = u64)]` above its `impl` block"
)]
pub trait Entity: State {
    /// What tells two of them apart.
    type Key: Key;
    /// What all of them are configured with; see [`config!`](crate::config!).
    type Config: Settings;
    /// The name of their process, their requests and their journal.
    const NAME: &'static str;
    #[doc(hidden)]
    const JOURNAL: &'static str;
    #[doc(hidden)]
    const PARTS: &'static [Part<Self>];
    #[doc(hidden)]
    const FORMER: Option<Former<Self>> = None;

    #[doc(hidden)]
    fn reported(&self, _key: &Self::Key) -> Option<Fact> {
        None
    }
}

#[diagnostic::on_unimplemented(message = "`{Self}` cannot be an entity")]
pub trait State: Clone + Debug + Default + Serialize + DeserializeOwned + Send + 'static {}
impl<T: Clone + Debug + Default + Serialize + DeserializeOwned + Send + 'static> State for T {}

#[diagnostic::on_unimplemented(message = "`{Self}` cannot be the key of an entity")]
pub trait Key: Clone + Debug + Ord + Serialize + DeserializeOwned + Send + 'static {}
impl<T: Clone + Debug + Ord + Serialize + DeserializeOwned + Send + 'static> Key for T {}

/// The event is a parameter, so that its type may be private.
#[diagnostic::on_unimplemented(
    message = "`{V}` is not the event of `{Self}`",
    note = "pass the type that its `fn apply` takes"
)]
pub trait Applies<V>: Entity {
    fn apply_event(&mut self, event: V);
}

/// A request to an entity.
#[diagnostic::on_unimplemented(
    message = "`{Self}` is no request to an entity",
    note = "each `pub fn` of an entity declares one, which is named after it; an effect is started with `this.effect`"
)]
pub trait Addressed: Question {
    type Entity: Entity;
    /// The protocols between the processes of entities.
    const CALL: &'static str;
    const RESULT: &'static str;
    const RELAYED: &'static str;
    const IS_QUERY: bool;

    fn key(&self) -> &<Self::Entity as Entity>::Key;
    fn handle(self, this: &mut This<'_, Self::Entity>) -> Self::Answer;
}

#[diagnostic::on_unimplemented(
    message = "`{Self}` has no handler for the reply to `{Q}`",
    note = "add `#[reply] fn name(this: &mut This<Self>, request: {Q}, reply: ..)` to its `impl` block"
)]
pub trait Hears<Q: Question>: Entity {
    fn hear(this: &mut This<'_, Self>, request: Q, reply: Q::Answer);
}

#[diagnostic::on_unimplemented(
    message = "`{Self}` is no reminder of `{E}`",
    note = "write `#[reminder]` above a handler, which declares one that is named after it"
)]
pub trait Reminder<E: Entity>: Debug + Serialize + DeserializeOwned {
    const NAME: &'static str;

    fn handle(self, this: &mut This<'_, E>);
}

/// How to read the state as an earlier build has stored it.
pub struct Former<E> {
    pub(super) layout: fn() -> &'static Layout,
    pub(super) decode: fn(&[u8]) -> Result<E, CodecError>,
}

impl<E> Former<E> {
    pub const fn of<T: DeserializeOwned + Into<E>>() -> Former<E> {
        Former { layout: Layout::of::<T>, decode: |bytes| codec::decode_large::<T>(bytes).map(T::into) }
    }
}

/// A type that entities store or send.
pub struct Part<E: Entity> {
    pub(super) name: &'static str,
    tag: Protocol,
    pub(super) layout: fn() -> &'static Layout,
    /// Whether a stored one decodes.
    pub(super) check: fn(&Packed) -> Result<(), CodecError>,
    pub(super) inlets: [Option<Inlet<E>>; 3],
    pub(super) kind: Kind<E>,
}

pub(super) enum Kind<E: Entity> {
    Event(fn(&mut E, &[u8]) -> Result<(), CodecError>),
    Request,
    /// A call to the entities of this name.
    Call(&'static str, Wrap),
    Effect {
        perform: fn(u128, &Packed) -> Box<dyn Payload>,
        simulate: fn(&Packed, &mut Outside<'_>) -> Box<dyn Payload>,
    },
    Reminder(fn(&Packed, &mut This<'_, E>)),
}

type Decode = fn(&[u8]) -> Result<Box<dyn Payload>, Refused>;
type Hear<E> = fn(&mut Entities<E>, ProcessId, Box<dyn Payload>, &mut Ctx<'_, Entities<E>>);

/// A message that a process of entities accepts.
pub(super) struct Inlet<E: Entity> {
    pub protocol: Protocol,
    pub describe: fn() -> Description,
    pub decode: Decode,
    pub hear: Hear<E>,
}

/// A message with its handler.
pub(super) trait Arrives<E: Entity>: Message {
    fn arrive(self, entities: &mut Entities<E>, from: ProcessId, ctx: &mut Ctx<'_, Entities<E>>);
}

impl<E: Entity> Inlet<E> {
    pub const fn of<M: Arrives<E>>() -> Option<Inlet<E>> {
        Some(Inlet {
            protocol: M::PROTOCOL,
            describe: Description::of::<M>,
            decode: |bytes| Ok(Box::new(message::decode::<M>(bytes)?)),
            hear: |entities, from, payload, ctx| {
                // Only another build has another type for this protocol, and its payloads arrive as bytes.
                if let Ok(message) = payload.into_any().downcast::<M>() {
                    message.arrive(entities, from, ctx);
                }
            },
        })
    }
}

/// The name under which a journal has the layout of the events.
pub(super) const EVENT: &str = "event";

/// A call or an effect.
#[diagnostic::on_unimplemented(
    message = "`{Self}` is neither a request to an entity nor an effect",
    note = "declare an effect with `effect!({Self} => TheReply = \"service.name/1\", |effect, outside| ..);`"
)]
pub trait Outgoing<E: Entity> {
    const PART: Part<E>;
}

impl<E: Entity> Part<E> {
    pub const fn event<V: DeserializeOwned>() -> Part<E>
    where
        E: Applies<V>,
    {
        let kind = Kind::Event(|state: &mut E, bytes| codec::decode_large(bytes).map(|it| state.apply_event(it)));
        Part::of::<V, V>(EVENT, [None, None, None], kind)
    }

    pub const fn request<Q: Addressed<Entity = E>>() -> Part<E> {
        let inlets = [Inlet::of::<RequestMessage<Q>>(), Inlet::of::<CallMessage<Q>>(), Inlet::of::<Relayed<Q>>()];
        Part::of::<Q, (Q, Q::Answer)>(Q::ASKED, inlets, Kind::Request)
    }

    pub const fn call<Q: Addressed>() -> Part<E>
    where
        E: Hears<Q>,
    {
        let call = |origin, packed: &Packed| Box::new(CallMessage::<Q> { origin, request: packed.value() }) as _;
        let (inlets, kind) = ([Inlet::of::<ResultMessage<Q>>(), None, None], Kind::Call(Q::Entity::NAME, call));
        Part::of::<Q, (Q, Q::Answer)>(Q::ASKED, inlets, kind)
    }

    pub const fn effect<F: Effect>() -> Part<E>
    where
        E: Hears<F>,
    {
        let kind = Kind::Effect {
            perform: |key, packed| Box::new(Perform::<F> { key, effect: packed.value() }),
            simulate: |packed, outside| {
                Box::new(Performed::<F> { key: outside.key(), reply: packed.value::<F>().simulate(outside) })
            },
        };
        Part::of::<F, (F, F::Answer)>(F::ASKED, [Inlet::of::<Performed<F>>(), None, None], kind)
    }

    pub const fn reminder<R: Reminder<E>>() -> Part<E> {
        let kind = Kind::<E>::Reminder(|packed, this| {
            let reminder = packed.value::<R>();
            this.begin(|| Input::Own(format!("wakes for reminder {reminder:-?}")));
            reminder.handle(this);
        });
        Part::of::<R, R>(R::NAME, [None, None, None], kind)
    }

    /// `L` also has the reply to a `T`.
    const fn of<T: DeserializeOwned, L: DeserializeOwned>(
        name: &'static str,
        inlets: [Option<Inlet<E>>; 3],
        kind: Kind<E>,
    ) -> Part<E> {
        Part {
            name,
            tag: Protocol::of(name),
            layout: Layout::of::<L>,
            check: |packed| packed.try_value::<T>().map(drop),
            inlets,
            kind,
        }
    }

    /// That of a stored call, effect or reminder.
    pub(super) fn of_pending(kind: Protocol) -> Option<&'static Part<E>> {
        E::PARTS.iter().find(|part| !matches!(part.kind, Kind::Event(_) | Kind::Request) && part.tag == kind)
    }
}
