//! What a restore may take back, and what it may not.

use crate::testing::oracles::confirmed::Confirmed;
use component::oracle;
use component::trial::check;

fn after_a_restore(story: &str) {
    let restored = "
        put put.confirmed id=1
        primary operator.backed_up
        put put.confirmed id=2
        primary edge.ledger_applied id=1 lsn=1
        primary operator.restored
        primary custody.found place=primary-0/ledger ids=[]
        put put.confirmed id=3
        primary edge.ledger_applied id=3 lsn=1
    ";
    check(oracle::<Confirmed>(), &format!("{restored}{story}"));
}

#[test]
fn only_records_between_backup_and_restore_may_be_missing() {
    after_a_restore("primary edge.ledger_applied id=1 lsn=2\nreader put.read_back ids=[3 1]\nfinish");
    after_a_restore("reader put.read_back ids=[3]   <- E2");
    after_a_restore("reader put.read_back ids=[1]   <- E2");
    after_a_restore("pending record 1\nfinish   <- E2");
}

#[test]
fn no_record_may_be_read_twice() {
    after_a_restore("reader put.read_back ids=[3 1 3]   <- E2");
}

#[test]
fn a_reading_may_miss_only_records_that_were_accepted_after_it_began() {
    let story = "
        reader put.reading
        edge custody.accepted id=1 by=edge-0/buffer
        reader put.read_back ids=[]
        pending record 1
        reader put.reading
        reader put.read_back ids=[]   <- E2";
    check(oracle::<Confirmed>(), story);
}

#[test]
fn a_restore_without_the_edges_takes_back_only_delivered_records() {
    let story = "
        edge custody.found place=edge-0/staging ids=[]
        primary operator.backed_up
        put put.confirmed id=1
        put put.confirmed id=2
        primary edge.ledger_applied id=1 lsn=1
        primary operator.restored
        reader put.read_back ids=[2]
        reader put.read_back ids=[]   <- E2";
    check(oracle::<Confirmed>(), story);
}

#[test]
fn a_restored_edge_owes_its_undelivered_records_and_those_of_the_backup() {
    let restored = "
        put put.confirmed id=1
        edge operator.backed_up
        put put.confirmed id=2
        put put.confirmed id=3
        primary edge.ledger_applied id=1 lsn=1
        primary edge.ledger_applied id=2 lsn=2
        edge operator.kept_records
        edge operator.restored";
    for read in ["[1 3]", "[1]   <- E2", "[3]   <- E2"] {
        check(oracle::<Confirmed>(), &format!("{restored}\nreader put.read_back ids={read}"));
    }
}

#[test]
fn a_reader_gets_each_record_of_the_ledger_once() {
    for read in ["[3]", "[]   <- E2", "[3 3]   <- E2"] {
        after_a_restore(&format!("reader reader.following\nreader reader.followed ids={read}"));
    }
}

#[test]
fn a_recovery_must_count_the_records_that_it_does_not_read() {
    let found = "primary edge.ledger_applied id=1 lsn=2\nprimary custody.found place=primary-0/ledger ids=[]";
    after_a_restore(&format!("{found} unread=2\nfinish"));
    after_a_restore(&format!("{found} unread=1   <- E2"));
}
