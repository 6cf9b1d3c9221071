//! The cost of a transmission, in the three units of a budget.

use serde::{Deserialize, Serialize};
use std::ops::{Add, Sub};

/// Money is counted in billionths of the policy's currency, so that one token has a whole price.
pub const MONEY_UNIT: u64 = 1_000_000_000;

/// A cost, or a limit on costs. Arithmetic saturates, because destinations and senders choose the numbers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Amount {
    /// Bytes of payload.
    pub bytes: u64,
    /// Tokens, input and output.
    pub tokens: u64,
    /// See [`MONEY_UNIT`].
    pub money: u64,
}

impl Amount {
    /// No limit.
    pub const MAX: Amount = Amount { bytes: u64::MAX, tokens: u64::MAX, money: u64::MAX };

    /// Whether it is within `limit` in every unit.
    pub fn fits(self, limit: Amount) -> bool {
        self.least(limit) == self
    }

    /// The smaller number in each unit.
    #[must_use]
    pub fn least(self, other: Amount) -> Amount {
        self.zip(other, u64::min)
    }

    /// The larger number in each unit.
    #[must_use]
    pub fn greatest(self, other: Amount) -> Amount {
        self.zip(other, u64::max)
    }

    fn zip(self, other: Amount, with: fn(u64, u64) -> u64) -> Amount {
        let Amount { bytes, tokens, money } = other;
        Amount { bytes: with(self.bytes, bytes), tokens: with(self.tokens, tokens), money: with(self.money, money) }
    }
}

impl Add for Amount {
    type Output = Amount;
    fn add(self, other: Amount) -> Amount {
        self.zip(other, u64::saturating_add)
    }
}

impl Sub for Amount {
    type Output = Amount;
    fn sub(self, other: Amount) -> Amount {
        self.zip(other, u64::saturating_sub)
    }
}

/// Tokens by kind.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Usage {
    /// Input that was not in the destination's cache.
    pub input: u64,
    /// Input that was in that cache.
    pub cached: u64,
    /// Output.
    pub output: u64,
}

/// The money for one token of each kind of [`Usage`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Price {
    /// For input.
    pub input: u64,
    /// For cached input.
    pub cached: u64,
    /// For output.
    pub output: u64,
}

impl Price {
    /// The cost of a payload of `bytes` that uses these tokens.
    pub fn of(self, bytes: u64, usage: Usage) -> Amount {
        let kinds = [(usage.input, self.input), (usage.cached, self.cached), (usage.output, self.output)];
        let costs = kinds.map(|(tokens, price)| Amount { bytes: 0, tokens, money: tokens.saturating_mul(price) });
        costs.into_iter().fold(Amount { bytes, ..Amount::default() }, Amount::add)
    }
}

/// A budget in one of its periods.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Account {
    /// The budget's name and its period, such as `team 2026-12`.
    pub name: String,
    /// The most that may be spent.
    pub limit: Amount,
}

impl Account {
    /// The budget's name, which has no space.
    pub(crate) fn budget(&self) -> &str {
        self.name.split(' ').next().unwrap_or_default()
    }
}
