//! The state of a family: its members, their timers, and one queue of everything that they have to do.
//!
//! Ids, random numbers and the slots of alarms are hashes of a member's path. So what the simulator draws for one
//! member stays the same when another one is removed.

use super::files::Files;
use super::table::Table;
use super::{Ended, Fact, Planted, SpawnError, Supervision, Why};
use crate::Facts;
use contract::cell::{Blueprint, Cell};
use contract::timer::Alarm;
use contract::{Duration, File, Host, Payload, ProcessId, Protocol, Time, mark};
use std::any::TypeId;
use std::borrow::Cow;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// The id of the process's own service. In links between siblings it means none.
pub(super) const ROOT: u64 = 0;
/// The slots of timers are below this.
pub(super) const NEXT_JOB: u32 = Alarm::NEXT_JOB;
/// The most jobs in a turn. Then messages from other processes and timers get theirs.
pub(super) const TURN: usize = 256;
/// Ending a subtree recurses, so its depth is limited.
const DEPTH_MAX: usize = 32;
/// The root has no supervisor to limit its mailbox.
const ROOT_MAILBOX: u32 = 1 << 20;
/// Starts are counted for so many groups of names, because a count for each name ever used would grow without limit.
const START_GROUPS: u64 = 1 << 16;

#[derive(Clone, Default)]
pub(super) struct Tree {
    pub(super) nodes: Table<Box<Node>>,
    pub(super) jobs: VecDeque<Job>,
    /// With [`Pace::Events`], the slots of the alarms that new jobs still need.
    pub(super) unarmed: VecDeque<u32>,
    /// By the host's slot: whose timer it is, which one, and the generation that the host knows.
    pub(super) alarms: Table<(u64, Due, u32)>,
    starts: Table<u64>,
    /// Numbers members, incarnations and alarms.
    serial: u64,
    seed: u64,
    pub(super) pace: Pace,
    /// Whether the simulator has an alarm for the next batch. Unlike the real host, it would keep a second one too.
    pub(super) awaits_turn: bool,
    pub(super) in_production: bool,
    /// Whether the running handler has called `exit`.
    pub(super) exits: bool,
    /// The stopping children whose successors get what the running handler sends.
    pub(super) diverted: Vec<u64>,
    pub(super) files: Files,
    pub(super) planted: Planted,
}

/// How queued jobs get done.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Pace {
    /// Each job is an event of the simulator.
    #[default]
    Events,
    /// Up to so many jobs follow each event, as in production.
    Batches(usize),
}

impl Pace {
    /// Half of all simulated starts run batches. Few scenarios would fill a batch of [`TURN`], so some are small.
    fn draw(seed: u64, host: &mut dyn Host) -> Pace {
        const SIZES: [usize; 4] = [TURN, TURN, 4, 1];
        if seed.is_multiple_of(2) {
            return Pace::Events;
        }
        let size = SIZES[(seed / 2 % SIZES.len() as u64) as usize];
        host.mark(mark!("actor.batched", jobs = size as u64));
        Pace::Batches(size)
    }
}

#[derive(Clone)]
pub(super) struct Node {
    pub(super) path: Arc<str>,
    pub(super) parent: u64,
    /// Tells it from an earlier member of the same name, and orders siblings.
    pub(super) born: u64,
    kind: TypeId,
    pub(super) blueprint: Arc<dyn Blueprint>,
    pub(super) supervisor: Option<Box<Supervisor>>,
    pub(super) state: State,
    /// Whether it has been asked to stop. Then it is not restarted.
    pub(super) is_dismissed: bool,
    pub(super) has_folder: bool,
    older: u64,
    younger: u64,
    /// How many more messages may wait for it.
    pub(super) room: u32,
    /// How many jobs it has been given.
    jobs: u64,
    /// Mail that waits for its start.
    pub(super) held: Vec<Task>,
    /// The members that take its name in turn.
    successors: VecDeque<Successor>,
    /// Its watchers, and which of their incarnations asked.
    pub(super) watchers: BTreeMap<u64, u64>,
    pub(super) life: Life,
}

/// A member that waits until its name is free.
#[derive(Clone)]
struct Successor {
    kind: Kind,
    rules: Option<Supervision>,
    tasks: Vec<Task>,
}

impl Successor {
    fn is_dismissed(&self) -> bool {
        self.tasks.iter().any(|task| matches!(task, Task::Stop | Task::Kill))
    }
}

