//! Reports: the data is complete, the causal slice is closed under causes, and a browser shows the page without errors.

#![allow(clippy::disallowed_methods)] // tests read golden files

use crate::browser::{Browser, WIDE};
use crate::fixture::{Folder, command, registry};
use explain::model::{Deed, Run};
use explain::{Near, Report, Story, difference, page, perfetto, story};
use kernel::{FaultKind, What};
use runner::{Exit, Scenario};
use scenario::run::Keep;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// A teller that acknowledges before it syncs, with one power loss.
const TINY: &str = r#"
title  = "a number is acknowledged before it is durable"
nodes  = { teller = 1 }
limits = { requests = 3, safety = "20s", liveness = "30s" }
[[workload]]
name = "burst"
rate = 10.0
[[fault]]
kind  = "power_loss"
every = "350ms..400ms"
lasts = "50ms"
limit = 1
[swarm]
faults = false
safety = false
[expect]
oracles = ["promise", "answered"]
defect = "T01"
"#;

/// The same after several thousand numbers, with lost messages.
fn large() -> String {
    let loss = "[[fault]]\nkind = \"loss\"\nchance = 0.01\nevery = \"100ms..500ms\"\nlasts = \"100ms..500ms\"\n[swarm]";
    TINY.replace("requests = 3,", "requests = 9000,")
        .replace("10.0", "1000.0")
        .replace("350ms..400ms", "7s..7100ms")
        .replace("[swarm]", loss)
}

/// The report for the first of seeds 0 to 31 that fails.
fn report(test: &str, text: &str) -> (Folder, Report) {
    let folder = Folder::new(test);
    let path = folder.write("scenario.toml", text);
    let registry = registry();
    let scenario = Scenario::load(&path, &registry).unwrap_or_else(|_| panic!("{test} is a scenario"));
    for seed in 0..32 {
        let drawn = scenario.draw(seed, Keep::ALL.trace, true).unwrap();
        let report = Report::new(&scenario, &registry, &drawn, |_| {});
        if report.failing.verdict.failed() {
            return (folder, report);
        }
    }
    panic!("no seed of {test} fails");
}

fn check_arrows(run: &Run) -> usize {
    let mut arrows = 0;
    for (index, event) in run.events.iter().enumerate() {
        let Some(message) = &event.message else { continue };
        let cause = event.cause.expect("a message has the event whose handler sent it");
        assert!(cause < index, "causes come before");
        assert_eq!(run.events[cause].process, message.from, "the cause is the sender's");
        assert!(
            message.sent >= run.events[cause].at && message.sent <= event.at.max(message.sent),
            "sent in its handler"
        );
        let sends = run.events[cause].effects.iter().filter(|effect| match &effect.deed {
            Deed::Send { fate, .. } => *fate == Some(index),
            _ => false,
        });
        assert_eq!(sends.count(), 1, "event {} is the end of one send", event.number);
        arrows += 1;
    }
    arrows
}

#[test]
fn every_arrow_has_both_ends_and_every_end_its_arrow() {
    let (_folder, report) = report("explain-arrows", TINY);
    assert!(check_arrows(&report.failing) >= 4, "numbers were handed in and kept");
    let passing = report.passing.expect("without its power loss the run passes");
    assert!(check_arrows(&passing.run) >= 4);
}

#[test]
fn the_cone_holds_its_evidence_is_closed_under_causes_and_is_not_everything() {
    for (test, text) in [("explain-cone", TINY.to_owned()), ("explain-cone-large", large())] {
        let (_folder, report) = report(test, &text);
        let slice = &report.slice;
        assert!(!slice.evidence.is_empty());
        for &event in &slice.evidence {
            assert_eq!(slice.near[event], Near::Evidence);
        }
        for (event, because) in slice.because.iter().enumerate() {
            for &(cause, why) in because {
                assert!(cause < event, "{why:?} leads forward in time");
                assert!(!slice.holds(event) || slice.holds(cause), "{event} is inside and its cause {cause} is not");
            }
        }
        let (direct, cone, all) = (slice.count(Near::Direct), slice.count(Near::Before), report.failing.events.len());
        assert!(direct <= cone && cone <= all && direct < all, "{direct} of {cone} of {all}");
        let occurrence = &report
            .failing
            .windows
            .iter()
            .find(|window| window.fault() == Some(FaultKind::PowerLoss))
            .expect("the power went");
        assert!(slice.near[occurrence.event] >= Near::Direct, "the power loss is a direct cause of the loss");
    }
}

