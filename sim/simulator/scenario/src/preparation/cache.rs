//! Keeps the results of set-up commands on disk, so that later commands need not run them again. See decision 0098.
//!
//! An entry's name is a hash of all that is known before the commands run. What they have then read of this machine is in
//! the entry, and is compared before each use. So a run cannot tell whether its disks came from here, and any error only
//! means that the commands run.
//!
//! An entry is [`MAGIC`], a checksum of the rest, the length of a [`Summary`], that summary, and the disks.

#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "the cache changes no run")]

use crate::file::Scenario;
use crate::programs::host_files::HostFiles;
use crate::programs::host_inputs::SharedInputs;
use crate::programs::installation::user_cache;
use crate::programs::node_logs::is_output_shown;
use crate::programs::prepared::{Key, Prepared};
use crate::programs::surroundings::Surroundings;
use crate::programs::system_calls::Unsimulated;
use contract::{Observed, codec};
use kernel::DiskTemplates;
use serde::{Deserialize, Serialize};
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Read, Write};
use std::path::{Path, PathBuf};
use std::time::SystemTime;
use xxhash_rust::xxh3::{Xxh3, xxh3_64, xxh3_128};

/// Its last byte is the version of the format.
const MAGIC: &[u8; 8] = b"SPSETUP\x02";
const ENTRY_BYTES_MAX: usize = 256 << 20;
/// Beyond either limit, the entries that were used longest ago are removed.
const BYTES_MAX: u64 = 1 << 30;
const ENTRIES_MAX: usize = 64;

/// All of a [`Prepared`] but its disks.
#[derive(Serialize, Deserialize)]
struct Summary {
    inputs: SharedInputs,
    /// See [`stamp`].
    stamp: u64,
    host_files: HostFiles,
    unsimulated: Vec<Unsimulated>,
    facts: Vec<Observed>,
    finished: Vec<contract::NodeId>,
}

/// The place of one result in the cache.
pub(super) struct Slot(PathBuf);

impl Slot {
    /// Returns `None` if there is no cache, or if a role is Rust code, whose inputs are not recorded.
    pub fn of(cluster: &Scenario, key: &Key) -> Option<Slot> {
        let home = user_cache()?;
        let mut identity = format!("{key:?} {:?} {:?}", cluster.strict_roles(), cluster.defects());
        for group in &cluster.groups {
            let Surroundings { installation, search_path, programs } =
                Surroundings::of(group.executable()?, group.role.name).ok()?;
            let needs = (group.setup(), group.setup_needs());
            identity += &format!("{:?}", (needs, installation.path, installation.mounts, search_path, programs));
        }
        identity += &format!("{:?}", cluster.secrets.as_ref().map(|it| &it.values));
        identity += &machine().ok()?;
        Some(Slot(home.join(format!("set-ups/{:032x}", xxh3_128(identity.as_bytes())))))
    }

    pub fn load(&self) -> Option<Prepared> {
        // Someone who asks for the output of the commands wants them to run.
        let file = File::open(&self.0).ok().filter(|_| !is_output_shown())?;
        let mut bytes = Vec::with_capacity(ENTRY_BYTES_MAX.min(file.metadata().ok()?.len() as usize));
        (&file).take(ENTRY_BYTES_MAX as u64).read_to_end(&mut bytes).ok()?;
        let (checksum, body) = bytes.strip_prefix(MAGIC)?.split_first_chunk()?;
        let (summary, disks) = (xxh3_64(body).to_le_bytes() == *checksum).then(|| decode(body))??;
        if summary.inputs.have_changed() || stamp(&summary.inputs) != summary.stamp {
            return None;
        }
        // Without a newer time it is only removed sooner.
        let _ = file.set_modified(SystemTime::now());
        let Summary { inputs, host_files, unsimulated, facts, finished, .. } = summary;
        let mut prepared = Prepared { disks, finished, host_files, inputs, facts, ..Prepared::default() };
        prepared.calls.unsimulated = unsimulated;
        Some(prepared)
    }

    pub fn store(&self, prepared: &Prepared) -> Option<()> {
        let Prepared { disks, finished, host_files, logs, calls, inputs, facts, shortage } = prepared;
        // The load of this machine has had a part in the first two.
        if shortage.is_some() || logs.unproved_loops().next().is_some() || !inputs.are_complete() {
            return None;
        }
        let summary = codec::encode_large(&Summary {
            inputs: inputs.clone(),
            stamp: stamp(inputs),
            host_files: host_files.clone(),
            unsimulated: calls.unsimulated.clone(),
            facts: facts.clone(),
            finished: finished.clone(),
        });
        let summary = summary.ok()?;
        let room = ENTRY_BYTES_MAX.checked_sub(MAGIC.len() + 2 * size_of::<u64>() + summary.len())?;
        let body = [&(summary.len() as u64).to_le_bytes()[..], &summary, &kernel::encode_templates(disks, room)?];
        let mut checksum = Xxh3::new();
        for part in body {
            checksum.update(part);
        }
        self.write(&[&[&MAGIC[..], &checksum.digest().to_le_bytes()][..], &body].concat()).ok()
    }

