//! The commands that move many edges: `import` and `export`.

use super::progress::Progress;
use super::{ExportArgs, ImportArgs, connect};
use crate::territory::real::edge_list::{self, Columns, EdgeList, Options, ReadError};
use crate::territory::real::naming::NAMED;
use crate::territory::real::{Draw, Error, Loaded};
use client::cli::{Failure, USAGE};
use serde_json::json;
use std::path::Path;
use std::process::ExitCode;
use std::time::Instant;
use textio::output::Replacement;

pub(super) async fn import(args: &ImportArgs) -> Result<ExitCode, Failure> {
    let Some(file) = &args.file else { return import_random(args).await };
    let began = Instant::now();
    let mut progress = Progress::new(args.common.is_json());
    let EdgeList { graph, columns, notes } =
        edge_list::read_file(file, &args.table, |rows| progress.show(format_args!("{rows} rows read")))
            .map_err(|error| unreadable(file, &error, "nothing was changed"))?;
    let count = graph.edges.len();
    let vertices = graph.names.len();
    if !args.dry_run {
        let mut stored = 0;
        let imported = connect(&args.common)?.import_named(graph, |it| stored = show(&mut progress, it)).await;
        imported.map_err(|error| interrupted(error, stored, count))?;
    }
    drop(progress);
    let seconds = began.elapsed().as_secs_f64();
    let mut text = if args.dry_run {
        format!("{count} edges between {vertices} vertices; nothing was changed\ncolumns: {columns}")
    } else {
        format!("{count} edges in {seconds:.1} s\ncolumns: {columns}")
    };
    text.extend(notes.iter().flat_map(|note| ["\n", note]));
    let Columns { from, to, weight, ignored } = columns;
    let columns = json!({ "from": from, "to": to, "weight": weight, "ignored": ignored });
    let json = json!({ "edges": count, "seconds": seconds, "vertices": vertices, "columns": columns, "notes": notes });
    let _ = args.common.print(text.as_bytes(), &json);
    Ok(ExitCode::SUCCESS)
}

async fn import_random(args: &ImportArgs) -> Result<ExitCode, Failure> {
    let edges = Draw::new(args.vertices.min(NAMED), args.seed).edges(args.random.unwrap_or_default());
    let count = edges.len();
    let began = Instant::now();
    let mut progress = Progress::new(args.common.is_json());
    let mut stored = 0;
    let imported = connect(&args.common)?.import(edges, |it| stored = show(&mut progress, it)).await;
    imported.map_err(|error| interrupted(error, stored, count))?;
    drop(progress);
    let seconds = began.elapsed().as_secs_f64();
    let text = format!("{count} edges in {seconds:.1} s");
    let _ = args.common.print(text.as_bytes(), &json!({ "edges": count, "seconds": seconds }));
    Ok(ExitCode::SUCCESS)
}

/// Shows the progress, and returns the number of stored edges.
fn show(progress: &mut Progress, Loaded { edges, of }: Loaded) -> usize {
    progress.show(format_args!("{edges} of {of} edges"));
    edges
}

fn interrupted(error: Error, stored: usize, count: usize) -> Failure {
    if stored == 0 && matches!(error, Error::Invalid(_)) {
        return error.into();
    }
    let again = "import it again: edges that were already imported stay the same";
    Failure { remedy: format!("{stored} of {count} edges are confirmed; {again}"), ..error.into() }
}

/// The names in the file of `--names`, spelled as 0.1.0 read them.
pub(super) fn hints(file: Option<&Path>) -> Result<Vec<String>, Failure> {
    let Some(file) = file else { return Ok(Vec::new()) };
    let options = Options { unweighted: true, verbatim: true, ..Options::default() };
    let remedy = "only a graph that 0.1.0 imported needs --names, with the file that it read";
    Ok(edge_list::read_file(file, &options, drop).map_err(|error| unreadable(file, &error, remedy))?.graph.names)
}

fn unreadable(file: &Path, ReadError { line, message }: &ReadError, remedy: &str) -> Failure {
    let line = line.map_or_default(|line| format!(":{line}"));
    Failure { code: USAGE, error: format!("{}{line}: {message}", file.display()), remedy: remedy.to_owned() }
}

pub(super) async fn export(args: &ExportArgs) -> Result<ExitCode, Failure> {
    let unwritable = |why: &str, remedy: &str| Failure {
        code: USAGE,
        error: format!("{}: {why}", args.file.display()),
        remedy: remedy.to_owned(),
    };
    let is_new =
        || args.file.symlink_metadata().map_or(Ok(()), |_| Err(unwritable("File exists", "take another name")));
    is_new()?;
    args.common.check_output(&args.file)?;
    let hints = hints(args.names.as_deref())?;
    let graph = connect(&args.common)?.all_named(&hints).await?;
    let failed = |error: std::io::Error| unwritable(&error.to_string(), "make room, or take another folder");
    args.file.parent().map_or(Ok(()), std::fs::create_dir_all).map_err(failed)?;
    // After a kill, a part of the graph would be taken for all of it.
    let mut file = Replacement::begin(&args.file).map_err(failed)?;
    let write = if args.verbatim { edge_list::write_verbatim } else { edge_list::write };
    write(&graph, &mut file).map_err(failed)?;
    is_new()?;
    file.commit().map_err(failed)?;
    let text = format!("{}: {} edges", args.file.display(), graph.edges.len());
    let _ = args.common.print(text.as_bytes(), &json!({ "edges": graph.edges.len() }));
    Ok(ExitCode::SUCCESS)
}
