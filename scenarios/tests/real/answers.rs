//! An answer about the graph says what it does not cover, and is never older than an earlier one.

use crate::running::Running;
use std::time::{Duration, Instant};
use stormproof_systems::territory::real::{Cluster, Edit, Graph, Weight};

const GRAPH: [&str; 10] = [
    "rcs-0",
    "bookie-0",
    "bookie-1",
    "bookie-2",
    "rls-0",
    "dss_store-0",
    "dss_controller-0",
    "manager-0",
    "territory-0",
    "territory-1",
];

fn start(test: &str, more: &[&str], settings: &str) -> Running {
    Running::start(test, &[&GRAPH[..], more].concat(), &format!("[settings]\n{settings}"))
}

#[track_caller]
fn repeat_until(setup: &Running, line: &str, mut is_done: impl FnMut(&str) -> bool) {
    let began = Instant::now();
    loop {
        let said = crate::program::printed(&setup.command(&Vec::from_iter(line.split(' '))).output().unwrap());
        if is_done(&said) {
            return;
        }
        assert!(began.elapsed() < Duration::from_secs(90), "{line}: {said}");
        std::thread::sleep(Duration::from_millis(100));
    }
}

/// Runs a client of the library.
fn with_graph(setup: &Running, work: impl AsyncFnOnce(Graph)) {
    tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(async {
        let cluster = Cluster::read(setup.folder.join("cluster.toml")).unwrap();
        work(Graph::new(&cluster).unwrap().with_deadline(Duration::from_secs(60))).await;
    });
}

async fn add(graph: &Graph, from: u32) {
    graph.change(&[Edit { from, to: 9, weight: Weight::Add(1) }]).await.unwrap();
}

#[test]
fn a_survey_of_a_sampled_graph_names_no_components() {
    let setup = start("answers-survey", &["observer-0"], "manager = { territories = 1, subgraphs = 1 }");
    let chain = String::from_iter((0..21_000).map(|from| format!("{from},{}\n", from + 1)));
    std::fs::write(setup.folder.join("chain.csv"), format!("from,to\n{chain}")).unwrap();
    setup.expect("territory import chain.csv --deadline 60", 0, "");
    repeat_until(&setup, "territory survey", |said| said.contains("of 21000"));
    setup.expect("territory survey", 3, "only sampled");
    setup.expect("territory survey --json", 3, "\"components\":null");
}

#[test]
fn a_hub_is_as_new_as_the_last_read_and_a_territory_without_an_egress_trims_its_log() {
    let settings = "rls = { logs = 2, ledger_records = 4 }\nmanager = { territories = 2, subgraphs = 2 }\n\
                    territory = { published = true, snapshot_entries = 4 }\nproxy.stale_after = '20s'";
    let setup = start("answers-hub", &["egress-0", "stream-0", "proxy-0"], settings);
    with_graph(&setup, async |graph| {
        for from in (0..8).cycle().take(80) {
            add(&graph, from).await;
        }
        for from in 0..8 {
            graph.hub(from).await.unwrap();
        }
        assert!(graph.kept().await[0].1.as_ref().is_ok_and(|kept| !kept.is_empty()));
        setup.expect("cluster kill stream-0 --signal stop", 0, "");
        for from in 0..8 {
            add(&graph, from).await;
            let newest = graph.edges_from(from).await.unwrap();
            assert_eq!(graph.hub(from).await.unwrap(), newest);
        }
    });
    setup.expect("cluster kill stream-0 --signal cont", 0, "");
    let is_trimmed = |row: &str| row.split_whitespace().nth(3).is_some_and(|first| first != "1");
    repeat_until(&setup, "log status", |said| said.lines().nth(2).is_some_and(is_trimmed));
}

#[test]
fn a_shadow_rejects_a_candidate_that_has_died() {
    let settings = "manager = { territories = 1 }\nshadow = { writes = 50, crowd = 2, slower = 1000, crowded = 10000 }";
    let setup = start("answers-shadow", &["shadow-0", "candidate-0"], settings);
    repeat_until(&setup, "territory shadow", |said| {
        if said.contains("may move") {
            return true;
        }
        with_graph(&setup, async |graph| {
            for _ in 0..40 {
                add(&graph, 1).await;
            }
        });
        false
    });
    setup.expect("cluster kill candidate-0", 0, "");
    setup.expect("territory shadow", 1, "does not take a write now");
}
