//! The life of a member: its start, its handlers, its supervisor's decisions, and its end.
//!
//! An error from these functions is the root's own: the process halts, or refuses the message.

use super::scope::Scope;
use super::tree::{Due, Job, Mail, ROOT, Sender, State, Task, Tree};
use super::{Beyond, Defect, Ended, Fact, Restart, Stopping, Supervision, Why};
use crate::Facts;
use contract::cell::{Cell, Stop};
use contract::time::nanos;
use contract::{Halt, Host, Message, mark};
use std::mem::take;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::Arc;

type Done = Result<(), Stop>;

impl Tree {
    pub(super) fn work(&mut self, Job { id, born, task }: Job, host: &mut dyn Host) -> Done {
        self.narrate_job(id, &task, host);
        let Some(node) = self.nodes.get(id).filter(|node| node.born == born) else { return Ok(()) };
        match (task, node.state) {
            (Task::Boot, State::Starting) => return self.boot(id, host),
            (task @ Task::Hear(..), State::Starting | State::Paused) => node.held.push(task),
            (Task::Hear(from, mail), _) => {
                node.room += 1;
                if let (false, Mail::Value(message)) = (self.in_production, &mail) {
                    host.mark(mark!("actor.heard", path = &*node.path, message = message.name()));
                }
                return self.hear(id, from, mail, host);
            }
            (Task::Tell(life, ended), _) if life == node.life.number => {
                host.mark(Fact::Told { path: ended.path.clone(), watcher: node.path.to_string() }.into_fact());
                return self.hear(id, Sender(host.me(), ROOT), Mail::Value(ended), host);
            }
            (Task::Stop, State::Paused) if self.planted.has(Defect::LostStop) => node.is_dismissed = false,
            (Task::Stop, State::Starting | State::Paused) => self.end(id, &Why::Stopped, false, host),
            (Task::Stop, State::Running) => self.stop(id, host),
            (Task::Close, State::Stopping) if node.blueprint.accepts(Stopping::PROTOCOL) => {
                node.state = State::Closing;
                return self.hear(id, Sender(host.me(), ROOT), Mail::Value(Box::new(Stopping)), host);
            }
            (Task::Close, State::Stopping) => self.end(id, &Why::Stopped, false, host),
            (Task::Kill, _) => self.end(id, &Why::Killed, false, host),
            // Something else has happened to it since the job was queued.
            (Task::Boot | Task::Tell(..) | Task::Stop | Task::Close, _) => {}
        }
        Ok(())
    }

    pub(super) fn on_due(&mut self, id: u64, due: Due, host: &mut dyn Host) -> Done {
        self.narrate_due(id, due, host);
        match due {
            Due::Own(alarm) => return self.handle(id, host, |cell, scope| cell.fire(alarm, scope).map(drop)),
            Due::Deadline => self.end(id, &Why::Killed, false, host),
            Due::Restart => {
                for child in take(&mut self.supervisor(id).paused).into_values() {
                    assert!(self.node(child).state == State::Paused, "only a restart or its removal ends a pause");
                    self.node(child).state = State::Starting;
                    self.queue(child, Task::Boot);
                }
                if self.planted.has(Defect::RestartResetsCount) {
                    self.supervisor(id).restarts.clear();
                }
            }
        }
        Ok(())
    }

    pub(super) fn boot(&mut self, id: u64, host: &mut dyn Host) -> Done {
        let (life, node) = (self.new_life(id), self.node(id));
        assert!(node.life.number == 0, "the last incarnation has ended");
        (node.life, node.state) = (life, State::Running);
        host.mark(Fact::Started { path: node.path.to_string() }.into_fact());
        // What was held for it is older than anything in the queue.
        let (blueprint, held) = (Arc::clone(&node.blueprint), take(&mut node.held));
        node.room += held.len() as u32;
        let count = held.into_iter().map(|task| usize::from(self.queue(id, task))).sum();
        self.jobs.rotate_right(count);
        self.guard(id, host, |scope| {
            scope.tree.node(id).life.cell = Some(blueprint.boot(scope)?);
            Ok(())
        })
    }

    pub(super) fn hear(&mut self, id: u64, sender: Sender, mail: Mail, host: &mut dyn Host) -> Done {
        self.narrate_mail(id, sender, &mail, host);
        let Sender(from, _) = sender;
        self.handle(id, host, |cell, scope| match mail {
            Mail::Value(message) => cell.deliver(from, message, scope),
            Mail::Bytes(protocol, bytes) => cell.deliver_bytes(from, protocol, &bytes, scope),
        })
    }

