//! Carries what the released `Scenario` has no field for, so that a conversion loses nothing.
//!
//! A value is serialised into numbered entries of a group's `set`, 16 bytes in each. So it is cloned and freed with its
//! group, and new keys need no code here. All scenarios share the entries' names. No annex is ever written to a file.

use crate::file::Program;
use crate::file::executable::{Executable, intern};
use crate::file::knob::Set;
use crate::file::settings::ProgramOptions;
use crate::units::Bounds;
use contract::internal::Application;
use contract::plan::Role;
use contract::program::{Contents, ProgramSpec};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::sync::Arc;

/// Entries of a released group's `set` that are not knobs.
#[doc(hidden)]
pub mod reserved {
    pub const MESSAGE_BYTES: &str = ":message_bytes";
    pub const MAILBOX: &str = ":mailbox";
    pub const HOST: [&str; 2] = [MESSAGE_BYTES, MAILBOX];

    /// Whether an entry is a knob of the role.
    pub fn is_knob(name: &str) -> bool {
        !name.starts_with(':')
    }
}

pub(super) const SCENARIO: &str = ":scenario";
pub(super) const GROUP: &str = ":group";
const PROGRAM: &str = ":program";

/// Stores a value unless it is the default, so that a plain scenario has only knobs.
pub(super) fn store<T: Serialize + Default + PartialEq>(set: &mut Set, name: &str, value: &T) {
    if *value == T::default() {
        return;
    }
    let mut bytes = serde_json::to_vec(value).expect("the maps of an annex have text as keys");
    bytes.resize(bytes.len().next_multiple_of(16), b' ');
    for (index, &[least, most]) in bytes.as_chunks::<8>().0.as_chunks::<2>().0.iter().enumerate() {
        let words = Bounds { least: u64::from_le_bytes(least), most: u64::from_le_bytes(most) };
        set.insert(intern(&format!("{name}{index:08}")), words);
    }
}

/// The stored value, or the default if there is none or the caller has removed it.
pub(super) fn load<T: DeserializeOwned + Default>(set: &Set, name: &'static str) -> T {
    let mut bytes = Vec::new();
    for (_, words) in set.range(name..).take_while(|(key, _)| key.starts_with(name)) {
        bytes.extend_from_slice(&words.least.to_le_bytes());
        bytes.extend_from_slice(&words.most.to_le_bytes());
    }
    serde_json::from_slice(&bytes).unwrap_or_default()
}

/// A [`Program`] in types that serde knows. Paths are `OsString`s, because they need not be UTF-8.
#[derive(Default, PartialEq, Serialize, Deserialize)]
struct StoredProgram {
    args: Vec<String>,
    env: BTreeMap<String, String>,
    templates: BTreeMap<String, String>,
    binaries: BTreeMap<String, Vec<u8>>,
    missing: Vec<String>,
    options: ProgramOptions,
    path: Option<OsString>,
    other_path: Option<OsString>,
    mounts: BTreeMap<String, OsString>,
    sources: BTreeMap<String, OsString>,
    draws: BTreeMap<String, u64>,
    application: Application,
}

pub(super) fn store_program(set: &mut Set, Program { spec, missing, options }: Program) {
    let ProgramSpec { args, env, files, executable, .. } = Arc::unwrap_or_clone(spec);
    let mut stored = StoredProgram { args, env, missing, options, ..StoredProgram::default() };
    for (path, contents) in files {
        match contents {
            Contents::Template(text) => _ = stored.templates.insert(path, text),
            _ => _ = stored.binaries.insert(path, contents.as_bytes().to_vec()),
        }
    }
    if let Some(executable) = executable {
        let Executable { path, other_path, mounts, sources, draws, application, .. } = Arc::unwrap_or_clone(executable);
        stored = StoredProgram {
            path: Some(path.into()),
            other_path: other_path.map(Into::into),
            mounts: converted(mounts),
            sources: converted(sources),
            draws,
            application,
            ..stored
        };
    }
    store(set, PROGRAM, &Some(stored));
}

pub(super) fn load_program(set: &Set, role: &Role) -> Option<Program> {
    let stored = load::<Option<StoredProgram>>(set, PROGRAM)?;
    let mut spec = ProgramSpec::default();
    spec.args = stored.args;
    spec.env = stored.env;
    spec.files.extend(stored.templates.into_iter().map(|(path, text)| (path, Contents::Template(text))));
    spec.files.extend(stored.binaries.into_iter().map(|(path, bytes)| (path, Contents::Bytes(bytes.into()))));
    if let Some(path) = stored.path {
        let mut executable = Executable::new(role, path.into());
        executable.other_path = stored.other_path.map(Into::into);
        executable.mounts = converted(stored.mounts);
        executable.sources = converted(stored.sources);
        executable.draws = stored.draws;
        executable.application = stored.application;
        spec.executable = Some(Arc::new(executable));
    }
    Some(Program { spec: Arc::new(spec), missing: stored.missing, options: stored.options })
}

fn converted<A: Into<B>, B>(paths: BTreeMap<String, A>) -> BTreeMap<String, B> {
    paths.into_iter().map(|(name, path)| (name, path.into())).collect()
}
