//! Units under a real systemd. The right answers are those of Pacemaker 2.1.5, where it has any.

use std::fs;
use std::process::Command;
use std::time::Duration;

use ringwright_daemon::linux::LinuxExecutor;
use ringwright_node::unstable::manager::resource::Operation::{self, Monitor, Start, Stop};
use ringwright_runtime::Executor;
use ringwright_testbed::alone::under_systemd;

use crate::support::action;

const RUNS: &str = "ExecStart=/bin/sleep infinity\nRestart=always";

fn write(file: &str, text: &str) {
    let path = std::path::Path::new("/run/systemd/system").join(file);
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(path, format!("[Service]\n{text}\n")).unwrap();
}

fn systemctl(words: &str) -> String {
    let output = Command::new("systemctl")
        .args(words.split(' '))
        .output()
        .unwrap();
    String::from_utf8(output.stdout).unwrap().trim().to_owned()
}

async fn ask(unit: &str, operation: Operation) -> String {
    let mut action = action(&format!("systemd:{unit}"), operation, "");
    action.interval = Duration::from_secs((operation == Monitor).into());
    LinuxExecutor::default()
        .execute(&action, None)
        .await
        .to_string()
}

fn write_units() {
    write("php8.2-fpm.service", RUNS);
    write("php8.2-fpm.service.d/override.conf", "Restart=always");
    write("db.service", RUNS);
    write("found.service", RUNS);
    write(
        "dies.service",
        "ExecStart=/bin/sh -c 'exit 3'\nRestart=always",
    );
    write(
        "unmet.service",
        &format!("{RUNS}\n[Unit]\nConditionPathExists=/nothing"),
    );
    write(
        "ringwright.service",
        "ExecStart=/bin/sleep infinity\nExecStop=/bin/sleep infinity",
    );
}

#[tokio::test]
#[ignore = "needs root, for a systemd of its own"]
async fn the_cluster_is_in_charge_of_its_units() {
    if !under_systemd("systemd::the_cluster_is_in_charge_of_its_units") {
        return;
    }
    write_units();
    let (php, db, dies, unmet, missing) = tokio::join!(
        ask("php8.2-fpm", Start),
        ask("db", Start),
        ask("dies", Start),
        ask("unmet", Start),
        ask("missing", Start)
    );
    assert_eq!([php, db], ["ok", "ok"]);
    assert_eq!(
        dies,
        "error: dies.service has failed with exit status 3: see `journalctl -u dies.service`"
    );
    assert_eq!(
        unmet,
        "error: unmet.service is inactive: it has ended, or a condition of its start is not met"
    );
    assert_eq!(
        missing,
        "not installed: this host has no unit missing.service"
    );
    assert_eq!(
        [ask("missing", Stop).await, ask("dies", Stop).await],
        ["ok", "ok"]
    );

    // Each monitor meets a systemd that is replacing itself.
    for _ in 0..3 {
        let mut reexec = Command::new("systemctl")
            .arg("daemon-reexec")
            .spawn()
            .unwrap();
        while reexec.try_wait().unwrap().is_none() {
            assert_eq!(ask("db", Monitor).await, "ok");
        }
    }

    // systemd must not restart a crashed unit, so that the cluster can count the crash. That
    // includes a unit that the cluster only found running.
    systemctl("start found");
    assert_eq!(ask("found", Monitor).await, "ok");
    for unit in ["php8.2-fpm", "found"] {
        systemctl(&format!("kill --signal=KILL {unit}.service"));
        while systemctl(&format!("is-active {unit}.service")) == "active" {}
        assert!(ask(unit, Monitor).await.starts_with(&format!(
            "not running: {unit}.service has failed by signal 9"
        )));
        assert_eq!(ask(unit, Stop).await, "ok");
        assert_eq!(
            systemctl(&format!("show --value --property Restart {unit}.service")),
            "always"
        );
    }

    // As in a shutdown: the unit runs until the daemon, which is still stopping, asks for its stop.
    systemctl("start ringwright");
    systemctl("stop --no-block --job-mode=replace-irreversibly ringwright db");
    assert_eq!(ask("db", Monitor).await, "ok");
    assert_eq!(ask("db", Stop).await, "ok");
    assert_eq!(
        systemctl("is-active db ringwright"),
        "inactive\ndeactivating"
    );
}
