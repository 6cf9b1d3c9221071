//! A full buffer serves its clients as soon as it has room.

use crate::buffer::{A, config, plan};
use crate::support::{Rig, addr};
use component::RequestMessage;
use contract::{DiskError, Duration};
use edge::buffer::Config;
use edge::message::{Commit, Locate, Nudge, Place};

/// A buffer whose active log takes two records and cannot be spilled, after it was offered six. Three can wait.
fn overfilled() -> Rig {
    let mut rig = Rig::new(plan(Config { segment_bytes: 45, ..config(&[]) }));
    rig.world.disk.fail("create", "backlog", 100, DiskError::Io);
    for id in [1, 2, 3, 3, 4, 5, 6] {
        rig.ingest(id);
    }
    rig
}

#[test]
fn waiting_records_are_accepted_without_a_retry() {
    let mut rig = overfilled();
    rig.open(A);
    assert_eq!(rig.active(), [3, 4]);
    assert_eq!(rig.count("custody.accepted"), 4);
    assert_eq!(rig.ask(A, 0, Locate(vec![5, 6])).unwrap().records, [Some(Place::Memory), None]);
    rig.assert_unbroken();
}

#[test]
fn a_record_whose_client_gave_up_is_not_taken_later() {
    let mut rig = overfilled();
    rig.wait(Duration::from_secs(4)).unwrap();
    rig.ingest(4);
    rig.wait(Duration::from_secs(1)).unwrap();
    rig.open(A);
    assert_eq!(rig.active(), [4]);
}

#[test]
fn the_next_pass_starts_at_once_unless_the_last_one_delivered_nothing() {
    for (delivered, failed, nudges) in [(vec![1, 2], vec![], 1), (vec![], vec![1, 2], 0)] {
        let mut rig = overfilled();
        let pass = rig.open(A).pass;
        assert_eq!(rig.ingest(6), None);
        rig.send(A, RequestMessage { id: 0, reply_to: addr(A), question: Commit { pass, delivered, failed } }).unwrap();
        assert_eq!(rig.take::<Nudge>().len(), nudges);
    }
}
