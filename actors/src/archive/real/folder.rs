//! An archive in a folder of this machine.

use super::opening;
use super::snapshot::Snapshot;
use archive::message::{Proven, Read as Request, What};
use archive::segment::{Message, SegmentError, SegmentId};
use archive::store::{Doubts, Page, Skip, Stats, Store, StoreError};
use archive::verifier::Screened;
use contract::host::Host;
use contract::{Disk, DiskError, Wall};
use host::Local;
use std::fs::File;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

const PAGE: u32 = 1_000;
const PAGE_BYTES: usize = 16 << 20;
/// An `ingest` that runs for this long locks `compact` out, so it erases deleted records itself.
const ERASE_AFTER: Duration = Duration::from_secs(600);
const ERASE_EVERY: Duration = Duration::from_secs(86_400);
/// The pause between two steps of an erasure.
const ERASE_PAUSE: Duration = Duration::from_secs(1);

/// Why a command was not carried out.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// There is no archive.
    #[error("{0} has no archive")]
    None(String),
    /// Another process has opened the archive.
    #[error("another program uses {0}")]
    Busy(String),
    /// A file that the caller named cannot be used.
    #[error("{0}: {1}")]
    Input(String, String),
    /// An input has an event that the archive lacks, and that would take back later ones.
    #[error("{input}: event {seq} is older than what the archive has of {did}, and cannot be added before that")]
    Superseded {
        /// The name of the input.
        input: String,
        /// The stream's number of the event.
        seq: u64,
        /// Its account.
        did: String,
    },
    /// Unverified commits could replace verified records.
    #[error("{0} has verified commits, so it takes no unverified ones")]
    NeedsKeys(String),
    /// Keys cannot be looked up.
    #[error("the directory of accounts does not answer: {0}")]
    Directory(String),
    /// The archive cannot be read or written.
    #[error(transparent)]
    Store(#[from] StoreError),
}

impl Error {
    /// What to do next.
    pub fn remedy(&self) -> &'static str {
        match self {
            Error::None(_) => "Name its folder with --dir, or make one: stormproof archive ingest FILE",
            Error::Busy(_) => "Wait until it is done, or stop it.",
            Error::Input(..) => {
                "Everything before this point is in the archive. Correct the input and repeat the command."
            }
            Error::Superseded { .. } => {
                "Ingest all captures with one command into a new folder (--dir). Or add --anew, which stores all other events, and counts these."
            }
            Error::NeedsKeys(_) => "Name the directory of accounts: --directory https://plc.directory",
            Error::Directory(_) => "Check --directory, and repeat the command. It goes on where it has stopped.",
            Error::Store(error) if error.is_incomplete_copy() => {
                "Without this file, deleted records would be visible. Copy the folder again, with all *.log-* and archive.status1-* files."
            }
            Error::Store(StoreError::Segment(SegmentError::Damaged(_) | SegmentError::Missing(_))) => {
                "Restore the file from a copy of the archive. No other file is affected."
            }
            Error::Store(_) => "Free space or check the disk, then repeat the command. Nothing is lost.",
        }
    }

    /// The exit code of the command.
    pub fn code(&self) -> u8 {
        match self {
            Error::None(_) | Error::Input(..) | Error::Superseded { .. } | Error::NeedsKeys(_) => 2,
            Error::Busy(_) | Error::Directory(_) => 3,
            Error::Store(StoreError::Segment(SegmentError::Damaged(_) | SegmentError::Missing(_))) => 4,
            Error::Store(_) => 7,
        }
    }
}

/// An open archive. It has one writer at a time, and any number of [readers](Folder::read_only).
pub struct Folder {
    pub(super) dir: PathBuf,
    access: Access,
    store: Store,
    erase_at: Instant,
}

enum Access {
    Write { host: Box<Local>, _locks: Vec<File> },
    Read(Snapshot),
}

