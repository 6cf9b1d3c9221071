//! Follows one process: which step it holds, and what it has done since it last heard something.
//!
//! A process takes a step up when it hears or sends that step's id, or comes back to it on its disk. A point is a hash of its role, the message that it
//! heard last, and its effects since. That needs no call stack, so it works for every language.

use super::text::{self, Said};
use super::{Step, Steps};
use crate::disk::Ino;
use crate::effect::{Cut, EffectKind, NextEffect};
use std::collections::{BTreeMap, BTreeSet};
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// A connection stays with a step for this many messages without its id: the replies up to a `COMMIT`, for example.
const MESSAGES_HELD: u32 = 3;
/// A process that has seen no id after this many steps may get keys or encrypted data. It then holds the latest step.
const BLIND_AFTER: u64 = 4;
/// Only this many effects after one message are points, because a loop would have new ones for ever.
const DEPTH_MAX: u32 = 24;
/// After this many nanoseconds without an effect, the next one is probably a timer's, and begins a new path.
const PAUSE: u64 = 50_000_000;
/// A script makes its crash due at most this many nanoseconds before the handler that it cuts off.
const LEAD_MAX: u64 = 20_000_000;
/// The most files and the most connections that are remembered.
const KNOWN_MAX: usize = 1_024;

/// An effect that may be a point.
#[derive(Clone, Copy)]
pub(crate) enum Deed<'a> {
    Send(&'a Said),
    /// A change of names has no file.
    Change {
        kind: EffectKind,
        file: Option<Ino>,
    },
    /// A sync is atomic if a power loss leaves all or nothing of what it has to write.
    Sync {
        file: Ino,
        is_atomic: bool,
    },
}

/// What a crash at a point tests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Harm {
    /// The effect and all later ones do not happen. Any crash does that.
    Interruption,
    /// Unsynced changes may be lost, which takes a power loss.
    Loss,
}

/// A process has come to a point.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Sighting {
    pub point: u32,
    pub harm: Harm,
    pub step: Step,
    /// The steps in which the point could have been seen so far.
    pub chances: u64,
    /// Whether this is the first step of an incarnation, whose new points are probably those of a start.
    pub is_first_step: bool,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Trail {
    role: u64,
    has_seen_id: bool,
    handlers: [Handlers; EffectKind::ALL.len()],
    incarnation: Incarnation,
}

/// The latest two handlers that had an effect of one kind.
#[derive(Clone, Copy, Debug, Default)]
struct Handlers {
    previous_at: u64,
    latest_at: u64,
    /// The effects of the latest one.
    effects: u64,
}

#[derive(Clone, Debug, Default)]
struct Incarnation {
    number: u32,
    has_heard: bool,
    first_step: Option<Step>,
    /// The step, and the number of messages since its id.
    held: Option<(Step, u32)>,
    /// Whether it has found that step on its disk, as a worker with a local queue does.
    holds_from_disk: bool,
    path: u64,
    depth: u32,
    /// The latest effect, how often it has been repeated, and when.
    label: u64,
    repeats: u32,
    active_at: u64,
    channels: BTreeMap<u64, Channel>,
    names: BTreeMap<Ino, u64>,
    /// What was changed since the latest message was sent, and not synced.
    unsynced: BTreeSet<Option<Ino>>,
    /// A send that has overtaken a sync, and whether a message was heard since.
    overtaking: Option<(Sighting, bool)>,
}

/// What the next message on a connection is about, unless it has an id.
#[derive(Clone, Copy, Debug, Default)]
struct Channel {
    /// The shape of the latest message that was sent there.
    asked: u64,
    held: Option<(Step, u32)>,
}

fn mix(hash: u64, value: u64) -> u64 {
    xxh3_64_with_seed(&value.to_le_bytes(), hash)
}

impl Trail {
    pub fn new(role: &str) -> Trail {
        Trail { role: xxh3_64_with_seed(role.as_bytes(), 0), ..Trail::default() }
    }

