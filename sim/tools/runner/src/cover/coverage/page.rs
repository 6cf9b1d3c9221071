//! Writes coverage as one page without scripts: the totals, the gaps, and the source of each file that has one.

use super::{Coverage, File, Gap, Totals};
use textio::output::escape_html;

const STYLE: &str = include_str!("page.css");

impl Coverage {
    /// The page. `sentence` says what was measured.
    pub fn page(&self, sentence: &str) -> String {
        let packages: String = self.packages().iter().map(|(folder, totals)| row(folder, totals)).collect();
        let gaps: String = self.gaps().chunk_by(|a, b| a.kind == b.kind).map(|gaps| self.section(gaps)).collect();
        let files: String = self.files.iter().enumerate().map(|(nth, file)| source(nth, file)).collect();
        format!(
            "<!doctype html>\n<html lang=\"en\"><meta charset=\"utf-8\"><meta name=\"viewport\" content=\"width=device-width\">\
             <title>Coverage</title><style>{STYLE}</style>\n<h1>What no run reached</h1><p>{}</p>\n\
             <table><tr><th>package<th>lines<th>branches<th>without <code>?</code>{packages}</table>\n{gaps}\
             <h2>Files</h2><p>A line that never ran has a <span class=\"missed\">cross</span>, and one with a branch that was \
             never taken has a <span class=\"partly\">question mark</span>.</p>\n{files}</html>\n",
            escape_html(sentence)
        )
    }

    fn section(&self, gaps: &[Gap<'_>]) -> String {
        let item = |Gap { file, line, what, .. }: &Gap<'_>| {
            let nth = self.files.iter().position(|it| it.path == *file).unwrap_or_default();
            let file = escape_html(file);
            let what = escape_html(what);
            format!("<li><a href=\"#f{nth}-{line}\">{file}:{line}</a> <code>{what}</code>\n")
        };
        let Some(first) = gaps.first() else { return String::new() };
        let open = if first.kind <= crate::cover::probes::Kind::Error || gaps.len() <= 20 { " open" } else { "" };
        let items: String = gaps.iter().map(item).collect();
        format!(
            "<details{open}><summary><h2>{} ({})</h2></summary><ul>{items}</ul></details>\n",
            first.kind.heading(),
            gaps.len()
        )
    }
}

fn row(name: &str, Totals { lines, branches, written_branches }: &Totals) -> String {
    format!("<tr><td>{}<td>{lines}<td>{branches}<td>{written_branches}", escape_html(name))
}

fn source(nth: usize, file: &File) -> String {
    let Totals { lines, branches, .. } = Totals::of([file].into_iter());
    let title = format!("{} <small>lines: {lines}; branches: {branches}</small>", escape_html(&file.path));
    let gaps = file.gaps();
    if gaps.is_empty() {
        return format!("<p class=\"whole\">{title}</p>\n");
    }
    let line = |(number, code): (u32, &str)| {
        let is_missed = file.lines.get(&number).is_some_and(|probe| file.probes[*probe].count == 0);
        let here: Vec<&str> = gaps.iter().filter(|gap| gap.line == number).map(|gap| gap.what).collect();
        let (class, sign) = if is_missed { ("missed", '×') } else { ("partly", '?') };
        let code = escape_html(code);
        if !is_missed && here.is_empty() {
            return format!("{number:>5}   {code}\n");
        }
        let title = escape_html(&here.join("; "));
        format!("<span id=\"f{nth}-{number}\" class=\"{class}\" title=\"{title}\">{number:>5} {sign} {code}</span>\n")
    };
    let code: String = (1..).zip(file.text.lines()).map(line).collect();
    format!("<details><summary>{title}</summary><pre>{code}</pre></details>\n")
}
