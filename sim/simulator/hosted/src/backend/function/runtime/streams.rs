//! `FILE`. Every stream is unbuffered, as after `setbuf(stream, NULL)`.

use super::{call, with_errno};
use libc::{EOF, c_char};
use std::ffi::CStr;
use std::ptr::null_mut;
use std::sync::atomic::{AtomicI32, AtomicPtr, Ordering::Relaxed};

/// The flags that glibc's inline functions test.
const AT_END: i32 = 0x10;
const FAILED: i32 = 0x20;

/// It begins like glibc's, whose inline functions find the buffers empty, and then call `__uflow` or `__overflow`.
#[repr(C)]
pub(super) struct Stream {
    flags: AtomicI32,
    buffers: [usize; 6],
    descriptor: i32,
}

static INPUT: Stream = Stream::new(0);
pub(super) static OUTPUT: Stream = Stream::new(1);
static ERROR: Stream = Stream::new(2);
/// The variables `stdin`, `stdout` and `stderr`.
pub(super) static STANDARD: [AtomicPtr<Stream>; 3] = [variable(&INPUT), variable(&OUTPUT), variable(&ERROR)];

const fn variable(stream: &'static Stream) -> AtomicPtr<Stream> {
    AtomicPtr::new(std::ptr::from_ref(stream).cast_mut())
}

impl Stream {
    pub(super) const fn new(descriptor: i32) -> Stream {
        Stream { flags: AtomicI32::new(0), buffers: [0; _], descriptor }
    }

    pub(super) fn write(&self, bytes: &[u8]) -> usize {
        // SAFETY: the slice is readable.
        unsafe { self.transfer(libc::SYS_write, bytes.as_ptr() as usize, bytes.len()) }
    }

    /// Repeats `read` or `write`, for which the range must be valid, until all is done or a flag says why not.
    unsafe fn transfer(&self, number: i64, at: usize, len: usize) -> usize {
        let mut done = 0;
        while done < len {
            // SAFETY: this is the rest of the caller's range.
            let count = with_errno(unsafe { call(number, [self.descriptor as usize, at + done, len - done]) });
            if count <= 0 {
                self.flags.fetch_or(if count == 0 { AT_END } else { FAILED }, Relaxed);
                break;
            }
            done += count as usize;
        }
        done
    }

    fn seek(&self, by: isize, whence: i32) -> isize {
        // SAFETY: `lseek` takes no pointer.
        with_errno(unsafe { call(libc::SYS_lseek, [self.descriptor as usize, by as usize, whence as usize]) })
    }
}

pub(super) unsafe extern "C" fn fopen(path: *const c_char, mode: *const c_char) -> *mut Stream {
    // SAFETY: the caller passes a C string.
    let mode = unsafe { CStr::from_ptr(mode) }.to_bytes();
    let access = |usual| if mode.contains(&b'+') { libc::O_RDWR } else { usual };
    let creation = if mode.contains(&b'x') { libc::O_CREAT | libc::O_EXCL } else { libc::O_CREAT };
    let flags = match mode.first() {
        Some(b'r') => access(libc::O_RDONLY),
        Some(b'w') => access(libc::O_WRONLY) | creation | libc::O_TRUNC,
        Some(b'a') => access(libc::O_WRONLY) | creation | libc::O_APPEND,
        _ => {
            with_errno(-libc::EINVAL as isize);
            return null_mut();
        }
    };
    // SAFETY: the path is a C string too.
    let descriptor = with_errno(unsafe { call(libc::SYS_open, [path as usize, flags as usize, 0o666]) }) as i32;
    if descriptor >= 0 && flags & (libc::O_APPEND | libc::O_RDWR) == libc::O_APPEND {
        Stream::new(descriptor).seek(0, libc::SEEK_END);
    }
    fdopen(descriptor)
}

pub(super) extern "C" fn fdopen(descriptor: i32) -> *mut Stream {
    if descriptor < 0 { null_mut() } else { Box::into_raw(Box::new(Stream::new(descriptor))) }
}

pub(super) unsafe extern "C" fn fclose(stream: *mut Stream) -> i32 {
    let is_standard = [&INPUT, &OUTPUT, &ERROR].into_iter().any(|standard| std::ptr::eq(standard, stream));
    // SAFETY: `fdopen` has boxed every other stream, and the caller closes it once.
    unsafe {
        let descriptor = if is_standard { (*stream).descriptor } else { Box::from_raw(stream).descriptor };
        with_errno(call(libc::SYS_close, [descriptor as usize])) as i32
    }
}

