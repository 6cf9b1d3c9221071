//! What may be in a workspace's directories at rest (A4), compared with what the host finds there.
//!
//! | directory | may hold at rest | why |
//! |---|---|---|
//! | `tmp` | `TOKEN.ticket` of a running locker | its next lock will be a link to it |
//! | `locks` | anything not named `*.break` | the lock of a dead holder stays until somebody wants it (L3) |
//! | any other | anything | |
//!
//! Everything else in these two belongs to an operation: the draft of a save, the second link of a takeover, a guard,
//! or the ticket of a process that has ended. At rest no operation is under way, so nobody would ever remove it.

use contract::ProcessId;
use std::collections::{BTreeMap, BTreeSet};

/// The tickets of all lockers, and the residue that the host last found on each disk.
#[derive(Clone, Debug, Default)]
pub(super) struct Residue {
    /// Whether there has ever been a locker: without one there is no workspace.
    expected: bool,
    tickets: BTreeMap<ProcessId, BTreeSet<String>>,
    /// For each node with residue, the directory of the first such file and the number of files.
    left: BTreeMap<u64, (String, usize)>,
}

impl Residue {
    pub(super) fn is_expected(&self) -> bool {
        self.expected
    }

    /// Adds the ticket of a locker in this process.
    pub(super) fn ticket(&mut self, process: ProcessId, token: String) {
        self.expected = true;
        self.tickets.entry(process).or_default().insert(token);
    }

    /// The process ended or restarted.
    pub(super) fn ended(&mut self, process: ProcessId) {
        self.tickets.remove(&process);
    }

    /// Updates the residue of a node from the files on its disk.
    pub(super) fn look(&mut self, node: u64, names: &[String]) {
        let mut left = names.iter().filter_map(|path| self.residue(path));
        match left.next() {
            Some(directory) => _ = self.left.insert(node, (directory.to_owned(), 1 + left.count())),
            None => _ = self.left.remove(&node),
        }
    }

    /// If the file should not be there, returns its directory.
    fn residue<'p>(&self, path: &'p str) -> Option<&'p str> {
        let (directory, name) = path.rsplit_once('/')?;
        let belongs = match directory.rsplit('/').next() {
            Some("tmp") => name.strip_suffix(".ticket").is_some_and(|token| self.runs(token)),
            Some("locks") => !name.ends_with(".break"),
            _ => true,
        };
        (!belongs).then_some(directory)
    }

    fn runs(&self, token: &str) -> bool {
        self.tickets.values().any(|tokens| tokens.contains(token))
    }

    pub(super) fn pending(&self) -> Option<String> {
        let (directory, _) = self.left.values().next()?;
        let count: usize = self.left.values().map(|(_, count)| count).sum();
        Some(format!("files of no running process are left in {directory}, {count} in all (A4)"))
    }
}
