//! Resources on real hosts: mixed rings, and faults of a host, its disk, its network and its
//! agents.

use std::io::{BufRead, BufReader, Write};
use std::os::unix::net::UnixStream;
use std::process::Output;

use ringwright_testbed::{Lab, RINGWRIGHT, ringwright_stack};
use serde_json::{Value, json};

pub(crate) const FLOATING: &str = "192.168.56.99";

fn try_ask(lab: &Lab, host: usize, request: &Value) -> Option<Value> {
    let path = lab.dir(host).join("run/ringwright/control.sock");
    let mut stream = UnixStream::connect(path).ok()?;
    writeln!(stream, "{request}").ok()?;
    let mut line = String::new();
    BufReader::new(stream).read_line(&mut line).ok()?;
    serde_json::from_str(&line).ok()
}

/// Waits until `holds` returns true for the status of resources at a host, and returns the status.
pub(crate) fn until(lab: &Lab, host: usize, what: &str, holds: impl Fn(&Value) -> bool) -> Value {
    lab.until(what, || {
        let answer = try_ask(lab, host, &json!({"resources": {"wait_members": null}}))?;
        Some(answer["ok"].clone()).filter(|status| status["settled"] == true && holds(status))
    })
}

/// Returns a request to replace the configuration.
fn change(options: &[(&str, &str)], resources: &str, constraints: &str) -> Value {
    let pair = |(name, value): &(&str, &str)| {
        format!("<nvpair id=\"{name}\" name=\"{name}\" value=\"{value}\"/>")
    };
    let pairs: Vec<_> = options.iter().map(pair).collect();
    let pairs = pairs.concat();
    let xml = format!(
        "<cib validate-with=\"pacemaker-3.7\" admin_epoch=\"0\" epoch=\"0\" num_updates=\"0\"><configuration><crm_config>\
         <cluster_property_set id=\"o\">{pairs}</cluster_property_set></crm_config><nodes/>\
         <resources>{resources}</resources><constraints>{constraints}</constraints></configuration><status/></cib>"
    );
    json!({"change": {"replace": {"xml": xml, "base": null}}})
}

/// Replaces the configuration. Repeats the request until enough nodes have joined.
fn configure(lab: &Lab, host: usize, options: &[(&str, &str)], resources: &str) {
    configure_at(lab, host, options, resources, "");
}

/// Like `configure`, with constraints.
pub(crate) fn configure_at(
    lab: &Lab,
    host: usize,
    options: &[(&str, &str)],
    resources: &str,
    constraints: &str,
) {
    let change = change(options, resources, constraints);
    lab.until("configured", || {
        try_ask(lab, host, &change).filter(|answer| answer["ok"].is_string())
    });
}

fn address_resource(parameters: &str) -> String {
    format!(
        "<primitive id=\"ClusterIP\" class=\"ocf\" provider=\"heartbeat\" type=\"IPaddr2\"><instance_attributes id=\"p\">\
         <nvpair id=\"ip\" name=\"ip\" value=\"{FLOATING}\"/>{parameters}</instance_attributes><operations>\
         <op id=\"m\" name=\"monitor\" interval=\"30s\"/></operations></primitive>"
    )
}

/// Returns the nodes that run a resource.
pub(crate) fn place(status: &Value, resource: &str) -> Vec<String> {
    let all = status["resources"].as_array().into_iter().flatten();
    let it = all.filter(|it| it["id"] == resource);
    let nodes = it.flat_map(|it| it["nodes"].as_array().cloned().unwrap_or_default());
    nodes
        .filter_map(|node| node.as_str().map(str::to_owned))
        .collect()
}

fn state(status: &Value, node: &str) -> String {
    let mut nodes = status["nodes"].as_array().into_iter().flatten();
    let it = nodes.find(|it| it["name"] == node);
    it.and_then(|it| it["state"].as_str())
        .unwrap_or_default()
        .to_owned()
}

