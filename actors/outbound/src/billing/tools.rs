//! The fees for tools that the vendor runs.
//!
//! A count in the usage is what the vendor bills. Without one, the calls that the reply lists are charged. If the reply
//! has no such list either, nothing shows that the reserved fee was not due, so it stays.

use super::contains;
use super::fields::{Hosted, Lazy, Object};
use super::reading::{Reading, count, largest};
use crate::tariff::{Charge, Counts, GENERATED_IMAGE_TOKENS, Tariff};
use serde_json::Value;

/// The entry of `prices` for the image tool of the Responses API, whose usage names no model.
const IMAGE_TOOL: &str = "gpt-image";
/// The counters in `server_tool_use` and `tool_usage` that are charged here, or that cost only tokens.
const KNOWN_COUNTERS: [&str; 5] =
    ["web_search_requests", "web_fetch_requests", "tool_search_requests", "web_search", "image_gen"];
/// The tools of the Responses API whose calls cost only tokens. Any other tool may have a fee.
const FREE_TOOLS: [&str; 7] =
    ["function", "custom_tool", "computer", "local_shell", "apply_patch", "mcp", "tool_search"];
/// The fields in the usage of compatible services for which a policy has no price.
const UNPRICED_USAGE: [&str; 3] = ["/num_sources_used", "/citation_tokens", "/completion_tokens_details/image_tokens"];

/// What a reply has shown of the vendor's tools.
#[derive(Debug, Default)]
pub(super) struct Tools {
    /// The calls in the reply's own list; `None` if it has no list.
    listed: Option<Calls>,
    /// The calls whose events have passed. The last event of a stream may list them again.
    streamed: Calls,
    /// The searches that a stream has announced, and those that it has ended in any way.
    searches_begun: u64,
    searches_ended: u64,
    /// Whether a chat reply cites web pages, which is its only sign of a search.
    cites: bool,
    /// The field `tool_usage` of the Responses API.
    usage: Value,
}

#[derive(Clone, Copy, Debug, Default)]
struct Calls {
    searches: u64,
    images: u64,
    /// Whether an image was not generated. It has no price per image, but may have used tokens.
    has_failed_image: bool,
    /// Whether a search did not succeed, so that it may be free.
    has_failed_search: bool,
    /// Whether a tool ran whose fee a policy cannot state.
    has_unpriced: bool,
}

impl Calls {
    /// Reads an output item of OpenAI, or a content block of Anthropic.
    fn of(item: Lazy<'_>) -> Calls {
        let item: Object<'_> = item.get();
        let inner_type = |name| item.field(name).get::<Object<'_>>().word("type");
        let mut calls = Calls::default();
        match (item.word("type"), item.word("name")) {
            ("web_search_call", _) if ["open_page", "find_in_page", "find"].contains(&inner_type("action")) => {}
            ("web_search_call", _) | ("server_tool_use", "web_search") => {
                calls.searches = 1;
                calls.has_failed_search = !["", "completed"].contains(&item.word("status"));
            }
            ("web_search_tool_result", _) => calls.has_failed_search = inner_type("content").ends_with("error"),
            ("image_generation_call", _) if item.word("status") == "failed" => calls.has_failed_image = true,
            ("image_generation_call", _) => calls.images = 1,
            ("shell_call", _) => calls.has_unpriced = inner_type("environment").starts_with("container"),
            ("server_tool_use", name) => {
                calls.has_unpriced = !["web_fetch", "advisor", "tool_search"].iter().any(|free| name.starts_with(free));
            }
            (kind, _) => {
                let is_routers_tool = kind.contains(':');
                calls.has_unpriced =
                    kind.strip_suffix("_call").map_or(is_routers_tool, |tool| !FREE_TOOLS.contains(&tool));
            }
        }
        calls
    }

    fn merge(self, other: Calls, with: fn(u64, u64) -> u64) -> Calls {
        Calls {
            searches: with(self.searches, other.searches),
            images: with(self.images, other.images),
            has_failed_image: self.has_failed_image || other.has_failed_image,
            has_failed_search: self.has_failed_search || other.has_failed_search,
            has_unpriced: self.has_unpriced || other.has_unpriced,
        }
    }

    fn plus(self, other: Calls) -> Calls {
        self.merge(other, u64::saturating_add)
    }
}

