#!/usr/bin/env python3
"""Causes random faults on real daemons, and checks invariants.

Hosts in network namespaces on one bridge, each with a ringwright node and a working fence device; floating
addresses, services of a real agent, and two machines outside the cluster. In each round some faults are
drawn from the seed. A watcher on the bridge probes every host for every address each 50 ms. Invariants:

  one owner    no two hosts answer for or announce one address, and no service runs twice
  no harm      no reachable node is fenced, and no machine outside the cluster loses a packet
  placed       everything runs without a clean-up 10 s, plus the time of the slowest agent, after a round's last fault

A failure prints the line that repeats its round: the same faults, though not to the millisecond. As root; needs Debian's
fence-agents, iproute2, iptables, nftables, pacemaker-resource-agents. Exit status 1 if anything failed.
"""

import argparse
import os
import random
import shutil
import signal
import subprocess
import sys
import threading
import time
from collections import Counter

sys.dont_write_bytecode = True

import pacemaker
from cluster import ADDRESSES, ROOT, SERVICES, Cluster
from verbs import VERBS

# Pacemaker detects faults later, fences first, and then decides again.
TIME_LIMIT = {False: 10.0 + max(SERVICES.values()), True: 90.0}


def read_options():
    options = argparse.ArgumentParser(prog="cargo xtask faults", description=__doc__,
                                      formatter_class=argparse.RawDescriptionHelpFormatter)
    options.add_argument("--minutes", type=float, default=60)
    options.add_argument("--seed", type=int, default=int(time.time()))
    options.add_argument("--round", type=int, help="run only this round")
    options.add_argument("--nodes", type=int, default=4, choices=[3, 4, 5])
    options.add_argument("--only", metavar="FAULT,…", help=f"of {', '.join(VERBS)}")
    options.add_argument("--without", metavar="FAULT,…", default="")
    options.add_argument("--unfenced", action="store_true", help="without fence devices; services may then run twice")
    options.add_argument("--transport", choices=["udpu", "knet"], default="udpu", help="knet is encrypted")
    options.add_argument("--detection", choices=["fast", "auto"], default="fast", help="with auto, these services make the ring patient")
    options.add_argument("--pacemaker", action="store_true", help="let Pacemaker run the resources, on a ring of ringwright "
                         "and corosync in turn; it may fence a node that was lost briefly")
    options.add_argument("--build", choices=["debug", "release"], default="release")
    options.add_argument("--program", help="a ringwright that is already built")
    options.add_argument("--keep-logs", metavar="DIRECTORY", help="directory for the daemons' logs")
    chosen = options.parse_args()
    Cluster.detection = chosen.detection
    if chosen.pacemaker:
        chosen.without += "," + pacemaker.WITHOUT
    return chosen


def build(options):
    if options.program:
        return os.path.realpath(options.program)
    release = ["--release"] if options.build == "release" else []
    subprocess.run(["cargo", "build", "--locked", "--quiet", *release], check=True, cwd=ROOT)
    target = os.environ.get("CARGO_TARGET_DIR", ROOT / "target")
    return os.path.realpath(f"{target}/{options.build}/ringwright")


