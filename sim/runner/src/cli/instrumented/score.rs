//! Prints the result of `mutants`.

use crate::console::{Console, Tone};
use cover::mutants::trial::NEAR;
use cover::mutants::{Finds, Judgement, Kind, Score};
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
}

impl Sums {
    fn of<'j>(judgements: impl Iterator<Item = &'j Judgement> + Clone) -> Sums {
        Sums { score: Score::of(judgements.clone().map(|it| &it.outcome)), finds: Finds::of(judgements) }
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
    console
        .say_as(Tone::Strong, "             mutants  reached  by sweeps  by tests  survived  line named  wrong places");
    for kind in Kind::ALL {
        console.say(row(kind.name(), &Sums::of(judgements.iter().filter(|it| it.outcome.kind == kind))));
    }
    let all = Sums::of(judgements.iter());
    console.say(row("all", &all));
    console.say(format!(
        "\nDrawn from {} with seed {seed}. A line is named if `explain` shows a place within {NEAR} lines.",
        counted(places, "place")
    ));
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
    let Score { mutants, reached, named, places, wrong_places, .. } = sums.score;
    let Finds { found_by_sweeps, found_by_tests, survived, .. } = sums.finds;
    let wrong = format!("{wrong_places} of {places}");
    let finds = format!("{found_by_sweeps:>10} {found_by_tests:>9} {survived:>9}");
    format!("{name:<12} {mutants:>7} {reached:>8} {finds} {named:>11} {wrong:>13}")
}
