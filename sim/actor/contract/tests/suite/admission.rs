//! Which disks a cluster admits.

#![allow(clippy::unwrap_used, reason = "a helper that fails should fail its test")]

use contract::Wall;
use contract::admission::{Cookie, Mismatch, Roster, Stamp};

const NODES: [&str; 4] = ["a", "b", "c", "d"];

fn second(seconds: u64) -> Wall {
    Wall(seconds as i64 * 1_000_000_000)
}

fn blank(node: &str) -> Cookie {
    Cookie::new(node, None, Roster::default())
}

/// Starts all nodes in turn. The time also serves as the random number.
fn run(cluster: &mut Vec<Cookie>, time: u64) {
    for index in 0..cluster.len() {
        let mut node = cluster.remove(index);
        node.admit(cluster).unwrap();
        node.renew(time * 10 + index as u64, second(time));
        for peer in cluster.iter_mut() {
            peer.meet(&node).unwrap();
        }
        cluster.insert(index, node);
    }
}

fn founded(time: u64) -> Vec<Cookie> {
    let mut cluster = NODES.map(blank).to_vec();
    run(&mut cluster, time);
    cluster
}

fn restored(mut backup: Vec<Cookie>, time: u64, id: Option<u64>) -> Vec<Cookie> {
    for node in &mut backup {
        node.restore(second(time), id, NODES.map(str::to_owned).into());
    }
    backup
}

/// Checks that `wrong` cannot take the place of the first node, and does not keep the others from starting.
#[track_caller]
fn assert_rejected(mut wrong: Cookie, cluster: &[Cookie], mismatch: Mismatch) {
    assert_eq!(wrong.admit(&cluster[1..]).unwrap_err().mismatch, mismatch);
    let mut peer = cluster[1].clone();
    assert_eq!([peer.meet(&wrong), wrong.meet(&peer)], [Err(mismatch); 2]);
    peer.admit(&[wrong, cluster[2].clone()]).unwrap();
    assert_eq!(peer, cluster[1]);
}

#[test]
fn missing_and_foreign_disks_are_rejected() {
    let (cluster, trial) = (founded(2), founded(1));
    assert_rejected(blank("a"), &cluster, Mismatch::Missing);
    assert_rejected(trial[0].clone(), &cluster, Mismatch::OtherCluster);
    let mut swapped = Cookie::new("a", cluster[1].stamp.clone(), cluster[0].roster.clone());
    assert_eq!(swapped.admit(&[]).unwrap_err().mismatch, Mismatch::OtherDisk);
    let one_witness = [blank("b"), blank("c"), cluster[3].clone()];
    assert_eq!(blank("a").admit(&one_witness).unwrap_err().witnesses, ["d"]);
}

#[test]
fn a_node_that_began_anew_in_isolation_gives_way() {
    let (mut cluster, mut isolated) = (founded(1), blank("a"));
    isolated.renew(99, second(2));
    assert!(isolated.admit(&cluster[1..2]).is_err());
    cluster[1].admit(&[isolated]).unwrap();
}

#[test]
fn an_old_copy_does_not_catch_up_by_restarting() {
    let mut cluster = founded(1);
    let mut copy = cluster[0].clone();
    run(&mut cluster, 2);
    for time in 3..1_100 {
        assert_rejected(copy.clone(), &cluster, Mismatch::Outdated);
        assert!(copy.is_behind(&cluster[1].roster) && !copy.is_behind(&founded(time)[1].roster));
        copy.renew(0, second(time));
    }
}

#[test]
fn the_right_disk_is_admitted_after_any_absence_and_with_any_clock() {
    let mut cluster = founded(50);
    for step in 0..100 {
        cluster[0].renew(0, second(step * 37 % 101));
        cluster[0].clone().admit(&cluster[1..]).unwrap();
    }
}

