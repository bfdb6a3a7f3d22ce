//! Unmodified programs written for corosync, on hosts that run ringwright.

use std::fmt::Write as _;
use std::io::Read;

use ringwright_testbed::{Kind, Lab, QUORUM_PLAIN, ringwright_stack};

use crate::compiled::{LIBRARIES, compile};

/// Commands with the same output on corosync and ringwright.
const TOOLS: [&[&str]; 13] = [
    &["corosync-quorumtool", "-s"],
    &["corosync-quorumtool", "-l", "-i"],
    &["corosync-quorumtool", "-p"],
    &["corosync-quorumtool", "-e", "9"],
    &["corosync-quorumtool", "-n", "9", "-v", "1"],
    &["corosync-cfgtool", "-s"],
    &["corosync-cfgtool", "-n"],
    &["corosync-cfgtool", "-a", "2"],
    &["corosync-cmapctl", "nodelist."],
    &["corosync-cmapctl", "runtime.votequorum."],
    &["corosync-cmapctl", "runtime.config.totem.knet_"],
    &["corosync-cmapctl", "runtime.config.totem.interface."],
    &["corosync-cmapctl", "-g", "test.none"],
];

const CPGTOOL: [&[&str]; 4] = [
    &["corosync-cpgtool"],
    &["corosync-cpgtool", "-e"],
    &["corosync-cpgtool", "-n"],
    &["corosync-cpgtool", "-d", ","],
];

fn printed_on(lab: &Lab, host: usize, command: &[&str]) -> String {
    let output = lab.exec(host, &[&["timeout", "20"], command].concat());
    String::from_utf8_lossy(&output.stdout).into_owned()
}

/// Returns the output and status of a command on host 1, without dates and ring ids, which differ
/// between clusters.
fn printed(lab: &Lab, command: &[&str]) -> String {
    let output = lab.exec(1, &[&["timeout", "20"], command].concat());
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    let differs = |line: &&str| line.starts_with("Date:") || line.starts_with("Ring ID:");
    let lines: Vec<_> = text.lines().filter(|line| !differs(line)).collect();
    let errors = String::from_utf8_lossy(&output.stderr);
    format!("{}\n{errors}{}", lines.join("\n"), output.status)
}

/// Returns what `corosync-cpgtool` prints in each of its formats, with three processes in two
/// groups.
fn group_lists(lab: &Lab, member: &str) -> Vec<String> {
    let mut pids = Vec::new();
    for (host, name, group) in [(1, "a", "one"), (2, "b", "one"), (3, "c", "t\two")] {
        lab.launch(host, name, &[member, group]);
        let pid = lab.id_on_host(host, name);
        lab.until(&format!("{name} has joined"), || {
            let list = printed_on(lab, 1, &["corosync-cpgtool", "-d", ","]);
            list.contains(&format!(",{pid},{host}\n")).then_some(())
        });
        pids.push(pid);
    }
    let lists = CPGTOOL.map(|command| {
        // The one difference: ringwright's own groups, whose members may follow on indented lines.
        let mut is_ours = false;
        let list = printed(lab, command);
        let lines = list.lines().filter(|line| {
            is_ours = line.starts_with("ringwright.") || (is_ours && line.starts_with('\t'));
            !is_ours
        });
        let list = lines.collect::<Vec<_>>().join("\n");
        pids.iter().fold(list, |list, pid| {
            let list = list.replace(&format!("{pid:>10}\t"), "PID\t");
            list.replace(&format!(",{pid},"), ",PID,")
        })
    });
    lists.into()
}

/// Kills clients on host 1 at every system call, and waits until the daemon has released what they
/// had.
fn kill_clients(lab: &Lab, program: &str) {
    let output = lab.exec(1, &["timeout", "120", program]);
    assert!(output.status.success(), "{output:?}");
    print!("{}", String::from_utf8_lossy(&output.stdout));
    let descriptors = format!("/proc/{}/fd", lab.process(1, "daemon").unwrap());
    lab.until("no file of a client is left", || {
        let open = std::fs::read_dir(&descriptors).unwrap().flatten();
        let mut open = open.filter_map(|entry| std::fs::read_link(entry.path()).ok());
        let files = std::fs::read_dir(lab.dir(1).join("shm")).unwrap();
        (files.count() == 0 && !open.any(|file| file.starts_with("/dev/shm"))).then_some(())
    });
}

