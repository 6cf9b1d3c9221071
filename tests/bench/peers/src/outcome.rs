//! The line that a contestant prints, and the `main` that all peers share.

use std::process::ExitCode;
use std::time::{Duration, Instant};

use anyhow::Result;
use serde::{Deserialize, Serialize};

use crate::cli::{Options, Workload};
use crate::quorum;
use crate::random::mix;

/// A contestant's report, printed to standard output as one line of JSON.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Outcome {
    pub program: String,
    pub workload: String,
    pub nodes: u64,
    pub outstanding: u64,
    /// Deliveries, appends or runs that were completed.
    pub units: u64,
    /// Time measured inside the process, including set-up.
    pub nanos: u64,
    /// A digest of the work, equal for equal seeds. A string or a number.
    pub checksum: serde_json::Value,
}

/// The result of one simulation: verified work, elapsed time, and digest.
#[derive(Clone, Copy, Debug)]
pub struct Run {
    pub units: u64,
    pub elapsed: Duration,
    pub checksum: u64,
}

/// What a peer has to provide. A run verifies its own work and fails if any is missing.
pub struct Peer {
    pub program: &'static str,
    pub pingpong: fn(&Options) -> Result<Run>,
    pub quorum_log: fn(&Options) -> Result<Run>,
}

impl Peer {
    /// Runs the workload given on the command line and prints the outcome.
    pub fn main(&self) -> ExitCode {
        match Options::from_env().and_then(|options| self.outcome(&options)) {
            Ok(line) => {
                println!("{line}");
                ExitCode::SUCCESS
            }
            Err(error) => {
                eprintln!("{}: {error:#}", self.program);
                ExitCode::FAILURE
            }
        }
    }

    fn outcome(&self, options: &Options) -> Result<String> {
        let (run, nodes, outstanding) = match options.workload {
            Workload::Pingpong => ((self.pingpong)(options)?, options.nodes, options.outstanding),
            Workload::QuorumLog => ((self.quorum_log)(options)?, quorum::NODES, quorum::CLIENTS),
            Workload::Short => (self.short(options)?, options.nodes, options.outstanding),
        };
        let outcome = Outcome {
            program: self.program.to_owned(),
            workload: options.workload.name().to_owned(),
            nodes: nodes as u64,
            outstanding: outstanding as u64,
            units: run.units,
            nanos: u64::try_from(run.elapsed.as_nanos())?,
            checksum: format!("{:016x}", run.checksum).into(),
        };
        Ok(serde_json::to_string(&outcome)?)
    }

    /// Complete runs with different seeds. The time includes tearing down each world, because a sweep pays for that
    /// with every seed.
    fn short(&self, options: &Options) -> Result<Run> {
        let started = Instant::now();
        let mut checksum = 0;
        for run in 0..options.runs {
            let seeded = Options { seed: options.seed.wrapping_add(run), ..*options };
            checksum = mix(checksum ^ (self.pingpong)(&seeded)?.checksum);
        }
        Ok(Run { units: options.runs, elapsed: started.elapsed(), checksum })
    }
}
