//! `stormproof top`: a screen of a running cluster, made of the metrics that its nodes serve. Works from any machine.

use super::{USAGE, failed, parse};
use crate::node::cluster::Node;
use crate::node::{Address, Catalog, Cluster};
use clap::Parser;
use host::tls::Credentials;
use http_body_util::{BodyExt, Limited};
use hyper::Request;
use hyper::header::HOST;
use hyper_util::rt::TokioIo;
use serde::Serialize;
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::io::{self, IsTerminal, Write};
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;
use textio::output;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::time::{Instant, sleep_until, timeout};

/// The command's description in the help.
pub const ABOUT: &str = "Shows what each node of a running cluster does, every second.";

const AFTER: &str = "Examples:
  stormproof top
  stormproof top secure.toml --json
Without a terminal it prints one screen, and exits with 1 unless all nodes are ready.";

/// The time between two screens, and the longest wait for a node.
const EVERY: Duration = Duration::from_secs(1);
/// The longest answer of a node, in bytes.
const ANSWER_MAX: usize = 1 << 20;

#[derive(Parser)]
#[command(bin_name = "stormproof top", about = ABOUT, max_term_width = 110, after_help = AFTER)]
struct Arguments {
    /// The cluster file.
    #[arg(default_value = "cluster.toml")]
    file: PathBuf,
    /// Prints one JSON object and ends.
    #[arg(long)]
    json: bool,
}

/// The values of one node, by name and labels.
type Values = BTreeMap<String, f64>;

/// One line of the screen. Rates are per second.
#[derive(Debug, Default, PartialEq, Serialize)]
struct Row {
    /// Why the node cannot be read.
    error: Option<String>,
    ready: bool,
    starts: f64,
    received: f64,
    sent: f64,
    waiting: f64,
    syncs: f64,
    sync_ms: Option<f64>,
    /// The component's gauges, and the rates of those counters that grow.
    numbers: Values,
}

/// Runs the command. `args` are those of the program.
pub fn main(catalog: &Catalog, args: &[OsString]) -> ExitCode {
    let run = |Arguments { file, json }| -> Result<ExitCode, Box<dyn std::error::Error>> {
        let cluster = Cluster::load(&file, catalog)?;
        let credentials =
            cluster.tls.as_ref().map(|folder| Credentials::of_program(folder, &cluster.name)).transpose()?;
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        Ok(runtime.block_on(watch(&cluster, credentials.as_ref(), json))?)
    };
    parse(args).and_then(|arguments| run(arguments).map_err(|why| failed(USAGE, why))).unwrap_or_else(|code| code)
}

async fn watch(cluster: &Cluster, credentials: Option<&Credentials>, json: bool) -> io::Result<ExitCode> {
    let mut out = io::stdout();
    let mut then = Instant::now();
    let mut before = read_all(cluster, credentials).await;
    loop {
        sleep_until(then + EVERY).await;
        let now = Instant::now();
        let after = read_all(cluster, credentials).await;
        let rows = before.iter().zip(&after).map(|(before, after)| match after {
            Ok(after) => Row::of(before.as_ref().unwrap_or(after), after, (now - then).as_secs_f64()),
            Err(why) => Row { error: Some(why.to_string()), ..Row::default() },
        });
        let rows: Vec<(&str, Row)> = cluster.nodes.iter().map(|node| &*node.name).zip(rows).collect();
        let code = ExitCode::from(u8::from(rows.iter().any(|(_, row)| !row.ready)));
        if json {
            return writeln!(out, "{}", serde_json::json!(BTreeMap::from_iter(rows))).map(|()| code);
        }
        let text = screen(&cluster.name, &rows);
        if !out.is_terminal() {
            return write!(out, "{text}").map(|()| code);
        }
        // Draws over the last screen, cuts long lines, and clears what is left.
        write!(out, "\x1b[H\x1b[?7l{}\x1b[?7h\x1b[J\n(Ctrl-C ends)", text.replace('\n', "\x1b[K\n"))?;
        out.flush()?;
        (then, before) = (now, after);
    }
}

async fn read_all(cluster: &Cluster, credentials: Option<&Credentials>) -> Vec<io::Result<Values>> {
    let ask = |node: &Node| {
        tokio::spawn(timeout(EVERY, read(node.clone(), cluster.metrics_address_of(node), credentials.cloned())))
    };
    let mut all = Vec::new();
    for asked in cluster.nodes.iter().map(ask).collect::<Vec<_>>() {
        all.push(asked.await.ok().and_then(Result::ok).unwrap_or_else(|| Err(io::ErrorKind::TimedOut.into())));
    }
    all
}

