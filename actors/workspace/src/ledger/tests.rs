//! Writers and readers on an in-memory disk, each a process of its own that works with what the others left.

use super::watermark::{SLOT, Watermarks};
use super::*;
use crate::Step;
use crate::lock::Held;
use crate::paths::Paths;
use component::shared::Process;
use contract::{Disk, DiskError};
use kit::FakeDisk;
use std::assert_matches;

const LEDGER: &str = "w/events.jsonl";
const MARKS: &str = "w/events.watermark";

fn paths() -> Paths {
    Paths::of("w")
}

fn disk() -> FakeDisk {
    let mut disk = FakeDisk::default();
    disk.in_place = true;
    disk
}

fn run<T>(disk: &mut FakeDisk, boot: u64, operation: impl FnOnce(&mut Turn<'_>) -> Step<T>) -> Result<T, Error> {
    Process::start(boot, 1).run(&mut Disk::new(disk), operation)
}

fn event(key: &str) -> NewEvent {
    NewEvent { domain: "tx".to_owned(), key: key.to_owned(), payload: "{\"a\": 1}".to_owned() }
}

/// Appends events with these keys as one batch, from a writer in boot 1.
fn write(disk: &mut FakeDisk, known: Option<Tail>, keys: &[&str]) -> Result<Appended, Error> {
    let held = Held { path: "".into(), inode: 0, recovered: false };
    let events: Vec<NewEvent> = keys.iter().map(|key| event(key)).collect();
    run(disk, 1, |turn| append(turn, &paths(), &held, known, &events))
}

/// The keys that a reader in that boot finds.
fn keys(disk: &mut FakeDisk, boot: u64) -> Result<Vec<String>, Error> {
    let (mut keys, mut cursor) = (Vec::new(), Cursor::START);
    loop {
        let page = run(disk, boot, |turn| read(turn, &paths(), Wanted { cursor, bytes: 100, known: None }))?;
        keys.extend(page.events.iter().map(|event| event.key.clone()));
        cursor = page.cursor;
        if !page.more {
            return Ok(keys);
        }
    }
}

/// Replaces the ledger with a file of these bytes.
fn replace(disk: &mut FakeDisk, bytes: &[u8]) {
    run(disk, 1, |turn| {
        turn.unlink(MARKS)?;
        Ok(turn.replace("w", LEDGER, "w/copy", bytes)?)
    })
    .unwrap();
}

#[test]
fn two_writers_continue_each_others_numbers() {
    let mut disk = disk();
    let first = write(&mut disk, None, &["a", "b"]).unwrap();
    let second = write(&mut disk, None, &["c"]).unwrap();
    assert_eq!((first.first, second.first), (1, 3));
    // The first writer's tail is out of date.
    let third = write(&mut disk, Some(first.tail), &["d"]).unwrap();
    assert_eq!((third.first, third.tail.last, third.sums.len()), (4, 4, 1));
    assert_eq!(keys(&mut disk, 1).unwrap(), ["a", "b", "c", "d"]);
    assert_eq!(keys(&mut disk, 2).unwrap(), ["a", "b", "c", "d"], "another boot has no watermark");
    let verified = run(&mut disk, 1, |turn| verify(turn, &paths(), 50)).unwrap();
    assert_eq!((verified.events, verified.end), (4, disk.bytes(LEDGER).len() as u64));
}

#[test]
fn a_page_that_is_known_is_read_as_it_is_now() {
    let mut disk = disk();
    let page = |disk: &mut FakeDisk, known: Option<&Page>| {
        run(disk, 1, |turn| read(turn, &paths(), Wanted { cursor: Cursor::START, bytes: 1_000, known })).unwrap()
    };
    write(&mut disk, None, &["a"]).unwrap();
    let known = page(&mut disk, None);
    assert!(std::sync::Arc::ptr_eq(&known.events, &page(&mut disk, Some(&known)).events), "nothing was parsed again");
    write(&mut disk, None, &["b", "c"]).unwrap();
    assert_eq!(page(&mut disk, Some(&known)), page(&mut disk, None), "more was appended");
    replace(&mut disk, &batch::write(&[event("z"), event("y")], 1, 0).unwrap().0);
    assert_eq!(page(&mut disk, Some(&known)), page(&mut disk, None), "another ledger is there");
}

#[test]
fn beyond_the_watermark_a_complete_batch_is_settled_and_the_rest_is_set_aside() {
    let mut disk = disk();
    write(&mut disk, None, &["a"]).unwrap();
    let (behind, _) = batch::write(&[event("x")], 2, 0).unwrap();
    disk.change(LEDGER, |bytes| bytes.extend([&behind[..], b"{\"eve"].concat()));
    assert_eq!(keys(&mut disk, 1).unwrap(), ["a"], "its writer died before its sync ended, for all that is known");
    assert_eq!(keys(&mut disk, 2).unwrap(), ["a", "x"], "after a boot all that is whole is durable");
    assert_eq!(write(&mut disk, None, &["b"]).unwrap().first, 3);
    assert_eq!(keys(&mut disk, 1).unwrap(), ["a", "x", "b"]);
    let copy = disk.paths().into_iter().find(|path| path.starts_with("w/events.cut-")).unwrap();
    assert_eq!(disk.bytes(copy), b"{\"eve");
    let telemetry = String::from_utf8(disk.bytes("w/telemetry.jsonl").to_vec()).unwrap();
    assert!(telemetry.contains("CORRUPT_TAIL_RECOVERY"), "{telemetry}");
}

#[test]
fn a_failed_sync_takes_the_batch_back() {
    let mut disk = disk();
    let tail = write(&mut disk, None, &["a"]).unwrap().tail;
    let before = disk.bytes(LEDGER).to_vec();
    disk.fail("sync", LEDGER, 1, DiskError::Io);
    let error = write(&mut disk, Some(tail), &["b"]).unwrap_err();
    assert_matches!(error, Error::Disk(_), "the batch is gone for good: {error}");
    assert_eq!(disk.bytes(LEDGER), before);

    disk.fail("sync", LEDGER, 2, DiskError::Io);
    let error = write(&mut disk, None, &["b"]).unwrap_err();
    assert_matches!(error, Error::Unsettled(_), "the truncation was not synced either: {error}");
    assert_eq!((keys(&mut disk, 1).unwrap().len(), disk.bytes(LEDGER)), (1, &*[&before, &b"{"[..]].concat()));
    disk.calls.clear();
    run(&mut disk, 1, |turn| catch_up(turn, &paths(), None)).unwrap();
    disk.calls.retain(|call| ["write", "sync", "truncate"].map(|verb| format!("{verb} {LEDGER}")).contains(call));
    assert_eq!(disk.calls, ["write", "sync", "truncate", "sync"].map(|verb| format!("{verb} {LEDGER}")));
    assert_eq!(disk.bytes(LEDGER), before);

    disk.fail("append", LEDGER, 1, DiskError::NoSpace);
    let error = write(&mut disk, None, &["b"]).unwrap_err();
    assert_matches!(error, Error::Disk(_), "nothing was appended: {error}");
    assert_eq!(disk.bytes(LEDGER), before, "a part of the line was written");
    assert_eq!(write(&mut disk, None, &["b"]).unwrap().first, 2);
}

#[test]
fn a_ledger_shorter_than_its_watermark_is_damaged_and_stays_as_it_is() {
    let mut disk = disk();
    write(&mut disk, None, &["a", "b"]).unwrap();
    write(&mut disk, None, &["c"]).unwrap();
    disk.change(LEDGER, |bytes| bytes.truncate(150));
    for boot in [1, 2] {
        let known = run(&mut disk, boot, |turn| catch_up(turn, &paths(), None));
        assert_matches!(known, Err(Error::LedgerDamaged(..)), "boot {boot}: {known:?}");
    }
    assert_matches!(keys(&mut disk, 1), Err(Error::LedgerDamaged(..)));
    assert_eq!(disk.bytes(LEDGER).len(), 150);
}

#[test]
fn rot_in_the_middle_is_found_by_readers_and_by_the_first_writer_of_a_boot() {
    let mut disk = disk();
    write(&mut disk, None, &["a"]).unwrap();
    let second = write(&mut disk, None, &["b"]).unwrap().tail.end as usize;
    write(&mut disk, None, &["c"]).unwrap();
    disk.change(LEDGER, |bytes| bytes[second - 30] ^= 1);
    assert_matches!(keys(&mut disk, 1), Err(Error::LedgerDamaged(_, at)) if (at as usize) < second);
    assert_matches!(run(&mut disk, 2, |turn| catch_up(turn, &paths(), None)), Err(Error::LedgerDamaged(..)));
}

#[test]
fn a_ledger_that_was_replaced_is_looked_at_anew() {
    let mut disk = disk();
    let tail = write(&mut disk, None, &["a", "b"]).unwrap().tail;
    let cursor =
        run(&mut disk, 1, |turn| read(turn, &paths(), Wanted { cursor: Cursor::START, bytes: 100, known: None }))
            .unwrap()
            .cursor;
    replace(&mut disk, &batch::write(&[event("z")], 1, 0).unwrap().0);
    let begun = run(&mut disk, 1, |turn| read(turn, &paths(), Wanted { cursor, bytes: 100, known: None }));
    assert_matches!(begun, Err(Error::LedgerReplaced(_)));
    assert_eq!(write(&mut disk, Some(tail), &["b"]).unwrap().first, 2);
    assert_eq!(keys(&mut disk, 1).unwrap(), ["z", "b"]);
}

#[test]
fn a_writer_goes_on_in_the_copy_that_has_replaced_its_ledger_even_if_it_is_as_long() {
    let mut disk = disk();
    let tail = write(&mut disk, None, &["a"]).unwrap().tail;
    let copy = disk.bytes(LEDGER).to_vec();
    replace(&mut disk, &copy);
    assert_eq!(write(&mut disk, Some(tail), &["b"]).unwrap().first, 2);
    assert_eq!(keys(&mut disk, 1).unwrap(), ["a", "b"]);
}

#[test]
fn a_torn_watermark_leaves_the_one_before_it() {
    let mut disk = disk();
    write(&mut disk, None, &["a"]).unwrap();
    let older = disk.bytes(MARKS).to_vec();
    write(&mut disk, None, &["b"]).unwrap();
    let newer = disk.bytes(MARKS).to_vec();
    let slot = (0..2).find(|slot| older.chunks(SLOT).nth(*slot) != newer.chunks(SLOT).nth(*slot));
    disk.change(MARKS, |bytes| bytes[slot.unwrap() * SLOT + 20] = b'?');
    let torn = disk.bytes(MARKS).to_vec();
    assert_eq!(Watermarks::parse(&torn).newest(1, 0).unwrap().1.last, 1);
    assert_eq!(keys(&mut disk, 1).unwrap(), ["a"], "nobody was told of the second one");
    assert_eq!(write(&mut disk, None, &["c"]).unwrap().first, 3);
}

/// A ledger with a batch for each word, and an event for each of its letters.
fn ledger_of(words: &str) -> Vec<u8> {
    let (mut bytes, mut next) = (Vec::new(), 1);
    for word in words.split_whitespace() {
        let events: Vec<NewEvent> = word.chars().map(|key| event(&key.to_string())).collect();
        bytes.extend(batch::write(&events, next, 0).unwrap().0);
        next += events.len() as u64;
    }
    bytes
}

fn page(disk: &mut FakeDisk, cursor: Cursor) -> Result<Page, Error> {
    run(disk, 1, |turn| read(turn, &paths(), Wanted { cursor, bytes: 1_000, known: None }))
}

#[test]
fn a_ledger_that_is_copied_in_loses_nothing_and_cursors_notice_another_history() {
    for words in ["ab c", "ab c de", "xy", "x y z", "xyz w", "a", ""] {
        let mut disk = disk();
        let tail = write(&mut disk, None, &["a", "b"]).unwrap().tail;
        let cursor = page(&mut disk, Cursor::START).unwrap().cursor;
        disk.change(LEDGER, |bytes| *bytes = ledger_of(words));
        let is_noticed = matches!(page(&mut disk, cursor), Err(Error::LedgerReplaced(_)));
        assert_eq!(is_noticed, !words.starts_with("ab"), "{words}");
        let appended = write(&mut disk, Some(tail), &["!"]);
        assert!(disk.bytes(LEDGER).starts_with(&ledger_of(words)), "{words}");
        if words.len() < 2 {
            assert_matches!(appended, Err(Error::LedgerDamaged(..)), "acknowledged events are missing");
        } else {
            assert_eq!(keys(&mut disk, 1).unwrap().concat(), words.replace(' ', "") + "!");
        }
    }
}

#[test]
fn a_cursor_of_an_older_release_goes_on() {
    let mut disk = disk();
    let end = write(&mut disk, None, &["a"]).unwrap().tail.end;
    write(&mut disk, None, &["b"]).unwrap();
    let cursor = serde_json::from_value(serde_json::json!({ "next": 2, "offset": end, "inode": 0 })).unwrap();
    assert_eq!(page(&mut disk, cursor).unwrap().events[0].key, "b");
}

#[test]
fn a_missing_ledger_is_not_an_empty_one() {
    let mut disk = disk();
    write(&mut disk, None, &["a"]).unwrap();
    run(&mut disk, 1, |turn| Ok(turn.unlink(LEDGER)?)).unwrap();
    for _ in 0..2 {
        assert_matches!(keys(&mut disk, 1), Err(Error::LedgerDamaged(..)));
        assert_matches!(write(&mut disk, None, &["b"]), Err(Error::LedgerDamaged(..)));
    }
}

#[test]
fn events_that_do_not_fit_are_neither_cut_nor_salvaged_away() {
    let windows = String::from_utf8(ledger_of("a b")).unwrap().replace('\n', "\r\n").into_bytes();
    for bytes in [windows, b"{\"eventId\":1,\"domain\":\"tx\"}\n".to_vec(), ledger_of("a b").repeat(2)] {
        let mut disk = disk();
        replace(&mut disk, &bytes);
        assert_matches!(write(&mut disk, None, &["c"]), Err(Error::LedgerDamaged(..)));
        assert_matches!(run(&mut disk, 1, |turn| salvage(turn, &paths())), Err(Error::LedgerDamaged(..)));
        assert_eq!(disk.bytes(LEDGER), bytes);
    }
}

#[test]
fn a_batch_whose_sync_failed_is_written_again_before_it_is_settled() {
    let mut disk = disk();
    let tail = write(&mut disk, None, &["a"]).unwrap().tail;
    disk.fail("sync", LEDGER, 1, DiskError::Io);
    disk.fail("truncate", LEDGER, 1, DiskError::Io);
    assert_matches!(write(&mut disk, Some(tail), &["b"]), Err(Error::Unsettled(_)));
    disk.calls.clear();
    assert_eq!(run(&mut disk, 1, |turn| catch_up(turn, &paths(), None)).unwrap().last, 2);
    disk.calls.retain(|call| call.starts_with("write") || call.starts_with("sync"));
    let rewrite = [format!("write {LEDGER}"), format!("sync {LEDGER}"), format!("write {MARKS}")];
    assert!(disk.calls.ends_with(&rewrite), "{:?}", disk.calls);
}

#[test]
fn a_batch_that_a_power_loss_tears_during_its_repair_is_put_back() {
    let mut torn = disk();
    let end = write(&mut torn, None, &["a", "b"]).unwrap().tail.end as usize;
    torn.change(LEDGER, |bytes| *bytes = ledger_of("ab cd"));
    torn.fail("sync", LEDGER, 1, DiskError::Io);
    assert!(run(&mut torn, 1, |turn| catch_up(turn, &paths(), None)).is_err());
    torn.power_loss();
    torn.change(LEDGER, |bytes| bytes[end..end + 50].fill(0));
    assert!(run(&mut torn, 2, |turn| is_unsettled(turn, &paths())).unwrap());
    for fuel in 0.. {
        let mut disk = torn.clone();
        disk.fuel = Some(fuel);
        let is_done = run(&mut disk, 2, |turn| catch_up(turn, &paths(), None)).is_ok();
        disk.power_loss();
        run(&mut disk, 3, |turn| catch_up(turn, &paths(), None)).unwrap();
        assert_eq!(disk.bytes(LEDGER), ledger_of("ab cd"), "after {fuel} calls");
        if is_done {
            break;
        }
    }
}

#[test]
fn a_salvage_keeps_every_event_that_the_damage_missed() {
    let mut sound = disk();
    replace(&mut sound, &ledger_of("abc d ef"));
    let len = write(&mut sound, None, &["g", "h"]).unwrap().tail.end as usize;
    let line = len / 8;
    for from in (0..len).step_by(13).chain([line - 1, len - 1]) {
        for width in [1, 150, 400] {
            let (mut disk, to) = (sound.clone(), len.min(from + width));
            disk.change(LEDGER, |bytes| bytes[from..to].fill(0));
            let damaged = disk.bytes(LEDGER).to_vec();
            let salvaged = run(&mut disk, 1, |turn| salvage(turn, &paths())).unwrap().unwrap();
            let (first, last) = (from / line, (to - 1) / line);
            let lost = first as u64 + 1..=last as u64 + 1;
            assert_eq!(salvaged.lost, [lost], "{from}..{to}");
            assert_eq!(disk.bytes(&format!("w/{}", salvaged.copy)), damaged);
            assert_eq!(write(&mut disk, None, &["i"]).unwrap().first, 9);
            let mut expected = ["a", "b", "c", "d", "e", "f", "g", "h", "i"];
            expected[first..=last].fill("");
            assert_eq!(keys(&mut disk, 1).unwrap(), expected);
        }
    }
}

#[test]
fn a_salvage_that_a_power_loss_interrupts_can_be_repeated() {
    let mut damaged = disk();
    write(&mut damaged, None, &["a", "b"]).unwrap();
    write(&mut damaged, None, &["c"]).unwrap();
    damaged.change(LEDGER, |bytes| bytes[20] ^= 1);
    for fuel in 0.. {
        let mut disk = damaged.clone();
        disk.fuel = Some(fuel);
        let is_done = run(&mut disk, 1, |turn| salvage(turn, &paths())).is_ok();
        disk.power_loss();
        let again = run(&mut disk, 2, |turn| salvage(turn, &paths())).unwrap();
        assert_eq!(keys(&mut disk, 2).unwrap(), ["", "b", "c"], "after {fuel} calls");
        assert_eq!(disk.bytes("w/events.damaged-1"), damaged.bytes(LEDGER));
        if is_done {
            return assert_eq!(again, None);
        }
    }
}
