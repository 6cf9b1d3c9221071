//! Exports, downloads and the schedule.

use super::*;
use crate::identity::key::SigningKey;
use crate::identity::syntax::Tid;
use crate::testing::server::repository::{Envelope, Repository};
use crate::wire::car::{write_car, write_rootless_car};
use crate::wire::{Blocks, Cid, Frame};
use contract::{Duration, Time, Wall};
use proptest::prelude::{ProptestConfig, any, proptest};
use proptest::test_runner::RngSeed;
use std::assert_matches;

const DID: &str = "did:web:example.com";

fn key(byte: u8) -> SigningKey {
    SigningKey::k256(&[byte; 32]).unwrap()
}

/// Twenty records, committed 1,000 s after 1970.
fn car() -> Vec<u8> {
    let mut repository = Repository::new(DID, Tid::new(1, 0).unwrap(), &key(7));
    let writes = (0..20).map(|nth| (format!("a.b.c/{nth}"), Some(vec![nth]))).collect();
    let envelope = Envelope { seq: 1, did: DID, time: "" };
    let (message, _) = repository.prepare(&writes, Tid::new(1_000_000_000, 0).unwrap(), &key(7), envelope).unwrap();
    let Ok(Frame::Commit(event)) = Frame::decode(&message) else { unreachable!() };
    repository.take(&event);
    repository.export()
}

#[test]
fn a_repository_counts_only_if_it_is_whole_and_signed_by_its_account() {
    let car = car();
    let verifies = |byte, seconds: i64| {
        Export::read(&car, DID).unwrap().verify(&key(byte).public().to_did_key(), Wall(seconds * 1_000_000_000)).is_ok()
    };
    assert_eq!([verifies(7, 1_000), verifies(8, 1_000), verifies(7, 600)], [true, false, false]);
    assert!(Export::read(&car, "did:web:example.org").is_err());
    let blocks = Blocks::read(&car).unwrap();
    for (missing, _) in blocks.iter() {
        let rest: Vec<_> = blocks.iter().filter(|(cid, _)| *cid != missing).collect();
        assert!(Export::read(&write_car(&blocks.root(), rest.iter().map(|(cid, block)| (cid, *block))), DID).is_err());
    }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), cases: 64, ..ProptestConfig::default() })]

    #[test]
    fn a_damaged_repository_is_rejected(at in any::<usize>(), bits in 1..=u8::MAX) {
        let mut car = car();
        let at = at % car.len();
        car[at] ^= bits;
        assert!(Export::read(&car, DID).is_err() && Export::read(&car[..at], DID).is_err());
    }

    #[test]
    fn a_block_is_found_in_chunks_of_any_size_and_never_damaged(size in 1..200_usize, at: usize, bits: u8) {
        let search = |car: &[u8], wanted| {
            let mut search = BlockSearch::new(wanted);
            car.chunks(size).find_map(|chunk| search.feed(chunk).transpose())?.ok()
        };
        let blocks: Vec<_> = (0..9).map(|nth| vec![nth; 150]).map(|block| (Cid::of_cbor(&block), block)).collect();
        let sections = || blocks.iter().map(|(cid, block)| (cid, &block[..]));
        let wanted = &blocks[at % 9];
        let mut car = write_car(&wanted.0, sections());
        assert_eq!(search(&car, None).as_ref(), Some(wanted));
        assert_eq!(search(&write_rootless_car(sections()), Some(wanted.0)).as_ref(), Some(wanted));
        let at = at % car.len();
        car[at] ^= bits;
        assert!(search(&car, None).is_none_or(|found| found == *wanted));
    }
}

#[test]
fn only_the_server_itself_can_refuse() {
    let json = br#"{"error": "RepoNotFound"}"#;
    assert_eq!(download::failure(400, json), FetchError::Refused("RepoNotFound".to_owned()));
    for (status, body) in [(404, &b"<html>"[..]), (429, json), (503, json)] {
        assert_matches!(download::failure(status, body), FetchError::Transient(_), "{status}");
    }
}

#[test]
fn a_parameter_stays_one_parameter() {
    assert!(url("https://a.test", "getRepo", "did", "did:web:a%3A1&b#").ends_with("?did=did:web:a%253A1%26b%23"));
}

#[test]
fn a_task_backs_off_and_is_not_lost_if_it_is_added_while_it_runs() {
    let at = |millis| Time::ZERO + Duration::from_millis(millis);
    let mut schedule = Schedule::default();
    schedule.add('a', at(1));
    for due in [1, 501, 1_501] {
        assert_eq!([due - 1, due].map(|now| schedule.start(at(now))), [None, Some('a')]);
        schedule.fail('a', at(due));
    }
    for _ in 0..2 {
        schedule.add('a', at(1_502));
        schedule.finish(&'a');
        assert_eq!(schedule.start(at(1_502)), Some('a'));
    }
    schedule.finish(&'a');
    assert_eq!(schedule.tasks().len(), 0);
}

#[test]
fn early_attempts_do_not_lengthen_the_backoff() {
    let mut schedule = Schedule::default();
    for _ in 0..20 {
        schedule.add('a', Time::ZERO);
        assert_eq!(schedule.start(Time::ZERO), Some('a'));
        schedule.fail('a', Time::ZERO);
    }
    assert_eq!(schedule.start(Time::ZERO + Duration::from_millis(500)), Some('a'));
}
