//! The vendors' usage fields.

use super::estimate::Bound;
use super::fields::Object;
use super::nested::Nested;
use super::reading::{Reading, count, has_unknown_counts, largest};
use super::tools::Tools;
use crate::cost::MONEY_UNIT;
use crate::tariff::{BASIC_TIERS, Charge, Counts, Tariff};
use serde::de::IgnoredAny;
use serde_json::Value;
use std::mem::take;

/// The statuses of a job whose usage is not final.
const PENDING: &str = "queued pending validating validating_files in_progress running rescheduling paused \
    requires_action finalizing cancelling";
/// The objects whose usage is the sum of several calls.
const SUMS: [&str; 3] = ["batch", "thread.run", "eval.run"];
/// A line of batch results wraps a result, which wraps a message.
const WRAPPERS: usize = 2;
/// A cost that the service states may exceed the charge by this factor, because services round it.
const ROUNDING: f64 = 1.01;

/// What the request contributes to the charge.
#[derive(Clone, Copy)]
pub(super) struct Terms<'q> {
    pub tariff: &'q Tariff,
    pub model: Option<&'q str>,
    pub bound: Option<&'q Bound>,
    pub is_batch: bool,
}

impl Terms<'_> {
    /// The prices for the requested model. A model that the policy gives no price costs no money.
    pub fn requested_tariff(self) -> Tariff {
        let lacks_price = self.model.is_some_and(|model| self.tariff.rates(model).is_none());
        if lacks_price { Tariff::default() } else { self.tariff.clone() }
    }
}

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
    /// The service tier, the speed and the region.
    tiers: [Value; 3],
    pub tools: Tools,
    nested: Nested,
    per_model_usage: Value,
    trained_tokens: Value,
    pub duration: Value,
}

pub(super) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// Keeps each count of an `earlier` usage that the `latest` one omits or lowers, also in its details.
fn keep_highest(latest: &mut Value, earlier: Value) {
    match (latest, earlier) {
        (Value::Object(latest), Value::Object(earlier)) => {
            for (name, value) in earlier {
                keep_highest(latest.entry(name).or_insert(Value::Null), value);
            }
        }
        (latest, earlier) if latest.is_null() || count(latest) < count(&earlier) => *latest = earlier,
        _ => {}
    }
}

impl Reported {
    /// Reads an object. Of an event that wraps one, only the type is kept.
    pub fn read(json: &[u8]) -> Option<Reported> {
        let mut fields: Object<'_> = serde_json::from_slice(json).ok()?;
        let r#type = fields.value("type");
        let mut nested = Nested::default();
        for _ in 0..WRAPPERS {
            let wrapper =
                ["message", "response", "result"].into_iter().find(|name| fields.field(name).0.starts_with('{'));
            if let Some(name) = wrapper.filter(|_| !fields.field("usage").is_set()) {
                let inner = fields.remove(name).get();
                nested.read(&fields);
                fields = inner;
            }
        }
        nested.read(&fields);
        let value = |name: &str| fields.value(name);
        let usage = value("usage");
        let tier = |name| Some(value(name)).filter(Value::is_string).unwrap_or_else(|| usage[name].clone());
        Some(Reported {
            r#type,
            tiers: ["service_tier", "speed", "inference_geo"].map(tier),
            tools: Tools::read(&fields),
            choices: fields.field("choices").get(),
            id: value("id"),
            object: value("object"),
            background: value("background"),
            usage,
            status: value("status"),
            model: value("model"),
            agent: value("agent"),
            nested,
            per_model_usage: value("per_model_usage"),
            trained_tokens: value("trained_tokens"),
            duration: value("duration"),
        })
    }

    /// Takes the model, the tiers and the tool calls from a later event. Any event may state them.
    pub fn add_conditions(&mut self, later: &mut Reported) {
        if later.is_pending() {
            later.tools.discard_counts();
        }
        self.tools.add(take(&mut later.tools));
        self.nested.add(take(&mut later.nested));
        for (known, stated) in self.tiers.iter_mut().zip(&mut later.tiers).chain([(&mut self.model, &mut later.model)])
        {
            if !stated.is_null() && *stated != "" {
                *known = stated.take();
            }
        }
    }

    /// Takes all of a later event. Counts are cumulative, and an event may have only some of them.
    pub fn add(&mut self, mut later: Reported) {
        self.add_conditions(&mut later);
        let Reported { usage: before, model, tiers, tools, nested, .. } = take(self);
        *self = Reported { model, tiers, tools, nested, ..later };
        if self.usage.is_object() {
            keep_highest(&mut self.usage, before);
        }
    }

