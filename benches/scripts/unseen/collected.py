"""Records a test case for `collect` and `explain` together: causes a fault or a set-up mistake on real corosync, and collects its archive.

Each host has its own name, /etc/hosts, journald and sshd. Faults of the network are caused in the switch, where `collect` can't see them.
"""

import json
import os
import random
import re
import shutil
import subprocess
import sys
import time

from faults import SENDER, Lab
from hosts import address, ringwright, until

OFF_OR_CUT_OFF = r"is off or cut off|or all other nodes are off"
CUT_OFF = r"was cut off|lost each other|can't reach each other"
# For each kind of fault: the minimum number of nodes, and the words that a right answer has.
FAULTS = {
    "stopped": (2, r"stopped in order"),
    "killed": (2, r"corosync died|crashed or was fenced"),
    "power": (2, r"went off|crashed or was fenced"),
    "paused": (2, r"was paused"),
    "starved": (2, r"too little processor"),
    "cable": (2, r"has no carrier"),
    "interface-off": (2, r"is switched off|was taken down"),
    "address-lost": (2, r"does not have its address"),
    "route": (2, r"has no route"),
    "firewall": (2, r"firewall of \S+ blocks"),
    "vlan": (2, CUT_OFF),
    "loss": (2, r"loses packets"),
    "tunnel": (2, r"Long packets"),
    "link": (2, r"link \d of|link \d between"),
    "pair": (3, r"no path to each other"),
    "partition": (4, r"A partition|on one side"),
    "switch": (3, r"All nodes lost|run without each other"),
    "address-twice": (2, r"Another machine has the address"),
}
MISTAKES = {
    "key": (2, r"another key|differ in their key"),
    "no-key": (2, r"no usable key file"),
    "cipher": (2, r"crypto_cipher"),
    "hash": (2, r"crypto_hash"),
    "transport": (2, r"transport"),
    "port": (2, r"mcastport|uses UDP port"),
    "port-taken": (2, r"has corosync's UDP port|can't open its UDP port"),
    "outdated": (2, r"outdated corosync.conf"),
    "syntax": (2, r"error in its corosync.conf"),
    "loopback": (2, r"resolves to a wrong address|127\.0\.1\.1"),
    "wrong-name": (2, r"resolves (the name of \S+ )?to a wrong address"),
    "unknown-name": (2, r"is unknown on|can't resolve"),
    "wrong-address": (2, r"has a wrong address"),
    "not-reloaded": (3, r"never reloaded"),
    "unlisted": (3, r"Only some corosync.conf files list|do not have \S+ in their nodelist"),
    "closed-port": (2, r"firewall of \S+ blocks"),
    "jumbo": (2, r"Long packets"),
    "netmask": (2, r"has no route"),
    "read-only": (2, r"can't write to /var/lib/corosync"),
    "not-started": (2, r"does not answer|doesn't run"),
}
KINDS = FAULTS | MISTAKES
# After these faults are repaired, only the logs show them, and the logs can't tell them apart.
CUTS = ("cable", "interface-off", "address-lost", "route", "firewall", "vlan")
# These faults also keep ssh from a node, unless there is a management network.
SILENCING = ("power", "cable", "interface-off", "address-lost", "route", "vlan", "netmask", "address-twice", "partition", "switch")


