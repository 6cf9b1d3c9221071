//! The `#sync` that a consumer gets in place of a commit that lacks records.
//!
//! Such a commit would not verify, and the next one follows from the `#sync`. But a `#sync` also tells an archive that any
//! earlier record may be gone. So what is left of the commit comes along in a field that other consumers ignore.

use crate::wire::car::write_car;
use crate::wire::frame::{CommitEvent, FRAME_BYTES_MAX, RecordOp, SyncEvent};
use crate::wire::inversion::undo;
use crate::wire::{Blocks, Cid, Commit, Frame, Store};
use contract::Blob;
use serde::{Deserialize, Serialize};

/// `{"t": "#sync", "op": 1}`.
const HEADER: &[u8] = b"\xa2\x61t\x65#sync\x62op\x01";

/// The body of a `#sync`, with one more field.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct StandIn<'a> {
    seq: u64,
    did: &'a str,
    #[serde(with = "serde_bytes")]
    blocks: &'a [u8],
    rev: &'a str,
    time: &'a str,
    /// A whole `#commit` message, without the blocks of hidden records.
    #[serde(with = "serde_bytes")]
    partial_commit: &'a [u8],
}

/// An event in a form that a consumer can verify. An account's first commit is left out if none of its records remains.
pub(super) fn verifiable(message: &Blob) -> Option<Blob> {
    let unchanged = Some(message.clone());
    let Ok(Frame::Commit(event)) = Frame::decode(message) else { return unchanged };
    // Only a lenient relay passes on commits without proof.
    let (Some(_), Ok(blocks)) = (event.prev_data, Blocks::read(event.blocks)) else { return unchanged };
    let mut has_records = event.ops.iter().filter_map(|op| op.cid).map(|cid| blocks.get(&cid).is_some());
    if has_records.clone().all(|has| has) {
        return unchanged;
    }
    if event.since.is_none() && !has_records.any(|has| has) {
        return None;
    }
    let blocks = write_car(&event.commit, blocks.get(&event.commit).map(|commit| (&event.commit, commit)));
    let sync = SyncEvent { seq: event.seq, did: event.repo, blocks: &blocks, rev: event.rev, time: event.time };
    let stand_in = encode(sync, message);
    // Only a server that pads its `time` with megabytes gets beyond the limit.
    Some(if stand_in.len() <= FRAME_BYTES_MAX { stand_in } else { Frame::Sync(sync).encode() }.into())
}

fn encode(SyncEvent { seq, did, blocks, rev, time }: SyncEvent<'_>, partial_commit: &[u8]) -> Vec<u8> {
    let mut message = HEADER.to_vec();
    serde_ipld_dagcbor::to_writer(&mut message, &StandIn { seq, did, blocks, rev, time, partial_commit })
        .expect("memory accepts every write, and all fields have a form in DAG-CBOR");
    message
}

/// The `#commit` that a relay's `#sync` stands for, without the records that the relay hides. `None` for any other message.
///
/// Another relay may pass on a server's field unchecked. So it counts only if it has the very commit of the `#sync`, and
/// proves its operations: then the server could as well have sent the `#commit`.
pub fn partial_commit(message: &[u8]) -> Option<Blob> {
    let StandIn { partial_commit, .. } = serde_ipld_dagcbor::from_slice(message.strip_prefix(HEADER)?).ok()?;
    let (Ok(Frame::Sync(sync)), Ok(Frame::Commit(event))) = (Frame::decode(message), Frame::decode(partial_commit))
    else {
        return None;
    };
    let signed = Blocks::read(sync.blocks).ok()?.root();
    let blocks = Blocks::read(event.blocks).ok()?;
    let is_same = (event.repo, event.rev, event.commit, blocks.root()) == (sync.did, sync.rev, signed, signed);
    let tree = Commit::read(blocks.get(&signed)?).ok()?.data;
    let is_proven = undo(&Partial { blocks, ops: &event.ops }, tree, &event.ops).ok()? == event.prev_data?;
    (is_same && is_proven)
        .then(|| Frame::Commit(CommitEvent { seq: sync.seq, time: sync.time, ..event }).encode().into())
}

