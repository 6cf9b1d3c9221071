//! Forwards requests to the leader, in case their client cannot reach it.
//!
//! The client is also told who leads. An operation is done once, since both requests carry the same session and number.

use super::Member;
use super::relay::WaitingStep;
use super::serving::Serving;
use crate::rcs::bulk::{Progress, Step};
use crate::rcs::message::{Answer, Ask};
use component::{Call, Ctx, ReplyMessage, RequestMessage, once};
use contract::plan::Directory;
use contract::{ProcessId, mark};

impl Serving {
    /// The leader, if a request of `sender` may be forwarded to it.
    fn relay_target(&self, sender: ProcessId) -> Option<ProcessId> {
        // With outdated views of the leader, requests from other members could go in circles.
        let is_from_client = self.config.peers.iter().all(|peer| peer.process() != sender);
        let has_room = self.relay.requests.len() + self.relay.steps.len() < self.config.reads;
        let leader = self.config.peers.get(self.other_leader()? as usize)?;
        (is_from_client && has_room).then(|| leader.process())
    }

    pub(super) fn forward_request(&mut self, call: Call<Ask>, ask: Ask, ctx: &mut Ctx<'_, Member>) {
        let Some(leader) = self.relay_target(call.from) else { return };
        // The client retries if it is still waiting.
        let id = ctx.request(Directory::known(leader), ask, once(self.config.tuning.longest_election()));
        self.relay.requests.insert(id, call);
    }

    /// Returns whether the step was forwarded.
    pub(super) fn forward_step(&mut self, call: Call<Step>, step: Step, ctx: &mut Ctx<'_, Member>) -> bool {
        let Some(leader) = self.relay_target(call.from) else { return false };
        let id = ctx.random();
        let reply_to = Directory::known(self.config.peers[self.config.me as usize].process());
        ctx.send(Directory::known(leader), RequestMessage { id, reply_to, question: step });
        self.relay.steps.insert(id, WaitingStep { call, until: ctx.now() + self.config.tuning.longest_election() });
        true
    }

    /// Passes the leader's reply on to the client.
    pub(super) fn on_relayed(&mut self, heard: component::Reply<Ask>, ctx: &mut Ctx<'_, Member>) {
        let Some(call) = self.relay.requests.remove(&heard.id) else { return };
        // The client already knows which member to ask instead.
        if let Some(answer) = heard.answer.filter(|answer| !matches!(answer, Answer::Retry { .. })) {
            ctx.mark(mark!("member.relayed"));
            call.reply(answer, ctx);
        }
    }

    /// Takes the leader's reply to a forwarded step.
    pub(super) fn on_progress(&mut self, heard: ReplyMessage<Step>, ctx: &mut Ctx<'_, Member>) {
        if let Some(step) = self.relay.steps.remove(&heard.id)
            && !matches!(heard.answer, Progress::Retry { .. })
        {
            ctx.mark(mark!("member.step_relayed"));
            step.call.reply(heard.answer, ctx);
        }
    }
}
