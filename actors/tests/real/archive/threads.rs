//! The tables in mapped files, with threads that read while others write.

use archive::identities::{Identity, Name, Server, Status};
use archive::planted::Planted;
use archive::tombstones::Epochs;
use contract::Wall;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::{fs, io, thread};
use stormproof_systems::archive::real::{IdentityFiles, SharedEpochs};

const NOW: Wall = Wall(0);

fn name(number: u32) -> Name {
    Name::of(&format!("did:web:{number}.test").parse().unwrap())
}

/// All parts follow from the version.
fn identity(version: u32) -> Identity {
    let expires = Wall(i64::from(version) * 1_000_000_000);
    Identity { key: None, server: Server::new(version).unwrap(), status: Status::Active, expires }
}

/// One thread updates all accounts over and over, and adds more until the table has grown several times. Two others
/// read.
#[test]
fn readers_always_find_a_whole_identity_that_is_never_older_than_one_before() {
    let folder = tempfile::tempdir().unwrap();
    let mut identities = IdentityFiles::open(folder.path(), 100, 7).unwrap();
    for who in 0..50 {
        identities.put(name(who), &identity(1), NOW).unwrap();
    }
    let (stop, reads) = (AtomicBool::new(false), AtomicU32::new(0));
    thread::scope(|scope| {
        for _ in 0..2 {
            let mut reader = identities.reader();
            let (stop, reads) = (&stop, &reads);
            scope.spawn(move || {
                let names: Vec<Name> = (0..50).map(name).collect();
                let (mut last, mut found) = ([1; 50], Vec::new());
                while !stop.load(Ordering::Relaxed) {
                    reader.get_many(&names, NOW, &mut found);
                    for (index, (found, last)) in found.iter().zip(&mut last).enumerate() {
                        let single = reader.get(names[index], NOW).expect("D2: it is stored all the time");
                        for found in [found.expect("D2: it is stored all the time"), single] {
                            let version = found.server.number();
                            assert_eq!(found, identity(version), "D1: a mixture");
                            assert!(version >= *last, "version {version} after {last}");
                            *last = version;
                        }
                    }
                    reads.fetch_add(1, Ordering::Relaxed);
                }
            });
        }
        for version in 2..2_000 {
            for who in 0..50 {
                identities.put(name(who), &identity(version), NOW).unwrap();
            }
            identities.put(name(1_000 + version), &identity(version), NOW).unwrap();
        }
        stop.store(true, Ordering::Relaxed);
    });
    assert!(reads.into_inner() > 0);
    assert!((2..2_000).all(|version| identities.get(name(1_000 + version), NOW) == Some(identity(version))));
}

#[test]
fn identities_are_there_after_a_restart_and_outgrown_files_are_not() {
    let folder = tempfile::tempdir().unwrap();
    let mut identities = IdentityFiles::open(folder.path(), 10, 7).unwrap();
    for who in 0..1_000 {
        identities.put(name(who), &identity(who + 1), NOW).unwrap();
    }
    let busy = IdentityFiles::open(folder.path(), 10, 7);
    assert_eq!(busy.unwrap_err().kind(), io::ErrorKind::WouldBlock, "one process has it at a time");
    drop(identities);
    let mut identities = IdentityFiles::open(folder.path(), 10, 7).unwrap();
    assert!((0..1_000).all(|who| identities.get(name(who), NOW) == Some(identity(who + 1))));
    for who in 0..1_000 {
        identities.put(name(who), &identity(who + 2), NOW).unwrap();
    }
    identities.flush().unwrap();
    assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 1);
}

#[test]
fn deletions_by_several_threads_all_hold_and_hide_nothing_else() {
    let epochs = SharedEpochs::default();
    let first = (3 << 32) - 5_000;
    thread::scope(|scope| {
        for thread in 0..4 {
            let mut epochs = epochs.clone();
            scope.spawn(move || {
                for record in (first..first + 10_000).filter(|record| record % 5 == thread) {
                    epochs.hide(record..record + 1, Planted::default());
                    assert!(epochs.is_hidden(record), "B1: record {record} is visible");
                }
            });
        }
    });
    assert!((first..first + 10_000).all(|record| epochs.is_hidden(record) == (record % 5 != 4)));
    assert!(!epochs.any(0..64) && !epochs.is_hidden(SharedEpochs::RECORDS));
}
