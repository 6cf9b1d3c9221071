//! hyper's HTTP/1 server promises each request its whole response, however the client sends and reads.
//!
//! The client speaks HTTP itself, so that it can also do what hyper's own would not.

use futures_util::stream::{self, StreamExt};
use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{BodyExt, Full, StreamBody};
use hyper::body::{Bytes, Frame, Incoming};
use hyper::server::conn::http1;
use hyper::{Request, Response};
use hyper_util::rt::TokioIo;
use judges::work::{content, operation, size, within};
use std::convert::Infallible;
use std::io::{self, ErrorKind};
use std::time::Duration;
use stormproof::actor::config;
use stormproof::hosted::{Result, Sim, Step, choose, client, steps};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::sleep;

/// Far more than the faults and the largest response need.
const EXCHANGE_MAX: Duration = Duration::from_secs(200);

#[tokio::main]
async fn server() -> Result {
    let listener = TcpListener::bind("0.0.0.0:80").await?;
    loop {
        let stream = TokioIo::new(listener.accept().await?.0);
        let mut builder = http1::Builder::new();
        builder.half_close(true).writev(choose([true, false])).max_buf_size(choose([1 << 19, 1 << 13, 1 << 16]));
        tokio::spawn(builder.serve_connection(stream, hyper::service::service_fn(respond)));
    }
}

/// The path is the length of the response.
async fn respond(request: Request<Incoming>) -> hyper::Result<Response<UnsyncBoxBody<Bytes, Infallible>>> {
    let body = Bytes::from(content(request.uri().path()[1..].parse().expect("the path is a number")));
    if !request.headers().contains_key("ignore-body") {
        let sent = request.into_body().collect().await?.to_bytes();
        assert!(sent == content(sent.len()), "the request has other bytes than were sent");
    }
    if choose([true, false]) {
        return Ok(Response::new(Full::new(body).boxed_unsync()));
    }
    let (sender, mut chunks) = tokio::sync::mpsc::channel(choose([1, 2, 32]));
    let chunk_bytes = body.len() / choose([1, 2, 5, 20]) + 1;
    let pause = choose([None, None, Some(Duration::from_millis(10))]);
    let produce = async move {
        for chunk in body.chunks(chunk_bytes) {
            sender.send(body.slice_ref(chunk)).await.ok();
            if let Some(pause) = pause {
                sleep(pause).await;
            }
        }
    };
    if choose([true, false]) {
        tokio::spawn(produce);
    } else {
        tokio::task::spawn_blocking(|| tokio::runtime::Handle::current().block_on(produce));
    }
    let frames = stream::poll_fn(move |context| chunks.poll_recv(context)).map(|chunk| Ok(Frame::data(chunk)));
    Ok(Response::new(StreamBody::new(frames).boxed_unsync()))
}

config! {
    struct Fetcher {
        requests: u64 = share(),
        index: u64 = index(),
        request_bytes: usize = bytes(20_000, 0..=1 << 24, "the longest body of a request"),
        response_bytes: usize = bytes(300_000, 0..=1 << 24, "the longest body of a response"),
        pause: Duration = millis(200, 0..=10_000, "how long it may wait before it reads a response"),
    }
}

async fn fetch(fetcher: Fetcher) -> Result {
    let mut idle = None;
    let mut steps = steps(fetcher.requests);
    while let Some(step) = steps.next_async().await {
        let mut stream = match idle.take() {
            Some(stream) => stream,
            None => connect().await,
        };
        let exchange = within(EXCHANGE_MAX, "a response", exchange(&mut stream, &fetcher, &step));
        idle = operation(fetcher.index, &step, exchange).await?.then_some(stream);
    }
    Ok(())
}

