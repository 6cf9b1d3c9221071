//! A simulated disk: what processes see, and what a power loss would leave.
//!
//! The visible state is what the page cache shows. A change that is not yet durable is also in its inode's list
//! of pending changes, with the data to undo it; undoing all of them gives the durable state. `sync` makes an
//! inode's pending changes durable. A power loss keeps a legal subset of the others: [`fates`] decides which
//! are legal, and [`loss`] applies them. The death of a process undoes its changes that lie in the future.

mod attributes;
pub(crate) mod audit;
pub(crate) mod call;
pub mod change;
pub mod damage;
pub(crate) mod discarded;
pub mod fates;
pub(crate) mod footprint;
mod guarantees;
pub mod image;
mod linux;
pub mod loss;
pub(crate) mod profile;
pub(crate) mod quota;
pub mod states;
pub(crate) mod stored;
mod sync;
mod template;
mod tree;
pub(crate) mod weakness;

use crate::disk::profile::Profile;
use crate::settings::DiskSettings;
use attributes::AttributeLog;
use audit::{DiskExperiment, UsedWeaknesses};
use change::{Change, Pending, Writeback};
use contract::machine::{Attributes, DiskGuarantees};
use contract::program::{InitialFiles, directories_above};
use contract::{DiskError, Open, ProcessId};
use damage::Blemish;
use image::{FilledPages, Image};
use linux::{Ledger, TICK};
use quota::Quota;
use std::collections::BTreeMap;
use std::ops::Range;

/// Index of an inode.
pub type Ino = u32;

/// The root directory.
pub const ROOT: Ino = 0;

/// The unit in which a device writes or loses data, in bytes.
pub const SECTOR: usize = 512;

/// A file is written back once undoing its changes takes this many bytes. A loop that overwrites or truncates a file and
/// never syncs it would otherwise fill the simulator's memory.
const UNDO_BYTES_MAX: usize = 16 << 20;

/// The file system of one node.
#[derive(Clone, Debug)]
pub struct FileSystem {
    inodes: Vec<Option<Inode>>,
    /// Numbers of deleted inodes, for reuse.
    free: Vec<Ino>,
    /// Bytes of all visible files.
    used: u64,
    capacity: u64,
    quotas: Vec<Quota>,
    /// See [`World::has_held_data`](crate::World::has_held_data).
    pub(crate) has_held_data: bool,
    /// Number of inodes that have a name, plus one for the root.
    named: u64,
    named_max: u64,
    unlinks: u32,
    /// Number of changes so far.
    changes: u64,
    /// When the latest change takes effect.
    last_stamp: u64,
    profile: Profile,
    guarantees: DiskGuarantees,
    /// Only Linux file systems and experiments pay for a ledger.
    ledger: Option<Box<Ledger>>,
    pub(crate) experiment: Option<DiskExperiment>,
    used_weaknesses: UsedWeaknesses,
    /// Whether any power loss has discarded something.
    has_discarded: bool,
    attribute_log: AttributeLog,
    /// At least the memory that it has taken since that was last measured. `None` until a program starts on it.
    unmeasured: Option<usize>,
}

#[derive(Clone, Debug)]
struct Inode {
    body: Body,
    attributes: Option<Box<Attributes>>,
    /// Number of visible names.
    links: u32,
    /// Number of open handles.
    handles: u32,
    /// The order of the change that created it.
    created: u64,
    /// When its contents last changed.
    written_at: u64,
    pending: Vec<Pending>,
    /// At least the bytes that `pending` keeps to undo its changes, apart from those that are being written back.
    undo_bytes: usize,
    /// Corruption of its durable bytes.
    blemishes: Vec<Blemish>,
    /// The first process that changed it. A second one makes it shared.
    owner: Option<ProcessId>,
    shared: bool,
}

#[derive(Clone, Debug)]
enum Body {
    File(Image),
    Directory(BTreeMap<Box<str>, Ino>),
}

