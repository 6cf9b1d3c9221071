//! Messages: typed at both ends, type-erased in between.
//!
//! A [`Message`] is one protocol's wire enum or struct. An [`Inbox`] is the enum of all
//! protocols that a process accepts. Hosts carry messages as `Box<dyn Payload>`; the
//! receiving inbox uses the protocol to convert them back, from a value or from bytes.

use crate::codec::{self, CodecError};
use crate::layout::Layout;
use serde::{Serialize, de::DeserializeOwned};
use std::any::Any;
use std::fmt::{self, Debug};

/// A protocol's tag on the wire: a hash of its name and version.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, serde::Deserialize)]
pub struct Protocol(pub u32);

impl Protocol {
    /// The 32-bit FNV-1a hash of `name`; the [`inbox!`](crate::inbox) macro refuses an inbox in which two collide.
    pub const fn of(name: &str) -> Self {
        let bytes = name.as_bytes();
        let mut hash: u32 = 0x811c_9dc5;
        let mut at = 0;
        while at < bytes.len() {
            hash = (hash ^ bytes[at] as u32).wrapping_mul(0x0100_0193);
            at += 1;
        }
        Protocol(hash)
    }
}

/// One protocol's messages in one direction. Implement it with [`message!`](crate::message!).
pub trait Message: Clone + Debug + Serialize + DeserializeOwned + Send + 'static {
    /// The protocol's name with its version, for example `"edge.ingest/1"`.
    const NAME: &'static str;
    /// The tag that travels with each message.
    const PROTOCOL: Protocol = Protocol::of(Self::NAME);
}

/// A message type as this build defines it.
#[derive(Clone, Copy, Debug)]
pub struct Description {
    /// See [`Message::NAME`].
    pub name: &'static str,
    /// See [`Message::PROTOCOL`].
    pub protocol: Protocol,
    /// How it is encoded.
    pub layout: &'static Layout,
}

impl Description {
    /// Describes `M`.
    pub fn of<M: Message>() -> Description {
        Description { name: M::NAME, protocol: M::PROTOCOL, layout: Layout::of::<M>() }
    }

    /// Calls `decode` for a message of this type, unless the sender's layout, `written`, shows that it would be misread.
    /// Earlier releases send no layout.
    pub fn read<T>(self, written: Option<&Layout>, decode: impl FnOnce() -> Result<T, Refused>) -> Result<T, Refused> {
        let Some(written) = written else { return decode() };
        self.layout.check(written).map_err(|difference| Refused::unreadable(self.name, difference))?;
        decode().map_err(|refused| match (&refused, self.layout.unknown_variants(written)) {
            (Refused::Unreadable { .. }, Some(variants)) => Refused::unreadable(self.name, variants),
            _ => refused,
        })
    }
}

/// Decodes a message that arrived as bytes.
pub fn decode<M: Message>(bytes: &[u8]) -> Result<M, Refused> {
    codec::decode(bytes).map_err(|error| Refused::unreadable(M::NAME, error))
}

/// A type-erased message in transit. Every [`Message`] implements it.
pub trait Payload: Debug + Send {
    /// The tag of the message's protocol.
    fn protocol(&self) -> Protocol;
    /// The name of the message's protocol.
    fn name(&self) -> &'static str;
    /// The type of the message; for a [`ForChild`], of the message inside.
    fn describe(&self) -> Description;
    /// A clone, for duplicate delivery and for clones of the simulated world.
    fn clone_box(&self) -> Box<dyn Payload>;
    /// Reads part of the message, to bring it into the CPU cache shortly before it is handled.
    fn touch(&self);
    /// Appends the wire encoding (without a frame) to `out`.
    fn encode(&self, out: &mut Vec<u8>) -> Result<(), CodecError>;
    /// Like [`Payload::encode`], and lists the offsets in `out` of all process ids and addresses, so that the network
    /// can renumber them.
    #[doc(hidden)]
    fn encode_with_ids(&self, out: &mut Vec<u8>, _ids: &mut Vec<usize>) -> Result<(), CodecError> {
        self.encode(out)
    }
    /// The value, for the inbox to downcast.
    fn into_any(self: Box<Self>) -> Box<dyn Any>;
}