    /// Forgets what an earlier incarnation held.
    pub fn enter(&mut self, incarnation: u32) {
        if self.incarnation.number != incarnation {
            self.incarnation = Incarnation { number: incarnation, ..Incarnation::default() };
        }
    }

    /// Counts an effect of the handler that began at `now`, as the key `before` does: also a packet without data.
    pub fn count(&mut self, kind: EffectKind, now: u64) {
        let it = &mut self.handlers[kind as usize];
        if it.latest_at != now {
            *it = Handlers { previous_at: it.latest_at, latest_at: now, effects: 0 };
        }
        it.effects += 1;
    }

    /// How a script would cut off the effect that was just counted. It is due well between two handlers, and after
    /// `earliest`, so that it survives a small change of the timing.
    pub fn cut(&self, kind: EffectKind, earliest: u64) -> Option<Cut> {
        let Handlers { previous_at, latest_at, effects } = self.handlers[kind as usize];
        let lead = LEAD_MAX.min(latest_at.saturating_sub(previous_at.max(earliest)) / 2);
        let skipped = u8::try_from(effects).ok()? - 1;
        Some(Cut { due: latest_at - lead, effect: NextEffect { kind, skipped } })
    }

    /// Follows a step that the process begins itself.
    pub fn begin(&mut self, step: Step, now: u64) {
        self.incarnation.take_up(step);
        (self.incarnation.holds_from_disk, self.incarnation.active_at) = (false, now);
    }

    pub fn hear(&mut self, said: &Said, steps: &Steps, now: u64) {
        let named = steps.named_in(&said.text);
        self.has_seen_id |= named.is_some();
        let it = &mut self.incarnation;
        let Channel { asked, held } = *it.channel(said);
        it.begin_path(mix(if named.is_some() { 0 } else { asked }, text::shape(&said.text)));
        let kept = held.map(|(step, since)| (step, since + 1)).filter(|(_, since)| *since <= MESSAGES_HELD);
        it.held = named.map(|step| (step, 0)).or(kept);
        it.channel(said).held = it.held;
        (it.has_heard, it.holds_from_disk, it.active_at) = (true, false, now);
        if let Some((_, has_heard)) = &mut it.overtaking {
            *has_heard = true;
        }
    }

    /// Follows the path or the data of a disk call. Pages have the ids of old steps too, so a recent message counts more.
    pub fn touch(&mut self, bytes: &[u8], steps: &Steps, now: u64) {
        let it = &mut self.incarnation;
        let is_free = it.held.is_none() || it.holds_from_disk || now.saturating_sub(it.active_at) > PAUSE;
        if is_free && let Some(step) = steps.named_in(bytes) {
            it.take_up(step);
            it.holds_from_disk = true;
        }
    }

    /// The points just before an effect. `path_of` finds the name of a file.
    pub fn act(
        &mut self,
        deed: Deed<'_>,
        steps: &Steps,
        now: u64,
        path_of: impl FnOnce(Ino) -> Option<String>,
    ) -> [Option<Sighting>; 2] {
        let it = &mut self.incarnation;
        // The rest of a reply must get out first, or its client would not take it for a promise.
        let overtaking = it.overtaking.take_if(|(_, has_heard)| *has_heard || !matches!(deed, Deed::Send(_)));
        if now.saturating_sub(std::mem::replace(&mut it.active_at, now)) > PAUSE {
            it.begin_path(it.label);
        }
        let sighting = match deed {
            Deed::Send(said) => self.send(said, steps),
            Deed::Change { kind, file } => self.change(kind, file, steps, path_of),
            Deed::Sync { file, is_atomic } => {
                // Then a power loss does what a crash just before or after the write does.
                let is_redundant = is_atomic && it.unsynced.iter().all(|changed| *changed == Some(file));
                self.change(EffectKind::Sync, Some(file), steps, path_of).filter(|_| !is_redundant)
            }
        };
        [overtaking.map(|(sighting, _)| sighting), sighting]
    }

