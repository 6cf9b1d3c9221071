//! Crash points: the distinct places in a program at which it has an effect while it holds a client's step.
//!
//! A restart of an executable is costly, and one at a random time mostly follows an idle poll. So a fault with
//! [`Fault::at_points`](crate::Fault::at_points) has no schedule, and crashes at most once at each point instead.
//! Pauses and partitions aim in the same way, and a long fault waits for one point.
//!
//! | question | answer in |
//! |---|---|
//! | Which step does a process hold, and which point is this effect? | `trail.rs`, with `text.rs` for the bytes |
//! | Does this run crash there? | `choice.rs` |
//! | How does that become an occurrence of a fault? | `inject/points.rs` |

mod choice;
pub(crate) mod text;
mod trail;

pub(crate) use choice::Choice;
pub use choice::{PointCoverage, SEEDS_A_ROUND, SHARES};
pub use text::ids_in;
pub(crate) use trail::{Deed, Harm, Sighting, Trail};

use crate::effect::Cut;
use contract::{NodeId, ProcessId};
use std::collections::BTreeMap;

/// A shorter id could be a port, a size or a process id.
const ID_LEAST: u64 = 1_000_000;
/// Only the ids of this many of the latest steps are recognised.
const IDS_MAX: usize = 4_096;

/// What a world knows about its crash points.
#[derive(Clone, Debug)]
pub(crate) struct Points {
    pub steps: Steps,
    pub trails: BTreeMap<ProcessId, Trail>,
    pub choice: Choice,
    /// The fault whose effect lies later in a handler that has already run.
    pub pending: Option<AimedFault>,
    pub awaited: Option<AwaitedPoint>,
    /// The id of the step that the victim of each crash held, by the slot and the key of its decision.
    pub held: BTreeMap<(u32, u64), u64>,
    /// While effects are listed: the number of a fault at each point and step so far, by the slots that could have it.
    pub offers: Vec<(usize, u32)>,
    /// No crash comes up to this time, because the faults were held or the previous victim was down.
    pub rests_until: u64,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct AimedFault {
    pub victim: ProcessId,
    pub incarnation: u32,
    pub slot: usize,
    pub number: u32,
    pub sighting: Sighting,
    pub cut: Option<Cut>,
    /// Whether it undoes the rest of the handler.
    pub is_fatal: bool,
    /// Whether it has yet to wait for what the victim has sent to arrive, so that it loses the reply.
    pub awaits_arrival: bool,
}

/// A long fault that waits for its victim to come to a point.
#[derive(Clone, Copy, Debug)]
pub(crate) struct AwaitedPoint {
    pub slot: usize,
    pub number: u32,
    pub node: NodeId,
    /// How many points it has yet to let pass.
    pub skipped: u64,
}

/// One operation of a client.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Step {
    /// It stays the same when a shrunk file leaves other steps out.
    pub id: u64,
    /// How many steps had begun with it.
    pub nth: u64,
}

/// The steps that have begun.
#[derive(Clone, Debug, Default)]
pub(crate) struct Steps {
    pub latest: Step,
    nth_by_id: BTreeMap<u64, u64>,
}

impl Points {
    pub fn new(seed: u64) -> Points {
        let (steps, trails, held, offers) = Default::default();
        Points { steps, trails, held, offers, choice: Choice::new(seed), pending: None, awaited: None, rests_until: 0 }
    }

    /// Whether a pending crash undoes what this process does now.
    pub fn is_doomed(&self, process: ProcessId) -> bool {
        self.pending.is_some_and(|fault| fault.victim == process && fault.is_fatal)
    }
}

impl Steps {
    pub fn begin(&mut self, id: Option<u64>) {
        let nth = self.latest.nth + 1;
        self.latest = Step { id: id.unwrap_or(nth), nth };
        self.nth_by_id.extend(id.filter(|id| *id >= ID_LEAST).map(|id| (id, nth)));
        if self.nth_by_id.len() > IDS_MAX {
            self.nth_by_id.pop_first();
        }
    }

    /// The latest step whose id is in a message.
    fn named_in(&self, message: &[u8]) -> Option<Step> {
        let ids = ids_in(message, |id| self.nth_by_id.contains_key(&id));
        ids.map(|id| Step { id, nth: self.nth_by_id[&id] }).max_by_key(|step| step.nth)
    }
}