impl<M: Message> Payload for M {
    fn protocol(&self) -> Protocol {
        M::PROTOCOL
    }
    fn name(&self) -> &'static str {
        M::NAME
    }
    fn describe(&self) -> Description {
        Description::of::<M>()
    }
    fn clone_box(&self) -> Box<dyn Payload> {
        Box::new(self.clone())
    }
    #[inline]
    fn touch(&self) {
        // Reading the discriminant is possible for any type and touches the value's memory.
        std::hint::black_box(std::mem::discriminant(self));
    }
    fn encode(&self, out: &mut Vec<u8>) -> Result<(), CodecError> {
        codec::encode_into(self, out)
    }
    fn encode_with_ids(&self, out: &mut Vec<u8>, ids: &mut Vec<usize>) -> Result<(), CodecError> {
        codec::encode_with_ids(self, out, Some(ids))
    }
    fn into_any(self: Box<Self>) -> Box<dyn Any> {
        self
    }
}

/// A message on its way to a child in another process. On the wire, the child and the message's protocol come first.
#[derive(Clone)]
pub struct ForChild {
    /// See [`crate::Addr::child`].
    pub child: u64,
    /// The message.
    pub message: Box<dyn Payload>,
}

impl ForChild {
    /// Its tag on the wire.
    pub const PROTOCOL: Protocol = Protocol::of("actor.for_child/1");

    /// The child, the protocol and the encoding of the message; `None` if the bytes are too few.
    pub fn open(bytes: &[u8]) -> Option<(u64, Protocol, &[u8])> {
        let (child, rest) = bytes.split_first_chunk()?;
        let (protocol, rest) = rest.split_first_chunk()?;
        Some((u64::from_le_bytes(*child), Protocol(u32::from_le_bytes(*protocol)), rest))
    }

    /// The child and the protocol of the message in a frame, whether it is a `ForChild` or not. Child 0 is the process.
    pub fn target(protocol: Protocol, bytes: &[u8]) -> (u64, Protocol) {
        let opened = ForChild::open(bytes).filter(|_| protocol == ForChild::PROTOCOL);
        opened.map_or((0, protocol), |(child, protocol, _)| (child, protocol))
    }

    fn write_header(&self, out: &mut Vec<u8>) {
        out.extend(self.child.to_le_bytes());
        out.extend(self.message.protocol().0.to_le_bytes());
    }
}

/// A story names the child in another way.
impl Debug for ForChild {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if crate::report::style::is_story(f) {
            return self.message.fmt(f);
        }
        f.debug_struct("ForChild").field("child", &self.child).field("message", &self.message).finish()
    }
}

impl Payload for ForChild {
    fn protocol(&self) -> Protocol {
        Self::PROTOCOL
    }
    fn name(&self) -> &'static str {
        self.message.name()
    }
    fn describe(&self) -> Description {
        self.message.describe()
    }
    fn clone_box(&self) -> Box<dyn Payload> {
        Box::new(self.clone())
    }
    fn touch(&self) {
        self.message.touch();
    }
    fn encode(&self, out: &mut Vec<u8>) -> Result<(), CodecError> {
        self.write_header(out);
        self.message.encode(out)
    }
    fn encode_with_ids(&self, out: &mut Vec<u8>, ids: &mut Vec<usize>) -> Result<(), CodecError> {
        self.write_header(out);
        self.message.encode_with_ids(out, ids)
    }
    fn into_any(self: Box<Self>) -> Box<dyn Any> {
        self
    }
}

impl Clone for Box<dyn Payload> {
    fn clone(&self) -> Self {
        (**self).clone_box()
    }
}

/// Why an inbox refused a message. Never a panic, because the sender may run another build.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Refused {
    /// No variant of this inbox has that protocol.
    UnknownProtocol(Protocol),
    /// The sender's type has another layout, or the bytes are not a valid message of the protocol.
    Unreadable {
        /// The name of the protocol.
        message: &'static str,
        /// What differs, or why the bytes do not decode.
        why: Box<str>,
    },
}

impl Refused {
    #[cold]
    fn unreadable(message: &'static str, why: impl fmt::Display) -> Refused {
        Refused::Unreadable { message, why: why.to_string().into() }
    }
}

