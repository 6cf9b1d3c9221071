//! The vendors' usage fields.

use super::fields::Lazy;
use super::tariff::{Charge, Counts, Tariff};
use serde::de::IgnoredAny;
use serde_json::Value;
use std::collections::BTreeMap;

/// The statuses of a job whose usage is not final.
const PENDING: &str = "queued pending validating validating_files in_progress running rescheduling paused \
    requires_action finalizing cancelling";
/// Longer fields are ignored, because a parsed value takes many times its length in memory.
const FIELD_BYTES: usize = 1 << 20;
/// A line of batch results wraps a result, which wraps a message.
const WRAPPERS: usize = 2;
/// The entry of `prices` for the image tool of the Responses API, whose usage names no model.
const IMAGE_TOOL: &str = "gpt-image";

/// What a reply or an event says about its cost. The types are loose, so that one odd field hides no other.
#[derive(Debug, Default)]
pub(super) struct Reported {
    pub id: Value,
    pub r#type: Value,
    pub object: Value,
    pub background: Value,
    pub choices: Option<Vec<IgnoredAny>>,
    pub usage: Value,
    status: Value,
    model: Value,
    agent: Value,
    service_tier: Value,
    tool_usage: Value,
    svg_usage: Value,
    per_model_usage: Value,
    trained_tokens: Value,
    pub duration: Value,
}

pub(super) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

impl Reported {
    /// Reads an object. Of an event that wraps one, only the type is kept.
    pub fn read(json: &[u8]) -> Option<Reported> {
        let parse =
            |field: Option<&Lazy<'_>>| field.filter(|it| it.0.len() <= FIELD_BYTES).map_or(Value::Null, |it| it.get());
        let mut fields: BTreeMap<String, Lazy<'_>> = serde_json::from_slice(json).ok()?;
        let r#type = parse(fields.get("type"));
        for _ in 0..WRAPPERS {
            let inner = ["message", "response", "result"]
                .iter()
                .find_map(|name| fields.get(*name).filter(|it| it.0.starts_with('{')));
            if let Some(inner) = inner
                && !fields.get("usage").is_some_and(|usage| usage.is_set())
            {
                fields = inner.get();
            }
        }
        let value = |name: &str| parse(fields.get(name));
        Some(Reported {
            r#type,
            choices: fields.get("choices").and_then(|it| it.get()),
            id: value("id"),
            object: value("object"),
            background: value("background"),
            usage: value("usage"),
            status: value("status"),
            model: value("model"),
            agent: value("agent"),
            service_tier: value("service_tier"),
            tool_usage: value("tool_usage"),
            svg_usage: value("svg_usage"),
            per_model_usage: value("per_model_usage"),
            trained_tokens: value("trained_tokens"),
            duration: value("duration"),
        })
    }

    /// Counts are cumulative, and an event may have only some of them.
    pub fn after(mut self, earlier: Reported) -> Reported {
        if let (Value::Object(usage), Value::Object(before)) = (&mut self.usage, earlier.usage) {
            for (name, value) in before {
                let latest = usage.entry(name).or_insert(Value::Null);
                if latest.is_null() || latest.as_u64() < value.as_u64() {
                    *latest = value;
                }
            }
        }
        if self.service_tier.is_null() {
            self.service_tier = earlier.service_tier;
        }
        self
    }

