//! The key `dotenv`: what nodes get in place of the project's `.env`, which may hold real secrets.

use crate::programs::surroundings::PROJECT;
use contract::program::{Contents, Executable, ProgramSpec};
use std::collections::BTreeMap;

/// Gives a role the variables that it lacks, and the file. One program reads the former, and another loads the latter.
pub(super) fn add(variables: &BTreeMap<String, String>, executable: &Executable, program: &mut ProgramSpec) {
    if variables.is_empty() || executable.container.is_some() || executable.application.outside.is_some() {
        return;
    }
    let mut text = String::new();
    for (name, value) in variables {
        text += &line(name, program.env.entry(name.clone()).or_insert_with(|| value.clone()));
    }
    let path = format!("{PROJECT}/.env");
    if !executable.mounts.contains_key(&path) {
        program.files.entry(path).or_insert(Contents::Template(text));
    }
}

/// A line of such a file, in the form that shells and the usual libraries read alike.
pub fn line(name: &str, value: &str) -> String {
    if value.chars().all(|it| it.is_ascii_alphanumeric() || "_-./:@+=,%".contains(it)) {
        format!("{name}={value}\n")
    } else if value.contains('\'') {
        let escaped = value.replace('\\', r"\\").replace('"', "\\\"").replace('$', r"\$").replace('`', r"\`");
        format!("{name}=\"{escaped}\"\n")
    } else {
        format!("{name}='{value}'\n")
    }
}
