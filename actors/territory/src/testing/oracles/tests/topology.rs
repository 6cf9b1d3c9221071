//! Histories of observers.

use crate::graph::subgraph_of;
use crate::testing::oracles::topology::Topology;
use component::oracle;
use component::trial::check;

/// Checks what follows two edges in two territories, from A to B and from C to D. Each line takes a millisecond.
fn topology(story: &str) {
    let begin = "
        host0 territory.founded territory=0 lsn=1 subgraph=0 window=9
        host1 territory.founded territory=1 lsn=1 subgraph=1 window=9
        host0 territory.changed territory=0 lsn=2 subgraph=0 id=1 since=0 edits=[[A B 60 1]]
        host1 territory.changed territory=1 lsn=2 subgraph=1 id=2 since=0 edits=[[C D 7 1]]
        #
        #
        ";
    let mut story = format!("{begin}{}", story.trim_start());
    for (name, subgraph, nth) in [("A", 0, 0), ("B", 0, 1), ("C", 1, 0), ("D", 1, 1)] {
        let vertex = (1..1_000).filter(|vertex| subgraph_of(*vertex, 2) == subgraph).nth(nth).unwrap();
        story = story
            .replace(&format!("[{name} "), &format!("[{vertex} "))
            .replace(&format!(" {name} "), &format!(" {vertex} "));
    }
    check(oracle::<Topology>(), &story);
}

#[test]
fn a_picture_is_exact_if_nothing_has_changed_since() {
    let says = "observer territory.surveyed growing=0";
    topology(&format!(
        "
        {says} components=2 crossing=0 age_ms=1
        # Older than the last change: it may be anything.
        {says} components=9 crossing=9 age_ms=1000
        host0 territory.changed territory=0 lsn=3 subgraph=0 id=3 since=0 edits=[[A D 5 1]]
        #
        #
        {says} components=1 crossing=5 age_ms=1"
    ));
    topology(&format!("{says} components=1 crossing=0 age_ms=1      <- O1"));
    topology(&format!("{says} components=2 crossing=7 age_ms=1      <- O1"));
}

#[test]
fn an_edge_is_proposed_for_a_graph_in_parts() {
    let says = |growing| format!("observer territory.surveyed components=2 crossing=0 age_ms=1 growing={growing}");
    // It says so every two seconds.
    let two_seconds = "#\n".repeat(1_999);
    let ten_seconds = format!("{}{two_seconds}#\n#", format!("{two_seconds}{}\n", says(0)).repeat(4));
    let pending = "pending the graph is in 2 parts";
    topology(&format!("pending nothing\n{}\n{pending}\n{ten_seconds}\n{}      <- O2", says(0), says(0)));
    let proposed = "observer territory.proposed growth=1 from=1 to=2 size=2";
    topology(&format!("{}\n{proposed}\n{ten_seconds}\n{}", says(0), says(0)));
    topology(&format!("{}\n{ten_seconds}\n{}", says(0), says(1)));
    // A picture that is too old to compare interrupts the wait only if it shows one part.
    let old = |parts| format!("observer territory.surveyed components={parts} crossing=0 age_ms=1000 growing=0");
    topology(&format!("{}\n{}\n{ten_seconds}\n{}", says(0), old(1), says(0)));
    topology(&format!("{}\n{}\n{ten_seconds}\n{}      <- O2", says(0), old(2), says(0)));
}

#[test]
fn an_observer_that_has_lost_sight_of_a_host_still_owes_a_connected_graph() {
    topology(
        "observer territory.surveyed components=1 crossing=0 age_ms=60000 growing=0
        pending the graph is in 2 parts",
    );
}

#[test]
fn a_graph_may_stay_in_parts_only_if_every_vertex_is_full() {
    let vertices = (0..2).flat_map(|subgraph| (1..1_000).filter(move |it| subgraph_of(*it, 2) == subgraph).take(2));
    let refusal = |(growth, to)| {
        format!(
            "observer territory.proposed growth={growth} from=1 to={to} size=2
            host0 territory.step subgraph=0 version=9 growth={growth} step=reserve epoch=1 held=false synapses=2\n"
        )
    };
    let refusals: Vec<String> = vertices.enumerate().map(refusal).collect();
    let looks = "observer territory.surveyed components=2 crossing=0 age_ms=1 growing=0";
    let apart = "pending the graph is in 2 parts";
    topology(&format!("{looks}\n{}{apart}\n{}pending nothing", refusals[..3].concat(), refusals[3]));
    let all = refusals.concat();
    topology(&format!("{looks}\n{all}manager territory.ordained epoch=2 rules=looser\n{apart}"));
    topology(&format!("{looks}\n{}{apart}", all.replace("synapses=2", "synapses=0")));
    topology(&format!("{looks}\n{}{apart}", all.replace("held=false", "held=true")));
}
