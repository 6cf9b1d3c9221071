//! Short scripts of file operations, and the seeded generator of them.

use super::model::Model;
use contract::machine::LinuxFs;
use rand_chacha::ChaCha8Rng;
use rand_core::{Rng, SeedableRng};

/// What every script finds on its disk, all durable: files that end inside a page, at its end and in a later one.
pub const SETUP: &str = "mkdir d; mkdir e; put a 100; put b 8192; put d/c 5000";

/// A script draws from the steps on names, from those on data, or from both. A kind that is listed twice is twice as likely.
const NAME_STEPS: &str =
    "put put rename rename rename rename-folder link unlink mkdir rmdir chmod fsync fsync fsync-folder fsync-folder";
const DATA_STEPS: &str =
    "put append append append write write dsync truncate truncate allocate fsync fdatasync writeback writeback wait";

/// One operation. Each step writes a letter of its own.
#[derive(Clone, Debug)]
pub enum Step {
    /// Creates or empties a file, and writes so many bytes.
    Put(String, usize),
    Append(String, usize),
    /// Writes so many bytes at an offset.
    Write(String, usize, usize),
    /// The same with `O_DSYNC`.
    SyncedWrite(String, usize, usize),
    Truncate(String, usize),
    /// Extends a file with `fallocate`.
    Allocate(String, usize),
    Rename(String, String),
    Link(String, String),
    Unlink(String),
    Mkdir(String),
    Rmdir(String),
    /// Sets the mode to 600.
    Chmod(String),
    Fsync(String),
    Fdatasync(String),
    /// Starts the write-back of a file, as a shortage of memory may at any time.
    WriteBack(String),
    /// Waits so many milliseconds.
    Wait(u64),
}

/// Steps with `; ` between them, which is also how fixtures and failures show them.
#[derive(Clone, Debug)]
pub struct Script(pub String);

impl Script {
    /// The steps, each with the letter that it writes.
    pub fn steps(&self) -> impl Iterator<Item = (Step, u8)> {
        self.0.split("; ").map(parse).zip(b'A'..)
    }

    pub fn waits_long(&self) -> bool {
        self.steps().any(|(step, _)| matches!(step, Step::Wait(1_000..)))
    }

    /// Two to nine steps that all succeed. One script in eight waits for the timers of the kernel.
    pub fn generate(seed: u64) -> Script {
        let mut dice = Dice(ChaCha8Rng::seed_from_u64(seed));
        let mut model = Model::set_up(LinuxFs::Ext4);
        let count = dice.pick(&[2, 3, 4, 4, 5, 5, 6, 7, 8, 9]);
        let mut long_wait = seed.is_multiple_of(8).then(|| 1 + dice.below(count - 1));
        let kinds = dice.pick(&[[NAME_STEPS; 2], [DATA_STEPS; 2], [NAME_STEPS, DATA_STEPS], [NAME_STEPS, DATA_STEPS]]);
        let kinds: Vec<&str> = kinds.iter().flat_map(|it| it.split(' ')).collect();
        let mut steps: Vec<String> = Vec::new();
        while steps.len() < count {
            let step = match long_wait.take_if(|at| *at == steps.len()) {
                Some(_) => format!("wait {}", dice.pick(&[4_000, 7_500, 29_000, 36_000, 45_000, 73_000])),
                None => dice.step(&kinds, &model.paths()),
            };
            if model.run(&parse(&step), b'x').is_ok() {
                steps.push(step);
            }
        }
        Script(steps.join("; "))
    }
}

fn parse(step: &str) -> Step {
    let words: Vec<&str> = step.split(' ').collect();
    let path = |nth: usize| words[nth].to_owned();
    let number = |nth: usize| words[nth].parse::<usize>().unwrap();
    match words[0] {
        "put" => Step::Put(path(1), number(2)),
        "append" => Step::Append(path(1), number(2)),
        "write" => Step::Write(path(1), number(2), number(4)),
        "dsync" => Step::SyncedWrite(path(1), number(2), number(4)),
        "truncate" => Step::Truncate(path(1), number(2)),
        "allocate" => Step::Allocate(path(1), number(2)),
        "rename" => Step::Rename(path(1), path(2)),
        "link" => Step::Link(path(1), path(2)),
        "unlink" => Step::Unlink(path(1)),
        "mkdir" => Step::Mkdir(path(1)),
        "rmdir" => Step::Rmdir(path(1)),
        "chmod" => Step::Chmod(path(1)),
        "fsync" => Step::Fsync(path(1)),
        "fdatasync" => Step::Fdatasync(path(1)),
        "writeback" => Step::WriteBack(path(1)),
        "wait" => Step::Wait(number(1) as u64),
        _ => panic!("`{step}` is no step"),
    }
}

struct Dice(ChaCha8Rng);

impl Dice {
    fn below(&mut self, bound: usize) -> usize {
        self.0.next_u32() as usize % bound
    }

    fn pick<T: Clone>(&mut self, options: &[T]) -> T {
        options[self.below(options.len())].clone()
    }

    /// A step on a disk with these paths, each with its length if it is a file. It may be one that fails.
    fn step(&mut self, kinds: &[&str], paths: &[(String, Option<usize>)]) -> String {
        let files: Vec<(&str, usize)> = paths.iter().filter_map(|(path, len)| Some((&**path, (*len)?))).collect();
        let folders: Vec<&str> = paths.iter().filter(|(_, len)| len.is_none()).map(|(path, _)| &**path).collect();
        let (file, len) = if files.is_empty() { ("a", 0) } else { self.pick(&files) };
        let folder = self.pick(&folders);
        let inside = |dice: &mut Dice, names: &[&str]| {
            format!("{}/{}", dice.pick(&folders), dice.pick(names)).trim_start_matches("./").to_owned()
        };
        let (new_file, new_folder) = (inside(self, &["a", "b", "c", "n"]), inside(self, &["d", "e", "f"]));
        let bytes = self.pick(&[10, 200, 4_096, 6_000]);
        let offset = self.pick(&[0, 0, len / 2, len.saturating_sub(50), len]);
        match self.pick(kinds) {
            "put" => format!("put {new_file} {}", self.pick(&[0, bytes, bytes])),
            "append" => format!("append {file} {bytes}"),
            kind @ ("write" | "dsync") => format!("{kind} {file} {bytes} at {offset}"),
            "truncate" => format!("truncate {file} {}", self.pick(&[0, len / 2, len / 2, len + bytes])),
            "allocate" => format!("allocate {file} {}", len + bytes),
            kind @ ("rename" | "link") => format!("{kind} {file} {new_file}"),
            "rename-folder" if !new_folder.starts_with(folder) => format!("rename {folder} {new_folder}"),
            "rename-folder" | "wait" => "wait 20".to_owned(),
            kind @ ("mkdir" | "rmdir") => format!("{kind} {new_folder}"),
            "fsync-folder" => format!("fsync {folder}"),
            kind => format!("{kind} {file}"),
        }
    }
}
