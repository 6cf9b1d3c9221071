//! Finds what a stalled system keeps doing. A stall is often a refusal that repeats, and the ranking favours what is rare.

use crate::model::without_main;
use crate::model::{Deed, Run};
use contract::report::ProcessEvent;
use contract::{DiskError, Duration};
use kernel::{Note, World};
use scenario::application_readers::traceback::is_warning;
use scenario::panics::{self, without_numbers};
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// The stalled world runs on for this long, or for this many events.
const WATCHED: Duration = Duration::from_secs(10);
const EVENTS_MAX: u64 = 20_000;
const LINES_MAX: usize = 5;

struct Repeat {
    who: String,
    example: String,
    count: usize,
}

/// The facts, failed calls, warnings and exits that recur in the system's roles, the kind that began last first.
pub(super) fn repeats(world: &mut World, run: &Run) -> Vec<String> {
    let (first, until) = (world.events() + 1, world.now() + WATCHED);
    world.keep_notes(first..first + EVENTS_MAX);
    let mut all = BTreeMap::<(String, String), Repeat>::new();
    while world.events() < first + EVENTS_MAX {
        let before = world.events();
        let is_over = !matches!(panics::caught(|| world.step_until(until)), Ok(None));
        for line in world.last_events((world.events() - before) as usize) {
            let is_system = run.processes.iter().any(|process| process.name == line.process && !process.client);
            let is_exit = line.what == kernel::What::Halt.word();
            for (kind, example) in
                world.take_notes(line.event).iter().filter(|_| is_system).flat_map(|it| symptoms(it, is_exit))
            {
                let new = Repeat { who: without_main(&line.process).to_owned(), example, count: 0 };
                all.entry((without_numbers(&line.process), kind)).or_insert(new).count += 1;
            }
        }
        if is_over {
            break;
        }
    }
    let mut all = Vec::from_iter(all.into_iter().filter(|(_, repeat)| repeat.count > 1));
    all.sort_by_cached_key(|((_, kind), _)| Reverse(first_stated(run, kind)));
    let line = |(_, Repeat { who, example, count })| run.mask.applied_to(format!("{who}, {count} times: {example}"));
    all.into_iter().take(LINES_MAX).map(line).collect()
}

/// What a reader would notice, each as its kind and in full.
fn symptoms(note: &Note, is_exit: bool) -> Vec<(String, String)> {
    let by_text = |text: String| (without_numbers(&text), text);
    match note {
        Note::Fact { fact, .. } if !fact.kind.starts_with("system.") => {
            vec![(fact.kind.to_string(), format!("states {fact}"))]
        }
        Note::Disk(call) if !matches!(call.outcome, Ok(()) | Err(DiskError::NotFound | DiskError::Exists)) => {
            vec![by_text(call.to_string())]
        }
        Note::Process(ProcessEvent::Remark(why)) if is_exit => {
            vec![by_text(format!("halts: {}", why.lines().next().unwrap_or_default()))]
        }
        Note::Process(ProcessEvent::Output(bytes)) => String::from_utf8_lossy(bytes)
            .lines()
            .filter(|line| is_warning(line))
            .map(|line| by_text(format!("prints {line:?}")))
            .collect(),
        _ => Vec::new(),
    }
}

/// The first event with this kind of fact. Errors and exits count as the latest.
fn first_stated(run: &Run, wanted: &str) -> usize {
    let states = |deed: &Deed| matches!(deed, Deed::Fact { kind, .. } if kind == wanted);
    run.events.iter().position(|event| event.effects.iter().any(|effect| states(&effect.deed))).unwrap_or(usize::MAX)
}
