"""A bench: four rings (two of corosync, one of ringwright, one mixed) with the same corosync.conf, which get the same faults.

The bench's process is also the switch of its rings. So it can delay frames on a kernel without netem, and a fault begins and ends
on time, without a command that would have to start first.
"""

import ctypes
import fcntl
import heapq
import itertools
import os
import random
import re
import select
import signal
import socket
import struct
import subprocess
import time
from contextlib import suppress
from typing import NamedTuple

from hosts import ENCRYPTED, LIBC, NET4, Hosts, conf as any_conf

CLONE_NEWNS, PR_SET_PDEATHSIG = 0x20000, 1
ETH_P_ALL, SOL_PACKET, PACKET_VNET_HDR, PACKET_IGNORE_OUTGOING, SIOCSIFFLAGS = 3, 263, 15, 23, 0x8914
# Each frame follows a virtio header of 10 bytes. The last byte of its destination address is the host's number.
DESTINATION = 10 + 5
# Real-time priorities. A starting daemon takes much processor time, so it runs below the others; the switch runs above all.
STARTING, DAEMONS, SWITCH = 1, 2, 3

# The kinds of fault that a bench can cause, with their descriptions.
FAULTS = {
    "pause": "process paused",
    "stall": "host stalled",
    "cut": "cut off",
    "send-only": "receives nothing",
    "receive-only": "sends nothing",
    "unplug": "without carrier",
    "delay": "packets delayed",
    "kill": "killed, and started again",
}
COROSYNC = ("corosync", "twin")
RINGS = (*COROSYNC, "ringwright", "mixed")

# Lines of either daemon's log.
STAMP = re.compile(r"(\d\d):(\d\d):(\d\d\.\d+) ")
GATHERS = re.compile(r"A processor failed|looking for members")
MEMBERS = re.compile(r"(?:Sync|ring \S+) members\[(\d+)\]")
LEFT = re.compile(r"(?:was formed\. Members.* left|WARN left\[\d+\]):([ \d]+)")


class Shape(NamedTuple):
    hosts: int
    transport: str
    # In the mixed ring, corosync runs on the hosts whose number has this parity.
    parity: int
    token_key: int

    @property
    def token(self):
        """The token timeout in seconds, with the default token_coefficient."""
        return (self.token_key + 650 * (self.hosts - 2)) / 1000

    @property
    def limit(self):
        """The seconds after which corosync excludes a silent node: token + consensus."""
        return 2.2 * self.token


class Fault(NamedTuple):
    number: int
    shape: Shape
    kind: str
    victim: int
    length: float
    delay: float = 0.0


class Loss(NamedTuple):
    """Host `by` reported the loss of host `of`, `at` seconds after the fault began. Without hosts: the ring stayed broken."""

    at: float
    by: int = 0
    of: int = 0


def call(result):
    if result:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))


def corosync_conf(shape, keys):
    transport = ENCRYPTED if shape.transport == "knet" else [f"transport: {shape.transport}"]
    names = [f"n{it}" for it in range(1, shape.hosts + 1)]
    return any_conf(names, "cluster_name: patience", *transport, f"token: {shape.token_key}", *keys, more="system {\nsched_rr: no\n}\n")


