//! A list of the effects of handlers, for tools that crash a process between any two of them.

use crate::disk::Ino;
use contract::{Payload, ProcessId, Time};

/// What a handler did to the world.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum EffectKind {
    /// Sent a message.
    Send,
    /// Wrote into a file.
    Write,
    /// Set a file's length.
    Truncate,
    /// Created, renamed, linked or removed a name.
    Name,
    /// Synced a file or a directory.
    Sync,
}

impl EffectKind {
    /// Every kind.
    pub const ALL: [EffectKind; 5] =
        [EffectKind::Send, EffectKind::Write, EffectKind::Truncate, EffectKind::Name, EffectKind::Sync];

    /// The word in reports.
    pub const fn word(self) -> &'static str {
        match self {
            EffectKind::Send => "send",
            EffectKind::Write => "write",
            EffectKind::Truncate => "truncate",
            EffectKind::Name => "name",
            EffectKind::Sync => "sync",
        }
    }
}

/// One of the next effects of a process, just before which it crashes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NextEffect {
    /// Only effects of this kind count.
    pub kind: EffectKind,
    /// The effects of that kind that still happen.
    pub skipped: u8,
}

/// How a scripted crash can cut off the same effect as one that has happened.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Cut {
    /// When it must be due, in nanoseconds of true time.
    pub due: u64,
    /// The effect, counted from then.
    pub effect: NextEffect,
}

/// One effect and when it happens.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Effect {
    /// The process that caused it.
    pub process: ProcessId,
    /// When it takes effect, in true virtual time. A crash before that undoes it.
    pub at: Time,
    /// The kind of effect.
    pub what: EffectKind,
    /// The event whose handler did it.
    pub event: u64,
    /// A description; empty if the run is not narrated.
    pub text: String,
}

/// What an effect is done to.
#[derive(Clone, Copy)]
pub(crate) enum Object<'a> {
    Message(ProcessId, &'a dyn Payload),
    File(Ino),
    Names,
    /// Stores to a mapped file. They reach the kernel in batches that depend on other calls, so they are no points.
    Mapping,
}
