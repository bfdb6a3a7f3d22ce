//! The methods with which a test starts and stops the hosts of a [`Cluster`], and breaks their
//! network.

use ringwright_step::script::{Link, QdeviceChange, ScriptCommand, Store};
use ringwright_step::{Machine, World};
use ringwright_totem::NodeId;

use super::{Cluster, HostState, Placement, REBOOT_TIME};
use crate::disk::Files;

/// # Hosts
///
/// A call that makes no sense at the moment does nothing, such as the start of a node that runs.
impl Cluster {
    /// Starts a host's node with the files that are on its disk. This switches the host on if it is
    /// off. A node that is still [stopping](Self::stop) starts again as soon as it has left.
    #[track_caller]
    pub fn start(&mut self, host: &str) {
        let node = self.id(host);
        if matches!(
            self.hosts[&node].state,
            HostState::Stopping | HostState::Restarting
        ) && self.world.status(node).is_some()
        {
            self.set_state(node, HostState::Restarting);
            return;
        }
        self.note(format!("start {host}"));
        if !self.set_state(node, HostState::On).is_on() {
            self.apply(&ScriptCommand::Up(node));
        }
        // The checks expect less of a node without a store, as after the loss of a disk.
        let has_no_store = self.placement == Placement::Embedded
            && self.world.status(node).is_none()
            && self.hosts[&node].system.disk.backup() == Files::default();
        let store = if has_no_store {
            Store::Lost
        } else {
            Store::Kept
        };
        self.apply(&ScriptCommand::Start { node, store });
    }

    /// [Starts](Self::start) the nodes of all hosts.
    pub fn start_all(&mut self) {
        for host in self.hosts() {
            self.start(&host);
        }
    }

    /// Asks a host's node to stop its resources and to leave, as SIGTERM does. That takes simulated
    /// time. A paused node ignores the request.
    #[track_caller]
    pub fn stop(&mut self, host: &str) {
        let node = self.id(host);
        self.note(format!("stop {host}"));
        if self.hosts[&node].state.is_on() && !self.world.is_paused(node) {
            self.set_state(node, HostState::Stopping);
        }
        self.apply(&ScriptCommand::Leave(node));
    }

    /// Kills the process of a host's node, as SIGKILL does. The host's kernel goes on: it refuses
    /// the other nodes' datagrams, answers pings, and keeps what the process has written.
    #[track_caller]
    pub fn kill(&mut self, host: &str) {
        let node = self.id(host);
        self.note(format!("kill {host}"));
        if self.hosts[&node].state.is_on() {
            self.set_state(node, HostState::On);
        }
        self.on_world(|world| world.kill(node));
    }

    /// Takes a host's power away until its next [start](Self::start). The host answers nothing, and
    /// loses its resources. Writes that it hasn't synced may be lost or torn.
    #[track_caller]
    pub fn power_off(&mut self, host: &str) {
        let node = self.id(host);
        self.note(format!("power off {host}"));
        self.switch_off(node, HostState::Off);
    }

    /// Stops the process of a host's node, as SIGSTOP does. Its kernel goes on answering pings.
    #[track_caller]
    pub fn pause(&mut self, host: &str) {
        let node = self.id(host);
        self.note(format!("pause {host}"));
        self.apply(&ScriptCommand::Pause(node));
    }

    /// Ends a [pause](Self::pause).
    #[track_caller]
    pub fn resume(&mut self, host: &str) {
        let node = self.id(host);
        self.note(format!("resume {host}"));
        self.apply(&ScriptCommand::Resume(node));
    }

    fn apply(&mut self, command: &ScriptCommand) {
        self.on_world(|world| world.apply(command));
    }

    /// Returns the earlier state.
    fn set_state(&mut self, node: NodeId, state: HostState) -> HostState {
        let host = self.hosts.get_mut(&node).expect("a host");
        std::mem::replace(&mut host.state, state)
    }

    fn switch_off(&mut self, node: NodeId, state: HostState) {
        self.set_state(node, state);
        self.on_world(|world| world.power_off(node));
        // A daemon that was already dead leaves no record of the loss of its address.
        if self.placement == Placement::Pacemaker {
            self.follow_pacemaker();
        }
    }

    /// Carries out the calls of [`power_cycle`](crate::power_cycle), and starts their victims
    /// again, as well as the nodes that have left for a restart.
    pub(super) fn serve_power_switch(&mut self) {
        let now = self.elapsed();
        for node in self.settings.ids() {
            let host = &self.hosts[&node];
            let (requests, state) = (host.system.take_power_requests(), host.state);
            // A host that the test has switched off stands for a broken host, and stays off.
            if !requests.is_empty() && state != HostState::Off {
                self.note(format!("the power switch resets {}", host.name));
                self.switch_off(node, HostState::OffUntil(now + REBOOT_TIME));
            } else if matches!(state, HostState::OffUntil(time) if time <= now)
                || state == HostState::Restarting && self.world.status(node).is_none()
            {
                self.start(&host.name.clone());
            }
            for request in requests {
                request.confirm();
            }
        }
    }
}

/// # The network
///
/// Faults add up, and last until [`heal`](Self::heal). They affect all links between two hosts, and
/// leave the hosts' links to a quorum device alone.
impl Cluster {
    /// Drops all packets between two hosts, in both directions.
    #[track_caller]
    pub fn cut(&mut self, one: &str, other: &str) {
        let ids = (self.id(one), self.id(other));
        self.note(format!("cut {one} <> {other}"));
        self.cut_both_ways(ids.0, ids.1);
    }

