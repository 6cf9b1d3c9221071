//! Connections that outlive their process, and socket options that change how they open and close.

use crate::conformance::{Notes, conform};
use crate::disk::has_restarted;
use crate::harness::{said, say};
use crate::sockets::pattern;
use facade::hosted::Sim;
use socket2::SockRef;
use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::os::fd::AsRawFd;
use std::path::Path;
use std::thread::sleep;
use std::time::{Duration, Instant};

conform!(close_waits_for_linger, the_user_timeout_ends_a_closed_window, a_low_water_mark_and_a_deferred_accept_wait);

const SECOND: Duration = Duration::from_secs(1);
/// More than the client's window takes, and less than any send buffer.
const REPLY_BYTES: usize = 80_000;

/// A server and a client. Each fault has a kind, a start and a length, and hits the server on time.
fn struck<const N: usize>(
    server: impl Fn() + Copy + 'static,
    client: impl Fn() + Copy + 'static,
    faults: [(&str, &str, &str); N],
) -> Sim {
    let fault = |(kind, at, lasts)| {
        let aim = if kind == "partition" { "target = 'server'" } else { "scope = 'all'" };
        format!("{{ kind = '{kind}', at = '{at}', lasts = '{lasts}', {aim} }}")
    };
    with_faults(server, client, &faults.map(fault).join(", "))
}

fn with_faults(server: impl Fn() + Copy + 'static, client: impl Fn() + Copy + 'static, faults: &str) -> Sim {
    let toml = format!(
        "limits = {{ safety = '500s', liveness = '500s' }}
        swarm = {{ faults = false, capacities = false, safety = false, liveness = false }}
        fault = [{faults}]"
    );
    Sim::new().servers("server", 1, server).nodes(1, hosted::client("client", "reads", client)).with(&toml)
}

#[track_caller]
fn check(sim: &Sim, expected: &[&str]) {
    for seed in 0..6 {
        assert_eq!(said(sim, seed), expected, "seed {seed}");
    }
}

/// Writes a reply to each connection, and keeps it open.
fn replies() {
    let listener = TcpListener::bind("0.0.0.0:80").unwrap();
    let reply = |mut stream: TcpStream| stream.write_all(&pattern(REPLY_BYTES)).map(|()| stream);
    let _open = Vec::from_iter(listener.incoming().flatten().map(reply));
}

fn connect() -> TcpStream {
    sleep(SECOND / 10);
    let socket = socket2::Socket::new(socket2::Domain::IPV4, socket2::Type::STREAM, None).unwrap();
    socket.set_recv_buffer_size(4_096).unwrap();
    socket.connect(&std::net::SocketAddr::from(([10, 0, 0, 1], 80)).into()).unwrap();
    socket.set_read_timeout(Some(200 * SECOND)).unwrap();
    socket.into()
}

fn say_how_it_ends(mut stream: TcpStream) {
    let mut all = Vec::new();
    say(stream.read_to_end(&mut all).map(|_| all == pattern(REPLY_BYTES)).map_err(|error| error.kind()));
}

/// Begins to read after the server has ended.
fn reads_after<const SECONDS: u32>() {
    let stream = connect();
    sleep(SECONDS * SECOND);
    say_how_it_ends(stream);
}

#[test]
fn a_reply_arrives_whether_the_killed_server_is_down_or_back() {
    for lasts in ["100ms", "400s"] {
        check(&struck(replies, reads_after::<3>, [("process_crash", "1s", lasts)]), &["Ok(true)"]);
    }
}

#[test]
fn a_reply_arrives_after_an_exit_with_an_error() {
    let server = || {
        let mut stream = TcpListener::bind("0.0.0.0:80").unwrap().accept().unwrap().0;
        stream.write_all(&pattern(REPLY_BYTES)).unwrap();
        std::process::exit(1)
    };
    check(&struck(server, reads_after::<3>, []), &["Ok(true)"]);
}

#[test]
fn a_reply_arrives_after_a_partition_or_a_pause() {
    for fault in [("partition", "500ms", "30s"), ("pause", "2s", "150s")] {
        check(&struck(replies, reads_after::<3>, [("process_crash", "1s", "100ms"), fault]), &["Ok(true)"]);
    }
}

#[test]
fn each_incarnation_leaves_its_own_connections() {
    let client = || {
        let streams = [0, 1].map(|_| (connect(), sleep(2 * SECOND)).0);
        for stream in streams {
            say_how_it_ends(stream);
        }
    };
    let crashes = ["1s", "3s"].map(|at| ("process_crash", at, "100ms"));
    check(&struck(replies, client, crashes), &["Ok(true)", "Ok(true)"]);
}

#[test]
fn a_power_loss_or_the_timeout_ends_them() {
    let crash = ("process_crash", "1s", "100ms");
    check(&struck(replies, reads_after::<3>, [crash, ("power_loss", "2s", "100ms")]), &["Err(ConnectionReset)"]);
    check(&struck(replies, reads_after::<300>, [crash]), &["Ok(true)"]);
    check(&struck(replies, reads_after::<350>, [crash]), &["Err(ConnectionReset)"]);
    // The end of an idle connection is repeated for 102 s.
    let idle = || _ = Vec::from_iter(TcpListener::bind("0.0.0.0:80").unwrap().incoming());
    for (lasts, expected) in [("90s", "Ok(false)"), ("110s", "Err(WouldBlock)")] {
        check(&struck(idle, reads_after::<0>, [crash, ("partition", "500ms", lasts)]), &[expected]);
    }
}

