//! The knet settings: meaning and defaults of the keys.

use std::net::IpAddr;
use std::time::Duration;

use ringwright_conf::{
    Cipher, CompressionModel, Config, Hash, Key, KeySource, Knet, LinkMode, LinkProtocol, parse,
};
use ringwright_totem::NodeId;

/// Returns a file for knet with these keys, and nodes with the same links.
fn file(totem: &str, nodes: usize, links: &[u32]) -> String {
    let node = |id: usize| {
        let links = links
            .iter()
            .map(|link| format!("ring{link}_addr: 10.0.{link}.{id}\n"));
        format!(
            "node {{\nnodeid: {id}\nname: n{id}\n{}}}\n",
            links.collect::<String>()
        )
    };
    let nodes: String = (1..=nodes).map(node).collect();
    format!("totem {{\nversion: 2\n{totem}\n}}\nnodelist {{\n{nodes}}}\n")
}

fn accepted(text: &str) -> Config {
    parse("test.conf", text)
        .accepted()
        .unwrap_or_else(|refused| panic!("{refused}"))
}

fn knet(totem: &str, nodes: usize, links: &[u32]) -> Knet {
    let config = accepted(&file(totem, nodes, links));
    config
        .knet(|_| Vec::new())
        .expect("addresses")
        .expect("knet")
}

fn ip(text: &str) -> IpAddr {
    text.parse().expect(text)
}

/// The timers are those of `runtime.config.totem.interface.N` in the cmap of corosync 3.1.7 with
/// the same file, priority and pong count are those that its libknet logged.
#[test]
fn timers_follow_from_the_token_as_in_corosync() {
    /// Number of the link, `knet_ping_interval`, `knet_ping_timeout`, priority, count of pongs.
    type Row = (u8, u64, u64, u8, u8);
    let zeros = "interface {\nknet_ping_timeout: 0\nknet_ping_interval: 0\nknet_pong_count: 0\nknet_ping_precision: 0\n\
                 knet_link_priority: 0\n}";
    let table: [(&str, usize, &[Row]); 7] = [
        ("", 3, &[(0, 912, 1825, 1, 2)]),
        ("", 2, &[(0, 750, 1500, 1, 2), (1, 750, 1500, 1, 2)]),
        ("", 2, &[(1, 750, 1500, 1, 2)]),
        (
            "token: 5000\ninterface {\nlinknumber: 1\nknet_pong_count: 3\nknet_link_priority: 7\n}",
            2,
            &[(0, 1250, 2500, 1, 2), (1, 833, 1666, 7, 3)],
        ),
        (
            "token: 5000\ninterface {\nknet_ping_timeout: 700\n}\ninterface {\nlinknumber: 1\nknet_ping_interval: 300\n}",
            2,
            &[(0, 1250, 700, 1, 2), (1, 300, 2500, 1, 2)],
        ),
        (zeros, 2, &[(0, 750, 1500, 1, 2)]),
        // libknet itself rejects this count.
        (
            "interface {\nknet_pong_count: 256\n}",
            2,
            &[(0, 5, 11, 1, 255)],
        ),
    ];
    for (totem, nodes, expected) in table {
        let numbers: Vec<u32> = expected.iter().map(|row| row.0.into()).collect();
        let links = knet(totem, nodes, &numbers).links;
        let found: Vec<Row> = links
            .iter()
            .map(|link| {
                let ms = |time: Duration| u64::try_from(time.as_millis()).expect("short");
                let (interval, timeout) = (ms(link.ping_interval), ms(link.ping_timeout));
                (
                    link.number,
                    interval,
                    timeout,
                    link.priority,
                    link.pong_count,
                )
            })
            .collect();
        assert_eq!(found, expected, "{totem}");
        assert!(links.iter().all(|link| link.ping_precision == 2048));
    }
}

#[test]
fn missing_keys_have_corosyncs_defaults() {
    let knet = knet("", 2, &[0, 1, 7]);
    let ports: Vec<u16> = knet.links.iter().map(|link| link.port).collect();
    assert_eq!(ports, [5405, 5406, 5412]);
    assert!(
        knet.links
            .iter()
            .all(|link| link.protocol == LinkProtocol::Udp)
    );
    let second = [ip("10.0.0.2"), ip("10.0.1.2"), ip("10.0.7.2")];
    assert_eq!(knet.nodes[&NodeId(2)], second);
    assert_eq!((knet.mode, knet.block_unlisted), (LinkMode::Passive, true));
    assert_eq!(
        (knet.crypto, knet.compression, knet.mtu),
        (None, None, None)
    );
    assert_eq!((knet.pmtud_interval.as_secs(), knet.net_mtu), (30, 65536));
}

#[test]
fn every_key_is_read() {
    let key = "k".repeat(127);
    let totem = format!(
        "crypto_cipher: aes128\ncrypto_hash: sha512\nkey: {key}\nlink_mode: rr\nblock_unlisted_ips: no\nknet_mtu: 1400\n\
         knet_pmtud_interval: 60\nnetmtu: 9000\nknet_compression_model: lzma\nknet_compression_level: -3\n\
         knet_compression_threshold: 500\ninterface {{\nlinknumber: 1\nmcastport: 5500\nknet_transport: sctp\n\
         knet_ping_precision: 9\n}}"
    );
    let knet = knet(&totem, 2, &[0, 1]);
    let crypto = knet.crypto.expect("encryption");
    assert_eq!((crypto.cipher, crypto.hash), (Cipher::Aes128, Hash::Sha512));
    let key = Key::new(format!("{key}\0").into_bytes());
    assert_eq!(crypto.key, KeySource::Text(key));
    assert_eq!(
        (knet.mode, knet.block_unlisted),
        (LinkMode::RoundRobin, false)
    );
    assert_eq!((knet.mtu, knet.pmtud_interval.as_secs()), (Some(1400), 60));
    let compression = knet.compression.expect("compression");
    assert_eq!(compression.model, CompressionModel::Lzma);
    assert_eq!((compression.level, compression.threshold), (-3, 500));
    let link = &knet.links[1];
    assert_eq!((link.port, link.protocol), (5500, LinkProtocol::Sctp));
    assert_eq!((link.ping_precision, knet.net_mtu), (9, 9000));
}

#[test]
fn names_are_looked_up_on_every_link() {
    let names = |ip_version: &str| {
        let text = file(ip_version, 2, &[0, 1]).replace("10.0.1.2", "two-b");
        accepted(&text)
    };
    let known = |name: &str| {
        assert_eq!(name, "two-b");
        vec![ip("10.0.1.22"), ip("fd00::22")]
    };
    let found = names("ip_version: ipv4").knet(known).expect("addresses");
    let nodes = found.expect("knet").nodes;
    assert_eq!(nodes[&NodeId(2)], [ip("10.0.0.2"), ip("10.0.1.22")]);
    let mixed = names("").knet(known).expect_err("IPv6 comes first");
    assert!(
        mixed.to_string().contains("fd00::22 is of another family"),
        "{mixed}"
    );
    let lost = names("").knet(|_| Vec::new()).expect_err("no address");
    let expected =
        "test.conf:16:13: error: `ring1_addr`: \"two-b\" has no address that `ip_version` allows";
    assert_eq!(lost.to_string(), expected);
}

#[test]
fn other_transports_have_no_knet_settings() {
    let config = accepted(&file("transport: udpu", 2, &[0]));
    assert_eq!(
        (config.links(), config.knet(|_| Vec::new())),
        (vec![], Ok(None))
    );
}
