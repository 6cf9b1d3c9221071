//! When the phases of an application's run end. This is the part of the layer for applications that drives the engine.
//!
//! `application_checks` judges what its commands have shown, and `hosted::application`
//! runs those commands on each node.
//!
//! | module | subject |
//! |---|---|
//! | `storm` | ends the faults once they have met the work |
//! | `deadline` | gives healed programs time while they make progress |
//! | `watch`, `watch_plan` | follow a healed application for hours |
//! | `rounds` | asks the nodes to run `finally` |

mod deadline;
mod rounds;
pub(crate) mod schedule;
mod storm;
mod watch;
pub(crate) mod watch_plan;
