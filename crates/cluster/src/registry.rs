//! The replicated state: the peers, their processes, and the groups of items.

use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use ringwright_map::VecMap;
use serde::{Deserialize, Serialize};

use crate::group::{Group, Offer, Owner};

/// The most replicas that a cluster remembers.
pub const REPLICAS_MAX: usize = 4096;

/// What a peer is to the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Role {
    /// It was added, and becomes a voter once it runs.
    Learner,
    /// It votes, and may own items.
    Voter,
    /// It was removed, and votes until the cluster can do without it.
    Leaving,
}

/// A node that the cluster has agreed on.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Peer {
    /// Its host and port; empty if a file says where it is.
    pub address: String,
    /// Whether it votes.
    pub role: Role,
    /// The identity of its disk; `None` until it has run.
    pub disk: Option<u64>,
    /// The peers with which it would found a cluster after losing its disk; empty if it only founds one on request, or hasn't run yet.
    listed: BTreeSet<u32>,
}

impl Peer {
    fn new(address: String, role: Role) -> Self {
        Self {
            address,
            role,
            disk: None,
            listed: BTreeSet::new(),
        }
    }
}

/// What a process tells the others about itself.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Profile {
    /// As [`Peer::address`].
    pub address: String,
    /// The peers that it was started with.
    pub listed: BTreeSet<u32>,
    /// True if it would found a cluster with these peers, without an operator's request, once all of them had lost their disks.
    pub founds_by_itself: bool,
    /// The identity of its disk.
    pub disk: u64,
    /// A fingerprint of its newest key.
    pub key: u32,
    /// Its program's own data.
    pub data: Vec<u8>,
}

/// The record that one of the program's replicas exists. It keeps a majority of empty logs from creating the replica a second time.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct CreatedReplica {
    /// The random number that all its logs share.
    pub history: u64,
    /// Its first voters, each with the identity of its log; `None` for a voter that was absent.
    pub voters: Vec<(u32, Option<u64>)>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Process {
    pub(crate) node: u32,
    /// Its own random number, by which it finds itself.
    pub(crate) nonce: u64,
    pub(crate) profile: Profile,
    /// No promise to it is longer.
    pub(crate) lease: Duration,
    /// Once it is given up: the nodes whose promises to it have ended.
    pub(crate) lapsed: Option<BTreeSet<u32>>,
}

/// A change of the [`Registry`]. Repeating one does no harm.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[expect(missing_docs, reason = "each variant describes its fields")]
pub enum Command {
    /// A node has a new process, or its process has something new to tell. Its earlier processes are given up. Tokens go on from `floor`
    /// at least, so that they even rise after all state was lost.
    Join {
        node: u32,
        nonce: u64,
        floor: u64,
        lease: Duration,
        profile: Profile,
    },
    /// This process has let go of everything, and ends.
    Leave(u64),
    /// The promises of node `by`, with this disk, to a process have ended, and it makes no more.
    Lapsed { process: u64, by: u32, disk: u64 },
    /// The promises that node `by`, with this disk, has made before this epoch have ended.
    Seen { epoch: u64, by: u32, disk: u64 },
    /// A process replaces its offer in a group, which it has numbered, or withdraws it.
    Offer {
        process: u64,
        group: String,
        offer: Option<(u64, Offer)>,
    },
    /// The owner has let go of the items with these tokens.
    Release(BTreeSet<u64>),
    /// The item with this token is to go to another node.
    HandOver { token: u64, to: u32 },
    /// A node becomes a peer, or gets another address.
    AddPeer(u32, String),
    /// A node ceases to be a peer.
    RemovePeer(u32),
    /// An operator says that all other voters are gone for good.
    Force(BTreeSet<u32>),
    /// A replica is created, unless its record has another history than `replaces`.
    CreateReplica {
        name: String,
        replaces: Option<u64>,
        replica: CreatedReplica,
    },
    /// A backup was restored from a cluster whose tokens had reached `above`. Unless this cluster's tokens are higher, they go on from
    /// `floor`, and all items get new tokens.
    RaiseTokens { above: u64, floor: u64 },
}

