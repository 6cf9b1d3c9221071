//! The work on turmoil, with its default tick of a millisecond.

use peer_tcp::{HEAD_START, LATENCY, PORT, Work, contest, echo, ping};
use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;
use turmoil::net::{TcpListener, TcpStream};

async fn server() -> turmoil::Result {
    let listener = TcpListener::bind(("0.0.0.0", PORT)).await?;
    loop {
        tokio::spawn(echo(listener.accept().await?.0));
    }
}

async fn client(index: usize, work: Work, done: Rc<Cell<u64>>) -> turmoil::Result {
    if work.connections == 0 {
        for _ in 0..work.rounds {
            tokio::time::sleep(Duration::from_secs(1)).await;
            done.set(done.get() + 1);
        }
        return Ok(());
    }
    tokio::time::sleep(HEAD_START).await;
    let mut tasks = Vec::new();
    for _ in 0..work.connections {
        tasks.push(tokio::spawn(ping(TcpStream::connect((format!("server-{index}"), PORT)).await?, work.rounds)));
    }
    for task in tasks {
        let messages = task.await??;
        done.set(done.get() + messages);
    }
    Ok(())
}

fn main() -> anyhow::Result<()> {
    contest(|work| {
        let mut builder = turmoil::Builder::new();
        builder.rng_seed(1).simulation_duration(Duration::from_secs(1 << 20));
        let mut sim = builder.min_message_latency(LATENCY).max_message_latency(LATENCY).build();
        let servers = if work.connections == 0 { 0 } else { work.nodes / 2 };
        let done = Rc::new(Cell::new(0));
        (0..servers).for_each(|index| sim.host(format!("server-{index}"), server));
        for index in 0..work.nodes - servers {
            sim.client(format!("client-{index}"), client(index, work, Rc::clone(&done)));
        }
        sim.run().map_err(|error| anyhow::anyhow!("{error}"))?;
        Ok(done.get())
    })
}
