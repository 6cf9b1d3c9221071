//! `cluster check`, `backup` and `restore` on a few nodes. `runbook` follows whole procedures with all services.

use crate::running::Running;

#[track_caller]
fn expect(running: &Running, line: &str, code: i32, text: &str) -> String {
    let said = running.check(&Vec::from_iter(line.split(' ')), code);
    assert!(said.contains(text), "{line}: {said}");
    said
}

#[test]
fn a_restore_takes_values_back_but_not_revisions() {
    let it = Running::start("restore", &["rcs-0"], "");
    let put = |value: &str| -> u64 {
        expect(&it, &format!("rcs put wall {value}"), 0, "").trim().strip_prefix("revision ").unwrap().parse().unwrap()
    };
    put("white");
    for line in ["cluster down", "cluster backup monday", "cluster up"] {
        expect(&it, line, 0, "");
    }
    let discarded = put("green");
    expect(&it, "cluster down", 0, "");
    expect(&it, "cluster restore monday --at 1", 1, "within a day");
    expect(&it, "cluster restore monday", 0, "replaced-1");
    expect(&it, "cluster up", 0, "");
    expect(&it, "rcs get wall", 0, "white");
    assert!(put("violet") > discarded);
}

#[test]
fn an_edge_stores_nothing_after_a_yes() {
    let it = Running::prepare("cordon", &["edge-0", "primary-0"], "");
    expect(&it, "cluster up edge-0", 0, "");
    expect(&it, "cluster check", 1, "may store new ones");
    expect(&it, "cluster check edge-0", 0, "until `cluster up`");
    expect(&it, "edge put one --deadline 1", 3, "");
    expect(&it, "cluster up edge-0", 0, "check it again");
    expect(&it, "edge put two", 0, "");
    expect(&it, "cluster check edge-0", 1, "only copy");
    expect(&it, "edge put three", 0, "");
}

#[test]
fn an_edge_may_go_once_it_has_delivered() {
    let it = Running::prepare("check", &["edge-0", "primary-0"], "[settings.edge]\ndown = '0s'\ndrain_every = '100ms'");
    expect(&it, "cluster up edge-0", 0, "");
    expect(&it, "edge put one two", 0, "");
    expect(&it, "cluster check edge-0", 1, "only copy of 2 records");
    expect(&it, "cluster check --keep-disk", 0, "keeps its disk");
    expect(&it, "cluster up", 0, "");
    expect(&it, "cluster check edge-0 --wait --deadline 60", 0, "delivered all");
    expect(&it, "cluster check", 1, "do not take away: edge-0, primary-0");
    expect(&it, "cluster restore monday edge-0", 1, "restored together");
}

#[test]
fn a_node_survives_a_log_on_a_full_disk() {
    let it = Running::prepare("full-log", &["rcs-0"], "");
    let full = std::fs::File::options().write(true).open("/dev/full").unwrap();
    let mut node = it.command(&["node", "--all"]).stderr(full).spawn().unwrap();
    expect(&it, "rcs put a b --deadline 30", 0, "revision");
    expect(&it, "cluster down", 0, "");
    assert!(node.wait().unwrap().success());
}