class Node:
    """A host's daemon, and what its log has said so far."""

    def __init__(self, number, command, hosts):
        self.number, self.hosts = number, hosts
        self.log = hosts.dir(number) / "daemon.log"
        self.log.touch()
        self.reader, self.rest = self.log.open(errors="replace"), ""
        self.command = ["env", "TZ=UTC", *command]
        self.process, self.members, self.losses = None, 0, []

    def start(self):
        # All daemons make their first start at once: in real time they would stop the machine.
        priority = ["chrt", "--rr", str(STARTING)] if self.process else ["nice", "-n", "-20"]
        with self.log.open("a") as log:
            self.process = self.hosts.spawn(self.number, priority + self.command, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def kill(self):
        self.process.kill()
        self.read()
        self.members = 0

    def prioritise(self):
        with suppress(OSError):
            for thread in os.listdir(f"/proc/{self.process.pid}/task"):
                os.sched_setscheduler(int(thread), os.SCHED_RR, os.sched_param(DAEMONS))

    def read(self):
        """Reads the log's new lines; returns true if one concerns the membership."""
        *lines, self.rest = (self.rest + self.reader.read()).split("\n")
        news = False
        for line in lines:
            if GATHERS.search(line):
                self.members, news = 0, True
            elif found := MEMBERS.search(line):
                self.members, news = int(found[1]), True
            elif found := LEFT.search(line):
                hours, minutes, seconds = map(float, STAMP.search(line).groups())
                age = (time.time() - (hours * 3600 + minutes * 60 + seconds)) % 86400
                self.losses += [Loss(time.monotonic() - age, self.number, int(it)) for it in found[1].split()]
        return news


class Ring:
    def __init__(self, name, directory, commands, conf):
        os.environ["LAB_DIR"] = directory
        hosts, numbers = Hosts(name, len(commands)), range(1, len(commands) + 1)
        hosts.configure_all(numbers, conf)
        self.ip(f"{name}-hub", ["link del br0"])
        for it in numbers:
            # ARP would prolong some outages by up to a second, by chance.
            neighbours = [f"neigh add {NET4}.{to + 1} lladdr 02:00:00:00:00:0{to} dev eth0" for to in numbers if to != it]
            self.ip(f"{name}-{it}", [f"link set eth0 address 02:00:00:00:00:0{it}", *neighbours])
        with hosts.network("hub"):
            self.ports = socket.socket(socket.AF_PACKET, socket.SOCK_RAW | socket.SOCK_NONBLOCK, socket.htons(ETH_P_ALL))
        self.ports.setsockopt(SOL_PACKET, PACKET_VNET_HDR, 1)
        self.ports.setsockopt(SOL_PACKET, PACKET_IGNORE_OUTGOING, 1)
        self.ports.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4 << 20)
        self.nodes = {it: Node(it, command, hosts) for it, command in zip(numbers, commands)}
        # The current fault, when it began, and when a log last mentioned the membership.
        self.fault, self.began, self.changed = None, 0.0, 0.0

    @staticmethod
    def ip(namespace, lines):
        subprocess.run(["ip", "-n", namespace, "-batch", "-"], input="\n".join(lines) + "\n", text=True, check=True)

    def is_whole(self):
        """Returns true if all nodes have been on one ring for a second."""
        if any([node.read() for node in self.nodes.values()]):
            self.changed = time.monotonic()
        whole = all(node.members == len(self.nodes) and node.process.poll() is None for node in self.nodes.values())
        return whole and time.monotonic() > self.changed + 1

    def begin(self, fault):
        self.fault, self.began = fault, time.monotonic()
        node = self.nodes[fault.victim]
        if fault.kind in ("pause", "stall"):
            node.process.send_signal(signal.SIGSTOP)
        elif fault.kind == "unplug":
            self.plug(fault.victim, False)
        elif fault.kind == "kill":
            node.kill()

    def end(self):
        fault, self.fault = self.fault, None
        node = self.nodes[fault.victim]
        if fault.kind in ("pause", "stall"):
            node.process.send_signal(signal.SIGCONT)
        elif fault.kind == "unplug":
            self.plug(fault.victim, True)
        elif fault.kind == "kill":
            node.start()

    def plug(self, host, up):
        fcntl.ioctl(self.ports, SIOCSIFFLAGS, struct.pack("16sH22x", f"p{host}".encode(), up))

    def due(self, source, destination):
        """Returns when a frame arrives: 0 for at once, None for never."""
        fault = self.fault
        if not fault or fault.victim not in (source, destination):
            return 0
        if fault.kind in ("cut", "receive-only" if source == fault.victim else "send-only"):
            return None
        # A hypervisor queues the frames of a stalled guest.
        if fault.kind == "stall":
            return self.began + fault.length
        return min(time.monotonic() + fault.delay, self.began + fault.length) if fault.kind == "delay" else 0

    def send(self, frame, destination):
        # The port may be down.
        with suppress(OSError):
            self.ports.sendto(frame, (f"p{destination}", 0))


