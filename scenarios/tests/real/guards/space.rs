//! The routing service goes on while a majority has disk space.

use crate::running::Running;
use host::disk_fill::SmallDisk;
use std::fs;

const NODES: [&str; 3] = ["rcs-0", "rcs-1", "rcs-2"];

#[test]
fn a_minority_without_room_is_not_ready_and_stops_no_writes() {
    let disks = match NODES.iter().map(|_| SmallDisk::new(8 << 20)).collect::<Result<Vec<_>, _>>() {
        Ok(disks) => disks,
        Err(why) => return skip::because(&why.0),
    };
    let setup = Running::prepare("low-disk", &NODES, "");
    fs::create_dir_all(setup.folder.join("data")).unwrap();
    for (node, disk) in NODES.iter().zip(&disks) {
        std::os::unix::fs::symlink(disk.data_dir(), setup.folder.join("data").join(node)).unwrap();
    }
    setup.expect("cluster up", 0, "");
    let fill = |index: usize, bytes: usize| {
        fs::write(disks[index].data_dir().join("other"), vec![1; bytes]).unwrap();
        setup.await_readiness(NODES[index], bytes == 0);
    };
    // A follower's report takes a moment to arrive.
    let put_ends_with = |key: &str, is_stored: bool| {
        (0..100).any(|attempt| {
            std::thread::sleep(std::time::Duration::from_millis(50));
            let put = setup.command(&["rcs", "put", &format!("{key}/{attempt}"), "value"]).output().unwrap();
            put.status.success() == is_stored
        })
    };
    let leads = |node: &&str| setup.check(&["cluster", "status", node], 0).contains("leader=1");
    let leader = NODES.iter().position(leads).unwrap_or(0);
    let follower = (leader + 1) % 3;
    fill(leader, 7 << 20);
    setup.expect("cluster status", 1, "its disk is full");
    assert!(put_ends_with("leader", true));
    let check = |index: usize, flag: &str| format!("cluster check {} {flag}", NODES[index]);
    setup.expect(&check(leader, "--keep-disk --wait --deadline 30"), 0, "form a majority");
    setup.expect(&check(follower, "--keep-disk"), 1, &format!("{}: its disk is full", NODES[leader]));
    fill(follower, 7 << 20);
    assert!(put_ends_with("both", false));
    fill(leader, 0);
    assert!(put_ends_with("follower", true));
    setup.check(&["cluster", "kill", NODES[(leader + 2) % 3]], 0);
    assert!(put_ends_with("needed", false));
}
