//! A cluster as it runs in production: with certificates, watched, and recorded.

use crate::running::Running;
use contract::codec::{self, Frame};
use contract::{ProcessId, Protocol};
use host::ReservedPort;
use host::tls::Credentials;
use serde_json::Value;
use std::assert_matches;
use std::fs::{self, Permissions};
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::os::unix::fs::PermissionsExt;
use std::time::Duration;
use stormproof::node;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

const NODES: [&str; 5] = ["rcs-0", "rcs-1", "rcs-2", "edge-0", "primary-0"];
/// The length of a TLS alert, which is all that a stranger may get.
const ALERT: usize = 7;

struct Secured {
    running: Running,
    cluster: node::Cluster,
    _ports: [ReservedPort; 5],
}

impl Secured {
    fn prepare(name: &str) -> Secured {
        let ports = NODES.map(|_| ReservedPort::on_loopback().unwrap());
        let metrics: String =
            NODES.iter().zip(&ports).map(|(node, it)| format!("{node} = \"{}\"\n", it.address())).collect();
        let running = Running::prepare(name, &NODES, &format!("[metrics]\n{metrics}"));
        assert!(running.check(&["certs"], 2).contains("write tls = "));
        let file = running.folder.join("cluster.toml");
        fs::write(&file, format!("tls = \"certs\"\n{}", fs::read_to_string(&file).unwrap())).unwrap();
        running.check(&["certs", "--client", "shop=edge"], 0);
        Secured { cluster: node::Cluster::load(&file, &scenarios::services()).unwrap(), running, _ports: ports }
    }

    fn node(&self) -> &node::Node {
        &self.cluster.nodes[self.cluster.index_of("rcs-0").unwrap()]
    }

    fn credentials(&self, holder: &str) -> Credentials {
        Credentials::load(self.cluster.tls.as_ref().unwrap(), &self.cluster.name, holder).unwrap()
    }

    /// What `rcs-1/member` says first to `rcs-0/member`.
    fn greeting(&self) -> Vec<u8> {
        let id = |name| ProcessId(self.cluster.plan.processes.iter().position(|it| it.name == name).unwrap() as u32);
        let (body, mut bytes) = (codec::encode(&(self.cluster.number(), 1_u32)).unwrap(), Vec::new());
        let protocol = Protocol::of("host.greeting/1");
        Frame { from: id("rcs-1/member"), to: id("rcs-0/member"), protocol, body }.write(&mut bytes).unwrap();
        bytes
    }

    fn metrics(&self, holder: &str) -> String {
        let request = b"GET /metrics HTTP/1.0\r\n\r\n";
        String::from_utf8(over_tls(&self.credentials(holder), "rcs-0", self.node().metrics.unwrap(), request, 1 << 20))
            .unwrap()
    }

    /// Waits until `rcs-0` has counted so many connections that ended that way.
    #[track_caller]
    fn counts(&self, end: &str, least: u64) {
        let start = format!("net_events_total{{kind=\"end_{end}\"}} ");
        let count = || self.metrics("metrics").lines().find_map(|line| line.strip_prefix(&start)?.parse::<u64>().ok());
        let mut looks = (0..300).inspect(|_| std::thread::sleep(Duration::from_millis(100)));
        assert!(looks.any(|_| count() >= Some(least)), "{end}: {:?}", count());
    }
}

/// Says something to `node`, and returns the answer, or its first `most` bytes.
fn over_tls(credentials: &Credentials, node: &str, address: SocketAddr, bytes: &[u8], most: u64) -> Vec<u8> {
    let mut answer = Vec::new();
    let _ = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(async {
        let mut stream = credentials.connect(node, tokio::net::TcpStream::connect(address).await?).await?;
        stream.write_all(bytes).await?;
        stream.take(most).read_to_end(&mut answer).await
    });
    answer
}

/// Sends bytes as they are, and returns what comes until the other end closes.
fn raw(address: SocketAddr, bytes: &[u8]) -> Vec<u8> {
    let (mut stream, mut answer) = (TcpStream::connect(address).unwrap(), Vec::new());
    let _ = stream.write_all(bytes);
    let _ = stream.read_to_end(&mut answer);
    answer
}

