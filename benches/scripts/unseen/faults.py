"""Records a test case for `explain`: draws a cluster and a fault, causes the fault on real daemons, and stores their logs with its cause.
"""

import json
import os
import random
import sys
import time
from contextlib import suppress
from pathlib import Path

from hosts import ENCRYPTED, Hosts, address, conf, ringwright, until

# Sends 3,000 bytes five times a second.
SENDER = """
import ctypes as c, time
cpg, handle = c.CDLL("libcpg.so.4"), c.c_uint64()
class Piece(c.Structure): _fields_ = [("base", c.c_char_p), ("length", c.c_size_t)]
cpg.cpg_initialize(c.byref(handle), c.byref((c.c_void_p * 2)()))
cpg.cpg_join(handle, b"\\1\\0\\0\\0g".ljust(132, b"\\0"))
while True:
    cpg.cpg_mcast_joined(handle, 2, c.byref(Piece(bytes(3000), 3000)), 1)
    cpg.cpg_dispatch(handle, 2)
    time.sleep(0.2)
"""
# The minimum number of nodes for each kind of fault.
KINDS = {"stopped": 2, "killed": 2, "power": 2, "cable": 2, "firewall": 2, "paused": 2, "starved": 2, "loss": 2, "mtu": 2, "key": 2,
         "outdated": 2, "link": 2, "pair": 3, "partition": 4, "switch": 3}
GROUPS = Path("/sys/fs/cgroup")


