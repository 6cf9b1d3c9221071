//! Histories of hosts.

use crate::testing::oracles::territories::Territories;
use component::oracle;
use component::trial::check;

/// The digest of a graph whose only edge leads from 1 to 2.
fn one_edge(weight: u32) -> u64 {
    crate::graph::Edge { from: 1, to: 2, weight }.digest()
}

/// Checks what a host of territory 0 says after a change that adds 60.
fn territories(story: &str) {
    let begin = "
        host0 territory.opened territory=0 epoch=1 next=1
        host0 territory.up territory=0 epoch=1 lsn=0
        host0 territory.founded territory=0 lsn=1 subgraph=7 window=10
        host0 territory.changed territory=0 lsn=2 subgraph=7 id=5 since=0 edits=[[1 2 60 1]]
        ";
    let (once, twice, half) = (one_edge(60).to_string(), one_edge(120).to_string(), one_edge(30).to_string());
    let story = story.replace("ONCE", &once).replace("TWICE", &twice).replace("HALF", &half);
    check(oracle::<Territories>(), &format!("{begin}{}", story.trim_start()));
}

#[test]
fn a_host_holds_what_the_log_says() {
    territories(
        "
        host0 territory.told subgraph=7 id=5
        host0 territory.holds territory=0 lsn=2 subgraph=7 version=1 digest=ONCE
        # Another host reads the same entries.
        host1 territory.changed territory=0 lsn=2 subgraph=7 id=5 since=0 edits=[[1 2 60 1]]
        host1 territory.holds territory=0 lsn=2 subgraph=7 version=1 digest=TWICE       <- R1",
    );
    territories("host0 territory.changed territory=0 lsn=4 subgraph=7 id=6 since=0 edits=[[1 2 60 1]]      <- R1");
    territories("host0 territory.told subgraph=7 id=6      <- T3");
}

#[test]
fn clients_read_what_the_logs_say() {
    territories(
        "
        host0 territory.changed territory=0 lsn=3 subgraph=7 id=6 since=1 edits=[[1 2 60 1]]
        # It may be an older version, as a whole.
        client territory.seen subgraph=7 version=1 digest=ONCE
        client territory.seen subgraph=7 version=2 digest=TWICE",
    );
    territories("client territory.seen subgraph=7 version=1 digest=TWICE      <- R1");
    territories("client territory.seen subgraph=7 version=2 digest=ONCE      <- R1");
}

#[test]
fn an_outage_counts_once() {
    let outage = "host0 territory.recovered territory=0 lsn=3 epoch=2 lasted=60000
        host0 territory.recovered territory=0 lsn=4 epoch=2 lasted=60000
        ";
    territories(&format!("{outage}host0 territory.holds territory=0 lsn=4 subgraph=7 version=2 digest=HALF"));
    territories(&format!("{outage}host0 territory.holds territory=0 lsn=4 subgraph=7 version=2 digest=ONCE     <- R2"));
}

#[test]
fn only_an_old_entry_lets_a_millisecond_cost_a_whole_unit_of_weight() {
    let outage = "host0 territory.recovered territory=0 lsn=3 epoch=2 lasted=1";
    let holds =
        |weight| format!("host0 territory.holds territory=0 lsn=3 subgraph=7 version=2 digest={}", one_edge(weight));
    territories(&format!("{outage} stochastic=true\n{}", holds(60)));
    territories(&format!("{outage} stochastic=true\n{}    <- R2", holds(59)));
    territories(&format!("{outage}\n{}", holds(59)));
    territories(&format!("{outage}\n{}    <- R2", holds(60)));
}

#[test]
fn a_host_reads_the_log_before_it_serves() {
    territories(
        "
        host1 territory.opened territory=0 epoch=2 next=3
        host1 territory.up territory=0 epoch=2 lsn=1      <- R3",
    );
}

#[test]
fn a_subgraph_moves_as_a_whole_and_has_one_territory() {
    territories(
        "
        host0 territory.left territory=0 lsn=3 subgraph=7 epoch=1
        pending subgraph 7 has left
        host1 territory.joined territory=1 lsn=1 subgraph=7 epoch=1
        pending nothing
        host1 territory.holds territory=1 lsn=1 subgraph=7 version=0 digest=0      <- T3",
    );
    territories("host1 territory.joined territory=1 lsn=1 subgraph=7 epoch=1      <- T2");
}
