//! Finds the recent change that goes best with a failure.
//!
//! Unlike an edit of the running code, this also finds a call that was removed. A change is cleared if a run fails in the same way
//! without reaching it. Of the others, the fewer passing runs reach one, the more suspect it is.

use super::Case;
use super::source::{NEAR, Sources};
use super::spectrum::{self, Spectrum, Telltale};
use super::tracee::Changes;
use crate::tracer::Line;
use std::collections::BTreeMap;
use std::ops::Range;
use std::path::Path;

/// One range of changed lines.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Hunk {
    file: String,
    first: u32,
}

/// The change nearest to a line, and how many lines lie between them. The compiler attributes no code to a removed line, and
/// often none to a changed one, so its neighbours in the function stand in.
fn nearest(changes: &Changes, line: &Line, sources: &mut Sources) -> Option<(Hunk, u32)> {
    let hunks = changes.get(&Path::new(&line.file).canonicalize().ok()?)?;
    let function = sources.function(&line.file, line.line)?;
    let near = hunks.iter().filter(|it| it.start < function.end && it.end > function.start);
    let (distance, first) = near.map(|it| (distance(it, line.line), it.start.max(function.start))).min()?;
    (distance <= NEAR).then(|| (Hunk { file: line.file.clone(), first }, distance))
}

fn distance(lines: &Range<u32>, line: u32) -> u32 {
    if line < lines.start { lines.start - line } else { (line + 1).saturating_sub(lines.end) }
}

pub(crate) fn is_changed(changes: &Changes, line: &Line, sources: &mut Sources) -> bool {
    matches!(nearest(changes, line, sources), Some((_, 0)))
}

/// The changes that every failing run reaches, the most suspect first.
pub(crate) fn suspects(case: &Case<'_>, sources: &mut Sources) -> Vec<Telltale> {
    let Case { tracee, program, .. } = case;
    let mut ran: BTreeMap<Hunk, Vec<(u32, Telltale)>> = BTreeMap::new();
    for statement in tracee.statements(program).unwrap_or_default() {
        let mut lines = statement.lines.iter();
        if let Some((line, (hunk, distance))) = lines.find_map(|it| Some((it, nearest(&tracee.changes, it, sources)?)))
        {
            let line = Line { line: if distance == 0 { line.line } else { hunk.first }, ..line.clone() };
            ran.entry(hunk).or_default().push((distance, Telltale::new(line, &statement)));
        }
    }
    let nearest_only = |lines: Vec<(u32, Telltale)>| {
        let least = lines.iter().map(|(distance, _)| *distance).min();
        lines.into_iter().filter(move |(distance, _)| Some(*distance) == least).map(|(_, it)| it)
    };
    let mut all: Vec<Telltale> = ran.into_values().flat_map(nearest_only).collect();
    spectrum::measure(&mut all, case, |Spectrum { failing: (hits, runs), .. }| hits == runs);
    // Among equals, the one that first ran last: the run had been sound for longer.
    all.sort_by_key(|it| (it.spectrum.passing.0, std::cmp::Reverse(it.event)));
    let mut best: Vec<Telltale> = Vec::new();
    for telltale in all {
        if !best.iter().any(|other| sources.is_one_place(&other.line, &telltale.line)) {
            best.push(telltale);
        }
    }
    best
}

#[cfg(test)]
mod tests {
    #[test]
    fn both_neighbours_of_a_removal_are_one_line_away() {
        assert_eq!([3, 4, 5, 6].map(|line| super::distance(&(5..5), line)), [2, 1, 1, 2]);
        assert_eq!([4, 5, 6, 7].map(|line| super::distance(&(5..7), line)), [1, 0, 0, 1]);
    }
}
