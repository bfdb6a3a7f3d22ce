"""Uses Kubernetes on kubestore with kubectl, and then checks objects and watches under faults."""

import itertools
import json
import subprocess
import sys
import time

from cluster import NETWORK_ERRORS, Client, Cluster
from hosts import address, until
from kubernetes import CLIENT, NAMES, SERVERS, VIP

# The API servers read ConfigMaps from the datastore, and Secrets from their caches, which follow the datastore.
KINDS = ("configmaps", "secrets")
WRITERS = 4
# How long each fault lasts. The API servers' own keys in the datastore have a time to live of 15 s.
FAULT_SECONDS = 20
# The arguments of etcdctl that list those keys.
KEYS_OF_SERVERS = ("get", "--prefix", "--keys-only", "/registry/masterleases/")
MANIFESTS = """
{"apiVersion": "v1", "kind": "Node", "metadata": {"name": "worker"}, "status": {"allocatable": {"pods": "100"}, "capacity": {"pods": "100"}}}
{"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web"}, "spec": {"replicas": 3, "selector": {"matchLabels": {"app": "web"}},
 "template": {"metadata": {"labels": {"app": "web"}}, "spec": {"tolerations": [{"operator": "Exists"}], "containers": [{"name": "web", "image": "none"}]}}}}
{"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "metadata": {"name": "rings.example.org"},
 "spec": {"group": "example.org", "scope": "Namespaced", "names": {"plural": "rings", "kind": "Ring"}, "versions": [{"name": "v1", "served": true,
 "storage": true, "schema": {"openAPIV3Schema": {"type": "object", "properties": {"size": {"type": "integer"}}}}}]}}
"""


def require(holds, what):
    if not holds:
        sys.exit(f"FAILED: {what}")


def step(what, holds, limit=90):
    print(f"ok after {until(what, holds, limit):4.1f} s: {what}", flush=True)


def scheduled_pods(cluster):
    return cluster.kubectl("get pods --field-selector=spec.nodeName=worker -o name", check=False).count("pod/web-")


def leading_host(cluster, name):
    """Returns the host on which this program of Kubernetes leads. All hosts have the same name, so only the logs tell."""
    # A leader may exit by itself, and is then restarted. So each log is divided into the program's runs, and only the last run counts.
    runs = lambda host: (cluster.dir(host) / f"{name}.log").read_text().lower().split("attempting to acquire leader")
    was_elected = lambda run: "successfully acquired lease" in run
    leading = lambda: [it for it in SERVERS if was_elected(runs(it)[-1])]
    until(f"exactly one {name} leads", lambda: len(leading()) == 1)
    for host in SERVERS:
        for run in filter(was_elected, runs(host)[:-1]):
            errors = [it for it in run.splitlines() if it.startswith(("e", "f"))]
            print(f"note: {name} on host {host} has led before, and exited:", *errors[-3:], sep="\n  ", flush=True)
    return leading()[0]


def use_kubectl(cluster):
    cluster.kubectl("create -f -", MANIFESTS)
    step("a Deployment gets its ReplicaSet", lambda: "replicaset.apps/web-" in cluster.kubectl("get replicasets -o name"))
    step("its three Pods are created and scheduled", lambda: scheduled_pods(cluster) == 3)

    cluster.kubectl("wait --for=condition=established crd/rings.example.org")
    rings = [json.dumps({"apiVersion": "example.org/v1", "kind": "Ring", "metadata": {"name": f"r{it:02}"}, "size": it}) for it in range(25)]
    until("the first custom resource", lambda: cluster.kubectl("create -f -", rings[0], check=False))
    watch = cluster.spawn(CLIENT, ["timeout", "60", *cluster.kubectl_command(), *"get rings --watch -o name".split()], stdout=subprocess.PIPE, text=True)
    seen = [watch.stdout.readline()]
    cluster.kubectl("create -f -", "\n".join(rings[1:]))
    seen += [watch.stdout.readline() for _ in rings[1:]]
    expected = [f"ring.example.org/r{it:02}\n" for it in range(25)]
    step("a watch sees 25 custom resources being created", lambda: seen == expected, 0)
    step("they are listed in pages of 4", lambda: cluster.kubectl("get rings --chunk-size=4 -o name") == "".join(expected), 0)

    holder = lambda name: cluster.kubectl(f"-n kube-system get lease {name} -o jsonpath={{.spec.holderIdentity}}", check=False)
    for name in "kube-controller-manager", "kube-scheduler":
        host, first = leading_host(cluster, name), holder(name)
        cluster.result("exec", host, "pkill", "-KILL", "-f", f"^{name} ")
        step(f"{name} is killed, and another is elected", lambda: holder(name) not in ("", first))
    cluster.kubectl("scale deployment web --replicas=5")
    step("the new leaders create and schedule two more Pods", lambda: scheduled_pods(cluster) == 5)


