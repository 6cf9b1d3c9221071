//! Renders the report as one self-contained HTML page with inline style, script and data.

use crate::causes::{Because, Slice};
use crate::difference::{Difference, phrase};
use crate::locate::{self, Spot};
use crate::model::{Deed, Effect, Run, Window};
use crate::report::Report;
use crate::sites::Site;
use crate::story::{Caption, Story};
use crate::summary;
use contract::DiskError;
use kernel::What;
use scenario::places::Place;
use scenario::verdict::hex;
use serde::Serialize;
use serde_json::{Value, json};
use textio::output;

const PAGE: &str = include_str!("page/page.html");
const STYLE: &str =
    concat!(include_str!("page/page.css"), include_str!("page/story.css"), include_str!("page/lists.css"));
const SCRIPTS: [&str; 7] = [
    include_str!("page/model.js"),
    include_str!("page/layout.js"),
    include_str!("page/draw.js"),
    include_str!("page/details.js"),
    include_str!("page/story.js"),
    include_str!("page/lists.js"),
    include_str!("page/page.js"),
];

/// Lines of code shown before and after a call.
const CODE_LINES: u32 = 3;

/// Renders the page.
pub fn html(report: &Report) -> String {
    render(report, data(report))
}

/// Renders the page with a story on its first screen.
pub fn html_with_story(report: &Report, story: &Story) -> String {
    let mut data = data_with(report, &story.captions(report));
    data["replay"] = report.failing.verdict.replay().into();
    data["story"] = story.page_data(report);
    data["blame"] = json!(story.blame().map(|blame| json!({ "label": blame.label(), "culprit": blame.culprit() })));
    render(report, data)
}

fn render(report: &Report, mut data: Value) -> String {
    report.failing.mask.apply_in(&mut data);
    let title = format!("{} (seed {})", report.title, report.failing.verdict.seed);
    let values = [
        ("{{title}}", output::escape_html(&title)),
        ("{{style}}", STYLE.to_owned()),
        ("{{script}}", SCRIPTS.join("\n")),
        ("{{data}}", embeddable(&data)),
    ];
    // A single pass, so that placeholder names inside a value are not replaced.
    let mut page = String::with_capacity(PAGE.len() + values.iter().map(|(_, value)| value.len()).sum::<usize>());
    let mut rest = PAGE;
    while let Some(start) = rest.find("{{") {
        let found = values.iter().find(|(name, _)| rest[start..].starts_with(name));
        let Some((name, value)) = found else { break };
        page.push_str(&rest[..start]);
        page.push_str(value);
        rest = &rest[start + name.len()..];
    }
    page + rest
}

/// A page of tables, which `script` makes of `data`.
pub fn tables(script: &str, data: &Value) -> String {
    include_str!("page/report.html").replace("{{script}}", script).replace("{{data}}", &embeddable(data))
}

/// JSON that is safe inside a script element: nothing in it can end the element or start a comment.
fn embeddable(data: &Value) -> String {
    data.to_string().replace('<', "\\u003c").replace('\u{2028}', "\\u2028").replace('\u{2029}', "\\u2029")
}

/// All data of the page. Times are in nanoseconds; events are referenced by their index in `events`.
pub fn data(report: &Report) -> Value {
    data_with(report, &[])
}

fn data_with(report: &Report, captions: &[Caption]) -> Value {
    let Report {
        title, sentence, about, failing, slice, faults, spots, curve, sites, passing, alone, untraced, ..
    } = report;
    let verdict = &failing.verdict;
    json!({
        "format": 1,
        "title": title,
        "scenario": verdict.scenario,
        "seed": verdict.seed.to_string(),
        "verdict": verdict.exit().word(),
        "failed": verdict.failed(),
        "sentence": sentence,
        "oracle": verdict.oracle(),
        "invariant": verdict.invariant(),
        "about": about,
        "signature": verdict.signature(),
        "facts": verdict.lines(),
        "fingerprint": verdict.fingerprint.map(hex),
        "replay": verdict.replay(),
        "nodes": failing.nodes,
        "processes": failing.processes.iter().map(|it| json!({"name": it.name, "node": it.node})).collect::<Vec<_>>(),
        "faults": faults.iter().map(|it| json!({"event": it.event, "did": it.did})).collect::<Vec<_>>(),
        "curve": curve.as_ref().map(|it| json!({
            "forks": it.forks, "points": it.points, "words": it.words(failing),
            "event": it.deciding(failing).map(|(event, ..)| event),
        })),
        "deciding": summary::deciding(report),
        "state_changes": summary::json(report),
        "no_place": untraced,
        "evidence_is": summary::evidence(failing),
        "tail": failing.tail(),
        "virtual_time": verdict.virtual_time,
        "tree": failing.tree,
        "spots": spots.iter().map(|it| spot(it, failing)).collect::<Vec<_>>(),
        "sites": sites.iter().map(site).collect::<Vec<_>>(),
        "failing": run(failing, Some(slice), captions),
        "operations": failing.operations,
        "passing": passing.as_ref().map(|it| run(&it.run, None, &[])),
        "passing_is": passing.as_ref().map(|it| &it.words),
        "alone": alone,
        "difference": passing.as_ref().and_then(|it| it.difference.as_ref()).map(difference),
    })
}

