"""The parts of the release check, `cargo xtask long`, in the order in which they start."""

from dataclasses import dataclass, replace

from hosts import ROOT

# The lanes. One BUSY job for each core runs with low priority, beside one job on real HOSTS. The jobs that need an IDLE machine run last.
BUSY, HOSTS, IDLE = "busy", "hosts", "idle"

# The paths that can affect a part's result, as pathspecs of git.
COMMON_INPUTS = ("Cargo.toml", "Cargo.lock")
LIBRARY = tuple(f"crates/{it}" for it in "conf faults manager map node picture replica ringwright runtime scheduler step totem turmoil".split())
SIMULATIONS = (*LIBRARY, "sims", ":!sims/mutants")
RINGS = (*SIMULATIONS, ":!sims/tests", ":!sims/replication")
REPLICAS = ("crates/replica", "crates/map")
NODES = (*REPLICAS, *(f"crates/{it}" for it in ("manager", "node", "scheduler", "totem")))
MODELS = (*NODES, "crates/conf", "crates/faults", "crates/step", "sims/model")
PROGRAMS = (*LIBRARY, "crates/daemon", "crates/explain", "crates/testbed", "benches", "crates/xtask/hosts.py")

# Each row has a part, a seed, a property and a kind.
KNOWN_SLOW = [it.split(maxsplit=3) for it in (ROOT / "crates/xtask/known-slow.txt").read_text().splitlines() if it and it[0] != "#"]


@dataclass(frozen=True)
class Part:
    # The name on the command line and in the report.
    name: str
    # What the part checks, as docs/internals/releasing.md says it.
    subject: str
    # A shell command. `{}` stands for one of the arguments.
    command: str
    # The paths that can affect the result, besides COMMON_INPUTS.
    inputs: tuple
    # The part has one job for each argument.
    arguments: tuple = ("",)
    # When the jobs may run.
    lane: str = BUSY


def seeds(count, jobs):
    return tuple(f"{it * count // jobs}..{(it + 1) * count // jobs}" for it in range(jobs))


def replay(name, subject, options, *counts):
    # Selecting the test as well gives both programs the same features, and so one build of their dependencies.
    build = f"cargo build --quiet --locked {SHARED} --bin replay --test simulations"
    return Part(name, subject, f'{build} && "$CARGO_TARGET_DIR/sim/replay" {options} --seeds {{}}', RINGS, seeds(*counts))


def search(name, subject, test, *counts, environment="", options="", program=None):
    command = f"{environment} RINGWRIGHT_SCHEDULES={{}} {program or SIMULATE} {test} -- --nocapture{options}"
    return Part(name, subject, command, SIMULATIONS, seeds(*counts))


def task(name, subject, *inputs, lane=HOSTS):
    # The programs are checked as they are shipped, whatever flags the caller's shell sets.
    return Part(name, subject, f"RUSTFLAGS= crates/xtask/{name}", (*PROGRAMS, f"crates/xtask/{name}", *inputs), lane=lane)


def script(name, subject, options="", lane=HOSTS):
    return Part(name, subject, f"python3 benches/scripts/{name} {options}", PROGRAMS, lane=lane)


def names(pattern):
    return tuple(sorted(it.stem for it in ROOT.glob(pattern)))


TEST = "cargo test --locked --no-fail-fast"
# Selecting the simulations gives other packages the same features, and so one build of the core.
SHARED = "--profile sim -p ringwright-sims"
SIMULATE = f"{TEST} {SHARED} --test simulations"
REPLICATE = f"{TEST} {SHARED} -p ringwright-replication-sims --test replication"
LONG = "-- --ignored long_"
CAMPAIGNS = ("over_udpu", "over_knet", "in_a_patient_ring", "without_fence_devices", "under_pacemaker")