def draw(seed):
    rng = random.Random(f"collected {seed}")
    kind = rng.choice(list(KINDS))
    nodes = rng.choice([count for count in (2, 3, 3, 3, 4, 5) if count >= KINDS[kind][0]])
    order = rng.sample(range(1, nodes + 1), nodes)
    needs_knet = kind in ("link", "key", "no-key", "cipher", "hash", "transport")
    return {
        "seed": seed, "kind": kind, "nodes": nodes, "system": "corosync", "first": order[0], "other": order[1],
        "victims": sorted(order[:{"pair": 2, "partition": nodes // 2, "switch": nodes}.get(kind, 1)]),
        "transport": "knet" if needs_knet else rng.choice(["knet", "knet", "knet", "udpu"]), "links": 2 if kind == "link" else 1,
        "token": rng.choice([None, 1000, 2000]), "older": rng.choice([None, None, "restart", "blink"]), "older_at": rng.choice(order),
        "has_names": kind in ("loopback", "wrong-name", "unknown-name") or kind != "wrong-address" and rng.random() < 0.3,
        "has_management": rng.random() < 0.7, "has_log_file": rng.random() < 0.5, "uses_nft": rng.random() < 0.5,
        "chains": rng.choice([["INPUT"], ["OUTPUT"], ["INPUT", "OUTPUT"]]), "loss": rng.choice([25, 35, 50]),
        "heals": kind in FAULTS and rng.random() < 0.2, "collector": rng.choice(order[kind == "power":]),
        "sender": rng.choice(order) if kind in ("tunnel", "jumbo") or rng.random() < 0.3 else None,
    }


class CollectedLab(Lab):
    def __init__(self, case):
        super().__init__(case)
        self.files = self.parent / "ssh"
        self.files.mkdir()
        subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", self.files / "key"], check=True)
        (self.files / "server").write_text(
            f"HostKey {self.files}/key\nAuthorizedKeysFile {self.files}/key.pub\nStrictModes no\nPidFile none\n")
        aliases = "".join(f"Host n{it}\nHostName 10.9.0.{it}\n" for it in self.all if case["has_management"])
        (self.files / "client").write_text(
            f"{aliases}Host *\nIdentityFile {self.files}/key\nStrictHostKeyChecking no\nUserKnownHostsFile /dev/null\nLogLevel ERROR\n")
        self.shell("hub", "ip link add br1 up type bridge")

    def shell(self, host, line):
        self.result("exec", host, "sh", "-ec", line)

    @staticmethod
    def named(host, *command):
        """Returns a command that runs under the host's own name."""
        return "unshare", "--uts", "sh", "-c", f'hostname n{host}; exec "$@"', "sh", *command

    def write_names(self, host, changes=None):
        names = {f"n{it}": address(it) for it in self.all} | (changes or {})
        (self.dir(host) / "hosts").write_text("127.0.0.1 localhost\n" + "".join(f"{ip} {name}\n" for name, ip in names.items() if ip))

    def prepare(self, host):
        """Starts the services of a host, as it does when it boots."""
        self.write_names(host)
        self.shell("hub", f"ip link del m{host} || true; ip link add m{host} up master br1 type veth peer name eth1 netns {self.ns(host)}")
        self.shell(host, f"""ip address add 10.9.0.{host}/24 dev eth1; ip link set eth1 up
            mount --bind {self.dir(host)}/hosts /etc/hosts; mount --bind /dev/null /etc/resolv.conf
            mount -t cgroup2 none /sys/fs/cgroup
            mkdir -p /run/sshd /run/systemd/journald.conf.d /var/log/journal
            printf '[Journal]\\nReadKMsg=no\\nAudit=\\n' >/run/systemd/journald.conf.d/lab.conf
            rm -f /run/systemd/journal/stdout""")
        if self.case["links"] > 1:
            self.shell(host, f"ip address add 192.168.57.{host + 1}/24 dev eth0")
        self.start(host, "journald", *self.named(host, "/lib/systemd/systemd-journald"))
        self.start(host, "sshd", *self.named(host, "/usr/sbin/sshd", "-D", "-e", "-f", self.files / "server"))
        until("journald", (self.dir(host) / "run/systemd/journal/stdout").exists)

    def file(self, host):
        return self.dir(host) / "etc/corosync.conf"

    def edit(self, host, pattern, text):
        self.file(host).write_text(re.sub(pattern, text, self.file(host).read_text(), count=1))

    def configure(self, hosts, version=2):
        super().configure(hosts, version)
        for host in hosts:
            self.edit(host, "timestamp: hires", "timestamp: on\nto_logfile: yes\nlogfile: /var/log/corosync/corosync.log")
            for node in self.all if self.case["has_names"] else ():
                self.edit(host, rf"ring0_addr: {address(node)}\n", f"ring0_addr: n{node}\n")

    def log(self, host):
        path = self.dir(host) / "log/corosync/corosync.log"
        return path.read_text(errors="replace").rpartition("starting up")[2] if path.exists() else ""

    def boot(self, host):
        self.start(host, "node", *self.named(host, "systemd-cat", "-t", "corosync", "corosync", "-f"))
        time.sleep(0.5)

    def in_switch(self, *match, ones=None, others=None):
        """Drops the packets between two groups of hosts; by default between the victim and the rest."""
        ones = ones or [self.victim]
        sides = [",".join(map(address, it)) for it in (ones, others or [it for it in self.all if it not in ones])]
        for source, destination in (sides, sides[::-1]):
            self.result("exec", "hub", "iptables", "-A", "FORWARD", "-s", source, "-d", destination, *match, "-j", "DROP")

    def close_port(self):
        if self.case["uses_nft"]:
            chains = "".join(f"chain {it} {{ type filter hook {it.lower()} priority 0; policy drop; "
                             f'{it[0].lower()}ifname "lo" accept; meta l4proto {{ tcp, icmp }} accept; }}; ' for it in self.case["chains"])
            return self.result("exec", self.victim, "nft", "-f", "-", text=f"table inet filter {{ {chains} }}\n")
        for chain in self.case["chains"]:
            self.shell(self.victim, f"iptables -A {chain} ! -{chain[0].lower()} lo -p udp --dport 5404:5406 -j DROP")

    def cause_fault(self):
        """Causes a fault in a running ring. Returns its repair."""
        case, victim, kind = self.case, self.victim, self.case["kind"]
        own, victims = f"{address(victim)}/24", case["victims"]
        commands = {
            "interface-off": ("ip link set eth0 down", "ip link set eth0 up"),
            "address-lost": (f"ip address del {own} dev eth0", f"ip address add {own} dev eth0"),
            "route": ("ip route del 192.168.56.0/24", "ip route add 192.168.56.0/24 dev eth0"),
        }
        if kind in commands:
            self.shell(victim, commands[kind][0])
            return lambda: self.shell(victim, commands[kind][1])
        if kind == "power":
            self.call("poweroff", victim)
            return lambda: (self.call("poweron", victim), self.prepare(victim), self.boot(victim))
        if kind == "paused":
            self.shell(victim, "pkill -STOP -x corosync")
            return lambda: self.shell(victim, "pkill -CONT -x corosync")
        if kind == "firewall":
            self.close_port()
            return lambda: self.shell(victim, "nft flush ruleset")
        if kind == "address-twice":
            # The switch itself plays the other machine. It answers ARP, and announces itself by pinging the nodes.
            pings = "".join(f"; ping -c 1 -W 1 {address(it)} || true" for it in self.all)
            self.shell("hub", f"ip address add {own} dev br0{pings}")
            return lambda: self.shell("hub", f"ip address del {own} dev br0")
        if kind in ("stopped", "killed", "cable", "starved"):
            heals = case["heals"]
            repair = self.cause()[0]
            case["heals"] = heals
            return repair
        if kind == "link":
            self.shell("hub", f"iptables -A FORWARD -d 192.168.57.{victim + 1} -j DROP")
        elif kind == "switch":
            self.shell("hub", "iptables -A FORWARD -d 192.168.56.0/24 -j DROP")
        elif kind == "pair":
            self.in_switch(ones=victims[:1], others=victims[1:])
        else:
            matches = {"loss": ("-m", "statistic", "--mode", "random", "--probability", case["loss"] / 100),
                       "tunnel": ("-m", "length", "--length", "1100:")}
            self.in_switch(*matches.get(kind, ()), ones=victims)
        return lambda: self.shell("hub", "iptables -F")

    def make_mistake(self):
        """Makes a mistake in the set-up, before any daemon starts."""
        case, victim, kind = self.case, self.victim, self.case["kind"]
        edits = {
            "cipher": ("aes256", "aes128"), "hash": ("sha256", "sha512"), "outdated": ("config_version: 2", "config_version: 1"),
            "transport": (r"transport: knet\n.*\n.*\n", "transport: udpu\n"), "syntax": (r"}\n", ""),
            "port": ("version: 2\n", "version: 2\ninterface {\nlinknumber: 0\nmcastport: 5415\n}\n"),
            "wrong-address": (rf"{address(case['other'])}\n", "192.168.56.99\n"),
        }
        names = {"loopback": {f"n{victim}": "127.0.1.1"}, "wrong-name": {f"n{case['other']}": "192.168.56.99"},
                 "unknown-name": {f"n{case['other']}": None}}
        commands = {
            "key": "head -c 256 /dev/urandom >/etc/corosync/authkey", "no-key": "rm /etc/corosync/authkey",
            "jumbo": "ip link set eth0 mtu 9000", "read-only": "mount -o remount,bind,ro /var/lib/corosync",
            "netmask": f"ip address del {address(victim)}/24 dev eth0; ip address add {address(victim)}/32 dev eth0",
        }
        if kind in edits:
            self.edit(victim, *edits[kind])
        elif kind in names:
            self.write_names(victim, names[kind])
        elif kind in commands:
            self.shell(victim, commands[kind])
        elif kind == "closed-port":
            self.close_port()
        elif kind == "port-taken":
            program = f"import socket, time\ns = socket.socket(2, 2)\ns.bind(('{address(victim)}', 5405))\ntime.sleep(900)"
            self.start(victim, "other", sys.executable, "-c", program)
            time.sleep(2)
        elif kind in ("not-reloaded", "unlisted"):
            for host in set(self.all) - {victim}:
                self.edit(host, rf"node {{\nname: n{victim}\n[^}}]*}}\n", "")

    def run(self):
        case, kind = self.case, self.case["kind"]
        self.configure(self.all)
        for host in self.all:
            self.prepare(host)
        if kind in MISTAKES:
            self.make_mistake()
        for host in sorted(self.all, key=lambda it: it == self.victim):
            if (kind, host) != ("not-started", self.victim):
                self.boot(host)
        if kind in FAULTS:
            self.whole()
            self.older()
        elif kind == "not-reloaded":
            self.configure(self.all)
        if case["sender"]:
            self.start(case["sender"], "sender", sys.executable, "-c", SENDER)
        time.sleep(1.5)
        repair = self.cause_fault() if kind in FAULTS else None
        is_slow = kind in ("loss", "tunnel", "pair", "starved", "jumbo", "address-twice")
        time.sleep(max(self.timeout * 2.5, 22) if is_slow else self.timeout + 5)
        if case["heals"]:
            repair()
            time.sleep(8)

    def collect(self, archive):
        for host in self.all if not self.case["has_log_file"] else ():
            shutil.rmtree(self.dir(host) / "log/corosync")
        host = self.case["collector"]
        command = self.named(host, ringwright(), "collect", "--ssh", f"ssh -F {self.files}/client", "--output", archive)
        return self.result("exec", host, *command).stderr


def record(folder, seed):
    return record_case(folder, draw(seed), CollectedLab)


def record_case(folder, case, make_lab):
    seed = case["seed"]
    archive = (folder / f"{seed}.tar.gz").resolve()
    archive.unlink(missing_ok=True)
    with make_lab(case) as lab:
        try:
            lab.run()
            case["report"] = lab.collect(archive)
        except TimeoutError as error:
            return f"{seed}: left out, {error}"
        finally:
            lab.release()
    (folder / f"{seed}.json").write_text(json.dumps(case))
    return f"{seed}: {case['kind']} among {case['nodes']} nodes"


def verdict(case, cause):
    """Returns `right` if the answer names the fault and its node, `vague` if it is true but leaves the cause open, and else `wrong`."""
    kind, victims = case["kind"], set(case["victims"])
    named = {int(it) for it in re.findall(r"\b(?:n|node )(\d)\b", cause)}
    # An answer about a name, an address or a path may also name the node at the other end. Of two nodes, either may differ.
    has_other_end = kind in ("wrong-name", "unknown-name", "wrong-address", "not-reloaded", "route", "netmask", "firewall", "closed-port")
    has_nodes = named == victims or named > victims and (has_other_end or case["nodes"] == 2) or kind in ("partition", "switch")
    words = KINDS[kind][1] + f"|{CUT_OFF}" * (case["heals"] and kind in CUTS)
    if re.search(words, cause) and has_nodes:
        return "right"
    is_unreached = kind in SILENCING and "not reached" in case["report"]
    return "vague" if is_unreached and re.search(OFF_OR_CUT_OFF, cause) and (has_nodes or case["collector"] in named) else "wrong"


def report(folder, verbose):
    rows = []
    for path in sorted(folder.glob("*.json"), key=lambda it: int(it.stem)):
        case = json.loads(path.read_text())
        result = subprocess.run([f"{ringwright()}-lab", "explain", "--json", path.with_suffix(".tar.gz")], capture_output=True, check=False)
        causes = json.loads(result.stdout)["causes"] if result.returncode == 0 else []
        sure, cause = (causes[0]["sure"], causes[0]["cause"]) if causes else ("no cause", os.fsdecode(result.stderr)[-200:])
        rows.append((sure, verdict(case, cause)))
        if verbose and rows[-1][1] != "right":
            print(case["seed"], case["kind"], case["victims"], f"of {case['nodes']}", case["transport"], "healed" * case["heals"],
                  *rows[-1], cause)
    print(f"\n| {len(rows)} faults | right | only \"off or cut off\" | wrong |\n|---|---|---|---|")
    for sure in ("certain", "likely", "possible", "no cause"):
        print(f"| {sure} | " + " | ".join(str(rows.count((sure, it))) for it in ("right", "vague", "wrong")) + " |")
