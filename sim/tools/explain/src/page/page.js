// The page: fills the head, handles pointer, keys and printing, and keeps the current view in the URL.

let ink = palette();
let pending = false;
// Until the user touches the page, the selected event stays in view when the window is resized.
let touched = false;

function refresh() {
  if (pending) return;
  pending = true;
  requestAnimationFrame(() => {
    pending = false;
    paint();
  });
}

function paint() {
  if (state.tab !== "events") return;
  const started = performance.now();
  const scroll = by("scroll");
  const [width, height] = [scroll.clientWidth, scroll.clientHeight];
  const wide = Math.max(width, layout.width);
  drawHeader(sized(by("lanes"), width, HEADER), layout, ink);
  drawBody(sized(by("canvas"), wide, height), layout, ink, scroll.scrollTop, height, state);
  const [map, tall] = [by("map"), by("diagram").clientHeight];
  drawMap(sized(map, 52, tall), layout, ink, 52, tall, scroll.scrollTop, height);
  document.documentElement.dataset.drawMs = (performance.now() - started).toFixed(1);
}

/// Sizes the diagram to fill the window below the bar, so that both are visible at once.
function fitStage() {
  if (matchMedia("(max-width: 1100px)").matches) return by("stage").style.removeProperty("height");
  const above = by("tabs-bar").offsetHeight + by("bar").offsetHeight;
  return by("stage").style.setProperty("height", Math.max(520, innerHeight - above - 1) + "px");
}

/// Recomputes the layout and keeps the middle of the view in place.
function relayout(keep = true) {
  if (state.tab !== "events") return;
  const started = performance.now();
  const scroll = by("scroll");
  const middle = layout && keep ? timeAt(scroll.scrollTop + scroll.clientHeight / 2) : null;
  layout = makeLayout(scroll.clientWidth);
  sized(by("canvas"), Math.max(scroll.clientWidth, layout.width), scroll.clientHeight);
  by("spacer").style.height = Math.max(0, layout.height + 40 - scroll.clientHeight) + "px";
  if (!touched && state.selected) reveal(state.selected, "always");
  else if (middle !== null) scroll.scrollTop = heightAt(layout, middle) - scroll.clientHeight / 2;
  by("count").textContent = layout.panes.map(shownCount).join(" | ") + " events";
  document.documentElement.dataset.layoutMs = (performance.now() - started).toFixed(1);
  paint();
}

function shownCount(pane) {
  const [shown, all] = [pane.count, pane.run.events.length].map((count) => count.toLocaleString("en"));
  return shown === all ? all : shown + " of " + all;
}

function timeAt(y) {
  const row = layout.rows[Math.min(layout.rows.length - 1, rowFrom(layout, y))];
  return row ? row.t : 0;
}

function select(event, centre = true) {
  state.selected = event;
  if (event && state.tab !== "events") showTab("events");
  if (event) reveal(event, centre);
  showDetails();
  remember();
  refresh();
}

/// Selects an event from the upper half of the page.
function jumpTo(event) {
  select(event, "always");
  by("tabs-bar").scrollIntoView();
}

/// Shows the diagram or a list, at the time of the selected event.
function showTab(tab) {
  state.tab = tab;
  for (const id of ["bar", "diagram", "map", "legend"]) by(id).hidden = tab !== "events";
  by("list").hidden = tab === "events";
  controls();
  fitStage();
  if (tab === "events") {
    relayout(false);
    by("scroll").scrollTop = heightAt(layout, state.selected?.t ?? 0) - by("scroll").clientHeight / 2;
  } else {
    fillList();
  }
  showDetails();
  remember();
}

function search(text) {
  touched = true;
  state.search = text.trim();
  showTab(state.tab);
}

function change(key, value) {
  state[key] = value;
  controls();
  relayout();
  showDetails();
  remember();
}

/// Makes an event visible: relaxes the filters if they hide it, and scrolls to it.
function reveal(event, centre) {
  const shown = () => layout.panes.find((pane) => pane.run === event.run && pane.y.has(event.i));
  if (!shown()) {
    if (event.run.name !== state.view && state.view !== "both") state.view = event.run.name;
    state.hiddenNodes.delete(nodeOf(event));
    if (event.k !== undefined) state.hiddenKinds.delete(event.run.kinds[event.k]);
    if (!passesFilters(event.run, event)) state.search = by("search").value = "";
    if (event.z < scope()) state.scope = event.z;
    controls();
    relayout(false);
  }
  const pane = shown();
  if (!pane) return;
  const [scroll, y] = [by("scroll"), pane.y.get(event.i)];
  const out = y < scroll.scrollTop + 30 || y > scroll.scrollTop + scroll.clientHeight - 30;
  if (out || centre === "always") scroll.scrollTop = y - scroll.clientHeight * 0.4;
}

