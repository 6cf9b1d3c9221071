//! The most that a request can cost. A token of text has at least one byte; other input gets an allowance.

use super::contains;
use super::endpoint::Endpoint;
use super::estimate::Bound;
use super::fields::{Fields, Hosted, Lazy};
use super::usage::Terms;
use crate::cost::{Account, Amount};
use crate::denial::Denial;
use crate::evidence::Declaration;
use crate::paths;
use crate::planted::Planted;
use crate::policy::{Destination, bounded_name};
use crate::tariff::{AUDIO_TOKENS, Charge, Counts, GENERATED_IMAGE_TOKENS, Rates, TRANSCRIPT_TOKENS, Tariff};
use serde::de::IgnoredAny;

/// Output tokens that are reserved if neither the request nor the policy has a limit.
const OUTPUT_TOKENS: u64 = 128_000;
/// No request reserves more output, so that sums of reservations cannot overflow.
const OUTPUT_TOKENS_MAX: u64 = 100_000_000;
/// Input tokens that destinations add on their own, for example to explain tools.
const ADDED_TOKENS: u64 = 1_000;
/// The context window of a model for which the policy states none: that of the vendors' large models.
const CONTEXT_TOKENS: u64 = 1_050_000;
/// The headroom for searches, if a request does not limit them.
const SEARCHES: u64 = 20;
/// The allowance for an input image. Vendors scale images down, so their length says little.
const IMAGE_TOKENS: u64 = 5_000;
/// The same for a large image at OpenAI, some of whose small models count many more tokens.
const IMAGE_TOKENS_MAX: u64 = 50_000;
/// The allowance for speaking one character.
const SPEECH_TOKENS: u64 = 6;
/// The length of a video whose request states none.
const VIDEO_SECONDS: u64 = 4;

/// How a request is billed. Its [`Reply`](crate::reply::Reply) needs this to compute the charge.
#[derive(Clone, Debug, Default)]
pub struct Quote {
    pub(super) endpoint: Endpoint,
    pub(super) tariff: Tariff,
    pub(super) model: Option<String>,
    /// Whether the destination has prices, but none for this model.
    pub(super) lacks_price: bool,
    /// The destination's name in the policy, and its address.
    pub(super) destination: String,
    pub(super) url: String,
    pub(super) bytes: u64,
    /// The reservation.
    pub(super) most: Charge,
    /// What the service's own tools may add to it.
    pub(crate) headroom: Amount,
    /// Whether the request selects a discount that no price of the policy has.
    pub(super) has_discount: bool,
    /// The charge, if the request alone determines it.
    pub(super) fixed: Option<Charge>,
    pub(super) bound: Option<Bound>,
    pub(crate) planted: Planted,
    pub(super) starts_job: bool,
    is_stored: bool,
    pub(crate) adds_usage: bool,
    /// Whether the reservation contains an allowance, and so is no strict bound.
    pub(crate) is_rough: bool,
    pub(super) gateway: Option<String>,
}

