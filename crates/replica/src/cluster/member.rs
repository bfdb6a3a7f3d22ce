//! A [`Member`]: one process's part in the cluster.
//!
//! It compares what its program wants with the registry, and returns the commands that the registry
//! lacks. It renews its own lease, and gives the program its items while that lease lasts. As a
//! voter, it also grants leases to the other processes.

use alloc::collections::{BTreeSet, VecDeque};
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt;
use core::time::Duration;

use ringwright_map::VecMap;

use crate::cluster::format::{Candidacy, Command, Datagram, Profile, Registry};
use crate::cluster::grants::Grants;
use crate::cluster::lease::Lease;

/// If a backup has higher tokens than the time of day explains, tokens jump by a multiple of this:
/// about a year in microseconds. That also passes the tokens that the lost cluster gave out after
/// the backup.
const TOKEN_JUMP: u64 = 1 << 45;

/// Something that the caller must do, in order.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub enum Output {
    /// Send this datagram to a node. It may be lost, repeated or late.
    Send(u32, Datagram),
    /// The program may use an item, until [`Member::valid_until`] or [`Output::Lost`]. Fencing
    /// tokens come in ascending order.
    Won {
        /// The item's group.
        group: String,
        /// The item's name within the group.
        key: Vec<u8>,
        /// The fencing token of this ownership.
        token: u64,
    },
    /// The item with this fencing token is to move to another node. Call [`Member::release`] once
    /// the program no longer uses it.
    Recalled(u64),
    /// The program must no longer use the item with this token.
    Lost(u64, Loss),
}

/// Why a process has lost an item.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub enum Loss {
    /// The program has released the item, has resigned, or is leaving.
    Released,
    /// The item was recalled, and the program hasn't released it within its grace period.
    Taken,
    /// The process's lease has run out, or the voters have given the process up.
    Lapsed,
    /// The program has stopped sending heartbeats.
    Hung,
}

impl fmt::Display for Loss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Released => "it has released it",
            Self::Taken => "it was asked to release it, and didn't in time",
            Self::Lapsed => "no majority of the voters has renewed its lease in time",
            Self::Hung => "its program hangs",
        })
    }
}

/// Whether a process should own items.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub enum Fitness {
    /// It can do their work.
    Fit,
    /// It is about to get its state. It keeps its candidacies, but makes no new candidacy.
    Starting,
    /// It can't do their work, or is being drained. Its candidacies are withdrawn, so its items are
    /// recalled.
    Unfit,
}

/// What the program wants to own in one group.
#[derive(Clone, Debug, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
struct WantedGroup {
    /// The number of this candidacy among all candidacies of the process.
    version: u64,
    /// The items that the program is ready to own.
    candidacy: Candidacy,
    /// The time that the program has to release an item after a recall.
    grace: Duration,
}

/// An item that the program may use.
#[derive(Clone, Debug, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
struct HeldItem {
    /// The item's group.
    group: String,
    /// When the item is taken from the program; `None` unless the item has been recalled.
    deadline: Option<Duration>,
}

/// A process of the cluster. Drain [`Member::poll_output`] after each call. Times are relative to
/// any fixed moment.
#[derive(Clone, Debug, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct Member {
    /// This node's id.
    me: u32,
    /// A random number by which this process finds itself in the registry.
    nonce: u64,
    /// What this process tells the other processes about itself.
    profile: Profile,
    /// The program's candidacies, by group.
    wanted: VecMap<String, WantedGroup>,
    /// The number of candidacies so far, which is the version of the latest.
    versions: u64,
    /// True once the program has asked to leave the cluster.
    is_leaving: bool,
    /// True while the program hangs. Its candidacies are withdrawn meanwhile.
    is_hung: bool,
    /// Whether this process should own items.
    fitness: Fitness,
    /// The highest token in a backup that this process has restored; 0 if there is none.
    restored_token: u64,
    /// The registry as it was when this node's replica was last up to date.
    registry: Option<Arc<Registry>>,
    /// The voters in that registry.
    voters: BTreeSet<u32>,
    /// This process's number in that registry; `None` until it has joined, and after it was given
    /// up.
    process: Option<u64>,
    /// The nodes that follow the registry's present term; `None` while this node's copy may be
    /// behind.
    members: Option<BTreeSet<u32>>,
    /// The fencing tokens of the items that the registry assigns to this process, each with true if
    /// the item is recalled.
    owned: VecMap<u64, bool>,
    /// The items that the program may use now, by fencing token.
    held: VecMap<u64, HeldItem>,
    /// The highest fencing token that has been considered for the program. No token is given to the
    /// program twice.
    issued: u64,
    /// This process's own lease.
    lease: Lease,
    /// The leases that this node has granted as a voter.
    grants: Grants,
    /// The outputs that the caller hasn't polled yet.
    outputs: VecDeque<Output>,
}

