// The controls of the simulator. The page's address holds all state: each control changes the address, and `show` draws what it says.

/** The least time between two clicked faults, in seconds. */
const SPACING_MIN = 10;
/** The pause in typing after which a file is simulated, in ms. */
const TYPING_PAUSE = 500;
/** The end of every complete link. Chat and mail programs cut long links off. */
const LINK_END = "&end";
const SECONDS = { s: 1, ms: 1e-3, us: 1e-6, ns: 1e-9 };
const REPORT = "A student ran corosync on three machines, to keep one floating IP address available. On some days master1 started in a "
  + "group of its own, and nobody had the address. The likely cause is simulated here: another machine has master1's IP address. "
  + "The line two_node in the file then makes corosync wait for all three. With ringwright, two that reach each other serve. "
  + "Click the other machine to remove it.";

const part = (id) => document.getElementById(id);

function element(name, properties, ...children) {
  const node = Object.assign(document.createElement(name), properties);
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

/** Changes the state. With `playFrom`, the new run is played from that second on. */
function change(changes, playFrom) {
  const entries = Object.entries({ ...state(), ...changes }).filter(([, value]) => value !== null);
  history.pushState(null, "", "#" + new URLSearchParams(entries) + LINK_END);
  show(playFrom);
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

/** The nodes and the script's lines that the pictures show. */
let shown = { nodes: [], lines: [] };

/** Returns what a click on a machine or a link of a picture does at the slider's time: a label and a command. */
function actionOf({ dataset }, time) {
  const { running, paused, isCut } = conditionAt(shown.lines, time);
  const name = (id) => shown.nodes.find((node) => node.id === id).name;
  if (dataset.twin) return ["Remove the other machine", `twin ${dataset.twin} off; ${time}s forget ${shown.nodes.map((node) => node.id)}`];
  if (dataset.link) {
    const [a, b] = dataset.link.split(" ").map(Number), verb = isCut(a, b) ? "mend" : "cut";
    return [`${verb} the link between ${name(a)} and ${name(b)}`, `${verb} ${a} <> ${b}`];
  }
  const id = Number(dataset.machine), others = shown.nodes.map((node) => node.id).filter((other) => other !== id);
  const [verb, command] = !running.has(id) ? ["Start", `start ${id}`]
    : paused.has(id) ? ["Resume", `resume ${id}`]
    : others.length && others.every((other) => isCut(id, other)) ? ["Reconnect", `mend ${id} <> ${others}`]
    : { cut: ["Cut off", `cut ${id} <> ${others}`], kill: ["Kill", `crash ${id}`], pause: ["Pause", `pause ${id}`] }[part("action").value];
  return [`${verb} ${name(id)}`, command];
}

/** Makes the machines and links of the pictures clickable. A click ends the past at the slider's time, and plays what follows. */
function addButtons() {
  const player = part("pictures").querySelector("cluster-player");
  for (const target of part("pictures").querySelectorAll("[data-machine], [data-link], [data-twin]")) {
    const label = actionOf(target, player.time / 1000)[0];
    Object.assign(target, { role: "button", tabIndex: 0, ariaLabel: label });
    target.onclick = () => {
      const time = player.time / 1000, past = shown.lines.filter((line) => timeOf(line) <= time);
      change({ script: [...past, `${time}s ${actionOf(target, time)[1]}`].join("; ") }, time);
    };
    target.onkeydown = (event) => { if (event.key === "Enter") target.onclick(); };
  }
}

function drawScript(lines) {
  part("script").replaceChildren(...lines.map((line, index) => {
    const remove = () => change({ script: lines.toSpliced(index, 1).join("; ") });
    return element("button", { ariaLabel: "Remove " + line, title: "Remove", onclick: remove }, line + " ✕");
  }));
}

function drawFindings({ findings = [], unsupported = [], versions }, program) {
  const refusal = `corosync ${program} doesn't start with this file` + (versions?.length ? `, but ${versions[0]} does.` : ".");
  part("findings").replaceChildren(
    versions?.includes(program) === false ? element("p", { className: "warning" }, refusal) : "",
    ...findings.map((it) => element("p", {}, element("b", {}, it.message), element("br", {}), it.remedy)),
    ...unsupported.map((it) => element("p", {}, "ringwright refuses this file: " + it)));
}

function drawRuns({ pictures, lanes = [], error }) {
  // The simulator has escaped all text in its HTML.
  part("pictures").replaceChildren(element(error ? "pre" : "div", error ? { className: "warning", textContent: error } : { innerHTML: pictures }));
  part("runs").replaceChildren(...lanes.map((html) => element("div", { innerHTML: html })));
  for (const section of document.querySelectorAll("section.timeline")) {
    section.removeAttribute("id");
    // Warnings go below the pictures, so that both pictures begin at the same height.
    section.querySelector(".stage").after(...section.querySelectorAll(".warning"));
    dispatchEvent(new CustomEvent("timeline-added", { detail: section }));
  }
}

/** The nodes of the last file that had any. */
let nodeIds = "";

async function show(playFrom) {
  abandon();
  const { conf, program, seed, script } = state();
  document.body.ariaBusy = "true";
  part("story").textContent = conf === null && script.includes("twin") ? REPORT : "The same faults hit corosync and ringwright."
    + (conf === null ? " Both have the student's corosync.conf, whose line two_node lets corosync give quorum to both sides of a cut." : "");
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
  drawScript(lines);
  drawFindings(checked, program);
  part("file").open ||= Boolean(checked.error);
  const runs = checked.error ? checked : await ask({ ask: "run", conf, program, seed, script: lines.join("; "), until: last + (last ? 1 : 2) * spacing });
  shown = { nodes, lines };
  drawRuns(runs);
  if (playFrom !== undefined) part("pictures").querySelector("cluster-player")?.play(playFrom * 1000);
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
part("action").onchange = addButtons;
part("pictures").addEventListener("scene", addButtons);
addEventListener("popstate", () => show());
part("shared").textContent = start.style;
document.querySelector(".patterns").innerHTML = start.patterns;
show();
