//! Declares the commands with their help. The book's reference is generated from it.

#[cfg(feature = "cover")]
use super::instrumented;
use super::{bisect, compare, crash_points, debug, defects, exhaust, explain, history, list, new, prove};
use super::{real_run, replay, run, shrink, sweep, version, worker};
use clap::{Parser, Subcommand};
use scenario::Exit;

/// What each exit code means.
pub const EXIT_CODES: [(Exit, &str); 8] = [
    (Exit::Passed, "passed"),
    (Exit::Violated, "an invariant was violated"),
    (Exit::Usage, "the command line or a file is invalid"),
    (Exit::NotConverged, "the system did not finish its work after the faults ended"),
    (Exit::Panicked, "an actor or a program panicked, or otherwise failed the run"),
    (Exit::NotDeterministic, "two runs of one seed differ"),
    (Exit::Vacuous, "inconclusive: a fault never took effect, or a check was incomplete"),
    (Exit::Infrastructure, "this machine failed, not the system under test"),
];

/// Tests Linux programs, tokio services and actors in a deterministic simulator.
#[derive(Parser)]
#[command(name = "stormproof", version = version::get())]
pub(super) struct Cli {
    #[command(subcommand)]
    pub command: Command,
}

#[derive(Subcommand)]
pub(super) enum Command {
    /// Runs one seed of a scenario.
    #[command(after_help = "Prints the plan, the verdict and the command that replays the run.

Examples:
  stormproof run scenarios/fast/edge_custody.toml
  stormproof run scenarios/fast/edge_custody.toml --seed 43 --trace
  stormproof run scenarios/fast/edge_custody.toml --seed 43 --check-determinism
  stormproof run scenarios/negative/p01_teardown_unlink.toml --seed 0 --record lost.recording
  stormproof run scenarios/fast/edge_custody.toml --real
  stormproof run scenarios/fast/rcs_engines.toml --real --engine rcs=etcd://127.0.0.1:2379
A negative scenario (with `defect`) is reported like any other: exit 1 when its defect breaks an invariant.")]
    Run(run::RunArgs),
    /// Compares a simulated run with one on real processes.
    #[command(after_help = "Reports where the simulator's model differs from this machine.

Examples:
  stormproof compare scenarios/fast/edge_custody.toml --out both.html
  stormproof compare scenarios/fast/edge_custody.toml --seed 7 --json
Faults that cannot be injected into real processes are left out of all runs.
The exit code is that of the first run that fails.")]
    Compare(compare::CompareArgs),
    /// Runs many seeds on all cores and groups failures by signature.
    #[command(after_help = "Examples:
  stormproof sweep scenarios/fast
  stormproof sweep scenarios/fast --seeds 0..10000 --out results --junit results/junit.xml
  stormproof sweep scenarios/fast --time 10m --shard 2/8 --github
  stormproof sweep scenarios/fast --seeds 0..1000000 --out results --resume
  stormproof sweep scenarios/fast scenarios/regress --time 1m --changed $(git diff --name-only origin/main)
  stormproof sweep scenarios/fast --until-quiet --save-regressions
  stormproof sweep scenarios/fast/edge_custody.toml --strategy biased --events 1000000
  stormproof sweep scenarios/fast --seeds 0..1000000 --queue nats://queue.example.com:4222
A scenario passes when no seed fails and every fault kind it asks for fired in some run.
A negative scenario (with `defect`) passes when its first failing seed is caught by `caught_by`.")]
    Sweep(Box<sweep::SweepArgs>),
    #[cfg(feature = "cover")]
    #[command(flatten)]
    Instrumented(instrumented::Command),
    /// Runs the seeds that `sweep --queue` posts, until Ctrl-C.
    #[command(after_help = "Any number of machines can share a queue.

Examples:
  stormproof worker --queue nats://queue.example.com:4222
  stormproof worker --queue nats://127.0.0.1:4222/nightly --jobs 8 --idle 10m
A worker needs the same executable and scenario files as the sweep, and exits with 2 otherwise.
If it dies, another worker runs its seeds.")]
    Worker(worker::WorkerArgs),
    /// Replays a failure from its token, scenario file or recording.
    #[command(after_help = "Reports whether it still fails the same way.

Examples:
  stormproof replay TOKEN
  stormproof replay results/failures/NAME
  stormproof replay scenarios/regress/lost_ack.toml
  stormproof replay lost.recording
  stormproof replay data/rcs-0/recordings/member-1.recording --until 500
A recording (--record of run, sweep and shrink) also says where the run first departs from the recorded one.
The exit code is that of the run: 0 means that the failure is gone.")]
    Replay(replay::ReplayArgs),
    /// Explains why a run failed, as HTML, text or a Perfetto trace.
    #[command(
        after_help = "Shows the steps that led to the failure: who received what, what changed, and where in the code.

Examples:
  stormproof explain scenarios/negative/p01_teardown_unlink.toml --seed 0 --out report.html
  stormproof explain results/failures/NAME
  stormproof explain scenarios/fast/edge_custody.toml --seed 43 --text
  stormproof explain lost_ack.toml --since origin/main
  stormproof explain scenarios/fast/edge_custody.toml --seed 43 --perfetto trace.json
The page is one self-contained file. The exit code is that of the run."
    )]
    Explain(explain::ExplainArgs),
    /// Steps through a run, forward and back.
    #[command(after_help = "Shows states, disks, messages and oracles; injects faults and switches seeds.

