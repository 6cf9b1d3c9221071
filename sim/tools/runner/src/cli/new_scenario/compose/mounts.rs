//! The bind mounts, volumes, configs and secrets of a service.

use super::Stack;
use super::config::{Grant, Project, Service, Source, Volume};
use crate::cli::Error;
use crate::cli::new_scenario::dotenv;
use crate::cli::new_scenario::draft::{Draft, Role, literal};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Component, Path, PathBuf};
use textio::input;

const SECRETS: &str = "/run/secrets";
/// Every node has its own of these.
const OF_THE_NODE: [&str; 5] = ["/proc", "/sys", "/dev", "/etc/localtime", "/etc/timezone"];
/// A folder with one of these holds what a database has written on this machine.
const DATABASE_FILES: [&str; 7] =
    ["PG_VERSION", "pgdata/PG_VERSION", "dump.rdb", "appendonlydir", "appendonly.aof", "ibdata1", "WiredTiger"];

pub(super) fn add(stack: &Stack<'_>, draft: &mut Draft, service: &Service, role: &mut Role) -> Result<(), Error> {
    let tmpfs = service.tmpfs.iter().filter_map(|it| it.split(':').next());
    let mut folders = BTreeSet::from_iter(tmpfs.map(str::to_owned));
    let mut binds = Vec::new();
    for Volume { r#type, source, target, .. } in &service.volumes {
        let mut note = |why: &str| {
            draft.notes.push(format!("`{}` does not get {}, {why}", role.name, shown(stack, source.as_ref())));
        };
        match (&**r#type, Bind::of(source.as_ref())) {
            _ if OF_THE_NODE.iter().any(|it| Path::new(target).starts_with(it)) => {}
            ("volume" | "tmpfs", _) | ("bind", Bind::Empty) => _ = folders.insert(target.clone()),
            ("bind", Bind::Files) => binds.push((Path::new(target), Path::new(source))),
            ("bind", Bind::Data) => {
                note("which seems to be a database of this machine. It starts with an empty folder");
                folders.insert(target.clone());
            }
            _ => note("which is no file or folder of a project"),
        }
    }
    folders.retain(|it| !OF_THE_NODE.iter().any(|own| Path::new(it).starts_with(own)));
    for (target, source) in binds {
        mount_around(stack, draft, role, target, source, &folders)?;
    }
    add_grants(stack, draft, service, role);
    role.set_list("volumes", folders);
    Ok(())
}

fn add_grants(stack: &Stack<'_>, draft: &mut Draft, service: &Service, role: &mut Role) {
    let Project { configs, secrets, .. } = stack.project;
    for (grants, sources, home) in [(&service.configs, configs, "/"), (&service.secrets, secrets, SECRETS)] {
        for Grant { source: name, target } in grants {
            let target = Path::new(home).join(target.as_ref().unwrap_or(name)).to_string_lossy().into_owned();
            let mut note = |why: &str| draft.notes.push(format!("`{}` does not get {target}, {why}", role.name));
            match sources.get(name) {
                Some(Source { file: Some(file), .. }) if home == SECRETS => match input::read(file) {
                    Ok(text) if !text.contains("-----BEGIN") => {
                        role.set_in("files", &target, &literal(&draft.secrets.invent(&text)));
                    }
                    _ => note("because no valid one can be invented. Add one that is only for tests to its `mounts`"),
                },
                Some(Source { file: Some(file), .. }) => role.set_in("mounts", &target, &shown(stack, file.as_ref())),
                Some(Source { content: Some(value), environment: Some(_), .. }) => {
                    role.set_in("files", &target, &literal(&draft.secrets.invent(value)));
                }
                Some(Source { content: Some(text), .. }) => role.set_in("files", &target, &draft.secrets.hide(text)),
                _ => note("whose contents Compose does not know"),
            }
        }
    }
}

/// What the source of a bind mount is.
#[derive(PartialEq)]
enum Bind {
    Files,
    /// Docker creates a missing folder, and git does not keep an empty one.
    Empty,
    Data,
    Special,
}

