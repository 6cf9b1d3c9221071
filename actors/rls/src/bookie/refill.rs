//! The process of a bookie's node. On a new disk it is not ready until it has been refilled.
//!
//! A list of ledgers names a disk only once it has the fragment's records. So the bookie reads the lists until none of them
//! misses it. It serves requests meanwhile.

use super::{Bookie, Timer};
use crate::admin::{Lists, Survey};
use crate::chain::Member;
use crate::message::BookieRequest;
use component::config::{Given, Place, Source};
use component::{Ctx, Reply, Request, Service, To};
use consensus::rcs::message::{self as rcs, Read};
use contract::calls::Retry;
use contract::plan::PlanError;
use contract::{Duration, Halt, Open, mark};
use std::sync::Arc;

/// This empty file tells the next start that the refill is unfinished.
const MARKER: &str = "bookie.refilling";
const RETRY: Retry =
    Retry { first: Survey::PAUSE, longest: Duration::from_secs(1), deadline: Some(Duration::from_secs(2)) };

component::config! {
    /// Configuration of the process.
    pub(crate) struct Config {
        bookie: Arc<super::Config> = part(),
        slot: u32 = index(),
        bookies: Vec<To<BookieRequest>> = at("bookie", "bookie"),
        members: Members = at("rcs", "member"),
    }
}

/// The members of the routing service; none in a cluster without one.
#[derive(Clone, Debug)]
pub(crate) struct Members(Vec<To<rcs::Ask>>);

impl Given for Members {
    fn given(field: &'static str, source: Source, place: &Place<'_>) -> Result<Self, PlanError> {
        Ok(Members(Given::given(field, source, place).unwrap_or_default()))
    }
}

component::hears! {
    /// Messages that the process receives.
    pub(crate) enum Heard {
        /// From logs.
        Request(Request<BookieRequest>),
        /// From the routing service.
        Lists(Reply<rcs::Ask>),
    }
}

#[derive(Clone, Debug)]
pub(crate) struct BookieNode {
    config: Arc<Config>,
    bookie: Bookie,
    lists: Lists,
    /// Selects the member that is asked.
    turn: usize,
    /// The open request was never sent: its timeout ends the pause between two passes.
    is_paused: bool,
}

impl Service for BookieNode {
    type Config = Config;
    type Heard = Heard;
    type Timer = Timer;

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let bookie = Bookie::boot(&config.bookie, &mut ctx.lend())?;
        let node =
            BookieNode { config: Arc::clone(config), bookie, lists: Lists::default(), turn: 0, is_paused: false };
        let mut disk = ctx.disk();
        if node.bookie.is_new
            && let Ok(file) = disk.open(MARKER, Open::CreateNew)
        {
            disk.close(file);
            disk.sync_dir(".")?;
        }
        if (node.bookie.is_new || disk.exists(MARKER) != Ok(false)) && !config.members.0.is_empty() {
            node.read(ctx.random(), Lists::first_page(), ctx);
        } else {
            ctx.mark(mark!("rls.filled"));
        }
        Ok(node)
    }

    fn hear(&mut self, heard: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match heard {
            Heard::Request(request) => self.bookie.hear(request, &mut ctx.lend())?,
            Heard::Lists(reply) => self.on_lists(reply, ctx),
        }
        Ok(())
    }

    fn wake(&mut self, timer: Timer, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        self.bookie.wake(timer, &mut ctx.lend())
    }
}

impl BookieNode {
    fn read(&self, id: u64, read: Read, ctx: &mut Ctx<'_, Self>) {
        let members = &self.config.members.0;
        ctx.request_with_id(id, members[self.turn % members.len()], rcs::Ask::Read(read), RETRY);
    }

    fn on_lists(&mut self, reply: Reply<rcs::Ask>, ctx: &mut Ctx<'_, Self>) {
        let rcs::Ask::Read(read) = reply.question else { unreachable!("it only reads") };
        let was_paused = std::mem::take(&mut self.is_paused);
        match reply.answer {
            None => {
                self.turn += usize::from(!was_paused);
                // Under the same id, so that a slow member's reply still counts.
                return self.read(reply.id, read, ctx);
            }
            Some(rcs::Answer::Range(page)) => match self.lists.add(&page) {
                Ok(Some(next)) => return self.read(ctx.random(), next, ctx),
                Ok(None) if !self.is_missed() => {
                    // If the removal fails, the next start reads the lists once more.
                    let _ = ctx.disk().unlink(MARKER);
                    self.lists = Lists::default();
                    return ctx.mark(mark!("rls.filled"));
                }
                Ok(None) => ctx.mark(mark!("rls.refilling")),
                Err(why) => ctx.mark(mark!("rls.list_failed", why = why)),
            },
            Some(rcs::Answer::Retry { leader: Some(leader) }) => self.turn = leader as usize,
            Some(_) => self.turn += 1,
        }
        self.lists = Lists::default();
        self.is_paused = true;
        let id = ctx.random();
        ctx.wait_on(id, reply.to, rcs::Ask::Read(Lists::first_page()), Survey::PAUSE);
    }

    /// Whether a fragment names this bookie's former disk, or has too few members without it.
    fn is_missed(&self) -> bool {
        let me = Member { slot: self.config.slot, disk: self.bookie.store.disk() };
        let wanted = Survey::wanted(None, self.config.bookies.len());
        self.lists.ensembles().any(|ensemble| match ensemble.iter().find(|member| member.slot == me.slot) {
            Some(member) => *member != me,
            None => ensemble.len() < wanted,
        })
    }
}