/// A place to look at, with the code around it.
pub fn spot(it: &Spot, run: &Run) -> Value {
    let Place { file, line, function } = &it.place;
    let code = it.place.around(locate::NEAR);
    json!({
        "file": file, "line": line, "function": function, "code": code, "ran": it.ran, "event": it.event,
        "decides": matches!(it.reason, locate::Reason::Decides(_)), "why": it.why(run),
    })
}

fn site(it: &Site) -> Value {
    let line = |place: &Place| {
        let code = place.around(CODE_LINES);
        json!({"file": place.file, "line": place.line, "function": place.function, "code": code})
    };
    let lines: Vec<Value> = it.lines.iter().map(line).collect();
    json!({"event": it.event, "deed": it.deed, "lines": lines, "changes": it.changes})
}

fn difference(it: &Difference) -> Value {
    json!({
        "at": it.at, "here": it.here, "there": it.there, "part": it.part.name(), "which": it.which(),
        "here_says": it.here_says, "there_says": it.there_says,
    })
}

fn run(run: &Run, slice: Option<&Slice>, captions: &[Caption]) -> Value {
    let events = (0..run.events.len()).map(|index| shown_event(run, slice, index, captions.get(index)));
    json!({
        "end": run.end,
        "healed": run.healed,
        "verdict": run.verdict.exit().word(),
        "left_out": run.left_out,
        "kinds": run.kinds,
        "evidence": slice.map(|slice| &slice.evidence),
        "windows": run.windows.iter().map(shown_window).collect::<Vec<_>>(),
        "events": events.collect::<Vec<_>>(),
    })
}

fn shown_window(it: &Window) -> Value {
    json!({
        "kind": it.kind_name(), "about": it.about(), "number": it.number, "nodes": it.nodes,
        "from": it.from, "to": it.to, "event": it.event, "of_messages": it.affects_messages(),
    })
}

/// An event. Empty and default values are omitted, since a page may hold a hundred thousand events.
#[derive(Serialize)]
struct ShownEvent<'a> {
    /// Number.
    n: u64,
    /// Time.
    t: u64,
    /// End of the handler, if it took time.
    #[serde(skip_serializing_if = "Option::is_none")]
    u: Option<u64>,
    /// Kind of event.
    w: &'static str,
    /// Process.
    #[serde(skip_serializing_if = "Option::is_none")]
    p: Option<usize>,
    /// Node, if there is no process.
    #[serde(skip_serializing_if = "Option::is_none")]
    o: Option<usize>,
    /// Sender.
    #[serde(skip_serializing_if = "Option::is_none")]
    x: Option<usize>,
    /// Protocol.
    #[serde(skip_serializing_if = "Option::is_none")]
    k: Option<usize>,
    /// When the message was sent.
    #[serde(skip_serializing_if = "Option::is_none")]
    s: Option<u64>,
    /// The event whose handler sent the message or set the timer.
    #[serde(skip_serializing_if = "Option::is_none")]
    c: Option<usize>,
    /// All earlier events that it depends on, each with the reason.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    b: Vec<(usize, &'static str)>,
    /// Relation to the evidence: 0 outside, 1 before, 2 direct, 3 evidence.
    #[serde(skip_serializing_if = "Option::is_none")]
    z: Option<u8>,
    /// Description that follows the name of the place.
    d: String,
    /// Text.
    #[serde(skip_serializing_if = "str::is_empty")]
    m: &'a str,
    /// The decoded request or reply that arrived, or what a timer was for.
    #[serde(skip_serializing_if = "Option::is_none")]
    q: Option<&'a str>,
    /// Printed lines, each with whether it reports a problem.
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    l: &'a [(String, bool)],
    /// Whether it is merged with its idle neighbours.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    y: bool,
    /// Effects.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    f: Vec<ShownEffect<'a>>,
    /// The fault window that it begins or ends.
    #[serde(skip_serializing_if = "Option::is_none")]
    g: Option<usize>,
    /// The fault windows that affected it.
    #[serde(skip_serializing_if = "<[usize]>::is_empty")]
    h: &'a [usize],
}

