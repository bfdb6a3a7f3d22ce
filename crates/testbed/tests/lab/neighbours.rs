//! A floating address beside the other programs of its host: firewalls, redirected ports, routes
//! and a routing daemon.

use ringwright_testbed::Lab;

use crate::addresses::prefers;
use crate::resources::{configure_at, place, until};

const IP: &str = "192.168.56.99";

/// A fixed lease, so that a busy machine doesn't change its length.
const LEASE: [(&str, &str); 1] = [("ringwright-lease", "4s")];

fn started(name: &str) -> Lab {
    let lab = Lab::up(name, "RRR");
    lab.start_all();
    lab.until_ring(&[1, 2, 3]);
    lab
}

/// Moves an address with these parameters to a host. Host 3 is kept free, to be the client.
fn place_on(lab: &Lab, host: usize, parameters: &[(&str, &str)]) {
    let pair = |(name, value): &(&str, &str)| {
        format!(r#"<nvpair id="{name}" name="{name}" value="{value}"/>"#)
    };
    let pairs: String = parameters.iter().map(pair).collect();
    let resource = format!(
        r#"<primitive id="address" class="ocf" provider="heartbeat" type="IPaddr2"><instance_attributes id="p">{pairs}</instance_attributes></primitive>"#
    );
    let avoids = r#"<rsc_location id="client" rsc="address" node="n3" score="-INFINITY"/>"#;
    configure_at(
        lab,
        3,
        &LEASE,
        &resource,
        &(prefers("address", host) + avoids),
    );
    until(lab, 3, "placed", |status| {
        place(status, "address") == [format!("n{host}")]
    });
}

fn succeeds(lab: &Lab, host: usize, line: &str) -> bool {
    lab.exec(host, &["sh", "-c", line]).status.success()
}

fn has(lab: &Lab, host: usize, ip: &str) -> bool {
    lab.ip(host, "address show").contains(&format!(" {ip}/"))
}

/// Waits until host 1's address has a long lifetime, as it has while its guard runs.
fn until_guarded(lab: &Lab) {
    let is_long = "ip -o address | grep -q 'valid_lft [3-5][0-9]sec'";
    lab.until("a guard", || succeeds(lab, 1, is_long).then_some(()));
}

/// Waits until host 1 has renewed its lease this often. Each renewal of an IPv4 address is two
/// packets.
fn until_renewed(lab: &Lab, count: u64) {
    let packets = || -> u64 {
        let counted = lab.shell(1, "awk '/lo:/ {print $3}' /proc/net/dev");
        counted.trim().parse().unwrap()
    };
    let enough = packets() + count * 2;
    lab.until("renewals", || (packets() >= enough).then_some(()));
}

#[test]
#[ignore = "runs real daemons in network namespaces"]
fn an_idle_holder_changes_nothing_and_needs_no_new_descriptor() {
    let lab = started("quiet");
    place_on(&lab, 1, &[("ip", IP)]);
    until_guarded(&lab);
    until_renewed(&lab, 4);
    lab.launch(1, "filter", &["stdbuf", "-oL", "nft", "monitor"]);
    lab.launch(1, "addresses", &["ip", "-o", "monitor", "address"]);
    lab.shell(
        1,
        &format!("prlimit --nofile=3: --pid {}", lab.id_on_host(1, "daemon")),
    );
    until_renewed(&lab, 30);
    // The limits allow for a ticket or a lifetime that happens to be due.
    for (name, mark, most) in [("filter", "new generation", 3), ("addresses", IP, 1)] {
        let output = lab.output(1, name);
        assert!(output.matches(mark).count() <= most, "{output}");
    }
    lab.ip(1, &format!("address delete {IP}/24 dev eth0"));
    lab.until("put back", || has(&lab, 1, IP).then_some(()));
    assert!(lab.output(1, "addresses").contains("Deleted"));
    assert!(!lab.log(1).contains("the lease expired"), "{}", lab.log(1));
}

#[test]
#[ignore = "runs real daemons in network namespaces"]
fn an_address_goes_with_its_lease_although_the_daemon_and_the_rules_are_gone() {
    for signal in ["STOP", "KILL"] {
        let lab = started("guard");
        place_on(&lab, 1, &[("ip", IP)]);
        until_guarded(&lab);
        lab.signal(1, signal);
        lab.shell(1, "nft flush ruleset");
        // The next holder probes for other owners, and a failed start would show.
        let status = until(&lab, 3, "moved", |status| {
            place(status, "address") == ["n2"]
        });
        assert!(!has(&lab, 1, IP), "{signal}: {status:#}");
    }
}

#[test]
#[ignore = "runs real daemons in network namespaces"]
fn an_address_leaves_routes_and_rules_as_they_were() {
    let lab = started("trace");
    for host in lab.hosts() {
        let lifetime = "valid_lft 86400 preferred_lft 14400";
        lab.ip(
            host,
            &format!("address add fd00::{host}/64 dev eth0 nodad {lifetime}"),
        );
    }
    // Lifetimes are compared by their number of digits. The kernel gives a set its default size
    // once a rule adds to the set.
    let show = "(ip -6 route; ip -o address show scope global; nft list ruleset) | sed -E 's/[0-9]{5}sec/long/g; /size 65535/d'";
    let before = lab.shell(1, show);
    for ip in ["fd00::99", "fd01::99"] {
        let parameters = [("ip", ip), ("nic", "eth0"), ("cidr_netmask", "64")];
        place_on(&lab, 1, &parameters);
        until_guarded(&lab);
        lab.ip(1, &format!("route get {ip}9"));
        place_on(&lab, 2, &parameters);
        // The ticket is withdrawn a moment after the stop.
        lab.until("no ticket", || {
            (!succeeds(&lab, 1, "nft list ruleset | grep -q icmp")).then_some(())
        });
        assert_eq!(lab.shell(1, show), before);
    }
}

#[test]
#[ignore = "runs real daemons in network namespaces"]
fn a_redirected_port_answers_only_while_its_host_holds_the_address() {
    let lab = started("dnat");
    let redirect = format!(
        "iptables -t nat -A PREROUTING -d {IP} -p tcp --dport 7000 -j DNAT --to-destination 172.17.0.1:7001"
    );
    lab.shell(
        1,
        &format!("ip address add 172.17.0.1/32 dev lo; {redirect}"),
    );
    lab.launch(1, "server", &["python3", "-m", "http.server", "7001"]);
    // The client misses all announcements.
    let mac = lab.shell(1, "ip -br link show eth0 | awk '{print $3}'");
    lab.ip(
        3,
        &format!(
            "neighbour replace {IP} dev eth0 lladdr {} nud permanent",
            mac.trim()
        ),
    );
    let answers = || {
        succeeds(
            &lab,
            3,
            &format!("curl --silent --noproxy '*' --max-time 1 {IP}:7000"),
        )
    };
    place_on(&lab, 1, &[("ip", IP)]);
    lab.until("an answer", || answers().then_some(()));
    place_on(&lab, 2, &[("ip", IP)]);
    assert!(!answers(), "after a move");
    lab.shell(
        1,
        "nft list ruleset >/run/saved; (echo flush ruleset; cat /run/saved) | nft --check --file -",
    );
    place_on(&lab, 1, &[("ip", IP)]);
    lab.until("an answer again", || answers().then_some(()));
    until_guarded(&lab);
    lab.shell(1, "nft delete table inet ringwright_left");
    lab.signal(1, "STOP");
    until(&lab, 3, "moved", |status| {
        place(status, "address") == ["n2"]
    });
    assert!(!answers(), "after the revocation");
    let is_forgotten = format!("! nft list set inet ringwright floating | grep -q {IP}");
    lab.until("removed", || succeeds(&lab, 1, &is_forgotten).then_some(()));
    assert!(!answers(), "after the removal");
}

#[test]
#[ignore = "runs real daemons in network namespaces"]
fn a_bgp_router_follows_an_address_on_loopback() {
    const ROUTED: &str = "203.0.113.1";
    let lab = started("bgp");
    let address = ringwright_testbed::address;
    let session = |from, to, rest: &str| {
        format!(
            "protocol bgp {{ local as 6500{from}; neighbor {} as 6500{to}; {rest} }}\n",
            address(to)
        )
    };
    let announces = format!(
        "connect delay time 1; connect retry time 1; ipv4 {{ import none; export where net = {ROUTED}/32; }};"
    );
    let learns = "passive; ipv4 { import all; export none; };";
    for host in [3, 1, 2] {
        let protocols = match host {
            3 => {
                "protocol kernel { ipv4 { export all; }; }\n".to_owned()
                    + &session(3, 1, learns)
                    + &session(3, 2, learns)
            }
            _ => {
                "protocol direct { ipv4; interface \"lo\"; }\n".to_owned()
                    + &session(host, 3, &announces)
            }
        };
        let conf = format!(
            "router id {}; protocol device {{}}\n{protocols}",
            address(host)
        );
        lab.shell(host, &format!("echo '{conf}' >/run/bird.conf"));
        lab.launch(
            host,
            "bird",
            &["bird", "-f", "-c", "/run/bird.conf", "-s", "/run/bird.ctl"],
        );
    }
    let until_reached_on = |host| {
        let line = format!(
            "ip route show {ROUTED} | grep -q 'via {} ' && ping -c 1 -W 1 {ROUTED}",
            address(host)
        );
        lab.until("reached", || succeeds(&lab, 3, &line).then_some(()));
    };
    place_on(
        &lab,
        1,
        &[("ip", ROUTED), ("nic", "lo"), ("cidr_netmask", "32")],
    );
    until_reached_on(1);
    until_guarded(&lab);
    // The router prefers host 1 for as long as that host announces the address.
    lab.signal(1, "KILL");
    until_reached_on(2);
}
