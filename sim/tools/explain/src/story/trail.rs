//! Reorders the ranked steps by rules: the deciding fault is shown, the subject is followed, and idle polls make room.
//!
//! An application states no facts and has no visible state, so relevance cannot flow through it. But the subject shows
//! in its packets, its writes and its log.

use super::case::Case;
use super::watched::About;
use super::words::name;
use crate::causes::Because;
use crate::model::{Deed, Effect, Run};
use kernel::What;
use std::collections::{BTreeMap, BTreeSet};

/// The steps on one screen.
pub const SHOWN: usize = 12;
/// The most steps of the test's clients while the subject is followed.
const CLIENT_STEPS: usize = 2;
/// This many sightings come before the crashes and errors around them.
const FIRST_SIGHTINGS: usize = 6;
/// The most steps that the trail takes among actors. The fault may lie in a step without the subject.
const ACTOR_STEPS: usize = 8;
/// With more kinds of steps, a subject is not followed through actors.
const ACTOR_SIGHTINGS_MAX: usize = 20;
/// A process that goes on within this time is probably still working on the subject, in nanoseconds.
const FOLLOW_UP: u64 = 1_000_000_000;
/// A step without consequences is a poll if it occurs this often.
const POLLS_LEAST: usize = 3;

/// The way of the subject through the system. It is empty if that cannot be followed.
#[derive(Default)]
pub(super) struct Trail {
    /// The steps that tell it, the most important first.
    pub steps: Vec<usize>,
    /// The last step of the system with the subject. It is always shown.
    end: Option<usize>,
}

impl Trail {
    pub fn new(case: &Case<'_>, ranked: &[usize]) -> Trail {
        match &sightings(case)[..] {
            [] => Trail::through_actors(case, ranked),
            sightings => Trail::through_programs(case, ranked, sightings),
        }
    }

    fn through_actors(case: &Case<'_>, ranked: &[usize]) -> Trail {
        let events = &case.run.events;
        let told = BTreeSet::from_iter(ranked.iter().copied());
        let is_own = |step: &usize| !case.is_client(*step) && !case.watched[*step].is_program;
        let all = Vec::from_iter(told.iter().copied().filter(is_own).filter(|it| case.about(*it) == About::Subject));
        let mut kinds = BTreeSet::new();
        // A step that removes the subject on behalf of another is of the same kind as its own, but has it elsewhere.
        let is_new = |it: &usize| kinds.insert((events[*it].process, case.kind(*it), &case.watched[*it].subject_slots));
        let news = Vec::from_iter(all.iter().copied().filter(is_new));
        // A value that is everywhere, such as a term, leads nowhere.
        if news.is_empty() || news.len() > ACTOR_SIGHTINGS_MAX {
            return Trail::default();
        }
        // Retries go on to the end of a stall.
        let end = all.last().copied().filter(|last| news.last() == Some(last));
        let mut steps = Vec::from_iter(ranked.iter().copied().filter(|step| case.is_evidence(*step)).take(2));
        steps.extend(all.last().filter(|_| case.run.has_evidence()).or(news.last()));
        steps.extend(ranked.iter().filter(|step| news.contains(step)));
        let mut seen = BTreeSet::new();
        steps.retain(|step| seen.insert(*step));
        steps.truncate(ACTOR_STEPS);
        Trail { steps, end }
    }

