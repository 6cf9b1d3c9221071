//! Raft cores, with a network, disks and clocks that a test controls.

use crate::raft::disk::Disk;
use crate::raft::oracle::{Oracle, command};
use crate::raft::render;
use consensus::planted::Planted;
use consensus::raft::{
    Body, Change, Configuration, Effect, Entry, Io, MemberId, NotTaken, Outline, Position, Raft, Recovered, Snapshot,
    Tuning,
};
use contract::{Blob, Duration, Time};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// A millisecond in nanoseconds.
pub const MS: u64 = 1_000_000;

/// A message in flight.
#[derive(Clone, Debug)]
pub struct Packet {
    /// The sender.
    pub from: MemberId,
    /// The receiver.
    pub to: MemberId,
    /// The term in its envelope.
    pub term: u64,
    /// The message.
    pub body: Body,
    /// What accompanies it after a restore.
    outline: Option<Outline>,
}

/// One machine.
#[derive(Clone, Debug)]
pub struct Node {
    /// Its member id.
    pub id: MemberId,
    /// `None` while it is down.
    pub core: Option<Raft>,
    /// Its disk.
    pub disk: Disk,
    /// The last applied index, and the commands that were applied.
    pub state: (u64, Vec<u64>),
    /// The rate of its clock in millionths; 1,000,000 is exact.
    pub rate: u64,
    /// The most writes that may be in flight.
    pub writes: usize,
}

/// A simulated cluster.
#[derive(Clone, Debug)]
pub struct Net {
    /// True time, in nanoseconds.
    pub now: u64,
    /// The machines.
    pub nodes: Vec<Node>,
    /// Messages in flight, in the order of sending.
    pub in_flight: VecDeque<Packet>,
    /// Links that drop everything: from, to.
    pub cut: BTreeSet<(usize, usize)>,
    /// Checks the five properties.
    pub oracle: Oracle,
    /// The results of reads: the index, or `None` if the read was lost.
    pub reads: BTreeMap<u64, Option<u64>>,
    /// How often each fact was seen.
    pub facts: BTreeMap<String, u64>,
    /// The transcript, one line per event.
    pub story: Vec<String>,
    /// Whether to write the transcript.
    pub telling: bool,
    tuning: Tuning,
    planted: Planted,
    genesis: Configuration,
    random: u64,
    commands: u64,
    contexts: u64,
    /// Whether cores take rare legal choices.
    pub choosy: bool,
    /// Whether outlines reach their receivers.
    pub sends_outlines: bool,
}

/// The timeouts and limits of a quiet cluster.
pub fn tuning() -> Tuning {
    Tuning {
        election: Duration::from_millis(150),
        election_spread: Duration::from_millis(150),
        heartbeat: Duration::from_millis(50),
        lease_reads: false,
        drift_ppm: 1_000,
        append_entries: 16,
        append_bytes: 4_096,
        in_flight: 4,
        uncommitted: 64,
        keep_entries: 2,
        page_bytes: 16,
    }
}

/// The member on the n-th machine, with its first disk.
pub fn member(n: usize) -> MemberId {
    MemberId { slot: n as u32, disk: n as u64 + 1 }
}

/// The next random bits of a generator.
pub fn draw(state: &mut u64) -> u64 {
    *state = state.wrapping_add(0x9e37_79b9_7f4a_7c15);
    let mut z = *state;
    z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    z ^ (z >> 31)
}

impl Net {
    /// `machines` cores, of which the first `voters` vote.
    pub fn new(machines: usize, voters: usize, tuning: Tuning, planted: Planted, seed: u64) -> Self {
        let genesis = Configuration { voters: (0..voters).map(member).collect(), learners: BTreeSet::new() };
        let mut net = Net {
            now: 0,
            nodes: Vec::new(),
            in_flight: VecDeque::new(),
            cut: BTreeSet::new(),
            oracle: Oracle::default(),
            reads: BTreeMap::new(),
            facts: BTreeMap::new(),
            story: Vec::new(),
            telling: false,
            tuning,
            planted,
            genesis,
            random: seed,
            commands: 0,
            contexts: 0,
            choosy: false,
            sends_outlines: true,
        };
        for n in 0..machines {
            let disk = Disk::new(&net.genesis);
            let state = (0, Vec::new());
            net.nodes.push(Node { id: member(n), core: None, disk, state, rate: 1_000_000, writes: 4 });
        }
        for n in 0..machines {
            net.start(n);
        }
        net
    }

