//! Messages, tables and answers may be longer than a log entry or a message between nodes.

use super::{Archive, DIDS, PATH, Stream, stops};
use archive::message::{Read, What};
use archive::node::Node;
use archive::paging::Pager;
use atproto::wire::Frame;
use atproto::wire::frame::AccountEvent;
use component::alone::Alone;
use contract::{Disk, codec};
use kit::FakeDisk;

fn long_commit() -> Stream {
    let mut stream = Stream::new();
    stream.commit(DIDS[0], &[(PATH, Some(&"a".repeat(600_000))), ("a.b.c/2", Some(&"b".repeat(600_000)))]);
    stream
}

#[test]
fn a_long_message_survives_a_crash_between_its_parts() {
    let messages = long_commit().messages;
    for calls in 0.. {
        let mut disk = FakeDisk::default();
        let has_stopped = stops(&mut disk, &messages, calls);
        assert!(!stops(&mut disk, &messages, u32::MAX));
        let shown = Archive::open(disk).ask(&Read::Stream { after: 0, count: 9 });
        assert!(shown.what == What::Messages(vec![(1, messages[0].bytes.clone().into())]), "after {calls} calls");
        if !has_stopped {
            break;
        }
    }
}

#[test]
fn any_number_of_accounts_may_be_inactive() {
    let (mut stream, mut archive) = (Stream::new(), Archive::open(FakeDisk::default()));
    for did in &[DIDS[0], DIDS[4]] {
        stream.commit(did, &[(PATH, Some("first"))]);
    }
    archive.take(&stream.messages);
    let dids = (0..600).map(|nth| format!("did:web:{nth:02000}")).chain([DIDS[0], DIDS[4]].map(str::to_owned));
    let off = |(seq, did): (u64, String)| {
        Frame::Account(AccountEvent { seq, did: &did, time: "", active: false, status: None }).encode().into()
    };
    let disk = &mut Disk::new(&mut archive.disk);
    archive.store.add(0, (3..).zip(dids).map(off).collect(), disk).unwrap();
    archive.store.seal(disk).unwrap();
    assert_eq!(archive.restarted().stream().0[0], 3);
}

#[test]
fn a_long_answer_comes_in_parts_and_stops_at_a_deletion() {
    let (mut stream, mut archive) = (long_commit(), Archive::open(FakeDisk::default()));
    archive.take(&stream.messages);
    let read = Read::Record { did: DIDS[0].to_owned(), path: PATH.to_owned() };
    let config = Archive::node();
    let mut copy = archive.disk.clone();
    let disk = &mut Disk::new(&mut copy);
    let mut node = Alone::<Node>::boot(config.clone(), disk).unwrap();
    let single = node.ask(read.clone(), disk).unwrap().unwrap();
    assert_eq!((single.what, single.missing), (What::Message(None), vec![(1, 1)]));

    let mut pager = Pager::new(read.clone());
    let first = node.ask(pager.request(), disk).unwrap().unwrap();
    assert!(codec::encode(&first).is_ok() && pager.push(first).is_none());
    let whole = pager.clone().push(node.ask(pager.request(), disk).unwrap().unwrap()).unwrap();
    assert!(whole.shown == archive.ask(&read));

    stream.commit(DIDS[0], &[(PATH, None)]);
    archive.take(&stream.messages[1..]);
    let disk = &mut Disk::new(&mut archive.disk);
    let reply = Alone::<Node>::boot(config, disk).unwrap().ask(pager.request(), disk).unwrap().unwrap();
    assert_eq!(pager.push(reply).unwrap().shown.what, What::Message(None));
}

#[test]
fn a_page_says_which_records_are_doubtful() {
    let (mut stream, mut archive) = (Stream::new(), Archive::open(FakeDisk::default()));
    for did in [DIDS[0], DIDS[1], DIDS[0], DIDS[2], DIDS[0]] {
        stream.commit(did, &[(PATH, Some(&stream.messages.len().to_string()))]);
    }
    archive.store.check_chains();
    archive.take(&stream.messages[..2]);
    archive.store.begin_input(4, &mut Disk::new(&mut archive.disk)).unwrap();
    // A node turns the hole into a gap behind the last message.
    Alone::<Node>::boot(Archive::node(), &mut Disk::new(&mut archive.disk)).unwrap();
    let mut archive = archive.restarted();
    archive.store.check_chains();
    archive.take(&stream.messages[3..]);
    let disk = &mut Disk::new(&mut archive.disk);
    let mut node = Alone::<Node>::boot(Archive::node(), disk).unwrap();
    let mut doubts = |read: Read| {
        let mut pager = Pager::new(read);
        let page = pager.push(node.ask(pager.request(), disk).unwrap().unwrap()).unwrap();
        (page.doubts.precedes_gap, page.is_out_of_step)
    };
    let record = |did: &str| Read::Record { did: did.to_owned(), path: PATH.to_owned() };
    assert_eq!([0, 1, 2].map(|nth| doubts(record(DIDS[nth]))), [(false, true), (true, false), (false, false)]);
    assert_eq!(doubts(Read::Account { did: DIDS[1].to_owned() }), (true, false));
    assert_eq!([1, 2].map(|after| doubts(Read::Stream { after, count: 9 })), [(true, true), (false, true)]);
}
