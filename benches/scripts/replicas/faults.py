"""Random faults on three hosts that run the map, and a check of everything that its clients were told.

Each command sets a key to a value that no other command has, and no key is set twice in a round. The map answers with its revision: the
number of commands that it has applied. So after a round, the revision must have grown by exactly the number of new values in the map.
"""

import asyncio
import collections
import os
import random
import shutil
import signal
import socket
import tempfile
import time
from pathlib import Path

from hosts import Hosts, address, draw

NODES = (1, 2, 3)
CLIENTS_PER_NODE = 25
KEYS = 20_000
# Seconds that the cluster may take to answer after the last fault.
RECOVERY = 60
# How the errors begin after which a command certainly wasn't applied, or may have been.
REFUSED = ("timeout: nothing was changed", "the replica is overloaded")
TIMED_OUT = "timeout: the command may have been applied"


class Violation(Exception):
    pass


def require(condition, message):
    if not condition:
        raise Violation(message)


class MapCluster:
    """Three hosts, and what can happen to them."""

    def __init__(self, program, directory):
        self.program, self.directory = program, directory
        self.lab = Hosts(os.environ.get("LAB", f"replicas{os.getpid()}"), len(NODES))
        self.processes, self.cuts, self.drops = {}, set(), set()
        # The nodes that no fault kills.
        self.spared = ()

    async def hosts(self, *words):
        await asyncio.to_thread(self.lab.result, *words)

    def socket(self, node):
        """Returns a socket on the node's own host, so that clients also reach a node that is cut off."""
        with self.lab.network(node):
            return socket.socket()

    async def connect(self, node):
        connection = self.socket(node)
        connection.setblocking(False)
        try:
            await asyncio.get_running_loop().sock_connect(connection, (address(node), 7000))
        except OSError:
            connection.close()
            raise
        return await asyncio.open_connection(sock=connection)

    def start(self, node):
        words = [self.program, str(node), ",".join(map(address, NODES)), self.directory / str(node)]
        with open(self.directory / f"{node}.log", "a") as log:
            self.processes[node] = self.lab.spawn(node, words, stdout=log, stderr=log)

    def check_alive(self):
        for node, process in self.processes.items():
            require(process.poll() is None, f"node {node} has ended by itself with status {process.returncode}")

    async def kill(self, *nodes):
        self.check_alive()
        killed = [self.processes.pop(node) for node in nodes if node in self.processes and node not in self.spared]
        for process in killed:
            process.kill()
        for process in killed:
            process.wait()

    async def pause(self, node):
        if node in self.processes:
            self.processes[node].send_signal(signal.SIGSTOP)

    async def cut(self, *nodes):
        self.cuts.update(nodes)
        await asyncio.gather(*(self.hosts("cut", node) for node in nodes))

    async def drop(self, source, target):
        if (source, target) not in self.drops:
            self.drops.add((source, target))
            await self.hosts("drop", source, target)

    async def power_off(self, *nodes):
        """Unlike after a kill, the host doesn't tell the others that the port is closed."""
        await self.cut(*nodes)
        await self.kill(*nodes)

    async def begin(self, fault):
        if fault["paths"]:
            for path in fault["paths"]:
                await self.drop(*path)
        elif action := ACTIONS[fault["kind"]]:
            await action(self, *victims(fault))

    async def repair(self, node):
        """Ends all faults of a node, and of the paths to it."""
        if node in self.cuts:
            self.cuts.remove(node)
            await self.hosts("heal", node)
        for drop in sorted(drop for drop in self.drops if drop[1] == node):
            self.drops.remove(drop)
            await self.hosts("undrop", *drop)
        if node in self.processes:
            self.processes[node].send_signal(signal.SIGCONT)
        else:
            self.start(node)


# The kinds of fault, each with what it does to its hosts. The other kinds cut paths.
ACTIONS = {"kill": MapCluster.kill, "pause": MapCluster.pause, "unplug": MapCluster.cut, "crash": MapCluster.power_off,
           "blackout": MapCluster.power_off, "one-way-cut": None, "many-cuts": None}
# Kills are the most frequent.
KINDS = [*ACTIONS, "kill", "kill"]
# Upper limits in seconds. Some faults end before the ring notices them, and some after the callers' timeout.
LENGTHS = (0.2, 0.6, 2, 2, 10)


def victims(fault):
    return NODES if fault["kind"] == "blackout" else sorted({to for _, to in fault["paths"]}) or [fault["host"]]


