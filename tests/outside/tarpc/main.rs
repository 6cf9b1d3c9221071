//! tarpc promises each call its own response, or an error by its deadline of ten seconds.

use std::time::Duration;
use stormproof::hosted::{Result, Sim, choose, client, steps};
use stormproof::prelude::config;
use tarpc::client::Channel;
use tarpc::context;
use tarpc::serde_transport::Transport;
use tarpc::server::{BaseChannel, Channel as _};
use tarpc::tokio_serde::formats::Json;
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{sleep, timeout};

/// The deadline, and a second for the timers.
const TIMEOUT: Duration = Duration::from_secs(11);

async fn negate(number: u64) -> u64 {
    sleep(Duration::from_millis(choose([0, 10, 500]))).await;
    !number
}

async fn server() -> Result {
    let listener = TcpListener::bind("0.0.0.0:80").await?;
    loop {
        let transport = Transport::from((listener.accept().await?.0, Json::default()));
        let channel = BaseChannel::<u64, u64, _>::with_defaults(transport);
        #[cfg(feature = "older")]
        tokio::spawn(channel.execute(|_, number| negate(number)));
        #[cfg(not(feature = "older"))]
        tokio::spawn(futures_util::StreamExt::for_each_concurrent(
            channel.execute(tarpc::server::serve(|_, number| async move { Ok(negate(number).await) })),
            None,
            |response| response,
        ));
    }
}

config! {
    struct Caller {
        requests: u64 = share(),
        may_fail: bool = flag(true, "whether the scenario has faults that excuse an error"),
    }
}

async fn caller(caller: Caller) -> Result {
    let mut channel = connect().await;
    let mut steps = steps(caller.requests);
    while let Some(step) = steps.next_async().await {
        step.describe("make two calls");
        let round = step.id;
        let (first, second) = tokio::join!(call(&channel, 2 * round), call(&channel, 2 * round + 1));
        if let Err(error) = first.and(second) {
            assert!(caller.may_fail, "a call failed on a healthy network: {error}");
            channel = connect().await;
        }
    }
    Ok(())
}

async fn call(channel: &Channel<u64, u64>, number: u64) -> Result {
    #[cfg(feature = "older")]
    let response = channel.call(context::current(), "negate", number);
    #[cfg(not(feature = "older"))]
    let response = channel.call(context::current(), number);
    let response = timeout(TIMEOUT, response).await.expect("a call ends by its deadline")?;
    assert!(response == !number, "a call got the response to another");
    Ok(())
}

async fn connect() -> Channel<u64, u64> {
    loop {
        if let Ok(stream) = TcpStream::connect("server:80").await {
            let transport = Transport::from((stream, Json::default()));
            return tarpc::client::new(tarpc::client::Config::default(), transport).spawn();
        }
        sleep(Duration::from_millis(100)).await;
    }
}

fn main() -> std::process::ExitCode {
    let caller = client("caller", "makes two calls at a time", caller);
    stormproof::main(&Sim::new().server("server", server).nodes(1, caller).registry())
}
