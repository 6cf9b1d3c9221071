//! Builds the tests of one package in the copy.

use super::build::{self, Failure};
use super::{Project, tree};
use crate::cover::describe;
use std::path::PathBuf;

/// Arguments of `cargo build` that say how to compile. The others say what to compile, and were meant for the program.
const HOW: Flags = Flags {
    plain: &["--release", "-r", "--offline"],
    with_value: &["--profile", "--target", "--config", "--jobs", "-j"],
};
const FEATURES: Flags =
    Flags { plain: &["--all-features", "--no-default-features"], with_value: &["--features", "-F"] };
const PACKAGES: Flags = Flags { plain: &[], with_value: &["--package", "-p"] };

struct Flags {
    plain: &'static [&'static str],
    with_value: &'static [&'static str],
}

/// The test programs of a package. Valid until the next build.
pub(crate) struct TestPrograms {
    /// The package's name.
    pub package: String,
    /// The package's folder in the copy, in which its tests expect to run.
    pub folder: PathBuf,
    pub programs: Vec<PathBuf>,
}

impl Project {
    /// The folder of the package that has this source file, from the workspace's root.
    pub fn package_of(&self, file: &str) -> String {
        self.metadata.owner(&self.root().join(file)).map_or_default(|folder| self.name(folder))
    }

    /// A hash of the files in a package's folder `tests`, which [`Project::hash`] leaves out.
    pub(crate) fn hash_of_tests(&self, package: &str) -> Result<u64, String> {
        let mut hash = xxhash_rust::xxh3::Xxh3::new();
        for file in tree::files(&self.root().join(package).join("tests")).map_err(describe)? {
            hash.update(self.name(&file).as_bytes());
            hash.update(&std::fs::read(&file).map_err(|why| format!("{}: {why}", file.display()))?);
        }
        Ok(hash.digest())
    }

    /// Builds the tests of the package in this folder, from the copy as the last build has left it. This may replace the
    /// program of that build.
    pub(crate) fn build_tests(&self, package: &str, note: &mut dyn FnMut(&str)) -> Result<TestPrograms, Failure> {
        let original = self.root().join(package);
        let found = self.metadata.packages.iter().find(|it| it.folder == original);
        let name = &found.ok_or_else(|| Failure::Other(format!("{package} is no package of the workspace")))?.name;
        let is_current = self.metadata.manifest.parent() == Some(&original);
        let folder = self.folder.join("source").join(package);
        let arguments = for_tests(&self.cargo, name, is_current);
        let manifest = folder.join("Cargo.toml");
        let programs = build::tests(&manifest, &self.folder.join("target"), &arguments, note)?;
        Ok(TestPrograms { package: name.clone(), folder, programs })
    }

    /// The folder with the instrumented sources and what is built from them.
    pub(crate) fn copy(&self) -> &std::path::Path {
        &self.folder
    }
}

/// The arguments that apply to the tests of a package. Features do only if the program is built from that package.
fn for_tests(arguments: &[String], package: &str, is_current: bool) -> Vec<String> {
    let selected = PACKAGES.among(arguments);
    let names = |word: &String| ["", "-p", "-p=", "--package="].iter().any(|it| word.strip_prefix(it) == Some(package));
    let is_selected = if selected.is_empty() { is_current } else { selected.iter().any(names) };
    let mut kept = HOW.among(arguments);
    if is_selected {
        kept.extend(FEATURES.among(arguments));
    }
    kept.extend(["--package".to_owned(), package.to_owned()]);
    kept
}

impl Flags {
    /// The arguments that are these flags, or their values.
    fn among(&self, arguments: &[String]) -> Vec<String> {
        let mut kept = Vec::new();
        let mut words = arguments.iter();
        while let Some(word) = words.next() {
            let has_value =
                |flag: &&str| word.strip_prefix(flag).is_some_and(|it| flag.len() == 2 || it.starts_with('='));
            if self.with_value.contains(&word.as_str()) {
                kept.push(word.clone());
                kept.extend(words.next().cloned());
            } else if self.plain.contains(&word.as_str()) || self.with_value.iter().any(has_value) {
                kept.push(word.clone());
            }
        }
        kept
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn tests_are_compiled_like_the_program_and_with_its_features_only_in_its_package() {
        for (arguments, is_current, expected) in [
            ("--release --bin x -j2 --target-dir t", false, "--release -j2 --package shop"),
            ("-p tool --features a --profile first", true, "--profile first --package shop"),
            ("--package=shop --no-default-features -F a", false, "--no-default-features -F a --package shop"),
            ("--features=a --config=b=1", true, "--config=b=1 --features=a --package shop"),
        ] {
            let arguments: Vec<String> = arguments.split(' ').map(str::to_owned).collect();
            assert_eq!(super::for_tests(&arguments, "shop", is_current).join(" "), expected);
        }
    }
}
