//! Finds where two runs first diverge by comparing them event by event. If that is a timer, which explains nothing, it
//! finds the next difference that does explain something.

use crate::causes::{Near, Slice};
use crate::debug_text::{VALUE_CHARS, readable};
use crate::model::{Deed, Effect, Event, Run, WAKE_UP};
use contract::Time;
use contract::report::{Input, Turn};
use contract::timer::Alarm;
use kernel::What;

/// A difference between a failing run and another one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Difference {
    /// Time of the earlier of the two events, in nanoseconds.
    pub at: u64,
    /// The failing run's event; `None` if that run has ended.
    pub here: Option<usize>,
    /// The other run's event; `None` if there is none left.
    pub there: Option<usize>,
    /// What differs.
    pub part: Part,
    /// The failing run's side, in words.
    pub here_says: String,
    /// The other run's side, in words.
    pub there_says: String,
    /// Whether the runs diverged before this, in something that explains nothing.
    pub later: bool,
}

/// What differs between two runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Part {
    /// Another event comes next.
    NextEvent,
    /// The event comes at another time.
    Time,
    /// It has another content.
    Content,
    /// Only one of the events has a cause.
    Cause,
    /// One run is over.
    End,
    /// The handlers make different disk calls.
    DiskCall,
    /// They send different messages.
    Message,
    /// They state different facts.
    Fact,
    /// They differ in something else.
    Effects,
}

impl Part {
    /// What a report calls it.
    pub fn name(self) -> &'static str {
        match self {
            Part::NextEvent => "next event",
            Part::Time => "time",
            Part::Content => "content",
            Part::Cause => "cause",
            Part::End => "end",
            Part::DiskCall => "disk call",
            Part::Message => "message sent",
            Part::Fact => "fact stated",
            Part::Effects => "what the handler did",
        }
    }
}

impl Difference {
    /// How a report refers to it.
    pub fn which(&self) -> &'static str {
        if self.later { "the first difference that explains something" } else { "the first difference" }
    }
}

/// The difference that explains most: the first one, unless it is only in a timer or in how long something took.
pub fn most_relevant(here: &Run, there: &Run, slice: &Slice) -> Option<Difference> {
    let first = first(here, there)?;
    let is_timer = |run: &Run, event: Option<usize>| event.is_none_or(|event| run.events[event].what == What::Timer);
    let of_timers = is_timer(here, first.here) && is_timer(there, first.there);
    if first.part != Part::Time && !(of_timers && matches!(first.part, Part::NextEvent | Part::Content | Part::Cause)) {
        return Some(first);
    }
    let pairs = (0..here.processes.len()).filter_map(|process| first_in_process(here, there, process, slice));
    let most = pairs.min_by_key(|(weight, (one, _))| (std::cmp::Reverse(*weight), *one));
    let Some((_, (one, two))) = most else { return Some(first) };
    let same = two.filter(|two| same_kind(here, one, there, *two));
    let differs = same.and_then(|two| differ_in_deeds(here, one, there, two));
    let there_says = two.map_or("nothing more".to_owned(), |two| event_words(there, two));
    let (part, here_says, there_says) = differs.unwrap_or((Part::NextEvent, event_words(here, one), there_says));
    Some(Difference { at: here.events[one].at, here: Some(one), there: two, part, here_says, there_says, later: true })
}

/// The first event of a process that goes differently in the other run, ignoring time, and how much that explains.
fn first_in_process(here: &Run, there: &Run, process: usize, slice: &Slice) -> Option<(u32, (usize, Option<usize>))> {
    let of = |run: &Run| -> Vec<usize> {
        let wanted =
            |event: &usize| run.events[*event].process == Some(process) && run.events[*event].what != What::Timer;
        (0..run.events.len()).filter(wanted).collect()
    };
    let ours = of(here);
    let theirs = of(there);
    let mut pairs = ours.into_iter().enumerate().map(|(place, one)| (one, theirs.get(place).copied()));
    let differs = |one: usize, two: Option<usize>| {
        two.is_none_or(|two| !same_kind(here, one, there, two) || differ_in_deeds(here, one, there, two).is_some())
    };
    let (one, two) = pairs.find(|(one, two)| differs(*one, *two))?;
    if slice.near[one] < Near::Direct {
        return None;
    }
    let event = &here.events[one];
    let failed = matches!(event.what, What::Drop | What::Crash | What::Halt)
        || event.effects.iter().any(|effect| effect.error().is_some());
    let weight = if failed { 2 } else { u32::from(!event.met.is_empty()) };
    Some((weight, (one, two)))
}