/// Who has sent a message: a process, and a member of it if that is this one.
#[derive(Clone, Copy)]
pub(super) struct Sender(pub(super) ProcessId, pub(super) u64);

/// See the diagram of the [module](super).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum State {
    Starting,
    Running,
    Paused,
    Stopping,
    Closing,
}

/// What ends with an incarnation.
#[derive(Clone, Default)]
pub(super) struct Life {
    /// 0 if there is none.
    pub(super) number: u64,
    pub(super) cell: Option<Box<dyn Cell>>,
    pub(super) random: u64,
    pub(super) files: Vec<File>,
    /// The host's slots of its timers, by [`Due::index`].
    pub(super) slots: Vec<Option<u32>>,
}

#[derive(Clone)]
pub(super) struct Supervisor {
    pub(super) rules: Supervision,
    pub(super) children: u32,
    youngest: u64,
    /// The times of recent restarts.
    pub(super) restarts: VecDeque<Time>,
    /// The children that wait for their restart, by `born`.
    pub(super) paused: BTreeMap<u64, u64>,
}

#[derive(Clone)]
pub(super) struct Job {
    pub(super) id: u64,
    pub(super) born: u64,
    pub(super) task: Task,
}

#[derive(Clone)]
pub(super) enum Task {
    Boot,
    Hear(Sender, Mail),
    /// For this incarnation of a watcher.
    Tell(u64, Box<Ended>),
    Stop,
    Close,
    Kill,
}

#[derive(Clone)]
pub(super) enum Mail {
    Value(Box<dyn Payload>),
    Bytes(Protocol, Box<[u8]>),
}

#[derive(Clone, Copy)]
pub(super) enum Due {
    /// A timer of the service.
    Own(Alarm),
    /// The pause of its children is over.
    Restart,
    /// Its time to stop is over.
    Deadline,
}

impl Due {
    fn index(self) -> usize {
        match self {
            Due::Restart => 0,
            Due::Deadline => 1,
            Due::Own(alarm) => 2 + alarm.slot as usize,
        }
    }
}

pub(super) fn mix(key: u64, number: u64) -> u64 {
    xxh3_64_with_seed(&(u128::from(key) << 64 | u128::from(number)).to_le_bytes(), 0)
}

/// A name as a part of a path.
fn escaped(name: &str) -> Cow<'_, str> {
    match name {
        "" => "%".into(),
        _ if name.contains(['%', '/']) => name.replace('%', "%25").replace('/', "%2f").into(),
        _ => name.into(),
    }
}

/// A service's type, and how to start it.
pub(super) type Kind = (TypeId, Arc<dyn Blueprint>);

impl Node {
    fn new(path: Arc<str>, (kind, blueprint): Kind, rules: Option<Supervision>) -> Node {
        let supervisor = |rules| {
            Box::new(Supervisor {
                rules,
                children: 0,
                youngest: ROOT,
                restarts: VecDeque::new(),
                paused: BTreeMap::new(),
            })
        };
        Node {
            path,
            parent: ROOT,
            born: 0,
            kind,
            blueprint,
            supervisor: rules.map(supervisor),
            state: State::Starting,
            is_dismissed: false,
            has_folder: false,
            older: ROOT,
            younger: ROOT,
            room: ROOT_MAILBOX,
            jobs: 0,
            held: Vec::new(),
            successors: VecDeque::new(),
            watchers: BTreeMap::new(),
            life: Life::default(),
        }
    }
}

impl Tree {
    pub(super) fn new(root: Kind, rules: Supervision, planted: Planted, host: &mut dyn Host) -> Tree {
        let (seed, in_production) = (host.random(), host.in_production());
        let pace = if in_production { Pace::Batches(TURN) } else { Pace::draw(seed, host) };
        let mut tree = Tree { seed, pace, in_production, planted, ..Tree::default() };
        tree.nodes.insert(ROOT, Box::new(Node { has_folder: true, ..Node::new("/".into(), root, Some(rules)) }));
        tree
    }

    pub(super) fn node(&mut self, id: u64) -> &mut Node {
        self.nodes.get(id).unwrap_or_else(|| unreachable!("links and running handlers name members that exist"))
    }

    pub(super) fn supervisor(&mut self, id: u64) -> &mut Supervisor {
        self.node(id).supervisor.as_mut().unwrap_or_else(|| panic!("a service with children declares `fn supervision`"))
    }