function evidence(step = 1) {
  const all = RUNS.failing.evidence;
  if (!all.length) return;
  const now = state.selected ? all.indexOf(state.selected.i) : -1;
  select(RUNS.failing.events[all[now < 0 ? all.length - 1 : (now + step + all.length) % all.length]], "always");
}

function difference() {
  if (!DATA.difference) return;
  const event = DATA.difference.here !== null ? RUNS.failing.events[DATA.difference.here] : RUNS.passing.events[DATA.difference.there];
  select(event, "always");
}

function zoom(factor) {
  state.row = Math.max(2, Math.min(48, state.row * factor));
  relayout();
}

/// The event under the pointer, from the nearest row.
function eventAt(x, y) {
  const height = y + by("scroll").scrollTop;
  const near = [rowFrom(layout, height) - 1, rowFrom(layout, height)].map((index) => layout.rows[index]).filter(Boolean);
  near.sort((a, b) => Math.abs(a.y - height) - Math.abs(b.y - height));
  const pane = layout.panes.findIndex((it) => x >= it.x - 6 && x < it.x + it.width - 6);
  for (const row of near) {
    if (Math.abs(row.y - height) <= Math.max(6, layout.row * 0.7) && row.events[pane]) return row.events[pane];
  }
  return null;
}

function step(by_) {
  const run = state.selected ? state.selected.run : layout.panes[0] && layout.panes[0].run;
  const pane = layout.panes.find((it) => it.run === run) || layout.panes[0];
  if (!pane || !pane.events.length) return;
  const now = state.selected ? pane.events.findIndex((event) => event.i >= state.selected.i) : -1;
  const next = Math.max(0, Math.min(pane.events.length - 1, (now < 0 && state.selected ? pane.events.length : now) + by_));
  select(pane.events[next]);
}

function fillHead() {
  by("verdict").textContent = DATA.blame?.label ?? DATA.verdict.replace("_", " ").replace("vacuous", "inconclusive");
  by("verdict").classList.add(DATA.blame?.label || DATA.verdict === "vacuous" ? "warn" : DATA.failed ? "bad" : "good");
  by("title").textContent = DATA.title;
  by("sentence").textContent = DATA.sentence;
  by("facts").classList.toggle("passed", !DATA.failed);
  by("facts").replaceChildren(...DATA.facts.map((fact) => element("li", {}, fact)));
  if (DATA.about) by("about").textContent = "The oracle " + DATA.oracle + " checks: " + DATA.about + ".";
  by("replay").textContent = DATA.replay;
  const pairs = [
    ["Scenario", DATA.scenario], ["Seed", DATA.seed], ["Virtual time", seconds(DATA.virtual_time)],
    ["Events", (RUNS.failing.events.length + RUNS.failing.left_out + DATA.tail).toLocaleString("en")],
    ["Not shown", DATA.tail && "the last " + DATA.tail.toLocaleString("en") + " events, in which the run only waits"], ["Fingerprint", DATA.fingerprint], ["Signature", DATA.signature],
    ["Blame", DATA.blame?.culprit],
  ];
  by("meta").replaceChildren(...pairs.filter(([, value]) => value).map(([name, value]) => element("div", {}, element("dt", {}, name), element("dd", {}, value))));
  by("cards").replaceChildren(...curve(), ...spots(), ...faults(), ...tree(), ...code(), ...comparison());
}

