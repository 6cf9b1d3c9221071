//! Unix sockets with names.

use crate::conformance::{Notes, conform};
use crate::disk::{has_restarted, number, outcomes, struck};
use crate::harness::say;
use socket2::{Domain, SockAddr, SockRef, Socket, Type};
use std::fs;
use std::io::{Read, Write};
use std::os::linux::net::SocketAddrExt;
use std::os::unix::fs::FileTypeExt;
use std::os::unix::net::{SocketAddr, UnixDatagram, UnixListener, UnixStream};
use std::path::Path;

conform!(streams, datagrams, abstract_names, full_queues_wake_their_senders, credentials_under_tokio);

fn streams(folder: &Path, notes: &mut Notes) {
    let [path, moved] = ["s", "m"].map(|name| folder.join(name));
    let connect = |path: &Path| UnixStream::connect(path).map(drop);
    notes.result("absent", connect(&path));
    notes.result("no socket", connect(folder));
    let listener = UnixListener::bind(&path).unwrap();
    notes.value("type", path.metadata().unwrap().file_type().is_socket());
    notes.result("open", fs::read(&path));
    notes.result("other type", UnixDatagram::unbound().unwrap().connect(&path));
    let mut client = UnixStream::connect(&path).unwrap();
    client.write_all(b"early").unwrap();
    notes.value("peer", client.peer_addr().unwrap().as_pathname() == Some(&path));
    drop(client);
    let (accepted, address) = listener.accept().unwrap();
    notes.value("names", (address, accepted.local_addr().unwrap().as_pathname() == Some(&path)));
    notes.result("data", std::io::read_to_string(accepted));
    fs::rename(&path, &moved).unwrap();
    let mut unaccepted = UnixStream::connect(&moved).unwrap();
    drop(listener);
    notes.result("unaccepted", unaccepted.read(&mut [0]));
    notes.result("stale", connect(&moved));
    notes.result("in use", UnixListener::bind(&moved).map(drop));
    let mut fresh = Socket::new(Domain::UNIX, Type::STREAM, None).unwrap();
    notes.value(
        "fresh",
        [number(fresh.read(&mut [0])), number(fresh.send(b"x")), number(fresh.listen(1)), number(fresh.peer_addr())],
    );
}

fn datagrams(folder: &Path, notes: &mut Notes) {
    let [a, b] = ["a", "b"].map(|name| UnixDatagram::bind(folder.join(name)).unwrap());
    let unnamed = UnixDatagram::unbound().unwrap();
    notes.result("no peer", unnamed.send(b"x"));
    for sender in [&b, &unnamed] {
        sender.send_to(b"abc", folder.join("a")).unwrap();
        let (count, from) = a.recv_from(&mut [0; 9]).unwrap();
        notes.value("from", (count, from.as_pathname().map(Path::file_name)));
    }
    a.connect(folder.join("b")).unwrap();
    notes.result("stranger", unnamed.send_to(b"x", folder.join("a")));
    notes.result("connected", a.send(b"x"));
    drop(b);
    notes.result("closed", a.send(b"x"));
}

fn abstract_names(folder: &Path, notes: &mut Notes) {
    let name = folder.as_os_str().as_encoded_bytes();
    let address = SocketAddr::from_abstract_name(name).unwrap();
    let listener = UnixListener::bind_addr(&address).unwrap();
    notes.result("in use", UnixListener::bind_addr(&address).map(drop));
    let client = UnixStream::connect_addr(&address).unwrap();
    notes.value("peer", client.peer_addr().unwrap().as_abstract_name() == Some(name));
    let _accepted = listener.accept().unwrap();
    drop(listener);
    notes.result("gone", UnixStream::connect_addr(&address).map(drop));
    notes.result("free", UnixListener::bind_addr(&address).map(drop));
}

fn full_queues_wake_their_senders(folder: &Path, notes: &mut Notes) {
    let [stream, datagram] = ["s", "d"].map(|name| folder.join(name));
    let listener = UnixListener::bind(&stream).unwrap();
    SockRef::from(&listener).listen(0).unwrap();
    let receiver = UnixDatagram::bind(&datagram).unwrap();
    for _ in 0..2 {
        let socket = Socket::new(Domain::UNIX, Type::STREAM.nonblocking(), None).unwrap();
        notes.result("connect", socket.connect(&SockAddr::unix(&stream).unwrap()));
    }
    std::thread::scope(|scope| {
        scope.spawn(|| UnixStream::connect(&stream).unwrap());
        scope.spawn(|| {
            let sender = UnixDatagram::unbound().unwrap();
            for _ in 0..50 {
                sender.send_to(&[0; 20_000], &datagram).unwrap();
            }
        });
        std::thread::sleep(std::time::Duration::from_millis(10));
        notes.value("accepted", listener.incoming().take(2).flatten().count());
        notes.value("received", (0..50).map(|_| receiver.recv(&mut [0]).unwrap()).sum::<usize>());
    });
}

fn credentials_under_tokio(folder: &Path, notes: &mut Notes) {
    tokio::runtime::Builder::new_current_thread().enable_io().build().unwrap().block_on(async {
        let listener = tokio::net::UnixListener::bind(folder.join("s")).unwrap();
        let client = tokio::spawn(tokio::net::UnixStream::connect(folder.join("s")));
        for stream in [listener.accept().await.unwrap().0, client.await.unwrap().unwrap()] {
            let peer = stream.peer_cred().unwrap();
            notes.value(
                "peer",
                [peer.pid() == Some(std::process::id() as i32), peer.uid() == rustix::process::getuid().as_raw()],
            );
        }
    });
}

#[test]
fn the_file_outlasts_a_crash() {
    let server = || {
        if has_restarted() {
            say([number(UnixStream::connect("socket")), number(UnixListener::bind("socket"))]);
            assert!(fs::metadata("socket").unwrap().file_type().is_socket());
            fs::remove_file("socket").unwrap();
        }
        UnixListener::bind("socket").unwrap().accept().unwrap();
    };
    assert_eq!(
        outcomes(&struck(server, "process_crash", "")),
        [format!("{:?}", [libc::ECONNREFUSED, libc::EADDRINUSE])]
    );
}
