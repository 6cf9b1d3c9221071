//! A destination's prices, and their arithmetic.

use crate::cost::{Amount, Price, Usage};
use crate::policy::Money;
use serde::{Deserialize, Deserializer};
use std::collections::BTreeMap;
use std::sync::Arc;

const MILLION: u64 = 1_000_000;
/// `Money` has nine decimals, also where it holds a tier's factor.
const FACTOR_ONE: u64 = crate::cost::MONEY_UNIT;
/// Several vendors raise their prices above this much input.
const LONG_TOKENS: u64 = 200_000;
/// The tokens assumed for a second of speech, and for its transcript.
pub(super) const AUDIO_TOKENS: u64 = 20;
pub(super) const TRANSCRIPT_TOKENS: u64 = 10;
/// The allowance for a generated image.
pub(super) const GENERATED_IMAGE_TOKENS: u64 = 16_000;
/// The service tiers, speeds and regions that have the basic prices.
pub(super) const BASIC_TIERS: [&str; 7] =
    ["", "auto", "default", "standard", "standard_only", "global", "not_available"];

/// Billable quantities. No token is in two of them.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Counts {
    pub input: u64,
    pub cached: u64,
    pub cache_write: u64,
    pub cache_write_long: u64,
    pub audio_input: u64,
    pub image_input: u64,
    pub output: u64,
    pub audio_output: u64,
    /// Tokens that a reply counts without saying of which kind they are.
    pub unexplained: u64,
    pub millis: u64,
    pub characters: u64,
    pub images: u64,
    pub searches: u64,
}

impl Counts {
    /// Input tokens of all kinds.
    pub fn context(self) -> u64 {
        sum([self.input, self.cached, self.cache_write, self.cache_write_long, self.audio_input, self.image_input])
    }

    /// All other tokens.
    pub fn generated(self) -> u64 {
        sum([self.output, self.audio_output, self.unexplained])
    }

    pub fn tokens(self) -> u64 {
        sum([self.context(), self.generated()])
    }
}

/// Priced quantities.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Charge {
    pub usage: Usage,
    pub money: u64,
    /// Whether a price or a quantity was assumed.
    pub is_rough: bool,
}

impl Charge {
    pub fn amount(self, bytes: u64) -> Amount {
        Amount { money: self.money, ..Price::default().of(bytes, self.usage) }
    }

    pub fn rough_if(self, is_rough: bool) -> Charge {
        Charge { is_rough: self.is_rough || is_rough, ..self }
    }

    pub fn plus(self, other: Charge) -> Charge {
        let usage = Usage {
            input: self.usage.input.saturating_add(other.usage.input),
            cached: self.usage.cached.saturating_add(other.usage.cached),
            output: self.usage.output.saturating_add(other.usage.output),
        };
        Charge { usage, money: self.money.saturating_add(other.money), is_rough: self.is_rough || other.is_rough }
    }
}

/// An entry of `prices` in the policy. The default is that of a model without a price.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(remote = "Self", default, deny_unknown_fields)]
pub(super) struct Rates {
    input: Option<Money>,
    cached: Option<Money>,
    output: Option<Money>,
    cache_write: Option<Money>,
    cache_write_long: Option<Money>,
    audio_input: Option<Money>,
    audio_output: Option<Money>,
    image_input: Option<Money>,
    pub characters: Option<Money>,
    pub minute: Option<Money>,
    pub image: Option<Money>,
    search: Option<Money>,
    tiers: BTreeMap<String, Money>,
    /// The model's context window, in tokens.
    pub context: Option<u64>,
    long: Option<Long>,
}

/// The prices of all tokens of a call that has more than `above` tokens of input.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
struct Long {
    above: u64,
    input: Money,
    output: Money,
    cached: Option<Money>,
    cache_write: Option<Money>,
    cache_write_long: Option<Money>,
}

impl<'de> Deserialize<'de> for Rates {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Rates, D::Error> {
        let rates = Rates::deserialize(from)?;
        // A reservation assumes that more input never costs less.
        if rates.long.is_some_and(|long| Some(long.input) < rates.input || Some(long.output) < rates.output) {
            let remedy = "`long` is cheaper than the basic price: write money for a million tokens, not a factor";
            return Err(serde::de::Error::custom(remedy));
        }
        if rates.long.zip(rates.context).is_some_and(|(long, context)| long.above >= context) {
            return Err(serde::de::Error::custom("`long` can never apply: set its `above` lower than `context`"));
        }
        let remedy = "set `input` and `output`, or one of `minute`, `characters` and `image`";
        rates.is_priced().then_some(rates).ok_or_else(|| serde::de::Error::custom(remedy))
    }
}

impl Rates {
    fn is_priced(&self) -> bool {
        self.input.and(self.output).or(self.minute).or(self.characters).or(self.image).is_some()
    }

