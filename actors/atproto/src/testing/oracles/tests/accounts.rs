//! Histories of changes of accounts.

use crate::testing::oracles::accounts::Accounts;
use component::oracle;
use component::trial::check;

fn after_a_deletion(story: &str) {
    let start = "
        watcher watcher.started
        directory directory.key did=anna server=home
        pds server.announced server=home seq=1 did=anna what=deleted@1
        watcher watcher.heard seq=7 did=anna what=deleted@1
    ";
    check(oracle::<Accounts>(), &format!("{start}{story}"));
}

#[test]
fn a_change_is_passed_on_once() {
    after_a_deletion("watcher watcher.heard seq=7 did=anna what=deleted@1");
    after_a_deletion("watcher watcher.heard seq=8 did=anna what=deleted@1      <- K3");
}

#[test]
fn a_change_is_awaited_until_it_is_passed_on() {
    after_a_deletion(
        "
        pds server.announced server=home seq=2 did=anna what=active@2
        pending the relay has not passed on a change of an account; it is active@2 of anna
        watcher watcher.heard seq=8 did=anna what=active@2
        pending nothing",
    );
}

#[test]
fn another_server_may_only_hint_at_a_new_identity() {
    after_a_deletion(
        "
        pds server.announced server=other seq=1 did=anna what=identity@2
        pds server.announced server=other seq=2 did=anna what=active@2
        watcher watcher.heard seq=8 did=anna what=identity@2
        watcher watcher.listed did=anna server=home
        watcher watcher.heard seq=9 did=anna what=active@2      <- K3",
    );
    after_a_deletion("watcher watcher.listed did=anna server=other      <- K4");
}

#[test]
fn a_former_server_has_no_say_until_the_account_returns() {
    let moved = "
        directory directory.key did=anna server=other
        pds server.announced server=home seq=2 did=anna what=deleted@2";
    let heard = "watcher watcher.heard seq=8 did=anna what=deleted@2";
    after_a_deletion(&format!("{moved}\n{heard}      <- K5"));
    after_a_deletion(&format!("{moved}\ndirectory directory.key did=anna server=home\n{heard}"));
}

#[test]
fn an_old_account_is_announced_only_after_an_event() {
    let old = "pds server.old_account did=bert";
    after_a_deletion(&format!("{old}\nrelay relay.resynced did=bert      <- K6"));
    after_a_deletion(&format!("{old}\npds server.sent did=bert commit=1\n{old}\nrelay relay.resynced did=bert"));
}