/// Which process does something, and when it takes effect.
#[derive(Clone, Copy, Debug)]
pub struct Doer {
    /// The process.
    pub process: ProcessId,
    /// True time of the effect, in nanoseconds.
    pub stamp: u64,
    /// True time of the event being handled. Syncs that ended by then are complete.
    pub event: u64,
}

/// A change of a file that may take space.
pub(crate) enum Growth {
    Write(Range<usize>),
    Resize(usize),
    FillHoles,
}

impl FileSystem {
    /// An empty file system that can hold `capacity` bytes and any number of files.
    pub fn new(capacity: u64) -> FileSystem {
        FileSystem {
            inodes: vec![Some(Inode::new(Body::Directory(BTreeMap::new())))],
            free: Vec::new(),
            used: 0,
            capacity,
            quotas: Vec::new(),
            has_held_data: false,
            named: 1,
            named_max: u64::MAX,
            unlinks: 0,
            changes: 0,
            last_stamp: 0,
            profile: Profile::PosixMin,
            guarantees: DiskGuarantees::default(),
            ledger: None,
            experiment: None,
            used_weaknesses: UsedWeaknesses::new(),
            has_discarded: false,
            attribute_log: AttributeLog::default(),
            unmeasured: None,
        }
    }

    /// An empty file system with these settings.
    pub fn of(settings: &DiskSettings) -> FileSystem {
        let &DiskSettings { capacity, inodes, profile, .. } = settings;
        let ledger = profile.linux().map(|_| Box::default());
        FileSystem { named_max: inodes, profile, ledger, ..FileSystem::new(capacity) }
    }

    /// The profile that decides what a power loss may leave.
    pub fn profile(&self) -> Profile {
        self.profile
    }

    /// Free space in bytes.
    pub fn space(&self) -> u64 {
        self.capacity().saturating_sub(self.used)
    }

    /// Bytes of all visible files.
    pub fn used(&self) -> u64 {
        self.used
    }

    /// Whether nothing was ever changed on it.
    pub fn is_new(&self) -> bool {
        self.changes == 0
    }

    /// How many changes were made on it.
    pub(crate) fn changes(&self) -> u64 {
        self.changes
    }

    /// When its latest change takes effect.
    pub(crate) fn last_stamp(&self) -> u64 {
        self.last_stamp
    }

    /// Tells the other users of a shared disk that a crash may have undone changes.
    pub(crate) fn count_undoing(&mut self) {
        self.changes += 1;
    }

    /// Length of a file.
    pub fn len(&self, ino: Ino) -> Result<usize, DiskError> {
        self.file(ino).map(Image::len)
    }

    /// Reads from a file; returns the number of bytes read.
    pub fn read(&self, ino: Ino, offset: usize, into: &mut [u8]) -> Result<usize, DiskError> {
        Ok(self.file(ino)?.read(offset, into))
    }

    /// Writes into a file; the caller has checked the space.
    #[inline]
    pub fn write(&mut self, ino: Ino, offset: usize, bytes: &[u8], doer: Doer) -> Result<(), DiskError> {
        let order = self.next_order(doer);
        let inode = self.inode_mut(ino)?;
        inode.settle(doer.event);
        let Body::File(image) = &mut inode.body else { return Err(DiskError::IsDirectory) };
        let old_len = image.len();
        let old_space = image.space();
        let old = if offset < old_len { image.slice(offset, bytes.len()).into_boxed_slice() } else { Box::default() };
        image.write(offset, bytes);
        let grown = image.space() - old_space;
        inode.undo_bytes += old.len();
        let may_be_large = inode.undo_bytes > UNDO_BYTES_MAX;
        let changes_time = doer.stamp >= std::mem::replace(&mut inode.written_at, doer.stamp) + TICK;
        // `push` would build it on the stack first, and copying freshly written fields stalls the processor.
        inode.pending.extend(std::iter::once_with(|| {
            let change = Change::Write { offset, len: bytes.len(), old, old_len };
            let mut pending = Pending::new(doer, order, change);
            pending.changes_time = changes_time;
            pending
        }));
        inode.touch(doer.process);
        if inode.links > 0 {
            self.used += grown as u64;
        }
        if may_be_large { self.write_back_if_large(ino, doer) } else { Ok(()) }
    }

