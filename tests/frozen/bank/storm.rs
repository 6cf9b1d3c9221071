//! The bank under faults, and with its planted defect.

use bank::{Transfer, registry};
use stormproof::oracle::Violation;
use stormproof::testing::{Plan, ReplyMessage, RequestMessage, Stepper, Test, population};

#[test]
fn money_survives_the_storm() {
    Test::file(&registry(), "scenarios/transfers.toml").seeds(0..200).run();
}

#[test]
fn a_credit_that_is_booked_twice_is_found() {
    Test::file(&registry(), "scenarios/booked_twice.toml").seeds(0..200).run();
}

#[test]
fn a_late_duplicate_of_a_refused_transfer_is_refused_too() -> Result<(), Violation> {
    let roles = bank::roles();
    let nodes = [population(&roles, "account", 2, &[]), population(&roles, "teller", 1, &[])];
    let mut bank = Stepper::new(Plan::build(&nodes, &Default::default(), 1).unwrap(), &[]);
    let mut transfer = bank.hold::<RequestMessage<Transfer>>()?;
    transfer.message.question.amount = 10_001;
    bank.deliver(&transfer)?;
    let refusal = bank.hold::<ReplyMessage<Transfer>>()?;
    assert!(!refusal.message.answer);
    bank.deliver(&refusal)?;
    bank.power_loss(transfer.to)?;

    // The other account sends the money that was missing.
    let mut deposit = transfer.clone();
    deposit.to.0 = 1 - transfer.to.0;
    deposit.message.id += 1;
    deposit.message.question = Transfer { to: 1 - transfer.message.question.to, amount: 1 };
    bank.deliver(&deposit)?;
    assert!(bank.hold::<ReplyMessage<Transfer>>()?.message.answer);

    bank.deliver(&transfer)?;
    assert!(!bank.hold::<ReplyMessage<Transfer>>()?.message.answer);
    Ok(())
}
