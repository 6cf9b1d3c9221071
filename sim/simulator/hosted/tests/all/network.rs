//! Sockets between nodes, under the simulator's faults.

use crate::harness::{alone, ended, failure, said, say};
use crate::sockets::pattern;
use facade::hosted::Sim;
use scenario::engine::End;
use socket2::{Domain, SockRef, Socket, TcpKeepalive, Type};
use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::time::{Duration, Instant};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream, UdpSocket};
use tokio::time::{sleep, timeout};

const SECOND: Duration = Duration::from_secs(1);
/// Every fault is active, on the default hardware, and the run may take long.
const STEADY: &str = "limits = { safety = \"30s\", liveness = \"2000s\" }
swarm = { faults = false, capacities = false, safety = false, liveness = false }";
const STORM: &str = r#"
fault = [
    { kind = "loss", chance = 0.15, every = "0s..100ms" },
    { kind = "duplication", chance = 0.2, every = "0s..100ms" },
    { kind = "reordering", chance = 0.3, every = "0s..100ms" },
    { kind = "late_replay", chance = 0.2, amount = "100ms..3s", every = "0s..100ms" },
    { kind = "partition", every = "300ms..3s", lasts = "100ms..2s" },
]"#;

/// Expects the same words from each seed.
#[track_caller]
fn check(sim: &Sim, seeds: u64, expected: &[&str]) {
    for seed in 0..seeds {
        assert_eq!(said(sim, seed), expected, "seed {seed}");
    }
}

/// One fault of the server, a second into the run. With this scope it does not wait for the server's next effect.
fn struck(kind: &str, lasts: &str) -> Sim {
    let limits = STEADY.replace("30s", "1500s");
    let fault = format!("fault = [{{ kind = {kind:?}, scope = \"all\", at = \"1s\", lasts = {lasts:?} }}]");
    Sim::new().with(&limits).with(&fault)
}

fn outcome<T>(result: std::io::Result<T>) -> Result<T, ErrorKind> {
    result.map_err(|error| error.kind())
}

async fn echo() -> hosted::Result {
    let listener = TcpListener::bind("[::]:80").await?;
    loop {
        let (mut stream, _) = listener.accept().await?;
        tokio::spawn(async move {
            let (mut reader, mut writer) = stream.split();
            tokio::io::copy(&mut reader, &mut writer).await
        });
    }
}

/// Accepts connections, and never reads.
async fn deaf() -> hosted::Result {
    let (listener, mut all) = (TcpListener::bind("0.0.0.0:80").await?, Vec::new());
    loop {
        all.push(listener.accept().await?);
    }
}

/// Sends large and tiny writes through the echo server, and says whether they came back.
async fn round_trip() -> hosted::Result {
    let (mut stream, data, mut all) = (TcpStream::connect("server:80").await?, pattern(400_000), Vec::new());
    let (mut reader, mut writer) = stream.split();
    let writing = async {
        for part in data[..900].chunks(3).chain(data[900..].chunks(150_000)) {
            writer.write_all(part).await?;
        }
        writer.shutdown().await
    };
    tokio::try_join!(writing, reader.read_to_end(&mut all))?;
    say(all == data);
    Ok(())
}

#[test]
fn bytes_arrive_intact_in_a_storm() {
    let sim = Sim::new().with(STEADY).with(STORM).server("server", echo).client("client", round_trip);
    check(&sim, 150, &["true"]);
}

#[test]
fn bytes_arrive_intact_on_any_hardware_and_in_replays() {
    check(&Sim::new().with(STORM).server("server", echo).client("client", round_trip), 30, &["true"]);
}

#[test]
fn each_connection_is_accepted_once_in_a_storm() {
    let sim = Sim::new().with(STEADY).with(STORM).server("server", || async {
        let listener = TcpListener::bind("0.0.0.0:80").await?;
        for count in 0.. {
            listener.accept().await?.0.write_u8(count).await?;
        }
        Ok(())
    });
    let sim = sim.client("client", || async {
        for count in 0..20 {
            let mut all = Vec::new();
            TcpStream::connect("server:80").await?.read_to_end(&mut all).await?;
            assert_eq!(all, [count]);
        }
        say("done");
        Ok(())
    });
    check(&sim, 150, &["\"done\""]);
}

#[test]
fn a_slow_reader_holds_the_writer_back_for_as_long_as_it_likes() {
    let sim = Sim::new().with(STEADY).server("server", || async {
        let mut stream = TcpListener::bind("0.0.0.0:80").await?.accept().await?.0;
        sleep(1_000 * SECOND).await;
        let count = tokio::io::copy(&mut stream, &mut tokio::io::sink()).await?;
        Ok(stream.write_u64(count).await?)
    });
    let sim = sim.client("client", || async {
        let (mut stream, began) = (TcpStream::connect("server:80").await?, Instant::now());
        stream.write_all(&vec![0; 7_000_000]).await?;
        stream.shutdown().await?;
        say((began.elapsed() > 999 * SECOND, stream.read_u64().await?));
        Ok(())
    });
    check(&sim, 8, &["(true, 7000000)"]);
}

