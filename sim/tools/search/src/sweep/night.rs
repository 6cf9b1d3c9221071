//! The summaries of a finished sweep: `summary.json` for programs, `index.html` for people, and a line in
//! `nights.jsonl`, which the next sweep in that folder continues.

use super::checks;
use super::digest::{Detail, Digest};
use super::files;
use super::journal::{self, INDEX, SUMMARY};
use super::nodes;
use super::tally::Tally;
use explain::page::tables;
use scenario::Blame;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::path::Path;
use textio::input;

const PAGE: &str = include_str!("night.js");
/// The name of the file with a line for each sweep in a folder.
pub const NIGHTS: &str = "nights.jsonl";
const NIGHTS_MAX: usize = 365;
const HISTORY_BYTES_MAX: u64 = 64 << 20;

/// Writes the three files. `summary` is the sweep as `--json` prints it.
pub fn write_summary(folder: &Path, mut summary: Value, tallies: &[Tally], kept: Value) -> Result<(), String> {
    summary["kept"] = kept;
    let mut failures = BTreeMap::<&str, u64>::new();
    for (signature, group) in tallies.iter().filter(|tally| !tally.is_negative()).flat_map(Tally::failures) {
        *failures.entry(signature).or_default() += group.count;
    }
    let tonight = json!({
        "began": journal::began(folder), "sweep": summary["sweep"], "runs": summary["runs"], "failures": failures,
    });
    let mut nights = read(&folder.join(NIGHTS))?;
    // A resumed sweep replaces its own line.
    nights.retain(|night| night["began"] != tonight["began"]);
    nights.push(tonight);
    nights.drain(..nights.len().saturating_sub(NIGHTS_MAX));
    files::replace(&folder.join(NIGHTS), &nights.iter().map(|night| format!("{night}\n")).collect::<String>())?;
    // Speed is known only of the runs since the sweep was last resumed.
    let speeds: Vec<f64> = tallies.iter().map(|tally| tally.timed as f64 / tally.wall.as_secs_f64()).collect();
    let notices: Vec<_> = tallies.iter().map(|tally| Digest::of(tally).notices(Detail::Brief)).collect();
    let blames = [Blame::Simulator, Blame::Limit, Blame::Machine]
        .map(|blame| (blame.word(), json!({ "label": blame.label(), "culprit": blame.culprit() })));
    let blames = Value::from_iter(blames);
    let data = json!({
        "summary": summary, "nights": nights, "speeds": speeds, "notices": notices, "blames": blames,
        "checks": checks::of(tallies), "facts": first_facts(tallies), "nodes": nodes_by_folder(folder, &summary["kept"]),
    });
    files::replace(&folder.join(INDEX), &tables(PAGE, &data))?;
    files::replace(&folder.join(SUMMARY), &format!("{summary}\n"))
}

/// For each signature, the first fact of its first run.
fn first_facts(tallies: &[Tally]) -> BTreeMap<&str, Option<String>> {
    let failures = tallies.iter().rev().filter(|tally| !tally.is_negative()).flat_map(Tally::failures);
    failures.map(|(signature, group)| (signature, group.first.lines().into_iter().next())).collect()
}

/// For the folder of each kept failure, the nodes whose logs it has.
fn nodes_by_folder<'k>(out: &Path, kept: &'k Value) -> BTreeMap<&'k str, Vec<String>> {
    let folders = kept.as_array().into_iter().flatten().filter_map(|failure| failure["folder"].as_str());
    folders.map(|folder| (folder, nodes::names(&out.join(folder)))).collect()
}

/// The summaries of earlier sweeps, oldest first.
pub fn read(file: &Path) -> Result<Vec<Value>, String> {
    let text = match input::Text::open(file).and_then(|text| text.bytes_max(HISTORY_BYTES_MAX).whole()) {
        Err(error) if error.is_missing() => String::new(),
        text => text.map_err(|error| format!("cannot read {error}"))?,
    };
    let night = |(line, number)| {
        let night = serde_json::from_str::<Value>(line).ok().filter(|night| night["failures"].is_object());
        night.ok_or_else(|| format!("{}:{number}: this is not the summary of a sweep; delete the line", file.display()))
    };
    text.lines().zip(1..).filter(|(line, _)| !line.trim().is_empty()).map(night).collect()
}
