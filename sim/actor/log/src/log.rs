//! A log over a chain of files.
//!
//! An append goes to the newest file. Every other change creates a new file, whose name says which entries it replaces.
//! The rename of that file makes the change atomic.

mod recovery;

use crate::failure::Failure;
use crate::name::Names;
use crate::segment::{Draft, Segment};
use contract::fact::Meaning;
use contract::layout::Layout;
use contract::{Actor, Context, Disk, mark};
use serde::{Serialize, de::DeserializeOwned};
use std::fmt;
use std::marker::PhantomData;
use std::ops::Range;

/// Once a file has this many bytes, the log starts another one. This also limits how much recovery rewrites.
const FILE_BYTES: u64 = 16 << 20;

/// An append-only log. Entries are numbered from 1.
#[derive(Clone)]
pub struct Log<T> {
    /// The path with which the names of its files begin.
    prefix: &'static str,
    /// The size at which a file is full.
    file_bytes: u64,
    names: Names,
    /// Entries below this are no longer needed.
    start: u64,
    /// Oldest first; appends go to the last one. Each file's entries count up to the first entry of the next file.
    files: Vec<Segment>,
    /// See [`Log::torn`].
    torn: u64,
    /// The layout with which new files begin, if the log records it.
    layout: Option<&'static Layout>,
    entries: PhantomData<fn() -> T>,
}

/// A story leaves out the files and salts, which mean nothing to the author of an actor.
impl<T: fmt::Debug> fmt::Debug for Log<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Log { prefix, file_bytes, names, start, files, torn, layout: _, entries } = self;
        if contract::report::is_story(f) {
            return f.debug_struct("Log").field("start", start).finish_non_exhaustive();
        }
        let mut log = f.debug_struct("Log");
        log.field("prefix", prefix).field("file_bytes", file_bytes).field("names", names).field("start", start);
        log.field("files", files).field("torn", torn).field("entries", entries).finish()
    }
}

impl<T: Serialize + DeserializeOwned> Log<T> {
    /// Opens or creates the log of that name and passes its entries to `each` in order. They are durable.
    ///
    /// The log records the [layout](contract::layout) of `T`, and refuses to open in a build that would misread it.
    ///
    /// # Errors
    /// See the [table](crate).
    pub fn open<A: Actor>(
        log: &'static str,
        ctx: &mut Context<'_, A>,
        mut each: impl FnMut(T),
    ) -> Result<Log<T>, Failure> {
        let random = ctx.random();
        let empty = Log { layout: Some(Layout::of::<T>()), ..Log::empty(log, FILE_BYTES, random) };
        let opened = empty.load(Self::rewrite, &mut ctx.disk(), |_, entry| each(entry))?;
        if opened.torn > 0 {
            ctx.mark(mark!("log.tail_cut", log = log, bytes = opened.torn).with_meaning(Meaning::TornWrite));
        }
        Ok(opened)
    }

    /// Makes an entry durable and returns its number.
    ///
    /// # Errors
    /// Same as [`Log::append_all`].
    pub fn append<A: Actor>(&mut self, entry: &T, ctx: &mut Context<'_, A>) -> Result<u64, Failure> {
        self.append_all(std::slice::from_ref(entry), &mut ctx.disk())
    }

    /// Bytes of a torn append that recovery has cut off.
    pub fn torn(&self) -> u64 {
        self.torn
    }

    /// Entries below this number are no longer needed.
    pub fn start(&self) -> u64 {
        self.start
    }

    /// The size of all its files.
    pub fn bytes(&self) -> u64 {
        self.files.iter().map(Segment::len).sum()
    }

    /// The needed entries of the oldest file. [`Log::cut_before`] their end removes that file, and writes no data.
    pub fn oldest_file(&self) -> Option<Range<u64>> {
        let oldest = self.files.first()?;
        Some(self.start..self.files.get(1).map_or(oldest.next(), |next| next.name().first))
    }

    /// The number of the next entry.
    pub fn next(&self) -> u64 {
        self.files.last().map_or(self.start, Segment::next)
    }

