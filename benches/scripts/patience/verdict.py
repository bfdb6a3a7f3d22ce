"""Decides whether a ring of ringwright was less patient than corosync under the same fault.

A "loss" is a node's report that another node has left its ring. The "spread" is the measured variation of corosync's detection time. A
fault in which our ring reported a loss that corosync didn't, or reported it earlier, is repeated to rule out chance.
"""

from typing import NamedTuple

from bench import COROSYNC, FAULTS, Fault

OTHERS, VICTIM, BYSTANDER = "the others lost it", "it lost the others", "a healthy node lost another"
BROKEN = "the ring was still broken"
# The repeats of a doubtful fault, each as the number of spreads by which it is made longer. Only corosync gets the longer ones.
REPEATS, MORE_REPEATS = [1, 0, 0, 1, 0, 0], [0, 0, 0, 0]
# A case counts if it recurs in this many repeats. Even at worst, corosync itself does that in one doubtful fault of a hundred.
RECURRENCES = 3
# Two sides that give each other up on the same timeout report that within this many seconds: a lone node forms its ring sooner.
SIMULTANEOUS = 0.05


def firsts(fault, losses):
    """Returns when each kind of loss was first reported."""
    found = {}
    for loss in losses:
        kind = OTHERS if loss.of == fault.victim else VICTIM if loss.by == fault.victim else BYSTANDER
        found.setdefault(kind if loss.by else BROKEN, loss.at)
    return found


def charges(fault, losses):
    """Returns the losses that count against a ring unless corosync reported them too."""
    found = firsts(fault, losses)
    # If the others have already excluded the victim, it does no harm that the victim notices this early.
    if found.get(VICTIM, -1) + SIMULTANEOUS >= found.get(OTHERS, float("inf")):
        del found[VICTIM]
    # A restarted process proves that the old one is gone, so this time only shows which daemon starts faster.
    if fault.kind == "kill" and found.get(OTHERS, -1) >= fault.length:
        del found[OTHERS]
    return found


class Case(NamedTuple):
    """A loss with which a ring did worse than corosync.

    `corosync` is the time of corosync's report, or None if it kept the node. `recurred` is the number of repeats that showed it too.
    """

    fault: Fault
    ring: str
    kind: str
    at: float
    corosync: float | None
    is_early: bool
    recurred: int

    def counts(self):
        """Returns true if the case is a failure: the loss came clearly too early, or it recurred.

        A single late one doesn't count. When a node returns just as the others give it up, even corosync may split its ring.
        """
        return self.is_early or self.recurred >= RECURRENCES

    def __str__(self):
        fault, shape = self.fault, self.fault.shape
        what = FAULTS[fault.kind] + (f" by {fault.delay:.2f} s" if fault.delay else "")
        theirs = "never with corosync" if self.corosync is None else f"with corosync after {self.corosync:.2f} s"
        chance = "" if self.counts() else f"; doesn't count: seen in {self.recurred} of the repeats"
        return (f"fault {fault.number}, {self.ring}: {shape.hosts} hosts on {shape.transport}, "
                f"n{fault.victim} {what} ({fault.length:.2f} s): {self.kind} after {self.at:.2f} s, {theirs}{chance}")


class Trial:
    """A fault, and the losses that each ring reported in each run of it. `spread` is corosync's, in seconds."""

    def __init__(self, fault, spread, losses):
        self.fault, self.spread, self.runs = fault, spread, []
        # Corosync's earliest report of each kind of loss: in this very fault, and also in longer ones.
        self.corosync, self.at_worst = {}, {}
        self.add(losses)

    def add(self, losses, longer=0.0):
        """Adds the losses of a run whose fault lasted `longer` seconds more than this one."""
        self.runs.append(losses)
        for ring in COROSYNC:
            for kind, at in firsts(self.fault, losses[ring]).items():
                if not longer:
                    self.corosync[kind] = min(at, self.corosync.get(kind, at))
                # A loss after the end of the longer fault would have come that much earlier with the original fault.
                at = min(at, max(self.fault.length, at - longer))
                self.at_worst[kind] = min(at, self.at_worst.get(kind, at))

    def worse(self, losses):
        """Returns the losses of a ring that corosync never reported, or only reported later."""
        return {kind: at for kind, at in charges(self.fault, losses).items()
                if at + self.spread < self.at_worst.get(kind, float("inf")) and not self.is_known_exception(kind, at)}

    def is_known_exception(self, kind, at):
        """Returns true for the losses that "Never earlier than corosync" in docs/internals/invariants.md allows.

        Both exceptions need a fault that has lasted for `token` plus `consensus`.
        """
        fault = self.fault
        # The timeouts run from the token's last visit, which may have been up to a spread before the fault.
        if min(fault.length, at) + self.spread < fault.shape.limit:
            return False
        # No token can go round in time. corosync then loses no node, but has no ring at all until the delay ends.
        if fault.kind == "delay":
            return kind in (OTHERS, VICTIM) and 2 * fault.delay > fault.shape.token
        # corosync loses a host that receives nothing too, but may first lose a commit token to that host.
        return fault.kind == "send-only" and kind == OTHERS and OTHERS in self.corosync

    def cases(self):
        """Returns at most one case for each of our rings."""
        first, *repeats = self.runs
        found = []
        for ring in (it for it in first if it not in COROSYNC):
            cases = [Case(self.fault, ring, kind, at, self.corosync.get(kind), at + 2 * self.spread < self.fault.shape.limit,
                          sum(kind in self.worse(it.get(ring, [])) for it in repeats))
                     for kind, at in self.worse(first[ring]).items()]
            found += sorted(cases, key=lambda it: (it.counts(), it.recurred), reverse=True)[:1]
        return found

    def counts(self):
        return any(it.counts() for it in self.cases())

    def next_repeat(self):
        """Returns by how many seconds the next repeat of the fault is made longer; None if no repeat is needed."""
        done, cases = len(self.runs) - 1, self.cases()
        is_open = not self.counts() and any(it.recurred for it in cases)
        repeats = REPEATS + MORE_REPEATS * is_open
        return repeats[done] * self.spread if cases and done < len(repeats) else None