async fn read(node: Node, address: Option<Address>, credentials: Option<Credentials>) -> io::Result<Values> {
    let address =
        address.ok_or_else(|| io::Error::other("the node serves no metrics: add its address under [metrics]"))?;
    let stream = TcpStream::connect(&*address.resolve().await?).await?;
    let text = match credentials {
        Some(credentials) => get_metrics(credentials.connect(&node.name, stream).await?, &address).await,
        None => get_metrics(stream, &address).await,
    };
    text.map(|text| values(&text))
        .map_err(|_| io::Error::other("the node sent no metrics: use a certificate with the role `metrics`"))
}

async fn get_metrics(
    stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static,
    address: &Address,
) -> Result<String, Box<dyn std::error::Error + Send + Sync>> {
    let (mut sender, connection) = hyper::client::conn::http1::handshake(TokioIo::new(stream)).await?;
    tokio::spawn(connection);
    let request = Request::get("/metrics").header(HOST, address.to_string()).body(String::new())?;
    let response = sender.send_request(request).await?;
    if !response.status().is_success() {
        return Err(response.status().to_string().into());
    }
    let body = Limited::new(response.into_body(), ANSWER_MAX).collect().await?;
    Ok(String::from_utf8(body.to_bytes().into())?)
}

fn values(text: &str) -> Values {
    let lines = text.lines().filter(|line| !line.starts_with('#') && !line.contains(char::is_control));
    lines
        .filter_map(|line| line.rsplit_once(' '))
        .filter_map(|(name, value)| Some((name.to_owned(), value.parse().ok()?)))
        .collect()
}

impl Row {
    fn of(before: &Values, after: &Values, seconds: f64) -> Row {
        let sum = |values: &Values, name: &str| {
            values.iter().filter(|(it, _)| it.starts_with(name)).fold(0.0, |sum, (_, value)| sum + value)
        };
        // A node that starts again counts from zero.
        let rate = |name: &str| (sum(after, name) - sum(before, name)).max(0.0) / seconds;
        let number = |(name, value): (&String, &f64)| {
            let (_, short) = name.split_once('_').filter(|(owner, _)| !["host", "net"].contains(owner))?;
            let of_histogram = ["}", "_sum", "_count"].iter().any(|end| name.ends_with(end));
            match short.strip_suffix("_total") {
                Some(short) => (rate(name) > 0.0).then(|| (format!("{short}/s"), rate(name))),
                None => (!of_histogram).then(|| (short.to_owned(), *value)),
            }
        };
        let syncs = rate("host_fsync_seconds_count");
        Row {
            error: None,
            ready: sum(after, "host_ready") > 0.0,
            starts: sum(after, "host_incarnation"),
            received: rate("net_events_total{kind=\"frames_received\""),
            sent: rate("net_events_total{kind=\"frames_sent\""),
            waiting: sum(after, "host_mailbox") + sum(after, "net_queue"),
            syncs,
            sync_ms: (syncs > 0.0).then(|| 1e3 * rate("host_fsync_seconds_sum") / syncs),
            numbers: after.iter().filter_map(number).collect(),
        }
    }
}

fn screen(cluster: &str, rows: &[(&str, Row)]) -> String {
    let ready = rows.iter().filter(|(_, row)| row.ready).count();
    let mut lines = "NODE\tSTATE\tSTARTS\tIN/s\tOUT/s\tQUEUED\tSYNC/s\tSYNC ms\t\n".to_owned();
    for (name, row) in rows {
        if let Some(error) = &row.error {
            lines += &format!("{name}\tSILENT\t\t\t\t\t\t\t{error}\n");
            continue;
        }
        let state = if row.ready { "ready" } else { "NOT READY" };
        let counts = [row.starts, row.received, row.sent, row.waiting, row.syncs].map(|it| format!("{it:.0}"));
        let sync = row.sync_ms.map_or_default(|ms| format!("{ms:.1}"));
        let numbers: Vec<String> = row.numbers.iter().map(|(name, value)| format!("{name}={value:.0}")).collect();
        lines += &format!("{name}\t{state}\t{}\t{sync}\t{}\n", counts.join("\t"), numbers.join(" "));
    }
    format!("{cluster}: {ready} of {} nodes are ready\n\n{}", rows.len(), output::table(&lines))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counters_become_rates_and_a_restart_makes_none_negative() {
        let at = |n: u32| {
            let syncs =
                format!("host_fsync_seconds_count{{p=\"a\"}} {}\nhost_fsync_seconds_sum{{p=\"a\"}} {n}", 500 * n);
            values(&format!("# HELP x 1\nrcs_term 7\nrcs_busy_total 3\nrcs_commits_total {}\n{syncs}", 10 * n))
        };
        let numbers = Values::from([("commits/s".to_owned(), 10.0), ("term".to_owned(), 7.0)]);
        assert_eq!(Row::of(&at(1), &at(3), 2.0), Row { syncs: 500.0, sync_ms: Some(2.0), numbers, ..Row::default() });
        assert_eq!(Row::of(&at(3), &at(1), 2.0), Row { numbers: values("term 7"), ..Row::default() });
    }
}
