//! The [`Publisher`], which brings the members' shared state in line with what this node's program
//! wants: its declaration, standby, scores and cleanups, and the cluster's list of nodes.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::time::Duration;

use ringwright_map::VecMap;
use ringwright_totem::NodeId;

use super::hold_off::{HoldOff, Observation};
use super::placement::{is_drained, members};
use super::union::STANDBY;
use super::union::{Contribution, DECLARATION, RUNS, Union};
use crate::InputError;
use crate::declaration::Declaration;
use crate::event::{DiagnosticKind, Event};
use crate::peer_list::PeerChangeError;
use crate::peers::{Gate, Roster};
use crate::stack::manager::embedded::{AVOID, MARK, WITNESS};
use crate::stack::manager::{Change, ChangeError, Manager, NodeStatus, Presence, StoredCib};

/// The pause after a refused change. The manager may refuse at once, so a retry without a pause
/// would never end.
const RETRY_PAUSE: Duration = Duration::from_millis(100);
/// How long an operator's order waits for quorum. Later it might meet another situation.
const ORDER_TIMEOUT: Duration = Duration::from_secs(10);
/// How many orders may wait.
const ORDERS_MAX: usize = 1024;

/// The list of nodes, as far as resources depend on it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Listed {
    /// The roster that the last change has asked for.
    pub(super) goal: Roster,
    /// The roster by which quorum is counted.
    pub(super) counted: Roster,
    /// True if all members are known to have both rosters. A node that has just returned may not.
    pub(super) is_confirmed: bool,
}

/// What a change that the manager hasn't answered is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Purpose {
    /// The first of the program's orders.
    Order,
    /// The union of the declarations.
    Configuration,
    /// An attribute of this node, or the status of an added or removed node.
    Status,
}

/// Submits one change at a time to the manager.
#[derive(Debug)]
pub(super) struct Publisher {
    me: NodeId,
    pub(super) listed: Listed,
    /// The attributes that stand for the program's declaration.
    declared: BTreeMap<String, String>,
    /// After how many failures each declared resource leaves this node, and its pauses since.
    hold_offs: VecMap<String, (u32, HoldOff)>,
    /// True if the program wants this node on standby.
    pub(super) wants_standby: bool,
    /// Scores, cleanups and confirmations, each with the time at which it is given up.
    orders: VecDeque<(Change, Duration)>,
    in_flight: Option<Purpose>,
    /// No change is submitted before this time.
    retry_at: Duration,
    /// False if nothing has happened since no change was found to be needed.
    pub(super) is_stale: bool,
    /// What `wanted` was made from: the contributions, the goal, and the configuration's digest.
    sources: Option<(VecMap<NodeId, Contribution>, Roster, u64)>,
    /// The union as a configuration; `None` if it can't be put into force.
    wanted: Option<StoredCib>,
    /// The conflicts that have been reported.
    conflicts: BTreeMap<String, String>,
    pub(super) events: Vec<Event>,
}

impl Publisher {
    pub(super) fn new(me: NodeId, listed: Listed, declaration: &Declaration) -> Self {
        let mut publisher = Self {
            me,
            listed,
            declared: BTreeMap::new(),
            hold_offs: VecMap::new(),
            wants_standby: false,
            orders: VecDeque::new(),
            in_flight: None,
            retry_at: Duration::ZERO,
            is_stale: true,
            sources: None,
            wanted: None,
            conflicts: BTreeMap::new(),
            events: Vec::new(),
        };
        publisher.declare(declaration);
        publisher
    }

    pub(super) fn declare(&mut self, declaration: &Declaration) {
        (self.declared, self.is_stale) = (declaration.attributes(self.me), true);
        let mut before = core::mem::take(&mut self.hold_offs);
        for resource in &declaration.resources {
            let (_, hold_off) = before.remove(resource.name()).unwrap_or_default();
            let entry = (resource.migration_threshold, hold_off);
            self.hold_offs.insert(resource.name().into(), entry);
        }
    }

    /// Keeps a leased resource away for a while, because its stop has failed here.
    pub(super) fn on_failed_stop(&mut self, now: Duration, resource: &str, why: &str) {
        // A withdrawn resource has no pauses, as it won't return.
        if let Some((_, hold_off)) = self.hold_offs.get_mut(resource) {
            hold_off.on_failure(now, &format!("its stop failed: {why}"));
            self.is_stale = true;
        }
    }

    /// Returns the values that this node should publish for its [own attributes](is_own).
    pub(super) fn attributes(&self, now: Duration) -> BTreeMap<String, String> {
        let mut attributes = if self.listed.counted.is_witness(self.me) {
            [(WITNESS.into(), "true".into())].into()
        } else {
            self.declared.clone()
        };
        // A node has to stop its resources before it can be removed.
        if self.wants_standby || !self.listed.goal.has(self.me) {
            attributes.insert(STANDBY.into(), "on".into());
        }
        for (name, (_, hold_off)) in &self.hold_offs {
            if hold_off.end(now).is_some() {
                attributes.insert(format!("{AVOID}{name}"), hold_off.reason.clone());
            }
        }
        attributes
    }

