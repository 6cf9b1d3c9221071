//! The same programs on the loopback of Linux and of the simulator. They send only to ports that they hold.

use crate::conformance::{Notes, conform};
use socket2::{Domain, SockRef, Socket, TcpKeepalive, Type};
use std::io::{ErrorKind, IoSlice, IoSliceMut, Read, Write};
use std::mem::MaybeUninit;
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream, UdpSocket};
use std::os::fd::AsRawFd;
use std::os::unix::net::{UnixDatagram, UnixStream};
use std::path::Path;
use std::time::{Duration, Instant};
use tokio::io::{AsyncReadExt, AsyncWriteExt, Interest};

conform!(
    streams,
    half_close,
    resets,
    writing_to_a_closed_peer,
    binding,
    listeners,
    backlog,
    unconnected,
    connecting_without_blocking,
    timeouts,
    flags,
    options,
    back_pressure,
    ipv6,
    datagrams,
    connected_datagrams,
    pipes,
    stream_pairs,
    datagram_pairs,
    tokio_streams,
    tokio_readiness,
    tokio_signals,
);

const ANY_PORT: &str = "127.0.0.1:0";

/// Lets packets arrive.
fn settle() {
    std::thread::sleep(Duration::from_millis(60));
}

fn connected() -> (TcpStream, TcpStream) {
    let listener = TcpListener::bind(ANY_PORT).unwrap();
    (TcpStream::connect(listener.local_addr().unwrap()).unwrap(), listener.accept().unwrap().0)
}

fn tcp() -> Socket {
    Socket::new(Domain::IPV4, Type::STREAM, None).unwrap()
}

/// A socket that holds a port, and does not listen.
fn bound() -> (Socket, SocketAddr) {
    let socket = tcp();
    socket.bind(&ANY_PORT.parse::<SocketAddr>().unwrap().into()).unwrap();
    let address = socket.local_addr().unwrap().as_socket().unwrap();
    (socket, address)
}

fn text(mut from: impl Read, len: usize) -> std::io::Result<String> {
    let mut bytes = vec![0; len];
    from.read_exact(&mut bytes).map(|()| String::from_utf8(bytes).unwrap())
}

fn read(mut from: impl Read) -> std::io::Result<usize> {
    from.read(&mut [0; 64])
}

/// Bytes in which a shifted, lost or repeated part shows.
pub fn pattern(len: usize) -> Vec<u8> {
    (0..len as u32).map(|at| (at.wrapping_mul(0x9e37_79b9) >> 24) as u8).collect()
}

/// The events that hold now.
fn events(of: &impl AsRawFd) -> Vec<&'static str> {
    let (mut poll, mut events) = (mio::Poll::new().unwrap(), mio::Events::with_capacity(1));
    let both = mio::Interest::READABLE | mio::Interest::WRITABLE;
    poll.registry().register(&mut mio::unix::SourceFd(&of.as_raw_fd()), mio::Token(0), both).unwrap();
    poll.poll(&mut events, Some(Duration::ZERO)).unwrap();
    let Some(it) = events.iter().next() else { return Vec::new() };
    let holds = [it.is_readable(), it.is_writable(), it.is_read_closed(), it.is_write_closed(), it.is_error()];
    let names = ["readable", "writable", "read closed", "write closed", "error"];
    names.into_iter().zip(holds).filter_map(|(name, holds)| holds.then_some(name)).collect()
}

fn streams(_: &Path, notes: &mut Notes) {
    let (mut client, mut server) = connected();
    notes.value("ends", client.local_addr().unwrap() == server.peer_addr().unwrap());
    notes.value("other ends", client.peer_addr().unwrap() == server.local_addr().unwrap());
    notes.value("source", client.local_addr().unwrap().ip());
    notes.value("idle", events(&server));
    notes.result("write", client.write(b"one"));
    notes.result("write nothing", client.write(b""));
    notes.result("vectored", client.write_vectored(&[IoSlice::new(b"two"), IoSlice::new(b""), IoSlice::new(b"3")]));
    settle();
    notes.value("with data", events(&server));
    notes.value("unread", rustix::io::ioctl_fionread(&server));
    notes.result("read nothing", server.read(&mut []));
    notes.result("peek", server.peek(&mut [0; 64]));
    notes.result("read", text(&server, 5));
    let copy = client.try_clone().unwrap();
    drop(client);
    notes.result("a duplicate writes", (&copy).write(b"!"));
    drop(copy);
    notes.result("the rest", std::io::read_to_string(&server));
    notes.value("at the end", events(&server));
    notes.result("again", read(&server));
}

