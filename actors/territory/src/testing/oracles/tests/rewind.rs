//! Histories with a backup and a restore, for `Rewinding` around the oracle `territories`.

use crate::testing::oracles::rewind::rewinding;
use crate::testing::oracles::territories::Territories;
use component::trial::check;

/// Checks what follows a backup at entry 2, one more change, and a stop.
fn after_a_backup(story: &str) {
    let begin = "
        host territory.founded territory=0 lsn=1 subgraph=0 window=9
        host territory.changed territory=0 lsn=2 subgraph=0 id=1 since=0 edits=[]
        host system.exit reason=stop
        host operator.backed_up
        bookie operator.backed_up
        host territory.changed territory=0 lsn=3 subgraph=0 id=2 since=0 edits=[]
        host system.exit reason=stop
        ";
    check(rewinding::<Territories>(), &format!("{begin}{story}"));
}

#[test]
fn only_a_restore_may_shorten_a_log_and_only_to_the_backup() {
    after_a_backup("host territory.opened territory=0 epoch=2 next=3    <- R1");
    after_a_backup("host operator.restored\nhost territory.opened territory=0 epoch=2 next=3");
    after_a_backup("host operator.restored\nhost territory.opened territory=0 epoch=2 next=2    <- R1");
}

#[test]
fn a_client_may_still_see_an_undone_version_but_a_host_may_not_hold_it() {
    let late = "host operator.restored\nclient territory.seen subgraph=0 version=2 digest=0";
    after_a_backup(&format!("{late}\nclient territory.seen subgraph=0 version=3 digest=0    <- R1"));
    after_a_backup(&format!("{late}\nhost territory.holds territory=0 lsn=3 subgraph=0 version=2 digest=0    <- R1"));
}