class Watch:
    """Watches one kind of object on one server, and resumes after the last event whenever the connection is lost."""

    def __init__(self, load, kind, host):
        self.load, self.kind, self.host = load, kind, host
        # The revision of each event by its object's name and its type, and all revisions in the order in which they came.
        self.events, self.revisions = {}, []
        # The ranges of revisions that the server has said it no longer has. A restarted server's cache begins at the present.
        self.gaps = []
        self.revision = None

    def run(self):
        client = Client(self.load.cluster, address(self.host), 5)
        while True:
            try:
                self.follow(client)
            except (*NETWORK_ERRORS, json.JSONDecodeError):
                pass
            client.connection.close()
            time.sleep(0.2)

    def follow(self, client):
        if self.revision is None and not self.relist(client):
            return
        response = client.open("GET", f"{self.kind}?watch=1&labelSelector=load&resourceVersion={self.revision}")
        while response.status == 200 and (line := response.readline()):
            event = json.loads(line)
            if event["type"] == "ERROR":
                client.connection.close()
                return event["object"]["code"] == 410 and self.relist(client)
            self.revision = int(event["object"]["metadata"]["resourceVersion"])
            self.revisions.append(self.revision)
            self.events[event["object"]["metadata"]["name"], event["type"]] = self.revision
            if self.load.sabotage == "skip" and len(self.revisions) == 20:
                self.revision += 20
                return

    def relist(self, client):
        if listed := client.ask("GET", f"{self.kind}?limit=1"):
            revision = int(listed["metadata"]["resourceVersion"])
            self.gaps += [range(self.revision + 1, revision + 1)] if self.revision else []
            self.revision = revision
        return listed


class Load:
    """Clients that create, change and delete objects through the floating address, and a watch of each kind on each server."""

    def __init__(self, cluster, sabotage):
        self.cluster, self.sabotage, self.runs = cluster, sabotage, True
        # Each acknowledged write: its kind, its object's name, the type of its event, and its revision if that is known.
        self.writes = []
        # For each object, by kind and name, the states that it may be in. A write whose outcome is unknown adds a second state.
        self.states = {}
        self.watches = [Watch(self, kind, host) for kind in KINDS for host in SERVERS]
        for watch in self.watches:
            cluster.thread(watch.run)
        until("all watches", lambda: all(it.revision for it in self.watches))
        self.writers = [cluster.thread(self.write, it) for it in range(WRITERS)]

    def write(self, writer):
        client, kind = Client(self.cluster, VIP, 2), KINDS[writer % len(KINDS)]
        for number in itertools.takewhile(lambda _: self.runs, itertools.count()):
            name = f"w{writer}-{number}"
            content = lambda state: {"metadata": {"name": name, "labels": {"load": state}, "annotations": {"padding": "x" * 800}}}
            steps = [("POST", kind, "ADDED"), ("PATCH", f"{kind}/{name}", "MODIFIED"), ("DELETE", f"{kind}/{name}", "DELETED")]
            states = self.states[kind, name] = {"DELETED"}
            for method, path, state in steps[:number % 3 + 1]:
                time.sleep(0.05)
                states.add(state)
                if not (answer := client.ask(method, path, None if method == "DELETE" else content(state))):
                    break
                states.intersection_update({state})
                # The answer to a deletion has no revision.
                revision = answer["metadata"].get("resourceVersion")
                self.writes.append((kind, name, state, revision and int(revision)))

    def stop(self):
        self.runs = False
        for writer in self.writers:
            writer.join()

    def check_objects(self, host):
        client, found = Client(self.cluster, address(host), 30), {}
        for kind in KINDS:
            token = ""
            while token is not None:
                page = client.ask("GET", f"{kind}?labelSelector=load&limit=200&continue={token}")
                found |= {(kind, it["metadata"]["name"]): it["metadata"]["labels"]["load"] for it in page["items"]}
                token = page["metadata"].get("continue")
        for key, states in self.states.items():
            state = found.get(key, "DELETED")
            require(state in states, f"{NAMES[host - 1]} has lost a write: {key} is {state}, but should be {' or '.join(states)}")

    def missed(self, watch):
        """Returns the acknowledged writes whose events a watch hasn't had, without having been told of a gap."""
        writes, missed = [it for it in self.writes if it[0] == watch.kind], []
        # A watch of the same kind on another server may know the revision of a deletion.
        seen = {key: revision for other in self.watches for key, revision in list(other.events.items())}
        for _, name, state, revision in writes:
            revision = revision or seen.get((name, state))
            # A deletion that no watch has seen is only excused if all watches have a gap after the object's last event.
            if revision is None:
                last = self.revision_of(name)
                is_told = all(any(gap.stop > last for gap in it.gaps) for it in self.watches if it.kind == watch.kind)
            else:
                is_told = any(revision in gap for gap in watch.gaps)
            if (name, state) not in watch.events and not is_told:
                missed.append((name, state))
        return missed

    def revision_of(self, name):
        return max(revision for _, other, _, revision in self.writes if other == name and revision)

    def check_watches(self):
        for watch in self.watches:
            what = f"the watch of {watch.kind} on {NAMES[watch.host - 1]}"
            try:
                until(what, lambda: not self.missed(watch), 30)
            except TimeoutError:
                require(False, f"{what} has missed {self.missed(watch)[:3]}")
            require(watch.revisions == sorted(set(watch.revisions)), f"{what} has had events twice, or out of order")
            require(watch.kind == "secrets" or not watch.gaps, f"{what} reads from the datastore, and should have no gap")
            print(f"ok: {what} has had {len(watch.revisions)} events in order; {len(watch.gaps)} times its server said 410 Gone")


