"""Runs cargo for another system, and installs the toolchain that this needs."""

import os
import shutil
import subprocess
import sys

from hosts import TARGET

WORK = TARGET / "systems"
LAPTOPS = ["aarch64-apple-darwin", "x86_64-pc-windows-msvc"]
BARE_METAL = "thumbv7em-none-eabi"
MUSL = "x86_64-unknown-linux-musl"
MINGW = "x86_64-pc-windows-gnu"
BROWSER = "wasm32-unknown-unknown"
# The version of the second toolchain.
CONDA_RUST = "1.96.0"


def toolchain(target):
    """Returns the environment variables and cargo's options for a target, and installs what is missing."""
    if shutil.which("rustup") and subprocess.run(["rustup", "target", "add", target], capture_output=True).returncode == 0:
        return {}, []
    if target in (MUSL, MINGW) or not shutil.which("micromamba"):
        sys.exit(f"`rustup target add {target}` has failed")
    prefix = WORK / "toolchain"
    if not (prefix / "bin/rustc").exists():
        packages = ["rust", "rust-src", *(f"rust-std-{it}" for it in [*LAPTOPS, BROWSER, f"{os.uname().machine}-unknown-linux-gnu"])]
        create = ["micromamba", "create", "--quiet", "--yes", "--no-deps", "--prefix", prefix, "--channel", "conda-forge"]
        subprocess.run([*create, *(f"{it}={CONDA_RUST}" for it in packages)], check=True)
    variables = {"PATH": f"{prefix / 'bin'}:{os.environ['PATH']}"}
    if target == BARE_METAL:
        # This target has no package, so its libraries are built from source.
        return {**variables, "RUSTC_BOOTSTRAP": "1"}, ["-Zbuild-std=core,alloc"]
    return variables, []


def cargo(directory, command, target, *words):
    print(f"cargo {command} for {target}", flush=True)
    variables, options = toolchain(target)
    environment = {**os.environ, **variables, "CARGO_TARGET_DIR": str(WORK), "CARGO_PROFILE_DEV_DEBUG": "false"}
    if subprocess.run(["cargo", command, "--quiet", "--target", target, *options, *words], cwd=directory, env=environment).returncode:
        sys.exit(1)
