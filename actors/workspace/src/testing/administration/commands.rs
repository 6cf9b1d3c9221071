//! The administrator's commands. Each first finishes what a fault interrupted, and reports all that the workspace holds.
//!
//! Events, the saved file and snapshots are identified by numbers.

use crate::format::{self, Status, migrate::migrate};
use crate::ledger::{self, Cursor, DOMAIN, Event, NewEvent, Wanted};
use crate::lock::{self, Held, Locker};
use crate::paths::Paths;
use crate::snapshot::{self, restore};
use crate::{Error, Step, Turn, atomic};
use component::shared::Tried;
use contract::mark;
use std::sync::Arc;

/// The number that stands for the placeholder of a lost event.
pub(crate) const LOST: u64 = 0;
/// The events of `OLD_LEDGER`.
pub(crate) const OLD_EVENTS: [u64; 2] = [1, 2];
/// A ledger of format 1, whose third event is torn.
const OLD_LEDGER: &str = "{\"eventId\":1,\"domain\":\"tx\",\"key\":\"1\",\"payload\":{\"sum\":3}}\n\
                          {\"eventId\":2,\"domain\":\"tx\",\"key\":\"2\"}\n{\"eventId\":3,\"dom";
const FILE: &str = "totals";
const TOOL: &str = "administrator";
/// Snapshots have few names, so that the names of removed and unfinished ones are used again.
const SNAPSHOT_NAMES: u64 = 2;
/// A ledger stops growing at this many events, so it always fits into one page.
const EVENTS_MAX: usize = 256;
const PAGE_BYTES: usize = 1 << 20;

/// What an inspection has found.
#[derive(Clone, Debug)]
struct Found {
    events: Arc<Vec<Event>>,
    snapshots: Vec<u64>,
}

pub(super) fn run(turn: &mut Turn<'_>, locker: &Locker, changes: bool) -> Step<()> {
    let held = lock::acquire(turn, locker, DOMAIN)?;
    turn.part("repair", |turn| repair(turn, locker))?;
    let found = turn.part("inspect", |turn| inspect(turn, locker))?;
    if changes {
        turn.part("change", |turn| change(turn, locker, &held, &found))?;
        turn.mark(mark!("admin.done"))?;
    }
    lock::release(turn, locker, &held)
}

fn repair(turn: &mut Turn<'_>, locker: &Locker) -> Step<()> {
    let paths = &locker.paths;
    if turn.part("finish", |turn| restore::finish(turn, paths))?.is_some() {
        turn.mark(mark!("admin.restore_resumed"))?;
    }
    let status = format::status(turn, paths)?;
    if status == Status::Missing {
        turn.replace(&paths.root, &paths.ledger, &paths.draft, OLD_LEDGER.as_bytes())?;
    }
    if status != Status::Ready {
        turn.part("migrate", |turn| migrate(turn, paths, TOOL))?;
    }
    turn.part("sweep", |turn| snapshot::sweep(turn, paths).and_then(|_| lock::sweep::sweep(turn, locker)))?;
    restore::check_finished(turn, paths, false)?;
    if let Some(salvaged) = ledger::salvage(turn, paths)? {
        turn.mark(if salvaged.recovered > 0 { mark!("admin.recovered") } else { mark!("admin.salvaged") })?;
    }
    Ok(())
}

