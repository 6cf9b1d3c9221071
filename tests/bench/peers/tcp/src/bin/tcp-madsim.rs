//! The work on madsim.

use madsim::net::{TcpListener, TcpStream};
use madsim::runtime::Runtime;
use madsim::task::spawn;
use madsim::time::sleep;
use peer_tcp::{HEAD_START, LATENCY, PORT, Work, contest, echo, ping};
use std::net::Ipv4Addr;
use std::time::Duration;

async fn server() -> std::io::Result<()> {
    let listener = TcpListener::bind((Ipv4Addr::UNSPECIFIED, PORT)).await?;
    loop {
        spawn(echo(listener.accept().await?.0));
    }
}

async fn client(index: u8, work: Work) -> anyhow::Result<u64> {
    if work.connections == 0 {
        for _ in 0..work.rounds {
            sleep(Duration::from_secs(1)).await;
        }
        return Ok(work.rounds);
    }
    sleep(HEAD_START).await;
    let (mut tasks, mut done) = (Vec::new(), 0);
    for _ in 0..work.connections {
        tasks.push(spawn(ping(TcpStream::connect((Ipv4Addr::new(10, 0, 0, index), PORT)).await?, work.rounds)));
    }
    for task in tasks {
        done += task.await??;
    }
    Ok(done)
}

fn main() -> anyhow::Result<()> {
    contest(|work| {
        let mut config = madsim::Config::default();
        config.net.send_latency = LATENCY..LATENCY + Duration::from_nanos(1);
        let runtime = Runtime::with_seed_and_config(1, config);
        let servers = if work.connections == 0 { 0 } else { work.nodes as u8 / 2 };
        let node = |net, index| runtime.create_node().ip(Ipv4Addr::new(10, 0, net, index).into()).build();
        for index in 1..=servers {
            node(0, index).spawn(server());
        }
        let clients = (1..=work.nodes as u8 - servers).map(|index| node(1, index).spawn(client(index, work)));
        let clients: Vec<_> = clients.collect();
        runtime.block_on(async {
            let mut done = 0;
            for client in clients {
                done += client.await??;
            }
            Ok(done)
        })
    })
}
