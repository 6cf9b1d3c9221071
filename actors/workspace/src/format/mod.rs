//! The format of a workspace's files: what this program can use, what it can migrate, and what it must refuse.
//!
//! `format.json` holds two numbers. `format` is the version of the files. `minimum` is the oldest version that a
//! program must know to touch them: a newer program may write a format that older ones can still use, and says so here.
//! During a migration `minimum` is already the new version while `format` is still the old one. This keeps old programs
//! out and tells new ones that the migration must be finished.
//!
//! | `minimum` | `format` | status |
//! |---|---|---|
//! | above [`CURRENT`] | any | [`Status::TooNew`]: refused, a downgrade |
//! | else | at least [`CURRENT`] | [`Status::Ready`] |
//! | else | [`MINIMUM`] to [`CURRENT`] - 1 | [`Status::NeedsMigration`] |
//! | else | below [`MINIMUM`] | [`Status::TooOld`]: refused |
//!
//! A ledger without `format.json` has format 1: the programs of that time did not write the file.

pub mod migrate;

use crate::paths::Paths;
use crate::{Step, Turn};
use serde::Deserialize;
use serde_json::json;

/// The version that this program writes.
pub const CURRENT: u32 = 2;
/// The oldest version that this program can migrate.
pub const MINIMUM: u32 = 1;

/// The longest valid `format.json`, in bytes.
const BYTES_MAX: u64 = 4_096;

/// The content of `format.json`.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
pub struct Format {
    /// The version of the files.
    pub format: u32,
    /// The oldest version that a program must know to touch them.
    pub minimum: u32,
    /// The program that wrote the file.
    pub tool: String,
}

/// Whether this program may use a workspace.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[allow(missing_docs, reason = "the fields are those of `Format`")]
pub enum Status {
    /// There is no workspace.
    #[error("NO_WORKSPACE: no workspace was found in this directory")]
    Missing,
    /// It may use the workspace.
    #[error("the workspace is up to date")]
    Ready,
    /// It may, after a migration.
    #[error("NEEDS_MIGRATION: the workspace has format {from}, and this program writes format {CURRENT}")]
    NeedsMigration { from: u32 },
    /// Only a newer program may use it.
    #[error("TOO_NEW: the workspace needs a program that knows format {minimum}; this one knows {CURRENT}")]
    TooNew { minimum: u32 },
    /// Only an older program may use it. A program of a version in between can migrate it.
    #[error("TOO_OLD: the workspace has format {format}; this program migrates from {MINIMUM} on")]
    TooOld { format: u32 },
    /// `format.json` does not say which format this is.
    #[error("FORMAT_UNREADABLE: format.json does not say which format this is")]
    Unreadable,
}

impl Status {
    /// The status of these numbers for a program that writes version `current` and can migrate from `oldest` on.
    pub const fn of(format: u32, minimum: u32, current: u32, oldest: u32) -> Status {
        if minimum > current {
            Status::TooNew { minimum }
        } else if format >= current {
            Status::Ready
        } else if format >= oldest {
            Status::NeedsMigration { from: format }
        } else {
            Status::TooOld { format }
        }
    }
}

/// Whether this program may use the workspace.
///
/// # Errors
/// When the disk refuses.
pub fn status(turn: &mut Turn<'_>, paths: &Paths) -> Step<Status> {
    if let Some(bytes) = turn.load(&paths.format, BYTES_MAX)? {
        return Ok(match serde_json::from_slice(&bytes) {
            Ok(Format { format, minimum, .. }) => Status::of(format, minimum, CURRENT, MINIMUM),
            Err(_) => Status::Unreadable,
        });
    }
    let old = turn.stat(&paths.ledger)?.is_some();
    Ok(if old { Status::of(1, 1, CURRENT, MINIMUM) } else { Status::Missing })
}

/// Writes `format.json`: the files have version `format`, and a program must know `minimum` to touch them.
///
/// # Errors
/// When the disk refuses.
pub fn write(turn: &mut Turn<'_>, paths: &Paths, format: u32, minimum: u32, tool: &str) -> Step<()> {
    let text = json!({ "format": format, "minimum": minimum, "tool": tool });
    Ok(turn.replace(&paths.root, &paths.format, &paths.draft, format!("{text}\n").as_bytes())?)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Every row of the table, for a program that knows versions 2 to 4.
    #[test]
    fn the_two_numbers_decide() {
        for (format, minimum, status) in [
            (4, 4, Status::Ready),
            (5, 4, Status::Ready),
            (9, 2, Status::Ready),
            (5, 5, Status::TooNew { minimum: 5 }),
            (2, 5, Status::TooNew { minimum: 5 }),
            (3, 3, Status::NeedsMigration { from: 3 }),
            (2, 4, Status::NeedsMigration { from: 2 }),
            (1, 1, Status::TooOld { format: 1 }),
            (0, 0, Status::TooOld { format: 0 }),
        ] {
            assert_eq!(Status::of(format, minimum, 4, 2), status, "format {format}, minimum {minimum}");
        }
    }
}
