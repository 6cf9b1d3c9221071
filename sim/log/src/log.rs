//! A log over a sequence of files.

use crate::failure::Failure;
use crate::name::{self, Name, Names};
use crate::reading::Contents;
use crate::reserve::{self, Reserve};
use crate::segment::{Draft, Segment, create_new};
use contract::{Actor, Context, Disk, DiskError, mark};
use serde::{Serialize, de::DeserializeOwned};
use std::marker::PhantomData;
use std::ops::Range;

/// Once a file has this many bytes, the log starts another one. This also limits how much recovery rewrites.
const FILE_BYTES: u64 = 16 << 20;

/// An append-only log. Entries are numbered from 1.
#[derive(Clone, Debug)]
pub struct Log<T> {
    log: &'static str,
    file_bytes: u64,
    names: Names,
    /// Entries below this are no longer needed.
    start: u64,
    /// Oldest first; appends go to the last one. Each file's entries count up to the first entry of the next file.
    files: Vec<Segment>,
    torn: u64,
    entries: PhantomData<fn() -> T>,
}

/// How recovery treats the newest file.
type Renew<T> = fn(&mut Log<T>, Segment, &Contents<T>, &mut Disk<'_>) -> Result<(), Failure>;

impl<T: Serialize + DeserializeOwned> Log<T> {
    /// Opens or creates the log of that name and passes its entries to `each` in order. They are durable.
    ///
    /// # Errors
    /// See the [table](crate).
    pub fn open<A: Actor>(
        log: &'static str,
        ctx: &mut Context<'_, A>,
        mut each: impl FnMut(T),
    ) -> Result<Log<T>, Failure> {
        let random = ctx.random();
        let opened = Log::recover((log, FILE_BYTES), random, &mut ctx.disk(), |_, entry| each(entry))?;
        if opened.torn > 0 {
            ctx.mark(mark!("log.tail_cut", log = log, bytes = opened.torn));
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

    /// Like [`Log::open`], but starts a new file after about `file_bytes` and also passes the entries' numbers.
    ///
    /// # Errors
    /// Same as [`Log::open`].
    pub fn recover(
        log: (&'static str, u64),
        random: u64,
        disk: &mut Disk<'_>,
        each: impl FnMut(u64, T),
    ) -> Result<Log<T>, Failure> {
        Log::recover_by(Self::renew, log, random, disk, each)
    }

    /// Like [`Log::recover`], but also works on a full disk, and [keeps what it cuts](Segment::keep_tail).
    ///
    /// If the newest file does not fit twice, only its last append is written again. That needs no space at all if
    /// [`Log::guard`] followed the append. Files end at a sixteenth of the disk, whatever `file_bytes` says.
    ///
    /// # Errors
    /// Same as [`Log::open`].
    pub fn reopen(
        (log, file_bytes): (&'static str, u64),
        random: u64,
        disk: &mut Disk<'_>,
        each: impl FnMut(u64, T),
    ) -> Result<Log<T>, Failure> {
        let file_bytes = file_bytes.min(reserve::file_bytes_max(disk));
        Log::recover_by(Self::renew_or_continue, (log, file_bytes), random, disk, each)
    }

    /// Like [`Log::reopen`], for a store with replicas. Before it cuts off what may be an acknowledged append, it leaves a
    /// durable marker: see [`Log::is_in_doubt`].
    ///
    /// # Errors
    /// Same as [`Log::open`].
    pub fn reopen_replica(
        (log, file_bytes): (&'static str, u64),
        random: u64,
        disk: &mut Disk<'_>,
        each: impl FnMut(u64, T),
    ) -> Result<Log<T>, Failure> {
        let file_bytes = file_bytes.min(reserve::file_bytes_max(disk));
        Log::recover_by(Self::renew_replica, (log, file_bytes), random, disk, each)
    }

    /// Whether [`Log::reopen_replica`] may have cut off acknowledged entries since the last [`Log::clear_doubt`].
    ///
    /// # Errors
    /// When the disk refuses.
    pub fn is_in_doubt(&self, disk: &mut Disk<'_>) -> Result<bool, Failure> {
        disk.exists(&self.doubt_marker()).map_err(Failure::Refused)
    }

    /// Call this once the store has durably dealt with the doubt. The next start may still report it again.
    pub fn clear_doubt(&self, disk: &mut Disk<'_>) {
        let _ = disk.unlink(&self.doubt_marker());
    }

    fn doubt_marker(&self) -> String {
        [self.log, "-doubt"].concat()
    }

    fn renew_replica(&mut self, old: Segment, contents: &Contents<T>, disk: &mut Disk<'_>) -> Result<(), Failure> {
        if old.may_end_in_damage(contents.torn, disk) {
            let created = create_new(&self.doubt_marker(), disk).map(|marker| disk.close(marker));
            if let Err(error) = created.and_then(|()| disk.sync_dir(old.name().folder())) {
                old.close(disk);
                return Err(Failure::Refused(error));
            }
        }
        self.renew_or_continue(old, contents, disk)
    }

    /// A planted defect: like [`Log::recover`], but syncs the newest file instead of rewriting it. After an earlier
    /// failed fsync, this one reports success and writes nothing.
    ///
    /// # Errors
    /// Same as [`Log::open`].
    #[doc(hidden)]
    #[deprecated(note = "it loses data on purpose, to test the simulator: use `Log::recover`")]
    pub fn recover_trusting(
        log: (&'static str, u64),
        random: u64,
        disk: &mut Disk<'_>,
        each: impl FnMut(u64, T),
    ) -> Result<Log<T>, Failure> {
        Log::recover_by(Self::trust, log, random, disk, each)
    }

    fn recover_by(
        renew: Renew<T>,
        (log, file_bytes): (&'static str, u64),
        random: u64,
        disk: &mut Disk<'_>,
        mut each: impl FnMut(u64, T),
    ) -> Result<Log<T>, Failure> {
        let mut names = Names::new(random);
        let found = names.find(log, disk).map_err(Failure::Refused)?;
        let live = name::live(&found).map_err(|name| Failure::Damaged {
            file: name.to_string(),
            entry: found.last().map_or(0, |newest| newest.start),
        })?;
        let mut opened = Log { log, file_bytes, names, start: 1, files: Vec::new(), torn: 0, entries: PhantomData };
        if let Err(failure) = opened.take_files(renew, &live, disk, &mut each) {
            opened.files.into_iter().for_each(|file| file.close(disk));
            return Err(failure);
        }
        opened.remove_replaced(&found, disk);
        Ok(opened)
    }

    fn remove_replaced(&self, found: &[Name], disk: &mut Disk<'_>) {
        for name in found.iter().filter(|name| self.files.iter().all(|file| file.name() != *name)) {
            // If the removal fails, the next recovery repeats it.
            let _ = disk.unlink(&name.to_string());
        }
    }

    fn take_files(
        &mut self,
        renew: Renew<T>,
        live: &[Name],
        disk: &mut Disk<'_>,
        each: &mut dyn FnMut(u64, T),
    ) -> Result<(), Failure> {
        let Some((newest, older)) = live.split_last() else { return Ok(()) };
        self.start = newest.start;
        for (name, next) in older.iter().zip(&live[1..]) {
            let (file, contents) = Segment::open(*name, disk).map_err(Failure::Refused)?;
            let missing = contents.lost.unwrap_or(file.next());
            let damaged = file.damaged(missing);
            self.files.push(file);
            if missing < next.first {
                return Err(damaged);
            }
            let needed = self.start..next.first;
            contents.numbered().filter(|(number, _)| needed.contains(number)).for_each(|(n, entry)| each(n, entry));
        }
        let (file, contents) = Segment::open::<T>(*newest, disk).map_err(Failure::Refused)?;
        if let Some(damaged) = contents.lost.map(|entry| file.damaged(entry)) {
            file.close(disk);
            return Err(damaged);
        }
        renew(self, file, &contents, disk)?;
        self.torn = contents.torn;
        contents.numbered().for_each(|(number, entry)| each(number, entry));
        Ok(())
    }

    /// Rewrites the newest file under a new name.
    fn renew(&mut self, old: Segment, contents: &Contents<T>, disk: &mut Disk<'_>) -> Result<(), Failure> {
        let name = *old.name();
        old.close(disk);
        self.copy(name, contents, disk)
    }

    fn copy(&mut self, name: Name, contents: &Contents<T>, disk: &mut Disk<'_>) -> Result<(), Failure> {
        let copy = |draft: &mut Draft<'_, '_>| {
            contents.groups.iter().try_for_each(|group| draft.add(&group.entries))?;
            draft.add::<T>(&[])
        };
        self.begin((name.start, name.first), disk, copy)
    }

    fn renew_or_continue(&mut self, old: Segment, contents: &Contents<T>, disk: &mut Disk<'_>) -> Result<(), Failure> {
        old.keep_tail(disk);
        if old.len() < Reserve::room(disk) {
            let copied = self.copy(*old.name(), contents, disk);
            if copied != Err(Failure::Refused(DiskError::NoSpace)) {
                old.close(disk);
                return copied;
            }
        }
        self.continue_after(old, contents, disk)
    }

    /// Keeps the newest file, and starts another one with its last record. Only that record may not be durable, because
    /// nothing is written behind entries until their sync has succeeded.
    fn continue_after(&mut self, mut old: Segment, contents: &Contents<T>, disk: &mut Disk<'_>) -> Result<(), Failure> {
        let doubtful = contents.groups.last().map_or(&[][..], |group| &group.entries);
        let first = old.next() - doubtful.len() as u64;
        let confirmed = old.confirm_name(&mut self.names, disk);
        self.files.push(old);
        confirmed?;
        let fill = |draft: &mut Draft<'_, '_>| {
            if doubtful.is_empty() {
                return Ok(());
            }
            draft.add(doubtful)?;
            draft.add::<T>(&[])
        };
        let begun = self.begin((self.start, first), disk, fill);
        if begun != Err(Failure::Refused(DiskError::NoSpace)) {
            return begun;
        }
        // A power loss can bring removed files back. They may go now, because the newest name is durable.
        let found = self.names.find(self.log, disk).map_err(Failure::Refused)?;
        self.remove_replaced(&found, disk);
        self.begin((self.start, first), disk, fill)
    }

    fn trust(&mut self, old: Segment, _: &Contents<T>, disk: &mut Disk<'_>) -> Result<(), Failure> {
        self.files.push(old.synced(disk)?);
        Ok(())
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
        let last = self.files.last_mut().filter(|last| !last.is_read_only());
        if let Some(last) = last.filter(|last| last.len() < self.file_bytes) {
            last.append(entries, disk)?;
            return Ok(first);
        }
        let begun = self.begin((self.start, first), disk, |draft| draft.add(entries));
        match (begun, self.files.last_mut()) {
            // Creating a file failed, but the current one can still grow.
            (Err(Failure::Refused(_)), Some(last)) if !last.is_read_only() => last.append(entries, disk)?,
            (begun, _) => begun?,
        }
        Ok(first)
    }

    /// Lets the next recovery tell damage to the last entry from a torn append, unless the power fails before the next
    /// append. Costs a write and no fsync. Call it before you acknowledge what was appended.
    pub fn guard(&mut self, disk: &mut Disk<'_>) {
        self.files.iter_mut().last().into_iter().for_each(|last| last.guard(disk));
    }

    /// Atomically replaces all entries from number `first` on.
    ///
    /// # Errors
    /// After [`Failure::Unknown`] the next recovery may find the old or the new entries.
    pub fn replace_from(&mut self, first: u64, entries: &[T], disk: &mut Disk<'_>) -> Result<(), Failure> {
        assert!((self.start..=self.next()).contains(&first), "a log has no gap");
        self.begin((self.start, first), disk, |draft| draft.add(entries))
    }

    /// Discards the entries below number `start`. A file is removed once none of its entries is needed.
    ///
    /// # Errors
    /// After [`Failure::Unknown`] the next recovery may still find them.
    pub fn cut_before(&mut self, start: u64, disk: &mut Disk<'_>) -> Result<(), Failure> {
        assert!((self.start..=self.next()).contains(&start), "a cut goes forward, and not beyond the end");
        self.begin((start, self.next()), disk, |_| Ok(()))
    }

    /// Returns some entries from number `from` on, in order: at least one, unless the log ends there.
    ///
    /// # Errors
    /// [`Failure::Damaged`] when they cannot be read back.
    pub fn read(&self, from: u64, disk: &mut Disk<'_>) -> Result<Vec<(u64, T)>, Failure> {
        assert!(from >= self.start, "what was cut off is not asked for");
        let after = self.files.partition_point(|file| file.name().first <= from);
        let Some(file) = self.files[..after].last() else { return Ok(Vec::new()) };
        let limit = self.files.get(after).map_or(u64::MAX, |next| next.name().first);
        let mut entries = file.read(from, disk)?;
        entries.retain(|(number, _)| *number < limit);
        Ok(entries)
    }

    /// Starts a new file that replaces all entries from `first` on.
    fn begin(
        &mut self,
        (start, first): (u64, u64),
        disk: &mut Disk<'_>,
        fill: impl FnOnce(&mut Draft<'_, '_>) -> Result<(), Failure>,
    ) -> Result<(), Failure> {
        let previous = self.files.iter().rev().find(|file| file.name().first < first);
        let name = self.names.following(self.log, previous.map_or(0, |file| file.name().number), (start, first));
        let created = Segment::create(name, disk, fill);
        if let (Err(Failure::Unknown(_)), Some(last)) = (&created, self.files.last_mut()) {
            // If the new file exists after all, the next recovery ignores anything appended to the current one.
            last.make_read_only();
        }
        let file = created?;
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