impl Tools {
    /// Reads a reply, or one of its events.
    pub fn read(object: &Object<'_>) -> Tools {
        let list = ["output", "content"].into_iter().find_map(|name| object.field(name).get::<Option<Vec<Lazy<'_>>>>());
        let mut tools = Tools {
            listed: list.map(|items| items.into_iter().map(Calls::of).fold(Calls::default(), Calls::plus)),
            cites: contains(object.field("choices").0.as_bytes(), "\"url_citation\"")
                || object.has_items("citations")
                || object.has_items("search_results"),
            usage: object.value("tool_usage"),
            ..Tools::default()
        };
        let item = object.field("item");
        let searches = || u64::from(item.get::<Object<'_>>().word("type") == "web_search_call");
        match object.word("type") {
            "response.output_item.added" => tools.searches_begun = searches(),
            "response.output_item.done" => {
                tools.searches_ended = searches();
                tools.streamed = Calls::of(item);
            }
            "content_block_start" => tools.streamed = Calls::of(object.field("content_block")),
            _ => {}
        }
        // An assistant's run names its tools, but not their calls.
        if object.word("object") == "thread.run" {
            let offered: Vec<Object<'_>> = object.field("tools").get();
            tools.streamed.has_unpriced = offered.iter().any(|tool| tool.word("type") != "function");
        }
        tools
    }

    /// Adds what a later event shows.
    pub fn add(&mut self, later: Tools) {
        self.listed = later.listed.or(self.listed);
        self.streamed = self.streamed.plus(later.streamed);
        self.searches_begun += later.searches_begun;
        self.searches_ended += later.searches_ended;
        self.cites |= later.cites;
        if !later.usage.is_null() {
            self.usage = later.usage;
        }
    }

    /// Forgets the counts of a response that is still running, because they say nothing about its end.
    pub fn discard_counts(&mut self) {
        self.usage.take();
    }

    fn calls(&self) -> Calls {
        let searches = self.searches_begun.saturating_sub(self.searches_ended);
        let streamed = self.streamed.plus(Calls { searches, ..Calls::default() });
        streamed.merge(self.listed.unwrap_or_default(), u64::max)
    }

    fn billed_searches(&self, usage: &Value) -> Option<u64> {
        let requests = &usage["server_tool_use"]["web_search_requests"];
        largest([requests, &self.usage["web_search"]["num_requests"], &usage["num_search_queries"]])
    }

    /// The most searches that an incomplete reply has shown.
    pub fn searches_so_far(&self, usage: &Value) -> u64 {
        self.calls().searches.max(self.billed_searches(usage).unwrap_or(0))
    }

    /// The fees of a complete reply with this `usage`, to a request that has `offered` these tools.
    pub fn fees(&self, usage: &Value, offered: Hosted, tariff: &Tariff, model: Option<&str>) -> Charge {
        let calls = self.calls();
        let is_listed = (self.listed.is_some() && !offered.searches_without_tool) || calls.searches > 0;
        let (searches, is_assumed) = match self.billed_searches(usage) {
            // A zero beside successful searches may be a default, or from before they ran.
            Some(0) if calls.searches > 0 && !calls.has_failed_search => (calls.searches, true),
            Some(billed) => (billed, false),
            None if is_listed => (calls.searches, calls.has_failed_search),
            None => (offered.searches.max(self.cites.into()), offered.searches > 0 || self.cites),
        };
        let mut counters = [&usage["server_tool_use"], &self.usage].into_iter().filter_map(Value::as_object).flatten();
        let has_unpriced = calls.has_unpriced
            || (offered.has_other_fees && !is_listed)
            || counters.any(|(name, value)| !KNOWN_COUNTERS.contains(&name.as_str()) && is_positive(value))
            || UNPRICED_USAGE.iter().any(|path| usage.pointer(path).is_some_and(is_positive));
        let fees = tariff.charge(model, Counts { searches, ..Counts::default() }, &[]);
        fees.plus(self.image_fees(tariff)).rough_if((is_assumed || has_unpriced) && !tariff.is_empty())
    }

    /// The cost of the images that the reply has generated so far.
    pub fn image_fees(&self, tariff: &Tariff) -> Charge {
        let price = |counts| tariff.charge(Some(IMAGE_TOOL), counts, &[]);
        let Calls { images, has_failed_image, .. } = self.calls();
        let reading = Reading::of(&self.usage["image_gen"]);
        // Only a count of zero shows that a failure was free.
        let is_free = reading.as_ref().is_some_and(|reading| reading.counts.tokens() == 0);
        let may_cost_more = has_failed_image && !is_free && !tariff.is_empty();
        let reading = reading.filter(|_| !is_free);
        let reported = reading.map(|reading| price(reading.counts).rough_if(!reading.is_certain));
        if images > 0 && tariff.rates(IMAGE_TOOL).is_some_and(|rates| rates.image.is_some()) {
            return Charge {
                usage: reported.unwrap_or_default().usage,
                ..price(Counts { images, ..Counts::default() }).rough_if(may_cost_more)
            };
        }
        let allowance = Counts { output: images.saturating_mul(GENERATED_IMAGE_TOKENS), ..Counts::default() };
        reported.unwrap_or_else(|| price(allowance).rough_if(images > 0 || may_cost_more))
    }
}

/// Whether a value is a count above zero, or an object that contains one.
pub(super) fn is_positive(value: &Value) -> bool {
    value.as_object().map_or(count(value) > Some(0), |fields| fields.values().any(is_positive))
}
