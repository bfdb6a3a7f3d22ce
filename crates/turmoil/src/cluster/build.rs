//! [`ClusterBuilder`], which turns a corosync.conf or a node's builder into a [`Cluster`].

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::net::IpAddr;
use std::rc::Rc;

use ringwright::{Builder, Node};
use ringwright_map::VecMap;
use ringwright_node::unstable::manager::StoredCib;
use ringwright_step::{Implementation, Machine, Settings, Setup, Step};
use ringwright_totem::NodeId;

use super::daemon::Program;
use super::loops::Loops;
use super::{Cluster, Host, HostState, Placement};
use crate::recorder::Recorder;
use crate::routes;

/// The port of the nodes from a builder.
const PORT: u16 = 7400;

/// The cluster software of a host.
///
/// The models of corosync run ringwright's protocol code, with the defaults of their version.
/// Each model also imitates the behaviours of its version that can split a cluster. The models were
/// measured against real daemons.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Software {
    /// The event loop of `ringwrightd`.
    #[default]
    Ringwright,
    /// A model of corosync 2.3.3.
    Corosync2_3_3,
    /// A model of corosync 2.4.3.
    Corosync2_4_3,
    /// A model of corosync 3.1.7.
    Corosync3_1_7,
}

impl Software {
    fn implementation(self) -> Implementation {
        match self {
            Self::Ringwright => Implementation::Ringwright,
            Self::Corosync2_3_3 => Implementation::Corosync2_3_3,
            Self::Corosync2_4_3 => Implementation::Corosync2_4_3,
            Self::Corosync3_1_7 => Implementation::Corosync3_1_7,
        }
    }
}

/// The reason why a [`Cluster`] can't be built, as text.
#[derive(Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct ClusterError(String);

/// A test that returns this error or unwraps it prints this form, so it has the plain text too.
impl fmt::Debug for ClusterError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

fn refuse<T>(why: impl fmt::Display) -> Result<T, ClusterError> {
    Err(ClusterError(why.to_string()))
}

/// Where the nodes' configuration comes from.
#[derive(Clone)]
enum Source {
    /// The text of a corosync.conf.
    Conf(String),
    /// The names of the hosts, and the function that completes each node's builder.
    Builder(Vec<String>, Rc<dyn Fn(NodeId, Builder) -> Builder>),
}

/// The choices for a new [`Cluster`], from [`Cluster::from_conf`] or [`Cluster::from_builder`].
#[derive(Clone)]
#[must_use]
pub struct ClusterBuilder {
    source: Source,
    seed: u64,
    /// The software of all hosts that aren't in `exceptions`.
    software: Software,
    exceptions: BTreeMap<String, Software>,
    floating_address: Option<String>,
}

impl fmt::Debug for ClusterBuilder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ClusterBuilder").finish_non_exhaustive()
    }
}

/// # Creating a cluster
impl Cluster {
    /// Describes a cluster of daemons that share the text of a corosync.conf, and a key.
    ///
    /// Each entry of the nodelist is a host. It is called by its `name`, or else by its first
    /// address as the file has it. Host names in the file get made-up addresses.
    pub fn from_conf(text: &str) -> ClusterBuilder {
        ClusterBuilder::new(Source::Conf(text.into()))
    }

    /// Describes a cluster of embedded nodes, which have the ids 1, 2, … in the order of `hosts`.
    ///
    /// At each start of a node, `complete` gets its id, and a builder that has its peers, a key and
    /// a store. The function adds what the test needs, such as resources or a rule for quorum. It
    /// may also return the program's own builder, if that has the same id, and reaches its peers by
    /// these host names and on one port.
    ///
    /// A node's fencing function can call [`power_cycle`](crate::power_cycle).
    pub fn from_builder(
        hosts: impl IntoIterator<Item = impl Into<String>>,
        complete: impl Fn(NodeId, Builder) -> Builder + 'static,
    ) -> ClusterBuilder {
        let hosts = hosts.into_iter().map(Into::into).collect();
        ClusterBuilder::new(Source::Builder(hosts, Rc::new(complete)))
    }
}

impl ClusterBuilder {
    fn new(source: Source) -> Self {
        Self {
            source,
            seed: 0,
            software: Software::default(),
            exceptions: BTreeMap::new(),
            floating_address: None,
        }
    }

    /// Sets the seed of all random choices, such as the packets' delays. Default: 0.
    /// [`seeds`](crate::seeds()) runs a test with many seeds.
    pub fn seed(mut self, seed: u64) -> Self {
        self.seed = seed;
        self
    }

    /// Chooses the software of a corosync.conf's hosts. Default: ringwright.
    pub fn software(mut self, software: Software) -> Self {
        self.software = software;
        self
    }

