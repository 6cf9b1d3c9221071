//! A territory's log entries of every version, the parts of its snapshots, pages of vertex names, and an intake's notes.
#![no_main]

use consensus::rcs::message::Row;
use contract::plan::Directory as Processes;
use contract::{Disk, Duration, ProcessId};
use libfuzzer_sys::fuzz_target;
use territory::directory::Directory;
use territory::entry::Entry;
use territory::state::State;

/// Starts an intake on a log with intact checksums and any entries. It may halt.
fn boot_intake(entries: &[[u64; 8]]) {
    let mut storage = kit::FakeDisk::default();
    let disk = &mut Disk::new(&mut storage);
    let mut log = log::Log::recover(("intake.log", 1 << 20), 1, disk, |_, _: [u64; 8]| {}).expect("a new disk");
    for entry in entries {
        log.append_all(&[*entry], disk).expect("a sound disk");
    }
    let second = Duration::from_secs(1);
    let config = intake::Config {
        ledger: Processes::known(ProcessId(1)),
        hosts: vec![Processes::known(ProcessId(2))],
        passers: Vec::new(),
        retry: contract::calls::Retry { first: second, longest: second, deadline: Some(second) },
        look_every: second,
        vertices: 0,
        subgraphs: 4,
        planted: Default::default(),
    };
    let _ = component::alone::Alone::<intake::Intake>::boot(config, disk);
}

fuzz_target!(|bytes: &[u8]| {
    if let Ok(entries) = contract::codec::decode::<Vec<[u64; 8]>>(bytes) {
        boot_intake(&entries);
    }
    let _ = State::default().decode(bytes);
    let key = "vertex-names/0000000000".as_bytes().into();
    let _ = Directory::read(&[Row { key, value: bytes.into(), created: 2, modified: 2, version: 1, lease: 0 }]);
    for payload in [bytes, &[&[0xff, 2], bytes].concat(), &[&[0xff, 3], bytes].concat()] {
        if let Ok(entry) = Entry::decode(1, payload) {
            assert_eq!(Entry::decode(1, &entry.encode()).expect("what was written is read"), entry);
        }
    }
});