    /// See [`FilledPages`].
    #[cold]
    pub(crate) fn share_pages(&mut self, ino: Ino, appended: Range<usize>, filled: &mut FilledPages) {
        if let Ok(Inode { body: Body::File(image), .. }) = self.inode_mut(ino) {
            image.share(appended, filled);
        }
    }

    /// Sets a file's length.
    pub fn resize(&mut self, ino: Ino, len: usize, doer: Doer) -> Result<(), DiskError> {
        let order = self.next_order(doer);
        let inode = self.inode_mut(ino)?;
        inode.settle(doer.event);
        let Body::File(image) = &mut inode.body else { return Err(DiskError::IsDirectory) };
        let old_len = image.len();
        let old_space = image.space();
        let tail = image.tail(len).into_boxed_slice();
        let far_tail = Some(image.far_tail(len)).filter(|pages| !pages.is_empty()).map(Into::into);
        image.resize(len);
        let space = image.space();
        inode.undo_bytes += tail.len();
        let may_be_large = inode.undo_bytes > UNDO_BYTES_MAX;
        let mut pending = Pending::new(doer, order, Change::Resize { len, old_len, tail });
        pending.far_tail = far_tail;
        inode.written_at = doer.stamp;
        inode.pending.push(pending);
        inode.touch(doer.process);
        if inode.links > 0 {
            self.used = self.used + space as u64 - old_space as u64;
        }
        if may_be_large { self.write_back_if_large(ino, doer) } else { Ok(()) }
    }

    /// Acts as a sync that nobody asked for, which every profile allows.
    #[cold]
    fn write_back_if_large(&mut self, ino: Ino, doer: Doer) -> Result<(), DiskError> {
        let inode = self.inode_mut(ino)?;
        inode.undo_bytes = inode.pending.iter().map(|pending| pending.change.undo_bytes()).sum();
        if inode.undo_bytes <= UNDO_BYTES_MAX {
            return Ok(());
        }
        inode.undo_bytes = 0;
        // One doomed change would keep the undo data of all later ones.
        for pending in &mut inode.pending {
            pending.writeback = Writeback::Usual;
        }
        self.sync(ino, doer).map(drop)
    }

    /// Sets whether a file grows by holes; the caller has checked the space. No power loss undoes it.
    pub(crate) fn set_sparse(&mut self, ino: Ino, is_sparse: bool) -> Result<(), DiskError> {
        let inode = self.inode_mut(ino)?;
        let Body::File(image) = &mut inode.body else { return Err(DiskError::IsDirectory) };
        let old_space = image.space();
        image.set_sparse(is_sparse);
        let space = image.space();
        if inode.links > 0 {
            self.used = self.used + space as u64 - old_space as u64;
        }
        Ok(())
    }

    /// The new space that a change of a file takes.
    #[inline(always)]
    pub(crate) fn needs(&self, ino: Ino, growth: Growth) -> Result<usize, DiskError> {
        let image = self.file(ino)?;
        Ok(match growth {
            Growth::Write(bytes) => image.growth(bytes),
            Growth::Resize(_) if image.is_sparse() => 0,
            Growth::Resize(len) => len.saturating_sub(image.len()),
            Growth::FillHoles => image.len().saturating_sub(image.space()),
        })
    }

    /// Fails a sync and marks the data that it had to write as clean: later syncs report success without writing it.
    pub fn abandon(&mut self, ino: Ino, event: u64) -> Result<(), DiskError> {
        self.write_back(event);
        let inode = self.inode_mut(ino)?;
        inode.settle(event);
        let is_lost = |it: &&mut Pending| it.durable_at() == u64::MAX && !matches!(it.change, Change::Attributes(_));
        for pending in inode.pending.iter_mut().filter(is_lost) {
            pending.is_reported &= pending.writeback == Writeback::Abandoned;
            pending.writeback = Writeback::Abandoned;
        }
        Ok(())
    }

