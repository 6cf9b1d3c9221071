//! Histories for the oracle `damage_reports`.

use crate::Error;
use crate::testing::oracles::damage::Damage;
use component::oracle;
use component::trial::check;

#[test]
fn a_refusal_for_damage_follows_its_report() {
    assert!(Error::LedgerDamaged(String::new(), 0).to_string().starts_with("LEDGER_DAMAGED"));
    let refused = "program program.refused why=LEDGER_DAMAGED";
    check(oracle::<Damage>(), &format!("program program.refused why=FULL\n{refused}      <- G4"));
    check(oracle::<Damage>(), &format!("program ledger.damaged\n{refused}"));
}
