//! Histories that the oracle `cursors` must accept and reject.

use crate::testing::oracles::cursors::Cursors;
use component::oracle;
use component::trial::check;

#[test]
fn an_intake_pauses_at_a_new_ledger_and_only_there() {
    let before = "
        intake intake.began
        ledger edge.ledger_applied id=7 lsn=1
        intake intake.sent record=7";
    let replaced = "
        ledger custody.found place=primary-0/ledger ids=[]
        ledger edge.ledger_applied id=8 lsn=1
        ledger edge.ledger_applied id=9 lsn=2
        pending LSN 1";
    check(oracle::<Cursors>(), &format!("{before}\nintake intake.paused   <- N3"));
    check(oracle::<Cursors>(), &format!("{before}{replaced}\nintake intake.paused\npending nothing"));
    check(oracle::<Cursors>(), &format!("{before}{replaced}\nintake intake.sent record=9   <- N3"));
}

#[test]
fn a_position_stands_for_one_record() {
    let twice = "intake intake.fed record=7 timeline=1 lsn=1\n".repeat(2);
    check(oracle::<Cursors>(), &format!("{twice}intake intake.fed record=8 timeline=2 lsn=1"));
    check(oracle::<Cursors>(), &format!("{twice}intake intake.fed record=8 timeline=1 lsn=1   <- N4"));
    check(oracle::<Cursors>(), &format!("{twice}intake intake.fed record=7 timeline=2 lsn=1   <- N4"));
}
