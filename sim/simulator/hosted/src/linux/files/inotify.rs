//! The system calls of inotify, and the events that the other calls on files cause.

use super::paths::{Location, Lookup, Target};
use super::watches::{Event, INSTANCES_MAX, Watcher};
use crate::abi::memory::Sink;
use crate::abi::syscall::{FileRef, PathAt, WatchCall};
use crate::linux::Os;
use crate::linux::call::{Reply, Stop, errno};
use crate::linux::descriptors::Object;
use crate::linux::ids::{FileId, Handle};
use contract::disk::Stat;
use libc::{IN_DONT_FOLLOW, IN_ISDIR, IN_MASK_ADD, IN_MASK_CREATE, IN_ONLYDIR};

const EXCLUSIVE: u32 = IN_MASK_ADD | IN_MASK_CREATE;
const KNOWN: u32 = libc::IN_ALL_EVENTS
    | libc::IN_UNMOUNT
    | libc::IN_Q_OVERFLOW
    | libc::IN_IGNORED
    | libc::IN_EXCL_UNLINK
    | libc::IN_ONESHOT
    | IN_ONLYDIR
    | IN_DONT_FOLLOW
    | IN_ISDIR
    | EXCLUSIVE;

impl Os {
    pub(in crate::linux) fn watch_call(&mut self, operation: WatchCall<'_>) -> Reply {
        match operation {
            WatchCall::Create { .. } if self.files.watchers.all.len() == INSTANCES_MAX => errno(libc::EMFILE),
            WatchCall::Create { flags } => {
                let opened = self.open_object(Object::Inotify, flags)?;
                self.files.watchers.all.insert(opened.handle, Watcher::default());
                Ok(opened.descriptor)
            }
            WatchCall::Add { mask, .. } if mask == 0 || mask & !KNOWN != 0 || mask & EXCLUSIVE == EXCLUSIVE => {
                errno(libc::EINVAL)
            }
            WatchCall::Add { descriptor, path, mask } => {
                let handle = self.handle(descriptor)?;
                self.watcher(handle)?;
                let lookup = if mask & IN_DONT_FOLLOW == 0 { Lookup::Follow } else { Lookup::NoFollow };
                let target = self.look_up(path, lookup)?;
                if self.outside.layout.is_shared(&target.path) {
                    self.note_difference("inotify in a shared volume", "only the changes of this node");
                }
                match target.stat()? {
                    Stat { directory: false, .. } if mask & IN_ONLYDIR != 0 => errno(libc::ENOTDIR),
                    Stat { inode, .. } => self.watcher(handle)?.watch(inode, mask),
                }
            }
            WatchCall::Remove { descriptor, watch } => {
                let handle = self.handle(descriptor)?;
                if !self.watcher(handle)?.unwatch(watch) {
                    return errno(libc::EINVAL);
                }
                self.changed.push(handle);
                Ok(0)
            }
        }
    }

    fn watcher(&mut self, handle: Handle) -> Result<&mut Watcher, Stop> {
        self.files.watchers.all.get_mut(&handle).ok_or(Stop::Errno(libc::EINVAL))
    }

    pub(in crate::linux) fn read_events(&mut self, handle: Handle, into: Sink<'_>) -> Reply {
        if self.files.watchers.has_events(handle) { self.watcher(handle)?.read(into) } else { self.block(handle) }
    }

    #[inline]
    pub(super) fn is_watching(&self) -> bool {
        !self.files.watchers.all.is_empty()
    }

    /// Reports the use of an open file to its own watches, and to those of its directory.
    #[inline]
    pub(super) fn notify_open(&mut self, id: FileId, mask: u32) {
        if self.is_watching() && !self.files[id].is_path_only() {
            let Location { path, is_removed } = self.files[id].location.clone();
            let event = Event { is_unlinked: is_removed, ..event(mask, self.files[id].is_directory()) };
            self.notify_parent(&path, event);
            self.notify(self.files[id].inode, event);
        }
    }

    /// Reports a change that was made through a path to the file's watches, and to those of its directory.
    pub(super) fn notify_path(&mut self, path: &str, stat: Stat, mask: u32) {
        self.notify_entry(path, stat, mask);
        self.notify(stat.inode, event(mask, stat.directory));
    }

    /// Reports a change of the mode, the owner or the times.
    pub(super) fn notify_attributes(&mut self, file: FileRef<'_>) {
        match file {
            _ if !self.is_watching() => {}
            FileRef::Path { path, flags } if !path.text.is_null_or_empty() => {
                if let Ok(Target { path, found: Some(stat), .. }) = self.look_up(path, Lookup::of_flags(flags)) {
                    self.notify_path(&path, stat, libc::IN_ATTRIB);
                }
            }
            FileRef::Path { path: PathAt { start: descriptor, .. }, .. } | FileRef::Descriptor(descriptor) => {
                if let Ok(open) = self.file_at(descriptor, libc::EBADF) {
                    self.notify_open(open.id, libc::IN_ATTRIB);
                }
            }
        }
    }

    /// Reports an event only to the watches of the directory that has `path`.
    pub(super) fn notify_entry(&mut self, path: &str, stat: Stat, mask: u32) {
        self.notify_parent(path, event(mask, stat.directory));
    }

    pub(super) fn notify_renamed(&mut self, from: &str, to: &str, moved: Stat) {
        let cookie = self.files.watchers.cookie.wrapping_add(1);
        self.files.watchers.cookie = cookie;
        self.notify_parent(from, Event { cookie, ..event(libc::IN_MOVED_FROM, moved.directory) });
        self.notify_parent(to, Event { cookie, ..event(libc::IN_MOVED_TO, moved.directory) });
        self.notify(moved.inode, event(libc::IN_MOVE_SELF, false));
    }

    /// Reports that a file has gained or lost a name, or that a directory has lost its only one.
    pub(super) fn notify_links(&mut self, stat: Stat) {
        if !stat.directory {
            self.notify(stat.inode, event(libc::IN_ATTRIB, false));
        }
        self.notify_if_deleted(stat.inode, stat.directory);
    }

    /// Ends the watches of an inode that has lost a name, once it has no other and nobody has it open.
    pub(super) fn notify_if_deleted(&mut self, inode: u64, is_directory: bool) {
        if self.is_watching()
            && self.files.open.iter().flatten().all(|open| open.inode != inode)
            && (is_directory || self.links(inode) == 0)
        {
            self.notify(inode, event(libc::IN_DELETE_SELF, false));
        }
    }

    fn notify_parent(&mut self, path: &str, event: Event<'_>) {
        let (parent, name) = path.rsplit_once('/').unwrap_or(("", path));
        if self.is_watching()
            && !name.is_empty()
            && let Ok(directory) = self.stat_path(parent)
        {
            self.notify(directory.inode, Event { name, ..event });
        }
    }

    fn notify(&mut self, inode: u64, event: Event<'_>) {
        for (handle, watcher) in &mut self.files.watchers.all {
            if watcher.offer(inode, event) {
                self.changed.push(*handle);
            }
        }
    }
}

fn event(mask: u32, is_directory: bool) -> Event<'static> {
    Event { mask: if is_directory { mask | IN_ISDIR } else { mask }, ..Event::default() }
}