    fn handle(
        &mut self,
        id: u64,
        host: &mut dyn Host,
        handler: impl FnOnce(&mut dyn Cell, &mut Scope<'_>) -> Done,
    ) -> Done {
        let Some(mut cell) = self.node(id).life.cell.take() else { unreachable!("only a running member has events") };
        self.guard(id, host, move |scope| {
            let done = handler(&mut *cell, scope);
            scope.tree.node(id).life.cell = Some(cell);
            done
        })
    }

    /// Runs a member's code and acts on how it ends. After a panic its state is dropped unread, as unwind safety asks.
    fn guard(&mut self, id: u64, host: &mut dyn Host, code: impl FnOnce(&mut Scope<'_>) -> Done) -> Done {
        self.diverted.clear();
        let mut scope = Scope { tree: self, host, id };
        if id == ROOT {
            return code(&mut scope);
        }
        match (catch_unwind(AssertUnwindSafe(|| code(&mut scope))), take(&mut self.exits)) {
            (Ok(Ok(())), false) => {}
            (Ok(Ok(())), true) => self.end(id, &Why::Stopped, false, host),
            (Ok(Err(Stop::Refused(why))), _) => {
                host.mark(mark!("actor.refused", path = &*self.node(id).path, why = why.to_string()));
            }
            // Restarts would only hide it.
            (Ok(Err(Stop::Halt(halt))), _) if halt.is_permanent() => {
                return Err(Halt::permanent(format!("{}: {halt}", self.node(id).path)).into());
            }
            (Ok(Err(Stop::Halt(halt))), _) => return self.fail(id, halt, host),
            (Err(panic), _) => {
                let text = panic.downcast_ref::<&str>().copied().or(panic.downcast_ref::<String>().map(String::as_str));
                let text = text.unwrap_or("no message");
                if !self.in_production && !host.expects_panic(text) {
                    resume_unwind(panic);
                }
                return self.fail(id, Halt::new(format!("panic: {text}")), host);
            }
        }
        Ok(())
    }

    /// Lets the supervisor decide about a failure.
    pub(super) fn fail(&mut self, id: u64, mut halt: Halt, host: &mut dyn Host) -> Done {
        if id == ROOT {
            return Err(halt.into());
        }
        let (node, now) = (self.node(id), host.now());
        let (parent, path, is_dismissed) = (node.parent, node.path.to_string(), node.is_dismissed);
        let supervisor = self.supervisor(parent);
        let Supervision { restart, times, within, then, pause, .. } = supervisor.rules;
        while supervisor.restarts.pop_front_if(|at| now.since(*at) >= within).is_some() {}
        let is_wanted = restart != Restart::Never && !is_dismissed;
        let restarts = is_wanted && supervisor.restarts.len() < times as usize;
        let escalates = is_wanted && !restarts && then == Beyond::Escalate;
        if restarts {
            supervisor.restarts.push_back(now);
            if supervisor.paused.is_empty() {
                self.arm(parent, Due::Restart, pause, host);
            }
        }
        let (decision, siblings): (_, Vec<u64>) = match (restarts, restart) {
            (true, Restart::All) => ("restart_all", self.children(parent).filter(|child| *child != id).collect()),
            (true, Restart::Later) => {
                ("restart_later", self.children(parent).take_while(|child| *child != id).collect())
            }
            (true, _) => ("restart_one", Vec::new()),
            (false, _) => (if escalates { "escalate" } else { "give_up" }, Vec::new()),
        };
        self.end(id, &Why::Failed(halt.reason.clone()), restarts, host);
        let (decision, times, within) = (decision.to_owned(), times.into(), nanos(within));
        host.mark(Fact::Decided { path: path.clone(), decision, now: now.0, times, within }.into_fact());
        for sibling in siblings {
            let node = self.node(sibling);
            if node.state != State::Paused && !node.is_dismissed {
                self.end(sibling, &Why::Sibling, true, host);
            }
        }
        if !escalates {
            return Ok(());
        }
        halt.reason = format!("no restarts left for {path}: {}", halt.reason);
        self.fail(parent, halt, host)
    }

    /// Begins an orderly stop.
    fn stop(&mut self, id: u64, host: &mut dyn Host) {
        let node = self.node(id);
        node.state = State::Stopping;
        let parent = node.parent;
        let within = self.supervisor(parent).rules.stop_within;
        self.arm(id, Due::Deadline, within, host);
        for child in self.children(id).collect::<Vec<_>>() {
            self.dismiss(child, Task::Stop);
        }
        self.close_if_childless(id);
    }

    fn close_if_childless(&mut self, id: u64) {
        if self.node(id).state == State::Stopping && self.children(id).next().is_none() {
            self.queue(id, Task::Close);
        }
    }

    /// Ends a member now, after its descendants. Its mailbox and its watchers stay if it `restarts`.
    fn end(&mut self, id: u64, why: &Why, restarts: bool, host: &mut dyn Host) {
        assert!(id != ROOT, "the root ends with its process");
        let mut children: Vec<u64> = self.children(id).collect();
        if self.planted.has(Defect::OrphansKeepRunning) && restarts {
            children.clear();
        }
        for child in children {
            self.end(child, &Why::Parent, false, host);
        }
        let node = self.node(id);
        node.state = State::Paused;
        if let Some(supervisor) = &mut node.supervisor {
            supervisor.restarts.clear();
        }
        let (life, mut watchers, parent, born) = (take(&mut node.life), node.watchers.clone(), node.parent, node.born);
        let ended = Ended { path: node.path.to_string(), why: why.clone(), restarts };
        for file in life.files {
            self.files.close(file, host.storage());
        }
        for slot in life.slots.into_iter().flatten() {
            self.alarms.remove(slot.into());
        }
        host.mark(Fact::Ended { path: ended.path.clone(), why: why.to_string(), restarts }.into_fact());
        if self.planted.has(Defect::SiblingEndUntold) && *why == Why::Sibling {
            watchers.clear();
        }
        for (watcher, life) in watchers {
            self.queue(watcher, Task::Tell(life, Box::new(ended.clone())));
        }
        if restarts {
            self.supervisor(parent).paused.insert(born, id);
        } else {
            self.remove(id, why, host);
            self.close_if_childless(parent);
        }
    }
}
