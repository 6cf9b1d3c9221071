//! Planted defects, one switch each, to prove that the simulator finds them.

component::defects! {
    P26 AckAfterOneCopy = "a record is acknowledged as soon as one bookie has it",
    P27 AcceptsAfterSeal = "bookies accept records for a ledger that a new owner has sealed",
    P28 TrustsFirstBookie = "the first bookie that answers decides where a sealed ledger ends",
    P29 AppendsRetryAgain = "a record that is sent again is appended again",
    P30 SealsBeforeFlush = "a ledger is sealed while accepted records still wait to be written",
}
