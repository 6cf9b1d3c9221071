//! Finds the lines of a component's own code that led to a call.
//!
//! A narrated run keeps the return addresses of each effect. They are resolved to files and lines only for the few
//! effects that a report shows. Frames of the framework and of libraries are skipped.
//!
//! [`equipment`] tells test equipment from the system under test, for `explain`, `cover` and `mutants`.

use crate::failure::blame::Blame;
use crate::failure::foreign;
use crate::program;
use kernel::Origin;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Component, Path, PathBuf};
use std::sync::{LazyLock, OnceLock};

/// The folders in `sim` that hold crates of the framework.
const GROUPS: [&str; 4] = ["actor", "real", "simulator", "tools"];
/// The framework's crates whose code runs beside a component's.
const FRAMEWORK: [&str; 12] = [
    "component",
    "contract",
    "explain",
    "host",
    "hosted",
    "kernel",
    "log",
    "oracles",
    "probe",
    "runner",
    "scenario",
    "search",
];
/// The C library starts programs and threads from these folders. Its lines are known if its debug package is installed.
const C_RUNTIME: [&str; 4] = ["/csu/", "/nptl/", "/sysdeps/", "/glibc-"];
/// The name shown for an anonymous function.
const CLOSURE: &str = "a closure";
/// Return addresses kept per effect.
const FRAMES_MAX: usize = 56;

/// Crates from a registry and paths of test equipment whose code counts as a component's, separated by commas.
#[allow(clippy::disallowed_methods, reason = "it changes which lines are named, and no event of a run")]
static SUSPECTS: LazyLock<String> = LazyLock::new(|| std::env::var("STORMPROOF_SUSPECT").unwrap_or_default());

/// Finds the lines of an address in another executable.
pub static RESOLVE_FOREIGN: OnceLock<fn(usize) -> Vec<Place>> = OnceLock::new();

/// A line of a component's code.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Place {
    /// The file, relative to the current folder if it is inside it.
    pub file: String,
    /// The line.
    pub line: u32,
    /// The function, without its crate and type parameters.
    pub function: String,
}

impl Place {
    /// The code from `span` lines before it to `span` lines after it, with line numbers; empty if the file cannot be
    /// read.
    #[allow(clippy::disallowed_methods, reason = "a report shows the sources of whoever asks for it")]
    pub fn around(&self, span: u32) -> Vec<(u32, String)> {
        let text = std::fs::read_to_string(&self.file).unwrap_or_default();
        let numbered = (1..).zip(text.lines());
        let near = numbered.filter(|(number, _)| self.line.abs_diff(*number) <= span);
        near.map(|(number, line)| (number, line.to_owned())).collect()
    }
}

/// The return addresses of the current call stack.
pub fn here() -> Origin {
    if let Some(stack) = foreign::stack() {
        return stack;
    }
    let mut frames = Vec::with_capacity(FRAMES_MAX);
    backtrace::trace(|frame| {
        frames.push(program::original(frame.ip() as usize));
        frames.len() < FRAMES_MAX
    });
    Origin(frames.into())
}

/// Like [`here`], for a run that has only executables. Unwinding the simulator's own stack would be slow, and name no line.
pub fn in_executable() -> Origin {
    foreign::stack().unwrap_or_default()
}

/// Resolves addresses to files and lines, and caches the results.
#[derive(Debug, Default)]
pub struct Symbols {
    known: BTreeMap<usize, Vec<(Owner, Place)>>,
}

/// Which part of the program a line belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Owner {
    Component,
    /// The simulator's core, which called the handler. Frames further out belong to whoever runs the simulator.
    Kernel,
    /// The event loop, beyond which no frame has to do with an effect.
    EventLoop,
    /// The rest of the framework, the standard library or a downloaded crate.
    Other,
}

