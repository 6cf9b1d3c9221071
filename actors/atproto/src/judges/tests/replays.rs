//! Histories of consumers.

use crate::judges::replays::Replays;
use component::judge;
use component::trial::check;

fn after_start(story: &str) {
    let start = "
        relay relay.sent seq=1 commit=11
        relay operator.backed_up
        relay relay.sent seq=2 commit=12
        relay relay.sent seq=3 commit=13
        relay relay.sent seq=5 commit=15
        a consumer.connected cursor=1";
    check(judge::<Replays>(), &format!("{start}\n{story}"));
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
    check(judge::<Replays>(), "consumer consumer.carried seq=1 path=a      <- C4");
}