/// Returns exit code, status and reason of each failure.
pub(crate) fn failures(status: &Value) -> Vec<(u64, u64, String)> {
    let all = status["failures"].as_array().into_iter().flatten();
    let one = |it: &Value| {
        Some((
            it["code"].as_u64()?,
            it["status"].as_u64()?,
            it["reason"].as_str()?.to_owned(),
        ))
    };
    all.filter_map(one).collect()
}

/// Returns the hosts that have the floating address and answer for it, as their lease is neither
/// expired nor revoked.
pub(crate) fn holders(lab: &Lab) -> Vec<usize> {
    let says = |host, command: &[_], what| {
        let shown = lab.exec(host, command);
        String::from_utf8_lossy(&shown.stdout).contains(what)
    };
    let set = |host, name, what| {
        let list = ["nft", "list", "set", "inet", "ringwright", name];
        says(host, &list, what)
    };
    let is_silent = |host| {
        set(host, "floating", FLOATING)
            && (set(host, "revoked", "elements") || !set(host, "leased", FLOATING))
    };
    let has = |host: &usize| {
        let addresses = ["ip", "-4", "address", "show", "dev", "eth0"];
        says(*host, &addresses, FLOATING) && !is_silent(*host)
    };
    lab.hosts().filter(has).collect()
}

#[test]
#[ignore = "runs real daemons in network namespaces"]
fn resources_avoid_corosync_nodes() {
    let lab = Lab::up("mix", "RRC");
    lab.start_all();
    lab.until_ring(&[1, 2, 3]);
    configure(&lab, 2, &[], &address_resource(""));
    let status = until(&lab, 2, "placed on host 1", |status| {
        place(status, "ClusterIP") == ["n1"]
    });
    assert_eq!(state(&status, "n3"), "voting-only");
    assert_eq!(holders(&lab), [1]);
    lab.signal(1, "KILL");
    // corosync's vote provides quorum, but its host never runs the resource.
    until(&lab, 2, "moved to host 2", |status| {
        place(status, "ClusterIP") == ["n2"]
    });
    assert_eq!(holders(&lab), [2]);
    lab.start(1);
    lab.until_ring(&[1, 2, 3]);
    lab.assert_healthy();
    if lab
        .exec(3, &["sh", "-c", "command -v pacemakerd"])
        .status
        .success()
    {
        lab.launch(3, "pacemaker", &["pacemakerd", "-f"]);
        until(&lab, 2, "Pacemaker is recognised", |status| {
            state(status, "n3") == "pacemaker"
        });
        assert_eq!(holders(&lab), [2]);
        lab.assert_healthy();
    }
}

#[test]
#[ignore = "runs real daemons in network namespaces"]
fn a_full_disk_delays_changes_only() {
    let lab = Lab::up("disk", "RRR");
    lab.shell(3, "mount -t tmpfs -o size=64k small /var/lib/corosync");
    let state = lab.root(3).join("var/lib/corosync");
    lab.start_all();
    lab.until_ring(&[1, 2, 3]);
    until(&lab, 1, "settled", |_| true);
    // A file of 48 KiB leaves too little space for 20 KiB of configuration.
    let filler = state.join("filler");
    std::fs::write(&filler, vec![7; 48 << 10]).unwrap();
    let padding = "x".repeat(20 << 10);
    let answer = try_ask(
        &lab,
        1,
        &change(&[("note", &padding)], &address_resource(""), ""),
    );
    let answer = answer.unwrap();
    let word = answer["error"].as_str().unwrap();
    assert!(
        word.contains("in force") && word.ends_with("node 3"),
        "{word}"
    );
    let log = lab.log(3);
    assert!(
        log.contains("cib") && log.contains("No space left on device"),
        "{log}"
    );
    // A new ring needs no space either, and the address moves although the only other node has a
    // full disk.
    until(&lab, 3, "placed", |status| {
        place(status, "ClusterIP") == ["n1"]
    });
    std::fs::write(state.join("more"), vec![7; 64 << 10]).unwrap_err();
    lab.signal(1, "KILL");
    lab.until_ring(&[2, 3]);
    until(&lab, 3, "moved", |status| {
        place(status, "ClusterIP") == ["n2"]
    });
    std::fs::remove_file(&filler).unwrap();
    std::fs::remove_file(state.join("more")).unwrap();
    lab.until("stored", || {
        let stored = std::fs::read_to_string(state.join("cib.xml")).ok()?;
        stored.contains(FLOATING).then_some(())
    });
}

