//! Reads and writes the keys of `[program.ROLE]` that make its nodes run an executable of this machine.

#![allow(clippy::disallowed_methods, reason = "it finds the files that a scenario names")]

pub use contract::program::Executable;

use super::container;
use super::reader::{Place, Placed, Section};
use super::settings::ProgramOptions;
use super::value::{integer, quoted};
use crate::programs::installation::{SHELL, search, with_real_folder};
use crate::registry::Registry;
use contract::plan::{Core, Role, RoleKind};
use contract::program::Main;
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Component, Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use toml::de::DeTable;
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// The role in a registry of which each role with a `path` is a copy.
pub const ROLE: &str = "executable";
/// Each of these keys makes a role run executables.
const RUNS: [&str; 7] = ["path", "command", "step", "finally", "image", "test_template", "outside"];
/// Each of these keys gives a role something else to run during the fault `version_skew`.
const OTHER_BUILDS: [&str; 3] = ["other_path", "other_command", "other_image"];
/// A node's name must fit into a label of the DNS.
const ROLE_BYTES_MAX: usize = 58;
const DRAWS_MAX: usize = 64;
/// Every JSON parser reads such numbers exactly.
const BOUND_MAX: u64 = 1 << 53;

/// Adds the contents of an executable's one or two files to a hash. A file that has vanished counts as empty.
pub(crate) fn add_to_hash(mut hash: u64, executable: &Executable) -> u64 {
    // The scenario's own hash has an image's digest.
    for path in [&executable.path].into_iter().chain(&executable.other_path).filter(|_| executable.container.is_none())
    {
        hash = xxh3_64_with_seed(&std::fs::read(path).unwrap_or_default(), hash);
    }
    hash
}

fn entry<'a>(table: &'a Placed<'a>, key: &str) -> Option<&'a Placed<'a>> {
    table.get_ref().as_table()?.get(key)
}

/// The registry, with a role for each program of this file that is an executable. They hide the roles of the same name.
pub(super) fn with_roles<'r>(registry: &'r Registry, file: &DeTable<'_>) -> Cow<'r, Registry> {
    let mut extended = Cow::Borrowed(registry);
    for (name, program) in file.get("program").and_then(|it| it.get_ref().as_table()).into_iter().flatten() {
        if RUNS.iter().all(|key| entry(program, key).is_none()) {
            continue;
        }
        let name = intern(name.get_ref());
        let template = registry.role(ROLE).unwrap_or(&UNSUPPORTED);
        let is_system = super::servers::is_server(file, name);
        let role = Role {
            name,
            kind: if is_system { RoleKind::System } else { RoleKind::Workload },
            core: entry(program, "core").and_then(core_of).unwrap_or_default(),
            other_build: OTHER_BUILDS.iter().find_map(|key| entry(program, key)).and(template.other_build),
            ..*template
        };
        extended.to_mut().roles.retain(|known| known.name != name);
        extended.to_mut().roles.push(role);
    }
    extended
}

const UNSUPPORTED: Role = Role {
    name: ROLE,
    about: "",
    kind: RoleKind::System,
    core: Core::All,
    knobs: &[],
    processes: |_| vec![String::new()],
    build: |_| {
        Err(contract::plan::PlanError(
            "this build cannot run executables: use the installed `stormproof` on x86-64 Linux, \
             or add `hosted::executable()` to your roles"
                .to_owned(),
        ))
    },
    other_build: None,
};

/// Roles and knobs have static names, so each distinct name is kept once.
pub(crate) fn intern(name: &str) -> &'static str {
    static NAMES: Mutex<BTreeSet<&'static str>> = Mutex::new(BTreeSet::new());
    let mut names = NAMES.lock().unwrap_or_else(PoisonError::into_inner);
    let name = names.get(name).copied().unwrap_or_else(|| name.to_owned().leak());
    names.insert(name);
    name
}

fn core_of(value: &Placed<'_>) -> Option<Core> {
    match value.get_ref().as_str()? {
        "all" => Some(Core::All),
        "majority" => Some(Core::Majority),
        "one" => Some(Core::AtLeast(1)),
        _ => None,
    }
}