/// Why a [`Command`] has changed nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Refusal {
    /// This peer already has the address.
    AddressTaken(u32),
    /// Without this node, no majority of the voters would run.
    Needed(u32),
    /// This node is no candidate for the item, or the item has another owner by now.
    NoCandidate(u32),
    /// This node and all on its list have the same old list, and would no longer be a majority. If these nodes lost their disks, they would
    /// found a second cluster beside the first.
    Outgrown(u32),
}

/// Who belongs to the cluster, and who owns what. All nodes apply the same [`Command`]s to it, in one order.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Registry {
    peers: VecMap<u32, Peer>,
    /// The number of changes of the voters, and the nodes whose promises from before the last one have ended.
    pub(crate) epoch: u64,
    pub(crate) seen: BTreeSet<u32>,
    /// The voters whose disks have changed since the voters last settled. Their reports say nothing about their old disks' promises.
    replaced: BTreeSet<u32>,
    /// The program's replicas, by name.
    replicas: VecMap<String, CreatedReplica>,
    /// By number. A process that joins again gets another.
    pub(crate) processes: VecMap<u64, Process>,
    pub(crate) groups: VecMap<String, Group>,
    /// The last token, or number of a process.
    token: u64,
}

fn is_majority(nodes: &BTreeSet<u32>, voters: &BTreeSet<u32>) -> bool {
    nodes.intersection(voters).count() > voters.len() / 2
}

impl Registry {
    /// Creates the first state, with these voters and their addresses.
    pub fn new(voters: impl IntoIterator<Item = (u32, String)>) -> Self {
        let peer = |(node, address)| (node, Peer::new(address, Role::Voter));
        let mut peers: VecMap<_, _> = voters.into_iter().map(peer).collect();
        let seen: BTreeSet<u32> = peers.keys().copied().collect();
        for peer in peers.values_mut() {
            peer.listed.clone_from(&seen);
        }
        Self {
            peers,
            seen,
            ..Self::default()
        }
    }

    /// Returns the peers.
    pub fn peers(&self) -> &VecMap<u32, Peer> {
        &self.peers
    }

    /// Returns the peers that vote.
    pub fn voters(&self) -> BTreeSet<u32> {
        let voting = self.peers.iter().filter(|(_, it)| it.role != Role::Learner);
        voting.map(|(node, _)| *node).collect()
    }

    /// Returns true if this node is a voter, and its vote belongs to this disk.
    pub(crate) fn has_vote(&self, node: u32, disk: u64) -> bool {
        let peer = self.peers.get(&node);
        peer.is_some_and(|it| it.role != Role::Learner && it.disk == Some(disk))
    }

    /// Returns true if the reports of these nodes show that no lease is left.
    pub fn is_quorum(&self, nodes: &BTreeSet<u32>) -> bool {
        let voters = self.voters();
        // If no majority has kept its disks, as in a pair, then the reports of all voters are the most that can be had.
        is_majority(&(nodes - &self.replaced), &voters) || voters.is_subset(nodes)
    }

    /// Returns the records of the program's replicas, by name.
    pub fn replicas(&self) -> &VecMap<String, CreatedReplica> {
        &self.replicas
    }

    /// Returns a number that no token so far exceeds.
    pub fn last_token(&self) -> u64 {
        self.token
    }

    /// Returns the processes that aren't given up: each with its number, its node and its profile.
    pub fn running(&self) -> impl Iterator<Item = (u64, u32, &Profile)> {
        let running = self.processes.iter().filter(|(_, it)| it.lapsed.is_none());
        running.map(|(number, it)| (*number, it.node, &it.profile))
    }

    /// Returns the owner of an item, unless it is given up.
    pub fn owner(&self, group: &str, key: &[u8]) -> Option<Owner> {
        let owner = self.groups.get(group)?.items.get(key)?.owner?;
        self.is_running(owner.process).then_some(owner)
    }

    fn is_running(&self, process: u64) -> bool {
        self.processes
            .get(&process)
            .is_some_and(|it| it.lapsed.is_none())
    }

