//! The policy: a TOML file of destinations, senders and budgets. The book's chapter *Gateway reference* lists its keys.
//!
//! A destination that the file does not name gets nothing.

use super::cost::{Account, Amount, MONEY_UNIT, Price};
use super::coverage::{Coverage, Origin, Period, Rule, Scope, account_name, name_hash};
use super::opaque::Opaque;
use super::paths;
use super::tariff::Tariff;
use contract::Wall;
use serde::Deserialize;
use serde::de::IgnoredAny;
use std::collections::BTreeMap;
use toml::Spanned;

/// The longest name of a destination, sender, purpose, budget or model, in bytes.
pub const NAME_BYTES: usize = 100;
/// The most budgets that one transmission may be charged to.
const ACCOUNTS_MAX: usize = 8;
/// The most names in the lists of one budget, so that a reservation fits into a message.
const BUDGET_NAMES_MAX: usize = 5_000;

/// A policy.
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Policy {
    /// Its number, which grows with each change. Evidence names it.
    pub version: u64,
    /// A secret from which placeholders are derived. Without it they are numbered within each payload.
    pub salt: Option<String>,
    /// Whether a gateway without `senders` serves everyone who can reach it, and not only its owner.
    #[serde(default)]
    pub open: bool,
    /// The destinations, by name.
    #[serde(default)]
    pub destinations: BTreeMap<Name, Destination>,
    /// The senders that are recognised by their keys.
    #[serde(default)]
    pub senders: BTreeMap<Name, Sender>,
    #[serde(default)]
    budgets: BTreeMap<Name, Spanned<Budget>>,
}

/// The rules for a destination.
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Destination {
    /// The base address.
    pub url: Url,
    /// How far it is trusted.
    #[serde(default)]
    pub trust: Trust,
    /// Paths of JSON fields that are dropped. Items of a list have the path of the list.
    #[serde(default)]
    pub drop: Vec<String>,
    /// Headers that are passed on beside the usual ones.
    #[serde(default)]
    pub headers: Vec<String>,
    /// The environment variable with the key that replaces the sender's own.
    pub key_env: Option<String>,
    /// The output tokens to reserve for a request that sets no limit.
    pub output_tokens: Option<u64>,
    /// The kinds of opaque content that may leave. Without a list, the trust class decides.
    pub(super) uninspected: Option<Vec<Opaque>>,
    purposes: Only,
    senders: Only,
    #[serde(default)]
    pub(super) prices: Tariff,
    /// The tokens to reserve for work whose request names no model or size.
    pub(super) job_tokens: Option<u64>,
}

/// A trust class. Secrets are removed in all of them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Trust {
    /// It may see e-mail addresses and telephone numbers.
    Own,
    /// It gets placeholders for them.
    Contracted,
    /// It also gets no binary files, which cannot be read in full.
    #[default]
    Public,
}

/// A sender with a key.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Sender {
    /// The hash of its key.
    pub key_sha256: Sha256,
    /// The only purpose that it may send for. Without one, its requests name theirs.
    pub purpose: Option<Name>,
}

#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
struct Budget {
    bytes: Option<u64>,
    tokens: Option<u64>,
    money: Option<Money>,
    per: Option<Period>,
    destinations: Only,
    purposes: Only,
    senders: Only,
}

/// The names that something applies to; all if there is no list.
type Only = Option<Vec<Spanned<Name>>>;

fn has(only: &Only, name: &str) -> bool {
    only.as_ref().is_none_or(|names| names.iter().any(|known| known.get_ref().0 == name))
}

fn is_empty(only: &Only) -> bool {
    only.as_ref().is_some_and(Vec::is_empty)
}

fn listed(only: &Only) -> impl Iterator<Item = &Name> {
    only.iter().flatten().map(Spanned::get_ref)
}

