//! Limits how many files of a crate may import each other in a cycle.
//!
//! A module's use of its own ancestors does not count: that is how Rust spreads one type's methods over files.

use super::source::Source;
use super::tree::{self, TextFile};
use super::{demand, manifests};
use petgraph::algo::tarjan_scc;
use petgraph::graph::DiGraph;
use std::collections::BTreeMap;

const CYCLE_FILES_MAX: usize = 5;

/// The paths in a file's code, with groups expanded: `a::{b, c}` gives `a::b` and `a::c`.
pub fn paths(file: &TextFile) -> Vec<String> {
    let source = Source::read(&file.text);
    let mut paths = Vec::new();
    let mut prefixes = vec![String::new()];
    for (line, _) in source.code.iter().zip(&source.test).filter(|(_, is_test)| !**is_test) {
        let is_separator = |c: char| !c.is_alphanumeric() && !"_:".contains(c);
        for piece in line.split_inclusive(is_separator) {
            let word = piece.trim_end_matches(is_separator);
            let path = format!("{}{word}", prefixes[prefixes.len() - 1]);
            if piece.ends_with("::{") {
                prefixes.push(path);
            } else if !word.is_empty() && path.contains("::") {
                paths.push(path);
            }
            if piece.ends_with('}') && prefixes.len() > 1 {
                prefixes.pop();
            }
        }
    }
    paths
}

fn large_cycles(files: &[TextFile], folder: &str) -> Vec<String> {
    let mut modules: BTreeMap<Vec<&str>, _> = BTreeMap::new();
    let mut imports = DiGraph::new();
    for file in files.iter().filter(|file| file.under(folder) && !file.is_test()) {
        let parts = file.path[folder.len()..].trim_end_matches(".rs").split('/');
        modules.insert(parts.filter(|part| !["lib", "mod"].contains(part)).collect(), imports.add_node(file));
    }
    for (module, &node) in &modules {
        for path in paths(imports[node]) {
            let mut target = module.clone();
            for part in path.split("::") {
                match part {
                    "crate" => target.clear(),
                    "super" => target.truncate(target.len().saturating_sub(1)),
                    "self" => {}
                    _ if modules.contains_key(&[&target[..], &[part]].concat()) => target.push(part),
                    _ => break,
                }
            }
            if !module.starts_with(&target) {
                imports.update_edge(node, modules[&target], ());
            }
        }
    }
    let mut complaints = Vec::new();
    for cycle in tarjan_scc(&imports).iter().filter(|cycle| cycle.len() > CYCLE_FILES_MAX) {
        complaints.push(cycle.iter().map(|&node| imports[node].path.as_str()).collect::<Vec<_>>().join(", "));
    }
    complaints
}

#[test]
fn import_cycles_are_small() {
    let files = tree::sources();
    let mut complaints = Vec::new();
    for member in manifests::members() {
        complaints.extend(large_cycles(&files, &format!("{}/src/", member.folder)));
    }
    demand("move what these files share into a module below them:", &complaints);
}

#[test]
fn a_large_cycle_is_seen() {
    let ring = |length: usize| {
        let mut files = Vec::new();
        for index in 0..length {
            let text = format!("use super::{{Root, m{}::Item}};", (index + 1) % length);
            files.push(TextFile::made_up(&format!("x/m{index}.rs"), &text));
        }
        large_cycles(&files, "x/").len()
    };
    assert_eq!([ring(5), ring(6)], [0, 1]);
}
