//! The test for storage engines passes a sound store, and finds each mistake in it.

use facade::hosted::{Result, Sim};
use hosted::store::{Batch, Pair, Store, Survives, setting, tag};
use kernel::FaultKind;
use scenario::{Scenario, run};
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{ErrorKind, Write};
use std::ops::Range;
use std::path::{Path, PathBuf};

const MIX: &str = "keys = 8";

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
    first_signature::<Toy<MISTAKE>>(faults, "mix = 0", 200)
}

fn first_signature<S: Store>(faults: &[FaultKind], more_knobs: &str, seeds: u64) -> Option<String> {
    let knobs = "limits = { liveness = \"10s\" }\n[knobs.store]\nvalue_bytes = 200\nsteps = 20\npause = \"100ms\"";
    let sim = Sim::new().store::<S>().faults(faults.iter().copied()).with(&format!("{knobs}\n{more_knobs}"));
    let registry = sim.registry();
    let scenario = Scenario::parse("test.toml", &sim.scenario(), &registry).unwrap_or_else(|error| panic!("{error}"));
    (0..seeds).find_map(|seed| {
        scenario.run(&registry, seed, run::Keep::LITTLE).unwrap().verdict.signature().map(str::to_owned)
    })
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

const SYNCS_NOTHING: u8 = 5;
const CLOSES_UNSAVED: u8 = 6;
const SCANS_PAST_THE_END: u8 = 7;
const CHECK_DROPS_BUFFER: u8 = 8;
const BACKS_UP_THE_FILE: u8 = 9;
const SHARES_SNAPSHOT: u8 = 10;
const IGNORES_ERRORS: u8 = 11;
const FAILS_READS: u8 = 12;

/// Keeps buffered batches in memory, and implements every call.
struct Full<const MISTAKE: u8> {
    toy: Toy<SOUND>,
    snapshot: BTreeMap<Vec<u8>, Vec<u8>>,
}

impl<const MISTAKE: u8> Store for Full<MISTAKE> {
    const BUFFERED: Survives = Survives::Close;

    fn open(directory: &Path) -> Result<Self> {
        // All data would be lost if a setting changed within a run.
        let inner = directory.join(setting("folder", ["a", "b"]));
        fs::create_dir_all(&inner)?;
        Ok(Full { toy: Toy::open(&inner)?, snapshot: BTreeMap::new() })
    }

    fn commit(&mut self, batch: &Batch) -> Result {
        for change in &batch.changes {
            match &change.value {
                Some(value) => self.toy.values.insert(change.key.clone(), value.clone()),
                None => self.toy.values.remove(&change.key),
            };
        }
        let saved = if batch.is_durable { self.toy.save(&self.toy.values) } else { Ok(()) };
        if MISTAKE == IGNORES_ERRORS { Ok(()) } else { saved }
    }

    fn get(&mut self, key: &[u8]) -> Result<Option<Vec<u8>>> {
        fs::read_dir(&self.toy.directory)?;
        if MISTAKE == FAILS_READS { Err("bad block 7".into()) } else { self.toy.get(key) }
    }

    fn sync_commits(&mut self) -> Result {
        if MISTAKE == SYNCS_NOTHING { Ok(()) } else { self.toy.commit(&Batch::new(Vec::new(), true)) }
    }

    fn scan_range(&mut self, keys: Range<&[u8]>, is_reverse: bool) -> Result<Vec<Pair>> {
        let is_inside = |(key, _): &Pair| keys.contains(&&**key) || (MISTAKE == SCANS_PAST_THE_END && key == keys.end);
        let pairs = self.toy.values.clone().into_iter().filter(is_inside);
        Ok(if is_reverse { pairs.rev().collect() } else { pairs.collect() })
    }

    fn self_check(&mut self) -> Result {
        let saved = Toy::open(&self.toy.directory)?;
        if MISTAKE == CHECK_DROPS_BUFFER {
            tag("reloaded");
            self.toy = saved;
        }
        Ok(())
    }

    fn back_up(&mut self, directory: &Path) -> Result {
        let saved = Toy::<SOUND>::open(&self.toy.directory)?;
        Self::open(directory)?.toy.save(if MISTAKE == BACKS_UP_THE_FILE { &saved.values } else { &self.toy.values })
    }

    fn take_snapshot(&mut self) -> Result {
        self.snapshot.clone_from(&self.toy.values);
        Ok(())
    }

    fn read_snapshot(&mut self) -> Result<Option<Vec<Pair>>> {
        let values = if MISTAKE == SHARES_SNAPSHOT { &self.toy.values } else { &self.snapshot };
        Ok(Some(values.clone().into_iter().collect()))
    }

    fn close(self) -> Result {
        if MISTAKE == CLOSES_UNSAVED { Ok(()) } else { self.toy.save(&self.toy.values) }
    }
}

#[test]
fn sound_stores_pass_with_a_mix() {
    use FaultKind as F;
    let faults = [F::ProcessCrash, F::PowerLoss, F::DiskFull, F::DiskError, F::TooManyOpen, F::ShortIo];
    assert_eq!(first_signature::<Full<SOUND>>(&faults, MIX, 40), None);
    assert_eq!(first_signature::<Toy<SOUND>>(&faults, MIX, 10), None);
}

#[test]
fn with_a_mix_each_mistake_has_its_own_signature() {
    fn check<const MISTAKE: u8>(faults: &[FaultKind], expected: &str) {
        assert_eq!(first_signature::<Full<MISTAKE>>(faults, MIX, 200), Some(format!("commits/{expected}")));
    }
    check::<SYNCS_NOTHING>(&[FaultKind::PowerLoss], "C1: a synced batch is lost after a power loss");
    check::<SYNCS_NOTHING>(&[FaultKind::ProcessCrash], "C1: a synced batch is lost after a crash");
    check::<CLOSES_UNSAVED>(&[], "C1: a buffered batch is lost after reopening");
    check::<CHECK_DROPS_BUFFER>(&[], "C1: a buffered batch is lost after the store's own check (reloaded)");
    check::<IGNORES_ERRORS>(
        &[FaultKind::DiskFull],
        "C1: a durable batch is lost after reopening, with a disk error in its commit",
    );
    check::<FAILS_READS>(&[], "C4: a read fails on a healthy disk: bad block #");
    check::<SCANS_PAST_THE_END>(&[], "C5: a scan differs from reads of single keys");
    check::<BACKS_UP_THE_FILE>(&[], "C5: a backup differs from reads of single keys");
    check::<SHARES_SNAPSHOT>(&[], "C5: a snapshot differs from reads of single keys");
}

#[test]
fn damage_excuses_a_failing_read() {
    let signature = first_signature::<Full<FAILS_READS>>(&[], "mix = 1\ndamaged = true", 1);
    assert_eq!(signature.as_deref(), Some("commits/LIVE: the store keeps failing: bad block #"));
}

/// Leaves buffered batches in the page cache.
struct Cached(Toy<SKIPS_DIRECTORY_SYNC>);

impl Store for Cached {
    const BUFFERED: Survives = Survives::Crash;

    fn open(directory: &Path) -> Result<Self> {
        Toy::open(directory).map(Cached)
    }

    fn commit(&mut self, batch: &Batch) -> Result {
        self.0.commit(batch)?;
        if batch.is_durable {
            File::open(&self.0.directory)?.sync_all()?;
        }
        Ok(())
    }

    fn get(&mut self, key: &[u8]) -> Result<Option<Vec<u8>>> {
        self.0.get(key)
    }
}

#[test]
fn a_power_loss_counts_although_the_process_is_down() {
    let faults = r#"
        [[fault]]
        kind = "process_crash"
        at = "300ms"
        lasts = "500ms"
        [[fault]]
        kind = "power_loss"
        at = "500ms"
        lasts = "10ms""#;
    assert_eq!(first_signature::<Cached>(&[], &format!("{MIX}{faults}"), 30), None);
}

/// Fails every commit of two changes that begins with one of the first two keys.
/// Scans then show that batch, and reads do not.
struct Refusing<const MISTAKE: u8> {
    read: Full<SOUND>,
    scanned: Full<SOUND>,
}

const LOSES_INDEX: u8 = 13;

impl<const MISTAKE: u8> Store for Refusing<MISTAKE> {
    fn open(directory: &Path) -> Result<Self> {
        Ok(Refusing { read: Full::open(directory)?, scanned: Full::open(directory)? })
    }

    fn commit(&mut self, batch: &Batch) -> Result {
        self.scanned.commit(&Batch::new(batch.changes.clone(), false))?;
        if batch.changes.len() != 2 || *batch.changes[0].key > b"key0001"[..] {
            return self.read.commit(batch);
        }
        if MISTAKE == LOSES_INDEX {
            self.scanned.toy.values.clear();
        }
        Err("busy".into())
    }

    fn get(&mut self, key: &[u8]) -> Result<Option<Vec<u8>>> {
        self.read.get(key)
    }

    fn scan_range(&mut self, keys: Range<&[u8]>, is_reverse: bool) -> Result<Vec<Pair>> {
        self.scanned.scan_range(keys, is_reverse)
    }
}

#[test]
fn a_write_may_not_fail_on_a_healthy_disk() {
    let signature = first_signature::<Refusing<SOUND>>(&[], MIX, 10);
    assert_eq!(signature.as_deref(), Some("commits/C6: a commit fails on a healthy disk: busy"));
}

#[test]
fn a_failed_commit_excuses_only_its_own_changes() {
    let knobs = format!("{MIX}\nrefuses = true");
    assert_eq!(first_signature::<Refusing<SOUND>>(&[], &knobs, 20), None);
    let signature = first_signature::<Refusing<LOSES_INDEX>>(&[], &knobs, 20);
    assert_eq!(signature.as_deref(), Some("commits/C5: a scan differs from reads of single keys"));
}

/// Takes a second between creating its header and writing it.
struct Headed<const MISTAKE: u8, const PROMISES: bool>(Toy<SOUND>);

const REJECTS_EMPTY_HEADER: u8 = 14;

impl<const MISTAKE: u8, const PROMISES: bool> Store for Headed<MISTAKE, PROMISES> {
    const RECOVERS_CREATION: bool = PROMISES;

    fn open(directory: &Path) -> Result<Self> {
        match fs::read(directory.join("header")) {
            Ok(header) if !header.is_empty() => {}
            Ok(_) if MISTAKE == REJECTS_EMPTY_HEADER => return Err("bad header".into()),
            _ => {
                let mut file = File::create(directory.join("header"))?;
                std::thread::sleep(std::time::Duration::from_secs(1));
                file.write_all(b"toy")?;
            }
        }
        Toy::open(directory).map(Headed)
    }

    fn commit(&mut self, batch: &Batch) -> Result {
        self.0.commit(batch)
    }

    fn get(&mut self, key: &[u8]) -> Result<Option<Vec<u8>>> {
        self.0.get(key)
    }
}

#[test]
fn an_interrupted_creation_is_tested_on_request() {
    let crash = "mix = 0\n[[fault]]\nkind = 'process_crash'\nat = '500ms'\nlasts = '10ms'";
    assert_eq!(first_signature::<Headed<REJECTS_EMPTY_HEADER, false>>(&[], crash, 5), None);
    assert_eq!(first_signature::<Headed<SOUND, true>>(&[], crash, 5), None);
    let signature = first_signature::<Headed<REJECTS_EMPTY_HEADER, true>>(&[], crash, 5);
    assert_eq!(signature.as_deref(), Some("commits/LIVE: the store keeps failing: bad header"));
}