    /// The children of a member, youngest first.
    pub(super) fn children(&self, id: u64) -> impl Iterator<Item = u64> {
        let youngest = self.nodes.peek(id, |node| node.supervisor.as_ref().map(|it| it.youngest)).flatten();
        std::iter::successors(youngest, |child| self.nodes.peek(*child, |node| node.older)).take_while(|id| *id != ROOT)
    }

    pub(super) fn find(&mut self, parent: u64, name: &str, kind: TypeId) -> Option<u64> {
        let name = escaped(name);
        let id = xxh3_64_with_seed(name.as_bytes(), parent);
        let node = self.nodes.get(id).filter(|node| node.kind == kind && !node.is_dismissed)?;
        (node.parent == parent && node.path.rsplit('/').next() == Some(&name)).then_some(id)
    }

    /// Like [`Tree::add`], but a child of that name and type that is stopping gets a successor.
    pub(super) fn add_or_follow(
        &mut self,
        parent: u64,
        name: &str,
        kind: Kind,
        rules: Option<Supervision>,
    ) -> Result<u64, SpawnError> {
        let id = xxh3_64_with_seed(escaped(name).as_bytes(), parent);
        let is_running = self.node(parent).state == State::Running;
        let Some(node) = self.nodes.get(id).filter(|node| is_running && node.is_dismissed && node.kind == kind.0)
        else {
            return self.add(parent, name, kind, rules);
        };
        // One that is not going to hear anything would only take up room.
        node.successors.pop_back_if(|last| matches!(last.tasks[..], [Task::Stop | Task::Kill, ..]));
        if node.successors.back().is_none_or(Successor::is_dismissed) {
            node.successors.push_back(Successor { kind, rules, tasks: Vec::new() });
        }
        self.diverted.push(id);
        Ok(id)
    }

    pub(super) fn is_diverted(&self, id: u64) -> bool {
        self.diverted.contains(&id)
    }

    /// Keeps a job for the last successor of a member; `false` if there is no room for a message.
    pub(super) fn divert(&mut self, id: u64, task: Task) -> bool {
        let node = self.node(id);
        let Some(room) = node.room.checked_sub(u32::from(matches!(task, Task::Hear(..)))) else { return false };
        let Some(last) = node.successors.back_mut() else { unreachable!("only a member with a successor is diverted") };
        last.tasks.push(task);
        node.room = room;
        true
    }

    /// Gives the name of a member that is gone to its first successor.
    fn succeed(&mut self, gone: &mut Node, host: &mut dyn Host) {
        let Some(Successor { kind, rules, tasks }) = gone.successors.pop_front() else { return };
        let name = gone.path.rsplit('/').next().unwrap_or_default();
        // Their parent may be ending too.
        let Ok(id) = self.insert(gone.parent, name, kind, rules) else { return };
        for task in tasks {
            if matches!(task, Task::Hear(..)) {
                self.queue(id, task);
            } else if self.dismiss(id, task) {
                host.mark(Fact::Stopping { path: gone.path.to_string() }.into_fact());
            }
        }
        let node = self.node(id);
        node.successors = std::mem::take(&mut gone.successors);
        let waiting = node.successors.iter().flat_map(|it| &it.tasks).filter(|task| matches!(task, Task::Hear(..)));
        node.room = node.room.saturating_sub(waiting.count() as u32);
    }

    pub(super) fn add(
        &mut self,
        parent: u64,
        name: &str,
        kind: Kind,
        rules: Option<Supervision>,
    ) -> Result<u64, SpawnError> {
        self.insert(parent, &escaped(name), kind, rules)
    }

    fn insert(&mut self, parent: u64, name: &str, kind: Kind, rules: Option<Supervision>) -> Result<u64, SpawnError> {
        let id = xxh3_64_with_seed(name.as_bytes(), parent);
        let Supervisor { rules: Supervision { children: most, mailbox: room, .. }, children, youngest: older, .. } =
            *self.supervisor(parent);
        let path = [self.node(parent).path.trim_end_matches('/'), "/", name].concat();
        if self.node(parent).state != State::Running {
            return Err(SpawnError::Stopping);
        } else if self.nodes.get(id).is_some() {
            return Err(SpawnError::Taken);
        } else if children >= most || path.matches('/').count() > DEPTH_MAX {
            return Err(SpawnError::Full);
        }
        self.serial += 1;
        self.nodes.insert(
            id,
            Box::new(Node { parent, born: self.serial, older, room, ..Node::new(path.into(), kind, rules) }),
        );
        if older != ROOT {
            self.node(older).younger = id;
        }
        let supervisor = self.supervisor(parent);
        (supervisor.youngest, supervisor.children) = (id, children + 1);
        self.queue(id, Task::Boot);
        Ok(id)
    }