/// The places to look at first, with their code; lines that ran are marked with a bar.
function spots() {
  if (DATA.no_place) return [element("div", { class: "card" }, element("h2", {}, "No place in the code was found"), element("p", {}, DATA.no_place))];
  if (!DATA.spots.length) return [];
  const line = (spot, from) => ([number, text]) => element("span", { class: (number === spot.line ? "here " : "") + (spot.ran.includes(number) ? "ran" : "") }, String(number).padStart(5) + "  " + text.slice(from) + "\n");
  const indent = (spot) => Math.min(...spot.code.filter(([, text]) => text.trim()).map(([, text]) => text.search(/\S/)));
  const one = (spot) => element("div", { class: "spot" },
    element("p", {}, element("code", {}, spot.file + ":" + spot.line), spot.function ? " in " + spot.function + " " : " ",
      element("button", { class: "link", type: "button", onclick: () => jumpTo(RUNS.failing.events[spot.event]) }, "event " + RUNS.failing.events[spot.event].n)),
    element("p", {}, spot.why),
    element("pre", { class: "code" }, ...spot.code.map(line(spot, indent(spot)))));
  return [element("div", { class: "card look" }, element("h2", {}, "Look here first"), element("div", { class: "spots" }, ...DATA.spots.map(one)))];
}

/// The share of forks that fail after each event, the event that decides, and the changes of state.
function curve() {
  if (!DATA.failed || (DATA.story && !DATA.curve)) return [];
  const changes = DATA.state_changes.map((it) => element("div", { class: "state" }, element("p", {}, it.what),
    element("ul", {}, ...it.changes.map((change) => element("li", {}, change)))));
  const card = (...parts) => [element("div", { class: "card" }, element("h2", {}, "The deciding event"), ...parts, ...changes)];
  if (!DATA.curve) return card(element("p", {}, DATA.deciding[0]));
  const { forks, points, words, event } = DATA.curve;
  const deciding = RUNS.failing.events[event];
  const bar = ([number, failed], index) => element("span", {
    class: deciding?.n === number ? "here" : "",
    style: `flex: ${(points[index + 1]?.[0] ?? number + 1) - number}; --share: ${(100 * failed) / forks}%`,
    title: `after event ${number}, ${failed} of ${forks} forks fail`,
    onclick: () => jumpTo(RUNS.failing.events.find((it) => it.n >= number)),
  });
  const link = deciding ? [element("button", { class: "link", type: "button", onclick: () => jumpTo(deciding) }, "event " + deciding.n)] : [];
  const axis = ["start", "chance to fail if the faults end here, 0 to 100 %", "event " + points.at(-1)[0]];
  return card(
    element("p", {}, element("b", {}, words[0]), " " + words[1] + " ", ...link),
    element("div", { class: "curve" }, ...points.map(bar)),
    element("div", { class: "axis" }, ...axis.map((text) => element("span", {}, text))));
}

/// The faults that may have mattered, with what each did.
function faults() {
  if (!DATA.faults.length) return [];
  const one = (fault) => {
    const event = RUNS.failing.events[fault.event];
    return element("li", {}, fault.did + " ", element("button", { class: "link", type: "button", onclick: () => jumpTo(event) }, "event " + event.n));
  };
  return [element("div", { class: "card" }, element("h2", {}, "What went wrong on the way"), element("ul", { class: "faults" }, ...DATA.faults.map(one)))];
}

/// The children of each process, with their failures and what their supervisors decided.
function tree() {
  if (!DATA.tree.length) return [];
  const line = ({ text, failure }) => {
    const event = failure !== null && RUNS.failing.events.find((event) => event.n === failure);
    const shown = event ? element("button", { class: "link", type: "button", onclick: () => jumpTo(event) }, text) : text;
    return element("span", { class: failure === null ? "" : "here" }, shown, "\n");
  };
  return [element("div", { class: "card" }, element("h2", {}, "Supervision"), element("pre", { class: "code tree" }, ...DATA.tree.map(line)))];
}

/// The lines that stated the facts, each with its callers, its code, and what changed in the actor.
function code() {
  if (!DATA.sites.length) return [];
  const excerpt = (line) => element("pre", { class: "code" }, ...line.code.map(([number, text]) =>
    element("span", { class: number === line.line ? "here" : "" }, String(number).padStart(5) + "  " + text + "\n")));
  // Facts are often stated by a small helper, so its caller's code says more.
  const callers = (site) => site.lines.map((line, nth) => element("details", nth === Math.min(1, site.lines.length - 1) ? { open: "" } : {},
    element("summary", {}, nth ? "from " : "at ", element("code", {}, line.file + ":" + line.line), line.function ? " in " + line.function : ""), excerpt(line)));
  const site = (it) => {
    const event = RUNS.failing.events[it.event];
    const show = element("button", { class: "link", type: "button", onclick: () => jumpTo(event) }, "event " + event.n);
    const changes = it.changes.length ? [element("p", { class: "changes" }, it.changes.join("  ·  "))] : [];
    return element("details", { class: "site" }, element("summary", {}, element("b", {}, placeOf(event)), ": " + it.deed + " ", show), ...callers(it), ...changes);
  };
  return [element("div", { class: "card" }, element("h2", {}, "Call stacks of the key events"), ...DATA.sites.map(site))];
}