/// Kills ringwright on host 1, and starts it with libqb's other transport. It must remove the files
/// that it left.
fn restart_with_sockets(lab: &Lab) {
    let files = std::fs::read_dir(lab.dir(1).join("shm")).unwrap();
    let old: Vec<_> = files.map(|file| file.unwrap().path()).collect();
    assert!(!old.is_empty());
    lab.end(2, "b", "TERM");
    lab.end(3, "c", "TERM");
    lab.stop(1, "KILL");
    let conf = lab.conf(QUORUM_PLAIN);
    let conf = conf.replace("system {", "system {\n qb_ipc_type: socket");
    lab.configure(1, &conf);
    lab.start(1);
    lab.until_quorum(&[1, 2, 3], true);
    assert!(!old.iter().any(|file| file.exists()), "{old:?}");
}

#[test]
#[ignore = "needs root and network namespaces"]
fn tools_and_libraries_get_corosync_answers() {
    let programs = LIBRARIES.map(compile);
    let helpers = ["member", "killed"].map(compile);
    let [member, killed] = helpers.each_ref().map(|it| it.path.as_str());
    let libraries = programs.iter().map(|program| vec![program.path.as_str()]);
    let mut commands: Vec<_> = TOOLS
        .iter()
        .map(|tool| tool.to_vec())
        .chain(libraries)
        .collect();
    let [ours, theirs] = ["RCC", "CCC"].map(|kinds| {
        let lab = Lab::up(&format!("print{kinds}"), kinds);
        lab.start_all();
        lab.until_quorum(&[1, 2, 3], true);
        if lab.kind(1) == Kind::Ringwright {
            // First, so that the comparison shows that they left no trace.
            kill_clients(&lab, killed);
        }
        let outputs = commands.iter().map(|command| printed(&lab, command));
        let mut outputs: Vec<_> = outputs.collect();
        outputs.extend(group_lists(&lab, member));
        lab.assert_healthy();
        if lab.kind(1) == Kind::Ringwright {
            restart_with_sockets(&lab);
            let cpg = TOOLS.len() + LIBRARIES.iter().position(|name| *name == "cpg").unwrap();
            assert_eq!(printed(&lab, &commands[cpg]), outputs[cpg]);
        }
        outputs
    });
    commands.extend(CPGTOOL.map(<[_]>::to_vec));
    let mut differences = String::new();
    for ((command, ours), theirs) in commands.iter().zip(&ours).zip(&theirs) {
        assert!(
            !theirs.ends_with("status: 124"),
            "{command:?} hangs:\n{theirs}"
        );
        if ours != theirs {
            let missing = theirs.lines().filter(|line| !ours.contains(line));
            let other = ours.lines().filter(|line| !theirs.contains(line));
            let (missing, other): (Vec<_>, Vec<_>) = (missing.collect(), other.collect());
            writeln!(
                differences,
                "{command:?}\ncorosync: {missing:#?}\nours: {other:#?}"
            )
            .unwrap();
        }
    }
    assert!(differences.is_empty(), "{differences}");
}

#[test]
#[ignore = "needs root and network namespaces"]
fn calls_during_a_synchronisation_get_corosync_answers() {
    let program = compile("syncing");
    assert_same_answers_during_synchronisation(&[&program.path]);
    assert_same_answers_during_synchronisation(&[&program.path, "shutdown"]);
}

