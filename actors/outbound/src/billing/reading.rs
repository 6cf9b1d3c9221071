//! Turns a usage object into counts of tokens.
//!
//! Services disagree on whether cache reads, cache writes and reasoning are part of the two main counts. If one reading
//! adds up to `total_tokens`, it is right. Otherwise each field has its vendor's meaning, and doubt counts upwards.

use crate::tariff::Counts;
use serde_json::Value;

/// The names of the two main counts.
pub(super) const INPUT: [&str; 2] = ["prompt_tokens", "input_tokens"];
pub(super) const OUTPUT: [&str; 2] = ["completion_tokens", "output_tokens"];

/// The other counts of a usage object that are charged, or that are part of one that is.
const KNOWN_COUNTS: &str = "total_tokens reasoning_tokens cached_tokens prompt_cache_hit_tokens prompt_cache_miss_tokens \
    cache_read_input_tokens cache_creation_input_tokens audio_tokens text_tokens num_search_queries";
/// The endings of fields that count something other than tokens.
const UNITS: [&str; 7] = ["_requests", "_calls", "_queries", "_searches", "_units", "_images", "_characters"];

/// The tokens of a usage object, by kind.
pub(super) struct Reading {
    pub counts: Counts,
    /// Whether the object allows no other reading.
    pub is_certain: bool,
}

impl Reading {
    /// Returns `None` if the object has no count of tokens.
    pub fn of(usage: &Value) -> Option<Reading> {
        let total = count(&usage["total_tokens"]);
        let stated = Stated::of(usage).or(total.map(|_| Stated::default()))?;
        let usual = stated.usual();
        let mut matching = stated.readings().filter(|counts| Some(counts.tokens()) == total);
        let reading = match matching.next() {
            _ if Some(usual.tokens()) == total && stated.details_fit() => Reading { counts: usual, is_certain: true },
            Some(counts) => Reading { counts, is_certain: matching.all(|other| other.output == counts.output) },
            None => {
                // A service that mixes the names of two vendors may follow the rule of either.
                let beside = usual.context().saturating_sub(stated.input);
                let is_mixed = !usage["prompt_tokens"].is_null() && (1..=usual.input).contains(&beside);
                let unexplained = total.unwrap_or(0).saturating_sub(usual.tokens());
                let is_certain = total.is_none() && stated.details_fit() && !is_mixed;
                Reading { counts: Counts { unexplained, ..usual }, is_certain }
            }
        };
        Some(Reading { counts: subdivide(reading.counts, usage), ..reading })
    }
}

/// The numbers of a usage object, which may overlap.
#[derive(Clone, Copy, Default)]
struct Stated {
    input: u64,
    output: u64,
    reasoning: u64,
    reads: CacheTokens,
    writes: CacheTokens,
}

/// Cache reads or cache writes, as each vendor's fields state them.
#[derive(Clone, Copy, Default)]
struct CacheTokens {
    /// OpenAI counts these as part of the input.
    within: u64,
    /// Anthropic counts these in addition to the input.
    beside: u64,
}

impl CacheTokens {
    fn count(self) -> u64 {
        self.within.max(self.beside)
    }
}

impl Stated {
    fn of(usage: &Value) -> Option<Stated> {
        let [input, output] = [INPUT, OUTPUT].map(|names| largest(names.map(|name| &usage[name])));
        input.or(output)?;
        let details = input_details(usage);
        let reasoning = [&usage["completion_tokens_details"], &usage["output_tokens_details"], usage];
        let reads = [&details["cached_tokens"], &usage["cached_tokens"], &usage["prompt_cache_hit_tokens"]];
        let writes = [
            &details["cache_write_tokens"],
            &details["cache_creation_tokens"],
            &usage["prompt_tokens_details"]["cache_creation_input_tokens"],
        ];
        let [short, long] = ["ephemeral_5m_input_tokens", "ephemeral_1h_input_tokens"]
            .map(|name| number(&usage["cache_creation"][name]));
        Some(Stated {
            input: input.unwrap_or(0),
            output: output.unwrap_or(0),
            reasoning: largest(reasoning.map(|details| &details["reasoning_tokens"])).unwrap_or(0),
            reads: CacheTokens {
                within: largest(reads).unwrap_or(0),
                beside: number(&usage["cache_read_input_tokens"]),
            },
            writes: CacheTokens {
                within: largest(writes).unwrap_or(0),
                beside: number(&usage["cache_creation_input_tokens"]).max(short.saturating_add(long)),
            },
        })
    }