    /// Whether a failed sync has abandoned a change that `process` made since then. Reports each change once.
    pub(crate) fn take_sync_error(&mut self, ino: Ino, process: ProcessId, since: u64) -> bool {
        let Ok(inode) = self.inode_mut(ino) else { return false };
        let mut has_failed = false;
        for pending in &mut inode.pending {
            if pending.writeback == Writeback::Abandoned && pending.by == process && pending.stamp >= since {
                has_failed |= !std::mem::replace(&mut pending.is_reported, true);
            }
        }
        has_failed
    }

    /// Turns the last change of the inode into one that the device accepts and never writes.
    pub fn forget_last(&mut self, ino: Ino, slot: usize) {
        if let Ok(Some(last)) = self.inode_mut(ino).map(|inode| inode.pending.last_mut()) {
            last.writeback = Writeback::Phantom(slot as u32);
        }
    }

    /// Whether no change is unsynced at `at`, so that a power loss then has only one possible result.
    pub fn is_settled(&self, at: u64) -> bool {
        let settled = |pending: &Pending| pending.is_durable(at) || pending.stamp > at;
        self.inodes.iter().flatten().all(|inode| inode.pending.iter().all(settled))
    }

    /// Whether this inode has changes for a sync to write.
    pub fn is_dirty(&self, ino: Ino) -> bool {
        self.inode(ino).is_ok_and(|inode| inode.pending.iter().any(Pending::is_dirty))
    }

    /// Whether all that a sync of this inode has to write is one append within a page, which hardly ever tears.
    pub(crate) fn has_only_a_small_append(&self, ino: Ino) -> bool {
        let mut dirty = self.pending_of(ino).iter().filter(|pending| pending.is_dirty());
        let (Some(only), None) = (dirty.next(), dirty.next()) else { return false };
        let bytes = only.written_bytes();
        !only.is_metadata()
            && only.change.old_len() == Some(bytes.start)
            && bytes.start % image::PAGE + bytes.len() <= image::PAGE
    }

    /// How many changes at this path any power loss undoes, although syncs report success.
    pub fn doomed(&self, path: &str) -> usize {
        let pending = self.resolve(path).map_or(&[][..], |ino| self.pending_of(ino));
        pending.iter().filter(|pending| pending.is_doomed()).count()
    }

    /// Every inode with pending changes, and these changes in the order in which they were made.
    /// Some may be durable already.
    pub fn pending(&self) -> impl Iterator<Item = (Ino, &[Pending])> {
        let inodes = self.inodes.iter().enumerate().filter_map(|(ino, inode)| Some((ino as Ino, inode.as_ref()?)));
        inodes.filter(|(_, inode)| !inode.pending.is_empty()).map(|(ino, inode)| (ino, &inode.pending[..]))
    }

    /// The pending changes of one inode.
    fn pending_of(&self, ino: Ino) -> &[Pending] {
        self.inode(ino).map_or(&[], |inode| &inode.pending)
    }

    /// Whether several processes have changed this inode.
    pub fn is_shared(&self, ino: Ino) -> bool {
        self.inode(ino).is_ok_and(|inode| inode.shared)
    }

    /// Records that `process` changes the inode or one of its names.
    pub fn touch_by(&mut self, ino: Ino, process: ProcessId) {
        if let Ok(inode) = self.inode_mut(ino) {
            inode.touch(process);
        }
    }

    /// Shifts the times of what `process` does after `from`, because it was paused or resumed early.
    pub fn shift(&mut self, process: ProcessId, from: u64, by: i64) {
        let moved = |stamp: u64| stamp.saturating_add_signed(by).max(from);
        self.reschedule(process, from, |stamp| Some(moved(stamp)));
        for pending in self.inodes.iter_mut().flatten().flat_map(|inode| &mut inode.pending) {
            if pending.by == process && pending.stamp > from {
                pending.stamp = moved(pending.stamp);
            }
            pending.reschedule_syncs(process, from, moved);
        }
    }

