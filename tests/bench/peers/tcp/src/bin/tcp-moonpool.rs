//! The work on moonpool, which has no nodes at this level: a client is a task.

use anyhow::{Result, ensure};
use moonpool_sim::executor::{Executor, spawn, until_stalled};
use moonpool_sim::{
    ChaosConfiguration, LatencyDistribution, NetworkConfiguration, NetworkProvider, SimNetworkProvider,
    SimTimeProvider, SimWorld, TcpListenerTrait, TimeProvider, buggify_reset,
};
use peer_tcp::{HEAD_START, LATENCY, PORT, Work, contest, echo, ping};
use std::time::Duration;
use tokio_util::compat::FuturesAsyncReadCompatExt;

fn address(index: usize) -> String {
    format!("10.0.0.{}:{PORT}", index + 1)
}

async fn server(index: usize, network: SimNetworkProvider) -> Result<()> {
    let listener = network.bind(&address(index)).await?;
    loop {
        drop(spawn("echo", echo(listener.accept().await?.0.compat())));
    }
}

async fn client(index: usize, work: Work, network: SimNetworkProvider, time: SimTimeProvider) -> Result<u64> {
    if work.connections == 0 {
        for _ in 0..work.rounds {
            time.sleep(Duration::from_secs(1)).await?;
        }
        return Ok(work.rounds);
    }
    let (mut tasks, mut done) = (Vec::new(), 0);
    for _ in 0..work.connections {
        // moonpool keeps only the last connection that is not yet accepted.
        time.sleep(HEAD_START).await?;
        tasks.push(spawn("ping", ping(network.connect(&address(index)).await?.compat(), work.rounds)));
    }
    for task in tasks {
        done += task.await??;
    }
    Ok(done)
}

/// moonpool delays only writes, so they get the entire latency.
fn network() -> NetworkConfiguration {
    let exactly = |time| LatencyDistribution::Uniform { start: time, end: time };
    NetworkConfiguration {
        bind_latency: exactly(Duration::ZERO),
        accept_latency: exactly(Duration::ZERO),
        connect_latency: exactly(Duration::ZERO),
        read_latency: exactly(Duration::ZERO),
        write_latency: exactly(LATENCY),
        chaos: ChaosConfiguration::disabled(),
    }
}

fn main() -> Result<()> {
    contest(|work| {
        let mut world = SimWorld::new_with_network_config_and_seed(network(), 1);
        buggify_reset();
        Executor::new(1).block_on(async {
            let servers = if work.connections == 0 { 0 } else { work.nodes / 2 };
            (0..servers).for_each(|index| drop(spawn("server", server(index, world.network_provider()))));
            let start = |index| spawn("client", client(index, work, world.network_provider(), world.time_provider()));
            let clients: Vec<_> = (0..work.nodes - servers).map(start).collect();
            let mut done = 0;
            until_stalled().await;
            for client in clients {
                while !client.is_finished() {
                    ensure!(world.has_pending_events(), "the simulation stands still before its end");
                    world.step();
                    until_stalled().await;
                }
                done += client.await??;
            }
            Ok(done)
        })
    })
}
