//! A node whose actor halts or panics is started again on the same data, and all nodes of a file can run in one program.
//! A child that does so is restarted by its supervisor, and its node goes on.

// The test asks the nodes' endpoints. A helper that fails should fail its test.
#![allow(clippy::disallowed_types, clippy::disallowed_methods, clippy::unwrap_used)]

use component::{Ctx, Reply, Request, Restart, Service, Supervision, To, once};
use contract::{DiskError, Duration, Halt, Open, mark};
use host::ReservedPort;
use serde::{Deserialize, Serialize};
use std::assert_matches;
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::sync::Arc;
use stormproof_node::node::{Catalog, Cluster, Embedded, ExitStatus, StartError};

/// Asks whether it stands.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Stands;
component::request!(Stands => bool = "shaky.stands/1");

component::config! {
    /// Its one setting.
    pub struct Config {
        failures: u64 = count(2, 0..=9, "how many of its starts fail"),
    }
}

/// Halts and panics in turns, until it has counted enough starts on its disk.
#[derive(Clone, Debug)]
struct Shaky;

impl Service for Shaky {
    type Config = Config;
    type Heard = Request<Stands>;
    type Timer = ();

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let mut disk = ctx.disk();
        let starts = disk.list("")?.len() as u64;
        disk.open(&starts.to_string(), Open::Create)?;
        if starts >= config.failures {
            ctx.mark(mark!("shaky.stands", starts = starts));
            return Ok(Shaky);
        }
        assert!(starts.is_multiple_of(2), "start {starts} panics");
        Err(Halt::from(DiskError::Io))
    }

    fn hear(&mut self, Request { call, .. }: Request<Stands>, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        call.reply(true, ctx);
        Ok(())
    }
}

/// A child sends this to itself without end.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Spin;
contract::message!(Spin = "shaky.spin/1");
component::hears! { enum Heard { Spin(Spin), Asked(Request<Stands>), Answered(Reply<Stands>) } }
component::config! {
    /// Has a shaky child, and a busy one that asks the shaky child on the first node.
    struct Parent {
        first: To<Stands> = at("parent", "main"),
    }
}

impl Service for Parent {
    type Config = Parent;
    type Heard = Heard;
    type Timer = ();

    fn supervision(_: &Parent) -> Option<Supervision> {
        Some(Supervision::restart(Restart::One))
    }

    fn boot(config: &Arc<Parent>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        if ctx.myself().path() == "/" {
            let busy = ctx.spawn::<Parent>("busy", Arc::clone(config))?;
            ctx.send(busy.addr(), Spin);
        }
        Ok(Parent::clone(config))
    }

    fn hear(&mut self, heard: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match heard {
            Heard::Spin(Spin) => {
                let me = ctx.myself().addr();
                ctx.send(me, Spin);
                if ctx.open::<Stands>() == 0 {
                    ctx.request(self.first, Stands, once(Duration::from_secs(1)));
                }
            }
            Heard::Asked(Request { call, .. }) => {
                let shaky = ctx.child_or_spawn::<Shaky>("shaky", &Arc::new(Config { failures: 2 }))?;
                call.pass_on(shaky.to(), Stands, ctx);
            }
            Heard::Answered(Reply { answer, .. }) => {
                ctx.mark(mark!("parent.answered", yes = u64::from(answer.is_some())));
            }
        }
        Ok(())
    }
}

/// Finds a log that another version wrote, in its child.
#[derive(Clone, Debug)]
struct Upgraded;

impl Service for Upgraded {
    type Config = ();
    type Heard = Request<Stands>;
    type Timer = ();

    fn supervision((): &()) -> Option<Supervision> {
        Some(Supervision::restart(Restart::One))
    }

    fn boot(config: &Arc<()>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        if ctx.myself().path() == "/" {
            ctx.spawn::<Upgraded>("till", Arc::clone(config))?;
        } else {
            log::Log::open("till.log", ctx, |_: u64| {})?.append(&7, ctx)?;
            log::Log::open("till.log", ctx, |_: i64| {})?;
        }
        Ok(Upgraded)
    }

    fn hear(&mut self, _: Request<Stands>, _: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        Ok(())
    }
}

component::roles! {
    system "upgraded": "cannot read its log" { "main" => Upgraded }
    system "parent": "has children" { "main" => Parent }
    system "shaky": "fails at first" { "main" => Shaky }
}

const METRICS: &[component::metrics::Role] = &[component::metrics::Role {
    role: "shaky",
    metrics: &[component::metrics::last("shaky_starts", "starts", &[("shaky.stands", "starts")]).needed()],
}];

fn get(address: SocketAddr, path: &str) -> String {
    let mut stream = TcpStream::connect(address).unwrap();
    write!(stream, "GET {path} HTTP/1.1\r\nHost: test\r\nConnection: close\r\n\r\n").unwrap();
    let mut answer = String::new();
    stream.read_to_string(&mut answer).unwrap();
    answer
}