fn half_close(_: &Path, notes: &mut Notes) {
    let (mut client, mut server) = connected();
    client.write_all(b"question").unwrap();
    notes.result("shut", client.shutdown(Shutdown::Write));
    notes.result("write", client.write(b"more"));
    notes.result("request", std::io::read_to_string(&server));
    notes.value("events", [events(&client), events(&server)]);
    server.write_all(b"answer").unwrap();
    notes.result("shut too", server.shutdown(Shutdown::Write));
    notes.result("response", std::io::read_to_string(&client));
    settle();
    notes.value("events afterwards", [events(&client), events(&server)]);
    notes.result("shut again", server.shutdown(Shutdown::Both));
    notes.result("peer", server.peer_addr());
    notes.result("error", server.take_error());

    let (mut client, server) = connected();
    let reader = server.try_clone().unwrap();
    let reader = std::thread::spawn(move || read(reader));
    settle();
    notes.result("shut reading", server.shutdown(Shutdown::Read));
    notes.result("the reader wakes", reader.join().unwrap());
    client.write_all(b"x").unwrap();
    settle();
    notes.result("data still arrives", read(&server));
}

fn resets(_: &Path, notes: &mut Notes) {
    let (mut client, mut server) = connected();
    client.write_all(b"unread").unwrap();
    server.write_all(b"last").unwrap();
    settle();
    drop(server);
    settle();
    notes.value("events", events(&client));
    notes.result("what came before", text(&client, 4));
    notes.result("read", read(&client));
    notes.result("read again", read(&client));
    notes.result("write", client.write(b"x"));
    notes.result("peer", client.peer_addr());
    notes.result("shut", client.shutdown(Shutdown::Write));

    let (mut client, server) = connected();
    SockRef::from(&server).set_linger(Some(Duration::ZERO)).unwrap();
    drop(server);
    settle();
    notes.result("write after an abort", client.write(b"x"));
    notes.result("and again", client.write(b"x"));
    notes.value("events without the error", events(&client));
}

fn writing_to_a_closed_peer(_: &Path, notes: &mut Notes) {
    let (mut client, server) = connected();
    drop(server);
    settle();
    notes.result("first", client.write(b"x"));
    settle();
    notes.value("events", events(&client));
    notes.result("read", read(&client));
    notes.result("error", client.take_error().map(|error| error.map(|error| error.raw_os_error())));
    notes.result("second", client.write(b"x"));
}

fn binding(_: &Path, notes: &mut Notes) {
    let listener = TcpListener::bind(ANY_PORT).unwrap();
    let address = listener.local_addr().unwrap();
    notes.value("ephemeral", address.port() >= 1024);
    notes.result("taken", TcpListener::bind(address).map(drop));
    notes.result("another address", TcpListener::bind(("127.0.0.2", address.port())).map(drop));
    notes.result("twice", SockRef::from(&listener).bind(&ANY_PORT.parse::<SocketAddr>().unwrap().into()));
    let _open = (TcpStream::connect(address).unwrap(), listener.accept().unwrap());
    drop(listener);
    notes.result("beside its old connection", TcpListener::bind(address).map(drop));
    let (_held, address) = bound();
    notes.result("held without reuse", TcpListener::bind(address).map(drop));

    let (first, second) = (tcp(), tcp());
    for socket in [&first, &second] {
        socket.set_reuse_address(true).unwrap();
    }
    first.bind(&ANY_PORT.parse::<SocketAddr>().unwrap().into()).unwrap();
    notes.result("reused", second.bind(&first.local_addr().unwrap()));
    notes.result("one listens", first.listen(1));
    notes.result("the other does not", second.listen(1));
    for socket in [&first, &second] {
        socket.set_reuse_port(true).unwrap();
    }
    notes.result("unless they share the port", second.listen(1));
}