def draw(seed):
    rng = random.Random(seed)
    kind = rng.choice(list(KINDS))
    nodes = rng.choice([count for count in (2, 3, 3, 3, 4, 4, 5, 6, 7) if count >= KINDS[kind]])
    order = rng.sample(range(1, nodes + 1), nodes)
    return {
        "seed": seed, "kind": kind, "nodes": nodes, "system": rng.choice(["corosync", "corosync", "ringwright"]),
        "victims": sorted(order[:{"pair": 2, "partition": nodes // 2, "switch": nodes}.get(kind, 1)]), "first": order[0],
        "transport": "knet" if kind in ("key", "link") else rng.choice(["knet", "knet", "udpu"]),
        "links": 2 if kind == "link" else 1, "token": rng.choice([None, 1000, 1000, 2000]),
        "older": rng.choice([None, "restart", "blink", "hiccup"]), "older_at": rng.choice(order),
        "sender": rng.choice(order) if kind == "mtu" or rng.random() < 0.5 else None,
        "chains": rng.choice([["INPUT"], ["OUTPUT"], ["INPUT", "OUTPUT"]]), "is_one_way": rng.random() < 0.5,
        "loss": rng.choice([25, 35, 50]), "heals": rng.random() < 0.5,
    }


class Lab(Hosts):
    def __init__(self, case):
        super().__init__(f"un{os.getpid() % 1000}-{case['seed']}", case["nodes"])
        self.case, self.all, self.victim = case, range(1, case["nodes"] + 1), case["first"]
        self.rules, self.logs = [], dict.fromkeys(self.all, "")
        token = (case["token"] or 3000) + 650 * (case["nodes"] - 2)
        # After this many seconds, corosync has given a silent node up.
        self.timeout = token * 2.2 / 1000
        self.group = (GROUPS / "cpu" if (GROUPS / "cpu").is_dir() else GROUPS) / self.name

    def configure(self, hosts, version=2):
        case = self.case
        totem = ["cluster_name: shop", f"config_version: {version}", *(ENCRYPTED if case["transport"] == "knet" else ["transport: udpu"])]
        totem += [f"token: {case['token']}"] * bool(case["token"])
        more = "system {\nsched_rr: no\n}\n" * (case["kind"] == "starved")
        self.configure_all(hosts, conf([f"n{it}" for it in self.all], *totem, more=more,
                                       node=lambda host: [f"ring1_addr: 192.168.57.{host + 1}"] * (case["links"] - 1)))

    def log(self, host):
        path = self.dir(host) / "node.log"
        return path.read_text(errors="replace") if path.exists() else ""

    def boot(self, host):
        self.logs[host] += self.log(host)
        (self.dir(host) / "node.log").unlink(missing_ok=True)
        self.start(host, "node", *(["corosync", "-f"] if self.case["system"] == "corosync" else [ringwright(), "node"]))

    def whole(self):
        def last_ring(host):
            return self.log(host).lower().rpartition("members[")[2]

        until("one ring", lambda: all(last_ring(it).startswith(f"{len(self.all)}]") for it in self.all))
        time.sleep(1)

    def drop(self, host, chain, *match):
        self.rules.append((host, chain, *match))
        self.result("exec", host, "iptables", "-A", chain, "-p", "udp", *match, "-j", "DROP")

    def apart(self, ones, others):
        for one in ones:
            self.drop(one, "INPUT", "-s", ",".join(map(address, others)))

    def flush(self):
        for host in {rule[0] for rule in self.rules}:
            self.call("exec", host, "iptables", "-F")
        self.rules.clear()

    def older(self):
        """Causes an incident that has ended well before the fault."""
        host, kind = self.case["older_at"], self.case["older"]
        if kind == "restart":
            self.call("stop", host, "node")
            self.boot(host)
        elif kind == "blink":
            self.call("cut", host)
            time.sleep(self.timeout * 0.4)
            self.call("heal", host)
        elif kind == "hiccup":
            self.call("signal", host, "STOP")
            time.sleep(self.timeout * 0.4)
            self.call("signal", host, "CONT")
        time.sleep(2 * bool(kind))
        self.whole()

    def starve(self):
        self.group.mkdir()
        if (self.group / "cpu.max").exists():
            (self.group / "cpu.max").write_text("1000 1000000")
        else:
            (self.group / "cpu.cfs_period_us").write_text("1000000")
            (self.group / "cpu.cfs_quota_us").write_text("1000")
        (self.group / "cgroup.procs").write_text(str(self.pid(self.victim, "node")))
        # A busy loop in the same control group uses up that quota.
        self.start(self.victim, "hog", "sh", "-c", "while :; do :; done")
        (self.group / "cgroup.procs").write_text(str(self.pid(self.victim, "hog")))

    def release(self):
        if self.group.exists():
            for pid in (self.group / "cgroup.procs").read_text().split():
                with suppress(OSError):
                    (self.group.parent / "cgroup.procs").write_text(pid)
            self.call("stop", self.victim, "hog", "KILL")
            self.group.rmdir()

    def cause(self):
        """Causes the fault. Returns its repair, and whether it takes long to show."""
        case, victim, kind = self.case, self.victim, self.case["kind"]
        victims, others = case["victims"], [it for it in self.all if it not in case["victims"]]
        if kind in ("stopped", "killed", "power"):
            if kind == "power":
                # Stop the daemon first, so that it can't log the loss of its network.
                self.call("signal", victim, "STOP")
                self.call("cut", victim)
            self.call("stop", victim, "node", "TERM" if kind == "stopped" else "KILL")
            return lambda: (self.call("heal", victim), self.boot(victim)), False
        if kind in ("key", "outdated"):
            self.call("stop", victim, "node")
            self.configure([victim], version=1 if kind == "outdated" else 2)
            if kind == "key":
                (self.dir(victim) / "etc/authkey").write_bytes(b"x" * 256)
            self.boot(victim)
            return lambda: None, False
        if kind == "cable":
            self.call("cut", victim)
            return lambda: self.call("heal", victim), False
        if kind == "paused":
            self.call("signal", victim, "STOP")
            case["heals"] = True
            return lambda: self.call("signal", victim, "CONT"), False
        if kind == "starved":
            self.starve()
            case["heals"] = True
            return self.release, True
        if kind == "firewall":
            for chain in case["chains"]:
                self.drop(victim, chain, "!", "-s" if chain == "INPUT" else "-d", address(victim))
        elif kind == "loss":
            self.drop(victim, "INPUT", "-m", "statistic", "--mode", "random", "--probability", case["loss"] / 100)
        elif kind == "mtu":
            for host in self.all:
                self.drop(host, "INPUT", *(["!", "-s"] if host == victim else ["-s"]), address(victim), "-m", "length", "--length", "1100:")
        elif kind == "link":
            self.drop(victim, "INPUT", "-s", f"192.168.5{6 + case['is_one_way']}.0/24")
        elif kind == "switch":
            for host in self.all:
                self.drop(host, "INPUT", "!", "-s", address(host))
        elif kind == "pair":
            other = sum(victims) - victim
            self.apart([victim], [other])
            self.apart([other] * (not case["is_one_way"]), [victim])
        else:
            self.apart(victims, others)
            self.apart(others, victims)
        return self.flush, kind in ("loss", "mtu", "pair")

    def run(self):
        case = self.case
        self.configure(self.all)
        for host in self.all:
            if case["links"] > 1:
                self.result("exec", host, "ip", "address", "add", f"192.168.57.{host + 1}/24", "dev", "eth0")
            self.boot(host)
        self.whole()
        self.older()
        if case["sender"]:
            self.start(case["sender"], "sender", sys.executable, "-c", SENDER)
        time.sleep(1.5)
        case["at"] = time.time()
        repair, is_slow = self.cause()
        time.sleep(max(self.timeout * 2.5, 22) if is_slow else self.timeout + 4)
        if case["heals"]:
            repair()
            time.sleep(4)
        return {host: self.logs[host] + self.log(host) for host in self.all}


def record(folder, seed):
    case = draw(seed)
    with Lab(case) as lab:
        try:
            case["logs"] = lab.run()
        except TimeoutError as error:
            return f"{seed}: left out, {error}"
        finally:
            lab.release()
    (folder / f"{seed}.json").write_text(json.dumps(case))
    return f"{seed}: {case['kind']} among {case['nodes']} nodes of {case['system']}"