class Run:
    def __init__(self, options, program):
        self.options, self.program, self.count = options, program, Counter()
        self.longest, self.owners, self.failures, self.twice = {}, {}, [], set()
        self.cluster = None
        # The longest time in this round without an address.
        self.gap = 0.0
        # Resources that must run: those that ran after the set-up.
        self.placed = {*ADDRESSES, *SERVICES}

    # --- events --------------------------------------------------------------------------------------------------------

    def on_event(self, words):
        """Handles a line of a watcher."""
        at, what, ip, *rest = words
        clock = time.strftime("%H:%M:%S", time.localtime(float(at))) + at[at.index("."):]
        if what == "owners":
            self.owners[ip] = rest
        elif what == "gap" and ip in ADDRESSES.values():
            self.longest[ip] = max(self.longest.get(ip, 0.0), float(rest[0]))
            self.gap = max(self.gap, float(rest[0]))
        elif what == "rivals":
            self.fail("two owners", f"{ip} was answered for by {' and '.join(sorted(rest))} at once, {clock}")
        elif what == "stray":
            self.fail("stray announcements", f"{rest[0]} announced {ip}, which {rest[1]} had, {clock}")
        elif what == "lost":
            self.fail("packets lost outside", f"a machine outside did not reach {ip}")
        elif what == "probes":
            self.count["probes"] = int(ip)
        elif what == "sent":
            self.count["packets outside"] += int(rest[0])

    def fail(self, kind, text):
        self.count[kind] += 1
        if text not in self.failures:
            self.failures.append(text)

    # --- background tasks ------------------------------------------------------------------------------------------------

    def supervise(self, cluster):
        while cluster.runs:
            self.supervise_once(cluster)
            time.sleep(0.05)

    def supervise_once(self, cluster):
        """Carries out fence requests, starts nodes that are due, and looks for services that run twice."""
        now, hosts = time.time(), cluster.hosts
        for directory, asked in cluster.requests():
            target = next((it for it in hosts if it.name in (asked.get("port"), asked.get("plug"))), None)
            if target:
                self.count["fenced"] += 1
                if target.is_well(now) and not self.options.pacemaker:
                    self.fail("fenced though reachable", f"{asked['by']} had {target.name} fenced, which was healthy")
                cluster.off(target)
            (directory / "done").touch()
        for host in hosts:
            with host.switching:
                ended = host.starts_at is None and not host.pid()
            if ended:
                # As systemd would do it.
                self.count["nodes that ended by themselves"] += 1
                host.starts_at = now + 1
            elif host.starts_at is not None and host.starts_at <= now and not host.pid():
                cluster.start(host)
        for service in SERVICES:
            running = [host.name for host in hosts if host.runs(service)]
            if len(running) > 1 and cluster.fencing and service not in self.twice:
                self.fail("services that ran twice", f"{service} ran on {' and '.join(running)}")
            (self.twice.add if len(running) > 1 else self.twice.discard)(service)

    @staticmethod
    def until(holds, time_limit):
        """Waits for a condition; returns False after a timeout."""
        end = time.time() + time_limit
        while time.time() < end:
            if holds():
                return True
            time.sleep(0.05)
        return False

    def misplaced(self):
        """Returns the resources that don't run on exactly one host."""
        hosts = {host.name for host in self.cluster.hosts}
        addresses = [name for name, ip in ADDRESSES.items() if len(hosts & set(self.owners.get(ip, []))) != 1]
        services = [it for it in SERVICES if sum(host.runs(it) for host in self.cluster.hosts) != 1]
        return [it for it in addresses + services if it in self.placed]

    def is_whole(self):
        return all(host.pid() and host.starts_at is None for host in self.cluster.hosts)

    # --- rounds ----------------------------------------------------------------------------------------------------------

    def set_up(self, fencing):
        """Starts and configures everything; returns True if all resources were placed without other failures."""
        kind = pacemaker.PacemakerCluster if self.options.pacemaker else Cluster
        cluster = self.cluster = kind(f"fa{os.getpid()}", self.options.nodes, self.program, fencing,
                                      self.options.transport)
        cluster.failures = self.failures
        for host in cluster.hosts:
            cluster.start(host)
        self.supervisor = threading.Thread(target=self.supervise, args=[cluster], daemon=True)
        self.supervisor.start()
        cluster.watch(self.on_event)
        online = lambda: [it["state"] for it in (cluster.status() or {"nodes": []})["nodes"]].count("online")
        if not self.until(lambda: online() == len(cluster.hosts), 60):
            sys.exit("the nodes form no common ring")
        self.until(lambda: all(host.is_well(time.time()) for host in cluster.hosts), 20)
        began = time.time()
        refused = cluster.resources()
        placed = self.until(lambda: not self.misplaced(), 30)
        well = not self.failures
        if well:
            self.failures += refused + [f"{it} was never placed" for it in self.misplaced()]
            # Continue with the others.
            self.placed = set(self.placed) - set(self.misplaced())
        self.report("set-up", [], time.time() - began if placed else None)
        return well

    def round(self, number):
        draw = random.Random(f"{self.options.seed}/{number}")
        allowed = (self.options.only or ",".join(VERBS)).split(",")
        verbs = [VERBS[it] for it in allowed if it not in self.options.without.split(",")]
        descriptions, lasting = [], []
        for _ in range(draw.randint(2, 7)):
            verb = draw.choice(verbs)
            fault = verb(self.cluster, draw)
            self.count[f"fault: {verb.__name__}"] += 1
            descriptions.append(fault.text)
            lasting.append(fault)
            self.until(lambda: self.end(lasting) and False, draw.uniform(0, 4))
        while lasting:
            self.until(lambda: self.end(lasting), 1)
        self.until(self.is_whole, 30)
        mended = time.time()
        # Fencing at this point isn't a new fault, but a machine that is off runs nothing.
        time_limit = TIME_LIMIT[self.options.pacemaker]
        placed = self.until(lambda: self.is_whole() and not self.misplaced(), time_limit)
        took = time.time() - mended if placed else None
        if placed:
            # Late events still belong to this round.
            time.sleep(2)
        else:
            self.fail("rounds not placed", f"{' '.join(self.misplaced()) or 'a node'}: not there after {time_limit:.0f} s")
        self.report(f"round {number}", descriptions, took)
        if not placed:
            self.recover()

    def end(self, lasting):
        for fault in [it for it in lasting if it.ends <= time.time()]:
            lasting.remove(fault)
            fault.end()
        return not lasting

    def report(self, name, descriptions, took):
        placed = "not placed" if took is None else f"placed after {took:.1f} s"
        print(f"{name}: {placed}; gap {self.gap:.1f} s{'; ' * bool(descriptions)}{'; '.join(descriptions)}", flush=True)
        self.gap = 0.0
        for text in self.failures:
            print(f"  FAILED {text}")
        if self.failures and descriptions:
            options = "".join(f" --{it} {value}" for it in ("only", "without") if (value := getattr(self.options, it)))
            options += " --unfenced" * (not self.cluster.fencing) + " --pacemaker" * self.options.pacemaker
            options += " --transport knet" * (self.options.transport == "knet")
            number = name.split()[-1]
            print(f"  cargo xtask faults --seed {self.options.seed} --nodes {self.options.nodes}{options} --round {number}")
        self.count["rounds"] += bool(descriptions)
        self.count["rounds that failed"] += bool(descriptions and self.failures)
        self.longest["placed"] = max(self.longest.get("placed", 0.0), took or 0.0)
        self.failures.clear()

    def recover(self):
        """Retries lost resources, so that the next round starts with a healthy cluster."""
        self.cluster.clean_up()
        if self.until(lambda: not self.misplaced(), 10):
            print("  (a clean-up helped)", flush=True)
            return
        for host in self.cluster.hosts:
            self.cluster.off(host)
        helped = self.until(lambda: self.is_whole() and not self.misplaced(), 30)
        print(f"  (switching all machines off and on {'helped' if helped else 'did not help'})", flush=True)
        self.failures.clear()

    def down(self):
        self.cluster.runs = False
        self.supervisor.join()
        self.cluster.down()

    def table(self):
        print()
        for name, count in sorted(self.count.items()):
            print(f"{name:32} {count:>9}")
        for name, ip in ADDRESSES.items():
            print(f"{'longest gap of ' + name:32} {self.longest.get(ip, 0.0):>7.1f} s")
        print(f"{'placed after the last fault':32} {self.longest.get('placed', 0.0):>7.1f} s at most", flush=True)