/// Whether two events are of the same kind, ignoring time and content.
fn same_kind(here: &Run, one: usize, there: &Run, two: usize) -> bool {
    let of = |run: &Run, event: usize| {
        let event = &run.events[event];
        (event.what, event.message.as_ref().map(|message| (message.from, run.kinds[message.kind])))
    };
    of(here, one) == of(there, two)
}

/// The first effect in which two handlers differ, ignoring time, with both sides in words.
fn differ_in_deeds(here: &Run, one: usize, there: &Run, two: usize) -> Option<(Part, String, String)> {
    let words = |run: &Run, event: usize| -> Vec<String> {
        run.events[event].effects.iter().map(|effect| effect.words(run)).collect()
    };
    let ours = words(here, one);
    let theirs = words(there, two);
    let place = (0..ours.len().max(theirs.len())).find(|place| ours.get(*place) != theirs.get(*place))?;
    let said = |words: &[String], run: &Run, event: usize| {
        let words = words.get(place).map_or("nothing more", String::as_str);
        format!("{}: {words} at {}", run.place(&run.events[event]), Time(run.events[event].at))
    };
    let part = part_of(here.events[one].effects.get(place).or(there.events[two].effects.get(place)));
    Some((part, said(&ours, here, one), said(&theirs, there, two)))
}

/// The first difference in what processes did and what happened to them. The beginning or end of a fault does not count
/// by itself; its effect on a process does.
pub fn first(here: &Run, there: &Run) -> Option<Difference> {
    let of_processes = |run: &Run| {
        let wanted = |index: &usize| !matches!(run.events[*index].what, What::Strike | What::Relief);
        (0..run.events.len()).filter(wanted).collect::<Vec<usize>>()
    };
    let ours = of_processes(here);
    let theirs = of_processes(there);
    for place in 0..ours.len().max(theirs.len()) {
        let one = ours.get(place).copied();
        let two = theirs.get(place).copied();
        let found = match (one, two) {
            (Some(one), Some(two)) => differ(here, one, there, two),
            (Some(one), None) => Some((Part::End, event_words(here, one), "it is over".to_owned())),
            (None, Some(two)) => Some((Part::End, "it is over".to_owned(), event_words(there, two))),
            (None, None) => None,
        };
        if let Some((part, here_says, there_says)) = found {
            let times = [one.map(|one| here.events[one].at), two.map(|two| there.events[two].at)];
            let at = times.into_iter().flatten().min().unwrap_or_default();
            return Some(Difference { at, here: one, there: two, part, here_says, there_says, later: false });
        }
    }
    None
}

/// The first part in which two events differ, with both sides in words.
fn differ(here: &Run, one: usize, there: &Run, two: usize) -> Option<(Part, String, String)> {
    let a = &here.events[one];
    let b = &there.events[two];
    let sender = |event: &Event| event.message.as_ref().and_then(|message| message.from);
    let parts = [
        (Part::NextEvent, a.what != b.what || a.process != b.process || sender(a) != sender(b)),
        (Part::Time, a.at != b.at),
        (Part::Content, a.digest != b.digest && a.what != What::Drop),
        (Part::Cause, a.cause.is_some() != b.cause.is_some()),
    ];
    if let Some((part, _)) = parts.into_iter().find(|(_, differs)| *differs) {
        return Some((part, event_words(here, one), event_words(there, two)));
    }
    for place in 0..a.effects.len().max(b.effects.len()) {
        let mine = a.effects.get(place);
        let other = b.effects.get(place);
        let same = match (mine, other) {
            (Some(mine), Some(other)) => same_effect(mine, other),
            _ => false,
        };
        if !same {
            let words = |run: &Run, effect: Option<&Effect>| {
                let Some(effect) = effect else { return "nothing more".to_owned() };
                let time = effect.until.checked_sub(effect.at).filter(|time| *time > 0);
                let took = time.map_or_default(|time| format!(", in {}", rounded(time)));
                format!("{} at {}{took}", effect.words(run), Time(effect.at))
            };
            return Some((part_of(mine.or(other)), words(here, mine), words(there, other)));
        }
    }
    None
}