    /// Whether each main count is large enough for the details that should be part of it.
    fn details_fit(self) -> bool {
        self.reasoning <= self.output && self.reads.within.saturating_add(self.writes.within) <= self.input
    }

    /// Gives each field its vendor's meaning, except that a detail that exceeds its whole is counted beside it.
    fn usual(self) -> Counts {
        let without = |whole: u64, part| whole.checked_sub(part).unwrap_or(whole);
        let input = without(without(self.input, self.reads.within), self.writes.within);
        self.counts(input, if self.reasoning > self.output { self.reasoning } else { 0 })
    }

    /// Lists every possible reading. Those with more output, which cost more, come first.
    fn readings(self) -> impl Iterator<Item = Counts> {
        let [reads, writes] = [self.reads, self.writes].map(CacheTokens::count);
        let inputs = [0, reads, writes, reads.saturating_add(writes)].map(|within| self.input.checked_sub(within));
        let added = [Some(self.reasoning), (self.reasoning <= self.output).then_some(0)].into_iter().flatten();
        added.flat_map(move |added| inputs.into_iter().flatten().map(move |input| self.counts(input, added)))
    }

    fn counts(self, input: u64, added_output: u64) -> Counts {
        let output = self.output.saturating_add(added_output);
        Counts { input, cached: self.reads.count(), cache_write: self.writes.count(), output, ..Counts::default() }
    }
}

/// Moves the tokens that have prices of their own out of the counts that include them.
fn subdivide(mut counts: Counts, usage: &Value) -> Counts {
    let take = |whole: &mut u64, part: &Value| {
        let part = number(part).min(*whole);
        *whole -= part;
        part
    };
    let details = input_details(usage);
    counts.cache_write_long = take(&mut counts.cache_write, &usage["cache_creation"]["ephemeral_1h_input_tokens"])
        + take(&mut counts.cache_write, &details["cache_write_tokens_details"]["ttl_12h_tokens"]);
    counts.audio_input = take(&mut counts.input, &details["audio_tokens"]);
    // Only image models have a separate price for images, and only they use this field.
    counts.image_input = take(&mut counts.input, &usage["input_tokens_details"]["image_tokens"]);
    let audio = ["completion_tokens_details", "output_tokens_details"].map(|name| &usage[name]["audio_tokens"]);
    counts.audio_output = take(&mut counts.output, &largest(audio).into());
    counts
}

/// Whether a usage object counts something that no [`Reading`] has. A total includes tokens of any name.
pub(super) fn has_unknown_counts(usage: &Value) -> bool {
    let is_known = |name: &str| INPUT.into_iter().chain(OUTPUT).chain(KNOWN_COUNTS.split(' ')).any(|it| it == name);
    let has_total = count(&usage["total_tokens"]).is_some();
    let is_count =
        |name: &str| UNITS.iter().any(|unit| name.ends_with(unit)) || (name.ends_with("_tokens") && !has_total);
    usage.as_object().into_iter().flatten().any(|(name, value)| is_count(name) && !is_known(name) && number(value) > 0)
}

fn input_details(usage: &Value) -> &Value {
    let details = ["prompt_tokens_details", "input_tokens_details", "input_token_details"].map(|name| &usage[name]);
    details.into_iter().find(|details| details.is_object()).unwrap_or(usage)
}

/// Some compatible services write counts as `50.0` or `"50"`.
pub(super) fn count(value: &Value) -> Option<u64> {
    let loose = || value.as_f64().or_else(|| value.as_str()?.parse().ok()).filter(|number| *number >= 0.0);
    value.as_u64().or_else(|| Some(loose()?.ceil() as u64))
}

fn number(value: &Value) -> u64 {
    count(value).unwrap_or(0)
}

pub(super) fn largest<const N: usize>(values: [&Value; N]) -> Option<u64> {
    values.into_iter().filter_map(count).max()
}