class History:
    """The answers that the clients got, and the checks on them."""

    def __init__(self):
        self.sent = 0
        # The map and its revision at the end of the last round.
        self.map, self.settled = {}, 0
        # This round: the answers by command (None if it was lost), the commands by revision, and the highest revision.
        self.answers, self.revisions, self.highest = {}, {}, 0
        self.counts = collections.Counter()

    async def write(self, connection, repeats=1):
        """Returns whether the command was acknowledged."""
        self.sent += 1
        command, known = self.sent, self.highest
        self.answers[command] = None
        for _ in range(repeats):
            answer = await ask(connection, f"set {command % KEYS} {command}")
        self.answers[command] = answer
        if not answer.startswith("stored "):
            require(answer.startswith((*REFUSED, TIMED_OUT)), f"command {command}: {answer}")
            return False
        revision = int(answer.split()[1])
        require(revision > known, f"command {command} got revision {revision}, although {known} was acknowledged before")
        require(self.revisions.setdefault(revision, command) == command, f"two commands got revision {revision}")
        self.highest = max(self.highest, revision)
        return True

    async def read(self, connection):
        """Reads the last command that was acknowledged, on whichever node."""
        if command := self.revisions.get(self.highest):
            answer = await ask(connection, f"get {command % KEYS}")
            require(answer == str(command) or answer.startswith(REFUSED), f"a read missed command {command}: {answer!r}")
            self.counts["reads"] += answer == str(command)

    async def settle(self, connection):
        """Compares the round's answers with the map. The last command must have been acknowledged after all others."""
        values = await get(connection, [command % KEYS for command in self.answers])
        applied = 0
        for (command, answer), value in zip(self.answers.items(), values):
            answer, is_there = answer or TIMED_OUT, value == str(command)
            require(is_there or value == self.map.get(command % KEYS, ""), f"key {command % KEYS} has the value {value!r}")
            if answer.startswith(TIMED_OUT):
                self.counts["unanswered and applied" if is_there else "unanswered and not applied"] += 1
            elif answer.startswith(REFUSED):
                require(not is_there, f"command {command} was refused, but is there")
                self.counts["refused"] += 1
            else:
                require(is_there, f"command {command} was acknowledged, but is lost")
                self.counts["acknowledged"] += 1
            applied += is_there
            self.map[command % KEYS] = value
        grown = self.highest - self.settled
        require(grown == applied, f"{applied} commands are there, but {grown} were applied")
        self.answers, self.revisions, self.settled = {}, {}, self.highest

    async def compare(self, connection, node):
        for (key, expected), value in zip(self.map.items(), await get(connection, list(self.map))):
            require(value == expected, f"node {node} has {value!r} instead of {expected!r} for key {key}")


async def answer_of(reader):
    line = await reader.readline()
    if not line.endswith(b"\n"):
        raise ConnectionError
    return line.decode().strip()


async def ask(connection, line):
    connection[1].write(f"{line}\n".encode())
    return await answer_of(connection[0])


async def get(connection, keys):
    """Returns the values of keys, and asks again while the node has no majority."""
    values = []
    # Each read takes a round trip, and there may be thousands. So the time limit applies to a hundred reads at a time.
    for at in range(0, len(keys), 100):
        batch = keys[at:at + 100]
        async with asyncio.timeout(RECOVERY):
            connection[1].write("".join(f"get {key}\n" for key in batch).encode())
            answers = [await answer_of(connection[0]) for _ in batch]
            values += [(await get(connection, [key]))[0] if it.startswith(REFUSED) else it for key, it in zip(batch, answers)]
    return values