impl Member {
    /// Creates the process of node `me`. `nonce` is a random number.
    pub fn new(now: Duration, me: u32, nonce: u64, profile: Profile) -> Self {
        Self {
            me,
            nonce,
            grants: Grants::new(me, profile.disk, now),
            profile,
            wanted: VecMap::new(),
            versions: 0,
            is_leaving: false,
            is_hung: false,
            fitness: Fitness::Fit,
            restored_token: 0,
            registry: None,
            voters: BTreeSet::new(),
            process: None,
            members: None,
            owned: VecMap::new(),
            held: VecMap::new(),
            issued: 0,
            lease: Lease::new(),
            outputs: VecDeque::new(),
        }
    }

    /// Returns the next output.
    pub fn poll_output(&mut self) -> Option<Output> {
        self.outputs.pop_front()
    }

    /// Replaces the program's own data in this process's profile.
    pub fn set_data(&mut self, data: Vec<u8>) {
        self.profile.data = data;
    }

    /// Replaces the fingerprint of the newest key in this process's profile.
    pub fn set_key(&mut self, key: u32) {
        self.profile.key = key;
    }

    /// Says whether the program hangs. While it does, this process owns nothing, but still votes.
    pub fn set_hung(&mut self, is_hung: bool) {
        self.is_hung = is_hung;
        self.lose(Loss::Hung, |_, _| is_hung);
    }

    /// Says whether this process should own items.
    pub fn set_fitness(&mut self, fitness: Fitness) {
        self.fitness = fitness;
    }

    /// Returns true while the local program hangs, as last reported through [`Member::set_hung`].
    pub fn is_hung(&self) -> bool {
        self.is_hung
    }

    /// Records that the program has restored a backup from a cluster whose fencing tokens had
    /// reached `token`. All further tokens will be higher.
    pub fn on_restore(&mut self, token: u64) {
        self.restored_token = self.restored_token.max(token);
    }

    /// Returns until when the program may use its items.
    pub fn valid_until(&self) -> Duration {
        self.lease.end()
    }

    /// Returns the length of the leases that this process asks for.
    pub fn lease(&self) -> Duration {
        self.lease.length
    }

    /// Sets the shortest lease, if that is more than [`LEASE_MIN`](crate::cluster::LEASE_MIN).
    /// Leases grow by themselves when answers are slow.
    pub fn set_least_lease(&mut self, least: Duration) {
        self.lease.set_least(least);
    }

    /// Returns the program's candidacy in a group, unless the program hangs.
    fn wanted_in(&self, group: &str) -> Option<&WantedGroup> {
        self.wanted.get(group).filter(|_| !self.is_hung)
    }

    /// Makes this process a candidate for items of a group, replacing an earlier candidacy. After a
    /// recall, the program has `grace` to release the item.
    pub fn set_candidacy(&mut self, group: String, candidacy: Candidacy, grace: Duration) {
        self.versions += 1;
        let version = self.versions;
        self.wanted.insert(
            group,
            WantedGroup {
                version,
                candidacy,
                grace,
            },
        );
    }

    /// Withdraws the candidacy in a group, and releases the group's items.
    pub fn resign(&mut self, group: &str) {
        self.wanted.remove(group);
        self.lose(Loss::Released, |_, held| held.group == group);
    }

    /// Releases the item with this fencing token, which the program no longer uses.
    pub fn release(&mut self, token: u64) {
        self.lose(Loss::Released, |held, _| held == token);
    }

    /// Releases all items permanently.
    pub fn leave(&mut self) {
        self.is_leaving = true;
        self.wanted.clear();
        self.lose(Loss::Released, |_, _| true);
    }

    /// Returns true once the registry has recorded that this process is leaving, or if the registry
    /// can't be told.
    pub fn has_left(&self) -> bool {
        self.is_leaving && (self.process.is_none() || self.members.is_none())
    }

    /// Passes an up-to-date copy of the registry: it has all that was committed when `members` last
    /// changed.
    pub fn on_registry(&mut self, now: Duration, registry: Arc<Registry>, members: BTreeSet<u32>) {
        let mut running = registry
            .processes
            .iter()
            .filter(|(_, it)| it.lapsed.is_none());
        let own = running.find(|(_, it)| (it.node, it.nonce) == (self.me, self.nonce));
        let process = own.map(|(number, _)| *number);
        if core::mem::replace(&mut self.process, process) != process {
            self.lease.reset();
            self.issued = 0;
        } else if self
            .registry
            .as_ref()
            .is_some_and(|it| it.epoch != registry.epoch)
        {
            self.lease.on_epoch();
        }
        let owners = registry.owned().map(|(.., owner)| owner);
        let own = owners.filter(|it| Some(it.process) == process);
        let owned: VecMap<_, _> = own.map(|it| (it.token, it.is_recalled)).collect();
        self.lose(Loss::Lapsed, |token, _| !owned.contains_key(&token));
        self.grants.on_registry(&registry);
        (self.owned, self.voters) = (owned, registry.voters());
        (self.registry, self.members) = (Some(registry), Some(members));
        self.on_timeout(now);
    }