fn assert_same_answers_during_synchronisation(command: &[&str]) {
    let [ours, theirs] = ["RC", "CC"].map(|kinds| {
        let lab = Lab::up(&format!("sync{kinds}"), kinds);
        let conf =
            lab.conf("device {\nmodel: net\nvotes: 1\ntimeout: 600000\nsync_timeout: 600000\n}\n");
        let until_printed = |text: &str| {
            lab.until(text, || {
                std::fs::read_to_string(lab.dir(1).join("client.log"))
                    .ok()
                    .filter(|it| it.contains(text))
            })
        };
        lab.hosts().for_each(|host| lab.configure(host, &conf));
        lab.start(1);
        lab.until_ring(&[1]);
        lab.launch(1, "client", command);
        until_printed("waiting for node 2");
        lab.start(2);
        until_printed("done")
    });
    // ringwright changes no votes while the members exchange them, so it gives these two answers
    // later.
    let theirs = theirs.replace("at once votequorum_set", "afterwards votequorum_set");
    assert!(ours == theirs, "ours:\n{ours}\ncorosync:\n{theirs}");
}

#[test]
#[ignore = "needs root and network namespaces"]
fn a_program_that_sends_without_reading_never_hangs() {
    let program = compile("bulk");
    let lab = Lab::up("bulk", "RR");
    lab.start_all();
    lab.until_quorum(&[1, 2], true);
    let output = lab.exec(1, &["timeout", "120", &program.path]);
    assert!(output.status.success(), "{output:?}\n{}", lab.log(1));
}

#[test]
#[ignore = "needs root and network namespaces"]
fn a_join_only_interrupts_a_message_that_is_too_large_to_keep() {
    let program = compile("interrupted");
    let lab = Lab::up("parts", "RR");
    lab.start_all();
    lab.until_quorum(&[1, 2], true);
    let output = lab.exec(1, &["timeout", "120", &program.path]);
    assert!(output.status.success(), "{output:?}\n{}", lab.log(1));
}

/// A node that is left alone delivers its whole backlog at once, right after the change of its
/// ring.
#[test]
#[ignore = "needs root and network namespaces"]
fn a_program_gets_all_of_a_backlog_after_a_cut() {
    let program = compile("backlog");
    let lab = Lab::up("backlog", "RR");
    lab.start_all();
    lab.until_quorum(&[1, 2], true);
    let mut child = lab.piped(1, &["timeout", "60", &program.path]);
    child.stdout.take().unwrap().read_exact(&mut [0]).unwrap();
    lab.cut(2);
    drop(child.stdin.take());
    assert!(child.wait().unwrap().success(), "{}", lab.log(1));
}

/// A quorum device on host 3 that has a vote for all nodes but one.
const LAST_MAN: &str = " device {\n  model: net\n  net {\n   host: 192.168.56.4\n   algorithm: lms\n   tls: off\n  }\n }\n";
/// A quorum device for two nodes, on host 3.
const FIFTY_FIFTY: &str = " device {\n  model: net\n  votes: 1\n  net {\n   host: 192.168.56.4\n   algorithm: ffsplit\n   tls: off\n  }\n }\n";

#[test]
#[ignore = "needs root and network namespaces"]
fn a_quorum_device_keeps_the_last_node_quorate() {
    let lab = Lab::up("device", "RRR");
    for host in [1, 2] {
        lab.configure(host, &Lab::conf_of([1, 2], FIFTY_FIFTY));
        lab.start(host);
    }
    std::fs::create_dir_all(lab.dir(3).join("etc/qnetd")).unwrap();
    lab.launch(3, "qnetd", &["corosync-qnetd", "-f", "-s", "off"]);
    lab.until_quorum(&[1, 2], true);
    let votes = |host, votes: &str| {
        lab.until(&format!("n{host} has {votes} votes"), || {
            let state = printed_on(&lab, host, &["corosync-quorumtool", "-s"]);
            state
                .contains(&format!("Total votes:      {votes}\n"))
                .then_some(())
        });
    };
    for host in [1, 2] {
        lab.launch(host, "device", &["corosync-qdevice", "-f"]);
    }
    votes(1, "3");
    votes(2, "3");
    lab.stop(2, "KILL");
    votes(1, "2");
    let left = lab.view(1).unwrap();
    assert!(left.quorate, "{left:?}");

    // With `lms`, even one of three nodes is enough, and it needn't be the lowest.
    lab.end(1, "device", "TERM");
    lab.end(2, "device", "KILL");
    lab.stop(1, "TERM");
    for host in lab.hosts() {
        lab.configure(host, &lab.conf(LAST_MAN));
        lab.start(host);
    }
    lab.until_quorum(&[1, 2, 3], true);
    for host in [1, 2, 3] {
        lab.launch(host, "device", &["corosync-qdevice", "-f"]);
    }
    lab.hosts().for_each(|host| votes(host, "5"));
    lab.stop(1, "KILL");
    lab.stop(3, "KILL");
    votes(2, "3");
    let left = lab.view(2).unwrap();
    assert!(left.quorate, "{left:?}");
}

