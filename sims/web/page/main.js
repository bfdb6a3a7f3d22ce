// The controls of the simulator. The page's address holds all state: each control changes the address, and `show` draws what it says.

/** Above this number of nodes, the links are too dense to click. */
const LINKED_NODES_MAX = 8;
/** The least time between two clicked faults, in seconds. */
const SPACING_MIN = 10;
/** The pause in typing after which a file is simulated, in ms. */
const TYPING_PAUSE = 500;
/** The end of every complete link. Chat and mail programs cut long links off. */
const LINK_END = "&end";
const SECONDS = { s: 1, ms: 1e-3, us: 1e-6, ns: 1e-9 };
const REPORT = "A student's master1 sometimes started in a group of its own. The most likely cause is simulated here: another machine, "
  + "a twin, has master1's address. Add faults, or paste your own corosync.conf.";

const part = (id) => document.getElementById(id);

function element(name, properties, ...children) {
  const node = Object.assign(document.createElement(name), properties);
  node.append(...children);
  return node;
}

function shape(name, attributes, ...children) {
  const node = document.createElementNS("http://www.w3.org/2000/svg", name);
  for (const [key, value] of Object.entries(attributes)) node.setAttribute(key, value);
  node.append(...children);
  return node;
}

const packed = new Blob([Uint8Array.from(atob(part("module").textContent), (it) => it.charCodeAt(0))]);
const module = await WebAssembly.compile(await new Response(packed.stream().pipeThrough(new DecompressionStream("gzip"))).arrayBuffer());
const workerAddress = URL.createObjectURL(new Blob([part("worker").textContent]));
const workers = [];

/** Asks the simulator. The promise never settles if `abandon` is called first. */
function ask(request) {
  const worker = new Worker(workerAddress);
  workers.push(worker);
  worker.postMessage({ module, request });
  return new Promise((resolve) => {
    worker.onmessage = ({ data }) => resolve(data);
    worker.onerror = ({ message }) => resolve({ error: "The simulator has failed: " + message });
  });
}

function abandon() {
  for (const worker of workers.splice(0)) worker.terminate();
}

const start = await ask({ ask: "start" });

/** Returns the state in the address. Without `conf`, the file is that of the report. An empty script only starts the nodes. */
function state() {
  const given = new URLSearchParams(location.hash.slice(1));
  const value = (key) => given.get(key) ?? start[key];
  return { conf: given.get("conf"), program: value("program"), seed: value("seed"), script: value("script") };
}

function change(changes) {
  const entries = Object.entries({ ...state(), ...changes }).filter(([, value]) => value !== null);
  history.pushState(null, "", "#" + new URLSearchParams(entries) + LINK_END);
  show();
}

/** Returns the time of a line such as `10s crash 1`, in seconds. */
function timeOf(line) {
  const [, number, unit] = line.match(/^([\d.]+)(\w+)/) ?? [];
  return number * SECONDS[unit] || 0;
}

/** Returns which nodes run, which are paused, and which links are cut at a time. */
function conditionAt(lines, time) {
  const running = new Set(), paused = new Set(), cut = new Set();
  for (const line of lines.filter((it) => timeOf(it) <= time)) {
    const [, verb, one = "", , other = ""] = line.split(/\s+/);
    if (verb === "start") running.add(+one);
    if (verb === "crash") running.delete(+one);
    if (verb === "pause") paused.add(+one);
    if (verb === "resume" || verb === "crash") paused.delete(+one);
    if (verb !== "cut" && verb !== "mend") continue;
    const links = one.split(",").flatMap((a) => other.split(",").flatMap((b) => [a + " " + b, b + " " + a]));
    for (const link of links) if (verb === "cut") cut.add(link); else cut.delete(link);
  }
  return { running, paused, isCut: (a, b) => cut.has(a + " " + b) };
}

function drawLinks(nodes, isCut, add) {
  const placed = nodes.map((node, index) => {
    const angle = 2 * Math.PI * index / nodes.length;
    return { ...node, x: 64 * Math.sin(angle), y: -64 * Math.cos(angle) };
  });
  const links = placed.flatMap((a, index) => placed.slice(index + 1).map((b) => {
    const ends = { x1: a.x, y1: a.y, x2: b.x, y2: b.y }, verb = isCut(a.id, b.id) ? "mend" : "cut";
    const label = `${verb} the link between ${a.name} and ${b.name}`;
    const link = shape("g", { class: verb === "mend" ? "cut" : "", role: "button", tabindex: 0, "aria-label": label },
      shape("title", {}, label), shape("line", ends), shape("line", { ...ends, class: "target" }));
    link.onclick = () => add(`${verb} ${a.id} <> ${b.id}`);
    link.onkeydown = (event) => { if (event.key === "Enter") link.onclick(); };
    return link;
  }));
  // An id that corosync derives from an address is too long for a circle.
  const circles = placed.flatMap(({ id, x, y }) => [shape("circle", { cx: x, cy: y, r: 14 }), shape("text", { x, y }, id % 1000)]);
  part("links").replaceChildren(...links, ...circles);
  part("links").style.display = nodes.length ? "" : "none";
}

