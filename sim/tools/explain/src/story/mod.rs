//! Tells a failure as the steps that led to it.
//!
//! `watch` repeats the run, collects the notes of each event as `watched`, and compares each actor's `state` before and after them.
//! `ids` finds the verdict's `subject` among their `mentions`. `rank` chooses the steps, and `trail` puts the subject's first.
//! `words` and `program` phrase them, and `screen` lays them out.
//! [`text`] has the rest of a [`Report`].

mod captions;
mod case;
mod conversations;
mod details;
mod episode;
mod ids;
mod mentions;
mod program;
mod rank;
mod repeats;
mod screen;
mod stall;
mod state;
mod step;
mod subject;
mod trail;
mod transcript;
mod watch;
mod watched;
mod words;

pub(crate) use captions::Caption;
pub use details::{look, places, text, text_around};
pub use mentions::fuzz_mentions;
pub use trail::SHOWN;
pub use transcript::{Divergence, Transcript};

use crate::debug_text;
use crate::model::shortened;
use crate::report::Report;
use case::Case;
use contract::Time;
use episode::Episodes;
use scenario::engine::{End, Phase};
use scenario::places::{Place, Symbols};
use scenario::units::counted;
use scenario::{Blame, Drawn, Registry, Scenario, Unsimulated};
use screen::Room;
use serde_json::{Value, json};
use step::Step;
use subject::Subject;
use trail::Trail;
use watched::Watched;

/// A step with the subject gets this many more lines than the others.
const SUBJECT_LINES: usize = 2;
/// The lines that the steps on one screen share.
const SCREEN_LINES: usize = 40;
const WAITS_SHOWN: usize = 6;
/// The steps in the full text and on the page.
const STEPS_MAX: usize = 100;
/// Characters of a state on the page.
const STATE_CHARS: usize = 20_000;
/// Lines of code before and after a place on the page.
const CODE_LINES: u32 = 7;

/// The steps that led to a failure. It has none if the run passed.
#[derive(Default)]
pub struct Story {
    /// The most relevant steps, oldest first.
    steps: Vec<Step>,
    /// The events of all steps, the most relevant first.
    ranked: Vec<usize>,
    watched: Vec<Watched>,
    episodes: Episodes,
    subject: Subject,
    trail: Trail,
    is_application: bool,
    /// The number of steps on the screen, if that is not [`SHOWN`].
    shown: Option<usize>,
    /// What the system keeps doing, if it has stalled.
    repeats: Option<Vec<String>>,
    /// Where a lost value was last seen.
    last_seen: Option<String>,
    /// Who has lost it, if its messages tell.
    fate: Option<String>,
    /// Where the threads and tasks of programs wait at the end of a stall.
    waits: Vec<String>,
    /// A gap can cause a failure long after its step, which then ranks too low to be shown.
    unsimulated: Vec<Unsimulated>,
    first_watched: u64,
    blame: Option<Blame>,
    copied_at: Option<Time>,
    /// The commit that the run was compared with, and where it differs.
    since: Option<(String, Option<Divergence>)>,
}

impl Story {
    /// The story of the run that `report` is about.
    pub fn new(report: &Report, scenario: &Scenario, registry: &Registry, drawn: &Drawn) -> Story {
        let mut story = Story::default();
        if !report.failing.verdict.failed() {
            return story;
        }
        let mut course = report.take_course(scenario, registry, drawn);
        story.blame = course.end.blame();
        story.unsimulated = course.end.unsimulated().to_vec();
        story.copied_at = course.check().map(|check| check.at);
        story.first_watched = watch::first_event(&course, &report.failing);
        (story.watched, story.subject) =
            watch::watch(&course, scenario, registry, drawn, &report.failing, story.first_watched);
        story.episodes = Episodes::new(&report.failing, &story.watched);
        if !report.failing.has_evidence() {
            story.waits = watch::waits(&course);
        }
        let is_stall = *course.end.phase() == Phase::Over(End::NotConverged);
        if is_stall {
            story.repeats = Some(repeats::repeats(course.end.world_mut(), &report.failing));
        }
        story.is_application = scenario.kind.is_application();
        let ranked = rank::ranked(&story.case(report));
        story.trail = Trail::new(&story.case(report), &ranked);
        let deciding = report.passing.as_ref().and_then(|passing| trail::deciding_fault(&report.failing, &passing.run));
        story.ranked = story.trail.reorder(&story.case(report), &ranked, deciding);
        // The other steps of an application are about other orders, and would only distract.
        story.shown = story.trail.length(&story.ranked, deciding).filter(|_| story.is_application);
        if is_stall || course.end.judge.violation().is_some_and(|violation| violation.loss) {
            story.last_seen = story.trail.last_seen(&story.case(report));
        }
        story.fate = course.end.judge.fate_of_step().map(|sentence| format!("{sentence}."));
        story.build_steps(report);
        story
    }

