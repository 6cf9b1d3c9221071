//! Sockets between nodes, under the simulator's faults.

use crate::harness::{said, say};
use hosted::Sim;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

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

#[test]
fn a_client_reaches_a_server() {
    let sim = Sim::new().server("server", echo).client("client", || async {
        let mut stream = TcpStream::connect("server:80").await?;
        stream.write_all(b"hello").await?;
        stream.shutdown().await?;
        let mut text = String::new();
        stream.read_to_string(&mut text).await?;
        say(text);
        Ok(())
    });
    (0..50).for_each(|seed| assert_eq!(said(&sim, seed), ["\"hello\""]));
}
