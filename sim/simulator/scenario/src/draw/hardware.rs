//! Draws the properties of machines, disks and links that the scenario file leaves open.

use super::{Draws, below, between, scaled, stretched};
use crate::file::{Hardware, Scenario};
use contract::machine::LinuxFs;
use kernel::{Profile, Span};
use rand_chacha::ChaCha8Rng;

/// Every n-th message is encoded and decoded; 0 means none.
const CODEC_SAMPLES: [u64; 4] = [1, 16, 64, 0];
/// The smallest drawn PID limit. PIDs are then reused soon.
const PID_MAX_LEAST: u32 = 8;
/// The number of octaves above that limit: the largest is 4,096.
const PID_MAX_OCTAVES: u64 = 9;
/// The most zones that are drawn.
const ZONES_MOST: u64 = 4;

/// Draws one seed's hardware. Values from the file stay. Disk capacity and inodes are drawn only from the file's spans,
/// because running out of space on a disk that is too small for the workload would not be a bug.
pub fn draw(scenario: &Scenario, draws: Draws) -> Hardware {
    let mut drawn = scenario.hardware.clone();
    let open = |key: &'static str| {
        let is_open = scenario.swarm.capacities && !scenario.hardware.said.contains(key);
        is_open.then(|| draws.stream(&format!("hardware/{key}")))
    };
    let network = &mut drawn.network;
    let disk = &mut drawn.disk;
    for (key, span) in [
        ("latency", &mut network.latency),
        ("local", &mut network.local),
        ("read", &mut disk.read),
        ("write", &mut disk.write),
        ("sync", &mut disk.sync),
    ] {
        if let Some(mut rng) = open(key) {
            *span = speed(&mut rng, *span);
        }
    }
    if let Some(mut rng) = open("buffer") {
        network.buffer = scaled(&mut rng, 16, 4) as usize;
    }
    disk.profile = match open("profile") {
        Some(mut rng) if scenario.defaults_to_linux() => {
            Profile::Linux(LinuxFs::ALL[below(&mut rng, LinuxFs::ALL.len() as u64) as usize])
        }
        Some(mut rng) => profile(&mut rng),
        None => scenario.profile(),
    };
    if let Some(mut rng) = open("codec_sample") {
        drawn.codec_sample = CODEC_SAMPLES[below(&mut rng, CODEC_SAMPLES.len() as u64) as usize];
    }
    if let Some(mut rng) = open("pid_max") {
        let octave = below(&mut rng, PID_MAX_OCTAVES + 1);
        drawn.pid_max = PID_MAX_LEAST << octave;
    }
    if let Some(mut rng) = open("zones") {
        let nodes = scenario.groups.iter().map(|group| group.count as u64).sum::<u64>();
        drawn.zones = 1 + below(&mut rng, nodes.clamp(1, ZONES_MOST)) as u32;
    }
    disk.capacity = between(&mut draws.stream("hardware/capacity"), drawn.capacity);
    disk.inodes = between(&mut draws.stream("hardware/inodes"), drawn.inodes);
    drawn
}

/// Half of the seeds keep the usual speed, the others are up to eight times slower or faster.
fn speed(rng: &mut ChaCha8Rng, usual: Span) -> Span {
    if below(rng, 2) == 0 { usual } else { stretched(rng, usual, 3) }
}

/// Half of the seeds get the file system with the weakest guarantees, the others a stronger one.
fn profile(rng: &mut ChaCha8Rng) -> Profile {
    let stronger: Vec<Profile> = Profile::ABSTRACT.into_iter().filter(|it| *it != Profile::PosixMin).collect();
    match below(rng, 2) {
        0 => Profile::PosixMin,
        _ => stronger[below(rng, stronger.len() as u64) as usize],
    }
}
