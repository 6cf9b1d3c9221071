//! The cost of a transmission, and sums of transmissions.

use bytesize::ByteSize;
use outbound::cost::{Amount, MONEY_UNIT};
use outbound::evidence::{Declaration, Evidence, Job, Piece};
use outbound::message::Outcome;
use outbound::opaque::Uninspected;
use outbound::reduction::Removed;
use serde::{Deserialize, Serialize};

/// A transmission, joined from its records in the ledger.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Transmission {
    pub(super) id: u64,
    pub(super) declaration: Box<Declaration>,
    /// Whether the declaration has arrived. Custody keeps no order, so the outcome may come first.
    pub(super) is_declared: bool,
    /// Whether it has the record that precedes a release.
    pub(super) was_released: bool,
    pub(super) outcome: Option<Outcome>,
    /// The log sequence numbers of its records.
    pub(super) entries: Vec<u64>,
    /// Bytes that the destination had not been sent before.
    pub(super) new: u64,
    pub(super) uninspected: Uninspected,
    pub(super) job: Option<Job>,
    /// Whether the reservation is no strict bound.
    has_allowance: bool,
    /// `None` while the destination has reported no usage.
    charge: Option<Charge>,
}

#[derive(Clone, Copy, Serialize, Deserialize)]
pub(super) struct Charge {
    pub(super) cost: Amount,
    pub(super) is_rough: bool,
}

/// How well a cost is known. A sum is as accurate as its worst part.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) enum Accuracy {
    #[default]
    Exact,
    AtMost,
    Rough,
}

impl Accuracy {
    /// The sign before a number of this accuracy.
    pub(super) fn sign(self) -> &'static str {
        match self {
            Accuracy::Exact => "",
            Accuracy::AtMost => "≤ ",
            Accuracy::Rough => "≈ ",
        }
    }

    pub(super) fn word(self) -> &'static str {
        match self {
            Accuracy::Exact => "exact",
            Accuracy::AtMost => "at most",
            Accuracy::Rough => "about",
        }
    }
}

impl Transmission {
    pub(super) fn add(&mut self, entry: u64, Piece { transmission, evidence, details, .. }: Piece) {
        self.id = transmission;
        self.entries.push(entry);
        match evidence {
            Evidence::Leaves(declaration) => {
                self.declaration = declaration;
                self.is_declared = true;
                self.was_released = true;
                self.uninspected = details.uninspected;
                self.has_allowance = details.is_rough;
            }
            Evidence::Ended(outcome, cost) => {
                let is_known = matches!(outcome, Outcome::Answered { usage: Some(_), .. } | Outcome::Refused(_));
                self.charge = (is_known || details.is_rough).then_some(Charge { cost, is_rough: details.is_rough });
                self.outcome = Some(outcome);
                self.job = details.job;
            }
            Evidence::Refused(declaration, why) => {
                self.declaration = declaration;
                self.is_declared = true;
                self.charge = Some(Charge { cost: Amount::default(), is_rough: false });
                self.outcome = Some(Outcome::Refused(why));
            }
        }
    }

    /// Extrapolates from the new bytes in the sample of chunks to the whole payload.
    pub(super) fn estimate_new(&mut self, sampled_new: u64) {
        let sampled: u64 = self.declaration.chunks.chunks().map(|(_, bytes)| bytes).sum();
        self.new =
            (u128::from(self.declaration.most.bytes) * u128::from(sampled_new) / u128::from(sampled.max(1))) as u64;
    }

    /// Replaces the reservation by the cost of the job that this transmission started. Only the start shows a discount.
    pub(super) fn charge_job(&mut self, charge: Charge) {
        let is_rough = charge.is_rough || self.charge.is_some_and(|start| start.is_rough);
        self.charge = Some(Charge { cost: Amount { bytes: self.declaration.most.bytes, ..charge.cost }, is_rough });
    }

    pub(super) fn cost(&self) -> Amount {
        self.charge.map_or(self.declaration.most, |charge| charge.cost)
    }

