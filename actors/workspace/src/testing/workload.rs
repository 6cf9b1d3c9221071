//! The editor: asks the programs of one workspace to save and load files, to append to and read the ledger and to hold
//! locks. In the end it reads every file and the whole ledger.
//!
//! It records a history of `save`, `load`, `append`, `read`, `hold` and `litter`. It never gives up on any of them: a
//! program that does not answer may be gone for good, so another one is asked. An operation without an end therefore
//! means that the system has not converged. An editor keeps its progress in memory only, so faults must not kill it. It
//! reports what it was told about files and events: the programs' own facts ([`crate::atomic`], [`crate::ledger`]) may
//! be right while their replies are wrong.

use crate::atomic::digest;
use crate::ledger::{Event, NewEvent};
use crate::message::{Answer, Ask, ENVELOPE_BYTES, EVENT_BYTES};
use crate::paths::Paths;
use component::{Ctx, Service, To};
use contract::calls::Retry;
use contract::history::{Done, Op, Outcome};
use contract::{Duration, Fact, Halt, Time, Value, mark};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use xxhash_rust::xxh3::xxh3_64;

component::config! {
    /// Configuration of an editor. Its call ids have `index` in their upper half.
    pub struct Config {
        index: u32 = index(),
        number: u32 = client(),
        paths: Paths = near_node("workspace"),
        programs: Vec<To<Ask>> = near("workspace", "program"),
        requests: u32 = share(),
        rate: Duration = rate(20, 1..=1_000, "requests a second of each editor"),
        window: usize = count(8, 1..=64, "requests of an editor without an answer, at most"),
        saves: u64 = count(4, 0..=100, "weight of saves among the requests"),
        loads: u64 = count(3, 0..=100, "weight of loads among the requests"),
        holds: u64 = count(3, 0..=100, "weight of locks that are held among the requests"),
        litters: u64 = count(0, 0..=100, "weight of empty lock files among the requests"),
        appends: u64 = count(0, 0..=100, "weight of appends to the ledger among the requests"),
        reads: u64 = count(0, 0..=100, "weight of readings of the ledger among the requests"),
        events: u64 = count(4, 1..=64, "events of one append, at most"),
        event_bytes: usize = bytes(300, 1..=16_384, "longest payload of an event"),
        names: u64 = count(2, 1..=16, "different files, and different locks that are held"),
        text_bytes: usize = bytes(600, 1..=16_384, "longest content of a file"),
        hold: Duration = millis(200, 0..=60_000, "longest time for which a lock is held"),
        retry_first: Duration = millis(500, 20..=5_000, "wait before a request is repeated"),
        retry_longest: Duration = millis(5_000, 100..=30_000, "longest wait between two repetitions"),
    }
}

/// After this many of its longest waits an editor asks another program: the silent one may be gone for good.
const TIMEOUT_FACTOR: u32 = 4;

/// One editor.
#[derive(Clone, Debug)]
pub struct Editor {
    config: Arc<Config>,
    /// The number of requests so far.
    issued: u32,
    /// When each open request was first sent.
    began: BTreeMap<u64, Time>,
    /// Whether the final reads have started.
    ending: bool,
    /// Programs that did not answer in time.
    silent: BTreeSet<To<Ask>>,
}

impl Service for Editor {
    type Config = Config;
    type Heard = component::Reply<Ask>;
    type Timer = ();

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        assert!(!config.programs.is_empty() && config.window > 0, "an editor can ask somebody");
        let began = BTreeMap::new();
        let silent = BTreeSet::new();
        let mut editor = Editor { config: Arc::clone(config), issued: 0, began, ending: false, silent };
        editor.pause(ctx);
        Ok(editor)
    }

    fn hear(&mut self, heard: component::Reply<Ask>, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match heard.answer {
            Some(answer) => self.on_answer(heard.id, &heard.question, &answer, ctx),
            None => {
                self.silent.insert(heard.to);
                self.ask_somebody(heard.id, heard.question, ctx);
            }
        }
        Ok(())
    }

    /// Time for the next request.
    fn wake(&mut self, (): (), ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        if self.began.len() < self.config.window {
            let ask = self.draw(ctx);
            self.ask(ask, ctx);
        }
        self.pause(ctx);
        Ok(())
    }
}

