//! Names the node that had custody of a lost step, so that a queue's loss and its worker's have different signatures.
//!
//! A server takes custody when it confirms a request with the id, or fetches the id from another. It gives custody up
//! only when the next one does. So the suspects are tried from the last to the first, and each needs evidence:
//!
//! | the node | is named if |
//! |---|---|
//! | has sent the id on | it got no confirmation of that |
//! | has fetched the id | it has not stored it, or has ended before the store did |
//! | has confirmed the id | it has ended before that was on its disk, or it is no database and has not passed it on |

use crate::application_readers::handovers::{Handovers, Message, Moment};
use crate::application_readers::wire::confirmation::{Answer, Language};
use crate::file::Scenario;
use crate::programs::node_logs::node_of;
use contract::plan::{Plan, RoleKind};
use contract::program::RECREATED;
use contract::{HaltCause, Observed, ProcessId, Time};
use kernel::{Interruption, World};
use std::collections::{BTreeMap, BTreeSet};

/// The executables of a run, and when they have ended.
#[derive(Clone, Default)]
pub(crate) struct Custody {
    nodes: BTreeMap<ProcessId, Node>,
    /// Whether several roles of servers could lose a step.
    has_suspects: bool,
    interruptions: Vec<Interruption>,
}

#[derive(Clone)]
struct Node {
    name: String,
    role: &'static str,
    /// An outside service is none, since it loses nothing.
    is_server: bool,
    has_list: bool,
    /// The key `durable = false`.
    may_lose_data: bool,
    /// The end of each of its incarnations.
    exits: Vec<Exit>,
}

#[derive(Clone, Copy)]
struct Exit {
    at: Time,
    is_power_loss: bool,
    /// Whether its program has exited with 0.
    is_clean: bool,
    /// Whether a new container has then taken its place.
    is_recreation: bool,
}

/// What the messages with an id say about its loss.
#[derive(Clone)]
pub(crate) struct Account {
    /// The role for the signature, if the evidence names one among several.
    pub role: Option<&'static str>,
    /// What has happened to the id.
    pub sentence: String,
    /// What to do about it, if a database has lost it.
    pub remedy: Option<String>,
}

/// The messages with one id that no crash has undone, oldest first.
struct Trail<'a> {
    custody: &'a Custody,
    id: u64,
    messages: Vec<Message>,
}

impl Custody {
    pub fn new(scenario: &Scenario, plan: &Plan) -> Custody {
        let node = |process: ProcessId| {
            let plan = node_of(plan, process);
            let group = scenario.groups.iter().find(|group| group.role.name == plan.role)?;
            let application = &group.executable()?.application;
            let node = Node {
                name: plan.name.clone(),
                role: plan.role,
                is_server: group.role.kind == RoleKind::System && application.outside.is_none(),
                has_list: application.lists_received(),
                may_lose_data: group.may_lose_data(),
                exits: Vec::new(),
            };
            Some((process, node))
        };
        let nodes = BTreeMap::from_iter((0..plan.processes.len() as u32).map(ProcessId).filter_map(node));
        let roles = BTreeSet::from_iter(nodes.values().filter(|it| it.is_server).map(|it| it.role));
        Custody { has_suspects: roles.len() > 1, nodes, interruptions: Vec::new() }
    }

    pub fn follow(&mut self, world: &World) {
        self.interruptions.extend_from_slice(world.interruptions().get(self.interruptions.len()..).unwrap_or_default());
    }

    /// When a node really did something, if a pause came in between.
    fn true_time(&self, deed: &Moment) -> Time {
        let own = self.interruptions.iter().filter(|it| it.process == deed.node);
        own.fold(deed.at, |at, pause| if pause.span.contains(&at) { at + pause.delay } else { at })
    }

