//! This process's part in the embedded cluster. It applies the registry's commands, tells the
//! registry what the program wants to own, and passes lease datagrams and won items between the
//! [`Member`] and the caller.

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::mem::{replace, take};
use core::time::Duration;

use ringwright_map::VecMap;
use ringwright_replica::cluster::{self, Command, Member, Registry, ReplicaChange};
use ringwright_replica::{Consent, Creation, Failure, Fence, State, Voters};

use super::calls::{ForceCall, TIMEOUT_MAX};
use super::instance::{Fences, Outbox, ReplicaInstance};
use super::io::{ClusterInput, Output, ReplicaId, Start, View};
use crate::direct::Topic;

/// The number of times that a program says that it is alive within its
/// [timeout](Start::hang_timeout).
pub const HEARTBEATS: u32 = 4;
/// A leaving node waits this long for the registry to record that it is leaving. If that fails, the
/// other nodes wait for its lease to end.
const LEAVE_TIME: Duration = Duration::from_secs(2);
/// An empty node that an existing cluster has pinged waits this long for a ring with that cluster,
/// before it may found a cluster of its own.
const CALL_TIME: Duration = Duration::from_secs(30);
/// A majority waits this long for the other voters that run to open a new replica too. One of them
/// may have a backup to restore.
const CREATION_GRACE: Duration = Duration::from_secs(2);

/// The registry as the state of its replica.
#[derive(Clone, Debug, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct RegistryState(pub(super) Arc<Registry>);

impl State for RegistryState {
    fn apply(&mut self, _: u64, command: &[u8]) -> Result<Option<Vec<u8>>, Failure> {
        // A newer version of this program has written the command.
        let command = postcard::from_bytes(command).map_err(|_| Failure::Transient)?;
        let reply = Arc::make_mut(&mut self.0).apply(command);
        let reply = postcard::to_allocvec(&reply);
        Ok(Some(reply.expect("serialization to a vector never fails")))
    }
}

fn encode(command: &Command) -> Vec<u8> {
    postcard::to_allocvec(command).expect("serialization to a vector never fails")
}

/// Issues the command that gives the registry the new voters, for each forcing call that `is_due`
/// selects and that has no such command yet.
pub(super) fn tell_forced_voters(
    registry: &mut ReplicaInstance,
    is_due: impl Fn(&ForceCall) -> bool,
) {
    for force in &mut registry.calls.forces {
        if force.command.is_none() && is_due(force) {
            let command = encode(&Command::Force(force.voters.clone()));
            force.command = Some(registry.replica.command(command));
        }
    }
}

/// Decides whether an empty node takes part in founding the cluster.
#[derive(Clone, Debug, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
struct Founding {
    /// Until when the node listens for an existing cluster; `None` afterwards.
    listens_until: Option<Duration>,
    /// True if the node needs no operator's request.
    is_automatic: bool,
    /// True while an operator asks for the cluster to be founded.
    is_requested: bool,
}

impl Founding {
    /// Returns what this node tells the other empty nodes about founding the cluster.
    fn consent(&self) -> Consent {
        match self {
            Self {
                listens_until: Some(_),
                ..
            } => Consent::Listening,
            Self {
                is_requested: true, ..
            } => Consent::Requested,
            Self {
                is_automatic: true, ..
            } => Consent::Given,
            Self { .. } => Consent::OnRequest,
        }
    }
}

/// Returns when a program that runs now is taken to hang, unless it sends another heartbeat.
fn hang_deadline(now: Duration, timeout: Duration) -> Duration {
    let timeout = timeout.min(TIMEOUT_MAX);
    // The program may have run on for most of a period after its last heartbeat.
    now + timeout + timeout / HEARTBEATS
}

