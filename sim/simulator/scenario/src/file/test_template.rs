//! Reads the key `test_template`, and mounts a folder of this machine where its scripts expect to lie.

#![allow(clippy::disallowed_methods, reason = "it finds the files that a scenario names")]

use super::executable::{Executable, locate, reject};
use super::reader::Section;
use contract::program::{Script, TestTemplate};
use std::io::Read;
use std::path::{Path, PathBuf};

/// Linux reads this much of a `#!` line.
const FIRST_LINE_BYTES: u64 = 256;

pub(super) fn read(section: &Section<'_>, executable: &mut Executable, bases: &[PathBuf]) {
    let Some((written, place)) = section.name("test_template") else { return };
    let written = written.strip_suffix('/').filter(|it| !it.is_empty()).unwrap_or(written);
    let mounted = mounted(written, executable);
    if mounted.is_none() && written.starts_with('/') && section.get("image").is_some() {
        let template = TestTemplate { folder: written.to_owned(), interpreters: Vec::new() };
        executable.application.test_template = Some(template);
        return;
    }
    let Some(source) = mounted.clone().or_else(|| locate(written, bases)).filter(|it| it.is_dir()) else {
        let help = format!(
            "write its path from this scenario's folder, or its absolute path in the role's `image`, such as {}/main",
            TestTemplate::HOME
        );
        return reject(section, format!("there is no folder {written:?}"), place, &help);
    };
    let here = source.to_string_lossy();
    let scripts = TestTemplate::find(&here, list).concat();
    let Some(first) = scripts.first() else {
        return reject(
            section,
            format!("{written:?} has no script that runs during the faults"),
            place,
            TestTemplate::REMEDY,
        );
    };
    let name = source.canonicalize().ok().and_then(|it| Some(it.file_name()?.to_str()?.to_owned()));
    let folder = match name.filter(|_| first.path == format!("{here}/{}", first.name())) {
        _ if mounted.is_some() => written.to_owned(),
        Some(name) => format!("{}/{name}", TestTemplate::HOME),
        None => TestTemplate::HOME.to_owned(),
    };
    if mounted.is_none() {
        executable.mounts.insert(folder[1..].to_owned(), source.clone());
    }
    let mut interpreters = Vec::from_iter(scripts.iter().filter_map(interpreter));
    interpreters.sort();
    interpreters.dedup();
    executable.application.test_template = Some(TestTemplate { folder, interpreters });
}

/// The folder of this machine that one of the role's `mounts` shows at this path.
fn mounted(path: &str, executable: &Executable) -> Option<PathBuf> {
    let path = Path::new(path.strip_prefix('/')?);
    executable.mounts.iter().rev().find_map(|(target, source)| Some(source.join(path.strip_prefix(target).ok()?)))
}

fn list(folder: &str) -> Option<Vec<String>> {
    let entries = std::fs::read_dir(folder).ok()?;
    Some(entries.filter_map(|entry| entry.ok()?.file_name().into_string().ok()).collect())
}

/// The program that a script needs, so that its installation comes along.
fn interpreter(script: &Script) -> Option<String> {
    let mut start = Vec::new();
    #[allow(clippy::disallowed_types, reason = "the scenario names this file")]
    let file = Path::new(&script.path).is_file().then(|| std::fs::File::open(&script.path))?.ok()?;
    file.take(FIRST_LINE_BYTES).read_to_end(&mut start).ok()?;
    let start = String::from_utf8_lossy(&start);
    let mut words = start.strip_prefix("#!")?.lines().next()?.split_whitespace();
    words.find(|word| !word.ends_with("/env") && !word.starts_with('-') && !word.contains('=')).map(str::to_owned)
}
