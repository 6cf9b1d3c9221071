// The logs and the operations: two lists in the order of time, with the faults among their rows.

/* global DATA, NEAR, RUNS, brief, by, element, faultName, faultTone, isFault, matches, nodeOf, placeOf, remember, searchWords, seconds, showDetails, span, state */
/* exported LISTS, fillList */

/// The result of `make`, which is computed when it is first needed.
function lazy(make) {
  let made;
  return () => (made ??= make());
}

/// A row has its `event`, its time `t`, its `nodes` and its `text`. A search never hides one that `stays`.
const LISTS = {
  logs: { title: "Logs", rows: lazy(logRows), pageRows: 500, draw: (rows) => rows.map(drawLine) },
  operations: { title: "Operations", rows: lazy(operationRows), pageRows: 50, draw: drawBars },
};

const OUTCOMES = { ok: ["ok", "good"], fail: ["failed", "bad"], info: ["unknown", "warn"] };

function logRows() {
  const rows = [];
  for (const event of RUNS.failing.events) {
    const nodes = RUNS.failing.windows[event.g]?.nodes ?? [nodeOf(event)];
    const add = (text, kind, stays = false) => rows.push({ event, t: event.t, nodes, text, kind, stays });
    if (isFault(event)) add(brief(event), "notice " + ({ boot: "good", crash: "bad", halt: "bad" }[event.w] ?? "warn"), true);
    for (const [line, isWarning] of event.l ?? []) add(line, isWarning ? "bad" : "");
    // The host's own facts only repeat starts and exits.
    for (const fact of event.f ?? []) if (fact.w === "mark" && !fact.x && !fact.k.startsWith("system.")) add(fact.d, "fact");
  }
  return rows;
}

function operationRows() {
  const run = RUNS.failing;
  const operation = ({ event: invoked, at, text, completion }) => {
    const [word, kind] = completion ? OUTCOMES[completion.outcome] ?? [completion.outcome, "warn"] : ["no outcome", "open"];
    const [first, last] = [run.events[invoked], run.events[completion?.event ?? invoked]];
    const outcome = [word, completion?.output].filter(Boolean).join(" ");
    return { event: first.z === NEAR.evidence && last.z !== NEAR.evidence ? first : last, t: at, end: completion?.at, nodes: [nodeOf(first)], text, outcome, kind };
  };
  const fault = (window) => ({ event: run.events[window.event], t: window.from, end: window.to, nodes: window.nodes, text: faultName(window), kind: "fault " + faultTone(window), stays: true });
  return DATA.operations.length ? [...DATA.operations.map(operation), ...run.windows.map(fault)].sort((a, b) => a.t - b.t) : [];
}

function nodeNames(row) {
  return row.stays && row.event.p === undefined ? row.nodes.map((node) => DATA.nodes[node]).join(" ") : placeOf(row.event).replace(/\/main$/, "");
}

for (const list of Object.values(LISTS)) {
  const isFound = (row) => !state.search || matches((row.words ??= [nodeNames(row), row.text, row.outcome].join(" ").toLowerCase()));
  const isOnNode = (row) => state.node === null || row.nodes.includes(state.node);
  // A fault of another node may well explain a line, but its starts and crashes would only distract.
  list.shown = () => list.rows().filter((row) => (row.stays ? isOnNode(row) || row.event.p === undefined : isOnNode(row) && isFound(row)));
  list.count = () => list.shown().filter((row) => !row.stays).length;
}

