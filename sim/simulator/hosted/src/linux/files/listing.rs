//! `getdents64`. Linux promises no order, so the seed draws one.

use super::Kind;
use super::encoding::to_bytes;
use super::overlay::RECORDS_FOLDER;
use super::paths::{Location, join, parent};
use super::special::{REGISTER, Special};
use crate::abi::memory::Out;
use crate::linux::Os;
use crate::linux::call::{Reply, Stop, errno};
use contract::disk::Storage;
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// The size of a `dirent64` before the name.
const HEADER_BYTES: usize = std::mem::offset_of!(libc::dirent64, d_name);

pub struct Entry {
    pub(super) name: String,
    inode: u64,
    /// `d_type`.
    kind: u8,
}

impl Os {
    pub(super) fn read_directory(&mut self, descriptor: i32, into: Out<'_, u8>) -> Reply {
        let id = self.file_at(descriptor, libc::ENOTDIR)?.id;
        if let Kind::Directory(None) = self.files[id].kind {
            let entries = self.list_directory(self.files[id].location.clone())?;
            self.files[id].kind = Kind::Directory(Some(entries));
        }
        let file = &mut self.files[id];
        let Kind::Directory(Some(entries)) = &file.kind else { return errno(libc::ENOTDIR) };
        let mut bytes = Vec::new();
        while let Some(entry) = entries.get(file.offset as usize) {
            let record = entry.record(file.offset + 1);
            if bytes.len() + record.len() <= into.len() {
                bytes.extend(record);
                file.offset += 1;
            } else if bytes.is_empty() {
                return errno(libc::EINVAL);
            } else {
                break;
            }
        }
        into.write_at(0, &bytes)?;
        Ok(bytes.len())
    }

    pub(super) fn list_directory(&mut self, Location { path, is_removed }: Location) -> Result<Vec<Entry>, Stop> {
        if is_removed {
            return Ok(Vec::new());
        }
        let is_unmade = self.is_unmade(&path);
        let mut names = if is_unmade { Vec::new() } else { self.outside.list(&path)? };
        names.retain(|name| !path.is_empty() || name != REGISTER && name != RECORDS_FOLDER);
        let lower = self.lower_names(&path);
        if !lower.is_empty() {
            names.extend(lower);
            names.sort();
            names.dedup();
        }
        let mut entries = vec![self.entry(&path, ".".to_owned())?, self.entry(parent(&path), "..".to_owned())?];
        for name in names {
            entries.push(self.entry(&join(&path, &name), name)?);
        }
        // Otherwise one more package on this machine would shift all later draws.
        if is_unmade && self.setup.capabilities.has_mounts {
            return Ok(entries);
        }
        // As on ext4, a hash orders the names, so two listings of a directory agree.
        let seed = *self.files.listing_seed.get_or_insert_with(|| self.outside.random.bits());
        entries.sort_by_cached_key(|entry| xxh3_64_with_seed(entry.name.as_bytes(), seed));
        Ok(entries)
    }

    fn entry(&mut self, path: &str, name: String) -> Result<Entry, Stop> {
        let stat = self.stat_path(path)?;
        let kind = match self.special(stat.inode) {
            Some(Special::Link(_)) => libc::DT_LNK,
            Some(Special::Socket) => libc::DT_SOCK,
            Some(Special::Fifo) => libc::DT_FIFO,
            None if stat.directory => libc::DT_DIR,
            None => libc::DT_REG,
        };
        Ok(Entry { name, inode: stat.inode, kind })
    }
}

impl Entry {
    /// A `dirent64`. `next` is the offset of the entry after it.
    fn record(&self, next: u64) -> Vec<u8> {
        let name = to_bytes(&self.name);
        let len = (HEADER_BYTES + name.len() + 1).next_multiple_of(align_of::<libc::dirent64>());
        let inode = self.inode.to_ne_bytes();
        let next = next.to_ne_bytes();
        let size = (len as u16).to_ne_bytes();
        let mut record = [&inode[..], &next, &size, &[self.kind], &name].concat();
        record.resize(len, 0);
        record
    }
}
