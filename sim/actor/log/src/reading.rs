//! Reading a log file from a device that may return wrong bytes or fail.
//!
//! A record is valid only in its own file at its own offset, so a valid record can be trusted whatever other reads
//! return. A device may occasionally return bytes of another place or fail a call. If something is missing, the file is
//! therefore read again, and every record that was valid in any read counts. Recovery cuts off what is missing, so
//! that needs a series of reads that agree.

use crate::version;
use contract::codec::{self, CodecError, RecordAt};
use contract::{Disk, DiskError, File, Open};
use serde::de::DeserializeOwned;
use std::ops::Range;

/// Number of reads in a row that must agree before data counts as missing.
const READ_ATTEMPTS: usize = 8;
/// Number of times that reads may contradict each other before the device counts as failing.
const CONTRADICTIONS_MAX: usize = 32;
/// Number of reads of one sector in the last attempt.
const SECTOR_ATTEMPTS: usize = 24;
/// Bytes per read.
const READ_BYTES: u64 = 64 * 1024;
/// The smallest unit that a device loses, in bytes.
const SECTOR: u64 = 512;

/// Entries that were written together.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Group<T> {
    /// The number of the first entry.
    pub first: u64,
    /// In order; empty in a seal, and if none of them was wanted.
    pub entries: Vec<T>,
    /// The number of entries in the record, decoded or not.
    count: u64,
    /// The byte range of its record in the file.
    pub place: Range<u64>,
}

/// The readable entries of a file, and its damage.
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
    /// The encoded layout of the entries, if the file has one.
    pub(crate) layout: Option<Vec<u8>>,
    /// The first entry of the earliest record that is intact, but does not decode.
    pub(crate) undecodable: Option<(u64, CodecError)>,
}

/// What the reads of a file have shown so far. See [`Contents`].
struct Found<T> {
    groups: Vec<Group<T>>,
    layout: Option<Vec<u8>>,
    undecodable: Option<(u64, CodecError)>,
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

impl<T> Found<T> {
    fn add(&mut self, group: Group<T>) {
        // An earlier attempt may have found this record already. It may also have got bytes from
        // before a `patch`, which keeps the file's checksums but moves its records.
        let before = self.groups.partition_point(|known| known.place.end <= group.place.start);
        let after = self.groups.partition_point(|known| known.place.start < group.place.end);
        self.groups.drain(before..after);
        self.groups.insert(before, group);
    }

    fn add_undecodable(&mut self, body: &[u8], error: CodecError) {
        if let Ok((first, _)) = codec::decode_front::<u64>(body)
            && self.undecodable.as_ref().is_none_or(|(known, _)| first < *known)
        {
            self.undecodable = Some((first, error));
        }
    }
}

/// Opens an existing file and retries after an I/O error.
pub(crate) fn open(path: &str, disk: &mut Disk<'_>) -> Result<File, DiskError> {
    for _ in 1..READ_ATTEMPTS {
        let opened = disk.open(path, Open::Read);
        if opened != Err(DiskError::Io) {
            return opened;
        }
    }
    disk.open(path, Open::Read)
}

/// A point between two records of a file.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Position {
    /// The number of the entry that follows.
    pub entry: u64,
    pub offset: u64,
}

/// A part of a file to read.
pub(crate) struct Scan {
    pub file: File,
    /// See `Name::checksum_base`.
    pub checksum_base: u64,
    pub start: Position,
    /// The offset at which the scan ends.
    pub end: u64,
    /// Groups that end before this entry are checked, but not decoded.
    pub wanted: u64,
    /// Whether unreadable bytes before the first group may be a layout, and are worth reading again.
    pub needs_layout: bool,
}

impl Scan {
    /// Fails only if no attempt could read a single byte, or if the reads keep contradicting each other.
    pub fn read<T: DeserializeOwned>(&self, disk: &mut Disk<'_>) -> Result<Contents<T>, DiskError> {
        let mut found = Found { groups: Vec::new(), layout: None, undecodable: None };
        let mut from = self.start.offset;
        // Damage counts only as far as every attempt shows it.
        let mut damaged_to = u64::MAX;
        let mut last_image: Option<Image> = None;
        let mut last_error = DiskError::Io;
        let (mut attempt, mut contradictions) = (0, 0);
        while attempt < READ_ATTEMPTS {
            attempt += 1;
            // On a device that fails now and then, no single pass gets every sector of a long record.
            let sector_attempts = if attempt == READ_ATTEMPTS { SECTOR_ATTEMPTS } else { 1 };
            match Image::read(self.file, from..self.end, sector_attempts, disk) {
                // Identical bytes show nothing new.
                Ok(image) if last_image.as_ref() == Some(&image) => continue,
                Ok(image) => {
                    if last_image.is_some_and(|last| image.contradicts(&last)) {
                        (attempt, contradictions) = (1, contradictions + 1);
                    }
                    damaged_to = damaged_to.min(image.find_records(self, &mut found));
                    last_image = Some(image);
                }
                Err(error) => last_error = error,
            }
            let has_gap_in_front = found.groups.first().is_some_and(|first| first.place.start > 0);
            let lacks_layout = self.needs_layout && found.layout.is_none() && has_gap_in_front;
            from = if lacks_layout { self.start.offset } else { self.first_gap(&found.groups).offset };
            if from == self.end {
                return Ok(self.contents(found, 0));
            }
            if contradictions > CONTRADICTIONS_MAX {
                return Err(DiskError::Io);
            }
        }
        if last_image.is_none() {
            return Err(last_error);
        }
        Ok(self.contents(found, damaged_to))
    }

