//! `ringwright collect` and `ringwright explain` without arguments, through a real sshd on each
//! host.
//!
//! These tests also carry out each remedy that `explain` calls certain.

use std::fs;

use ringwright_testbed::{Kind, Lab, RINGWRIGHT, program};

use super::knet;

/// Starts sshd on these hosts, and lets host 1 log in with its system-wide configuration of ssh.
fn start_sshd(lab: &Lab, hosts: &[usize]) {
    let directory = lab.dir(1).display().to_string();
    let server = format!(
        "HostKey {directory}/key\nAuthorizedKeysFile {directory}/key.pub\nStrictModes no\nPidFile none\n"
    );
    let client = format!(
        "IdentityFile {directory}/key\nStrictHostKeyChecking no\nUserKnownHostsFile /dev/null\nLogLevel ERROR\n"
    );
    fs::write(lab.dir(1).join("server"), server).unwrap();
    fs::write(lab.dir(1).join("client"), client).unwrap();
    // The nodes' names aren't resolved, so `collect` has to fall back on their addresses.
    lab.shell(1, &format!("cd {directory}; ssh-keygen -q -t ed25519 -N '' -f key && mount --bind client /etc/ssh/ssh_config"));
    for &host in hosts {
        lab.shell(host, "mkdir -p /run/sshd");
        lab.launch(
            host,
            "sshd",
            &[
                "/usr/sbin/sshd",
                "-D",
                "-e",
                "-f",
                &format!("{directory}/server"),
            ],
        );
        lab.until("sshd listens", || {
            lab.output(host, "sshd").contains("listening").then_some(())
        });
    }
}

/// Runs `ringwright` on host 1, in its directory. Returns the standard error followed by the
/// standard output.
fn ringwright(lab: &Lab, arguments: &str) -> String {
    let line = format!(
        "cd {}; TMPDIR=$PWD {} {arguments} 2>&1",
        lab.dir(1).display(),
        program(RINGWRIGHT).display()
    );
    let output = lab.exec(1, &["sh", "-c", &line]);
    assert!(output.status.success(), "{output:?}");
    String::from_utf8_lossy(&output.stdout).into_owned()
}

#[test]
#[ignore = "runs real daemons and sshd in network namespaces"]
fn explain_collects_from_all_nodes_and_finds_the_firewall() {
    let lab = Lab::up("collect", "CRC");
    start_sshd(&lab, &[2, 3]);
    lab.start_all();
    lab.until_ring(&[1, 2, 3]);
    lab.shell(
        3,
        "iptables -w -A INPUT ! -i lo -p udp --dport 5405 -j DROP",
    );
    lab.until_ring(&[3]);
    let shown = ringwright(&lab, "explain");
    for part in [
        "Collected from 3 of 3 nodes",
        "Cause  The firewall of n3 blocks packets from all other nodes.",
        "Do     Let 5405/udp pass on n3, in its permanent rules too.\nSure   certain\n",
    ] {
        assert!(shown.contains(part), "{shown}");
    }
    lab.shell(3, "iptables -w -I INPUT -p udp --dport 5405 -j ACCEPT");
    lab.until_quorum(&[1, 2, 3], true);
}

/// Checks that `explain` is certain of a remedy, given the log of host 3 as the journal has it.
fn assert_remedy(lab: &Lab, remedy: &str) {
    let prefix = match lab.kind(3) {
        Kind::Corosync => "n3 corosync[7]: ",
        Kind::Ringwright => "n3 ringwrightd[7]: ",
    };
    let log = lab.log(3);
    let lines = log.lines().flat_map(|line| [prefix, line, "\n"]);
    fs::write(lab.dir(1).join("n3.log"), lines.collect::<String>()).unwrap();
    let shown = ringwright(lab, "explain n3.log");
    assert!(
        shown.contains(remedy) && shown.contains("Sure   certain\n"),
        "{shown}{log}"
    );
}

#[test]
#[ignore = "runs real daemons in network namespaces"]
fn a_node_without_a_key_joins_after_the_remedy() {
    for (kinds, remedy) in [
        (
            "RCC",
            "Copy another node's authkey to n3, and start corosync there.",
        ),
        (
            "RCR",
            "Copy another node's authkey to n3, and start the daemon there.",
        ),
    ] {
        let lab = knet::up("nokey", kinds);
        let key = |host| lab.dir(host).join("etc/authkey");
        fs::remove_file(key(3)).unwrap();
        lab.start_all();
        lab.wait(3, "daemon");
        assert_remedy(&lab, remedy);
        fs::copy(key(1), key(3)).unwrap();
        lab.start(3);
        lab.until_quorum(&[1, 2, 3], true);
    }
}

