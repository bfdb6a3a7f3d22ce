//! The packaged unit under a real systemd, with resources whose units depend on the daemon in every
//! way.

use std::fs;
use std::path::Path;
use std::process::Command;

use ringwright_testbed::alone::{ip, under_systemd};
use ringwright_testbed::program;

/// The members of one group in the order of their start, each with the dependencies of its unit.
/// `DAEMON` stands for the daemon's unit.
const UNITS: [(&str, &str); 9] = [
    ("first", "Requires=middle.service\nAfter=middle.service"),
    ("lock", "Requires=DAEMON\nAfter=DAEMON"),
    ("plain", ""),
    ("after", "After=DAEMON"),
    ("bound", "BindsTo=DAEMON\nAfter=DAEMON"),
    ("part", "PartOf=DAEMON"),
    ("late", "After=multi-user.target"),
    ("indirect", "Requires=middle.service\nAfter=middle.service"),
    ("last", ""),
];

const CONF: &str = "totem {\nversion: 2\ntransport: udpu\n}\nquorum {\nprovider: corosync_votequorum\n}\n\
    nodelist {\nnode {\nnodeid: 1\nname: n1\nring0_addr: 127.0.0.1\n}\n}\n";

/// Runs a command line that must succeed, and returns its output.
fn run(line: &str) -> String {
    let line = line.replace("RINGWRIGHT", &program("ringwright").to_string_lossy());
    let output = Command::new("sh").args(["-ec", &line]).output().unwrap();
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{line}: {errors}");
    String::from_utf8(output.stdout).unwrap()
}

fn write(file: &str, text: &str) {
    let path = Path::new("/run/systemd/system").join(file);
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(path, text).unwrap();
}

/// Writes a unit that records its start, and its stop if the node is still in its ring then.
fn write_service(name: &str, dependencies: &str) {
    let ringwright = program("ringwright");
    let text = format!(
        "[Unit]\n{dependencies}\n[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=sh -c 'echo +{name} >>/run/order'\n\
         ExecStop=sh -c '{} quorum && echo -{name} >>/run/order'\n",
        ringwright.display()
    );
    write(&format!("{name}.service"), &text);
}

/// Installs the packaged file as a unit of its own, or as a drop-in if `daemon` is corosync's unit.
fn install(daemon: &str) {
    ip("link set lo up");
    fs::write("/run/corosync.conf", CONF).unwrap();
    let packaged = concat!(env!("CARGO_MANIFEST_DIR"), "/packaging/ringwright.service");
    let packaged = fs::read_to_string(packaged).unwrap();
    let corosync = fs::read_to_string("/lib/systemd/system/corosync.service").unwrap();
    write("corosync.service", &corosync);
    if daemon == "corosync.service" {
        write("corosync.service.d/10-ringwright.conf", &packaged);
    } else {
        write(daemon, &packaged);
    }
    let here = format!(
        "[Unit]\nConditionPathExists=\n[Service]\nExecStartPre=\nExecStart=\n\
         ExecStart={} --nodeid 1 -c /run/corosync.conf --state-dir /run/state\n",
        env!("CARGO_BIN_EXE_ringwrightd")
    );
    write(&format!("{daemon}.d/here.conf"), &here);
    write("network-online.target", "[Unit]");
    write("multi-user.target", &format!("[Unit]\nWants={daemon}"));
    write("shutdown.target", "[Unit]\nDefaultDependencies=no");
    run("systemctl daemon-reload");
}

