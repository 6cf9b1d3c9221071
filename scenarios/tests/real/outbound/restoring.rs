//! A restore keeps the evidence and the spending that only the present disks have.

use super::{ONE, Site, until};

#[test]
fn a_restore_keeps_waiting_evidence_and_spent_budgets() {
    let site = Site::new("outbound-carried", &ONE, "[budgets.all]\nbytes = 35");
    let gateway = site.gateway(&ONE);
    site.send_ten_bytes(&gateway);
    site.total(2);
    drop(gateway);
    site.running.expect("cluster backup monday", 0, "");

    let gateway = site.gateway(&["boundary-0", "purse-0"]);
    site.send_ten_bytes(&gateway);
    site.send_ten_bytes(&gateway);
    drop(gateway);
    for lost in ["data/edge-0", "data/primary-0"] {
        std::fs::remove_dir_all(site.running.folder.join(lost)).unwrap();
    }
    let said = site.running.expect("cluster restore monday", 0, "boundary-0 keeps");
    assert!(said.contains("purse-0 keeps") && said.contains("primary-0 had no data"), "{said}");

    let gateway = site.gateway(&ONE);
    assert_eq!(site.total(6)["bytes_sent"], 30);
    until(&mut gateway.post("/model", "", "ten bytes."), " 402 ");
}
