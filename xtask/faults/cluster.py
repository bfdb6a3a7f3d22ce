"""Hosts in network namespaces with a node each, fence devices for them, and two machines outside the cluster."""

import json
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent.parent
HOSTS = ROOT / ".ci/hosts"
WATCH = Path(__file__).with_name("watch.py")
NET4, NET6 = "192.168.56", "fd00:56:"
ADDRESSES = {"ip1": f"{NET4}.56", "ip2": f"{NET4}.57", "ip3": f"{NET4}.58", "ip4": f"{NET6}:56", "ip5": f"{NET6}:57"}
# Seconds that each of their actions takes.
SERVICES = {"d1": 0, "d2": 1}
# Seconds that a machine is off, and seconds after a fault in which a member may still be considered lost.
BOOT, DOUBT = 2.0, 5.0

FENCE_AGENT = """#!/bin/sh
# A fence device of the lab: forwards its input, and answers once the machine was switched.
case "$*" in *metadata*) asked=action=metadata ;; *) asked=$(cat) ;; esac
case "$asked" in
*action=metadata*)
  echo '<?xml version="1.0"?><resource-agent name="fence_dummy" shortdesc="the lab"><longdesc>the lab</longdesc>'
  echo '<parameters><parameter name="port"><content type="string"/></parameter></parameters><actions>'
  for it in on off reboot status list monitor metadata; do echo "<action name=\\"$it\\"/>"; done
  echo '</actions></resource-agent>' ;;
*action=list*) seq -f 'n%g,' @nodes@ ;;
*action=o[nf]* | *action=reboot*)
  it=$(mktemp -d @power@/XXXXXX)
  printf 'by=%s\\n%s\\n' @host@ "$asked" >"$it/new"
  mv "$it/new" "$it/asked"
  until [ -e "$it/done" ]; do sleep 0.05; done ;;
esac
"""


def quietly(*words):
    return subprocess.run([str(word) for word in words], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, check=False)


class Host:
    """A machine with a node, and its current faults."""

    def __init__(self, number, directory, ns):
        self.number, self.name, self.directory, self.ns = number, f"n{number}", Path(directory), ns
        # Number of current faults, and when the last one ended.
        self.faults, self.well_since = 0, 0.0
        # When the node is started again; None while it runs or is to stay stopped.
        self.starts_at = None
        self.paused = False
        # Number of times that the node was killed, stopped or switched off.
        self.ends = 0
        # Held while the node is started or stopped: one that is just being started has no process yet that could be killed.
        self.switching = threading.Lock()

    def pid(self):
        """Returns the daemon's process id; None if it has exited."""
        try:
            pid = int((self.directory / "daemon.pid").read_text())
            state = Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()[0]
        except (OSError, ValueError, IndexError):
            return None
        return None if state == "Z" else pid

    def signal(self, number):
        pid = self.pid()
        if pid:
            os.kill(pid, number)

    def is_well(self, now):
        return not self.faults and now - self.well_since > DOUBT

    def runs(self, service):
        return (self.directory / f"run/{service}.state").exists()


