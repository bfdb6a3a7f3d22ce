//! Nodes from a corosync.conf.

use ringwright_conf::Config;
use ringwright_runtime::Network;
use ringwright_runtime::from_conf::{ConfError, Settings, resolve, settings, unsupported};
use ringwright_totem::NodeId;

const NODES: &str = "nodelist {
  node {
    nodeid: 1
    name: one
    ring0_addr: 192.168.56.2
  }
  node {
    nodeid: 2
    ring0_addr: 192.168.56.3
    quorum_votes: 2
  }
}
";

/// A configuration with these keys in the section `totem`, followed by `rest`.
fn config(totem: &str, rest: &str) -> Config {
    let text = format!("totem {{\nversion: 2\n{totem}\n}}\n{rest}");
    ringwright_conf::parse("corosync.conf", text)
        .accepted()
        .unwrap()
}

fn udp(settings: &Settings) -> &ringwright_runtime::Udp {
    match &settings.transport {
        Network::Udp(udp) => udp,
        Network::Knet(_) => panic!("knet"),
    }
}

#[test]
fn udpu_listens_to_the_nodelist() {
    let quorum = "quorum {\nprovider: corosync_votequorum\n}\nsystem {\nstate_dir: /tmp/state\n}\n";
    let config = config(
        "transport: udpu\ntoken: 1000\nconfig_version: 7\nnetmtu: 1400",
        &format!("{NODES}{quorum}"),
    );
    let found = settings(&config, NodeId(2)).unwrap();
    assert_eq!(found.address.to_string(), "192.168.56.3");
    assert_eq!(found.state_dir.to_str(), Some("/tmp/state"));
    let transport = udp(&found);
    assert_eq!(transport.port, 5405);
    assert_eq!(transport.group, None);
    assert!(transport.block_unlisted);
    let addresses = transport.nodes.iter();
    let addresses: Vec<_> = addresses.map(|(id, ip)| format!("{id} {ip}")).collect();
    assert_eq!(addresses, ["1 192.168.56.2", "2 192.168.56.3"]);
    let node = found.node;
    assert_eq!(
        (node.me(), node.config_version(), node.net_mtu()),
        (NodeId(2), 7, 1310)
    );
    assert_eq!(node.timing().token().as_millis(), 1000);
    assert_eq!(node.nodes()[0].name, "one");
    assert_eq!(node.nodes()[1].address, "192.168.56.3");
    assert_eq!(
        node.quorum().unwrap().nodes,
        [(NodeId(1), 1), (NodeId(2), 2)]
    );
}

#[test]
fn votequorum_needs_a_provider() {
    let config = config("transport: udpu", NODES);
    assert_eq!(settings(&config, NodeId(1)).unwrap().node.quorum(), None);
}

#[test]
fn udp_sends_to_the_clusters_group() {
    let group = |totem: &str| {
        let config = config(&format!("transport: udp\n{totem}"), NODES);
        let group = udp(&settings(&config, NodeId(1)).unwrap()).group.unwrap();
        format!("{} ttl {}", group.address, group.ttl)
    };
    assert_eq!(group("cluster_name: wirelab"), "239.192.55.52 ttl 1");
    assert_eq!(
        group("interface {\nmcastaddr: 239.1.2.3\nttl: 5\n}"),
        "239.1.2.3 ttl 5"
    );
    assert_eq!(
        group("interface {\nbroadcast: yes\n}"),
        "255.255.255.255 ttl 1"
    );
}

#[test]
fn unsupported_options_are_refused() {
    let refused = |totem: &str| settings(&config(totem, NODES), NodeId(1)).unwrap_err();
    let sctp = "transport: knet
interface {
knet_transport: sctp
}";
    assert_eq!(refused(sctp), ConfError::Sctp(0));
    assert_eq!(
        refused(
            "transport: knet
knet_compression_model: bzip2"
        ),
        ConfError::Compression("bzip2".into())
    );
    assert_eq!(
        refused("transport: udpu\nnetmtu: 100"),
        ConfError::NetMtu(100)
    );
    assert_eq!(
        refused("transport: udpu\nnetmtu: 65508"),
        ConfError::NetMtu(65508)
    );
    let config = config("transport: udpu", NODES);
    assert_eq!(
        settings(&config, NodeId(9)).unwrap_err(),
        ConfError::NotListed(NodeId(9))
    );
}