#[test]
fn new_data_and_the_accept_queue_get_a_reset() {
    let crash = [("process_crash", "1s", "400s")];
    let writes_late = || {
        let mut stream = connect();
        sleep(2 * SECOND);
        stream.write_all(b"late").unwrap();
        say_how_it_ends(stream);
    };
    check(&struck(replies, writes_late, crash), &["Err(ConnectionReset)"]);
    let never_accepts = || _ = (TcpListener::bind("0.0.0.0:80"), sleep(1_000 * SECOND));
    check(&struck(never_accepts, reads_after::<0>, crash), &["Err(ConnectionReset)"]);
}

#[test]
fn exactly_the_writes_before_a_crash_arrive() {
    // One turn makes all these calls, and the closed window keeps the digits from being sent in it.
    let server = || {
        if has_restarted() {
            return say(fs::read("data").unwrap().len());
        }
        let mut stream = TcpListener::bind("0.0.0.0:80").unwrap().accept().unwrap().0;
        let mut file = File::create("data").unwrap();
        stream.write_all(&pattern(REPLY_BYTES)).unwrap();
        sleep(SECOND);
        for digit in b"0123456789" {
            file.write_all(&[*digit]).unwrap();
            stream.write_all(&[*digit]).unwrap();
        }
        sleep(1_000 * SECOND);
    };
    let client = || {
        let (mut stream, mut all) = (connect(), Vec::new());
        sleep(5 * SECOND);
        say(stream.read_to_end(&mut all).unwrap() - REPLY_BYTES);
    };
    let sim = with_faults(server, client, "{ kind = 'process_crash', at = '1050ms', lasts = '100ms' }");
    let counts = |seed| <[String; 2]>::try_from(said(&sim, seed)).unwrap().map(|it| it.parse::<usize>().unwrap());
    let seen = BTreeSet::from_iter((0..40).map(counts));
    assert!(seen.iter().all(|[stored, sent]| stored == sent || *stored == sent + 1), "{seen:?}");
    assert!(seen.iter().filter(|[_, sent]| (1..10).contains(sent)).count() > 2, "{seen:?}");
}

#[test]
fn a_crash_before_a_send_cuts_off_that_write() {
    let server = || {
        let mut stream = TcpListener::bind("0.0.0.0:80").unwrap().accept().unwrap().0;
        sleep(SECOND);
        for word in ["one", "two", "three"] {
            stream.write_all(word.as_bytes()).unwrap();
        }
    };
    let client = || say(std::io::read_to_string(connect()).unwrap());
    let crash = "{ kind = 'process_crash', at = '1s', lasts = '100ms', before = 'send 2' }";
    check(&with_faults(server, client, crash), &["\"one\""]);
}

fn pair() -> (TcpStream, TcpStream) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    (TcpStream::connect(listener.local_addr().unwrap()).unwrap(), listener.accept().unwrap().0)
}

fn fill(mut stream: &TcpStream) {
    stream.set_nonblocking(true).unwrap();
    for _ in 0..5 {
        while stream.write(&[0; 65_536]).is_ok() {}
        sleep(SECOND / 50);
    }
    stream.set_nonblocking(false).unwrap();
}

fn is_readable(socket: &impl AsRawFd) -> bool {
    let (mut poll, mut events) = (mio::Poll::new().unwrap(), mio::Events::with_capacity(1));
    let source = &mut mio::unix::SourceFd(&socket.as_raw_fd());
    poll.registry().register(source, mio::Token(0), mio::Interest::READABLE).unwrap();
    poll.poll(&mut events, Some(SECOND / 5)).unwrap();
    !events.is_empty()
}

fn close_waits_for_linger(_: &Path, notes: &mut Notes) {
    for (seconds, is_read) in [(1, false), (100, true)] {
        let (writer, mut reader) = pair();
        fill(&writer);
        SockRef::from(&writer).set_linger(Some(seconds * SECOND)).unwrap();
        let closing = std::thread::spawn(move || (Instant::now(), drop(writer)).0.elapsed());
        sleep(SECOND / 2);
        if is_read {
            std::io::copy(&mut reader, &mut std::io::sink()).unwrap();
        }
        notes.value("has waited", (SECOND / 4..50 * SECOND).contains(&closing.join().unwrap()));
    }
}

fn the_user_timeout_ends_a_closed_window(_: &Path, notes: &mut Notes) {
    let (mut writer, _reader) = pair();
    SockRef::from(&writer).set_tcp_user_timeout(Some(SECOND)).unwrap();
    writer.set_read_timeout(Some(20 * SECOND)).unwrap();
    fill(&writer);
    notes.result("read", writer.read(&mut [0]));
}

#[allow(unsafe_code, reason = "no crate here sets these options")]
fn set_option(socket: &impl AsRawFd, level: i32, name: i32, value: i32) {
    let descriptor = socket.as_raw_fd();
    // SAFETY: the value is an integer of four bytes.
    assert_eq!(unsafe { libc::setsockopt(descriptor, level, name, (&raw const value).cast(), 4) }, 0);
}

fn a_low_water_mark_and_a_deferred_accept_wait(_: &Path, notes: &mut Notes) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    set_option(&listener, libc::IPPROTO_TCP, libc::TCP_DEFER_ACCEPT, 30);
    let mut client = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
    notes.value("listener without data", is_readable(&listener));
    client.write_all(b"ab").unwrap();
    let mut server = listener.accept().unwrap().0;
    set_option(&server, libc::SOL_SOCKET, libc::SO_RCVLOWAT, 3);
    notes.value("below the mark", is_readable(&server));
    client.write_all(b"c").unwrap();
    notes.value("at the mark", is_readable(&server));
    notes.result("read", server.read(&mut [0; 9]));
}