impl Quote {
    /// Sets the declaration's model, price and reservation. May change the payload to ask for usage.
    pub(crate) fn new(
        declared: &mut Declaration,
        rules: &Destination,
        path: &str,
        payload: &mut Vec<u8>,
        accounts: &[Account],
    ) -> Result<Quote, Denial> {
        let endpoint = Endpoint::of(&declared.method, path);
        let read = Fields::read(payload);
        let is_readable = read.is_some();
        let fields = read.unwrap_or_default();
        let model = fields.model().or_else(|| Fields::read(fields.batch().next()?)?.model());
        let price = model.as_ref().and_then(|model| rules.price(model));
        let budget = accounts.iter().find(|account| account.limit.tokens.min(account.limit.money) < u64::MAX);
        let needs_usage =
            endpoint == Endpoint::Completions && fields.stream == Some(true) && (price.is_some() || budget.is_some());
        // Strict services refuse the field, and a policy says so by dropping it.
        let asks = needs_usage && !paths::removes(&rules.drop, &["stream_options", "include_usage"]);
        let changed = asks.then(|| fields.asking_for_usage(payload)).flatten();
        let sent = changed.as_ref().unwrap_or(payload);
        declared.model = bounded_name(model.as_deref().unwrap_or_default());
        declared.price = price.unwrap_or_default();
        declared.most.bytes = sent.len() as u64;
        let needs_price = accounts.iter().any(|account| account.limit.money < u64::MAX);
        let estimator = Estimator {
            endpoint: &endpoint,
            rules,
            destination: &declared.destination,
            needs_price,
            has_budget: budget.is_some(),
        };
        let most = match &endpoint {
            free if free.is_free() || (*free == Endpoint::Text && sent.is_empty()) => Some(Most::default()),
            _ if !is_readable => None,
            Endpoint::MessageBatch => estimator.batch(&fields)?,
            _ => estimator.request(&fields, sent)?,
        };
        if let (None, Some(Account { name, .. })) = (&most, budget) {
            return Err(Denial::UnboundedCost { budget: name.clone(), remedy: remedy(is_readable, model.is_some()) });
        }
        let most = most.unwrap_or(Most::up_to(Charge::default().rough_if(!rules.prices.is_empty())));
        most.check_context(accounts)?;
        let headroom = estimator.headroom(&most, model.as_deref(), sent);
        let has_discount = fields.has_completion_window() && !rules.prices.is_empty();
        let Most { charge, is_fixed, bound, .. } = most;
        declared.most = charge.amount(declared.most.bytes);
        let is_job = matches!(endpoint, Endpoint::Job | Endpoint::Session | Endpoint::MessageBatch);
        let is_response = path.split('?').next().is_some_and(|path| path.trim_end_matches('/').ends_with("/responses"));
        let lacks_price = model.is_some() && price.is_none() && !rules.prices.is_empty() && !endpoint.is_free();
        let quote = Quote {
            is_stored: is_response || matches!(endpoint, Endpoint::Free | Endpoint::Continuation(_)),
            starts_job: is_job || (endpoint == Endpoint::Text && fields.background.get()),
            endpoint,
            tariff: rules.prices.clone(),
            model,
            lacks_price,
            destination: declared.destination.clone(),
            url: rules.url.0.clone(),
            bytes: declared.most.bytes,
            most: charge,
            headroom,
            has_discount,
            fixed: is_fixed.then_some(charge),
            bound,
            planted: Planted::default(),
            adds_usage: changed.is_some(),
            is_rough: charge.is_rough || lacks_price,
            gateway: None,
        };
        if let Some(changed) = changed {
            *payload = changed;
        }
        Ok(quote)
    }

    pub(super) fn terms(&self) -> Terms<'_> {
        Terms { tariff: &self.tariff, model: self.model.as_deref(), bound: self.bound.as_ref(), is_batch: false }
    }

    /// Whether the service may store the request, so that its placeholders can come back in a later reply.
    pub fn is_stored(&self) -> bool {
        self.is_stored || self.starts_job
    }

    /// Names the host and port at which the client reaches the gateway.
    ///
    /// Anthropic's clients fetch a batch's results from an address in the reply. It is pointed at the gateway, which
    /// would otherwise never see the batch's usage.
    #[must_use]
    pub fn reached_at(self, host: Option<&str>) -> Quote {
        let is_plain = |host: &&str| host.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.:[]".contains(&byte));
        let host = host.filter(|_| self.endpoint == Endpoint::BatchStatus).filter(is_plain);
        Quote { gateway: host.map(|host| format!("http://{host}/{}", self.destination)), ..self }
    }
}

/// How to give a limit to a request whose cost has none.
fn remedy(is_readable: bool, has_model: bool) -> &'static str {
    match (is_readable, has_model) {
        (false, _) => "send JSON or a form, with each field once",
        (true, false) => "name a `model`, or set the destination's `job_tokens`",
        (true, true) => "set the destination's `job_tokens`",
    }
}

#[derive(Default)]
struct Most {
    charge: Charge,
    /// Whether a successful call costs just this.
    is_fixed: bool,
    bound: Option<Bound>,
    /// Whether it includes [`CONTEXT_TOKENS`] for input that the request does not show.
    assumes_context: bool,
}

impl Most {
    fn up_to(charge: Charge) -> Most {
        Most { charge, ..Most::default() }
    }

    /// Refuses a call that the assumed context window keeps out of a budget for good. A 402 would not name the remedy.
    fn check_context(&self, accounts: &[Account]) -> Result<(), Denial> {
        match accounts.iter().find(|account| self.assumes_context && !self.charge.amount(0).fits(account.limit)) {
            Some(account) => Err(Denial::UnknownContext { budget: account.name.clone(), tokens: CONTEXT_TOKENS }),
            None => Ok(()),
        }
    }
}

