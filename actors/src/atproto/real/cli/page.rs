//! `stormproof atproto audit`: a page for people who know nothing of relays.

use super::{RETRY, failure, role, unreachable};
use atproto::audit::{AccountFinding, AccountFindings};
use atproto::identity::syntax::Datetime;
use atproto::message::{Finding, Findings, Found};
use client::Client;
use client::cli::{Common, Failure, USAGE};
use serde_json::json;
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::path::Path;
use std::process::ExitCode;
use textio::output;
use textio::output::escape_html as escape;

/// Missing posts that the page lists for each reason.
const LISTED: usize = 200;

/// A reason, and what it means.
struct Reason {
    verdict: &'static str,
    title: &'static str,
    text: &'static str,
}

const REASONS: [Reason; 5] = [
    Reason {
        verdict: "hidden",
        title: "Left out without a reason",
        text: "The relay says that it has dealt with these changes and that it passes these accounts on. Its stream was read without a \
            gap, and they are not on it. The author's signature was checked, or for an account's status, that its own server sent it.",
    },
    Reason {
        verdict: "unread",
        title: "Not read by the relay",
        text: "The relay does not follow these servers, or has not got as far as these changes. They may still arrive.",
    },
    Reason {
        verdict: "throttled",
        title: "Too many accounts on one server",
        text: "The relay says that it passes on only a limited number of accounts of this server. Whoever came later is invisible \
            everywhere that reads this relay. The operator of the relay can raise the limit.",
    },
    Reason {
        verdict: "policy",
        title: "Blocked, and said so",
        text: "The relay says that it does not pass on these accounts: because they were taken down, suspended or switched off.",
    },
    Reason {
        verdict: "unverifiable",
        title: "Cannot be judged",
        text: "These changes are missing, but there may be a harmless reason: the account has moved or has a new key since, its \
            server removed them before the relay came to them, the relay dealt with them while this audit was not reading it, \
            or they only hint at a new name or key.",
    },
];

pub(super) async fn write(common: &Common, out: &Path) -> Result<ExitCode, Failure> {
    if !common.is_json() {
        common.check_output(out)?;
    }
    let cluster = common.read_cluster()?;
    let remedy = "add audit-0 = \"IP:PORT\" under [nodes]";
    let audit = role(&cluster, "audit").ok_or_else(|| failure(USAGE, "the cluster has no audit", remedy))?;
    let mut found = audit.ask(Findings { after: 0 }, RETRY).await.map_err(unreachable)?;
    while let Some(after) = found.missing.last().map(|last| last.number) {
        let more = audit.ask(Findings { after }, RETRY).await.map_err(unreachable)?.missing;
        if more.is_empty() {
            break;
        }
        found.missing.extend(more);
    }
    let hidden = count(&found, |verdict| verdict == "hidden");
    let missing: Vec<_> = found
        .missing
        .iter()
        .map(|it| {
            let seen = date(it.seen_ms);
            json!({
                "server": it.server, "did": it.did, "rev": it.rev.to_string(), "commit": it.commit.to_string(),
                "verdict": it.verdict, "seen": seen, "after_ms": it.after_ms,
            })
        })
        .collect();
    let events = account_findings(&audit, &found).await;
    let missing_events: Vec<_> = events.iter().map(event_json).collect();
    let json =
        json!({ "counts": found.counts, "open": found.open, "missing": missing, "missing_events": missing_events });
    if !common.is_json() {
        output::replace(out, page(cluster.name(), &found, &events).as_bytes())
            .map_err(|error| failure(USAGE, format!("{}: {error}", out.display()), "name another file: --out FILE"))?;
    }
    let mut text = format!("{}: {hidden} changes were left out without a reason\n", out.display());
    let unread = count(&found, |verdict| verdict == "unread");
    if unread > 0 {
        let _ =
            writeln!(text, "the relay has not read {unread} changes; `stormproof atproto crawl` names servers to it");
    }
    let _ = common.print(text.as_bytes(), &json);
    Ok(ExitCode::from(u8::from(hidden + unread > 0)))
}

