//! `stormproof outbound show`: one transmission as the ledger has it, and whether a file is its payload.

use super::summary::{Transmission, currency, money, removed, uninspected};
use super::{Ledger, failure, history, read, read_policy, vault};
use client::cli::{Common, Failure, USAGE};
use component::date::iso;
use edge_protocol::message::Fetch;
use outbound::evidence::{Declaration, Job, Piece, TRANSMISSIONS, record_ids};
use outbound::message::Outcome;
use outbound::opaque::Uninspected;
use outbound::placeholder::Naming;
use outbound::request::{Request, examine};
use serde_json::{Value, json};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use stormproof_node::node;

#[derive(clap::Args)]
pub(super) struct Arguments {
    /// The transmission.
    #[arg(value_parser = id)]
    id: u64,
    /// Checks that this file is the payload, by its hash.
    #[arg(long, value_name = "FILE")]
    payload: Option<PathBuf>,
    /// Reduces the file by this policy first, for a payload as the client sent it. Needs the gateway's data folder.
    #[arg(long, value_name = "FILE", requires = "payload")]
    policy: Option<PathBuf>,
    #[command(flatten)]
    pub(super) common: Common,
}

fn id(text: &str) -> Result<u64, &'static str> {
    // `report --csv` puts an apostrophe before an id that looks like a number.
    u64::from_str_radix(text.trim_start_matches('\''), 16)
        .ok()
        .filter(|id| *id < TRANSMISSIONS)
        .ok_or("copy the 16 digits of x-outbound-id")
}

pub(super) async fn run(args: &Arguments, catalog: &node::Catalog) -> Result<ExitCode, Failure> {
    let ledger = Ledger::new(&args.common.read_cluster()?, &args.common)?;
    let mut found = Transmission::default();
    for id in record_ids(args.id) {
        if let Some((entry, record)) = ledger.ask(Fetch(id)).await?
            && let Some(piece) = Piece::read(&record)
        {
            found.add(entry, piece);
        }
    }
    if !found.is_declared {
        let error = format!("{} has no transmission {:016x}", ledger.place(), args.id);
        return Err(failure(1, error, "`stormproof outbound report` says whether evidence is still on its way"));
    }
    // The cost of a job is in the evidence of whichever request fetched it.
    if matches!(found.job, Some(Job::Started { .. })) {
        let history = history::read(&ledger, |id, _| id == args.id).await?;
        history.visit(|charged| {
            found = charged;
            Ok(())
        })?;
    }
    let matches = args.payload.as_ref().map(|path| matches(&found.declaration, path, args, catalog)).transpose()?;
    let mut text = describe(&found, &ledger);
    if let Some((path, matches)) = args.payload.as_ref().zip(matches) {
        let reduced = if args.policy.is_some() { ", reduced by the policy," } else { "" };
        text += &format!("\n\n{}{reduced} is {}this payload", path.display(), if matches { "" } else { "NOT " });
    }
    let json = json!({
        "id": format!("{:016x}", found.id), "declaration": object(&found.declaration, found.uninspected),
        "outcome": found.word(), "accuracy": found.accuracy().word(), "entries": found.entries,
        "tokens": found.cost().tokens, "cost": currency(found.cost().money), "estimated": found.is_estimated(),
        "matches": matches,
    });
    let _ = args.common.print(text.as_bytes(), &json);
    Ok(ExitCode::from(u8::from(matches == Some(false))))
}

fn matches(declared: &Declaration, payload: &Path, args: &Arguments, catalog: &node::Catalog) -> Result<bool, Failure> {
    let payload = &read(payload)?;
    let Some(policy) = args.policy.as_deref().map(read_policy).transpose()? else {
        return Ok(blake3::hash(payload) == declared.hash);
    };
    if policy.version != declared.policy {
        let error = format!("this is version {} of the policy", policy.version);
        return Err(failure(USAGE, error, format!("name version {}, which was in force", declared.policy)));
    }
    let Declaration { destination, sender, purpose, method, url, .. } = declared;
    let path =
        policy.destinations.get(&**destination).and_then(|rules| url.strip_prefix(&rules.url.0)).unwrap_or_default();
    let request = Request { destination, sender, purpose, method, path, payload, ..Request::default() };
    let key = vault::existing_key(args.common.cluster_file(), catalog)?;
    let salt = policy.salt.as_deref();
    // Evidence of 0.1.0 was made without a key.
    let mut namings = key.iter().map(|key| Naming::new(key, salt, destination, sender)).chain([Naming::unkeyed(salt)]);
    // Whether the payload would be refused today says nothing about whether it left.
    let hash = |naming| examine(&policy, &request, naming, Default::default()).prepared.declaration.hash;
    let matches = declared.hash != [0; 32] && namings.any(|naming| hash(naming) == declared.hash);
    if !matches && key.is_none() && declared.removed.secrets + declared.removed.people > 0 && !args.common.is_json() {
        eprintln!("placeholders cannot be reproduced without the file placeholders/key in the gateway's data folder");
    }
    Ok(matches)
}

fn describe(found: &Transmission, ledger: &Ledger) -> String {
    let Declaration { sender, purpose, destination, method, url, model, policy, wanted, most, .. } =
        &*found.declaration;
    let outcome = match &found.outcome {
        Some(Outcome::Answered { status, back, .. }) => format!("answered with status {status} and {back} bytes"),
        Some(Outcome::Refused(why)) => format!("nothing left: {why}"),
        Some(Outcome::Unknown) => "unknown: it was released, and may have arrived".to_owned(),
        None => "released; the outcome is not in the ledger yet".to_owned(),
    };
    let bound = if found.is_estimated() { format!("estimated: {} ", found.accuracy().word()) } else { String::new() };
    let entries: Vec<String> = found.entries.iter().map(|entry| format!("entry {entry}")).collect();
    let hash = blake3::Hash::from(found.declaration.hash);
    let lines = [
        ("transmission", format!("{:016x}, asked for at {}", found.id, iso(found.declaration.at))),
        ("sender", format!("{sender}, for the purpose {purpose}")),
        ("destination", format!("{destination}: {method} {url} {model}")),
        (
            "payload",
            if hash == [0; 32] {
                format!("{wanted} bytes")
            } else {
                format!("{} of {wanted} bytes, BLAKE3 {hash}", most.bytes)
            },
        ),
        ("removed", format!("{}, under policy version {policy}", removed(found.declaration.removed))),
        ("uninspected", uninspected(found.uninspected)),
        ("outcome", outcome),
        ("cost", format!("{bound}{} for {} tokens", money(found.cost().money), found.cost().tokens)),
        ("evidence", format!("{} of {}", entries.join(" and "), ledger.place())),
    ];
    lines.map(|(name, value)| format!("{name:<13} {}", value.trim_end())).join("\n")
}

pub(super) fn object(declared: &Declaration, uninspected: Uninspected) -> Value {
    json!({
        "at": iso(declared.at), "sender": declared.sender, "purpose": declared.purpose,
        "destination": declared.destination, "method": declared.method, "url": declared.url, "model": declared.model,
        "policy": declared.policy, "blake3": blake3::Hash::from(declared.hash).to_string(),
        "bytes_wanted": declared.wanted, "bytes": declared.most.bytes, "tokens_reserved": declared.most.tokens,
        "secrets": declared.removed.secrets, "fields": declared.removed.fields, "addresses": declared.removed.people,
        "parts_uninspected": uninspected.parts, "bytes_uninspected": uninspected.bytes,
    })
}
