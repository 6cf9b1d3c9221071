// The page of a sweep. report.html has its data and the helpers.
// `blames` describes each culprit other than the program.
const { summary, nights, speeds, notices, blames, checks, facts, nodes } = data;
const tonight = nights.at(-1);

const date = (night) => new Date(night.began).toISOString().slice(0, 16).replace("T", " ") + " UTC";

// On a narrow screen, each row of such a table becomes a block.
function list(id, head, rows) {
  const made = Object.assign(table(head, rows), { id });
  made.classList.add("list");
  return rows.length ? [made] : [];
}

function scenarioNames(names) {
  if (summary.scenarios.length === 1) return "";
  return names.length > 2 ? element("details", {}, element("summary", {}, many(names.length, "scenario")), names.map(note)) : names.join(", ");
}

function check(it) {
  const evidence = [it.failed_runs && many(it.failed_runs, "run") + " failed", it.promised && `${number(it.tested)} of ${number(it.promised)} tested`];
  return [
    element("span", { className: { passed: "good", failed: "bad" }[it.status] ?? "warn" }, it.status), element("b", {}, it.name),
    evidence.filter(Boolean).join("; "), scenarioNames(it.scenarios),
  ];
}

function links(kept) {
  if (!kept) return note("Not kept");
  const link = (path, text) => element("a", { href: `${kept.folder}/${path}`.split("/").map(encodeURIComponent).join("/") }, text);
  const files = [["report.html", "Report"], ["minimal.toml", "Smallest scenario"]].filter(([file]) => kept.files.includes(file));
  const logs = nodes[kept.folder].flatMap((node) => [link(node + "/output.log", node), " "]);
  return [element("p", {}, [...files, ["facts.txt", "Story"]].flatMap(([file, text]) => [link(file, text), " "])), logs.length && element("p", {}, "Logs: ", logs)];
}

function failure([signature, count]) {
  const isIt = (it) => it.signature === signature;
  const where = summary.scenarios.filter((it) => !it.negative && it.failures.some(isIt));
  const first = where[0].failures.find(isIt);
  const blame = blames[first.blame];
  const seen = nights.filter((night) => night.failures[signature]);
  const since = seen.length === 1 ? "New in this sweep." : `Seen in ${seen.length} sweeps since ${date(seen[0])}.`;
  return [
    element("span", { className: blame ? "warn" : "bad" }, `${number(count)} of ${number(sum(where.map((it) => it.runs)))}`),
    [
      element("p", {}, element("b", {}, signature)), element("p", {}, facts[signature]), note(`${since} Blame: ${blame?.culprit ?? "the program"}.`),
      scenarioNames(where.map((it) => it.scenario)), element("details", {}, element("summary", {}, "Replay"), element("pre", {}, first.replay)),
    ],
    links(summary.kept.find(isIt)),
  ];
}

const doubt = (it) => element("div", { className: "card" }, element("h3", { className: "warn" }, it.scenario), it.why.map((why) => element("p", { style: "white-space: pre-line" }, why)));

function trend() {
  const shown = nights.slice(-60);
  const most = Math.max(1, ...shown.map((night) => night.runs));
  const title = (night) => `${date(night)}: ${many(night.runs, "run")}, ${number(sum(Object.values(night.failures)))} failed`;
  const bar = (night) => element("i", { className: tone(night.sweep), style: `height: ${(100 * night.runs) / most}%`, title: title(night) });
  return [element("div", { className: "trend" }, shown.map(bar)), note(`A bar for each sweep since ${date(shown[0])}; the highest has ${many(most, "run")}. ${shown.filter((night) => night.sweep === "passed").length} of ${shown.length} passed.`)];
}

function scenario(it, index) {
  const marks = Object.entries(it.reached).sort((a, b) => a[1] - b[1]).map(([mark, runs]) => [mark, number(runs)]);
  const faults = Object.entries(it.faults).map(([kind, count]) => [kind, number(count.asked), number(count.fired)]);
  return [
    element("details", {}, element("summary", {}, it.scenario), table(["fault", "asked", "fired"], faults), table(["fact, rarest first", "runs"], marks)),
    element("span", { className: !it.runs || blames[it.blame] ? "warn" : tone(it.verdict) }, blames[it.blame]?.label ?? (it.runs ? it.verdict.replace("_", " ").replace("vacuous", "inconclusive") : "not run")),
    number(it.runs), number(it.excused), number(it.vacuous), number(marks.length),
    number(sum(Object.values(it.faults).map((count) => count.fired))), speeds[index] ? speeds[index].toLocaleString("en", { maximumSignificantDigits: 3 }) : "–",
  ];
}

const failures = Object.entries(tonight.failures).sort((a, b) => b[1] - a[1]);
const doubts = summary.scenarios.filter((it) => !["passed", "skipped"].includes(it.verdict) && it.why.length);
const noted = summary.scenarios.map((it, index) => ({ scenario: it.scenario, why: notices[index] })).filter((it) => it.why.length);
document.title = failures.length ? many(failures.length, "kind") + " of failure" : doubts.length ? "Not everything was tested" : "Passed";
document.body.append(
  element("h1", { className: tone(summary.sweep) }, document.title),
  note(`${many(summary.runs, "run")} of ${many(summary.scenarios.length, "scenario")}, ${many(summary.events, "event")}. Began ${date(tonight)}.`),
  ...section("Checks", list("checks", ["result", "check", "", summary.scenarios.length > 1 ? "in" : ""], checks.map(check))),
  ...section("Failures", list("failures", ["runs", "failure", "files"], failures.map(failure))),
  ...section("What was not tested", doubts.map(doubt)),
  ...section("Warnings and error exits", noted.map(doubt)),
  ...section("Trend", nights.length > 1 ? trend() : []),
  ...section("Scenarios", [table(["scenario", "result", "seeds", "excused", "inconclusive", "facts reached", "faults fired", "seeds/s per thread"], summary.scenarios.map(scenario))]));
