"""The faults. Each function draws its parameters, causes the fault, and returns its description and how to undo it."""

import signal
import time
from pathlib import Path

from cluster import ADDRESSES


class Fault:
    """A lasting fault: its hosts are not healthy until it is undone."""

    def __init__(self, text, hosts, seconds, undo=lambda: None):
        self.text, self.hosts, self.undo = text, hosts, undo
        self.ends = time.time() + seconds
        for host in hosts:
            host.faults += 1

    def end(self):
        self.undo()
        for host in self.hosts:
            host.faults -= 1
            host.well_since = time.time()


def kill(cluster, draw):
    host, back = draw.choice(cluster.hosts), draw.uniform(0, 5)
    with host.switching:
        host.starts_at = time.time() + back
        host.ends += 1
        host.signal(signal.SIGKILL)
    return Fault(f"kill {host.name} for {back:.1f} s", [host], back)


def pause_for(host, seconds, text):
    host.signal(signal.SIGSTOP)
    host.paused = True

    def resume():
        host.signal(signal.SIGCONT)
        host.paused = False

    return Fault(f"{text}{host.name} is paused for {seconds:.1f} s", [host], seconds, resume)


def pause(cluster, draw):
    return pause_for(draw.choice(cluster.hosts), draw.choice([draw.uniform(0.2, 1.5), draw.uniform(1, 6)]), "")


def move(cluster, draw):
    """Pauses the process that starts an address, during the start or soon after."""
    name, host = draw.choice(list(ADDRESSES)), draw.choice(cluster.hosts)
    delay, seconds = draw.choice([draw.uniform(0, 0.05), draw.uniform(0, 0.8)]), draw.uniform(0.9, 3)
    cluster.ask("resource", "clear", name, time_limit=2)
    cluster.ask("resource", "move-with-constraint", name, host.name, time_limit=2)
    time.sleep(delay)
    return pause_for(host, seconds, f"move {name} to {host.name}, which after {delay:.2f} s: ")


def cut(cluster, draw):
    host, seconds = draw.choice(cluster.hosts), draw.uniform(0.3, 6)
    cluster.lab("cut", host.number)
    return Fault(f"cut {host.name} off for {seconds:.1f} s", [host], seconds, lambda: cluster.lab("heal", host.number))


def loss(cluster, draw):
    host, share, seconds = draw.choice(cluster.hosts), draw.randint(5, 40), draw.uniform(1, 6)
    cluster.lab("loss", host.number, share)
    return Fault(f"{host.name} loses {share} % for {seconds:.1f} s", [host], seconds,
                 lambda: cluster.lab("loss", host.number, 0))


def pair(cluster, draw):
    one, other = draw.sample(cluster.hosts, 2)
    both, seconds = draw.random() < 0.5, draw.uniform(0.5, 6)
    directions = [(one, other), (other, one)][:1 + both]
    for a, b in directions:
        cluster.lab("drop", a.number, b.number)

    def undo():
        for a, b in directions:
            cluster.lab("undrop", a.number, b.number)

    arrow = "and" if both else "to"
    return Fault(f"cut {one.name} {arrow} {other.name} for {seconds:.1f} s", [one, other], seconds, undo)


def disk(cluster, draw):
    host, seconds = draw.choice(cluster.hosts), draw.uniform(1, 5)
    filler = Path(host.directory, "varlib/filler")
    try:
        with filler.open("wb", buffering=0) as file:
            while file.write(bytes(4096)):
                pass
    except OSError:
        pass  # it is full
    return Fault(f"fill the disk of {host.name} for {seconds:.1f} s", [host], seconds, lambda: filler.unlink(missing_ok=True))


def restart(cluster, draw):
    host, back = draw.choice(cluster.hosts), draw.uniform(0.5, 4)
    with host.switching:
        host.starts_at = time.time() + back
        host.ends += 1
        host.signal(signal.SIGTERM)
    return Fault(f"shut {host.name} down for {back:.1f} s", [host], back)


def reload(cluster, draw):
    """Changes the token timeout in all files; one node reloads its own."""
    host, token = draw.choice(cluster.hosts), draw.randint(1000, 1200)
    cluster.configure(token)
    # A stopping node exits anyway.
    before, ends = host.pid() if host.starts_at is None else None, host.ends
    host.signal(signal.SIGHUP)
    fault = Fault(f"let {host.name} reload", [host], 1)

    def judge():
        if before and host.pid() != before and host.ends == ends:
            cluster.failures.append(f"a reload ended the daemon of {host.name}")

    fault.undo = judge
    return fault


def typo(cluster, draw):
    """Configures a resource with the address of a machine outside the cluster, and removes it later."""
    which, seconds = draw.choice([0, 1]), draw.uniform(1, 4)
    cluster.ask("resource", "create", "typo", "ocf:heartbeat:IPaddr2", f"ip={cluster.outsider(which)}", "cidr_netmask=24",
                time_limit=2)
    return Fault(f"configure the address of an outsider for {seconds:.1f} s", [], seconds,
                 lambda: cluster.ask("resource", "delete", "typo", time_limit=2))


VERBS = {it.__name__: it for it in (kill, pause, move, cut, loss, pair, disk, restart, reload, typo)}
