//! Files that are saved as a whole: readers and restarts see either the old version or the new one (A1 to A4).
//!
//! ```text
//!   take the lock state-NAME, read version n
//!   write tmp/TOKEN.RANDOM.save, sync it     the new content is durable, under a temporary name
//!   rename it to state/NAME.json             from now on readers get version n + 1
//!   sync state/                              the name is durable: the save may be acknowledged
//!   release the lock                         readers may rely on the version
//! ```
//!
//! **The lock says whether a version is durable.** It is released only once the version's name is durable. A process
//! that cannot achieve that keeps the lock and exits, and whoever takes the lock over makes the name durable first. So
//! a reader needs no sync: it reads the file, and if nobody holds the lock after that, the version will stay.
//!
//! Some file systems cannot sync directories and answer `EINVAL` or `EISDIR`. There a save is acknowledged as
//! [`Durability::NameWeak`]: the file is whole, but a power loss may bring its old version back.
//!
//! The file is one [sealed] line: `{"version":3,"data":...,"crc":"89abcdef"}`.

use crate::lock::{self, Locker};
use crate::paths::Paths;
use crate::planted::{self, Defect};
use crate::{Error, Step, Turn, sealed};
use component::shared;
use component::shared::Tried;
use contract::fact::Meaning;
use contract::{Open, mark};
use serde::Deserialize;
use serde_json::Value;
use std::sync::Arc;

pub use component::shared::Durability;

/// The longest file name in bytes; the names of its lock and guards contain it.
pub const NAME_MAX: usize = 64;

/// An acknowledged save.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Saved {
    /// The file's new version; the first is 1.
    pub version: u64,
    /// Whether the file's name survives a power loss.
    pub durability: Durability,
}

/// A file that was read.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
pub struct Loaded {
    /// Its version.
    pub version: u64,
    /// Its content.
    pub data: Value,
}

/// Saves `data` as the next version of the file `name`.
///
/// # Errors
/// Nothing was acknowledged; after [`Error::Unsafe`] the new version is visible all the same.
pub fn save(turn: &mut Turn<'_>, locker: &Locker, name: &str, data: &Value) -> Step<Saved> {
    check_name(name)?;
    under(turn, locker, name, |turn| save_next(turn, locker, name, data))
}

/// Reads the file `name`; `None` if it was never saved. Later reads never return an older version.
///
/// # Errors
/// [`Error::FileDamaged`], or a disk error.
pub fn load(turn: &mut Turn<'_>, locker: &Locker, name: &str) -> Step<Option<Loaded>> {
    check_name(name)?;
    let path = locker.paths.state(name);
    let boot = turn.identity()?.boot;
    turn.mark(mark!("file.reading", file = path.as_str(), boot = boot))?;
    let mut loaded = current(turn, &path)?;
    if turn.stat(&locker.paths.lock(&domain(name))).tried()? != Ok(None) {
        loaded = under(turn, locker, name, |turn| current(turn, &path))?;
    }
    let weak = locker.names == Durability::NameWeak;
    let (version, digest) = loaded.as_ref().map_or((0, 0), |loaded| (loaded.version, digest(&loaded.data)));
    turn.mark(mark!("file.read", file = path.as_str(), version = version, digest = digest, weak = weak))?;
    Ok(loaded)
}

/// Reads the file `name` without a locker, for a disk on which no ticket can be made. Returns `None` if its lock is
/// taken: only [`load`] can then tell which version is durable.
///
/// # Errors
/// As [`load`].
pub fn load_unlocked(turn: &mut Turn<'_>, paths: &Paths, name: &str) -> Step<Option<Option<Loaded>>> {
    check_name(name)?;
    let loaded = current(turn, &paths.state(name))?;
    Ok(turn.stat(&paths.lock(&domain(name)))?.is_none().then_some(loaded))
}

/// Checks that `name` can name a file and its lock.
///
/// # Errors
/// [`Error::Name`].
pub fn check_name(name: &str) -> Result<(), Error> {
    let legal = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-' || byte == b'_';
    let fine = (1..=NAME_MAX).contains(&name.len()) && name.bytes().all(legal);
    if fine { Ok(()) } else { Err(Error::Name(name.to_owned())) }
}

/// The digest that oracles compare: the CRC-32 of the content's JSON.
pub fn digest(data: &Value) -> u64 {
    sum(&data.to_string())
}

fn sum(json: &str) -> u64 {
    u64::from(crc32fast::hash(json.as_bytes()))
}

fn domain(name: &str) -> String {
    ["state-", name].concat()
}

/// Runs `work` under a file's lock. The lock is kept if the file's last version may still be lost.
fn under<T>(turn: &mut Turn<'_>, locker: &Locker, name: &str, work: impl FnOnce(&mut Turn<'_>) -> Step<T>) -> Step<T> {
    let held = lock::acquire(turn, locker, &domain(name))?;
    if held.recovered {
        // The previous holder may have died before the file's name was durable.
        retry_directory_sync(turn, locker).tried()?.map_err(Error::Unsafe)?;
    }
    let done = work(turn).tried()?;
    if !matches!(done, Err(Error::Unsafe(_))) {
        lock::release(turn, locker, &held)?;
    }
    Ok(done?)
}

/// Makes the names of saved files durable, retrying until the lock timeout.
fn retry_directory_sync(turn: &mut Turn<'_>, locker: &Locker) -> shared::Step<Durability> {
    let states = &locker.paths.states;
    lock::persist(turn, &locker.limits, |turn| {
        if turn.planted.has(Defect::TrustsRepeatedSync) {
            return turn.sync_names(states);
        }
        turn.keep_names(states)
    })
}

