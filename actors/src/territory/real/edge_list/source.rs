//! The bytes of an edge list: gzip, and the limits on size.

use super::Options;
use flate2::bufread::MultiGzDecoder;
use std::fs::File;
use std::io::{self, BufReader, Cursor, Read, Seek, SeekFrom};
use std::path::Path;

const SIZE_MAX_MIB: u32 = 512;
const GZIP_MAGIC: [u8; 2] = [0x1f, 0x8b];
/// Deflate cannot compress better than this.
const DEFLATE_RATIO_MAX: u64 = 1032;
/// Far above the ratio of real edge lists. It stops a decompression bomb long before the limit on size would.
const RATIO_MAX: u64 = 100;
/// Up to this size, any ratio is accepted.
const HARMLESS_BYTES: u64 = 1 << 20;

fn bytes_max(options: &Options) -> u64 {
    u64::from(options.size_max.unwrap_or(SIZE_MAX_MIB)) << 20
}

fn too_large(subject: &str, max: u64) -> io::Error {
    io::Error::other(format!("{subject} larger than {} MiB; if that is intended, raise --size-max", max >> 20))
}

/// Opens a file, unless its length or its gzip trailer shows that it is too large.
pub(super) fn open(path: &Path, options: &Options) -> io::Result<File> {
    let mut file = File::open(path)?;
    let max = bytes_max(options);
    let metadata = file.metadata()?;
    if metadata.len() > max {
        return Err(too_large("it is", max));
    }
    if metadata.is_file() && metadata.len() * DEFLATE_RATIO_MAX > max {
        let mut magic = [0; 2];
        let mut size = [0; 4];
        file.read_exact(&mut magic)?;
        file.seek(SeekFrom::End(-4))?;
        file.read_exact(&mut size)?;
        file.rewind()?;
        // The trailer has the last member's size modulo 4 GiB, which is a lower bound.
        if magic == GZIP_MAGIC && u64::from(u32::from_le_bytes(size)) > max {
            return Err(too_large("the gzip data is either truncated, or its content is", max));
        }
    }
    Ok(file)
}

/// Decompresses `from` if it begins like gzip, and enforces the limits.
pub(super) fn unpack<'a>(mut from: impl Read + 'a, options: &Options) -> io::Result<Box<dyn Read + 'a>> {
    let mut magic = Vec::new();
    let max = bytes_max(options);
    from.by_ref().take(GZIP_MAGIC.len() as u64).read_to_end(&mut magic)?;
    let is_gzip = magic == GZIP_MAGIC;
    let raw = Limited { from: Cursor::new(magic).chain(from), bytes: 0, max };
    if !is_gzip {
        return Ok(Box::new(raw));
    }
    let from =
        Gzip { decoder: MultiGzDecoder::new(BufReader::new(raw)), bytes: 0, any_ratio: options.size_max.is_some() };
    Ok(Box::new(Limited { from, bytes: 0, max }))
}

struct Limited<R> {
    from: R,
    bytes: u64,
    max: u64,
}

impl<R: Read> Read for Limited<R> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        let length = self.from.read(into)?;
        self.bytes += length as u64;
        if self.bytes > self.max { Err(too_large("its content is", self.max)) } else { Ok(length) }
    }
}

struct Gzip<R> {
    decoder: MultiGzDecoder<BufReader<Limited<R>>>,
    bytes: u64,
    any_ratio: bool,
}

impl<R: Read> Read for Gzip<R> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        use io::ErrorKind::{InvalidData, InvalidInput, UnexpectedEof};
        let length = self.decoder.read(into).map_err(|error| match error.kind() {
            InvalidData | InvalidInput | UnexpectedEof => {
                io::Error::other(format!("the gzip data is damaged or truncated ({error}); get a new copy"))
            }
            _ => error,
        })?;
        self.bytes += length as u64;
        let raw = self.decoder.get_ref();
        let consumed = raw.get_ref().bytes - raw.buffer().len() as u64;
        if !self.any_ratio && self.bytes > HARMLESS_BYTES.max(consumed * RATIO_MAX) {
            return Err(io::Error::other(format!(
                "the gzip data expands more than {RATIO_MAX} times; if that is intended, set --size-max"
            )));
        }
        Ok(length)
    }
}
