"""Measures kubestore and etcd side by side: puts a second, memory, and the pause of Kubernetes' writes when the leader is lost."""

import contextlib
import itertools
import re
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from cluster import Client, Cluster, kubestore
from hosts import TARGET, etcd_command, until, write_table
from kubernetes import NAMES, SERVERS, VIP

PARTS = ("puts", "memory", "failover")
STORES = ("kubestore", "etcd")
ADDRESSES = [f"127.0.78.{it}" for it in SERVERS]
CLIENTS = 500
KEYS = 100_000
SECONDS = 10
# During a failover, a write starts at this interval, in seconds, whether or not earlier writes have ended. So no timeout of a client or of
# etcd is part of the result.
WRITE_INTERVAL = 0.02
# The timeout of those writes, in seconds.
WRITE_TIMEOUT = 1


@contextlib.contextmanager
def members(store):
    """Runs three members on loopback addresses, with their default settings. Yields their processes."""
    with tempfile.TemporaryDirectory() as directory, contextlib.ExitStack() as stack:
        processes = []
        for number, ip in enumerate(ADDRESSES, 1):
            if store == "etcd":
                words = etcd_command(number, dict(enumerate(ADDRESSES, 1)), f"http://{ip}:2379")
            else:
                peers = ",".join(f"{id}={it}:7400" for id, it in enumerate(ADDRESSES, 1))
                words = [kubestore(), f"--id={number}", f"--peers={peers}", "--secret-file=secret", f"--listen={ip}:2379"]
            processes.append(stack.enter_context(subprocess.Popen([*words, f"--data-dir={number}"], cwd=directory, stderr=subprocess.DEVNULL)))
            stack.callback(processes[-1].kill)
        for ip in ADDRESSES:
            until(f"{store} serves", lambda: etcdctl(ip, "put", "ready", "1"))
        yield processes


def etcdctl(ip, *words):
    return subprocess.run(["etcdctl", f"--endpoints={ip}:2379", *words], capture_output=True, text=True, check=False).stdout


def writes(clients, seconds, value_bytes):
    """Runs writes.c. Returns the puts a second, and the median and the 99th percentile of their times in ms."""
    program = TARGET / "kubestore-writes"
    subprocess.run(["cc", "-O2", "-o", program, Path(__file__).with_name("writes.c")], check=True)
    rate, median, slow = map(float, subprocess.check_output([program, *map(str, (clients, seconds, KEYS, value_bytes)), *ADDRESSES]).split())
    return rate, median / 1000, slow / 1000


def puts(store):
    with members(store):
        rate, _, slow = writes(CLIENTS, SECONDS, 100)
        _, alone, _ = writes(1, 2, 100)
    return {f"puts of 100 bytes a second, {CLIENTS} clients": rate, "  99th percentile, ms": slow, "one client's put, median, ms": alone}


def memory(store):
    with members(store) as processes:
        writes(CLIENTS, 0, 1024)
        began = time.monotonic()
        listed = etcdctl(ADDRESSES[0], "get", "--prefix", "key", "--limit=1", "-w", "fields")
        assert f'"Count" : {KEYS}\n' in listed, listed[-200:]
        counting = time.monotonic() - began
        time.sleep(5)
        statuses = [Path(f"/proc/{it.pid}/status").read_text() for it in processes]
        largest = lambda field: max(int(re.search(rf"{field}:\s*(\d+)", it)[1]) for it in statuses) * 1024 / 1e6
        return {f"memory with {KEYS:,} values of 1 KB, MB": largest("VmRSS"), "  without mapped files, MB": largest("RssAnon"),
                "  peak, MB": largest("VmHWM"), "etcdctl counts these keys, ms": counting * 1000}


class Writers:
    """Starts a write through an address of the API at regular intervals, and records when writes succeed."""

    def __init__(self, cluster, ip):
        self.runs, self.successes = True, []
        count, began = round(WRITE_TIMEOUT / WRITE_INTERVAL) + 1, time.monotonic()
        self.threads = [cluster.thread(self.write, Client(cluster, ip, WRITE_TIMEOUT), began + it * WRITE_INTERVAL, count) for it in range(count)]

    def write(self, client, began, count):
        for turn in itertools.takewhile(lambda _: self.runs, itertools.count()):
            time.sleep(max(0, began + turn * count * WRITE_INTERVAL - time.monotonic()))
            asked, create = time.monotonic(), lambda: client.ask("POST", "configmaps", {"metadata": {"generateName": "write-"}})
            # After the address has moved, the old connection is refused at once. A client then opens a new connection.
            if create() or time.monotonic() < asked + WRITE_INTERVAL and create():
                self.successes.append(time.monotonic())

    def longest_pause(self, since):
        until("writes", lambda: sum(it > since for it in self.successes) > 200)
        self.runs = False
        times = sorted(it for it in self.successes if it > since - 0.5)
        for thread in self.threads:
            thread.join()
        return max(after - before for before, after in itertools.pairwise(times)) * 1000


def power_off_leader(cluster, has_address):
    """Returns the longest time without a successful write through the floating address, in ms."""
    leader = cluster.leader()
    owner = leader if has_address else leader % 3 + 1
    cluster.ask(f"resource move ClusterIP {NAMES[owner - 1]}")
    until("the address has moved", lambda: cluster.owner() == owner)
    writers = Writers(cluster, VIP)
    until("steady writes", lambda: len(writers.successes) > 150)
    assert cluster.leader() == leader
    since = time.monotonic()
    cluster.call("poweroff", leader)
    pause = writers.longest_pause(since)
    cluster.power_on(leader)
    cluster.settle()
    return pause


def failovers(store, repeats):
    with Cluster(store, has_controllers=False) as cluster:
        cluster.boot_all()
        for _ in range(repeats):
            yield {"leader powered off: no write for, ms": power_off_leader(cluster, False),
                   "  if it also has the floating address, ms": power_off_leader(cluster, True)}


def table(results, repeats):
    version = re.search(r"Version: (\S+)", subprocess.check_output(["etcd", "--version"], text=True))[1]
    yield f"medians of {repeats}, with the least and the most; a ratio above 1 favours kubestore"
    yield f"{'':43}{'kubestore':>23}{'etcd ' + version:>23}{'ratio':>8}"
    for name, runs in results.items():
        ours, theirs = (statistics.median(runs[store]) for store in STORES)
        number = lambda value: f"{value:.{0 if max(ours, theirs) >= 20 else 2}f}"
        cells = (f"{number(statistics.median(it))} ({number(min(it))}-{number(max(it))})" for it in map(runs.get, STORES))
        yield f"{name:43}{''.join(f'{it:>23}' for it in cells)}{ours / theirs if 'a second' in name else theirs / ours:8.1f}"


def run(parts, repeats, updates_docs):
    results = {}

    def record(store, figures):
        print(store, *(f"{it:.1f}" for it in figures.values()), file=sys.stderr, flush=True)
        for name, value in figures.items():
            results.setdefault(name, {}).setdefault(store, []).append(value)

    for measure in (it for it in (puts, memory) if it.__name__ in parts):
        for _, store in itertools.product(range(repeats), STORES):
            record(store, measure(store))
    for store in STORES if "failover" in parts else ():
        for figures in failovers(store, repeats):
            record(store, figures)
    output = "\n".join(table(results, repeats)) + "\n"
    print(output, end="")
    if updates_docs:
        write_table("kubestore", f"$ python3 benches/scripts/kubestore compare --repeats {repeats}\n{output}")
