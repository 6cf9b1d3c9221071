//! One file of a log: created atomically, then appended to.
//!
//! ```text
//!            append            synced
//!   Sound ----------> Torn ------------> Sound
//!                      |  no space: stays, and is truncated before the next append
//!                      |  device error: truncated and synced at once, since the whole record may have been written
//!                      |  the sync fails
//!                      v
//!                    ReadOnly: nothing more is written to this file
//! ```
//!
//! A failed fsync may have dropped dirty pages from the page cache. The next fsync would then report success.

use crate::entry_text;
use crate::failure::Failure;
use crate::name::{Name, Names};
use crate::reading::{self, Contents, Position, Scan};
use crate::version;
use contract::codec::{self, CodecError};
use contract::layout::Layout;
use contract::{Disk, DiskError, File, Open};
use serde::{Serialize, de::DeserializeOwned};
use std::ops::Range;

/// Distance in bytes between the groups that are indexed.
const INDEX_STEP_BYTES: u64 = 4_096;
/// Number of buffered bytes at which a new file is written out.
const FLUSH_BYTES: usize = 256 * 1024;

/// How many torn tails of a log are kept.
const TAILS_KEPT: usize = 8;

/// Whether the file can be appended to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Health {
    /// Everything written is synced.
    Sound,
    /// An append failed. Bytes after the end must be truncated first.
    Torn,
    /// Nothing more may be appended.
    ReadOnly,
}

/// An open log file.
#[derive(Clone, Debug)]
pub struct Segment {
    name: Name,
    /// The name as a text.
    path: String,
    file: File,
    /// The offset behind the last complete record.
    end: u64,
    /// The number of the next entry.
    next: u64,
    health: Health,
    /// A sparse index: where some groups begin, in order.
    index: Vec<Position>,
    /// Written before the first group, so that an empty file needs no space.
    layout: Option<&'static Layout>,
}

/// A file that is being created.
pub struct Draft<'d, 's> {
    segment: Segment,
    /// Records that are not written yet.
    buffer: Vec<u8>,
    disk: &'d mut Disk<'s>,
}

impl Segment {
    /// Creates a file with the entries that `fill` adds. The file appears complete and durable, or not at all.
    ///
    /// # Errors
    /// After [`Failure::Unknown`] the file may exist. The next recovery may find it even if it is removed now.
    pub fn create(
        name: Name,
        disk: &mut Disk<'_>,
        fill: impl FnOnce(&mut Draft<'_, '_>) -> Result<(), Failure>,
    ) -> Result<Segment, Failure> {
        let path = name.draft();
        let file = create_new(&path, disk).map_err(Failure::Refused)?;
        let segment = Segment::empty(name, file, Health::Sound);
        let mut draft = Draft { segment, buffer: Vec::new(), disk };
        let filled = fill(&mut draft).and_then(|()| draft.flush());
        let Draft { segment, disk, .. } = draft;
        let published = filled.and_then(|()| {
            // The content is durable before the name, so that recovery never finds half a file. A rename that reports
            // an error may have happened, so from there on the outcome is unknown.
            disk.sync(file).map_err(Failure::Refused)?;
            disk.rename(&path, &segment.path).map_err(Failure::Unknown)?;
            disk.sync_dir(name.folder()).map_err(Failure::Unknown)
        });
        if let Err(failure) = published {
            disk.close(file);
            // A leftover draft is replaced by the next one.
            let _ = disk.unlink(&path);
            return Err(failure);
        }
        Ok(segment)
    }

    /// Opens a file read-only. Its last fsync may have failed before the restart, so nothing may be appended to it.
    ///
    /// # Errors
    /// When the disk refuses to open the file, or no part of it can be read.
    pub fn open<T: DeserializeOwned>(name: Name, disk: &mut Disk<'_>) -> Result<(Segment, Contents<T>), DiskError> {
        Segment::open_with(name, false, disk)
    }

    /// Like [`Segment::open`]. See [`Scan::needs_layout`].
    pub(crate) fn open_with<T: DeserializeOwned>(
        name: Name,
        needs_layout: bool,
        disk: &mut Disk<'_>,
    ) -> Result<(Segment, Contents<T>), DiskError> {
        let file = reading::open(&name.to_string(), disk)?;
        let mut segment = Segment::empty(name, file, Health::ReadOnly);
        let read = disk.len(file).and_then(|len| Scan { needs_layout, ..segment.scan_to(len) }.read(disk));
        let contents = read.inspect_err(|_| disk.close(file))?;
        for group in &contents.groups {
            segment.advance(group.next(), group.place.clone());
        }
        Ok((segment, contents))
    }