#[test]
fn a_replacement_joins_the_larger_side_and_supersedes_the_old_disk() {
    let mut cluster = founded(5);
    for time in [9, 3] {
        let old = cluster[0].clone();
        let mut new = Cookie::new("a", Some(Stamp::replacement("a", time, second(time), &cluster)), Roster::default());
        new.admit(&[founded(1).remove(1), cluster[2].clone(), cluster[3].clone()]).unwrap();
        cluster[0] = new;
        run(&mut cluster, time);
        assert_rejected(old, &cluster, Mismatch::OtherDisk);
    }
}

#[test]
fn all_nodes_must_come_from_one_restore_of_one_backup() {
    let monday = founded(1);
    let mut tuesday = monday.clone();
    run(&mut tuesday, 2);
    for (most, one) in [(&monday, &tuesday), (&tuesday, &monday)] {
        let mut cluster = restored(most.clone(), 5, None);
        run(&mut cluster, 6);
        assert_rejected(restored(one.clone(), 5, None).remove(0), &cluster, Mismatch::OtherBackup);
        assert_rejected(restored(most.clone(), 4, None).remove(0), &cluster, Mismatch::OtherRestore);
        assert_rejected(most[0].clone(), &cluster, Mismatch::OtherRestore);
        let mut added = blank("e");
        added.admit(&cluster).unwrap();
        assert_eq!(added.roster.restored_at(), Some(second(5)));
    }
    let unstamped = |id| restored(NODES.map(blank).to_vec(), 5, Some(id));
    assert_eq!(unstamped(1)[0].meet(&unstamped(2)[1]), Err(Mismatch::OtherBackup));
}

#[test]
fn a_peer_that_missed_the_last_run_cannot_vouch_for_an_old_copy() {
    let mut cluster = founded(1);
    let (mut copy, mut unaware) = (cluster[0].clone(), blank("e"));
    run(&mut cluster, 2);
    copy.renew(0, second(3));
    unaware.meet(&copy).unwrap();
    cluster[1].meet(&unaware).unwrap();
    assert_eq!(cluster[1].meet(&copy), Err(Mismatch::Outdated));
}

#[test]
fn a_restore_awaits_every_disk_that_is_not_given_up() {
    let mut cluster = restored(founded(1), 5, None);
    let mut first = cluster.remove(0);
    assert_eq!(first.roster.awaited(), ["b", "c", "d"]);
    assert!(first.meet(&founded(1)[1]).is_err());
    cluster[1].roster.go_on_without("d");
    first.meet(&cluster[1]).unwrap();
    assert_eq!(first.roster.awaited(), ["b"]);
    first.meet(&Cookie::new("b", Some(Stamp::replacement("b", 9, second(6), &[])), Roster::default())).unwrap();
    assert!(first.roster.awaited().is_empty());
    let mut few_disks = vec![blank("a"), blank("b")];
    assert_eq!(restored(few_disks.clone(), 5, None)[0].roster.awaited(), ["b", "c", "d"]);
    run(&mut few_disks, 1);
    assert_eq!(restored(few_disks, 5, None)[0].roster.awaited(), ["b"]);
}

#[test]
fn a_client_follows_its_cluster_through_replacements_and_restores_only() {
    let mut known = Roster::default();
    let mut recognise = |node: &Cookie| known.recognise(&node.for_clients());
    recognise(&founded(1)[0]).unwrap();
    assert_eq!(recognise(&founded(2)[1]), Err(Mismatch::OtherCluster));
    assert_eq!(recognise(&blank("b")), Err(Mismatch::Missing));
    recognise(&Cookie::new("b", Some(Stamp::replacement("b", 9, second(3), &[])), Roster::default())).unwrap();
    let mut from_unstamped_backup = restored(NODES.map(blank).to_vec(), 5, None);
    run(&mut from_unstamped_backup, 6);
    recognise(&from_unstamped_backup[2]).unwrap();
    assert_eq!(recognise(&founded(7)[2]), Err(Mismatch::OtherCluster));
}
