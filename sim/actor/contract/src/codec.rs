//! The encoding of messages, network frames and log records. No other module encodes bytes.
//!
//! The encoding is bincode 2 (little endian, variable-length integers). Decoders accept untrusted bytes:
//! they never panic, never allocate more than [`BODY_MAX`] because of a length in a short input, and say
//! what is wrong. Golden-bytes tests pin the layouts, to catch a mistake made in both encoder and decoder.

mod encoder;

use crate::address::ProcessId;
use crate::message::Protocol;
use bincode::de::read::{BorrowReader, SliceReader};
use bincode::de::{BorrowDecode, Decoder, DecoderImpl};
use bincode::serde::BorrowCompat;
use encoder::Encoder;
use serde::{Serialize, de::DeserializeOwned};
use std::fmt;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

/// The maximum length of an encoded message or record, in bytes.
pub const BODY_MAX: usize = 1 << 20;
/// The version of the frame layout. Frames of any other version are refused.
pub const FRAME_VERSION: u8 = 1;
/// Length of a frame's header, in bytes.
pub const FRAME_HEADER: usize = 32;
/// Length of a log record's header, in bytes.
pub const RECORD_HEADER: usize = 16;

const MAGIC: [u8; 2] = *b"SP";

/// Why a value could not be encoded, or bytes could not be decoded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CodecError {
    /// Longer than [`BODY_MAX`].
    TooLong,
    /// Not a valid encoding of the type: truncated, malformed or followed by more bytes.
    Invalid(String),
    /// No frame starts here: the stream is out of sync.
    BadMagic,
    /// The peer uses another frame layout.
    BadVersion(u8),
    /// Damaged in transit.
    BadChecksum,
}

impl fmt::Display for CodecError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            CodecError::TooLong => write!(f, "longer than {BODY_MAX} bytes"),
            CodecError::Invalid(why) => write!(f, "not a valid encoding: {why}"),
            CodecError::BadMagic => f.write_str("no frame starts here"),
            CodecError::BadVersion(version) => write!(f, "frame version {version}, this build speaks {FRAME_VERSION}"),
            CodecError::BadChecksum => f.write_str("checksum mismatch"),
        }
    }
}

impl std::error::Error for CodecError {}

/// bincode's limit counts decoded sizes, and one encoded byte can decode to a 16-byte `u128`.
const CLAIM_PER_BYTE: usize = 16;
/// The most that any input may claim.
const CLAIM_MAX: usize = usize::MAX / 2;

/// Appends the encoding of `value` to `out`. On an error, `out` is unchanged.
pub fn encode_into<T: Serialize>(value: &T, out: &mut Vec<u8>) -> Result<(), CodecError> {
    encode_with_ids(value, out, None)
}

/// Like [`encode_into`], and appends to `ids` the offset in `out` of each process id and address.
pub(crate) fn encode_with_ids<T: Serialize>(
    value: &T,
    out: &mut Vec<u8>,
    ids: Option<&mut Vec<usize>>,
) -> Result<(), CodecError> {
    let start = out.len();
    let failure = match value.serialize(&mut Encoder(out, ids)) {
        Ok(()) if out.len() - start <= BODY_MAX => return Ok(()),
        Ok(()) => CodecError::TooLong,
        Err(error) => invalid(error),
    };
    out.truncate(start);
    Err(failure)
}

/// Encodes `value`.
pub fn encode<T: Serialize>(value: &T) -> Result<Vec<u8>, CodecError> {
    // Most values fit, and growing from nothing would copy them four times.
    let mut out = Vec::with_capacity(128);
    encode_into(value, &mut out)?;
    Ok(out)
}

/// Encodes a value of any size, for a caller that splits it into messages or records.
pub fn encode_large<T: Serialize>(value: &T) -> Result<Vec<u8>, CodecError> {
    let mut out = Vec::new();
    value.serialize(&mut Encoder(&mut out, None)).map_err(invalid)?;
    Ok(out)
}

/// Decodes `bytes`, which must hold exactly one value. `T` must not contain a sequence of zero-sized
/// values (`Vec<()>`): its elements take no bytes, so a forged length could cause unbounded work.
///
/// On 32-bit machines bincode 2 truncates sequence lengths to 32 bits, so a forged length of 2^32 decodes as 0
/// there and is refused elsewhere. No real value has such a length, so valid input decodes the same everywhere.
pub fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, CodecError> {
    if bytes.len() > BODY_MAX { Err(CodecError::TooLong) } else { decode_large(bytes) }
}

/// Like [`decode`], for the result of [`encode_large`]. The caller limits its size.
pub fn decode_large<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, CodecError> {
    match front(bytes)? {
        (value, used) if used == bytes.len() => Ok(value),
        (_, used) => Err(CodecError::Invalid(format!("{} bytes after the value", bytes.len() - used))),
    }
}

/// Like [`decode`], for the value with which `bytes` begin. Also returns its length.
pub fn decode_front<T: DeserializeOwned>(bytes: &[u8]) -> Result<(T, usize), CodecError> {
    if bytes.len() > BODY_MAX { Err(CodecError::TooLong) } else { front(bytes) }
}