    fn through_programs(case: &Case<'_>, ranked: &[usize], sightings: &[usize]) -> Trail {
        let is_relevant = |step: &usize| {
            case.about(*step) != About::Another || case.run.events[*step].what == What::Boot || sightings.contains(step)
        };
        let told = BTreeSet::from_iter(ranked.iter().copied().filter(is_relevant));
        let end = last_sighting(case, sightings);
        let way = eventful(case, sightings, end);
        let first = sightings[0];
        let (database, application): (Vec<usize>, Vec<usize>) = way.iter().partition(|step| is_query(case, **step));
        let [database, application] = [database, application].map(|steps| distinct(case, steps, 2));
        let next = |step: &usize, is_wanted: &dyn Fn(usize) -> bool| {
            let process = case.run.events[*step].process;
            told.range(step + 1..)
                .copied()
                .find(|later| case.run.events[*later].process == process && is_wanted(*later))
        };
        let what = |step: usize| case.run.events[step].what;
        let exit_after = |step| next(step, &|later| matches!(what(later), What::Crash | What::Halt));
        let follow_ups = application
            .iter()
            .filter_map(|step| next(step, &|later| case.run.events[later].at <= case.run.events[*step].at + FOLLOW_UP));
        let errors = told.range(first..).copied().filter(|step| !case.is_client(*step) && has_warning(case, *step));
        let mut steps = Vec::from_iter(end);
        steps.extend(ranked.iter().copied().filter(|step| case.is_evidence(*step) || case.has_preemption(*step)));
        steps.extend(application.last().or(database.last()));
        steps.extend(application.iter().take(FIRST_SIGHTINGS));
        steps.extend(application.iter().rev().chain(&database).filter_map(exit_after).take(3));
        steps.extend(sightings.iter().rev().flat_map(|step| causes_of_drops(case, *step)).take(2));
        steps.extend(distinct(case, errors.collect(), 1).into_iter().take(2));
        let holders = application.iter().rev().chain(database.last());
        let restarts = Vec::from_iter(holders.filter_map(|step| next(step, &|later| what(later) == What::Boot)));
        steps.extend(restarts.first());
        steps.extend(distinct(case, follow_ups.filter(|step| changes_something(case, *step)).collect(), 1));
        steps.extend(application.iter().chain(&database).chain([&first]).chain(&restarts));
        steps.extend(restarts.first().and_then(|step| next(step, &|later| !case.is_final_check(later))));
        // Whatever else happens meanwhile may refer to the subject by a name that was not found.
        let meanwhile = first..=sightings[sightings.len() - 1];
        let others = ranked.iter().copied().filter(|step| {
            meanwhile.contains(step)
                && is_relevant(step)
                && !sightings.contains(step)
                && !case.is_client(*step)
                && !is_query(case, *step)
        });
        steps.extend(distinct(case, others.collect(), 1));
        Trail { steps, end }
    }

    /// How many of the ordered steps tell the way of the subject, if it has one.
    pub fn length(&self, order: &[usize], deciding: Option<usize>) -> Option<usize> {
        let own = order.iter().take(SHOWN).take_while(|step| self.steps.contains(step) || Some(**step) == deciding);
        (!self.steps.is_empty()).then(|| own.count())
    }

    /// Says where the system last had the subject.
    pub fn last_seen(&self, case: &Case<'_>) -> Option<String> {
        let last = &case.run.events[self.end?];
        let (node, seconds) = (name(case.run, last.process), last.at as f64 / 1e9);
        Some(format!("{} was last seen on {node}, in event {} at {seconds:.3}s.", case.subject.title()?, last.number))
    }

    /// Puts its steps first, and makes sure that the deciding fault is on the screen.
    pub fn reorder(&self, case: &Case<'_>, ranked: &[usize], deciding: Option<usize>) -> Vec<usize> {
        let polls = polls(case, ranked);
        let (mut seen, mut client_steps, mut has_poll) = (BTreeSet::new(), 0, false);
        let has_room = |step: &usize| {
            if case.is_final_check(*step) {
                return case.is_evidence(*step);
            } else if !self.steps.is_empty() && case.is_client(*step) {
                client_steps += 1;
                return client_steps <= CLIENT_STEPS || case.is_evidence(*step);
            }
            self.steps.contains(step) || !polls.contains(step) || !std::mem::replace(&mut has_poll, true)
        };
        let all = self
            .steps
            .iter()
            .chain(deciding.iter().filter(|_| !self.steps.is_empty()))
            .chain(ranked)
            .copied()
            .filter(|step| seen.insert(*step));
        let (mut order, crowded_out): (Vec<usize>, Vec<usize>) = all.partition(has_room);
        order.extend(crowded_out);
        if let Some(fault) = deciding.filter(|fault| !order.iter().take(SHOWN).any(|step| step == fault)) {
            order.retain(|step| *step != fault);
            order.insert(order.len().min(SHOWN - 1), fault);
        }
        order
    }
}

