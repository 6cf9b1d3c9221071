//! Runs a scenario without faults and with more requests, and measures what the system holds once it is at rest.

use super::state;
use contract::plan::{PlanError, RoleKind};
use contract::report::Style;
use contract::time::Duration;
use contract::{NodeId, ProcessId};
use kernel::World;
use scenario::engine::{Alarm, End, Engine, Phase};
use scenario::file::procedure::Procedure;
use scenario::run::{self, Keep};
use scenario::{Registry, Scenario};
use std::collections::{BTreeMap, BTreeSet};

/// For how long the system is left alone before it is measured, so that timeouts fire and cleanups run.
const REST: Duration = Duration::from_secs(30);

/// The amounts that a system holds, each summed over the nodes of a role. A name is a role or a kind of process, and
/// what it holds: `edge files`, `edge/worker timers`, `primary/ledger field index.lsn_of`.
pub(in crate::sweep) type Holdings = BTreeMap<String, u64>;

/// A run to measure.
#[derive(Clone, Copy, Debug)]
pub(in crate::sweep) struct Load {
    pub seed: u64,
    /// Its requests, in percent of the scenario's.
    pub percent: u32,
}

/// A run at rest.
#[derive(Clone, Debug)]
pub(in crate::sweep) struct Measured {
    pub requests: u64,
    pub holdings: Holdings,
}

