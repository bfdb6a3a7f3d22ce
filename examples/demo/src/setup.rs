//! Builds the demo's configuration from the corosync.conf of a real bug report.
//!
//! The file is used as it is, except that its network and port are replaced by free loopback addresses on this machine.

use std::io::{self, Write};
use std::net::{IpAddr, Ipv4Addr, SocketAddr, UdpSocket};

use ringwright_config::{Config, Diagnostic};

use crate::node::Settings;

/// The report's corosync.conf, unchanged.
const REPORT: &str = include_str!("corosync.conf");
/// The network in that file, which is replaced.
const NETWORK: &str = "192.168.56.";
/// The port in that file, which is replaced.
const PORT: &str = "mcastport: 5405";
/// Maximum number of attempts to find a port, in case another process takes one of the three in the meantime.
const PORT_ATTEMPTS: usize = 64;

/// The configuration and names of the three nodes.
pub(crate) struct Setup {
    /// The settings of each node, in nodelist order.
    pub(crate) nodes: Vec<Settings>,
    /// The name of each node.
    pub(crate) names: Vec<String>,
    /// The warnings about the file.
    findings: Vec<Diagnostic>,
    /// The first three bytes of the nodes' addresses, such as `127.1.2.`.
    network: String,
    /// The UDP port of all nodes.
    port: u16,
    /// The token timeout.
    token_ms: u128,
}

impl Setup {
    pub(crate) fn new() -> io::Result<Self> {
        // Use a part of the loopback network that is unique to this process, so that several demos can run at once.
        let [_, _, high, low] = std::process::id().to_be_bytes();
        let network = format!("127.{}.{}.", high % 254 + 1, low);
        let port = free_port(&network).map_err(|error| {
            io::Error::other(format!("no free UDP port on {network}2 to 4: {error}"))
        })?;
        let text = REPORT
            .replace(NETWORK, &network)
            .replace(PORT, &format!("mcastport: {port}"));
        let parsed = ringwright_config::parse("corosync.conf", text);
        let findings = parsed.diagnostics.clone();
        let config = parsed.accepted().map_err(io::Error::other)?;
        let names = config.nodes.iter().map(ringwright_config::Node::label);
        Ok(Self {
            nodes: settings(&config, port),
            names: names.collect(),
            token_ms: config.totem.timing.token().as_millis(),
            findings,
            network,
            port,
        })
    }

    /// Describes the demo that is about to run.
    pub(crate) fn introduce(&self, out: &mut dyn Write) -> io::Result<()> {
        let (network, port, token_ms) = (&self.network, self.port, self.token_ms);
        writeln!(
            out,
            "Three nodes on {network}2 to 4, port {port}, with the corosync.conf of a real\n\
             report: token timeout {token_ms} ms. They send messages all the time, and all\n\
             receive them in the same order. ringwright's findings about the file:"
        )?;
        for finding in &self.findings {
            writeln!(out, "  {finding}")?;
        }
        Ok(())
    }
}

fn settings(config: &Config, port: u16) -> Vec<Settings> {
    let nodes = config
        .nodes
        .iter()
        .filter_map(|node| node.id.zip(node.address));
    let addresses: Vec<_> = nodes
        .map(|(id, address)| (id, SocketAddr::new(address, port)))
        .collect();
    let ids: Vec<_> = addresses.iter().map(|(id, _)| *id).collect();
    let node = |&(me, _): &(_, _)| Settings {
        config: ringwright_totem::Config::new(me, &ids)
            .with_timing(config.totem.timing.clone())
            .with_config_version(config.totem.config_version)
            .with_quorum(Some(config.quorum_options())),
        addresses: addresses.clone(),
    };
    addresses.iter().map(node).collect()
}

/// Returns a port that is currently free on all three addresses.
fn free_port(network: &str) -> io::Result<u16> {
    let address = |last: u8| {
        let address: Ipv4Addr = format!("{network}{last}")
            .parse()
            .map_err(io::Error::other)?;
        Ok::<_, io::Error>(IpAddr::V4(address))
    };
    let mut failed = io::Error::other("all ports are taken");
    for _ in 0..PORT_ATTEMPTS {
        let first = UdpSocket::bind((address(2)?, 0))?;
        let port = first.local_addr()?.port();
        let others = [3, 4].map(|last| UdpSocket::bind((address(last)?, port)));
        match others.into_iter().find_map(Result::err) {
            None => return Ok(port),
            Some(error) => failed = error,
        }
    }
    Err(failed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_reports_findings_include_two_node() {
        let setup = Setup::new().expect("three loopback addresses");
        assert_eq!(setup.names, ["primary", "secondary", "terciary"]);
        assert_eq!(setup.nodes.len(), 3);
        let mut text = Vec::new();
        setup.introduce(&mut text).unwrap();
        let text = String::from_utf8(text).unwrap();
        assert!(text.contains("two_node is switched off"), "{text}");
        assert!(text.contains("broadcast"), "{text}");
    }
}
