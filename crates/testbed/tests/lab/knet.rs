//! `transport: knet` with encryption and two links: corosync and ringwright in one ring, with
//! failing links and nodes.

use std::collections::BTreeMap;

use ringwright_testbed::{Kind, Lab, QUORUM_PLAIN, RINGWRIGHT, address};

use crate::client::{bursts_from_all, disturbed_messages, messages_in_the_same_order};
use crate::faults::assert_refusal_noticed;

/// Returns the configuration with two links; `totem` has the options for encryption.
pub(crate) fn conf(hosts: impl IntoIterator<Item = usize> + Clone, totem: &str) -> String {
    let mut text = Lab::conf_of(hosts.clone(), QUORUM_PLAIN);
    let crypto = format!("transport: knet\n {totem}");
    text = text.replace("transport: udpu", &crypto);
    for host in hosts {
        let first = format!("ring0_addr: {}\n", address(host));
        let second = format!("{first}  ring1_addr: {}\n", second(host));
        text = text.replace(&first, &second);
    }
    text
}

pub(crate) const ENCRYPTED: &str = "crypto_cipher: aes256\n crypto_hash: sha256";

fn second(host: usize) -> String {
    format!("10.0.1.{}", host + 1)
}

/// Gives every host this key.
fn share(lab: &Lab, key: u8) {
    for host in lab.hosts() {
        std::fs::write(lab.dir(host).join("etc/authkey"), [key; 256]).unwrap();
    }
}

pub(crate) fn up(name: &str, kinds: &str) -> Lab {
    let lab = Lab::up(name, kinds);
    share(&lab, 7);
    for host in lab.hosts() {
        lab.second_network(host, &format!("{}/24", second(host)));
        lab.configure(host, &conf(lab.hosts(), ENCRYPTED));
    }
    lab
}

/// Returns true if the host's tool succeeds in listing its links, and the list.
fn links(lab: &Lab, host: usize) -> (bool, String) {
    let command: &[&str] = match lab.kind(host) {
        Kind::Corosync => &["corosync-cfgtool", "-n"],
        Kind::Ringwright => &[RINGWRIGHT, "links"],
    };
    let output = lab.exec(host, command);
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    (output.status.success(), text)
}

/// Waits until a host has `count` working links.
fn until_links(lab: &Lab, host: usize, count: usize) {
    lab.until(&format!("{count} links of host {host}"), || {
        let (succeeded, text) = links(lab, host);
        let working = text.matches("enabled connected").count();
        if lab.kind(host) == Kind::Ringwright {
            let all = working == 2 * (lab.hosts().count() - 1);
            assert!(!text.contains("LINK") || succeeded == all, "{text}");
        }
        (working == count).then_some(())
    });
}

fn all_links(lab: &Lab) {
    lab.hosts().for_each(|host| until_links(lab, host, 4));
}

/// Fails links and daemon of host 1 in turn.
fn test_faults(name: &str, kinds: &str) {
    let lab = up(name, kinds);
    lab.start_all();
    lab.until_quorum(&[1, 2, 3], true);
    all_links(&lab);

    lab.cut(1);
    until_links(&lab, 1, 2);
    lab.until_quorum(&[1, 2, 3], true);

    lab.second_link(1, false);
    lab.until_quorum(&[2, 3], true);
    lab.until_quorum(&[1], false);
    lab.second_link(1, true);
    lab.until_quorum(&[1, 2, 3], true);
    lab.heal(1);
    all_links(&lab);

    for signal in ["KILL", "TERM"] {
        lab.stop(1, signal);
        lab.until_quorum(&[2, 3], true);
        assert_refusal_noticed(&lab, 1);
        lab.start(1);
        lab.until_quorum(&[1, 2, 3], true);
    }
    lab.assert_healthy();
}

#[test]
#[ignore = "runs real daemons in network namespaces"]
fn a_node_of_ours_among_corosync_nodes() {
    test_faults("knr", "RCC");
}

#[test]
#[ignore = "runs real daemons in network namespaces"]
fn a_corosync_node_among_ours() {
    test_faults("knc", "CRR");
}

#[test]
#[ignore = "runs real daemons in network namespaces"]
fn all_ciphers_and_hashes_interoperate() {
    let lab = up("kns", "RC");
    for totem in [
        "crypto_cipher: none\n crypto_hash: none",
        "crypto_cipher: none\n crypto_hash: sha512",
        "crypto_cipher: aes128\n crypto_hash: md5",
        "crypto_cipher: aes192\n crypto_hash: sha1\n link_mode: active",
        "crypto_cipher: aes256\n crypto_hash: sha384\n crypto_model: openssl\n link_mode: rr",
        "secauth: on\n knet_compression_model: zlib",
    ] {
        println!("{totem}");
        for host in lab.hosts() {
            lab.configure(host, &conf(lab.hosts(), totem));
        }
        lab.start_all();
        lab.until_quorum(&[1, 2], true);
        lab.hosts().for_each(|host| until_links(&lab, host, 2));
        lab.assert_healthy();
        lab.hosts().for_each(|host| lab.stop(host, "TERM"));
    }
}