/// What a handler did differently in the failing run, or the sending of the message that differs.
pub fn deed<'r>(here: &'r Run, there: &Run, found: &Difference) -> Option<&'r Effect> {
    let one = found.here?;
    let two = found.there?;
    let event = &here.events[one];
    let others = &there.events[two].effects;
    if matches!(found.part, Part::NextEvent | Part::Time | Part::Content | Part::Cause) {
        let sends = |effect: &&Effect| matches!(effect.deed, Deed::Send { fate, .. } if fate == Some(one));
        return here.events[event.cause?].effects.iter().find(sends);
    }
    let mut mine = event.effects.iter().enumerate();
    mine.find(|(nth, mine)| others.get(*nth).is_none_or(|other| !same_effect(mine, other))).map(|(_, mine)| mine)
}

fn same_effect(one: &Effect, two: &Effect) -> bool {
    let same_deed = match (&one.deed, &two.deed) {
        (Deed::Send { identity: a, .. }, Deed::Send { identity: b, .. }) => a == b,
        (Deed::Disk(a), Deed::Disk(b)) => {
            (a.until, &a.operation, &a.target, a.outcome, a.missing)
                == (b.until, &b.operation, &b.target, b.outcome, b.missing)
        }
        (Deed::Fact { text: a, .. }, Deed::Fact { text: b, .. }) => a == b,
        _ => false,
    };
    same_deed && one.at == two.at && one.taken_back == two.taken_back
}

fn part_of(effect: Option<&Effect>) -> Part {
    match effect.map(|effect| &effect.deed) {
        Some(Deed::Disk(_)) => Part::DiskCall,
        Some(Deed::Send { .. }) => Part::Message,
        Some(Deed::Fact { .. }) => Part::Fact,
        None => Part::Effects,
    }
}

/// An event in words, with its place and time.
pub fn event_words(run: &Run, index: usize) -> String {
    let event = &run.events[index];
    format!("{} {} at {}", run.actor(event), phrase(run, event), Time(event.at))
}

/// What happened, phrased to follow the name of the place.
pub fn phrase(run: &Run, event: &Event) -> String {
    let met =
        |event: &Event| event.met.iter().map(|window| run.windows[*window].name(run)).collect::<Vec<_>>().join(", ");
    let message = |verb: &str| match &event.message {
        Some(message) => format!("{verb} {} from {}", run.kinds[message.kind], run.process_name(message.from)),
        None => format!("{verb} a message"),
    };
    let way = || event.message.as_ref().map(|message| rounded(event.at.saturating_sub(message.sent)));
    let is_action = event.window.is_some_and(|window| run.windows[window].action().is_some());
    let window = event.window.map_or_default(|window| run.windows[window].name(run));
    match event.what {
        What::Timer if let Some(turn) = event.turn() => turn_phrase(run, event, turn, ""),
        What::Deliver => format!("{} after {}{}", message("receives"), way().unwrap_or_default(), delayed(run, event)),
        What::Drop if !event.met.is_empty() => format!("{}: {}", message("never gets"), met(event)),
        What::Drop if event.process.is_some() => format!("{}: it is down", message("never gets")),
        What::Drop => message("never gets"),
        What::Refuse => format!("refuses the message: {}", event.text),
        What::Timer if event.tag == Alarm::CHILD_CRASH => "has a child that crashes".to_owned(),
        What::Timer if event.tag == Alarm::NOTICE => "gets a notice from its machine".to_owned(),
        What::Timer if event.tag >= Alarm::NEXT_JOB => "goes on".to_owned(),
        What::Timer if event.tag == WAKE_UP => "wakes up".to_owned(),
        What::Timer => format!("timer {} fires", event.tag),
        What::Boot => format!("starts for the {} time", ordinal(event.tag)),
        What::Halt if event.text.is_empty() => "is stopped".to_owned(),
        What::Halt => format!("halts: {}", event.text),
        What::Crash => {
            let by = met(event);
            if by.is_empty() { "is killed".to_owned() } else { format!("is killed by {by}") }
        }
        What::Strike if is_action && event.tag == 0 => format!("a step of {window}"),
        What::Strike if is_action => format!("is due for {window}"),
        What::Relief if is_action => format!("the operator has finished {window}"),
        What::Strike => format!("fault begins: {window}"),
        What::Relief => format!("fault ends: {window}"),
    }
}