function comparison() {
  if (!DATA.failed || !(DATA.passing || DATA.alone)) return [];
  if (!DATA.passing) return [element("div", { class: "card" }, element("h2", {}, "Nearest passing run"), element("p", {}, "None was found nearby: " + DATA.alone + "."))];
  const card = element("div", { class: "card" }, element("h2", {}, "Nearest passing run"), element("p", {}, "It is " + DATA.passing_is + "."));
  const it = DATA.difference;
  if (it) {
    card.append(element("div", { class: "sides" },
      element("div", { class: "side" }, element("b", {}, "Failing: " + it.which + " is at " + seconds(it.at)), it.here_says),
      element("div", { class: "side good" }, element("b", {}, "Passing (differs in the " + it.part + ")"), it.there_says)));
  }
  return [card];
}

function hasTab(tab) {
  return tab === "logs" || (tab === "operations" && DATA.operations.length > 0);
}

/// Updates the controls to match the state.
function controls() {
  const count = (least) => RUNS.failing.events.filter((event) => event.z >= least).length.toLocaleString("en");
  const group = (id, choices, now, pick) => by(id).replaceChildren(...choices.map(([value, name, small]) => {
    const button = element("button", { type: "button", "aria-pressed": String(value === now), onclick: () => pick(value) }, name);
    if (small) button.append(element("small", {}, small));
    return button;
  }));
  const changes = (key) => (value) => change(key, value);
  const found = (count) => state.search && count().toLocaleString("en");
  const lists = Object.entries(LISTS).filter(([tab]) => hasTab(tab)).map(([tab, list]) => [tab, list.title, found(list.count)]);
  group("tabs", [["events", "Events", found(() => RUNS.failing.events.filter(isFound).length)], ...lists], state.tab, showTab);
  const views = [["failing", "Failing"], ["both", "Side by side"], ["passing", "Passing"]].filter(([view]) => view !== "both" || innerWidth >= NARROW);
  group("views", DATA.passing ? views : [], state.view, changes("view"));
  group("merges", RUNS.failing.events.some((event) => event.y) ? [[true, "Merge idle"]] : [], state.mergesIdle, () => change("mergesIdle", !state.mergesIdle));
  const scopes = [[NEAR.direct, "Direct causes", count(NEAR.direct)], [NEAR.before, "Causal cone", count(NEAR.before)], [NEAR.outside, "Everything", count(NEAR.outside)]];
  group("scopes", RUNS.failing.evidence.length && !state.search ? scopes : [], state.scope, changes("scope"));
  group("scales", [["even", "Even rows"], ["time", "True time"]], state.scale, changes("scale"));
  group("zooms", [[1 / 1.35, "−"], [1.35, "+"]], null, zoom);
  const jumps = [];
  if (RUNS.failing.evidence.length) jumps.push(["evidence", "Evidence"]);
  if (DATA.difference) jumps.push(["difference", "First difference"]);
  group("jumps", jumps, null, (value) => (value === "evidence" ? evidence() : difference()));
  const checks = (id, names, hidden, keyOf, counts) => by(id).replaceChildren(...names.map((name, index) => {
    const box = element("input", { type: "checkbox" });
    const key = keyOf(name, index);
    box.checked = !hidden.has(key);
    box.onchange = () => { if (box.checked) hidden.delete(key); else hidden.add(key); relayout(); remember(); };
    return element("label", {}, box, name, element("small", {}, String(counts.get(key) || 0)));
  }));
  const tally = (key) => RUNS.failing.events.reduce((sums, event) => sums.set(key(event), (sums.get(key(event)) || 0) + 1), new Map());
  checks("node-list", DATA.nodes, state.hiddenNodes, (_, index) => index, tally(nodeOf));
  const kinds = [...new Set([...DATA.failing.kinds, ...(DATA.passing ? DATA.passing.kinds : [])])].sort();
  by("kind-menu").hidden = kinds.length < 2;
  checks("kind-list", kinds, state.hiddenKinds, (name) => name, tally((event) => (event.k === undefined ? "" : DATA.failing.kinds[event.k])));
}

