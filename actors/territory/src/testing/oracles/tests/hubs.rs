//! Histories of proxies and of the stream.

use crate::testing::oracles::hubs::Hubs;
use component::oracle;
use component::trial::check;

/// Checks what follows two changes of an edge, of which clients were told. Each line takes a millisecond.
fn hubs(story: &str) {
    let edge = |weight| crate::graph::Edge { from: 1, to: 2, weight }.digest().to_string();
    let begin = "
        host0 territory.founded territory=0 lsn=1 subgraph=7 window=10
        host0 territory.changed territory=0 lsn=2 subgraph=7 id=5 since=0 edits=[[1 2 60 1]]
        host0 territory.told subgraph=7 id=5
        host0 territory.changed territory=0 lsn=3 subgraph=7 id=6 since=0 edits=[[1 2 60 1]]
        host0 territory.told subgraph=7 id=6
        ";
    let story = story.replace("FIRST", &edge(60)).replace("SECOND", &edge(120));
    let story = story.replace("tells", "territory.terminals subgraph=7 hub=1 age_ms=0 bound_ms=9");
    check(oracle::<Hubs>(), &format!("{begin}{}", story.trim_start()));
}

#[test]
fn a_proxy_tells_what_the_logs_say_and_never_goes_back() {
    hubs(
        "
        proxy0 tells version=1 digest=FIRST
        proxy0 tells version=2 digest=SECOND
        proxy1 tells version=1 digest=FIRST
        proxy0 tells version=1 digest=FIRST      <- X1",
    );
    hubs("proxy0 tells version=2 digest=FIRST      <- X1");
    hubs("proxy0 tells version=3 digest=SECOND      <- X1");
}

#[test]
fn an_answer_is_no_older_than_promised() {
    hubs(
        "
        proxy0 tells version=1 digest=FIRST
        # Ten lines after the second change, it must be known.
        #
        #
        #
        #
        #
        #
        proxy0 tells version=1 digest=FIRST
        proxy0 tells version=1 digest=FIRST      <- X4",
    );
}

#[test]
fn the_stream_has_each_version_once() {
    let read = "territory.streamed territory=0 subgraph=7";
    hubs(&format!(
        "
        proxy0 {read} version=0 stands=true
        proxy0 {read} version=1
        proxy0 {read} version=2
        proxy1 {read} version=0 stands=true
        proxy1 {read} version=2      <- X2"
    ));
    hubs(&format!("proxy0 {read} version=1\nproxy0 {read} version=1      <- X2"));
    hubs(&format!("proxy0 {read} version=3      <- X2"));
    hubs(&format!("proxy0 {read} version=0 stands=true\nproxy0 territory.missed\nproxy0 {read} version=2"));
}

#[test]
fn a_log_forgets_what_the_stream_has() {
    hubs(
        "
        pending nothing
        egress0 territory.published territory=0 lsn=2
        pending entry 3 of territory 0
        egress0 territory.checkpoint territory=0 lsn=2
        egress0 territory.checkpoint territory=0 lsn=3      <- X3",
    );
}
