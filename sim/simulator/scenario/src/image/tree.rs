//! The file system of an image, in memory. Only the contents of its files are elsewhere.

use super::error::Problem;
use contract::program::Inode;
use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::fs::{self, FileTimes, Permissions};
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

/// Linux follows as many links in one path.
pub(super) const LINKS_MAX: usize = 40;
/// Leaves room for the cache's own path within Linux's 4,096 bytes.
const PATH_BYTES_MAX: usize = 3072;
const NAME_BYTES_MAX: usize = 255;
const DEPTH_MAX: usize = 128;
const NODES_MAX: usize = 2_000_000;

type Name = Vec<u8>;

#[derive(Clone)]
pub(super) struct Node {
    pub kind: Kind,
    pub inode: Inode,
    pub modified: SystemTime,
    /// The last layer that has added this node or one below it. Whiteouts hide only what lower layers have added.
    pub layer: usize,
}

#[derive(Clone)]
pub(super) enum Kind {
    Folder(BTreeMap<Name, Node>),
    /// The number of its contents, which hard links share.
    File(usize),
    Link(Vec<u8>),
    /// A device or a pipe. It replaces what was there, but is not unpacked.
    Special,
}

impl Node {
    /// A folder that has no entry of its own.
    fn implied() -> Node {
        let inode = Inode { uid: 0, gid: 0, mode: 0o755 };
        Node { kind: Kind::Folder(BTreeMap::new()), inode, modified: SystemTime::UNIX_EPOCH, layer: 0 }
    }

    /// Removes what lower layers have put below this node, and returns whether the node itself stays.
    fn hide_below(&mut self, layer: usize) -> bool {
        if let Kind::Folder(children) = &mut self.kind {
            children.retain(|_, child| child.layer == layer && child.hide_below(layer));
        }
        self.layer == layer
    }
}

/// The names in an archive's path, without `.` and `..`. As for `tar`, a leading slash means nothing.
pub(super) fn parts(path: &[u8]) -> Result<Vec<&[u8]>, Problem> {
    let mut parts = Vec::new();
    for part in path.split(|byte| *byte == b'/') {
        match part {
            b"" | b"." => {}
            b".." => _ = parts.pop().ok_or_else(|| Problem::LeadsOutside(shown(path)))?,
            _ => parts.push(part),
        }
    }
    check_size(&parts)?;
    Ok(parts)
}

fn check_size(parts: &[impl AsRef<[u8]>]) -> Result<(), Problem> {
    let lengths = || parts.iter().map(|part| part.as_ref().len());
    if parts.len() > DEPTH_MAX
        || lengths().sum::<usize>() + parts.len() > PATH_BYTES_MAX
        || lengths().any(|len| len > NAME_BYTES_MAX)
    {
        return Err(Problem::TooLarge(format!(
            "{DEPTH_MAX} names and {PATH_BYTES_MAX} bytes in a path, and {NAME_BYTES_MAX} bytes in a name"
        )));
    }
    Ok(())
}

pub(super) fn shown(path: &[u8]) -> String {
    String::from_utf8_lossy(path).into_owned()
}

pub(super) struct Tree {
    root: Node,
    /// How many nodes were ever added.
    added: usize,
}

impl Tree {
    pub fn new() -> Tree {
        Tree { root: Node::implied(), added: 0 }
    }

    /// Adds a node, or replaces one. A folder that replaces a folder keeps its children.
    pub fn add(&mut self, path: &[&[u8]], mut node: Node) -> Result<(), Problem> {
        let path = self.resolve(path, false)?;
        let mut place = &mut self.root;
        for name in &path {
            place.layer = node.layer;
            let Kind::Folder(children) = &mut place.kind else {
                return Err(Problem::Damaged(format!("{} is below a file", shown(&path.join(&b'/')))));
            };
            place = children.entry(name.clone()).or_insert_with(|| {
                self.added += 1;
                Node::implied()
            });
        }
        match (&mut place.kind, &mut node.kind) {
            (Kind::Folder(old), Kind::Folder(new)) => std::mem::swap(old, new),
            _ if path.is_empty() => return Err(Problem::Damaged("its root is no folder".into())),
            _ => {}
        }
        *place = node;
        if self.added > NODES_MAX { Err(Problem::TooLarge(format!("{NODES_MAX} files"))) } else { Ok(()) }
    }

