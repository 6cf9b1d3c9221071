//! Makes all the runs that the verdict of one seed needs, and returns the one that decides it.
//!
//! | further run | when | module |
//! |---|---|---|
//! | a copy that heals only a core | for each liveness check, if the run has passed | `copies` |
//! | the same watch with fewer leaps of the clocks | if the run has failed after a leap | `confirmation` |
//! | the run without faults | if a stall, a relapse or a missing job may not need any | `control` |
//! | the end of the run, with restarts of its servers | if a job is missing, and may only be stuck | `application::restarts` |
//! | the run without extra steps | if a check has failed that cannot bear them | `control` |

use super::confirmation::{Attempt, confirm};
use super::control::{Control, control_run};
use super::copies::Copies;
use crate::application::restarts::Restarts;
use crate::engine::{End, Engine, Milestone, Phase};
use oracles::Violation;

/// Takes a run that has not begun to its verdict. Returns the run that decides it, which is over.
pub fn conclude(run: Engine) -> Engine {
    conclude_observed(run, |_| {})
}

/// Like [`conclude`]. Calls `after_slice` after each slice of the first run, whose events it must not change.
pub fn conclude_observed(run: Engine, mut after_slice: impl FnMut(&mut Engine)) -> Engine {
    assert_eq!(run.world().events(), 0, "a control run starts where this one does");
    // A copy of the world is not free, and most runs need none.
    let start = (run.far_knob.is_some() || run.judge.final_checks.are_open()).then(|| run.clone());
    let start = || start.clone().expect("only a far knob or a final check leads to a control run");
    let control = Control::new(&start);
    let run = decide(run, &control, &mut after_slice);
    if minds_extra_steps(&run, &control) {
        decide(control.without_extra_steps(&run), &control, &mut |_| {})
    } else {
        run
    }
}

/// Whether a `finally` has failed that also does so after one extra step without any fault, as one does that counts them.
fn minds_extra_steps(run: &Engine, control: &Control<'_>) -> bool {
    let checks = &run.judge.final_checks;
    let is_suspect = run.world().extra_steps() > 0 && checks.has_failing_command();
    let is_known = !run.explains && run.judge.violation().map(Violation::signature) == run.known_failure;
    let shows_without_faults = || control_run(control.of(run)).judge.final_checks.minds_extra_steps;
    is_suspect && (checks.minds_extra_steps || (!is_known && shows_without_faults()))
}

/// Like [`conclude`], for a run into which the caller has injected faults. `start` makes it as it was before any event.
pub fn conclude_begun(run: Engine, start: &dyn Fn() -> Engine) -> Engine {
    decide(run, &Control::new(start), &mut |_| {})
}

fn decide(run: Engine, control: &Control<'_>, after_slice: &mut dyn FnMut(&mut Engine)) -> Engine {
    let mut copies = Copies::default();
    let first = attempt(run, control, &mut copies, after_slice);
    // A watch is repeated from long after the last liveness check, so it makes no copies of its own.
    let run = confirm(first, control, &|again| attempt(again, control, &mut Copies::default(), &mut |_| {}));
    copies.check(run, |copy| {
        copy.run_out();
        explain_stall(copy, control);
    })
}

/// Takes one run to its end, and answers what it cannot know by itself.
fn attempt(
    mut run: Engine,
    control: &Control<'_>,
    copies: &mut Copies,
    after_slice: &mut dyn FnMut(&mut Engine),
) -> Attempt {
    let mut before_leap = None;
    while !run.is_over() {
        let was_storm = run.is_in_safety_phase();
        run.advance_for(copies);
        copies.end_slice(&run);
        if was_storm && run.is_in_liveness_phase() {
            copies.note_healing(&run);
        }
        match run.schedule.watch().and_then(|watch| watch.next) {
            Some(Milestone::FirstLeap) => before_leap = Some(run.clone()),
            Some(Milestone::Relapse) => run.route.relapses_without_faults = relapses_without_faults(&run, control),
            Some(Milestone::Absence { is_gone: false, is_due }) => inquire_into_absence(&mut run, control, is_due),
            _ => {}
        }
        after_slice(&mut run);
    }
    explain_stall(&mut run, control);
    Attempt { run, before_leap }
}

/// Finds out whether the missing jobs are only stuck, or else wait for something that no run has reached.
fn inquire_into_absence(run: &mut Engine, control: &Control<'_>, is_due: bool) {
    let decide_with = |cure| {
        let mut decided = run.clone();
        decided.forget_recording();
        decided.route.cure = cure;
        decided.advance();
        decided.judge.violation().map(Violation::signature)
    };
    if let Some(known) = &run.known_failure {
        let may_be_known =
            || Restarts::of(run).roles.into_iter().any(|role| decide_with(Some(role)).as_ref() == Some(known));
        // A search needs to know only whether it has the failure that it started from.
        if decide_with(None).as_ref() == Some(known) || (!run.explains && !may_be_known()) {
            return;
        }
    }
    // A copy must replay its programs before they can run, and only the original has more for them to do.
    run.alarm = run.later_alarm();
    let copy = run.clone();
    let mut restarted = std::mem::replace(run, copy);
    restarted.forget_recording();
    restarted.schedule = Box::new(Restarts::of(&restarted));
    restarted.announce("the servers are restarted, to see whether the missing jobs are only stuck");
    restarted.run_out();
    run.route.cure = restarted.route.cure;
    if restarted.end() == Some(&End::Late) {
        run.phase = Phase::Over(End::Late);
    } else if !is_due && run.route.cure.is_none() {
        drop(restarted);
        run.route.misses_jobs_without_faults = run.world().decisions().is_empty() || misses_job(control.of(run), run);
        run.alarm = run.later_alarm();
    }
}

/// Whether a run without faults also lacks the first job that `run` does. If it never takes that step, any job counts.
fn misses_job(mut control: Engine, run: &Engine) -> bool {
    let id = run.judge.final_checks.missing()[0];
    while !control.is_over() {
        control.advance();
        if control.judge.final_checks.listed().contains(&id) {
            return false;
        }
    }
    control.end() == Some(&End::Late) || !control.judge.final_checks.missing().is_empty()
}

/// Results may expire by design, which a run without faults shows.
fn relapses_without_faults(run: &Engine, control: &Control<'_>) -> bool {
    let relapses = |control: Engine| control.end() == Some(&End::Late) || control.judge.final_checks.has_relapsed();
    run.world().decisions().is_empty() || relapses(control_run(control.of(run)))
}

/// Finds out whether a knob at a far end of its range also keeps a run without faults from finishing.
fn explain_stall(run: &mut Engine, control: &Control<'_>) {
    if !run.has_unexplained_stall() {
        return;
    }
    let mut control = control.of(run);
    // Faults undo work, so a knob that takes half of the time without them may take all of it with them.
    if let Phase::Calm(deadline) = &mut control.phase {
        deadline.0 /= 2;
    }
    match control_run(control).end() {
        Some(End::NotConverged | End::Exhausted) => run.blame_far_knob(),
        Some(End::Late) => run.phase = Phase::Over(End::Late),
        _ => {}
    }
}
