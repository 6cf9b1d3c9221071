//! `stormproof outbound report`: the evidence as a table, as CSV, as JSON or as a page.

use super::missing::Missing;
use super::page::Page;
use super::sorter::Sorter;
use super::summary::{Sum, Transmission, currency, money, size};
use super::{Ledger, history, now, within, write};
use client::cli::{Common, Failure};
use client::{AskError, Client, Cluster};
use component::Question;
use contract::{Duration, Wall};
use edge_protocol::message::Locate;
use outbound::cost::{Account, Amount};
use outbound::message::{Backlog, Balances, Count};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::io::Write;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Instant;
use textio::output;

/// How long a report tries to reach nodes other than the primary. It does not need them.
const STATUS_TIMEOUT: Duration = Duration::from_secs(1);
/// How often a report counts the records on their way while it waits for them.
const DELIVERY_POLL: Duration = Duration::from_millis(50);
/// The columns for people.
pub(super) const HEADINGS: [&str; 11] = [
    "answered",
    "unknown",
    "refused",
    "sent",
    "new",
    "uninspected",
    "secrets",
    "fields",
    "addresses",
    "tokens",
    "cost",
];

#[derive(clap::Args)]
pub(super) struct Arguments {
    /// Groups the rows by this attribute.
    #[arg(long, value_enum, default_value = "destination")]
    by: By,
    /// How far to look back, such as 30m, 12h or 7d; by default, to the beginning.
    #[arg(long, value_name = "TIME", value_parser = since)]
    since: Option<Wall>,
    /// Prints CSV, with exact numbers.
    #[arg(long, conflicts_with = "json")]
    csv: bool,
    /// Also writes a self-contained HTML page with charts.
    #[arg(long, value_name = "FILE")]
    page: Option<PathBuf>,
    #[command(flatten)]
    pub(super) common: Common,
}

#[derive(Clone, Copy, Debug, clap::ValueEnum)]
pub(super) enum By {
    Destination,
    Purpose,
    Sender,
    Model,
    Day,
    Id,
}

impl By {
    pub(super) fn name(self) -> String {
        format!("{self:?}").to_lowercase()
    }

    pub(super) fn key(self, transmission: &Transmission) -> String {
        match self {
            By::Destination => transmission.declaration.destination.clone(),
            By::Purpose => transmission.declaration.purpose.clone(),
            By::Sender => transmission.declaration.sender.clone(),
            By::Model => transmission.declaration.model.clone(),
            By::Day => format!("{:.10}", component::date::iso(transmission.declaration.at)),
            By::Id => format!("{:016x}", transmission.id),
        }
    }
}

fn since(text: &str) -> Result<Wall, &'static str> {
    let units = [('s', 1), ('m', 60), ('h', 3_600), ('d', 86_400)];
    let seconds =
        units.iter().find_map(|(unit, each)| Some(i64::from(text.strip_suffix(*unit)?.parse::<u32>().ok()?) * each));
    let seconds = seconds.ok_or("write a whole number and s, m, h or d, such as 7d")?;
    Ok(Wall(now().0.saturating_sub(seconds.saturating_mul(1_000_000_000))))
}

/// What a report says, apart from its rows.
pub(super) struct Report {
    pub(super) total: Sum,
    pub(super) budgets: Vec<(Account, Amount)>,
    /// Where the evidence is.
    pub(super) source: String,
    /// Warnings about evidence or budgets that are or may be missing.
    pub(super) gaps: Vec<String>,
    /// The evidence that is lost, which `gaps` also names.
    missing: Missing,
}

/// The rows of a report, in order. There can be one for each transmission, so they wait on disk.
struct Rows {
    by: By,
    /// The rows to which more transmissions may be added.
    open: BTreeMap<String, Sum>,
    closed: Sorter<(String, Sum)>,
    count: u64,
    /// The width of each column in a table.
    widths: [usize; 1 + HEADINGS.len()],
}

impl Rows {
    fn new(by: By) -> Rows {
        Rows { by, open: BTreeMap::new(), closed: Sorter::new(), count: 0, widths: Default::default() }
    }

    /// Transmissions must come in the order of their ids.
    fn add(&mut self, transmission: &Transmission) -> Result<(), Failure> {
        self.open.entry(self.by.key(transmission)).or_default().add(transmission);
        if matches!(self.by, By::Id) { self.close() } else { Ok(()) }
    }

