//! The plan of one hosted process.

use crate::addresses;
use contract::disk::Disk;
use contract::knobs::Knobs;
use contract::plan::{self, RoleKind};
use contract::program::{Contents, InitialFiles, ProgramSpec, directories_above};
use contract::{DiskError, Halt, Host, Open, ProcessId};
use scenario::template::{self, Node};
use std::collections::BTreeSet;
use std::ffi::CString;
use std::sync::Arc;

/// The main function of a process.
pub(crate) type Entry = fn(&Setup) -> Result<(), String>;

/// All that the plan says about a process. The process reads it across copies, and so must keep no part of it.
pub(crate) struct Setup {
    pub main: Entry,
    pub kind: RoleKind,
    pub me: ProcessId,
    pub role: &'static str,
    /// The name of its node.
    pub name: String,
    pub processes: Vec<plan::Entry>,
    pub index: usize,
    pub knobs: Knobs,
    pub defects: BTreeSet<String>,
    pub requests: u64,
    /// Its arguments. The first one is the name of its node.
    pub args: Vec<CString>,
    /// Its environment, as `NAME=value`.
    pub env: Vec<CString>,
    pub files: InitialFiles,
}

impl Setup {
    /// Adds what the scenario gives its role, with the placeholders filled in for this node.
    pub fn add_program(&mut self, program: &ProgramSpec) -> Result<(), String> {
        // A node of actors has several processes, and is known by the first.
        let by_node = self.processes.chunk_by(|one, next| (one.role, one.index) == (next.role, next.index));
        let nodes: Vec<Node> =
            by_node.map(|all| Node::new(all[0].role, all[0].index, addresses::v4(all[0].id))).collect();
        let me = Node::new(self.role, self.index, addresses::v4(self.me));
        let fill = |text: &str| template::fill(text, &me, &nodes);
        for arg in &program.args {
            self.args.push(c_string(&fill(arg)?)?);
        }
        for (name, value) in &program.env {
            self.env.push(c_string(&format!("{name}={}", fill(value)?))?);
        }
        for (path, contents) in &program.files {
            let bytes = match contents {
                Contents::Template(text) => fill(text)?.into_bytes().into(),
                Contents::Bytes(bytes) => Arc::clone(bytes),
                _ => contents.as_bytes().into(),
            };
            self.files.insert(path.clone(), bytes);
        }
        Ok(())
    }

    /// On a real host, writes those of its files that are missing. A simulated machine comes with them.
    pub fn install_files(&self, host: &mut dyn Host) -> Result<(), Halt> {
        if host.machine().is_some() {
            return Ok(());
        }
        for (path, bytes) in &self.files {
            let installed = install(&mut Disk::new(host.storage()), path, bytes);
            installed.map_err(|error| Halt::new(format!("cannot put /{path} on the disk: {error}")))?;
        }
        Ok(())
    }
}

pub(crate) fn c_string(text: &str) -> Result<CString, String> {
    CString::new(text).map_err(|_| format!("{text:?} has a zero byte"))
}

/// The file gets its name last, so that a crash leaves no part of it.
fn install(disk: &mut Disk<'_>, path: &str, bytes: &[u8]) -> Result<(), DiskError> {
    const UNFINISHED: &str = ".installing";
    if disk.exists(path)? {
        return Ok(());
    }
    for directory in directories_above(path) {
        if !disk.exists(directory)? {
            disk.mkdir(directory)?;
        }
    }
    let file = disk.open(UNFINISHED, Open::Create)?;
    disk.truncate(file, 0)?;
    disk.append_all(file, bytes)?;
    disk.sync(file)?;
    disk.close(file);
    disk.rename(UNFINISHED, path)
}
