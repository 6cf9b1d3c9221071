//! The system calls on mappings.

use super::layout::{Backing, Layout};
use crate::abi::{Errno, PAGE, Registers};
use crate::linux::Os;
use libc::EINVAL;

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