    pub fn see(&mut self, seen: &Observed) {
        if let Some(node) = self.nodes.get_mut(&seen.process).filter(|_| seen.mark.kind == "system.exit") {
            let is_power_loss = seen.mark.text("reason") == Some("power");
            node.exits.push(Exit {
                at: seen.at,
                is_power_loss,
                is_clean: HaltCause::CleanExit.is_cause_of(&seen.mark),
                is_recreation: false,
            });
        } else if seen.mark.kind == RECREATED
            && let Some(exit) = self.nodes.get_mut(&seen.process).and_then(|node| node.exits.last_mut())
        {
            exit.is_recreation = true;
        }
    }

    /// The role of a server that has ended since then, other than with 0.
    pub fn failed_since(&self, time: Time) -> Option<&'static str> {
        let has_failed = |node: &&Node| node.exits.iter().any(|exit| exit.at > time && !exit.is_clean);
        Some(self.nodes.values().find(has_failed)?.role)
    }

    /// `None` if the id was not seen to travel, as behind TLS.
    pub fn account(&self, id: u64, handovers: &Handovers) -> Option<Account> {
        let trail = self.trail(id, handovers);
        let mut holders = trail.messages.iter().filter(|it| self.is_server(it.to)).map(|it| it.to).collect::<Vec<_>>();
        let mut seen = BTreeSet::new();
        holders.retain(|node| seen.insert(*node) && trail.has_taken_custody(*node));
        let passes_ids_on =
            |node| handovers.by_id.values().flatten().any(|it| it.sent.node == node && it.request.is_some());
        let named = holders.iter().rev().find_map(|node| trail.case_against(*node, passes_ids_on(*node)));
        let account = named.or_else(|| match holders.last() {
            Some(last) => trail.dead_end(*last),
            None => trail.unconfirmed(trail.messages.first()?.sent.node),
        })?;
        Some(Account { role: account.role.filter(|_| self.has_suspects || account.remedy.is_some()), ..account })
    }

    /// The loss of an id by a database, which may also be why it has taken effect twice.
    pub fn loss_in_store(&self, id: u64, handovers: &Handovers) -> Option<Account> {
        let trail = self.trail(id, handovers);
        trail.messages.iter().filter_map(|it| trail.lost_by(it.to)).find(|account| account.remedy.is_some())
    }

    /// The role with `durable = false` that may have lost the step which was sent at this time.
    pub fn forgives(&self, id: u64, sent: Time, handovers: &Handovers) -> Option<&'static str> {
        let may_have_lost = |(store, node): &(&ProcessId, &Node)| {
            let is_blind = || handovers.by_id.values().flatten().all(|it| it.to != **store);
            let trail = self.trail(id, handovers);
            trail.requests_to(**store).any(|it| self.loss_of(it).is_some())
                || node.exits.iter().any(|exit| exit.at > sent && exit.is_recreation)
                || node.exits.last().is_some_and(|exit| exit.at > sent) && is_blind()
        };
        Some(self.nodes.iter().filter(|(_, node)| node.may_lose_data).find(may_have_lost)?.1.role)
    }

    /// Whether a node has been called in the protocol of a database.
    pub fn is_database(node: ProcessId, handovers: &Handovers) -> bool {
        let mut requests = handovers.by_id.values().flatten().filter(|it| it.to == node).filter_map(|it| it.request);
        requests.any(|language| language.durable_settings().is_some())
    }

    fn trail(&self, id: u64, handovers: &Handovers) -> Trail<'_> {
        let has_happened = |it: &Moment| {
            self.nodes
                .get(&it.node)
                .and_then(|node| node.exits.get(it.incarnation - 1))
                .is_none_or(|exit| self.true_time(it) <= exit.at)
        };
        let all = handovers.by_id.get(&id).into_iter().flatten();
        let real = all.filter(|it| has_happened(&it.sent) && self.nodes.contains_key(&it.to)).map(|it| {
            let mut message = *it;
            message.answer = it.answer.filter(|(_, moment)| has_happened(moment));
            (message.written, message.synced) = (it.written.filter(has_happened), it.synced.filter(has_happened));
            message
        });
        let mut messages = Vec::from_iter(real);
        messages.sort_by_key(|message| message.sent.at);
        Trail { custody: self, id, messages }
    }

    fn is_server(&self, node: ProcessId) -> bool {
        self.nodes[&node].is_server
    }

    fn exit_after(&self, node: ProcessId, time: Time) -> Option<Exit> {
        self.nodes[&node].exits.iter().copied().find(|exit| exit.at >= time)
    }

    /// The exit at which a confirmed request was not yet safe on its addressee's disk.
    fn loss_of(&self, request: &Message) -> Option<Exit> {
        let confirmed = confirmed_at(request)?;
        let is_before = |deed: Option<Moment>, exit: &Exit| deed.is_some_and(|it| it.at <= exit.at);
        let later = self.nodes[&request.to].exits.iter().copied().filter(|exit| exit.at >= confirmed);
        later
            .take_while(|exit| !is_before(request.synced, exit))
            .find(|it| it.is_power_loss || !is_before(request.written, it))
    }
}

