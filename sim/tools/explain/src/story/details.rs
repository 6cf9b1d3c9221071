//! Renders a report as plain text, with the causal slice oldest first.

use crate::causes::{Near, Slice};
use crate::difference::phrase;
use crate::locate::Spot;
use crate::model::{Run, matters};
use crate::report::Report;
use crate::summary;
use contract::Time;
use kernel::What;
use scenario::places::Place;
use scenario::units::counted;
use std::fmt::{self, Formatter};

/// How many of the first and of the last causes of a stall are listed. Its retries form long chains.
const STALL_ENDS: usize = 20;

/// The whole report as text.
pub fn text(report: &Report) -> String {
    text_around(report, &[])
}

/// The whole report, with the lines of its story after the verdict.
pub fn text_around(report: &Report, story: &[String]) -> String {
    text_with_replay(report, story, &report.failing.verdict.replay())
}

pub(super) fn text_with_replay(report: &Report, story: &[String], replay: &str) -> String {
    let text = fmt::from_fn(|out| write_report(out, report, story)).to_string();
    format!("{}replay: {replay}\n", report.failing.mask.applied_to(text))
}

fn write_report(out: &mut Formatter<'_>, report: &Report, story: &[String]) -> fmt::Result {
    let run = &report.failing;
    writeln!(out, "{}", report.sentence)?;
    for fact in run.verdict.lines() {
        writeln!(out, "  {fact}")?;
    }
    if let Some(about) = report.about {
        writeln!(out, "  the oracle checks: {about}")?;
    }
    writeln!(out)?;
    if !story.is_empty() {
        writeln!(out, "{}\n", story.join("\n"))?;
    }
    let look = look(report);
    if !look.is_empty() {
        writeln!(out, "{}\n", look.join("\n"))?;
    }
    code(out, report)?;
    if !report.faults.is_empty() {
        writeln!(out, "what went wrong on the way")?;
        for fault in &report.faults {
            writeln!(out, "  {}", fault.did)?;
        }
        writeln!(out)?;
    }
    if !run.tree.is_empty() {
        writeln!(out, "supervision")?;
        for line in &run.tree {
            writeln!(out, "  {}", line.text)?;
        }
        writeln!(out)?;
    }
    causes(out, run, &report.slice)?;
    compare(out, report)
}

/// Where to look first: the deciding event, the changes of state, and each place with its evidence or why there is none.
pub fn look(report: &Report) -> Vec<String> {
    let mut lines = summary::deciding(report);
    for change in summary::state_changes(report) {
        lines.push(change.what);
        lines.extend(change.site.changes.iter().map(|change| format!("  {change}")));
    }
    lines.extend(places(report));
    lines
}

/// Each guessed place with its evidence, or why there is none. Empty if none was searched for.
pub fn places(report: &Report) -> Vec<String> {
    let spot = |spot: &Spot| {
        let Place { file, line, function } = &spot.place;
        let code = spot.place.around(0).into_iter().map(|(_, code)| format!("\n      {}", code.trim()));
        // Unoptimised code may come without the names of its functions.
        let function = if function.is_empty() { String::new() } else { format!(" in {function}") };
        format!("  {file}:{line}{function}{}\n    {}", code.collect::<String>(), spot.why(&report.failing))
    };
    let mut lines = Vec::from_iter(report.untraced.iter().map(|why| format!("No place in the code was found. {why}")));
    lines.extend((!report.spots.is_empty()).then(|| "look first at".to_owned()));
    lines.extend(report.spots.iter().map(spot));
    lines
}

/// The code that stated the facts, and what it changed.
fn code(out: &mut Formatter<'_>, report: &Report) -> fmt::Result {
    let run = &report.failing;
    for site in &report.sites {
        let event = &run.events[site.event];
        writeln!(out, "in the code, event {}, {}: {}", event.number, run.place(event), site.deed)?;
        for (nth, line) in site.lines.iter().enumerate() {
            let how = if nth == 0 { "at" } else { "from" };
            writeln!(out, "  {how:>4} {}:{} in {}", line.file, line.line, line.function)?;
            for (_, code) in line.around(0) {
                writeln!(out, "         {}", code.trim())?;
            }
        }
        for change in &site.changes {
            writeln!(out, "       {change}")?;
        }
    }
    if !report.sites.is_empty() {
        writeln!(out)?;
    }
    Ok(())
}

fn causes(out: &mut Formatter<'_>, run: &Run, slice: &Slice) -> fmt::Result {
    if !run.verdict.failed() {
        return writeln!(out, "the run passed, so there is nothing to explain; `--perfetto` shows the whole run\n");
    }
    let direct = counted(slice.count(Near::Direct), "direct one");
    let cone = counted(slice.count(Near::Before), "event");
    let all = run.events.len();
    writeln!(out, "causes: {direct} among {cone} in the causal cone, of {all} recorded")?;
    let listed: Vec<usize> = (0..all).filter(|index| slice.near[*index] >= Near::Direct).collect();
    let begin = beginning(run, slice, &listed);
    if begin > 0 {
        writeln!(out, "          {begin} earlier ones, before the first fault or evidence, are omitted")?;
    }
    let omitted = if run.has_evidence() { 0..0 } else { begin + STALL_ENDS..listed.len().saturating_sub(STALL_ENDS) };
    for (nth, &index) in listed.iter().enumerate().skip(begin) {
        if omitted.contains(&nth) {
            if nth == omitted.start {
                writeln!(out, "          {} more are omitted; the page has them", omitted.len())?;
            }
            continue;
        }
        let event = &run.events[index];
        let sign = if slice.near[index] == Near::Evidence { "*" } else { " " };
        writeln!(out, "{sign}{:>7}  {}  {} {}", event.number, Time(event.at), run.actor(event), phrase(run, event))?;
        if !event.text.is_empty() && !matches!(event.what, What::Refuse | What::Halt) {
            writeln!(out, "{:22}{}", "", event.text)?;
        }
        for effect in event.effects.iter().filter(|effect| matters(effect)) {
            writeln!(out, "{:22}- {}", "", effect.words(run))?;
        }
    }
    if run.tail() > 0 {
        let how = if run.has_evidence() { "in which nothing more is seen of the step" } else { "without converging" };
        writeln!(out, "          the run goes on for {} {how}", counted(run.tail(), "more event"))?;
    }
    writeln!(out, "(* {})\n", summary::evidence(run))
}

/// Where the story begins: a few steps before the first event that a fault affected or that stated a fact of the
/// verdict. Everything before that is ordinary operation.
fn beginning(run: &Run, slice: &Slice, listed: &[usize]) -> usize {
    const RUN_UP: usize = 4;
    let matters = |index: &usize| {
        let event = &run.events[*index];
        slice.near[*index] == Near::Evidence || event.what == What::Strike || !event.met.is_empty()
    };
    listed.iter().position(matters).unwrap_or_default().saturating_sub(RUN_UP)
}

fn compare(out: &mut Formatter<'_>, report: &Report) -> fmt::Result {
    let Some(passing) = &report.passing else {
        if let Some(why) = &report.alone {
            writeln!(out, "no passing run was found nearby: {why}")?;
        }
        return Ok(());
    };
    writeln!(out, "the nearest passing run is {}", passing.words)?;
    if let Some(difference) = &passing.difference {
        writeln!(out, "{} is at {}, in the {}", difference.which(), Time(difference.at), difference.part.name())?;
        writeln!(out, "  failing: {}", difference.here_says)?;
        writeln!(out, "  passing: {}", difference.there_says)?;
    }
    writeln!(out)
}
