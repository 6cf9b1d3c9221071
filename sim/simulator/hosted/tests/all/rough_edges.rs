//! What Linux may do to a program's ports, lookups and writes, and a careless program does not expect.

use crate::conformance::{Notes, conform};
use crate::disk::{has_restarted, number, outcomes, struck};
use crate::harness::{alone, said, say};
use socket2::{Domain, Socket, Type};
use std::fs::{self, File};
use std::io::Read;
use std::net::{SocketAddr, TcpListener, TcpStream, ToSocketAddrs};
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::Path;
use std::thread::sleep;
use std::time::{Duration, Instant};

conform!(the_end_that_closes_first_keeps_its_port);

const SECOND: Duration = Duration::from_secs(1);

fn bind_without_reuse(address: SocketAddr) -> i32 {
    number(Socket::new(Domain::IPV4, Type::STREAM, None).unwrap().bind(&address.into()))
}

/// Returns the address of a listener that has had one connection.
fn serve_once(closes_first: bool) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    let mut ends = vec![TcpStream::connect(address).unwrap(), listener.accept().unwrap().0];
    ends.remove(closes_first.into());
    assert_eq!(ends.remove(0).read(&mut [0]).unwrap(), 0);
    sleep(SECOND / 10);
    address
}

fn the_end_that_closes_first_keeps_its_port(_: &Path, notes: &mut Notes) {
    for address in [true, false].map(serve_once) {
        notes.value("bind", [bind_without_reuse(address), number(TcpListener::bind(address))]);
    }
}

#[test]
fn a_port_is_free_after_a_minute_or_without_quirks() {
    let program = || {
        let address = serve_once(true);
        for pause in [59, 2] {
            sleep(pause * SECOND);
            say(bind_without_reuse(address));
        }
    };
    let sim = || alone(program).with("limits.liveness = \"200s\"");
    assert_eq!(said(&sim(), 0), ["98", "0"]);
    assert_eq!(said(&sim().with("swarm.quirks = false"), 0), ["0", "0"]);
}

#[test]
fn a_port_may_be_in_use_after_a_restart() {
    let server = || {
        let address = SocketAddr::from(([0; 4], 80));
        TcpListener::bind(address).unwrap();
        if !has_restarted() {
            assert_eq!(bind_without_reuse(address), 0);
            std::process::exit(1);
        }
        say(bind_without_reuse(address));
        sleep(5 * SECOND);
        say(bind_without_reuse(address));
    };
    assert_eq!(outcomes(&alone(|| sleep(20 * SECOND)).servers("server", 1, server)), ["0 0", "98 0"]);
}

#[test]
fn a_lookup_takes_time_and_may_fail() {
    let server = || {
        let began = Instant::now();
        "client:1".to_socket_addrs().unwrap();
        // A reading of the clock takes that long.
        say(began.elapsed() > Duration::from_micros(1));
        sleep(3 * SECOND);
        "localhost:1".to_socket_addrs().unwrap();
        say("client:1".to_socket_addrs().is_err_and(|error| error.to_string().contains("Temporary failure")));
    };
    assert_eq!(
        outcomes(&struck(server, "partition", "variant = 'dns_failure'\ntarget = 'server'")),
        ["false true", "true true"]
    );
}

#[test]
fn a_partition_may_make_a_host_unreachable() {
    let server = || {
        sleep(3 * SECOND);
        say(number(TcpStream::connect("other:1".to_socket_addrs().unwrap().next().unwrap())));
    };
    for (keys, error) in [("", libc::ECONNREFUSED), ("variant = 'unreachable'", libc::EHOSTUNREACH)] {
        assert_eq!(outcomes(&struck(server, "partition", keys).servers("other", 1, || ())), [error.to_string()]);
    }
}

#[test]
fn a_synchronous_write_covers_only_itself_and_syncfs_everything() {
    fn server<const SYNCS_ALL: bool>() {
        if has_restarted() {
            let bytes = fs::read("data").unwrap();
            return say([bytes.starts_with(b"other"), bytes.ends_with(b"own")]);
        }
        let [plain, synchronous] =
            [0, libc::O_DSYNC].map(|flags| File::options().write(true).custom_flags(flags).open("data").unwrap());
        synchronous.write_all_at(&[0; 9_003], 0).unwrap();
        plain.write_all_at(b"other", 0).unwrap();
        synchronous.write_all_at(b"own", 9_000).unwrap();
        if SYNCS_ALL {
            rustix::fs::syncfs(plain).unwrap();
        }
    }
    assert_eq!(outcomes(&struck(server::<false>, "power_loss", "")), ["[false, true]", "[true, true]"]);
    assert_eq!(outcomes(&struck(server::<true>, "power_loss", "")), ["[true, true]"]);
}

#[test]
fn a_disk_that_refuses_writes_shows_no_free_space() {
    let server = || {
        let file = File::create("data").unwrap();
        let has_room = || rustix::fs::statvfs("/").unwrap().f_bavail > 256;
        sleep(3 * SECOND);
        say((has_room(), number(file.write_all_at(&vec![0; 1 << 20], 0))));
        sleep(5 * SECOND);
        say(has_room());
    };
    assert_eq!(outcomes(&struck(server, "disk_full", "")), ["(false, 28) true"]);
}
