//! The interface of the [`Coordinator`](super::Coordinator). Its inputs are the program's calls and
//! the results of disk work. Its outputs are the work that the caller has to do, and the answers to
//! calls.

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::time::Duration;

use bytes::Bytes;
use ringwright_replica::cluster::{Candidacy, Loss, Profile, Registry, Role};
use ringwright_replica::{self as replica, Applied, Fence, Identity, Log, Part, SnapshotFile};
use ringwright_totem::GroupName;

/// Names one of a node's replicas. The caller chooses the numbers, and never uses one twice.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct ReplicaId(pub u64);

impl ReplicaId {
    /// The replica that holds the cluster's [`Registry`]. The coordinator applies its commands
    /// itself.
    pub const REGISTRY: Self = Self(0);
}

/// A call of the program, or the end of some work that an [`Output`] has asked for.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub enum Input {
    /// Starts this node's part in the cluster of voters, leaders and shards. Rejected the second
    /// time.
    Start(Box<Start>),
    /// Starts one of the program's replicas. Rejected if a replica of that name runs.
    Open(ReplicaId, Box<Open>),
    /// Ends a replica that can't go on, or whose opening was cancelled. Its calls get no answers.
    Close(ReplicaId),
    /// Input for a replica; ignored if the replica has ended.
    Replica(ReplicaId, ReplicaInput),
    /// Input for the cluster; ignored unless that is running.
    Cluster(ClusterInput),
}

/// A replica as its files have it, and its settings.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct Open {
    /// The name, which is the same on all nodes.
    pub name: String,
    /// The stored log.
    pub log: Log,
    /// The protocol's settings, with the first voters. If they ask for a recorded creation, the
    /// cluster has to run.
    pub config: replica::Config,
    /// The time after which its calls fail.
    pub timeout: Duration,
    /// The highest token of the cluster from whose backup the initial state comes; 0 without a
    /// backup.
    pub restored_token: u64,
}

/// All that the cluster starts from.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct Start {
    /// The registry's replica.
    pub replica: Open,
    /// The registry as loaded from the snapshot of the log in `replica`. If that log has no
    /// snapshot, a new registry with the first voters.
    pub registry: Registry,
    /// What this process tells the others. The coordinator fills in the disk.
    pub profile: Profile,
    /// A random number that tells this process from earlier ones.
    pub nonce: u64,
    /// The time of day, from which tokens begin.
    pub since_1970: Duration,
    /// How long an empty node listens for an existing cluster before it takes part in founding one.
    pub listening_time: Duration,
    /// The time without [`ClusterInput::Alive`] after which the program is taken to hang.
    pub hang_timeout: Duration,
}

/// Input for one replica. The caller numbers its calls in ascending order.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub enum ReplicaInput {
    /// Issues commands. A command with a condition is only applied if the condition holds. The
    /// commands get consecutive numbers, which end with
    /// [`Replica::last_command`](replica::Replica::last_command).
    Commands(Vec<(Vec<u8>, Option<replica::Condition>)>),
    /// Requests [`replica::Output::Read`] with this call's number, once the state has everything
    /// that is committed now.
    Read(u64),
    /// Like [`ReplicaInput::Read`], but without asking other nodes. The state may be stale, but is
    /// never older than at an earlier call.
    Peek(u64),
    /// Lets these voters continue without a majority of the earlier voters.
    Force {
        /// The number of the call.
        call: u64,
        /// The new voters.
        voters: BTreeSet<u32>,
    },
    /// Has all replicas skip a command that has panicked here.
    Skip {
        /// The number of the call.
        call: u64,
        /// The command's index.
        index: u64,
    },
    /// Declares that this node's state is right, although other states differ from it.
    Trust,
    /// This is the result of a [`replica::Output::Digest`].
    Digested(Option<u64>),
    /// Requests [`Report::Backup`]. A snapshot that fails cancels the request.
    Backup,
    /// All records up to the record with this number are stored.
    Saved(u64),
    /// A [`replica::Output::Apply`] is done.
    Applied(Box<Applied>),
    /// The snapshot is complete. Contains its file, unless the snapshot needs no file.
    Compacted(Option<SnapshotFile>),
    /// A snapshot couldn't be made.
    CompactionFailed,
    /// A snapshot can't be made yet. Unlike a failure, this cancels no backup.
    CompactionPostponed,
    /// A [`replica::Output::Load`] of the program's state is done.
    Loaded,
    /// A [`replica::Output::Load`] of the registry is done, and this is the content of the file.
    RegistryLoaded(Box<Registry>),
    /// The file of a [`replica::Output::Load`] is damaged.
    LoadFailed,
    /// These are the bytes of a [`replica::Output::ReadPart`].
    PartRead(Part, Bytes),
    /// A [`replica::Output::WritePart`] is done; false if it has failed.
    PartWritten(bool),
    /// A snapshot's file is damaged.
    FileDamaged(SnapshotFile),
    /// A [`replica::Output::WriteArchive`] is done; false if it has failed.
    Archived(bool),
    /// These are the bytes of a [`replica::Output::ReadArchive`]; none if it has failed.
    ArchiveRead(replica::ArchivePart, Bytes),
    /// Has the members compare their states now.
    Compare,
}