/// One effect of a handler.
#[derive(Serialize)]
struct ShownEffect<'a> {
    /// Time.
    t: u64,
    /// `send`, `mark`, `change`, `read`, `sync` or `error`.
    w: &'static str,
    /// Description.
    d: String,
    /// The fact's kind or the name of the disk call.
    #[serde(skip_serializing_if = "Option::is_none")]
    k: Option<&'a str>,
    /// The event in which the message arrived or was lost.
    #[serde(skip_serializing_if = "Option::is_none")]
    e: Option<usize>,
    /// The receiver of a message that was still in flight when the run ended.
    #[serde(skip_serializing_if = "Option::is_none")]
    r: Option<usize>,
    /// The fault windows that affected such a message.
    #[serde(skip_serializing_if = "<[usize]>::is_empty")]
    h: &'a [usize],
    /// The decoded request or reply that was sent.
    #[serde(skip_serializing_if = "Option::is_none")]
    q: Option<&'a str>,
    /// Undone by a crash.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    x: bool,
}

fn shown_event<'a>(run: &'a Run, slice: Option<&Slice>, index: usize, caption: Option<&'a Caption>) -> Value {
    let event = &run.events[index];
    let text = caption.and_then(|caption| caption.text.as_deref()).unwrap_or(&event.text);
    let effect = |(nth, effect)| shown_effect(run, effect, caption.and_then(|caption| caption.effects.get(&nth)));
    let because = slice.map_or_default(|slice| &*slice.because[index]);
    let message = event.message.as_ref();
    let shown = ShownEvent {
        n: event.number,
        t: event.at,
        u: (event.until > event.at).then_some(event.until),
        w: event.what.word(),
        p: event.process,
        o: if event.process.is_none() { event.node } else { None },
        x: message.and_then(|message| message.from),
        k: message.map(|message| message.kind),
        s: message.map(|message| message.sent),
        c: event.cause,
        b: because.iter().map(|(event, why)| (*event, why_word(*why))).collect(),
        z: slice.map(|slice| slice.near[index] as u8).filter(|near| *near > 0),
        d: phrase(run, event),
        m: if matches!(event.what, What::Refuse | What::Halt) { "" } else { text },
        q: caption.and_then(|caption| caption.what.as_deref()),
        l: caption.map_or(&[], |caption| &caption.output),
        y: event.is_idle || caption.is_some_and(|caption| caption.is_idle_timer),
        f: event.effects.iter().enumerate().map(effect).collect(),
        g: event.window,
        h: &event.met,
    };
    // This cannot fail: all keys are strings.
    serde_json::to_value(shown).unwrap_or(Value::Null)
}

fn shown_effect<'a>(run: &Run, effect: &'a Effect, caption: Option<&'a String>) -> ShownEffect<'a> {
    let (w, k, e) = match &effect.deed {
        Deed::Send { fate, .. } => ("send", None, *fate),
        Deed::Fact { kind, .. } => ("mark", Some(&**kind), None),
        Deed::Disk(call) if call.outcome == Err(DiskError::NotFound) => ("read", Some(call.operation.name()), None),
        Deed::Disk(call) if call.outcome.is_err() => ("error", Some(call.operation.name()), None),
        Deed::Disk(call) if call.is_durable_point() => ("sync", Some(call.operation.name()), None),
        Deed::Disk(call) if call.operation.is_change() => ("change", Some(call.operation.name()), None),
        Deed::Disk(call) => ("read", Some(call.operation.name()), None),
    };
    let (r, h) = match &effect.deed {
        Deed::Send { to, fate: None, met, .. } if !effect.taken_back => (*to, &**met),
        _ => (None, &[][..]),
    };
    let (d, q) = match &effect.deed {
        Deed::Send { .. } => (effect.deed.words(run), caption.map(String::as_str)),
        _ => (caption.cloned().unwrap_or_else(|| effect.deed.words(run)), None),
    };
    ShownEffect { t: effect.at, w, d, k, e, r, h, q, x: effect.taken_back }
}

fn why_word(why: Because) -> &'static str {
    match why {
        Because::Cause => "cause",
        Because::Restart => "restart",
        Because::Down => "down",
        Because::Fault => "fault",
        Because::Before => "before",
        Because::File => "file",
        Because::Lie => "lie",
    }
}
