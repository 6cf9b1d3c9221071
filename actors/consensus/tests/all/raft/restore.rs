//! The first election after a restore.

use crate::raft::net::Net;
use consensus::raft::Hard;

const TERM: u64 = 1 << 50;

/// A restored cluster whose first `running` members run. The first `copies` have entry 2.
fn restored(voters: usize, copies: usize, running: usize) -> Net {
    let mut net = Net::led(voters);
    for n in copies..voters {
        net.isolate(n, true);
    }
    net.propose(0).unwrap();
    net.settle();
    for n in 0..voters {
        net.crash(n, 0);
        net.isolate(n, false);
        net.nodes[n].disk.hard = Hard { term: TERM, vote: None, claim: None };
    }
    for n in 0..running {
        net.start(n);
    }
    net.run(5_000);
    net
}

fn keeps_the_entry(net: &Net) -> bool {
    net.assert_safe();
    assert_eq!(net.leaders().len(), 1);
    net.nodes[0].disk.position(2).unwrap().term < TERM
}

#[test]
fn a_restore_keeps_exactly_what_a_majority_had() {
    for voters in [3, 5] {
        for copies in 1..=voters {
            let majority = voters / 2 + 1;
            let mut net = restored(voters, copies, majority);
            assert_eq!(net.leaders().is_empty(), copies < majority, "only logs that differ wait for the others");
            for n in majority..voters {
                net.start(n);
            }
            net.run(5_000);
            assert_eq!(keeps_the_entry(&net), copies >= majority, "{copies} of {voters}");
        }
    }
}

#[test]
fn what_a_missing_member_may_have_acknowledged_is_kept() {
    let mut net = restored(3, 1, 2);
    net.run(30_000);
    assert!(keeps_the_entry(&net));
}
