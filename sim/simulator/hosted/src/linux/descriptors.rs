//! File descriptors, and the calls that work on all kinds of them.

use super::call::{Call, Reply, Stop, Wait, errno};
use super::commands::store_count;
use super::ids::{FileId, Handle, SocketId};
use super::poll::{Epoll, Interest};
use super::time::Timer;
use super::{Observation, Os, Transfer};
use crate::abi::memory::{Sink, Source};
use crate::abi::syscall::DescriptorCall;
use crate::addresses;
use std::collections::BTreeSet;
use std::ops::RangeInclusive;

/// An `eventfd` never counts further.
const COUNT_MAX: u64 = u64::MAX - 1;
pub const PIPE_BYTES: usize = 65_536;
pub const READABLE: u32 = (libc::EPOLLIN | libc::EPOLLRDNORM) as u32;
pub const WRITABLE: u32 = (libc::EPOLLOUT | libc::EPOLLWRNORM) as u32;

#[derive(Debug)]
pub enum Object {
    Socket(SocketId),
    File(FileId),
    /// A named pipe.
    Fifo {
        inode: u64,
    },
    Epoll(Epoll),
    /// An `eventfd`.
    Counter {
        value: u64,
        is_semaphore: bool,
    },
    Timer(Timer),
    Inotify,
    Netlink,
    /// A `signalfd`.
    Signals {
        set: u64,
        process: u32,
    },
    /// The standard output and error.
    Output,
    /// `/dev/null`, and the standard input.
    Null,
    /// `/dev/zero`.
    Zero,
    /// `/dev/urandom`.
    Random,
    /// `/dev/facts` or its twin for SDKs.
    Facts(Dialect),
    /// `/dev/healed`, which ends when the faults do.
    Healed,
    /// The device [`FEED`](crate::abi::FEED), with the rest of a line.
    Feed(Vec<u8>),
}

/// The format of a program's reports. An SDK also writes events of any name, which would be mistakes in `/dev/facts`.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Dialect {
    Facts,
    Antithesis,
}

impl Dialect {
    pub fn device(self) -> &'static str {
        match self {
            Dialect::Facts => "/dev/facts",
            Dialect::Antithesis => "/dev/antithesis",
        }
    }
}

#[derive(Debug)]
pub struct Description {
    pub object: Object,
    /// The access mode, and the flags that `F_GETFL` shows.
    pub flags: i32,
    /// Descriptors, waiting calls and messages in flight each hold a reference, which keeps the description open.
    references: u32,
    /// The epoll instances that watch it.
    pub interests: Vec<Interest>,
}

/// The open file descriptions of a node, which the descriptors of its processes refer to.
#[derive(Debug, Default)]
pub struct Descriptors {
    /// Whether the descriptors of the running call stay open after `execve`.
    pub opens_inheritable: bool,
    descriptions: Vec<Option<Description>>,
    vacancies: Vacancies,
    /// The descriptions of `/dev/healed`, until the faults have ended.
    awaiting_healing: BTreeSet<Handle>,
}

/// The descriptors of a process.
#[derive(Clone, Debug, Default)]
pub struct Table {
    numbers: Vec<Option<Handle>>,
    vacancies: Vacancies,
    inheritable: BTreeSet<usize>,
}

impl Table {
    /// The open descriptors, in order.
    pub fn all(&self) -> impl Iterator<Item = (usize, Handle)> {
        self.numbers.iter().enumerate().filter_map(|(descriptor, handle)| Some((descriptor, (*handle)?)))
    }

    fn set_inheritable(&mut self, descriptor: usize, is_inheritable: bool) {
        if is_inheritable {
            self.inheritable.insert(descriptor);
        } else {
            self.inheritable.remove(&descriptor);
        }
    }
}

/// A new descriptor.
#[derive(Clone, Copy, Debug)]
pub struct Opened {
    pub descriptor: usize,
    pub handle: Handle,
}

/// Finds the lowest free slot, without scanning the thousands that a server has filled before it.
#[derive(Clone, Debug, Default)]
struct Vacancies {
    none_below: usize,
}

impl Vacancies {
    fn lowest<T>(&mut self, slots: &mut Vec<Option<T>>, least: usize) -> usize {
        let mut free = least.max(self.none_below);
        while slots.get(free).is_some_and(Option::is_some) {
            free += 1;
        }
        if least <= self.none_below {
            self.none_below = free;
        }
        slots.resize_with(slots.len().max(free + 1), || None);
        free
    }

