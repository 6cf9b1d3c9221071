//! Input for command-line programs.
//!
//! [`read`] returns a whole text file, and [`Text`] streams one. Both accept UTF-8, UTF-16 with a byte order mark,
//! and lines that end in LF or CRLF. [`bytes`] reads a payload unchanged. All use bounded memory.

mod error;
#[cfg(test)]
mod tests;
mod text;

pub use error::{Error, lookalike, lookalike_at};
pub use text::{Line, Text, is_marked_text};

use std::fmt::Display;
use std::fs::File;
use std::io::Read;
use std::path::Path;

/// The default limit on a line of a stream, without its end.
pub const LINE_BYTES_MAX: usize = 1 << 20;
/// The default limit on a file that is read whole.
pub const FILE_BYTES_MAX: usize = 16 << 20;

/// Reads a text file, as [`Text::whole`] does.
pub fn read(path: impl AsRef<Path>) -> Result<String, Error> {
    Text::open(path)?.whole()
}

/// Reads a text file whose hash matters, as [`Text::source`] does.
pub fn source(path: impl AsRef<Path>) -> Result<String, Error> {
    Text::open(path)?.source()
}

/// Reads a file of at most `max` bytes, unchanged.
pub fn bytes(path: impl AsRef<Path>, max: usize) -> Result<Vec<u8>, Error> {
    bytes_from(path.as_ref().display(), open(path.as_ref())?, max)
}

/// Reads a stream of at most `max` bytes, unchanged. Errors begin with `name`.
pub fn bytes_from(name: impl Display, mut from: impl Read, max: usize) -> Result<Vec<u8>, Error> {
    let mut bytes = Vec::new();
    let unreadable = |error| Error::io(&name, &error);
    from.by_ref().take(max as u64).read_to_end(&mut bytes).map_err(unreadable)?;
    // A separate buffer, since one more byte could double the first.
    if bytes.len() == max && from.take(1).read_to_end(&mut Vec::new()).map_err(unreadable)? > 0 {
        return Err(Error::too_large(name, max as u64));
    }
    Ok(bytes)
}

fn open(path: &Path) -> Result<File, Error> {
    File::open(path).map_err(|error| Error::io(path.display(), &error))
}
