//! A bookie with a new disk is not ready until it has been refilled.
//!
//! A list of ledgers names a disk only once it has the fragment's records. So the bookie reads the lists until none of them
//! misses it. It serves requests meanwhile.

use super::Bookie;
use crate::admin::{Lists, Survey};
use crate::chain::Member;
use component::config::{Given, Place, Source};
use component::{Ctx, Reply, To};
use consensus::rcs::message::{self as rcs, Read};
use contract::calls::Retry;
use contract::plan::PlanError;
use contract::{Duration, Halt, Open, mark};

/// This empty file tells the next start that the refill is unfinished.
const MARKER: &str = "bookie.refilling";
const RETRY: Retry =
    Retry { first: Survey::PAUSE, longest: Duration::from_secs(1), deadline: Some(Duration::from_secs(2)) };

/// The members of the routing service; none in a cluster without one.
#[derive(Clone, Debug)]
pub struct Members(Vec<To<rcs::Ask>>);

impl Given for Members {
    fn given(field: &'static str, source: Source, place: &Place<'_>) -> Result<Self, PlanError> {
        Ok(Members(Given::given(field, source, place).unwrap_or_default()))
    }
}

/// The progress of the refill.
#[derive(Clone, Debug, Default)]
pub(super) struct Refill {
    lists: Lists,
    /// Selects the member that is asked.
    turn: usize,
    /// The open request was never sent: its timeout ends the pause between two passes.
    is_paused: bool,
}

impl Bookie {
    /// Begins or resumes the refill, unless the disk needs none.
    pub(super) fn begin_refill(&self, is_new: bool, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let mut disk = ctx.disk();
        if is_new && let Ok(file) = disk.open(MARKER, Open::CreateNew) {
            disk.close(file);
            disk.sync_dir(".")?;
        }
        if (is_new || disk.exists(MARKER) != Ok(false)) && !self.config.members.0.is_empty() {
            self.read_lists(ctx.random(), Lists::first_page(), ctx);
        } else {
            ctx.mark(mark!("rls.filled"));
        }
        Ok(())
    }

    fn read_lists(&self, id: u64, read: Read, ctx: &mut Ctx<'_, Self>) {
        let members = &self.config.members.0;
        ctx.request_with_id(id, members[self.refill.turn % members.len()], rcs::Ask::Read(read), RETRY);
    }

    pub(super) fn on_lists(&mut self, reply: Reply<rcs::Ask>, ctx: &mut Ctx<'_, Self>) {
        let rcs::Ask::Read(read) = reply.question else { unreachable!("it only reads") };
        let was_paused = std::mem::take(&mut self.refill.is_paused);
        match reply.answer {
            None => {
                self.refill.turn += usize::from(!was_paused);
                // Under the same id, so that a slow member's reply still counts.
                return self.read_lists(reply.id, read, ctx);
            }
            Some(rcs::Answer::Range(page)) => match self.refill.lists.add(&page) {
                Ok(Some(next)) => return self.read_lists(ctx.random(), next, ctx),
                Ok(None) if !self.is_missed() => {
                    // If the removal fails, the next start reads the lists once more.
                    let _ = ctx.disk().unlink(MARKER);
                    self.refill.lists = Lists::default();
                    return ctx.mark(mark!("rls.filled"));
                }
                Ok(None) => ctx.mark(mark!("rls.refilling")),
                Err(why) => ctx.mark(mark!("rls.list_failed", why = why)),
            },
            Some(rcs::Answer::Retry { leader: Some(leader) }) => self.refill.turn = leader as usize,
            Some(_) => self.refill.turn += 1,
        }
        self.refill.lists = Lists::default();
        self.refill.is_paused = true;
        let id = ctx.random();
        ctx.wait_on(id, reply.to, rcs::Ask::Read(Lists::first_page()), Survey::PAUSE);
    }

    /// Whether a fragment names this bookie's former disk, or has too few members without it.
    fn is_missed(&self) -> bool {
        let me = Member { slot: self.config.slot, disk: self.store.disk() };
        let wanted = Survey::wanted(None, self.config.bookies);
        self.refill.lists.ensembles().any(|ensemble| match ensemble.iter().find(|member| member.slot == me.slot) {
            Some(member) => *member != me,
            None => ensemble.len() < wanted,
        })
    }
}
