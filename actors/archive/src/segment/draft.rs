//! The data files of a segment that is written in several steps.
//!
//! They have the names of edition 0, which no manifest has. So they are no segment, and the next start removes them.
//! The last step completes and renames them. Editions are thus still numbered in the order in which they come to exist.

use super::folder::{Part, at, unlink, write};
use super::shard::Shard;
use super::{Folder, SegmentError, SegmentId};
use contract::{Disk, Open};
use std::collections::BTreeMap;

/// The path of each shard's unfinished data file. Small shards have none, and stay in memory until the end.
#[derive(Clone, Debug, Default)]
pub(crate) struct Draft(BTreeMap<usize, String>);

impl Draft {
    /// Moves the data of each shard that holds more than `bytes_max` to its file.
    pub(super) fn spill<'s>(
        &mut self,
        first_seq: u64,
        shards: impl Iterator<Item = &'s mut Shard>,
        bytes_max: usize,
        folder: &Folder,
        disk: &mut Disk<'_>,
    ) -> Result<(), SegmentError> {
        for (number, shard) in shards.enumerate().filter(|(_, shard)| shard.data.len() > bytes_max) {
            let path = folder.path_of(SegmentId { first_seq, edition: 0 }, Part::Data(number));
            let put = if self.0.insert(number, path.clone()).is_some() { append } else { write };
            // This frees the space. What cannot be removed now is removed at the next start.
            put(&path, &shard.take_data(), disk).inspect_err(|_| _ = self.remove(disk))?;
        }
        Ok(())
    }

    /// Writes the `rest` of a part, and gives the file its final name. The caller makes that name durable.
    pub(super) fn complete(
        &self,
        part: Part,
        rest: &[u8],
        path: &str,
        disk: &mut Disk<'_>,
    ) -> Result<(), SegmentError> {
        if let Part::Data(shard) = part
            && let Some(draft) = self.0.get(&shard)
        {
            append(draft, rest, disk)?;
            return disk.rename(draft, path).map_err(at(path));
        }
        if rest.is_empty() { Ok(()) } else { write(path, rest, disk) }
    }

    pub fn has(&self, path: &str) -> bool {
        self.0.values().any(|own| own == path)
    }

    pub fn remove(&self, disk: &mut Disk<'_>) -> Result<(), SegmentError> {
        self.0.values().try_for_each(|path| unlink(path, disk))
    }
}

/// Syncs at once: a later handle might not learn of a failed write-back, and the last step must stay short.
fn append(path: &str, bytes: &[u8], disk: &mut Disk<'_>) -> Result<(), SegmentError> {
    let file = disk.open(path, Open::Write).map_err(at(path))?;
    let written = disk.append_all(file, bytes).and_then(|()| disk.sync(file));
    disk.close(file);
    written.map_err(at(path))
}
