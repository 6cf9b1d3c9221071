//! Advisory locks: `flock`, and the ranges of `fcntl`. As on Linux, any kind of descriptor can be locked.
//!
//! The users of a shared volume see each other's locks there. One that waits for such a lock looks again and again.

use super::provided::inode_of;
use crate::abi::memory::{In, Out};
use crate::abi::plain::{Flock, zeroed};
use crate::linux::Os;
use crate::linux::call::{Reply, Stop, Wait, errno};
use crate::linux::descriptors::Object;
use crate::linux::ids::{Handle, SocketId};
use crate::linux::threads::ThreadId;
use contract::Duration;
use libc::{F_GETLK, F_OFD_GETLK, F_OFD_SETLKW, F_RDLCK, F_SETLK, F_SETLKW, F_UNLCK, F_WRLCK};
use std::collections::{BTreeMap, BTreeSet};

/// The end of a lock that covers a file however it grows.
const ENDLESS: u64 = 1 << 63;
/// Linux finds cycles of up to this many processes. Those in a longer one wait for ever.
const CYCLE_MAX: usize = 12;
const LOOK: Duration = Duration::from_millis(10);

#[derive(Default)]
pub struct Locks {
    held: Vec<Lock>,
    /// What each thread has last waited for. An entry counts only while its thread is in [`Wait::Lock`].
    awaited: BTreeMap<ThreadId, Lock>,
    /// The numbers by which all nodes know the inodes of shared volumes that this one has locked.
    shared: BTreeMap<u64, u64>,
    published: Vec<u64>,
}

#[derive(Clone, Copy)]
struct Lock {
    subject: Subject,
    owner: Owner,
    is_exclusive: bool,
    start: u64,
    end: u64,
}

/// What Linux has an inode for, and therefore locks.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Subject {
    Inode(u64),
    /// A socket, or the lower of the open ends of a pipe.
    Socket(SocketId),
    Null,
    Zero,
    Random,
    /// Linux has one inode for `eventfd`, epoll and their relatives.
    Anonymous,
    /// A stream that no other description reaches.
    Stream(Handle),
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Owner {
    /// `flock`, whose locks never conflict with those of `fcntl`.
    Whole(Handle),
    /// `F_OFD_SETLK`.
    Description(Handle),
    /// `F_SETLK`.
    Process(u32),
    /// A process of another node, with `flock` or not.
    Foreign { is_whole: bool },
}

impl Lock {
    fn whole(subject: Subject, owner: Owner, is_exclusive: bool) -> Lock {
        Lock { subject, owner, is_exclusive, start: 0, end: ENDLESS }
    }

    fn overlaps(&self, other: &Lock) -> bool {
        self.subject == other.subject && self.start < other.end && other.start < self.end
    }

    fn is_whole(&self) -> bool {
        matches!(self.owner, Owner::Whole(_) | Owner::Foreign { is_whole: true })
    }

    fn blocks(&self, wanted: &Lock) -> bool {
        let is_rival = self.owner != wanted.owner && self.is_whole() == wanted.is_whole();
        is_rival && self.overlaps(wanted) && (self.is_exclusive || wanted.is_exclusive)
    }

    fn process(&self) -> Option<u32> {
        if let Owner::Process(id) = self.owner { Some(id) } else { None }
    }
}

impl Locks {
    pub fn is_locked(&self, inode: u64) -> bool {
        self.held.iter().any(|lock| lock.subject == Subject::Inode(inode))
    }

    fn conflict(&self, wanted: &Lock) -> Option<Lock> {
        self.held.iter().filter(|it| it.blocks(wanted)).min_by_key(|it| it.start).copied()
    }

    /// Whether waiting for the lock would close a cycle of processes. Linux does not follow the locks of descriptions.
    fn closes_cycle(&self, wanted: Lock) -> bool {
        let Some(caller) = wanted.process() else { return false };
        let mut requests = vec![&wanted];
        for _ in 0..CYCLE_MAX {
            let blocking = self.held.iter().filter(|held| requests.iter().any(|request| held.blocks(request)));
            let holders: BTreeSet<u32> = blocking.filter_map(Lock::process).collect();
            if holders.contains(&caller) {
                return true;
            }
            requests =
                self.awaited.values().filter(|it| it.process().is_some_and(|id| holders.contains(&id))).collect();
        }
        false
    }

    /// Takes the range out of its owner's locks. Returns whether the owner had any of it.
    fn clear(&mut self, range: &Lock) -> bool {
        let cut: Vec<Lock> = self.held.extract_if(.., |it| it.owner == range.owner && it.overlaps(range)).collect();
        let rests = cut.iter().flat_map(|&it| [Lock { end: range.start, ..it }, Lock { start: range.end, ..it }]);
        self.held.extend(rests.filter(|rest| rest.start < rest.end));
        !cut.is_empty()
    }

