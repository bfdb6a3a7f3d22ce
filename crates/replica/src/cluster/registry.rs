//! The [`Registry`]: the replicated state of an embedded cluster, with its peers, their processes,
//! and the owners of leaderships and shards.
//!
//! Every node applies the same [`Command`]s in the same order. After each command, the registry
//! takes all steps that have become possible: it changes a voter, forgets lapsed processes, and
//! assigns free items.

use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;

use ringwright_map::VecMap;

use crate::cluster::format::{
    Command, Group, Owner, Peer, PeerChange, Process, Profile, Refusal, Registry, ReplicaChange,
    Replicas, Role,
};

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
            epoch_confirmed_by: seen,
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

    /// Returns the voters that aren't leaving. The program's replicas take these voters first, and
    /// a leaving voter goes afterwards.
    pub fn staying_voters(&self) -> BTreeSet<u32> {
        let staying = self.peers.iter().filter(|(_, it)| it.role == Role::Voter);
        staying.map(|(node, _)| *node).collect()
    }

    /// Returns how often an operator has changed the peers, or a peer's disk was replaced.
    pub fn peer_changes(&self) -> u64 {
        self.peer_changes
    }

    /// Returns true if a change of a replica's record is still valid for its node. Other changes
    /// are ignored.
    pub fn accepts(&self, change: &ReplicaChange) -> bool {
        match *change {
            ReplicaChange::Holds { node, disk, .. } => self
                .peers
                .get(&node)
                .is_some_and(|it| it.disk == Some(disk) && it.role != Role::Leaving),
            ReplicaChange::Create { .. } | ReplicaChange::Release { .. } => true,
        }
    }

    /// Returns true if this node is a voter, and its vote belongs to this disk.
    pub(crate) fn has_vote(&self, node: u32, disk: u64) -> bool {
        let peer = self.peers.get(&node);
        peer.is_some_and(|it| it.role != Role::Learner && it.disk == Some(disk))
    }

    /// Returns true if reports from these voters prove that no lease is left.
    pub fn is_quorum(&self, nodes: &BTreeSet<u32>) -> bool {
        let voters = self.voters();
        // If no majority has kept its disks, as in a cluster of two, the reports of all voters are
        // the most that can be had.
        is_majority(&(nodes - &self.replaced), &voters) || voters.is_subset(nodes)
    }

    /// Returns the records of the program's replicas.
    pub fn replicas(&self) -> &Replicas {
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
    pub fn owned(&self) -> impl Iterator<Item = (&str, &[u8], Owner)> {
        self.groups.iter().flat_map(|(name, group)| {
            let items = group.items.iter();
            items.filter_map(move |(key, item)| Some((&**name, &**key, item.owner?)))
        })
    }

    /// Returns true if no lease from before the present epoch is left, so that the voters may
    /// change again.
    pub(crate) fn is_settled(&self) -> bool {
        self.is_quorum(&self.epoch_confirmed_by)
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
                token_min,
                lease,
                profile,
            } => {
                self.token = self.token.max(token_min);
                self.join(Process {
                    node,
                    nonce,
                    profile,
                    lease,
                    lapsed: None,
                });
            }
            Command::Leave(process) => self.remove_process(process),
            Command::Lapsed { by, disk, .. } | Command::EarlierGrantsEnded { by, disk, .. }
                if !self.has_vote(by, disk) => {}
            Command::Lapsed { process, by, .. } => {
                if let Some(process) = self.processes.get_mut(&process) {
                    process.lapsed.get_or_insert_default().insert(by);
                }
            }
            Command::EarlierGrantsEnded { epoch, by, .. } => {
                self.epoch_confirmed_by
                    .extend((epoch == self.epoch).then_some(by));
            }
            Command::Candidacy {
                process,
                group,
                candidacy,
            } if self.is_running(process) => {
                let node = self.processes[&process].node;
                self.groups
                    .entry(group)
                    .or_default()
                    .set_candidacy(node, process, candidacy);
            }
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
            Command::Peers { seen, change } => self.change_peers(seen, change)?,
            Command::Force(voters) => self.force(&voters),
            Command::Replica(name, change) if self.accepts(&change) => {
                self.replicas.apply(name, change);
            }
            Command::RaiseTokens { above, token_min } => self.raise_tokens(above, token_min),
            Command::Candidacy { .. } | Command::Replica(..) => {}
        }
        Ok(())
    }

    fn raise_tokens(&mut self, above: u64, token_min: u64) {
        if self.token <= above {
            self.token = self.token.max(token_min);
            self.groups.values_mut().for_each(Group::recall_all);
        }
    }

    /// Begins an epoch, because the voters or their disks have changed.
    fn begin_epoch(&mut self) {
        self.epoch += 1;
        self.epoch_confirmed_by.clear();
    }

    /// Records a process, or updates its record. An earlier process of the same node is given up.
    fn join(&mut self, new: Process) {
        if let Some(peer) = self.peers.get_mut(&new.node) {
            let profile = &new.profile;
            peer.address.clone_from(&profile.address);
            peer.listed.clone_from(&profile.listed);
            peer.listed.retain(|_| profile.founds_by_itself);
            let earlier = peer.disk.replace(profile.disk);
            if earlier.is_some_and(|it| it != profile.disk) {
                self.replicas.give_up_disks(|node| node == new.node);
                self.peer_changes += 1;
            }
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

    /// Removes a process, and frees its items.
    fn remove_process(&mut self, process: u64) {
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

    fn change_peers(&mut self, seen: u64, change: PeerChange) -> Result<(), Refusal> {
        if seen != self.peer_changes {
            return Err(Refusal::Outdated);
        }
        match change {
            PeerChange::Add(node, address) => self.add_peer(node, address)?,
            PeerChange::Remove(node) => self.remove_peer(node)?,
            PeerChange::GiveUpDisks(nodes) => {
                self.replicas.give_up_disks(|node| nodes.contains(&node));
            }
        }
        // A call that finds nothing to do counts too: its operator may want to void an earlier
        // call.
        self.peer_changes += 1;
        Ok(())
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

    /// Returns a peer whose list of first peers could found a cluster, although that list would be
    /// no majority of this cluster once node `new` is added. A first start needs all listed nodes
    /// with the same list, so restarting one of them with a longer list ends the danger.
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

    /// Returns true if a majority of the remaining voters would be running without this node.
    fn has_majority_without(&self, node: u32) -> bool {
        let running = self.running().map(|(_, node, _)| node).collect();
        is_majority(&running, &(&self.voters() - &BTreeSet::from([node])))
    }

    fn remove_peer(&mut self, node: u32) -> Result<(), Refusal> {
        let stays = |(other, peer): (&u32, &Peer)| *other != node && peer.role == Role::Voter;
        let is_spare = self.has_majority_without(node) && self.peers.iter().any(stays);
        match self.peers.get_mut(&node) {
            Some(peer) if peer.role == Role::Learner => drop(self.peers.remove(&node)),
            Some(_) if !is_spare => return Err(Refusal::Needed(node)),
            Some(peer) => peer.role = Role::Leaving,
            None => {}
        }
        Ok(())
    }

    /// Replaces the peers by these voters, at an operator's request.
    fn force(&mut self, voters: &BTreeSet<u32>) {
        let peer = |node: &u32| {
            let known = self.peers.get(node).cloned();
            let mut peer = known.unwrap_or_else(|| self.new_peer(*node, String::new()));
            peer.role = Role::Voter;
            (*node, peer)
        };
        self.peers = voters.iter().map(peer).collect();
        self.replicas.give_up_disks(|node| !voters.contains(&node));
        self.peer_changes += 1;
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

    /// Takes all steps that have become possible: changes a voter, forgets lapsed processes, and
    /// rebalances the groups.
    fn settle(&mut self) {
        if self.is_settled() {
            self.replaced.clear();
            self.change_voter();
        }
        let owners: BTreeSet<u64> = self.owned().map(|(.., owner)| owner.process).collect();
        // A process that was given up is forgotten once its lease has provably ended, or at once if
        // it owns nothing.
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
            self.remove_process(process);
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
                group.set_candidacy(node, process, None);
            }
            group.rebalance(may_own, &mut self.token);
            !group.items.is_empty() || !group.candidates.is_empty()
        });
    }

    /// Makes one change of the voters: promotes a learner that runs, or else removes a leaving
    /// voter.
    fn change_voter(&mut self) {
        let has_role = |node: &u32, role| self.peers.get(node).is_some_and(|it| it.role == role);
        let learner = self
            .running()
            .map(|(_, node, _)| node)
            .find(|node| has_role(node, Role::Learner));
        let leaving = self.peers.keys().copied().find(|it| {
            has_role(it, Role::Leaving)
                && self.has_majority_without(*it)
                && self.replicas.needing(*it, |_| true).next().is_none()
        });
        if let Some(peer) = learner.and_then(|node| self.peers.get_mut(&node)) {
            assert!(peer.disk.is_some(), "a learner that runs has a disk");
            peer.role = Role::Voter;
        } else if let Some(node) = leaving {
            self.peers.remove(&node);
            self.replicas.give_up_disks(|other| other == node);
        } else {
            return;
        }
        self.begin_epoch();
    }
}

#[cfg(test)]
mod tests {
    use core::time::Duration;

    use super::*;

    fn restart(registry: &mut Registry, node: u32, last_listed: u32) {
        let profile = Profile {
            listed: (1..=last_listed).collect(),
            founds_by_itself: true,
            ..Profile::default()
        };
        let (nonce, token_min, lease) = (last_listed.into(), 0, Duration::ZERO);
        registry
            .apply(Command::Join {
                node,
                nonce,
                token_min,
                lease,
                profile,
            })
            .unwrap();
    }

    #[test]
    fn a_late_command_does_not_undo_a_later_decision() {
        let mut registry = Registry::new((1..=3).map(|node| (node, String::new())));
        let command = |seen, change| Command::Peers { seen, change };
        let late = command(0, PeerChange::Add(4, String::new()));
        registry.apply(command(0, PeerChange::Remove(4))).unwrap();
        assert_eq!(registry.apply(late), Err(Refusal::Outdated));
        assert!(!registry.peers().contains_key(&4));
    }

    #[test]
    fn founders_with_an_old_list_stay_a_majority() {
        for founders in 1..=3 {
            let mut registry = Registry::new((1..=founders).map(|node| (node, String::new())));
            let add = |registry: &mut Registry, node| {
                let (seen, change) = (registry.peer_changes, PeerChange::Add(node, String::new()));
                registry.apply(Command::Peers { seen, change })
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
