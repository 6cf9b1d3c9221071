//! Prints certificates, as text or as JSON.

use super::CrashPointsArgs;
use crate::cli::Session;
use crate::console::{Console, Tone};
use crate::show;
use contract::Time;
use contract::time::Duration;
use kernel::EffectKind;
use scenario::units::counted;
use scenario::{Blame, Exit, Verdict};
use search::BaseRun;
use search::crash_points::{
    Background, Boundary, CRASH_KINDS, Certificate, Count, CrashKind, CrashPoint, Failure, Group,
};
use serde_json::{Value, json};

/// Prints what will be tested.
pub fn head(console: &mut Console<'_>, base: &BaseRun<'_>) {
    console.row("scenario", format!("{}  {}", base.subject.scenario.path, base.subject.scenario.title));
    console.row("seed", base.subject.seed);
    let faults = match base.subject.background {
        Background::Quiet => "quiet: none of the scenario's own",
        Background::Helping => "helping: those that the seed draws stay on, except crashes",
        Background::Drawn => "drawn: those that the seed draws stay on, its crashes too",
    };
    console.row("faults", faults);
    let BaseRun { verdict, boundaries, .. } = base;
    let events = counted(verdict.events, "event");
    console.row("base run", format!("{} in {}, {events}", verdict.exit().label(), Time(verdict.virtual_time)));
    let count = counted(boundaries.list.len(), "boundary");
    let effects = counted(boundaries.effects, "effect");
    console.row("places", format!("{count}, on both sides of {effects}; {} shared by two effects", boundaries.shared));
    console.say("");
}

/// Reports a base run that cannot be certified.
pub fn uncertifiable(session: &mut Session<'_, '_>, base: &BaseRun<'_>, as_json: bool) -> Exit {
    let verdict = &base.verdict;
    let exit = if verdict.failed() { verdict.exit() } else { Exit::Vacuous };
    let seen = base.seen_at();
    let name = |boundary: &Boundary| base.drawn.plan.processes[boundary.effect.process.0 as usize].name.clone();
    let seen = seen.map(|boundary| format!("{}, {}", name(&boundary), boundary.words()));
    let command = base.command(&[]);
    let console = &mut *session.console;
    if as_json {
        let mut object = object(base, exit, &command);
        object["without_crash"] = failure_object(verdict, seen.as_slice());
        console.say(object);
        return exit;
    }
    if verdict.failed() {
        console.say("the base run fails already without an extra crash:");
        show::end(console, "  ", verdict);
        if let Some(seen) = seen {
            console.say(format!("  seen at {seen}"));
        }
    } else {
        let word = console.paint(Tone::Doubtful, Exit::Vacuous.headline());
        console
            .say(format!("{word}  the base run has no effects, or oracles with nothing to check: {:?}", verdict.idle));
    }
    session.say_command("replay: ", &command);
    exit
}

/// Prints the whole certificate, or its first failure.
pub fn certificate(
    session: &mut Session<'_, '_>,
    base: &BaseRun<'_>,
    certificate: &Certificate,
    wall: Duration,
    args: &CrashPointsArgs,
) -> Exit {
    let exit = match &certificate.failure {
        Some(failure) => failure.verdict.exit(),
        None if certificate.cut_short => Exit::Vacuous,
        None => Exit::Passed,
    };
    let points: Vec<CrashPoint> =
        certificate.failure.iter().flat_map(|failure| &failure.struck).map(|(_, it)| *it).collect();
    let command = base.command(&points);
    let failure = certificate.failure.as_ref();
    let failure = failure.map(|failure| narrated(base, failure, &points));
    let console = &mut *session.console;
    let variants = args.options.variants;
    let seconds = wall.as_secs_f64();
    if args.json {
        let mut object = object(base, exit, &command);
        let counts = |group: Group| CRASH_KINDS.into_iter().zip(group).map(|((name, _), count)| (name, json!(count)));
        let group = |((what, process), group): (&(EffectKind, String), &Group)| -> Value {
            let whose = [("effect", json!(what.word())), ("process", json!(process))];
            whose.into_iter().chain(counts(*group)).collect()
        };
        let (tried, of) = certificate.second;
        object["struck"] = certificate.struck.into();
        object["runs"] = certificate.runs.into();
        object["wall_time"] = seconds.into();
        object["recovered"] = counts(certificate.tally.sum()).collect();
        object["groups"] = certificate.tally.groups.iter().map(group).collect();
        object["second"] = json!({ "tried": tried, "of": of });
        object["variants"] = variants.into();
        object["failure"] = failure.map(|(verdict, crashes)| failure_object(&verdict, &crashes)).into();
        console.say(object);
        return exit;
    }
    table(console, certificate);
    if let Some((verdict, crashes)) = failure {
        let word = match verdict.blame() {
            None | Some(Blame::Program | Blame::Store) => console.paint(Tone::Bad, "NOT RECOVERED"),
            Some(_) => console.paint(Tone::Doubtful, "STOPPED"),
        };
        console.say(format!("{word}  first after {}:", counted(certificate.runs, "run")));
        for line in crashes {
            console.say(format!("  {line}"));
        }
        show::end(console, "  ", &verdict);
    } else {
        summary(console, base, certificate, variants);
    }
    console.say(format!("{} in {seconds:.1} s", counted(certificate.runs, "run")));
    session.say_command("replay: ", &command);
    exit
}