impl Symbols {
    /// The component's lines that led to an effect, innermost first. Empty if the program was built without line
    /// numbers, and for effects of the host itself.
    pub fn of(&mut self, origin: &Origin) -> Vec<Place> {
        let mut all = Vec::new();
        for &address in &*origin.0 {
            let found = self.known.entry(address).or_insert_with(|| resolve(address));
            // An effect of the framework itself has no line of a component, so the search also ends at the event loop.
            if found.iter().any(|(owner, _)| *owner == Owner::EventLoop || *owner == Owner::Kernel && !all.is_empty()) {
                break;
            }
            all.extend(found.iter().filter(|(owner, _)| *owner == Owner::Component).map(|(_, place)| place.clone()));
        }
        all
    }
}

fn resolve(address: usize) -> Vec<(Owner, Place)> {
    if let Some(resolve) = RESOLVE_FOREIGN.get().filter(|_| address & foreign::TAG != 0) {
        let owned = |place: Place| (owner(place.file.as_ref()), Place { file: shown(place.file.as_ref()), ..place });
        return resolve(address).into_iter().map(owned).collect();
    }
    let mut found = Vec::new();
    // It takes this for a return address, and looks at the byte before it.
    backtrace::resolve(address as *mut std::ffi::c_void, |symbol| {
        found.extend(symbol.name().map(|name| frame(&format!("{name:#}"), symbol.filename().zip(symbol.lineno()))));
    });
    found
}

/// The simulator may be built without line tables. Then its frames are recognised by their symbols.
fn frame(symbol: &str, source: Option<(&Path, u32)>) -> (Owner, Place) {
    let path = symbol.trim_start_matches('<');
    let owner = match source {
        _ if path.starts_with("scenario::engine::") => Owner::EventLoop,
        Some((file, _)) => owner(file),
        None if path.starts_with("kernel::") => Owner::Kernel,
        None => Owner::Other,
    };
    let (file, line) = source.unwrap_or((Path::new(""), 0));
    let function = if owner == Owner::Component { named(symbol, file, line) } else { plain(symbol) };
    let owner = if owner == Owner::Kernel && function == "dispatch" { Owner::EventLoop } else { owner };
    (owner, Place { file: shown(file), line, function })
}

/// Shortens `<edge::buffer::Buffer>::on_drain<T>` to `on_drain`.
pub fn plain(function: &str) -> String {
    let name = segments(function).next().unwrap_or_default();
    if name.starts_with('{') { CLOSURE } else { name }.to_owned()
}

/// The parts of a function's path, last first, without type parameters.
fn segments(function: &str) -> impl Iterator<Item = &str> {
    let name = function.rsplit_once(">::").map_or(function, |(_, name)| name);
    name.split('<').next().unwrap_or_default().rsplit("::")
}

/// Like [`plain`], but names async code and closures after the function that they are written in. Line tables have only
/// `{async_fn#0}` for it, so this reads the source.
#[allow(clippy::disallowed_methods, reason = "a report shows the sources of whoever asks for it")]
pub fn named(function: &str, file: &Path, line: u32) -> String {
    match plain(function) {
        name if name == CLOSURE => anonymous(function, &std::fs::read_to_string(file).unwrap_or_default(), line),
        name => name,
    }
}

fn anonymous(function: &str, source: &str, line: u32) -> String {
    let lines: Vec<&str> = source.lines().take(line as usize).collect();
    let Some(Signature { name, is_async }) = enclosing(&lines) else { return CLOSURE.to_owned() };
    let mut path = segments(function);
    // In a symbol, the body of an `async fn` is that function's only closure.
    let is_body = path.next().is_some_and(|last| last.starts_with("{async")) || is_async && path.next() == Some(name);
    if is_body { name.to_owned() } else { format!("{CLOSURE} in {name}") }
}

/// The function around the last of these lines, found by rustfmt's indentation.
fn enclosing<'s>(lines: &[&'s str]) -> Option<Signature<'s>> {
    let mut outside = usize::MAX;
    for line in lines.iter().rev() {
        let text = line.trim_start();
        let indent = line.len() - text.len();
        if text.is_empty() || indent >= outside {
            continue;
        }
        if let Some(signature) = Signature::on(text) {
            return Some(signature);
        }
        // A long signature goes on at its own indentation.
        outside = indent + usize::from(text.starts_with([')', '{', '>']) || text == "where");
    }
    None
}

