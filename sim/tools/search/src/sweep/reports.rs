//! Reports of a sweep for other programs: JSON, JUnit XML, and GitHub's formats.

use crate::sweep::digest::{Detail, Digest};
use crate::sweep::tally::{Counts, Exploration, Tally};
use contract::Time;
use contract::time::{Duration, nanos};
use kernel::{FaultCount, FaultKind};
use scenario::units::counted;
use scenario::verdict::seconds;
use scenario::{Blame, Exit};
use serde_json::{Value, json};
use textio::output;

/// The sweep as one JSON object, the last line of `--json`. Its keys are part of the command line's stable interface.
pub fn json(tallies: &[Tally], wall: Duration, exit: Exit) -> Value {
    let Counts { runs, events, .. } = Counts::sum(tallies);
    let scenarios: Vec<Value> = tallies.iter().map(scenario).collect();
    json!({
        "sweep": exit, "exit": exit.code(), "runs": runs, "events": events,
        "wall_time": seconds::of(nanos(wall)), "scenarios": scenarios,
    })
}

fn scenario(tally: &Tally) -> Value {
    let (_, why) = tally.outcome();
    let failure = |(signature, group): (&str, &super::tally::Group)| {
        json!({
            "signature": signature, "count": group.count, "first_seed": group.first.seed,
            "first_at": Time(group.first.virtual_time).to_string(),
            "blame": group.first.blame(),
            "disk_needs": tally.disk_needs.get(signature).cloned().unwrap_or_default(),
            "disk_sample": tally.disk_sample(group),
            "oracle": group.first.oracle(), "replay": group.first.replay(), "findings": group.first.findings(),
        })
    };
    let explored = |Exploration { strategy, lesson_events, runs, known, new }: &Exploration| {
        json!({
            "strategy": strategy, "lesson_events": lesson_events, "runs": runs,
            "states_known": known, "states_new": new.count(),
        })
    };
    let count = |(kind, it): (&FaultKind, &FaultCount)| (kind.name(), json!({ "asked": it.asked, "fired": it.fired }));
    let (traits, seen_once) = tally.novelty.seen_and_once();
    let Counts { runs, events, faults, coverage } = &tally.counts;
    json!({
        "scenario": tally.path, "verdict": Digest::of(tally).word(), "why": why, "negative": tally.is_negative(),
        "findings": tally.findings(),
        "blame": Digest::of(tally).failure().map(|(blame, _)| blame),
        "excused": tally.notices.excused, "error_exits": tally.notices.error_exits.list(),
        "unsimulated": tally.notices.unsimulated.list(),
        "tested": tally.tested.to_json(), "tested_restarts": tally.tested.restarts(),
        "at_risk": tally.tested.risk_to_json(), "points": tally.points.to_json(),
        "runs": runs, "passed": tally.passed, "vacuous": tally.vacuous, "warned": tally.warned,
        "warning": tally.warning.as_ref().map(|(seed, warning)| json!({ "seed": seed, "warning": warning })),
        "events": events, "virtual_time": tally.virtual_time as f64 / 1e9,
        "time_under_faults": tally.time_under_faults as f64 / 1e9,
        "operations": tally.pressure.operations, "operations_under_faults": tally.pressure.operations_under_faults,
        "runs_without_faults": tally.pressure.runs_without_faults,
        "faults": faults.iter().map(count).collect::<Value>(), "coverage": coverage, "reached": tally.reached,
        "novelty": { "traits": traits, "seen_once": seen_once, "chance": tally.novelty.chance() },
        "exploration": tally.explored.as_ref().map(explored),
        "failures": tally.failures().into_iter().map(failure).collect::<Vec<_>>(),
        "unlisted": tally.unlisted,
    })
}

