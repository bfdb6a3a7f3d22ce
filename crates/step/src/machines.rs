//! Builds a simulated cluster from the corosync.conf files that a user supplies.
//!
//! `ringwright sim` and `ringwright explain` accept one file for all nodes, or one file per node.
//! [`Setup::from_files`] works out which file belongs to which machine.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use ringwright_conf::{Config, parse};
use ringwright_totem::NodeId;

use crate::implementation::Implementation;
use crate::setup::{Machine, Setup, SetupError};

/// A corosync.conf.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct File {
    /// The file's name, which may identify its owner.
    pub name: String,
    /// The file's content.
    pub text: String,
    /// A checksum of the authentication key that was found next to the file, if any.
    pub key: Option<u64>,
}

/// The reason why files don't describe a cluster.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FilesError {
    /// No file was given.
    #[error("no corosync.conf was given")]
    None,
    /// The files don't describe any machines.
    #[error("{0}")]
    Setup(SetupError),
    /// There is only one node, which can't split.
    #[error(
        "only one node, which cannot split: give the file that lists all nodes, or each node's own"
    )]
    OneNode,
    /// There are more files than nodes.
    #[error("{files} files for {nodes} nodes: give one file, or one for each node")]
    TooMany {
        /// The number of files.
        files: usize,
        /// The number of nodes in the longest nodelist.
        nodes: usize,
    },
    /// There are more nodes than [`NODES_MAX`].
    #[error("{0} nodes: at most {NODES_MAX} are simulated")]
    TooManyNodes(usize),
}

/// The maximum number of nodes; simulating every class of fault takes too long for more.
pub const NODES_MAX: usize = 32;

impl Setup {
    /// Creates the machines of a cluster from one file for all of them, or from several. A file
    /// belongs to the node whose address is its `bindnetaddr`, or whose name, address or id is part
    /// of the file's path, or else to the next node.
    ///
    /// The longest nodelist determines the machines. Names are not resolved, but get made-up
    /// addresses.
    pub fn from_files(files: &[File], implementation: Implementation) -> Result<Self, FilesError> {
        let configs: Vec<Config> = files
            .iter()
            .map(|file| parse(&file.name, file.text.as_str()).config)
            .collect();
        let longest = (0..files.len())
            .rev()
            .max_by_key(|&file| configs[file].nodes.len());
        let longest = longest.ok_or(FilesError::None)?;
        let hosts = BTreeMap::new();
        let mut setup = Self::from_conf(&files[longest].text, implementation, &hosts);
        if setup == Err(SetupError::NoNodes) && configs[longest].nodes.iter().any(has_typo) {
            setup = Ok(Self::default());
        }
        let mut setup = setup.map_err(FilesError::Setup)?;
        setup.add_mistyped(&configs, &files[longest].text, implementation);
        let nodes = setup.machines.len();
        if nodes == 1 {
            return Err(FilesError::OneNode);
        }
        if nodes > NODES_MAX {
            return Err(FilesError::TooManyNodes(nodes));
        }
        if files.len() > nodes {
            let files = files.len();
            return Err(FilesError::TooMany { files, nodes });
        }
        if files.len() > 1 {
            let keys: BTreeSet<u64> = files.iter().filter_map(|file| file.key).collect();
            for (node, file) in owners(&setup, files, &configs) {
                let machine = setup.machine(node);
                machine.conf = files[file].text.as_str().into();
                let own = keys.iter().position(|&key| Some(key) == files[file].key);
                machine.key = u32::try_from(own.unwrap_or(0)).ok();
            }
        }
        Ok(setup)
    }

