//! The limits of the port for etcd's clients. `make interop NAME=etcd` checks the replies, and mutual TLS.

use contract::Duration;
use host::ReservedPort;
use stormproof_systems::consensus::real::etcd::{Config, Limits, Server};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;

/// The preface of HTTP/2, and empty settings.
const HELLO: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0";

/// A server whose routing service is down.
fn start(port: &ReservedPort, connections: usize) -> Result<Server, String> {
    Server::start(Config {
        cluster: stormproof_systems::consensus::real::Cluster::new("test", [("rcs-0", "127.0.0.1:1".parse().unwrap())]),
        node: "rcs-0".to_owned(),
        addresses: [("rcs-0".to_owned(), port.address())].into(),
        tls: None,
        owner: None,
        limits: Limits { connections, patience: Duration::from_millis(500), ..Limits::default() },
    })
}

async fn dial(port: &ReservedPort) -> TcpStream {
    TcpStream::connect(port.address()).await.unwrap()
}

/// Whether the server answers with its own settings.
async fn is_served(mut socket: impl AsyncRead + AsyncWrite + Unpin) -> bool {
    let mut frame = [0; 9];
    socket.write_all(HELLO).await.is_ok() && socket.read_exact(&mut frame).await.is_ok() && frame[3] == 4
}

async fn is_closed_after(mut socket: TcpStream, bytes: &[u8]) -> bool {
    socket.write_all(bytes).await.unwrap();
    tokio::time::timeout(Duration::from_secs(10), socket.read_to_end(&mut Vec::new())).await.is_ok()
}

#[tokio::test]
async fn silent_slow_and_foreign_clients_lose_their_place() {
    let port = ReservedPort::on_loopback().unwrap();
    let _server = start(&port, 1).unwrap();
    for bytes in [&[], &HELLO[..5], HELLO, &[7; 100]] {
        let first = dial(&port).await;
        assert!(!is_served(dial(&port).await).await, "there is room for one");
        assert!(is_closed_after(first, bytes).await, "{bytes:?}");
    }
    assert!(is_served(dial(&port).await).await);
}

#[tokio::test]
async fn the_port_is_in_use_until_the_server_is_dropped() {
    let port = ReservedPort::on_loopback().unwrap();
    let server = start(&port, 1).unwrap();
    assert!(start(&port, 1).unwrap_err().contains(&port.address().to_string()));
    drop(server);
    start(&port, 1).unwrap();
}
