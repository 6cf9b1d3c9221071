//! Runs a script on the simulated disk, and searches its power losses for an outcome.

use super::outcome::{Entry, Outcome};
use super::script::{SETUP, Script, Step};
use contract::machine::{ALL_BYTES, Attributes, LinuxFs, Update};
use contract::{DiskError, Duration, Open, ProcessId};
use kernel::disk::{Doer, FileSystem};
use kernel::{DiskExperiment, DiskSettings, Profile, Settings};
use rand_chacha::ChaCha8Rng;
use rand_core::SeedableRng;

const CALL_NANOS: u64 = 10_000;

pub struct Model {
    disk: FileSystem,
    now: u64,
}

impl Model {
    pub fn set_up(linux: LinuxFs) -> Model {
        let settings = DiskSettings { profile: Profile::Linux(linux), ..Settings::default().disk };
        let mut model = Model { disk: FileSystem::of(&settings), now: 0 };
        for (step, _) in Script(SETUP.to_owned()).steps() {
            model.run(&step, b'o').unwrap();
        }
        for (path, _) in model.paths() {
            model.run(&Step::Fsync(path), 0).unwrap();
        }
        // To btrfs it matters that `syncfs` leaves no log behind, which a restart does too.
        model.disk.power_loss(model.now, &mut ChaCha8Rng::seed_from_u64(0));
        model
    }

    pub fn after(linux: LinuxFs, script: &Script, experiment: DiskExperiment) -> Model {
        let mut model = Model::set_up(linux);
        model.disk.begin_experiment(experiment);
        for (step, letter) in script.steps() {
            model.run(&step, letter).unwrap();
        }
        model
    }

    /// Every path, with its length if it is a file.
    pub fn paths(&self) -> Vec<(String, Option<usize>)> {
        let entry = |(path, len, _): (String, u64, bool)| match path.trim_matches('/') {
            "" => (".".to_owned(), None),
            name => (name.to_owned(), (!path.ends_with('/')).then_some(len as usize)),
        };
        self.disk.survey().into_iter().map(entry).collect()
    }

    fn doer(&mut self) -> Doer {
        self.now += CALL_NANOS;
        Doer { process: ProcessId(0), stamp: self.now, event: self.now }
    }

    pub fn run(&mut self, step: &Step, letter: u8) -> Result<(), DiskError> {
        let doer = self.doer();
        let disk = &mut self.disk;
        match step {
            Step::Put(path, len) => {
                if let (ino, false) = disk.open(path, Open::Create, doer)? {
                    disk.resize(ino, 0, doer)?;
                }
                if *len > 0 { self.run(&Step::Append(path.clone(), *len), letter) } else { Ok(()) }
            }
            Step::Append(path, len) => {
                let ino = disk.resolve(path)?;
                disk.write(ino, disk.len(ino)?, &vec![letter; *len], doer)
            }
            Step::Write(path, len, at) => disk.write(disk.resolve(path)?, *at, &vec![letter; *len], doer),
            Step::SyncedWrite(path, len, at) => {
                disk.write(disk.resolve(path)?, *at, &vec![letter; *len], doer)?;
                disk.sync_range(disk.resolve(path)?, *at as u64..(at + len) as u64, doer).map(drop)
            }
            Step::Truncate(path, len) | Step::Allocate(path, len) => disk.resize(disk.resolve(path)?, *len, doer),
            Step::Rename(from, to) => disk.rename(from, to, doer),
            Step::Link(from, to) => disk.link(from, to, doer),
            Step::Unlink(path) => disk.unlink(path, doer),
            Step::Mkdir(path) => disk.mkdir(path, doer),
            Step::Rmdir(path) => disk.rmdir(path, doer),
            Step::Chmod(path) => {
                disk.resolve(path).map(|ino| disk.set_attributes(ino, PRIVATE, Update::Explicit, doer))
            }
            Step::Fsync(path) => disk.sync(disk.resolve(path)?, doer).map(drop),
            Step::Fdatasync(path) => disk.sync_range(disk.resolve(path)?, ALL_BYTES, doer).map(drop),
            Step::WriteBack(path) => disk.resolve(path).map(drop),
            Step::Wait(millis) => {
                self.now += millis * 1_000_000;
                Ok(())
            }
        }
    }

    /// Whether one of so many power losses, drawn as in a sweep, leaves this outcome.
    pub fn can_leave(&self, wanted: &Outcome, draws: usize) -> bool {
        let mut rng = ChaCha8Rng::seed_from_u64(0);
        (0..draws).any(|_| {
            let mut left = Model { disk: self.disk.clone(), now: self.now };
            left.disk.power_loss(self.now + CALL_NANOS, &mut rng);
            left.outcome() == *wanted
        })
    }

    fn outcome(&self) -> Outcome {
        let entry = |(path, len): (String, Option<usize>)| {
            let Some(len) = len else { return (path, Entry::Folder) };
            let (ino, mut bytes) = (self.disk.resolve(&path).unwrap(), vec![0; len]);
            self.disk.read(ino, 0, &mut bytes).unwrap();
            (path, Entry::File { is_private: self.disk.metadata(ino).attributes.is_some(), bytes })
        };
        Outcome(self.paths().into_iter().filter(|(path, _)| path != ".").map(entry).collect())
    }
}

/// What the step `chmod` sets.
pub const PRIVATE: Attributes = Attributes {
    permissions: Some(0o600),
    owner: None,
    created: Duration::ZERO,
    accessed: Duration::ZERO,
    modified: Duration::ZERO,
    changed: Duration::ZERO,
};
