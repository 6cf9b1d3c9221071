//! The report as one HTML page, without scripts or anything that it would load.

use super::report::{BudgetUse, By, HEADINGS, Report, budgets, cells};
use super::summary::{Sum, Transmission, money, size};
use component::date::iso;
use contract::Wall;
use outbound::message::Outcome;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use textio::output::escape_html as escape;

/// The most rows in a table.
const ROWS: usize = 10;
/// The most columns in the chart, unless the report covers more weeks than that.
const COLUMNS: i64 = 72;
/// The possible periods of a column, in seconds.
const STEPS: [(i64, &str); 8] = [
    (1, "second"),
    (10, "10 seconds"),
    (60, "minute"),
    (600, "10 minutes"),
    (3_600, "hour"),
    (21_600, "6 hours"),
    (86_400, "day"),
    (604_800, "week"),
];
const NANOS: i64 = 1_000_000_000;
const GROUPS: [(&str, By); 3] = [("Where to", By::Destination), ("Why", By::Purpose), ("Who", By::Sender)];

/// The sums that a page shows.
#[derive(Default)]
pub(super) struct Page {
    chart: Option<Chart>,
    groups: [BTreeMap<String, Sum>; GROUPS.len()],
    /// The number of refusals by sender and reason.
    refusals: BTreeMap<[String; 2], u64>,
    costliest: Vec<Transmission>,
}

struct Chart {
    span: [Wall; 2],
    /// One of [`STEPS`].
    step: (i64, &'static str),
    sums: BTreeMap<i64, Sum>,
}

impl Page {
    /// `span` has the times of the first and the last transmission that will be added.
    pub(super) fn new(span: Option<[Wall; 2]>) -> Page {
        let chart = span.map(|span @ [first, last]| {
            let fits = |(step, _): &(i64, _)| (last.0 / NANOS - first.0 / NANOS) / step < COLUMNS;
            Chart { span, step: STEPS.into_iter().find(fits).unwrap_or(STEPS[STEPS.len() - 1]), sums: BTreeMap::new() }
        });
        Page { chart, ..Page::default() }
    }

    pub(super) fn add(&mut self, transmission: Transmission) {
        if let Some(Chart { step: (seconds, _), sums, .. }) = &mut self.chart {
            sums.entry(transmission.declaration.at.0 / NANOS / *seconds).or_default().add(&transmission);
        }
        for ((_, by), sums) in GROUPS.iter().zip(&mut self.groups) {
            sums.entry(by.key(&transmission)).or_default().add(&transmission);
        }
        if let Some(Outcome::Refused(why)) = &transmission.outcome {
            *self.refusals.entry([transmission.declaration.sender.clone(), why.to_string()]).or_default() += 1;
        }
        if transmission.cost().bytes > 0 {
            self.costliest.push(transmission);
            self.costliest.sort_by_key(|it| (Reverse((it.cost().money, it.cost().bytes)), it.declaration.at));
            self.costliest.truncate(ROWS);
        }
    }