    /// The node that a hard link with this target shares.
    pub fn linked(&mut self, target: &[&[u8]]) -> Result<Node, Problem> {
        let path = self.resolve(target, false)?;
        let node = self.find(&path).filter(|node| !matches!(node.kind, Kind::Folder(_)));
        let missing =
            || Problem::Damaged(format!("a hard link leads to {}, which is no file", shown(&target.join(&b'/'))));
        node.cloned().ok_or_else(missing)
    }

    /// Applies a whiteout of one name in a folder, or of all.
    pub fn hide(&mut self, folder: &[&[u8]], name: Option<&[u8]>, layer: usize) -> Result<(), Problem> {
        let folder = self.resolve(folder, true)?;
        match (self.find(&folder), name) {
            (Some(Node { kind: Kind::Folder(children), .. }), Some(name)) => {
                if children.get_mut(name).is_some_and(|child| !child.hide_below(layer)) {
                    children.remove(name);
                }
            }
            (Some(folder), None) => _ = folder.hide_below(layer),
            _ => {}
        }
        Ok(())
    }

    fn find(&mut self, path: &[Name]) -> Option<&mut Node> {
        path.iter().try_fold(&mut self.root, |node, name| match &mut node.kind {
            Kind::Folder(children) => children.get_mut(name),
            _ => None,
        })
    }

    /// Follows the links in a path as a process in the container would, for which `..` ends at the root.
    fn resolve(&self, path: &[&[u8]], follows_last: bool) -> Result<Vec<Name>, Problem> {
        let (mut done, mut links) = (Vec::<(&[u8], Option<&Node>)>::new(), 0);
        let mut rest = Vec::from_iter(path.iter().rev().copied());
        while let Some(name) = rest.pop() {
            let node = match done.last().map_or(Some(&self.root), |(_, node)| *node) {
                Some(Node { kind: Kind::Folder(children), .. }) => children.get(name),
                _ => None,
            };
            match (name, node) {
                (b"" | b".", _) => {}
                (b"..", _) => _ = done.pop(),
                (_, Some(Node { kind: Kind::Link(target), .. })) if follows_last || !rest.is_empty() => {
                    links += 1;
                    if links > LINKS_MAX {
                        return Err(Problem::Damaged(format!("{} is in a loop of links", shown(&path.join(&b'/')))));
                    }
                    if target.starts_with(b"/") {
                        done.clear();
                    }
                    rest.extend(target.rsplit(|byte| *byte == b'/'));
                }
                _ => done.push((name, node)),
            }
        }
        let names = Vec::from_iter(done.into_iter().map(|(name, _)| name.to_vec()));
        check_size(&names)?;
        Ok(names)
    }

    /// Creates `root`, and moves the files' contents there from the folder `contents`. Returns the inode of each path.
    pub fn write(&self, root: &Path, contents: &Path) -> io::Result<Vec<(String, Inode)>> {
        let mut writer = Writer { root, contents, moved: BTreeMap::new(), inodes: Vec::new() };
        writer.write(&self.root, Path::new(""))?;
        Ok(writer.inodes)
    }
}

struct Writer<'a> {
    root: &'a Path,
    contents: &'a Path,
    /// Where the contents with each number are now.
    moved: BTreeMap<usize, PathBuf>,
    inodes: Vec<(String, Inode)>,
}

impl Writer<'_> {
    /// Every folder above `path` was created here, so the path passes through no link.
    fn write(&mut self, node: &Node, path: &Path) -> io::Result<()> {
        let place = self.root.join(path);
        // The user can read and remove everything, and nobody gains a privilege or may write.
        let mode = node.inode.mode & 0o755;
        if !matches!(node.kind, Kind::Special) {
            self.inodes.push((path.to_string_lossy().into_owned(), node.inode));
        }
        match &node.kind {
            Kind::Special => return Ok(()),
            Kind::Link(target) => std::os::unix::fs::symlink(OsStr::from_bytes(target), &place)?,
            Kind::File(number) if let Some(first) = self.moved.get(number) => return fs::hard_link(first, place),
            Kind::File(number) => {
                let staged = self.contents.join(number.to_string());
                fs::set_permissions(
                    &staged,
                    Permissions::from_mode(mode | if mode & 0o111 == 0 { 0o600 } else { 0o700 }),
                )?;
                fs::rename(staged, &place)?;
                self.moved.insert(*number, place.clone());
            }
            Kind::Folder(children) => {
                fs::create_dir(&place)?;
                fs::set_permissions(&place, Permissions::from_mode(mode | 0o700))?;
                for (name, child) in children {
                    self.write(child, &path.join(OsStr::from_bytes(name)))?;
                }
            }
        }
        fs::set_times_nofollow(place, FileTimes::new().set_modified(node.modified))
    }
}