/// The steps of programs with the subject, oldest first. There are none unless it has crossed the network.
fn sightings(case: &Case<'_>) -> Vec<usize> {
    if !case.watched.iter().any(|watched| watched.carries_subject()) {
        return Vec::new();
    }
    let last = case.slice.evidence.iter().max().filter(|_| case.run.has_evidence());
    let mut most_in_file = BTreeMap::new();
    let mut steps = BTreeSet::new();
    for (index, watched) in case.watched.iter().enumerate().take(last.map_or(usize::MAX, |last| last + 1)) {
        let mut has_subject = watched.carries_subject() || watched.prints(case.subject);
        // A database writes the page with the subject again for each of its neighbours.
        for (effect, count) in &watched.subject_writes {
            let event = &case.run.events[index];
            let file = (event.node, event.effects.get(*effect).and_then(Effect::call).map(|call| &call.target));
            let most = most_in_file.entry(file).or_default();
            has_subject |= count > most;
            *most = *count.max(most);
        }
        steps.extend(has_subject.then(|| case.episodes.first(index)));
    }
    steps.into_iter().filter(|step| !case.is_final_check(*step)).collect()
}

/// The node that has passed the subject on may still log it afterwards, so the last one to get it counts.
fn last_sighting(case: &Case<'_>, sightings: &[usize]) -> Option<usize> {
    let gets = |event: &usize| case.watched[*event].heard.as_ref().is_some_and(|said| said.has_subject);
    let receipt = sightings.iter().rfind(|it| !case.is_client(**it) && case.episodes.events(**it).iter().any(gets))?;
    sightings.iter().copied().rfind(|step| case.run.events[*step].process == case.run.events[*receipt].process)
}

/// The servers' sightings, without the routine of those that only passed the subject on. Of such a server, just the
/// steps that send it to another one are left, and of such a database none.
fn eventful(case: &Case<'_>, sightings: &[usize], end: Option<usize>) -> Vec<usize> {
    let events = &case.run.events;
    let is_trouble = |step: usize| {
        let mut effects = case.episodes.events(step).iter().flat_map(|event| case.effects(*event));
        let is_lost = |deed: &Deed| matches!(deed, Deed::Send { fate: Some(it), .. } if events[*it].what == What::Drop);
        has_warning(case, step)
            || case.is_evidence(step)
            || effects.any(|it| it.effect.error().is_some() && !it.is_routine() || is_lost(&it.effect.deed))
    };
    let exits = (sightings[0]..events.len()).filter(|event| matches!(events[*event].what, What::Crash | What::Halt));
    let troubles = sightings.iter().copied().filter(|step| is_trouble(*step));
    let troubled = BTreeSet::from_iter(exits.chain(troubles).chain(end).map(|event| events[event].process));
    let passes_on = |step: usize| {
        let mut said = case.episodes.events(step).iter().flat_map(|event| case.watched[*event].said.values());
        said.any(|said| said.has_subject && !said.is_reply)
    };
    let is_kept = |step: &usize| troubled.contains(&events[*step].process) || passes_on(*step);
    sightings.iter().copied().filter(|step| !case.is_client(*step) && is_kept(step)).collect()
}

/// Whether a database serves the step. The application's own step shows its query and the reply already.
fn is_query(case: &Case<'_>, step: usize) -> bool {
    let mut watched = case.episodes.events(step).iter().map(|event| &case.watched[*event]);
    watched.any(|it| {
        it.heard.iter().any(|said| said.is_database && !said.is_reply)
            || it.said.values().any(|said| said.is_database && said.is_reply)
    })
}

