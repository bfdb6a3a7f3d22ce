"""Measures programs written for corosync on three hosts, on corosync and on ringwright in turn. As root.

  cargo xtask clients [PART...]

  latency     one small message from a client to clients on all other hosts
  cost        the client library's own CPU time per message
  idle        CPU time of a daemon with a thousand idle clients
  pacemaker   starting Dummy resources, and recovering them from a killed node; takes minutes, and runs once

Both daemons run with their defaults. RINGWRIGHT names a program that is already built, LAB the set of hosts. --docs updates
docs/PERFORMANCE.md.
"""

import argparse
import os
import re
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from contextlib import suppress
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent.parent
LAB = os.environ.get("LAB", "clients")
NODES = (1, 2, 3)
LIBRARIES = ("cfg", "cmap", "cpg", "quorum", "votequorum")

# Pacemaker slows down when the load average is high, which here is that of all three hosts, and of whatever ran before.
CIB = """<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.7" epoch="1" num_updates="0" admin_epoch="0">
<configuration><crm_config><cluster_property_set id="o">
<nvpair id="o1" name="dc-deadtime" value="2s"/><nvpair id="o2" name="stonith-enabled" value="false"/>
<nvpair id="o3" name="load-threshold" value="10000%"/>
</cluster_property_set></crm_config><nodes/><resources/><constraints/></configuration><status/></cib>"""


def until(what, probe, limit=60):
    """Returns the seconds until `probe` is true."""
    start = time.monotonic()
    while not probe():
        if time.monotonic() - start > limit:
            sys.exit(f"timed out: {what}")
        time.sleep(0.1)
    return time.monotonic() - start


class Ring:
    """Three hosts in one ring."""

    def __init__(self, daemon, client):
        self.daemon, self.client = daemon, client
        self.directory = {node: Path(self.run("dir", node).strip()) for node in NODES}

    def __enter__(self):
        self.run("up", len(NODES))
        nodes = "".join(f" node {{\n  ring0_addr: 192.168.56.{node + 1}\n  nodeid: {node}\n  name: n{node}\n }}\n" for node in NODES)
        for node in NODES:
            # As on a real host; otherwise the clients' rings would be files on a disk.
            subprocess.run(["mount", "-t", "tmpfs", "shm", self.directory[node] / "shm"], check=True)
            (self.directory[node] / "etc/corosync.conf").write_text(
                "totem {\n version: 2\n cluster_name: clients\n}\nquorum {\n provider: corosync_votequorum\n}\n"
                f"nodelist {{\n{nodes}}}\nlogging {{\n to_stderr: yes\n to_syslog: no\n}}\n")
            self.run("start", node, "daemon", *self.daemon)
        return self

    def __exit__(self, *_):
        for node in NODES:
            subprocess.run(["umount", "--lazy", self.directory[node] / "shm"], check=False)
        self.run("down")

    def run(self, *words, check=True):
        command = [ROOT / ".ci/hosts", *map(str, words)]
        errors = None if check else subprocess.DEVNULL
        return subprocess.run(command, env={**os.environ, "LAB": LAB}, check=check, stdout=subprocess.PIPE, stderr=errors, text=True).stdout

    def ask(self, node, *command):
        return self.run("exec", node, *command, check=False)

    def numbers(self, *words):
        return [float(word) for word in self.run("exec", 1, "timeout", 60, self.client, *words).split()]

    def cpu_share(self, seconds):
        """Returns the percentage of a core that the first daemon uses."""
        tasks = Path("/proc", (self.directory[1] / "daemon.pid").read_text().strip(), "task")
        ran = lambda: sum(int(it.read_text().split()[0]) for it in tasks.glob("*/schedstat"))
        before = ran()
        time.sleep(seconds)
        return (ran() - before) / seconds / 1e7


def latency(ring, _):
    shared = ring.client.with_name("shared")
    for node in NODES[1:]:
        ring.run("start", node, "listener", ring.client, "listen", shared)
    names = [f"latency, {when}, {what}, µs" for when in ("idle ring", "back to back") for what in ("median", "99 %")]
    return dict(zip(names, ring.numbers("latency", shared)))


def cost(ring, _):
    figures = {}
    for size in (64, 1600):
        sending, receiving = ring.numbers("cost", size)
        figures[f"libcpg's CPU, sending {size} bytes, µs"] = sending
        figures[f"libcpg's CPU, receiving {size} bytes, µs"] = receiving
    return figures


def idle(ring, _):
    alone = ring.cpu_share(3)
    ring.run("start", 1, "idle", ring.client, "idle", 1000)
    log = ring.directory[1] / "idle.log"
    until("the clients are connected", lambda: log.exists() and log.read_text())
    if log.read_text() != "connected\n":
        sys.exit(log.read_text())
    time.sleep(1)
    return {"daemon's CPU, no clients, % of a core": alone, "daemon's CPU, 1000 idle clients, % of a core": ring.cpu_share(5)}


