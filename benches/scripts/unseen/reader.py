"""Turns a recording into what a user would give to `explain`.

That is the journals of some of the nodes, mixed with the lines of other programs and with an older incident.
"""

import random
import re
import time

STAMP = re.compile(r"(\w{3} +\d+ \d\d:\d\d:\d\d)(\.\d+)? +(.*)")
LEVEL = re.compile(r"^(?:emerg|alert|crit|error|warning|notice|info) +")
NOISE = (
    "CRON[812]: pam_unix(cron:session): session opened for user root(uid=0) by (uid=0)",
    "sshd[977]: Connection closed by authenticating user admin 192.0.2.9 port 50122 [preauth]",
    "systemd[1]: Starting apt-daily.service - Daily apt download activities...",
    "kernel: veth4c1: Link is Down",
    "kernel: docker0: port 1(veth4c1) entered disabled state",
    "kernel: Out of memory: Killed process 4242 (java) total-vm:812000kB",
    "smartd[640]: Device: /dev/sda [SAT], SMART Usage Attribute: 194 Temperature_Celsius changed from 64 to 65",
    "nginx[700]: upstream timed out (110: Connection timed out) while reading response header",
)


def lines(case, host, rng, style):
    """Returns a host's lines with their times."""
    year, timed = time.localtime(case["at"]).tm_year, []
    for line in case["logs"][str(host)].splitlines():
        if found := STAMP.match(line):
            at = time.mktime(time.strptime(f"{year} {found[1]}", "%Y %b %d %H:%M:%S")) + float(found[2] or 0)
            timed.append((at - style["ago"] * (at < case["at"] - 0.3), found[3]))
    program = "corosync" if case["system"] == "corosync" else "ringwrightd"
    if style["is_journal"]:
        timed = [(at, f"{program}[{900 + host}]: {LEVEL.sub('  ', text)}") for at, text in timed]
        timed += [(case["at"] + rng.uniform(-60, 5), rng.choice(NOISE)) for _ in range(style["noise"])]
        timed.sort(key=lambda it: it[0])
        return [(at, f"{time.strftime('%b %d %H:%M:%S', time.localtime(at))} n{host} {text}") for at, text in timed]
    return [(at, f"{time.strftime('%b %d %H:%M:%S', time.localtime(at))}.{int(at % 1 * 1000):03} {text}") for at, text in timed]


def files(case, part):
    """Returns the files for `explain` by name: all of them if `part` is 0, and otherwise the last lines of some nodes."""
    rng = random.Random(f"{case['seed']} {part}")
    # `ago` is the time since the older incident, which may be as little as seconds.
    style = {"is_journal": rng.random() < 0.6, "noise": rng.choice([0, 3, 20]), "ago": rng.choice([0, 600, 3600, 86400, 84 * 86400])}
    hosts = range(1, case["nodes"] + 1)
    if part:
        hosts = rng.sample(hosts, rng.choice([1, 1, 2, case["nodes"] - 1]))
    count = rng.choice([8, 20, 60, 10_000]) if part else 10**9
    return {f"n{host}.log": "".join(f"{text}\n" for _, text in lines(case, host, rng, style)[-count:]) for host in hosts}
