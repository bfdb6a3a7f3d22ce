"""Kubernetes' control plane on three hosts, with kubestore or etcd as its datastore, and a client of its API."""

import functools
import http.client
import json
import shutil
import ssl
import threading

from hosts import TARGET, address, built, until
from kubernetes import CLIENT, SERVERS, Servers

# The address of each host's datastore.
URL = "https://127.0.0.1:2379"
# The errors of a request whose outcome is unknown.
NETWORK_ERRORS = (OSError, http.client.HTTPException)


@functools.cache
def kubestore():
    """Returns the path of a release build, or the path in KUBESTORE."""
    options = "--release", "--manifest-path=crates/ringwright/examples/kubestore/Cargo.toml", f"--target-dir={TARGET / 'kubestore'}"
    return built("KUBESTORE", "kubestore/release/kubestore", *options)


class Cluster(Servers):
    """Each API server uses the datastore on its own host, over TLS with a client certificate, as with k3s and kubeadm."""

    def __init__(self, store, has_controllers):
        super().__init__()
        self.store, self.has_controllers = store, has_controllers
        self.tls = ssl.create_default_context(cafile=self.parent / "ca.crt")
        self.tls.load_cert_chain(self.parent / "admin.crt", self.parent / "admin.key")
        # The servers' certificate only names the floating address.
        self.tls.check_hostname = False
        user = {"client-certificate": f"{self.parent}/admin.crt", "client-key": f"{self.parent}/admin.key"}
        server = {"server": "https://127.0.0.1:6443", "certificate-authority": f"{self.parent}/ca.crt"}
        (self.parent / "kubeconfig").write_text(json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "lab", "users": [{"name": "lab", "user": user}],
            "clusters": [{"name": "lab", "cluster": server}], "contexts": [{"name": "lab", "context": {"cluster": "lab", "user": "lab"}}],
        }))

    def boot_all(self):
        for host in SERVERS:
            self.boot(host)
        self.configure()
        self.settle()

    def boot(self, host):
        at = self.parent
        self.node(host)
        tls = f"--cert-file={at}/server.crt", f"--key-file={at}/server.key", f"--trusted-ca-file={at}/ca.crt"
        if self.store == "etcd":
            self.etcd(host, URL, "--client-cert-auth", *tls)
        else:
            peers = ",".join(f"{it}={address(it)}:7400" for it in SERVERS)
            self.start(host, "kubestore", kubestore(), f"--id={host}", f"--peers={peers}", f"--secret-file={at}/secret",
                       f"--data-dir={self.dir(host)}/kubestore", *tls)
        # Without the server's cache, watches and lists of ConfigMaps go straight to the datastore. Compactions come early and often.
        self.server(host, URL, f"--etcd-cafile={at}/ca.crt", f"--etcd-certfile={at}/admin.crt", f"--etcd-keyfile={at}/admin.key",
                    "--watch-cache-sizes=configmaps#0", "--etcd-compaction-interval=90s")
        if self.has_controllers:
            self.service(host, "kube-controller-manager", f"--service-account-private-key-file={at}/server.key")
            self.service(host, "kube-scheduler")

    def service(self, host, program, *options):
        """Runs a program that exits when it loses its leadership, and restarts it as systemd would."""
        loop = 'while :; do "$@"; sleep 1; done'
        self.start(host, program, "sh", "-c", loop, "sh", program, f"--kubeconfig={self.parent}/kubeconfig", "--secure-port=0", *options)

    def power_on(self, host, is_wiped=False):
        if is_wiped:
            shutil.rmtree(self.dir(host) / self.store)
        self.call("poweron", host)
        self.boot(host)

    def etcdctl(self, host, *words):
        at = self.parent
        tls = f"--cacert={at}/ca.crt", f"--cert={at}/admin.crt", f"--key={at}/admin.key"
        return self.result("exec", host, "etcdctl", f"--endpoints={URL}", *tls, *words, check=False).stdout

    def status(self, host):
        """Returns the status of a host's datastore; an empty dictionary if the datastore doesn't answer."""
        return json.loads(self.etcdctl(host, "endpoint", "status", "-w", "json") or "[{}]")[0].get("Status", {})

    def leader(self):
        statuses = {host: self.status(host) for host in SERVERS}
        return next((host for host, it in statuses.items() if it and it.get("leader") == it["header"]["member_id"]), None)

    def settle(self):
        until("three ready servers", lambda: self.ready() == 3 and self.owner(), 240)
        until("three voters", lambda: all(it.get("leader") and not it.get("isLearner") for it in map(self.status, SERVERS)))

    def kubectl(self, line, text="", check=True):
        return self.result("exec", CLIENT, *self.kubectl_command(), *line.split(), text=text, check=check).stdout

    def thread(self, work, *arguments):
        """Runs a function on a thread whose sockets are on the client's host."""
        def run():
            with self.network(CLIENT):
                work(*arguments)

        thread = threading.Thread(target=run, daemon=True)
        thread.start()
        return thread


class Client:
    """A connection to one address of the API, which is opened again after an error."""

    def __init__(self, cluster, ip, timeout):
        self.connection = http.client.HTTPSConnection(ip, 6443, timeout=timeout, context=cluster.tls)

    def open(self, method, path, body=None):
        kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
        self.connection.request(method, f"/api/v1/namespaces/default/{path}", body and json.dumps(body), {"Content-Type": kind})
        return self.connection.getresponse()

    def ask(self, method, path, body=None):
        """Returns the answer of a request that has succeeded, and otherwise None."""
        try:
            response = self.open(method, path, body)
            text = response.read()
            return json.loads(text) if response.status < 300 else None
        except NETWORK_ERRORS:
            self.connection.close()
            return None