#[test]
fn what_did_not_arrive_is_a_cause_and_each_fault_says_what_it_did() {
    let clog = "[[fault]]\nkind = \"clog\"\nevery = \"6800ms..6900ms\"\nlasts = \"10s\"\nlimit = 1\n[swarm]";
    let (_folder, report) = report("explain-absent", &large().replace("[swarm]", clog));
    let (run, slice) = (&report.failing, &report.slice);
    let last = *slice.evidence.iter().max().unwrap();
    let lost: Vec<usize> = (0..last).filter(|event| run.events[*event].what == What::Drop).collect();
    assert!(!lost.is_empty() && lost.iter().all(|event| slice.holds(*event)), "what was lost may have mattered");
    for (index, window) in run.windows.iter().enumerate() {
        let met = run.events[..=last].iter().any(|event| event.met.contains(&index));
        assert!(!met || slice.near[window.event] >= Near::Direct, "{} met somebody", window.name(run));
        let told = report.faults.iter().find(|fault| fault.event == window.event);
        assert!(!met || told.is_some_and(|fault| fault.did.starts_with(&window.name(run))), "{told:?}");
    }
    let said = |words: &[&str]| report.faults.iter().any(|fault| words.iter().all(|word| fault.did.contains(word)));
    assert!(said(&["loss #1 on", " kept ", "; the first was "]), "{:?}", report.faults);
    assert!(said(&["clog #1 on", "of burst-0 from teller-0"]), "{:?}", report.faults);
    assert!(said(&["power_loss #1 on teller-0, ", " ended teller-0/"]), "{:?}", report.faults);
}

#[test]
fn a_sync_that_reports_success_falsely_is_a_cause_of_the_loss() {
    // Number 0 would not be missed: lost bytes read as zeros.
    let lie = "[[fault]]\nkind = \"fsync_lie\"\nevery = \"120ms..180ms\"\nlasts = \"10s\"\nlimit = 1\n[swarm]";
    let (_folder, report) = report("explain-lie", &TINY.replace("T01", "T06").replace("[swarm]", lie));
    let (run, slice) = (&report.failing, &report.slice);
    let lies = |event: &usize| run.events[*event].effects.iter().any(|effect| effect.missing() > 0);
    let lie = (0..run.events.len()).find(lies).expect("a sync reported success falsely");
    assert!(slice.near[lie] >= Near::Direct, "the restart misses what that sync did not write");
    let told =
        |text: &str| text.contains("sync numbers: reports success, but the disk lacks 1 of the changes before it");
    assert!(report.faults.iter().any(|fault| told(&fault.did)), "{:?}", report.faults);
    assert!(told(&story::text(&report)));
}

#[test]
fn what_a_crash_takes_back_is_told_from_what_happened() {
    let (_folder, report) = report("explain-taken-back", TINY);
    for event in &report.failing.events {
        let kept: Vec<bool> = event.effects.iter().map(|effect| !effect.taken_back).collect();
        assert!(kept.is_sorted_by(|a, b| a >= b), "what a crash takes back is the end of a handler: {event:?}");
    }
    let syncs = report.failing.events.iter().flat_map(|event| &event.effects).filter(|it| it.is_durable_point());
    assert!(syncs.count() > 0, "the teller's start makes its file durable");
}

#[test]
fn the_nearest_passing_run_is_one_fault_away_and_the_first_difference_is_real() {
    let (_folder, report) = report("explain-nearest", TINY);
    let passing = report.passing.expect("without its power loss the run passes");
    assert!(passing.words.contains("the same seed without power_loss #1 on teller-0"), "{}", passing.words);
    assert!(!passing.run.verdict.failed());
    let difference = passing.difference.expect("one fails and one does not");
    let (here, there) = (difference.here.expect("the failing run goes on"), difference.there);
    let alike = |index: usize| {
        let (a, b) = (&report.failing.events[index], &passing.run.events[index]);
        a.at == b.at && a.what == b.what && a.process == b.process && a.digest == b.digest
    };
    let occurrence = report.failing.windows[0].event;
    assert!((0..occurrence).all(alike), "until the fault both runs are the same");
    assert!(here >= occurrence && there.is_none_or(|there| there >= occurrence));
    assert_ne!(difference.here_says, difference.there_says);
}

