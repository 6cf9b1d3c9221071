//! Commands refuse to write what another component owns, and nothing else.

use crate::running::Running;

#[track_caller]
fn check(setup: &Running, line: &str, code: i32) -> String {
    setup.check(&line.split(' ').chain(["--deadline", "60"]).collect::<Vec<_>>(), code)
}

#[test]
fn the_logs_snapshots_and_keys_of_a_graph_are_refused() {
    let nodes = "rcs-0 bookie-0 bookie-1 bookie-2 rls-0 dss_store-0 dss_controller-0 territory-0 manager-0";
    let settings = "[settings.rls]\nlogs = 2\n[settings.manager]\nterritories = 1\nsubgraphs = 2\n";
    let setup = Running::start("guarded-graph", &nodes.split(' ').collect::<Vec<_>>(), settings);
    let refused = |line: &str| assert!(check(&setup, line, 5).contains("belongs to"), "{line}");
    check(&setup, "territory import --random 5", 0);
    check(&setup, "snapshot put territory-1 cluster.toml --lsn 9", 0);
    // Also notices if a component begins to use keys of a new kind.
    let keys = check(&setup, "rcs get  --prefix --json", 0);
    let keys: Vec<&str> = keys.split("\"key\":\"").skip(1).filter_map(|rest| rest.split('"').next()).collect();
    assert!(keys.contains(&"logs/0"), "{keys:?}");
    for key in keys.into_iter().chain(["names/team/red/state", "migrations/1", "policies/1"]) {
        refused(&format!("rcs put {key} x"));
        refused(&format!("rcs delete {key}"));
    }
    refused("rcs delete  --prefix");
    refused("rcs delete lo --prefix");
    refused("log append note");
    refused("log trim 9");
    refused("log trim 9 --holder snapshot");
    refused("snapshot put territory-0 cluster.toml --lsn 9");
    setup.check(&["rcs", "lock", "manager", "--", "true"], 5);
    for allowed in [
        "log append note --log 1",
        "log trim 1 --log 1",
        "log trim 1 --holder egress",
        "rcs put logs/level debug",
        "rcs delete logs/l --prefix",
        "rcs put elections/date monday",
        "territory import --random 6",
        "log trim 1 --force",
        "rcs put names/team/red/state x --force",
        "snapshot put territory-0 cluster.toml --lsn 9999 --force",
    ] {
        check(&setup, allowed, 0);
    }
}

#[test]
fn without_a_setting_the_managers_default_decides_which_logs_are_refused() {
    let manager = territory::roles().into_iter().find(|role| role.name == "manager").unwrap();
    let default = manager.knobs.iter().find(|knob| knob.name == "territories").unwrap().default;
    let setup = Running::prepare("guarded-default", &["rls-0", "manager-0", "egress-0"], "");
    assert!(check(&setup, "log trim 9 --holder egress", 5).contains(&format!("--log {default} or higher")));
}

#[test]
fn keys_of_absent_components_are_free_and_the_disk_of_a_running_node_is_not() {
    let setup = Running::start("guarded-node", &["rcs-0"], "");
    for key in ["posts/1", "logs/0", "latest/news"] {
        check(&setup, &format!("rcs put {key} x"), 0);
    }
    assert_eq!(check(&setup, "rcs delete  --prefix", 0), "deleted 3 keys\n");
    for dir in ["data/rcs-0/disk", "data/rcs-0"] {
        setup.check(&["archive", "ingest", "--dir", dir], 3);
    }
    assert!(stormproof::node::folder::holder(&setup.folder.join("data/rcs-0")).is_some());
}