    /// Makes entries durable, all or none, with one fsync. Returns the number of the first.
    ///
    /// # Errors
    /// After [`Failure::Refused`] the entries are not in the log and never will be. After [`Failure::Unknown`] the next
    /// recovery may find them, unless later appends have reused their numbers.
    pub fn append_all(&mut self, entries: &[T], disk: &mut Disk<'_>) -> Result<u64, Failure> {
        assert!(!entries.is_empty(), "an append has something to write");
        let first = self.next();
        if let Some(newest) = self.files.last_mut()
            && !newest.is_read_only()
            && newest.len() < self.file_bytes
        {
            newest.append(entries, disk)?;
            return Ok(first);
        }
        let created = self.start_file(self.start..first, disk, |draft| draft.add(entries));
        if let Err(Failure::Refused(_)) = created
            && let Some(newest) = self.files.last_mut()
            && !newest.is_read_only()
        {
            // The disk refused another file, but the full one may still grow.
            newest.append(entries, disk)?;
        } else {
            created?;
        }
        Ok(first)
    }

    /// Lets the next recovery tell damage to the last entry from a torn append, unless the power fails before the next
    /// append. Costs a write and no fsync. Call it before you acknowledge what was appended.
    pub fn guard(&mut self, disk: &mut Disk<'_>) {
        if let Some(newest) = self.files.last_mut() {
            newest.guard(disk);
        }
    }

    /// Atomically replaces all entries from number `first` on.
    ///
    /// # Errors
    /// After [`Failure::Unknown`] the next recovery may find the old or the new entries.
    pub fn replace_from(&mut self, first: u64, entries: &[T], disk: &mut Disk<'_>) -> Result<(), Failure> {
        assert!((self.start..=self.next()).contains(&first), "a log has no gap");
        self.start_file(self.start..first, disk, |draft| draft.add(entries))
    }

    /// Discards the entries below number `start`. A file is removed once none of its entries is needed.
    ///
    /// # Errors
    /// After [`Failure::Unknown`] the next recovery may still find them.
    pub fn cut_before(&mut self, start: u64, disk: &mut Disk<'_>) -> Result<(), Failure> {
        assert!((self.start..=self.next()).contains(&start), "a cut goes forward, and not beyond the end");
        self.start_file(start..self.next(), disk, |_| Ok(()))
    }

    /// Returns some entries from number `from` on, in order: at least one, unless the log ends there.
    ///
    /// # Errors
    /// [`Failure::Damaged`] when they cannot be read back.
    pub fn read(&self, from: u64, disk: &mut Disk<'_>) -> Result<Vec<(u64, T)>, Failure> {
        assert!(from >= self.start, "what was cut off is not asked for");
        let after = self.files.partition_point(|file| file.name().first <= from);
        let Some(file) = self.files[..after].last() else { return Ok(Vec::new()) };
        // The next file may have replaced the last entries of this one.
        let limit = self.files.get(after).map_or(u64::MAX, |next| next.name().first);
        let mut entries = file.read(from, disk)?;
        entries.retain(|(number, _)| *number < limit);
        Ok(entries)
    }

    /// Starts a new file. Afterwards the log has the `kept` entries, followed by those that `fill` adds.
    fn start_file(
        &mut self,
        kept: Range<u64>,
        disk: &mut Disk<'_>,
        fill: impl FnOnce(&mut Draft<'_, '_>) -> Result<(), Failure>,
    ) -> Result<(), Failure> {
        let Range { start, end: first } = kept;
        let previous = self.files.iter().rfind(|file| file.name().first < first);
        let name = self.names.following(self.prefix, previous.map_or(0, |file| file.name().number), start, first);
        let created = Segment::create(name, disk, |draft| {
            draft.describe(self.layout);
            fill(draft)
        });
        if let Err(Failure::Unknown(_)) = created
            && let Some(newest) = self.files.last_mut()
        {
            // If the new file exists after all, the next recovery ignores anything appended to the current one.
            newest.make_read_only();
        }
        let file = created?;

        // Only now that the new name is durable may files go: those from `first` on, and those that end before `start`.
        let mut replaced = self.files.split_off(self.files.partition_point(|file| file.name().first < first));
        self.files.push(file);
        self.start = start;
        let below = self.files.partition_point(|file| file.name().first <= start).saturating_sub(1);
        replaced.extend(self.files.drain(..below));
        for file in replaced {
            // If the removal fails, the next recovery repeats it.
            let _ = file.remove(disk);
        }
        Ok(())
    }
}
