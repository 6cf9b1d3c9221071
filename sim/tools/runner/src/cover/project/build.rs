//! Runs Cargo on the copy, and reads its messages.

use serde_json::Value;
use std::collections::BTreeSet;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// The instrumented program. Valid until the next build.
pub struct Built {
    /// Its file.
    pub program: PathBuf,
    /// The files that it was built from.
    inputs: BTreeSet<PathBuf>,
    copy: PathBuf,
}

impl Built {
    /// Whether a source file of the project is part of the program.
    pub fn has(&self, file: &str) -> bool {
        self.copy.join(file).canonicalize().is_ok_and(|file| self.inputs.contains(&file))
    }
}

/// Why there is no program.
#[derive(Debug)]
pub enum Failure {
    /// The compiler rejects the code.
    Compiler(Vec<CompileError>),
    /// Anything else, in words.
    Other(String),
}

/// An error of the compiler.
#[derive(Debug)]
pub struct CompileError {
    /// The files and lines at which it is reported, with the calls of macros that lead there.
    pub places: Vec<(PathBuf, u32)>,
    /// The same for the further code that it points to, such as an assignment that may not happen.
    pub causes: Vec<(PathBuf, u32)>,
    /// What the compiler printed.
    pub text: String,
}

impl From<Failure> for String {
    fn from(failure: Failure) -> String {
        match failure {
            Failure::Other(why) => why,
            Failure::Compiler(errors) => format!(
                "the instrumented copy does not compile. If the project itself does, leave this file out with --skip:\n{}",
                errors.first().map_or("", |error| error.text.trim_end())
            ),
        }
    }
}

pub fn run(
    manifest: &Path,
    copy: &Path,
    target: &Path,
    arguments: &[String],
    note: &mut dyn FnMut(&str),
) -> Result<Built, Failure> {
    let programs = compile(Goal::Program, manifest, target, arguments, note)?;
    let own = std::env::current_exe().unwrap_or_default();
    let program = programs.iter().find(|program| programs.len() == 1 || program.file_name() == own.file_name());
    let unclear = || Failure::Other("cargo built several programs, or none: add `-- --bin NAME`".to_owned());
    let program = program.ok_or_else(unclear)?.clone();
    Ok(Built { inputs: inputs(&program, copy)?, program, copy: copy.to_owned() })
}

/// Builds the unit and integration tests, and returns their programs.
pub fn tests(
    manifest: &Path,
    target: &Path,
    arguments: &[String],
    note: &mut dyn FnMut(&str),
) -> Result<Vec<PathBuf>, Failure> {
    compile(Goal::Tests, manifest, target, arguments, note)
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Goal {
    Program,
    Tests,
}

fn compile(
    goal: Goal,
    manifest: &Path,
    target: &Path,
    arguments: &[String],
    note: &mut dyn FnMut(&str),
) -> Result<Vec<PathBuf>, Failure> {
    let command: &[&str] = match goal {
        Goal::Program => &["build", "--keep-going"],
        Goal::Tests => &["test", "--no-run", "--tests"],
    };
    let broken = |why| Failure::Other(format!("cannot run cargo: {why}"));
    let (messages, writer) = std::io::pipe().map_err(broken)?;
    // It runs in the current folder, so that the project's toolchain and configuration apply.
    let mut cargo = Command::new("cargo")
        .args(command)
        .args(["--color=never", "--message-format=json", "--manifest-path"])
        .args([manifest, Path::new("--target-dir"), target])
        .args(arguments)
        .stdin(Stdio::null())
        .stdout(writer.try_clone().map_err(broken)?)
        .stderr(writer)
        .spawn()
        .map_err(broken)?;
    let mut programs = Vec::new();
    let mut errors = Vec::new();
    let mut other_lines = Vec::new();
    for line in BufReader::new(messages).lines().map_while(Result::ok) {
        match serde_json::from_str::<Value>(&line) {
            Ok(it) if it["message"]["level"] == "error" => errors.push(compile_error(&it["message"])),
            // Integration tests also need the package's own programs built.
            Ok(it) if goal == Goal::Tests && it["profile"]["test"] != true => {}
            Ok(it) => programs.extend(it["executable"].as_str().map(PathBuf::from)),
            Err(_) if line.trim_start().starts_with("Compiling") => {
                note(line.split(" (").next().unwrap_or_default().trim());
            }
            Err(_) => other_lines.push(line),
        }
    }
    if !cargo.wait().map_err(broken)?.success() {
        let why = format!("cargo cannot build the instrumented copy:\n{}", other_lines.join("\n"));
        return Err(if errors.is_empty() { Failure::Other(why) } else { Failure::Compiler(errors) });
    }
    Ok(programs)
}

/// Reads the rule for `make` that Cargo writes beside a program.
fn inputs(program: &Path, copy: &Path) -> Result<BTreeSet<PathBuf>, Failure> {
    let file = program.with_extension("d");
    let rule = std::fs::read_to_string(&file).map_err(|why| Failure::Other(format!("{}: {why}", file.display())))?;
    let rule = rule.replace("\\ ", "\0");
    Ok(rule.split_whitespace().filter_map(|path| copy.join(path.replace('\0', " ")).canonicalize().ok()).collect())
}

fn compile_error(message: &Value) -> CompileError {
    let places = |is_primary: bool| {
        let spans = message["spans"].as_array().into_iter().flatten().filter(|span| span["is_primary"] == is_primary);
        let calls = spans.flat_map(|span| std::iter::successors(Some(span), |span| span.get("expansion")?.get("span")));
        calls.filter_map(|it| Some((it["file_name"].as_str()?.into(), it["line_start"].as_u64()? as u32))).collect()
    };
    CompileError {
        places: places(true),
        causes: places(false),
        text: message["rendered"].as_str().unwrap_or_default().to_owned(),
    }
}