def pacemaker(ring, options):
    count = options.resources
    for node in NODES:
        (ring.directory[node] / "pcmk/cib/cib.xml").write_text(CIB)
        ring.run("exec", node, "chown", "hacluster:haclient", "/var/lib/pacemaker/cib/cib.xml")
        ring.run("start", node, "pacemaker", "pacemakerd", "-f")
    until("all nodes are online", lambda: "Online: [ n1 n2 n3 ]" in ring.ask(1, "crm_mon", "-1"))
    coordinator = int(re.search(r"Current DC: n(\d)", ring.ask(1, "crm_mon", "-1"))[1])
    resources = ring.client.with_name("resources.xml")
    resources.write_text("<resources>" + "".join(
        f'<primitive id="d{it}" class="ocf" provider="pacemaker" type="Dummy"/>' for it in range(count)) + "</resources>")
    # The agent's files are cheap to watch; asking Pacemaker would slow it down.
    all_run = lambda nodes: len({it.name for node in nodes for it in (ring.directory[node] / "run").glob("Dummy-*.state")}) == count
    is_idle = lambda: "S_IDLE" in ring.ask(coordinator, "sh", "-c", f"crmadmin -S n{coordinator} 2>&1")
    until("Pacemaker is idle", is_idle)
    ring.run("exec", coordinator, "cibadmin", "--create", "--scope", "resources", "--xml-file", resources)
    started = until("all resources run", lambda: all_run(NODES), options.limit)
    until("Pacemaker is idle", is_idle, options.limit)
    victim, *others = sorted(NODES, key=lambda node: node == coordinator)
    pids = subprocess.run(["ip", "netns", "pids", f"{LAB}-{victim}"], check=True, stdout=subprocess.PIPE).stdout
    # A dead machine doesn't even refuse datagrams.
    killed = time.monotonic()
    ring.run("cut", victim)
    for pid in pids.split():
        with suppress(ProcessLookupError):
            os.kill(int(pid), signal.SIGKILL)
    until("all resources run again", lambda: all_run(others), options.limit)
    recovered = time.monotonic() - killed
    return {f"Pacemaker starts {count} resources, s": started, "Pacemaker recovers from a killed node, s": recovered}


PARTS = {part.__name__: part for part in (latency, cost, idle, pacemaker)}


def measure(daemons, client, options):
    """Returns the values of each figure for each daemon."""
    figures = {}
    # Short parts share a ring; `idle` leaves its clients behind.
    short = [name for name in PARTS if name in options.parts and name != "pacemaker"]
    rounds = [short] * options.repeats * bool(short) + [["pacemaker"]] * ("pacemaker" in options.parts)
    for parts in rounds:
        for name, daemon in daemons.items():
            with Ring(daemon, client) as ring:
                for node in NODES:
                    until("a ring", lambda: "Total votes:      3" in ring.ask(node, "corosync-quorumtool", "-s"))
                for part in parts:
                    for figure, value in PARTS[part](ring, options).items():
                        print(f"{name}: {figure}: {value:.2f}", file=sys.stderr, flush=True)
                        figures.setdefault(figure, {}).setdefault(name, []).append(value)
    return figures


def table(figures):
    yield f"{'':<46}{'corosync':>10}{'ringwright':>12}{'ratio':>8}"
    for figure, values in figures.items():
        theirs, ours = (statistics.median(values[name]) for name in ("corosync", "ringwright"))
        digits = 0 if theirs >= 100 else 1 if theirs >= 10 else 2
        yield f"{figure:<46}{theirs:>10.{digits}f}{ours:>12.{digits}f}{ours / theirs:>8.2f}"


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("parts", nargs="*", default=list(PARTS), metavar="PART")
    parser.add_argument("--repeats", type=int, default=2)
    parser.add_argument("--resources", type=int, default=500)
    parser.add_argument("--limit", type=float, default=600, help="seconds to wait for Pacemaker")
    parser.add_argument("--docs", action="store_true")
    options = parser.parse_args()
    if not set(options.parts) <= set(PARTS):
        parser.error(f"the parts are {', '.join(PARTS)}")
    program = os.environ.get("RINGWRIGHT")
    if not program:
        subprocess.run(["cargo", "build", "--release", "--quiet", "--locked"], cwd=ROOT, check=True)
        program = ROOT / os.environ.get("CARGO_TARGET_DIR", "target") / "release/ringwright"
    with tempfile.TemporaryDirectory() as work:
        client = Path(work, "client")
        source = Path(__file__).with_name("client.c")
        subprocess.run(["cc", "-O2", "-Wall", "-pthread", "-o", client, source, *(f"-l{it}" for it in LIBRARIES)], check=True)
        figures = measure({"corosync": ["corosync", "-f"], "ringwright": [program, "node"]}, client, options)
    output = "\n".join(table(figures)) + "\n"
    print(output, end="")
    if options.docs:
        document = ROOT / "docs/PERFORMANCE.md"
        block = f"<!-- clients -->\n```text\n$ cargo xtask clients\n{output}```\n<!-- /clients -->"
        document.write_text(re.sub(r"<!-- clients -->.*?<!-- /clients -->", lambda _: block, document.read_text(), flags=re.DOTALL))


main()
