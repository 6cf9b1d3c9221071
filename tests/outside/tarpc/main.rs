//! tarpc promises each call its own response, or an error by its deadline. The server learns that deadline.

use futures_util::future::join_all;
use judges::work::{operation, size};
#[cfg(not(feature = "older"))]
use std::time::Instant as Clock;
#[cfg(feature = "older")]
use std::time::SystemTime as Clock;
use std::time::{Duration, SystemTime};
use stormproof::actor::config;
use stormproof::hosted::{Result, Sim, choose, client, steps};
use tarpc::context::{self, Context};
use tarpc::serde_transport::Transport;
use tarpc::server::{BaseChannel, Channel as _};
use tarpc::tokio_serde::formats::Json;
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{Instant, sleep, timeout};

/// For late timers.
const SLACK: Duration = Duration::from_secs(1);

/// The text of the request, and the time that was left until its deadline.
type Echo = (String, Duration);
type Channel = tarpc::client::Channel<String, Echo>;

async fn echo(context: Context, text: String) -> Echo {
    let left = context.deadline.duration_since(Clock::now());
    #[cfg(feature = "older")]
    let left = left.unwrap_or_default();
    sleep(Duration::from_millis(choose([0, 10, 500]))).await;
    (text, left)
}

async fn server() -> Result {
    let listener = TcpListener::bind("0.0.0.0:80").await?;
    loop {
        let transport = Transport::from((listener.accept().await?.0, Json::default()));
        let config = tarpc::server::Config { pending_response_buffer: choose([100, 1, 2]) };
        let channel = BaseChannel::<String, Echo, _>::new(config, transport);
        #[cfg(feature = "older")]
        tokio::spawn(channel.execute(echo));
        #[cfg(not(feature = "older"))]
        tokio::spawn(futures_util::StreamExt::for_each_concurrent(
            channel.execute(tarpc::server::serve(|context, text| async move { Ok(echo(context, text).await) })),
            None,
            |response| response,
        ));
    }
}

config! {
    struct Caller {
        requests: u64 = share(),
        index: u64 = index(),
        calls: usize = count(2, 1..=1_000, "the most calls at a time"),
        in_flight: usize = count(1_000, 1..=1_000, "the most calls that the client sends before it has a response"),
        queue: usize = count(100, 1..=1_000, "calls that may wait to be sent"),
        text_bytes: usize = bytes(100, 0..=1 << 22, "the longest request"),
        deadline: Duration = millis(10_000, 1..=600_000, "the time for a call; it doubles with each attempt"),
        may_fail: bool = flag(true, "whether the scenario has faults that excuse an error"),
    }
}

async fn caller(caller: Caller) {
    let mut channel = connect(&caller).await;
    let mut steps = steps(caller.requests);
    while let Some(step) = steps.next_async().await {
        let text = |nth| format!("{}.{nth}{}", step.id, "x".repeat(size(caller.text_bytes)));
        let texts: Vec<String> = (0..=choose(0..caller.calls)).map(text).collect();
        let patience = choose([None, None, None, Some(Duration::from_millis(5))]);
        step.describe(format_args!("make {} calls{}", texts.len(), patience.map_or("", |_| ", and cancel them")));
        let attempts = async {
            let mut time = caller.deadline;
            while join_all(texts.iter().map(|text| call(&caller, &channel, text, time))).await.contains(&false) {
                time = (2 * time).min(caller.deadline.max(Duration::from_secs(60)));
                channel = connect(&caller).await;
            }
        };
        operation(caller.index, &step, timeout(patience.unwrap_or(Duration::MAX), attempts)).await.ok();
    }
}

/// Returns whether it has succeeded.
async fn call(caller: &Caller, channel: &Channel, text: &str, time: Duration) -> bool {
    let (began, wall) = (Instant::now(), SystemTime::now());
    let mut context = context::current();
    context.deadline = Clock::now() + time;
    #[cfg(feature = "older")]
    let response = channel.call(context, "echo", text.to_owned());
    #[cfg(not(feature = "older"))]
    let response = channel.call(context, text.to_owned());
    let response = timeout(time + SLACK, response).await;
    // A deadline on the caller's own wall clock moves when that clock is set.
    let was_set = !wall.elapsed().is_ok_and(|elapsed| elapsed.abs_diff(began.elapsed()) < SLACK / 2);
    let has_moved = cfg!(feature = "older") && was_set;
    assert!(response.is_ok() || has_moved, "a call outlasts its deadline");
    let (echoed, left) = match response {
        Ok(Ok(echo)) => echo,
        _ if caller.may_fail => return false,
        Ok(Err(error)) => panic!("a call failed on a healthy network: {error}"),
        Err(_) => panic!("a call outlasts its deadline"),
    };
    assert!(echoed == text, "a call got the response to another");
    assert!(
        left.abs_diff(time) < began.elapsed() + SLACK || has_moved,
        "the server has another deadline than the caller"
    );
    true
}

async fn connect(caller: &Caller) -> Channel {
    let mut config = tarpc::client::Config::default();
    config.max_in_flight_requests = caller.in_flight;
    config.pending_request_buffer = caller.queue;
    loop {
        if let Ok(stream) = TcpStream::connect("server:80").await {
            return tarpc::client::new(config, Transport::from((stream, Json::default()))).spawn();
        }
        sleep(Duration::from_millis(100)).await;
    }
}

fn main() -> std::process::ExitCode {
    let caller = client("caller", "makes several calls at a time, and repeats those that fail", caller);
    stormproof::main(&Sim::new().server("server", server).nodes(1, caller).registry())
}