    pub(super) fn accuracy(&self) -> Accuracy {
        match self.charge {
            Some(Charge { is_rough: true, .. }) => Accuracy::Rough,
            None if self.has_allowance => Accuracy::Rough,
            None if self.cost().tokens > 0 || self.cost().money > 0 => Accuracy::AtMost,
            _ => Accuracy::Exact,
        }
    }

    pub(super) fn is_estimated(&self) -> bool {
        self.accuracy() != Accuracy::Exact
    }

    pub(super) fn word(&self) -> &'static str {
        self.outcome.as_ref().map_or("open", Outcome::word)
    }
}

/// Some transmissions together. Those that were refused are only counted.
#[derive(Clone, Copy, Default, Serialize, Deserialize)]
pub(super) struct Sum {
    pub(super) answered: u64,
    /// Includes those that are still open.
    pub(super) unknown: u64,
    pub(super) refused: u64,
    pub(super) wanted: u64,
    pub(super) new: u64,
    pub(super) back: u64,
    pub(super) removed: Removed,
    pub(super) cost: Amount,
    /// The part of the cost that is an estimate.
    pub(super) estimated: Amount,
    pub(super) estimates: u64,
    /// The accuracy of the money in `cost`.
    pub(super) accuracy: Accuracy,
    /// Reported tokens are exact even if a price is missing.
    pub(super) token_accuracy: Accuracy,
    pub(super) uninspected: Uninspected,
}

impl Sum {
    pub(super) fn add(&mut self, transmission: &Transmission) {
        match transmission.outcome {
            Some(Outcome::Refused(_)) => return self.refused += 1,
            Some(Outcome::Answered { back, .. }) => {
                self.answered += 1;
                self.back += back;
            }
            Some(Outcome::Unknown) | None => self.unknown += 1,
        }
        self.wanted += transmission.declaration.wanted;
        self.new += transmission.new;
        self.removed.secrets += transmission.declaration.removed.secrets;
        self.removed.fields += transmission.declaration.removed.fields;
        self.removed.people += transmission.declaration.removed.people;
        self.cost = self.cost + transmission.cost();
        self.uninspected.parts += transmission.uninspected.parts;
        self.uninspected.bytes += transmission.uninspected.bytes;
        self.accuracy = self.accuracy.max(transmission.accuracy());
        if transmission.charge.is_none() {
            self.token_accuracy = self.token_accuracy.max(transmission.accuracy());
        }
        if transmission.is_estimated() {
            let tokens = if transmission.charge.is_none() { transmission.cost().tokens } else { 0 };
            self.estimated = self.estimated + Amount { tokens, ..transmission.cost() };
            self.estimates += 1;
        }
    }

    /// The share of the bytes that was new.
    pub(super) fn novelty(&self) -> String {
        match self.cost.bytes {
            0 => "-".to_owned(),
            bytes => format!("{:.0} %", 100.0 * self.new as f64 / bytes as f64),
        }
    }

    /// Explains the signs of estimates, if there are any.
    pub(super) fn legend(&self) -> Option<String> {
        let signs = "≤ marks a reservation for which no usage was reported, ≈ an assumed price or quantity";
        (self.estimates > 0).then(|| {
            format!(
                "{} of the cost is estimated, in {} of the requests: {signs}",
                money(self.estimated.money),
                self.estimates
            )
        })
    }
}

pub(super) fn size(bytes: u64) -> String {
    ByteSize(bytes).display().si().to_string()
}

/// Money in the policy's currency.
pub(super) fn currency(money: u64) -> f64 {
    money as f64 / MONEY_UNIT as f64
}

pub(super) fn money(money: u64) -> String {
    format!("{:.*}", if (1..MONEY_UNIT / 10).contains(&money) { 4 } else { 2 }, currency(money))
}

pub(super) fn removed(Removed { secrets, fields, people }: Removed) -> String {
    format!("secrets {secrets}, fields {fields}, addresses {people}")
}

pub(super) fn uninspected(Uninspected { parts, bytes, .. }: Uninspected) -> String {
    format!("parts {parts}, bytes {bytes}")
}
