//! Settings of the routing service can be changed on stored data.

use crate::running::Running;

/// Stops the cluster and replaces the settings of `rcs`.
fn set(setup: &Running, settings: &str) {
    setup.check(&["cluster", "down"], 0);
    let path = setup.folder.join("cluster.toml");
    let text = std::fs::read_to_string(&path).unwrap();
    let (nodes, _) = text.split_once("[settings.rcs]").unwrap();
    std::fs::write(path, format!("{nodes}[settings.rcs]\n{settings}\n")).unwrap();
}

#[test]
fn new_limits_apply_to_new_writes_and_keep_what_is_stored() {
    let setup = Running::start("changed-limits", &["rcs-0"], "[settings.rcs]\n");
    let large = "x".repeat(20_000);
    let put = |key, value: &str, code| setup.check(&["rcs", "put", key, value, "--deadline", "60"], code);
    let is_kept = || setup.check(&["rcs", "get", "old", "--deadline", "60"], 0).trim() == large;
    put("old", &large, 0);

    // There is no snapshot yet, so the write above is replayed.
    set(&setup, "answer_bytes = 16384\nhistory = 20\nsessions = 16\nsnapshot_entries = 10");
    setup.check(&["cluster", "up"], 0);
    put("new", &large, 5);
    for _ in 0..6 {
        put("new", "small", 0);
    }
    assert!(is_kept());

    // Now there is one.
    set(&setup, "answer_bytes = 393216");
    setup.check(&["cluster", "up"], 0);
    put("new", &large, 0);
    assert!(is_kept());
}