#[test]
#[ignore = "needs root and network namespaces"]
fn monitoring_tools_work_with_ringwright() {
    let lab = Lab::up("watchers", "RRR");
    lab.start_all();
    lab.until_quorum(&[1, 2, 3], true);
    lab.launch(
        1,
        "notifyd",
        &["stdbuf", "-oL", "corosync-notifyd", "-f", "-o"],
    );
    lab.launch(1, "exporter", &["ha_cluster_exporter"]);
    lab.launch(1, "sbd", &["sbd", "-w", "/dev/null", "-n", "n1", "watch"]);
    let log = |name: &str| std::fs::read_to_string(lab.dir(1).join(name)).unwrap_or_default();
    lab.until("notifyd is running", || {
        log("notifyd.log").contains("now quorate").then_some(())
    });
    let halted = lab.exec(3, &["corosync-cfgtool", "-H"]);
    assert!(halted.status.success(), "{halted:?}");
    lab.until("notifyd reports the node that left", || {
        log("notifyd.log")
            .contains("ip:192.168.56.4 left")
            .then_some(())
    });
    lab.until("the exporter counts two votes", || {
        let metrics = printed_on(&lab, 1, &["curl", "--silent", "localhost:9664/metrics"]);
        let votes = "ha_cluster_corosync_quorum_votes{type=\"total_votes\"} 2";
        metrics.contains(votes).then_some(())
    });
    lab.until("sbd watches the cluster", || {
        let groups = printed_on(&lab, 1, &["corosync-cpgtool"]);
        groups.contains("sbd:cluster").then_some(())
    });
    lab.exec(1, &["corosync-cfgtool", "-k", "2"]);
    lab.until_ring(&[1]);
}

/// Pacemaker's initial configuration: an address, and a fence device that only pretends to work.
const CIB: &str = r#"<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.7" epoch="1" num_updates="0" admin_epoch="0">
<configuration><crm_config><cluster_property_set id="o">
<nvpair id="o1" name="dc-deadtime" value="2s"/><nvpair id="o2" name="stonith-enabled" value="true"/>
</cluster_property_set></crm_config><nodes/><resources>
<primitive id="ClusterIP" class="ocf" provider="heartbeat" type="IPaddr2"><instance_attributes id="p">
<nvpair id="p1" name="ip" value="192.168.56.56"/><nvpair id="p2" name="cidr_netmask" value="24"/></instance_attributes>
<operations><op id="m" name="monitor" interval="1s"/></operations></primitive>
<primitive id="power" class="stonith" type="fence_dummy"/>
</resources><constraints><rsc_location id="l" rsc="ClusterIP" node="n1" score="10"/></constraints></configuration><status/></cib>"#;

/// Starts Pacemaker on a host with a configuration of its own.
fn start_pacemaker(lab: &Lab, host: usize) {
    let file = lab.dir(host).join("pcmk/cib/cib.xml");
    std::fs::write(&file, CIB).unwrap_or_else(|error| panic!("{}: {error}", file.display()));
    // The checksum of an earlier run would make Pacemaker reject the file.
    let _ = std::fs::remove_file(file.with_extension("xml.sig"));
    let owned = lab.exec(
        host,
        &[
            "chown",
            "hacluster:haclient",
            "/var/lib/pacemaker/cib/cib.xml",
        ],
    );
    assert!(owned.status.success(), "{owned:?}");
    lab.launch(host, "pacemaker", &["pacemakerd", "-f"]);
}

