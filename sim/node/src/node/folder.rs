//! A node's folder: its identity, its lock, its disk, its log, and what it says of itself.
//!
//! | file | content |
//! |---|---|
//! | `node.toml` | to which cluster and node the folder belongs, its format, and how often the node was started |
//! | `lock` | locked by the running node; holds its process id |
//! | `access.key` | new at each start; whoever can read it is [admitted](host::owner) |
//! | `disk/` | the data of the node's processes, and the [stamp](contract::admission) that identifies it |
//! | `roster` | the stamps of the cluster's disks |
//! | `status.json` | the state of the running node, written every second |
//! | `damage1.json`, `inventory2.json` | known damage, and the log files and their ends at the last clean stop; see `damage` |
//! | `recordings/` | see [`super::recordings`] |
//! | `node.log` | what it wrote when `stormproof cluster` started it |
//! | `staged/`, `undelivered/`, `restoring` | a restore that has not finished |
//! | `replaced-N/` | the data that `cluster restore` or `cluster replace` set aside |

use super::{StartError, directory};
use serde::{Deserialize, Serialize};
use std::fs::{File, OpenOptions, TryLockError};
use std::io::{self, Read, Write};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

/// The format of the folder. It rises when an older program could not read what a newer one wrote.
const FORMAT: u32 = 1;
/// A node does not start while its folder has this file.
pub(crate) const RESTORING: &str = "restoring";
/// Marks a node's folder in a backup, so that it does not start if it is copied back by hand.
pub(crate) const BACKUP: &str = "backup-part";
/// A disk with fewer free bytes counts as full.
const FREE_MIN: u64 = 1 << 20;
/// How long to wait for a lock: someone who looks whether the node runs has it for a moment.
const LOCK_TIMEOUT: Duration = Duration::from_secs(1);
/// A file that we wrote is no longer than this, in bytes.
const SMALL_FILE: u64 = 1 << 16;

/// The folder of a running node. Others cannot use it until this is dropped.
#[derive(Debug)]
pub struct Folder {
    path: PathBuf,
    identity: Identity,
    _lock: File,
}

/// The content of `node.toml`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Identity {
    format: u32,
    cluster: String,
    node: String,
    incarnation: u32,
}

/// Why a folder cannot be used, and what to do.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct FolderError(pub String);

/// The status that a running node publishes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Status {
    /// Its process id.
    pub pid: u32,
    /// When its OS process started, in seconds since 1970.
    pub since: u64,
    /// How often the node was started, ever.
    pub incarnation: u32,
    /// Whether it can do its work.
    pub ready: bool,
    /// Its most important numbers.
    pub says: String,
}

impl Folder {
    /// Locks the folder for `node` of `cluster`. Makes it if it is missing.
    ///
    /// # Errors
    /// If it is in use, belongs to another node, or was written by a newer program.
    pub fn claim(path: &Path, cluster: &str, node: &str) -> Result<Folder, FolderError> {
        Folder::claim_to_start(path, cluster, node).map_err(|error| FolderError(error.to_string()))
    }

    pub(crate) fn claim_to_start(path: &Path, cluster: &str, node: &str) -> Result<Folder, StartError> {
        let shown = path.display();
        let failed = |error: io::Error| StartError::System(format!("cannot use {shown}: {error}"));
        make(path).map_err(failed)?;
        let lock = lock(path).map_err(failed)?.ok_or_else(|| {
            let holder = holder(path).map_or_default(|pid| format!(" by process {pid}"));
            StartError::InUse(format!("{shown} is in use{holder}: stop that node first, or run another one"))
        })?;
        let identity = identify(path, cluster, node).map_err(|flaw| StartError::Invalid(format!("{shown} {flaw}")))?;
        Ok(Folder { path: path.to_owned(), identity, _lock: lock })
    }

