//! What a story knows about each event beyond the model of the run: states, packets, output and lost writes.

use super::state::Change;
use super::subject::Subject;
use crate::model::{Event, Run, TEXT_MAX};
use contract::machine::Notice;
use contract::plan::Plan;
use contract::report::{PacketKind, ProcessEvent, Style, TAG, TcpSegment, TimerView};
use contract::{Fact, Payload};
use kernel::{Discarded, DiskCall, FaultKind, Note, What};
use scenario::application_readers::traceback::is_warning;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// What one event of the run carried and caused.
#[derive(Clone, Debug, Default)]
pub(super) struct Watched {
    /// For a restart, the differences from the state before it.
    pub changes: Vec<Change>,
    /// The actor's state afterwards.
    pub state: Option<Arc<str>>,
    /// The timer that fired.
    pub timer: Option<TimerView>,
    pub timers_set: Vec<TimerView>,
    /// The address of the function that handled it.
    pub handler: Option<usize>,
    /// Whether a hosted program handled it.
    pub is_program: bool,
    /// Whether the framework's driver of a client handled the event.
    pub is_driver: bool,
    /// The message in [`Style::Story`].
    pub message: String,
    pub packet: Option<PacketKind>,
    pub notice: Option<Notice>,
    /// What happened inside the process, each with the number of effects before it.
    pub inner: Vec<(usize, ProcessEvent)>,
    /// The calls that a power loss undid, latest first.
    pub lost: Vec<LostCall>,
    /// The TCP packet that arrived and those that were sent, which are decoded into `heard` and `said`.
    pub arrived: Option<TcpSegment>,
    pub segments: BTreeMap<usize, TcpSegment>,
    pub heard: Option<PacketText>,
    pub said: BTreeMap<usize, PacketText>,
    /// The writes that have the subject, each with the number of its occurrences.
    pub subject_writes: BTreeMap<usize, usize>,
    /// The writes that hold entries of a log.
    pub stored: BTreeMap<usize, Stored>,
    pub facts: Vec<Fact>,
    pub about: About,
    /// The slots in which it has the subject.
    pub subject_slots: BTreeSet<usize>,
}

/// Whose id an event has.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum About {
    #[default]
    Nothing,
    /// Only others of the subject's kind, such as other orders.
    Another,
    Subject,
}

/// The entries in one write to a log.
#[derive(Clone, Debug, Default)]
pub(super) struct Stored {
    pub log: &'static str,
    pub entries: Vec<String>,
}

/// What a packet says.
#[derive(Clone, Debug, Default)]
pub(super) struct PacketText {
    /// The text is empty if the packet completes no request or reply.
    pub text: String,
    pub has_subject: bool,
    /// Whether the protocol is known. Only then are the other fields set.
    pub is_decoded: bool,
    pub is_reply: bool,
    pub is_database: bool,
    /// Whether the same request was sent on this connection before, as a poll is.
    pub is_repeated: bool,
    /// The latest request before a reply.
    pub request: String,
}

#[derive(Clone, Debug)]
pub(super) struct LostCall {
    /// The event that made the call, and the call's position among its effects.
    pub event: usize,
    pub effect: usize,
    pub call: DiskCall,
    pub change: Discarded,
}

impl Watched {
    /// The user's name for the timer that fired.
    pub fn timer_name(&self) -> Option<&str> {
        self.timer.as_ref()?.name.as_deref()
    }

    pub fn begins_step(&self) -> bool {
        self.inner.iter().any(|(_, event)| matches!(event, ProcessEvent::Step { .. }))
    }

    pub fn is_preempted(&self) -> bool {
        self.inner.iter().any(|(_, event)| matches!(event, ProcessEvent::Preempted(_)))
    }

    pub fn has_expired(&self) -> bool {
        self.inner.iter().any(|(_, event)| *event == ProcessEvent::RequestExpired)
    }

    pub fn is_handshake(&self) -> bool {
        self.packet == Some(PacketKind::Control) || self.heard.as_ref().is_some_and(|said| said.text.is_empty())
    }

    /// Whether a packet that arrived or was sent has the subject.
    pub fn carries_subject(&self) -> bool {
        self.heard.iter().chain(self.said.values()).any(|said| said.has_subject)
    }

    pub fn prints(&self, subject: &Subject) -> bool {
        self.inner.iter().any(|(_, event)| matches!(event, ProcessEvent::Output(bytes) if subject.is_in(bytes)))
    }

    /// The lines of a program's output that report a problem.
    pub fn warnings(&self) -> Vec<String> {
        let mut warnings = Vec::new();
        for (_, event) in &self.inner {
            let ProcessEvent::Output(bytes) = event else { continue };
            warnings.extend(String::from_utf8_lossy(bytes).lines().filter(|line| is_warning(line)).map(str::to_owned));
        }
        warnings
    }
}

