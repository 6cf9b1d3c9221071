//! Convergence: what a healed run still waits for. It rejects only malformed histories.

use crate::kind;
use component::trial::check;

#[test]
fn a_run_is_not_over_before_a_client_begins() {
    check(
        kind("convergence"),
        "
        pending first client
        edge system.boot
        edge custody.accepted id=1 by=edge-0/
        pending first client
        finish",
    );
}

#[test]
fn a_client_is_waited_for_until_it_is_done() {
    check(
        kind("convergence"),
        "
        client10 history.invoke id=1 action=ingest input=17
        pending client 10 for operation 1, ingest 17, since 0.002000s
        pending client 10 to be done
        client10 history.complete id=1 outcome=ok output=0
        pending client 10 to be done
        client10 workload.done client=0
        pending nothing
        finish",
    );
}

#[test]
fn a_client_without_operations_is_waited_for_once_it_has_announced_itself() {
    check(
        kind("convergence"),
        "
        client10 workload.began
        pending client 10 to be done
        client10 workload.done client=0
        pending nothing
        finish",
    );
}

#[test]
fn every_client_that_began_is_waited_for() {
    check(
        kind("convergence"),
        "
        client10 history.invoke id=1 action=ingest input=17
        client11 workload.done client=1
        client10 history.complete id=1 outcome=ok output=0
        pending client 10 to be done
        client10 workload.done client=0
        pending nothing",
    );
}

#[test]
fn a_client_that_is_done_may_not_leave_an_operation_open() {
    check(
        kind("convergence"),
        "
        client10 history.invoke id=1 action=ingest input=17
        client10 workload.done client=0
        pending operation 1",
    );
}

#[test]
fn a_client_that_ended_is_waited_for_again_but_not_its_operations() {
    check(
        kind("convergence"),
        "
        client10 history.invoke id=1 action=ingest input=17
        client10 system.exit reason=crash
        pending client 10 to be done
        client10#2 system.boot
        client10#2 history.invoke id=2 action=ingest input=17
        pending operation 2
        client10#2 history.complete id=2 outcome=ok output=0
        client10#2 workload.done client=0
        pending nothing",
    );
}

#[test]
fn many_waits_are_summed_up() {
    let mut story: String =
        (1..=9).map(|op| format!("client10 history.invoke id={op} action=ingest input={op}\n")).collect();
    story.push_str("pending and 6 more\n");
    check(kind("convergence"), &story);
}

#[test]
fn an_unknown_outcome_completes_an_operation() {
    check(
        kind("convergence"),
        "
        client10 history.invoke id=1 action=ingest input=17
        client10 history.complete id=1 outcome=info output=0
        client10 workload.done client=0
        pending nothing",
    );
}

#[test]
fn histories_that_make_no_sense_are_reported() {
    for story in [
        "client10 history.complete id=1 outcome=ok output=0   <- MARKS",
        "client10 history.invoke id=1 action=ingest input=1
         client10 history.complete id=1 outcome=ok output=0
         client10 history.complete id=1 outcome=ok output=0   <- MARKS",
        "client10 history.invoke id=1 action=ingest input=1
         client10 history.invoke id=1 action=ingest input=1   <- MARKS",
        "client10 history.invoke id=1 action=ingest input=1
         client11 history.complete id=1 outcome=ok output=0   <- MARKS",
        "client10 history.invoke id=1 action=ingest input=1
         client10 history.complete id=1 outcome=maybe output=0   <- MARKS",
        "client10 history.invoke id=1 input=1   <- MARKS",
        "client10 history.invoke id=1 action=ingest input=1
         client10 system.exit reason=crash
         client10 history.complete id=1 outcome=ok output=0   <- MARKS",
    ] {
        check(kind("convergence"), story);
    }
}

#[test]
fn nobody_waits_for_an_excused_client_and_everybody_for_the_others() {
    check(
        kind("convergence"),
        "
        client10 history.invoke id=1 action=ingest input=17
        client11 history.invoke id=2 action=ingest input=18
        excuse client10
        excuse edge
        pending client 11 for operation 2
        client11 history.complete id=2 outcome=ok output=0
        pending client 11 to be done
        client11 workload.done client=1
        pending nothing
        client10 history.invoke id=3 action=ingest input=19
        pending nothing
        client11 history.invoke id=4 action=ingest input=20
        pending operation 4",
    );
}

#[test]
fn an_excuse_does_not_begin_a_run() {
    check(
        kind("convergence"),
        "
        excuse client10
        pending first client
        client10 workload.done client=0
        pending nothing",
    );
}

#[test]
fn what_an_excused_client_says_must_still_make_sense() {
    for story in [
        "excuse client10
         client10 history.complete id=1 outcome=ok output=0   <- MARKS",
        "client10 history.invoke id=1 action=ingest input=1
         excuse client10
         client10 history.invoke id=1 action=ingest input=1   <- MARKS",
        "client10 history.invoke id=1 action=ingest input=1
         excuse client10
         client11 history.complete id=1 outcome=ok output=0   <- MARKS",
        "client10 history.invoke id=1 action=ingest input=1
         excuse client10
         client10 history.complete id=1 outcome=maybe output=0   <- MARKS",
        "excuse client10
         client10 history.invoke id=1 input=1   <- MARKS",
    ] {
        check(kind("convergence"), story);
    }
}
