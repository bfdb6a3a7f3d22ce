#!/usr/bin/env python3
"""Runs crates/ringwright/examples/kubestore under real Kubernetes, and compares it with etcd. As root.

  python3 benches/scripts/kubestore stack [--sabotage lose|skip]
  python3 benches/scripts/kubestore compare [puts] [memory] [failover] [--repeats N] [--docs]

`stack` runs three API servers, controller managers and schedulers on it, behind a floating address. It uses them with kubectl, and then
powers hosts off, cuts them off, pauses and wipes them under load. It fails if an acknowledged object is lost, or a watch misses an
event. --sabotage causes one of these on purpose, so the run must fail.

`compare` measures three members of kubestore and of etcd in turn. Both sync each write on a majority before they acknowledge it. --docs
updates docs/measurements/tables/kubestore.txt.

Needs etcd, etcdctl, openssl, curl, cc, and the programs of Kubernetes on the path. KUBESTORE and RINGWRIGHT name programs that are
already built.
"""

import argparse
import os
import shutil
import sys
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.append(str(Path(__file__).resolve().parent.parent))
import compare
import stack

NEEDED = ("etcd", "etcdctl", "openssl", "curl", "cc", "kubectl", "kube-apiserver", "kube-controller-manager", "kube-scheduler")


def main():
    parser = argparse.ArgumentParser(prog="python3 benches/scripts/kubestore", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("task", choices=("stack", "compare"))
    parser.add_argument("parts", nargs="*", metavar="PART")
    parser.add_argument("--sabotage", choices=("lose", "skip"))
    parser.add_argument("--repeats", type=int, default=5)
    parser.add_argument("--docs", action="store_true")
    options = parser.parse_args()
    if not set(options.parts) <= set(compare.PARTS):
        parser.error(f"the parts are {', '.join(compare.PARTS)}")
    missing = [it for it in NEEDED if not shutil.which(it)]
    if missing or os.geteuid() != 0:
        sys.exit(f"needs {', '.join(missing) or 'root'}")
    if options.task == "stack":
        stack.run(options.sabotage)
    else:
        compare.run(options.parts or compare.PARTS, options.repeats, options.docs)


main()