    /// Returns the items that have an owner, each with its group and key.
    pub(crate) fn owned(&self) -> impl Iterator<Item = (&str, &[u8], Owner)> {
        self.groups.iter().flat_map(|(name, group)| {
            let items = group.items.iter();
            items.filter_map(move |(key, item)| Some((&**name, &**key, item.owner?)))
        })
    }

    /// Returns true if the voters may change again.
    pub(crate) fn is_settled(&self) -> bool {
        self.is_quorum(&self.seen)
    }

    /// Applies a command.
    ///
    /// # Errors
    /// If the command has changed nothing, for a reason that its caller should know.
    ///
    /// # Panics
    /// If an invariant doesn't hold, which is a bug.
    pub fn apply(&mut self, command: Command) -> Result<(), Refusal> {
        let (token, epoch) = (self.token, self.epoch);
        self.execute(command)?;
        self.settle();
        assert!(self.token >= token, "tokens go back");
        assert!(self.epoch >= epoch, "epochs go back");
        Ok(())
    }

    fn execute(&mut self, command: Command) -> Result<(), Refusal> {
        match command {
            Command::Join {
                node,
                nonce,
                floor,
                lease,
                profile,
            } => {
                self.token = self.token.max(floor);
                self.join(Process {
                    node,
                    nonce,
                    profile,
                    lease,
                    lapsed: None,
                });
            }
            Command::Leave(process) => self.forget(process),
            Command::Lapsed { by, disk, .. } | Command::Seen { by, disk, .. }
                if !self.has_vote(by, disk) => {}
            Command::Lapsed { process, by, .. } => {
                if let Some(process) = self.processes.get_mut(&process) {
                    process.lapsed.get_or_insert_default().insert(by);
                }
            }
            Command::Seen { epoch, by, .. } => {
                self.seen.extend((epoch == self.epoch).then_some(by));
            }
            Command::Offer {
                process,
                group,
                offer,
            } if self.is_running(process) => {
                let node = self.processes[&process].node;
                self.groups
                    .entry(group)
                    .or_default()
                    .offer(node, process, offer);
            }
            Command::Offer { .. } => {}
            Command::Release(tokens) => {
                for group in self.groups.values_mut() {
                    group.release(|owner| tokens.contains(&owner.token));
                }
            }
            Command::HandOver { token, to } => {
                let is_voter = self.peers.get(&to).is_some_and(|it| it.role == Role::Voter);
                if !is_voter || !self.groups.values_mut().any(|it| it.hand_over(token, to)) {
                    return Err(Refusal::NoCandidate(to));
                }
            }
            Command::AddPeer(node, address) => self.add_peer(node, address)?,
            Command::RemovePeer(node) => self.remove_peer(node)?,
            Command::Force(voters) => self.force(&voters),
            Command::CreateReplica {
                name,
                replaces,
                replica,
            } => self.create_replica(name, replaces, replica),
            Command::RaiseTokens { above, floor } => self.raise_tokens(above, floor),
        }
        Ok(())
    }

    fn create_replica(&mut self, name: String, replaces: Option<u64>, replica: CreatedReplica) {
        let known = self.replicas.get(&name).map(|it| it.history);
        if known == replaces && (known.is_some() || self.replicas.len() < REPLICAS_MAX) {
            self.replicas.insert(name, replica);
        }
    }

    fn raise_tokens(&mut self, above: u64, floor: u64) {
        if self.token <= above {
            self.token = self.token.max(floor);
            self.groups.values_mut().for_each(Group::recall_all);
        }
    }

    /// Begins an epoch, because the voters or their disks have changed.
    fn begin_epoch(&mut self) {
        self.epoch += 1;
        self.seen.clear();
    }

