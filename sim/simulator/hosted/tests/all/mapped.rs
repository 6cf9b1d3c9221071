//! Mapped files, and addresses at which nothing is mapped.

#![allow(unsafe_code, reason = "std maps nothing")]

use crate::conformance::{Notes, conform};
use crate::harness::{alone, failure, said, say};
use facade::hosted::Sim;
use libc::{MAP_PRIVATE, MAP_SHARED};
use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{Error, Result, Write};
use std::os::fd::AsRawFd;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::time::Duration;

conform!(mappings_and_calls_see_each_other, bad_addresses);

const PAGE: usize = 4096;

#[derive(Clone, Copy)]
struct Map(*mut u8);

impl Map {
    fn new(file: &File, first: usize, pages: usize, flags: i32) -> Result<Map> {
        // SAFETY: the mapping is new.
        let at = unsafe {
            libc::mmap(std::ptr::null_mut(), pages * PAGE, 3, flags, file.as_raw_fd(), (first * PAGE) as i64)
        };
        if at == libc::MAP_FAILED { Err(Error::last_os_error()) } else { Ok(Map(at.cast())) }
    }

    fn get(self, at: usize) -> u8 {
        // SAFETY: the tests stay inside the mapping.
        unsafe { self.0.add(at).read_volatile() }
    }

    fn set(self, at: usize, byte: u8) {
        // SAFETY: as above.
        unsafe { self.0.add(at).write_volatile(byte) }
    }
}

fn create(path: impl AsRef<Path>, pages: usize) -> File {
    let file = File::create_new(path).unwrap();
    file.set_len((pages * PAGE) as u64).unwrap();
    file
}

fn mappings_and_calls_see_each_other(folder: &Path, notes: &mut Notes) {
    let path = folder.join("data");
    let file = create(&path, 2);
    file.write_at(&[1], 0).unwrap();
    let [whole, private] = [MAP_SHARED, MAP_PRIVATE].map(|flags| Map::new(&file, 0, 3, flags).unwrap());
    let second = Map::new(&file, 1, 1, MAP_SHARED).unwrap();
    whole.set(PAGE, 2);
    private.set(1, 3);
    notes.value("at once", [whole.get(0), second.get(0), private.get(0), private.get(1), whole.get(1)]);
    file.write_at(&[4], PAGE as u64 + 1).unwrap();
    File::options().append(true).open(&path).unwrap().write_all(&[5]).unwrap();
    notes.value("after writes", [second.get(0), second.get(1), whole.get(2 * PAGE)]);
    // SAFETY: the byte is mapped.
    notes.value("a read into it", unsafe { libc::pread(file.as_raw_fd(), second.0.add(2).cast(), 1, 0) });
    for pages in [2, 3] {
        file.set_len(pages * PAGE as u64).unwrap();
    }
    drop(file);
    // SAFETY: the old address is not used again.
    let grown = Map(unsafe { libc::mremap(second.0.cast(), PAGE, 2 * PAGE, libc::MREMAP_MAYMOVE) }.cast());
    grown.set(3, 6);
    grown.set(PAGE + 1, 7);
    notes.value("the file", fs::read(&path).unwrap().chunks(PAGE).map(|page| &page[..4]).collect::<Vec<_>>());
    notes.result("read-only", Map::new(&File::open(&path).unwrap(), 0, 1, MAP_SHARED).map(drop));
    notes.result("a directory", Map::new(&File::open(folder).unwrap(), 0, 1, MAP_PRIVATE).map(drop));
}

fn bad_addresses(_: &Path, notes: &mut Notes) {
    let (reader, mut writer) = std::io::pipe().unwrap();
    writer.write_all(b"0123456789").unwrap();
    for (call, first) in [
        (libc::SYS_read, reader.as_raw_fd()),
        (libc::SYS_write, writer.as_raw_fd()),
        (libc::SYS_writev, writer.as_raw_fd()),
        (libc::SYS_openat, libc::AT_FDCWD),
    ] {
        for address in [8_usize, 1 << 62] {
            // SAFETY: nothing is at these addresses.
            notes.value(
                "a call",
                (unsafe { libc::syscall(call, first, address, 9_usize) }, Error::last_os_error().raw_os_error()),
            );
        }
    }
}

#[test]
fn a_crash_keeps_all_stores_and_a_power_loss_only_those_that_were_synced() {
    fn server() {
        if let Ok(bytes) = fs::read("data") {
            return say([bytes[0], bytes[8 * PAGE]]);
        }
        let file = create("data", 9);
        file.sync_all().and(File::open("/").unwrap().sync_all()).unwrap();
        let map = Map::new(&file, 0, 9, MAP_SHARED).unwrap();
        map.set(0, 1);
        map.set(8 * PAGE, 1);
        // SAFETY: the page is mapped.
        assert_eq!(unsafe { libc::msync(map.0.cast(), PAGE, libc::MS_SYNC) }, 0);
        std::thread::sleep(Duration::from_secs(60));
    }
    let after = |fault: &str| {
        let client = hosted::client("client", "waits", || std::thread::sleep(Duration::from_secs(20)));
        let table = format!("[swarm]\nfaults = false\nsafety = false\n[[fault]]\nkind = {fault:?}\nat = \"2s\"");
        let sim = Sim::new().servers("server", 1, server).nodes(1, client).with(&table);
        (0..30).flat_map(|seed| said(&sim, seed)).collect::<BTreeSet<_>>()
    };
    assert_eq!(Vec::from_iter(after("process_crash")), ["[1, 1]"]);
    let found = after("power_loss");
    assert!(found.contains("[1, 0]") && found.iter().all(|pair| pair.starts_with("[1,")), "{found:?}");
}

#[test]
fn a_store_beyond_the_file_or_to_a_hole_on_a_full_disk_is_a_bus_error() {
    let beyond = failure(&alone(|| Map::new(&create("data", 1), 0, 2, MAP_SHARED).unwrap().set(PAGE, 1)));
    assert!(beyond.contains("a bus error") && beyond.contains("mapped.rs:"), "{beyond}");
    let fill = || {
        let map = Map::new(&create("data", 512), 0, 512, MAP_SHARED).unwrap();
        (0..512).for_each(|page| map.set(page * PAGE, 1));
    };
    let full = failure(&alone(fill).with("disk.capacity = \"1MiB\""));
    assert!(full.contains("a bus error, because"), "{full}");
}