    /// Parallel commands see the old entry or the new one. The checksum makes a sync unnecessary.
    fn write(&self, parts: &[&[u8]]) -> io::Result<()> {
        let folder = self.0.parent().expect("an entry is in a folder");
        let mut builder = fs::DirBuilder::new();
        // The disks may have secrets of the project.
        #[cfg(unix)]
        std::os::unix::fs::DirBuilderExt::mode(&mut builder, 0o700);
        builder.recursive(true).create(folder)?;
        make_room(folder, parts.iter().map(|part| part.len() as u64).sum())?;
        let draft = self.0.with_extension(std::process::id().to_string());
        let mut file = File::create_new(&draft)?;
        let written = parts.iter().try_for_each(|part| file.write_all(part)).and_then(|()| fs::rename(&draft, &self.0));
        written.or_else(|_| fs::remove_file(&draft))
    }
}

fn decode(body: &[u8]) -> Option<(Summary, DiskTemplates)> {
    let (len, rest) = body.split_first_chunk()?;
    let (summary, disks) = rest.split_at_checked(u64::from_le_bytes(*len).try_into().ok()?)?;
    Some((codec::decode_large(summary).ok()?, kernel::decode_templates(disks)?))
}

/// Decodes any bytes as an entry of the cache of set-ups, and as its disks. Neither may panic.
pub fn fuzz_setup_cache(bytes: &[u8]) {
    decode(bytes);
    kernel::decode_templates(bytes);
}

/// Identifies this build of the simulator, the folder from which paths count, and the features of the processor.
fn machine() -> io::Result<String> {
    // Unlike the program's path, this still leads to the running build after another one is installed.
    let build = fs::metadata("/proc/self/exe")?;
    let mut lines = BufReader::new(File::open("/proc/cpuinfo")?).lines().map_while(Result::ok);
    let features = lines.find(|line| line.starts_with("flags"));
    Ok(format!("{:?}", (build.len(), build.modified()?, std::env::current_dir()?, features)))
}

/// A hash of the times and modes of the files among the inputs. Programs see some of those, and no input covers them.
fn stamp(inputs: &SharedInputs) -> u64 {
    let files = inputs.paths().filter_map(|path| path.metadata().ok()).filter(fs::Metadata::is_file);
    xxh3_64(format!("{:?}", Vec::from_iter(files.map(|it| (it.modified().ok(), it.permissions())))).as_bytes())
}

/// Removes files until a new entry of this size is within the limits. That includes the drafts of killed commands.
fn make_room(folder: &Path, mut bytes: u64) -> io::Result<()> {
    let mut files = Vec::new();
    for entry in folder.read_dir()?.flatten() {
        // Another command may have removed it.
        if let Ok(metadata) = entry.metadata() {
            files.push((metadata.modified()?, metadata.len(), entry.path()));
        }
    }
    files.sort();
    for (newer, (_, len, path)) in files.into_iter().rev().enumerate() {
        bytes += len;
        if newer + 1 >= ENTRIES_MAX || bytes > BYTES_MAX {
            let _ = fs::remove_file(path);
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand_core::{Rng, SeedableRng};
    use std::time::Duration;

    #[test]
    fn a_damaged_entry_is_not_used_and_causes_no_panic() {
        let folder = tempfile::tempdir().unwrap();
        let slot = Slot(folder.path().join("entry"));
        let disks = DiskTemplates::from([(contract::NodeId(0), kernel::disk::FileSystem::new(9).into())]);
        slot.store(&Prepared { disks, ..Prepared::default() }).unwrap();
        assert_eq!(slot.load().unwrap().disks.len(), 1);
        let (whole, mut random) = (fs::read(&slot.0).unwrap(), rand_chacha::ChaCha8Rng::seed_from_u64(1));
        for place in (0..whole.len()).cycle().take(500) {
            let mut bytes = whole.clone();
            bytes[place] ^= (random.next_u32() as u8).max(1);
            fuzz_setup_cache(&bytes[2 * MAGIC.len()..]);
            for damaged in [&bytes, &whole[..place]] {
                fs::write(&slot.0, damaged).unwrap();
                assert!(slot.load().is_none());
            }
        }
    }

    #[test]
    fn the_entries_that_were_used_longest_ago_make_room() {
        let folder = tempfile::tempdir().unwrap();
        let path = |nth: usize| folder.path().join(nth.to_string());
        for nth in 0..ENTRIES_MAX {
            let file = File::create(path(nth)).unwrap();
            file.set_len(1).unwrap();
            file.set_modified(SystemTime::UNIX_EPOCH + Duration::from_secs(nth as u64)).unwrap();
        }
        let left = || Vec::from_iter((0..ENTRIES_MAX).filter(|nth| path(*nth).exists()));
        make_room(folder.path(), 1).unwrap();
        assert_eq!(left(), Vec::from_iter(1..ENTRIES_MAX));
        make_room(folder.path(), BYTES_MAX - 2).unwrap();
        assert_eq!(left(), [ENTRIES_MAX - 2, ENTRIES_MAX - 1]);
    }
}