class Bench:
    def __init__(self, name, directory, shape, program, keys):
        self.shape, self.agenda, self.order = shape, [], itertools.count()
        corosync, conf = ["corosync", "-f"], corosync_conf(shape, keys)
        hosts = range(1, shape.hosts + 1)
        commands = {"ringwright": [program for _ in hosts],
                    "mixed": [corosync if it % 2 == shape.parity else program for it in hosts]}
        self.rings = {it: Ring(f"{name}-{it}", directory, commands.get(it, [corosync] * shape.hosts), conf) for it in RINGS}
        self.by_socket = {ring.ports: ring for ring in self.rings.values()}
        os.sched_setscheduler(0, os.SCHED_RR | os.SCHED_RESET_ON_FORK, os.sched_param(SWITCH))
        self.restart(RINGS)

    def at(self, when, action, *arguments):
        heapq.heappush(self.agenda, (when, next(self.order), action, arguments))

    def switch(self, until, *wakers):
        """Forwards frames and does what is due, until that time or until a waker is readable."""
        while (now := time.monotonic()) < until:
            if self.agenda and self.agenda[0][0] <= now:
                _, _, action, arguments = heapq.heappop(self.agenda)
                action(*arguments)
                continue
            wake = min(until, self.agenda[0][0] if self.agenda else now + 60)
            for ready in select.select([*self.by_socket, *wakers], [], [], wake - now)[0]:
                if ready in wakers:
                    return
                self.forward(self.by_socket[ready])

    def forward(self, ring):
        frame, (port, *_) = ring.ports.recvfrom(1 << 17)
        destination = frame[DESTINATION]
        due = ring.due(int(port[1:]), destination) if destination in ring.nodes else None
        if due == 0:
            ring.send(frame, destination)
        elif due:
            self.at(due, ring.send, frame, destination)

    def settle(self, names, seconds):
        """Waits until these rings are whole; returns those that aren't in time."""
        end = time.monotonic() + seconds
        while (broken := [it for it in names if not self.rings[it].is_whole()]) and time.monotonic() < end:
            self.switch(time.monotonic() + 0.2)
        for it in names:
            for node in self.rings[it].nodes.values():
                node.prioritise()
        return broken

    def restart(self, names):
        nodes = [node for it in names for node in self.rings[it].nodes.values()]
        for node in nodes:
            if node.process:
                node.kill()
                node.process.wait()
            node.start()
        if broken := self.settle(names, 240):
            raise RuntimeError(f"no ring forms: {broken[0]}, {self.shape}\n{self.rings[broken[0]].nodes[1].log.read_text()[-2000:]}")

    def suffer(self, fault, names):
        """Applies a fault to these rings. Returns the losses of nodes that each ring reported."""
        ends = []
        for it in names:
            ring = self.rings[it]
            for node in ring.nodes.values():
                node.losses.clear()
            # Start at a random offset: rings that formed together would be hit at the same point of the token's rotation, which hides the
            # spread.
            begins = time.monotonic() + random.uniform(0, self.shape.token / 3)
            ends.append(begins + fault.length)
            self.at(begins, ring.begin, fault)
            self.at(ends[-1], ring.end)
        # A token that was lost at the fault's end is missed only a token timeout later.
        self.switch(max(ends) + self.shape.token + 0.2)
        broken = self.settle(names, 4 * self.shape.limit)
        losses = {it: sorted(loss._replace(at=loss.at - self.rings[it].began)
                             for node in self.rings[it].nodes.values() for loss in node.losses) for it in names}
        for it in broken:
            losses[it].append(Loss(time.monotonic() - self.rings[it].began))
        self.restart(broken)
        return losses


def serve(pipe, *arguments):
    """The process of a bench: applies the faults that arrive on the pipe. It ends with its parent, and the daemons with it."""
    call(LIBC.prctl(PR_SET_PDEATHSIG, signal.SIGKILL))
    signal.signal(signal.SIGINT, signal.SIG_DFL)
    bench = Bench(*arguments)
    pipe.send(None)
    while True:
        bench.switch(float("inf"), pipe)
        pipe.send(bench.suffer(*pipe.recv()))