    fn close(&mut self) -> Result<(), Failure> {
        while let Some((key, sum)) = self.open.pop_first() {
            self.widen(&key, &cells(&sum));
            self.closed.push([self.count, 0, 0], &(key, sum))?;
            self.count += 1;
        }
        Ok(())
    }

    fn widen(&mut self, key: &str, cells: &[String]) {
        for (width, cell) in self.widths.iter_mut().zip([key].into_iter().chain(cells.iter().map(String::as_str))) {
            *width = cell.chars().count().max(*width);
        }
    }

    fn print(self, mut format: impl FnMut(&str, &Sum) -> String) -> Result<(), Failure> {
        self.closed.drain(|_, (key, sum)| {
            print(&format(&key, &sum));
            Ok(())
        })
    }
}

fn print(text: &str) {
    output::track(std::io::stdout().write_all(text.as_bytes()));
}

pub(super) async fn run(args: &Arguments) -> Result<ExitCode, Failure> {
    if let Some(page) = &args.page {
        args.common.check_output(page)?;
    }
    let cluster = args.common.read_cluster()?;
    let ledger = Ledger::new(&cluster, &args.common)?;
    let purse = || Ok::<_, Failure>(Client::new(&cluster.role("purse")?));
    // What the purse has counted by now is in the ledger once no node holds evidence any more.
    let tally = ask_status(purse()?, Count, ledger.deadline).await;
    let mut gaps = gaps(&cluster, &ledger).await?;
    let due = tally.ok().flatten().filter(|_| gaps.is_empty());
    let mut history = history::read_against(&ledger, due, |_, at| args.since.is_none_or(|since| since <= at)).await?;
    let missing = std::mem::take(&mut history.missing);
    gaps.extend(missing.sentences());
    let budgets = ask_status(purse()?, Balances, ledger.deadline).await;
    let budgets = budgets.inspect_err(|_| gaps.push("the purse did not answer, so budgets are missing".to_owned()));
    let mut page = args.page.as_ref().map(|path| (path, Page::new(history.span)));
    let mut rows = Rows::new(args.by);
    let mut total = Sum::default();
    let mut records = 0;
    history.visit(|transmission| {
        records += transmission.entries.len();
        total.add(&transmission);
        rows.add(&transmission)?;
        if let Some((_, page)) = &mut page {
            page.add(transmission);
        }
        Ok(())
    })?;
    rows.close()?;
    let source = format!("{records} records in {}", ledger.place());
    let report = Report { total, budgets: budgets.unwrap_or_default(), source, gaps, missing };
    if let Some((path, page)) = page {
        write(path, &page.render(&report))?;
    }
    if args.common.is_json() {
        print_json(rows, &report)?;
    } else if args.csv {
        print_csv(rows, &report)?;
    } else {
        print_table(rows, &report)?;
    }
    if !args.common.is_json() {
        // A table has the losses in it. Nobody may look at a CSV file before using it.
        let printed = if args.csv { Vec::new() } else { report.missing.sentences() };
        for gap in report.gaps.iter().filter(|gap| !printed.contains(gap)) {
            eprintln!("note: {gap}");
        }
    }
    Ok(ExitCode::SUCCESS)
}

/// Warns of evidence that is not in the ledger yet.
///
/// A boundary that has restarted offers its whole log again, although the ledger has most of it. Such duplicates are no
/// gap, so this waits until they have passed. It stops early if the gap is real: the ledger grows, or a node is silent.
async fn gaps(cluster: &Cluster, ledger: &Ledger) -> Result<Vec<String>, Failure> {
    let delivered = async || ledger.ask(Locate(Vec::new())).await.map(|located| located.total());
    let before = delivered().await?;
    let began = Instant::now();
    let mut held = backlogs(cluster, ledger.deadline).await?;
    while held.iter().any(|(_, count)| *count > Some(0))
        && held.iter().all(|(_, count)| count.is_some())
        && began.elapsed() < ledger.deadline
        && delivered().await? == before
    {
        tokio::time::sleep(DELIVERY_POLL).await;
        held = backlogs(cluster, ledger.deadline).await?;
    }
    let gaps = held.into_iter().filter_map(|(node, count)| match count {
        Some(0) => None,
        Some(count) => Some(format!("{count} records at {node} are still on their way to the ledger")),
        None => Some(format!("{node} did not answer, and may hold more evidence")),
    });
    Ok(gaps.collect())
}