    fn empty(name: Name, file: File, health: Health) -> Segment {
        Segment { name, path: name.path(), file, end: 0, next: name.first, health, index: Vec::new(), layout: None }
    }

    /// The name of the file.
    pub fn name(&self) -> &Name {
        &self.name
    }

    /// The number of durable bytes.
    pub fn len(&self) -> u64 {
        self.end
    }

    /// Whether it holds no entry.
    pub fn is_empty(&self) -> bool {
        self.next == self.name.first
    }

    /// The number of the next entry.
    pub fn next(&self) -> u64 {
        self.next
    }

    /// Whether everything written is synced and more can be appended.
    pub fn is_sound(&self) -> bool {
        self.health == Health::Sound
    }

    /// Whether the file accepts no more appends.
    pub(crate) fn is_read_only(&self) -> bool {
        self.health == Health::ReadOnly
    }

    /// Makes entries durable, all or none, with one fsync.
    ///
    /// # Errors
    /// After [`Failure::Unknown`] the next recovery may find them, unless something else is appended first.
    pub fn append<T: Serialize>(&mut self, entries: &[T], disk: &mut Disk<'_>) -> Result<(), Failure> {
        self.append_apart(0, entries, disk)
    }

    /// Like [`Segment::append`], but leaves a gap of `distance` bytes first. With a gap of one sector, a single device
    /// fault cannot destroy both records. Without entries it writes a seal, which lets recovery tell a lost last entry
    /// from a torn append.
    ///
    /// # Errors
    /// Same as [`Segment::append`].
    pub fn append_apart<T: Serialize>(
        &mut self,
        distance: usize,
        entries: &[T],
        disk: &mut Disk<'_>,
    ) -> Result<(), Failure> {
        let place = self.write(distance, entries, disk)?;
        self.sync(disk).map_err(Failure::Unknown)?;
        self.advance(self.next + entries.len() as u64, place);
        Ok(())
    }

    /// Writes a seal and leaves it to a later sync. It outlives the process, though perhaps not a power loss. If it cannot be
    /// written, nothing but this protection is lost.
    pub fn guard(&mut self, disk: &mut Disk<'_>) {
        if let Ok(place) = self.write::<u8>(0, &[], disk) {
            self.health = Health::Sound;
            self.advance(self.next, place);
        }
    }

    /// Writes a group without a sync, and returns the byte range of its record. The file stays [`Health::Torn`] until
    /// the caller accepts that record.
    fn write<T: Serialize>(
        &mut self,
        distance: usize,
        entries: &[T],
        disk: &mut Disk<'_>,
    ) -> Result<Range<u64>, Failure> {
        // Most groups fit, and growing from nothing would copy them five times.
        let mut bytes = Vec::with_capacity(distance + 512);
        let place = self.encode(distance, entries, &mut bytes).inspect_err(|it| note_refusal(it, disk))?;
        match self.health {
            Health::ReadOnly => return Err(Failure::Refused(DiskError::Io)),
            Health::Torn => disk.truncate(self.file, self.end).map_err(Failure::Refused)?,
            Health::Sound => {}
        }
        self.health = Health::Torn;
        disk.narrate_entries(self.name.log, &|| entry_text::of_all(entries));
        disk.append_all(self.file, &bytes).map_err(|error| self.undo(error, disk))?;
        Ok(place)
    }

    /// A failure makes the file read-only, since no later sync could be trusted.
    fn sync(&mut self, disk: &mut Disk<'_>) -> Result<(), DiskError> {
        let synced = disk.sync(self.file);
        self.health = if synced.is_ok() { Health::Sound } else { Health::ReadOnly };
        synced
    }

    /// Ensures that a failed append is never recovered. Only the errors for a full or read-only disk prove that the
    /// record is incomplete.
    fn undo(&mut self, error: DiskError, disk: &mut Disk<'_>) -> Failure {
        assert!(self.health == Health::Torn, "an append has failed");
        if matches!(error, DiskError::NoSpace | DiskError::ReadOnly) {
            return Failure::Refused(error);
        }
        if disk.truncate(self.file, self.end).is_err() || self.sync(disk).is_err() {
            return Failure::Unknown(error);
        }
        Failure::Refused(error)
    }

    /// Encodes a group into `out` and returns the byte range of its record.
    fn encode<T: Serialize>(&self, distance: usize, entries: &[T], out: &mut Vec<u8>) -> Result<Range<u64>, Failure> {
        let len = out.len();
        if let Some(layout) = self.layout.filter(|_| self.end == 0) {
            version::write_layout(self.name.checksum_base(), layout, out).map_err(|_| Failure::TooLong)?;
        }
        out.resize(out.len() + distance, 0);
        let start = self.end + (out.len() - len) as u64;
        let before = out.len();
        let checksum_seed = self.name.checksum_base().wrapping_add(start);
        let written = codec::write_value_at(checksum_seed, &(self.next, entries), out);
        written.map_err(|error| match error {
            CodecError::TooLong => Failure::TooLong,
            _ => Failure::Refused(DiskError::Invalid),
        })?;
        Ok(start..start + (out.len() - before) as u64)
    }