impl Access {
    fn disk(&mut self) -> Disk<'_> {
        match self {
            Access::Write { host, .. } => Disk::new(host.storage()),
            Access::Read(snapshot) => Disk::new(snapshot),
        }
    }

    fn writer(&mut self) -> Result<&mut Local, StoreError> {
        match self {
            Access::Write { host, .. } => Ok(host),
            Access::Read(_) => {
                Err(SegmentError::Disk { path: "the archive".to_owned(), error: DiskError::ReadOnly }.into())
            }
        }
    }
}

impl Folder {
    fn new(dir: &Path, access: Access, store: Store) -> Folder {
        Folder { dir: dir.to_owned(), access, store, erase_at: Instant::now() + ERASE_AFTER }
    }

    /// Opens the archive as it is now, even while another program writes. Takes no lock and changes no file. Open it again to
    /// see later messages and deletions.
    pub fn read_only(dir: &Path) -> Result<Folder, Error> {
        opening::require_archive(dir)?;
        let (store, snapshot) = opening::snapshot(dir)?;
        Ok(Folder::new(dir, Access::Read(snapshot), store))
    }

    /// Runs a query, and repeats it on a new snapshot if the writer has compacted a segment under it.
    fn query<T>(&mut self, query: impl Fn(&mut Store, &mut Disk<'_>) -> Result<T, StoreError>) -> Result<T, Error> {
        for _ in 0..opening::ATTEMPTS {
            let result = query(&mut self.store, &mut self.access.disk());
            if !matches!(&self.access, Access::Read(snapshot) if snapshot.is_outdated) {
                return Ok(result?);
            }
            *self = Folder::read_only(&self.dir)?;
        }
        Err(Error::Busy(self.dir.display().to_string()))
    }

    /// The store, for what it knows without reading a file.
    pub fn store(&self) -> &Store {
        &self.store
    }

    /// See [`Store::out_of_step`].
    pub fn out_of_step(&self) -> impl Iterator<Item = &str> {
        self.store.out_of_step()
    }

    /// Whether an account is out of step. Unlike [`Folder::out_of_step`], this includes marks that wait on disk.
    #[cfg(feature = "cli")]
    pub(crate) fn awaits_repair(&mut self, did: &str) -> Result<bool, Error> {
        self.query(|store, disk| store.awaits_repair(did, disk))
    }

    #[cfg(feature = "cli")]
    pub(crate) fn backfill(&self) -> archive::store::BackfillProgress {
        self.store.backfill()
    }

    /// See [`Store::last_gap`].
    pub fn last_gap(&self) -> u64 {
        self.store.last_gap()
    }

    /// Opens the archive in a folder for writing.
    pub fn open(dir: &Path) -> Result<Folder, Error> {
        opening::require_archive(dir)?;
        Folder::create(dir)
    }

    /// Opens the archive in a folder, or makes one.
    pub fn create(dir: &Path) -> Result<Folder, Error> {
        let mut host = opening::disk(dir)?;
        let locks = opening::lock(dir)?;
        let mut store = opening::store(&mut host)?;
        store.check_chains_offline();
        Ok(Folder::new(dir, Access::Write { host: Box::new(host), _locks: locks }, store))
    }

    /// Stores messages that were compared with the archive and verified. Returns how many it has added.
    pub(super) fn add(&mut self, messages: Vec<Screened>) -> Result<u64, Error> {
        let time_us = u64::try_from(self.now()?.0 / 1_000).unwrap_or(0);
        let before = self.store.last();
        let disk = &mut Disk::new(self.access.writer()?.storage());
        let is_over = messages.is_empty();
        self.store.add_screened(time_us, messages, Skip::Known, disk)?;
        if !is_over {
            self.store.has_caught_up(disk);
        }
        self.store.tend(disk)?;
        if Instant::now() >= self.erase_at {
            self.store.erase(time_us, ERASE_EVERY, disk)?;
            self.erase_at = Instant::now() + ERASE_PAUSE;
        }
        Ok(self.store.last() - before)
    }

    pub(super) fn now(&mut self) -> Result<Wall, Error> {
        Ok(self.access.writer()?.wall())
    }

    /// Runs a task on the store of a writer.
    pub(super) fn write<T>(
        &mut self,
        task: impl FnOnce(&mut Store, &mut Disk<'_>) -> Result<T, StoreError>,
    ) -> Result<T, Error> {
        Ok(task(&mut self.store, &mut Disk::new(self.access.writer()?.storage()))?)
    }

    /// Declares that the next messages have new numbers: they are from another relay, or from one that has lost its numbers.
    pub fn begin_anew(&mut self) -> Result<(), Error> {
        Ok(self.store.begin_anew(&mut Disk::new(self.access.writer()?.storage()))?)
    }

    /// Makes a segment of the messages that are in none yet.
    pub fn seal(&mut self) -> Result<(), Error> {
        self.store.seal(&mut Disk::new(self.access.writer()?.storage()))?;
        Ok(())
    }

    /// The commit with the current version of a record, and why it may not be relied on.
    pub fn record(&mut self, did: &str, path: &str) -> Result<Option<(Vec<u8>, Doubts)>, Error> {
        let (found, missing) = self.query(|store, disk| store.record(did, path, disk))?;
        self.is_whole(&missing)?;
        Ok(found.map(|(seq, bytes)| (bytes.to_vec(), self.store.doubts(seq))))
    }

    /// Passes on the visible messages from that one on, as long as `each` wants more.
    ///
    /// Damaged files do not keep the others from being passed on. The first one is the error in the end.
    pub fn scan(&mut self, from: u64, did: Option<&str>, each: &mut dyn FnMut(&Message) -> bool) -> Result<(), Error> {
        let mut after = from.saturating_sub(1);
        let mut missing = Vec::new();
        while after < self.store.last() {
            let Page { messages, last, missing: lost, .. } =
                self.query(|store, disk| store.page(after, PAGE, PAGE_BYTES, disk))?;
            missing.extend(lost);
            let is_wanted = |message: &&Message| {
                did.is_none_or(|did| archive::segment::Subject::of(&message.bytes).is_ok_and(|it| it.did == did))
            };
            if !messages.iter().filter(is_wanted).all(&mut *each) {
                return Ok(());
            }
            after = last;
        }
        self.is_whole(&missing)
    }

    /// The proof that a message is part of its segment.
    pub fn prove(&mut self, seq: u64) -> Result<Option<Proven>, Error> {
        let shown = self.query(|store, disk| store.read(&Request::Proof { seq }, disk))?;
        let What::Proof(proven) = shown.what else { unreachable!("a question for a proof") };
        if proven.is_none() {
            self.is_whole(&shown.missing)?;
        }
        Ok(proven.map(|proven| *proven))
    }

    fn is_whole(&self, missing: &[(u64, u64)]) -> Result<(), Error> {
        let why = missing.first().and_then(|(first, _)| self.store.why(*first));
        why.map_or(Ok(()), |why| Err(StoreError::Segment(why.clone()).into()))
    }

    /// The first damaged file that was found, if any.
    pub fn damage(&self) -> Option<&SegmentError> {
        self.segments().iter().find_map(|segment| self.store.why(segment.first_seq))
    }

    /// The segments, oldest first.
    pub fn segments(&self) -> Vec<SegmentId> {
        self.store.segments()
    }

    /// Reads all files of a segment.
    pub fn verify(&mut self, index: usize) -> Result<(), Error> {
        self.query(|store, disk| store.verify(index, disk))
    }

    /// Checks that all records that a later message deletes are hidden, and closes the archive. Reads all segments,
    /// except those that another program compacts meanwhile.
    pub fn verify_deletions(mut self) -> Result<(), Error> {
        let random = self.access.writer().map_or(0, Host::random);
        Ok(self.store.verify_deletions(random, &mut self.access.disk())?)
    }

    /// The archive's statistics.
    pub fn stats(&mut self) -> Result<Stats, Error> {
        self.query(Store::stats)
    }

    /// The length of all segments.
    pub fn disk_bytes(&self) -> u64 {
        self.store.disk_bytes()
    }

    /// Writes segments anew in which that percentage is deleted. Returns how many.
    pub fn compact(&mut self, share: u64) -> Result<usize, Error> {
        Ok(self.store.compact_all(share, &mut Disk::new(self.access.writer()?.storage()))?)
    }
}