Examples:
  stormproof debug scenarios/negative/p01_teardown_unlink.toml --seed 0
  stormproof debug TOKEN
  stormproof debug scenarios/fast/edge_custody.toml --seed 43 --script commands.txt
  printf 'run\\noracles\\n' | stormproof debug scenarios/fast/edge_custody.toml --batch
On the terminal, `?` shows the keys. A script exits with the code of the run, or with 0 if the run is not over.")]
    Debug(debug::DebugArgs),
    /// Reduces a failing run to a small, commented scenario file.
    #[command(after_help = "Examples:
  stormproof shrink scenarios/fast/edge_custody.toml --seed 43 --out lost_ack.toml
  stormproof shrink TOKEN
  stormproof shrink scenarios/negative/p01_teardown_unlink.toml --seed 3 --time 20s --json
Without --out, the file goes to the standard output. A run that passes exits 2: there is nothing to shrink.")]
    Shrink(shrink::ShrinkArgs),
    /// Finds the commit that made a scenario fail.
    #[command(after_help = "It works in a separate clone, so your files stay as they are.

Examples:
  stormproof bisect lost_ack.toml
  stormproof bisect lost_ack.toml --good v1.2.0 --build 'make server'
  stormproof bisect lost_ack.toml --seeds 0..2000 -- --release
Exit 0 if it names one commit, 6 if it can only narrow them down.")]
    Bisect(bisect::BisectArgs),
    /// Checks a fix against other seeds, schedules and crashes.
    #[command(after_help = "The failure must be gone, and no oracle may have changed.

Examples:
  stormproof prove lost_ack.toml
  stormproof prove lost_ack.toml --before origin/main --runs 300
Run it with the fix in place. Exit 6 if nothing fails but the evidence is too weak.")]
    Prove(prove::ProveArgs),
    /// Checks recovery from a crash at every send, write and sync.
    #[command(after_help = "It also tries a second crash during recovery.

Examples:
  stormproof crash-points scenarios/fast/edge_custody.toml
  stormproof crash-points scenarios/fast/edge_custody.toml --seed 7 --second all --jobs 8
  stormproof crash-points scenarios/negative/p01_teardown_unlink.toml --faults drawn
