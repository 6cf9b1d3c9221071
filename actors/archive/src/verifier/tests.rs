//! The verifier accepts only commits that are signed with the account's key and continue its chain.

use super::*;
use atproto::identity::key::SigningKey;
use atproto::testing::server::repository::{Envelope, Repository, Writes};
use atproto::wire::frame::{CommitEvent, IdentityEvent, Notice};
use proptest::prelude::{ProptestConfig, any, proptest};
use proptest::test_runner::RngSeed;

const DID: &str = "did:web:example.com";
const NOW: Wall = Wall(1_000_000_000_000);
const FORGED: Verdict = Verdict::Refused(Reason::Signature);

fn key(number: u8) -> SigningKey {
    SigningKey::k256(&[number; 32]).unwrap()
}

fn commit(did: &str, signer: u8, microseconds: u64) -> Blob {
    let repository = Repository::new(did, Tid::new(0, 0).unwrap(), &key(signer));
    let writes = Writes::from([("a.b.c/1".to_owned(), Some(vec![1]))]);
    let (rev, envelope) = (Tid::new(microseconds, 0).unwrap(), Envelope { seq: 1, did, time: "" });
    repository.prepare(&writes, rev, &key(signer), envelope).unwrap().0.into()
}

/// The verdict on the last message, and the number of lookups. The directory has the key `current`.
fn check(verifier: &mut Verifier<()>, messages: Vec<Blob>, current: u8, now: Wall) -> (Verdict, usize) {
    verifier.push(messages, (), now);
    let mut lookups = 0;
    loop {
        if let Some((screened, ())) = verifier.pop(now) {
            return (screened.last().unwrap().verdict, lookups);
        }
        let did = verifier.next_lookup().unwrap();
        verifier.resolve(&did, Resolution::Key(key(current).public()));
        lookups += 1;
    }
}

fn knowing_key_1() -> Verifier<()> {
    let mut verifier = Verifier::new(10);
    assert_eq!(check(&mut verifier, vec![commit(DID, 1, 1)], 1, NOW), (Verdict::Verified, 1));
    verifier
}

#[test]
fn a_key_is_looked_up_again_before_a_commit_is_refused() {
    for (signer, current, expected) in
        [(1, 1, (Verdict::Verified, 0)), (2, 2, (Verdict::Verified, 1)), (2, 1, (FORGED, 1))]
    {
        assert_eq!(check(&mut knowing_key_1(), vec![commit(DID, signer, 2)], current, NOW), expected);
    }
}

#[test]
fn a_replaced_key_is_forgotten_after_an_identity_event_a_gap_or_a_day() {
    let identity = Frame::Identity(IdentityEvent { seq: 1, did: DID, time: "", handle: None });
    for notice in [identity, Frame::Info(Notice { name: "OutdatedCursor", message: None })] {
        assert_eq!(check(&mut knowing_key_1(), vec![notice.encode().into(), commit(DID, 1, 2)], 2, NOW), (FORGED, 1));
    }
    let mut verifier = knowing_key_1();
    let later = |hours: i64| Wall(NOW.0 + hours * 3_600_000_000_000);
    let verdicts = [13, 26].map(|hours| check(&mut verifier, vec![commit(DID, 1, 2)], 2, later(hours)).0);
    assert_eq!(verdicts[1], FORGED);
}

#[test]
fn a_lookup_that_began_before_an_identity_event_does_not_count_after_it() {
    let mut verifier = Verifier::new(10);
    verifier.push(vec![commit(DID, 1, 1)], (), NOW);
    let did = verifier.next_lookup().unwrap();
    let identity = Frame::Identity(IdentityEvent { seq: 2, did: DID, time: "", handle: None }).encode().into();
    verifier.push(vec![identity, commit(DID, 1, 2)], (), NOW);
    verifier.resolve(&did, Resolution::Key(key(1).public()));
    assert!(verifier.pop(NOW).is_some() && verifier.pop(NOW).is_none());
    assert_eq!(verifier.next_lookup().as_deref(), Some(DID));
}

#[test]
fn malformed_accounts_and_future_revisions_are_refused() {
    for did in ["did:plc:a/../export", "did:other:a"] {
        let refused = (Verdict::Refused(Reason::Syntax), 0);
        assert_eq!(check(&mut Verifier::new(10), vec![commit(did, 1, 1)], 1, NOW), refused);
    }
    assert_eq!(Screened::without_key(commit(DID, 1, 1 << 50), NOW).verdict, Verdict::Refused(Reason::Future));
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn no_damage_changes_the_records_of_a_verified_commit((at, byte, is_old) in any::<(usize, u8, bool)>()) {
        let mut original = commit(DID, 1, 2);
        if let (true, Ok(Frame::Commit(event))) = (is_old, Frame::decode(&original)) {
            original = Frame::Commit(CommitEvent { prev_data: None, ..event }).encode().into();
        }
        let mut message = original.to_vec();
        message[at % original.len()] = byte;
        let (verdict, _) = check(&mut Verifier::new(10), vec![message.clone().into()], 1, NOW);
        if let (Verdict::Verified, Ok(frame @ Frame::Commit(_))) = (verdict, Frame::decode(&message)) {
            let original = Frame::decode(&original).unwrap();
            assert_eq!((rules::records(&frame), rules::head(&frame)), (rules::records(&original), rules::head(&original)));
        }
    }
}
