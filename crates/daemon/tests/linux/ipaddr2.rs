//! Compares Debian's script IPaddr2, run by our OCF executor, with our built-in address: the same
//! parameters must give the same exit codes and addresses, except for the differences listed in
//! `docs/operating/addresses.md`.

use std::process::Command;
use std::time::Duration;

use ringwright_daemon::linux::agent::Paths;
use ringwright_daemon::linux::{Addresses, LinuxExecutor};
use ringwright_node::unstable::manager::resource::{Operation, Outcome};
use ringwright_runtime::Executor;
use ringwright_runtime::linux::address::Expiry;
use serde_json::Value;

use crate::support::{Lan, PeerHost, action, addresses, documented, inside, ip};

/// Parameters that describe an address, and some that don't.
const CASES: [&str; 29] = [
    "ip=10.0.0.56 cidr_netmask=24",
    "ip=10.0.0.56",
    "ip=10.0.0.56 cidr_netmask=32 nic=eth0",
    "ip=10.0.0.56 cidr_netmask=255.255.255.0",
    "ip=10.0.0.56 nic=eth0:web",
    "ip=10.0.0.56 iflabel=web",
    "ip=10.0.0.56 broadcast=+",
    "ip=10.0.0.56 broadcast=-",
    "ip=10.0.0.56 broadcast=10.0.0.77",
    "ip=10.0.0.56 noprefixroute=true",
    "ip=10.1.2.56",
    "ip=10.9.9.9 cidr_netmask=24 nic=eth1",
    "ip=127.0.0.56",
    "ip=fd00::56",
    "ip=fd00::56 cidr_netmask=64 nodad=true",
    "ip=fd00::56 nodad=true preferred_lft=0",
    "cidr_netmask=24",
    "ip=999.1.1.1",
    "ip=10.0.0.56 cidr_netmask=33",
    "ip=10.0.0.56 cidr_netmask=0",
    "ip=10.0.0.56 nic=eth9",
    "ip=10.0.0.56 nic=eth9 cidr_netmask=24",
    "ip=10.9.9.9",
    "ip=10.0.0.56 iflabel=longer_than_fits",
    "ip=10.0.0.56 broadcast=everybody",
    "ip=10.0.0.56 arp_count=0",
    "ip=10.0.0.56 arp_interval=often",
    "ip=fe80::56",
    "ip=fd00::56 lvs_support=true",
];

/// Exit codes of the script and of ours for a stop with parameters that no start accepts. We
/// succeed, because nothing is held and a failed stop causes fencing.
const STOP_REFUSED: (u8, u8) = (6, 0);

/// The operations, in order.
const STEPS: [&str; 8] = [
    "validate-all",
    "probe",
    "start",
    "start again",
    "monitor",
    "stop",
    "stop again",
    "monitor after",
];

async fn step(executor: &LinuxExecutor, step: &str, parameters: &str) -> Outcome {
    let operation = match step.split(' ').next().unwrap() {
        "probe" => Operation::Monitor,
        name => name.parse().unwrap(),
    };
    let mut action = action("ocf:heartbeat:IPaddr2", operation, parameters);
    if step.starts_with("monitor") {
        action.interval = Duration::from_secs(30);
    }
    executor.execute(&action, None).await
}

/// Returns the addresses of all interfaces, without the protocol that added them.
fn shown() -> Vec<Value> {
    let mut all = [addresses("eth0"), addresses("eth1"), addresses("lo")].concat();
    // Link-local IPv6 addresses appear at any time.
    all.retain(|entry| entry["scope"] != "link");
    for entry in &mut all {
        entry.as_object_mut().unwrap().remove("protocol");
    }
    all
}

/// Returns the exit codes of all steps, and the addresses after the first start and at the end.
async fn run_steps(executor: &LinuxExecutor, parameters: &str) -> (Vec<u8>, Vec<Vec<Value>>) {
    let (mut codes, mut tables) = (Vec::new(), Vec::new());
    for name in STEPS {
        let outcome = step(executor, name, parameters).await;
        codes.push(outcome.code.into());
        if ["start", "monitor after"].contains(&name) {
            tables.push(shown());
        }
    }
    (codes, tables)
}

/// Returns our exit code for the script's.
fn expected(step: &str, script: u8) -> u8 {
    match STOP_REFUSED {
        (theirs, ours) if step.starts_with("stop") && script == theirs => ours,
        _ => script,
    }
}

fn both() -> (LinuxExecutor, LinuxExecutor) {
    let of = |addresses| LinuxExecutor::new(Paths::default(), addresses);
    (
        of(Addresses::Script),
        of(Addresses::BuiltIn(Expiry::probe().0)),
    )
}