    /// Counts another start of the node, durably, and returns its number, from 1.
    ///
    /// # Errors
    /// If the disk does not take it. A full disk fails only the first start.
    pub fn begin(&mut self) -> Result<u32, FolderError> {
        let next = Identity { incarnation: self.identity.incarnation.saturating_add(1), ..self.identity.clone() };
        let written = match next.save(&self.path) {
            // A power loss could destroy a file that is overwritten in place, and the number only labels logs and metrics.
            Err(error) if is_out_of_space(&error) && !is_new(&self.path) => Ok(()),
            written => written,
        };
        written.map_err(|error| FolderError(format!("cannot write {}/node.toml: {error}", self.path.display())))?;
        self.identity = next;
        Ok(self.identity.incarnation)
    }

    /// Where the node's processes keep their data.
    pub fn disk(&self) -> PathBuf {
        self.path.join("disk")
    }

    pub(crate) fn is_full(&self) -> bool {
        free_bytes(&self.disk()).is_some_and(|free| free < FREE_MIN)
    }

    /// The folder itself.
    pub fn path(&self) -> &Path {
        &self.path
    }
}

pub(crate) fn free_bytes(path: &Path) -> Option<u64> {
    rustix::fs::statvfs(path).ok().map(|space| space.f_bavail.saturating_mul(space.f_frsize))
}

/// Whether no node has used the folder.
pub(crate) fn is_new(path: &Path) -> bool {
    !path.join("node.toml").exists()
}

/// Writes `node.toml` anew. The number of starts is kept if it is readable.
pub(crate) fn reset(path: &Path, cluster: &str, node: &str) -> io::Result<()> {
    let incarnation = identify(path, cluster, node).map_or(0, |identity| identity.incarnation);
    Identity { format: FORMAT, cluster: cluster.to_owned(), node: node.to_owned(), incarnation }.save(path)
}

/// Durably makes a folder, unless it exists, into which no other user can look.
pub(crate) fn make(path: &Path) -> io::Result<()> {
    directory::make_durably(&std::path::absolute(path)?, 0o700)
}

/// Shows others the state of the node that runs in the folder `path`.
///
/// # Errors
/// If the disk does not take it, which the node survives.
pub fn show(path: &Path, status: &Status) -> io::Result<()> {
    write_status(path, status)
}

pub(crate) fn write_status(path: &Path, status: &impl Serialize) -> io::Result<()> {
    let path = path.join("status.json");
    let bytes = serde_json::to_vec(status)?;
    match replace(&path, &bytes, false) {
        // Overwriting needs no space.
        Err(error) if is_out_of_space(&error) && path.exists() => {
            overwrite(&OpenOptions::new().write(true).open(&path)?, &bytes)
        }
        replaced => replaced,
    }
}

/// The process that uses the folder; `None` if no node runs there.
pub fn holder(path: &Path) -> Option<u32> {
    let lock = File::open(path.join("lock")).ok()?;
    match lock.try_lock_shared() {
        Err(TryLockError::WouldBlock) => {}
        _ => return None,
    }
    let mut text = String::new();
    (&lock).take(SMALL_FILE).read_to_string(&mut text).ok()?;
    text.trim().parse().ok()
}

/// The latest status of the node in that folder, and its age.
pub fn status(path: &Path) -> Option<(Status, Duration)> {
    let path = path.join("status.json");
    let status = serde_json::from_slice(&std::fs::read(&path).ok()?).ok()?;
    let age = path.metadata().ok()?.modified().ok()?.elapsed().unwrap_or_default();
    Some((status, age))
}

/// The locked lock file with our process id in it; `None` if a running node has it.
fn lock(path: &Path) -> io::Result<Option<File>> {
    let Some(file) = reserve(path)? else { return Ok(None) };
    match overwrite(&file, format!("{}\n", std::process::id()).as_bytes()) {
        Err(error) if is_out_of_space(&error) => {
            tracing::warn!(%error, "cannot record the process id, so `cluster` commands will not find this node");
        }
        written => written?,
    }
    Ok(Some(file))
}

