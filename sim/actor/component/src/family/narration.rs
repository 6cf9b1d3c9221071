//! Tells reports which member acts, and why. Only runs that are explained call the closures.

use super::tree::{Due, Mail, Node, ROOT, Sender, State, Task, Tree};
use contract::Host;
use contract::report::{Input, ProcessEvent, Style, Turn};

impl Tree {
    /// Begins the turn of a member, if there is one with this id.
    pub(super) fn narrate(&self, id: u64, host: &mut dyn Host, input: impl Fn(&Node) -> Input) {
        host.narrate_event(&|| {
            let input = self.nodes.peek(id, |node| input(node)).unwrap_or(Input::Chore("has no such child"));
            ProcessEvent::Turn(Turn { actor: self.name_of(id), input })
        });
    }

    pub(super) fn name_of(&self, id: u64) -> String {
        self.nodes.peek(id, |node| node.path.to_string()).filter(|_| id != ROOT).unwrap_or_default()
    }

    pub(super) fn narrate_mail(&self, id: u64, Sender(from, member): Sender, mail: &Mail, host: &mut dyn Host) {
        host.narrate_event(&|| {
            let shown = self.nodes.peek(id, |node| match mail {
                Mail::Value(message) => Some((message.name(), Style::Story.format(message))),
                Mail::Bytes(protocol, bytes) => {
                    Some((node.blueprint.describe(*protocol)?.name, node.blueprint.show(*protocol, bytes)?))
                }
            });
            let (protocol, text) = shown.flatten().unwrap_or(("", "a message that it cannot read".to_owned()));
            let input = Input::Message { from, sender: self.name_of(member), protocol, text };
            ProcessEvent::Turn(Turn { actor: self.name_of(id), input })
        });
    }

    /// A job that makes a member hear something is told there.
    pub(super) fn narrate_job(&self, id: u64, task: &Task, host: &mut dyn Host) {
        if !matches!(task, Task::Hear(..) | Task::Tell(..)) {
            self.narrate(id, host, |node| match (task, node.state) {
                (Task::Boot, State::Starting) => Input::Own("starts".to_owned()),
                (Task::Stop, _) => Input::Own("is asked to stop".to_owned()),
                (Task::Kill, _) => Input::Own("is killed".to_owned()),
                _ => Input::Chore("goes on"),
            });
        }
    }

    pub(super) fn narrate_due(&self, id: u64, due: Due, host: &mut dyn Host) {
        self.narrate(id, host, |node| match due {
            Due::Restart => Input::Own("restarts its failed children".to_owned()),
            Due::Deadline => Input::Own("is killed, because it has not stopped in time".to_owned()),
            Due::Own(alarm) => {
                let timers = node.life.cell.as_ref().map_or_default(|cell| cell.view(Style::Story).timers);
                match timers.into_iter().find(|timer| timer.alarm == alarm).and_then(|timer| timer.name).as_deref() {
                    None => Input::Chore("looks after its requests"),
                    Some("()") => Input::Own("wakes for its timer".to_owned()),
                    Some(name) => Input::Own(format!("wakes for timer {name}")),
                }
            }
        });
    }
}
