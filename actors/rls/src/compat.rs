//! Paths and functions that only programs written for earlier releases use.

use crate::chain::Chain;
pub use crate::testing::workload;
use consensus::rcs::message::{Answer, Done, Step, StepDone, Transaction};
use contract::codec;
#[allow(deprecated)]
pub use judges::judges;

/// The released path of [`crate::testing::oracles`].
pub mod judges {
    pub use crate::testing::oracles::{copies, territory_log};

    /// The oracles that scenario files can name.
    #[deprecated(since = "0.1.1", note = "use `rls::oracles`")]
    pub fn judges() -> Vec<component::oracle::OracleKind> {
        crate::oracles()
    }
}

impl Chain {
    /// The transaction that writes this list, if the one of `revision` is still there; 0 for none. `None` if the list is
    /// too long.
    pub fn replace(&self, log: u32, revision: u64) -> Option<Transaction> {
        let put = Step::Put { key: Chain::key(log), value: codec::encode(self).ok()?.into(), lease: 0 };
        Some(Chain::if_unchanged(log, revision, vec![put]))
    }
}

/// The outcome of [`Chain::replace`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Swap {
    /// The list was written, in this revision.
    Made(u64),
    /// Nothing was written; this is the current list and its revision.
    Lost(Chain, u64),
}

impl Swap {
    /// Reads the reply; `None` if the transaction was refused or the list cannot be read.
    pub fn read(answer: &Answer) -> Option<Swap> {
        let Answer::Done { revision, done: Done::Transacted { held, steps } } = answer else { return None };
        match &steps[..] {
            [StepDone::Put] if *held => Some(Swap::Made(*revision)),
            [StepDone::Range(range)] => match range.rows.first() {
                Some(row) => Some(Swap::Lost(Chain::decode(&row.value)?, row.modified)),
                None => Some(Swap::Lost(Chain::default(), 0)),
            },
            _ => None,
        }
    }
}
