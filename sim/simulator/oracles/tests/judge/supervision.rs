//! Supervision (F1 to F5): what it must reject, accept and wait for.

use crate::kind;
use component::trial::check;

const FAMILY: &str = "
    p actor.started path=/
    p actor.started path=/a
    p actor.started path=/a/x
    p actor.started path=/a-b
    p actor.watched path=/a/x watcher=/a-b
    p actor.watched path=/a watcher=/a-b
    p actor.decided path=/a decision=restart_one now=10 times=1 within=5
";
const FAILS: &str = "p actor.ended path=/a/x why=parent\np actor.ended path=/a why=failed restarts=true\n";

#[test]
fn each_broken_promise_is_rejected() {
    for story in [
        "p actor.started path=/a <- F1",
        "p actor.started path=/b/x <- F2",
        "p actor.ended path=/a why=failed <- F2",
        "p actor.stopping path=/a/x\np actor.ended path=/a/x why=failed restarts=true <- F3",
        "p actor.decided path=/a-b decision=restart_all now=14 times=1 within=5 <- F4",
        "p actor.told path=/a watcher=/a-b <- F5",
        &format!("{FAILS}p actor.told path=/a watcher=/a-b <- F5"),
    ] {
        check(kind("supervision"), &format!("{FAMILY}{story}"));
    }
}

#[test]
fn stops_and_watches_are_waited_for_while_they_can_end() {
    for story in [
        "p actor.decided path=/a decision=restart_one now=15 times=1 within=5",
        "p actor.stopping path=/a-b\npending asked to stop\np actor.ended path=/a-b why=stopped",
        "p actor.stopping path=/a\np#2 actor.started path=/",
        "p actor.stopping path=/a\nexcuse p",
        &format!("{FAILS}p actor.told path=/a/x watcher=/a-b\npending to be told\np actor.told path=/a watcher=/a-b"),
        &format!("p actor.ended path=/a-b why=failed restarts=true\np actor.started path=/a-b\n{FAILS}"),
    ] {
        check(kind("supervision"), &format!("{FAMILY}{story}\npending nothing\nfinish"));
    }
}