/// Input for this process's part in the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub enum ClusterInput {
    /// Makes this process a candidate for items of a group, replacing an earlier candidacy.
    Candidacy {
        /// The name of the leadership or of the set of shards.
        group: String,
        /// The items.
        candidacy: Candidacy,
        /// The time that the program has to release an item that is recalled.
        grace: Duration,
    },
    /// Withdraws the candidacy in a group, and releases the group's items.
    Resign(String),
    /// The program no longer uses the item with this fencing token.
    Release(u64),
    /// Replaces the program's own data, which all members see.
    Data(Vec<u8>),
    /// The node's newest key has this fingerprint.
    Key(u32),
    /// The program still runs, and this is its hang timeout from now on. It says so
    /// [`HEARTBEATS`](super::HEARTBEATS) times within that time.
    Alive(Duration),
    /// An operator asks for the cluster to be founded (true), or no longer does (false).
    Found(bool),
    /// A node of an existing cluster is looking for this node, which therefore mustn't found one.
    Called,
    /// A node of the cluster says that this node's disk is retired.
    Retired,
    /// An operator lets this disk retire its node's earlier disk, although a replica needs that
    /// disk. The permission ends with the next change of the voters.
    GiveUpEarlierDisk,
    /// The node gives up its items and its sequencers' roles (true), or takes items again (false).
    Drain(bool),
}

/// Something that the caller must do, or may want to know, in order.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub enum Output {
    /// Send a datagram past the ring. It may be lost. A node turns this into its own output.
    Transmit {
        /// The receiver.
        to: u32,
        /// The datagram.
        bytes: Bytes,
    },
    /// The members have changed, and have a majority of the voters (true) or lack it. A node turns
    /// this into its own event.
    Quorum(bool),
    /// An output of a replica's protocol, other than messages. After [`replica::Output::Stop`], the
    /// replica has ended.
    Replica(ReplicaId, replica::Output),
    /// News about a replica.
    Report(ReplicaId, Report),
    /// Write this registry to a snapshot's file, and answer as for [`replica::Output::Compact`].
    SaveRegistry(Arc<Registry>),
    /// The program may use an item, until the lease ends or the item is lost. Tokens come in
    /// ascending order.
    Won {
        /// The item's group.
        group: String,
        /// The item's name within the group.
        key: Vec<u8>,
        /// The fence for the owner's commands, with the token.
        fence: Fence,
    },
    /// The item with this fencing token is to move to another node: answer with
    /// [`ClusterInput::Release`].
    Recalled(u64),
    /// The program must no longer use the item with this token.
    Lost(u64, Loss),
    /// The lease that covers all items which the program owns at this point of the outputs.
    Lease {
        /// When the lease ends.
        until: Duration,
        /// The length of the leases that this process asks for.
        length: Duration,
    },
    /// The program hangs (true), or runs again (false).
    Hung(bool),
    /// This many datagrams for the replicas or leases couldn't be decoded so far, and were dropped.
    /// The number is only reported each time it has doubled. The second field is the last
    /// datagram's format, if this release doesn't read that format.
    Undecodable(u64, Option<u8>),
    /// What this node knows of its cluster has changed.
    View(Box<View>),
}