/// Passes one connection on to `to`, and returns all that its client sent.
fn tapped(to: SocketAddr, client: impl FnOnce(SocketAddr) + Send) -> Vec<u8> {
    let (tap, mut sent, mut part) = (TcpListener::bind("127.0.0.1:0").unwrap(), Vec::new(), [0; 4096]);
    std::thread::scope(|scope| {
        scope.spawn(|| client(tap.local_addr().unwrap()));
        let (mut near, mut far) = (tap.accept().unwrap().0, TcpStream::connect(to).unwrap());
        let mut back = (far.try_clone().unwrap(), near.try_clone().unwrap());
        scope.spawn(move || std::io::copy(&mut back.0, &mut back.1));
        while let Ok(read @ 1..) = near.read(&mut part) {
            sent.extend_from_slice(&part[..read]);
            let _ = far.write_all(&part[..read]);
        }
        let _ = far.shutdown(std::net::Shutdown::Both);
    });
    sent
}

#[test]
fn a_stranger_on_the_port_learns_nothing_and_locks_nobody_out() {
    let secured = Secured::prepare("strangers");
    let (running, address, greeting) = (&secured.running, secured.node().address, secured.greeting());
    running.check(&["cluster", "up"], 0);
    let huge = [&[22, 3, 3, 0xff, 0xff][..], &[1; 1 << 20]].concat();
    let peer = secured.credentials("rcs-1");
    let wrong_name = tapped(address, |tap| assert!(over_tls(&peer, "rcs-2", tap, &greeting, 1).is_empty()));
    for bytes in [&b"GET / HTTP/1.1\r\n\r\n"[..], &[0xa5; 3_000], &greeting, &huge, &wrong_name] {
        assert!(raw(address, bytes).len() <= ALERT, "{:?}", &bytes[..8]);
    }
    assert!(raw(secured.node().metrics.unwrap(), b"GET /metrics HTTP/1.0\r\n\r\n").len() <= ALERT);
    let session = tapped(address, |tap| assert_eq!(over_tls(&peer, "rcs-0", tap, &greeting, 2), b"SP"));
    assert!(!session.windows(greeting.len()).any(|part| part == greeting), "it is encrypted");
    raw(address, &session);
    secured.counts("tls", 7);

    let silent: Vec<TcpStream> = (0..400).map(|_| TcpStream::connect(address).unwrap()).collect();
    assert_eq!(over_tls(&peer, "rcs-0", address, &greeting, 2), b"SP", "a peer gets in");
    running.check(&["rcs", "put", "key", "value"], 0);
    secured.counts("crowded", 100);
    // A byte now and then does not keep a handshake open.
    let mut slow = TcpStream::connect(address).unwrap();
    let mut bytes = session[..150].iter().inspect(|_| std::thread::sleep(Duration::from_millis(200)));
    assert!(bytes.any(|byte| slow.write_all(&[*byte]).is_err()));
    assert!(silent.iter().all(|mut stream| !matches!(stream.read(&mut [0]), Ok(1))), "all are closed without a word");
    let log = running.check(&["cluster", "logs", "rcs-0", "-n", "1000", "--grep", "accepted connection"], 0);
    assert!((1..30).contains(&log.lines().count()), "{log}");
    assert!(running.check(&["top"], 0).contains("5 of 5 nodes are ready"));
}

#[test]
fn a_certificate_gives_only_the_rights_that_it_names() {
    let secured = Secured::prepare("rights");
    let (running, address, greeting) = (&secured.running, secured.node().address, secured.greeting());
    running.check(&["cluster", "up"], 0);
    for holder in ["rcs-1", "rcs-2", "edge-0", "client"] {
        let answer = over_tls(&secured.credentials(holder), "rcs-0", address, &greeting, 1);
        assert_eq!(!answer.is_empty(), holder == "rcs-1", "{holder} greets as rcs-1");
    }
    secured.counts("forbidden", 3);
    assert_eq!(secured.metrics("shop"), "");
    let as_shop = |args: &[&str]| running.command(args).env("STORMPROOF_IDENTITY", "shop").output().unwrap();
    assert!(as_shop(&["edge", "put", "record"]).status.success());
    let refused = String::from_utf8(as_shop(&["rcs", "put", "a", "b", "--deadline", "6"]).stderr).unwrap();
    assert!(refused.contains("lacks its role"), "{refused}");

    // The same names from another authority, whose holder trusts both.
    let (ours, theirs) = (running.folder.join("certs"), running.folder.join("theirs"));
    node::certs::issue(&theirs, &node::certs::holders(&secured.cluster, &[]).unwrap(), 1).unwrap();
    fs::write(theirs.join("ca.pem"), [&ours, &theirs].map(|it| fs::read(it.join("ca.pem")).unwrap()).concat()).unwrap();
    assert!(
        over_tls(&Credentials::load(&theirs, "rights", "rcs-1").unwrap(), "rcs-0", address, &greeting, 1).is_empty()
    );
    secured.counts("tls", 1);
}