impl Editor {
    /// Sets the timer for the next request; after the last one, starts the final reads.
    fn pause(&mut self, ctx: &mut Ctx<'_, Self>) {
        if self.issued < self.config.requests {
            let interval = self.config.rate;
            let wait = ctx.random_between(interval / 2, interval + interval / 2);
            ctx.set_timer((), wait);
        } else if self.began.is_empty() && !self.ending {
            self.read_everything(ctx);
        } else if self.began.is_empty() {
            ctx.mark(mark!("workload.done", client = self.config.index));
        }
    }

    /// Reads every file and the ledger: none of them may have gone back.
    fn read_everything(&mut self, ctx: &mut Ctx<'_, Self>) {
        self.ending = true;
        for name in 0..self.config.names {
            self.ask(Ask::Load { name: file(name) }, ctx);
        }
        if self.config.appends + self.config.reads > 0 {
            self.ask(Ask::Read { from: 1 }, ctx);
        }
        if self.began.is_empty() {
            self.pause(ctx);
        }
    }

    fn draw(&self, ctx: &mut Ctx<'_, Self>) -> Ask {
        let Config { saves, loads, holds, litters, appends, reads, .. } = *self.config;
        let name = ctx.random_below(self.config.names);
        let kind = ctx.random_below((saves + loads + holds + appends + reads + litters).max(1));
        if kind < saves {
            let len = 1 + ctx.random_below(self.config.text_bytes as u64) as usize;
            let len = len.min(ctx.message_bytes_max().saturating_sub(ENVELOPE_BYTES));
            Ask::Save { name: file(name), text: text(ctx.random(), len) }
        } else if kind < saves + loads {
            Ask::Load { name: file(name) }
        } else if kind < saves + loads + holds {
            let time = ctx.random_between(Duration::ZERO, self.config.hold);
            Ask::Hold { domain: format!("domain-{name}"), time }
        } else if kind < saves + loads + holds + appends {
            Ask::Append { events: self.draw_events(ctx).into() }
        } else if kind < saves + loads + holds + appends + reads {
            // Somewhere in the ledger, if every editor appends about as much, or beyond its end.
            Ask::Read { from: 1 + ctx.random_below(u64::from(self.issued) * 4 + 1) }
        } else {
            Ask::Litter { domain: format!("domain-{name}") }
        }
    }

    fn draw_events(&self, ctx: &mut Ctx<'_, Self>) -> Vec<NewEvent> {
        let count = 1 + ctx.random_below(self.config.events);
        // The request must fit into a message.
        let share = ctx.message_bytes_max().saturating_sub(ENVELOPE_BYTES) / count as usize;
        let event = |nth: u64| {
            let len = ctx.random_below(self.config.event_bytes as u64) as usize;
            let key = format!("{}-{}-{nth}", self.config.index, self.issued);
            let len = len.min(share.saturating_sub(EVENT_BYTES + key.len()));
            NewEvent { domain: "edit".to_owned(), key, payload: ["\"", &text(ctx.random(), len), "\""].concat() }
        };
        (0..count).map(event).collect()
    }

    fn ask(&mut self, ask: Ask, ctx: &mut Ctx<'_, Self>) {
        let call = (u64::from(self.config.number) << 32) | u64::from(self.issued);
        self.issued += 1;
        let (action, about) = match &ask {
            Ask::Save { name, .. } => ("save", Value::from(name.as_str())),
            Ask::Load { name } => ("load", Value::from(name.as_str())),
            Ask::Hold { domain, .. } => ("hold", Value::from(domain.as_str())),
            Ask::Append { events } => ("append", Value::from(events.len())),
            Ask::Read { from } => ("read", Value::from(*from)),
            Ask::Litter { domain } => ("litter", Value::from(domain.as_str())),
        };
        self.began.insert(call, ctx.now());
        ctx.invoke(Op { id: call, action, input: about });
        self.ask_somebody(call, ask, ctx);
    }

    /// Asks a random program; each of them can serve any request. Silent ones are skipped until all have been silent.
    fn ask_somebody(&mut self, call: u64, ask: Ask, ctx: &mut Ctx<'_, Self>) {
        if self.silent.len() == self.config.programs.len() {
            self.silent.clear();
        }
        let others: Vec<_> = self.config.programs.iter().filter(|program| !self.silent.contains(program)).collect();
        let to = *others[ctx.random_below(others.len() as u64) as usize];
        let first = self.config.retry_first;
        let longest = self.config.retry_longest.max(self.config.retry_first);
        ctx.request_with_id(call, to, ask, Retry { first, longest, deadline: Some(longest * TIMEOUT_FACTOR) });
    }