/// News about a replica.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub enum Report {
    /// The replica has begun (true) or ceased (false) to take commands.
    Serves(bool),
    /// The replica has been unavailable for a while. Its status gives the reason.
    Unavailable,
    /// The replica has a term, but has been stuck or behind for seconds, for this reason; `None`
    /// once it keeps up again.
    Trouble(Option<replica::NotReady>),
    /// The process gives up its items (true), because this replica lags behind other nodes, or that
    /// has ended (false).
    Unfit(bool),
    /// The time for this command is over. Unless it is withdrawn, it may still be applied, and then
    /// gets its answer.
    CommandExpired {
        /// The number of the command.
        number: u64,
        /// True if the command will never be applied.
        is_withdrawn: bool,
    },
    /// The call with this number has ended. A read that succeeds ends with
    /// [`replica::Output::Read`] instead.
    Call(u64, Outcome),
    /// This snapshot is the backup that was requested.
    Backup(replica::Backup),
}

/// How a call has ended.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub enum Outcome {
    /// The command is skipped.
    Skipped,
    /// The forced voters serve.
    Forced {
        /// The index of the last command that they have kept.
        commands: u64,
        /// The earlier voters that are no longer among them.
        shut_out: BTreeSet<u32>,
    },
    /// The time is over, and nothing was changed.
    Unavailable,
    /// The call has timed out, and the change may still happen.
    Unknown,
    /// The call makes no sense, and nothing was changed.
    Refused(Refusal),
}

/// Why a call of an operator makes no sense.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub enum Refusal {
    /// The replica would have no voter.
    NoVoter,
    /// A majority is there, so nothing has to be forced.
    HasMajority,
    /// These nodes would be voters, but don't run the replica on this ring.
    Absent(BTreeSet<u32>),
    /// These nodes are present, but a recovery doesn't name them.
    Unnamed(BTreeSet<u32>),
    /// The replica doesn't wait in front of the command with this index after a panic.
    NotPanicked(u64),
    /// These nodes have applied the command that is to be skipped.
    AppliedBy(BTreeSet<u32>),
    /// No present node has any data of the replica with this name.
    NoData(String),
}

/// What a node knows of its cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub struct View {
    /// True if a majority of the voters is present and agrees. While the members change, it keeps
    /// its value.
    pub is_quorate: bool,
    /// True if `registry` has all that was committed when the members last changed.
    pub is_current: bool,
    /// The nodes of this cluster that are in touch with this node.
    pub members: BTreeSet<u32>,
    /// The registry as it was when it was last current.
    pub registry: Arc<Registry>,
    /// The identities of the cluster and of this node's disk.
    pub identity: Identity,
    /// True while this node is [drained](ClusterInput::Drain).
    pub is_drained: bool,
    /// True while the program [hangs](Output::Hung).
    pub is_hung: bool,
    /// The names of the replicas that this node's program has declared.
    pub declared: Arc<BTreeSet<String>>,
}

impl View {
    /// Returns true if the registry's records describe the disk that has a peer's vote. The
    /// registry only learns of a new disk a moment after that disk has got the vote.
    pub fn has_recorded_disk(&self, node: u32) -> bool {
        let voting = self.identity.voters.get(node).and_then(|voter| voter.disk);
        let peer = self.registry.peers().get(&node);
        peer.is_some_and(|peer| peer.disk.is_none_or(|disk| Some(disk) == voting))
    }

    /// Returns the stored replicas, declared or not, that can't do without a node's voting disk.
    pub fn replicas_needing(&self, node: u32) -> impl Iterator<Item = &str> {
        let stays = |other| {
            self.has_recorded_disk(other) && self.registry.peers()[&other].role == Role::Voter
        };
        self.registry.replicas().needing(node, stays)
    }

    /// Returns a replica that can't do without the earlier disk of this node, whose id is `me`.
    /// This node's present disk gets no vote as long as there is such a replica.
    pub fn replica_needing_earlier_disk(&self, me: u32) -> Option<&str> {
        let voting = self.identity.voters.get(me)?.disk?;
        let is_new_disk = Some(voting) != self.identity.disk;
        is_new_disk.then(|| self.replicas_needing(me).next())?
    }

    /// Returns the stored replicas that this node has declared, and in which `node` has no vote
    /// yet.
    pub fn replicas_lacked_by(&self, node: u32) -> impl Iterator<Item = &str> {
        let stored = self.registry.replicas().stored();
        stored.filter_map(move |(name, record)| {
            let is_lacked = record.holders.get(&node) != Some(&true);
            (is_lacked && self.declared.contains(name)).then_some(name)
        })
    }
}

/// A request to the ring. Requests take effect in their order.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub enum RingRequest {
    /// Join a replica's group.
    Join(GroupName),
    /// Leave a replica's group.
    Leave(GroupName),
}