/// The same without a process id, so that the holder is not taken for the node.
pub(crate) fn reserve(path: &Path) -> io::Result<Option<File>> {
    let file = OpenOptions::new().create(true).truncate(false).read(true).write(true).open(path.join("lock"))?;
    let started = Instant::now();
    loop {
        match file.try_lock() {
            Ok(()) => break,
            Err(TryLockError::WouldBlock) if started.elapsed() > LOCK_TIMEOUT => return Ok(None),
            Err(TryLockError::WouldBlock) => std::thread::sleep(Duration::from_millis(20)),
            Err(TryLockError::Error(error)) => return Err(error),
        }
    }
    // Truncating gives up the file's block, which a full disk may not give back.
    overwrite(&file, b"").or_else(|_| file.set_len(0))?;
    Ok(Some(file))
}

fn read_identity(path: &Path) -> io::Result<Option<String>> {
    match File::open(path) {
        Ok(file) => {
            let mut text = String::new();
            file.take(SMALL_FILE).read_to_string(&mut text)?;
            Ok(Some(text))
        }
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error),
    }
}

/// Why a node cannot use a folder.
#[derive(Debug, thiserror::Error)]
#[error("{what}: {remedy}")]
pub(crate) struct Flaw {
    /// Continues a sentence that begins with the folder.
    pub(crate) what: String,
    remedy: &'static str,
    /// Whether the folder belongs to another node.
    pub(crate) foreign: bool,
    /// Whether `node.toml` is missing or damaged, so that the data may still be fine.
    pub(crate) is_identity_lost: bool,
}

impl Flaw {
    fn new(what: impl Into<String>, remedy: &'static str) -> Flaw {
        Flaw { what: what.into(), remedy, foreign: false, is_identity_lost: false }
    }

    fn identity_lost(what: &str) -> Flaw {
        let remedy = "put that file back; if the data is this node's latest, `cluster replace NODE --keep-data` \
                      writes a new one";
        Flaw { is_identity_lost: true, ..Flaw::new(what, remedy) }
    }
}

/// The flaw that keeps `node` of `cluster` from using the folder, apart from its lock.
pub(crate) fn flaw(path: &Path, cluster: &str, node: &str) -> Option<Flaw> {
    identify(path, cluster, node).err()
}

/// The folder's identity, which is new if it has no data.
fn identify(path: &Path, cluster: &str, node: &str) -> Result<Identity, Flaw> {
    if path.join(RESTORING).exists() {
        return Err(Flaw::new("is part of an interrupted restore", "run `cluster restore` again"));
    }
    match read_identity(&path.join("node.toml")) {
        Ok(Some(text)) => check(&text, cluster, node),
        Ok(None) if has_files(&path.join("disk")) => {
            Err(Flaw::identity_lost("has data, but no node.toml to identify it"))
        }
        Ok(None) => Ok(Identity { format: FORMAT, cluster: cluster.to_owned(), node: node.to_owned(), incarnation: 0 }),
        Err(error) => Err(Flaw::new(format!("has an unreadable node.toml ({error})"), "check its owner and the disk")),
    }
}

/// Directories do not count, because a new volume has `lost+found`.
fn has_files(directory: &Path) -> bool {
    let mut entries = directory.read_dir().into_iter().flatten().flatten();
    entries.any(|entry| !entry.file_type().is_ok_and(|kind| kind.is_dir()) || has_files(&entry.path()))
}

/// The identity in `text`, if it is that of `node` in `cluster`.
fn check(text: &str, cluster: &str, node: &str) -> Result<Identity, Flaw> {
    let damaged = || Flaw::identity_lost("has a damaged node.toml");
    let table: toml::Table = text.parse().map_err(|_| damaged())?;
    // Checked first: a newer format may have other fields.
    let format = table.get("format").and_then(toml::Value::as_integer).ok_or_else(damaged)?;
    if format > i64::from(FORMAT) {
        let what = format!("was written by a newer program (format {format}; this one reads up to {FORMAT})");
        return Err(Flaw::new(what, "start the newer program"));
    }
    let identity: Identity = table.try_into().map_err(|_| damaged())?;
    if (&*identity.cluster, &*identity.node) != (cluster, node) {
        let Identity { cluster: other, node: its, .. } = identity;
        let what = format!("belongs to node {its} of cluster {other:?}, not to {node} of {cluster:?}");
        let remedy = "correct `data` or `name` in the cluster file, or move the folder away and run `cluster replace`";
        return Err(Flaw { foreign: true, ..Flaw::new(what, remedy) });
    }
    Ok(identity)
}