fn listeners(_: &Path, notes: &mut Notes) {
    let listener = TcpListener::bind(ANY_PORT).unwrap();
    let address = listener.local_addr().unwrap();
    listener.set_nonblocking(true).unwrap();
    notes.result("nobody", listener.accept().map(drop));
    notes.value("no events", events(&listener));
    let clients = [(); 3].map(|()| TcpStream::connect(address).unwrap());
    settle();
    notes.value("events", events(&listener));
    for client in &clients[..2] {
        notes.value("in order", listener.accept().unwrap().1 == client.local_addr().unwrap());
    }
    notes.result("read", read(&*SockRef::from(&listener)));
    drop(listener);
    notes.result("never accepted", read(&clients[2]));

    let listener = TcpListener::bind(ANY_PORT).unwrap();
    let copy = listener.try_clone().unwrap();
    let acceptor = std::thread::spawn(move || copy.accept().map(drop));
    settle();
    notes.result("shut", SockRef::from(&listener).shutdown(Shutdown::Both));
    notes.result("the acceptor wakes", acceptor.join().unwrap());
}

fn backlog(_: &Path, notes: &mut Notes) {
    let (listener, address) = bound();
    listener.listen(1).unwrap();
    let connect = || TcpStream::connect_timeout(&address, Duration::from_millis(300));
    let queued = [connect(), connect()];
    notes.value("queued", queued.each_ref().map(Result::is_ok));
    notes.result("one too many", connect().map(drop));
    let _accepted = listener.accept().unwrap();
    notes.result("room again", connect().map(drop));
}

fn unconnected(_: &Path, notes: &mut Notes) {
    let socket = tcp();
    notes.value("events", events(&socket));
    notes.value("name", socket.local_addr().unwrap().as_socket());
    notes.result("peer", socket.peer_addr().map(drop));
    notes.result("read", read(&socket));
    notes.result("write", socket.send_with_flags(b"x", libc::MSG_NOSIGNAL));
    notes.result("accept", socket.accept().map(drop));
    notes.result("shut", socket.shutdown(Shutdown::Both));
    let (deaf, address) = bound();
    notes.result("refused", socket.connect(&address.into()));
    deaf.listen(1).unwrap();
    notes.result("a second try", socket.connect(&address.into()));
    notes.result("a third", socket.connect(&address.into()));
    notes.result("listen", socket.listen(1));
    notes.result("a listener connects", deaf.connect(&address.into()));
}

fn connecting_without_blocking(_: &Path, notes: &mut Notes) {
    let (listener, address) = bound();
    for listens in [false, true] {
        if listens {
            listener.listen(1).unwrap();
        }
        let socket = tcp();
        socket.set_nonblocking(true).unwrap();
        notes.result("begins", socket.connect(&address.into()));
        settle();
        notes.value("events", events(&socket));
        notes.result("error", socket.take_error().map(|error| error.map(|error| error.raw_os_error())));
        notes.result("cleared", socket.take_error());
        notes.result("read", read(&socket));
        notes.result("asks again", socket.connect(&address.into()));
    }
}

fn timeouts(_: &Path, notes: &mut Notes) {
    let (mut client, server) = connected();
    let limit = Duration::from_millis(100);
    server.set_read_timeout(Some(limit)).unwrap();
    notes.result("kept", server.read_timeout());
    let began = Instant::now();
    notes.result("read", read(&server));
    notes.value("has waited", began.elapsed() >= limit / 2);
    client.set_write_timeout(Some(limit)).unwrap();
    notes.result("write", client.write_all(&vec![0; 32 << 20]));
    let listener = TcpListener::bind(ANY_PORT).unwrap();
    SockRef::from(&listener).set_read_timeout(Some(limit)).unwrap();
    notes.result("accept", listener.accept().map(drop));
}

fn flags(_: &Path, notes: &mut Notes) {
    let (mut client, server) = connected();
    let receive = |len, flags| SockRef::from(&server).recv_with_flags(&mut vec![MaybeUninit::uninit(); len], flags);
    notes.result("no wait", receive(4, libc::MSG_DONTWAIT));
    let writer = std::thread::spawn(move || {
        for part in ["ab", "cd", "efg"] {
            SockRef::from(&client).send_vectored(&[IoSlice::new(part.as_bytes())]).unwrap();
            settle();
        }
        client.write_all(b"h").unwrap();
    });
    notes.result("peek at all", receive(3, libc::MSG_PEEK | libc::MSG_WAITALL));
    notes.result("all", receive(5, libc::MSG_WAITALL));
    notes.result("all that there is", receive(9, libc::MSG_WAITALL));
    writer.join().unwrap();
}

