//! Simulated calls in the vendors' own formats, which pass the code that redacts, restores and bills real ones.

mod call;
mod vendor;

pub(crate) use call::{Call, policy};

use super::oracles::exchanges::Fact;
use crate::cost::Amount;
use crate::message::Receipt;
use crate::planted::Planted;
use crate::policy::Policy;
use crate::reply::Reply;
use crate::request::Examined;
use contract::Duration;

/// A call from its arrival to the end of its reply.
pub(crate) struct Exchange {
    pub bill: Amount,
    pub receipt: Receipt,
    pub facts: Vec<Fact>,
}

/// Draws a number below its argument.
type Draw<'d> = &'d mut dyn FnMut(u64) -> u64;

impl Exchange {
    /// Plays the vendor and the gateway's carrier; `None` if the payload is not that of a [`Call`].
    pub fn run(transmission: u64, payload: &[u8], policy: &Policy, planted: Planted, draw: Draw<'_>) -> Option<Self> {
        // A real gateway is both sender and carrier. This carrier derives what the sender knows from the seed.
        let call = Call::of(payload)?;
        let Examined { prepared, mut quote, .. } = call.examine(policy, "review", Default::default());
        quote.planted = planted;
        let answer = vendor::answer(call.interface, payload, draw)?;
        let elapsed = Duration::from_millis(answer.millis);
        let unanswered = answer.body.is_empty().then(|| quote.unanswered(elapsed));
        let mut reply = Reply::quoted(quote, 200, answer.media_type, prepared.placeholders);
        let mut received = Vec::new();
        for packet in answer.body.chunks(1 + draw(400) as usize) {
            received.extend(reply.push(packet));
        }
        if !answer.is_cut || draw(2) == 0 {
            received.extend(reply.finish());
        }
        let receipt = unanswered.unwrap_or_else(|| reply.receipt_after(elapsed));
        let Amount { tokens, money, .. } = receipt.cost.unwrap_or(prepared.declaration.most);
        let mut facts = vec![
            Fact::Inspected { transmission, leaks: call.leaks(payload) },
            Fact::Charged {
                transmission,
                tokens,
                money,
                exact: receipt.cost.is_some() && !receipt.details.is_rough,
                billed_tokens: answer.bill.tokens,
                billed_money: answer.bill.money,
                bytes: (payload.len() + answer.body.len()) as u64,
            },
        ];
        if !answer.is_cut {
            let hash = xxhash_rust::xxh3::xxh3_64;
            facts.push(Fact::Echoed { transmission, sent: hash(&call.content()), read: hash(&call.read(received)) });
        }
        Some(Exchange { bill: answer.bill, receipt, facts })
    }
}
