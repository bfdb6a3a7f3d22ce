"""Measures `ringwright explain` on faults that are drawn at random and caused on real daemons.

`record FOLDER FROM TO` records those seeds; as root, with Debian's corosync. `score FOLDER` asks `explain` about each recording, once with
all logs and three times with a part of them, and prints sureness against truth.

With `--collect`, both use `ringwright collect` through a real sshd, also draw mistakes in the set-up, and need systemd's journald and a
machine id. RINGWRIGHT names a program that is already built.
"""

import argparse
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.append(str(Path(__file__).resolve().parent.parent))

import collected
import faults
import managed
import score


def main():
    parser = argparse.ArgumentParser(prog="python3 benches/scripts/unseen", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("task", choices=["record", "score"])
    parser.add_argument("folder", type=Path)
    parser.add_argument("seeds", type=int, nargs="*")
    parser.add_argument("-v", "--verbose", action="store_true", help="list the wrong answers")
    parser.add_argument("--collect", action="store_true", help="record or score archives of `ringwright collect`")
    parser.add_argument("--resources", action="store_true", help="like --collect, with resources and an earlier incident; needs Pacemaker")
    options = parser.parse_args()
    archives = managed if options.resources else collected if options.collect else None
    if options.task == "score":
        return (archives or score).report(options.folder, options.verbose)
    options.folder.mkdir(parents=True, exist_ok=True)
    # Collecting takes processor time on every host, so fewer clusters run at once.
    record, clusters = (archives.record, 8) if archives else (faults.record, 14)
    with ThreadPoolExecutor(clusters) as pool:
        for line in pool.map(lambda seed: record(options.folder, seed), range(*options.seeds)):
            print(line, flush=True)


main()