/// Waits until a host has the address, and Pacemaker on `asked` shows these nodes.
fn until_placed(lab: &Lab, asked: usize, host: usize, online: &str) {
    lab.until(&format!("the address is on n{host}"), || {
        let status = lab.exec(asked, &["crm_mon", "-1"]);
        let status = String::from_utf8_lossy(&status.stdout).into_owned();
        let started = format!("Started n{host}");
        let addresses = lab.exec(host, &["ip", "-brief", "address"]);
        let has_it = String::from_utf8_lossy(&addresses.stdout).contains("192.168.56.56/");
        (status.contains(&started) && status.contains(online) && has_it).then_some(())
    });
}

/// Checks that another host has the address: it refuses a connection, where silence would be a
/// timeout.
fn assert_answers(lab: &Lab, host: usize) {
    let connect = [
        "timeout",
        "20",
        "bash",
        "-c",
        "LC_ALL=C; : </dev/tcp/192.168.56.56/9",
    ];
    let output = lab.exec(host, &connect);
    let error = String::from_utf8_lossy(&output.stderr);
    assert!(error.contains("Connection refused"), "{output:?}");
}

fn stop_pacemaker(lab: &Lab, host: usize) {
    lab.end(host, "pacemaker", "TERM");
    lab.until("Pacemaker has stopped", || {
        let running = lab.shell(host, "ps -e -o comm=");
        (!running.contains("pacemaker")).then_some(())
    });
}

/// Stops Pacemaker on a host, replaces the cluster daemon, and starts Pacemaker again. The address
/// answers after each step.
fn replace_daemon(lab: &Lab, host: usize, daemon: &[&str]) {
    stop_pacemaker(lab, host);
    assert_answers(lab, host);
    lab.end(host, "daemon", "TERM");
    assert_answers(lab, host);
    lab.launch(host, "daemon", daemon);
    let others = lab.hosts().collect::<Vec<_>>();
    lab.until("a ring", || {
        let state = printed_on(lab, host, &["corosync-quorumtool", "-s"]);
        let nodes = format!("Nodes:            {}\n", others.len());
        state.contains(&nodes).then_some(())
    });
    assert_answers(lab, host);
    lab.launch(host, "pacemaker", &["pacemakerd", "-f"]);
    lab.until("all nodes are online", || {
        let status = printed_on(lab, host, &["crm_mon", "-1"]);
        status.contains("Online: [ n1 n2 n3 ]").then_some(())
    });
}

/// Changes the cluster with `pcs` and with `crm`, and sees each change with the other.
fn use_pcs_and_crm(lab: &Lab) {
    let shows = |host, command, text| {
        let output = lab.shell(host, command);
        assert!(output.contains(text), "{command}: {output}");
    };
    lab.shell(1, "pcs resource create extra ocf:pacemaker:Dummy");
    lab.shell(2, "crm resource move ClusterIP n2");
    until_placed(lab, 1, 2, "Online: [ n1 n2 n3 ]");
    shows(2, "crm status", "* extra\t(ocf:pacemaker:Dummy):");
    shows(1, "pcs status", "IPaddr2):\t Started n2");
    shows(1, "pcs quorum status", "Total votes:      3");
}