/// This process's part in the embedded cluster.
#[derive(Clone, Debug, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct ClusterProcess {
    me: u32,
    /// This process's candidacies, its lease, and the leases that it has granted.
    pub(super) member: Member,
    /// The registry with all commands that its replica has applied.
    pub(super) state: RegistryState,
    /// The replica's applied index when `view` was last made current.
    viewed_index: u64,
    /// What the caller was last told.
    pub(super) view: View,
    /// The voters for the program's replicas: the first voters, until the registry is current.
    voters: BTreeSet<u32>,
    /// The fencing tokens of the items that the program owns.
    pub(super) fences: Fences,
    /// The end of the lease, as the caller was last told.
    lease_end: Duration,
    /// The number of the last command that this process has issued for itself.
    last_command: u64,
    /// The next change that the record of each replica needs, by name.
    record_changes: VecMap<String, ReplicaChange>,
    /// When to check again on a replica whose creation waits for the last voters.
    creation_at: Option<Duration>,
    /// The time of day at this node's time zero.
    zero_since_1970: Duration,
    /// Whether an empty node takes part in founding the cluster.
    founding: Founding,
    /// The voters at the time of the last [`ClusterInput::GiveUpEarlierDisk`].
    given_up_among: Option<Voters>,
    /// When the program's next heartbeat is overdue.
    hang_deadline: Duration,
    /// Once the node is leaving: until when it waits for the others to take note.
    leaves_at: Option<Duration>,
    /// The earliest deadline, as computed after the last outputs.
    pub(super) due: Option<Duration>,
}

impl ClusterProcess {
    /// Creates the cluster beside the registry's replica.
    pub(super) fn new(
        now: Duration,
        me: u32,
        mut start: Start,
        registry: &mut ReplicaInstance,
    ) -> Self {
        start.profile.disk = registry
            .replica
            .identity()
            .disk
            .expect("a replica has a disk");
        let founding = Founding {
            listens_until: Some(now + start.listening_time),
            is_automatic: start.profile.founds_by_itself,
            is_requested: false,
        };
        registry.replica.set_consent(now, founding.consent());
        Self {
            me,
            voters: start.profile.listed.clone(),
            member: Member::new(now, me, start.nonce, start.profile),
            state: RegistryState(Arc::new(start.registry)),
            viewed_index: 0,
            view: View::default(),
            fences: Fences::new(),
            lease_end: Duration::ZERO,
            last_command: 0,
            record_changes: VecMap::new(),
            creation_at: None,
            zero_since_1970: start.since_1970.saturating_sub(now),
            founding,
            given_up_among: None,
            hang_deadline: hang_deadline(now, start.hang_timeout),
            leaves_at: None,
            due: None,
        }
    }

    pub(super) fn handle_input(&mut self, now: Duration, input: ClusterInput, outbox: &mut Outbox) {
        match input {
            ClusterInput::Candidacy {
                group,
                candidacy,
                grace,
            } if self.leaves_at.is_none() => {
                self.member.set_candidacy(group, candidacy, grace);
            }
            // A node that is leaving takes on nothing. The coordinator handles a retirement.
            ClusterInput::Candidacy { .. } | ClusterInput::Retired => {}
            ClusterInput::Resign(group) => self.member.resign(&group),
            ClusterInput::Release(token) => self.member.release(token),
            ClusterInput::Data(data) => self.member.set_data(data),
            ClusterInput::Key(key) => self.member.set_key(key),
            ClusterInput::Alive(timeout) => {
                self.hang_deadline = hang_deadline(now, timeout);
                self.set_hung(false, outbox);
            }
            ClusterInput::Drain(is_drained) => self.view.is_drained = is_drained,
            ClusterInput::GiveUpEarlierDisk => {
                self.given_up_among = Some(self.view.identity.voters.clone());
            }
            ClusterInput::Found(is_requested) => self.founding.is_requested = is_requested,
            ClusterInput::Called => self.founding.listens_until = Some(now + CALL_TIME),
        }
    }

    fn set_hung(&mut self, is_hung: bool, outbox: &mut Outbox) {
        if self.member.is_hung() != is_hung {
            self.member.set_hung(is_hung);
            self.view.is_hung = is_hung;
            outbox.outputs.push_back(Output::Hung(is_hung));
        }
    }

    /// Returns when the program counts as hung without another heartbeat; `None` if it already
    /// counts as hung.
    fn hangs_at(&self) -> Option<Duration> {
        (!self.member.is_hung()).then_some(self.hang_deadline)
    }

