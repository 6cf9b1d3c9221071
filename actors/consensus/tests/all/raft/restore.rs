//! The first election after a restore.

use crate::raft::net::{MS, Net, draw, member, tuning};
use crate::raft::random::interrupted;
use consensus::planted::Planted;
use consensus::raft::{Change, Entry, Hard, Payload, Position};
use consensus::wal::message::Write;
use contract::codec;

const TERM: u64 = 1 << 50;

/// A restored cluster whose first `running` members run. The first `copies` have entry 2.
fn restored(voters: usize, copies: usize, running: usize) -> Net {
    let mut net = Net::led(voters);
    for n in copies..voters {
        net.isolate(n, true);
    }
    net.propose(0).unwrap();
    net.settle();
    restore(&mut net, running);
    net.run(5_000);
    net
}

/// Restores all machines from their own disks, and starts the first `running`.
fn restore(net: &mut Net, running: usize) {
    for n in 0..net.nodes.len() {
        net.crash(n, 0);
        net.isolate(n, false);
        net.nodes[n].disk.hard = Hard { term: TERM, vote: None, ..net.nodes[n].disk.hard };
    }
    for n in 0..running {
        net.start(n);
    }
}

/// A cluster whose logs have entries of these terms.
fn with_logs(logs: &[&[u64]], seed: u64) -> Net {
    let mut net = Net::new(logs.len(), logs.len(), tuning(), Planted::default(), seed);
    for (n, terms) in logs.iter().enumerate() {
        let mut write = Write::default();
        for (index, &term) in (1..).zip(*terms) {
            write.entries.push(Entry { at: Position { term, index }, payload: Payload::Noop });
        }
        net.nodes[n].disk.pending.push_back((1, write, None));
        net.crash(n, 1);
    }
    net
}

/// How many entries of the backup the restored cluster has committed.
fn kept(net: &Net) -> usize {
    net.assert_equal();
    assert_eq!(net.leaders().len(), 1);
    (1..).take_while(|index| net.nodes[0].disk.position(*index).unwrap().term < TERM).count()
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

#[test]
fn after_several_failed_leaders_a_restore_keeps_only_what_none_could_replace() {
    let cases: [(&[&[u64]], usize); 6] = [
        // The logs of these two backups have the same ends.
        (&[&[1, 1, 3], &[1, 2, 2], &[1]], 1),
        (&[&[1, 1, 3], &[1, 1, 2], &[1]], 2),
        // Figure 8 of the Raft paper: a majority has entry 2, and the last member can still replace it.
        (&[&[1, 1], &[1, 1], &[1, 2]], 1),
        (&[&[1, 1, 1, 3], &[1, 1, 4], &[1, 2]], 1),
        (&[&[1, 1, 1, 4], &[1, 1, 3], &[1, 1, 1, 2], &[1], &[1]], 2),
        // No majority can elect a member without entry 2.
        (&[&[1, 1], &[1, 1], &[1], &[1]], 2),
    ];
    for (logs, expected) in cases {
        for seed in 0..8 {
            let mut net = with_logs(logs, seed);
            restore(&mut net, logs.len() - 1);
            net.run(1_000);
            net.start(logs.len() - 1);
            net.run(1_000);
            assert_eq!(kept(&net), expected, "{logs:?}, seed {seed}");
        }
    }
}

#[test]
fn what_an_older_release_may_have_acknowledged_is_kept() {
    let mut net = with_logs(&[&[1, 1, 3], &[1, 1, 2], &[1]], 1);
    net.sends_outlines = false;
    restore(&mut net, 3);
    net.run(32_000);
    assert_eq!(kept(&net), 2);
}

#[test]
fn arbitrary_outlines_cause_no_panic() {
    for mut seed in 0..100 {
        let mut net = with_logs(&[&[1, 1, 3], &[1], &[1]], seed);
        restore(&mut net, 2);
        let mut number = || [0, 1, 2, 3, u64::MAX][draw(&mut seed) as usize % 5];
        let [last, earlier @ ..] = [(); 4].map(|()| Position { term: number(), index: number() });
        let bytes = codec::encode(&(TERM, last, earlier.to_vec())).unwrap();
        net.nodes[0].core.as_mut().unwrap().note_outline(member(2), codec::decode(&bytes).unwrap());
        assert!(next_commands(&mut net).is_some());
    }
}

#[test]
fn a_change_of_members_does_not_keep_the_doubtful_write_before_it() {
    for change in [Change::AddLearner(member(3)), Change::Remove(member(2))] {
        for seed in 0..8 {
            let mut net = Net::new(4, 3, tuning(), Planted::default(), seed);
            net.elect(0);
            net.settle();
            net.isolate(0, true);
            net.propose(0).unwrap();
            net.change(0, change).unwrap();
            restore(&mut net, 4);
            net.run(2_000);
            assert!(!keeps_the_entry(&net), "{change:?}, seed {seed}");
        }
    }
}

/// Runs until a new leader has committed an entry, or for a minute, and returns all committed commands.
fn next_commands(net: &mut Net) -> Option<Vec<u64>> {
    for _ in 0..1_200 {
        net.advance(50 * MS);
        net.settle();
        if net.leaders().iter().any(|n| net.core(*n).commit() == net.core(*n).last().index) {
            return Some(net.oracle.commands(u64::MAX));
        }
    }
    None
}

#[test]
fn a_restore_keeps_what_was_committed_and_nothing_that_a_lost_history_replaced() {
    for number in 0..300 {
        let backup = interrupted(number);
        let machines = backup.nodes.len();
        let mut net = backup.clone();
        restore(&mut net, machines);
        let restored = next_commands(&mut net).unwrap_or_else(|| panic!("schedule {number} has no leader"));
        assert!(net.oracle.broken.is_empty(), "schedule {number}: {:?}", net.oracle.broken);
        for absent in 0..machines {
            let mut lost = backup.clone();
            for n in (0..machines).filter(|n| *n != absent) {
                lost.start(n);
            }
            let commands = next_commands(&mut lost);
            assert!(commands.is_none_or(|it| it.starts_with(&restored)), "schedule {number} without {absent}");
        }
    }
}