/// Raises the number of starts in the folder `restored` to that in `present`, if that is readable.
pub(crate) fn inherit_starts(restored: &Path, present: &Path) -> io::Result<()> {
    let read = |path: &Path| toml::from_str::<Identity>(&read_identity(&path.join("node.toml")).ok()??).ok();
    let (Some(mut identity), Some(present)) = (read(restored), read(present)) else { return Ok(()) };
    identity.incarnation = identity.incarnation.max(present.incarnation);
    identity.save(restored)
}

impl Identity {
    fn save(&self, folder: &Path) -> io::Result<()> {
        replace(&folder.join("node.toml"), toml::to_string(self).map_err(io::Error::other)?.as_bytes(), true)
    }
}

pub(crate) fn is_out_of_space(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
}

/// Writes over a text file, and blanks the rest of it.
fn overwrite(file: &File, bytes: &[u8]) -> io::Result<()> {
    let mut padded = bytes.to_vec();
    padded.resize(bytes.len().max(file.metadata()?.len().min(SMALL_FILE) as usize), b' ');
    file.write_all_at(&padded, 0)
}

/// Replaces a file in one step. `durably` makes it survive a power failure.
pub(crate) fn replace(path: &Path, bytes: &[u8], durably: bool) -> io::Result<()> {
    let new = path.with_extension("new");
    let mut file = File::create(&new)?;
    file.write_all(bytes)?;
    if durably {
        file.sync_all()?;
    }
    // If another thread's failed sync drops the rename, only descriptors that were already open report that.
    let folder = path.parent().filter(|_| durably).map(File::open).transpose()?;
    std::fs::rename(&new, path)?;
    folder.map_or(Ok(()), |folder| folder.sync_all())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn refused(path: &Path, cluster: &str, node: &str) -> String {
        Folder::claim(path, cluster, node).unwrap_err().0
    }

    #[test]
    fn a_folder_belongs_to_one_node_and_one_process() {
        let scratch = tempfile::tempdir().unwrap();
        let path = scratch.path().join("rcs-0");
        let mut folder = Folder::claim(&path, "demo", "rcs-0").unwrap();
        assert_eq!((folder.begin(), folder.begin()), (Ok(1), Ok(2)));
        assert_eq!(holder(&path), Some(std::process::id()));
        assert!(refused(&path, "demo", "rcs-0").contains("is in use by process"));
        let said = Status { pid: 7, ready: true, ..Status::default() };
        show(&path, &said).unwrap();
        assert_eq!(status(&path).map(|(status, _)| status), Some(said));
        drop(folder);
        assert_eq!(holder(&path), None);
        assert!(refused(&path, "demo", "rcs-1").contains("belongs to node rcs-0 of cluster \"demo\""));
        assert!(refused(&path, "test", "rcs-0").contains("belongs to node rcs-0 of cluster \"demo\""));
        assert_eq!(Folder::claim(&path, "demo", "rcs-0").unwrap().begin(), Ok(3));
        for (text, why) in [
            ("format = 2\nshape = \"round\"", "was written by a newer program (format 2"),
            ("format = 1", "damaged"),
            ("", "damaged"),
        ] {
            std::fs::write(path.join("node.toml"), text).unwrap();
            assert!(refused(&path, "demo", "rcs-0").contains(why), "{text}");
        }
        std::fs::create_dir_all(path.join("disk/lost+found")).unwrap();
        std::fs::remove_file(path.join("node.toml")).unwrap();
        assert!(Folder::claim(&path, "demo", "rcs-0").is_ok(), "an empty volume has no data");
        std::fs::write(path.join("disk/file"), "").unwrap();
        assert!(refused(&path, "demo", "rcs-0").contains("no node.toml"));
    }
}