#[test]
fn the_smallest_buffers_survive_lost_window_updates() {
    let sim = Sim::new().with(STEADY).with(STORM).server("server", || async {
        let listener = TcpListener::bind("0.0.0.0:80").await?;
        SockRef::from(&listener).set_recv_buffer_size(1)?;
        let (mut stream, mut all) = (listener.accept().await?.0, vec![0; 60_000]);
        for part in all.chunks_mut(3_000) {
            sleep(SECOND / 10).await;
            stream.read_exact(part).await?;
        }
        Ok(stream.write_u8((all == pattern(60_000)).into()).await?)
    });
    let sim = sim.client("client", || async {
        let mut stream = TcpStream::connect("server:80").await?;
        SockRef::from(&stream).set_send_buffer_size(1)?;
        stream.write_all(&pattern(60_000)).await?;
        say(stream.read_u8().await?);
        Ok(())
    });
    check(&sim, 60, &["1"]);
}

#[test]
fn data_is_delivered_after_a_successful_exit() {
    let sim = Sim::new().with(STEADY).with(STORM).server("server", || async {
        let mut stream = TcpListener::bind("0.0.0.0:80").await?.accept().await?.0;
        stream.write_all(&pattern(80_000)).await?;
        std::process::exit(0)
    });
    let sim = sim.client("client", || async {
        let mut all = Vec::new();
        TcpStream::connect("server:80").await?.read_to_end(&mut all).await?;
        say(all == pattern(80_000));
        Ok(())
    });
    check(&sim, 40, &["true"]);
}

#[test]
fn a_killed_process_closes_its_connections_and_refuses_new_ones() {
    let sim = struck("process_crash", "5s").server("server", deaf).client("client", || async {
        let (mut idle, mut unread) = (TcpStream::connect("server:80").await?, TcpStream::connect("server:80").await?);
        unread.write_u8(1).await?;
        say(outcome(idle.read(&mut [0]).await));
        say(outcome(unread.read(&mut [0]).await));
        say(outcome(TcpStream::connect("server:80").await.map(drop)));
        let udp = std::net::UdpSocket::bind("0.0.0.0:0")?;
        udp.connect("server:9").and(udp.send(b"x"))?;
        say(outcome(udp.recv(&mut [0])));
        say(outcome(idle.write_u8(1).await));
        sleep(10 * SECOND).await;
        say(outcome(idle.write_u8(1).await));
        say(outcome(TcpStream::connect("server:80").await.map(drop)));
        Ok(())
    });
    let refused = "Err(ConnectionRefused)";
    check(&sim, 20, &["Ok(0)", "Err(ConnectionReset)", refused, refused, "Ok(())", "Err(BrokenPipe)", "Ok(())"]);
}

#[test]
fn no_reader_hangs_or_misreads_whenever_the_server_is_killed() {
    let crashes = "fault = [{ kind = \"process_crash\", every = \"10ms..200ms\", lasts = \"1ms..50ms\" }]";
    let sim = Sim::new().with(STEADY).with(crashes).server("server", || async {
        let (listener, data) = (TcpListener::bind("0.0.0.0:80").await?, pattern(40));
        loop {
            let mut stream = listener.accept().await?.0;
            for part in data.chunks(10) {
                // Disk calls stretch the turn, so that a crash undoes its later sends.
                std::fs::File::create("log")?.sync_all()?;
                stream.write_all(part).await?;
            }
        }
    });
    let sim = sim.client("client", || async {
        for _ in 0..40 {
            let (Ok(mut stream), mut all) = (TcpStream::connect("server:80").await, Vec::new()) else { continue };
            let result = timeout(20 * SECOND, stream.read_to_end(&mut all)).await?;
            assert!(pattern(40).starts_with(&all));
            say(outcome(result.map(|count| count == 40)));
        }
        Ok(())
    });
    let seen: BTreeSet<String> = (0..60).flat_map(|seed| said(&sim, seed)).collect();
    assert!(seen.contains("Ok(true)") && seen.contains("Err(ConnectionReset)"), "{seen:?}");
}

