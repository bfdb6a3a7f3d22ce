#!/usr/bin/env python3
"""Applies random faults to rings of corosync, of ringwright and of both, with the same file, which sets `token`.

Fails if ringwright's ring or the mixed one loses a node that corosync keeps, or reports a loss earlier than corosync, beyond
corosync's own spread. Each such case comes with the line that repeats it. As root; needs corosync, iproute2 and 6 GB of memory.
"""

import argparse
import math
import multiprocessing
import os
import random
import shlex
import shutil
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.dont_write_bytecode = True

sys.path.append(str(Path(__file__).resolve().parent.parent))
from bench import CLONE_NEWNS, COROSYNC, FAULTS, RINGS, Fault, Shape, call, serve
from hosts import LIBC, ROOT, draw as draw_faults, program as hosts_program, remove
from verdict import BROKEN, BYSTANDER, OTHERS, Trial, charges, firsts

SHAPES = [(hosts, transport, parity) for parity in (0, 1) for transport in ("udpu", "knet") for hosts in (3, 4, 5)]
# The variation of corosync's detection time, called the spread, is measured over at least this many outages.
OUTAGES = 16
# No repeat of a fault begins more than this many seconds after the first repeat.
REPEATING = 180


def read_options():
    options = argparse.ArgumentParser(prog="python3 benches/scripts/patience", description=__doc__,
                                      formatter_class=argparse.RawDescriptionHelpFormatter)
    options.add_argument("--faults", type=int, default=200, metavar="N")
    options.add_argument("--seed", type=int, default=int(time.time()))
    options.add_argument("--fault", type=int, metavar="NUMBER", help="run only this one, and show every ring's losses")
    options.add_argument("--token", type=int, default=1000, metavar="MS")
    options.add_argument("--totem", action="append", default=[], metavar="'KEY: VALUE'", help="another line for the file")
    which = options.add_mutually_exclusive_group()
    which.add_argument("--programs", metavar="DIRECTORY", help="where ringwrightd is; default: a release build")
    which.add_argument("--control", action="store_true", help="run corosync in ringwright's place, which must pass")
    options.add_argument("--keep-logs", metavar="DIRECTORY", help="directory for the daemons' logs")
    return options.parse_args()


def program(options):
    if options.control:
        return ["corosync", "-f"]
    if not options.programs:
        subprocess.run(["cargo", "build", "--locked", "--quiet", "--release", "--workspace"], check=True, cwd=ROOT)
    directory = options.programs or Path(os.environ.get("CARGO_TARGET_DIR", ROOT / "target"), "release")
    return [str(Path(directory, "ringwrightd").resolve(strict=True))]


def replay_line(options, number):
    words = ["--seed", options.seed, "--fault", number, "--token", options.token, *["--control"] * options.control]
    words += ["--programs", options.programs] if options.programs else []
    words += [word for it in options.totem for word in ("--totem", it)]
    return "python3 benches/scripts/patience " + shlex.join(map(str, words))


def draw(options, number):
    chance = random.Random(f"{options.seed} {number}")
    shape = Shape(*SHAPES[(number - 1) % len(SHAPES)], options.token)

    def any_scale(low, high):
        return math.exp(chance.uniform(math.log(low), math.log(high)))

    # Half of the faults end near the point where corosync gives up.
    length = any_scale(0.1, shape.limit) if chance.random() < 0.5 else shape.limit * chance.uniform(0.6, 1.3)
    [fault] = draw_faults(chance.getrandbits(32), shape.hosts, 1, FAULTS)
    delay = any_scale(0.05, length) if fault["kind"] == "delay" else 0.0
    return Fault(number, shape, fault["kind"], fault["host"], length, delay)


class Run:
    """A whole run. It has one bench process for each cluster shape among the faults, and they all work at once."""

    def __init__(self, faults, command, keys, directory):
        self.faults, self.trials, self.began, self.pipes = faults, [], time.monotonic(), {}
        # How far each of corosync's reports of an outage was from token + consensus, as a share of the token timeout.
        self.offsets = []
        # True once a case has been confirmed by its repeats, which decides the result.
        self.is_decided = False
        for shape in dict.fromkeys(it.shape for it in faults):
            self.pipes[shape], theirs = multiprocessing.Pipe()
            name = f"{shape.transport}{shape.hosts}{'ab'[shape.parity]}"
            multiprocessing.Process(target=serve, args=[theirs, name, directory, shape, command, keys], daemon=True).start()
            theirs.close()
        self.on_all(f"starting {len(self.pipes) * len(RINGS)} rings", lambda shape: self.pipes[shape].recv())

    def say(self, text):
        sys.stderr.write(f"{time.monotonic() - self.began:4.0f} s  {text}\n")

    def on_all(self, what, work):
        self.say(what)
        threads = ThreadPoolExecutor(len(self.pipes))
        try:
            list(threads.map(work, self.pipes))
        except EOFError:
            sys.exit("a bench has failed")
        finally:
            threads.shutdown(wait=False)

    def suffer(self, fault, rings):
        self.pipes[fault.shape].send((fault, rings))
        return self.pipes[fault.shape].recv()

    def spread(self, shape):
        return (max(self.offsets) - min(self.offsets)) * shape.token

    def measure_spread(self, shape):
        for number in range(math.ceil(OUTAGES / len(COROSYNC) / len(self.pipes))):
            fault = Fault(0, shape, "cut", number % shape.hosts + 1, shape.limit + 0.3)
            for losses in self.suffer(fault, COROSYNC).values():
                self.offsets.append((firsts(fault, losses)[OTHERS] - shape.limit) / shape.token)

    def apply_faults(self, shape):
        for fault in (it for it in self.faults if it.shape == shape):
            self.trials.append(Trial(fault, self.spread(shape), self.suffer(fault, RINGS)))
            if len(self.trials) % 10 == 0:
                doubtful = sum(bool(it.cases()) for it in self.trials)
                self.say(f"{len(self.trials)} of {len(self.faults)} faults, {doubtful} to repeat")

    def repeat_doubtful(self, shape):
        """Repeats each fault in which one of our rings did worse, to see whether corosync sometimes does the same."""
        end = time.monotonic() + REPEATING
        for trial in (it for it in self.trials if it.fault.shape == shape):
            while (longer := trial.next_repeat()) is not None:
                if self.is_decided or time.monotonic() > end:
                    return
                self.say(f"fault {trial.fault.number}, repeat {len(trial.runs)}")
                fault = trial.fault._replace(length=trial.fault.length + longer)
                trial.add(self.suffer(fault, COROSYNC if longer else RINGS), longer)
            self.is_decided |= trial.counts()


