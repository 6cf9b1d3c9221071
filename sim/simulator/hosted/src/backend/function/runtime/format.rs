//! `printf` and its relatives.
//!
//! glibc does the formatting. For some formats it allocates from the real heap, so those are formatted in host mode.

use super::streams::{self, Stream};
use super::{call, heap};
use crate::abi::library::{__vsnprintf, FORMAT};
use libc::c_char;
use std::arch::naked_asm;
use std::ffi::CStr;

/// A `va_list`. A copy reads the same arguments again.
#[derive(Clone, Copy)]
#[repr(C)]
pub(super) struct Arguments([usize; 3]);

/// Whether a conversion is numbered, has wide characters or a `long double`, or may be very long.
fn may_allocate(mut format: &[u8]) -> bool {
    while let Some(at) = format.iter().position(|byte| *byte == b'%') {
        let rest = &format[at + 1..];
        let Some(len) = rest.iter().position(|byte| !b"0123456789.*-+ #hljzt".contains(byte)) else { return true };
        let modifiers = &rest[..len];
        let is_simple = match rest[len] {
            b's' | b'c' => !modifiers.contains(&b'l'),
            conversion => b"diouxXeEfFgGaApmn%".contains(&conversion) && !modifiers.contains(&b'*'),
        };
        if !is_simple || modifiers.windows(3).any(|three| three.iter().all(u8::is_ascii_digit)) {
            return true;
        }
        format = &rest[len + 1..];
    }
    false
}

pub(super) unsafe extern "C" fn vsnprintf(
    into: *mut c_char,
    size: usize,
    format: *const c_char,
    arguments: &Arguments,
) -> i32 {
    let mut copy = *arguments;
    // SAFETY: both ways lead to the original, whose conditions the caller meets.
    unsafe {
        if may_allocate(CStr::from_ptr(format).to_bytes()) {
            call(FORMAT, [into as usize, size, format as usize, &raw mut copy as usize]) as i32
        } else {
            __vsnprintf(into, size, format, (&raw mut copy).cast())
        }
    }
}

/// The size of the text with its final zero; 0 after an error.
unsafe fn measure(format: *const c_char, arguments: &Arguments) -> usize {
    // SAFETY: the caller's arguments match the format, and nothing is stored.
    usize::try_from(unsafe { vsnprintf(std::ptr::null_mut(), 0, format, arguments) }).map_or(0, |len| len + 1)
}

pub(super) unsafe extern "C" fn vsprintf(into: *mut c_char, format: *const c_char, arguments: &Arguments) -> i32 {
    // SAFETY: the caller's buffer has room for the whole text.
    unsafe { vsnprintf(into, measure(format, arguments), format, arguments) }
}

pub(super) unsafe extern "C" fn vasprintf(
    result: *mut *mut c_char,
    format: *const c_char,
    arguments: &Arguments,
) -> i32 {
    // SAFETY: the caller passes a place for the pointer, and the new block has `size` bytes.
    unsafe {
        let size = measure(format, arguments);
        *result = heap::malloc(size).cast();
        if (*result).is_null() { -1 } else { vsnprintf(*result, size, format, arguments) }
    }
}

pub(super) unsafe extern "C" fn vfprintf(stream: &Stream, format: *const c_char, arguments: &Arguments) -> i32 {
    // SAFETY: the caller's arguments match the format, and the buffer has the given length.
    unsafe {
        let mut text = vec![0_u8; measure(format, arguments)];
        let len = vsnprintf(text.as_mut_ptr().cast(), text.len(), format, arguments);
        text.pop();
        if stream.write(&text) == text.len() { len } else { -1 }
    }
}

pub(super) unsafe extern "C" fn vprintf(format: *const c_char, arguments: &Arguments) -> i32 {
    // SAFETY: the conditions are the same.
    unsafe { vfprintf(&streams::OUTPUT, format, arguments) }
}

