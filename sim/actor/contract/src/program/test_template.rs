//! A test template in the layout of Antithesis: a folder of scripts, whose names say when they run.

use serde::{Deserialize, Serialize};

/// The key `test_template`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TestTemplate {
    /// The absolute path, on the node, of a template or of a folder of templates.
    pub folder: String,
    /// The programs that its scripts name after `#!`, if the folder is one of this machine.
    pub interpreters: Vec<String>,
}

/// When a script runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ScriptKind {
    /// Alone, before all others and before any fault.
    First,
    /// Any number of times, beside others of its kind.
    ParallelDriver,
    /// Any number of times, beside no other driver.
    SerialDriver,
    /// Once, as the only driver of its run.
    SingletonDriver,
    /// Beside any driver.
    Anytime,
    /// After the faults.
    Eventually,
    /// After the faults, if no driver was left unfinished.
    Finally,
}

/// A file of a template that runs by itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Script {
    /// What its name begins with.
    pub kind: ScriptKind,
    /// Its absolute path.
    pub path: String,
}

const PREFIXES: [(&str, ScriptKind); 7] = [
    ("first_", ScriptKind::First),
    ("parallel_driver_", ScriptKind::ParallelDriver),
    ("serial_driver_", ScriptKind::SerialDriver),
    ("singleton_driver_", ScriptKind::SingletonDriver),
    ("anytime_", ScriptKind::Anytime),
    ("eventually_", ScriptKind::Eventually),
    ("finally_", ScriptKind::Finally),
];

impl ScriptKind {
    /// Whether it is one of the three kinds of drivers.
    pub fn is_driver(self) -> bool {
        matches!(self, ScriptKind::ParallelDriver | ScriptKind::SerialDriver | ScriptKind::SingletonDriver)
    }
}

impl Script {
    /// The name of its file.
    pub fn name(&self) -> &str {
        self.path.rsplit('/').next().unwrap_or_default()
    }
}

impl TestTemplate {
    /// Where templates expect to lie.
    pub const HOME: &str = "/opt/antithesis/test/v1";
    /// What to do about a folder in which [`TestTemplate::find`] finds nothing.
    pub const REMEDY: &str = "name a folder with a script whose name begins with `parallel_driver_`, `serial_driver_`, \
        `singleton_driver_` or `anytime_`";

    /// The scripts of the template in `folder`, or else those of each template in its subfolders, in the order of their
    /// names. `list` returns the names in a folder, and `None` for anything else.
    pub fn find(folder: &str, mut list: impl FnMut(&str) -> Option<Vec<String>>) -> Vec<Vec<Script>> {
        if let Some(scripts) = scripts_in(folder, &mut list) {
            return vec![scripts];
        }
        let mut names = list(folder).unwrap_or_default();
        names.retain(|name| !name.starts_with("helper_"));
        names.sort();
        names.iter().filter_map(|name| scripts_in(&format!("{folder}/{name}"), &mut list)).collect()
    }
}

/// `None` if none of them would run during the faults.
fn scripts_in(folder: &str, list: &mut impl FnMut(&str) -> Option<Vec<String>>) -> Option<Vec<Script>> {
    let mut names = list(folder)?;
    names.sort();
    // An editor's backup would run an old version.
    let scripts = names.iter().filter(|name| !name.ends_with('~')).filter_map(|name| {
        let (_, kind) = PREFIXES.into_iter().find(|(prefix, _)| name.starts_with(prefix))?;
        Some(Script { kind, path: format!("{folder}/{name}") }).filter(|script| list(&script.path).is_none())
    });
    let scripts = Vec::from_iter(scripts);
    scripts.iter().any(|it| it.kind.is_driver() || it.kind == ScriptKind::Anytime).then_some(scripts)
}