#[test]
#[ignore = "runs real daemons in network namespaces"]
fn duplicate_addresses_and_missing_interfaces_are_reported() {
    let lab = Lab::up("dup", "RRR");
    // Host 3 runs no daemon, but has the address.
    lab.exec(
        3,
        &[
            "ip",
            "address",
            "add",
            &format!("{FLOATING}/24"),
            "dev",
            "eth0",
        ],
    );
    for host in [1, 2] {
        lab.start(host);
    }
    lab.until_ring(&[1, 2]);
    configure(&lab, 1, &[], &address_resource(""));
    let status = until(&lab, 1, "refused on both", |status| {
        failures(status).len() == 2 && place(status, "ClusterIP").is_empty()
    });
    for (code, _, reason) in failures(&status) {
        assert_eq!(code, 1);
        assert!(
            reason.contains(FLOATING) && reason.contains(':'),
            "no MAC address: {reason}"
        );
    }
    assert_eq!(holders(&lab), [3]);
    lab.exec(
        3,
        &[
            "ip",
            "address",
            "del",
            &format!("{FLOATING}/24"),
            "dev",
            "eth0",
        ],
    );
    let status = until(&lab, 1, "placed without a clean-up", |status| {
        !place(status, "ClusterIP").is_empty()
    });
    let held = holders(&lab)
        .iter()
        .map(|host| format!("n{host}"))
        .collect::<Vec<_>>();
    assert_eq!(held, place(&status, "ClusterIP"));
    let missing = "<nvpair id=\"nic\" name=\"nic\" value=\"eth9\"/>";
    configure(&lab, 1, &[], &address_resource(missing));
    until(&lab, 1, "refused for its interface", |status| {
        let reasons = failures(status);
        !reasons.is_empty() && reasons.iter().all(|(_, _, reason)| reason.contains("eth9"))
    });
    assert_eq!(holders(&lab), Vec::<usize>::new());
}

#[test]
#[ignore = "runs real daemons in network namespaces"]
fn other_nodes_hold_addresses_if_capabilities_are_missing() {
    let lab = Lab::up("caps", "RRR");
    let less = [
        "setpriv",
        "--bounding-set=-net_admin,-net_raw",
        "--inh-caps=-net_admin,-net_raw",
    ];
    lab.launch(1, "daemon", &[&less[..], &ringwright_stack()[..]].concat());
    for host in [2, 3] {
        lab.start(host);
    }
    lab.until_ring(&[1, 2, 3]);
    let log = lab.log(1);
    assert!(
        log.contains("floating addresses cannot be held: this process lacks CAP_NET_ADMIN"),
        "{log}"
    );
    configure(&lab, 1, &[], &address_resource(""));
    let status = until(&lab, 1, "placed on a capable node", |status| {
        place(status, "ClusterIP") == ["n2"]
    });
    assert_eq!(holders(&lab), [2]);
    assert_eq!(
        failures(&status).first().map(|(code, ..)| *code),
        Some(4),
        "{status}"
    );
}

