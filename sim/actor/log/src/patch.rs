//! Makes a damaged log readable again, without changing the number of any entry.

use crate::failure::Failure;
use crate::name::{self, Name, Names};
use crate::reading::Contents;
use crate::segment::{Draft, Segment};
use contract::Disk;
use contract::layout::Layout;
use serde::{Serialize, de::DeserializeOwned};
use std::ops::Range;

/// Writes `filler` in place of each lost entry of a closed log, and keeps each damaged file as `<file>-damaged`. If the
/// end of the log is lost, the number of its entries is unknown, and later appends reuse their numbers.
///
/// # Errors
/// Those of the disk, and [`Failure::Damaged`] if a whole file is missing. Intact entries of another version are not
/// replaced: that is [`Failure::OtherVersion`]. It is safe to call again.
pub fn patch<T: Serialize + DeserializeOwned>(
    log: &'static str,
    filler: &T,
    disk: &mut Disk<'_>,
) -> Result<(), Failure> {
    let found = Names::new(0).find(log, disk).map_err(Failure::Refused)?;
    let live = name::live(&found).map_err(|orphan| orphan.damaged_at(orphan.first - 1))?;
    for (index, name) in live.iter().enumerate() {
        let (file, contents) = Segment::open::<T>(*name, disk).map_err(Failure::Refused)?;
        let readable_to = file.next();
        file.close(disk);
        let end = live.get(index + 1).map_or(readable_to, |next| next.first);
        contents.check_version(name, live.get(index + 1).map_or(u64::MAX, |next| next.first))?;
        if contents.lost.is_some() || readable_to < end {
            rewrite(*name, &contents, end, filler, disk)?;
        }
    }
    Ok(())
}

/// The new file takes the name of the old one, because the next file refers to it.
fn rewrite<T: Serialize + DeserializeOwned>(
    name: Name,
    contents: &Contents<T>,
    end: u64,
    filler: &T,
    disk: &mut Disk<'_>,
) -> Result<(), Failure> {
    // The link to the damaged bytes is durable before the new file takes their name.
    name.set_aside(disk).and_then(|()| disk.sync_dir(name.folder())).map_err(Failure::Refused)?;
    let file = Segment::create(name, disk, |draft| {
        draft.describe(contents.layout.is_some().then(Layout::of::<T>));
        let mut next = name.first;
        for group in &contents.groups {
            fill(draft, next..group.first, filler)?;
            draft.add(&group.entries)?;
            next = group.next();
        }
        fill(draft, next..end, filler)?;
        draft.add_seal()
    })?;
    file.close(disk);
    Ok(())
}

fn fill<T: Serialize>(draft: &mut Draft<'_, '_>, lost: Range<u64>, filler: &T) -> Result<(), Failure> {
    for _ in lost {
        draft.add(std::slice::from_ref(filler))?;
    }
    Ok(())
}
