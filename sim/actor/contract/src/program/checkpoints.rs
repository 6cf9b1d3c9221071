//! Lets the runs of one scenario share the work of their executables.

use std::any::Any;
use std::panic::{RefUnwindSafe, UnwindSafe};
use std::sync::Arc;

/// Carries the store of checkpoints from a scenario to the host of its executables. The default has none.
///
/// Checkpoints never change a run, so all values are equal.
#[derive(Clone, Default)]
pub struct Checkpoints {
    /// Only the host knows its type.
    pub store: Option<Arc<dyn Any + Send + Sync + UnwindSafe + RefUnwindSafe>>,
    /// Whether it keeps only shared starts, as for runs with different seeds.
    pub is_for_starts: bool,
}

impl PartialEq for Checkpoints {
    fn eq(&self, _: &Checkpoints) -> bool {
        true
    }
}

impl Eq for Checkpoints {}

impl std::fmt::Debug for Checkpoints {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.debug_struct("Checkpoints").finish_non_exhaustive()
    }
}
