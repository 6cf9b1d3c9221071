//! Tells the run who listens where, who calls whom, and who hands the id of a step to whom.

use super::Context;
use crate::linux::{Flow, SocketEvent};
use contract::machine::Claim;
use scenario::{Contact, Handover, Report};

pub(super) fn note_socket(cx: &mut Context<'_>, event: &SocketEvent) {
    let is_executable = cx.setup.capabilities.has_loader;
    let contact = match *event {
        SocketEvent::Listening(address) if is_executable => Contact::Listens(address),
        SocketEvent::Connecting(Flow { peer, ends: (_, remote), .. }) => {
            // A fault of that peer may now reach the callers of this node.
            cx.linux.outside().tell_machine(|machine| machine.claim(Claim::CallerOf(peer)));
            Contact::Calls(peer, is_executable.then_some(remote.port()))
        }
        SocketEvent::SharedLoopback => Contact::SharesLoopback,
        SocketEvent::BorrowedPort(port) => Contact::Borrows(port),
        SocketEvent::Listening(_) | SocketEvent::Closed { .. } | SocketEvent::Served { .. } => return,
    };
    cx.report(Report::Contact(contact));
}

pub(super) fn note_sent(cx: &mut Context<'_>, flow: Flow, bytes: &[u8]) {
    if flow.peer != cx.setup.me && cx.application().acknowledges {
        let handover = Handover { to: flow.peer, at: cx.linux.outside().true_time(), is_request: flow.is_outgoing };
        cx.report(Report::Sent(bytes, handover));
    }
}
