//! The pages of an application's failure and of its sweep, in a browser.

#[path = "../../../../../tools/runner/tests/all/browser.rs"]
mod browser;

use super::tools::Project;
use browser::{Browser, WIDE};
use runner::Exit;
use serde_json::{Value, json};

/// The least width of a headless window.
const NARROW: u32 = 500;

/// Redis keeps its orders only in memory, and loses power after the last one.
const SCENARIO: &str = "project = '.'
    limits = { requests = 4, settle = '1s', liveness = '5s', watch = '5s' }
    swarm = { safety = false, capacities = false, liveness = false }
    fault = [{ kind = 'power_loss', target = 'redis', at = '3s', lasts = '100ms' }]
    program.redis.command = 'sh start.sh'
    program.redis.finally.received = 'redis-cli -e SMEMBERS orders'
    program.client.step = 'redis-cli -e -h redis SADD orders {{step.id}}'";
const START: &str =
    r"printf '<b>mark'; sleep 0.01; printf 'up</script> \033[31m(\n'; exec redis-server --protected-mode no";

const USE_REPORT: &str = r##"
const rows = () => layout.panes[0].events.map((event) => layout.panes[0].merged.has(event) ? "idle" : brief(event));
await click("Everything");
const seen = { runs: layout.panes.length, rows: rows(), events: DATA.failing.events.length };
seen.direct = DATA.failing.events.filter((event) => event.z >= NEAR.direct).length;
await click("Merge idle");
seen.unmerged = rows().length;
await type("sadd 7002001");
seen.found = rows().filter((row) => row.includes("SADD"));
await click("Operations");
seen.foundCalls = texts(".call");
await type("");
seen.calls = texts(".call");
seen.bars = all(".bar").map((bar) => bar.offsetLeft);
await click("Logs");
await type("[31m(");
seen.lines = texts(".line");
seen.marks = texts("mark");
seen.overflow = document.documentElement.scrollWidth - innerWidth;
return seen;"##;

const USE_INDEX: &str = r##"return {
  checks: all("#checks tr").slice(1).map((row) => row.cells[0].textContent + " " + row.cells[1].textContent),
  links: all("#failures a").map((link) => link.getAttribute("href")),
  text: document.body.innerText,
};"##;

fn strings(list: &Value) -> Vec<&str> {
    list.as_array().unwrap().iter().map(|text| text.as_str().unwrap()).collect()
}

fn check_report(seen: &Value) {
    let (rows, events) = (strings(&seen["rows"]), seen["events"].as_u64().unwrap());
    assert!(seen["runs"] == 1 && seen["overflow"] == 0 && seen["unmerged"] == events, "{seen}");
    assert!(rows.contains(&"idle") && rows.len() as u64 <= events / 2, "{seen}");
    assert!(seen["direct"].as_u64().unwrap() <= events / 5, "{seen}");
    let found = strings(&seen["found"]);
    assert!(found.contains(&"← client-0  SADD orders 7002001") && found.len() == 2, "{found:?}");

    let calls = strings(&seen["calls"]);
    assert!(calls.len() == 5 && calls[4].starts_with("power_loss #1"), "{calls:?}");
    assert!(calls[1].starts_with("redis-cli -e -h redis SADD orders 7002001 ok"), "{calls:?}");
    assert_eq!(strings(&seen["foundCalls"]), [calls[1], calls[4]]);
    assert!(seen["bars"].as_array().unwrap().is_sorted_by(|a, b| a.as_u64() <= b.as_u64()), "{seen}");
    assert!(seen["bars"][0].as_u64() < seen["bars"][4].as_u64(), "{seen}");

    let lines = strings(&seen["lines"]);
    let printed = Vec::from_iter(lines.iter().map(|line| *line == r"<b>markup</script> \u{1b}[31m("));
    let fault = lines.iter().position(|line| line.starts_with("power_loss #1 begins")).unwrap();
    assert!(printed[..fault].contains(&true) && printed[fault..].contains(&true), "{lines:?}");
    assert_eq!(seen["marks"], json!(["[31m(", "[31m("]));
}

#[test]
fn the_pages_show_requests_logs_operations_and_checks() {
    let Some(browser) = Browser::find().filter(|_| !skip::lacks("redis-server")) else { return };
    let project = Project::of(SCENARIO).with("start.sh", START);
    project.expect(Exit::Violated, "sweep @/test.toml --seeds 0..1 --jobs 1 --recheck 0 --shrink-time 0s --out @/out");
    let out = project.0.path().join("out");
    let index = browser.ask(out.join("index.html").to_str().unwrap(), "", WIDE, USE_INDEX);
    assert_eq!(index["checks"][0], "failed delivery");
    let text = index["text"].as_str().unwrap();
    assert!(text.contains("was acknowledged") && !text.contains("hears from"), "the story is only linked: {text}");
    let links = strings(&index["links"]);
    assert!(links.iter().all(|link| out.join(link).is_file()), "{links:?}");
    assert!(links[0].ends_with("/report.html") && links.iter().any(|link| link.ends_with("/redis-0/output.log")));
    for width in [WIDE, NARROW] {
        check_report(&browser.ask(out.join(links[0]).to_str().unwrap(), "", width, USE_REPORT));
    }
}
