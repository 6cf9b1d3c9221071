//! Elections: one leader per term, durable votes, and no needless disruption.

use crate::raft::net::{MS, Net, tuning};
use consensus::planted::Planted;
use consensus::raft::{Body, Tuning};
use contract::Duration;
#[cfg(feature = "planted")]
use std::collections::BTreeSet;
use std::collections::VecDeque;

#[test]
fn election_safety() {
    let mut net = Net::new(5, 5, tuning(), Planted::default(), 1);
    net.now += 300 * MS;
    net.expire(0);
    net.expire(1);
    net.step(|packet| matches!(packet.body, Body::PreVote { .. }));
    net.step(|packet| matches!(packet.body, Body::PreVoteReply { .. }));
    assert_eq!((net.core(0).term(), net.core(1).term()), (1, 1), "both stand in the first term");
    net.step(|packet| matches!(packet.body, Body::Vote { .. }) && (packet.from.slot == 0) == (packet.to.slot < 3));
    net.step(|packet| matches!(packet.body, Body::Vote { .. }));
    net.step(|packet| matches!(packet.body, Body::VoteReply { .. }));
    assert_eq!(net.leaders(), [1], "it has three votes, and the other one two");
    net.settle();
    assert_eq!(net.leaders(), [1]);
    assert_eq!(net.core(0).leader(), Some(net.nodes[1].id));
    net.assert_safe();
}

#[test]
fn a_vote_is_given_once_even_across_a_restart() {
    let mut net = Net::three();
    net.now += 300 * MS;
    net.expire(0);
    net.expire(2);
    net.step(|packet| matches!(packet.body, Body::PreVote { .. }) && packet.to.slot == 1);
    net.step(|packet| matches!(packet.body, Body::PreVoteReply { .. }));
    net.step(|packet| packet.from.slot == 0 && packet.to.slot == 1);
    net.lose(|packet| packet.from.slot == 1);
    net.crash(1, 0);
    net.start(1);
    net.now += 300 * MS;
    net.step(|packet| matches!(packet.body, Body::Vote { .. }) && packet.from.slot == 2 && packet.to.slot == 1);
    let refused = |body: &Body| matches!(body, Body::VoteReply { granted: false });
    assert!(net.in_flight.iter().any(|packet| packet.from.slot == 1 && refused(&packet.body)), "its vote was durable");
}

/// Machine 1 hears a candidate while its disk hangs. Returns who leads then.
fn elected_by_a_vote_that_is_not_durable(planted: Planted) -> Vec<usize> {
    let mut net = Net::new(3, 3, tuning(), planted, 1);
    net.isolate(2, true);
    net.nodes[1].disk.hangs = true;
    net.elect(0);
    net.settle();
    let leaders = net.leaders();
    net.unhang(1);
    net.settle();
    assert_eq!(net.leaders(), [0]);
    leaders
}

#[test]
fn a_vote_waits_for_its_sync() {
    assert!(elected_by_a_vote_that_is_not_durable(Planted::default()).is_empty());
}

#[cfg(feature = "planted")]
#[test]
fn a_vote_that_does_not_wait_shows_p67() {
    let p67 = Planted::among(&BTreeSet::from(["P67".to_owned()])).unwrap();
    assert_eq!(elected_by_a_vote_that_is_not_durable(p67), [0]);
}

#[test]
fn a_candidate_asks_for_votes_when_its_own_is_durable() {
    let mut net = Net::three();
    net.nodes[0].disk.hangs = true;
    net.elect(0);
    net.settle();
    assert!(net.leaders().is_empty() && net.core(0).term() == 1, "it has voted for itself, in memory");
    net.unhang(0);
    net.settle();
    assert_eq!(net.leaders(), [0]);
}

#[test]
fn what_waits_for_a_hung_disk_is_bounded() {
    let mut net = Net::led(3);
    net.nodes[1].disk.hangs = true;
    net.isolate(0, true);
    net.run(400);
    net.isolate(0, false);
    net.elect(2);
    net.run(30_000);
    net.unhang(1);
    let said = net.in_flight.iter().filter(|packet| packet.from.slot == 1).count();
    assert!((1..300).contains(&said), "{said} messages have waited");
}

#[test]
fn pre_vote_does_not_disturb_a_leader() {
    let mut net = Net::led(3);
    net.isolate(2, true);
    net.run(5_000);
    assert_eq!(net.core(2).term(), 1, "who wins no election begins no term");
    net.isolate(2, false);
    net.run(1_000);
    assert_eq!((net.leaders(), net.core(0).term()), (vec![0], 1));
}

#[test]
fn who_hears_a_leader_votes_for_nobody_else() {
    let mut net = Net::led(3);
    net.isolate(2, true);
    // Machine 2 stands for election because of an outdated pre-vote.
    net.run(400);
    let id = net.nodes[1].id;
    net.say(id, net.nodes[2].id, 2, Body::PreVoteReply { granted: true });
    assert_eq!(net.core(2).term(), 2);
    net.run(100);
    net.isolate(2, false);
    let last = net.core(2).last();
    net.say(net.nodes[2].id, id, 2, Body::Vote { last, transfer: false });
    assert_eq!((net.core(1).term(), net.leaders()), (1, vec![0]));
    assert_eq!(net.marked("raft.vote_ignored"), 1);
}

