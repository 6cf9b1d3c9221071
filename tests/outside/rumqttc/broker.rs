//! The receiving side of MQTT 3.1.1, for one client with a persistent session. It hangs up at random.

use judges::delivery::Fact;
use std::collections::BTreeSet;
use stormproof::hosted::{Result, choose, report};
use stormproof::prelude::config;
use tokio::io::{AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};

pub const PORT: u16 = 1883;
const CONNECT: u8 = 1;
const CONNACK: u8 = 2;
const PUBLISH: u8 = 3;
const PUBACK: u8 = 4;
const PUBREC: u8 = 5;
const PUBREL: u8 = 6;
const PUBCOMP: u8 = 7;
const PINGREQ: u8 = 12;
const PINGRESP: u8 = 13;

config! {
    pub struct Broker {
        packets: usize = count(10, 3..=1_000_000, "packets before it hangs up, on average"),
    }
}

pub async fn run(broker: Broker) -> Result {
    let listener = TcpListener::bind(("0.0.0.0", PORT)).await?;
    let mut unreleased = BTreeSet::new();
    let mut stream = listener.accept().await?.0;
    loop {
        // A new connection of the client ends its old one.
        stream = tokio::select! {
            accepted = listener.accept() => accepted?.0,
            _ = serve(stream, &broker, &mut unreleased) => listener.accept().await?.0,
        };
    }
}

/// `unreleased` has the packet ids of messages with QoS 2.
async fn serve(stream: TcpStream, broker: &Broker, unreleased: &mut BTreeSet<[u8; 2]>) -> Result {
    let mut stream = BufReader::new(stream);
    while choose(0..broker.packets) > 0 {
        let [first, len] = stream.read_u16().await?.to_be_bytes();
        assert!(len < 128, "the length of these packets fits in a byte");
        let mut body = vec![0; usize::from(len)];
        stream.read_exact(&mut body).await?;
        let (kind, fields): (u8, &[u8]) = match first >> 4 {
            // The session is present from the start.
            CONNECT => (CONNACK, &[1, 0]),
            PUBLISH => {
                let (rest, message) = body.split_last_chunk().expect("a message has its number");
                let id = rest.last_chunk::<2>().expect("and a packet id");
                let once = first >> 1 & 3 == 2;
                if !once || unreleased.insert(*id) {
                    report(Fact::Received { message: u64::from_be_bytes(*message), once });
                }
                (if once { PUBREC } else { PUBACK }, id)
            }
            PUBREL => {
                unreleased.remove(&*body);
                (PUBCOMP, &body)
            }
            PINGREQ => (PINGRESP, &[]),
            other => panic!("a publisher sent a packet of type {other}"),
        };
        stream.write_all(&[&[kind << 4, fields.len() as u8], fields].concat()).await?;
    }
    Ok(())
}
