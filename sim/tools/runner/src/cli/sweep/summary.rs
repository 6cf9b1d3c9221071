//! Prints the result of a sweep: a short line for each scenario, then what needs attention, then the totals.

use crate::console::{Console, Tone};
use crate::show;
use contract::time::Duration;
use scenario::Exit;
use scenario::units::counted;
use search::sweep::Pressure;
use search::sweep::tally::{Counts, Tally};
use search::{Detail, Digest};
use std::collections::BTreeMap;
use std::slice;

/// Paths are aligned up to this width, so that one long path does not widen every line.
const PATH_WIDTH_MAX: usize = 48;

pub(super) struct Summary<'a, 'c> {
    pub console: &'a mut Console<'c>,
    pub detail: Detail,
    /// Whether negative scenarios ran on after their first failure. Otherwise their statistics say little.
    pub searches_on: bool,
}

impl Summary<'_, '_> {
    pub fn print(&mut self, tallies: &[Tally], wall: Duration) {
        let mut detailed = Vec::from_iter(tallies);
        if let [only] = tallies {
            let runs = if self.is_mere_find(only) { String::new() } else { format!(": {}", Digest::of(only).runs()) };
            self.status(only, 0, &format!("{}{runs}", title(only)));
            self.details(only);
        } else {
            self.overview(tallies);
            detailed.retain(|tally| self.detail == Detail::Full || self.needs_attention(tally));
            // Failures come last, where they are still on the screen.
            detailed
                .sort_by_cached_key(|tally| (Digest::of(tally).failure().is_some(), tally.outcome().0 != Exit::Passed));
            for tally in &detailed {
                self.console.say("");
                self.console.say_as(Tone::Strong, format!("--- {}  {}", tally.path, title(tally)));
                self.details(tally);
            }
        }
        if !matches!(tallies, [only] if self.is_mere_find(only)) {
            self.console.say("");
            self.tables(tallies);
            self.totals(tallies, wall);
        }
        for tally in detailed {
            for (signature, _) in tally.failures() {
                self.console.say(format!("replay: {}", tally.groups[signature].first.replay()));
            }
        }
    }

    /// Whether all there is to say is that a planted defect was caught.
    fn is_mere_find(&self, tally: &Tally) -> bool {
        Digest::of(tally).has_found_defect() && !self.searches_on && self.detail == Detail::Brief
    }

    fn needs_attention(&self, tally: &Tally) -> bool {
        let has_remarks = !Digest::of(tally).notices(self.detail).is_empty() || !tally.novelties().is_empty();
        !self.is_mere_find(tally) && (tally.outcome().0 != Exit::Passed || has_remarks || !tally.groups.is_empty())
    }

    fn overview(&mut self, tallies: &[Tally]) {
        let width = tallies.iter().map(|tally| tally.path.chars().count()).max().unwrap_or(0).min(PATH_WIDTH_MAX);
        for tally in tallies {
            let runs = Digest::of(tally).runs();
            let text = match tally.outcome() {
                (_, why) if self.is_mere_find(tally) => why.join("; "),
                (_, why) if tally.is_skipped() => format!("{runs}, {}", why.join("; ")),
                _ => Digest::of(tally).tested().brief().map_or(runs.clone(), |tested| format!("{runs}; {tested}")),
            };
            self.status(tally, width, &text);
        }
    }

    fn status(&mut self, tally: &Tally, width: usize, text: &str) {
        let (tone, headline) = headline(slice::from_ref(tally));
        let word = self.console.paint(tone, format!("{headline:<17}"));
        self.console.say(format!("{word} {:<width$}  {text}", tally.path));
    }

