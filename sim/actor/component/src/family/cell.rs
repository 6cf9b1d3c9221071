//! A family as its host sees it: one cell.
//!
//! Jobs are done in the order in which they were queued. Production does them in batches. In the simulator, the seed
//! chooses at each start between that loop and an event for each job, which lets messages, timers and faults come
//! between any two, and reports show what caused it.

use super::Planted;
use super::tree::{Due, Kind, Mail, NEXT_JOB, Pace, ROOT, Sender, TURN, Task, Tree, mix};
use crate::{Service, Serving, Supervision};
use contract::cell::{Blueprint, Cell, Stop};
use contract::message::{Description, ForChild, Refused};
use contract::report::{Input, Style, View};
use contract::timer::Alarm;
use contract::{Duration, Halt, Host, Payload, ProcessId, Protocol, mark};
use std::any::TypeId;
use std::sync::Arc;

/// The simulated time until a job is done, and the same when the simulator chooses to be slow.
const JOB_TIMES: [Duration; 2] = [Duration::from_micros(2), Duration::from_millis(2)];
/// The most members whose state the debugger shows.
const INSPECTED: usize = 200;

/// The blueprint of a process that runs `S`: a family if it declares a [`Supervision`].
pub fn blueprint<S: Service>(config: Arc<S::Config>, planted: Planted) -> Arc<dyn Blueprint> {
    match (S::supervision(&config), contract::cell::blueprint::<Serving<S>>(config)) {
        (Some(rules), root) => Arc::new(Family { root: (TypeId::of::<S>(), root), rules, planted }),
        (None, alone) => alone,
    }
}

struct Family {
    root: Kind,
    rules: Supervision,
    planted: Planted,
}

impl Blueprint for Family {
    fn boot(&self, host: &mut dyn Host) -> Result<Box<dyn Cell>, Halt> {
        let mut tree = Tree::new(self.root.clone(), self.rules, self.planted, host);
        match tree.boot(ROOT, host).and_then(|()| tree.go_on(host)) {
            Err(Stop::Halt(halt)) => Err(halt),
            Ok(()) | Err(Stop::Refused(_)) => Ok(Box::new(tree)),
        }
    }

    fn accepts(&self, protocol: Protocol) -> bool {
        protocol == ForChild::PROTOCOL || self.root.1.accepts(protocol)
    }
}

impl Tree {
    /// Puts a message into a member's mailbox.
    pub(super) fn post(&mut self, id: u64, sender: Sender, mail: Mail, host: &mut dyn Host) {
        let message = if let Mail::Value(message) = &mail { message.name() } else { "" };
        let (is_diverted, task) = (sender.0 == host.me() && self.is_diverted(id), Task::Hear(sender, mail));
        if !(if is_diverted { self.divert(id, task) } else { self.queue(id, task) }) {
            host.mark(match self.nodes.get(id) {
                Some(node) => mark!("actor.mailbox_full", path = &*node.path),
                None => mark!("actor.absent", from = sender.0.0, message = message),
            });
        }
    }

    /// The same for one that has come through the host.
    fn take_mail(&mut self, id: u64, from: ProcessId, mail: Mail, host: &mut dyn Host) {
        self.narrate(id, host, |_| Input::Chore("gets mail"));
        self.diverted.clear();
        self.post(id, Sender(from, ROOT), mail, host);
    }

    fn next_job(&mut self, host: &mut dyn Host) -> Result<(), Stop> {
        match self.jobs.pop_front().map_or(Ok(()), |job| self.work(job, host)) {
            // The host would blame the message that it has just delivered, and the other jobs must go on.
            Err(Stop::Refused(why)) => host.mark(mark!("actor.refused", path = "/", why = why.to_string())),
            done => done?,
        }
        Ok(())
    }

    /// Makes sure that the queued jobs get done.
    fn go_on(&mut self, host: &mut dyn Host) -> Result<(), Stop> {
        match self.pace {
            Pace::Batches(size) => return self.run_batch(size, host),
            Pace::Events => self.arm_jobs(host),
        }
        Ok(())
    }

    fn run_batch(&mut self, size: usize, host: &mut dyn Host) -> Result<(), Stop> {
        for _ in 0..size {
            if self.jobs.is_empty() {
                return Ok(());
            }
            self.next_job(host)?;
        }
        let next_turn = Alarm { slot: NEXT_JOB, generation: 0 };
        if self.in_production {
            host.arm(next_turn, Duration::ZERO);
        } else if !std::mem::replace(&mut self.awaits_turn, true) {
            // Simulated handlers take no time, so children that keep each other busy would stop the clock.
            host.arm(next_turn, JOB_TIMES[0] * size as u32);
        }
        Ok(())
    }

    fn arm_jobs(&mut self, host: &mut dyn Host) {
        let is_slow = !self.unarmed.is_empty() && host.choose("actor.slow");
        // The kernel's queue is slow with very many events of the same moment, so the others are armed later.
        while self.jobs.len() < self.unarmed.len() + TURN
            && let Some(slot) = self.unarmed.pop_front()
        {
            host.arm(Alarm { slot, generation: 0 }, JOB_TIMES[usize::from(is_slow)]);
        }
    }

