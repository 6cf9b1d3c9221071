//! Compares the gateway's view of a call with those of the vendor and the client.
//!
//! - **O6** A charge covers the bill. An exact one equals it, and an estimate stays near it.
//! - **O7** No private value reaches the vendor, and the client reads what it sent.

use component::Oracle;
use component::oracle::Violation;
use contract::Observed;

/// The tokens that an estimate may add to one token for each byte. It covers the allowances of a call of three seconds.
const ALLOWANCE_TOKENS: u64 = 3_500;

component::facts! {
    /// Facts about the content and the cost of calls.
    #[non_exhaustive]
    pub enum Fact {
        /// The gateway's charge, the vendor's bill, and the bytes of request and reply.
        Charged {
            transmission: u64, tokens: u64, money: u64, exact: bool, billed_tokens: u64, billed_money: u64, bytes: u64,
        } = "outbound.charged",
        /// The vendor has found so many private values in a request.
        Inspected { transmission: u64, leaks: u64 } = "outbound.inspected",
        /// The hashes of the text that a client sent, and of the echo that it read.
        Echoed { transmission: u64, sent: u64, read: u64 } = "outbound.echoed",
    }
}

/// The oracle.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Exchanges;

impl Oracle for Exchanges {
    type Fact = Fact;
    const NAME: &'static str = "exchanges";
    const ABOUT: &'static str =
        "charges agree with the vendor's bill (O6); redacted values stay inside and come back (O7)";
    const INVARIANTS: &'static [&'static str] = &["O6", "O7", Violation::MARKS];

    fn see(&mut self, fact: Fact, _: &Observed) -> Result<(), Violation> {
        match fact {
            Fact::Charged { transmission, tokens, money, exact, billed_tokens, billed_money, bytes } => {
                let what = if tokens < billed_tokens || money < billed_money {
                    "a charge is below the bill"
                } else if exact && (tokens > billed_tokens || money > billed_money) {
                    "an exact charge is above the bill"
                } else if tokens > billed_tokens.max(bytes.saturating_add(ALLOWANCE_TOKENS)) {
                    "a call is charged more than it can have used"
                } else {
                    return Ok(());
                };
                let sums = format!("{tokens} tokens for {money} charged, {billed_tokens} for {billed_money} billed");
                Err(Self::broken("O6", what, format!("transmission {transmission:x}: {sums}")))
            }
            Fact::Inspected { transmission, leaks: 1.. } => {
                Err(Self::broken("O7", "a private value has left", format!("transmission {transmission:x}")))
            }
            Fact::Echoed { transmission, sent, read } if sent != read => {
                Err(Self::broken("O7", "a reply is not restored", format!("transmission {transmission:x}")))
            }
            Fact::Inspected { .. } | Fact::Echoed { .. } => Ok(()),
        }
    }
}
