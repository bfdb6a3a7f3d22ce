"""Measures `ringwright explain` on faults that are drawn at random and caused on real daemons.

`record FOLDER FROM TO` records those seeds; as root, with Debian's corosync. `score FOLDER` asks `explain` about each recording, once with
all logs and three times with a part of them, and prints sureness against truth. RINGWRIGHT names a program that is already built.
"""

import argparse
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.append(str(Path(__file__).resolve().parent.parent))

import faults
import score


def main():
    parser = argparse.ArgumentParser(prog="cargo xtask unseen", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("task", choices=["record", "score"])
    parser.add_argument("folder", type=Path)
    parser.add_argument("seeds", type=int, nargs="*")
    parser.add_argument("-v", "--verbose", action="store_true", help="list the wrong answers")
    options = parser.parse_args()
    if options.task == "score":
        return score.report(options.folder, options.verbose)
    options.folder.mkdir(parents=True, exist_ok=True)
    with ThreadPoolExecutor(14) as pool:
        for line in pool.map(lambda seed: faults.record(options.folder, seed), range(*options.seeds)):
            print(line, flush=True)


main()
