//! Histories of consumers.

use crate::testing::oracles::replays::Replays;
use component::oracle;
use component::trial::check;

fn after_start(story: &str) {
    let start = "
        relay relay.sent seq=1 commit=11
        relay operator.backed_up
        relay relay.sent seq=2 commit=12
        relay relay.sent seq=3 commit=13
        relay relay.sent seq=5 commit=15
        a consumer.connected cursor=1";
    check(oracle::<Replays>(), &format!("{start}\n{story}"));
}

#[test]
fn each_gap_needs_a_notice() {
    after_start("a consumer.got seq=3 <- C2");
    after_start("a consumer.outdated is_lasting=false\na consumer.got seq=3\na consumer.got seq=6 <- C2");
    after_start("a consumer.got seq=2\na consumer.got seq=2 <- C1");
}

#[test]
fn a_restore_is_announced_and_repeats_no_number() {
    let restored = "a consumer.got seq=2\nrelay operator.restored";
    after_start(&format!("{restored}\nrelay relay.sent seq=2 commit=13 <- C1"));
    after_start(&format!("{restored}\nrelay relay.sent seq=9 commit=12\na consumer.got seq=9 <- C2"));
    after_start(&format!("{restored}\na consumer.refused error=FutureCursor <- C2"));
}

#[test]
fn commits_are_whole_and_have_no_deleted_record() {
    let commit = "a consumer.commit seq=2 did=anna written=[post] deleted=[]";
    after_start(&format!("{commit} is_whole=false <- C3"));
    for deletion in ["commit written=[] deleted=[post] is_whole=true", "account_deleted"] {
        after_start(&format!(
            "b consumer.{deletion} seq=3 did=anna
            {commit} is_whole=true
            a consumer.connected cursor=1
            {commit} is_whole=true <- C4"
        ));
    }
}

#[test]
fn a_commit_does_not_carry_what_it_deletes() {
    check(oracle::<Replays>(), "consumer consumer.carried seq=1 path=a      <- C4");
}

#[test]
fn after_a_repair_only_a_record_with_the_same_contents_has_returned() {
    for (contents, verdict) in [(5, ""), (6, "<- C4")] {
        let story = format!(
            "
            pds server.wrote did=anna rev=a before=0 tree=1 records=[a/1:5]
            pds server.wrote did=anna rev=b before=1 tree=2 records=[a/1:0]
            pds server.wrote did=anna rev=c before=2 tree=3 records=[a/1:{contents}]
            relay relay.sent seq=1 commit=1 rev=a
            relay relay.sent seq=2 commit=2 rev=b
            archive archive.repaired
            consumer consumer.commit seq=2 did=anna written=[] deleted=[a/1] is_whole=true
            consumer consumer.connected cursor=0
            consumer consumer.commit seq=1 did=anna written=[a/1] deleted=[] is_whole=true      {verdict}"
        );
        check(oracle::<Replays>(), &story);
    }
}