/// The beginning of a function in its source.
pub struct Signature<'s> {
    /// The function's name.
    pub name: &'s str,
    /// Whether it is the body of an `async` function or block.
    pub is_async: bool,
}

impl<'s> Signature<'s> {
    /// The one that begins on this line.
    pub fn on(line: &'s str) -> Option<Signature<'s>> {
        let is_qualifier = |word: &&str| matches!(*word, "const" | "async" | "unsafe") || word.starts_with("pub");
        let is_async = line.split_whitespace().take_while(is_qualifier).any(|word| word == "async");
        let mut words = line.split_whitespace().skip_while(is_qualifier);
        words.next().filter(|word| *word == "fn")?;
        Some(Signature { name: words.next()?.split(['(', '<']).next()?, is_async })
    }
}

fn owner(file: &Path) -> Owner {
    let file = with_leading_slash(file);
    let name = our_crate(&file);
    // The template of a new project lies in the framework's folder, and our tests run it there.
    let is_framework = name.is_some_and(|name| FRAMEWORK.contains(&name)) && !file.contains("/src/cli/new/");
    let is_library = name.is_none() && file.contains("/registry/src/") && !is_suspected(&file, &SUSPECTS);
    let is_c_runtime = !file.ends_with(".rs") && C_RUNTIME.iter().any(|folder| file.contains(folder));
    match file.contains("/rustc/") || is_c_runtime || is_library || is_framework {
        true if name == Some("kernel") => Owner::Kernel,
        true => Owner::Other,
        false => Owner::Component,
    }
}

/// Whether a file from a registry is of one of these crates, which are separated by commas.
fn is_suspected(file: &str, crates: &str) -> bool {
    let package = file.split_once("/registry/src/").and_then(|(_, rest)| rest.split('/').nth(1)).unwrap_or_default();
    // A name may have digits and hyphens, but only a version has dots.
    let name = package.split('.').next().and_then(|start| start.rsplit_once('-')).map(|(name, _)| name);
    crates.split(',').any(|suspect| Some(suspect.trim()) == name)
}

/// Whether a source file belongs to the component itself, not to the framework, a library or test equipment.
pub fn is_component(file: &Path) -> bool {
    is_own(file) && unsuspected(file, &SUSPECTS).is_none()
}

/// Whether a source file belongs to a component or its test equipment, not to the framework or a library.
pub fn is_own(file: &Path) -> bool {
    file.extension() == Some("rs".as_ref()) && (owner(file) == Owner::Component || is_supervision(file))
}

/// Whose fault a panic in this file is.
pub(crate) fn blame_for_panic(file: &Path) -> Blame {
    match owner(file) {
        Owner::Kernel if file.ends_with("oversize.rs") => Blame::Limit,
        Owner::Kernel if !file.ends_with("misuse.rs") => Blame::Simulator,
        _ => Blame::Program,
    }
}

fn unsuspected(file: &Path, suspects: &str) -> Option<Equipment> {
    let paths = suspects.split(',').map(str::trim).filter(|suspect| !suspect.is_empty());
    equipment(file, Tool::Explain, |path| paths.clone().any(|suspect| path.ends_with(suspect)))
}

/// A sentence that names those of a program's files which `explain` only guesses to be test equipment.
pub fn guessed_equipment(files: &[String]) -> Option<String> {
    let own = files.iter().map(Path::new).filter(|file| is_own(file));
    let guessed = own.filter_map(|file| unsuspected(file, &SUSPECTS)).filter(|found| found.is_guess);
    let paths: BTreeSet<String> = guessed.map(|found| shown(&found.path)).collect();
    let remedy = "To trace such a path, name it in STORMPROOF_SUSPECT, or give its crate a `src/testing`.";
    let paths = Vec::from_iter(paths).join(", ");
    (!paths.is_empty()).then(|| format!("Not traced, because the name suggests an oracle: {paths}. {remedy}"))
}

/// A command that leaves test equipment out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Tool {
    /// `cover` and `mutants`, which also leave out `planted`: sound scenarios never run it.
    Cover,
    /// `explain`.
    Explain,
}