PARTS = [
    search("embedded", "a program on the production loop, under all faults", "under_all_faults", 10_000, 100,
           program=REPLICATE),
    search("lifecycle", "upgrades, bad disks, replacements and restores", "in_a_clusters_life", 600, 3,
           program=REPLICATE),
    search("coordination", "leaders, shards and replicas on `Step`", "outlast_replaced", 1000, 5,
           program=REPLICATE),
    search("own-resources", "a program's own resources", "two_holders_or_none", 200, 2,
           program=REPLICATE),
    search("billing", "a service on axum, with clients and a database", "the_right_service", 100, 2),
    Part("replica", "20,000 schedules of replication, and 800 of load",
         f"RINGWRIGHT_SCHEDULES=20000 {TEST} --profile sim -p ringwright-replica --test schedules", REPLICAS),
    Part("leases", "20,000 schedules of leases and voters", f"RINGWRIGHT_SCHEDULES=20000 {TEST} --profile sim -p ringwright-replica --test leases", REPLICAS),
    replay("random", "random schedules of rings", "", 5000, 2),
    replay("random-turmoil", "random schedules on the production loop", "--engine turmoil", 300, 1),
    replay("swarm", "swarm schedules", "--schedule swarm", 3000, 6),
    replace(replay("swarm-known", "the slow seeds of a longer sweep stay safe, and recover", "--schedule swarm", 1, 1),
            arguments=tuple(f"{it[1]}..{int(it[1], 0) + 1:#x}" for it in KNOWN_SLOW if it[0] == "swarm-known")),
    replay("swarm-turmoil", "swarm schedules on the production loop", "--schedule swarm --engine turmoil", 100, 2),
    search("resources", "schedules of resources, and of watchdogs", "no_schedule", 3000, 3),
    search("fencing", "schedules of resources with fence devices", "no_schedule_violates", 1000, 1,
           environment="RINGWRIGHT_ENVIRONMENT_FAULTS=FenceDevice"),
    search("patient", "patient rings beside the model of corosync", "no_fault_costs", 1000, 1),
    search("lasting", "failovers while another fault lasts", "a_lasting_fault", 200, 1),
    # The test's twin on turmoil takes several times as long for each seed. The gate runs its first seeds.
    search("downlinks", "rings that form while some nodes hear only each other", "hear_only_each_other", 2000, 4,
           options=" --skip on_turmoil"),
    search("senders", "the sender lease", "in_any_rhythm", 1000, 1),
    search("wrap", "random schedules with counters that wrap", "tells_a_wrapping_ring", 1000, 1),
    Part("scenarios", "the long scenarios",
         f"{SIMULATE} {LONG} && {REPLICATE} {LONG} && {TEST} {SHARED} -p ringwright-step --lib {LONG}", SIMULATIONS),
    Part("exhaustive", "every sequence of 4 faults, and of 2 faults with an interruption",
         f'cargo build --locked {SHARED} -p ringwright-model --bin ringwright-model --test simulations && '
         '"$CARGO_TARGET_DIR/sim/ringwright-model" {}', MODELS, ("2 1", "4 0")),
    Part("quorums", "every state of votequorum within the large bounds, under all options",
         f"{TEST} {SHARED} -p ringwright-model --test votequorum {LONG} --nocapture", MODELS),
    Part("holders", "every sequence of up to 4 faults on leases, under each kind of quorum",
         f"{TEST} {SHARED} -p ringwright-manager --lib {LONG} --nocapture", NODES),
    Part("lists", "every order of events in changes of the list of nodes, and 2,000 lives of nodes",
         f"{TEST} {SHARED} -p ringwright-node --lib {LONG} --nocapture && "
         f"RINGWRIGHT_SCHEDULES=2000 {TEST} {SHARED} -p ringwright-node --test node lives::", NODES),
    Part("mutants", "each deliberate fault is found", "crates/xtask/mutants {}", (*LIBRARY, "sims", "crates/xtask/mutants"), names("sims/mutants/*.patch")),
    Part("fuzz", "each fuzzer for five minutes", "crates/xtask/fuzz 300 {}", (*PROGRAMS, "fuzz", "crates/xtask/fuzz"), names("fuzz/corpus/*")),
    Part("unstable", "the search under `tokio_unstable`",
         f"RUSTFLAGS=--cfg=tokio_unstable {TEST} --target-dir target/unstable -p ringwright-sims "
         "-p ringwright-replication-sims --test simulations --test replication "
         "search:: -- --skip by_hand",
         SIMULATIONS),
    Part("programs", "the long tests of `ringwright`, the commands and `explain`",
         f"{TEST} -p ringwright -p ringwright-daemon -p ringwright-explain {LONG}", (*PROGRAMS, "sims")),
    Part("benches", "each benchmark runs", f"{TEST} --workspace --bench '*'", (*PROGRAMS, "sims")),
    task("sanitize", "the crate with unsafe code, under valgrind", lane=BUSY),
    Part("wide", "`.ci/wide`: each feature alone, other systems, lockd, its runbooks and kubestore",
         ".ci/wide",
         (*PROGRAMS, "sims", ".ci", "crates/xtask", "crates/ringwright/examples/lockd/RUNBOOKS.md",
          "crates/ringwright/examples/kubestore/README.md"), lane=HOSTS),
    task("upgrade", "embedded nodes and daemons are upgraded from a pinned commit, and taken back", "crates/xtask/loaded.py"),
    task("soak", "two hours of load and faults, with flat memory, descriptors and disk use", "crates/xtask/loaded.py",
         "crates/xtask/heap.c"),
    task("lab", "all tests beside real corosync and Pacemaker"),
    Part("campaigns", "random faults on real daemons, for ten minutes each", "RINGWRIGHT_MINUTES=10 crates/xtask/lab long_faults_{}", PROGRAMS,
         CAMPAIGNS, HOSTS),
    Part("device", "200 random faults on two nodes with a real quorum device", "crates/xtask/lab long_faults_with_a_quorum_device", PROGRAMS, lane=HOSTS),
    Part("links", "failing links under load, with four changes of the key", "RINGWRIGHT_ROUNDS=4 crates/xtask/lab links_and_nodes_fail_under_load", PROGRAMS, lane=HOSTS),
    Part("measure", "the measurements of size and distance run",
         f"{TEST} --workspace --test measure {LONG}", PROGRAMS, lane=HOSTS),
    Part("systems", "the leader example with musl and under wine", "crates/xtask/systems {}", (*LIBRARY, "crates/xtask/systems", "docs/embedding/cluster.md"),
         ("musl", "wine"), HOSTS),
    task("installed", "the Debian package on hosts with systemd", "crates/xtask/packages", "crates/xtask/booted.sh"),
    Part("first-cluster", "the tutorial, line by line, from each package", "RUSTFLAGS= crates/xtask/first-cluster {}",
         (*PROGRAMS, "crates/xtask/first-cluster", "crates/xtask/packages", "crates/xtask/booted.sh", "docs/operating/first-cluster.md"),
         ("deb", "rpm", "tar"), HOSTS),
    task("watchdog", "self-fencing in virtual machines"),
    script("lockd", "lockd through changes of addresses, peers and keys"),
    script("kubestore", "real Kubernetes on kubestore", "stack"),
    script("k3s", "real API servers behind a floating address"),
    script("replicas", "ten minutes of faults in which all hosts may lose power", "--faults 10"),
    script("predictions", "the benchmark's answers against real corosync"),
    script("patience", "patient rings beside real corosync"),
    script("large", "the loss of one of 48 real daemons", lane=IDLE),
    # Only the programs have to be optimised. The test merely starts them.
    Part("steady", "real rings beside busy processes, and at full load",
         'cargo build --workspace --release --locked && RINGWRIGHT="$CARGO_TARGET_DIR/release/ringwright" '
         f"{TEST} -p ringwright-testbed --test lab -- --ignored --nocapture steady::long_{{}}",
         PROGRAMS, ("idle_rings", "corosync_delivers"), IDLE),
]
