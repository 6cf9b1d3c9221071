//! Short random schedules: all kinds of faults, checked at every step and then healed.

use crate::raft::net::{MS, Net, draw, member, tuning};
use consensus::planted::Planted;
use consensus::raft::{Change, Raft, Tuning};
use contract::Duration;

/// The faults of a schedule, drawn from its seed; each schedule has only some of them.
#[derive(Clone, Debug)]
struct Faults {
    voters: usize,
    losses: u64,
    copies: u64,
    disorder: u64,
    crashes: u64,
    cuts: u64,
    hangs: u64,
    changes: u64,
    transfers: u64,
    snapshots: u64,
    rot: u64,
    /// The longest step of time, in milliseconds.
    pace: u64,
    steps: u64,
}

fn chance(seed: &mut u64, percent: u64) -> bool {
    draw(seed) % 100 < percent
}

fn below(seed: &mut u64, count: usize) -> usize {
    (draw(seed) % count.max(1) as u64) as usize
}

fn faults(seed: &mut u64) -> Faults {
    let mut some = |most: u64| if draw(seed).is_multiple_of(2) { 0 } else { draw(seed) % most + 1 };
    let (losses, copies, disorder) = (some(30), some(20), some(100));
    let (crashes, cuts, hangs, changes) = (some(3), some(3), some(3), some(4));
    let (transfers, snapshots, rot) = (some(3), some(5), some(40));
    let voters = [1, 3, 5][below(seed, 3)];
    // A configuration that is losing voters tolerates no lost data.
    let rot = if changes > 0 { 0 } else { rot };
    let (pace, steps) = ([10, 50, 150][below(seed, 3)], 200 + draw(seed) % 400);
    Faults { voters, losses, copies, disorder, crashes, cuts, hangs, changes, transfers, snapshots, rot, pace, steps }
}

fn limits(seed: &mut u64) -> Tuning {
    let tiny = Tuning { append_entries: 1, append_bytes: 1, in_flight: 1, keep_entries: 0, page_bytes: 3, ..tuning() };
    let usual = [tiny, Tuning { keep_entries: 0, ..tuning() }, tuning()][below(seed, 3)];
    let lease_reads = chance(seed, 50);
    Tuning { lease_reads, drift_ppm: 110_000, heartbeat: Duration::from_millis(40), ..usual }
}

/// A running schedule.
struct Schedule {
    net: Net,
    faults: Faults,
    seed: u64,
    rotten: Vec<usize>,
}

impl Schedule {
    fn new(number: u64, planted: Planted) -> Self {
        let mut seed = number.wrapping_mul(0x5851_f42d_4c95_7f2d);
        let faults = faults(&mut seed);
        let tuning = limits(&mut seed);
        let extra = usize::from(faults.changes > 0);
        let mut net = Net::new(faults.voters + extra, faults.voters, tuning, planted, draw(&mut seed));
        net.choosy = chance(&mut seed, 50);
        let writes = [1, 2, 8][below(&mut seed, 3)];
        for node in &mut net.nodes {
            node.rate = 950_000 + draw(&mut seed) % 100_001;
            node.writes = writes;
        }
        Schedule { net, faults, seed, rotten: Vec::new() }
    }

    fn node(&mut self) -> usize {
        below(&mut self.seed, self.net.nodes.len())
    }

    fn up(&self, n: usize) -> bool {
        self.net.nodes[n].core.is_some()
    }

    fn step(&mut self) {
        match draw(&mut self.seed) % 100 {
            0..55 => self.deliver(),
            55..70 => {
                let most = if chance(&mut self.seed, 10) { 300 } else { self.faults.pace };
                let span = draw(&mut self.seed) % (most * MS);
                self.net.advance(span);
            }
            70..78 => self.propose(),
            78..82 => {
                let n = self.node();
                if self.up(n) {
                    self.net.read(n);
                }
            }
            82..90 => {
                let n = self.node();
                self.net.sync(n);
            }
            _ => self.inject_fault(),
        }
        while self.net.in_flight.len() > 400 {
            self.net.in_flight.pop_front();
        }
    }

    fn deliver(&mut self) {
        for _ in 0..3 {
            let len = self.net.in_flight.len();
            if len == 0 {
                return;
            }
            let at = if chance(&mut self.seed, self.faults.disorder) { below(&mut self.seed, len) } else { 0 };
            let Some(packet) = self.net.in_flight.remove(at) else { return };
            if chance(&mut self.seed, self.faults.losses) {
                continue;
            }
            if chance(&mut self.seed, self.faults.copies) {
                self.net.in_flight.push_back(packet.clone());
            }
            self.net.deliver(packet);
        }
    }

    fn propose(&mut self) {
        let leaders = self.net.leaders();
        if !leaders.is_empty() {
            let n = leaders[below(&mut self.seed, leaders.len())];
            self.net.propose(n);
        }
    }

