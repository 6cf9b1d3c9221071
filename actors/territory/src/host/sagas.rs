//! Growths, as the host of their source sees them: it asks the other side for the next step, and writes what comes of it to its
//! own log. Another host goes on where this one was.

use super::{Config, Host, Seat};
use crate::entry::Entry;
use crate::event::{Change, Edit, Event, Head, Weight};
use crate::fact::Fact;
use crate::growth::{Growth, Reason, Step};
use crate::message::{Mandate, Mandated, Reply, Request};
use crate::planted::Defect;
use component::{Answer, Ask, Ctx, To};
use contract::Time;
use std::collections::BTreeMap;

impl Config {
    /// Who may have the other side of a growth. If it is out of reach, a manager passes the question on.
    fn others(&self) -> Vec<To<Request>> {
        [&self.others[..], &self.passers].concat()
    }
}

/// What this host does for a growth.
#[derive(Clone, Copy, Debug)]
pub struct Saga {
    /// The open question; `None` while something is written.
    question: Option<u64>,
    /// When this host has begun to ask.
    since: Time,
}

impl Seat {
    /// Somebody wants an edge to grow.
    pub(super) fn on_mandate(&mut self, Ask { call, question }: Ask<Mandate>, ctx: &mut Ctx<'_, Host>) {
        let Mandate { id, subgraph, peer, edge, since } = question;
        // It is asked again.
        if !self.is_up || self.awaits(subgraph) {
            return;
        }
        let Some(found) = self.state.subgraphs.get(&subgraph) else { return call.answer(Mandated::Elsewhere, ctx) };
        let growing = &found.head.growing;
        if let Some(ended) = growing.outcome(id) {
            return call.answer(ended.into(), ctx);
        }
        let epoch = self.state.policies.epoch();
        let allowed = self.state.policies.rules(epoch).unwrap_or_default().weight;
        let (is_new, Head { version, window, .. }) = (!growing.knows(id), &found.head);
        // If many changes have followed, how it ended may be forgotten.
        let since = since.filter(|since| !is_new || since.saturating_add(u64::from(*window)) >= *version);
        let Some(since) = since else { return call.answer(Mandated::TooLate(*version), ctx) };
        if is_new && edge.weight > allowed {
            self.mark_failure(id, Reason::Policy, ctx);
            call.answer(Mandated::Failed(Reason::Policy), ctx);
        } else if self.mandates.insert(id, call).is_none() && is_new {
            let step = Step::Begin(Growth { edge, peer, epoch, ended: None });
            self.write_step_since((subgraph, since), id, step, ctx);
        }
    }

    /// Goes on with every growth that nobody asks or writes about.
    pub(super) fn advance_sagas(&mut self, ctx: &mut Ctx<'_, Host>) {
        let all = self
            .state
            .subgraphs
            .iter()
            .flat_map(|(subgraph, it)| it.head.growing.open.iter().map(|(id, growth)| (*id, (*subgraph, *growth))));
        let open: BTreeMap<u64, (u32, Growth)> = all.collect();
        self.talks.retain(|id, _| open.contains_key(id));
        for (id, (subgraph, growth)) in open {
            if self.talks.contains_key(&id) {
                continue;
            }
            self.talks.insert(id, Saga { question: None, since: ctx.now() });
            if self.config.planted.has(Defect::TimeoutKeepsSynapse) && growth.ended == Some(Err(Reason::Timeout)) {
                self.write_step(subgraph, id, Step::End, ctx);
                continue;
            }
            self.talk(id, &growth, None, ctx);
        }
    }

    /// Asks the other side for the next step, or first for its version.
    fn talk(&mut self, id: u64, growth: &Growth, version: Option<u64>, ctx: &mut Ctx<'_, Host>) {
        let step = match growth.ended {
            // That side fills in what its policy says.
            None => Step::Reserve { vertex: growth.edge.to, epoch: growth.epoch, most: 0 },
            Some(Ok(())) => Step::Confirm,
            Some(Err(_)) => Step::Cancel,
        };
        let change =
            version.map(|since| Change { id: step.id(id, since), since, edits: Vec::new(), step: Some((id, step)) });
        let request = Request { subgraph: growth.peer, change };
        let question = self.locator.ask(growth.peer, &self.config.others(), request, &self.config.log.retry, ctx);
        self.talks.entry(id).and_modify(|talk| talk.question = Some(question));
    }

