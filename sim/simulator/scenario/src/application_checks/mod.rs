//! What an application's commands have shown. This is the part of the layer for applications that the judge uses.
//!
//! | module | subject |
//! |---|---|
//! | `final_checks`, `listing`, `lateness` | turn the results of `finally` into facts |
//! | `ticks` | checks that a periodic job has run once for each tick |
//! | `storage` | tells whether any node may still have a step that is not done |
//! | `custody` | names the node that has lost a step |

pub(crate) mod custody;
pub(crate) mod final_checks;
pub(crate) mod lateness;
mod listing;
pub(crate) mod storage;
pub(crate) mod ticks;
