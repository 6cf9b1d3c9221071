//! Files that are saved as a whole (A1 to A4): complete, durable, never going back, without residue.
//!
//! - **A1** What is read, and what clients are told, is exactly what some writer wrote as that version.
//! - **A2** A read that began after a save was acknowledged returns that version or a later one.
//! - **A3** No version is written again after it was acknowledged, and no read returns an older version
//!   than a read that ended before it began.
//! - **A4** At rest no unfinished files are left. The host reports which files exist, not the process that cleans up;
//!   `residue.rs` defines which ones are allowed.
//!
//! Weak versions count until the machine reports another `boot`: then it has lost power. A read is checked against
//! what was known when it began, since a slow read may return what was true then. Each fact costs time logarithmic
//! in the number of versions of its file.

mod residue;

use component::Oracle;
use component::oracle::{Promises, Violation};
use contract::{Observed, ProcessId};
use residue::Residue;
use std::collections::{BTreeMap, BTreeSet};

component::facts! {
    /// Facts about files that are saved as a whole.
    pub enum Fact {
        /// A writer: this version may become visible from now on.
        Writing { file: String, version: u64, digest: u64, boot: u64 } = "file.writing",
        /// The save is about to be acknowledged; if `weak`, a power loss may undo its name.
        Saved { file: String, version: u64, digest: u64, weak: bool } = "file.saved",
        /// A reader begins.
        Reading { file: String, boot: u64 } = "file.reading",
        /// The reader is about to return this; version 0 if there is no file.
        Read { file: String, version: u64, digest: u64, weak: bool } = "file.read",
        /// A client's save or load was answered with this version and content; if `kept`, no power loss can undo it.
        Told { file: String, version: u64, digest: u64, kept: bool } = "file.told",
        /// The file has content that is not a version of it.
        Damaged { file: String } = "file.damaged",
        /// From now on a locker has a ticket with that token, as long as its process runs.
        Ticket { token: String } = "lock.ticket",
        /// The host: these files are on that node's disk.
        Listed { node: u64, names: Vec<String> } = "system.files",
    }
}

/// The oracle for saved files.
#[derive(Clone, Debug, Default)]
pub struct Files {
    files: BTreeMap<String, File>,
    residue: Residue,
}

#[derive(Clone, Debug, Default)]
struct File {
    /// The versions that were written, each with its digest.
    written: BTreeSet<(u64, u64)>,
    /// The acknowledged versions, each with its digest and event.
    acked: BTreeMap<u64, (u64, u64)>,
    /// The floors that no power loss can undo.
    strong: Floors,
    /// The floors in this boot.
    now: Floors,
    /// The floors when each reader began.
    began: BTreeMap<ProcessId, Floors>,
    /// The current boot of its machine.
    boot: u64,
    /// The highest acknowledged version that a later read or save was compared with.
    compared: u64,
}

/// The highest versions acknowledged and read, each with its event.
#[derive(Clone, Copy, Debug, Default)]
struct Floors {
    acked: Floor,
    read: Floor,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Floor {
    version: u64,
    event: u64,
}

impl Files {
    fn file(&mut self, name: &str) -> &mut File {
        self.files.entry(name.to_owned()).or_default()
    }
}

impl File {
    /// Notes the current boot of the file's machine. After a reboot weak versions no longer count.
    fn in_boot(&mut self, boot: u64) {
        if std::mem::replace(&mut self.boot, boot) != boot {
            self.now = self.strong;
            self.began.clear();
            self.acked.retain(|version, _| *version <= self.strong.acked.version);
        }
    }

    fn writing(&mut self, name: &str, version: u64, digest: u64, seen: &Observed) -> Result<(), Violation> {
        self.written.insert((version, digest));
        let Floor { version: acked, event } = self.now.acked;
        self.compared = self.compared.max(acked);
        if version > acked {
            return Ok(());
        }
        let facts = format!("version {version} of {name} is written at {} after version {acked}", seen.at);
        Err(Files::broken("A3", "version written after it was acknowledged", facts).seen_in(&[event]))
    }

    fn saved(&mut self, name: &str, version: u64, digest: u64, weak: bool, event: u64) -> Result<(), Violation> {
        let (known, first) = *self.acked.entry(version).or_insert((digest, event));
        if known != digest || !self.written.contains(&(version, digest)) {
            let facts = format!("version {version} of {name} was acknowledged as {known} and as {digest}");
            return Err(Files::broken("A3", "version acknowledged as something else", facts).seen_in(&[first]));
        }
        self.now.acked = self.now.acked.max(Floor { version, event });
        if !weak {
            self.strong.acked = self.strong.acked.max(Floor { version, event });
        }
        Ok(())
    }