/// JUnit XML with one test case per scenario file, as CI systems render it. Uses only elements and attributes of
/// `junit-10.xsd` of Jenkins' xUnit plugin, the narrowest schema in use.
pub fn junit(tallies: &[Tally]) -> String {
    let errors = tallies.iter().filter_map(other_culprit).count();
    let failed = tallies.iter().filter(|tally| tally.outcome().0 != Exit::Passed).count() - errors;
    let wall: f64 = tallies.iter().map(|tally| tally.wall.as_secs_f64()).sum();
    let counts = format!("tests=\"{}\" failures=\"{failed}\" errors=\"{errors}\" time=\"{wall:.3}\"", tallies.len());
    let cases: String = tallies.iter().map(test_case).collect();
    format!(
        "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<testsuites {counts}>\n  <testsuite name=\"stormproof\" {counts}>\n\
         {cases}  </testsuite>\n</testsuites>\n"
    )
}

/// Whose fault it is that a scenario failed, if none of its failures is the program's.
fn other_culprit(tally: &Tally) -> Option<Blame> {
    Digest::of(tally).failure().map(|(blame, _)| blame).filter(|blame| !blame.is_bug())
}

/// Describes the failures with one signature, and ends with the command that repeats the first.
fn failure_lines(tally: &Tally, signature: &str) -> Vec<String> {
    [Digest::of(tally).failure_lines(signature), vec![tally.groups[signature].first.replay()]].concat()
}

fn test_case(tally: &Tally) -> String {
    let (exit, why) = tally.outcome();
    let (folder, file) = tally.path.rsplit_once('/').unwrap_or(("stormproof", &tally.path));
    let class = xml(&folder.replace('/', "."));
    let name = xml(file.trim_suffix(".toml"));
    let wall = tally.wall.as_secs_f64();
    let mut case = format!("    <testcase classname=\"{class}\" name=\"{name}\" time=\"{wall:.3}\">\n");
    if tally.is_skipped() {
        case += "      <skipped/>\n";
    } else if exit != Exit::Passed {
        let mut signatures: Vec<&str> = tally.failures().into_iter().map(|(signature, _)| signature).collect();
        signatures.sort_by_cached_key(|signature| tally.groups[*signature].first.blame() != Some(Blame::Program));
        let headline = signatures.first().map_or_else(|| why.join("; "), |signature| (*signature).to_owned());
        let mut details = why;
        for signature in signatures {
            details.push(signature.to_owned());
            details.extend(failure_lines(tally, signature).iter().map(|line| format!("  {line}")));
        }
        let headline = xml(&headline);
        let details = xml(&details.join("\n"));
        // JUnit has `error` for a test that could not reach a verdict.
        let (tag, kind) = other_culprit(tally).map_or(("failure", exit.word()), |blame| ("error", blame.word()));
        case += &format!("      <{tag} type=\"{kind}\" message=\"{headline}\">{details}\n      </{tag}>\n");
    }
    let notes: Vec<String> = std::iter::once(tally.summary())
        .chain(Digest::of(tally).tested_lines())
        .chain(Digest::of(tally).notices(Detail::Brief))
        .collect();
    case + &format!("      <system-out>{}</system-out>\n    </testcase>\n", xml(&notes.join("\n")))
}

/// Escapes text for XML; characters that XML 1.0 forbids become `?`.
fn xml(text: &str) -> String {
    let is_forbidden = |c: char| c < ' ' && c != '\n' && c != '\t' || c == '\u{fffe}' || c == '\u{ffff}';
    output::escape_html(text).replace(is_forbidden, "?")
}

/// GitHub's workflow commands that annotate the scenario files, one for each failure.
pub fn github_annotations(tallies: &[Tally]) -> Vec<String> {
    let mut lines = Vec::new();
    for tally in tallies {
        let (exit, why) = tally.outcome();
        if exit == Exit::Passed {
            continue;
        }
        lines.extend(why.iter().map(|reason| annotation(&tally.path, exit.label(), reason)));
        for (signature, _) in tally.failures() {
            lines.push(annotation(&tally.path, signature, &failure_lines(tally, signature).join("\n")));
        }
    }
    lines
}