impl Trail<'_> {
    fn requests_to(&self, node: ProcessId) -> impl Iterator<Item = &Message> {
        self.messages.iter().filter(move |it| it.to == node && it.request.is_some())
    }

    fn requests_from(&self, node: ProcessId) -> impl DoubleEndedIterator<Item = &Message> {
        self.messages.iter().filter(move |it| it.sent.node == node && it.request.is_some())
    }

    /// The latest reply that has brought a node the id, if it first got it that way.
    fn fetch(&self, node: ProcessId) -> Option<&Message> {
        self.messages
            .iter()
            .find(|it| it.to == node || it.sent.node == node)
            .filter(|it| it.to == node && it.request.is_none())?;
        self.messages.iter().rfind(|it| it.to == node && it.request.is_none())
    }

    fn has_taken_custody(&self, node: ProcessId) -> bool {
        self.fetch(node).is_some() || self.requests_to(node).any(|it| confirmed_at(it).is_some())
    }

    /// `passes_ids_on` says whether the node has sent any id in a request, so that silence about this one shows something.
    fn case_against(&self, node: ProcessId, passes_ids_on: bool) -> Option<Account> {
        if let Some(account) = self.unconfirmed(node) {
            return Some(account);
        } else if let Some(fetch) = self.fetch(node) {
            return self
                .result_lost_by_store(node, fetch)
                .or_else(|| Some(self.naming(node, self.dropped(node, fetch))));
        } else if self.requests_from(node).any(|it| confirmed_at(it).is_some()) {
            return None;
        }
        let is_readable_program =
            |it: &Message| it.request.is_some_and(|it| it != Language::Unknown && it.durable_settings().is_none());
        let request = self.requests_to(node).filter(|it| confirmed_at(it).is_some()).last()?;
        let Node { name, has_list, .. } = &self.custody.nodes[&node];
        let end = self.end_of(node, request.sent.at);
        let kept =
            format!("{name} acknowledged {} at {}, and never passed it on{end}", self.id, confirmed_at(request)?);
        match passes_ids_on {
            true => Some(self.naming(node, kept)),
            false => self
                .lost_by(node)
                .or_else(|| (*has_list && is_readable_program(request)).then(|| self.naming(node, kept))),
        }
    }

    /// The node's last request to some other has not been confirmed.
    fn unconfirmed(&self, node: ProcessId) -> Option<Account> {
        let mut callees = BTreeSet::new();
        let mut last_ones = self.requests_from(node).rev().filter(|it| !matches!(it.answer, Some((Answer::Read, _))));
        let request = last_ones.find(|it| callees.insert(it.to) && confirmed_at(it).is_none())?;
        let (name, callee, at) =
            (&self.custody.nodes[&node].name, &self.custody.nodes[&request.to].name, request.sent.at);
        let what = if request.answer.is_some() { "refused" } else { "never confirmed" };
        let deed = match self.fetch(node) {
            Some(fetch) => self.dropped(node, fetch),
            None => format!("{name} acknowledged {} without a confirmation", self.id),
        };
        Some(self.naming(node, format!("{deed}; {callee} {what} its request of {at}")))
    }

    fn dropped(&self, node: ProcessId, fetch: &Message) -> String {
        let (name, store) = (&self.custody.nodes[&node].name, &self.custody.nodes[&fetch.sent.node].name);
        format!(
            "{name} took {} from {store} at {} and dropped it{}",
            self.id,
            fetch.sent.at,
            self.end_of(node, fetch.sent.at)
        )
    }

    /// Says that a node has ended after this time.
    fn end_of(&self, node: ProcessId, time: Time) -> String {
        self.custody.exit_after(node, time).map_or_default(|exit| format!(": it next {} at {}", exit.verb(), exit.at))
    }

    /// A worker has stored its result, and has outlived the store that has then lost it.
    fn result_lost_by_store(&self, worker: ProcessId, fetch: &Message) -> Option<Account> {
        let own_exit = self.custody.exit_after(worker, fetch.sent.at);
        let is_first =
            |it: &&Message| self.custody.loss_of(it).is_some_and(|loss| own_exit.is_none_or(|own| loss.at < own.at));
        self.requests_from(worker).filter(is_first).find_map(|it| self.lost_by(it.to))
    }

    /// A request that has changed nothing needs no write. So one counts without it only if the node has written for none.
    fn lost_by(&self, store: ProcessId) -> Option<Account> {
        let is_written = |it: &Message| {
            let exit = self.custody.exit_after(store, confirmed_at(it).unwrap_or(Time::MAX));
            it.written.is_some_and(|written| exit.is_none_or(|exit| written.at <= exit.at))
        };
        let writes = self.requests_to(store).any(|it| confirmed_at(it).is_some() && is_written(it));
        let mut requests = self.requests_to(store).filter(|it| is_written(it) || !writes);
        let (request, exit) = requests.find_map(|it| Some((it, self.custody.loss_of(it)?)))?;
        let Node { name, role, .. } = &self.custody.nodes[&store];
        let answered =
            if matches!(request.answer, Some((Answer::Unread, _))) { "answered a request with" } else { "confirmed" };
        let stored = match (exit.is_recreation, writes) {
            (true, _) => "put it into a volume",
            (false, true) => "synced it",
            (false, false) => "written it",
        };
        let at = confirmed_at(request)?;
        let sentence = format!(
            "{name} {answered} {} at {at}, and had not {stored} when it {} at {}",
            self.id,
            exit.verb(),
            exit.at
        );
        let settings = request.request.and_then(Language::durable_settings).filter(|_| !(exit.is_recreation && writes));
        let remedy = settings.map(|settings| {
            format!("give {role} the settings {settings}, or accept such losses with `program.{role}.durable = false`")
        });
        Some(Account { remedy, ..self.naming(store, sentence) })
    }

    /// No evidence names anyone.
    fn dead_end(&self, last: ProcessId) -> Option<Account> {
        let (name, at) = (&self.custody.nodes[&last].name, self.requests_to(last).find_map(confirmed_at)?);
        let recreation = self.custody.nodes[&last].exits.iter().find(|exit| exit.at >= at && exit.is_recreation);
        let rest = recreation.map_or("; no message shows who has lost it".to_owned(), |exit| {
            format!(", and was recreated at {}, which keeps only its volumes", exit.at)
        });
        let sentence = format!("{name} was the last to get {}, at {at}{rest}", self.id);
        Some(Account { role: None, sentence, remedy: None })
    }

    fn naming(&self, node: ProcessId, sentence: String) -> Account {
        Account { role: Some(self.custody.nodes[&node].role), sentence, remedy: None }
    }
}

impl Exit {
    fn verb(self) -> &'static str {
        match self {
            Exit { is_power_loss: true, .. } => "lost its power",
            Exit { is_recreation: true, .. } => "was recreated",
            _ => "ended",
        }
    }
}

/// An answer that cannot be read may be a confirmation.
fn confirmed_at(request: &Message) -> Option<Time> {
    request.answer.filter(|(answer, _)| matches!(answer, Answer::Confirmed | Answer::Unread)).map(|(_, sent)| sent.at)
}