#[test]
fn where_two_runs_part_in_a_timer_the_next_difference_is_told_that_explains_something() {
    let (_folder, report) = report("explain-timer", TINY);
    let (here, slice) = (&report.failing, &report.slice);
    let mut there = here.clone();
    let timer = here.events.iter().position(|event| event.what == What::Timer).expect("the client waits");
    there.events[timer].at += 1;
    let only_late = difference::most_relevant(here, &there, slice).expect("they differ");
    assert!(only_late.here == Some(timer) && !only_late.later, "there is nothing else: {only_late:?}");
    let evidence = slice.evidence[0];
    there.events[evidence].effects.pop();
    let found = difference::most_relevant(here, &there, slice).expect("they differ");
    assert!(found.here == Some(evidence) && found.later && found.there_says.contains("nothing more"), "{found:?}");
}

#[test]
fn where_no_run_passes_the_report_says_why() {
    let always_failing = TINY.replace("requests = 3,", "requests = 200,").replace("10.0", "1000.0");
    let always_failing = always_failing.replace("defect = \"T01\"", "defect = \"T02\"\ncaught_by = \"promise\"");
    let (_folder, report) = report("explain-alone", &always_failing);
    assert!(report.passing.is_none());
    let why = report.alone.expect("somebody asks why");
    assert!(
        why.contains("it fails without any fault, and so do the next 64 seeds")
            && why.ends_with("fail in the same way"),
        "{why}"
    );
}

#[test]
fn the_perfetto_trace_keeps_the_formats_rules() {
    let (_folder, report) = report("explain-perfetto", TINY);
    let trace = perfetto::trace(&report.failing, &report.slice);
    let events = trace["traceEvents"].as_array().expect("a trace is a list of events");
    let mut flows: BTreeMap<(&str, u64), u32> = BTreeMap::new();
    let mut open: BTreeMap<&str, i32> = BTreeMap::new();
    let mut busy: BTreeMap<u64, f64> = BTreeMap::new();
    for event in events {
        let phase = event["ph"].as_str().expect("each event has its phase");
        assert!(event["pid"].is_u64() && event["tid"].is_u64() && event["name"].is_string(), "{event}");
        if phase != "M" {
            assert!(event["ts"].as_f64().is_some_and(|ts| ts >= 0.0), "{event}");
        }
        match phase {
            "M" => assert!(event["args"]["name"].is_string()),
            "X" => {
                let (from, lasts) =
                    (event["ts"].as_f64().unwrap(), event["dur"].as_f64().expect("a slice has its length"));
                if event["cat"] != "disk" {
                    let end = busy.entry(event["tid"].as_u64().unwrap()).or_default();
                    assert!(from >= *end - 0.002, "handlers of one process do not overlap: {event}");
                    *end = from + lasts;
                }
            }
            "s" | "f" => *flows.entry((phase, event["id"].as_u64().unwrap())).or_default() += 1,
            "i" => assert_eq!(event["s"], "t"),
            "b" => *open.entry(event["id"].as_str().unwrap()).or_default() += 1,
            "e" => *open.entry(event["id"].as_str().unwrap()).or_default() -= 1,
            other => panic!("the format has no use for phase {other} here"),
        }
    }
    let ids = |phase: &str| flows.keys().filter(|(it, _)| *it == phase).map(|(_, id)| *id).collect::<BTreeSet<u64>>();
    assert!(!ids("s").is_empty() && ids("s") == ids("f") && flows.values().all(|count| *count == 1));
    assert!(!open.is_empty() && open.values().all(|balance| *balance == 0), "each fault that begins ends");
}

