//! The files of this machine that the executables of a node can read.

use crate::bytecode::{self, Compiled};
use crate::leftovers::{self, Leftovers};
use crate::{root, shortage};
use contract::program::{Container, Image, Inode, MountBase};
use scenario::{Aspect, PROJECT, hash_file, resolve_in};
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fs::Metadata;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

/// `/etc/ld.so.cache` is not among them, because every installation of a library would change all runs.
const SYSTEM: [&str; 7] = ["bin", "etc/alternatives", "etc/ssl/certs", "lib", "lib64", "sbin", "usr"];
/// Directories that every Linux has, and that start empty.
const EMPTY: [&str; 8] = ["dev", "dev/shm", "home", "run", "var/lib", "var/log", "var/run", "var/tmp"];

pub(crate) struct Mounts {
    /// Absolute paths of this machine, by their paths on the node.
    sources: BTreeMap<String, PathBuf>,
    /// The mounts that show a folder of some image, or nothing, by their paths on the node.
    grafts: BTreeMap<String, Option<(Arc<Image>, String)>>,
    /// What lies below them, in place of this machine's system folders.
    image: Option<Arc<Image>>,
    /// The directories that exist in any case.
    empty: Vec<String>,
    /// The real paths of the folders that have another path on the node, each with that path.
    moved: Vec<(String, String)>,
    /// The folder that nodes may change, each in its own overlay.
    writable: Option<&'static str>,
    /// By the mounts whose old databases are hidden.
    leftovers: BTreeMap<String, Leftovers>,
    /// A program asks about the same directories many times.
    known: Mutex<BTreeMap<String, Option<Mounted>>>,
}

#[derive(Clone)]
pub(crate) enum Mounted {
    File(Arc<HostFile>),
    Link(String),
    Directory,
}

pub(crate) struct HostFile {
    pub source: PathBuf,
    pub metadata: Metadata,
    /// What the node sees in place of the contents of `source`.
    pub compiled: Option<Compiled>,
    /// Whether the digest of an image covers it, with its time.
    pub is_pinned: bool,
}

impl Mounts {
    /// `own` are the files of this machine that come along with the programs, and `named` those of the key `mounts`.
    pub fn new(
        container: Option<&Container>,
        own: &BTreeMap<String, PathBuf>,
        named: &BTreeMap<String, PathBuf>,
    ) -> io::Result<Mounts> {
        let (sources, grafts, moved, leftovers, known) = Default::default();
        let empty = EMPTY.map(str::to_owned).into();
        let mut mounts = Mounts { sources, grafts, image: None, empty, moved, writable: None, leftovers, known };
        if let Some(container) = container {
            return mounts.add_container(container, named).map(|()| mounts);
        }
        let system = BTreeMap::from(SYSTEM.map(|path| (path.to_owned(), Path::new("/").join(path))));
        let is_replaced = |target: &str| {
            named
                .iter()
                .any(|(above, source)| Path::new(target).strip_prefix(above).is_ok_and(|it| source.join(it).exists()))
        };
        let kept =
            system.iter().chain(own).filter(|(target, source)| !(is_in_place(target, source) && is_replaced(target)));
        kept.chain(named).try_for_each(|(target, source)| mounts.add(target, source))?;
        Ok(mounts)
    }

    fn add_container(&mut self, container: &Container, named: &BTreeMap<String, PathBuf>) -> io::Result<()> {
        let Container { image, workdir, mounts, .. } = container;
        self.image = Some(Arc::clone(image));
        self.empty = ["dev", "dev/shm", workdir].into_iter().filter(|it| !it.is_empty()).map(str::to_owned).collect();
        self.sources = root::moved_files(image);
        for mount in mounts {
            let target = mount.target.clone();
            match &mount.base {
                MountBase::File(source) => _ = self.sources.insert(target, std::path::absolute(source)?),
                MountBase::Folder(source) => {
                    self.leftovers.insert(target.clone(), Leftovers::of(&std::path::absolute(source)?));
                    self.sources.insert(target, std::path::absolute(source)?);
                }
                MountBase::Image(image, path) => _ = self.grafts.insert(target, Some((image.clone(), path.clone()))),
                MountBase::Empty => _ = self.grafts.insert(target, None),
            }
        }
        self.empty.extend(self.grafts.keys().cloned());
        for (target, source) in named {
            let target = resolve_in(&image.root, target);
            self.grafts.remove(&target);
            self.sources.insert(target, std::path::absolute(source)?);
        }
        Ok(())
    }

    fn add(&mut self, target: &str, source: &Path) -> io::Result<()> {
        self.sources.insert(target.to_owned(), std::path::absolute(source)?);
        if let Some(real) = source.canonicalize().ok().filter(|real| real.is_dir())
            && let Some(real) = real.to_str().and_then(|real| real.strip_prefix('/'))
            && real != target
            && !SYSTEM.contains(&target)
        {
            self.moved.push((real.to_owned(), target.to_owned()));
        }
        Ok(())
    }

