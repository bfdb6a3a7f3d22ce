//! The input of the lint rules: the parsed files of a cluster, and what is known about their
//! environment.
//!
//! The rules do no I/O. The caller looks up names, key files and the local host, and adds the
//! results to a [`ClusterConfigs`]. This module also has the helpers that several rules share.

use std::collections::BTreeMap;
use std::net::IpAddr;

use crate::{Config, CorosyncVersion, Node, Parsed, Provider, Span, Transport, address, checks};

/// The configuration of a cluster: one shared file, or the files of several nodes, which must
/// agree.
#[derive(Clone, Debug, Default)]
pub struct ClusterConfigs {
    /// The parsed files. Findings refer to a file by its index in this list.
    files: Vec<Parsed>,
    /// Addresses of resolved names; `None` if names have not been looked up.
    names: Option<BTreeMap<String, Vec<IpAddr>>>,
    /// The host on which the files are checked; `None` skips the rules about the local host.
    host: Option<LocalHost>,
    /// The corosync version that the cluster runs, if the caller named one.
    version: Option<CorosyncVersion>,
    /// The key file of each node, with the same indices as `files`; `None` if it is unknown or
    /// missing.
    keys: Vec<Option<KeyFile>>,
}

/// What the lint rules need to know about a node's key file. It doesn't contain the key itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KeyFile {
    /// The [`key_hash`] of the file's contents; `None` if the caller isn't permitted to read the
    /// file.
    pub hash: Option<u64>,
    /// The length in bytes.
    pub bytes: u64,
    /// The permission bits, such as 0o400.
    pub mode: u32,
}

/// The host to which a configuration belongs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LocalHost {
    /// The host name, as printed by `uname -n`.
    pub name: String,
    /// All addresses of its interfaces in system order, including loopback.
    pub addresses: Vec<IpAddr>,
    /// Directories of log files that do not exist on the host; see [`ClusterConfigs::log_dirs`].
    pub missing_dirs: Vec<String>,
}

impl ClusterConfigs {
    /// Creates a cluster from its files.
    #[must_use]
    pub fn new(files: impl IntoIterator<Item = Parsed>) -> Self {
        Self {
            files: files.into_iter().collect(),
            ..Self::default()
        }
    }

    /// Resolves every host name that the files use as an address, calling `resolver` once per name.
    /// Without this call, the rules don't check host names.
    #[must_use]
    pub fn with_names(mut self, mut resolver: impl FnMut(&str) -> Vec<IpAddr>) -> Self {
        let nodes = self.files.iter().flat_map(|file| &file.config.nodes);
        let written = nodes.flat_map(|node| node.ring_addrs.values());
        let mut names: BTreeMap<String, Vec<IpAddr>> = BTreeMap::new();
        for name in written.filter(|text| address::parse_numeric(text).is_none()) {
            if !names.contains_key(name) {
                names.insert(name.clone(), resolver(name));
            }
        }
        self.names = Some(names);
        self
    }

    /// Sets the host to which the files belong, so that its own entry is checked.
    #[must_use]
    pub fn on_host(mut self, host: LocalHost) -> Self {
        self.host = Some(host);
        self
    }

    /// Sets the corosync version of the cluster, to report only findings that apply to it.
    #[must_use]
    pub fn for_version(mut self, version: CorosyncVersion) -> Self {
        self.version = Some(version);
        self
    }

    /// Sets the key file of each file's node, in order; `None` if it is unknown or, with
    /// [`on_host`](Self::on_host), missing.
    #[must_use]
    pub fn with_keys(mut self, keys: Vec<Option<KeyFile>>) -> Self {
        self.keys = keys;
        self
    }

    /// Returns the directories of the configured log files.
    pub fn log_dirs(&self) -> impl Iterator<Item = &str> {
        let paths = self
            .files
            .iter()
            .filter_map(|file| file.config.logging.logfile.as_deref());
        paths.filter_map(|path| Some(path.rsplit_once('/')?.0))
    }

    /// Returns the files in the given order.
    #[must_use]
    pub fn files(&self) -> &[Parsed] {
        &self.files
    }

    /// Returns each configuration with the index of its file. Files with unbalanced braces are
    /// skipped, because their keys may be in the wrong sections.
    pub(super) fn configs(&self) -> impl Iterator<Item = (usize, &Config)> {
        let files = self.files.iter().enumerate();
        files
            .filter(|(_, file)| file.document.is_balanced())
            .map(|(index, file)| (index, &file.config))
    }

