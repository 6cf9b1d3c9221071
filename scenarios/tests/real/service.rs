//! Runs the routing service as operators do, from an empty folder, and kills, pauses and restarts its nodes while clients
//! write, read and watch. `make kills` also checks how long the clients wait.

use crate::running::Running;
use host::ReservedPort;
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::ops::Deref;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};
use stormproof_systems::consensus;

const MEMBERS: [&str; 3] = ["rcs-0", "rcs-1", "rcs-2"];
/// Nothing takes longer unless it hangs.
const TIMEOUT: Duration = Duration::from_secs(30);
/// How long a node stays away. A client that waits for it would wait this long.
const OUTAGE: Duration = Duration::from_secs(2);

/// The members of a routing service, and where they serve their metrics.
struct Setup {
    running: Running,
    metrics: Vec<ReservedPort>,
}

impl Deref for Setup {
    type Target = Running;
    fn deref(&self) -> &Running {
        &self.running
    }
}

impl Setup {
    fn start(test: &str) -> Setup {
        let metrics: Vec<ReservedPort> = MEMBERS.iter().map(|_| ReservedPort::on_loopback().unwrap()).collect();
        let lines = MEMBERS.iter().zip(&metrics).map(|(node, port)| format!("{node} = \"{}\"\n", port.address()));
        let running = Running::start(test, &MEMBERS, &format!("[metrics]\n{}", lines.collect::<String>()));
        Setup { running, metrics }
    }

    /// Whether a node leads. It does not if it does not answer.
    fn leads(&self, node: usize) -> bool {
        let metrics = get(self.metrics[node].address(), "/metrics").unwrap_or_default();
        metrics.lines().any(|line| line.starts_with("rcs_leader 1"))
    }

    fn leader(&self) -> usize {
        until("a leader", || (0..MEMBERS.len()).find(|&node| self.leads(node)))
    }

    fn wait_until_ready(&self) {
        until("a ready cluster", || {
            self.command(&["cluster", "status"]).output().unwrap().status.success().then_some(())
        });
    }
}

/// The answer to a GET request; `None` if there is none soon.
fn get(address: SocketAddr, path: &str) -> Option<String> {
    let limit = Duration::from_millis(50);
    let mut stream = TcpStream::connect_timeout(&address, limit).ok()?;
    stream.set_read_timeout(Some(limit)).unwrap();
    write!(stream, "GET {path} HTTP/1.1\r\nHost: test\r\nConnection: close\r\n\r\n").ok()?;
    let mut answer = String::new();
    stream.read_to_string(&mut answer).ok()?;
    Some(answer)
}

#[track_caller]
pub fn until<T>(what: &str, mut look: impl FnMut() -> Option<T>) -> T {
    let started = Instant::now();
    loop {
        if let Some(found) = look() {
            return found;
        }
        assert!(started.elapsed() < TIMEOUT, "{what} did not come");
        std::thread::sleep(Duration::from_millis(2));
    }
}

/// The longest waits of a writer, a reader and a watcher who go on without a pause, in microseconds.
#[derive(Default)]
struct Waits([AtomicU64; 3]);

impl Waits {
    fn start(cluster: &Path) -> Arc<Waits> {
        let waits = Arc::new(Waits::default());
        let cluster = consensus::real::Cluster::read(cluster).unwrap();
        let client = || consensus::real::blocking::Client::new(&cluster, TIMEOUT).unwrap();
        let (writer, reader) = (client(), client());
        let mut watch = client().watch(consensus::real::Keys::One(b"key".as_slice().into()), 1);
        waits.repeat(0, move || writer.put("key", "value").is_ok());
        waits.repeat(1, move || reader.get("key").is_ok());
        waits.repeat(2, move || watch.next().is_some_and(|changes| changes.is_ok()));
        waits
    }

    /// Repeats a request until it fails, which it does when the cluster is gone.
    fn repeat(self: &Arc<Self>, which: usize, mut request: impl FnMut() -> bool + Send + 'static) {
        let waits = Arc::clone(self);
        std::thread::spawn(move || {
            let mut began = Instant::now();
            while request() {
                waits.0[which].fetch_max(began.elapsed().as_micros() as u64, Ordering::Relaxed);
                std::thread::sleep(Duration::from_millis(2));
                began = Instant::now();
            }
        });
    }

    /// The longest waits since the last call, after one more request of each.
    fn take(&self) -> [Duration; 3] {
        self.0.each_ref().map(|longest| {
            let longest = || Some(longest.swap(0, Ordering::Relaxed)).filter(|&waited| waited > 0);
            Duration::from_micros(longest().unwrap_or_else(|| until("an answer", longest)))
        })
    }
}