#[test]
#[ignore = "runs real daemons in network namespaces"]
fn a_hanging_agent_does_not_block_other_resources() {
    let lab = Lab::up("hang", "RRR");
    lab.start_all();
    lab.until_ring(&[1, 2, 3]);
    let hanging = "<primitive id=\"slow\" class=\"ocf\" provider=\"pacemaker\" type=\"Dummy\"><instance_attributes id=\"s\">\
        <nvpair id=\"s1\" name=\"op_sleep\" value=\"600\"/></instance_attributes><operations>\
        <op id=\"s2\" name=\"monitor\" interval=\"10s\" timeout=\"2s\"/><op id=\"s3\" name=\"start\" interval=\"0\" timeout=\"2s\"/>\
        <op id=\"s4\" name=\"stop\" interval=\"0\" timeout=\"2s\" on-fail=\"block\"/></operations></primitive>";
    let both = format!("{}{hanging}", address_resource(""));
    configure(&lab, 1, &[("stonith-enabled", "false")], &both);
    until(&lab, 1, "the address beside it", |status| {
        place(status, "ClusterIP") == ["n1"]
    });
    let status = until(&lab, 1, "timed out", |status| {
        failures(status).iter().any(|(_, status, _)| *status == 2)
    });
    assert_eq!(place(&status, "ClusterIP"), ["n1"]);
    lab.assert_healthy();
}

#[test]
#[ignore = "runs real daemons in network namespaces"]
fn moves_keep_their_constraint_only_if_needed() {
    let lab = Lab::up("move", "RRR");
    lab.start_all();
    lab.until_ring(&[1, 2, 3]);
    let run = |line: &str| succeeds(&lab, line);
    let is_constrained = || run("constraint").contains("cli-prefer-ClusterIP");
    // As in the tutorial, there is no fence device, and `stonith-enabled` keeps its default.
    run(&format!(
        "resource create ClusterIP IPaddr2 ip={FLOATING} --wait=60"
    ));
    assert_eq!(run("resource move ClusterIP n3"), "ClusterIP runs on n3\n");
    assert_eq!(holders(&lab), [3]);
    assert!(!is_constrained());
    // Without the constraint, it would return to its preferred node at once.
    run("constraint location ClusterIP prefers n1=50");
    run("node standby n3 --wait=60");
    run("resource move ClusterIP n2");
    assert_eq!(holders(&lab), [2]);
    assert!(is_constrained());
    run("resource clear ClusterIP --wait=60");
    assert_eq!(holders(&lab), [1]);
    // A move removes its own constraint, with or without a target, and leaves earlier bans.
    run("resource defaults update resource-stickiness=100");
    run("resource ban ClusterIP n3");
    run("node unstandby n3 --wait=60");
    for (line, holder) in [
        ("resource move ClusterIP n2", 2),
        ("resource move ClusterIP", 1),
    ] {
        run(line);
        assert_eq!(holders(&lab), [holder]);
        let constraints = run("constraint");
        assert!(constraints.contains("cli-ban-ClusterIP-on-n3"), "{line}");
        assert_eq!(constraints.matches("cli-").count(), 1, "{constraints}");
    }
    assert_eq!(
        run("resource move ClusterIP n3"),
        "cli-ban-ClusterIP-on-n3 is deleted\nClusterIP runs on n3\n"
    );
    assert_eq!(
        run("resource restart ClusterIP"),
        "ClusterIP was restarted\n"
    );
    commands_report_their_failures(&lab);
    commands_wait_for_slow_agents(&lab);
}

/// Runs `ringwright` on host 1, with relative paths in that host's own `/run`.
fn command(lab: &Lab, line: &str) -> Output {
    let program = ["env", "--chdir=/run", RINGWRIGHT].into_iter();
    lab.exec(1, &program.chain(line.split(' ')).collect::<Vec<_>>())
}

/// Asserts that a [`command`] succeeds, and returns its output.
pub(crate) fn succeeds(lab: &Lab, line: &str) -> String {
    let output = command(lab, line);
    assert!(output.status.success(), "{line}: {output:?}");
    String::from_utf8_lossy(&output.stdout).into_owned()
}