    /// Lets nodes change the folder that is mounted as the project, and hides its old databases.
    pub fn mark_project(&mut self) {
        self.writable = Some(PROJECT);
        self.leftovers.extend(self.sources.get(PROJECT).map(|project| (PROJECT.to_owned(), Leftovers::of(project))));
    }

    pub fn is_writable(&self, path: &str) -> bool {
        if self.image.is_some() {
            return root::covers(path) || root::EDITABLE.contains(&path) || self.target(path).is_some();
        }
        let below = self.writable.and_then(|folder| path.strip_prefix(folder));
        below.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
    }

    /// The owner and the mode that an image gives a path, if that shows there.
    pub fn image_inode(&self, path: &str) -> Option<Inode> {
        let (image, path) = self.in_image(path)?;
        image.owners.get(&*path).copied()
    }

    /// The image that shows at a path, and its own name for that.
    fn in_image<'p>(&self, path: &'p str) -> Option<(&Image, Cow<'p, str>)> {
        let Some(target) = self.target(path) else { return Some((self.image.as_ref()?, path.into())) };
        let (image, folder) = self.grafts.get(target)?.as_ref()?;
        Some((image, [folder, &path[target.len()..]].concat().into()))
    }

    /// Where the node has the file with this absolute path of this machine, if it has nothing at that path itself.
    ///
    /// pip writes such paths into the `#!` lines of commands, and into the `.pth` files of editable packages.
    pub fn relocate(&self, path: &str) -> Option<String> {
        let path = path.strip_prefix('/')?;
        self.moved.iter().find_map(|(real, target)| {
            let below = path.strip_prefix(real).filter(|rest| rest.is_empty() || rest.starts_with('/'))?;
            let moved = format!("{target}{below}");
            // Any other path, such as `/tmp` or that of mounted data, may have a meaning of its own on the node.
            let is_project = target == PROJECT && real.contains('/') && self.source(path).is_none();
            let is_meant = is_project || path.contains("/bin/") && self.look_up(&moved).is_some();
            (is_meant && self.look_up(path).is_none()).then(|| format!("/{moved}"))
        })
    }

    /// The database in the project because of which a node does not see this path. One that is mounted itself shows.
    pub fn old_database<'p>(&self, path: &'p str) -> Option<&'p Path> {
        let target = self.target(path)?;
        self.leftovers.get(target)?.around(path.get(target.len() + 1..)?.as_ref())
    }

    /// Whether a node does not see this file, because it may hold real secrets. One that is mounted itself shows.
    pub fn is_private(&self, path: &str) -> bool {
        let target = self.target(path).filter(|target| *target != path && !SYSTEM.contains(target));
        let is_private = |(target, source): (&str, PathBuf)| leftovers::is_private_env(&self.sources[target], &source);
        path.contains(".env") && target.zip(self.source(path)).is_some_and(is_private)
    }

    /// The innermost mount that has this path.
    fn target<'p>(&self, path: &'p str) -> Option<&'p str> {
        let mut target = path;
        while !self.sources.contains_key(target) && !self.grafts.contains_key(target) {
            target = target.rsplit_once('/')?.0;
        }
        Some(target)
    }

    fn source(&self, path: &str) -> Option<PathBuf> {
        let target = self.target(path)?;
        let source = self.sources.get(target)?;
        Some(path.get(target.len() + 1..).map_or_else(|| source.clone(), |below| source.join(below)))
    }

    /// The next names on the way from a directory to what is mounted below it.
    fn leads<'m>(&'m self, directory: &'m str) -> impl Iterator<Item = &'m str> {
        self.sources.keys().chain(&self.empty).map(String::as_str).filter_map(move |target| {
            let below =
                if directory.is_empty() { target } else { target.strip_prefix(directory)?.strip_prefix('/')? };
            below.split('/').next()
        })
    }

    /// `path` has no links but its last name. Devices, pipes and sockets do not show.
    pub fn look_up(&self, path: &str) -> Option<Mounted> {
        // Servers poll these files, and nothing is mounted there as a rule.
        if path.starts_with("proc/") && !self.sources.keys().any(|target| target.starts_with("proc")) {
            return None;
        } else if self.target(path).is_none() && (self.image.is_none() || !root::covers(path)) {
            return self.implied_directory(path);
        }
        let known = || self.known.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(mounted) = known().get(path) {
            return mounted.clone();
        }
        let mounted = match self.source(path) {
            Some(source) => self.examine(path, source),
            None if self.is_behind_link(path) => None,
            None if self.grafts.contains_key(path) => Some(Mounted::Directory),
            None => {
                let found = self.in_image(path).and_then(|(image, path)| root::examine(image, &path));
                found.or_else(|| self.implied_directory(path))
            }
        };
        known().insert(path.to_owned(), mounted.clone());
        mounted
    }

    fn implied_directory(&self, path: &str) -> Option<Mounted> {
        (self.empty.iter().any(|it| it == path) || self.leads(path).next().is_some()).then_some(Mounted::Directory)
    }

    /// A directory on the node's disk may hide a link of the image, and this machine would follow that out of it.
    fn is_behind_link(&self, path: &str) -> bool {
        path.rsplit_once('/').is_some_and(|(parent, _)| !matches!(self.look_up(parent), Some(Mounted::Directory)))
    }

    fn examine(&self, path: &str, source: PathBuf) -> Option<Mounted> {
        Aspect::Entry.note(&source);
        let is_shown = |_: &Metadata| self.old_database(path).is_none() && !self.is_private(path);
        let Some(mut metadata) = source.symlink_metadata().ok().filter(is_shown) else {
            // The interpreter that makes bytecode runs on this machine, and is not that of an image.
            return match self.leads(path).next() {
                Some(_) => Some(Mounted::Directory),
                None if self.image.is_some() => None,
                None if bytecode::is_folder(&source) => Some(Mounted::Directory),
                None => self.bytecode(path),
            };
        };
        if metadata.is_symlink() {
            let target = source.read_link().ok()?.to_str()?.to_owned();
            let found = source.metadata().ok();
            if self.is_link_on_node(path, &target, found.as_ref()) {
                return Some(Mounted::Link(target));
            }
            metadata = found?;
        }
        if metadata.is_dir() {
            return Some(Mounted::Directory);
        }
        metadata
            .is_file()
            .then(|| Mounted::File(Arc::new(HostFile { source, metadata, compiled: None, is_pinned: false })))
    }

    /// Whether a link is followed on the node. Otherwise it stands for what it leads to on this machine: `found`.
    fn is_link_on_node(&self, path: &str, target: &str, found: Option<&Metadata>) -> bool {
        let followed = followed(path, target);
        let there = self.source(&followed).and_then(|there| there.metadata().ok());
        // Whoever mounts a link means its target.
        let is_named = self.sources.get(path).is_some_and(|source| !is_in_place(path, source));
        match (found, there) {
            _ if self.image.is_some() => !is_named,
            _ if Path::new(&followed).starts_with(path) => false,
            (Some(found), Some(there)) if is_named => (there.dev(), there.ino()) == (found.dev(), found.ino()),
            (_, Some(_)) => true,
            // The node may yet create the target of a dangling link.
            (None, None) => {
                self.is_writable(path) || self.target(path).is_some_and(|it| !is_in_place(it, &self.sources[it]))
            }
            (Some(_), None) => false,
        }
    }

    /// The bytecode for a module of a virtualenv, at a path that this machine lacks. No listing shows it.
    fn bytecode(&self, path: &str) -> Option<Mounted> {
        let (module, tag) = bytecode::source_of(path)?;
        let Mounted::File(file) = self.examine(&module, self.source(&module)?)? else { return None };
        let compiled = Some(bytecode::compile(&file, module, tag)?);
        Some(Mounted::File(Arc::new(HostFile { compiled, ..Arc::into_inner(file)? })))
    }

    /// The entries of a directory, in any order.
    pub fn names(&self, directory: &str) -> Vec<String> {
        let in_image = self.in_image(directory);
        let is_pinned = in_image.as_ref().is_some_and(|(image, _)| image.digest.is_some());
        let source = self.source(directory).or_else(|| in_image.map(|(image, path)| image.root.join(&*path)));
        source.iter().filter(|_| !is_pinned).for_each(|source| Aspect::Listing.note(source));
        let entries =
            source.and_then(|source| source.read_dir().inspect_err(shortage::check).ok()).into_iter().flatten();
        let mut names: Vec<String> = entries.filter_map(|entry| entry.ok()?.file_name().into_string().ok()).collect();
        names.extend(self.leads(directory).map(str::to_owned));
        names.retain(|name| self.look_up(format!("{directory}/{name}").trim_start_matches('/')).is_some());
        names
    }
}

