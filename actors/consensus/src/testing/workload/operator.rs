//! The operator: removes and re-adds voters, transfers leadership, compacts, and replaces members that lost their
//! disks.
//!
//! ```text
//!   every ----> look: ask every member for its status ----> decide by what the leader said ----> act, one step
//!     ^                                                                                              |
//!     +----------------------------------------------------------------------------------------------+
//! ```
//!
//! It does not remember what it has started: whatever was lost on the way shows in the next status. Repairs come before
//! new actions. It is done when it has used up its actions and every member votes.

use crate::fact::Fact;
use crate::member::{admin, change};
use crate::raft::{Configuration, MemberId};
use crate::rcs::client::{self, Client, Outcome};
use crate::rcs::message::{Answer, Ask, Keys, Operation, Read};
use component::{Ctx, Service, To, once};
use contract::history::{self, Op};
use contract::{Duration, Halt, Value, mark};
use std::sync::Arc;

component::config! {
    /// Configuration of an operator.
    pub struct Config {
        index: u32 = nth(),
        /// The members' addresses for admin requests, by slot.
        members: Vec<To<change::Request>> = at("rcs", "member"),
        service: Arc<client::Config> = part(),
        actions: u64 = count(5, 0..=1_000, "the number of the operator's actions, not counting repairs"),
        look_every: Duration = millis(1_000, 200..=60_000, "time between two status checks, on average"),
        removals: u64 = count(0, 0..=100, "weight of removing a voter and adding it again"),
        transfers: u64 = count(1, 0..=100, "weight of leadership transfers"),
        compactions: u64 = count(1, 0..=100, "weight of compactions"),
        keep_revisions: u64 = count(20, 0..=1_000_000, "revisions that a compaction leaves"),
        /// Only for runs in which no member stays broken.
        awaited: bool = flag(false, "whether the run waits until the operator sees every member vote"),
    }
}

component::hears! {
    /// Messages that an operator receives.
    pub(crate) enum Heard {
        Service(component::Reply<Ask>),
        Change(component::Reply<change::Request>),
    }
}

/// How long to wait for a reply to an admin request.
const TIMEOUT: Duration = Duration::from_millis(100);

/// The operator.
#[derive(Clone, Debug)]
pub(crate) struct Operator {
    config: Arc<Config>,
    service: Client,
    /// Its operation in the history, if the run waits for it.
    operation: u64,
    /// The statuses received since it last asked.
    statuses: Vec<admin::Status>,
    /// The highest term that had a leader, and the ticket from the leader of that term.
    term: u64,
    ticket: Option<u64>,
    /// The number of actions taken.
    actions: u64,
    done: bool,
}

impl Service for Operator {
    type Config = Config;
    type Heard = Heard;
    type Timer = ();

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let service = Client::with_backoff(Arc::clone(&config.service), ctx);
        let config = Arc::clone(config);
        let operation = ctx.random();
        let operator = Operator {
            config,
            service,
            operation,
            statuses: Vec::new(),
            term: 0,
            ticket: None,
            actions: 0,
            done: false,
        };
        if operator.config.awaited {
            ctx.invoke(Op { id: operation, action: "operate", input: Value::from(operator.config.actions) });
        }
        ctx.set_timer_about((), operator.config.look_every);
        Ok(operator)
    }

    fn hear(&mut self, heard: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match heard {
            Heard::Change(heard) => {
                if let Some(change::Reply::Prepared { status, ticket }) = heard.answer {
                    ctx.emit(Fact::Looked { slot: status.me.slot.into() });
                    // A candidate's term may not be durable yet, and a crash would take it back.
                    let is_later = status.term > self.term && status.leader.is_some();
                    if is_later || (status.term == self.term && ticket.is_some()) {
                        self.term = status.term;
                        self.ticket = ticket;
                    }
                    self.statuses.push(status);
                }
                if ctx.open::<change::Request>() == 0 {
                    self.decide(ctx);
                }
            }
            Heard::Service(heard) => {
                // The newest revision is known now, so older ones can be compacted. The result does not matter.
                if let Some(ended) = self.service.hear(heard, ctx)
                    && let Outcome::Answered(Answer::Range(range)) = ended.outcome
                    && range.revision > self.config.keep_revisions
                {
                    let revision = range.revision - self.config.keep_revisions;
                    self.service.write(Operation::Compact { revision }, 0, ctx);
                }
            }
        }
        Ok(())
    }

    /// Asks all members for their status. Those that do not answer soon are left out.
    fn wake(&mut self, (): (), ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        self.statuses.clear();
        self.ticket = None;
        for &member in &self.config.members {
            ctx.request(member, change::Request::Prepare, once(TIMEOUT));
        }
        Ok(())
    }
}