    /// Three voters with the usual limits.
    pub fn three() -> Self {
        Net::new(3, 3, tuning(), Planted::default(), 1)
    }

    /// A settled cluster of `voters` that machine 0 leads.
    pub fn led(voters: usize) -> Self {
        Net::led_with(voters, tuning())
    }

    /// Like [`Net::led`], with other limits.
    pub fn led_with(voters: usize, tuning: Tuning) -> Self {
        let mut net = Net::new(voters, voters, tuning, Planted::default(), 1);
        net.elect(0);
        net.settle();
        assert_eq!(net.leaders(), [0], "the one who stands is elected");
        net
    }

    /// The running core of machine `n`.
    pub fn core(&self, n: usize) -> &Raft {
        self.nodes[n].core.as_ref().expect("the machine runs")
    }

    /// The time on a machine's clock.
    pub fn clock(&self, n: usize) -> Time {
        Time((u128::from(self.now) * u128::from(self.nodes[n].rate) / 1_000_000) as u64 + MS)
    }

    fn on<R>(&mut self, n: usize, act: impl FnOnce(&mut Raft, &mut Io<'_>) -> R) -> Option<R> {
        let now = self.clock(n);
        let mut core = self.nodes[n].core.take()?;
        let mut effects = Vec::new();
        let (mut seed, mut choices, choosy) = (draw(&mut self.random), draw(&mut self.random), self.choosy);
        let mut random = || draw(&mut seed);
        let mut choose = |_: &'static str| choosy && draw(&mut choices).is_multiple_of(4);
        let mut io = Io { now, random: &mut random, choose: &mut choose, effects: &mut effects };
        let result = act(&mut core, &mut io);
        self.nodes[n].core = Some(core);
        for effect in effects {
            self.take(n, effect);
        }
        self.write(n);
        Some(result)
    }

    fn take(&mut self, n: usize, effect: Effect) {
        let (id, term) = (self.nodes[n].id, self.nodes[n].core.as_ref().map_or(0, Raft::term));
        if self.telling {
            self.story.extend(render::effect(n, &effect));
        }
        match effect {
            Effect::Send { to, term, body } => {
                self.oracle.sent(id, term, &body);
                self.oracle.promises(&self.nodes[n].disk, (to, term), &body);
                let is_pre_vote = matches!(body, Body::PreVote { .. } | Body::PreVoteReply { .. });
                let outline = self.core(n).outline().filter(|_| is_pre_vote && self.sends_outlines);
                self.in_flight.push_back(Packet { from: id, to, term, body, outline });
            }
            Effect::Commit(entries) => self.apply(n, &entries, term),
            Effect::Install(snapshot) => self.install(n, &snapshot),
            Effect::ReadAt { context, index } => {
                self.oracle.reads(context, index);
                self.reads.insert(context, Some(index));
            }
            Effect::ReadLost { context } => {
                self.reads.insert(context, None);
            }
            Effect::Leader { leader, term } => {
                if leader == Some(id) {
                    let last = Position { term, index: self.core(n).last().index };
                    self.oracle.leads(id, term, last);
                }
            }
            Effect::Fact(fact) => *self.facts.entry(fact.kind.into_owned()).or_default() += 1,
        }
    }

    fn apply(&mut self, n: usize, entries: &[Entry], term: u64) {
        for entry in entries {
            assert_eq!(entry.at.index, self.nodes[n].state.0 + 1, "entries are applied in order, each once");
            self.oracle.applied(entry, term);
            self.nodes[n].state.0 = entry.at.index;
            self.nodes[n].state.1.extend(command(entry));
        }
    }

    fn install(&mut self, n: usize, snapshot: &Snapshot) {
        let bytes: Vec<u8> = snapshot.pages.iter().flat_map(|page| page.to_vec()).collect();
        let commands = bytes.chunks(8).map(|chunk| u64::from_le_bytes(chunk.try_into().expect("eight bytes")));
        let (index, commands) = (snapshot.meta.at.index, commands.collect::<Vec<u64>>());
        assert_eq!(commands, self.oracle.commands(index), "a snapshot shows what was applied up to it");
        self.nodes[n].state = (index, commands);
    }

    /// Takes writes from the core, and makes them durable at once unless the disk hangs.
    fn write(&mut self, n: usize) {
        loop {
            let node = &mut self.nodes[n];
            let Some(core) = &mut node.core else { return };
            if node.disk.pending.len() >= node.writes {
                break;
            }
            let Some(write) = core.next_write() else { break };
            self.oracle.written(&write.1.entries);
            node.disk.pending.push_back(write);
        }
        if !self.nodes[n].disk.hangs {
            self.sync(n);
        }
    }

    /// Makes the oldest pending write of machine `n` durable.
    pub fn sync(&mut self, n: usize) {
        if let Some(seq) = self.nodes[n].disk.save_one() {
            self.on(n, |core, io| core.saved(seq, io));
        }
    }

    /// The disk of machine `n` works again.
    pub fn unhang(&mut self, n: usize) {
        self.nodes[n].disk.hangs = false;
        self.sync(n);
    }

    /// Stops machine `n`. The first `kept` of its pending writes still become durable.
    pub fn crash(&mut self, n: usize, kept: usize) {
        self.tell(|| format!("n{n} crashes"));
        self.nodes[n].core = None;
        let kept = kept.min(self.nodes[n].disk.pending.len());
        self.nodes[n].disk.crash(kept);
    }

    /// Starts machine `n` from what its disk holds.
    pub fn start(&mut self, n: usize) {
        assert!(self.nodes[n].core.is_none(), "it is down");
        self.nodes[n].state = (0, Vec::new());
        let recovered = self.nodes[n].disk.recovered();
        self.begin(n, recovered);
    }

    fn begin(&mut self, n: usize, recovered: Recovered) {
        let (id, tuning, planted, now) = (self.nodes[n].id, self.tuning, self.planted, self.clock(n));
        let mut effects = Vec::new();
        let mut seed = draw(&mut self.random);
        let mut random = || draw(&mut seed);
        let mut io = Io { now, random: &mut random, choose: &mut |_| false, effects: &mut effects };
        let core = Raft::new(id, recovered, tuning, planted, &mut io);
        self.nodes[n].core = Some(core);
        self.tell(|| format!("n{n} starts"));
        for effect in effects {
            self.take(n, effect);
        }
        self.write(n);
    }

    /// Gives a machine an empty disk, and with it a new member id.
    pub fn wipe(&mut self, n: usize) -> MemberId {
        self.nodes[n].core = None;
        self.nodes[n].disk = Disk::new(&self.genesis);
        self.nodes[n].id.disk += 100;
        self.start(n);
        self.nodes[n].id
    }

    /// Advances the time, and ticks the cores whose deadline has come.
    pub fn advance(&mut self, span: u64) {
        self.now += span;
        for n in 0..self.nodes.len() {
            let now = self.clock(n);
            if self.nodes[n].core.as_ref().is_some_and(|core| core.deadline() <= now) {
                self.on(n, |core, io| core.tick(io));
            }
        }
    }

    /// Lets milliseconds pass, delivering every message at once.
    pub fn run(&mut self, milliseconds: u64) {
        for _ in 0..milliseconds {
            self.advance(MS);
            self.settle();
        }
    }

    /// Machine `n` times out: advances the time to its deadline, and ticks only its core.
    pub fn expire(&mut self, n: usize) {
        while self.clock(n) < self.core(n).deadline() {
            self.now += MS;
        }
        self.tell(|| format!("n{n} hears nothing for too long"));
        self.on(n, |core, io| core.tick(io));
    }

    /// Machine `n` stands for election, after the others may vote again. It wins if messages arrive.
    pub fn elect(&mut self, n: usize) {
        self.now += 300 * MS;
        self.expire(n);
    }

    /// Delivers all messages in order, and those that they cause, until none are in flight.
    pub fn settle(&mut self) {
        let mut left = 100_000;
        while let Some(packet) = self.in_flight.pop_front() {
            self.deliver(packet);
            left -= 1;
            assert!(left > 0, "messages beget messages without end: {:?}", self.in_flight);
        }
    }

    /// Delivers the messages in flight that match `wanted`, but not those that they cause.
    pub fn step(&mut self, wanted: impl Fn(&Packet) -> bool) {
        let (now, later) = std::mem::take(&mut self.in_flight).into_iter().partition(|packet| wanted(packet));
        self.in_flight = later;
        let letters: VecDeque<Packet> = now;
        for packet in letters {
            self.deliver(packet);
        }
    }

    /// Drops the messages in flight that match `unwanted`.
    pub fn lose(&mut self, unwanted: impl Fn(&Packet) -> bool) {
        self.in_flight.retain(|packet| !unwanted(packet));
    }

    /// Delivers one message, unless its link is cut, its receiver is down or it is addressed to another disk.
    pub fn deliver(&mut self, packet: Packet) {
        let Packet { from, to, term, body, outline } = packet;
        let (m, n) = (from.slot as usize, to.slot as usize);
        if self.cut.contains(&(m, n)) || self.nodes[n].id != to || self.nodes[n].core.is_none() {
            return;
        }
        self.tell(|| render::packet(m, n, term, &body));
        if let (Some(core), Some(outline)) = (&mut self.nodes[n].core, outline) {
            core.note_outline(from, outline);
        }
        self.on(n, |core, io| core.receive(from, term, body, io));
    }

    /// Delivers a message that is not in flight, such as an old one, even over a cut link.
    pub fn say(&mut self, from: MemberId, to: MemberId, term: u64, body: Body) {
        let cut = std::mem::take(&mut self.cut);
        self.deliver(Packet { from, to, term, body, outline: None });
        self.cut = cut;
    }

    fn tell(&mut self, line: impl FnOnce() -> String) {
        if self.telling {
            self.story.push(line());
        }
    }

    /// Cuts or heals both directions between two machines.
    pub fn link(&mut self, a: usize, b: usize, whole: bool) {
        for pair in [(a, b), (b, a)] {
            if whole {
                self.cut.remove(&pair);
            } else {
                self.cut.insert(pair);
            }
        }
    }

    /// Cuts or heals all links of a machine.
    pub fn isolate(&mut self, n: usize, alone: bool) {
        for other in (0..self.nodes.len()).filter(|&other| other != n) {
            self.link(n, other, !alone);
        }
    }

    /// The machines that believe they lead.
    pub fn leaders(&self) -> Vec<usize> {
        let leads = |n: &usize| self.nodes[*n].core.as_ref().is_some_and(Raft::leads);
        (0..self.nodes.len()).filter(leads).collect()
    }

    /// Proposes a new command at machine `n`.
    pub fn propose(&mut self, n: usize) -> Option<Position> {
        self.commands += 1;
        let command = Blob::from(self.commands.to_le_bytes().to_vec());
        self.on(n, |core, io| core.propose(command, io))?.ok()
    }

    /// Starts a read at machine `n`; returns its context.
    pub fn read(&mut self, n: usize) -> u64 {
        self.contexts += 1;
        let context = self.contexts;
        self.oracle.asks(context);
        self.on(n, |core, io| core.read(context, io));
        context
    }

    /// Proposes a membership change at machine `n`.
    pub fn change(&mut self, n: usize, change: Change) -> Result<Position, NotTaken> {
        self.on(n, |core, io| core.change(change, io)).unwrap_or(Err(NotTaken::NotLeader))
    }

    /// Starts a leadership transfer.
    pub fn transfer(&mut self, n: usize, to: usize) -> Result<(), NotTaken> {
        let to = self.nodes[to].id;
        self.on(n, |core, io| core.transfer(to, io)).unwrap_or(Err(NotTaken::NotLeader))
    }

    /// Takes a snapshot of everything that machine `n` has applied.
    pub fn snapshot(&mut self, n: usize) {
        let node = &mut self.nodes[n];
        let Some(core) = &mut node.core else { return };
        let (index, commands) = &node.state;
        let bytes: Vec<u8> = commands.iter().flat_map(|command| command.to_le_bytes()).collect();
        let mut pages: Vec<Blob> = bytes.chunks(self.tuning.page_bytes).map(|page| page.to_vec().into()).collect();
        if pages.is_empty() {
            pages.push(Vec::new().into());
        }
        if *index > 0 {
            core.snapshot_taken(*index, pages);
        }
        self.write(n);
    }

    /// How often a fact was seen.
    pub fn marked(&self, kind: &str) -> u64 {
        self.facts.get(kind).copied().unwrap_or(0)
    }

    /// Asserts that no property was violated.
    pub fn assert_safe(&self) {
        assert!(self.oracle.broken.is_empty(), "{:#?}", self.oracle.broken);
    }

    /// Asserts that all running machines have applied everything that was committed.
    pub fn assert_equal(&self) {
        self.assert_safe();
        let index = self.oracle.committed();
        for (n, node) in self.nodes.iter().enumerate().filter(|(_, node)| node.core.is_some()) {
            assert_eq!(node.state, (index, self.oracle.commands(index)), "machine {n} differs");
        }
    }
}
