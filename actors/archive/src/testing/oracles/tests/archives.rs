//! Histories of replies to readers.

use crate::testing::oracles::archives::Archives;
use component::oracle;
use component::trial::check;

/// Anna writes two records, changes the first one, and has 3 messages.
const START: &str = "
    archive archive.took seq=1 did=anna kind=commit commit=11 records=[a/1:5 a/2:6] tree=1
    archive archive.took seq=2 did=anna kind=commit commit=12 records=[a/1:7] tree=2
    archive archive.took seq=3 did=anna kind=on commit=0 records=[] tree=0
    reader reader.asks id=1
";

fn after_start(story: &str) {
    check(oracle::<Archives>(), &format!("{START}{story}"));
}

#[test]
fn a_record_is_the_current_one() {
    after_start(
        "
        reader reader.got id=1 as_of=3 did=anna path=a/1 cid=7
        reader reader.got id=1 as_of=3 did=anna path=a/9 cid=0
        reader reader.got id=1 as_of=3 did=anna path=a/2 cid=7      <- V1",
    );
    after_start("reader reader.got id=1 as_of=3 did=anna path=a/2 cid=0      <- B2");
    after_start("reader reader.got id=1 as_of=2 did=anna path=a/2 cid=6      <- B1");
    after_start(
        "
        archive archive.took seq=4 did=anna kind=commit commit=13 records=[a/2:0] tree=3
        reader reader.got id=1 as_of=3 did=anna path=a/2 cid=6
        reader reader.got id=1 as_of=4 did=anna path=a/2 cid=6      <- B1",
    );
}

#[test]
fn a_reader_sees_exactly_what_is_left() {
    after_start("reader reader.saw id=1 as_of=3 from=1 to=3 messages=[1:6 2:7 3:]");
    after_start("reader reader.saw id=1 as_of=3 did=bob from=1 to=3 messages=[]");
    after_start("reader reader.saw id=1 as_of=3 from=1 to=3 messages=[1:5,6 2:7 3:]      <- B1");
    after_start("reader reader.saw id=1 as_of=3 from=1 to=3 messages=[1:6 3:]      <- B2");
}

#[test]
fn what_is_lost_is_not_hidden_and_nothing_else_is_excused() {
    after_start(
        "
        reader reader.saw id=1 as_of=3 from=1 to=3 messages=[3:] missing=1-2
        reader reader.got id=1 as_of=3 did=anna path=a/2 cid=0 missing=1-2
        reader reader.saw id=1 as_of=3 from=1 to=3 messages=[1:5,6 3:] missing=2-2      <- B1",
    );
    after_start(
        "
        reader reader.got id=1 as_of=3 did=anna path=a/2 cid=0 missing=1-2
        finish      <- V3",
    );
    after_start("reader reader.saw id=1 as_of=3 from=1 to=3 messages=[3:] missing=1-1      <- B2");
    after_start(
        "
        archive archive.unsure seq=3 did=anna
        reader reader.saw id=1 as_of=3 from=1 to=3 messages=[3:]
        reader reader.saw id=1 as_of=3 from=1 to=3 messages=[1:6 2:7]      <- B2",
    );
}

#[test]
fn accounts_can_be_switched_off_and_deleted() {
    after_start(
        "
        archive archive.took seq=4 did=anna kind=off commit=0 records=[] tree=0
        reader reader.saw id=1 as_of=4 from=1 to=4 messages=[3: 4:]
        reader reader.saw id=1 as_of=4 did=anna from=1 to=4 messages=[]
        archive archive.took seq=5 did=anna kind=on commit=0 records=[] tree=0
        reader reader.got id=1 as_of=5 did=anna path=a/1 cid=7
        archive archive.took seq=6 did=anna kind=deleted commit=0 records=[] tree=0
        reader reader.saw id=1 as_of=6 from=1 to=6 messages=[6:]
        reader reader.got id=1 as_of=6 did=anna path=a/1 cid=7      <- B1",
    );
}

#[test]
fn a_sync_of_another_tree_makes_everything_out_of_date() {
    after_start(
        "
        archive archive.took seq=4 did=anna kind=sync commit=12 records=[] tree=2
        reader reader.got id=1 as_of=4 did=anna path=a/1 cid=7
        archive archive.took seq=5 did=anna kind=sync commit=14 records=[] tree=9
        reader reader.saw id=1 as_of=5 from=1 to=5 messages=[5:]
        reader reader.got id=1 as_of=5 did=anna path=a/1 cid=7      <- B1",
    );
}

#[test]
fn a_message_that_was_forgotten_does_not_come_back_as_another_one() {
    after_start(
        "
        archive archive.took seq=2 did=anna kind=commit commit=12 records=[a/1:7] tree=2
        archive archive.took seq=2 did=anna kind=commit commit=13 records=[a/1:7] tree=2      <- V3",
    );
    after_start(
        "
        archive archive.missed
        reader reader.got id=1 as_of=2 did=anna path=a/1 cid=7      <- B1",
    );
}

#[test]
fn every_commit_arrives_and_proofs_hold() {
    after_start(
        "
        relay relay.sent seq=9 did=anna rev=r commit=99
        pending 1 commits are not in the archive
        archive archive.took seq=4 did=anna kind=commit commit=99 records=[] tree=3
        relay relay.sent seq=9 did=anna rev=r commit=99
        pending nothing
        relay relay.sent seq=10 did=anna rev=s commit=100
        relay relay.sent seq=11 did=anna rev=u commit=102
        archive archive.took seq=5 did=anna kind=commit commit=101 records=[] tree=3 repaired_to=t
        pending 1 commits are not in the archive, such as 102
        reader reader.proved id=1 seq=2 is_valid=true
        reader reader.proved id=1 seq=2 is_valid=false      <- V2",
    );
}
