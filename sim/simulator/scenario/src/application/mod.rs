//! The simulator's half of the layer for applications: when faults end, and what their commands have shown.
//!
//! The other half runs on each node, in `hosted::application`. It takes the steps, and runs the commands that this half
//! asks for.
//!
//! | module | subject |
//! |---|---|
//! | `storm` | ends the faults once they have met the work |
//! | `deadline` | gives healed programs time while they make progress |
//! | `watch`, `watch_plan` | follow a healed application for hours |
//! | `rounds`, `final_checks`, `listing`, `lateness` | run `finally`, and turn its results into facts |
//! | `handovers`, `custody` | follow the ids of steps, and name the role in which one was lost |
//! | [`wire`], [`traceback`], [`shell`] | read replies, panics and commands, for both halves |

pub(crate) mod custody;
mod deadline;
pub(crate) mod final_checks;
pub(crate) mod handovers;
pub(crate) mod lateness;
mod listing;
mod rounds;
pub(crate) mod schedule;
pub mod shell;
mod storm;
pub mod traceback;
mod watch;
pub(crate) mod watch_plan;
pub mod wire;