    fn add(&mut self, slot: usize) {
        self.none_below = self.none_below.min(slot);
    }
}

impl Descriptors {
    /// Makes a description without a descriptor. The caller has its only reference.
    pub(super) fn describe(&mut self, object: Object, flags: i32) -> Handle {
        let handle = Handle(self.vacancies.lowest(&mut self.descriptions, 0));
        let flags = flags & (libc::O_ACCMODE | libc::O_NONBLOCK | libc::O_APPEND | libc::O_SYNC | libc::O_DIRECT);
        self.descriptions[handle.0] = Some(Description { object, flags, references: 1, interests: Vec::new() });
        handle
    }

    /// `None` if it has been closed.
    #[inline]
    pub fn get(&mut self, handle: Handle) -> Option<&mut Description> {
        self.descriptions.get_mut(handle.0)?.as_mut()
    }

    /// `None` if it has been closed.
    pub fn peek(&self, handle: Handle) -> Option<&Description> {
        self.descriptions.get(handle.0)?.as_ref()
    }

    pub(super) fn await_healing(&mut self, handle: Handle) {
        self.awaiting_healing.insert(handle);
    }

    pub(super) fn awaits_healing(&self) -> bool {
        !self.awaiting_healing.is_empty()
    }

    /// Ends each `/dev/healed`, and returns their descriptions.
    pub(super) fn heal(&mut self) -> BTreeSet<Handle> {
        std::mem::take(&mut self.awaiting_healing)
    }

    /// Whether it would stay open without one of its references.
    pub(super) fn is_shared(&self, handle: Handle) -> bool {
        self[handle].references > 1
    }

    /// Adds a reference to each.
    pub(super) fn retain(&mut self, handles: &[Handle]) {
        for handle in handles {
            self[*handle].references += 1;
        }
    }
}

impl std::ops::Index<Handle> for Descriptors {
    type Output = Description;
    #[inline]
    fn index(&self, handle: Handle) -> &Description {
        self.descriptions[handle.0].as_ref().expect("the description is open")
    }
}

impl std::ops::IndexMut<Handle> for Descriptors {
    #[inline]
    fn index_mut(&mut self, handle: Handle) -> &mut Description {
        self.descriptions[handle.0].as_mut().expect("the description is open")
    }
}

impl Os {
    /// Fails with `EMFILE` unless `count` more descriptors can be opened. Call it before making their objects.
    pub(super) fn check_room(&self, count: usize) -> Result<(), Stop> {
        let (numbers, limit) = (&self.process().descriptors.numbers, self.process().descriptor_limit());
        let is_full = numbers.len() + count > limit && numbers.iter().take(limit).flatten().count() + count > limit;
        if is_full { errno(libc::EMFILE) } else { Ok(()) }
    }

    pub(super) fn open_object(&mut self, object: Object, flags: i32) -> Result<Opened, Stop> {
        self.check_room(1)?;
        let handle = self.descriptors.describe(object, flags);
        Ok(Opened { descriptor: self.install(handle, 0), handle })
    }

    pub(super) fn duplicate(&mut self, handle: Handle, least: usize) -> Reply {
        let limit = self.process().descriptor_limit();
        let start = least.max(self.process().descriptors.vacancies.none_below);
        if least >= limit.max(1) {
            return errno(libc::EINVAL);
        } else if (start..limit).all(|descriptor| self.handle(descriptor as i32).is_ok()) {
            return errno(libc::EMFILE);
        }
        self.descriptors[handle].references += 1;
        Ok(self.install(handle, least))
    }

    /// Gives a description the lowest free descriptor from `least` on.
    fn install(&mut self, handle: Handle, least: usize) -> usize {
        let is_inheritable = self.descriptors.opens_inheritable;
        let table = &mut self.process_mut().descriptors;
        let descriptor = table.vacancies.lowest(&mut table.numbers, least);
        table.numbers[descriptor] = Some(handle);
        table.set_inheritable(descriptor, is_inheritable);
        descriptor
    }

    #[inline]
    pub(super) fn handle(&self, descriptor: i32) -> Result<Handle, Stop> {
        self.process().descriptors.numbers.get(descriptor as usize).copied().flatten().ok_or(Stop::Errno(libc::EBADF))
    }