    /// Whether the usage has one count, and neither the other nor a total that includes it.
    pub fn counts_only(&self, one: [&str; 2], other: [&str; 2]) -> bool {
        let read = |names: [&str; 2]| largest(names.map(|name| &self.usage[name]));
        read(one).is_some() && read(other).is_none() && count(&self.usage["total_tokens"]).is_none()
    }

    fn is_pending(&self) -> bool {
        PENDING.split(' ').any(|status| self.status == status)
    }

    /// The tiers that the reply states, or else those that the request has asked for.
    pub fn tiers<'t>(&'t self, bound: Option<&'t Bound>) -> [&'t str; 3] {
        std::array::from_fn(|at| self.tiers[at].as_str().unwrap_or(bound.map_or("", |bound| &bound.tiers[at])))
    }

    pub fn served_model(&self) -> Option<&str> {
        let names = [&self.model, &self.model["id"], &self.agent["model"], &self.agent["model"]["id"]];
        names.into_iter().find_map(Value::as_str)
    }

    /// Returns `None` if there is no final usage.
    pub fn charge(&self, terms: Terms<'_>) -> Option<Charge> {
        if self.is_pending() {
            return None;
        }
        let served = self.served_model();
        let mut charge =
            self.charge_as(terms.model.or(served), Terms { tariff: &terms.requested_tariff(), ..terms })?;
        // An alias or a router leads to another model. The policy may price the alias higher on purpose.
        if served.is_some_and(|served| terms.tariff.names(served)) {
            let actual = self.charge_as(served, terms)?;
            charge = if actual.money >= charge.money { actual } else { charge.rough_if(true) };
        }
        charge = charge.plus(self.nested_charge(terms));
        // A stated cost has no currency, so it can only cast doubt on the charge.
        let stated = self.usage["cost"].as_f64().or(self.usage["cost"]["total_cost"].as_f64());
        let is_higher = stated.is_some_and(|cost| cost * MONEY_UNIT as f64 > charge.money as f64 * ROUNDING);
        Some(charge.rough_if(is_higher && !terms.tariff.is_empty()))
    }

    /// The charge for the usage that the reply has besides its main one. It is due however the rest is charged.
    pub fn nested_charge(&self, terms: Terms<'_>) -> Charge {
        self.nested.charge(&self.usage, self.is_sum(), |usage| self.price(usage, None, terms))
    }

    fn is_sum(&self) -> bool {
        SUMS.iter().any(|object| self.object == *object) || !self.agent.is_null()
    }

    /// Prices a usage object from any part of the reply. `model` applies if the object names none.
    fn price(
        &self,
        usage: &Value,
        model: Option<&str>,
        Terms { tariff, bound, is_batch, .. }: Terms<'_>,
    ) -> Option<Charge> {
        let mut tiers = self.tiers(bound);
        if is_batch || self.object == "batch" {
            tiers[0] = "batch";
        }
        let model = usage["model"].as_str().or(usage["model_name"].as_str()).or(model);
        let Reading { counts, is_certain } = Reading::of(usage)?;
        let rates = model.and_then(|model| tariff.rates(model));
        let is_doubtful = rates.is_some_and(|rates| rates.is_doubtful(counts, self.is_sum()));
        Some(tariff.charge(model, counts, &tiers).rough_if(is_doubtful || !is_certain || has_unknown_counts(usage)))
    }

    fn charge_as(&self, model: Option<&str>, terms: Terms<'_>) -> Option<Charge> {
        let Terms { tariff, bound, .. } = terms;
        // A service may serve a request in another tier than the requested one.
        let is_unconfirmed =
            self.tiers[0].is_null() && !BASIC_TIERS.contains(&self.tiers(bound)[0]) && !tariff.is_empty();
        let price = |usage: &Value| self.price(usage, model, terms);
        let plain = |counts| tariff.charge(model, counts, &[]);
        // Anthropic's totals leave out compaction, advisors and declined attempts; the iterations have everything.
        let steps =
            self.usage["iterations"].as_array().or(self.per_model_usage.as_array()).map_or_default(Vec::as_slice);
        let has = |kind: &str| steps.iter().any(|step| step["type"] == kind);
        let total = (!has("message") && !has("fallback_message")).then_some(&self.usage);
        let tokens = steps.iter().chain(total).filter_map(price).reduce(Charge::plus);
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
        let fees = self.tools.fees(&self.usage, bound.map_or_default(|bound| bound.hosted), tariff, model);
        // A session can continue, and an attempt that was declined before any output is only sometimes billed.
        let is_rough =
            !self.agent.is_null() || (has("fallback_message") && steps.iter().any(|step| step["output_tokens"] == 0));
        Some(charge.plus(fees).rough_if(is_rough || is_unconfirmed))
    }
}