/** Draws the controls as they are at the chosen time. */
function drawControls(nodes, lines) {
  const time = Math.max(0, Number(Number(part("time").value).toFixed(3)));
  const { running, paused, isCut } = conditionAt(lines, time);
  const setLines = (all) => change({ script: all.sort((a, b) => timeOf(a) - timeOf(b)).join("; ") });
  const add = (command) => setLines([...lines, `${time}s ${command}`]);
  drawLinks(nodes.length <= LINKED_NODES_MAX ? nodes : [], isCut, add);
  part("nodes").replaceChildren(...nodes.map(({ id, name }) => {
    const others = nodes.map((it) => it.id).filter((it) => it !== id);
    const button = (text, command, disabled = false) =>
      element("td", {}, element("button", { ariaLabel: `${text} ${name}`, disabled, onclick: () => add(command) }, text));
    return element("tr", {}, element("td", {}, `${id}: ${name}`),
      running.has(id) ? button("Kill", `crash ${id}`) : button("Start", `start ${id}`),
      paused.has(id) ? button("Resume", `resume ${id}`) : button("Pause", `pause ${id}`, !running.has(id)),
      others.some((it) => !isCut(id, it)) ? button("Cut off", `cut ${id} <> ${others}`)
        : button("Reconnect", `mend ${id} <> ${others}`, !others.length));
  }));
  part("script").replaceChildren(...lines.map((line, index) =>
    element("button", { ariaLabel: "Remove " + line, title: "Remove", onclick: () => setLines(lines.toSpliced(index, 1)) }, line + " ✕")));
}

function drawFindings({ findings = [], unsupported = [], versions }, program) {
  const refusal = `corosync ${program} doesn't start with this file` + (versions?.length ? `, but ${versions[0]} does.` : ".");
  part("findings").replaceChildren(
    versions?.includes(program) === false ? element("p", { className: "warning" }, refusal) : "",
    ...findings.map((it) => element("p", {}, element("b", {}, it.message), element("br", {}), it.remedy)),
    ...unsupported.map((it) => element("p", {}, "ringwright refuses this file: " + it)));
}

function drawRuns(runs) {
  // The simulator has escaped all text in its HTML.
  const column = ({ html, error }) => error ? element("pre", { className: "warning" }, error) : element("div", { innerHTML: html });
  part("runs").replaceChildren(...runs.map(column));
  for (const section of document.querySelectorAll("section.timeline")) {
    section.removeAttribute("id");
    // Warnings go below the pictures, so that both pictures begin at the same height.
    section.querySelector(".stage").after(...section.querySelectorAll(".warning"));
    dispatchEvent(new CustomEvent("timeline-added", { detail: section }));
  }
}

/** The nodes of the last file that had any. */
let nodeIds = "";

async function show() {
  abandon();
  const { conf, program, seed, script } = state();
  document.body.ariaBusy = "true";
  part("status").textContent = "Simulating…";
  part("story").textContent = conf === null && script.includes("twin") ? REPORT : "The same faults hit corosync and ringwright.";
  if (location.hash && !location.hash.endsWith(LINK_END)) {
    part("story").prepend(element("b", {}, "This link seems to be cut off, so it may show another run than its author saw. "));
  }
  part("program").value = program;
  if (withoutKey(part("conf").value) !== (conf ?? start.conf)) part("conf").value = conf ?? start.conf;
  const checked = await ask({ ask: "check", conf, program }), nodes = checked.nodes ?? [];
  if (nodes.length) nodeIds = JSON.stringify(nodes.map((it) => it.id));
  const lines = script.trim() ? script.split(/[;\n]/).map((it) => it.trim()).filter(Boolean) : nodes.map((it) => `0s start ${it.id}`);
  // corosync gets the time to react to each fault.
  const spacing = Math.ceil((checked.timeout ?? 1) * 1.2 / SPACING_MIN) * SPACING_MIN, last = Math.ceil(Math.max(0, ...lines.map(timeOf)));
  part("time").value = last + spacing;
  part("time").oninput = () => drawControls(nodes, lines);
  drawControls(nodes, lines);
  drawFindings(checked, program);
  const run = (program) => ask({ ask: "run", conf, program, seed, script: lines.join("; "), until: last + 2 * spacing });
  drawRuns(checked.error ? [checked] : await Promise.all([program, "ringwright"].map(run)));
  abandon();
  part("status").textContent = "";
  document.body.ariaBusy = "false";
}

/** Hides the cluster's secret, because the address is made to be shared. Only its length matters to the checks. */
function withoutKey(conf) {
  return conf.replace(/(\bkey[ \t]*[:=][ \t]*)(.*)/g, (_, key, secret) => key + "x".repeat(secret.length));
}

async function takeFile() {
  const conf = withoutKey(part("conf").value), { program, script } = state();
  const { nodes, versions = [] } = await ask({ ask: "check", conf, program });
  // An edit of the report keeps its twin and its old corosync, but another cluster has neither.
  const addresses = (text) => String(text.match(/ring0_addr.*/g));
  const leavesReport = addresses(state().conf ?? start.conf) === addresses(start.conf) && addresses(conf) !== addresses(start.conf);
  const hasOtherNodes = nodes && JSON.stringify(nodes.map((it) => it.id)) !== nodeIds;
  const fitting = leavesReport || !versions.includes(program) ? versions[0] : program;
  change({ conf, script: leavesReport || hasOtherNodes ? "" : script, program: fitting ?? program });
}

let typing;
part("conf").oninput = () => {
  abandon();
  clearTimeout(typing);
  document.body.ariaBusy = "true";
  typing = setTimeout(takeFile, TYPING_PAUSE);
};
part("program").onchange = () => change({ program: part("program").value });
part("report").onclick = () => change({ conf: null, program: null, seed: null, script: null });
part("clear").onclick = () => change({ script: "" });
part("seed").onclick = () => change({ seed: Math.floor(Math.random() * 1e6) });
addEventListener("popstate", show);
part("shared").textContent = start.style;
document.querySelector(".patterns").innerHTML = start.patterns;
show();