/// Returns a host's statistics of knet and the ring: their values by name and type.
fn statistics(lab: &Lab, host: usize) -> BTreeMap<String, u64> {
    let text = lab.shell(host, "corosync-cmapctl -m stats stats.knet stats.srp");
    let entries = text.lines().filter_map(|line| line.split_once(" = "));
    let parse = |(key, value): (&str, &str)| (key.to_owned(), value.parse().unwrap());
    entries.map(parse).collect()
}

#[test]
#[ignore = "runs real daemons in network namespaces"]
fn statistics_have_all_keys_of_corosync() {
    let lab = up("knt", "RC");
    let totem =
        format!("{ENCRYPTED}\n knet_compression_model: zlib\n knet_compression_threshold: 1");
    for host in lab.hosts() {
        lab.configure(host, &conf(lab.hosts(), &totem));
    }
    lab.start_all();
    lab.until_quorum(&[1, 2], true);
    lab.hosts().for_each(|host| until_links(&lab, host, 2));
    let ours = statistics(&lab, 1);
    let theirs = statistics(&lab, 2).into_keys();
    // Each has one link to itself, and two to the other.
    let theirs = theirs.map(|key| key.replace("node1.link1", "node2.link1"));
    let missing: Vec<_> = theirs.filter(|key| !ours.contains_key(key)).collect();
    assert!(ours.len() > 100 && missing.is_empty(), "{missing:#?}");

    let grows = |key: &str| {
        lab.until(key, || (statistics(&lab, 1)[key] > ours[key]).then_some(()));
    };
    for counted in ["tx_crypt_byte_overhead", "rx_crypt_packets"] {
        grows(&format!("stats.knet.handle.{counted} (u64)"));
    }
    for work in ["tx_crypt", "rx_crypt", "rx_compress"] {
        let mean = format!("stats.knet.handle.{work}_time_ave (u64)");
        assert!(ours[&mean] > 0, "{mean}");
    }
    lab.shell(1, "iptables -A OUTPUT -o eth1 -p udp -j DROP");
    grows("stats.knet.node2.link1.tx_ping_errors (u32)");
    let errors = "stats.knet.node2.link0.tx_total_errors (u64)";
    assert_eq!(statistics(&lab, 1)[errors], ours[errors]);
}

/// The second link uses IPv6. Nodes start in descending order, the paths shrink and lose packets,
/// and one node gets a wrong key.
#[test]
#[ignore = "runs real daemons in network namespaces"]
fn a_ring_survives_bad_paths_and_a_wrong_key() {
    let lab = Lab::up("kn6", "RCR");
    share(&lab, 7);
    for host in lab.hosts() {
        let ipv6 = |text: String| text.replace("10.0.1.", "fd00:1::");
        lab.second_network(host, &format!("{}/64 nodad", ipv6(second(host))));
        let totem = format!("{ENCRYPTED}\n knet_pmtud_interval: 5");
        lab.configure(host, &ipv6(conf(lab.hosts(), &totem)));
    }
    for first in lab.hosts().rev() {
        lab.start(first);
        lab.until_ring(&(first..=3).collect::<Vec<_>>());
    }
    all_links(&lab);

    lower_mtu(&lab);
    lab.cut(1);
    until_links(&lab, 1, 2);
    until_links(&lab, 2, 3);
    bursts_from_all(&lab);
    lab.heal(1);
    all_links(&lab);

    std::fs::write(lab.dir(3).join("etc/authkey"), [8; 256]).unwrap();
    lab.stop(3, "TERM");
    lab.start(3);
    let complaints = || lab.log(1).matches("packets dropped on link").count();
    lab.until("the wrong key is logged", || {
        (complaints() > 0).then_some(())
    });
    lab.until_quorum(&[1, 2], true);
    lab.until_quorum(&[3], false);

    share(&lab, 7);
    lab.stop(3, "TERM");
    lab.hosts().for_each(|host| lab.loss(host, 10));
    lab.start(3);
    lab.until_quorum(&[1, 2, 3], true);
    lab.assert_healthy();
}