/// Returns whether the connection can be used again.
async fn exchange(stream: &mut Connection, fetcher: &Fetcher, step: &Step) -> Result<bool> {
    let len = size(fetcher.response_bytes);
    let sent = content(choose([0, 1]) * size(fetcher.request_bytes));
    let closes = choose([false, false, true]);
    let is_ignored = !sent.is_empty() && choose([false, true]);
    let shuts_down = choose([false, false, true]);
    let pipelined = if closes || is_ignored { 1 } else { choose([1, 1, 2, 3]) };
    let mut head = format!("POST /{len} HTTP/1.1\r\nhost: server\r\n");
    head += if closes { "connection: close\r\n" } else { "" };
    head += if is_ignored { "ignore-body: 1\r\n" } else { "" };
    head += choose(["", "", "expect: 100-continue\r\n"]);
    let body = if choose([false, true]) {
        head += "transfer-encoding: chunked\r\n";
        chunked(&sent)
    } else {
        head += &format!("content-length: {}\r\n", sent.len());
        sent
    };
    step.describe(format_args!("{pipelined} of {head:?}{}", if shuts_down { ", then shut down" } else { "" }));
    let pause = fetcher.pause * choose([0, 1]);
    let write = async {
        stream.writer.write_all(&[head.as_bytes(), b"\r\n", &body].concat().repeat(pipelined)).await?;
        if shuts_down { stream.writer.shutdown().await } else { Ok(()) }
    };
    let read = async {
        sleep(pause).await;
        for _ in 0..pipelined {
            assert!(
                read_body(&mut stream.reader).await? == content(len),
                "the response has other bytes than were sent"
            );
        }
        Ok(())
    };
    match tokio::try_join!(write, read) {
        // TCP resets a connection that is closed with unread data, and drops the rest of the response.
        Err(error) if is_ignored && error.kind() != ErrorKind::UnexpectedEof => Ok(false),
        Err(error) => Err(format!("the response is incomplete: {error}").into()),
        Ok(_) => Ok(!closes && !shuts_down && !is_ignored),
    }
}

fn chunked(body: &[u8]) -> Vec<u8> {
    let mut bytes = Vec::new();
    for chunk in body.chunks(body.len() / choose([1, 2, 9]) + 1) {
        bytes.extend([format!("{:x}\r\n", chunk.len()).as_bytes(), chunk, b"\r\n"].concat());
    }
    bytes.extend(choose(["0\r\n\r\n", "0\r\nchecksum: 1\r\n\r\n"]).bytes());
    bytes
}

struct Connection {
    reader: BufReader<OwnedReadHalf>,
    writer: OwnedWriteHalf,
}

async fn connect() -> Connection {
    loop {
        match TcpStream::connect("server:80").await.map(TcpStream::into_split) {
            Ok((reader, writer)) => return Connection { reader: BufReader::new(reader), writer },
            Err(_) => sleep(Duration::from_millis(100)).await,
        }
    }
}

async fn read_body(stream: &mut BufReader<OwnedReadHalf>) -> io::Result<Vec<u8>> {
    let mut status = read_line(stream).await?;
    if status == "HTTP/1.1 100 Continue" {
        assert_eq!(read_line(stream).await?, "", "an interim response has no headers");
        status = read_line(stream).await?;
    }
    assert_eq!(status, "HTTP/1.1 200 OK");
    let mut content_length = None;
    while let Some(line) = Some(read_line(stream).await?).filter(|line| !line.is_empty()) {
        content_length = content_length.or(line.strip_prefix("content-length: ").and_then(|len| len.parse().ok()));
    }
    let mut body = vec![0; content_length.unwrap_or(0)];
    stream.read_exact(&mut body).await?;
    if content_length.is_some() {
        return Ok(body);
    }
    loop {
        let mut chunk = vec![0; usize::from_str_radix(&read_line(stream).await?, 16).expect("a chunk has a length")];
        stream.read_exact(&mut chunk).await?;
        assert_eq!(read_line(stream).await?, "", "a chunk ends its line");
        if chunk.is_empty() {
            return Ok(body);
        }
        body.extend(chunk);
    }
}

async fn read_line(stream: &mut BufReader<OwnedReadHalf>) -> io::Result<String> {
    let mut line = String::new();
    stream.read_line(&mut line).await?;
    Ok(line.strip_suffix("\r\n").ok_or(ErrorKind::UnexpectedEof)?.to_owned())
}

fn main() -> std::process::ExitCode {
    let fetcher = client("fetcher", "sends requests of many shapes", fetch);
    stormproof::main(&Sim::new().servers("server", 1, server).nodes(1, fetcher).registry())
}