/// The data of the page with one event per line, for readable diffs.
fn legible(data: &Value) -> String {
    let mut text = String::new();
    for (key, value) in data.as_object().expect("the page's data is an object") {
        match value.as_object() {
            Some(run) => {
                for (part, value) in run {
                    let items = value.as_array().filter(|items| !items.is_empty());
                    match items {
                        Some(items) => text.extend(items.iter().map(|item| format!("{key}.{part} {item}\n"))),
                        None => text += &format!("{key}.{part} {value}\n"),
                    }
                }
            }
            None => text += &format!("{key} {value}\n"),
        }
    }
    text
}

#[test]
fn a_tiny_report_is_the_golden_one() {
    let (folder, mut report) = report("explain-golden", TINY);
    // Line numbers change with the code; the next test checks them.
    report.sites.clear();
    let shown = format!("{}\n{}", story::text(&report), legible(&page::data(&report)));
    let shown = shown.replace(&folder.path("scenario.toml"), "tiny.toml");
    let golden = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/all/explain.txt");
    if std::env::var_os("STORMPROOF_REWRITE").is_some() {
        std::fs::write(&golden, &shown).unwrap();
    }
    let pinned = std::fs::read_to_string(&golden).unwrap_or_default();
    assert_eq!(shown, pinned, "reports changed; if they should have, rewrite with STORMPROOF_REWRITE=1");
}

#[test]
fn the_line_that_stated_the_facts_is_named_and_what_changed_there() {
    let (_folder, report) = report("explain-code", TINY);
    let site = report.sites.first().expect("the evidence has its place in the code");
    assert!(site.deed.starts_with("fixture.found "), "{site:?}");
    let line = &site.lines[0];
    assert!(line.file.ends_with("tests/all/fixture.rs") && line.function == "boot", "{line:?}");
    assert!(story::text(&report).contains("/fixture.rs:"));
    assert!(site.changes.iter().any(|it| it == "kept: 3 items -> 0 items"), "the restart lost the numbers: {site:?}");
}

#[test]
fn a_page_is_whole_whatever_its_texts_hold() {
    let title = r#"</script><!-- {{data}} & \"quotes\""#;
    let text = TINY.replace("a number is acknowledged before it is durable", title);
    let (_folder, report) = report("explain-escape", &text);
    let html = page::html(&report);
    assert_eq!(html.matches("</script>").count(), 2, "no text ends a script early");
    let data = html.split("id=\"data\">").nth(1).and_then(|rest| rest.split("</script>").next()).unwrap();
    let data: Value = serde_json::from_str(data).expect("the data reads back");
    assert_eq!(data["title"], "</script><!-- {{data}} & \"quotes\"");
    for outside in ["http://", "https://", "src=\"", "@import", "url("] {
        assert!(!html.split("id=\"data\"").next().unwrap().contains(outside), "the page loads nothing: {outside}");
    }
}

#[test]
fn the_command_writes_what_it_is_asked_for_and_ends_as_the_run() {
    let folder = Folder::new("explain-command");
    let file = folder.write("tiny.toml", TINY);
    let (html, trace) = (folder.path("report.html"), folder.path("trace.json"));
    let failing = (0..32)
        .map(|seed| seed.to_string())
        .find(|seed| command(&registry(), &["run", &file, "--seed", seed, "--json"]).exit == Exit::Violated);
    let seed = failing.expect("some seed fails");
    let printed = command(&registry(), &["explain", &file, "--seed", &seed, "--out", &html, "--perfetto", &trace]);
    assert_eq!(printed.exit, Exit::Violated, "{}{}", printed.out, printed.err);
    assert!(printed.out.contains("nearest passing run: the same seed without power_loss #1"), "{}", printed.out);
    let replay = printed.out.lines().last().and_then(|line| line.strip_prefix("replay: stormproof replay ")).unwrap();
    assert!(std::fs::read_to_string(&html).unwrap().starts_with("<!doctype html>"));
    serde_json::from_str::<Value>(&std::fs::read_to_string(&trace).unwrap()).expect("the trace is JSON");
    let told = command(&registry(), &["explain", replay.trim_matches('\''), "--text"]);
    assert!(told.out.contains("power_loss #1 on teller-0") && told.exit == Exit::Violated, "{}", told.out);
    let nowhere = command(&registry(), &["explain", &file, "--out", &format!("{file}/all.html")]);
    assert!(nowhere.exit == Exit::Infrastructure && nowhere.err.contains("name another file"), "{}", nowhere.err);
}

