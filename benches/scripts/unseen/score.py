"""Scores `explain` by comparing its answer for each recording with the fault that was really caused."""

import json
import re
import subprocess
import tempfile
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import reader
from hosts import ringwright

CUT = r"was cut off|lost each other|lost its cable"
# The words that a right answer contains, by kind of fault. Without the kernel's log, a cable can't be told from a firewall, nor a daemon's
# restart from its host's.
RIGHT = {
    "stopped": r"stopped in order", "killed": r"corosync died|crashed or was fenced", "power": r"went off|crashed or was fenced",
    "cable": CUT, "firewall": CUT + r"|firewall of \S+ blocks", "paused": r"was paused", "starved": r"too little processor",
    "loss": r"loses packets", "mtu": r"Long packets", "key": r"another key|different keys", "outdated": r"outdated", "link": r"but link",
    "pair": r"no path to each other|does not hear|link \d between", "partition": r"A partition|on one side|\(off or cut off\)",
    "switch": r"All nodes lost",
}


def is_right(case, cause, files):
    """The cause must be of the right kind, and name the victims and no other node. Of two nodes, either end of their path will do."""
    if not re.search(RIGHT[case["kind"]], cause):
        return False
    if case["kind"] in ("switch", "partition") or case["nodes"] == 2 and case["kind"] in ("cable", "firewall", "loss", "mtu", "key", "link"):
        return True
    cause = re.sub(r"packets (from|to) 192\S+", "", cause)
    named = {int(it) for it in re.findall(r"\b(?:n|node )(\d)\b", cause)} | {int(it) - 1 for it in re.findall(r"\.56\.(\d)", cause)}
    if "this node" in cause:
        named |= {int(name[1]) for name in files}
    return named == set(case["victims"])


def ask(case, part):
    files = reader.files(case, part)
    with tempfile.TemporaryDirectory() as folder:
        for name, text in files.items():
            (Path(folder) / name).write_text(text)
        result = subprocess.run([f"{ringwright()}-lab", "explain", "--json", *files], cwd=folder, capture_output=True, text=True, check=False)
    causes = json.loads(result.stdout)["causes"] if result.returncode == 0 else []
    if not causes:
        return case, part, "no cause", "wrong", result.stderr.strip()
    named = [it["cause"] for it in causes[:1 + (causes[1:2] != [] and causes[1]["sure"] == "rival")]]
    hits = [is_right(case, it, files) for it in named]
    return case, part, causes[0]["sure"], "first" if hits[0] else "second" if any(hits) else "wrong", " | ".join(named)


def left_a_line(case):
    """Returns false if no daemon logged anything about the fault, as with packet loss that the ring repairs silently."""
    style = {"is_journal": False, "ago": 0}
    logs = (reader.lines(case, host, None, style) for host in range(1, case["nodes"] + 1))
    return any(at > case["at"] - 0.3 and "pmtud" not in text for log in logs for at, text in log)


def report(folder, verbose):
    cases = sorted((json.loads(it.read_text()) for it in folder.glob("*.json")), key=lambda it: (it["kind"], it["seed"]))
    silent = [case for case in cases if not left_a_line(case)]
    print(f"{len(silent)} of {len(cases)} faults left no line in any log, and are left out: {dict(Counter(it['kind'] for it in silent))}")
    cases = [case for case in cases if case not in silent]
    with ThreadPoolExecutor(2) as pool:
        results = list(pool.map(lambda it: ask(*it), [(case, part) for case in cases for part in range(4)]))
    for title, is_part in (("all logs", False), ("a part of them", True)):
        counts = Counter((sure, verdict) for _, part, sure, verdict, _ in results if bool(part) == is_part)
        print(f"\n| {title}: {counts.total()} answers | right | the rival is right | wrong |\n|---|---|---|---|")
        for sure in ("certain", "likely", "possible", "no cause"):
            print(f"| {sure} | {counts[sure, 'first']} | {counts[sure, 'second']} | {counts[sure, 'wrong']} |")
    for case, part, sure, verdict, text in results:
        if verbose and verdict != "first" and (not part or sure == "certain"):
            print(case["seed"], part, case["kind"], case["victims"], case["nodes"], case["system"], case["transport"], sure, verdict, text)