    /// Queues orders. An order about this node's own attributes never times out, as a program may
    /// give it long before the node has a ring.
    pub(super) fn order(&mut self, now: Duration, changes: Vec<Change>) -> Result<(), InputError> {
        if self.orders.len() + changes.len() > ORDERS_MAX {
            return Err(InputError::Busy);
        }
        for change in changes {
            let mut until = now + ORDER_TIMEOUT;
            if let Change::Attribute { node, name, .. } = &change {
                // The manager may have the first order already.
                let sent = usize::from(self.in_flight == Some(Purpose::Order));
                let mut waiting = self.orders.split_off(sent);
                waiting.retain(|(old, _)| {
                    !matches!(old, Change::Attribute { node: a, name: b, .. } if (a, b) == (node, name))
                });
                self.orders.extend(waiting);
                if *node == self.me.to_string() {
                    until = Duration::MAX;
                }
            }
            self.orders.push_back((change, until));
        }
        self.is_stale = true;
        Ok(())
    }

    /// Handles the manager's answer to the last change.
    pub(super) fn on_changed(&mut self, now: Duration, error: Option<ChangeError>) {
        self.is_stale = true;
        let is_final = matches!(
            error,
            None | Some(
                ChangeError::Refused(_)
                    | ChangeError::TooLong { .. }
                    | ChangeError::UnknownNode(_)
                    | ChangeError::IsMember(_)
            )
        );
        if error.is_some() {
            // The next attempt finds out whether the change is still needed.
            self.retry_at = now + RETRY_PAUSE;
        }
        match (self.in_flight.take(), error) {
            (Some(Purpose::Order), _) if is_final => drop(self.orders.pop_front()),
            (Some(Purpose::Configuration), Some(error)) if is_final => self.give_up(&error),
            _ => {}
        }
    }

    fn give_up(&mut self, why: &dyn core::fmt::Display) {
        self.wanted = None;
        let text = format!("the members' resources are not in force: {why}");
        let kind = DiagnosticKind::DeclarationRefused;
        self.events.push(Event::diagnostic(kind, text));
    }

    /// Returns when an attribute of this node changes by itself.
    pub(super) fn poll_timeout(&self, now: Duration) -> Option<Duration> {
        let hold_offs = self.hold_offs.values();
        hold_offs
            .filter_map(|(_, hold_off)| hold_off.end(now))
            .min()
    }

    /// Returns the next change to submit, if any.
    pub(super) fn next_change(&mut self, now: Duration, manager: &Manager) -> Option<Change> {
        let is_free = self.in_flight.is_none() && now >= self.retry_at;
        if !self.is_stale || !is_free || !manager.is_settled() {
            return None;
        }
        let own = manager.shared().nodes.get(&self.me)?;
        self.observe_failures(now, own);
        self.orders.retain(|(_, until)| *until > now);
        let status = |change| (Purpose::Status, change);
        // A change of the configuration comes last, because its answer waits for all members.
        let next = (self.next_attribute(now, own).map(status))
            .or_else(|| Some((Purpose::Order, self.orders.front()?.0.clone())))
            .or_else(|| self.next_node(manager).map(status))
            .or_else(|| Some((Purpose::Configuration, self.next_configuration(manager)?)));
        self.in_flight = next.as_ref().map(|(purpose, _)| *purpose);
        self.is_stale = next.is_some();
        next.map(|(_, change)| change)
    }

    fn observe_failures(&mut self, now: Duration, own: &NodeStatus) {
        for (name, (threshold, hold_off)) in &mut self.hold_offs {
            let history = own.resources.get(name);
            let seen = Observation {
                is_banned: own.fail_count(name) >= *threshold,
                runs: history.is_some_and(|history| history.digest_if_running().is_some()),
                is_published: own.attributes.contains_key(&format!("{AVOID}{name}")),
            };
            hold_off.observe(now, seen);
        }
    }

    fn next_attribute(&self, now: Duration, own: &NodeStatus) -> Option<Change> {
        let wanted = self.attributes(now);
        let mut names = wanted.keys().chain(own.attributes.keys());
        let name =
            names.find(|name| is_own(name) && own.attributes.get(*name) != wanted.get(*name))?;
        Some(Change::Attribute {
            node: own.name.clone(),
            name: name.clone(),
            value: wanted.get(name).cloned(),
        })
    }

    /// Tells the manager about a node that is being added, or has been removed.
    fn next_node(&self, manager: &Manager) -> Option<Change> {
        let Listed { goal, counted, .. } = &self.listed;
        if !self.listed.is_confirmed || !manager.is_quorate() {
            return None;
        }
        let mut known = manager.shared().nodes.iter();
        let removed = known.find(|(id, status)| {
            !goal.has(**id) && !counted.has(**id) && status.presence != Presence::Member
        });
        let removed = removed.map(|(id, _)| Change::Forget(*id));
        removed.or_else(|| stranger(manager, counted, goal).map(Change::Introduce))
    }

