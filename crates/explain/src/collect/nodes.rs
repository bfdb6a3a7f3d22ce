//! Finds the nodes to collect from, and which of them is this machine.

use std::collections::BTreeSet;
use std::fs;
use std::net::{IpAddr, ToSocketAddrs, UdpSocket};

use ringwright_conf::term::{Failure, unusable};
use ringwright_conf::{Config, Node};

/// A machine to collect from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Target {
    /// The name of the machine's directory in the archive. This is the node's name, unless the
    /// nodelist gives the node no name.
    pub(crate) name: String,
    /// The names and addresses that `ssh` tries, in order. It is empty for this machine.
    pub(crate) destinations: Vec<String>,
}

impl Target {
    /// Returns the target for another node; `None` if it has no usable name or address.
    fn remote(node: &Node) -> Option<Self> {
        // The name comes first: it often leads through a management network, which works when the
        // cluster's network doesn't.
        let mut destinations: Vec<String> = Vec::new();
        for word in node.name.iter().chain(node.ring_addrs.values()) {
            if is_host_name(word) && !destinations.contains(word) {
                destinations.push(word.clone());
            }
        }
        Some(Self {
            name: destinations.first()?.clone(),
            destinations,
        })
    }
}

/// Returns true if a word may be a host's name or address. Only such words reach `ssh`, a shell or
/// a path, because they come from files that other machines have sent.
fn is_host_name(word: &str) -> bool {
    let is_allowed = |it: char| it.is_ascii_alphanumeric() || "._-:%".contains(it);
    word.starts_with(|it: char| it.is_ascii_alphanumeric() || it == ':')
        && word.chars().all(is_allowed)
}

/// Returns the `hosts` that the user has named, or else this machine and the other nodes of the
/// nodelist.
pub(crate) fn targets(config: &Config, hosts: &[String]) -> Result<Vec<Target>, Failure> {
    let mut targets: Vec<Target> = Vec::new();
    for host in hosts {
        let (user, name) = host.split_once('@').unwrap_or((host, host));
        if !is_host_name(user) || !is_host_name(name) {
            return Err(unusable(
                &host.escape_debug().to_string(),
                "this is no host name, address or USER@HOST",
            ));
        }
        if targets.iter().all(|it| it.name != name) {
            targets.push(Target {
                name: name.into(),
                destinations: vec![host.clone()],
            });
        }
    }
    if hosts.is_empty() {
        let hostname = fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
        let hostname = Some(hostname.trim())
            .filter(|it| is_host_name(it))
            .unwrap_or("this-node");
        let own = local_node(config, hostname).and_then(Target::remote);
        let name = own.map_or_else(|| hostname.to_owned(), |it| it.name);
        targets.push(Target {
            name,
            destinations: Vec::new(),
        });
        add_new(config, &[], &mut targets);
        if config.nodes.is_empty() {
            anstream::eprintln!(
                "corosync.conf lists no nodes. To reach the others, name all: `ringwright collect HOST...`"
            );
        }
    }
    Ok(targets)
}

/// Adds the nodes of `config` to `waiting`, unless they are there already or among `done`.
pub(crate) fn add_new(config: &Config, done: &[Target], waiting: &mut Vec<Target>) {
    for target in config.nodes.iter().filter_map(Target::remote) {
        if done
            .iter()
            .chain(&*waiting)
            .all(|it| it.name != target.name)
        {
            waiting.push(target);
        }
    }
}

/// Returns the address or name of each node on each link, as the nodelist has it.
pub(crate) fn addresses(config: &Config) -> Vec<&str> {
    // Without `ring0_addr`, corosync resolves the node's name.
    let all = config.nodes.iter().flat_map(|node| {
        node.ring_addrs
            .values()
            .chain(node.name.iter().filter(|_| node.ring_addrs.is_empty()))
    });
    all.map(String::as_str)
        .filter(|it| is_host_name(it))
        .collect()
}

/// Returns all host names in the nodelist: each node's `name`, and each `ringX_addr` that is a name
/// instead of an IP address.
pub(crate) fn names(config: &Config) -> BTreeSet<&str> {
    let all = config
        .nodes
        .iter()
        .flat_map(|node| node.name.iter().chain(node.ring_addrs.values()));
    all.map(String::as_str)
        .filter(|it| is_host_name(it) && it.parse::<IpAddr>().is_err())
        .collect()
}

/// Returns this machine's entry in the nodelist, found as corosync finds it.
fn local_node<'a>(config: &'a Config, hostname: &str) -> Option<&'a Node> {
    let with = |resolve: fn(&str) -> Vec<IpAddr>| {
        let all = addresses(config).into_iter().flat_map(resolve);
        config.local_node(
            hostname,
            &all.filter(|it| is_local(*it)).collect::<Vec<_>>(),
            resolve,
        )
    };
    // The resolver is only asked if nothing else helps, because it may be slow on a broken network.
    with(|text| text.parse().into_iter().collect()).or_else(|| {
        with(|text| {
            (text, 0)
                .to_socket_addrs()
                .into_iter()
                .flatten()
                .map(|it| it.ip())
                .collect()
        })
    })
}

/// Returns true if this machine has an address. The kernel then chooses it as the source for
/// packets to it; no packet is sent.
fn is_local(address: IpAddr) -> bool {
    let any = if address.is_ipv4() {
        "0.0.0.0:0"
    } else {
        "[::]:0"
    };
    let source = UdpSocket::bind(any).and_then(|socket| {
        socket.connect((address, 9))?;
        socket.local_addr()
    });
    source.is_ok_and(|it| it.ip() == address)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_names_and_addresses_reach_ssh_and_the_shell() {
        let node = |name: &str, address: &str| {
            format!("node {{\nname: {name}\nring0_addr: {address}\n}}\n")
        };
        let nodes = [
            node("n1", "fd00::1"),
            node("-v", "192.0.2.2"),
            node("../up", "two words"),
            node("n4", "n4"),
        ];
        let config =
            ringwright_conf::parse("", format!("nodelist {{\n{}}}\n", nodes.concat())).config;
        let mut found = Vec::new();
        add_new(&config, &[], &mut found);
        let found: Vec<_> = found.iter().map(|it| it.destinations.join(" ")).collect();
        assert_eq!(found, ["n1 fd00::1", "192.0.2.2", "n4"]);
        assert_eq!(addresses(&config), ["fd00::1", "192.0.2.2", "n4"]);
        assert!(targets(&config, &["-v".into()]).is_err());
        assert_eq!(
            targets(&config, &["admin@n2".into()]).unwrap()[0].name,
            "n2"
        );
    }
}
