//! Estimates the cost of a call whose final usage never arrived.
//!
//! A token of streamed text has at least one byte. Reasoning is not streamed, so only the time limits it.

use super::Quote;
use super::fields::Hosted;
use super::reading::Reading;
use super::usage::Reported;
use crate::cursor::Cursor;
use crate::evidence::Details;
use crate::layout::STREAMED;
use crate::message::{Outcome, Receipt};
use crate::planted::Defect;
use crate::tariff::{Charge, Counts, Tariff};
use contract::Duration;

/// The allowance for output that the stream does not show, in tokens per second and choice.
const UNSEEN_RATE: u64 = 500;
/// How long a service is assumed to go on after its connection has closed.
const OVERRUN: Duration = Duration::from_secs(2);

/// The quantities behind the reservation of a call that generates text.
#[derive(Clone, Debug)]
pub(super) struct Bound {
    pub counts: Counts,
    /// The requested service tier, speed and region.
    pub tiers: [String; 3],
    pub choices: u64,
    /// The vendor's tools have fees, and may add input after the first report.
    pub hosted: Hosted,
    pub is_stream: bool,
    /// Whether more input is reserved than `counts` has, because the context window is only assumed.
    pub assumes_context: bool,
}

/// The usage that a reply has shown so far.
#[derive(Clone, Copy, Debug)]
pub(super) struct Progress<'r> {
    pub shown: &'r Reported,
    /// The bytes of text since the latest usage.
    pub text_bytes: u64,
    pub elapsed: Duration,
}

impl Quote {
    /// The receipt of a request that was given up `elapsed` after it left, before its reply began.
    ///
    /// Only a stream gets a part of its reservation back. A service may finish any other call without its client.
    pub fn unanswered(&self, elapsed: Duration) -> Receipt {
        let is_stream = self.bound.as_ref().is_some_and(|bound| bound.is_stream);
        let progress = Progress { shown: &Reported::default(), text_bytes: 0, elapsed };
        let charge = self.estimate(progress).filter(|_| is_stream);
        let details = Details { is_rough: charge.is_some(), ..Details::default() };
        Receipt { outcome: Outcome::Unknown, cost: charge.map(|it| it.amount(self.bytes)), details }
    }

    /// `None` if the call can have used its whole reservation.
    pub(super) fn estimate(&self, Progress { shown, text_bytes, elapsed }: Progress<'_>) -> Option<Charge> {
        // A job goes on without its stream.
        if self.starts_job || self.planted.has(Defect::KeepsReservation) {
            return None;
        }
        let bound = self.bound.as_ref()?;
        let reported = Reading::of(&shown.usage).map_or_default(|reading| reading.counts);
        let millis = u64::try_from(elapsed.saturating_add(OVERRUN).as_millis()).unwrap_or(u64::MAX);
        let unseen = (millis.saturating_mul(UNSEEN_RATE) / 1_000).saturating_mul(bound.choices);
        let room = bound.counts.generated().saturating_sub(reported.generated());
        let output = reported.generated() + text_bytes.saturating_add(unseen).min(room);
        let knows_input = reported.context() > if bound.hosted.is_used { bound.counts.context() } else { 0 };
        if !knows_input && output == bound.counts.generated() && !bound.assumes_context {
            return None;
        }
        let input = if knows_input { reported } else { bound.counts };
        let audio_output = output.min(bound.counts.audio_output);
        Some(self.assume(Counts { output: output - audio_output, audio_output, unexplained: 0, ..input }, bound, shown))
    }

    /// The charge of a reply without usage, if it shows a model, fees or tiers that its reservation does not cover.
    pub(super) fn beyond_reservation(&self, shown: &Reported) -> Option<Charge> {
        let bound = self.bound.as_ref().filter(|_| !self.starts_job)?;
        let reserved = self.assume(bound.counts, bound, &Reported::default());
        Some(self.assume(bound.counts, bound, shown))
            .filter(|charge| charge.money > reserved.money.max(self.most.money))
    }

    /// Prices assumed tokens, with the model, fees and tiers that the reply has shown.
    fn assume(&self, tokens: Counts, bound: &Bound, shown: &Reported) -> Charge {
        let counts =
            Counts { searches: bound.counts.searches.max(shown.tools.searches_so_far(&shown.usage)), ..tokens };
        let tiers = shown.tiers(Some(bound));
        let price = |tariff: &Tariff, model| tariff.charge(model, counts, &tiers).plus(shown.tools.image_fees(tariff));
        let requested = price(&self.terms().requested_tariff(), self.model.as_deref());
        let served = shown.served_model().filter(|model| self.tariff.names(model));
        let served = served.map(|model| price(&self.tariff, Some(model)));
        served
            .filter(|served| served.money > requested.money)
            .unwrap_or(requested)
            .plus(shown.nested_charge(self.terms()))
            .rough_if(true)
    }
}

/// The length of the generated text in an event or a reply.
pub(super) fn text_bytes(json: &[u8]) -> u64 {
    let Some(mut cursor) = Cursor::new(json) else { return 0 };
    let mut bytes = 0;
    let mut is_text = false;
    cursor.skip(|mut at| {
        let string = at.string().value;
        if at.is_after_name() {
            is_text = STREAMED.contains(&&*string);
        } else if is_text {
            bytes += string.len() as u64;
        }
    });
    bytes
}