/// Why a run could not be measured.
#[derive(Clone, Debug, thiserror::Error)]
pub(in crate::sweep) enum Unmeasured {
    #[error("{0}")]
    Plan(#[from] PlanError),
    #[error("seed {seed} with {requests} requests and no faults {how}")]
    Run { seed: u64, requests: u64, how: String },
}

pub(in crate::sweep) fn measure(
    scenario: &Scenario,
    registry: &Registry,
    alarm: Option<&Alarm>,
    load: Load,
) -> Result<Measured, Unmeasured> {
    let start = |scenario: &Scenario| {
        let mut drawn = scenario.draw(load.seed, Keep::LITTLE.trace, Keep::LITTLE.narrate)?;
        // No fault ends with this phase, so the clients get the time of both.
        drawn.safety = scenario.limits.safety + scenario.limits.liveness;
        let mut engine = scenario.engine(&drawn, registry);
        engine.alarm = alarm.cloned();
        Ok::<_, PlanError>(engine)
    };
    // Only the end of the time shows that a client never finishes, so this run has the usual size.
    let usual = start(&loaded(scenario, Load { percent: 100, ..load }))?;
    let watchers = run::memoizing(load.seed, || watchers(usual));

    let scenario = loaded(scenario, load);
    let requests = scenario.limits.requests;
    let mut engine = start(&scenario)?;
    if run::memoizing(load.seed, || come_to_rest(&mut engine, &watchers)) {
        return Ok(Measured { requests, holdings: holdings(engine.world()) });
    }
    let waits = waits_for(&engine, &watchers).map_or_default(|what| format!(" ({what})"));
    let how = match (engine.phase(), engine.judge.violation()) {
        (_, Some(violation)) => format!("breaks {}", violation.signature()),
        (Phase::Over(End::Panicked(caught)), _) => format!("ends in {}", caught.signature()),
        (Phase::Over(End::Late), _) => format!("takes longer than --run-limit{waits}"),
        _ => format!("does not finish its work{waits}"),
    };
    Err(Unmeasured::Run { seed: load.seed, requests, how })
}

/// The first thing that keeps a run from coming to rest.
fn waits_for(engine: &Engine, watchers: &BTreeSet<ProcessId>) -> Option<String> {
    if let Some((oracle, sentence)) = engine.judge.panel.pending().first() {
        return Some(format!("{oracle} waits: {sentence}"));
    }
    let client = engine.judge.unfinished_clients().find(|client| !watchers.contains(client))?;
    Some(format!("{} has not reported `workload.done`", engine.world().plan().processes[client.0 as usize].name))
}

/// The scenario with that load. A crash would empty the memory, and a drawn knob could move a bound out of reach.
fn loaded(scenario: &Scenario, Load { seed, percent }: Load) -> Scenario {
    let mut loaded = scenario.sized(seed).into_owned();
    let limits = &mut loaded.limits;
    limits.requests = scenario.limits.requests.saturating_mul(u64::from(percent)).div_ceil(100);
    let times = percent.div_ceil(100);
    limits.safety *= times;
    limits.liveness *= times;
    limits.events = limits.events.saturating_mul(u64::from(times));
    // Without clients, the commands that the operator runs at a fixed time are the workload.
    let has_clients = loaded.system_nodes().len() + loaded.commands().len() < loaded.node_names().len();
    loaded.faults.retain(|entry| !has_clients && entry.scripted && entry.procedure() == Some(Procedure::Run));
    loaded.forks.clear();
    let conditions = loaded.conditions();
    loaded.swarm.knobs = false;
    loaded.swarm.choices = false;
    loaded.options.swarm = Default::default();
    loaded.set_conditions(conditions);
    loaded
}

/// The clients that only watch the others and never finish, such as the readers of a log.
fn watchers(mut engine: Engine) -> BTreeSet<ProcessId> {
    while matches!(engine.phase(), Phase::Storm(_)) && !engine.judge.are_clients_done() {
        engine.advance();
    }
    let had_its_time = matches!(engine.phase(), Phase::Calm(_) | Phase::Over(End::Converged));
    if had_its_time && engine.judge.are_only_watchers_left() {
        engine.judge.unfinished_clients().collect()
    } else {
        BTreeSet::new()
    }
}

/// Runs until the work is done, and then for [`REST`]. Returns whether the run got that far.
fn come_to_rest(engine: &mut Engine, watchers: &BTreeSet<ProcessId>) -> bool {
    while matches!(engine.phase(), Phase::Storm(_)) {
        engine.advance();
        let is_work_done = engine.judge.unfinished_clients().all(|client| watchers.contains(&client));
        if is_work_done && engine.judge.is_settled() {
            let until = engine.world().now() + REST;
            return engine.run_to(until).is_some_and(|progress| progress != kernel::Progress::Exhausted);
        }
    }
    false
}

/// Leaves out the workloads, which remember their requests in order to check the replies.
fn holdings(world: &World) -> Holdings {
    let plan = world.plan();
    let mut holdings = Holdings::new();
    let mut add = |name: String, amount: u64| *holdings.entry(name).or_default() += amount;
    for (id, node) in (0..).zip(&plan.nodes).filter(|(_, node)| node.kind == RoleKind::System) {
        for (_, bytes, _) in world.files(NodeId(id)) {
            add(format!("{} files", node.role), 1);
            add(format!("{} disk bytes", node.role), bytes);
        }
    }
    for (id, process) in (0..).map(ProcessId).zip(&plan.processes) {
        let node = &plan.nodes[process.node.0 as usize];
        if node.kind != RoleKind::System {
            continue;
        }
        let owner = format!("{}/{}", node.role, kind_of(&process.name));
        add(format!("{owner} timers"), world.live_timers(id) as u64);
        add(format!("{owner} open files"), world.open_files(id) as u64);
        let view = world.cell(id).map_or_default(|cell| cell.view(Style::Pretty));
        for (path, size) in state::sizes(&view.state) {
            add(if path.is_empty() { format!("{owner} state") } else { format!("{owner} field {path}") }, size);
        }
        for (path, size) in view.requests.iter().flat_map(|open| state::sizes(open)) {
            add(format!("{owner} open requests{}{path}", if path.is_empty() { "" } else { "." }), size);
        }
    }
    holdings
}

/// `worker` for `edge-0/worker-1`.
fn kind_of(process: &str) -> &str {
    let name = process.split_once('/').map_or(process, |(_, name)| name);
    name.rsplit_once('-').filter(|(_, index)| index.parse::<u32>().is_ok()).map_or(name, |(kind, _)| kind)
}