fn front<T: DeserializeOwned>(bytes: &[u8]) -> Result<(T, usize), CodecError> {
    let mut decoder =
        DecoderImpl::new(SliceReader::new(bytes), bincode::config::standard().with_limit::<CLAIM_MAX>(), ());
    // The limit must be a constant, so a short input starts with most of it used up. A second limit would compile every
    // decoder twice.
    let used_up = CLAIM_MAX - bytes.len().saturating_mul(CLAIM_PER_BYTE).clamp(BODY_MAX, CLAIM_MAX);
    decoder.claim_bytes_read(used_up).map_err(invalid)?;
    let BorrowCompat(value) = BorrowDecode::borrow_decode(&mut decoder).map_err(invalid)?;
    let rest = decoder.reader().take_bytes(0).map_err(invalid)?;
    Ok((value, rest.as_ptr().addr() - bytes.as_ptr().addr()))
}

#[cold]
fn invalid(error: impl fmt::Display) -> CodecError {
    CodecError::Invalid(error.to_string())
}

/// A message on a stream. Layout, little endian, lengths in bytes: magic `SP` (2), version
/// (1), zero (1), body length (4), protocol (4), sender (4), receiver (4), xxh3-64 of the
/// body (8), low half of the xxh3-64 of all these (4), body. The header has its own checksum,
/// so that the reader refuses a damaged length instead of waiting for that many bytes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Frame {
    /// The sending process.
    pub from: ProcessId,
    /// The receiving process.
    pub to: ProcessId,
    /// The protocol of the message.
    pub protocol: Protocol,
    /// The encoded message.
    pub body: Vec<u8>,
}

impl Frame {
    /// Appends the frame's bytes to `out`.
    pub fn write(&self, out: &mut Vec<u8>) -> Result<(), CodecError> {
        if self.body.len() > BODY_MAX {
            return Err(CodecError::TooLong);
        }
        let start = out.len();
        out.extend_from_slice(&MAGIC);
        out.extend_from_slice(&[FRAME_VERSION, 0]);
        out.extend_from_slice(&(self.body.len() as u32).to_le_bytes());
        out.extend_from_slice(&self.protocol.0.to_le_bytes());
        out.extend_from_slice(&self.from.0.to_le_bytes());
        out.extend_from_slice(&self.to.0.to_le_bytes());
        out.extend_from_slice(&xxh3_64(&self.body).to_le_bytes());
        let check = header_check(&out[start..], 0);
        out.extend_from_slice(&check);
        out.extend_from_slice(&self.body);
        Ok(())
    }

    /// Reads one frame from the front of a stream's bytes. Returns the frame and its length in
    /// bytes, or `None` if more bytes are needed. After an error the stream is unusable.
    pub fn read(bytes: &[u8]) -> Result<Option<(Frame, usize)>, CodecError> {
        let known = bytes.len().min(MAGIC.len());
        if bytes[..known] != MAGIC[..known] {
            return Err(CodecError::BadMagic);
        }
        if bytes.len() > 2 && bytes[2] != FRAME_VERSION {
            return Err(CodecError::BadVersion(bytes[2]));
        }
        if bytes.len() < FRAME_HEADER {
            return Ok(None);
        }
        let len = u32::from_le_bytes(array(bytes, 4)) as usize;
        if len > BODY_MAX {
            return Err(CodecError::TooLong);
        }
        if header_check(&bytes[..FRAME_HEADER - 4], 0) != bytes[FRAME_HEADER - 4..FRAME_HEADER] {
            return Err(CodecError::BadChecksum);
        }
        let Some(body) = bytes.get(FRAME_HEADER..FRAME_HEADER + len) else { return Ok(None) };
        if xxh3_64(body) != u64::from_le_bytes(array(bytes, 20)) {
            return Err(CodecError::BadChecksum);
        }
        let frame = Frame {
            protocol: Protocol(u32::from_le_bytes(array(bytes, 8))),
            from: ProcessId(u32::from_le_bytes(array(bytes, 12))),
            to: ProcessId(u32::from_le_bytes(array(bytes, 16))),
            body: body.to_vec(),
        };
        Ok(Some((frame, FRAME_HEADER + len)))
    }
}

/// The checksum at the end of a header: four bytes that cover the rest of it.
fn header_check(header: &[u8], seed: u64) -> [u8; 4] {
    (xxh3_64_with_seed(header, seed) as u32).to_le_bytes()
}

fn array<const N: usize>(bytes: &[u8], at: usize) -> [u8; N] {
    let mut array = [0; N];
    array.copy_from_slice(&bytes[at..at + N]);
    array
}

/// Appends a log record to `out`: body length (4, little endian), xxh3-64 of the body (8), low half of the
/// xxh3-64 of both (4), body.
pub fn write_record(body: &[u8], out: &mut Vec<u8>) -> Result<(), CodecError> {
    write_record_at(0, body, out)
}

