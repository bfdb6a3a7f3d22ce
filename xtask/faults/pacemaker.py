"""The same hosts with Pacemaker in charge of the resources, on a ring of ringwright and corosync in turn."""

import subprocess
import time

from cluster import ADDRESSES, HOSTS, SERVICES, Cluster

# Faults that need ringwright's own manager, or that corosync does not survive.
WITHOUT = "move,typo,reload,disk"


class PacemakerCluster(Cluster):
    def start_now(self, host):
        """Hosts with odd numbers run ringwright. Pacemaker outlives its daemon, and is restarted with the machine."""
        host.starts_at, host.paused, host.well_since = None, False, time.time()
        conf = ["-c", "/etc/corosync/corosync.conf", "--state-dir", "/var/lib/corosync"]
        daemon = [self.program, "node", *conf] if host.number % 2 else ["corosync", "-f"]
        self.begin(host, "daemon", *daemon)
        pid = host.directory / "pacemaker.pid"
        if not pid.exists() or not self.lives(pid.read_text()):
            agent = f"mount --bind {self.power}/agent{host.number} /usr/sbin/fence_dummy; exec pacemakerd -f"
            self.begin(host, "pacemaker", "sh", "-c", agent)

    def begin(self, host, name, *command):
        subprocess.run([str(HOSTS), "start", str(host.number), name, *command], env=self.env, check=True,
                       stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)

    @staticmethod
    def lives(pid):
        return subprocess.run(["kill", "-0", pid.strip()], check=False, stderr=subprocess.DEVNULL).returncode == 0

    def ask(self, *words, time_limit=20):
        """Runs a command of Pacemaker or pcs at any running node; returns its output, or None."""
        for host in self.hosts:
            if host.pid() and not host.paused:
                result = self.lab("exec", host.number, "timeout", time_limit, *words)
                if result.returncode == 0:
                    return result.stdout
                self.refused = result.stdout.strip()
        return None

    def status(self):
        result = self.ask("crm_mon", "-1") or ""
        online = next((line for line in result.splitlines() if "Online: [" in line), "")
        return {"nodes": [{"state": "online"} for host in self.hosts if f" {host.name} " in online]}

    def clean_up(self):
        self.ask("pcs", "resource", "cleanup")

    def resources(self):
        monitor = ["op", "monitor", "interval=10s"]
        orders = [["property", "set", "stonith-enabled=true"]]
        orders += [["stonith", "create", "--force", f"power{host.number}", "fence_dummy", f"pcmk_host_list={host.name}",
                    "pcmk_host_check=static-list"] for host in self.hosts]
        orders += [["resource", "create", name, "ocf:heartbeat:IPaddr2", f"ip={ip}",
                    f"cidr_netmask={64 if ':' in ip else 24}", *monitor] for name, ip in ADDRESSES.items()]
        orders += [["resource", "create", name, "ocf:pacemaker:Dummy", f"state=/run/{name}.state", f"op_sleep={takes}",
                    *monitor] for name, takes in SERVICES.items()]
        return [f"{' '.join(order)}: {self.refused}" for order in orders if self.ask("pcs", *order) is None]
