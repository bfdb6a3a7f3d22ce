"""Shared helpers for the Python scripts in crates/xtask/ and benches/scripts/: the testbed's virtual hosts, a corosync.conf for them, and waiting.

The class here wraps the testbed's program `hosts`. Run as a script, this file prints that program's path.
"""

import ctypes
import functools
import json
import os
import re
import subprocess
import time
from contextlib import contextmanager
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
TARGET = ROOT / os.environ.get("CARGO_TARGET_DIR", "target")
NET4 = "192.168.56"
ENCRYPTED = ("transport: knet", "crypto_cipher: aes256", "crypto_hash: sha256")
LIBC = ctypes.CDLL(None, use_errno=True)


def machine():
    """Describes this machine's processor, for published results."""
    info = Path("/proc/cpuinfo").read_text() if Path("/proc/cpuinfo").exists() else ""
    model = re.search(r"model name\s*: (.*)|$", info)[1] or os.uname().machine
    lacks_sha = bool(info) and not {"sha_ni", "sha2"} & set(info.split())
    return f"{os.cpu_count()} cores of {model}" + ", without SHA instructions" * lacks_sha


def write_table(name, text):
    """Publishes a table of measurements, and names the processor below it."""
    (ROOT / f"docs/measurements/tables/{name}.txt").write_text(f"{text.rstrip()}\n\nMeasured on {machine()}.\n")


def built(variable, path, *options):
    if not os.environ.get(variable):
        subprocess.run(["cargo", "build", "--locked", "--quiet", *options], check=True, cwd=ROOT)
    return os.environ.get(variable) or str(TARGET / path)


@functools.cache
def ringwright():
    """Returns the path of a release build, or the one in RINGWRIGHT."""
    return built("RINGWRIGHT", "release/ringwright", "--release", "--workspace")


@functools.cache
def program():
    """Returns the path of the testbed's `hosts`, or the one in HOSTS."""
    return built("HOSTS", "debug/hosts", "-p", "ringwright-testbed")


def draw(seed, hosts, count, kinds, within=0, lengths=(0,)):
    """Returns random faults, as `hosts draw` prints them. All begin in the first `within` seconds."""
    millis = [",".join(str(round(it * 1000)) for it in times) for times in ([within], lengths)]
    words = [program(), "draw", seed, hosts, count, ",".join(kinds), *millis]
    return [json.loads(line) for line in subprocess.check_output(list(map(str, words))).splitlines()]


def address(host):
    return f"{NET4}.{host + 1}"


def conf(names, *totem, node=lambda _: (), more=""):
    """Returns a corosync.conf for hosts with these names.

    `totem` holds further lines of that section, and the function `node` returns further lines for a host's section.
    """

    def section(name, *lines):
        return "".join(f"{it}\n" for it in (f"{name} {{", *lines, "}"))

    nodes = (section("node", f"name: {name}", f"nodeid: {host}", f"ring0_addr: {address(host)}", *node(host))
             for host, name in enumerate(names, 1))
    return (section("totem", "version: 2", *totem) + section("quorum", "provider: corosync_votequorum")
            + section("nodelist", *nodes) + section("logging", "to_stderr: yes", "to_syslog: no", "timestamp: hires") + more)


def etcd_command(name, members, client_url):
    """Returns the words that start a member of etcd, except for its directory. `members` has the IP address of each name."""
    urls = {it: f"http://{ip}:2380" for it, ip in members.items()}
    return ["etcd", f"--name={name}", "--initial-cluster=" + ",".join(f"{it}={url}" for it, url in urls.items()),
            f"--listen-peer-urls={urls[name]}", f"--initial-advertise-peer-urls={urls[name]}",
            f"--listen-client-urls={client_url}", f"--advertise-client-urls={client_url}"]


def until(what, holds, limit=60):
    """Waits for a condition, and returns the seconds that it took."""
    began = time.monotonic()
    while not holds():
        if time.monotonic() > began + limit:
            raise TimeoutError(f"not within {limit} s: {what}")
        time.sleep(0.1)
    return time.monotonic() - began


@contextmanager
def inside(namespace, kind):
    """Puts this thread's new sockets (`net`) or processes (`pid`) into the namespace with this path."""
    with open(f"/proc/thread-self/ns/{kind}") as home, open(namespace) as there:
        if LIBC.setns(there.fileno(), 0):
            raise OSError(ctypes.get_errno(), namespace)
        try:
            yield
        finally:
            LIBC.setns(home.fileno(), 0)


class Hosts:
    """Hosts 1 to `count` of the testbed. The methods `result` and `call` take the arguments that `hosts --help` lists."""

    def __init__(self, name, count):
        self.name = name
        self.result("up", count)
        self.parent = Path(self.call("dir", 1)).parent

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.down()

    def result(self, *words, text="", check=True):
        result = subprocess.run([program(), *map(str, words)], env={**os.environ, "LAB": self.name}, input=text, text=True,
                                capture_output=True, check=False)
        if check and result.returncode:
            raise RuntimeError(f"hosts {words}: {result.stderr or result.stdout}")
        return result

    def call(self, *words, text=""):
        """Returns all output, whether the command has failed or not."""
        result = self.result(*words, text=text, check=False)
        return (result.stdout + result.stderr).strip()

    def start(self, host, name, *command):
        self.result("start", host, name, *command)

    def spawn(self, host, command, **options):
        """Starts a command on a host as a child of this process, with the options of `Popen`."""
        init = f"/proc/{self.pid(host, 'init')}/ns"
        enter = ["nsenter", f"--net=/run/netns/{self.ns(host)}", f"--mount={init}/mnt", "--"]
        with inside(f"{init}/pid_for_children", "pid"):
            return subprocess.Popen([*enter, *map(str, command)], **options)

    def network(self, host):
        """Returns a context in which new sockets are on a host, or on the `hub`."""
        return inside(f"/run/netns/{self.ns(host)}", "net")

    def ns(self, host):
        return f"{self.name}-{host}"

    def dir(self, host):
        return self.parent / str(host)

    def pid(self, host, name):
        return int((self.dir(host) / f"{name}.pid").read_text())

    def configure_all(self, hosts, text):
        """Gives these hosts one corosync.conf and one key."""
        for host in hosts:
            (self.dir(host) / "etc/corosync.conf").write_text(text)
            (self.dir(host) / "etc/authkey").write_bytes(b"k" * 256)
            (self.dir(host) / "etc/authkey").chmod(0o400)

    def holders(self, hosts, ip):
        """Returns the hosts, among the given ones, whose kernel has an address."""
        shown = {it: subprocess.run(["ip", "-n", self.ns(it), "-o", "addr", "show", "to", ip], capture_output=True, check=False)
                 for it in hosts}
        return [host for host, result in shown.items() if result.stdout]

    def down(self):
        self.call("down")


def remove(name):
    """Removes a set of hosts, if there is one."""
    subprocess.run([program(), "down"], env={**os.environ, "LAB": name}, check=True)


if __name__ == "__main__":
    print(program())
