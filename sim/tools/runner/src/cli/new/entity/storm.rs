//! Sweeps the scenarios. `STORMPROOF_SEEDS=0..100000 cargo test` runs more seeds.

use starter::registry;
use stormproof::testing::Test;

#[test]
fn the_money_survives_the_storm() {
    Test::file(&registry(), "scenarios/wallets.toml").seeds(0..500).run();
}

#[test]
fn the_oracle_finds_the_planted_defect() {
    Test::file(&registry(), "scenarios/impatient.toml").seeds(0..500).run();
}
