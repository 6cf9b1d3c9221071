//! Applies a policy to a request: whether it may leave, in what form, and the most that it can cost.
//!
//! This is a pure function. Senders call it before they ask the boundary, so a large payload holds up nobody else.

use super::chunks::Sample;
use super::cost::{Account, Usage};
use super::evidence::Declaration;
use super::message::{Release, Transmit};
use super::opaque::Uninspected;
use super::policy::{Destination, NAME_BYTES, Policy};
use super::reduction::Reducer;
use crate::planted::{Defect, Planted};
use component::To;
use contract::Wall;
use serde::Deserialize;
use std::collections::BTreeMap;

/// The longest address, in bytes. Evidence has all of it.
const URL_BYTES: usize = 1_024;
/// Output tokens that are reserved if neither the request nor the policy has a limit.
const OUTPUT_TOKENS: u64 = 128_000;
/// No reservation is larger, so that sums of them cannot overflow.
const OUTPUT_TOKENS_MAX: u64 = 100_000_000;
/// Endpoints that take a model, cost nothing and report no tokens.
const FREE: [&str; 3] = ["count_tokens", "input_tokens", "moderations"];
/// Input tokens that destinations add on their own, for example to explain tools.
const ADDED_TOKENS: u64 = 1_000;

/// What somebody wants to send.
#[derive(Clone, Copy, Debug, Default)]
pub struct Request<'r> {
    /// The destination's name in the policy.
    pub destination: &'r str,
    /// Who sends it.
    pub sender: &'r str,
    /// What for.
    pub purpose: &'r str,
    /// The HTTP method.
    pub method: &'r str,
    /// The path and the query below the destination's address: empty, or beginning with a slash.
    pub path: &'r str,
    /// The body.
    pub payload: &'r [u8],
    /// When.
    pub at: Wall,
}

/// A request after the policy has been applied.
#[derive(Clone, Debug)]
pub struct Prepared {
    /// What the evidence will say.
    pub declaration: Box<Declaration>,
    /// See [`Release::accounts`].
    pub accounts: Result<Vec<Account>, String>,
    /// What may leave.
    pub payload: Vec<u8>,
    /// The placeholder of each address. Only the sender keeps them, to restore the answer.
    pub placeholders: BTreeMap<String, String>,
    /// Whether the payload was changed to ask for a count of tokens, which its sender does not expect.
    pub adds_usage: bool,
}

/// The fields of the OpenAI and Anthropic interfaces that bound the cost.
#[derive(Default, Deserialize)]
struct Limits {
    model: Option<String>,
    max_tokens: Option<u64>,
    max_completion_tokens: Option<u64>,
    max_output_tokens: Option<u64>,
    n: Option<u64>,
    stream: Option<bool>,
}

/// A [`Prepared`] request, with further details for its evidence.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Examined {
    /// The request.
    pub prepared: Prepared,
    /// What leaves without inspection.
    pub uninspected: Uninspected,
}

/// Like [`examine`], without the details.
pub fn prepare(policy: &Policy, request: &Request<'_>, planted: Planted) -> Prepared {
    examine(policy, request, planted).prepared
}

/// Applies a policy to a request.
pub fn examine(policy: &Policy, request: &Request<'_>, planted: Planted) -> Examined {
    let declaration = Box::new(Declaration {
        at: request.at,
        sender: cut(request.sender),
        purpose: cut(request.purpose),
        destination: cut(request.destination),
        method: cut(request.method),
        policy: policy.version,
        wanted: request.payload.len() as u64,
        ..Declaration::default()
    });
    let prepared = Prepared {
        declaration,
        accounts: Ok(Vec::new()),
        payload: Vec::new(),
        placeholders: BTreeMap::new(),
        adds_usage: false,
    };
    let mut examined = Examined { prepared, uninspected: Uninspected::default() };
    examined.prepared.accounts = examined.admit(policy, request, planted);
    examined
}

fn cut(name: &str) -> String {
    name[..name.floor_char_boundary(NAME_BYTES)].replace(char::is_control, "")
}

impl Prepared {
    /// The question for a boundary.
    pub fn release(self, via: To<Transmit>) -> Release {
        Release { declaration: self.declaration, accounts: self.accounts, payload: self.payload.into(), via }
    }
}