pub(super) fn reject(section: &Section<'_>, message: String, place: Place, help: &str) {
    section.push(message, place, "not valid here", Some(help.to_owned()));
}

/// The folders from which a relative path may count, in order.
///
/// A shrunk scenario counts from the folder in which it was shrunk, and is usually stored somewhere below that.
/// A path such as `.` exists everywhere, so the folders from which its `origin` is found come first.
pub(super) fn bases(scenario: &Path, is_shrunk: bool, origin: Option<&str>) -> Vec<PathBuf> {
    let mut bases = vec![scenario.parent().unwrap_or(Path::new("")).to_owned(), PathBuf::new()];
    if is_shrunk && let Ok(real) = scenario.canonicalize() {
        bases.extend(real.ancestors().map(Path::to_owned));
    }
    match origin.map(Path::new).filter(|_| is_shrunk) {
        Some(origin) if origin.is_relative() => bases.sort_by_key(|base| !base.join(origin).is_file()),
        Some(_) => bases.swap(0, 1),
        None => {}
    }
    bases
}

/// `None` if the table names nothing to run, or a wrong `path` or `image`.
pub(super) fn read(
    section: &Section<'_>,
    role: &Role,
    options: &ProgramOptions,
    bases: &[PathBuf],
) -> Option<Executable> {
    let has_image = section.get("image").is_some();
    if !has_image {
        container::refuse_keys(section);
    }
    if RUNS.iter().all(|key| section.get(key).is_none()) {
        let keys = ["mounts", "draws", "core", "setup", "timeout", "depends_on", "health", "once", "aliases"];
        let declarations =
            ["already_accepted", "expires", "durable", "restart", "before_start", "starts_after", "run_once"];
        for key in ["other_path", "other_command"].into_iter().chain(keys).chain(declarations) {
            if let Some(place) = section.key_place(key) {
                reject(section, format!("`{key}` is only for an executable"), place, "add `path`, or remove this key");
            }
        }
        return None;
    }
    let is_plain = role.name.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '_' | '-'));
    if !is_plain || !(1..=ROLE_BYTES_MAX).contains(&role.name.len()) {
        let help = format!("use up to {ROLE_BYTES_MAX} letters, digits, `-` and `_`");
        reject(section, format!("{:?} cannot be the name of a host", role.name), section.place.clone(), &help);
    }
    if let Some(value) = section.get("core").filter(|value| core_of(value).is_none()) {
        reject(section, "`core` is not known".to_owned(), value.span(), r#"write "all", "majority" or "one""#);
    }
    // The path is read last, so that the other keys are checked even if it is wrong.
    let mut executable = Executable::new(role, PathBuf::new());
    executable.sources = read_sources(section, bases);
    executable.mounts = read_mounts(section, bases);
    executable.draws = read_draws(section);
    if has_image {
        executable.container = Some(container::read(section, "image", options, bases)?);
        executable.other_container = container::read(section, "other_image", options, bases);
        executable.path = section.name("path").map_or_default(|(path, _)| path.into());
        return Some(executable);
    }
    executable.other_path = read_path(section, "other_path", bases);
    executable.path = if section.get("path").is_some() { read_path(section, "path", bases)? } else { SHELL.into() };
    Some(executable)
}

fn read_path(section: &Section<'_>, key: &str, bases: &[PathBuf]) -> Option<PathBuf> {
    let (written, place) = section.name(key)?;
    let found = if written.contains('/') { locate(written, bases) } else { search(written) };
    let found = found.filter(|path| path.is_file());
    if found.is_none() {
        let help = "install it, or write its path from this scenario's folder, such as \"./server\"; \
                    a name without a slash is looked up in PATH";
        reject(section, format!("there is no executable {written:?}"), place, help);
    }
    found
}

/// A relative path stays relative, but then counts from the current folder.
pub(super) fn locate(written: &str, bases: &[PathBuf]) -> Option<PathBuf> {
    let found = bases.iter().map(|base| base.join(written)).find(|path| path.exists())?;
    let found = with_real_folder(&found)?;
    if Path::new(written).is_absolute() {
        return Some(found);
    }
    from_here(&found)
}

