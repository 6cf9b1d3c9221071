//! Histories for the oracle `renewals`.

use crate::testing::oracles::renewals::Renewals;
use component::oracle;
use component::trial::check;

#[test]
fn a_lease_may_end_under_its_reader_only_if_faults_can_delay_it() {
    check(
        oracle::<Renewals>(),
        "
        host dss.reading lease=1
        rcs lease.ended lease=1
        client dss.calm
        host dss.reading lease=2
        host dss.released lease=2
        rcs lease.ended lease=2
        host dss.reading lease=3
        rcs lease.ended lease=3      <- S5",
    );
}
