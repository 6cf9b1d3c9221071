//! Counts only the calls of functions. That tells which scenario runs which file, and adds no condition that `explain`
//! could take for the program's own.

use super::{Coverage, FORMAT, File};
use crate::cover::probes::{Kind, Probe};
use crate::cover::project::Texts;
use crate::cover::source::{self, Insertions, Source, last_line, line, syntax_error};
use std::collections::BTreeMap;
use syn::visit::Visit;

/// A probe for each function of some sources. Their numbers do not depend on which files get them, so that a build with
/// other mutants compiles only what differs.
pub(crate) struct Functions {
    coverage: Coverage,
    /// By file, the byte at which each of its probes goes.
    starts: BTreeMap<String, Vec<usize>>,
}

impl Functions {
    pub fn find(sources: &Texts) -> Result<Functions, String> {
        let mut coverage = Coverage { format: FORMAT, runs: 0, probes: 0, files: Vec::new() };
        let mut starts = BTreeMap::new();
        for (path, text) in sources {
            let source = Source::parse(text).map_err(|error| syntax_error(path, &error))?;
            let mut walk = Walk { source: &source, probes: Vec::new(), lines: BTreeMap::new(), starts: Vec::new() };
            walk.visit_file(&source.syntax);
            let first = coverage.probes;
            coverage.probes += walk.probes.len();
            starts.insert(path.clone(), walk.starts);
            let Walk { probes, lines, .. } = walk;
            coverage.files.push(File { path: path.clone(), text: text.clone(), first, probes, lines });
        }
        Ok(Functions { coverage, starts })
    }

    /// Adds the probes of one file.
    pub fn insert(&self, path: &str, insertions: &mut Insertions) {
        let Some(file) = self.coverage.files.iter().find(|file| file.path == path) else { return };
        for (number, at) in (file.first..).zip(&self.starts[path]) {
            insertions.add(*at, format!("::stormproof_probe::hit({number}); "));
        }
    }

    /// The coverage of the files that have got their probes, without any run.
    pub fn coverage(mut self, has_probes: impl Fn(&str) -> bool) -> Coverage {
        self.coverage.files.retain(|file| has_probes(&file.path));
        self.coverage
    }
}

struct Walk<'s> {
    source: &'s Source<'s>,
    probes: Vec<Probe>,
    lines: BTreeMap<u32, usize>,
    starts: Vec<usize>,
}

impl Walk<'_> {
    fn function(&mut self, name: &syn::Ident, body: &syn::Block) {
        let Some(first) = body.stmts.first().filter(|_| !source::block_only_panics(body)) else { return };
        for inside in line(first)..=last_line(body) {
            self.lines.insert(inside, self.probes.len());
        }
        self.starts.push(self.source.bytes(first).start);
        let what = name.to_string();
        self.probes.push(Probe { kind: Kind::Function, line: line(name), what, within: None, count: 0 });
    }
}

impl Visit<'_> for Walk<'_> {
    source::visit_system_functions!();
}
