//! Damage to the logs of a role that declares nothing, as a user's role does.

use super::*;
use contract::mark;
use host::storage::DirStorage;
use log::Log;
use std::fs;
use tempfile::TempDir;

/// A stopped node whose child actor has a log of several files.
struct Fixture {
    folder: TempDir,
    files: Vec<PathBuf>,
}

impl Fixture {
    fn new() -> Fixture {
        let folder = TempDir::new().unwrap();
        let disk = folder.path().join("disk");
        fs::create_dir_all(disk.join("teller")).unwrap();
        let mut storage = DirStorage::open_dir(&disk, 16).unwrap();
        let writer = &mut Disk::new(&mut storage);
        let mut log = Log::recover(("teller/my-bank.log", 100), 7 << 40, writer, |_, _: (u64, String)| {}).unwrap();
        for number in 0..7 {
            log.append_all(&[(number, "deposit".to_owned()), (u64::MAX, "é".to_owned())], writer).unwrap();
        }
        log.guard(writer);
        let files = logs::find(&disk).unwrap().remove("teller/my-bank.log").unwrap();
        let fixture = Fixture { files: files.values().map(|file| disk.join(file)).collect(), folder };
        assert!(fixture.files.len() >= 3);
        fixture.damage().after_stop();
        fixture
    }

    fn damage(&self) -> Damage {
        Damage::of(self.folder.path(), Store::of("bank"))
    }

    fn status(&self) -> String {
        self.damage().explain(&Findings::new()).join("\n")
    }

    fn examined(&self) -> String {
        self.damage().examine();
        self.status()
    }
}

#[test]
fn each_flipped_byte_before_the_last_seal_is_found_until_it_is_repaired() {
    let fixture = Fixture::new();
    let seal = contract::codec::RECORD_HEADER + 2;
    for file in &fixture.files {
        let intact = fs::read(file).unwrap();
        let end = intact.len() - if Some(file) == fixture.files.last() { seal } else { 0 };
        for at in 0..end {
            let mut damaged = intact.clone();
            damaged[at] ^= 0x40;
            fs::write(file, &damaged).unwrap();
            assert!(verify(&Store::of("bank"), &fixture.folder.path().join("disk")).is_err(), "{file:?}, byte {at}");
            assert_eq!(fs::read(file).unwrap(), damaged, "a check changes nothing");
        }
        assert!(fixture.examined().contains(file.file_name().unwrap().to_str().unwrap()));
        fs::write(file, intact).unwrap();
        assert_eq!(fixture.examined(), "");
    }
}

#[test]
fn after_a_crash_a_torn_tail_is_damage_only_in_an_older_file() {
    let fixture = Fixture::new();
    fixture.damage().before_start().unwrap();
    let cut = |file: &Path| fs::write(file, fs::read(file).unwrap().split_last().unwrap().1).unwrap();
    cut(fixture.files.last().unwrap());
    assert_eq!((fixture.damage().examine().len(), fixture.status()), (1, String::new()));
    cut(&fixture.files[0]);
    assert!(fixture.examined().contains("is damaged at entry"));
}

#[test]
fn after_a_clean_stop_a_log_that_has_lost_an_entry_is_damaged() {
    let fixture = Fixture::new();
    let seal = contract::codec::RECORD_HEADER + 2;
    for file in &fixture.files {
        let intact = fs::read(file).unwrap();
        for kept in (0..intact.len() - seal).step_by(7) {
            let zeroed = [&intact[..kept], &vec![0; intact.len() - kept]].concat();
            for short in [&intact[..kept], &zeroed] {
                fs::write(file, short).unwrap();
                assert_ne!(fixture.examined(), "", "{file:?}, byte {kept}");
            }
            fs::write(file, &intact[..kept]).unwrap();
            assert!(fixture.damage().before_start().unwrap_err().to_string().contains("when the node stopped"));
        }
        fs::write(file, intact).unwrap();
        assert_eq!(fixture.examined(), "");
    }
}

#[test]
fn the_first_inventory_still_shows_a_missing_file() {
    let fixture = Fixture::new();
    let folder = fixture.folder.path();
    discard_inventory(folder).unwrap();
    fs::write(folder.join(INVENTORIES[1]), serde_json::to_vec(&logs::find(&folder.join("disk")).unwrap()).unwrap())
        .unwrap();
    assert_eq!(fixture.examined(), "");
    fs::remove_file(fixture.files.last().unwrap()).unwrap();
    assert!(fixture.damage().before_start().unwrap_err().to_string().ends_with(INVENTORIES[1]));
}

#[test]
fn a_node_does_not_start_without_any_file_of_a_log() {
    let fixture = Fixture::new();
    for file in &fixture.files {
        let bytes = fs::read(file).unwrap();
        fs::remove_file(file).unwrap();
        assert!(fixture.examined().contains("is missing"));
        assert!(fixture.damage().before_start().unwrap_err().to_string().contains("put it back"));
        fs::write(file, bytes).unwrap();
        assert_eq!(fixture.examined(), "");
    }
    fixture.damage().before_start().unwrap();
}

#[test]
fn a_reported_loss_counts_until_the_operator_removes_it() {
    let fixture = Fixture::new();
    fixture.damage().see(&mark!("bank.parcel_damaged"));
    fixture.damage().see(&mark!("bank.rebuilt", settled = true).with_meaning(Meaning::Damage));
    assert_eq!(fixture.status(), "");
    fixture.damage().see(&mark!("bank.bad_sum", account = 7_u64).with_meaning(Meaning::Damage));
    let status = fixture.examined();
    assert!(status.contains("bank.bad_sum account=7") && status.contains("cluster restore"), "{status}");
    fs::write(fixture.folder.path().join(FINDINGS), "{").unwrap();
    assert!(fixture.examined().contains("cannot be read"));
    fs::remove_file(fixture.folder.path().join(FINDINGS)).unwrap();
    assert_eq!(fixture.examined(), "");
}