    pub fn price(&self) -> Price {
        let each = |money: Option<Money>| money.map_or(0, |money| money.0.div_ceil(MILLION));
        let input = each(self.input);
        Price { input, cached: each(self.cached.or(self.input)).min(input), output: each(self.output) }
    }

    /// Whether the price of a long context may have been applied or left out wrongly.
    /// `is_sum` says that the counts are those of several calls, whose lengths are unknown.
    pub fn is_doubtful(&self, counts: Counts, is_sum: bool) -> bool {
        match self.long {
            Some(long) => is_sum && counts.context() > long.above,
            None => !is_sum && counts.generated() > 0 && counts.context() > LONG_TOKENS,
        }
    }

    /// A quantity without a price of its own gets the nearest one, and makes the charge rough.
    pub fn charge(&self, counts: Counts, tiers: &[&str]) -> Charge {
        if let Some(long) = self.long.filter(|long| counts.context() > long.above) {
            let Long { cached, cache_write, cache_write_long, .. } = long;
            let input = Some(long.input);
            let output = Some(long.output);
            let rates = Rates { input, output, cached, cache_write, cache_write_long, long: None, ..self.clone() };
            return rates.charge(counts, tiers);
        }
        let mut is_rough = false;
        let mut item = |count: u64, per: u64, price: Option<Money>, nearest: Option<Money>| {
            is_rough |= count > 0 && price.is_none();
            scale(count, price.or(nearest).map_or(0, |money| money.0), per)
        };
        let spoken = Usage { input: 60 * AUDIO_TOKENS, cached: 0, output: 60 * TRANSCRIPT_TOKENS };
        let mut money = sum([
            item(counts.input, MILLION, self.input, None),
            item(counts.cached, MILLION, self.cached.min(self.input), self.input),
            item(counts.cache_write, MILLION, self.cache_write, self.input),
            item(counts.cache_write_long, MILLION, self.cache_write_long, self.cache_write.or(self.input)),
            item(counts.audio_input, MILLION, self.audio_input, self.input),
            item(counts.image_input, MILLION, self.image_input, self.input),
            item(counts.output, MILLION, self.output, None),
            item(counts.audio_output, MILLION, self.audio_output, self.output),
            item(counts.unexplained, MILLION, None, self.output.max(self.input)),
            item(counts.characters, MILLION, self.characters, None),
            item(counts.millis, 60_000, self.minute, Some(Money(self.price().of(0, spoken).money))),
            item(counts.images, 1, self.image, None),
        ]);
        let fees = item(counts.searches, 1, self.search, None);
        for tier in tiers.iter().filter(|tier| !BASIC_TIERS.contains(tier)) {
            money = item(money, FACTOR_ONE, self.tiers.get(*tier).copied(), Some(Money(FACTOR_ONE)));
        }
        let usage = Usage {
            input: sum([
                counts.input,
                counts.cache_write,
                counts.cache_write_long,
                counts.audio_input,
                counts.image_input,
            ]),
            cached: counts.cached,
            output: counts.generated(),
        };
        Charge { usage, money: sum([money, fees]), is_rough: is_rough && self.is_priced() }
    }
}

fn scale(count: u64, price: u64, per: u64) -> u64 {
    (u128::from(count) * u128::from(price)).div_ceil(per.into()).try_into().unwrap_or(u64::MAX)
}

fn sum(numbers: impl IntoIterator<Item = u64>) -> u64 {
    numbers.into_iter().fold(0, u64::saturating_add)
}

/// The rates of a destination, by the start of a model's name. Clones share them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Tariff(Arc<BTreeMap<String, Rates>>);

impl<'de> Deserialize<'de> for Tariff {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Tariff, D::Error> {
        BTreeMap::deserialize(from).map(|rates| Tariff(Arc::new(rates)))
    }
}

impl Tariff {
    pub fn price(&self, model: &str) -> Option<Price> {
        self.rates(model).map(Rates::price)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn rates(&self, model: &str) -> Option<&Rates> {
        self.0.iter().rfind(|(start, _)| model.starts_with(start.as_str())).map(|(_, rates)| rates)
    }

    /// Whether an entry other than the one for all models applies to this model.
    pub(super) fn names(&self, model: &str) -> bool {
        self.0.keys().any(|start| !start.is_empty() && model.starts_with(start.as_str()))
    }

    /// If the model is unknown or has no price, the most expensive entry applies and the charge is rough.
    pub(super) fn charge(&self, model: Option<&str>, counts: Counts, tiers: &[&str]) -> Charge {
        if let Some(rates) = model.and_then(|model| self.rates(model)) {
            return rates.charge(counts, tiers);
        }
        let highest = self.0.values().map(|rates| rates.charge(counts, tiers)).max_by_key(|charge| charge.money);
        highest.map_or_else(|| Rates::default().charge(counts, tiers), |charge| charge.rough_if(charge.money > 0))
    }
}