#[test]
fn a_reset_that_a_crash_undoes_is_sent_again() {
    let crashes = "fault = [{ kind = \"process_crash\", every = \"10ms..200ms\", lasts = \"1ms..50ms\" }]";
    let sim = Sim::new().with(STEADY).with(crashes).server("server", || async {
        let listener = TcpListener::bind("0.0.0.0:80").await?;
        loop {
            let stream = listener.accept().await?.0;
            std::fs::File::create("log")?.sync_all()?;
            SockRef::from(&stream).set_linger(Some(Duration::ZERO))?;
        }
    });
    let sim = sim.client("client", || async {
        for _ in 0..40 {
            let Ok(mut stream) = TcpStream::connect("server:80").await else { continue };
            assert!(timeout(20 * SECOND, stream.read_u8()).await?.is_err());
        }
        say("done");
        Ok(())
    });
    check(&sim, 30, &["\"done\""]);
}

#[test]
fn a_power_loss_is_silent_until_the_machine_is_back() {
    let sim = struck("power_loss", "20s").server("server", deaf).client("client", || async {
        let mut stream = TcpStream::connect("server:80").await?;
        say(timeout(5 * SECOND, stream.read_u8()).await.is_err());
        say(timeout(5 * SECOND, TcpStream::connect("server:80")).await.is_err());
        say(timeout(60 * SECOND, stream.read_u8()).await.is_err());
        stream.write_u8(1).await?;
        say(outcome(stream.read_u8().await));
        Ok(())
    });
    check(&sim, 10, &["true", "true", "true", "Err(ConnectionReset)"]);
}

#[test]
fn timeouts_take_as_long_as_on_linux() {
    async fn timed<T>(wait: impl Future<Output = std::io::Result<T>>) {
        let began = Instant::now();
        say((outcome(wait.await.map(drop)), began.elapsed().as_secs_f64().round() as u64));
    }
    let sim = struck("power_loss", "1400s").server("server", deaf).client("client", || async {
        // A name has two addresses, which would be tried in turn.
        let connect = || TcpStream::connect("10.0.0.1:80");
        let (mut probed, mut impatient, mut plain) = (connect().await?, connect().await?, connect().await?);
        let keepalive = TcpKeepalive::new().with_time(10 * SECOND).with_interval(2 * SECOND).with_retries(3);
        SockRef::from(&probed).set_tcp_keepalive(&keepalive)?;
        SockRef::from(&impatient).set_tcp_user_timeout(Some(7 * SECOND))?;
        timed(probed.read_u8()).await;
        for stream in [&mut impatient, &mut plain] {
            stream.write_u8(1).await?;
            timed(stream.read_u8()).await;
        }
        timed(connect()).await;
        Ok(())
    });
    check(&sim, 3, &["(Err(TimedOut), 16)", "(Err(TimedOut), 7)", "(Err(TimedOut), 924)", "(Err(TimedOut), 127)"]);
}

#[test]
fn keepalive_spares_a_living_peer() {
    let sim = Sim::new().with(STEADY).server("server", deaf).client("client", || async {
        let mut stream = TcpStream::connect("server:80").await?;
        let keepalive = TcpKeepalive::new().with_time(SECOND).with_interval(SECOND).with_retries(1);
        SockRef::from(&stream).set_tcp_keepalive(&keepalive)?;
        say(timeout(100 * SECOND, stream.read_u8()).await.is_err());
        Ok(())
    });
    check(&sim, 3, &["true"]);
}

#[test]
fn listeners_get_what_their_address_covers() {
    let sim = Sim::new().server("server", || async {
        let only = Socket::new(Domain::IPV6, Type::STREAM, None)?;
        only.set_only_v6(true)?;
        only.bind(&"[::]:4".parse::<std::net::SocketAddr>()?.into()).and(only.listen(8))?;
        let _others = ["0.0.0.0:1", "127.0.0.1:2", "10.0.0.1:3"].map(|it| std::net::TcpListener::bind(it).unwrap());
        let dual = TcpListener::bind("[::]:5").await?;
        assert_eq!(outcome(TcpListener::bind("0.0.0.0:5").await.map(drop)), Err(ErrorKind::AddrInUse));
        assert_eq!(outcome(TcpListener::bind("0.0.0.0:4").await.map(drop)), Ok(()));
        assert_eq!(outcome(TcpListener::bind("10.0.0.2:6").await.map(drop)), Err(ErrorKind::AddrNotAvailable));
        loop {
            let (mut stream, from) = dual.accept().await?;
            let _ = stream.write_all(format!("{} to {}", from.ip(), stream.local_addr()?).as_bytes()).await;
        }
    });
    let sim = sim.client("client", || async {
        let reaches = |host: &str, port: u16| std::net::TcpStream::connect((host, port)).is_ok();
        for host in ["10.0.0.1", "fd00::1"] {
            say(std::io::read_to_string(std::net::TcpStream::connect((host, 5))?)?);
            say((1..5).filter(|port| reaches(host, *port)).collect::<Vec<_>>());
        }
        say([reaches("server", 1), reaches("server-0", 1), reaches("localhost", 1)]);
        say(outcome(TcpStream::connect("10.0.0.3:1").await.map(drop)));
        Ok(())
    });
    let [v4, v6] = ["\"::ffff:10.0.0.2 to [::ffff:10.0.0.1]:5\"", "\"fd00::2 to [fd00::1]:5\""];
    check(&sim, 10, &[v4, "[1, 3]", v6, "[4]", "[true, true, false]", "Err(NetworkUnreachable)"]);
}

