//! The store and the key cache on a disk that crashes and rots.

use super::keys::{Keys, fingerprint, reference};
use super::*;
use crate::testing::server::account::signer;
use contract::Wall;
use contract::disk::Storage;
use kit::FakeDisk;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

/// Lets a few rows make paged indexes, scratch files, and merges that take several steps.
const SMALL: Limits = Limits { pace: 2, block_bytes: 64, resident_bytes: 128, collected_max: 6 };

type Model = BTreeMap<Vec<u8>, Vec<u8>>;

fn row(key: u8, value: u64) -> Row {
    Row { key: vec![key], value: value.to_le_bytes().to_vec() }
}

/// All rows, on which scans and lookups must agree.
fn contents(store: &Store, disk: &mut Disk<'_>) -> Result<Model, Halt> {
    let mut all = Model::new();
    store.scan(&[], disk, |row| Ok(all.insert(row.key, row.value).is_none()))?;
    for key in 0..64 {
        assert_eq!(store.get(&[key], disk)?.as_ref(), all.get(&[key][..]));
    }
    Ok(all)
}

/// Makes a checkpoint after each batch until the disk stops. `models` gets the contents of each one that was begun.
fn write(batches: &[Vec<u8>], models: &mut Vec<Model>, disk: &mut Disk<'_>) -> Result<Store, Halt> {
    let mut store = Store::open(1, SMALL, disk)?;
    for (position, keys) in (1..).zip(batches) {
        let mut model = models.last().cloned().unwrap_or_default();
        for row in keys.iter().map(|key| row(*key, position)) {
            model.insert(row.key.clone(), row.value.clone());
            store.put(row);
        }
        models.push(model);
        store.checkpoint(position, disk)?;
    }
    Ok(store)
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..Default::default() })]

    #[test]
    fn a_crash_leaves_the_last_checkpoint_or_the_interrupted_one(
        batches in prop::collection::vec(prop::collection::vec(0..64_u8, 0..12), 1..25),
        fuel in 0..400_u16,
        loses_power: bool,
    ) {
        let (mut disk, mut models) = (FakeDisk::default(), vec![Model::new()]);
        disk.fuel = Some(fuel.into());
        let was_interrupted = write(&batches, &mut models, &mut Disk::new(&mut disk)).is_err();
        if loses_power { disk.power_loss() } else { disk.process_crash() }
        let store = Store::open(1 << 32, SMALL, &mut Disk::new(&mut disk)).unwrap();
        let position = store.position() as usize;
        prop_assert!(position + 1 + usize::from(was_interrupted) >= models.len());
        prop_assert_eq!(&contents(&store, &mut Disk::new(&mut disk)).unwrap(), &models[position]);
        prop_assert_eq!(disk.paths().iter().filter(|path| path.starts_with(run::PREFIX)).count(), store.runs.len());
    }

    #[test]
    fn a_block_is_rejected_or_consumed_whole(block in prop::collection::vec(prop_oneof![9 => Just(0), 1 => 0..9_u8], 0..40)) {
        let mut len = 0;
        let is_valid = rows(&block, |key, value| len += 8 + key.len() + value.len()).is_some();
        prop_assert_eq!(is_valid, len == block.len());
    }

    #[test]
    fn a_damaged_cache_returns_the_trusted_key_or_none(at: usize, byte: u8) {
        let (mut disk, mut keys, key) = (FakeDisk::default(), Keys::default(), key(1));
        disk.in_place = true;
        keys.put("did:web:a", &key, Wall(0), 7, &mut Disk::new(&mut disk)).unwrap();
        disk.change("identities-1", |bytes| bytes[at % 320] = byte);
        let disk = &mut Disk::new(&mut disk);
        let mut keys = Keys::open(disk);
        prop_assert!(keys.get("did:web:a", fingerprint(&key), disk).is_none_or(|found| found == key));
        keys.put("did:web:a", &key, Wall(0), 7, disk).unwrap();
        prop_assert_eq!(keys.get("did:web:a", fingerprint(&key), disk), Some(key));
    }
}

fn key(secret: u8) -> String {
    signer(&[secret; 32]).public().to_did_key()
}

#[test]
fn only_durable_rows_survive_without_a_checkpoint() {
    let mut disk = FakeDisk::default();
    let mut store = Store::open(1, SMALL, &mut Disk::new(&mut disk)).unwrap();
    store.put(row(1, 1));
    store.spill(&mut Disk::new(&mut disk)).unwrap();
    store.put_durably(vec![row(2, 2)], &mut Disk::new(&mut disk)).unwrap();
    disk.power_loss();
    let disk = &mut Disk::new(&mut disk);
    let store = Store::open(100, SMALL, disk).unwrap();
    assert_eq!([1, 2].map(|key| store.get(&[key], disk).unwrap()), [None, Some(row(2, 2).value)]);
}