    /// Chooses the software of one host, in place of [`Self::software`]. As on real hosts, corosync
    /// 2 forms no ring with corosync 3 or with ringwright.
    pub fn software_of(mut self, host: &str, software: Software) -> Self {
        self.exceptions.insert(host.into(), software);
        self
    }

    /// Gives a corosync.conf's cluster one floating address, by the name that
    /// [`Cluster::holders`] takes. There is no fencing.
    ///
    /// If any host runs ringwright, its resource manager places the address on a lease, and hosts
    /// with corosync only vote. Otherwise a small model of Pacemaker places it: each quorate ring
    /// keeps the address on one member, or at once gives it to the member with the lowest id.
    /// The checks don't judge this model, so a test can show its two holders.
    pub fn floating_address(mut self, name: &str) -> Self {
        self.floating_address = Some(name.into());
        self
    }

    /// Creates the cluster, and [starts](Cluster::start_all) all its nodes.
    ///
    /// # Errors
    /// Fails as [`Self::build`] does.
    pub fn start(self) -> Result<Cluster, ClusterError> {
        let mut cluster = self.build()?;
        cluster.start_all();
        Ok(cluster)
    }

    /// Creates the cluster. Its hosts are on, but no node runs yet.
    ///
    /// # Errors
    /// Fails if a host's software refuses the corosync.conf, if a host's name is unknown, invalid
    /// or repeated, if the nodelist has a loopback address or repeats an address, or if a choice
    /// for a corosync.conf is made for a builder. It also fails inside a tokio runtime.
    pub fn build(self) -> Result<Cluster, ClusterError> {
        if tokio::runtime::Handle::try_current().is_ok() {
            return refuse("a `Cluster` has its own runtimes: use `#[test]`, not `#[tokio::test]`");
        }
        let (settings, names, program) = match &self.source {
            Source::Conf(text) => self.daemons(text)?,
            Source::Builder(hosts, complete) => self.embedded(hosts, complete.clone())?,
        };
        let mut seen = BTreeSet::new();
        if let Some(name) = names
            .values()
            .find(|name| !seen.insert(name.to_lowercase()))
        {
            return refuse(format!("two hosts are called {name}"));
        }
        let placement = match program {
            Program::Embedded(_) => Placement::Embedded,
            Program::Daemon(_) if settings.managers.is_empty() => Placement::Pacemaker,
            Program::Daemon(_) => Placement::Daemons,
        };
        routes::reset(self.seed);
        let mut hosts = VecMap::new();
        let mut world = Step::with_event_loops(&settings, |seed| {
            // A file may call a host by its address, which turmoil wouldn't take as a name.
            let name = |id| match placement {
                Placement::Embedded => names[&id].clone(),
                _ => format!("n{id}"),
            };
            let loops = Loops::new(&settings, seed, program, name);
            for (id, name) in &names {
                let host = Host {
                    name: name.clone(),
                    system: loops.system(*id),
                    state: HostState::On,
                    quorum: None,
                };
                hosts.insert(*id, host);
            }
            Box::new(loops)
        });
        if let Some(name) = &self.floating_address {
            let config = with_address(name)?;
            for node in &settings.managers {
                world.executor_mut(node.0).base = Some(config.clone());
            }
        }
        let unheld = |name| (name, Vec::new());
        Ok(Cluster {
            world,
            settings,
            hosts,
            placement,
            holders: self.floating_address.into_iter().map(unheld).collect(),
            links: BTreeMap::new(),
            recorder: Recorder {
                is_replay: true,
                is_between_steps: true,
                logged_seed: Some(self.seed),
                ..Recorder::default()
            },
            copied_records: 0,
        })
    }

    fn daemons(&self, text: &str) -> Result<(Settings, Names, Program), ClusterError> {
        let implementation = self.software.implementation();
        let mut setup =
            Setup::from_conf(text, implementation, &BTreeMap::new()).or_else(|why| {
                // A mistake in the syntax explains a missing nodelist better.
                check_file(text, implementation).and_then(|()| refuse(why))
            })?;
        let name = |(id, machine): (&NodeId, &Machine)| (*id, machine.hostname.clone());
        let names: Names = setup.machines.iter().map(name).collect();
        for (host, software) in &self.exceptions {
            let Some((id, _)) = names.iter().find(|(_, name)| *name == host) else {
                let names = names.values();
                return refuse(format!("the file has no host {host:?}, only {names:?}"));
            };
            setup.machine(*id).implementation = software.implementation();
        }
        let (mut managers, mut addresses) = (BTreeSet::new(), BTreeSet::new());
        for (id, machine) in &setup.machines {
            check_file(text, machine.implementation)?;
            check_addresses(machine, &mut addresses)?;
            if !machine.starts() {
                let (host, software) = (&machine.hostname, machine.implementation);
                let old = [Implementation::Corosync2_3_3, Implementation::Corosync2_4_3];
                let why = if old.contains(&software) && text.contains("knet") {
                    ": it has no knet"
                } else {
                    ""
                };
                return refuse(format!(
                    "{software} doesn't start on {host} with this file{why}"
                ));
            }
            if machine.config().quorum.provider.is_none() {
                return refuse("the file needs `quorum { provider: corosync_votequorum }`");
            }
            let is_ours = machine.implementation == Implementation::Ringwright;
            if is_ours && self.floating_address.is_some() {
                managers.insert(*id);
            }
        }
        let settings = Settings {
            managers,
            ..Settings::from_setup(setup, self.seed)
        };
        Ok((settings, names, Program::Daemon(None)))
    }

