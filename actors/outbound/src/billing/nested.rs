//! Finds the usage that a reply has besides its main one, at any depth.
//!
//! `svg_usage` is billed separately. Of any other such field, nothing shows whether the main usage includes it. So it is
//! charged too, unless it repeats the main counts, and the charge is an estimate.

use super::contains;
use super::fields::{Lazy, Object};
use super::reading::Reading;
use super::tools::is_positive;
use crate::tariff::Charge;
use serde_json::Value;
use std::collections::BTreeMap;

/// The deepest nesting that is searched, and the most usage objects that are kept. Beyond them, the charge is an estimate.
const DEPTH_MAX: usize = 8;
const PARTS_MAX: usize = 1_024;
/// Fields whose content the client or the model has written.
const FOREIGN: [&str; 10] =
    ["input", "arguments", "args", "metadata", "tools", "text", "instructions", "prompt", "schema", "parsed"];
/// Fields of the reply's own `usage` and `tool_usage` that are charged elsewhere.
const CHARGED: [&str; 3] = ["iterations", "image_gen", "web_search"];

/// The usage objects of a reply, or of one of its events.
#[derive(Debug, Default)]
pub(super) struct Nested {
    /// Those in the reply's list of output items or content blocks.
    listed: Vec<Part>,
    /// Those in the items whose events have passed. The last event of a stream may list them again.
    streamed: Vec<Part>,
    /// The others, by their path. A later event replaces them.
    elsewhere: BTreeMap<String, Part>,
    /// Whether the reply has or lacks usage in a way that cannot be priced.
    has_unpriced: bool,
}

#[derive(Debug)]
struct Part {
    usage: Value,
    /// Whether it is known to be billed in addition to the main usage.
    is_separate: bool,
}

/// A search of one field.
#[derive(Default)]
struct Search {
    found: Vec<(String, Part)>,
    has_unpriced: bool,
}

impl Nested {
    /// Reads a reply, an event, or the wrapper of one.
    pub fn read(&mut self, object: &Object<'_>) {
        // The item comes again when it is done.
        if object.word("type") == "response.output_item.added" {
            return;
        }
        self.has_unpriced |= object.has_items("data") && lacks_svg_usage(object);
        for (name, _) in object.fields() {
            let mut search = Search::default();
            match name {
                "usage" | "tool_usage" => search.own_usage(name, &object.value(name)),
                "per_model_usage" => {}
                _ => search.field(object, name, object.field("index").0, 0),
            }
            self.has_unpriced |= search.has_unpriced;
            match name {
                "output" | "content" => self.listed.extend(search.found.into_iter().map(|(_, part)| part)),
                "item" | "content_block" => self.streamed.extend(search.found.into_iter().map(|(_, part)| part)),
                _ => self.elsewhere.extend(search.found),
            }
        }
    }

    /// Adds what a later event shows.
    pub fn add(&mut self, later: Nested) {
        self.has_unpriced |= later.has_unpriced;
        if !later.listed.is_empty() {
            self.listed = later.listed;
        }
        self.streamed.extend(later.streamed);
        self.elsewhere.extend(later.elsewhere);
        self.has_unpriced |= self.streamed.len().max(self.elsewhere.len()) > PARTS_MAX;
        self.streamed.truncate(PARTS_MAX);
        while self.elsewhere.len() > PARTS_MAX {
            self.elsewhere.pop_last();
        }
    }

