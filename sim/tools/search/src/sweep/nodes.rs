//! Writes each node's log and disk into the folder of a failure, as ordinary files.

#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "the folders belong to whoever starts the sweep"
)]

use contract::NodeId;
use kernel::World;
use scenario::{Drawn, Registry, Scenario};
use std::fs::{self, File};
use std::io::{self, Seek, Write};
use std::path::{Component, Path};
use std::time::SystemTime;

/// This file names the folders of the nodes, so that a later sweep removes no others.
pub(super) const NODES: &str = "nodes.txt";
/// This file lists what the run has read of its machine.
pub const INPUTS: &str = "inputs.txt";
const FILE_BYTES_MAX: u64 = 256 << 20;
const BLOCK_BYTES: usize = 4096;

/// Repeats a run, and writes what its nodes have at its end.
pub(super) fn write(folder: &Path, scenario: &Scenario, registry: &Registry, drawn: &Drawn) -> io::Result<()> {
    let (ended, logs) = scenario.run_with_logs(registry, drawn);
    let mut names = String::new();
    for ((id, node), mut log) in (0..).map(NodeId).zip(&drawn.plan.nodes).zip(logs) {
        let name = node.name.replace(['/', '\\', '\n'], "_");
        let home = folder.join(&name);
        fs::create_dir_all(&home)?;
        for (path, len, _) in ended.world.files(id).into_iter().filter(|(path, ..)| !path.starts_with("/.stormproof-"))
        {
            // One name that this machine cannot store must not cost the report.
            if let Err(error) = copy(&ended.world, id, &path, len, &home.join("disk")) {
                log += &format!("# {path:?} is missing from disk/: {error}\n");
            }
        }
        fs::write(home.join("output.log"), log)?;
        names += &format!("{name}\n");
    }
    if scenario.has_executables() {
        fs::write(folder.join(INPUTS), ended.judge.host_files.list())?;
    }
    fs::write(folder.join(NODES), names)
}

fn copy(world: &World, node: NodeId, path: &str, len: u64, disk: &Path) -> io::Result<()> {
    let relative = path.trim_start_matches('/');
    let target = disk.join(relative);
    if !is_below(relative) {
        return Err(io::ErrorKind::InvalidFilename.into());
    } else if path.ends_with('/') {
        return fs::create_dir_all(target);
    } else if len > FILE_BYTES_MAX {
        return Err(io::Error::other(format!("it has more than {} MiB", FILE_BYTES_MAX >> 20)));
    }
    let bytes = world.read_file(node, relative).ok_or(io::ErrorKind::InvalidData)?;
    fs::create_dir_all(target.parent().unwrap_or(disk))?;
    let mut file = File::create_new(target)?;
    // Databases preallocate large logs, which stay sparse this way.
    for block in bytes.chunks(BLOCK_BYTES) {
        if *block == [0; BLOCK_BYTES] { file.seek_relative(BLOCK_BYTES as i64)? } else { file.write_all(block)? }
    }
    file.set_len(len)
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