/// Its methods return `None` for a request whose cost has no known limit.
struct Estimator<'e> {
    endpoint: &'e Endpoint,
    rules: &'e Destination,
    destination: &'e str,
    needs_price: bool,
    /// Whether a budget of tokens or money applies.
    has_budget: bool,
}

impl Estimator<'_> {
    fn batch(&self, batch: &Fields<'_>) -> Result<Option<Most>, Denial> {
        let mut sum = None;
        let mut assumes_context = false;
        for body in batch.batch() {
            let Some(fields) = Fields::read(body) else { return Ok(None) };
            let Some(most) = self.request(&fields, body)? else { return Ok(None) };
            sum = Some(most.charge.plus(sum.unwrap_or_default()));
            assumes_context |= most.assumes_context;
        }
        Ok(sum.map(|sum| Most { assumes_context, ..Most::up_to(sum) }))
    }

    /// An allowance for what the service's own tools add to a call. Nothing in a request bounds that.
    fn headroom(&self, most: &Most, model: Option<&str>, payload: &[u8]) -> Amount {
        let prices = &self.rules.prices;
        let none = Counts::default();
        let hosted: Hosted = most.bound.as_ref().map_or_default(|bound| bound.hosted);
        let has_context = most.assumes_context || model.and_then(|it| prices.rates(it)?.context).is_some();
        let input = if hosted.is_used && !has_context { CONTEXT_TOKENS } else { 0 };
        let searches = if hosted.has_unlimited_searches { SEARCHES } else { 0 };
        let mut headroom = prices.charge(model, Counts { input, searches, ..none }, &[]);
        if hosted.generates_images {
            let image = Counts { images: 1, output: GENERATED_IMAGE_TOKENS, ..none };
            headroom = headroom.plus(prices.charge(None, image, &[]));
        }
        // Any model may write an SVG.
        if (hosted.generates_images || *self.endpoint == Endpoint::Images) && contains(payload, "\"svg\"") {
            headroom = headroom.plus(prices.charge(None, Counts { output: OUTPUT_TOKENS, ..none }, &[]));
        }
        headroom.amount(0)
    }

    fn request(&self, fields: &Fields<'_>, payload: &[u8]) -> Result<Option<Most>, Denial> {
        let has_default = matches!(self.endpoint, Endpoint::Images);
        let model = fields.model().or(has_default.then(String::new));
        let prices = &self.rules.prices;
        let allowance = self.rules.job_tokens.map(|output| {
            Most::up_to(prices.charge(model.as_deref(), Counts { output, ..Counts::default() }, &[]).rough_if(true))
        });
        let Some(model) = model else { return Ok(allowance.filter(|_| !(self.needs_price && prices.is_empty()))) };
        let rates = prices.rates(&model);
        let unpriced = Rates::default();
        if rates.is_none() && self.needs_price {
            return Err(Denial::NoPrice { model: bounded_name(&model), destination: self.destination.to_owned() });
        }
        let rates = rates.unwrap_or(&unpriced);
        Ok(match self.endpoint {
            Endpoint::Text | Endpoint::Completions | Endpoint::Messages | Endpoint::MessageBatch => {
                Some(self.text(rates, fields, payload))
            }
            _ => self.media(rates, fields, payload.len() as u64).or(allowance).or_else(|| {
                // The length of the request says nothing about such work, so no budget can rely on it.
                (!self.has_budget).then(|| Most::up_to(self.text(rates, fields, payload).charge.rough_if(true)))
            }),
        })
    }

    fn media(&self, rates: &Rates, fields: &Fields<'_>, bytes: u64) -> Option<Most> {
        let none = Counts::default();
        let prompt = fields.prompt.0.len() as u64;
        let charge = |counts| rates.charge(counts, &[]);
        let fixed = |charge| Most { is_fixed: true, ..Most::up_to(charge) };
        let about = |counts| Most::up_to(charge(counts).rough_if(true));
        let characters = || fields.input.get::<String>().chars().count() as u64;
        let seconds = fields.audio_seconds();
        Some(match self.endpoint {
            Endpoint::Embeddings => Most::up_to(charge(Counts { input: bytes, ..none })),
            Endpoint::Speech if rates.characters.is_some() => {
                fixed(charge(Counts { characters: characters(), ..none }))
            }
            Endpoint::Speech => about(Counts { input: bytes, output: characters() * SPEECH_TOKENS, ..none }),
            Endpoint::Transcription if rates.minute.is_some() => about(Counts { millis: seconds * 1_000, ..none }),
            Endpoint::Transcription => about(Counts {
                input: prompt,
                audio_input: seconds * AUDIO_TOKENS,
                output: seconds * TRANSCRIPT_TOKENS,
                ..none
            }),
            Endpoint::Images if rates.image.is_some() => fixed(charge(Counts { images: fields.choices(), ..none })),
            Endpoint::Images => {
                let given = (fields.files.len() + fields.images.get::<Vec<IgnoredAny>>().len()) as u64;
                let output = fields.choices().saturating_mul(GENERATED_IMAGE_TOKENS).min(OUTPUT_TOKENS_MAX);
                about(Counts { input: prompt, image_input: given * IMAGE_TOKENS, output, ..none })
            }
            // Rough, because the video may still fail, and an edit does not state its length.
            Endpoint::Video if rates.minute.is_some() => {
                let seconds = fields.seconds.0.trim_matches('"').parse().unwrap_or(VIDEO_SECONDS);
                fixed(charge(Counts { millis: seconds.saturating_mul(1_000), ..none }).rough_if(true))
            }
            _ => return None,
        })
    }

    fn text(&self, rates: &Rates, fields: &Fields<'_>, payload: &[u8]) -> Most {
        let is_anthropic = matches!(self.endpoint, Endpoint::Messages | Endpoint::MessageBatch);
        let images = fields.image_lengths();
        let hosted = fields.hosted();
        let image =
            |length: u64| if is_anthropic { IMAGE_TOKENS } else { length.clamp(IMAGE_TOKENS, IMAGE_TOKENS_MAX) };
        let seen = images.iter().fold(payload.len() as u64 + ADDED_TOKENS, |sum, length| sum - length + image(*length));
        let has_unseen_input = fields.has_unseen_input(payload);
        let is_open = hosted.is_used || has_unseen_input;
        let assumes_context = self.has_budget && has_unseen_input && rates.context.is_none() && seen < CONTEXT_TOKENS;
        let input = rates.context.map_or(seen, |context| if is_open { context } else { seen.min(context) });
        let each = fields.output_limit().or(self.rules.output_tokens).unwrap_or(OUTPUT_TOKENS);
        let output = each.min(rates.context.unwrap_or(each)).saturating_mul(fields.choices()).min(OUTPUT_TOKENS_MAX);
        let rest = match fields.audio.is_set() {
            true => Counts { audio_output: output, searches: hosted.searches, ..Counts::default() },
            false => Counts { output, searches: hosted.searches, ..Counts::default() },
        };
        let [tier, speed, region] = [fields.service_tier, fields.speed, fields.inference_geo].map(Lazy::get::<String>);
        let tiers = [if *self.endpoint == Endpoint::MessageBatch { "batch" } else { &tier }, &speed, &region];
        // Any of these may apply to all of the input. OpenAI writes to its cache unasked.
        let writes = !is_anthropic || contains(payload, "\"cache_control\"");
        let writes_long = contains(payload, if is_anthropic { "\"1h\"" } else { "\"12h\"" });
        let has_audio = contains(payload, "\"input_audio\"");
        let dearest = |input| {
            let kinds = [
                writes.then_some(Counts { cache_write: input, ..rest }),
                writes_long.then_some(Counts { cache_write_long: input, ..rest }),
                has_audio.then_some(Counts { audio_input: input, ..rest }),
            ];
            let mut counts = Counts { input, ..rest };
            let mut charge = rates.charge(counts, &tiers);
            for kind in kinds.into_iter().flatten() {
                let money = rates.charge(kind, &tiers).money;
                if money > charge.money {
                    counts = kind;
                    charge.money = money;
                }
            }
            (counts, charge)
        };
        let (counts, shown) = dearest(input);
        let charge = if assumes_context { dearest(CONTEXT_TOKENS).1 } else { shown };
        let bound = Bound {
            counts,
            tiers: tiers.map(str::to_owned),
            choices: fields.choices(),
            hosted,
            is_stream: fields.stream == Some(true),
            assumes_context,
        };
        let is_rough = hosted.is_used || !images.is_empty() || (is_open && rates.context.is_none());
        Most { charge: charge.rough_if(is_rough), is_fixed: false, bound: Some(bound), assumes_context }
    }
}
