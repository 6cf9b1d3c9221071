//! `stormproof territory`: the commands, their flags and their help.

mod load;
mod progress;
mod show;
mod whole;

use super::{Error, Graph};
use clap::{Args, Subcommand};
use client::cli::{Common, Failure, RetryToken, parse, report};
use serde_json::json;
use std::ffi::OsString;
use std::path::PathBuf;
use std::process::ExitCode;

/// The name of the subcommand of `stormproof`.
pub const NAME: &str = "territory";
/// Its description in the help.
pub const ABOUT: &str = "Imports a graph into the territories of a running cluster, queries it and moves its parts.";

const EXIT_CODES: &str = "Exit codes:
  0 done · 1 there is no such path, or the edge may not grow · 2 usage, or no such cluster, or a file cannot be used
  3 not available: nothing was changed
  4 it is unknown whether a change was made · 5 refused: the request has to be changed
  7 standard output could not be written";

#[derive(Subcommand)]
enum Command {
    /// Imports edges and their weights from a CSV file.
    #[command(after_help = "Examples:
  stormproof territory import connectome.csv
  stormproof territory import cells.tsv.gz --from-column axon --to-column dendrite --dry-run
  stormproof territory import --random 1000000 --vertices 50000 --seed 7
The header names the columns: pre and post, from and to, or source and target, and perhaps weight.
Existing edges get the file's weight, so after a failure the import can be repeated.
Limits: 1,000 bytes for a name, 1 MiB and 16,384 columns for a row, 512 MiB for the file.
A gzip file may expand 100 times.")]
    Import(ImportArgs),
    /// Shows the edges from a vertex, the strongest path to another one or, without a vertex, the graph in numbers.
    #[command(after_help = "Examples:
  stormproof territory query
  stormproof territory query AVAL
  stormproof territory query AVAL --to DB1")]
    Query(QueryArgs),
    /// Lets an edge grow between two vertices, if the policy allows it in both territories.
    #[command(after_help = "Examples:
  stormproof territory grow 7 9 --weight 3
  stormproof territory grow AVAL DB1
Exits with 1 if the edge may not grow, and says why.")]
    Grow(GrowArgs),
    /// Sets the policy that limits the growth of edges, in all territories.
    #[command(after_help = "Examples:
  stormproof territory policy '{\"synapses\": 20, \"weight\": 1000}'
`synapses` says how many edges may grow to a vertex, and `weight` how heavy they may be.")]
    Policy(PolicyArgs),
    /// Writes all edges to a CSV file, sorted.
    #[command(after_help = "Examples:\n  stormproof territory export edges.csv\n")]
    Export(ExportArgs),
    /// Moves a subgraph to another territory while clients go on changing it.
    #[command(after_help = "Examples:
  stormproof territory migrate 3 --to 1
  stormproof territory migrate 3 --to 1 --deadline 600
If the time is up, the migration goes on: see `stormproof territory status`.")]
    Migrate(MigrateArgs),
    /// Shows each territory's host and state, and the unfinished migrations.
    #[command(after_help = "Examples:\n  stormproof territory status\n  stormproof territory status --json")]
    Status(Common),
    /// Shows the shadows' measurements of a candidate log, and whether each territory may move to it.
    #[command(after_help = "Examples:
  stormproof territory shadow
Needs a node `candidate-0`, and `shadow-0`, `shadow-1` and so on for the territories. Exits with 1 if a shadow refuses the other log,
and with 3 while one has no verdict.")]
    Shadow(Common),
    /// Shows how many connected parts the graph has, and how much weight lies between territories.
    #[command(after_help = "Examples:\n  stormproof territory survey\nNeeds a node `observer-0`.")]
    Survey(Common),
    /// Proposes where the subgraphs should be, so that less weight lies between territories.
    #[command(after_help = "Examples:
  stormproof territory plan
  stormproof territory plan --json >> plans.jsonl
  stormproof territory plan --apply
Needs a node `observer-0`.")]
    Plan(PlanArgs),
    /// Shows territories, migrations, connectivity, supernodes and shadows, live.
    #[command(after_help = "Examples:\n  stormproof territory watch")]
    Watch(Common),
}

#[derive(Args)]
struct PlanArgs {
    /// Runs the proposed migrations.
    #[arg(long)]
    apply: bool,
    #[command(flatten)]
    common: Common,
}

#[derive(Args)]
struct ImportArgs {
    /// The file.
    #[arg(required_unless_present = "random")]
    file: Option<PathBuf>,
    /// Imports this many random edges instead of a file; few vertices have most of them.
    #[arg(long, value_name = "EDGES", conflicts_with_all = ["file", "Options"])]
    random: Option<usize>,
    /// Between how many vertices edges are drawn. At most 2^31 are used, since higher numbers belong to names.
    #[arg(long, value_name = "COUNT", default_value_t = 10_000, requires = "random", value_parser = clap::value_parser!(u32).range(1..))]
    vertices: u32,
    /// Equal seeds draw equal graphs.
    #[arg(long, value_name = "NUMBER", default_value_t = 0, requires = "random")]
    seed: u64,
    /// Only shows how the file would be read; needs no cluster.
    #[arg(long, conflicts_with = "random")]
    dry_run: bool,
    #[command(flatten)]
    table: super::edge_list::Options,
    #[command(flatten)]
    common: Common,
}

