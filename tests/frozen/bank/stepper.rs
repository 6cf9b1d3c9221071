//! From book/src/reference/testing.md.

fn main() {
use bank::{Credit, Money};
use stormproof::oracle::{Violation, oracle};
use stormproof::testing::{Plan, ReplyMessage, RequestMessage, Stepper, population};

fn the_reply_is_lost(defects: &[&str]) -> Result<(), Violation> {
    let roles = bank::roles();
    let nodes = [population(&roles, "account", 2, &[]), population(&roles, "teller", 1, &[])];
    let defects = defects.iter().map(|id| id.to_string()).collect();
    let one_transfer = Plan::build(&nodes, &defects, 1).unwrap();
    let mut bank = Stepper::new(one_transfer, &[oracle::<Money>()]);

    // Stop before the credit arrives, and look at it.
    let credit = bank.hold::<RequestMessage<Credit>>()?;
    assert!(credit.message.question.amount > 0);
    bank.deliver(&credit)?;

    // A message that is held and never delivered is lost.
    bank.hold::<ReplyMessage<Credit>>()?;
    bank.power_loss(credit.to)?;

    // The sender retries, and the oracle sees what happens.
    bank.finish()
}

assert_eq!(the_reply_is_lost(&[]), Ok(()));
assert_eq!(the_reply_is_lost(&["X01"]).unwrap_err().shape, "a transfer was booked twice");
}
