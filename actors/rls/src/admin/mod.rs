//! The decisions of the `log` commands, without I/O. The command line and the simulated operator both run this code.

mod guard;
mod survey;

pub use guard::{Guard, Protected};
pub use survey::{Lists, Shortfall, Step, Survey};