/// A file or folder whose name marks it as test equipment.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub struct Equipment {
    /// Its path.
    pub path: PathBuf,
    /// Whether only a word in its name suggests that.
    pub is_guess: bool,
}

/// The test equipment that a source file is part of: a file or folder below `src` named exactly `testing` or `tests`.
///
/// A crate without `src/testing` may use words such as `oracle` in its file names, so those count there too, as guesses. Names do
/// not count at or above the crate's folder, nor at or above a path that the user has asked for.
pub fn equipment(file: &Path, tool: Tool, is_requested: impl Fn(&Path) -> bool) -> Option<Equipment> {
    let package = file.ancestors().find(|folder| folder.join("Cargo.toml").exists());
    // A program may run where its sources are not.
    let package = package.or_else(|| file.ancestors().find(|folder| folder.ends_with("src"))?.parent())?;
    let sources = package.join("src");
    let has_testing = || sources.join("testing").exists() || sources.join("testing.rs").exists();
    let mut outermost = None;
    for path in file.ancestors().take_while(|path| *path != package && !is_requested(path)) {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let name = name.trim_suffix(".rs");
        let is_exact = matches!((name, tool), ("testing" | "tests", _) | ("planted", Tool::Cover));
        let has_word = match tool {
            Tool::Cover => ["judge", "oracle", "planted", "tests", "workload"].iter().any(|word| name.contains(word)),
            Tool::Explain => name.starts_with("judge"),
        };
        // An integration test, which is outside of `src`, may contain the very program that it tests.
        if is_exact && path.starts_with(&sources) || has_word && !has_testing() {
            outermost = Some(Equipment { path: path.to_owned(), is_guess: !is_exact });
        }
    }
    outermost
}

/// Whether a file is of the framework's code for children. It decides what becomes of them, so it can be the cause.
pub fn is_supervision(file: &Path) -> bool {
    let file = with_leading_slash(file);
    our_crate(&file) == Some("component") && file.contains("/src/family/")
}

fn with_leading_slash(file: &Path) -> String {
    format!("/{}", file.display())
}

/// The crate of ours whose sources a file is among: in `sim/GROUP/NAME`, or in the package `stormproof-NAME-VERSION`,
/// wherever that was unpacked.
fn our_crate(file: &str) -> Option<&str> {
    file.match_indices("/src/").find_map(|(end, _)| {
        let mut folders = file[..end].rsplit('/');
        let last = folders.next()?;
        match last.strip_suffix(concat!("-", env!("CARGO_PKG_VERSION"))) {
            Some(package) => package.strip_prefix("stormproof-"),
            None => (GROUPS.contains(&folders.next()?) && folders.next()? == "sim").then_some(last),
        }
    })
}

