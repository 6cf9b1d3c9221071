//! Finds and verifies the files of all [logs](log) on a disk, without knowing the types of their entries.

use super::DryDisk;
use crate::node::backup::files::{At, LOST_AND_FOUND};
use anyhow::{Result, anyhow, bail};
use contract::Disk;
use log::{Failure, Log, Names, Segment};
use serde::de::{SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::path::Path;
use std::sync::{Mutex, PoisonError};

/// The paths of a disk's log files, by their log and then their number.
pub(super) type LogFiles = BTreeMap<String, BTreeMap<u64, String>>;

pub(super) fn find(disk: &Path) -> Result<LogFiles> {
    let mut found = LogFiles::new();
    let mut folders = Vec::from_iter(disk.exists().then(String::new));
    while let Some(folder) = folders.pop() {
        let path = disk.join(&folder);
        for entry in path.read_dir().at(&path)? {
            let entry = entry.at(&path)?;
            let name = format!("{folder}{}", entry.file_name().to_string_lossy());
            if !entry.file_type().at(&path)?.is_dir() {
                if let Some((log, number)) = parse(&name) {
                    found.entry(log.to_owned()).or_default().insert(number, name.clone());
                }
            } else if name != LOST_AND_FOUND {
                folders.push(name + "/");
            }
        }
    }
    Ok(found)
}

/// The log and the number of a file that has a [name](log::name) of a log file.
fn parse(path: &str) -> Option<(&str, u64)> {
    let [salt, first, start, previous, number, log] = Vec::from_iter(path.rsplitn(6, '-'))[..] else { return None };
    let is_salt = salt.len() >= 8 && u64::from_str_radix(salt, 16).is_ok();
    let has_numbers = [first, start, previous].iter().all(|text| text.parse::<u64>().is_ok());
    (is_salt && has_numbers).then_some((log, number.parse().ok()?))
}

/// Verifies all logs but the `skipped` ones. Returns the files that end with a torn write, which a start would cut off.
pub(super) fn verify(disk: &Path, skipped: &[&str]) -> Result<Vec<String>> {
    let mut storage = DryDisk::new(disk);
    let mut torn = Vec::new();
    for log in find(disk)?.into_keys().filter(|log| !skipped.contains(&log.as_str())) {
        match verify_log(intern(&log), &mut Disk::new(&mut storage)) {
            Ok(files) => torn.extend(files),
            Err(Failure::Damaged { file, entry }) => {
                bail!("{file} is damaged at entry {entry}, or follows a missing file")
            }
            Err(failure) => return Err(anyhow!("{log} cannot be read: {failure}")),
        }
    }
    Ok(torn)
}

fn verify_log(log: &'static str, disk: &mut Disk<'_>) -> Result<Vec<String>, Failure> {
    let files = Names::new(0).find(log, disk).map_err(Failure::Refused)?;
    // Some stores keep files that stand alone. Those never name a predecessor.
    if files.iter().any(|file| file.previous != 0) {
        let recovered = Log::<Opaque>::recover((log, u64::MAX), 0, disk, |_, _| {})?;
        return Ok(Vec::from_iter(files.last().filter(|_| recovered.torn() > 0).map(ToString::to_string)));
    }
    let mut torn = Vec::new();
    for name in files {
        let (file, contents) = Segment::open::<Opaque>(name, disk).map_err(Failure::Refused)?;
        file.close(disk);
        // A file gets its name only after its first record is synced, so that record cannot be torn.
        let is_first_lost = name.first == 1 && contents.groups.is_empty() && contents.torn > 0;
        if let Some(entry) = contents.lost.or(is_first_lost.then_some(name.first)) {
            return Err(Failure::Damaged { file: name.to_string(), entry });
        }
        torn.extend((contents.torn > 0).then(|| name.to_string()));
    }
    Ok(torn)
}

/// The number after the last readable entry of a log's file. `None` if the log itself would call its end damaged.
pub(super) fn next_entry(disk: &Path, log: &str, number: u64) -> Option<u64> {
    let mut storage = DryDisk::new(disk);
    let disk = &mut Disk::new(&mut storage);
    let name = Names::new(0).find(intern(log), disk).ok()?.into_iter().find(|name| name.number == number)?;
    let (file, contents) = Segment::open::<Opaque>(name, disk).ok()?;
    (!contents.end_is_lost).then(|| file.next())
}

/// The log wants static names. Each one is leaked only once.
fn intern(log: &str) -> &'static str {
    static NAMES: Mutex<BTreeSet<&'static str>> = Mutex::new(BTreeSet::new());
    let mut names = NAMES.lock().unwrap_or_else(PoisonError::into_inner);
    let name: &'static str = names.get(log).copied().unwrap_or_else(|| log.to_owned().leak());
    names.insert(name);
    name
}

/// An entry of any type. The first one of a record takes all its bytes.
#[derive(Serialize)]
struct Opaque;

impl<'de> Deserialize<'de> for Opaque {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Opaque, D::Error> {
        deserializer.deserialize_tuple(usize::MAX, Opaque)
    }
}

impl<'de> Visitor<'de> for Opaque {
    type Value = Opaque;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("any bytes")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut rest: A) -> Result<Opaque, A::Error> {
        // Any eight bytes are a float.
        while let Ok(Some(_)) = rest.next_element::<f64>() {}
        while let Ok(Some(_)) = rest.next_element::<u8>() {}
        Ok(Opaque)
    }
}
