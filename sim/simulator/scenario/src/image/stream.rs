//! Readers that hash, decompress and ration an image's bytes.

use super::error::Problem;
use ruzstd::decoding::errors::{FrameDecoderError, ReadFrameHeaderError};
use ruzstd::decoding::{BlockDecodingStrategy, FrameDecoder};
use sha2::{Digest as _, Sha256};
use std::cell::Cell;
use std::fmt;
use std::io::{self, BufRead, BufReader, Read, Write};

/// For an archive, and for all layers of an image together, after decompression.
pub(super) const BYTES_MAX: u64 = 64 << 30;
/// For what describes one entry of an archive, such as its long name. The `tar` crate keeps that in memory.
pub(super) const HEADER_BYTES_MAX: u64 = 512 << 10;
const BUFFER_BYTES: usize = 128 << 10;

pub(super) fn too_many_bytes() -> Problem {
    Problem::TooLarge(format!("{} GiB", BYTES_MAX >> 30))
}

/// A SHA-256 hash. It is safe as a file name.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Digest(String);

impl Digest {
    pub fn parse(text: &str) -> Result<Digest, Problem> {
        if text.starts_with("sha512:") {
            return Err(Problem::Unsupported("SHA-512 digests".into()));
        }
        let digest = text.strip_prefix("sha256:").and_then(Digest::from_hex);
        digest.ok_or_else(|| Problem::Damaged(format!("`{text}` is no digest")))
    }

    pub fn from_hex(hex: &str) -> Option<Digest> {
        let is_valid = hex.len() == 64 && hex.bytes().all(|c| matches!(c, b'0'..=b'9' | b'a'..=b'f'));
        is_valid.then(|| Digest(hex.to_owned()))
    }

    pub fn of(bytes: &[u8]) -> Digest {
        Digest::finish(Sha256::new_with_prefix(bytes))
    }

    fn finish(hasher: Sha256) -> Digest {
        Digest(hasher.finalize().iter().map(|byte| format!("{byte:02x}")).collect())
    }

    pub fn hex(&self) -> &str {
        &self.0
    }

    /// Fails unless this digest of `what` is the expected one.
    pub fn verify(&self, expected: &Digest, what: &str) -> Result<(), Problem> {
        if self == expected {
            return Ok(());
        }
        Err(Problem::Damaged(format!("{what} has the digest {self} instead of {expected}")))
    }
}

impl fmt::Display for Digest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "sha256:{}", self.0)
    }
}

/// Hashes all that is read through it.
pub(super) struct Hashing<'a> {
    source: &'a mut dyn Read,
    hasher: Sha256,
}

impl<'a> Hashing<'a> {
    pub fn new(source: &'a mut dyn Read) -> Self {
        Hashing { source, hasher: Sha256::new() }
    }

    pub fn finish(self) -> Digest {
        Digest::finish(self.hasher)
    }
}

impl Read for Hashing<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let len = self.source.read(buffer)?;
        self.hasher.update(&buffer[..len]);
        Ok(len)
    }
}

/// Fails once it has read its ration, which the owner of the cell may renew.
pub(super) struct Rationed<'a, R> {
    pub source: R,
    pub ration: &'a Cell<u64>,
}

impl<R: Read> Read for Rationed<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let len = self.source.read(buffer)?;
        let left = self.ration.get().checked_sub(len as u64);
        let excess = || io::Error::other(format!("a header has more than {} KiB", HEADER_BYTES_MAX >> 10));
        self.ration.set(left.ok_or_else(excess)?);
        Ok(len)
    }
}

impl<R: io::Seek> io::Seek for Rationed<'_, R> {
    fn seek(&mut self, to: io::SeekFrom) -> io::Result<u64> {
        self.source.seek(to)
    }
}

/// Recognised by the first bytes, because archives of `docker save` state no media types.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Compression {
    None,
    Gzip,
    Zstd,
}

impl Compression {
    pub fn of(source: &mut dyn Read) -> Result<Compression, Problem> {
        let mut start = Vec::new();
        source.take(10).read_to_end(&mut start).map_err(Problem::Unreadable)?;
        match start[..] {
            [0x1f, 0x8b, 8, ..] => Ok(Compression::Gzip),
            [0x28, 0xb5, 0x2f, 0xfd, ..] | [0x50..=0x5f, 0x2a, 0x4d, 0x18, ..] => Ok(Compression::Zstd),
            [0xfd, b'7', b'z', b'X', b'Z', 0, ..] => Err(Problem::Unsupported("xz compression".into())),
            [b'B', b'Z', b'h', _, b'1', b'A', b'Y', ..] => Err(Problem::Unsupported("bzip2 compression".into())),
            _ => Ok(Compression::None),
        }
    }

    pub fn decoder<'a>(self, source: &'a mut dyn Read) -> Box<dyn Read + 'a> {
        let source = BufReader::with_capacity(BUFFER_BYTES, source);
        match self {
            Compression::None => Box::new(source),
            Compression::Gzip => {
                Box::new(BufReader::with_capacity(BUFFER_BYTES, flate2::bufread::MultiGzDecoder::new(source)))
            }
            Compression::Zstd => Box::new(Zstd { source, frame: FrameDecoder::new() }),
        }
    }
}

/// Reads all frames. The crate's own reader stops after the first, but `zstd:chunked` writes one for each file.
struct Zstd<R> {
    source: R,
    frame: FrameDecoder,
}

impl<R: BufRead> Read for Zstd<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.frame.can_collect() == 0 {
            if !self.frame.is_finished() {
                let block = self.frame.decode_blocks(&mut self.source, BlockDecodingStrategy::UptoBlocks(1));
                block.map_err(io::Error::other)?;
            } else if self.source.fill_buf()?.is_empty() {
                return Ok(0);
            } else {
                match self.frame.reset(&mut self.source) {
                    Err(FrameDecoderError::ReadFrameHeaderError(ReadFrameHeaderError::SkipFrame {
                        length, ..
                    })) => {
                        io::copy(&mut (&mut self.source).take(length.into()), &mut io::sink())?;
                    }
                    other => other.map_err(io::Error::other)?,
                }
            }
        }
        self.frame.read(buffer)
    }
}

/// Which side of a copy has failed. A full disk must not be reported as a damaged image.
pub(super) enum CopyError {
    Read(io::Error),
    Write(io::Error),
}

/// Copies all bytes, and returns their number.
pub(super) fn copy(from: &mut dyn Read, to: &mut dyn Write) -> Result<u64, CopyError> {
    let (mut buffer, mut total) = ([0; 32 << 10], 0);
    loop {
        match from.read(&mut buffer) {
            Ok(0) => return Ok(total),
            Ok(len) => {
                to.write_all(&buffer[..len]).map_err(CopyError::Write)?;
                total += len as u64;
            }
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(CopyError::Read(error)),
        }
    }
}
