//! The files that hold a node's cookie. Each is one line: the format, a checksum, and JSON. Peers get the same encoding.
//! The stamp has its line twice, in separate blocks, so that it can be overwritten safely when the disk is full.
//!
//! After a crash or a failed sync, a stamp may exist only in the page cache. Whoever learned it would take the disk for an
//! old copy after a power loss. A stamp therefore counts as durable only once its node's stored roster lists it.

use crate::node::folder;
use contract::admission::{Cookie, Roster, Stamp, is_data};
use host::storage::STAMP;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::fs::{File, OpenOptions};
use std::io::{self, ErrorKind};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use xxhash_rust::xxh3::xxh3_64;

/// The roster is outside `disk/`, so it remains when that volume is missing.
pub(crate) const ROSTER: &str = "roster";
const FORMAT: &str = "identity/1";
/// A power loss may destroy all of a block that is being written.
pub(super) const BLOCK: usize = 4_096;

/// The content of the file [`STAMP`].
#[derive(Serialize, Deserialize)]
pub(crate) struct StampFile {
    pub(crate) node: String,
    pub(crate) stamp: Stamp,
    /// False after a clean stop.
    pub(crate) running: bool,
}

/// Why a node's identity cannot be read from its folder.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ReadError {
    #[error("{0} is damaged or from a newer program")]
    Malformed(PathBuf),
    #[error("cannot read {0} ({1})")]
    Io(PathBuf, io::Error),
    #[error("{folder} has the disk of {node}")]
    OtherNode { folder: PathBuf, node: String },
}

pub(super) fn encode(value: &impl Serialize) -> Vec<u8> {
    let json = serde_json::to_string(value).unwrap_or_default();
    assert!(!json.is_empty(), "all keys are strings");
    format!("{FORMAT} {:016x} {json}\n", xxh3_64(json.as_bytes())).into_bytes()
}

pub(super) fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Option<T> {
    let (checksum, json) = str::from_utf8(bytes).ok()?.strip_prefix(FORMAT)?.trim().split_once(' ')?;
    if checksum != format!("{:016x}", xxh3_64(json.as_bytes())) {
        return None;
    }
    serde_json::from_str(json).ok()
}

/// `None` if the file does not exist.
pub(super) fn read<T: DeserializeOwned>(path: &Path) -> Result<Option<T>, ReadError> {
    read_with(path, decode)
}

fn read_with<T>(path: &Path, decode: fn(&[u8]) -> Option<T>) -> Result<Option<T>, ReadError> {
    match std::fs::read(path) {
        Ok(bytes) => decode(&bytes).map(Some).ok_or_else(|| ReadError::Malformed(path.into())),
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => Ok(None),
        Err(error) => Err(ReadError::Io(path.into(), error)),
    }
}

pub(crate) fn read_stamp(folder: &Path) -> Result<Option<StampFile>, ReadError> {
    read_with(&folder.join("disk").join(STAMP), newer_copy)
}

/// The two copies differ after an interrupted overwrite.
fn newer_copy(bytes: &[u8]) -> Option<StampFile> {
    let cookie = |file: &StampFile| Cookie::new(&file.node, Some(file.stamp.clone()), Roster::default());
    let copies = bytes.chunks(BLOCK).filter_map(decode::<StampFile>);
    copies.reduce(|first, second| if cookie(&first).is_behind(&cookie(&second).roster) { second } else { first })
}

/// A new folder and one of an earlier release have a blank cookie.
pub(crate) fn read_cookie(folder: &Path, node: &str) -> Result<Cookie, ReadError> {
    let Cookie { stamp, roster, .. } = read_as_stored(folder, node)?;
    Ok(Cookie::new(node, stamp, roster))
}

/// The cookie that others may learn from. It lacks the stamp if a power loss could still undo that.
pub(super) fn read_durable_cookie(folder: &Path, node: &str) -> Result<Cookie, ReadError> {
    let stored = read_as_stored(folder, node)?;
    let is_durable = !is_ahead_of_roster(&stored);
    Ok(Cookie::new(node, stored.stamp.filter(|_| is_durable), stored.roster))
}