    fn read(&mut self, name: &str, version: u64, digest: u64, weak: bool, seen: &Observed) -> Result<(), Violation> {
        let Floors { acked, read } = self.began.remove(&seen.process).unwrap_or_default();
        self.compared = self.compared.max(acked.version);
        if version < acked.version {
            let facts = format!("{name} was saved as version {}, and read as {version} at {}", acked.version, seen.at);
            return Err(Files::broken("A2", "acknowledged save not found", facts).of_loss().seen_in(&[acked.event]));
        }
        if version < read.version {
            let facts = format!("{name} was read as version {} and as {version} at {}", read.version, seen.at);
            return Err(Files::broken("A3", "file went back behind what was read", facts).seen_in(&[read.event]));
        }
        let acked = self.acked.get(&version).is_none_or(|(acked, _)| *acked == digest);
        if version > 0 && !(acked && self.written.contains(&(version, digest))) {
            let facts = format!("version {version} of {name} was read as {digest} at {}", seen.at);
            return Err(Files::broken("A1", "content read that nobody wrote as that version", facts));
        }
        self.now.read = self.now.read.max(Floor { version, event: seen.event });
        if !weak {
            self.strong.read = self.strong.read.max(Floor { version, event: seen.event });
        }
        Ok(())
    }

    /// A reply takes time, so its order among others is left to the general session oracle.
    fn told(&mut self, name: &str, version: u64, digest: u64, kept: bool, seen: &Observed) -> Result<(), Violation> {
        if kept {
            let acked = Floor { version, event: seen.event };
            self.now.acked = self.now.acked.max(acked);
            self.strong.acked = self.strong.acked.max(acked);
        }
        if version == 0 || self.written.contains(&(version, digest)) {
            return Ok(());
        }
        let facts = format!("a client was told at {} that version {version} of {name} is {digest}", seen.at);
        Err(Files::broken("A1", "client told of a content that nobody wrote as that version", facts))
    }
}

impl Oracle for Files {
    type Fact = Fact;
    const NAME: &'static str = "files";
    const ABOUT: &'static str = "a saved file is whole, kept, never goes back, and leaves nothing else behind";
    const INVARIANTS: &'static [&'static str] = &["A1", "A2", "A3", "A4", Violation::MARKS];

    fn see(&mut self, fact: Fact, seen: &Observed) -> Result<(), Violation> {
        match fact {
            Fact::Writing { file: name, version, digest, boot } => {
                let file = self.file(&name);
                file.in_boot(boot);
                file.writing(&name, version, digest, seen)
            }
            Fact::Saved { file: name, version, digest, weak } => {
                self.file(&name).saved(&name, version, digest, weak, seen.event)
            }
            Fact::Reading { file: name, boot } => {
                let file = self.file(&name);
                file.in_boot(boot);
                file.began.insert(seen.process, file.now);
                Ok(())
            }
            Fact::Read { file: name, version, digest, weak } => {
                self.file(&name).read(&name, version, digest, weak, seen)
            }
            Fact::Told { file: name, version, digest, kept } => {
                self.file(&name).told(&name, version, digest, kept, seen)
            }
            Fact::Damaged { file } => {
                let facts = format!("{file} was found damaged at {}", seen.at);
                Err(Files::broken("A1", "file holds no version of it", facts).of_loss())
            }
            Fact::Ticket { token } => {
                self.residue.ticket(seen.process, token);
                Ok(())
            }
            Fact::Listed { node, names } => {
                self.residue.look(node, &names);
                Ok(())
            }
        }
    }

    fn counts(&self, fact: &Fact) -> bool {
        matches!(fact, Fact::Saved { .. } | Fact::Read { .. } | Fact::Told { .. } | Fact::Listed { .. })
    }

    fn ended(&mut self, process: ProcessId) {
        self.residue.ended(process);
    }

    fn at_rest(&mut self) -> Result<(), Violation> {
        let left = self.residue.pending();
        left.map_or(Ok(()), |left| Err(Files::broken("A4", "residue left in the end", left)))
    }

    fn waits_for(&self) -> Option<String> {
        self.residue.pending()
    }

    fn wants_files(&self) -> bool {
        self.residue.is_expected()
    }

    fn promises(&self) -> Option<Promises> {
        let saved = self.files.values().map(|file| file.acked.len()).sum();
        let compared = self.files.values().map(|file| file.acked.range(..=file.compared).count()).sum();
        Some(Promises::new(saved, "saved", compared, "read or built on"))
    }
}