/// `fread` or `fwrite`.
pub(super) unsafe extern "C" fn items<const CALL: i64>(at: usize, size: usize, count: usize, stream: &Stream) -> usize {
    // SAFETY: the caller's array has that many bytes.
    unsafe { stream.transfer(CALL, at, size * count) }.checked_div(size).unwrap_or(0)
}

pub(super) unsafe extern "C" fn fread_chk(at: usize, room: usize, size: usize, count: usize, stream: &Stream) -> usize {
    super::wrappers::check_room(size.saturating_mul(count), room);
    // SAFETY: the conditions are the same.
    unsafe { items::<{ libc::SYS_read }>(at, size, count, stream) }
}

pub(super) extern "C" fn fgetc(stream: &Stream) -> i32 {
    let mut byte = 0_u8;
    // SAFETY: the range is the local variable.
    if unsafe { stream.transfer(libc::SYS_read, &raw mut byte as usize, 1) } == 1 { byte.into() } else { EOF }
}

pub(super) unsafe extern "C" fn fgets(into: *mut u8, size: i32, stream: &Stream) -> *mut u8 {
    let mut line = Vec::new();
    while line.len() as i32 + 1 < size
        && line.last() != Some(&b'\n')
        && let Ok(byte) = u8::try_from(fgetc(stream))
    {
        line.push(byte);
    }
    if line.is_empty() && size != 1 {
        return null_mut();
    }
    line.push(0);
    // SAFETY: the caller's buffer has `size` bytes, and the line has no more.
    unsafe { into.copy_from_nonoverlapping(line.as_ptr(), line.len()) };
    into
}

pub(super) extern "C" fn fputc(byte: i32, stream: &Stream) -> i32 {
    if stream.write(&[byte as u8]) == 1 { byte & 0xff } else { EOF }
}

pub(super) extern "C" fn overflow(stream: &Stream, byte: i32) -> i32 {
    fputc(byte, stream)
}

pub(super) extern "C" fn putchar(byte: i32) -> i32 {
    fputc(byte, &OUTPUT)
}

pub(super) unsafe extern "C" fn fputs(text: *const c_char, stream: &Stream) -> i32 {
    // SAFETY: the caller passes a C string.
    let text = unsafe { CStr::from_ptr(text) }.to_bytes();
    if stream.write(text) == text.len() { 1 } else { EOF }
}

pub(super) unsafe extern "C" fn puts(text: *const c_char) -> i32 {
    // SAFETY: the caller passes a C string.
    let line = [unsafe { CStr::from_ptr(text) }.to_bytes(), b"\n"].concat();
    if OUTPUT.write(&line) == line.len() { line.len() as i32 } else { EOF }
}

pub(super) unsafe extern "C" fn perror(prefix: *const c_char) {
    // SAFETY: the prefix is null or a C string, and `strerror` returns one.
    unsafe {
        let error = CStr::from_ptr(super::wrappers::strerror(*libc::__errno_location())).to_bytes();
        let prefix = if prefix.is_null() { b"" } else { CStr::from_ptr(prefix).to_bytes() };
        ERROR.write(&[prefix, if prefix.is_empty() { b"" } else { b": " }, error, b"\n"].concat());
    }
}

pub(super) extern "C" fn fseek(stream: &Stream, by: isize, whence: i32) -> i32 {
    stream.flags.fetch_and(!AT_END, Relaxed);
    stream.seek(by, whence).min(0) as i32
}

pub(super) extern "C" fn ftell(stream: &Stream) -> isize {
    stream.seek(0, libc::SEEK_CUR)
}

pub(super) extern "C" fn rewind(stream: &Stream) {
    stream.seek(0, libc::SEEK_SET);
    clearerr(stream);
}

pub(super) extern "C" fn clearerr(stream: &Stream) {
    stream.flags.store(0, Relaxed);
}

pub(super) extern "C" fn feof(stream: &Stream) -> i32 {
    (stream.flags.load(Relaxed) & AT_END != 0).into()
}

pub(super) extern "C" fn ferror(stream: &Stream) -> i32 {
    (stream.flags.load(Relaxed) & FAILED != 0).into()
}

pub(super) extern "C" fn fileno(stream: &Stream) -> i32 {
    stream.descriptor
}
