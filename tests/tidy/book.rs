//! Checks the book and other prose: links lead to files and headings, chapters are in the summary, and examples compile.

use super::demand;
use super::tree::{self, TextFile};

const SUMMARY: &str = "book/src/SUMMARY.md";
const DECISIONS: &str = "book/src/decisions/";
const DECISION_INDEX: &str = "book/src/decisions/README.md";

/// The lines of a Markdown file that are outside code blocks.
fn prose(text: &str) -> impl Iterator<Item = &str> {
    let mut fenced = false;
    text.lines().filter(move |line| {
        fenced ^= line.trim_start().starts_with("```");
        !fenced
    })
}

/// The relative link targets of a Markdown file, with their anchors. Code is ignored.
fn links(text: &str) -> Vec<String> {
    let mut targets = Vec::new();
    for line in prose(text) {
        // Every second part is inside backquotes.
        let words: String = line.split('`').step_by(2).collect();
        for part in words.split("](").skip(1) {
            let target = part.split([')', ' ']).next().unwrap_or_default();
            if !target.is_empty() && !target.contains("://") && !target.starts_with("mailto:") {
                targets.push(target.to_owned());
            }
        }
    }
    targets
}

/// The anchors that mdBook and GitHub give to a file's headings. A repeated heading gets a number.
fn anchors(text: &str) -> Vec<String> {
    let mut anchors = Vec::new();
    for heading in prose(text).filter(|line| line.starts_with('#')) {
        let mut name = heading.trim_start_matches('#').trim().to_lowercase().replace(' ', "-");
        name.retain(|c| c.is_alphanumeric() || c == '-' || c == '_');
        let numbered = (1..=anchors.len()).map(|number| format!("{name}-{number}"));
        let unused = std::iter::once(name.clone()).chain(numbered).find(|anchor| !anchors.contains(anchor));
        anchors.extend(unused);
    }
    anchors
}

/// Whether the file at `path` has this anchor. An empty anchor stands for the top of any file.
fn has_anchor(files: &[TextFile], path: &str, anchor: &str) -> bool {
    anchor.is_empty() || files.iter().any(|file| file.path == path && anchors(&file.text).iter().any(|it| it == anchor))
}

/// Resolves a link in the file `path` to a path from the repository's top.
pub fn resolve(path: &str, target: &str) -> String {
    let mut parts: Vec<&str> = path.split('/').collect();
    parts.pop();
    for part in target.split('/') {
        match part {
            "." | "" => {}
            ".." => drop(parts.pop()),
            name => parts.push(name),
        }
    }
    parts.join("/")
}

fn dead_links(files: &[TextFile], exists: impl Fn(&str) -> bool) -> Vec<String> {
    let mut complaints = Vec::new();
    for file in files.iter().filter(|file| file.path.ends_with(".md")) {
        for target in links(&file.text) {
            let (page, anchor) = target.split_once('#').unwrap_or((&target, ""));
            let path = if page.is_empty() { file.path.clone() } else { resolve(&file.path, page) };
            if !exists(&path) || !has_anchor(files, &path, anchor) {
                complaints.push(format!("{}: {target}", file.path));
            }
        }
    }
    complaints
}

/// Chapters that the summary does not list, and decision records that their index does not list.
fn lost_chapters(files: &[TextFile]) -> Vec<String> {
    let listed_in = |index: &str| -> Vec<String> {
        let targets = files.iter().filter(|file| file.path == index).flat_map(|file| links(&file.text));
        targets.map(|link| resolve(index, &link)).chain([index.to_owned()]).collect()
    };
    let (chapters, records) = (listed_in(SUMMARY), listed_in(DECISION_INDEX));
    let pages = files.iter().filter(|file| file.under("book/src/") && file.path.ends_with(".md"));
    let lost = pages.filter(|file| {
        let listed = if file.under(DECISIONS) { &records } else { &chapters };
        !listed.contains(&file.path)
    });
    lost.map(|file| file.path.clone()).collect()
}

