//! Logs that another version of the entries' type wrote.

use contract::cell::blueprint;
use contract::{Actor, Context, Disk, Halt, ProcessId};
use local_kit::FakeHost;
use log::{Failure, Log};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::assert_matches;
use std::fmt::Debug;
use std::marker::PhantomData;
use std::sync::{Arc, Mutex};

const LOG: &str = "bank.log";

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
enum First {
    Add { id: u64, amount: u64 },
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
enum Swapped {
    Add { amount: u64, id: u64 },
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
enum Longer {
    Add { id: u64, amount: u64, note: String },
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
enum Extended {
    Add { id: u64, amount: u64 },
    Reset,
}

const ADD: First = First::Add { id: 7, amount: 100 };

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Unused;
contract::message!(Unused = "test.unused/1");
contract::inbox! { enum Inbox { Unused(Unused) } }

/// Opens the log, appends the entries of its configuration, and leaves those that it has found in their place.
#[derive(Clone, Debug)]
struct Opener<T>(PhantomData<T>);

trait Entry: Clone + Debug + Serialize + DeserializeOwned + Send + 'static {}
impl<T: Clone + Debug + Serialize + DeserializeOwned + Send + 'static> Entry for T {}

impl<T: Entry> Actor for Opener<T> {
    type Config = Arc<Mutex<Vec<T>>>;
    type Inbox = Inbox;
    type Timer = ();

    fn boot(entries: &Self::Config, ctx: &mut Context<'_, Self>) -> Result<Self, Halt> {
        let mut found = Vec::new();
        let mut log = Log::open(LOG, ctx, |entry| found.push(entry))?;
        for entry in std::mem::replace(&mut *entries.lock().unwrap(), found) {
            log.append(&entry, ctx)?;
        }
        Ok(Opener(PhantomData))
    }

    fn on_message(&mut self, _: ProcessId, _: Inbox, _: &mut Context<'_, Self>) -> Result<(), Halt> {
        Ok(())
    }

    fn on_timer(&mut self, (): (), _: &mut Context<'_, Self>) -> Result<(), Halt> {
        Ok(())
    }
}

fn run<T: Entry>(appended: &[T], host: &mut FakeHost) -> Result<Vec<T>, Halt> {
    host.disk.process_crash();
    let entries = Arc::new(Mutex::new(appended.to_vec()));
    blueprint::<Opener<T>>(Arc::clone(&entries)).boot(host)?;
    Ok(entries.lock().unwrap().clone())
}

#[track_caller]
fn assert_refused<T: Entry>(why: &str, host: &mut FakeHost) {
    let before = host.disk.clone();
    let halt = run::<T>(&[], host).unwrap_err();
    assert!(halt.is_permanent() && halt.reason.starts_with(LOG) && halt.reason.contains(why), "{halt}");
    assert!(!halt.reason.contains("damaged") && !halt.reason.contains("restore"), "{halt}");
    assert_eq!(host.disk.paths(), before.paths(), "nothing is changed");
}

fn written() -> FakeHost {
    let mut host = FakeHost::default();
    run(&[ADD], &mut host).unwrap();
    host
}

fn recover<T: Entry>(host: &mut FakeHost) -> Result<Log<T>, Failure> {
    Log::recover((LOG, 1 << 20), 7 << 32, &mut Disk::new(&mut host.disk), |_, _| {})
}

#[test]
fn swapped_and_added_fields_are_named_and_the_old_build_still_opens() {
    let mut host = written();
    assert_refused::<Swapped>("`{ id: u64, amount: u64 }`, but this build reads `{ amount: u64, id: u64 }`", &mut host);
    assert_refused::<Longer>("note: String", &mut host);
    assert_eq!(run(&[], &mut host), Ok(vec![ADD]));
    assert_refused::<Swapped>("was written as", &mut host);
}

#[test]
fn a_new_variant_allows_a_rollback_until_it_is_written() {
    let mut host = written();
    assert_eq!(run(&[], &mut host), Ok(vec![Extended::Add { id: 7, amount: 100 }]));
    assert_eq!(run(&[], &mut host), Ok(vec![ADD]));
    run(&[Extended::Reset], &mut host).unwrap();
    assert_refused::<First>(
        "entry 2 does not decode (the writer's `First` has variants that this build lacks: Reset)",
        &mut host,
    );
}

#[test]
fn a_log_without_a_layout_opens_and_gets_one() {
    let mut host = FakeHost::default();
    recover(&mut host).unwrap().append_all(&[ADD], &mut Disk::new(&mut host.disk)).unwrap();
    assert_refused::<Longer>("entry 1 does not decode", &mut host);
    assert_eq!(run(&[], &mut host), Ok(vec![ADD]));
    assert_refused::<Swapped>("was written as", &mut host);
}

#[test]
fn tools_check_the_layout_and_keep_it() {
    let mut host = written();
    let filler = Longer::Add { id: 0, amount: 0, note: String::new() };
    assert_matches!(log::patch(LOG, &filler, &mut Disk::new(&mut host.disk)), Err(Failure::OtherVersion { .. }));
    assert_matches!(recover::<Swapped>(&mut host), Err(Failure::OtherVersion { .. }));
    recover::<First>(&mut host).unwrap();
    assert_refused::<Swapped>("was written as", &mut host);
}

#[test]
fn a_wrong_read_does_not_hide_the_layout() {
    let mut host = written();
    let file = host.disk.file(LOG);
    let mut wrong = host.disk.bytes(&file).to_vec();
    wrong[20] ^= 1;
    host.disk.misread(&file, wrong);
    assert_refused::<Swapped>("was written as", &mut host);
}

/// Earlier releases do not know the layout's record, so they see the file as it is here.
#[test]
fn a_lost_layout_loses_no_entry() {
    let mut host = written();
    let file = host.disk.file(LOG);
    host.disk.change(&file, |bytes| bytes[4] ^= 1);
    assert_eq!(run(&[], &mut host), Ok(vec![ADD]));
}

#[test]
fn compaction_needs_no_free_space_and_later_entries_have_a_layout() {
    let mut host = written();
    let mut log = recover::<First>(&mut host).unwrap();
    host.disk.set_capacity(host.disk.used());
    log.cut_before(2, &mut Disk::new(&mut host.disk)).unwrap();
    log.append_all(&[ADD], &mut Disk::new(&mut host.disk)).unwrap();
    assert_refused::<Swapped>("was written as", &mut host);
}
