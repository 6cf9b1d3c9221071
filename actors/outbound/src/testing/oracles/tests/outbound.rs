//! Histories that the oracle `outbound` must accept and reject.

use crate::testing::oracles::outbound::Outbound;
use component::oracle;
use component::trial::check;

#[test]
fn what_has_left_must_be_evident() {
    let start = "
        sender outbound.budget bytes=100 tokens=10 money=10
        boundary outbound.evident transmission=1 hash=7 bytes=60
        boundary outbound.evident transmission=2 hash=8 bytes=60
        boundary outbound.evident transmission=4 hash=9 bytes=1
        world outbound.arrived transmission=1 hash=7 bytes=60 tokens=5 money=5
        pending 6 pieces of evidence are not in the ledger; one is
    ";
    for wrong in [
        "world outbound.arrived transmission=3 hash=7 bytes=1 tokens=1 money=1 <- O1",
        "world outbound.arrived transmission=2 hash=9 bytes=60 tokens=1 money=1 <- O2",
        "world outbound.arrived transmission=1 hash=7 bytes=60 tokens=1 money=1 <- O4",
        "world outbound.arrived transmission=2 hash=8 bytes=60 tokens=1 money=1 <- O4",
        "world outbound.arrived transmission=4 hash=9 bytes=1 tokens=6 money=1 <- O4",
        "world outbound.arrived transmission=4 hash=9 bytes=1 tokens=1 money=6 <- O4",
        "boundary outbound.told transmission=1 end=refused      <- O5",
        "
        primary edge.ledger_applied id=9223372036854775810 lsn=1
        primary edge.ledger_applied id=9223372036854775810 lsn=2      <- O3",
    ] {
        check(oracle::<Outbound>(), &format!("{start}{wrong}"));
    }
    check(
        oracle::<Outbound>(),
        &format!(
            "{start}
            boundary outbound.told transmission=1 end=answered
            boundary outbound.told transmission=2 end=refused
            primary edge.ledger_applied id=9223372036854775810 lsn=1
            primary edge.ledger_applied id=9223372036854775812 lsn=2
            primary edge.ledger_applied id=9223372036854775816 lsn=3
            pending 3 pieces of evidence
            primary edge.ledger_applied id=9223372036854775811 lsn=4
            primary edge.ledger_applied id=9223372036854775813 lsn=5
            primary edge.ledger_applied id=9223372036854775817 lsn=6
            pending nothing"
        ),
    );
}
