"use strict";
// Parses the data and derives from it when processes were up, what an event led to, and which events to show.

const by = (id) => document.getElementById(id);
const DATA = JSON.parse(document.getElementById("data").textContent);
const NEAR = { outside: 0, before: 1, direct: 2, evidence: 3 };
const PACKET = "ip.packet/1";

/// The cone of programs has nearly all of their events, and ends with checks that repeat.
function firstScope() {
  if (!DATA.failing.evidence.length) return NEAR.outside;
  return DATA.failing.kinds.includes(PACKET) && DATA.verdict !== "not_converged" ? NEAR.direct : NEAR.before;
}

const state = {
  tab: "events",
  search: "",
  // The node whose log or operations are listed; null for all.
  node: null,
  mergesIdle: true,
  view: "failing",
  scope: firstScope(),
  scale: "even",
  row: 22,
  hiddenNodes: new Set(),
  hiddenKinds: new Set(),
  selected: null,
  hovered: null,
};

/// Seconds, truncated to microseconds as on the command line.
function seconds(nanos) {
  return (Math.floor(nanos / 1e3) / 1e6).toFixed(6) + "s";
}

function span(nanos) {
  if (nanos >= 1e9) return +(nanos / 1e9).toPrecision(3) + " s";
  if (nanos >= 1e6) return +(nanos / 1e6).toPrecision(3) + " ms";
  if (nanos >= 1e3) return +(nanos / 1e3).toPrecision(3) + " µs";
  return nanos + " ns";
}

function nodeOf(event) {
  return event.p === undefined ? event.o : DATA.processes[event.p].node;
}

function placeOf(event) {
  if (event.p !== undefined) return DATA.processes[event.p].name;
  return event.o === undefined ? "nobody" : DATA.nodes[event.o];
}

/// Short names: a process without its node if that is unique, a protocol without the prefix that all of them share.
const SHORT = (() => {
  const tails = DATA.processes.map((process) => process.name.split("/").pop());
  const unique = (tail) => tails.filter((other) => other === tail).length === 1;
  const processes = DATA.processes.map((process, index) => (unique(tails[index]) && tails[index] !== "main" ? tails[index] : process.name.replace(/\/main$/, "")));
  const kinds = [...new Set([...DATA.failing.kinds, ...(DATA.passing ? DATA.passing.kinds : [])])];
  const family = kinds.length ? kinds[0].split(".")[0] + "." : "";
  const shared = kinds.every((kind) => kind.startsWith(family)) ? family.length : 0;
  return { processes, kinds: new Map(kinds.map((kind) => [kind, kind.slice(shared).replace(/\/1$/, "")])) };
})();

function faultName(window) {
  return window.kind + " #" + window.number;
}

function faultTone(window) {
  return /crash|power|host_loss/.test(window.kind) ? "bad" : "warn";
}

/// Whether an event begins or ends a fault, or the life of a process. A search keeps these as landmarks.
function isFault(event) {
  return ["strike", "relief", "crash", "halt", "boot"].includes(event.w);
}

function searchWords() {
  return state.search.toLowerCase().split(/\s+/).filter(Boolean);
}

/// Whether a text in lower case has all words of the search.
function matches(text) {
  return searchWords().every((word) => text.includes(word));
}

function isFound(event) {
  const effects = () => (event.f || []).flatMap((effect) => [effect.d, effect.q]);
  event.words ??= [placeOf(event), event.d, event.q, event.m, ...(event.l || []).map(([line]) => line), ...effects()].join(" ").toLowerCase();
  return matches(event.words);
}

/// The names of the faults that affected an event or a message in flight.
function faultNames(run, met) {
  return (met || []).map((index) => faultName(run.windows[index])).join(", ");
}

/// A short description for rows.
function brief(event) {
  const run = event.run;
  // All packets have one protocol, so their text says more.
  const isPacket = run.kinds[event.k] === PACKET && event.m;
  const kind = event.q ?? (isPacket ? event.m.split("\n")[0] : event.k === undefined ? "" : SHORT.kinds.get(run.kinds[event.k]));
  const from = event.x === undefined ? "nobody" : SHORT.processes[event.x];
  if (event.w === "deliver") return "← " + from + "  " + kind;
  if (event.w === "drop") return "never gets " + kind + " from " + from + ": " + (faultNames(run, event.h) || "it is down");
  if (event.w === "timer") return event.q ?? event.d;
  if (event.w === "strike" || event.w === "relief") {
    const window = run.windows[event.g];
    return window ? faultName(window) + (event.w === "strike" ? " begins, for " + span(window.to - window.from) : " ends") : event.w;
  }
  return event.d;
}

