//! Measures how much of a story must be read to get to the faulty event: the first that differs from the sound build.

use serde::{Deserialize, Serialize};
use serde_json::Value;

/// Where the story of one failure has the faulty event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Reading {
    /// The faulty event; `None` if no event shows a difference.
    pub event: Option<u64>,
    /// How many steps the story has.
    pub steps: usize,
    /// Its rank among them, from 1; `None` if it is no step.
    pub rank: Option<usize>,
    /// Whether it is among the steps on the screen.
    pub is_on_screen: bool,
    /// The lines up to its end on the screen, or else in the full text; `None` if it is in neither.
    pub lines: Option<usize>,
}

/// The sums over some readings. In a median, an event that was not found counts as the largest value.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Readings {
    /// How many failures were explained.
    pub explained: usize,
    /// In how many the faulty event is on the screen.
    pub on_screen: usize,
    /// The median of [`Reading::rank`].
    pub median_rank: Option<usize>,
    /// The median of [`Reading::lines`].
    pub median_lines: Option<usize>,
}

impl Reading {
    /// `story` is the JSON of `explain`.
    pub(super) fn of(story: &Value, event: Option<u64>) -> Reading {
        let list = |key: &str| story[key].as_array().map_or_default(Vec::as_slice);
        let is_faulty = |number: &Value| event.is_some() && number.as_u64() == event;
        let rank = list("ranked").iter().position(is_faulty).map(|index| index + 1);
        let step = list("steps").iter().find(|step| is_faulty(&step["event"]));
        Reading {
            event,
            steps: list("ranked").len(),
            rank,
            is_on_screen: rank.zip(story["shown"].as_u64()).is_some_and(|(rank, shown)| rank as u64 <= shown),
            lines: step.and_then(|step| step["line"].as_u64()).map(|line| line as usize),
        }
    }
}

impl Readings {
    /// Adds up readings.
    pub fn of<'r>(readings: impl IntoIterator<Item = &'r Reading>) -> Readings {
        let all: Vec<&Reading> = readings.into_iter().collect();
        let median = |value: fn(&Reading) -> Option<usize>| {
            let mut known: Vec<usize> = all.iter().filter_map(|reading| value(reading)).collect();
            known.sort_unstable();
            known.get(all.len() / 2).copied()
        };
        Readings {
            explained: all.len(),
            on_screen: all.iter().filter(|reading| reading.is_on_screen).count(),
            median_rank: median(|reading| reading.rank),
            median_lines: median(|reading| reading.lines),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_event_that_is_no_step_counts_as_missed() {
        let story = serde_json::json!({"shown": 2, "ranked": [9, 4, 7], "steps": [{"event": 4, "line": 3}]});
        let [shown, folded, missing, unknown] =
            [Some(4), Some(7), Some(5), None].map(|event| Reading::of(&story, event));
        assert_eq!((shown.rank, shown.is_on_screen, shown.lines), (Some(2), true, Some(3)));
        assert_eq!((folded.rank, folded.is_on_screen), (Some(3), false));
        let sums = Readings::of(&[shown, folded, missing]);
        assert_eq!((sums.explained, sums.on_screen, sums.median_rank, sums.median_lines), (3, 1, Some(3), None));
        assert_eq!(Readings::of(&[shown, missing, unknown]).median_rank, None);
    }
}