def report(run, options):
    """Prints the verdict, and then the evidence for it."""
    trials = sorted(run.trials, key=lambda it: it.fault.number)
    failed = [it for it in trials if it.counts()]
    kept = sum(any(it.counts() and it.corosync is None for it in trial.cases()) for trial in failed)
    print(f"{'FAILED' if failed else 'passed'}: of {len(trials)} faults, {kept} cost a node that corosync kept, and in "
          f"{len(failed) - kept} more a loss was reported earlier than by corosync (seed {options.seed})")
    for trial in failed + [it for it in trials if it.cases() and not it.counts()]:
        print(*trial.cases(), f"  {replay_line(options, trial.fault.number)}", sep="\n")
    if any(it.next_repeat() is not None for it in trials):
        print("Not every case had all of its repeats; its own line runs them.")
    spreads = sorted({(it.hosts, run.spread(it)) for it in run.pipes})
    print(f"\ncorosync's spread in {len(run.offsets)} outages: " + ", ".join(f"{it:.2f} s with {n} hosts" for n, it in spreads))
    print("\nFaults in which the others lost the node, and how many seconds later than the first corosync ring (least, median):")
    print(f"{'':8}{'faults':>6}" + "".join(f"{it:>20}" for it in RINGS))
    for kind in FAULTS:
        if of_kind := [it for it in trials if it.fault.kind == kind]:
            print(f"{kind:8}{len(of_kind):>6}" + "".join(f"{cell(of_kind, ring):>20}" for ring in RINGS))
    for kind in (BYSTANDER, BROKEN):
        counts = (f"{ring} {sum(kind in firsts(it.fault, it.runs[0][ring]) for it in trials)}" for ring in RINGS)
        print(f"Faults in which {kind}: {', '.join(counts)}")
    for ring in RINGS if options.fault else []:
        losses = (f"n{it.by} lost n{it.of} at {it.at:.2f}" for it in trials[0].runs[0][ring] if it.by)
        print(f"{ring}: {', '.join(losses) or 'no loss'}")


def cell(trials, ring):
    times = [[charges(it.fault, it.runs[0][name]).get(OTHERS) for name in (ring, RINGS[0])] for it in trials]
    lost = [it for it in times if it[0] is not None]
    later = [ours - theirs for ours, theirs in lost if theirs is not None and ring != RINGS[0]]
    return f"{len(lost)}" + (f" ({min(later):+.2f}, {statistics.median(later):+.2f})" if later else "")


def main():
    options = read_options()
    missing = [it for it in ("corosync", "ip") if not shutil.which(it)]
    if os.geteuid() != 0 or missing:
        sys.exit(f"needs root, and {' '.join(missing) or 'nothing else'}")
    command = program(options)
    os.environ["HOSTS"] = hosts_program()
    faults = [draw(options, it) for it in ([options.fault] if options.fault else range(1, options.faults + 1))]
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("ended by a signal"))
    # The hosts exist only in this process's mounts. No daemon waits for a disk.
    directory = tempfile.mkdtemp(prefix="patience-")
    os.makedirs("/run/netns", exist_ok=True)
    call(LIBC.unshare(CLONE_NEWNS))
    subprocess.run(["mount", "--make-rprivate", "/"], check=True)
    for it in (directory, "/run/netns"):
        subprocess.run(["mount", "-t", "tmpfs", "patience", it], check=True)
    try:
        run = Run(faults, command, options.totem, directory)
        run.on_all("measuring corosync's spread", run.measure_spread)
        run.on_all(f"applying the faults of seed {options.seed}", run.apply_faults)
        run.on_all("repeating doubtful faults with corosync", run.repeat_doubtful)
        report(run, options)
        sys.exit(any(it.counts() for it in run.trials))
    finally:
        for bench in multiprocessing.active_children():
            bench.kill()
        for log in Path(directory).glob("*/*/daemon.log") if options.keep_logs else []:
            os.makedirs(options.keep_logs, exist_ok=True)
            shutil.copy(log, f"{options.keep_logs}/{log.parent.parent.name.removeprefix('clusterlab-')}-n{log.parent.name}.log")
        for hub in Path("/run/netns").glob("*-hub"):
            remove(hub.name.removesuffix("-hub"))
        subprocess.run(["umount", "--lazy", directory], check=True)
        os.rmdir(directory)


if __name__ == "__main__":
    main()
