//! Reading a log file from a device that may return wrong bytes or fail.
//!
//! A record is valid only in its own file at its own offset, so a valid record can be trusted whatever other reads
//! return. A device may occasionally return bytes of another place or fail a call. If something is missing, the file is
//! therefore read again, and every record that was valid in any read counts.

use contract::codec::{self, CodecError, RecordAt};
use contract::{Disk, DiskError, File, Open};
use serde::de::DeserializeOwned;
use std::ops::Range;

/// Number of reads before data counts as missing.
const READ_ATTEMPTS: usize = 8;
/// Bytes per read.
const READ_BYTES: u64 = 64 * 1024;
/// The smallest unit that a device loses, in bytes.
const SECTOR: u64 = 512;

/// Entries that were written together.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Group<T> {
    /// The number of the first one.
    pub first: u64,
    /// In order; empty in a seal, and if none of them was wanted.
    pub entries: Vec<T>,
    /// How many there are.
    count: u64,
    /// The byte range of its record in the file.
    pub place: Range<u64>,
}

/// What a file holds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Contents<T> {
    /// All groups that can be read, in order.
    pub groups: Vec<Group<T>>,
    /// The number of the first durable entry that is missing.
    pub lost: Option<u64>,
    /// Whether the loss is after the last group, as an unreadable sector or a record of another type.
    pub end_is_lost: bool,
    /// Bytes after the last group, left by a torn append.
    pub torn: u64,
}

impl<T> Group<T> {
    /// The number after the last entry.
    pub fn next(&self) -> u64 {
        self.first + self.count
    }
}

impl<T: DeserializeOwned> Group<T> {
    fn decode(body: &[u8], wanted: u64, place: Range<u64>) -> Result<Self, CodecError> {
        // The encoding of a list begins with its length.
        let ((first, count), _) = codec::decode_front::<(u64, u64)>(body)?;
        let is_unwanted = first.checked_add(count).is_some_and(|next| next < wanted);
        let entries = if is_unwanted { Vec::new() } else { codec::decode::<(u64, _)>(body)?.1 };
        Ok(Group { first, entries, count, place })
    }
}

impl<T> Contents<T> {
    /// All entries that can be read, with their numbers.
    pub fn numbered(self) -> impl Iterator<Item = (u64, T)> {
        self.groups.into_iter().flat_map(|group| (group.first..).zip(group.entries))
    }

    /// All entries that can be read.
    pub fn into_entries(self) -> impl Iterator<Item = T> {
        self.numbered().map(|(_, entry)| entry)
    }
}

/// Opens an existing file and retries after an I/O error.
pub(crate) fn open(path: &str, disk: &mut Disk<'_>) -> Result<File, DiskError> {
    let mut opened = disk.open(path, Open::Read);
    for _ in 1..READ_ATTEMPTS {
        if opened != Err(DiskError::Io) {
            break;
        }
        opened = disk.open(path, Open::Read);
    }
    opened
}

/// Reads a byte range of a file. Its first entry is number `first`; `place` is `Name::place` of the file. Groups that end
/// before entry `wanted` are checked, but not decoded.
pub(crate) fn read<T: DeserializeOwned>(
    (file, place): (File, u64),
    range: Range<u64>,
    (first, wanted): (u64, u64),
    disk: &mut Disk<'_>,
) -> Result<Contents<T>, DiskError> {
    let mut found = Vec::new();
    let (mut from, mut opaque_to) = (range.start, u64::MAX);
    let (mut last, mut refused) = (None, Ok(()));
    for _ in 0..READ_ATTEMPTS {
        match Image::read(file, from..range.end, disk) {
            // Identical bytes show nothing new.
            Ok(image) if last.as_ref() == Some(&image) => continue,
            Ok(image) => {
                opaque_to = opaque_to.min(image.find_records(place, wanted, &mut found));
                last = Some(image);
            }
            Err(error) => refused = Err(error),
        }
        from = whole(&found, first, range.start).1;
        if from == range.end {
            return Ok(Contents::of(found, first, &range, 0));
        }
    }
    if opaque_to == u64::MAX {
        refused?;
    }
    Ok(Contents::of(found, first, &range, opaque_to))
}

