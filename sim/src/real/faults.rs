//! Plans one seed's faults against real processes, from the same fault specifications that the simulator uses.
//!
//! Times, lengths and nodes are the simulator's for that seed. Details, such as which process of a node is killed, come
//! from a stream for each fault slot. A real machine does not keep the times exactly.

use contract::plan::Plan;
use contract::time::{Duration, nanos};
use contract::{NodeId, ProcessId};
use host::{Injection, LinkFault, MachineFault, NodeFault, Outage, Planned, Skipped, drive};
use kernel::{Fault, FaultKind, FaultSpec, Span};
use rand_chacha::ChaCha8Rng;
use rand_core::{Rng, SeedableRng};
use runner::Drawn;
use std::collections::BTreeSet;

/// The most injections of one slot in a run.
const OCCURRENCES_MAX: usize = 100_000;
/// A reset waits for the next write. A quiet link writes a heartbeat within this time.
const RESET_WAIT: Duration = Duration::from_secs(1);

/// The faults planned for one run.
pub struct Schedule {
    /// In slot order; the cluster sorts them by time.
    pub strikes: Vec<Planned>,
    /// The nodes whose disks will be filled.
    pub small_disks: BTreeSet<NodeId>,
    /// The fault kinds that real machines do not support, with the reason.
    pub skipped: Vec<Skipped>,
}

/// Plans the faults for one seed.
pub fn plan(drawn: &Drawn) -> Schedule {
    let mut schedule = Schedule { strikes: Vec::new(), small_disks: BTreeSet::new(), skipped: Vec::new() };
    let world = drawn.world();
    for (slot, spec) in drawn.settings.faults.iter().enumerate().filter(|(slot, _)| drawn.present[*slot]) {
        let fault = match supported(spec) {
            Ok(fault) => fault,
            Err(skipped) => {
                if !schedule.skipped.contains(&skipped) {
                    schedule.skipped.push(skipped);
                }
                continue;
            }
        };
        if fault.kind == FaultKind::DiskFull {
            schedule.small_disks.extend(&spec.targets);
        }
        let rng = &mut stream(drawn.seed, slot);
        for (at, lasts, nodes) in world.schedule(slot).take(OCCURRENCES_MAX).take_while(|(at, ..)| *at < drawn.safety) {
            let injections = nodes.into_iter().filter_map(|node| injection(fault, node, lasts, &drawn.plan, rng));
            schedule.strikes.extend(injections.map(|injection| Planned { at, strike: injection }));
        }
    }
    schedule
}

/// The fault of a slot, if real machines can suffer it.
fn supported(spec: &FaultSpec) -> Result<&Fault, Skipped> {
    let Some(fault) = spec.fault() else {
        return Err(Skipped("the operator acts only in the simulator; each command runs once".to_owned()));
    };
    if let Some(variant) = fault.variant {
        return Err(Skipped(format!(
            "the variant `{}` of {} exists only in the simulator",
            variant.name(),
            spec.name()
        )));
    }
    drive::supports(fault.kind.name()).map(|()| fault)
}

fn injection(spec: &Fault, node: NodeId, lasts: Duration, plan: &Plan, rng: &mut ChaCha8Rng) -> Option<Injection> {
    match spec.kind {
        FaultKind::ProcessCrash => {
            let processes: Vec<ProcessId> = plan.on_node(node).collect();
            let process = *processes.get(below(rng, processes.len().max(1) as u64) as usize)?;
            Some(Injection::Crash { process, down: lasts })
        }
        FaultKind::Pause => Some(Injection::Pause { node, lasts }),
        FaultKind::DiskFull => Some(Injection::DiskFull { node, lasts }),
        kind => match (machine_faults(spec, rng), outage(spec, node, lasts, plan, rng)) {
            (faults, links) if faults.is_empty() => links.map(Injection::Outage),
            (faults, links) => Some(Injection::Node(NodeFault { kind: kind.name(), node, faults, links, lasts })),
        },
    }
}

