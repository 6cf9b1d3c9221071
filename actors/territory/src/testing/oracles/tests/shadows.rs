//! Histories of shadows.

use crate::testing::oracles::shadows::Shadows;
use component::oracle;
use component::trial::check;

fn shadows(story: &str) {
    let digest = crate::graph::Edge { from: 1, to: 2, weight: 60 }.digest().to_string();
    let begin = "
        shadow0 territory.founded territory=0 lsn=1 subgraph=7 window=10
        shadow0 territory.changed territory=0 lsn=2 subgraph=7 id=5 since=0 edits=[[1 2 60 1]]
        ";
    check(oracle::<Shadows>(), &format!("{begin}{}", story.trim_start().replace("DIGEST", &digest)));
}

#[test]
fn what_is_tried_leaves_no_trace() {
    let copy = "shadow0 territory.shadowed territory=0 subgraph=7";
    shadows(&format!(
        "
        {copy} lsn=1 version=0 digest=0
        {copy} lsn=2 version=1 digest=DIGEST
        # The entry has no effect, or the weight is another one.
        {copy} lsn=2 version=0 digest=0      <- W1"
    ));
    shadows(&format!("{copy} lsn=2 version=1 digest=7      <- W1"));
}

#[test]
fn a_verdict_is_right() {
    let says = "client territory.appraised territory=0";
    shadows(&format!("{says} verdict=slow right=slow\n{says} verdict=sound right=slow      <- W2"));
    shadows(&format!("{says} verdict=contended right=sound      <- W2"));
}
