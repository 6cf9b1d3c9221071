//! Histories of a snapshot store that restarts, with or without its disk.

use crate::testing::oracles::recoverable::Recoverable;
use component::oracle;
use component::trial::check;

/// Checks what follows two snapshots, a restart of the store, and a third snapshot.
fn after_a_restart(story: &str) {
    let begin = "
        store objects.stored key=t/a.1/0
        host dss.checked snapshot=a lsn=10
        store objects.stored key=t/b.2/0
        host dss.checked snapshot=b lsn=20
        host territory.log_released territory=t lsn=10
        pending nothing
        store objects.began
        pending t has 0 of 2
        store objects.stored key=t/c.3/0
        host dss.checked snapshot=c lsn=30
        pending t has 1 of 2
        ";
    check(oracle::<Recoverable>(), &format!("{begin}{story}"));
}

#[test]
fn the_log_behind_a_lost_fallback_is_kept() {
    after_a_restart("host territory.log_released territory=t lsn=20    <- R4");
}

#[test]
fn a_fallback_that_survived_counts_until_it_is_deleted() {
    after_a_restart(
        "store objects.stored key=t/b.2/0
        host territory.log_released territory=t lsn=20
        pending nothing
        store objects.deleted keys=[t/b.2/0]
        pending t has 1 of 2",
    );
}

#[test]
fn two_new_snapshots_repair_the_loss() {
    after_a_restart(
        "store objects.stored key=t/d.4/0
        pending t has 1 of 2
        host dss.checked snapshot=d lsn=31
        host territory.log_released territory=t lsn=30
        pending nothing",
    );
}