fn inspect(turn: &mut Turn<'_>, locker: &Locker) -> Step<Found> {
    let paths = &locker.paths;
    assert!(!ledger::is_unsettled(turn, paths)?, "a repair settles the ledger");
    let mut snapshots: Vec<u64> = Vec::new();
    for name in snapshot::list(turn, paths)? {
        let number = name.parse().expect("only the administrator takes snapshots");
        match turn.part(&name, |turn| snapshot::verify(turn, paths, &name).map(drop)).tried()? {
            Ok(()) => snapshots.push(number),
            Err(Error::SnapshotDamaged(..)) => {
                turn.mark(mark!("admin.incomplete", snapshot = number))?;
                turn.mark(mark!("admin.removing", snapshot = number))?;
                snapshot::remove(turn, paths, &name)?;
            }
            Err(other) => return Err(other.into()),
        }
    }
    let loaded = match atomic::load_unlocked(turn, paths, FILE)? {
        Some(loaded) => loaded,
        None => atomic::load(turn, locker, FILE)?,
    };
    let saved = loaded.and_then(|loaded| loaded.data.as_u64()).unwrap_or(0);
    let events = ledger::read(turn, paths, Wanted { cursor: Cursor::START, bytes: PAGE_BYTES, known: None })?.events;
    let numbers: Vec<u64> = events.iter().map(|event| event.key.parse().unwrap_or(LOST)).collect();
    turn.mark(mark!("admin.found", events = numbers, saved = saved, snapshots = snapshots.clone()))?;
    Ok(Found { events, snapshots })
}

/// Announces a random change, and makes it.
fn change(turn: &mut Turn<'_>, locker: &Locker, held: &Held, found: &Found) -> Step<()> {
    let paths = &locker.paths;
    let number = 1 + turn.random()? % 1_000_000;
    let snapshot = number % SNAPSHOT_NAMES;
    let name = snapshot.to_string();
    match turn.random()? % 10 {
        0 | 1 if found.events.len() < EVENTS_MAX => append(turn, paths, held, number),
        0..=3 => {
            turn.mark(mark!("admin.saving", saved = number))?;
            atomic::save(turn, locker, FILE, &number.into()).map(drop)
        }
        4 => damage(turn, paths, &found.events, number as usize),
        _ if !found.snapshots.contains(&snapshot) => under_file_locks(turn, locker, |turn| {
            turn.mark(mark!("admin.taking", snapshot = snapshot))?;
            snapshot::take(turn, paths, &name, TOOL).map(drop)
        }),
        5 | 6 => {
            turn.mark(mark!("admin.removing", snapshot = snapshot))?;
            snapshot::remove(turn, paths, &name)
        }
        _ => under_file_locks(turn, locker, |turn| {
            turn.mark(mark!("admin.restoring", snapshot = snapshot))?;
            restore::restore(turn, paths, &name).map(drop)
        }),
    }
}

fn under_file_locks(turn: &mut Turn<'_>, locker: &Locker, work: impl FnOnce(&mut Turn<'_>) -> Step<()>) -> Step<()> {
    let domains = snapshot::domains(turn, &locker.paths)?;
    lock::under(turn, locker, &domains[1..], work)
}

/// Appends a batch of one to three events, whose numbers begin with `first`.
fn append(turn: &mut Turn<'_>, paths: &Paths, held: &Held, first: u64) -> Step<()> {
    let numbers = Vec::from_iter(first..=first + first % 3);
    let event = |number: &u64| NewEvent { domain: "tx".to_owned(), key: number.to_string(), payload: "1".to_owned() };
    let events = Vec::from_iter(numbers.iter().map(event));
    turn.mark(mark!("admin.appending", events = numbers))?;
    let appended = ledger::append(turn, paths, held, None, &events)?;
    Ok(ledger::forget(turn, &appended.tail)?)
}

/// Replaces the ledger with a copy in which one line is garbled, as a slip in a text editor would.
///
/// The line is not in the last batch, where damage cannot be told from a torn append.
fn damage(turn: &mut Turn<'_>, paths: &Paths, events: &[Event], random: usize) -> Step<()> {
    let last_batch = events.last().map_or(0, |event| event.batch.1 as usize);
    let Some(index) = random.checked_rem(events.len() - last_batch) else { return Ok(()) };
    let mut bytes = turn.load(&paths.ledger, u64::MAX)?.unwrap_or_default().to_vec();
    let start: usize = bytes.split_inclusive(|byte| *byte == b'\n').take(index).map(<[u8]>::len).sum();
    bytes[start] = b'#';
    turn.mark(mark!("admin.damaging", index = index))?;
    Ok(turn.replace(&paths.root, &paths.ledger, &paths.draft, &bytes)?)
}