/// Adds its notes to the last event of `all`.
pub(super) fn add_notes(all: &mut [Watched], run: &Run, plan: &Plan, subject: &mut Subject, notes: Vec<Note>) {
    let index = all.len() - 1;
    let mut effects = 0;
    let mut unwritten = Stored::default();
    let own = run.events[index].process.map(|process| &plan.processes[process].blueprint);
    for note in notes {
        let watched = &mut all[index];
        match note {
            Note::Message { payload, .. } => {
                watched.packet = own.and_then(|own| own.packet_kind(&*payload));
                watched.arrived = own.and_then(|own| own.tcp_segment(&*payload));
                watched.message = message_text(&*payload, run);
            }
            Note::SentPayload(payload) => {
                watched.segments.extend(own.and_then(|own| Some((effects - 1, own.tcp_segment(&*payload)?))));
            }
            Note::Entries { log, entries } => {
                // A new file collects the entries of several calls, and may never get them.
                if unwritten.log != log {
                    unwritten = Stored { log, entries: Vec::new() };
                }
                unwritten.entries.extend(entries);
            }
            Note::Written(bytes) => {
                if !unwritten.entries.is_empty() {
                    watched.stored.insert(effects - 1, std::mem::take(&mut unwritten));
                }
                if let count @ 1.. = subject.positions(&bytes).count() {
                    watched.subject_writes.insert(effects - 1, count);
                }
            }
            Note::Notice(notice) => watched.notice = Some(notice),
            Note::Fact { fact, .. } => {
                watched.facts.push(fact);
                effects += 1;
            }
            Note::Sent { .. } | Note::Disk(_) => effects += 1,
            Note::Process(event) => match (watched.inner.last_mut(), event) {
                // A program may write one line, and even one character, in several calls.
                (Some((_, ProcessEvent::Output(line))), ProcessEvent::Output(more)) if !line.ends_with(b"\n") => {
                    line.extend(more);
                }
                (_, event) => watched.inner.push((effects, event)),
            },
            Note::PowerLoss { node, discarded, .. } => attribute(all, run, node.0 as usize, &discarded),
            Note::Struck(_) => {}
        }
    }
    subject.see(index, &all[index].facts);
}

/// A long message is cut and not rewritten. Transcripts are compared with those of other commits, which do the same.
fn message_text(payload: &dyn Payload, run: &Run) -> String {
    let text = Style::Story.format(payload);
    let is_long = format!("{payload:?}").chars().count() > TEXT_MAX;
    if is_long { run.quote(text.replace(TAG, ""), TEXT_MAX) } else { text }
}

/// Finds the calls whose changes the latest event has discarded. They are shown at the first crash that the power loss
/// caused, or at the fault itself if no process was up.
fn attribute(all: &mut [Watched], run: &Run, node: usize, discarded: &[Discarded]) {
    let now = run.events[all.len() - 1].at;
    let on_node = run.events[..all.len()].iter().enumerate().rev().filter(|(_, event)| event.node == Some(node));
    // The loss of a host also cuts the power, but no sync would have helped.
    let is_power_loss = |event: &Event| {
        event.met.iter().chain(&event.window).any(|it| run.windows[*it].fault() == Some(FaultKind::PowerLoss))
    };
    let candidates = on_node.clone().take_while(|(_, event)| event.at == now).filter(|(_, event)| is_power_loss(event));
    let Some((shown_at, _)) = candidates.min_by_key(|(index, event)| (event.what != What::Crash, *index)) else {
        return;
    };
    let mut open: BTreeMap<u64, Discarded> = discarded.iter().map(|change| (change.order, *change)).collect();
    let mut lost = Vec::new();
    for (index, event) in on_node {
        for (effect, done) in event.effects.iter().enumerate().rev() {
            let Some(call) = done.call() else { continue };
            // A disk that was mounted in between has used the same positions, but later.
            let own = open.extract_if(call.changes.clone(), |_, change| event.at <= change.at.0);
            lost.extend(own.last().map(|(_, change)| LostCall { event: index, effect, call: call.clone(), change }));
        }
    }
    all[shown_at].lost.extend(lost);
}

/// A run that was not shrunk has many preemptions, which would crowd out all else.
pub(super) fn drop_routine_preemptions(all: &mut [Watched]) {
    const SHOWN_MAX: usize = 4;
    if all.iter().filter(|watched| watched.is_preempted()).count() > SHOWN_MAX {
        for watched in all {
            watched.inner.retain(|(_, event)| !matches!(event, ProcessEvent::Preempted(_)));
        }
    }
}