    /// The description that a call is about. A call that has waited keeps it, even if the descriptor was closed meanwhile.
    #[inline]
    pub(super) fn handle_for(&self, call: &Call, descriptor: i32) -> Result<Handle, Stop> {
        call.held.map_or_else(|| self.handle(descriptor), Ok)
    }

    pub(super) fn descriptor_call(&mut self, call: &mut Call, descriptor: i32, operation: DescriptorCall<'_>) -> Reply {
        let handle = self.handle_for(call, descriptor)?;
        let limit = self.process().descriptor_limit();
        match operation {
            DescriptorCall::Read { into } => self.read(call, handle, into?),
            DescriptorCall::Write { from } if descriptor == libc::STDERR_FILENO => {
                self.write_error(call, handle, from?)
            }
            DescriptorCall::Write { from } => self.write(call, handle, from?),
            DescriptorCall::Close => match self.descriptors[handle].object {
                Object::Socket(id) => self.close_socket(call, descriptor, handle, id),
                _ => self.close(descriptor),
            },
            DescriptorCall::Duplicate => self.duplicate(handle, 0),
            DescriptorCall::DuplicateTo { new, must_differ: true } if new == descriptor => errno(libc::EINVAL),
            DescriptorCall::DuplicateTo { new, .. } if new == descriptor => Ok(new as usize),
            DescriptorCall::DuplicateTo { new, .. } if new as usize >= limit => errno(libc::EBADF),
            DescriptorCall::DuplicateTo { new, .. } => {
                let _ = self.close(new);
                self.duplicate(handle, new as usize)
            }
            DescriptorCall::Lock { command, request, conflict } => {
                self.lock_range(descriptor, command, request, conflict)
            }
            DescriptorCall::Fcntl { command: libc::F_GETFD, .. } => {
                Ok((!self.process().descriptors.inheritable.contains(&(descriptor as usize))).into())
            }
            DescriptorCall::Fcntl { command: libc::F_SETFD, argument } => {
                self.process_mut().descriptors.set_inheritable(descriptor as usize, argument & libc::FD_CLOEXEC == 0);
                Ok(0)
            }
            DescriptorCall::Fcntl { command, argument } => self.fcntl(handle, command, argument),
            DescriptorCall::Owner { into } => self.report_owner(handle, into),
            DescriptorCall::SetNonblocking { flag } => self.switch_flag(handle, libc::O_NONBLOCK, flag),
            DescriptorCall::SetAsync { flag } => self.switch_flag(handle, libc::O_ASYNC, flag),
            DescriptorCall::CountUnread { into } => store_count(into, self.count_unread(handle)?),
            DescriptorCall::CountUnsent { into } => store_count(into, self.count_unsent(handle)?),
            DescriptorCall::Interface { request, operation } => self.ask_interface(handle, request, operation),
            DescriptorCall::Ioctl { request: request @ (libc::FIOCLEX | libc::FIONCLEX) } => {
                self.process_mut().descriptors.set_inheritable(descriptor as usize, request == libc::FIONCLEX);
                Ok(0)
            }
            DescriptorCall::Ioctl { request } => self.ioctl(handle, request),
            DescriptorCall::InterfaceIndex { name, into } => {
                let name = name.to_vec()?;
                into.write(addresses::interface_index(&name).ok_or(Stop::Errno(libc::ENODEV))?)?;
                Ok(0)
            }
            DescriptorCall::InterfaceName { index, into } => {
                let name = addresses::interface_name(index.read()?).ok_or(Stop::Errno(libc::ENODEV))?;
                into.write_at(0, name.to_bytes_with_nul())?;
                Ok(0)
            }
        }
    }

    /// Fails with `EAGAIN` if the description does not block, and otherwise waits for it to change.
    pub(super) fn block<T>(&self, handle: Handle) -> Result<T, Stop> {
        match self.descriptors[handle].flags & libc::O_NONBLOCK {
            0 => Err(Stop::Wait { on: Wait::Description(handle), until: None }),
            _ => errno(libc::EAGAIN),
        }
    }