/// The missing events that are no commits. An audit of an earlier release has none, and does not reply.
async fn account_findings(audit: &Client, found: &Found) -> Vec<AccountFinding> {
    let missing = count(found, |verdict| !verdict.starts_with("arrived") && verdict != "unread");
    let mut events = Vec::<AccountFinding>::new();
    // Findings are numbered from 1, and those that came after the counts were taken must not stand in for others.
    if found.missing.iter().filter(|commit| commit.number <= missing).count() as u64 == missing {
        return events;
    }
    loop {
        match audit.ask(AccountFindings::after(events.last().map_or(0, |last| last.number)), RETRY).await {
            Ok(more) if more.is_empty() => return events,
            Ok(more) => events.extend(more),
            Err(error) => {
                eprintln!("warning: missing account events are counted, but not listed: {error}");
                return events;
            }
        }
    }
}

fn event_json(event: &AccountFinding) -> serde_json::Value {
    let kind = if event.status.is_some() { "account" } else { "identity" };
    json!({
        "server": event.server, "seq": event.seq, "did": event.did, "kind": kind, "status": event.status,
        "verdict": event.verdict, "seen": date(event.seen_ms), "after_ms": event.after_ms,
    })
}

fn date(ms: u64) -> String {
    let micros = i64::try_from(ms).unwrap_or(0).saturating_mul(1_000);
    Datetime::new(micros).map_or_default(|date| date.to_string())
}

fn count(found: &Found, is_counted: impl Fn(&str) -> bool) -> u64 {
    found.counts.iter().filter(|(_, verdict, _)| is_counted(verdict)).map(|(.., count)| count).sum()
}

fn page(cluster: &str, found: &Found, events: &[AccountFinding]) -> String {
    let arrived = count(found, |verdict| verdict.starts_with("arrived"));
    let all = count(found, |_| true);
    let hidden = count(found, |verdict| verdict == "hidden");
    let unread = count(found, |verdict| verdict == "unread");
    let answer = match hidden {
        0 if unread > 0 => format!("It has not read {unread} of the changes."),
        0 => "It has left out nothing without saying why.".to_owned(),
        1 => "It has left out one change without a reason.".to_owned(),
        many => format!("It has left out {many} changes without a reason."),
    };
    let mut page = format!(
        "<!DOCTYPE html>
<html lang=\"en\"><meta charset=\"utf-8\"><meta name=\"viewport\" content=\"width=device-width\">
<title>What the relay left out</title><style>{STYLE}</style>
<main><h1>What the relay of “{}” left out</h1>
<p class=\"answer\">{answer}</p>
<p>Posts, likes and other changes on this network are kept on many servers. A <em>relay</em> collects them and passes them on to the
apps. What a relay leaves out, nobody sees there. This audit has read the servers itself, and has compared {all} changes with what the
relay passed on: {arrived} have arrived, {} have not, and {} are still being waited for.</p>",
        escape(cluster),
        all - arrived,
        found.open.saturating_sub(unread)
    );
    if !found.is_whole {
        page += "<p class=\"note\">The audit has not read all that the relay ever sent. It does not judge what it has missed.</p>";
    }
    let reasons: Vec<&Reason> = REASONS.iter().filter(|reason| count(found, |it| it == reason.verdict) > 0).collect();
    for Reason { verdict, title, text } in reasons {
        let number = count(found, |it| it == *verdict);
        let _ = write!(page, "<section class=\"{verdict}\"><h2>{title} <span>{number}</span></h2><p>{text}</p>");
        page += &servers(found, verdict);
        page += &changes(found.missing.iter().rev().filter(|it| it.verdict == *verdict));
        page += &account_changes(events.iter().rev().filter(|it| it.verdict == *verdict));
        page += "</section>";
    }
    page + METHOD + "</main></html>\n"
}

fn servers(found: &Found, verdict: &str) -> String {
    let mut servers: Vec<(&str, u64)> =
        found.counts.iter().filter(|(_, it, _)| it == verdict).map(|(server, _, count)| (&**server, *count)).collect();
    servers.sort_by_key(|(_, count)| std::cmp::Reverse(*count));
    let servers = servers.iter().map(|(server, count)| format!("<li>{}: {count}</li>", escape(server)));
    format!("<ul class=\"servers\">{}</ul>", servers.collect::<String>())
}