    /// Reports that this node's copy of the registry may fall behind, until the next
    /// [`Member::on_registry`]. Leases are still renewed.
    pub fn on_registry_outdated(&mut self) {
        self.members = None;
    }

    /// Returns the nodes that own something, but have let this voter's grant run out. The caller
    /// should find out whether they still run, and otherwise remove them from the members. The ring
    /// would wait much longer for a paused node.
    pub fn overdue(&self, now: Duration) -> BTreeSet<u32> {
        let owners = self.registry.iter().flat_map(|it| self.grants.owners(it));
        owners
            .filter(|(_, at)| *at <= now)
            .map(|(node, _)| node)
            .collect()
    }

    /// Handles a datagram of a node.
    pub fn on_datagram(&mut self, now: Duration, from: u32, datagram: Datagram) {
        self.expire(now);
        self.receive(now, from, datagram);
        self.issue_assigned_items(now);
    }

    /// Handles a grant for this process, or answers another process's request.
    fn receive(&mut self, now: Duration, from: u32, datagram: Datagram) {
        let Some(registry) = &self.registry else {
            return;
        };
        if let Some(disk) = datagram.granted_by {
            // A grant only counts for the present process and epoch, and from the disk that has the
            // vote.
            if (Some(datagram.process), datagram.epoch) == (self.process, registry.epoch)
                && registry.has_vote(from, disk)
            {
                self.lease.on_grant(now, from, datagram.span, &self.voters);
            }
        } else if self.members.as_ref().is_none_or(|it| it.contains(&from))
            && let Some(grant) = self.grants.answer_request(now, from, datagram, registry)
        {
            self.send(now, from, grant);
        }
    }

    fn send(&mut self, now: Duration, to: u32, datagram: Datagram) {
        if to == self.me {
            self.receive(now, to, datagram);
        } else {
            self.outputs.push_back(Output::Send(to, datagram));
        }
    }

    /// Returns when to call [`Member::on_timeout`] and [`Member::commands`].
    pub fn poll_timeout(&self, now: Duration) -> Option<Duration> {
        let known = self.registry.as_ref().zip(self.members.as_ref());
        let times = [
            (!self.owned.is_empty()).then_some(self.lease.due),
            (!self.held.is_empty()).then_some(self.lease.end()),
            self.held.values().filter_map(|it| it.deadline).min(),
            known.and_then(|(registry, members)| self.grants.next(now, registry, members)),
        ];
        times.into_iter().flatten().min()
    }

    /// Handles expired leases and recalls, and renews the lease if that is due.
    pub fn on_timeout(&mut self, now: Duration) {
        self.expire(now);
        for (token, held) in &mut self.held {
            if self.owned[token] && held.deadline.is_none() {
                let grace = self.wanted.get(&held.group).map(|it| it.grace);
                held.deadline = Some(now.saturating_add(grace.unwrap_or_default()));
                self.outputs.push_back(Output::Recalled(*token));
            }
        }
        if let (Some(registry), Some(process)) = (&self.registry, self.process)
            && !self.owned.is_empty()
            && let Some(span) = self
                .lease
                .next_request(now, registry.processes[&process].lease)
        {
            let epoch = registry.epoch;
            for voter in self.voters.clone() {
                self.send(
                    now,
                    voter,
                    Datagram {
                        granted_by: None,
                        process,
                        epoch,
                        span,
                    },
                );
            }
        }
        self.issue_assigned_items(now);
    }

    /// Takes from the program all items if the lease has ended, and the recalled items whose grace
    /// period is over.
    fn expire(&mut self, now: Duration) {
        if !self.held.is_empty() && now >= self.lease.end() {
            self.lose(Loss::Lapsed, |_, _| true);
            self.lease.grow(now);
        }
        self.lose(Loss::Taken, |_, held| {
            held.deadline.is_some_and(|at| at <= now)
        });
    }

    fn lose(&mut self, why: Loss, is_lost: impl Fn(u64, &HeldItem) -> bool) {
        self.held.retain(|token, held| {
            let is_lost = is_lost(*token, held);
            if is_lost {
                self.outputs.push_back(Output::Lost(*token, why));
            }
            !is_lost
        });
    }