    /// The charge besides that for the `main` usage. If that is a sum of several calls, it includes their usage.
    pub fn charge(&self, main: &Value, is_sum: bool, price: impl Fn(&Value) -> Option<Charge>) -> Charge {
        let sizes = |usage: &Value| Reading::of(usage).map(|it| (it.counts.context(), it.counts.generated()));
        let sum = |parts: &mut dyn Iterator<Item = &Part>| {
            let due = parts.filter(|part| part.is_separate || !(is_sum || sizes(&part.usage) == sizes(main)));
            let charges = due.filter_map(|part| Some(price(&part.usage)?.rough_if(!part.is_separate)));
            charges.fold(Charge::default(), Charge::plus)
        };
        let [listed, streamed] = [&self.listed, &self.streamed].map(|parts| sum(&mut parts.iter()));
        let items = std::cmp::max_by_key(streamed, listed, |charge| (charge.money, charge.amount(0).tokens));
        items.plus(sum(&mut self.elsewhere.values())).rough_if(self.has_unpriced)
    }
}

impl Search {
    /// Searches the reply's `usage` or `tool_usage` for objects that the main charge leaves out.
    fn own_usage(&mut self, path: &str, usage: &Value) {
        for (name, value) in usage.as_object().into_iter().flatten().filter(|(name, _)| !CHARGED.contains(&&***name)) {
            let has_counts = self.counts(&format!("{path}/{name}"), name, value);
            self.has_unpriced |= is_usage(name) && !has_counts && is_positive(value);
        }
    }

    fn field(&mut self, object: &Object<'_>, name: &str, path: &str, depth: usize) {
        let field = object.field(name);
        if FOREIGN.contains(&name) || !field.0.starts_with(['{', '[']) {
            return;
        }
        if !is_usage(name) {
            return self.container(field, &format!("{path}/{name}"), depth + 1);
        }
        // It is null only if it is too long to read.
        let usage = object.value(name);
        let has_counts = self.counts(&format!("{path}/{name}"), name, &usage);
        self.has_unpriced |= !has_counts && (usage.is_null() || is_positive(&usage));
    }

    fn container(&mut self, json: Lazy<'_>, path: &str, depth: usize) {
        // Nearly all replies end here, without being parsed again.
        if !json.0.starts_with(['{', '['])
            || !["usage", "Usage", "\"svg\""].iter().any(|it| contains(json.0.as_bytes(), it))
        {
            return;
        }
        if depth > DEPTH_MAX {
            // The closing quote of a name is not escaped.
            self.has_unpriced |= contains(json.0.as_bytes(), "usage\"");
        } else if json.0.starts_with('[') {
            for (index, item) in json.get::<Vec<Lazy<'_>>>().into_iter().enumerate() {
                self.container(item, &format!("{path}/{index}"), depth + 1);
            }
        } else {
            let object: Object<'_> = json.get();
            let is_image = object.word("type") == "image_generation_call";
            self.has_unpriced |= is_image && object.word("status") == "completed" && lacks_svg_usage(&object);
            for (name, _) in object.fields() {
                self.field(&object, name, path, depth);
            }
        }
    }

    /// Collects the objects with counts of tokens in a value. Returns whether there are any.
    fn counts(&mut self, path: &str, name: &str, value: &Value) -> bool {
        // Details break down counts that are charged as a whole.
        if name.ends_with("_details") {
            return false;
        }
        let reading = Reading::of(value);
        if reading.as_ref().is_some_and(|reading| reading.counts.tokens() > 0) {
            let part = Part { usage: value.clone(), is_separate: name == "svg_usage" };
            self.found.push((path.to_owned(), part));
            self.has_unpriced |= self.found.len() > PARTS_MAX;
            self.found.truncate(PARTS_MAX);
            return true;
        }
        let mut has_counts = reading.is_some();
        for (inner, value) in value.as_object().into_iter().flatten() {
            has_counts |= self.counts(&format!("{path}/{inner}"), inner, value);
        }
        for (index, value) in value.as_array().into_iter().flatten().enumerate() {
            has_counts |= self.counts(&format!("{path}/{index}"), name, value);
        }
        has_counts
    }
}

fn is_usage(name: &str) -> bool {
    name.contains("usage") || name.contains("Usage")
}

fn lacks_svg_usage(image: &Object<'_>) -> bool {
    image.word("output_format") == "svg" && !image.field("svg_usage").is_set()
}
