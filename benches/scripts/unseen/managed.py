"""Like `collected`, but the clusters run resources, and have had an incident that was mended before the fault.

Even seeds run Pacemaker on corosync, and odd seeds run ringwright's daemon. In half of each, fencing is on and fails.
The verdict also covers the symptom.
"""

import json
import random
import re
import subprocess
import time

import collected
from hosts import ringwright, until

CIB = """<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.7" epoch="1" num_updates="0" admin_epoch="0">
<configuration><crm_config><cluster_property_set id="cib-bootstrap-options">
<nvpair id="o1" name="dc-deadtime" value="4s"/><nvpair id="o2" name="stonith-enabled" value="false"/>
</cluster_property_set></crm_config><nodes/><resources>
<primitive id="web" class="ocf" provider="pacemaker" type="Dummy">
<instance_attributes id="p"><nvpair id="p1" name="state" value="/run/web/state"/></instance_attributes>
<operations><op id="m" name="monitor" interval="3s"/></operations></primitive>
<primitive id="db" class="ocf" provider="pacemaker" type="Dummy"/>
</resources><constraints><rsc_colocation id="c" rsc="web" with-rsc="db" score="INFINITY"/></constraints></configuration><status/></cib>"""
# A fence device that never manages to switch a node off.
DEVICE = """<primitive id="power" class="stonith" type="fence_dummy"><instance_attributes id="f"><nvpair id="f1" name="type" value="fail"/>
<nvpair id="f2" name="pcmk_host_list" value="n1 n2 n3"/></instance_attributes></primitive>"""
# For each fault of the resources, the words that a right answer has.
RESOURCE_FAULTS = {"agent": "agent of web fails to start", "banned": "^web .*cli-ban", "standby": "on standby", "disabled": "^db .*disabled"}
RING_FAULTS = ("stopped", "killed", "power", "paused", "cable", "interface-off", "address-lost", "route", "firewall", "vlan", "loss", "link",
               "pair", "switch")
# The symptoms that a fault may have. Lost packets may or may not have cost a member at the time.
LAYERS = {"link": {"links"}, "loss": {"links", "members"}} | dict.fromkeys(RESOURCE_FAULTS, {"resources"})


def draw(seed):
    rng = random.Random(f"managed {seed}")
    kind, order = rng.choice([*RING_FAULTS, *RESOURCE_FAULTS, *RESOURCE_FAULTS]), rng.sample([1, 2, 3], 3)
    return collected.draw(seed) | {
        "kind": kind, "nodes": 3, "system": ("corosync", "ringwright")[seed % 2], "first": order[0], "other": order[1],
        "victims": sorted(order[:{"pair": 2, "switch": 3}.get(kind, 1)]), "transport": "knet", "links": 1 + (kind == "link"), "token": None,
        "older": rng.choice(["monitor", "cut", "crash", "pause"]), "older_at": rng.choice(order), "has_management": True, "heals": False,
        "collector": rng.choice(order[kind == "power":]), "sender": None, "fences": seed % 4 > 1,
    }