    /// Whose fault the failure is.
    pub fn blame(&self) -> Option<Blame> {
        self.blame
    }

    /// The whole report as text, with this story after the verdict.
    pub fn whole_text(&self, report: &Report) -> String {
        details::text_with_replay(report, &self.lines(report), &report.failing.verdict.replay())
    }

    fn case<'a>(&'a self, report: &'a Report) -> Case<'a> {
        Case {
            run: &report.failing,
            slice: &report.slice,
            watched: &self.watched,
            episodes: &self.episodes,
            subject: &self.subject,
            is_application: self.is_application,
        }
    }

    fn build_steps(&mut self, report: &Report) {
        let case = self.case(report);
        let mut symbols = Symbols::default();
        let suspects = program::suspect_files(&case);
        let ranked = self.ranked.iter().zip(1..=STEPS_MAX);
        let mut steps: Vec<Step> =
            ranked.map(|(event, rank)| Step::new(&case, *event, rank, &suspects, &mut symbols)).collect();
        steps.sort_by_key(|step| step.event);
        self.steps = steps;
    }

    /// What the events did, for a comparison in another build.
    pub fn transcript(&self, report: &Report) -> Transcript {
        Transcript::new(&report.failing, &self.watched, self.copied_at, self.first_watched)
    }

    /// Adds the result of a comparison with `commit`. The event that differs becomes the first step in rank.
    pub fn compared(&mut self, report: &Report, commit: &str, divergence: Option<Divergence>) {
        if let Some(event) = divergence.as_ref().and_then(|it| report.failing.index(it.event)) {
            let event = self.episodes.first(event);
            self.ranked.retain(|other| *other != event);
            self.ranked.insert(0, event);
            self.build_steps(report);
        }
        self.since = Some((commit.to_owned(), divergence));
    }

    /// The most relevant steps, on one screen.
    pub fn screen(&self, report: &Report) -> Vec<String> {
        self.laid_out(report, SHOWN).0
    }

    /// Up to a hundred steps, with all of their changes and actions.
    pub fn lines(&self, report: &Report) -> Vec<String> {
        self.laid_out(report, STEPS_MAX).0
    }

    /// The lines for the steps up to a rank, and for each of those steps the number of its last line.
    fn laid_out(&self, report: &Report, most: usize) -> (Vec<String>, Vec<(usize, usize)>) {
        let last_rank = self.shown.filter(|_| most == SHOWN).unwrap_or(most);
        let shown: Vec<&Step> = self.steps.iter().filter(|step| step.rank <= last_rank).collect();
        if shown.is_empty() {
            return Default::default();
        }
        let fitted =
            |line: String| screen::cut(&screen::printable(&report.failing.mask.applied_to(line)), screen::WIDTH);
        let mut lines = Vec::from_iter(self.repeat_lines().into_iter().map(fitted));
        lines.push(format!("{} (~ changed, > did, ! went wrong):", self.heading(shown.len())));
        let laid_out = |step: &Step, room: Room| screen::lines(step, &report.failing, &self.subject, room);
        let size = |usual: usize| shown.iter().map(|step| laid_out(step, self.room(step, usual)).len()).sum::<usize>();
        let usual = (1..=SCREEN_LINES).take_while(|usual| size(*usual) <= SCREEN_LINES).last().unwrap_or(1);
        let mut ends = Vec::new();
        for step in &shown {
            lines.extend(laid_out(step, if most == SHOWN { self.room(step, usual) } else { Room::Unlimited }));
            ends.push((step.event, lines.len()));
        }
        lines.extend(self.other_names().map(fitted));
        lines.extend(self.subject.caveat());
        lines.extend(self.last_seen.as_deref().map(screen::printable));
        let waits = self.waits.iter().take(if most == SHOWN { WAITS_SHOWN } else { usize::MAX });
        lines.extend(waits.map(|wait| format!("In the end, {}", screen::printable(wait))));
        if most == SHOWN && self.waits.len() > WAITS_SHOWN {
            lines.push(format!("`--text` has {} more.", self.waits.len() - WAITS_SHOWN));
        }
        lines.extend(self.unsimulated.iter().map(|gap| screen::printable(&format!("Not simulated: {gap}"))));
        lines.extend(self.comparison().into_iter().map(fitted));
        lines.extend(self.fate.clone());
        report.failing.mask.apply(&mut lines);
        (lines, ends)
    }

    fn repeat_lines(&self) -> Vec<String> {
        let Some(repeats) = &self.repeats else { return Vec::new() };
        if repeats.is_empty() {
            return vec!["No fact, error or exit repeats at the end.".to_owned()];
        }
        let lines = repeats.iter().map(|line| format!("  {line}"));
        ["What still repeats at the end:".to_owned()].into_iter().chain(lines).collect()
    }

