//! The box office under faults, and with its planted defect.

use stormproof::oracle::{Oracle, oracle};
use stormproof::testing::{Registry, Test};
use stormproof_systems::{consensus, rls};
use tickets::{Defect, Seats};

fn registry() -> Registry {
    let roles = [tickets::roles(), rls::roles(), consensus::roles()].concat();
    let oracles = [vec![oracle::<Seats>()], rls::oracles()].concat();
    Registry::of(roles, oracles).with_defect(Defect::EarlyAnswer, Seats::NAME, "scenarios/answered_early.toml")
}

#[test]
fn each_seat_is_sold_once_in_any_storm() {
    Test::file(&registry(), "scenarios/sales.toml").seeds(0..200).run();
}

#[test]
fn a_reply_before_the_sale_is_durable_is_found() {
    Test::file(&registry(), "scenarios/answered_early.toml").seeds(0..200).run();
}
