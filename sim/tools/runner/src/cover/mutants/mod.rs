//! Measures how many random mistakes sweeps find, and how soon `explain` shows the faulty event.
//!
//! A sample is drawn from all places of the sources, whether or not any run reaches them. One build holds all its
//! mutants, each behind a switch, and each gets a [`trial`]. Those that survive it face their crate's own tests, the [`Suite`].

mod child;
mod confinement;
mod harness;
mod judgement;
mod places;
mod reading;
mod score;
mod suite;
pub mod trial;

pub use judgement::{Finds, Judgement};
pub use places::{Kind, Mutant};
pub use reading::{Reading, Readings};
pub use score::{Journal, Score};
pub use suite::{Suite, Tested};

use crate::cover::coverage::{Coverage, Functions};
use crate::cover::project::{CompileError, Failure, Project, Scope, Texts};
use crate::cover::source::{Insertions, syntax_error};
use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::path::PathBuf;
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// The first build has so many times the mutants that are needed. Some do not compile, or are in files that the program
/// does not use.
const SPARE: usize = 3;

/// A program with mutants.
pub struct Sample {
    /// Its file.
    pub program: PathBuf,
    /// The mutants, the kinds taking turns. A larger sample begins with the same ones.
    pub mutants: Vec<Mutant>,
    /// How many places they were drawn from.
    pub places: usize,
}

/// Draws up to `count` mutants that compile, and builds them. `note` gets Cargo's progress.
///
/// # Errors
/// If a file is not Rust, or the build fails for another reason than a mutant.
pub fn build(
    project: &Project,
    scope: &Scope,
    seed: u64,
    count: usize,
    note: &mut dyn FnMut(&str),
) -> Result<Sample, String> {
    build_with_probes(project, scope, seed, count, note).map(|built| built.sample)
}

/// A sample whose program can also count which functions of the mutated files run.
#[non_exhaustive]
pub struct ProbedSample {
    /// The program and its mutants.
    pub sample: Sample,
    /// The probes of the mutated files, without any run.
    pub coverage: Coverage,
}

/// Like [`build`], and also returns the program's probes.
///
/// # Errors
/// If a file is not Rust, or the build fails for another reason than a mutant.
pub fn build_with_probes(
    project: &Project,
    scope: &Scope,
    seed: u64,
    count: usize,
    note: &mut dyn FnMut(&str),
) -> Result<ProbedSample, String> {
    let sources = project.sources(scope)?;
    let functions = Functions::find(&sources)?;
    let mut all = Vec::new();
    for (path, text) in &sources {
        all.extend(places::find(path, text).map_err(|error| syntax_error(path, &error))?);
    }
    let all = shuffled(all, seed);
    let mut taken = count.saturating_mul(SPARE).max(30);
    let mut rejected = BTreeSet::new();
    loop {
        let candidates: Vec<&Mutant> = all.iter().take(taken).filter(|it| !rejected.contains(&it.number)).collect();
        match project.build(&switched(&sources, &functions, &candidates), note) {
            Ok(built) => {
                let usable = by_turns(candidates.into_iter().filter(|it| built.has(&it.file)).cloned().collect());
                let mutants: Vec<Mutant> = usable.into_iter().take(count).collect();
                let is_even =
                    Kind::ALL.iter().all(|kind| mutants.iter().filter(|it| it.kind == *kind).count() >= count / 3);
                if mutants.len() == count && is_even || taken >= all.len() {
                    let places = all.iter().filter(|it| built.has(&it.file)).count();
                    let coverage = functions.coverage(|file| mutants.iter().any(|it| it.file == file));
                    return Ok(ProbedSample { sample: Sample { program: built.program, mutants, places }, coverage });
                }
                taken = taken.saturating_mul(2);
            }
            Err(Failure::Compiler(errors)) => {
                let blamed: Vec<u32> = errors.iter().filter_map(|error| blamed(error, &candidates)).collect();
                if blamed.is_empty() {
                    return Err(Failure::Compiler(errors).into());
                }
                rejected.extend(blamed);
            }
            Err(failure) => return Err(failure.into()),
        }
    }
}