    /// Gives the program its newly assigned items, provided that the lease is likely to last.
    fn issue_assigned_items(&mut self, now: Duration) {
        let is_news = self
            .owned
            .keys()
            .next_back()
            .is_some_and(|token| *token > self.issued);
        let Some(registry) = self
            .registry
            .as_ref()
            .filter(|_| is_news && self.lease.is_steady(now))
        else {
            return;
        };
        let own = registry
            .owned()
            .filter(|(.., it)| Some(it.process) == self.process && it.token > self.issued);
        let mut new: Vec<_> = own.collect();
        new.sort_by_key(|(.., it)| it.token);
        for (group, key, owner) in new {
            assert!(now < self.lease.end(), "an item is issued without a lease");
            self.issued = owner.token;
            // A token that doesn't exceed the highest token of a restored backup is kept from the
            // program. `Command::RaiseTokens` is about to recall the item, and the item's next
            // owner gets a higher token.
            if !owner.is_recalled
                && self.wanted_in(group).is_some()
                && owner.token > self.restored_token
            {
                self.held.insert(
                    owner.token,
                    HeldItem {
                        group: group.into(),
                        deadline: None,
                    },
                );
                self.outputs.push_back(Output::Won {
                    group: group.into(),
                    key: key.into(),
                    token: owner.token,
                });
            }
        }
    }

    /// Checks the invariants.
    ///
    /// # Panics
    /// If an invariant doesn't hold, which is a bug.
    pub fn check(&self) {
        for (token, held) in &self.held {
            assert!(
                self.owned.contains_key(token),
                "the program has an item that the registry doesn't give it"
            );
            assert!(*token <= self.issued, "an item was never issued");
            assert!(
                self.wanted_in(&held.group).is_some(),
                "the program has an item that it doesn't want"
            );
        }
        assert!(
            self.process.is_some() || self.owned.is_empty(),
            "a process that is given up owns an item"
        );
    }

    /// Returns the commands that the registry lacks. Apply them in order, and call this again after
    /// the next [`Member::on_registry`].
    ///
    /// `token_min` is a lower bound for new fencing tokens that rises with the time of day.
    pub fn commands(&mut self, now: Duration, token_min: u64) -> Vec<Command> {
        let (Some(registry), Some(members)) = (&self.registry, &self.members) else {
            return Vec::new();
        };
        let mut commands = self.grants.due_reports(now, registry, members);
        if self.is_leaving {
            commands.extend(self.process.map(Command::Leave));
            return commands;
        }
        let (node, nonce, lease) = (self.me, self.nonce, self.lease.length);
        let known = self.process.map(|number| &registry.processes[&number]);
        if known.is_none_or(|it| it.lease != lease || it.profile != self.profile) {
            commands.push(Command::Join {
                node,
                nonce,
                token_min,
                lease,
                profile: self.profile.clone(),
            });
        }
        let Some(process) = self.process else {
            return commands;
        };
        let above = self.restored_token;
        if registry.last_token() <= above {
            // The new lower bound is the time of day plus a multiple of `TOKEN_JUMP`, and so rises
            // with the clock. If the same backup is restored again later, the later cluster's
            // tokens are therefore higher than the present cluster's tokens.
            let jumps = above
                .checked_sub(token_min)
                .map_or(0, |it| it / TOKEN_JUMP + 2);
            let token_min = token_min.saturating_add(jumps.saturating_mul(TOKEN_JUMP));
            commands.push(Command::RaiseTokens { above, token_min });
        }
        let recorded_version =
            |group: &str| Some(registry.groups.get(group)?.candidates.get(&node)?.version);
        let withdrawn = registry
            .groups
            .keys()
            .filter(|it| !self.wanted.contains_key(*it));
        for group in self.wanted.keys().chain(withdrawn) {
            let may_stand = self.fitness == Fitness::Fit
                || self.fitness == Fitness::Starting && recorded_version(group).is_some();
            let wish = self.wanted_in(group).filter(|_| may_stand);
            if recorded_version(group) != wish.map(|it| it.version) {
                let candidacy = wish.map(|it| (it.version, it.candidacy.clone()));
                commands.push(Command::Candidacy {
                    process,
                    group: group.clone(),
                    candidacy,
                });
            }
        }
        // An item is released in the registry once the program has lost it, or if it was recalled
        // before the program got it.
        let is_over = |(token, is_recalled): &(&u64, &bool)| {
            !self.held.contains_key(token) && (**is_recalled || **token <= self.issued)
        };
        let over: BTreeSet<u64> = self
            .owned
            .iter()
            .filter(is_over)
            .map(|(token, _)| *token)
            .collect();
        commands.extend((!over.is_empty()).then_some(Command::Release(over)));
        commands
    }
}
