//! The work of every contestant: pairs of nodes that send 16 bytes back and forth, or nodes that wake once a second.

use anyhow::{Context, Result, ensure};
use rustix::time::{ClockId, clock_gettime};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

pub const PORT: u16 = 80;
pub const LATENCY: Duration = Duration::from_millis(5);
/// Clients wait for this long, until the servers listen.
pub const HEAD_START: Duration = Duration::from_millis(100);

#[derive(Clone, Copy, Debug)]
pub struct Work {
    pub nodes: usize,
    /// Connections between the nodes of a pair; none for idle nodes.
    pub connections: u64,
    /// Round trips on each connection, or idle seconds.
    pub rounds: u64,
}

impl Work {
    /// Messages, or seconds of one node.
    fn units(self) -> u64 {
        self.nodes as u64 * self.connections.max(1) * self.rounds
    }
}

/// Does the work that the arguments name, and prints the microseconds of processor time for each unit.
/// `run` returns the units that it has seen completed.
pub fn contest(run: impl FnOnce(Work) -> Result<u64>) -> Result<()> {
    let argument = |nth| std::env::args().nth(nth).context("the arguments are NODES CONNECTIONS ROUNDS");
    let work = Work { nodes: argument(1)?.parse()?, connections: argument(2)?.parse()?, rounds: argument(3)?.parse()? };
    let start = clock_gettime(ClockId::ProcessCPUTime);
    let done = run(work)?;
    let spent = Duration::try_from(clock_gettime(ClockId::ProcessCPUTime) - start)?;
    ensure!(done == work.units(), "{done} of {} units were done", work.units());
    println!("{}", spent.as_secs_f64() * 1e6 / done as f64);
    Ok(())
}

pub async fn echo(mut stream: impl AsyncRead + AsyncWrite + Unpin) -> std::io::Result<()> {
    let mut bytes = [0; 16];
    loop {
        stream.read_exact(&mut bytes).await?;
        stream.write_all(&bytes).await?;
        stream.flush().await?;
    }
}

/// Returns the number of messages.
pub async fn ping(mut stream: impl AsyncRead + AsyncWrite + Unpin, rounds: u64) -> std::io::Result<u64> {
    for round in 0..u128::from(rounds) {
        stream.write_u128(round).await?;
        stream.flush().await?;
        assert_eq!(stream.read_u128().await?, round);
    }
    Ok(2 * rounds)
}