fn create_resources(daemon: &str) {
    // The cluster doesn't know this unit, which needs the ring.
    write_service("middle", &format!("Requires={daemon}\nAfter={daemon}"));
    for (name, dependencies) in UNITS {
        write_service(name, &dependencies.replace("DAEMON", daemon));
    }
    run("systemctl daemon-reload
        systemctl start multi-user.target
        RINGWRIGHT status wait 60
        RINGWRIGHT property set stonith-enabled=false");
    for (name, _) in UNITS {
        run(&format!(
            "RINGWRIGHT resource create {name} systemd:{name} --group all"
        ));
    }
    run("RINGWRIGHT status wait 60");
}

/// Runs commands, and returns the starts and stops that they cause.
fn order_of(commands: &str) -> String {
    let order = run(&format!(
        ": >/run/order\n{commands} >/dev/null\ncat /run/order"
    ));
    order.trim().replace('\n', " ")
}

#[test]
#[ignore = "needs root, for a systemd of its own"]
fn units_stop_in_the_order_of_their_constraints() {
    if under_systemd("systemd::units_stop_in_the_order_of_their_constraints") {
        check_order_of_units("ringwright.service");
    }
}

#[test]
#[ignore = "needs root, for a systemd of its own"]
fn units_stop_in_order_in_corosyncs_unit_too() {
    if under_systemd("systemd::units_stop_in_order_in_corosyncs_unit_too") {
        check_order_of_units("corosync.service");
    }
}

fn check_order_of_units(daemon: &str) {
    install(daemon);
    create_resources(daemon);
    let stops = "-last -indirect -late -part -bound -after -plain -lock -first -middle";
    let starts = "+first +lock +plain +after +bound +part +late +indirect +last";
    let started = |verb| {
        let order = order_of(&format!(
            "timeout 60 systemctl {verb} {daemon}; RINGWRIGHT status wait 60"
        ));
        // systemd starts this unit when it likes.
        order.replace("+middle ", "")
    };
    assert_eq!(started("restart"), format!("{stops} {starts}"));
    assert_eq!(
        order_of(&format!("timeout 60 systemctl stop {daemon}")),
        stops
    );
    assert_eq!(started("start"), starts);
    // After a crash, the new daemon finds units with their drop-ins in place.
    run(&format!(
        "systemctl kill --kill-who=main --signal=KILL {daemon}
        timeout 60 sh -c 'until systemctl show {daemon} | grep -x NRestarts=1; do sleep 0.1; done'
        systemctl start {daemon}
        RINGWRIGHT status wait 60"
    ));
    let shutdown = "systemctl start --job-mode=replace-irreversibly shutdown.target";
    assert_eq!(order_of(&format!("timeout 60 {shutdown}")), stops);
    let ended = run(&format!(
        "systemctl show --value --property ActiveState,Result {daemon}"
    ));
    assert_eq!(ended, "success\ninactive\n");
}

#[test]
#[ignore = "needs root, for a systemd of its own"]
fn neither_daemon_starts_beside_the_other() {
    if !under_systemd("systemd::neither_daemon_starts_beside_the_other") {
        return;
    }
    install("ringwright.service");
    write(
        "corosync.service.d/here.conf",
        "[Service]\nPrivateTmp=no\nExecStart=\nExecStart=/usr/sbin/corosync -f -c /run/corosync.conf\n",
    );
    run("mount -t tmpfs state /var/lib/corosync");
    for (first, second) in [("corosync", "ringwright"), ("ringwright", "corosync")] {
        let status = run(&format!(
            "systemctl start {first}
            systemctl start {second} && exit 1
            systemctl show --value --property ExecMainStatus {second}
            systemctl is-active {first}
            systemctl stop {first}"
        ));
        assert_eq!(status, "18\nactive\n", "{second} beside {first}");
    }
}

#[test]
#[ignore = "needs root, for a systemd of its own"]
fn the_daemon_waits_for_the_name_of_a_peer() {
    if !under_systemd("systemd::the_daemon_waits_for_the_name_of_a_peer") {
        return;
    }
    install("ringwright.service");
    let peer = "nodelist {\nnode {\nnodeid: 2\nring0_addr: peer.invalid\n}";
    fs::write("/run/corosync.conf", CONF.replace("nodelist {", peer)).unwrap();
    // The daemon also has to serve systemd's watchdog while it waits.
    let restarts = run(": >/run/hosts; mount --bind /run/hosts /etc/hosts
        systemctl start ringwright
        export show='systemctl show --property WatchdogTimestampMonotonic ringwright'
        timeout 60 sh -c 'first=$($show); while [ $($show) = $first ]; do sleep 0.1; done'
        echo 127.0.0.2 peer.invalid >/run/hosts
        timeout 60 sh -c 'until RINGWRIGHT members; do sleep 0.1; done' >/dev/null
        systemctl show --value --property NRestarts ringwright");
    assert_eq!(restarts, "0\n");
}
