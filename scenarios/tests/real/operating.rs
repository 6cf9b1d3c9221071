//! `cluster check`, `backup` and `restore` on a few nodes. `runbook` follows whole procedures with all services.

use crate::running::Running;

#[test]
fn a_restore_takes_values_back_but_not_revisions() {
    let setup = Running::start("restore", &["rcs-0"], "");
    let put = |value: &str| -> u64 {
        setup.expect(&format!("rcs put wall {value}"), 0, "").trim().strip_prefix("revision ").unwrap().parse().unwrap()
    };
    put("white");
    for line in ["cluster down", "cluster backup monday", "cluster up"] {
        setup.expect(line, 0, "");
    }
    let discarded = put("green");
    setup.expect("cluster down", 0, "");
    setup.expect("cluster restore monday --at 1", 1, "within a day");
    setup.expect("cluster restore monday", 0, "replaced-1");
    setup.expect("cluster up", 0, "");
    setup.expect("rcs get wall", 0, "white");
    assert!(put("violet") > discarded);
}

#[test]
fn an_edge_stores_nothing_after_a_yes() {
    let setup = Running::prepare("cordon", &["edge-0", "primary-0"], "");
    setup.expect("cluster up edge-0", 0, "");
    setup.expect("cluster check", 1, "may store new ones");
    setup.expect("cluster check edge-0", 0, "until `cluster up`");
    setup.expect("edge put one --deadline 1", 4, "");
    setup.expect("cluster up edge-0", 0, "check it again");
    setup.expect("edge put two", 0, "");
    setup.expect("cluster check edge-0", 1, "only copy");
    setup.expect("edge put three", 0, "");
}

#[test]
fn an_edge_may_go_once_it_has_delivered() {
    let setup =
        Running::prepare("check", &["edge-0", "primary-0"], "[settings.edge]\ndown = '0s'\ndrain_every = '100ms'");
    setup.expect("cluster up edge-0", 0, "");
    setup.expect("edge put one two", 0, "");
    setup.expect("cluster check edge-0", 1, "only copy of 2 records");
    setup.expect("cluster check --keep-disk", 0, "keeps its disk");
    setup.expect("cluster up", 0, "");
    setup.expect("cluster check edge-0 --wait --deadline 60", 0, "delivered all");
    setup.expect("cluster check", 1, "do not take away: edge-0, primary-0");
    setup.expect("cluster restore monday edge-0", 1, "restored together");
}

#[test]
fn a_node_survives_a_log_on_a_full_disk() {
    let setup = Running::prepare("full-log", &["rcs-0"], "");
    let full = std::fs::File::options().write(true).open("/dev/full").unwrap();
    let mut node = setup.command(&["node", "--all"]).stderr(full).spawn().unwrap();
    setup.expect("rcs put a b --deadline 30", 0, "revision");
    setup.expect("cluster down", 0, "");
    assert!(node.wait().unwrap().success());
}