    /// Returns the union of the members' declarations, if it isn't in force, and this node is the
    /// first member with a declaration.
    fn next_configuration(&mut self, manager: &Manager) -> Option<Change> {
        let config = &manager.shared().config;
        let contribution = |(id, status): (&NodeId, &NodeStatus)| {
            Some((*id, Declaration::contribution(&status.attributes)?))
        };
        let all: VecMap<_, _> = members(manager).filter_map(contribution).collect();
        // All members compute the same union, so only one of them submits it.
        let is_author = all.keys().next() == Some(&self.me);
        let digest = xxhash_rust::xxh3::xxh3_64(config.text().as_bytes());
        let sources = (all, self.listed.goal.clone(), digest);
        if !manager.is_quorate() {
            return None;
        } else if self.sources.as_ref() != Some(&sources) {
            self.merge(&sources.0, config, is_author);
            self.sources = Some(sources);
        }
        let wanted = self.wanted.as_ref()?;
        let version = config.version();
        (wanted.text() != config.text()).then(|| Change::Replace {
            text: wanted.text().into(),
            based_on: Some((version.admin_epoch, version.epoch)),
        })
    }

    fn merge(&mut self, all: &VecMap<NodeId, Contribution>, old: &StoredCib, is_author: bool) {
        self.wanted = None;
        // A configuration without the mark was written by an operator, and must not be overwritten.
        if old.version().epoch > 0 && old.option(MARK.0) != Some(MARK.1) {
            if self.hold_offs.is_empty() {
                return;
            }
            return self.give_up(&"the ring has an operator's configuration, which they'd replace");
        }
        let union = Union::new(all, old.document());
        for (name, text) in &union.conflicts {
            if self.conflicts.get(name) != Some(text) {
                let kind = DiagnosticKind::DeclarationsDiffer;
                self.events.push(Event::diagnostic(kind, text.clone()));
            }
        }
        match is_author.then(|| union.to_cib(&self.listed.goal)) {
            Some(Err(why)) => self.give_up(&why),
            wanted => self.wanted = wanted.and_then(Result::ok),
        }
        self.conflicts = union.conflicts;
    }

    /// Returns the view of the resources that decides when the list of nodes may change.
    pub(super) fn gate<'a>(&'a self, manager: &'a Manager) -> ResourceGate<'a> {
        ResourceGate {
            manager,
            orders: &self.orders,
        }
    }
}

/// Returns true if an attribute is the publisher's. Others, such as scores, are set by orders.
fn is_own(name: &str) -> bool {
    [STANDBY, DECLARATION, WITNESS].contains(&name)
        || name.starts_with(RUNS)
        || name.starts_with(AVOID)
}

/// Returns a new node that the manager would fence, because it can't know that it holds nothing.
fn stranger(manager: &Manager, counted: &Roster, goal: &Roster) -> Option<NodeId> {
    let mut new = goal.nodes.keys().copied();
    new.find(|id| {
        let status = manager.shared().nodes.get(id);
        !counted.has(*id) && status.is_none_or(|status| status.presence == Presence::Unseen)
    })
}

/// Holds a change of the list back until it can't give a resource a second holder.
pub(crate) struct ResourceGate<'a> {
    manager: &'a Manager,
    /// The orders that the manager hasn't carried out yet.
    orders: &'a VecDeque<(Change, Duration)>,
}

impl ResourceGate<'_> {
    /// Returns true if a node is absent, and the members wait for its fencing.
    fn awaits_fencing(&self, node: NodeId) -> bool {
        let shared = self.manager.shared();
        let presence = shared.nodes.get(&node).map(|status| status.presence);
        matches!(presence, Some(Presence::Lost | Presence::Unseen))
            && shared.config.option("stonith-enabled") == Some("true")
    }
}

impl Gate for ResourceGate<'_> {
    fn check(&self, counted: &Roster, goal: &Roster) -> Result<(), PeerChangeError> {
        let mut removed = counted.nodes.keys().copied().filter(|id| !goal.has(*id));
        let is_confirmed_off = |id: &NodeId| {
            let node = id.to_string();
            let confirmation = Change::ConfirmFenced { node };
            self.orders.iter().any(|(order, _)| *order == confirmation)
        };
        removed
            .find(|id| self.awaits_fencing(*id) && !is_confirmed_off(id))
            .map_or(Ok(()), |id| Err(PeerChangeError::NotFenced(id)))
    }

    fn is_open(&self, counted: &Roster, next: &Roster) -> bool {
        let holds_nothing = |id: &NodeId| match self.manager.shared().nodes.get(id) {
            Some(status) if status.presence == Presence::Member => {
                is_drained(self.manager, *id, status)
            }
            _ => !self.awaits_fencing(*id),
        };
        let mut removed = counted.nodes.keys().filter(|id| !next.has(**id));
        // A node that misses two steps could renew its leases with a majority of its old list. So
        // no absent node may have a lease left. It can't begin a new lease with that list.
        self.manager.have_absent_leases_ended()
            && removed.all(holds_nothing)
            && stranger(self.manager, counted, next).is_none()
    }
}
