//! [`Config`], the description of a cluster, and the errors of starting a node with it.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::net::SocketAddr;
use core::time::Duration;

use ringwright_totem::NodeId;
use ringwright_totem::ring::timing::{Timing, TimingKeys};

use crate::io::StartError;
use crate::knet;
use crate::links::LinkSettings;
use crate::peers::{AgreementSettings, check_addresses};
use crate::quorum::Quorum;
use crate::secret::Secret;

/// The length of the IP packets, in bytes: the least that IPv6 guarantees. A portable socket can't
/// forbid fragmentation, so the node can't search for the path's MTU.
const MTU: u16 = 1280;

/// The description of a cluster, for one of its nodes. Apart from that node's id, it must be the
/// same on all nodes. [`Node::new`](crate::Node::new) checks it.
#[derive(Clone, Debug)]
#[must_use]
pub struct Config {
    pub(crate) me: u32,
    /// The id and the address of each node.
    pub(crate) peers: Vec<(u32, SocketAddr)>,
    /// See [`Config::second_link`].
    second_addresses: BTreeMap<u32, SocketAddr>,
    /// See [`Config::witness`].
    witnesses: BTreeSet<u32>,
    /// True after [`Config::corosync_key`].
    pub(crate) is_beside_corosync: bool,
    /// See [`Config::key`] and [`Config::corosync_key`].
    secret: Option<Secret>,
    /// See [`Config::cluster_name`].
    name: String,
    /// See [`Config::quorum`].
    pub(crate) quorum: Option<Quorum>,
    /// The token timeout, if it was set.
    pub(crate) timing: TimingKeys,
    /// See [`Config::group`].
    pub(crate) group: Option<String>,
    /// See [`Config::icmp_pings`].
    pub(crate) has_pings: bool,
    /// The resources and their constraints.
    #[cfg(feature = "resources")]
    pub(crate) declaration: crate::declaration::Declaration,
}

impl Config {
    /// Describes a cluster for its node `me`. `peers` has the id (1 to 65535) and the address of
    /// every node, including `me`. Each node must send from its listed address.
    ///
    /// The list only counts until the node has met a majority. Then the cluster's stored list is in
    /// force, which a [`PeerChange`](crate::PeerChange) changes.
    pub fn new(
        me: impl Into<NodeId>,
        peers: impl IntoIterator<Item = (impl Into<NodeId>, SocketAddr)>,
    ) -> Self {
        Self {
            me: me.into().0,
            peers: peers
                .into_iter()
                .map(|(id, address)| (id.into().0, address))
                .collect(),
            second_addresses: BTreeMap::new(),
            witnesses: BTreeSet::new(),
            is_beside_corosync: false,
            secret: None,
            name: String::new(),
            quorum: None,
            timing: TimingKeys::default(),
            group: None,
            has_pings: false,
            #[cfg(feature = "resources")]
            declaration: crate::declaration::Declaration::default(),
        }
    }

    /// Makes one of the peers a *witness*, which votes and stores the list of nodes, but runs no
    /// resource and is never fenced. With a witness, a pair survives the loss of any one machine.
    /// The witness ignores the resources of its own settings, so it can run the same program.
    pub fn witness(mut self, node: impl Into<NodeId>) -> Self {
        self.witnesses.insert(node.into().0);
        self
    }

    /// Gives nodes a second address each, on another network. Two nodes that both have one use that
    /// network while the first doesn't work between them. The program needs a second socket, whose
    /// datagrams have `link: 1`. Source: kronosnet's redundant links, in passive mode.
    pub fn second_link(
        mut self,
        peers: impl IntoIterator<Item = (impl Into<NodeId>, SocketAddr)>,
    ) -> Self {
        let peers = peers.into_iter();
        self.second_addresses = peers.map(|(id, at)| (id.into().0, at)).collect();
        self
    }

    /// Sets the secret with which all datagrams are encrypted and authenticated (AES-256,
    /// HMAC-SHA-256). It must have at least 16 random bytes. Whoever has the secret can read and
    /// change everything. A node needs either this key or [`Config::corosync_key`].
    ///
    /// Nodes of the crate `ringwright` with the same secret join the same cluster, unless they have
    /// replication.
    pub fn key(mut self, secret: impl AsRef<[u8]>) -> Self {
        self.secret = Some(Secret::new(secret.as_ref()));
        self.is_beside_corosync = false;
        self
    }

    /// Sets the content of corosync's file `authkey` as the key, so that the node can join a ring
    /// of corosync 3 nodes.
    ///
    /// Their corosync.conf must list this node, and have `transport: knet` with the same links,
    /// `crypto_cipher: aes256`, `crypto_hash: sha256`, no compression, and votequorum with one vote
    /// for each node. Give this node the same [`Config::token_timeout`] and [`Config::quorum`]. The
    /// corosync nodes vote, and their programs can join the [group](Config::group), but they run
    /// none of this node's resources. The list of nodes is then fixed, and can't have a witness.
    pub fn corosync_key(mut self, authkey: impl AsRef<[u8]>) -> Self {
        self.secret = Some(Secret::authkey(authkey.as_ref()));
        self.is_beside_corosync = true;
        self
    }

