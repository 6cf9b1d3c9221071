//! Damage to the last append of a buffer.

use crate::buffer::{config, plan};
use crate::support::Rig;

#[test]
fn a_damaged_last_record_is_reported_and_its_bytes_are_kept() {
    // A power loss takes the seal away, and the record then looks like a torn write.
    for (loses_power, fact, copy) in [(false, "edge.rot", "damaged"), (true, "edge.tail_repaired", "cut")] {
        let mut rig = Rig::new(plan(config(&[])));
        rig.ingest(1);
        rig.ingest(2);
        if loses_power {
            rig.power_loss();
        }
        let file = rig.world.disk.file("active.log");
        let payload = rig.world.disk.bytes(&file).windows(8).rposition(|bytes| bytes == [2; 8]).unwrap();
        rig.world.disk.change(&file, |bytes| bytes[payload] ^= 1);
        rig.boot().unwrap();
        assert_eq!(rig.count(fact), 1);
        assert!(rig.world.disk.bytes(&format!("{file}-{copy}")).windows(7).any(|bytes| bytes == [2; 7]));
    }
}
