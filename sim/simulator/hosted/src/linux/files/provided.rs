//! The lower layer of the overlay: the mounted folders and the system files. It takes no time and meets no fault.
//!
//! All paths here are lower paths, which no rename changes. Its directories follow from the paths of its files.

use crate::linux::Os;
use crate::mounts::{HostFile, Mounted};
use contract::disk::Stat;
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::sync::Arc;

/// No disk has an inode with such a number.
const FIRST_INODE: u64 = 1 << 62;

/// What the layer has at a path.
#[derive(Clone)]
pub(crate) enum Provided {
    File(Vec<u8>),
    Mounted(Arc<HostFile>),
    Link(String),
    /// With the names of its system files.
    Directory(Vec<String>),
}

#[derive(Default)]
pub struct Layer {
    /// The paths that have been looked up, by their inodes.
    paths: BTreeMap<u64, String>,
    /// What has been found at a path while `view` was the same. Making the system files takes long.
    found: RefCell<BTreeMap<String, Option<Provided>>>,
    /// The reader, and the counts that change when a process or a thread comes or goes.
    view: Cell<[u64; 4]>,
}

/// System files and links by their paths.
#[derive(Default)]
pub(super) struct Tree(pub BTreeMap<String, Provided>);

impl Tree {
    /// Appends a line to a file, which it creates if necessary.
    pub fn line(&mut self, path: &str, text: impl std::fmt::Display) {
        if let Provided::File(bytes) = self.0.entry(path.to_owned()).or_insert(Provided::File(Vec::new())) {
            bytes.extend(format!("{text}\n").bytes());
        }
    }

    pub fn link(&mut self, path: &str, target: impl Into<String>) {
        self.0.insert(path.to_owned(), Provided::Link(target.into()));
    }

    /// Adds another tree below a directory.
    pub fn graft(&mut self, directory: &str, other: Tree) {
        self.0.extend(other.0.into_iter().map(|(name, provided)| (format!("{directory}/{name}"), provided)));
    }
}

pub fn is_provided(inode: u64) -> bool {
    inode >= FIRST_INODE
}

/// It does not depend on what else this machine has.
pub fn inode_of(path: &str) -> u64 {
    FIRST_INODE + xxhash_rust::xxh3::xxh3_64(path.as_bytes()) % FIRST_INODE
}

impl Layer {
    /// Returns the inode number of a path, and remembers the way back.
    pub fn number(&mut self, path: &str) -> u64 {
        let inode = inode_of(path);
        self.paths.entry(inode).or_insert_with(|| path.to_owned());
        inode
    }
}

impl Os {
    /// The contents of a system file may be out of date.
    pub(super) fn provided(&self, path: &str) -> Option<Provided> {
        match self.setup.mounts().and_then(|mounts| mounts.look_up(path)) {
            Some(Mounted::File(file)) => Some(Provided::Mounted(file)),
            Some(Mounted::Link(target)) => Some(Provided::Link(target)),
            Some(Mounted::Directory) if path != "etc" => Some(Provided::Directory(Vec::new())),
            _ => self.remembered_system_file(path),
        }
    }

    fn remembered_system_file(&self, path: &str) -> Option<Provided> {
        let mut names = path.split('/');
        if !matches!(names.next(), Some("etc" | "proc" | "sys" | "usr" | ".dockerenv")) && path != "dev/fd" {
            return None;
        } else if matches!(names.nth(1), Some("cwd" | "exe" | "fd")) || path == "proc/thread-self" {
            return self.system_file(path);
        }
        let mut found = self.files.layer.found.borrow_mut();
        let view = [
            self.process().id.into(),
            self.threads.started.into(),
            self.threads.ended,
            self.processes.iter().count() as u64,
        ];
        if self.files.layer.view.replace(view) != view {
            found.retain(|path, _| !path.starts_with("proc"));
        }
        found.entry(path.to_owned()).or_insert_with(|| self.system_file(path)).clone()
    }

    pub(super) fn system_file(&self, path: &str) -> Option<Provided> {
        let mut names = Vec::new();
        for (known, provided) in self.system_files(path) {
            if known == path {
                return Some(provided);
            }
            let below = known.strip_prefix(path).and_then(|rest| rest.strip_prefix('/'));
            names.extend(below.and_then(|rest| rest.split('/').next()).map(str::to_owned));
        }
        names.dedup();
        (!names.is_empty()).then_some(Provided::Directory(names))
    }

    pub(super) fn provided_path(&self, inode: u64) -> Option<&str> {
        self.files.layer.paths.get(&inode).map(String::as_str)
    }

    pub(super) fn provided_inode(&self, inode: u64) -> Option<Provided> {
        self.provided(self.provided_path(inode)?)
    }

    pub(super) fn stat_provided(&mut self, path: &str) -> Option<Stat> {
        let provided = self.provided(path)?;
        let inode = self.files.layer.number(path);
        let len = match &provided {
            Provided::Mounted(file) => file.len(),
            Provided::File(bytes) if !path.starts_with("proc/") => bytes.len() as u64,
            _ => 0,
        };
        Some(Stat { len, directory: matches!(provided, Provided::Directory(_)), inode })
    }
}