impl Examined {
    fn admit(&mut self, policy: &Policy, request: &Request<'_>, planted: Planted) -> Result<Vec<Account>, String> {
        let declared = &mut *self.prepared.declaration;
        let rules = policy.rules(&declared.destination, &declared.sender, &declared.purpose)?;
        let accounts = policy.accounts(&declared.destination, &declared.sender, &declared.purpose, request.at)?;
        let mut reducer = Reducer::new(rules.trust, policy.salt.as_deref());
        let mut payload = reducer.payload(request.payload, rules)?;
        declared.url = url(rules, request.path, &mut reducer)?;
        let limits: Limits = serde_json::from_slice(&payload).unwrap_or_default();
        let endpoint = request.path.split('?').next().and_then(|path| path.rsplit('/').next()).unwrap_or_default();
        let is_metered =
            limits.model.as_ref().and_then(|model| rules.price(model)).is_some() || metered(&accounts).is_some();
        self.prepared.adds_usage =
            is_metered && endpoint == "completions" && limits.stream == Some(true) && add_usage(&mut payload);
        let evident = if planted.has(Defect::P73) { request.payload } else { &payload };
        declared.hash = *blake3::hash(evident).as_bytes();
        declared.removed = reducer.removed;
        declared.most.bytes = payload.len() as u64;
        estimate(declared, rules, limits, &accounts)?;
        if FREE.contains(&endpoint) {
            (declared.most.tokens, declared.most.money) = (0, 0);
        }
        declared.chunks = Sample::of(&payload);
        self.uninspected = reducer.uninspected;
        (self.prepared.payload, self.prepared.placeholders) = (payload, reducer.placeholders);
        Ok(accounts)
    }
}

/// An account that counts tokens or money.
fn metered(accounts: &[Account]) -> Option<&Account> {
    accounts.iter().find(|account| account.limit.tokens.min(account.limit.money) < u64::MAX)
}

/// OpenAI's streams report their tokens only on request. Adds that to a JSON object, unless it has options of its own.
fn add_usage(payload: &mut Vec<u8>) -> bool {
    let Some(fields) = payload.trim_ascii_end().strip_suffix(b"}") else { return false };
    let is_missing = memchr::memmem::find(fields, br#""stream_options""#).is_none();
    if is_missing {
        *payload = [fields, br#","stream_options":{"include_usage":true}}"#].concat();
    }
    is_missing
}

fn url(rules: &Destination, path: &str, reducer: &mut Reducer<'_>) -> Result<String, String> {
    let folders = path.split('?').next().unwrap_or_default().to_ascii_lowercase().replace("%2e", ".");
    if folders.contains("..") || !(folders.is_empty() || folders.starts_with('/')) {
        return Err("the path leads out of the destination's address".to_owned());
    }
    let url = format!("{}{}", rules.url.0, String::from_utf8_lossy(&reducer.text(path.as_bytes())));
    if url.len() > URL_BYTES {
        return Err(format!("the address is longer than {URL_BYTES} bytes: send the data in the body"));
    }
    Ok(url)
}

/// Sets the model, its price, and the most that the payload can cost. A token of text has at least one byte.
fn estimate(
    declared: &mut Declaration,
    rules: &Destination,
    limits: Limits,
    accounts: &[Account],
) -> Result<(), String> {
    let bytes = declared.most.bytes;
    let Some(model) = limits.model else {
        return match metered(accounts) {
            Some(Account { name, .. }) if bytes > 0 => Err(format!(
                "the budget `{name}` counts tokens or money, and the payload has no `model` with readable limits"
            )),
            _ => Ok(()),
        };
    };
    declared.model = cut(&model);
    declared.price = match rules.price(&model) {
        None if accounts.iter().any(|account| account.limit.money < u64::MAX) => {
            let Declaration { model, destination, .. } = declared;
            return Err(format!("the model `{model}` has no price: add one to [destinations.{destination}.prices]"));
        }
        price => price.unwrap_or_default(),
    };
    let each = limits.max_tokens.max(limits.max_completion_tokens).max(limits.max_output_tokens);
    let output = each.or(rules.output_tokens).unwrap_or(OUTPUT_TOKENS).saturating_mul(limits.n.unwrap_or(1).max(1));
    let usage = Usage { input: bytes + ADDED_TOKENS, cached: 0, output: output.min(OUTPUT_TOKENS_MAX) };
    declared.most = declared.price.of(bytes, usage);
    Ok(())
}
