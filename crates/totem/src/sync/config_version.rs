//! Compares `totem.config_version` when nodes meet. As in corosync, a node that has just started
//! with an older configuration than the members leaves again.

/// Result of the version check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// This node may stay.
    Stay,
    /// This node has just started and must not join, because its version is not the highest.
    Leave {
        /// Our version.
        own: u64,
        /// The highest among the members.
        highest: u64,
    },
}

/// Compares `totem.config_version` once, in the first synchronisation with other nodes.
#[derive(Clone, Debug)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct ConfigVersion {
    /// This node's version; 0 for none.
    own: u64,
    /// The highest version that has been seen in the present synchronisation.
    highest: u64,
    /// True once the versions have been compared, which happens only once after a start.
    checked: bool,
}

impl ConfigVersion {
    /// Creates the check; `own` is the configured version, 0 for none.
    #[must_use]
    pub fn new(own: u64) -> Self {
        Self {
            own,
            highest: own,
            checked: false,
        }
    }

    /// Sets the version after a reload. Returns true if it changed. A node that has joined stays
    /// regardless of its version.
    pub fn change(&mut self, own: u64) -> bool {
        core::mem::replace(&mut self.own, own) != own
    }

    /// Returns our version.
    #[must_use]
    pub fn own(&self) -> u64 {
        self.own
    }

    /// Starts a synchronisation.
    pub fn init(&mut self) {
        self.highest = self.own;
    }

    /// Records another member's version.
    pub fn on_version(&mut self, version: u64) {
        self.highest = self.highest.max(version);
    }

    /// Compares the versions once all are known. `transitional` is false for the node's very first
    /// ring, in which it is alone and nothing is compared.
    pub fn activate(&mut self, transitional: bool) -> Verdict {
        if !transitional || core::mem::replace(&mut self.checked, true) {
            return Verdict::Stay;
        }
        let Self { own, highest, .. } = *self;
        if own != 0 && highest != own {
            Verdict::Leave { own, highest }
        } else {
            Verdict::Stay
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_fresh_node_with_an_older_version_leaves() {
        let mut fresh = ConfigVersion::new(6);
        fresh.init();
        assert_eq!(fresh.activate(false), Verdict::Stay);
        fresh.init();
        fresh.on_version(7);
        assert_eq!(fresh.activate(true), Verdict::Leave { own: 6, highest: 7 });

        let mut newer = ConfigVersion::new(8);
        newer.init();
        newer.on_version(7);
        assert_eq!(newer.activate(true), Verdict::Stay);
        newer.on_version(9);
        assert_eq!(
            newer.activate(true),
            Verdict::Stay,
            "only the first check matters"
        );

        let mut unversioned = ConfigVersion::new(0);
        unversioned.on_version(7);
        assert_eq!(unversioned.activate(true), Verdict::Stay);
    }
}