#[test]
fn unsupported_options_are_found_before_resolving_names() {
    let nodes = NODES.replace("192.168.56.2", "one.example.org");
    let found = |totem: &str, rest: &str| unsupported(&config(totem, &format!("{nodes}{rest}")));
    assert_eq!(found("transport: udpu", ""), []);
    let ykd = "quorum {\nprovider: corosync_ykd\n}\n";
    let several = "interface {\nknet_transport: sctp\n}\nnetmtu: 100";
    assert_eq!(
        found(several, ykd),
        [ConfError::Sctp(0), ConfError::Ykd, ConfError::NetMtu(100)]
    );
    for key in ["quorum.allow_downscale", "quorum.expected_votes_tracking"] {
        let section = |value| format!("{}: {value}\n}}\n", key.replace('.', " {\n"));
        assert_eq!(found("", &section(0)), []);
        assert_eq!(found("", &section(2)), [ConfError::QuorumOption(key)]);
    }
    let nodes = NODES
        .replace("192.168.56", "fe80:")
        .replace(".3", ":3%eth0")
        .replace(".2", ":2%eth0");
    let config = config("transport: udpu", &nodes);
    assert_eq!(unsupported(&config), [ConfError::LinkLocal("one".into())]);
    assert!(settings(&config, NodeId(1)).is_err());
}

#[tokio::test]
async fn names_are_resolved_by_the_system() {
    let nodes = NODES.replace("192.168.56.2", "localhost");
    let mut config = config("transport: udpu\nip_version: ipv4", &nodes);
    let unresolved = settings(&config, NodeId(1)).unwrap_err();
    assert_eq!(unresolved, ConfError::Unresolved("one".into()));
    resolve(&mut config).await.unwrap();
    assert!(settings(&config, NodeId(1)).unwrap().address.is_loopback());
}

#[tokio::test]
async fn an_unknown_host_name_is_refused_with_its_position() {
    let nodes = NODES.replace("192.168.56.3", "nobody.invalid");
    let mut config = config("transport: udpu", &nodes);
    let refused = resolve(&mut config).await.unwrap_err().to_string();
    assert!(
        refused.contains("nobody.invalid") && refused.starts_with("corosync.conf:"),
        "{refused}"
    );
}

#[tokio::test]
async fn knet_has_an_address_for_each_link_and_a_key() {
    let nodes = NODES
        .replace("nodeid: 2", "nodeid: 2\nname: two")
        .replace(
            "ring0_addr: 192.168.56.3",
            "ring0_addr: 192.168.56.3
ring1_addr: 10.0.0.3",
        )
        .replace(
            "ring0_addr: 192.168.56.2",
            "ring0_addr: localhost
ring1_addr: localhost",
        );
    let key = tempfile::NamedTempFile::new().unwrap();
    let totem = format!(
        "ip_version: ipv4
secauth: on
keyfile: {}
interface {{
linknumber: 1
mcastport: 6000
}}",
        key.path().display()
    );
    let mut config = config(&totem, &nodes);
    resolve(&mut config).await.unwrap();
    let short = settings(&config, NodeId(2)).unwrap_err().to_string();
    assert!(
        short.contains("0 bytes") && short.contains("keygen"),
        "{short}"
    );
    std::fs::write(key.path(), [7; 128]).unwrap();
    let own = |me| match settings(&config, NodeId(me)).unwrap().transport {
        Network::Knet(knet) => knet
            .own()
            .values()
            .map(ToString::to_string)
            .collect::<Vec<_>>(),
        Network::Udp(_) => panic!("udp"),
    };
    assert_eq!(own(1), ["127.0.0.1:5405", "127.0.0.1:6000"]);
    assert_eq!(own(2), ["192.168.56.3:5405", "10.0.0.3:6000"]);
    assert_eq!(settings(&config, NodeId(2)).unwrap().node.net_mtu(), 65446);
}

#[tokio::test]
async fn a_peer_takes_a_new_node_from_a_changed_file() {
    use crate::common::{LoopbackCluster, TIME_LIMIT, lacks_addresses};

    if lacks_addresses() {
        return;
    }
    let (cluster, directory) = (LoopbackCluster::of_test(47), tempfile::tempdir().unwrap());
    let conf = async |me, count| cluster.conf(directory.path(), me, count).await;
    let (mut first, _second) = (
        conf(1, 1).await.start().unwrap(),
        conf(2, 2).await.start().unwrap(),
    );
    let mut members = first.node().watch_members();
    first.reconfigure(conf(2, 2).await).await.unwrap_err();
    first.reconfigure(conf(1, 2).await).await.unwrap();
    let joined = members.wait_for(|members| members.is_quorate && members.present.len() == 2);
    tokio::time::timeout(TIME_LIMIT, joined)
        .await
        .unwrap()
        .unwrap();
}