fn machine_faults(spec: &Fault, rng: &mut ChaCha8Rng) -> Vec<MachineFault> {
    let (chance, span) = (f64::from(spec.chance_ppm) / 1e6, (spec.amount.least, spec.amount.most));
    let sign = if below(rng, 2) == 0 { -1 } else { 1 };
    match spec.kind {
        FaultKind::DiskError => vec![MachineFault::DiskError(chance)],
        FaultKind::FsyncFailure => vec![MachineFault::SyncError(chance)],
        FaultKind::ReadOnly => vec![MachineFault::ReadOnly],
        FaultKind::ShortIo => vec![MachineFault::Short(chance)],
        FaultKind::SlowDisk => vec![MachineFault::SlowDisk(chance, span)],
        FaultKind::HungDisk => vec![MachineFault::HungDisk(chance)],
        FaultKind::SlowMachine => vec![MachineFault::SlowProcessor(span), MachineFault::SlowDisk(chance, span)],
        FaultKind::ClockSkew => {
            vec![MachineFault::Offset(sign * i64::try_from(nanos(within(spec.amount, rng))).unwrap_or(i64::MAX))]
        }
        FaultKind::ClockDrift => {
            vec![MachineFault::Drift(chance * (sign * (1 + below(rng, 100) as i64)) as f64 / 100.0)]
        }
        _ => Vec::new(),
    }
}

/// A fault in the links of `node`, with the same peers and directions as in the simulator.
fn outage(spec: &Fault, node: NodeId, lasts: Duration, plan: &Plan, rng: &mut ChaCha8Rng) -> Option<Outage> {
    let chance = f64::from(spec.chance_ppm) / 1e6;
    let span = (spec.amount.least, spec.amount.most);
    let fault = match spec.kind {
        FaultKind::Partition | FaultKind::OneWayPartition | FaultKind::PartialPartition => LinkFault::Cut,
        FaultKind::Loss => LinkFault::Lose { chance },
        FaultKind::DelayTail | FaultKind::Reordering | FaultKind::SlowMachine => LinkFault::Late { chance, by: span },
        FaultKind::Duplication | FaultKind::LateReplay => LinkFault::Repeat { chance, after: span },
        FaultKind::Clog => LinkFault::Hold,
        FaultKind::Reset => LinkFault::Reset,
        FaultKind::HalfOpen => LinkFault::HalfOpen,
        FaultKind::SlowReceiver => LinkFault::SlowReader { by: within(spec.amount, rng) },
        _ => return None,
    };
    let others: BTreeSet<NodeId> = plan.processes.iter().map(|process| process.node).collect();
    let named = |other: &NodeId| *other != node && (spec.peers.is_empty() || spec.peers.contains(other));
    let mut peers: Vec<NodeId> = others.into_iter().filter(named).collect();
    let drawn = *peers.get(below(rng, peers.len().max(1) as u64) as usize)?;
    let toss = below(rng, 2) == 0;
    let one_peer = match spec.kind {
        FaultKind::PartialPartition | FaultKind::HalfOpen => true,
        FaultKind::Reset => toss,
        _ => false,
    };
    if one_peer {
        peers = vec![drawn];
    }
    let (outward, inward) = match spec.kind {
        FaultKind::OneWayPartition | FaultKind::HalfOpen => (toss, !toss),
        FaultKind::SlowReceiver => (true, false),
        _ => (true, true),
    };
    let lasts = if spec.kind == FaultKind::Reset { lasts.max(RESET_WAIT) } else { lasts };
    Some(Outage { kind: spec.kind.name(), node, peers, outward, inward, fault, lasts })
}

fn stream(seed: u64, slot: usize) -> ChaCha8Rng {
    let mut key = [0u8; 32];
    key[..8].copy_from_slice(&seed.to_le_bytes());
    key[8..16].copy_from_slice(b"realworl");
    let mut rng = ChaCha8Rng::from_seed(key);
    rng.set_stream(slot as u64);
    rng
}

fn below(rng: &mut ChaCha8Rng, bound: u64) -> u64 {
    assert!(bound > 0, "no number lies below zero");
    ((u128::from(rng.next_u64()) * u128::from(bound)) >> 64) as u64
}

fn within(span: Span, rng: &mut ChaCha8Rng) -> Duration {
    let width = nanos(span.most).saturating_sub(nanos(span.least)).saturating_add(1);
    span.least + Duration::from_nanos(below(rng, width))
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_simulator_has_the_limits_of_the_real_host() {
        let (simulated, real) = (kernel::HostLimits::default(), host::Limits::default());
        assert_eq!(
            [simulated.mailbox, simulated.mailbox, simulated.queue_bytes(), simulated.open_files],
            [real.mailbox, real.queue_frames, real.queue_bytes, real.open_files]
        );
    }
}