    fn read(&mut self, call: &mut Call, handle: Handle, into: Sink<'_>) -> Reply {
        let count = match &mut self.descriptors[handle].object {
            &mut Object::Socket(socket) => return self.socket_read(call, handle, socket, into),
            &mut Object::File(file) => return self.file_read(handle, file, into),
            &mut Object::Fifo { inode } => return self.fifo_read(handle, inode, into, false),
            Object::Inotify => return self.read_events(handle, into),
            Object::Netlink => return self.netlink_read(handle, into, 0),
            Object::Healed => return if self.readiness(handle) == 0 { self.block(handle) } else { Ok(0) },
            Object::Null | Object::Output | Object::Facts(..) => return Ok(0),
            Object::Feed(rest) => {
                let mut rest =
                    if rest.is_empty() && into.len() > 0 { self.next_feed_line()? } else { std::mem::take(rest) };
                let count = into.scatter(0, &rest)?;
                self.descriptors[handle].object = Object::Feed(rest.split_off(count));
                return Ok(count);
            }
            &mut Object::Signals { set, .. } => return self.read_signal(handle, set, into),
            Object::Zero => return Ok(into.scatter(0, &vec![0; into.len().min(super::system::READ_MAX)])?),
            Object::Random => return Ok(into.scatter(0, &self.entropy(into.len()))?),
            Object::Epoll(_) => return errno(libc::EINVAL),
            _ if into.len() < size_of::<u64>() => return errno(libc::EINVAL),
            Object::Timer(timer) => std::mem::take(&mut timer.expirations),
            Object::Counter { value, is_semaphore } => {
                let taken = if *is_semaphore { 1.min(*value) } else { *value };
                // Only a full counter is not writable.
                self.changed.extend((*value == COUNT_MAX).then_some(handle));
                *value -= taken;
                taken
            }
        };
        if count == 0 { self.block(handle) } else { Ok(into.scatter(0, &count.to_ne_bytes())?) }
    }

    fn next_feed_line(&mut self) -> Result<Vec<u8>, Stop> {
        self.with_observer(|observer, linux| observer.feed(linux)).unwrap_or(errno(libc::EIO))
    }

    /// Programs take these devices for regular files, and SDKs report nothing if any call on them fails.
    pub(super) fn is_for_facts(&self, descriptor: i32) -> bool {
        self.handle(descriptor).is_ok_and(|it| matches!(self.descriptors[it].object, Object::Facts(..)))
    }

    /// A write to the descriptor of the standard error, which the observer hears wherever that leads.
    fn write_error(&mut self, call: &mut Call, handle: Handle, from: Source<'_>) -> Reply {
        let object = &self.descriptors[handle].object;
        let (is_output, is_discarded) = (matches!(object, Object::Output), matches!(object, Object::Null));
        let count = self.write(call, handle, from)?;
        if !is_output && self.setup.capabilities.has_loader {
            let bytes = &from.gather(0, count).unwrap_or_default();
            self.observe_transfer(Transfer::ErrorStream { bytes, is_discarded });
        }
        Ok(count)
    }

    pub(super) fn write(&mut self, call: &mut Call, handle: Handle, from: Source<'_>) -> Reply {
        match &mut self.descriptors[handle].object {
            &mut Object::Socket(socket) => self.socket_write(call, handle, socket, from),
            &mut Object::File(file) => self.file_write(handle, file, from, 0),
            Object::Netlink => self.netlink_write(handle, from),
            Object::Inotify => errno(libc::EBADF),
            &mut Object::Fifo { inode } => self.fifo_write(call, handle, inode, from),
            Object::Null | Object::Zero | Object::Random => Ok(from.len()),
            Object::Output => {
                self.observe_transfer(Transfer::Output { handle, bytes: &from.gather(0, usize::MAX)? });
                Ok(from.len())
            }
            Object::Counter { value, .. } => {
                let Some(&added) = from.gather(0, 8)?.first_chunk() else { return errno(libc::EINVAL) };
                match u64::from_ne_bytes(added) {
                    u64::MAX => return errno(libc::EINVAL),
                    added if added > COUNT_MAX - *value => return self.block(handle),
                    added => *value += added,
                }
                self.changed.push(handle);
                Ok(added.len())
            }
            &mut Object::Facts(dialect) => {
                self.observe_transfer(Transfer::Facts { handle, dialect, bytes: &from.gather(0, usize::MAX)? });
                Ok(from.len())
            }
            Object::Epoll(_) | Object::Timer(_) | Object::Signals { .. } | Object::Feed(_) | Object::Healed => {
                errno(libc::EINVAL)
            }
        }
    }

