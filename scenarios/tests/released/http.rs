//! A minimal HTTP client, and a mock of the model provider behind the outbound gateway.

use super::sandbox::Reply;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::path::{Path, PathBuf};

const COMPLETION: &str = r#"{"model":"m","usage":{"prompt_tokens":10,"completion_tokens":5}}"#;

/// Sends a request that begins with `head`. With HTTP/1.0, the response is not chunked and ends with the connection.
pub fn send(address: &str, head: &str, body: &str) -> io::Result<Reply> {
    let mut stream = TcpStream::connect(address)?;
    stream.set_read_timeout(Some(super::TIMEOUT))?;
    stream.write_all(message(&format!("{head}\r\nhost: {address}"), body).as_bytes())?;
    let response = io::read_to_string(stream)?;
    let (head, body) = response.split_once("\r\n\r\n").ok_or(io::ErrorKind::UnexpectedEof)?;
    let status = head.split(' ').nth(1).and_then(|status| status.parse().ok()).ok_or(io::ErrorKind::InvalidData)?;
    Ok(Reply { status, body: body.to_owned(), ..Reply::default() })
}

/// Starts a server that replies with the file at the request's path in `replies`, or else with a fixed completion.
pub fn mock_model(replies: PathBuf) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    std::thread::spawn(move || listener.incoming().try_for_each(|stream| complete(&stream?, &replies)));
    address
}

fn complete(mut stream: &TcpStream, replies: &Path) -> io::Result<()> {
    let mut reader = BufReader::new(stream);
    let head: Vec<String> = reader.by_ref().lines().map_while(Result::ok).take_while(|line| !line.is_empty()).collect();
    let length = head.iter().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
    reader.read_exact(&mut vec![0; length.unwrap_or(0)])?;
    let path = head.first().and_then(|line| line.split(' ').nth(1)).unwrap_or_default();
    let body = std::fs::read_to_string(replies.join(path.trim_start_matches('/'))).unwrap_or(COMPLETION.to_owned());
    stream.write_all(message("HTTP/1.0 200 OK", &body).as_bytes())
}

fn message(head: &str, body: &str) -> String {
    format!("{head}\r\ncontent-type: application/json\r\ncontent-length: {}\r\n\r\n{body}", body.len())
}