    /// The running child that a crash with this generation hits.
    fn victim(&self, generation: u32) -> Option<u64> {
        let running = self.nodes.keys(|node| node.life.number != 0).into_iter().filter(|id| *id != ROOT);
        let is_named = |id| self.nodes.peek(id, |node| Alarm::generation_for(&node.path)) == Some(generation);
        running.min_by_key(|id| (!is_named(*id), mix(*id, generation.into())))
    }

    fn due(&self, alarm: Alarm) -> Option<(u64, Due)> {
        let (id, due, generation) = self.alarms.peek(alarm.slot.into(), |armed| *armed)?;
        let is_set = match due {
            Due::Own(own) => {
                self.nodes.peek(id, |node| node.life.cell.as_ref().is_some_and(|cell| cell.is_live(own)))?
            }
            Due::Restart | Due::Deadline => true,
        };
        (is_set && generation == alarm.generation).then_some((id, due))
    }
}

impl Cell for Tree {
    fn deliver(&mut self, from: ProcessId, payload: Box<dyn Payload>, host: &mut dyn Host) -> Result<(), Stop> {
        if payload.protocol() == ForChild::PROTOCOL {
            let unknown = |_| Stop::Refused(Refused::UnknownProtocol(ForChild::PROTOCOL));
            let ForChild { child, message } = *payload.into_any().downcast().map_err(unknown)?;
            self.take_mail(child, from, Mail::Value(message), host);
        } else {
            self.hear(ROOT, Sender(from, ROOT), Mail::Value(payload), host)?;
        }
        self.go_on(host)
    }

    fn deliver_bytes(
        &mut self,
        from: ProcessId,
        protocol: Protocol,
        bytes: &[u8],
        host: &mut dyn Host,
    ) -> Result<(), Stop> {
        if protocol == ForChild::PROTOCOL {
            let (child, protocol, bytes) =
                ForChild::open(bytes).ok_or(Stop::Refused(Refused::UnknownProtocol(protocol)))?;
            self.take_mail(child, from, Mail::Bytes(protocol, bytes.into()), host);
        } else {
            self.hear(ROOT, Sender(from, ROOT), Mail::Bytes(protocol, bytes.into()), host)?;
        }
        self.go_on(host)
    }

    fn describe(&self, child: u64, protocol: Protocol) -> Option<Description> {
        self.nodes.peek(child, |node| node.blueprint.describe(protocol))?
    }

    fn fire(&mut self, alarm: Alarm, host: &mut dyn Host) -> Result<bool, Stop> {
        let done = match alarm.slot {
            Alarm::CHILD_CRASH => self.victim(alarm.generation).map(|id| {
                self.narrate(id, host, |_| Input::Own("crashes".to_owned()));
                self.fail(id, contract::Halt::new("child_crash"), host)
            }),
            NEXT_JOB.. => {
                self.awaits_turn = false;
                self.narrate(ROOT, host, |_| Input::Chore("goes on"));
                Some(self.next_job(host))
            }
            _ => self.due(alarm).map(|(id, due)| self.on_due(id, due, host)),
        };
        done.map_or(Ok(false), |done| done.and_then(|()| self.go_on(host)).map(|()| true))
    }

    fn is_live(&self, alarm: Alarm) -> bool {
        match alarm.slot {
            Alarm::CHILD_CRASH => self.victim(alarm.generation).is_some(),
            NEXT_JOB.. => true,
            _ => self.due(alarm).is_some(),
        }
    }

    fn clone_cell(&self) -> Box<dyn Cell> {
        Box::new(self.clone())
    }

    fn inspect(&self) -> String {
        self.format(Style::Pretty, |cell| cell.inspect())
    }

    fn view(&self, style: Style) -> View {
        let mut requests = Vec::new();
        let state = self.format(style, |cell| {
            let member = cell.view(style);
            requests.extend(member.requests);
            member.state
        });
        View { state, requests, ..View::default() }
    }
}

impl Tree {
    /// Writes one field for each member, so that reports can name what has changed in which.
    fn format(&self, style: Style, mut state_of: impl FnMut(&dyn Cell) -> String) -> String {
        let mut fields = vec![("members".to_owned(), self.nodes.len().to_string())];
        let mut waiting = vec![ROOT];
        for _ in 0..INSPECTED {
            let Some(id) = waiting.pop() else { break };
            fields.extend(self.nodes.peek(id, |node| {
                let state = node.life.cell.as_ref().map(|cell| state_of(&**cell));
                (node.path.to_string(), state.unwrap_or_else(|| format!("{:?}", node.state)))
            }));
            waiting.extend(self.children(id));
        }
        style.format(&std::fmt::from_fn(|f| {
            let mut family = f.debug_struct("Family");
            for (name, state) in &fields {
                family.field(name, &format_args!("{state}"));
            }
            family.finish()
        }))
    }
}
