//! When the phases of an application's run end. This is the part of the layer for applications that drives the engine.
//!
//! `application_checks` judges what its commands have shown, and `hosted::application`
//! runs those commands on each node.
//!
//! | module | subject |
//! |---|---|
//! | `storm` | ends the faults once they have met the work |
//! | `windows` | begins long faults, one at a time, and checks the recovery from each |
//! | `deadline`, `overdue` | give healed programs time while they make progress, and tell slow ones from stalled ones |
//! | `watch`, `watch_plan` | follow a healed application for hours |
//! | `landings` | chooses the moments for which a watch wakes the system |
//! | `restarts` | tells a job that is stuck from one that is lost |
//! | `rounds`, `extra_steps` | ask the nodes to run `finally`, and to take further steps |

mod deadline;
mod extra_steps;
mod landings;
mod overdue;
pub(crate) mod restarts;
mod rounds;
pub(crate) mod schedule;
mod storm;
mod watch;
pub(crate) mod watch_plan;
mod windows;
