//! The packaged unit under a real systemd, with resources whose units depend on the daemon in every way.

use std::fs;
use std::path::Path;
use std::process::Command;

use ringwright_testbed::alone::{ip, under_systemd};
use ringwright_testbed::program;

/// The members of one group in the order of their start, each with the dependencies of its unit.
const UNITS: [(&str, &str); 9] = [
    ("first", "Requires=middle.service\nAfter=middle.service"),
    ("lock", "Requires=corosync.service\nAfter=corosync.service"),
    ("plain", ""),
    ("after", "After=ringwright.service"),
    ("bound", "BindsTo=corosync.service\nAfter=corosync.service"),
    ("part", "PartOf=ringwright.service"),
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

fn install() {
    ip("link set lo up");
    fs::write("/run/corosync.conf", CONF).unwrap();
    let packaged = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../../../packaging/ringwright.service"
    );
    write("ringwright.service", &fs::read_to_string(packaged).unwrap());
    let here = format!(
        "[Unit]\nConditionPathExists=\n[Service]\nExecStartPre=\nExecStart=\n\
         ExecStart={} --nodeid 1 -c /run/corosync.conf --state-dir /run/state\n",
        env!("CARGO_BIN_EXE_ringwrightd")
    );
    write("ringwright.service.d/here.conf", &here);
    write("network-online.target", "[Unit]");
    write("multi-user.target", "[Unit]\nWants=ringwright.service");
    write("shutdown.target", "[Unit]\nDefaultDependencies=no");
    // The cluster doesn't know this unit, which needs the ring.
    write_service(
        "middle",
        "Requires=corosync.service\nAfter=corosync.service",
    );
    for (name, dependencies) in UNITS {
        write_service(name, dependencies);
    }
    run(
        "ln -s ringwright.service /run/systemd/system/corosync.service
        systemctl daemon-reload
        systemctl start multi-user.target
        RINGWRIGHT status wait 60
        RINGWRIGHT property set stonith-enabled=false",
    );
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
    if !under_systemd("systemd::units_stop_in_the_order_of_their_constraints") {
        return;
    }
    install();
    let stops = "-last -indirect -late -part -bound -after -plain -lock -first -middle";
    let starts = "+first +lock +plain +after +bound +part +late +indirect +last";
    let started = |verb| {
        let order = order_of(&format!(
            "timeout 60 systemctl {verb} ringwright; RINGWRIGHT status wait 60"
        ));
        // systemd starts this unit when it likes.
        order.replace("+middle ", "")
    };
    assert_eq!(started("restart"), format!("{stops} {starts}"));
    assert_eq!(order_of("timeout 60 systemctl stop ringwright"), stops);
    assert_eq!(started("start"), starts);
    // After a crash, the new daemon finds units with their drop-ins in place.
    run("systemctl kill --kill-who=main --signal=KILL ringwright
        timeout 60 sh -c 'until systemctl show ringwright | grep -x NRestarts=1; do sleep 0.1; done'
        systemctl start ringwright
        RINGWRIGHT status wait 60");
    let shutdown = "systemctl start --job-mode=replace-irreversibly shutdown.target";
    assert_eq!(order_of(&format!("timeout 60 {shutdown}")), stops);
    let ended = run("systemctl show --value --property ActiveState,Result ringwright");
    assert_eq!(ended, "success\ninactive\n");
}
