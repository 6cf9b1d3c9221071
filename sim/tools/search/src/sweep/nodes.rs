//! Writes each node's log and disk into the folder of a failure, as ordinary files.

#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "the folders belong to whoever starts the sweep"
)]

use contract::NodeId;
use contract::plan::Plan;
use kernel::World;
use scenario::engine::Ended;
use scenario::{Mask, Scenario};
use std::fs::{self, File};
use std::io::{self, Seek, Write};
use std::path::{Component, Path, PathBuf};
use std::sync::Arc;
use std::time::SystemTime;

/// This file names the folders of the nodes, so that a later sweep removes no others.
pub(super) const NODES: &str = "nodes.txt";
/// This file lists what the run has read of its machine.
pub const INPUTS: &str = "inputs.txt";
const FILE_BYTES_MAX: u64 = 256 << 20;
const BLOCK_BYTES: usize = 4096;

/// Writes what the nodes have at the end of a run that has kept its logs.
pub(super) fn write(folder: &Path, scenario: &Scenario, ended: &mut Ended) -> io::Result<()> {
    let logs = ended.take_logs();
    let (world, mut names) = (&ended.world, String::new());
    let given = Given::of(scenario, world.plan());
    for ((id, node), mut log) in (0..).map(NodeId).zip(&world.plan().nodes).zip(logs) {
        let name = portable(&node.name).replace('/', "_");
        let home = folder.join(&name);
        fs::create_dir_all(&home)?;
        for (path, len, _) in world.files(id).into_iter().filter(|(path, ..)| !path.starts_with("/.stormproof-")) {
            // One name that this machine cannot store must not cost the report.
            if let Err(error) = copy(world, id, &path, len, &home.join("disk"), &given) {
                log += &format!("# {:?} is missing from disk/: {error}\n", given.mask.applied_to(path));
            }
        }
        fs::write(home.join("output.log"), given.mask.applied_to(log))?;
        names += &format!("{name}\n");
    }
    if scenario.kind.has_executables() {
        fs::write(folder.join(INPUTS), ended.judge.host_files.list())?;
    }
    fs::write(folder.join(NODES), names)
}

/// Escapes what Windows forbids in a name, as in a URL. One such character makes GitHub refuse a whole artifact.
fn portable(path: &str) -> String {
    let is_refused = |c: char| c.is_ascii_control() || r#"":<>|*?\%"#.contains(c);
    path.chars().map(|c| if is_refused(c) { format!("%{:02X}", u32::from(c)) } else { c.to_string() }).collect()
}

/// The user's own files that the nodes were given. They may hold secrets, and the folder is made to be shared.
struct Given {
    /// Those that the scenario names.
    files: Vec<PathBuf>,
    /// The same as the nodes got them, with their placeholders filled in.
    filled: Vec<Arc<[u8]>>,
    /// The project and the mounts.
    folders: Vec<PathBuf>,
    mask: Mask,
}

impl Given {
    fn of(scenario: &Scenario, plan: &Plan) -> Given {
        let mut filled = Vec::new();
        for process in &plan.processes {
            let role = plan.nodes[process.node.0 as usize].role;
            let executable = scenario.groups.iter().find(|it| it.role.name == role).and_then(|it| it.executable());
            let files = process.blueprint.initial_files().into_iter().flatten();
            // Only an executable records which of its files have a `from`.
            let copied = files.filter(|(path, _)| executable.is_none_or(|it| it.sources.contains_key(*path)));
            filled.extend(copied.map(|(_, bytes)| Arc::clone(bytes)));
        }
        let folders = scenario.input_folders().into_iter().map(Path::to_owned).collect();
        Given { files: scenario.input_files(), filled, folders, mask: scenario.mask() }
    }

    /// Whether a file on a node's disk is one of them, unchanged.
    fn has(&self, path: &Path, bytes: &[u8]) -> bool {
        let ends = (0..path.iter().count()).map(|skipped| PathBuf::from_iter(path.iter().skip(skipped)));
        let mounted = ends.flat_map(|end| self.folders.iter().map(move |folder| folder.join(&end)));
        let is_equal = |file: PathBuf| {
            file.metadata().is_ok_and(|it| it.is_file() && it.len() == bytes.len() as u64)
                && fs::read(file).is_ok_and(|own| own == bytes)
        };
        self.filled.iter().any(|own| **own == *bytes) || self.files.iter().cloned().chain(mounted).any(is_equal)
    }
}

fn copy(world: &World, node: NodeId, path: &str, len: u64, disk: &Path, given: &Given) -> io::Result<()> {
    let relative = path.trim_start_matches('/');
    let target = disk.join(portable(relative));
    if !is_below(relative) {
        return Err(io::ErrorKind::InvalidFilename.into());
    } else if path.ends_with('/') {
        return fs::create_dir_all(target);
    } else if len > FILE_BYTES_MAX {
        return Err(io::Error::other(format!("it has more than {} MiB", FILE_BYTES_MAX >> 20)));
    }
    let bytes = world.read_file(node, relative).ok_or(io::ErrorKind::InvalidData)?;
    if !bytes.is_empty() && given.has(Path::new(relative), &bytes) {
        return Err(io::Error::other("it equals a file that the scenario gave to a node"));
    }
    // A binary file stays as it is, because a database could not open it otherwise.
    let bytes =
        String::from_utf8(bytes).map_or_else(|it| it.into_bytes(), |text| given.mask.applied_to(text).into_bytes());
    fs::create_dir_all(target.parent().unwrap_or(disk))?;
    let mut file = File::create_new(target)?;
    // Databases preallocate large logs, which stay sparse this way.
    for block in bytes.chunks(BLOCK_BYTES) {
        if *block == [0; BLOCK_BYTES] { file.seek_relative(BLOCK_BYTES as i64)? } else { file.write_all(block)? }
    }
    file.set_len(bytes.len() as u64)
}

fn is_below(path: &str) -> bool {
    Path::new(path).components().all(|part| matches!(part, Component::Normal(_)))
}

/// The folders of the nodes in the folder of a failure.
pub(super) fn names(failure: &Path) -> Vec<String> {
    let list = fs::read_to_string(failure.join(NODES)).unwrap_or_default();
    list.lines().filter(|name| !name.is_empty() && !name.contains('/') && is_below(name)).map(str::to_owned).collect()
}

/// Removes the folders of the nodes. One in which the user has changed anything is only renamed.
pub(super) fn clear(failure: &Path) -> io::Result<()> {
    let Ok(written) = fs::metadata(failure.join(NODES)).and_then(|it| it.modified()) else { return Ok(()) };
    for name in names(failure).into_iter().filter(|name| failure.join(name).exists()) {
        if has_changed(&failure.join(&name), written)? {
            set_aside(failure, &name)?;
        } else {
            fs::remove_dir_all(failure.join(name))?;
        }
    }
    Ok(())
}

pub(super) fn set_aside(failure: &Path, name: &str) -> io::Result<()> {
    let free = (1..u32::MAX).map(|number| failure.join(format!("edited-{number}-{name}"))).find(|path| !path.exists());
    fs::rename(failure.join(name), free.ok_or(io::ErrorKind::AlreadyExists)?)
}

fn has_changed(path: &Path, since: SystemTime) -> io::Result<bool> {
    let metadata = path.symlink_metadata()?;
    let is_newer = metadata.modified()? > since;
    if is_newer || !metadata.is_dir() {
        return Ok(is_newer);
    }
    fs::read_dir(path)?.try_fold(false, |found, entry| Ok(found || has_changed(&entry?.path(), since)?))
}