    /// Makes everything durable and forgets who wrote it, as for a disk that was filled elsewhere.
    pub(crate) fn hand_over(&mut self) {
        self.attribute_log.write_back(u64::MAX, 0);
        for inode in self.inodes.iter_mut().flatten() {
            inode.pending.clear();
            (inode.owner, inode.written_at) = (None, 0);
        }
    }

    /// At the first start of a program on this disk, adds those of its files that are missing, all durable.
    pub(crate) fn install(&mut self, files: &InitialFiles) -> Result<(), DiskError> {
        if self.is_metered() {
            return Ok(());
        }
        let has_held_data = self.has_held_data;
        let doer = Doer { process: ProcessId(u32::MAX), stamp: 0, event: 0 };
        for (path, bytes) in files {
            for directory in directories_above(path) {
                if self.resolve(directory).is_err() {
                    self.mkdir(directory, doer)?;
                }
            }
            if let (ino, true) = self.open(path, Open::Create, doer)? {
                self.write(ino, 0, bytes, doer)?;
            }
        }
        self.hand_over();
        self.has_held_data = has_held_data;
        self.unmeasured = Some(0);
        Ok(())
    }

    /// Begins a change, and returns its position among all changes.
    fn next_order(&mut self, doer: Doer) -> u64 {
        self.write_back(doer.event);
        self.last_stamp = doer.stamp;
        self.changes += 1;
        self.changes
    }

    fn inode(&self, ino: Ino) -> Result<&Inode, DiskError> {
        self.inodes.get(ino as usize).and_then(Option::as_ref).ok_or(DiskError::NotFound)
    }

    fn inode_mut(&mut self, ino: Ino) -> Result<&mut Inode, DiskError> {
        self.inodes.get_mut(ino as usize).and_then(Option::as_mut).ok_or(DiskError::NotFound)
    }

    fn file(&self, ino: Ino) -> Result<&Image, DiskError> {
        match &self.inode(ino)?.body {
            Body::File(image) => Ok(image),
            Body::Directory(_) => Err(DiskError::IsDirectory),
        }
    }
}

impl Inode {
    fn new(body: Body) -> Inode {
        Inode {
            body,
            attributes: None,
            links: 0,
            handles: 0,
            created: 0,
            written_at: 0,
            pending: Vec::new(),
            undo_bytes: 0,
            blemishes: Vec::new(),
            owner: None,
            shared: false,
        }
    }

    /// Drops the undo data of durable changes, but only from the front of the list: a durable
    /// change behind an abandoned one must be redone when that one is undone.
    #[inline(always)]
    fn settle(&mut self, event: u64) {
        let durable = self.pending.iter().take_while(|pending| pending.is_durable(event)).count();
        if durable == 0 {
            return;
        }
        if !self.blemishes.is_empty() {
            self.clear_overwritten(durable);
        }
        if durable == self.pending.len() {
            self.pending.clear();
        } else {
            self.pending.drain(..durable);
        }
    }

    /// Marks all changes as covered by a sync. Returns whether the success that it reports is false.
    #[inline]
    fn cover(&mut self, sync: Doer) -> bool {
        // A directory's names are written together, so a new name also saves those that a failed sync had abandoned.
        if matches!(self.body, Body::Directory(_)) && self.pending.iter().any(Pending::is_dirty) {
            for pending in &mut self.pending {
                pending.mark_dirty();
            }
        }
        let mut lied = false;
        for pending in &mut self.pending {
            lied |= pending.cover(sync);
        }
        lied
    }

    fn touch(&mut self, process: ProcessId) {
        match self.owner {
            None => self.owner = Some(process),
            Some(owner) => self.shared |= owner != process,
        }
    }
}