#[test]
fn merges_keep_the_runs_few() {
    let mut disk = FakeDisk::default();
    let disk = &mut Disk::new(&mut disk);
    let mut store = Store::open(1, SMALL, disk).unwrap();
    for number in 0..1_000_u64 {
        store.put(Row { key: number.to_le_bytes().to_vec(), value: vec![0; 30] });
        store.checkpoint(number, disk).unwrap();
        assert!(store.runs.len() <= 16, "{} runs after {number} checkpoints", store.runs.len());
    }
}

#[test]
fn a_page_merges_large_runs_with_the_rows_since_the_checkpoint() {
    let mut disk = FakeDisk::default();
    let disk = &mut Disk::new(&mut disk);
    let mut models = Vec::new();
    let mut store = write(&[(0..=255).step_by(2).collect()], &mut models, disk).unwrap();
    assert_eq!(disk.list(".").unwrap().iter().filter(|path| path.starts_with(run::PREFIX)).count(), 1);
    for row in (0..=255).step_by(7).map(|key| row(key, 9)) {
        models[0].insert(row.key.clone(), row.value.clone());
        store.put(row);
    }
    for from in 0..=255 {
        assert!(store.page(&[], &[from], 5, disk).unwrap().iter().eq(models[0].range(vec![from]..).take(5)), "{from}");
    }
}

#[test]
fn damage_and_lost_files_are_reported() {
    // The index of the larger run stays on disk.
    for keys in [9, 30] {
        check_damage(keys);
    }
}

fn check_damage(keys: u8) {
    let mut disk = FakeDisk::default();
    let store = write(&[(0..keys).collect()], &mut Vec::new(), &mut Disk::new(&mut disk)).unwrap();
    let path = store.runs[0].extent.path();
    let failure = |mut disk: FakeDisk| {
        let disk = &mut Disk::new(&mut disk);
        let reason = Store::open(100, SMALL, disk).and_then(|store| contents(&store, disk)).unwrap_err().reason;
        assert!(reason.ends_with("`cluster restore`"), "{reason}");
        reason
    };
    for at in 0..disk.bytes(&path).len() {
        let mut disk = disk.clone();
        disk.change(&path, |bytes| bytes[at] ^= 1);
        assert!(failure(disk).starts_with(&format!("{path} is damaged")));
    }
    let without = |prefix: &str| {
        let mut copy = disk.clone();
        for path in disk.paths().iter().filter(|path| path.starts_with(prefix)) {
            copy.unlink(path).unwrap();
        }
        failure(copy)
    };
    assert!(without(&path).starts_with(&format!("{path}: no such file")));
    assert!(without("accounts.log").starts_with("accounts.log is missing"));
}

#[test]
fn a_worker_finds_every_current_key_and_no_rotated_one_while_the_table_grows() {
    let (mut disk, mut worker, [old, new]) = (FakeDisk::default(), Keys::default(), [1, 2].map(key));
    disk.in_place = true;
    let disk = &mut Disk::new(&mut disk);
    let did = |number: usize| format!("did:web:{number}.test");
    for count in 0..60 {
        let mut keys = Keys::open(disk);
        keys.put(&did(count), &old, Wall(0), 7, disk).unwrap();
        keys.put(&did(count / 2), &new, Wall(0), 7, disk).unwrap();
        for number in 0..=count {
            let current = if number <= count / 2 { &new } else { &old };
            assert_eq!(worker.resolve(reference(&did(number), current), disk).as_ref(), Some(current));
        }
    }
    assert_eq!(worker.resolve(reference(&did(59), &new), disk), None, "the write of the new key was lost");
    assert_eq!(disk.list(".").unwrap(), ["identities-6"]);
}

#[test]
fn an_import_does_not_undo_a_revocation() {
    use records::{Record, Trust};
    let mut disk = FakeDisk::default();
    let disk = &mut Disk::new(&mut disk);
    Store::open(1, SMALL, disk).unwrap().put_durably(vec![Trust::new(None, Wall(0)).row("did:web:a")], disk).unwrap();
    let (mut import, identity) = (Import::open(100, Wall(1), disk).unwrap(), (key(1), "https://a.test".to_owned()));
    let taken = ["did:web:a", "did:web:b", "did:web:b"].map(|did| import.trust(did, Some(&identity), disk).unwrap());
    assert_eq!(taken.map(|expires| expires.is_some()), [false, true, true]);
}
