//! Applies a policy to a request: whether it may leave, in what form, and the most that it can cost.
//!
//! This is a pure function. Senders call it before they ask the boundary, so a large payload holds up nobody else.

use super::billing::Quote;
use super::chunks::Sample;
use super::cost::Account;
use super::coverage::Coverage;
use super::denial::Denial;
use super::evidence::{Declaration, Details};
use super::message::{Declare, Release, Transmit};
use super::opaque::Uninspected;
use super::placeholder::Naming;
use super::policy::{Destination, Policy, bounded_name};
use super::reduction::Reducer;
use super::upload::check_part;
use component::To;
use contract::Wall;
use edge_protocol::planted::{Defect, Planted};
use std::collections::BTreeMap;

/// The longest address, in bytes. Evidence has all of it.
const URL_BYTES: usize = 1_024;

/// A request before the policy is applied.
#[derive(Clone, Copy, Debug, Default)]
pub struct Request<'r> {
    /// The destination's name in the policy.
    pub destination: &'r str,
    /// The sender's name.
    pub sender: &'r str,
    /// The purpose of the request.
    pub purpose: &'r str,
    /// The HTTP method.
    pub method: &'r str,
    /// The path and the query below the destination's address: empty, or beginning with a slash.
    pub path: &'r str,
    /// The body.
    pub payload: &'r [u8],
    /// The time of the request.
    pub at: Wall,
}

/// A request after the policy has been applied.
#[derive(Clone, Debug)]
pub struct Prepared {
    /// The description of the request, for its evidence.
    pub declaration: Box<Declaration>,
    /// See [`Release::accounts`].
    pub accounts: Result<Vec<Account>, String>,
    /// The reduced payload.
    pub payload: Vec<u8>,
    /// The placeholder of each value. Only the sender keeps them, to restore the reply.
    pub placeholders: BTreeMap<String, String>,
    /// Whether the payload was changed to ask for a count of tokens, which its sender does not expect.
    pub adds_usage: bool,
}

/// A [`Prepared`] request, with further details for its evidence.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Examined {
    /// The request.
    pub prepared: Prepared,
    /// The opaque content that leaves.
    pub uninspected: Uninspected,
    /// How it is billed.
    pub quote: Quote,
    /// What its budgets cover.
    pub coverage: Coverage,
    /// Whether it was refused for a secret in signed content. [`Naming::having_received`] may clear it.
    pub has_signed_secret: bool,
}

/// Like [`examine`], with [`Naming::unkeyed`] and without the details.
pub fn prepare(policy: &Policy, request: &Request<'_>, planted: Planted) -> Prepared {
    examine(policy, request, Naming::unkeyed(policy.salt.as_deref()), planted).prepared
}

/// Applies a policy to a request.
pub fn examine(policy: &Policy, request: &Request<'_>, naming: Naming, planted: Planted) -> Examined {
    let declaration = Box::new(Declaration {
        at: request.at,
        sender: bounded_name(request.sender),
        purpose: bounded_name(request.purpose),
        destination: bounded_name(request.destination),
        method: bounded_name(request.method),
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
    let mut examined = Examined {
        prepared,
        uninspected: Uninspected::default(),
        quote: Quote::default(),
        coverage: Coverage::default(),
        has_signed_secret: false,
    };
    let accounts = examined.admit(policy, request, naming, planted);
    examined.has_signed_secret = accounts == Err(Denial::SecretInSigned);
    examined.prepared.accounts = accounts.map_err(|denial| denial.to_string());
    examined
}

impl Prepared {
    /// The request for a boundary.
    pub fn release(self, via: To<Transmit>) -> Release {
        Release { declaration: self.declaration, accounts: self.accounts, payload: self.payload.into(), via }
    }
}

impl Examined {
    /// The request for a boundary. The carrier must also accept [`Carry`](super::message::Carry).
    pub fn declare(self, via: To<Transmit>) -> Declare {
        let details = Details { uninspected: self.uninspected, is_rough: self.quote.is_rough, job: None };
        Declare { release: self.prepared.release(via), details, coverage: self.coverage }
    }

    fn admit(
        &mut self,
        policy: &Policy,
        request: &Request<'_>,
        naming: Naming,
        planted: Planted,
    ) -> Result<Vec<Account>, Denial> {
        let declared = &mut *self.prepared.declaration;
        let Declaration { destination, sender, purpose, .. } = &*declared;
        let rules = policy.rules(destination, sender, purpose).map_err(Denial::Rule)?;
        let accounts = policy.accounts(destination, sender, purpose, request.at).map_err(Denial::Rule)?;
        self.coverage = policy.coverage(destination, sender, purpose, request.at);
        let mut reducer = Reducer::with_naming(rules.trust, naming);
        let mut payload = reducer.payload(request.payload, rules);
        declared.url = url(rules, request.path, &mut reducer)?;
        let refusal = reducer.opened.refusal.take().or(check_part(request, rules, &payload).err());
        // The quote may change the payload, so the hash follows it. Errors wait, so a refusal has the hash too.
        let quote = Quote::new(declared, rules, request.path, &mut payload, &accounts);
        let evident = if planted.has(Defect::HashesUnreduced) { request.payload } else { &payload };
        declared.hash = *blake3::hash(evident).as_bytes();
        declared.removed = reducer.removed;
        declared.most.bytes = payload.len() as u64;
        self.quote = refusal.map_or(quote, Err)?;
        self.coverage.headroom = self.quote.headroom;
        self.prepared.adds_usage = self.quote.adds_usage;
        declared.chunks = Sample::of(&payload);
        self.uninspected = reducer.uninspected;
        self.prepared.payload = payload;
        self.prepared.placeholders = reducer.placeholders;
        Ok(accounts)
    }
}

fn url(rules: &Destination, path: &str, reducer: &mut Reducer<'_>) -> Result<String, Denial> {
    let folders = path.split('?').next().unwrap_or_default().to_ascii_lowercase().replace("%2e", ".");
    if folders.contains("..") || !(folders.is_empty() || folders.starts_with('/')) {
        return Err(Denial::PathEscapes);
    }
    let url = format!("{}{}", rules.url.0, String::from_utf8_lossy(&reducer.text(path.as_bytes())));
    if url.len() > URL_BYTES {
        return Err(Denial::UrlTooLong { limit: URL_BYTES });
    }
    Ok(url)
}
