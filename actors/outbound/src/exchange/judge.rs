//! Compares the gateway's view of a call with those of the vendor and the client.
//!
//! - **O6** A charge covers the bill. An exact one equals it, and an estimate stays near it.
//! - **O7** No private value reaches the vendor, and the client reads what it sent.

use component::Judge;
use component::oracle::Violation;
use contract::Observed;

/// What an estimate may add to a token for each byte. It covers the allowances of a call of three seconds.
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

/// The judge.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Exchanges;

impl Judge for Exchanges {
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

#[cfg(test)]
mod tests {
    use super::Exchanges;
    use component::judge;
    use component::trial::check;

    #[test]
    fn wrong_charges_leaks_and_wrong_replies_are_rejected() {
        let billed = "world outbound.charged transmission=1 billed_tokens=10 billed_money=20 bytes=100";
        for charge in [
            "tokens=10 money=20 exact=true",
            "tokens=3600 money=99 exact=false",
            "tokens=9 money=20 exact=false <- O6",
            "tokens=10 money=19 exact=false <- O6",
            "tokens=10 money=21 exact=true <- O6",
            "tokens=3601 money=99 exact=false <- O6",
        ] {
            check(judge::<Exchanges>(), &format!("{billed} {charge}"));
        }
        check(judge::<Exchanges>(), "world outbound.inspected transmission=1 leaks=1 <- O7");
        check(judge::<Exchanges>(), "world outbound.echoed transmission=1 sent=1 read=2 <- O7");
    }
}
