//! The events that a world schedules.

use crate::draw::Identity;
use crate::effect::EffectKind;
use contract::machine::Notice;
use contract::timer::Alarm;
use contract::{Payload, ProcessId};

/// A message in transit.
#[derive(Clone)]
pub(crate) struct Message {
    pub from: ProcessId,
    pub to: ProcessId,
    /// When it is sent, in true time. A sender that dies before that never sends it.
    pub sent: u64,
    /// The event whose handler sent it.
    pub cause: u64,
    /// Keys the random choices about it.
    pub identity: Identity,
    /// The fault slot that made this copy, if one did. The fault fires when the copy arrives.
    pub copied_by: Option<u32>,
    /// The length of its encoding, once it waits in a send queue.
    pub bytes: Option<u32>,
    pub payload: Box<dyn Payload>,
}

/// A crash scheduled by a number of effects instead of a time. Random times rarely fall
/// between two effects of a fast handler, but that is where recovery bugs show.
#[derive(Clone, Copy, Debug)]
pub(crate) struct DeferredCrash {
    /// The fault slot that scheduled it.
    pub slot: u32,
    /// Effects that still happen before the crash.
    pub effects_left: u8,
    /// If given, only effects of this kind count. Once the crash is due, it is the kind of the effect that it cuts off.
    pub kind: Option<EffectKind>,
    /// The effects of each kind that have happened while it waited.
    pub passed: [u8; EffectKind::ALL.len()],
    /// How long the victim stays down.
    pub down_for: u64,
    /// Whether the whole node loses power.
    pub power: bool,
}

/// A scheduled event.
#[derive(Clone)]
pub(crate) enum Event {
    /// A message arrives.
    Message(Message),
    /// A timer fires.
    Alarm {
        /// The process that set it.
        process: ProcessId,
        /// The incarnation that set it.
        incarnation: u32,
        /// Identifies the timer.
        alarm: Alarm,
        /// The event whose handler set it.
        cause: u64,
        /// Keys the random choices that follow from it.
        identity: Identity,
    },
    /// A process starts, unless it has already been restarted.
    Boot {
        /// The process to start.
        process: ProcessId,
        /// The incarnation that ended.
        after: u32,
    },
    /// A busy process becomes free while events wait in its mailbox.
    Wake(ProcessId),
    /// A fault slot's next occurrence begins.
    BeginOccurrence(u32),
    /// A fault slot's occurrence ends.
    EndOccurrence(u32),
    /// A program is told something, if it wants that.
    Notice { process: ProcessId, notice: Notice },
    /// An incarnation that was asked to stop is killed, if it still runs.
    GraceOver { process: ProcessId, incarnation: u32 },
    /// A timer of the connections that an incarnation has left behind fires.
    OrphanTimer { process: ProcessId, incarnation: u32 },
    /// The operator looks at the cluster.
    Poll,
    /// A pending crash of this process has waited long enough for an effect.
    CrashDeadline(ProcessId),
    /// The pending fault at a point happens.
    AimedFault,
    /// A time without faults begins, which a program has asked for. It lasts for these nanoseconds.
    QuietTime(u64),
    /// A deferred crash happens, between two effects of the current span.
    DeferredCrash {
        /// The victim.
        process: ProcessId,
        /// The incarnation it was meant for.
        incarnation: u32,
        /// What kind of crash it is.
        crash: DeferredCrash,
    },
}

impl Event {
    pub fn message(&self) -> Option<&Message> {
        if let Event::Message(message) = self { Some(message) } else { None }
    }
}

/// An event fits one cache line of the queue.
const _: () = assert!(size_of::<Option<Event>>() <= 64);
