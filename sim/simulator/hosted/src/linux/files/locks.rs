//! Advisory locks: `flock`, and the ranges of `fcntl`.

use crate::abi::memory::{In, Out};
use crate::abi::plain::{Flock, zeroed};
use crate::linux::Os;
use crate::linux::call::{Reply, Stop, Wait, errno};
use crate::linux::ids::FileId;
use libc::{F_GETLK, F_OFD_GETLK, F_OFD_SETLKW, F_RDLCK, F_SETLK, F_SETLKW, F_UNLCK, F_WRLCK};

/// The end of a lock that covers a file however it grows.
const ENDLESS: u64 = 1 << 63;
/// Releasing any lock wakes all who wait like this.
const RELEASE: Wait = Wait::Descriptions;

#[derive(Default)]
pub struct Locks(Vec<Lock>);

#[derive(Clone, Copy)]
struct Lock {
    inode: u64,
    owner: Owner,
    is_exclusive: bool,
    start: u64,
    end: u64,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Owner {
    /// `flock`, whose locks never conflict with those of `fcntl`.
    Whole(FileId),
    /// `F_OFD_SETLK`.
    Description(FileId),
    /// `F_SETLK`.
    Process(u32),
}

impl Lock {
    fn overlaps(&self, other: &Lock) -> bool {
        self.inode == other.inode && self.start < other.end && other.start < self.end
    }

    /// Whether it belongs to this description, or to any process that has this inode open.
    fn goes_with(&self, id: FileId, inode: u64) -> bool {
        match self.owner {
            Owner::Whole(owner) | Owner::Description(owner) => owner == id,
            Owner::Process(_) => self.inode == inode,
        }
    }
}

impl Locks {
    pub fn is_held_by(&self, id: FileId, inode: u64) -> bool {
        self.0.iter().any(|lock| lock.goes_with(id, inode))
    }

    fn conflict(&self, wanted: &Lock) -> Option<Lock> {
        let is_whole = |lock: &Lock| matches!(lock.owner, Owner::Whole(_));
        let rivals = self.0.iter().filter(|it| it.owner != wanted.owner && is_whole(it) == is_whole(wanted));
        let blocking = rivals.filter(|it| it.overlaps(wanted) && (it.is_exclusive || wanted.is_exclusive));
        blocking.min_by_key(|it| it.start).copied()
    }

    /// Takes the range out of its owner's locks. Returns whether the owner had any of it.
    fn clear(&mut self, range: &Lock) -> bool {
        let cut: Vec<Lock> = self.0.extract_if(.., |it| it.owner == range.owner && it.overlaps(range)).collect();
        let rests = cut.iter().flat_map(|&it| [Lock { end: range.start, ..it }, Lock { start: range.end, ..it }]);
        self.0.extend(rests.filter(|rest| rest.start < rest.end));
        !cut.is_empty()
    }

    /// Adds a lock on a cleared range, joined with its neighbours of the same kind.
    fn add(&mut self, new: Lock) {
        let is_alike =
            |it: &Lock| it.inode == new.inode && it.owner == new.owner && it.is_exclusive == new.is_exclusive;
        let neighbours = self.0.extract_if(.., |it| is_alike(it) && (it.end == new.start || it.start == new.end));
        let joined =
            neighbours.fold(new, |all, it| Lock { start: all.start.min(it.start), end: all.end.max(it.end), ..all });
        self.0.push(joined);
    }
}

impl Os {
    pub(super) fn lock_whole(&mut self, descriptor: i32, operation: i32) -> Reply {
        let id = self.file_at(descriptor, libc::EINVAL)?.id;
        let waits = operation & libc::LOCK_NB == 0;
        let operation = operation & !libc::LOCK_NB;
        if ![libc::LOCK_SH, libc::LOCK_EX, libc::LOCK_UN].contains(&operation) {
            return errno(libc::EINVAL);
        }
        let is_exclusive = operation == libc::LOCK_EX;
        let lock = Lock { inode: self.files[id].inode, owner: Owner::Whole(id), is_exclusive, start: 0, end: ENDLESS };
        // Linux gives up the old lock first, even if the new one is then refused.
        self.clear_lock(&lock);
        if operation == libc::LOCK_UN { Ok(0) } else { self.take_lock(lock, waits) }
    }