    /// Records that a group was written at `place`.
    fn advance(&mut self, next: u64, place: Range<u64>) {
        assert!(place.start >= self.end, "groups lie one behind the other");
        if self.index.last().is_none_or(|last| self.end - last.offset >= INDEX_STEP_BYTES) {
            self.index.push(Position { entry: self.next, offset: self.end });
        }
        self.next = next;
        self.end = place.end;
    }

    /// Returns some entries from number `from` on: at least one, if there is one.
    ///
    /// # Errors
    /// [`Failure::Damaged`] when they cannot be read back.
    pub fn read<T: DeserializeOwned>(&self, from: u64, disk: &mut Disk<'_>) -> Result<Vec<(u64, T)>, Failure> {
        assert!(from >= self.name.first, "earlier entries are in earlier files");
        if from >= self.next {
            return Ok(Vec::new());
        }
        let after = self.index.partition_point(|position| position.entry <= from);
        let end = self.index.get(after).map_or(self.end, |position| position.offset);
        let scan = Scan { start: self.index[after - 1], wanted: from, ..self.scan_to(end) };
        let contents = self.read_intact(&scan, disk)?;
        Ok(contents.numbered().skip_while(|(number, _)| *number < from).collect())
    }

    /// All entries.
    ///
    /// # Errors
    /// Same as [`Segment::read`].
    pub fn read_all<T: DeserializeOwned>(&self, disk: &mut Disk<'_>) -> Result<Vec<T>, Failure> {
        Ok(self.read_intact(&self.scan_to(self.end), disk)?.into_entries().collect())
    }

    /// A scan of all entries up to offset `end`.
    fn scan_to(&self, end: u64) -> Scan {
        let start = Position { entry: self.name.first, offset: 0 };
        Scan { file: self.file, checksum_base: self.name.checksum_base(), start, end, wanted: 0, needs_layout: false }
    }

    /// Reads records that were complete before, so even a torn end is damage.
    fn read_intact<T: DeserializeOwned>(&self, scan: &Scan, disk: &mut Disk<'_>) -> Result<Contents<T>, Failure> {
        let contents = scan.read(disk).map_err(Failure::Refused)?;
        if contents.lost.is_some() || contents.torn > 0 {
            contents.check_version(&self.name, u64::MAX)?;
            return Err(self.name.damaged_at(contents.lost.unwrap_or(scan.start.entry)));
        }
        Ok(contents)
    }

    /// Forbids further appends.
    pub(crate) fn make_read_only(&mut self) {
        self.health = Health::ReadOnly;
    }

    /// Cuts the torn tail off an opened file, and allows appends to it. Its last append may not be durable, so the caller
    /// must append that again, and its recovery must accept damage before the copy.
    ///
    /// # Errors
    /// When the disk refuses.
    pub fn resume(mut self, disk: &mut Disk<'_>) -> Result<Segment, Failure> {
        disk.close(self.file);
        self.file = disk.open(&self.path, Open::Write).map_err(Failure::Refused)?;
        disk.truncate(self.file, self.end).map_err(Failure::Refused)?;
        self.sync(disk).map_err(Failure::Refused)?;
        disk.sync_dir(self.name.folder()).map_err(Failure::Refused)?;
        Ok(self)
    }

    /// Moves the file to another log. The new name is durable only after a sync of the directory.
    ///
    /// # Errors
    /// Those of the disk.
    pub fn rename(&mut self, log: &'static str, disk: &mut Disk<'_>) -> Result<(), DiskError> {
        let mut name = self.name;
        name.log = log;
        self.rename_to(name, disk)
    }

    fn rename_to(&mut self, name: Name, disk: &mut Disk<'_>) -> Result<(), DiskError> {
        let path = name.path();
        disk.rename(&self.path, &path)?;
        self.name = name;
        self.path = path;
        Ok(())
    }

    /// Makes the name of an opened file durable, without using space. An earlier sync of the directory may have failed,
    /// so the file is renamed to the next number first. No other file may follow it.
    ///
    /// # Errors
    /// After [`Failure::Unknown`] the next recovery may find either name.
    pub fn confirm_name(&mut self, names: &mut Names, disk: &mut Disk<'_>) -> Result<(), Failure> {
        self.rename_to(names.renumber(self.name), disk).map_err(Failure::Unknown)?;
        disk.sync_dir(self.name.folder()).map_err(Failure::Unknown)
    }