/// The JSON object of an empty certificate. Its keys are part of the command line's stable interface.
fn object(base: &BaseRun<'_>, exit: Exit, replay: &str) -> Value {
    json!({
        "scenario": base.subject.scenario.path, "seed": base.subject.seed, "verdict": exit, "exit": exit.code(),
        "faults": base.subject.background, "effects": base.boundaries.effects, "boundaries": base.boundaries.list.len(),
        "struck": 0, "runs": 0, "wall_time": null, "recovered": null, "groups": [],
        "second": { "tried": 0, "of": 0 }, "variants": 0, "without_crash": null, "failure": null, "replay": replay,
    })
}

fn failure_object(verdict: &Verdict, at: &[String]) -> Value {
    json!({
        "at": at, "verdict": verdict.exit(), "signature": verdict.signature(), "oracle": verdict.oracle(),
        "invariant": verdict.invariant(), "facts": verdict.lines(), "blame": verdict.blame(),
    })
}

fn summary(console: &mut Console<'_>, base: &BaseRun<'_>, certificate: &Certificate, variants: u32) {
    let Certificate { struck, gone, second: (tried, total), .. } = certificate;
    let all = base.boundaries.list.len() as u64;
    if certificate.cut_short {
        let word = console.paint(Tone::Doubtful, "CUT SHORT");
        let done = format!("{struck} of {}, {}", counted(all, "boundary"), counted(tried, "second crash"));
        return console.say(format!("{word}  {done}: no certificate"));
    }
    let word = console.paint(Tone::Good, "CERTIFIED");
    let taken_back = if *gone == 0 { String::new() } else { format!(" ({gone} undone by drawn crashes)") };
    console.say(format!("{word}  {struck} of {} recovered{taken_back}", counted(all - gone, "boundary")));
    let how = if tried == total { "all" } else { "sampled" };
    console.say(format!("second crash in the recovery: {how} {tried} of {total}, all recovered"));
    let samples = counted(variants, "sample");
    console.say(format!("power loss: {samples} of the unsynced changes at each boundary; 1 for second crashes"));
}

/// The result of a failure and a description of each crash, with details from a narrated run.
fn narrated(base: &BaseRun<'_>, failure: &Failure, points: &[CrashPoint]) -> (Verdict, Vec<String>) {
    let met = base.subject.replay(points).map_or_default(|again| again.met);
    let met = met.into_iter().chain(std::iter::repeat(None));
    let line = |((boundary, point), met): (&(Boundary, CrashPoint), Option<Boundary>)| {
        in_words(met.as_ref().unwrap_or(boundary), point, base)
    };
    (failure.verdict.clone(), failure.struck.iter().zip(met).map(line).collect())
}

/// Describes a crash and its boundary.
pub fn in_words(boundary: &Boundary, point: &CrashPoint, base: &BaseRun<'_>) -> String {
    let plan = &base.drawn.plan;
    let process = &plan.processes[point.process.0 as usize];
    let what = match point.kind {
        CrashKind::Process => format!("{} is killed", process.name),
        CrashKind::PowerLoss(variant) => {
            let node = &plan.nodes[process.node.0 as usize].name;
            format!("{node} loses power (what survives: sample {variant}) when {} is", process.name)
        }
    };
    format!("{what} {}", boundary.words())
}

fn table(console: &mut Console<'_>, certificate: &Certificate) {
    for ((_, name), Count { recovered, of }) in CRASH_KINDS.into_iter().zip(certificate.tally.sum()) {
        let line = format!("{name:<32} {recovered:>7} of {of:<7} recovered");
        if recovered == of { console.say(line) } else { console.say_as(Tone::Bad, line) }
    }
    console.say("");
    let heads: [&str; CRASH_KINDS.len()] =
        ["crash before", "crash after", "power before", "power after", "second crash"];
    let cells = heads.map(|head| format!("{head:>16}"));
    console.say_as(Tone::Strong, format!("{:<9} {:<18}{}", "effect", "process", cells.concat()));
    for ((what, role), group) in &certificate.tally.groups {
        let cells = group.map(|Count { recovered, of }| format!("{:>16}", format!("{recovered}/{of}")));
        console.say(format!("{:<9} {role:<18}{}", what.word(), cells.concat()));
    }
    console.say("");
}
