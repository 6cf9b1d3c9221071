//! Remembers what each fault has last done to each node, so that an error of a program can be traced to its fault.

use contract::NodeId;
use std::collections::BTreeMap;

/// What a fault has done to a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Impact {
    /// The node was among the victims of an occurrence.
    Occurrence,
    /// A process was killed or asked to stop. That may be long after the occurrence has begun.
    Exit,
    DiskError,
    HungCall,
    FailedLookup,
    /// An outside service has failed a request, or held its reply.
    FailedRequest,
}

/// The true time up to which each impact has lasted, by its node and its slot.
#[derive(Clone, Debug, Default)]
pub(crate) struct Impacts(BTreeMap<(NodeId, Impact, usize), u64>);

impl Impacts {
    #[cold]
    pub fn record(&mut self, slot: usize, node: NodeId, impact: Impact, until: u64) {
        self.0.insert((node, impact, slot), until);
    }

    /// Each impact on a node, with its slot and its end.
    pub fn on(&self, node: NodeId) -> impl Iterator<Item = (Impact, usize, u64)> {
        let all = self.0.range((node, Impact::Occurrence, 0)..).take_while(move |((other, ..), _)| *other == node);
        all.map(|(&(_, impact, slot), &until)| (impact, slot, until))
    }
}
