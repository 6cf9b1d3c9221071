//! `open` and its flags.

use super::missing::belongs_to_kernel;
use super::paths::{Location, Lookup, Target, device};
use super::provided::{Provided, is_provided};
use super::special::Special;
use super::{Kind, OpenFile};
use crate::abi::syscall::PathAt;
use crate::linux::Os;
use crate::linux::call::{Call, Reply, Stop, decline, errno};
use crate::linux::descriptors::Object;
use crate::linux::ids::{FileId, Handle};
use contract::Open;
use contract::disk::{Stat, Storage};
use libc::{O_ACCMODE, O_CREAT, O_DIRECTORY, O_DSYNC, O_EXCL, O_NOFOLLOW, O_PATH, O_RDONLY, O_TMPFILE, O_TRUNC};

impl Os {
    pub(super) fn open_path(&mut self, call: &mut Call, path: PathAt<'_>, flags: i32, mode: i32) -> Reply {
        let flags = if flags & O_PATH == 0 { flags } else { flags & (O_PATH | O_DIRECTORY | O_NOFOLLOW) };
        let has = |wanted: i32| flags & wanted == wanted;
        if has(O_CREAT | O_DIRECTORY) {
            return errno(libc::EINVAL);
        }
        self.check_room(1)?;
        if self.setup.capabilities.has_stream_paths
            && let Some(descriptor) = named_descriptor(&path.text.to_string_lossy()?)
        {
            let handle = self.handle(descriptor).or(errno(libc::ENOENT))?;
            return self.duplicate(handle, 0);
        } else if let Some(handle) = self.stream_in_proc(&path.text.to_string_lossy()?) {
            return self.duplicate(handle, 0);
        }
        let lookup = if has(O_NOFOLLOW) || has(O_CREAT | O_EXCL) { Lookup::NoFollow } else { Lookup::Follow };
        let changes = flags & O_ACCMODE != O_RDONLY || has(O_TRUNC);
        let target = self.look_up(path, lookup)?;
        if has(O_CREAT) && belongs_to_kernel(&target.path) && is_provided(target.stat()?.inode) {
            return errno(libc::EACCES);
        }
        // An empty file must not silently take the place of a mounted one.
        let is_mounted =
            matches!(target.found.and_then(|stat| self.provided_inode(stat.inode)), Some(Provided::Mounted(_)));
        let target = if has(O_CREAT) && (has(O_TRUNC) || !is_mounted) { target.for_creation() } else { target };
        if has(O_CREAT) && target.has_slash {
            return errno(libc::EISDIR);
        } else if has(O_CREAT) && target.found.is_none() {
            let file = self.create_file(&target.path, mode)?;
            let inode = self.stat_path(&target.path)?.inode;
            return self.add_file(target, inode, Kind::Regular { file, syncs: has(O_DSYNC) }, flags);
        }
        let stat = target.stat()?;
        if has(O_CREAT | O_EXCL) && !target.is_for_facts() {
            return errno(libc::EEXIST);
        } else if has(O_DIRECTORY) && !stat.directory {
            return errno(libc::ENOTDIR);
        } else if has(O_TMPFILE) {
            return decline(libc::EOPNOTSUPP, "the flag O_TMPFILE");
        } else if let Some(object) = device(&target.path) {
            return self.open_device(object, flags);
        }
        let special = self.special(stat.inode);
        if changes && special.is_none() && !stat.directory {
            self.check_writable(&target.path)?;
        }
        let target = if changes && special.is_none() && !stat.directory { self.copy_up(target)? } else { target };
        let kind = match stat.directory {
            is_directory if has(O_PATH) => Kind::Path { is_directory },
            true if changes || has(O_CREAT) => return errno(libc::EISDIR),
            true => Kind::Directory(None),
            false if matches!(special, Some(Special::Link(_))) => return errno(libc::ELOOP),
            false if matches!(special, Some(Special::Fifo)) => {
                return self.open_fifo(call, stat.inode, target.path, flags);
            }
            false if special.is_some() => return errno(libc::ENXIO),
            false if target.is_read_only && changes => return errno(libc::EACCES),
            false if self.has_lower_contents(stat.inode) => self.open_provided(stat.inode)?,
            false => {
                self.note_if_forbidden(stat.inode, if changes { libc::S_IWUSR } else { libc::S_IRUSR });
                let file = self.outside.open(&target.path, if changes { Open::Write } else { Open::Read })?;
                if has(O_TRUNC) {
                    self.empty_file(file, stat).inspect_err(|_| self.outside.close(file))?;
                    self.notify_path(&target.path, stat, libc::IN_MODIFY);
                }
                // `O_SYNC` includes the bit of `O_DSYNC`.
                Kind::Regular { file, syncs: has(O_DSYNC) }
            }
        };
        self.add_file(target, stat.inode, kind, flags)
    }

    /// The pipe or the like that a path such as `/proc/self/fd/3` stands for. The link itself leads only to a file.
    fn stream_in_proc(&self, path: &str) -> Option<Handle> {
        let handle = self.handle(path.strip_prefix("/proc/self/fd/")?.parse().ok()?).ok()?;
        matches!(self.descriptors[handle].object, Object::Socket(id) if self.net.is_pipe(id)).then_some(handle)
    }

    fn open_device(&mut self, object: Object, flags: i32) -> Reply {
        let is_healed_device = matches!(object, Object::Healed);
        if is_healed_device && !self.outside.is_simulated {
            return errno(libc::ENODEV);
        }
        let opened = self.open_object(object, flags)?;
        if is_healed_device && self.outside.ask_machine(|machine| machine.is_healed().into()) == 0 {
            self.descriptors.await_healing(opened.handle);
        }
        Ok(opened.descriptor)
    }

    fn create_file(&mut self, path: &str, mode: i32) -> Result<contract::File, Stop> {
        self.check_writable(path)?;
        self.check_not_bytecode(path)?;
        self.prepare_parent(path)?;
        let created = self.outside.open(path, Open::Create);
        self.note_created(path, mode);
        Ok(created?)
    }

    fn empty_file(&mut self, file: contract::File, stat: Stat) -> Result<(), Stop> {
        if stat.len > 0 {
            self.outside.truncate(file, 0)?;
        }
        self.note_modified(stat.inode);
        Ok(())
    }

    fn add_file(&mut self, target: Target, inode: u64, kind: Kind, flags: i32) -> Reply {
        let open = &mut self.files.open;
        let at = open.iter().position(Option::is_none).unwrap_or(open.len());
        open.resize_with(open.len().max(at + 1), || None);
        let location = Location { path: target.path, is_removed: false };
        open[at] = Some(OpenFile { location, inode, offset: 0, kind, is_writable: flags & O_ACCMODE != O_RDONLY });
        self.notify_open(FileId(at), libc::IN_OPEN);
        Ok(self.open_object(Object::File(FileId(at)), flags)?.descriptor)
    }
}

/// The descriptor that a path such as `/dev/stdin` or `/dev/fd/7` stands for.
fn named_descriptor(path: &str) -> Option<i32> {
    match path.strip_prefix("/dev/")? {
        "stdin" => Some(0),
        "stdout" => Some(1),
        "stderr" => Some(2),
        other => other.strip_prefix("fd/")?.parse().ok(),
    }
}
