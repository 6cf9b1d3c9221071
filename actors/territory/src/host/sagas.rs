//! Coordinates the [sagas](crate::growth) of the edges that begin in this territory.
//!
//! Each step is committed to this territory's log before the destination gets the request that follows from it. So the next
//! host finds every saga that may hold a reservation, and cannot decide it differently.

use super::{Config, Host, Seat};
use crate::entry::Entry;
use crate::event::{Change, Edit, Event, Head, Weight};
use crate::fact::Fact;
use crate::growth::{Growth, Reason, Step};
use crate::locator::Locator;
use crate::message::{Mandate, Mandated, Reply, Request};
use crate::planted::Defect;
use component::{Call, Ctx, To};
use contract::Time;
use std::collections::BTreeMap;

impl Config {
    /// The processes that may reach a saga's destination: all hosts, then the managers, which relay requests.
    fn others(&self) -> Vec<To<Request>> {
        [&self.others[..], &self.passers].concat()
    }
}

/// The sagas that a host coordinates. Their durable state is in the subgraphs' heads.
#[derive(Clone, Debug, Default)]
pub(super) struct Sagas {
    /// The clients that wait for an outcome, by saga id.
    callers: BTreeMap<u64, Call<Mandate>>,
    /// The sagas with a request or an append under way, by id.
    running: BTreeMap<u64, Saga>,
    /// Finds the hosts of the destinations.
    locator: Locator,
}

#[derive(Clone, Copy, Debug)]
struct Saga {
    /// The id of the open request to the destination; `None` while a step is being appended.
    request: Option<u64>,
    /// When this host began the current step. The timeout counts from here.
    began: Time,
}

impl Seat {
    /// Begins a saga for a client, or replies with its outcome.
    pub(super) fn on_mandate(
        &mut self,
        component::Request { call, question }: component::Request<Mandate>,
        ctx: &mut Ctx<'_, Host>,
    ) {
        let Mandate { id, subgraph, peer, edge, since } = question;
        // The client retries.
        if !self.is_up() || self.awaits(subgraph) {
            return;
        }
        let Some(found) = self.state.subgraphs.get(&subgraph) else { return call.reply(Mandated::Elsewhere, ctx) };
        let growing = &found.head.growing;
        if let Some(ended) = growing.outcome(id) {
            return call.reply(ended.into(), ctx);
        }
        let epoch = self.state.policies.epoch();
        let allowed = self.state.policies.rules(epoch).unwrap_or_default().weight;
        let is_new = !growing.knows(id);
        let Head { version, window, .. } = &found.head;
        // Outcomes are forgotten after `window` changes. An older request may be a retry, and must not add the edge again.
        let since = since.filter(|since| !is_new || since.saturating_add(u64::from(*window)) >= *version);
        let Some(since) = since else { return call.reply(Mandated::TooLate(*version), ctx) };
        if is_new && edge.weight > allowed {
            self.emit_failure(id, Reason::Policy, ctx);
            call.reply(Mandated::Failed(Reason::Policy), ctx);
        } else if self.sagas.callers.insert(id, call).is_none() && is_new {
            let step = Step::Begin(Growth { edge, peer, epoch, ended: None });
            self.write_step_since(subgraph, since, id, step, ctx);
        }
    }

    /// Continues each open saga that has neither a request nor an append under way.
    pub(super) fn advance_sagas(&mut self, ctx: &mut Ctx<'_, Host>) {
        let mut open = BTreeMap::new();
        for (&subgraph, found) in &self.state.subgraphs {
            for (&id, &growth) in &found.head.growing.open {
                open.insert(id, (subgraph, growth));
            }
        }
        self.sagas.running.retain(|id, _| open.contains_key(id));
        for (id, (subgraph, growth)) in open {
            if self.sagas.running.contains_key(&id) {
                continue;
            }
            self.sagas.running.insert(id, Saga { request: None, began: ctx.now() });
            if self.config.planted.has(Defect::TimeoutKeepsSynapse) && growth.ended == Some(Err(Reason::Timeout)) {
                self.write_step(subgraph, id, Step::End, ctx);
                continue;
            }
            self.send_step(id, &growth, None, ctx);
        }
    }

    /// Sends the next step to the destination. A change must name a recent `version`, so without one this only asks for it.
    fn send_step(&mut self, id: u64, growth: &Growth, version: Option<u64>, ctx: &mut Ctx<'_, Host>) {
        let step = match growth.ended {
            // The destination fills in `most`, from the policy of that epoch.
            None => Step::Reserve { vertex: growth.edge.to, epoch: growth.epoch, most: 0 },
            Some(Ok(())) => Step::Confirm,
            Some(Err(_)) => Step::Cancel,
        };
        let change =
            version.map(|since| Change { id: step.id(id, since), since, edits: Vec::new(), step: Some((id, step)) });
        let request = Request { subgraph: growth.peer, change };
        let request_id =
            self.sagas.locator.ask(growth.peer, &self.config.others(), request, &self.config.log.retry, ctx);
        if let Some(saga) = self.sagas.running.get_mut(&id) {
            saga.request = Some(request_id);
        }
    }