class Cluster:
    detection = "fast"

    def __init__(self, name, nodes, program, fencing, transport):
        self.name, self.program, self.fencing, self.nodes, self.transport = name, program, fencing, nodes, transport
        self.env = {**os.environ, "LAB": name}
        self.power = Path(tempfile.mkdtemp(prefix=f"{name}-power-"))
        self.power.chmod(0o711)
        self.followed, self.refused, self.runs = [], "", True
        self.lab("down")
        result = self.lab("up", nodes + 2)
        if result.returncode:
            raise RuntimeError(result.stdout)
        self.hosts = [Host(i, self.lab("dir", i).stdout.strip(), f"{name}-{i}") for i in range(1, nodes + 1)]
        quietly("ip", "-n", f"{name}-hub", "addr", "add", f"{NET4}.250/24", "dev", "br0")
        quietly("ip", "-n", f"{name}-hub", "addr", "add", f"{NET6}:250/64", "dev", "br0", "nodad")
        for number in range(1, nodes + 3):
            self.inside(number, "sysctl", "-qw", "net.ipv4.ip_forward=0", "net.ipv4.icmp_ratelimit=0")
            self.address(number)
        for host in self.hosts:
            state = host.directory / "varlib"
            quietly("mount", "-t", "tmpfs", "-o", "size=8m", "faults", state)
            agent = self.power / f"agent{host.number}"
            words = {"@nodes@": nodes, "@power@": self.power, "@host@": host.name}
            agent.write_text(re.sub("@\\w+@", lambda found: str(words[found[0]]), FENCE_AGENT))
            agent.chmod(0o755)
            (host.directory / "etc/authkey").write_bytes(b"k" * 256)
        self.configure(1000)

    def lab(self, *words, text=None):
        stdin = {"input": text} if text is not None else {"stdin": subprocess.DEVNULL}
        return subprocess.run([str(HOSTS), *map(str, words)], env=self.env, check=False, text=True, **stdin,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT)

    def inside(self, number, *words):
        return quietly("ip", "netns", "exec", f"{self.name}-{number}", *words)

    def address(self, number):
        """Adds the machine's own addresses, including IPv6."""
        for it in (f"{NET4}.{number + 1}/24", f"{NET6}:{number + 1}/64"):
            quietly("ip", "-n", f"{self.name}-{number}", "addr", "add", it, "dev", "eth0", *["nodad"] * (":" in it))

    def outsider(self, which):
        return f"{NET4}.{self.nodes + 2 + which}"

    def configure(self, token):
        nodes = "".join(f" node {{\n  ring0_addr: {NET4}.{host.number + 1}\n  name: {host.name}\n  nodeid: {host.number}\n }}\n"
                        for host in self.hosts)
        transport = self.transport + "\n crypto_cipher: aes256\n crypto_hash: sha256" * (self.transport == "knet")
        text = (f"totem {{\n version: 2\n cluster_name: faults\n transport: {transport}\n token: {token}\n failure_detection: {self.detection}\n}}\n"
                f"quorum {{\n provider: corosync_votequorum\n}}\nnodelist {{\n{nodes}}}\n"
                "logging {\n to_stderr: yes\n to_logfile: no\n to_syslog: no\n timestamp: hires\n}\n")
        for host in self.hosts:
            self.lab("conf", host.number, text=text)

    def start(self, host):
        with host.switching:
            self.start_now(host)

    def start_now(self, host):
        host.starts_at, host.paused, host.well_since = None, False, time.time()
        log = host.directory / "daemon.log"
        if log.exists():
            with (host.directory / "before.log").open("a") as before:
                before.write(log.read_text(errors="replace"))
        # A file, not a pipe, which the daemon would keep open.
        subprocess.run([str(HOSTS), "start", str(host.number), "daemon", "sh", "-c",
                        f"mount --bind {self.power}/agent{host.number} /usr/sbin/fence_dummy; exec \"$@\"", "sh",
                        self.program, "node", "-c", "/etc/corosync/corosync.conf", "--state-dir", "/var/lib/corosync"],
                       env=self.env, check=True, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL,
                       stderr=subprocess.DEVNULL)

    def ask(self, *words, time_limit=10):
        """Runs a command at any running node; returns its output, or None."""
        for host in self.hosts:
            if host.pid() and not host.paused:
                result = self.lab("exec", host.number, "timeout", time_limit, self.program, *words)
                if result.returncode == 0:
                    return result.stdout
                self.refused = result.stdout.strip()
        return None

    def status(self):
        result = self.ask("status", "--json", time_limit=2)
        try:
            return json.loads(result)["cluster"] if result else None
        except (ValueError, KeyError):
            return None

    def clean_up(self):
        self.ask("resource", "cleanup")

    def resources(self):
        """Creates all resources; returns the rejected commands."""
        monitor = ["op", "monitor", "interval=10s"]
        orders = [["property", "set", f"stonith-enabled={str(self.fencing).lower()}"]]
        if self.fencing:
            orders += [["resource", "create", "--force", f"power{host.number}", "stonith:fence_dummy",
                        f"pcmk_host_list={host.name}", "pcmk_host_check=static-list"] for host in self.hosts]
        orders += [["resource", "create", name, "ocf:heartbeat:IPaddr2", f"ip={ip}",
                    f"cidr_netmask={64 if ':' in ip else 24}", *monitor] for name, ip in ADDRESSES.items()]
        orders += [["resource", "create", name, "ocf:pacemaker:Dummy", f"state=/run/{name}.state", f"op_sleep={takes}",
                    *monitor] for name, takes in SERVICES.items()]
        return [f"{' '.join(order)}: {self.refused}" for order in orders if self.ask(*order) is None]

    # --- power -----------------------------------------------------------------------------------------------------------

    def requests(self):
        """Yields the pending requests of fence devices: directory, parameters."""
        for it in sorted(self.power.glob("*/asked")):
            if not it.with_name("done").exists():
                yield it.parent, dict(line.split("=", 1) for line in it.read_text().splitlines() if "=" in line)

    def off(self, host):
        """Switches a machine off, except for its disk; it starts again by itself."""
        with host.switching:
            self.off_now(host)

    def off_now(self, host):
        result = quietly("ip", "netns", "pids", host.ns)
        for pid in result.stdout.split():
            try:
                os.kill(int(pid), signal.SIGKILL)
            except (OSError, ValueError):
                pass
        quietly("ip", "-n", host.ns, "addr", "flush", "dev", "eth0", "scope", "global")
        for family in ("inet", "arp", "netdev", "ip", "ip6"):
            self.inside(host.number, "nft", "delete", "table", family, "ringwright")
        self.address(host.number)
        for it in (host.directory / "run").iterdir():
            shutil.rmtree(it, ignore_errors=True) if it.is_dir() else it.unlink(missing_ok=True)
        host.ends += 1
        host.starts_at, host.paused = time.time() + BOOT, False

    # --- watchers --------------------------------------------------------------------------------------------------------

    def follow(self, number, *words):
        """Starts a watcher on a machine."""
        command = ["ip", "netns", "exec", f"{self.name}-{number}", "nice", "-n", "-10", sys.executable, str(WATCH), *words]
        process = subprocess.Popen(command, stdout=subprocess.PIPE, text=True)
        self.followed.append(process)
        return process

    def watch(self, on_event):
        macs = {}
        for number in range(1, self.nodes + 3):
            shown = json.loads(quietly("ip", "-n", f"{self.name}-{number}", "-j", "link", "show", "eth0").stdout)
            macs[f"n{number}"] = shown[0]["address"]
        hosts = ",".join(f"{name}={mac}" for name, mac in macs.items())
        addresses = ",".join([*ADDRESSES.values(), self.outsider(0), self.outsider(1)])
        one, other = self.nodes + 1, self.nodes + 2
        watchers = [self.follow("hub", "br0", hosts, addresses), self.follow(one, "outside", self.outsider(1)),
                    self.follow(other, "outside", self.outsider(0))]

        def reader(process):
            for line in process.stdout:
                on_event(line.split())

        for process in watchers:
            threading.Thread(target=reader, args=[process], daemon=True).start()

    def down(self):
        for process in self.followed:
            process.kill()
        for host in self.hosts:
            quietly("umount", "-l", host.directory / "varlib")
        self.lab("down")
        shutil.rmtree(self.power, ignore_errors=True)