    /// Names the aliases that stand for the subject in some step.
    fn other_names(&self) -> Option<String> {
        let is_shown = |alias: &&str| self.steps.iter().flat_map(Step::texts).any(|text| text.contains(*alias));
        let aliases = Vec::from_iter(self.subject.aliases().filter(is_shown));
        let title = self.subject.title().filter(|_| !aliases.is_empty())?;
        Some(format!("{title} travels with {}.", aliases.join(" and ")))
    }

    /// The room of a step if an ordinary one has `usual` lines.
    fn room(&self, step: &Step, usual: usize) -> Room {
        Room::Lines(match step.is_program {
            true if self.trail.steps.contains(&step.event) => usual.min(screen::PROGRAM_LINES) + SUBJECT_LINES,
            true if self.trail.steps.is_empty() => usual.clamp(3, screen::PROGRAM_LINES),
            true => usual.min(2),
            false if step.has_subject(&self.subject) => usual + SUBJECT_LINES,
            false => usual,
        })
    }

    fn heading(&self, shown: usize) -> String {
        match self.ranked.len() {
            all if all == shown => format!("The story has {}", counted(all, "step")),
            all => format!("The {shown} most relevant of {all} steps"),
        }
    }

    fn comparison(&self) -> Vec<String> {
        match &self.since {
            None => Vec::new(),
            Some((commit, None)) => vec![format!("At {commit}, every event up to the failure is the same.")],
            Some((commit, Some(Divergence { event, failing, other }))) => vec![
                format!("Event {event} is the first that differs from {commit}:"),
                format!("  then: {other}"),
                format!("  now:  {failing}"),
            ],
        }
    }

    /// The story for programs. `line` is where a step ends on the screen, or else in the full text.
    pub fn json(&self, report: &Report) -> Value {
        let run = &report.failing;
        let ends = [self.laid_out(report, SHOWN).1, self.laid_out(report, STEPS_MAX).1].concat();
        let step = |step: &Step| {
            let event = &run.events[step.event];
            json!({
                "event": event.number, "rank": step.rank, "at": event.at, "who": step.who, "what": step.what,
                "changes": step.changes, "actions": step.actions,
                "place": step.place.as_ref().map(|it| json!({"file": it.file, "line": it.line, "function": it.function})),
                "line": ends.iter().find(|(event, _)| *event == step.event).map(|(_, line)| line),
            })
        };
        json!({
            "shown": self.shown.unwrap_or(SHOWN),
            "waits": self.waits,
            "repeats": self.repeats.as_deref().unwrap_or_default(),
            "last_seen": self.last_seen,
            "fate": self.fate,
            "guess": self.subject.caveat(),
            "steps": self.steps.iter().map(step).collect::<Vec<_>>(),
            "ranked": self.ranked.iter().map(|event| run.events[*event].number).collect::<Vec<_>>(),
            "since": self.since.as_ref().map(|(commit, divergence)| json!({"commit": commit, "divergence": divergence})),
        })
    }

    /// A caption for each event; none if the run passed.
    pub(crate) fn captions(&self, report: &Report) -> Vec<Caption> {
        captions::of(&self.case(report))
    }

    /// The story with states and source code. Events are referenced by their index.
    pub(crate) fn page_data(&self, report: &Report) -> Value {
        let place = |it: &Place| json!({"file": it.file, "line": it.line, "function": it.function, "code": it.around(CODE_LINES)});
        let step = |step: &Step| {
            let state = self.watched[step.event].state.as_deref().map(|it| debug_text::readable(it, &report.failing));
            json!({
                "event": step.event, "events": self.episodes.events(step.event), "rank": step.rank, "who": step.who, "what": step.what, "changes": step.changes,
                "actions": step.actions, "place": step.place.as_ref().map(place),
                "details": step.actions.iter().map(|it| it.weight == words::Weight::Detail).collect::<Vec<_>>(),
                "places": step.places.iter().map(|it| it.as_ref().map(|it| format!("{}:{}", it.file, it.line))).collect::<Vec<_>>(),
                "state": state.map(|state| shortened(&debug_text::indented(&state, 48), STATE_CHARS)),
            })
        };
        let differs = self.since.as_ref().and_then(|(_, divergence)| report.failing.index(divergence.as_ref()?.event));
        let differs = differs.map(|event| self.episodes.first(event));
        let remarks =
            Vec::from_iter([self.other_names(), self.subject.caveat(), self.last_seen.clone()].into_iter().flatten());
        json!({
            "shown": self.shown.unwrap_or(SHOWN), "count": self.ranked.len(), "notes": ([self.repeat_lines(), remarks, self.waits.clone(), self.comparison(), Vec::from_iter(self.fate.clone())].concat()), "differs": differs,
            "steps": self.steps.iter().map(step).collect::<Vec<_>>(),
        })
    }
}
