//! A client of the shop. It writes its own HTTP to keep the build short; reqwest and hyper run in the simulator too.

use std::io;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};

const TIMEOUT: Duration = Duration::from_millis(500);
const FIRST_PAUSE: Duration = Duration::from_millis(50);
const LONGEST_PAUSE: Duration = Duration::from_secs(2);

/// Repeats the order until the shop at `address` confirms it.
pub async fn place(address: &str, order: u64) {
    let mut pause = FIRST_PAUSE;
    loop {
        // After a timeout or an error the order may be booked or not. The shop recognises a retry.
        if let Ok(Ok(is_confirmed)) = timeout(TIMEOUT, post(address, order)).await
            && is_confirmed
        {
            break;
        }
        sleep(pause).await;
        pause = LONGEST_PAUSE.min(2 * pause);
    }
    tracing::info!(fact = "shop.confirmed", order);
}

/// Whether the shop confirmed the order.
async fn post(address: &str, order: u64) -> io::Result<bool> {
    let mut stream = TcpStream::connect(address).await?;
    let request = format!("POST /orders/{order} HTTP/1.1\r\nhost: {address}\r\nconnection: close\r\n\r\n");
    stream.write_all(request.as_bytes()).await?;
    let mut status = [0; 12];
    stream.read_exact(&mut status).await?;
    Ok(&status == b"HTTP/1.1 200")
}
