#!/usr/bin/env python3
"""Compares a replicated map of ringwright with etcd: writes and reads of many clients and of one, the loss of a node, and memory.

  python3 benches/scripts/replicas [--clients N] [--seconds N] [--repeats N] [--docs]
  python3 benches/scripts/replicas --faults MINUTES [--seed N] [--sabotage lose|twice]

Three nodes each, on loopback addresses of this machine and on the disk of the temporary directory; every write is stored by a majority
before it is acknowledged. Ringwright is `crates/ringwright/examples/map.rs`, etcd is Debian's `etcd-server` with its defaults. Both have the same
clients (`load`), in turn. Beside them: a server that answers without storing anything, and ringwright with its callers in one process.
--docs updates docs/measurements/tables/replicas.txt.

--faults runs the map on three hosts of the testbed under random kills, pauses, cuts and power-offs, and checks that every acknowledged
command is there, once. It needs root. --sabotage loses or repeats commands on purpose, so the run must fail.
"""

import argparse
import os
import random
import re
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.append(str(Path(__file__).resolve().parent.parent))
import faults
from hosts import ROOT, etcd_command, write_table

PROGRAMS = ROOT / "target/load/release"
NODES = (1, 2, 3)
KEYS = 100_000


def address(node):
    return f"127.0.77.{node}"


class Store:
    """Three running nodes."""

    def __init__(self, directory, name, port, commands):
        self.name, self.port = name, port
        self.log = open(directory / f"{name}.log", "w")
        self.nodes = {node: subprocess.Popen(words, stdout=self.log, stderr=self.log) for node, words in commands.items()}
        time.sleep(0.2)
        self.until_answered()

    def load(self, clients, seconds, what, only=NODES, errors=None):
        addresses = ",".join(f"{address(node)}:{self.port}" for node in only)
        words = [PROGRAMS / "load", self.name, addresses, str(clients), str(seconds), what]
        return subprocess.run(words, check=True, stdout=subprocess.PIPE, stderr=errors, text=True).stdout.split()

    def until_answered(self):
        for _ in range(60):
            try:
                return self.load(3, 0.1, "set", errors=subprocess.DEVNULL)
            except subprocess.CalledProcessError:
                time.sleep(0.5)
        sys.exit(f"{self.name} does not answer: {self.log.name}")

    def memory(self):
        """The largest node, in MB."""
        pages = [int(Path(f"/proc/{it.pid}/statm").read_text().split()[1]) for it in self.nodes.values()]
        return max(pages) * 4096 / 1e6

    def leader(self):
        if self.name == "map":
            # The first sequencer is the node with the lowest id.
            return 1
        for node in NODES:
            output = subprocess.run(["etcdctl", "--endpoints", f"{address(node)}:{self.port}", "endpoint", "status", "-w", "fields"],
                                  env={"ETCDCTL_API": "3"}, stdout=subprocess.PIPE, text=True).stdout
            fields = dict(re.findall(r'"(\w+)" : "?(\w+)', output))
            if fields and fields["MemberID"] == fields["Leader"]:
                return node
        return 1

    def lose_leader(self):
        """Kills the leader. Returns the longest time without an acknowledged write in ms."""
        lost = self.leader()
        reader = f"{address(lost)}:{self.port}"
        reads = subprocess.Popen([PROGRAMS / "load", self.name, reader, "1", "3", "get"], stdout=self.log, stderr=self.log)
        other = next(node for node in NODES if node != lost)
        words = [PROGRAMS / "load", self.name, f"{address(other)}:{self.port}", "1", "6", "gap"]
        writes = subprocess.Popen(words, stdout=subprocess.PIPE, text=True)
        time.sleep(2)
        self.nodes[lost].kill()
        gap = writes.communicate()[0]
        reads.wait()
        return float(gap)

    def end(self):
        for it in self.nodes.values():
            it.kill()
            it.wait()


def ringwright(directory):
    program = PROGRAMS / "map"
    peers = ",".join(map(address, NODES))
    return Store(directory, "map", 7000, {node: [program, str(node), peers, directory / f"map{node}"] for node in NODES})


def etcd(directory):
    members = {node: address(node) for node in NODES}
    commands = {node: [*etcd_command(node, members, f"http://{ip}:2379"), "--data-dir", directory / f"etcd{node}"] for node, ip in members.items()}
    return Store(directory, "etcd", 2379, commands)


def bare(directory):
    return Store(directory, "map", 7000, {node: [PROGRAMS / "bare", f"{address(node)}:7000"] for node in NODES})


def figures(writes, reads, write, read):
    return {
        "writes/s": float(writes[0]),
        "reads/s": float(reads[0]),
        "one client's write, ms": float(write[1]) / 1000,
        "one client's read, ms": float(read[1]) / 1000,
    }


