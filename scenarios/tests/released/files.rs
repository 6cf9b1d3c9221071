//! Copies a fixture out of the repository, and restores what the repository cannot keep as the release wrote it.

use std::fs;
use std::path::Path;
use std::time::UNIX_EPOCH;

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
}

fn copy_file(from: &Path, to: &Path) {
    let bytes = fs::read(from).unwrap();
    let extension = from.extension().unwrap_or_default().to_string_lossy();
    if extension == "packed" {
        fs::write(to.with_extension(""), unpack(&bytes)).unwrap();
    } else if extension.starts_with("values-") {
        let period = UNIX_EPOCH.elapsed().unwrap().as_secs() / PERIOD_SECONDS;
        fs::write(to.with_extension(format!("values-{period}")), bytes).unwrap();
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
