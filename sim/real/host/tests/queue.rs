//! The client of the work queue against a real NATS server. It builds in a fraction of the time that the sweeps over such
//! a queue need, which are in `scenarios/tests/queue.rs`.

#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "the test starts a process of this machine")]

use host::gateway::nats::Queue;
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::time::{Duration, Instant};

const DEADLINE: Duration = Duration::from_secs(60);

/// It is killed when it is dropped.
struct Server(Child);

impl Server {
    /// `None` if this machine has none.
    fn start(port: u16, store: &Path) -> Option<Server> {
        let spawn = |program| {
            let mut command = Command::new(program);
            command.args(["-a", "127.0.0.1", "-p", &port.to_string(), "-js", "-sd"]).arg(store);
            command.stderr(Stdio::null()).spawn().ok()
        };
        let server = ["nats-server", "/usr/sbin/nats-server"].into_iter().find_map(spawn).map(Server)?;
        let start = Instant::now();
        while TcpStream::connect(("127.0.0.1", port)).is_err() {
            assert!(start.elapsed() < DEADLINE, "nats-server does not listen");
            std::thread::sleep(Duration::from_millis(20));
        }
        Some(server)
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.0.kill().and_then(|()| self.0.wait());
    }
}

#[test]
fn a_task_goes_from_one_client_to_another_and_its_result_comes_back() {
    let store = tempfile::tempdir().unwrap();
    let port = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port();
    let Some(_server) = Server::start(port, store.path()) else {
        return skip::because("there is no nats-server on this machine; `make tools` installs it");
    };
    let connect = || Arc::new(Queue::connect(&format!("nats://127.0.0.1:{port}")).unwrap());
    let (collector, worker) = (connect(), connect());
    collector.open("batch", "header").unwrap();
    collector.submit("batch", 7, b"seeds").unwrap();
    assert_eq!(worker.batches().unwrap(), ["batch"]);
    assert_eq!(worker.header("batch").unwrap().as_deref(), Some("header"));

    let take = |wait| worker.take("batch", wait).unwrap();
    take(DEADLINE).expect("the task is there").give_back();
    let task = take(DEADLINE).expect("it has come back");
    assert_eq!((task.delivery, &task.body[..]), (2, &b"seeds"[..]));
    task.complete(b"verdicts").unwrap();
    assert!(take(Duration::from_millis(100)).is_none());

    let posted = collector.next_result("batch", 0).unwrap().expect("the result is stored");
    assert_eq!((posted.number, &posted.body[..]), (7, &b"verdicts"[..]));
    collector.close("batch", false).unwrap();
    assert_eq!(collector.batches().unwrap(), [""; 0]);
}
