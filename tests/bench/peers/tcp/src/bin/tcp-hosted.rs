//! The work as hosted programs, in one world without oracles. Loading their copies is part of the time.

use contract::knobs::Knobs;
use contract::plan::{Plan, Population};
use contract::{Time, mark};
use kernel::{NetworkSettings, Settings, Span, World};
use peer_tcp::{HEAD_START, LATENCY, PORT, contest, echo, ping};
use std::sync::Arc;
use std::time::Duration;
use tokio::net::{TcpListener, TcpStream};

component::config! {
    struct Config {
        index: usize = index(),
        connections: u64 = count(0, 0..=1_000, "connections to the server"),
        rounds: u64 = count(0, 0..=1 << 30, "round trips on each, or idle seconds"),
    }
}

async fn server() -> hosted::Result {
    let listener = TcpListener::bind(("0.0.0.0", PORT)).await?;
    loop {
        tokio::spawn(echo(listener.accept().await?.0));
    }
}

async fn client(Config { index, connections, rounds }: Config) -> hosted::Result {
    let (mut tasks, mut done) = (Vec::new(), 0);
    if connections == 0 {
        for _ in 0..rounds {
            tokio::time::sleep(Duration::from_secs(1)).await;
            done += 1;
        }
    }
    tokio::time::sleep(HEAD_START).await;
    for _ in 0..connections {
        tasks.push(tokio::spawn(ping(TcpStream::connect((format!("server-{index}"), PORT)).await?, rounds)));
    }
    for task in tasks {
        done += task.await??;
    }
    hosted::mark(&mark!("bench.done", units = done));
    Ok(())
}

fn main() -> anyhow::Result<()> {
    contest(|work| {
        let roles = [hosted::system("server", "echoes", server), hosted::client("client", "pings", client)];
        let servers = if work.connections == 0 { 0 } else { work.nodes / 2 };
        let mut knobs = Knobs::defaults(roles[1].knobs);
        for knob in roles[1].knobs {
            knobs.set(knob, if knob.name == "rounds" { work.rounds } else { work.connections });
        }
        let populations = [
            Population { role: &roles[0], count: servers, knobs: Knobs::default() },
            Population { role: &roles[1], count: work.nodes - servers, knobs },
        ];
        let plan = Plan::build(&populations, &Default::default(), 0)?;
        let millis = LATENCY.as_millis() as u64;
        let network = NetworkSettings { latency: Span::millis(millis, millis), ..Settings::default().network };
        let mut world =
            World::new(Arc::new(plan), &Settings { network, events_max: u64::MAX, ..Settings::default() }, 1);
        world.run_until(Time(1 << 60));
        let mut facts = Vec::new();
        world.take_facts(&mut facts);
        Ok(facts.iter().filter_map(|seen| seen.mark.number("units")).sum())
    })
}
