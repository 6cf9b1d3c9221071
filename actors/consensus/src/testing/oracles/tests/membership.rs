//! Changes of membership (C5): what the oracle must reject and accept.

use crate::testing::oracles::membership::Membership;
use component::oracle;
use component::trial::check;

#[test]
fn a_change_is_accepted_once_and_before_the_next_look() {
    for end in [
        "a change.looked slot=1\nb change.looked slot=0\nmember change.accepted ticket=7\nfinish",
        "member change.accepted ticket=7\nmember change.accepted ticket=7 <- C5",
        "a change.looked slot=0\nmember change.accepted ticket=7 <- C5",
    ] {
        check(oracle::<Membership>(), &format!("a change.requested ticket=7 slot=0\n{end}"));
    }
}