    /// The other side answers, or does not.
    pub(super) fn on_replied(&mut self, answer: Answer<Request>, ctx: &mut Ctx<'_, Host>) {
        let Answer { id: question, question: Request { change, .. }, answer, to, .. } = answer;
        let found = self.talks.iter().find(|(_, talk)| talk.question == Some(question));
        let Some((&id, &Saga { since, .. })) = found else { return };
        let mut owners = self.state.subgraphs.iter();
        let Some((subgraph, growth)) = owners.find_map(|(own, it)| Some((*own, *it.head.growing.open.get(&id)?)))
        else {
            return;
        };
        if !matches!(answer, None | Some(Reply::Elsewhere)) {
            self.locator.found(growth.peer, &self.config.others(), to);
        }
        let step = match answer {
            Some(Reply::Done(version)) if change.is_none() => return self.talk(id, &growth, Some(version), ctx),
            // So many changes were faster: it was not made.
            Some(Reply::TooLate(version)) => return self.talk(id, &growth, Some(version), ctx),
            Some(Reply::Done(_)) if growth.ended.is_none() => Step::Grow,
            Some(Reply::Done(_)) => Step::End,
            Some(Reply::Refused) if growth.ended.is_none() => Step::Fail(Reason::Peer),
            _ if growth.ended.is_none() && ctx.now().since(since) > self.config.grow_within => {
                Step::Fail(Reason::Timeout)
            }
            _ => return self.talk(id, &growth, None, ctx),
        };
        self.talks.insert(id, Saga { question: None, since });
        self.write_step(subgraph, id, step, ctx);
    }

    /// Writes a step to the log. If it is not made because of many other changes, it comes again.
    fn write_step(&mut self, subgraph: u32, id: u64, step: Step, ctx: &mut Ctx<'_, Host>) {
        let since = self.state.subgraphs.get(&subgraph).map(|found| found.head.version);
        since.into_iter().for_each(|since| self.write_step_since((subgraph, since), id, step, ctx));
    }

    fn write_step_since(&mut self, (subgraph, since): (u32, u64), id: u64, step: Step, ctx: &mut Ctx<'_, Host>) {
        let open = self.state.subgraphs.get(&subgraph).and_then(|found| found.head.growing.open.get(&id));
        let edge = open.filter(|_| step == Step::Grow).map(|growth| growth.edge);
        let edits =
            edge.map(|it| Edit { from: it.from, to: it.to, weight: Weight::Add(it.weight) }).into_iter().collect();
        self.append(
            &Event::Changed(subgraph, Change { id: step.id(id, since), since, edits, step: Some((id, step)) }),
            ctx,
        );
    }

    /// A step of the log was applied, or came too late.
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
            self.mandates.remove(&id);
            self.talks.remove(&id);
            return;
        };
        let growing = &found.head.growing;
        if is_made {
            ctx.state(step_mark(subgraph, &found.head, id, &step));
        }
        if !self.is_up {
            return;
        }
        if let Step::Begin(_) | Step::Grow | Step::Fail(_) | Step::End = step {
            let outcome = growing.outcome(id);
            self.talks.remove(&id);
            if let Step::Fail(reason) = step {
                self.mark_failure(id, reason, ctx);
            }
            // Without an outcome, whoever wants it to grow asks again.
            if outcome.is_some() || !is_made {
                let call = self.mandates.remove(&id);
                call.zip(outcome).into_iter().for_each(|(call, ended)| call.answer(ended.into(), ctx));
            }
            self.advance_sagas(ctx);
        }
    }

    /// Applies an entry that is no client's change. Steps that came with a subgraph are stated here too: the host that has taken them
    /// may never say so, or only after later ones.
    pub(super) fn apply_other(&mut self, lsn: u64, entry: Entry, ctx: &mut Ctx<'_, Host>) {
        let mut steps = Vec::new();
        let mut tell = |subgraph, head: &Head, id, step: &Step| steps.push(step_mark(subgraph, head, id, step));
        self.state.fold(lsn, entry, self.config.planted, &mut tell);
        steps.into_iter().for_each(|step| ctx.state(step));
    }

    /// Emits `mandate.fulfillment.failed`.
    fn mark_failure(&self, id: u64, reason: Reason, ctx: &mut Ctx<'_, Host>) {
        let ((reason_code, details), event) = (reason.code(), ctx.random());
        ctx.state(Fact::Unfulfilled {
            event_id: format!("{event:016x}"),
            source_territory: super::name(self.duty.territory),
            mandate_id: format!("{id:016x}"),
            reason_code: reason_code.to_owned(),
            details: details.to_owned(),
        });
    }
}

/// Says that a step was taken, and what the subgraph knows after it.
fn step_mark(subgraph: u32, head: &Head, growth: u64, step: &Step) -> Fact {
    let epoch = match step {
        Step::Begin(growth) => growth.epoch,
        Step::Reserve { epoch, .. } => *epoch,
        _ => 0,
    };
    let held = head.growing.held.contains_key(&growth);
    let synapses = head.growing.synapses.values().map(|it| u64::from(*it)).sum();
    Fact::Step { subgraph, version: head.version, growth, step: step.word().to_owned(), epoch, held, synapses }
}