/// Unlike [`Cookie::new`], this does not add the stamp to the roster.
fn read_as_stored(folder: &Path, node: &str) -> Result<Cookie, ReadError> {
    // A running node writes in the opposite order, so the stamp never seems outdated.
    let mut cookie = Cookie::new(node, None, read(&folder.join(ROSTER))?.unwrap_or_default());
    cookie.stamp = match read_stamp(folder)? {
        Some(file) if file.node != node => return Err(ReadError::OtherNode { folder: folder.into(), node: file.node }),
        file => file.map(|file| file.stamp),
    };
    Ok(cookie)
}

fn is_ahead_of_roster(stored: &Cookie) -> bool {
    let [without, with] = [None, stored.stamp.clone()].map(|stamp| {
        let mut cookie = Cookie::new(&stored.node, stamp, stored.roster.clone());
        // The gaps between earlier renewals say nothing about the latest one.
        cookie.confirm();
        cookie.roster
    });
    with != without
}

/// Writes the stamp again if it may not be durable. Another sync would not do, since Linux reports a failure only once.
pub(super) fn make_stamp_durable(folder: &Path, node: &str) -> io::Result<()> {
    let is_ahead = is_ahead_of_roster(&read_as_stored(folder, node).map_err(io::Error::other)?);
    let Some(file) = read_stamp(folder).map_err(io::Error::other)?.filter(|_| is_ahead) else { return Ok(()) };
    match write_stamp(folder, &file) {
        // A full copy-on-write file system refuses even an overwrite, and the node must start in order to free space.
        Err(error) if folder::is_out_of_space(&error) => sync_stamp(folder),
        written => written,
    }
}

fn sync_stamp(folder: &Path) -> io::Result<()> {
    let disk = folder.join("disk");
    File::open(disk.join(STAMP))?.sync_all()?;
    File::open(disk)?.sync_all()
}

pub(super) fn write_stamp(folder: &Path, file: &StampFile) -> io::Result<()> {
    let mut block = encode(file);
    assert!(block.len() <= BLOCK, "a stamp has few renewals, and its node's name is that of a folder");
    block.resize(BLOCK, b' ');
    let path = folder.join("disk").join(STAMP);
    match folder::replace(&path, &block.repeat(2), true) {
        Err(error) if folder::is_out_of_space(&error) && path.exists() => {
            let Some(offsets) = overwrite_order(&std::fs::read(&path)?) else { return Err(error) };
            let file = OpenOptions::new().write(true).open(&path)?;
            // A process that crashed may have left the other copy or the file's name unsynced.
            sync_stamp(folder)?;
            for offset in offsets {
                file.write_all_at(&block, offset as u64)?;
                file.sync_all()?;
            }
            Ok(())
        }
        replaced => replaced,
    }
}

/// The offsets of a stamp's two copies. The first valid one comes last, so that a torn write leaves one intact.
pub(super) fn overwrite_order(stored: &[u8]) -> Option<[usize; 2]> {
    if stored.len() != 2 * BLOCK {
        return None;
    }
    Some(if decode::<StampFile>(&stored[..BLOCK]).is_some() { [BLOCK, 0] } else { [0, BLOCK] })
}

pub(crate) fn write_roster(folder: &Path, roster: &Roster) -> io::Result<()> {
    folder::replace(&folder.join(ROSTER), &encode(roster), true)
}

/// Whether an actor has stored a file below `directory`.
pub(crate) fn holds_data(directory: &Path) -> bool {
    for entry in directory.read_dir().into_iter().flatten().flatten() {
        let path = entry.path();
        let is_directory = entry.file_type().is_ok_and(|kind| kind.is_dir());
        let is_stamp = path.file_stem().is_some_and(|name| name == STAMP);
        if !is_stamp && is_data(&entry.file_name().to_string_lossy()) && (!is_directory || holds_data(&path)) {
            return true;
        }
    }
    false
}