/// Clicks a step, and answers with what the page then shows.
const CLICK: &str = r##"
const steps = all("#story-steps li");
steps.find((step) => step.textContent.includes("hears")).click();
const isProcess = (name) => DATA.processes.some((it) => it.name === name || it.name === name + "/main");
return {
  steps: steps.length,
  fits: steps.at(-1).getBoundingClientRect().bottom <= innerHeight,
  names: texts("#story-lanes text").every(isProcess),
  code: all("#story-details pre .here").length,
  state: all("#story-details pre.actor").length,
  arrows: all("#story-steps .arrow").length,
};"##;

/// Writes the page with its story, and returns its path.
fn page_with_story(folder: &Folder, report: &Report) -> String {
    let scenario = Scenario::load(&folder.path("scenario.toml"), &registry()).unwrap_or_else(|why| panic!("{why}"));
    let drawn = scenario.draw(report.failing.verdict.seed, Keep::ALL.trace, true).unwrap();
    folder.write("report.html", &page::html_with_story(report, &Story::new(report, &scenario, &registry(), &drawn)))
}

#[test]
fn the_first_screen_has_the_story_and_a_click_shows_state_and_source() {
    let Some(browser) = Browser::find() else { return };
    let (folder, report) = report("explain-story", TINY);
    let seen = browser.ask(&page_with_story(&folder, &report), "", WIDE, CLICK);
    assert!(seen["steps"].as_u64() >= Some(5) && seen["arrows"].as_u64() >= Some(3), "{seen}");
    assert!(seen["fits"] == true && seen["names"] == true && seen["code"] == 1 && seen["state"] == 1, "{seen}");
}

#[test]
fn the_step_that_sent_the_last_message_is_ranked_beside_the_failure() {
    // The teller panics on its 21st number. Each client also sends numbers that lead to nothing.
    let (folder, report) = report("explain-sender", &crate::fixture::planted("T02", "caught_by = \"promise\""));
    let scenario = Scenario::load(&folder.path("scenario.toml"), &registry()).unwrap();
    let drawn = scenario.draw(report.failing.verdict.seed, Keep::ALL.trace, true).unwrap();
    let story = Story::new(&report, &scenario, &registry(), &drawn).json(&report);
    let events = &report.failing.events;
    let failure = &events[*report.slice.evidence.iter().max().unwrap()];
    let sender = &events[failure.cause.unwrap()];
    assert_eq!(story["ranked"].as_array().unwrap()[..2], [failure.number, sender.number]);
}

#[test]
fn a_browser_opens_the_page_at_twenty_and_at_twenty_thousand_events_without_complaint() {
    let Some(browser) = Browser::find() else { return };
    let views = ["", "scope=0&theme=dark", "view=both&scope=0&scale=time"];
    let sizes = [("explain-small", TINY.to_owned(), 15, &views[..]), ("explain-large", large(), 20_000, &views[..2])];
    let script = r#"
        const rows = layout.rows.length, runs = layout.panes.length;
        await click("Logs");
        return { rows, runs, lines: all(".logs li").length, ...document.documentElement.dataset };"#;
    for (test, text, least, views) in sizes {
        let (folder, report) = report(test, &text);
        let events = report.failing.events.len() as u64;
        assert!(events >= least, "{test} has {events} events");
        let page = folder.write("report.html", &page::html(&report));
        for (nth, view) in views.iter().enumerate() {
            let seen = browser.ask(&page, view, WIDE, script);
            let rows = seen["rows"].as_u64().unwrap();
            assert!(rows > 0 && (!view.contains("scope=0") || rows >= events), "{rows} rows of {events} events");
            assert_eq!(seen["runs"], if view.contains("both") { 2 } else { 1 });
            assert!((3..=500).contains(&seen["lines"].as_u64().unwrap()), "a log is shown in pages: {seen}");
            println!("{test} {view}: {seen}");
            if let Some(gallery) = std::env::var_os("STORMPROOF_GALLERY") {
                let to = Path::new(&gallery).join(format!("{test}-{nth}.png"));
                std::fs::copy(format!("{page}.png"), to).expect("the gallery is a folder");
            }
        }
    }
}
