//! Checks the sagas by which edges grow between subgraphs.
//!
//! - **SA1** All steps are taken, or what was taken is taken back: an edge has grown if and only if its synapse stays.
//! - **SA2** A step that is repeated changes nothing. **SA3** Every growth ends.
//! - **PE2** Both sides decide by the same policy, once: whoever reads the log later finds the same decision.

use crate::fact::Fact;
use component::Oracle;
use component::oracle::{Promises, Violation};
use contract::Observed;
use std::collections::BTreeMap;

/// The oracle.
#[derive(Clone, Debug, Default)]
pub struct Growths {
    /// The first decision seen, by subgraph and version.
    decided: BTreeMap<(u32, u64), Decision>,
    sagas: BTreeMap<u64, Saga>,
    /// How many synapses each subgraph must have.
    synapses: BTreeMap<u32, u64>,
}

#[derive(Clone, Copy, Debug, PartialEq)]
struct Decision {
    growth: u64,
    held: bool,
    synapses: u64,
}

/// A growth, as both sides have told.
#[derive(Clone, Copy, Debug, Default)]
struct Saga {
    epoch: u64,
    has_begun: bool,
    /// Whether it has grown, or failed.
    grown: Option<bool>,
    held: bool,
    cancelled: bool,
    has_ended: bool,
}

impl Growths {
    fn step(&mut self, subgraph: u32, growth: u64, step: &str, epoch: u64, held: bool) -> Result<(), Violation> {
        let saga = self.sagas.entry(growth).or_default();
        let synapses = self.synapses.entry(subgraph).or_default();
        let broken = |shape: &str| Err(Self::broken("SA1", shape, format!("growth {growth:016x}")));
        match step {
            "begin" => (saga.has_begun, saga.epoch) = (true, epoch),
            "reserve" if saga.epoch != epoch => {
                let facts =
                    format!("growth {growth:016x}: policy {} on one side, and {epoch} on the other", saga.epoch);
                return Err(Self::broken("PE2", "two sides decide by different policies", facts));
            }
            "reserve" if held && saga.cancelled => return broken("a synapse is held after it was cancelled"),
            "reserve" => {
                *synapses += u64::from(held && !saga.held);
                saga.held |= held;
            }
            "grow" if !saga.held => return broken("an edge has grown, and nobody holds its synapse"),
            "grow" => saga.grown = Some(true),
            "fail" => saga.grown = Some(false),
            "cancel" if saga.grown == Some(true) => return broken("an edge has grown, and its synapse is taken back"),
            "cancel" => {
                *synapses -= u64::from(saga.held && !saga.cancelled);
                saga.cancelled = true;
            }
            "end" if saga.grown == Some(false) && saga.held && !saga.cancelled => {
                return broken("a growth has failed, and its synapse stays");
            }
            "end" => saga.has_ended = true,
            _ => {}
        }
        Ok(())
    }
}

impl Oracle for Growths {
    type Fact = Fact;
    const NAME: &'static str = "growths";
    const ABOUT: &'static str = "edges between subgraphs grow on both sides or on none (SA1-SA3), by one policy (PE2)";
    const INVARIANTS: &'static [&'static str] = &["SA1", "SA2", "SA3", "PE2", Violation::MARKS];

    fn counts(&self, fact: &Fact) -> bool {
        matches!(fact, Fact::Step { .. })
    }

    fn see(&mut self, fact: Fact, _: &Observed) -> Result<(), Violation> {
        let Fact::Step { subgraph, version, growth, step, epoch, held, synapses } = fact else { return Ok(()) };
        let decision = Decision { growth, held, synapses };
        if let Some(before) = self.decided.insert((subgraph, version), decision) {
            if before == decision {
                return Ok(());
            }
            let facts = format!("growth {growth:016x}, version {version} of subgraph {subgraph}: {step}");
            return Err(Self::broken("PE2", "a host that reads the log decides anew", facts));
        }
        self.step(subgraph, growth, &step, epoch, held)?;
        let expected = self.synapses.get(&subgraph).copied().unwrap_or(0);
        if synapses != expected {
            let facts = format!("subgraph {subgraph}, version {version}: {synapses} synapses, and not {expected}");
            return Err(Self::broken("SA2", "a repeated step has an effect", facts));
        }
        Ok(())
    }

    fn waits_for(&self) -> Option<String> {
        let open = self.sagas.iter().find(|(_, saga)| saga.has_begun && !saga.has_ended);
        open.map(|(growth, _)| format!("a growth has not ended; it is growth {growth:016x}"))
    }

    fn promises(&self) -> Option<Promises> {
        let ended = self.sagas.values().filter(|saga| saga.has_ended).count();
        Some(Promises::new(self.sagas.len(), "begun", ended, "followed to the end"))
    }
}