/// Like [`write_record`], for a record that is valid at one position only: `place` seeds both
/// checksums. See [`read_record_at`].
pub fn write_record_at(place: u64, body: &[u8], out: &mut Vec<u8>) -> Result<(), CodecError> {
    write_in_place(place, out, |out| {
        out.extend_from_slice(body);
        Ok(())
    })
}

/// Like [`write_record_at`], with the encoding of `value` as the body, which is not copied.
pub fn write_value_at<T: Serialize>(place: u64, value: &T, out: &mut Vec<u8>) -> Result<(), CodecError> {
    write_in_place(place, out, |out| encode_into(value, out))
}

/// Writes a record whose body `write` appends. On an error, `out` is unchanged.
fn write_in_place(
    place: u64,
    out: &mut Vec<u8>,
    write: impl FnOnce(&mut Vec<u8>) -> Result<(), CodecError>,
) -> Result<(), CodecError> {
    let start = out.len();
    out.extend_from_slice(&[0; RECORD_HEADER]);
    let (body, mut written) = (out.len(), write(out));
    if written.is_ok() && out.len() == body {
        written = Err(CodecError::Invalid("a log record has at least one byte".to_owned()));
    }
    if out.len() - body > BODY_MAX {
        written = Err(CodecError::TooLong);
    }
    if written.is_err() {
        out.truncate(start);
        return written;
    }
    let length = ((out.len() - body) as u32).to_le_bytes();
    let sum = xxh3_64_with_seed(&out[body..], place).to_le_bytes();
    out[start..start + 4].copy_from_slice(&length);
    out[start + 4..start + 12].copy_from_slice(&sum);
    let check = header_check(&out[start..start + 12], place);
    out[start + 12..body].copy_from_slice(&check);
    Ok(())
}

/// What is at an offset of a log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RecordAt<'a> {
    /// The body of an intact record, and the offset after it.
    Record(&'a [u8], usize),
    /// The log ends here.
    End,
    /// There is no intact record here.
    Damaged {
        /// Offset of the next intact record. If there is one, the middle of the log is corrupt; if
        /// not, this is a torn tail. An encoded record inside the body of the damaged one also counts.
        resumes_at: Option<usize>,
    },
}

/// Reads the record at `offset` of a log. Records are never empty, so a tail of zeros counts as damage.
pub fn read_record(log: &[u8], offset: usize) -> RecordAt<'_> {
    find_record(log, offset, |_| 0)
}

/// Like [`read_record`], for records of [`write_record_at`]. `place` is the position of the log's first byte, in bytes.
pub fn read_record_at(place: u64, log: &[u8], offset: usize) -> RecordAt<'_> {
    find_record(log, offset, |at| place.wrapping_add(at as u64))
}

/// The size of the record that [`write_record_at`] began at `place`, if `bytes` start with its intact header.
pub fn record_size_at(place: u64, bytes: &[u8]) -> Option<u64> {
    let (fields, check) = bytes.get(..RECORD_HEADER)?.split_at(RECORD_HEADER - 4);
    let size = RECORD_HEADER as u64 + u64::from(u32::from_le_bytes(array(fields, 0)));
    (header_check(fields, place) == *check).then_some(size)
}

fn find_record(log: &[u8], offset: usize, seed: impl Fn(usize) -> u64) -> RecordAt<'_> {
    if offset >= log.len() {
        return RecordAt::End;
    }
    match whole_record(log, offset, seed(offset)) {
        Some((body, next)) => RecordAt::Record(body, next),
        None => RecordAt::Damaged { resumes_at: next_record(log, offset + 1, seed) },
    }
}

/// The first offset from `at` on with an intact record.
fn next_record(log: &[u8], mut at: usize, seed: impl Fn(usize) -> u64) -> Option<usize> {
    loop {
        let header: &[u8; RECORD_HEADER] = log.get(at..)?.first_chunk()?;
        if *header == [0; RECORD_HEADER] {
            // Gaps and lost sectors are zeros, and no length is.
            at += RECORD_HEADER - 3;
        } else if header[3] == 0 && whole_record(log, at, seed(at)).is_some() {
            return Some(at);
        } else {
            at += 1;
        }
    }
}

/// The last byte of a record's length is zero.
const _: () = assert!(BODY_MAX < 1 << 24);

fn whole_record(log: &[u8], offset: usize, seed: u64) -> Option<(&[u8], usize)> {
    let header = log.get(offset..offset + RECORD_HEADER)?;
    // A search after damage tries every offset. Most fail here, and few of the others need more than the header's hash.
    let len = u32::from_le_bytes(array(header, 0)) as usize;
    if len == 0 || len > BODY_MAX {
        return None;
    }
    let start = offset + RECORD_HEADER;
    let body = log.get(start..start + len)?;
    if header_check(&header[..RECORD_HEADER - 4], seed) != header[RECORD_HEADER - 4..] {
        return None;
    }
    (xxh3_64_with_seed(body, seed) == u64::from_le_bytes(array(header, 4))).then_some((body, start + len))
}