    /// Adds the machines that were left out because their address has a typo in the longest
    /// nodelist. The address comes from another file that spells it correctly, or from dropping
    /// stray letters before its digits.
    fn add_mistyped(&mut self, configs: &[Config], text: &str, implementation: Implementation) {
        for node in configs.iter().flat_map(|config| &config.nodes) {
            let Some(id) = node.id.filter(|id| !self.machines.contains_key(id)) else {
                continue;
            };
            let written = node.ring0_addr().unwrap_or_default();
            let digits = written.trim_start_matches(|c: char| c.is_alphabetic());
            let Some(address) = node.address.or_else(|| digits.parse::<IpAddr>().ok()) else {
                continue;
            };
            // The same machine with another id is a conflict, not another machine.
            if self
                .machines
                .values()
                .any(|machine| machine.addresses.contains(&address))
            {
                continue;
            }
            let machine = Machine {
                conf: text.into(),
                hostname: node.label(),
                addresses: vec![address],
                other_addresses: Vec::new(),
                hosts: BTreeMap::new(),
                key: Some(0),
                implementation,
            };
            self.machines.insert(id, machine);
        }
    }
}

/// Returns true if a node has an id but no valid address.
fn has_typo(node: &ringwright_conf::Node) -> bool {
    node.id.is_some() && node.address.is_none()
}

/// A test of whether the file with the given index belongs to the given node and machine.
type Hint<'a> = dyn Fn(NodeId, &Machine, usize) -> bool + 'a;

/// Assigns files to nodes, and returns pairs of a node and the index of its file. The `bindnetaddr`
/// decides first, then the file's path. The remaining files go to the remaining nodes in order.
fn owners(setup: &Setup, files: &[File], configs: &[Config]) -> Vec<(NodeId, usize)> {
    let mut owners: Vec<(NodeId, usize)> = Vec::new();
    let signs: [&Hint<'_>; 2] = [
        &|_, machine, file| {
            let bind = configs[file].cmap.text("totem.interface.0.bindnetaddr");
            let bind = bind.or_else(|| configs[file].cmap.text("totem.interface.bindnetaddr"));
            let bind = bind.and_then(|text| text.parse::<IpAddr>().ok());
            bind.is_some_and(|bind| machine.addresses.contains(&bind))
        },
        &|node, machine, file| {
            let mut names = machine.addresses.iter().map(ToString::to_string);
            is_part(&machine.hostname, &files[file].name)
                || is_part(&node.to_string(), &files[file].name)
                || names.any(|name| is_part(&name, &files[file].name))
        },
    ];
    // A hint only counts if it matches exactly one file, and neither that file nor the node is
    // assigned yet.
    for sign in signs {
        for (&node, machine) in &setup.machines {
            let hits: Vec<usize> = (0..files.len())
                .filter(|&file| sign(node, machine, file))
                .collect();
            let taken = |known: &(NodeId, usize)| known.0 == node || hits.contains(&known.1);
            if let ([file], false) = (&hits[..], owners.iter().any(taken)) {
                owners.push((node, *file));
            }
        }
    }
    let free = (0..files.len()).filter(|file| !owners.iter().any(|(_, known)| known == file));
    let free: Vec<usize> = free.collect();
    let rest = setup.machines.keys().copied();
    let rest: Vec<NodeId> = rest
        .filter(|node| !owners.iter().any(|(known, _)| known == node))
        .collect();
    owners.extend(rest.into_iter().zip(free));
    owners
}