fn changes<'a>(missing: impl Iterator<Item = &'a Finding>) -> String {
    let mut accounts = BTreeMap::<(&str, &str), Vec<&Finding>>::new();
    let mut listed = 0;
    for finding in missing.take(LISTED) {
        accounts.entry((&finding.did, &finding.server)).or_default().push(finding);
        listed += 1;
    }
    if listed == 0 {
        return String::new();
    }
    let mut text = format!(
        "<details open><summary>The last {listed}, by account</summary><table><tr><th>account<th>changes<th>last one<th>waited for<th>its commit"
    );
    for ((did, server), findings) in accounts {
        let last = findings[0];
        let _ = write!(
            text,
            "<tr><td><a href=\"{}/xrpc/com.atproto.sync.getLatestCommit?did={did}\">{did}</a><td>{}<td>{}<td>{:.0} s<td><code>{}</code>",
            escape(server),
            findings.len(),
            date(last.seen_ms).get(..19).unwrap_or_default().replace('T', " "),
            last.after_ms as f64 / 1_000.0,
            last.commit,
        );
    }
    text + "</table></details>"
}

fn account_changes<'a>(missing: impl Iterator<Item = &'a AccountFinding>) -> String {
    let mut rows = String::new();
    for event in missing.take(LISTED) {
        let change = escape(event.status.as_deref().unwrap_or("new name or key"));
        let seen = date(event.seen_ms).get(..19).unwrap_or_default().replace('T', " ");
        let _ = write!(rows, "<tr><td>{}<td>{change}<td>{seen}<td>{}", escape(&event.did), event.seq);
    }
    if rows.is_empty() {
        return rows;
    }
    let head = "<tr><th>account<th>change<th>seen<th>number on its server";
    format!("<details open><summary>The last changes of accounts</summary><table>{head}{rows}</table></details>")
}

const STYLE: &str = "
body{font:17px/1.55 system-ui,sans-serif;color:#1c2430;background:#f6f7f9;margin:0}main{max-width:52rem;margin:auto;padding:2.5rem 1.2rem}
h1{font-size:1.9rem;line-height:1.2;margin:0 0 .6rem}h2{font-size:1.2rem;margin:0}h2 span{float:right}
.answer{font-size:1.25rem;font-weight:600}.note{color:#5a6575}
section{background:#fff;border-left:5px solid #9aa5b4;border-radius:4px;padding:1rem 1.2rem;margin:1.2rem 0;box-shadow:0 1px 3px #0002}
.hidden,.unread{border-color:#c0392b}.throttled{border-color:#d68910}
.servers{columns:2;padding-left:1.2rem;color:#3d4859}table{border-collapse:collapse;width:100%;font-size:.82rem}
details{overflow-x:auto}summary{cursor:pointer;color:#1f5fa8}th,td{text-align:left;padding:.3rem .7rem .3rem 0;border-bottom:1px solid #e6e9ee;white-space:nowrap}
code{font-size:.75rem}a{color:#1f5fa8}";

const METHOD: &str = "<h2>How this is known</h2>
<p>Every change on this network is signed by its author. The audit reads each server's own stream, checks the signature, and waits for the
same change on the relay. That something is late proves nothing, so it asks the relay: have you dealt with it, and do you pass on this
account? Only if the relay says yes twice, and the change is still not there, it counts as left out without a reason.</p>
<p>Anybody can check an entry. A click on an account shows its latest commit, on its own server: if the account has changed nothing since, it
is the one in the last column. All times are in UTC.</p>";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_of_strangers_are_only_text() {
        let counts = vec![("https://<script>.test".to_owned(), "throttled".to_owned(), 3)];
        let page = page("a & b", &Found { counts, ..Found::default() }, &[]);
        assert!(
            page.contains("a &amp; b") && page.contains("https://&lt;script&gt;.test: 3") && !page.contains("<script")
        );
        assert!(page.contains("It has left out nothing without saying why."));
    }
}