    fn send(&mut self, said: &Said, steps: &Steps) -> Option<Sighting> {
        let it = &mut self.incarnation;
        if let Some(step) = steps.named_in(&said.text) {
            it.take_up(step);
            self.has_seen_id = true;
        }
        let label = text::shape(&said.text);
        *it.channel(said) = Channel { asked: label, held: it.held };
        let has_overtaken = !std::mem::take(&mut it.unsynced).is_empty();
        let sighting = self.extend_path(label, 0, Harm::Interruption, steps)?;
        if has_overtaken {
            let point = mix(sighting.point.into(), 0) as u32;
            self.incarnation.overtaking = Some((Sighting { point, harm: Harm::Loss, ..sighting }, false));
        }
        Some(sighting)
    }

    fn change(
        &mut self,
        kind: EffectKind,
        file: Option<Ino>,
        steps: &Steps,
        path_of: impl FnOnce(Ino) -> Option<String>,
    ) -> Option<Sighting> {
        self.held(steps)?;
        let it = &mut self.incarnation;
        if it.names.len() >= KNOWN_MAX {
            it.names.clear();
            it.unsynced.clear();
        }
        let shape_of = |file| text::shape(path_of(file).unwrap_or_default().as_bytes());
        let name = file.map_or(0, |file| *it.names.entry(file).or_insert_with(|| shape_of(file)));
        let label = mix(name, kind as u64);
        if kind == EffectKind::Sync {
            // A journal also makes new names durable.
            it.unsynced.retain(|changed| changed.is_some() && *changed != file);
            return self.extend_path(label, 0, Harm::Loss, steps);
        }
        it.unsynced.insert(file);
        // The second write may complete a record. Further ones only repeat that case.
        self.extend_path(label, 1, Harm::Interruption, steps)
    }

    /// The step that it holds, and the number of steps that could have led it here.
    fn held(&self, steps: &Steps) -> Option<(Step, u64)> {
        if self.has_seen_id || self.incarnation.held.is_some() {
            return self.incarnation.held.map(|(step, _)| (step, step.nth));
        }
        let chances = steps.latest.nth.checked_sub(BLIND_AFTER)?;
        self.incarnation.has_heard.then_some((steps.latest, chances))
    }

    /// An effect that repeats the previous one more than `repeats_max` times is no new point.
    fn extend_path(&mut self, label: u64, repeats_max: u32, harm: Harm, steps: &Steps) -> Option<Sighting> {
        let held = self.held(steps);
        let it = &mut self.incarnation;
        let is_repeated = std::mem::replace(&mut it.label, label) == label && it.depth > 0;
        it.repeats = if is_repeated { it.repeats.saturating_add(1) } else { 0 };
        if it.repeats > repeats_max || it.depth == DEPTH_MAX {
            return None;
        }
        (it.path, it.depth) = (mix(it.path, label), it.depth + 1);
        let (step, chances) = held?;
        let is_first_step = *it.first_step.get_or_insert(step) == step;
        Some(Sighting { point: mix(self.role, it.path) as u32, harm, step, chances, is_first_step })
    }
}

impl Incarnation {
    fn channel(&mut self, said: &Said) -> &mut Channel {
        if self.channels.len() >= KNOWN_MAX && !self.channels.contains_key(&said.channel) {
            self.channels.clear();
        }
        self.channels.entry(said.channel).or_default()
    }

    fn take_up(&mut self, step: Step) {
        // What it has heard and done so far was about something else.
        if self.held.replace((step, 0)).is_none_or(|(held, _)| held != step) {
            self.begin_path(0);
        }
    }

    fn begin_path(&mut self, origin: u64) {
        (self.path, self.depth) = (origin, 0);
    }
}
