"""What a new user does with the README's example, for the scripts `outside` and `systems`."""

import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path

from hosts import ROOT, TARGET

# The test crates share this target directory, so that their dependencies stay built between runs.
ENVIRONMENT = {**os.environ, "CARGO_TARGET_DIR": str(TARGET / "outside"), "CARGO_PROFILE_DEV_DEBUG": "false"}
# Seconds after which a wait fails. Only a broken cluster takes that long.
TIME_LIMIT = 120
# Runs a command as an ordinary user without capabilities, as a restricted pod does.
UNPRIVILEGED = "setpriv --reuid 65534 --regid 65534 --clear-groups --inh-caps=-all --bounding-set=-all --no-new-privs".split()
# The page of each example, and the example's position there.
WORKER, SCRIPTED, LEADER = ("README.md", 0), ("README.md", 1), ("docs/embedding/cluster.md", 0)


def until(what, find):
    """Returns the first true result of `find`."""
    deadline = time.monotonic() + TIME_LIMIT
    while not (found := find()):
        if time.monotonic() > deadline:
            sys.exit(f"this did not happen: {what}")
        time.sleep(0.02)
    print(f"ok: {what}", flush=True)
    return found


def start(stack, command, **options):
    """Starts a process. It and its children end when `stack` is closed."""
    process = subprocess.Popen(command, env=ENVIRONMENT, start_new_session=True, **options)

    def stop():
        if process.poll() is None:
            os.killpg(process.pid, signal.SIGTERM)
        process.wait()

    stack.callback(stop)
    return process


def block(page, language, index=0):
    """Returns one of a page's blocks of code in a language."""
    return re.findall(rf"^```{language}.*\n((?s:.*?))^```", (ROOT / page).read_text(), re.M)[index]


def example_block(example, language):
    """Returns the code or the manifest of an example."""
    page, index = example
    return block(page, language, index)


def write_example(crate, dependencies, example=LEADER):
    """Makes a crate of an example."""
    (crate / "src").mkdir(parents=True, exist_ok=True)
    (crate / "Cargo.toml").write_text(f'[workspace]\n[package]\nname = "app"\nversion = "0.1.0"\nedition = "2024"\n{dependencies}')
    (crate / "src/main.rs").write_text(example_block(example, "rust"))
    # Use our lock file, so that the result doesn't depend on new releases of other crates.
    shutil.copy(ROOT / "Cargo.lock", crate)


def prepare(stack, program, prefix=(), drops_root=True):
    """Makes a directory for an example. Returns the file for its output, and a function that starts its three processes."""
    directory = Path(stack.enter_context(tempfile.TemporaryDirectory()))
    command = [*prefix, shutil.copy(program, directory)]
    if drops_root and os.geteuid() == 0:
        os.chown(directory, 65534, 65534)
        command = UNPRIVILEGED + command
    log = directory / "log"

    def start_all():
        return {node: start(stack, [*command, str(node)], cwd=directory, stdout=log.open("a")) for node in (1, 2, 3)}

    return log, start_all


def run_worker(program):
    """Runs three processes of the README's worker example, and kills the worker's process."""
    with ExitStack() as stack:
        log, start_all = prepare(stack, program)
        nodes = start_all()
        until("the worker runs on its preferred node", lambda: "worker runs on node 2" in log.read_text())
        before = len(log.read_text())
        nodes[2].kill()
        until("the worker runs on another node", lambda: re.search(r"worker runs on node [13]\n.*\n  node 2: lost", log.read_text()[before:]))


def run_example(program, prefix=(), drops_root=True):
    """Runs three processes of the guide's leader example behind the words in `prefix`. Kills the leader, and then kills and restarts all."""
    with ExitStack() as stack:
        log, start_all = prepare(stack, program, prefix, drops_root)

        def counts():
            """Returns the fencing token, the count and the node of each line so far."""
            lines = re.findall(r"node (\d) leads with token (\d+): count (\d+)\n", log.read_text())
            return [(int(token), int(count), int(node)) for node, token, count in lines]

        def kill(*processes):
            for process in processes:
                process.kill()
                process.wait()
            return max(counts())

        def goes_on(what, last):
            first = until(what, lambda: min((it for it in counts() if it[0] > last[0]), default=None))
            if first[1] <= last[1]:
                sys.exit(f"the count went from {last[1]} to {first[1]}")

        nodes = start_all()
        leader = max(until("a leader counts", counts))[2]
        goes_on("another node leads with a higher token", kill(nodes[leader]))
        last = kill(*nodes.values())
        start_all()
        goes_on("the count goes on after all nodes were killed", last)