/// Lowers the MTU of all interfaces, and waits until every node has measured its paths again.
fn lower_mtu(lab: &Lab) {
    const MTU: u32 = 1300;
    for host in lab.hosts() {
        let set = format!("ip link set eth0 mtu {MTU} && ip link set eth1 mtu {MTU}");
        lab.shell(host, &set);
    }
    for host in lab.hosts() {
        lab.until("a smaller MTU", || {
            let (_, text) = links(lab, host);
            let mtus = text.split("mtu: ").skip(1);
            let mtus = mtus.filter_map(|rest| rest.split_whitespace().next()?.parse().ok());
            (mtus.filter(|mtu: &u32| *mtu < MTU).count() == 4).then_some(())
        });
    }
}

/// No random packet loss, as corosync's links would go down and it would leave the ring.
/// `RINGWRIGHT_ROUNDS` repeats the test.
#[test]
#[ignore = "runs real daemons in network namespaces"]
fn links_and_nodes_fail_under_load() {
    let lab = up("knl", "RCR");
    lab.start_all();
    let rounds = std::env::var("RINGWRIGHT_ROUNDS");
    let rounds: usize = rounds.map_or(1, |rounds| rounds.parse().unwrap());
    for round in 1..=rounds {
        println!("round {round}");
        all_links(&lab);
        disturbed_messages(&lab, &|sixteenths| match sixteenths {
            1 => change_key(&lab, round),
            2 => lab.cut(1),
            4 => lab.heal(1),
            5 => lab.second_link(2, false),
            7 => lab.second_link(2, true),
            9 => lab.stop(3, "KILL"),
            12 => lab.start(3),
            _ => {}
        });
    }
}

/// Changes the key for the `nth` time, by a reload on corosync and on ringwright in turn.
fn change_key(lab: &Lab, nth: usize) {
    share(lab, if nth.is_multiple_of(2) { 7 } else { 8 });
    reload(lab, 1 + nth % 2);
    until_rekeyed(lab, 1, nth);
}

fn until_rekeyed(lab: &Lab, host: usize, times: usize) {
    let line = "refusing packets with the old key";
    lab.until(line, || {
        (lab.log(host).matches(line).count() == times).then_some(())
    });
}

#[test]
#[ignore = "runs real daemons in network namespaces"]
fn keys_and_links_change_in_a_running_ring() {
    let lab = up("knk", "RCR");
    lab.start_all();
    lab.until_quorum(&[1, 2, 3], true);
    all_links(&lab);
    let before = lab.until_ring(&[1, 2, 3]).ring_id;
    share(&lab, 8);
    for (by, totem) in [
        (1, "crypto_cipher: aes128\n crypto_hash: sha512"),
        (2, ENCRYPTED),
    ] {
        for host in lab.hosts() {
            lab.configure(host, &conf(lab.hosts(), totem));
        }
        reload(&lab, by);
        for host in lab.of_kind(Kind::Ringwright) {
            until_rekeyed(&lab, host, by);
        }
        all_links(&lab);
    }
    // Removes the second link.
    for host in lab.hosts() {
        let text = conf(lab.hosts(), ENCRYPTED);
        let lines = text.lines().filter(|line| !line.contains("ring1_addr"));
        lab.configure(host, &lines.collect::<Vec<_>>().join("\n"));
    }
    reload(&lab, 1);
    lab.hosts().for_each(|host| until_listed(&lab, host, 2));
    for host in lab.hosts() {
        lab.configure(host, &conf(lab.hosts(), ENCRYPTED));
    }
    reload(&lab, 2);
    all_links(&lab);
    assert_eq!(
        lab.until_ring(&[1, 2, 3]).ring_id,
        before,
        "the ring didn't change"
    );
    lab.assert_healthy();
}

/// Waits until a host lists exactly `count` links, all of them up.
fn until_listed(lab: &Lab, host: usize, count: usize) {
    if lab.kind(host) == Kind::Ringwright {
        lab.until("the link is removed", || {
            let (succeeded, text) = links(lab, host);
            (succeeded && text.matches("LINK").count() == count).then_some(())
        });
    }
}

fn reload(lab: &Lab, by: usize) {
    let command: &[&str] = match lab.kind(by) {
        Kind::Corosync => &["corosync-cfgtool", "-R"],
        Kind::Ringwright => &[RINGWRIGHT, "reload"],
    };
    let output = lab.exec(by, command);
    assert!(output.status.success(), "{output:?}");
}

#[test]
#[ignore = "runs real daemons in network namespaces"]
fn programs_on_our_hosts_receive_all_messages() {
    let lab = up("knb", "RRR");
    lab.start_all();
    lab.until_quorum(&[1, 2, 3], true);
    bursts_from_all(&lab);
}

/// More cases, only run by `cargo xtask lab`.
mod matrix {
    use super::*;

    #[test]
    #[ignore = "runs real daemons in network namespaces"]
    fn messages_arrive_in_one_order_through_both() {
        messages_in_the_same_order(&up("knm", "RCR"));
    }
}
