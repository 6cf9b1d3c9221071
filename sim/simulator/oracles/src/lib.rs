//! Oracles that check a run from its facts and client histories, never from an actor's fields. These are general:
//! they check any system that reports their facts. Each component's own oracles are in its `testing::oracles`.
//! A fact counts only under the exact name that an oracle declares.
//!
//! Each oracle is incremental, can be cloned together with the world, and works just as well on
//! the logs of a real cluster. Its tests contain model-written bad histories that it must reject.
//!
//! | to | read |
//! |---|---|
//! | write an oracle | [`component::Oracle`], [`component::history`] (client facts), [`component::trial`] (testing) |
//! | check registers and transactions | [`linearizability`], [`causal`], [`sessions`], [`cycles`] |
//! | check queues, sets and counters | [`delivery`], [`set`], [`counter`] |
//! | check logs and streams | [`agreement`], [`durability`], [`prefix`], [`fold`] |
//! | check locks, leaders and sizes | [`mutual_exclusion`], [`leadership`], [`bounded_growth`] |
//! | check children and their supervisors | [`supervision`] |
//! | check reports of damage | [`alarms`] |
//! | check a run | [`Panel`], [`all`], [`optional`] |
//! | check a real cluster | [`log`] |
//! | export a history for Jepsen's checkers | [`edn`] |

pub mod agreement;
pub mod alarms;
mod assertions;
pub mod bounded_growth;
pub mod causal;
pub mod convergence;
pub mod counter;
pub mod cycles;
pub mod delivery;
pub mod durability;
pub mod edn;
pub mod fold;
mod import;
mod keyed;
pub mod leadership;
pub mod limits;
pub mod linearizability;
pub mod log;
pub mod mutual_exclusion;
mod panel;
pub mod prefix;
mod readback;
mod registry;
pub mod sessions;
pub mod set;
pub mod skipped;
mod spelling;
pub mod supervision;

pub use assertions::{Assertion, assertions};
pub use component::admission;
pub use component::facts::Facts;
pub use component::family::{Outline, OutlineLine};
pub use component::memo::memoizing;
pub use component::operator::{RESTORED, restore_record};
pub use component::oracle::{DynOracle, OracleKind, Promise, Promises, Report, Violation};
pub use component::oracle::{ProcessName, ProcessNames, with_names};
pub use edn::write_edn;
pub use import::assertion::{REPORTED_ONCE, parse_sdk_record};
pub use import::jepsen::read_edn;
pub use import::json::{fuzz_fact, parse_fact};
pub use import::lenient::Ending;
pub use import::{ImportError, fuzz_history, read_facts};
pub use log::{LogError, merge_logs, read_log, write_log};
pub use panel::{Panel, UnknownOracle, announce_healing, healing, outstanding, reports};
pub use registry::{all, optional};
pub use spelling::{check_spelling, is_meant_as_assertion};
