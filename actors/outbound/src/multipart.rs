//! Finds the parts of a `multipart/form-data` body (RFC 7578).
//!
//! The boundary is taken from the first line, so a saved body can be checked without its headers.

use memchr::memmem;
use std::ops::Range;

/// The longest first line: two hyphens, a boundary of 70 characters (RFC 2046) and the line break.
const LINE_BYTES: usize = 74;

/// A form field or a file.
#[derive(Debug)]
pub struct Part<'b> {
    /// The name of the field; `None` for a file.
    pub field: Option<&'b str>,
    /// Where its content is.
    pub content: Range<usize>,
}

/// The parts in order; `None` unless the body is a complete form.
pub fn parts(body: &[u8]) -> Option<Vec<Part<'_>>> {
    let form = Some(body.trim_ascii_start()).filter(|form| form.starts_with(b"--"))?;
    let line = memmem::find(&form[..form.len().min(LINE_BYTES)], b"\r\n").filter(|line| *line > 2)?;
    let delimiter = [b"\r\n", &form[..line]].concat();
    let mut parts = Vec::new();
    let mut start = body.len() - form.len() + line;
    for end in memmem::find_iter(body, &delimiter) {
        let next = end + delimiter.len();
        let is_last = body[next..].starts_with(b"--");
        if end < start || !(is_last || body[next..].starts_with(b"\r\n")) {
            continue;
        }
        let head = start + memmem::find(&body[start..end + 2], b"\r\n\r\n")?;
        parts.push(Part { field: field(&body[start..head]), content: end.min(head + 4)..end });
        if is_last {
            return Some(parts);
        }
        start = next;
    }
    None
}

fn field(head: &[u8]) -> Option<&str> {
    let head = str::from_utf8(head).ok().filter(|head| !head.contains("filename"))?;
    head.split_once("name=")?.1.trim_start_matches('"').split(['"', ';', '\r']).next()
}