    pub(super) fn render(self, report: &Report) -> String {
        let mut body: String = report.gaps.iter().map(|gap| format!("<p class=gap>{}.</p>", escape(gap))).collect();
        if let Some(columns) = self.chart {
            body += &format!("<p class=dim>{} to {} UTC</p>", date(columns.span[0]), date(columns.span[1]));
            body += &(figures(&report.total) + &chart(columns));
            for ((title, by), sums) in GROUPS.into_iter().zip(self.groups) {
                body += &groups(title, by, sums);
            }
        } else {
            body += "<p>The ledger has no transmission from this period.</p>";
        }
        let row =
            |budget: BudgetUse<'_>| vec![escape(budget.name), bar("width", budget.share.min(1.0), 1.0), budget.text];
        let used = budgets(report).into_iter().map(row);
        body += &table("Budgets", &["budget", "", "spent or reserved"], used.collect());
        body += &(refusals(self.refusals) + &costliest(&self.costliest));
        include_str!("page.html").replace("{source}", &escape(&report.source)).replace("{body}", &body)
    }
}

fn figures(sum: &Sum) -> String {
    let legend = sum.legend().map_or_default(|legend| format!("<p class=gap>{legend}.</p>"));
    let figures = [
        (
            size(sum.cost.bytes),
            format!("left in {} requests; {} more were refused", sum.answered + sum.unknown, sum.refused),
        ),
        (sum.novelty(), "was new; the destination had been sent the rest before".to_owned()),
        (
            sum.removed.secrets.to_string(),
            format!("secrets were removed, and {} fields and {} addresses", sum.removed.fields, sum.removed.people),
        ),
        (
            size(sum.uninspected.bytes),
            format!("left uninspected, in {} signed, encoded or binary parts", sum.uninspected.parts),
        ),
        (
            format!("{}{}", sum.accuracy.sign(), money(sum.cost.money)),
            format!("is the cost of {}{} tokens", sum.token_accuracy.sign(), sum.cost.tokens),
        ),
    ];
    format!(
        "<div class=figures>{}</div>{legend}",
        figures.map(|(number, words)| format!("<p><b>{number}</b>{words}</p>")).concat()
    )
}

/// A bar that fills `whole` of its room, of which `part` is dark.
fn bar(direction: &str, part: f64, whole: f64) -> String {
    let part = 100.0 * part;
    let whole = 100.0 * whole;
    format!("<div class=bar style={direction}:{whole:.1}%><i style={direction}:{part:.1}%></i></div>")
}

fn bytes_bar(direction: &str, sum: &Sum, most: u64) -> String {
    bar(direction, sum.new as f64 / sum.cost.bytes.max(1) as f64, sum.cost.bytes as f64 / most.max(1) as f64)
}

fn chart(Chart { span: [first, last], step: (step, name), sums }: Chart) -> String {
    let column = |at: Wall| at.0 / NANOS / step;
    let most = sums.values().map(|sum| sum.cost.bytes).max().unwrap_or(0);
    let columns = (column(first)..=column(last)).map(|column| {
        let sum = sums.get(&column).copied().unwrap_or_default();
        let title = format!("{}: {}, {} new", date(Wall(column * step * NANOS)), size(sum.cost.bytes), sum.novelty());
        format!("<div title='{title}'>{}</div>", bytes_bar("height", &sum, most))
    });
    format!(
        "<h2>When</h2><p class=axis><span>{} per {name}</span><span><i class=new></i>new <i></i>sent before</span></p>\
         <div class=chart>{}</div><p class=axis><span>{}</span><span>{}</span></p>",
        size(most),
        columns.collect::<String>(),
        date(first),
        date(last)
    )
}

fn groups(title: &str, by: By, sums: BTreeMap<String, Sum>) -> String {
    let mut sums = Vec::from_iter(sums);
    sums.sort_by_key(|(_, sum)| Reverse(sum.cost.bytes));
    let most = sums.first().map_or(0, |(_, sum)| sum.cost.bytes);
    let rows = sums.iter().map(|(key, sum)| [vec![escape(key), bytes_bar("width", sum, most)], cells(sum)].concat());
    table(title, &[&[&*by.name(), ""], &HEADINGS[..]].concat(), rows.collect())
}

fn refusals(counts: BTreeMap<[String; 2], u64>) -> String {
    let mut rows: Vec<_> = counts.into_iter().map(|(key, count)| (Reverse(count), key)).collect();
    rows.sort();
    let rows = rows.iter().map(|(count, [sender, why])| vec![escape(sender), escape(why), count.0.to_string()]);
    table("What did not leave", &["sender", "reason", "requests"], rows.collect())
}

fn costliest(all: &[Transmission]) -> String {
    let rows = all.iter().map(|sent| {
        let declared = &sent.declaration;
        let cost = sent.cost();
        let what = escape(&format!("{} to {} for {}", declared.sender, declared.destination, declared.purpose));
        let entries = sent.entries.iter().map(u64::to_string).collect::<Vec<_>>().join(", ");
        let spent = format!("{}{}", sent.accuracy().sign(), money(cost.money));
        vec![
            format!("<code>{:016x}</code>", sent.id),
            what,
            date(declared.at),
            sent.word().to_owned(),
            size(cost.bytes),
            size(sent.uninspected.bytes),
            spent,
            entries,
        ]
    });
    table(
        "The most expensive requests",
        &["id", "", "time", "outcome", "sent", "uninspected", "cost", "ledger entries"],
        rows.collect(),
    )
}

/// Nothing if there are no rows. The cells are HTML.
fn table(title: &str, headings: &[&str], rows: Vec<Vec<String>>) -> String {
    let more = match rows.len() {
        0 => return String::new(),
        1..=ROWS => String::new(),
        count => format!("<p class=dim>and {} more</p>", count - ROWS),
    };
    let rows: String = rows.into_iter().take(ROWS).map(|row| format!("<tr><td>{}", row.join("<td>"))).collect();
    format!("<h2>{title}</h2><div class=wide><table><tr><th>{}{rows}</table></div>{more}", headings.join("<th>"))
}

fn date(at: Wall) -> String {
    format!("{:.19}", iso(at).replace('T', " "))
}