/// Adds to a run what each event led to, and when each process was up.
function prepare(run, name) {
  run.name = name;
  run.leads = run.events.map(() => []);
  run.up = DATA.processes.map(() => []);
  run.events.forEach((event, index) => {
    event.i = index;
    event.run = run;
    event.z = event.z || 0;
    if (event.c !== undefined) run.leads[event.c].push(index);
    if (event.p === undefined) return;
    const lives = run.up[event.p];
    if (event.w === "boot") lives.push({ from: event.t, to: run.end });
    if ((event.w === "crash" || event.w === "halt") && lives.length) lives[lives.length - 1].to = event.t;
  });
  run.events.forEach((event) => (event.h || []).forEach((window) => {
    const affected = run.leads[run.windows[window].event];
    if (!affected.includes(event.i)) affected.push(event.i);
  }));
  return run;
}

const RUNS = { failing: prepare(DATA.failing, "failing") };
if (DATA.passing) RUNS.passing = prepare(DATA.passing, "passing");

/// A key that identifies the same event in both runs.
function likeness(run, event) {
  return [event.t, event.p, event.w, event.k === undefined ? "" : run.kinds[event.k]].join("|");
}

/// A search covers the whole run.
function scope() {
  return state.search ? NEAR.outside : state.scope;
}

/// Whether an event passes the search, and the filters by node and message.
function passesFilters(run, event) {
  if (state.hiddenNodes.has(nodeOf(event))) return false;
  if (state.search && !isFault(event) && !isFound(event)) return false;
  return event.k === undefined || !state.hiddenKinds.has(run.kinds[event.k]);
}

function wantedOfFailing() {
  const run = RUNS.failing;
  // The end of a fault is shown with its beginning, and a restart with its crash.
  const beginning = (event) => (event.w === "relief" ? run.windows[event.g]?.event : event.b?.find(([, why]) => why === "restart")?.[0]);
  const wanted = (event) => event.z >= scope() || run.events[beginning(event)]?.z >= scope();
  return run.events.filter((event) => wanted(event) && passesFilters(run, event));
}

/// The events to show of the passing run: before the first difference those also shown of the failing run, then all
/// events of the same processes until the failing run ends.
function wantedOfPassing() {
  const run = RUNS.passing;
  if (scope() === NEAR.outside) return run.events.filter((event) => passesFilters(run, event));
  const shown = wantedOfFailing();
  const alike = new Set(shown.map((event) => likeness(RUNS.failing, event)));
  const lanes = new Set(shown.map((event) => event.p));
  const parted = DATA.difference ? DATA.difference.at : Infinity;
  const last = shown.length ? shown[shown.length - 1].t : 0;
  const wanted = (event) =>
    event.t < parted ? alike.has(likeness(run, event)) : event.t <= last && (event.p === undefined ? false : lanes.has(event.p));
  return run.events.filter((event) => wanted(event) && passesFilters(run, event));
}

/// Keeps one row for each process of every series of idle events. `merged` maps its event to all that it stands for.
function withIdleMerged(run, all) {
  const [events, merged, series] = [[], new Map(), new Map()];
  for (const event of all) {
    if (!state.mergesIdle || !event.y || event.z === NEAR.evidence || event === state.selected) {
      series.clear();
      events.push(event);
    } else if (series.has(event.p)) {
      const members = series.get(event.p);
      members.push(event);
      merged.set(members[0], members);
    } else {
      series.set(event.p, [event]);
      events.push(event);
    }
  }
  return { run, events, merged, count: all.length };
}

function briefOfMerged(members) {
  const count = (kind, word) => {
    const found = members.filter((event) => event.w === kind).length;
    return found ? [`${found.toLocaleString("en")} ${word}${found > 1 ? "s" : ""}`] : [];
  };
  return `idle: ${[...count("timer", "wake-up"), ...count("deliver", "empty packet")].join(", ")} in ${span(members.at(-1).t - members[0].t)}`;
}

/// The runs to show, each with its events.
function shownRuns() {
  const shown = [];
  if (state.view !== "passing") shown.push(withIdleMerged(RUNS.failing, wantedOfFailing()));
  if (state.view !== "failing" && RUNS.passing) shown.push(withIdleMerged(RUNS.passing, wantedOfPassing()));
  return shown;
}
