//! `stormproof outbound check`: what would leave. Nothing is sent or recorded.

use super::summary::{self, money, removed};
use super::{UNNAMED, failure, now, read, read_policy, show, vault};
use client::cli::{Failure, USAGE};
use outbound::placeholder::Naming;
use outbound::policy::Trust;
use outbound::reduction::Reducer;
use outbound::request::{Examined, Prepared, Request, examine};
use std::io::Write;
use std::path::PathBuf;
use std::process::ExitCode;
use textio::output;

#[derive(clap::Args)]
pub(super) struct Arguments {
    /// The policy.
    policy: PathBuf,
    /// The destination's name; by default, the first one in alphabetical order.
    #[arg(long, value_name = "DESTINATION")]
    to: Option<String>,
    /// The path below the destination's address, such as /v1/chat/completions.
    #[arg(long, default_value = "/")]
    path: String,
    /// The sender's name.
    #[arg(long, default_value = UNNAMED)]
    sender: String,
    /// The purpose of the request; by default, the sender's, or else `unnamed`.
    #[arg(long)]
    purpose: Option<String>,
    /// The file to send.
    #[arg(long, value_name = "FILE", default_value = "/dev/stdin")]
    payload: PathBuf,
    /// The gateway's cluster file. Without its data, placeholders get random digits.
    #[arg(long, value_name = "FILE", env = "STORMPROOF_CLUSTER", default_value = "cluster.toml")]
    cluster: PathBuf,
    /// Prints one JSON object with the payload and its evidence.
    #[arg(long)]
    pub(super) json: bool,
}

pub(super) fn run(args: &Arguments, catalog: &stormproof_node::node::Catalog) -> Result<ExitCode, Failure> {
    let policy = read_policy(&args.policy)?;
    let destination = args.to.as_ref().or(policy.destinations.keys().next().map(|name| &name.0));
    let destination = destination
        .ok_or_else(|| failure(USAGE, "the policy has no destination", "add [destinations.NAME] with a url"))?;
    let sender = &args.sender;
    let purpose = args.purpose.as_deref().or(policy.purpose_of(sender).map(|own| &*own.0)).unwrap_or(UNNAMED);
    let payload = &read(&args.payload)?;
    let request = Request { destination, sender, purpose, method: "POST", path: &args.path, payload, at: now() };
    let key = vault::existing_key(&args.cluster, catalog)?.map_or_else(vault::random, Ok);
    let key = key.map_err(|error| failure(USAGE, error, ""))?;
    let naming = Naming::new(&key, policy.salt.as_deref(), destination, sender);
    let Examined { prepared, uninspected, .. } = examine(&policy, &request, naming, Default::default());
    let Prepared { declaration, accounts, payload, .. } = prepared;
    accounts.map_err(|why| failure(5, why, format!("change {} if it should leave", args.policy.display())))?;
    if args.json {
        let mut json = show::object(&declaration, uninspected);
        client::cli::bytes(&mut json, "payload", &payload);
        output::say(json);
        return Ok(client::cli::finish(ExitCode::SUCCESS, args.json));
    }
    output::track(std::io::stdout().write_all(&payload).and_then(|()| std::io::stdout().flush()));
    eprintln!(
        "\n{} of {} bytes would leave to {destination} under policy version {}",
        payload.len(),
        declaration.wanted,
        policy.version
    );
    eprintln!("removed: {}", removed(declaration.removed));
    eprintln!("uninspected: {}", summary::uninspected(uninspected));
    for path in &policy.destinations[destination.as_str()].drop {
        let mut reducer = Reducer::new(Trust::Own, None);
        if reducer.json(request.payload, std::slice::from_ref(path)).is_some() && reducer.removed.fields == 0 {
            eprintln!("`{path}` in `drop` matches nothing in this payload");
        }
    }
    if declaration.most.tokens > 0 || declaration.most.money > 0 {
        eprintln!("reserved: {} tokens, at a cost of {}", declaration.most.tokens, money(declaration.most.money));
    }
    Ok(client::cli::finish(ExitCode::SUCCESS, args.json))
}
