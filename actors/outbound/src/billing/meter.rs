//! Reads the usage from a reply while it passes.

use super::endpoint::Endpoint;
use super::estimate::{Progress, text_bytes};
use super::failure::{EarlyFailure, TIMEOUTS};
use super::reading::{INPUT, OUTPUT};
use super::usage::{Reported, Terms, text};
use super::{Quote, contains};
use crate::evidence::{Details, Job};
use crate::message::{Outcome, Receipt};
use crate::planted::Defect;
use crate::short;
use crate::tariff::Charge;
use contract::Duration;
use memchr::{memchr, memmem};
use serde_json::value::RawValue;
use std::borrow::Cow;
use std::mem::take;

/// The longest body or line that is parsed whole. Of a longer one only the end is read, where vendors put the usage.
const KEPT_BYTES: usize = 32 << 20;
const TAIL_BYTES: usize = 64 << 10;

/// A filter on the body of a reply.
#[derive(Debug)]
pub struct Meter {
    quote: Quote,
    status: u16,
    /// Whether it is server-sent events or lines of JSON.
    has_lines: bool,
    /// Whether the body can have usage that counts.
    is_read: bool,
    /// The incomplete line, or the whole body if it has no lines.
    unread: Vec<u8>,
    is_truncated: bool,
    back: u64,
    latest: Reported,
    charge: Option<Charge>,
    /// The key of the job that the request has started.
    started: Option<u64>,
    is_complete: bool,
    /// Whether the event that closes a stream has come.
    has_last_event: bool,
    /// Whether an error has come since the latest usage.
    has_failed: bool,
    failure: EarlyFailure,
    /// Whether the latest usage came with a choice that had not finished.
    is_interim: bool,
    /// The generated text that no usage has counted.
    text_bytes: u64,
}

impl Meter {
    pub fn new(quote: Quote, status: u16, content_type: &str) -> Meter {
        let is_results = matches!(quote.endpoint, Endpoint::BatchResults(_));
        let content_type = content_type.to_ascii_lowercase();
        let has_lines =
            is_results || ["event-stream", "ndjson", "jsonl"].iter().any(|kind| content_type.contains(kind));
        // A reply with a fixed price may still hold only an error.
        let is_open = quote.fixed.is_none() || has_lines || content_type.contains("json");
        Meter {
            status,
            has_lines,
            is_read: quote.endpoint != Endpoint::Free && is_open && !content_type.starts_with("audio/"),
            unread: Vec::new(),
            is_truncated: false,
            back: 0,
            latest: Reported::default(),
            charge: is_results.then(Charge::default),
            started: None,
            is_complete: false,
            has_last_event: false,
            has_failed: false,
            failure: EarlyFailure::default(),
            is_interim: false,
            text_bytes: 0,
            quote,
        }
    }

    pub fn hide_usage(&mut self, hides: bool) {
        self.quote.adds_usage = hides;
    }

    /// Whether other bytes may come out than went in.
    pub fn edits(&self) -> bool {
        (self.quote.adds_usage && self.has_lines) || self.quote.gateway.is_some()
    }