    fn embedded(
        &self,
        hosts: &[String],
        complete: Rc<dyn Fn(NodeId, Builder) -> Builder>,
    ) -> Result<(Settings, Names, Program), ClusterError> {
        if self.software != Software::Ringwright || !self.exceptions.is_empty() {
            return refuse("`software` is for a corosync.conf; a builder's nodes are ringwright");
        }
        if self.floating_address.is_some() {
            return refuse(
                "`floating_address` is for a corosync.conf; add it to the node's builder",
            );
        }
        let is_part = |byte: u8| byte.is_ascii_alphanumeric() || b"-._".contains(&byte);
        let is_name = |name: &&String| {
            name.starts_with(|first: char| first.is_ascii_alphabetic()) && name.bytes().all(is_part)
        };
        if let Some(name) = hosts.iter().find(|name| !is_name(name)) {
            return refuse(format!("{name:?} is not a host name"));
        }
        let Ok(count @ 1..) = u32::try_from(hosts.len()) else {
            return refuse("a cluster needs at least one host");
        };
        let names: Names = (1..).map(NodeId).zip(hosts.iter().cloned()).collect();
        let peer = |(id, name): (&NodeId, &String)| (*id, format!("{name}:{PORT}"));
        let peers: Vec<_> = names.iter().map(peer).collect();
        let builder = move |me| {
            let builder = Node::builder(me).peers(peers.clone()).key([7; 32]);
            complete(me, builder.store("/var/lib/node"))
        };
        let program = Program::Embedded(Rc::new(builder));
        Ok((Settings::new(count, self.seed), names, program))
    }
}

/// The name of each node's host.
type Names = BTreeMap<NodeId, String>;

/// Fails with the messages of `ringwright check` if the software refuses a corosync.conf.
fn check_file(text: &str, software: Implementation) -> Result<(), ClusterError> {
    let parsed = ringwright_conf::parse("corosync.conf", text);
    if let Some(version) = software.version() {
        return parsed.accepted_by(version).map(drop).or_else(refuse);
    }
    let config = parsed.accepted().or_else(refuse)?;
    let unsupported = ringwright_conf::settings::unsupported(&config);
    unsupported.first().map_or(Ok(()), refuse)
}

/// Fails unless the machine can have its addresses on a network with others. `taken` has the
/// addresses of the machines so far.
fn check_addresses(machine: &Machine, taken: &mut BTreeSet<IpAddr>) -> Result<(), ClusterError> {
    let nodes = machine.config().nodes;
    let is_loopback = |written: &&str| {
        let address = written.parse::<IpAddr>();
        address.is_ok_and(|ip| ip.is_loopback()) || written.eq_ignore_ascii_case("localhost")
    };
    let mut written = nodes.iter().filter_map(|node| node.ring0_addr());
    if let Some(address) = written.find(is_loopback) {
        return refuse(format!(
            "each node gets a host of its own, so no other node could reach {address}"
        ));
    }
    match machine
        .addresses
        .iter()
        .find(|address| !taken.insert(**address))
    {
        Some(address) => refuse(format!(
            "the nodelist has {address} twice; `duplicate_address` simulates a second owner"
        )),
        None => Ok(()),
    }
}

/// Returns a configuration whose only resource is a floating address.
fn with_address(name: &str) -> Result<StoredCib, ClusterError> {
    let is_part = |byte: u8| byte.is_ascii_alphanumeric() || b"-._".contains(&byte);
    if name.is_empty() || !name.bytes().all(is_part) {
        return refuse(format!("{name:?} is not a name for a resource"));
    }
    let text = format!(
        r#"<cib validate-with="pacemaker-3.7" admin_epoch="0" epoch="1" num_updates="0">
<configuration><crm_config/><nodes/><resources>
<primitive id="{name}" class="ocf" provider="heartbeat" type="IPaddr2"/>
</resources><constraints/></configuration><status/></cib>"#
    );
    StoredCib::parse("the floating address", &text).or_else(refuse)
}
