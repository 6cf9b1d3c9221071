//! Whoever knows the root can check that a message was archived (V2).

#[path = "../../../examples/verify-proof.rs"]
#[expect(dead_code, reason = "its main function is for the command line")]
mod verify_proof;

use crate::segments::stream::{Archive, FIRST, narrow, stream};
use archive::planted::Planted;
use archive::segment::merkle::{leaf, root, siblings};
use archive::segment::{Message, Proof};
use contract::Disk;

fn prove_all(planted: Planted) -> Result<(), String> {
    let stream = stream().messages;
    let mut archive = Archive::new(narrow(), &stream, planted);
    let root = archive.segment.manifest().root;
    for Message { seq, bytes, .. } in &stream {
        let proof = archive.segment.prove(*seq, &mut Disk::new(&mut archive.disk)).unwrap().unwrap();
        if proof.message != *bytes || !proof.is_valid(&root) {
            return Err(format!("the proof of message {seq} is not valid"));
        }
    }
    Ok(())
}

#[test]
fn every_message_has_a_valid_proof() {
    assert_eq!(prove_all(Planted::default()), Ok(()));
}

#[cfg(feature = "planted")]
#[test]
fn proofs_in_the_order_of_the_file_are_not_valid() {
    prove_all(Planted::just(&[archive::planted::Defect::ProofInFileOrder])).unwrap_err();
}

#[test]
fn a_message_that_was_never_archived_has_no_proof() {
    let stream = stream().messages;
    let mut archive = Archive::new(narrow(), &stream, Planted::default());
    for seq in [0, FIRST - 1, FIRST + stream.len() as u64, u64::MAX] {
        assert_eq!(archive.segment.prove(seq, &mut Disk::new(&mut archive.disk)), Ok(None));
    }
}

#[test]
fn trees_of_all_sizes_prove_each_leaf_and_nothing_else() {
    for count in 1..=20_u64 {
        let leaves: Vec<_> = (0..count).map(|seq| leaf(seq, b"message")).collect();
        let root = root(&leaves);
        for index in 0..count {
            let siblings = siblings(&leaves, index as usize);
            let proof = Proof { seq: index, index, count, siblings, message: b"message".to_vec() };
            assert!(proof.is_valid(&root), "{index} of {count}");
            let other = |change: &dyn Fn(&mut Proof)| {
                let mut other = proof.clone();
                change(&mut other);
                !other.is_valid(&root)
            };
            assert!(other(&|proof| proof.seq += 1));
            assert!(other(&|proof| proof.message.push(0)));
            assert!(other(&|proof| proof.siblings.push([0; 32])));
            assert!((0..=count + 1).filter(|at| *at != index).all(|at| other(&|proof| proof.index = at)));
            assert!((0..=count + 9).filter(|it| *it != count).all(|it| other(&|proof| proof.count = it)));
            for at in 0..proof.siblings.len() {
                assert!(other(&|proof| proof.siblings[at][0] ^= 1));
                assert!(other(&|proof| _ = proof.siblings.remove(at)));
            }
        }
    }
}

/// The program that outsiders use shares no code with the archive.
#[test]
fn the_separate_program_agrees() {
    let stream = stream().messages;
    let mut archive = Archive::new(narrow(), &stream, Planted::default());
    let root = blake3::Hash::from(archive.segment.manifest().root).to_hex();
    let input = |root: &str, proof: &Proof| [root.as_bytes(), b"\n", &proof.to_bytes()].concat();
    for Message { seq, .. } in &stream {
        let mut proof = archive.segment.prove(*seq, &mut Disk::new(&mut archive.disk)).unwrap().unwrap();
        assert_eq!(verify_proof::verify(&input(&root, &proof)), Some(true), "message {seq}");
        assert_eq!(verify_proof::verify(&input(&root.replace(&root[..1], "x"), &proof)), Some(false));
        proof.message[0] ^= 1;
        assert_eq!(verify_proof::verify(&input(&root, &proof)), Some(false));
    }
    assert_eq!(verify_proof::verify(root.as_bytes()), None);
}