    fn join(&mut self, new: Process) {
        if let Some(peer) = self.peers.get_mut(&new.node) {
            let profile = &new.profile;
            peer.address.clone_from(&profile.address);
            peer.listed.clone_from(&profile.listed);
            peer.listed.retain(|_| profile.founds_by_itself);
            let earlier = peer.disk.replace(profile.disk);
            // No lease rests on a learner, or on a voter whose disk wasn't known.
            if peer.role != Role::Learner && earlier.is_some_and(|it| it != profile.disk) {
                self.replaced.insert(new.node);
                self.begin_epoch();
            }
        }
        let is_running_there = |it: &&mut Process| it.lapsed.is_none() && it.node == new.node;
        match self.processes.values_mut().find(is_running_there) {
            Some(known) if known.nonce == new.nonce => return *known = new,
            Some(earlier) => earlier.lapsed = Some(BTreeSet::new()),
            None => {}
        }
        self.token += 1;
        self.processes.insert(self.token, new);
    }

    fn forget(&mut self, process: u64) {
        self.processes.remove(&process);
        for group in self.groups.values_mut() {
            group.release(|owner| owner.process == process);
        }
    }

    /// Returns a learner. Its node may be running already, without being a peer.
    fn new_peer(&self, node: u32, address: String) -> Peer {
        let running = self.running().find(|(_, other, _)| *other == node);
        Peer {
            disk: running.map(|(.., profile)| profile.disk),
            ..Peer::new(address, Role::Learner)
        }
    }

    fn add_peer(&mut self, node: u32, address: String) -> Result<(), Refusal> {
        let mut others = self.peers.iter().filter(|(other, _)| **other != node);
        if let Some((other, _)) =
            others.find(|(_, it)| it.address == address && !address.is_empty())
        {
            return Err(Refusal::AddressTaken(*other));
        }
        if let Some(peer) = self.peers.get_mut(&node) {
            peer.address = address;
            if peer.role == Role::Leaving {
                peer.role = Role::Voter;
            }
        } else if let Some(founder) = self.outgrown_by(node) {
            return Err(Refusal::Outgrown(founder));
        } else {
            self.peers.insert(node, self.new_peer(node, address));
        }
        Ok(())
    }

    /// Returns a peer whose list could found a cluster, although that list is no majority of this cluster with the new node. A first start
    /// needs all listed nodes with the same list, so one restart with a longer list ends the danger.
    fn outgrown_by(&self, new: u32) -> Option<u32> {
        let all: BTreeSet<u32> = self.peers.keys().copied().chain([new]).collect();
        let can_found = |list: &BTreeSet<u32>| {
            !list.is_empty()
                && list
                    .iter()
                    .all(|node| self.peers.get(node).is_some_and(|it| it.listed == *list))
        };
        let mut peers = self.peers.iter();
        let found = peers.find(|(_, it)| can_found(&it.listed) && !is_majority(&it.listed, &all));
        found.map(|(node, _)| *node)
    }

    fn can_do_without(&self, node: u32) -> bool {
        let running = self.running().map(|(_, node, _)| node).collect();
        is_majority(&running, &(&self.voters() - &BTreeSet::from([node])))
    }

    fn remove_peer(&mut self, node: u32) -> Result<(), Refusal> {
        let stays = |(other, peer): (&u32, &Peer)| *other != node && peer.role == Role::Voter;
        let is_spare = self.can_do_without(node) && self.peers.iter().any(stays);
        match self.peers.get_mut(&node) {
            Some(peer) if peer.role == Role::Learner => drop(self.peers.remove(&node)),
            Some(_) if !is_spare => return Err(Refusal::Needed(node)),
            Some(peer) => peer.role = Role::Leaving,
            None => {}
        }
        Ok(())
    }

    fn force(&mut self, voters: &BTreeSet<u32>) {
        let peer = |node: &u32| {
            let known = self.peers.get(node).cloned();
            let mut peer = known.unwrap_or_else(|| self.new_peer(*node, String::new()));
            peer.role = Role::Voter;
            (*node, peer)
        };
        self.peers = voters.iter().map(peer).collect();
        self.replaced.clear();
        self.begin_epoch();
    }