    /// Returns all node addresses of all files, with their locations.
    pub(super) fn node_addresses(&self) -> impl Iterator<Item = NodeAddress<'_>> {
        self.configs().flat_map(|(file, config)| {
            let links = config.nodes.iter().flat_map(|node| {
                let links = node.ring_addrs.iter();
                links.map(move |(&link, text)| (node, link, text.as_str()))
            });
            links.map(move |(node, link, text)| NodeAddress {
                file,
                node,
                span: config.span_of(&node.path(&format!("ring{link}_addr"))),
                text,
            })
        })
    }

    /// Returns the name of the file with this index.
    pub(super) fn file_name(&self, file: usize) -> &str {
        self.files[file].document.name()
    }

    pub(super) fn host(&self) -> Option<&LocalHost> {
        self.host.as_ref()
    }

    pub(super) fn version(&self) -> Option<CorosyncVersion> {
        self.version
    }

    /// Returns the transport, or `None` if the configured one is invalid. corosync 2 has no knet
    /// and uses multicast by default.
    pub(super) fn transport(&self, config: &Config) -> Option<Transport> {
        let old = self
            .version
            .is_some_and(|version| version < CorosyncVersion::KNET);
        match config.known_transport() {
            Some(Transport::Knet) if old => Some(Transport::Udp),
            known => known,
        }
    }

    /// Returns true if the nodelist has addresses, and all of them are on the loopback interface.
    pub(super) fn is_on_loopback(config: &Config) -> bool {
        let mut addresses = config
            .nodes
            .iter()
            .flat_map(|node| node.ring_addrs.values());
        let on_loopback = |text: &String| {
            let address = address::parse_numeric(text);
            text == "localhost" || address.is_some_and(|address| address.is_loopback())
        };
        addresses.clone().next().is_some() && addresses.all(on_loopback)
    }

    /// Returns the hash of a node's key, which is either inline in its configuration or in its key
    /// file.
    pub(super) fn key(&self, file: usize) -> Option<u64> {
        let cmap = &self.files[file].config.cmap;
        let own = cmap.text("totem.key").map(|key| key_hash(key.as_bytes()));
        let own = own.filter(|_| cmap.get("totem.keyfile").is_none());
        own.or_else(|| self.key_file(file)?.hash)
    }

    /// Returns the key file of the node whose file has index `file`, if it is known.
    #[must_use]
    pub fn key_file(&self, file: usize) -> Option<KeyFile> {
        self.keys.get(file).copied().flatten()
    }

    /// Returns the addresses to which a name resolved, or `None` if it was not looked up.
    pub(super) fn lookup(&self, name: &str) -> Option<&[IpAddr]> {
        self.names.as_ref()?.get(name).map(Vec::as_slice)
    }

    /// Returns the IP addresses for the value of a `ringN_addr`: the address itself, or what the
    /// host name resolved to.
    pub(super) fn addresses(&self, text: &str) -> Vec<IpAddr> {
        address::parse_numeric(text).map_or_else(
            || self.lookup(text).unwrap_or_default().to_vec(),
            |address| vec![address],
        )
    }
}

/// Returns a hash (FNV-1a) that distinguishes keys without revealing them.
#[must_use]
pub fn key_hash(bytes: &[u8]) -> u64 {
    let step = |hash: u64, byte: &u8| (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01B3);
    bytes.iter().fold(0xCBF2_9CE4_8422_2325, step)
}

/// One `ringN_addr` key in one of the files.
#[derive(Clone, Copy, Debug)]
pub(super) struct NodeAddress<'a> {
    /// The index of the file.
    pub(super) file: usize,
    /// The node that has this address.
    pub(super) node: &'a Node,
    /// The location of the value.
    pub(super) span: Span,
    /// The value as written: an IP address or a host name.
    pub(super) text: &'a str,
}

impl Config {
    /// Returns the transport, or `None` if the configured one is invalid.
    pub(super) fn known_transport(&self) -> Option<Transport> {
        let transport = self.totem.transport;
        let written = self.cmap.text("totem.transport");
        written
            .is_none_or(|text| text == transport.as_str())
            .then_some(transport)
    }

    /// Returns the location of the key that enables or disables encryption.
    pub(super) fn crypto_span(&self) -> Span {
        let keys = ["totem.crypto_cipher", "totem.crypto_hash", "totem.secauth"];
        let key = keys.iter().find(|key| self.cmap.get(key).is_some());
        self.span_of(key.unwrap_or(&keys[0]))
    }

    /// Returns the sum of the nodelist's votes.
    pub(super) fn votes(&self) -> u64 {
        self.nodes.iter().map(|node| u64::from(node.votes)).sum()
    }

    /// Returns true if corosync uses the `expected_votes` of the file. With
    /// `expected_votes_tracking` or `allow_downscale`, a value stored on disk overrides it.
    pub(super) fn reads_expected_votes(&self) -> bool {
        self.unsupported_quorum_keys().next().is_none()
    }

    /// Returns the votes of the quorum device.
    pub(super) fn device_votes(&self) -> u64 {
        let device = self.quorum_options().device;
        device.and_then(|device| device.votes).map_or(0, u64::from)
    }

    /// Returns true if `expected_votes` is so low that two partitions of the cluster can be quorate
    /// at the same time.
    pub(super) fn allows_two_quorate_parts(&self) -> bool {
        let expected = u64::from(self.quorum_options().expected_votes);
        let majority = expected / 2 + 1;
        let is_used = self.uses_votequorum() && self.reads_expected_votes() && expected > 0;
        is_used && majority * 2 <= self.votes() + self.device_votes()
    }

    /// Returns true if `two_node` is effective in corosync.
    pub(super) fn has_two_node(&self) -> bool {
        self.quorum_options().two_node != 0 && !checks::is_two_node_disabled(self)
    }

    pub(super) fn uses_votequorum(&self) -> bool {
        self.quorum.provider == Some(Provider::Votequorum) && !self.nodes.is_empty()
    }
}