Exit 6 if --limit-time ends the check early, or if the run has no effects.")]
    CrashPoints(crash_points::CrashPointsArgs),
    /// Exports the history of a run as JSON lines or Jepsen's EDN.
    #[command(after_help = "Examples:
  stormproof history scenarios/fast/edge_custody.toml --seed 43 > facts.jsonl
  stormproof history scenarios/fast/edge_custody.toml --seed 43 --format edn --out history.edn
The exit code says whether it was written. How the run ended is printed on standard error.")]
    History(history::HistoryArgs),
    /// Checks a file protocol exhaustively for crash safety.
    #[command(
        after_help = "Tries all short sequences of operations, every crash point and every legal state of the disk.

Examples:
  stormproof exhaust
  stormproof exhaust edge-buffer
  stormproof exhaust all --length 3 --profile all
  stormproof exhaust edge-ledger --profile ext4-ordered --json
Exit 6 if states were left out: that certificate is not complete."
    )]
    Exhaust(exhaust::ExhaustArgs),
    /// Measures the seeds and time needed to find each planted defect.
    #[command(after_help = "Examples:
  stormproof defects
  stormproof defects P01 --ranges 20 --budget 1000
  stormproof defects --strategy uniform,pct --shrink 5s --table --keep defects.jsonl
  stormproof defects --pairs 50
Exit 1 if a defect is missed in some range, or first caught by an oracle other than `caught_by`.")]
    Defects(defects::DefectsArgs),
    /// Makes a scenario for an existing project, or a new Rust project.
    #[command(
        after_help = "In a folder with a Procfile or a Compose file, or with --command, it writes the scenario stormproof.toml.
A new Rust project depends on the git URL and revision from which this program was installed, if other machines \
can fetch them. Otherwise it gets a copy of the framework.

Examples:
  stormproof new --command 'web=node server.js' --step 'curl -fsS web:5000/orders -d id={{step.id}}'
  stormproof new --with postgres,redis
  stormproof new --compose compose.test.yaml
  stormproof new wallets
  stormproof new counter --service
  stormproof new shop --async
  stormproof new wallets --git https://example.com/stormproof.git --rev v0.1.0"
    )]
    New(new::NewArgs),
    /// Prints a shell completion script.
    #[cfg(feature = "terminal")]
    #[command(after_help = "Examples:
  stormproof completions bash > ~/.local/share/bash-completion/completions/stormproof
  stormproof completions zsh > ~/.zfunc/_stormproof
  stormproof completions fish > ~/.config/fish/completions/stormproof.fish")]
    Completions {
        /// The shell.
        shell: clap_complete::Shell,
    },
    /// Validates scenario files and their plans without running them.
    #[command(after_help = "Examples:\n  stormproof check scenarios/fast")]
    Check {
        /// Scenario files, or folders of them.
        #[arg(default_value = super::files::USUAL)]
        paths: Vec<String>,
        /// Prints a JSON object for each file.
        #[arg(long)]
        json: bool,
    },
    /// Prints the JSON Schema of scenario files or a command's output.
    #[command(after_help = "The schema of scenario files has this build's roles, knobs, faults and oracles.

Examples:\n  stormproof schema > scenario.schema.json\n  stormproof schema explain")]
    Schema {
        /// The command whose lines of JSON to describe.
        #[arg(value_parser = clap::builder::PossibleValuesParser::new(crate::outputs::commands()))]
        command: Option<String>,
    },
    /// Lists roles, workloads, knobs, faults, oracles and defects.
    #[command(after_help = "Examples:\n  stormproof list faults\n  stormproof list oracles\n  stormproof list --json")]
    List(list::ListArgs),
    /// Runs one process of a scenario. `run --real` starts it and passes it its addresses on standard input.
    #[command(hide = true)]
    RealProcess {
        #[command(flatten)]
        args: real_run::RealArgs,
        /// The process to run, as node/process.
        #[arg(long)]
        process: String,
    },
    /// Runs all processes of a scenario on this machine, without faults, until its clients are done.
    #[command(hide = true)]
    RealQuiet(real_run::RealArgs),
}
