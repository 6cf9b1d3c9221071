//! The host on which a workspace's operations run. It adds what the disk contract does not model: owners, permissions,
//! and directories that are mounted or linked from another disk.

use super::access::Access;
use super::links::{self, Directory};
use contract::disk::{Stat, Storage};
use contract::host::{Host, Identity, Liveness};
use contract::timer::Alarm;
use contract::{Disk, DiskError, Duration, Fact, File, Open, Payload, Pid, ProcessId, Time, Wall};
use host::Local;
use host::local::Silent;
use host::storage::Resolver;
use rustix::fd::OwnedFd;
use rustix::fs::{AtFlags, Dir, Mode, OFlags};
use rustix::io::Errno;
use std::borrow::Cow;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

/// The maximum number of files that one session has open: its ticket, two of the ledger, and those being copied.
const OPEN_FILES_MAX: usize = 16;

/// This machine, with paths that are relative to the directory above the workspace.
pub(crate) struct Machine {
    local: Local,
    /// The workspace's directory.
    root: PathBuf,
    /// The last component of `root`.
    name: String,
    /// Whether `local` has opened `root` itself, because this user may not read the directory above.
    is_confined: bool,
    /// The device and inode of the directory above `root`, if `local` has opened that.
    parent_id: Option<(u64, u64)>,
    /// The number of files that are open.
    open_files: usize,
    /// The file that is open for reading. A file that is created meanwhile is its copy, and gets its permissions.
    source: Option<(File, PathBuf)>,
    /// The file that is being saved, whose permissions its draft gets.
    pub(crate) saving: Option<PathBuf>,
}

fn file_id(path: &Path) -> Option<(u64, u64)> {
    path.metadata().ok().map(|found| (found.dev(), found.ino()))
}

fn open_local(directory: &Path) -> io::Result<Local> {
    Local::open(directory, OPEN_FILES_MAX, Box::new(Silent))
}

/// `Turn::keep_names` creates and deletes `.touched`, which may be a user's file. The name is changed only on real disks,
/// because it is part of the fingerprints of simulated runs.
fn real_name(path: &str) -> Cow<'_, str> {
    path.strip_suffix("/.touched").map_or(path.into(), |directory| format!("{directory}/.stormproof-touched").into())
}

impl Machine {
    pub(crate) fn new(parent: &Path, name: &str) -> io::Result<Machine> {
        let root = parent.join(name);
        let parent_id = file_id(parent);
        let (mut local, is_confined) = match open_local(parent) {
            Err(error) if error.kind() == io::ErrorKind::PermissionDenied => (open_local(&root)?, true),
            opened => (opened?, false),
        };
        if rustix::process::geteuid().is_root() {
            let prefix = if is_confined { String::new() } else { format!("{name}/") };
            local.set_resolver(Box::new(CheckedLinks { root: root.clone(), prefix }));
        }
        Ok(Machine {
            local,
            root,
            name: name.to_owned(),
            is_confined,
            parent_id: parent_id.filter(|_| !is_confined),
            open_files: 0,
            source: None,
            saving: None,
        })
    }

    /// Whether this is as good as a new machine: it has no open file, and nobody has replaced its directory.
    pub(crate) fn is_reusable(&self) -> bool {
        self.open_files == 0 && self.parent_id.is_some() && self.parent_id == self.root.parent().and_then(file_id)
    }

    fn open_located(&mut self, path: &str, mode: Open) -> Result<File, DiskError> {
        self.local.storage().open(path, mode).inspect(|_| self.open_files += 1)
    }

