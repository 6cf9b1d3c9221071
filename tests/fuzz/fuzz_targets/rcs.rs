//! The routing service's log commands and snapshots: decoding never panics, encoding preserves what was decoded, and a
//! store loaded from a snapshot can apply any command.
#![no_main]

// The format of log entries is private to its crate.
#[path = "../../../actors/consensus/src/member/logged.rs"]
mod logged;

use consensus::planted::Planted;
use consensus::raft::{self, Payload};
use consensus::rcs::bulk::{Reply, Request};
use consensus::rcs::message::{Keys, Operation, OperationId, Read, Step, Transaction, Watch};
use consensus::rcs::{self, Command, Limits, Store};
use contract::Blob;
use contract::codec::{RecordAt, decode_large, read_record, write_record};
use libfuzzer_sys::fuzz_target;

fuzz_target!(|bytes: &[u8]| {
    let mut reader = logged::Reader::default();
    for entry in bytes.split(|byte| *byte == b'|') {
        let Ok(Some(entry)) = reader.read(&Payload::Command(entry.into())) else { continue };
        assert!(!reader.is_within_command());
        Store::new(entry.limits.unwrap_or_default(), Planted::default()).apply(1, &entry.command);
        let again = match entry.is_wide {
            true => logged::encode_wide(entry.limits, &entry.command, 7),
            false => logged::encode(entry.limits, &entry.command).map(|one| vec![one]),
        };
        let again = again.expect("a decoded entry is not longer than its bytes").into_iter();
        assert_eq!(
            again.map(|part| reader.read(&Payload::Command(part))).collect::<Vec<_>>().pop(),
            Some(Ok(Some(entry)))
        );
    }
    let _ = (decode_large::<Request>(bytes), decode_large::<Reply>(bytes), decode_large::<raft::Outline>(bytes));
    let _ = Store::from_pages(Limits::default(), Planted::default(), &[bytes.into()]);
    // Also tries the input with valid checksums, which mutations never produce. Each body follows its length; the last
    // is a command.
    let mut bodies = Vec::new();
    let mut rest = bytes;
    while let Some((length, tail)) = rest.split_first() {
        let (body, tail) = tail.split_at(usize::from(*length).min(tail.len()));
        bodies.push(body);
        rest = tail;
    }
    let command = bodies.pop().and_then(|body| Command::decode(body).ok());
    let Some(page) = page(&bodies) else { return };
    let Ok(mut store) = Store::from_pages(Limits::default(), Planted::default(), &[page]) else { return };
    let again = Store::from_pages(Limits::default(), Planted::default(), &store.pages(64));
    assert_eq!(again.as_ref(), Ok(&store));
    if let Some(command) = command {
        store.apply(store.applied() + 1, &command);
    }
    let keys = || Keys::Prefix(Blob::from(Vec::new()));
    store.read(&Read { keys: keys(), revision: 0, limit: 0, linearizable: true, traced: 0 });
    store.changes(&Watch { keys: keys(), from: store.compacted(), limit: 1 });
});

/// A snapshot with the head and end of a store that has been used, and these records in between.
fn page(bodies: &[&[u8]]) -> Option<Blob> {
    let mut store = Store::new(Limits::default(), Planted::default());
    let id = |number| OperationId { session: 1, number, traced: 0 };
    store.apply(1, &Command::Client { id: id(1), operation: Operation::OpenSession });
    for index in 2..50 {
        let put = Step::Put { key: b"k".as_slice().into(), value: Blob::from(Vec::new()), lease: 0 };
        let operation = Operation::Transact(Transaction { then: vec![put], ..Transaction::default() });
        store.apply(index, &Command::Client { id: id(index), operation });
    }
    // A record of a restore is valid only in a compacted store.
    store.apply(50, &Command::Client { id: id(50), operation: Operation::Compact { revision: 10 } });
    let pages = store.pages(1 << 20);
    let whole = pages.first()?;
    let RecordAt::Record(head, _) = read_record(whole, 0) else { return None };
    let RecordAt::Record(end, _) = last(whole)? else { return None };
    let mut page = Vec::new();
    for body in [head].iter().chain(bodies).chain(&[end]).filter(|body| !body.is_empty()) {
        write_record(body, &mut page).ok()?;
    }
    Some(page.into())
}

fn last(log: &[u8]) -> Option<RecordAt<'_>> {
    let (mut at, mut last) = (0, None);
    while let found @ RecordAt::Record(_, next) = read_record(log, at) {
        (at, last) = (next, Some(found));
    }
    last
}