    /// Adds a lock on a cleared range, joined with its neighbours of the same kind.
    fn add(&mut self, new: Lock) {
        let is_alike =
            |it: &Lock| it.subject == new.subject && it.owner == new.owner && it.is_exclusive == new.is_exclusive;
        let neighbours = self.held.extract_if(.., |it| is_alike(it) && (it.end == new.start || it.start == new.end));
        let joined =
            neighbours.fold(new, |all, it| Lock { start: all.start.min(it.start), end: all.end.max(it.end), ..all });
        self.held.push(joined);
    }
}

impl Os {
    pub(super) fn lock_whole(&mut self, descriptor: i32, operation: i32) -> Reply {
        let (handle, subject) = self.lockable(descriptor)?;
        let waits = operation & libc::LOCK_NB == 0;
        let operation = operation & !libc::LOCK_NB;
        if ![libc::LOCK_SH, libc::LOCK_EX, libc::LOCK_UN].contains(&operation) {
            return errno(libc::EINVAL);
        }
        let lock = Lock::whole(subject, Owner::Whole(handle), operation == libc::LOCK_EX);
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
        let (handle, subject) = self.lockable(descriptor)?;
        let access = self.descriptors[handle].flags & libc::O_ACCMODE;
        let owner = if matches!(command, F_GETLK | F_SETLK | F_SETLKW) {
            Owner::Process(self.process().id)
        } else {
            Owner::Description(handle)
        };
        let asked = request.read()?;
        let lock = self.asked_lock(&asked, handle, subject, owner)?;
        match (command, i32::from(asked.l_type)) {
            _ if !matches!(owner, Owner::Process(_)) && asked.l_pid != 0 => errno(libc::EINVAL),
            (F_GETLK | F_OFD_GETLK, F_RDLCK | F_WRLCK) => {
                let free = Flock { l_type: F_UNLCK as i16, ..asked };
                let found = self.files.locks.conflict(&lock).or_else(|| self.foreign_conflict(&lock));
                conflict.write(found.map_or(free, described))?;
                Ok(0)
            }
            (F_GETLK | F_OFD_GETLK, _) => errno(libc::EINVAL),
            (_, F_RDLCK) if ![libc::O_RDONLY, libc::O_RDWR].contains(&access) => errno(libc::EBADF),
            (_, F_WRLCK) if ![libc::O_WRONLY, libc::O_RDWR].contains(&access) => errno(libc::EBADF),
            (_, F_RDLCK | F_WRLCK) => self.take_lock(lock, matches!(command, F_SETLKW | F_OFD_SETLKW)),
            (_, F_UNLCK) => {
                self.clear_lock(&lock);
                Ok(0)
            }
            _ => errno(libc::EINVAL),
        }
    }

    fn lockable(&mut self, descriptor: i32) -> Result<(Handle, Subject), Stop> {
        let handle = self.handle(descriptor)?;
        if let Object::File(id) = self.descriptors[handle].object {
            let (inode, layout) = (self.files[id].inode, &self.outside.layout);
            // The number of an entry of the lower layer follows from its path, which differs between nodes.
            let common = self.provided_path(inode).map_or(inode, |lower| inode_of(&layout.stored(lower)));
            match layout.is_shared(&self.files[id].location.path) {
                true => self.files.locks.shared.insert(inode, common),
                false => self.files.locks.shared.remove(&inode),
            };
        }
        Ok((handle, self.subject_of(handle).ok_or(Stop::Errno(libc::EBADF))?))
    }

    /// `None` for `O_PATH`.
    fn subject_of(&self, handle: Handle) -> Option<Subject> {
        Some(match self.descriptors[handle].object {
            Object::File(id) if self.files[id].is_path_only() => return None,
            Object::File(id) => Subject::Inode(self.files[id].inode),
            Object::Fifo { inode } => Subject::Inode(inode),
            Object::Socket(id) if self.net.is_pipe(id) => Subject::Socket(self.net.other_end(id).unwrap_or(id).min(id)),
            Object::Socket(id) => Subject::Socket(id),
            Object::Null => Subject::Null,
            Object::Zero => Subject::Zero,
            Object::Random => Subject::Random,
            Object::Epoll(_) | Object::Counter { .. } | Object::Timer(_) | Object::Inotify | Object::Signals { .. } => {
                Subject::Anonymous
            }
            Object::Output | Object::Netlink | Object::Facts(..) | Object::Healed | Object::Feed(_) => {
                Subject::Stream(handle)
            }
        })
    }

    fn asked_lock(&mut self, asked: &Flock, handle: Handle, subject: Subject, owner: Owner) -> Result<Lock, Stop> {
        let origin = match (i32::from(asked.l_whence), &self.descriptors[handle].object) {
            (libc::SEEK_CUR, &Object::File(id)) => self.files[id].offset,
            (libc::SEEK_END, &Object::File(id)) => self.file_len(id)?,
            (libc::SEEK_SET | libc::SEEK_CUR | libc::SEEK_END, _) => 0,
            _ => return errno(libc::EINVAL),
        };
        let from = i128::from(origin) + i128::from(asked.l_start);
        // A negative length covers the bytes before the start.
        let to = if asked.l_len == 0 { ENDLESS.into() } else { from + i128::from(asked.l_len) };
        match (u64::try_from(from.min(to)), u64::try_from(from.max(to))) {
            (Ok(start), Ok(end @ ..=ENDLESS)) if start < end => {
                let is_exclusive = i32::from(asked.l_type) == F_WRLCK;
                Ok(Lock { subject, owner, is_exclusive, start, end })
            }
            (Ok(_), _) => errno(libc::EOVERFLOW),
            (Err(_), _) => errno(libc::EINVAL),
        }
    }