    /// Sets the cluster's name. Nodes with different names ignore each other, even if they have the
    /// same [key](Config::key). A [key of corosync](Config::corosync_key) ignores the name.
    /// Default: empty.
    pub fn cluster_name(mut self, name: impl Into<String>) -> Self {
        self.name = name.into();
        self
    }

    /// Sets the rule for quorum. Default: a majority, but two nodes with resources have to choose.
    pub fn quorum(mut self, quorum: Quorum) -> Self {
        self.quorum = Some(quorum);
        self
    }

    /// Sets corosync's `token`, to which 650 ms are added for each node beyond two. A node may then
    /// be silent for 2.2 times that sum before it is excluded, and leases last a little longer
    /// still.
    ///
    /// By default, three or more nodes exclude a node whose loop is silent for about 0.2 s, and
    /// leases last about 0.5 s. Set a timeout if the loop may stall for longer. A ring with a
    /// `two_node` rule, a resource that isn't leased, or a corosync node always waits as corosync
    /// does, with a default of 3 s.
    pub fn token_timeout(mut self, timeout: Duration) -> Self {
        self.timing.token = Some(token_millis(timeout));
        self
    }

    /// Makes the node a member of the process group with this name of up to 128 bytes. All members
    /// get the group's [messages](crate::Input::Multicast) in the same order, with or without
    /// quorum. Default: no group.
    pub fn group(mut self, name: &str) -> Self {
        self.group = Some(name.into());
        self
    }

    /// Declares that the program carries out [`Output::Ping`](crate::Output::Ping), for which it
    /// may need privileges. A host's kernel then answers for a paused process, which so stays in
    /// the ring for longer. By default, the nodes ping each other through their own sockets.
    pub fn icmp_pings(mut self) -> Self {
        self.has_pings = true;
        self
    }

    /// Adds a resource, for which the node asks the program to run [`Task`](crate::Task)s.
    #[cfg(feature = "resources")]
    pub fn resource(mut self, resource: crate::Resource) -> Self {
        self.declaration.resources.push(resource);
        self
    }

    /// Adds a constraint on the resources.
    #[cfg(feature = "resources")]
    pub fn constraint(mut self, constraint: crate::Constraint) -> Self {
        self.declaration.constraints.push(constraint);
        self
    }

    /// Declares that the program carries out [`Task::Fence`](crate::Task::Fence). Every node that
    /// disappears without leaving is then fenced, and so is a node that hasn't appeared 20 s after
    /// the others have gained quorum.
    #[cfg(feature = "resources")]
    pub fn fencing(mut self) -> Self {
        self.declaration.can_fence = true;
        self
    }

    /// Checks the addresses, and returns what these settings say about the list of nodes.
    pub(crate) fn agreement(&self) -> Result<AgreementSettings, StartError> {
        check_addresses(&self.peers).map_err(StartError::Invalid)?;
        if self.peers.iter().all(|(id, _)| *id != self.me) {
            let why = format!("this is node {}, which isn't among the peers", self.me);
            return Err(StartError::Invalid(why));
        } else if self.is_beside_corosync && !self.witnesses.is_empty() {
            return Err(StartError::invalid(
                "a ring of corosync can't have a witness",
            ));
        }
        let addresses = self.peers.iter().map(|(id, at)| (*id, at.to_string()));
        Ok(AgreementSettings {
            me: self.me,
            addresses: addresses.collect(),
            second_addresses: self.second_addresses.clone(),
            witnesses: self.witnesses.clone(),
            quorum: self.quorum,
            timing: self.timing.clone(),
            // Beside corosync nothing is handed over, so an empty directory is no reason to wait.
            is_durable: !self.is_beside_corosync,
            resolves_names: false,
        })
    }

    /// Checks the key, and returns the settings of the links with these paths.
    pub(crate) fn links(&self, paths: knet::Config) -> Result<LinkSettings, StartError> {
        let secret = self.secret.as_ref().ok_or_else(|| {
            StartError::invalid("the node has no key: give all nodes the same with `key`")
        })?;
        let credentials = secret
            .credentials(&self.name)
            .map_err(StartError::invalid)?;
        Ok(LinkSettings::new(paths, Some(credentials)))
    }
}

/// Returns the settings of a node's links, without any path.
pub(crate) fn link_config(me: NodeId, timing: &Timing) -> knet::Config {
    knet::Config::new(me, timing.token()).with_mtu(MTU)
}

/// Converts a program's token timeout to corosync's `token`, in milliseconds.
#[must_use]
pub fn token_millis(timeout: Duration) -> u32 {
    // Zero would stand for the default, instead of being refused as too short.
    u32::try_from(timeout.as_millis().max(1)).unwrap_or(u32::MAX)
}
