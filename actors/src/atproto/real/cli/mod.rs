//! `stormproof atproto`: the commands, their flags and their help.

mod follow;
mod monitor;
mod page;

use super::dial::{Dialer, Reach};
use super::engine::SERVERS;
use super::front::{self, xrpc::RETRY};
use atproto::message::Crawl;
use clap::{Args, Subcommand};
use client::cli::{Common, Failure, USAGE, parse};
use client::{AskError, Client, Cluster};
use serde_json::json;
use std::ffi::OsString;
use std::future::Future;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::ExitCode;

/// The name of the subcommand of `stormproof`.
pub const NAME: &str = "atproto";
/// Its description in the help.
pub const ABOUT: &str =
    "Runs a relay of the AT Protocol, finds out what a relay leaves out, and verifies what servers send.";

const EXIT_CODES: &str =
    "A cluster file starts the relay, the mesh and the audit: `stormproof cluster up atproto.toml`.

Exit codes:
  0 done, and all events were valid · 1 an event was refused, hidden or unread · 2 usage · 3 no server could be reached
  7 standard output could not be written";

#[derive(Subcommand)]
enum Command {
    /// Serves a cluster's relay: its stream as a WebSocket, and the protocol's HTTP methods.
    #[command(after_help = "Examples:
  stormproof atproto relay --cluster atproto.toml
  stormproof atproto relay --cluster atproto.toml --listen 0.0.0.0:2470 --open
If the cluster has an archive, consumers can go back to its last gap, and get nothing that was deleted meanwhile.
It speaks HTTP; for TLS, put a proxy such as Caddy or nginx in front of it.")]
    Relay(RelayArgs),
    /// Tells the relay and the mesh of a cluster to follow servers.
    #[command(after_help = "Examples:
  stormproof atproto crawl --cluster atproto.toml https://pds.example.com
  stormproof atproto crawl --cluster atproto.toml http://localhost:2583")]
    Crawl(CrawlArgs),
    /// Shows live what the relay and the mesh do, and what the audit finds.
    #[command(after_help = "Example:\n  stormproof atproto monitor --cluster atproto.toml")]
    Monitor(Common),
    /// Writes an HTML report of the commits that the relay leaves out, and why.
    #[command(after_help = "Examples:
  stormproof atproto audit --cluster atproto.toml --out audit.html
  stormproof atproto audit --cluster atproto.toml --json")]
    Audit(AuditArgs),
    /// Follows servers without a cluster until it is stopped, and verifies every event.
    #[command(after_help = "Examples:
  stormproof atproto follow wss://pds.example.com
  stormproof atproto follow ws://127.0.0.1:2583 --directory http://127.0.0.1:2582 --from 0
  stormproof atproto follow wss://a.example wss://b.example --cursors cursors.json --json
`--cursors` remembers how far each server was read, and resumes there the next time.")]
    Follow(follow::FollowArgs),
}

#[derive(Args)]
struct RelayArgs {
    /// Where to listen.
    #[arg(long, value_name = "IP:PORT", default_value = "127.0.0.1:2470")]
    listen: SocketAddr,
    /// Lets the user `admin` with this password add any server: POST /admin/pds/requestCrawl.
    /// Prefer the variable, because other users can read a command line.
    #[arg(long, value_name = "PASSWORD", env = "STORMPROOF_ADMIN_PASSWORD", hide_env_values = true)]
    password: Option<String>,
    /// Lets anyone ask the relay to follow a public server (requestCrawl). Otherwise that needs the password.
    #[arg(long)]
    open: bool,
    #[command(flatten)]
    common: Common,
}

#[derive(Args)]
struct CrawlArgs {
    /// The servers' addresses, as in DID documents.
    #[arg(required = true, value_name = "SERVER", value_parser = server)]
    servers: Vec<String>,
    #[command(flatten)]
    common: Common,
}

#[derive(Args)]
struct AuditArgs {
    /// The file to write.
    #[arg(long, value_name = "FILE", default_value = "audit.html")]
    out: PathBuf,
    #[command(flatten)]
    common: Common,
}

/// An address from `$(cat servers.txt)` or `xargs`, which pass on the file's byte order mark and carriage returns.
fn server(argument: &str) -> Result<String, &'static str> {
    let address = argument.trim_start_matches('\u{feff}').trim();
    if address.is_empty() || address.contains('\r') {
        return Err("the list has a blank line, or lines that end in CR; save it with LF line ends");
    }
    Ok(address.to_owned())
}

/// Runs `stormproof atproto ...`; `args` begins with the program's name and `atproto`.
pub fn main(args: &[OsString]) -> ExitCode {
    match parse(args, "stormproof atproto", ABOUT, EXIT_CODES) {
        Ok(Command::Relay(args)) => on_all_cores(relay(&args)),
        Ok(Command::Crawl(args)) => args.common.run(crawl(&args)),
        Ok(Command::Monitor(common)) => common.run(monitor::watch(&common)),
        Ok(Command::Audit(args)) => args.common.run(page::write(&args.common, &args.out)),
        Ok(Command::Follow(args)) => on_all_cores(follow::run(&args)),
        Err(code) => code,
    }
}