    /// The position up to which no entry is missing.
    fn first_gap<T>(&self, groups: &[Group<T>]) -> Position {
        let mut position = self.start;
        for group in groups {
            if group.first != position.entry {
                break;
            }
            position = Position { entry: group.next(), offset: group.place.end };
        }
        position
    }

    /// Bytes behind the last group are lost entries if the damage reaches into them, and otherwise a torn append.
    fn contents<T>(&self, found: Found<T>, damaged_to: u64) -> Contents<T> {
        let Found { groups, layout, undecodable } = found;
        let gap = self.first_gap(&groups);
        let records_end = groups.last().map_or(self.start.offset, |group| group.place.end);
        assert!(gap.offset <= records_end && records_end <= self.end, "records lie inside their file");
        let end_is_lost = damaged_to > records_end;
        let lost = (end_is_lost || gap.offset < records_end).then_some(gap.entry);
        Contents { groups, lost, end_is_lost, torn: self.end - records_end, layout, undecodable }
    }
}

/// A byte range of a file as returned by one read.
#[derive(PartialEq, Eq)]
struct Image {
    start: u64,
    bytes: Vec<u8>,
    /// The offset after the last unreadable sector. Unreadable bytes are zero in `bytes`.
    unreadable_to: u64,
    /// Whether any sector could be read.
    readable: bool,
    last_error: DiskError,
}

impl Image {
    /// # Errors
    /// When nothing can be read.
    fn read(file: File, range: Range<u64>, sector_attempts: usize, disk: &mut Disk<'_>) -> Result<Image, DiskError> {
        let start = range.start;
        let mut image =
            Image { start, bytes: Vec::new(), unreadable_to: 0, readable: range.is_empty(), last_error: DiskError::Io };
        image.extend(file, range.end, READ_BYTES, sector_attempts, disk);
        assert!(image.end() == range.end, "an image is as long as its stretch");
        if image.readable { Ok(image) } else { Err(image.last_error) }
    }

    fn end(&self) -> u64 {
        self.start + self.bytes.len() as u64
    }

    /// Whether an earlier image, with the same end, has other bytes where both could be read.
    fn contradicts(&self, earlier: &Image) -> bool {
        let len = self.end() - self.start.max(self.unreadable_to).max(earlier.start).max(earlier.unreadable_to);
        self.last_bytes(len) != earlier.last_bytes(len)
    }

    fn last_bytes(&self, len: u64) -> &[u8] {
        &self.bytes[self.bytes.len() - len as usize..]
    }

    /// Reads up to `end` in pieces. If a piece fails, it is read sector by sector.
    fn extend(&mut self, file: File, end: u64, piece: u64, sector_attempts: usize, disk: &mut Disk<'_>) {
        let mut failures = 0;
        while self.end() < end {
            let at = self.end();
            let len = (piece - at % piece).min(end - at);
            match disk.read_range(file, at, len as usize) {
                // The file does not shrink meanwhile, so a short read is a device error.
                Ok(bytes) if bytes.len() as u64 == len => {
                    if self.bytes.is_empty() {
                        self.bytes = bytes;
                        // Growing piece by piece would copy a large file twice.
                        self.bytes.reserve_exact((end - at - len) as usize);
                    } else {
                        self.bytes.extend(bytes);
                    }
                    self.readable = true;
                    failures = 0;
                }
                _ if piece > SECTOR => self.extend(file, at + len, SECTOR, sector_attempts, disk),
                _ if failures + 1 < sector_attempts => failures += 1,
                refused => {
                    failures = 0;
                    self.bytes.resize(self.bytes.len() + len as usize, 0);
                    self.unreadable_to = at + len;
                    self.last_error = refused.err().unwrap_or(DiskError::Io);
                }
            }
        }
    }

    /// Merges all valid records into `found`, ordered by offset. Returns the end of the last data that is neither a
    /// record of this type nor a torn append: a bad sector, or a valid record of another version.
    fn find_records<T: DeserializeOwned>(&self, scan: &Scan, found: &mut Found<T>) -> u64 {
        let mut damaged_to = self.unreadable_to;
        let mut at = 0;
        if self.start == 0
            && let Some((layout, next)) = version::read_layout(scan.checksum_base, &self.bytes)
        {
            (found.layout, at) = (Some(layout.to_vec()), next);
        }
        loop {
            match codec::read_record_at(scan.checksum_base.wrapping_add(self.start), &self.bytes, at) {
                RecordAt::Record(body, next) => {
                    assert!(next > at, "reading goes forward");
                    let place = self.start + at as u64..self.start + next as u64;
                    match Group::decode(body, scan.wanted, place.clone()) {
                        Ok(group) => found.add(group),
                        Err(error) => {
                            found.add_undecodable(body, error);
                            damaged_to = damaged_to.max(place.end);
                        }
                    }
                    at = next;
                }
                RecordAt::Damaged { resumes_at: Some(next) } => at = next,
                RecordAt::Damaged { resumes_at: None } | RecordAt::End => return damaged_to,
            }
        }
    }
}