def over_tcp(start, directory, options):
    store = start(directory)
    try:
        # Each key is written before it is read.
        store.load(1, 1, "fill")
        memory = store.memory()
        results = figures(*(store.load(clients, options.seconds, what) for clients in (options.clients, 1) for what in ("set", "get")))
        if start != bare:
            results[f"memory with {KEYS} keys, MB"] = memory
            results["leader killed: no write for, ms"] = store.lose_leader()
        return results
    finally:
        store.end()


def inside(program, options, *more):
    words = [PROGRAMS / program, str(options.clients), str(options.seconds), *more]
    lines = subprocess.run(words, check=True, stdout=subprocess.PIPE, text=True).stdout.splitlines()
    return figures(*map(str.split, lines))


# The columns: their headings, and how they are measured.
COLUMNS = {
    ("over TCP", "ringwright"): lambda directory, options: over_tcp(ringwright, directory, options),
    ("", "etcd"): lambda directory, options: over_tcp(etcd, directory, options),
    ("", "no store"): lambda directory, options: over_tcp(bare, directory, options),
    ("in-process", "ringwright"): lambda directory, options: inside("inside", options, directory),
    ("no disk", "ringwright"): lambda _, options: inside("inside", options),
}


def sync_time():
    """Returns the median time of a small write with fdatasync in ms, while nothing else uses the disk."""
    with tempfile.TemporaryFile(buffering=0) as file:
        file.write(bytes(1 << 16))
        os.fsync(file.fileno())
        times = []
        for number in range(500):
            begun = time.perf_counter()
            os.pwrite(file.fileno(), b"x" * 100, number * 100)
            os.fdatasync(file.fileno())
            times.append(time.perf_counter() - begun)
    return statistics.median(times) * 1000


def table(results, options):
    def line(name, cells):
        return (f"{name:31}" + "".join(f"{cell:>{width}}" for cell, width in zip(cells, (11, 7, 6, 9, 11, 11)))).rstrip()

    def number(value):
        return "" if value is None else f"{value:.{0 if value >= 10 else 2 if value >= 0.1 else 3}f}"

    yield f"{options.clients} clients; medians of {options.repeats}; one fdatasync takes {sync_time():.2f} ms"
    for headings, ratio in zip(zip(*COLUMNS), ("", "ratio")):
        yield line("", [*headings[:2], ratio, *headings[2:]])
    for name in results[0][0]:
        ours, theirs, *others = (statistics.median(run[name] for run in runs) if name in runs[0] else None for runs in results)
        ratio = ours / theirs if name.endswith("/s") else theirs / ours
        yield line(name, [number(ours), number(theirs), f"{ratio:.1f}", *map(number, others)])


def build(*selection):
    manifest = ROOT / "benches/scripts/replicas/load/Cargo.toml"
    words = ["cargo", "build", "--release", "--quiet", "--manifest-path", manifest, "--target-dir", PROGRAMS.parent, *selection]
    subprocess.run(words, check=True)


def compare(options):
    results = [[] for _ in COLUMNS]
    for number in range(options.repeats):
        for runs, (headings, measure) in zip(results, COLUMNS.items()):
            with tempfile.TemporaryDirectory(prefix="replicas-") as directory:
                runs.append(measure(Path(directory), options))
            print(f"{number + 1}/{options.repeats}", *filter(None, headings), *runs[-1].values(), file=sys.stderr, flush=True)
    output = "\n".join(table(results, options)) + "\n"
    print(output, end="")
    if options.docs:
        write_table("replicas", f"$ python3 benches/scripts/replicas\n{output}")


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--clients", type=int, default=500)
    parser.add_argument("--seconds", type=float, default=1.5)
    parser.add_argument("--repeats", type=int, default=3)
    parser.add_argument("--docs", action="store_true")
    parser.add_argument("--faults", type=float, metavar="MINUTES")
    parser.add_argument("--seed", type=int, default=random.randrange(1_000_000))
    parser.add_argument("--sabotage", choices=("lose", "twice"))
    parser.add_argument("--no-build", action="store_true", help="use the programs of the last build")
    options = parser.parse_args()
    if options.faults is not None:
        if os.geteuid() != 0:
            sys.exit("--faults needs root")
        if not options.no_build:
            build("--bin", "map")
        sys.exit(faults.run(PROGRAMS / "map", options.faults, options.seed, options.sabotage))
    if not options.no_build:
        build()
    if not shutil.which("etcd") or not shutil.which("etcdctl"):
        sys.exit("needs Debian's etcd-server and etcd-client")
    compare(options)


if __name__ == "__main__":
    main()