#[test]
fn datagrams_are_lost_repeated_and_reordered_but_stay_whole() {
    let sim = Sim::new().with(STEADY).with(STORM).server("server", || async {
        let (socket, mut buffer) = (UdpSocket::bind("0.0.0.0:7").await?, [0; 300]);
        loop {
            let (count, from) = socket.recv_from(&mut buffer).await?;
            socket.send_to(&buffer[..count], from).await?;
        }
    });
    let sim = sim.client("client", || async {
        let (socket, mut buffer, mut lengths) = (UdpSocket::bind("0.0.0.0:0").await?, [0; 300], Vec::new());
        for len in 0..300 {
            socket.send_to(&pattern(len), "server:7").await?;
            while let Ok(count) = timeout(SECOND / 100, socket.recv(&mut buffer)).await {
                lengths.push(count?);
                assert!(lengths.last().is_some_and(|len| buffer[..*len] == pattern(*len)));
            }
        }
        let distinct = BTreeSet::from_iter(&lengths).len();
        say((distinct < 300, distinct < lengths.len(), !lengths.is_sorted()));
        Ok(())
    });
    check(&sim, 5, &["(true, true, true)"]);
}

#[test]
fn some_seeds_cut_reads_short() {
    let sim = alone(|| async {
        let listener = TcpListener::bind("127.0.0.1:80").await.unwrap();
        let mut client = TcpStream::connect("localhost:80").await.unwrap();
        let mut server = listener.accept().await.unwrap().0;
        client.write_all(&[0; 10_000]).await.unwrap();
        sleep(SECOND).await;
        let mut reads = 0;
        for mut left in [100; 100] {
            while left > 0 {
                (left, reads) = (left - server.read(&mut [0; 100][..left]).await.unwrap(), reads + 1);
            }
        }
        say(reads > 100);
    });
    assert_eq!((0..16).flat_map(|seed| said(&sim, seed)).collect::<BTreeSet<_>>().len(), 2);
}

#[test]
fn a_request_costs_one_packet_and_so_does_its_answer() {
    const CONNECTIONS: u64 = 32;
    const ROUNDS: u64 = 200;
    let sim = Sim::new().with(STEADY).server("server", echo).client("client", || async {
        let mut tasks = tokio::task::JoinSet::new();
        for _ in 0..CONNECTIONS {
            tasks.spawn(async {
                let mut stream = TcpStream::connect("server:80").await.unwrap();
                for round in 0..ROUNDS as u8 {
                    stream.write_u8(round).await.unwrap();
                    assert_eq!(stream.read_u8().await.unwrap(), round);
                }
            });
        }
        tasks.join_all().await;
        Ok(())
    });
    let ended = ended(&sim, 0);
    assert_eq!(ended.end, End::Converged);
    let (messages, packets, events) = (2 * CONNECTIONS * ROUNDS, ended.world.deliveries(), ended.world.events());
    assert!(packets < messages * 105 / 100, "{packets}");
    // A timer ends each burst, not each message.
    assert!(events < messages * 3 / 2, "{events}");
}

#[test]
fn a_strict_role_is_refused_what_is_not_simulated_by_name() {
    let udp = || std::net::UdpSocket::bind("0.0.0.0:0").unwrap();
    let refusals = [
        (alone(|| Socket::new(Domain::UNIX, Type::SEQPACKET, None).map(drop)), "a Unix socket of type 5 is not"),
        (alone(move || SockRef::from(&udp()).detach_filter()), "the socket option SO_DETACH_FILTER is not simulated"),
        (alone(move || SockRef::from(&udp()).send_out_of_band(b"x").map(drop)), "sending with the flags 0x1 is not"),
    ];
    for (sim, expected) in refusals {
        let message = failure(&sim.with("program.program.strict = true"));
        assert!(message.contains(expected), "{message}");
    }
}

#[test]
fn a_raw_socket_needs_privileges() {
    let program = || say(Socket::new(Domain::IPV4, Type::RAW, None).unwrap_err().kind());
    assert_eq!(said(&alone(program), 0), ["PermissionDenied"]);
}