    /// Takes the next bytes, and returns those to pass on.
    pub fn push<'b>(&mut self, bytes: &'b [u8]) -> Cow<'b, [u8]> {
        self.back += bytes.len() as u64;
        let mut passed = Vec::new();
        let mut rest = bytes;
        while self.is_read && !rest.is_empty() {
            let end = self.has_lines.then(|| memchr(b'\n', rest)).flatten();
            let (piece, after) = rest.split_at(end.map_or(rest.len(), |end| end + 1));
            self.unread.extend_from_slice(piece);
            rest = after;
            if end.is_some() {
                passed.extend(self.flush());
            } else if self.unread.len() > KEPT_BYTES {
                passed.extend(self.unread.drain(..self.unread.len() - TAIL_BYTES));
                self.is_truncated = true;
            }
        }
        if self.is_read && self.edits() { passed.into() } else { bytes.into() }
    }

    /// The body has ended. Returns what was held back.
    pub fn finish(&mut self) -> Vec<u8> {
        self.is_complete = true;
        self.flush()
    }

    /// The charge as it stands. A reply that broke off may have used more than it has reported.
    /// It keeps its reservation, unless the time since the request is known.
    pub fn receipt(&self, elapsed: Option<Duration>) -> Receipt {
        let Quote { endpoint, fixed, bytes, .. } = &self.quote;
        let has_ended = self.has_last_event || (self.is_complete && !self.is_interim && self.back > 0);
        // Without the time there is no estimate, and the reported count stands.
        let omits_input = elapsed.is_some() && self.quote.bound.is_some() && self.latest.counts_only(OUTPUT, INPUT);
        let is_final = has_ended && !self.has_failed && self.text_bytes == 0 && !omits_input;
        let reported = self.charge.filter(|_| is_final);
        let free = Charge::default();
        let nested = self.latest.nested_charge(self.quote.terms());
        let (own, job) = match endpoint.job() {
            Some(id) => {
                // A response that did not run in the background was charged when it was created.
                let reported = reported.filter(|_| self.status == 200 && self.latest.background != false);
                let job =
                    reported.map(|it| Job::Reported { key: self.key(id), cost: it.amount(0), is_rough: it.is_rough });
                (Some(free.rough_if(!endpoint.is_free() && job.is_none() && self.status < 300)), job)
            }
            None if endpoint.is_free() => (Some(free), None),
            None if self.status >= 300 => (reported.or(Some(nested.rough_if(TIMEOUTS.contains(&self.status)))), None),
            None => {
                let known = self.early_failure(nested).or(fixed.map(|fixed| fixed.plus(nested))).or(reported);
                let has_nested = (nested.is_rough || nested.amount(0).tokens > 0) && !self.quote.starts_job;
                let reserved = has_nested.then(|| self.quote.most.plus(nested).rough_if(true));
                let own = known.or_else(|| self.estimate(elapsed?)).or(reserved);
                let own = own.filter(|_| *endpoint != Endpoint::Session);
                (own, self.started.filter(|_| own.is_none()).map(|key| Job::Started { key }))
            }
        };
        // The reply with a job's usage does not show the discount, so the start has to say that the charge is too high.
        let is_rough = own.is_some_and(|it| it.is_rough) || (self.quote.has_discount && self.status < 300);
        Receipt {
            outcome: Outcome::Answered { status: self.status, back: self.back, usage: own.map(|it| it.usage) },
            cost: own.map(|it| it.amount(*bytes)),
            details: Details { is_rough, job, ..Details::default() },
        }
    }

    /// The charge of a reply that has held only an error. A job that has started goes on without its stream.
    fn early_failure(&self, nested: Charge) -> Option<Charge> {
        let free = self.failure.charge().filter(|_| self.started.is_none() && self.unread.trim_ascii().is_empty())?;
        Some(self.charge.unwrap_or(free.plus(nested)))
    }

    fn estimate(&self, elapsed: Duration) -> Option<Charge> {
        let ended_early = self.has_lines && (self.has_failed || !self.has_last_event);
        let progress =
            Progress { shown: &self.latest, text_bytes: self.text_bytes + self.unread.len() as u64, elapsed };
        let estimate = self.quote.estimate(progress).filter(|_| ended_early || self.charge.is_some());
        estimate.or_else(|| self.quote.beyond_reservation(&self.latest))
    }

    fn key(&self, id: &str) -> u64 {
        short(blake3::hash(format!("{}/{id}", self.quote.destination).as_bytes()).as_bytes())
    }

    /// Reads the buffered line or body. Returns what to pass on in its place, if this meter edits.
    fn flush(&mut self) -> Vec<u8> {
        let line = take(&mut self.unread);
        let json = line.trim_prefix(b"data:").trim_ascii();
        // Clients hang up at the last event, before the end of the stream reaches us.
        if self.quote.bound.is_some() {
            self.text_bytes += text_bytes(json);
            self.has_failed |= self.has_lines && is_error(json);
        }
        self.has_last_event |= json == b"[DONE]";
        self.failure.read(json);
        let is_result = matches!(self.quote.endpoint, Endpoint::BatchResults(_)) && !json.is_empty();
        let has_count = self.has_lines && has_usage(json);
        if has_count && !is_result {
            self.is_interim = contains(json, "\"finish_reason\":null") || contains(json, "\"finish_reason\": null");
        }
        let reported = match take(&mut self.is_truncated) {
            true => last_usage(json),
            false => Reported::read(json),
        };
        let is_only_usage =
            reported.as_ref().is_some_and(|it| it.usage.is_object() && it.choices.as_ref().is_none_or(Vec::is_empty));
        match reported {
            _ if is_result => self.add_result(reported, json),
            Some(reported) => self.note(reported),
            None => {}
        }
        match &self.quote.gateway {
            Some(gateway) => redirect(&line, &self.quote.url, gateway),
            None if self.edits() && (!is_only_usage || is_error(json)) => line,
            None => Vec::new(),
        }
    }

    /// Adds a line of a batch's results. If its cost is unknown the sum would be too low, so the reservation stays.
    fn add_result(&mut self, reported: Option<Reported>, json: &[u8]) {
        let is_free = || ["\"errored\"", "\"canceled\"", "\"expired\""].iter().any(|kind| contains(json, kind));
        let terms = Terms { tariff: &self.quote.tariff, model: None, bound: None, is_batch: true };
        let charge = reported.and_then(|it| it.charge(terms).or_else(|| is_free().then(Charge::default)));
        self.charge = self.charge.zip(charge).map(|(sum, charge)| sum.plus(charge));
    }

    fn note(&mut self, mut reported: Reported) {
        let kind = reported.r#type.take();
        let Quote { endpoint, lacks_price, .. } = &self.quote;
        // The stream of an assistant's run also has its thread, messages and steps.
        if text(&reported.object).starts_with("thread") && reported.object != "thread.run" {
            return;
        }
        if self.quote.starts_job && self.started.is_none() {
            self.started = reported.id.as_str().map(|id| self.key(id));
        }
        self.has_last_event |= kind == "message_stop";
        let terms = self.quote.terms();
        let price = |reported: &Reported| Some(reported.charge(terms)?.rough_if(*lacks_price));
        if self.has_lines && !reported.usage.is_object() {
            self.latest.add_conditions(&mut reported);
            self.charge = self.charge.and_then(|_| price(&self.latest));
            return;
        }
        if *endpoint != Endpoint::Transcription {
            reported.duration.take();
        }
        let is_last = [".completed", ".incomplete", ".failed", ".done"].iter().any(|end| text(&kind).ends_with(end));
        self.has_last_event |= is_last || reported.choices.as_ref().is_some_and(Vec::is_empty);
        if let Some(usage) = reported.usage.as_object_mut().filter(|_| self.quote.planted.has(Defect::IgnoresTotal)) {
            usage.remove("total_tokens");
        }
        self.latest.add(reported);
        // The first event has no count of the output, and an error may end the stream before the next one.
        self.charge = price(&self.latest).filter(|_| kind != "message_start");
        // Some compatible services report zeros or only the input, whatever they have generated.
        if self.charge.is_some_and(|charge| charge.amount(0).tokens > 0) && !self.latest.counts_only(INPUT, OUTPUT) {
            self.text_bytes = 0;
        }
        self.has_failed &= self.charge.is_none();
    }
}

/// Whether an event reports an error.
fn is_error(json: &[u8]) -> bool {
    let is_set = |event: serde_json::Value| event["type"] == "error" || !event["error"].is_null();
    contains(json, "\"error\"") && serde_json::from_slice(json).is_ok_and(is_set)
}

/// Every event of a chat stream has this field, but it is usually null.
fn has_usage(json: &[u8]) -> bool {
    memmem::find_iter(json, b"\"usage\"").any(|at| !json[at..].starts_with(b"\"usage\":null"))
}

/// The usage at the end of a JSON text whose beginning is lost.
fn last_usage(tail: &[u8]) -> Option<Reported> {
    let fields = [b"{", &tail[memmem::rfind(tail, b"\"usage\"")?..]].concat();
    let object: &RawValue = serde_json::Deserializer::from_slice(&fields).into_iter().next()?.ok()?;
    Reported::read(object.get().as_bytes())
}

/// Points the addresses in a batch's status at the gateway.
fn redirect(body: &[u8], destination: &str, gateway: &str) -> Vec<u8> {
    let Ok(text) = str::from_utf8(body) else { return body.to_vec() };
    text.replace(&format!("\"{destination}/"), &format!("\"{gateway}/")).into_bytes()
}
