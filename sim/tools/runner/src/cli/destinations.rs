//! Where commands write: files are checked before the work starts, and errors of standard output are remembered.

use super::{Error, Session};
use clap::ArgMatches;
use explain::locate::tracee;
use scenario::Scenario;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use textio::output;

/// Whether the command has this switch, and it is on.
pub fn is_on(args: &ArgMatches, switch: &str) -> bool {
    matches!(args.try_get_one::<bool>(switch), Ok(Some(true)))
}

/// The output files that a command line names or implies.
pub fn files(command: &str, args: &ArgMatches) -> Vec<PathBuf> {
    let flags: &[&str] = match command {
        "run" => &["record"],
        "sweep" if is_on(args, "github") => &["record", "junit", "github_summary"],
        "sweep" => &["record", "junit"],
        "explain" => &["out", "perfetto"],
        "shrink" => &["out", "record"],
        "compare" | "history" => &["out"],
        "defects" => &["keep"],
        _ => &[],
    };
    let named: Vec<PathBuf> = flags.iter().filter_map(|flag| args.get_one(flag).cloned()).collect();
    let only_prints = || is_on(args, "text") || is_on(args, "json") || tracee::is_asked();
    if command == "explain" && named.is_empty() && !only_prints() { vec!["explain.html".into()] } else { named }
}

/// The files that a scenario was read from, and those that it names.
pub fn sources(scenario: &Scenario) -> Vec<PathBuf> {
    [vec![scenario.path.clone().into()], scenario.input_files()].concat()
}

impl Session<'_, '_> {
    /// Checks that an output can be written and differs from the others. Call it before loading any scenario.
    pub(super) fn reserve(&mut self, path: &Path) -> Result<(), Error> {
        if self.destinations.iter().any(|other| output::overwrites(path, other)) {
            return Err(Error::usage(format!("two outputs would be written to {}; name another file", path.display())));
        }
        self.destinations.push(path.to_owned());
        output::check(path).map_err(|error| unwritable(path, &error))
    }

    /// Refuses to continue if an output would replace a file of this scenario, or one that its nodes may read.
    pub(super) fn protect(&self, scenario: &Scenario) -> Result<(), Error> {
        let inputs = sources(scenario);
        for path in &self.destinations {
            let named = inputs.iter().find(|input| output::overwrites(path, input));
            if let Some(input) = named.or(Some(path).filter(|path| self.is_of_project(path, scenario))) {
                let why = format!("an output would overwrite the input {}; name another file", input.display());
                return Err(Error::usage(why));
            }
        }
        Ok(())
    }

    /// Whether nodes may read this file, and it is no earlier result. Results usually lie in the project too.
    fn is_of_project(&self, path: &Path, scenario: &Scenario) -> bool {
        let Ok(real) = path.canonicalize() else { return false };
        let contains = |folder: &&Path| folder.canonicalize().is_ok_and(|folder| real.starts_with(folder));
        let is_result = || match path.extension().and_then(|it| it.to_str()) {
            Some("html" | "json" | "jsonl" | "md" | "recording" | "xml") => true,
            _ => Scenario::load(&path.to_string_lossy(), self.registry).is_ok_and(|it| it.saved_seed().is_some()),
        };
        let has_contents = real.metadata().is_ok_and(|it| it.is_file() && it.len() > 0);
        has_contents && scenario.input_folders().iter().any(contains) && !is_result()
    }
}

/// Checks that results can be written to a folder, if one is given.
pub fn check_folder(folder: Option<&Path>) -> Result<(), Error> {
    let Some(folder) = folder else { return Ok(()) };
    let why = |error| format!("cannot write results to {}: {error}; name another folder", folder.display());
    output::check_folder(folder).map_err(|error| Error::usage(why(error)))
}

/// Writes a file atomically, and creates its folder if necessary.
pub fn write_file(path: &Path, bytes: &[u8]) -> Result<(), Error> {
    output::replace(path, bytes).map_err(|error| unwritable(path, &error))
}

fn unwritable(path: &Path, error: &io::Error) -> Error {
    Error::infrastructure(format!("cannot write {}: {error}; name another file", path.display()))
}

/// A stream that remembers its first error, so that a command still writes its files when it cannot print.
pub struct Checked<'a> {
    inner: &'a mut dyn Write,
    error: Option<io::Error>,
}

impl<'a> Checked<'a> {
    pub fn new(inner: &'a mut dyn Write) -> Self {
        Checked { inner, error: None }
    }

    /// Flushes the stream, and returns the first error that lost output.
    pub fn finish(self) -> Option<io::Error> {
        self.error.or(self.inner.flush().err().filter(output::is_loss))
    }

    fn defer(&mut self, result: io::Result<()>) -> io::Result<()> {
        match result {
            Err(error) if output::is_loss(&error) => {
                self.error.get_or_insert(error);
                Ok(())
            }
            other => other,
        }
    }
}

impl Write for Checked<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let written = self.inner.write_all(bytes);
        self.defer(written).map(|()| bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        let flushed = self.inner.flush();
        self.defer(flushed)
    }
}
