//! Histories for the oracle `ledger_repairs`.

use crate::testing::oracles::repairs::Repairs;
use crate::testing::oracles::rewind::Rewinding;
use component::oracle;
use component::trial::check;

#[test]
fn a_cut_spares_what_was_synced() {
    let synced = "one ledger.synced ledger=w last=3";
    check(
        oracle::<Repairs>(),
        &format!("{synced}\ntwo ledger.rewriting ledger=w after=2\ntwo ledger.cut ledger=w last=2 <- G5"),
    );
    check(oracle::<Repairs>(), &format!("{synced}\ntwo ledger.cut ledger=w last=2      <- G5"));
    check(oracle::<Repairs>(), &format!("{synced}\ntwo ledger.cut ledger=w last=3\ntwo ledger.cut ledger=v last=0"));
}

#[test]
fn a_restore_discards_only_what_followed_the_backup() {
    let history = "one ledger.synced ledger=w last=3
        one operator.backed_up
        one ledger.synced ledger=w last=5
        one operator.restored
        one ledger.cut ledger=w last=3
        one operator.restored
        one ledger.cut ledger=w last=2      <- G5";
    check(oracle::<Rewinding<Repairs>>(), history);
}