fn on_all_cores(command: impl Future<Output = Result<ExitCode, Failure>>) -> ExitCode {
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build();
    let failed = |error: std::io::Error| failure(USAGE, error, "close other programs");
    let ended = runtime.map_err(failed).and_then(|it| it.block_on(command));
    ended.unwrap_or_else(|failure| failure.report(false))
}

fn failure(code: u8, why: impl std::fmt::Display, remedy: &str) -> Failure {
    Failure { code, error: why.to_string(), remedy: remedy.to_owned() }
}

fn unreachable(error: AskError) -> Failure {
    failure(3, error, "look at the nodes: stormproof cluster status")
}

/// A client of a role; `None` if the cluster has none.
fn role(cluster: &Cluster, role: &str) -> Option<Client> {
    cluster.role(role).ok().map(|nodes| Client::new(&nodes))
}

async fn relay(args: &RelayArgs) -> Result<ExitCode, Failure> {
    let is_local = args.listen.ip().to_canonical().is_loopback();
    if !is_local && !args.open && args.password.as_ref().is_none_or(String::is_empty) {
        let why = format!("{} is beyond loopback, and the front has no password", args.listen);
        let remedy = "add --open for a public relay, or set STORMPROOF_ADMIN_PASSWORD, which requestCrawl then demands";
        return Err(failure(USAGE, why, remedy));
    }
    let cluster = args.common.read_cluster()?;
    let relay = Client::new(&cluster.role("relay")?);
    let archive = role(&cluster, "archive");
    let dialer = Dialer::new(Reach::Public).map_err(|why| failure(USAGE, why, ""))?;
    let listener = tokio::net::TcpListener::bind(args.listen).await;
    let listener = listener.map_err(|error| {
        failure(USAGE, format!("{}: {error}", args.listen), "choose another address: --listen IP:PORT")
    })?;
    eprintln!("http://{}/ shows the relay; Ctrl-C ends", args.listen);
    if !args.open {
        eprintln!("servers cannot ask to be followed; --open lets them");
    }
    let config = front::Config { relay, archive, dialer, password: args.password.clone(), is_open: args.open };
    tokio::select! {
        () = front::serve(listener, config) => {}
        _ = tokio::signal::ctrl_c() => {}
    }
    Ok(ExitCode::SUCCESS)
}

async fn crawl(args: &CrawlArgs) -> Result<ExitCode, Failure> {
    let cluster = args.common.read_cluster()?;
    for server in &args.servers {
        super::upstream::stream(server, None)
            .map_err(|why| failure(USAGE, why, "write https://HOST or http://HOST:PORT"))?;
    }
    let servers: Vec<String> = Crawl { servers: args.servers.clone() }.addresses().collect();
    if servers.len() < args.servers.len() {
        return Err(failure(USAGE, "an address is too long", "a host name has at most 253 characters"));
    }
    check_engine(&args.common, &cluster, &servers)?;
    let mut told = Vec::new();
    let mut failed = None;
    for name in ["mesh", "relay"] {
        let Some(client) = role(&cluster, name) else { continue };
        match request_crawl(&client, &servers).await {
            Ok(()) => told.push(name),
            // A relay that somebody else runs is not told.
            Err(error) => failed = Some(error),
        }
    }
    if told.is_empty() {
        let remedy = "add relay-0 = \"IP:PORT\" under [nodes]";
        let none = || failure(USAGE, "the cluster has neither a relay nor a mesh", remedy);
        return Err(failed.map_or_else(none, unreachable));
    }
    let text = format!("the {} now follow{} them", told.join(" and the "), if told.len() == 1 { "s" } else { "" });
    let _ = args.common.print(text.as_bytes(), &json!({ "servers": args.servers, "told": told }));
    Ok(ExitCode::SUCCESS)
}

/// Refuses real servers in a cluster that cannot connect to them. Simulated ones have names in the reserved domain `test`.
fn check_engine(common: &Common, cluster: &Cluster, servers: &[String]) -> Result<(), Failure> {
    // The file of a client may name only the nodes that it asks.
    let connects =
        cluster.role(SERVERS).is_err() || common.engine(SERVERS).is_some_and(|url| url.starts_with("sockets:"));
    let Some(server) = servers.iter().find(|server| !connects && !server.ends_with(".test")) else { return Ok(()) };
    let why = format!("the cluster cannot follow {server}: its `{SERVERS}` nodes connect to no real server");
    Err(failure(USAGE, why, "write pds = \"sockets://public\" under [engines], and restart those nodes"))
}

/// Names servers, as many at a time as fit into a message.
async fn request_crawl(client: &Client, servers: &[String]) -> Result<(), AskError> {
    for some in servers.chunks(1_000) {
        client.ask(Crawl { servers: some.to_vec() }, RETRY).await?;
    }
    Ok(())
}