/// Blocks in which the missing records count as present, since a proof does not read them.
struct Partial<'a> {
    blocks: Blocks<'a>,
    ops: &'a [RecordOp<'a>],
}

impl Store for Partial<'_> {
    fn block(&self, cid: &Cid) -> Option<&[u8]> {
        self.blocks.get(cid).or_else(|| self.ops.iter().any(|op| op.cid == Some(*cid)).then_some(&[][..]))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::identity::key::SigningKey;
    use crate::identity::syntax::Tid;
    use crate::testing::server::repository::{Envelope, Repository};
    use crate::wire::verify_sync;
    use proptest::prelude::{ProptestConfig, any, proptest};
    use proptest::test_runner::RngSeed;

    const DID: &str = "did:web:example.com";

    fn key() -> SigningKey {
        SigningKey::k256(&[7; 32]).unwrap()
    }

    /// A commit of two records, without the block of the first.
    fn partial(rev: u64) -> Blob {
        let repository = Repository::new(DID, Tid::new(1, 0).unwrap(), &key());
        let writes = [1, 2].map(|nth| (format!("a.b.c/{nth}"), Some(vec![nth]))).into_iter().collect();
        let envelope = Envelope { seq: 5, did: DID, time: "2026-01-01T00:00:00Z" };
        let (message, _) = repository.prepare(&writes, Tid::new(rev, 0).unwrap(), &key(), envelope).unwrap();
        let Ok(Frame::Commit(event)) = Frame::decode(&message) else { unreachable!() };
        let blocks = Blocks::read(event.blocks).unwrap();
        let kept: Vec<_> = blocks.iter().filter(|(_, block)| *block != [1]).collect();
        let blocks = write_car(&event.commit, kept.iter().map(|(cid, block)| (cid, *block)));
        Frame::Commit(CommitEvent { blocks: &blocks, ..event }).encode().into()
    }

    #[test]
    fn a_stand_in_is_a_valid_sync_and_gives_the_commit_back() {
        let stand_in = verifiable(&partial(2)).unwrap();
        let Ok(Frame::Sync(sync)) = Frame::decode(&stand_in) else { panic!("a #sync was expected") };
        verify_sync(&sync, &key().public()).unwrap();
        assert_eq!(partial_commit(&stand_in), Some(partial(2)));
        assert_eq!(partial_commit(&Frame::Sync(sync).encode()), None);
        let renumbered = partial_commit(&encode(SyncEvent { seq: 9, ..sync }, &partial(2))).unwrap();
        assert_eq!(Frame::decode(&renumbered).unwrap().seq(), Some(9));
    }

    #[test]
    fn a_field_that_the_signed_commit_does_not_prove_is_ignored() {
        let (message, stand_in) = (partial(2), verifiable(&partial(2)).unwrap());
        let (Ok(Frame::Commit(event)), Ok(Frame::Sync(sync))) = (Frame::decode(&message), Frame::decode(&stand_in))
        else {
            unreachable!()
        };
        let forged = [
            CommitEvent { repo: "did:web:example.org", ..event.clone() },
            CommitEvent { ops: event.ops[1..].to_vec(), ..event.clone() },
            CommitEvent { ops: vec![RecordOp { path: "a.b.c/3", ..event.ops[0] }, event.ops[1]], ..event.clone() },
            CommitEvent { prev_data: None, ..event.clone() },
        ];
        let others = [partial(3).to_vec(), stand_in.to_vec(), Vec::new()];
        for (nth, field) in forged.map(|event| Frame::Commit(event).encode()).iter().chain(&others).enumerate() {
            assert_eq!(partial_commit(&encode(sync, field)), None, "case {nth}");
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn damage_causes_no_panic_and_no_invalid_commit((at, byte) in any::<(usize, u8)>()) {
            let mut message = verifiable(&partial(2)).unwrap().to_vec();
            let at = at % message.len();
            message[at] = byte;
            assert!(partial_commit(&message).is_none_or(|it| matches!(Frame::decode(&it), Ok(Frame::Commit(_)))));
        }
    }
}