    /// Handles the content of a datagram about a lease. Returns `None` if it can't be decoded.
    pub(super) fn on_datagram(&mut self, now: Duration, content: &[u8]) -> Option<()> {
        let (history, from, datagram) =
            postcard::from_bytes::<(Option<u64>, _, _)>(content).ok()?;
        // A datagram from another cluster with the same key is ignored.
        if history == self.view.identity.history {
            self.member.on_datagram(now, from, datagram);
        }
        Some(())
    }

    /// Handles the deadlines that have passed. Returns true if the replicas that wait for their
    /// creation have to be checked again.
    pub(super) fn on_timeout(&mut self, now: Duration, outbox: &mut Outbox) -> bool {
        if self.hangs_at().is_some_and(|at| at <= now) {
            self.set_hung(true, outbox);
        }
        self.member.on_timeout(now);
        self.founding.listens_until.take_if(|at| *at <= now);
        self.creation_at.take_if(|at| *at <= now).is_some()
    }

    /// Gives up all that this process owns, permanently.
    pub(super) fn leave(&mut self, now: Duration) {
        self.member.leave();
        self.leaves_at.get_or_insert(now + LEAVE_TIME);
    }

    /// Returns true if the node is leaving, and has no reason to wait any longer.
    pub(super) fn has_left(&self, now: Duration) -> bool {
        self.leaves_at
            .is_some_and(|at| at <= now || self.member.has_left())
    }

    /// Ends the cluster at once, because the registry's replica has ended, or the node leaves.
    pub(super) fn end(mut self, outbox: &mut Outbox) {
        self.member.leave();
        self.take_outputs(outbox);
        if take(&mut self.view.is_quorate) && self.leaves_at.is_none() {
            outbox.outputs.push_back(Output::Quorum(false));
        }
        self.view.is_current = false;
        self.view.members.clear();
        outbox.outputs.push_back(Output::View(Box::new(self.view)));
    }

    /// Updates the caller's view of the cluster from the registry's replica. Returns true if the
    /// view has changed.
    pub(super) fn update_view(
        &mut self,
        now: Duration,
        registry: &ReplicaInstance,
        outbox: &mut Outbox,
    ) -> bool {
        let (replica, old) = (&registry.replica, &self.view);
        let (members, is_current) = (replica.related_members(), registry.serves);
        let voters = replica.voters().nodes();
        let may_serve = voters.intersection(&members).count() > voters.len() / 2
            && registry.unavailability.is_none();
        // Quorum is kept through an election, as long as a majority of the voters is still present.
        let is_quorate = is_current || old.is_quorate && may_serve;
        let has_new_quorum = (is_quorate, &members) != (old.is_quorate, &old.members);
        let has_new_state =
            is_current && replace(&mut self.viewed_index, replica.applied()) != replica.applied();
        let identity = replica.identity();
        if !has_new_quorum
            && !has_new_state
            && is_current == old.is_current
            && identity == old.identity
        {
            return false;
        }
        if is_current {
            self.view.registry = self.state.0.clone();
            self.voters = self.state.0.staying_voters();
            self.member
                .on_registry(now, self.state.0.clone(), members.clone());
        } else {
            self.member.on_registry_outdated();
        }
        let view = &mut self.view;
        (
            view.is_quorate,
            view.is_current,
            view.members,
            view.identity,
        ) = (is_quorate, is_current, members, identity);
        outbox
            .outputs
            .push_back(Output::View(Box::new(view.clone())));
        if has_new_quorum {
            outbox.outputs.push_back(Output::Quorum(is_quorate));
        }
        true
    }

    /// Records that the program has declared a replica.
    pub(super) fn declare(&mut self, name: String, outbox: &mut Outbox) {
        Arc::make_mut(&mut self.view.declared).insert(name);
        outbox
            .outputs
            .push_back(Output::View(Box::new(self.view.clone())));
    }

