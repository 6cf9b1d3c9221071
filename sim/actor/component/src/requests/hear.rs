//! What a service can receive, and the macro that declares it.

use super::{Call, OpenRequests, Overdue, Question, Reply, ReplyMessage, Request, RequestMessage, retyped};
use contract::message::{self, Description, Refused};
use contract::{Message, Payload, ProcessId, Protocol};
use std::fmt::Debug;
use std::marker::PhantomData;

/// A kind of input that a service can receive: a request, a reply or a plain message.
#[diagnostic::on_unimplemented(
    message = "an actor cannot hear `{Self}`",
    note = "declare a request with `request!(TheRequest => TheReply = \"component.name/1\");`",
    note = "declare a message without a reply with `message!(TheMessage = \"component.name/1\");`"
)]
pub trait Hear: Sized {
    /// The message on the wire.
    type Wire: Message;

    /// Converts a message from the wire; `None` for a reply to no open request.
    fn hear(wire: Self::Wire, from: ProcessId, asking: &mut OpenRequests) -> Option<Self>;

    /// Converts a request whose deadline has passed, if it is of this kind.
    fn overdue(overdue: Overdue) -> Result<Self, Overdue> {
        Err(overdue)
    }
}

impl<M: Message> Hear for M {
    type Wire = M;

    fn hear(wire: M, _: ProcessId, _: &mut OpenRequests) -> Option<M> {
        Some(wire)
    }
}

impl<Q: Question> Hear for Request<Q> {
    type Wire = RequestMessage<Q>;

    fn hear(
        RequestMessage { id, reply_to, question }: RequestMessage<Q>,
        from: ProcessId,
        _: &mut OpenRequests,
    ) -> Option<Self> {
        Some(Request { call: Call { id, from, reply_to: retyped(reply_to), request: PhantomData }, question })
    }
}

impl<Q: Question> Hear for Reply<Q> {
    type Wire = ReplyMessage<Q>;

    fn hear(ReplyMessage { id, answer }: ReplyMessage<Q>, from: ProcessId, asking: &mut OpenRequests) -> Option<Self> {
        let open = asking.remove((ReplyMessage::<Q>::PROTOCOL, id))?;
        Some(Reply { from, ..open.end(id, Some(answer)) })
    }

    fn overdue(overdue: Overdue) -> Result<Self, Overdue> {
        if overdue.protocol == ReplyMessage::<Q>::PROTOCOL {
            Ok(overdue.open.end(overdue.id, None))
        } else {
            Err(overdue)
        }
    }
}

/// Everything that a service can receive. Declare it with [`hears!`](crate::hears!).
#[diagnostic::on_unimplemented(
    message = "an actor cannot hear `{Self}`, because one of its requests or messages is not declared",
    note = "declare a request with `request!(TheRequest => TheReply = \"component.name/1\");`",
    note = "declare a message without a reply with `message!(TheMessage = \"component.name/1\");`",
    note = "declare an enum of several kinds inside `hears! {{ }}`"
)]
pub trait Heard: Debug + Send + Sized + 'static {
    /// Whether some variant uses `protocol`.
    fn accepts(protocol: Protocol) -> bool;
    /// The message of the variant that uses `protocol`.
    fn describe(protocol: Protocol) -> Option<Description>;
    /// Decodes a message that arrived as bytes.
    fn decode(protocol: Protocol, bytes: &[u8]) -> Result<Box<dyn Payload>, Refused>;
    /// Converts an accepted message into its variant; `None` for a reply to no open request.
    fn hear(payload: Box<dyn Payload>, from: ProcessId, asking: &mut OpenRequests) -> Option<Self>;
    /// Converts a request whose deadline has passed into its variant.
    fn overdue(overdue: Overdue) -> Self;
}

/// A service that receives only one kind of input needs no enum for it.
impl<T: Hear + Debug + Send + 'static> Heard for T {
    fn accepts(protocol: Protocol) -> bool {
        protocol == T::Wire::PROTOCOL
    }

    fn describe(protocol: Protocol) -> Option<Description> {
        (protocol == T::Wire::PROTOCOL).then(Description::of::<T::Wire>)
    }

    fn decode(protocol: Protocol, bytes: &[u8]) -> Result<Box<dyn Payload>, Refused> {
        if protocol != T::Wire::PROTOCOL {
            return Err(Refused::UnknownProtocol(protocol));
        }
        Ok(Box::new(message::decode::<T::Wire>(bytes)?))
    }

    fn hear(payload: Box<dyn Payload>, from: ProcessId, asking: &mut OpenRequests) -> Option<Self> {
        let wire = payload.into_any().downcast::<T::Wire>().ok()?;
        <T as Hear>::hear(*wire, from, asking)
    }

    fn overdue(overdue: Overdue) -> Self {
        match <T as Hear>::overdue(overdue) {
            Ok(heard) => heard,
            Err(overdue) => unreachable!("no variant handles the reply to this request: {overdue:?}"),
        }
    }
}

