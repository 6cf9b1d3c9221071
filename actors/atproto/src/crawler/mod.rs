//! The crawler: reads the directory of accounts and tells the mesh which servers there are.
//!
//! It keeps nothing on disk. After a restart it reads the directory from the beginning, at a low rate at first, until
//! it knows the limit again. That only delays the discovery of new servers: if the mesh is still running, it has the
//! others already.
//!
//! Several pages are on their way at once. The place after a page is not known before the page is there, so the crawler
//! assumes that no number is missing. If one is, two pages overlap, and nothing is left out.

pub mod pace;

use crate::identity::directory::Entry;
use crate::identity::document::ADDRESS_BYTES_MAX;
use crate::message::{Crawl, Export, Exported};
use crate::stream::parts::fitting;
use component::{Backoff, Ctx, Reply, Service, To, once};
use contract::calls::Retry;
use contract::{Blob, Duration, Halt, Time, mark};
use pace::Pace;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Requests a second at the start.
const FIRST_RATE: u32 = 2;
/// Further servers are ignored. The public directory names about 16,000.
const SERVERS_MAX: usize = 200_000;
/// Servers in one message to the mesh, at most.
const ANNOUNCED_MAX: usize = 1_000;
const RETRY: Retry = Retry { first: Duration::from_millis(200), longest: Duration::from_secs(5), deadline: None };

component::config! {
    /// Configuration of a crawler.
    pub struct Config {
        directory: To<Export> = at("directory", "directory"),
        mesh: To<Crawl> = here("mesh"),
        page: u32 = count(1_000, 1..=1_000, "most operations in a page of the directory's export"),
        window: usize = count(64, 1..=1_024, "most open requests to the directory"),
        answer_within: Duration = millis(5_000, 100..=60_000, "timeout of a request to the directory"),
        news_every: Duration = millis(1_000, 10..=600_000, "time between two polls for new operations"),
        tell_every: Duration = millis(30_000, 100..=3_600_000, "time between two announcements of all servers to the mesh"),
    }
}

component::hears! {
    /// Messages that a crawler receives.
    pub enum Heard {
        /// From the directory.
        Exported(Reply<Export>),
        /// The mesh has noted the servers.
        Noted(Reply<Crawl>),
    }
}

/// The crawler's timers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    /// Time to ask the directory.
    Ask,
    /// Time to tell the mesh everything again, in case that it has restarted.
    Tell,
}

/// A crawler.
#[derive(Clone, Debug)]
pub struct Crawler {
    config: Arc<Config>,
    pace: Pace,
    backoff: Backoff,
    /// When each open request was sent.
    open: BTreeMap<u64, Time>,
    /// The place after which to go on. All before it was read, is being read, or is in `again`.
    next: u64,
    /// Places after which to ask again, each with the end of its page.
    again: BTreeMap<u64, u64>,
    /// Whether the last reply was empty.
    is_at_end: bool,
    servers: BTreeSet<String>,
    /// Servers that the mesh has not confirmed.
    unannounced: BTreeSet<String>,
}

impl Service for Crawler {
    type Config = Config;
    type Heard = Heard;
    type Timer = Timer;

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let crawler = Crawler {
            config: Arc::clone(config),
            pace: Pace::new(FIRST_RATE, ctx.now()),
            backoff: Backoff::default(),
            open: BTreeMap::new(),
            next: 0,
            again: BTreeMap::new(),
            is_at_end: false,
            servers: BTreeSet::new(),
            unannounced: BTreeSet::new(),
        };
        ctx.set_timer(Timer::Ask, Duration::ZERO);
        ctx.set_timer_about(Timer::Tell, config.tell_every);
        Ok(crawler)
    }

    fn hear(&mut self, heard: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match heard {
            Heard::Exported(answer) => {
                self.backoff.observe(&answer, ctx.now());
                self.read(answer, ctx);
                self.schedule(ctx);
            }
            Heard::Noted(Reply { question, .. }) => {
                for server in &question.servers {
                    self.unannounced.remove(server);
                }
            }
        }
        self.announce(ctx);
        Ok(())
    }

    fn wake(&mut self, timer: Timer, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match timer {
            Timer::Ask => {
                self.ask(ctx);
                self.schedule(ctx);
            }
            Timer::Tell => {
                self.unannounced.clone_from(&self.servers);
                self.announce(ctx);
                ctx.set_timer_about(Timer::Tell, self.config.tell_every);
            }
        }
        Ok(())
    }
}