function fillLegend() {
  const sign = (event, label, extra = {}) => {
    const canvas = document.createElement("canvas");
    const pen = sized(canvas, 22, 18);
    if (event) drawSign(pen, { row: 18 }, ink, { z: 0, ...event }, 8, 9);
    if (extra.effects) drawEffects(pen, { laneWidth: 60 }, ink, { f: extra.effects }, 0, 9);
    return element("span", {}, canvas, label);
  };
  by("legend").replaceChildren(
    sign({ w: "deliver", z: 0 }, "message handled"), sign({ w: "timer", z: 0 }, "timer"), sign({ w: "boot" }, "start"), sign({ w: "crash" }, "crash"),
    sign({ w: "drop" }, "message lost"), sign({ w: "unarrived" }, "message not arrived at the end"), sign({ w: "strike" }, "fault begins"), sign({ w: "relief" }, "fault ends"),
    sign(null, "made durable", { effects: [{ w: "sync" }] }), sign(null, "fact stated", { effects: [{ w: "mark" }] }), sign(null, "disk error", { effects: [{ w: "error" }] }),
    sign({ w: "deliver", z: 2 }, "direct cause"), sign({ w: "deliver", z: 3 }, "carried the facts"));
}

/// Keeps the view in the URL, so that a link shows the same.
function remember() {
  const view = new URLSearchParams({ view: state.view, scope: state.scope, scale: state.scale });
  if (state.tab !== "events") view.set("tab", state.tab);
  if (state.search) view.set("search", state.search);
  if (state.node !== null) view.set("node", DATA.nodes[state.node]);
  if (!state.mergesIdle) view.set("idle", "all");
  if (state.selected) view.set("event", state.selected.run.name + "." + state.selected.n);
  try { history.replaceState(null, "", "#" + view); } catch { /* Not allowed in an embedded page. */ }
}

function recall() {
  const view = new URLSearchParams(location.hash.slice(1));
  if (["failing", "both", "passing"].includes(view.get("view")) && (DATA.passing || view.get("view") === "failing")) state.view = view.get("view");
  if (view.has("scope") && RUNS.failing.evidence.length) state.scope = Number(view.get("scope"));
  if (view.has("scale")) state.scale = view.get("scale") === "time" ? "time" : "even";
  if (view.has("row")) state.row = Math.max(2, Math.min(48, Number(view.get("row")) || 22));
  if (hasTab(view.get("tab"))) state.tab = view.get("tab");
  state.search = by("search").value = view.get("search")?.trim() ?? "";
  if (DATA.nodes.includes(view.get("node"))) state.node = DATA.nodes.indexOf(view.get("node"));
  state.mergesIdle = view.get("idle") !== "all";
  if (view.has("theme")) theme(view.get("theme"));
  const [name, number] = (view.get("event") || "").split(".");
  return RUNS[name] ? RUNS[name].events.find((event) => event.n === Number(number)) : undefined;
}

function theme(name) {
  document.documentElement.dataset.theme = name;
  ink = palette();
}

/// Prints the diagram as filtered, in pieces that fit a page. If both runs are shown, only the failing one is printed.
function preparePrint() {
  const before = document.documentElement.dataset.theme;
  theme("light");
  const made = makeLayout(1000, shownRuns().slice(0, 1), 20, "even");
  const pieces = printPieces(made.rows.length);
  const parts = [element("h2", {}, "Space-time diagram: " + made.panes.map(shownCount) + " events")];
  if (pieces.length && pieces[0][0]) parts.push(element("p", {}, "The last " + (made.rows.length - pieces[0][0]) + " rows."));
  pieces.forEach(([first, end]) => {
    const [top, bottom] = [made.rows[first].y - 14, made.rows[end - 1].y + 14];
    const canvas = document.createElement("canvas");
    const pen = sized(canvas, made.width, HEADER + bottom - top, 2);
    drawHeader(pen, made, ink);
    pen.beginPath();
    pen.rect(0, HEADER, made.width, bottom - top);
    pen.clip();
    pen.translate(0, HEADER);
    drawBody(pen, made, ink, top, bottom - top, {});
    parts.push(element("img", { src: canvas.toDataURL("image/png"), alt: "Space-time diagram, rows " + (first + 1) + " to " + end }));
  });
  by("print").replaceChildren(...parts);
  document.documentElement.dataset.restore = before;
}