#[test]
fn clients_go_on_whichever_node_is_killed_paused_or_restarted() {
    let number = |name: &str| std::env::var(name).ok().map(|text| text.parse::<u64>().unwrap());
    let rounds = number("STORMPROOF_OUTAGES").unwrap_or(1);
    let limit = number("STORMPROOF_OUTAGE_MAX").map_or(TIMEOUT, Duration::from_millis);
    let setup = Setup::start("survivors");
    let waits = Waits::start(&setup.folder.join("cluster.toml"));
    let mut late = Vec::new();
    println!("longest waits in ms      write   read  watch");
    let mut outage = |what: &str, inject: &dyn Fn()| {
        waits.take();
        inject();
        let longest = waits.take();
        let [write, read, watch] = longest.map(|wait| wait.as_millis());
        println!("{what:24} {write:5}  {read:5}  {watch:5}");
        late.extend(longest.iter().any(|&wait| wait > limit).then(|| what.to_owned()));
        setup.wait_until_ready();
    };
    for _ in 0..rounds {
        for (who, offset) in [("leader", 0), ("follower", 1)] {
            let victim = || format!("rcs-{}", (setup.leader() + offset) % MEMBERS.len());
            outage(&format!("{who} killed"), &|| {
                setup.check(&["cluster", "kill", &victim()], 0);
                std::thread::sleep(OUTAGE);
                setup.check(&["cluster", "up"], 0);
            });
            outage(&format!("{who} paused"), &|| {
                let paused = victim();
                setup.check(&["cluster", "kill", &paused, "--signal", "stop"], 0);
                std::thread::sleep(OUTAGE);
                setup.check(&["cluster", "kill", &paused, "--signal", "cont"], 0);
            });
        }
        outage("one after the other", &|| drop(setup.check(&["cluster", "restart"], 0)));
    }
    assert_eq!(late, Vec::<String>::new(), "clients waited longer than {limit:?}");
    setup.check(&["cluster", "down"], 0);
    assert!(setup.check(&["cluster", "status"], 1).contains("not ready: rcs-0, rcs-1, rcs-2"));
}

#[test]
fn a_traced_write_is_logged_by_every_process_that_took_part() {
    let setup = Setup::start("traced");
    let said = setup.check(&["rcs", "put", "key", "value", "--trace"], 0);
    let number = said.split_whitespace().last().unwrap();
    let steps = || setup.check(&["cluster", "logs", "--grep", number], 0);
    until("three durable copies", || {
        let synced = |node| steps().contains(&format!("sent consensus.wal/2.answer process=\"rcs-{node}/log\""));
        (0..MEMBERS.len()).all(synced).then_some(())
    });
    let answered = steps().lines().filter(|step| step.contains("sent rcs.request/2.answer")).count();
    assert!(answered > 0, "the client was answered");
}

/// The text of all source files below a folder.
fn sources(folder: &Path, into: &mut String) {
    for entry in std::fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            sources(&path, into);
        } else if path.extension().is_some_and(|end| end == "rs") && !path.ends_with("metrics.rs") {
            into.push_str(&std::fs::read_to_string(path).unwrap());
        }
    }
}

#[test]
fn every_metric_reads_facts_that_some_actor_emits() {
    let mut text = String::new();
    sources(&Path::new(env!("CARGO_MANIFEST_DIR")).join("../actors"), &mut text);
    sources(&Path::new(env!("CARGO_MANIFEST_DIR")).join("../sim/actor/log/src"), &mut text);
    // A long fact is wrapped after its parenthesis.
    text.retain(|letter| !letter.is_whitespace());
    let catalog = scenarios::services();
    for role in &catalog.metrics {
        assert!(catalog.roles.iter().any(|known| known.name == role.role), "no role {}", role.role);
        for metric in role.metrics {
            let unknown = metric.kinds().into_iter().find(|kind| {
                // Written with `mark!`, or declared with `facts!`.
                !text.contains(&format!("mark!(\"{kind}\"")) && !text.contains(&format!("}}=\"{kind}\""))
            });
            assert_eq!(unknown, None, "{} reads facts that nobody emits", metric.name);
        }
    }
}

/// Without that bucket, Prometheus computes no quantile.
#[test]
fn a_histogram_ends_with_an_infinite_bucket() {
    let setup = Setup::start("histogram");
    let scrape = || get(setup.metrics[0].address(), "/metrics");
    let metrics = until("the histogram", || scrape().filter(|text| text.contains("host_fsync_seconds_bucket")));
    assert!(metrics.contains("host_fsync_seconds_bucket{le=\"+Inf\""), "{metrics}");
}