class ManagedLab(collected.CollectedLab):
    def __init__(self, case):
        super().__init__(case)
        self.is_ours = case["system"] == "ringwright"

    def prepare(self, host):
        super().prepare(host)
        self.shell(host, "mkdir -p /run/web")
        if self.is_ours:
            # `collect` looks for the command there.
            self.shell(host, f"mount -t tmpfs none /usr/local/sbin; ln -s {ringwright()} /usr/local/sbin/ringwright")
        else:
            (self.dir(host) / "pcmk/cib/cib.xml").write_text(CIB)
            self.shell(host, "chown hacluster:haclient /var/lib/pacemaker/cib/cib.xml")

    def boot(self, host):
        if self.is_ours:
            return self.start(host, "node", *self.named(host, "systemd-cat", "-t", "ringwrightd", f"{ringwright()}d"))
        super().boot(host)
        self.start(host, "pacemaker", *self.named(host, "pacemakerd", "-f"))

    def status(self, host):
        return self.call("exec", host, *([ringwright(), "status"] if self.is_ours else ["crm_mon", "-1"]))

    def until_well(self):
        def is_well():
            time.sleep(2)
            return all(re.search(r"Online: \[ n1 n2 n3 \][^$]*web.*Started", self.status(it)) for it in self.all)

        until("running resources", is_well, 120)

    def older(self):
        host, kind = self.case["older_at"], self.case["older"]
        if self.is_ours:
            (self.dir(1) / "etc/first.xml").write_text(CIB)
            self.shell(1, f"{ringwright()} cib replace /etc/corosync/first.xml")
        self.until_well()
        if kind == "monitor":
            for it in self.all:
                self.shell(it, "rm -f /run/web/state")
            time.sleep(5)
        else:
            # Each host has its own process namespace.
            self.call(*{"cut": ("cut", host), "pause": ("signal", host, "STOP"),
                        "crash": ("exec", host, "pkill", "-KILL", "^(corosync|ringwrightd|pacemaker)")}[kind])
            time.sleep(self.timeout + 2)
            self.boot(host) if kind == "crash" else self.call(*(("heal", host) if kind == "cut" else ("signal", host, "CONT")))
        self.until_well()
        if self.case["fences"]:
            self.enable_fencing()
        time.sleep(10)

    def enable_fencing(self):
        if self.is_ours:
            (self.dir(1) / "etc/first.xml").write_text(CIB.replace("<resources>", "<resources>" + DEVICE).replace('"false"', '"true"'))
            self.shell(1, f"{ringwright()} cib replace /etc/corosync/first.xml")
        else:
            self.shell(1, f"cibadmin --create -o resources -X '{DEVICE}' && crm_attribute -n stonith-enabled -v true")

    def cause_fault(self):
        kind = self.case["kind"]
        # The arguments of `ringwright`, and Pacemaker's command for the same change.
        changes = {
            "banned": ("resource ban web n{}", "crm_resource --ban -r web -N n{}"), "standby": ("node standby n{}", "crm_standby -N n{} -v on"),
            "disabled": ("resource disable db", "crm_resource -r db --meta -p target-role -v Stopped"),
        }
        if kind == "paused":
            self.call("signal", self.victim, "STOP")
        elif kind in RING_FAULTS:
            super().cause_fault()
        for it in self.all if kind in RESOURCE_FAULTS else ():
            if kind == "agent":
                self.shell(it, "rm -r /run/web")
            else:
                self.call("exec", 1, *[ringwright()] * self.is_ours, *changes[kind][not self.is_ours].format(it).split())

    def run(self):
        self.configure(self.all)
        for host in self.all:
            self.prepare(host)
            self.boot(host)
        self.whole()
        self.older()
        self.cause_fault()
        time.sleep(22 if self.case["kind"] in ("loss", "pair") else self.timeout + 5)


def record(folder, seed):
    return collected.record_case(folder, draw(seed), ManagedLab)


def report(folder, verbose):
    rows = []
    for path in sorted(folder.glob("*.json"), key=lambda it: int(it.stem)):
        case = json.loads(path.read_text())
        answer = json.loads(subprocess.check_output([f"{ringwright()}-lab", "explain", "--json", path.with_suffix(".tar.gz")]))
        first, symptoms, kind = (answer["causes"] or [{"sure": "", "cause": ""}])[0], answer["logs"]["symptoms"], case["kind"]
        has_symptom = bool(symptoms) and symptoms[0]["layer"] in LAYERS.get(kind, {"members"})
        if kind in RESOURCE_FAULTS:
            has_cause = bool(re.search(RESOURCE_FAULTS[kind], first["cause"]))
        else:
            has_cause = collected.verdict(case, first["cause"]) == "right"
        rows.append((case["system"], 1, has_symptom, has_cause, not has_cause and first["sure"] == "certain"))
        if verbose and not (has_symptom and has_cause):
            print(case["seed"], kind, case["victims"], "after", case["older"], case["older_at"], first["sure"], first["cause"], symptoms)
    print("\n| daemon | faults | right symptom | right cause and node | wrong and `certain` |\n|---|---|---|---|---|")
    for system in ("corosync", "ringwright"):
        print(f"| {system} | " + " | ".join(str(sum(it[column] for it in rows if it[0] == system)) for column in range(1, 5)) + " |")