impl Operator {
    fn decide(&mut self, ctx: &mut Ctx<'_, Self>) {
        let leads = |status: &&admin::Status| status.leader == Some(status.me);
        let leader = self.statuses.iter().filter(leads).max_by_key(|status| status.term);
        if let Some(admin::Status { me, configuration, .. }) = leader.filter(|_| self.ticket.is_some()).cloned() {
            match repair(&configuration, self.statuses.iter().map(|status| status.me)) {
                Some(ask) => self.administer(ask, me, ctx),
                None if configuration.voters.len() < self.config.members.len() => {}
                None if self.actions < self.config.actions => {
                    self.actions += 1;
                    self.act(me, &configuration, ctx);
                }
                None => self.finish(ctx),
            }
        }
        ctx.set_timer_about((), self.config.look_every);
    }

    /// Takes one action of its own accord.
    fn act(&mut self, leader: MemberId, configuration: &Configuration, ctx: &mut Ctx<'_, Self>) {
        let &Config { removals, transfers, compactions, .. } = &*self.config;
        let voters: Vec<MemberId> = configuration.voters.iter().copied().collect();
        let voter = voters[ctx.random_below(voters.len() as u64) as usize];
        // With two voters, neither can be spared.
        let removals = if voters.len() > 2 { removals } else { 0 };
        let drawn = ctx.random_below((removals + transfers + compactions).max(1));
        if drawn < removals {
            self.administer(admin::Ask::Remove(voter), leader, ctx);
        } else if drawn < removals + transfers {
            self.administer(admin::Ask::Transfer(voter), leader, ctx);
        } else {
            let keys = Keys::Prefix([][..].into());
            self.service.read(Read { keys, revision: 0, limit: 1, linearizable: false, traced: 0 }, ctx);
        }
    }

    /// Asks the leader for a change. The reply is ignored, since the next status shows the result.
    fn administer(&self, change: admin::Ask, leader: MemberId, ctx: &mut Ctx<'_, Self>) {
        let member = self.config.members[leader.slot as usize];
        let Some(ticket) = self.ticket else { return };
        ctx.emit(Fact::Requested { ticket, slot: leader.slot.into() });
        let id = ctx.request(member, change::Request::Apply { ticket, change }, once(TIMEOUT));
        ctx.forget::<change::Request>(id);
    }

    fn finish(&mut self, ctx: &mut Ctx<'_, Self>) {
        if std::mem::replace(&mut self.done, true) {
            return;
        }
        if self.config.awaited {
            ctx.complete(history::Done {
                id: self.operation,
                outcome: history::Outcome::Ok,
                output: Value::from(self.actions),
            });
        }
        ctx.mark(mark!("workload.done", client = self.config.index));
    }
}

/// The next step towards a cluster in which all of these members vote, and none that lost its disk.
fn repair(configuration: &Configuration, members: impl Iterator<Item = MemberId>) -> Option<admin::Ask> {
    members.map(|now| repair_slot(configuration, now)).find(Option::is_some).flatten()
}

fn repair_slot(configuration: &Configuration, now: MemberId) -> Option<admin::Ask> {
    match configuration.all().find(|member| member.slot == now.slot) {
        Some(member) if member != now => Some(admin::Ask::Remove(member)),
        Some(member) if configuration.learners.contains(&member) => Some(admin::Ask::Promote(member)),
        Some(_) => None,
        None => Some(admin::Ask::AddLearner(now)),
    }
}

#[cfg(test)]
mod tests {
    use super::{admin::Ask, repair};
    use crate::raft::{Configuration, MemberId};

    fn id(slot: u32, disk: u64) -> MemberId {
        MemberId { slot, disk }
    }

    #[test]
    fn a_member_that_lost_its_disk_is_removed_added_as_another_and_promoted() {
        let now = [id(0, 1), id(1, 9), id(2, 3)];
        let next = |voters: &[MemberId], learners: &[MemberId]| {
            let voters = voters.iter().copied().collect();
            repair(&Configuration { voters, learners: learners.iter().copied().collect() }, now.into_iter())
        };
        assert_eq!(next(&[id(0, 1), id(1, 2), id(2, 3)], &[]), Some(Ask::Remove(id(1, 2))));
        assert_eq!(next(&[id(0, 1), id(2, 3)], &[]), Some(Ask::AddLearner(id(1, 9))));
        assert_eq!(next(&[id(0, 1), id(2, 3)], &[id(1, 9)]), Some(Ask::Promote(id(1, 9))));
        assert_eq!(next(&[id(0, 1), id(1, 9), id(2, 3)], &[]), None);
    }

    #[test]
    fn a_member_that_does_not_answer_is_left_as_it_is() {
        let voters = [id(0, 1), id(1, 2), id(2, 3)].into_iter().collect();
        let configuration = Configuration { voters, ..Configuration::default() };
        assert_eq!(repair(&configuration, [id(0, 1), id(2, 3)].into_iter()), None);
    }
}
