//! Environment faults: problems around the nodes, such as slow or lying agents, as opposed to
//! failures of machines and links. The random schedules in `random.rs` inject them. They are
//! modelled on what happened on real hosts.

use std::collections::BTreeSet;
use std::time::Duration;

use ringwright_node::unstable::Stack;
use ringwright_node::unstable::manager::{Change, ChangeError, Manager, StoredCib};
use ringwright_sims::{ScriptedCluster, Step};

use super::{ADDRESS, configuration, n, nodes, restart};

/// The time for which a kernel checks for duplicates of an IPv6 address.
const DETECTION: Duration = Duration::from_millis(1_700);

/// One kind of environment fault. `RINGWRIGHT_ENVIRONMENT_FAULTS` takes these names.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum EnvironmentFault {
    /// Daemons are never restarted. A restart would clear their recorded failures, and hide bugs.
    NoRestarts,
    /// The start of an address takes longer than a lease.
    SlowStarts,
    /// A resource has an address that belongs to a machine outside the cluster.
    ForeignAddress,
    /// There is a fence device, and services that need it: one of them is a clone with a promoted
    /// instance.
    FenceDevice,
    /// No node knows the class of a resource.
    UnknownClass,
    /// An agent starts successfully, but its monitor reports that nothing is running.
    NeverRunning,
    /// A process that resumes within its last lease announces an address that its host has
    /// released.
    LateAnnouncements,
    /// Clients that need conservative timeouts come and go, so that faults hit while leases change
    /// their length.
    ChangingMode,
    /// Calls block on some machines for many seconds, and then go on.
    BlockingCalls,
    /// Maintenance begins and ends, and leases change their length, so that faults hit while
    /// holders follow these options.
    ChangingOptions,
}

impl EnvironmentFault {
    /// The faults that a cluster has to cope with. `LateAnnouncements` is left out: it simulates a
    /// bug, to test the checks.
    pub(super) const ALL: [Self; 9] = [
        Self::NoRestarts,
        Self::SlowStarts,
        Self::ForeignAddress,
        Self::FenceDevice,
        Self::UnknownClass,
        Self::NeverRunning,
        Self::ChangingMode,
        Self::BlockingCalls,
        Self::ChangingOptions,
    ];

    /// Resources that this environment fault adds to the configuration.
    fn resources(self) -> &'static str {
        match self {
            Self::ForeignAddress => {
                "<primitive id=\"Typo\" class=\"ocf\" provider=\"heartbeat\" type=\"IPaddr2\"/>"
            }
            Self::FenceDevice => {
                "<primitive id=\"web\" class=\"ocf\" provider=\"pacemaker\" type=\"Dummy\"><operations>\
<op id=\"wm\" name=\"monitor\" interval=\"2s\"/></operations></primitive>\
<clone id=\"db-clone\"><meta_attributes id=\"dm\"><nvpair id=\"dp\" name=\"promotable\" value=\"true\"/>\
<nvpair id=\"dn\" name=\"notify\" value=\"true\"/></meta_attributes><primitive id=\"db\" class=\"ocf\" provider=\"pacemaker\" \
type=\"Stateful\"><operations><op id=\"do\" name=\"monitor\" interval=\"3s\"/>\
<op id=\"dpm\" name=\"monitor\" interval=\"2s\" role=\"Promoted\"/></operations></primitive></clone>\
<primitive id=\"power\" class=\"stonith\" type=\"fence_x\"><operations><op id=\"pm\" name=\"monitor\" interval=\"60s\"/>\
</operations></primitive>"
            }
            Self::UnknownClass => "<primitive id=\"probe\" class=\"nagios\" type=\"check_http\"/>",
            Self::NeverRunning => {
                "<primitive id=\"liar\" class=\"ocf\" provider=\"test\" type=\"NeverRunning\"><operations>\
<op id=\"lm\" name=\"monitor\" interval=\"10s\"/></operations></primitive>"
            }
            Self::NoRestarts
            | Self::SlowStarts
            | Self::LateAnnouncements
            | Self::ChangingMode
            | Self::BlockingCalls
            | Self::ChangingOptions => "",
        }
    }
}

/// The environment faults of a cluster.
#[derive(Debug)]
pub(super) struct EnvironmentFaults {
    /// All faults of this run.
    pub(super) all: BTreeSet<EnvironmentFault>,
    /// Environment faults whose resources are in the configuration.
    configured: BTreeSet<EnvironmentFault>,
}

impl EnvironmentFaults {
    /// Causes these environment faults, except for the resources that some of them need.
    pub(super) fn cause(all: BTreeSet<EnvironmentFault>, c: &mut ScriptedCluster) -> Self {
        let environment = c.environment();
        if all.contains(&EnvironmentFault::SlowStarts) {
            environment.delays.insert("start Second".into(), DETECTION);
        }
        if all.contains(&EnvironmentFault::ForeignAddress) {
            environment.foreign_addresses.insert("Typo".into());
        }
        environment.announces = all.contains(&EnvironmentFault::LateAnnouncements);
        let configured = BTreeSet::new();
        Self { all, configured }
    }