/// Whether a mount has the same path on the node as on this machine.
fn is_in_place(target: &str, source: &Path) -> bool {
    source.strip_prefix("/").is_ok_and(|it| it == Path::new(target))
}

/// Where the link at `path` leads on the node.
fn followed(path: &str, target: &str) -> String {
    let mut names: Vec<&str> = if target.starts_with('/') { Vec::new() } else { path.split('/').collect() };
    names.pop();
    for name in target.split('/') {
        match name {
            "" | "." => {}
            ".." => _ = names.pop(),
            name => names.push(name),
        }
    }
    names.join("/")
}

impl HostFile {
    /// Its size on a node.
    pub fn len(&self) -> u64 {
        self.compiled.as_ref().map_or(self.metadata.len(), Compiled::len)
    }

    /// A hash of the contents of `source`. Each version of a file is read once in a sweep.
    pub fn hash(&self) -> io::Result<u64> {
        static HASHES: Mutex<BTreeMap<[u64; 5], u64>> = Mutex::new(BTreeMap::new());
        let it = &self.metadata;
        let version = [it.dev(), it.ino(), it.len(), it.ctime() as u64, it.ctime_nsec() as u64];
        let mut hashes = HASHES.lock().unwrap_or_else(PoisonError::into_inner);
        let hash = hashes.get(&version).map_or_else(|| hash_file(&self.source, it.len()), |hash| Ok(*hash))?;
        hashes.insert(version, hash);
        Aspect::Contents.note_as(&self.source, || hash);
        Ok(hash)
    }
}
