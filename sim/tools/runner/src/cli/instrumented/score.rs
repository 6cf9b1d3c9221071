//! Prints the result of `mutants`.

use crate::console::{Console, Tone};
use crate::cover::mutants::trial::NEAR;
use crate::cover::mutants::{Finds, Judgement, Kind, Readings, Score};
use scenario::units::counted;
use serde::Serialize;
use serde_json::json;

/// The sums over some mutants.
#[derive(Serialize)]
struct Sums {
    #[serde(flatten)]
    score: Score,
    #[serde(flatten)]
    finds: Finds,
    #[serde(flatten)]
    readings: Readings,
}

impl Sums {
    fn of<'j>(judgements: impl Iterator<Item = &'j Judgement> + Clone) -> Sums {
        let score = Score::of(judgements.clone().map(|it| &it.outcome));
        let readings = Readings::of(judgements.clone().filter_map(|it| it.reading.as_ref()));
        Sums { score, finds: Finds::of(judgements), readings }
    }
}

/// `places` is how many mutants the program's code has.
pub fn say_json(console: &mut Console<'_>, judgements: &[Judgement], places: usize) {
    console.say(json!({ "drawn_from": places, "score": Sums::of(judgements.iter()), "mutants": judgements }));
}

/// Lists the mutants for which no run failed, and prints the sums.
pub fn say(console: &mut Console<'_>, judgements: &[Judgement], places: usize, seed: u64) {
    for heading in [REPORTED, TESTED, RAN, UNREACHED] {
        let listed: Vec<&Judgement> = judgements.iter().filter(|it| heading_of(it) == Some(heading)).collect();
        if listed.is_empty() {
            continue;
        }
        console.say_as(Tone::Strong, format!("{heading} ({})", listed.len()));
        for judgement in listed {
            let it = &judgement.outcome;
            console.say(format!("  {}:{}  {}", it.file, it.line, it.change));
            if let Some(why) = judgement.reported.as_deref().or(judgement.failed_test()) {
                console.say_as(Tone::Faint, format!("    {why}"));
            }
        }
        console.say("");
    }
    let columns = "mutants  reached  by sweeps  by tests  survived  on the screen  rank  lines";
    console.say_as(Tone::Strong, format!("{:13}{columns}", ""));
    for kind in Kind::ALL {
        console.say(row(kind.name(), &Sums::of(judgements.iter().filter(|it| it.outcome.kind == kind))));
    }
    let all = Sums::of(judgements.iter());
    console.say(row("all", &all));
    console.say(format!("\nDrawn from {} with seed {seed}.", counted(places, "place")));
    if all.readings.explained > 0 {
        console.say("The last three columns are about the faulty event, the first that differs from the sound build:");
        console
            .say("how often `explain` shows it, its median rank among the steps, and the median of the lines to read.");
    }
    if all.score.places > 0 {
        let Score { places, wrong_places, .. } = all.score;
        console.say(format!("Of {places} guessed places, {wrong_places} are more than {NEAR} lines from the mistake."));
    }
    if all.finds.untested > 0 {
        console.say(format!("No tests ran on {}.", counted(all.finds.untested, "survivor")));
    }
}

const REPORTED: &str = "Reported by a sweep in which no run failed";
const TESTED: &str = "Found only by tests";
const RAN: &str = "Survivors that ran";
const UNREACHED: &str = "Survivors that no run reached";

fn heading_of(judgement: &Judgement) -> Option<&'static str> {
    if judgement.outcome.found.is_some() {
        None
    } else if judgement.reported.is_some() {
        Some(REPORTED)
    } else if judgement.failed_test().is_some() {
        Some(TESTED)
    } else {
        Some(if judgement.outcome.reached { RAN } else { UNREACHED })
    }
}

fn row(name: &str, sums: &Sums) -> String {
    let Score { mutants, reached, .. } = sums.score;
    let Finds { found_by_sweeps, found_by_tests, survived, .. } = sums.finds;
    let Readings { explained, on_screen, median_rank, median_lines, .. } = sums.readings;
    let [rank, lines] = [median_rank, median_lines].map(|median| median.map_or("-".to_owned(), |it| it.to_string()));
    let shown = format!("{on_screen} of {explained}");
    let finds = format!("{found_by_sweeps:>10} {found_by_tests:>9} {survived:>9}");
    format!("{name:<12} {mutants:>7} {reached:>8} {finds} {shown:>14} {rank:>5} {lines:>6}")
}