/// Counts the records at each node that answers. Nodes are asked in the order in which records pass them, so none is missed.
async fn backlogs(cluster: &Cluster, deadline: Duration) -> Result<Vec<(String, Option<u64>)>, Failure> {
    let boundaries = Client::new(&cluster.role("boundary")?);
    let mut held = boundaries.each(|node| ask_status(node, Backlog, deadline)).await;
    let count = |node: Client| async move { Ok(ask_status(node, Locate(Vec::new()), deadline).await?.total()) };
    held.extend(Client::new(&cluster.role("edge")?).each(count).await);
    Ok(held.into_iter().map(|(node, count)| (node.name, count.ok())).collect())
}

/// Gives up soon on a node that is down, but waits until the `deadline` for one that is only busy.
async fn ask_status<Q: Question + Clone>(node: Client, question: Q, deadline: Duration) -> Result<Q::Answer, AskError> {
    match node.ask(question.clone(), within(STATUS_TIMEOUT)).await {
        Err(AskError::Unanswered(_)) => node.ask(question, within(deadline)).await,
        result => result,
    }
}

/// The cells under [`HEADINGS`].
pub(super) fn cells(sum: &Sum) -> Vec<String> {
    let counts = |counts: [u64; 3]| counts.map(|count| count.to_string()).to_vec();
    let cost = [
        format!("{}{}", sum.token_accuracy.sign(), sum.cost.tokens),
        format!("{}{}", sum.accuracy.sign(), money(sum.cost.money)),
    ];
    let removed = counts([sum.removed.secrets, sum.removed.fields, sum.removed.people]);
    [
        counts([sum.answered, sum.unknown, sum.refused]),
        vec![size(sum.cost.bytes), sum.novelty(), size(sum.uninspected.bytes)],
        removed,
        cost.to_vec(),
    ]
    .concat()
}

/// How much of one limit of a budget is spent or reserved.
pub(super) struct BudgetUse<'r> {
    pub name: &'r str,
    pub share: f64,
    pub text: String,
}

pub(super) fn budgets(report: &Report) -> Vec<BudgetUse<'_>> {
    let mut all = Vec::new();
    for (Account { name, limit }, spent) in &report.budgets {
        let units = [
            (spent.bytes, limit.bytes, format!("{} of {}", size(spent.bytes), size(limit.bytes))),
            (spent.tokens, limit.tokens, format!("{} of {} tokens", spent.tokens, limit.tokens)),
            (spent.money, limit.money, format!("{} of {}", money(spent.money), money(limit.money))),
        ];
        for (spent, limit, text) in units {
            if limit < u64::MAX {
                all.push(BudgetUse { name, share: spent as f64 / limit.max(1) as f64, text });
            }
        }
    }
    all
}

fn print_table(mut rows: Rows, report: &Report) -> Result<(), Failure> {
    let name = rows.by.name();
    let headings = HEADINGS.map(str::to_owned);
    let total = cells(&report.total);
    rows.widen(&name, &headings);
    rows.widen("total", &total);
    let [first, widths @ ..] = rows.widths;
    let line = |key: &str, cells: &[String]| {
        let cells: String = cells.iter().zip(&widths).map(|(cell, width)| format!("  {cell:>width$}")).collect();
        format!("{key:<first$}{cells}\n")
    };
    print(&line(&name, &headings));
    rows.print(|key, sum| line(key, &cells(sum)))?;
    output::say(line("total", &total));
    if let Some(legend) = report.total.legend() {
        output::say(legend);
    }
    for budget in budgets(report) {
        output::say(format!("budget {}: {}", budget.name, budget.text));
    }
    output::say(format!("evidence: {}", report.source));
    for loss in report.missing.sentences() {
        output::say(format!("missing: {loss}"));
    }
    Ok(())
}

