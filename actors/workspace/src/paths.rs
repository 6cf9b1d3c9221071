//! The paths of a workspace's files, relative to the data directory, and the directories that must exist.

use crate::lock::token::Token;
use crate::{Step, Turn};
use component::config::{Given, Place, Source};
use component::shared::Tried;
use contract::plan::PlanError;

/// The paths of one workspace.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Paths {
    /// The workspace's own directory.
    pub root: String,
    /// The format version of the files.
    pub format: String,
    /// The ledger: one event per line, append-only, the source of truth.
    pub ledger: String,
    /// How far the ledger is durable, for processes that share the page cache.
    pub watermark: String,
    /// Events about the workspace itself, such as recoveries and fallbacks. The protocols never read it.
    pub telemetry: String,
    /// Unfinished files. Those without a live owner are residue.
    pub temporaries: String,
    /// The draft of a file that is being replaced while one process has the workspace to itself. After a
    /// crash the next attempt overwrites it.
    pub draft: String,
    /// The locks.
    pub locks: String,
    /// The files that are saved atomically.
    pub states: String,
    /// The snapshots, one directory each.
    pub snapshots: String,
    /// Names the snapshot that is being restored; exists only during a restore.
    pub restoring: String,
}

impl Paths {
    /// The suffix of lock names.
    pub const LOCK: &'static str = ".lock";
    /// The suffix of guard names. A guard is a lock that protects another lock.
    pub const GUARD: &'static str = ".break";

    /// The paths of the workspace in directory `root`, which must not end with a slash.
    pub fn of(root: &str) -> Paths {
        assert!(!root.is_empty() && !root.ends_with('/'), "a workspace has a directory of its own: {root:?}");
        let below = |name: &str| [root, "/", name].concat();
        Paths {
            root: root.to_owned(),
            format: below("format.json"),
            ledger: below("events.jsonl"),
            watermark: below("events.watermark"),
            telemetry: below("telemetry.jsonl"),
            temporaries: below("tmp"),
            draft: below("tmp/replace"),
            locks: below("locks"),
            states: below("state"),
            snapshots: below("snapshots"),
            restoring: below("restore.json"),
        }
    }

    /// The directory that contains the workspace's own directory.
    pub fn parent(&self) -> &str {
        self.root.rsplit_once('/').map_or(".", |(parent, _)| if parent.is_empty() { "/" } else { parent })
    }

    /// The path of an unfinished file.
    pub fn temporary(&self, name: &str) -> String {
        [&self.temporaries, "/", name].concat()
    }

    /// The copy of a batch that a repair is writing again.
    pub(crate) fn redo(&self) -> String {
        format!("{}/events.redo", self.root)
    }

    pub(crate) fn ticket(&self, token: Token) -> String {
        format!("{}/{token}.ticket", self.temporaries)
    }

    /// The path of a domain's lock, such as `events`.
    pub fn lock(&self, domain: &str) -> String {
        [&self.locks, "/", domain, Self::LOCK].concat()
    }

    /// The path of a file that is saved atomically.
    pub fn state(&self, name: &str) -> String {
        [&self.states, "/", name, ".json"].concat()
    }

    /// The path of a snapshot.
    pub fn snapshot(&self, id: &str) -> String {
        format!("{}/{id}", self.snapshots)
    }

    /// The path of the manifest that proves a snapshot complete.
    pub fn manifest(&self, id: &str) -> String {
        format!("{}/{id}/manifest.json", self.snapshots)
    }

    /// The name of the manifest while its snapshot is being taken or removed.
    pub(crate) fn manifest_draft(&self, id: &str) -> String {
        format!("{}/{id}/manifest.draft", self.snapshots)
    }

    /// Creates the missing directories and makes their names durable. Call this at every start: what an earlier process
    /// created is not durable until it is synced.
    ///
    /// # Errors
    /// A disk error. A file system that cannot sync directories is not an error.
    pub fn prepare(&self, turn: &mut Turn<'_>) -> Step<()> {
        let below = [&self.temporaries, &self.locks, &self.states, &self.snapshots];
        // The workspace's name must be durable before anything is created in it, even if another process created it.
        if !matches!(turn.stat(below[0]).tried()?, Ok(Some(_))) {
            turn.mkdir(&self.root)?;
            turn.keep_names(self.parent())?;
        }
        for path in below {
            turn.mkdir(path)?;
        }
        turn.keep_names(&self.root)?;
        Ok(())
    }
}

impl Given for Paths {
    fn given(field: &'static str, source: Source, place: &Place<'_>) -> Result<Self, PlanError> {
        String::given(field, source, place).map(|node| Paths::of(&node))
    }
}
