//! Histories that the oracle `intakes` must accept and reject.

use crate::testing::oracles::intakes::Intakes;
use component::oracle;
use component::trial::check;

#[test]
fn a_record_gets_into_the_graph_as_one_change() {
    check(
        oracle::<Intakes>(),
        "
        ledger edge.ledger_applied id=7 lsn=1
        # Without an intake, nobody brings it anywhere.
        pending nothing
        intake intake.began
        pending not in the graph; it is record 7
        intake intake.sent record=7 subgraph=1 change=5 since=3
        intake intake.taken record=7
        pending nothing
        # Its first start has told nobody that it was done.
        intake intake.sent record=7 subgraph=1 change=5 since=3
        intake intake.sent record=7 subgraph=1 change=5 since=4      <- N2",
    );
    check(oracle::<Intakes>(), "intake intake.taken record=7      <- N1");
    check(
        oracle::<Intakes>(),
        "intake intake.sent record=7 subgraph=1 change=5 since=3\nintake intake.unknown record=7   <- N1",
    );
}