class Round:
    """Some faults under load, then the repair of all."""

    def __init__(self, cluster, history, dice):
        self.cluster, self.history, self.dice = cluster, history, dice
        self.is_over = self.is_rushed = False
        self.tick = asyncio.Event()
        self.faults = []

    async def pace(self):
        """Lets all clients send at the same moments, so that the ring is idle in between."""
        while True:
            self.tick.set()
            self.tick.clear()
            await asyncio.sleep(0.2)

    async def client(self, node, reads):
        connection = None
        while not self.is_over:
            try:
                connection = connection or await self.cluster.connect(node)
                if reads:
                    await self.history.read(connection)
                if len(self.history.answers) < KEYS // 2:
                    await self.history.write(connection)
            except OSError:
                if connection:
                    connection[1].close()
                connection = None
            if not (self.is_rushed and connection and len(self.history.answers) < KEYS // 4):
                await self.tick.wait()
        if connection:
            connection[1].close()

    async def rush(self, action):
        """Performs an action while the clients send without pauses, so that a fault hits commands at every stage."""
        self.is_rushed = True
        self.tick.set()
        self.tick.clear()
        await asyncio.sleep(self.dice.uniform(0.005, 0.03))
        await action
        self.is_rushed = False

    async def inject_faults(self):
        faults = draw(self.dice.getrandbits(32), len(NODES), self.dice.randint(1, 5), KINDS, 4, LENGTHS)
        edges = sorted((fault[edge], number, edge) for number, fault in enumerate(faults) for edge in ("start", "end"))
        began = time.monotonic()
        for at, number, edge in edges:
            await asyncio.sleep(began + at - time.monotonic())
            if edge == "start":
                self.faults.append(faults[number]["kind"])
                await self.rush(self.cluster.begin(faults[number]))
            else:
                for node in victims(faults[number]):
                    await self.cluster.repair(node)

    async def play(self, action=None):
        """Runs the load beside random faults, or beside `action`. Returns the seconds from the repair until all nodes answer."""
        pace = asyncio.create_task(self.pace())
        clients = [asyncio.create_task(self.client(node, at < 2)) for node in NODES for at in range(CLIENTS_PER_NODE)]
        await (action or self.inject_faults())
        for node in NODES:
            await self.cluster.repair(node)
        repaired = time.monotonic()
        async with asyncio.timeout(RECOVERY):
            await self.write_everywhere()
            recovery = time.monotonic() - repaired
            self.is_over = True
            await asyncio.gather(*clients)
            pace.cancel()
            # A node applies its commands in order, so none that timed out can be applied after these.
            await self.write_everywhere()
            connection = await self.cluster.connect(self.dice.choice(NODES))
        await self.history.settle(connection)
        connection[1].close()
        return recovery

    async def write_everywhere(self, repeats=1):
        for node in NODES:
            is_stored = False
            while not is_stored:
                self.cluster.check_alive()
                try:
                    connection = await self.cluster.connect(node)
                except OSError:
                    await asyncio.sleep(0.05)
                    continue
                is_stored = await self.history.write(connection, repeats)
                connection[1].close()


async def sabotage(how, cluster, round):
    """Repeats or loses acknowledged commands on purpose, to prove that the checker notices."""
    if how == "twice":
        return await round.write_everywhere(repeats=2)
    for node in NODES:
        shutil.copytree(cluster.directory / str(node), cluster.directory / f"{node}.old")
    await round.write_everywhere()
    await cluster.kill(*NODES)
    for node in NODES:
        shutil.copytree(cluster.directory / f"{node}.old", cluster.directory / str(node), dirs_exist_ok=True)
        cluster.start(node)


async def play(cluster, minutes, seed, how):
    history, faults, longest, rounds = History(), collections.Counter(), 0, 0
    for node in NODES:
        cluster.start(node)
    async with asyncio.timeout(RECOVERY):
        await Round(cluster, history, None).write_everywhere()
    begun = time.monotonic()
    while time.monotonic() - begun < minutes * 60:
        rounds += 1
        round = Round(cluster, history, random.Random(f"{seed} {rounds}"))
        if how and rounds == 2:
            await sabotage(how, cluster, round)
        try:
            recovery = await round.play()
        finally:
            print(f"{time.strftime('%T')} round {rounds}: {', '.join(round.faults)}", end="", flush=True)
        print(f"; answers {recovery:.1f} s after the repair, revision {history.settled}", flush=True)
        faults.update(round.faults)
        longest = max(longest, recovery)
    for node in NODES:
        await history.compare(await cluster.connect(node), node)
    print(f"{rounds} rounds with {faults.total()} faults: " + ", ".join(f"{count} {name}" for name, count in sorted(faults.items())))
    print(", ".join(f"{count} {name}" for name, count in sorted(history.counts.items())))
    print(f"all nodes answered at most {longest:.1f} s after a repair")


def run(program, minutes, seed, how):
    """Returns the exit status."""
    print(f"seed {seed}", flush=True)
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    directory = Path(tempfile.mkdtemp(prefix="replicas-"))
    # Use a copy of the program, so that a build during the run doesn't change it.
    cluster = MapCluster(shutil.copy(program, directory), directory)
    try:
        asyncio.run(play(cluster, minutes, seed, how))
    except (Violation, TimeoutError) as error:
        print(f"\nFAILED: {str(error) or f'no answer within {RECOVERY} s of the repair'}; the nodes' files are in {directory}")
        return 1
    finally:
        cluster.lab.down()
    shutil.rmtree(directory)
    print("passed: every acknowledged command is there, once")
    return 0
