//! The bank under faults, and with its planted defect.

use bank::registry;
use stormproof::testing::Test;

#[test]
fn money_survives_the_storm() {
    Test::file(&registry(), "scenarios/transfers.toml").seeds(0..200).run();
}

#[test]
fn a_credit_that_is_booked_twice_is_found() {
    Test::file(&registry(), "scenarios/booked_twice.toml").seeds(0..200).run();
}