impl Crawler {
    fn ask(&mut self, ctx: &mut Ctx<'_, Self>) {
        let (after, end) = self.again.pop_first().unwrap_or_else(|| {
            let after = self.next;
            self.next += u64::from(self.config.page);
            (after, self.next)
        });
        // Only the rest of a page that was cut short: more would be cut again, and overlap all later pages.
        let count = (end - after) as u32;
        // A repetition is a request like any other, so it has to wait for its turn.
        let timeout = self.backoff.timeout(self.config.answer_within, ctx.now());
        let id = ctx.request(self.config.directory, Export { after, count }, once(timeout));
        self.open.insert(id, ctx.now());
        self.pace.sent(ctx.now());
    }

    /// Sets the timer for the next request, unless a reply must come first.
    fn schedule(&mut self, ctx: &mut Ctx<'_, Self>) {
        if self.open.len() >= self.config.window {
            return ctx.cancel_timer(Timer::Ask);
        }
        let is_done = self.is_at_end && self.again.is_empty();
        let pause = if is_done { self.config.news_every } else { Duration::ZERO };
        ctx.wake_at(Timer::Ask, self.pace.due().max(ctx.now() + pause));
    }

    fn read(&mut self, answer: Reply<Export>, ctx: &mut Ctx<'_, Self>) {
        let Reply { id, question: Export { after, count }, answer, .. } = answer;
        let now = ctx.now();
        let end = after.saturating_add(count.into());
        let sent = self.open.remove(&id).unwrap_or(now);
        match answer {
            Some(Exported::Lines(lines)) => {
                self.pace.accepted(sent, now);
                let servers = self.servers.len();
                self.learn(&lines, after, end, ctx);
                if self.servers.len() > servers {
                    ctx.mark(mark!("crawler.found", servers = self.servers.len()));
                }
            }
            Some(Exported::TooMany) => {
                self.pace.refused(sent, now);
                self.repeat(after, end);
            }
            None => {
                ctx.mark(mark!("crawler.unanswered"));
                self.repeat(after, end);
            }
        }
    }

    fn repeat(&mut self, after: u64, end: u64) {
        self.again.entry(after).and_modify(|other| *other = end.max(*other)).or_insert(end);
    }

    /// Reads a page that should reach from `after` to `end`.
    fn learn(&mut self, lines: &[Blob], after: u64, end: u64, ctx: &mut Ctx<'_, Self>) {
        self.is_at_end = lines.is_empty();
        if self.is_at_end {
            self.next = self.next.min(after);
            return;
        }
        // Numbers grow by one at least, so this is reached even if no line can be read.
        let mut last = after.saturating_add(lines.len() as u64);
        for line in lines {
            match Entry::parse(line) {
                Ok(entry) => {
                    last = last.max(entry.seq.unwrap_or(0));
                    self.note(entry);
                }
                Err(error) => ctx.mark(mark!("crawler.bad_line", why = error.to_string())),
            }
        }
        if last < end {
            self.repeat(last, end);
        }
    }

    fn note(&mut self, Entry { did, operation, .. }: Entry) {
        let server = operation.profile().and_then(|profile| profile.document(did).server);
        let Some(server) = server.filter(|server| server.len() <= ADDRESS_BYTES_MAX) else { return };
        if self.servers.len() < SERVERS_MAX && self.servers.insert(server.to_string()) {
            self.unannounced.insert(server.to_string());
        }
    }

    /// Tells the mesh about servers, one message at a time.
    fn announce(&self, ctx: &mut Ctx<'_, Self>) {
        if !self.unannounced.is_empty() && ctx.open::<Crawl>() == 0 {
            let servers = fitting(self.unannounced.iter().take(ANNOUNCED_MAX).cloned(), ctx.message_bytes_max());
            ctx.request(self.config.mesh, Crawl { servers }, RETRY);
        }
    }
}