    /// Its successor takes its place, unless it has ended with its parent.
    pub(super) fn remove(&mut self, id: u64, why: &Why, host: &mut dyn Host) {
        let Some(mut node) = self.nodes.remove(id) else { unreachable!("a member is removed once") };
        assert!(node.life.number == 0, "its incarnation has ended");
        if node.older != ROOT {
            self.node(node.older).younger = node.younger;
        }
        match node.younger {
            ROOT => self.supervisor(node.parent).youngest = node.older,
            younger => self.node(younger).older = node.older,
        }
        let supervisor = self.supervisor(node.parent);
        supervisor.children -= 1;
        supervisor.paused.remove(&node.born);
        if *why != Why::Parent {
            self.succeed(&mut node, host);
        }
    }

    /// A new incarnation. Its random numbers differ from those of earlier ones, or it would take their answers for its own.
    pub(super) fn new_life(&mut self, id: u64) -> Life {
        let starts = self.starts.get(id % START_GROUPS).map_or(0, |starts| *starts + 1);
        self.starts.insert(id % START_GROUPS, starts);
        self.serial += 1;
        Life { number: self.serial, random: mix(mix(self.seed, id), starts), ..Life::default() }
    }

    /// Queues a job; `false` if there is no such member, or no room for a message. Other jobs are never dropped.
    pub(super) fn queue(&mut self, id: u64, task: Task) -> bool {
        let Some(node) = self.nodes.get(id) else { return false };
        let Some(room) = node.room.checked_sub(u32::from(matches!(task, Task::Hear(..)))) else { return false };
        (node.room, node.jobs) = (room, node.jobs + 1);
        if self.pace == Pace::Events {
            self.unarmed.push_back(NEXT_JOB + mix(id, node.jobs) as u32 % NEXT_JOB);
        }
        self.jobs.push_back(Job { id, born: node.born, task });
        true
    }

    /// Queues the end of a member; `false` if it is gone.
    pub(super) fn dismiss(&mut self, id: u64, how: Task) -> bool {
        if let Some(node) = self.nodes.get(id) {
            node.is_dismissed = true;
        }
        self.queue(id, how)
    }

    /// Begins a watch; `false` if the target is gone, which the watcher is told.
    pub(super) fn watch(&mut self, watcher: u64, target: u64, path: &str) -> bool {
        let life = self.node(watcher).life.number;
        let Some(mut watchers) = self.nodes.get(target).map(|node| std::mem::take(&mut node.watchers)) else {
            let ended = Ended { path: path.to_owned(), why: Why::Absent, restarts: false };
            self.queue(watcher, Task::Tell(life, Box::new(ended)));
            return false;
        };
        // Watchers do not sign off when they end, so they are weeded out now and then.
        if watchers.insert(watcher, life).is_none() && watchers.len().is_power_of_two() {
            watchers.retain(|id, life| self.nodes.peek(*id, |node| node.life.number) == Some(*life));
        }
        self.node(target).watchers = watchers;
        true
    }

    /// Sets a timer of a member's incarnation, replacing an earlier setting.
    pub(super) fn arm(&mut self, id: u64, due: Due, after: Duration, host: &mut dyn Host) {
        let Some(node) = self.nodes.get(id) else { unreachable!("only members have timers") };
        let slots = &mut node.life.slots;
        slots.resize(slots.len().max(due.index() + 1), None);
        let slot = *slots[due.index()].get_or_insert_with(|| {
            let mut slot = mix(id, due.index() as u64) as u32 % NEXT_JOB;
            while self.alarms.get(slot.into()).is_some() {
                slot = (slot + 1) % NEXT_JOB;
            }
            slot
        });
        self.serial += 1;
        let generation = self.serial as u32;
        self.alarms.insert(slot.into(), (id, due, generation));
        host.arm(Alarm { slot, generation }, after);
    }
}