    /// Tells a replica what the registry says about it: its voters, and the record of its creation.
    pub(super) fn inform_replica(&self, now: Duration, instance: &mut ReplicaInstance) {
        let replica = &mut instance.replica;
        // A leaving voter stays in the registry's own replica until the program's replicas can do
        // without it.
        let voters = if instance.id == ReplicaId::REGISTRY {
            &(&self.voters | &self.view.registry.voters())
        } else {
            &self.voters
        };
        replica.set_first_voters(now, voters);
        // A node whose registry is outdated requests no voters, since it might undo a change that
        // it has missed.
        replica.follow_voters(now, self.view.is_current.then_some(voters));
        if instance.id != ReplicaId::REGISTRY {
            // A directory is retired as a whole or not at all, so the registry's decision comes
            // first.
            let own = &self.view.identity;
            let has_vote = own
                .disk
                .is_some_and(|disk| own.voters.has_vote(self.me, disk));
            let among = has_vote.then(|| replica.committed_voters().clone());
            replica.permit_retirement(now, among.unwrap_or_default());
        }
        let record = self.view.registry.replicas().get(&instance.name);
        replica.set_creation(
            now,
            record.map(|record| Creation {
                history: record.history,
                is_final: record.is_final,
                is_repeated: record.is_repeated,
                voters: Voters::first(record.voters.iter().copied()),
            }),
        );
    }

    /// Queues the change that the record of one of the program's replicas needs. Returns true if
    /// the cluster has something new to do.
    pub(super) fn update_record(&mut self, now: Duration, instance: &ReplicaInstance) -> bool {
        let creation_at = self.creation_at;
        let Some(change) = self
            .creation(now, instance)
            .or_else(|| self.holders_change(instance))
        else {
            self.record_changes.remove(&instance.name);
            return creation_at != self.creation_at;
        };
        self.record_changes.insert(instance.name.clone(), change);
        true
    }

    /// Returns the creation that a replica proposes, once it is due.
    fn creation(&mut self, now: Duration, instance: &ReplicaInstance) -> Option<ReplicaChange> {
        let replaces = instance.replica.recorded_history();
        let is_below_limit = replaces.is_some() || !self.view.registry.replicas().is_full();
        let Creation {
            history, voters, ..
        } = instance
            .replica
            .proposed_creation()
            .filter(|_| is_below_limit)?;
        let has_latecomer = voters
            .iter()
            .any(|(node, voter)| voter.disk.is_none() && self.view.members.contains(&node));
        let at = instance.members_since + CREATION_GRACE;
        if now < at && has_latecomer {
            self.creation_at = Some(self.creation_at.map_or(at, |other| other.min(at)));
            return None;
        }
        let voters = voters
            .iter()
            .map(|(node, voter)| (node, voter.disk))
            .collect();
        Some(ReplicaChange::Create {
            replaces,
            history,
            voters,
            is_in_memory: instance.replica.is_volatile(),
        })
    }

    /// Returns what this node knows better than a stored replica's record: whether this node has
    /// the data and a vote, or that another node is no voter any more.
    fn holders_change(&self, instance: &ReplicaInstance) -> Option<ReplicaChange> {
        let (registry, replica) = (&self.view.registry, &instance.replica);
        let record = registry.replicas().get(&instance.name);
        let record = record.filter(|record| !record.is_in_memory)?;
        let history = record.history;
        let is_foreign = replica.history().is_some_and(|own| own != history);
        let has_vote = match replica.has_stored_all() {
            _ if is_foreign || replica.lacks_data() => false,
            true => replica.has_vote(),
            // A sound log that is between two terms has lost nothing.
            false => return None,
        };
        // One report is enough for what concerns the whole replica.
        let speaks_for_all = replica.is_sequencer() && has_vote;
        let is_recorded = record.holders.get(&self.me) == Some(&true);
        let is_news = is_recorded != has_vote || speaks_for_all && !record.is_final;
        let own = ReplicaChange::Holds {
            history,
            node: self.me,
            disk: self.view.identity.disk?,
            has_vote,
        };
        if is_news && registry.accepts(&own) {
            return Some(own);
        }
        let mut holders = record.holders.keys().copied();
        let node = holders.find(|node| speaks_for_all && replica.voters().get(*node).is_none())?;
        Some(ReplicaChange::Release { history, node })
    }

