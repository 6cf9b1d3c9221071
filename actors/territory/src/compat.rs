//! Paths and functions that only programs written for earlier releases use.

use crate::entry::Entry;
use crate::event::Event;
use crate::planted::Planted;
use crate::state::{Made, State, Tell};
pub use crate::testing::workload;
use contract::Halt;
#[allow(deprecated)]
pub use judges::judges;

/// The released path of [`crate::testing::oracles`].
pub mod judges {
    pub use crate::testing::oracles::{fold, growths, hubs, managers, policies, shadows, territories, topology};

    /// The oracles that scenario files can name.
    #[deprecated(since = "0.1.1", note = "use `territory::oracles`")]
    pub fn judges() -> Vec<component::oracle::OracleKind> {
        crate::oracles()
    }
}

/// Decodes an entry of a territory's log, and drops its version. To apply it to a state, use [`Entry::decode`].
///
/// # Errors
/// If it is another one's.
#[deprecated(since = "0.1.1", note = "use `entry::Entry::decode`")]
pub fn entry(lsn: u64, payload: &[u8]) -> Result<Event, Halt> {
    Entry::decode(lsn, payload).map(|entry| entry.event)
}

impl State {
    /// Like [`State::apply`], and reports the steps of growths that have come with a subgraph from another territory.
    pub fn apply_and_tell(&mut self, lsn: u64, event: Event, planted: Planted, tell: &mut Tell<'_>) -> Option<Made> {
        self.fold(lsn, event.into(), planted, tell)
    }
}