    /// Checks the invariants.
    ///
    /// # Panics
    /// If an invariant doesn't hold, which is a bug.
    pub fn check(&self) {
        assert!(!self.voters().is_empty(), "the cluster has no voter");
        let mut nodes = BTreeSet::new();
        for (number, node, _) in self.running() {
            assert!(nodes.insert(node), "node {node} runs twice");
            assert!(number <= self.token, "a process is from the future");
        }
        let mut tokens = BTreeSet::new();
        for (.., owner) in self.owned() {
            assert!(tokens.insert(owner.token), "two items have one token");
            assert!(owner.token <= self.token, "a token is from the future");
            let process = self.processes.get(&owner.process);
            assert_eq!(
                process.map(|it| it.node),
                Some(owner.node),
                "an owner was forgotten while its lease may last"
            );
        }
        assert!(
            self.replaced.is_empty() || !self.is_settled(),
            "a replacement has outlasted its epoch"
        );
    }

    /// Takes all steps that have become possible.
    fn settle(&mut self) {
        if self.is_settled() {
            self.replaced.clear();
            self.change_voter();
        }
        let owners: BTreeSet<u64> = self.owned().map(|(.., owner)| owner.process).collect();
        let is_over = |(number, it): &(&u64, &Process)| {
            let lapsed = it.lapsed.as_ref();
            lapsed.is_some_and(|by| self.is_quorum(by) || !owners.contains(number))
        };
        let over: Vec<u64> = self
            .processes
            .iter()
            .filter(is_over)
            .map(|(number, _)| *number)
            .collect();
        for process in over {
            self.forget(process);
        }
        let running: BTreeSet<u64> = self.running().map(|(number, ..)| number).collect();
        let may_own = |node| {
            self.peers
                .get(&node)
                .is_some_and(|it| it.role == Role::Voter)
        };
        self.groups.retain(|_, group| {
            let gone = group
                .candidates
                .iter()
                .filter(|(_, it)| !running.contains(&it.process));
            for (node, process) in gone
                .map(|(node, it)| (*node, it.process))
                .collect::<Vec<_>>()
            {
                group.offer(node, process, None);
            }
            group.settle(may_own, &mut self.token);
            !group.items.is_empty() || !group.candidates.is_empty()
        });
    }

    /// Lets a learner that runs vote, or else lets a leaving voter go.
    fn change_voter(&mut self) {
        let has_role = |node: &u32, role| self.peers.get(node).is_some_and(|it| it.role == role);
        let learner = self
            .running()
            .map(|(_, node, _)| node)
            .find(|it| has_role(it, Role::Learner));
        let leaving = self
            .peers
            .keys()
            .copied()
            .find(|it| has_role(it, Role::Leaving) && self.can_do_without(*it));
        if let Some(peer) = learner.and_then(|node| self.peers.get_mut(&node)) {
            assert!(peer.disk.is_some(), "a learner that runs has a disk");
            peer.role = Role::Voter;
        } else if let Some(node) = leaving {
            self.peers.remove(&node);
        } else {
            return;
        }
        self.begin_epoch();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn restart(registry: &mut Registry, node: u32, last_listed: u32) {
        let profile = Profile {
            listed: (1..=last_listed).collect(),
            founds_by_itself: true,
            ..Profile::default()
        };
        let (nonce, floor, lease) = (last_listed.into(), 0, Duration::ZERO);
        registry
            .apply(Command::Join {
                node,
                nonce,
                floor,
                lease,
                profile,
            })
            .unwrap();
    }

    #[test]
    fn founders_with_an_old_list_stay_a_majority() {
        for founders in 1..=3 {
            let mut registry = Registry::new((1..=founders).map(|node| (node, String::new())));
            let add = |registry: &mut Registry, node| {
                registry.apply(Command::AddPeer(node, String::new()))
            };
            for node in founders + 1..2 * founders {
                assert_eq!(add(&mut registry, node), Ok(()));
            }
            let next = 2 * founders;
            restart(&mut registry, founders, founders);
            assert_eq!(add(&mut registry, next), Err(Refusal::Outgrown(1)));
            assert_eq!(add(&mut registry, 1), Ok(()), "a known peer may still move");
            restart(&mut registry, founders, next);
            assert_eq!(add(&mut registry, next), Ok(()));
        }
    }
}
