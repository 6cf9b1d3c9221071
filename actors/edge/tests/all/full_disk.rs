//! A buffer on a disk that stays full.

use crate::buffer::{A, config, plan};
use crate::support::Rig;
use edge::message::Ingested;

#[test]
fn a_buffer_refuses_records_before_its_disk_is_full_and_resumes_after_a_delivery() {
    let mut rig = Rig::new(plan(config(&[])));
    rig.world.disk.set_capacity(1_000);
    let accepted: Vec<u64> = (1..).take_while(|id| rig.ingest(*id).is_some()).collect();
    assert!(accepted.len() > 5, "{accepted:?}");
    let page = rig.open(A);
    rig.commit(A, page.pass, &[], &accepted);
    assert_eq!((rig.count("disk.full") > 0, rig.count("edge.write_failed")), (true, 0));
    let page = rig.open(A);
    let (pass, ids) = rig.rest_of(A, page);
    rig.commit(A, pass, &ids, &[]);
    assert_eq!(rig.ingest(99), Some(Ingested::Accepted));
    rig.assert_unbroken();
}

#[test]
fn a_buffer_restarts_and_delivers_bit_by_bit_without_a_free_byte() {
    for restarts in [false, true] {
        let mut rig = Rig::new(plan(config(&[])));
        for id in 1..=4 {
            rig.ingest(id);
        }
        rig.world.disk.set_capacity(0);
        if restarts {
            rig.power_loss();
            rig.boot().unwrap();
        }
        let mut delivered = Vec::new();
        while let Some(page) = rig.try_open(A) {
            let (pass, ids) = rig.rest_of(A, page);
            rig.commit(A, pass, &ids[..1], &ids[1..]);
            delivered.push(ids[0]);
            assert!(delivered.len() <= 5, "{delivered:?}");
        }
        delivered.dedup();
        assert_eq!((delivered, rig.world.disk.used()), (vec![1, 2, 3, 4], 0));
        rig.assert_unbroken();
    }
}
