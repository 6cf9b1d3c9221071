//! The outbound gateway's key and values. They lie beside the nodes' folders, because gateways share them.
//!
//! They have their own list of checksums, so that earlier releases can still restore the nodes. A restore only adds
//! values, since the outside service keeps the conversations that came after the backup.

use super::files::{self, At, Listing};
use anyhow::{Result, bail};
use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

const FOLDER: &str = "placeholders";
const KEY: &str = "key";
const CHECKSUMS: &str = "backup-placeholders.txt";
const HEADER: &str = "stormproof placeholders 1";

pub(super) fn back_up(data: &Path, target: &Path) -> Result<()> {
    let from = data.join(FOLDER);
    let to = target.join(FOLDER);
    if !from.exists() {
        return Ok(());
    }
    files::make_folder(&to)?;
    for name in names(&from)? {
        write_private(&to.join(&name), &read(&from.join(&name))?)?;
    }
    files::write(&target.join(CHECKSUMS), checksums(&to)?.as_bytes())
}

/// Plain copies and the backups of earlier releases have no checksums for this folder.
pub(super) fn verify(source: &Path) -> Result<()> {
    let path = source.join(CHECKSUMS);
    let folder = source.join(FOLDER);
    if path.exists() && (!folder.exists() || read(&path)? != checksums(&folder)?.as_bytes()) {
        let shown = source.display();
        bail!("{shown} is damaged, as {FOLDER} does not match {CHECKSUMS}: use another backup");
    }
    Ok(())
}

/// Can be repeated after an interruption.
pub(super) fn restore(source: &Path, data: &Path) -> Result<()> {
    let from = source.join(FOLDER);
    let to = data.join(FOLDER);
    if !from.exists() {
        return Ok(());
    }
    files::make_folder(&to)?;
    for name in names(&from)? {
        let mut saved = read(&from.join(&name))?;
        let path = to.join(&name);
        let present = if path.exists() { read(&path)? } else { Vec::new() };
        if name != Path::new(KEY) {
            // Each line is a value, and each append begins with a line break.
            let shared = saved.iter().zip(&present).take_while(|(saved, present)| saved == present).count();
            let line = present[..shared].iter().rposition(|byte| *byte == b'\n').unwrap_or(0);
            if shared < present.len() {
                saved.extend(&present[if shared == saved.len() { shared } else { line }..]);
            }
        } else if !present.is_empty() && present != saved {
            let kept = to.join(files::unused_name(std::slice::from_ref(&to))?);
            files::make_folder(&kept)?;
            write_private(&kept.join(KEY), &present)?;
        }
        write_private(&path, &saved)?;
    }
    files::hand_over(&to, data)
}

/// The key and the files of values.
fn names(folder: &Path) -> Result<Vec<PathBuf>> {
    let mut names = Vec::new();
    for entry in folder.read_dir().at(folder)? {
        let name = entry.at(folder)?.file_name();
        if name == KEY || name.to_string_lossy().contains(".values-") {
            names.push(name.into());
        }
    }
    Ok(names)
}

fn checksums(folder: &Path) -> Result<String> {
    let mut listing = Listing::new();
    for name in names(folder)? {
        let checksum = xxhash_rust::xxh3::xxh3_128(&read(&folder.join(&name))?);
        listing.insert(format!("{}\t{checksum:032x}\n", name.display()));
    }
    Ok(format!("{HEADER}\n{}", String::from_iter(listing)))
}

/// The gateway limits a file to a few MiB.
fn read(path: &Path) -> Result<Vec<u8>> {
    fs::read(path).at(path)
}

/// The private folder protects the file until its own mode is set.
fn write_private(path: &Path, bytes: &[u8]) -> Result<()> {
    files::write(path, bytes)?;
    fs::set_permissions(path, Permissions::from_mode(0o600)).at(path)
}
