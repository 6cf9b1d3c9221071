//! The commands of `fcntl` and the requests of `ioctl`, apart from those on locks.

use super::Os;
use super::call::{Reply, decline, errno, lack};
use super::descriptors::{Object, PIPE_BYTES};
use super::ids::Handle;
use crate::abi::memory::{In, Out};
use crate::abi::syscall::InterfaceCall;
use crate::abi::{PAGE, names};
use contract::machine::LinuxFs;

/// The crate `libc` lacks this command of linux/fcntl.h.
const F_SET_RW_HINT: i32 = 1036;
/// The default of `fs.pipe-max-size`.
const PIPE_BYTES_MAX: usize = 1 << 20;
/// The second byte of a request names its driver. These are the drivers of terminals and of block devices.
const ABSENT_DRIVERS: [u8; 2] = [b'T', 0x12];

impl Os {
    pub(super) fn fcntl(&mut self, handle: Handle, command: i32, argument: i32) -> Reply {
        let changeable = libc::O_NONBLOCK | libc::O_APPEND | libc::O_DIRECT | libc::O_ASYNC;
        let description = &mut self.descriptors[handle];
        match command {
            libc::F_DUPFD | libc::F_DUPFD_CLOEXEC => self.duplicate(handle, argument as usize),
            libc::F_GETFL => Ok(description.flags as usize),
            libc::F_SETFL => {
                description.flags = description.flags & !changeable | argument & changeable;
                Ok(0)
            }
            _ if matches!(description.object, Object::File(file) if self.files[file].is_path_only()) => {
                errno(libc::EBADF)
            }
            libc::F_GETPIPE_SZ => self.pipe_size(handle, None),
            libc::F_SETPIPE_SZ => self.pipe_size(handle, Some(argument as usize)),
            libc::F_SETOWN => self.set_owner(handle, argument),
            libc::F_GETOWN => Ok(self.owner(handle) as usize),
            // Only a file of `memfd_create` has seals.
            libc::F_ADD_SEALS | libc::F_GET_SEALS => errno(libc::EINVAL),
            libc::F_SETLEASE => decline(libc::EINVAL, "the command F_SETLEASE of `fcntl`"),
            F_SET_RW_HINT => decline(libc::EINVAL, "the command F_SET_RW_HINT of `fcntl`"),
            _ => lack(libc::EINVAL, format!("the command {} of `fcntl`", names::fcntl_command(command))),
        }
    }

    /// Returns the capacity of a pipe, after a change to at least `wanted` bytes.
    fn pipe_size(&mut self, handle: Handle, wanted: Option<usize>) -> Reply {
        match (&self.descriptors[handle].object, wanted) {
            (&Object::Socket(id), _) if !self.net.is_pipe(id) => errno(libc::EBADF),
            (&Object::Socket(id), None) => Ok(self.net.pipe_capacity(id)),
            (Object::Socket(_) | Object::Fifo { .. }, Some(bytes)) if bytes > PIPE_BYTES_MAX => errno(libc::EPERM),
            (&Object::Socket(id), Some(bytes)) => {
                self.net.resize_pipe(id, bytes.max(PAGE).next_power_of_two(), &mut self.changed)
            }
            (Object::Fifo { .. }, Some(bytes)) if bytes > PIPE_BYTES => decline(libc::EPERM, "enlarging this pipe"),
            // fcntl(2) allows a capacity above the one that was asked for.
            (Object::Fifo { .. }, _) => Ok(PIPE_BYTES),
            _ => errno(libc::EBADF),
        }
    }

    pub(super) fn ioctl(&self, handle: Handle, request: libc::Ioctl) -> Reply {
        let what = || format!("the request {} of `ioctl`", names::ioctl_request(request));
        match request {
            // C and Python pass each line to a terminal at once, and a fact that waited in a buffer would have the wrong time.
            libc::TCGETS | libc::TCGETS2 if matches!(self.descriptors[handle].object, Object::Facts(..)) => Ok(0),
            // Nothing else is a terminal or a block device.
            libc::TCGETS..=libc::TIOCSPGRP | libc::TCGETS2 | libc::TIOCGWINSZ | libc::BLKSSZGET => errno(libc::ENOTTY),
            libc::FS_IOC_GETFLAGS | libc::FS_IOC_SETFLAGS => decline(libc::ENOTTY, what()),
            libc::FICLONE | libc::FICLONERANGE if self.linux_fs() == LinuxFs::Ext4 => errno(libc::EOPNOTSUPP),
            libc::FICLONE | libc::FICLONERANGE => decline(libc::EOPNOTSUPP, what()),
            _ if request != libc::FIOQSIZE && ABSENT_DRIVERS.contains(&((request >> 8) as u8)) => errno(libc::ENOTTY),
            _ => lack(libc::ENOTTY, what()),
        }
    }

    /// Answers `FIONBIO` or `FIOASYNC`.
    pub(super) fn switch_flag(&mut self, handle: Handle, flag: i32, is_on: In<'_, i32>) -> Reply {
        let flags = &mut self.descriptors[handle].flags;
        *flags = if is_on.read()? == 0 { *flags & !flag } else { *flags | flag };
        Ok(0)
    }

    pub(super) fn ask_interface(&self, handle: Handle, request: libc::Ioctl, operation: InterfaceCall<'_>) -> Reply {
        match self.descriptors[handle].object {
            Object::Socket(id) if self.net.is_pipe(id) => errno(libc::ENOTTY),
            Object::Socket(_) | Object::Netlink => self.net.interface_call(request, operation),
            _ => errno(libc::ENOTTY),
        }
    }

    /// Answers `FIONREAD`.
    pub(super) fn count_unread(&mut self, handle: Handle) -> Reply {
        match self.descriptors[handle].object {
            Object::Socket(socket) => Ok(self.net.unread(socket)),
            Object::Fifo { inode } => Ok(self.files.fifo(inode).bytes.len()),
            Object::Inotify => Ok(self.files.watchers.unread(handle)),
            Object::File(file) => self.bytes_after_offset(file),
            _ => self.ioctl(handle, libc::FIONREAD),
        }
    }

    /// Answers `SIOCOUTQ`.
    pub(super) fn count_unsent(&self, handle: Handle) -> Reply {
        match self.descriptors[handle].object {
            Object::Socket(socket) if !self.net.is_pipe(socket) => Ok(self.net.unsent(socket)),
            _ => self.ioctl(handle, libc::TIOCOUTQ),
        }
    }
}

/// Finishes a request whose result is an `int` behind its argument.
pub(super) fn store_count(into: Out<'_, i32>, count: usize) -> Reply {
    into.write(count as i32)?;
    Ok(0)
}
