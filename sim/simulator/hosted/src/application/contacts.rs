//! Tells the run who listens where, who calls whom, and who hands the id of a step to whom.

use super::Context;
use crate::addresses;
use crate::linux::{Flow, SocketEvent, SocketId};
use contract::machine::Claim;
use scenario::application_readers::wire::confirmation::Language;
use scenario::{Contact, DiskUse, Handover, Report};
use std::collections::BTreeMap;
use std::net::SocketAddr;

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
    if let SocketEvent::Connecting(Flow { peer, ends: (_, remote), .. }) = *event
        && cx.setup.container().is_some()
        && let Some(status) = cx.linux.outside().container(peer)
        && let address = remote.ip().to_canonical()
        && !address.is_loopback()
        && address != addresses::v4(peer, status.generation)
    {
        cx.report(Report::Contact(Contact::UsesFormerAddress(peer, address)));
    }
}

/// Tells the run what a node sends and stores, so that it can follow the ids of steps.
#[derive(Default)]
pub(super) struct Handovers {
    /// What the node speaks on each connection that it has opened.
    languages: BTreeMap<SocketId, Language>,
}

impl Handovers {
    pub fn note_socket(&mut self, cx: &mut Context<'_>, event: &SocketEvent) {
        match *event {
            SocketEvent::Connecting(flow) if has_ids(cx) => cx.report(Report::Connects(canonical(flow.ends.0))),
            SocketEvent::Closed { socket, .. } => _ = self.languages.remove(&socket),
            _ => {}
        }
    }

    pub fn note_sent(&mut self, cx: &mut Context<'_>, flow: Flow, bytes: &[u8]) {
        if flow.peer == cx.setup.me || !has_ids(cx) {
            return;
        }
        let language = || *self.languages.entry(flow.socket).or_insert_with(|| Language::of(bytes));
        let caller = canonical(if flow.is_outgoing { flow.ends.0 } else { flow.ends.1 });
        let handover = Handover { to: flow.peer, caller, request: flow.is_outgoing.then(language) };
        let at = cx.linux.outside().true_time();
        cx.report(Report::Sent(at, bytes, handover));
    }
}

pub(super) fn note_disk(cx: &mut Context<'_>, deed: DiskUse) {
    if has_ids(cx) && !cx.linux.process().is_auxiliary {
        let at = cx.linux.outside().true_time();
        cx.report(Report::UsesDisk(at, deed));
    }
}

fn has_ids(cx: &Context<'_>) -> bool {
    cx.setup.application().is_some_and(|it| it.is_beside_steps || it.acknowledges)
}

/// The two ends may know an address in different forms.
fn canonical(address: SocketAddr) -> SocketAddr {
    SocketAddr::new(address.ip().to_canonical(), address.port())
}
