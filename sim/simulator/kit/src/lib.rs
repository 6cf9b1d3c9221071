//! The test kit, for tests of actors and of what they store.
//!
//! | to test | use |
//! |---|---|
//! | code that works on a disk, against chosen errors and damage | [`FakeDisk`] |
//! | one process, message by message, cut off after any effect | [`FakeHost`] |
//! | a whole cluster in the simulator, under random faults | [`Rig`] |
//! | a small cluster, in one order of its messages that the test chooses | [`Stepper`] |
//! | a small cluster, in many orders of its messages, exhaustively | [`Explorer`] |
//! | a sans-I/O crate, as actors | [`guest`] |
//! | a host | [`conformance`] |
//! | one service alone, or an oracle | `component::alone`, `component::trial` |

#![allow(clippy::unwrap_used, reason = "a test stops at the first surprise")]

pub mod conformance;
pub mod disk;
mod event;
pub mod explorer;
pub mod guest;
pub mod host;
mod process_table;
pub mod rig;
pub mod stepper;

pub use disk::FakeDisk;
pub use explorer::Explorer;
pub use host::FakeHost;
pub use rig::{Rig, Run, population};
pub use stepper::Stepper;
