//! Recognises a reply that has the status 200, but holds only an error. It costs what an error reply costs.

use super::fields::Object;
use crate::tariff::Charge;

/// A proxy in front of the service gave up waiting, so the service may have done the work.
pub(super) const TIMEOUTS: [u16; 2] = [504, 524];
/// The lines of a stream that carry no data begin with one of these.
const FRAMING: [&[u8]; 4] = [b":", b"event:", b"id:", b"retry:"];
/// The lists in which services return their work. An error beside one of them is only a partial failure.
const RESULTS: [&str; 6] = ["output", "content", "candidates", "data", "results", "embeddings"];

/// Follows a reply until it shows anything other than an error.
#[derive(Debug, Default)]
pub(super) struct EarlyFailure {
    has_error: bool,
    has_content: bool,
    /// Whether the service had accepted the request, so that it may bill some work.
    may_have_worked: bool,
    /// Whether the current event has the name `error`.
    is_in_error_event: bool,
}

impl EarlyFailure {
    /// Reads a whole body, or a line without its prefix `data:`.
    pub fn read(&mut self, data: &[u8]) {
        if let Some(name) = data.strip_prefix(b"event:") {
            self.is_in_error_event = name.trim_ascii() == b"error";
        }
        self.is_in_error_event &= !data.is_empty();
        if self.has_content || data.is_empty() || data == b"[DONE]" || FRAMING.iter().any(|it| data.starts_with(it)) {
            return;
        }
        let event: Object<'_> = serde_json::from_slice(data).unwrap_or_default();
        let response: Object<'_> = event.field("response").get();
        let error: Object<'_> = event.field("error").get();
        let is_error = self.is_in_error_event
            || ["error", "response.failed"].contains(&event.word("type"))
            || event.word("object") == "error"
            || !error.is_empty()
            || !event.field("error").get::<String>().is_empty();
        match event.word("type") {
            _ if RESULTS.iter().any(|list| event.has_items(list) || response.has_items(list)) => {
                self.has_content = true;
            }
            _ if is_error => {
                self.has_error = true;
                self.may_have_worked |= TIMEOUTS.contains(&error.field("code").get());
            }
            "ping" | "keepalive" => {}
            "response.created" | "response.queued" | "response.in_progress" => self.may_have_worked = true,
            _ => self.has_content = true,
        }
        // A chat stream puts its error beside an empty choice.
        self.has_content = self.has_content || super::estimate::text_bytes(event.field("choices").0.as_bytes()) > 0;
    }

    /// The charge of a reply without usage, if it has held only an error.
    pub fn charge(&self) -> Option<Charge> {
        (self.has_error && !self.has_content).then(|| Charge::default().rough_if(self.may_have_worked))
    }
}