    /// Returns true if other nodes are known to have a replica's state.
    pub(super) fn is_created(&self, instance: &ReplicaInstance) -> bool {
        self.view
            .registry
            .replicas()
            .get(&instance.name)
            .is_some_and(|record| {
                record.is_final
                    || record.is_in_memory && !instance.replica.members_past(1).is_empty()
            })
    }

    /// Issues the commands that the registry lacks, and passes on the member's outputs. Returns
    /// true if the registry's replica may have new outputs.
    pub(super) fn settle(
        &mut self,
        now: Duration,
        registry: &mut ReplicaInstance,
        outbox: &mut Outbox,
    ) -> bool {
        // The program must lose its items before any command tells the other nodes that they are
        // free.
        self.take_outputs(outbox);
        let before = registry.replica.last_command();
        let replica = &mut registry.replica;
        let news = [
            replica.set_consent(now, self.founding.consent()),
            replica.set_overdue(self.member.overdue(now)),
            replica.permit_retirement(now, self.retirement_permit()),
            replica.set_out_of_service(now, self.view.is_drained || self.view.is_hung),
        ];
        if self.view.is_current {
            let voters = registry.replica.voters().nodes();
            tell_forced_voters(registry, |force| force.voters == voters);
            // Each command is derived from a registry that has all earlier ones, so none is issued
            // twice.
            if registry.replica.first_pending() > self.last_command {
                for command in self.commands(now) {
                    self.last_command = registry.replica.command(encode(&command));
                }
            }
        }
        let is_empty = self.view.identity.history.is_none();
        let times = [
            self.member.poll_timeout(now),
            self.founding.listens_until.filter(|_| is_empty),
            self.creation_at,
            self.hangs_at(),
            self.leaves_at,
        ];
        self.due = times.into_iter().flatten().min();
        news.contains(&true) || registry.replica.last_command() > before
    }

    /// Returns the voters among which this disk may retire its node's earlier disk; none if it may
    /// not. The earlier directory can never vote again afterwards, and may only be missing by
    /// mistake.
    fn retirement_permit(&self) -> Voters {
        if self.view.is_current && self.view.replica_needing_earlier_disk(self.me).is_none() {
            self.view.identity.voters.clone()
        } else {
            self.given_up_among.clone().unwrap_or_default()
        }
    }

    fn commands(&mut self, now: Duration) -> Vec<Command> {
        let token_min = (self.zero_since_1970 + now).as_micros();
        let mut commands = self
            .member
            .commands(now, u64::try_from(token_min).unwrap_or(0));
        let changes = take(&mut self.record_changes).into_iter();
        commands.extend(changes.map(|(name, change)| Command::Replica(name, change)));
        commands
    }

    fn take_outputs(&mut self, outbox: &mut Outbox) {
        while let Some(output) = self.member.poll_output() {
            outbox.outputs.push_back(match output {
                cluster::Output::Send(to, datagram) => {
                    let content = (self.view.identity.history, self.me, datagram);
                    let bytes = postcard::to_extend(&content, Topic::Leases.header());
                    let bytes = bytes.expect("serialization to a vector never fails").into();
                    Output::Transmit { to, bytes }
                }
                cluster::Output::Won { group, key, token } => {
                    let name = [group.as_bytes(), &[0], &key].concat();
                    let fence = Fence { name, token };
                    let earlier = self.fences.insert(token, fence.clone());
                    assert!(earlier.is_none(), "token {token} is won twice");
                    Output::Won { group, key, fence }
                }
                cluster::Output::Recalled(token) => Output::Recalled(token),
                cluster::Output::Lost(token, why) => {
                    assert!(
                        self.fences.remove(&token).is_some(),
                        "token {token} was never won"
                    );
                    Output::Lost(token, why)
                }
            });
        }
        // The lease's new end comes last, so that it isn't applied to items that have just been
        // lost.
        let (until, length) = (self.member.valid_until(), self.member.lease());
        if replace(&mut self.lease_end, until) != until {
            outbox.outputs.push_back(Output::Lease { until, length });
        }
    }
}