    /// Drops all packets from one host to another.
    #[track_caller]
    pub fn cut_one_way(&mut self, from: &str, to: &str) {
        let ids = (self.id(from), self.id(to));
        self.note(format!("cut {from} > {to}"));
        self.change_link(ids, |link| link.cut = true);
    }

    /// Drops all packets between these hosts and all other hosts, in both directions.
    #[track_caller]
    pub fn isolate(&mut self, hosts: impl IntoIterator<Item = impl AsRef<str>>) {
        let inside = self.ids(hosts);
        let mut outside = self.settings.ids();
        outside.retain(|node| !inside.contains(node));
        let sides = (self.list(&inside), self.list(&outside));
        self.note(format!("cut {} <> {}", sides.0, sides.1));
        for one in inside {
            for other in &outside {
                self.cut_both_ways(one, *other);
            }
        }
    }

    /// Loses a random fraction of the datagrams from one node to another, such as 0.1 for a tenth.
    /// The fraction is rounded to thousandths, and replaces the direction's earlier fraction.
    ///
    /// # Panics
    /// Panics unless the fraction is between 0 and 1.
    #[track_caller]
    pub fn lose_packets(&mut self, from: &str, to: &str, fraction: f64) {
        let ids = (self.id(from), self.id(to));
        assert!(
            (0.0..=1.0).contains(&fraction),
            "the fraction of lost packets has to be between 0 and 1, but is {fraction}"
        );
        #[expect(
            clippy::cast_possible_truncation,
            clippy::cast_sign_loss,
            reason = "the range is checked"
        )]
        let per_thousand = (fraction * 1000.0).round() as u32;
        let percent = f64::from(per_thousand) / 10.0;
        self.note(format!("lose {percent} % of {from} > {to}"));
        self.change_link(ids, |link| link.loss = per_thousand);
    }

    /// Gives a host's address a second owner: a machine outside the cluster, which runs no node.
    ///
    /// On a real network, each host sends to whichever owner has answered its ARP request first.
    /// Here the second owner wins at the `misled` hosts, and the first owner at all others. The
    /// host's own packets still arrive everywhere.
    #[track_caller]
    pub fn duplicate_address(
        &mut self,
        host: &str,
        misled: impl IntoIterator<Item = impl AsRef<str>>,
    ) {
        let (node, misled) = (self.id(host), self.ids(misled));
        let list = self.list(&misled);
        self.note(format!(
            "another machine has the address of {host}, and misleads {list}"
        ));
        self.on_world(|world| world.duplicate_address(node, misled));
    }

    /// Ends all faults of the network, including cuts from a quorum device. The hosts that a second
    /// owner has misled need 8 s to resolve the duplicated address again, as Linux does.
    pub fn heal(&mut self) {
        self.note("heal the network".into());
        self.links.clear();
        self.apply(&ScriptCommand::Heal);
        for of in self.settings.ids() {
            self.apply(&ScriptCommand::Twin { of, on: false });
        }
    }

    #[track_caller]
    fn ids(&self, hosts: impl IntoIterator<Item = impl AsRef<str>>) -> Vec<NodeId> {
        // In a closure, a panic would lose the caller's location.
        let mut ids = Vec::new();
        for host in hosts {
            ids.push(self.id(host.as_ref()));
        }
        ids
    }

    fn cut_both_ways(&mut self, one: NodeId, other: NodeId) {
        self.change_link((one, other), |link| link.cut = true);
        self.change_link((other, one), |link| link.cut = true);
    }

    fn change_link(&mut self, (from, to): (NodeId, NodeId), change: impl FnOnce(&mut Link)) {
        let link = self.links.entry((from, to)).or_default();
        change(link);
        let (from, to, link) = (vec![from], vec![to], link.clone());
        self.apply(&ScriptCommand::Link { from, to, link });
    }
}

/// # The quorum device
///
/// If the corosync.conf has a `device` of the model `net`, the cluster simulates its server,
/// `corosync-qnetd`, and a `corosync-qdevice` beside each node. The server runs from the start.
///
/// These methods panic if the cluster has no quorum device.
impl Cluster {
    /// Drops all packets between a host and the quorum device's server, until [`Self::heal`].
    #[track_caller]
    pub fn cut_from_quorum_device(&mut self, host: &str) {
        let (node, change) = (self.id(host), QdeviceChange::Cut);
        let text = format!("cut {host} <> the quorum device");
        self.change_device(text, &ScriptCommand::Qdevice { node, change });
    }

    /// Kills the quorum device's server.
    #[track_caller]
    pub fn kill_quorum_device(&mut self) {
        let text = "kill the quorum device".into();
        self.change_device(text, &ScriptCommand::Qnetd { runs: false });
    }

    /// Starts the quorum device's server again. It remembers nothing.
    #[track_caller]
    pub fn start_quorum_device(&mut self) {
        let text = "start the quorum device".into();
        self.change_device(text, &ScriptCommand::Qnetd { runs: true });
    }

    #[track_caller]
    fn change_device(&mut self, text: String, command: &ScriptCommand) {
        let machines = (self.settings.setup.iter()).flat_map(|setup| setup.machines.values());
        assert!(
            machines.into_iter().any(Machine::has_quorum_device),
            "the cluster has no quorum device: that takes a corosync.conf with the model `net`"
        );
        self.note(text);
        self.apply(command);
    }
}
