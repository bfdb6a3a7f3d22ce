"""Measures programs written for corosync on three hosts, on corosync and on ringwright in turn. As root.

  python3 benches/scripts/clients [PART...]

  latency     one small message from a client to clients on all other hosts
  cost        the client library's own CPU time per message
  idle        CPU time of a daemon with a thousand idle clients
  pacemaker   starting Dummy resources, and recovering them from a killed node; takes minutes, and runs once

Both daemons run with their defaults. RINGWRIGHT names a program that is already built, LAB the set of hosts. --docs updates
docs/measurements/tables/clients.txt.
"""

import argparse
import os
import re
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parent.parent))
from hosts import Hosts, conf, ringwright, until, write_table

LAB = os.environ.get("LAB", "clients")
NODES = (1, 2, 3)
LIBRARIES = ("cfg", "cmap", "cpg", "quorum", "votequorum")

# Pacemaker slows down at a high load average, and here all three hosts share the machine's.
CIB = """<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.7" epoch="1" num_updates="0" admin_epoch="0">
<configuration><crm_config><cluster_property_set id="o">
<nvpair id="o1" name="dc-deadtime" value="2s"/><nvpair id="o2" name="stonith-enabled" value="false"/>
<nvpair id="o3" name="load-threshold" value="10000%"/>
</cluster_property_set></crm_config><nodes/><resources/><constraints/></configuration><status/></cib>"""


class Ring(Hosts):
    """Three hosts in one ring."""

    def __init__(self, daemon, client):
        super().__init__(LAB, len(NODES))
        self.client = client
        self.configure_all(NODES, conf([f"n{it}" for it in NODES], "cluster_name: clients"))
        for node in NODES:
            # As on a real host; otherwise the clients' rings would be files on a disk.
            self.run("exec", node, "mount", "-t", "tmpfs", "shm", "/dev/shm")
            self.start(node, "daemon", *daemon)

    def run(self, *words):
        return self.result(*words).stdout

    def ask(self, node, *command):
        return self.result("exec", node, *command, check=False).stdout

    def numbers(self, *words):
        return [float(word) for word in self.run("exec", 1, "timeout", 60, self.client, *words).split()]

    def cpu_share(self, seconds):
        """Returns the percentage of a core that the first daemon uses."""
        tasks = Path(f"/proc/{self.pid(1, 'daemon')}/task")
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
    log = ring.dir(1) / "idle.log"
    until("the clients are connected", lambda: log.exists() and log.read_text())
    if log.read_text() != "connected\n":
        sys.exit(log.read_text())
    time.sleep(1)
    return {"daemon's CPU, no clients, % of a core": alone, "daemon's CPU, 1000 idle clients, % of a core": ring.cpu_share(5)}


def pacemaker(ring, options):
    count = options.resources
    for node in NODES:
        (ring.dir(node) / "pcmk/cib/cib.xml").write_text(CIB)
        ring.run("exec", node, "chown", "hacluster:haclient", "/var/lib/pacemaker/cib/cib.xml")
        ring.run("start", node, "pacemaker", "pacemakerd", "-f")
    until("all nodes are online", lambda: "Online: [ n1 n2 n3 ]" in ring.ask(1, "crm_mon", "-1"))
    coordinator = int(re.search(r"Current DC: n(\d)", ring.ask(1, "crm_mon", "-1"))[1])
    resources = ring.client.with_name("resources.xml")
    resources.write_text("<resources>" + "".join(
        f'<primitive id="d{it}" class="ocf" provider="pacemaker" type="Dummy"/>' for it in range(count)) + "</resources>")
    # Watch the agent's state files, because querying Pacemaker would slow it down.
    all_run = lambda nodes: len({it.name for node in nodes for it in (ring.dir(node) / "run").glob("Dummy-*.state")}) == count
    is_idle = lambda: "S_IDLE" in ring.ask(coordinator, "sh", "-c", f"crmadmin -S n{coordinator} 2>&1")
    until("Pacemaker is idle", is_idle)
    ring.run("exec", coordinator, "cibadmin", "--create", "--scope", "resources", "--xml-file", resources)
    started = until("all resources run", lambda: all_run(NODES), options.limit)
    until("Pacemaker is idle", is_idle, options.limit)
    victim, *others = sorted(NODES, key=lambda node: node == coordinator)
    # A dead machine doesn't even refuse datagrams.
    killed = time.monotonic()
    ring.run("cut", victim)
    ring.run("signal", victim, "KILL")
    until("all resources run again", lambda: all_run(others), options.limit)
    recovered = time.monotonic() - killed
    return {f"Pacemaker starts {count} resources, s": started, "Pacemaker recovers from a killed node, s": recovered}


PARTS = {part.__name__: part for part in (latency, cost, idle, pacemaker)}


def measure(daemons, client, options):
    """Returns the values of each figure for each daemon."""
    figures = {}
    # All parts but `pacemaker` share one ring, in the order of PARTS, because `idle` leaves its clients running.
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
    program = ringwright()
    with tempfile.TemporaryDirectory() as work:
        client = Path(work, "client")
        source = Path(__file__).with_name("client.c")
        subprocess.run(["cc", "-O2", "-Wall", "-pthread", "-o", client, source, *(f"-l{it}" for it in LIBRARIES)], check=True)
        figures = measure({"corosync": ["corosync", "-f"], "ringwright": [program, "node"]}, client, options)
    output = "\n".join(table(figures)) + "\n"
    print(output, end="")
    if options.docs:
        write_table("clients", f"$ python3 benches/scripts/clients\n{output}")


main()
