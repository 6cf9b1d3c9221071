//! Copies a fixture out of the repository, and restores what the repository cannot keep as the release wrote it.

use std::path::Path;
use std::time::UNIX_EPOCH;
use std::{fs, io};

/// The large values in fixtures consist almost entirely of this byte.
pub const FILLER: u8 = b'x';
/// The gateway names each file of values after a period of this length, and deletes it two periods later.
const PERIOD_SECONDS: u64 = 30 * 86_400;

pub fn copy(from: &Path, to: &Path) {
    if from.is_file() {
        return copy_file(from, to);
    }
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap().map(Result::unwrap) {
        // Git keeps no empty folder, and a backup with an extra file counts as damaged.
        if entry.file_name() != ".keep" {
            copy(&entry.path(), &to.join(entry.file_name()));
        }
    }
    // The checksums of a backup cover the names of its files.
    if !from.with_file_name("backup-placeholders.txt").exists() {
        renew_values(to).unwrap();
    }
}

/// Moves the gateway's files of values in a folder to the current period.
pub fn renew_values(folder: &Path) -> io::Result<()> {
    let period = UNIX_EPOCH.elapsed().unwrap().as_secs() / PERIOD_SECONDS;
    for name in names(folder)?.iter().filter(|name| name.contains(".values-")) {
        let path = folder.join(name);
        fs::rename(&path, path.with_extension(format!("values-{period}")))?;
    }
    Ok(())
}

pub fn names(folder: &Path) -> io::Result<Vec<String>> {
    fs::read_dir(folder)?.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned())).collect()
}

pub fn remove(path: &Path) -> io::Result<()> {
    if path.is_dir() { fs::remove_dir_all(path) } else { fs::remove_file(path) }
}

fn copy_file(from: &Path, to: &Path) {
    let bytes = fs::read(from).unwrap();
    let extension = from.extension().unwrap_or_default().to_string_lossy();
    if extension == "packed" {
        fs::write(to.with_extension(""), unpack(&bytes)).unwrap();
    } else {
        fs::write(to, bytes).unwrap();
    }
}

/// In a packed file, each run of the filler is one filler and the run's length as a little-endian `u32`.
fn unpack(mut packed: &[u8]) -> Vec<u8> {
    let mut bytes = Vec::new();
    while let Some(start) = packed.iter().position(|byte| *byte == FILLER) {
        let (length, rest) = packed[start + 1..].split_first_chunk().unwrap();
        bytes.extend_from_slice(&packed[..start]);
        bytes.resize(bytes.len() + u32::from_le_bytes(*length) as usize, FILLER);
        packed = rest;
    }
    bytes.extend_from_slice(packed);
    bytes
}
