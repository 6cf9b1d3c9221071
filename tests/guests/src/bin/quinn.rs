//! quinn-proto: the first node writes each value to a QUIC stream to every other node.

use quinn_proto::*;
use std::sync::{Arc, LazyLock};
use std::{net::SocketAddr, time::Duration, time::Instant};
use stormproof::guest::{Datagram, Guest, Input, Output, Start};

/// A value is padded to a third of a packet, so that some of them span two.
const VALUE_BYTES: usize = 400;
/// The crate only subtracts instants from each other, so any origin will do.
static ORIGIN: LazyLock<Instant> = LazyLock::new(Instant::now);

/// The endpoint, and each connection with the bytes that it has yet to write, or has read of the next value.
pub struct Node(Endpoint, Vec<(ConnectionHandle, Connection, Vec<u8>)>);

impl Guest for Node {
    type Message = Datagram;
    type Record = ();

    fn start(&Start { me, nodes, seed, .. }: &Start<()>) -> Node {
        let mut config = EndpointConfig::new(Arc::new(ring::hmac::Key::new(ring::hmac::HMAC_SHA256, &[7])));
        config.cid_generator(move || Box::new(guests::quic::Counter(seed >> 1)));
        let (mut client, mut server) = guests::quic::configs();
        let mut transport = TransportConfig::default();
        transport.max_idle_timeout(None).stream_receive_window(VarInt::from_u32(4_000));
        server.transport = Arc::new(transport);
        server.validation_token.sent(0);
        client.transport_config(Arc::clone(&server.transport));
        client.initial_dst_cid_provider(Arc::new(move || ConnectionId::new(&seed.to_be_bytes())));
        let mut endpoint = Endpoint::new(Arc::new(config), Some(Arc::new(server)), true, Some(guests::wide(seed)));
        let connect = |to| endpoint.connect(*ORIGIN, client.clone(), address(to), "guest").expect("a valid address");
        let all = (1..nodes).filter(|_| me == 0).map(connect).map(|(handle, it)| (handle, it, Vec::new())).collect();
        Node(endpoint, all)
    }

    fn step(&mut self, now: Duration, input: Input<Datagram>, outputs: &mut Vec<Output<Node>>) {
        let (Node(endpoint, all), now, mut buffer) = (self, *ORIGIN + now, Vec::new());
        match input {
            Input::Propose(value) if all.first().is_some_and(|it| it.1.side().is_client()) => {
                all.iter_mut().for_each(|it| it.2.extend(value.to_le_bytes().repeat(VALUE_BYTES / 8)));
                outputs.push(Output::Decided(value));
            }
            Input::Message(from, it) => {
                match endpoint.handle(now, address(from), None, None, it.0[..].into(), &mut buffer) {
                    Some(DatagramEvent::ConnectionEvent(handle, event)) => all[handle.0].1.handle_event(event),
                    Some(DatagramEvent::NewConnection(new)) => {
                        all.extend(
                            endpoint.accept(new, now, &mut buffer, None).map(|(handle, it)| (handle, it, Vec::new())),
                        );
                    }
                    _ => {}
                }
            }
            _ => all.iter_mut().for_each(|it| it.1.handle_timeout(now)),
        }
        for (handle, connection, bytes) in all {
            while let Some(event) = connection.poll_endpoint_events() {
                endpoint.handle_event(*handle, event).into_iter().for_each(|event| connection.handle_event(event));
            }
            let stream = StreamId::new(Side::Client, Dir::Uni, 0);
            while let Some(event) = connection.poll() {
                assert!(!matches!(event, Event::ConnectionLost { .. }), "{event:?}");
                if matches!(event, Event::Connected) && connection.side().is_client() {
                    assert_eq!(connection.streams().open(Dir::Uni), Some(stream));
                }
            }
            if connection.side().is_client() && !bytes.is_empty() {
                bytes.drain(..connection.send_stream(stream).write(bytes).unwrap_or(0));
            } else if connection.side().is_server()
                && let Ok(mut chunks) = connection.recv_stream(stream).read(true)
            {
                bytes.extend(std::iter::from_fn(|| chunks.next(usize::MAX).ok()?).flat_map(|chunk| chunk.bytes));
                let _ = chunks.finalize();
                outputs.extend(bytes.as_chunks::<VALUE_BYTES>().0.iter().map(|it| Output::Decided(guests::value(it))));
                bytes.drain(..bytes.len() / VALUE_BYTES * VALUE_BYTES);
            }
            buffer.clear();
            while let Some(it) = connection.poll_transmit(now, 1, &mut buffer) {
                outputs.push(Output::Send(it.destination.port() as usize - 1, Datagram(buffer.split_off(0).into())));
            }
        }
    }

    fn state(&self) -> impl std::fmt::Debug {
        self.1.iter().map(|it| it.1.stats()).collect::<Vec<_>>()
    }
}

fn address(node: usize) -> SocketAddr {
    ([10, 0, 0, 1], node as u16 + 1).into()
}

guests::program!(Node);
