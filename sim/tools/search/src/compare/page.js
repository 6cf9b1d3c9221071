// The page of `compare`. report.html has its data and the helpers.
const { title, scenario, seed, worlds, calibration, skipped } = data;
const names = worlds.map((world) => world.name);

function time(nanos) {
  const [unit, name] = [[1e9, "s"], [1e6, "ms"], [1e3, "µs"]].find(([unit]) => nanos >= unit) ?? [1, "ns"];
  return (nanos / unit >= 100 ? number(nanos / unit) : (nanos / unit).toPrecision(2) * 1) + "\u00a0" + name;
}

// A row for each key that some world has in `part`, and a column for each world.
function beside(head, part, cell) {
  const keys = [...new Set(worlds.flatMap((world) => Object.keys(part(world))))].sort();
  const cells = (key) => worlds.map((world) => (key in part(world) ? cell(part(world)[key]) : "–"));
  return keys.length ? table([head, ...names], keys.map((key) => [key, ...cells(key)])) : note("None.");
}

const times = (tail) => (it) => element("span", {}, element("b", {}, time(it.median)), ` · ${time(it[tail])} `, element("span", { className: "muted" }, `(${number(it.count)})`));
const line = (name, cell) => [name, ...worlds.map(cell)];
const card = (heading, lines) => element("div", { className: "card" }, element("h3", {}, heading), lines.map((text) => element("p", {}, text)));
const failed = worlds.filter((world) => world.run.verdict !== "passed");

document.title = title;
document.body.append(
  element("h1", { className: failed.length ? tone(failed[0].run.verdict) : "good" }, failed.length ? "Not passed: " + failed.map((world) => world.name).join(", ") : "Passed in both worlds"),
  note(`${title}. ${scenario}, seed ${seed}. The same faults strike the same nodes at the same times.`),
  table(["", ...names], [
    line("verdict", ({ run }) => element("span", { className: tone(run.verdict) }, run.blame && run.blame !== "program" ? `stopped by the ${run.blame}` : run.verdict.replace("_", " "))),
    line("time in the run", ({ run }) => time(run.virtual_time * 1e9)),
    line("time to run it", ({ seconds }) => time(seconds * 1e9)),
    line("operations", ({ measured }) => number(sum(Object.values(measured.latencies).map((it) => it.count)))),
    line("failed or given up", ({ measured }) => number(measured.unsuccessful)),
  ]),
  ...failed.map((world) => card(world.name, world.run.facts)),
  ...section("Where the model is off by more than a factor of two", worlds.slice(0, -1).map((world) => card(world.name, world.off.length ? world.off : ["Nowhere, as far as there are enough values."]))),
  ...section("Latencies", [note("Median · 99th percentile (operations)."), beside("action", (world) => world.measured.latencies, times("p99"))]),
  ...section("Retries", [note("Facts that are declared as retries. Without a declaration, this is guessed from the name."), beside("fact", (world) => world.measured.retries, number)]),
  ...section("Recovery", [note("From the end of a fault until the operations that were open then have ended: median · longest (faults that left one open). Faults overlap."), beside("fault", (world) => world.measured.recoveries, times("longest"))]),
  ...section("Faults", [note("Asked · fired."), beside("fault", (world) => world.run.faults, (it) => `${number(it.asked)} · ${number(it.fired)}`), ...skipped.map(note)]),
  ...section("Calibration", [note("Measured on the machine of the real run. Paste it into a scenario file."), element("pre", {}, calibration)]));
