//! Runs one program on Linux and in the simulator, and compares what it observes.

use crate::harness::{alone, said, say};
use std::fmt::Debug;
use std::path::Path;

/// Seeds vary short reads and the order of threads, which no program here may depend on.
const SEEDS: std::ops::Range<u64> = 0..8;

/// What a program has observed.
#[derive(Default)]
pub struct Notes(Vec<String>);

impl Notes {
    pub fn value(&mut self, what: &str, value: impl Debug) {
        self.0.push(format!("{what}: {value:?}"));
    }

    /// Notes the value or the error number.
    pub fn result<T: Debug>(&mut self, what: &str, result: std::io::Result<T>) {
        self.value(what, result.map_err(|error| error.raw_os_error().ok_or(error.kind())));
    }
}

/// A program gets an empty folder.
pub type Program = fn(&Path, &mut Notes);

/// Declares a test for each program.
macro_rules! conform {
    ($($program:ident),+ $(,)?) => {
        mod conforms {
            $(#[test]
            fn $program() {
                crate::conformance::compare(super::$program, || {
                    crate::conformance::simulated(super::$program);
                });
            })+
        }
    };
}
pub(crate) use conform;

pub fn simulated(program: Program) {
    let mut notes = Notes::default();
    std::fs::create_dir_all("/tmp/conformance").unwrap();
    program(Path::new("/tmp/conformance"), &mut notes);
    for note in &notes.0 {
        say(format_args!("{note}"));
    }
}

pub fn compare(program: Program, hosted: impl Fn() + Copy + 'static) {
    let folder = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let mut linux = Notes::default();
    program(folder.path(), &mut linux);
    assert!(!linux.0.is_empty(), "the program observes something");
    for seed in SEEDS {
        let simulated = said(&alone(hosted), seed);
        for (simulated, linux) in simulated.iter().zip(&linux.0) {
            assert_eq!(simulated, linux, "left: the simulator with seed {seed}; right: Linux");
        }
        assert_eq!(simulated.len(), linux.0.len());
    }
}
