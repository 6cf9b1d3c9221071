//! Turns the results of nightly sweeps into one issue per cause.
//!
//! ```text
//! folders of `sweep --out` ──▶ Night ──┐
//!                                      ├──▶ changes ──▶ one write for each issue
//! GitHub, or a folder ──▶ issues ──────┘
//! ```
//!
//! All state is in the issues, and each change is a single write. So a job that was killed at any point can simply run
//! again. This crate depends on nothing that is being tested: it has to work on the night when that does not build.

#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "it reads and writes a CI job's files")]

mod changes;
mod folder;
mod github;
mod issue;
mod night;

pub use changes::{Action, Change, changes};
pub use folder::Folder;
pub use github::{GitHub, post};
pub use issue::{Issue, Record, State};
pub use night::{Cause, Night};

/// Where issues are kept. After any error, the remedy is to run the whole job again.
pub trait Tracker {
    /// All issues that were filed by this program, closed ones included.
    fn issues(&self) -> Result<Vec<Issue>, String>;

    /// Creates or replaces an issue, atomically. Returns its number.
    fn write(&self, issue: &Issue) -> Result<u64, String>;
}

/// Brings the tracker up to date with a night, and returns what changed. `announce` is called before each write, so a
/// job that is killed and repeated may announce a change twice, but never leaves one out.
pub fn file(
    night: &Night,
    tracker: &dyn Tracker,
    mut announce: impl FnMut(&Change) -> Result<(), String>,
) -> Result<Vec<Change>, String> {
    let mut changes = changes(night, tracker.issues()?);
    for change in &mut changes {
        announce(change)?;
        change.issue.number = Some(tracker.write(&change.issue)?);
    }
    Ok(changes)
}

/// An error with all its causes, for the public functions that return text.
#[allow(clippy::needless_pass_by_value, reason = "it is passed to `map_err`")]
fn describe(error: anyhow::Error) -> String {
    format!("{error:#}")
}
