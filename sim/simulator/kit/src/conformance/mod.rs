//! What every host owes its actors, as cases that run on it: in the simulator, on the real host, and on the network code
//! inside a simulator of tokio.
//!
//! A case is a small cluster of actors that state what they achieve, and what happens to the cluster meanwhile. A host
//! runs the processes, shows their facts to a [`Run`], and does what it asks for until the case has passed:
//!
//! ```
//! # use kit::conformance;
//! # let case = &conformance::cases()[0];
//! # let facts_of_the_processes = || vec![];
//! let mut run = conformance::Run::of(case);
//! match run.see(&facts_of_the_processes()) {
//!     Ok(conformance::Next::Wait) => {}           // let the processes go on
//!     Ok(conformance::Next::Strike(_strike)) => {} // do this to the cluster, now
//!     Ok(conformance::Next::Passed) => {}
//!     Err(_broken) => {}
//! }
//! ```
//!
//! A case that does not pass within [`PATIENCE`] has failed, too.

mod cases;
mod store;
mod talker;
mod waiter;

use contract::cell::Blueprint;
use contract::{Duration, Fact, Observed, ProcessId, mark};
use std::sync::Arc;

pub use cases::cases;

/// How long a case may take. On an idle machine most take less than a second.
pub const PATIENCE: Duration = Duration::from_secs(30);

/// A promise, and the cluster that shows whether a host keeps it.
pub struct Case {
    /// What is promised.
    pub promise: &'static str,
    /// The processes of each node. They are numbered in this order, over all nodes.
    pub nodes: Vec<Vec<Arc<dyn Blueprint>>>,
    /// What happens to the cluster, each after so many steps.
    pub strikes: Vec<(usize, Strike)>,
    /// The case has passed when its processes have achieved so many steps.
    pub steps: usize,
}

impl Case {
    /// All processes, each with its node.
    pub fn processes(&self) -> impl Iterator<Item = (ProcessId, usize, &Arc<dyn Blueprint>)> {
        let all =
            self.nodes.iter().enumerate().flat_map(|(node, processes)| processes.iter().map(move |it| (node, it)));
        all.enumerate().map(|(id, (node, blueprint))| (ProcessId(id as u32), node, blueprint))
    }
}

/// Something that happens to the cluster. Nodes are counted from 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Strike {
    /// All processes of the node are killed, and soon start again.
    Kill {
        /// Which node.
        node: usize,
    },
    /// Nothing passes between the node and all others for a while.
    Cut {
        /// Which node.
        node: usize,
        /// How long.
        lasts: Duration,
    },
}

/// What the host does next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Next {
    /// Let the processes go on.
    Wait,
    /// This, at once.
    Strike(Strike),
    /// Stop: the host has kept its promise.
    Passed,
}

/// One run of a case.
pub struct Run<'c> {
    case: &'c Case,
    steps: usize,
    injected: usize,
}

impl<'c> Run<'c> {
    /// The beginning.
    pub fn of(case: &'c Case) -> Run<'c> {
        Run { case, steps: 0, injected: 0 }
    }

    /// Looks at the facts since the last call.
    ///
    /// # Errors
    /// What the host did that it should not.
    pub fn see(&mut self, facts: &[Observed]) -> Result<Next, String> {
        for seen in facts {
            match &*seen.mark.kind {
                "conformance.step" => self.steps += 1,
                "conformance.broken" => return Err(format!("{}: {}", self.case.promise, seen.mark)),
                _ => {}
            }
        }
        if let Some(&(_, fault)) = self.case.strikes.get(self.injected).filter(|(after, _)| *after <= self.steps) {
            self.injected += 1;
            return Ok(Next::Strike(fault));
        }
        Ok(if self.steps >= self.case.steps { Next::Passed } else { Next::Wait })
    }
}

/// Something that the case waits for has happened.
fn step() -> Fact {
    mark!("conformance.step")
}

/// Something has happened that must not.
fn broken(what: &str, expected: u64, found: u64) -> Fact {
    mark!("conformance.broken", what = what, expected = expected, found = found)
}