pub(super) unsafe extern "C" fn vdprintf(descriptor: i32, format: *const c_char, arguments: &Arguments) -> i32 {
    // SAFETY: the conditions are the same.
    unsafe { vfprintf(&Stream::new(descriptor), format, arguments) }
}

// The forms of `_FORTIFY_SOURCE` also get a flag, and the size that the compiler knows the buffer to have.

pub(super) unsafe extern "C" fn vsnprintf_chk(
    into: *mut c_char,
    size: usize,
    _: i32,
    room: usize,
    format: *const c_char,
    arguments: &Arguments,
) -> i32 {
    super::wrappers::check_room(size, room);
    // SAFETY: the conditions are the same.
    unsafe { vsnprintf(into, size, format, arguments) }
}

pub(super) unsafe extern "C" fn vsprintf_chk(
    into: *mut c_char,
    flag: i32,
    room: usize,
    format: *const c_char,
    arguments: &Arguments,
) -> i32 {
    // SAFETY: the caller's buffer has room for the whole text, or the check fails.
    unsafe { vsnprintf_chk(into, measure(format, arguments), flag, room, format, arguments) }
}

pub(super) unsafe extern "C" fn vasprintf_chk(
    result: *mut *mut c_char,
    _: i32,
    format: *const c_char,
    arguments: &Arguments,
) -> i32 {
    // SAFETY: the conditions are the same.
    unsafe { vasprintf(result, format, arguments) }
}

pub(super) unsafe extern "C" fn vfprintf_chk(
    stream: &Stream,
    _: i32,
    format: *const c_char,
    arguments: &Arguments,
) -> i32 {
    // SAFETY: the conditions are the same.
    unsafe { vfprintf(stream, format, arguments) }
}

pub(super) unsafe extern "C" fn vprintf_chk(_: i32, format: *const c_char, arguments: &Arguments) -> i32 {
    // SAFETY: the conditions are the same.
    unsafe { vprintf(format, arguments) }
}

/// Defines variadic functions, which stable Rust cannot. Each has `fixed` integer parameters, and passes them on with a
/// `va_list` in the next register. Its frame has the registers, as the System V ABI saves them, and then that list.
macro_rules! variadic {
    ($($name:ident($fixed:literal, $register:literal) => $target:ident,)+) => {$(
        #[unsafe(naked)]
        pub(super) unsafe extern "C" fn $name() {
            naked_asm!(
                ".cfi_startproc",
                "sub rsp, 200",
                ".cfi_adjust_cfa_offset 200",
                "mov [rsp + 8], rsi; mov [rsp + 16], rdx; mov [rsp + 24], rcx; mov [rsp + 32], r8; mov [rsp + 40], r9",
                ".irp nth, 0, 1, 2, 3, 4, 5, 6, 7",
                "movups [rsp + 48 + 16 * \\nth], xmm\\nth",
                ".endr",
                "mov dword ptr [rsp + 176], {used}; mov dword ptr [rsp + 180], 48",
                "lea rax, [rsp + 208]; mov [rsp + 184], rax; mov [rsp + 192], rsp",
                concat!("lea ", $register, ", [rsp + 176]"),
                "call {target}",
                "add rsp, 200",
                ".cfi_adjust_cfa_offset -200",
                "ret",
                ".cfi_endproc",
                used = const 8 * $fixed,
                target = sym $target,
            )
        }
    )+};
}

variadic! {
    printf(1, "rsi") => vprintf,
    asprintf(2, "rdx") => vasprintf,
    dprintf(2, "rdx") => vdprintf,
    fprintf(2, "rdx") => vfprintf,
    sprintf(2, "rdx") => vsprintf,
    snprintf(3, "rcx") => vsnprintf,
    printf_chk(2, "rdx") => vprintf_chk,
    asprintf_chk(3, "rcx") => vasprintf_chk,
    fprintf_chk(3, "rcx") => vfprintf_chk,
    sprintf_chk(4, "r8") => vsprintf_chk,
    snprintf_chk(5, "r9") => vsnprintf_chk,
}