/// Formats a row of the table in `exit-codes.md`.
fn row(parameters: &str, theirs: &[u8], ours: &[u8]) -> String {
    let codes = |codes: &[u8]| {
        codes
            .iter()
            .map(u8::to_string)
            .collect::<Vec<_>>()
            .join(" ")
    };
    let same = theirs == ours;
    let ours = if same {
        "the same".to_owned()
    } else {
        codes(ours)
    };
    let parameters = format!("`{parameters}`");
    format!("| {parameters:<41} | {:<15} | {ours:<15} |", codes(theirs))
}

#[tokio::test]
#[ignore = "needs root, for network namespaces"]
async fn the_built_in_address_matches_the_script() {
    if !inside("ipaddr2::the_built_in_address_matches_the_script") {
        return;
    }
    let _host = PeerHost::beyond_eth0();
    ip("link set lo up");
    ip("address add fd00::1/64 dev eth0 nodad");
    ip("link add eth1 type bridge");
    ip("link set eth1 up");
    ip("address add 10.1.0.1/16 dev eth1");
    // Avoid neighbour discovery on a bridge without ports, which would never finish.
    let quiet = Command::new("sysctl")
        .args(["-qw", "net.ipv6.conf.eth1.disable_ipv6=1"])
        .status();
    assert!(quiet.unwrap().success());
    let (script, built_in) = both();
    let mut errors = Vec::new();
    println!("{:<42} {}", "IPaddr2's script, then ours", STEPS.join(", "));
    for parameters in CASES {
        let (theirs, their_tables) = run_steps(&script, parameters).await;
        let (ours, our_tables) = run_steps(&built_in, parameters).await;
        let row = row(parameters, &theirs, &ours);
        println!("{row}");
        if !documented(&row) {
            errors.push(format!("exit-codes.md says otherwise of {parameters}"));
        }
        let expected: Vec<u8> = STEPS
            .iter()
            .zip(&theirs)
            .map(|(s, c)| expected(s, *c))
            .collect();
        if ours != expected {
            errors.push(format!("{parameters}: {ours:?}, expected {expected:?}"));
        }
        if our_tables != their_tables {
            errors.push(format!(
                "{parameters}: {our_tables:#?}, the script {their_tables:#?}"
            ));
        }
    }
    assert!(errors.is_empty(), "{}", errors.join("\n"));
}

#[tokio::test]
#[ignore = "needs root, for network namespaces"]
async fn only_the_script_adopts_foreign_addresses() {
    if !inside("ipaddr2::only_the_script_adopts_foreign_addresses") {
        return;
    }
    let _host = PeerHost::beyond_eth0();
    let (script, built_in) = both();
    let steps = ["probe", "start", "monitor", "stop"];
    for (executor, expected, left) in [
        (script, [0, 0, 0, 0], false),
        (built_in, [7, 1, 7, 0], true),
    ] {
        ip("address add 10.0.0.56/24 dev eth0");
        let mut codes = Vec::new();
        for name in steps {
            let outcome = step(&executor, name, "ip=10.0.0.56 cidr_netmask=24").await;
            codes.push(u8::from(outcome.code));
        }
        assert_eq!(codes, expected);
        assert_eq!(crate::support::entry("eth0", "10.0.0.56").is_some(), left);
    }
}

#[tokio::test]
#[ignore = "needs root, for network namespaces"]
async fn an_address_ignores_new_interfaces_in_its_network() {
    if !inside("ipaddr2::an_address_ignores_new_interfaces_in_its_network") {
        return;
    }
    let lan = Lan::new();
    lan.plug(None, "eth0", "10.0.0.1/24");
    let (_, built_in) = both();
    let started = step(&built_in, "start", "ip=10.0.0.56").await;
    assert_eq!(u8::from(started.code), 0, "{started}");
    lan.plug(None, "eth1", "10.0.0.2/24");
    // As after a moment without the first interface.
    ip("route del 10.0.0.0/24 dev eth0");
    let found = step(&built_in, "monitor", "ip=10.0.0.56").await;
    assert_eq!(u8::from(found.code), 0, "{found}");
    assert!(crate::support::entry("eth0", "10.0.0.56").is_some());
}

#[tokio::test]
async fn clones_cannot_hold_an_address() {
    let mut clone = action("ocf:heartbeat:IPaddr2", Operation::Start, "ip=10.0.0.56");
    clone.meta.insert("clone-max".into(), "2".into());
    let refused = LinuxExecutor::default().execute(&clone, None).await;
    let expected = "not configured: clone-max is above 1: only one node may hold an address";
    assert_eq!(refused.to_string(), expected);
}