/// The path relative to the current folder if it is inside it, so that an editor started here can open it.
pub fn shown(file: &Path) -> String {
    let below = std::env::current_dir().ok().and_then(|here| file.strip_prefix(here).ok().map(Path::to_owned));
    let path = below.as_deref().unwrap_or(file);
    path.components().filter(|part| *part != Component::CurDir).collect::<PathBuf>().display().to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_callers_of_a_kernel_without_line_tables_are_not_blamed() {
        let blamed = |stack: &[(&str, Option<&str>)]| {
            let frames = stack.iter().map(|(symbol, file)| vec![frame(symbol, file.map(|file| (Path::new(file), 1)))]);
            let places = Symbols { known: frames.enumerate().collect() }.of(&Origin((0..stack.len()).collect()));
            places.into_iter().map(|place| place.function).collect::<Vec<_>>()
        };
        let kernel = ("<kernel::world::World>::add_mark", None);
        let main = ("shop::main", Some("/shop/src/main.rs"));
        assert_eq!(blamed(&[kernel, ("shop::hear", Some("/shop/src/lib.rs")), kernel, main]), ["hear"]);
        assert_eq!(blamed(&[kernel, ("scenario::engine::Engine::step", None), main]), [""; 0]);
        assert_eq!(blamed(&[("start_thread", Some("./nptl/pthread_create.c"))]), [""; 0]);
    }

    #[test]
    fn only_names_inside_a_crate_fact_test_equipment() {
        for (file, expected) in [
            ("/shop/src/testing/workload.rs", false),
            ("/shop/src/cart/tests.rs", false),
            ("/shop/src/judges/total.rs", false),
            ("/shop/src/price_oracle.rs", true),
            ("/shop/src/planted.rs", true),
            ("/shop/src/backtesting.rs", true),
            ("/judge/tests/testing/src/lib.rs", true),
            (concat!(env!("CARGO_MANIFEST_DIR"), "/tests/program.rs"), true),
        ] {
            assert_eq!(is_component(file.as_ref()), expected, "{file}");
        }
    }

    #[test]
    fn a_guess_is_reported_and_can_be_overruled() {
        let files = ["/court/src/judgement/a.rs", "/court/src/judgement/b.rs", "/court/src/tests.rs"].map(String::from);
        assert!(guessed_equipment(&files).unwrap().replace('\\', "/").contains(": /court/src/judgement. To trace"));
        assert_eq!(guessed_equipment(&files[2..]), None);
        assert_eq!(unsuspected(files[0].as_ref(), "redb, src/judgement"), None);
    }

    #[test]
    fn a_suspect_is_a_whole_name() {
        let file = "/cargo/registry/src/index-1/raft-engine-0.4.0-rc.1/src/lib.rs";
        let suspects = ["raft-engine", "redb, raft-engine", "raft", "engine", "index", ""];
        assert_eq!(suspects.map(|it| is_suspected(file, it)), [true, true, false, false, false, false]);
    }

    #[test]
    fn async_code_and_closures_are_named_after_the_function_around_them() {
        let source = "pub async fn book<K>(\n    key: K,\n) -> bool {\n    fn inner() {}\n\n    keys.any(|it| it == key)\n}\n\
                      fn main() {\n    run(async { 1 })\n}\nstatic A: Lazy = Lazy::new(|| 1);\n";
        for (function, line, expected) in [
            ("{async_fn#0}<u64>", 1, "book"),
            ("{async_fn#0}", 3, "book"),
            ("shop::book::{{closure}}", 6, "book"),
            ("<shop::Shop>::book::{closure#0}", 6, "book"),
            ("shop::book::{{closure}}::{{closure}}", 6, "a closure in book"),
            ("{closure#0}", 6, "a closure in book"),
            ("{async_block#0}", 9, "main"),
            ("shop::main::{{closure}}", 9, "a closure in main"),
            ("{closure#0}", 11, "a closure"),
        ] {
            assert_eq!(anonymous(function, source, line), expected, "{function} in line {line}");
        }
        assert_eq!(anonymous("{async_fn#0}", "", 6), "a closure", "the source cannot be read");
    }

    #[test]
    fn a_file_has_the_same_owner_in_a_checkout_a_copy_and_a_package() {
        for (file, expected) in [
            ("sim/simulator/kernel/src/lib.rs", Owner::Kernel),
            ("/counter/stormproof/sim/actor/contract/src/lib.rs", Owner::Other),
            ("/counter/src/lib.rs", Owner::Component),
            ("sim/simulator/hosted/src/guest/start.rs", Owner::Other),
            ("sim/simulator/hosted/tests/explain.rs", Owner::Component),
            ("/unpacked/stormproof-contract-VERSION/src/lib.rs", Owner::Other),
            ("/registry/src/index/stormproof-kernel-VERSION/src/lib.rs", Owner::Kernel),
            ("/registry/src/index/stormproof-edge-VERSION/src/lib.rs", Owner::Component),
            ("/registry/src/index/serde-VERSION/src/lib.rs", Owner::Other),
        ] {
            assert_eq!(owner(file.replace("VERSION", env!("CARGO_PKG_VERSION")).as_ref()), expected, "{file}");
        }
    }
}