#[test]
fn the_end_of_a_certificate_is_announced_in_time() {
    let secured = Secured::prepare("expiry");
    let (running, certs) = (&secured.running, secured.cluster.tls.as_ref().unwrap());
    let days_left = || {
        let metrics = secured.metrics("metrics");
        let left = metrics.lines().find_map(|line| line.strip_prefix("host_certificate_left_seconds "));
        (left.unwrap().parse::<f64>().unwrap() / 86_400.0).round()
    };
    running.expect("cluster up", 0, "is ready");
    assert!(!running.expect("cluster status", 0, "up").contains("certificate"));
    assert_eq!(days_left(), 3_650.0);
    running.expect("cluster down", 0, "");

    fs::remove_dir_all(certs).unwrap();
    running.expect("certs --days 20", 0, "valid for 20 days");
    running.expect("cluster up", 0, "is ready");
    let status = running.expect("cluster status", 0, "rcs-2, this client expires within 20 days, at 20");
    assert!(status.contains("issue new certificates"), "{status}");
    running.expect("cluster logs rcs-0 --grep certificate", 0, "expires within 20 days");
    assert_eq!(days_left(), 20.0);
}

#[test]
fn keys_are_private_and_never_quoted() {
    let Secured { running, .. } = &Secured::prepare("keys");
    let (path, start) = (|name| running.folder.join(name), || running.check(&["node", "--node", "rcs-0"], 22));
    assert!(running.check(&["certs"], 2).contains("never overwritten"));
    fs::copy(path("certs/rcs-1.key"), path("certs/rcs-0.key")).unwrap();
    assert!(start().contains("cannot be used with its key"));
    fs::copy(path("certs/rcs-1.pem"), path("certs/rcs-0.pem")).unwrap();
    assert!(start().contains("issue one for the DNS name rcs-0.keys"));
    fs::write(path("certs/rcs-0.key"), "-----BEGIN hunter2\n").unwrap();
    assert!(start().ends_with("rcs-0.key must hold a private key as PEM, without a password\n"));
    let modes =
        ["certs", "certs/client.key", "data/rcs-0"].map(|it| path(it).metadata().unwrap().permissions().mode() & 0o777);
    assert_eq!(modes, [0o700, 0o600, 0o700]);
    fs::set_permissions(path("certs/rcs-0.key"), Permissions::from_mode(0o644)).unwrap();
    assert!(start().contains("chmod 600"));
}

#[test]
fn metrics_reach_a_collector_whose_password_is_not_logged() {
    let (running, collector) = (Running::prepare("otlp", &["rcs-0"], ""), TcpListener::bind("127.0.0.1:0").unwrap());
    let mut up = running.command(&["cluster", "up"]);
    up.env("OTEL_EXPORTER_OTLP_ENDPOINT", format!("http://{}", collector.local_addr().unwrap()));
    up.envs([
        ("OTEL_EXPORTER_OTLP_HEADERS", "api-key=a%20hunter2"),
        ("OTEL_METRIC_EXPORT_INTERVAL", "50"),
        ("RUST_LOG", "trace"),
    ]);
    assert!(up.output().unwrap().status.success());
    // It hangs up on each export, which must not be the last one.
    let leads = collector.incoming().take(100).any(|stream| {
        let mut stream = BufReader::new(stream.unwrap());
        let head: Vec<String> = (&mut stream).lines().map(Result::unwrap).take_while(|line| !line.is_empty()).collect();
        assert!(
            head[0].starts_with("POST /v1/metrics ") && head.contains(&"api-key: a hunter2".to_owned()),
            "{head:?}"
        );
        let body: Value = serde_json::Deserializer::from_reader(stream).into_iter().next().unwrap().unwrap();
        let metrics = body["resourceMetrics"][0]["scopeMetrics"][0]["metrics"].as_array().unwrap();
        metrics.iter().any(|it| it["name"] == "rcs_leader" && it["gauge"]["dataPoints"][0]["asDouble"] == 1.0)
    });
    let log = running.check(&["cluster", "logs", "-n", "100000"], 0);
    assert!(leads && log.contains("does not take the metrics") && !log.contains("hunter2"), "{log}");
}

