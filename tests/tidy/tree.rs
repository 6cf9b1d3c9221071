//! The files of the repository, by path from its top folder.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

/// One text file.
#[derive(Clone, Debug)]
pub struct TextFile {
    /// Relative to the top folder, separated by `/`.
    pub path: String,
    /// Its content.
    pub text: String,
}

impl TextFile {
    /// A made-up file for testing a rule.
    pub fn made_up(path: &str, text: &str) -> Self {
        TextFile { path: path.to_owned(), text: text.to_owned() }
    }

    /// Whether the file holds only tests.
    pub fn is_test(&self) -> bool {
        self.under("tests/all/")
            || self.under("tests/tidy/")
            || self.path.contains("/tests/")
            || self.path.ends_with("tests.rs")
    }

    /// Whether the file is in the folder, or has that path itself.
    pub fn under(&self, folder: &str) -> bool {
        if let Some((before, after)) = folder.split_once("*/") {
            let rest = self.path.strip_prefix(before).and_then(|rest| rest.split_once('/'));
            return rest.is_some_and(|(_, rest)| rest.starts_with(after));
        }
        self.path.strip_prefix(folder).is_some_and(|rest| rest.is_empty() || folder.ends_with('/'))
    }
}

/// Build products, version control data, and the frozen examples, which must not change when a rule does.
const SKIPPED: [&str; 5] = [".git", "target", "out", "proptest-regressions", "frozen"];
const TEXT_SUFFIXES: [&str; 10] = ["rs", "toml", "md", "sh", "yml", "yaml", "json", "txt", "html", "css"];
const TEXT_NAMES: [&str; 4] = ["Makefile", "run", "LICENSE", ".gitignore"];

/// The repository's top folder.
pub fn top() -> PathBuf {
    // Cargo reuses this program in a checkout that was moved, or that shares a target folder.
    let package = PathBuf::from(std::env::var_os("CARGO_MANIFEST_DIR").unwrap_or(env!("CARGO_MANIFEST_DIR").into()));
    package.ancestors().nth(2).expect("this package is in tests/tidy").to_owned()
}

/// Most rules look at the whole tree, so it is read only once.
static TEXTS: LazyLock<Vec<TextFile>> = LazyLock::new(|| {
    let mut files = Vec::new();
    walk(&top(), "", &mut files);
    assert!(files.len() > 50, "the walk from {} found almost nothing", top().display());
    files
});

/// All text files, ordered by path.
pub fn texts() -> Vec<TextFile> {
    TEXTS.clone()
}

/// All Rust files.
pub fn sources() -> Vec<TextFile> {
    TEXTS.iter().filter(|file| file.path.ends_with(".rs")).cloned().collect()
}

/// Reads the file at that path.
pub fn file(path: &str) -> TextFile {
    let text = fs::read_to_string(top().join(path)).unwrap_or_else(|error| panic!("{path} cannot be read: {error}"));
    TextFile { path: path.to_owned(), text }
}

/// Whether anything exists at that path.
pub fn exists(path: &str) -> bool {
    top().join(path).exists()
}

/// The names in a folder, in order.
pub fn names(folder: &Path) -> Vec<String> {
    let entries = fs::read_dir(folder).unwrap_or_else(|error| panic!("{} cannot be listed: {error}", folder.display()));
    let mut names: Vec<String> =
        entries.flatten().map(|entry| entry.file_name().to_string_lossy().into_owned()).collect();
    names.sort();
    names
}

fn walk(folder: &Path, prefix: &str, files: &mut Vec<TextFile>) {
    for name in names(folder) {
        let (path, relative) = (folder.join(&name), format!("{prefix}{name}"));
        // A link only brings a file into a package; the walk finds the file in its own place.
        if path.is_symlink() {
            continue;
        }
        if path.is_dir() {
            if !SKIPPED.contains(&name.as_str()) {
                walk(&path, &format!("{relative}/"), files);
            }
        } else if is_text(&name)
            && let Ok(text) = fs::read_to_string(&path)
        {
            files.push(TextFile { path: relative, text });
        }
    }
}

fn is_text(name: &str) -> bool {
    let suffix = name.rsplit_once('.').map(|(_, suffix)| suffix);
    suffix.is_some_and(|suffix| TEXT_SUFFIXES.contains(&suffix)) || TEXT_NAMES.contains(&name)
}

#[test]
fn a_file_is_under_its_folder_and_not_under_a_longer_name() {
    let file = TextFile::made_up("sim/real/host/src/net.rs", "");
    assert!(file.under("sim/real/host/") && file.under("sim/real/host/src/net.rs"));
    assert!(!file.under("sim/ho") && !file.under("sim/real/host/src/net"));
}
