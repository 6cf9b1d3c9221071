// The story beside a sequence diagram. Each row draws its own part of the lanes, so the two always line up.

/* global DATA, RUNS, element, jumpTo, seconds */
/* exported fillStory */

const STORY_LANE = { margin: 24, least: 22, most: 96, share: 0.26 };

function svgElement(name, attributes, ...children) {
  const made = document.createElementNS("http://www.w3.org/2000/svg", name);
  Object.entries(attributes).forEach(([key, value]) => made.setAttribute(key, value));
  made.append(...children);
  return made;
}

function fillStory(all = false) {
  if (!DATA.story?.steps.length) return;
  const section = document.getElementById("story");
  section.hidden = false;
  section.style.maxHeight = `max(420px, calc(100vh - ${Math.ceil(section.offsetTop)}px))`;
  const steps = DATA.story.steps.filter((step) => all || step.rank <= DATA.story.shown);
  const lanes = storyLanes(steps);
  drawLaneNames(lanes);
  fillStoryTitle(steps.length, all);
  const rows = steps.map((step) => storyRow(step, lanes));
  document.getElementById("story-steps").replaceChildren(...rows);
  const differs = steps.findIndex((step) => step.event === DATA.story.differs);
  const first = rows[differs < 0 ? rows.length - 1 : differs];
  first.click();
  const list = document.getElementById("story-list");
  list.scrollTop += Math.max(0, first.getBoundingClientRect().bottom - list.getBoundingClientRect().bottom);
}

function fillStoryTitle(shown, all) {
  const { count, steps, notes } = DATA.story;
  const title = document.getElementById("story-title");
  title.replaceChildren(shown === count ? `The story has ${count} ${count === 1 ? "step" : "steps"}` : `The ${shown} most relevant of ${count} steps`);
  if (steps.length > DATA.story.shown) {
    title.append(element("button", { type: "button", onclick: () => fillStory(!all) }, `Show ${all ? DATA.story.shown : steps.length}`));
  }
  if (notes.length) title.append(element("br"), notes.map((line) => line.trim()).join(" · "));
}

/// The messages that the events of a step sent, each with its receiver.
function sentBy(step) {
  const sends = step.events.flatMap((event) => RUNS.failing.events[event].f || []).filter((effect) => effect.w === "send" && !effect.x);
  const ends = sends.map((effect) => RUNS.failing.events[effect.e] ?? { p: effect.r });
  return ends.filter((end) => end.p !== undefined).map((end) => ({ to: end.p, isLost: end.w === "drop" }));
}

/// A lane for each process that takes part in a step. Names stay whole: they slant if they do not fit.
function storyLanes(steps) {
  const events = steps.map((step) => RUNS.failing.events[step.event]);
  const involved = events.flatMap((event, nth) => [event.p, event.x, ...sentBy(steps[nth]).map((sent) => sent.to)]);
  const processes = [...new Set(involved.filter((process) => process !== undefined))].sort((a, b) => a - b);
  const names = processes.map((process) => DATA.processes[process].name.replace(/\/main$/, ""));
  const spacing = Math.max(STORY_LANE.least, Math.min(STORY_LANE.most, (innerWidth * STORY_LANE.share) / Math.max(1, processes.length)));
  const nameWidth = 6.6 * Math.max(0, ...names.map((name) => name.length));
  const x = new Map(processes.map((process, lane) => [process, STORY_LANE.margin + (lane + 0.5) * spacing]));
  return { processes, names, x, nameWidth, isSlanted: nameWidth > spacing - 4, width: STORY_LANE.margin + processes.length * spacing };
}

function drawLaneNames(lanes) {
  const height = lanes.isSlanted ? lanes.nameWidth * 0.71 + 16 : 30;
  const name = (process, lane) => {
    const at = `translate(${lanes.x.get(process)} ${height - 8})`;
    const attributes = lanes.isSlanted ? { transform: at + " rotate(-45)" } : { transform: at, "text-anchor": "middle" };
    return svgElement("text", attributes, lanes.names[lane]);
  };
  const svg = document.getElementById("story-lanes");
  svg.setAttribute("width", lanes.width);
  svg.setAttribute("height", height);
  svg.replaceChildren(...lanes.processes.map(name));
  document.getElementById("story-title").style.paddingLeft = lanes.isSlanted ? "36px" : "";
}

function storyArrow(from, to, y, kind) {
  const back = from < to ? -1 : 1;
  const tip = to + 5 * back;
  return svgElement("path", { class: "arrow " + kind, d: `M${from} ${y}H${tip}m${6 * back} -3L${tip} ${y}l${6 * back} 3z` });
}