impl Bind {
    fn of(source: &Path) -> Bind {
        let is_system = source.parent().is_none()
            || ["/proc", "/sys", "/dev", "/var/lib/docker"].iter().any(|it| source.starts_with(it));
        if is_system || source.extension().is_some_and(|it| it == "sock") {
            return Bind::Special;
        }
        match (source.metadata(), source.read_dir().map(|mut entries| entries.next().is_none())) {
            (Ok(found), _) if found.is_file() => Bind::Files,
            (Ok(found), _) if !found.is_dir() => Bind::Special,
            (Err(_), _) | (_, Ok(true)) => Bind::Empty,
            // A container has given it to a user of its own.
            (_, Err(_)) => Bind::Data,
            _ if DATABASE_FILES.iter().any(|name| source.join(name).exists())
                && !source.join(".git").exists()
                && super::find(source).is_none() =>
            {
                Bind::Data
            }
            _ => Bind::Files,
        }
    }
}

/// Mounts a folder, but for the volumes inside it. Those show the image's files, as is usual for `node_modules`.
/// A file such as `.env` gets a stand-in.
fn mount_around(
    stack: &Stack<'_>,
    draft: &mut Draft,
    role: &mut Role,
    target: &Path,
    source: &Path,
    volumes: &BTreeSet<String>,
) -> Result<(), Error> {
    if dotenv::is_one(source) {
        role.set_in("files", &target.to_string_lossy(), &dotenv::stand_in(draft, source)?);
        return Ok(());
    }
    let is_split = source.is_dir() && volumes.iter().any(|volume| Path::new(volume).starts_with(target));
    if !is_split {
        role.set_in("mounts", &target.to_string_lossy(), &shown(stack, source));
    }
    let names = BTreeSet::from_iter(source.read_dir().into_iter().flatten().flatten().map(|entry| entry.file_name()));
    for name in names.iter().filter(|name| *name != ".git" && *name != ".stormproof" && source.join(name).exists()) {
        let (target, source) = (target.join(name), source.join(name));
        if (is_split || dotenv::is_one(&source)) && !volumes.iter().any(|volume| Path::new(volume) == target) {
            mount_around(stack, draft, role, &target, &source, volumes)?;
        }
    }
    Ok(())
}

/// Compose makes every path absolute, but the scenario must work in another checkout.
fn shown(stack: &Stack<'_>, path: &Path) -> String {
    let text = path.to_string_lossy();
    let is_written =
        stack.source.match_indices(&*text).any(|(at, _)| stack.source[..at].ends_with([' ', '"', '\'', '[']));
    let mut above = stack.folder.ancestors().enumerate();
    match above.find_map(|(levels, folder)| Some((levels, path.strip_prefix(folder).ok()?))) {
        Some((0, below)) if below.as_os_str().is_empty() => ".".to_owned(),
        Some((levels, below)) if levels == 0 || !is_written => {
            let up = std::iter::repeat_n(Component::ParentDir, levels);
            PathBuf::from_iter(up.chain(below.components())).to_string_lossy().into_owned()
        }
        _ => text.into_owned(),
    }
}

/// A note on each volume or folder through which services could exchange files.
pub(super) fn shared(stack: &Stack<'_>) -> Vec<String> {
    let mut uses = BTreeMap::<String, Vec<(&str, u64, bool)>>::new();
    for (name, service) in stack.services() {
        for Volume { r#type, source, read_only, .. } in service.volumes.iter().filter(|it| !it.source.is_empty()) {
            let what = match &**r#type {
                "volume" => format!("the volume `{source}`"),
                "bind" if !Path::new(source).is_file() && Bind::of(source.as_ref()) != Bind::Special => {
                    format!("the folder `{}`", shown(stack, source.as_ref()))
                }
                _ => continue,
            };
            uses.entry(what).or_default().push((name, service.replicas(), *read_only));
        }
    }
    uses.retain(|_, users| users.iter().map(|it| it.1).sum::<u64>() > 1 && users.iter().any(|it| !it.2));
    let note = |(what, users): (String, Vec<(&str, u64, bool)>)| {
        let names = Vec::from_iter(users.iter().map(|it| it.0)).join(", ");
        format!("{what} is not shared: each node of {names} sees only its own changes there")
    };
    uses.into_iter().map(note).collect()
}
