"""Measures the cost of faults for a replicated service on three hosts, with a floating address on the primary.

Each host has a fence device that kills all processes there; a client on a fourth host writes one row after another through the address.
As root; needs Debian's resource-agents, fence-agents and the service (`pgsqlms` is in resource-agents-paf), and for --system pacemaker
also corosync, pacemaker and pcs. RINGWRIGHT names a program that is already built. Exit status 1 if the service doesn't come back, has
too many primaries, or loses a write although its replication is synchronous.

A host that was cut off or lost its power stays away, and `pgsql` doesn't restart a former primary. So three hosts only survive a few faults
in one run.
"""

import argparse
import os
import sys
import tempfile
import threading
import time
from contextlib import suppress
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.append(str(Path(__file__).resolve().parent.parent))

from hosts import Hosts, address, conf, ringwright, until
from services import NODES, SERVICES, VIP

CLIENT = 4
# `pgsql` needs two workarounds: findings/resource-agents-node-name.sh and findings/pacemaker-promotion-minus-infinity.sh.
PACEMAKER = """
functions=/usr/lib/ocf/lib/heartbeat/ocf-shellfuncs
sed 's/crm_attribute -p /crm_attribute -p $OCF_RESOURCE_INSTANCE /' $functions >/run/functions
mount --bind /run/functions $functions
exec pacemakerd
"""
FENCE = """#!/bin/sh
[ "$1" = -o ] && exec fence_dummy -o metadata
asked=$(cat)
case "$asked" in
*action=metadata*) exec fence_dummy -o metadata ;;
*action=reboot* | *action=off*)
  host=$(echo "$asked" | sed -n 's/^port=n//p')
  touch {power}/off$host
  while [ -e {power}/off$host ]; do sleep 0.02; done ;;
esac
exit 0
"""


class Lab(Hosts):
    def __init__(self, options):
        super().__init__(f"db{os.getpid()}", 4)
        self.service = SERVICES[options.agent](self)
        self.is_ours = options.system == "ringwright"
        self.tool = ringwright() if self.is_ours else "pcs"
        self.fence = Path(f"/usr/sbin/fence_{self.name}")
        self.acked, self.primaries, self.runs = [], 0, True
        threading.Thread(target=self.switch, daemon=True).start()

    def switch(self):
        """Carries out the power requests of the fence agents, which can't reach other hosts' processes themselves."""
        while self.runs:
            for request in self.parent.glob("off*"):
                self.call("signal", request.name[3:], "KILL")
                request.unlink(missing_ok=True)
            time.sleep(0.02)

    def run(self, host, command):
        return self.call("exec", host, "sh", "-c", f"{command} 2>&1")

    def succeeds(self, host, command):
        return self.result("exec", host, "sh", "-c", command, check=False).returncode == 0

    def cluster(self):
        names = "127.0.0.1 localhost\n" + "".join(f"{address(it)} n{it}\n" for it in NODES)
        for host in NODES:
            self.run(host, f"mkdir -m 755 /run/db; echo '{names}' >/run/hosts; mount --bind /run/hosts /etc/hosts")
        self.service.prepare()
        totem = ("cluster_name: db", "transport: knet", "token: 1000", "failure_detection: fast")
        self.configure_all(NODES, conf([f"n{it}" for it in NODES], *totem))
        programs = {"node": f"exec {self.tool} node"} if self.is_ours else {"node": "exec corosync -f", "pacemaker": PACEMAKER}
        for name, script in programs.items():
            for host in NODES:
                self.start(host, name, "unshare", "--uts", "sh", "-ec", f"hostname n{host}\n{script}")
            time.sleep(4)
        until("three nodes", lambda: "Online: [ n1 n2 n3 ]" in self.run(1, f"{self.tool} status"))

    def configure(self):
        self.fence.write_text(FENCE.replace("{power}", str(self.parent)))
        self.fence.chmod(0o755)
        for command in ("resource defaults update resource-stickiness=10", f"stonith create power {self.fence.name} pcmk_host_list='n1 n2 n3'",
                        f"resource create db {self.service.resource}",
                        f"resource create vip ocf:heartbeat:IPaddr2 ip={VIP} cidr_netmask=24 op monitor interval=10s",
                        *(f"constraint {it}" for it in self.service.constraints)):
            self.result("exec", 1, "sh", "-c", f"{self.tool} {command}")
        self.service.configured()

    def count_primaries(self):
        count = sum(self.succeeds(host, self.service.is_primary) for host in NODES)
        self.primaries = max(self.primaries, count)
        return count

    def write(self):
        number = 0
        while self.runs:
            number += 1
            if self.succeeds(CLIENT, self.service.write.format(number=number)):
                self.acked.append((time.time(), number))
            time.sleep(0.05)

    def watch(self, limit):
        """Counts the primaries until writes have worked for 12 s, which includes two monitors. Returns false at the time limit."""
        since = time.time()

        def is_steady():
            self.count_primaries()
            time.sleep(0.5)
            now = time.time()
            times = [now - 12, *(at for at, _ in self.acked if at > now - 12), now]
            return now - 12 > since and max(after - before for before, after in zip(times, times[1:])) < 2

        with suppress(TimeoutError):
            return until("writes", is_steady, limit)
        return False

    def gap(self, since):
        times = [at for at, _ in self.acked]
        return max(after - before for before, after in zip(times, times[1:]) if after >= since)

    def lost(self):
        acked = {str(number) for _, number in self.acked}
        return len(acked - set(self.run(CLIENT, self.service.rows).split())) if self.service.rows else 0

    def down(self):
        self.runs = False
        logs = Path(tempfile.gettempdir()) / f"{self.name}.log"
        files = [self.dir(host) / name for host in NODES for name in ("node.log", "run/db/log")]
        logs.write_text("".join(f"== {it}\n{it.read_text(errors='replace')}" for it in files if it.exists()))
        print(f"(logs: {logs})")
        super().down()
        self.fence.unlink(missing_ok=True)


