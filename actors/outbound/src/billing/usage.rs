//! The vendors' usage fields.

use super::fields::Lazy;
use crate::tariff::{Charge, Counts, Tariff};
use serde::de::IgnoredAny;
use serde_json::Value;
use std::collections::BTreeMap;

/// The statuses of a job whose usage is not final.
const PENDING: &str = "queued pending validating validating_files in_progress running rescheduling paused \
    requires_action finalizing cancelling";
/// The objects whose usage is the sum of several calls.
const SUMS: [&str; 3] = ["batch", "thread.run", "eval.run"];
/// Longer fields are ignored, because a parsed value takes many times its length in memory.
const FIELD_BYTES: usize = 1 << 20;
/// A line of batch results wraps a result, which wraps a message.
const WRAPPERS: usize = 2;
/// The entry of `prices` for the image tool of the Responses API, whose usage names no model.
const IMAGE_TOOL: &str = "gpt-image";
/// The names of the two main counts.
pub(super) const INPUT: [&str; 2] = ["prompt_tokens", "input_tokens"];
pub(super) const OUTPUT: [&str; 2] = ["completion_tokens", "output_tokens"];

/// The cost fields of a reply or an event. The types are loose, so that one odd field hides no other.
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
                if latest.is_null() || count(latest) < count(&value) {
                    *latest = value;
                }
            }
        }
        if self.service_tier.is_null() {
            self.service_tier = earlier.service_tier;
        }
        self
    }

    /// Whether the usage has one count, and neither the other nor a total that includes it.
    pub fn counts_only(&self, one: [&str; 2], other: [&str; 2]) -> bool {
        let read = |names: [&str; 2]| largest(names.map(|name| &self.usage[name]));
        read(one).is_some() && read(other).is_none() && count(&self.usage["total_tokens"]).is_none()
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
        let is_sum = SUMS.iter().any(|object| self.object == *object) || !self.agent.is_null();
        let price = |usage: &Value| {
            let model = usage["model"].as_str().or(usage["model_name"].as_str()).or(model);
            let Reading { counts, is_consistent } = Reading::of(usage)?;
            let rates = model.and_then(|model| tariff.rates(model));
            let is_doubtful = rates.is_some_and(|rates| rates.is_doubtful(counts, is_sum));
            Some(tariff.charge(model, counts, &tiers).rough_if(is_doubtful || !is_consistent))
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
        let searches = plain(Counts { searches: largest(searches).unwrap_or(0), ..Counts::default() });
        let images = Reading::of(&self.tool_usage["image_gen"])
            .map(|it| tariff.charge(Some(IMAGE_TOOL), it.counts, &[]).rough_if(!it.is_consistent));
        // A session can continue, and an attempt that was declined before any output is only sometimes billed.
        let is_rough =
            !self.agent.is_null() || (has("fallback_message") && steps.iter().any(|step| step["output_tokens"] == 0));
        Some(charge.plus(searches).plus(images.unwrap_or_default()).rough_if(is_rough))
    }
}

/// Some compatible services write counts as `50.0` or `"50"`.
fn count(value: &Value) -> Option<u64> {
    let loose = || value.as_f64().or_else(|| value.as_str()?.parse().ok()).filter(|number| *number >= 0.0);
    value.as_u64().or_else(|| Some(loose()?.ceil() as u64))
}

fn largest<const N: usize>(values: [&Value; N]) -> Option<u64> {
    values.into_iter().filter_map(count).max()
}

/// The larger reading of a usage object: by its fields, or by its total.
pub(super) struct Reading {
    pub counts: Counts,
    is_consistent: bool,
}

impl Reading {
    pub fn of(usage: &Value) -> Option<Reading> {
        let total = count(&usage["total_tokens"]);
        let mut counts = counts(usage).or(total.map(|_| Counts::default()))?;
        let sum = counts.context().saturating_add(counts.generated());
        // A detail that exceeds its whole was counted beside it.
        let reasoning = ["completion_tokens_details", "output_tokens_details"].map(|it| &usage[it]["reasoning_tokens"]);
        let reasoning = largest(reasoning).max(count(&usage["reasoning_tokens"])).filter(|it| *it > counts.generated());
        let cached = ["prompt_tokens_details", "input_tokens_details"].map(|it| &usage[it]["cached_tokens"]);
        if let Some(cached) = largest(cached).filter(|cached| *cached > counts.context()) {
            counts.input = counts.input.saturating_add(counts.cached);
            counts.cached = cached;
        }
        counts.output = counts.output.saturating_add(reasoning.unwrap_or(0));
        let explained = counts.context().saturating_add(counts.generated());
        counts.unexplained = total.unwrap_or(0).saturating_sub(explained);
        Some(Reading { counts, is_consistent: explained == sum && total.is_none_or(|total| total == sum) })
    }
}

/// OpenAI counts cache reads, cache writes and audio as part of the input; Anthropic counts them beside it.
fn counts(usage: &Value) -> Option<Counts> {
    let input = largest(INPUT.map(|name| &usage[name]));
    let output = largest(OUTPUT.map(|name| &usage[name]));
    input.or(output)?;
    let mut input = input.unwrap_or(0);
    let mut output = output.unwrap_or(0);
    let number = |value: &Value| count(value).unwrap_or(0);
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
