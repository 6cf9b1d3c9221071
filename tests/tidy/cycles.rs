//! Checks that the top-level modules of a crate import each other one way only. Cargo ensures that between crates.

use super::demand;
use super::source::Source;
use super::tree::{self, TextFile};
use std::collections::{BTreeMap, BTreeSet};

/// The source folders that the rule covers.
const CRATES: [&str; 4] =
    ["sim/simulator/scenario/src/", "sim/tools/explain/src/", "sim/tools/search/src/", "sim/tools/runner/src/"];

/// The other modules that each top-level module uses.
type Imports = BTreeMap<String, BTreeSet<String>>;

/// One complaint for each import that is part of a cycle.
fn cycles(files: &[TextFile], folder: &str) -> Vec<String> {
    let imports = imports(files, folder);
    let edges = imports.iter().flat_map(|(from, all)| all.iter().map(move |to| (from, to)));
    edges
        .filter(|(from, to)| reaches(&imports, to, from))
        .map(|(from, to)| format!("{folder}: {from} -> {to}"))
        .collect()
}

fn reaches(imports: &Imports, from: &str, to: &str) -> bool {
    let (mut seen, mut open) = (BTreeSet::new(), vec![from]);
    while let Some(module) = open.pop() {
        if seen.insert(module) {
            open.extend(imports[module].iter().map(String::as_str));
        }
    }
    seen.contains(to)
}

fn imports(files: &[TextFile], folder: &str) -> Imports {
    let (mut imports, mut root) = (Imports::new(), Vec::new());
    for (path, file) in files.iter().filter_map(|file| Some((file.path.strip_prefix(folder)?, file))) {
        let parts: Vec<&str> = path.trim_end_matches(".rs").trim_end_matches("/mod").split('/').collect();
        match parts[0] {
            "lib" => root = tokens(file),
            module => imports.entry(module.to_owned()).or_default().extend(root_names(&tokens(file), parts.len())),
        }
    }
    // A name that the crate's root imports stands for the module that it comes from.
    let module_of = |name: &String| {
        let mut uses = root.split(|token| token == ";").filter_map(|item| item.split(|token| token == "use").nth(1));
        let source = uses.find(|path| path.contains(name)).and_then(<[String]>::first);
        [name].into_iter().chain(source).find(|module| imports.contains_key(*module)).cloned()
    };
    let others = |own: &String| imports[own].iter().filter_map(module_of).filter(|it| it != own).collect();
    imports.keys().map(|own| (own.clone(), others(own))).collect()
}

/// The words and the punctuation of a file's code, without tests and colons.
fn tokens(file: &TextFile) -> Vec<String> {
    let Source { code, test, .. } = Source::read(&file.text);
    let lines = code.iter().zip(test).filter(|(_, test)| !**test).flat_map(|(line, _)| line.chars().chain([' ']));
    let spaced = |c: char| if c.is_alphanumeric() || c == '_' { c.to_string() } else { format!(" {c} ") };
    lines.map(spaced).collect::<String>().split_whitespace().filter(|it| *it != ":").map(str::to_owned).collect()
}

/// The names in the crate's root that are used by a module `depth` levels below it.
fn root_names(tokens: &[String], depth: usize) -> Vec<String> {
    let is_root = |before: &[String]| {
        before.last().is_some_and(|it| it == "crate")
            || before.iter().rev().take_while(|it| *it == "super").count() == depth
    };
    let mut names = Vec::new();
    for at in (1..tokens.len()).filter(|at| is_root(&tokens[..*at])) {
        let mut braces = 0;
        for (previous, token) in tokens[at - 1..].iter().zip(&tokens[at..]) {
            match token.as_str() {
                "{" => braces += 1,
                "}" => braces -= 1,
                _ if braces == 0 || (braces == 1 && (previous == "{" || previous == ",")) => names.push(token.clone()),
                _ => {}
            }
            if braces <= 0 {
                break;
            }
        }
    }
    names
}

#[test]
fn modules_import_each_other_one_way() {
    let files = tree::sources();
    for folder in CRATES {
        assert!(imports(&files, folder).values().any(|used| !used.is_empty()), "no import was found in {folder}");
        demand(
            "move what these modules share into the lower one, or into a module below both:",
            &cycles(&files, folder),
        );
    }
}

#[test]
fn a_cycle_is_seen_however_its_imports_are_written() {
    let with = |path: &str, text: &str| {
        let files = [
            ("x/lib.rs", "mod a;\nmod b;\nmod c;\nmod d;\npub use a::{First, Second};\n"),
            ("x/a.rs", "use crate::b::Thing;\n"),
            ("x/b/mod.rs", "use super::{c, d};\n"),
            ("x/d.rs", ""),
            (path, text),
        ];
        cycles(&files.map(|(path, text)| TextFile::made_up(path, text)), "x/")
    };
    for (path, text) in [
        ("x/c.rs", "use crate::a;\n"),
        ("x/c.rs", "use crate::{\n    d::{One, Two},\n    a::First,\n};\n"),
        ("x/c.rs", "use crate::Second;\n"),
        ("x/c.rs", "fn f() { super::a::g() }\n"),
        ("x/c/inner.rs", "use super::super::a;\n"),
    ] {
        assert_eq!(with(path, text), ["x/: a -> b", "x/: b -> c", "x/: c -> a"], "{text}");
    }
    for (path, text) in [
        ("x/c.rs", "/// See [`crate::a`].\npub(crate) fn a() {}\n"),
        ("x/c.rs", "use crate::{c::Own, d::{One, a}};\nuse other::a;\n"),
        ("x/c.rs", "#[cfg(test)]\nmod tests {\n    use crate::a;\n}\n"),
        ("x/c/inner.rs", "use super::a;\n"),
    ] {
        assert_eq!(with(path, text), [""; 0], "{text}");
    }
}