# Each fault, and its repair.
FAULTS = {
    "powered off": (lambda it, host: it.call("poweroff", host), Cluster.power_on),
    "cut off": (lambda it, host: it.call("cut", host), lambda it, host: it.call("heal", host)),
    "paused": (lambda it, host: it.call("signal", host, "STOP"), lambda it, host: it.call("signal", host, "CONT")),
    "wiped": (lambda it, host: it.call("poweroff", host), lambda it, host: it.power_on(host, is_wiped=True)),
}


def cause(cluster, load, name, is_leader):
    fault, repair = FAULTS[name]
    leader = cluster.leader()
    host = leader if is_leader else leader % 3 + 1
    role = ("the leader" if is_leader else "a follower") + (" with the address" if host == cluster.owner() else "")
    fault(cluster, host)
    before = len(load.writes)
    time.sleep(FAULT_SECONDS)
    count = len(load.writes) - before
    require(count > 50, f"only {count} writes while {role} is {name}")
    # An API server renews a key with a lease in the datastore, which puts its address among the endpoints of the service `kubernetes`.
    until("the server's key expires", lambda: f"/{address(host)}\n" not in (cluster.etcdctl(host % 3 + 1, *KEYS_OF_SERVERS) or f"/{address(host)}\n"))
    repair(cluster, host)
    cluster.settle()
    print(f"ok: {role} is {name} for {FAULT_SECONDS} s: {count} writes meanwhile, and its lease expires", flush=True)


def run(sabotage):
    with Cluster("kubestore", has_controllers=not sabotage) as cluster:
        try:
            cluster.boot_all()
            if not sabotage:
                use_kubectl(cluster)
            load = Load(cluster, sabotage)
            until("the first writes", lambda: len(load.writes) > 200)
            if sabotage == "lose":
                cluster.etcdctl(1, "del", "/registry/configmaps/default/w0-0")
            if not sabotage:
                cause_faults(cluster, load)
            load.stop()
            for host in SERVERS:
                with cluster.network(CLIENT):
                    load.check_objects(host)
            print(f"ok: all three servers have the results of {len(load.writes)} acknowledged writes")
            load.check_watches()
        except BaseException:
            for host in SERVERS:
                log = (cluster.dir(host) / "kubestore.log").read_text().splitlines()
                print(f"-- kubestore on {NAMES[host - 1]}", *log[-8:], sep="\n", file=sys.stderr)
            raise


def cause_faults(cluster, load):
    for name, is_leader in itertools.product(FAULTS, (True, False)):
        cause(cluster, load, name, is_leader)
    for host in SERVERS:
        cluster.call("poweroff", host)
    for host in SERVERS:
        cluster.power_on(host)
    cluster.settle()
    count = len(load.writes)
    step("all three hosts are powered off at once, and writes go on", lambda: len(load.writes) > count + 50)
    cluster.kubectl("scale deployment web --replicas=6")
    step("the Deployment gets another Pod", lambda: scheduled_pods(cluster) == 6)
    step("the API servers have compacted the history", lambda: not cluster.etcdctl(1, "get", "--rev=2", "-w", "json", "key"), 0)
