//! The commands that read or store the contents of snapshots.

use super::show::object;
use super::{PutArgs, RestoreArgs, Which, connect};
use crate::dss::real::{Error, Progress, Snapshot, State};
use client::cli::Failure;
use dss::records::is_needed;
use serde_json::json;
use std::fs::File;
use std::io::{self, IsTerminal, Write};
use std::path::Path;
use std::process::ExitCode;
use std::time::{Duration, Instant};
use textio::output;

/// Shows on a terminal how far a transfer has come, once a second.
struct Meter {
    what: String,
    shown: Instant,
}

impl Meter {
    fn new(what: String) -> Meter {
        Meter { what, shown: Instant::now() }
    }

    fn show(&mut self, Progress { done, of }: Progress) {
        if self.shown.elapsed() > Duration::from_secs(1) && io::stderr().is_terminal() {
            self.shown = Instant::now();
            let of = of.map_or_default(|of| format!(" of {}", of >> 20));
            eprintln!("{}: {}{of} MiB", self.what, done >> 20);
        }
    }
}

/// Verifies what a recovery may use.
pub(super) async fn verify(args: &Which) -> Result<ExitCode, Failure> {
    let client = connect(&args.common)?;
    let all = client.list(args.territory.as_deref()).await?;
    let uploaded = |it: &&Snapshot| it.state >= State::Committed;
    let mut unusable = 0;
    for it in all.iter().filter(uploaded) {
        let mut meter = Meter::new(format!("reading {}", it.snapshot_uuid));
        let show = |_: &[u8], progress| {
            meter.show(progress);
            Ok(())
        };
        let why = match client.read(&it.territory_id, Some(&it.snapshot_uuid), show).await {
            Ok(_) => None,
            // It was collected meanwhile.
            Err(Error::Absent { .. }) => continue,
            Err(error @ Error::Unusable { .. }) => Some(error.to_string()),
            Err(error) => return Err(error.into()),
        };
        unusable += usize::from(why.is_some() && is_needed(it, &all));
        let mut json = object(it);
        json["error"] = json!(why);
        let text = format!("{} {} {}", it.territory_id, it.snapshot_uuid, why.as_deref().unwrap_or("correct"));
        if args.common.print(text.as_bytes(), &json).is_err() {
            break;
        }
    }
    Ok(ExitCode::from(u8::from(unusable > 0)))
}

pub(super) async fn restore(args: &RestoreArgs) -> Result<ExitCode, Failure> {
    if args.file.exists() {
        return Err(in_file(&args.file, "the file exists already: remove it, or choose another name"));
    }
    let client = connect(&args.common)?;
    let mut file = output::Replacement::begin(&args.file).map_err(|error| in_file(&args.file, error))?;
    let mut meter = Meter::new(format!("restoring {}", args.territory));
    let read = client.read(&args.territory, args.snapshot.as_deref(), |bytes, progress| {
        meter.show(progress);
        file.write_all(bytes)
    });
    let found = read.await?;
    file.commit().map_err(|error| in_file(&args.file, error))?;
    let id = &found.snapshot_uuid;
    let lsn = found.lsn;
    let text = format!("{}: snapshot {id}, the state at log entry {lsn}", args.file.display());
    let _ = args.common.print(text.as_bytes(), &object(&found));
    Ok(ExitCode::SUCCESS)
}

pub(super) async fn put(args: &PutArgs) -> Result<ExitCode, Failure> {
    if !args.force {
        check_unused(args)?;
    }
    let file = File::open(&args.file).map_err(|error| in_file(&args.file, error))?;
    let mut meter = Meter::new(format!("storing {}", args.file.display()));
    let stored = connect(&args.common)?.put(&args.territory, args.lsn, file, |progress| meter.show(progress)).await?;
    let text = format!("snapshot {}", stored.snapshot_uuid);
    let _ = args.common.print(text.as_bytes(), &object(&stored));
    Ok(ExitCode::SUCCESS)
}

/// Refuses the name of a graph's territory.
fn check_unused(PutArgs { territory, common, .. }: &PutArgs) -> Result<(), Failure> {
    if (0..common.territories()?).all(|number| *territory != format!("territory-{number}")) {
        return Ok(());
    }
    let error =
        format!("{territory} belongs to the graph, which would recover from this file instead of its own state");
    Err(Failure { code: 5, error, remedy: "nothing was changed: use another name, or --force for a repair".to_owned() })
}

fn in_file(path: &Path, error: impl std::fmt::Display) -> Failure {
    Failure { code: 2, error: format!("{}: {error}", path.display()), remedy: String::new() }
}