/// The entry number and the offset up to which no entry is missing.
fn whole<T>(found: &[Group<T>], first: u64, start: u64) -> (u64, u64) {
    let mut to = (first, start);
    for group in found {
        if group.first != to.0 {
            break;
        }
        to = (group.next(), group.place.end);
    }
    to
}

impl<T> Contents<T> {
    /// Data after the last group counts as lost up to `opaque_to`, and as a torn append otherwise.
    fn of(groups: Vec<Group<T>>, first: u64, range: &Range<u64>, opaque_to: u64) -> Self {
        let (next, whole_to) = whole(&groups, first, range.start);
        let end = groups.last().map_or(range.start, |group| group.place.end);
        assert!(whole_to <= end && end <= range.end, "records lie inside their file");
        let end_is_lost = opaque_to > end;
        let lost = (end_is_lost || whole_to < end).then_some(next);
        Contents { groups, lost, end_is_lost, torn: range.end - end }
    }
}

/// A byte range of a file as returned by one read.
#[derive(PartialEq, Eq)]
struct Image {
    start: u64,
    bytes: Vec<u8>,
    /// The offset after the last unreadable sector. Unreadable bytes are zero in `bytes`.
    unreadable_to: u64,
    readable: bool,
    refused: DiskError,
}

impl Image {
    /// # Errors
    /// When nothing can be read.
    fn read(file: File, range: Range<u64>, disk: &mut Disk<'_>) -> Result<Image, DiskError> {
        let start = range.start;
        let mut image =
            Image { start, bytes: Vec::new(), unreadable_to: 0, readable: range.is_empty(), refused: DiskError::Io };
        image.extend(file, range.end, READ_BYTES, disk);
        assert!(image.end() == range.end, "an image is as long as its stretch");
        if image.readable { Ok(image) } else { Err(image.refused) }
    }

    fn end(&self) -> u64 {
        self.start + self.bytes.len() as u64
    }

    /// Reads up to `end` in pieces. If a piece fails, it is read sector by sector.
    fn extend(&mut self, file: File, end: u64, piece: u64, disk: &mut Disk<'_>) {
        while self.end() < end {
            let at = self.end();
            let len = (piece - at % piece).min(end - at);
            match disk.read_range(file, at, len as usize) {
                // The file does not shrink meanwhile, so a short read is a device error.
                Ok(bytes) if bytes.len() as u64 == len => {
                    if self.bytes.is_empty() {
                        self.bytes = bytes;
                    } else {
                        self.bytes.extend(bytes);
                    }
                    self.readable = true;
                }
                _ if piece > SECTOR => self.extend(file, at + len, SECTOR, disk),
                refused => {
                    self.bytes.resize(self.bytes.len() + len as usize, 0);
                    self.unreadable_to = at + len;
                    self.refused = refused.err().unwrap_or(DiskError::Io);
                }
            }
        }
    }

    /// Merges all valid records into `found`, ordered by offset. Returns the end of the last data that is neither a
    /// record of this type nor a torn append: a bad sector, or a valid record of another version.
    fn find_records<T: DeserializeOwned>(&self, place: u64, wanted: u64, found: &mut Vec<Group<T>>) -> u64 {
        let mut opaque_to = self.unreadable_to;
        let mut at = 0;
        loop {
            match codec::read_record_at(place.wrapping_add(self.start), &self.bytes, at) {
                RecordAt::Record(body, next) => {
                    assert!(next > at, "reading goes forward");
                    let place = self.start + at as u64..self.start + next as u64;
                    let group = Group::decode(body, wanted, place.clone());
                    match (group, found.binary_search_by_key(&place.start, |group| group.place.start)) {
                        (Ok(group), Err(at)) => found.insert(at, group),
                        (Ok(_), Ok(_)) => {}
                        (Err(_), _) => opaque_to = opaque_to.max(place.end),
                    }
                    at = next;
                }
                RecordAt::Damaged { resumes_at: Some(next) } => at = next,
                RecordAt::Damaged { resumes_at: None } | RecordAt::End => return opaque_to,
            }
        }
    }
}