/// Returns true if a path contains a word that isn't part of a longer word or number.
fn is_part(word: &str, path: &str) -> bool {
    !word.is_empty()
        && path.match_indices(word).any(|(at, _)| {
            let before = path[..at].chars().next_back();
            let after = path[at + word.len()..].chars().next();
            let apart = |c: Option<char>| c.is_none_or(|c| !c.is_alphanumeric());
            let digit = word.starts_with(|c: char| c.is_ascii_digit());
            // `master1.conf` also belongs to node 1.
            (apart(before) || digit && before.is_some_and(char::is_alphabetic)) && apart(after)
        })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scenario::REPORT;

    fn file(name: &str, text: &str) -> File {
        let (name, text) = (name.into(), text.into());
        File {
            name,
            text,
            key: None,
        }
    }

    fn setup_from(files: &[File]) -> Setup {
        Setup::from_files(files, Implementation::Corosync3_1_7).expect("a cluster")
    }

    #[test]
    fn a_single_file_applies_to_all_machines() {
        let setup = setup_from(&[file("corosync.conf", REPORT)]);
        assert_eq!(setup.machines.len(), 3);
        assert!(
            setup
                .machines
                .values()
                .all(|machine| &*machine.conf == REPORT)
        );
    }

    #[test]
    fn files_are_matched_by_bindnetaddr_then_by_name() {
        let other = |address: &str| {
            REPORT.replace(
                "bindnetaddr: 192.168.56.2",
                &format!("bindnetaddr: {address}"),
            )
        };
        let (second, third) = (other("192.168.56.3"), other("192.168.56.4"));
        let setup = setup_from(&[file("x", &third), file("y", REPORT), file("z", &second)]);
        assert_eq!(*setup.machines[&NodeId(3)].conf, *third);
        assert_eq!(*setup.machines[&NodeId(2)].conf, *second);
        let same = |port: u16| REPORT.replace("5405", &port.to_string());
        let setup = setup_from(&[
            file("terciary/corosync.conf", &same(1)),
            file("master1.conf", &same(2)),
            file("c", &same(3)),
        ]);
        assert_eq!(*setup.machines[&NodeId(3)].conf, *same(1));
        assert_eq!(*setup.machines[&NodeId(1)].conf, *same(2));
        assert_eq!(*setup.machines[&NodeId(2)].conf, *same(3));
    }

    #[test]
    fn each_machine_gets_the_key_of_its_file() {
        let mut files = vec![
            file("1.conf", REPORT),
            file("2.conf", REPORT),
            file("3.conf", REPORT),
        ];
        for (file, key) in files.iter_mut().zip([7, 7, 5]) {
            file.key = Some(key);
        }
        let keys = setup_from(&files)
            .machines
            .into_values()
            .map(|machine| machine.key);
        assert_eq!(keys.collect::<Vec<_>>(), [Some(1), Some(1), Some(0)]);
    }

    #[test]
    fn an_address_with_two_ids_is_one_machine() {
        let other = REPORT.replace("nodeid: 3", "nodeid: 7");
        let setup = setup_from(&[file("1.conf", REPORT), file("3.conf", &other)]);
        assert_eq!(setup.machines.len(), 3);
    }

    #[test]
    fn a_mistyped_address_is_still_a_machine() {
        let text = REPORT.replace("ring0_addr: 192.168.56.4", "ring0_addr: s192.168.56.4");
        let setup = setup_from(&[file("corosync.conf", &text)]);
        let third = &setup.machines[&NodeId(3)];
        assert_eq!(
            third.addresses,
            ["192.168.56.4".parse::<IpAddr>().expect("an address")]
        );
    }

    #[test]
    fn a_name_gets_an_address_of_the_same_family() {
        let six = REPORT.replace("192.168.56.", "fd00::");
        for (text, address) in [(REPORT, "198.18.0.2"), (&six, "2001:2::2")] {
            let second = text
                .lines()
                .find(|line| line.contains("ring0_addr") && line.ends_with('3'));
            let named = text.replace(second.expect("the second node"), "ring0_addr: master2");
            let setup = setup_from(&[file("corosync.conf", &named)]);
            let expected: IpAddr = address.parse().expect("an address");
            assert_eq!(setup.machines[&NodeId(2)].addresses, [expected]);
        }
    }

    #[test]
    fn too_many_files_or_too_few_nodes_are_refused() {
        let files = vec![file("corosync.conf", REPORT); 4];
        let refused = Setup::from_files(&files, Implementation::Ringwright);
        assert_eq!(refused, Err(FilesError::TooMany { files: 4, nodes: 3 }));
        let alone = file("corosync.conf", include_str!("scenario/conf/alone.conf"));
        let refused = Setup::from_files(&[alone], Implementation::Ringwright);
        assert_eq!(refused, Err(FilesError::OneNode));
    }
}