#[test]
#[ignore = "runs real daemons in network namespaces"]
fn a_link_has_its_new_address_after_the_remedy() {
    for kinds in ["RCC", "RCR"] {
        let lab = knet::up("readdress", kinds);
        lab.start_all();
        lab.until_quorum(&[1, 2, 3], true);
        lab.ip(2, "address add 192.168.56.77/24 dev eth0");
        for host in lab.hosts() {
            let conf = knet::conf(lab.hosts(), knet::ENCRYPTED);
            lab.configure(host, &conf.replace("192.168.56.3", "192.168.56.77"));
        }
        lab.exec(2, &["corosync-cfgtool", "-R"]);
        lab.until("the reload is refused", || {
            lab.log(3).contains("192.168.56.77").then_some(())
        });
        assert_remedy(
            &lab,
            "If the change is intended, restart corosync on one node after another.",
        );
        for host in lab.hosts() {
            lab.stop(host, "TERM");
            lab.start(host);
            lab.until_quorum(&[1, 2, 3], true);
        }
        lab.until("the link works", || {
            let links = lab.shell(3, "corosync-cfgtool -n");
            links
                .contains("192.168.56.77) enabled connected")
                .then_some(())
        });
    }
}

#[test]
#[ignore = "runs real daemons and sshd in network namespaces"]
fn the_archive_has_no_secrets_and_names_what_is_missing() {
    let lab = Lab::up("secrets", "CCC");
    // Host 3 has no sshd.
    start_sshd(&lab, &[2]);
    lab.start_all();
    lab.until_ring(&[1, 2, 3]);
    lab.configure(
        1,
        &lab.conf("").replace(
            " version: 2\n",
            &format!(" version: 2\n key: {}\n", "hunter2".repeat(20)),
        ),
    );
    lab.shell(2, "yes hunter2 | head -c 256 >/etc/corosync/authkey");
    lab.shell(2, "echo 'Dec 20 08:00:00 n2 fence_ipmilan[7]: error: login=admin passwd=hunter2' >/var/log/pacemaker/pacemaker.log");
    // Only host 2 knows that this word is a password, and only host 1 has logged it.
    lab.shell(2, r#"echo '<cib><nvpair name="passwd" value="myhunter2"/></cib>' >/var/lib/pacemaker/cib/cib.xml"#);
    lab.shell(1, "echo 'Dec 20 08:00:00 n1 agent[7]: error: myhunter2 is wrong' >/var/log/pacemaker/pacemaker.log");
    // The tools of a stopped daemon wait for ever.
    lab.signal(2, "STOP");
    let shown = ringwright(&lab, "collect --timeout 8 --output out.tar.gz");
    for part in [
        "n2: `corosync-quorumtool -s` was stopped at the time limit",
        "n3: not reached: ",
        "Collected from 2 of 3 nodes",
    ] {
        assert!(shown.contains(part), "{shown}");
    }
    let archive = lab.dir(1).join("out.tar.gz").display().to_string();
    assert_eq!(lab.shell(1, &format!("stat -c %a {archive}")), "600\n");
    let content = lab.shell(1, &format!("tar xzOf {archive}"));
    assert!(
        content.contains("login=admin passwd= (removed)")
            && content.contains("This node has key number 2"),
        "{content}"
    );
    assert!(!content.contains("hunter2"), "{content}");
    assert!(
        ringwright(&lab, "explain out.tar.gz").starts_with("Cause  The daemon of n2 was paused")
    );
}

#[test]
#[ignore = "runs real daemons in network namespaces"]
fn the_daemon_logs_packet_loss() {
    let lab = Lab::up("losslog", "RRR");
    lab.start_all();
    lab.until_ring(&[1, 2, 3]);
    lab.loss(3, 25);
    lab.until("a node reports the loss", || {
        lab.hosts()
            .any(|host| lab.log(host).contains("packets get lost or are late"))
            .then_some(())
    });
}
