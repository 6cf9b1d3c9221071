//! What the simulated operator runs.

mod empty;
mod put;

pub(crate) use empty::Empty;
pub(crate) use put::Put;

use contract::Duration;
use contract::calls::Retry;

/// The operator repeats a command until it succeeds.
const RETRY: Retry = Retry { first: Duration::from_millis(500), longest: Duration::from_secs(2), deadline: None };
