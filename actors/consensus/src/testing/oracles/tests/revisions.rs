//! Revisions (C4): what the oracle must reject and accept.

use crate::testing::oracles::revisions::Revisions;
use component::oracle;
use component::trial::check;

const START: &str = "
    a value.requested key=1
    a value.written value=10 revision=2
    member operator.backed_up
    a value.requested key=1
    a value.written value=11 revision=3
    a value.requested key=1
    a value.refused value=12
    a value.requested key=1
    a value.leased lease=5
    late value.requested key=1";

#[test]
fn a_restore_may_lose_only_writes_after_its_backup() {
    for end in [
        "a value.read value=10 modified=2 revision=100\nfinish",
        "a value.read value=0 modified=0 revision=100 <- C4",
        "a value.read value=11 modified=2 revision=100 <- C4",
        "a value.read value=11 modified=3 revision=100\nfinish",
        "a value.read value=15 modified=3 revision=100 <- C4",
        "a value.read value=12 modified=101 revision=101 <- C4",
        "a value.read value=10 modified=2 revision=2 <- C4",
        "a value.read_locally revision=2 <- C4",
        "a value.written value=14 revision=4 <- C4",
        "a value.leased lease=5 <- C4",
    ] {
        let restore = "member operator.restored\nlate value.written value=13 revision=4\na value.requested key=1";
        check(oracle::<Revisions>(), &format!("{START}\n{restore}\n{end}"));
    }
}

#[test]
fn without_a_restore_only_local_reads_may_be_stale() {
    for end in ["value.read_locally revision=2\nfinish", "value.read value=10 modified=2 revision=3 <- C4"] {
        check(oracle::<Revisions>(), &format!("{START}\nlate {end}"));
    }
}