#[test]
fn what_nodes_record_is_replayed_and_judged() {
    let running = Running::prepare("recorded", &NODES, "");
    let judge = |code| running.check(&["judge", "--oracles", "leadership,agreement,custody"], code);
    for round in ["first", "second"] {
        running.check(&["cluster", "up", "--record"], 0);
        running.check(&["rcs", "put", "round", round], 0);
        running.check(&["edge", "put", round], 0);
        assert!(judge(0).contains("no violation"));
        running.check(&[&["cluster", "kill"][..], &NODES].concat(), 0);
    }
    running.expect("judge --oracles exactly_once", 6, "needs the operations of clients");
    let folder = |node| running.folder.join(format!("data/{node}/recordings"));
    let files = NODES.into_iter().flat_map(|node| folder(node).read_dir().unwrap()).map(|entry| entry.unwrap().path());
    for file in files.filter(|file| file.extension().unwrap() == "recording") {
        assert!(running.check(&["replay", file.to_str().unwrap()], 0).contains("matches the recording"));
    }
    let shown = running.check(&["replay", "data/rcs-0/recordings/member-2.recording", "--until", "2", "--trace"], 0);
    assert!(shown.contains("send to") && shown.contains("rcs-0/member: 2 events"), "{shown}");

    // Another member says that it was elected for the same term.
    let facts = NODES[..3].iter().map(|node| fs::read_to_string(folder(node).join("member-1.marks")).unwrap());
    let elected = facts.collect::<String>().lines().find(|line| line.contains("leader.elected")).unwrap().to_owned();
    let mut rival: Value = serde_json::from_str(&elected).unwrap();
    rival["process"] = 99.into();
    fs::write(folder("rcs-0").join("rival.marks"), format!("{rival}\n")).unwrap();
    assert!(judge(1).contains("VIOLATED  leadership/"));
    fs::remove_file(folder("rcs-0").join("rival.marks")).unwrap();
    fs::remove_file(folder("rcs-0").join("member-1.marks")).unwrap();
    assert!(judge(2).contains("rcs-0/member are missing"));
}

#[test]
fn a_scenario_is_compared_with_its_real_run_under_faults_of_disks_and_clocks() {
    let running = Running::prepare("compared", &[], "");
    let kinds = [
        "disk_error",
        "fsync_failure",
        "read_only",
        "short_io",
        "slow_disk",
        "hung_disk",
        "slow_machine",
        "clock_drift",
    ];
    let fault =
        |kind| format!("[[fault]]\nkind = \"{kind}\"\ntarget = \"edge\"\nevery = \"100ms..1s\"\nlasts = \"200ms\"\n");
    let head = "title = \"t\"\nnodes = { edge = 1, primary = 1 }\nlimits = { requests = 300, safety = \"5s\" }\n\
        swarm = { faults = false, knobs = false, safety = false }\nexpect.oracles = [\"custody\", \"convergence\"]\n\
        [[workload]]\nname = \"ingest\"\n";
    fs::write(running.folder.join("it.toml"), head.to_owned() + &kinds.map(fault).concat()).unwrap();
    let output = running.command(&["compare", "it.toml", "--json", "--out", "it.html"]).output().unwrap();
    // In so short a time, some fault may meet nobody.
    assert_matches!(output.status.code(), Some(0 | 6), "{output:?}");
    let report: Value = serde_json::from_slice(&output.stdout).unwrap();
    runner::outputs::check("compare", &report.to_string()).unwrap();
    let [simulated, _, real] = [0, 1, 2].map(|world| &report["worlds"][world]);
    let counts = |world: &Value, what| kinds.map(|kind| world["run"]["faults"][kind][what].as_u64().unwrap());
    assert_eq!(counts(simulated, "asked"), counts(real, "asked"));
    assert!(counts(real, "fired").iter().sum::<u64>() > 0);
    assert_eq!(real["measured"]["latencies"]["ingest"]["count"], 300);
    let calibrated = format!("{}\n{head}", report["calibration"].as_str().unwrap());
    fs::write(running.folder.join("it.toml"), calibrated).unwrap();
    running.check(&["check", "it.toml"], 0);
}
