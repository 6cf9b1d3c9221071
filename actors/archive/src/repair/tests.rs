//! Repairs of a store on a test disk.

use super::direct::Repair;
use super::spool::Spool;
use super::target::Target;
use crate::message::{Read, What};
use crate::planted::Planted;
use crate::store::Store;
use atproto::identity::key::SigningKey;
use atproto::identity::syntax::Tid;
use atproto::repair::FetchError;
use atproto::testing::server::repository::{Envelope, Repository};
use atproto::wire::{Blocks, Commit, Frame, mst};
use contract::{Blob, Disk};
use kit::FakeDisk;
use proptest::prelude::{ProptestConfig, proptest};
use proptest::test_runner::RngSeed;
use std::collections::BTreeSet;
use std::ops::Range;

const DID: &str = "did:web:example.com";

fn key() -> SigningKey {
    SigningKey::k256(&[7; 32]).unwrap()
}

#[derive(Clone)]
struct Rig {
    disk: FakeDisk,
    store: Store,
    repository: Repository,
}

fn open(disk: &mut FakeDisk) -> Store {
    disk.power_loss();
    let config = component::config::defaults().unwrap();
    let (mut store, _) = Store::open(&config, [1, 2], Planted::default(), &mut Disk::new(disk)).unwrap();
    store.marks.is_checking = true;
    store
}

impl Rig {
    fn new() -> Rig {
        let mut disk = FakeDisk::default();
        Rig { store: open(&mut disk), disk, repository: Repository::new(DID, Tid::new(0, 0).unwrap(), &key()) }
    }

    /// Writes records of that length on the server, or deletes them.
    fn commit(&mut self, keys: Range<u32>, len: Option<usize>) -> Blob {
        let seq = self.repository.rev().microseconds() + 1;
        let writes = keys.map(|nth| (format!("a.b.c/{nth}"), len.map(|len| vec![nth as u8; len]))).collect();
        let envelope = Envelope { seq, did: DID, time: "" };
        let (message, _) = self.repository.prepare(&writes, Tid::new(seq, 0).unwrap(), &key(), envelope).unwrap();
        let Ok(Frame::Commit(event)) = Frame::decode(&message) else { unreachable!() };
        self.repository.take(&event);
        message.into()
    }

    fn stream(&mut self, keys: Range<u32>, len: Option<usize>) {
        let message = self.commit(keys, len);
        self.store.add(0, vec![message], &mut Disk::new(&mut self.disk)).unwrap();
    }

    /// Returns whether the account is in step afterwards.
    fn repair(&mut self, car: &[u8]) -> Result<bool, FetchError> {
        self.repair_with(car, |_, _| ())
    }

