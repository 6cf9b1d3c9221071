//! The primary's sealed files: any bytes behind a valid checksum give an error or a ledger, and never a panic.
#![no_main]

use contract::{Disk, FileProtocol, Open, codec};
use edge::cursor::Cursor;
use edge::testing::crash_points::LedgerFiles;
use kit::FakeDisk;
use libfuzzer_sys::fuzz_target;

/// Writes a file of one record. A name whose salt equals its number gives the checksum the seed 0, as does the key 0.
fn write(path: &str, body: &[u8], disk: &mut Disk<'_>) {
    let mut bytes = Vec::new();
    let _ = codec::write_record_at(0, body, &mut bytes);
    let file = disk.open(path, Open::CreateNew).expect("a sound disk");
    disk.append_all(file, &bytes).expect("a sound disk");
}

fuzz_target!(|bytes: &[u8]| {
    let one_record = (1_u64, Cursor::new(1, 7, None), 0_u64, Vec::<u8>::new(), 0_u64, vec![(0_u64, 9_u8, 1_u64)]);
    for manifest in [bytes, &codec::encode(&one_record).expect("it is short")[..]] {
        let mut disk = FakeDisk::default();
        let disk = &mut Disk::new(&mut disk);
        write("ledger.log-1-0-2-2-00000001", &[2, 0], disk);
        write("ledger1.manifest-1-0-1-1-00000001", &[&[1, 1][..], manifest].concat(), disk);
        write("ledger1.ids-0000000000000000", bytes, disk);
        let _ = LedgerFiles.recover(disk);
    }
});
