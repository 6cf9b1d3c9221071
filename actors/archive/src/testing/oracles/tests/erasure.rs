//! Histories of deleted records in replies and files.

use crate::testing::oracles::erasure::Erasure;
use component::oracle;
use component::trial::check;

fn after_an_update(story: &str) {
    let start = "
        archive archive.took seq=1 did=anna kind=commit records=[a/1:5 a/2:6 a/3:6] tree=1
        archive archive.took seq=2 did=anna kind=commit records=[a/1:7 a/3:0] tree=2
    ";
    check(oracle::<Erasure>(), &format!("{start}{story}"));
}

#[test]
fn files_lose_deleted_records() {
    after_an_update(
        "
        archive archive.stored as_of=1 file=log records=[5 6 7]
        pending nothing
        archive archive.inspecting
        pending the erasure
        archive archive.stored as_of=2 file=log records=[6 7]
        archive archive.inspected as_of=2
        pending nothing
        archive archive.stored as_of=2 file=log records=[5]      <- B4",
    );
}

#[test]
fn replies_contain_only_live_records_of_active_accounts() {
    after_an_update("reader reader.received as_of=2 records=[5]      <- B3");
    for kind in ["off", "deleted", "sync"] {
        after_an_update(&format!(
            "
            archive archive.took seq=3 did=anna kind={kind} records=[] tree=9
            reader reader.received as_of=2 records=[6 7]
            reader reader.received as_of=3 records=[7]      <- B3"
        ));
    }
}