fn options(_: &Path, notes: &mut Notes) {
    let (socket, address) = bound();
    let note = |notes: &mut Notes, socket: &Socket| {
        notes.result("no delay", socket.tcp_nodelay());
        notes.result("keepalive", socket.keepalive());
        notes.result("linger", socket.linger());
        notes.result("user timeout", socket.tcp_user_timeout());
        notes.result("write timeout", socket.write_timeout());
        notes.result("listens", socket.is_listener());
        notes.value("kind", (socket.domain().unwrap(), socket.r#type().unwrap(), socket.protocol().unwrap()));
    };
    note(notes, &socket);
    let keepalive = TcpKeepalive::new().with_time(Duration::from_secs(9)).with_interval(Duration::from_secs(2));
    socket.set_tcp_keepalive(&keepalive.with_retries(4)).unwrap();
    socket.set_tcp_nodelay(true).unwrap();
    socket.set_linger(Some(Duration::from_secs(3))).unwrap();
    socket.set_tcp_user_timeout(Some(Duration::from_secs(5))).unwrap();
    socket.set_ttl_v4(7).unwrap();
    notes.result("too long a life", socket.set_ttl_v4(256));
    notes.result("no probes", socket.set_tcp_keepalive(&TcpKeepalive::new().with_retries(0)));
    notes.result("of IPv6", socket.set_only_v6(true));
    for size in [1, 10_000] {
        socket.set_send_buffer_size(size).and(socket.set_recv_buffer_size(size)).unwrap();
        notes.value("buffers", [socket.send_buffer_size().unwrap(), socket.recv_buffer_size().unwrap()]);
    }
    socket.listen(1).unwrap();
    note(notes, &socket);
    let _client = TcpStream::connect(address).unwrap();
    let accepted = socket.accept().unwrap().0;
    note(notes, &accepted);
    notes.result("idle", accepted.tcp_keepalive_time());
    notes.result("probes", accepted.tcp_keepalive_retries());
    notes.result("time to live", accepted.ttl_v4());
    notes.result("of TCP", SockRef::from(&UdpSocket::bind(ANY_PORT).unwrap()).set_tcp_nodelay(true));
}

fn back_pressure(_: &Path, notes: &mut Notes) {
    let (mut client, mut server) = connected();
    let (data, mut written) = (pattern(16 << 20), 0);
    client.set_nonblocking(true).unwrap();
    for _ in 0..3 {
        while let Ok(count @ 1..) = client.write(&data[written..]) {
            written += count;
        }
        settle();
    }
    notes.value("buffered", (100_000..data.len()).contains(&written));
    client.set_nonblocking(false).unwrap();
    let reader = std::thread::spawn(move || {
        let mut all = Vec::new();
        server.read_to_end(&mut all).map(|_| all)
    });
    notes.value("a blocking write is whole", client.write(&data[written..]).unwrap() == data.len() - written);
    drop(client);
    notes.value("intact", reader.join().unwrap().unwrap() == data);
}

fn ipv6(_: &Path, notes: &mut Notes) {
    let listener = TcpListener::bind("[::1]:0").unwrap();
    let client = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
    notes.value("ends", [listener.accept().unwrap().1.ip(), client.peer_addr().unwrap().ip()]);
    notes.result("too late", SockRef::from(&listener).set_only_v6(true));

    let mapped = TcpListener::bind("[::ffff:127.0.0.1]:0").unwrap();
    let address = mapped.local_addr().unwrap();
    let client = TcpStream::connect(("127.0.0.1", address.port())).unwrap();
    notes.value("mapped", [address.ip(), mapped.accept().unwrap().1.ip(), client.peer_addr().unwrap().ip()]);
    notes.result("taken", TcpListener::bind(("127.0.0.1", address.port())).map(drop));
    notes.value("to a mapped address", TcpStream::connect(address).unwrap().local_addr().unwrap().ip());
    let only = Socket::new(Domain::IPV6, Type::STREAM, None).unwrap();
    only.set_only_v6(true).unwrap();
    notes.result("only IPv6 binds", only.bind(&"[::ffff:127.0.0.1]:0".parse::<SocketAddr>().unwrap().into()));
    notes.result("only IPv6 connects", only.connect(&address.into()));
    notes.result("another family", tcp().connect(&listener.local_addr().unwrap().into()));
}

fn datagrams(_: &Path, notes: &mut Notes) {
    let [sender, receiver] = [(); 2].map(|()| UdpSocket::bind(ANY_PORT).unwrap());
    let to = receiver.local_addr().unwrap();
    notes.result("taken", UdpSocket::bind(to).map(drop));
    notes.result("no destination", sender.send(b"x"));
    notes.result("too long", sender.send_to(&vec![0; 65_508], to));
    for len in [5, 0, 9, 65_507] {
        notes.result("send", sender.send_to(&pattern(len), to));
        settle();
    }
    let mut buffer = [0; 7];
    notes.value("unread", rustix::io::ioctl_fionread(&receiver));
    notes.result("peek", receiver.peek(&mut buffer));
    for _ in 0..3 {
        let (count, from) = receiver.recv_from(&mut buffer).unwrap();
        notes.value("received", (&buffer[..count], from == sender.local_addr().unwrap()));
    }
    let (socket, mut room) = (SockRef::from(&receiver), [MaybeUninit::uninit(); 4]);
    notes.result("its length", socket.recv_with_flags(&mut room, libc::MSG_PEEK | libc::MSG_TRUNC));
    let (count, flags, from) = socket.recv_from_vectored(&mut [socket2::MaybeUninitSlice::new(&mut room)]).unwrap();
    notes.value("a message", (count, flags.is_truncated(), from.as_socket() == sender.local_addr().ok()));
    receiver.set_nonblocking(true).unwrap();
    notes.result("no more", receiver.recv(&mut buffer));
    socket.set_recv_buffer_size(50_000).unwrap();
    for _ in 0..1_000 {
        assert_eq!(sender.send_to(&[0; 1_000], to).unwrap(), 1_000);
    }
    settle();
    notes
        .value("some are dropped", (10..200).contains(&std::iter::from_fn(|| receiver.recv(&mut buffer).ok()).count()));
}

fn connected_datagrams(_: &Path, notes: &mut Notes) {
    let [first, second, stranger] = [(); 3].map(|()| UdpSocket::bind(ANY_PORT).unwrap());
    notes.result("no peer", first.peer_addr());
    first.connect(second.local_addr().unwrap()).unwrap();
    notes.value("peer", first.peer_addr().unwrap() == second.local_addr().unwrap());
    notes.result("send", first.send(b"abc"));
    notes.result("receive", second.recv(&mut [0; 9]));
    // For all but its peer, the port of `first` is closed.
    notes.result("unconnected", stranger.send_to(b"x", first.local_addr().unwrap()));
    settle();
    notes.value("nobody notices", [events(&first), events(&stranger)]);
    stranger.connect(first.local_addr().unwrap()).unwrap();
    notes.result("connected", stranger.send(b"x"));
    notes.result("refused", stranger.recv(&mut [0; 9]));
    notes.result("once", stranger.send(b"x"));
    settle();
    notes.value("events", events(&stranger));
    notes.result("the next send", stranger.send(b"x"));
    notes.result("listen", SockRef::from(&first).listen(1));
}

fn pipes(_: &Path, notes: &mut Notes) {
    let (mut reader, mut writer) = std::io::pipe().unwrap();
    notes.value("empty", [events(&reader), events(&writer)]);
    notes.result("no socket", SockRef::from(&reader).local_addr().map(drop));
    notes.value("wrong ends", (rustix::io::write(&reader, b"x"), rustix::io::read(&writer, &mut [0; 1])));
    notes.result("write", writer.write(b"abcde"));
    let (mut first, mut second) = ([0; 2], [0; 9]);
    notes.result("read", reader.read_vectored(&mut [IoSliceMut::new(&mut first), IoSliceMut::new(&mut second)]));
    notes.value("parts", (first, second));
    rustix::io::ioctl_fionbio(&writer, true).unwrap();
    notes.result("fills", writer.write(&vec![0; 100_000]));
    notes.result("full", writer.write(b"x"));
    notes.value("events when full", [events(&reader), events(&writer)]);
    rustix::io::ioctl_fionbio(&writer, false).unwrap();
    let writing = std::thread::spawn(move || writer.write(&vec![1; 300_000]));
    notes.result("all", reader.read_to_end(&mut Vec::new()));
    notes.result("written", writing.join().unwrap());
    notes.value("without a writer", events(&reader));
    let (_, mut writer) = std::io::pipe().unwrap();
    notes.value("without a reader", events(&writer));
    notes.result("broken", writer.write(b"x"));
}

fn stream_pairs(_: &Path, notes: &mut Notes) {
    let (mut left, mut right) = UnixStream::pair().unwrap();
    notes.value("unnamed", [left.local_addr().unwrap().is_unnamed(), left.peer_addr().unwrap().is_unnamed()]);
    left.write_all(b"ab").and(left.write_all(b"cd")).unwrap();
    notes.result("joined", read(&right));
    left.shutdown(Shutdown::Write).unwrap();
    notes.value("half shut", [events(&left), events(&right)]);
    notes.result("end", read(&right));
    notes.result("write", left.write(b"x"));
    notes.result("the other way", right.write(b"unread"));
    drop(left);
    notes.value("reset", events(&right));
    notes.result("read", read(&right));
    notes.result("read again", read(&right));
    notes.result("broken", right.write(b"x"));

    let (mut left, right) = UnixStream::pair().unwrap();
    left.set_nonblocking(true).unwrap();
    notes.result("empty", read(&left));
    notes.result("fills", left.write_all(&vec![0; 32 << 20]));
    notes.value("full", [events(&left), events(&right)]);
}

fn datagram_pairs(_: &Path, notes: &mut Notes) {
    let (left, right) = UnixDatagram::pair().unwrap();
    for message in ["abcdef", "", "gh"] {
        notes.result("send", left.send(message.as_bytes()));
    }
    for _ in 0..3 {
        notes.result("receive", right.recv(&mut [0; 4]));
    }
    right.set_nonblocking(true).unwrap();
    notes.result("no more", right.recv(&mut [0; 4]));
    drop(right);
    notes.result("closed", left.send(b"x"));
}

fn block_on<T>(main: impl Future<Output = T>) -> T {
    tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(main)
}

fn tokio_streams(_: &Path, notes: &mut Notes) {
    block_on(async {
        let (_deaf, address) = bound();
        notes.result("refused", tokio::net::TcpStream::connect(address).await.map(drop));
        let listener = tokio::net::TcpListener::bind(ANY_PORT).await.unwrap();
        let (socket, data) = (tokio::net::TcpSocket::new_v4().unwrap(), pattern(1 << 20));
        socket.set_send_buffer_size(20_000).unwrap();
        let (mut reader, mut writer) = socket.connect(listener.local_addr().unwrap()).await.unwrap().into_split();
        let mut server = listener.accept().await.unwrap().0;
        let echo = tokio::spawn(async move {
            let (mut reader, mut writer) = server.split();
            tokio::io::copy(&mut reader, &mut writer).await
        });
        let sent = data.clone();
        tokio::spawn(async move { writer.write_all(&sent).await });
        let mut all = Vec::new();
        notes.result("read", reader.read_to_end(&mut all).await);
        notes.result("echoed", echo.await.unwrap());
        notes.value("intact", all == data);
    });
}

fn tokio_readiness(_: &Path, notes: &mut Notes) {
    block_on(async {
        let listener = tokio::net::TcpListener::bind(ANY_PORT).await.unwrap();
        let client = tokio::net::TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let server = listener.accept().await.unwrap().0;
        notes.value("nothing", client.try_read(&mut [0; 1]).is_err_and(|it| it.kind() == ErrorKind::WouldBlock));
        notes.value("waits", tokio::time::timeout(Duration::from_millis(30), client.readable()).await.is_err());
        drop(server);
        notes.result("closed", client.ready(Interest::READABLE).await.map(|ready| ready.is_read_closed()));
        let udp = tokio::net::UdpSocket::bind(ANY_PORT).await.unwrap();
        udp.send_to(b"to itself", udp.local_addr().unwrap()).await.unwrap();
        notes.result("a datagram", udp.recv(&mut [0; 64]).await);
    });
}

fn tokio_signals(_: &Path, notes: &mut Notes) {
    use tokio::signal::unix::{SignalKind, signal};
    block_on(async {
        let mut resizes = signal(SignalKind::window_change()).unwrap();
        notes.value("none comes", tokio::time::timeout(Duration::from_millis(10), resizes.recv()).await.is_err());
    });
}
