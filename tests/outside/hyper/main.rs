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
use std::convert::Infallible;
use std::io::{self, ErrorKind};
use std::time::Duration;
use stormproof::hosted::{Result, Sim, choose, client, steps};
use stormproof::prelude::config;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::sleep;

const CHUNK_BYTES: usize = 16_384;

fn content(len: usize) -> Vec<u8> {
    let period: Vec<u8> = (0..=250).collect();
    let mut bytes = period.repeat(len / period.len() + 1);
    bytes.truncate(len);
    bytes
}

#[tokio::main]
async fn server() -> Result {
    let listener = TcpListener::bind("0.0.0.0:80").await?;
    loop {
        let stream = TokioIo::new(listener.accept().await?.0);
        let mut builder = http1::Builder::new();
        builder.half_close(true).writev(choose([true, false]));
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
    let (sender, mut chunks) = tokio::sync::mpsc::channel(1);
    tokio::spawn(async move {
        for chunk in body.chunks(CHUNK_BYTES) {
            sender.send(body.slice_ref(chunk)).await.ok();
        }
    });
    let frames = stream::poll_fn(move |context| chunks.poll_recv(context)).map(|chunk| Ok(Frame::data(chunk)));
    Ok(Response::new(StreamBody::new(frames).boxed_unsync()))
}

config! {
    struct Share {
        requests: u64 = share(),
    }
}

async fn fetch(share: Share) -> Result {
    let mut idle = None;
    let mut steps = steps(share.requests);
    while let Some(step) = steps.next_async().await {
        let mut stream = match idle.take() {
            Some(stream) => stream,
            None => connect().await,
        };
        let (len, sent) = (choose([0, 100, 20_000, 300_000]), content(choose([0, 0, 10, 20_000])));
        let (closes, is_ignored) = (choose([true, false]), !sent.is_empty() && choose([true, false]));
        let shuts_down = choose([true, false, false]);
        let mut head = format!("POST /{len} HTTP/1.1\r\nhost: server\r\ncontent-length: {}\r\n", sent.len());
        head += if closes { "connection: close\r\n" } else { "" };
        head += if is_ignored { "ignore-body: 1\r\n" } else { "" };
        step.describe(format_args!("{head:?}{}", if shuts_down { ", then shut down" } else { "" }));
        let exchange = async {
            stream.write_all(&[head.as_bytes(), b"\r\n", &sent].concat()).await?;
            if shuts_down {
                stream.shutdown().await?;
            }
            sleep(Duration::from_millis(choose([0, 200]))).await;
            read_body(&mut stream).await
        };
        match exchange.await {
            // TCP resets a connection that is closed with unread data, and drops the rest of the response.
            Err(error) if is_ignored && error.kind() != ErrorKind::UnexpectedEof => {}
            Err(error) => return Err(format!("the response is incomplete: {error}").into()),
            Ok(body) => assert!(body == content(len), "the response has other bytes than were sent"),
        }
        idle = Some(stream).filter(|_| !closes && !shuts_down && !is_ignored);
    }
    Ok(())
}

async fn connect() -> BufReader<TcpStream> {
    loop {
        match TcpStream::connect("server:80").await {
            Ok(stream) => return BufReader::new(stream),
            Err(_) => sleep(Duration::from_millis(100)).await,
        }
    }
}

async fn read_body(stream: &mut BufReader<TcpStream>) -> io::Result<Vec<u8>> {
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

async fn read_line(stream: &mut BufReader<TcpStream>) -> io::Result<String> {
    let mut line = String::new();
    stream.read_line(&mut line).await?;
    Ok(line.strip_suffix("\r\n").ok_or(ErrorKind::UnexpectedEof)?.to_owned())
}

fn main() -> std::process::ExitCode {
    let fetcher = client("fetcher", "sends requests of many shapes", fetch);
    stormproof::main(&Sim::new().servers("server", 1, server).nodes(1, fetcher).registry())
}
