//! The test for storage engines passes a sound store, and finds each mistake in it.

use hosted::store::{Batch, Store};
use hosted::{Result, Sim};
use kernel::FaultKind;
use scenario::{Scenario, run};
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{ErrorKind, Write};
use std::path::{Path, PathBuf};

const SOUND: u8 = 0;
const SKIPS_DIRECTORY_SYNC: u8 = 1;
const IGNORES_SHORT_WRITES: u8 = 2;
const COMMITS_BY_KEY: u8 = 3;
const KEEPS_ABANDONED: u8 = 4;

/// Replaces one file at each commit.
struct Toy<const MISTAKE: u8> {
    directory: PathBuf,
    values: BTreeMap<Vec<u8>, Vec<u8>>,
}

impl<const MISTAKE: u8> Toy<MISTAKE> {
    fn save(&self, values: &BTreeMap<Vec<u8>, Vec<u8>>) -> Result {
        let record =
            |(key, value): (&Vec<u8>, &Vec<u8>)| [&[key.len() as u8, value.len() as u8], &**key, value].concat();
        let bytes: Vec<u8> = values.iter().flat_map(record).collect();
        let mut file = File::create(self.directory.join("new"))?;
        if MISTAKE == IGNORES_SHORT_WRITES {
            let _written = file.write(&bytes)?;
        } else {
            file.write_all(&bytes)?;
        }
        file.sync_all()?;
        fs::rename(self.directory.join("new"), self.directory.join("values"))?;
        if MISTAKE != SKIPS_DIRECTORY_SYNC {
            File::open(&self.directory)?.sync_all()?;
        }
        Ok(())
    }
}

impl<const MISTAKE: u8> Store for Toy<MISTAKE> {
    fn open(directory: &Path) -> Result<Self> {
        let bytes = match fs::read(directory.join("values")) {
            Err(error) if error.kind() == ErrorKind::NotFound => Vec::new(),
            read => read?,
        };
        let (mut values, mut rest) = (BTreeMap::new(), &*bytes);
        while let [key_len, value_len, after @ ..] = rest {
            let (key, after) = after.split_at_checked(usize::from(*key_len)).ok_or("cut off")?;
            let (value, after) = after.split_at_checked(usize::from(*value_len)).ok_or("cut off")?;
            values.insert(key.to_vec(), value.to_vec());
            rest = after;
        }
        Ok(Toy { directory: directory.to_owned(), values })
    }

    fn commit(&mut self, batch: &Batch) -> Result {
        let mut values = self.values.clone();
        for change in &batch.changes {
            match &change.value {
                Some(value) => values.insert(change.key.clone(), value.clone()),
                None => values.remove(&change.key),
            };
            if MISTAKE == COMMITS_BY_KEY {
                self.save(&values)?;
            }
        }
        self.save(&values)?;
        self.values = values;
        Ok(())
    }

    fn get(&mut self, key: &[u8]) -> Result<Option<Vec<u8>>> {
        Ok(self.values.get(key).cloned())
    }

    fn abandon(&mut self, batch: &Batch) -> Result {
        let only_puts = batch.changes.iter().all(|change| change.value.is_some());
        if MISTAKE == KEEPS_ABANDONED && only_puts { self.commit(batch) } else { Ok(()) }
    }
}

/// The signature of the first run that fails.
fn first_failure<const MISTAKE: u8>(faults: &[FaultKind]) -> Option<String> {
    let knobs = "limits = { liveness = \"10s\" }\nknobs.store = { value_bytes = 200, steps = 20, pause = \"100ms\" }";
    let sim = Sim::new().store::<Toy<MISTAKE>>().faults(faults.iter().copied()).with(knobs);
    let registry = sim.registry();
    let scenario = Scenario::parse("test.toml", &sim.scenario(), &registry).unwrap_or_else(|error| panic!("{error}"));
    (0..200).find_map(|seed| run::run(&scenario, &registry, seed, run::Keep::LITTLE).unwrap().verdict.signature)
}

#[test]
fn a_sound_store_passes_under_crashes_and_disk_faults() {
    use FaultKind as F;
    let faults = [F::ProcessCrash, F::PowerLoss, F::DiskFull, F::DiskError, F::FsyncFailure, F::ShortIo];
    assert_eq!(first_failure::<SOUND>(&faults), None);
}

#[test]
fn each_mistake_is_found() {
    for (found, expected) in [
        (first_failure::<SKIPS_DIRECTORY_SYNC>(&[FaultKind::PowerLoss]), "commits/C1"),
        (first_failure::<IGNORES_SHORT_WRITES>(&[FaultKind::ShortIo]), "the store keeps failing: cut off"),
        (first_failure::<COMMITS_BY_KEY>(&[FaultKind::ProcessCrash]), "commits/C3"),
        (first_failure::<KEEPS_ABANDONED>(&[]), "commits/C2"),
    ] {
        assert!(found.as_ref().is_some_and(|it| it.contains(expected)), "{found:?} instead of {expected}");
    }
}