/// Rust examples that no compiler sees. One that is ignored must quote a source file, and any other must be a doc test.
fn unchecked_examples(files: &[TextFile]) -> Vec<String> {
    let bare = |text: &str| text.split_whitespace().collect::<String>();
    let sources: Vec<String> = files.iter().filter(|it| it.path.ends_with(".rs")).map(|it| bare(&it.text)).collect();
    let mut complaints = Vec::new();
    for file in files.iter().filter(|file| file.under("book/src/")) {
        for example in file.text.split("\n```rust").skip(1).filter_map(|rest| rest.split("```").next()) {
            let wanted = example.strip_prefix(",ignore").map_or_else(|| format!("/{}\")]", file.path), bare);
            if !wanted.starts_with("{{#include") && !sources.iter().any(|source| source.contains(&wanted)) {
                complaints.push(format!("{}: {}", file.path, example.lines().nth(1).unwrap_or_default()));
            }
        }
    }
    complaints
}

#[test]
fn every_example_is_compiled() {
    demand("make these examples doc tests, or quote a source file exactly:", &unchecked_examples(&tree::texts()));
}

#[test]
fn an_example_that_is_not_compiled_is_seen() {
    let text = "\n```rust,ignore\nf( 1 );\n```\n```rust,ignore\nf(2);\n```\n```rust\nf(3);\n```\n";
    let with =
        |source| unchecked_examples(&[TextFile::made_up("book/src/a.md", text), TextFile::made_up("a.rs", source)]);
    assert_eq!(with("f(1);"), ["book/src/a.md: f(2);", "book/src/a.md: f(3);"]);
    assert!(with("f(1); f(2); #[doc = include_str!(\"../book/src/a.md\")]").is_empty());
}

#[test]
fn every_link_leads_to_a_file() {
    demand("these links lead nowhere:", &dead_links(&tree::texts(), tree::exists));
}

#[test]
fn a_dead_link_is_seen() {
    let text = "[a](b.md#x) `[no](code.md)` [w](https://example.org)\n```text\n[no](fence.md)\n```\n[up](../c.md)\n";
    let files = [TextFile::made_up("book/src/a.md", text), TextFile::made_up("book/src/b.md", "# X")];
    assert_eq!(dead_links(&files, |path| path == "book/src/b.md"), ["book/src/a.md: ../c.md"]);
    assert!(dead_links(&files, |path| ["book/src/b.md", "book/c.md"].contains(&path)).is_empty());
}

#[test]
fn a_link_to_a_missing_heading_is_seen() {
    let headings = "# A node's `log_id`\n## Twice\n## Twice\n```sh\n# comment\n```\n";
    let text = format!("{headings}[a](#a-nodes-log_id) [b](a.md#twice-1) [c](a.md#twice-2) [d](#comment)");
    assert_eq!(dead_links(&[TextFile::made_up("a.md", &text)], |_| true), ["a.md: a.md#twice-2", "a.md: #comment"]);
}

#[test]
fn every_chapter_is_in_the_summary() {
    demand(
        &format!("list each chapter in {SUMMARY}, and each decision record in {DECISION_INDEX}:"),
        &lost_chapters(&tree::texts()),
    );
}

#[test]
fn the_first_chapter_is_in_the_top_folder() {
    let first = &links(&tree::file(SUMMARY).text)[0];
    assert!(!first.contains('/'), "mdBook copies {first} to index.html, where its relative links would be dead");
}

#[test]
fn a_lost_chapter_is_seen() {
    let mut files =
        vec![TextFile::made_up(SUMMARY, "- [A](a.md)\n"), TextFile::made_up(DECISION_INDEX, "- [D](d.md)\n")];
    for page in ["a", "lost", "decisions/d", "decisions/lost"] {
        files.push(TextFile::made_up(&format!("book/src/{page}.md"), ""));
    }
    assert_eq!(lost_chapters(&files), ["book/src/lost.md", "book/src/decisions/lost.md"]);
}
