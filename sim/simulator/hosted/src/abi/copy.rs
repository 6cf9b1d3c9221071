//! Copies to and from a program's memory as Linux does: a bad address is an error, and not a crash.

use super::remote::Remote;
use super::{Errno, PAGE};
use std::arch::naked_asm;

/// The offset of the `ret` in [`move_bytes`] that follows a fault. All accesses come before it.
const RECOVERY: usize = 80;

/// The result is initialised even where the source is not, such as the padding that a C program writes to a file.
///
/// # Safety
/// The ranges do not overlap, and the caller may access whatever is mapped in them. Outside a turn, both are mapped.
#[inline(always)]
pub unsafe fn copy(from: usize, to: usize, len: usize) -> Result<(), Errno> {
    // SAFETY: it accesses only the two ranges.
    if unsafe { move_bytes(to, from, len) } { Ok(()) } else { Err(Errno(libc::EFAULT)) }
}

/// Copies from the memory of the program whose call is being answered. Only for host mode.
///
/// # Safety
/// As for [`copy`], and `to` has room for `len` bytes.
#[inline(always)]
pub unsafe fn copy_in(from: usize, to: *mut u8, len: usize) -> Result<(), Errno> {
    // SAFETY: it has the precondition of `copy`, and the room is initialised before it becomes a slice.
    unsafe {
        let remote = Remote::with_caller(|child| {
            to.write_bytes(0, len);
            child.read_cached(from, std::slice::from_raw_parts_mut(to, len))
        });
        remote.unwrap_or_else(|| copy(from, to as usize, len))
    }
}

/// Copies to the memory of the program whose call is being answered.
///
/// # Safety
/// As for [`copy`], and `from` points to `len` initialised bytes.
#[inline(always)]
pub unsafe fn copy_out(from: *const u8, to: usize, len: usize) -> Result<(), Errno> {
    // SAFETY: these are the two preconditions.
    unsafe {
        Remote::with_caller(|child| child.write_output(to, std::slice::from_raw_parts(from, len)))
            .unwrap_or_else(|| copy(from as usize, to, len))
    }
}

/// The length of a C string, up to `most`. A child passes only paths and names, so a longer one is too long anyway.
///
/// # Safety
/// As for [`copy`].
pub unsafe fn string_len(at: usize, most: usize) -> Result<usize, Errno> {
    if let Some(string) = Remote::with_caller(|child| child.string(at, most.min(2 * PAGE))) {
        return Ok(string?.len());
    }
    let (mut len, mut byte) = (0, 0_u8);
    while len < most {
        let room = (PAGE - (at + len) % PAGE).min(most - len);
        // SAFETY: if one byte of a page is readable, so is the rest.
        let found = unsafe {
            copy(at + len, &raw mut byte as usize, 1)?;
            libc::strnlen((at + len) as *const _, room)
        };
        len += found;
        if found < room {
            break;
        }
    }
    Ok(len)
}

/// Where a thread goes on whose copy has faulted at this instruction.
pub fn recovery(instruction: usize) -> Option<usize> {
    let start = move_bytes as *const () as usize;
    (instruction.wrapping_sub(start) < RECOVERY).then_some(start + RECOVERY)
}

/// `rep movsb` starts slowly, so 8 to 64 bytes are moved as words.
#[unsafe(naked)]
unsafe extern "C" fn move_bytes(to: usize, from: usize, len: usize) -> bool {
    naked_asm!(
        "2: xor eax, eax",
        "lea rcx, [rdx - 8]; cmp rcx, 56; ja 4f",
        "3: mov rdx, [rsi + rcx]; mov [rdi + rcx], rdx; sub rcx, 8; ja 3b",
        "mov rdx, [rsi]; mov [rdi], rdx",
        "inc eax; ret",
        "4: mov rcx, rdx; rep movsb",
        "inc eax; ret",
        ".org 2b + {RECOVERY}, 0xcc",
        "ret",
        RECOVERY = const RECOVERY,
    )
}