/// Used by [`hears!`](crate::hears!).
#[doc(hidden)]
pub const fn assert_distinct(mut tags: &[Protocol]) {
    while let [first, rest @ ..] = tags {
        let mut others = rest;
        while let [other, later @ ..] = others {
            assert!(first.0 != other.0, "two protocols of one service have the same tag: rename one");
            others = later;
        }
        tags = rest;
    }
}

/// Defines the enum of everything that a service can receive:
/// `hears! { pub enum Heard { Transfer(Request<Transfer>), Credited(Reply<Credit>), Nudge(Nudge) } }`
#[macro_export]
#[doc(alias = "inbox")]
macro_rules! hears {
    ($(#[$meta:meta])* $vis:vis enum $name:ident { $($(#[$variant_meta:meta])* $variant:ident($type:ty)),+ $(,)? }) => {
        $(#[$meta])*
        #[derive(Clone, Debug)]
        $vis enum $name { $($(#[$variant_meta])* $variant($type)),+ }

        $(impl From<$type> for $name {
            fn from(heard: $type) -> Self {
                $name::$variant(heard)
            }
        })+

        $crate::hears!(@heard [] $name, $($variant($type)),+);
    };
    ($(#[$meta:meta])* $vis:vis enum $name:ident<$generic:ident: $bound:path> {
        $($(#[$variant_meta:meta])* $variant:ident($type:ty)),+ $(,)?
    }) => {
        $(#[$meta])*
        #[derive(Clone, Debug)]
        $vis enum $name<$generic: $bound> { $($(#[$variant_meta])* $variant($type)),+ }

        $(impl<$generic: $bound> From<$type> for $name<$generic> {
            fn from(heard: $type) -> Self {
                $name::$variant(heard)
            }
        })+

        $crate::hears!(@heard [$generic: $bound] $name, $($variant($type)),+);
    };
    (@heard [$($generic:ident: $bound:path)?] $name:ident, $($variant:ident($type:ty)),+) => {
        impl$(<$generic: $bound>)? $crate::requests::Heard for $name$(<$generic>)?
        // The lifetime defers the check to the service, so that a missing declaration is reported once, and not in each line.
        where
            $(for<'deferred> $type: $crate::requests::Hear),+
        {
            fn accepts(protocol: $crate::contract::Protocol) -> bool {
                const {
                    $crate::requests::assert_distinct(&[
                        $(<<$type as $crate::requests::Hear>::Wire as $crate::contract::Message>::PROTOCOL),+
                    ]);
                }
                $(protocol == <<$type as $crate::requests::Hear>::Wire as $crate::contract::Message>::PROTOCOL)||+
            }
            fn describe(protocol: $crate::contract::Protocol) -> Option<$crate::contract::message::Description> {
                None$(.or_else(|| <$type as $crate::requests::Heard>::describe(protocol)))+
            }
            fn decode(
                protocol: $crate::contract::Protocol,
                bytes: &[u8],
            ) -> ::core::result::Result<Box<dyn $crate::contract::Payload>, $crate::contract::message::Refused> {
                $(if protocol == <<$type as $crate::requests::Hear>::Wire as $crate::contract::Message>::PROTOCOL {
                    return <$type as $crate::requests::Heard>::decode(protocol, bytes);
                })+
                Err($crate::contract::message::Refused::UnknownProtocol(protocol))
            }
            fn hear(
                payload: Box<dyn $crate::contract::Payload>,
                from: $crate::contract::ProcessId,
                asking: &mut $crate::requests::OpenRequests,
            ) -> Option<Self> {
                let protocol = payload.protocol();
                $(if protocol == <<$type as $crate::requests::Hear>::Wire as $crate::contract::Message>::PROTOCOL {
                    // Only another build has another type for this protocol, and its payloads arrive as bytes.
                    let wire = payload.into_any().downcast::<<$type as $crate::requests::Hear>::Wire>().ok()?;
                    return <$type as $crate::requests::Hear>::hear(*wire, from, asking).map($name::$variant);
                })+
                None
            }
            fn overdue(overdue: $crate::requests::Overdue) -> Self {
                $(let overdue = match <$type as $crate::requests::Hear>::overdue(overdue) {
                    Ok(heard) => return $name::$variant(heard),
                    Err(overdue) => overdue,
                };)+
                unreachable!("no variant handles the reply to this request: {overdue:?}")
            }
        }
    };
}
