//! Cluster tests: whole clusters of a component in the simulator, judged by oracles.

use contract::knobs::Knobs;
use contract::plan::{Plan, Population, Role};
use contract::{NodeId, Observed, ProcessId, Time};
use kernel::fault::FaultKind;
use kernel::settings::{Settings, Span};
use kernel::world::World;
use oracles::{OracleKind, Panel, Violation};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

const SECOND: u64 = 1_000_000_000;

/// The clusters of a component, and how to test them.
pub struct Rig {
    /// The component's roles.
    pub roles: Vec<Role>,
    /// The number of nodes of each role.
    pub counts: Vec<(&'static str, usize)>,
    /// The nodes that faults hit.
    pub struck: Vec<NodeId>,
    /// The operations of all clients together.
    pub requests: u64,
    /// The oracles that judge the runs.
    pub judges: Vec<OracleKind>,
    /// Process ids are reused after this many.
    pub pid_max: u32,
    /// Fault kinds that the component promises to survive.
    pub survives: fn(FaultKind) -> bool,
    /// `role.knob`, and the two values that a seed chooses from.
    pub choices: Vec<(&'static str, [u64; 2])>,
    /// Seconds of virtual time for the faults, and at most for settling after them.
    pub seconds: (u64, u64),
}

/// One run, its oracles, and the facts that were seen.
pub struct Run {
    /// The cluster.
    pub world: World,
    /// The oracles that judge it.
    pub panel: Panel,
    /// All facts so far.
    pub facts: Vec<Observed>,
}

impl Rig {
    /// A quiet cluster with every knob at its default.
    pub fn quiet(&self, seed: u64) -> Run {
        self.start(seed, &[], &[], &[])
    }

    fn start(&self, seed: u64, knobs: &[(&str, u64)], faults: &[FaultKind], defects: &[&str]) -> Run {
        let populations: Vec<Population<'_>> =
            self.counts.iter().map(|(name, count)| population(&self.roles, name, *count, knobs)).collect();
        let defects: BTreeSet<String> = defects.iter().map(|id| (*id).to_owned()).collect();
        // The populations are the rig's own, so a plan that cannot be built is a mistake in the test.
        let plan = Plan::build(&populations, &defects, self.requests).unwrap();
        let faults = faults.iter().map(|kind| {
            let mut spec = kind.usual(self.struck.clone());
            // Faults are frequent, so that a run of a few seconds meets many.
            spec.every = Span::millis(200, 4_000);
            spec.lasts = Span::millis(50, 2_000);
            spec
        });
        let faults = faults.collect();
        let pid_max = self.pid_max;
        let mut settings = Settings { faults, choices: true, codec_sample: 16, pid_max, ..Settings::default() };
        if bits(seed, 77).is_multiple_of(2) {
            // On a slow disk, more crashes fall between an append and the end of its sync.
            settings.disk.sync = Span::millis(1, 20);
        }
        let world = World::new(Arc::new(plan), &settings, seed);
        Run { world, panel: Panel::new(&self.judges), facts: Vec::new() }
    }

    /// The knobs and the fault kinds of a seed. Each kind occurs in one of three seeds; limits are small or usual.
    fn swarm(&self, seed: u64) -> (Vec<(&'static str, u64)>, Vec<FaultKind>) {
        let kinds = FaultKind::on_fixed_machines().enumerate().filter(|(_, kind)| (self.survives)(*kind));
        let kinds = kinds.filter(|(index, _)| bits(seed, *index as u64).is_multiple_of(3));
        let knob = |(name, of): &(&'static str, [u64; 2])| {
            (*name, of[bits(seed, name.len() as u64 + of[0].max(of[1])) as usize % 2])
        };
        (self.choices.iter().map(knob).collect(), kinds.map(|(_, kind)| kind).collect())
    }

    /// Runs the faults of a seed, then heals the cluster. Returns whether it came to rest.
    fn run_seed(&self, seed: u64, defects: &[&str]) -> (Run, Result<bool, Violation>) {
        let (knobs, kinds) = self.swarm(seed);
        let mut run = self.start(seed, &knobs, &kinds, defects);
        let (safety, liveness) = self.seconds;
        let converged = run.run_both_phases(safety, liveness);
        (run, converged)
    }

    /// Checks that faults break nothing and that clusters converge when healed. Together the runs must reach all `rare`
    /// facts and no `never` facts.
    pub fn storms(&self, seeds: u64, rare: &[&str], never: &[&str]) {
        let mut coverage: BTreeMap<String, usize> = BTreeMap::new();
        for seed in 0..seeds {
            let (run, converged) = self.run_seed(seed, &[]);
            match converged {
                Ok(true) => {}
                Ok(false) => panic!("seed {seed} with {:?} does not converge: {}", self.swarm(seed), run.explain()),
                Err(violation) => panic!("seed {seed} with {:?}: {violation}", self.swarm(seed)),
            }
            for seen in &run.facts {
                assert!(!never.contains(&&*seen.mark.kind), "seed {seed}, event {}: {}", seen.event, seen.mark);
                *coverage.entry(seen.mark.kind.to_string()).or_default() += 1;
            }
        }
        let missing: Vec<&&str> = rare.iter().filter(|kind| !coverage.contains_key(**kind)).collect();
        assert!(missing.is_empty(), "never reached: {missing:?}\n{coverage:#?}");
    }

    /// Checks that the same seed gives the same run.
    pub fn same_twice(&self, seed: u64) {
        let run = || {
            let (knobs, kinds) = self.swarm(seed);
            let mut run = self.start(seed, &knobs, &kinds, &[]);
            // A violation fails the test, as it should.
            run.run(20, false).unwrap();
            (run.world.fingerprint(), run.facts)
        };
        assert_eq!(run(), run());
    }

    /// Checks that a planted defect is found within 300 seeds, by the expected oracle.
    pub fn finds(&self, defect: &str, oracle: &str) {
        self.finds_from(0, defect, oracle);
    }

    /// Like [`Rig::finds`], but begins with a seed that is known to show the defect. If it no longer does, the rest of
    /// the 300 are tried.
    pub fn finds_from(&self, known_seed: u64, defect: &str, oracle: &str) {
        let mut seeds = (known_seed..300).chain(0..known_seed.min(300));
        let found = seeds.find_map(|seed| self.run_seed(seed, &[defect]).1.err().map(|violation| (seed, violation)));
        let Some((seed, violation)) = found else { panic!("{defect} is not found in 300 seeds") };
        println!("{defect} with seed {seed}: {violation}");
        assert_eq!(violation.oracle, oracle, "{defect}: {violation}");
    }
}

impl Run {
    /// Runs for `seconds` of virtual time, or until nothing is pending if `awaits_rest` is set.
    ///
    /// # Errors
    /// The first violation that an oracle reports.
    pub fn run(&mut self, seconds: u64, awaits_rest: bool) -> Result<bool, Violation> {
        let end = self.world.now().0 + seconds * SECOND;
        while self.world.now().0 < end {
            self.world.run_until(Time(self.world.now().0 + SECOND / 4));
            let mut new = Vec::new();
            self.world.take_facts(&mut new);
            let verdict = self.panel.observe_all(&new);
            self.facts.append(&mut new);
            verdict?;
            if awaits_rest && self.is_at_rest()? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Whether no oracle waits for anything. Shows them the disks first if one of them needs that.
    fn is_at_rest(&mut self) -> Result<bool, Violation> {
        if !self.panel.is_settled() {
            return Ok(false);
        }
        if self.panel.wants_files() {
            let nodes = (0..self.world.plan().nodes.len() as u32).map(NodeId);
            let seen: Vec<Observed> = nodes.filter_map(|node| self.world.listing(node)).collect();
            self.panel.observe_all(&seen)?;
        }
        Ok(!self.panel.is_waiting())
    }

    fn run_both_phases(&mut self, safety: u64, liveness: u64) -> Result<bool, Violation> {
        self.run(safety, false)?;
        self.world.heal();
        let converged = self.run(liveness, true)?;
        if converged {
            self.panel.finish()?;
        }
        Ok(converged)
    }

    /// Describes what is still pending, for a test that fails.
    pub fn explain(&self) -> String {
        let all = (0..self.world.plan().processes.len() as u32).map(ProcessId);
        let states = all.filter_map(|process| self.world.inspect(process));
        let states: Vec<String> = states.map(|text| text.chars().take(1_500).collect()).collect();
        format!("{:#?}\n{:?}\n{}", self.panel.pending(), self.world.waiting(), states.join("\n"))
    }
}

/// `count` nodes of a role, with knobs such as `relay.window` as `set` says. It may name other roles' knobs too.
pub fn population<'r>(roles: &'r [Role], name: &str, count: usize, set: &[(&str, u64)]) -> Population<'r> {
    // A role that is missing here is a mistake in the test that names it.
    let role = roles.iter().find(|role| role.name == name).unwrap();
    let mut knobs = Knobs::defaults(role.knobs);
    for (key, value) in set {
        if let Some(knob) = role.knobs.iter().find(|knob| *key == format!("{name}.{}", knob.name)) {
            knobs.set(knob, *value);
        }
    }
    Population { role, count, knobs }
}

/// Random bits that depend on a seed and on what they are for.
fn bits(seed: u64, about: u64) -> u64 {
    let mixed = (seed ^ about.rotate_left(32)).wrapping_add(about).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    (mixed ^ (mixed >> 29)).wrapping_mul(0xbf58_476d_1ce4_e5b9) >> 20
}
