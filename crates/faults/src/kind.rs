//! The list of all kinds of fault, each with the sentence that describes it in a test's report.
//!
//! A test chooses the kinds that it can cause, and passes them to a
//! [`FaultGenerator`](crate::FaultGenerator).

/// Declares each kind together with its description, in which `{host}` and `{other}` stand for the
/// names of the hosts.
macro_rules! catalogue {
    ($($(#[$attribute:meta])* $kind:ident => $sentence:literal,)*) => {
        /// What happens to a host for a while.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        #[non_exhaustive]
        pub enum FaultKind {
            $($(#[$attribute])* $kind,)*
        }

        const SENTENCES: &[(FaultKind, &str)] = &[$((FaultKind::$kind, $sentence),)*];
    };
}

// `ringwright-turmoil` exports this type. The kinds that its `Search` can't cause are hidden from
// its documentation.
catalogue! {
    // Machines and processes.

    /// The host loses its power, and then boots again.
    Crash => "{host} is without power",
    /// All hosts lose their power.
    Blackout => "all hosts are without power",
    /// The host's process is paused, while its kernel goes on.
    Pause => "the process on {host} is paused",
    /// The whole machine stalls, as a virtual machine does, and packets to it are queued.
    Stall => "{host} stands still, and its packets wait",
    /// The host's process hardly gets the processor. In a search, it runs for 10 ms in every 50.
    Busy => "the process on {host} hardly gets the processor",
    /// The process is killed, and started again at the end. Its host refuses datagrams meanwhile.
    Kill => "the process on {host} is killed",
    /// The process is killed, and started again at once.
    #[doc(hidden)]
    QuickRestart => "the process on {host} is killed and started at once",
    /// The process is killed just before or just after its next write to the disk.
    #[doc(hidden)]
    KillAtStore => "the process on {host} is killed when it next writes",
    /// When the host enters a phase of a membership change, the other host is killed, paused or cut
    /// off.
    #[doc(hidden)]
    DuringChange => "{other} fails while {host} changes its ring",
    /// One kind of system call doesn't return.
    #[doc(hidden)]
    BlockedCall => "a call blocks on {host}",
    /// The program that embeds the node does nothing, while the node goes on.
    #[doc(hidden)]
    Hang => "the program on {host} hangs",
    /// The program drops its handles for leaderships and shards, and becomes a candidate again at
    /// the end of the fault.
    #[doc(hidden)]
    DroppedHandles => "the program on {host} drops its handles",
    /// An address is moved to the host, whose process is then paused.
    #[doc(hidden)]
    PausedMove => "the process on {host} is paused while it starts an address",

    // Networks.

    /// The host is cut off from all other hosts. In a search, these include clients and databases.
    Cut => "{host} is cut off from the other hosts",
    /// The host is cut off from the cluster's other nodes, but not from clients and databases.
    CutFromCluster => "{host} is cut off from the other nodes only",
    /// The host is cut off from clients and databases, but not from the cluster's other nodes.
    CutFromOutside => "{host} is cut off from all but the other nodes",
    /// About three times a second, a firewall forgets the host's open TCP connections, and silently
    /// drops their packets from then on. New connections work until the next time.
    LostConnections => "a firewall keeps forgetting the TCP connections of {host}",
    /// The host is cut off from one other host.
    CutFromOne => "{host} is cut off from {other}",
    /// The host can send to the other hosts, but receives nothing from them.
    SendOnly => "{host} receives nothing from the other hosts",
    /// The host receives from the other hosts, but they receive nothing from it.
    ReceiveOnly => "the other hosts receive nothing from {host}",
    /// One other host receives nothing from the host.
    OneWayCut => "{other} receives nothing from {host}",
    /// Each path to or from the host is cut with a probability of one half, independently for each
    /// direction.
    ManyCuts => "about half of the paths to and from {host} are cut",
    /// The hosts are split into two sides of any size.
    Partition => "the hosts are split into a side with {host} and a side with {other}",
    /// The packets of the host's node share 2 Mbit/s.
    NarrowLink => "the link of {host} carries 2 Mbit/s",
    /// The host answers no pings.
    FilteredPings => "{host} answers no pings",
    /// The host's interface loses its carrier, and the host's kernel reports the loss to the node.
    #[doc(hidden)]
    Unplug => "{host} has no carrier",
    /// The host's interface loses its addresses.
    #[doc(hidden)]
    LostAddress => "{host} has no address",
    /// The process is restarted before its host has an address.
    #[doc(hidden)]
    EarlyStart => "the process on {host} starts before its address is there",
    /// Another machine answers for the host's address.
    #[doc(hidden)]
    DuplicateAddress => "another machine has the address of {host}",
    /// One of the host's redundant knet links is cut.
    #[doc(hidden)]
    OneLink => "one link of {host} is cut",
    /// A share of the host's packets is lost, in both directions: 2, 10 or 30 %.
    Loss => "{host} loses packets",
    /// Most packets from the host to one other host are lost.
    #[doc(hidden)]
    LossyPath => "most packets from {host} to {other} are lost",
    /// Long packets from the host to one other host are lost.
    #[doc(hidden)]
    SmallMtu => "long packets from {host} to {other} are lost",
    /// The next few frames of one type to the host are lost.
    #[doc(hidden)]
    LostFrames => "a few frames to {host} are lost",
    /// A share of the host's packets is lost, repeated or reordered.
    #[doc(hidden)]
    Unreliable => "the packets of {host} are lost, repeated and reordered",
    /// A share of all packets is lost, repeated or reordered.
    #[doc(hidden)]
    UnreliableNetwork => "all packets are lost, repeated and reordered",
    /// The host's packets take longer, in both directions. In a search, they take up to 2 s longer.
    Delay => "the packets of {host} are delayed",
    /// Other traffic fills a queue on the way to the host.
    #[doc(hidden)]
    Queue => "the packets to {host} wait in a queue",
    /// All of the host's paths in one direction share a narrow link, whose queue drops the end of
    /// each burst.
    #[doc(hidden)]
    ShortQueue => "the packets of {host} pass a short queue",
    /// Some of the host's packets are overtaken by later packets. In a search, up to 30 % of them
    /// wait until the fault ends.
    // In ringwright's other tests, a packet scanner delays short datagrams by a millisecond, and
    // long datagrams by a second.
    LatePackets => "some packets of {host} are late",

    // Disks.

    /// The host's syncs take 2 s.
    SlowDisk => "each sync on {host} takes 2 s",
    /// The host's disk is full.
    FullDisk => "the disk of {host} is full",
    /// The host's syncs fail.
    FailingDisk => "each sync on {host} fails",
    /// The host crashes, and a bit on its disk flips.
    FlippedBit => "{host} is off, and a bit on its disk flips",
    /// The host crashes, and the end of one file is lost although it was synced.
    LostEnd => "{host} is off, and a file loses its end",

    // Operators.

    /// The host crashes, and boots with a backup of its disk from the first seconds of the run.
    OldBackup => "{host} is off, and gets an old backup",
    /// The host crashes, and boots with a disk from another cluster, namely from an earlier run of
    /// the same test.
    ForeignDisk => "{host} is off, and gets a disk of another cluster",
    /// The host crashes, and boots with an empty disk.
    Wiped => "{host} is off, and gets an empty disk",
    /// The host boots with an empty disk, and later with its old disk again. In a search, that
    /// happens halfway through, and an operator wipes the old disk at the end.
    OldDiskReturns => "{host} gets an empty disk, then its old disk, then an empty disk",
    /// The host dies, and a machine with an empty disk and another address takes over its name and
    /// runs its program. Halfway through the fault, the dead machine boots again, so that both run.
    /// At the end, an operator switches the new machine off, and wipes the old machine.
    Twin => "an empty machine replaces {host}, which boots again halfway through",
    /// The host is off, and its name resolves to a machine of another cluster, which runs the same
    /// program with the same key.
    Neighbour => "{host} is off, and its name leads to another cluster",
    /// The host's program is started again, and the old process only ends after a while. A search
    /// then calls the test's closure twice for each boot.
    SecondProcess => "the new process on {host} runs beside the old one",
    /// The last two hosts are removed from the list of members, and later added again. Each time,
    /// the other hosts are restarted one after the other. With fewer than five hosts, only the last
    /// host is removed. This suits programs with replication; for other programs, see
    /// [`PEER_CHANGES`](Self::PEER_CHANGES).
    Resize => "the cluster shrinks and grows again, by rolling restarts",
    /// The host's node is removed from the list of nodes, while it runs or after a power failure.
    /// Two remaining nodes get a tie breaker. Later, the host is added again with an empty disk.
    /// Half of the witnesses return as ordinary nodes.
    RemovedNode => "the node on {host} is removed, and later added again",
    /// The host's node is replaced, while it runs or after a power failure. Its successor has an
    /// empty disk on the same host, the next port, and an id that is higher by 100.
    ReplacedNode => "the node on {host} is replaced by a node with a new id",
    /// The host is replaced by a machine from a clone of the whole cluster.
    #[doc(hidden)]
    Cloned => "a machine of a cloned cluster replaces {host}",
    /// The process is shut down cleanly, and started again at the end. In a search, the program has
    /// 5 s after `shutdown_signal`.
    Stop => "the process on {host} is stopped",
    /// One node after another is stopped, and started with the next release, for which
    /// `is_upgraded` is true. In half of these faults, one node is upgraded and rolled back first.
    Upgrade => "the nodes are upgraded one after another",
    /// The host runs corosync instead of ringwright.
    #[doc(hidden)]
    Corosync => "{host} runs corosync",
    /// A machine without the cluster's key runs in the host's place.
    #[doc(hidden)]
    WrongKey => "{host} has another key",
    /// The timers are changed in all files, and the host reloads its file.
    #[doc(hidden)]
    Reload => "{host} reloads other timers",
    /// A resource is configured with the address of a machine outside the cluster.
    #[doc(hidden)]
    ForeignAddress => "a resource has the address of another machine",
}

impl FaultKind {
    /// The faults that a search draws by default: power failures, kills, stops, upgrades, pauses,
    /// cuts, lost and late packets, lost connections, and slow, full or failing disks. None of them
    /// damages stored data.
    pub const USUAL: &[Self] = &[
        Self::Crash,
        Self::Blackout,
        Self::Pause,
        Self::Stall,
        Self::Busy,
        Self::Kill,
        Self::Stop,
        Self::Upgrade,
        Self::Cut,
        Self::CutFromCluster,
        Self::CutFromOutside,
        Self::CutFromOne,
        Self::SendOnly,
        Self::ReceiveOnly,
        Self::Loss,
        Self::Delay,
        Self::LatePackets,
        Self::LostConnections,
        Self::NarrowLink,
        Self::FilteredPings,
        Self::SlowDisk,
        Self::FullDisk,
        Self::FailingDisk,
    ];

    /// Partial cuts, after which the hosts may disagree about which hosts are reachable.
    pub const PARTIAL_CUTS: &[Self] = &[Self::OneWayCut, Self::ManyCuts, Self::Partition];

    /// Damage to data that was synced.
    pub const DAMAGE: &[Self] = &[Self::FlippedBit, Self::LostEnd];

    /// Actions and mistakes of operators.
    pub const OPERATORS: &[Self] = &[
        Self::OldBackup,
        Self::ForeignDisk,
        Self::SecondProcess,
        Self::Resize,
    ];

    /// Faults in which a machine or a disk is replaced by another.
    pub const REPLACEMENTS: &[Self] = &[
        Self::Wiped,
        Self::OldDiskReturns,
        Self::Twin,
        Self::Neighbour,
    ];

    /// Changes of the list of nodes in a program without replication, whose hosts call `operate`
    /// and `new_node`. They need at least three nodes, and disks that keep their data.
    pub const PEER_CHANGES: &[Self] = &[Self::RemovedNode, Self::ReplacedNode];

    /// Returns the name on command lines, such as `one-way-cut`.
    #[doc(hidden)]
    #[must_use]
    pub fn name(self) -> String {
        let mut name = String::new();
        for letter in format!("{self:?}").chars() {
            if letter.is_uppercase() && !name.is_empty() {
                name.push('-');
            }
            name.push(letter.to_ascii_lowercase());
        }
        name
    }

    /// Returns the kinds with these names, which are separated by commas.
    ///
    /// # Errors
    /// If a name is unknown. The message lists all names.
    #[doc(hidden)]
    pub fn named(names: &str) -> Result<Vec<Self>, String> {
        let all = || SENTENCES.iter().map(|(kind, _)| *kind);
        let find = |name| {
            all().find(|kind| kind.name() == name).ok_or_else(|| {
                let known: Vec<_> = all().map(Self::name).collect();
                format!("`{name}` is not one of {}", known.join(", "))
            })
        };
        names.split(',').map(find).collect()
    }

    /// Describes a fault of this kind in one sentence, with the names of the two hosts.
    #[doc(hidden)]
    #[must_use]
    pub fn describe(self, host: &str, other: &str) -> String {
        let sentence = SENTENCES[self as usize].1;
        sentence.replace("{host}", host).replace("{other}", other)
    }

    /// Returns true if a fault of this kind drops all packets on the [paths that it
    /// affects](crate::Fault::hits).
    #[doc(hidden)]
    #[must_use]
    pub fn cuts(self) -> bool {
        use FaultKind as K;
        matches!(
            self,
            K::Cut
                | K::CutFromCluster
                | K::CutFromOutside
                | K::CutFromOne
                | K::SendOnly
                | K::ReceiveOnly
                | K::OneLink
        ) || K::PARTIAL_CUTS.contains(&self)
    }

    /// Returns true if the host loses data that it has synced.
    #[doc(hidden)]
    #[must_use]
    pub fn loses_data(self) -> bool {
        matches!(self, Self::OldBackup | Self::ForeignDisk | Self::Cloned)
            || Self::DAMAGE.contains(&self)
            || Self::REPLACEMENTS.contains(&self)
    }

    /// Returns true if the fault leaves all other hosts, and the paths between them, as healthy as
    /// before.
    #[doc(hidden)]
    #[must_use]
    pub fn hits_one_host(self) -> bool {
        use FaultKind as K;
        let hits_pair = matches!(
            self,
            K::CutFromOne | K::LossyPath | K::SmallMtu | K::DuringChange
        );
        let hits_all = matches!(
            self,
            K::Blackout | K::Resize | K::Upgrade | K::UnreliableNetwork
        ) || K::PEER_CHANGES.contains(&self);
        !hits_pair && !hits_all && !K::PARTIAL_CUTS.contains(&self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_kind_is_found_by_its_name() {
        for &(kind, _) in SENTENCES {
            assert_eq!(FaultKind::named(&kind.name()), Ok(vec![kind]));
        }
        let error = FaultKind::named("one-way-cut,flood").unwrap_err();
        assert!(
            error.starts_with("`flood` is not one of crash, "),
            "{error}"
        );
    }
}
