//! The system calls on mappings.

use super::layout::{Backing, Layout};
use crate::abi::{Errno, MAPPINGS_MAX, PAGE, Registers};
use crate::linux::{IoError, Observation, Os, Problem};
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

/// Reports a call that has found no memory.
pub(super) fn check_memory(layout: &Layout, os: &mut Os, registers: &Registers, result: Result<usize, Errno>) {
    let [number, _, _, _, flags, ..] = *registers;
    if result != Err(Errno(libc::ENOMEM)) {
        return;
    }
    if layout.len() >= MAPPINGS_MAX {
        // Linux allows more, so no program need cope with that.
        os.give_up(Problem::Limit(format!(
            "a process has {MAPPINGS_MAX} mappings: map fewer files, or look for a leak"
        )));
    } else if number as i64 == libc::SYS_mmap && flags as i32 & libc::MAP_HUGETLB == 0 {
        // Programs try huge pages and the other calls, and have a fallback.
        os.observe(Observation::Error(IoError::OutOfMemory));
    }
}
