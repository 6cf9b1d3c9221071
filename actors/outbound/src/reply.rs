//! Reads a destination's reply while it passes: notes the tokens that it reports, and puts values back.

use super::billing::{Meter, Quote};
use super::message::{Outcome, Receipt};
use super::placeholder::Values;
use super::planted::Defect;
use super::restorer::Restorer;
use contract::Duration;
use std::collections::BTreeMap;
use std::sync::Arc;

pub use super::layout::asks_for_json;

/// A reply on its way to the sender.
#[derive(Debug)]
pub struct Reply {
    meter: Meter,
    restorer: Restorer,
}

impl Reply {
    /// Begins to read a reply. `placeholders` are those of the request.
    pub fn new(status: u16, content_type: &str, placeholders: BTreeMap<String, String>) -> Reply {
        Reply::quoted(Quote::default(), status, content_type, placeholders)
    }

    /// Like [`Reply::new`], and charges by the request's endpoint and prices.
    pub fn quoted(quote: Quote, status: u16, content_type: &str, placeholders: BTreeMap<String, String>) -> Reply {
        let mut restorer = Restorer::new(status, content_type, placeholders);
        restorer.trusts_media_type = quote.planted.has(Defect::TrustsMediaType);
        Reply { meter: Meter::new(quote, status, content_type), restorer }
    }

    /// Also restores the values of the same client's earlier requests, for conversations that the service stores.
    #[must_use]
    pub fn remembering(mut self, earlier: Arc<Values>) -> Reply {
        self.restorer.earlier = earlier;
        self
    }

    /// Says whether the model's text is JSON, in which values must be escaped; see [`asks_for_json`].
    #[must_use]
    pub fn structured(mut self, is_structured: bool) -> Reply {
        self.restorer.is_structured = is_structured;
        self
    }

    /// Leaves out the event with the count of tokens; see [`adds_usage`](super::request::Prepared::adds_usage).
    #[must_use]
    pub fn hiding_usage(mut self, hides: bool) -> Reply {
        self.meter.hide_usage(hides);
        self
    }

    /// Whether the sender may get other bytes than the destination sent.
    pub fn restores(&self) -> bool {
        self.restorer.is_active() || self.meter.edits()
    }

    /// Whether a value could not be put back, because the reply is too large to parse.
    /// Check this before you pass on what [`Reply::push`] or [`Reply::finish`] has returned.
    pub fn has_unrestored_values(&self) -> bool {
        self.restorer.has_failed
    }

    /// Takes the next bytes, and returns those for the sender.
    pub fn push(&mut self, bytes: &[u8]) -> Vec<u8> {
        self.restorer.push(&self.meter.push(bytes))
    }

    /// The reply has ended. Returns what was held back.
    pub fn finish(&mut self) -> Vec<u8> {
        let rest = self.meter.finish();
        [self.restorer.push(&rest), self.restorer.finish()].concat()
    }

    /// The outcome as it stands. A reply that broke off may have used more tokens than it has reported.
    pub fn outcome(&self) -> Outcome {
        self.receipt().outcome
    }

    /// The outcome with its charge, for a reply that is [`quoted`](Reply::quoted).
    pub fn receipt(&self) -> Receipt {
        self.meter.receipt(None)
    }

    /// Like [`Reply::receipt`], `elapsed` after the request left. A stream that has ended early or failed is then
    /// charged for what it can have used, instead of its reservation.
    pub fn receipt_after(&self, elapsed: Duration) -> Receipt {
        self.meter.receipt(Some(elapsed))
    }
}
