//! For our own crates. Nothing here is part of the supported interface.

pub use crate::assertions::{Assertion, assertions};
pub use crate::import::assertion::{REPORTED_ONCE, parse_sdk_record};
pub use crate::import::jepsen::read_edn;
pub use crate::import::json::{fuzz_fact, parse_fact};
pub use crate::import::{ImportError, fuzz_history, read_facts};
pub use crate::panel::{announce_healing, healing, outstanding, reports};
pub use crate::spelling::check_spelling;
pub use component::facts::Facts;
pub use component::internal::Report;
