//! quinn promises that a stream carries its bytes whole and in order, and that every wait ends once its connection is lost.

use judges::work::{content, operation, size, within};
use quinn::rustls::RootCertStore;
use quinn::rustls::pki_types::{CertificateDer, PrivatePkcs8KeyDer};
use quinn::{ClientConfig, Connection, Endpoint, RecvStream, SendStream, ServerConfig, TransportConfig, VarInt};
use std::net::{SocketAddr, UdpSocket};
use std::sync::Arc;
use std::time::Duration;
use stormproof::actor::config;
use stormproof::hosted::{Result, Sim, choose, client, steps};
use tokio::time::sleep;

const CODE: VarInt = VarInt::from_u32(7);
/// What precedes an Ed25519 key in PKCS #8.
const KEY_HEADER: [u8; 16] = [0x30, 0x2e, 2, 1, 0, 0x30, 5, 6, 3, 0x2b, 0x65, 0x70, 4, 0x22, 4, 0x20];

/// The same on every node.
fn identity() -> Result<(CertificateDer<'static>, PrivatePkcs8KeyDer<'static>)> {
    let key = PrivatePkcs8KeyDer::from([&KEY_HEADER[..], &[1; 32]].concat());
    let certificate = rcgen::CertificateParams::new(["server".to_owned()])?.self_signed(&(&key).try_into()?)?;
    Ok((certificate.into(), key))
}

fn transport() -> Arc<TransportConfig> {
    let mut config = TransportConfig::default();
    config
        .max_idle_timeout(Some(VarInt::from_u32(choose([1_000, 3_000, 30_000])).into()))
        .keep_alive_interval(choose([None, Some(Duration::from_millis(700))]))
        .max_concurrent_bidi_streams(VarInt::from_u32(choose([100, 1, 2])))
        .stream_receive_window(VarInt::from_u32(choose([1 << 20, 1 << 10, 1 << 14])))
        .receive_window(VarInt::from_u32(choose([1 << 24, 1 << 12])))
        .send_window(choose([1 << 24, 1 << 12]));
    Arc::new(config)
}

/// Awaits a call, which must not outlast its connection.
async fn wait<T>(connection: &Connection, call: &str, work: impl Future<Output = T>) -> T {
    tokio::pin!(work);
    tokio::select! {
        output = &mut work => output,
        _ = connection.closed() => within(Duration::from_secs(5), &format!("`{call}` on a lost connection"), work).await,
    }
}

async fn server() -> Result {
    let (certificate, key) = identity()?;
    let mut config = ServerConfig::with_single_cert(vec![certificate], key.into())?;
    config.transport_config(transport());
    let endpoint = Endpoint::server(config, "0.0.0.0:443".parse()?)?;
    while let Some(incoming) = endpoint.accept().await {
        if !incoming.remote_address_validated() && choose([false, false, true]) {
            incoming.retry()?;
            continue;
        }
        tokio::spawn(async move { serve(incoming.await.ok()?).await });
    }
    Ok(())
}

async fn serve(connection: Connection) -> Option<()> {
    loop {
        tokio::select! {
            streams = wait(&connection, "accept_bi", connection.accept_bi()) => {
                tokio::spawn(echo(connection.clone(), streams.ok()?));
            }
            datagram = wait(&connection, "read_datagram", connection.read_datagram()) => {
                let datagram = datagram.ok()?;
                assert!(datagram == content(datagram.len()), "a datagram has other bytes than were sent");
            }
        }
    }
}

async fn echo(connection: Connection, (mut send, mut receive): (SendStream, RecvStream)) -> Option<()> {
    let Ok(bytes) = wait(&connection, "read_to_end", receive.read_to_end(usize::MAX)).await else {
        return send.reset(CODE).ok();
    };
    wait(&connection, "write_all", send.write_all(&bytes)).await.ok()?;
    send.finish().ok()?;
    wait(&connection, "stopped", send.stopped()).await.ok().map(drop)
}

config! {
    struct Caller {
        requests: u64 = share(),
        index: u64 = index(),
        stream_bytes: usize = bytes(10_000, 0..=1 << 24, "the most bytes in a stream"),
        pause: Duration = millis(100, 0..=60_000, "the longest time between two steps"),
    }
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Action {
    Echo,
    Reset,
    Stop,
    Datagram,
    Rebind,
    Close,
}

async fn caller(caller: Caller) -> Result {
    use Action::{Close, Datagram, Echo, Rebind, Reset, Stop};
    let mut roots = RootCertStore::empty();
    roots.add(identity()?.0)?;
    let mut config = ClientConfig::with_root_certificates(Arc::new(roots))?;
    config.transport_config(transport());
    let mut endpoint = Endpoint::client("0.0.0.0:0".parse()?)?;
    endpoint.set_default_client_config(config);
    let mut connection = connect(&endpoint).await?;
    let mut steps = steps(caller.requests);
    while let Some(step) = steps.next_async().await {
        let action = choose([Echo, Echo, Echo, Echo, Reset, Stop, Datagram, Rebind, Close]);
        let bytes = content(size(caller.stream_bytes));
        step.describe(format_args!("{action:?}, with {} bytes", bytes.len()));
        let attempts = async {
            while let Err(error) = act(&endpoint, &connection, action, &bytes).await {
                assert!(connection.close_reason().is_some(), "a call fails on a live connection: {error}");
                connection = connect(&endpoint).await?;
            }
            Result::Ok(())
        };
        operation(caller.index, &step, attempts).await?;
        sleep(caller.pause * choose(0..3) / 2).await;
    }
    Ok(())
}

async fn act(endpoint: &Endpoint, connection: &Connection, action: Action, bytes: &[u8]) -> Result {
    match action {
        Action::Close => connection.close(CODE, b""),
        Action::Rebind => endpoint.rebind(UdpSocket::bind("0.0.0.0:0")?)?,
        Action::Datagram => {
            let most = connection.max_datagram_size().ok_or("the server takes no datagrams")?;
            connection.send_datagram(content(bytes.len().min(most)).into())?;
        }
        Action::Echo | Action::Reset | Action::Stop => {
            let (mut send, mut receive) = wait(connection, "open_bi", connection.open_bi()).await?;
            wait(connection, "write_all", send.write_all(bytes)).await?;
            if action == Action::Reset {
                send.reset(CODE)?;
                let code = wait(connection, "received_reset", receive.received_reset()).await?;
                assert_eq!(code, Some(CODE), "a reset is answered with a reset");
                return Ok(());
            }
            send.finish()?;
            if choose([false, true]) {
                let code = wait(connection, "stopped", send.stopped()).await?;
                assert_eq!(code, None, "the server stops no stream");
            }
            if action == Action::Stop {
                return Ok(receive.stop(CODE)?);
            }
            let echoed = wait(connection, "read_to_end", receive.read_to_end(usize::MAX)).await?;
            assert!(echoed == bytes, "a stream has other bytes than were sent");
        }
    }
    Ok(())
}

async fn connect(endpoint: &Endpoint) -> Result<Connection> {
    let address = tokio::net::lookup_host("server:443").await?.find(SocketAddr::is_ipv4).ok_or("no address")?;
    loop {
        match endpoint.connect(address, "server")?.await {
            Ok(connection) => return Ok(connection),
            Err(error) => eprintln!("{error}"),
        }
        sleep(Duration::from_millis(100)).await;
    }
}

fn main() -> std::process::ExitCode {
    let caller = client("caller", "uses streams and datagrams, and connects again after a loss", caller);
    stormproof::main(&Sim::new().server("server", server).nodes(1, caller).registry())
}
