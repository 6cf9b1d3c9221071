//! The commands of the simulated operator.

mod check;
mod empty;
mod put;
mod reader;
mod writer;

pub(crate) use check::Check;
pub(crate) use empty::Empty;
pub(crate) use put::Put;
pub(crate) use reader::Reader;
pub(crate) use writer::Writer;

use contract::Duration;
use contract::calls::Retry;

/// The operator repeats a command until it succeeds.
const RETRY: Retry = Retry { first: Duration::from_millis(500), longest: Duration::from_secs(2), deadline: None };