    /// `None` if there is no final usage. `requested` is the model that the request named.
    pub fn charge(&self, tariff: &Tariff, requested: Option<&str>, is_batch: bool) -> Option<Charge> {
        if PENDING.split(' ').any(|status| self.status == status) {
            return None;
        }
        let names = [&self.model, &self.model["id"], &self.agent["model"], &self.agent["model"]["id"]];
        let model = requested.or_else(|| names.into_iter().find_map(Value::as_str));
        let tier = self.service_tier.as_str().unwrap_or(text(&self.usage["service_tier"]));
        let tiers = [if is_batch || self.object == "batch" { "batch" } else { tier }, text(&self.usage["speed"])];
        let price = |usage: &Value| {
            let model = usage["model"].as_str().or(usage["model_name"].as_str()).or(model);
            Some(tariff.charge(model, counts(usage)?, &tiers))
        };
        let plain = |counts| tariff.charge(model, counts, &[]);
        // Anthropic's totals leave out compaction, advisors and declined attempts; the iterations have everything.
        let steps =
            self.usage["iterations"].as_array().or(self.per_model_usage.as_array()).map_or(&[][..], Vec::as_slice);
        let has = |kind: &str| steps.iter().any(|step| step["type"] == kind);
        let total = (!has("message") && !has("fallback_message")).then_some(&self.usage);
        let tokens = steps.iter().chain(total).chain([&self.svg_usage]).filter_map(price).reduce(Charge::plus);
        let charge = tokens.or_else(|| {
            if let Some(input) = self.trained_tokens.as_u64() {
                return Some(plain(Counts { input, ..Counts::default() }).rough_if(true));
            }
            if self.object == "batch" && self.status == "failed" {
                return Some(Charge::default());
            }
            let seconds = self.usage["seconds"].as_f64().or(self.duration.as_f64())?;
            Some(plain(Counts { millis: (seconds * 1e3).round() as u64, ..Counts::default() }))
        })?;
        let searches =
            [&self.usage["server_tool_use"]["web_search_requests"], &self.tool_usage["web_search"]["num_requests"]];
        let searches = plain(Counts { searches: first(searches).unwrap_or(0), ..Counts::default() });
        let images = counts(&self.tool_usage["image_gen"]).map(|counts| tariff.charge(Some(IMAGE_TOOL), counts, &[]));
        // A session can continue, and an attempt that was declined before any output is only sometimes billed.
        let is_rough =
            !self.agent.is_null() || (has("fallback_message") && steps.iter().any(|step| step["output_tokens"] == 0));
        Some(charge.plus(searches).plus(images.unwrap_or_default()).rough_if(is_rough))
    }
}

fn first<const N: usize>(values: [&Value; N]) -> Option<u64> {
    values.into_iter().find_map(Value::as_u64)
}

/// OpenAI counts cache reads, cache writes and audio as part of the input; Anthropic counts them beside it.
fn counts(usage: &Value) -> Option<Counts> {
    let input = first([&usage["prompt_tokens"], &usage["input_tokens"]]);
    let output = first([&usage["completion_tokens"], &usage["output_tokens"]]);
    input.or(output)?;
    let (mut input, mut output) = (input.unwrap_or(0), output.unwrap_or(0));
    let number = |value: &Value| value.as_u64().unwrap_or(0);
    let take = |whole: &mut u64, part: &Value| {
        let part = number(part).min(*whole);
        *whole -= part;
        part
    };
    let details = ["prompt_tokens_details", "input_tokens_details", "input_token_details"].map(|name| &usage[name]);
    let details = details.into_iter().find(|details| details.is_object()).unwrap_or(usage);
    let cached = take(&mut input, &details["cached_tokens"]).max(number(&usage["cache_read_input_tokens"]));
    let [short, long] =
        ["ephemeral_5m_input_tokens", "ephemeral_1h_input_tokens"].map(|name| &usage["cache_creation"][name]);
    let beside = number(&usage["cache_creation_input_tokens"]).max(number(short).saturating_add(number(long)));
    let mut cache_write = take(&mut input, &details["cache_write_tokens"]).max(beside);
    let cache_write_long =
        take(&mut cache_write, long) + take(&mut cache_write, &details["cache_write_tokens_details"]["ttl_12h_tokens"]);
    let audio_input = take(&mut input, &details["audio_tokens"]);
    // Only image models have a separate price for images, and only they use this field.
    let image_input = take(&mut input, &usage["input_tokens_details"]["image_tokens"]);
    let audio_output = take(&mut output, &usage["completion_tokens_details"]["audio_tokens"]);
    Some(Counts {
        input,
        cached,
        cache_write,
        cache_write_long,
        audio_input,
        image_input,
        output,
        audio_output,
        ..Counts::default()
    })
}