    fn on_answer(&mut self, id: u64, ask: &Ask, answer: &Answer, ctx: &mut Ctx<'_, Self>) {
        let output = match answer {
            Answer::Saved { version, .. } | Answer::Loaded { version, .. } => *version,
            Answer::Appended { first } => *first,
            Answer::Events { next, .. } => *next,
            Answer::Done => 0,
        };
        if let (true, Answer::Events { next, more: true, .. }) = (self.ending, answer) {
            self.ask(Ask::Read { from: *next }, ctx);
        }
        let since = self.began.remove(&id).unwrap_or_default();
        self.learn(ask, answer, since, ctx);
        ctx.complete(Done { id, outcome: Outcome::Ok, output: Value::from(output) });
        if self.issued >= self.config.requests {
            self.pause(ctx);
        }
    }
}

impl Editor {
    /// Reports what a reply promises, for the oracles. Its request was first sent at `since`.
    fn learn(&self, ask: &Ask, answer: &Answer, since: Time, ctx: &mut Ctx<'_, Self>) {
        match (ask, answer) {
            (Ask::Save { name, text }, Answer::Saved { version, weak }) => {
                ctx.mark(self.in_session(mark!("session.wrote"), name, *version, since));
                ctx.mark(self.told(name, *version, text, since).with("kept", !weak));
            }
            (Ask::Load { name }, Answer::Loaded { version, text }) => {
                ctx.mark(self.in_session(mark!("session.read"), name, *version, since));
                ctx.mark(self.told(name, *version, text, since));
            }
            (Ask::Append { events }, Answer::Appended { first }) => {
                let digests: Vec<u32> = events.iter().map(|event| sum(&event.key, &event.payload)).collect();
                ctx.mark(mark!(
                    "ledger.promised",
                    ledger = self.config.paths.ledger.as_str(),
                    first = *first,
                    digests = digests,
                    since = since.0
                ));
            }
            (Ask::Read { from }, Answer::Events { events, more, .. }) => {
                ctx.mark(self.shown(*from, events, *more).with("since", since.0));
            }
            _ => {}
        }
    }

    /// An editor must never see an older version of a file than it has read or written.
    fn in_session(&self, fact: Fact, name: &str, version: u64, since: Time) -> Fact {
        let session = format!("editor-{}", self.config.index);
        fact.with("session", session).with("key", name).with("version", version).with("since", since.0)
    }

    fn told(&self, name: &str, version: u64, text: &str, since: Time) -> Fact {
        let digest = digest(&text.into());
        mark!("file.told", file = self.config.paths.state(name), version = version, digest = digest, since = since.0)
    }

    /// The reply may begin before the event that was asked for, but not after it.
    fn shown(&self, asked: u64, events: &[Event], more: bool) -> Fact {
        let from = events.first().map_or(asked, |event| event.id.min(asked));
        let digests: Vec<u32> = events.iter().map(|event| sum(&event.key, &event.payload)).collect();
        mark!("ledger.shown", ledger = self.config.paths.ledger.as_str(), from = from, digests = digests, more = more)
    }
}

/// Identifies an event by key and payload: writers may format the rest of the line as they like.
fn sum(key: &str, payload: &str) -> u32 {
    (xxh3_64(key.as_bytes()) ^ xxh3_64(payload.as_bytes()).rotate_left(1)) as u32
}

pub(super) fn file(number: u64) -> String {
    format!("file-{number}")
}

/// Random letters that depend only on the seed (splitmix64).
fn text(seed: u64, len: usize) -> String {
    let words = (0..len.div_ceil(8) as u64).map(|index| {
        let mut word = seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) ^ index.wrapping_mul(0xbf58_476d_1ce4_e5b9);
        word = (word ^ (word >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        // Each byte becomes one of the first 16 letters.
        (((word >> 4) & 0x0f0f_0f0f_0f0f_0f0f) + u64::from_le_bytes([b'a'; 8])).to_le_bytes()
    });
    let mut letters = words.collect::<Vec<_>>().into_flattened();
    letters.truncate(len);
    String::from_utf8(letters).unwrap_or_else(|_| unreachable!("letters are UTF-8"))
}