/// The same for a child or an entity. `how` follows the sender of its message.
pub(crate) fn turn_phrase(run: &Run, event: &Event, turn: &Turn, how: &str) -> String {
    let value = |text: &str| run.quote(readable(text, run), VALUE_CHARS);
    match &turn.input {
        Input::Own(words) => value(words),
        Input::Chore(words) => (*words).to_owned(),
        Input::Message { from, sender, protocol, text } => {
            let from = Some(from.0 as usize).filter(|from| *from < run.processes.len());
            let sender = Some(&**sender).filter(|it| !it.is_empty()).or_else(|| sender_of(run, event, from));
            let sender = run.actor_name(from, sender.unwrap_or_default());
            format!("hears from {sender}{how}: {}", with_request(value(text), protocol))
        }
    }
}

/// Adds to a reply what it answers.
pub(crate) fn with_request(text: String, protocol: &str) -> String {
    match protocol.strip_suffix(".answer") {
        Some(request) => format!("{text} (reply to {})", request.split('/').next().unwrap_or(request)),
        None => text,
    }
}

/// The child or the entity of the process `from` that has sent the message of an event.
fn sender_of<'r>(run: &'r Run, event: &Event, from: Option<usize>) -> Option<&'r str> {
    let cause =
        event.cause.map(|cause| &run.events[cause]).filter(|it| event.message.is_some() && it.process == from)?;
    let is_send = |it: &Effect| matches!(it.deed, Deed::Send { fate, .. } if fate == run.index(event.number));
    let sent = cause.effects.iter().position(is_send)?;
    cause.turns.iter().rfind(|(before, _)| *before <= sent).map(|(_, turn)| &*turn.actor)
}

/// The network faults that affected a message that arrived.
fn delayed(run: &Run, event: &Event) -> String {
    let of_messages = event.met.iter().map(|window| &run.windows[*window]).filter(|it| it.affects_messages());
    let names: Vec<String> = of_messages.map(|window| window.name(run)).collect();
    if names.is_empty() { String::new() } else { format!(", with {}", names.join(", ")) }
}

/// A duration rounded to three digits.
pub fn rounded(nanos: u64) -> String {
    let (unit, name) = match nanos {
        0..1_000 => return format!("{nanos} ns"),
        1_000..1_000_000 => (1e3, "us"),
        1_000_000..1_000_000_000 => (1e6, "ms"),
        _ => (1e9, "s"),
    };
    let value = nanos as f64 / unit;
    let digits = if value >= 100.0 { 0 } else { 1 + usize::from(value < 10.0) };
    format!("{value:.digits$} {name}")
}

fn ordinal(number: u32) -> String {
    let ending = match (number % 100, number % 10) {
        (11..=13, _) => "th",
        (_, 1) => "st",
        (_, 2) => "nd",
        (_, 3) => "rd",
        _ => "th",
    };
    format!("{number}{ending}")
}

#[cfg(test)]
mod tests {
    use super::{ordinal, rounded};

    #[test]
    fn durations_have_three_digits() {
        let shown: Vec<String> = [7, 1_234, 56_789, 123_456_789, 1_962_525_000].map(rounded).into();
        assert_eq!(shown, ["7 ns", "1.23 us", "56.8 us", "123 ms", "1.96 s"]);
    }

    #[test]
    fn ordinals_have_their_endings() {
        let shown: Vec<String> = [1, 2, 3, 4, 11, 12, 21, 112, 123].map(ordinal).into();
        assert_eq!(shown, ["1st", "2nd", "3rd", "4th", "11th", "12th", "21st", "112th", "123rd"]);
    }
}
