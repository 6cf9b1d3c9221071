//! A program has the limits that it is told, and none of those of actors.

#![allow(unsafe_code, reason = "only the C library has `setrlimit` and `sysconf`")]

use crate::harness::{alone, ended, said, say};
use facade::hosted::Sim;
use std::fs::{self, File};
use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream, UdpSocket};
use std::sync::Barrier;
use std::thread::{self, sleep};
use std::time::Duration;

fn allow_descriptors(count: u64) {
    // SAFETY: the pointer is to one `rlimit`.
    assert_eq!(unsafe { libc::setrlimit(libc::RLIMIT_NOFILE, &libc::rlimit { rlim_cur: count, rlim_max: count }) }, 0);
}

#[test]
fn a_program_opens_as_many_files_and_sockets_as_it_is_told() {
    fn program() {
        allow_descriptors(2_000);
        // SAFETY: it takes a number.
        say(unsafe { libc::sysconf(libc::_SC_OPEN_MAX) });
        say(Vec::from_iter((0..).map_while(|name: u32| File::create(name.to_string()).ok())).len());
        let mut sockets = Vec::from_iter(std::iter::from_fn(|| UdpSocket::bind("0.0.0.0:0").ok()));
        sockets.pop();
        say(fs::read_dir("/proc/self/fd").unwrap().count());
    }
    assert_eq!(said(&alone(program), 0), ["2000", "1997", "2000"]);
}

#[test]
fn a_program_has_thousands_of_threads() {
    fn program() {
        let barrier = Barrier::new(3_000);
        thread::scope(|scope| {
            for _ in 0..3_000 {
                scope.spawn(|| barrier.wait());
            }
        });
        say(fs::read_to_string("/proc/sys/kernel/threads-max").unwrap().trim());
    }
    assert_eq!(said(&alone(program), 0), ["\"4096\""]);
}

#[test]
fn the_limits_of_a_host_drop_no_packet_of_a_program() {
    let sim = Sim::new().servers("server", 1, || {
        let socket = UdpSocket::bind("0.0.0.0:9").unwrap();
        let mut streams = Vec::from_iter(TcpListener::bind("0.0.0.0:80").unwrap().incoming().take(50));
        say(socket.recv(&mut vec![0; 65_536]).unwrap());
        say(streams.iter_mut().map(|it| it.as_mut().unwrap().read(&mut [0]).unwrap()).sum::<usize>());
    });
    let sim = sim.clients("client", 1, || {
        sleep(Duration::from_millis(100));
        let streams = Vec::from_iter((0..50).map(|_| TcpStream::connect("server:80").unwrap()));
        sleep(Duration::from_secs(2));
        UdpSocket::bind("0.0.0.0:0").unwrap().send_to(&vec![0; 65_507], "server:9").unwrap();
        for mut stream in &streams {
            stream.write_all(b"!").unwrap();
        }
        sleep(Duration::from_secs(5));
    });
    let sim = sim.with(
        "host = { message_bytes = 1024, mailbox = 4 }
        swarm.faults = false
        network.codec_sample = 1
        fault = [{ kind = 'pause', at = '2s', lasts = '2s', target = 'server' }]",
    );
    assert_eq!(said(&sim, 0), ["65507", "50"]);
    assert!(ended(&sim, 0).history.iter().all(|seen| seen.mark.kind != "system.overflow"));
}
