//! A watcher: lists the keys under a prefix, then follows their changes by long polls. It lists them again if changes
//! that it lacks were compacted.
//!
//! It asks any member that answers, so a watch can move to another replica. Now and then it stops and resumes where it
//! was. Each incarnation has a new name, since it starts from a new list and not from its predecessor's position.

use crate::rcs::InvalidKind;
use crate::rcs::client::{self, Client, Ended, Outcome};
use crate::rcs::message::{Answer, Ask, Change, Keys, Range, Read, Refusal, Watch};
use component::{Ctx, Service};
use contract::{Duration, Fact, Halt, mark};
use std::sync::Arc;

component::config! {
    /// Configuration of a watcher.
    pub struct Config {
        index: u32 = nth(),
        service: Arc<client::Config> = part(),
        page: u64 = count(2, 0..=1_000, "rows in each page when a watcher lists keys; 0 for as many as fit"),
        changes: u64 = count(4, 1..=1_000, "the most changes in a reply to a watcher"),
        slow: Duration = millis(500, 0..=60_000, "longest pause of a watcher between two polls"),
    }
}

const REGISTERS: &str = "registers/";
/// The watchers take these in turn.
const PREFIXES: [&str; 3] = [REGISTERS, "elections/", ""];

/// One watcher.
#[derive(Clone, Debug)]
pub struct Watcher {
    config: Arc<Config>,
    service: Client,
    /// The name of this incarnation.
    name: String,
    /// The prefix of the keys that it watches.
    prefix: &'static str,
    /// The first revision that it has not seen; `None` while it lists.
    from: Option<u64>,
    /// Whether it has ever listed everything.
    listed: bool,
}

impl Service for Watcher {
    type Config = Config;
    type Heard = component::Reply<Ask>;
    type Timer = ();

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let service = Client::with_backoff(Arc::clone(&config.service), ctx);
        let name = format!("watcher-{}.{:x}", config.index, ctx.random());
        let prefix = PREFIXES[config.index as usize % PREFIXES.len()];
        let mut watcher = Watcher { config: Arc::clone(config), service, name, prefix, from: None, listed: false };
        watcher.list_anew(ctx);
        Ok(watcher)
    }

    fn hear(&mut self, heard: component::Reply<Ask>, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        if let Some(ended) = self.service.hear(heard, ctx) {
            self.on_ended(ended, ctx);
        }
        Ok(())
    }

    /// Starts the next poll.
    fn wake(&mut self, (): (), ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        self.poll(ctx);
        Ok(())
    }
}

impl Watcher {
    /// Lists the keys after this one, as of `revision`; without one, the current keys from the beginning.
    fn list(&mut self, behind: Option<(&[u8], u64)>, ctx: &mut Ctx<'_, Self>) {
        let all = Keys::Prefix(self.prefix.as_bytes().into());
        let (keys, revision) = match behind {
            None => (all, 0),
            Some((key, revision)) => (all.after(key), revision),
        };
        let read = Read { keys, revision, limit: self.config.page, linearizable: true, traced: 0 };
        self.service.read(read, ctx);
    }

    fn on_ended(&mut self, ended: Ended, ctx: &mut Ctx<'_, Self>) {
        let Outcome::Answered(answer) = ended.outcome else { return self.list_anew(ctx) };
        match (answer, self.from) {
            (Answer::Range(range), None) => self.on_page(&range, ctx),
            (Answer::Changes { from, until, changes }, Some(wanted)) => {
                assert!(from == wanted, "an answer repeats the question");
                self.on_changes(from, until, &changes, ctx);
            }
            (Answer::Refused(Refusal::Compacted(revision)), from) => {
                if from.is_some() {
                    ctx.mark(self.about(mark!("watch.compacted"), revision));
                }
                self.list_anew(ctx);
            }
            // Its client takes only replies of one message, and `rcs_bulk` writes larger values and revisions.
            (Answer::Refused(Refusal::Invalid(why)), from)
                if self.prefix.is_empty() && InvalidKind::of(&why) == InvalidKind::ReplyTooLarge =>
            {
                if from.is_some() {
                    ctx.mark(mark!("watch.stopped", watcher = self.name.as_str()));
                }
                self.prefix = REGISTERS;
                self.list_anew(ctx);
            }
            (answer, from) => panic!("{}, which watches from {from:?} on, was answered {answer:?}", self.name),
        }
    }

    fn list_anew(&mut self, ctx: &mut Ctx<'_, Self>) {
        self.from = None;
        self.list(None, ctx);
    }

    fn on_page(&mut self, range: &Range, ctx: &mut Ctx<'_, Self>) {
        match range.rows.last().filter(|_| range.more) {
            Some(last) => self.list(Some((&last.key, range.revision)), ctx),
            None => {
                self.start(range.revision + 1, ctx);
                self.pause(ctx);
                if !std::mem::replace(&mut self.listed, true) {
                    ctx.mark(mark!("workload.done", client = self.config.index));
                }
            }
        }
    }

    fn start(&mut self, from: u64, ctx: &mut Ctx<'_, Self>) {
        self.from = Some(from);
        let watcher = self.name.as_str();
        let prefix = self.prefix;
        ctx.mark(mark!("watch.started", watcher = watcher, from = from, prefix = prefix));
    }

    fn pause(&self, ctx: &mut Ctx<'_, Self>) {
        let wait = ctx.random_between(Duration::ZERO, self.config.slow);
        ctx.set_timer((), wait);
    }

    fn poll(&mut self, ctx: &mut Ctx<'_, Self>) {
        let Some(from) = self.from else { return };
        if ctx.random_below(16) == 0 {
            let watcher = self.name.as_str();
            ctx.mark(mark!("watch.stopped", watcher = watcher));
            self.start(from, ctx);
        }
        let keys = Keys::Prefix(self.prefix.as_bytes().into());
        self.service.watch(Watch { keys, from, limit: self.config.changes }, ctx);
    }

    fn on_changes(&mut self, from: u64, until: u64, changes: &[Change], ctx: &mut Ctx<'_, Self>) {
        for change in changes {
            let key = String::from_utf8_lossy(change.key()).into_owned();
            ctx.mark(self.about(mark!("watch.event"), change.revision()).with("key", key));
        }
        if until >= from {
            ctx.mark(self.about(mark!("watch.progress"), until));
            self.from = Some(until + 1);
        }
        self.pause(ctx);
    }

    fn about(&self, fact: Fact, revision: u64) -> Fact {
        fact.with("watcher", self.name.as_str()).with("revision", revision)
    }
}