    pub(super) fn close(&mut self, descriptor: i32) -> Reply {
        let handle = self.handle(descriptor)?;
        let table = &mut self.process_mut().descriptors;
        table.numbers[descriptor as usize] = None;
        table.vacancies.add(descriptor as usize);
        self.release_process_locks(handle);
        self.release(handle);
        Ok(0)
    }

    pub(super) fn close_range(&mut self, range: RangeInclusive<u32>, flags: u32) -> Reply {
        let open = self.process().descriptors.all().map(|(descriptor, _)| descriptor);
        for descriptor in Vec::from_iter(open.filter(|it| range.contains(&(*it as u32)))) {
            if flags & libc::CLOSE_RANGE_CLOEXEC == 0 {
                self.close(descriptor as i32)?;
            } else {
                self.process_mut().descriptors.set_inheritable(descriptor, false);
            }
        }
        Ok(0)
    }

    /// Keeps the description of a call that begins to wait.
    #[inline]
    pub(super) fn hold(&mut self, call: &mut Call, descriptor: i32) {
        if let (None, Ok(handle)) = (call.held, self.handle(descriptor)) {
            self.descriptors[handle].references += 1;
            call.held = Some(handle);
        }
    }

    pub(super) fn close_table(&mut self) {
        for descriptor in 0..self.process().descriptors.numbers.len() {
            let _ = self.close(descriptor as i32);
        }
    }

    pub(super) fn close_on_exec(&mut self) {
        for descriptor in 0..self.process().descriptors.numbers.len() {
            if !self.process().descriptors.inheritable.contains(&descriptor) {
                let _ = self.close(descriptor as i32);
            }
        }
    }

    /// Closes what is open or held when the last process exits.
    pub(super) fn close_all(&mut self) {
        self.close_table();
        for handle in (0..self.descriptors.descriptions.len()).map(Handle) {
            while self.descriptors.get(handle).is_some() {
                self.drop_reference(handle);
            }
        }
        self.net.undelivered.clear();
    }

    pub(super) fn release(&mut self, handle: Handle) {
        self.drop_reference(handle);
        while let Some(handle) = self.net.undelivered.pop() {
            self.drop_reference(handle);
        }
    }

    fn drop_reference(&mut self, handle: Handle) {
        self.descriptors[handle].references -= 1;
        if self.descriptors[handle].references == 0 {
            self.release_locks(handle);
            self.owners.remove(handle);
            self.descriptors.vacancies.add(handle.0);
        }
        match self.descriptors.descriptions[handle.0].take_if(|it| it.references == 0).map(|it| it.object) {
            Some(Object::Socket(socket)) => self.socket_close(socket),
            Some(Object::File(file)) => self.file_close(file),
            Some(Object::Fifo { inode }) => self.fifo_close(handle, inode),
            Some(Object::Facts(dialect)) => self.observe(Observation::FactsClosed { handle, dialect }),
            Some(Object::Healed) => _ = self.descriptors.awaiting_healing.remove(&handle),
            Some(Object::Timer(_)) => self.clock.close_timer(handle),
            Some(Object::Inotify) => _ = self.files.watchers.all.remove(&handle),
            Some(Object::Netlink) => _ = self.net.netlinks.remove(&handle),
            Some(Object::Epoll(_)) => {
                for description in self.descriptors.descriptions.iter_mut().flatten() {
                    description.interests.retain(|interest| interest.epoll != handle);
                }
            }
            _ => {}
        }
    }

    /// The events of `poll` that hold now.
    #[inline]
    pub(super) fn readiness(&self, handle: Handle) -> u32 {
        let readable = |holds: bool| if holds { READABLE } else { 0 };
        match &self.descriptors[handle].object {
            Object::Socket(socket) => self.net.readiness(*socket),
            Object::Fifo { inode } => self.files.fifo(*inode).readiness(handle),
            Object::Epoll(epoll) => readable(self.has_events(handle, epoll)),
            Object::Counter { value, .. } => readable(*value > 0) | if *value < COUNT_MAX { WRITABLE } else { 0 },
            Object::Timer(timer) => readable(timer.expirations > 0),
            Object::Signals { set, process } => readable(self.pending_signals(*process) & set != 0),
            Object::Healed => readable(!self.descriptors.awaiting_healing.contains(&handle)),
            Object::Inotify => readable(self.files.watchers.has_events(handle)),
            Object::Netlink => readable(!self.net.netlinks[&handle].replies.is_empty()) | WRITABLE,
            _ => READABLE | WRITABLE,
        }
    }
}
