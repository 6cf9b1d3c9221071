//! Errors in scenario files, each with file, line, column, a source excerpt and a suggested fix.

use annotate_snippets::{AnnotationKind, Level, Renderer, Snippet};
use std::cell::RefCell;
use std::fmt;
use std::ops::Range;

/// An error in a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Diagnostic {
    /// The headline.
    pub message: String,
    /// The byte range in the source.
    pub span: Range<usize>,
    /// A short text beside the caret.
    pub label: String,
    /// How to fix it.
    pub help: Option<String>,
}

/// All errors of one file, in source order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FileErrors {
    /// The file.
    pub path: String,
    /// Its text.
    pub source: String,
    /// Never empty.
    pub errors: Vec<Diagnostic>,
}

/// Collects errors while the parser continues, so that several are reported at once.
#[derive(Debug, Default)]
pub struct Sink(RefCell<Vec<Diagnostic>>);

impl Sink {
    /// Adds an error.
    pub fn push(&self, error: Diagnostic) {
        self.0.borrow_mut().push(error);
    }

    /// All errors so far, in source order and without duplicates.
    pub fn into_sorted(self) -> Vec<Diagnostic> {
        let mut errors = self.0.into_inner();
        errors.sort_by(|a, b| (a.span.start, a.span.end, &a.message).cmp(&(b.span.start, b.span.end, &b.message)));
        errors.dedup();
        errors
    }
}

impl FileErrors {
    /// Formats the errors in the style of rustc.
    pub fn render(&self, colour: bool) -> String {
        let renderer = if colour { Renderer::styled() } else { Renderer::plain() };
        let mut text = String::new();
        for error in &self.errors {
            let span = self.clamp(&error.span);
            let place = AnnotationKind::Primary.span(span).label(&*error.label);
            let snippet = Snippet::source(&self.source).path(&*self.path).annotation(place);
            let mut group = Level::ERROR.primary_title(&*error.message).element(snippet);
            if let Some(help) = &error.help {
                group = group.element(Level::HELP.message(&**help));
            }
            text.push_str(&renderer.render(&[group]));
            text.push_str("\n\n");
        }
        text
    }

    /// Clamps the span to the source and to character boundaries.
    fn clamp(&self, span: &Range<usize>) -> Range<usize> {
        let start = (0..=span.start.min(self.source.len())).rev().find(|&at| self.source.is_char_boundary(at));
        let end = (span.end.min(self.source.len())..=self.source.len()).find(|&at| self.source.is_char_boundary(at));
        let start = start.unwrap_or(0);
        let end = end.unwrap_or(self.source.len());
        start..end.max(start)
    }
}

impl fmt::Display for FileErrors {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.render(false).trim_end())
    }
}

impl std::error::Error for FileErrors {}

/// The known name that `wrong` is probably a misspelling of.
pub fn nearest<'a>(wrong: &str, known: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    let wrong = wrong.to_lowercase();
    let scored = known.into_iter().map(|name| (strsim::damerau_levenshtein(&wrong, name), name));
    let (distance, name) = scored.min()?;
    (distance <= (name.len() / 3).max(1)).then_some(name)
}

/// Joins names for a sentence: `` `a`, `b`, `c` ``.
pub fn listed<'a>(names: impl IntoIterator<Item = &'a str>) -> String {
    let quoted: Vec<String> = names.into_iter().map(|name| format!("`{name}`")).collect();
    if quoted.is_empty() { "none".to_owned() } else { quoted.join(", ") }
}

/// The error for an unknown name: suggests the nearest known one and lists all.
pub fn unknown(what: &str, name: &str, span: Range<usize>, known: &[&str]) -> Diagnostic {
    let label = match nearest(name, known.iter().copied()) {
        Some(near) => format!("did you mean `{near}`?"),
        None => format!("not a known {what}"),
    };
    let help = format!("known: {}", listed(known.iter().copied()));
    Diagnostic { message: format!("unknown {what} `{name}`"), span, label, help: Some(help) }
}
