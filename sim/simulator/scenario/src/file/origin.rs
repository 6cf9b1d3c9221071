//! The key `shrunk_from`: reads a file that has only what shrinking changed, and takes the rest from the user's scenario.
//!
//! So a corrected command takes effect, and the file holds no path of one machine and nothing private. `changes` writes it.

#![allow(clippy::disallowed_methods, reason = "it finds the file that a scenario names")]

use super::diagnostic::{FileErrors, Sink, unknown};
use super::reader::{Place, Section};
use super::{Expect, Scenario, Swarm, executable, keys, parse, settings, steps};
use crate::programs::installation::with_real_folder;
use crate::registry::Registry;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use textio::input;
use toml::de::DeTable;
use xxhash_rust::xxh3::xxh3_64_with_seed;

pub(super) const KEY: &str = "shrunk_from";
/// The keys that only the user's scenario may have.
const INHERITED: [&str; 8] = ["program", "compose", "stand_ins", "project", "env", "dotenv", "secrets", "like"];

/// The scenario that the file names with this file's changes, and the position of the key that names it.
pub(super) fn parse(
    path: &str,
    source: &str,
    table: &DeTable<'_>,
    registry: &Registry,
) -> Result<(Scenario, Place), FileErrors> {
    let wrong = |errors| FileErrors { path: path.to_owned(), source: source.to_owned(), errors };
    let sink = Sink::default();
    let Some(origin) = read_origin(path, &Section::top(table, keys::TOP, &sink, registry))? else {
        return Err(wrong(sink.into_sorted()));
    };
    let mut registry = registry.clone();
    // A role that runs an executable exists only in its file.
    registry.roles.retain(|role| origin.groups.iter().all(|group| group.role.name != role.name));
    registry.roles.extend(origin.groups.iter().map(|group| group.role));
    let sink = Sink::default();
    let top = Section::top(table, keys::TOP, &sink, &registry);
    let mut scenario = read_changes(&top, &origin);
    scenario.path = path.replace('\\', "/");
    scenario.hash = xxh3_64_with_seed(source.as_bytes(), origin.hash);
    scenario.overruled = scenario.keep_within(&origin);
    scenario.origin = Some(Arc::new(origin));
    let place = top.key_place(KEY).unwrap_or_default();
    let errors = sink.into_sorted();
    if errors.is_empty() { Ok((scenario, place)) } else { Err(wrong(errors)) }
}

/// `None` if there is no such scenario. Errors inside it are returned.
fn read_origin(path: &str, top: &Section<'_>) -> Result<Option<Scenario>, FileErrors> {
    let Some((written, place)) = top.name(KEY) else { return Ok(None) };
    let Some(file) = find(path.as_ref(), written.as_ref()) else {
        let help = "run this command in the project, or correct this path if that file has moved".to_owned();
        top.push(format!("the scenario `{written}` was not found"), place, "not there", Some(help));
        return Ok(None);
    };
    match input::source(&file) {
        Ok(source) => Scenario::parse(&file, &source, top.registry).map(Some),
        Err(error) => {
            top.push(format!("cannot read scenario `{file}`: {}", error.reason()), place, "unreadable", None);
            Ok(None)
        }
    }
}

/// How a shrunk file names the scenario at `path`: from the top of the repository, or else from the current folder.
pub(super) fn name(path: &str) -> Option<String> {
    let (file, current) = (with_real_folder(path.as_ref())?, std::env::current_dir().ok()?);
    let top = current.ancestors().find(|folder| folder.join(".git").exists()).filter(|top| file.starts_with(top));
    let name = executable::relative(top.unwrap_or(&current), &file)?;
    Some(name.trim_prefix(".").to_str()?.replace('\\', "/"))
}

/// Users move shrunk files, so the path may start at any folder above the file or above the current one. They also copy
/// a part of a repository, as into a container, so ever shorter ends of the path are tried.
fn find(shrunk: &Path, written: &Path) -> Option<String> {
    let current = std::env::current_dir().ok()?;
    let shrunk = with_real_folder(shrunk).unwrap_or_else(|| current.join(shrunk));
    let folders: Vec<&Path> = shrunk.ancestors().skip(1).chain(current.ancestors()).collect();
    let ends = (0..written.iter().count()).map(|skipped| PathBuf::from_iter(written.iter().skip(skipped)));
    let mut candidates = ends.flat_map(|end| folders.iter().map(move |folder| folder.join(&end)));
    let found = with_real_folder(&candidates.find(|file| file.is_file() && !is_shrunk(file))?)?;
    Some(found.trim_prefix(&current).to_str()?.to_owned())
}

/// A shrunk file may have the name of its scenario.
fn is_shrunk(file: &Path) -> bool {
    input::source(file).is_ok_and(|source| DeTable::parse_recoverable(&source).0.get_ref().contains_key(KEY))
}

fn read_changes(top: &Section<'_>, origin: &Scenario) -> Scenario {
    for (name, place, _) in top.entries().filter(|(name, ..)| INHERITED.contains(name)) {
        let help = Some(format!("change it in {}", origin.path));
        top.push(format!("`{name}` beside `{KEY}`"), place, "comes from that scenario", help);
    }
    let mut scenario = Scenario {
        title: top.read("title").unwrap_or_else(|| origin.title.clone()),
        expect: read_expect(top, origin),
        seed: top.read("seed"),
        seeds: top.read("seeds"),
        forks: parse::read_forks(top),
        swarm: Swarm::default(),
        like: None,
        migration: Default::default(),
        ..origin.clone()
    };
    scenario.options.swarm = Default::default();
    scenario.options.top.behaviour = None;
    if top.section("limits").is_some_and(|limits| limits.get("requests").is_some()) {
        scenario.requests_least = None;
    }
    read_groups(top, &mut scenario);
    settings::read(top, &mut scenario);
    parse::read_limits_and_faults(top, &mut scenario);
    steps::read(top, &mut scenario);
    scenario.migrate();
    scenario
}

fn read_groups(top: &Section<'_>, scenario: &mut Scenario) {
    let mut stated = parse::read_nodes(top);
    parse::read_workloads(top, &mut stated);
    for changed in stated {
        let known: Vec<&str> = scenario.groups.iter().map(|group| group.role.name).collect();
        let Some(group) = scenario.groups.iter_mut().find(|group| group.role.name == changed.role.name) else {
            let place = top.key_place(KEY).unwrap_or_default();
            top.sink.push(unknown("role of that scenario", changed.role.name, place, &known));
            continue;
        };
        group.set_counts(changed.counts());
        group.set.extend(changed.set);
        group.texts.extend(changed.texts);
    }
    parse::read_knobs(top, &mut scenario.groups);
}

fn read_expect(top: &Section<'_>, origin: &Scenario) -> Expect {
    let own = top.section("expect").map_or_default(|section| parse::read_expect(&section));
    let usual = origin.expect.clone();
    Expect {
        oracles: if own.oracles.is_empty() { usual.oracles } else { own.oracles },
        defect: own.defect.or(usual.defect),
        caught_by: own.caught_by.or(usual.caught_by),
        panic: own.panic.or(usual.panic),
        origin: Some(origin.path.clone()),
        ..own
    }
}