    /// Handles the destination's reply, or a timeout.
    pub(super) fn on_replied(&mut self, answer: component::Reply<Request>, ctx: &mut Ctx<'_, Host>) {
        let component::Reply { id: request_id, question: Request { change, .. }, answer, to, .. } = answer;
        let found = self.sagas.running.iter().find(|(_, saga)| saga.request == Some(request_id));
        let Some((&id, &Saga { began, .. })) = found else { return };
        let mut owners = self.state.subgraphs.iter();
        let Some((subgraph, growth)) = owners.find_map(|(own, it)| Some((*own, *it.head.growing.open.get(&id)?)))
        else {
            return;
        };
        if !matches!(answer, None | Some(Reply::Elsewhere)) {
            self.sagas.locator.found(growth.peer, &self.config.others(), to);
        }
        let step = match answer {
            Some(Reply::Done(version)) if change.is_none() => return self.send_step(id, &growth, Some(version), ctx),
            // The version was too old, so the step was not applied.
            Some(Reply::TooLate(version)) => return self.send_step(id, &growth, Some(version), ctx),
            Some(Reply::Done(_)) if growth.ended.is_none() => Step::Grow,
            Some(Reply::Done(_)) => Step::End,
            Some(Reply::Refused) if growth.ended.is_none() => Step::Fail(Reason::Peer),
            // Only an undecided saga times out. A decision is resent until the destination has it.
            _ if growth.ended.is_none() && ctx.now().since(began) > self.config.grow_within => {
                Step::Fail(Reason::Timeout)
            }
            _ => return self.send_step(id, &growth, None, ctx),
        };
        self.sagas.running.insert(id, Saga { request: None, began });
        self.write_step(subgraph, id, step, ctx);
    }

    /// Appends a step. If too many changes overtake it, it has no effect, and the saga repeats it.
    fn write_step(&mut self, subgraph: u32, id: u64, step: Step, ctx: &mut Ctx<'_, Host>) {
        if let Some(found) = self.state.subgraphs.get(&subgraph) {
            self.write_step_since(subgraph, found.head.version, id, step, ctx);
        }
    }

    fn write_step_since(&mut self, subgraph: u32, since: u64, id: u64, step: Step, ctx: &mut Ctx<'_, Host>) {
        let mut change = Change { id: step.id(id, since), since, edits: Vec::new(), step: Some((id, step)) };
        // The edge is in the same entry as the decision to commit, so a crash cannot separate them.
        if step == Step::Grow
            && let Some(found) = self.state.subgraphs.get(&subgraph)
            && let Some(Growth { edge, .. }) = found.head.growing.open.get(&id)
        {
            change.edits.push(Edit { from: edge.from, to: edge.to, weight: Weight::Add(edge.weight) });
        }
        self.append(&Event::Changed(subgraph, change), ctx);
    }

    /// Continues a saga after its step was committed. `is_made` is false if the step had no effect.
    pub(super) fn on_step_applied(
        &mut self,
        subgraph: u32,
        id: u64,
        step: Step,
        is_made: bool,
        ctx: &mut Ctx<'_, Host>,
    ) {
        let Some(found) = self.state.subgraphs.get(&subgraph) else {
            // The subgraph has left. If it returns, the step must not look as if it were still being written.
            self.sagas.callers.remove(&id);
            self.sagas.running.remove(&id);
            return;
        };
        let growing = &found.head.growing;
        if is_made {
            ctx.emit(step_fact(subgraph, &found.head, id, &step));
        }
        if !self.is_up() {
            return;
        }
        if let Step::Begin(_) | Step::Grow | Step::Fail(_) | Step::End = step {
            let outcome = growing.outcome(id);
            self.sagas.running.remove(&id);
            if let Step::Fail(reason) = step {
                self.emit_failure(id, reason, ctx);
            }
            if let Some(outcome) = outcome
                && let Some(call) = self.sagas.callers.remove(&id)
            {
                call.reply(outcome.into(), ctx);
            } else if !is_made {
                // The client's retry must be able to append the step again.
                self.sagas.callers.remove(&id);
            }
            self.advance_sagas(ctx);
        }
    }

    /// Applies an entry other than a change. Also states the saga steps that arrive with a migrating subgraph, because the
    /// source's host may crash before it states them, or state them late.
    pub(super) fn apply_other(&mut self, lsn: u64, entry: Entry, ctx: &mut Ctx<'_, Host>) {
        let mut tell = |subgraph, head: &Head, id, step: &Step| ctx.emit(step_fact(subgraph, head, id, step));
        self.state.fold(lsn, entry, self.config.planted, &mut tell);
    }

    /// Emits `mandate.fulfillment.failed`.
    fn emit_failure(&self, id: u64, reason: Reason, ctx: &mut Ctx<'_, Host>) {
        let (reason_code, details) = reason.code();
        let event = ctx.random();
        ctx.emit(Fact::Unfulfilled {
            event_id: format!("{event:016x}"),
            source_territory: super::name(self.duty.territory),
            mandate_id: format!("{id:016x}"),
            reason_code: reason_code.to_owned(),
            details: details.to_owned(),
        });
    }
}

/// The fact of a step, with the subgraph's reservations after it.
fn step_fact(subgraph: u32, head: &Head, growth: u64, step: &Step) -> Fact {
    let epoch = match step {
        Step::Begin(growth) => growth.epoch,
        Step::Reserve { epoch, .. } => *epoch,
        _ => 0,
    };
    let held = head.growing.held.contains_key(&growth);
    let synapses = head.growing.synapses.values().map(|it| u64::from(*it)).sum();
    Fact::Step { subgraph, version: head.version, growth, step: step.word().to_owned(), epoch, held, synapses }
}
