//! The system calls on mappings.

use super::layout::{Backing, Layout};
use crate::abi::{Errno, MAPPINGS_MAX, PAGE, Registers};
use crate::linux::Os;
use libc::EINVAL;
use scenario::Blame;

/// `msync`.
pub fn sync(layout: &Layout, os: &mut Os, &[_, at, len, flags, ..]: &Registers) -> Result<usize, Errno> {
    match flags as i32 & !libc::MS_INVALIDATE {
        libc::MS_SYNC => os.sync_mapped(&layout.extents(at, len)?),
        0 | libc::MS_ASYNC => layout.extents(at, len).and(Ok(0)),
        _ => Err(Errno(EINVAL)),
    }
}

pub fn backing(
    os: &mut Os,
    &[_, _, _, protection, flags, descriptor, offset]: &Registers,
) -> Result<Option<Backing>, Errno> {
    let flags = flags as i32;
    if flags & libc::MAP_SHARED_VALIDATE == 0 || !offset.is_multiple_of(PAGE) {
        return Err(Errno(EINVAL));
    } else if flags & libc::MAP_ANONYMOUS != 0 {
        return Ok(None);
    }
    let writes = protection as i32 & libc::PROT_WRITE != 0;
    let view = os.map_file(descriptor as i32, flags & libc::MAP_SHARED != 0, writes, super::region::memory_file)?;
    Ok(view.map(|view| Backing { view, offset: offset as u64 }))
}

/// Ends the run if a call has failed for the number of mappings. Linux allows more, so no program need cope with that.
pub(super) fn check_count(layout: &Layout, os: &mut Os, result: Result<usize, Errno>) {
    if result == Err(Errno(libc::ENOMEM)) && layout.len() >= MAPPINGS_MAX {
        os.fail_as(Blame::Limit, format!("a process has {MAPPINGS_MAX} mappings: map fewer files, or look for a leak"));
    }
}