#[test]
fn check_quorum() {
    let mut net = Net::led(3);
    net.isolate(0, true);
    net.run(400);
    assert!(!net.core(0).leads(), "a leader that nobody answers does not lead");
    assert_eq!(net.marked("raft.majority_lost"), 1);
    net.run(2_000);
    assert_eq!(net.leaders().len(), 1, "the others have found one");
}

/// Its followers keep hearing from it, so they would never stand for election.
#[test]
fn a_leader_that_handles_answers_late_gives_up() {
    for (late, leads) in [(40, true), (100, false), (1_000, false)] {
        let mut net = Net::led(3);
        let mut waiting = VecDeque::new();
        for now in 0..2_000 {
            net.advance(MS);
            while let Some(packet) = net.in_flight.pop_front() {
                match packet.to.slot {
                    0 => waiting.push_back((now + late, packet)),
                    _ => net.deliver(packet),
                }
            }
            while let Some((_, packet)) = waiting.pop_front_if(|(due, _)| *due <= now) {
                net.deliver(packet);
            }
        }
        assert_eq!(net.leaders() == [0], leads, "its answers are {late} ms late");
        assert_eq!(net.leaders().len(), 1);
        net.assert_safe();
    }
}

#[test]
fn a_partial_partition_does_not_livelock() {
    for (a, b) in [(0, 1), (1, 2)] {
        let mut net = Net::led(3);
        net.link(a, b, false);
        net.run(10_000);
        assert_eq!((net.leaders(), net.core(0).term()), (vec![0], 1), "{a} and {b} do not hear each other");
        net.propose(0).unwrap();
        net.settle();
        assert_eq!(net.oracle.committed(), 2);
        net.link(a, b, true);
        net.run(1_000);
        net.assert_equal();
    }
}

#[test]
fn a_higher_term_on_the_far_side_of_a_partial_partition_settles() {
    let mut net = Net::led(3);
    net.isolate(1, true);
    // It won its pre-vote just before it was cut off.
    net.run(400);
    net.say(net.nodes[2].id, net.nodes[1].id, 2, Body::PreVoteReply { granted: true });
    assert_eq!(net.core(1).term(), 2);
    net.link(1, 2, true);
    net.run(10_000);
    net.propose(0).unwrap();
    net.settle();
    let terms = net.core(0).term();
    net.run(10_000);
    assert_eq!((net.leaders(), net.core(0).term()), (vec![0], terms), "one disturbance at most");
    net.isolate(1, false);
    net.run(2_000);
    assert_eq!(net.leaders().len(), 1);
    net.assert_equal();
}

#[test]
fn transfer() {
    let mut net = Net::led(3);
    net.propose(0).unwrap();
    net.transfer(0, 1).unwrap();
    net.settle();
    assert_eq!((net.leaders(), net.core(1).term()), (vec![1], 2), "no timeout is waited for");
    net.run(100);
    net.assert_equal();
}

#[test]
fn a_transfer_waits_for_the_whole_log_and_not_for_ever() {
    let mut net = Net::led(3);
    net.link(0, 1, false);
    net.propose(0).unwrap();
    net.settle();
    net.transfer(0, 1).unwrap();
    assert_eq!(net.propose(0), None, "nothing is taken while leadership is handed over");
    net.settle();
    assert_eq!(net.leaders(), [0]);
    net.run(200);
    assert_eq!(net.marked("raft.transfer_failed"), 1);
    net.propose(0).unwrap();
    net.link(0, 1, true);
    net.transfer(0, 1).unwrap();
    net.run(60);
    assert_eq!(net.leaders(), [1]);
    assert!(net.core(1).last().index >= 4, "the successor has everything");
    net.run(100);
    net.assert_equal();
}

/// The milliseconds until a cluster with a silent leader has another one, for many moments of its silence.
fn times_without_a_leader() -> Vec<u64> {
    let limits = Tuning {
        election: Duration::from_millis(300),
        election_spread: Duration::from_millis(300),
        heartbeat: Duration::from_millis(75),
        ..tuning()
    };
    let hop = |net: &mut Net| {
        net.advance(MS / 2);
        net.step(|_| true);
    };
    let one = |seed: u64| {
        let mut net = Net::new(3, 3, limits, Planted::default(), seed);
        net.run(1_300 + seed % 100);
        let [leader] = net.leaders()[..] else { panic!("nothing disturbs them") };
        for left in (0..seed % 301).rev() {
            // One of the followers often hears it for longer than the other.
            if seed.is_multiple_of(2) && left == seed % 173 {
                net.link(leader, (leader + 1) % 3, false);
            }
            net.propose(leader);
            hop(&mut net);
        }
        net.isolate(leader, true);
        let began = net.now;
        while net.leaders().iter().all(|&now| now == leader) {
            hop(&mut net);
        }
        (net.now - began) / MS
    };
    let mut times: Vec<u64> = (0..2_000).map(one).collect();
    times.sort_unstable();
    times
}

#[test]
fn a_silent_leader_is_soon_replaced() {
    let times = times_without_a_leader();
    let at = |thousandth: usize| times[(times.len() - 1) * thousandth / 1_000];
    println!("median {} ms, 90 % {}, 99 % {}, 99.9 % {}, all {}", at(500), at(900), at(990), at(999), at(1_000));
    assert!(at(999) <= 620 && at(1_000) < 1_200, "within the longest wait, and a message or two");
}
