//! Sweeps the scenarios. `STORMPROOF_SEEDS=0..100000 cargo test` runs more seeds.

use starter_sim::{Orders, registry};
use stormproof::oracle::{check, oracle};
use stormproof::testing::Test;

#[test]
fn the_shop_survives_the_storm() {
    Test::file(&registry(), "scenarios/shop.toml").seeds(0..200).run();
}

#[test]
fn the_oracle_finds_the_planted_defect() {
    Test::file(&registry(), "scenarios/unsynced.toml").seeds(0..200).run();
}

#[test]
fn the_oracle_rejects_bad_histories() {
    for history in [
        "shop shop.booked order=1 \n shop shop.booked order=1 <- O1",
        "shop shop.opened orders=[1 1] <- O1",
        "shop shop.booked order=1 \n customer shop.confirmed order=1 \n shop#2 shop.opened orders=[] <- O2",
    ] {
        check(oracle::<Orders>(), history);
    }
}