    /// Like `repair`, and calls `between` before each step.
    fn repair_with(
        &mut self,
        car: &[u8],
        mut between: impl FnMut(&mut Rig, &mut Repair<'_>),
    ) -> Result<bool, FetchError> {
        let key = key().public().to_did_key();
        let mut repair = Repair::new(DID, &key, car);
        loop {
            between(self, &mut repair);
            if let Some(result) = repair.step(&mut self.store, &mut Disk::new(&mut self.disk)).unwrap() {
                return result;
            }
        }
    }

    /// The length of a record, after checking its proof.
    fn get(&mut self, nth: u32) -> Option<usize> {
        let path = format!("a.b.c/{nth}");
        let read = Read::Record { did: DID.to_owned(), path: path.clone() };
        let shown = self.store.read(&read, &mut Disk::new(&mut self.disk)).unwrap();
        let What::Message(Some(message)) = shown.what else { return None };
        let Ok(Frame::Commit(event)) = Frame::decode(&message) else { unreachable!() };
        let blocks = Blocks::read(event.blocks).unwrap();
        let commit = Commit::read(blocks.get(&event.commit).unwrap()).unwrap();
        commit.verify(&key().public()).unwrap();
        Some(blocks.get(&mst::get(&blocks, &commit.data, &path).unwrap().unwrap()).unwrap().len())
    }
}

#[test]
fn a_mark_outlasts_seals_and_a_large_repair_keeps_later_commits() {
    let mut rig = Rig::new();
    rig.stream(0..3, Some(1));
    assert_eq!(rig.store.out_of_step().count(), 0);
    rig.commit(0..1, None);
    rig.commit(2..202, Some(2));
    for nth in 202..205 {
        rig.commit(nth..nth + 1, Some(1_000_000));
    }
    rig.commit(205..405, Some(2));
    let car = rig.repository.export();
    rig.stream(3..4, None);
    rig.stream(4..5, Some(3));
    rig.store.seal(&mut Disk::new(&mut rig.disk)).unwrap();
    rig.store = open(&mut rig.disk);
    assert!(rig.store.out_of_step().eq([DID]));
    assert_eq!(rig.repair(&car), Ok(true));
    rig.store = open(&mut rig.disk);
    let lens = [0, 1, 2, 3, 4, 203, 404].map(|nth| rig.get(nth));
    assert_eq!(lens, [None, Some(1), Some(2), None, Some(3), Some(1_000_000), Some(2)]);
    assert_eq!(rig.store.cursor(), 9);
}

#[test]
fn neither_an_old_repository_nor_an_overtaken_commit_brings_back_a_record() {
    let mut rig = Rig::new();
    let late = rig.commit(0..2, Some(1));
    let old = rig.repository.export();
    rig.commit(0..1, None);
    assert_eq!(rig.repair(&rig.repository.export()), Ok(true));
    assert!(rig.repair(&old).is_err());
    rig.store.add(0, vec![late], &mut Disk::new(&mut rig.disk)).unwrap();
    assert_eq!([0, 1].map(|nth| rig.get(nth)), [None, Some(1)]);
}

#[test]
fn an_oversized_record_holds_up_no_deletion_and_equal_records_share_a_message() {
    let mut rig = Rig::new();
    rig.stream(0..1, Some(1));
    rig.commit(0..1, None);
    rig.commit(1..2, Some(1_900_000));
    for nth in 1..4 {
        rig.commit(nth * 256..nth * 256 + 1, Some(300_000));
    }
    assert_eq!(rig.repair(&rig.repository.export()), Ok(false));
    assert_eq!([0, 1, 768].map(|nth| rig.get(nth)), [None, None, Some(300_000)]);
    assert_eq!(rig.store.last(), 3);
}

#[test]
fn commits_and_seals_between_any_two_steps_of_a_repair_keep_their_effect() {
    let mut start = Rig::new();
    start.stream(0..3, Some(1));
    start.commit(0..1, None);
    let earlier = start.commit(3..8, Some(2));
    let fetched = start.commit(3..4, None);
    let car = start.repository.export();
    let later = [start.commit(7..8, None), start.commit(6..7, Some(3))];
    for (commits, last) in [(vec![earlier], [Some(2); 2]), ([&[fetched][..], &later].concat(), [Some(3), None])] {
        for pause in 1.. {
            let mut rig = start.clone();
            let mut steps = 0;
            let result = rig.repair_with(&car, |rig, repair| {
                (repair.work, repair.message_bytes) = (6, 1);
                steps += 1;
                if steps == pause {
                    rig.store.add(0, commits.clone(), &mut Disk::new(&mut rig.disk)).unwrap();
                    rig.store.seal(&mut Disk::new(&mut rig.disk)).unwrap();
                }
            });
            if steps < pause {
                assert!(steps > 8, "the repair takes only {steps} steps");
                break;
            }
            assert_eq!(result, Ok(true), "before step {pause}");
            assert_eq!([0, 1, 3, 4, 6, 7].map(|nth| rig.get(nth)), [None, Some(1), None, Some(2), last[0], last[1]]);
        }
    }
}

#[test]
fn nothing_is_stored_of_a_repository_that_lacks_a_block_or_has_a_wrong_one() {
    let mut rig = Rig::new();
    rig.commit(0..8, Some(1));
    let car = rig.repository.export();
    let blocks = Vec::from_iter(Blocks::read(&car).unwrap().iter());
    for (bad, _) in &blocks {
        for replacement in [None, Some(&b"wrong"[..])] {
            let others = blocks.iter().filter(|(cid, _)| cid != bad).map(|(cid, block)| (cid, *block));
            let car = atproto::wire::car::write_car(&rig.repository.commit(), others.chain(Some(bad).zip(replacement)));
            assert!(rig.repair_with(&car, |_, repair| repair.message_bytes = 1).is_err());
        }
    }
    assert_eq!(rig.store.last(), 0);
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), cases: 16, ..ProptestConfig::default() })]

    #[test]
    fn a_spool_has_no_name_and_yields_the_usual_proofs(chunk in 1..400_usize, buffer in 0..900_usize, at: usize, bits: u8) {
        let mut rig = Rig::new();
        rig.commit(0..30, Some(9));
        let mut car = rig.repository.export();
        let mut fake = FakeDisk::default();
        let disk = &mut Disk::new(&mut fake);
        let mut spool = Spool::default();
        car.chunks(chunk).try_for_each(|chunk| spool.push(chunk, buffer, disk)).unwrap();
        assert_eq!((spool.root(), disk.list(".")), (Ok(rig.repository.commit()), Ok(Vec::new())));
        let mut target = Target::new(spool, rig.repository.data());
        for path in (20..40).map(|nth| format!("a.b.c/{nth}")) {
            let mut proof = BTreeSet::new();
            mst::proof(rig.repository.blocks(), &target.root, &path, &mut proof).unwrap();
            let record = mst::get(rig.repository.blocks(), &target.root, &path).unwrap();
            assert_eq!(target.prove(&path, disk), Ok((record, proof)));
        }
        let at = at % car.len();
        car[at] ^= bits;
        assert!(super::direct::is_spooled(car.chunks(chunk)) || Blocks::read(&car).is_err());
    }
}