/// The columns for machines.
fn numbers(sum: &Sum) -> [(&'static str, Value); 18] {
    [
        ("answered", sum.answered.into()),
        ("unknown", sum.unknown.into()),
        ("refused", sum.refused.into()),
        ("bytes_wanted", sum.wanted.into()),
        ("bytes_sent", sum.cost.bytes.into()),
        ("bytes_new", sum.new.into()),
        ("bytes_back", sum.back.into()),
        ("secrets", sum.removed.secrets.into()),
        ("fields", sum.removed.fields.into()),
        ("addresses", sum.removed.people.into()),
        ("tokens", sum.cost.tokens.into()),
        ("cost", currency(sum.cost.money).into()),
        ("cost_estimated", currency(sum.estimated.money).into()),
        ("tokens_estimated", sum.estimated.tokens.into()),
        ("requests_estimated", sum.estimates.into()),
        ("accuracy", sum.accuracy.word().into()),
        ("parts_uninspected", sum.uninspected.parts.into()),
        ("bytes_uninspected", sum.uninspected.bytes.into()),
    ]
}

fn print_csv(rows: Rows, report: &Report) -> Result<(), Failure> {
    let by = rows.by;
    output::say(format!("{},{}", by.name(), numbers(&Sum::default()).map(|(name, _)| name).join(",")));
    rows.print(|key, sum| csv_line(by, key, sum))?;
    // The file must not pass for complete without its notes. Zeros change no sum.
    let cells =
        numbers(&Sum::default()).map(|(name, _)| if name == "accuracy" { "\"missing\"" } else { "0" }).join(",");
    for loss in report.missing.sentences() {
        output::say(format!("\"missing: {loss}\",{cells}"));
    }
    Ok(())
}

fn csv_line(by: By, key: &str, sum: &Sum) -> String {
    let guard = if !matches!(by, By::Day) && needs_apostrophe(key) { "'" } else { "" };
    let numbers = numbers(sum).map(|(_, number)| number.to_string()).join(",");
    format!("\"{guard}{}\",{numbers}\n", key.replace('"', "\"\""))
}

/// Whether a spreadsheet may take a name, which clients choose, for a formula, number, date or Boolean.
fn needs_apostrophe(name: &str) -> bool {
    const MONTHS: &str = "january february march april may june july august september october november december";
    let name = name.trim().to_lowercase();
    let letters: String = name.chars().filter(|it| it.is_alphabetic()).collect();
    let is_month = letters.len() >= 3 && MONTHS.split(' ').any(|month| month.starts_with(&letters));
    let is_numeric = is_month || matches!(&*letters, "" | "am" | "pm") || name.parse::<f64>().is_ok();
    name.starts_with(['=', '+', '-', '@', '＝', '＋', '－', '＠', '#', '\''])
        || matches!(&*name, "true" | "false")
        || (is_numeric && name.contains(|it: char| it.is_ascii_digit()))
}

/// Prints one object, in pieces, because its rows may not fit into memory.
fn print_json(rows: Rows, report: &Report) -> Result<(), Failure> {
    let name = rows.by.name();
    let budgets: Value = budgets(report).iter().map(|it| json!({ "name": it.name, "used": it.share })).collect();
    print(&format!(
        r#"{{"budgets":{budgets},"gaps":{},"missing":{},"rows":["#,
        json!(report.gaps),
        report.missing.json()
    ));
    let mut separator = "";
    rows.print(|key, sum| {
        let row = Value::from_iter(numbers(sum).into_iter().chain([(&*name, json!(key))]));
        format!("{}{row}", std::mem::replace(&mut separator, ","))
    })?;
    output::say(format!(r#"],"total":{}}}"#, Value::from_iter(numbers(&report.total))));
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::{By, Sum, csv_line};

    #[test]
    fn names_stay_text_in_a_spreadsheet() {
        let is_guarded = |by, name: &str| csv_line(by, name, &Sum::default()).starts_with(&format!("\"'{name}\","));
        for name in ["=1+1", "\t=A1", " @x", "007", "1234567e00000004", "3-4", "SEPT2", "True", "'a"] {
            assert!(is_guarded(By::Model, name), "{name}");
        }
        for name in ["", "anna", "april", "gpt-4o", "e5", "1c9e52a700000004"] {
            assert!(!is_guarded(By::Model, name), "{name}");
        }
        assert!(!is_guarded(By::Day, "2026-12-01"));
    }
}