    /// The part of `path` below the workspace's directory; `None` if it is not in there.
    fn below<'p>(&self, path: &'p str) -> Option<&'p str> {
        path.strip_prefix(&self.name)?.strip_prefix('/')
    }

    /// The form of `path` that `local` takes.
    fn locate<'p>(&self, path: &'p str) -> Result<&'p str, DiskError> {
        match self.is_confined {
            false => Ok(path),
            true if path == self.name => Ok("."),
            true => self.below(path).ok_or(disk_error(Errno::ACCESS)),
        }
    }

    /// The file whose permissions a new file gets. Those at the top level hold or describe the ledger's events.
    fn template(&self, below: &str) -> Option<PathBuf> {
        match &self.source {
            Some((_, source)) => Some(source.clone()),
            None if below.contains('/') => self.saving.clone(),
            None => Some(self.root.join("events.jsonl")),
        }
    }

    /// Opens the directory that contains `below`, and returns it with the last component.
    fn parent<'p>(&self, below: &'p str) -> Result<(Directory, &'p str), Errno> {
        let (parent, name) = below.rsplit_once('/').unwrap_or(("", below));
        Ok((links::open_directory(&self.root, parent.as_ref())?, name))
    }

    /// Creates a file with the attributes that it inherits.
    fn create(&self, below: &str) -> Result<(), Errno> {
        let access = Access::inherited(&self.root, self.template(below).as_deref()).ok_or(Errno::NOENT)?;
        let flags = OFlags::RDWR | OFlags::CREATE | OFlags::EXCL | OFlags::CLOEXEC;
        let (directory, name) = self.parent(below)?;
        let file = access.open(&directory.fd, name, flags)?;
        if !directory.is_foreign {
            // A file with the wrong owner could lock the right one out.
            access.apply(&file).inspect_err(|_| _ = rustix::fs::unlinkat(&directory.fd, name, AtFlags::empty()))?;
        }
        Ok(())
    }

    /// Gives the draft `from` the attributes of the file that it is about to replace, durably.
    fn keep_access(&self, from: &str, to: &str) -> Result<(), Errno> {
        let (Some(from), Some(to)) = (self.below(from), self.below(to)) else { return Ok(()) };
        let Some(access) = Access::of(&self.root.join(to)) else { return Ok(()) };
        let (Directory { fd, is_foreign: false }, name) = self.parent(from)? else { return Ok(()) };
        let draft = access.open(&fd, name, OFlags::RDONLY)?;
        // A file with a second name is no draft, but a ticket that takes over a lock.
        if rustix::fs::fstat(&draft)?.st_nlink == 1 && access.apply(&draft)? {
            rustix::fs::fsync(&draft)?;
        }
        Ok(())
    }

    /// Replaces a saved file on another file system, through a second draft beside it. The caller holds the file's lock.
    fn move_across(&mut self, from: &str, to: &str) -> Result<(), DiskError> {
        let draft = format!("{to}.stormproof-draft");
        let _ = self.unlink(&draft);
        let source = self.open(from, Open::Read)?;
        let copied = self.open(&draft, Open::CreateNew).and_then(|target| {
            let mut disk = Disk::new(self.local.storage());
            let written = disk.read_all(source).and_then(|bytes| disk.append_all(target, &bytes));
            let synced = written.and_then(|()| disk.sync(target));
            disk.close(target);
            synced
        });
        self.close(source);
        copied.inspect_err(|_| _ = self.unlink(&draft))?;
        // A rename that reports an error may have taken effect.
        if let Err(error) = self.rename(&draft, to)
            && self.unlink(&draft) != Err(DiskError::NotFound)
        {
            return Err(error);
        }
        // If the first draft stays, a repair removes it.
        let _ = self.unlink(from);
        Ok(())
    }

    /// Opens the directory `below`, which may be a symbolic link, in order to list or sync it.
    fn open_directory(&self, below: &str) -> Result<OwnedFd, Errno> {
        let directory = links::open_directory(&self.root, below.as_ref())?;
        rustix::fs::openat(&directory.fd, ".", OFlags::RDONLY | OFlags::CLOEXEC, Mode::empty())
    }
}

/// Makes root's calls go through [`links`].
#[derive(Debug)]
struct CheckedLinks {
    root: PathBuf,
    /// The start of the paths that are in `root`.
    prefix: String,
}

impl Resolver for CheckedLinks {
    fn open_directory(&self, path: &str) -> Result<Option<OwnedFd>, Errno> {
        let Some(below) = path.strip_prefix(&self.prefix) else { return Ok(None) };
        Ok(Some(links::open_directory(&self.root, below.as_ref())?.fd))
    }
}

impl Storage for Machine {
    fn open(&mut self, path: &str, mode: Open) -> Result<File, DiskError> {
        let path = &*real_name(path);
        let located = self.locate(path)?;
        let Some(below) = self.below(path) else { return self.open_located(located, mode) };
        if mode != Open::CreateNew {
            let existing = self.open_located(located, if mode == Open::Read { mode } else { Open::Write });
            if let (Ok(file), Open::Read) = (existing, mode) {
                self.source = Some((file, self.root.join(below)));
            }
            if (existing, mode) != (Err(DiskError::NotFound), Open::Create) {
                return existing;
            }
        }
        match self.create(below) {
            Err(Errno::EXIST) if mode == Open::Create => {}
            created => created.map_err(disk_error)?,
        }
        self.open_located(located, Open::Create)
    }

    fn close(&mut self, file: File) {
        self.open_files = self.open_files.saturating_sub(1);
        self.source.take_if(|(source, _)| *source == file);
        self.local.storage().close(file);
    }

    fn rename(&mut self, from: &str, to: &str) -> Result<(), DiskError> {
        self.keep_access(from, to).map_err(disk_error)?;
        let (old, new) = (self.locate(from)?, self.locate(to)?);
        let renamed = self.local.storage().rename(old, new);
        let is_in_state = |path| self.below(path).is_some_and(|below| below.starts_with("state/"));
        if renamed == Err(disk_error(Errno::XDEV)) && is_in_state(to) && !is_in_state(from) {
            return self.move_across(from, to);
        }
        renamed
    }