    fn details(&mut self, tally: &Tally) {
        let digest = Digest::of(tally);
        for line in tally.outcome().1.into_iter().chain(tally.novelties()) {
            self.console.say(format!("  {line}"));
        }
        for (signature, group) in tally.failures() {
            let tone = tally.groups[signature].first.blame().map_or(Tone::Bad, show::blame_tone);
            self.console.say_as(if digest.has_found_defect() { Tone::Faint } else { tone }, format!("  {signature}"));
            let lines = if self.is_mere_find(tally) { group.first.lines() } else { digest.failure_lines(signature) };
            // The message of a panic may have several lines.
            for line in lines.iter().flat_map(|text| text.lines()) {
                self.console.say(format!("    {line}"));
            }
        }
        if !self.is_mere_find(tally) {
            self.console.say_all(digest.tested_lines().iter().map(|line| format!("  {line}")));
        }
        for notice in digest.notices(self.detail) {
            self.console.say_as(Tone::Doubtful, format!("  {notice}").replace('\n', "\n    "));
        }
        if self.detail == Detail::Full {
            self.console.say(format!("  {}", tally.summary()));
        }
    }

    fn tables(&mut self, tallies: &[Tally]) {
        let Counts { faults, coverage, .. } = Counts::sum(tallies);
        if self.detail == Detail::Brief {
            // Whoever sweeps a single scenario is working on it, and needs to see which of its faults take effect.
            if tallies.len() == 1 {
                show::fault_tables(self.console, faults.into_iter(), &coverage);
            }
            return;
        }
        show::fault_tables(self.console, faults.into_iter(), &coverage);
        let width = coverage.keys().map(|kind| kind.chars().count()).max().unwrap_or(0);
        self.console.say_as(Tone::Strong, format!("{:<width$} {:>10}", "fact", "seen"));
        self.console.say_all(coverage.iter().map(|(kind, count)| format!("{:<width$} {count:>10}", &**kind)));
        let mut pressure = Pressure::default();
        for tally in tallies.iter().filter(|tally| tally.has_faults()) {
            pressure.merge(tally.pressure);
        }
        if tallies.len() > 1 && pressure.runs > 0 {
            self.console.say(format!("in all, {}", pressure.summary()));
        }
    }

    fn totals(&mut self, tallies: &[Tally], wall: Duration) {
        if tallies.len() > 1 {
            let mut results = BTreeMap::<String, u64>::new();
            for tally in tallies {
                *results.entry(headline(slice::from_ref(tally)).1.to_lowercase()).or_default() += 1;
            }
            let results: Vec<String> = results.iter().map(|(word, count)| format!("{count} {word}")).collect();
            self.console.say(format!("{}: {}", counted(tallies.len(), "scenario"), results.join(", ")));
        }
        let Counts { runs, events, .. } = Counts::sum(tallies);
        let (tone, headline) = headline(tallies);
        let word = self.console.paint(tone, headline);
        let seconds = wall.as_secs_f64();
        let per_second = runs as f64 / seconds.max(1e-9);
        let decimals = if per_second < 1.0 { 2 } else { 0 };
        let (runs, events) = (counted(runs, "run"), counted(events, "event"));
        self.console.say(format!("{word}  {runs} in {seconds:.1} s ({per_second:.decimals$} a second), {events}"));
    }
}

fn title(tally: &Tally) -> String {
    tally.title.replace(char::is_control, " ")
}

/// The common result of some scenarios, and its colour.
fn headline(tallies: &[Tally]) -> (Tone, String) {
    let digests = || tallies.iter().map(Digest::of);
    if let Some((blame, exit)) = Digest::foremost(digests().filter_map(Digest::failure)) {
        (show::blame_tone(blame), blame.headline(exit))
    } else if tallies.iter().all(Tally::is_skipped) {
        (Tone::Faint, "SKIPPED".to_owned())
    } else if digests().all(Digest::has_found_defect) {
        // `PASSED` would suggest that there is no bug.
        (Tone::Good, "FOUND".to_owned())
    } else if digests().all(Digest::is_excused) {
        (Tone::Doubtful, "EXCUSED".to_owned())
    } else {
        let exit = tallies.iter().fold(Exit::Passed, |exit, tally| exit.or_graver(tally.outcome().0));
        (show::tone(exit), exit.headline())
    }
}
