//! Histories of territories' logs.

use super::kind;
use component::trial::check;

fn log(story: &str) {
    check(kind("territory_log"), story);
}

#[test]
fn a_log_that_changes_its_owner_and_is_trimmed_is_accepted() {
    log("
        reader rls.reading log=0
        host1 rls.opened log=0 epoch=1 next=1
        host1 rls.acked log=0 epoch=1 lsn=1 record=11
        pending LSN 1 to 1
        reader rls.shown log=0 lsn=1 record=11
        pending nothing
        host2 rls.opened log=0 epoch=2 next=3
        # The former owner's record was recovered, and its host learns that late.
        host1 rls.acked log=0 epoch=1 lsn=2 record=12
        host2 rls.acked log=0 epoch=2 lsn=3 record=21
        reader rls.skipped log=0 start=2 holds=true
        reader rls.shown log=0 lsn=2 record=12
        reader rls.shown log=0 lsn=3 record=21
        late rls.reading log=0
        late rls.skipped log=0 start=3 holds=false
        late rls.shown log=0 lsn=3 record=21
        pending nothing
        finish");
}

#[test]
fn an_acknowledged_record_is_neither_lost_nor_changed() {
    log("
        host1 rls.acked log=0 epoch=1 lsn=1 record=11
        host1 rls.acked log=0 epoch=1 lsn=2 record=12
        host2 rls.opened log=0 epoch=2 next=2      <- Q1");
    log("
        reader rls.reading log=0
        host1 rls.acked log=0 epoch=1 lsn=1 record=11
        reader rls.shown log=0 lsn=1 record=21     <- Q1");
    log("
        reader rls.reading log=0
        reader rls.skipped log=0 start=2 holds=true     <- Q1");
}

#[test]
fn each_epoch_has_one_owner_and_former_owners_stop() {
    log("
        host1 rls.opened log=0 epoch=1 next=1
        host2 rls.opened log=0 epoch=1 next=1      <- Q2");
    log("
        host2 rls.opened log=0 epoch=2 next=5
        host1 rls.acked log=0 epoch=1 lsn=5 record=11      <- Q2");
    log("
        reader rls.served log=0 epoch=2 next=5
        host1 rls.acked log=0 epoch=1 lsn=5 record=11      <- Q2");
}

#[test]
fn an_owner_opens_its_log_again_unless_it_was_replaced() {
    log("
        host1 rls.opened log=0 epoch=1 next=1
        reader rls.served log=0 epoch=2 next=1
        host1 rls.opened log=0 epoch=2 next=1 again=true
        host1 rls.opened log=0 epoch=3 next=1 again=true
        host2 rls.opened log=0 epoch=4 next=1
        finish");
    log("
        host1 rls.opened log=0 epoch=1 next=1
        host2 rls.opened log=0 epoch=2 next=1
        host1 rls.opened log=0 epoch=3 next=1 again=true      <- Q2");
    log("
        host1 rls.opened log=0 epoch=1 next=1
        host1 rls.opened log=0 epoch=3 next=1 again=true
        # It learns late that it had the log.
        host2 rls.opened log=0 epoch=2 next=1                 <- Q2");
}

#[test]
fn records_appear_once_and_readers_get_them_in_order() {
    log("
        host1 rls.acked log=0 epoch=1 lsn=1 record=11
        host1 rls.acked log=0 epoch=1 lsn=2 record=11      <- Q3");
    log("
        reader rls.reading log=0
        reader rls.shown log=0 lsn=2 record=12     <- Q3");
    log("
        reader rls.reading log=0
        reader rls.shown log=0 lsn=1 record=11
        reader rls.shown log=0 lsn=1 record=11     <- Q3");
}

#[test]
fn a_refused_record_never_appears() {
    log("
        reader rls.reading log=0
        host1 rls.refused log=0 record=11
        reader rls.shown log=0 lsn=1 record=11     <- Q3");
}

#[test]
fn a_reader_that_is_gone_is_not_waited_for() {
    log("
        reader rls.reading log=0
        host1 rls.acked log=0 epoch=1 lsn=1 record=11
        pending reader
        excuse reader
        pending nothing");
    log("reader rls.shown log=0 lsn=1 record=11      <- MARKS");
}

#[test]
fn a_restore_keeps_the_backup_and_ends_all_epochs() {
    let restored = "
        server leader.elected group=log-0 epoch=1
        host rls.opened log=0 epoch=1 next=1
        host rls.acked log=0 epoch=1 lsn=1 record=11
        server operator.backed_up
        server leader.elected group=log-0 epoch=2
        host rls.opened log=0 epoch=2 next=2 again=true
        host rls.acked log=0 epoch=2 lsn=2 record=12
        server operator.restored";
    for then in [
        "host rls.opened log=0 epoch=9 next=2\nhost rls.acked log=0 epoch=9 lsn=2 record=13\nfinish",
        "host rls.opened log=0 epoch=9 next=1 <- Q1",
        "host rls.opened log=0 epoch=9 next=2 again=true <- Q2",
        "server leader.elected group=log-0 epoch=2 <- Q2",
    ] {
        log(&format!("{restored}\n{then}"));
    }
}

#[test]
fn an_operator_trims_only_what_it_asks_for() {
    log("
        reader rls.reading log=0
        admin rls.trim_asked log=0 below=5
        reader rls.skipped log=0 start=5 holds=true
        reader rls.skipped log=0 start=6 holds=true <- Q1");
}

#[test]
fn a_reader_starts_over_after_a_restore() {
    let restored = "
        server leader.elected group=log-0 epoch=1
        server operator.backed_up
        reader rls.reading log=0
        host rls.acked log=0 epoch=1 lsn=1 record=11
        server operator.restored
        # This reply was on its way.
        reader rls.shown log=0 lsn=1 record=11
        host rls.acked log=0 epoch=9 lsn=1 record=21
        pending notice the restore";
    for then in [
        "reader rls.reading log=0\nreader rls.shown log=0 lsn=1 record=21\npending nothing",
        "host rls.acked log=0 epoch=9 lsn=2 record=22\nreader rls.shown log=0 lsn=2 record=22 <- Q3",
        "reader rls.shown log=0 lsn=2 record=22\nhost rls.acked log=0 epoch=9 lsn=2 record=22 <- Q3",
    ] {
        log(&format!("{restored}\n{then}"));
    }
}
