//! Builds the demo's configuration from the corosync.conf of a real bug report.
//!
//! The file is used as it is, except that each node gets a free port on 127.0.0.1 instead of its address.

use std::io::{self, Write};
use std::net::{Ipv4Addr, UdpSocket};

use ringwright_config::{Config, Diagnostic};

use crate::node::Settings;

/// The report's corosync.conf, unchanged.
const REPORT: &str = include_str!("corosync.conf");

/// The configuration and names of the three nodes.
pub(crate) struct Setup {
    /// The settings of each node, in nodelist order.
    pub(crate) nodes: Vec<Settings>,
    /// The name of each node.
    pub(crate) names: Vec<String>,
    /// The warnings about the file.
    findings: Vec<Diagnostic>,
    /// The token timeout.
    token_ms: u128,
}

impl Setup {
    pub(crate) fn new() -> io::Result<Self> {
        let parsed = ringwright_config::parse("corosync.conf", REPORT);
        let findings = parsed.diagnostics.clone();
        let config = parsed.accepted().map_err(io::Error::other)?;
        let names = config.nodes.iter().map(ringwright_config::Node::label);
        Ok(Self {
            nodes: settings(&config)?,
            names: names.collect(),
            token_ms: config.totem.timing.token().as_millis(),
            findings,
        })
    }

    /// Describes the demo that is about to run.
    pub(crate) fn introduce(&self, out: &mut dyn Write) -> io::Result<()> {
        let token_ms = self.token_ms;
        writeln!(
            out,
            "Three nodes on UDP ports of 127.0.0.1, with the corosync.conf of a real\n\
             report: token timeout {token_ms} ms. They send messages all the time, and all\n\
             receive them in the same order. ringwright's findings about the file:"
        )?;
        for finding in &self.findings {
            writeln!(out, "  {finding}")?;
        }
        Ok(())
    }
}

/// Returns the settings of each node, with a port that is free at the moment.
fn settings(config: &Config) -> io::Result<Vec<Settings>> {
    // The sockets stay open until all are bound, so that their ports differ.
    let (mut sockets, mut addresses) = (Vec::new(), Vec::new());
    for id in config.nodes.iter().filter_map(|node| node.id) {
        let socket = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0))?;
        addresses.push((id, socket.local_addr()?));
        sockets.push(socket);
    }
    let ids: Vec<_> = addresses.iter().map(|(id, _)| *id).collect();
    let node = |&(me, _): &(_, _)| Settings {
        config: ringwright_totem::Config::new(me, &ids)
            .with_timing(config.totem.timing.clone())
            .with_config_version(config.totem.config_version)
            .with_quorum(Some(config.quorum_options())),
        addresses: addresses.clone(),
    };
    Ok(addresses.iter().map(node).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_reports_findings_include_two_node() {
        let setup = Setup::new().expect("three free ports");
        assert_eq!(setup.names, ["primary", "secondary", "terciary"]);
        assert_eq!(setup.nodes.len(), 3);
        let mut text = Vec::new();
        setup.introduce(&mut text).unwrap();
        let text = String::from_utf8(text).unwrap();
        assert!(text.contains("two_node is switched off"), "{text}");
        assert!(text.contains("broadcast"), "{text}");
    }
}