/// Orders mutants by a hash of what they are, so that a seed draws the same ones after a change elsewhere.
fn shuffled(mut all: Vec<Mutant>, seed: u64) -> Vec<Mutant> {
    all.sort_by_cached_key(|it| xxh3_64_with_seed(it.id.as_bytes(), seed));
    let mut numbers = BTreeSet::new();
    all.retain(|it| numbers.insert(it.number));
    by_turns(all)
}

/// Lets the kinds take turns, and keeps the order within each.
fn by_turns(mut all: Vec<Mutant>) -> Vec<Mutant> {
    let mut seen = [0; Kind::ALL.len()];
    all.sort_by_cached_key(|it| {
        seen[it.kind as usize] += 1;
        (seen[it.kind as usize], it.kind)
    });
    all
}

/// The files that have mutants, with their switches and probes.
fn switched(sources: &Texts, functions: &Functions, mutants: &[&Mutant]) -> Texts {
    let of_file = |(path, text): (&String, &String)| {
        let mut own: Vec<&&Mutant> = mutants.iter().filter(|it| it.file == *path).collect();
        own.sort_by_key(|it| (it.bytes.start, std::cmp::Reverse(it.bytes.end)));
        let mut insertions = Insertions::default();
        functions.insert(path, &mut insertions);
        // Inner switches close first, and all close before the next one opens.
        for mutant in own.iter().rev() {
            insertions.add(mutant.bytes.end, mutant.closing());
        }
        for mutant in &own {
            insertions.add(mutant.bytes.start, mutant.opening());
        }
        (!own.is_empty()).then(|| (path.clone(), insertions.apply(text)))
    };
    sources.iter().filter_map(of_file).collect()
}

/// The first mutant on the lines of an error's causes; or else on its own lines, or in its functions. Only one, because the
/// others may be sound: the next build shows whether the error remains.
fn blamed(error: &CompileError, mutants: &[&Mutant]) -> Option<u32> {
    let within = |places: &[(PathBuf, u32)], lines: fn(&Mutant) -> &RangeInclusive<u32>| {
        let is_hit =
            |it: &&&Mutant| places.iter().any(|(file, line)| file.ends_with(&it.file) && lines(it).contains(line));
        mutants.iter().filter(is_hit).min_by_key(|it| it.bytes.start).map(|it| it.number)
    };
    within(&error.causes, |it| &it.lines)
        .or_else(|| within(&error.places, |it| &it.lines))
        .or_else(|| within(&[&error.causes[..], &error.places].concat(), |it| &it.function_lines))
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "fn a() {\n    if b < c + 1 {\n        d(true);e();\n    }\n}\n";

    #[test]
    fn switches_nest_and_keep_the_lines() {
        let all = places::find("a.rs", TEXT).unwrap();
        let sources = [("a.rs".to_owned(), TEXT.to_owned())].into();
        let changed = switched(&sources, &Functions::find(&sources).unwrap(), &all.iter().collect::<Vec<_>>());
        let short = all.iter().fold(changed["a.rs"].clone(), |text, it| {
            text.replace(&format!("::stormproof_probe::switch!({}, ", it.number), "(")
        });
        let expected = "fn a() {\n    ::stormproof_probe::hit(0); if (false, (b <= c + 1, b < (c, c + 1))) {\n        ({}, { d((false, true)); });({}, { e(); });\n    }\n}\n";
        assert_eq!(short, expected);
    }

    #[test]
    fn a_seed_draws_the_same_mutants_after_a_change_elsewhere_and_kinds_take_turns() {
        let drawn = |text: &str, seed| shuffled(places::find("a.rs", text).unwrap(), seed);
        let ids = |text: &str, seed| drawn(text, seed).into_iter().map(|it| it.id).collect::<Vec<_>>();
        assert_eq!(ids(TEXT, 1), ids(&format!("\n\nstruct F;\n{TEXT}"), 1));
        assert!((2..9).any(|seed| ids(TEXT, seed) != ids(TEXT, 1)));
        assert!(drawn(TEXT, 1).iter().map(|it| it.kind).eq(Kind::ALL.repeat(2)));
    }
}