/// Reads the current version of the file, which may not be durable yet.
fn current(turn: &mut Turn<'_>, path: &str) -> Step<Option<Loaded>> {
    turn.part(path, |turn| {
        let Some(bytes) = turn.load(path, u64::MAX)? else { return Ok(None) };
        let loaded = parse(&bytes);
        if loaded.is_none() {
            turn.mark(mark!("file.damaged", file = path).with_meaning(Meaning::Damage))?;
            return Err(Error::FileDamaged(path.to_owned()).into());
        }
        Ok(loaded)
    })
}

/// Parses a file's bytes; `None` unless a save wrote them. Never panics.
pub fn parse(bytes: &[u8]) -> Option<Loaded> {
    sealed::checksum(bytes)?;
    serde_json::from_slice(bytes).ok().filter(|loaded: &Loaded| loaded.version > 0)
}

/// Whether something exists at `path` that no save wrote. A damaged file is recognised if either of its ends is intact.
pub(crate) fn is_foreign(turn: &mut Turn<'_>, path: &str) -> Step<bool> {
    /// Each end that a save puts around the data fits into this many bytes.
    const END_BYTES: usize = 64;
    let Some(stat) = turn.stat(path)? else { return Ok(false) };
    let file = match turn.open(path, Open::Read).tried()? {
        Err(failed) if failed.is_not_a_file() => return Ok(true),
        opened => opened.map_err(Error::Disk)?,
    };
    turn.with(&file, |turn| {
        let head = turn.read(&file, 0, END_BYTES)?;
        let tail = turn.read(&file, stat.len.saturating_sub(END_BYTES as u64), END_BYTES)?;
        let has_head = String::from_utf8_lossy(&head)
            .strip_prefix("{\"version\":")
            .is_some_and(|rest| rest.trim_start_matches(|it: char| it.is_ascii_digit()).starts_with(",\"data\":"));
        Ok(!has_head && sealed::stated(&tail).is_none())
    })
}

/// Writes the version after the current one. The caller holds the lock.
fn save_next(turn: &mut Turn<'_>, locker: &Locker, name: &str, data: &Value) -> Step<Saved> {
    let path = locker.paths.state(name);
    let draft: Arc<str> = turn.part("", |turn| {
        Step::Ok(locker.paths.temporary(&format!("{}.{:016x}.save", locker.ticket.name, turn.random()?)).into())
    })?;
    let replaced = replace(turn, &path, &draft, data).tried()?;
    if !matches!(replaced, Ok(_) | Err(Error::Unsafe(_))) {
        // If this fails too, the next sweep finds the draft by its name.
        let _ = turn.unlink(&draft).tried()?;
    }
    let (version, digest) = replaced?;
    let durability = make_name_durable(turn, locker).tried()?.map_err(Error::Unsafe)?;
    let weak = durability == Durability::NameWeak;
    turn.mark(mark!("file.saved", file = path.as_str(), version = version, digest = digest, weak = weak))?;
    Ok(Saved { version, durability })
}

/// Replaces the file with its next version; returns the version's number and digest.
fn replace(turn: &mut Turn<'_>, path: &str, draft: &str, data: &Value) -> Step<(u64, u64)> {
    let (version, digest) = turn.part(draft, |turn| {
        let version = current(turn, path)?.map_or(0, |loaded| loaded.version) + 1;
        let data = data.to_string();
        let line = sealed::seal(&format!("{{\"version\":{version},\"data\":{data}"));
        if turn.planted.has(Defect::RenameBeforeSync) {
            planted::create_unsynced(turn, draft, &line)?;
        } else {
            turn.create(draft, &line, true)?;
        }
        Step::Ok((version, sum(&data)))
    })?;
    let boot = turn.identity()?.boot;
    turn.mark(mark!("file.writing", file = path, version = version, digest = digest, boot = boot))?;
    let Err(refused) = turn.rename(draft, path).tried()? else { return Ok((version, digest)) };
    // Unless the draft is certainly still there, it may have become the file.
    let certain = matches!(turn.stat(draft).tried()?, Ok(Some(_)));
    Err(if certain { Error::Disk(refused) } else { Error::Unsafe(refused) }.into())
}

/// Makes the file's new name durable.
fn make_name_durable(turn: &mut Turn<'_>, locker: &Locker) -> shared::Step<Durability> {
    if turn.planted.has(Defect::NoDirectorySync) {
        return Ok(Durability::Full);
    }
    match turn.sync_names(&locker.paths.states).tried()? {
        Ok(durability) => Ok(durability),
        Err(_) if turn.planted.has(Defect::IgnoresSyncError) => Ok(Durability::Full),
        Err(_) => retry_directory_sync(turn, locker),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_reads_back_and_parts_of_it_do_not() {
        let line = sealed::seal("{\"version\":3,\"data\":{\"b\":1,\"a\":[null]}");
        let loaded = parse(&line).unwrap();
        assert_eq!((loaded.version, loaded.data.to_string()), (3, "{\"a\":[null],\"b\":1}".to_owned()));
        for cut in 0..line.len() {
            assert_eq!(parse(&line[..cut]), None, "the first {cut} bytes");
        }
        assert_eq!(parse(&sealed::seal("{\"version\":0,\"data\":1")), None, "versions begin with 1");
        assert_eq!(parse(&sealed::seal("{\"version\":1")), None, "no data");
        assert_eq!(parse(&[0; 512]), None);
    }

    #[test]
    fn names_are_those_that_every_file_system_takes() {
        for good in ["a", "0", "route-table_2", &"x".repeat(NAME_MAX)] {
            assert!(check_name(good).is_ok(), "{good}");
        }
        for bad in ["", ".", "..", "a/b", "A", "a.b", "é", &"x".repeat(NAME_MAX + 1)] {
            assert!(check_name(bad).is_err(), "{bad}");
        }
    }
}
