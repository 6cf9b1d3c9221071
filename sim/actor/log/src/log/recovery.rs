//! Opens a log after a restart. The [crate's table](crate) lists what recovery may find.
//!
//! 1. The names tell which files belong to the log.
//! 2. All of these are read before anything changes, so that an operator finds a damaged log untouched.
//! 3. The newest file is made durable. Its entries go to the caller only then, since the caller will rely on them.
//! 4. Replaced files are removed last: until the newest name is durable, a power loss could make them count again.

use super::Log;
use crate::failure::Failure;
use crate::name::{self, Name, Names};
use crate::reading::Contents;
use crate::reserve::{self, Reserve};
use crate::segment::{Draft, Segment, create_new};
use contract::layout::Layout;
use contract::{Disk, DiskError};
use serde::{Serialize, de::DeserializeOwned};
use std::marker::PhantomData;

const NO_SPACE: Failure = Failure::Refused(DiskError::NoSpace);

/// A way to make the newest file durable. It closes that file, or adds it to the log.
type Repair<T> = fn(&mut Log<T>, Segment, &Contents<T>, &mut Disk<'_>) -> Result<(), Failure>;

impl<T: Serialize + DeserializeOwned> Log<T> {
    /// Like [`Log::open`], but starts a new file after about `file_bytes` and also passes the entries' numbers.
    /// `random` must differ between starts of the process: see [`Names::new`].
    ///
    /// It is for stores that manage their own format and space. It checks and keeps a layout that [`Log::open`] has
    /// recorded, but adds none to other logs.
    ///
    /// # Errors
    /// Same as [`Log::open`].
    pub fn recover(
        (log, file_bytes): (&'static str, u64),
        random: u64,
        disk: &mut Disk<'_>,
        each: impl FnMut(u64, T),
    ) -> Result<Log<T>, Failure> {
        Log::empty(log, file_bytes, random).load(Self::rewrite, disk, each)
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
        Log::empty(log, file_bytes, random).load(Self::rewrite_what_fits, disk, each)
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
        Log::empty(log, file_bytes, random).load(Self::rewrite_replica, disk, each)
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
        [self.prefix, "-doubt"].concat()
    }

    /// A planted defect: like [`Log::recover`], but syncs the newest file instead of rewriting it. After an earlier
    /// failed fsync, this one reports success and writes nothing.
    ///
    /// # Errors
    /// Same as [`Log::open`].
    #[doc(hidden)]
    pub fn recover_with_defect(
        (log, file_bytes): (&'static str, u64),
        random: u64,
        disk: &mut Disk<'_>,
        each: impl FnMut(u64, T),
    ) -> Result<Log<T>, Failure> {
        Log::empty(log, file_bytes, random).load(Self::only_sync, disk, each)
    }

    pub(super) fn empty(prefix: &'static str, file_bytes: u64, random: u64) -> Log<T> {
        Log {
            prefix,
            file_bytes,
            names: Names::new(random),
            start: 1,
            files: Vec::new(),
            torn: 0,
            layout: None,
            entries: PhantomData,
        }
    }

    pub(super) fn load(
        mut self,
        repair: Repair<T>,
        disk: &mut Disk<'_>,
        mut each: impl FnMut(u64, T),
    ) -> Result<Log<T>, Failure> {
        let found = self.names.find(self.prefix, disk).map_err(Failure::Refused)?;
        let live = name::live(&found).map_err(|orphan| Failure::Damaged {
            file: orphan.to_string(),
            entry: found.last().map_or(0, |newest| newest.start),
        })?;
        if let Err(failure) = self.load_files(repair, &live, disk, &mut each) {
            for file in self.files {
                file.close(disk);
            }
            return Err(failure);
        }
        self.remove_replaced(&found, disk);
        Ok(self)
    }

    /// After an error, the caller must close the files that were added to the log.
    fn load_files(
        &mut self,
        repair: Repair<T>,
        live: &[Name],
        disk: &mut Disk<'_>,
        each: &mut dyn FnMut(u64, T),
    ) -> Result<(), Failure> {
        let Some((newest, older)) = live.split_last() else { return Ok(()) };
        self.start = newest.start;
        for (name, successor) in older.iter().zip(&live[1..]) {
            let (file, contents) = self.open_file(*name, successor.first, disk)?;
            let first_missing = contents.lost.unwrap_or(file.next());
            self.files.push(file);
            // Damage does no harm to entries that the successor has replaced.
            if first_missing < successor.first {
                return Err(name.damaged_at(first_missing));
            }
            for (number, entry) in contents.numbered() {
                if (self.start..successor.first).contains(&number) {
                    each(number, entry);
                }
            }
        }

        let (file, contents) = self.open_file(*newest, u64::MAX, disk)?;
        if let Some(first_missing) = contents.lost {
            file.close(disk);
            return Err(newest.damaged_at(first_missing));
        }
        repair(self, file, &contents, disk)?;
        self.torn = contents.torn;
        for (number, entry) in contents.numbered() {
            each(number, entry);
        }
        Ok(())
    }

    /// Reads a file whose entries count up to number `end`, unless another version wrote it.
    fn open_file(&mut self, name: Name, end: u64, disk: &mut Disk<'_>) -> Result<(Segment, Contents<T>), Failure> {
        let (file, contents) = Segment::open_with(name, self.layout.is_some(), disk).map_err(Failure::Refused)?;
        if let Err(failure) = contents.check_version(&name, end) {
            file.close(disk);
            return Err(failure);
        }
        if contents.layout.is_some() {
            self.layout.get_or_insert_with(Layout::of::<T>);
        }
        Ok((file, contents))
    }

    fn remove_replaced(&self, found: &[Name], disk: &mut Disk<'_>) {
        for name in found {
            if !self.files.iter().any(|file| file.name() == name) {
                // If the removal fails, the next recovery repeats it.
                let _ = disk.unlink(&name.path());
            }
        }
    }

    /// The repair of [`Log::recover`].
    pub(super) fn rewrite(
        &mut self,
        newest: Segment,
        contents: &Contents<T>,
        disk: &mut Disk<'_>,
    ) -> Result<(), Failure> {
        let name = *newest.name();
        newest.close(disk);
        self.replace_by_copy(name, contents, disk)
    }

    /// The repair of [`Log::reopen`].
    fn rewrite_what_fits(
        &mut self,
        newest: Segment,
        contents: &Contents<T>,
        disk: &mut Disk<'_>,
    ) -> Result<(), Failure> {
        newest.keep_tail(disk);
        if newest.len() < Reserve::room(disk) {
            let copied = self.replace_by_copy(*newest.name(), contents, disk);
            if copied != Err(NO_SPACE) {
                newest.close(disk);
                return copied;
            }
        }
        self.rewrite_last_record(newest, contents, disk)
    }

    /// The repair of [`Log::reopen_replica`].
    fn rewrite_replica(&mut self, newest: Segment, contents: &Contents<T>, disk: &mut Disk<'_>) -> Result<(), Failure> {
        // The marker is durable first, because the rewrite drops the tail that would raise the doubt again.
        if newest.may_end_in_damage(contents.torn, disk) {
            let created = create_new(&self.doubt_marker(), disk).map(|marker| disk.close(marker));
            if let Err(error) = created.and_then(|()| disk.sync_dir(newest.name().folder())) {
                newest.close(disk);
                return Err(Failure::Refused(error));
            }
        }
        self.rewrite_what_fits(newest, contents, disk)
    }

    /// The faulty repair of [`Log::recover_with_defect`].
    fn only_sync(&mut self, newest: Segment, _: &Contents<T>, disk: &mut Disk<'_>) -> Result<(), Failure> {
        self.files.push(newest.resume(disk)?);
        Ok(())
    }

    fn replace_by_copy(&mut self, name: Name, contents: &Contents<T>, disk: &mut Disk<'_>) -> Result<(), Failure> {
        self.start_file(name.start..name.first, disk, |draft| {
            for group in &contents.groups {
                draft.add(&group.entries)?;
            }
            draft.add_seal()
        })
    }

    /// Keeps the newest file, and starts another one with its last record. Only that record may not be durable, because
    /// nothing is written behind entries until their sync has succeeded.
    fn rewrite_last_record(
        &mut self,
        mut newest: Segment,
        contents: &Contents<T>,
        disk: &mut Disk<'_>,
    ) -> Result<(), Failure> {
        let doubtful = contents.groups.last().map_or(&[][..], |group| &group.entries);
        let first_doubtful = newest.next() - doubtful.len() as u64;
        // The next file will refer to this one, so this name must be durable before it.
        let confirmed = newest.confirm_name(&mut self.names, disk);
        self.files.push(newest);
        confirmed?;
        let fill = |draft: &mut Draft<'_, '_>| {
            // An empty file fits on a full disk, and a seal would not.
            if doubtful.is_empty() {
                return Ok(());
            }
            draft.add(doubtful)?;
            draft.add_seal()
        };
        let created = self.start_file(self.start..first_doubtful, disk, fill);
        if created != Err(NO_SPACE) {
            return created;
        }
        // A power loss can bring removed files back. They may go now, because the newest name is durable.
        let found = self.names.find(self.prefix, disk).map_err(Failure::Refused)?;
        self.remove_replaced(&found, disk);
        self.start_file(self.start..first_doubtful, disk, fill)
    }
}
