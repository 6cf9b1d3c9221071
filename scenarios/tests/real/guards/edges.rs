//! An edge reports back-pressure and loss.

use crate::running::Running;

#[test]
fn a_full_edge_and_a_damaged_file_are_reported() {
    let setup = Running::prepare("full-edge", &["edge-0", "primary-0"], "[settings.edge]\nrecords_max = 64\n");
    let log = || setup.check(&["cluster", "logs", "edge-0", "-n", "1000"], 0);
    setup.check(&["cluster", "up", "edge-0"], 0);
    setup.feed(&["edge", "put", "--deadline", "60"], &"reading\n".repeat(64), 0);
    // A busy machine may need a longer deadline.
    let mut errors = ["1", "4", "16"].iter().map(|it| setup.check(&["edge", "put", "more", "--deadline", it], 4));
    assert!(errors.any(|error| error.contains("edge-0 is full, with 64 undelivered records")));
    assert!(log().lines().any(|line| line.contains("edge.full") && line.contains("records_max")));
    setup.await_readiness("edge-0", false);
    setup.check(&["cluster", "kill", "edge-0"], 0);
    setup.check(&["cluster", "up", "edge-0"], 0);
    setup.await_readiness("edge-0", false);

    setup.check(&["cluster", "down"], 0);
    for file in std::fs::read_dir(setup.folder.join("data/edge-0/disk")).unwrap() {
        let path = file.unwrap().path();
        // With a damaged stamp, the node would not start.
        if path.ends_with("stormproof-stamp") {
            continue;
        }
        let mut bytes = std::fs::read(&path).unwrap();
        bytes[20] ^= 1;
        std::fs::write(path, bytes).unwrap();
    }
    // The damage to a log's last record looks like a torn write, but no crash explains that.
    setup.expect("cluster up edge-0", 1, "went up to 64 when the node stopped");
    std::fs::remove_file(setup.folder.join("data/edge-0/inventory2.json")).unwrap();
    setup.check(&["cluster", "up", "edge-0"], 0);
    // A reply shows that recovery is complete.
    setup.check(&["edge", "put", "more", "--deadline", "60"], 0);
    assert!(log().contains("stored data is damaged: edge.rot"));
}

#[test]
fn a_no_leaves_no_cordon_and_that_of_a_yes_ends_only_on_request() {
    let setup = Running::prepare("uncordon", &["edge-0", "edge-1", "primary-0"], "");
    setup.expect("cluster up edge-0", 0, "");
    setup.expect("cluster check edge-0 --wait", 0, "delivered all");
    setup.expect("cluster kill edge-0", 0, "");
    setup.expect("cluster up edge-0", 0, "");
    setup.await_readiness("edge-0", false);
    setup.expect("cluster status edge-0", 1, "it is cordoned");
    setup.expect("cluster up edge-0", 0, "check it again");
    setup.expect("edge put one", 0, "");
    for check in ["cluster check edge-0", "cluster check edge-0 --wait --deadline 0"] {
        setup.expect(check, 1, "only copy");
        setup.expect("cluster status edge-0", 0, "");
        setup.expect("edge put more", 0, "");
    }
}
