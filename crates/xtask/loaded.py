"""Clusters under load, for `upgrade` and `soak`: three embedded nodes with a map, and three daemons with an address and a process group.

Run as a script on a host, this file is that host's member of the process group.
"""

import ctypes as c
import itertools
import os
import shutil
import subprocess
import sys
import time

from hosts import ENCRYPTED, NET4, ROOT, TARGET, Hosts, conf, until

sys.dont_write_bytecode = True
sys.path.append(str(ROOT / "benches/scripts/replicas"))

import faults as embedded
from faults import NODES, require

__all__ = ["NODES", "Daemons", "build", "embedded", "require"]
FLOATING = f"{NET4}.56"
CS_OK, CS_ERR_TRY_AGAIN, CS_DISPATCH_ALL, CPG_TYPE_AGREED = 1, 6, 2, 2


def build(destination, tree=ROOT, target=TARGET):
    """Builds the programs of a source tree, and copies them. Debug builds keep the assertions, and take a fraction of the time to build."""
    selection = ["--workspace", "--bin=ringwright", "--bin=ringwrightd", "--example=map"]
    subprocess.run(["cargo", "build", "--quiet", "--locked", f"--target-dir={target}", *selection], cwd=tree, check=True)
    destination.mkdir(parents=True, exist_ok=True)
    for program in "ringwright", "ringwrightd", "examples/map":
        shutil.copy(target / "debug" / program, destination)
    return destination


class Daemons(Hosts):
    """Three daemons. `programs` has the directory of each host's release."""

    def __init__(self, programs, logs):
        super().__init__(f"loaded{os.getpid()}", len(NODES))
        self.programs, self.logs, self.processes, self.changes = dict.fromkeys(NODES, programs), logs, {}, 0
        # For each host, the messages since the last check, and how far its member's output has been read.
        self.delivered, self.offsets = {it: [] for it in NODES}, dict.fromkeys(NODES, 0)

    def found(self):
        self.configure_all(NODES, conf([f"n{it}" for it in NODES], "cluster_name: loaded", *ENCRYPTED))
        for host in NODES:
            self.boot(host)
            self.start(host, "member", sys.executable, "-B", __file__, host)
        self.until_shown("status", "Online: [ n1 n2 n3 ]")
        self.ask(1, f"resource create ip ocf:heartbeat:IPaddr2 ip={FLOATING} cidr_netmask=24 op monitor interval=2s")
        self.check()

    def boot(self, host):
        with open(self.logs / f"daemon-{host}.log", "a") as log:
            self.processes[host] = self.spawn(host, [self.programs[host] / "ringwrightd"], stdout=log, stderr=log)

    def ask(self, host, words, check=True):
        return self.result("exec", host, self.programs[host] / "ringwright", *words.split(), check=check).stdout

    def until_shown(self, words, text):
        for host in NODES:
            until(f"`{words}` on host {host} shows {text}", lambda: text in self.ask(host, words, check=False))

    def read(self, host):
        """Returns the messages that a host's member has got since the last call, each as its sender, connection and number."""
        with open(self.dir(host) / "member.log") as log:
            log.seek(self.offsets[host])
            # One read, as the member may be in the middle of a line. Iterating over the file would
            # return the two parts of that line as two lines.
            lines = [it for it in log.read().splitlines(keepends=True) if it.endswith("\n")]
        self.offsets[host] += sum(map(len, lines))
        messages = [tuple(map(int, it.split())) for it in lines]
        self.delivered[host] += messages
        return messages

    def check(self, undisturbed=()):
        """Checks that the cluster works, and has kept its configuration. The `undisturbed` hosts must have missed no message."""
        self.until_shown("status", "Online: [ n1 n2 n3 ]")
        if self.changes:
            self.until_shown("resource config ip", f"change={self.changes}")
        self.changes += 1
        self.ask(self.changes % 3 + 1, f"resource meta ip change={self.changes}")
        until("one host has the address", lambda: len(self.holders(NODES, FLOATING)) == 1)
        for host in NODES:
            self.read(host)
            unheard = set(NODES)
            until(f"host {host} gets all hosts' messages", lambda: unheard.difference_update(it[0] for it in self.read(host)) or not unheard)
        for one, other in itertools.combinations(self.delivered.values(), 2):
            common = set(one) & set(other)
            require([it for it in one if it in common] == [it for it in other if it in common], "two hosts disagree on the order")
        for host, sender in itertools.product(undisturbed, repeat=2):
            numbers = [it[2] for it in self.delivered[host] if it[0] == sender]
            require(numbers == list(range(numbers[0], numbers[-1] + 1)), f"host {host} has missed a message of host {sender}")
        for messages in self.delivered.values():
            messages.clear()


def be_member(host):
    """Sends 50 numbered messages a second through corosync's own library, and prints every message that arrives."""

    class Piece(c.Structure):
        _fields_ = [("base", c.c_char_p), ("length", c.c_size_t)]

    @c.CFUNCTYPE(None, c.c_uint64, c.c_void_p, c.c_uint32, c.c_uint32, c.c_void_p, c.c_size_t)
    def deliver(*arguments):
        print(c.string_at(*arguments[-2:]).decode().strip(), flush=True)

    cpg, handle, callbacks = c.CDLL("libcpg.so.4"), c.c_uint64(), (c.c_void_p * 2)(c.cast(deliver, c.c_void_p))
    for connection in itertools.count():
        time.sleep(0.2)
        if cpg.cpg_initialize(c.byref(handle), callbacks) != CS_OK:
            continue
        number, works = 0, cpg.cpg_join(handle, b"\1\0\0\0g".ljust(132, b"\0")) == CS_OK
        while works:
            message = f"{host} {connection} {number}".encode().ljust(1000)
            sent = cpg.cpg_mcast_joined(handle, CPG_TYPE_AGREED, c.byref(Piece(message, len(message))), 1)
            number += sent == CS_OK
            works = {sent, cpg.cpg_dispatch(handle, CS_DISPATCH_ALL)} <= {CS_OK, CS_ERR_TRY_AGAIN}
            # Between the bursts the ring holds its token, and leaves the processor to other tests.
            time.sleep(0.5 - time.time() % 0.5 if sent != CS_OK or number % 25 == 0 else 0)
        cpg.cpg_finalize(handle)


if __name__ == "__main__":
    be_member(sys.argv[1])