#[test]
#[ignore = "needs root and network namespaces"]
fn pacemaker_runs_an_address_and_survives_the_daemon() {
    let lab = Lab::up("pacemaker", "RRC");
    lab.start_all();
    lab.until_quorum(&[1, 2, 3], true);
    lab.hosts().for_each(|host| start_pacemaker(&lab, host));
    until_placed(&lab, 1, 1, "Online: [ n1 n2 n3 ]");
    // Ringwright's own resource manager stays inactive.
    let ours = ringwright_testbed::RINGWRIGHT;
    let own = lab.exec(2, &[ours, "resource", "create", "x", "ocf:pacemaker:Dummy"]);
    let why = String::from_utf8_lossy(&own.stderr).into_owned();
    assert!(why.contains("Pacemaker runs in this cluster"), "{why}");
    let status = printed_on(&lab, 2, &[ours, "status"]);
    assert!(
        status.contains("Resources: managed by Pacemaker"),
        "{status}"
    );
    // The other nodes fence host 1 and take over the address. With a new daemon, its Pacemaker
    // rejoins.
    assert_eq!(lab.kind(1), Kind::Ringwright);
    lab.stop(1, "KILL");
    until_placed(&lab, 2, 2, "OFFLINE: [ n1 ]");
    let history = lab.exec(2, &["stonith_admin", "--history", "n1"]);
    let history = String::from_utf8_lossy(&history.stdout).into_owned();
    assert!(history.contains("n1"), "{history}");
    lab.start(1);
    until_placed(&lab, 1, 1, "Online: [ n1 n2 n3 ]");
    use_pcs_and_crm(&lab);
    lab.assert_healthy();
}

#[test]
#[ignore = "needs root and network namespaces"]
fn a_running_cluster_migrates_from_corosync_and_back() {
    let lab = Lab::up("change", "CCC");
    lab.start_all();
    lab.until_quorum(&[1, 2, 3], true);
    lab.hosts().for_each(|host| start_pacemaker(&lab, host));
    until_placed(&lab, 1, 1, "Online: [ n1 n2 n3 ]");
    let ours = ringwright_stack();
    for daemon in [&ours[..], &["corosync", "-f"]] {
        for host in lab.hosts() {
            replace_daemon(&lab, host, daemon);
            until_placed(&lab, 1, 1, "Online: [ n1 n2 n3 ]");
        }
    }
}

/// More cases, only run by `cargo xtask lab`.
mod matrix {
    use ringwright_testbed::RINGWRIGHT;

    use super::*;

    /// Follows docs/operating/node.md.
    #[test]
    #[ignore = "needs root and network namespaces"]
    fn the_configuration_moves_between_both_managers() {
        let lab = Lab::up("managers", "RR");
        lab.start_all();
        lab.until_quorum(&[1, 2], true);
        let ours = |command: &str| lab.shell(1, &format!("{RINGWRIGHT} {command}"));
        let until_address = |is_there| {
            lab.until(&format!("the address is on n1: {is_there}"), || {
                let addresses = lab.shell(1, "ip -brief address");
                (addresses.contains("192.168.56.56/") == is_there).then_some(())
            });
        };
        ours("property set stonith-enabled=false dc-deadtime=2s --force");
        ours("resource create ClusterIP ocf:heartbeat:IPaddr2 ip=192.168.56.56 cidr_netmask=24");
        ours("constraint location ClusterIP prefers n1");
        until_address(true);
        let resources = ours("resource config");

        start_pacemaker(&lab, 2);
        lab.until("Pacemaker is refused", || {
            let log = lab.log(2);
            log.contains("ringwright runs resources here").then_some(())
        });
        stop_pacemaker(&lab, 2);
        // After a fatal error, Pacemaker tries to take the daemon with it.
        lab.until_quorum(&[1, 2], true);

        ours("cib show > /run/cib.xml");
        ours("resource delete ClusterIP");
        until_address(false);
        lab.hosts().for_each(|host| start_pacemaker(&lab, host));
        lab.until("Pacemaker runs", || {
            let status = printed_on(&lab, 1, &["crm_mon", "-1"]);
            status.contains("Online: [ n1 n2 ]").then_some(())
        });
        lab.shell(
            1,
            "cibadmin --replace --scope configuration --xml-file /run/cib.xml",
        );
        until_placed(&lab, 1, 1, "Online: [ n1 n2 ]");

        lab.shell(1, "cibadmin --query > /run/cib.xml");
        lab.hosts().for_each(|host| stop_pacemaker(&lab, host));
        until_address(false);
        ours("cib replace /run/cib.xml");
        until_address(true);
        assert_eq!(ours("resource config"), resources);
    }
}