fn annotation(path: &str, title: &str, text: &str) -> String {
    let data = |text: &str| text.replace('%', "%25").replace('\r', "%0D").replace('\n', "%0A");
    let property = |text: &str| data(text).replace(':', "%3A").replace(',', "%2C");
    format!("::error file={},title={}::{}", property(path), property(title), data(text))
}

/// The summary of a job on GitHub, as Markdown.
pub fn github_summary(tallies: &[Tally]) -> String {
    let mut lines = vec![
        "## Stormproof\n\n| scenario | result | runs | inconclusive | excused | events |\n|---|---|---|---|---|---|"
            .to_owned(),
    ];
    for tally in tallies {
        let Counts { runs, events, .. } = &tally.counts;
        let path = code(&tally.path).replace('|', "\\|");
        let result = other_culprit(tally).and_then(Blame::label).unwrap_or(Digest::of(tally).label());
        lines
            .push(format!("| {path} | {result} | {runs} | {} | {} | {events} |", tally.vacuous, tally.notices.excused));
    }
    for tally in tallies {
        for warning in Digest::of(tally).notices(Detail::Brief) {
            lines.push(format!("\n{}: {}", code(&tally.path), markdown(&warning)));
        }
    }
    for tally in tallies.iter().filter(|tally| tally.outcome().0 != Exit::Passed) {
        lines.push(format!("\n### {}\n\n{}\n", code(&tally.path), markdown(&tally.summary())));
        lines.extend(tally.outcome().1.iter().map(|reason| format!("- {}", markdown(reason))));
        for (signature, group) in tally.failures() {
            let runs = counted(group.count, "run");
            let first = &tally.groups[signature].first;
            let blame = first.blame().map_or_default(|blame| format!("; {}", blame.line()));
            lines.push(format!("- {}: {runs}, first seed {}{blame}\n", markdown(signature), first.seed));
            let replay = first.replay();
            lines.push(format!("{fence}sh\n{replay}\n{fence}", fence = fence(&replay, 3)));
        }
    }
    lines.join("\n") + "\n"
}

/// Escapes text for one line of Markdown.
fn markdown(text: &str) -> String {
    let escape = |(at, c): (usize, char)| match c {
        '<' => "&lt;".to_owned(),
        '&' => "&amp;".to_owned(),
        _ if r"\`*_[]|~$".contains(c) || (at == 0 && c.is_ascii_punctuation()) => format!("\\{c}"),
        _ => c.to_string(),
    };
    text.replace(char::is_control, " ").trim().char_indices().map(escape).collect()
}

/// Text as a code span of Markdown.
fn code(text: &str) -> String {
    let fence = fence(text, 1);
    let padding = if text.contains('`') { " " } else { "" };
    format!("{fence}{padding}{}{padding}{fence}", text.replace(char::is_control, " "))
}

/// At least `least` backticks, and more than `text` has in a row.
fn fence(text: &str, least: usize) -> String {
    "`".repeat(text.split(|c| c != '`').map(|run| run.len() + 1).fold(least, usize::max))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_cannot_break_out_of_the_document() {
        assert_eq!(xml("a<b>&\"c\"\u{1}\nd"), "a&lt;b&gt;&amp;&quot;c&quot;?\nd");
    }

    #[test]
    fn text_cannot_become_markdown() {
        assert_eq!(markdown("# a\n<b> [c](d) `e`"), r"\# a &lt;b> \[c\](d) \`e\`");
        assert_eq!([code("a_b"), code("`a\nb")], ["`a_b`", "`` `a b ``"]);
        assert_eq!(fence("a\n```\nb", 3), "````");
    }

    #[test]
    fn a_title_cannot_end_the_command_early() {
        let line = annotation("a,b.toml", "custody/E1: gone", "one\ntwo 100%");
        assert_eq!(line, "::error file=a%2Cb.toml,title=custody/E1%3A gone::one%0Atwo 100%25");
    }
}
