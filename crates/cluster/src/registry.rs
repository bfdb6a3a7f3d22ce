//! The replicated state: the peers, their processes, and the groups of items.

use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;
use core::time::Duration;

use ringwright_map::VecMap;
use serde::{Deserialize, Serialize};

use crate::group::{Group, Offer, Owner};

/// What a peer is to the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Role {
    /// It was added, and becomes a voter once it runs.
    Learner,
    /// It votes, and may own items.
    Voter,
    /// It was removed, and votes until the cluster can do without it.
    Leaving,
}

/// A node that the cluster has agreed on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Peer {
    /// Its host and port; empty if a file says where it is.
    pub address: String,
    /// Whether it votes.
    pub role: Role,
    /// The peers that it was last started with; empty until it has run.
    listed: BTreeSet<u32>,
}

impl Peer {
    fn new(address: String, role: Role) -> Self {
        Self {
            address,
            role,
            listed: BTreeSet::new(),
        }
    }
}

/// What a process tells the others about itself.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Profile {
    /// As [`Peer::address`].
    pub address: String,
    /// The peers that it was started with.
    pub listed: BTreeSet<u32>,
    /// A fingerprint of its newest key.
    pub key: u32,
    /// Its program's own data.
    pub data: Vec<u8>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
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
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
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
    /// The promises of node `by` to a process have ended, and it makes no more.
    Lapsed { process: u64, by: u32 },
    /// The promises that node `by` has made before this epoch have ended.
    Seen { epoch: u64, by: u32 },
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
}

/// Why a [`Command`] has changed nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Refusal {
    /// This peer already has the address.
    AddressTaken(u32),
    /// Without this node, no majority of the voters would run.
    Needed(u32),
    /// This node is no candidate for the item, or the item has another owner by now.
    NoCandidate(u32),
    /// This node and all on its list have the same old list, and the others would be a majority without them. If these nodes lost their
    /// disks, they would found a second cluster beside the first.
    Outgrown(u32),
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::AddressTaken(node) => write!(f, "node {node} already has this address"),
            Self::Needed(node) => write!(
                f,
                "without node {node}, no majority of the voters would run"
            ),
            Self::NoCandidate(node) => write!(
                f,
                "node {node} is no candidate, or this node no longer leads"
            ),
            Self::Outgrown(node) => write!(
                f,
                "restart node {node} with the present peers in its list first: with its old list, it could found a second cluster after losing its disk"
            ),
        }
    }
}

/// Who belongs to the cluster, and who owns what. All nodes apply the same [`Command`]s to it, in one order.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Registry {
    peers: VecMap<u32, Peer>,
    /// The number of changes of the voters, and the nodes whose promises from before the last one have ended.
    pub(crate) epoch: u64,
    pub(crate) seen: BTreeSet<u32>,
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
        is_majority(&self.seen, &self.voters())
    }

    /// Applies a command.
    pub fn apply(&mut self, command: Command) -> Result<(), Refusal> {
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
            Command::Lapsed { process, by } => {
                if let Some(process) = self.processes.get_mut(&process) {
                    process.lapsed.get_or_insert_default().insert(by);
                }
            }
            Command::Seen { epoch, by } => self.seen.extend((epoch == self.epoch).then_some(by)),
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
        }
        self.settle();
        Ok(())
    }

    fn join(&mut self, new: Process) {
        if let Some(peer) = self.peers.get_mut(&new.node) {
            peer.address.clone_from(&new.profile.address);
            peer.listed.clone_from(&new.profile.listed);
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
            self.peers.insert(node, Peer::new(address, Role::Learner));
        }
        Ok(())
    }

    /// Returns a peer whose list could found a cluster while this one, with the new node, has a majority outside that list. A first start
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
        let found =
            peers.find(|(_, it)| can_found(&it.listed) && is_majority(&(&all - &it.listed), &all));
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
            let address = self
                .peers
                .get(node)
                .map(|it| it.address.clone())
                .unwrap_or_default();
            (*node, Peer::new(address, Role::Voter))
        };
        self.peers = voters.iter().map(peer).collect();
        self.epoch += 1;
        self.seen.clear();
    }

    /// Takes all steps that have become possible.
    fn settle(&mut self) {
        self.change_voter();
        let voters = self.voters();
        let owners: BTreeSet<u64> = self.owned().map(|(.., owner)| owner.process).collect();
        let is_over = |(number, it): &(&u64, &Process)| {
            let lapsed = it.lapsed.as_ref();
            lapsed.is_some_and(|by| is_majority(by, &voters) || !owners.contains(number))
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
        if !self.is_settled() {
            return;
        }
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
            peer.role = Role::Voter;
        } else if let Some(node) = leaving {
            self.peers.remove(&node);
        } else {
            return;
        }
        self.epoch += 1;
        self.seen.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn restart(registry: &mut Registry, node: u32, last_listed: u32) {
        let profile = Profile {
            listed: (1..=last_listed).collect(),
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
    fn founders_with_an_old_list_are_never_outnumbered() {
        for founders in 1..=3 {
            let mut registry = Registry::new((1..=founders).map(|node| (node, String::new())));
            let add = |registry: &mut Registry, node| {
                registry.apply(Command::AddPeer(node, String::new()))
            };
            for node in founders + 1..=2 * founders {
                assert_eq!(add(&mut registry, node), Ok(()));
            }
            let next = 2 * founders + 1;
            restart(&mut registry, founders, founders);
            assert_eq!(add(&mut registry, next), Err(Refusal::Outgrown(1)));
            assert_eq!(add(&mut registry, 1), Ok(()), "a known peer may still move");
            restart(&mut registry, founders, next);
            assert_eq!(add(&mut registry, next), Ok(()));
        }
    }
}