/// Splits the rows into pages: a few below the head, then at most eight full pages. The end matters most, so earlier
/// rows are dropped.
function printPieces(count) {
  const [few, many, pages] = [14, 44, 8];
  const pieces = [];
  let first = Math.max(0, count - few - many * pages);
  while (first < count) {
    const end = Math.min(count, first + (pieces.length ? many : few));
    pieces.push([first, end]);
    first = end;
  }
  return pieces;
}

function listen() {
  const scroll = by("scroll");
  scroll.addEventListener("scroll", refresh, { passive: true });
  scroll.addEventListener("pointermove", (pointer) => {
    const box = scroll.getBoundingClientRect();
    const event = eventAt(pointer.clientX - box.left + scroll.scrollLeft, pointer.clientY - box.top);
    scroll.style.cursor = event ? "pointer" : "default";
    if (event !== state.hovered) { state.hovered = event; refresh(); }
  });
  scroll.addEventListener("click", (pointer) => {
    const box = scroll.getBoundingClientRect();
    select(eventAt(pointer.clientX - box.left + scroll.scrollLeft, pointer.clientY - box.top), false);
  });
  scroll.addEventListener("wheel", (wheel) => {
    if (!wheel.ctrlKey && !wheel.metaKey) return;
    wheel.preventDefault();
    zoom(wheel.deltaY < 0 ? 1.15 : 1 / 1.15);
  }, { passive: false });
  by("map").addEventListener("click", (pointer) => {
    const box = by("map").getBoundingClientRect();
    scroll.scrollTop = ((pointer.clientY - box.top) / box.height) * Math.max(box.height, layout.height) - scroll.clientHeight / 2;
  });
  let typing;
  by("search").addEventListener("input", () => {
    clearTimeout(typing);
    typing = setTimeout(() => search(by("search").value), 150);
  });
  const keys = { "/": () => by("search").select(), ArrowDown: () => step(1), ArrowUp: () => step(-1), e: () => evidence(), d: difference, "+": () => zoom(1.35), "-": () => zoom(1 / 1.35), Escape: () => select(null),
    c: () => state.selected && state.selected.c !== undefined && select(state.selected.run.events[state.selected.c]) };
  document.addEventListener("keydown", (key) => {
    if (key.defaultPrevented || key.ctrlKey || key.metaKey || key.altKey || /^(INPUT|SELECT)$/.test(document.activeElement.tagName)) return;
    if (key.key !== "/" && (state.tab !== "events" || /^(SUMMARY|BUTTON)$/.test(document.activeElement.tagName))) return;
    if (keys[key.key]) { key.preventDefault(); keys[key.key](); }
  });
  by("copy").onclick = async () => {
    try { await navigator.clipboard.writeText(DATA.replay); } catch { getSelection().selectAllChildren(by("replay")); document.execCommand("copy"); }
    by("copy").textContent = "Copied";
    setTimeout(() => (by("copy").textContent = "Copy"), 1500);
  };
  by("theme").onclick = () => { theme(document.documentElement.dataset.theme === "dark" ? "light" : "dark"); fillLegend(); refresh(); };
  document.addEventListener("click", (click) => document.querySelectorAll(".menu[open]").forEach((menu) => menu.contains(click.target) || (menu.open = false)));
  ["wheel", "pointerdown", "keydown"].forEach((name) => addEventListener(name, () => (touched = true), { passive: true, capture: true }));
  addEventListener("resize", fitStage);
  new ResizeObserver(() => relayout()).observe(scroll);
  const dark = matchMedia("(prefers-color-scheme: dark)");
  dark.addEventListener("change", () => { theme(dark.matches ? "dark" : "light"); fillLegend(); refresh(); });
  addEventListener("beforeprint", preparePrint);
  addEventListener("afterprint", () => { theme(document.documentElement.dataset.restore || "light"); refresh(); });
}

function start() {
  theme(matchMedia("(prefers-color-scheme: dark)").matches ? "dark" : "light");
  // The end of a stall shows only retries.
  const wanted = recall() || (DATA.verdict === "not_converged" && RUNS.failing.events[DATA.curve?.event]);
  fillHead();
  fillStory();
  fillLegend();
  state.selected = wanted || RUNS.failing.events[RUNS.failing.evidence.at(-1)] || null;
  // Revealing the selected event would clear a search that does not match it.
  touched = Boolean(state.search);
  showTab(state.tab);
  listen();
  document.documentElement.dataset.ready = String(layout?.rows.length ?? 0);
}

start();