#[test]
fn a_node_survives_failed_starts_and_shows_its_numbers() {
    let scratch = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let ports = [(); 3].map(|()| ReservedPort::on_loopback().unwrap());
    let [first, second, metrics] = ports.each_ref().map(ReservedPort::address);
    let text = format!(
        "name = \"t\"\n[nodes]\nshaky-0 = \"{first}\"\nshaky-1 = \"{second}\"\n[metrics]\nshaky-0 = \"{metrics}\"\n"
    );
    let catalog = Catalog { roles: roles(), metrics: METRICS.to_vec(), ..Catalog::default() };
    let cluster = || Cluster::parse(&scratch.path().join("cluster.toml"), &text, &catalog).unwrap();
    let nodes = Embedded::launch(cluster(), &catalog).unwrap();
    assert!(get(metrics, "/readyz").starts_with("HTTP/1.1 200 OK"));
    let shown = get(metrics, "/metrics");
    assert!(
        shown.contains("\nshaky_starts 2.0\n") && shown.contains("\nhost_mailbox{process=\"shaky-0/main\"} "),
        "{shown}"
    );
    let file = scratch.path().join("measured.toml");
    std::fs::write(&file, format!("name = 't'\nnodes.shaky-0 = '{first}'\nmetrics.shaky-0 = '{metrics}'\n")).unwrap();
    let top = stormproof_node::node::cli::top(&catalog, &["program".into(), "top".into(), file.into()]);
    assert_eq!(top, std::process::ExitCode::SUCCESS, "`top` reads that the node is ready");

    // The address is in use by the nodes above, and so is the folder.
    let refused = ExitStatus::from(Embedded::launch(cluster(), &catalog).map(|_| ()).unwrap_err());
    assert_matches!(&refused, ExitStatus::CouldNotStart(why) if why.contains("is in use by process"));
    assert_eq!(nodes.stop(), ExitStatus::Stopped);

    let again = Embedded::launch(cluster(), &catalog).unwrap();
    assert!(get(metrics, "/metrics").contains("\nshaky_starts 3.0\n"), "the data is kept");
    drop(again);
}

#[test]
fn a_log_of_another_version_ends_the_node_at_once_and_is_no_damage() {
    use stormproof_node::node::{self, Monitor};
    let scratch = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let port = ReservedPort::on_loopback().unwrap();
    let text = format!("name = 't'\nnodes.upgraded-0 = '{}'", port.address());
    let catalog = Catalog { roles: roles(), ..Catalog::default() };
    let cluster = Cluster::parse(&scratch.path().join("cluster.toml"), &text, &catalog).unwrap();
    let (_stop, stopped) = tokio::sync::watch::channel(false);
    let run = node::run(&cluster, 0, Monitor::for_node(&cluster, 0, &catalog), stopped);
    let status = actix::System::new().block_on(async { tokio::time::timeout(Duration::from_secs(20), run).await });
    let status = status.expect("the node ends");
    assert_eq!(status.code(), 25, "{status}");
    assert!(status.to_string().contains("was written as `u64`, but this build reads `i64`"), "{status}");
    let folder = scratch.path().join("data/upgraded-0");
    assert!(std::fs::read_to_string(folder.join("node.toml")).unwrap().contains("incarnation = 1"));
    assert!(!folder.join("damage1.json").exists());
}

#[test]
fn a_failed_start_says_what_to_do_next() {
    let scratch = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let ports = [(); 2].map(|()| ReservedPort::on_loopback().unwrap());
    let [taken, free] = ports.each_ref().map(ReservedPort::address);
    let catalog = Catalog { roles: roles(), ..Catalog::default() };
    let launch = |node: &str, address: SocketAddr, more: &str| {
        let text = format!("nodes.shaky-0 = '{address}'\nsettings.shaky.failures = 0\n{more}");
        Embedded::launch_nodes(
            Cluster::parse(&scratch.path().join("c.toml"), &text, &catalog).unwrap(),
            &[node],
            &catalog,
        )
    };
    let refused = |address, more: &str| launch("shaky-0", address, more).map(drop).unwrap_err();

    let running = launch("shaky-0", taken, "name = 't'").unwrap();
    let in_use = |error, what| matches!(error, StartError::InUse(why) if why.contains(what));
    assert!(in_use(refused(free, "name = 't'"), "is in use by process"));
    assert!(in_use(refused(taken, "name = 't'\ndata = 'b'"), "cannot listen"));
    assert!(in_use(refused(free, &format!("name = 't'\ndata = 'b'\nmetrics.shaky-0 = '{taken}'")), "cannot listen"));
    assert_eq!(running.stop(), ExitStatus::Stopped);

    assert_matches!(refused(free, "name = 'other'"), StartError::Invalid(why) if why.contains("belongs to node"));
    assert_matches!(refused(free, "name = 't'\ntls = 'missing'"), StartError::Invalid(_));
    assert_matches!(refused(free, "name = 't'\ndata = 'data/shaky-0/lock'"), StartError::System(_));
    let unknown = launch("shaky-1", free, "name = 't'").map(drop).unwrap_err();
    assert_matches!(unknown, StartError::UnknownNode(node) if node.name == "shaky-1");
}

#[test]
fn children_fail_spin_and_talk_to_other_nodes_while_their_node_goes_on() {
    const ANSWERED: &[component::metrics::Metric] =
        &[component::metrics::last("parent_answered", "answered", &[("parent.answered", "yes")]).needed()];
    let scratch = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let ports = [(); 2].map(|()| ReservedPort::on_loopback().unwrap());
    let text =
        format!("name = 't'\nnodes = {{ parent-0 = '{}', parent-1 = '{}' }}", ports[0].address(), ports[1].address());
    let metrics = vec![component::metrics::Role { role: "parent", metrics: ANSWERED }];
    let catalog = Catalog { roles: roles(), metrics, ..Catalog::default() };
    let nodes =
        Embedded::launch(Cluster::parse(&scratch.path().join("cluster.toml"), &text, &catalog).unwrap(), &catalog)
            .unwrap();
    assert_eq!(nodes.stop(), ExitStatus::Stopped);
    assert_eq!(
        std::fs::read_dir(scratch.path().join("data/parent-0/disk/shaky")).unwrap().count(),
        3,
        "the child's starts"
    );
    assert!(
        std::fs::read_to_string(scratch.path().join("data/parent-0/node.toml")).unwrap().contains("incarnation = 1")
    );
}