/// The text, with the words of the search marked.
function marked(text) {
  const words = searchWords().map((word) => word.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&"));
  if (!words.length) return [text];
  return text.split(new RegExp(`(${words.join("|")})`, "i")).map((part, nth) => (nth % 2 ? element("mark", {}, part) : part));
}

function listItem(row, ...parts) {
  const item = element("li", { tabindex: "0", class: row.event.z === NEAR.evidence ? "evidence" : "", "aria-current": String(row.event === state.selected) },
    element("span", { class: "when" }, seconds(row.t)), element("b", {}, nodeNames(row)), ...parts);
  item.onclick = () => {
    for (const other of item.parentElement.children) other.setAttribute("aria-current", String(other === item));
    state.selected = row.event;
    showDetails();
    remember();
  };
  item.onkeydown = (key) => {
    const next = { ArrowDown: item.nextElementSibling, ArrowUp: item.previousElementSibling, Enter: item }[key.key];
    if (next === undefined) return;
    key.preventDefault();
    next?.focus();
    next?.click();
  };
  return item;
}

function drawLine(row, nth, rows) {
  const isActive = (window) => window.from <= row.t && row.t <= window.to && window.nodes.some((node) => row.nodes.includes(node));
  const active = RUNS.failing.windows.filter(isActive);
  const tone = active.some((window) => faultTone(window) === "bad") ? "bad" : active.length ? "warn" : "";
  const item = listItem(row, element("span", { class: "line " + row.kind }, ...marked(row.text)), element("span", { class: "during " + tone }, active.map(faultName).join(", ")));
  item.classList.toggle("continued", rows[nth - 1]?.event === row.event);
  return item;
}

/// The axis covers the operations of this page. A longer fault and an open operation run to its end.
function drawBars(rows) {
  const from = rows[0].t;
  const last = Math.max(...rows.map((row) => (row.stays ? row.t : row.end ?? row.t)));
  const length = Math.max(1, last - from) * 1.05;
  const share = (time) => Math.max(0, Math.min(100, (100 * (time - from)) / length));
  const bar = (kind, begin, end) => element("i", { class: kind, style: `left: ${share(begin)}%; width: ${share(end) - share(begin)}%` });
  const faults = RUNS.failing.windows.filter((window) => window.to >= from && window.from <= from + length);
  by("list-axis").replaceChildren(element("div", { class: "axis" }, ...[0, 0.5, 1].map((part) => element("span", {}, seconds(from + part * length)))));
  return rows.map((row) => {
    const took = row.end === undefined ? "" : " " + span(row.end - row.t);
    const bands = faults.map((window) => bar("band " + faultTone(window), window.from, window.to));
    return listItem(row,
      element("span", { class: "call" }, ...marked(row.text), " ", element("span", { class: "outcome " + row.kind }, ...marked(row.outcome ?? "")), element("span", { class: "when" }, took)),
      element("span", { class: "track" }, ...bands, bar("bar " + row.kind, row.t, row.end ?? Infinity)));
  });
}

/// The event at which a list opens. The last evidence may be hours after the fault, so the log then begins with that.
function listAnchor() {
  const run = RUNS.failing;
  if (state.tab !== "logs" || state.selected?.i !== run.evidence.at(-1)) return state.selected;
  return run.events.findLast((event) => event.z === NEAR.direct && ["strike", "crash"].includes(event.w)) ?? state.selected;
}

/// Shows a page of the current list: by default the one with the anchor, or with what came just before it.
function fillList(page) {
  const list = LISTS[state.tab];
  const rows = list.shown();
  const anchor = listAnchor();
  const own = rows.findIndex((row) => row.event === anchor);
  const near = own >= 0 ? own : Math.max(0, rows.findLastIndex((row) => row.t <= (anchor?.t ?? 0)));
  const first = (page ?? Math.floor(near / list.pageRows)) * list.pageRows;
  const part = rows.slice(first, first + list.pageRows);
  by("list").className = state.tab;
  by("list-axis").replaceChildren();
  const items = part.length ? list.draw(part) : [];
  by("list-rows").replaceChildren(...items);
  by("list-head").replaceChildren(nodeChoice(list), ...pager(list, first, rows.length));
  by("list-rows").scrollTop = page === undefined && items.length ? items[near - first].offsetTop - by("list-rows").clientHeight / 2 : 0;
}

function nodeChoice(list) {
  const nodes = new Set(list.rows().filter((row) => !row.stays).map((row) => row.nodes[0]));
  const options = DATA.nodes.flatMap((name, node) => (nodes.has(node) || node === state.node ? [element("option", { value: node }, name)] : []));
  const choice = element("select", { "aria-label": "Node" }, element("option", { value: "" }, "All nodes"), ...options);
  choice.value = state.node ?? "";
  choice.onchange = () => {
    state.node = choice.value === "" ? null : Number(choice.value);
    fillList();
    remember();
  };
  return choice;
}

function pager(list, first, count) {
  if (!list.count()) return [element("span", {}, state.search ? "Nothing matches the search." : "Nothing was printed or stated.")];
  if (count <= list.pageRows) return [];
  const [page, last] = [first / list.pageRows, Math.ceil(count / list.pageRows) - 1];
  const button = (name, to) => element("button", { type: "button", onclick: () => fillList(to), ...(to === page ? { disabled: "" } : {}) }, name);
  return [
    element("span", { class: "group" }, button("First", 0), button("Earlier", Math.max(0, page - 1)), button("Later", Math.min(last, page + 1)), button("Last", last)),
    element("span", {}, `page ${page + 1} of ${last + 1}`),
  ];
}
