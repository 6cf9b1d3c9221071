//! Histories of bookies.

use super::kind;
use component::trial::check;

fn copies(story: &str) {
    check(kind("copies"), story);
}

#[test]
fn a_disk_forgets_nothing_that_is_needed() {
    copies(
        "
        bookie1 rls.found disk=7 has=[]
        bookie1 rls.kept disk=7 has=[[0 1 0 1 4] [0 2 0 4 5]]
        bookie1 rls.dropped start=[0 2 0]
        bookie1#2 rls.found disk=7 has=[[0 2 0 4 5]]
        bookie1#3 rls.found disk=8 has=[]
        bookie1 rls.kept disk=7 has=[[0 2 0 5 6]]      <- MARKS",
    );
    copies(
        "
        bookie1 rls.found disk=7 has=[]
        bookie1 rls.kept disk=7 has=[[0 1 0 1 4]]
        bookie1#2 rls.found disk=7 has=[[0 1 0 1 3]]       <- Q1",
    );
}

#[test]
fn ended_ledgers_get_all_their_copies_on_bookies_that_work() {
    copies(
        "
        bookie1 rls.found disk=1 has=[]
        bookie2 rls.found disk=2 has=[]
        bookie3 rls.found disk=3 has=[]
        bookie1 rls.kept disk=1 has=[[0 1 0 1 3]]
        bookie2 rls.kept disk=2 has=[[0 1 0 1 3]]
        bookie3 rls.kept disk=3 has=[[0 1 0 1 2]]
        log rls.listed log=0 revision=5 copies=3 parts=[[0 1 0 1 3] [0 2 0 3 18446744073709551615]]
        pending LSN 2
        # A report that comes late changes nothing.
        log rls.listed log=0 revision=4 copies=3 parts=[]
        pending LSN 2
        bookie3 rls.kept disk=3 has=[[0 1 0 2 3]]
        pending nothing
        bookie3#2 rls.found disk=4 has=[]
        pending LSN 1
        # Two are left, and both have it.
        excuse bookie3
        pending nothing
        bookie2#2 rls.found disk=5 has=[]
        pending LSN 1
        # Its owner may not reach them all.
        excuse log
        pending nothing
        finish",
    );
}

#[test]
fn the_last_fragment_gets_back_the_copies_of_a_lost_disk() {
    copies(
        "
        bookie1 rls.found disk=1 has=[[0 1 0 1 3]]
        bookie2 rls.found disk=2 has=[[0 1 0 1 3]]
        # LSN 3 was never committed.
        bookie3 rls.found disk=3 has=[[0 1 0 1 4]]
        log rls.listed log=0 revision=5 copies=3 parts=[[0 1 0 1 18446744073709551615]]
        pending nothing
        bookie3#2 rls.found disk=4 has=[]
        pending LSN 1
        bookie3#2 rls.kept disk=4 has=[[0 1 0 1 3]]
        pending nothing
        finish",
    );
}

#[test]
fn acknowledged_records_need_all_copies_unless_a_restore_undoes_them() {
    copies(
        "
        bookie1 rls.found disk=1 has=[[0 1 0 1 2]]
        bookie2 rls.found disk=2 has=[[0 1 0 1 2]]
        log rls.listed log=0 revision=5 copies=3 parts=[[0 1 0 1 18446744073709551615]]
        log operator.backed_up
        bookie1 rls.kept disk=1 has=[[0 1 0 2 3]]
        host rls.acked log=0 epoch=1 lsn=2
        pending LSN 2
        log operator.restored
        bookie1#2 rls.found disk=1 has=[[0 1 0 1 2]]
        pending nothing
        bookie2#2 rls.found disk=2 has=[]       <- Q1",
    );
}

#[test]
fn a_bookie_shortens_a_ledger_no_further_than_the_list() {
    copies(
        "
        bookie1 rls.found disk=1 has=[[0 1 0 1 9]]
        log rls.listed log=0 revision=5 copies=3 parts=[[0 1 0 4 18446744073709551615]]
        bookie1 rls.shortened ledger=[0 1 0] start=4
        bookie1#2 rls.found disk=1 has=[[0 1 0 4 9]]
        bookie1#2 rls.shortened ledger=[0 1 0] start=5      <- Q1",
    );
}
