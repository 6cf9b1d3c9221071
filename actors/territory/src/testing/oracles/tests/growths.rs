//! Histories of growths and policies.

use crate::testing::oracles::growths::Growths;
use crate::testing::oracles::policies::Policies;
use component::oracle;
use component::trial::check;

/// Checks what follows once both sides of a growth have taken their first step.
fn growths(story: &str) {
    let begin = "
        host0 at7 version=1 step=begin epoch=3
        pending a growth has not ended; it is growth 0000000000000005
        host1 at8 version=1 step=reserve epoch=3 held=true synapses=1
        ";
    let story = format!("{begin}{}", story.trim_start());
    let step = |line: &str| {
        let synapses = if line.contains("at7") && !line.contains("synapses") { " synapses=0" } else { "" };
        let line = line.replace("at7", "territory.step subgraph=7").replace("at8", "territory.step subgraph=8");
        let line = line.replace("version", "growth=5 version");
        let (line, verdict) =
            line.split_once("<-").map_or((&*line, String::new()), |(line, it)| (line, format!("<-{it}")));
        let epoch = if line.contains("territory.step") && !line.contains("epoch") { " epoch=0" } else { "" };
        format!("{}{epoch}{synapses}{verdict}", line.trim_end())
    };
    check(oracle::<Growths>(), &story.lines().map(step).collect::<Vec<_>>().join("\n"));
}

#[test]
fn an_edge_grows_on_both_sides() {
    growths(
        "
        host0 at7 version=2 step=grow
        host1 at8 version=2 step=confirm synapses=1
        host0 at7 version=3 step=end
        pending nothing
        # Another host reads the log.
        host2 at8 version=1 step=reserve epoch=3 held=true synapses=1",
    );
    growths("host0 at7 version=2 step=grow\nhost1 at8 version=2 step=cancel synapses=0      <- SA1");
}

#[test]
fn or_on_none() {
    growths(
        "
        host0 at7 version=2 step=fail
        host1 at8 version=2 step=cancel synapses=0
        host0 at7 version=3 step=end
        pending nothing
        host1 at8 version=3 step=reserve epoch=3 held=true synapses=1      <- SA1",
    );
    growths("host0 at7 version=2 step=fail\nhost0 at7 version=3 step=end      <- SA1");
}

#[test]
fn a_repeated_step_changes_nothing() {
    growths("host1 at8 version=2 step=reserve epoch=3 held=true synapses=2      <- SA2");
}

#[test]
fn a_decision_is_made_once_and_by_one_policy() {
    growths("host2 at8 version=1 step=reserve epoch=3 synapses=0      <- PE2");
    growths("host1 at8 version=2 step=reserve epoch=4 held=true synapses=1      <- PE2");
}

#[test]
fn policies_go_forward_and_bad_ones_stop_nobody() {
    check(
        oracle::<Policies>(),
        "
        host0 territory.up territory=0 epoch=1 lsn=4
        manager0 territory.ordained epoch=1 rules={\"synapses\":1,\"weight\":1}
        manager0 territory.ordained epoch=2 rules=nonsense
        manager0 territory.ordained epoch=4 rules={\"synapses\":0,\"weight\":1}
        manager0 territory.ordained epoch=5 rules={\"synapses\":1}
        pending territory 0 has policy 0, and 1 is the newest good one
        host0 territory.ruled territory=0 lsn=5 epoch=1
        pending nothing
        host1 territory.ruled territory=0 lsn=9 epoch=3
        host0 territory.ruled territory=0 lsn=8 epoch=2
        host0 territory.ruled territory=0 lsn=10 epoch=2      <- PE1",
    );
}
