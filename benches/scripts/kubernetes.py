"""Three Kubernetes API servers behind a floating address, on the testbed's hosts. The tasks `k3s` and `kubestore` share this set-up."""

import os
import subprocess

from hosts import ROOT, Hosts, address, conf, etcd_command, ringwright, until

VIP = "192.168.56.56"
SERVERS = (1, 2, 3)
CLIENT = 4
NAMES = ["master1", "master2", "master3"]
# The address of each host's datastore, without TLS.
PLAIN = "http://127.0.0.1:2379"
CERTIFICATES = f"""
key='-newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 2'
leaf='-CA ca.crt -CAkey ca.key -addext basicConstraints=CA:FALSE'
openssl req -x509 $key -subj /CN=ca -keyout ca.key -out ca.crt
openssl req -x509 $key $leaf -subj /CN=server -addext subjectAltName=IP:{VIP},IP:127.0.0.1 -keyout server.key -out server.crt
openssl req -x509 $key $leaf -subj /O=system:masters/CN=admin -keyout admin.key -out admin.crt
mkdir -p ocf/resource.d/ringwright
cp {ROOT}/crates/daemon/agents/http ocf/resource.d/ringwright
"""


class Servers(Hosts):
    """Hosts 1 to 3 are servers, and host 4 is their client. `timers` are etcd's heartbeat and election timeout in milliseconds."""

    def __init__(self, timers=(100, 1000)):
        super().__init__(f"k3{os.getpid()}", 4)
        self.timers = timers
        subprocess.run(["sh", "-ec", CERTIFICATES], cwd=self.parent, check=True, capture_output=True)
        self.configure_all(SERVERS, conf(NAMES, "transport: udpu", "token: 1000", "failure_detection: fast"))

    def node(self, host):
        self.start(host, "node", "sh", "-c", f"mount --bind {self.parent}/ocf /usr/lib/ocf; exec {ringwright()} node")

    def etcd(self, host, url=PLAIN, *options):
        beat, election = self.timers
        members = {name: address(it) for it, name in enumerate(NAMES, 1)}
        self.start(host, "etcd", *etcd_command(NAMES[host - 1], members, url), "--data-dir", self.dir(host) / "etcd",
                   "--heartbeat-interval", beat, "--election-timeout", election, *options)

    def server(self, host, url=PLAIN, *options):
        at = self.parent
        self.start(host, "server", "kube-apiserver", f"--etcd-servers={url}", "--anonymous-auth=false",
                   "--authorization-mode=RBAC", f"--advertise-address={address(host)}", "--service-cluster-ip-range=10.43.0.0/16",
                   f"--client-ca-file={at}/ca.crt", f"--tls-cert-file={at}/server.crt", f"--tls-private-key-file={at}/server.key",
                   f"--service-account-key-file={at}/server.crt", f"--service-account-signing-key-file={at}/server.key",
                   "--service-account-issuer=https://kubernetes.default.svc", *options)

    def ask(self, line, host=1):
        return self.result("exec", host, ringwright(), *line.split(), check=False).stdout

    def configure(self):
        until("three nodes", lambda: "Online: [ master1 master2 master3 ]" in self.ask("status"))
        credentials = f"client_cert={self.parent}/admin.crt client_key={self.parent}/admin.key"
        for line in (
            f"resource create ClusterIP ocf:heartbeat:IPaddr2 ip={VIP} cidr_netmask=24 op monitor interval=30s",
            f"resource create api ocf:ringwright:http url=https://127.0.0.1:6443/readyz {credentials} attribute=api op monitor interval=1s clone",
            "constraint location ClusterIP rule score=1000 api eq 1",
        ):
            self.result("exec", 1, ringwright(), *line.split())

    def ready(self):
        """Returns the number of servers that the cluster believes to work."""
        return self.ask("status --full", self.owner() or 1).replace(" ", "").count("api=1")

    def owner(self, hosts=SERVERS):
        held = self.holders(hosts, VIP)
        return held[0] if len(held) == 1 else None

    def kubectl_command(self):
        at = self.parent
        return ["kubectl", f"--server=https://{VIP}:6443", f"--certificate-authority={at}/ca.crt", f"--client-certificate={at}/admin.crt",
                f"--client-key={at}/admin.key", f"--cache-dir={at}/cache"]
