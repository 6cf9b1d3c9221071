//! Prepares the file systems of a container before it starts, as its runtime would.
//!
//! None of this takes time or meets a fault, and all of it is durable at once.

use crate::layout::{HIDDEN, Layout, below};
use crate::linux::overlay::{RECORDS_FOLDER, lower_path_in};
use crate::setup::Setup;
use crate::volume::Volume;
use contract::disk::{Disk, Storage};
use contract::machine::DiskTiming;
use contract::program::{Backing, MountBase, directories_above};
use contract::{DiskError, Host, Open};

/// `is_recreated` says that this is a new container in the place of an old one.
pub(crate) fn furnish(setup: &Setup, host: &mut dyn Host, is_recreated: bool) -> Result<(), DiskError> {
    let Some(machine) = host.machine() else { return Ok(()) };
    machine.set_disk_timing(DiskTiming::Hidden);
    let result = furnish_hidden(setup, host, is_recreated);
    if let Some(machine) = host.machine() {
        machine.set_disk_timing(DiskTiming::Blocking);
    }
    result
}

fn furnish_hidden(setup: &Setup, host: &mut dyn Host, is_recreated: bool) -> Result<(), DiskError> {
    let layout = &*setup.layout;
    let is_new = is_recreated || layout.own_folder().is_some_and(|own| host.storage().stat(own).is_err());
    if is_recreated {
        discard(host.storage(), layout, "")?;
        discard_records(host.storage(), layout)?;
    }
    if let Some(own) = layout.own_folder() {
        make_folder(host, Volume::Disk, own)?;
    }
    for mount in layout.mounts() {
        let (stored, volume) = (layout.stored(&mount.target), layout.volume(&mount.target));
        let above = mount.target.rsplit_once('/').map_or("", |(above, _)| above);
        // The overlay makes the others when it first needs them.
        if mount.backing != Backing::Own || layout.volume(above) == Volume::Memory || layout.is_shared(above) {
            let is_file = matches!(mount.base, MountBase::File(_));
            make_folder(host, volume, if is_file { stored.rsplit_once('/').map_or("", |it| it.0) } else { &stored })?;
        }
    }
    for (path, bytes) in setup.files.iter().filter(|(path, _)| is_new || layout.volume(path) == Volume::Memory) {
        add_file(host, layout.volume(path), &layout.stored(path), bytes)?;
    }
    Ok(())
}

fn make_folder(host: &mut dyn Host, volume: Volume, path: &str) -> Result<(), DiskError> {
    for folder in directories_above(path).chain([path]) {
        if volume.storage(host).stat(folder).is_err() {
            volume.storage(host).mkdir(folder)?;
            keep_name(host, volume, folder)?;
        }
    }
    Ok(())
}

fn add_file(host: &mut dyn Host, volume: Volume, path: &str, bytes: &[u8]) -> Result<(), DiskError> {
    if volume.storage(host).stat(path).is_ok() {
        return Ok(());
    }
    make_folder(host, volume, path.rsplit_once('/').map_or("", |(above, _)| above))?;
    let mut disk = Disk::new(volume.storage(host));
    let file = disk.open(path, Open::Create)?;
    let written = disk.append_all(file, bytes);
    disk.close(file);
    written.and_then(|()| keep_name(host, volume, path))
}

fn keep_name(host: &mut dyn Host, volume: Volume, path: &str) -> Result<(), DiskError> {
    host.machine().filter(|_| volume == Volume::Disk).map_or(Ok(()), |machine| machine.keep_names(path))
}

/// Removes what a folder has outside the volumes. Returns whether that has emptied it.
fn discard(disk: &mut dyn Storage, layout: &Layout, folder: &str) -> Result<bool, DiskError> {
    let mut is_empty = true;
    for name in disk.list(&layout.stored(folder))? {
        let path = if folder.is_empty() { name } else { format!("{folder}/{name}") };
        let stored = layout.stored(&path);
        if path.starts_with(HIDDEN) || layout.is_kept(&path) || layout.volume(&path) == Volume::Memory {
            is_empty = false;
        } else if !disk.stat(&stored)?.directory {
            disk.unlink(&stored)?;
        } else if discard(disk, layout, &path)? {
            disk.rmdir(&stored)?;
        } else {
            is_empty = false;
        }
    }
    // Otherwise a power loss could bring the old container's files back.
    if folder.is_empty() || layout.mounts().iter().any(|mount| below(&mount.target, folder).is_some()) {
        disk.sync_dir(&layout.stored(folder))?;
    }
    Ok(is_empty)
}

/// Lets the image show again where the old container had changed or removed its files.
fn discard_records(disk: &mut dyn Storage, layout: &Layout) -> Result<(), DiskError> {
    if disk.stat(RECORDS_FOLDER).is_err() {
        return Ok(());
    }
    for name in disk.list(RECORDS_FOLDER)? {
        if lower_path_in(&name, layout).is_some_and(|lower| !layout.is_kept(&lower)) {
            disk.unlink(&format!("{RECORDS_FOLDER}/{name}"))?;
        }
    }
    disk.sync_dir(RECORDS_FOLDER)
}