    pub(super) fn have(&self, fault: EnvironmentFault) -> bool {
        self.all.contains(&fault)
    }

    /// Returns true if an action is retried forever, so that the cluster is never idle.
    pub(super) fn never_settle(&self) -> bool {
        self.have(EnvironmentFault::ForeignAddress) || self.have(EnvironmentFault::NeverRunning)
    }

    /// Returns a configuration with two addresses and the resources of the environment faults. The
    /// first address prefers this node, or is stopped.
    pub(super) fn configuration(&self, preferred: u32, role: &str) -> Change {
        let more = self
            .configured
            .iter()
            .copied()
            .map(EnvironmentFault::resources);
        let more: String = more.collect();
        let role = format!(
            "<meta_attributes id=\"r\"><nvpair id=\"r-t\" name=\"target-role\" value=\"{role}\"/></meta_attributes><operations>"
        );
        let first = ADDRESS.replace("<operations>", &role);
        let second = ADDRESS.replace("ClusterIP", "Second");
        let all = format!("{first}{second}{more}");
        let fencing = self.configured.contains(&EnvironmentFault::FenceDevice);
        let options = [("stonith-enabled", if fencing { "true" } else { "false" })];
        let Change::Replace {
            text,
            based_on: base,
        } = configuration(&options, &all)
        else {
            unreachable!("the change replaces the whole configuration");
        };
        // Any node may have the promoted instance.
        let promotes = if fencing {
            "<rsc_location id=\"d\" rsc=\"db-clone\"><rule id=\"dr\" role=\"Promoted\" score=\"5\">\
<expression id=\"de\" attribute=\"#uname\" operation=\"defined\"/></rule></rsc_location>"
        } else {
            ""
        };
        let prefers = format!(
            "<constraints><rsc_location id=\"p\" rsc=\"ClusterIP\" node=\"node{preferred}\" score=\"1000\"/>{promotes}</constraints>"
        );
        let text = text.replace("<constraints/>", &prefers).into();
        Change::Replace {
            text,
            based_on: base,
        }
    }

    /// Returns the resources that must run once all faults are over.
    pub(super) fn expected(&self) -> Vec<&'static str> {
        let mut expected = vec!["ClusterIP"];
        if !self.all.is_empty() {
            expected.push("Second");
        }
        if self.have(EnvironmentFault::FenceDevice) {
            expected.extend(["web", "db (promoted)"]);
        }
        expected
    }

    /// Applies the configuration for the environment faults. Parts that would be refused now are
    /// stored on disk, as if accepted by an older version.
    pub(super) fn configure(&mut self, c: &mut ScriptedCluster) {
        let (new, old) = (self.all.iter(), EnvironmentFault::UnknownClass);
        self.configured = new.copied().filter(|it| *it != old).collect();
        assert_eq!(self.request_until_accepted(c), None);
        if self.have(old) {
            self.configured.insert(old);
            self.restart_with_stored(c);
            c.pass(Duration::from_secs(15));
        }
    }

    /// Restarts all nodes with this configuration on their disks.
    fn restart_with_stored(&self, c: &mut ScriptedCluster) {
        let Change::Replace { text, .. } = self.configuration(1, "Started") else {
            unreachable!("the change replaces the whole configuration");
        };
        let ids = nodes(c);
        let stored = ids
            .iter()
            .filter_map(|id| c.world().executor(*id).base.as_ref());
        let newest = stored.map(|base| base.version().epoch).max();
        let epoch = format!("epoch=\"{}\" num", newest.unwrap_or(0) + 1);
        let new = StoredCib::parse("cib.xml", &text.replace("epoch=\"0\" num", &epoch)).unwrap();
        for id in &ids {
            c.crash(*id);
            c.executor(*id).base = Some(new.clone());
        }
        for id in ids {
            restart(c, id);
        }
    }

    /// Requests the configuration, and retries if there is no quorum. Returns the reason if it is
    /// refused.
    pub(super) fn request_until_accepted(&self, c: &mut ScriptedCluster) -> Option<ChangeError> {
        for _ in 0..5 {
            let id = c.request(1, self.configuration(1, "Started"));
            c.within(Duration::from_secs(5), |c| c.answer(1, id).is_some());
            match c.world().answer(1, id) {
                Some(Ok(_)) => return None,
                Some(Err(ChangeError::NoQuorum)) | None => {}
                Some(Err(error)) => return Some(error.clone()),
            }
        }
        None
    }

    /// Returns true if all nodes are members, and everything runs exactly once.
    pub(super) fn is_placed(&self, world: &Step, ids: &[u32]) -> bool {
        let is_whole = |m: &Manager| m.is_quorate() && m.members().len() == ids.len();
        let mut managers = ids
            .iter()
            .map(|id| world.node(n(*id)).and_then(Stack::manager));
        let mut expected = self.expected().into_iter();
        managers.all(|manager| manager.is_some_and(is_whole))
            && expected.all(|it| world.holders(it).len() == 1)
    }
}