/// Declares a value that is checked while the file is parsed, so that the parser can name its line.
macro_rules! checked {
    ($(#[$doc:meta])* $name:ident($inner:ty) from $raw:ty, $check:expr, $remedy:literal) => {
        $(#[$doc])*
        #[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub struct $name(pub $inner);

        impl<'de> Deserialize<'de> for $name {
            fn deserialize<D: serde::Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
                let check: fn($raw) -> Option<$inner> = $check;
                check(<$raw>::deserialize(from)?).map($name).ok_or_else(|| serde::de::Error::custom($remedy))
            }
        }
    };
}

checked! {
    /// A name; see [`is_name`].
    Name(String) from String, |name| is_name(&name).then_some(name),
    "write a name of letters, digits and -_.@ that starts with a letter or a digit"
}
checked! {
    /// A scheme, a host and perhaps a path, without a slash at the end.
    Url(String) from String, |url| is_url(&url).then(|| url.trim_end_matches('/').to_owned()),
    "write the scheme, the host and perhaps a path, as \"https://api.example.com\""
}
checked! {
    /// A SHA-256 hash.
    Sha256([u8; 32]) from String, |hex| data_encoding::HEXLOWER_PERMISSIVE.decode(hex.as_bytes()).ok()?.try_into().ok(),
    "write the 64 digits that `printf %s KEY | sha256sum` prints"
}
checked! {
    /// See [`MONEY_UNIT`].
    #[derive(Copy)]
    Money(u64) from f64, |money| (0.0..=1e9).contains(&money).then(|| (money * MONEY_UNIT as f64).round() as u64),
    "write an amount from 0 to a billion, such as 2.50"
}

impl std::borrow::Borrow<str> for Name {
    fn borrow(&self) -> &str {
        &self.0
    }
}

/// Whether a text can name a destination, sender, purpose or budget. Such names need no escaping in paths or reports.
pub fn is_name(text: &str) -> bool {
    let is_plain = text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.@".contains(&byte));
    is_plain && text.len() <= NAME_BYTES && text.starts_with(|first: char| first.is_ascii_alphanumeric())
}

/// A client's name for something, shortened to [`NAME_BYTES`] and without control characters.
pub(super) fn bounded_name(name: &str) -> String {
    name[..name.floor_char_boundary(NAME_BYTES)].replace(char::is_control, "")
}

fn is_url(text: &str) -> bool {
    let rest = text.strip_prefix("https://").or(text.strip_prefix("http://")).unwrap_or_default();
    let is_plain = rest.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.~:/[]".contains(&byte));
    is_plain && rest.starts_with(|first| first != '/' && first != ':')
}

/// An error in a policy file.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line}: {message}")]
pub struct PolicyError {
    /// The line, from 1.
    pub line: usize,
    /// The problem and its remedy.
    pub message: String,
}

/// The positions of a policy's paths and prices in its file, which [`Destination`] does not keep.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Located {
    destinations: BTreeMap<String, LocatedRules>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct LocatedRules {
    drop: Vec<Spanned<String>>,
    prices: BTreeMap<Spanned<String>, IgnoredAny>,
}

/// Why a budget can never apply. The text completes that sentence.
#[derive(Debug, thiserror::Error)]
enum Inapplicable<'p> {
    #[error("with an empty list: add names, or remove the list to cover all")]
    EmptyList,
    #[error("to the sender `{0}`: correct the name, or add [senders.{0}]")]
    UnknownSender(&'p str),
    #[error("to the sender `{name}`, which has the key of `{first}`: give each its own key")]
    SharedKey { name: &'p str, first: &'p str },
    #[error("to the {kind} `{name}`: correct the name, or allow it at one of the budget's destinations")]
    NotAllowed { kind: &'static str, name: &'p str },
}

impl Policy {
    /// Reads a policy.
    ///
    /// # Errors
    /// The first error in it. A path, a price or a budget that can never apply is one, because it would protect nothing.
    pub fn read(text: &str) -> Result<Policy, PolicyError> {
        let error = |at: usize, message: String| PolicyError {
            line: 1 + text.bytes().take(at).filter(|byte| *byte == b'\n').count(),
            message,
        };
        let malformed =
            |wrong: toml::de::Error| error(wrong.span().map_or(0, |span| span.start), wrong.message().to_owned());
        let policy: Policy = toml::from_str(text).map_err(malformed)?;
        let mut dead_rules = Vec::new();
        for rules in toml::from_str::<Located>(text).map_err(malformed)?.destinations.values() {
            for path in rules.drop.iter().filter(|path| !paths::is_valid(path.get_ref())) {
                let remedy =
                    "write one path to a string, as \"messages.name\", and quote an unusual name, as \"a['b,c']\"";
                let message = format!("`{}` in `drop` is not the path of a field: {remedy}", path.get_ref());
                dead_rules.push(error(path.span().start, message));
            }
            for name in rules.prices.keys().filter(|name| name.get_ref().contains('*')) {
                let remedy = "write the start of a name without `*`, or \"\" for all models";
                let message = format!("the price of `{}` matches no model: {remedy}", name.get_ref());
                dead_rules.push(error(name.span().start, message));
            }
        }
        for (Name(name), spanned) in &policy.budgets {
            let budget = spanned.get_ref();
            if budget.limit() == Amount::MAX {
                let message = format!("the budget `{name}` limits nothing: set `bytes`, `tokens` or `money`");
                return Err(error(spanned.span().start, message));
            }
            if budget.lists().into_iter().flat_map(listed).count() > BUDGET_NAMES_MAX {
                let message = format!("the budget `{name}` lists more than {BUDGET_NAMES_MAX} names: split it");
                return Err(error(spanned.span().start, message));
            }
            // A misspelt destination would silently have no budget.
            if let Some(unknown) =
                budget.destinations.iter().flatten().find(|it| !policy.destinations.contains_key(it.get_ref()))
            {
                return Err(error(unknown.span().start, policy.unknown(&unknown.get_ref().0)));
            }
            if let Err(why) = policy.check_reach(budget) {
                dead_rules.push(error(spanned.span().start, format!("the budget `{name}` can never apply {why}")));
            }
        }
        dead_rules.into_iter().min_by_key(|rule| rule.line).map_or(Ok(policy), Err)
    }

    /// Checks that each name in a budget can occur in a request that is charged to it.
    fn check_reach<'p>(&'p self, budget: &'p Budget) -> Result<(), Inapplicable<'p>> {
        if budget.lists().into_iter().any(is_empty) {
            return Err(Inapplicable::EmptyList);
        }
        for Name(name) in listed(&budget.senders).filter(|_| !self.senders.is_empty()) {
            let Some(sender) = self.senders.get(name.as_str()) else {
                return Err(Inapplicable::UnknownSender(name));
            };
            let first = self.senders.iter().find(|(_, other)| other.key_sha256 == sender.key_sha256);
            if let Some((Name(first), _)) = first.filter(|(first, _)| !has(&budget.senders, &first.0)) {
                return Err(Inapplicable::SharedKey { name, first });
            }
        }
        let mut covered = Vec::new();
        for (Name(name), rules) in &self.destinations {
            if has(&budget.destinations, name) {
                covered.push(rules);
            }
        }
        // An operator who closes a destination with an empty list must not have that change refused.
        let allows = |only: &Only, name: &str| is_empty(only) || has(only, name);
        let shares = |only: &Only, own: &Only| own.is_none() || listed(own).any(|name| allows(only, &name.0));
        for Name(name) in listed(&budget.senders) {
            if !covered.iter().any(|rules| allows(&rules.senders, name)) {
                return Err(Inapplicable::NotAllowed { kind: "sender", name });
            }
        }
        for Name(name) in listed(&budget.purposes) {
            if !covered.iter().any(|rules| allows(&rules.purposes, name) && shares(&rules.senders, &budget.senders)) {
                return Err(Inapplicable::NotAllowed { kind: "purpose", name });
            }
        }
        Ok(())
    }

    /// The rules for a transmission.
    ///
    /// # Errors
    /// Why it may not leave.
    pub fn rules(&self, destination: &str, sender: &str, purpose: &str) -> Result<&Destination, String> {
        let rules = self.destinations.get(destination).ok_or_else(|| self.unknown(destination))?;
        if !has(&rules.senders, sender) {
            return Err(format!("the sender `{sender}` may send nothing to {destination}"));
        }
        // Otherwise a sender could choose its budget.
        if let Some(Name(own)) = self.purpose_of(sender).filter(|own| own.0 != purpose) {
            let remedy = format!("omit x-outbound-purpose, or remove `purpose` from [senders.{sender}]");
            return Err(format!("the sender `{sender}` may send only for the purpose `{own}`: {remedy}"));
        }
        if !has(&rules.purposes, purpose) {
            return Err(format!("nothing may be sent to {destination} for the purpose `{purpose}`"));
        }
        Ok(rules)
    }

    /// The purpose to which the policy binds a sender.
    pub fn purpose_of(&self, sender: &str) -> Option<&Name> {
        self.senders.get(sender)?.purpose.as_ref()
    }

    fn unknown(&self, destination: &str) -> String {
        let known: Vec<&str> = self.destinations.keys().take(5).map(|name| name.0.as_str()).collect();
        format!("the policy has no destination `{destination}`; it has [{}]", known.join(", "))
    }

    /// The accounts that pay for a transmission. Days and months are those of UTC.
    ///
    /// # Errors
    /// If there are too many.
    pub fn accounts(&self, destination: &str, sender: &str, purpose: &str, at: Wall) -> Result<Vec<Account>, String> {
        let mut accounts = Vec::new();
        for (Name(name), budget) in self.budgets_for([destination, sender, purpose]) {
            accounts.push(Account { name: account_name(name, budget.per, at), limit: budget.limit() });
        }
        if accounts.len() > ACCOUNTS_MAX {
            return Err(format!("more than {ACCOUNTS_MAX} budgets apply to this request: narrow some of them"));
        }
        Ok(accounts)
    }

    /// Describes the budgets of [`Policy::accounts`] for the purse.
    pub(super) fn coverage(&self, destination: &str, sender: &str, purpose: &str, at: Wall) -> Coverage {
        let rules = self.budgets_for([destination, sender, purpose]).map(|(_, budget)| budget.rule()).collect();
        Coverage { at, origin: Origin::new(destination, sender, purpose), rules, headroom: Amount::default() }
    }

    fn budgets_for<'p>(&'p self, names: [&'p str; 3]) -> impl Iterator<Item = (&'p Name, &'p Budget)> {
        let budgets = self.budgets.iter().map(|(name, budget)| (name, budget.get_ref()));
        budgets.filter(move |(_, budget)| budget.lists().into_iter().zip(names).all(|(only, name)| has(only, name)))
    }
}

impl Budget {
    fn lists(&self) -> [&Only; 3] {
        [&self.destinations, &self.senders, &self.purposes]
    }

    fn rule(&self) -> Rule {
        let hashes = |only: &Only| only.is_some().then(|| listed(only).map(|name| name_hash(&name.0)).collect());
        Rule { period: self.per, scope: Scope(self.lists().map(hashes)) }
    }

    fn limit(&self) -> Amount {
        let [bytes, tokens, money] =
            [self.bytes, self.tokens, self.money.map(|it| it.0)].map(|it| it.unwrap_or(u64::MAX));
        Amount { bytes, tokens, money }
    }
}

impl Destination {
    /// The price of a model: that of the longest entry with which its name begins.
    pub fn price(&self, model: &str) -> Option<Price> {
        self.prices.price(model)
    }
}