    pub(in crate::linux) fn lock_range(
        &mut self,
        descriptor: i32,
        command: i32,
        request: In<'_, Flock>,
        conflict: Out<'_, Flock>,
    ) -> Reply {
        let open = self.file_at(descriptor, libc::EBADF)?;
        let owner = if matches!(command, F_GETLK | F_SETLK | F_SETLKW) {
            Owner::Process(self.process().id)
        } else {
            Owner::Description(open.id)
        };
        let asked = request.read()?;
        let lock = self.asked_lock(&asked, open.id, owner)?;
        match (command, i32::from(asked.l_type)) {
            _ if !matches!(owner, Owner::Process(_)) && asked.l_pid != 0 => errno(libc::EINVAL),
            (F_GETLK | F_OFD_GETLK, F_RDLCK | F_WRLCK) => {
                let free = Flock { l_type: F_UNLCK as i16, ..asked };
                conflict.write(self.files.locks.conflict(&lock).map_or(free, described))?;
                Ok(0)
            }
            (F_GETLK | F_OFD_GETLK, _) => errno(libc::EINVAL),
            (_, F_RDLCK) if !self.may_read(open) => errno(libc::EBADF),
            (_, F_WRLCK) if !self.may_write(open) => errno(libc::EBADF),
            (_, F_RDLCK | F_WRLCK) => self.take_lock(lock, matches!(command, F_SETLKW | F_OFD_SETLKW)),
            (_, F_UNLCK) => {
                self.clear_lock(&lock);
                Ok(0)
            }
            _ => errno(libc::EINVAL),
        }
    }

    fn asked_lock(&mut self, asked: &Flock, id: FileId, owner: Owner) -> Result<Lock, Stop> {
        let origin = match i32::from(asked.l_whence) {
            libc::SEEK_SET => 0,
            libc::SEEK_CUR => self.files[id].offset,
            libc::SEEK_END => self.file_len(id)?,
            _ => return errno(libc::EINVAL),
        };
        let from = i128::from(origin) + i128::from(asked.l_start);
        // A negative length covers the bytes before the start.
        let to = if asked.l_len == 0 { ENDLESS.into() } else { from + i128::from(asked.l_len) };
        match (u64::try_from(from.min(to)), u64::try_from(from.max(to))) {
            (Ok(start), Ok(end @ ..=ENDLESS)) if start < end => {
                let is_exclusive = i32::from(asked.l_type) == F_WRLCK;
                Ok(Lock { inode: self.files[id].inode, owner, is_exclusive, start, end })
            }
            (Ok(_), _) => errno(libc::EOVERFLOW),
            (Err(_), _) => errno(libc::EINVAL),
        }
    }

    fn take_lock(&mut self, lock: Lock, waits: bool) -> Reply {
        if self.files.locks.conflict(&lock).is_some() {
            return if waits { Err(Stop::Wait { on: RELEASE, until: None }) } else { errno(libc::EAGAIN) };
        }
        self.clear_lock(&lock);
        self.files.locks.add(lock);
        Ok(0)
    }

    fn clear_lock(&mut self, range: &Lock) {
        if self.files.locks.clear(range) {
            self.threads.wake(|on, _| on == RELEASE);
        }
    }

    /// Closing any descriptor of a file releases all the process's locks on it.
    pub(in crate::linux) fn release_process_locks(&mut self, id: FileId) {
        let inode = self.files[id].inode;
        if !self.files[id].is_path_only() {
            self.clear_lock(&Lock {
                inode,
                owner: Owner::Process(self.process().id),
                is_exclusive: false,
                start: 0,
                end: ENDLESS,
            });
        }
    }

    pub(super) fn release_locks(&mut self, id: FileId) {
        let is_its = |lock: &mut Lock| lock.owner == Owner::Whole(id) || lock.owner == Owner::Description(id);
        if self.files.locks.0.extract_if(.., is_its).count() > 0 {
            self.threads.wake(|on, _| on == RELEASE);
        }
    }
}

fn described(lock: Lock) -> Flock {
    Flock {
        l_type: if lock.is_exclusive { F_WRLCK } else { F_RDLCK } as i16,
        l_whence: libc::SEEK_SET as i16,
        l_start: lock.start as i64,
        l_len: if lock.end == ENDLESS { 0 } else { (lock.end - lock.start) as i64 },
        l_pid: if let Owner::Process(id) = lock.owner { id as i32 } else { -1 },
        ..zeroed()
    }
}
