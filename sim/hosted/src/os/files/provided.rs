//! A read-only layer of files beneath the node's disk. It is in memory, so it takes no time and meets no fault.
//!
//! Whatever the disk has at a path hides this layer. Its directories follow from the paths of its files.

use crate::os::Os;
use contract::disk::Stat;

/// No disk has an inode with such a number.
const FIRST_INODE: u64 = 1 << 62;

/// What the layer has at a path.
#[derive(Clone)]
pub(crate) enum Provided {
    File(Vec<u8>),
    Link(String),
    Directory(Vec<String>),
}

/// The paths that have been looked up, in the order of their inodes.
#[derive(Default)]
pub struct Layer(Vec<String>);

pub fn is_provided(inode: u64) -> bool {
    inode >= FIRST_INODE
}

impl Os {
    pub(super) fn provided(&self, path: &str) -> Option<Provided> {
        let mut names = Vec::new();
        for (known, provided) in self.system_files(path.split('/').next()?) {
            if known == path {
                return Some(provided);
            }
            let below = known.strip_prefix(path).and_then(|rest| rest.strip_prefix('/'));
            names.extend(below.and_then(|rest| rest.split('/').next()).map(str::to_owned));
        }
        names.dedup();
        (!names.is_empty()).then_some(Provided::Directory(names))
    }

    pub(super) fn provided_inode(&self, inode: u64) -> Option<Provided> {
        self.provided(self.files.layer.0.get(inode.checked_sub(FIRST_INODE)? as usize)?)
    }

    pub(super) fn stat_provided(&mut self, path: &str) -> Option<Stat> {
        let provided = self.provided(path)?;
        let Layer(paths) = &mut self.files.layer;
        let nth = paths.iter().position(|known| known == path).unwrap_or(paths.len());
        if nth == paths.len() {
            paths.push(path.to_owned());
        }
        let len = match &provided {
            Provided::File(bytes) if !path.starts_with("proc/") => bytes.len() as u64,
            _ => 0,
        };
        Some(Stat { len, directory: matches!(provided, Provided::Directory(_)), inode: FIRST_INODE + nth as u64 })
    }
}