/// The crashes and faults because of which a packet of this step did not bring the subject to its receiver.
fn causes_of_drops(case: &Case<'_>, step: usize) -> Vec<usize> {
    let effects = case.episodes.events(step).iter().flat_map(|event| case.effects(*event));
    let fates = effects.filter_map(|it| match it.effect.deed {
        Deed::Send { fate, .. } if it.said?.has_subject => {
            fate.filter(|fate| case.run.events[*fate].what == What::Drop)
        }
        _ => None,
    });
    let causes = fates.flat_map(|fate| &case.slice.because[fate]);
    causes.filter(|(_, why)| matches!(why, Because::Down | Because::Fault)).map(|(event, _)| *event).collect()
}

fn has_warning(case: &Case<'_>, step: usize) -> bool {
    case.episodes.events(step).iter().any(|event| !case.watched[*event].warnings().is_empty())
}

/// Whether a program does more in this step than repeat the request whose reply has woken it.
fn changes_something(case: &Case<'_>, step: usize) -> bool {
    let request = case.watched[step].heard.as_ref().map(|said| &said.request);
    let mut effects = case.episodes.events(step).iter().flat_map(|event| case.effects(*event));
    effects.any(|it| it.is_notable() && it.said.is_none_or(|said| Some(&said.text) != request))
}

/// Keeps the first `most` steps of each kind, so that retries do not fill the screen.
fn distinct(case: &Case<'_>, mut steps: Vec<usize>, most: usize) -> Vec<usize> {
    let mut counts = BTreeMap::<String, usize>::new();
    steps.retain(|step| *counts.entry(case.kind(*step)).and_modify(|count| *count += 1).or_default() < most);
    steps
}

/// The steps that keep recurring with the same message, and only send.
fn polls(case: &Case<'_>, ranked: &[usize]) -> BTreeSet<usize> {
    let mut alike = BTreeMap::<_, Vec<usize>>::new();
    for &step in ranked.iter().filter(|step| !case.is_evidence(**step)) {
        let (event, watched) = (&case.run.events[step], &case.watched[step]);
        let message = watched.heard.as_ref().map_or(&watched.message, |said| &said.text);
        let is_idle = |event: &usize| {
            let is_empty_send = |deed: &Deed| match deed {
                Deed::Send { fate: Some(fate), .. } => {
                    case.run.events[*fate].what == What::Deliver && !case.subject.is_in(&case.watched[*fate].message)
                }
                _ => false,
            };
            case.watched[*event].inner.is_empty()
                && case.effects(*event).all(|it| !it.is_notable() || is_empty_send(&it.effect.deed))
        };
        let is_unchanged = watched.is_program || watched.state.is_some() && watched.changes.is_empty();
        if matches!(event.what, What::Deliver | What::Timer)
            && is_unchanged
            && !case.subject.is_in(message)
            && case.episodes.events(step).iter().all(is_idle)
        {
            alike.entry((event.process, message, watched.timer_name(), event.effects.len())).or_default().push(step);
        }
    }
    alike.into_values().filter(|steps| steps.len() >= POLLS_LEAST).flatten().collect()
}

/// The step of the first fault that the nearest passing run was spared.
pub(super) fn deciding_fault(failing: &Run, passing: &Run) -> Option<usize> {
    if failing.verdict.seed != passing.verdict.seed {
        return None;
    }
    let kept = BTreeSet::from_iter(passing.windows.iter().map(|window| (window.slot, window.occurrence)));
    let met =
        BTreeMap::from_iter(passing.events.iter().filter_map(|it| Some((it.message.as_ref()?.identity, it.met.len()))));
    let window = failing.events.iter().find_map(|event| {
        let is_gone =
            |window: &usize| !kept.contains(&(failing.windows[*window].slot, failing.windows[*window].occurrence));
        let is_spared =
            event.message.as_ref().and_then(|it| met.get(&it.identity)).is_some_and(|met| *met < event.met.len());
        event.window.filter(is_gone).or(event.met.last().copied().filter(|_| is_spared))
    })?;
    let crash = failing.events.iter().position(|event| event.what == What::Crash && event.met.contains(&window));
    Some(crash.unwrap_or(failing.windows[window].event))
}
