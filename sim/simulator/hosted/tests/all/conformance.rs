//! Runs one program on Linux and on both back ends of the simulator, and compares what it observes.

use crate::harness::{alone, said, say};
use std::fmt::Debug;
use std::io::Write;
use std::path::Path;

/// Seeds vary short reads and the order of threads, which no program here may depend on.
const SEEDS: std::ops::Range<u64> = 0..8;
/// This variable tells the test program that it runs in the simulator, as an executable.
const AS_EXECUTABLE: &str = "CONFORMANCE_AS_EXECUTABLE";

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
                crate::conformance::compare(concat!(module_path!(), "::", stringify!($program)), super::$program, || {
                    crate::conformance::as_function(super::$program);
                });
            })+
        }
    };
}
pub(crate) use conform;

fn observe(program: Program, folder: &Path) -> Vec<String> {
    let mut notes = Notes::default();
    std::fs::create_dir_all(folder).unwrap();
    program(folder, &mut notes);
    notes.0
}

pub fn as_function(program: Program) {
    for note in observe(program, "/tmp/conformance".as_ref()) {
        say(format_args!("{note}"));
    }
}

fn as_executable(program: Program) {
    let fact = |note| serde_json::json!({ "kind": "test.said", "what": note }).to_string() + "\n";
    let facts: String = observe(program, "/tmp/conformance".as_ref()).into_iter().map(fact).collect();
    std::fs::File::create("/dev/facts").unwrap().write_all(facts.as_bytes()).unwrap();
}

/// `test` is the path of the calling test. The executable is this test program, which runs only that test.
pub fn compare(test: &str, program: Program, function: impl Fn() + Copy + 'static) {
    if std::env::var_os(AS_EXECUTABLE).is_some() {
        return as_executable(program);
    }
    let linux = observe(program, tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap().path());
    assert!(!linux.is_empty(), "the program observes something");
    let check = |backend: &str, sim: &facade::hosted::Sim, seed: u64| {
        let simulated = said(sim, seed);
        for (simulated, linux) in simulated.iter().zip(&linux) {
            assert_eq!(simulated, linux, "left: {backend} with seed {seed}; right: Linux");
        }
        assert_eq!(simulated.len(), linux.len(), "{backend}");
    };
    for seed in SEEDS {
        check("a function", &alone(function), seed);
    }
    // Seeds vary only the Linux that the back ends share, so one is enough for the slower back end.
    let args = ["--exact", test.split_once("::").unwrap().1, "--nocapture", "--test-threads=1"];
    let executable = crate::executables::linux::client(&std::env::current_exe().unwrap(), &args);
    check("an executable", &executable.with(&format!("program.test.env.{AS_EXECUTABLE} = '1'")), test.len() as u64);
}
