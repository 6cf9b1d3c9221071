//! What an application's commands have shown. This is the part of the layer for applications that the judge uses.
//!
//! | module | subject |
//! |---|---|
//! | `final_checks`, `listing`, `lateness` | turn the results of `finally` into facts |
//! | `custody` | names the role in which a step was lost |

pub(crate) mod custody;
pub(crate) mod final_checks;
pub(crate) mod lateness;
mod listing;
