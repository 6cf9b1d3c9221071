//! Finds the lines of a component's own code that led to a call.
//!
//! A narrated run keeps the return addresses of each effect. They are resolved to files and lines only for the few
//! effects that a report shows. Frames of the framework and of libraries are skipped.

use crate::program;
use kernel::Origin;
use std::collections::BTreeMap;
use std::path::{Component, Path, PathBuf};

/// Folders of the framework's sources, in this repository and in a copy downloaded by cargo.
const FRAMEWORK: [&str; 13] = [
    "/sim/component/src/",
    "/sim/contract/src/",
    "/sim/explain/src/",
    "/sim/host/src/",
    "/sim/hosted/src/",
    KERNEL,
    "/sim/log/src/",
    "/sim/oracles/src/",
    "/sim/runner/src/",
    "/sim/scenario/src/",
    "/sim/search/src/",
    "/sim/shared/src/",
    "/sim/trail/src/",
];
const KERNEL: &str = "/sim/kernel/src/";
/// Return addresses kept per effect.
const FRAMES_MAX: usize = 48;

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
    let mut frames = Vec::with_capacity(FRAMES_MAX);
    backtrace::trace(|frame| {
        frames.push(program::original(frame.ip() as usize));
        frames.len() < FRAMES_MAX
    });
    Origin(frames.into())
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
            // What the framework states by itself has no line of a component, so the search also ends at the event loop.
            let is_outside = |place: &Place| !all.is_empty() || place.function == "dispatch";
            if found.iter().any(|(owner, place)| *owner == Owner::Kernel && is_outside(place)) {
                break;
            }
            all.extend(found.iter().filter(|(owner, _)| *owner == Owner::Component).map(|(_, place)| place.clone()));
        }
        all
    }
}

fn resolve(address: usize) -> Vec<(Owner, Place)> {
    let mut found = Vec::new();
    // A return address points to the next instruction, which may belong to the next line.
    backtrace::resolve(address.saturating_sub(1) as *mut std::ffi::c_void, |symbol| {
        if let (Some(name), Some(file), Some(line)) = (symbol.name(), symbol.filename(), symbol.lineno()) {
            let function = plain(&format!("{name:#}"));
            found.push((owner(file), Place { file: shown(file), line, function }));
        }
    });
    found
}

/// Shortens `<edge::buffer::Buffer>::on_drain<T>` to `on_drain`.
#[doc(hidden)]
pub fn plain(function: &str) -> String {
    let name = function.rsplit_once(">::").map_or(function, |(_, name)| name);
    let name = name.split('<').next().unwrap_or_default().rsplit("::").next().unwrap_or_default();
    if name.starts_with('{') { "a closure".to_owned() } else { name.to_owned() }
}

fn owner(file: &Path) -> Owner {
    let file = as_in_repository(file);
    // The template of a new project lies in the framework's folder, and our tests run it there.
    let is_framework = FRAMEWORK.iter().any(|own| file.contains(own)) && !file.ends_with("/cli/new/lib.rs");
    match file.contains("/rustc/") || file.contains("/registry/src/") || is_framework {
        true if file.contains(KERNEL) => Owner::Kernel,
        true => Owner::Other,
        false => Owner::Component,
    }
}

/// Whether a source file belongs to the component itself, not to the framework, a library or a judge.
pub fn is_component(file: &Path) -> bool {
    let judges = file.components().any(|part| part.as_os_str().to_string_lossy().starts_with("judge"));
    let is_own = owner(file) == Owner::Component || is_supervision(file);
    file.extension() == Some("rs".as_ref()) && is_own && !judges
}

/// Whether a file is of the framework's code for children. It decides what becomes of them, so it can be the cause.
pub fn is_supervision(file: &Path) -> bool {
    as_in_repository(file).contains("/sim/component/src/family/")
}

/// The path with a leading slash. A file of our package `stormproof-NAME-VERSION` counts as one of `sim/NAME`, wherever
/// it was unpacked. The shipped systems are then in no folder of [`FRAMEWORK`], and so count as components.
fn as_in_repository(file: &Path) -> String {
    let file = format!("/{}", file.display());
    let unpacked = file.split_once(concat!("-", env!("CARGO_PKG_VERSION"), "/src/")).and_then(|(package, rest)| {
        let name = package.rsplit('/').next()?.strip_prefix("stormproof-")?;
        Some(format!("/sim/{name}/src/{rest}"))
    });
    unpacked.unwrap_or(file)
}

/// The path relative to the current folder if it is inside it, so that an editor started here can open it.
#[doc(hidden)]
pub fn shown(file: &Path) -> String {
    let below = std::env::current_dir().ok().and_then(|here| file.strip_prefix(here).ok().map(Path::to_owned));
    let path = below.as_deref().unwrap_or(file);
    path.components().filter(|part| *part != Component::CurDir).collect::<PathBuf>().display().to_string()
}

#[cfg(test)]
mod tests {
    use super::{Owner, owner};

    #[test]
    fn a_file_has_the_same_owner_in_a_checkout_a_copy_and_a_package() {
        for (file, expected) in [
            ("sim/kernel/src/lib.rs", Owner::Kernel),
            ("/counter/stormproof/sim/contract/src/lib.rs", Owner::Other),
            ("/counter/src/lib.rs", Owner::Component),
            ("/unpacked/stormproof-contract-VERSION/src/lib.rs", Owner::Other),
            ("/registry/src/index/stormproof-kernel-VERSION/src/lib.rs", Owner::Kernel),
            ("/registry/src/index/stormproof-edge-VERSION/src/lib.rs", Owner::Component),
            ("/registry/src/index/serde-VERSION/src/lib.rs", Owner::Other),
        ] {
            assert_eq!(owner(file.replace("VERSION", env!("CARGO_PKG_VERSION")).as_ref()), expected, "{file}");
        }
    }
}