def main():
    options = read_options()
    missing = [it for it in ("ip", "iptables", "nft", "fence_dummy") if not shutil.which(it)]
    if os.geteuid() != 0 or missing:
        sys.exit(f"needs root, and {' '.join(missing) or 'nothing else'}")
    # Hosts are removed at the end, even after a signal.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("ended by a signal"))
    run = Run(options, build(options))
    print(f"seed {options.seed}, {options.nodes} nodes", flush=True)
    try:
        if not run.set_up(not options.unfenced) and not options.unfenced:
            print("  (goes on without fence devices)", flush=True)
            run.down()
            run.set_up(False)
        number, end = options.round or 1, time.time() + options.minutes * 60
        while time.time() < end:
            run.round(number)
            number += 1
            if options.round:
                break
        run.table()
    finally:
        if options.keep_logs:
            for host in run.cluster.hosts:
                shutil.copytree(host.directory, f"{options.keep_logs}/{host.name}", dirs_exist_ok=True,
                                ignore=lambda directory, names: [it for it in names if not it.endswith(".log")])
        run.down()
    failed = ["two owners", "stray announcements", "packets lost outside", "fenced though reachable", "services that ran twice",
              "rounds that failed"]
    sys.exit(any(run.count[it] for it in failed))


if __name__ == "__main__":
    main()