    /// Copies the bytes after the last record of an opened file to `<file>-cut`, in case they are a damaged append and
    /// not a torn one. A log keeps eight such copies. If the disk refuses, recovery goes on without the copy.
    pub fn keep_tail(&self, disk: &mut Disk<'_>) {
        if self.copy_tail(disk).is_err() {
            let _ = disk.unlink(&self.name.tail());
        }
    }

    /// Whether the `torn` bytes after the last record may be a complete append that was damaged later.
    pub(crate) fn may_end_in_damage(&self, torn: u64, disk: &mut Disk<'_>) -> bool {
        // A tail that is no longer than a seal cannot have held an entry.
        if self.encode::<u8>(0, &[], &mut Vec::new()).is_ok_and(|seal| torn <= seal.end - seal.start) {
            return false;
        }
        // Only an intact header that announces more bytes than there are proves a torn append.
        let header = disk.read_range(self.file, self.end, codec::RECORD_HEADER).unwrap_or_default();
        codec::record_size_at(self.name.checksum_base().wrapping_add(self.end), &header).is_none_or(|size| size <= torn)
    }

    fn copy_tail(&self, disk: &mut Disk<'_>) -> Result<(), DiskError> {
        let len = disk.len(self.file)?.saturating_sub(self.end);
        // The copy must leave room for the recovery itself.
        if len == 0 || disk.space().is_ok_and(|space| len > space.free / 4) {
            return Ok(());
        }
        for old in self.name.with_kept_tails(disk)?.iter().rev().skip(TAILS_KEPT - 1) {
            disk.unlink(&old.tail())?;
        }
        let tail = disk.read_range(self.file, self.end, usize::try_from(len).map_err(|_| DiskError::Invalid)?)?;
        let copy = create_new(&self.name.tail(), disk)?;
        let written = disk.append_all(copy, &tail).and_then(|()| disk.sync(copy));
        disk.close(copy);
        written
    }

    /// Closes and removes the file.
    ///
    /// # Errors
    /// Those of the disk. The file then stays until the next recovery.
    pub fn remove(self, disk: &mut Disk<'_>) -> Result<(), DiskError> {
        disk.close(self.file);
        disk.unlink(&self.path)
    }

    /// Closes the file.
    pub fn close(self, disk: &mut Disk<'_>) {
        disk.close(self.file);
    }
}

impl Draft<'_, '_> {
    /// Adds entries. They must fit in one record.
    ///
    /// # Errors
    /// When the disk refuses or the entries are too long.
    pub fn add<T: Serialize>(&mut self, entries: &[T]) -> Result<(), Failure> {
        self.add_apart(0, entries)
    }

    /// Like [`Segment::append_apart`].
    ///
    /// # Errors
    /// Same as [`Draft::add`].
    pub fn add_apart<T: Serialize>(&mut self, distance: usize, entries: &[T]) -> Result<(), Failure> {
        if distance > 0 {
            // Uses a separate write, so that a device that loses one write does not lose both.
            self.flush()?;
        }
        let place =
            self.segment.encode(distance, entries, &mut self.buffer).inspect_err(|it| note_refusal(it, self.disk))?;
        self.disk.narrate_entries(self.segment.name.log, &|| entry_text::of_all(entries));
        self.segment.advance(self.segment.next + entries.len() as u64, place);
        if self.buffer.len() >= FLUSH_BYTES { self.flush() } else { Ok(()) }
    }

    /// Lets the file begin with the layout of its entries. Call it before anything is added.
    pub(crate) fn describe(&mut self, layout: Option<&'static Layout>) {
        self.segment.layout = layout;
    }

    /// Adds a record without entries, so that damage to the one before it does not look like a torn append.
    pub(crate) fn add_seal(&mut self) -> Result<(), Failure> {
        self.add::<u8>(&[])
    }

    fn flush(&mut self) -> Result<(), Failure> {
        self.disk.append_all(self.segment.file, &self.buffer).map_err(Failure::Refused)?;
        self.buffer.clear();
        Ok(())
    }
}

/// Creates an empty file. An existing one is removed, not overwritten, because an fsync of its inode may have failed.
pub(crate) fn create_new(path: &str, disk: &mut Disk<'_>) -> Result<File, DiskError> {
    match disk.open(path, Open::CreateNew) {
        Err(DiskError::Exists) => {
            disk.unlink(path)?;
            disk.open(path, Open::CreateNew)
        }
        other => other,
    }
}

/// An actor may halt in its own words, so only the host can tell that this was the cause.
fn note_refusal(failure: &Failure, disk: &mut Disk<'_>) {
    if *failure == Failure::TooLong {
        disk.note_oversized_entry();
    }
}
