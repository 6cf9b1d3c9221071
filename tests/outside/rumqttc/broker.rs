//! A broker of MQTT 3.1.1 and 5, for one client with a persistent session. It hangs up at random.
//!
//! While the client is subscribed, it gets a receipt with QoS 1 for each of its messages.

use judges::delivery::Fact;
use judges::work::content;
use std::collections::{BTreeMap, BTreeSet};
use stormproof::actor::config;
use stormproof::hosted::{Result, choose, report};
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
const SUBSCRIBE: u8 = 8;
const SUBACK: u8 = 9;
const UNSUBSCRIBE: u8 = 10;
const UNSUBACK: u8 = 11;
const PINGREQ: u8 = 12;
const PINGRESP: u8 = 13;
const DISCONNECT: u8 = 14;
/// Sets the numbers of receipts apart from those of messages.
const RECEIPT: u64 = 1 << 63;

config! {
    pub struct Broker {
        packets: usize = count(10, 3..=1_000_000, "packets before it hangs up, on average"),
    }
}

pub async fn run(broker: Broker) -> Result {
    let listener = TcpListener::bind(("0.0.0.0", PORT)).await?;
    let mut session = Session::default();
    let mut stream = listener.accept().await?.0;
    loop {
        // A new connection of the client ends its old one.
        stream = tokio::select! {
            accepted = listener.accept() => accepted?.0,
            _ = serve(stream, &broker, &mut session) => listener.accept().await?.0,
        };
    }
}

async fn serve(stream: TcpStream, broker: &Broker, session: &mut Session) -> Result {
    let mut stream = BufReader::new(stream);
    loop {
        let first = stream.read_u8().await?;
        let mut len = 0;
        for shift in [0, 7, 14, 21] {
            let byte = stream.read_u8().await?;
            len |= usize::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                break;
            }
        }
        let mut body = vec![0; len];
        stream.read_exact(&mut body).await?;
        if first >> 4 == DISCONNECT || choose(0..broker.packets) == 0 {
            return Ok(());
        }
        stream.write_all(&session.answer(first, &body)).await?;
    }
}

type PacketId = [u8; 2];

#[derive(Default)]
struct Session {
    /// An empty list of properties, or a reason code of success: one zero in version 5, and nothing before.
    zero: &'static [u8],
    is_subscribed: bool,
    /// Of messages with QoS 2.
    unreleased: BTreeSet<PacketId>,
    receipts: u64,
    unacknowledged: BTreeMap<PacketId, Vec<u8>>,
}

impl Session {
    fn answer(&mut self, first: u8, body: &[u8]) -> Vec<u8> {
        match first >> 4 {
            CONNECT => {
                self.zero = if body[6] == 5 { &[0] } else { &[] };
                // The session is present from the start.
                let mut packets = packet(CONNACK, &[&[1, 0], self.zero]);
                packets.extend(self.unacknowledged.values().flatten());
                packets
            }
            PUBLISH => self.receive(body, first >> 1 & 3 == 2),
            PUBACK => {
                self.unacknowledged.remove(&body[..2]);
                Vec::new()
            }
            PUBREL => {
                self.unreleased.remove(&body[..2]);
                packet(PUBCOMP, &[&body[..2]])
            }
            SUBSCRIBE => {
                self.is_subscribed = true;
                packet(SUBACK, &[&body[..2], self.zero, &[1]])
            }
            UNSUBSCRIBE => {
                self.is_subscribed = false;
                packet(UNSUBACK, &[&body[..2], self.zero, self.zero])
            }
            PINGREQ => packet(PINGRESP, &[]),
            other => panic!("a client sent a packet of type {other}"),
        }
    }

    fn receive(&mut self, body: &[u8], once: bool) -> Vec<u8> {
        let (topic, rest) = body.split_at(2 + usize::from(u16::from_be_bytes([body[0], body[1]])));
        let (id, rest) = rest.split_first_chunk::<2>().expect("a message has a packet id");
        let (number, data) = rest[self.zero.len()..].split_first_chunk().expect("a message has its number");
        assert!(data == content(data.len()), "a message has other bytes than were sent");
        if !once || self.unreleased.insert(*id) {
            report(Fact::Received { message: u64::from_be_bytes(*number), once });
        }
        let mut packets = packet(if once { PUBREC } else { PUBACK }, &[id]);
        if self.is_subscribed {
            let message = RECEIPT | self.receipts;
            let id = (1 + (self.receipts % u64::from(u16::MAX)) as u16).to_be_bytes();
            self.receipts += 1;
            report(Fact::Accepted { message, once: false, inbound: true });
            let mut receipt = packet(PUBLISH, &[topic, &id, self.zero, &message.to_be_bytes()]);
            // QoS 1.
            receipt[0] |= 2;
            packets.extend(&receipt);
            self.unacknowledged.insert(id, receipt);
        }
        packets
    }
}

/// Its fields have less than 128 bytes.
fn packet(kind: u8, fields: &[&[u8]]) -> Vec<u8> {
    let fields = fields.concat();
    [&[kind << 4, fields.len() as u8], &*fields].concat()
}