    /// Tells the other users of the disk which locks this node has in shared volumes.
    pub(super) fn publish_locks(&mut self) {
        let Locks { held, shared, published, .. } = &mut self.files.locks;
        let numbers = held.iter().filter_map(|lock| {
            let Subject::Inode(inode) = lock.subject else { return None };
            Some([*shared.get(&inode)?, lock.start, lock.end, lock.is_exclusive.into(), lock.is_whole().into()])
        });
        let numbers = Vec::from_iter(numbers.flatten().filter(|_| self.end.is_none()));
        if numbers != *published {
            self.outside.tell_machine(|machine| machine.publish_locks(&numbers));
            *published = numbers;
        }
    }

    fn foreign_conflict(&mut self, wanted: &Lock) -> Option<Lock> {
        let Subject::Inode(inode) = wanted.subject else { return None };
        let common = *self.files.locks.shared.get(&inode)?;
        let numbers = self.outside.ask_machine_for_list(|machine| machine.locks_of_others());
        let locks = numbers.as_chunks::<5>().0.iter().filter(|[subject, ..]| *subject == common);
        let mut locks = locks.map(|&[_, start, end, is_exclusive, is_whole]| {
            let owner = Owner::Foreign { is_whole: is_whole != 0 };
            Lock { subject: wanted.subject, owner, is_exclusive: is_exclusive != 0, start, end }
        });
        locks.find(|lock| lock.blocks(wanted))
    }

    fn take_lock(&mut self, lock: Lock, waits: bool) -> Reply {
        if self.foreign_conflict(&lock).is_some() {
            let wait = Stop::Wait { on: Wait::Lock, until: Some(self.outside.now + LOOK) };
            return if waits { Err(wait) } else { errno(libc::EAGAIN) };
        } else if self.files.locks.conflict(&lock).is_none() {
            let has_replaced = self.files.locks.clear(&lock);
            self.files.locks.add(lock);
            if has_replaced {
                self.wake_lock_waiters();
            }
            return Ok(0);
        } else if !waits {
            return errno(libc::EAGAIN);
        }
        let locks = &mut self.files.locks;
        locks.awaited.retain(|thread, _| self.threads.wait_of(*thread) == Some(Wait::Lock));
        if locks.closes_cycle(lock) {
            return errno(libc::EDEADLK);
        }
        locks.awaited.insert(self.threads.current, lock);
        Err(Stop::Wait { on: Wait::Lock, until: None })
    }

    fn clear_lock(&mut self, range: &Lock) {
        if self.files.locks.clear(range) {
            self.wake_lock_waiters();
        }
    }

    /// Wakes only those who can have their lock now. The others must remain part of any cycle.
    fn wake_lock_waiters(&mut self) {
        let locks = &self.files.locks;
        for (&thread, wanted) in &locks.awaited {
            if self.threads.wait_of(thread) == Some(Wait::Lock) && locks.conflict(wanted).is_none() {
                self.threads.interrupt(thread);
            }
        }
    }

    /// Closing any descriptor of a file releases all the process's locks on it.
    #[inline]
    pub(in crate::linux) fn release_process_locks(&mut self, handle: Handle) {
        if !self.files.locks.held.is_empty()
            && let Some(subject) = self.subject_of(handle)
        {
            self.clear_lock(&Lock::whole(subject, Owner::Process(self.process().id), false));
        }
    }

    /// Releases the locks of a description that is about to be closed.
    #[inline]
    pub(in crate::linux) fn release_locks(&mut self, handle: Handle) {
        let held = &mut self.files.locks.held;
        if held.is_empty() {
            return;
        }
        held.retain(|lock| lock.owner != Owner::Whole(handle) && lock.owner != Owner::Description(handle));
        if let Object::Socket(id) = self.descriptors[handle].object
            && self.net.is_pipe(id)
            && let Some(other) = self.net.other_end(id)
        {
            for lock in held.iter_mut().filter(|lock| lock.subject == Subject::Socket(id)) {
                lock.subject = Subject::Socket(other);
            }
        }
        self.wake_lock_waiters();
    }
}

fn described(lock: Lock) -> Flock {
    Flock {
        l_type: if lock.is_exclusive { F_WRLCK } else { F_RDLCK } as i16,
        l_whence: libc::SEEK_SET as i16,
        l_start: lock.start as i64,
        l_len: if lock.end == ENDLESS { 0 } else { (lock.end - lock.start) as i64 },
        l_pid: match lock.owner {
            Owner::Process(id) => id as i32,
            // Linux says that of a process in another namespace.
            Owner::Foreign { .. } => 0,
            Owner::Whole(_) | Owner::Description(_) => -1,
        },
        ..zeroed()
    }
}