function storyDiagram(step, event, lanes) {
  const parts = lanes.processes.map((process) => svgElement("line", { class: "lane", x1: lanes.x.get(process), x2: lanes.x.get(process), y1: 0, y2: "100%" }));
  if (event.p === undefined) {
    const nodes = RUNS.failing.windows[event.g]?.nodes ?? [];
    const struck = lanes.processes.filter((process) => nodes.includes(DATA.processes[process].node));
    parts.push(...struck.map((process) => svgElement("rect", { class: "band", x: lanes.x.get(process) - 7, width: 14, y: 3, height: 18, rx: 3 })));
    return svgElement("svg", { "aria-hidden": "true" }, ...parts);
  }
  const here = lanes.x.get(event.p);
  if (event.x !== undefined && event.x !== event.p) parts.push(storyArrow(lanes.x.get(event.x), here, 12, "heard"));
  for (const sent of sentBy(step).filter((it) => it.to !== event.p)) {
    parts.push(storyArrow(here, lanes.x.get(sent.to), sent.isLost ? 27 : 21, sent.isLost ? "lost" : "sent"));
  }
  parts.push(svgElement("circle", { cx: here, cy: 12, r: 4 }));
  return svgElement("svg", { "aria-hidden": "true", class: ["crash", "halt"].includes(event.w) ? "bad" : "" }, ...parts);
}

function storyRow(step, lanes) {
  const event = RUNS.failing.events[step.event];
  const line = (kind, texts) => (texts.length ? [element("p", { class: kind }, texts.join(";  "))] : []);
  const actions = (isTrouble) => step.actions.filter((action, nth) => action.is_trouble === isTrouble && !step.details[nth]).map((action) => action.text);
  const chips = [];
  if (step.event === DATA.story.differs) chips.push(element("span", { class: "chip warn" }, "first difference"));
  if (DATA.verdict !== "not_converged" && step.events.some((it) => RUNS.failing.evidence.includes(it))) chips.push(element("span", { class: "chip bad" }, "evidence"));
  const words = element("div", { class: "words" },
    element("p", {}, element("span", { class: "when" }, `${event.n} · ${(event.t / 1e9).toFixed(3)}s`), ...chips, element("b", {}, step.who), " " + step.what),
    ...line("change", step.changes), ...line("did", actions(false)), ...line("trouble", actions(true)));
  const row = element("li", { tabindex: "0" }, element("div", { class: "lanes", style: `width: ${lanes.width}px` }, storyDiagram(step, event, lanes)), words);
  row.onclick = () => {
    for (const other of row.parentElement.children) other.setAttribute("aria-current", String(other === row));
    document.getElementById("story-details").replaceChildren(...storyDetails(step, event));
  };
  row.onkeydown = (key) => {
    const next = { ArrowDown: row.nextElementSibling, ArrowUp: row.previousElementSibling, Enter: row }[key.key];
    if (next === undefined) return;
    key.preventDefault();
    next?.focus();
    next?.click();
  };
  return row;
}

function storySource(place) {
  const indent = Math.min(...place.code.filter(([, text]) => text.trim()).map(([, text]) => text.search(/\S/)));
  const line = ([number, text]) => element("span", { class: number === place.line ? "here" : "" }, String(number).padStart(5) + "  " + text.slice(indent) + "\n");
  const heading = element("h3", {}, `${place.file}:${place.line}` + (place.function ? " in " + place.function : ""));
  return place.code.length ? [heading, element("pre", {}, ...place.code.map(line))] : [heading];
}

function storyDetails(step, event) {
  const list = (heading, items) => (items.length ? [element("h3", {}, heading), element("ul", {}, ...items)] : []);
  const action = (it, nth) => element("li", { class: it.is_trouble ? "trouble" : "" }, it.text + " ", element("span", { class: "did" }, step.places[nth] ?? ""));
  return [
    element("h2", {}, (step.who + " " + step.what).trim()),
    element("span", { class: "when" }, `event ${event.n} at ${seconds(event.t)}`),
    ...list("Changed", step.changes.map((change) => element("li", { class: "change" }, change))),
    ...list("Did", step.actions.map(action)),
    ...(step.place ? storySource(step.place) : []),
    ...(step.state ? [element("h3", {}, "State afterwards"), element("pre", { class: "actor" }, step.state)] : []),
    element("button", { type: "button", onclick: () => jumpTo(event) }, "Show in the whole run"),
  ];
}
