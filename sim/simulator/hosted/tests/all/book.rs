//! The first test of the book's chapter, which quotes it.

use facade::hosted::Sim;
use kernel::FaultKind;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{sleep, timeout};

#[test]
fn a_client_outlasts_crashes_and_partitions() {
    Sim::new()
        .server("server", || async {
            let listener = TcpListener::bind("0.0.0.0:80").await?;
            loop {
                listener.accept().await?.0.write_u8(7).await?;
            }
        })
        .client("client", || async {
            let ask = || async { TcpStream::connect("server:80").await?.read_u8().await };
            let mut answers = Vec::new();
            while answers.len() < 10 {
                if let Ok(Ok(answer)) = timeout(Duration::from_secs(1), ask()).await {
                    answers.push(answer);
                }
                sleep(Duration::from_secs(1)).await;
            }
            assert_eq!(answers, [7; 10]);
            Ok(())
        })
        .faults([FaultKind::ProcessCrash, FaultKind::Partition])
        .seeds(0..100)
        .run();
}
