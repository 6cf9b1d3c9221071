//! The hash of a scenario, which both sides of the queue need for every range. Its executables are read again only if they
//! have changed.

use scenario::Scenario;
use scenario::verdict::hex;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, SystemTime};

/// Two writes within this span may leave the same time on a file.
const TIME_PRECISION: Duration = Duration::from_secs(2);

/// By the hash of the scenario's text, and its executables.
static HASHES: Mutex<BTreeMap<(u64, Vec<Version>), u64>> = Mutex::new(BTreeMap::new());

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Version {
    path: PathBuf,
    length: u64,
    created: Option<SystemTime>,
    modified: SystemTime,
}

pub(super) fn of(scenario: &Scenario) -> String {
    hex(cached(scenario.hash, scenario.executable_files(), || scenario.sweep_hash()))
}

fn cached(text_hash: u64, files: Vec<PathBuf>, compute: impl FnOnce() -> u64) -> u64 {
    let Some(versions) = files.into_iter().map(version).collect() else { return compute() };
    *HASHES.lock().unwrap_or_else(PoisonError::into_inner).entry((text_hash, versions)).or_insert_with(compute)
}

/// `None` if the file's metadata might not show its next change.
fn version(path: PathBuf) -> Option<Version> {
    let metadata = path.metadata().ok()?;
    let modified = metadata.modified().ok().filter(|time| time.elapsed().is_ok_and(|age| age > TIME_PRECISION))?;
    Some(Version { path, length: metadata.len(), created: metadata.created().ok(), modified })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_is_read_again_only_if_it_may_have_changed() {
        let path = std::env::temp_dir().join(format!("stormproof-hash-{}", std::process::id()));
        let file = std::fs::File::create(&path).unwrap();
        let hash = |modified, fresh| {
            file.set_modified(modified).unwrap();
            cached(0, vec![path.clone()], || fresh)
        };
        let hour = Duration::from_secs(3_600);
        let past = SystemTime::now() - hour;
        let future = SystemTime::now() + hour;
        let hashes = [hash(past, 1), hash(past, 2), hash(past - hour, 3), hash(future, 4), hash(future, 5)];
        std::fs::remove_file(&path).unwrap();
        assert_eq!(hashes, [1, 1, 3, 4, 5]);
    }
}
