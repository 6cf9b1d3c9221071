//! The vendor's side: echoes a request's text, and bills it without the gateway's arithmetic.

use super::Draw;
use super::call::Interface;
use crate::cost::Amount;
use crate::multipart;
use serde_json::{Value, json};

/// A text has at most so many tokens, which keeps it within every call's limit.
const PIECES: usize = 20;
const REASONING_TOKENS: u64 = 500;
const MILLIS_PER_TOKEN: u64 = 4;

/// The reply as it reaches the gateway, and the vendor's bill.
pub(super) struct Answer {
    pub media_type: &'static str,
    pub body: Vec<u8>,
    /// Whether the stream broke off or failed.
    pub is_cut: bool,
    pub millis: u64,
    pub bill: Amount,
}

struct Generation {
    interface: Interface,
    pieces: Vec<String>,
    input: u64,
    cached: u64,
    /// With the reasoning.
    output: u64,
    /// The reasoning that only the total includes, as at some compatible services.
    unlisted: u64,
}

/// `None` if the request is malformed.
pub(super) fn answer(interface: Interface, payload: &[u8], draw: Draw<'_>) -> Option<Answer> {
    if interface == Interface::Files {
        let body = payload[multipart::parts(payload)?.pop()?.content].to_vec();
        let kinds = if body.starts_with(b"{") { 3 } else { 2 };
        let media_type = ["application/octet-stream", "text/plain", "application/json"][draw(kinds) as usize];
        return Some(Answer { media_type, body, is_cut: false, millis: 0, bill: Amount::default() });
    }
    let request: Value = serde_json::from_slice(payload).ok()?;
    let text = request["messages"][0]["content"].as_str().or(request["input"][0]["content"].as_str())?;
    let letters = Vec::from_iter(text.chars());
    let length = 1 + letters.len() / PIECES + draw(30) as usize;
    let pieces: Vec<String> = letters.chunks(length).map(String::from_iter).collect();
    let reasoning = draw(REASONING_TOKENS);
    let made = Generation {
        interface,
        input: payload.len() as u64 / 2 + draw(500),
        cached: draw(500),
        output: pieces.len() as u64 + reasoning,
        unlisted: reasoning * draw(2),
        pieces,
    };
    let millis = made.output * MILLIS_PER_TOKEN;
    let mut bill = made.bill();
    if request["stream"] != true {
        let body = made.whole().to_string().into_bytes();
        return Some(Answer { media_type: "application/json", body, is_cut: false, millis, bill });
    }
    let mut events = made.events(request["stream_options"]["include_usage"] == true);
    let is_cut = draw(3) == 0;
    if is_cut {
        events.truncate(draw(events.len() as u64) as usize);
        if draw(2) == 0 {
            // A service that is overloaded from the start generates nothing.
            if events.is_empty() {
                bill = Amount::default();
            }
            events.push(json!({ "error": { "type": "overloaded_error" }, "type": "error" }));
        }
    }
    let mut body = Vec::new();
    for event in events {
        body.extend(format!("data: {event}\n\n").into_bytes());
    }
    if is_cut {
        body.truncate(body.len().saturating_sub((draw(2) * draw(40)) as usize));
    } else if interface == Interface::Chat {
        body.extend(b"data: [DONE]\n\n");
    }
    Some(Answer { media_type: "text/event-stream", body, is_cut, millis, bill })
}

impl Generation {
    /// At the prices of `echo` in the [policy](super::policy).
    fn bill(&self) -> Amount {
        let Generation { input, cached, output, .. } = *self;
        let factor = if input + cached > 900 { 2 } else { 1 };
        let money = (5 * input + cached + 10 * output) * factor * 100_000;
        Amount { bytes: 0, tokens: input + cached + output, money }
    }

    fn usage(&self) -> Value {
        let Generation { input, cached, output, unlisted, .. } = *self;
        let [sent, made] = match self.interface {
            Interface::Messages => {
                return json!({ "cache_read_input_tokens": cached, "input_tokens": input, "output_tokens": output });
            }
            Interface::Chat => ["prompt_tokens", "completion_tokens"],
            _ => ["input_tokens", "output_tokens"],
        };
        let mut usage = json!({
            sent: input + cached,
            format!("{sent}_details"): { "cached_tokens": cached },
            made: output - unlisted,
            "total_tokens": input + cached + output,
        });
        // Without this detail, the usage would be exactly that of a service that counts cache reads beside the input.
        if unlisted == cached {
            usage["reasoning_tokens"] = unlisted.into();
        }
        usage
    }

    fn whole(&self) -> Value {
        let text = self.pieces.concat();
        let usage = self.usage();
        match self.interface {
            Interface::Chat => json!({ "choices": [{ "message": { "content": text } }], "usage": usage }),
            Interface::Messages => json!({ "content": [{ "text": text, "type": "text" }], "usage": usage }),
            _ => json!({ "output": [{ "content": [{ "text": text, "type": "output_text" }] }], "usage": usage }),
        }
    }

    fn events(&self, includes_usage: bool) -> Vec<Value> {
        let mut events = Vec::new();
        for text in &self.pieces {
            events.push(match self.interface {
                Interface::Chat => json!({ "choices": [{ "delta": { "content": text }, "index": 0 }], "usage": null }),
                Interface::Messages => json!({ "delta": { "text": text }, "index": 0, "type": "content_block_delta" }),
                _ => json!({ "delta": text, "output_index": 0, "type": "response.output_text.delta" }),
            });
        }
        let mut usage = self.usage();
        match self.interface {
            Interface::Chat => events.extend(includes_usage.then(|| json!({ "choices": [], "usage": usage }))),
            Interface::Messages => {
                usage["output_tokens"] = 1.into();
                events.insert(0, json!({ "message": { "usage": usage }, "type": "message_start" }));
                events.push(json!({ "type": "message_delta", "usage": { "output_tokens": self.output } }));
                events.push(json!({ "type": "message_stop" }));
            }
            _ => events.push(json!({ "response": self.whole(), "type": "response.completed" })),
        }
        events
    }
}