impl fmt::Display for Refused {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Refused::UnknownProtocol(Protocol(tag)) => write!(f, "unknown protocol {tag:#010x}"),
            Refused::Unreadable { message, why } => write!(f, "{message} comes from another version: {why}"),
        }
    }
}

impl std::error::Error for Refused {}

/// The enum of everything a process accepts. Define it with [`inbox!`](crate::inbox).
pub trait Inbox: Debug + Send + Sized + 'static {
    /// Converts a message that was passed as a value.
    fn from_payload(payload: Box<dyn Payload>) -> Result<Self, Refused>;
    /// Converts a message that was passed as bytes.
    fn from_bytes(protocol: Protocol, bytes: &[u8]) -> Result<Self, Refused>;
    /// Whether a variant has this protocol.
    fn accepts(protocol: Protocol) -> bool;
    /// The type of the variant that has this protocol.
    fn describe(protocol: Protocol) -> Option<Description>;
}

/// Names the protocol of a message type: `message!(Request = "edge.ingest/1");`
#[macro_export]
macro_rules! message {
    ($type:ty = $name:literal) => {
        impl $crate::Message for $type {
            const NAME: &'static str = $name;
        }
    };
}

/// Defines an inbox: `inbox! { pub enum Inbox { Client(Request), Ledger(primary::Reply) } }`
///
/// Generates `From<T>` for each protocol, and decoding by tag. Two protocols with the same tag do not compile:
///
/// ```compile_fail,E0080
/// # #[derive(Clone, Debug, serde::Serialize, serde::Deserialize)] pub struct Hello;
/// # #[derive(Clone, Debug, serde::Serialize, serde::Deserialize)] pub struct Bye;
/// contract::message!(Hello = "doc.same/1");
/// contract::message!(Bye = "doc.same/1");
/// contract::inbox! { pub enum Inbox { Greeted(Hello), Left(Bye) } }
/// ```
#[macro_export]
macro_rules! inbox {
    ($(#[$meta:meta])* $vis:vis enum $name:ident { $($(#[$variant_meta:meta])* $variant:ident($type:ty)),+ $(,)? }) => {
        $(#[$meta])*
        #[derive(Clone, Debug)]
        $vis enum $name { $($(#[$variant_meta])* $variant($type)),+ }

        $(impl From<$type> for $name {
            fn from(message: $type) -> Self {
                $name::$variant(message)
            }
        })+

        const _: () = {
            let tags = [$(<$type as $crate::Message>::PROTOCOL.0),+];
            let mut a = 0;
            while a < tags.len() {
                let mut b = a + 1;
                while b < tags.len() {
                    assert!(tags[a] != tags[b], "two protocols of one inbox have the same tag: rename one");
                    b += 1;
                }
                a += 1;
            }
        };

        impl $crate::Inbox for $name {
            fn from_payload(payload: Box<dyn $crate::Payload>) -> ::core::result::Result<Self, $crate::message::Refused> {
                let protocol = payload.protocol();
                $(if protocol == <$type as $crate::Message>::PROTOCOL {
                    return match payload.into_any().downcast::<$type>() {
                        Ok(message) => Ok($name::$variant(*message)),
                        Err(_) => Err($crate::message::Refused::UnknownProtocol(protocol)),
                    };
                })+
                Err($crate::message::Refused::UnknownProtocol(protocol))
            }
            fn from_bytes(protocol: $crate::Protocol, bytes: &[u8]) -> ::core::result::Result<Self, $crate::message::Refused> {
                $(if protocol == <$type as $crate::Message>::PROTOCOL {
                    return $crate::message::decode::<$type>(bytes).map($name::$variant);
                })+
                Err($crate::message::Refused::UnknownProtocol(protocol))
            }
            fn accepts(protocol: $crate::Protocol) -> bool {
                $(protocol == <$type as $crate::Message>::PROTOCOL)||+
            }
            fn describe(protocol: $crate::Protocol) -> ::core::option::Option<$crate::message::Description> {
                $(if protocol == <$type as $crate::Message>::PROTOCOL {
                    return Some($crate::message::Description::of::<$type>());
                })+
                None
            }
        }
    };
}