def standby(lab, host):
    other = host % 3 + 1
    lab.run(other, f"{lab.tool} node standby n{host}")
    lab.watch(90)
    lab.run(other, f"{lab.tool} node unstandby n{host}")


def power(lab, host):
    lab.call("cut", host)
    lab.call("signal", host, "KILL")


FAULTS = {"database": lambda lab, host: lab.run(host, lab.service.kill), "standby": standby, "cut": lambda lab, host: lab.call("cut", host),
          "power": power}


def main():
    parser = argparse.ArgumentParser(prog="python3 benches/scripts/databases", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--system", choices=["ringwright", "pacemaker"], default="ringwright")
    parser.add_argument("--agent", choices=list(SERVICES), default="pgsqlms")
    parser.add_argument("faults", nargs="*", metavar="FAULT", default=["database", "power"], help=f"faults in order, of {', '.join(FAULTS)}")
    options = parser.parse_args()
    if os.geteuid() != 0:
        sys.exit("needs root")
    with Lab(options) as lab:
        def recover(after):
            if not lab.watch(150):
                print("\n".join(lab.run(host, f"{lab.tool} status --full") for host in (1, 2)))
                sys.exit(f"{options.system} {options.agent}: no writes after: {after}")

        lab.cluster()
        lab.configure()
        threading.Thread(target=lab.write, daemon=True).start()
        recover("the start")
        for name in options.faults:
            until("all primaries", lambda: lab.count_primaries() == lab.service.primaries, 120)
            holder = lab.holders(NODES, VIP)[0]
            until("a standby that can take over", lambda: lab.service.ready in lab.run(holder, f"{lab.tool} status --full"), 120)
            since = time.time()
            FAULTS[name](lab, holder)
            recover(name)
            lost = lab.lost()
            print(f"{options.system} {options.agent} {name}: no writes for {lab.gap(since):.1f} s; {len(lab.acked)} commits, {lost} lost; "
                  f"primaries at once: {lab.primaries}", flush=True)
            if lost and lab.service.is_synchronous or lab.primaries > lab.service.primaries:
                sys.exit(1)


main()
