//! Finds where a run first diverges from a recorded one: event, time, process, field, and both values.

use super::sample::{DEEDS_MAX, Deeds, Sample, Samples, deed_words};
use super::{Recording, facts};
use contract::Time;
use kernel::{Note, World};
use scenario::Scenario;
use scenario::units::counted;
use scenario::verdict::seconds;
use serde::Serialize;

/// The first difference between a run and a recorded one. Its keys are part of the command line's stable interface.
#[derive(Serialize)]
pub struct Divergence {
    /// The first sampled event that differs.
    pub event: u64,
    /// The last event that is known to be equal; 0 for none.
    pub equal_until: u64,
    /// The earlier of both times, in true virtual time.
    #[serde(serialize_with = "seconds::serialize")]
    pub at: u64,
    /// The process that handled it, as recorded; a node for faults.
    pub process: String,
    /// What differs.
    pub field: &'static str,
    /// What was recorded.
    pub recorded: String,
    /// What happened instead.
    pub happened: String,
}

impl Divergence {
    /// The divergence as text, one sentence per line.
    pub fn lines(&self) -> Vec<String> {
        let Divergence { event, equal_until, at, process, field, recorded, happened } = self;
        let from = match event - equal_until {
            0 | 1 => String::new(),
            _ if *equal_until == 0 => ", or before it: that was not recorded".to_owned(),
            _ => format!(", or between it and event {equal_until}: that was not recorded"),
        };
        vec![
            format!("it first diverges at event {event}, {} of {process}, in its {field}{from}", Time(*at)),
            format!("  recorded: {recorded}"),
            format!("  happened: {happened}"),
        ]
    }
}

impl Recording {
    /// Where a run of the same scenario and seed first diverges from the recorded one; `None` if it is the same run.
    pub fn divergence(&self, scenario: &Scenario, world: &kernel::World) -> Option<Divergence> {
        let then = &self.samples;
        let now = Samples::of(scenario, world, then.every);
        let start = match (then.all.is_empty(), now.all.is_empty()) {
            (false, false) => then.first.max(now.first),
            // One side has no samples, so only the ends can be compared.
            _ => u64::MAX,
        };
        let mut equal_until = 0;
        for event in (0_u64..).map_while(|nth| start.checked_add(nth.checked_mul(then.every)?)) {
            let sides = (then.get(event), now.get(event));
            let (Some(one), Some(two)) = sides else {
                let side = |samples: &Samples, sample: Option<&Sample>| {
                    sample.map(|it| (samples.word(it.process).to_owned(), it.at))
                };
                let place = side(then, sides.0).or(side(&now, sides.1));
                return end(self, world, place, event, equal_until).or_else(|| between_samples(then, &now, world));
            };
            if let Some((field, recorded, happened)) = differ(then, one, &now, two, world, event) {
                let at = one.at.min(two.at);
                let process = then.word(one.process).to_owned();
                return Some(Divergence { event, equal_until, at, process, field, recorded, happened });
            }
            equal_until = event;
        }
        None
    }
}

/// Compares the facts of two runs whose samples and fingerprints are equal.
fn between_samples(then: &Samples, now: &Samples, world: &World) -> Option<Divergence> {
    let (recorded, happened) = facts::recorded(then).zip(facts::recorded(now)).find(|(then, now)| then != now)?;
    Some(Divergence {
        event: world.events(),
        equal_until: 0,
        at: world.now().0,
        process: "the whole run".to_owned(),
        field: "facts stated",
        recorded: recorded.clone(),
        happened: happened.clone(),
    })
}

/// Compares the ends of two runs, of which at least one has no more events.
fn end(
    recorded: &Recording,
    world: &World,
    place: Option<(String, u64)>,
    event: u64,
    equal_until: u64,
) -> Option<Divergence> {
    let now = (world.events(), world.fingerprint());
    if now == (recorded.events, recorded.fingerprint) {
        return None;
    }
    let (process, at) = place.unwrap_or_else(|| ("the whole run".to_owned(), world.now().0));
    let words =
        |(events, fingerprint): (u64, u64)| format!("{}, fingerprint {fingerprint:016x}", counted(events, "event"));
    Some(Divergence {
        event: event.min(now.0.max(recorded.events)),
        equal_until,
        at,
        process,
        field: "end",
        recorded: words((recorded.events, recorded.fingerprint)),
        happened: words(now),
    })
}

/// The first field in which two samples of one event differ, most informative first, and both sides.
fn differ(
    then: &Samples,
    one: &Sample,
    now: &Samples,
    two: &Sample,
    world: &World,
    event: u64,
) -> Option<(&'static str, String, String)> {
    let words = |place: fn(&Sample) -> u32| then.word(place(one)) != now.word(place(two));
    let fields = [
        ("process", words(|it| it.process)),
        ("kind", words(|it| it.what)),
        ("protocol", words(|it| it.protocol)),
        ("sender", words(|it| it.other)),
        ("number", one.tag != two.tag),
        ("time", one.at != two.at),
        ("cause", one.cause != two.cause),
        ("content", one.digest != two.digest),
        ("past: effects that no sample shows", one.fingerprint != two.fingerprint),
    ];
    if let Some((field, _)) = fields.into_iter().find(|(_, differs)| *differs) {
        let side = |samples: &Samples, it: &Sample| format!("{}: {}", samples.word(it.process), samples.phrase(it));
        return Some((field, side(then, one), side(now, two)));
    }
    // Disk calls come first, because they take time: a different one changes the times of all that follows.
    let deeds: [(_, _, _, IsKind); 3] = [
        ("disk calls", &one.disk, &two.disk, |note| matches!(note, Note::Disk(_))),
        ("facts stated", &one.facts, &two.facts, |note| matches!(note, Note::Fact { .. })),
        ("messages sent", &one.sent, &two.sent, |note| matches!(note, Note::Sent { .. })),
    ];
    let differs = |before: &Deeds, after: &Deeds| (before.count, before.digest) != (after.count, after.digest);
    let (field, before, after, kind) = deeds.into_iter().find(|(_, before, after, _)| differs(before, after))?;
    Some((field, remembered(then, before), told(world, event, after, kind)))
}

/// Whether a note belongs to one kind of action.
type IsKind = fn(&Note) -> bool;

/// What a recording holds about a handler's actions: the first few without their times, and a digest of all.
fn remembered(samples: &Samples, deeds: &Deeds) -> String {
    let words: Vec<String> = deeds.words.iter().map(|word| samples.word(*word).to_owned()).collect();
    listed(&words, deeds.count, Some(deeds.digest))
}

/// The actions of one kind that the handler of an event took.
fn told(world: &World, event: u64, deeds: &Deeds, kind: IsKind) -> String {
    let notes = world.happenings().find(|it| it.event == event).map_or_default(|it| it.notes);
    let words: Vec<String> =
        notes.iter().filter(|note| kind(note)).take(DEEDS_MAX).map(|note| deed_words(world, note)).collect();
    listed(&words, deeds.count, None)
}

fn listed(words: &[String], count: u32, digest: Option<u16>) -> String {
    if words.is_empty() {
        return "none".to_owned();
    }
    let rest = (count as usize).saturating_sub(words.len());
    let more = if rest == 0 { String::new() } else { format!("; and {rest} more") };
    let digest = digest.map_or_default(|digest| format!(" (with times and contents: digest {digest:04x})"));
    format!("{}{more}{digest}", words.join("; "))
}
