//! Histories that the oracle `exchanges` must accept and reject.

use crate::testing::oracles::exchanges::Exchanges;
use component::oracle;
use component::trial::check;

#[test]
fn wrong_charges_leaks_and_wrong_replies_are_rejected() {
    let billed = "world outbound.charged transmission=1 billed_tokens=10 billed_money=20 bytes=100";
    for charge in [
        "tokens=10 money=20 exact=true",
        "tokens=3600 money=99 exact=false",
        "tokens=9 money=20 exact=false <- O6",
        "tokens=10 money=19 exact=false <- O6",
        "tokens=10 money=21 exact=true <- O6",
        "tokens=3601 money=99 exact=false <- O6",
    ] {
        check(oracle::<Exchanges>(), &format!("{billed} {charge}"));
    }
    check(oracle::<Exchanges>(), "world outbound.inspected transmission=1 leaks=1 <- O7");
    check(oracle::<Exchanges>(), "world outbound.echoed transmission=1 sent=1 read=2 <- O7");
}