    fn inject_fault(&mut self) {
        let n = self.node();
        let (faults, kind) = (self.faults.clone(), below(&mut self.seed, 8));
        let occurs = |seed: &mut u64, weight: u64| chance(seed, weight * 25);
        match kind {
            0 if self.up(n) && occurs(&mut self.seed, faults.crashes) => self.crash(n),
            1 | 2 if !self.up(n) => self.net.start(n),
            3 if occurs(&mut self.seed, faults.cuts) => {
                let other = self.node();
                if chance(&mut self.seed, 30) {
                    self.net.cut.insert((n, other));
                } else {
                    self.net.link(n, other, false);
                }
            }
            4 if chance(&mut self.seed, 30) => self.net.cut.clear(),
            4 => {
                self.net.nodes[n].disk.hangs = occurs(&mut self.seed, faults.hangs);
                self.net.sync(n);
            }
            5 if occurs(&mut self.seed, faults.snapshots) => self.net.snapshot(n),
            6 if occurs(&mut self.seed, faults.changes) => self.change(),
            7 if occurs(&mut self.seed, faults.transfers) => {
                if let Some(&leader) = self.net.leaders().first() {
                    // The target may be unable to take over; it is fine if this is refused.
                    let _ = self.net.transfer(leader, n);
                }
            }
            _ => {}
        }
    }

    /// Crashes leaders more often than chance would, since they hold what can be lost.
    fn crash(&mut self, n: usize) {
        let leader = self.net.leaders().first().copied().filter(|_| chance(&mut self.seed, 60));
        let n = leader.unwrap_or(n);
        let kept = below(&mut self.seed, 4);
        self.net.crash(n, kept);
        let minority = (self.faults.voters - 1) / 2;
        let may = self.rotten.contains(&n) || self.rotten.len() < minority;
        let (first, last) = (self.net.nodes[n].disk.uncovered(), self.net.nodes[n].disk.last().index);
        if may && first <= last && chance(&mut self.seed, self.faults.rot) {
            let index = first + draw(&mut self.seed) % (last - first + 1);
            self.net.nodes[n].disk.rot(index);
            if !self.rotten.contains(&n) {
                self.rotten.push(n);
            }
        }
    }

    fn change(&mut self) {
        let Some(&leader) = self.net.leaders().first() else { return };
        let n = self.node();
        let id = member(n);
        let change = [Change::AddLearner(id), Change::Promote(id), Change::Remove(id)][below(&mut self.seed, 3)];
        // A step that is not possible now is refused, which is fine.
        let _ = self.net.change(leader, change);
    }

    /// Repairs everything. Then a leader must be found, a command must commit, and all members must be equal.
    fn heal(&mut self) {
        self.net.cut.clear();
        for n in 0..self.net.nodes.len() {
            self.net.nodes[n].disk.hangs = false;
            self.net.sync(n);
            if !self.up(n) {
                self.net.start(n);
            }
        }
        let mut proposed = None;
        for _ in 0..400 {
            self.net.run(10);
            let leaders = self.net.leaders();
            let [leader] = leaders[..] else { continue };
            if proposed.is_none_or(|(term, _)| term != self.net.core(leader).term()) {
                let at = self.net.propose(leader);
                proposed = at.map(|at| (at.term, at.index));
            }
            if proposed.is_some_and(|(_, index)| self.converged(leader, index)) {
                return;
            }
        }
        let cores: Vec<&Raft> = (0..self.net.nodes.len()).map(|n| self.net.core(n)).collect();
        panic!("no agreement 4 s after everything was healed, {:?}: {cores:#?}", self.faults);
    }

    fn converged(&self, leader: usize, index: u64) -> bool {
        let oracle = &self.net.oracle;
        let whole = oracle.committed();
        let configuration = self.net.core(leader).configuration();
        whole >= index
            && configuration
                .all()
                .all(|member| self.net.nodes[member.slot as usize].state == (whole, oracle.commands(whole)))
    }
}

/// Runs schedule `number` to its end.
pub fn run_schedule(number: u64, planted: Planted) -> Net {
    let mut schedule = Schedule::new(number, planted);
    for _ in 0..schedule.faults.steps {
        schedule.step();
        if !schedule.net.oracle.broken.is_empty() {
            return schedule.net;
        }
    }
    schedule.heal();
    schedule.net
}

/// Runs schedule `number` with many failures and undamaged disks, and stops all machines before anything heals.
pub fn interrupted(number: u64) -> Net {
    let mut schedule = Schedule::new(number, Planted::default());
    schedule.faults = Faults { crashes: 3, cuts: 3, rot: 0, ..schedule.faults };
    for _ in 0..schedule.faults.steps {
        schedule.step();
    }
    for n in 0..schedule.net.nodes.len() {
        schedule.net.crash(n, 0);
        schedule.net.nodes[n].disk.hangs = false;
    }
    schedule.net.cut.clear();
    schedule.net.in_flight.clear();
    schedule.net
}

/// The schedules to run, from `STORMPROOF_STORMS=from..to` if that is set.
fn numbers() -> std::ops::Range<u64> {
    let wanted = std::env::var_os("STORMPROOF_STORMS").and_then(|text| text.into_string().ok());
    let range = wanted.as_deref().and_then(|text| text.split_once(".."));
    range.and_then(|(from, to)| Some(from.parse().ok()?..to.parse().ok()?)).unwrap_or(0..4_000)
}

#[test]
fn random_schedules_break_nothing_and_converge() {
    let mut facts = std::collections::BTreeMap::new();
    for number in numbers() {
        let run = std::panic::catch_unwind(|| run_schedule(number, Planted::default()));
        let Ok(net) = run else { panic!("schedule {number} panicked: STORMPROOF_STORMS={number}..{}", number + 1) };
        assert!(net.oracle.broken.is_empty(), "schedule {number}: {:#?}", net.oracle.broken);
        for (fact, count) in net.facts {
            *facts.entry(fact).or_insert(0) += count;
        }
    }
    println!("{facts:#?}");
}