    fn mkdir(&mut self, path: &str) -> Result<(), DiskError> {
        let located = self.locate(path)?;
        self.local.storage().mkdir(located)?;
        if let (Some(below), Some(access)) = (self.below(path), Access::inherited(&self.root, None))
            && let (Directory { fd, is_foreign: false }, name) = self.parent(below).map_err(disk_error)?
        {
            access.open(&fd, name, OFlags::DIRECTORY).and_then(|made| access.apply(&made)).map_err(disk_error)?;
        }
        Ok(())
    }

    fn sync_dir(&mut self, path: &str) -> Result<(), DiskError> {
        let located = self.locate(path)?;
        match (self.local.storage().sync_dir(located), self.below(path)) {
            (Err(DiskError::NotDirectory), Some(link)) => {
                self.open_directory(link).and_then(rustix::fs::fsync).map_err(disk_error)
            }
            (synced, _) => synced,
        }
    }

    fn list(&mut self, path: &str) -> Result<Vec<String>, DiskError> {
        let located = self.locate(path)?;
        let Some(below) = self.below(path) else { return self.local.storage().list(located) };
        let mut names = Vec::new();
        for entry in self.open_directory(below).and_then(Dir::new).map_err(disk_error)? {
            names.push(entry.map_err(disk_error)?.file_name().to_string_lossy().into_owned());
        }
        names.retain(|name| name != "." && name != "..");
        names.sort();
        Ok(names)
    }

    fn rmdir(&mut self, path: &str) -> Result<(), DiskError> {
        self.locate(path).and_then(|path| self.local.storage().rmdir(path))
    }
    fn link(&mut self, existing: &str, to: &str) -> Result<(), DiskError> {
        let (existing, to) = (self.locate(existing)?, self.locate(to)?);
        self.local.storage().link(existing, to)
    }
    fn unlink(&mut self, path: &str) -> Result<(), DiskError> {
        self.locate(&real_name(path)).and_then(|path| self.local.storage().unlink(path))
    }
    fn stat(&mut self, path: &str) -> Result<Stat, DiskError> {
        self.locate(path).and_then(|path| self.local.storage().stat(path))
    }
    fn lock_shared(&mut self, file: File) -> Result<(), DiskError> {
        self.local.storage().lock_shared(file)
    }
    fn is_locked(&mut self, file: File) -> Result<bool, DiskError> {
        self.local.storage().is_locked(file)
    }
    fn append(&mut self, file: File, bytes: &[u8]) -> Result<usize, DiskError> {
        self.local.storage().append(file, bytes)
    }
    fn read_at(&mut self, file: File, offset: u64, into: &mut [u8]) -> Result<usize, DiskError> {
        self.local.storage().read_at(file, offset, into)
    }
    fn write_at(&mut self, file: File, offset: u64, bytes: &[u8]) -> Result<usize, DiskError> {
        self.local.storage().write_at(file, offset, bytes)
    }
    fn truncate(&mut self, file: File, len: u64) -> Result<(), DiskError> {
        self.local.storage().truncate(file, len)
    }
    fn len(&mut self, file: File) -> Result<u64, DiskError> {
        self.local.storage().len(file)
    }
    fn sync(&mut self, file: File) -> Result<(), DiskError> {
        self.local.storage().sync(file)
    }
}

impl Host for Machine {
    fn storage(&mut self) -> &mut dyn Storage {
        self
    }
    fn me(&self) -> ProcessId {
        self.local.me()
    }
    fn identity(&self) -> Identity {
        self.local.identity()
    }
    fn liveness(&self, pid: Pid) -> Liveness {
        self.local.liveness(pid)
    }
    fn now(&self) -> Time {
        self.local.now()
    }
    fn wall(&self) -> Wall {
        self.local.wall()
    }
    fn random(&mut self) -> u64 {
        self.local.random()
    }
    fn choose(&mut self, site: &'static str) -> bool {
        self.local.choose(site)
    }
    fn send(&mut self, _: ProcessId, _: Box<dyn Payload>) {}
    fn arm(&mut self, _: Alarm, _: Duration) {}
    fn mark(&mut self, _: Fact) {}
}

fn disk_error(errno: Errno) -> DiskError {
    match errno {
        Errno::NOSPC | Errno::DQUOT => DiskError::NoSpace,
        Errno::IO => DiskError::Io,
        Errno::ROFS => DiskError::ReadOnly,
        Errno::NOENT => DiskError::NotFound,
        Errno::EXIST => DiskError::Exists,
        Errno::INVAL => DiskError::Invalid,
        Errno::ISDIR => DiskError::IsDirectory,
        Errno::NOTDIR => DiskError::NotDirectory,
        Errno::MFILE | Errno::NFILE => DiskError::TooManyOpen,
        other => DiskError::Other(other.raw_os_error()),
    }
}
