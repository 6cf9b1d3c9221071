//! Damages a log's files in arbitrary ways. Recovery must refuse, or return a prefix of what was written and continue.
//! The same bytes also serve as a batch in a journal of entities.
#![no_main]

use component::entity::{This, entity, fuzz_journal};
use contract::Disk;
use kit::FakeDisk;
use libfuzzer_sys::fuzz_target;
use log::{Failure, Log};

type Entry = Vec<u8>;

fn open(disk: &mut FakeDisk) -> Result<(Log<Entry>, Vec<Entry>), Failure> {
    let mut entries = Vec::new();
    let log = Log::recover(("log", 200), 1 << 40, &mut Disk::new(disk), |_, entry| entries.push(entry))?;
    Ok((log, entries))
}

/// Applies one change to a file at rest. The six bytes say which file, where, what to change, and how much.
fn damage(disk: &mut FakeDisk, change: &[u8]) {
    let paths: Vec<String> = disk.paths().into_iter().map(str::to_owned).collect();
    let other = disk.bytes(&paths[usize::from(change[5]) % paths.len()]).to_vec();
    disk.change(&paths[usize::from(change[0]) % paths.len()], |bytes| {
        let at = usize::from(u16::from_le_bytes([change[1], change[2]])) % (bytes.len() + 1);
        let len = usize::from(change[4]).min(bytes.len() - at);
        match change[3] % 4 {
            0 => bytes[at..at + len].fill(change[5]),
            1 => bytes[at..at + len].iter_mut().for_each(|byte| *byte ^= change[5]),
            2 => bytes.truncate(at),
            // Valid bytes from another place.
            _ => bytes.splice(at..at + len, other).for_each(drop),
        }
    });
}

#[derive(Clone, Debug, Default, serde::Serialize, serde::Deserialize)]
pub struct Notes(Vec<String>);

#[entity("notes", key = String)]
impl Notes {
    fn apply(&mut self, note: String) {
        self.0.push(note);
    }

    #[reminder]
    fn add(this: &mut This<Self>, note: String) {
        this.persist(note);
    }
}

fuzz_target!(|changes: &[u8]| {
    fuzz_journal::<Notes>(changes);
    let mut disk = FakeDisk::default();
    let written: Vec<Vec<u8>> = (1..9).map(|entry| vec![entry; 9 * usize::from(entry)]).collect();
    let (mut log, _) = open(&mut disk).expect("a new disk");
    for entry in &written {
        log.append_all(std::slice::from_ref(entry), &mut Disk::new(&mut disk)).expect("a sound disk");
    }
    changes.as_chunks::<6>().0.iter().for_each(|change| damage(&mut disk, change));
    match open(&mut disk) {
        Ok((mut log, found)) => {
            assert!(written.starts_with(&found), "nothing is made up: {found:?}");
            log.append_all(&[vec![0]], &mut Disk::new(&mut disk)).expect("it goes on");
            assert_eq!(open(&mut disk).expect("it was written anew").1.len(), found.len() + 1);
        }
        Err(failure) => assert!(matches!(failure, Failure::Damaged { .. }), "{failure}"),
    }
});