#[derive(Args)]
struct QueryArgs {
    /// The vertex: a number or a name.
    vertex: Option<String>,
    /// Shows the strongest path to this vertex.
    #[arg(long, value_name = "VERTEX", requires = "vertex")]
    to: Option<String>,
    /// A file that 0.1.0 imported, for the names that it did not store.
    #[arg(long, value_name = "FILE")]
    names: Option<PathBuf>,
    #[command(flatten)]
    common: Common,
}

#[derive(Args)]
struct GrowArgs {
    /// The vertex where the edge begins: a number or a name.
    from: String,
    /// The one where it ends.
    to: String,
    /// The weight to add to the edge.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..))]
    weight: u32,
    /// Repeats the command that printed this token, without adding the weight twice.
    #[arg(long, value_name = "TOKEN")]
    retry: Option<RetryToken>,
    #[command(flatten)]
    common: Common,
}

#[derive(Args)]
struct PolicyArgs {
    /// The policy, as JSON.
    rules: String,
    #[command(flatten)]
    common: Common,
}

#[derive(Args)]
struct ExportArgs {
    /// The file to write; it must not exist.
    file: PathBuf,
    /// Omits the apostrophe that keeps names such as 007 and =1+1 text in a spreadsheet.
    #[arg(long)]
    verbatim: bool,
    /// A file that 0.1.0 imported, for the names that it did not store.
    #[arg(long, value_name = "FILE")]
    names: Option<PathBuf>,
    #[command(flatten)]
    common: Common,
}

#[derive(Args)]
struct MigrateArgs {
    /// The subgraph, from 0.
    subgraph: u32,
    /// The territory, from 0.
    #[arg(long, value_name = "TERRITORY")]
    to: u32,
    #[command(flatten)]
    common: Common,
}

/// Runs `stormproof territory ...`; `args` begins with the program's name and `territory`.
pub fn main(args: &[OsString]) -> ExitCode {
    match parse(args, "stormproof territory", ABOUT, EXIT_CODES) {
        Ok(Command::Import(args)) => args.common.run(load::import(&args)),
        Ok(Command::Query(args)) => args.common.run(show::query(&args)),
        Ok(Command::Grow(args)) => args.common.run(grow(&args)),
        Ok(Command::Policy(args)) => args.common.run(policy(&args)),
        Ok(Command::Export(args)) => args.common.run(load::export(&args)),
        Ok(Command::Migrate(args)) => args.common.run(migrate(&args)),
        Ok(Command::Status(common)) => common.run(show::status(&common)),
        Ok(Command::Survey(common)) => common.run(whole::survey(&common)),
        Ok(Command::Plan(args)) => args.common.run(whole::planned(&args)),
        Ok(Command::Watch(common)) => common.run(whole::watch(&common)),
        Ok(Command::Shadow(common)) => common.run(show::shadow(&common)),
        Err(code) => code,
    }
}

/// The graph of the cluster that the flags name.
fn connect(common: &Common) -> Result<Graph, Failure> {
    Ok(Graph::new(&common.read_cluster()?)?.with_deadline(common.deadline()))
}

async fn migrate(args: &MigrateArgs) -> Result<ExitCode, Failure> {
    connect(&args.common)?.migrate(args.subgraph, args.to).await.map_err(repeatable)?;
    let text = format!("subgraph {} is in territory {}", args.subgraph, args.to);
    let _ = args.common.print(text.as_bytes(), &json!({ "subgraph": args.subgraph, "territory": args.to }));
    Ok(ExitCode::SUCCESS)
}

async fn grow(args: &GrowArgs) -> Result<ExitCode, Failure> {
    let request = format!("{}\0{}\0{}", args.from, args.to, args.weight).into_bytes();
    let mut sent = args.retry.map(|token| token.open(&request)).transpose()?;
    let grown = connect(&args.common)?.grow_named_once(&args.from, &args.to, args.weight, &mut sent).await;
    let ended = match (grown, sent) {
        (Err(error @ (Error::Unknown(_) | Error::Unavailable(_))), Some((id, since))) => {
            let token = RetryToken::new(id, since, &request);
            let mut failure = Failure::from(error.after_sending());
            failure.remedy =
                format!("repeat it with --retry {token}, which adds the weight once\n  or {}", failure.remedy);
            return Ok(report(failure, None, Some(token), args.common.is_json()));
        }
        (grown, _) => grown?,
    };
    let (code, details) = ended.map_or_else(super::Reason::code, |()| ("", "the edge has grown"));
    let text = if ended.is_ok() { details.to_owned() } else { format!("the edge may not grow: {details} ({code})") };
    let _ = args.common.print(text.as_bytes(), &json!({ "grown": ended.is_ok(), "reason_code": code }));
    Ok(if ended.is_ok() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

async fn policy(args: &PolicyArgs) -> Result<ExitCode, Failure> {
    let epoch = connect(&args.common)?.ordain(&args.rules).await.map_err(repeatable)?;
    let _ = args.common.print(format!("policy {epoch} is in force").as_bytes(), &json!({ "policy": epoch }));
    Ok(ExitCode::SUCCESS)
}

/// The failure of a command whose effect is the same however often it runs.
fn repeatable(error: Error) -> Failure {
    match error {
        Error::Unknown(_) => Failure {
            remedy: "it may still take effect, and it is safe to repeat the command".to_owned(),
            ..error.into()
        },
        _ => error.into(),
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Failure {
        let (code, remedy) = match &error {
            Error::Unavailable(_) => (3, "look at the hosts: stormproof territory status"),
            Error::Unknown(_) => (4, "look at the edges: stormproof territory query VERTEX"),
            Error::Invalid(_) => (5, ""),
        };
        Failure { code, error: error.to_string(), remedy: remedy.to_owned() }
    }
}