/// Asserts that a [`command`] fails with a message that contains `why`.
pub(crate) fn fails(lab: &Lab, line: &str, why: &str) {
    let output = command(lab, line);
    let is_reported = String::from_utf8_lossy(&output.stderr).contains(why);
    assert!(
        !output.status.success() && is_reported,
        "{line}: {output:?}"
    );
}

/// Continues with three nodes and `ClusterIP`.
fn commands_report_their_failures(lab: &Lab) {
    let run = |line: &str| succeeds(lab, line);
    let fails = |line: &str, why: &str| fails(lab, line, why);
    // `disable --safe` predicts the effect of a change as `move` does.
    run("resource create web ocf:heartbeat:Dummy meta requires=quorum --wait=60");
    run("constraint order ClusterIP then web");
    fails("resource disable --safe ClusterIP", "would affect web");
    // A move has failed if its resource ends up on a third node.
    // The agent can't start on n2, which lacks the directory of its state.
    for host in [1, 3] {
        lab.shell(host, "mkdir /run/picky");
    }
    run(
        "resource create picky ocf:heartbeat:Dummy state=/run/picky/on \
         op monitor interval=1h meta requires=quorum --disabled",
    );
    run("constraint location picky prefers n1=50");
    run("resource enable picky --wait=60");
    run("resource move picky n3");
    fails("resource move picky n2", "went to n1 instead of n2");
    fails("resource move picky n2", "can't move to n2");
    // Without a node to go to, the resource isn't even stopped.
    run("resource ban picky n3");
    fails("resource move picky", "can't move to another node");
    run("resource clear picky n3");
    // The move of a group has failed if a member is lost on the way.
    run("resource group add both web picky --wait=60");
    run("constraint location both prefers n1=500");
    run("status wait 60");
    lab.shell(3, "rm -r /run/picky");
    fails("resource move both", "without picky");
    run("status wait 60");
    // A restart doesn't wait for a start that has failed everywhere.
    lab.shell(1, "rm -r /run/picky");
    fails("resource restart picky", "has not started again");
}

/// Continues with three nodes and `ClusterIP`, which isn't on host 2.
fn commands_wait_for_slow_agents(lab: &Lab) {
    let run = |line: &str| succeeds(lab, line);
    let fails = |line: &str, why: &str| fails(lab, line, why);
    // A move to a node that can't start anything is refused.
    run("node maintenance n2 --wait=60");
    fails("resource move ClusterIP n2", "can't move to n2");
    run("node unmaintenance n2 --wait=60");
    lab.stop(2, "TERM");
    lab.until_ring(&[1, 3]);
    run("status wait 60");
    fails("resource move ClusterIP n2", "can't move to n2");
    // Every operation of this agent takes 3 s.
    for host in [1, 3] {
        lab.shell(host, "mkdir /run/slow");
    }
    run(
        "resource create slow ocf:pacemaker:Dummy op_sleep=3 state=/run/slow/on \
         op monitor interval=1h meta requires=quorum --wait=60",
    );
    // The wait ends during the stop that follows a failed start, while the resource still counts
    // as running.
    for host in [1, 3] {
        lab.shell(host, "rm -r /run/slow");
    }
    fails("resource restart slow --wait=5", "see `ringwright status`");
    // The probes of this resource keep the cluster busy for the rest of the test.
    run("resource create stuck ocf:pacemaker:Dummy op_sleep=600 \
         op monitor interval=1h timeout=10m meta requires=quorum");
    let holder = holders(lab)[0];
    let other = if holder == 1 { 3 } else { 1 };
    run(&format!("resource ban ClusterIP n{other}"));
    // The advice names the node, so that it spares earlier bans.
    let clear = format!("resource clear ClusterIP n{other}`");
    let lifted = format!("cli-ban-ClusterIP-on-n{other} is deleted");
    fails(
        &format!("resource move ClusterIP n{other} --wait=1"),
        &format!("{lifted}\nThe move's constraint stays until `ringwright {clear}"),
    );
    assert!(run("status").contains(&clear));
}