/// The path from the current folder.
pub(super) fn from_here(path: &Path) -> Option<PathBuf> {
    relative(&std::env::current_dir().ok()?, &with_real_folder(path)?)
}

/// The way from a folder to a path, which both are absolute.
pub(super) fn relative(folder: &Path, path: &Path) -> Option<PathBuf> {
    let mut relative = PathBuf::from(".");
    for above in folder.ancestors() {
        if let Ok(below) = path.strip_prefix(above) {
            return Some(relative.join(below));
        }
        relative.push(Component::ParentDir);
    }
    None
}

fn read_mounts(section: &Section<'_>, bases: &[PathBuf]) -> BTreeMap<String, PathBuf> {
    const HELP: &str = r#"write mounts."/opt/data" = "fixtures/data""#;
    let mut mounts = BTreeMap::new();
    let Some(table) = section.get("mounts").and_then(|value| section.open("mounts", value, &[])) else { return mounts };
    for (written, place, value) in table.entries() {
        let source = value.get_ref().as_str().and_then(|source| locate(source, bases));
        match (super::value::path_on_disk(written.trim_end_matches('/')), source) {
            (Some(target), Some(source)) => _ = mounts.insert(target, source),
            (None, _) => reject(section, format!("nothing can be mounted at {written:?}"), place, HELP),
            (_, None) => reject(section, "this machine has no such file or folder".to_owned(), value.span(), HELP),
        }
    }
    mounts
}

fn read_sources(section: &Section<'_>, bases: &[PathBuf]) -> BTreeMap<String, PathBuf> {
    let mut sources = BTreeMap::new();
    for (target, file) in section.get("files").and_then(|it| it.get_ref().as_table()).into_iter().flatten() {
        let source = entry(file, "from").and_then(|from| locate(from.get_ref().as_str()?, bases));
        sources.extend(super::value::path_on_disk(target.get_ref()).zip(source));
    }
    sources
}

fn read_draws(section: &Section<'_>) -> BTreeMap<String, u64> {
    let mut draws = BTreeMap::new();
    let Some(table) = section.get("draws").and_then(|value| section.open("draws", value, &[])) else { return draws };
    for (name, place, value) in table.entries() {
        match integer(value.get_ref()) {
            _ if name == "id" => reject(section, "each step has an `id` already".to_owned(), place, "rename this draw"),
            _ if draws.len() == DRAWS_MAX => {
                reject(section, format!("a step has at most {DRAWS_MAX} draws"), place, "take more steps instead");
            }
            Some(Ok(bound @ 1..=BOUND_MAX)) => _ = draws.insert(name.to_owned(), bound),
            _ => {
                let help = "with draws = { key = 4 }, each step has a `key` from 0 to 3";
                reject(section, format!("a bound must lie in 1..={BOUND_MAX}"), value.span(), help);
            }
        }
    }
    draws
}

/// Its lines in the table.
pub(super) fn write(executable: &Executable) -> String {
    let shown = |path: &Path| quoted(&path.to_string_lossy());
    let mut text = String::new();
    text.extend(executable.container.iter().map(|it| format!("image = {}\n", quoted(&it.image.written))));
    text.extend(executable.other_container.iter().map(|it| format!("other_image = {}\n", quoted(&it.image.written))));
    text.extend(executable.other_command.iter().map(|it| format!("other_command = {}\n", quoted(it))));
    if executable.application.main == Main::Path && !executable.path.as_os_str().is_empty() {
        text += &format!("path = {}\n", shown(&executable.path));
    }
    if let Some(other) = &executable.other_path {
        text += &format!("other_path = {}\n", shown(other));
    }
    text += match executable.core {
        Core::All => "",
        Core::Majority => "core = \"majority\"\n",
        Core::AtLeast(_) => "core = \"one\"\n",
    };
    for (target, source) in &executable.mounts {
        text += &format!("mounts.{} = {}\n", super::value::key(&format!("/{target}")), shown(source));
    }
    for (name, bound) in &executable.draws {
        text += &format!("draws.{} = {bound}\n", super::value::key(name));
    }
    text
}
